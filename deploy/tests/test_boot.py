"""The first boot of an instance, with the programs that it calls simulated by `simulated.sh`.

The scripts run as root on a copy of this machine's files, without a network. Nothing outside of it changes.
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path

import moto_stack
import programs
import template
from test_template import GOOD, OWNED, OWNER_ROLE

HERE = Path(__file__).resolve().parent

SIMULATED = "apt-get aws arbiterctl arbiterd curl dpkg dpkg-deb hostname ip journalctl runuser sh sleep swanctl systemctl".split()

# $1 is an empty folder, $2 the folder with what is simulated, $3 the PATH of the scripts, and $4 the folder with the real programs, or
# empty. The files of this machine are the lower layer of the new root.
IN_A_COPY = """
mount --make-rprivate /
mount -t tmpfs none "$1"
mkdir "$1/upper" "$1/work" "$1/all"
mount -t overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" none "$1/all"
mkdir -p "$1/all/simulated"
mount --bind "$2" "$1/all/simulated"
[ -z "$4" ] || { mkdir -p "$2/real" "$2/installed"; mount --bind -o ro "$4" "$1/all/simulated/real"; }
mount --bind /dev "$1/all/dev"
mount -t proc proc "$1/all/proc"
exec chroot "$1/all" /bin/bash -ec '
rm -rf /etc/arbiter /var/lib/route-arbiter-identity /usr/share/route-arbiter
mkdir /etc/arbiter
cp -r /simulated/share /usr/share/route-arbiter
cp /simulated/os-release /etc/os-release
grep -q ^arbiter: /etc/passwd || { echo arbiter:x:990:990::/:/bin/false >>/etc/passwd; echo arbiter:x:990: >>/etc/group; }
PATH=$1 PATIENCE_S=$(cat /simulated/patience) /bin/bash /simulated/user-data
cp /var/log/route-arbiter-boot.log /simulated/log
[ ! -e /etc/arbiter/cluster.toml ] || cp /etc/arbiter/cluster.toml /simulated
[ ! -e /etc/apt/sources.list ] || cp /etc/apt/sources.list /simulated
find /etc -newer /simulated/user-data -type f -printf "%m %u %p\\n" >/simulated/files
' - "$3"
"""

CONFIGURATION = """
node = [{id = 1, name = "gateway-1", address = "10.0.1.5:7400"}, {id = 3, name = "witness", address = "10.0.3.5:7400"}]
gateway = [{name = "gateway-1", node = "gateway-1"}]
path = [{name = "tunnel-1", gateway = "gateway-1"}]
"""


def finding(code: str, urgency: str, **more) -> dict:
    return {"code": code, "urgency": urgency, "subject": "private-1", "title": "it is so", "detail": "since noon", "remedy": "wait"} | more


def doctor(*findings: dict) -> str:
    return json.dumps({"kind": "doctor", "findings": findings})


@unittest.skipIf(os.environ.get("ARBITER_TEST_WITHOUT_ROOT"), "without root, as asked")
class FirstBoot(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        if subprocess.run(["unshare", "--mount", "--net", "true"]).returncode != 0:
            raise PermissionError("the first boot needs root and namespaces. To skip its tests, give the script `--without-root`")

    def setUp(self):
        self.world = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.world / "programs").mkdir()
        for name in SIMULATED:
            shutil.copy(HERE / "simulated.sh", self.world / "programs" / name)
        shutil.copytree(template.AWS, self.world / "share")
        shutil.copy(template.AWS.parent / "arbiterd-inject.service", self.world)
        names = "ca.crt node-1.crt node-1.key node-3.crt node-3.key viewer-boot.crt viewer-boot.key tunnel-1.psk".split()
        self.write({f"parameters/{name}": f"the text of {name}\n" for name in names})
        self.write({"parameters/cluster.toml": CONFIGURATION, "package": "a package", "architecture": "amd64\n", "patience": "0"})
        self.write({"os-release": 'ID=debian\nVERSION_ID="12"\nPRETTY_NAME="Debian 12"\n', "doctor": doctor(), "address": "10.0.1.5"})
        self.settings = {
            "STACK": "vpn",
            "REGION": "eu-west-1",
            "LOG_GROUP": "/route-arbiter/vpn",
            "PACKAGE": "https://example.org/a.deb",
            "PACKAGE_SHA256": hashlib.sha256(b"a package").hexdigest(),
            "TABLES": "rtb-1 rtb-2",
            "MIRROR": "",
            "TRIAL": "",
            "SIGNAL_URL": "https://signal.example/?a=1&b=2",
        }

    def write(self, files: dict):
        for name, text in files.items():
            path = self.world / name
            path.parent.mkdir(exist_ok=True)
            path.write_text(text)

    def boot(self, real: str = "") -> dict:
        """Runs the user data, and returns what the stack was told."""
        settings = "".join(f"{name}='{value}'\n" for name, value in self.settings.items())
        self.write({"user-data": f"#!/bin/bash\n{settings}{(template.AWS / 'user-data.sh').read_text()}"})
        self.write({"stack": self.settings["STACK"]})
        # This Python has `tomllib`.
        path = f"/simulated/programs:{sys.base_prefix}/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        with tempfile.TemporaryDirectory() as scratch:
            command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "bash", "-ec", IN_A_COPY, "-"]
            subprocess.run([*command, scratch, self.world, path, real], check=True, timeout=60)
        return json.loads((self.world / "signal").read_text())

    def read(self, name: str) -> str:
        return (self.world / name).read_text()

    def test_a_gateway_starts_its_tunnel_and_its_node(self):
        told = self.boot()
        self.assertEqual(told, {"Status": "SUCCESS", "Reason": "no problem", "UniqueId": "gateway-1", "Data": "no problem"})
        files = self.read("files")
        for expected in [
            "644 root /etc/arbiter/cluster.toml",
            "644 root /etc/arbiter/node.env",
            "600 arbiter /etc/arbiter/node.key",
            "600 root /etc/arbiter/tunnel-1.psk",
            "600 root /etc/arbiter/viewer.key",
            "644 root /etc/systemd/system/apt-daily-upgrade.service.d/route-arbiter.conf",
            "644 root /etc/systemd/system/route-arbiter-connections.service",
        ]:
            self.assertIn(expected, files)
        self.assertNotIn("tunnel-2", files)
        self.assertNotIn("strongswan.d", files, "only a shared tunnel needs the socket")
        calls = self.read("calls").splitlines()
        for expected in ["install.sh of tunnel-1/gateway", "install.sh of link/gateway-1", "systemctl enable --now arbiterd"]:
            self.assertIn(expected, calls)
        self.assertIn("systemctl enable --now route-arbiter-connections.timer", calls)
        self.assertNotIn("create-tags", self.read("calls"))
        # CloudWatch gets the log, and no secret is in it.
        log = [event["message"] for event in json.loads(self.read("events"))]
        self.assertEqual(json.loads(log[-1]), told)
        self.assertNotRegex(self.read("log"), "the text of")

    def test_an_instance_that_replaces_another_one_waits_for_its_own_address(self):
        old = CONFIGURATION.replace("10.0.1.5", "10.0.1.6")
        self.write({"patience": "60", "parameters/cluster.toml": old, "parameters/cluster.toml.next": CONFIGURATION})
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertIn("sleep 5", self.read("calls"))

    def test_the_boot_waits_for_another_apt(self):
        self.write({"patience": "60", "lists-locked": ""})
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.write({"patience": "0", "lists-locked": ""})
        self.assertIn("reading the lists of packages: error: E: Could not get lock", self.boot()["Reason"])

    def test_a_suite_that_is_gone_is_no_failure(self):
        self.write({"suite-gone": ""})
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertIn("bookworm-backports", self.read("log"))

    def test_ubuntu_takes_its_packages_from_the_mirror_and_asks_the_resolver_of_the_vpc(self):
        self.write({"os-release": "ID=ubuntu\nVERSION_ID=22.04\nVERSION_CODENAME=jammy\n"})
        self.settings["MIRROR"] = "https://mirror.example/"
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertIn("deb https://mirror.example/ubuntu jammy-security main universe\n", self.read("sources.list"))
        self.assertIn("644 root /etc/systemd/resolved.conf.d/vpc.conf", self.read("files"))

    def test_amazon_linux_gets_the_rpm_and_strongswan_from_spal(self):
        self.write({"os-release": "ID=amzn\nVERSION_ID=2023\n"})
        for name in ("dnf", "rpm"):
            shutil.copy(HERE / "simulated.sh", self.world / "programs" / name)
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertRegex(self.read("calls"), r"(?s)spal-release\n.*dnf -y install \S+\.rpm\n.* strongswan\n.*install.sh of tunnel-1")
        self.assertNotIn("apt-get", self.read("calls"))

    def test_the_witness_tags_the_tables_and_has_no_tunnel(self):
        self.write({"parameters/cluster.toml": CONFIGURATION.replace("10.0.1.5", "10.0.1.6").replace("10.0.3.5", "10.0.1.5")})
        self.assertEqual(self.boot()["UniqueId"], "witness")
        calls = self.read("calls")
        self.assertIn("aws ec2 create-tags --resources rtb-1 rtb-2 --tags Key=route-arbiter,Value=vpn\n", calls)
        self.assertNotIn("install.sh", calls)

    def test_what_the_owner_of_the_tables_has_yet_to_do_is_no_failure(self):
        waits = [finding("not-permitted", "critical", detail=f"on {OWNER_ROLE}: AccessDenied"), finding("route-missing", "critical")]
        owned = f'{CONFIGURATION}route = [{{role = "{OWNER_ROLE}"}}]'
        self.write({"parameters/cluster.toml": owned, "address": "10.0.3.5", "doctor": doctor(*waits)})
        told = self.boot()
        self.assertEqual((told["Status"], told["UniqueId"]), ("SUCCESS", "witness"))
        self.assertIn(OWNER_ROLE, told["Data"])
        self.assertNotIn("create-tags", self.read("calls"))
        self.write({"doctor": doctor(*waits, finding("not-permitted", "critical", subject="StopInstances"))})
        self.assertIn("nothing critical: not-permitted: StopInstances", self.boot()["Reason"])

    def test_with_the_real_programs_both_gateways_get_the_one_tunnel_of_a_stack(self):
        with moto_stack.server() as aws:
            parameters = GOOD | moto_stack.surroundings(aws.url, GOOD["VpcNetwork"]) | OWNED | {"Router2": ""}
            made = moto_stack.create(aws, "real", parameters)
        pki = self.world / "pki"
        issue = [f"pki issue {who}" for who in ("node/1", "node/2", "viewer/boot")]
        for command in ["pki init --cluster real", *issue, "tunnels secret pki/tunnel-1.psk"]:
            programs.run(f"arbiterctl {command}", cwd=self.world)
        for node in ("gateway-1", "gateway-2"):
            [secondary] = made["nodes"][node]["secondary"]
            self.setUp()
            self.settings["STACK"] = "real"
            shutil.copytree(pki, self.world / "parameters", dirs_exist_ok=True)
            self.write({"parameters/cluster.toml": made["configuration"], "address": made["nodes"][node]["private"]})
            told = self.boot(programs.FOLDER)
            self.assertEqual((told["Reason"], told["UniqueId"]), ("no problem", node))
            connection = self.read("installed/gateway/etc/swanctl/conf.d/site.conf")
            for line in [f"local_addrs = {secondary}", f"id = {made['outputs']['TunnelAddress']}", "start_action = none"]:
                self.assertIn(f" {line}\n", connection)
            self.assertIn("group = arbiter", self.read("installed/route-arbiter.conf"))
            self.assertEqual(tomllib.loads(self.read("cluster.toml"))["node"][2]["interface"], made["nodes"]["witness"]["interface"])
            self.assertTrue(tomllib.loads(self.read("cluster.toml"))["node"][2]["remediate"])
        self.assertNotIn("interface", tomllib.loads(made["configuration"])["node"][2], "an older package would refuse it")

    def test_without_a_step_before_the_stack_the_nodes_make_their_keys_once(self):
        with moto_stack.server() as aws:
            made = moto_stack.create(aws, "keyless", GOOD | moto_stack.surroundings(aws.url, GOOD["VpcNetwork"]) | {"Router2": ""})
        self.settings["STACK"] = "keyless"
        shutil.rmtree(self.world / "parameters")
        self.write({"parameters/cluster.toml": made["configuration"], "parameters/kms-key.public": "arn:of-the-key"})

        def boot(node: str) -> str:
            self.write({"address": made["nodes"][node]["private"]})
            return self.boot(programs.FOLDER)["Reason"]

        for node in ("witness", "gateway-1"):
            self.assertIn(".public, which the first boot of another node writes", boot(node))
        self.assertEqual(boot("gateway-2"), "no problem")
        stored = {it.name: it.read_text() for it in (self.world / "parameters").iterdir()}

        self.assertEqual(boot("gateway-1"), "no problem")
        self.assertEqual({it.name: it.read_text() for it in (self.world / "parameters").iterdir()}, stored)
        self.assertIn(stored["tunnel-1.psk"].strip(), self.read("installed/gateway/etc/swanctl/conf.d/site-secret.conf"))
        self.assertEqual(list(tomllib.loads(self.read("cluster.toml"))["tls"]), ["folder"])
        self.assertNotIn("PRIVATE KEY", self.read("log") + stored["node-1.public"] + stored["admin.public"])

        puts = re.findall(r"put-parameter .*/keyless/(\S+) --value \S+(.*)", self.read("calls"))
        secrets = {name: options for name, options in puts if not name.endswith(".public")}
        names = ["admin.identity", "node-1.identity", "node-2.identity", "node-3.identity", "tunnel-1.psk"]
        self.assertEqual(secrets, dict.fromkeys(names, " --key-id arn:of-the-key"))

        # As in the middle of `arbiter-stack encrypt`.
        for name in names:
            (self.world / "parameters" / name).rename(self.world / "parameters" / f"{name}.copy")
        self.assertEqual(boot("gateway-1"), "no problem")
        self.assertEqual([name for name in names if (self.world / "parameters" / name).exists()], [])
        self.assertIn(stored["tunnel-1.psk"].strip(), self.read("installed/gateway/etc/swanctl/conf.d/site-secret.conf"))

    def test_with_an_older_template_a_gateway_stores_its_key_as_before(self):
        (self.world / "parameters/tunnel-1.psk").unlink()
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertRegex(self.read("calls"), r"put-parameter .*/vpn/tunnel-1.psk --value \S+\n")

    def test_a_new_instance_takes_the_mode_of_its_cluster(self):
        self.write({"parameters/cluster.toml": f'{CONFIGURATION}[cluster]\nmode = "observe"\n'})
        for answer, mode in [({"kind": "error"}, "observe"), ({"mode": "observe"}, "observe"), ({"mode": "act"}, "act")]:
            self.write({"status": json.dumps(answer)})
            self.assertEqual(self.boot()["Status"], "SUCCESS")
            self.assertEqual(tomllib.loads(self.read("cluster.toml"))["cluster"]["mode"], mode)

    def test_a_gateway_that_can_not_inject_its_probes_fails_its_boot_and_its_trial(self):
        tunnel = 'tunnel = [{path = "tunnel-1", peer = "52.50.130.77", secret = "tunnel-1.psk"}]'
        self.write({"parameters/cluster.toml": f"{CONFIGURATION}{tunnel}\n#if-known [forwarded_probes]\n"})
        self.assertEqual(self.boot()["Status"], "SUCCESS")

        self.write({"inject-says": "inject.sh: 14: tc: not found\n"})
        self.assertIn("forwarded probes: error: inject.sh: 14: tc: not found", self.boot()["Reason"])

        self.settings["TRIAL"] = "trial-1"
        shutil.copy(HERE / "simulated.sh", self.world / "programs" / "systemd-run")
        self.boot()
        self.assertIn("tc: not found", json.loads(self.read("events"))[-1]["message"])

    def test_a_new_gateway_gets_the_password_of_bgp(self):
        self.write({"parameters/bgp.psk": "the text of bgp.psk\n"})
        self.assertEqual(self.boot()["Status"], "SUCCESS")
        self.assertIn("640 root /etc/arbiter/bgp.psk", self.read("files"))
        self.assertNotIn("the text of", self.read("log"))

    def test_a_package_in_a_bucket_is_installed_too(self):
        self.settings["PACKAGE"] = "s3://releases/a.deb"
        self.assertEqual(self.boot()["Status"], "SUCCESS")

    def test_tunnels_that_wait_for_their_routers_are_no_failure(self):
        self.write({"doctor": doctor(finding("no-better-path", "critical"), finding("observing", "info"))})
        told = self.boot()
        self.assertEqual((told["Status"], told["Data"]), ("SUCCESS", "no-better-path: private-1: it is so (since noon)"))

    def test_routes_that_wait_for_the_tunnels_are_no_failure(self):
        self.write({"doctor": doctor(finding("route-missing", "critical"), finding("traffic-stopped", "critical"))})
        self.assertEqual(self.boot()["Status"], "SUCCESS")

    def test_each_mistake_ends_in_one_clear_line(self):
        secret = "An error occurred (ParameterNotFound) when calling the GetParameter operation:"
        overlap = "/etc/arbiter/cluster.toml:34:18: error: tunnel.peer_networks: `172.16.4.0/24` overlaps `172.16.0.0/16`\n  help: x"
        needs = " route-arbiter : Depends: libc6 (>= 2.38) but 2.36-9 is to be installed"
        no_quorum = json.dumps({"kind": "error", "error": "`doctor`: no node could be reached"})
        url, log = "https://example.org/a.deb", "/route-arbiter/vpn"
        for files, reason in [
            ({"os-release": 'ID=fedora\nPRETTY_NAME="Fedora 42"\n'}, "checking the image: error: this is Fedora 42. Take Debian"),
            ({"package": None}, f"downloading {url}: curl: (22) The requested URL returned error: 404"),
            ({"package": "other"}, f"checking {url}: error: its SHA-256 is {hashlib.sha256(b'other').hexdigest()}, not "),
            ({"architecture": "arm64"}, f"checking {url}: error: it is for arm64, but this instance is amd64"),
            ({"apt-says": f"Unmet dependencies:\n{needs}\nE: Held packages."}, f"installing {url}: {needs.strip()}"),
            ({"parameters/cluster.toml": None}, f"reading the SSM parameter {log}/cluster.toml, which the stack writes: {secret}"),
            ({"parameters/cluster.toml": CONFIGURATION.replace("10.0.1.5", "10.0.1.6")}, "looking for this host in cluster.toml: error: "),
            ({"parameters/node-1.key": None}, f"{log}/node-1.key, which `arbiterctl pki publish vpn` writes: {secret}"),
            ({"check-says": overlap}, f"checking the configuration: {overlap.splitlines()[0]}"),
            ({"doctor": no_quorum}, "nothing critical: `doctor`: no node could be reached"),
            ({"doctor": doctor(finding("not-permitted", "critical"))}, "nothing critical: not-permitted: private-1: it is so"),
        ]:
            with self.subTest(reason=reason):
                self.setUp()
                self.write({name: text for name, text in files.items() if text is not None})
                for name in (name for name, text in files.items() if text is None):
                    (self.world / name).unlink()
                told = self.boot()
                self.assertEqual(told["Status"], "FAILURE")
                self.assertIn(reason, told["Reason"])
                self.assertNotIn("\n", told["Reason"])


if __name__ == "__main__":
    unittest.main()
