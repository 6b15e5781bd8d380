"""Puts the stack into a simulated AWS in this process, and says what came out."""

import base64
import contextlib
import ipaddress
from pathlib import Path

import template
from rules import decided, decisions
from simulated_cloudformation import CloudFormation
from simulated_ec2 import REGION, register_image
from simulated_stack import Stack
from stack_resources import client

# Of the stack: the instances, and the names of their nodes.
NODES = {"Gateway1": "gateway-1", "Gateway2": "gateway-2", "Witness": "witness"}


def routes(parameters: dict) -> list[dict]:
    """The properties of the routes that a stack with these parameters has."""
    body = template.load()
    holds, resources = decisions(body, parameters), decided(body, parameters)["Resources"].values()
    return [it["Properties"] for it in resources if it["Type"] == "AWS::EC2::Route" and holds[it["Condition"]]]


@contextlib.contextmanager
def server():
    """Runs the simulated AWS on loopback, and yields it."""
    aws = CloudFormation()
    try:
        yield aws
    finally:
        aws.server.shutdown()


def surroundings(url: str, network: str) -> dict:
    """What a stack finds in the account: a VPC with three public subnets and two route tables, and an image. Returns their parameters."""
    ec2 = client("ec2", url)
    vpc = ec2.create_vpc(CidrBlock=network)["Vpc"]["VpcId"]
    found = {"Vpc": vpc, "VpcNetwork": network, "Image": "/image"}
    client("ssm", url).put_parameter(Name="/image", Type="String", Value=register_image("ami-12345678"), Overwrite=True)
    subnets = ipaddress.ip_network(network).subnets(new_prefix=24)
    next(subnets)
    for name, subnet, zone in zip(("Gateway1Subnet", "Gateway2Subnet", "WitnessSubnet"), subnets, "abc", strict=False):
        made = ec2.create_subnet(VpcId=vpc, CidrBlock=str(subnet), AvailabilityZone=f"{REGION}{zone}")
        found[name] = made["Subnet"]["SubnetId"]
    for name in ("RouteTable1", "RouteTable2"):
        found[name] = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]

    internet = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=internet, VpcId=vpc)
    public = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    ec2.create_route(RouteTableId=public, DestinationCidrBlock="0.0.0.0/0", GatewayId=internet)
    for subnet in ("Gateway1Subnet", "Gateway2Subnet", "WitnessSubnet"):
        ec2.associate_route_table(RouteTableId=public, SubnetId=found[subnet])
    return found


def create(aws: CloudFormation, name: str, parameters: dict, file: Path = template.FILE) -> dict:
    stack = aws.add(name)
    stack.begin(template.load(file), parameters).join()
    if stack.status != "CREATE_COMPLETE":
        raise RuntimeError(stack.events[1])
    return described(stack)


def described(stack: Stack) -> dict:
    """The ids of all resources, the nodes with their addresses and user data, the outputs, and cluster.toml."""
    ids, found = {name: it.id for name, it in stack.resources.items()}, {}
    for logical, node in NODES.items():
        data = stack.aws.ec2.describe_instance_attribute(InstanceId=ids[logical], Attribute="userData")["UserData"]["Value"]
        interface = stack.resources[f"{logical}Interface"]
        found[node] = {
            "instance": ids[logical],
            "interface": interface.id,
            "private": stack.aws.attribute(interface, "PrimaryPrivateIpAddress"),
            "secondary": stack.aws.attribute(interface, "SecondaryPrivateIpAddresses"),
            "public": ids[f"{logical}Address"],
            "user_data": base64.b64decode(data).decode(),
        }
    configuration = stack.aws.ssm.get_parameter(Name=ids["Configuration"])["Parameter"]["Value"]
    return {"resources": ids, "nodes": found, "outputs": stack.outputs, "configuration": configuration}
