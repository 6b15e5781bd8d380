"""Compares the networks in the parameters with each other, and with the VPC as EC2 describes it."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from .nodes import NODES
from .programs import describe

Values = dict[str, str]

SPOKES = ("SpokeNetwork1", "SpokeNetwork2", "SpokeNetwork3")


def table_of(subnet: str, tables: list[Any]) -> Any:
    associations = [(it, table) for table in tables for it in table["Associations"]]
    own = [table for it, table in associations if it.get("SubnetId") == subnet]
    return next(iter(own + [table for it, table in associations if it["Main"]]), {"RouteTableId": None, "Routes": []})


def carried(values: Values) -> dict[str, IPv4Network]:
    """The gateways forward only the traffic of these networks."""
    return {name: IPv4Network(values[name]) for name in ("VpcNetwork", *SPOKES) if values[name]}


def is_carried(network: IPv4Network, values: Values) -> bool:
    return any(map(network.subnet_of, carried(values).values()))


def listed_subnets(values: Values, name: str) -> list[IPv4Network]:
    return [IPv4Network(text) for text in values[name].split(",") if text]


def networks(values: Values) -> Iterator[str]:
    site = IPv4Network(values["DataCentreNetwork"])
    for name, network in carried(values).items():
        if network.overlaps(site):
            yield f"DataCentreNetwork: it overlaps {name}"

    for name in ("Subnets1", "Subnets2"):
        for subnet in listed_subnets(values, name):
            if not is_carried(subnet, values):
                yield f"{name}: {subnet} is neither in VpcNetwork nor in a SpokeNetwork"

    if values["DataCentreHost"] and IPv4Address(values["DataCentreHost"]) not in site:
        yield "DataCentreHost: it is not in DataCentreNetwork"
    if values["Router2"] and values["Inside1"] == values["Inside2"]:
        yield "Inside2: it is the same as Inside1. Each tunnel needs its own network"


class Vpc:
    def __init__(self, values: Values, described: Any):
        self.values = values
        associations = described["CidrBlockAssociationSet"]
        self.blocks = [IPv4Network(it["CidrBlock"]) for it in associations if it["CidrBlockState"]["State"] == "associated"]

        in_vpc = {"vpc-id": values["Vpc"]}
        tables = describe("route-tables", "RouteTables", in_vpc)
        self.subnets = {it["SubnetId"]: IPv4Network(it["CidrBlock"]) for it in describe("subnets", "Subnets", in_vpc) if "CidrBlock" in it}
        self.tables = {subnet: table_of(subnet, tables)["RouteTableId"] for subnet in self.subnets}
        self.known_tables = {it["RouteTableId"] for it in tables}

    def has_network(self) -> bool:
        """VpcNetwork is a block of the VPC, or a summary of several."""
        network = IPv4Network(self.values["VpcNetwork"])
        return network in self.blocks or sum(block.subnet_of(network) for block in self.blocks) > 1

    def overlaps(self) -> Iterator[str]:
        site = IPv4Network(self.values["DataCentreNetwork"])
        for block in self.blocks:
            if block.overlaps(site) and not is_carried(block, self.values):
                yield f"DataCentreNetwork: it overlaps {block}, a CIDR block of the VPC"

    def subnets_left_out(self) -> Iterator[str]:
        users = {self.values[f"{node}Subnet"]: f"{node}Subnet" for node in NODES.values()}
        for name in ("RouteTable1", "RouteTable2"):
            users |= {subnet: name for subnet, table in self.tables.items() if table == self.values[name]}

        for subnet, network in self.subnets.items():
            if subnet in users and not is_carried(network, self.values):
                yield f"{users[subnet]}: the gateways would drop the traffic of {subnet} ({network}). {self.remedy(network)}"

    def remedy(self, subnet: IPv4Network) -> str:
        block = next(filter(subnet.subnet_of, self.blocks), subnet)
        free = [name for name in SPOKES if not self.values[name]]
        return f"Add {free[0]}={block}" if free else f"Widen a SpokeNetwork so that it contains {block}"

    def misplaced_subnets(self, name: str, table: str) -> Iterator[str]:
        """The routers would send their replies into the other tunnel. A network of a spoke has no subnets here."""
        for listed in listed_subnets(self.values, name):
            tables = {self.tables[subnet] for subnet, network in self.subnets.items() if network.overlaps(listed)}
            # In a shared VPC, EC2 shows only the subnets that are shared.
            is_hidden = not tables and self.values["OwnerRole"]
            if any(map(listed.overlaps, self.blocks)) and self.values[table] not in tables and not is_hidden:
                own = [str(self.subnets[subnet]) for subnet, used in self.tables.items() if used == self.values[table]]
                yield f"{name}: no subnet in {listed} uses {table}. These do: {', '.join(own) or 'none'}"

    def probe_network(self) -> Iterator[str]:
        probe = IPv4Network(self.values["ProbeNetwork"])
        if not any(map(probe.subnet_of, self.blocks)) or not is_carried(probe, self.values):
            yield f"ProbeNetwork: {probe} is not in VpcNetwork"
        for subnet, network in self.subnets.items():
            if network.overlaps(probe):
                yield f"ProbeNetwork: it overlaps {subnet} ({network}). Take a free /28"


def vpc(values: Values) -> Iterator[str]:
    described = describe("vpcs", "Vpcs", {"vpc-id": values["Vpc"]})
    if not described:
        yield f"Vpc: this region has no {values['Vpc']}"
        return

    found = Vpc(values, described[0])
    if not found.has_network():
        yield f"VpcNetwork: {values['Vpc']} has {' and '.join(map(str, found.blocks))}, and not {values['VpcNetwork']}"
        return

    yield from found.overlaps()
    yield from found.subnets_left_out()
    for name, table in (("Subnets1", "RouteTable1"), ("Subnets2", "RouteTable2")):
        if values[table] in found.known_tables:
            yield from found.misplaced_subnets(name, table)
    if values["DataCentreHost"] and values["ProbeNetwork"]:
        yield from found.probe_network()
