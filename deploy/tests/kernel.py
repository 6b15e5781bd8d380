"""Tests a cluster on Debian's kernel. `scripts/kernel-test` starts this in its virtual machine.

    python deploy/tests/kernel.py FORM...

It installs units and a user, so it runs nowhere else.
"""

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import kernel_forms
import steps
import systems
from kernel_cluster import FAILBACK_AFTER_S, PROGRAMS, Cluster
from kernel_hosts import SIDES, SITE, SITE_HOST, Side, Vpc, ask_ec2, eventually, make_hosts
from systems import run, until

# Where the virtual machine has the files of the test.
IN_THE_MACHINE = Path("/srv/test")

PING_EVERY_MS = 10

# The most that a cut tunnel may cost.
CUT_COSTS_MS = 300

# The core router ignores a change of a route within this time after the last one (MinLSArrival, RFC 2328). A cut so soon after a failback
# loses the answers for 2 s, until OSPF repeats the change: see "Put the routers on a common network" in docs/tunnels.md.
OSPF_IGNORES_S = 1

# The MTU of a narrow hop, and how soon a route must leave one that is a black hole.
NARROW_BYTES = 1300
BLACK_HOLE_LEFT_S = 10

SERVER = """
import socket
server = socket.create_server(("", 8080))
while True:
    server.accept()[0].close()
"""


class Installation:
    def __init__(self, name: str, form: kernel_forms.Rendered | kernel_forms.Vti) -> None:
        self.form = form
        self.notes: list[str] = []
        folder = Path("/srv") / name
        folder.mkdir()
        self.hosts = make_hosts(folder)
        self.vpc = Vpc(PROGRAMS, folder)
        self.cluster = Cluster(folder, form.configuration())

    def path(self, name: str) -> Any:
        [first, *_] = self.cluster.ask("routes")["routes"]
        return next(path for path in first["paths"] if path["id"] == name)

    def alarms(self) -> list[str]:
        """The codes of all alarms that need attention."""
        return [alarm["code"] for alarm in self.cluster.ask("status")["alarms"] if alarm["urgency"] != "info"]

    def ping(self, host: str, target: str) -> str:
        source = f"-I {SITE_HOST}" if host == "site" else ""
        return self.hosts[host].run(f"ping -c 1 -W 1 {source} {target}")

    def is_at_rest(self) -> bool:
        status = self.cluster.ask("status")
        # The test itself causes one failover after the other.
        if alarms := [alarm for alarm in status["alarms"] if alarm["urgency"] != "info" and alarm["code"] != "flapping"]:
            raise RuntimeError(json.dumps(alarms))
        is_home = self.vpc.targets == {1: 1, 2: 2}
        return status["traffic"]["right"] and is_home and all(self.ping(f"private-{side.number}", SITE_HOST) for side in SIDES)

    def comes_to_rest(self) -> None:
        eventually(45, self.is_at_rest)
        if self.form.bfd:
            eventually(10, lambda: kernel_forms.answers_are_home(self.hosts["site"]))
            time.sleep(OSPF_IGNORES_S)

    @contextmanager
    def pings(self, limit_ms: int) -> Iterator[None]:
        """The first subnet pings the site for three seconds, and may lose the pings of so many milliseconds."""
        command = f"exec ping -q -i {PING_EVERY_MS / 1000} -c {3000 // PING_EVERY_MS} -W 1 {SITE_HOST}"
        sent_before = self.echoes_sent()
        with subprocess.Popen(self.hosts["private-1"].shell(command), text=True, stdout=subprocess.PIPE) as ping:
            until(10, lambda: self.echoes_sent() > sent_before)
            yield
            said, _ = ping.communicate()

        [(sent, received, time_ms)] = re.findall(r"(\d+) packets transmitted, (\d+) received.* time (\d+)ms", said)
        lost_ms = (int(sent) - int(received)) * int(time_ms) // int(sent)
        self.notes.append(f"{int(sent) - int(received)} of {sent} pings were lost: about {lost_ms} ms")
        expect(lost_ms <= limit_ms, f"at most {limit_ms} ms are lost")

    def echoes_sent(self) -> int:
        lines = Path(f"/proc/{self.hosts['private-1'].pid()}/net/snmp").read_text().splitlines()
        names, values = (line.split() for line in lines if line.startswith("Icmp:"))
        return int(values[names.index("OutEchos")])

    def logs(self) -> str:
        said = [self.cluster.logs()]
        for host in self.hosts.values():
            for log in host.folder.glob("*.log"):
                said += [f"== {host.name}: {log.name}", *log.read_text().splitlines()[-8:]]
            if host.programs:
                state = "ip rule; ip -4 route show table all | grep -v 'table local'; grep -vw 0 /proc/net/xfrm_stat || true"
                said += [f"== {host.name}", host.run(state)]
        return "\n".join(said)

    def end(self) -> None:
        self.cluster.end()
        for host in self.hosts.values():
            host.switch_off()
        self.vpc.end()


def expect(holds: object, what: str) -> None:
    if not holds:
        raise RuntimeError(f"expected that {what}")


def cut_first_line() -> None:
    router = SIDES[0].router
    run("nft", f"add rule ip internet faults ip saddr {router} drop; add rule ip internet faults ip daddr {router} drop")


def repair_lines() -> None:
    run("nft", "flush chain ip internet faults")


def tunnels_come_up_with_esp_in_the_kernel(site: Installation) -> None:
    site.form.install(site.hosts, site.cluster)
    for side in SIDES:
        gateway = site.hosts[f"gateway-{side.number}"]
        eventually(60, lambda gateway=gateway: "proto esp spi" in gateway.run("ip xfrm state"))
        site.hosts[f"private-{side.number}"].switch_on()
    site.hosts["witness"].switch_on()
    site.notes.append(f"Linux {os.uname().release}")


def cluster_finds_no_problem(site: Installation) -> None:
    site.cluster.start(site.hosts, site.form.bfd)
    # A BFD session needs some seconds.
    eventually(30, lambda: {probe["state"] for probe in site.cluster.ask("probes")["probes"]} == {"up"})
    site.comes_to_rest()


def traffic_is_counted(site: Installation) -> None:
    site.hosts["private-1"].start("load", f"ping -q -i 0.05 -s 1000 {SITE_HOST}")
    # The probes alone are 2 kB in a second.
    eventually(30, lambda: (site.path("tunnel-1")["sent_per_s"] or 0) > 15_000)
    site.hosts["private-1"].stop("load")


def drain_fails_before_it_moves_anything_to_a_gateway_that_drops(site: Installation) -> None:
    gateway = site.hosts["gateway-2"]
    gateway.run("nft 'table ip drops { chain forward { type filter hook forward priority 0; policy drop; }; }'")
    until(15, lambda: site.vpc.targets[2] == 1)

    [first, _] = sorted(it["id"] for it in site.cluster.ask("status")["gateways"])
    with site.pings(limit_ms=0):
        try:
            said = site.cluster.ask("drain", first, "--reason", "patches", "--wait", "--yes")
        except RuntimeError as error:
            said = error
    expect("forwards no packets" in str(said) and site.vpc.targets[1] == 1, f"the drain fails, and says why: {said}")

    site.cluster.ask("undrain", first, "--yes")
    gateway.run("nft delete table ip drops")
    site.comes_to_rest()


def start_connections(site: Installation) -> None:
    """A client connects to a server twice a second. Returns when two connections have worked."""
    connect = f"timeout 2 bash -c ': >/dev/tcp/{SITE_HOST}/8080'"
    site.hosts["site"].start("server", f"python3 -c '{SERVER}'")
    site.hosts["private-1"].run(f"for try in $(seq 60); do {connect} && {connect} && exit; sleep 1; done; false")
    site.hosts["private-1"].start("load", f'sh -c "while sleep 0.5; do {connect}; done"')


def stop_connections(site: Installation) -> None:
    site.hosts["private-1"].stop("load")
    site.hosts["site"].stop("server")


def drill_fails_if_the_second_router_does_not_announce_the_vpc(site: Installation) -> None:
    site.hosts["router-2"].run("birdc disable site")
    start_connections(site)
    drill = site.cluster.ask("drill", "private-1", "--yes")
    expect(not drill["passed"], f"the drill fails: {drill}")
    expect("still replies through tunnel-1" in json.dumps(site.cluster.ask("history")), "the history says why")

    site.hosts["router-2"].run("birdc enable site")
    eventually(90, lambda: kernel_forms.answers_are_home(site.hosts["site"]))
    drill = site.cluster.ask("drill", "private-1", "--yes")
    expect(drill["passed"], f"the drill passes after the repair: {drill}")
    stop_connections(site)
    site.comes_to_rest()


def alarm_says_that_nothing_returns(site: Installation) -> None:
    start_connections(site)
    site.hosts["gateway-1"].run("nft 'table ip drops { chain forward { type filter hook forward priority 0; tcp dport 8080 drop; }; }'")
    eventually(30, lambda: "nothing-returns" in site.alarms())
    stop_connections(site)


def gateways_and_the_site_reach_each_other(site: Installation) -> None:
    """By whichever tunnel the site sends. Only without BFD sessions: with them, the routers choose each gateway's own tunnel."""
    for side in SIDES:
        for way_back in SIDES:
            site.hosts["site"].run(f"ip route add {side.gateway} via 10.10.{way_back.number}.100 metric 1")
            site.ping(f"gateway-{side.number}", SITE_HOST)
            site.ping("site", side.gateway)
            site.hosts["site"].run(f"ip route delete {side.gateway} metric 1")


def route_leaves_a_cut_tunnel_and_returns(site: Installation) -> None:
    with site.pings(CUT_COSTS_MS):
        cut_first_line()
    expect(site.vpc.targets[1] == 2, "the route has moved")

    repair_lines()
    site.comes_to_rest()


def detour_carries_the_traffic_while_ec2_refuses(site: Installation) -> None:
    ask_ec2("faults", "POST", {"scope": {"action": "ReplaceRoute"}, "effect": {"kind": "refuse", "code": "InternalError"}})
    with site.pings(CUT_COSTS_MS):
        cut_first_line()
    expect(site.vpc.targets[1] == 1 and "detour" in site.alarms(), "a detour is in use")

    repair_lines()
    ask_ec2("faults", "DELETE")
    site.comes_to_rest()


def stays_down_and_says(site: Installation, why: str) -> None:
    """The first gateway has just lost its route to the site, and its probes are answered again."""
    until(10, lambda: site.vpc.targets[1] == 2)
    unencrypted = systems.counted("unencrypted")
    # The new node has yet to learn what is wrong. Meanwhile, the router must not be told to use the tunnel.
    with site.pings(limit_ms=0):
        site.cluster.restart("gateway-1")
    eventually(30, lambda: why in json.dumps(site.cluster.ask("status")["alarms"]))

    site.hosts["private-1"].run(f"ping -q -c {3 * FAILBACK_AFTER_S} {SITE_HOST} | grep ' 0% packet loss'")
    expect(site.vpc.targets[1] == 2 and site.path("tunnel-1")["verdict"] == "down", "the route stays away from a path that is Down")
    expect(systems.counted("unencrypted") == unencrypted, "nothing leaves outside the tunnel")

    probes = [probe for probe in site.cluster.ask("probes")["probes"] if probe["id"] == "tunnel-1"]
    expect(probes[0]["answered_age_ms"] < 2000, f"the probe is answered: {probes}")
    expect(why in json.dumps(site.cluster.ask("doctor")["findings"]), "doctor says why")
    drill = site.cluster.ask("drill", "private-2", "--yes")
    expect(not drill["passed"] and why in drill["failure"], f"the drill fails, and says why: {drill}")
    site.notes.append(drill["failure"])


def path_is_down_while_its_rendered_route_is_lost(site: Installation) -> None:
    gateway = site.hosts["gateway-1"]
    # It would restore the route.
    gateway.stop("watch")
    with site.pings(CUT_COSTS_MS):
        gateway.run("ip link set ipsec1 down; ip link set ipsec1 up")
    stays_down_and_says(site, f"refuses to forward packets for {SITE}")

    kernel_forms.start_watch(gateway, SIDES[0])
    site.comes_to_rest()


def path_is_down_while_its_route_in_table_10_is_lost(site: Installation) -> None:
    gateway = site.hosts["gateway-1"]
    with site.pings(CUT_COSTS_MS):
        gateway.run("ip link set vti1 down; ip link set vti1 up")
    stays_down_and_says(site, f"no route to {SITE} through vti1")

    gateway.run(f"{kernel_forms.ROUTE_TO_SITE}; ip route add {SITE} dev vti1 table 7401")
    site.comes_to_rest()


def probe_recovers_after_a_nat_has_lacked_its_rule(site: Installation) -> None:
    router = site.hosts["router-2"]
    router.run("nft flush chain ip nat out; conntrack -F")
    until(10, lambda: site.vpc.targets[2] == 1)
    router.run(f"nft '{kernel_forms.NAT_RULE}'")

    eventually(3, lambda: site.path("tunnel-2")["verdict"] == "up")
    site.comes_to_rest()
    flows = router.run(f"conntrack -L -p icmp -s {SIDES[1].inside}.2").splitlines()
    site.notes.append(f"the NAT has {len(flows)} entries for the probe")
    expect(len(flows) <= 35, "the probe has at most 35 entries")


def narrow(side: Side) -> None:
    """The internet gets a narrow hop between the ends of a tunnel."""
    run("ip", "route", "add", side.router, "dev", f"router-{side.number}", "mtu", "lock", str(NARROW_BYTES))


def large_ping(site: Installation, side: Side) -> str:
    """What `ping` says about packets that fit the tunnel's interface, and not a narrow hop."""
    return site.hosts[f"private-{side.number}"].run(f"ping -c 3 -W 1 -M do -s {NARROW_BYTES} {SITE_HOST} 2>&1 || true")


def route_stays_with_a_narrow_hop_that_is_discovered(site: Installation) -> None:
    expect(" 0% packet loss" in large_ping(site, SIDES[1]), "large packets pass at first")
    narrow(SIDES[1])

    site.hosts["private-2"].run(f"ping -q -c {2 * BLACK_HOLE_LEFT_S} {SITE_HOST} | grep ' 0% packet loss'")
    expect("Frag needed" in large_ping(site, SIDES[1]), "users learn of the hop")
    expect("path-avoided" not in json.dumps(site.cluster.ask("history")) and site.is_at_rest(), "that is no fault")


def route_leaves_a_narrow_hop_whose_messages_are_filtered(site: Installation) -> None:
    run("nft", "add chain ip internet own { type filter hook output priority 0; }; add rule ip internet own icmp type 3 drop")
    began = time.monotonic()
    narrow(SIDES[0])

    until(BLACK_HOLE_LEFT_S, lambda: site.vpc.targets[1] == 2)
    site.notes.append(f"the route has left after {time.monotonic() - began:.1f} s")
    eventually(10, lambda: "path-avoided" in site.alarms())


RENDERED = [tunnels_come_up_with_esp_in_the_kernel, gateways_and_the_site_reach_each_other, cluster_finds_no_problem]
FAILOVER = [route_leaves_a_cut_tunnel_and_returns, detour_carries_the_traffic_while_ec2_refuses]

FORMS: dict[str, tuple[kernel_forms.Rendered | kernel_forms.Vti, list[Callable[[Installation], None]]]] = {
    "stack": (
        kernel_forms.Rendered(policy_based=False),
        [
            *RENDERED,
            traffic_is_counted,
            *FAILOVER,
            drain_fails_before_it_moves_anything_to_a_gateway_that_drops,
            drill_fails_if_the_second_router_does_not_announce_the_vpc,
            path_is_down_while_its_rendered_route_is_lost,
            alarm_says_that_nothing_returns,
        ],
    ),
    "narrow-hop": (
        kernel_forms.Rendered(policy_based=False, has_forwarded_probes=True),
        [
            tunnels_come_up_with_esp_in_the_kernel,
            cluster_finds_no_problem,
            route_stays_with_a_narrow_hop_that_is_discovered,
            route_leaves_a_narrow_hop_whose_messages_are_filtered,
        ],
    ),
    "policy-based": (kernel_forms.Rendered(policy_based=True), [*RENDERED, *FAILOVER]),
    "vti": (
        kernel_forms.Vti(),
        [
            tunnels_come_up_with_esp_in_the_kernel,
            cluster_finds_no_problem,
            traffic_is_counted,
            *FAILOVER,
            path_is_down_while_its_route_in_table_10_is_lost,
            probe_recovers_after_a_nat_has_lacked_its_rule,
        ],
    ),
}


def take_form(name: str) -> int:
    print(name, flush=True)
    form, its_steps = FORMS[name]
    site = Installation(name, form)
    try:
        results = steps.take_all(site, its_steps)
    finally:
        site.end()
    return 1 if results[-1]["error"] else 0


def main() -> int:
    match sys.argv[1:]:
        case _ if systems.REPOSITORY != IN_THE_MACHINE:
            sys.exit(__doc__)
        case ["--in-namespaces", name]:
            return take_form(name)
        case names:
            each = [["unshare", "--mount", "--net", sys.executable, "-B", __file__, "--in-namespaces", name] for name in names]
            return max(subprocess.run(words, check=False).returncode for words in each)


if __name__ == "__main__":
    sys.exit(main())
