//! Finds out what would prevent a failover or a remediation, before one is needed.
//!
//! Each node examines itself and reports its findings, which are alarms of the health model. The functions here evaluate and
//! combine them.

use crate::destination::Destination;
use crate::health::{Alarm, Code, Severity};
use crate::ids::NodeId;
use crate::majority::majority_of;
use crate::policy::{Gateway, Policy, Probe, Role, Target};
use crate::report::{Report, ReportedProbe};
use crate::route_table::{Source, TableRoute, Tables, routes_to};
use crate::words::name_list;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// So many routes are named in a finding; the rest is counted.
const ROUTES_NAMED: usize = 10;

/// The addresses by which a node reaches the EC2 API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiWay {
    pub host: String,
    pub addresses: Vec<IpAddr>,
}

/// Whether calls to the API use a route that the cluster moves. Then a failover could cut off the API.
///
/// There is one finding for all routes, because a thousand of them may have the same destination.
pub fn judge_api_way(policy: &Policy, way: &ApiWay, tables: &Tables) -> Option<Alarm> {
    policy.routes.iter().find_map(|route| {
        // The validation of the policy refuses other texts.
        let destination = route.network()?;
        let table = tables.get(route.table()).map(Vec::as_slice).unwrap_or_default();
        let is_path = |target: &Target| policy.path_by_target(route, target).is_some();
        let depends =
            |address: &&IpAddr| !is_own(**address) && takes(table, &destination, **address, is_path);
        let address = way.addresses.iter().find(depends)?;
        let detail = format!("{address} lies in {destination}, the destination of route {}", route.id);
        Some(Alarm::new(Code::ApiPath, &way.host, detail))
    })
}

/// Whether packets to an address use a managed route, and no other route of its table. If the table is not known, every address
/// in the destination counts.
fn takes(
    table: &[TableRoute],
    ours: &Destination,
    address: IpAddr,
    is_path: impl Fn(&Target) -> bool,
) -> bool {
    let first = routes_to(table, &Destination::of(address)).into_iter().next();
    // The managed route can be the VPC's own.
    let beats_ours = |route: &TableRoute| {
        route.source == Source::Local && !is_path(&route.target) || ours.strictly_contains(&route.destination)
    };
    ours.contains(address) && !first.is_some_and(beats_ours)
}

/// Whether packets to this address never use a route table.
fn is_own(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_loopback() || address.is_link_local(),
        IpAddr::V6(address) => address.is_loopback() || address.is_unicast_link_local(),
    }
}

/// Names the routes of these tables that point at an interface of the gateway, and that the cluster would not move.
pub fn judge_unmanaged_routes(policy: &Policy, gateway: &Gateway, tables: &Tables) -> Option<Alarm> {
    let paths = policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(&gateway.id));
    let targets: Vec<Target> =
        paths.map(|path| path.target.clone()).chain([Target::of_id(&gateway.interface)]).collect();
    let managed: BTreeSet<(&str, Destination)> =
        policy.routes.iter().filter_map(|route| Some((route.table(), route.network()?))).collect();

    let all =
        tables.iter().flat_map(|(table, routes)| routes.iter().map(move |route| (table.as_str(), route)));
    let unmanaged: Vec<String> = all
        .filter(|(_, route)| targets.contains(&route.target))
        .filter(|(table, route)| !managed.contains(&(*table, route.destination.clone())))
        .map(|(table, route)| format!("{} in {table}", route.destination))
        .collect();

    let named = name_list(unmanaged.iter().map(String::as_str), ROUTES_NAMED);
    (!unmanaged.is_empty()).then(|| Alarm::new(Code::UnmanagedRoutes, &gateway.id, named))
}

/// Finds probes of a node whose round trip is longer than their longest timeout. `all`: the newest reports of all nodes.
pub fn judge_probe_rtts<'a>(
    policy: &Policy,
    node: &str,
    report: &Report,
    all: impl Iterator<Item = &'a Report>,
) -> Vec<Alarm> {
    // The probes of any node may pass a congested link, and its own alarm says why they are slow.
    if all.flat_map(|report| report.probes.values()).any(ReportedProbe::finds_line_full) {
        return Vec::new();
    }

    let judge = |probe: &Probe| {
        let rtt_us = report.probes.get(&probe.id)?.last_rtt_us?;
        let limit_us = probe.timeout_max_ms.saturating_mul(1_000);
        let detail = || {
            let limit = format!("timeout_max is {} ms", probe.timeout_max_ms);
            format!("{} from {node} to {} and back; {limit}", ms(rtt_us), probe.target)
        };
        (rtt_us > limit_us).then(|| Alarm::new(Code::RttHigh, &probe.id, detail()))
    };
    policy.probes.iter().filter_map(judge).collect()
}

fn ms(us: u64) -> String {
    format!("{}.{} ms", us / 1_000, us % 1_000 / 100)
}

/// Whether the loss of one zone would stop all failover. The zone of a voter that the policy does not name is not known.
pub fn judge_zones(policy: &Policy, voters: &BTreeSet<NodeId>) -> Option<Alarm> {
    let mut zones: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in policy.nodes.iter().filter(|node| voters.contains(&node.id)) {
        zones.entry(&node.zone).or_default().push(&node.name);
    }
    let (zone, names) = zones.into_iter().find(|(_, names)| names.len() >= majority_of(voters.len()))?;
    let detail = format!("{} of {} voters: {}", names.len(), voters.len(), names.join(", "));
    Some(Alarm::new(Code::ZoneMajority, format!("zone {zone}"), detail))
}

/// A finding, and the names of the nodes that report it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub alarm: Alarm,
    pub said_by: Vec<String>,
}

impl Finding {
    /// The alarm for a cluster in which these nodes were examined. If the finding is about the nodes themselves, and only some
    /// of them report it, the alarm names those. A permission may be missing on one node alone.
    pub fn among(&self, examined: &[String]) -> Alarm {
        let mut alarm = self.alarm.clone();
        let of_itself = matches!(
            alarm.code,
            Code::NotPermitted
                | Code::Unclaimed
                | Code::MissingToAct
                | Code::PermissionUnclear
                | Code::DryRunIgnored
                | Code::ApiPath
                | Code::ApiProxy
        );
        if of_itself && !examined.iter().all(|node| self.said_by.contains(node)) {
            let said = format!("found by {}", self.said_by.join(", "));
            alarm.detail = if alarm.detail.is_empty() { said } else { format!("{}; {said}", alarm.detail) };
        }
        alarm
    }
}

/// Combines the findings of the nodes with the alarms that one node's control loop raises. The most urgent come first. If several
/// nodes report the same, it is one finding.
pub fn gather(
    found: impl IntoIterator<Item = (String, Vec<Alarm>)>,
    seen: (String, Vec<Alarm>),
) -> Vec<Finding> {
    let mut said: BTreeMap<Alarm, Vec<String>> = BTreeMap::new();
    for (node, alarms) in found {
        for alarm in alarms {
            let said_by = said.entry(alarm).or_default();
            if !said_by.contains(&node) {
                said_by.push(node.clone());
            }
        }
    }
    let unseen = not_covered(said.keys(), seen.1);
    said.extend(unseen.into_iter().map(|alarm| (alarm, vec![seen.0.clone()])));
    let mut findings: Vec<_> = said.into_iter().map(|(alarm, said_by)| Finding { alarm, said_by }).collect();
    // The sort is stable, so findings of the same urgency stay in the order of the health model.
    findings.sort_by_key(|finding| Reverse(finding.alarm.code.urgency()));
    findings
}

/// Whether an alarm is about a permission that only a change needs. Its subject is the call to the EC2 API, or the node that
/// may not set the kernel routes of its host. Every call that only reads is named `Describe…`. Reads need their role, too.
pub fn is_for_changes(alarm: &Alarm) -> bool {
    matches!(alarm.code, Code::NotPermitted | Code::Unclaimed)
        && !alarm.subject.starts_with("Describe")
        && alarm.subject != Role::ASSUME
}

/// The findings for a cluster that changes nothing: all missing permissions that only a change needs are one finding, for
/// information. If the nodes lack different ones, there are several.
pub fn while_observing(cluster: &str, findings: Vec<Finding>) -> Vec<Finding> {
    let (missing, mut findings): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|finding| is_for_changes(&finding.alarm));
    let mut missing_on: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
    for Finding { alarm, said_by } in missing {
        missing_on.entry(said_by).or_default().push(permission(&alarm));
    }
    let finding = |(said_by, missing): (Vec<String>, Vec<String>)| Finding {
        alarm: Alarm::new(Code::MissingToAct, cluster, missing.join("; "))
            .with_remedy(Code::MissingToAct.remedy().replace("NAME", cluster)),
        said_by,
    };
    let is_script = |finding: &mut Finding| finding.alarm.code == Code::ScriptCompetes;
    let mut scripts: Vec<Finding> = findings.extract_if(.., is_script).collect();
    scripts.iter_mut().for_each(|finding| finding.alarm.code = Code::ScriptRuns);

    // They are the least urgent.
    findings.append(&mut scripts);
    findings.extend(missing_on.into_iter().map(finding));
    findings
}

/// `ReplaceRoute on rtb-468f5222`, without the answer of EC2.
fn permission(alarm: &Alarm) -> String {
    match &alarm.denied_on {
        Some(resource) => format!("{} on {resource}", alarm.subject),
        None => format!("{}: {}", alarm.subject, alarm.detail),
    }
}

/// The alarms of the control loop that no preflight check has found. The loop may report the same problem with another text, or with
/// the same text under another code. Information is left out, because it prevents nothing.
fn not_covered<'a>(found: impl Iterator<Item = &'a Alarm>, mut seen: Vec<Alarm>) -> Vec<Alarm> {
    let (mut things, mut words) = (BTreeSet::new(), BTreeSet::new());
    for alarm in found {
        things.insert((alarm.code, alarm.subject.as_str()));
        words.insert(alarm.detail.as_str());
    }
    words.remove("");
    seen.retain(|alarm| {
        let said = things.contains(&(alarm.code, alarm.subject.as_str())) || words.contains(&*alarm.detail);
        alarm.code.urgency() > Severity::Info && !said
    });
    seen
}

#[cfg(test)]
mod tests;
