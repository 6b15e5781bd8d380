"""Applies an update so that at most one node is down at a time.

CloudFormation orders no two instances. So all that interrupts no node goes first, and then each node that gets another instance type or
subnet has its turn under the maintenance lock.
"""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from typing import NoReturn

from . import preview, template
from .cluster import Lock, status_of_own
from .deploy import refuse, update_stack
from .networks import Values
from .nodes import NODES
from .note import Note, Turn
from .programs import Stop, aws, describe, interface, say
from .stack import parameters_of, resources_of

GATEWAYS = ("gateway-1", "gateway-2")
OWN_TYPES = ("Gateway1Type", "Gateway2Type")
TYPES = ("GatewayType", *OWN_TYPES, "WitnessType")
SUBNETS = tuple(f"{resource}Subnet" for resource in NODES.values())

# A type that does not work costs least on the witness.
ORDER = ("witness", "gateway-2", "gateway-1")


def type_of(node: str, values: Values) -> str:
    return values[f"{NODES[node]}Type"] or values["GatewayType"]


def subnet_of(node: str, values: Values) -> str:
    return values[f"{NODES[node]}Subnet"]


def zone_of(subnet: str) -> str:
    return str(aws("ec2 describe-subnets", SubnetIds=[subnet])["Subnets"][0]["AvailabilityZone"])


def zones(values: Values) -> str:
    return ",".join(zone_of(subnet_of(node, values)) for node in NODES)


def architectures_of(instance_type: str) -> list[str]:
    [described] = aws("ec2 describe-instance-types", InstanceTypes=[instance_type])["InstanceTypes"]
    return list(described["ProcessorInfo"]["SupportedArchitectures"])


class Untouched(Stop):
    """The turn has failed, and has left nothing that the next run would have to finish."""


class Rollout:
    def __init__(self, name: str, given: Values, patience_s: int):
        self.name = name
        self.patience_s = patience_s
        self.note = Note(name)
        self.left_over = self.note.left_over()
        self.given = self.unfinished() | given
        self.present = template.defaults() | parameters_of(name)
        self.wanted = self.present | self.given
        self.has_lock = False

    def unfinished(self) -> Values:
        """The parameters of an update that was interrupted."""
        if not self.left_over:
            return {}
        if "parameters" not in self.left_over:
            raise Stop(f"`arbiter-stack renew` has not finished with {self.left_over['node']}. Run it again first")

        parameters: Values = json.loads(self.left_over["parameters"])
        say(f"going on with {' '.join(f'{key}={value}' for key, value in parameters.items())}")
        return parameters

    def interface_of(self, node: str) -> str:
        """Empty if the creation of the stack has failed before."""
        return resources_of(self.name).get(f"{NODES[node]}Interface") or ""

    def instance_of(self, node: str) -> str:
        """Empty if it is terminated."""
        own = self.interface_of(node)
        return str(interface(own).get("Attachment", {}).get("InstanceId", "")) if own else ""

    def moves(self, node: str) -> bool:
        return subnet_of(node, self.present) != subnet_of(node, self.wanted)

    def is_resized(self, node: str) -> bool:
        return type_of(node, self.present) != type_of(node, self.wanted)

    def run(self) -> None:
        due = [node for node in ORDER if self.moves(node) or self.is_resized(node)]
        at_once = self.harmless_part() if due else self.given
        refuse([*self.problems_of_moves(), *self.problems_of_types(), *self.interruptions(at_once)])
        self.has_lock = bool(due or self.left_over) and self.needs_lock()

        update_stack(self.name, at_once)
        for turn in self.turns(due):
            self.take_turn(turn)
        self.note.delete()

        for key in OWN_TYPES:
            if "GatewayType" in self.given and self.wanted[key] not in ("", self.given["GatewayType"]):
                say(f"warning: {key}={self.wanted[key]} overrides GatewayType. An update with `{key}=` ends that")

    def harmless_part(self) -> Values:
        later = {*TYPES, *SUBNETS, *(["DataCentreHost"] if self.moves("witness") else [])}
        return {key: value for key, value in self.given.items() if key not in later}

    def types_in_turn_of(self, node: str) -> Values:
        """The first gateway gets a type of its own, and the second one's turn removes that again.

        This can't follow as an update of its own: CloudFormation stores no parameter unless a resource changes.
        """
        now = parameters_of(self.name)
        others = [gateway for gateway in GATEWAYS if gateway != node]
        if node == "witness" or any(type_of(other, now) != type_of(other, self.wanted) for other in others):
            return {f"{NODES[node]}Type": type_of(node, self.wanted)}

        types = {key: self.wanted[key] for key in ("GatewayType", *OWN_TYPES)}
        for key in OWN_TYPES:
            if key not in self.given and types[key] == types["GatewayType"]:
                types[key] = ""
        return types

    def problems_of_moves(self) -> Iterator[str]:
        moving = [node for node in NODES if self.moves(node)]
        if len(moving) > 1:
            yield f"{' and '.join(moving)} would get new addresses at once. Change one subnet, and the next when its node is back"

        routed = GATEWAYS if self.wanted["RouteTable2"] and self.wanted["Router2"] else GATEWAYS[:1]
        for node in moving:
            if node in routed and self.wanted["Routes"] == "create":
                remedy = "Create another stack, or update with Routes=later first, which stops the traffic"
                yield f"{NODES[node]}Subnet: CloudFormation would point a route at the new {node} before it works. {remedy}"

    def problems_of_types(self) -> Iterator[str]:
        """EC2 would refuse these only when the instance is stopped already."""
        for node in filter(self.is_resized, NODES):
            wanted = type_of(node, self.wanted)
            zone = zone_of(subnet_of(node, self.wanted))
            place = [{"Name": "location", "Values": [zone]}, {"Name": "instance-type", "Values": [wanted]}]
            if not aws("ec2 describe-instance-type-offerings", LocationType="availability-zone", Filters=place)["InstanceTypeOfferings"]:
                yield f"{node}: {zone} has no instances of the type {wanted}"
            elif (needed := self.architecture_of(node)) and needed not in architectures_of(wanted):
                yield f"{node}: its instance is {needed}, and {wanted} is not. Take another type, or create another stack"

    def architecture_of(self, node: str) -> str:
        if not (instance := self.instance_of(node)):
            return ""
        return str(aws("ec2 describe-instances", InstanceIds=[instance])["Reservations"][0]["Instances"][0]["Architecture"])

    def interruptions(self, at_once: Values) -> Iterator[str]:
        for node in filter(self.instance_of, preview.interrupted_nodes(self.name, at_once)):
            remedy = f"`arbiter-stack renew --stack {self.name} {node}` gives it a new one under the maintenance lock"
            yield f"{node}: CloudFormation would stop or replace its instance. {remedy}"

    def needs_lock(self) -> bool:
        """A new stack carries no traffic, and its cluster may be unable to answer."""
        gateways = list(filter(None, map(self.interface_of, GATEWAYS)))
        tables = describe("route-tables", "RouteTables", {"vpc-id": self.present["Vpc"]})
        is_in_use = any(route.get("NetworkInterfaceId") in gateways for table in tables for route in table["Routes"])

        try:
            acts: bool = status_of_own(self.interface_of("gateway-1"))["mode"] != "observe"
        except Stop as error:
            if is_in_use:
                raise Stop(f"this update restarts nodes, and needs their cluster for that. Nothing was changed: {error}") from error
            acts = False

        if is_in_use and not acts:
            raise Stop("the cluster only observes, so no route would leave a gateway. Run `arbiterctl mode act` first")
        if not acts:
            say("no route leads to the gateways yet, so the nodes take their turns without the maintenance lock")
        return acts

    def turns(self, due: list[str]) -> list[Turn]:
        """A node that moves goes last, because the cluster is not whole afterwards."""
        # A turn changes these for a while, so only the note knows what they were.
        borrowed = {key: self.wanted[key] for key in (*OWN_TYPES, "DataCentreHost")}
        parameters = json.dumps(self.given | borrowed)
        owner = f"update {secrets.token_hex(4)}"

        turns = [self.left_over | {"parameters": parameters}] if self.left_over else []
        for node in sorted(due, key=self.moves):
            if all(turn["node"] != node for turn in turns):
                turns.append({"node": node, "interface": self.interface_of(node), "parameters": parameters, "owner": owner})
        return turns

    def take_turn(self, turn: Turn) -> None:
        node = turn["node"]
        try:
            with self.note.kept_alive(turn):
                if self.moves(node):
                    self.move(turn)
                elif self.is_resized(node):
                    self.resize(turn)
                self.bring_back(turn)
        except Untouched as error:
            self.give_up(turn, error)

    def resize(self, turn: Turn) -> None:
        node = turn["node"]
        wanted = type_of(node, self.wanted)
        self.take_lock(turn, f"the instance type {wanted}")

        say(f"{node}: restarting it as {wanted}")
        try:
            update_stack(self.name, self.types_in_turn_of(node))
        except Stop as error:
            raise Untouched(f"{node} keeps its type, and no further node is touched: {error}") from error

    def move(self, turn: Turn) -> None:
        """CloudFormation creates a replacement first. The witness's probe subnet follows its zone, and would conflict with itself."""
        node = turn["node"]
        resource = NODES[node]
        self.take_lock(turn, "another subnet")

        say(f"{node}: moving it to {subnet_of(node, self.wanted)}")
        if instance := self.instance_of(node):
            # The stack would first detach the interface of the witness's probe, which raises a false alarm.
            aws("ec2 terminate-instances", InstanceIds=[instance])
        without_probe = {"DataCentreHost": ""} if node == "witness" else {}
        update_stack(self.name, {f"{resource}Launch": "none", "Zones": zones(self.present)} | without_probe)

        place = {key: self.wanted[key] for key in (f"{resource}Subnet", "DataCentreHost")} | {"Zones": zones(self.wanted)}
        update_stack(self.name, self.harmless_part() | place | self.types_in_turn_of(node) | {f"{resource}Launch": self.newest_launch()})

    def newest_launch(self) -> str:
        """An older version could have a package that no longer fits the cluster."""
        versions = aws("ec2 describe-launch-template-versions", LaunchTemplateId=resources_of(self.name)["Launch"], Versions=["$Latest"])
        return str(versions["LaunchTemplateVersions"][0]["VersionNumber"])

    def take_lock(self, turn: Turn, reason: str) -> None:
        if not self.has_lock:
            return
        try:
            Lock(turn, self.patience_s).take(reason)
        except Stop as error:
            # A note must outlast a move that has begun: only the note still has DataCentreHost.
            failure = Stop if self.moves(turn["node"]) and not self.instance_of(turn["node"]) else Untouched
            raise failure(f"{turn['node']} may not go, so no further node is touched: {error}") from error

    def bring_back(self, turn: Turn) -> None:
        node = turn["node"]
        if self.interface_of(node) != turn["interface"]:
            say(self.steps_after_move(node))
            return
        if not self.instance_of(node):
            raise Untouched(f"{node} has no instance. Run `arbiter-stack renew --stack {self.name}`, and then this command again")
        if not self.has_lock:
            return

        try:
            Lock(turn, self.patience_s).release_when_back()
        except Stop as error:
            advice = "Run the same command again to go on, or with the former type to go back"
            raise Stop(f"{node} has not come back, so no further node is touched: {error}\n  {advice}") from error
        say(f"{node}: is back")

    def steps_after_move(self, node: str) -> str:
        new = interface(self.interface_of(node))
        facts = f"the instance {self.instance_of(node)}, the interface {new['NetworkInterfaceId']}, and {new['PrivateIpAddress']}"
        section = "A witness with a new address" if node == "witness" else "A gateway with a new interface"
        lines = [f"{node} now has {facts}.", f'The cluster lacks it until you give it these, as "{section}" in docs/replacing.md says.']

        if node == "witness" and (probe := resources_of(self.name).get("ProbeInterface")):
            lines.append(f"Its probe of DataCentreHost needs the source {interface(probe)['PrivateIpAddress']}.")
        return "\n  ".join(lines)

    def give_up(self, turn: Turn, reason: Stop) -> NoReturn:
        try:
            self.note.delete()
            if self.has_lock:
                Lock(turn, self.patience_s).release()
        except Stop as error:
            raise Stop(f"{reason}\n  It may still have the maintenance lock: {error}") from error
        raise reason
