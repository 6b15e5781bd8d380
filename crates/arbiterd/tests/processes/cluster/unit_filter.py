"""Starts a program under the system call filter of a systemd unit, as systemd would: unit_filter.py UNIT PROGRAM ARG...

systemd-analyze says which calls a group has; libseccomp, which systemd uses itself, makes the filter.
"""

import ctypes
import errno
import os
import re
import subprocess
import sys

KILL, ALLOW, ERRNO = 0x80000000, 0x7FFF0000, 0x00050000


def settings(unit: str, name: str) -> list[list[str]]:
    with open(unit, encoding="utf-8") as lines:
        return [line.split("=", 1)[1].split() for line in map(str.strip, lines) if line.startswith(name + "=")]


def calls(word: str) -> set[str]:
    if not word.startswith("@"):
        return {word}
    command = ["systemd-analyze", "--no-pager", "syscall-filter", word]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    words = re.findall(r"^ {4}([@\w-]+)$", text, re.MULTILINE)
    return set().union(*map(calls, words))


def main() -> None:
    unit, program = sys.argv[1], sys.argv[2:]
    allowed = set().union(*(calls(word) for line in settings(unit, "SystemCallFilter") for word in line))
    refusal = settings(unit, "SystemCallErrorNumber")
    action = ERRNO | getattr(errno, refusal[-1][0]) if refusal else KILL
    seccomp = ctypes.CDLL("libseccomp.so.2", use_errno=True)
    seccomp.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(seccomp.seccomp_init(ctypes.c_uint32(action)))
    for name in sorted(allowed):
        number = seccomp.seccomp_syscall_resolve_name(name.encode())
        # Below zero: not a call of this machine.
        if number >= 0 and seccomp.seccomp_rule_add(context, ctypes.c_uint32(ALLOW), number, 0) != 0:
            sys.exit(f"no rule for {name}")
    if seccomp.seccomp_load(context) != 0:
        sys.exit("the filter can't be loaded")
    os.execvp(program[0], program)


main()
