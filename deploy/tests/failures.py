"""The steps of `production.py` in which something fails."""

import contextlib
import ipaddress
import statistics

import simulated_ec2
from installation import ROUTERS, Installation
from setting_up import gateways_are_ready_for_detours
from systems import on, run, until
from vpc import PROBE_NETWORK

# The benchmark: so many cuts, and the longest median outage in seconds.
CUTS, OUTAGE_MAX_S = 5, 0.3


def first_tunnel_is_cut_and_packets_take_the_second_one_although_ec2_refuses_changes(site: Installation):
    simulated_ec2.busy.set()
    with site.packets() as seen:
        site.systems["gateway-1"].inside("systemctl", "stop", "strongswan")
        until(60, lambda: site.way() == "router-2")
    site.notes.append(f"the private host had no answer for {seen.gap:.1f} s")
    if site.target() != site.nodes["gateway-1"]["private"]:
        raise RuntimeError("the route has moved, so this was no detour")


def route_moves_as_soon_as_ec2_accepts_changes(site: Installation):
    with site.packets() as seen:
        simulated_ec2.busy.clear()
        until(60, lambda: site.target() == site.nodes["gateway-2"]["private"])
        until(10, lambda: site.way() == "router-2")
    site.notes.append(f"{seen.lost} of {seen.sent} packets were lost")


def route_returns_to_the_repaired_tunnel(site: Installation):
    site.systems["gateway-1"].inside("systemctl", "start", "strongswan")
    site.all_is_at_home()


@contextlib.contextmanager
def cut_line(site: Installation):
    """Drops all packets of the first router. The block runs after the failover, and gets what the private host has seen of it."""
    address = ROUTERS["router-1"]
    chain = f"type filter hook forward priority 0; ip saddr {address} drop; ip daddr {address} drop;"
    with site.packets() as seen:
        run("nft", f"table ip cut {{ chain forward {{ {chain} }}; }}")
        until(30, lambda: site.way() == "router-2")
        until(30, lambda: site.target() == site.nodes["gateway-2"]["private"])
    yield seen
    run("nft", "delete table ip cut")


def outage_of_a_cut_line(site: Installation) -> float:
    """The longest time without an answer, in seconds."""
    with cut_line(site) as seen:
        outage_s = seen.gap
    site.bring_home()
    return outage_s


def benchmark_of_a_cut_line_there_and_back(site: Installation):
    outages = sorted(outage_of_a_cut_line(site) for _ in range(CUTS))
    said = f"median {statistics.median(outages) * 1000:.0f} ms of " + ", ".join(f"{outage * 1000:.0f}" for outage in outages)
    site.notes.append(said)
    if statistics.median(outages) > OUTAGE_MAX_S:
        raise RuntimeError(said)

    # So many cuts freeze the route for a minute, and later steps need its rescue.
    until(90, lambda: all(route["frozen_for_ms"] is None for route in site.answer("status")["routes"]))


def gateway_that_forwards_nothing_tells_its_router(site: Installation):
    with site.packets() as seen:
        on("gateway-1", "sysctl", "-qw", "net.ipv4.ip_forward=0")
        until(30, lambda: site.way() == "router-2")
    site.notes.append(f"the private host had no answer for {seen.gap:.1f} s")
    on("gateway-1", "sysctl", "-qw", "net.ipv4.ip_forward=1")
    site.bring_home()


def broken_way_back_is_noticed_and_a_rescue_in_vain_is_taken_back(site: Installation):
    def alarms() -> set:
        return {alarm["code"] for alarm in site.answer("status")["alarms"]}

    def blackholes(verb: str):
        """They are more specific than all that the routers announce, and spare the reserved addresses of forwarded probes."""
        for network in list(ipaddress.ip_network(PROBE_NETWORK).subnets(prefixlen_diff=2))[1:]:
            on("data-centre", "ip", "route", verb, "blackhole", str(network))

    blackholes("add")
    until(30, lambda: {"traffic-stopped", "way-back-broken"} <= alarms())

    # A repair during the rescue would look like its success, and the route would stay away.
    until(30, lambda: site.target() == site.nodes["gateway-2"]["private"])
    until(30, lambda: site.target() == site.nodes["gateway-1"]["private"])

    blackholes("delete")
    until(30, lambda: "traffic-stopped" not in alarms())
    site.all_is_at_home()


def speaker_that_hangs_is_restarted_and_no_route_moves(site: Installation):
    gateway = site.systems["gateway-1"]
    gateway.inside("systemctl", "kill", "--signal=STOP", "arbiterd-bfd")
    until(30, lambda: gateway.inside("systemctl", "show", "--value", "-p", "NRestarts", "arbiterd-bfd").strip() == "1")
    until(30, lambda: site.probes()["bfd-1"] == "up")
    if site.target() != site.nodes["gateway-1"]["private"]:
        raise RuntimeError("the route has moved")
    site.all_is_at_home()


def reboot_of_the_gateway_loses_no_packet(site: Installation):
    with site.no_loss_in_the_tunnels():
        site.systems["gateway-1"].reboot(site.nodes["gateway-1"]["private"], site.vpc.connect)
        site.bring_home()
    gateways_are_ready_for_detours(site)
