"""The installations that `kernel.py` tests: their tunnels, the link between the gateways, and the routing of the site."""

import re
import shutil
from pathlib import Path

from kernel_cluster import Cluster, stack_configuration
from kernel_hosts import SIDES, SITE, SITE_HOST, VPC, Host, Side, eventually
from systems import REPOSITORY

CHARON_LOG = "charon {\n filelog {\n  stderr {\n   default = 1\n  }\n }\n}\n"

# The site's core router runs FRR, as in the lab. BIRD calculates its routes only once a second, which would add to each outage.
CORE_ROUTER = f"router ospf\n network {SITE} area 0\n"
FRR_OPTIONS = "--log stdout --vty_port 0 --config_file"

FORWARDED_PROBES = f'\n[forwarded_probes]\nhosts = ["{SITE_HOST}"]\n'


class Rendered:
    """What `arbiterctl tunnels render` writes for the stack's configuration. The site knows only what OSPF tells it."""

    bfd = True

    def __init__(self, policy_based: bool, has_forwarded_probes: bool = False) -> None:
        self.policy_based = policy_based
        self.has_forwarded_probes = has_forwarded_probes

    def configuration(self) -> str:
        text = stack_configuration(self.bfd) + (FORWARDED_PROBES if self.has_forwarded_probes else "")
        return text.replace("[[tunnel]]\n", "[[tunnel]]\npolicy_based = true\n") if self.policy_based else text

    def install(self, hosts: dict[str, Host], cluster: Cluster) -> None:
        for side in SIDES:
            cluster.locally("tunnels", "secret", f"tunnel-{side.number}.psk")
        cluster.locally("tunnels", "render", "--out", "tunnels", "cluster.toml")
        rendered = cluster.folder / "tunnels"

        for side in SIDES:
            tunnel = rendered / f"tunnel-{side.number}"
            router = hosts[f"router-{side.number}"]
            router.write("etc/bird/bird.conf", (tunnel / "peer-strongswan/bird.conf").read_text())
            install_end(router, [tunnel / "peer-strongswan"], side)
            start_bird(router)

            gateway = hosts[f"gateway-{side.number}"]
            install_end(gateway, [tunnel / "gateway", rendered / "link" / gateway.name], side)
            start_link(gateway)
            gateway.run(f"sh {REPOSITORY}/deploy/package/inject.sh")

        start_core_router(hosts["site"])


def start_core_router(site: Host) -> None:
    site.write("etc/frr/ospfd.conf", CORE_ROUTER)
    site.switch_on()
    site.run("install -d -o frr -g frr /run/frr")
    site.start("zebra", f"/usr/lib/frr/zebra {FRR_OPTIONS} /dev/null")
    eventually(30, lambda: site.run("ls /run/frr/zserv.api"))
    site.start("ospfd", f"/usr/lib/frr/ospfd {FRR_OPTIONS} /etc/frr/ospfd.conf")

    # With OSPF's default times, the routers meet after 40 s.
    eventually(120, lambda: answers_are_home(site))


def answers_are_home(site: Host) -> bool:
    """Whether the core router sends to each subnet through that subnet's first tunnel."""
    return all(f"via 10.10.{side.number}.100 " in site.run(f"ip route get {side.private}") for side in SIDES)


def install_end(host: Host, folders: list[Path], side: Side) -> None:
    """Does what install.sh and the units do."""
    for folder in folders:
        for part in ("etc", "usr"):
            shutil.copytree(folder / part, host.folder / part, dirs_exist_ok=True)
    host.write("etc/strongswan.d/log.conf", CHARON_LOG)
    host.switch_on()

    unit = (host.folder / f"etc/systemd/system/ipsec{side.number}.service").read_text()
    commands = re.findall(r"^ExecStart=(-?)(.*)", unit, re.MULTILINE)
    host.run("\n".join(f"{command} || true" if may_fail else command for may_fail, command in commands))
    host.run("/lib/systemd/systemd-sysctl /etc/sysctl.d/90-tunnels.conf")

    host.start("charon", "charon-systemd")
    eventually(30, lambda: host.run("swanctl --load-all --noprompt"))
    start_watch(host, side)


def start_link(gateway: Host) -> None:
    """The unit's command keeps running, and restores what is missing."""
    unit = (gateway.folder / "etc/systemd/system/detour.service").read_text()
    [command] = re.findall(r"^ExecStart=(.*)", unit, re.MULTILINE)
    gateway.start("link", command)


def start_bird(host: Host) -> None:
    host.run("mkdir /run/bird")
    host.start("bird", "bird -f")


def start_watch(host: Host, side: Side) -> None:
    host.start("watch", f"sh /usr/local/lib/ipsec{side.number}-watch.sh")


IPSEC_CONF = """
conn tunnel
    keyexchange=ikev1
    authby=secret
    ike=aes128-sha1-modp1024!
    esp=aes128-sha1-modp1024!
    left={local}
    leftid={public}
    leftsubnet=0.0.0.0/0
    right={remote}
    rightsubnet=0.0.0.0/0
    mark=100
    auto={auto}
"""

VTI = """
ip link add vti1 type vti local {local} remote {remote} key 100
ip address add {inside}/30 dev vti1
sysctl -qw net.ipv4.conf.vti1.disable_policy=1
ip link set vti1 mtu 1436 up
"""

# The site has no route to the addresses in this tunnel, so its router masquerades them. The other chain keeps connection tracking on.
NAT_RULE = f"add rule ip nat out ip saddr {SIDES[1].inside}.0/30 oifname lan masquerade"
NAT = f"""
table ip nat {{
    chain out {{ type nat hook postrouting priority srcnat; }}
    chain other {{ type nat hook postrouting priority srcnat; ip daddr 192.0.2.1 masquerade; }}
}}
{NAT_RULE}
"""

# No probe of the kind `forwarding`. The first one names its interface, so it needs no route. The second one passes the NAT.
VTI_PROBES = f"""
[[probe]]
name = "tunnel-1"
path = "tunnel-1"
target = "{SIDES[0].inside}.1"
interface = "vti1"

[[probe]]
name = "tunnel-2"
path = "tunnel-2"
target = "{SITE_HOST}"
"""

ROUTE_TO_SITE = f"ip route add {SITE} dev vti1 table 10"


class Vti:
    """An installation made by hand, with the link that docs/detour.md describes. The site answers through the second tunnel."""

    bfd = False

    def configuration(self) -> str:
        sections = re.split(r"^(?=\[)", stack_configuration(self.bfd), flags=re.MULTILINE)
        return "".join(section for section in sections if '\npath = "' not in section) + VTI_PROBES

    def install(self, hosts: dict[str, Host], cluster: Cluster) -> None:
        for side, other in zip(SIDES, reversed(SIDES), strict=True):
            router = hosts[f"router-{side.number}"]
            router.write("etc/strongswan.d/routes.conf", "charon {\n install_routes = no\n}\n")
            start_vti(router, IPSEC_CONF.format(local=side.router, public=side.router, remote=side.elastic_ip, auto="add"))
            router.run(VTI.format(local=side.router, remote=side.elastic_ip, inside=f"{side.inside}.1") + f"ip route add {VPC} dev vti1")
            eventually(30, lambda router=router: "tunnel:" in router.run("ipsec statusall"))

            gateway = hosts[f"gateway-{side.number}"]
            gateway.write("etc/systemd/system/arbiterd.service.d/detour.conf", CAPABILITY)
            start_vti(gateway, IPSEC_CONF.format(local=side.gateway, public=side.elastic_ip, remote=side.router, auto="start"))
            gateway.run(VTI.format(local=side.gateway, remote=side.router, inside=f"{side.inside}.2"))
            gateway.run(f"ip rule add priority 10 from all lookup 10; {ROUTE_TO_SITE}")
            gateway.run(script_of_the_manual(side, other))
            eventually(30, lambda gateway=gateway: "default via" in gateway.run("ip route show table 220"))

        hosts["router-2"].run(f"nft '{NAT}'")
        hosts["site"].switch_on()
        hosts["site"].run(f"ip route add {VPC} via 10.10.2.100")


CAPABILITY = "[Service]\nAmbientCapabilities=CAP_NET_ADMIN\nCapabilityBoundingSet=CAP_NET_ADMIN\n"


def start_vti(host: Host, connection: str) -> None:
    host.write("etc/ipsec.conf", connection)
    host.write("etc/ipsec.secrets", ': PSK "a-key-for-tests-only"\n')
    host.switch_on()
    host.start("charon", "ipsec start --nofork")


def script_of_the_manual(side: Side, other: Side) -> str:
    """The manual has it for the first gateway."""
    manual = (REPOSITORY / "docs/detour.md").read_text()
    [script] = re.findall(r"^```sh\n(.*?)^```", manual, re.MULTILINE | re.DOTALL)
    changes = {
        SIDES[0].gateway: side.gateway,
        SIDES[1].gateway: other.gateway,
        "169.254.74.1/": f"169.254.74.{side.number}/",
        "via 169.254.74.2": f"via 169.254.74.{other.number}",
        "ipsec1": "vti1",
    }
    return re.sub("|".join(map(re.escape, changes)), lambda found: changes[found[0]], script)
