use super::*;
use arbiter_core::ids::NodeId;
use aws_sdk_ec2::primitives::DateTime;
use aws_sdk_ec2::types::{
    EventCode, InstanceNetworkInterface, InstanceNetworkInterfaceAssociation, InstanceState as Ec2State,
    NetworkInterfaceAssociation, NetworkInterfaceAttachment, Tag,
};

fn gateway() -> Gateway {
    Gateway {
        id: "strongswan-1".into(),
        node: NodeId(1),
        zone: "a".to_owned(),
        instance: "i-1".into(),
        interface: "eni-1".to_owned(),
        remediate: true,
        role: None,
    }
}

fn table(routes: impl IntoIterator<Item = Route>) -> Vec<TableRoute> {
    table_routes(&RouteTable::builder().set_routes(Some(routes.into_iter().collect())).build())
}

/// What is seen if the policy has only this route.
fn seen(table: &[TableRoute], destination: &str) -> RouteSeen {
    route_seen(table, destination, &BTreeSet::new())
}

fn by_hand(cidr: &str, gateway: &str) -> Route {
    Route::builder().destination_cidr_block(cidr).gateway_id(gateway).build()
}

fn propagated(cidr: &str) -> Route {
    Route::builder()
        .destination_cidr_block(cidr)
        .gateway_id("vgw-1")
        .origin(RouteOrigin::EnableVgwRoutePropagation)
        .build()
}

#[test]
fn a_route_points_at_the_interface_also_where_ec2_shows_the_instance_beside_it() {
    let to = |route: aws_sdk_ec2::types::builders::RouteBuilder| target_of(&route.build());
    let new = Route::builder;
    assert_eq!(
        to(new().instance_id("i-1").network_interface_id("eni-1")),
        Target::Interface("eni-1".to_owned())
    );
    assert_eq!(to(new().gateway_id("vgw-1")), Target::Gateway("vgw-1".to_owned()));
    assert_eq!(to(new().gateway_id("igw-1")), Target::Gateway("igw-1".to_owned()));
    assert_eq!(to(new().gateway_id("local")), Target::Other("local".to_owned()));
    assert_eq!(to(new().gateway_id("vpce-1")), Target::Other("vpce-1".to_owned()));
    assert_eq!(to(new().transit_gateway_id("tgw-1")), Target::TransitGateway("tgw-1".to_owned()));
    assert_eq!(to(new().nat_gateway_id("nat-1")), Target::Other("nat-1".to_owned()));
    assert_eq!(to(new().vpc_peering_connection_id("pcx-1")), Target::Other("pcx-1".to_owned()));
    assert_eq!(to(new().instance_id("i-9")), Target::Other("i-9".to_owned()));
    assert!(matches!(to(new()), Target::Other(_)));
}

#[test]
fn routes_are_compared_by_network_and_more_specific_ones_shadow_them() {
    let ours = Route::builder()
        .destination_cidr_block("10.10.0.0/16")
        .network_interface_id("eni-1")
        .state(RouteState::Blackhole)
        .build();
    let route = seen(&table([propagated("10.0.0.0/8"), ours.clone()]), "10.10.0.0/16");
    assert_eq!(route.target, Some(Target::Interface("eni-1".to_owned())));
    assert!(route.blackhole);
    assert_eq!(route.shadowed_by, None);
    let advertised = Route::builder()
        .destination_cidr_block("10.10.8.0/24")
        .network_interface_id("eni-9")
        .origin(RouteOrigin::Advertisement)
        .build();
    for (other, shadow) in
        [(propagated("10.10.4.0/24"), "10.10.4.0/24 via vgw-1"), (advertised, "10.10.8.0/24 via eni-9")]
    {
        for both in [[ours.clone(), other.clone()], [other.clone(), ours.clone()]] {
            assert_eq!(seen(&table(both), "10.10.0.0/16").shadowed_by.as_deref(), Some(shadow));
        }
    }
    assert_eq!(seen(&table([propagated("10.10.0.0/17")]), "10.10.0.0/16").target, None);
}

#[test]
fn a_more_specific_static_route_shadows_ours_as_well() {
    let ours = by_hand("10.10.0.0/16", "vgw-1");
    let route = seen(&table([ours, by_hand("10.10.1.0/24", "igw-1")]), "10.10.0.0/16");
    assert_eq!(route.shadowed_by.as_deref(), Some("10.10.1.0/24 via igw-1"));
}

#[test]
fn a_more_specific_route_that_is_meant_is_no_shadow() {
    let local = by_hand("10.10.200.0/24", "local");
    let within_vpc = propagated("10.10.200.0/26");
    assert_eq!(
        seen(&table([local, within_vpc]), "10.10.0.0/16").shadowed_by,
        None,
        "the VPC's own addresses"
    );
    let other = [by_hand("10.10.1.0/24", "igw-1"), propagated("10.10.1.0/24")];
    let managed = BTreeSet::from(["10.10.1.0/24"].map(|text| Destination::parse(text).unwrap()));
    assert_eq!(route_seen(&table(other), "10.10.0.0/16", &managed).shadowed_by, None, "it is in the policy");
    let default = table([by_hand("10.0.0.0/8", "tgw-1"), by_hand("0.0.0.0/0", "igw-1")]);
    assert_eq!(seen(&default, "0.0.0.0/0").shadowed_by, None, "a default route is for the rest");
    let default = table([propagated("10.0.0.0/8"), by_hand("0.0.0.0/0", "igw-1")]);
    assert_eq!(seen(&default, "0.0.0.0/0").shadowed_by.as_deref(), Some("10.0.0.0/8 via vgw-1"));
}

#[test]
fn a_firewall_within_the_vpc_is_no_shadow() {
    let vpc = |target: &str| {
        let route = Route::builder().destination_cidr_block("10.1.0.0/16").gateway_id(target);
        route.origin(RouteOrigin::CreateRouteTable).build()
    };
    let shadow = |routes: Vec<Route>, ours| seen(&table(routes), ours).shadowed_by;
    let subnet = || by_hand("10.1.4.0/24", "vpce-1");
    assert_eq!(shadow(vec![vpc("vpce-1")], "10.0.0.0/8"), None);
    assert_eq!(shadow(vec![vpc("local"), subnet()], "10.0.0.0/8"), None);
    assert_eq!(shadow(vec![vpc("vpce-1"), subnet(), propagated("10.1.5.0/24")], "10.0.0.0/8"), None);
    let outside = shadow(vec![vpc("vpce-1"), by_hand("10.2.4.0/24", "vpce-1")], "10.0.0.0/8");
    assert_eq!(outside.as_deref(), Some("10.2.4.0/24 via vpce-1"));
    assert!(shadow(vec![vpc("vpce-2"), subnet()], "10.1.0.0/16").is_some(), "ours is the VPC's own route");
}

#[test]
fn of_two_routes_to_one_destination_only_the_static_one_counts() {
    let ours =
        || Route::builder().destination_cidr_block("10.10.0.0/16").network_interface_id("eni-1").build();
    for both in [[propagated("10.10.0.0/16"), ours()], [ours(), propagated("10.10.0.0/16")]] {
        let route = seen(&table(both), "10.10.0.0/16");
        assert_eq!(route.target, Some(Target::Interface("eni-1".to_owned())));
        assert_eq!(route.shadowed_by, None);
    }
}

#[test]
fn a_propagated_route_alone_can_not_be_replaced_so_the_route_is_missing() {
    assert_eq!(seen(&table([propagated("10.10.0.0/16")]), "10.10.0.0/16").target, None);
}

#[test]
fn ipv6_and_prefix_list_destinations_are_found() {
    let v6 =
        Route::builder().destination_ipv6_cidr_block("2001:db8::/32").network_interface_id("eni-6").build();
    let list = Route::builder().destination_prefix_list_id("pl-1").network_interface_id("eni-7").build();
    let table = table([v6, list]);
    assert_eq!(seen(&table, "2001:DB8:0::/32").target, Some(Target::Interface("eni-6".to_owned())));
    assert_eq!(seen(&table, "pl-1").target, Some(Target::Interface("eni-7".to_owned())));
    assert_eq!(seen(&table, "pl-2").target, None);
}

#[test]
fn an_instance_that_ec2_does_not_return_is_absent_and_an_unknown_state_counts_as_pending() {
    assert_eq!(instance_seen(&gateway(), None, None, None).state, InstanceState::Absent);
    let unknown = Instance::builder()
        .state(Ec2State::builder().name(InstanceStateName::from("hibernating")).build())
        .build();
    assert_eq!(instance_seen(&gateway(), Some(&unknown), None, None).state, InstanceState::Pending);
    let states = [
        ("pending", InstanceState::Pending),
        ("running", InstanceState::Running),
        ("stopping", InstanceState::Stopping),
        ("stopped", InstanceState::Stopped),
        ("shutting-down", InstanceState::ShuttingDown),
        ("terminated", InstanceState::Terminated),
    ];
    for (name, state) in states {
        let ec2 = Ec2State::builder().name(InstanceStateName::from(name)).build();
        assert_eq!(state_of(&Instance::builder().state(ec2).build()), state, "{name}");
    }
}

#[test]
fn an_interface_counts_as_attached_only_to_this_instance_and_only_when_fully_attached() {
    let attached = |instance: &str, status: AttachmentStatus| {
        let attachment = NetworkInterfaceAttachment::builder().instance_id(instance).status(status).build();
        let interface = NetworkInterface::builder().attachment(attachment).source_dest_check(true).build();
        instance_seen(&gateway(), None, None, Some(&interface))
    };
    assert!(attached("i-1", AttachmentStatus::Attached).interface_attached);
    assert!(!attached("i-2", AttachmentStatus::Attached).interface_attached);
    assert!(!attached("i-1", AttachmentStatus::Detaching).interface_attached);
    assert!(attached("i-1", AttachmentStatus::Attached).source_dest_check);
}

#[test]
fn only_a_public_address_that_is_no_elastic_ip_is_lost_with_a_stop() {
    let lent = |association: aws_sdk_ec2::types::builders::NetworkInterfaceAssociationBuilder| {
        has_temporary_address(&NetworkInterface::builder().association(association.build()).build())
    };
    let new = NetworkInterfaceAssociation::builder;
    assert!(lent(new().ip_owner_id("amazon").public_ip("203.0.113.1")));
    assert!(lent(new().public_ip("203.0.113.1")));
    assert!(!lent(new().ip_owner_id("123456789012")));
    assert!(!lent(new().ip_owner_id("amazon").allocation_id("eipalloc-1")));
    let bare = NetworkInterface::builder().build();
    assert!(!has_temporary_address(&bare), "no public address at all");

    // The Elastic IP may be on one interface, and a lent address on another.
    let other = |owner: &str| {
        let association = InstanceNetworkInterfaceAssociation::builder().ip_owner_id(owner).build();
        let outer = InstanceNetworkInterface::builder().association(association).build();
        Instance::builder().network_interfaces(outer).build()
    };
    let keeps = |instance| instance_seen(&gateway(), Some(&instance), None, Some(&bare)).keeps_address;
    assert!(keeps(other("123456789012")) && !keeps(other("amazon")));
}

#[test]
fn each_failed_status_check_is_an_impairment_and_auto_scaling_shows_by_its_tag() {
    let summary = |status: &str| InstanceStatusSummary::builder().status(SummaryStatus::from(status)).build();
    let status = |instance: &str, system: &str| {
        InstanceStatus::builder().instance_status(summary(instance)).system_status(summary(system)).build()
    };
    let checks = |instance: &str, system: &str| {
        let seen = instance_seen(&gateway(), None, Some(&status(instance, system)), None);
        (seen.impaired, seen.initializing)
    };
    assert_eq!(checks("impaired", "ok"), (true, false));
    assert_eq!(checks("ok", "impaired"), (true, false));
    assert_eq!(checks("initializing", "ok"), (false, true));
    assert_eq!(checks("ok", "insufficient-data"), (false, false));
    let volumes = EbsStatusSummary::builder().status(SummaryStatus::Impaired).build();
    let of_volumes = InstanceStatus::builder().attached_ebs_status(volumes).build();
    assert!(instance_seen(&gateway(), None, Some(&of_volumes), None).impaired);
    let tag = Tag::builder().key(AUTO_SCALING_TAG).value("fleet").build();
    let instance = Instance::builder().tags(tag).build();
    let seen = instance_seen(&gateway(), Some(&instance), None, None);
    assert_eq!(seen.auto_scaling_group.as_deref(), Some("fleet"));
}

#[test]
fn the_reason_of_a_stop_is_read_without_its_repeated_code() {
    let read = |state: &str, code: &str, message: &str| {
        let state = Ec2State::builder().name(InstanceStateName::from(state)).build();
        let reason = aws_sdk_ec2::types::StateReason::builder().code(code).message(message).build();
        let instance = Instance::builder().state(state).state_reason(reason).build();
        instance_seen(&gateway(), Some(&instance), None, None).state_reason.map(|reason| reason.to_string())
    };
    let whole = "Client.InternalError: Client error on launch";
    assert_eq!(read("stopped", "Client.InternalError", whole).as_deref(), Some(whole));
    let other = read("stopped", "Server.ScheduledStop", "Stopped due to scheduled retirement");
    assert_eq!(other.as_deref(), Some("Server.ScheduledStop: Stopped due to scheduled retirement"));
    assert_eq!(read("running", "Client.InternalError", whole), None, "it is over");
    assert_eq!(read("stopped", "", ""), None);
}

#[test]
fn of_the_scheduled_events_the_first_one_is_read_that_is_not_over() {
    let event = |code: &str, secs: i64, description: &str| {
        let event = InstanceStatusEvent::builder().code(EventCode::from(code)).description(description);
        event.not_before(DateTime::from_secs(secs)).build()
    };
    let events = vec![
        event("system-reboot", 300, "The system is rebooted."),
        event("instance-stop", 200, "The instance is running on degraded hardware"),
        event("instance-reboot", 100, "[Completed] The instance is rebooted."),
        event("system-maintenance", 50, "[Canceled] Network maintenance"),
    ];
    let read = |events: &[InstanceStatusEvent]| {
        let status = InstanceStatus::builder().set_events(Some(events.to_vec())).build();
        instance_seen(&gateway(), None, Some(&status), None).event
    };
    let first = ScheduledEvent { code: "instance-stop".to_owned(), not_before: Some(UnixMs(200_000)) };
    assert_eq!(read(&events), Some(first));
    assert_eq!(read(&events[2..]), None);
}

#[test]
fn only_a_root_volume_in_the_instance_store_shows_that_a_stop_is_impossible() {
    let unstoppable = |root: DeviceType| {
        let instance = Instance::builder().root_device_type(root).build();
        instance_seen(&gateway(), Some(&instance), None, None).unstoppable.is_some()
    };
    assert!(unstoppable(DeviceType::InstanceStore) && !unstoppable(DeviceType::Ebs));
}
