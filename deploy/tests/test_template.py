"""The CloudFormation template and the Terraform module, without AWS."""

import json
import re
import subprocess
import unittest

import arbiter_stack.template
import hcl2
import programs
import template
from arbiter_stack import rollout
from cfnlint.schema.manager import PROVIDER_SCHEMA_MANAGER
from moto_stack import routes
from rules import decided, refusals

DEPLOY = template.AWS.parent

# EC2 accepts no more user data.
USER_DATA_BYTES_MAX = 16 * 1024

# SSM accepts no more in a parameter of the standard tier.
PARAMETER_BYTES_MAX = 4 * 1024

GOOD = {
    "Vpc": "vpc-1",
    "VpcNetwork": "172.16.0.0/16",
    "Gateway1Subnet": "subnet-a",
    "Gateway2Subnet": "subnet-b",
    "WitnessSubnet": "subnet-c",
    "RouteTable1": "rtb-468f5222",
    "DataCentreNetwork": "10.10.0.0/16",
    "Router1": "52.50.130.77",
    "Router2": "52.50.130.77",
    "Package": "https://example.org/route-arbiter_0.2.0_amd64.deb",
    "PackageSha256": "0" * 64,
    "OperatorNetwork": "198.51.100.7/32",
}
OWNER_ROLE = "arn:aws:iam::444455556666:role/route-arbiter"
OWNED = {"Routes": "existing", "OwnerRole": OWNER_ROLE}
SUBNETS = {f"subnet-{zone}": {"VpcId": "vpc-1", "AvailabilityZone": f"eu-west-1{zone}"} for zone in "abc"}
SUBNETS |= {"subnet-a2": SUBNETS["subnet-a"], "subnet-x": {"VpcId": "vpc-2", "AvailabilityZone": "eu-west-1b"}}


def text_of(value: str) -> str:
    """python-hcl2 leaves the quotes around strings."""
    return value.strip('"')


def node_policy(parameters: dict) -> dict:
    """For a cluster with the name `vpn`, as in iam-policy.json."""
    resources = decided(template.load(), parameters | {"AWS::StackName": "vpn"})["Resources"]
    return resources["NodePolicy"]["Properties"]["PolicyDocument"]


class Template(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.body = template.load()

    def refused(self, region: str = "eu-west-1", **changed) -> list[str]:
        given = {name: value for name, value in (GOOD | changed).items() if value is not None}
        return refusals(self.body, given, SUBNETS, region)

    def test_the_template_says_the_same_as_its_source(self):
        self.assertEqual(template.FILE.read_text(), template.compact(), "run `scripts/templates --write`")
        self.assertEqual(self.body, template.load(template.SOURCE))
        self.assertEqual(template.EXTRACT.read_text(), template.extract(), "run `scripts/templates --write`")

    def test_a_node_may_do_what_the_program_calls_and_no_more(self):
        self.assertEqual(node_policy(GOOD), json.loads((DEPLOY / "iam-policy.json").read_text()))
        self.assertEqual(node_policy(GOOD | {"Router2": ""}), programs.iam_policy("--cluster vpn --addresses elastic"))
        topic = "arn:aws-cn:sns:cn-north-1:111122223333:network"
        self.assertEqual(node_policy(GOOD | {"Alarms": topic}), programs.iam_policy(f"--cluster vpn --topic {topic}"))

        roles = [it for it in self.body["Resources"].values() if it["Type"] == "AWS::IAM::Role"]
        both = [{"Ref": "NodePolicy"}, {"Ref": "BootPolicy"}]
        self.assertEqual([role["Properties"]["ManagedPolicyArns"] for role in roles], [both] * 3)

    def test_it_can_be_deployed_without_a_bucket(self):
        self.assertLessEqual(arbiter_stack.template.FILE.stat().st_size, template.BYTES_MAX)

    def test_no_template_has_an_unquoted_colon_between_brackets(self):
        for file in (template.FILE, template.OWNER):
            self.assertEqual(template.unquoted_colons(file.read_text()), [], file.name)

    def test_at_most_twelve_parameters_are_required(self):
        required = {name for name, parameter in self.body["Parameters"].items() if "Default" not in parameter}
        self.assertLessEqual(len(required), 12)
        self.assertEqual(required, set(GOOD) - {"Router2"})

    def test_bad_parameters_end_in_one_clear_line(self):
        self.assertEqual(self.refused(), [])
        self.assertEqual(self.refused(Router2=None, ExternalId="x-1", **OWNED), [])
        self.assertIn("does not work with Routes=create", self.refused(OwnerRole=OWNER_ROLE, Routes="create")[0])
        for name, value, words in [
            ("Router1", None, "Parameters: [Router1] must have values"),
            ("VpcNetwork", "172.16.0.0", "VpcNetwork: must be an IPv4 network, such as 172.16.0.0/16"),
            ("DataCentreNetwork", "fd00::/8", "DataCentreNetwork: must be an IPv4 network, such as 10.10.0.0/16"),
            ("DataCentreNetwork", "172.16.0.0/16", "VpcNetwork and DataCentreNetwork are the same"),
            ("RouteTable1", "private", "RouteTable1: must be the id of a route table, such as rtb-468f5222"),
            ("RouteTable2", "rtb-468f5222", "RouteTable1 and RouteTable2 are the same. Leave RouteTable2 empty"),
            ("Subnets1", "subnet-a", "Subnets1: must be IPv4 networks without spaces"),
            ("Subnets2", "172.16.4.0/24,", "Subnets2: must be IPv4 networks without spaces"),
            ("Gateway2Subnet", "subnet-a2", "Both gateways are in the same availability zone"),
            ("Gateway2Subnet", "subnet-x", "A subnet is not in the VPC"),
            ("WitnessSubnet", "subnet-x", "A subnet is not in the VPC"),
            ("Package", "http://example.org/a.deb", "Package: must begin with https:// or s3://"),
            ("Package", "https://example.org/'$(reboot)'", "Package: must begin with https:// or s3://"),
            ("PackageSha256", "0" * 63, "PackageSha256: must have 64 digits"),
            ("Router2", "none", "Router2: must be an IPv4 address, such as 52.50.130.77, or empty"),
            ("OwnerRole", f"{OWNER_ROLE}*", "OwnerRole: must be the ARN of a role"),
            ("OwnerRole", f'{OWNER_ROLE}"', "OwnerRole: must be the ARN of a role"),
            ("ExternalId", "x-1", "ExternalId needs OwnerRole"),
            ("ExternalId", 'x",drift="adopt', "ExternalId: must have 2 to 256 letters"),
            ("DataCentreHost", "10.10.3.10", "DataCentreHost needs ProbeNetwork"),
            ("ProbeNetwork", "172.16.9.0/24", "ProbeNetwork: must be a network such as 172.16.255.0/28"),
            ("WitnessLaunch", "none", "A node without an instance needs Zones"),
            ("Gateway1Launch", "$Latest", "Gateway1Launch: must be a number, or none"),
            ("Zones", "eu-west-1a", "Zones: must be three zones"),
            ("RootDevice", "sda1", "RootDevice: must be the name of a device, such as /dev/xvda"),
            ("VolumeKey", "alias/ebs", "VolumeKey: must be the ARN of a key, and not of an alias, or empty"),
        ]:
            with self.subTest(name=name, value=value):
                said = self.refused(**{name: value})
                self.assertEqual(len(said), 1, said)
                self.assertIn(words, said[0])

    def test_every_instance_has_encrypted_volumes_and_guards_its_credentials(self):
        launch = self.body["Resources"]["Launch"]["Properties"]["LaunchTemplateData"]
        self.assertEqual(launch["MetadataOptions"], {"HttpTokens": "required", "HttpPutResponseHopLimit": 1})
        [root] = launch["BlockDeviceMappings"]
        # An image can have any name for its root device. With another name here, EC2 adds a second volume.
        self.assertEqual((root["DeviceName"], root["Ebs"]["Encrypted"]), ({"Ref": "RootDevice"}, True))

    def test_by_default_the_stack_creates_no_route(self):
        self.assertEqual(routes(GOOD), [])
        self.assertEqual(len(routes(GOOD | {"Routes": "create", "RouteTable2": "rtb-2"})), 2)

    def test_only_in_china_the_default_image_is_amazon_linux(self):
        def image(partition: str, **given):
            launch = decided(self.body, GOOD | given | {"AWS::Partition": partition})["Resources"]["Launch"]
            return launch["Properties"]["LaunchTemplateData"]["ImageId"]["Fn::Sub"][1]["Name"]

        self.assertEqual([image("aws"), image("aws-cn", Image="/own")], [{"Ref": "Image"}, "/own"])
        self.assertIn("/al2023-", image("aws-cn"))
        self.assertIn(f'"{image("aws-cn")}"', (DEPLOY / "terraform/main.tf").read_text())

    def test_bgp_is_refused_with_the_images_of_amazon_linux(self):
        bgp = {"Asn": "64512", "PeerAsn": "65000"}
        self.assertEqual(self.refused(**bgp) + self.refused("cn-north-1") + self.refused("cn-north-1", Image="/debian", **bgp), [])
        for said in (self.refused("cn-northwest-1", **bgp), self.refused(Image=arbiter_stack.template.image_in_china(), **bgp)):
            self.assertRegex("".join(said), "^BGP needs BIRD")

    def test_the_nodes_may_restart_the_witness(self):
        tags = self.body["Resources"]["Witness"]["Properties"]["Tags"]
        self.assertIn({"Key": "route-arbiter", "Value": {"Ref": "AWS::StackName"}}, tags)

    def test_only_gateways_forward(self):
        for name, forwards in [("Gateway1", True), ("Gateway2", True), ("Witness", False)]:
            interface = self.body["Resources"][f"{name}Interface"]["Properties"]
            self.assertEqual(interface["SourceDestCheck"], not forwards)

    def test_the_shared_address_is_left_to_the_cluster_and_outlives_the_interfaces(self):
        one, two = (decided(self.body, GOOD | it)["Resources"] for it in ({"Router2": ""}, {}))
        tag = {"Key": "route-arbiter", "Value": {"Ref": "AWS::StackName"}}
        self.assertEqual(one["SharedAddress"]["Properties"], {"Domain": "vpc", "Tags": [tag]})
        interfaces = ["Gateway1Interface", "Gateway2Interface"]
        # CloudFormation deletes a resource after all that name it.
        self.assertEqual([name for name, it in one.items() if "SharedAddress" in str(it)], [*interfaces, "Configuration"])
        for name in interfaces:
            self.assertIn(tag, one[name]["Properties"]["Tags"])
            self.assertEqual(one[name]["Properties"]["SecondaryPrivateIpAddressCount"], 1)
            self.assertEqual(set(two[name]["Properties"]), {"SubnetId", "GroupSet", "SourceDestCheck"})

    def replacing(self, value) -> set[str]:
        """The parameters on which a value depends. Of other resources it has the ids, which change if they are replaced."""
        if isinstance(value, list):
            return set().union(*map(self.replacing, value))
        if not isinstance(value, dict):
            return set()
        if "Fn::If" in value:
            [condition, *rest] = value["Fn::If"]
            return self.replacing(self.body["Conditions"][condition]) | self.replacing(rest)
        name = value.get("Ref") or value.get("Fn::GetAtt", [None])[0]
        if name in self.body["Resources"]:
            return self.interrupting(name, "createOnlyProperties")
        return {name} & set(self.body["Parameters"]) if name else self.replacing(list(value.values()))

    def interrupting(self, name: str, *kinds: str) -> set[str]:
        """The parameters that change a property of one of these kinds, as CloudFormation's schema of the resource names them."""
        resource = self.body["Resources"][name]
        schema = PROVIDER_SCHEMA_MANAGER.get_resource_schema("eu-west-1", resource["Type"]).schema
        properties = {path.split("/")[2] for kind in kinds for path in schema.get(kind, [])}
        return self.replacing([value for key, value in resource.get("Properties", {}).items() if key in properties])

    def test_only_types_subnets_and_launches_interrupt_a_node(self):
        kinds = "createOnlyProperties", "conditionalCreateOnlyProperties"
        self.assertEqual(self.interrupting("Gateway1", *kinds), {"GatewayType", "Gateway1Type", "Gateway1Subnet", "Gateway1Launch"})
        self.assertEqual(self.interrupting("Gateway2", *kinds), {"GatewayType", "Gateway2Type", "Gateway2Subnet", "Gateway2Launch"})
        self.assertEqual(self.interrupting("Witness", *kinds), {"WitnessType", "WitnessSubnet", "WitnessLaunch"})

        interrupting = set().union(*(self.interrupting(it, *kinds) for it in ("Gateway1", "Gateway2", "Witness")))
        self.assertEqual({it for it in interrupting if not it.endswith("Launch")}, {*rollout.TYPES, *rollout.SUBNETS})

    def test_no_resource_names_a_partition_or_region(self):
        text = json.dumps([self.body["Resources"], self.body["Outputs"], template.load(template.OWNER)])
        self.assertNotRegex(text, r"arn:aws|amazonaws|[a-z]{2}-(north|south|east|west)")


class Module(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.files = {}
        for path in sorted((DEPLOY / "terraform").glob("*.tf")):
            with path.open() as file:
                cls.files[path.name] = hcl2.load(file)

    def test_its_inputs_are_the_parameters_of_the_template(self):
        variables = {text_of(name): it for block in self.files["variables.tf"]["variable"] for name, it in block.items()}
        parameters = template.load()["Parameters"]
        # Terraform has booleans, and the stack has a name by itself.
        snake = {re.sub(r"(?<=[a-z])(?=[A-Z0-9])|(?<=[0-9])(?=[A-Z])", "_", name).lower(): name for name in parameters}
        snake["create_routes"] = snake.pop("routes")
        # Terraform asks EC2 for the root device of the image.
        del snake["root_device"]
        # It can replace an instance by itself.
        del snake["gateway_1_launch"], snake["gateway_2_launch"], snake["witness_launch"], snake["zones"]
        # Each plan looks up the image.
        del snake["outdated_launch"]
        # It waits for no boot.
        del snake["wait_for_nodes"]
        snake["package_sha256"] = snake.pop("package_sha_256")
        self.assertEqual(set(variables) - {"name", "two_tables"}, set(snake))
        for name, parameter in snake.items():
            with self.subTest(name=name):
                self.assertEqual("default" in variables[name], "Default" in parameters[parameter])
                default = variables[name].get("default")
                if isinstance(default, str):
                    self.assertEqual(text_of(default).replace("null", ""), parameters[parameter]["Default"])

    def test_both_fill_in_the_whole_configuration(self):
        names = set(re.findall(r"\$\{(\w+)\}", (DEPLOY / "aws" / "cluster.toml.in").read_text()))
        body = template.load()
        [_, values] = body["Resources"]["Configuration"]["Properties"]["Value"]["Fn::Sub"]
        self.assertEqual(names - set(body["Parameters"]), set(values))
        main = (DEPLOY / "terraform" / "main.tf").read_text()
        for file in template.AWS.glob("*.toml.in"):
            [filled] = re.findall(rf'(?s)/{file.name}", \{{\n(.*?)\n  \}}\)', main)
            self.assertEqual(set(re.findall(r"\$\{(\w+)\}", file.read_text())), set(re.findall(r"(?m)^    (\w+) +=", filled)))

    def test_a_failover_is_no_drift(self):
        [route] = [it['"aws_route"'] for it in self.files["network.tf"]["resource"] if '"aws_route"' in it]
        ignored = route['"to_data_centre"']["lifecycle"][0]["ignore_changes"]
        self.assertIn("network_interface_id", str(ignored))

    def test_no_apply_replaces_all_nodes_at_once(self):
        [instance] = [it['"aws_instance"'] for it in self.files["main.tf"]["resource"] if '"aws_instance"' in it]
        instance = instance['"of"']
        ignored = str(instance["lifecycle"][0]["ignore_changes"])
        # The provider stops or replaces an instance if one of these changes, and several instances have the same.
        for name in ("ami", "instance_type", "key_name", "root_block_device"):
            self.assertIn(name, instance)
            self.assertIn(name, ignored)

    def test_a_cluster_may_change_only_what_has_its_name(self):
        named = "var.name"
        text = "".join(path.read_text() for path in (DEPLOY / "terraform").glob("*.tf"))
        self.assertIn(f"route-arbiter = {named} }}", text)
        self.assertRegex(text, rf'key +=\s"route-arbiter"\n +value += {named}\n')


class TwoAccounts(unittest.TestCase):
    """Templates and modules have the documents that `arbiterd iam-policy` prints."""

    NODES = ["arn:aws:iam::111122223333:role/one", "arn:aws:iam::111122223333:role/two"]
    TRUST = " ".join(f"--trust {it}" for it in NODES)

    def local(self, file: str, name: str, **variables) -> dict:
        """A local value of a module, which has only constants and variables."""
        [values] = hcl2.loads((DEPLOY / "terraform" / file).read_text())["locals"]
        text = json.dumps(values[name]).replace('\\"', "")
        return json.loads(re.sub(r'"\$\{var\.(\w+)\}"', lambda it: json.dumps(variables[it[1]]), text))

    def test_the_nodes_may_assume_the_role(self):
        wanted = programs.iam_policy(f"--cluster vpn --role {OWNER_ROLE}")
        self.assertEqual(node_policy(GOOD | OWNED), wanted)
        self.assertEqual(self.local("permissions.tf", "other_accounts", owner_role=OWNER_ROLE)["Statement"], wanted["Statement"][3:])

    def test_the_template_of_the_owner(self):
        for external_id, option in [("", ""), ("x-1", "--external-id x-1")]:
            given = {"Cluster": "shop", "NodeRoles": self.NODES, "ExternalId": external_id}
            role = decided(template.load(template.OWNER), given)["Resources"]["Role"]["Properties"]
            self.assertEqual(role["AssumeRolePolicyDocument"], programs.iam_policy(f"{self.TRUST} {option}"))
            self.assertEqual([it["PolicyDocument"] for it in role["Policies"]], [programs.iam_policy("--cluster shop")])

    def test_the_owner_can_let_the_nodes_move_an_address(self):
        for kind in ("elastic", "private"):
            role = decided(template.load(template.OWNER), {"Cluster": "shop", "Addresses": kind})["Resources"]["Role"]["Properties"]
            self.assertEqual(role["Policies"][0]["PolicyDocument"], programs.iam_policy(f"--cluster shop --addresses {kind}"))

    def test_the_module_of_the_owner(self):
        trust = self.local("owner/main.tf", "trust", node_roles=self.NODES)
        condition = self.local("owner/main.tf", "condition", external_id="x-1")
        self.assertEqual([trust], programs.iam_policy(self.TRUST)["Statement"])
        self.assertEqual([trust | condition], programs.iam_policy(f"{self.TRUST} --external-id x-1")["Statement"])
        text = (DEPLOY / "terraform/owner/main.tf").read_text()
        self.assertIn('[merge(local.trust, var.external_id == "" ? {} : local.condition)]', text)


class UserData(unittest.TestCase):
    def test_it_fits_and_is_valid_shell(self):
        join = template.load()["Resources"]["Launch"]["Properties"]["LaunchTemplateData"]["UserData"]["Fn::Base64"]
        [settings, script] = join["Fn::Join"][1]
        text = settings["Fn::Sub"] + script
        # The address of a signal has about 600 characters, that of a package can have 2,000.
        self.assertLess(len(text.encode()) + 4_000, USER_DATA_BYTES_MAX)
        subprocess.run(["bash", "-n"], input=text, text=True, check=True)


if __name__ == "__main__":
    unittest.main()
