"""Runs a command on a terminal, and answers its questions as a person would."""

import os
import pty
import re
import select
import subprocess

# No command of the manual is silent for longer.
SILENCE_S = 180


def read(terminal: int) -> str:
    """Returns nothing when the command has ended, or hangs."""
    try:
        return os.read(terminal, 65_536).decode(errors="replace") if select.select([terminal], [], [], SILENCE_S)[0] else ""
    except OSError:
        return ""


def converse(words: list[str], answers: dict[str, str], **more) -> str:
    """`answers` has a pattern for each question, and the line to type. Returns all that was on the screen."""
    terminal, theirs = pty.openpty()
    process = subprocess.Popen(words, stdin=theirs, stdout=theirs, stderr=theirs, **more)
    os.close(theirs)

    screen = ""
    while text := read(terminal):
        screen += text
        last_line = screen.rpartition("\n")[2]
        for line in [line for question, line in answers.items() if re.search(question, last_line)]:
            os.write(terminal, f"{line.strip()}\n".encode())
            screen += "\n"
    os.close(terminal)

    if process.wait(timeout=SILENCE_S):
        raise RuntimeError(f"`{words[-1]}` ended with {process.returncode}:\n{screen}")
    return screen
