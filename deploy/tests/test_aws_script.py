"""The `aws.sh` that `arbiterd init` writes, with the real AWS CLI, in an account that others use too."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import moto_stack
import programs
import simulated_aws
import simulated_ec2
import used_account
from moto.core import DEFAULT_ACCOUNT_ID
from moto.iam.models import iam_backends
from moto.ssm.models import ssm_backends
from security_groups import admitted
from simulated_ec2 import OTHER_REGION, REGION
from stack_resources import client

WARM_CLI = Path(__file__).with_name("warm_cli.py")
AMAZON_LINUX_IMAGE = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"
SETTINGS = "VPN_ID={other}\nVPN_RT_ID={other_table}\nMy_RT_ID={table}\nRemote_IP=169.254.{number}00.1\n"
TRUST = json.dumps({"Version": "2012-10-17", "Statement": []})
OTHER_POLICY = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]}
GROUP = [{"Name": "group-name", "Values": ["route-arbiter-vpn"]}]
ENVIRONMENT = {
    "AWS_REGION": REGION,
    "AWS_ACCESS_KEY_ID": "of-the-test",
    "AWS_SECRET_ACCESS_KEY": "of-the-test",
    "AWS_EC2_METADATA_DISABLED": "true",
}


class InAccount(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if not Path("/usr/bin/aws").exists():
            raise RuntimeError("these tests need the AWS CLI: apt-get install awscli")
        cls.aws = cls.enterClassContext(moto_stack.server())
        cls.moto, cls.url = cls.aws.moto, cls.aws.url
        cls.ec2, cls.iam = client("ec2", cls.url), client("iam", cls.url)

        cls.bin = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        words = ["/usr/bin/python3", WARM_CLI, cls.bin / "socket"]
        server = cls.enterClassContext(subprocess.Popen(words, env=ENVIRONMENT | {"HOME": str(cls.bin)}, stdout=subprocess.PIPE))
        cls.addClassCleanup(server.kill)
        if not server.stdout.readline():
            raise RuntimeError("the AWS CLI can't be loaded")
        ask = f"{sys.executable} -IS {WARM_CLI} {cls.bin}/socket"
        (cls.bin / "aws").write_text(f'#!/bin/sh\nexec {ask} aws --endpoint-url {cls.url} "$@"\n')
        (cls.bin / "aws").chmod(0o755)

    def setUp(self):
        self.forget_the_last_test()
        self.addCleanup(self.forget_the_last_test)
        self.front = self.aws.moto = used_account.Front(self.moto)
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = ENVIRONMENT | {"PATH": f"{self.bin}:/usr/bin:/bin", "HOME": str(self.folder), "AWS_ENDPOINT_URL": self.url}

        self.vpc = moto_stack.surroundings(self.url, "172.16.0.0/16")
        self.tables = [self.vpc["RouteTable1"], self.vpc["RouteTable2"]]
        self.policy_name = f"route-arbiter-vpn-{self.vpc['Vpc']}"
        used_account.furnish(self.url, self.vpc)
        simulated_aws.publish_image(simulated_aws.DEBIAN_IMAGE, "ami-12345678")
        self.published = ssm_backends[DEFAULT_ACCOUNT_ID][REGION]._parameters
        self.addCleanup(self.published.__setitem__, AMAZON_LINUX_IMAGE, self.published[AMAZON_LINUX_IMAGE])
        simulated_aws.publish_image(AMAZON_LINUX_IMAGE, simulated_ec2.register_image(used_account.AMAZON_LINUX))
        self.ec2.create_key_pair(KeyName="anna's key")
        self.own_group = self.new_group("gateways")

    def forget_the_last_test(self):
        """A reset of moto's EC2 takes seconds, and would undo the corrections."""
        ec2 = simulated_ec2.backend()
        for things in ec2.reservations, ec2.enis, ec2.addresses, ec2.key_pairs, ec2.route_tables, ec2.iam_instance_profile_associations:
            things.clear()
        for backend in iam_backends[DEFAULT_ACCOUNT_ID].values():
            backend.roles.clear()
            backend.instance_profiles.clear()

    def new_group(self, name: str) -> str:
        return self.ec2.create_security_group(VpcId=self.vpc["Vpc"], GroupName=name, Description=name)["GroupId"]

    def new_interface(self, subnet: str, address: str, group: str) -> str:
        made = self.ec2.create_network_interface(SubnetId=self.vpc[subnet], PrivateIpAddress=address, Groups=[group])
        return made["NetworkInterface"]["NetworkInterfaceId"]

    def launch(self, name: str, interface: str, **more) -> str:
        tags = [{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": name}]}]
        more["NetworkInterfaces"] = [{"DeviceIndex": 0, "NetworkInterfaceId": interface}]
        made = self.ec2.run_instances(ImageId="ami-12345678", MinCount=1, MaxCount=1, TagSpecifications=tags, **more)
        return made["Instances"][0]["InstanceId"]

    def init_with_two_gateways(self):
        """The first has a role, and the second has none."""
        self.iam.create_role(RoleName="gateway", AssumeRolePolicyDocument=TRUST)
        self.iam.put_role_policy(RoleName="gateway", PolicyName="theirs", PolicyDocument=json.dumps(OTHER_POLICY))
        self.iam.create_instance_profile(InstanceProfileName="gateway")
        self.iam.add_role_to_instance_profile(InstanceProfileName="gateway", RoleName="gateway")

        self.interfaces = [self.new_interface(f"Gateway{it}Subnet", f"172.16.{it}.100", self.own_group) for it in (1, 2)]
        self.gateways = [
            self.launch("gateway-1", self.interfaces[0], KeyName="anna's key", IamInstanceProfile={"Name": "gateway"}),
            self.launch("gateway-2", self.interfaces[1], KeyName="anna's key"),
        ]
        self.init()

    def init(self):
        for own, other in (0, 1), (1, 0):
            route = {"DestinationCidrBlock": "10.10.0.0/16", "NetworkInterfaceId": self.interfaces[own]}
            self.ec2.create_route(RouteTableId=self.tables[own], **route)
            values = {"other": self.gateways[other], "other_table": self.tables[other], "table": self.tables[own], "number": own + 1}
            (self.folder / f"{own}.sh").write_text(SETTINGS.format(**values))
        init = "arbiterd init --script 0.sh 1.sh --site-host 10.10.3.10"
        programs.run(init, cwd=self.folder, env=self.environment, stderr=subprocess.DEVNULL)

    def run_program(self, *words: str) -> subprocess.CompletedProcess:
        return subprocess.run(words, cwd=self.folder, env=self.environment, text=True, capture_output=True, timeout=600)

    def script(self, *words: str, code: int = 0) -> str:
        """Returns all that it has said."""
        self.front.changes.clear()
        self.ran = self.run_program("sh", "aws.sh", *words)
        said = self.ran.stdout + self.ran.stderr
        self.assertEqual(self.ran.returncode, code, said)
        return said

    def set_at_the_top(self, name: str, value: str):
        file = self.folder / "aws.sh"
        file.write_text(re.sub(f"^{name}=.*", f"{name}={value}", file.read_text(), count=1, flags=re.MULTILINE))

    def contents(self) -> set[str]:
        return used_account.contents(self.url)

    def refuses(self, *reasons: str, command: str = ""):
        said = self.script(*command.split(), code=1)
        self.assertEqual(self.front.changes, [], said)
        for reason in ("nothing was changed", *reasons):
            self.assertIn(reason, said)

    def group(self) -> dict:
        [group] = self.ec2.describe_security_groups(Filters=[*GROUP, {"Name": "vpc-id", "Values": [self.vpc["Vpc"]]}])["SecurityGroups"]
        return group

    def claim(self, tables: list[str]):
        """As the nodes do when the cluster first acts."""
        self.ec2.create_tags(Resources=tables, Tags=[{"Key": "route-arbiter-owner", "Value": "a claim"}])

    def witness(self) -> dict:
        [found] = self.ec2.describe_instances(Filters=[{"Name": "tag:Name", "Values": ["vpn witness"]}])["Reservations"]
        return found["Instances"][0]


class WithGateways(InAccount):
    def setUp(self):
        super().setUp()
        self.init_with_two_gateways()


class Quick(WithGateways):
    def test_the_plan_is_applied_and_the_undo_leaves_the_account_as_before(self):
        self.ec2.create_tags(Resources=[self.tables[0]], Tags=[{"Key": "route-arbiter", "Value": "vpn"}])
        before = self.contents()
        self.front.lag = list(used_account.LAG_OF_IAM)

        self.assertIn("log in with the key pair anna's key: ssh admin@172.16.3.5", self.script())
        self.assertEqual(admitted(self.ec2, self.interfaces[0], "udp", 4789), {"172.16.1.100/32", "172.16.2.100/32"})
        opened = admitted(self.ec2, self.interfaces[0], "tcp", 7400) - {self.group()["GroupId"]}
        self.assertEqual(opened, {"10.10.0.0/16", "172.16.0.0/16", used_account.SECOND_BLOCK})
        self.assertNotIn("-1", [rule["IpProtocol"] for rule in self.group()["IpPermissionsEgress"]])

        self.claim(self.tables)
        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_a_region_without_an_image_changes_nothing(self):
        for parameter in simulated_aws.DEBIAN_IMAGE, AMAZON_LINUX_IMAGE:
            del self.published[parameter]
        self.refuses("Set witness_image")


class Refusals(WithGateways):
    def test_all_that_would_fail_is_named_at_once(self):
        groups = [self.new_group(f"group-{it}") for it in range(5)]
        self.ec2.modify_network_interface_attribute(NetworkInterfaceId=self.interfaces[1], Groups=groups)
        self.ec2.create_tags(Resources=[self.gateways[1]], Tags=[{"Key": "route-arbiter", "Value": "shop"}])
        self.ec2.create_tags(Resources=[self.tables[1]], Tags=[{"Key": f"key-{it}", "Value": ""} for it in range(50)])
        large = OTHER_POLICY | {"Id": "x" * 10_000}
        self.iam.put_role_policy(RoleName="gateway", PolicyName="theirs", PolicyDocument=json.dumps(large))
        self.set_at_the_top("witness_image", "ami-0000dead")
        self.set_at_the_top("operators", "'10.10.0.0/61 10.10.0.1/16 vpc'")

        networks = "10.10.0.0/61 is no IPv4 network", "10.10.0.1/16 is no IPv4 network"
        self.refuses("has 5 security groups", "route-arbiter=shop of another", "has 50 tags", "no room", "no available image", *networks)

    def test_each_missing_permission_is_named(self):
        self.front.denied = {"RunInstances", "ModifyNetworkInterfaceAttribute", "CreateTags", "PutRolePolicy"}
        self.refuses("run-instances", "modify-network-interface-attribute", "create-tags", "role/gateway: iam:PutRolePolicy")

    def test_an_address_that_is_not_free_for_the_witness(self):
        self.launch("file-share-witness", self.new_interface("WitnessSubnet", "172.16.3.5", self.own_group))
        self.refuses("the address for the new node witness")

        of_balancer = used_account.address_of_load_balancer(self.ec2, self.vpc["WitnessSubnet"])
        for address, reason in (of_balancer, "a free one"), ("172.16.3.2", "no subnet"), ("172.16.99.9", "no subnet"):
            self.set_at_the_top("witnesses", f"witness={address}")
            self.refuses(reason)

    def test_what_has_a_name_or_an_address_of_the_cluster_is_used_only_if_the_user_says_so(self):
        reserve, group = self.new_interface("WitnessSubnet", "172.16.3.5", self.own_group), self.new_group("route-arbiter-vpn")
        self.iam.create_role(RoleName="route-arbiter-vpn", AssumeRolePolicyDocument=TRUST)
        self.refuses(f"{reserve} has 172.16.3.5", f"{group} is called route-arbiter-vpn", "route-arbiter-vpn is an IAM role")

        self.set_at_the_top("reuse", f"'{reserve} {group} route-arbiter-vpn'")
        self.assertIn(f"on {reserve} of witness", self.script("plan"))

    def test_another_cluster_of_the_same_name_in_the_vpc(self):
        group = self.new_group("route-arbiter-vpn")
        self.ec2.create_tags(Resources=[group], Tags=[{"Key": "route-arbiter-made", "Value": f"{self.vpc['Vpc']}/vpn"}])
        self.new_interface("Gateway1Subnet", "172.16.1.10", group)
        self.refuses("172.16.1.10 has the group route-arbiter-vpn")

    def test_a_policy_of_the_same_name_is_not_overwritten(self):
        self.iam.put_role_policy(RoleName="gateway", PolicyName=self.policy_name, PolicyDocument=json.dumps(OTHER_POLICY))
        self.refuses("another policy with the name")

    def test_a_route_table_needs_room_for_the_claim_too(self):
        self.ec2.create_tags(Resources=[self.tables[1]], Tags=[{"Key": f"key-{it}", "Value": ""} for it in range(49)])
        self.refuses("has 49 tags, needs 2 more")

    def test_a_rule_of_the_user_that_opens_the_link_is_named(self):
        harmless = {"IpProtocol": "udp", "FromPort": 500, "ToPort": 4500, "CidrIp": "192.0.2.0/24"}
        self.ec2.authorize_security_group_ingress(GroupId=self.own_group, **harmless)
        self.ec2.authorize_security_group_ingress(GroupId=self.own_group, IpProtocol="-1", CidrIp="172.16.2.100/32")
        self.ec2.authorize_security_group_ingress(GroupId=self.own_group, IpProtocol="-1", CidrIp="172.16.0.0/16")

        named = re.findall(r"of (\S+) admits UDP 4789 from (\S+),", self.script("plan"))
        self.assertEqual(named, [("gateway-1", "172.16.0.0/16"), ("gateway-2", "172.16.0.0/16")])

    def test_plan_only_lists(self):
        self.assertIn(f"the security group route-arbiter-vpn on {self.interfaces[0]} of gateway-1", self.script("plan"))
        self.assertEqual((self.front.changes, (self.folder / "aws.changes").exists()), ([], False))


class Login(WithGateways):
    def test_no_witness_is_launched_that_nobody_can_log_in_to(self):
        self.ec2.delete_key_pair(KeyName="anna's key")
        self.refuses("nobody could log in", "witness_key")

    def test_the_witness_gets_session_manager_if_the_gateways_have_it(self):
        self.ec2.delete_key_pair(KeyName="anna's key")
        self.front.managed = set(self.gateways)
        before = self.contents()

        said = self.script()
        witness = self.witness()["InstanceId"]
        self.assertTrue(self.front.is_managed(witness))
        self.assertIn(f"aws ssm start-session --target {witness}", said)
        self.assertEqual(self.iam.list_role_policies(RoleName="route-arbiter-vpn")["PolicyNames"], [self.policy_name], "of gateway-2")

        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_a_region_without_debian_gets_amazon_linux(self):
        del self.published[simulated_aws.DEBIAN_IMAGE]
        self.assertIn(f"with the image {used_account.AMAZON_LINUX}", self.script("plan"))


class Undo(WithGateways):
    def test_a_run_that_failed_half_way_is_reversed(self):
        before = self.contents()
        for action in "AddRoleToInstanceProfile", "RevokeSecurityGroupEgress", "RunInstances", "CreateTags":
            with self.subTest(action):
                self.front.failing = {action}
                self.assertIn("sh aws.sh undo", self.script(code=1))
                self.assertEqual(self.front.changes[-1], action)
                if action != "CreateTags":
                    self.assertLessEqual(before, self.contents(), "nothing that was there has changed")

                self.front.failing = set()
                self.script("undo")
                self.assertEqual(self.contents(), before)

    def test_a_change_without_effect_is_noticed_and_the_next_run_makes_only_that(self):
        self.front.ignored = {"CreateTags"}
        self.assertIn("has not taken effect", self.script(code=1))

        self.front.ignored = set()
        self.assertIn("log in with the key pair anna's key: ssh admin@", self.script())
        self.assertEqual(self.front.changes, ["CreateTags"])

    def test_what_has_got_another_name_is_still_removed(self):
        before = self.contents()
        self.script()
        made = [{"Name": "value", "Values": [f"{self.vpc['Vpc']}/vpn"]}]
        ids = [tag["ResourceId"] for tag in self.ec2.describe_tags(Filters=made)["Tags"]]
        self.assertEqual({id.partition("-")[0] for id in ids}, {"eipalloc", "eni", "i", "sg"})
        self.ec2.create_tags(Resources=ids, Tags=[{"Key": "Name", "Value": "by our naming scheme"}])

        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_an_address_that_has_lost_its_mark_stays_and_is_named(self):
        addresses = self.ec2.describe_addresses()["Addresses"]
        self.script()
        [new] = [it for it in self.ec2.describe_addresses()["Addresses"] if it not in addresses]
        self.ec2.delete_tags(Resources=[new["AllocationId"]], Tags=[{"Key": "route-arbiter-made"}])

        self.assertIn(f"the Elastic IP {new['PublicIp']}", self.script("undo"))
        self.assertIn(new["PublicIp"], [it["PublicIp"] for it in self.ec2.describe_addresses()["Addresses"]])

    def test_a_cluster_of_the_same_name_in_another_vpc_keeps_its_policy_in_a_shared_role(self):
        self.script()
        document = self.iam.get_role_policy(RoleName="gateway", PolicyName=self.policy_name)["PolicyDocument"]
        self.script("undo")
        self.iam.put_role_policy(RoleName="gateway", PolicyName="route-arbiter-vpn-vpc-0123abcd", PolicyDocument=json.dumps(document))
        before = self.contents()

        self.assertIn(f"the policy {self.policy_name} in the role gateway", self.script())
        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_nothing_is_changed_while_others_use_the_group_or_the_role(self):
        self.script()
        group, profile = self.group()["GroupId"], {"Name": "route-arbiter-vpn"}
        theirs = self.new_interface("Gateway1Subnet", "172.16.1.77", group)
        user = self.launch("shop", theirs, IamInstanceProfile=profile)
        launches = {"IamInstanceProfile": profile, "NetworkInterfaces": [{"DeviceIndex": 0, "Groups": [group]}]}
        template = self.ec2.create_launch_template(LaunchTemplateName="shop", LaunchTemplateData=launches)["LaunchTemplate"]
        self.addCleanup(self.ec2.delete_launch_template, LaunchTemplateName="shop")

        abroad = client("ec2", self.url, OTHER_REGION)
        self.addCleanup(simulated_ec2.backend(OTHER_REGION).iam_instance_profile_associations.clear)
        [far] = abroad.run_instances(ImageId="ami-12345678", MinCount=1, MaxCount=1, IamInstanceProfile=profile)["Instances"]

        of_group = theirs, template["LaunchTemplateId"]
        of_profile = user, template["LaunchTemplateId"], f"{OTHER_REGION}/{far['InstanceId']}"
        self.refuses(
            *(f"{it} uses the security group {group}" for it in of_group),
            *(f"{it} uses the instance profile route-arbiter-vpn" for it in of_profile),
            command="undo",
        )

    def test_what_the_user_has_taken_the_mark_from_stays_for_its_new_users(self):
        self.script()
        group, name = self.group()["GroupId"], "route-arbiter-vpn"
        theirs = self.new_interface("Gateway1Subnet", "172.16.1.77", group)
        self.launch("shop", theirs, IamInstanceProfile={"Name": name})
        self.ec2.delete_tags(Resources=[group], Tags=[{"Key": "route-arbiter-made"}])
        self.iam.untag_role(RoleName=name, TagKeys=["route-arbiter-made"])
        whole = self.group()

        self.assertIn(f"- the role and instance profile {name}", self.script("undo"))
        self.assertEqual(self.group(), whole)
        self.assertLessEqual({f"profile {name}: ['{name}']", f"role {name}: ['{self.policy_name}']"}, self.contents())

    def test_edits_of_what_the_script_has_made_are_neither_overwritten_nor_deleted(self):
        self.script()
        name = "route-arbiter-vpn"
        self.iam.put_role_policy(RoleName=name, PolicyName=self.policy_name, PolicyDocument=json.dumps(OTHER_POLICY))
        by_lambda = {"Effect": "Allow", "Principal": {"Service": "lambda.amazonaws.com"}, "Action": "sts:AssumeRole"}
        self.iam.update_assume_role_policy(RoleName=name, PolicyDocument=json.dumps(OTHER_POLICY | {"Statement": [by_lambda]}))
        ports = {"IpProtocol": "tcp", "FromPort": 7480, "ToPort": 7490, "CidrIp": "10.10.0.0/16"}
        self.ec2.authorize_security_group_ingress(GroupId=self.group()["GroupId"], **ports)

        self.refuses("or an edited one")
        self.refuses("was edited", "lambda.amazonaws.com may assume", "tcp,7480-7490", command="undo")

    def test_the_claim_of_a_cluster_that_has_since_got_a_table_stays(self):
        self.script()
        self.claim(self.tables)
        self.ec2.create_tags(Resources=[self.tables[1]], Tags=[{"Key": "route-arbiter", "Value": "shop"}])

        self.script("undo")
        claims = self.ec2.describe_tags(Filters=[{"Name": "key", "Values": ["route-arbiter-owner"]}])["Tags"]
        self.assertEqual([tag["ResourceId"] for tag in claims if tag["ResourceId"] in self.tables], self.tables[1:])

    def test_a_copy_of_the_witness_is_not_terminated(self):
        self.script()
        copy = self.launch("bastion", self.new_interface("WitnessSubnet", "172.16.3.77", self.own_group))
        self.ec2.create_tags(Resources=[copy], Tags=self.witness()["Tags"])

        self.script("undo")
        self.assertEqual(simulated_ec2.backend().get_instance(copy).state, "running")

    def test_the_rules_of_a_later_run_are_removed_from_either_directory(self):
        before = self.contents()
        self.script()
        record = self.folder / "aws.changes"
        first_record, first_rules = record.read_text(), self.group()
        self.set_at_the_top("operators", "192.0.2.0/24")

        record.unlink()
        self.script()
        self.script("undo")
        self.assertEqual(self.group(), first_rules)

        record.write_text(first_record)
        self.script()
        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_a_login_role_that_is_reused_keeps_its_own_policies(self):
        self.front.managed = set(self.gateways)
        self.iam.create_role(RoleName="arbiter-login-vpn", AssumeRolePolicyDocument=TRUST)
        for name in "session-manager", "arbiter-login-vpn-vpc-0123abcd":
            self.iam.put_role_policy(RoleName="arbiter-login-vpn", PolicyName=name, PolicyDocument=json.dumps(OTHER_POLICY))
        self.set_at_the_top("reuse", "arbiter-login-vpn")
        before = self.contents()

        self.script()
        self.script("undo")
        self.assertEqual(self.contents(), before)

    def test_a_region_that_the_organization_denies_is_named(self):
        before = self.contents()
        self.script()
        self.front.denied_regions = {OTHER_REGION}

        self.assertIn(f"you may not read {OTHER_REGION}", self.script("undo"))
        self.assertEqual(self.contents(), before)

    def test_what_others_have_added_stays(self):
        before = self.contents()
        self.script()
        group, later = self.group()["GroupId"], self.new_group("later")
        self.ec2.modify_network_interface_attribute(NetworkInterfaceId=self.interfaces[0], Groups=[self.own_group, group, later])
        ssh = {"GroupId": group, "IpProtocol": "tcp", "FromPort": 22, "ToPort": 22, "CidrIp": "192.0.2.0/24"}
        self.ec2.authorize_security_group_ingress(**ssh)
        theirs = {"RoleName": "route-arbiter-vpn", "PolicyName": "theirs"}
        self.iam.put_role_policy(**theirs, PolicyDocument=json.dumps(OTHER_POLICY))

        self.refuses("(ingress,tcp,22,192.0.2.0/24), which is not in", "has the policy theirs", command="undo")

        self.ec2.revoke_security_group_ingress(**ssh)
        self.iam.delete_role_policy(**theirs)
        self.script("undo")
        self.assertIn(f"{self.interfaces[0]} in ['gateways', 'later']", self.contents())

        self.ec2.modify_network_interface_attribute(NetworkInterfaceId=self.interfaces[0], Groups=[self.own_group])
        self.ec2.delete_security_group(GroupId=later)
        self.assertEqual(self.contents(), before)


# Gateways and route tables that Terraform owns. The words in capitals are for what the warning says to add.
THEIR_TERRAFORM = """
provider "aws" {{
  PROVIDER
}}
resource "aws_network_interface" "gateway" {{
  count             = 2
  subnet_id         = ["{Gateway1Subnet}", "{Gateway2Subnet}"][count.index]
  private_ips       = ["172.16.${{count.index + 1}}.100"]
  security_groups   = ["{group}"]
  source_dest_check = false
  INTERFACE
}}
resource "aws_route_table" "private" {{
  count  = 2
  vpc_id = "{Vpc}"
  tags   = {{ Name = "private-${{count.index + 1}}" }}
}}
output "ids" {{ value = [aws_network_interface.gateway[*].id, aws_route_table.private[*].id] }}
"""


class Terraform(InAccount):
    def setUp(self):
        super().setUp()
        self.tools = Path(os.environ["ARBITER_TEST_TOOLS"])
        [provider] = self.tools.parent.glob("plugins/**/terraform-provider-aws_*")
        (self.folder / ".tofurc").write_text(f'provider_installation {{\n  dev_overrides {{ "hashicorp/aws" = "{provider.parent}" }}\n}}\n')

        self.configure("", "")
        self.tofu("apply", "-auto-approve")
        self.interfaces, self.tables = json.loads(self.tofu("output", "-json", "ids"))
        self.gateways = [self.launch(f"gateway-{it + 1}", self.interfaces[it], KeyName="anna's key") for it in (0, 1)]
        self.init()

    def tofu(self, *words: str) -> str:
        ran = self.run_program(str(self.tools / "tofu"), *words)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        return ran.stdout

    def configure(self, provider: str, interface: str):
        text = THEIR_TERRAFORM.format(group=self.own_group, **self.vpc)
        (self.folder / "main.tf").write_text(text.replace("PROVIDER", provider).replace("INTERFACE", interface))

    def follow_the_warning(self, said: str):
        self.configure(*(re.search(f"to {place} +(.*)", said)[1] for place in ("the provider", "each network interface")))

    def planned(self) -> set[str]:
        self.tofu("plan", "-out=plan")
        changes = json.loads(self.tofu("show", "-json", "plan"))["resource_changes"]
        return {it["type"] for it in changes if it["change"]["actions"] != ["no-op"]}

    def test_the_next_plan_reverses_the_script_until_the_warning_is_followed(self):
        said = self.script()
        self.assertEqual(self.planned(), {"aws_network_interface", "aws_route_table"})

        self.follow_the_warning(said)
        self.claim(self.tables)
        self.assertEqual(self.planned(), set())

    def test_terraform_makes_what_the_script_would(self):
        self.follow_the_warning(self.script("terraform"))
        self.assertEqual(self.front.changes, [])
        (self.folder / "route-arbiter.tf").write_text(self.ran.stdout)
        commands = re.findall("After the apply, run: (.*)", self.ran.stderr)

        self.tofu("apply", "-auto-approve")
        for command in commands:
            subprocess.run(command.split(), env=self.environment, check=True, stdout=subprocess.DEVNULL)
        self.assertIn("AWS has all that the cluster vpn needs", self.script("plan"))
        self.assertEqual(self.planned(), set())


if __name__ == "__main__":
    unittest.main()
