//! What the next failure would do: first to the traffic, then to the ability to fail over.

use arbiter_control::Snapshot;
use arbiter_core::assessment::Assessment;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{PathId, RouteId};
use arbiter_core::majority::majority_of;
use arbiter_core::plan::Act;
use arbiter_core::verdict::Viability;
use arbiter_core::words::name_list;
use std::collections::BTreeMap;

/// So many names are listed; the rest is counted.
const NAMED: usize = 3;

/// The text for operators.
pub(super) fn describe(snapshot: &Snapshot, voters: usize, heard: usize) -> String {
    if let Some(blocker) = snapshot.situation().blocker(Act::Move) {
        return format!("there is no failover now: {}", blocker.why);
    }
    let mut sentences = last_paths_in(snapshot);
    let standing_by = snapshot.plan.paths.iter().filter(|(_, it)| it.viability == Viability::Standby);
    sentences.extend(
        standing_by.take(NAMED).map(|(path, _)| format!("a failover would go to {path}, which is untested")),
    );
    if let Some(tables) = snapshot.situation().only_denied_in() {
        let tables = name_list(tables.iter().map(String::as_str), NAMED);
        sentences.insert(0, format!("there is no failover in {tables}: EC2 denies it"));
    }
    sentences.push(voters_left(voters, heard));
    sentences.join("; ")
}

/// Whether a failover would follow the loss of any one node or path.
pub(super) fn is_survived(snapshot: &Snapshot, voters: usize, heard: usize) -> bool {
    let situation = snapshot.situation();
    let can_move = situation.blocker(Act::Move).is_none() && situation.only_denied_in().is_none();
    can_move && heard > majority_of(voters) && last_paths_in(snapshot).is_empty()
}

fn last_paths_in(snapshot: &Snapshot) -> Vec<String> {
    let routes = snapshot.state.policy.routes.iter().map(|route| (&route.id, &*route.paths));
    last_paths(routes, |route, path| may_carry(snapshot, route, path))
}

/// A path that is `Unknown`, or on which traffic has stopped, counts only for the routes that use it.
fn may_carry(snapshot: &Snapshot, route: &RouteId, path: &PathId) -> bool {
    let is_used = snapshot.state.assignments.get(route).is_some_and(|assignment| assignment.path == *path);
    let is_unknown = snapshot.plan.paths.get(path).is_some_and(|judged| judged.verdict == Verdict::Unknown);

    (snapshot.plan.can_take(path) || is_used && is_unknown)
        && snapshot.plan.assessment(route, path).and_then(Assessment::fault).is_none()
        && (is_used || snapshot.state.black_hole(path).is_none())
}

/// The paths whose loss stops traffic: for some route, each is the last working one.
fn last_paths<'a>(
    routes: impl Iterator<Item = (&'a RouteId, &'a [PathId])>,
    works: impl Fn(&RouteId, &PathId) -> bool,
) -> Vec<String> {
    let mut last: BTreeMap<&PathId, Vec<&str>> = BTreeMap::new();
    for (route, paths) in routes {
        let mut up = paths.iter().filter(|path| works(route, path));
        if let (Some(path), None) = (up.next(), up.next()) {
            last.entry(path).or_default().push(route.as_str());
        }
    }
    let sentence = |(path, routes): (&PathId, Vec<&str>)| {
        let named = name_list(routes.into_iter(), NAMED);
        format!("{path} is the last working path of {named}: its loss stops this traffic")
    };
    last.into_iter().map(sentence).take(NAMED).collect()
}

fn voters_left(voters: usize, heard: usize) -> String {
    let quorum = majority_of(voters);
    match heard.saturating_sub(quorum) {
        0 => "the loss of one more node stops all failover".to_owned(),
        1 => "one more node can be lost; the one after that stops all failover".to_owned(),
        spare => format!("{spare} more nodes can be lost before failover stops"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_says_what_the_next_failure_would_cost() {
        arbiter_core::rules::proves("zones.next-failure-cost");
        let said = [(3, 3), (3, 2), (5, 5)].map(|(voters, heard)| voters_left(voters, heard));
        assert_eq!(
            said,
            [
                "one more node can be lost; the one after that stops all failover",
                "the loss of one more node stops all failover",
                "2 more nodes can be lost before failover stops",
            ]
        );
    }

    #[test]
    fn the_last_working_path_is_named_with_its_routes() {
        let routes: Vec<(RouteId, Vec<PathId>)> = (1..=5)
            .map(|n| (RouteId(format!("private-{n}")), vec!["tunnel-1".into(), "tunnel-2".into()]))
            .collect();
        let said = |up: &[&str]| {
            let works = |_: &RouteId, path: &PathId| up.contains(&path.as_str());
            last_paths(routes.iter().map(|(id, paths)| (id, &**paths)), works)
        };
        assert!(said(&["tunnel-1", "tunnel-2"]).is_empty() && said(&[]).is_empty());
        let last = "tunnel-2 is the last working path of private-1, private-2, private-3 and 2 more: \
                    its loss stops this traffic";
        assert_eq!(said(&["tunnel-2"]), [last]);

        let drops_one_subnet =
            |route: &RouteId, path: &PathId| (route.as_str(), path.as_str()) != ("private-4", "tunnel-2");
        assert_eq!(
            last_paths(routes.iter().map(|(id, paths)| (id, &**paths)), drops_one_subnet),
            ["tunnel-1 is the last working path of private-4: its loss stops this traffic"]
        );
    }
}
