//! What is new about stopped traffic. A leader and a node without one go by the same rule.
//!
//! All nodes tell of it under one key, so one node's all-clear ends what any other has told. Therefore only a node that sees all routes
//! gives it. The others say what they see.

use crate::incidents;
use crate::outages::Outages;
use arbiter_control::Snapshot;
use arbiter_core::command::Incident;
use arbiter_core::flow::{Flow, Traffic};
use arbiter_core::planted::{Bug, planted};
use arbiter_core::time::UnixMs;

/// An outage is told again when it has reached further routes or receivers, or all its routes are back, but no more often than this.
const SPREADS_EVERY_MS: u64 = 5_000;

/// The same when only some routes are back. EC2 moves five routes a second, and nobody wants a message for each.
const SHRINKS_EVERY_MS: u64 = 30_000;

pub(crate) enum OutageNews {
    /// It has begun, or has changed.
    Lasts(Box<Incident>),
    /// The traffic came back at this time.
    Over(UnixMs),
}

/// `known`: what was said last, `said_ms` ago. `is_unseen`: whether another node may know better what a route's traffic does.
pub(crate) fn since(
    known: Option<&Incident>,
    said_ms: u64,
    snapshot: &Snapshot,
    outages: &Outages,
    is_unseen: impl Fn(&Traffic) -> bool,
) -> Option<OutageNews> {
    let now = incidents::of_outages(snapshot, outages);
    let Some(known) = known else { return now.map(|it| OutageNews::Lasts(Box::new(it))) };
    let mut now = match now {
        Some(now) => now,
        // A few looks show whether that is an outage, too.
        None if snapshot.flows.values().any(|traffic| traffic.flow == Flow::Stopped) => return None,
        None => match incidents::of_unseen(snapshot, known, is_unseen) {
            Some(unseen) if !planted(Bug::AllClearUnseen) => unseen,
            _ => return Some(OutageNews::Over(outages.end_of(known, snapshot.wall_ms))),
        },
    };
    let spreads = !now.routes.is_subset(&known.routes) || now.affects_more_than(known);
    let wait_ms = if spreads || now.routes.is_empty() { SPREADS_EVERY_MS } else { SHRINKS_EVERY_MS };
    if !known.routes.is_empty() {
        now.since_wall_ms = known.since_wall_ms.or(now.since_wall_ms);
    }
    let is_due = (spreads || now.routes != known.routes) && said_ms >= wait_ms;
    is_due.then(|| OutageNews::Lasts(Box::new(now)))
}
