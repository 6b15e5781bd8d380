//! Selects the path of a route. The rules are applied in a fixed order.

use super::{Choice, Plan, Situation};
use crate::assessment::{Assessment, Fault, Place, Proof, Source, Suspicion};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::follow::Preference;
use crate::forwarded::{Loss, loss_of};
use crate::ids::PathId;
use crate::planted::{Bug, planted};
use crate::policy::{Path, Route};
use crate::return_path;
use crate::state::{Assignment, ClusterState};
use crate::time::HumanMs;
use crate::verdict::bgp::{BgpState, BgpStatus};
use crate::verdict::{self, Freshness, Grade, Judgement, Viability};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// A path is back when it has been `Up` for this long.
const BACK_MS: u64 = 1_500;

/// Within this time after a move, its trial is over, and a load that it has brought has made the new line bad.
const LOAD_SHOWS_MS: u64 = 15_000;

/// One of the route's paths.
struct Candidate<'a> {
    path: &'a Path,
    judgement: &'a Judgement,
    /// Its place in the route's order of preference. The path that the followed cluster uses comes first.
    rank: usize,
    /// Its gateway is being stopped and started.
    blocked: bool,
    drained: bool,
    /// Traffic has lately stopped on it.
    avoided: bool,
    /// Its BGP session is not established, and that of another path is. The answers could not follow the route here.
    lacks_bgp: bool,
    /// What probes have found against it.
    fault: Option<&'a Fault>,
}

impl Candidate<'_> {
    fn loss(&self) -> Option<Loss> {
        self.fault.map(|fault| fault.loss)
    }

    /// Whether a route may come here although nothing forces it to.
    fn is_open(&self) -> bool {
        self.judgement.viability.can_take()
            && !self.blocked
            && !self.drained
            && !self.avoided
            && !self.lacks_bgp
            && !self.judgement.assessed.is_pending()
    }

    /// Whether a route has nothing to gain by leaving it.
    fn is_flawless(&self) -> bool {
        let Judgement { verdict, grade, caveat, .. } = self.judgement;
        *verdict == Verdict::Up && *grade != Grade::Bad && caveat.is_none()
    }
}

pub(super) struct Chooser<'a> {
    situation: &'a Situation<'a>,
    plan: &'a Plan,
    route: &'a Route,
    options: Vec<Candidate<'a>>,
    /// The path that matches the one that the followed cluster uses.
    followed: Option<(&'a PathId, &'a Preference)>,
}

impl<'a> Chooser<'a> {
    pub fn new(situation: &'a Situation<'a>, plan: &'a Plan, route: &'a Route) -> Self {
        let state = situation.state;
        let followed = state.preferred_path(route).map(|(path, preference)| (&path.id, preference));
        let bgp = |id: &PathId| Some(BgpStatus::of(&state.policy, situation.evidence, id)?.state);
        let site_has_bgp =
            route.paths.iter().any(|id| bgp(id) == Some(BgpState::Established) && plan.is_up(id));
        let is_worse = |id: &PathId| {
            let assignment = state.assignments.get(&route.id);
            assignment
                .is_some_and(|present| plan.fault_beyond(&state.policy, route, id, &present.path).is_some())
        };
        let option = |(rank, id): (usize, &PathId)| {
            let path = state.policy.path(id)?;
            let gateway = path.gateway.as_ref();
            Some(Candidate {
                path,
                judgement: plan.paths.get(id)?,
                rank: if followed.is_some_and(|(followed, _)| followed == id) { 0 } else { rank + 1 },
                blocked: gateway.is_some_and(|gateway| state.is_blocked(gateway)),
                drained: gateway.is_some_and(|gateway| state.is_drained(gateway)),
                avoided: state.is_held_down(id, situation.now) || is_worse(id),
                fault: plan.paths.get(id)?.assessed.against(&state.policy, route),
                lacks_bgp: site_has_bgp && matches!(bgp(id), Some(BgpState::Lost | BgpState::SiteWithdrawn)),
            })
        };
        let options = route.paths.iter().enumerate().filter_map(option).collect();
        Self { situation, plan, route, options, followed }
    }

    /// The path that an operator has requested.
    fn asked(&self) -> Option<(&PathId, Cause)> {
        self.situation.state.requested_paths(&self.route.id).next()
    }

    /// The best of the paths that suit: by its viability, and then by what people want. A gateway that is being restarted, is avoided or is
    /// drained comes after all others that are as good. The way of the answers counts more than a good line: a firewall may drop them all,
    /// and only a trial can take that back.
    fn best(&self, mut suits: impl FnMut(&Candidate<'a>) -> bool) -> Option<&Candidate<'a>> {
        let asked = self.asked().map(|(path, _)| path);
        let allowed =
            self.options.iter().filter(|it| may_use(self.situation, self.plan, self.route, it.path).is_ok());
        allowed.filter(|it| suits(it)).min_by_key(|it| {
            let Judgement { viability, grade, caveat, .. } = it.judgement;
            let line = (Reverse(grade), caveat);
            (
                Reverse(viability),
                it.loss(),
                it.blocked,
                it.avoided,
                it.drained,
                Some(&it.path.id) != asked,
                self.rivals_for_answers(it),
                line,
                it.rank,
            )
        })
    }

    /// Through how many other paths the site would rather answer, if the route used this one. A followed cluster decides that itself.
    fn rivals_for_answers(&self, to: &Candidate<'a>) -> usize {
        let policy = &self.situation.state.policy;
        if self.followed.is_some() || !return_path::shares_way_back(policy, self.route) {
            return 0;
        }

        let keeps_answers =
            |id: &PathId| self.plan.kept_homes.contains(id) || return_path::can_tell(policy, id).is_err();
        let preferred = return_path::preferred_to(self.route, &to.path.id);
        preferred.iter().filter(|id| self.plan.is_up(id) && keeps_answers(id)).count()
    }

    /// The path for a route that is on none of its paths.
    pub fn first(&self) -> Option<(PathId, Vec<String>)> {
        let best = self.best(|it| it.judgement.verdict != Verdict::Down)?;
        Some((best.path.id.clone(), says(best)))
    }

    pub fn choose(&self, current: &PathId) -> Choice {
        let Some(here) = self.option(current) else {
            return self.first().map_or_else(
                || Choice::Stay(vec!["no path is Up or Unknown".to_owned()]),
                |(to, reasons)| Choice::Move { to, cause: Cause::PolicyChange, reasons },
            );
        };
        let (trials, id, mut why) = (&self.plan.trials, &self.route.id, Vec::new());
        let choice = match here.judgement.verdict {
            Verdict::Down => self.leave(here, &mut why),
            Verdict::Up | Verdict::Unknown if self.has_just_rolled_back() => self.leave(here, &mut why),
            Verdict::Up | Verdict::Unknown => (trials.ways_back.get(id).cloned())
                .or_else(|| self.leave_fault(here, &mut why))
                .or_else(|| self.undo_unknown_grace(here))
                .or_else(|| self.follow_operator(here, &mut why))
                .or_else(|| self.drain(here, &mut why))
                .or_else(|| self.rescue(here))
                .or_else(|| self.follow(here, &mut why))
                .or_else(|| self.leave(here, &mut why))
                .or_else(|| self.improve(here, &mut why)),
        };
        choice.unwrap_or(Choice::Stay(why))
    }

    /// A route's traffic must show again before its next trial, or nothing could decide that.
    fn has_just_rolled_back(&self) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let assignment = state.assignments.get(&self.route.id).filter(|_| self.route.address().is_none());
        assignment.is_some_and(|it| it.recovers(now))
    }

    /// The moves that nobody waits for. They begin no trial before the last one has ended.
    fn improve(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let choice = self.leave_bad_line(here, why).or_else(|| self.fail_back(here, why));
        let trial = self.situation.state.assignments.get(&self.route.id).and_then(|it| it.open_trial());
        let is_decided_soon = trial
            .is_some_and(|it| it.arrived.is_some() && (it.has_evidence() || it.is_rescue()))
            || self.plan.trials.awaited.contains(&self.route.id);
        choice.filter(|_| !is_decided_soon)
    }

    fn option(&self, path: &PathId) -> Option<&Candidate<'a>> {
        self.options.iter().find(|option| option.path.id == *path)
    }

    /// The move that is needed if the route is on this path, whoever has put it there and whatever operators want.
    pub fn must_leave(&self, path: &PathId) -> Option<Choice> {
        self.leave(self.option(path)?, &mut Vec::new())
    }

    /// A route leaves a path for any with a better viability: a `Down` one at once, an `Unknown` one after `unknown_grace`. No wait, drain or
    /// earlier failure delays this: the second failover must be as fast as the first. Only a path that may have the same fault is
    /// no refuge for a moment.
    fn leave(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let Situation { state, evidence, .. } = *self.situation;
        let (id, is_down) = (&here.path.id, here.judgement.verdict == Verdict::Down);
        if is_down && planted(Bug::HeldDown) && self.moved_lately() {
            return None;
        }
        if self.plan.keeps_return_traffic(&self.route.id, id) {
            why.push(format!("{id} is Unknown, but its return traffic still takes it"));
            return None;
        }

        let mut undecided = Vec::new();
        let to = self.best(|it| match it.judgement.viability {
            viability if viability <= here.judgement.viability || viability == Viability::Opening => false,
            _ if self.is_known_to_be_worse(it, here) => false,
            Viability::Failing => !planted(Bug::DeadIsNoWorse),
            Viability::Unsure if self.could_not_open(it, here) => false,
            Viability::Unsure => {
                let because = verdict::undecided(&state.policy, evidence, it.path);
                undecided.extend(because.iter().map(|because| format!("not {} yet: {because}", it.path.id)));
                because.is_none()
            }
            _ => {
                let because = self.plan.wait_before_leaving(id, it.judgement);
                undecided.extend(because.map(|because| format!("not {} yet: {because}", it.path.id)));
                because.is_none()
            }
        });
        let grace_ms = state.policy.timing.unknown_grace_ms;
        match to {
            None if is_down && undecided.is_empty() => {
                why.push(format!("{id} is Down, and {}", self.others(here)))
            }
            None if is_down => {
                why.push(format!("{id} is Down, and no other is known to be better"));
                why.extend(undecided);
            }
            None => {}
            Some(to) if !is_down && here.judgement.for_ms < grace_ms => {
                let (since, grace) = (HumanMs(here.judgement.for_ms), HumanMs(grace_ms));
                let (to, held) = (&to.path.id, self.situation.blocker_of(&self.route.id).is_some());
                let moves = if held { "would move" } else { "moves" };
                why.push(format!(
                    "{id} has been Unknown for {since}; the route {moves} to {to} after {grace}"
                ));
            }
            Some(to) => {
                let cause = if is_down { Cause::Failover } else { Cause::UnknownGrace };
                let reasons = says(here).into_iter().chain(says(to)).collect();
                return Some(Choice::Move { to: to.path.id.clone(), cause, reasons });
            }
        }
        None
    }

    /// The silence of a node proves no failure. So the move that it has caused is rolled back as soon as the evidence speaks against it.
    fn undo_unknown_grace(&self, here: &Candidate<'a>) -> Option<Choice> {
        let Situation { state, now, .. } = *self.situation;
        let assignment = state.assignments.get(&self.route.id)?;
        let home = self.option(self.route.paths.first()?)?;

        let arrived_ms = now.since_ms(assignment.called());
        let is_undone = assignment.cause == Some(Cause::UnknownGrace)
            && self.plan.has_left_its_return_traffic(
                &self.route.id,
                &home.path.id,
                &here.path.id,
                arrived_ms,
            );
        let may_return =
            !home.drained && !home.blocked && !self.is_held(here) && !planted(Bug::UnknownGraceKept);
        (is_undone && may_return).then(|| Choice::Move {
            to: home.path.id.clone(),
            cause: Cause::TakenBack,
            reasons: vec![format!("its return traffic has not followed to {}", here.path.id)],
        })
    }

    /// A route fails over from a path that loses probes to one that loses less.
    fn leave_fault(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let fault = here.fault?;
        let is_better = |to: &Candidate<'a>| {
            (to.judgement.verdict == Verdict::Up || self.is_last_resort(to, fault))
                && !to.judgement.assessed.is_pending()
                && to.loss() < here.loss()
                && (fault.source != Source::LinkPings || self.risks_nothing(here, to))
                && self
                    .plan
                    .fault_beyond(&self.situation.state.policy, self.route, &to.path.id, &here.path.id)
                    .is_none()
        };
        let is_proved = |to: &Candidate<'a>| {
            self.plan.assessment(&self.route.id, &to.path.id).is_some_and(Assessment::reaches_host)
        };

        let worth_a_try =
            || self.best(|to| is_better(to) && (!to.avoided || self.may_try_held_path(fault, to)));

        let Some(to) = self.best(|to| is_better(to) && is_proved(to)).or_else(worth_a_try) else {
            why.push(format!("{fault}, but no other path is known to be better"));
            return None;
        };
        let reasons = std::iter::once(fault.to_string()).chain(says(to)).collect();
        Some(Choice::Move { to: to.path.id.clone(), cause: Cause::Failover, reasons })
    }

    /// A route that loses everything takes a path whose node is only silent, as it does when its own is `Down`.
    fn is_last_resort(&self, to: &Candidate<'a>, fault: &Fault) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        fault.loss == Loss::Everything
            && matches!(fault.source, Source::ForwardedProbe { .. })
            && to.judgement.viability == Viability::Unsure
            && verdict::undecided(&state.policy, evidence, to.path).is_none()
            && !planted(Bug::SilentStandbyUnused)
    }

    /// A held path may lose the replies again as soon as it is used. So a route goes there only if it has not lost as much there, and ends on
    /// the best of its paths. One that loses everything also tries once in each outage, or always if its gateway forwards none of it.
    fn may_try_held_path(&self, fault: &Fault, to: &Candidate<'a>) -> bool {
        let Situation { state, evidence, now, .. } = *self.situation;
        let Some(assignment) = state.assignments.get(&self.route.id) else { return false };

        let lost_here = loss_of(state, evidence, self.route, &fault.path).min(Some(fault.loss));
        let lost_there = assignment.losses.get(&to.path.id).copied();
        let is_new = fault.began_after_arrival(now.since_ms(assignment.called()));

        match lost_there {
            _ if fault.loss == Loss::Everything && (is_new || fault.place == Place::Outbound) => true,
            _ if planted(Bug::WorseStandbyKept) => false,
            None => is_new || lost_here.is_some(),
            Some(_) => lost_there < lost_here,
        }
    }

    /// The gateway may drop only the pings. Then a move must not part the packets from their return traffic.
    fn risks_nothing(&self, here: &Candidate<'a>, to: &Candidate<'a>) -> bool {
        let policy = &self.situation.state.policy;
        let keeps_answers = return_path::has_way_back(policy, self.route)
            && return_path::preferred_to(self.route, &to.path.id).contains(&here.path.id)
            && return_path::can_tell(policy, &here.path.id).is_err();
        let drops_users =
            here.judgement.assessed.connections.values().any(|connections| connections.dropped.is_some());

        !keeps_answers || drops_users && !planted(Bug::OneWayIgnored)
    }

    /// The failover from a suspected path. It is a trial, because the probed host may be dead.
    fn rescue(&self, here: &Candidate<'a>) -> Option<Choice> {
        let state = self.situation.state;
        let from = &here.path.id;
        let is_usable =
            |to: &&Candidate<'a>| to.path.id != *from && self.plan.is_usable(state, self.route, &to.path.id);

        let (to, why) = match here.judgement.assessed.suspicions.get(&self.route.id)? {
            Suspicion::Neighbour { route, to } => {
                let to = self.option(to).filter(|to| is_usable(to) && self.plan.is_up(&to.path.id))?;
                (to, format!("the traffic of {route} has stopped on {from}"))
            }
            Suspicion::OwnProbe { probe, for_ms, is_repeated } => {
                // Nothing can test the standby of an address. And a dead host is no reason to use a gateway on which somebody works.
                let suits = |to: &&Candidate<'a>| {
                    (self.route.address().is_some() || to.judgement.is_sound())
                        && to.fault.is_none()
                        && !(*is_repeated && to.drained)
                };
                let others = self.options.iter().filter(is_usable).filter(suits);
                let to = others.min_by_key(|to| (state.black_hole(&to.path.id).is_some(), to.drained))?;
                (to, format!("{from} is Up, but probe {probe} has had no answer for {}", HumanMs(*for_ms)))
            }
        };
        Some(Choice::Move { to: to.path.id.clone(), cause: Cause::Rescue, reasons: vec![why] })
    }

    /// A path whose node is only silent probably carries traffic. One on which traffic has stopped probably does not, unless the
    /// site now answers through it.
    fn is_known_to_be_worse(&self, to: &Candidate<'a>, here: &Candidate<'a>) -> bool {
        let has_return_traffic = matches!(
            self.plan.assessment(&self.route.id, &to.path.id),
            Some(Assessment::Passes(Proof {
                reaches_host: true,
                in_use_age_ms: None,
                returns_through: None
            }))
        );
        let is_worse = match here.judgement.assessed.carries {
            Some(carries) => carries && self.situation.state.is_distrusted(to.path),
            None => to.avoided && !has_return_traffic,
        };
        (is_worse || to.fault.is_some()) && here.judgement.verdict == Verdict::Unknown
    }

    /// Only its node opens the tunnel of a gateway that gets an address. So the address stays with one that lives, and may get answers again.
    fn could_not_open(&self, to: &Candidate<'a>, here: &Candidate<'a>) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        let gateway = to.path.gateway.as_ref().and_then(|id| state.policy.gateway(id));
        let is_silent = gateway
            .is_some_and(|it| verdict::freshness(&state.policy, evidence, it.node) != Freshness::Fresh);
        self.route.address().is_some() && is_silent && here.judgement.viability != Viability::Dead
    }

    /// What the other paths are, if none is a refuge.
    fn others(&self, here: &Candidate<'a>) -> String {
        let mut others = self.options.iter().filter(|it| it.path.id != here.path.id);
        match others.find(|it| it.blocked && it.judgement.verdict != Verdict::Down) {
            Some(blocked) => format!("the gateway of {} is being stopped and started", blocked.path.id),
            None => "so is every other path".to_owned(),
        }
    }

    /// Whether the route has moved within its wait for failback. Only a planted bug asks this.
    fn moved_lately(&self) -> bool {
        let Situation { state, now, .. } = self.situation;
        let last = state.assignments.get(&self.route.id).and_then(|assignment| assignment.moves.back());
        last.is_some_and(|at| {
            now.since_ms(*at) < state.policy.timing.failback_wait_ms(state.flaps(&self.route.id, *now))
        })
    }

    fn follow_operator(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let (asked, cause) = self.asked()?;
        if *asked == here.path.id {
            why.push(format!("an operator put it here ({cause})"));
            return None;
        }
        let to = self.option(asked)?;
        if to.drained {
            why.push(format!("{asked}, which an operator asked for ({cause}), is on a drained gateway"));
            return None;
        }
        if to.avoided {
            why.push(format!("traffic has lately stopped on {asked}, which an operator asked for ({cause})"));
            return None;
        }
        if to.lacks_bgp && to.judgement.verdict == Verdict::Up {
            why.push(format!("{asked}, which an operator asked for ({cause}), has no BGP session"));
            return None;
        }
        if !to.is_open() {
            why.push(format!("{asked}, which an operator asked for ({cause}), is {}", to.judgement.verdict));
            return None;
        }
        // After a failover, a return to the pinned path waits like every failback. A new pin does not wait.
        let wait_ms = self.wait_ms(to);
        if cause == Cause::Pin && self.failed_over() {
            if self.recovered_ms(to) < wait_ms {
                let since = HumanMs(self.recovered_ms(to));
                why.push(format!("{asked} is pinned, but has been Up for only {since}"));
                return None;
            }
            if let Some(blocked) = self.warned(to, wait_ms) {
                why.push(format!("{asked} is pinned, but the route can't return there yet: {blocked}"));
                return None;
            }
        }
        let mut reasons = vec![format!("an operator asked for {asked}")];
        reasons.extend(says(to));
        Some(Choice::Move { to: asked.clone(), cause, reasons })
    }

    /// Whether the route is on this path because another one failed.
    fn failed_over(&self) -> bool {
        self.situation
            .state
            .assignments
            .get(&self.route.id)
            .is_some_and(|assignment| matches!(assignment.cause, Some(Cause::Failover | Cause::UnknownGrace)))
    }

    /// When the followed cluster changes its path, this route follows at once, unless an operator or its own probes prevent it.
    fn follow(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let (followed, preference) = self.followed?;
        if *followed == here.path.id {
            why.push(format!("it follows: {}", preference.words()));
            return None;
        }
        let held = self.asked().is_some_and(|(asked, _)| *asked == here.path.id);
        let to = self.option(followed).filter(|_| !held)?;
        if !to.is_open() {
            why.push(format!("it does not follow to {followed}: {}", preference.words()));
            return None;
        }
        // The route left this path because its own probes failed. As long as the followed cluster has not selected a path again,
        // the route returns by failback.
        let assigned = self.situation.state.assignments.get(&self.route.id)?;
        if self.failed_over() && preference.noted < assigned.index {
            return None;
        }
        let mut reasons = vec![format!("it follows: {}", preference.words())];
        reasons.extend(says(to));
        Some(Choice::Move { to: followed.clone(), cause: Cause::Follow, reasons })
    }

    fn why_none_is_open(&self, here: &Candidate<'a>) -> String {
        let others = || self.options.iter().filter(|other| other.path.id != here.path.id);
        if let Some(avoided) = others().find(|other| other.avoided) {
            return format!("traffic has lately stopped on {}", avoided.path.id);
        }
        match others().find(|other| other.lacks_bgp && other.judgement.verdict == Verdict::Up) {
            Some(other) => format!("{} has no BGP session", other.path.id),
            None => "no other path is Up".to_owned(),
        }
    }

    fn drain(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let gateway = here.path.gateway.as_ref()?;
        let request = self.situation.state.request_to_avoid(gateway)?;
        let Some(to) = self.best(Candidate::is_open) else {
            why.push(format!("its gateway is drained, but {}", self.why_none_is_open(here)));
            return None;
        };
        let mut reasons = vec![request.say(gateway, self.situation.now)];
        reasons.extend(says(to));
        Some(Choice::Move { to: to.path.id.clone(), cause: Cause::Drain, reasons })
    }

    /// An operator's switchover counts even if a pin to another path, which does not work, takes precedence.
    fn is_held(&self, here: &Candidate<'a>) -> bool {
        self.situation.state.requested_paths(&self.route.id).any(|(path, _)| *path == here.path.id)
    }

    /// Traffic still flows on a degraded link. So the route leaves it only for one that is measured to be better, and if nobody wants it here.
    fn leave_bad_line(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        let flaw = here.judgement.why_bad()?;
        why.push(flaw.clone());
        let is_followed = self.followed.is_some_and(|(followed, _)| *followed == here.path.id);
        if self.route.address().is_some() || self.is_held(here) || is_followed {
            return None;
        }

        let only_returns = self.has_brought_its_load(here);
        if only_returns {
            why.push(
                "the link that it has just left was only congested, and a third one would be, too".to_owned(),
            );
        }

        let Situation { state, evidence, .. } = *self.situation;
        let is_better = |it: &Candidate<'a>| {
            verdict::line::is_clearly_better(&state.policy, evidence, it.path, here.path)
        };
        let suits = |it: &Candidate<'a>| {
            it.path.id != here.path.id && it.is_open() && (!only_returns || it.rank < here.rank)
        };
        let Some(to) = self.best(|it| suits(it) && is_better(it)) else {
            why.push("no other path that may take it is clearly better".to_owned());
            why.extend(
                self.options.iter().filter_map(|other| Some(other.judgement.caveat?.say(&other.path.id))),
            );
            return None;
        };
        let better = format!("{} is clearly better", to.path.id);
        let reasons = [flaw.clone(), better].into_iter().chain(says(to));
        Some(Choice::Move { to: to.path.id.clone(), cause: Cause::BadLine, reasons: reasons.collect() })
    }

    /// Whether the route has just left a line that it prefers, and that line is good without it. Only a line that was full recovers so soon.
    fn has_brought_its_load(&self, here: &Candidate<'a>) -> bool {
        let Situation { state, now, .. } = *self.situation;
        let has_just_left = state.assignments.get(&self.route.id).is_some_and(|last| {
            last.cause == Some(Cause::BadLine) && now.since_ms(last.since) < LOAD_SHOWS_MS
        });
        let mut preferred = self.options.iter().filter(|option| option.rank < here.rank);
        has_just_left
            && preferred.any(|it| it.judgement.verdict == Verdict::Up && it.judgement.grade == Grade::Good)
    }

    fn wait_ms(&self, to: &Candidate<'a>) -> u64 {
        self.situation.state.failback_wait_ms(&to.path.id, self.situation.now)
    }

    /// For how long a path has been `Up` again. After a failover its gateway holds the BFD session down, which then says nothing. On a long
    /// line the pings notice the fault only later, so they would say that there was none. Nor do they notice one of forwarding.
    fn recovered_ms(&self, to: &Candidate<'a>) -> u64 {
        let Situation { state, now, .. } = *self.situation;
        let failover =
            state.assignments.get(&self.route.id).filter(|last| last.cause == Some(Cause::Failover));

        let may_have_stayed_up = return_path::can_tell(&state.policy, &to.path.id).is_ok()
            || self.plan.assessment(&self.route.id, &to.path.id).is_some();
        match failover {
            Some(failover) if may_have_stayed_up => to.judgement.for_ms.min(now.since_ms(failover.since)),
            _ => to.judgement.for_ms,
        }
    }

    /// Whether other routes have sat out the fault on this path. The site then answers through it, and a wait would only keep the route
    /// apart from its return traffic.
    fn waits_in_vain(&self, to: &Candidate<'a>) -> bool {
        let state = self.situation.state;
        self.failed_over()
            && self.plan.kept_homes.contains(&to.path.id)
            && return_path::shares_way_back(&state.policy, self.route)
            && return_path::can_tell(&state.policy, &to.path.id).is_ok()
    }

    fn fail_back(&self, here: &Candidate<'a>, why: &mut Vec<String>) -> Option<Choice> {
        if self.route.address().is_some() {
            why.push("an address stays where it works, because each move interrupts its traffic".to_owned());
            return None;
        }
        if self.is_held(here) {
            return None;
        }
        for to in self.options.iter().filter(|option| option.rank < here.rank) {
            let id = &to.path.id;
            let longest_ms = if self.waits_in_vain(to) { BACK_MS } else { u64::MAX };
            let wait_ms = self.wait_ms(to).min(longest_ms);
            if to.blocked {
                why.push(format!("not {id}: its gateway is being stopped and started"));
            } else if to.drained {
                why.push(format!("not {id}: its gateway is drained"));
            } else if self.situation.state.policy.manual_failback {
                why.push(format!("not {id}: the policy has `failback = false`"));
            } else if let Some(fault) = to.fault.filter(|_| to.avoided) {
                why.push(format!("not {id}: {fault}"));
            } else if to.judgement.assessed.is_pending() {
                why.push(format!("not {id} yet: its probes have no result"));
            } else if to.avoided {
                why.push(format!("not {id} yet: traffic has lately stopped on it"));
            } else if to.judgement.verdict != Verdict::Up {
                let because = to.judgement.reasons.join("; ");
                why.push(format!("not {id}: it is {} ({because})", to.judgement.verdict));
            } else if self.recovered_ms(to) < wait_ms {
                let (since, wait) = (HumanMs(self.recovered_ms(to)), HumanMs(wait_ms));
                why.push(format!("not {id} yet: it has been Up for {since}, and must be for {wait}"));
            } else if let Some(blocked) = self.warned(to, wait_ms) {
                why.push(format!("not {id} yet: {blocked}"));
            } else if let Some(caveat) = to.judgement.caveat.filter(|_| here.is_flawless()) {
                why.push(format!("not {id} yet: {}", caveat.say(id)));
            } else {
                let mut reasons =
                    vec![format!("{id} is preferred, and has been Up for more than {}", HumanMs(wait_ms))];
                reasons.extend(says(to));
                return Some(Choice::Move { to: id.clone(), cause: Cause::Failback, reasons });
            }
        }
        None
    }

    fn warned(&self, to: &Candidate<'a>, wait_ms: u64) -> Option<String> {
        // The probes of a standby say nothing.
        let Situation { state, evidence, .. } = self.situation;
        verdict::failback_blocked(&state.policy, evidence, to.path, wait_ms)
            .filter(|_| to.judgement.verdict == Verdict::Up)
    }
}

/// The paths on which a route is at home that could have left, and that no operator holds.
pub(super) fn kept_homes(state: &ClusterState) -> BTreeSet<PathId> {
    let at_home = free_routes(state)
        .filter(|(route, assignment)| route.paths.len() > 1 && route.paths.first() == Some(&assignment.path));
    let homes: BTreeSet<&PathId> = at_home.map(|(_, assignment)| &assignment.path).collect();
    homes.into_iter().cloned().collect()
}

/// The routes for which nobody has requested a path.
fn free_routes(state: &ClusterState) -> impl Iterator<Item = (&Route, &Assignment)> {
    let free = state.policy.routes.iter().filter(|route| state.requested_paths(&route.id).next().is_none());
    free.filter_map(|route| Some((route, state.assignments.get(&route.id)?)))
}

/// Whether any call may point the route at this path. A path that is `Down`, and a gateway that is being stopped and started, are used only
/// if there is nothing better.
pub(super) fn may_use(
    situation: &Situation<'_>,
    plan: &Plan,
    route: &Route,
    to: &Path,
) -> Result<(), String> {
    let state = situation.state;
    let blocked = |path: &'_ Path| path.gateway.as_ref().is_some_and(|gateway| state.is_blocked(gateway));
    let any_open = |is: fn(&Plan, &PathId) -> bool| {
        route
            .paths
            .iter()
            .filter_map(|id| state.policy.path(id))
            .any(|path| is(plan, &path.id) && !blocked(path))
    };
    if blocked(to) {
        let is_up = to
            .gateway
            .as_ref()
            .filter(|id| !state.is_about_to_stop(id))
            .and_then(|id| plan.gateways.get(id))
            .is_some_and(|it| it.verdict == Verdict::Up);
        let is_last = state.policy.moves_with(route).is_some() || !any_open(Plan::can_take);
        if !(is_up && is_last) {
            return Err(format!("the gateway of {} is being stopped and started", to.id));
        }
    }
    if !plan.may_work(&to.id) && any_open(Plan::may_work) {
        return Err(format!("{} is Down, and another path is not", to.id));
    }
    Ok(())
}

/// A path's verdict and its reasons.
fn says(option: &Candidate<'_>) -> Vec<String> {
    let head = format!("{} is {}", option.path.id, option.judgement.verdict);
    std::iter::once(head).chain(option.judgement.reasons.iter().cloned()).collect()
}
