"""Gives the nodes new instances, one after the other."""

from __future__ import annotations

import json
import re
import secrets
from pathlib import Path
from typing import Any, NoReturn

from . import trial
from .module import Module
from .nodes import NODES
from .note import Note, Turn
from .programs import AWS_PATIENCE_S, Stop, arbiterctl, aws, interface, say, status, wait
from .stack import Stack


def name_interface_of_witness(name: str, folder: Path) -> None:
    """Without it in the policy, the cluster admits no new instance of the witness. An older package has left it out."""
    policy = json.loads(arbiterctl("policy", "show", "-o", "json"))
    sections = re.split(r"(?m)^(?=\[)", policy["toml"])
    for number, section in enumerate(sections):
        if section.startswith("[[node]]") and '\nname = "witness"' in section and "\ninterface = " not in section:
            say(f"adding the interface of the witness to the policy: {name}")
            sections[number] = section.replace("\n", f'\ninterface = "{name}"\n', 1)
            (folder / "policy.toml").write_text("".join(sections), encoding="utf-8")
            arbiterctl("policy", "apply", str(folder / "policy.toml"), "--version", str(policy["policy_version"] + 1), "--yes")


def takes_part(name: str, cluster: Any) -> bool:
    return any(it["name"] == name and it["fresh"] and it["disk"] == "recorded" and it["stores"] is not False for it in cluster["members"])


def as_owner(turn: Turn) -> tuple[str, ...]:
    """A run goes on with the permission of an earlier one. An older script has named no owner."""
    return ("--owner", turn["owner"]) if "owner" in turn else ()


class Untouched(Stop):
    """The node still has the instance with which its turn began."""


class Renewal:
    def __init__(self, owner: Stack | Module, patience_s: int, with_trial: bool):
        self.needs_trial = with_trial
        self.owner, self.patience_s = owner, patience_s
        self.waiting = ("--wait", "--timeout", f"{patience_s}s", "--yes")
        self.note = Note(owner.name)
        # The survey updates the stack, which would disturb another run.
        self.left_over = self.note.left_over()
        self.nodes = owner.survey()

    def instance(self, name: str) -> str:
        attachment = interface(self.nodes[name].interface).get("Attachment", {})
        if attachment.get("DeleteOnTermination"):
            raise Stop(f"{self.nodes[name].interface} would be deleted with the instance of {name}. Turn off its DeleteOnTermination")
        return str(attachment.get("InstanceId", ""))

    def all(self, named: list[str]) -> None:
        instances, cluster = {name: self.instance(name) for name in NODES}, status()
        due = set(named) or {name for name, it in self.nodes.items() if it.outdated or not instances[name]}
        if turn := self.left_over:
            name = turn["node"]
            self.one(turn, replace=name in due or instances[name] in ("", turn["instance"]))
            due.discard(name)
        owner = f"renew {secrets.token_hex(4)}"
        # No other node may go while one is missing. A bad image costs least on the witness. A shared address moves once if it goes last.
        carries = {it["node"]: it["carries"] for it in cluster["gateways"]}
        for name in sorted(due, key=lambda it: (bool(instances[it]), takes_part(it, cluster), carries.get(it, -1), it)):
            turn = {"node": name, "instance": instances[name], "way_back": self.nodes[name].rollback, "owner": owner}
            self.one(turn, replace=True)
        self.note.delete()
        say("done" if named else "all instances are up to date")

    def one(self, turn: Turn, replace: bool) -> None:
        try:
            with self.note.kept_alive(turn):
                if replace:
                    self.terminate(turn)
                self.bring_back(turn, replace)
        except Untouched as error:
            self.give_up(turn, str(error))
        say(f"{turn['node']}: is back")

    def bring_back(self, turn: Turn, replace: bool) -> None:
        name = turn["node"]
        try:
            if replace:
                free = self.nodes[name].interface
                wait(AWS_PATIENCE_S, f"{free} is still in use", lambda: interface(free)["Status"] == "available")
                say(f"{name}: launching a new instance")
                self.owner.launch(name)
            say(f"{name}: waiting until the cluster is whole")
            # Until then the gateway stays drained, so the cluster does not restart it in its first boot.
            wait(self.patience_s, "its node has not joined", lambda: takes_part(name, status()))
            arbiterctl("may-go", name, "--done", *as_owner(turn), *self.waiting)
        except Stop as error:
            advice = [
                f"{name} has not come back, so no further node is touched: {error}",
                f"Its first boot: aws logs tail /route-arbiter/{self.owner.name} --since 1h",
                f"To go on, run the same command again. For yet another instance, add `{name}` to it.",
            ]
            raise Stop("\n  ".join(advice + ([f"To go back: {turn['way_back']}"] if turn["way_back"] else []))) from error

    def terminate(self, turn: Turn) -> None:
        name = turn["node"]
        instance, lasts = self.instance(name), f"{2 * AWS_PATIENCE_S + self.patience_s}s"
        try:
            # A node that has failed has nothing to lose.
            if instance and self.needs_trial and takes_part(name, status()):
                self.try_out(instance)
            say(f"{name}: waiting until it may go")
            arbiterctl("may-go", name, "--new-disk", "--reason", "a new instance", "--for", lasts, *as_owner(turn), *self.waiting)
            if instance:
                say(f"{name}: terminating {instance}")
                # The stack or the module would first detach the interface of the witness's probe, which raises a false alarm.
                aws("ec2 terminate-instances", InstanceIds=[instance])
        except Stop as error:
            raise (Untouched if instance == turn["instance"] else Stop)(f"{name} can't be replaced: {error}") from error

    def try_out(self, like: str) -> None:
        try:
            trial.try_out(self.owner.name, self.owner.next_launch(), like, self.patience_s)
        except Stop as error:
            if isinstance(self.owner, Stack):
                self.owner.undo_settings()
            raise Stop(f"the trial has failed, so no working node was touched: {error}") from error
        self.needs_trial = False

    def give_up(self, turn: Turn, reason: str) -> NoReturn:
        try:
            self.note.delete()
            arbiterctl("may-go", turn["node"], "--done", *as_owner(turn), "--yes")
        except Stop as error:
            reason += f"\n  It may still have the permission to go: {error}"
        raise Stop(reason)
