"""Deploys the template, and creates a stack."""

from __future__ import annotations

from . import check, programs, template
from .encryption import encrypt_secrets
from .programs import Stop, say
from .stack import AFTER_FAILURE, as_parameter, failure, has_failed

NO_HOST = (
    "nothing was changed. Add DataCentreHost=ADDRESS, a host behind the site's routers that answers pings, and ProbeNetwork, a free /28 "
    "of the VPC. If you have none, write `DataCentreHost=`: traffic is then unmeasured, and a failover can leave its replies behind"
)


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


def update_stack(name: str, given: dict[str, str]) -> None:
    if has_failed(name):
        deploy(name, given | AFTER_FAILURE, "--disable-rollback")
    else:
        deploy(name, given)


def create(name: str, given: dict[str, str], with_check: bool) -> None:
    # As an update, this would delete the routes.
    if exists(name):
        raise Stop(f"{name} exists already. `arbiter-stack update {name}` changes it, and `arbiter-stack login {name}` gives you access")
    if with_check:
        require_fit(given)
    if "DataCentreHost" not in given:
        raise Stop(NO_HOST)

    # The rollback would delete the log of a failed boot.
    deploy(name, {"Routes": "later"} | given, "--disable-rollback")
    # Some may have been stored before the stack, or by an older package.
    encrypt_secrets(name)
    say(f"{name} is complete. Next: `arbiter-stack routers {name}`")
