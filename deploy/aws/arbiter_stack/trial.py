"""Boots a spare instance before a node gives up its own. It installs all that a gateway needs, and joins nothing."""

from __future__ import annotations

import json
import secrets
from typing import Any

from .nodes import Launch
from .programs import Stop, aws, say, wait

TAG = "route-arbiter-trial"

# The setting in the user data. It gets the name of the log stream for the result.
SWITCH = "\nTRIAL=''\n"


def try_out(cluster: str, launch: Launch | None, like: str, patience_s: int) -> None:
    """The spare instance has the subnet and the role of the instance `like`, and its type unless the launch names another one."""
    if not launch or SWITCH not in launch.user_data:
        say("warning: this template or module is too old for a trial boot")
        return

    stream = f"trial-{secrets.token_hex(4)}"
    say("booting a spare instance, to try the image and the package")
    try:
        start(cluster, launch, like, stream)
        await_result(cluster, stream, patience_s)
    finally:
        end_all(cluster)


def start(cluster: str, launch: Launch, like: str, stream: str) -> None:
    model = aws("ec2 describe-instances", InstanceIds=[like])["Reservations"][0]["Instances"][0]
    groups = [it["GroupId"] for it in model["SecurityGroups"]]
    tags = [{"Key": "Name", "Value": f"{cluster} trial"}, {"Key": TAG, "Value": cluster}]
    aws(
        "ec2 run-instances",
        MinCount=1,
        MaxCount=1,
        IamInstanceProfile={"Arn": model["IamInstanceProfile"]["Arn"]},
        NetworkInterfaces=[{"DeviceIndex": 0, "SubnetId": model["SubnetId"], "Groups": groups, "AssociatePublicIpAddress": True}],
        # It shuts down by itself, in case this program is killed.
        InstanceInitiatedShutdownBehavior="terminate",
        UserData=launch.user_data.replace(SWITCH, f"\nTRIAL='{stream}'\n"),
        TagSpecifications=[{"ResourceType": "instance", "Tags": tags}],
        **({"InstanceType": model["InstanceType"]} | launch.request),
    )


def await_result(cluster: str, stream: str, patience_s: int) -> None:
    """It is the last event of the stream."""
    group = f"/route-arbiter/{cluster}"
    events: list[Any] = []

    def has_reported() -> bool:
        if aws("logs describe-log-streams", logGroupName=group, logStreamNamePrefix=stream)["logStreams"]:
            events.extend(aws("logs get-log-events", logGroupName=group, logStreamName=stream)["events"])
        return bool(events)

    wait(patience_s, "the spare instance does not boot, or can't install the AWS CLI: it has reported nothing", has_reported)
    result = json.loads(events[-1]["message"])
    if result["Status"] != "SUCCESS":
        raise Stop(f"{result['Reason']}\n  Its log: aws logs tail {group} --since 1h")


def end_all(cluster: str) -> None:
    """Also those of a run that was killed."""
    alive = {"Name": "instance-state-name", "Values": ["pending", "running", "stopping", "stopped"]}
    found = aws("ec2 describe-instances", Filters=[{"Name": f"tag:{TAG}", "Values": [cluster]}, alive])["Reservations"]
    if instances := [it["InstanceId"] for reservation in found for it in reservation["Instances"]]:
        aws("ec2 terminate-instances", InstanceIds=instances)
