"""The steps of `production.py` in which the nodes find nothing outside their region, and update themselves."""

import functools
import re
import subprocess

import failures
import setting_up
import simulated_aws
import systems
import used_hosts
from data_centre import SERVER
from installation import Installation, expect
from moto.core import DEFAULT_ACCOUNT_ID
from moto.sns.models import sns_backends
from simulated_ec2 import REGION
from systems import run, until

COMMANDS_MAX = 8

# In this test's own network namespace.
RESOLVER = "169.254.169.253"

# A package whose update stops the tunnels for some seconds, in a repository that automatic updates use.
PATCH = r"""
mkdir -p patch/DEBIAN repository
build() {
    printf 'Package: strongswan-patch\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: none\n' $1 >patch/DEBIAN/control
    dpkg-deb --build patch repository/strongswan-patch.deb
}
build 1
dpkg --install repository/strongswan-patch.deb
printf '#!/bin/sh\nsystemctl stop strongswan; sleep 3; systemctl start strongswan\n' | install /dev/stdin patch/DEBIAN/postinst
build 2

cd repository
cp ../patch/DEBIAN/control Packages
printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n' *.deb $(stat -c %s *.deb) "$(sha256sum *.deb)" >>Packages
printf 'Origin: patches\nSHA256:\n %.64s %s Packages\n' "$(sha256sum Packages)" $(stat -c %s Packages) >Release
echo 'deb [trusted=yes] copy:/srv/repository ./' >/etc/apt/sources.list.d/patches.list
echo 'Unattended-Upgrade::Origins-Pattern { "origin=patches"; }; APT::Periodic::Unattended-Upgrade always;' >/etc/apt/apt.conf.d/99patches
apt-get -q update || true
"""


def manual_has_few_commands_up_to_the_drill(site: Installation):
    """The first block of each step. Later ones are for failures."""
    sections = re.findall(r"(?ms)^## [1-5]\. .*?```sh\n(.*?)```", (systems.REPOSITORY / "docs/deploying.md").read_text())
    count = len("".join(sections).replace("\\\n", "").splitlines())
    site.notes.append(f"{count} commands")
    expect("five steps within the limit", (len(sections), count <= COMMANDS_MAX), (5, True))


def make_like_a_cloud_image(system: systems.System):
    system.inside("apt-get", "-qy", "install", "systemd-resolved", "unattended-upgrades")
    system.write("etc/apt/sources.list.d/gone.list", f"deb http://{simulated_aws.MIRROR}/debian gone-backports main\n")
    system.write("etc/hosts", "127.0.0.1 localhost\n")
    system.inside("ln", "-sf", "/run/systemd/resolve/stub-resolv.conf", "/etc/resolv.conf")
    system.inside("systemctl", "reload", "dbus")
    system.inside("systemctl", "restart", "systemd-resolved")
    until(30, lambda: SERVER in system.inside("resolvectl", "dns", "eth0"))


def stack_is_created_with_a_name_server_on_premises(site: Installation):
    expect("the region", REGION, "cn-north-1")
    run("ip", "address", "add", RESOLVER, "dev", "lo")
    known = [f"--host-record={it},{systems.AWS}" for it in (*simulated_aws.HOSTS, simulated_aws.MIRROR) if REGION in it]
    server = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/", "--bind-interfaces"]
    subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *server, f"--listen-address={RESOLVER}", *known], stderr=subprocess.DEVNULL)

    site.vpc.connect = functools.partial(used_hosts.connect_by_dhcp, dns_server=SERVER)
    site.vpc.prepare = make_like_a_cloud_image
    setting_up.stack_is_created(site, Mirror=f"http://{simulated_aws.MIRROR}")


def cut_line_fails_over_and_the_alarm_is_sent(site: Installation):
    site.bring_home()
    [topic] = sns_backends[DEFAULT_ACCOUNT_ID][REGION].topics.values()
    told = len(topic.sent_notifications)
    with failures.cut_line(site) as seen:
        until(90, lambda: "tunnel-1" in str(topic.sent_notifications[told:]))
    site.notes.append(f"the private host had no answer for {seen.gap:.2f} s")


def both_gateways_update_strongswan_at_once_and_no_packet_is_lost(site: Installation):
    gateways = [site.systems[it] for it in ("gateway-1", "gateway-2")]
    for gateway in gateways:
        gateway.inside("sh", "-ec", PATCH)

    with site.no_loss_in_the_tunnels():
        updates = [subprocess.Popen([*it.entrance(), "systemctl", "start", "apt-daily-upgrade"]) for it in gateways]
        expect("the exit codes", [it.wait(timeout=600) for it in updates], [0, 0])
        expect("the versions", [it.inside("dpkg-query", "-Wf", "${Version}", "strongswan-patch") for it in gateways], ["2", "2"])
        site.bring_home()
