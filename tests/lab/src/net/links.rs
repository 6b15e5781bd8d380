//! The links between hosts that are switched on, with their addresses and routes.

use super::exec;
use super::machine::Machine;
use super::topology::{ENDPOINT_ADDRESS, ENDPOINT_PORT, End, Host, LINKS};
use anyhow::Context;
use std::collections::BTreeMap;

/// The hosts that are switched on.
pub(super) type Machines = BTreeMap<Host, Machine>;

/// Sets up the lab's own network: the EC2 endpoint's address, and a firewall that lets hosts reach only the endpoint. The lab forwards
/// nothing, so nodes can't reach each other this way.
pub(super) async fn settle_lab() -> anyhow::Result<()> {
    let lines = format!("link set lo up\naddr add {ENDPOINT_ADDRESS}/32 dev lo\n");
    exec::run(&["ip", "-batch", "-"], &lines).await?;
    exec::run(&["nft", "-f", "-"], &firewall()).await?;
    let settle = "echo 0 >/proc/sys/net/ipv4/ip_forward\n\
                  for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done\n";
    exec::run(&["sh", "-ec", settle], "").await.map(|_| ())
}

fn firewall() -> String {
    format!(
        "table ip firewall {{\n\
         \x20   chain input {{\n\
         \x20       type filter hook input priority 0; policy accept;\n\
         \x20       iifname \"m-*\" ct state established,related accept\n\
         \x20       iifname \"m-*\" ip daddr {ENDPOINT_ADDRESS} tcp dport {ENDPOINT_PORT} accept\n\
         \x20       iifname \"m-*\" drop\n\
         \x20   }}\n\
         }}\n"
    )
}

/// Connects a host to all neighbours that are switched on, gives both ends their addresses, and sets the host's routes.
pub(super) async fn connect(machines: &Machines, host: Host) -> anyhow::Result<()> {
    let plugged: Vec<_> = LINKS
        .iter()
        .filter_map(|link| {
            let ends = [link.0, link.1];
            let of_host = ends.iter().any(|end| end.host == host);
            let pids = ends.map(|end| machines.get(&end.host).map(Machine::pid));
            if let (true, [Some(a), Some(b)]) = (of_host, pids) { Some((ends, [a, b])) } else { None }
        })
        .collect();
    let mut links: Vec<_> = plugged.iter().map(|(ends, pids)| link(ends, pids)).collect();
    if let (Some(_), Some(machine)) = (host.management_address(), machines.get(&host)) {
        let name = host.management_interface();
        links.push(format!("link add {name} type veth peer name lab netns {}", machine.pid()));
    }
    exec::run(&["ip", "-batch", "-"], &(links.join("\n") + "\n")).await?;
    for (ends, _) in &plugged {
        for end in ends {
            if let Some(machine) = machines.get(&end.host) {
                machine.ip(&address(end)).await?;
            }
        }
    }
    settle(machines, host).await
}

/// Cuts the link between two hosts, and leads both halves to the lab. Returns the lab's interfaces, between which it must relay the frames.
pub(super) async fn splice(machines: &Machines, first: Host, second: Host) -> anyhow::Result<[String; 2]> {
    let ends = LINKS.iter().find_map(|link| Some([link.end_of(first)?, link.end_of(second)?]));
    let ends = ends.with_context(|| format!("{first} has no link to {second}"))?;
    let machine = machines.get(&first).with_context(|| format!("{first} is switched off"))?;
    machine.ip(&[format!("link del {}", ends[0].interface)]).await?;

    let names = [format!("to-{second}"), format!("at-{second}")];
    for (end, name) in ends.into_iter().zip(&names) {
        let machine = machines.get(&end.host).with_context(|| format!("{} is switched off", end.host))?;
        let half = format!(
            "link add name {name} up type veth peer name {} netns {}\n",
            end.interface,
            machine.pid()
        );
        exec::run(&["ip", "-batch", "-"], &half).await?;
        machine.ip(&address(end)).await?;
    }
    Ok(names)
}

fn link(ends: &[End; 2], pids: &[u32; 2]) -> String {
    let [a, b] = ends;
    let [at_a, at_b] = pids;
    format!("link add name {} netns {at_a} type veth peer name {} netns {at_b}", a.interface, b.interface)
}

fn address(end: &End) -> Vec<String> {
    let End { interface, address, .. } = end;
    vec![format!("addr add {address} dev {interface}"), format!("link set {interface} up")]
}

/// Sets a host's addresses and routes after its links are connected.
async fn settle(machines: &Machines, host: Host) -> anyhow::Result<()> {
    let Some(machine) = machines.get(&host) else { return Ok(()) };
    let mut lines = vec!["link set lo up".to_owned()];
    lines.extend(host.inner_address().map(|inner| format!("addr add {inner}/32 dev lo")));
    if let Some(own) = host.management_address() {
        lines.push(format!("addr add {own}/32 dev lab"));
        lines.push("link set lab up".to_owned());
        lines.push(format!("route add {ENDPOINT_ADDRESS} dev lab src {own}"));
        // The lab reaches the node over this link too, at the address that its peers use.
        let interface = host.management_interface();
        let there = host.address();
        let lab = format!(
            "link set {interface} up\nroute replace {own} dev {interface} src {ENDPOINT_ADDRESS}\n\
             route replace {there} dev {interface} src {ENDPOINT_ADDRESS}\n"
        );
        exec::run(&["ip", "-batch", "-"], &lab).await?;
    }
    lines.extend(reachable_routes(machines, host));
    machine.ip(&lines).await
}

/// The host's routes, without those to neighbours that are switched off.
fn reachable_routes(machines: &Machines, host: Host) -> Vec<String> {
    let plugged = |interface: &str| {
        LINKS.iter().any(|link| {
            let ours = link.end_of(host).is_some_and(|end| end.interface == interface);
            ours && machines.contains_key(&link.0.host) && machines.contains_key(&link.1.host)
        })
    };
    let routes = host.routes().iter().filter(|route| over(host, route).is_none_or(plugged));
    routes.map(|route| format!("route replace {route}")).collect()
}

/// The interface of a route. `None` if the route has no next hop.
fn over(host: Host, route: &str) -> Option<&'static str> {
    let (_, via) = route.split_once(" via ")?;
    let via = via.split(' ').next()?;
    let end = LINKS.iter().find_map(|link| {
        let far = [link.0, link.1].into_iter().find(|end| end.host != host && end.ip() == via)?;
        link.end_of(host).filter(|_| far.ip() == via)
    })?;
    Some(end.interface)
}

/// Sets the routes over links that were connected later. Call it when all hosts are on.
pub(super) async fn connect_last(machines: &Machines) -> anyhow::Result<()> {
    for (host, machine) in machines {
        machine.ip(&reachable_routes(machines, *host)).await?;
    }
    Ok(())
}

/// Removes the links of a host that was switched off. The kernel removes them with the host's namespace, but possibly after the host
/// has been switched on again.
pub(super) async fn unplug(machines: &Machines, host: Host) {
    for link in LINKS.iter().filter(|link| link.end_of(host).is_some()) {
        let far = [link.0, link.1].into_iter().find(|end| end.host != host);
        if let Some((end, machine)) = far.and_then(|end| Some((end, machines.get(&end.host)?))) {
            // The link may already be gone.
            machine.run(&["ip", "link", "del", end.interface], "").await.ok();
        }
    }
    if host.management_address().is_some() {
        exec::run(&["ip", "link", "del", &host.management_interface()], "").await.ok();
    }
}

/// Sets the neighbours' routes again after a host came back. They were lost with the link.
pub(super) async fn renew_neighbours(machines: &Machines, host: Host) -> anyhow::Result<()> {
    for link in LINKS.iter().filter(|link| link.end_of(host).is_some()) {
        for end in [link.0, link.1] {
            if end.host != host
                && let Some(machine) = machines.get(&end.host)
            {
                machine.ip(&reachable_routes(machines, end.host)).await?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_with_a_next_hop_has_an_interface() {
        for host in Host::ALL {
            for route in host.routes() {
                assert_eq!(over(host, route).is_some(), route.contains(" via "), "{host}: {route}");
            }
        }
        assert_eq!(over(Host::Core, "172.16.1.0/24 via 10.10.1.100"), Some("router-1"));
    }
}
