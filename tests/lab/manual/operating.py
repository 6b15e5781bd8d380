"""docs/operating.md."""

import re

from installation import ANY_CODE, Installation
from lab import BOTH_ON_1, BOTH_ON_2, GATEWAYS, HOME, NODES
from page import Section, section
from procedure import Group, expect, expect_words, procedure, stays, until

# Several times what a failover takes.
NOTHING_MOVES_S = 4

# Without BFD, the routers need some seconds to notice that a tunnel is gone.
ROUTERS_NOTICE_MS = 6_000
FAILOVER_MS = 3_000


@procedure(Group.QUICK, "operating#Maintenance")
def drain_and_pause(site: Installation, page: Section):
    with site.lab.no_loss():
        expect_words(site.type(page.command(" drain ")), "verified")
        expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
        site.type(page.command("undrain"))
        site.until_routes(HOME)

    expect_words(site.type(page.command("pause")), "quiet")
    site.lab.fault("tunnel-cut", "b")
    until("the paths that are not Up", site.paths_not_up, {"tunnel-2"})
    stays("the routes during the pause", site.lab.routes, HOME, NOTHING_MOVES_S)

    site.type(page.command("resume"))
    site.until_routes(BOTH_ON_1, within_s=10)
    site.lab.until_packets_flow()


@procedure(Group.QUICK, "operating#Moving a route by hand")
def switchover_and_pin(site: Installation, page: Section):
    with site.lab.no_loss():
        site.type(page.command("switchover private-1 tunnel-2"))
        expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
        site.type(page.command("switchover private-1 tunnel-1"))
        expect("the routes in EC2", site.lab.routes(), HOME)

        site.type(page.command(" pin "))
        site.until_routes(BOTH_ON_2)
        site.type(page.command("unpin"))
        site.until_routes(HOME)


@procedure(Group.DAILY, "operating#Moving a route by hand")
def pinned_route_fails_over_and_returns(site: Installation, page: Section):
    site.type(page.command(" pin "))
    site.until_routes(BOTH_ON_2)

    with site.lab.gaps_of_at_most(FAILOVER_MS, ROUTERS_NOTICE_MS):
        site.lab.fault("tunnel-cut", "b")
        site.until_routes(BOTH_ON_1)
        site.lab.until_packets_flow()

    site.lab.heal()
    site.until_routes(BOTH_ON_2, within_s=180)
    site.type(page.command("unpin"))
    site.until_routes(HOME)


@procedure(Group.DAILY, "operating#Drills")
def drill(site: Installation, page: Section):
    """Nothing tells these routers of a move. The drill that passes is that of `return_path.drill_of_pings`."""
    before = len(site.lab.changes())
    with site.lab.no_loss():
        screen = site.type(page.command("arbiterctl drill"))
    expect_words(screen, "the route has moved", "REPLIES stayed on tunnel-1", "--withhold-pings")

    targets = [call["params"]["NetworkInterfaceId"] for call in site.lab.changes(before)]
    expect("the targets of the calls", targets, [site.lab.interface(gateway)["id"] for gateway in reversed(GATEWAYS)])
    expect("the paths without proof", [path for path in site.answer("doctor")["paths"] if not path["proved_wall_ms"]], [])


def files_with(site: Installation, words: str) -> list[str]:
    return [node for node in NODES if words in site.run(node, "cat /etc/arbiter/cluster.toml")]


@procedure(Group.QUICK, "operating#Changing the policy")
def change_the_policy(site: Installation, page: Section):
    before = site.policy()
    no_failback = site.editor(r"/^failback =/d; /^\[cluster\]/a failback = false")

    with site.lab.no_loss(), site.lab.no_change():
        site.type(page.command("policy edit"), before=no_failback)
        until("the nodes whose file has the change", lambda: files_with(site, "failback = false"), NODES)
        site.type(page.command("policy rollback"))
        expect("the policy after the rollback", site.policy(), before)
        until("the nodes whose file has the change", lambda: files_with(site, "failback = false"), [])

        site.type(page.command("policy show"))
        version = re.search(r"\d+", (site.home / "policy.toml").read_text())[0]
        site.type(page.command("$EDITOR"), before=no_failback)
        expect_words(site.type(page.command("policy diff"), code=1), "failback")
        apply = page.command("policy apply policy.toml")
        site.type(apply, replace={apply.split()[-1]: str(int(version) + 1)})
        expect_words(site.policy(), "failback = false", "[[notify]]")

        site.type(page.command("policy rollback"))
        expect("the policy after the rollback", site.policy(), before)


@procedure(Group.DAILY)
def wrong_probe_is_rolled_back(site: Installation):
    before = site.policy()
    with site.lab.no_loss():
        site.edit_policy(r"s/169\.254\.100\.1/169.254.100.9/", code=1)
    until("the policy", site.policy, before)
    until("the nodes whose file has the change", lambda: files_with(site, "169.254.100.9"), [])


@procedure(Group.QUICK, "operating#The leader")
def handover(site: Installation, page: Section):
    with site.lab.no_loss(), site.lab.no_change():
        site.type(page.command("handover"))
        expect("the leader", site.status()["leader"], "strongswan-2")


def turn_restarts_on(site: Installation):
    if "enabled = false" in site.policy():
        site.edit_policy(f"s/^enabled = false/{section('migrating#6.').command('enabled')}/")


def boot_id(site: Installation, host: str) -> str:
    return site.run(host, "cat /proc/sys/kernel/random/boot_id")


def stops_and_starts(site: Installation, since: int) -> list[tuple[str, str]]:
    return [(call["action"], call["params"]["InstanceId.1"]) for call in site.lab.changes(since) if "Instances" in call["action"]]


@procedure(Group.DAILY, "operating#Restarting a gateway")
def restart_a_gateway(site: Installation, page: Section):
    turn_restarts_on(site)
    # The cluster gives an instance that it has just got to know some minutes to boot.
    dry_run = f"{page.command('gateway restart').replace('--wait', '')} --dry-run"
    until("a restart is allowed", lambda: site.attempt("laptop", dry_run).returncode, 0, within_s=360)

    before, booted = len(site.lab.changes()), boot_id(site, "strongswan-1")
    with site.lab.gaps_of_at_most(0, ROUTERS_NOTICE_MS):
        site.type(page.command("gateway restart"))
        site.until_whole()

    instance = site.lab.instance("strongswan-1")["id"]
    expect("the calls", stops_and_starts(site, before), [("StopInstances", instance), ("StartInstances", instance)])
    expect("the gateway has booted again", boot_id(site, "strongswan-1") != booted, True)
    site.until_routes(HOME, within_s=180)


@procedure(Group.DAILY, "operating#Restarting a dead witness")
def dead_witness_is_restarted(site: Installation, _page: Section):
    turn_restarts_on(site)
    before, instance = len(site.lab.changes()), site.lab.instance("witness")["id"]
    with site.lab.no_loss():
        site.lab.fault("witness-lost")
        until("the calls", lambda: stops_and_starts(site, before), [("StopInstances", instance), ("StartInstances", instance)], 300)
        site.until_whole()


@procedure(Group.DAILY, "operating#Availability")
def report(site: Installation, page: Section):
    def counts() -> tuple[int, int]:
        route = next(route for route in site.answer("report")["routes"] if route["route"] == "private-1")
        return route["failovers"], route["outages"]

    failovers, outages = counts()
    site.lab.fault("tunnel-cut")
    site.until_routes(BOTH_ON_2)
    until("the failovers and outages of private-1", counts, (failovers + 1, outages))

    site.lab.fault("tunnel-cut", "b")
    until("the outages of private-1", lambda: counts()[1], outages + 1)
    site.lab.heal()

    days, month = (site.type(command) for command in page.commands())
    expect_words(days, "private-1", "tunnel-1")
    expect("the last month has today's failover", "tunnel-1" in month, False)


def reaches_site(site: Installation, host: str) -> bool:
    return site.lab.run_in_network(host, "ping -c 3 -i 0.2 -W 1 10.10.3.10").returncode == 0


@procedure(Group.DAILY, "operating#Adding a subnet", is_last=True)
def add_a_subnet(site: Installation, page: Section):
    """The host `witness-2` is in the new subnet."""
    expect("the new subnet reaches the site", reaches_site(site, "witness-2"), False)

    with site.lab.no_loss():
        site.type(page.command("create-tags"))
        site.edit_policy(appended=page.toml())
        until("the alarm route-missing shows", lambda: "route-missing" in site.alarms())

        doctor = " ".join(site.type(page.command("arbiterctl doctor"), code=ANY_CODE).split())
        expect_words(doctor, "aws ec2 create-route")
        site.type(re.search(r"aws ec2 create-route( --[\w-]+ [\w./-]+)+", doctor)[0])
        site.lab.run_in_network("core", "ip route add 172.16.6.0/24 via 10.10.1.100").check_returncode()

        until("the new subnet reaches the site", lambda: reaches_site(site, "witness-2"))
        until("the alarm route-missing shows", lambda: "route-missing" in site.alarms(), False)
        site.type("arbiterctl switchover private-3 tunnel-2 --wait")

    expect("the routes in EC2", site.lab.routes(), HOME | {"private-3": "strongswan-2"})
    expect("the new subnet reaches the site", reaches_site(site, "witness-2"), True)
