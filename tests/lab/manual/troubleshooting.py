"""docs/troubleshooting.md and docs/forwarded-probes.md."""

import re

from installation import ANY_CODE, Installation, token_in
from lab import BOTH_ON_2, GATEWAYS, HOME, NODES
from operating import FAILOVER_MS, ROUTERS_NOTICE_MS
from page import Section
from procedure import Group, expect, expect_words, procedure, stays, until

# Scripts for sed.
NO_FORWARDED_PROBES = r"/^\[forwarded_probes\]/,/^$/d"
ADD_SUBNETS = '/^name = "private-1"/a subnets = ["172.16.3.0/24"]\n/^name = "private-2"/a subnets = ["172.16.4.0/24"]'


@procedure(Group.INCIDENTS, "troubleshooting#At 3 a.m.", "troubleshooting#No failback", "troubleshooting#What happened last night")
def at_3_am(site: Installation, page: Section, failback: Section, last_night: Section):
    with site.lab.gaps_of_at_most(FAILOVER_MS, ROUTERS_NOTICE_MS):
        site.lab.fault("tunnel-cut")
        site.until_routes(BOTH_ON_2)
        site.lab.until_packets_flow()
    until("the alarm path-down shows", lambda: "path-down" in site.alarms())

    first_line = " ".join(page.blocks("text")[0].splitlines()[1].split())
    expect_words(site.type(page.command("arbiterctl status")), first_line, "TRAFFIC OK", "[path-down]")
    expect_words(site.type(page.command("sudo arbiterctl status"), "strongswan-2"), first_line)
    expect_words(site.type(failback.command("arbiterctl explain")), "not tunnel-1: it is Down", "NEXT it returns to tunnel-1")

    # Whoever is woken up has no key yet.
    granted = site.type(page.command("access grant"), "witness")
    site.type(page.command("access accept"), "woken@laptop", answers=token_in(granted))
    site.type(page.command("arbiterctl pause"), "woken@laptop")
    expect("the reason of the pause", site.status()["pause"]["reason"], "looking at it")
    site.type("arbiterctl resume", "woken@laptop")

    site.lab.heal()
    site.until_whole()
    site.type(failback.command("switchover private-1"))
    expect("the routes in EC2", site.lab.routes(), HOME)

    expect_words(site.type(last_night.command("history --since")), "failover", "on-call")
    expect_words(site.type(last_night.command("report --since")), "private-1", "tunnel-1")
    files = set(site.home.iterdir())
    site.type(last_night.command("support-bundle"))
    [bundle] = set(site.home.iterdir()) - files
    contents = site.run("laptop", f"zcat -f {bundle} | tr -d '\\0'")
    expect_words(contents, "private-1", "looking at it")
    expect("the secrets in the bundle", [secret for secret in ("/inbox/", "PRIVATE KEY", "arbiter1_") if secret in contents], [])


@procedure(Group.INCIDENTS, "troubleshooting#Traffic flows in one direction")
def capture_of_asymmetric_routing(site: Installation, page: Section):
    """The routers have no BFD, so they don't follow a switchover."""
    site.type("arbiterctl switchover private-1 tunnel-2 --wait")
    capture = page.command("tcpdump")
    with site.lab.pinging("private-1"):
        seen = {}
        for gateway in GATEWAYS:
            screen = site.type(capture, gateway, replace={"sudo": "sudo timeout --foreground 3"}, code=124)
            seen[gateway] = set(re.findall(r"172\.16\.3\.10[ :].*ICMP echo (\w+)", screen))
    expect("the pings of the subnet", seen, {"strongswan-1": {"reply"}, "strongswan-2": {"request"}})
    expect_words(site.type(page.command("ip route get"), "strongswan-2"), "dev ipsec0")


@procedure(Group.INCIDENTS, "troubleshooting#Pings work and transfers hang")
def mtu_black_hole(site: Installation, page: Section):
    """The routers have no BFD, so no move would help. The scenario `mtu-black-hole` has a site that follows."""
    ping = page.command("ping -M do")
    site.typed.add(ping)

    def large_pings_pass() -> bool:
        return site.lab.run_in_network("private-1", f"{ping} -c 2 -i 0.2 -W 1").returncode == 0

    expect("large pings pass", large_pings_pass(), True)
    site.lab.fault("mtu-black-hole")
    expect("large pings pass", large_pings_pass(), False)
    site.lab.until_packets_flow()

    until("the alarm path-avoided shows", lambda: "path-avoided" in site.alarms())
    expect_words(site.type("arbiterctl status", code=ANY_CODE), "full-size")
    stays("the routes", site.lab.routes, HOME, 5)

    site.type("arbiterctl switchover private-1 tunnel-2")
    until("the gateway of private-1", lambda: site.lab.routes()["private-1"], "strongswan-2")
    expect("large pings pass, although their replies still take the narrow link", large_pings_pass(), False)


@procedure(Group.INCIDENTS, "troubleshooting#My drain was rolled back")
def drain_onto_a_faulty_path(site: Installation, page: Section):
    site.lab.fault("drops-large", "b")
    drain = page.command("arbiterctl drain")
    expect_words(site.type(drain, code=1), "full-size", "must not be rebooted")
    until("the gateway of private-1", lambda: site.lab.routes()["private-1"], "strongswan-1", 5)

    site.lab.heal()
    site.until_whole()
    expect_words(site.type(drain), "verified")
    expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
    site.type("arbiterctl undrain strongswan-1")


@procedure(Group.INCIDENTS, "troubleshooting#No quorum")
def no_quorum(site: Installation, page: Section):
    alerts = len(site.lab.alerts())
    site.run("strongswan-2", "systemctl stop arbiterd")
    site.lab.fault("gateway-crash")
    until("the exit code of `status`", lambda: site.attempt("laptop", "arbiterctl status").returncode, 4)
    stays("the routes without a quorum", site.lab.routes, HOME, 3)

    by_hand = page.command("aws ec2 replace-route")
    until("an alert has the command", lambda: any("aws ec2 replace-route" in alert for alert in site.lab.alerts()[alerts:]))
    expect_words(site.type(page.command("status --stale"), code=4), "BY HAND", "rtb-468f5222")
    site.run("witness", "systemctl stop arbiterd")
    site.type(by_hand)
    site.lab.until_packets_flow()

    with site.lab.no_loss():
        for node in "witness", "strongswan-2":
            site.run(node, "systemctl start arbiterd")
        until("the voters", site.voters, ["strongswan-2", "witness"])
        site.type(page.command("switchover private-1"))
        until("the measured routes", lambda: measured_routes(site), list(HOME))
        until("the traffic of private-1", lambda: site.route("private-1")["flow"]["state"], "flows")
    expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)


def measured_routes(site: Installation) -> list[str]:
    return [route["id"] for route in site.status()["routes"] if route["flow"]["way_back_checked"]]


@procedure(Group.INCIDENTS, "forwarded-probes#What the site's firewall sees")
def forget_probes_that_are_blocked_on_purpose(site: Installation, page: Section):
    block = "table ip site { chain forward { type filter hook forward priority 0; tcp dport 9 drop; }; }"
    site.lab.run_in_network("router-1", f"nft '{block}'").check_returncode()
    site.until_routes(BOTH_ON_2)
    before = site.policy()

    site.type(page.command("policy edit"), before=site.editor(NO_FORWARDED_PROBES))
    site.type(page.command("policy rollback"))
    expect("the policy", site.policy(), before)
    site.bring_home()
    until("the measured routes", lambda: measured_routes(site), list(HOME))
    stays("the routes in EC2", site.lab.routes, HOME, 15)
    site.lab.run_in_network("router-1", "nft delete table ip site").check_returncode()


@procedure(Group.INCIDENTS, "forwarded-probes#Turn them on")
def forwarded_probes(site: Installation, page: Section):
    """First it makes the cluster one that never had them."""
    site.edit_policy(NO_FORWARDED_PROBES)
    for gateway in GATEWAYS:
        site.run(gateway, "systemctl disable --now arbiterd-inject")
    until("the measured routes", lambda: measured_routes(site), [])

    with site.lab.no_loss():
        for gateway in GATEWAYS:
            site.type(page.command("arbiterd-inject"), gateway)
        site.type(page.command("policy edit"), before=site.editor(ADD_SUBNETS, page.toml()))
        until("the measured routes", lambda: measured_routes(site), list(HOME))
        expect("doctor misses a route", "coverage" in site.type_doctor(page.command("arbiterctl doctor")), False)

    site.lab.fault("drops-subnet")
    until("the gateway of private-1", lambda: site.lab.routes()["private-1"], "strongswan-2", 20)


@procedure(Group.INCIDENTS, "README.md#Install")
def first_commands(site: Installation, page: Section):
    install, status, doctor, explain, drain = page.commands()
    site.leave_out(install, "the laptop has the programs of the build")
    expect_words(site.type(status), "TRAFFIC OK")
    expect_words(site.type_doctor(doctor), *NODES)
    expect_words(site.type(explain), "is on tunnel-1: traffic flows")

    with site.lab.no_loss():
        site.type(drain)
    expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
    site.type("arbiterctl undrain strongswan-1")
