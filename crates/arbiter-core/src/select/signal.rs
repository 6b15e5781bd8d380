//! What the ranks mean for those who act beside the leader: BFD, BGP, detours, and the prediction of the next failure. These only translate
//! the answers into packets or words.
//!
//! A gateway decides on the evidence that it has, which may be a minority's. So it goes by the criteria that belong to a path alone.

use super::rank::Life;
use crate::evidence::Verdict;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::state::ClusterState;
use crate::verdict::{Judgement, Viability};
use std::collections::{BTreeMap, BTreeSet};

/// The part of a path's rank that is the same for all its routes, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// Its gateway forwards nothing.
    Dead,
    /// It loses probes, or they have no verdict.
    Failing,
    Drained,
    Works,
}

/// What would become of a route's traffic on a path, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outlook {
    /// The path is `Down`, or is known to drop this route.
    Drops,
    Unknown,
    /// Traffic has stopped there, or the pings of another gateway are lost.
    Doubted,
    /// Its forwarded probes have no result yet.
    Pending,
    Carries,
}

#[derive(Debug, Clone, Copy)]
pub struct Signals<'a> {
    pub state: &'a ClusterState,
    /// The verdicts on all paths.
    pub paths: &'a BTreeMap<PathId, Judgement>,
}

impl Signals<'_> {
    pub fn standing(&self, path: &PathId) -> Standing {
        let viability = self.paths.get(path).map_or(Viability::Unsure, |judged| judged.viability);
        match Life::of(viability) {
            Life::Dead => Standing::Dead,
            Life::Alive if viability == Viability::Works => self.standing_while_up(path),
            Life::Alive | Life::Failing => Standing::Failing,
        }
    }

    pub fn standing_while_up(&self, path: &PathId) -> Standing {
        let gateway = self.state.policy.path(path).and_then(|path| path.gateway.as_ref());
        if gateway.is_some_and(|gateway| self.state.is_drained(gateway)) {
            Standing::Drained
        } else {
            Standing::Works
        }
    }

    /// Whether planned work may send packets to a path, before the leader has moved any route.
    pub fn takes_planned_work(&self, path: &PathId) -> bool {
        self.standing(path) == Standing::Works && !self.paths.get(path).is_some_and(Judgement::is_in_doubt)
    }

    /// Whether a path with this standing should lose its replies at once, because each of its routes has a better one. `offered`: the
    /// standing of another path, if the site could reply through it.
    pub fn gives_way(
        &self,
        path: &PathId,
        own: Standing,
        offered: impl Fn(&PathId) -> Option<Standing>,
    ) -> bool {
        let routes = self.state.policy.routes.iter().filter(|route| route.paths.contains(path));
        // Hundreds of routes share a few lists of paths.
        let choices: BTreeSet<&[PathId]> = routes.map(|route| route.paths.as_slice()).collect();
        if own == Standing::Drained && choices.iter().any(|paths| self.doubts_any(paths)) {
            return false;
        }

        let is_better = |other: &PathId| {
            other != path && offered(other).is_some_and(|other| other > own)
                || planted(Bug::WithdrawsRegardless)
        };
        !choices.is_empty() && choices.iter().all(|paths| paths.iter().any(is_better))
    }

    /// Whether the replies should follow the routes from a path that these have left to one with this standing. A drained one does not give
    /// way to a path that is drained or in doubt, so the replies follow there from such a path.
    pub fn follows_to(&self, left: &PathId, successor: Standing) -> bool {
        let is_avoided =
            self.standing_while_up(left) == Standing::Drained || self.doubts_any(std::slice::from_ref(left));
        successor >= if is_avoided { Standing::Drained } else { Standing::Works }
    }

    fn doubts_any(&self, paths: &[PathId]) -> bool {
        let mut judged = paths.iter().filter_map(|id| self.paths.get(id));
        self.state.distrusts_any(paths) || judged.any(Judgement::is_in_doubt)
    }

    /// A loss of replies shows only while the route uses the path. After that, the log remembers it.
    pub fn outlook(&self, route: &RouteId, id: &PathId) -> Outlook {
        let Some((path, judged)) = self.state.policy.path(id).zip(self.paths.get(id)) else {
            return Outlook::Unknown;
        };
        let has_lost_packets =
            self.state.assignments.get(route).is_some_and(|last| last.losses.contains_key(id));
        let drops =
            judged.assessed.drops_traffic_of(route) || has_lost_packets && self.state.is_distrusted(path);

        match judged.verdict {
            Verdict::Down => Outlook::Drops,
            Verdict::Unknown if !judged.viability.can_take() => Outlook::Unknown,
            _ if drops && !planted(Bug::DroppingGatewayOffered) => Outlook::Drops,
            _ if judged.assessed.loses_link_pings() || self.state.black_hole(id).is_some() => {
                Outlook::Doubted
            }
            _ if judged.assessed.is_pending() => Outlook::Pending,
            _ => Outlook::Carries,
        }
    }

    /// Whether the routes of a path would gain by a failover to another one. If that drops some, the others leave first, and those that it
    /// drops then return. `is_here`: whether a route is on the path. `None` if the other one is not measured now.
    pub fn gains_by_failover(
        &self,
        path: &PathId,
        other: &PathId,
        is_here: impl Fn(&RouteId) -> bool,
    ) -> Option<bool> {
        let judged = self.paths.get(other)?;
        if judged.verdict != Verdict::Up || judged.assessed.is_pending() {
            return None;
        }

        let routes = self.state.policy.routes.iter().filter(|route| route.paths.contains(path));
        let (dropped, carried): (Vec<_>, Vec<_>) =
            routes.map(|route| &route.id).partition(|route| self.outlook(route, other) == Outlook::Drops);
        Some(dropped.is_empty() || carried.into_iter().any(is_here))
    }
}
