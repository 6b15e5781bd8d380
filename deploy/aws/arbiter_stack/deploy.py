"""Creates and updates a stack."""

from __future__ import annotations

from collections.abc import Iterator

from . import check, programs, template
from .encryption import encrypt_secrets
from .programs import Stop, describe, say
from .stack import AFTER_FAILURE, as_parameter, failure, has_failed, settled


def refuse(problems: list[str]) -> None:
    if problems:
        raise Stop("\n  ".join(["this would fail, so nothing was changed:", *problems]))


def require_fit(given: dict[str, str]) -> None:
    say("checking the parameters, the image, the addresses and the VPC")
    refuse(check.problems(given))
    say("nothing was found that would fail")


def exists(name: str) -> bool:
    stacks = programs.aws("cloudformation list-stacks")["StackSummaries"]
    return any(it["StackName"] == name and it["StackStatus"] not in ("DELETE_COMPLETE", "REVIEW_IN_PROGRESS") for it in stacks)


def deploy(name: str, given: dict[str, str], *options: str) -> None:
    """Parameters that are not given keep their values."""
    refuse([f"{key}: {why}" for key, why in template.wrong_values(given).items()])
    values = [f"{key}={as_parameter(name, it) if key == 'Image' else it}" for key, it in given.items()]
    stack = ["--stack-name", name, "--template-file", str(template.FILE), "--capabilities", "CAPABILITY_IAM"]

    say(f"waiting for CloudFormation. `aws cloudformation describe-stack-events --stack-name {name}` shows how far it is")
    try:
        programs.run("aws", "cloudformation", "deploy", *stack, *options, "--parameter-overrides", *values)
    except Stop as error:
        if not exists(name):
            raise
        raise Stop(f"{error}\n  The events of the stack: {failure(name)}\n  First boots: aws logs tail /route-arbiter/{name}") from error


def create(name: str, given: dict[str, str], with_check: bool) -> None:
    # As an update, this would delete the routes.
    if exists(name):
        raise Stop(f"{name} exists already. `arbiter-stack update {name}` changes it, and `arbiter-stack login {name}` gives you access")
    if with_check:
        require_fit(given)

    # The rollback would delete the log of a failed boot.
    deploy(name, {"Routes": "later"} | given, "--disable-rollback")
    # Some may have been stored before the stack, or by an older package.
    encrypt_secrets(name)
    say(f"{name} is complete. Next: `arbiter-stack routers {name}`")


def harms(present: dict[str, str], wanted: dict[str, str]) -> Iterator[str]:
    """Changes that CloudFormation would make, and that stop the traffic."""
    if bool(present["Router2"]) != bool(wanted["Router2"]):
        yield "Router2: the number of tunnels can't change. Create another stack"

    if present["Routes"] == "create" and wanted["Routes"] != "later":
        for name in ("Routes", "DataCentreNetwork", "RouteTable1", "RouteTable2"):
            if present[name] not in ("", wanted[name]):
                yield f"{name}: CloudFormation would delete routes that are in use. If you want that, update with Routes=later first"


def old_tags(name: str, present: dict[str, str]) -> Iterator[str]:
    """The first template let the nodes change what had the value `managed`, and this one asks for the name of the stack."""
    for table in describe("route-tables", "RouteTables", {"tag:route-arbiter": "managed"}):
        if name != "managed" and table["RouteTableId"] in (present["RouteTable1"], present["RouteTable2"]):
            remedy = "Change the tag first, as deploy/README.md says"
            yield f"{table['RouteTableId']} has the tag route-arbiter=managed, so the nodes could no longer move its route. {remedy}"


def update(name: str, given: dict[str, str], with_check: bool) -> None:
    present = {it["ParameterKey"]: it["ParameterValue"] for it in settled(name)["Parameters"]}
    if "PackageSha256" not in present:
        raise Stop(f"{name} is no stack of Route Arbiter")
    given = {"Routes": present["Routes"] or "later"} | given
    refuse(list(harms(present, present | given)))
    if with_check:
        refuse([*old_tags(name, present), *check.new_problems(present, present | given)])

    if has_failed(name):
        deploy(name, given | AFTER_FAILURE, "--disable-rollback")
    else:
        deploy(name, given)
    say(f"{name} is updated")
    encrypt_secrets(name)
