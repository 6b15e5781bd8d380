"""docs/upgrading.md. Both packages have the same programs: scripts/upgrade-test runs those of earlier releases."""

from installation import Installation
from lab import NODES
from page import Section
from procedure import Group, expect, procedure


def process_of_node(site: Installation, node: str) -> str:
    return site.run(node, "systemctl show --value --property MainPID arbiterd")


def install_on(site: Installation, node: str, command: str):
    """`command` ends with the package's file."""
    before = process_of_node(site, node)
    site.run("laptop", f"scp {command.split()[-1]} {node}:")
    site.type(command, node)

    expect(f"the node on {node} was restarted", process_of_node(site, node) not in (before, "0\n"), True)
    site.until_whole()


@procedure(Group.DAILY, "upgrading#Upgrading", "upgrading#Downgrading")
def upgrade_and_downgrade(site: Installation, upgrading: Section, downgrading: Section):
    upgrade, downgrade = upgrading.command("apt install"), downgrading.command("apt install")
    site.make_package(upgrade.split()[-1], "--version", "99.0.0")
    site.make_package(downgrade.split()[-1])
    leader = site.status()["leader"]
    first, *others = sorted(NODES, key=lambda node: node == leader)

    with site.lab.no_loss(), site.lab.no_change():
        site.type(upgrading.command("arbiterctl status"))
        install_on(site, first, upgrade)
        install_on(site, first, downgrade)

        for node in first, *others:
            install_on(site, node, upgrade)
            site.type(upgrading.command("arbiterctl members"))
        site.type_doctor(upgrading.command("arbiterctl doctor"))

    versions = [site.run(node, "dpkg-query --show --showformat '${Version}' route-arbiter") for node in NODES]
    expect("the packages", versions, ["99.0.0"] * len(NODES))
    expect("the alarm policy-differs shows", "policy-differs" in site.alarms(), False)


@procedure(Group.DAILY, "upgrading#From a build before 0.3.0")
def upgrade_all_at_once(site: Installation, steps: Section):
    package = "route-arbiter_100.0.0_amd64.deb"
    site.make_package(package, "--version", "100.0.0")
    for node in NODES:
        site.run("laptop", f"scp {package} {node}:")

    with site.lab.no_loss(), site.lab.no_change():
        site.type(steps.command("arbiterctl backup"))
        for node in NODES:
            site.type(steps.command("systemctl stop"), node)
        for node in NODES:
            site.run(node, f"sudo apt install --yes ./{package}")
            expect(f"the process on {node} after the installation", process_of_node(site, node), "0\n")
        for node in NODES:
            site.type(steps.command("systemctl start"), node)
        site.until_whole()
