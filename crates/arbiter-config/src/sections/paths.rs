//! `[[path]]`.

use super::nodes::Names;
use super::{line_limits, site};
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::ids::{GatewayId, PathId};
use arbiter_core::policy::{Gateway, Path, Policy, Target};

keys! {
    /// A connection to the data centre: the tunnel of a gateway, or a connection without a gateway, for example Direct Connect.
    "[[path]]";
    /// The path's name.
    NAME = Key::new("name", Text, "tunnel-1").required().at("id");
    /// The gateway whose tunnel this is. Routes that use the path point to the gateway's interface.
    GATEWAY = Key::new("gateway", NameOf("gateway"), "strongswan-1").or("either this or `target`");
    /// A further network interface of the gateway (`eni-…`), for route tables of another VPC ([accounts.md](accounts.md)).
    INTERFACE = Key::new("interface", Form("the id of a network interface"), "eni-0a1b2c3d").or("the gateway's interface").at("target");
    /// For a path without a gateway: what routes that use the path point to (`vgw-…`, `igw-…`, `tgw-…`, `eni-…`, `nat-…`, `pcx-…` or
    /// `vpce-…`).
    TARGET = Key::new("target", Form("the id of a route target"), "vgw-0a1b2c3d").or("the gateway's interface");
    /// With `[linux]`: the next hop of the path, an IPv4 address, as the host with the kernel route reaches it.
    NEXT_HOP = Key::new("next_hop", Form("an IP address"), "10.10.1.100").or("none; required with `[linux]`").at("target");
    /// With `[linux]`: the network interface to the next hop. Set it if the kernel would select a wrong one.
    DEV = Key::new("dev", Text, "eth0").or("selected by the kernel");
    /// For a path without a gateway: the nodes that probe it. A majority of them decides whether the path is `Up` or `Down`.
    OBSERVERS = Key::new("observers", NamesOf("node"), "[\"strongswan-1\", \"witness\"]").or("none; required with `target`");
    /// The matching path of the followed cluster: the other end of the same tunnel. Without it, only this cluster's own probes decide
    /// whether a route uses the path.
    FOLLOWS = Key::new("follows", Text, "tunnel-1");
    /// The [link is degraded](degraded-links.md) if it clearly loses more of its probes, there and back. From 1% to 20%, with at most one decimal.
    MAX_LOSS = line_limits::LOSS;
    /// The line is bad if most round trips take longer. From 1ms to 1m.
    MAX_ROUND_TRIP = line_limits::ROUND_TRIP;
}

pub(super) fn read(
    root: &mut Table<'_, '_>,
    names: &Names,
    gateways: &[Gateway],
    on_premises: bool,
) -> Vec<Path> {
    let (section, mut paths) = (section(), Vec::new());
    for (i, raw) in root.tables("path").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("paths[{i}]"));
        let id = table.name(NAME);
        let gateway = table.text(GATEWAY).map(GatewayId::from);
        let has_gateway = table.has(GATEWAY);
        let observers = table.texts(OBSERVERS).unwrap_or_default();
        let observers = names.resolve_all(&mut table, OBSERVERS.field, &observers);
        let follows = table.text(FOLLOWS).map(PathId::from);
        let limits = line_limits::read(&mut table);
        if (on_premises || !has_gateway) && table.text(INTERFACE).is_some() {
            table.error(INTERFACE.field, "`interface` is for the path of a gateway in EC2", "leave it out");
        }
        if on_premises {
            let target = next_hop(&mut table, i);
            paths.push(Path { id, gateway, target, observers, follows, limits });
            continue;
        }
        site::only_on_premises(&mut table, [NEXT_HOP, DEV]);
        let target = target(&mut table, i, has_gateway, gateway.as_ref(), gateways);
        // It is not clear whether the path has a gateway, and this has been reported. With an unknown gateway, the validation reports
        // no problems that only follow from this one.
        let unclear = gateway.is_none() && (has_gateway || !table.has(TARGET));
        if unclear {
            table.suppress(GATEWAY);
        }
        let gateway = gateway.or_else(|| unclear.then(|| GatewayId::from("")));
        paths.push(Path { id, gateway, target, observers, follows, limits });
    }
    paths
}

/// The target of a path: its gateway's interface, or the one in the file, but never both.
fn target(
    table: &mut Table<'_, '_>,
    i: usize,
    has_gateway: bool,
    gateway: Option<&GatewayId>,
    gateways: &[Gateway],
) -> Target {
    let is_given = table.has(TARGET);
    if has_gateway && is_given {
        table.error(
            TARGET.field,
            "a path has `gateway` or `target`, not both",
            "leave `target` out: it is the gateway's interface",
        );
    } else if !has_gateway && !is_given {
        table.error(
            GATEWAY.field,
            "this path has neither `gateway` nor `target`",
            "add `gateway = \"strongswan-1\"`, or `target` and `observers` for a path without a gateway",
        );
        table.suppress(TARGET);
        table.suppress(OBSERVERS);
    }
    if let Some(gateway) = gateways.iter().find(|it| Some(&it.id) == gateway) {
        return Target::Interface(table.text(INTERFACE).unwrap_or(&gateway.interface).to_owned());
    }
    match table.text(TARGET).filter(|_| !has_gateway) {
        Some(id) => Target::of_id(id),
        // Each gets its own name, so that two unknown targets are not equal.
        None => Target::Other(format!("unknown-{i}")),
    }
}

/// The next hop of a path for kernel routes.
fn next_hop(table: &mut Table<'_, '_>, i: usize) -> Target {
    if table.has(TARGET) {
        let help = format!("write `next_hop = {}`", NEXT_HOP.example());
        table.error(TARGET.field, "`target` is for EC2 only", help);
    } else if !table.has(NEXT_HOP) {
        table.missing(NEXT_HOP);
    }
    let dev = table.text(DEV).map(str::to_owned);
    match table.parsed(NEXT_HOP) {
        Some(via) => Target::NextHop { via, dev },
        None => {
            table.suppress(NEXT_HOP);
            Target::Other(format!("unknown-{i}"))
        }
    }
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for path in &policy.paths {
        page.table("[[path]]");
        page.text(NAME, &path.id);
        page.some(GATEWAY, path.gateway.as_ref());
        match &path.target {
            Target::NextHop { via, dev } => {
                page.text(NEXT_HOP, via);
                page.some(DEV, dev.as_ref());
            }
            other if path.gateway.is_none() => page.text(TARGET, other),
            _ => page.some(INTERFACE, policy.further_interface(path)),
        }
        if path.gateway.is_none() {
            page.texts(OBSERVERS, path.observers.iter().map(|node| policy.node_name(*node)));
        }
        page.some(FOLLOWS, path.follows.as_ref());
        line_limits::write(path.limits, page);
    }
}
