"""The stack in moto, an AWS that is simulated on loopback."""

import ipaddress
import subprocess
import tempfile
import tomllib
import unittest

import moto_stack
import template
from security_groups import admitted, rules_of
from stack_resources import SIGNAL_URL
from test_template import GOOD, OWNED, PARAMETER_BYTES_MAX, USER_DATA_BYTES_MAX

# Older packages refuse these, so they are only there if a parameter asks for them.
NEW_KEYS = ("subnets", "active_tunnel")


class Stack(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.aws = cls.enterClassContext(moto_stack.server())
        cls.url = cls.aws.url
        cls.ec2, cls.iam = cls.client("ec2"), cls.client("iam")
        cls.parameters = GOOD | moto_stack.surroundings(cls.url, GOOD["VpcNetwork"]) | {"Routes": "create"}
        cls.tables = [cls.parameters["RouteTable1"], cls.parameters["RouteTable2"]]
        cls.made = moto_stack.create(cls.aws, "vpn", cls.parameters)
        cls.nodes, cls.resources = cls.made["nodes"], cls.made["resources"]

    @classmethod
    def client(cls, service: str):
        return moto_stack.client(service, cls.url)

    def configuration(self, made: dict) -> dict:
        self.assertLess(len(made["configuration"].encode()), PARAMETER_BYTES_MAX, "a larger parameter is not free")
        return tomllib.loads(made["configuration"])

    def targets(self, destination: str) -> list[str]:
        """The interface to which each table sends these packets."""
        tables = [self.ec2.describe_route_tables(RouteTableIds=[it])["RouteTables"][0] for it in self.tables]
        return [it["NetworkInterfaceId"] for table in tables for it in table["Routes"] if it["DestinationCidrBlock"] == destination]

    def test_each_route_points_to_the_gateway_of_its_table(self):
        self.assertEqual(self.targets(GOOD["DataCentreNetwork"]), [self.nodes[it]["interface"] for it in ("gateway-1", "gateway-2")])

    def test_the_configuration_has_what_was_created(self):
        cluster = self.configuration(self.made)
        self.assertEqual((cluster["cluster"]["name"], cluster["cluster"]["mode"]), ("vpn", "observe"))
        self.assertEqual(cluster["detour"], {})
        for number, node in enumerate(cluster["node"], 1):
            made = self.nodes[node["name"]]
            self.assertEqual((node["id"], node["address"]), (number, f"{made['private']}:7400"))
            subnet = ipaddress.ip_network(f"172.16.{number}.0/24")
            self.assertIn(ipaddress.ip_address(made["private"]), subnet)
            self.assertEqual(node["zone"], f"eu-west-1{'abc'[number - 1]}")
        for gateway, tunnel in zip(cluster["gateway"], cluster["tunnel"], strict=True):
            made = self.nodes[gateway["name"]]
            self.assertEqual(gateway["interface"], made["interface"])
            self.assertNotIn("instance", gateway, "a new instance with the same interface needs no new configuration")
            self.assertEqual(tunnel["public"], made["public"])
        self.assertEqual([route["table"] for route in cluster["route"]], self.tables)

    def test_each_tunnel_has_bfd_and_the_sections_of_the_manual_can_be_added(self):
        cluster = self.configuration(self.made)
        sessions = [(it["path"], it["target"]) for it in cluster["probe"] if it.get("kind") == "bfd"]
        self.assertEqual(sessions, [(it["path"], it["peer_inside"]) for it in cluster["tunnel"]])
        for section in ("node", "gateway", "path", "route", "probe", "tunnel"):
            longer = tomllib.loads(f"{self.made['configuration']}\n[[{section}]]\n")
            self.assertEqual(len(longer[section]), len(cluster[section]) + 1)

    def test_a_host_is_probed_through_the_first_table_and_spokes_may_use_the_tunnels(self):
        spokes = {"SpokeNetwork1": "172.17.0.0/16", "SpokeNetwork3": "172.18.0.0/15"}
        more = {"Routes": "existing", "DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}
        made = moto_stack.create(self.aws, "hub", self.parameters | more | spokes)
        cluster, ids = self.configuration(made), made["resources"]
        [probe] = [it for it in cluster["probe"] if "route" in it]
        self.assertIn(ipaddress.ip_address(probe["source"]), ipaddress.ip_network(more["ProbeNetwork"]))
        [table] = self.ec2.describe_route_tables(RouteTableIds=self.tables[:1])["RouteTables"]
        self.assertIn(ids["ProbeSubnet"], [it.get("SubnetId") for it in table["Associations"]])
        self.assertEqual([it["networks"] for it in cluster["tunnel"]], [[GOOD["VpcNetwork"], *spokes.values()]] * 2)
        for gateway in ("Gateway1", "Gateway2"):
            self.assertEqual(admitted(self.ec2, ids[f"{gateway}Interface"], "tcp", 443), {GOOD["VpcNetwork"], *spokes.values()})

    def test_the_routers_learn_the_subnets_of_each_table_and_the_one_active_tunnel(self):
        unchanged = self.configuration(self.made)
        self.assertEqual([key for it in (unchanged["cluster"], *unchanged["route"]) for key in it if key in NEW_KEYS], [])

        more = {"Subnets1": "172.16.10.0/24", "Subnets2": "172.16.11.0/24,172.16.12.0/24", "ActiveTunnel": "tunnel-2"}
        cluster = self.configuration(moto_stack.create(self.aws, "returning", self.probing() | more))
        subnets = [["172.16.10.0/24", "172.16.255.0/28"], ["172.16.11.0/24", "172.16.12.0/24"]]
        self.assertEqual([route["subnets"] for route in cluster["route"]], subnets)
        self.assertEqual(cluster["cluster"]["active_tunnel"], "tunnel-2")

    def test_the_user_data_of_all_instances_is_a_script_that_fits(self):
        for node in self.nodes.values():
            script = node["user_data"]
            self.assertTrue(script.startswith("#!/bin/bash\nSTACK='vpn' REGION='eu-west-1' LOG_GROUP='/route-arbiter/vpn'\n"))
            self.assertIn(f"\nSIGNAL_URL='{SIGNAL_URL}'\n", script)
            self.assertLess(len(script.encode()), USER_DATA_BYTES_MAX)
            subprocess.run(["bash", "-n"], input=script, text=True, check=True)

    def value_of_tag(self, made: dict) -> str:
        """The value of the tag `route-arbiter` that a stack's nodes may change."""
        policy = self.iam.get_policy(PolicyArn=made["resources"]["NodePolicy"])["Policy"]
        version = self.iam.get_policy_version(PolicyArn=policy["Arn"], VersionId=policy["DefaultVersionId"])["PolicyVersion"]
        [changes] = [it for it in version["Document"]["Statement"] if "ec2:StopInstances" in it["Action"]]
        return changes["Condition"]["StringEquals"]["aws:ResourceTag/route-arbiter"]

    def test_nodes_may_be_restarted_only_by_their_own_cluster(self):
        found = self.ec2.describe_tags(Filters=[{"Name": "key", "Values": ["route-arbiter"]}])["Tags"]
        tags = {tag["ResourceId"]: tag["Value"] for tag in found}
        self.assertEqual([tags.get(it["instance"]) for it in self.nodes.values()], ["vpn"] * 3)
        self.assertEqual(self.value_of_tag(self.made), "vpn")
        other = moto_stack.create(self.aws, "another", self.parameters | {"Routes": "existing"})
        self.assertEqual(self.value_of_tag(other), "another")

    def test_each_node_can_read_its_own_secrets_and_only_the_witness_can_tag_the_tables(self):
        own = {"Gateway1": ["node-1.*", "tunnel-1.psk"], "Gateway2": ["node-2.*", "tunnel-2.psk"], "Witness": ["node-3.*", "admin.*"]}
        for name, secrets in own.items():
            role = self.resources[f"{name}Role"]
            policy = str(self.iam.get_role_policy(RoleName=role, PolicyName="first-boot")["PolicyDocument"])
            for secret in sum(own.values(), []):
                self.assertEqual(f"parameter/route-arbiter/vpn/{secret}" in policy, secret in secrets, (name, secret))
            self.assertEqual("ec2:CreateTags" in policy, name == "Witness")

    def test_a_key_of_the_customer_can_start_the_gateways_again(self):
        key = "arn:aws:kms:eu-west-1:111122223333:key/4f5e6d7c-1a2b-4c3d-8e9f-0a1b2c3d4e5f"
        made = moto_stack.create(self.aws, "keyed", self.parameters | {"Routes": "existing", "VolumeKey": key})
        for name in ("Gateway1Role", "Gateway2Role", "WitnessRole"):
            policies = self.iam.list_role_policies(RoleName=self.resources[name])["PolicyNames"]
            self.assertEqual(policies, ["first-boot"], "the default key of AWS needs no permission")
            policy = self.iam.get_role_policy(RoleName=made["resources"][name], PolicyName="keys-of-volumes")
            [statement] = policy["PolicyDocument"]["Statement"]
            self.assertEqual((statement["Action"], statement["Resource"]), ("kms:CreateGrant", key))
            self.assertEqual(statement["Condition"], {"Bool": {"kms:GrantIsForAWSResource": "true"}})

    def rules(self, group: str) -> set:
        """Protocol, first port or ICMP type, and source of what the security group lets in."""
        [found] = self.ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"]
        return {
            (rule["IpProtocol"], rule.get("FromPort"), source.get("CidrIp") or source["GroupId"])
            for rule in found["IpPermissions"]
            for source in rule["IpRanges"] + rule["UserIdGroupPairs"]
        }

    def test_gateways_accept_tunnels_only_from_their_own_router(self):
        router = f"{GOOD['Router1']}/32"
        for packets in [("udp", 500), ("udp", 4500), ("50",)]:
            self.assertEqual(admitted(self.ec2, self.resources["Gateway1Interface"], *packets), {GOOD["VpcNetwork"], router})

    def assert_link_is_private(self, ids: dict, senders: set[str]):
        for own, other in [("Gateway1", "Gateway2"), ("Gateway2", "Gateway1")]:
            interface = ids[f"{own}Interface"]
            self.assertEqual(admitted(self.ec2, interface, "udp", 4789), {ids[f"{other}Group"]})
            for packets in [("tcp", 4789), ("udp", 53), ("udp", 4788), ("udp", 4790), ("udp", 65535), ("icmp",), ("47",), ("132",)]:
                self.assertLessEqual(senders, admitted(self.ec2, interface, *packets), packets)

    def test_only_the_other_gateway_reaches_the_link_and_all_else_is_forwarded(self):
        self.assert_link_is_private(self.resources, {GOOD["VpcNetwork"]})

    def test_an_update_closes_the_link_of_a_released_stack_and_lets_spokes_in(self):
        parameters = self.probing()
        moto_stack.create(self.aws, "open", parameters, template.released("fc8a32b", self.enterContext(tempfile.TemporaryDirectory())))
        stack = self.aws.stacks["open"]

        spokes = {f"SpokeNetwork{number}": f"172.2{number}.0.0/16" for number in (1, 2, 3)}
        for more in ({}, spokes):
            stack.begin(template.load(), parameters | more).join()
            self.assert_link_is_private(moto_stack.described(stack)["resources"], {GOOD["VpcNetwork"], *more.values()})

    def test_without_detours_the_gateways_forward_everything_within_the_quota_of_rules(self):
        spokes = {f"SpokeNetwork{number}": f"172.2{number}.0.0/16" for number in (1, 2, 3)}
        ids = moto_stack.create(self.aws, "plain", self.probing() | spokes | {"Detours": "false"})["resources"]
        self.assertIn(GOOD["VpcNetwork"], admitted(self.ec2, ids["Gateway1Interface"], "udp", 4789))
        self.assertLessEqual(len(rules_of(self.ec2, [ids["Gateway1Group"]])), 60)

    def test_nodes_reach_each_other_and_learn_the_path_mtu(self):
        nodes = self.resources["NodeGroup"]
        expected = {("tcp", 7400, nodes), ("tcp", 7400, GOOD["OperatorNetwork"]), ("icmp", 8, nodes), ("icmp", 3, "0.0.0.0/0")}
        self.assertEqual(self.rules(nodes), expected)
        resource = template.load()["Resources"]["NodeGroup"]["Properties"]["SecurityGroupIngress"]
        self.assertIn((3, 4), [(rule["FromPort"], rule["ToPort"]) for rule in resource], "fragmentation needed")

    def test_an_address_gets_the_alarms_by_a_topic_of_the_stack(self):
        made = moto_stack.create(self.aws, "telling", self.parameters | {"Routes": "existing", "Alarms": "network@example.org"})
        [receiver] = self.configuration(made)["notify"]
        [subscription] = self.client("sns").list_subscriptions_by_topic(TopicArn=receiver["topic"])["Subscriptions"]
        self.assertEqual((subscription["Protocol"], subscription["Endpoint"]), ("email", "network@example.org"))

    def test_the_log_group_exists(self):
        groups = self.client("logs").describe_log_groups(logGroupNamePrefix="/route-arbiter/vpn")["logGroups"]
        self.assertEqual([(it["logGroupName"], it["retentionInDays"]) for it in groups], [("/route-arbiter/vpn", 30)])

    def test_two_as_numbers_turn_bgp_on(self):
        self.assertNotIn("bgp", self.configuration(self.made))
        more = {"Routes": "existing", "Asn": "64512", "PeerAsn": "65000", "PeerNeighbors": "10.10.1.2,10.10.1.1"}
        cluster = self.configuration(moto_stack.create(self.aws, "routed", self.parameters | more))
        self.assertEqual(cluster["bgp"], {"asn": 64512, "peer_asn": 65000})
        self.assertEqual([tunnel["peer_neighbors"] for tunnel in cluster["tunnel"]], [["10.10.1.2"], ["10.10.1.1"]])

    def test_one_table_that_has_its_route_is_enough(self):
        less = {name: value for name, value in self.parameters.items() if name != "RouteTable2"}
        less |= {"Routes": "existing", "Detours": "false", "Bfd": "false"}
        made = moto_stack.create(self.aws, "small", less)
        self.assertNotIn("ToDataCentre1", made["resources"])
        cluster = self.configuration(made)
        self.assertEqual([route["name"] for route in cluster["route"]], ["private-1"])
        self.assertNotIn("bfd", [probe.get("kind") for probe in cluster["probe"]])
        self.assertNotIn("detour", cluster)

    def test_with_one_router_the_gateways_share_an_address_that_nobody_has_yet(self):
        self.assertNotIn("SharedAddress", self.resources)
        made = moto_stack.create(self.aws, "branch", self.parameters | {"Router2": "", "DataCentreNetwork": "10.20.0.0/16"})
        cluster, ids = self.configuration(made), made["resources"]
        [address], [tunnel] = cluster["address"], cluster["tunnel"]
        [found] = self.ec2.describe_addresses(AllocationIds=[address["elastic_ip"]])["Addresses"]
        self.assertFalse(found.get("AssociationId"))
        self.assertEqual([tunnel["public"], made["outputs"]["TunnelAddress"]], [found["PublicIp"]] * 2)
        self.assertEqual([it["target"] for it in cluster["probe"] if "path" in it], [tunnel["peer_inside"]] * 4)
        self.assertEqual([it["paths"] for it in cluster["route"]], [address["paths"]] * 2)
        self.assertNotIn("detour", cluster)
        self.assertEqual(self.targets("10.20.0.0/16"), [ids["Gateway1Interface"]] * 2)
        self.assertIn(f"{GOOD['Router1']}/32", admitted(self.ec2, ids["Gateway2Interface"], "udp", 4500))
        policy = self.iam.get_role_policy(RoleName=ids["Gateway2Role"], PolicyName="first-boot")
        self.assertIn(f"/branch/{tunnel['secret']}", str(policy))

    def test_tables_of_another_account_get_its_role_and_the_owner_learns_what_to_trust(self):
        # As long as the parameters may be.
        role, external_id = "arn:aws:iam::444455556666:role/" + "r" * 256, "x" * 256
        made = moto_stack.create(self.aws, "participant", self.parameters | OWNED | {"OwnerRole": role, "ExternalId": external_id})
        self.assertEqual([(it["role"], it["external_id"]) for it in self.configuration(made)["route"]], [(role, external_id)] * 2)
        roles = [self.iam.get_role(RoleName=made["resources"][f"{it}Role"])["Role"]["Arn"] for it in moto_stack.NODES]
        self.assertEqual(made["outputs"]["NodeRoles"].split(","), roles)
        self.assertEqual(made["outputs"]["RouteTarget"], made["nodes"]["gateway-1"]["interface"])

    def probing(self) -> dict:
        """The parameters of a stack with all kinds of resources, in a VPC of its own."""
        probe = {"DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}
        return self.parameters | moto_stack.surroundings(self.url, GOOD["VpcNetwork"]) | probe

    def test_a_stack_of_the_earlier_template_takes_this_one_and_a_new_image_without_interrupting_a_node(self):
        earlier = template.earlier(self.enterContext(tempfile.TemporaryDirectory())) / "aws/route-arbiter.yaml"
        parameters = self.probing()
        moto_stack.create(self.aws, "earlier", parameters, earlier)
        stack = self.aws.stacks["earlier"]
        before = stack.resources
        self.client("ssm").put_parameter(Name="/newer", Type="String", Value="ami-87654321")
        stack.begin(template.load(), parameters | {"Image": "/newer"}).join()
        self.assertEqual(stack.status, "UPDATE_COMPLETE")
        changed = {name for name in before | stack.resources if before.get(name) != stack.resources.get(name)}
        expected = {"Launch", "Configuration", "Witness", "SecretsKey", "SecretsKeyArn"}
        expected |= {"Senders", "Gateway1Group", "Gateway2Group", "LinkToGateway1", "LinkToGateway2"}
        self.assertEqual({it for it in changed if not it.endswith(("Policy", "Role"))}, expected)
        self.assertEqual(stack.resources["Witness"].id, before["Witness"].id, "it only gets a tag")

    def test_an_update_that_does_not_repeat_the_parameters_deletes_no_route(self):
        earlier = template.earlier(self.enterContext(tempfile.TemporaryDirectory())) / "aws/route-arbiter.yaml"
        parameters = self.probing()
        self.tables = [parameters["RouteTable1"], parameters["RouteTable2"]]
        moto_stack.create(self.aws, "forgetful", parameters, earlier)
        stack = self.aws.stacks["forgetful"]

        stack.begin(template.load(), {name: it for name, it in parameters.items() if name != "Routes"}).join()
        self.assertEqual(len(self.targets(GOOD["DataCentreNetwork"])), 2)
        self.assertIn("must name the parameter Routes", stack.events[1]["ResourceStatusReason"])

        stack.begin(template.load(), parameters).join()
        self.assertEqual((stack.status, len(self.targets(GOOD["DataCentreNetwork"]))), ("UPDATE_COMPLETE", 2))

    def test_the_first_update_of_a_new_stack_deletes_no_route_either(self):
        parameters = self.probing()
        self.tables = [parameters["RouteTable1"], parameters["RouteTable2"]]
        moto_stack.create(self.aws, "young", parameters)

        self.aws.stacks["young"].begin(template.load(), {name: it for name, it in parameters.items() if name != "Routes"}).join()
        self.assertEqual(len(self.targets(GOOD["DataCentreNetwork"])), 2)

    def test_one_update_can_not_replace_an_instance_and_leaves_it_running(self):
        parameters = self.probing()
        made = moto_stack.create(self.aws, "hasty", parameters)
        stack = self.aws.stacks["hasty"]
        stack.begin(template.load(), parameters | {"PackageSha256": "1" * 64, "Gateway1Launch": "2"}).join()
        self.assertEqual(stack.status, "UPDATE_ROLLBACK_COMPLETE")
        self.assertIn("InvalidNetworkInterface.InUse", stack.events[1]["ResourceStatusReason"])
        self.assertEqual(moto_stack.described(stack), made)


if __name__ == "__main__":
    unittest.main()
