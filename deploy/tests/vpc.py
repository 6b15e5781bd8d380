"""The VPC of `production.py`: packets and machines do what the simulated EC2 shows, a moment later."""

import base64
import os
import signal
import socket
import threading
import time
import traceback

import simulated_ec2
import systems
from data_centre import OLD_LINE
from systems import run

NETWORK = "172.16.0.0/16"

# A host in a private subnet, and the subnet from which the witness probes.
PRIVATE, PROBE_NETWORK = "172.16.10.10", "172.16.255.0/28"

# The subnet of that host.
PRIVATE_NETWORK = "172.16.10.0/24"

# The kernel's table for these two subnets.
TABLE = "1000"

# The internet gateway keeps no connections, so an address that moves takes them along.
TRANSLATION = """
table ip elastic
flush table ip elastic
table ip elastic {{
    chain inward {{
        type filter hook prerouting priority raw;
{inward}
    }}
    chain outward {{
        type filter hook postrouting priority srcnat;
{outward}
    }}
}}
"""


class Vpc:
    def __init__(self, table: str, new_system):
        """`table`: the route table of the private subnets. `new_system` switches on a system with a name and a disk."""
        self.table, self.new_system = table, new_system
        # Gives a system that boots its address.
        self.connect = systems.System.wait_and_connect
        # Changes a system before its user data runs.
        self.prepare = lambda system: None
        self.routes, self.applied, self.addresses, self.ended = {}, None, {}, threading.Event()
        for subnet in ("private-1", "probe"):
            run("ip", "rule", "add", "iif", subnet, "lookup", TABLE)
        self.start(self.follow)

    def start(self, work, *words):
        def guarded():
            try:
                work(*words)
            except Exception:  # whatever it is, the test can't go on without its VPC
                if not self.ended.is_set():
                    traceback.print_exc()
                    os.kill(os.getpid(), signal.SIGTERM)

        threading.Thread(target=guarded, daemon=True).start()

    def follow(self):
        ec2 = simulated_ec2.backend()
        while not self.ended.wait(0.05):
            self.follow_routes([it for it in ec2.route_tables[self.table].routes if not it.local])
            self.follow_addresses({it.private_ip_address: it.public_ip for it in ec2.addresses if it.eni})
            for instance in [it.instance for it in list(ec2.enis.values())]:
                if instance and instance.id not in simulated_ec2.powered and instance.image_id != simulated_ec2.BAD_IMAGE:
                    simulated_ec2.powered.add(instance.id)
                    self.start(self.machine, instance)

    def follow_routes(self, listed: list):
        """A route to an interface without a machine drops its packets. The kernel would remove it with its link."""
        routes = {it.destination_cidr_block: it.interface.private_ip_address if it.interface else OLD_LINE for it in listed}
        links = socket.if_nameindex()
        for destination in self.routes.keys() - routes.keys():
            run("ip", "route", "flush", destination, "table", TABLE)
        if (routes, links) != self.applied:
            self.applied = routes, links
            for destination, target in routes.items():
                if run("ip", "route", "show", "match", target):
                    run("ip", "route", "replace", destination, "via", target, "table", TABLE)
                else:
                    self.applied = None
                run("ip", "route", "replace", "blackhole", destination, "metric", "1", "table", TABLE)
        self.routes = routes

    def follow_addresses(self, addresses: dict):
        if addresses != self.addresses:
            inward = "\n".join(f"ip daddr {public} ip daddr set {private}" for private, public in addresses.items())
            outward = "\n".join(f"ip saddr {private} ip daddr != {NETWORK} ip saddr set {public}" for private, public in addresses.items())
            run("nft", TRANSLATION.format(inward=inward, outward=outward))
            self.addresses = addresses

    def machine(self, instance):
        """The life of an instance. Its container would end with this thread."""
        name = systems.until(30, lambda: [it["value"] for it in instance.get_tags() if it["key"] == "Name"])[0].split()[-1]
        system = self.new_system(name, instance.id)
        self.connect(system, instance.private_ip)
        # A spare instance shares its subnet with a node.
        run("ip", "route", "add", instance.private_ip, "dev", name)
        self.prepare(system)
        if instance.user_data:
            system.write("srv/user-data", base64.b64decode(str(instance.user_data)).decode()).chmod(0o700)
            system.inside("systemd-run", "--quiet", "--unit=user-data", "/srv/user-data")
        probes = False
        while instance.state != "shutting-down":
            time.sleep(0.1)
            if probes != (1 in instance.nics):
                probes = not probes
                self.plug_probe(name, probes)
        system.shut_down()
        if probes:
            self.plug_probe(name, False)
        system.unplug()
        system.erase()
        simulated_ec2.end(instance)

    def plug_probe(self, host: str, attached: bool):
        if attached:
            run("ip", "link", "add", "probe", "up", "type", "veth", "peer", "name", "eth1", "netns", host)
            run("ip", "address", "add", PROBE_NETWORK.replace(".0/", ".1/"), "dev", "probe")
        else:
            run("ip", "link", "delete", "probe")
