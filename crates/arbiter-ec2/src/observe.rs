//! One read of everything that the policy names.
//!
//! Each request can fail for itself, and the others count. The gateways are read zone by zone: while a zone is disrupted,
//! EC2 fails the requests that name something in it.

use crate::addresses::Addresses;
use crate::describe::Answers;
use crate::facts::{instance_seen, route_seen, state_of_status, table_routes};
use crate::memory::{Memory, Shown};
use crate::owner_tag::owner_tags;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::{Observation, ProviderError, ProviderErrorKind, Scope};
use arbiter_core::destination::Destination;
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::{Gateway, Policy};
use arbiter_core::route_table::Tables;
use arbiter_core::time::MonoMs;
use aws_sdk_ec2::types::{Instance, InstanceStatus, NetworkInterface, RouteTable};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// The answers about the gateways of one zone.
struct Zone<'a> {
    name: &'a str,
    gateways: Vec<&'a Gateway>,
    instances: Answers<Instance>,
    statuses: Answers<InstanceStatus>,
    interfaces: Answers<NetworkInterface>,
}

/// A failed request, with the zone that it was about.
type Failure = (Option<String>, ProviderError);

impl Ec2 {
    /// Reads what the policy names, and returns all routes of its route tables, too. `memory` has what earlier reads have
    /// shown.
    ///
    /// # Errors
    /// No request was answered.
    pub(crate) async fn read(
        &self,
        policy: &Policy,
        scope: Scope,
        memory: &Mutex<Memory>,
    ) -> Result<(Observation, Tables), ProviderError> {
        let ids = policy.vpc_routes().map(|route| route.table().to_owned()).collect();
        let mut by_zone: BTreeMap<&str, Vec<&Gateway>> = BTreeMap::new();
        let witnesses = policy.restartable_witnesses.iter().filter(|witness| witness.has_instance());
        for gateway in policy.gateways.iter().chain(witnesses).filter(|_| scope == Scope::All) {
            by_zone.entry(&gateway.zone).or_default().push(gateway);
        }
        let zones = by_zone.into_iter().map(|(name, gateways)| self.read_zone(name, gateways));
        let (tables, addresses, zones) = tokio::join!(
            self.route_tables(&ids),
            self.read_addresses(policy),
            futures::future::join_all(zones)
        );

        let requests =
            tables.requests + addresses.requests() + zones.iter().map(Zone::requests).sum::<usize>();
        let of_zones = zones.iter().flat_map(Zone::failures);
        let failures: Vec<Failure> = tables
            .failures
            .iter()
            .chain(addresses.failures())
            .map(|failure| (None, failure.clone()))
            .chain(of_zones)
            .collect();
        if failures.len() == requests
            && let Some(failure) = most_telling(&failures)
        {
            return Err(failure);
        }
        let mut seen = Observation { failed: by_action(failures), ..Observation::default() };
        seen.failed.extend(self.endpoint.slow_names());
        seen.owner_tags = owner_tags(&tables.items);
        let tables = add_routes(policy, &tables, &mut seen);
        add_addresses(policy, &addresses, &mut seen);
        // The memory contains only copies of answers, so a panic elsewhere can't leave it in a harmful state.
        let mut memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh_ms = policy.timing.observation_stale_after_ms();
        for zone in &zones {
            zone.add(&mut memory, self.now(), fresh_ms, &mut seen);
        }
        if scope == Scope::All {
            memory.keep(policy);
        }
        Ok((seen, tables))
    }

    async fn read_zone<'a>(&self, name: &'a str, gateways: Vec<&'a Gateway>) -> Zone<'a> {
        let known = gateways.iter().filter(|gateway| gateway.has_instance());
        let instances: BTreeSet<_> = known.map(|it| it.instance.0.clone()).collect();
        let interfaces: BTreeSet<_> = interfaces_of(&gateways).cloned().collect();
        let (instances, statuses, interfaces) =
            tokio::join!(self.instances(&instances), self.statuses(&instances), self.interfaces(&interfaces));
        Zone { name, gateways, instances, statuses, interfaces }
    }
}

/// The error of a read without an answer to any of its questions. A refusal proves that EC2 is reached, so a lost answer
/// beside it does not mean the contrary.
fn most_telling(failures: &[Failure]) -> Option<ProviderError> {
    let answer = failures.iter().find(|(_, failure)| failure.kind.is_answer());
    answer.or(failures.first()).map(|(_, failure)| failure.clone())
}

/// One error for each action and error code, with all zones. It says what counts meanwhile.
fn by_action(failures: Vec<Failure>) -> Vec<ProviderError> {
    let mut found: BTreeMap<(String, String), (ProviderError, BTreeSet<String>)> = BTreeMap::new();
    for (zone, failure) in failures {
        let key = (failure.operation.clone(), failure.code.clone());
        found.entry(key).or_insert_with(|| (failure, BTreeSet::new())).1.extend(zone);
    }
    let whole = |(failure, zones): (ProviderError, BTreeSet<String>)| {
        let zones: Vec<_> = zones.into_iter().collect();
        let place = if zones.is_empty() { String::new() } else { format!(" (zone {})", zones.join(", ")) };
        let said = failure.message.trim_end_matches('.');
        let message = format!("{said}{place}; {}", meanwhile(&failure.operation));
        ProviderError { message, ..failure }
    };
    found.into_values().map(whole).collect()
}

/// What counts while an action fails.
fn meanwhile(action: &str) -> &'static str {
    match action {
        "DescribeRouteTables" | "DescribeAddresses" => {
            "meanwhile the routes count as last read, and changes by others are not seen"
        }
        "DescribeInstances" => {
            "meanwhile DescribeInstanceStatus shows the states of the gateways, and the rest counts as last read"
        }
        "DescribeInstanceStatus" => "meanwhile new scheduled events and failed status checks are not seen",
        _ => "meanwhile the interfaces of the gateways count as last read",
    }
}

fn add_addresses(policy: &Policy, addresses: &Addresses, seen: &mut Observation) {
    for (route, _) in policy.addresses() {
        seen.routes.extend(addresses.seen(policy, route).map(|it| (route.id.clone(), it)));
        if addresses.lacks(route) {
            let what = format!("Elastic IP {} of address {}", route.destination(), route.id);
            seen.problems.push(missing(Api::DescribeAddresses, "InvalidAllocationID.NotFound", &what));
        }
    }
}

fn add_routes(policy: &Policy, answers: &Answers<RouteTable>, seen: &mut Observation) -> Tables {
    let tables = answers.items.iter();
    let tables = tables.filter_map(|it| Some((it.route_table_id()?.to_owned(), table_routes(it))));
    let tables: Tables = tables.collect();
    let mut managed: BTreeMap<&str, BTreeSet<Destination>> = BTreeMap::new();
    for route in policy.vpc_routes() {
        managed.entry(route.table()).or_default().extend(route.network());
    }
    for route in &policy.routes {
        let table = tables.get(route.table()).zip(managed.get(route.table()));
        if let Some((table, managed)) = table {
            seen.routes.insert(route.id.clone(), route_seen(table, route.destination(), managed));
        }
    }
    let missing_tables =
        managed.keys().filter(|id| !tables.contains_key(**id) && !answers.unread.contains(**id));
    seen.problems.extend(missing_tables.map(|id| {
        let routes = policy.routes.iter().filter(|route| route.table() == *id);
        let what = format!("route table {id} of route {}", summarize(routes.map(|route| route.id.as_str())));
        missing(Api::DescribeRouteTables, "InvalidRouteTableID.NotFound", &what)
    }));
    tables
}

impl Zone<'_> {
    const fn requests(&self) -> usize {
        self.instances.requests + self.statuses.requests + self.interfaces.requests
    }

    fn failures(&self) -> impl Iterator<Item = Failure> + '_ {
        let all = [&self.instances.failures, &self.statuses.failures, &self.interfaces.failures];
        all.into_iter().flatten().map(|failure| (Some(self.name.to_owned()), failure.clone()))
    }

    /// Adds the gateways of this zone whose state is known. The others keep what an earlier read has shown.
    fn add(&self, memory: &mut Memory, now: MonoMs, fresh_ms: u64, seen: &mut Observation) {
        let instances = by_id(&self.instances.items, |instance| instance.instance_id());
        let statuses = by_id(&self.statuses.items, |status| status.instance_id());
        let interfaces = by_id(&self.interfaces.items, |interface| interface.network_interface_id());
        for gateway in &self.gateways {
            let id = gateway.instance.as_str();
            let shown = Shown {
                instance: !self.instances.unread.contains(id),
                checks: !self.statuses.unread.contains(id),
                interface: !self.interfaces.unread.contains(&gateway.interface),
            };
            if !shown.instance && !shown.checks {
                continue;
            }
            let status = statuses.get(id).copied();
            let interface = interfaces.get(gateway.interface.as_str()).copied();
            let mut read = instance_seen(gateway, instances.get(id).copied(), status, interface);
            if !shown.instance {
                read.state = status.map_or(InstanceState::Absent, state_of_status);
            }
            let whole = memory.complete(gateway, read, shown, now, fresh_ms);
            seen.instances.insert(gateway.id.clone(), whole);
        }
        let ids: BTreeSet<&String> = interfaces_of(&self.gateways).collect();
        let lost = ids
            .into_iter()
            .filter(|id| !interfaces.contains_key(id.as_str()) && !self.interfaces.unread.contains(*id));
        seen.problems.extend(lost.map(|id| {
            let gateways = self.gateways.iter().filter(|gateway| gateway.interface == *id);
            let names = summarize(gateways.map(|gateway| gateway.id.as_str()));
            let what = format!("network interface {id} of gateway {names}");
            missing(Api::DescribeNetworkInterfaces, "InvalidNetworkInterfaceID.NotFound", &what)
        }));
    }
}

/// The record of a witness has no interface.
fn interfaces_of<'a>(machines: &'a [&Gateway]) -> impl Iterator<Item = &'a String> {
    machines.iter().map(|machine| &machine.interface).filter(|interface| !interface.is_empty())
}

fn by_id<'a, T>(items: &'a [T], id: impl Fn(&'a T) -> Option<&'a str>) -> BTreeMap<&'a str, &'a T> {
    items.iter().filter_map(|item| Some((id(item)?, item))).collect()
}

/// The first name, and the number of the others.
fn summarize<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let first = names.next().unwrap_or_default();
    match names.count() {
        0 => first.to_owned(),
        more => format!("{first} and {more} more"),
    }
}

fn missing(api: Api, code: &str, what: &str) -> ProviderError {
    ProviderError {
        kind: ProviderErrorKind::Rejected,
        operation: api.name().to_owned(),
        code: code.to_owned(),
        message: format!("{what} does not exist in this region and account; correct its id in the policy"),
    }
}
