"""docs/replacing.md."""

import re
from concurrent.futures import ThreadPoolExecutor

from installation import Installation, token_in
from lab import BOTH_ON_2, NODES
from operating import ROUTERS_NOTICE_MS, boot_id
from page import Section
from procedure import Group, expect, procedure, until

# It notes when it began and ended. The host answers again only after its boot.
PATCH_AND_REBOOT = """#!/bin/sh
echo "begin $1" >>patched
booted=$(ssh "$1" cat /proc/sys/kernel/random/boot_id)
ssh "$1" sudo reboot
until now=$(ssh "$1" cat /proc/sys/kernel/random/boot_id 2>/dev/null) && [ "$now" != "$booted" ]; do sleep 0.5; done
echo "end $1" >>patched
"""


def patch_night(site: Installation, page: Section, nodes: list[str]):
    """The page allows the same job on all nodes at once."""
    job = site.home / "patch-and-reboot"
    job.write_text(PATCH_AND_REBOOT)
    job.chmod(0o755)
    (site.home / "patched").write_text("")
    booted = {node: boot_id(site, node) for node in nodes}

    def patch(node: str):
        for command in page.commands():
            site.type(command, replace={"strongswan-1": node}, before='PATH="$HOME:$PATH"')

    with site.lab.gaps_of_at_most(0, ROUTERS_NOTICE_MS), ThreadPoolExecutor(len(nodes)) as jobs:
        list(jobs.map(patch, nodes))
        expect("the voters after the last job", site.voters(), sorted(NODES))
        site.lab.until_packets_flow()

    events = (site.home / "patched").read_text().split()[::2]
    expect("one job after the other", events, ["begin", "end"] * len(nodes))
    expect("the nodes that have not booted", [node for node in nodes if boot_id(site, node) == booted[node]], [])
    expect("the nodes that have the lock", site.locked_nodes(), [])


@procedure(Group.QUICK, "replacing#May this node go")
def patch_a_gateway(site: Installation, page: Section):
    patch_night(site, page, ["strongswan-1"])


@procedure(Group.HOSTS, "replacing#May this node go")
def patch_all_nodes(site: Installation, page: Section):
    patch_night(site, page, NODES)


def invite(site: Installation, identity: Section, node: str):
    """Gives a new host the identity of its node, as in a cluster from `init`."""
    screen = site.type(identity.command("member invite"), replace={"witness": node})
    site.type(identity.command("arbiterd join"), node, answers=token_in(screen))


def replace_instance(site: Installation, node: str) -> str:
    """Returns the id of a new one on the same interface, which has the package."""
    interface = site.lab.interface(node)["id"]
    site.lab.set_state(node, "terminated")
    instance = site.lab.launch(interface)
    site.install_package(node)
    return instance


@procedure(Group.HOSTS, "replacing#The identity of a new host")
def new_instances_on_the_same_interfaces(site: Installation, identity: Section):
    with site.lab.no_loss():
        replace_instance(site, "witness")
        invite(site, identity, "witness")
        site.until_whole()

    gateway = replace_instance(site, "strongswan-1")
    expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)
    invite(site, identity, "strongswan-1")
    site.until_whole()

    until("the policy names the new gateway", lambda: gateway in site.policy())
    expect("the policy names an instance that is gone", gone_instances_in_policy(site), [])
    site.bring_home()


def gone_instances_in_policy(site: Installation) -> list[str]:
    instances = site.lab.ec2("world")["instances"].values()
    return [instance["id"] for instance in instances if instance["state"] == "terminated" and instance["id"] in site.policy()]


@procedure(Group.HOSTS, "replacing#Auto Scaling groups", "replacing#The identity of a new host")
def lifecycle_hook(site: Installation, page: Section, identity: Section):
    site.leave_out(page.command("modify-network-interface-attribute"), "the lab's interfaces outlive their instances already")
    instance = site.lab.instance("strongswan-1")["id"]
    # The lab has no Auto Scaling. This function notes the call.
    handler = f'INSTANCE={instance} GROUP=gateway-1 HOOK=wait; aws() {{ echo "$@" >completed; }}'

    with site.lab.no_loss():
        site.type(page.command("may-go"), before=handler)
    expect("the hook is completed", f"--instance-id {instance}" in (site.home / "completed").read_text(), True)
    expect("the routes in EC2", site.lab.routes(), BOTH_ON_2)

    with site.lab.gaps_of_at_most(0, ROUTERS_NOTICE_MS):
        replace_instance(site, "strongswan-1")
        invite(site, identity, "strongswan-1")
        site.until_whole()
    until("the nodes that have the lock", site.locked_nodes, [], 10)


def new_interface(site: Installation, old: dict, new_id: str, address: str):
    site.lab.ec2("interfaces", {"id": new_id, "zone": old["zone"], "subnet": old["subnet"], "private_ip": address})


@procedure(Group.HOSTS, "replacing#A gateway with a new interface", "replacing#The identity of a new host")
def gateway_with_a_new_interface(site: Installation, page: Section, identity: Section):
    replace = page.command("gateway replace")
    example, interface = re.search(r"--instance (\S+) --eni (\S+)", replace).groups()
    old = site.lab.interface("strongswan-1")

    with site.lab.gaps_of_at_most(0, ROUTERS_NOTICE_MS):
        site.type('arbiterctl drain strongswan-1 --reason "new interface" --wait')
        site.lab.ec2(f"interfaces/{old['id']}", {"delete_on_termination": True})
        site.lab.set_state("strongswan-1", "terminated")
        new_interface(site, old, interface, old["private_ip"])
        site.lab.ec2(f"interfaces/{interface}", {"source_dest_check": False, "elastic_ip": old["elastic_ip"]["public_ip"]})
        instance = site.lab.launch(interface)
        site.install_package("strongswan-1")

        site.type(replace, replace={f"--instance {example}": f"--instance {instance}"})
        site.type(page.command("member replace"))
        invite(site, identity, "strongswan-1")
        site.type(page.command("undrain"))
        site.bring_home()

    expect("the target of the last call", site.lab.changes()[-1]["params"]["NetworkInterfaceId"], interface)


@procedure(Group.HOSTS, "replacing#A witness with a new address", "replacing#The identity of a new host", is_last=True)
def witness_with_a_new_address(site: Installation, page: Section, identity: Section):
    replace = page.command("member replace")
    address = re.search(r"--address (\S+):", replace)[1]
    old = site.lab.interface("witness")
    interface = "eni-0d4e6f8a0b2c3d5e7"

    with site.lab.no_loss(), site.lab.no_change():
        site.lab.set_state("witness", "terminated")
        new_interface(site, old, interface, address)
        instance = site.lab.launch(interface)
        site.install_package("witness")

        site.type(replace)
        invite(site, identity, "witness")
        new_address = f"s/{re.escape(old['private_ip'])}\\b/{address}/"
        new_ids = f"s/{old['attached_to']}/{instance}/; s/{old['id']}/{interface}/"
        site.type(page.command("policy edit"), before=site.editor(f"{new_address}; {new_ids}"))
        for node in NODES:
            site.run(node, f"sed -E -i '{new_address}' /etc/arbiter/cluster.toml")
        site.run("laptop", f"sed -E -i '{new_address}' .config/arbiterctl.toml")

        site.type(page.command("arbiterctl status"))
        site.until_whole()

    site.lab.fault("gateway-crash")
    site.until_routes(BOTH_ON_2)
    site.lab.until_packets_flow()
