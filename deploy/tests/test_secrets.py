"""The secrets in SSM: who can decrypt them, and that no update and no interruption loses one."""

import fnmatch
import itertools
import tempfile
import unittest
from unittest import mock

import moto_stack
import simulated_ssm
import template
import used_account
from arbiter_stack import encryption, keys, programs
from arbiter_stack.programs import Stop
from simulated_cluster import Cluster, Killed
from test_template import GOOD

# Those that the nodes make, and those of an authority. With the certificates they fill more than a page of a listing.
SECRETS = "admin.identity node-1.identity node-2.identity node-3.key viewer-boot.key tunnel-1.psk tunnel-2.psk bgp.psk".split()
CERTIFICATES = "admin.public node-1.public node-2.public node-3.crt ca.crt".split()


class Secrets(unittest.TestCase):
    names = (f"secret-{it}" for it in itertools.count())

    @classmethod
    def setUpClass(cls):
        cls.aws = cls.enterClassContext(moto_stack.server())
        cls.ssm, cls.ec2 = cls.aws.resources.ssm, cls.aws.resources.ec2

    def create(self, file=template.FILE):
        self.name, self.laptop = next(self.names), Cluster(self.aws.url, {})
        self.parameters = GOOD | moto_stack.surroundings(self.aws.url, GOOD["VpcNetwork"]) | {"Routes": "create"}
        used_account.furnish(self.aws.url, self.parameters)
        self.made = moto_stack.create(self.aws, self.name, self.parameters, file)
        self.stack = self.aws.stacks[self.name]

    def path(self, name: str) -> str:
        return f"/route-arbiter/{self.name}/{name}"

    def store(self, *names: str, value: str = ""):
        """Under the default key, as an older package and `arbiterctl pki publish` do."""
        for name in names:
            text = value or f"the text of\n{name}\n"
            self.ssm.put_parameter(Name=self.path(name), Type="SecureString", KeyId="alias/aws/ssm", Value=text, Overwrite=True)

    def values(self) -> dict:
        pages = self.ssm.get_paginator("get_parameters_by_path").paginate(Path=f"/route-arbiter/{self.name}", WithDecryption=True)
        listed = pages.build_full_result()["Parameters"]
        return {it["Name"].rpartition("/")[2]: it["Value"] for it in listed if it["Type"] == "SecureString"}

    def assert_under_own_key(self, values: dict):
        self.assertEqual(self.values(), values)
        key = self.aws.resources.attribute(self.stack.resources["SecretsKey"], "Arn")
        for name in set(values) & set(SECRETS):
            versions = self.ssm.get_parameter_history(Name=self.path(name))["Parameters"]
            self.assertEqual({it["KeyId"] for it in versions}, {key}, name)

    def routes(self) -> list:
        tables = self.ec2.describe_route_tables(RouteTableIds=[self.parameters["RouteTable1"], self.parameters["RouteTable2"]])
        return [it for table in tables["RouteTables"] for it in table["Routes"] if "NetworkInterfaceId" in it]

    def fail_over(self):
        route = {"RouteTableId": self.parameters["RouteTable1"], "DestinationCidrBlock": GOOD["DataCentreNetwork"]}
        self.ec2.replace_route(**route, NetworkInterfaceId=self.made["resources"]["Gateway2Interface"])

    def test_a_stack_of_each_released_template_is_updated_and_keeps_its_routes_keys_and_nodes(self):
        for commit in template.RELEASED:
            with self.subTest(commit):
                self.create(template.released(commit, self.enterContext(tempfile.TemporaryDirectory())))
                self.store(*SECRETS, *CERTIFICATES)
                self.fail_over()
                routes, values = self.routes(), self.values()

                self.laptop.command(f"update {self.name}")
                self.assertEqual((len(routes), self.routes()), (2, routes))
                self.assert_under_own_key(values)
                now = moto_stack.described(self.stack)
                self.assertEqual(now["nodes"], self.made["nodes"])
                self.assertLessEqual(self.made["resources"].items(), now["resources"].items())
                self.assertLessEqual(self.made["outputs"].items(), now["outputs"].items())

    def findings(self) -> list[str]:
        """Of `arbiter-stack check`, about this stack. Other tests have left theirs."""
        try:
            said = self.laptop.command("check")
        except Stop as error:
            said = str(error)
        return [line.strip() for line in said.splitlines() if f" {self.name}: " in line]

    def test_exposed_secrets_are_found_with_the_step_that_protects_them(self):
        self.create(template.released("fc8a32b", self.enterContext(tempfile.TemporaryDirectory())))
        self.store("admin.identity", "tunnel-1.psk", *CERTIFICATES)
        [finding] = self.findings()
        self.assertIn(f"can decrypt admin.identity, tunnel-1.psk. Run `arbiter-stack update {self.name}`", finding)

        cluster = Cluster(self.aws.url, {name: it["interface"] for name, it in self.made["nodes"].items()})
        self.assertIn(f"warning: {finding}", cluster.renew(f"--stack {self.name}"))
        with mock.patch.multiple(keys, log_in=mock.DEFAULT, render_routers=mock.DEFAULT):
            for command in ("login", "routers"):
                self.assertIn(f"warning: {finding}", self.laptop.command(f"{command} {self.name}"))

        self.laptop.command(f"update {self.name}")
        self.assertEqual(self.findings(), [])

    def test_an_older_version_under_the_default_key_is_found_too(self):
        self.create()
        self.store("node-1.key")
        key = self.aws.resources.parameter(self.path("kms-key.public"))
        self.ssm.put_parameter(Name=self.path("node-1.key"), Type="SecureString", KeyId=key, Value="the same", Overwrite=True)
        self.assertRegex("".join(self.findings()), f"node-1.key. Run `arbiter-stack encrypt {self.name}`$")

        self.stack.delete()
        self.assertRegex("".join(self.findings()), "If that stack is gone for good, delete")

    def test_no_update_takes_the_permission_for_a_table_from_the_nodes(self):
        self.create(template.released("4d28d03", self.enterContext(tempfile.TemporaryDirectory())))
        table = self.parameters["RouteTable2"]
        self.ec2.create_tags(Resources=[table], Tags=[{"Key": "route-arbiter", "Value": "managed"}])
        self.assertRaisesRegex(Stop, f"{table} has the tag route-arbiter=managed", self.laptop.command, f"update {self.name}")

        self.ec2.create_tags(Resources=[table], Tags=[{"Key": "route-arbiter", "Value": self.name}])
        self.assertIn("is updated", self.laptop.command(f"update {self.name}"))

    def test_a_run_that_is_killed_at_any_change_loses_no_secret(self):
        self.create()
        # Four changes for each of the two.
        for changes in range(1, 9):
            with self.subTest(changes=changes):
                self.store("admin.identity", "tunnel-1.psk", value=f"number {changes}")
                values, self.laptop.changes_left = self.values(), changes
                self.assertRaises(Killed, self.laptop.command, f"encrypt {self.name}")
                self.laptop.command(f"encrypt {self.name}")
                self.assert_under_own_key(values)

        self.laptop.changes_left = 1
        self.assertIn("all secrets of", self.laptop.command(f"encrypt {self.name}"), "nothing is left to change")

    def test_a_secret_that_changes_meanwhile_overwrites_nothing(self):
        self.create()
        self.store("tunnel-1.psk", value="of the router")

        def boot_while_the_secret_is_missing(seconds: float):
            simulated_ssm.let_pass(seconds)
            if "tunnel-1.psk" not in self.values():
                self.store("tunnel-1.psk", value="of a new instance")

        with mock.patch.object(programs, "pause", boot_while_the_secret_is_missing):
            self.assertRaisesRegex(Stop, "tunnel-1.psk has changed", self.laptop.command, f"encrypt {self.name}")
        self.assertRaisesRegex(Stop, "tunnel-1.psk has changed", self.laptop.command, f"encrypt {self.name}")
        self.assertEqual(self.values(), {"tunnel-1.psk": "of a new instance", "tunnel-1.psk.copy": "of the router"})

        self.ssm.delete_parameter(Name=self.path("tunnel-1.psk"))
        self.laptop.command(f"encrypt {self.name}")
        self.assert_under_own_key({"tunnel-1.psk": "of the router"})

    def test_nothing_is_deleted_during_a_renewal_or_without_the_right_to_decrypt(self):
        self.create()
        self.store("admin.identity")
        self.ssm.put_parameter(Name=self.path("renewing"), Type="String", Value="{}")
        self.assertRaisesRegex(Stop, "renew` has not finished", self.laptop.command, f"encrypt {self.name}")
        self.ssm.delete_parameter(Name=self.path("renewing"))

        read = encryption.parameter

        def without_the_key(name: str):
            if (found := read(name)) and name.endswith(".copy"):
                raise Stop("AccessDeniedException")
            return found

        with mock.patch.multiple(encryption, parameter=without_the_key, VISIBLE_WITHIN_S=0):
            self.assertRaisesRegex(Stop, "can't be read back.*AccessDenied", self.laptop.command, f"encrypt {self.name}")
        self.assertIn("admin.identity", self.values())

    def test_the_key_outlives_the_stack_as_the_secrets_do(self):
        self.create()
        self.store(*SECRETS)
        self.laptop.command(f"encrypt {self.name}")
        key = self.stack.resources["SecretsKey"].id

        self.stack.delete()
        self.assertEqual(set(self.values()), set(SECRETS))
        self.assertEqual(moto_stack.client("kms", self.aws.url).describe_key(KeyId=key)["KeyMetadata"]["KeyState"], "Enabled")

    def decrypts(self, role: str) -> set[str]:
        """The secrets that a node's role can decrypt, also if somebody lets it read all parameters."""
        resources = self.stack.resources
        documents = [resources[role].properties["Policies"][0], resources["BootPolicy"].properties, resources["NodePolicy"].properties]
        statements = [it for document in documents for it in document["PolicyDocument"]["Statement"] if "kms:Decrypt" in it["Action"]]
        patterns = [arn for it in statements for arn in it["Condition"]["StringLike"]["kms:EncryptionContext:PARAMETER_ARN"]]

        self.store(*SECRETS, "tunnel-1.psk.copy")
        arns = {name: self.ssm.get_parameter(Name=self.path(name))["Parameter"]["ARN"] for name in self.values()}
        return {name for name, arn in arns.items() if any(fnmatch.fnmatchcase(arn, pattern) for pattern in patterns)}

    def test_each_node_can_decrypt_only_its_own_secrets(self):
        self.create()
        of_gateways = {"bgp.psk", "viewer-boot.key"}
        self.assertEqual(self.decrypts("Gateway1Role"), {"node-1.identity", "tunnel-1.psk", "tunnel-1.psk.copy", *of_gateways})
        self.assertEqual(self.decrypts("Gateway2Role"), {"node-2.identity", "tunnel-2.psk", *of_gateways})
        self.assertEqual(self.decrypts("WitnessRole"), {"node-3.key", "admin.identity", "viewer-boot.key"})

        [statement] = self.stack.resources["SecretsKey"].properties["KeyPolicy"]["Statement"]
        self.assertRegex(statement["Principal"]["AWS"], r":\d{12}:root$", "only IAM policies give access")


if __name__ == "__main__":
    unittest.main()
