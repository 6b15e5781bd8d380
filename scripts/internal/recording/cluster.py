"""Three nodes of a release and the lab's EC2, on the loopback interface of this network namespace."""

import json
import os
import re
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Callable
from functools import cache
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from .release import Release, output_of

NODES = {"strongswan-1": "172.16.1.157", "strongswan-2": "172.16.2.126", "witness": "172.16.5.10"}
FAR_ENDS = {"tunnel-1": "169.254.100.1", "tunnel-2": "169.254.200.1"}
EC2 = "127.0.0.1:8800"

# The longest step is a restart of a gateway, with some tens of seconds.
PATIENCE_S = 90

Json = dict[str, Any]


def until(what: str, holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            raise SystemExit(f"never saw: {what}")
        time.sleep(0.2)


class Site:
    """The far ends of the tunnels, in a namespace of their own."""

    def __init__(self) -> None:
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo && exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout is not None
        self.holder.stdout.readline()

        output_of("ip", "link", "add", "tunnels", "up", "type", "veth", "peer", "tunnels", "netns", str(self.holder.pid))
        self.ip("link", "set", "tunnels", "up")
        for path, far_end in FAR_ENDS.items():
            output_of("ip", "address", "add", f"{ip_address(far_end) + 1}/30", "dev", "tunnels")
            self.set_reachable(path, True)
        output_of("ip", "route", "add", "10.0.0.0/8", "dev", "tunnels")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")

    def ip(self, *words: str) -> None:
        output_of("nsenter", "--net", "--target", str(self.holder.pid), "ip", *words)

    def set_reachable(self, path: str, is_reachable: bool) -> None:
        self.ip("address", "add" if is_reachable else "delete", f"{FAR_ENDS[path]}/30", "dev", "tunnels")


@cache
def help_of(programs: Path, line: str) -> str:
    return output_of(programs / "arbiterctl", *line.split(), "--help")


def ask_ec2(path: str, body: Json) -> None:
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    without_proxy.open(f"http://{EC2}/_lab/{path}", json.dumps(body).encode()).close()


class Cluster:
    def __init__(self, folder: Path, release: Release, lab: Path):
        self.folder = folder
        self.release = release
        self.nodes: list[subprocess.Popen[bytes]] = []
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "USER": "operator",
            "AWS_ACCESS_KEY_ID": "AKIDWITNESS",
            "AWS_SECRET_ACCESS_KEY": "of-the-lab",
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ENDPOINT_URL_SNS": f"http://{EC2}",
            "AWS_ENDPOINT_URL_STS": f"http://{EC2}",
        }

        output_of("ip", "link", "set", "lo", "up")
        for address in NODES.values():
            output_of("ip", "address", "add", f"{address}/32", "dev", "lo")
        self.site = Site()
        self.endpoint = self.spawn("ec2", [lab, "endpoint", "--listen", EC2])
        self.issue_certificates()

    def spawn(self, name: str, command: list[str | Path]) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("ab") as log:
            return subprocess.Popen(command, env=self.environment, stdout=log, stderr=log)

    def run(self, program: str, *words: str | Path) -> subprocess.CompletedProcess[str]:
        command = [self.release.programs / program, *words]
        return subprocess.run(command, cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def require(self, program: str, *words: str | Path) -> str:
        ended = self.run(program, *words)
        if ended.returncode:
            raise SystemExit(f"{self.release.commit}: {program} {words} has exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
        return ended.stdout

    def issue_certificates(self) -> None:
        self.require("arbiterctl", "pki", "init", "--cluster", "vpn")
        self.require("arbiterctl", "pki", "issue", "admin/operator")
        for number, node in enumerate(NODES, 1):
            self.require("arbiterctl", "pki", "issue", f"node/{number}")
            home = self.folder / node
            (home / "notify").mkdir(parents=True)
            for source, name in [("ca.crt", "ca.crt"), (f"node-{number}.crt", "node.crt"), (f"node-{number}.key", "node.key")]:
                shutil.copy(self.folder / "pki" / source, home / name)

            (home / "notify/slack").write_text(f"http://{EC2}/inbox/slack")
            (home / "notify/page-somebody").write_text("#!/bin/sh\n")
            for file in (home / "notify").iterdir():
                file.chmod(0o700)

    def start(self) -> None:
        for node in NODES:
            file = self.folder / node / "cluster.toml"
            file.write_text(self.release.configurations()["cluster.toml"])
            self.nodes.append(self.spawn(node, [self.release.programs / "arbiterd", "--config", file, "--node", node]))
        until("the rules of the release", lambda: self.status().get("rules_version", 1) == self.release.rules and self.is_home())

    def kill(self) -> None:
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.wait()
        self.nodes.clear()

    def close(self) -> None:
        self.kill()
        self.endpoint.kill()
        self.endpoint.wait()
        self.site.holder.communicate()

    def connection(self) -> list[str]:
        endpoints = [word for address in NODES.values() for word in ("--endpoint", f"{address}:7400")]
        return [*endpoints, "--ca", "pki/ca.crt", "--certificate", "pki/admin-operator.crt", "--key", "pki/admin-operator.key"]

    def command(self, line: str) -> str:
        # In the first releases, some commands ask no question.
        unconfirmed = line.replace("--yes", "")
        if "--yes" not in help_of(self.release.programs, unconfirmed):
            line = unconfirmed
        return self.require("arbiterctl", *line.split(), *self.connection())

    def attempt(self, line: str) -> subprocess.CompletedProcess[str]:
        return self.run("arbiterctl", *line.split(), *self.connection())

    def status(self) -> Json:
        status: Json = json.loads(self.attempt("status -o json").stdout or "{}")
        return status

    def paths(self) -> dict[str, str]:
        """The path of each route, if it has arrived there, and no call is under way."""
        status = self.status()
        routes = [] if status.get("unsettled") else status.get("routes", [])
        return {route["id"]: route["committed"] for route in routes if route["committed"] == route["observed"]}

    def until_on(self, route: str, path: str) -> None:
        until(f"{route} on {path}", lambda: self.paths().get(route) == path)

    def is_home(self) -> bool:
        return self.paths() == {"private-1": "tunnel-1", "private-2": "tunnel-2"}

    def apply(self, name: str) -> None:
        (self.folder / name).write_text(self.release.configurations()[name])
        force = " --force" if self.release.rules >= 8 else ""
        self.command(f"policy apply {name} --version {self.status()['policy_version'] + 1} --yes{force}")

    def recover(self, node: str) -> None:
        """Makes the release replay its log, and write the result as a snapshot."""
        words: list[str | Path] = ["--config", self.folder / node / "cluster.toml", "--node", node, "recover"]
        shown = self.require("arbiterd", *words, "--dry-run")
        phrase = re.search(r"(?m)^ +(recover .*)|`(recover [^`]*)`", shown)
        confirmation = ["--confirm", phrase[1] or phrase[2]] if phrase else []
        self.require("arbiterd", *words, *confirmation, "--by", "operator", "--backup", self.folder / "before-recovery")
