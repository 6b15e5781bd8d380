"""Asks the cluster whether a node may go, and whether it is back."""

from __future__ import annotations

from typing import Any

from .note import Turn
from .programs import AWS_PATIENCE_S, Stop, answer, arbiterctl, say, status, wait


def status_of_own(gateway_interface: str) -> Any:
    """The lock of another cluster would protect nothing. Its name could be the same."""
    cluster = status()
    if gateway_interface not in [gateway["interface"] for gateway in cluster["gateways"]]:
        raise Stop(f"arbiterctl talks to another cluster: no gateway there has {gateway_interface}")
    return cluster


def has_working_path(gateway_interface: str) -> bool:
    status_of_own(gateway_interface)
    return any(path["verdict"] == "up" for route in answer("routes")["routes"] for path in route["paths"])


def takes_part(name: str, cluster: Any) -> bool:
    return any(it["name"] == name and it["fresh"] and it["disk"] == "recorded" and it["stores"] is not False for it in cluster["members"])


class Lock:
    """The maintenance lock for one turn."""

    def __init__(self, turn: Turn, patience_s: int):
        self.node = turn["node"]
        self.patience_s = patience_s
        # A run goes on with the lock of an earlier one. An older script has named no owner.
        self.owner = ("--owner", turn["owner"]) if "owner" in turn else ()
        self.waiting = ("--wait", "--timeout", f"{patience_s}s", "--yes")

    def take(self, reason: str, *options: str) -> None:
        say(f"{self.node}: waiting until it may go")
        lasts = f"{2 * AWS_PATIENCE_S + self.patience_s}s"
        arbiterctl("may-go", self.node, *options, "--reason", reason, "--for", lasts, *self.owner, *self.waiting)

    def release_when_back(self) -> None:
        """Until then the gateway stays drained, and the cluster does not restart it while it boots."""
        say(f"{self.node}: waiting until the cluster is whole")
        wait(self.patience_s, "its node has not joined", lambda: takes_part(self.node, status()))
        arbiterctl("may-go", self.node, "--done", *self.owner, *self.waiting)

    def release(self) -> None:
        arbiterctl("may-go", self.node, "--done", *self.owner, "--yes")
