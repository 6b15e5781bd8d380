"""docs/nodes.md and docs/backups.md."""

import json
import re

from installation import Installation
from lab import BOTH_ON_1, BOTH_ON_2, NODES
from operating import FAILOVER_MS, ROUTERS_NOTICE_MS, files_with
from page import Section
from procedure import Group, expect, expect_words, procedure, until
from replacing import invite, replace_instance
from security import let_in

MOVE_DATA_AWAY = "mv /var/lib/route-arbiter $(mktemp -d -p /var/lib)"
IDENTITY = "replacing#The identity of a new host"

SECOND_WITNESS = """
[[node]]
id = 4
name = "witness-2"
zone = "cn-north-1a"
"""


def fails_over(site: Installation):
    with site.lab.gaps_of_at_most(FAILOVER_MS, ROUTERS_NOTICE_MS):
        site.lab.fault("tunnel-cut")
        site.until_routes(BOTH_ON_2)
        site.lab.until_packets_flow()


@procedure(Group.DISASTERS, "nodes#A wiped or lost disk")
def wiped_disk(site: Installation, page: Section):
    with site.lab.no_loss():
        site.run("strongswan-2", f"systemctl stop arbiterd && {MOVE_DATA_AWAY} && systemctl start arbiterd")
        until("the voters", site.voters, ["strongswan-1", "witness"])
        site.type(page.command("member replace"))
        site.bring_home()

    # Now the majority needs the new disk.
    site.run("witness", "systemctl stop arbiterd")
    until("the voters", site.voters, ["strongswan-1", "strongswan-2"])
    fails_over(site)
    site.run("witness", "systemctl start arbiterd")


@procedure(Group.DISASTERS, "nodes#A compromised host", IDENTITY)
def compromised_host(site: Installation, page: Section, identity: Section):
    site.type(page.command("access revoke"))
    site.until_routes(BOTH_ON_1, within_s=10)
    expect("the exit code of its own arbiterctl", site.attempt("strongswan-2", "arbiterctl access grant intruder").returncode != 0, True)

    replace_instance(site, "strongswan-2")
    expect("the list has the intruder", "intruder" in site.type(page.command("access list")), False)
    invite(site, identity, "strongswan-2")
    site.bring_home()


def member(site: Installation, name: str) -> dict:
    return next((member for member in site.answer("members")["members"] if member["name"] == name), {})


@procedure(Group.DISASTERS, "nodes#Adding and removing nodes", IDENTITY)
def add_and_remove_a_node(site: Installation, page: Section, identity: Section):
    add = page.command("member add")
    address = re.search(r"--address (\S+)", add)[1]
    subnet = next(subnet for subnet in site.lab.ec2("world")["subnets"].values() if subnet["cidr"] == "172.16.6.0/24")
    interface = {"id": "eni-0e5f7a9b1c3d4e6f8", "zone": subnet["zone"], "subnet": subnet["id"], "private_ip": address.split(":")[0]}
    site.lab.ec2("interfaces", interface)
    site.lab.launch(interface["id"])
    site.install_package("witness-2")
    before = site.policy()

    with site.lab.no_loss(), site.lab.no_change():
        site.edit_policy(r'/^observers = .*"witness"/s/\]/, "witness-2"]/', SECOND_WITNESS)
        site.type(add)
        invite(site, identity, "witness-2")
        until("its disk", lambda: member(site, "witness-2").get("disk"), "recorded")
        site.type(page.command("member promote"))
        site.until_whole([*NODES, "witness-2"])
        expect("the voters that a majority needs", site.status()["quorum"]["needed"], 3)

        site.type(page.command("member remove"))
        site.run("witness-2", "systemctl stop arbiterd")
        (site.home / "three.toml").write_text(before)
        site.type("arbiterctl policy edit", before="export EDITOR='cp three.toml'")
        site.until_whole()

    expect("the voters that a majority needs", site.status()["quorum"]["needed"], 2)
    until("the nodes whose file has witness-2", lambda: files_with(site, "witness-2"), [])


@procedure(Group.DISASTERS, "nodes#When the majority is lost", IDENTITY)
def recover(site: Installation, page: Section, identity: Section):
    """The survivor has missed a revocation."""
    let_in(site, "leaver", "admin")
    site.run("strongswan-1", "systemctl stop arbiterd")
    site.type("arbiterctl access revoke leaver")
    lost = {node: site.lab.interface(node)["id"] for node in ("witness", "strongswan-2")}
    for node in lost:
        site.lab.set_state(node, "terminated")

    site.type(page.command("systemctl stop"), "strongswan-1")
    shown = site.type(page.command("recover --dry-run"), "strongswan-1")
    phrase = re.search(r"^ +(recover .*)", shown, re.MULTILINE)
    answers = {r"^> $": phrase[1]} if phrase else {}
    site.type(next(command for command in page.commands() if command.endswith("recover")), "strongswan-1", answers=answers)
    site.run("strongswan-1", "systemctl start arbiterd")

    site.until_routes(BOTH_ON_1, within_s=180)
    site.lab.until_packets_flow()
    expect("the exit code for the revoked admin", site.attempt("leaver@laptop", "arbiterctl pause --reason mine --yes").returncode, 1)
    site.type(page.command("access list"), "strongswan-1")
    site.type(page.command("access confirm"), "strongswan-1")
    expect("the exit code for the revoked admin", site.attempt("leaver@laptop", "arbiterctl pause --reason mine --yes").returncode, 1)

    for node, interface in lost.items():
        site.lab.launch(interface)
        site.install_package(node)
        invite(site, identity, node)
    site.bring_home()
    expect("the pause", site.status()["pause"], None)
    fails_over(site)


@procedure(Group.QUICK, "backups#Backups")
def backup_and_restore(site: Installation, page: Section):
    before = site.policy()
    site.type('arbiterctl pause --reason "in the backup"')
    backup = page.command("arbiterctl backup")
    site.type(backup)
    file = site.home / backup.split()[-1]
    expect("the mode of the file", oct(file.stat().st_mode & 0o777), "0o600")
    expect("the file has the secret of a receiver", "/inbox/" in file.read_text(), False)

    site.type("arbiterctl resume")
    site.edit_policy(r"/^failback =/d; /^\[cluster\]/a failback = false")
    expect_words(site.type(page.command("--dry-run")), "failback")
    expect("the pause after the dry run", site.status()["pause"], None)

    site.type(next(command for command in page.commands() if command.endswith(f"restore {file.name}")))
    expect("the policy", site.policy(), before)
    expect("the reason of the pause", site.status()["pause"]["reason"], "in the backup")
    expect_words(site.type(page.command("history --backup")), "in the backup")
    site.type("arbiterctl resume")


@procedure(Group.DISASTERS, "nodes#If no node has its disk")
def no_node_has_its_disk(site: Installation, page: Section):
    site.type("arbiterctl switchover private-1 tunnel-2 --wait")
    site.type("arbiterctl backup last.json")
    old = json.loads((site.home / "last.json").read_text())

    with site.lab.no_loss():
        for node in NODES:
            site.run(node, "systemctl stop arbiterd")
        for node in NODES:
            site.run(node, f"{MOVE_DATA_AWAY} && systemctl start arbiterd")
        until("a new cluster", lambda: site.answer("status", on="witness")["cluster_id"] not in (None, old["cluster_id"]))

        site.type("sudo arbiterctl access confirm admin", "witness")
        site.until_whole()
        expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
        site.type("arbiterctl restore last.json")
        until("the cluster is new", lambda: "new-cluster" in site.alarms(), False, 120)
        site.type(page.command("mode act"))

    expect("the policy is that of the backup", site.policy() == old["toml"], True)
    site.type("arbiterctl notify test slack")
    site.bring_home()
    fails_over(site)
