"""The steps of `production.py` that type the commands of docs/quick-start.md, and look at the cluster in the years after."""

import re
import shutil
import time
import types
from pathlib import Path

import failures
import old_gateways
import simulated_aws
import systems
import used_account
import used_hosts
from installation import ROUTERS, Installation, expect
from systems import until
from terminal import converse
from vpc import NETWORK

PAGE = systems.REPOSITORY / "docs/quick-start.md"
COMMANDS_MAX, WORDS_MAX = 19, 650

# The hosts for which a line with this word is typed.
HOSTS = {"NODE": ["witness", "gateway-1", "gateway-2"], "GATEWAY": ["gateway-1", "gateway-2"]}

# The laptop is this machine, which has the package unpacked.
ON_THIS_MACHINE = "sudo apt install ./route-arbiter.deb"

LATER_DAYS = 11 * 366
CLOCK = {"FAKETIME": f"+{LATER_DAYS}d", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_DISABLE_SHM": "1"}

# From before `init`: the contents of the account and of each gateway.
before = types.SimpleNamespace()


def commands(heading: str) -> list[str]:
    """Each line of the blocks in the sections that begin like this, once for each of its hosts."""
    sections = "\n".join(it for it in PAGE.read_text().split("\n## ") if re.match(heading, it))
    typed = []
    for line in "".join(re.findall(r"^```.*?\n(.*?)^```", sections, re.MULTILINE | re.DOTALL)).splitlines():
        typed += [line.replace(word, host) for word, hosts in HOSTS.items() if word in line for host in hosts] or [line]
    return typed


def type_in(site: Installation, command: str) -> str:
    answers = {r"\[[yY]/[nN]\] $": "y", r"URL.*: $": simulated_aws.WEBHOOK}
    return converse(["nsenter", "--net=/run/netns/operator", "sh", "-c", command], answers, cwd=site.folder, env=site.environment)


def process_of_script(said: str, host: str) -> str:
    """As a reader finds it in the output of `doctor`."""
    found = re.search(rf"{host}\b(?:(?!gateway-).)*?vpn_monitor.sh is process (\d+)", " ".join(said.split()))
    if not found:
        raise RuntimeError(f"the process of the script on {host} is not in:\n{said}")
    return found[1]


def follow(site: Installation, heading: str) -> str:
    """Types the commands of a section. Returns what they have said."""
    said = ""
    for command in commands(heading):
        if "PID" in command:
            command = command.replace("PID", process_of_script(said, command.split()[1]))
        if command == "arbiterctl mode act":
            # The result of an examination is reused for some seconds, and a new cluster waits as long. No person types that fast.
            until(30, lambda: "script-runs" not in [it["code"] for it in site.answer("doctor")["findings"]])
            until(30, lambda: "new-cluster" not in [it["code"] for it in site.answer("status")["alarms"]])
        if command != ON_THIS_MACHINE:
            said += type_in(site, command)
    return said


def expect_words(said: str, words: str):
    if words not in " ".join(said.split()):
        raise RuntimeError(f"`{words}` is not in:\n{said}")


def missing(site: Installation) -> list[str]:
    return [it["name"] for it in site.answer("doctor")["missing"]]


def without_group(site: Installation) -> list[str]:
    return [it["subject"] for it in site.answer("doctor")["findings"] if it["code"] == "group-missing"]


def page_is_short_and_counts_all_that_is_typed(site: Installation):
    typed, words = commands(r"\d"), len(PAGE.read_text().split())
    site.notes.append(f"{len(typed)} commands, {words} words")
    expect("within the limits", len(typed) <= COMMANDS_MAX and words <= WORDS_MAX, True)
    for page in PAGE, systems.REPOSITORY / "README.md":
        expect_words(page.read_text(), f"takes {len(typed)} commands")


def account_and_gateways_are_noted(site: Installation):
    before.account = used_account.contents(site.aws.services.url)
    before.hosts = {host: used_hosts.contents(site.systems[host]) for host in HOSTS["GATEWAY"]}


def aws_is_prepared_and_a_second_run_changes_nothing(site: Installation):
    follow(site, "1")
    site.aws.services.moto.changes.clear()
    type_in(site, "sh aws.sh")
    expect("the changes", site.aws.services.moto.changes, [])
    used_hosts.log_in(site, "witness")


def nodes_join_and_no_packet_is_lost(site: Installation):
    routes = site.routes()
    with site.no_loss():
        expect_words(follow(site, "2"), "gateway-2 is a member of vpn")
        until(60, lambda: site.answer("status")["quorum"]["heard"] == 3)
    expect("the routes", site.routes(), routes)
    expect_words(site.operator("arbiterctl mode act --dry-run"), "vpn_monitor.sh is process")


def receiver_gets_a_message(site: Installation):
    follow(site, "3")
    expect("a message has arrived", bool(site.aws.messages), True)


def unprovable(site: Installation) -> list[str]:
    """Without IPsec in the kernel the tunnels are policy-based, and no ping proves a detour through them."""
    return ["detour-proof"] if site.userland else []


def cluster_acts_and_its_drill_finds_that_the_routers_do_not_follow(site: Installation):
    expect_words(follow(site, "4"), "the route has moved, but")
    expect("missing", missing(site), ["bfd", "restarts", "return-path", "return-path", *unprovable(site)])


def script_ends_at_once_whoever_starts_it(site: Installation):
    for host in HOSTS["GATEWAY"]:
        site.systems[host].inside("timeout", "10", "sh", "/opt/vpn_monitor.sh")


def doctor_finds_the_nodes_that_have_lost_the_security_group(site: Installation):
    """As after a run of Terraform that owns the gateways."""
    expect("without the group", without_group(site), [])
    ids = [site.nodes[host]["interface"] for host in HOSTS["GATEWAY"]]
    interfaces = site.ec2.describe_network_interfaces(NetworkInterfaceIds=ids)["NetworkInterfaces"]

    def give_groups(without: str | None):
        for interface in interfaces:
            groups = [it["GroupId"] for it in interface["Groups"] if it["GroupName"] != without]
            site.ec2.modify_network_interface_attribute(NetworkInterfaceId=interface["NetworkInterfaceId"], Groups=groups)

    give_groups(without="route-arbiter-vpn")
    until(30, lambda: without_group(site) == HOSTS["GATEWAY"])
    give_groups(without=None)
    until(30, lambda: not without_group(site))


def cut_line_fails_over(site: Installation):
    told = len(site.aws.messages)
    with failures.cut_line(site) as seen:
        until(90, lambda: any("tunnel-1" in text for text in site.aws.messages[told:]))
    site.notes.append(f"the private host had no answer for {seen.gap:.2f} s")


def routers_get_bfd_and_restarts_are_turned_on(site: Installation):
    for number in old_gateways.ADDRESSES:
        site.systems[f"gateway-{number}"].inside("systemctl", "enable", "--now", "arbiterd-bfd")
    (site.folder / "sessions").write_text("".join(old_gateways.SESSION.format(number=it) for it in old_gateways.ADDRESSES))
    site.environment["EDITOR"] = "sed -i -e 's/^enabled = false/enabled = true/' -e '$r sessions'"
    type_in(site, "arbiterctl policy edit")

    for number in old_gateways.ADDRESSES:
        site.systems[f"router-{number}"].inside("sh", "tunnel/install-routing.sh")
    # Until then, the site would have no return path without the routers' pings.
    until(120, lambda: site.data_centre.settled_ways() == len(ROUTERS))
    old_gateways.has_bfd.set()
    site.bring_home()
    expect("missing", missing(site), unprovable(site))


def gateway_that_drops_new_connections_is_left_and_refused(site: Installation):
    gateway = site.systems["gateway-1"]
    began = time.monotonic()
    gateway.inside("nft", "table ip fault { chain forward { type filter hook forward priority 0; tcp flags syn drop; }; }")
    until(30, lambda: site.target() == site.nodes["gateway-2"]["private"])
    site.notes.append(f"the route has left after {time.monotonic() - began:.1f} s")

    said = type_in(site, "! arbiterctl switchover private-1 tunnel-1 --yes --wait")
    expect_words(said, "the gateway of tunnel-1 drops TCP SYN probes")

    gateway.inside("nft", "delete table ip fault")
    site.all_is_at_home()


def nodes_start_eleven_years_later(site: Installation):
    """Containers share the kernel's wall clock, so a library gives the programs another one."""
    [library] = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    site.environment |= CLOCK | {"LD_PRELOAD": str(library)}
    variables = [f"{name}={value}" for name, value in (CLOCK | {"LD_PRELOAD": f"/usr/lib/{library.name}"}).items()]
    nodes = [site.systems[host] for host in HOSTS["NODE"]]
    for node in nodes:
        node.inside("systemctl", "stop", "arbiterd")
        shutil.copy(library, node.root / "usr/lib")
        node.write("etc/systemd/system/arbiterd.service.d/clock.conf", f"[Service]\nEnvironment={' '.join(variables)}\n")
        node.inside("systemctl", "daemon-reload")
    for node in nodes:
        node.inside("systemctl", "start", "arbiterd")

    until(60, lambda: site.answer("status")["quorum"]["heard"] == 3)
    ahead_s = site.answer("status")["answered"]["wall_ms"] / 1_000 - time.time()
    expect("the days by which the cluster is ahead", round(ahead_s / 86_400), LATER_DAYS)
    site.bring_home()
    for node in nodes:
        expect_words(node.inside("env", *variables, "sh", "-c", "arbiterctl status || test $? = 3"), "private-1")


def give_routers_their_earlier_routes(site: Installation):
    systems.on("data-centre", "ip", "route", "replace", NETWORK, "via", "10.10.1.1", "proto", "boot")
    for router in ROUTERS:
        site.systems[router].inside("systemctl", "stop", "bird")
    until(30, lambda: site.way() == "router-1")


def uninstall_leaves_account_and_gateways_as_before(site: Installation):
    site.bring_home()
    observe, *removals = commands("Uninstall")
    type_in(site, observe)
    give_routers_their_earlier_routes(site)
    with site.no_loss():
        for command in removals:
            type_in(site, command)

    differing = {host: used_hosts.contents(site.systems[host]) ^ contents for host, contents in before.hosts.items()}
    differing["account"] = used_account.contents(site.aws.services.url) ^ before.account
    expect("what differs", {place: sorted(lines) for place, lines in differing.items() if lines}, {})


def reboot_starts_the_script_and_nothing_of_the_cluster(site: Installation):
    gateway = site.systems["gateway-2"]
    log = gateway.write("var/log/vpn_monitor.log", "")
    gateway.reboot(site.nodes["gateway-2"]["private"], used_hosts.connect_by_dhcp)

    until(90, log.read_text)
    new = used_hosts.contents(gateway) - before.hosts["gateway-2"]
    traces = [line for line in new if re.search("arbiter|detour|:4789|(lookup|table) 740", line)]
    expect("what is left", traces, [])
