"""What the simulated CloudFormation does in moto for each type of resource. moto's own CloudFormation leaves out too much of EC2."""

import copy
import dataclasses
import functools
import json
import os
import re
import time
import uuid

import boto3
import simulated_ec2
import simulated_ssm
from moto.cloudformation.parsing import resource_class_from_type
from moto.core import DEFAULT_ACCOUNT_ID
from moto.kms.models import KmsBackend
from simulated_ec2 import DOMAIN, REGION

WAIT_CONDITION = f"cloudformation-waitcondition-{REGION}.s3.{REGION}.{DOMAIN}"
SIGNAL_URL = f"https://{WAIT_CONDITION}/ready?a=1&b=2"


class Refusal(Exception):
    """What CloudFormation would not do."""


@dataclasses.dataclass
class Resource:
    kind: str
    properties: dict
    id: str
    # The properties before their dynamic references were looked up.
    written: dict | None = None
    retained: bool = False


@functools.cache
def client(service: str, url: str, region: str = REGION):
    """A client that never looks for another endpoint, credentials or the instance metadata."""
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    return boto3.client(service, endpoint_url=url, region_name=region, aws_access_key_id="of-the-test", aws_secret_access_key="of-the-test")


@simulated_ec2.corrects(KmsBackend)
def schedule_key_deletion(original, kms, key: str, days: int):
    """KMS also takes the ARN of a key."""
    return original(kms, kms.any_id_to_key_id(key), days)


def permission(rule: dict) -> dict:
    """A rule of a security group, as EC2 takes it. moto wants ports for protocols that have none."""
    ports = {"FromPort": -1, "ToPort": -1} | {key: rule[key] for key in ("IpProtocol", "FromPort", "ToPort") if key in rule}
    if "CidrIp" in rule:
        return ports | {"IpRanges": [{"CidrIp": rule["CidrIp"]}]}
    if "SourceSecurityGroupId" in rule:
        return ports | {"UserIdGroupPairs": [{"GroupId": rule["SourceSecurityGroupId"]}]}
    return ports | {"PrefixListIds": [{"PrefixListId": rule["SourcePrefixListId"]}]}


class Resources:
    def __init__(self, url: str):
        self.ec2, self.ssm, self.of_moto = client("ec2", url), client("ssm", url), {}
        self.kms = client("kms", url)
        # What the first boots have reported. If none runs, nothing waits for them.
        self.signals = None
        # Changes cluster.toml for the machine of the test.
        self.adapt = str

    def create(self, name: str, kind: str, properties: dict) -> Resource:
        made = Resource(kind, properties, self.make(name, kind, copy.deepcopy(properties)))
        if "Tags" in properties:
            self.ec2.create_tags(Resources=[self.allocation(made) if kind == "AWS::EC2::EIP" else made.id], Tags=properties["Tags"])
        return made

    def make(self, name: str, kind: str, it: dict) -> str:
        ec2 = self.ec2
        it.pop("Tags", None)
        match kind.rpartition(":")[2]:
            case "Instance":
                it["NetworkInterfaces"] = [one | {"DeviceIndex": int(one["DeviceIndex"])} for one in it["NetworkInterfaces"]]
                it["IamInstanceProfile"] = {"Name": it["IamInstanceProfile"]}
                return ec2.run_instances(MinCount=1, MaxCount=1, **it)["Instances"][0]["InstanceId"]
            case "LaunchTemplate":
                return ec2.create_launch_template(LaunchTemplateName=name, **it)["LaunchTemplate"]["LaunchTemplateId"]
            case "NetworkInterface":
                check, it["Groups"] = it.pop("SourceDestCheck"), it.pop("GroupSet")
                interface = ec2.create_network_interface(**it)["NetworkInterface"]["NetworkInterfaceId"]
                ec2.modify_network_interface_attribute(NetworkInterfaceId=interface, SourceDestCheck={"Value": check})
                return interface
            case "NetworkInterfaceAttachment":
                simulated_ec2.backend().enis[it["NetworkInterfaceId"]].delete_on_termination = it.pop("DeleteOnTermination", True)
                return ec2.attach_network_interface(**it | {"DeviceIndex": int(it["DeviceIndex"])})["AttachmentId"]
            case "EIP":
                return ec2.allocate_address(**it)["PublicIp"]
            case "EIPAssociation":
                return ec2.associate_address(**it, AllowReassociation=True)["AssociationId"]
            case "SubnetRouteTableAssociation":
                return ec2.associate_route_table(**it)["AssociationId"]
            case "Route":
                ec2.create_route(**it)
                return name
            case "Parameter":
                if not re.search(it.get("AllowedPattern", ""), it["Value"]):
                    raise Refusal(f"ParameterPatternMismatchException: {it['AllowedPattern']}")
                self.ssm.put_parameter(**it | {"Value": self.adapt(it["Value"])}, Overwrite=True)
                return it["Name"]
            case "WaitConditionHandle":
                return SIGNAL_URL
            case "WaitCondition":
                if self.signals is not None:
                    wait(int(it["Timeout"]), lambda: self.successes() >= it["Count"])
                return name
            case "PrefixList":
                return ec2.create_managed_prefix_list(**it)["PrefixList"]["PrefixListId"]
            case "SecurityGroup":
                unique = f"{name}-{uuid.uuid4().hex[:8]}"
                group = ec2.create_security_group(GroupName=unique, Description=it["GroupDescription"], VpcId=it["VpcId"])["GroupId"]
                self.change_rules(group, [], it["SecurityGroupIngress"])
                return group
            case "SecurityGroupIngress":
                self.change_rules(it["GroupId"], [], [it])
                return name
            case "Key":
                it["KeyPolicy"] = json.dumps(it["KeyPolicy"])
        name = it.get("LogGroupName", f"{name}-{uuid.uuid4().hex[:8]}")
        made = resource_class_from_type(kind).create_from_cloudformation_json(name, {"Properties": it}, DEFAULT_ACCOUNT_ID, REGION)
        name = getattr(made, "physical_resource_id", name)
        self.of_moto[name] = made
        return name

    def change_rules(self, group: str, before: list[dict], wanted: list[dict]):
        if removed := [permission(rule) for rule in before if rule not in wanted]:
            self.ec2.revoke_security_group_ingress(GroupId=group, IpPermissions=removed)
        if added := [permission(rule) for rule in wanted if rule not in before]:
            self.ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=added)

    def change_entries(self, prefix_list: str, before: list[dict], wanted: list[dict]):
        [described] = self.ec2.describe_managed_prefix_lists(PrefixListIds=[prefix_list])["PrefixLists"]
        self.ec2.modify_managed_prefix_list(
            PrefixListId=prefix_list,
            CurrentVersion=described["Version"],
            AddEntries=[entry for entry in wanted if entry not in before],
            RemoveEntries=[entry for entry in before if entry not in wanted],
        )

    def parameter(self, name: str) -> str:
        return self.ssm.get_parameter(Name=name)["Parameter"]["Value"]

    def successes(self) -> int:
        for said in self.signals:
            if said["Status"] != "SUCCESS":
                raise Refusal(said["Reason"])
        return len({it["UniqueId"] for it in self.signals})

    def allocation(self, address: Resource) -> str:
        return simulated_ec2.backend().address_by_ip([address.id])[0].allocation_id

    def attribute(self, it: Resource, name: str):
        ec2 = simulated_ec2.backend()
        match name:
            case "AvailabilityZone":
                # EC2 forgets a terminated instance after a while.
                if ec2.get_instance(it.id).state == "terminated":
                    raise Refusal(f"{it.id} does not exist")
                return ec2.get_instance(it.id).availability_zone
            case "PrimaryPrivateIpAddress":
                return ec2.enis[it.id].private_ip_address
            case "SecondaryPrivateIpAddresses":
                return [one["PrivateIpAddress"] for one in ec2.enis[it.id].private_ip_addresses if not one["Primary"]]
            case "LatestVersionNumber":
                return str(ec2.launch_templates[it.id].latest_version_number)
            case "AllocationId":
                return self.allocation(it)
            case "Data":
                return str({said["UniqueId"]: said["Data"] for said in self.signals or []})
            case "Arn":
                return self.of_moto[it.id].arn
        raise Refusal(f"the attribute {name} is not simulated")

    def update(self, before: Resource, it: Resource):
        changed = {key for key in before.properties | it.properties if before.properties.get(key) != it.properties.get(key)}
        match it.kind.rpartition(":")[2]:
            case "Instance" if changed == {"Tags"}:
                self.retag(before, it)
            case "Instance" if changed == {"InstanceType"}:
                self.resize(it)
            case "SecurityGroup" if changed == {"SecurityGroupIngress"}:
                self.change_rules(it.id, before.properties["SecurityGroupIngress"], it.properties["SecurityGroupIngress"])
            case "PrefixList" if changed == {"Entries"}:
                self.change_entries(it.id, before.properties["Entries"], it.properties["Entries"])
            case "LaunchTemplate":
                self.ec2.create_launch_template_version(LaunchTemplateId=it.id, **it.properties)
            case "Parameter":
                self.make(it.id, it.kind, it.properties)
            case "ManagedPolicy" | "Role":
                pass  # moto checks no permissions
            case _:
                raise Refusal(f"an update of {it.kind} is not simulated")

    def resize(self, it: Resource):
        self.ec2.stop_instances(InstanceIds=[it.id])
        self.ec2.modify_instance_attribute(InstanceId=it.id, InstanceType={"Value": it.properties["InstanceType"]})
        self.ec2.start_instances(InstanceIds=[it.id])

    def retag(self, before: Resource, it: Resource):
        """CloudFormation changes the tags of an instance without an interruption."""
        if simulated_ec2.backend().get_instance(it.id).state == "terminated":
            raise Refusal(f"{it.id} does not exist")
        self.ec2.delete_tags(Resources=[it.id], Tags=before.properties["Tags"])
        self.ec2.create_tags(Resources=[it.id], Tags=it.properties["Tags"])

    def delete(self, it: Resource):
        """Roles, groups and the like stay in moto."""
        ec2, known = self.ec2, simulated_ec2.backend()
        match it.kind.rpartition(":")[2]:
            case "Instance":
                ec2.terminate_instances(InstanceIds=[it.id])
                wait(300, lambda: not known.get_instance(it.id).network_interfaces)
            case "NetworkInterfaceAttachment" if known.enis[it.properties["NetworkInterfaceId"]].attachment_id == it.id:
                ec2.detach_network_interface(AttachmentId=it.id)
            case "NetworkInterface":
                simulated_ec2.require_free(known.enis[it.id])
                ec2.delete_network_interface(NetworkInterfaceId=it.id)
            case "SecurityGroupIngress":
                ec2.revoke_security_group_ingress(GroupId=it.properties["GroupId"], IpPermissions=[permission(it.properties)])
            case "SubnetRouteTableAssociation":
                ec2.disassociate_route_table(AssociationId=it.id)
            case "Subnet":
                ec2.delete_subnet(SubnetId=it.id)
            case "EIP":
                ec2.release_address(AllocationId=self.allocation(it))
            case "Route":
                ec2.delete_route(**{key: it.properties[key] for key in ("RouteTableId", "DestinationCidrBlock")})
            case "Parameter":
                self.ssm.delete_parameter(Name=it.id)
                # The real CloudFormation needs that long until its next operation reaches a resource.
                del simulated_ssm.free_at[it.id]
            case "Key":
                self.kms.schedule_key_deletion(KeyId=it.id, PendingWindowInDays=30)


def wait(limit_s: int, reached):
    end = time.monotonic() + limit_s
    while not reached():
        if time.monotonic() > end:
            raise Refusal(f"not within {limit_s} s")
        time.sleep(0.02)
