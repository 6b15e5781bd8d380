//! Finds mistyped ids in a new policy, before they cost a gateway its routes, or a route its failover.

use crate::provider::Ec2;
use arbiter_control::provider::{Observation, Scope};
use arbiter_core::policy::{Gateway, Policy, Role, Route};
use futures::future::{BoxFuture, join_all};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

/// A policy must also be applied while EC2 does not answer, and before its client gives up.
const READ_WITHIN: Duration = Duration::from_secs(2);

impl Ec2 {
    /// What is wrong with the ids and destinations that the new policy has changed or added.
    pub fn mistake_in_change<'a>(
        &'a self,
        old: &'a Policy,
        new: &'a Policy,
    ) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            if let Some(mistake) = exchanged_interface(old, new) {
                return Some(mistake);
            }

            let reads = differences(old, new).into_iter().map(|((role, difference), part)| async move {
                let (seen, _) =
                    self.account(role.as_ref()).read(&part, Scope::All, &Mutex::default()).await.ok()?;
                let absent = absent(&part, &seen).filter(|_| difference == Difference::Changed);
                absent.or_else(|| route_of_vpc(&part, &seen))
            });
            tokio::time::timeout(READ_WITHIN, join_all(reads)).await.ok()?.into_iter().flatten().next()
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    Changed,
    /// It may come before its resource.
    Added,
}

/// EC2 can't show this mistake if the policy names no instances.
fn exchanged_interface(old: &Policy, new: &Policy) -> Option<String> {
    new.gateways.iter().find_map(|gateway| {
        let owner = old.gateways.iter().find(|it| it.interface == gateway.interface)?;
        let is_exchanged = owner.node != gateway.node && new.gateway_of_node(owner.node).is_some();
        is_exchanged
            .then(|| format!("{} is the interface of {}, not of {}", gateway.interface, owner.id, gateway.id))
    })
}

/// By their accounts.
fn differences(old: &Policy, new: &Policy) -> BTreeMap<(Option<Role>, Difference), Policy> {
    let mut parts: BTreeMap<_, Policy> = BTreeMap::new();

    let has_other_ids = |new: &&Gateway| {
        old.gateway_of_node(new.node)
            .is_some_and(|old| (&old.instance, &old.interface) != (&new.instance, &new.interface))
    };
    for gateway in new.gateways.iter().filter(has_other_ids) {
        parts.entry((gateway.role.clone(), Difference::Changed)).or_default().gateways.push(gateway.clone());
    }

    let (names, keys): (BTreeSet<_>, BTreeSet<_>) = old.routes.iter().map(|it| (&it.id, it.key())).unzip();
    let may_be_renamed = old.routes.len() == new.routes.len();
    for route in new.vpc_routes().filter(|it| !keys.contains(&it.key())) {
        let is_changed = may_be_renamed || names.contains(&route.id);
        let difference = if is_changed { Difference::Changed } else { Difference::Added };
        parts.entry((route.role.clone(), difference)).or_default().routes.push(route.clone());
    }
    parts
}

/// No rollback would give such a route back to the VPC.
fn route_of_vpc(part: &Policy, seen: &Observation) -> Option<String> {
    let route = part.routes.iter().find(|it| seen.routes.get(&it.id).is_some_and(|seen| seen.is_of_vpc))?;
    Some(format!("{}, which {} now names, is the network of the VPC itself", route.destination(), route.id))
}

fn absent(part: &Policy, seen: &Observation) -> Option<String> {
    let of_gateway = |gateway: &Gateway| {
        let is_apart = gateway.has_instance()
            && seen.failed.is_empty()
            && !seen.instances.get(&gateway.id)?.interface_attached;
        is_apart.then(|| {
            format!(
                "EC2 does not show {} on {}, the instance of {}",
                gateway.interface, gateway.instance, gateway.id
            )
        })
    };
    let of_route = |route: &Route| {
        let (seen, table, destination) = (seen.routes.get(&route.id)?, route.table(), route.destination());
        seen.target
            .is_none()
            .then(|| format!("{table} has no route to {destination}, which {} now names", route.id))
    };

    let absent = seen.problems.first().map(|problem| problem.message.clone());
    absent
        .or_else(|| part.gateways.iter().find_map(of_gateway))
        .or_else(|| part.routes.iter().find_map(of_route))
}
