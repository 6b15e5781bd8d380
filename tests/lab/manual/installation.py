"""The hosts of the installation, as a person at their terminals has them."""

import json
import os
import re
import shlex
import subprocess
import sys
import textwrap
from pathlib import Path

from lab import ENDPOINT, HOME, NODES, Lab
from page import REPOSITORY
from procedure import Failed, expect, until

sys.path.append(str(REPOSITORY / "deploy/tests"))
from terminal import converse  # noqa: E402

HOSTS = REPOSITORY / "tests/lab/hosts"
PACKAGE = "route-arbiter.deb"

CONFIRM = {r"\[[yY]/[nN]\] $": "y"}
PASTE = r"Paste .*: $"
EXIT = "the exit code is "
ANY_CODE = None

# In a narrow terminal, tables leave columns out.
COLUMNS = 180

# No command that the judges run takes longer.
TIMEOUT_S = 180


def webhook(receiver: str) -> dict[str, str]:
    """The answer to the question for a receiver's URL."""
    return {PASTE: f"{ENDPOINT}/inbox/{receiver}"}


def token_in(screen: str) -> dict[str, str]:
    """The answer to the question for a token, copied from this screen."""
    return {PASTE: re.search(r"arbiter1_\S+", screen)[0]}


class Installation:
    def __init__(self, folder: Path):
        self.lab = Lab(folder)
        self.home = folder / "hosts/laptop/admin"
        # The commands of the manual that were typed, as the pages have them.
        self.typed: set[str] = set()

    def enter(self, host: str, command: str) -> list[str]:
        """`bob@laptop` is a colleague of the admin."""
        person, _, host = host.rpartition("@")
        return ["env", f"PERSON={person}", "TERM=dumb", str(HOSTS / "enter"), str(self.lab.folder), host, "sh", "-c", command]

    def type(self, command: str, on: str = "laptop", *, code=0, replace=None, answers=None, before: str = "") -> str:
        """Types a command of the manual at a terminal, confirms what it asks, and returns the screen.

        `replace` has the values for its placeholders. `before` are lines that prepare the shell.
        """
        self.typed.add(command)
        for placeholder, value in (replace or {}).items():
            command = command.replace(placeholder, value)

        print(f"  {on}$ {command}")
        screen = converse(self.enter(on, f'stty cols {COLUMNS} rows 50\n{before}\n{command}\necho "{EXIT}$?"'), CONFIRM | (answers or {}))
        screen, _, ended = re.sub(r"\x1b\[[0-9;?]*\w|\r", "", screen).rpartition(EXIT)
        with (self.lab.folder / "screens.log").open("a") as log:
            log.write(f"{on}$ {command}\n{screen}{EXIT}{ended}\n")

        if code is not ANY_CODE and int(ended) != code:
            raise Failed(f"`{command}` has exited with {int(ended)} instead of {code}:\n{textwrap.indent(screen, '    ')}")
        return screen

    def type_doctor(self, command: str) -> str:
        """`doctor` must find no problem, except that the faults of earlier procedures count as flapping."""
        screen = self.type(command, code=ANY_CODE)
        problems = [finding for finding in self.answer("doctor")["findings"] if finding["urgency"] != "info"]
        expect("the problems that doctor finds", [problem for problem in problems if problem["code"] != "flapping"], [])
        return screen

    def leave_out(self, command: str, why: str):
        self.typed.add(command)
        print(f"  not typed: {command.splitlines()[0]}\n    ({why})")

    def attempt(self, host: str, command: str) -> subprocess.CompletedProcess:
        return subprocess.run(self.enter(host, command), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S)

    def run(self, host: str, command: str) -> str:
        """A command that prepares or judges a procedure."""
        ended = self.attempt(host, command)
        if ended.returncode:
            raise Failed(f"`{command}` on {host} has exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
        return ended.stdout

    def write(self, host: str, path: str, text: str):
        self.run(host, f"printf %s {shlex.quote(text)} >{path}")

    def answer(self, words: str, on: str = "laptop") -> dict:
        """The JSON of `arbiterctl`, which it also prints if something is wrong."""
        ended = self.attempt(on, f"arbiterctl {words} -o json")
        if not ended.stdout:
            raise Failed(f"`arbiterctl {words}` on {on} has exited with {ended.returncode}: {ended.stderr}")
        return json.loads(ended.stdout)

    def status(self) -> dict:
        return self.answer("status")

    def route(self, name: str) -> dict:
        return next(route for route in self.status()["routes"] if route["id"] == name)

    def alarms(self) -> set[str]:
        return {alarm["code"] for alarm in self.status()["alarms"]}

    def policy(self) -> str:
        return self.answer("policy show")["toml"]

    def voters(self) -> list[str]:
        """The nodes that the leader hears, and that store its log."""
        members = self.status()["members"]
        working = [member for member in members if member["fresh"] and member["stores"] is not False and not member["awaits_vote"]]
        return sorted(member["name"] for member in working if member["role"] in ("leader", "follower"))

    def locked_nodes(self) -> list[str]:
        """Those that have the lock of `may-go`."""
        return [member["name"] for member in self.status()["members"] if member["may_go_ms"] is not None]

    def editor(self, script: str, appended: str = "") -> str:
        """The line that lets `$EDITOR` apply a script of sed, and add lines at the end."""
        (self.home / "edit.sed").write_text(f"{script}\n$r {self.home}/appended\n")
        (self.home / "appended").write_text(f"\n{appended}")
        return f"export EDITOR='sed -E -i -f {self.home}/edit.sed'"

    def edit_policy(self, script: str = "", appended: str = "", code: int = 0) -> str:
        return self.type("arbiterctl policy edit", before=self.editor(script, appended), code=code)

    def make_package(self, name: str, *options: str):
        made = subprocess.run([HOSTS / "package", self.lab.folder, *options], capture_output=True, text=True)
        if made.returncode:
            raise Failed(f"the package can't be made: {made.stderr}")
        os.replace(made.stdout.splitlines()[-1], self.home / name)

    def until_booted(self, host: str):
        until(f"the system of {host}", lambda: self.attempt(host, "systemctl is-system-running").stdout.strip(), "running")

    def install_package(self, host: str):
        """On a new instance."""
        self.until_booted(host)
        self.run("laptop", f"scp {PACKAGE} {host}: && ssh {host} sudo apt install -y ./{PACKAGE}")

    def until_routes(self, wanted: dict[str, str], within_s: float = 60):
        until("the routes in EC2", self.lab.routes, wanted, within_s)

    def until_whole(self, nodes: list[str] = NODES):
        """All nodes vote, all paths are Up, and packets flow."""
        until("the voters", self.voters, sorted(nodes), 120)
        until("the paths that are not Up", self.paths_not_up, set(), 120)
        self.lab.until_packets_flow()

    def paths_not_up(self) -> set[str]:
        return {path["id"] for route in self.status()["routes"] for path in route["paths"] if path["verdict"] != "up"}

    def tidy_up(self):
        """Ends the faults and the overrides that an earlier procedure has left."""
        self.lab.heal()
        self.until_whole()

        status = self.status()
        commands = ["resume"] if status["pause"] else []
        commands += [f"undrain {gateway['id']}" for gateway in status["gateways"] if gateway["drained"]]
        commands += [f"unpin {route['id']}" for route in status["routes"] if route["pinned"]]
        commands += [f"may-go {node} --done --force" for node in self.locked_nodes()]
        for command in commands:
            self.run("laptop", f"arbiterctl {command} --yes")
        self.bring_home()

    def bring_home(self):
        """Skips the hold-down, as docs/troubleshooting.md describes."""
        self.until_whole()
        for route in self.status()["routes"]:
            if not route["at_home"]:
                self.run("laptop", f"arbiterctl switchover {route['id']} {route['home']} --wait --yes")

        # The status has an automatic failback before EC2 does.
        until("the routes in EC2", lambda: {name: self.lab.routes()[name] for name in HOME}, HOME)
        self.lab.until_packets_flow()
