//! Converts the descriptions from EC2 to the types of the control loop. Pure functions.

use arbiter_control::provider::{InstanceSeen, RouteSeen};
use arbiter_core::destination::Destination;
use arbiter_core::evidence::{InstanceState, ScheduledEvent, StateReason};
use arbiter_core::policy::{Gateway, Target};
use arbiter_core::route_table::{Source, TableRoute, carrier, routes_to};
use arbiter_core::time::UnixMs;
use aws_sdk_ec2::types::{
    AttachmentStatus, DeviceType, EbsStatusSummary, Instance, InstanceLifecycleType, InstanceStateName,
    InstanceStatus, InstanceStatusEvent, InstanceStatusSummary, NetworkInterface, Route, RouteOrigin,
    RouteState, RouteTable, SummaryStatus,
};
use std::collections::BTreeSet;

/// The tag that EC2 Auto Scaling sets on its instances.
const AUTO_SCALING_TAG: &str = "aws:autoscaling:groupName";

/// How the description of a scheduled event begins when it is over. EC2 shows it for up to a week.
const EVENT_IS_OVER: [&str; 2] = ["[Completed]", "[Canceled]"];

/// The owner id of public addresses that are not Elastic IPs, in every partition.
const AMAZON: &str = "amazon";

/// The routes of a table, in the terms of the policy.
pub(crate) fn table_routes(table: &RouteTable) -> Vec<TableRoute> {
    let read = |route: &Route| {
        Some(TableRoute {
            destination: destination_of(route)?,
            target: target_of(route),
            source: source_of(route),
            blackhole: route.state() == Some(&RouteState::Blackhole),
        })
    };
    table.routes().iter().filter_map(read).collect()
}

/// The route for one destination in a table. `managed`: all destinations in this table that the policy has routes for.
pub(crate) fn route_seen(
    table: &[TableRoute],
    destination: &str,
    managed: &BTreeSet<Destination>,
) -> RouteSeen {
    let Ok(ours) = Destination::parse(destination) else {
        // The policy's validation refuses such a destination, and no table can contain it.
        return RouteSeen::default();
    };
    // A table may contain the destination twice. Then the static route is used, and only this one can be replaced.
    let route = table.iter().find(|it| it.destination == ours && it.source != Source::Propagated);
    RouteSeen {
        target: route.map(|route| route.target.clone()),
        blackhole: route.is_some_and(|route| route.blackhole),
        shadowed_by: shadow(table, &ours, managed),
        is_of_vpc: route.is_some_and(|route| route.source == Source::Local),
        carried_by: if route.is_none() { carrier(table, &ours).cloned().map(Box::new) } else { None },
    }
}

/// A route to a part of our destination takes that part of the traffic, whatever our route points at.
fn shadow(table: &[TableRoute], ours: &Destination, managed: &BTreeSet<Destination>) -> Option<String> {
    // Such as a subnet whose traffic passes a firewall. If our route is for the VPC itself, that does take a part of it.
    let is_in_vpc = |part: &Destination| {
        let mut vpc = table.iter().filter(|it| it.source == Source::Local).map(|it| &it.destination);
        vpc.any(|vpc| ours.strictly_contains(vpc) && vpc.strictly_contains(part))
    };
    let is_meant = |route: &TableRoute| match route.source {
        // These addresses are in the VPC, and not behind our route.
        Source::Local => true,
        // A default route is for the traffic that no other route takes.
        Source::Static => {
            ours.is_everything() || managed.contains(&route.destination) || is_in_vpc(&route.destination)
        }
        Source::Propagated => managed.contains(&route.destination),
    };
    let mut inside = routes_to(table, ours).into_iter().filter(|it| ours.strictly_contains(&it.destination));
    let shadow = inside.find(|route| !is_meant(route))?;
    Some(format!("{} via {}", shadow.destination, shadow.target))
}

fn source_of(route: &Route) -> Source {
    match route.origin() {
        Some(RouteOrigin::EnableVgwRoutePropagation | RouteOrigin::Advertisement) => Source::Propagated,
        // It can point at a firewall.
        Some(RouteOrigin::CreateRouteTable) => Source::Local,
        _ if route.gateway_id() == Some("local") => Source::Local,
        _ => Source::Static,
    }
}

fn destination_of(route: &Route) -> Option<Destination> {
    let text = route
        .destination_cidr_block()
        .or_else(|| route.destination_ipv6_cidr_block())
        .or_else(|| route.destination_prefix_list_id())?;
    Destination::parse(text).ok()
}

/// EC2 has a field for each kind of target. For a route to an instance's interface it returns both ids: the interface is
/// the actual target. `local` and Gateway Load Balancer endpoints (`vpce-…`) are in the field of gateways.
fn target_of(route: &Route) -> Target {
    let ids = [
        route.network_interface_id(),
        route.gateway_id(),
        route.transit_gateway_id(),
        route.nat_gateway_id(),
        route.vpc_peering_connection_id(),
        route.egress_only_internet_gateway_id(),
        route.local_gateway_id(),
        route.carrier_gateway_id(),
        route.core_network_arn(),
        route.odb_network_arn(),
        route.instance_id(),
    ];
    let id = ids.into_iter().flatten().find(|id| !id.is_empty());
    Target::of_id(id.unwrap_or("a target that EC2 does not name"))
}

/// Converts a gateway's instance and interface. Each is `None` if EC2 does not have it.
pub(crate) fn instance_seen(
    gateway: &Gateway,
    instance: Option<&Instance>,
    status: Option<&InstanceStatus>,
    interface: Option<&NetworkInterface>,
) -> InstanceSeen {
    let tags = instance.map(Instance::tags).unwrap_or_default();
    InstanceSeen {
        // The instance of a gateway can be unknown. No rule draws a conclusion from `Pending`.
        state: instance.map_or(
            if gateway.has_instance() { InstanceState::Absent } else { InstanceState::Pending },
            state_of,
        ),
        impaired: status.is_some_and(|it| has_check(it, &SummaryStatus::Impaired)),
        initializing: status.is_some_and(|it| has_check(it, &SummaryStatus::Initializing)),
        interface_attached: interface
            .and_then(attached_instance)
            .is_some_and(|id| id == gateway.instance.as_str() || !gateway.has_instance()),
        interface_address: interface.and_then(|interface| interface.private_ip_address()?.parse().ok()),
        source_dest_check: interface.and_then(NetworkInterface::source_dest_check).unwrap_or(false),
        keeps_address: !interface.is_some_and(has_temporary_address)
            && !instance.is_some_and(|it| has_other_temporary_address(it, &gateway.interface)),
        auto_scaling_group: tags
            .iter()
            .find(|tag| tag.key() == Some(AUTO_SCALING_TAG))
            .and_then(|tag| tag.value().map(str::to_owned)),
        state_reason: instance.and_then(state_reason),
        event: status.and_then(next_event),
        unstoppable: instance.and_then(unstoppable),
        interface_is_temporary: interface.is_some_and(is_deleted_with_instance),
        is_spot: instance.is_some_and(is_spot),
        spot_request: instance.and_then(|it| it.spot_instance_request_id.clone()),
    }
}

pub(crate) fn is_deleted_with_instance(interface: &NetworkInterface) -> bool {
    interface.attachment().is_some_and(|it| it.delete_on_termination == Some(true))
}

pub(crate) fn is_spot(instance: &Instance) -> bool {
    instance.instance_lifecycle() == Some(&InstanceLifecycleType::Spot)
}

/// Why EC2 would refuse to stop the instance. Stop protection and the kind of a Spot request need reads of their own.
fn unstoppable(instance: &Instance) -> Option<String> {
    (instance.root_device_type() == Some(&DeviceType::InstanceStore))
        .then(|| "its root volume is in the instance store, so EC2 can't stop it".to_owned())
}

/// Why the instance does not run. EC2 repeats the code at the beginning of the message.
fn state_reason(instance: &Instance) -> Option<StateReason> {
    let reason = instance.state_reason().filter(|_| state_of(instance) != InstanceState::Running)?;
    let code = reason.code().filter(|code| !code.is_empty())?;
    let message = reason.message().unwrap_or_default();
    let message = message.strip_prefix(code).map_or(message, |rest| rest.trim_start_matches([':', ' ']));
    Some(StateReason { code: code.to_owned(), message: message.to_owned() })
}

/// The event that begins first, of those that are not over.
fn next_event(status: &InstanceStatus) -> Option<ScheduledEvent> {
    let is_over = |event: &InstanceStatusEvent| {
        let description = event.description().unwrap_or_default();
        EVENT_IS_OVER.iter().any(|mark| description.starts_with(mark))
    };
    let events = status.events().iter().filter(|event| !is_over(event)).filter_map(|event| {
        let ms = event.not_before().and_then(|at| at.to_millis().ok());
        let not_before = ms.and_then(|ms| u64::try_from(ms).ok()).map(UnixMs);
        Some(ScheduledEvent { code: event.code()?.as_str().to_owned(), not_before })
    });
    events.min_by_key(|event| event.not_before)
}

pub(crate) fn state_of(instance: &Instance) -> InstanceState {
    state_named(instance.state())
}

/// The state that `DescribeInstanceStatus` shows.
pub(crate) fn state_of_status(status: &InstanceStatus) -> InstanceState {
    state_named(status.instance_state())
}

fn state_named(state: Option<&aws_sdk_ec2::types::InstanceState>) -> InstanceState {
    match state.and_then(|state| state.name()) {
        Some(InstanceStateName::Pending) => InstanceState::Pending,
        Some(InstanceStateName::Running) => InstanceState::Running,
        Some(InstanceStateName::Stopping) => InstanceState::Stopping,
        Some(InstanceStateName::Stopped) => InstanceState::Stopped,
        Some(InstanceStateName::ShuttingDown) => InstanceState::ShuttingDown,
        Some(InstanceStateName::Terminated) => InstanceState::Terminated,
        // An unknown state must not count as stopped or terminated. No rule draws a conclusion from `Pending`.
        _ => InstanceState::Pending,
    }
}

/// Whether one of the status checks has this result.
fn has_check(status: &InstanceStatus, result: &SummaryStatus) -> bool {
    let of_volumes = status.attached_ebs_status().and_then(EbsStatusSummary::status);
    let others = [status.instance_status(), status.system_status()].into_iter().flatten();
    others.filter_map(InstanceStatusSummary::status).chain(of_volumes).any(|status| status == result)
}

/// The instance that has the interface. `None` while it is being attached or detached.
pub(crate) fn attached_instance(interface: &NetworkInterface) -> Option<&str> {
    let attachment = interface.attachment()?;
    attachment.instance_id().filter(|_| attachment.status() == Some(&AttachmentStatus::Attached))
}

/// Whether the interface has a public address that is lost when the instance stops. An Elastic IP has an allocation id,
/// or is owned by an account.
fn has_temporary_address(interface: &NetworkInterface) -> bool {
    interface.association().is_some_and(|it| {
        let owner = it.ip_owner_id().filter(|owner| !owner.is_empty());
        it.allocation_id().is_none_or(str::is_empty) && owner.is_none_or(|owner| owner == AMAZON)
    })
}

/// The same for the instance's other interfaces. For these EC2 returns no allocation id here.
pub(crate) fn has_other_temporary_address(instance: &Instance, interface: &str) -> bool {
    let others = instance.network_interfaces().iter();
    let mut others = others.filter(|other| other.network_interface_id() != Some(interface));
    others.any(|other| other.association().is_some_and(|it| it.ip_owner_id() == Some(AMAZON)))
}

#[cfg(test)]
mod tests;
