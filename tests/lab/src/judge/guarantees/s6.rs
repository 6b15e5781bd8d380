//! S6: an acknowledged command survives. The history is the same on every node. A read is linearizable, or says that it is stale.
//!
//! This check uses the index of log entries. A command that was answered before another was sent has a lower index. A read shows everything
//! that was acknowledged before it was sent, nothing that was sent after its answer, and the pause at that index of the log. A command with
//! an unknown outcome may take effect once, at any time after it was sent, or never.

use crate::history::{Answer, Event};
use crate::judge::run::{Request, Run};
use arbiter_guarantees::Violation;
use std::collections::{BTreeMap, BTreeSet};

/// Checks all histories and answers.
pub fn check(run: &Run) -> Vec<Violation> {
    let mut found: Vec<String> = Vec::new();
    found.extend(equal_histories(run));
    found.extend(acknowledged(run));
    found.extend(real_time_order(run));
    found.extend(reads(run));
    found.into_iter().map(|says| Violation::new("S6", says)).collect()
}

/// The events that must be equal on all nodes. Refusals are left out, because old ones are summarized.
fn comparable(events: &[Event]) -> Vec<[&str; 6]> {
    events.iter().filter(|event| event.event != "refused").map(fields).collect()
}

fn fields(event: &Event) -> [&str; 6] {
    let Event { event, subject, summary, cause, actor, intent, .. } = event;
    [event, subject, summary, cause, actor, intent].map(|field| field.as_str())
}

fn equal_histories(run: &Run) -> Vec<String> {
    let mut found = Vec::new();
    let mut first: BTreeMap<u64, (&str, Vec<[&str; 6]>)> = BTreeMap::new();
    for (node, entries) in &run.histories {
        for (index, events) in entries {
            let mine = comparable(events);
            let (by, theirs) = first.entry(*index).or_insert_with(|| (node, mine.clone()));
            if *theirs != mine {
                found.push(format!(
                    "entry {index} has different events: on {by} {theirs:?}, on {node} {mine:?}"
                ));
            }
        }
    }
    let all: BTreeSet<u64> =
        first.iter().filter(|(_, (_, events))| !events.is_empty()).map(|(index, _)| *index).collect();
    for node in &run.start.nodes {
        let reported = run.histories.get(&node.name);
        let missing: Vec<_> = all
            .iter()
            .filter(|index| !reported.is_some_and(|reported| reported.contains_key(index)))
            .collect();
        if !missing.is_empty() {
            let last = all.last().copied().unwrap_or(0);
            found.push(format!(
                "{} never reported the entries {missing:?}; the last of the run is {last}",
                node.name
            ));
        }
    }
    found
}

/// Whether the event is an operator's command. Its actor is the name of the request.
fn is_operator_event(event: &Event) -> bool {
    matches!(event.event.as_str(), "operated" | "readmitted")
}

/// Accepted commands are in the log, refused ones are not, and none is there twice.
fn acknowledged(run: &Run) -> Vec<String> {
    let mut by_actor: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    for (index, events) in run.history() {
        for event in events.iter().filter(|event| is_operator_event(event)) {
            by_actor.entry(&event.actor).or_default().insert(index);
        }
    }
    let mut found = Vec::new();
    for request in &run.requests {
        let at = by_actor.get(request.asked.by.as_str());
        let wrong = match &request.answer {
            Answer::Accepted { index, .. } => at.is_none_or(|at| !at.contains(index)),
            Answer::Refused { .. } | Answer::Seen { .. } => at.is_some(),
            Answer::Unknown { .. } => false,
        };
        if wrong {
            found.push(format!(
                "{} ({:?}) got the answer {:?}, but is in the log at {at:?}",
                request.asked.by, request.asked.what, request.answer
            ));
        }
        if at.is_some_and(|at| at.len() > 1) {
            found.push(format!("{} is in the log more than once: {at:?}", request.asked.by));
        }
    }
    found
}

fn index_of(request: &Request) -> Option<u64> {
    match request.answer {
        Answer::Accepted { index, .. } => Some(index),
        _ => None,
    }
}

/// A command that was answered before another was sent has a lower index.
fn real_time_order(run: &Run) -> Vec<String> {
    let accepted: Vec<_> =
        run.requests.iter().filter_map(|request| Some((request, index_of(request)?))).collect();
    let mut found = Vec::new();
    for (earlier, before) in &accepted {
        for (later, after) in &accepted {
            if earlier.returned_ms < later.asked.at_ms && before >= after {
                found.push(format!(
                    "{} (entry {before}) was answered before {} (entry {after}) was sent",
                    earlier.asked.by, later.asked.by
                ));
            }
        }
    }
    found
}

/// Checks every read that is marked as linearizable.
fn reads(run: &Run) -> Vec<String> {
    let seen: Vec<_> = run
        .requests
        .iter()
        .filter_map(|request| match request.answer {
            Answer::Seen { linearizable: true, applied, paused } => Some((request, applied, paused)),
            _ => None,
        })
        .collect();
    let mut found = Vec::new();
    for (reading, applied, paused) in &seen {
        for (other, index) in run.requests.iter().filter_map(|request| Some((request, index_of(request)?))) {
            if other.returned_ms < reading.asked.at_ms && index > *applied {
                found.push(format!(
                    "{} read up to entry {applied}, although {} was acknowledged before as entry {index}",
                    reading.asked.by, other.asked.by
                ));
            }
            if reading.returned_ms < other.asked.at_ms && index <= *applied {
                found.push(format!(
                    "{} read up to entry {applied}, although {} (entry {index}) was sent later",
                    reading.asked.by, other.asked.by
                ));
            }
        }
        for (later, newer, _) in &seen {
            if reading.returned_ms < later.asked.at_ms && newer < applied {
                found.push(format!(
                    "{} read up to entry {applied}, but the later {} only up to {newer}",
                    reading.asked.by, later.asked.by
                ));
            }
        }
        if run.paused_at(*applied) != *paused {
            found.push(format!(
                "{} read at entry {applied} that paused = {paused}, but the log has the opposite",
                reading.asked.by
            ));
        }
    }
    found
}
