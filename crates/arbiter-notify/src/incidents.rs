//! Puts a problem into the words with which it is recorded and told.

use crate::lost_majority;
use crate::outages::Out;
use crate::plain_text::line;
use crate::sites::{self, Watched};
use arbiter_control::Snapshot;
use arbiter_core::command::Incident;
use arbiter_core::flow::{self, Flow, Seen, Traffic};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::{Policy, Route};
use arbiter_core::problems::{Problem, Site};
use arbiter_core::time::UnixMs;
use arbiter_core::words::name_list;
use std::collections::{BTreeMap, BTreeSet};

/// The key of the problem that a node has no leader. All nodes use the same, so that receivers merge their messages.
pub(crate) const NO_LEADER: &str = "no-leader";

/// So many subjects are in a title; the rest is counted.
const NAMED: usize = 3;

const HOUR_MS: u64 = 3_600_000;

fn of_alarm(key: &str, alarm: &Alarm) -> Incident {
    Incident {
        key: key.to_owned(),
        urgency: alarm.code.urgency(),
        code: alarm.code.name().to_owned(),
        subject: alarm.subject.clone(),
        affects: Vec::new(),
        what: line(&format!("{}: {}", alarm.subject, alarm.code.title())),
        detail: line(&alarm.detail),
        effect: String::new(),
        advice: line(&alarm.remedy()),
        since_wall_ms: None,
        routes: BTreeSet::new(),
        heard_by: BTreeSet::new(),
        is_silenced: false,
    }
}

/// The names for which receivers ask.
fn asked(policy: &Policy) -> BTreeSet<&str> {
    policy.receivers.iter().flat_map(|receiver| &receiver.subjects).map(String::as_str).collect()
}

fn asked_among<'a>(policy: &Policy, names: impl Iterator<Item = &'a str>) -> Vec<String> {
    let asked = asked(policy);
    let found: BTreeSet<&str> = names.filter(|name| asked.contains(name)).collect();
    found.into_iter().map(str::to_owned).collect()
}

/// The names for which receivers ask, and that a problem is about.
pub(crate) fn affected(policy: &Policy, problem: &Problem) -> Vec<String> {
    if policy.receivers.iter().all(|receiver| receiver.subjects.is_empty()) {
        return Vec::new();
    }
    // Certificates that were made together expire together, and that ends the failover of everything.
    if problem.alarms().any(|alarm| matches!(alarm.code, Code::CertificateEnds | Code::CertificateOver)) {
        return asked(policy).into_iter().map(str::to_owned).collect();
    }
    let subjects: BTreeSet<&str> = problem.alarms().map(|alarm| alarm.subject.as_str()).collect();
    let routes = policy.routes.iter().filter(|route| subjects.contains(route.id.as_str()));
    asked_among(policy, routes.flat_map(Route::names).chain(subjects.iter().copied()))
}

/// The title of a problem. It names all that have the fault of its cause, such as two tunnels of one gateway.
///
/// A problem with a new title is told again. So one that leaves no node to spare is repeated, by any leader, because its title has its age.
pub(crate) fn what(problem: &Problem, open_ms: u64) -> String {
    let alike = problem.alarms().filter(|alarm| alarm.code == problem.cause.code);
    let subjects: BTreeSet<&str> = alike.map(|alarm| alarm.subject.as_str()).collect();
    let title = format!("{}: {}", name_list(subjects.into_iter(), NAMED), problem.cause.code.title());

    let is_at_risk = problem.alarms().any(|alarm| alarm.code == Code::QuorumAtRisk);
    match last_reminder_h(open_ms) {
        Some(hours) if is_at_risk => line(&format!("{title}, still after {hours}h")),
        _ => line(&title),
    }
}

/// The age of a problem at its newest reminder: 1, 2, 4, 8 and 16 hours, and then each day. Hourly ones would crowd out the history.
fn last_reminder_h(open_ms: u64) -> Option<u64> {
    let hours = open_ms / HOUR_MS;
    if hours >= 24 { Some(hours - hours % 24) } else { Some(1 << hours.checked_ilog2()?) }
}

/// For how long the log has had this problem.
pub(crate) fn open_ms(snapshot: &Snapshot, problem: &Problem) -> u64 {
    snapshot.state.incidents.get(&problem.key).map_or(0, |open| snapshot.inputs.now.since_ms(open.since))
}

pub(crate) fn of_problem(snapshot: &Snapshot, problem: &Problem, since: UnixMs, effect: String) -> Incident {
    Incident {
        urgency: problem.urgency(),
        affects: affected(&snapshot.state.policy, problem),
        what: what(problem, open_ms(snapshot, problem)),
        effect,
        advice: line(&problem.remedy()),
        since_wall_ms: Some(since),
        is_silenced: problem.silenced.is_some(),
        ..of_alarm(&problem.key, &problem.cause)
    }
}

/// For how long the path of this problem has lost forwarded probes. Before a route came, its probes may have lacked their replies only because
/// the site sent those through the path in use.
pub(crate) fn fault_ms(snapshot: &Snapshot, problem: &Problem) -> Option<u64> {
    let (id, path) = snapshot.plan.paths.iter().find(|(id, _)| id.as_str() == problem.cause.subject)?;
    let users = snapshot.state.assignments.values().filter(|assignment| assignment.path == *id);
    let arrived_ms = users.map(|assignment| snapshot.inputs.now.since_ms(assignment.since));
    Some(arrived_ms.fold(path.assessed.fault()?.for_ms, u64::min))
}

/// `None` if no route is out.
pub(crate) fn of_outages(snapshot: &Snapshot, watched: &Watched) -> Option<Incident> {
    let Watched { site, outages } = watched;
    let policy = &*snapshot.state.policy;
    let out: BTreeMap<&str, Out<'_>> = outages.all().map(|out| (out.route.as_str(), out)).collect();
    let since = out.values().map(|out| out.since).min()?;
    let detail = flow::evidence(out.iter().map(|(route, out)| (*route, out.evidence)));
    let mut seen = seen_at(snapshot, site);
    seen.iter_mut().filter(|seen| out.contains_key(seen.route)).for_each(|seen| seen.flow = Flow::Stopped);
    let again = if out.values().any(|out| out.flaps) { ", again and again" } else { "" };
    let raised = snapshot
        .alarms
        .iter()
        .find(|alarm| alarm.code == Code::TrafficStopped && alarm.subject == site.subject);
    let first = out.keys().next().copied().unwrap_or_default();
    Some(Incident {
        affects: asked_for_routes(policy, |route| out.contains_key(route)),
        urgency: site.urgency(),
        what: title_of_outage(site, policy),
        effect: format!("{}{again}.", flow::sentence(&seen)),
        since_wall_ms: Some(since),
        routes: out.values().map(|out| out.route.clone()).collect(),
        ..of_alarm(&site.key, &flow::stopped_alarm(site, first, detail, raised))
    })
}

fn title_of_outage(site: &Site, policy: &Policy) -> String {
    let title = Code::TrafficStopped.title();
    if site.subject == policy.cluster { title.to_owned() } else { format!("{}: {title}", site.subject) }
}

/// An outage whose routes are back, while another node may be telling of others. `None` if there is no such route.
pub(crate) fn of_unseen(
    snapshot: &Snapshot,
    site: &Site,
    known: &Incident,
    is_unseen: impl Fn(&Traffic) -> bool,
) -> Option<Incident> {
    let policy = &*snapshot.state.policy;
    let unseen = sites::flows_of(snapshot, site).filter(|(_, traffic)| is_unseen(traffic));
    let unseen: BTreeMap<&str, &str> = unseen.map(|(id, it)| (id.as_str(), it.evidence.as_str())).collect();
    let first = *unseen.keys().next()?;
    let evidence = flow::evidence(unseen.iter().map(|(route, evidence)| (*route, *evidence)));
    let detail =
        format!("what had stopped is back. The all-clear waits until the rest can be seen: {evidence}");
    let mut affects = asked_for_routes(policy, |route| unseen.contains_key(route));
    affects.retain(|name| known.affects.contains(name));
    Some(Incident {
        affects,
        urgency: known.urgency,
        what: known.what.clone(),
        effect: say_effect(snapshot, &seen_at(snapshot, site)),
        since_wall_ms: known.since_wall_ms,
        ..of_alarm(&site.key, &flow::stopped_alarm(site, first, detail, None))
    })
}

/// The names for which receivers ask, among those of some routes and of all that they could use.
fn asked_for_routes(policy: &Policy, is_among: impl Fn(&str) -> bool) -> Vec<String> {
    let routes: Vec<&Route> = policy.routes.iter().filter(|route| is_among(route.id.as_str())).collect();
    let paths: BTreeSet<_> = routes.iter().flat_map(|route| &route.paths).collect();
    let paths = policy.paths.iter().filter(|path| paths.contains(&path.id));
    let gateways = paths.clone().filter_map(|path| policy.gateway(path.gateway.as_ref()?));
    let nodes = gateways.clone().filter_map(|gateway| Some(policy.node(gateway.node)?.name.as_str()));
    let names = (routes.into_iter().flat_map(Route::names).chain(paths.map(|path| path.id.as_str())))
        .chain(gateways.map(|gateway| gateway.id.as_str()))
        .chain(nodes);
    asked_among(policy, names)
}

/// It affects every route.
pub(crate) fn of_no_leader(snapshot: &Snapshot, since: UnixMs) -> Incident {
    let policy = &*snapshot.state.policy;
    let (heard, voters) = (snapshot.working_voters().len(), snapshot.view.voters.len());
    let mut detail = format!("it hears {heard} of {voters} voters, itself included");
    let mut remedy = Code::NoLeader.remedy().into();
    if let Some(cause) = lost_majority::cause(snapshot) {
        detail += &format!(". {}: {} ({})", cause.subject, cause.code.title(), cause.detail);
        if cause.code != Code::NodeSilent || cause.remedy.is_some() {
            remedy = cause.remedy();
        }
    }

    Incident {
        advice: lost_majority::with_commands(snapshot, &remedy),
        affects: asked(policy).into_iter().map(str::to_owned).collect(),
        what: format!(
            "{} has no leader: it is cut off, or no route can be moved",
            policy.node_name(snapshot.me)
        ),
        effect: effect(snapshot),
        since_wall_ms: Some(since),
        ..of_alarm(NO_LEADER, &Alarm::new(Code::NoLeader, &policy.cluster, detail))
    }
}

/// What the traffic of all routes does now, in sentences.
pub(crate) fn effect(snapshot: &Snapshot) -> String {
    say_effect(snapshot, &snapshot.seen())
}

/// For a sentence about the troubled routes of one site. It names no route of another one, so it does not outdate with them.
fn seen_at<'a>(snapshot: &'a Snapshot, site: &Site) -> Vec<Seen<'a>> {
    let unremarkable = |seen| Seen { flow: Flow::Flows, away_on: None, ..seen };
    snapshot
        .seen()
        .into_iter()
        .map(|seen| if site.has(seen.route) { seen } else { unremarkable(seen) })
        .collect()
}

fn say_effect(snapshot: &Snapshot, seen: &[Seen<'_>]) -> String {
    let instead = flow::instead(seen).map(|instead| format!(" {instead}")).unwrap_or_default();
    let is_at_risk = snapshot.alarms.iter().any(|alarm| alarm.code == Code::QuorumAtRisk);
    let risk = if is_at_risk { " The next failure will not fail over." } else { "" };
    format!("{}.{risk}{instead}", flow::sentence(seen))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hours of three days at which the problem gets a new title.
    fn told_again_at(follows: Vec<Alarm>) -> Vec<u64> {
        let cause = Alarm::new(Code::NodeSilent, "witness", "");
        let problem = Problem::new("node witness".to_owned(), cause, follows);
        (1..=72)
            .filter(|hour| what(&problem, hour * HOUR_MS) != what(&problem, (hour - 1) * HOUR_MS))
            .collect()
    }

    #[test]
    fn only_a_problem_that_leaves_no_node_to_spare_is_repeated() {
        assert_eq!(
            told_again_at(vec![Alarm::new(Code::QuorumAtRisk, "vpn", "")]),
            [1, 2, 4, 8, 16, 24, 48, 72]
        );
        assert!(told_again_at(vec![]).is_empty());
    }
}
