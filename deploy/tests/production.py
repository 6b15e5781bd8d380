"""Takes the steps of docs/deploying.md or docs/quick-start.md. `scripts/production-test` starts this, and says what is real here.

    python deploy/tests/production.py [--json] [--bench] FORM IMAGE PROGRAMS

IMAGE is the folder with the Debian of the instances and its mirror. PROGRAMS has `arbiterd` and `arbiterctl`.
"""

import json
import signal
import sys
from pathlib import Path

import bgp
import china
import connection
import drills
import failures
import new_instances
import old_gateways
import quick_start
import setting_up
import steps
import used_hosts
from installation import Installation
from systems import run

# The steps of each form, in this order: each builds on those before. Their names say what they show.
FIRST = [setting_up.package_is_made, used_hosts.instances_have_cloud_init_netplan_and_dhcp]
STACKS = {
    "empty-vpc": [
        setting_up.stack_is_created,
        setting_up.routers_are_configured_and_both_tunnels_come_up,
        setting_up.routing_is_installed_again_while_bird_is_stopped,
        setting_up.route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated,
        setting_up.bfd_is_up_and_the_witness_gets_answers_through_the_route,
        setting_up.doctor_finds_nothing_critical,
        setting_up.gateways_are_ready_for_detours,
        drills.drill_passes_and_loses_no_packet,
        new_instances.all_instances_get_a_new_image_and_no_packet_is_lost,
        failures.first_tunnel_is_cut_and_packets_take_the_second_one_although_ec2_refuses_changes,
        failures.route_moves_as_soon_as_ec2_accepts_changes,
        failures.route_returns_to_the_repaired_tunnel,
        failures.benchmark_of_a_cut_line_there_and_back,
        failures.gateway_that_forwards_nothing_tells_its_router,
        failures.broken_way_back_is_noticed_and_a_rescue_in_vain_is_taken_back,
        failures.speaker_that_hangs_is_restarted_and_no_route_moves,
        failures.reboot_of_the_gateway_loses_no_packet,
        drills.drill_fails_if_the_second_tunnel_has_a_wrong_key,
    ],
    "live-route": [
        setting_up.vpc_reaches_the_data_centre_by_an_old_line,
        connection.connection_is_opened,
        setting_up.stack_is_created_and_the_old_line_loses_no_packet,
        setting_up.traffic_changes_from_the_old_line_to_the_tunnels_and_loses_no_packet,
        setting_up.bfd_is_up_and_the_witness_gets_answers_through_the_route,
        new_instances.policy_is_changed_and_lacks_the_interface_of_the_witness,
        new_instances.all_instances_get_a_new_image_and_no_packet_is_lost,
        new_instances.gateway_gets_a_spot_notice_loses_its_power_and_is_rebuilt_and_no_packet_is_lost,
        new_instances.bad_package_stops_the_renewal_and_the_rollback_loses_no_packet,
        connection.connection_has_never_broken,
    ],
    "china": [
        china.manual_has_few_commands_up_to_the_drill,
        china.stack_is_created_with_a_name_server_on_premises,
        setting_up.routers_are_configured_and_both_tunnels_come_up,
        setting_up.route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated,
        setting_up.bfd_is_up_and_the_witness_gets_answers_through_the_route,
        drills.drill_passes_and_loses_no_packet,
        new_instances.image_that_does_not_boot_leaves_all_nodes_running,
        china.both_gateways_update_strongswan_at_once_and_no_packet_is_lost,
        new_instances.one_gateway_gets_a_new_instance_and_no_packet_is_lost,
        china.cut_line_fails_over_and_the_alarm_is_sent,
    ],
    "bgp": [
        bgp.stack_is_created_with_two_as_numbers,
        setting_up.routers_are_configured_and_both_tunnels_come_up,
        setting_up.route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated,
        bgp.sessions_are_up,
        setting_up.doctor_finds_nothing_critical,
        drills.drill_passes_and_loses_no_packet,
        bgp.restart_of_the_nodes_resets_no_session,
        bgp.answers_follow_a_switchover_while_the_old_node_is_stopped,
        bgp.bird_is_killed_and_returns_with_its_announcements,
        bgp.wrong_as_number_is_named,
        bgp.ospf_holds_no_change_back,
        bgp.cut_line_fails_over,
        bgp.ospf_holds_no_change_back,
        failures.gateway_that_forwards_nothing_tells_its_router,
        bgp.ospf_holds_no_change_back,
        failures.reboot_of_the_gateway_loses_no_packet,
    ],
    "one-tunnel": [
        setting_up.certificates_of_an_authority_are_in_aws,
        setting_up.stack_is_created_with_one_tunnel,
        setting_up.the_one_router_is_configured,
        setting_up.route_is_unchanged_until_the_cluster_acts_and_the_stack_is_updated,
        setting_up.doctor_finds_nothing_critical,
        drills.drill_of_the_address_passes,
        new_instances.all_instances_get_a_new_image_and_the_address_moves_once,
        drills.drill_fails_with_a_standby_whose_key_is_wrong_and_puts_the_address_back,
    ],
}
FORMS = {form: [setting_up.package_is_in_a_bucket, *own, setting_up.nothing_is_left_in_aws] for form, own in STACKS.items()}
FORMS["quick-start"] = [
    quick_start.page_is_short_and_counts_all_that_is_typed,
    used_hosts.laptop_has_ssh_and_scp,
    old_gateways.vpc_has_two_networks_a_load_balancer_and_two_gateways,
    old_gateways.laptop_reaches_the_private_addresses,
    old_gateways.gateways_have_tunnels_and_run_the_script,
    connection.connection_is_opened,
    quick_start.account_and_gateways_are_noted,
    quick_start.aws_is_prepared_and_a_second_run_changes_nothing,
    quick_start.nodes_join_and_no_packet_is_lost,
    quick_start.receiver_gets_a_message,
    quick_start.cluster_acts_and_its_drill_finds_that_the_routers_do_not_follow,
    quick_start.script_ends_at_once_whoever_starts_it,
    quick_start.doctor_finds_the_nodes_that_have_lost_the_security_group,
    setting_up.gateways_are_ready_for_detours,
    quick_start.cut_line_fails_over,
    quick_start.routers_get_bfd_and_restarts_are_turned_on,
    quick_start.gateway_that_drops_new_connections_is_left_and_refused,
    failures.benchmark_of_a_cut_line_there_and_back,
    quick_start.nodes_start_eleven_years_later,
    quick_start.cut_line_fails_over,
    quick_start.uninstall_leaves_account_and_gateways_as_before,
    connection.connection_has_never_broken,
    quick_start.reboot_starts_the_script_and_nothing_of_the_cluster,
]
LAST = [setting_up.nothing_asked_the_real_metadata_service]


def main() -> int:
    words = sys.argv[1:]
    as_json, bench = "--json" in words, "--bench" in words
    if len(words) != 3 + as_json + bench or words[-3] not in FORMS:
        sys.exit(__doc__)
    image, programs = (Path(word).resolve() for word in words[-2:])
    # In memory: the systems and all keys end with this process.
    folder = image.parent / "production"
    folder.mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=700", "none", str(folder))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by a signal"))
    form, site = words[-3], Installation(image, programs, folder)
    print(f"== {form}", flush=True)
    try:
        results = steps.take_all(site, [it for it in FIRST + FORMS[form] + LAST if bench or not it.__name__.startswith("benchmark")])
    finally:
        site.vpc.ended.set()
        for system in (*site.systems.values(), site.data_centre):
            system.switch_off()
    ok = all(result["result"] == "ok" for result in results)
    if as_json:
        print(json.dumps({"ok": ok, "form": form, "steps": results}, separators=(",", ":")))
    return 0 if ok else 1


if __name__ == "__main__":
    sys.exit(main())
