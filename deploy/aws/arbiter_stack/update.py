"""Updates a stack, and refuses what would stop its traffic."""

from __future__ import annotations

from collections.abc import Iterator

from . import check, template
from .cluster import has_working_path
from .deploy import refuse
from .encryption import encrypt_secrets
from .programs import Stop, describe, say
from .rollout import Rollout
from .stack import as_parameter, parameters_of, resources_of


def harms(present: dict[str, str], wanted: dict[str, str]) -> Iterator[str]:
    """Changes that CloudFormation would make, and that stop the traffic."""
    if bool(present["Router2"]) != bool(wanted["Router2"]):
        yield "Router2: the number of tunnels can't change. Create another stack"

    for name in ("OwnerRole", "ExternalId"):
        if present.get(name, "") != wanted.get(name, ""):
            yield f"{name}: the cluster's policy would keep the old one, and could move no route. Create another stack"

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


def early_routes(name: str, present: dict[str, str], wanted: dict[str, str]) -> Iterator[str]:
    """New routes take the traffic from any less specific one that carries it now."""
    if wanted["Routes"] != "create" or present["Routes"] == "create":
        return

    try:
        if not has_working_path(resources_of(name)["Gateway1Interface"]):
            yield "Routes: no path is Up, so the traffic would enter a dead tunnel. `arbiterctl status` says why"
    except Stop as error:
        yield f"Routes: it is not known whether a path is Up. Run `arbiter-stack login {name}`, or add --no-check: {error}"


def update(name: str, given: dict[str, str], with_check: bool, patience_s: int) -> None:
    present = parameters_of(name)
    if "PackageSha256" not in present:
        raise Stop(f"{name} is no stack of Route Arbiter")

    given = {"Routes": present["Routes"] or "later"} | given
    refuse(list(harms(present, present | given)))
    if with_check:
        wanted = present | given
        refuse([*old_tags(name, present), *early_routes(name, present, wanted), *check.new_problems(present, wanted)])
    refuse([f"{key}: {why}" for key, why in template.wrong_values(given).items()])

    if "Image" in given:
        given["Image"] = as_parameter(name, given["Image"])
    Rollout(name, given, patience_s).run()
    say(f"{name} is updated")
    encrypt_secrets(name)
