"""What a reader of docs/quick-start.md has: two gateways with tunnels and a script, and routers that ping through the tunnels."""

import shutil
import subprocess
import threading

import simulated_aws
import systems
import used_account
import used_hosts
from installation import DATA_CENTRE, OPERATOR, ROUTERS, Installation
from setting_up import install_router
from systems import on, until
from vpc import NETWORK

ADDRESSES = {1: "172.16.1.157", 2: "172.16.2.126"}
LAPTOP = "172.16.30.10"
IMAGE = "ami-12345678"

# The tunnels are rendered, because that is the shortest way to real ones. The cluster never sees this file.
TUNNEL = """
[[tunnel]]
path = "tunnel-{number}"
public = "{public}"
inside = "169.254.{number}00.2/30"
networks = ["{network}"]
peer = "{peer}"
peer_inside = "169.254.{number}00.1"
peer_networks = ["{site}"]
secret = "tunnel.psk"
policy_based = {policy_based}
"""

SESSION = """
[[probe]]
name = "bfd-{number}"
path = "tunnel-{number}"
kind = "bfd"
target = "169.254.{number}00.1"
source = "169.254.{number}00.2"
"""

# It has the settings and the name of the real one. If the other gateway is silent, it takes that one's route.
SCRIPT = """#!/bin/sh
VPN_ID={other}
VPN_RT_ID={other_table}
My_RT_ID={table}
Remote_IP=169.254.{number}00.1
while sleep 2; do
    ping -c 1 -W 1 $Remote_IP >/dev/null && echo "the tunnel is up"
    ping -c 5 -W 2 {other_address} >/dev/null ||
        curl -sS --aws-sigv4 aws:amz:eu-west-1:ec2 --user script:script https://ec2.eu-west-1.amazonaws.com/ -d Version=2016-11-15 \\
            -d Action=ReplaceRoute -d RouteTableId=$VPN_RT_ID -d DestinationCidrBlock={site} -d NetworkInterfaceId={interface}
done
"""

# The rule is the user's own, and no step may remove it.
RC_LOCAL = """#!/bin/sh -e
/opt/vpn_monitor.sh >>/var/log/vpn_monitor.log 2>&1 &
ip rule add priority 10 from all lookup 10
"""

# Set when the routers choose the return path by BFD.
has_bfd = threading.Event()


def launch(site: Installation, number: int) -> dict:
    ec2, address = site.ec2, ADDRESSES[number]
    made = ec2.create_network_interface(SubnetId=site.parameters[f"Gateway{number}Subnet"], PrivateIpAddress=address)
    interface = {"NetworkInterfaceId": made["NetworkInterface"]["NetworkInterfaceId"]}
    name = {"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": f"gateway-{number}"}]}
    wanted = {"ImageId": IMAGE, "KeyName": "anna", "NetworkInterfaces": [interface | {"DeviceIndex": 0}], "TagSpecifications": [name]}
    [instance] = ec2.run_instances(MinCount=1, MaxCount=1, **wanted)["Instances"]

    elastic = ec2.allocate_address()
    ec2.associate_address(AllocationId=elastic["AllocationId"], **interface)
    ec2.modify_network_interface_attribute(SourceDestCheck={"Value": False}, **interface)
    ec2.create_route(RouteTableId=site.parameters[f"RouteTable{number}"], DestinationCidrBlock=DATA_CENTRE, **interface)
    ids = {"instance": instance["InstanceId"], "interface": interface["NetworkInterfaceId"]}
    return ids | {"private": address, "public": elastic["PublicIp"]}


def vpc_has_two_networks_a_load_balancer_and_two_gateways(site: Installation):
    services, ec2 = site.aws.services, site.ec2
    services.moto = used_account.Front(services.moto)
    used_account.furnish(services.url, site.parameters)
    simulated_aws.publish_image(simulated_aws.DEBIAN_IMAGE, IMAGE)
    ec2.create_key_pair(KeyName="anna")

    for number in ADDRESSES:
        table = site.parameters[f"RouteTable{number}"]
        ec2.create_tags(Resources=[table], Tags=[{"Key": "Name", "Value": f"private-{number}"}])
        site.nodes[f"gateway-{number}"] = launch(site, number)


def laptop_reaches_the_private_addresses(site: Installation):
    on("operator", "ip", "address", "add", LAPTOP, "dev", "eth0")
    on("operator", "ip", "route", "add", NETWORK, "via", f"{OPERATOR.rpartition('.')[0]}.1", "src", LAPTOP)
    systems.run("ip", "route", "add", LAPTOP, "via", OPERATOR)


def render_tunnels(site: Installation):
    text = (systems.REPOSITORY / "cluster.example.toml").read_text()
    for number in ADDRESSES:
        ends = {"public": site.nodes[f"gateway-{number}"]["public"], "peer": ROUTERS[f"router-{number}"]}
        text += TUNNEL.format(number=number, network=NETWORK, site=DATA_CENTRE, policy_based=str(site.userland).lower(), **ends)
        text += SESSION.format(number=number)
        text = text.replace(f"172.16.{number + 2}.0/24", used_account.PRIVATE_SUBNETS[f"RouteTable{number}"])
    (site.folder / "tunnels.toml").write_text(text)
    (site.folder / "tunnel.psk").write_text(systems.run("openssl", "rand", "-hex", "32"))
    (site.folder / "tunnel.psk").chmod(0o600)
    site.operator("arbiterctl tunnels render --out routers tunnels.toml")


def start_script(site: Installation, gateway: systems.System, number: int):
    tables = {"table": site.parameters[f"RouteTable{number}"], "other_table": site.parameters[f"RouteTable{3 - number}"]}
    own, other = site.nodes[f"gateway-{number}"], site.nodes[f"gateway-{3 - number}"]
    hosts = {"interface": own["interface"], "other": other["instance"], "other_address": other["private"]}
    gateway.write("opt/vpn_monitor.sh", SCRIPT.format(number=number, site=DATA_CENTRE, **tables, **hosts)).chmod(0o700)
    gateway.write("etc/rc.local", RC_LOCAL).chmod(0o755)
    gateway.inside("systemctl", "start", "rc-local")


def choose_return_path():
    """As routers with IP SLA do."""
    ping = ["nsenter", "--net=/run/netns/router-1", "ping", "-c", "1", "-W", "1", "169.254.100.2"]
    while not has_bfd.wait(1):
        router = 2 if subprocess.run(ping, capture_output=True).returncode else 1
        on("data-centre", "ip", "route", "replace", NETWORK, "via", f"10.10.1.{router}", "proto", "boot")
    on("data-centre", "ip", "route", "delete", NETWORK, "proto", "boot")


def gateways_have_tunnels_and_run_the_script(site: Installation):
    render_tunnels(site)
    for number in ADDRESSES:
        install_router(site, number)
        gateway = used_hosts.log_in(site, f"gateway-{number}")
        shutil.copytree(site.folder / "routers" / f"tunnel-{number}" / "gateway", gateway.root / "srv/tunnel")
        gateway.inside("sh", "tunnel/install.sh")
    for number in ADDRESSES:
        start_script(site, site.systems[f"gateway-{number}"], number)

    site.vpc.start(choose_return_path)
    until(90, lambda: site.way() == "router-1")
    for number in ADDRESSES:
        until(90, (site.systems[f"gateway-{number}"].root / "var/log/vpn_monitor.log").read_text)
