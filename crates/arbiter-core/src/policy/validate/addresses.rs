//! Addresses, and the routes that move with them.

use super::super::{Address, AddressId, Path, Policy, Route, Subject, Target};
use super::findings::Findings;
use super::names::is_provider_id;
use super::{numbers, own_host};
use crate::time::ExactMs;
use std::net::Ipv4Addr;

/// Each route is compared with each address in each decision. An account has five Elastic IPs, unless it asks for more.
const ADDRESSES_MAX: usize = 16;
/// As for all other names.
const CONNECTION_BYTES_MAX: usize = 64;
/// EC2 can take 3.5 s to move an address.
const CALL_TIMEOUT_MIN_MS: u64 = 4_000;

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
    if count > 0 && policy.timing.call_timeout_ms < CALL_TIMEOUT_MIN_MS {
        let timeout = ExactMs(policy.timing.call_timeout_ms);
        findings.warning(
            "timing.call_timeout_ms",
            format!(
                "{timeout} is too short for an address: EC2 can take 3.5s, and then the call is repeated"
            ),
            format!("leave `call_timeout` out, or write at least `{}`", ExactMs(CALL_TIMEOUT_MIN_MS)),
        );
    }
    for (i, route) in policy.routes.iter().enumerate() {
        let place = format!("routes[{i}]");
        if let Some(address) = route.address() {
            // `Policy::addresses` stops at the first route.
            if i >= count || policy.linux.is_some() {
                findings.error(
                    &place,
                    format!("address `{}` can't be used here", route.id),
                    "addresses are for EC2, and come before all routes",
                );
            }
            numbers::each(&place, Address::NUMBERS, address, findings);
            time_to_open(policy, &place, address, findings);
            gateways(policy, &place, route, findings);
            id(&place, route, address, findings);
            connection(&place, address, findings);
            displaces(policy, i, route, findings);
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

fn time_to_open(policy: &Policy, place: &str, address: &Address, findings: &mut Findings) {
    let [opens, call] = [address.opens_within_ms, policy.timing.call_timeout_ms].map(ExactMs);
    if opens.0 <= call.0 {
        findings.warning(
            format!("{place}.opens_within_ms"),
            format!(
                "{opens} is not more than `call_timeout` ({call}): a slow call leaves the tunnel no time"
            ),
            "write the time for the call and for the tunnel together",
        );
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
    if !is_private && !is_provider_id(route.destination(), "eipalloc-") {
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

/// A private address has one Elastic IP at most. EC2 removes the old one when it associates another.
fn displaces(policy: &Policy, i: usize, route: &Route, findings: &mut Findings) {
    let own = landings(policy, route);
    let earlier = policy.addresses().take(i).filter(|(other, _)| other.destination() != route.destination());
    for (other, _) in earlier {
        if let Some((interface, private)) = landings(policy, other).into_iter().find(|it| own.contains(it)) {
            let private =
                private.map_or_else(|| "the primary private address".to_owned(), |it| it.to_string());
            return findings.error_if_new(
                format!("routes[{i}].associate_with"),
                format!("the Elastic IPs `{}` and `{}` would displace each other from {private} of `{interface}`", other.id, route.id),
                "give each interface a secondary private address for each Elastic IP, and write them into `associate_with`",
            );
        }
    }
}

/// For each path of an Elastic IP: the interface, and the private address there. `None` is the primary one.
fn landings<'a>(policy: &'a Policy, route: &Route) -> Vec<(&'a Target, Option<Ipv4Addr>)> {
    let given = route.address().map_or(0, |address| address.associate_with.len());
    // Other numbers of paths and of private addresses are reported elsewhere.
    if !matches!((route.address_id(), route.paths.len(), given), (Some(AddressId::Elastic(_)), 2, 0 | 2)) {
        return Vec::new();
    }
    let paths = route.paths.iter().filter_map(|id| policy.path(id));
    paths
        .map(|path| (&path.target, route.arrives_at(&path.id).filter(|it| !is_primary(policy, path, *it))))
        .collect()
}

/// A policy does not name the primary address of a gateway. But that is where the other nodes probe it.
fn is_primary(policy: &Policy, path: &Path, private: Ipv4Addr) -> bool {
    let Some(gateway) = path.gateway.as_ref().and_then(|id| policy.gateway(id)) else { return false };
    let subject = Subject::Gateway(gateway.id.clone());
    let mut probes = policy.probes.iter().filter(|probe| probe.subject == subject).peekable();
    path.target == Target::Interface(gateway.interface.clone())
        && probes.peek().is_some()
        && probes.all(|probe| probe.target == private)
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
