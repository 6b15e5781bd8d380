"""The instances of a CloudFormation stack."""

from __future__ import annotations

import base64
import re
import shlex
from typing import Any

from . import images
from .nodes import NODES, Launch, Node
from .programs import AWS_PATIENCE_S, Stop, aws, interface, wait

# The parameters that only new instances get. Others could interrupt all nodes at once.
SETTINGS = ("Image", "RootDevice", "KeyName", "Package", "PackageSha256")

# The wait would be repeated, and would find the old failure.
AFTER_FAILURE = {"WaitForNodes": "false"}


def settled(name: str) -> Any:
    stack: dict[str, Any] = {}

    def rests() -> bool:
        stack.update(aws("cloudformation describe-stacks", StackName=name)["Stacks"][0])
        return not stack["StackStatus"].endswith("_IN_PROGRESS")

    # Without patience the first time, because the name may be wrong.
    if not rests():
        wait(AWS_PATIENCE_S, "the stack is still busy", rests)
    return stack


def parameters_of(name: str) -> dict[str, str]:
    return {it["ParameterKey"]: it["ParameterValue"] for it in settled(name)["Parameters"]}


def resources_of(name: str) -> dict[str, Any]:
    """The id of each resource, by its name in the template."""
    listed = aws("cloudformation describe-stack-resources", StackName=name)["StackResources"]
    return {it["LogicalResourceId"]: it.get("PhysicalResourceId") for it in listed}


def failure(name: str) -> str:
    """The first failure of the last creation or update. The newest event comes first."""
    reason = "its events name no reason"
    for event in aws("cloudformation describe-stack-events", StackName=name)["StackEvents"]:
        if event["ResourceStatus"].endswith("_FAILED"):
            reason = f"{event['LogicalResourceId']}: {event.get('ResourceStatusReason')}"
        if event["LogicalResourceId"] == name and event["ResourceStatus"] in ("CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS"):
            break
    return reason


def has_failed(name: str) -> bool:
    """Such a stack takes only updates that disable the rollback."""
    return settled(name)["StackStatus"] in ("CREATE_FAILED", "UPDATE_FAILED")


def as_parameter(cluster: str, image: str) -> str:
    """The template takes the name of an SSM parameter, and people may give the id of an image."""
    if not image.startswith("ami-"):
        return image
    name = f"/route-arbiter/{cluster}/{image}"
    aws("ssm put-parameter", Name=name, Value=image, Type="String", Overwrite=True)
    return name


class Stack:
    def __init__(self, name: str, settings: dict[str, str]):
        self.name, self.settings, self.version = name, settings, ""
        self.before = self.parameters()
        if "Zones" not in self.before:
            raise Stop(f"the template of {name} is too old. Update the stack with `arbiter-stack update {name}`: that interrupts no node")
        self.ids = resources_of(name)
        self.interfaces = {node: self.ids[f"{it}Interface"] for node, it in NODES.items()}

    def parameters(self) -> dict[str, str]:
        return parameters_of(self.name)

    def update(self, changed: dict[str, str]) -> None:
        options = {}
        if has_failed(self.name):
            options = {"DisableRollback": True}
            changed = changed | {key: it for key, it in AFTER_FAILURE.items() if key in self.before}
        # Without a name the stack has no routes, and the update would fail.
        changed = changed | {"Routes": self.parameters()["Routes"] or "later"}

        kept = [{"ParameterKey": key, "UsePreviousValue": True} for key in self.parameters() if key not in changed]
        parameters = [*kept, *({"ParameterKey": key, "ParameterValue": value} for key, value in changed.items())]
        request = {"UsePreviousTemplate": True, "Parameters": parameters, "Capabilities": ["CAPABILITY_IAM"]}
        try:
            aws("cloudformation update-stack", StackName=self.name, **request, **options)
        except Stop as error:
            if "No updates are to be performed" in str(error):
                return
            raise
        if (state := settled(self.name)["StackStatus"]) != "UPDATE_COMPLETE":
            raise Stop(f"the stack is {state}: {failure(self.name)}")

    def survey(self) -> dict[str, Node]:
        if "Image" in self.settings:
            self.settings["Image"] = as_parameter(self.name, self.settings["Image"])
        self.zones = {"Zones": ",".join(interface(it)["AvailabilityZone"] for it in self.interfaces.values())}
        # With the zones, the stack no longer asks instances that may be gone.
        self.update(self.settings | self.zones)
        self.take_newest_image()

        newest, parameters, found = self.launch_template("$Latest"), self.parameters(), {}
        self.version = str(newest["VersionNumber"])
        for node, logical in NODES.items():
            version = parameters[f"{logical}Launch"]
            has = None if version == "none" else self.launch_template(version)["LaunchTemplateData"]
            found[node] = Node(self.interfaces[node], has != newest["LaunchTemplateData"], self.rollback(has))
        return found

    def take_newest_image(self) -> None:
        """CloudFormation looks up the image only if something else in the launch template changes."""
        parameters = self.parameters()
        name = images.name_in_region(parameters["Image"])
        wanted = images.present_id(name)
        if not wanted:
            raise Stop(f"this region no longer has the SSM parameter {name}. Add `--set Image=` with another image")

        newest = self.launch_template("$Latest")
        if newest["LaunchTemplateData"]["ImageId"] != wanted and "OutdatedLaunch" in parameters:
            self.update({"OutdatedLaunch": str(newest["VersionNumber"])})
            newest = self.launch_template("$Latest")

        if (found := newest["LaunchTemplateData"]["ImageId"]) != wanted:
            remedy = f"Run `arbiter-stack update {self.name}`, which interrupts no node, and then this command again"
            raise Stop(f"the stack still launches {found}, although {name} is {wanted}. {remedy}")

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

    def next_launch(self, node: str) -> Launch:
        user_data = base64.b64decode(self.launch_template(self.version)["LaunchTemplateData"]["UserData"]).decode()
        return Launch(user_data, {"LaunchTemplate": {"LaunchTemplateId": self.ids["Launch"], "Version": self.version}})

    def undo_settings(self) -> None:
        """Otherwise the next instance that is lost would be rebuilt with them."""
        self.update({key: self.before[key] for key in self.settings})

    def launch(self, node: str) -> None:
        # CloudFormation does not notice that an instance is gone, so it must forget it first.
        for version in ("none", self.version):
            self.update(self.zones | {f"{NODES[node]}Launch": version})
