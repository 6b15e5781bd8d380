//! S6: acknowledged commands survive, and all nodes have the same history.

use crate::cluster::trace::{Record, Trace, comparable};
use arbiter_core::ids::NodeId;
use arbiter_core::state::{ClusterState, Event, complete_since};
use arbiter_guarantees::Violation;
use std::collections::BTreeMap;

/// Compares the entries after `upto` that a node has applied with the record of the first node that applied them. Entries that had an
/// effect on only one of the two count too.
pub fn compare(trace: &Trace, node: NodeId, state: &ClusterState, upto: u64) {
    let upto = upto.max(trace.with(|record| record.recovered));
    // Older events may have been dropped from the history, also some of this entry.
    let oldest = complete_since(&state.history).0;
    let mut mine: BTreeMap<u64, Vec<Event>> = BTreeMap::new();
    let is_newer = |index: u64| index > upto.max(oldest);
    for entry in state.history.iter().rev().take_while(|entry| is_newer(entry.index.0)) {
        if let Some(event) = comparable(&entry.event) {
            mine.entry(entry.index.0).or_default().insert(0, event);
        }
    }
    trace.with(|record| {
        for index in record.history.keys().rev().take_while(|index| **index > upto.max(oldest)) {
            if *index <= state.applied.index.0 {
                mine.entry(*index).or_default();
            }
        }
    });
    for (index, events) in mine {
        let other = trace.with(|record| {
            let (first, recorded) = record.history.get(&index)?;
            (*first != node && differ(recorded, &events)).then(|| format!("node {first}: {recorded:?}"))
        });
        if let Some(other) = other {
            trace.violation("S6", format!("entry {index} did on node {node}: {events:?}; on {other}"));
        }
    }
}

/// Whether one entry had different effects on two nodes. A refusal that was repeated since may be missing in the history that was read
/// later.
fn differ(recorded: &[Event], events: &[Event]) -> bool {
    let seen_by_both = |events: &[Event], others: &[Event]| -> Vec<Event> {
        // The record has each event of an entry once.
        let firsts = events.iter().enumerate().filter(|(place, event)| !events[..*place].contains(event));
        let firsts = firsts.map(|(_, event)| event);
        firsts.filter(|event| !event.may_be_replaced() || others.contains(event)).cloned().collect()
    };
    seen_by_both(recorded, events) != seen_by_both(events, recorded)
}

/// Every acknowledged command must have had an effect.
pub fn check(record: &Record) -> Vec<Violation> {
    let lost = record.acknowledged.iter().filter(|told| !record.history.contains_key(&told.index));
    lost.map(|told| {
        let says = format!("`{}` was acknowledged at entry {}, which did nothing", told.what, told.index);
        Violation::new("S6", says)
    })
    .collect()
}
