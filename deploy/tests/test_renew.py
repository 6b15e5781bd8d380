"""`arbiter-stack renew` with the real template. `test_terraform.py` tries it with the module, and `production.py` with real nodes."""

import contextlib
import datetime
import io
import itertools
import tempfile
import unittest
from unittest import mock

import moto_stack
import simulated_ec2
import template
from arbiter_stack import note
from arbiter_stack.programs import Stop, run
from arbiter_stack.stack import Stack
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from moto.ec2.exceptions import EC2ClientError
from simulated_cluster import BAD_IMAGE, BAD_SUM, Cluster, Killed
from test_template import GOOD

OLD, NEW = "ami-12345678", "ami-87654321"
ORDER = ["witness", "gateway-2", "gateway-1"]


def certificate(days_left: int) -> str:
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=boot")
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days_left)

    unsigned = x509.CertificateBuilder(name, name, key.public_key(), 1).not_valid_before(end - datetime.timedelta(days=397))
    return unsigned.not_valid_after(end).sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


class Renew(unittest.TestCase):
    names = (f"renewed-{it}" for it in itertools.count())

    @classmethod
    def setUpClass(cls):
        cls.aws = cls.enterClassContext(moto_stack.server())

    def setUp(self, file=template.FILE):
        more = {"Routes": "create", "DataCentreHost": "10.10.3.10", "ProbeNetwork": "172.16.255.0/28"}
        self.name = next(self.names)
        self.made = moto_stack.create(self.aws, self.name, GOOD | moto_stack.surroundings(self.aws.url, GOOD["VpcNetwork"]) | more, file)
        self.cluster = Cluster(self.aws.url, {name: it["interface"] for name, it in self.made["nodes"].items()})

    def renew(self, words: str = ""):
        self.cluster.renew(f"--stack {self.name} {words}")

    def stops(self, words: str, reason: str) -> str:
        with self.assertRaisesRegex(Stop, reason) as caught:
            self.renew(words)
        return str(caught.exception)

    def assert_at_rest(self, images: list):
        notes = self.aws.resources.ssm.get_parameters(Names=[f"/route-arbiter/{self.name}/renewing"])["Parameters"]
        self.assertEqual((self.cluster.images(), self.cluster.going, notes), (images, None, []))
        self.assertNotIn("running", [it.state for it in self.cluster.spares])

    def test_a_newer_image_replaces_the_instances_once_and_nothing_else(self):
        self.publish(NEW)
        for _ in range(2):
            self.renew()
            self.assert_at_rest([NEW] * 3)
            self.assertEqual(self.cluster.terminated, ORDER)
        now = moto_stack.described(self.aws.stacks[self.name])
        other = {name for name, it in self.made["resources"].items() if now["resources"][name] != it}
        self.assertEqual(other, {*moto_stack.NODES, "ProbeInterfaceOfWitness"})
        self.assertEqual((now["configuration"], now["outputs"]), (self.made["configuration"], self.made["outputs"]))
        self.assertIn(("route-arbiter", self.name), [(it["key"], it["value"]) for it in self.cluster.instance("gateway-1").get_tags()])

    def publish(self, image: str):
        self.aws.resources.ssm.put_parameter(Name="/image", Type="String", Value=image, Overwrite=True)

    def test_each_renewal_takes_the_image_of_its_month(self):
        self.renew()
        # The last one is a release that was withdrawn.
        for image in (NEW, OLD):
            self.publish(image)
            self.renew()
            self.assert_at_rest([image] * 3)

    def test_a_stack_that_keeps_an_old_image_is_not_called_up_to_date(self):
        self.setUp(template.released("fc8a32b", self.enterContext(tempfile.TemporaryDirectory())))
        self.renew()
        self.publish(NEW)
        self.stops("", f"still launches {OLD}, although /image is {NEW}. Run `arbiter-stack update {self.name}`")
        self.assert_at_rest([OLD] * 3)

    def test_a_named_node_alone_gets_a_new_package(self):
        self.renew(f"--set PackageSha256={'1' * 64} gateway-1")
        nodes = moto_stack.described(self.aws.stacks[self.name])["nodes"]
        self.assertEqual([name for name, it in nodes.items() if "1" * 64 in it["user_data"]], ["gateway-1"])

    def test_it_goes_on_after_it_was_killed_at_any_change(self):
        # Up to the second node's termination.
        for changes in range(1, 15):
            with self.subTest(changes=changes):
                image, self.cluster.changes_left, self.cluster.terminated = f"ami-{changes:08}", changes, []
                self.assertRaises(Killed, self.renew, f"--set Image={image}")
                self.renew(f"--set Image={image}")
                self.assert_at_rest([image] * 3)
                self.assertEqual(self.cluster.terminated, ORDER)

    def test_a_second_run_stops_while_the_first_one_works(self):
        launch = Stack.launch

        def launch_after_a_second_run(stack, node):
            self.stops(f"--set Image={NEW}", "another run works on witness")
            launch(stack, node)

        with (
            mock.patch.multiple(note, ALIVE_EVERY_S=0.2, SILENCE_S=120),
            mock.patch.object(Stack, "launch", launch_after_a_second_run),
        ):
            self.renew("witness")
        self.assert_at_rest([OLD] * 3)
        self.assertEqual(self.cluster.terminated, ["witness"])

    def test_an_image_or_a_package_that_does_not_boot_costs_no_node_and_is_not_kept(self):
        self.stops(f"--set Image={BAD_IMAGE}", "no working node was touched: the spare instance does not boot")
        self.stops(f"--set PackageSha256={BAD_SUM}", "no working node was touched: its SHA-256")
        self.renew()
        self.assert_at_rest([OLD] * 3)
        self.assertEqual((self.cluster.terminated, len(self.cluster.spares)), ([], 2))

    def test_without_a_trial_a_bad_image_costs_one_node_and_the_message_has_the_rollback(self):
        for _ in range(2):
            said = self.stops(f"--set Image={BAD_IMAGE} --no-trial", "witness has not come back, so no further node is touched")
        self.assertEqual(self.cluster.images(), [OLD, OLD, BAD_IMAGE])
        self.cluster.renew(said.split("To go back: arbiter-stack renew")[1])
        self.assert_at_rest([OLD] * 3)
        self.assertEqual(self.cluster.terminated, ["witness"] * 2)

    def test_an_instance_that_somebody_has_terminated_is_rebuilt_before_the_others(self):
        for words, image, terminated in [("", OLD, []), (f"--set Image={NEW}", NEW, ORDER[:2])]:
            simulated_ec2.end(self.cluster.instance("gateway-1"))
            self.renew(words)
            self.assert_at_rest([image] * 3)
            self.assertEqual(self.cluster.terminated, terminated)

    def test_a_launch_that_ec2_refuses_is_named_and_can_be_repeated(self):
        with mock.patch.object(simulated_ec2, "require_free", side_effect=EC2ClientError("VcpuLimitExceeded", "too many")):
            self.stops("gateway-1 --no-trial", "UPDATE_ROLLBACK_COMPLETE: Gateway1: .*VcpuLimitExceeded")
        self.renew()
        self.assert_at_rest([OLD] * 3)

    def test_no_node_goes_while_another_one_is_missing(self):
        simulated_ec2.end(self.cluster.instance("witness"))
        self.stops("gateway-1", "gateway-1 can't be replaced: the rest of the cluster is not whole")
        self.assert_at_rest([OLD, OLD, None])

    def test_a_protected_instance_gets_its_routes_back(self):
        self.cluster.instance("gateway-1").disable_api_termination = True
        self.stops("gateway-1", "gateway-1 can't be replaced: .*OperationNotPermitted")
        self.assert_at_rest([OLD] * 3)

    def test_an_interface_that_would_end_with_its_instance_stops_all(self):
        self.cluster.instance("gateway-1").nics[0].delete_on_termination = True
        self.stops(f"--set Image={NEW}", "would be deleted with the instance of gateway-1")
        self.assert_at_rest([OLD] * 3)

    def test_no_gateway_is_replaced_by_one_without_the_password_of_bgp(self):
        self.cluster.policy += '[bgp]\nasn = 64512\nsecret = "bgp.psk"\n'
        self.stops(f"--set Image={NEW}", "would lack the password of BGP")
        self.assert_at_rest([OLD] * 3)

        self.aws.resources.ssm.put_parameter(Name=f"/route-arbiter/{self.name}/bgp.psk", Type="SecureString", Value="of the routers")
        self.renew()
        self.assert_at_rest([NEW] * 3)

    def test_no_node_is_replaced_by_one_with_an_expired_certificate(self):
        stored = {"Name": f"/route-arbiter/{self.name}/viewer-boot.crt", "Type": "SecureString", "Overwrite": True}
        self.aws.resources.ssm.put_parameter(**stored, Value=certificate(days_left=-3))
        self.stops("witness", "viewer/boot in SSM has expired")
        self.assertEqual(self.cluster.terminated, [])

        self.aws.resources.ssm.put_parameter(**stored, Value=certificate(days_left=3))
        self.renew("witness")
        self.assertEqual(self.cluster.terminated, ["witness"])

    def test_another_cluster_is_not_asked_for_permission(self):
        first = self.cluster
        self.setUp()
        self.cluster = first
        self.stops("witness", "arbiterctl talks to another cluster")

    def test_a_stack_of_the_earlier_template_is_renewed_after_its_update(self):
        self.setUp(template.earlier(self.enterContext(tempfile.TemporaryDirectory())) / "aws/route-arbiter.yaml")
        self.stops("", "is too old. Update the stack")
        stack = self.aws.stacks[self.name]
        stack.begin(template.load(), stack.parameters).join()
        self.renew(f"--set Image={NEW}")
        self.assert_at_rest([NEW] * 3)

    def test_a_stack_whose_first_boot_has_failed_goes_on(self):
        self.enterContext(mock.patch.object(self.aws.resources, "signals", [{"Status": "FAILURE", "Reason": "no mirror"}]))
        self.assertRaisesRegex(RuntimeError, "no mirror", self.setUp)
        nodes = moto_stack.described(self.aws.stacks[self.name])["nodes"]
        self.cluster = Cluster(self.aws.url, {name: it["interface"] for name, it in nodes.items()})

        self.renew(f"--set Image={NEW}")
        self.assert_at_rest([NEW] * 3)

    def test_mistakes_touch_no_node(self):
        self.stops("--stack other", "other does not exist")
        self.stops("--set PackageSha256=1", "must have 64 digits")
        self.stops("--set Image=/missing", "ParameterNotFound")
        for words in ("gateway-3", "--set GatewayType=c6i.large", "--set Image", "--var-file a"):
            with self.subTest(words), self.assertRaisesRegex(SystemExit, "2"), contextlib.redirect_stderr(io.StringIO()):
                self.renew(words)
        self.assertEqual(self.cluster.terminated, [])

    def test_a_program_that_fails_or_is_missing_is_named(self):
        self.assertRaisesRegex(Stop, "ended with 4: no leader", run, "sh", "-c", "echo no leader >&2; exit 4")
        self.assertRaisesRegex(Stop, "no-such-program can't be started", run, "no-such-program")


if __name__ == "__main__":
    unittest.main()
