//! Finds the rendered tunnels of this host whose packets leave unencrypted when the tunnel's own routes are missing.
//!
//! The files only say which networks lie behind a tunnel. The kernel says whether it would refuse their packets.

use crate::tunnels::file::MARK;
use crate::tunnels::linux::REFUSAL;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::{Gateway, Policy, Route};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::Ipv4Addr;
use std::path::Path;

/// Where `install.sh` puts the unit of a tunnel.
const UNITS: &str = "/etc/systemd/system";

/// The kernel's main table.
const ROUTES: &str = "/proc/net/route";

/// The systemd unit of a rendered tunnel.
struct Unit {
    name: String,
    /// The networks whose packets it lets the kernel refuse. The oldest units have none.
    refused: BTreeSet<Ipv4Net>,
}

/// A tunnel that somebody else has configured is not judged.
pub(super) fn alarms(node: &str, gateway: &Gateway, policy: &Policy) -> Vec<Alarm> {
    match leaks(&destinations(gateway, policy)) {
        Ok(leaks) => leaks.into_iter().map(|leak| Alarm::new(Code::TunnelLeaks, node, leak)).collect(),
        Err(error) => {
            let detail = format!("can't read the tunnels in {UNITS}, or {ROUTES}: {error}");
            vec![Alarm::new(Code::NotExamined, node, detail).with_remedy("let the user arbiter read them")]
        }
    }
}

/// `destinations` stand in for the networks of a unit that names none.
fn leaks(destinations: &BTreeSet<Ipv4Net>) -> io::Result<Vec<String>> {
    let units = rendered_units()?;
    if units.is_empty() {
        return Ok(Vec::new());
    }
    let routes = std::fs::read_to_string(ROUTES)?;
    let discarded: Vec<Ipv4Net> = routes.lines().filter_map(discarded_network).collect();

    let mut leaks = Vec::new();
    for unit in &units {
        let (networks, cause) = if unit.refused.is_empty() {
            (destinations, "is too old to refuse")
        } else {
            (&unit.refused, "has not started, or has lost the routes that refuse")
        };

        let open = networks.iter().filter(|network| !discarded.iter().any(|route| route.contains(*network)));
        let open: Vec<String> = open.map(ToString::to_string).collect();
        if !open.is_empty() {
            leaks.push(format!("{} {cause} packets for {}", unit.name, open.join(", ")));
        }
    }
    Ok(leaks)
}

fn destinations(gateway: &Gateway, policy: &Policy) -> BTreeSet<Ipv4Net> {
    let selected = policy.selections.iter().map(|selection| &selection.route);
    let routes = policy.routes.iter().chain(selected).filter(|route| leads_through(route, gateway, policy));
    routes.filter_map(|route| route.destination().parse().ok()).collect()
}

fn leads_through(route: &Route, gateway: &Gateway, policy: &Policy) -> bool {
    let mut paths = route.paths.iter().filter_map(|id| policy.path(id));
    paths.any(|path| path.gateway.as_ref() == Some(&gateway.id))
}

fn rendered_units() -> io::Result<Vec<Unit>> {
    let entries = match std::fs::read_dir(UNITS) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };

    let mut units = Vec::new();
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !is_unit_of_tunnel(&name) {
            continue;
        }

        let text = std::fs::read_to_string(Path::new(UNITS).join(&name))?;
        if text.lines().next().is_some_and(|first| first.contains(MARK)) {
            units.push(Unit { name, refused: text.lines().filter_map(refused_network).collect() });
        }
    }
    units.sort_by(|left, right| left.name.cmp(&right.name));
    Ok(units)
}

fn is_unit_of_tunnel(name: &str) -> bool {
    let number = name.strip_prefix("ipsec").and_then(|rest| rest.strip_suffix(".service"));
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

fn refused_network(line: &str) -> Option<Ipv4Net> {
    line.strip_prefix(REFUSAL)?.split_whitespace().next()?.parse().ok()
}

/// The network of a line of `ROUTES`, if its route has no interface. A default route of that kind does not count: the real one wins.
fn discarded_network(line: &str) -> Option<Ipv4Net> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let &["*", destination, _, _, _, _, _, mask, ..] = columns.as_slice() else { return None };

    // The kernel prints the bytes of an address as one number of this host.
    let address = Ipv4Addr::from(u32::from_str_radix(destination, 16).ok()?.to_ne_bytes());
    let prefix_len = u8::try_from(u32::from_str_radix(mask, 16).ok()?.count_ones()).ok()?;
    Ipv4Net::new(address, prefix_len).ok().filter(|network| network.prefix_len() > 0)
}
