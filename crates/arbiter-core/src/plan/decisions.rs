//! The output of the planner: the [`Plan`] and its parts.

use crate::assessment::{Assessment, Fault, Replies};
use crate::command::{Action, Cause, Record, RestartEnding};
use crate::evidence::Verdict;
use crate::follow::Preference;
use crate::health::{Alarm, Code};
use crate::ids::{GatewayId, IntentId, PathId, RouteId};
use crate::policy::{Path, Route, Target};
use crate::return_path::Site;
use crate::select::{Groups, Hold};
use crate::state::{Assignment, ClusterState};
use crate::time::LogMs;
use crate::verdict::route::SITE_FOLLOWS_MS;
use crate::verdict::{Judgement, Viability};
use std::collections::{BTreeMap, BTreeSet};

/// A call that the plan proposes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedAction {
    pub action: Action,
    /// The rule that led to it.
    pub cause: Cause,
    /// The evidence, for people: which node reports what.
    pub reasons: Vec<String>,
    /// Actions with a lower number come first.
    pub importance: u32,
}

/// A route whose assignment becomes the path that it is observed on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoption {
    pub route: RouteId,
    pub path: PathId,
    pub reason: String,
}

/// The state of one route, for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteView {
    /// The committed path.
    pub committed: Option<PathId>,
    /// The path that the planner wants for it now.
    pub desired: Option<PathId>,
    /// Where it points, as the provider last showed it.
    pub observed: Option<Target>,
    /// The age of that read.
    pub observed_age_ms: Option<u64>,
    /// Why it is on this path, and not on another one.
    pub why: Vec<String>,
}

/// What the rules say about one route.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Choice {
    /// The route stays. The reasons say why it does not move.
    Stay(Vec<String>),
    Move {
        to: PathId,
        cause: Cause,
        reasons: Vec<String>,
    },
}

/// What trials add to a plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trials {
    /// The results of moves that are kept, and the baseline by which later ones are judged.
    pub results: Vec<Record>,
    /// The routes that have arrived, and whose trial may still be rolled back.
    pub(crate) awaited: BTreeSet<RouteId>,
    pub(crate) ways_back: BTreeMap<RouteId, Choice>,
    /// Time alone may lead to a result, or to a move.
    pub(super) are_waiting: bool,
}

/// The result of planning.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// Calls: first those that bring traffic back, and of these the most important first.
    pub actions: Vec<PlannedAction>,
    pub adoptions: Vec<Adoption>,
    /// The moves that another cluster has made with its routes.
    pub yielded_moves: Vec<Record>,
    pub trials: Trials,
    /// Intents of older epochs whose settling time is over.
    pub settle: Vec<IntentId>,
    /// Assignments of the followed cluster that are not in the state yet.
    pub follow: Vec<(RouteId, Preference)>,
    /// The slot to close, and how it ended.
    pub close: Option<(GatewayId, RestartEnding)>,
    /// The status of the restart that an operator has requested.
    pub restart: Option<Readiness>,
    /// Routes that do not point where they are assigned, with the observed target.
    pub drift: BTreeMap<RouteId, Option<Target>>,
    pub routes: BTreeMap<RouteId, RouteView>,
    /// The verdict on each gateway and restartable witness.
    pub gateways: BTreeMap<GatewayId, Judgement>,
    pub paths: BTreeMap<PathId, Judgement>,
    pub groups: Groups,
    /// For each route that stays: the paths that it has a reason to want, and what keeps it away.
    pub holds: BTreeMap<RouteId, Vec<(PathId, Hold)>>,
    pub alarms: Vec<Alarm>,
}

impl Plan {
    /// Why an address has not made the move that an operator has asked for.
    pub(super) fn why_it_stays(&self, address: &RouteId) -> Option<&str> {
        let is_it = |alarm: &&Alarm| alarm.code == Code::AddressStays && alarm.subject == address.as_str();
        self.alarms.iter().find(is_it).map(|alarm| alarm.detail.as_str())
    }

    pub(super) fn path_verdict(&self, path: &PathId) -> Option<Verdict> {
        self.paths.get(path).map(|judgement| judgement.verdict)
    }

    pub(crate) fn is_up(&self, path: &PathId) -> bool {
        self.path_verdict(path) == Some(Verdict::Up)
    }

    pub(super) fn viability(&self, path: &PathId) -> Viability {
        self.paths.get(path).map_or(Viability::Dead, |judgement| judgement.viability)
    }

    /// What keeps a route away from a path that it has a reason to want.
    pub fn hold(&self, route: &RouteId, path: &PathId) -> Option<&Hold> {
        self.holds_of(route).find(|(held, _)| held == path).map(|(_, hold)| hold)
    }

    pub(super) fn holds_of(&self, route: &RouteId) -> impl Iterator<Item = &(PathId, Hold)> {
        self.holds.get(route).into_iter().flatten()
    }

    pub fn assessment(&self, route: &RouteId, path: &PathId) -> Option<&Assessment> {
        self.paths.get(path)?.assessed.routes.get(route)
    }

    /// The fault for which a route or its group is worse off on this path than on the other one.
    pub fn fault_beyond(&self, route: &RouteId, path: &PathId, other: &PathId) -> Option<&Fault> {
        let own = |id: &PathId| self.assessment(route, id)?.fault();
        let known = own(other).map(|fault| fault.loss);

        own(path).filter(|fault| Some(fault.loss) > known).or(self.groups.fault_beyond(route, path, other))
    }

    /// For how long a path has been failing a route: the age of its fault if it is `Up`, and otherwise that of its verdict.
    pub fn failing_for_ms(&self, route: &RouteId, path: &PathId) -> Option<u64> {
        let judged = self.paths.get(path)?;
        match judged.verdict {
            Verdict::Up => self.groups.fault(route, path).map(|fault| fault.for_ms),
            Verdict::Down | Verdict::Unknown => Some(judged.for_ms),
        }
    }

    /// Whether the path is `Up`, or stands by.
    pub fn can_take(&self, path: &PathId) -> bool {
        self.viability(path).can_take()
    }

    /// Whether a route may come to this path by a rescue, or on its way back. Its gateway may be drained. Its node may be silent, unless it
    /// must open the tunnel of an address.
    pub(crate) fn is_usable(&self, state: &ClusterState, route: &Route, id: &PathId) -> bool {
        let gateway = state.policy.path(id).and_then(|path| path.gateway.as_ref());
        let may_carry = if route.address().is_some() { self.can_take(id) } else { self.may_work(id) };
        route.paths.contains(id) && may_carry && !gateway.is_some_and(|it| state.is_blocked(it))
    }

    /// The routes whose own probe is still lost, and was no better on another path.
    pub fn lost_anyway(&self) -> impl Iterator<Item = &RouteId> {
        self.paths.values().flat_map(|path| &path.assessed.lost_anyway)
    }

    /// Whether a route stays on a path whose node is silent, because a move would part it from its return traffic.
    pub(crate) fn keeps_return_traffic(&self, route: &RouteId, path: &PathId) -> bool {
        let judged = self.paths.get(path).filter(|judged| judged.verdict == Verdict::Unknown);
        judged.is_some_and(|judged| {
            judged.assessed.keeps_return_traffic.contains(route) && judged.assessed.carries != Some(false)
        })
    }

    /// Whether the site replies to a route through `other`, and not through the path that it uses. Until probes show that, a site
    /// that nothing keeps from that path is taken to do so if no replies come where the route is.
    pub(crate) fn is_answered_through(&self, route: &RouteId, other: &Path, used: &PathId) -> bool {
        match self.replies(route, &other.id) {
            Some(Replies::OfRouter | Replies::OfHost) => true,
            Some(Replies::Partial) => self.replies(route, used) == Some(Replies::Missing),
            Some(Replies::Missing | Replies::Relayed) => false,
            None => {
                (self.groups.is_untold(route) || other.gateway.is_none()) && self.lacks_replies(route, used)
            }
        }
    }

    /// Whether the site has not followed a route, and still replies through `other`.
    ///
    /// A session proves no more than that a router hears the signal: its filters may drop it, or its routes may not depend on it. So a
    /// signalled site is measured too, after its time to follow.
    pub(crate) fn has_site_stayed(&self, route: &RouteId, other: &Path, at: &Assignment, now: LogMs) -> bool {
        match self.groups.site(route) {
            None | Some(Site::BehindNat) => false,
            Some(Site::Untold) => self.is_answered_through(route, other, &at.path),
            Some(Site::FollowsRoute | Site::FollowsGroup) => {
                let settled_ms = now.since_ms(at.called()).saturating_sub(SITE_FOLLOWS_MS);
                self.has_replied_within(route, &other.id, settled_ms) && self.lacks_replies(route, &at.path)
            }
        }
    }

    fn has_replied_within(&self, route: &RouteId, path: &PathId, within_ms: u64) -> bool {
        let answered = self.paths.get(path).and_then(|judged| judged.assessed.answered.get(route));
        answered.is_some_and(|answered| {
            matches!(answered.replies, Replies::OfRouter | Replies::OfHost) && answered.age_ms < within_ms
        })
    }

    fn replies(&self, route: &RouteId, path: &PathId) -> Option<Replies> {
        self.paths.get(path)?.assessed.replies(route)
    }

    /// Whether the probes or the users of a route get no replies on the path that it uses.
    pub(crate) fn lacks_replies(&self, route: &RouteId, used: &PathId) -> bool {
        let users = self.paths.get(used).and_then(|judged| judged.assessed.connections.get(route));
        self.replies(route, used) == Some(Replies::Missing)
            || users
                .is_some_and(|users| users.lack_return_traffic || users.has_losses && !users.has_newer_reply)
    }

    /// Whether the path is `Up` or `Unknown`.
    pub(crate) fn may_work(&self, path: &PathId) -> bool {
        self.path_verdict(path).is_some_and(|verdict| verdict != Verdict::Down)
    }
}

/// The status of a requested restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// It begins now.
    Now,
    /// It begins automatically when this is over.
    Waits(String),
    /// It can't begin until a person changes something.
    Blocked(String),
}
