"""The steps of `production.py` that type the commands of docs/quick-start.md, and look at the cluster in the years after."""

import re
import shutil
import time
from pathlib import Path

import failures
import old_gateways
import simulated_aws
import systems
from installation import Installation, expect
from systems import until
from terminal import converse

PAGE = systems.REPOSITORY / "docs/quick-start.md"
COMMANDS_MAX, WORDS_MAX = 12, 600

# The hosts of each prompt.
HOSTS = {"laptop": ["laptop"], "nodes": ["witness", "gateway-1", "gateway-2"], "gateways": ["gateway-1", "gateway-2"]}

LATER_DAYS = 11 * 366
CLOCK = {"FAKETIME": f"+{LATER_DAYS}d", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_DISABLE_SHM": "1"}


def commands(text: str) -> list[tuple[str, str]]:
    """Each line of each block, once for each of its hosts."""
    lines = "".join(re.findall(r"^```.*?\n(.*?)^```", text, re.MULTILINE | re.DOTALL)).splitlines()
    return [(host, command) for prompt, command in (line.split("$ ", 1) for line in lines) for host in HOSTS[prompt]]


def type_in(site: Installation, host: str, command: str) -> str:
    answers = {r"\[[yY]/[nN]\] $": "y", r"URL.*: $": simulated_aws.WEBHOOK}
    if host == "laptop":
        return converse(["nsenter", "--net=/run/netns/operator", "sh", "-c", command], answers, cwd=site.folder, env=site.environment)

    system = site.booted(host)
    shutil.copy(site.folder / "route-arbiter.deb", system.root / "srv")
    # Everybody is root there.
    system.write("usr/bin/sudo", '#!/bin/sh\nexec "$@"\n').chmod(0o755)
    answers[r"token.*: $"] = (site.folder / "tokens" / f"{host}.token").read_text()
    return converse([*system.entrance(), "sh", "-c", command], answers)


def follow(site: Installation, number: int) -> str:
    """Types the commands of a section. Returns what they have said."""
    [section] = [it for it in PAGE.read_text().split("\n## ") if it.startswith(f"{number}. ")]
    return "".join(type_in(site, host, command) for host, command in commands(section))


def expect_words(said: str, words: str):
    if words not in " ".join(said.split()):
        raise RuntimeError(f"`{words}` is not in:\n{said}")


def missing(site: Installation) -> list[str]:
    return [it["name"] for it in site.answer("doctor")["missing"]]


def page_is_short(site: Installation):
    typed, words = len(commands(PAGE.read_text())), len(PAGE.read_text().split())
    site.notes.append(f"{typed} commands, {words} words")
    expect("within the limits", typed <= COMMANDS_MAX and words <= WORDS_MAX, True)


def aws_is_prepared_and_a_second_run_changes_nothing(site: Installation):
    follow(site, 1)
    type_in(site, "laptop", "sh aws.sh")
    expect("the instances", len(site.ec2.describe_instances()["Reservations"]), 3)


def nodes_join_and_no_packet_is_lost(site: Installation):
    before = site.routes()
    with site.no_loss():
        expect_words(follow(site, 2), "gateway-2 is a member of vpn")
        until(60, lambda: site.answer("status")["quorum"]["heard"] == 3)
    expect("the routes", site.routes(), before)
    expect_words(site.operator("arbiterctl mode act --dry-run"), "vpn_monitor.sh is process")


def receiver_gets_a_message(site: Installation):
    follow(site, 3)
    expect("a message has arrived", bool(site.aws.messages), True)


def cluster_acts_and_passes_its_drill(site: Installation):
    # An examination of a moment ago is not repeated. No person types that fast.
    until(30, lambda: site.answer("status")["examination"]["age_ms"] > 2_000)
    expect_words(follow(site, 4), "passed")
    expect("missing", missing(site), ["bfd", "restarts"])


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
    type_in(site, "laptop", "arbiterctl policy edit")

    for number in old_gateways.ADDRESSES:
        site.systems[f"router-{number}"].inside("sh", "tunnel/install-routing.sh")
    old_gateways.has_bfd.set()
    site.bring_home()
    expect("missing", missing(site), [])


def gateway_that_drops_new_connections_is_left_and_refused(site: Installation):
    gateway = site.systems["gateway-1"]
    began = time.monotonic()
    gateway.inside("nft", "table ip fault { chain forward { type filter hook forward priority 0; tcp flags syn drop; }; }")
    until(30, lambda: site.target() == site.nodes["gateway-2"]["private"])
    site.notes.append(f"the route has left after {time.monotonic() - began:.1f} s")

    said = type_in(site, "laptop", "! arbiterctl switchover private-1 tunnel-1 --yes --wait")
    expect_words(said, "the gateway of tunnel-1 drops TCP SYN probes")

    gateway.inside("nft", "delete table ip fault")
    site.all_is_at_home()


def nodes_start_eleven_years_later(site: Installation):
    """Containers share the kernel's wall clock, so a library gives the programs another one."""
    [library] = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    site.environment |= CLOCK | {"LD_PRELOAD": str(library)}
    variables = [f"{name}={value}" for name, value in (CLOCK | {"LD_PRELOAD": f"/usr/lib/{library.name}"}).items()]
    nodes = [site.systems[host] for host in HOSTS["nodes"]]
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
