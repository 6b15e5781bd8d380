"""Finds what would let a new stack fail, and what an update would break. It only reads."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator

from . import images, template
from .networks import Values, networks, table_of, vpc
from .nodes import NODES
from .programs import Stop, aws, describe

Check = Callable[[Values], Iterator[str]]


def problems(given: Values) -> list[str]:
    wrong = template.mistakes(given)
    found = [f"{name}: {why}" for name, why in wrong.items()]
    return found + findings([image, bgp, package, elastic_ips, subnets, networks, vpc, name_servers, routes, key_pair], given)


def new_problems(present: Values, wanted: Values) -> list[str]:
    """What is wrong with a stack already must not prevent its update."""
    changed = {name for name, value in wanted.items() if present.get(name) != value}
    if changed <= {"Routes"}:
        return []

    checks: list[Check] = [bgp, networks, vpc]
    known = findings(checks, present)
    return [problem for problem in findings(checks, wanted) if problem not in known]


def findings(checks: list[Check], given: Values) -> list[str]:
    """A wrong parameter, or a call that fails, hides only the checks that need it."""
    wrong = template.mistakes(given)
    values = {name: it for name, it in (template.defaults() | given).items() if name not in wrong}

    found: list[str] = []
    for check in checks:
        try:
            found.extend(check(values))
        except KeyError as error:
            if error.args[0] not in wrong:
                raise
        except (Stop, ValueError) as error:
            found.append(f"{check.__name__.replace('_', ' ')}: {error}")
    return found


def image(values: Values) -> Iterator[str]:
    name = images.name_in_region(values["Image"])
    image_id = images.present_id(name)
    listed = describe("images", "Images", {"image-id": image_id}) if image_id else []
    if not listed:
        yield f"Image: this region has no {name}. Name the id of an image, or its SSM parameter"
        return

    [found] = listed
    if found["RootDeviceName"] != values["RootDevice"]:
        yield f"RootDevice: the image has another one. Add RootDevice={found['RootDeviceName']}"

    types = {values["Gateway1Type"] or values["GatewayType"], values["Gateway2Type"] or values["GatewayType"], values["WitnessType"]}
    for it in aws("ec2 describe-instance-types", InstanceTypes=sorted(types))["InstanceTypes"]:
        if found["Architecture"] not in it["ProcessorInfo"]["SupportedArchitectures"]:
            yield f"Image: it is for {found['Architecture']}, and {it['InstanceType']} is not. Change GatewayType and WitnessType"

    for system, needed, other in (("al2023", ".rpm", ".deb"), ("debian", ".deb", ".rpm"), ("ubuntu", ".deb", ".rpm")):
        if system in f"{name} {found.get('Name')}" and values["Package"].endswith(other):
            yield f"Package: the image {name} needs the {needed}"


def bgp(values: Values) -> Iterator[str]:
    if not values["Asn"]:
        return

    # Of all systems that the first boot accepts, only Amazon Linux takes the .rpm.
    if values["Package"].partition("?")[0].endswith(".rpm") or "al2023" in images.name_in_region(values["Image"]):
        yield "Asn: BGP needs BIRD, which Amazon Linux 2023 is not known to have. Take Debian or Ubuntu as Image, with the .deb"


def package(values: Values) -> Iterator[str]:
    scheme, _, place = values["Package"].partition("://")
    bucket, _, key = place.partition("/")
    try:
        if scheme == "s3":
            aws("s3api head-object", Bucket=bucket, Key=key)
    except Stop as error:
        yield f"Package: upload it first, or correct its address: {error}"


def addresses_in_quota() -> int:
    """Addresses of the customer's own pool don't count, nor do those that a service manages."""
    addresses = aws("ec2 describe-addresses")["Addresses"]
    own = [it for it in addresses if it.get("PublicIpv4Pool", "amazon") == "amazon" and not it.get("ServiceManaged")]

    # An older AWS CLI does not show ServiceManaged. An Application Load Balancer can have no other addresses.
    of_balancers = describe("network-interfaces", "NetworkInterfaces", {"description": "ELB app/*"})
    interfaces = {it["NetworkInterfaceId"] for it in of_balancers}
    return sum(it.get("NetworkInterfaceId") not in interfaces for it in own)


def elastic_ips(values: Values) -> Iterator[str]:
    attributes = aws("ec2 describe-account-attributes")["AccountAttributes"]
    limits = [int(it["AttributeValues"][0]["AttributeValue"]) for it in attributes if it["AttributeName"] == "vpc-max-elastic-ips"]
    used = addresses_in_quota()

    needed = len(NODES) + (not values["Router2"])
    if limits and used + needed > limits[0]:
        yield f"Elastic IPs: the stack needs {needed}, and {used} of {limits[0]} are in use. Release some, or ask AWS for a higher quota"


def subnets(values: Values) -> Iterator[str]:
    in_vpc = {"vpc-id": values["Vpc"]}
    zones = {it["SubnetId"]: it["AvailabilityZone"] for it in describe("subnets", "Subnets", in_vpc)}
    tables = describe("route-tables", "RouteTables", in_vpc)

    for name in (f"{it}Subnet" for it in NODES.values()):
        defaults = [it for it in table_of(values[name], tables)["Routes"] if it.get("DestinationCidrBlock") == "0.0.0.0/0"]
        if values[name] not in zones:
            yield f"{name}: {values['Vpc']} has no {values[name]} in this region"
        # The endpoint of a firewall can stand before the internet gateway.
        elif not any(it.get("GatewayId", "").startswith(("igw-", "vpce-")) for it in defaults):
            yield f"{name}: {values[name]} is not public. Its route table needs a default route to an internet gateway"

    if (zone := zones.get(values["Gateway1Subnet"])) and zone == zones.get(values["Gateway2Subnet"]):
        yield f"Gateway2Subnet: both gateways are in {zone}. Take a subnet of another zone"


def name_servers(values: Values) -> Iterator[str]:
    """Nodes also ask the resolver of the VPC. Without it, they need a server that is not behind their own tunnel."""
    if aws("ec2 describe-vpc-attribute", VpcId=values["Vpc"], Attribute="enableDnsSupport")["EnableDnsSupport"]["Value"]:
        return

    [described] = aws("ec2 describe-vpcs", VpcIds=[values["Vpc"]])["Vpcs"]
    options = describe("dhcp-options", "DhcpOptions", {"dhcp-options-id": described["DhcpOptionsId"]})
    settings = [it for one in options for it in one["DhcpConfigurations"] if it["Key"] == "domain-name-servers"]
    servers = {it["Value"] for setting in settings for it in setting["Values"]} - {"AmazonProvidedDNS"}
    if all(ipaddress.ip_address(it) in ipaddress.ip_network(values["DataCentreNetwork"]) for it in servers):
        remedy = f"aws ec2 modify-vpc-attribute --vpc-id {values['Vpc']} --enable-dns-support"
        yield f"DNS servers: none can be reached without the tunnels. Turn on the VPC's own: `{remedy}`"


def routes(values: Values) -> Iterator[str]:
    tables = {it["RouteTableId"]: it for it in describe("route-tables", "RouteTables", {"vpc-id": values["Vpc"]})}
    site, takes_over = values["DataCentreNetwork"], values["Routes"] == "existing"

    for name in filter(values.__getitem__, ("RouteTable1", "RouteTable2")):
        if not (table := tables.get(values[name])):
            yield f"{name}: {values['Vpc']} has no {values[name]} in this region"
            continue
        has_route = any(it.get("DestinationCidrBlock") == site and it["Origin"] == "CreateRoute" for it in table["Routes"])
        if has_route and not takes_over:
            yield f"{name}: it has a static route to {site}, so the stack could create none. Add Routes=existing"
        if takes_over and not has_route and not values["OwnerRole"]:
            yield f"{name}: it has no static route to exactly {site} that the cluster could take over. Leave out Routes=existing"


def key_pair(values: Values) -> Iterator[str]:
    if values["KeyName"] and not describe("key-pairs", "KeyPairs", {"key-name": values["KeyName"]}):
        yield f"KeyName: this region has no key pair {values['KeyName']}"
