"""`arbiter-stack update` with changes that stop or replace instances. The simulated cluster lets no node go without the lock."""

import itertools
import tempfile
import tomllib
import unittest
from pathlib import Path
from unittest import mock

import arbiter_stack.template
import moto_stack
import simulated_ec2
import template
from arbiter_stack.programs import Stop
from moto.ec2.exceptions import EC2ClientError
from simulated_cluster import Cluster, Killed
from simulated_ec2 import REGION
from test_template import GOOD

PROBE = {"DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}
UNCHANGED = ["t3.small", "t3.small", "t3.micro"]


class WithStack(unittest.TestCase):
    names = (f"updated-{it}" for it in itertools.count())

    @classmethod
    def setUpClass(cls):
        cls.aws = cls.enterClassContext(moto_stack.server())

    def create(self, file=template.FILE, **more):
        self.name = next(self.names)
        self.parameters = GOOD | moto_stack.surroundings(self.aws.url, GOOD["VpcNetwork"]) | {"Routes": "create"} | more
        self.made = moto_stack.create(self.aws, self.name, self.parameters, file)
        self.stack = self.aws.stacks[self.name]
        self.cluster = Cluster(self.aws.url, {name: it["interface"] for name, it in self.made["nodes"].items()})

    def update(self, words: str = "") -> str:
        return self.cluster.command(f"update {self.name} {words} --patience 1")

    def refuses(self, words: str, reason: str):
        events = len(self.stack.events)
        self.assertRaisesRegex(Stop, reason, self.update, words)
        self.assertEqual(len(self.stack.events), events, "the stack was changed")

    def has_note(self) -> bool:
        return bool(self.aws.resources.ssm.get_parameters(Names=[f"/route-arbiter/{self.name}/renewing"])["Parameters"])


class Types(WithStack):
    def assert_at_rest(self, types: list[str]):
        self.assertEqual([self.cluster.instance(node).instance_type for node in self.cluster.interfaces], types)
        self.assertEqual((self.cluster.going, self.has_note(), self.aws.change_sets), (None, False, {}))

    def test_each_node_is_restarted_in_its_own_turn(self):
        self.create()
        self.update("GatewayType=c5.large WitnessType=t3.small Alarms=network@example.org")
        self.assert_at_rest(["c5.large", "c5.large", "t3.small"])
        self.assertEqual(self.cluster.restarted, ["witness", "gateway-2", "gateway-1"])
        self.assertIn("Topic", self.stack.resources)

        self.update("Gateway1Type=m5.large Gateway2Type=m5.xlarge")
        self.assert_at_rest(["m5.large", "m5.xlarge", "t3.small"])
        self.assertIn("Gateway2Type=m5.xlarge overrides", self.update("GatewayType=c5.large"))
        self.update("Gateway1Type= Gateway2Type= --no-check")
        self.assert_at_rest(["c5.large", "c5.large", "t3.small"])

    def test_a_stack_of_the_oldest_template_takes_the_new_one_and_another_type_in_one_command(self):
        self.create(template.released("4d28d03", self.enterContext(tempfile.TemporaryDirectory())))
        self.update("GatewayType=c5.large")
        self.assert_at_rest(["c5.large", "c5.large", "t3.micro"])

    def test_it_goes_on_after_it_was_killed_at_any_change(self):
        self.create()
        # The first update, the note, and three changes for each gateway.
        for changes, wanted in zip(range(1, 9), itertools.cycle(["c5.large", "m5.large"]), strict=False):
            with self.subTest(changes=changes):
                self.cluster.changes_left, self.cluster.restarted = changes, []
                self.assertRaises(Killed, self.update, f"GatewayType={wanted}")
                self.update(f"GatewayType={wanted}")
                self.assert_at_rest([wanted, wanted, "t3.micro"])
                self.assertEqual(self.cluster.restarted, ["gateway-2", "gateway-1"])

    def test_no_gateway_is_restarted_while_another_node_is_down(self):
        self.create()
        self.cluster.booting["witness"] = 1000
        self.assertRaisesRegex(Stop, "gateway-2 may not go.*not whole", self.update, "GatewayType=c5.large")
        self.assert_at_rest(UNCHANGED)

    def test_a_gateway_that_does_not_come_back_spares_the_other_one_and_can_go_back(self):
        self.create()
        with mock.patch.object(Cluster, "works", lambda cluster, node: node not in cluster.restarted):
            self.assertRaisesRegex(Stop, "gateway-2 has not come back", self.update, "GatewayType=t3.nano")
        self.assertRaisesRegex(Stop, "an update has not finished", self.cluster.renew, f"--stack {self.name}")

        self.update("GatewayType=t3.small")
        self.assert_at_rest(UNCHANGED)
        self.assertEqual(self.cluster.restarted, ["gateway-2"] * 2)

    def test_a_type_that_ec2_refuses_ends_the_update_and_the_lock(self):
        self.create()
        with mock.patch.object(self.aws.resources, "resize", side_effect=EC2ClientError("InsufficientInstanceCapacity", "none left")):
            self.assertRaisesRegex(Stop, "(?s)gateway-2 keeps its type.*InsufficientInstanceCapacity", self.update, "GatewayType=c5.large")
        self.assert_at_rest(UNCHANGED)

    def test_a_type_that_can_not_work_stops_no_instance(self):
        self.create()
        self.refuses("GatewayType=t4g.small", "gateway-1: its instance is x86_64")
        self.refuses("WitnessType=t3.mirco", "no instances of the type t3.mirco")

    def test_only_a_stack_without_routes_needs_no_cluster_that_acts(self):
        self.create()
        self.cluster.mode = "observe"
        self.refuses("GatewayType=c5.large", "arbiterctl mode act")
        with mock.patch.object(self.cluster, "arbiterctl", side_effect=Stop("no node could be reached")):
            self.refuses("GatewayType=c5.large", "needs their cluster")

            self.update("Routes=later")
            self.update("GatewayType=c5.large")
        self.assert_at_rest(["c5.large", "c5.large", "t3.micro"])


class Replacements(WithStack):
    def test_no_parameter_takes_the_instances_of_working_nodes(self):
        self.create()
        zones = f"Zones={REGION}a,{REGION}b,{REGION}c"
        self.refuses(f"Gateway1Launch=none Gateway2Launch=none {zones} --no-check", "(?s)gateway-1: .* renew .*gateway-2: ")
        self.refuses("WitnessLaunch=2", "witness: CloudFormation would stop or replace")

    def test_two_terminated_instances_are_rebuilt_as_the_manual_says(self):
        self.create()
        for node in ("gateway-1", "witness"):
            simulated_ec2.end(self.cluster.instance(node))

        self.update(f"Gateway1Launch=none WitnessLaunch=none Zones={REGION}a,{REGION}b,{REGION}c")
        self.update("Gateway1Launch=1 WitnessLaunch=1")
        self.assertEqual([self.cluster.works(node) for node in self.cluster.interfaces], [True] * 3)

    def test_a_template_that_would_restart_the_nodes_is_refused(self):
        self.create()
        changed = Path(self.enterContext(tempfile.TemporaryDirectory()), "changed.yaml")
        changed.write_text(template.FILE.read_text().replace("IamInstanceProfile:", "EbsOptimized: true, IamInstanceProfile:"))
        with mock.patch.object(arbiter_stack.template, "FILE", changed):
            self.refuses("", "(?s)gateway-1: .*gateway-2: .*witness: CloudFormation would stop")

    def test_an_update_waits_for_the_end_of_a_renewal(self):
        self.create()
        self.aws.resources.ssm.put_parameter(Name=f"/route-arbiter/{self.name}/renewing", Type="String", Value='{"node": "witness"}')
        self.refuses("GatewayType=c5.large", "renew` has not finished with witness")


class Subnets(WithStack):
    def new_subnet(self, number: int, zone: str) -> str:
        place = {"CidrBlock": f"172.16.{number}.0/24", "AvailabilityZone": REGION + zone}
        return self.aws.resources.ec2.create_subnet(VpcId=self.parameters["Vpc"], **place)["Subnet"]["SubnetId"]

    def assert_witness_probes_from(self, zone: str):
        now = moto_stack.described(self.stack)
        witness = simulated_ec2.backend().get_instance(now["nodes"]["witness"]["instance"])
        self.assertEqual([it.availability_zone for it in witness.network_interfaces], [REGION + zone] * 2)
        self.assertEqual(tomllib.loads(now["configuration"])["node"][2]["zone"], REGION + zone)
        self.assertEqual({key: self.stack.parameters[key] for key in PROBE}, PROBE)
        for gateway in ("gateway-1", "gateway-2"):
            self.assertEqual(now["nodes"][gateway], self.made["nodes"][gateway])

    def test_the_witness_moves_to_another_zone_with_its_probe_subnet(self):
        self.create(**PROBE)
        said = self.update(f"WitnessSubnet={self.new_subnet(20, 'a')}")
        self.assert_witness_probes_from("a")
        self.assertEqual((self.cluster.terminated, self.cluster.going, self.has_note()), (["witness"], "witness", False))
        self.assertRegex(said, r"(?s)and 172\.16\.20\.\d+\..*A witness with a new address.*source 172\.16\.255\.")

    def test_a_move_that_is_killed_without_the_probe_subnet_gets_it_back(self):
        self.create(**PROBE)
        self.cluster.changes_left = 5
        self.assertRaises(Killed, self.update, f"WitnessSubnet={self.new_subnet(20, 'a')}")
        self.assertNotIn("ProbeSubnet", self.stack.resources)

        self.update()
        self.assert_witness_probes_from("a")

    def test_no_two_nodes_move_at_once_and_no_route_leads_to_a_new_gateway(self):
        self.create()
        self.refuses(f"Gateway2Subnet={self.new_subnet(20, 'b')} WitnessSubnet={self.new_subnet(21, 'c')}", "Change one subnet")
        self.refuses(f"Gateway1Subnet={self.new_subnet(22, 'a')}", "would point a route at the new gateway-1")

    def test_a_gateway_without_a_route_of_the_stack_moves_under_the_lock(self):
        self.create(Routes="existing")
        said = self.update(f"Gateway2Subnet={self.new_subnet(20, 'b')}")
        self.assertEqual((self.cluster.terminated, self.cluster.going), (["gateway-2"], "gateway-2"))
        self.assertRegex(said, r"(?s)and 172\.16\.20\.\d+\..*A gateway with a new interface")


if __name__ == "__main__":
    unittest.main()
