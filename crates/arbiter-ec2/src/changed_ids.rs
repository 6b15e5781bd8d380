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
    /// What EC2 shows to be wrong with the gateways and routes that have got other ids. New ones may come before their resources.
    pub fn mistake_in_change<'a>(
        &'a self,
        old: &'a Policy,
        new: &'a Policy,
    ) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let reads = changed(old, new).into_iter().map(|(role, part)| async move {
                let (seen, _) =
                    self.account(role.as_ref()).read(&part, Scope::All, &Mutex::default()).await.ok()?;
                mistake(&part, &seen)
            });
            tokio::time::timeout(READ_WITHIN, join_all(reads)).await.ok()?.into_iter().flatten().next()
        })
    }
}

/// By their accounts.
fn changed(old: &Policy, new: &Policy) -> BTreeMap<Option<Role>, Policy> {
    let mut parts: BTreeMap<_, Policy> = BTreeMap::new();

    let has_other_ids = |new: &&Gateway| {
        old.gateway_of_node(new.node)
            .is_some_and(|old| (&old.instance, &old.interface) != (&new.instance, &new.interface))
    };
    for gateway in new.gateways.iter().filter(has_other_ids) {
        parts.entry(gateway.role.clone()).or_default().gateways.push(gateway.clone());
    }

    let keys = |policy: &Policy| policy.routes.iter().map(Route::key).collect::<BTreeSet<_>>();
    let known = keys(old);
    // Names say nothing, because the same change may rename the routes.
    let loses_route = !known.is_subset(&keys(new));
    for route in new.vpc_routes().filter(|it| loses_route && !known.contains(&it.key())) {
        parts.entry(route.role.clone()).or_default().routes.push(route.clone());
    }
    parts
}

fn mistake(part: &Policy, seen: &Observation) -> Option<String> {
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
        if seen.is_of_vpc {
            return Some(format!(
                "{destination}, which {} now names, is the network of the VPC itself",
                route.id
            ));
        }
        seen.target
            .is_none()
            .then(|| format!("{table} has no route to {destination}, which {} now names", route.id))
    };

    let absent = seen.problems.first().map(|problem| problem.message.clone());
    absent
        .or_else(|| part.gateways.iter().find_map(of_gateway))
        .or_else(|| part.routes.iter().find_map(of_route))
}
