"""The data centre of `production.py`: one network with the routers, and a host on it that learns the tunnels only by OSPF."""

import json
import subprocess
from pathlib import Path

import systems
from systems import on, run

HOST = "data-centre"
SERVER = "10.10.3.10"
OWN = "10.10.1.254"

# The far end of a line that the VPC has before it has tunnels.
OLD_LINE = "169.254.9.2"

# FRR with its defaults.
OSPF = "router ospf\n network 10.10.1.0/24 area 0\n"

# The metric of a router without a session.
LAST_RESORT = 10_000

# Ages of an announcement. It arrives with 1, and no newer one is accepted for a second (MinLSArrival, RFC 2328). The oldest is withdrawn.
SETTLED_AGE, MAX_AGE = 3, 3_600

# The pings that have come through each router, which is known by its hardware address. On the old line, answers count too.
COUNTERS = """
table ip answers {{
    counter router-1 {{}}
    counter router-2 {{}}
    counter old-line {{}}
    chain leaving {{
        type filter hook postrouting priority mangle;
        oifname old-line ip daddr {source} counter name old-line
    }}
    chain arriving {{
        type filter hook prerouting priority mangle;
        iifname old-line ip saddr {source} counter name old-line
        ether saddr 02:00:00:00:00:01 ip saddr {source} icmp type echo-request counter name router-1
        ether saddr 02:00:00:00:00:02 ip saddr {source} icmp type echo-request counter name router-2
    }}
}}
"""


class DataCentre:
    def __init__(self, folder: Path, source: str):
        """`source`: the host whose pings are counted."""
        systems.add_host(HOST)
        on(HOST, "ip", "address", "add", f"{SERVER}/32", "dev", "lo")
        on(HOST, "ip", "link", "add", "lan", "address", "02:00:00:00:00:fe", "type", "bridge")
        on(HOST, "ip", "address", "add", f"{OWN}/24", "dev", "lan")
        # A bridge without a port has no carrier, and OSPF would begin its wait of 40 s only with the first router.
        on(HOST, "ip", "link", "add", "port", "master", "lan", "up", "type", "veth", "peer", "name", "unused")
        for link in ("unused", "lan"):
            on(HOST, "ip", "link", "set", link, "up")
        on(HOST, "nft", COUNTERS.format(source=source))
        for place in ("/run/frr", "/var/tmp/frr"):
            Path(place).mkdir(exist_ok=True)
            run("mount", "-t", "tmpfs", "-o", "mode=777", "none", place)
        Path("/run/frr/frr.conf").write_text(OSPF)
        self.log = folder / "frr.log"
        self.programs = [self.start("zebra", "/dev/null")]
        systems.until(30, Path("/run/frr/zserv.api").exists)
        self.programs.append(self.start("ospfd", "/run/frr/frr.conf"))
        with open(self.log, "a") as log:
            self.programs.append(subprocess.Popen(["ip", "-n", HOST, "-4", "-ts", "monitor", "route"], stdout=log))

    def start(self, program: str, config: str) -> subprocess.Popen:
        words = ["nsenter", f"--net=/run/netns/{HOST}", f"/usr/lib/frr/{program}", "--log", "stdout", "-P", "0", "-f", config]
        with open(self.log, "a") as log:
            return subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def connect(self, router: str, number: int):
        """Plugs a router in, and tells it where the site's other hosts are."""
        end = ["name", "lan", "address", f"02:00:00:00:00:0{number}", "netns", router]
        run("ip", "link", "add", router, "netns", HOST, "type", "veth", "peer", *end)
        on(HOST, "ip", "link", "set", router, "master", "lan", "up")
        on(router, "ip", "address", "add", f"10.10.1.{number}/24", "dev", "lan")
        on(router, "ip", "link", "set", "lan", "up")
        on(router, "ip", "route", "add", SERVER, "via", OWN)

    def connect_old_line(self):
        """Its route is wider than the one that the routers will announce."""
        run("ip", "link", "add", "old-line", "up", "type", "veth", "peer", "name", "old-line", "netns", HOST)
        run("ip", "address", "add", "169.254.9.1/30", "dev", "old-line")
        on(HOST, "ip", "address", "add", f"{OLD_LINE}/30", "dev", "old-line")
        on(HOST, "ip", "link", "set", "old-line", "up")
        on(HOST, "ip", "route", "add", "172.16.0.0/12", "via", "169.254.9.1")

    def way_back(self, host: str) -> str:
        """The router to which the answers for this host go."""
        return "router-" + on(HOST, "ip", "route", "get", host).partition(" via 10.10.1.")[2][:1]

    def settled_ways(self) -> int:
        """How many routers announce a working tunnel, and have done so for long enough that OSPF accepts their next update."""
        shown = on(HOST, "vtysh", "-d", "ospfd", "-c", "show ip ospf database external json")
        announced = json.loads(shown)["asExternalLinkStates"]
        working = [it for it in announced if it["metric"] < LAST_RESORT and it["lsaAge"] < MAX_AGE]
        unsettled = {it["advertisingRouter"] for it in working if it["lsaAge"] < SETTLED_AGE}
        return len({it["advertisingRouter"] for it in working} & (self.adjacent_routers() - unsettled))

    def adjacent_routers(self) -> set[str]:
        """Only their announcements count. That of a stopped router can stay in the database for an hour."""
        shown = on(HOST, "vtysh", "-d", "ospfd", "-c", "show ip ospf neighbor json")
        neighbors = json.loads(shown).get("neighbors", {})
        return {router for router, links in neighbors.items() if any(link["converged"] == "Full" for link in links)}

    def switch_off(self):
        for program in self.programs:
            program.kill()
            program.wait()
