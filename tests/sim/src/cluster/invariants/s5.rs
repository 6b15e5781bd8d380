//! S5: the cluster never stops two gateways at the same time. It stops no gateway that a majority can see (unless an operator asks for it),
//! that has just replaced another one, or that could not be started again. L1 checks that no gateway stays stopped.

use super::reported::Reports;
use crate::cluster::trace::{Accepted, Record};
use arbiter_core::command::{Action, Cause};
use arbiter_core::ids::{InstanceId, IntentId, NodeId};
use arbiter_core::policy::Policy;
use arbiter_guarantees::{Violation, two_stopped_at_once};
use std::ops::RangeInclusive;

/// After this time without the permission to start, every leader knows it from a dry run and stops nothing. A result is used for a minute,
/// and a dry run may take ten seconds.
const START_DENIAL_KNOWN_MS: u64 = 75_000;

/// An accepted stop, and when it was proposed.
struct Stop<'a> {
    id: IntentId,
    accepted: &'a Accepted,
    at_ms: u64,
    instance: &'a InstanceId,
}

fn stops(record: &Record) -> impl Iterator<Item = Stop<'_>> {
    record.accepted.iter().filter_map(|(id, accepted)| {
        let Action::Stop { instance, .. } = &accepted.action else { return None };
        let at_ms = record.proposed.get(id).map_or(accepted.at_ms, |proposed| proposed.at_ms);
        Some(Stop { id: *id, accepted, at_ms, instance })
    })
}

pub fn check(record: &Record, policy: &Policy) -> Vec<Violation> {
    let mut found = Vec::new();
    for stop in stops(record) {
        let says = [
            seen(record, &stop),
            too_new(record, policy, &stop),
            start_denied(record, &stop),
            never_answered(record, &stop),
            costs_majority(record, &stop),
        ];
        let broken = |says| Violation::new("S5", says);
        found.extend(says.into_iter().flatten().map(broken));
    }
    found.extend(two_stopped_at_once(&record.calls, |instance, time| is_back(record, instance, &time)));
    found.extend(over_the_limit(record, policy));
    found.extend(after_its_slot(record));
    found
}

/// The evidence of the stop shows that the gateway can be seen.
fn seen(record: &Record, stop: &Stop<'_>) -> Option<String> {
    let (id, instance) = (stop.id, stop.instance);
    let policy = &record.proposed.get(&id)?.policy;
    let (evidence, gateway) = (stop.accepted.evidence.as_ref()?, policy.machine_of_instance(instance)?);
    let asked = stop.accepted.cause == Cause::OperatorRestart;
    (!asked && Reports { policy, evidence }.see(gateway))
        .then(|| format!("{id} stops {instance}, which its evidence can see"))
}

/// The instance has been a gateway's for less than `remediate_after`.
fn too_new(record: &Record, policy: &Policy, stop: &Stop<'_>) -> Option<String> {
    let known_ms = stop.at_ms.checked_sub(*record.installed.get(stop.instance)?)?;
    let remediates = stop.accepted.cause == Cause::Remediate;
    (remediates && known_ms < minus_clock_error(policy.remediation.remediate_after_ms))
        .then(|| format!("{} stops {}, which has been a gateway for {known_ms} ms", stop.id, stop.instance))
}

/// Nobody has ever had a sign of life from this gateway's host, so nobody can find it dead.
fn never_answered(record: &Record, stop: &Stop<'_>) -> Option<String> {
    let node = record.proposed.get(&stop.id)?.policy.machine_of_instance(stop.instance)?.node;
    let remediates = stop.accepted.cause == Cause::Remediate;
    (remediates && record.unpingable.contains(&node))
        .then(|| format!("{} stops {}, whose host never answered pings", stop.id, stop.instance))
}

/// A voter whose process has not run for this long before a stop is known to be silent.
const KNOWN_SILENT_MS: u64 = 2_000;

/// Without the gateway's node, too few voters run to start it again.
fn costs_majority(record: &Record, stop: &Stop<'_>) -> Option<String> {
    let node = record.proposed.get(&stop.id)?.policy.machine_of_instance(stop.instance)?.node;
    let voters = &stop.accepted.evidence.as_ref()?.voters;
    let from_ms = stop.at_ms.saturating_sub(KNOWN_SILENT_MS);
    let has_run = |voter: &&NodeId| {
        let runs = record.processes.get(*voter)?;
        let before = runs.iter().rev().find(|(at_ms, _)| *at_ms <= from_ms).is_some_and(|(_, runs)| *runs);
        Some(before || runs.iter().any(|(at_ms, runs)| *runs && (from_ms..=stop.at_ms).contains(at_ms)))
    };
    let left = voters.iter().filter(|voter| **voter != node && has_run(voter) == Some(true)).count();
    (stop.accepted.cause != Cause::ForceStop && left <= voters.len() / 2).then(|| {
        format!("{} stops {}, and only {left} of {} voters run", stop.id, stop.instance, voters.len())
    })
}

/// The role could not have started the gateway again.
fn start_denied(record: &Record, stop: &Stop<'_>) -> Option<String> {
    let known = |(from_ms, until_ms): &&(u64, u64)| {
        (from_ms + START_DENIAL_KNOWN_MS..*until_ms).contains(&stop.at_ms)
    };
    let first = stop.accepted.cause != Cause::ForceStop;
    record.start_denied.iter().find(known).filter(|_| first).map(|(from_ms, _)| {
        format!("{} stops {}; nobody may start anything since {from_ms} ms", stop.id, stop.instance)
    })
}

/// Log time may run 1% faster than real time, because the rates of clocks differ.
const fn minus_clock_error(ms: u64) -> u64 {
    ms - ms / 100
}

/// Checks the limit on stops, and the cooldown. Both are measured in log time, from the proposal of an entry and not from its commit. A
/// stop that did not happen does not count.
fn over_the_limit(record: &Record, policy: &Policy) -> Vec<Violation> {
    let limits = &policy.remediation;
    let mut found = Vec::new();
    let counts =
        |stop: &Stop<'_>| stop.accepted.cause == Cause::Remediate && !record.not_stopped.contains(&stop.id);
    let stops: Vec<Stop<'_>> = stops(record).filter(counts).collect();
    for Stop { at_ms, instance, .. } in &stops {
        let from_ms = at_ms.saturating_sub(minus_clock_error(limits.attempts_window_ms));
        let within =
            |other: &&Stop<'_>| other.instance == *instance && (from_ms..=*at_ms).contains(&other.at_ms);
        let count = stops.iter().filter(within).count();
        let mut broken = |says| found.push(Violation::new("S5", says));
        if count > usize::try_from(limits.attempts).unwrap_or(usize::MAX) {
            broken(format!("{instance} is stopped {count} times within its budget's time, at {at_ms} ms"));
        }
        let cool_ms = closed_before(record, instance, *at_ms).map(|closed_ms| at_ms - closed_ms);
        if let Some(cool_ms) = cool_ms.filter(|ms| *ms < minus_clock_error(limits.cooldown_ms)) {
            broken(format!("{instance} is stopped {cool_ms} ms after its last restart, at {at_ms} ms"));
        }
    }
    found
}

/// When it was first proposed to close this instance's newest slot before `at_ms`. `None` if there is none, or if its stop did not happen.
fn closed_before(record: &Record, instance: &InstanceId, at_ms: u64) -> Option<u64> {
    let of_it = record.closed.iter().filter(|slot| slot.instance == *instance && slot.at_ms <= at_ms);
    let closed: Vec<_> = of_it.collect();
    let (last, before) = closed.split_last()?;
    if last.unstopped {
        return None;
    }
    let since_ms = before.last().map_or(0, |slot| slot.at_ms);
    let proposed = record.closing.iter().filter(|(_, of)| of == instance).map(|(at_ms, _)| *at_ms);
    let first = proposed.filter(|ms| (since_ms..=last.at_ms).contains(ms)).min();
    Some(first.unwrap_or(last.at_ms))
}

/// A stop may take effect only while the slot is open that its intent has opened. When the slot is closed, the gateway counts as healthy.
fn after_its_slot(record: &Record) -> Vec<Violation> {
    let mut found = Vec::new();
    for call in record.calls.iter().filter(|call| call.change.after.is_stop()) {
        let instance = &call.change.resource;
        let accepted = call.intent.parse().ok().and_then(|id| record.accepted.get(&id));
        let Some(accepted) = accepted else { continue };
        for at_ms in &call.landed_ms {
            let mut closed = record.closed.iter().filter(|slot| slot.instance.0 == *instance);
            if let Some(slot) = closed.find(|slot| (accepted.at_ms..*at_ms).contains(&slot.at_ms)) {
                let since = slot.at_ms;
                let says = format!("{instance} is stopped at {at_ms} ms; its slot was closed at {since} ms");
                found.push(Violation::new("S5", says));
            }
        }
    }
    found
}

/// Whether an instance that the cluster has stopped ran again in this time, or is gone.
fn is_back(record: &Record, instance: &str, time: &RangeInclusive<u64>) -> bool {
    record.booted.iter().any(|(at_ms, of)| of.0 == instance && time.contains(at_ms))
        // This also counts if the instance was terminated before its stop took effect.
        || record.terminated.iter().any(|(at_ms, of)| of.0 == instance && at_ms <= time.end())
}
