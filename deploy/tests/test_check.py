"""`arbiter-stack check`, and what `create` and `update` refuse."""

import unittest
from unittest import mock

import moto_stack
import simulated_ec2
from arbiter_stack.programs import Stop
from simulated_cluster import Cluster
from test_template import GOOD


class Check(unittest.TestCase):
    def setUp(self):
        self.aws = self.enterContext(moto_stack.server())
        self.ec2 = self.aws.resources.ec2
        self.good = GOOD | moto_stack.surroundings(self.aws.url, GOOD["VpcNetwork"])
        # Other tests have left theirs.
        self.enterContext(mock.patch.object(simulated_ec2.backend(), "addresses", []))

    def command(self, words: str, **changed) -> str:
        laptop = Cluster(self.aws.url, {})
        # The first call that changes something fails the test.
        laptop.changes_left = 1
        return laptop.command(" ".join([words, *(f"{name}={it}" for name, it in (self.good | changed).items() if it is not None)]))

    def found(self, words: str = "check", **changed) -> list[str]:
        with self.assertRaises(Stop) as caught:
            self.command(words, **changed)
        return [line.split(":")[0].strip() for line in str(caught.exception).splitlines()[1:]]

    def test_a_vpc_that_fits_passes(self):
        self.assertIn("nothing was found", self.command("check"))

    def test_all_that_would_fail_is_named_at_once(self):
        ec2, vpc = self.ec2, self.good["Vpc"]
        for _ in range(3):
            ec2.allocate_address()
        private = ec2.create_subnet(VpcId=vpc, CidrBlock="172.16.9.0/24")["Subnet"]["SubnetId"]
        options = ec2.create_dhcp_options(DhcpConfigurations=[{"Key": "domain-name-servers", "Values": ["10.10.3.53"]}])["DhcpOptions"]
        ec2.associate_dhcp_options(VpcId=vpc, DhcpOptionsId=options["DhcpOptionsId"])
        ec2.modify_vpc_attribute(VpcId=vpc, EnableDnsSupport={"Value": False})
        line = ec2.create_vpn_gateway(Type="ipsec.1")["VpnGateway"]["VpnGatewayId"]
        ec2.create_route(RouteTableId=self.good["RouteTable2"], DestinationCidrBlock=GOOD["DataCentreNetwork"], GatewayId=line)

        wrong = {"Alarm": "a@b", "Router1": None, "Image": "/none", "Package": "s3://none/a.deb", "WitnessSubnet": private, "KeyName": "a"}
        expected = ["Alarm", "Router1", "Image", "Package", "Elastic IPs", "WitnessSubnet", "name servers", "RouteTable2", "KeyName"]
        self.assertEqual(self.found("create vpn", **wrong), expected)

    def test_the_image_must_fit_the_device_the_types_and_the_package(self):
        image = simulated_ec2.register_image("ami-00002023", "al2023-ami")
        self.assertEqual(self.found(Image=image, RootDevice="/dev/sda1", WitnessType="t4g.nano"), ["RootDevice", "Image", "Package"])

    def test_routes_to_take_over_must_exist(self):
        self.assertEqual(self.found(Routes="existing", RouteTable2="private"), ["RouteTable2", "RouteTable1"])

    def test_a_stack_is_not_created_twice_and_takes_no_mistyped_parameter(self):
        moto_stack.create(self.aws, "twice", self.good)
        self.assertRaisesRegex(Stop, "exists already", self.command, "create twice")
        self.assertRaisesRegex(Stop, "Is it Routes", self.command, "update twice", routes="create")

    def test_mistyped_addresses_are_named(self):
        wrong = {"Router1": "52.50.130.777", "Subnets1": "172.61.3.0/24", "Inside2": "169.254.100"}
        self.assertEqual(self.found(**wrong), list(wrong))

    def test_no_update_deletes_routes_or_tunnels_unasked(self):
        moto_stack.create(self.aws, "live", self.good | {"Routes": "create"})
        for name, value in {"Routes": "existing", "DataCentreNetwork": "10.11.0.0/16", "RouteTable2": "", "Router2": ""}.items():
            self.assertEqual(self.found("update live", **{name: value}), [name])
