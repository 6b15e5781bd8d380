"""The instances of the Terraform module."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from . import programs
from .nodes import NODES, Launch, Node
from .programs import Stop


class Module:
    def __init__(self, address: str, program: str, options: list[str], folder: Path):
        self.address, self.program, self.options, self.file = address, program, options, str(folder / "plan")
        self.changes = self.plan(*NODES)
        self.name = self.changes["aws_ssm_parameter.configuration"]["before"]["name"].split("/")[2]
        self.interfaces = {node: self.changes[f'aws_network_interface.of["{node}"]']["before"]["id"] for node in NODES}

    def terraform(self, *words: str) -> str:
        return programs.run(self.program, *words)

    def plan(self, *nodes: str) -> dict[str, Any]:
        """Plans new instances for these nodes, and refuses a plan that does more."""
        instances = [f'aws_instance.of["{it}"]' for it in nodes]
        replace = [f"-replace={self.address}.{it}" for it in instances]
        self.terraform("plan", "-input=false", "-no-color", f"-out={self.file}", f"-target={self.address}", *replace, *self.options)
        listed = json.loads(self.terraform("show", "-json", self.file)).get("resource_changes", [])
        changes = {it["address"].removeprefix(f"{self.address}."): it["change"] for it in listed if it["mode"] == "managed"}
        if instances[0] not in changes:
            raise Stop(f"{self.address} is no module of Route Arbiter in this configuration")
        expected = [*instances, "aws_network_interface_attachment.probe[0]"]
        if more := [name for name, it in changes.items() if it["actions"] != ["no-op"] and name not in expected]:
            raise Stop(f"the plan also changes {', '.join(more)}. Run `{self.program} apply` first")
        return changes

    def survey(self) -> dict[str, Node]:
        found = {}
        for node in NODES:
            change = self.changes[f'aws_instance.of["{node}"]']
            before, after = change["before"] or {}, change["after"]
            outdated = any((before.get(key) or "") != (after.get(key) or "") for key in ("ami", "instance_type", "key_name", "user_data"))
            rollback = f"give the module its former package, types and image ({before.get('ami')}), apply, and run this again"
            found[node] = Node(self.interfaces[node], outdated, rollback if before else "")
        return found

    def next_launch(self, node: str) -> Launch | None:
        if not (change := self.changes.get("terraform_data.launch")):
            return None

        launch = Launch(**change["after"]["input"])
        launch.request["InstanceType"] = self.changes[f'aws_instance.of["{node}"]']["after"]["instance_type"]
        return launch

    def launch(self, node: str) -> None:
        self.plan(node)
        self.terraform("apply", "-input=false", "-no-color", self.file)
