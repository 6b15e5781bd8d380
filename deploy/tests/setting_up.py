"""The steps of `production.py` that create the installation, and remove it."""

import os
import shutil
from pathlib import Path

import moto_stack
import simulated_aws
import simulated_ec2
import systems
import used_account
from data_centre import SERVER
from installation import DATA_CENTRE, ROUTERS, Installation, expect
from systems import on, run, until
from vpc import NETWORK, PRIVATE_NETWORK, PROBE_NETWORK


def package_is_made(site: Installation):
    # Programs without symbols are a third as large.
    (site.folder / "bin").mkdir()
    run("install", "--strip", "-t", f"{site.folder}/bin", f"{site.programs}/arbiterd", f"{site.programs}/arbiterctl")
    make = ["scripts/package", "--built", "--bin-dir", f"{site.folder}/bin", "--out", str(site.folder)]
    package = run(*make, cwd=systems.REPOSITORY, env=os.environ | {"DPKG_DEB_COMPRESSOR_TYPE": "none"}).strip()
    Path(package).rename(site.folder / "route-arbiter.deb")
    run("dpkg-deb", "--extract", str(site.folder / "route-arbiter.deb"), str(site.folder / "package"))


def package_is_in_a_bucket(site: Installation):
    site.ec2.create_key_pair(KeyName="anna")
    site.operator(f"aws s3 mb s3://{simulated_aws.BUCKET}")
    site.follow("1. The package", f"s/eu-west-1/{simulated_ec2.REGION}/")


def certificates_of_an_authority_are_in_aws(site: Installation):
    site.environment |= {"ARBITER_CA": "pki/ca.crt", "ARBITER_CERTIFICATE": "pki/admin-anna.crt", "ARBITER_KEY": "pki/admin-anna.key"}
    site.follow("With a CA")


def vpc_reaches_the_data_centre_by_an_old_line(site: Installation):
    gateway = site.ec2.create_vpn_gateway(Type="ipsec.1")["VpnGateway"]["VpnGatewayId"]
    site.ec2.attach_vpn_gateway(VpcId=site.parameters["Vpc"], VpnGatewayId=gateway)
    site.data_centre.connect_old_line()
    site.ec2.create_route(RouteTableId=site.table, DestinationCidrBlock="10.0.0.0/8", GatewayId=gateway)
    until(10, lambda: site.way() == "old-line")


def stack_is_created(site: Installation, *changes: str, **more: str):
    if site.userland:
        site.aws.services.resources.adapt = lambda text: text.replace("[[tunnel]]\n", "[[tunnel]]\npolicy_based = true\n")
        site.notes.append("this kernel has no xfrm interfaces: cluster.toml got `policy_based = true`")
    used_account.furnish(site.aws.services.url, site.parameters)
    own = site.parameters | {"DataCentreHost": SERVER, "ProbeNetwork": PROBE_NETWORK, "Router2": ROUTERS["router-2"]}
    own |= {"Subnets1": PRIVATE_NETWORK} | more
    words, before = " ".join(f"{name}={value}" for name, value in own.items()), site.routes()
    # Of two values for a parameter, the last one counts.
    site.follow("2. The stack", f"s|PackageSha256=|{words} &|", *changes)
    made = moto_stack.described(site.aws.services.stacks["vpn"])
    site.nodes = made["nodes"]
    if "ARBITER_CA" in site.environment:
        site.environment["ARBITER_ENDPOINT"] = made["outputs"]["Endpoint"]
    expect("the routes", site.routes(), before)
    expect("secrets under the default key", secrets_under_default_key(site), [])
    connections_are_watched(site.systems["gateway-1"])


def connections_are_watched(gateway: systems.System):
    """The driver of a container's interface lacks the counter."""
    gateway.inside("systemctl", "is-active", "route-arbiter-connections.timer")
    gateway.inside("systemctl", "start", "route-arbiter-connections.service")
    until(10, lambda: "has no counter" in gateway.inside("journalctl", "--unit=route-arbiter-connections"))


def secrets_under_default_key(site: Installation) -> list[str]:
    default_key = {"Key": "KeyId", "Values": ["alias/aws/ssm"]}
    listed = site.aws.services.resources.ssm.describe_parameters(MaxResults=50, ParameterFilters=[default_key])
    return [it["Name"] for it in listed["Parameters"] if not it["Name"].endswith((".public", ".crt"))]


def stack_is_created_and_the_old_line_loses_no_packet(site: Installation):
    [gateway] = site.ec2.describe_vpn_gateways()["VpnGateways"]
    with site.no_loss(), simulated_ec2.propagating(site.parameters["RouteTable2"], DATA_CENTRE, gateway["VpnGatewayId"]):
        # A reader can take a wider or a propagated route for an existing one. The check would say so.
        stack_is_created(site, "s/stack create/& --no-check/", Routes="existing")
    expect("the way", site.way(), "old-line")


def stack_is_created_with_one_tunnel(site: Installation):
    stack_is_created(site, Router2="")


def install_router(site: Installation, number: int) -> systems.System:
    """What docs/tunnels.md says. Until then, the router refuses the tunnel."""
    router = site.system(f"router-{number}")
    router.wait_and_connect(ROUTERS[router.name])
    site.data_centre.connect(router.name, number)
    shutil.copytree(site.folder / "routers" / f"tunnel-{number}" / "peer-strongswan", router.root / "srv/tunnel")
    router.inside("apt-get", "-qy", "update")
    router.inside("sh", "tunnel/install.sh")
    return router


def routers_are_configured_and_both_tunnels_come_up(site: Installation):
    site.follow("3. The routers")
    routers = [install_router(site, number) for number in (1, 2)]
    until(90, lambda: all(path["verdict"] == "up" for route in site.answer("routes")["routes"] for path in route["paths"]))
    for router in routers:
        router.inside("sh", "tunnel/install-routing.sh")
    until(120, lambda: site.data_centre.settled_ways() == len(routers))


def routing_is_installed_again_while_bird_is_stopped(site: Installation):
    router = site.systems["router-2"]
    router.inside("systemctl", "stop", "bird")
    until(60, lambda: site.data_centre.settled_ways() == 1)
    router.inside("sh", "tunnel/install-routing.sh")
    until(120, lambda: site.data_centre.settled_ways() == 2)


def the_one_router_is_configured(site: Installation):
    site.follow("3. The routers")
    install_router(site, 1)
    on("data-centre", "ip", "route", "add", NETWORK, "via", "10.10.1.1")


def route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated(site: Installation):
    before = site.routes()
    # A script needs `--yes`, and `status` and `doctor` end with 3 if they have found a problem.
    for_script = ("s/mode act/& --yes/", "s/^arbiterctl (status|doctor)/& || test $? = 3/")
    site.follow("4. The routes", *for_script, "/^arbiter-stack update/d")
    until(60, lambda: any(path["verdict"] == "up" for route in site.answer("routes")["routes"] for path in route["paths"]))
    expect("the routes", site.routes(), before)
    site.follow("4. The routes", "/^arbiter-stack update/!d")
    until(60, lambda: site.way() == "router-1" and site.answer("status")["traffic"]["right"])


def traffic_changes_from_the_old_line_to_the_tunnels_and_loses_no_packet(site: Installation):
    with site.no_loss():
        routers_are_configured_and_both_tunnels_come_up(site)
        route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated(site)


def bfd_is_up_and_the_witness_gets_answers_through_the_route(site: Installation):
    until(90, lambda: all(site.probes()[it] == "up" for it in ("bfd-1", "bfd-2", "whole-way")))
    site.all_is_at_home()


def doctor_finds_nothing_critical(site: Installation):
    found = []

    def nothing_critical() -> bool:
        found[:] = [f"{it['urgency']}: {it['code']}: {it['subject']}" for it in site.answer("doctor")["findings"]]
        return expect("found", [it for it in found if it.startswith("critical")], [])

    # An examination of a moment ago is not repeated.
    until(60, nothing_critical)
    site.notes += [it for it in found if not it.startswith("info")]


def gateways_are_ready_for_detours(site: Installation):
    on("gateway-1", "ping", "-c", "1", "-W", "5", "169.254.74.2")
    until(60, lambda: "detour-unready" not in [alarm["code"] for alarm in site.answer("status")["alarms"]])


def nothing_is_left_in_aws(site: Installation):
    key = site.aws.services.stacks["vpn"].resources["SecretsKey"].id
    site.follow("7. Remove the stack", f"s/rtb-468f5222 rtb-4b8f522f/{site.table}/")
    expect("the KMS key", site.aws.services.resources.kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"], "PendingDeletion")
    left = [site.operator(f"aws {ask} --output text").strip() for ask in (
        "ssm get-parameters-by-path --path /route-arbiter --recursive --query Parameters[].Name",
        f"s3api list-objects-v2 --bucket {simulated_aws.BUCKET} --query Contents[].Key",
        f"ec2 describe-tags --filters Name=resource-id,Values={site.table} --query Tags[].Key",
        "ec2 describe-instances --filters Name=instance-state-name,Values=running --query Reservations[].Instances[].InstanceId",
    )]
    left += [it["PublicIp"] for it in site.ec2.describe_addresses()["Addresses"] if "ServiceManaged" not in it]
    left += [str(folder) for folder in site.folder.glob("routers")]
    if any(it not in ("", "None") for it in left):
        raise RuntimeError(f"left: {left}")


def nothing_asked_the_real_metadata_service(site: Installation):
    asked = systems.counted("metadata")
    if asked:
        raise RuntimeError(f"{asked} packets were for {systems.REAL_METADATA}, and were dropped")
