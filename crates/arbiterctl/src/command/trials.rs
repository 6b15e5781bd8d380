//! Reads the results of trials from the status. The leader decides them.

use arbiter_core::words::name_list;
use arbiter_proto::v1::{PathStatus, RouteStatus, StatusReply, TrialResult, Verdict};

/// So many routes are named; the rest is counted.
const NAMED: usize = 10;

/// A note while the leader has not decided whether the route stays.
pub(super) fn open(route: &RouteStatus) -> Option<String> {
    let trial = route.trial.as_ref().filter(|trial| trial.result() == TrialResult::Open)?;
    Some(format!("the move of {} to {} is on trial", route.id, trial.to))
}

/// The log entry with which the oldest open trial has begun.
pub(super) fn first_open(status: &StatusReply) -> Option<u64> {
    let trials = status.routes.iter().filter_map(|route| route.trial.as_ref());
    trials.filter(|trial| trial.result() == TrialResult::Open).map(|trial| trial.index).min()
}

/// A note if the route is on none of the wanted paths, and stays away because traffic has stopped there.
pub(super) fn rolled_back(route: &RouteStatus, is_wanted: impl Fn(&PathStatus) -> bool) -> Option<String> {
    let here = route.paths.iter().find(|path| path.id == route.committed && !is_wanted(path))?;
    let wanted = || route.paths.iter().filter(|path| is_wanted(path));
    let failed = wanted().find(|path| path.distrusted)?;
    if wanted().any(|path| !path.distrusted && path.verdict() == Verdict::Up) {
        return None;
    }

    let (id, on) = (&route.id, &here.id);
    let is_back = if route.observed == *on { "is back on" } else { "is on its way back to" };
    let is_rolled_back = route.trial.as_ref().is_some_and(|trial| trial.result() == TrialResult::RolledBack);
    let rolled_back = match &failed.fault {
        _ if failed.not_forwarded => format!(
            "{} forwards no packets into {}. {id} stays on {on} until that is repaired",
            failed.gateway, failed.id
        ),
        Some(fault) if is_rolled_back => {
            format!("{fault}. The last move was rolled back, and {id} {is_back} {on}")
        }
        Some(fault) => format!("{fault}. {id} stays on {on} for now"),
        None => {
            format!(
                "the move to {} was rolled back, and {id} {is_back} {on}. `arbiterctl history {id}` says why",
                failed.id
            )
        }
    };
    if route.switched == failed.id && failed.fault.is_some() {
        return Some(format!(
            "{rolled_back}. The switchover stays pending until the repair: `arbiterctl switchover {id} {on}` cancels it"
        ));
    }
    Some(match here.gateway.as_str() {
        "" => rolled_back,
        gateway => format!("{rolled_back}. {gateway} is still needed, and must not be rebooted"),
    })
}

/// One line for the moves since the log entry `index` that are verified, and one for those that are not.
pub(super) fn kept(status: &StatusReply, index: u64) -> impl Iterator<Item = String> {
    let results = [
        (TrialResult::Verified, "verified, because traffic flows after the move"),
        (
            TrialResult::Unverified,
            "unverified, because no probe or connection could tell whether traffic flows. A move away from home is still rolled back if the \
             first connections fail",
        ),
    ];
    results.into_iter().filter_map(move |(result, words)| {
        let has_it = |route: &&RouteStatus| {
            route.trial.as_ref().is_some_and(|trial| trial.index >= index && trial.result() == result)
        };
        let routes: Vec<&str> = status.routes.iter().filter(has_it).map(|route| route.id.as_str()).collect();
        (!routes.is_empty()).then(|| format!("{words}: {}", name_list(routes.into_iter(), NAMED)))
    })
}
