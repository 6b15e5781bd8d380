//! Ranks the paths of one route.

use super::group::{Findings, Group};
use super::rank::{Life, Link, Rank, Request};
use crate::assessment::{Fault, Replies};
use crate::evidence::Verdict;
use crate::ids::PathId;
use crate::plan::{Plan, Situation};
use crate::policy::{Path, Route};
use crate::return_path::{self, Site};
use crate::verdict::Judgement;
use std::cmp::Reverse;

/// One of a route's paths.
pub(super) struct Candidate<'a> {
    pub path: &'a Path,
    pub judgement: &'a Judgement,
    pub findings: &'a Findings,
    /// How the route's probes through this path are answered.
    pub replies: Option<Replies>,
    pub rank: Rank,
}

impl<'a> Candidate<'a> {
    pub const fn id(&self) -> &'a PathId {
        &self.path.id
    }

    /// The worst one of the route's group.
    pub fn fault(&self) -> Option<&'a Fault> {
        self.findings.worst.as_ref().map(|(_, fault)| fault)
    }

    /// Its verdict and the reasons, for people.
    pub fn says(&self) -> impl Iterator<Item = String> {
        let head = format!("{} is {}", self.id(), self.judgement.verdict);
        std::iter::once(head).chain(self.judgement.reasons.iter().cloned())
    }
}

/// A route, with all that its ranks depend on.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    pub situation: &'a Situation<'a>,
    pub plan: &'a Plan,
    pub route: &'a Route,
    pub group: &'a Group,
}

impl<'a> Subject<'a> {
    /// The best first. `current`: where the route is.
    pub fn candidates(&self, current: Option<&PathId>) -> Vec<Candidate<'a>> {
        let paths = self.route.paths.iter().enumerate();
        let mut candidates: Vec<_> =
            paths.filter_map(|(place, id)| self.candidate(place, id, current)).collect();
        candidates.sort_by_key(|candidate| Reverse(candidate.rank));
        candidates
    }

    fn candidate(&self, place: usize, id: &PathId, current: Option<&PathId>) -> Option<Candidate<'a>> {
        let Situation { state, now, .. } = *self.situation;
        let path = state.policy.path(id)?;
        let judgement = self.plan.paths.get(id)?;
        let findings = self.group.findings.get(id)?;
        let replies = judgement.assessed.replies(&self.route.id);

        let gateway = path.gateway.as_ref();
        let is_current = current == Some(id);
        let rank = Rank {
            life: Life::of(judgement.viability),
            damage: Reverse(findings.worst.as_ref().map(|(damage, _)| *damage)),
            is_unsuspected: !(is_current && judgement.assessed.suspicions.contains_key(&self.route.id)),
            is_ready: judgement.verdict == Verdict::Up || judgement.viability.can_take() && !is_current,
            is_available: !gateway.is_some_and(|gateway| state.is_blocked(gateway)),
            is_trusted: !state.is_held_down(id, now),
            is_in_service: !gateway.is_some_and(|gateway| state.is_drained(gateway)),
            request: self.request(id),
            is_followed: state.preferred_path(self.route).is_some_and(|(followed, _)| followed.id == *id),
            rivals: Reverse(if replies.is_some_and(Replies::reach_users) && !self.has_site_left(judgement) {
                0
            } else {
                self.rivals(id, current)
            }),
            link: Link { grade: judgement.grade, has_no_caveat: judgement.caveat.is_none() },
            place: Reverse(place),
        };
        Some(Candidate { path, judgement, findings, replies, rank })
    }

    /// Whether a host has begun to reply through another path since it was last seen to reply through this one.
    fn has_site_left(&self, judged: &Judgement) -> bool {
        let own = judged.assessed.answered.get(&self.route.id).filter(|own| own.replies == Replies::OfHost);
        let mut paths = self.route.paths.iter().filter_map(|id| self.plan.paths.get(id));
        own.is_some_and(|own| paths.any(|other| self.has_site_come(other, own.age_ms)))
    }

    /// Whether a host has begun within this time to reply through a path that was `Up` before.
    pub fn has_site_come(&self, judged: &Judgement, within_ms: u64) -> bool {
        let changed_ms = judged.assessed.changed_ms.get(&self.route.id);
        self.group.site != Site::BehindNat
            && judged.assessed.replies(&self.route.id) == Some(Replies::OfHost)
            && changed_ms.is_some_and(|changed_ms| *changed_ms < within_ms.min(judged.for_ms))
    }

    fn request(&self, id: &PathId) -> Request {
        match self.situation.state.requested_paths(&self.route.id).position(|(asked, _)| asked == id) {
            Some(0) => Request::Asked,
            Some(_) => Request::Outranked,
            None => Request::None,
        }
    }

    /// Through how many working paths the site would rather reply, if the route's group used this one.
    fn rivals(&self, id: &PathId, current: Option<&PathId>) -> usize {
        let policy = &self.situation.state.policy;
        let keeps_replies = |other: &PathId| match self.group.site {
            Site::FollowsRoute | Site::BehindNat => false,
            Site::Untold => true,
            Site::FollowsGroup => {
                let stays_in_use = self.plan.groups.is_kept_home(other) && current != Some(other);
                stays_in_use || return_path::can_tell(policy, other).is_err()
            }
        };

        let preferred = return_path::preferred_to(self.route, id).iter();
        let up = preferred.filter(|other| self.plan.is_up(other));
        up.filter(|other| keeps_replies(other) || self.has_site_stayed(other, id)).count()
    }

    /// Whether the route uses the path `id`, and its site has not heeded the signal to leave the other one.
    fn has_site_stayed(&self, other: &PathId, id: &PathId) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let here = self.assignment().filter(|at| at.path == *id);
        here.zip(state.policy.path(other))
            .is_some_and(|(at, other)| self.plan.has_site_stayed(&self.route.id, other, at, now))
    }
}

/// Whether any call may point the route at this path. A path that is `Down`, and a gateway that is being stopped and started, are used only
/// if there is nothing better.
pub(crate) fn may_use(
    situation: &Situation<'_>,
    plan: &Plan,
    route: &Route,
    to: &Path,
) -> Result<(), String> {
    let state = situation.state;
    let is_blocked = |path: &Path| path.gateway.as_ref().is_some_and(|gateway| state.is_blocked(gateway));
    let mut open = route.paths.iter().filter_map(|id| state.policy.path(id)).filter(|path| !is_blocked(path));

    if is_blocked(to) {
        let running = to.gateway.as_ref().filter(|gateway| !state.is_about_to_stop(gateway));
        let judged = running.and_then(|gateway| plan.gateways.get(gateway));
        let is_up = judged.is_some_and(|gateway| gateway.verdict == Verdict::Up);
        let is_last =
            state.policy.moves_with(route).is_some() || !open.clone().any(|path| plan.can_take(&path.id));
        if !(is_up && is_last) {
            return Err(format!("the gateway of {} is being stopped and started", to.id));
        }
    }

    if !plan.may_work(&to.id) && open.any(|path| plan.may_work(&path.id)) {
        return Err(format!("{} is Down, and another path is not", to.id));
    }
    Ok(())
}
