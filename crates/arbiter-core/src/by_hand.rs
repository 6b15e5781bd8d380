//! Commands of the AWS CLI that change a route, for people.

use crate::policy::{AddressId, Path, Resource, Route, Target};

/// The command that moves a route or an address to this path. The AWS CLI has no option for a role, so a comment names it. `None` if
/// it is not in EC2.
pub fn move_command(route: &Route, path: &Path) -> Option<String> {
    let command = match &route.resource {
        Resource::VpcRoute { .. } => route_command("replace-route", route, &path.target),
        Resource::Address { id, .. } => address_command(AddressId::of(id), route, path),
        Resource::KernelRoute { .. } => return None,
    };
    Some(match &route.role {
        Some(role) => format!("{command} # as {}", role.arn),
        None => command,
    })
}

fn address_command(id: AddressId, route: &Route, path: &Path) -> String {
    let to = format!("--network-interface-id {}", path.target);
    match id {
        AddressId::Private(address) => format!(
            "aws ec2 assign-private-ip-addresses {to} --private-ip-addresses {address} --allow-reassignment"
        ),
        AddressId::Elastic(id) => {
            let at = route
                .arrives_at(&path.id)
                .map(|at| format!(" --private-ip-address {at}"))
                .unwrap_or_default();
            format!("aws ec2 associate-address --allocation-id {id} {to}{at} --allow-reassociation")
        }
    }
}

/// The command that points a route at this target. `action` is `replace-route`, or `create-route` for a route that does not exist.
pub fn route_command(action: &str, route: &Route, target: &Target) -> String {
    let (table, destination) = route.resource.place();
    let (to, at) = (destination_option(destination), target_option(target));
    format!("aws ec2 {action} --route-table-id {table} {to} {destination} {at} {target}")
}

fn destination_option(destination: &str) -> &'static str {
    if destination.starts_with("pl-") {
        "--destination-prefix-list-id"
    } else if destination.contains(':') {
        "--destination-ipv6-cidr-block"
    } else {
        "--destination-cidr-block"
    }
}

fn target_option(target: &Target) -> &'static str {
    match target {
        Target::Gateway(_) => "--gateway-id",
        Target::TransitGateway(_) => "--transit-gateway-id",
        Target::Other(id) if id.starts_with("nat-") => "--nat-gateway-id",
        Target::Other(id) if id.starts_with("pcx-") => "--vpc-peering-connection-id",
        Target::Other(id) if id.starts_with("vpce-") => "--vpc-endpoint-id",
        Target::Interface(_) | Target::NextHop { .. } | Target::Other(_) => "--network-interface-id",
    }
}
