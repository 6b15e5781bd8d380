//! Addresses, and the routes that move with them.

use super::super::{Address, AddressId, Policy, Route};
use super::names::is_provider_id;
use super::{Findings, numbers, own_host};

/// Each route is compared with each address in each decision. An account has five Elastic IPs, unless it asks for more.
const ADDRESSES_MAX: usize = 16;
/// As for all other names.
const CONNECTION_BYTES_MAX: usize = 64;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let count = policy.addresses().count();
    if count > ADDRESSES_MAX {
        let message = format!("{count} addresses are too many");
        return findings.error(
            format!("routes[{ADDRESSES_MAX}]"),
            message,
            format!("at most {ADDRESSES_MAX}"),
        );
    }
    for (i, route) in policy.routes.iter().enumerate() {
        let place = format!("routes[{i}]");
        if let Some(address) = &route.address {
            if i >= count || route.table != Address::TABLE || policy.linux.is_some() {
                findings.error(
                    &place,
                    format!("address `{}` can't be used here", route.id),
                    "addresses are for EC2, and come before all routes",
                );
            }
            numbers::each(&place, Address::NUMBERS, address, findings);
            gateways(policy, &place, route, findings);
            id(&place, route, address, findings);
            connection(&place, address, findings);
        }
        if let Some(address) = policy.moves_with(route).filter(|address| address.paths != route.paths) {
            let paths: Vec<_> = address.paths.iter().map(|path| format!("\"{path}\"")).collect();
            findings.error(
                format!("{place}.paths"),
                format!(
                    "`{}` moves with the address `{}`, so both need the same paths",
                    route.id, address.id
                ),
                format!("write `paths = [{}]`", paths.join(", ")),
            );
        }
    }
}

fn gateways(policy: &Policy, place: &str, route: &Route, findings: &mut Findings) {
    // An unknown path is reported elsewhere.
    let Some(paths) = route.paths.iter().map(|id| policy.path(id)).collect::<Option<Vec<_>>>() else {
        return;
    };
    let gateways: Vec<_> = paths.iter().map(|path| policy.gateway(path.gateway.as_ref()?)).collect();
    let (one, other) = match gateways.as_slice() {
        [Some(one), Some(other)] if one.id != other.id => (one, other),
        _ => {
            let message = format!("address `{}` needs two paths, each with its own gateway", route.id);
            return findings.error(
                format!("{place}.paths"),
                message,
                "list one path of each of the two gateways",
            );
        }
    };
    if matches!(route.address_id(), Some(AddressId::Private(_))) && one.zone != other.zone {
        findings.error(
            format!("{place}.destination"),
            format!(
                "a private address can't leave its subnet, and `{}` and `{}` are in different zones",
                one.id, other.id
            ),
            "use an Elastic IP, or a route to an address outside of the VPC",
        );
    }
    if [one, other].iter().any(|gateway| gateway.role.is_some() != route.role.is_some()) {
        findings.warning(
            format!("{place}.role"),
            format!("address `{}` and the interfaces of its gateways must be in one account", route.id),
            "give all of them the same `role`",
        );
    }
}

fn id(place: &str, route: &Route, address: &Address, findings: &mut Findings) {
    let is_private = matches!(route.address_id(), Some(AddressId::Private(_)));
    if !is_private && !is_provider_id(&route.destination, "eipalloc-") {
        findings.error(
            format!("{place}.destination"),
            format!(
                "address `{}` is neither the allocation id of an Elastic IP nor an IPv4 address",
                route.id
            ),
            "for example `eipalloc-0a1b2c3d`: `aws ec2 describe-addresses` shows it",
        );
    }
    let given = address.associate_with.len();
    if given > 0 && (is_private || given != route.paths.len()) {
        let message = "`associate_with` is for an Elastic IP, and has one address for each path";
        findings.error(format!("{place}.associate_with"), message, "correct it, or leave it out");
    }
}

fn connection(place: &str, address: &Address, findings: &mut Findings) {
    let Some(connection) = &address.connection else { return };
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    if !(1..=CONNECTION_BYTES_MAX).contains(&connection.name.len()) || !connection.name.chars().all(fits) {
        let message = format!(
            "the name of the connection must be 1 to {CONNECTION_BYTES_MAX} letters, digits, `-` and `_`"
        );
        findings.error(format!("{place}.connection"), message, "write the name from `swanctl --list-conns`");
    }
    own_host::socket(&format!("{place}.vici"), &connection.socket, findings);
}
