"""Instances as Debian's cloud image makes them, a login to them, and all that such a host has."""

import functools
import re
import shlex
import subprocess

import systems
from installation import Installation

# cloud-init turns this into a file of netplan.
NETWORK = "version: 2\nethernets:\n  eth0:\n    dhcp4: true\n"

# The test has written /etc/hosts, and a container has no disk to grow.
USER_DATA = """#cloud-config
manage_etc_hosts: false
resize_rootfs: false
growpart: {mode: "off"}
apt: {preserve_sources_list: true}
locale: false
"""

# A login leads to root, in /srv.
SSH = '#!/bin/sh\nhost=$1\nshift\nexec sh "$HOME/logins/$host" sh -c "$*"\n'
SCP = '#!/bin/sh\nexec ssh "${2%:}" "cat >$1" <"$1"\n'
SUDO = '#!/bin/sh\nexec "$@"\n'

# What an uninstall must restore. Files with `-` at the end are the backups of the lists of users.
VIEWS = [
    "find /etc /opt /usr/local /usr/bin /usr/lib/systemd -type f -not -name '*-' -not -name ld.so.cache -exec md5sum {} +",
    "find /etc /opt /usr/local -not -type f",
    "find /run /usr /var -name '*arbiter*' -o -name '*detour*'",
    "systemctl list-units --all --plain --no-legend 'arbiter*' 'detour*'",
    "ip -brief link",
    "ip -4 -brief address",
    "ip -4 rule",
    "ip -4 route show table all",
    "nft --stateless list ruleset",
    "tc qdisc",
    "ss -Hlntu | awk '{ print $1, $5 }'",
    "sysctl net.ipv4.conf",
]


def use_cloud_init(system: systems.System):
    """Before its first boot."""
    (system.root / "etc/cloud/cloud-init.disabled").unlink()
    seed = {"meta-data": f"instance-id: {system.name}\n", "user-data": USER_DATA, "network-config": NETWORK}
    for name, text in seed.items():
        system.write(f"var/lib/cloud/seed/nocloud/{name}", text)
    systems.run("systemctl", "--quiet", f"--root={system.root}", "enable", "systemd-networkd")
    # A container has no udev, which cloud-init tells about the new file.
    system.write("usr/bin/udevadm", "#!/bin/sh\n").chmod(0o755)
    system.write("usr/bin/sudo", SUDO).chmod(0o755)


def connect_by_dhcp(system: systems.System, address: str, dns_server: str = ""):
    system.plug_in(address)
    server = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--no-ping", "--leasefile-ro", "--bind-interfaces"]
    lease = [f"--interface={system.name}", "--except-interface=lo", f"--dhcp-range={address},{address},1d"]
    if dns_server:
        lease.append(f"--dhcp-option=option:dns-server,{dns_server}")
    with open(system.root.parent / "dhcp", "a") as log:
        subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *server, *lease], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    system.wait()


def instances_have_cloud_init_netplan_and_dhcp(site: Installation):
    site.vpc.new_system = functools.partial(site.system, before_boot=use_cloud_init)
    site.vpc.connect = connect_by_dhcp


def laptop_has_ssh_and_scp(site: Installation):
    for name, text in {"ssh": SSH, "scp": SCP}.items():
        program = site.folder / "package/usr/bin" / name
        program.write_text(text)
        program.chmod(0o755)
    (site.folder / "logins").mkdir()


def log_in(site: Installation, name: str) -> systems.System:
    """Waits for the end of its boot, and lets `ssh` reach it."""
    system = site.booted(name)
    system.wait()
    (site.folder / "logins" / name).write_text(f'exec {shlex.join(system.entrance())} "$@"\n')
    return system


def contents(system: systems.System) -> set[str]:
    lines = [line for view in VIEWS for line in system.inside("sh", "-c", view).splitlines()]
    return {re.sub(r"\s+", " ", line).strip() for line in lines}
