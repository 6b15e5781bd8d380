"""`arbiter-stack check`, and what `create` and `update` refuse."""

import unittest
from unittest import mock

import moto_stack
import simulated_ec2
import used_account
from arbiter_stack.programs import Stop
from simulated_cluster import Cluster
from test_template import GOOD, OWNED
from used_account import SECOND_BLOCK, SECOND_SUBNET


class Check(unittest.TestCase):
    def setUp(self):
        self.aws = self.enterContext(moto_stack.server())
        self.ec2 = self.aws.resources.ec2
        # Other tests have left theirs.
        self.enterContext(mock.patch.object(simulated_ec2.backend(), "addresses", []))
        self.good = GOOD | moto_stack.surroundings(self.aws.url, GOOD["VpcNetwork"])
        self.subnets = used_account.furnish(self.aws.url, self.good)

    def command(self, words: str, **changed) -> str:
        laptop = Cluster(self.aws.url, {})
        # The first call that changes something fails the test.
        laptop.changes_left = 1
        return laptop.command(" ".join([words, *(f"{name}={it}" for name, it in (self.good | changed).items() if it is not None)]))

    def found(self, words: str = "check", **changed) -> list[str]:
        with self.assertRaises(Stop) as caught:
            self.command(words, **changed)
        return [line.split(":")[0].strip() for line in str(caught.exception).splitlines()[1:]]

    def test_a_stack_goes_without_a_host_at_the_site_only_if_told_so(self):
        self.assertRaisesRegex(Stop, "Add DataCentreHost=ADDRESS", self.command, "create vpn")
        with mock.patch("arbiter_stack.deploy.deploy", side_effect=Stop("it is deployed")):
            self.assertRaisesRegex(Stop, "it is deployed", self.command, "create vpn", DataCentreHost="")

    def test_a_vpc_that_fits_passes(self):
        subnets = {"Subnets1": "172.16.10.0/24", "Subnets2": "172.16.4.0/23"}
        probe = {"DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}
        self.assertIn("nothing was found", self.command("check", **subnets, **probe))

    def test_the_network_of_the_vpc_is_read_from_ec2(self):
        for mistyped in ("172.61.0.0/16", "172.16.0.0/17", "172.16.0.0/12"):
            with self.assertRaisesRegex(Stop, f"VpcNetwork: .* has 172.16.0.0/16 and {SECOND_BLOCK}, and not {mistyped}"):
                self.command("check", VpcNetwork=mistyped)

        self.ec2.associate_vpc_cidr_block(VpcId=self.good["Vpc"], CidrBlock="172.17.0.0/16")
        self.assertIn("nothing was found", self.command("check", VpcNetwork="172.16.0.0/15"))

    def test_a_routed_subnet_in_a_second_block_needs_a_spoke(self):
        [main] = [it for it in self.tables() if any(association["Main"] for association in it["Associations"])]
        self.assertEqual(self.found(RouteTable1=main["RouteTableId"]), ["RouteTable1"])

        self.ec2.associate_route_table(RouteTableId=self.good["RouteTable2"], SubnetId=self.subnets[SECOND_SUBNET])
        self.assertRaisesRegex(Stop, f"RouteTable2: .*{SECOND_SUBNET}.* Add SpokeNetwork1={SECOND_BLOCK}", self.command, "check")
        self.assertIn("nothing was found", self.command("check", SpokeNetwork1=SECOND_BLOCK))

    def tables(self) -> list[dict]:
        return self.ec2.describe_route_tables(Filters=[{"Name": "vpc-id", "Values": [self.good["Vpc"]]}])["RouteTables"]

    def test_other_networks_must_fit_the_vpc_too(self):
        wrong = {"DataCentreNetwork": "100.64.0.0/10", "Subnets1": "172.16.4.0/24", "Subnets2": "172.16.40.0/24"}
        self.assertEqual(self.found(**wrong), list(wrong))
        self.assertEqual(self.found(DataCentreHost="10.11.3.10", ProbeNetwork="172.16.4.16/28"), ["DataCentreHost", "ProbeNetwork"])
        self.assertIn("nothing was found", self.command("check", Subnets2="172.16.40.0/24", **OWNED))

    def test_an_update_is_refused_only_for_what_it_would_break(self):
        made = moto_stack.create(self.aws, "wide", self.good | {"VpcNetwork": "172.16.0.0/12"})
        self.assertEqual(self.found("update wide", VpcNetwork="172.61.0.0/16"), ["VpcNetwork"])
        self.assertIn("wide is updated", self.cluster_of(made).command("update wide Routes=create"))

    def cluster_of(self, made: dict) -> Cluster:
        return Cluster(self.aws.url, {name: it["interface"] for name, it in made["nodes"].items()})

    def test_the_routes_wait_until_a_path_is_up(self):
        cluster = self.cluster_of(moto_stack.create(self.aws, "early", self.good))
        cluster.verdicts = ["down", "unknown"]
        self.assertRaisesRegex(Stop, "no path is Up", cluster.command, "update early Routes=create")
        with mock.patch.object(cluster, "arbiterctl", side_effect=Stop("no node could be reached")):
            self.assertRaisesRegex(Stop, "not known whether a path is Up", cluster.command, "update early Routes=create")
        self.assertNotIn("ToDataCentre1", self.aws.stacks["early"].resources)

        cluster.verdicts = ["down", "up"]
        cluster.command("update early Routes=create")
        self.assertIn("ToDataCentre1", self.aws.stacks["early"].resources)

    def test_the_role_of_the_owner_can_not_change(self):
        moto_stack.create(self.aws, "owned", self.good | OWNED)
        self.assertEqual(self.found("update owned", OwnerRole="", ExternalId="x-1"), ["OwnerRole", "ExternalId"])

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
        expected = ["Alarm", "Router1", "Image", "Package", "Elastic IPs", "WitnessSubnet", "DNS servers", "RouteTable2", "KeyName"]
        self.assertEqual(self.found("create vpn", **wrong), expected)

    def test_addresses_that_a_service_manages_use_no_quota(self):
        for _ in range(2):
            self.ec2.allocate_address()
        [of_database] = simulated_ec2.backend().address_by_ip([self.ec2.allocate_address()["PublicIp"]])
        of_database.service_managed = "rds"
        self.assertIn("nothing was found", self.command("check"))
        self.assertRaisesRegex(Stop, "the stack needs 4, and 2 of 5 are in use", self.command, "check", Router2="")

        # An older AWS CLI leaves out the field.
        self.ec2.release_address(AllocationId=of_database.allocation_id)
        for address in simulated_ec2.backend().addresses:
            address.service_managed = None
        self.assertIn("nothing was found", self.command("check"))

    def test_bgp_is_refused_on_amazon_linux(self):
        amazon_linux = {"Image": simulated_ec2.register_image("ami-00002023", "al2023-ami"), "Package": "https://example.org/a.rpm"}
        bgp = {"Asn": "64512", "PeerAsn": "65000"}
        self.assertEqual(self.found("create vpn", **amazon_linux, **bgp), ["Asn"])

        moto_stack.create(self.aws, "static", self.good)
        self.assertEqual(self.found("update static", **amazon_linux, **bgp), ["Asn"])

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
