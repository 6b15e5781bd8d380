"""The steps of `production.py` in which instances are replaced."""

import json
import re
import time
import tomllib

import simulated_ec2
from installation import Installation, expect
from setting_up import doctor_finds_nothing_critical, gateways_are_ready_for_detours
from systems import on, until
from vpc import PRIVATE

IMAGE = "ami-87654321"

# So long before its end a Spot Instance gets its notice.
NOTICE_S = 120

# The longest outage by a planned move of the address.
MOVE_S = 5


def instances(site: Installation) -> dict:
    return {name: simulated_ec2.backend().enis[it["interface"]].instance for name, it in site.nodes.items()}


def admissions(site: Installation) -> int:
    return [it["kind"] for it in site.answer("history --limit 1000")["events"]].count("instance-replaced")


def cluster_is_whole(site: Installation):
    status, now = site.answer("status"), instances(site)
    voters = [it["name"] for it in status["members"] if it["fresh"] and it["role"] in ("leader", "follower") and it["disk"] == "recorded"]
    expect("the voters", voters, list(now))
    for it in status["gateways"]:
        expect(f"instance and drain of {it['id']}", (it["instance"], it["drained"]), (now[it["node"]].id, None))
    expect("stopped instances", simulated_ec2.stopped, [])
    until(60, lambda: expect("alarms", [it for it in site.answer("status")["alarms"] if it["urgency"] != "info"], []))
    doctor_finds_nothing_critical(site)
    for name in now:
        file = site.systems[name].root / "etc/arbiter/cluster.toml"
        if "ARBITER_CA" in site.environment:
            expect(f"the mode in the file of {name}", tomllib.loads(file.read_text())["cluster"]["mode"], "act")
        site.operator(f"arbiterctl policy diff {file}")


def renew_all(site: Installation):
    site.operator(f"aws ssm put-parameter --name /image --type String --overwrite --value {IMAGE}")
    site.aws.signals.clear()
    site.follow("New instances")
    expect("the images", [it.image_id for it in instances(site).values()], [IMAGE] * 3)
    expect("admitted instances", admissions(site), 3)
    cluster_is_whole(site)
    until(60, lambda: site.aws.services.resources.successes() == 3)


def policy_is_changed_and_lacks_the_interface_of_the_witness(site: Installation):
    """As in a stack that has been in use since an older version."""
    policy = site.answer("policy show")
    text, removed = re.subn(rf'interface = "{site.nodes["witness"]["interface"]}"\n', "", policy["toml"])
    text, changed = re.subn(r"(?m)^failback_after = .*", 'failback_after = "10s"', text)
    expect("lines removed and changed", (removed, changed), (1, 1))
    (site.folder / "policy.toml").write_text(text)
    site.operator(f"arbiterctl policy apply policy.toml --version {policy['policy_version'] + 1} --yes")


def all_instances_get_a_new_image_and_no_packet_is_lost(site: Installation):
    with site.no_loss_in_the_tunnels():
        renew_all(site)
        site.all_is_at_home()
    gateways_are_ready_for_detours(site)


def all_instances_get_a_new_image_and_the_address_moves_once(site: Installation):
    with site.packets() as seen:
        renew_all(site)
    site.notes.append(f"{seen.lost} of {seen.sent} packets were lost, and the longest gap was {seen.gap:.1f} s")
    expect("the target of the route", site.target(), site.nodes["gateway-2"]["private"])
    if seen.gap > MOVE_S or len(seen.lost_at) > 1:
        raise RuntimeError(f"packets were lost at {seen.lost_at}")


def gateway_gets_a_spot_notice_loses_its_power_and_is_rebuilt_and_no_packet_is_lost(site: Installation):
    instance, before, start = instances(site)["gateway-1"].id, admissions(site), time.time()
    with site.no_loss_in_the_tunnels():
        site.aws.notices[instance] = json.dumps({"action": "terminate", "time": time.strftime("%FT%TZ", time.gmtime(start + NOTICE_S))})
        until(NOTICE_S, lambda: site.data_centre.way_back(PRIVATE) == "router-2" and site.way() == "router-2")
        site.notes.append(f"the traffic had left after {time.time() - start:.1f} s")
        site.systems["gateway-1"].switch_off()
        site.ec2.terminate_instances(InstanceIds=[instance])
        until(30, lambda: not instances(site)["gateway-1"])
        site.follow("New instances")
        cluster_is_whole(site)
        site.all_is_at_home()
    expect("admitted instances", admissions(site), before + 1)


def bad_package_stops_the_renewal_and_the_rollback_loses_no_packet(site: Installation):
    before = instances(site)
    with site.no_loss_in_the_tunnels():
        said = site.follow("New instances", f"s/arbiter.*/! & --no-trial --set PackageSha256={'0' * 64} --patience 30 gateway-1 2>\\&1/")
        expect(said, "gateway-1 has not come back" in said, True)
        until(120, lambda: "its SHA-256 is" in site.operator("aws logs tail /route-arbiter/vpn --since 1h"))
        on("operator", "sh", "-c", said.split("To go back: ")[1], cwd=site.folder, env=site.environment)
        cluster_is_whole(site)
        site.all_is_at_home()
    expect("replaced", [name for name, it in instances(site).items() if it is not before[name]], ["gateway-1"])


def image_that_does_not_boot_leaves_all_nodes_running(site: Installation):
    before = instances(site)
    said = site.follow("New instances", f"s/arbiter.*/! & --set Image={simulated_ec2.BAD_IMAGE} --patience 10 2>\\&1/")
    expect(said, "no working node was touched" in said, True)
    expect("the instances", instances(site), before)
    expect("the stack's image", site.aws.services.stacks["vpn"].parameters["Image"], "/image")
    cluster_is_whole(site)


def one_gateway_gets_a_new_instance_and_no_packet_is_lost(site: Installation):
    with site.no_loss_in_the_tunnels():
        site.follow("New instances", "s/$/ gateway-1/")
        cluster_is_whole(site)
    expect("admitted instances", admissions(site), 1)
