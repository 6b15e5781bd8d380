"""Takes the steps of docs/deploying.md. `scripts/production-test` starts this, and says what is real here.

    python deploy/tests/production.py [--json] [--bench] IMAGE PROGRAMS

IMAGE is the folder with the Debian of the instances and its mirror. PROGRAMS has `arbiterd` and `arbiterctl`.
"""

import contextlib
import hashlib
import itertools
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
import types
from pathlib import Path

import moto_stack
import simulated_aws
import steps
import systems
from data_centre import SERVER, DataCentre
from systems import on, run, until

URL = f"http://{systems.AWS}"
VPC = "172.16.0.0/16"
DATA_CENTRE = "10.10.0.0/16"
ROUTERS = {"router-1": "52.50.130.77", "router-2": "52.51.34.140"}
OPERATOR = "198.51.100.7"

# A host in a private subnet, and the subnet from which the witness probes.
PRIVATE, PROBE_NETWORK = "172.16.10.10", "172.16.255.0/28"

# The benchmark: so many cuts, and the longest median outage in seconds.
CUTS, OUTAGE_MAX_S = 5, 0.3


class Way:
    """The steps, in this order: each builds on those before. Their names say what they show."""

    def __init__(self, image: Path, programs: Path, folder: Path):
        self.image, self.programs, self.folder = image, programs, folder
        self.systems, self.notes = {}, []
        systems.begin()
        self.aws = simulated_aws.Aws(systems.AWS, folder, image / "mirror")
        self.userland = not systems.has_xfrm_interfaces()
        for host, address in (("operator", OPERATOR), ("private-1", PRIVATE)):
            systems.add_host(host)
            systems.connect(host, address)
        self.data_centre = DataCentre(folder, PRIVATE)
        # The operator's programs run on this machine.
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n{systems.AWS} {' '.join(self.aws.names())}\n")
        run("mount", "--bind", str(folder / "hosts"), "/etc/hosts")
        self.environment = {
            "PATH": f"{programs}:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "AWS_REGION": simulated_aws.REGION,
            "AWS_ACCESS_KEY_ID": "of-the-test",
            "AWS_SECRET_ACCESS_KEY": "of-the-test",
            "AWS_CA_BUNDLE": str(self.aws.certificate),
            "AWS_EC2_METADATA_DISABLED": "true",
            "ARBITER_CA": "pki/ca.crt",
            "ARBITER_CERTIFICATE": "pki/admin-anna.crt",
            "ARBITER_KEY": "pki/admin-anna.key",
        }

    def operator(self, command: str, **more) -> str:
        return on("operator", *command.split(), cwd=self.folder, env=self.environment, **more)

    def follow(self, heading: str, *changes: str):
        """Runs the first block of commands under a heading of docs/deploying.md, with changes as in scripts/manual.bash."""
        words = ("bash", "-euc", 'source scripts/manual.bash; step docs/deploying.md "$1" 1 "${@:2}"', "-", heading, *changes)
        commands = run(*words, cwd=systems.REPOSITORY)
        on("operator", "bash", "-euo", "pipefail", "-c", commands, cwd=self.folder, env=self.environment)

    def answer(self, command: str) -> dict:
        # With 3, the answer contains a problem.
        return json.loads(self.operator(f"arbiterctl {command} -o json", good=(0, 3)))

    def system(self, name: str) -> systems.System:
        made = systems.System(name, self.image, self.folder / "systems", self.userland)
        made.find_aws(self.aws.names(), self.aws.certificate)
        self.systems[name] = made
        made.switch_on()
        return made

    def package_and_secrets_are_in_aws(self):
        # Programs without symbols are a third as large.
        (self.folder / "bin").mkdir()
        run("install", "--strip", "-t", f"{self.folder}/bin", f"{self.programs}/arbiterd", f"{self.programs}/arbiterctl")
        make = ["scripts/package", "--built", "--bin-dir", f"{self.folder}/bin", "--out", str(self.folder)]
        package = run(*make, cwd=systems.REPOSITORY, env=os.environ | {"DPKG_DEB_COMPRESSOR_TYPE": "none"}).strip()
        self.sha256 = hashlib.sha256(Path(package).read_bytes()).hexdigest()
        self.operator(f"aws s3 mb s3://{simulated_aws.BUCKET}")
        self.operator(f"aws s3 cp --no-progress {package} s3://{simulated_aws.BUCKET}/route-arbiter.deb")
        self.follow("1. Secrets")

    def routes(self) -> list:
        return moto_stack.client("ec2", URL).describe_route_tables(RouteTableIds=[self.table])["RouteTables"][0]["Routes"]

    def stack_is_created_in_a_vpc_that_has_a_route_to_the_data_centre(self):
        parameters = moto_stack.surroundings(URL, VPC) | {
            "DataCentreNetwork": DATA_CENTRE,
            "DataCentreHost": SERVER,
            "ProbeNetwork": PROBE_NETWORK,
            "Router1": ROUTERS["router-1"],
            "Router2": ROUTERS["router-2"],
            "OperatorNetwork": f"{OPERATOR}/32",
            "Package": f"s3://{simulated_aws.BUCKET}/route-arbiter.deb",
            "PackageSha256": self.sha256,
        }
        self.table, self.parameters = parameters["RouteTable1"], parameters
        ec2 = moto_stack.client("ec2", URL)
        gateway = ec2.create_vpn_gateway(Type="ipsec.1")["VpnGateway"]["VpnGatewayId"]
        ec2.attach_vpn_gateway(VpcId=parameters["Vpc"], VpnGatewayId=gateway)
        ec2.create_route(RouteTableId=self.table, DestinationCidrBlock="10.0.0.0/8", GatewayId=gateway)
        self.routes_before = self.routes()
        made = moto_stack.create(URL, "vpn", parameters, simulated_aws.SIGNAL_URL)
        self.nodes, self.ids = made["nodes"], made["resources"]
        self.environment["ARBITER_ENDPOINT"] = ",".join(f"{node['public']}:7400" for node in self.nodes.values())
        systems.translate({node["private"]: node["public"] for node in self.nodes.values()}, VPC)
        if self.userland:
            ssm, name = moto_stack.client("ssm", URL), "/route-arbiter/vpn/cluster.toml"
            text = ssm.get_parameter(Name=name)["Parameter"]["Value"].replace("[[tunnel]]\n", "[[tunnel]]\npolicy_based = true\n")
            ssm.put_parameter(Name=name, Value=text, Overwrite=True)
            self.notes.append("this kernel has no xfrm interfaces: cluster.toml got `policy_based = true`")

    def instances_run_their_user_data(self):
        for name in self.nodes:
            self.system(name)
        for name, node in self.nodes.items():
            system = self.systems[name]
            system.write("srv/user-data", node["user_data"]).chmod(0o700)
            system.wait_and_connect(node["private"])
            system.inside("systemd-run", "--quiet", "--unit=user-data", "/srv/user-data")
        # The second interface of the witness is attached while it boots.
        run("ip", "link", "add", "probe", "up", "type", "veth", "peer", "name", "eth1", "netns", "witness")
        run("ip", "address", "add", PROBE_NETWORK.replace(".0/", ".1/"), "dev", "probe")
        until(600, lambda: len(self.aws.signals) == 3 or any(it["Status"] != "SUCCESS" for it in self.aws.signals))
        for said in self.aws.signals:
            if said["Status"] != "SUCCESS":
                raise RuntimeError(said["Reason"])
        for subnet in ("private-1", "probe"):
            run("ip", "rule", "add", "iif", subnet, "lookup", "1000")

    def follow_routes(self):
        """Makes the VPC's router send the packets of the private host where its route table says."""
        present = None
        while True:
            gateway = self.target()
            if gateway != present:
                run("ip", "route", "replace", DATA_CENTRE, "via", gateway, "table", "1000")
                present = gateway
            time.sleep(0.05)

    def routers_are_configured_and_both_tunnels_come_up(self):
        self.follow("3. The routers")
        for router in ROUTERS:
            self.system(router)
        for number, (router, address) in enumerate(ROUTERS.items(), 1):
            self.systems[router].wait_and_connect(address)
            self.data_centre.connect(router, number)
            # What docs/tunnels.md says. Until then, the router refuses the tunnel.
            shutil.copytree(self.folder / "routers" / f"tunnel-{number}" / "peer-strongswan", self.systems[router].root / "srv/tunnel")
            self.systems[router].inside("apt-get", "-qy", "update")
            self.systems[router].inside("sh", "tunnel/install.sh")
            self.systems[router].inside("sh", "tunnel/install-routing.sh")
        until(90, lambda: all(path["verdict"] == "up" for route in self.answer("routes")["routes"] for path in route["paths"]))

    def route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated(self):
        # A script needs `--yes`, and `status` and `doctor` end with 3 if they have found a problem.
        for_script = ("s/mode act/& --yes/", "s/^arbiterctl (status|doctor)/& || test $? = 3/")
        self.follow("4. The routes", *for_script, "/^aws cloudformation deploy/d")
        until(30, lambda: self.answer("status")["mode"] == "act")
        if self.routes() != self.routes_before:
            raise RuntimeError(f"the table has changed: {self.routes()}")
        moto_stack.add_routes(URL, self.parameters, self.ids)
        threading.Thread(target=self.follow_routes, daemon=True).start()

    def probes(self) -> dict:
        return {it["id"]: it["state"] for it in self.answer("probes")["probes"]}

    def bfd_is_up_and_the_witness_gets_answers_through_the_route(self):
        until(90, lambda: all(self.probes()[it] == "up" for it in ("bfd-1", "bfd-2", "whole-way")))
        self.all_is_at_home()

    def all_is_at_home(self):
        until(180, lambda: self.way() == "router-1" and self.data_centre.way_back(PRIVATE) == "router-1")
        until(60, lambda: self.data_centre.settled_ways() == len(ROUTERS))
        until(180, lambda: self.target() == self.nodes["gateway-1"]["private"])

    def doctor_finds_nothing_critical(self):
        def critical() -> list:
            found = self.answer("doctor")["findings"]
            self.found = [f"{it['urgency']}: {it['code']}: {it['subject']}" for it in found if it["urgency"] != "info"]
            return [it for it in self.found if it.startswith("critical")]

        # An examination of a moment ago is not repeated.
        until(60, lambda: not critical())
        self.notes += self.found

    def way(self) -> str:
        """Pings the data centre from the private host, and returns the router through which the packet came."""

        def counted() -> dict:
            return {router: systems.counted(router, "data-centre") for router in ROUTERS}

        before = counted()
        on("private-1", "ping", "-c", "1", "-W", "1", SERVER)
        return " and ".join(router for router, packets in counted().items() if packets > before[router])

    def gateways_are_ready_for_detours(self):
        on("gateway-1", "ping", "-c", "1", "-W", "5", "169.254.74.2")
        until(60, lambda: "detour-unready" not in [alarm["code"] for alarm in self.answer("status")["alarms"]])

    @contextlib.contextmanager
    def packets(self):
        """Sends packets from the private host while the block runs. Yields an object that then has the results."""
        seen = types.SimpleNamespace()
        ping = ["nsenter", "--net=/run/netns/private-1", "ping", "-D", "-i", "0.01", SERVER]
        # Not into a pipe: ping would stop sending when nobody reads.
        with open(self.folder / "packets", "w") as output:
            stream = subprocess.Popen(ping, stdin=subprocess.DEVNULL, stdout=output)
        try:
            yield seen
        finally:
            stream.send_signal(signal.SIGINT)
            stream.wait()
        said = (self.folder / "packets").read_text()
        answers = re.findall(r"^\[([0-9.]+)\] .* bytes from .* icmp_seq=([0-9]+) ", said, re.MULTILINE)
        times = [float(at) for at, _ in answers]
        seen.gap = max(later - earlier for earlier, later in itertools.pairwise(times))
        # What was sent after the last answer was still on its way. The number is one of 16 bits.
        seen.lost = (int(answers[-1][1]) - int(answers[0][1]) + 1 - len(answers)) % 65536
        seen.sent = len(answers) + seen.lost

    def target(self) -> str:
        """The private address of the gateway to which the private host's route points."""
        return simulated_aws.routes(DATA_CENTRE)[self.table]

    def first_tunnel_is_cut_and_packets_take_the_second_one_although_ec2_refuses_changes(self):
        simulated_aws.busy.set()
        with self.packets() as seen:
            self.systems["gateway-1"].inside("systemctl", "stop", "strongswan")
            until(60, lambda: self.way() == "router-2")
        self.notes.append(f"the private host had no answer for {seen.gap:.1f} s")
        if self.target() != self.nodes["gateway-1"]["private"]:
            raise RuntimeError("the route has moved, so this was no detour")

    def route_moves_as_soon_as_ec2_accepts_changes(self):
        with self.packets() as seen:
            simulated_aws.busy.clear()
            until(60, lambda: self.target() == self.nodes["gateway-2"]["private"])
            until(10, lambda: self.way() == "router-2")
        self.notes.append(f"{seen.lost} of {seen.sent} packets were lost")

    def route_returns_to_the_repaired_tunnel(self):
        self.systems["gateway-1"].inside("systemctl", "start", "strongswan")
        self.all_is_at_home()

    def bring_home(self):
        """By itself, the route would wait longer after each failure."""
        until(120, lambda: all(path["verdict"] == "up" for route in self.answer("routes")["routes"] for path in route["paths"]))
        until(60, lambda: self.probes()["bfd-1"] == "up")
        self.operator("arbiterctl switchover private-1 tunnel-1 --yes --wait")
        self.all_is_at_home()

    def outage_of_a_cut_line(self) -> float:
        """Drops all packets of the first router. Returns the longest time without an answer, in seconds."""
        address = ROUTERS["router-1"]
        chain = f"type filter hook forward priority 0; ip saddr {address} drop; ip daddr {address} drop;"
        with self.packets() as seen:
            until(10, lambda: " bytes from " in (self.folder / "packets").read_text())
            run("nft", f"table ip cut {{ chain forward {{ {chain} }}; }}")
            until(30, lambda: self.way() == "router-2")
            until(30, lambda: self.target() == self.nodes["gateway-2"]["private"])
        run("nft", "delete table ip cut")
        self.bring_home()
        return seen.gap

    def benchmark_of_a_cut_line_there_and_back(self):
        outages = sorted(self.outage_of_a_cut_line() for _ in range(CUTS))
        said = f"median {statistics.median(outages) * 1000:.0f} ms of " + ", ".join(f"{it * 1000:.0f}" for it in outages)
        self.notes.append(said)
        if statistics.median(outages) > OUTAGE_MAX_S:
            raise RuntimeError(said)

    def gateway_that_forwards_nothing_tells_its_router(self):
        with self.packets() as seen:
            until(10, lambda: " bytes from " in (self.folder / "packets").read_text())
            on("gateway-1", "sysctl", "-qw", "net.ipv4.ip_forward=0")
            until(30, lambda: self.way() == "router-2")
        self.notes.append(f"the private host had no answer for {seen.gap:.1f} s")
        on("gateway-1", "sysctl", "-qw", "net.ipv4.ip_forward=1")
        self.bring_home()

    def broken_way_back_is_noticed(self):
        def alarms() -> set:
            return {alarm["code"] for alarm in self.answer("status")["alarms"]}

        on("data-centre", "ip", "route", "add", "blackhole", VPC)
        until(30, lambda: {"traffic-stopped", "way-back-broken"} <= alarms())
        on("data-centre", "ip", "route", "delete", "blackhole", VPC)
        until(30, lambda: "traffic-stopped" not in alarms())

    def speaker_that_hangs_is_restarted_and_no_route_moves(self):
        gateway = self.systems["gateway-1"]
        gateway.inside("systemctl", "kill", "--signal=STOP", "arbiterd-bfd")
        until(30, lambda: gateway.inside("systemctl", "show", "--value", "-p", "NRestarts", "arbiterd-bfd").strip() == "1")
        until(30, lambda: self.probes()["bfd-1"] == "up")
        if self.target() != self.nodes["gateway-1"]["private"]:
            raise RuntimeError("the route has moved")
        self.all_is_at_home()

    def reboot_of_the_gateway_loses_no_packet(self):
        with self.packets() as seen:
            self.systems["gateway-1"].reboot(self.nodes["gateway-1"]["private"])
            self.bring_home()
        self.notes.append(f"{seen.lost} of {seen.sent} packets were lost")
        if seen.lost:
            raise RuntimeError(f"the longest gap was {seen.gap:.2f} s")
        self.gateways_are_ready_for_detours()

    def nothing_is_left_in_aws(self):
        # Except the Elastic IPs: moto's CloudFormation does not release them.
        self.follow("6. Back to nothing", f"s/rtb-468f5222 rtb-4b8f522f/{self.table}/")
        left = [self.operator(f"aws {ask} --output text").strip() for ask in (
            "ssm get-parameters-by-path --path /route-arbiter --recursive --query Parameters[].Name",
            f"s3api list-objects-v2 --bucket {simulated_aws.BUCKET} --query Contents[].Key",
            f"ec2 describe-tags --filters Name=resource-id,Values={self.table} --query Tags[].Key",
            "ec2 describe-instances --filters Name=instance-state-name,Values=running --query Reservations[].Instances[].InstanceId",
        )]
        left += [str(folder) for folder in (self.folder / "pki", self.folder / "routers") if folder.exists()]
        if any(it not in ("", "None") for it in left):
            raise RuntimeError(f"left: {left}")

    def nothing_asked_the_real_metadata_service(self):
        asked = systems.counted("metadata")
        if asked:
            raise RuntimeError(f"{asked} packets were for {systems.REAL_METADATA}, and were dropped")

    def logs(self) -> str:
        """The last lines of what ran on each system."""
        said = []
        for system in self.systems.values():
            files = [system.root.parent / "console", system.root / "var/log/route-arbiter-boot.log"]
            texts = {file.name: file.read_text(errors="replace") for file in files if file.exists()}
            try:
                units = ["-u", "arbiterd", "-u", "strongswan", "-u", "bird"]
                texts["journal"] = system.inside("journalctl", "--no-pager", "-o", "cat", *units)
            except RuntimeError as error:
                texts["journal"] = str(error)
            said += [f"== {system.name}: {name}\n" + "\n".join(text.splitlines()[-40:]) for name, text in texts.items()]
        return "\n".join([*said, "== FRR", self.data_centre.log.read_text()[-2_000:]])


STEPS = [
    Way.package_and_secrets_are_in_aws,
    Way.stack_is_created_in_a_vpc_that_has_a_route_to_the_data_centre,
    Way.instances_run_their_user_data,
    Way.routers_are_configured_and_both_tunnels_come_up,
    Way.route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated,
    Way.bfd_is_up_and_the_witness_gets_answers_through_the_route,
    Way.doctor_finds_nothing_critical,
    Way.gateways_are_ready_for_detours,
    Way.first_tunnel_is_cut_and_packets_take_the_second_one_although_ec2_refuses_changes,
    Way.route_moves_as_soon_as_ec2_accepts_changes,
    Way.route_returns_to_the_repaired_tunnel,
    Way.benchmark_of_a_cut_line_there_and_back,
    Way.gateway_that_forwards_nothing_tells_its_router,
    Way.broken_way_back_is_noticed,
    Way.speaker_that_hangs_is_restarted_and_no_route_moves,
    Way.reboot_of_the_gateway_loses_no_packet,
    Way.nothing_is_left_in_aws,
    Way.nothing_asked_the_real_metadata_service,
]


def main() -> int:
    words = sys.argv[1:]
    as_json, bench = "--json" in words, "--bench" in words
    if len(words) != 2 + as_json + bench:
        sys.exit(__doc__)
    image, programs = (Path(word).resolve() for word in words[-2:])
    # In memory: the systems and all keys end with this process.
    folder = image.parent / "production"
    folder.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=700", "none", str(folder))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    way = Way(image, programs, folder)
    try:
        results = steps.take_all(way, [it for it in STEPS if bench or not it.__name__.startswith("benchmark")])
    finally:
        for system in (*way.systems.values(), way.data_centre):
            system.switch_off()
    ok = all(result["result"] == "ok" for result in results)
    if as_json:
        print(json.dumps({"ok": ok, "steps": results}, separators=(",", ":")))
    return 0 if ok else 1


if __name__ == "__main__":
    sys.exit(main())
