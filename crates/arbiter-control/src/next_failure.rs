//! What the next failure would do: first to the traffic, then to the ability to fail over.

use crate::snapshot::Snapshot;
use arbiter_core::flow::WayBack;
use arbiter_core::ids::{PathId, RouteId};
use arbiter_core::majority::majority_of;
use arbiter_core::plan::Act;
use arbiter_core::select::{Outlook, Signals};
use arbiter_core::site_signal::{Reaction, Reactions};
use arbiter_core::verdict::Viability;
use arbiter_core::words::name_list;
use std::collections::BTreeMap;

/// So many names are listed; the rest is counted.
const NAMED: usize = 3;

#[derive(Debug)]
pub struct NextFailure {
    /// Whether traffic would fail over after the loss of any one node or path. `None` if nothing is known to prevent that, and no
    /// measurement shows it.
    pub is_survived: Option<bool>,
    /// The text for operators.
    pub description: String,
}

impl NextFailure {
    pub fn of(snapshot: &Snapshot) -> Self {
        Self::among(snapshot, snapshot.view.voters.len(), snapshot.working_voters().len())
    }

    /// The same if so many voters are heard.
    pub fn among(snapshot: &Snapshot, voters: usize, heard: usize) -> Self {
        let situation = snapshot.situation();
        if let Some(blocker) = situation.blocker(Act::Move) {
            let description = format!("there is no failover now: {}", blocker.why);
            return Self { is_survived: Some(false), description };
        }

        let denied = situation.only_denied_in().map(|tables| {
            let tables = name_list(tables.iter().map(String::as_str), NAMED);
            format!("there is no failover in {tables}: EC2 denies it")
        });
        let routes = snapshot.state.policy.routes.iter().map(|route| (&route.id, &*route.paths));
        let last_paths = last_paths(routes, |route, path| may_carry(snapshot, route, path));
        let yielded = yielded_routes(snapshot);
        let seems_survived =
            denied.is_none() && yielded.is_none() && last_paths.is_empty() && heard > majority_of(voters);
        let doubts: Vec<String> = awaited_results(snapshot)
            .into_iter()
            .chain(untold_routes(snapshot))
            .chain(staying_sites(snapshot))
            .chain(undrilled_bgp(snapshot))
            .chain(untested_standbys(snapshot))
            .chain(former_black_holes(snapshot))
            .collect();
        let is_shown = doubts.is_empty() && snapshot.seen().iter().all(|route| route.is_measured);
        let is_survived = (!seems_survived || is_shown).then_some(seems_survived);

        let mut sentences: Vec<String> =
            denied.into_iter().chain(yielded).chain(last_paths).chain(doubts).collect();
        sentences.push(voters_left(voters, heard));
        Self { is_survived, description: sentences.join("; ") }
    }
}

fn yielded_routes(snapshot: &Snapshot) -> Option<String> {
    let yielded = &snapshot.evidence.yielded;
    let routes = name_list(yielded.keys().map(RouteId::as_str), NAMED);
    (!yielded.is_empty()).then(|| format!("the failover of {routes} is up to another cluster"))
}

/// A node that has restarted has yet to find the faults of its paths again.
fn awaited_results(snapshot: &Snapshot) -> Option<String> {
    let pending = snapshot.plan.paths.iter().filter(|(_, judged)| judged.assessed.is_pending());
    let paths: Vec<&str> = pending.map(|(path, _)| path.as_str()).collect();
    (!paths.is_empty())
        .then(|| format!("the probes of {} have no result yet", name_list(paths.into_iter(), NAMED)))
}

/// The probes of these routes can't show what the site does when a tunnel dies.
fn untold_routes(snapshot: &Snapshot) -> Option<String> {
    let plan = &snapshot.plan;
    let is_probed = |route, path| {
        plan.assessment(route, path).is_some()
            || snapshot.flows.get(route).is_some_and(|traffic| traffic.way_back != WayBack::Unchecked)
    };
    let is_drilled =
        |path| snapshot.state.reactions.get(path).is_some_and(|known| known.to_withheld_pings.is_some());
    let probed = snapshot
        .state
        .assignments
        .iter()
        .filter(|(route, at)| is_probed(route, &at.path) && !is_drilled(&at.path));
    let untold: Vec<&str> =
        probed.filter(|(route, _)| plan.groups.is_untold(route)).map(|(route, _)| route.as_str()).collect();

    (!untold.is_empty()).then(|| {
        let routes = name_list(untold.into_iter(), NAMED);
        format!("without BFD or BGP, a failover of {routes} works only if the site's routers leave a dead tunnel by themselves")
    })
}

/// The paths in use whose replies have stayed in a drill, although their router had a signal.
fn staying_sites(snapshot: &Snapshot) -> impl Iterator<Item = String> {
    let state = &snapshot.state;
    let doubt = |(path, known): (&PathId, &Reactions)| {
        let (route, _) = state.assignments.iter().find(|(_, at)| at.path == *path)?;
        let reaction =
            if snapshot.plan.groups.is_untold(route) { known.to_withheld_pings } else { known.to_move };
        match reaction? {
            Reaction::Follows { .. } | Reaction::StaysWithOthers => None,
            Reaction::Stays => Some(format!(
                "the site has not left {path} in a drill, so after its loss the replies are lost until the router notices"
            )),
            Reaction::Renegotiates => Some(format!("no drill could show whether the site leaves {path}")),
        }
    };
    state.reactions.iter().filter_map(doubt).take(NAMED)
}

fn undrilled_bgp(snapshot: &Snapshot) -> Option<String> {
    let paths = snapshot.undrilled_bgp_paths();
    (!paths.is_empty()).then(|| {
        let paths = name_list(paths.into_keys().map(PathId::as_str), NAMED);
        format!("no drill has shown that BGP takes the site's replies off {paths}")
    })
}

fn untested_standbys(snapshot: &Snapshot) -> impl Iterator<Item = String> {
    let standing_by = snapshot.plan.paths.iter().filter(|(_, it)| it.viability == Viability::Standby);
    standing_by.take(NAMED).map(|(path, _)| format!("a failover would go to {path}, which is untested"))
}

fn former_black_holes(snapshot: &Snapshot) -> impl Iterator<Item = String> {
    let paths = snapshot.plan.paths.keys().filter(|path| has_only_failed_before(snapshot, path));
    paths.take(NAMED).map(|path| {
        format!("traffic has stopped on {path} before, and only a move there can show its repair")
    })
}

/// A failover takes such a path all the same.
fn has_only_failed_before(snapshot: &Snapshot, path: &PathId) -> bool {
    let judged = snapshot.plan.paths.get(path);
    snapshot.state.black_hole(path).is_some()
        && judged.is_some_and(|judged| judged.viability.can_take() && judged.assessed.fault().is_none())
}

/// A path that is `Unknown` or in doubt counts only for the routes that use it.
fn may_carry(snapshot: &Snapshot, route: &RouteId, path: &PathId) -> bool {
    let is_used = snapshot.state.assignments.get(route).is_some_and(|assignment| assignment.path == *path);
    let signals = Signals { state: &snapshot.state, paths: &snapshot.plan.paths };
    let needed = if is_used { Outlook::Unknown } else { Outlook::Pending };
    signals.outlook(route, path) >= needed || has_only_failed_before(snapshot, path)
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
