//! What shows whether forwarded packets pass. Only the probes of routes take a route table, and the way from the site back to a subnet.

use super::{Caveat, Freshness, Grade, Judgement, fresh_instance, freshness};
use crate::evidence::{Evidence, InstanceState, ProbeFact, Verdict};
use crate::ids::{NodeId, PathId, RouteId};
use crate::policy::{Policy, Probe, Subject};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A site has changed its routes within this time after a move, if it changes them at all.
pub const SITE_FOLLOWS_MS: u64 = 5_000;

/// Answers count from this long after a move. Until then they may come from before it, or by the old return path.
pub const SETTLES_MS: u64 = 3_000;

impl Judgement {
    /// Whether a path has been `Up` for a while, on a line that does not lose packets by itself.
    pub(crate) fn is_sound(&self) -> bool {
        let loses = self.grade == Grade::Bad || self.caveat == Some(Caveat::Full);
        self.verdict == Verdict::Up && self.for_ms >= SITE_FOLLOWS_MS && !loses
    }
}

/// A probe, and what one of its observers says.
pub type Said<'a> = (&'a Probe, &'a ProbeFact);

/// For each route with a probe, the best result of the observers that are heard.
pub fn probed<'a>(policy: &'a Policy, evidence: &'a Evidence) -> BTreeMap<&'a RouteId, Said<'a>> {
    let mut best: BTreeMap<&RouteId, Said<'_>> = BTreeMap::new();
    for probe in &policy.probes {
        let Subject::Route(route) = &probe.subject else { continue };
        let heard = probe.observers.iter().filter(|it| freshness(policy, evidence, **it) == Freshness::Fresh);
        for fact in heard.filter_map(|node| evidence.nodes.get(node)?.probes.get(&probe.id)) {
            let known = best.entry(route).or_insert((probe, fact));
            *known = better(*known, (probe, fact));
        }
    }
    best
}

/// Whether users' packets enter the tunnel of a path. Their absence says nothing.
pub fn is_used(policy: &Policy, evidence: &Evidence, path: &PathId) -> bool {
    let node =
        policy.node_of_path(path).filter(|node| freshness(policy, evidence, *node) == Freshness::Fresh);
    node.and_then(|node| evidence.nodes.get(&node)).is_some_and(|facts| facts.used_paths.contains(path))
}

/// Whether the pings of another gateway pass the gateway of this path. `None` if no node that is heard can tell.
pub fn is_forwarded(policy: &Policy, evidence: &Evidence, path: &PathId) -> Option<bool> {
    let heard =
        evidence.nodes.iter().filter(|(node, _)| freshness(policy, evidence, **node) == Freshness::Fresh);
    heard.filter_map(|(_, facts)| facts.link_pings.get(path).copied()).max()
}

/// Whether a gateway's node is silent, and EC2 finds nothing wrong with its instance. It may only be cut off, and still deliver replies.
pub fn may_forward_unseen(policy: &Policy, evidence: &Evidence, node: NodeId) -> bool {
    let instance = policy.gateway_of_node(node).and_then(|gateway| fresh_instance(policy, evidence, gateway));
    let is_dead = instance.is_some_and(|facts| facts.state != InstanceState::Running || facts.impaired);
    freshness(policy, evidence, node) != Freshness::Fresh && !is_dead
}

/// Of two that are lost, the one that had an answer later.
pub fn better<'a>(one: Said<'a>, other: Said<'a>) -> Said<'a> {
    std::cmp::max_by_key(one, other, |(_, fact)| {
        let lost_ms = if fact.state == Verdict::Down { fact.for_ms } else { 0 };
        Reverse((fact.state, lost_ms))
    })
}
