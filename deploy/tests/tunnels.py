"""Tests the files of `arbiterctl tunnels render` on two Debian systems. `scripts/tunnel-test` starts this.

    python deploy/tests/tunnels.py IMAGE

IMAGE is the folder with the Debian of both systems. The files come from crates/arbiter-setup/tests/golden, which has what the command
writes. Where the kernel has xfrm interfaces, a tunnel with such an interface is tested too.
"""

import shutil
import signal
import subprocess
import sys
from pathlib import Path

import steps
import systems
from systems import on, run, until

GOLDEN = systems.REPOSITORY / "crates/arbiter-setup/tests/golden"

# Both ends, as in the files. The name of the peer's folder is another one.
ENDS = {"gateway": ("172.16.1.157", "54.223.192.238"), "peer-strongswan": ("10.10.1.100", "52.50.130.77")}

# The hosts behind the ends, with what they ping. The last one is in none of the tunnel's networks.
HOSTS = {
    "cloud": ("172.16.3.10", "gateway", "10.10.3.10"),
    "site": ("10.10.3.10", "peer-strongswan", "172.16.3.10"),
    "stranger": ("192.168.7.10", "gateway", "10.10.3.10"),
}

# The packets of each host have a routing table of their own, with the first of these numbers.
TABLES = 1000

# Packets for the other side that an end sends unencrypted.
UPLINK = """
table ip uplink {
    counter gateway {}
    counter peer-strongswan {}
    chain arriving {
        type filter hook prerouting priority raw;
        iifname gateway ip daddr { 10.10.0.0/16, 10.20.0.0/16, 169.254.100.1 } counter name gateway drop
        iifname peer-strongswan ip daddr { 172.16.0.0/16, 169.254.100.2 } counter name peer-strongswan drop
    }
}
"""

# The gateway's uplink belongs to netplan and systemd-networkd. On the peer that runs too, but another program configures the uplink.
NETPLAN = """
network:
  version: 2
  ethernets:
    eth0:
      addresses: [{address}/24]
      routes:
        - to: default
          via: {router}
"""
OTHER = """
[Unit]
DefaultDependencies=no
Wants=network.target
After=network-pre.target
Before=network.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'until ip link set eth0 up; do sleep 0.1; done'
ExecStart=ip address add {address}/24 dev eth0
ExecStart=ip route add default via {router}
# If strongSwan does IPsec itself, it needs an own address in each network.
ExecStart=ip address add 10.20.0.1/32 dev lo
[Install]
WantedBy=multi-user.target
"""

# What an earlier version had installed, in short. Without its first line, the last file would be somebody else's.
EARLIER = {
    "etc/systemd/network/50-ipsec1.netdev": "[NetDev]\nName=ipsec1\nKind=xfrm\n[Xfrm]\nInterfaceId=1\nIndependent=yes\n",
    "etc/systemd/system/ipsec1-mss.service": """
[Unit]
PartOf=nftables.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=nft add table inet ipsec1
ExecStop=nft delete table inet ipsec1
[Install]
WantedBy=multi-user.target
""",
    "etc/systemd/system/ipsec1.service": "# Made by `arbiterctl tunnels render`.\n[Service]\nType=oneshot\nExecStart=true\n",
}


class Tunnel:
    """Two systems with the two ends of a tunnel, and hosts behind them that ping each other all the time."""

    def __init__(self, kind: str, image: Path, folder: Path, userland: bool):
        self.kind, self.notes, self.before, self.streams = kind, [], {}, []
        self.systems = {end: systems.System(end, image, folder / kind, userland) for end in ENDS}
        for end, system in self.systems.items():
            shutil.copytree(GOLDEN / kind / end, system.root / "srv/tunnel")
            shutil.copytree(GOLDEN / "link/strongswan-1", system.root / "srv/link")
            # As after a copy by somebody who lets others read nothing. It must not change /etc or /usr.
            run("chmod", "-R", "go=", str(system.root / "srv/tunnel"), str(system.root / "srv/link"))
            address = ENDS[end][0]
            values = {"address": address, "router": f"{address.rpartition('.')[0]}.1"}
            units = ["systemd-networkd"]
            if end == "gateway":
                system.write("etc/netplan/uplink.yaml", NETPLAN.format(**values)).chmod(0o600)
            else:
                system.write("etc/systemd/system/uplink.service", OTHER.format(**values))
                units.append("uplink")
            run("systemctl", "--quiet", f"--root={system.root}", "enable", *units)
            # It would wait for an uplink that systemd-networkd does not have.
            run("systemctl", "--quiet", f"--root={system.root}", "mask", "systemd-networkd-wait-online")

    def boot(self):
        for system in self.systems.values():
            system.switch_on()
        for end, system in self.systems.items():
            system.plug_in(ENDS[end][0])
        for table, (_, end, _) in enumerate(HOSTS.values(), TABLES):
            run("ip", "route", "add", "default", "via", ENDS[end][0], "table", str(table))
        for system in self.systems.values():
            system.wait()

    def end(self):
        for stream in self.streams:
            stream.kill()
            stream.wait()
        for system in self.systems.values():
            system.switch_off()
            run("ip", "netns", "delete", system.name)

    def unencrypted(self, end: str) -> int:
        """How many unencrypted packets an end has sent to the other side since the last call."""
        counted = systems.counted(end)
        new, self.before[end] = counted - self.before.get(end, 0), counted
        return new

    def nothing_left_unencrypted(self):
        for end in self.before:
            if packets := self.unencrypted(end):
                raise RuntimeError(f"{packets} packets left {end} unencrypted")

    def is_up(self) -> bool:
        for host in ("cloud", "site"):
            on(host, "ping", "-c", "1", "-W", "1", HOSTS[host][2])
        return True

    def is_down(self) -> bool:
        try:
            return not self.is_up()
        except RuntimeError:
            return True

    def unencrypted_packets_are_seen(self):
        self.boot()
        for host, (_, _, target) in HOSTS.items():
            ping = ["nsenter", f"--net=/run/netns/{host}", "ping", "-q", "-i", "0.1", target]
            self.streams.append(subprocess.Popen(ping, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        for end in ENDS:
            on(end, "sysctl", "-qw", "net.ipv4.ip_forward=1")
            until(30, lambda end=end: systems.counted(end))

    def installation_refuses_what_would_break_other_tunnels(self):
        peer = self.systems["peer-strongswan"]

        def refused(why: str):
            try:
                peer.inside("sh", "tunnel/install.sh")
            except RuntimeError as error:
                if why not in str(error):
                    raise
            else:
                raise RuntimeError(f"it did not say: {why}")

        peer.inside("apt-get", "-qy", "install", "strongswan-starter")
        refused("strongswan-starter.service is active or enabled")
        peer.inside("systemctl", "disable", "--now", "strongswan-starter")
        own = peer.write("etc/swanctl/conf.d/tunnel-1.conf", "connections {}\n")
        refused("/etc/swanctl/conf.d/tunnel-1.conf belongs to something else")
        own.unlink()
        if (peer.root / "usr/sbin/charon-systemd").exists():
            raise RuntimeError("it refused after it had installed packages")

    def installation_replaces_what_an_earlier_version_installed(self):
        gateway = self.systems["gateway"]
        gateway.inside("apt-get", "-qy", "install", "nftables")
        for path, text in EARLIER.items():
            gateway.write(path, text)
        gateway.inside("networkctl", "reload")
        gateway.inside("systemctl", "enable", "--now", "ipsec1-mss")
        gateway.inside("sh", "tunnel/install.sh")
        left = [path for path in EARLIER if (gateway.root / path).exists() and not path.endswith("/ipsec1.service")]
        if left:
            raise RuntimeError(f"left: {left}")

    def tunnel_comes_up_although_the_peer_refused_it(self):
        gateway, peer = self.systems["gateway"], self.systems["peer-strongswan"]
        # Without a configuration.
        peer.inside("apt-get", "-qy", "install", "charon-systemd")
        gateway.inside("sh", "tunnel/install.sh")
        self.unencrypted("gateway")
        until(60, lambda: "NO_PROPOSAL_CHOSEN" in gateway.inside("journalctl", "-u", "strongswan"))
        self.nothing_left_unencrypted()
        peer.inside("sh", "tunnel/install.sh")
        self.unencrypted("peer-strongswan")
        until(60, self.is_up)
        self.nothing_left_unencrypted()

    def nothing_leaves_unencrypted_while_an_end_is_stopped(self):
        for system in self.systems.values():
            system.inside("systemctl", "stop", "strongswan")
            until(60, self.is_down)
            self.nothing_left_unencrypted()
            system.inside("systemctl", "start", "strongswan")
            until(90, self.is_up)
            self.nothing_left_unencrypted()

    def limit_of_segments_survives_changes_of_nftables(self):
        gateway = self.systems["gateway"]

        def listed() -> bool:
            return "maxseg size set 1360" in gateway.inside("nft", "list", "table", "inet", "ipsec1")

        for change in ("enable --now", "reload", "restart", "stop", "start"):
            gateway.inside("systemctl", *change.split(), "nftables")
            if not listed():
                raise RuntimeError(f"it is gone after `systemctl {change} nftables`")
        # Until the rules are back, strongSwan itself must drop what it does not encrypt.
        gateway.inside("systemctl", "stop", "ipsec1-watch")
        gateway.inside("nft", "flush", "ruleset")
        on("stranger", "ping", "-c", "3", "-W", "1", HOSTS["stranger"][2], good=(0, 1))
        gateway.inside("systemctl", "start", "ipsec1-watch")
        until(30, listed)
        self.nothing_left_unencrypted()

    def tunnel_survives_changes_of_interfaces(self):
        for end, system in self.systems.items():
            system.inside("systemctl", "restart", "systemd-networkd")
            until(60, self.is_up)
            if self.kind == "policy-based":
                continue
            far = "10.20.0.1" if end == "gateway" else "172.16.3.10"
            until(30, lambda end=end, far=far: f" src {ENDS[end][0]} " in on(end, "ip", "route", "get", far))
            on(end, "ip", "link", "delete", "ipsec1")
            if not self.is_down():
                raise RuntimeError("the tunnel does not use its interface")
            self.nothing_left_unencrypted()
            system.inside("systemctl", "restart", "ipsec1")
            until(60, self.is_up)
        self.nothing_left_unencrypted()

    def has_link(self) -> bool:
        rules = on("gateway", "ip", "rule")
        return all(f"\n{number}:\t" in rules for number in (4, 5, 6, 7)) and ",UP," in on("gateway", "ip", "link", "show", "detour")

    def tunnel_survives_a_reconfigured_uplink(self):
        """As after `netplan apply`, or a boot at which the uplink comes late. systemd-networkd deletes strongSwan's routing rule."""
        gateway = self.systems["gateway"]
        gateway.inside("networkctl", "reconfigure", "eth0")
        until(30, lambda: not on("gateway", "ip", "rule", "show", "priority", "220"))
        until(60, self.is_up)

    def installation_keeps_the_rules_and_routes_of_others(self):
        gateway = self.systems["gateway"]
        on("gateway", "ip", "rule", "add", "priority", "10", "lookup", "10")
        on("gateway", "ip", "route", "add", "198.51.100.0/24", "dev", "eth0", "table", "10")

        for folder in ("link", "tunnel"):
            gateway.inside("sh", f"{folder}/install.sh")
            gateway.inside("/lib/systemd/systemd-networkd-wait-online", "--interface=eth0")
            for kind in ("rule", "route"):
                if not on("gateway", "ip", kind, "show", "table", "10"):
                    raise RuntimeError(f"{folder}/install.sh has deleted the {kind}")
            until(60, self.is_up)

    def link_to_other_gateways_survives_a_restart_of_networkd(self):
        gateway = self.systems["gateway"]
        until(30, self.has_link)
        # It would restore what is missing.
        gateway.inside("systemctl", "stop", "detour")
        gateway.inside("systemctl", "restart", "systemd-networkd")
        until(60, self.is_up)
        if not self.has_link():
            raise RuntimeError(on("gateway", "ip", "rule"))
        gateway.inside("systemctl", "start", "detour")

    def tunnel_returns_after_both_ends_booted_together(self):
        for _ in range(2):
            for system in self.systems.values():
                system.inside("systemctl", "reboot")
            for system in self.systems.values():
                system.parent.wait(timeout=120)
                run("ip", "netns", "delete", system.name)
            self.boot()
            until(90, self.is_up)
            self.nothing_left_unencrypted()
            until(30, self.has_link)

    def logs(self) -> str:
        """The last lines of what ran on each system."""
        said = []
        for system in self.systems.values():
            for words in ("journalctl --no-pager -n 60", "ip rule", "ip route show table all", "nft list ruleset", "swanctl --list-sas"):
                try:
                    text = system.inside(*words.split())
                except RuntimeError as error:
                    text = str(error)
                said.append(f"== {system.name}: {words}\n{text}")
        return "\n".join(said)


STEPS = [
    Tunnel.unencrypted_packets_are_seen,
    Tunnel.installation_refuses_what_would_break_other_tunnels,
    Tunnel.installation_replaces_what_an_earlier_version_installed,
    Tunnel.tunnel_comes_up_although_the_peer_refused_it,
    Tunnel.nothing_leaves_unencrypted_while_an_end_is_stopped,
    Tunnel.limit_of_segments_survives_changes_of_nftables,
    Tunnel.tunnel_survives_changes_of_interfaces,
    Tunnel.installation_keeps_the_rules_and_routes_of_others,
    Tunnel.link_to_other_gateways_survives_a_restart_of_networkd,
    Tunnel.tunnel_survives_a_reconfigured_uplink,
    Tunnel.tunnel_returns_after_both_ends_booted_together,
]


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    image = Path(sys.argv[1]).resolve()
    folder = image.parent / "tunnels"
    folder.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=700", "none", str(folder))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    systems.begin()
    run("nft", UPLINK)
    systems.translate(dict(ENDS.values()), "172.16.0.0/16")
    for table, (host, (address, _, _)) in enumerate(HOSTS.items(), TABLES):
        systems.add_host(host)
        systems.connect(host, address)
        # While its end is off, no packet takes another way.
        run("ip", "route", "add", "unreachable", "default", "metric", "1000", "table", str(table))
        run("ip", "rule", "add", "iif", host, "lookup", str(table))
    userland = not systems.has_xfrm_interfaces()
    for kind in ("policy-based",) if userland else ("modern", "policy-based"):
        print(f"{kind}, with IPsec in {'strongSwan' if userland else 'the kernel'}", flush=True)
        tunnel = Tunnel(kind, image, folder, userland)
        try:
            results = steps.take_all(tunnel, STEPS)
        finally:
            tunnel.end()
        if results[-1]["error"]:
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
