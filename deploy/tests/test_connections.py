"""`arbiter-stack watch-connections`, which alerts when EC2 can track no more connections of a gateway."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from string import Template
from unittest import mock

import template
from arbiter_stack import cli, connections, interface_counters, programs
from arbiter_stack.programs import Stop

TOPIC = "arn:aws-cn:sns:cn-north-1:111122223333:network"

# The driver of a veth has counters too. One of them is the index of the other end.
WITH_A_VETH = """
ip link add far index 71 up type veth peer name near
ip link set near up
ip route add 0.0.0.0/1 dev far
ip route add default dev near
exec "$0" -c 'import json; from arbiter_stack.interface_counters import read, uplink; print(json.dumps([read(uplink()), read("lo")]))'
"""


class Watch(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "cluster.toml").write_text(Template((template.AWS / "alarms.toml.in").read_text()).substitute(Arn=TOPIC))
        self.enterContext(mock.patch.multiple(connections, CONFIGURATION=folder / "cluster.toml", LAST_ALERT=folder / "last"))
        self.enterContext(mock.patch.object(interface_counters, "uplink", return_value="ens5"))
        self.aws = self.enterContext(mock.patch.object(programs, "run"))

    def watch(self, total: int, minute: int):
        with (
            mock.patch.object(interface_counters, "read", return_value={"conntrack_allowance_exceeded": total}),
            mock.patch.object(connections, "time", mock.Mock(time=lambda: 1_800_000_000 + minute * 60)),
        ):
            cli.run(["watch-connections"])

    def test_drops_are_reported_at_once_and_then_hourly(self):
        self.watch(0, minute=0)
        self.assertRaisesRegex(Stop, "dropped 40 packets", self.watch, 40, minute=5)
        self.watch(40, minute=10)
        self.assertRaisesRegex(Stop, "dropped 2 packets", self.watch, 42, minute=15)
        self.assertEqual(self.aws.call_count, 1)
        self.assertEqual(self.aws.call_args.args[:7], ("aws", "sns", "publish", "--region", "cn-north-1", "--topic-arn", TOPIC))

        self.assertRaisesRegex(Stop, "dropped 3 packets", self.watch, 43, minute=65)
        self.assertEqual(self.aws.call_count, 2)

    def test_an_alert_that_the_full_table_drops_is_repeated(self):
        self.aws.side_effect = [Stop("Connect timeout"), ""]
        self.assertRaisesRegex(Stop, "(?s)dropped 40 packets.*not sent: Connect timeout", self.watch, 40, minute=0)
        self.assertRaisesRegex(Stop, "dropped 40 packets", self.watch, 40, minute=5)
        self.assertEqual(self.aws.call_count, 2)

    def test_without_a_topic_the_unit_still_fails(self):
        connections.CONFIGURATION.write_text("")
        self.assertRaisesRegex(Stop, "dropped 1 packets", self.watch, 1, minute=0)
        self.aws.assert_not_called()


@unittest.skipIf(os.environ.get("ARBITER_TEST_WITHOUT_ROOT"), "without root, as asked")
class Counters(unittest.TestCase):
    def test_those_of_the_uplink_are_read_from_the_kernel(self):
        said = subprocess.run(["unshare", "--net", "sh", "-ec", WITH_A_VETH, sys.executable], check=True, stdout=subprocess.PIPE).stdout
        of_uplink, of_loopback = json.loads(said)
        self.assertEqual((of_uplink["peer_ifindex"], of_uplink["rx_queue_0_drops"], of_loopback), (71, 0, {}))


if __name__ == "__main__":
    unittest.main()
