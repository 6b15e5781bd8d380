"""Asks CloudFormation which instances an update would stop, replace or delete. That covers changes of the template, too."""

from __future__ import annotations

import secrets
from typing import Any

from . import template
from .nodes import NODES
from .programs import AWS_PATIENCE_S, Stop, aws, wait
from .stack import parameters_of

# The two ways in which a change set fails only because it is empty.
EMPTY = ("didn't contain changes", "No updates are to be performed")


def interrupted_nodes(name: str, given: dict[str, str]) -> list[str]:
    """`Replacement` is `Conditional` for a change that stops the instance."""
    changes = [change["ResourceChange"] for change in changes_of(name, given)]
    harmful = [change for change in changes if change["Action"] != "Add" and change.get("Replacement") != "False"]
    resources = {change["LogicalResourceId"] for change in harmful}
    return [node for node, resource in NODES.items() if resource in resources]


def changes_of(name: str, given: dict[str, str]) -> list[Any]:
    kept = [key for key in parameters_of(name) if key not in given and key in template.extract()["Parameters"]]
    parameters: list[Any] = [{"ParameterKey": key, "UsePreviousValue": True} for key in kept]
    parameters += [{"ParameterKey": key, "ParameterValue": value} for key, value in given.items()]

    change_set = {"StackName": name, "ChangeSetName": f"preview-{secrets.token_hex(4)}"}
    body = template.FILE.read_text(encoding="utf-8")
    aws("cloudformation create-change-set", **change_set, TemplateBody=body, Parameters=parameters, Capabilities=["CAPABILITY_IAM"])
    described = when_ready(change_set)
    aws("cloudformation delete-change-set", **change_set)

    reason = described.get("StatusReason", "")
    if described["Status"] == "FAILED" and not any(words in reason for words in EMPTY):
        raise Stop(f"CloudFormation refuses this update, so nothing was changed: {reason}")
    return list(described.get("Changes", []))


def when_ready(change_set: dict[str, str]) -> Any:
    described: dict[str, Any] = {}

    def is_ready() -> bool:
        described.update(aws("cloudformation describe-change-set", **change_set))
        return described["Status"] in ("CREATE_COMPLETE", "FAILED")

    # Without patience the first time, because a permission may be missing.
    if not is_ready():
        wait(AWS_PATIENCE_S, "CloudFormation has not listed the changes", is_ready)
    return described
