//! The time in which nothing has measured a route's traffic. `report` counts it neither as available nor as an outage.

use crate::recorder::LASTS_MS;
use arbiter_control::Snapshot;
use arbiter_core::ids::RouteId;
use arbiter_core::time::UnixMs;
use std::collections::BTreeMap;

/// The routes that are unmeasured, each with the time since when it is. `None` if the log has just these. A shorter time than that of a
/// problem can hide no outage that would be listed.
pub(crate) fn news(snapshot: &Snapshot) -> Option<BTreeMap<RouteId, UnixMs>> {
    let state = &snapshot.state;
    let recorded = state.availability.as_ref().filter(|_| state.takes_new_entries())?.unmeasured();

    let mut unmeasured = BTreeMap::new();
    for (route, traffic) in &snapshot.flows {
        if let Some(for_ms) = traffic.unmeasured_ms.filter(|ms| *ms >= LASTS_MS || recorded.contains(route)) {
            unmeasured.insert(route.clone(), UnixMs(snapshot.wall_ms.0.saturating_sub(for_ms)));
        }
    }
    unmeasured.keys().ne(recorded).then_some(unmeasured)
}
