"""Puts the stack into moto, and corrects what moto's CloudFormation leaves out.

    python deploy/tests/moto_stack.py URL NAME FILE [SIGNAL_URL]

URL is a moto server, NAME the name of the stack, and FILE has its parameters as a JSON object. `Image` must name an SSM parameter that
exists. The first boots report their results to SIGNAL_URL, by PUT. Prints what came out as JSON: the ids of all resources, the
nodes with their addresses and user data, the outputs, and cluster.toml.
"""

import base64
import contextlib
import ipaddress
import json
import logging
import os
import sys

import boto3
import template
from moto.server import ThreadedMotoServer
from rules import decided, decisions

# Of the stack: the instances, and the names of their nodes.
NODES = {"Gateway1": "gateway-1", "Gateway2": "gateway-2", "Witness": "witness"}

# moto's CloudFormation gives an interface no secondary address. These are in the subnets of `surroundings` for 172.16.0.0/16.
SECONDARY = {"Gateway1Interface": "172.16.1.50", "Gateway2Interface": "172.16.2.50"}


def for_moto(parameters: dict, signal_url: str = "") -> dict:
    """The template without what moto does not know."""
    # moto keeps the empty place of a part that a condition leaves out. It looks up the image by itself.
    text = json.dumps(decided(template.load(), {name: it for name, it in parameters.items() if name != "Image"}))
    for name, address in SECONDARY.items():
        text = text.replace(json.dumps({"Fn::GetAtt": [name, "SecondaryPrivateIpAddresses"]}), json.dumps([address]))
    body = json.loads(text)
    resources = body["Resources"]
    # moto reads the default parameter even if another one is given.
    del body["Parameters"]["Image"]["Default"]
    # It wants ports for protocols that have none.
    for resource in resources.values():
        for rule in resource["Properties"].get("SecurityGroupIngress", []) if "Properties" in resource else []:
            rule.setdefault("FromPort", -1)
            rule.setdefault("ToPort", -1)
    # Instances don't get what is in the launch template.
    launch = resources["Launch"]["Properties"]["LaunchTemplateData"]
    for name in NODES:
        subnet = resources[f"{name}Interface"]["Properties"]["SubnetId"]
        resources[name]["Properties"] |= {key: launch[key] for key in ("ImageId", "UserData")} | {"SubnetId": subnet}
        del resources[name]["DependsOn"], resources[f"{name}AddressOfInterface"]
    # `create` attaches it.
    resources.pop("ProbeInterfaceOfWitness", None)
    # There are no wait conditions.
    settings = launch["UserData"]["Fn::Base64"]["Fn::Join"][1]
    settings[0]["Fn::Sub"] = settings[0]["Fn::Sub"].replace("${Signal}", signal_url)
    del body["Outputs"]["Findings"], resources["Signal"], resources["Ready"]
    return body


def routes(parameters: dict) -> list[dict]:
    """The properties of the routes that a stack with these parameters has."""
    body = template.load()
    holds, resources = decisions(body, parameters), decided(body, parameters)["Resources"].values()
    return [it["Properties"] for it in resources if it["Type"] == "AWS::EC2::Route" and holds[it["Condition"]]]


def add_routes(url: str, parameters: dict, ids: dict):
    """What an update to `Routes=create` does. moto would create other resources anew, too."""
    for route in routes(parameters | {"Routes": "create"}):
        client("ec2", url).create_route(**route | {"NetworkInterfaceId": ids[route["NetworkInterfaceId"]["Ref"]]})


@contextlib.contextmanager
def server():
    """Runs moto on loopback, and yields its URL."""
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    moto = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    moto.start()
    try:
        yield "http://{}:{}".format(*moto.get_host_and_port())
    finally:
        moto.stop()


def client(service: str, url: str):
    """A client that never looks for another endpoint, credentials or the instance metadata."""
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    region = os.environ.get("AWS_REGION", "eu-west-1")
    return boto3.client(
        service, endpoint_url=url, region_name=region, aws_access_key_id="of-the-test", aws_secret_access_key="of-the-test"
    )


def surroundings(url: str, network: str) -> dict:
    """What a stack finds in the account: a VPC with three subnets and two route tables, and an image. Returns their parameters."""
    ec2 = client("ec2", url)
    vpc = ec2.create_vpc(CidrBlock=network)["Vpc"]["VpcId"]
    found = {"Vpc": vpc, "VpcNetwork": network, "Image": "/image"}
    client("ssm", url).put_parameter(Name="/image", Type="String", Value="ami-12345678", Overwrite=True)
    subnets = ipaddress.ip_network(network).subnets(new_prefix=24)
    next(subnets)
    for name, subnet, zone in zip(("Gateway1Subnet", "Gateway2Subnet", "WitnessSubnet"), subnets, "abc", strict=False):
        made = ec2.create_subnet(VpcId=vpc, CidrBlock=str(subnet), AvailabilityZone=f"eu-west-1{zone}")
        found[name] = made["Subnet"]["SubnetId"]
    for name in ("RouteTable1", "RouteTable2"):
        found[name] = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    return found


def create(url: str, name: str, parameters: dict, signal_url: str = "") -> dict:
    cloudformation, ec2 = client("cloudformation", url), client("ec2", url)
    cloudformation.create_stack(
        StackName=name,
        TemplateBody=json.dumps(for_moto(parameters, signal_url)),
        Parameters=[{"ParameterKey": key, "ParameterValue": value} for key, value in parameters.items()],
        Capabilities=["CAPABILITY_IAM"],
    )
    listed = cloudformation.describe_stack_resources(StackName=name)["StackResources"]
    ids = {it["LogicalResourceId"]: it["PhysicalResourceId"] for it in listed if it.get("PhysicalResourceId")}
    found = {}
    for logical, node in NODES.items():
        interface, instance = ids[f"{logical}Interface"], ids[logical]
        wanted = template.load()["Resources"][f"{logical}Interface"]["Properties"]["SourceDestCheck"]
        # moto gives the instance an interface of its own, ignores the check, and skips the association of the address.
        ec2.attach_network_interface(DeviceIndex=1, InstanceId=instance, NetworkInterfaceId=interface)
        ec2.modify_network_interface_attribute(NetworkInterfaceId=interface, SourceDestCheck={"Value": wanted})
        address = ec2.describe_addresses(PublicIps=[ids[f"{logical}Address"]])["Addresses"][0]
        ec2.associate_address(AllocationId=address["AllocationId"], NetworkInterfaceId=interface)
        data = ec2.describe_instance_attribute(InstanceId=instance, Attribute="userData")["UserData"]["Value"]
        private = ec2.describe_network_interfaces(NetworkInterfaceIds=[interface])["NetworkInterfaces"][0]
        found[node] = {
            "instance": instance,
            "interface": interface,
            "private": private["PrivateIpAddress"],
            "public": address["PublicIp"],
            "user_data": base64.b64decode(data).decode(),
        }
    if "ProbeInterface" in ids:
        ec2.attach_network_interface(DeviceIndex=2, InstanceId=ids["Witness"], NetworkInterfaceId=ids["ProbeInterface"])
        # moto keeps this association where no call finds it.
        wanted = template.load()["Resources"]["ProbeSubnetTable"]["Properties"]
        ec2.associate_route_table(SubnetId=ids[wanted["SubnetId"]["Ref"]], RouteTableId=parameters[wanted["RouteTableId"]["Ref"]])
    [stack] = cloudformation.describe_stacks(StackName=name)["Stacks"]
    outputs = {it["OutputKey"]: it["OutputValue"] for it in stack["Outputs"]}
    configuration = client("ssm", url).get_parameter(Name=f"/route-arbiter/{name}/cluster.toml")["Parameter"]["Value"]
    return {"resources": ids, "nodes": found, "outputs": outputs, "configuration": configuration}


if __name__ == "__main__":
    if len(sys.argv) not in (4, 5):
        sys.exit(__doc__)
    with open(sys.argv[3]) as file:
        print(json.dumps(create(sys.argv[1], sys.argv[2], json.load(file), *sys.argv[4:]), indent=2))
