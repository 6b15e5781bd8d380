"""The instances of a CloudFormation stack."""

from __future__ import annotations

import base64
import re
import shlex
from typing import Any

from .nodes import NODES, Launch, Node
from .programs import AWS_PATIENCE_S, Stop, aws, interface, wait

# The parameters that only new instances get. Others could interrupt all nodes at once.
SETTINGS = ("Image", "RootDevice", "KeyName", "Package", "PackageSha256")


class Stack:
    def __init__(self, name: str, settings: dict[str, str]):
        self.name, self.settings, self.version = name, settings, ""
        self.before = self.parameters()
        if "Zones" not in self.before:
            raise Stop(f"the template of {name} is too old. Update the stack with `arbiter-stack update {name}`: that interrupts no node")
        listed = aws("cloudformation describe-stack-resources", StackName=name)["StackResources"]
        self.ids = {it["LogicalResourceId"]: it.get("PhysicalResourceId") for it in listed}
        self.interfaces = {node: self.ids[f"{it}Interface"] for node, it in NODES.items()}

    def settled(self) -> Any:
        stack: dict[str, Any] = {}

        def rests() -> bool:
            stack.update(aws("cloudformation describe-stacks", StackName=self.name)["Stacks"][0])
            return not stack["StackStatus"].endswith("_IN_PROGRESS")

        # Without patience the first time, because the name may be wrong.
        if not rests():
            wait(AWS_PATIENCE_S, "the stack is still busy", rests)
        return stack

    def parameters(self) -> dict[str, str]:
        return {it["ParameterKey"]: it["ParameterValue"] for it in self.settled()["Parameters"]}

    def update(self, changed: dict[str, str]) -> None:
        kept = [{"ParameterKey": key, "UsePreviousValue": True} for key in self.parameters() if key not in changed]
        parameters = [*kept, *({"ParameterKey": key, "ParameterValue": value} for key, value in changed.items())]
        request = {"UsePreviousTemplate": True, "Parameters": parameters, "Capabilities": ["CAPABILITY_IAM"]}
        try:
            aws("cloudformation update-stack", StackName=self.name, **request)
        except Stop as error:
            if "No updates are to be performed" in str(error):
                return
            raise
        if (state := self.settled()["StackStatus"]) != "UPDATE_COMPLETE":
            raise Stop(f"the stack is {state}: {self.failure()}")

    def failure(self) -> str:
        """The first failure of the last update. The newest event comes first."""
        reason = "its events name no reason"
        for event in aws("cloudformation describe-stack-events", StackName=self.name)["StackEvents"]:
            if event["ResourceStatus"].endswith("_FAILED"):
                reason = f"{event['LogicalResourceId']}: {event.get('ResourceStatusReason')}"
            if (event["LogicalResourceId"], event["ResourceStatus"]) == (self.name, "UPDATE_IN_PROGRESS"):
                break
        return reason

    def survey(self) -> dict[str, Node]:
        if (image := self.settings.get("Image", "")).startswith("ami-"):
            self.settings["Image"] = f"/route-arbiter/{self.name}/{image}"
            aws("ssm put-parameter", Name=self.settings["Image"], Value=image, Type="String", Overwrite=True)
        self.zones = {"Zones": ",".join(interface(it)["AvailabilityZone"] for it in self.interfaces.values())}
        # Each update looks up the image anew. With the zones, the stack no longer asks instances that may be gone.
        self.update(self.settings | self.zones)
        newest, parameters, found = self.launch_template("$Latest"), self.parameters(), {}
        self.version = str(newest["VersionNumber"])
        for node, logical in NODES.items():
            version = parameters[f"{logical}Launch"]
            has = None if version == "none" else self.launch_template(version)["LaunchTemplateData"]
            found[node] = Node(self.interfaces[node], has != newest["LaunchTemplateData"], self.rollback(has))
        return found

    def launch_template(self, version: str) -> Any:
        answer = aws("ec2 describe-launch-template-versions", LaunchTemplateId=self.ids["Launch"], Versions=[version])
        return answer["LaunchTemplateVersions"][0]

    def rollback(self, launch: Any) -> str:
        if not launch:
            return ""
        script = dict(re.findall(r"(?m)^(PACKAGE\w*)='(.*)'$", base64.b64decode(launch["UserData"]).decode()))
        device = launch["BlockDeviceMappings"][0]["DeviceName"]
        values = (launch["ImageId"], device, launch.get("KeyName", ""), script["PACKAGE"], script["PACKAGE_SHA256"])
        return shlex.join(["arbiter-stack", "renew", "--stack", self.name, *(f"--set={key}={it}" for key, it in zip(SETTINGS, values))])

    def next_launch(self) -> Launch:
        user_data = base64.b64decode(self.launch_template(self.version)["LaunchTemplateData"]["UserData"]).decode()
        return Launch(user_data, {"LaunchTemplate": {"LaunchTemplateId": self.ids["Launch"], "Version": self.version}})

    def undo_settings(self) -> None:
        """Otherwise the next instance that is lost would be rebuilt with them."""
        self.update({key: self.before[key] for key in self.settings})

    def launch(self, node: str) -> None:
        # CloudFormation does not notice that an instance is gone, so it must forget it first.
        for version in ("none", self.version):
            self.update(self.zones | {f"{NODES[node]}Launch": version})
