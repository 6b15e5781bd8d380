"""The hosts of `kernel.py`, and the network between them. This process is the router of the VPC and of the internet, as in `systems.py`."""

import json
import os
import signal
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import systems
from systems import run, until

VPC = "172.16.0.0/16"
SITE = "10.10.0.0/16"
SITE_HOST = "10.10.3.10"
WITNESS = "172.16.5.10"
EC2 = f"http://{systems.AWS}:8400"

# The kernel's table for the subnet of the side 1 is this number plus 1.
TABLES = 1000


@dataclass(frozen=True)
class Side:
    """One zone, its tunnel, and the router at the far end. The values are those of the lab's EC2."""

    number: int
    zone: str
    table: str
    interface: str
    gateway: str
    elastic_ip: str
    router: str
    inside: str
    private: str


SIDES = (
    Side(1, "cn-north-1a", "rtb-468f5222", "eni-23fbd87a", "172.16.1.157", "54.223.192.238", "52.50.130.77", "169.254.100", "172.16.3.10"),
    Side(2, "cn-north-1b", "rtb-4b8f522f", "eni-2d75e606", "172.16.2.126", "54.222.191.34", "52.51.34.140", "169.254.200", "172.16.4.10"),
)

# Counts the site's packets that a gateway sends outside its tunnel. Steps add their faults to the second chain.
INTERNET = f"""
table ip internet {{
    counter unencrypted {{}}
    chain arriving {{
        type filter hook prerouting priority raw;
        iifname {{ "gateway-1", "gateway-2" }} ip daddr {SITE} counter name unencrypted drop
    }}
    chain faults {{
        type filter hook forward priority filter;
    }}
}}
"""

# A host has its own /etc, /usr/local and /run, sees its own interfaces in /sys, and has no console. $1 is its folder.
OWN_FILES = """
mount -t overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" none /etc
mount --bind "$1/usr/local" /usr/local
mount -t tmpfs none /run
mount -t sysfs none /sys
mount --bind /dev/null /dev/console
echo ready
exec sleep infinity
"""


class Host:
    """A network namespace with its own files. What is copied into `folder` before `switch_on` is in its /etc and /usr/local."""

    def __init__(self, name: str, folder: Path) -> None:
        self.name = name
        self.folder = folder / name
        self.programs: dict[str, subprocess.Popen[str]] = {}
        for part in ("etc", "work", "usr/local"):
            (self.folder / part).mkdir(parents=True)
        systems.add_host(name)

    def write(self, path: str, text: str) -> None:
        file = self.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def switch_on(self) -> None:
        words = ["nsenter", f"--net=/run/netns/{self.name}", "unshare", "--mount", "sh", "-ec", OWN_FILES, "-", str(self.folder)]
        holder = subprocess.Popen(words, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.programs["holder"] = holder
        if not holder.stdout or holder.stdout.readline() != "ready\n":
            raise RuntimeError(f"{self.name} can't get its own files")

    def pid(self) -> int:
        return self.programs["holder"].pid

    def shell(self, script: str) -> list[str]:
        return ["nsenter", f"--target={self.pid()}", "--mount", "--net", "sh", "-ec", script]

    def run(self, script: str) -> str:
        return run(*self.shell(script))

    def start(self, name: str, command: str) -> None:
        with open(self.folder / f"{name}.log", "a") as log:
            words = self.shell(f"exec {command}")
            self.programs[name] = subprocess.Popen(words, text=True, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)

    def stop(self, name: str) -> None:
        """Ends a program, and those that it has started."""
        program = self.programs.pop(name)
        if program.poll() is None and name != "holder":
            os.killpg(program.pid, signal.SIGKILL)
        program.kill()
        program.wait()

    def switch_off(self) -> None:
        for name in reversed(list(self.programs)):
            self.stop(name)


def eventually(limit_s: float, ask: Callable[[], object]) -> None:
    """As `until`, but it asks seldom: each command takes the only processor from the nodes."""

    def after_a_pause() -> object:
        time.sleep(1)
        return ask()

    until(limit_s, after_a_pause)


def make_hosts(folder: Path) -> dict[str, Host]:
    """All hosts, with their links. The site is one host, which is also the core router behind both routers."""
    systems.begin()
    run("nft", INTERNET)
    systems.translate({side.gateway: side.elastic_ip for side in SIDES}, VPC)

    addresses = {"witness": WITNESS}
    for side in SIDES:
        addresses |= {f"gateway-{side.number}": side.gateway, f"private-{side.number}": side.private, f"router-{side.number}": side.router}
    hosts = {name: Host(name, folder) for name in (*addresses, "site")}
    for name, address in addresses.items():
        systems.connect(name, address)

    run("ip", "-n", "site", "address", "add", f"{SITE_HOST}/32", "dev", "lo")
    for side in SIDES:
        connect_router(side.number)
        run("ip", "route", "add", SITE, "via", side.gateway, "table", str(TABLES + side.number))
        run("ip", "rule", "add", "iif", f"private-{side.number}", "lookup", str(TABLES + side.number))
    return hosts


def connect_router(number: int) -> None:
    router = f"router-{number}"
    run("ip", "-n", "site", "link", "add", router, "up", "type", "veth", "peer", "name", "lan", "netns", router)
    run("ip", "-n", "site", "address", "add", f"10.10.{number}.1/24", "dev", router)
    run("ip", "-n", router, "address", "add", f"10.10.{number}.100/24", "dev", "lan")
    run("ip", "-n", router, "link", "set", "lan", "up")
    run("ip", "-n", router, "route", "add", SITE, "via", f"10.10.{number}.1")


def ask_ec2(path: str, method: str = "GET", body: Any = None) -> Any:
    """Uses a control path of the lab's EC2."""
    request = urllib.request.Request(f"{EC2}/_lab/{path}", data=json.dumps(body).encode() if body else None, method=method)
    try:
        with urllib.request.urlopen(request, timeout=10) as answer:
            return json.loads(answer.read() or "null")
    except OSError as error:
        raise RuntimeError(f"{method} {path}: {error}") from error


class Vpc:
    """The lab's EC2. This router forwards as its route tables say."""

    def __init__(self, programs: Path, folder: Path) -> None:
        self.calls = folder / "calls"
        self.calls.touch()
        words = [str(programs / "arbiter-lab"), "endpoint", "--listen", EC2.removeprefix("http://"), "--log", str(self.calls)]
        self.endpoint = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        until(30, lambda: ask_ec2("info"))

        # For the table of each side, the side of the gateway that its route points at.
        self.targets = {side.number: side.number for side in SIDES}
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self) -> None:
        with open(self.calls) as calls:
            while self.endpoint.poll() is None:
                if "ReplaceRoute" in calls.read():
                    self.take_routes()
                time.sleep(0.02)

    def take_routes(self) -> None:
        tables = ask_ec2("world")["tables"]
        for side in SIDES:
            routes = json.dumps(tables[side.table]["routes"])
            [target] = [other for other in SIDES if other.interface in routes]
            run("ip", "route", "replace", SITE, "via", target.gateway, "table", str(TABLES + side.number))
            self.targets[side.number] = target.number

    def end(self) -> None:
        self.endpoint.kill()
        self.endpoint.wait()
