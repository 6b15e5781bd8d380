//! The policy that the stack writes with its default parameters, with forwarded probes, and with the lab's names and addresses. No time is shortened.

use super::{Day, Extra};
use crate::net::topology::{Host, SIDES, SITE_NET, Side, VPC_NET, WITNESS_NET};
use crate::net::{bgp, cluster, detour, injection, scenarios};
use crate::reference::{GATEWAYS, Gateway, Node};
use crate::world::example_sections;

impl Day {
    pub fn cluster_toml(&self) -> String {
        // The cluster starts before the site's routers, and would fail over to the one that is ready first.
        let mut text = "version = 1\ncluster.name = \"lab\"\ncluster.mode = \"observe\"\n".to_owned();
        text += &cluster::nodes_toml(&Node::ALL);
        text += &example_sections(&["[[gateway]]", "[[path]]"]);

        for (own, other) in [(0, 1), (1, 0)] {
            text += &route(GATEWAYS[own], GATEWAYS[other]);
            if self.subnets {
                text += &format!("subnets = {:?}\n", self.subnets_of(own));
            }
            text += &probes(GATEWAYS[own], &SIDES[own]);
            text.extend(self.row.has_bfd().then(|| bfd(GATEWAYS[own], &SIDES[own])));
            text += &tunnel(GATEWAYS[own], &SIDES[own]);
            text.extend(
                self.column.is_bgp().then(|| format!("peer_neighbors = [\"{}\"]\n", SIDES[own].behind)),
            );
        }
        text.extend(self.column.is_bgp().then_some(bgp::SECTION));
        text.extend(self.has_route_probe().then(route_probe));

        text + injection::SECTION + detour::SECTION + &scenarios::section()
    }

    fn has_route_probe(&self) -> bool {
        self.extra == Some(Extra::RouteProbe)
    }

    fn subnets_of(&self, side: usize) -> Vec<&'static str> {
        let mut subnets = vec![SIDES[side].private_net];
        subnets.extend((side == 0 && self.has_route_probe()).then_some(WITNESS_NET));
        subnets
    }
}

fn route(home: Gateway, other: Gateway) -> String {
    format!(
        r#"
[[route]]
name = "{}"
table = "{}"
destination = "{SITE_NET}"
paths = ["{}", "{}"]
"#,
        home.route, home.table, home.tunnel, other.tunnel
    )
}

fn route_probe() -> String {
    let route = GATEWAYS[0].route;
    let host = Host::OnPremises.address();
    format!("\n[[probe]]\nname = \"whole-way\"\nroute = \"{route}\"\ntarget = \"{host}\"\n")
}

fn probes(gateway: Gateway, side: &Side) -> String {
    let Gateway { node, tunnel, .. } = gateway;
    let Side { inner_router, gateway_address, .. } = side;
    let number = node.number();
    format!(
        r#"
[[probe]]
name = "{tunnel}"
path = "{tunnel}"
target = "{inner_router}"

[[probe]]
name = "forwarding-{number}"
path = "{tunnel}"
target = "{inner_router}"
kind = "forwarding"

[[probe]]
name = "gateway-{number}"
gateway = "{node}"
target = "{gateway_address}"
"#
    )
}

fn bfd(gateway: Gateway, side: &Side) -> String {
    let Side { inner_router, inner_gateway, .. } = side;
    let (tunnel, number) = (gateway.tunnel, gateway.node.number());
    format!(
        r#"
[[probe]]
name = "bfd-{number}"
path = "{tunnel}"
kind = "bfd"
target = "{inner_router}"
source = "{inner_gateway}"
"#
    )
}

fn tunnel(gateway: Gateway, side: &Side) -> String {
    let Side { elastic_ip, inner_gateway, inner_router, router_public, .. } = side;
    let name = gateway.tunnel;
    let number = gateway.node.number();
    format!(
        r#"
[[tunnel]]
path = "{name}"
public = "{elastic_ip}"
inside = "{inner_gateway}/30"
networks = ["{VPC_NET}"]
peer = "{router_public}"
peer_inside = "{inner_router}"
peer_networks = ["{SITE_NET}"]
if_id = {number}
secret = "{name}.psk"
"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::day::{Column, Row};
    use std::collections::BTreeMap;

    /// The keys of each probe, by its name. That of the stack's witness is a comment: it moves no route, and the lab's witness is no instance.
    fn probe_keys(text: &str) -> BTreeMap<&str, Vec<&str>> {
        let mut probes = BTreeMap::new();
        for section in text.split("\n[[probe]]\n").skip(1) {
            let lines = section.lines().map_while(|line| line.split_once(" = "));
            let (keys, values): (Vec<_>, Vec<_>) = lines.unzip();
            probes.insert(values[0], keys);
        }
        probes
    }

    #[test]
    fn the_probes_and_the_times_are_those_of_the_stack() {
        let stack = concat!(
            include_str!("../../../../../deploy/aws/cluster.toml.in"),
            include_str!("../../../../../deploy/aws/bfd.toml.in")
        );
        let day = Day::new(Row::Flood, Column::Ours, "".as_ref());
        let lab = day.cluster_toml();

        assert_eq!(probe_keys(&lab).len(), 8);
        assert_eq!(probe_keys(&lab), probe_keys(stack));
        assert!(!stack.contains("[timing]") && !lab.contains("[timing]"));
    }
}
