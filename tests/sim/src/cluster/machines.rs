//! The instances and interfaces of the gateways, and the policy that operators want in the end.
//!
//! During a run, instances and interfaces are replaced and policies rename things. A node keeps its id, and its disk moves to the new
//! instance.

use super::lines::Lines;
use super::packets::{Entry, Hop, World};
use super::policy::{DIRECT_LINE, GATEWAYS, carriers_of, gateways_of};
use super::sim::Sim;
use super::truth::number_of;
use arbiter_core::ids::{GatewayId, InstanceId, NodeId, PathId, ProbeId, RouteId};
use arbiter_core::policy::{Gateway, Policy, Subject, Target};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The policy that operators want in the end, with the first names and the current instances. The number counts replacements, so that no
/// name is used twice.
pub struct Wanted(Mutex<(Arc<Policy>, u64)>);

impl Wanted {
    pub fn new(policy: &Arc<Policy>) -> Self {
        Self(Mutex::new((Arc::clone(policy), 0)))
    }

    pub(super) fn change(&self, node: NodeId, change: impl FnOnce(&mut Gateway, u64)) {
        let mut wanted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (policy, number) = &mut *wanted;
        *number += 1;
        let policy = Arc::make_mut(policy);
        let Some(gateway) = policy.machines_mut().find(|gateway| gateway.node == node) else { return };
        change(gateway, *number);
        let (id, target) = (gateway.id.clone(), Target::Interface(gateway.interface.clone()));
        for path in policy.paths.iter_mut().filter(|path| path.gateway.as_ref() == Some(&id)) {
            path.target = target.clone();
        }
    }
}

impl Sim {
    /// The policy that operators want in the end.
    pub fn wanted(&self) -> Arc<Policy> {
        Arc::clone(&self.wanted.0.lock().unwrap_or_else(PoisonError::into_inner).0)
    }

    /// The nodes of the gateways.
    pub fn gateways(&self) -> &'static [NodeId] {
        gateways_of(&self.policy)
    }

    /// The gateway that the routes of this one prefer next. With two gateways, it is the other one.
    pub fn next_gateway(&self, node: NodeId) -> NodeId {
        let gateways = self.gateways();
        gateways[number_of(node).map_or(0, |number| (number + 1) % gateways.len())]
    }

    /// The gateway on this node, with its current instance and interface.
    pub fn gateway(&self, node: NodeId) -> Option<Gateway> {
        self.wanted().gateway_of_node(node).cloned()
    }

    /// The same, or the witness on this node if the cluster may restart it.
    pub fn machine(&self, node: NodeId) -> Option<Gateway> {
        self.wanted().machine_of_node(node).cloned()
    }

    /// The node whose gateway has the address in EC2, in a run with one.
    pub fn holder(&self) -> Option<NodeId> {
        let wanted = self.wanted();
        let target = self.cloud.target(wanted.addresses().next()?.0)?.to_string();
        wanted.gateways.iter().find(|gateway| gateway.interface == target).map(|gateway| gateway.node)
    }

    /// What decides the way of a packet now.
    pub fn world(&self) -> World {
        let wanted = self.wanted();
        let hop = |target: &Target| {
            let is_it = |node: &NodeId| {
                let own = |it: &Gateway| matches!(target, Target::Interface(id) if *id == it.interface);
                wanted.gateway_of_node(*node).is_some_and(own)
            };
            match GATEWAYS.iter().position(is_it) {
                Some(gateway) => Hop::Gateway(gateway),
                None if wanted.paths.iter().any(|path| path.gateway.is_none() && path.target == *target) => {
                    number_of(DIRECT_LINE).map_or(Hop::BlackHole, Hop::Gateway)
                }
                None if matches!(target, Target::Gateway(_)) => Hop::Internet,
                None => Hop::BlackHole,
            }
        };
        let mut world = World {
            tables: BTreeMap::new(),
            gateways: carriers_of(&self.policy)
                .iter()
                .map(|node| self.truth.gateway_for_packets(*node))
                .collect(),
            sites: self.lines.as_ref().map(Lines::sites_for_packets).unwrap_or_default(),
            shared: self.truth.address_for_packets(),
            detours: GATEWAYS.map(|node| self.truth.detours(node)),
            cut_links: self.cut_links(),
            link: self.link.unwrap_or_default(),
            partial_faults: self.truth.partial_faults(),
            blocked: self.filters.blocked(),
        };
        self.cloud.each_route(|table, destination, target| {
            world.tables.entry(table.to_owned()).or_default().extend(Entry::new(destination, hop(target)));
        });
        world
    }

    fn cut_links(&self) -> Vec<(usize, usize)> {
        let count = self.gateways().len();
        let pairs = (0..count).flat_map(|from| (0..count).map(move |to| (from, to)));
        pairs.filter(|(from, to)| from != to && self.net.is_cut(GATEWAYS[*from], GATEWAYS[*to])).collect()
    }

    /// Replaces the gateway's interface. The old one is gone.
    pub fn replace_interface(&self, node: NodeId) {
        self.delete_interface(node);
        self.wanted.change(node, |gateway, number| gateway.interface = format!("eni-{node}{number:03}"));
        self.trace.say(format!("the gateway of node {node} has another interface"));
    }

    /// Terminates the gateway's instance. Another one takes its place, with the same disk. The node runs again when the new host has
    /// booted.
    pub fn replace_instance(&self, node: NodeId) {
        let Some(old) = self.gateway(node) else { return };
        self.delete_interface(node);
        self.wanted.change(node, |gateway, number| {
            gateway.interface = format!("eni-{node}{number:03}");
            gateway.instance = format!("i-{node}{number:03}").as_str().into();
        });
        let now_ms = self.trace.now_ms();
        self.trace.with(|record| record.terminated.push((now_ms, old.instance.clone())));
        if let Some(new) = self.gateway(node) {
            self.cloud.replace(&old.instance, &new.instance);
            self.trace.say(format!("{} is terminated, {} takes its place", old.instance, new.instance));
        }
        self.host_dies(node);
    }

    fn delete_interface(&self, node: NodeId) {
        let interface = self.gateway(node).map(|gateway| Target::Interface(gateway.interface));
        self.cloud.with(|inner| inner.deleted.extend(interface));
    }

    /// The node that runs on this instance.
    pub fn node_on(&self, instance: &InstanceId) -> Option<NodeId> {
        self.wanted().machine_of_instance(instance).map(|machine| machine.node)
    }
}

/// The same policy with other names for gateways, paths, routes and probes.
pub fn rename_all(policy: &Policy, name: impl Fn(&str) -> String) -> Policy {
    let mut policy = policy.clone();
    let path = |id: &mut PathId| *id = PathId(name(id.as_str()));
    let gateway = |id: &mut GatewayId| *id = GatewayId(name(id.as_str()));
    policy.gateways.iter_mut().for_each(|it| gateway(&mut it.id));
    for it in &mut policy.paths {
        path(&mut it.id);
        it.gateway.iter_mut().for_each(gateway);
    }
    for it in policy.routes.iter_mut() {
        it.id = RouteId(name(it.id.as_str()));
        it.paths.iter_mut().for_each(path);
    }
    policy.selections.iter_mut().flat_map(|it| &mut it.route.paths).for_each(path);
    for it in &mut policy.probes {
        it.id = ProbeId(name(it.id.as_str()));
        match &mut it.subject {
            Subject::Path(id) => path(id),
            // A witness has the name of its node.
            Subject::Gateway(id) if policy.restartable_witnesses.iter().any(|witness| witness.id == *id) => {}
            Subject::Gateway(id) => gateway(id),
            Subject::Route(id) => *id = RouteId(name(id.as_str())),
        }
    }
    policy
}

/// Swaps the names that end in 1 and 2, so that each name stands for something else.
pub fn swapped(name: &str) -> String {
    match (name.strip_suffix('1'), name.strip_suffix('2')) {
        (Some(stem), _) => format!("{stem}2"),
        (_, Some(stem)) => format!("{stem}1"),
        _ => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::policy::{Nodes, reference};

    #[test]
    fn policies_with_other_names_are_valid_and_mean_the_same() {
        let policy = reference(Nodes::Three);
        for renamed in [rename_all(&policy, swapped), rename_all(&policy, |name| format!("{name}-b"))] {
            let errors =
                renamed.problems().into_iter().filter(|it| it.level == arbiter_core::policy::Level::Error);
            assert_eq!(errors.count(), 0);
            for route in &policy.routes {
                let same = renamed.route_by_key(&route.key()).expect("it has a name");
                assert_ne!(same.id, route.id);
                let target =
                    |policy: &Policy, path: &PathId| policy.path(path).map(|path| path.target.clone());
                assert_eq!(target(&renamed, &same.paths[0]), target(&policy, &route.paths[0]));
            }
        }
        assert_eq!(rename_all(&rename_all(&policy, swapped), swapped), policy);
    }
}
