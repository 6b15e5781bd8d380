"""Gives the nodes new instances, one after the other."""

from __future__ import annotations

import json
import re
import secrets
from pathlib import Path
from typing import NoReturn

from . import keys, trial
from .cluster import Lock, takes_part
from .module import Module
from .nodes import NODES
from .note import Note, Turn
from .programs import AWS_PATIENCE_S, Stop, arbiterctl, aws, interface, parameter, say, status, wait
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


def require_password_of_bgp(cluster: str) -> None:
    """A new gateway without it would have no session."""
    policy = json.loads(arbiterctl("policy", "show", "-o", "json"))["toml"]
    sections = [section for section in re.split(r"(?m)^(?=\[)", policy) if section.startswith("[bgp]")]
    if not (found := re.search(r'(?m)^secret = "(.*?)"', "".join(sections))):
        return

    name = f"/route-arbiter/{cluster}/bgp.psk"
    if found[1] != "bgp.psk":
        raise Stop(f"a new gateway gets the password of BGP only as bgp.psk. Rename {found[1]} on the gateways and in the policy")
    if not parameter(name):
        store = f"aws ssm put-parameter --type SecureString --name {name} --value file://bgp.psk"
        raise Stop(f"a new gateway would lack the password of BGP. Run `{store}`, and then `arbiter-stack update {cluster}`")


class Untouched(Stop):
    """The node still has the instance with which its turn began."""


class Renewal:
    def __init__(self, owner: Stack | Module, patience_s: int, with_trial: bool):
        self.needs_trial = with_trial
        self.owner, self.patience_s = owner, patience_s
        self.note = Note(owner.name)
        # The survey updates the stack, which would disturb another run.
        self.left_over = self.note.left_over()
        if self.left_over and "parameters" in self.left_over:
            raise Stop(f"an update has not finished with {self.left_over['node']}. Run `arbiter-stack update {owner.name}` first")
        self.nodes = owner.survey()

    def instance(self, name: str) -> str:
        attachment = interface(self.nodes[name].interface).get("Attachment", {})
        if attachment.get("DeleteOnTermination"):
            raise Stop(f"{self.nodes[name].interface} would be deleted with the instance of {name}. Turn off its DeleteOnTermination")
        return str(attachment.get("InstanceId", ""))

    def all(self, named: list[str]) -> None:
        instances, cluster = {name: self.instance(name) for name in NODES}, status()
        due = set(named) or {name for name, it in self.nodes.items() if it.outdated or not instances[name]}
        # A node that has no instance has nothing to lose.
        if any(instances[name] for name in due):
            keys.require_valid_viewer(self.owner.name)
        if any(instances[name] for name in due - {"witness"}):
            require_password_of_bgp(self.owner.name)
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
            Lock(turn, self.patience_s).release_when_back()
        except Stop as error:
            advice = [
                f"{name} has not come back, so no further node is touched: {error}",
                f"Its first boot: aws logs tail /route-arbiter/{self.owner.name} --since 1h",
                f"To go on, run the same command again. For yet another instance, add `{name}` to it.",
            ]
            raise Stop("\n  ".join(advice + ([f"To go back: {turn['way_back']}"] if turn["way_back"] else []))) from error

    def terminate(self, turn: Turn) -> None:
        name = turn["node"]
        instance = self.instance(name)
        try:
            # A node that has failed has nothing to lose.
            if instance and self.needs_trial and takes_part(name, status()):
                self.try_out(name, instance)
            Lock(turn, self.patience_s).take("a new instance", "--new-disk")
            if instance:
                say(f"{name}: terminating {instance}")
                # The stack or the module would first detach the interface of the witness's probe, which raises a false alarm.
                aws("ec2 terminate-instances", InstanceIds=[instance])
        except Stop as error:
            raise (Untouched if instance == turn["instance"] else Stop)(f"{name} can't be replaced: {error}") from error

    def try_out(self, node: str, like: str) -> None:
        try:
            trial.try_out(self.owner.name, self.owner.next_launch(node), like, self.patience_s)
        except Stop as error:
            if isinstance(self.owner, Stack):
                self.owner.undo_settings()
            raise Stop(f"the trial has failed, so no working node was touched: {error}") from error
        self.needs_trial = False

    def give_up(self, turn: Turn, reason: str) -> NoReturn:
        try:
            self.note.delete()
            Lock(turn, self.patience_s).release()
        except Stop as error:
            reason += f"\n  It may still have the permission to go: {error}"
        raise Stop(reason)
