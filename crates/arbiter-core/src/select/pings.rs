//! The signal for routers that only ping: which gateways withhold their replies, and whether the site has followed.
//!
//! Such a router needs seconds, so the signal comes before a planned move. It ends with its reason, and the routes then return with the
//! replies. Each node decides on the reports that it has itself, so a gateway needs no majority to end it.

use super::signal::{Signals, Standing};
use crate::assessment::{Assessment, Fault, Place, Replies, Source};
use crate::evidence::Verdict;
use crate::forwarded::Loss;
use crate::ids::PathId;
use crate::plan::{Act, Situation};
use crate::policy::Route;
use crate::return_path::{is_signalled_by_pings, preferred_to};
use crate::site_signal::Leaving;
use crate::verdict::{Grade, Judgement, is_path_heard};
use std::collections::BTreeMap;

/// Why the replies should leave a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// Its gateway forwards nothing, so any path that does is better.
    Broken,
    /// Its routes have left, and stay away for now. It could still carry their replies.
    Vacated,
    /// Its routes are to leave after the replies.
    Drained,
}

/// The paths whose routers should get no replies to their pings.
pub(crate) fn withheld(
    situation: &Situation<'_>,
    paths: &BTreeMap<PathId, Judgement>,
) -> BTreeMap<PathId, Leaving> {
    let facts = Facts { situation, paths };
    let Situation { state, evidence, .. } = *situation;

    let only_pings = |path: &&PathId| is_signalled_by_pings(state, evidence, path);
    let signalled = paths.keys().filter(only_pings).filter(|path| facts.gives_way(path));
    signalled.map(|path| (path.clone(), facts.leaving(path))).collect()
}

struct Facts<'a> {
    situation: &'a Situation<'a>,
    paths: &'a BTreeMap<PathId, Judgement>,
}

impl<'a> Facts<'a> {
    const fn signals(&self) -> Signals<'a> {
        Signals { state: self.situation.state, paths: self.paths }
    }

    /// The routes that can take a path, each with the path that it uses.
    fn routes_of(&self, path: &PathId) -> impl Iterator<Item = (&'a Route, &'a PathId)> {
        let state = self.situation.state;
        let routes = state.policy.routes.iter().filter(move |route| route.paths.contains(path));
        routes.filter_map(|route| Some((route, &state.assignments.get(&route.id)?.path)))
    }

    /// For how long its gateway has withheld the replies, if it does.
    fn withheld_ms(&self, path: &PathId) -> Option<u64> {
        let Situation { state, evidence, .. } = *self.situation;
        evidence.nodes.get(&state.policy.node_of_path(path)?)?.pings.withheld_ms.get(path).copied()
    }

    fn is_heard(&self, path: &PathId) -> bool {
        is_path_heard(&self.situation.state.policy, self.situation.evidence, path)
    }

    fn can_withhold(&self, path: &PathId) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        let facts = state.policy.node_of_path(path).and_then(|node| evidence.nodes.get(&node));
        self.is_heard(path) && facts.is_some_and(|facts| facts.pings.problem.is_none())
    }

    fn gives_way(&self, path: &PathId) -> bool {
        let has_begun = self.withheld_ms(path).is_some();
        let may_withhold =
            self.can_withhold(path) && (has_begun || !self.situation.state.is_halted_by_operator());
        let Some(reason) = self.reason(path).filter(|_| may_withhold) else { return false };

        let leaving = has_begun.then(|| self.leaving(path));
        self.routes_of(path).all(|(route, used)| {
            let mut refuges =
                route.paths.iter().filter(|other| *other != path && (used == path || used == *other));
            refuges.any(|other| self.is_refuge(other, reason, leaving))
        })
    }

    fn reason(&self, path: &PathId) -> Option<Reason> {
        let Situation { state, now, .. } = *self.situation;
        let judged = self.paths.get(path)?;
        let is_drained = self.signals().standing_while_up(path) == Standing::Drained;
        let users: Vec<&Route> =
            self.routes_of(path).filter(|(_, used)| *used == path).map(|(route, _)| route).collect();

        if users.is_empty() {
            let is_passed_over =
                self.routes_of(path).any(|(route, used)| preferred_to(route, used).contains(path));
            if is_passed_over && (self.signals().standing(path) == Standing::Dead || drops_packets(judged)) {
                return Some(Reason::Broken);
            }
            return (is_drained || is_passed_over && state.is_held_down(path, now))
                .then_some(Reason::Vacated);
        }

        // Routes that can't follow would be parted from their replies.
        let can_move = self.situation.blocker(Act::Move).is_none();
        let loses_all = |route: &&Route| {
            let fault = judged.assessed.routes.get(&route.id).and_then(Assessment::fault);
            fault.is_some_and(|fault| is_in_gateway(fault) && fault.loss == Loss::Everything)
        };
        if self.signals().standing(path) == Standing::Dead || users.iter().all(loses_all) {
            Some(Reason::Broken)
        } else {
            (is_drained && can_move).then_some(Reason::Drained)
        }
    }

    /// Whether a fresh report shows that the replies can take this path. Its probes begin anew with each move, which ends no signal.
    /// `leaving` is `None` before the signal has begun.
    fn is_refuge(&self, path: &PathId, reason: Reason, leaving: Option<Leaving>) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let Some(judged) = self.paths.get(path) else { return false };
        let works = judged.verdict == Verdict::Up && self.is_heard(path) && self.withheld_ms(path).is_none();

        works
            && match reason {
                Reason::Broken => !drops_packets(judged),
                Reason::Vacated => {
                    !drops_packets(judged) && (leaving == Some(Leaving::Awaited) || !fails_users(judged))
                }
                Reason::Drained if state.is_held_down(path, now) => false,
                Reason::Drained if leaving.is_some() => {
                    self.signals().standing(path) == Standing::Works
                        && judged.grade != Grade::Bad
                        && judged.assessed.fault().is_none()
                }
                Reason::Drained => self.signals().takes_planned_work(path),
            }
    }

    fn leaving(&self, path: &PathId) -> Leaving {
        let state = self.situation.state;
        let Some(withheld_ms) = self.withheld_ms(path) else { return Leaving::Awaited };

        // A router moves the replies of all subnets together, so the first probe that shows it stands for all.
        let has_come = |route: &Route, other: &PathId| {
            self.paths.get(other).is_some_and(|Judgement { assessed, .. }| {
                assessed.replies(&route.id) == Some(Replies::OfHost)
                    && assessed.changed_ms.get(&route.id).is_some_and(|changed_ms| *changed_ms <= withheld_ms)
            })
        };
        let mut at_home = self.routes_of(path).filter(|(route, _)| route.paths.first() == Some(path));
        if at_home.any(|(route, _)| route.paths[1..].iter().any(|other| has_come(route, other))) {
            return Leaving::Seen;
        }

        let limit_ms = state.reactions.get(path).and_then(|known| known.leaves_within_ms());
        let is_overdue =
            !state.drills_pings(path) && limit_ms.is_some_and(|limit_ms| withheld_ms >= limit_ms);
        if is_overdue { Leaving::Overdue } else { Leaving::Awaited }
    }
}

fn is_in_gateway(fault: &Fault) -> bool {
    fault.place >= Place::Inbound && fault.source != Source::LinkPings
}

fn drops_packets(judged: &Judgement) -> bool {
    judged.assessed.routes.values().filter_map(Assessment::fault).any(is_in_gateway)
}

/// A probed host that is silent by itself shows no such failure.
fn fails_users(judged: &Judgement) -> bool {
    let assessed = &judged.assessed;
    assessed.fault().is_some_and(|fault| fault.loss == Loss::Everything && fault.place > Place::Site)
        || assessed.connections.keys().any(|route| assessed.wide_silence(route).is_some())
}
