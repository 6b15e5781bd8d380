"""The scoreboard plays the files in tests/sim/installations. Those of the stack must be what the template writes."""

import os
import unittest

import template
from simulated_stack import Change, Stack
from test_template import GOOD

FOLDER = template.AWS.parent.parent / "tests/sim/installations"

TWO_SUBNETS = {"RouteTable2": "rtb-4b8f522f", "Subnets1": "172.16.3.0/24", "Subnets2": "172.16.4.0/24"}
HOSTS = {"stack": {}, "stack-host": {"DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}}
SITES = {"": {}, "-bgp": {"Asn": "64512", "PeerAsn": "65000"}, "-address": {"Router2": ""}}


def made_by_aws() -> dict:
    made = {
        "AWS::StackName": "vpn",
        "ProbeInterface.PrimaryPrivateIpAddress": "172.16.255.4",
        "SharedAddress": "203.0.113.7",
        "SharedAddress.AllocationId": "eipalloc-0000000f",
    }
    for number, (name, zone) in enumerate([("Gateway1", "a"), ("Gateway2", "b"), ("Witness", "c")], start=1):
        made |= {
            f"{name}.AvailabilityZone": f"eu-west-1{zone}",
            f"{name}Address": f"198.51.100.{number}",
            f"{name}Interface": f"eni-0000000{number}",
            f"{name}Interface.PrimaryPrivateIpAddress": f"172.16.{10 + number}.10",
            f"{name}Interface.SecondaryPrivateIpAddresses": [f"172.16.{10 + number}.11"],
        }
    return made


class Configuration(Change):
    """Evaluates the template without creating a resource."""

    def __init__(self, given: dict):
        body = template.load()
        defaults = {name: parameter.get("Default") for name, parameter in body["Parameters"].items()}
        super().__init__(Stack("vpn", None), body, defaults | given)
        self.values |= made_by_aws()

    def on_a_node(self) -> str:
        """boot.sh turns these lines on."""
        return self.written("Configuration")["Value"].replace("#if-known ", "")


class Installations(unittest.TestCase):
    def test_the_scoreboard_has_the_files_of_the_stack(self):
        for name, host in HOSTS.items():
            for variant, site in SITES.items():
                file, text = FOLDER / f"{name}{variant}.toml", Configuration(GOOD | TWO_SUBNETS | host | site).on_a_node()
                if os.environ.get("EXPECTORATE") == "overwrite":
                    file.write_text(text)
                self.assertEqual(file.read_text(), text, "run `EXPECTORATE=overwrite scripts/templates`, and then the scoreboard")
