"""What the steps of `production.py` work with: AWS, the data centre, an operator, and a private host that pings."""

import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import time
import types
from pathlib import Path

import moto_stack
import simulated_aws
import systems
from data_centre import SERVER, DataCentre
from simulated_ec2 import DOMAIN, REGION
from systems import on, run, until
from vpc import NETWORK, PRIVATE, Vpc

DATA_CENTRE = "10.10.0.0/16"
ROUTERS = {"router-1": "52.50.130.77", "router-2": "52.51.34.140"}
OPERATOR = "198.51.100.7"

# Only the operator calls it. For the nodes, SSM does.
KMS = f"kms.{REGION}.{DOMAIN}"


def expect(what: str, found, wanted) -> bool:
    if found != wanted:
        raise RuntimeError(f"{what}: {found}, and not {wanted}")
    return True


class Installation:
    def __init__(self, image: Path, programs: Path, folder: Path):
        self.image, self.programs, self.folder = image, programs, folder
        self.systems, self.nodes, self.notes = {}, {}, []
        # Also the systems that others have replaced.
        self.ever = []
        # A user's TCP connection, which must outlast the steps.
        self.connection = None
        systems.begin()
        self.aws = simulated_aws.Aws(systems.AWS, folder, image / "mirror")
        self.userland = not systems.has_xfrm_interfaces()
        for host, address in (("operator", OPERATOR), ("private-1", PRIVATE)):
            systems.add_host(host)
            systems.connect(host, address)
        self.data_centre = DataCentre(folder, PRIVATE)
        # The operator's programs run on this machine.
        (folder / "hosts").write_text(f"127.0.0.1 localhost\n{systems.AWS} {KMS} {' '.join(self.aws.names())}\n")
        run("mount", "--bind", str(folder / "hosts"), "/etc/hosts")
        self.environment = {
            "PATH": f"{folder}/package/usr/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "AWS_REGION": simulated_aws.REGION,
            "AWS_ACCESS_KEY_ID": "of-the-test",
            "AWS_SECRET_ACCESS_KEY": "of-the-test",
            "AWS_CA_BUNDLE": str(self.aws.certificate),
            "SSL_CERT_FILE": str(self.aws.certificate),
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        for name in ("deploy", "scripts"):
            (folder / name).symlink_to(systems.REPOSITORY / name)
        self.ec2 = self.aws.services.resources.ec2
        self.parameters = moto_stack.surroundings(self.aws.services.url, NETWORK)
        self.table = self.parameters["RouteTable1"]
        self.vpc = Vpc(self.table, self.system)

    def operator(self, command: str, **more) -> str:
        return on("operator", *command.split(), cwd=self.folder, env=self.environment, **more)

    def follow(self, heading: str, *changes: str) -> str:
        """Runs the first block of commands under a heading of docs/deploying.md, with changes as in scripts/internal/manual.bash."""
        words = ("bash", "-euc", 'source scripts/internal/manual.bash; step docs/deploying.md "$1" 1 "${@:2}"', "-", heading, *changes)
        commands = run(*words, cwd=systems.REPOSITORY)
        return on("operator", "bash", "-euo", "pipefail", "-c", commands, cwd=self.folder, env=self.environment)

    def answer(self, command: str) -> dict:
        # With 3, the answer contains a problem.
        return json.loads(self.operator(f"arbiterctl {command} -o json", good=(0, 3)))

    def system(self, name: str, disk: str = "systems", before_boot=None) -> systems.System:
        made = systems.System(name, self.image, self.folder / disk, self.userland)
        made.find_aws(self.aws.names(), self.aws.certificate)
        if before_boot:
            before_boot(made)
        self.systems[name] = made
        self.ever.append(made)
        made.switch_on()
        return made

    def booted(self, name: str) -> systems.System:
        until(systems.BOOT_S, lambda: on(name, "ip", "route", "show", "default"))
        return self.systems[name]

    def routes(self) -> list:
        return self.ec2.describe_route_tables(RouteTableIds=[self.table])["RouteTables"][0]["Routes"]

    def probes(self) -> dict:
        return {it["id"]: it["state"] for it in self.answer("probes")["probes"]}

    def all_is_at_home(self):
        until(180, lambda: self.way() == "router-1" and self.data_centre.way_back(PRIVATE) == "router-1")
        until(60, lambda: self.data_centre.settled_ways() == len(ROUTERS))
        until(180, lambda: self.target() == self.nodes["gateway-1"]["private"])

    def bring_home(self):
        """By itself, the route would wait longer after each failure."""
        until(120, lambda: all(path["verdict"] == "up" for route in self.answer("routes")["routes"] for path in route["paths"]))
        self.operator("arbiterctl switchover private-1 tunnel-1 --yes --wait")
        self.all_is_at_home()

    def way(self) -> str:
        """Pings the data centre from the private host, and returns the router through which the packet came."""

        def counted() -> dict:
            return {router: systems.counted(router, "data-centre") for router in (*ROUTERS, "old-line")}

        before = counted()
        on("private-1", "ping", "-c", "1", "-W", "1", SERVER)
        return " and ".join(router for router, packets in counted().items() if packets > before[router])

    @contextlib.contextmanager
    def packets(self):
        """Sends packets from the private host while the block runs. Yields an object that then has the results."""
        seen = types.SimpleNamespace()
        ping = ["nsenter", "--net=/run/netns/private-1", "ping", "-D", "-i", "0.01", SERVER]
        # Not into a pipe: ping would stop sending when nobody reads.
        with open(self.folder / "packets", "w") as output:
            stream = subprocess.Popen(ping, stdin=subprocess.DEVNULL, stdout=output)

        def answered_from_now_on():
            """Only losses between two answers are counted."""
            with open(self.folder / "packets") as file:
                file.seek(0, os.SEEK_END)
                until(30, lambda: " bytes from " in file.read())

        try:
            answered_from_now_on()
            yield seen
            answered_from_now_on()
        finally:
            stream.send_signal(signal.SIGINT)
            stream.wait()
        said = (self.folder / "packets").read_text()
        answers = re.findall(r"^\[([0-9.]+)\] .* bytes from .* icmp_seq=([0-9]+) ", said, re.MULTILINE)
        times = [float(at) for at, _ in answers]
        seen.gap = max(later - earlier for earlier, later in itertools.pairwise(times))
        numbers = {int(number) for _, number in answers}
        seen.lost_at = [time.strftime("%T", time.localtime(float(at))) for at, it in answers[:-1] if (int(it) + 1) % 65536 not in numbers]
        # What was sent after the last answer was still on its way. The number is one of 16 bits.
        seen.lost = (int(answers[-1][1]) - int(answers[0][1]) + 1 - len(answers)) % 65536
        seen.sent = len(answers) + seen.lost

    @contextlib.contextmanager
    def no_loss(self):
        with self.packets() as seen:
            yield
        self.notes.append(f"{seen.lost} of {seen.sent} packets were lost")
        if seen.lost:
            raise RuntimeError(f"packets were lost at {seen.lost_at[:10]}, and the longest gap was {seen.gap:.2f} s")

    @contextlib.contextmanager
    def no_loss_in_the_tunnels(self):
        """The old line must not hide a loss."""
        before = systems.counted("old-line", "data-centre")
        with self.no_loss():
            yield
        if strays := systems.counted("old-line", "data-centre") - before:
            raise RuntimeError(f"{strays} packets took the old line")

    def target(self) -> str:
        """The private address of the gateway to which the private host's route points."""
        return self.vpc.routes.get(DATA_CENTRE, "")

    def logs(self) -> str:
        """The last lines of what ran on each system."""
        said = [str(it) for stack in self.aws.services.stacks.values() for it in stack.events if it["ResourceStatusReason"]]
        for system in self.ever:
            files = [system.root.parent / "console", system.root / "var/log/route-arbiter-boot.log"]
            texts = {file.name: file.read_text(errors="replace") for file in files if file.exists()}
            try:
                texts["journal"] = system.journal()
            except RuntimeError as error:
                texts["journal"] = str(error)
            said += [f"== {system.name}: {name}\n" + "\n".join(text.splitlines()[-60:]) for name, text in texts.items()]
        return "\n".join([*said, "== FRR", self.data_centre.log.read_text()[-4_000:]])
