"""The Terraform modules, planned by OpenTofu with the real AWS provider. moto answers for AWS."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import moto_stack
import programs
import template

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


class Plan(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.url = cls.enterClassContext(moto_stack.server())
        moto_stack.surroundings(cls.url, "172.31.0.0/16")

    def planned(self, more: str) -> dict:
        """What would be created, by its address."""
        tools = Path(os.environ["ARBITER_TEST_TOOLS"])
        [provider] = tools.parent.glob("plugins/**/terraform-provider-aws_*")
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "main.tf").write_text(CONFIGURATION.replace("MODULE", os.path.relpath(MODULE, folder)).replace("MORE", more))
        (folder / "tofurc").write_text(f'provider_installation {{\n  dev_overrides {{ "hashicorp/aws" = "{provider.parent}" }}\n}}\n')
        environment = {
            "HOME": str(folder),
            "TF_CLI_CONFIG_FILE": str(folder / "tofurc"),
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ACCESS_KEY_ID": "of-the-test",
            "AWS_SECRET_ACCESS_KEY": "of-the-test",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        for command in ("get", "plan -input=false -out=plan", "show -json plan"):
            words = [tools / "tofu", *command.split()]
            ran = subprocess.run(words, cwd=folder, env=environment, text=True, capture_output=True, timeout=600, check=False)
            self.assertEqual(ran.returncode, 0, ran.stderr)
        return {it["address"]: it["change"]["after"] for it in json.loads(ran.stdout)["resource_changes"]}

    def test_two_tables_and_a_key_of_the_same_configuration(self):
        planned = self.planned('router_2 = "52.51.34.140"\nroute_table_2 = aws_route_table.of[1].id\ntwo_tables = true')
        for resource in ("aws_route.to_data_centre", "aws_ec2_tag.managed"):
            self.assertEqual(len([it for it in planned if resource in it]), 2)
        policy = planned['module.vpn.aws_iam_role_policy.node["witness"]']["policy"]
        self.assertEqual(json.loads(policy), programs.iam_policy("--cluster shop"))

    def test_one_table_and_one_tunnel(self):
        planned = self.planned("")
        self.assertEqual(len([it for it in planned if "aws_route.to_data_centre" in it]), 1)
        policies = {"elastic": 'module.vpn.aws_iam_role_policy.node["witness"]', "private": "module.owner.aws_iam_role_policy.owner"}
        for kind, address in policies.items():
            self.assertEqual(json.loads(planned[address]["policy"]), programs.iam_policy(f"--cluster shop --addresses {kind}"))


if __name__ == "__main__":
    unittest.main()
