"""The Terraform modules, planned and applied by OpenTofu with the real AWS provider. moto answers for AWS."""

import json
import os
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

import arbiter_stack.template
import moto_stack
import programs
import simulated_ec2
import template
import used_account
from arbiter_stack.programs import Stop
from security_groups import admitted, groups_of
from simulated_cluster import Cluster

MODULE = template.AWS.parent / "terraform"

# Tables, key, VPC and subnets are resources of the same configuration, so the plan does not know their ids.
CONFIGURATION = """
provider "aws" {
  region = "eu-west-1"
}
resource "aws_vpc" "it" { cidr_block = "172.16.0.0/16" }
resource "aws_subnet" "of" {
  count             = 3
  vpc_id            = aws_vpc.it.id
  cidr_block        = "172.16.${count.index}.0/24"
  availability_zone = "eu-west-1${["a", "b", "c"][count.index]}"
}
resource "aws_route_table" "of" {
  count  = 2
  vpc_id = aws_vpc.it.id
  lifecycle { ignore_changes = [route, tags] }
}
resource "aws_kms_key" "it" {}
module "vpn" {
  source              = "MODULE"
  name                = "shop"
  image               = "/image"
  vpc                 = aws_vpc.it.id
  vpc_network         = aws_vpc.it.cidr_block
  gateway_1_subnet    = aws_subnet.of[0].id
  gateway_2_subnet    = aws_subnet.of[1].id
  witness_subnet      = aws_subnet.of[2].id
  route_table_1       = aws_route_table.of[0].id
  data_centre_network = "10.10.0.0/16"
  router_1            = "52.50.130.77"
  operator_network    = "198.51.100.7/32"
  package             = "s3://releases/a.deb"
  package_sha256      = sha256("a package")
  volume_key          = aws_kms_key.it.arn
  MORE
}
module "owner" {
  source     = "MODULE/owner"
  cluster    = "shop"
  node_roles = ["arn:aws:iam::111122223333:role/one"]
  addresses  = "private"
}
"""


class WithTofu(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.url = cls.enterClassContext(moto_stack.server()).url
        moto_stack.surroundings(cls.url, "172.31.0.0/16")

    def setUp(self):
        self.tools = Path(os.environ["ARBITER_TEST_TOOLS"])
        [provider] = self.tools.parent.glob("plugins/**/terraform-provider-aws_*")
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "tofurc").write_text(f'provider_installation {{\n  dev_overrides {{ "hashicorp/aws" = "{provider.parent}" }}\n}}\n')

    def tofu(self, *words: str, exit_code: int = 0) -> str:
        environment = {
            "HOME": str(self.folder),
            "TF_CLI_CONFIG_FILE": str(self.folder / "tofurc"),
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ACCESS_KEY_ID": "of-the-test",
            "AWS_SECRET_ACCESS_KEY": "of-the-test",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        ran = subprocess.run([self.tools / "tofu", *words], cwd=self.folder, env=environment, text=True, capture_output=True, timeout=600)
        self.assertEqual(ran.returncode, exit_code, ran.stderr)
        return ran.stdout

    def configure(self, more: str, module: Path = MODULE):
        source = "./" + os.path.relpath(module, self.folder)
        (self.folder / "main.tf").write_text(CONFIGURATION.replace("MODULE", source).replace("MORE", more))
        self.tofu("get")

    def planned(self, more: str) -> dict:
        """What would be created, changed or deleted, by its address."""
        self.configure(more)
        self.tofu("plan", "-input=false", "-out=plan")
        changes = json.loads(self.tofu("show", "-json", "plan"))["resource_changes"]
        return {it["address"]: it["change"]["after"] for it in changes if it["change"]["actions"] != ["no-op"]}


class Plan(WithTofu):
    def test_two_tables_and_a_key_of_the_same_configuration(self):
        second = "route_table_2 = aws_route_table.of[1].id\ntwo_tables = true"
        planned = self.planned(f'router_2 = "52.51.34.140"\n{second}\ncreate_routes = true')
        for resource in ("aws_route.to_data_centre", "aws_ec2_tag.managed"):
            self.assertEqual(len([it for it in planned if resource in it]), 2)
        policy = planned['module.vpn.aws_iam_role_policy.node["witness"]']["policy"]
        self.assertEqual(json.loads(policy), programs.iam_policy("--cluster shop"))

    def test_one_table_and_one_tunnel_and_no_route_by_default(self):
        planned = self.planned('alarms = "network@example.org"')
        self.assertEqual(planned["module.vpn.aws_sns_topic_subscription.mail[0]"]["endpoint"], "network@example.org")
        self.assertEqual([it for it in planned if "aws_route.to_data_centre" in it], [])
        policies = {"elastic": 'module.vpn.aws_iam_role_policy.node["witness"]', "private": "module.owner.aws_iam_role_policy.owner"}
        for kind, address in policies.items():
            self.assertEqual(json.loads(planned[address]["policy"]), programs.iam_policy(f"--cluster shop --addresses {kind}"))


class Refusals(WithTofu):
    def test_a_mistyped_network_and_bgp_on_amazon_linux_fail_in_the_plan(self):
        found = moto_stack.surroundings(self.url, "172.16.0.0/16")
        used_account.furnish(self.url, found)
        inputs = {
            "source": "./" + os.path.relpath(MODULE, self.folder),
            "name": "shop",
            "image": arbiter_stack.template.image_in_china(),
            "vpc": found["Vpc"],
            "vpc_network": "172.61.0.0/16",
            "gateway_1_subnet": found["Gateway1Subnet"],
            "gateway_2_subnet": found["Gateway2Subnet"],
            "witness_subnet": found["WitnessSubnet"],
            "route_table_1": found["RouteTable1"],
            "data_centre_network": "172.0.0.0/8",
            "router_1": "52.50.130.77",
            "router_2": "52.51.34.140",
            "asn": "64512",
            "peer_asn": "65000",
            "operator_network": "198.51.100.7/32",
            "package": "s3://releases/a.rpm",
            "package_sha256": "0" * 64,
        }
        (self.folder / "main.tf.json").write_text(json.dumps({"provider": {"aws": {"region": "eu-west-1"}}, "module": {"vpn": inputs}}))
        self.tofu("get")

        lines = self.tofu("plan", "-input=false", "-json", exit_code=1).splitlines()
        said = " ".join(it["diagnostic"]["detail"] for it in map(json.loads, lines) if "diagnostic" in it)
        self.assertRegex(said, "The VPC has [0-9./]+ and [0-9./]+, and not the vpc_network 172.61.0.0/16")
        self.assertIn("BGP needs BIRD", said)
        self.assertIn("vpc_network and data_centre_network overlap", said)


class Apply(WithTofu):
    MORE = 'router_2 = "52.51.34.140"\ndata_centre_host = "10.10.3.10"\nprobe_network = "172.16.255.0/28"'
    WAY_BACK = """
        route_table_2 = aws_route_table.of[1].id
        subnets_1     = ["172.16.10.0/24"]
        subnets_2     = ["172.16.11.0/24", "172.16.12.0/24"]
        active_tunnel = "tunnel-2"
    """

    def assert_link_is_private(self, ec2, interfaces: dict):
        [link] = admitted(ec2, interfaces["gateway-1"], "udp", 4789)
        self.assertEqual({node for node, it in interfaces.items() if link in groups_of(ec2, it)}, {"gateway-1", "gateway-2"})
        for packets in [("tcp", 4789), ("udp", 4788), ("udp", 4790), ("icmp",), ("47",)]:
            self.assertIn("172.16.0.0/16", admitted(ec2, interfaces["gateway-2"], *packets), packets)

    def assert_one_subnet_changes_at_a_time(self):
        file = self.folder / "main.tf"
        witness_moves = file.read_text().replace("aws_subnet.of[2].id", "aws_subnet.of[0].id")
        replace = '-replace=module.vpn.aws_network_interface.of["witness"]'

        file.write_text(witness_moves.replace("gateway_2_subnet    = aws_subnet.of[1]", "gateway_2_subnet = aws_subnet.of[2]"))
        self.assertIn("Another subnet gives gateway-2", self.tofu("plan", "-input=false", "-json", replace, exit_code=1))

        file.write_text(witness_moves)
        self.assertIn("Another subnet gives witness", self.tofu("plan", "-input=false", "-json", exit_code=1))
        self.tofu("plan", "-input=false", replace)

    def test_an_installation_of_the_earlier_module_keeps_its_route_and_its_nodes_and_is_then_renewed(self):
        ec2, ssm = (moto_stack.client(it, self.url) for it in ("ec2", "ssm"))
        old, new = [it["ImageId"] for it in ec2.describe_images()["Images"] if it["RootDeviceType"] == "ebs"][:2]
        ssm.put_parameter(Name="/image", Type="String", Value=old, Overwrite=True)
        self.configure(self.MORE, template.earlier(self.folder / "earlier") / "terraform")
        self.tofu("apply", "-auto-approve")
        self.assertIn("aws_route.to_data_centre", self.tofu("state", "list"))

        ssm.put_parameter(Name="/image", Type="String", Value=new, Overwrite=True)
        planned = self.planned(self.MORE)
        witness = planned.pop('module.vpn.aws_instance.of["witness"]')
        self.assertEqual((witness["ami"], witness["tags"]["route-arbiter"]), (old, "shop"))
        self.assertIn("id", witness, "it is not replaced")
        changed = [it for it in planned if ".aws_iam_role_policy." not in it]
        expected = ["aws_kms_key.secrets", "aws_ssm_parameter.configuration", "aws_ssm_parameter.secrets_key", "terraform_data.launch"]
        expected += ["aws_security_group.link"]
        expected += [f'{kind}["gateway-{it}"]' for kind in ("aws_network_interface.of", "aws_security_group.gateway") for it in "12"]
        self.assertCountEqual(changed, [f"module.vpn.{it}" for it in expected])
        policy = json.loads(planned['module.vpn.aws_iam_role_policy.boot["gateway-2"]']["policy"])
        contexts = [it["Condition"]["StringLike"] for it in policy["Statement"] if "kms:Decrypt" in it["Action"]]
        decrypted = [arn.partition("/shop/")[2] for it in contexts for arn in it["kms:EncryptionContext:PARAMETER_ARN"]]
        self.assertEqual(decrypted, ["node-2.*", "tunnel-2.psk*", "bgp.psk*", "viewer-boot.*"])
        tags = ec2.describe_tags(Filters=[{"Name": "value", "Values": ["shop *"]}])["Tags"]
        interfaces = {it["Value"].split()[1]: it["ResourceId"] for it in tags if it["ResourceId"].startswith("eni-")}
        cluster = Cluster(self.url, interfaces, self.tofu)
        with self.assertRaisesRegex(Stop, "also changes .*aws_ssm_parameter.configuration.*. Run `tofu apply` first"):
            cluster.renew("--module module.vpn --terraform tofu")

        self.tofu("apply", "plan")
        self.assert_link_is_private(ec2, interfaces)
        ssm.put_parameter(Name="/route-arbiter/shop/tunnel-1.psk", Type="SecureString", Value="of the router")
        cluster.command("encrypt shop")
        [version] = ssm.get_parameter_history(Name="/route-arbiter/shop/tunnel-1.psk", WithDecryption=True)["Parameters"]
        self.assertRegex(f"{version['Value']} {version['KeyId']}", "^of the router arn:aws:kms:")

        self.MORE += '\ngateway_type = "c5.large"'
        self.assertEqual(self.planned(self.MORE), {}, "an apply would stop both gateways")

        simulated_ec2.end(cluster.instance("gateway-1"))
        for _ in range(2):
            cluster.renew("--module module.vpn --terraform tofu")
            self.assertEqual((cluster.images(), cluster.terminated), ([new] * 3, ["witness", "gateway-2"]))
        self.assertEqual([it.image_id for it in cluster.spares], [new])
        self.assertEqual({cluster.instance(it).instance_type for it in ("gateway-1", "gateway-2")}, {"c5.large"})
        self.assertEqual(self.planned(self.MORE), {})
        self.assert_one_subnet_changes_at_a_time()

        planned = self.planned(self.MORE + self.WAY_BACK)
        cluster = tomllib.loads(planned["module.vpn.aws_ssm_parameter.configuration"]["value"])
        subnets = [["172.16.10.0/24", "172.16.255.0/28"], ["172.16.11.0/24", "172.16.12.0/24"]]
        self.assertEqual([route["subnets"] for route in cluster["route"]], subnets)
        self.assertEqual(cluster["cluster"]["active_tunnel"], "tunnel-2")


if __name__ == "__main__":
    unittest.main()
