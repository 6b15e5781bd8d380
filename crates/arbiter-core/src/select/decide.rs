//! Decides whether a route stays, moves, or is rolled back.

use super::candidate::{Candidate, Subject, may_use};
use super::damping::Move;
use super::hold::Hold;
use super::rank::{Criterion, Life, Request};
use crate::assessment::{Assessment, Gap, Suspicion};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::ids::PathId;
use crate::plan::{Choice, Plan, Situation};
use crate::planted::{Bug, planted};
use crate::policy::Route;
use crate::return_path::Site;
use crate::time::HumanMs;
use crate::verdict::route::{SITE_FOLLOWS_MS, is_forwarded};
use std::cmp::Ordering;

pub(crate) struct Decision {
    pub choice: Choice,
    /// If the route stays: the paths that it has a reason to want, each with what keeps it away.
    pub holds: Vec<(PathId, Hold)>,
}

impl From<Choice> for Decision {
    fn from(choice: Choice) -> Self {
        Self { choice, holds: Vec::new() }
    }
}

/// The result of comparing a path with the route's own.
enum Weighed {
    Takes(Criterion, Cause),
    Held(Hold),
    Unwanted,
}

/// The ranked paths of one route.
pub(crate) struct Selector<'a> {
    subject: Subject<'a>,
    current: Option<&'a PathId>,
    /// The best first.
    candidates: Vec<Candidate<'a>>,
}

impl<'a> Selector<'a> {
    /// `None` for a route that is not of the plan's policy.
    pub fn new(
        situation: &'a Situation<'a>,
        plan: &'a Plan,
        route: &'a Route,
        current: Option<&'a PathId>,
    ) -> Option<Self> {
        let subject = Subject { situation, plan, route, group: plan.groups.of_route(&route.id)? };
        Some(Self { subject, current, candidates: subject.candidates(current) })
    }

    /// The path for a route that is on none of its paths, with the reasons.
    pub fn first(&self) -> Option<(PathId, Vec<String>)> {
        let mut living = self.candidates.iter().filter(|to| to.rank.life == Life::Alive && self.may_use(to));
        let best = living.clone().find(|to| to.judgement.verdict == Verdict::Up).or_else(|| living.next())?;
        Some((best.id().clone(), best.says().collect()))
    }

    pub fn decide(&self) -> Decision {
        let Some(here) = self.here() else {
            return Decision::from(match self.first() {
                Some((to, reasons)) => Choice::Move { to, cause: Cause::PolicyChange, reasons },
                None => Choice::Stay(vec!["no path is Up or Unknown".to_owned()]),
            });
        };
        if let Some(rollback) = self.rollback(here) {
            return rollback.into();
        }

        let mut holds = Vec::new();
        for to in self.others(here) {
            match self.weigh(here, to) {
                Weighed::Takes(criterion, cause) => return self.moves(here, to, criterion, cause).into(),
                Weighed::Held(hold) => holds.push((to.id().clone(), hold)),
                Weighed::Unwanted => {}
            }
        }

        let mut why = self.remarks(here, &holds);
        why.extend(holds.iter().map(|(path, hold)| hold.say(path)));
        why.extend(self.say_early_return(here, &holds));
        Decision { choice: Choice::Stay(why), holds }
    }

    /// The move that the route needs because its path is not `Up`, whatever operators want.
    pub fn must_leave(&self) -> Option<Choice> {
        let here = self.here()?;
        self.others(here).find_map(|to| match self.weigh(here, to) {
            Weighed::Takes(criterion @ (Criterion::Life | Criterion::Readiness), cause) => {
                Some(self.moves(here, to, criterion, cause))
            }
            _ => None,
        })
    }

    fn here(&self) -> Option<&Candidate<'a>> {
        self.candidates.iter().find(|candidate| Some(candidate.id()) == self.current)
    }

    fn others<'s>(&'s self, here: &'s Candidate<'a>) -> impl Iterator<Item = &'s Candidate<'a>> {
        self.candidates.iter().filter(move |candidate| candidate.id() != here.id())
    }

    fn may_use(&self, to: &Candidate<'a>) -> bool {
        let Subject { situation, plan, route, .. } = self.subject;
        may_use(situation, plan, route, to.path).is_ok()
    }

    /// A path takes the route by the first criterion in which it is better and need not wait, unless it is worse in an earlier one.
    fn weigh(&self, here: &Candidate<'a>, to: &Candidate<'a>) -> Weighed {
        let step = Move { subject: self.subject, candidates: &self.candidates, here, to };
        if !step.is_wanted() {
            return Weighed::Unwanted;
        }

        let mut hold = None;
        for (criterion, order) in to.rank.differences(&here.rank) {
            if order == Ordering::Less {
                let Some(objection) = step.objection(criterion) else { continue };
                hold.get_or_insert(objection);
                break;
            }

            match step.cause(criterion).map(|cause| step.damping(criterion, cause).map(|()| cause)) {
                Some(Ok(cause)) if self.may_use(to) => return Weighed::Takes(criterion, cause),
                Some(Ok(_)) => hold = hold.or(Some(step.why_unusable())),
                Some(Err(waits)) => hold = hold.or(Some(waits)),
                None => {}
            }
            // A route that has to leave makes no planned move.
            if criterion == Criterion::Life {
                break;
            }
        }
        hold.map_or(Weighed::Unwanted, Weighed::Held)
    }

    /// The rollback of a trial that has failed.
    fn rollback(&self, here: &Candidate<'a>) -> Option<Choice> {
        if here.rank.life != Life::Alive || self.subject.has_just_rolled_back() {
            return None;
        }
        let Subject { plan, route, .. } = self.subject;
        plan.trials.ways_back.get(&route.id).cloned().or_else(|| self.undo_for_silent_node(here))
    }

    /// The silence of a node proves no failure. So the move that it has caused is rolled back as soon as the evidence speaks against it. So
    /// is a drain whose signal has ended with its node.
    fn undo_for_silent_node(&self, here: &Candidate<'a>) -> Option<Choice> {
        let Subject { situation, route, .. } = self.subject;
        let home = self.candidates.iter().find(|candidate| route.paths.first() == Some(candidate.id()))?;
        let assignment = self.subject.assignment()?;
        let was_signalled = assignment.cause == Some(Cause::Drain) && self.subject.has_ping_signal(home.id());
        if assignment.cause != Some(Cause::UnknownGrace) && !was_signalled {
            return None;
        }

        let may_follow = self.subject.group.site == Site::FollowsRoute
            && situation.now.since_ms(assignment.called()) < SITE_FOLLOWS_MS;
        let has_failed = !may_follow && self.has_left_its_replies(home, here);
        let may_return = (home.rank.is_in_service || was_signalled)
            && home.rank.is_available
            && here.rank.request == Request::None;

        (has_failed && may_return && !planted(Bug::UnknownGraceKept)).then(|| Choice::Move {
            to: home.id().clone(),
            cause: Cause::TakenBack,
            reasons: vec![format!("its return traffic has not followed to {}", here.id())],
        })
    }

    fn has_left_its_replies(&self, home: &Candidate<'a>, here: &Candidate<'a>) -> bool {
        let Subject { plan, route, .. } = self.subject;
        let assessed = &here.judgement.assessed;
        let loses_probes =
            assessed.routes.get(&route.id) == Some(&Assessment::Unmeasured(Gap::NoReply { is_in_use: true }));

        home.judgement.for_ms >= SITE_FOLLOWS_MS
            && plan.keeps_return_traffic(&route.id, home.id())
            && (loses_probes || assessed.connections.values().any(|users| users.lack_return_traffic))
    }

    fn moves(&self, here: &Candidate<'a>, to: &Candidate<'a>, criterion: Criterion, cause: Cause) -> Choice {
        let mut reasons = self.reasons(here, to, criterion, cause);
        if cause != Cause::Rescue {
            reasons.extend(to.says());
        }
        Choice::Move { to: to.id().clone(), cause, reasons }
    }

    fn reasons(
        &self,
        here: &Candidate<'a>,
        to: &Candidate<'a>,
        criterion: Criterion,
        cause: Cause,
    ) -> Vec<String> {
        let id = to.id();
        match cause {
            Cause::Failover if criterion == Criterion::Damage => {
                Vec::from_iter(here.fault().map(ToString::to_string))
            }
            Cause::Rescue => Vec::from_iter(self.say_suspicion(here)),
            Cause::UnknownGrace => here.says().chain(self.say_lost_pings(here)).collect(),
            Cause::Drain => Vec::from_iter(self.say_drain(here)),
            Cause::Pin | Cause::Switchover => vec![format!("an operator asked for {id}")],
            Cause::Follow => Vec::from_iter(self.say_followed()),
            Cause::BadLine => here
                .judgement
                .why_bad()
                .cloned()
                .into_iter()
                .chain([format!("{id} is clearly better")])
                .collect(),
            Cause::Failback if criterion == Criterion::ReturnPath => {
                vec![format!("{id} works again, and the site replies through it")]
            }
            Cause::Failback => {
                let Situation { state, now, .. } = *self.subject.situation;
                let wait = HumanMs(state.failback_wait_ms(id, now));
                vec![format!("{id} is preferred, and has been Up for more than {wait}")]
            }
            _ => here.says().collect(),
        }
    }

    fn say_suspicion(&self, here: &Candidate<'a>) -> Option<String> {
        let id = here.id();
        Some(match here.judgement.assessed.suspicions.get(&self.subject.route.id)? {
            Suspicion::Neighbour { route, .. } => format!("the traffic of {route} has stopped on {id}"),
            Suspicion::OwnProbe { probe, for_ms, .. } => {
                format!("{id} is Up, but probe {probe} has had no answer for {}", HumanMs(*for_ms))
            }
        })
    }

    fn say_lost_pings(&self, here: &Candidate<'a>) -> Option<String> {
        let Situation { state, evidence, .. } = *self.subject.situation;
        let passes = is_forwarded(&state.policy, evidence, here.id())?;
        (!passes).then(|| format!("the pings of another gateway no longer pass {}", here.id()))
    }

    fn say_drain(&self, here: &Candidate<'a>) -> Option<String> {
        let Situation { state, now, .. } = *self.subject.situation;
        let gateway = here.path.gateway.as_ref()?;
        Some(state.request_to_avoid(gateway)?.say(gateway, now))
    }

    fn say_followed(&self) -> Option<String> {
        let (_, preference) = self.subject.situation.state.preferred_path(self.subject.route)?;
        Some(format!("it follows: {}", preference.words()))
    }

    /// Where nothing signals the routers, a route follows its replies whatever its wait.
    fn say_early_return(&self, here: &Candidate<'a>, holds: &[(PathId, Hold)]) -> Option<String> {
        let (home, _) = holds.iter().find(|(_, hold)| matches!(hold, Hold::Recovering { .. }))?;
        let may_rejoin = self.subject.group.site == Site::Untold && self.subject.has_failed_over();
        (may_rejoin && here.replies.is_some())
            .then(|| format!("it returns sooner if the site begins to reply through {home}"))
    }

    /// What there is to say about the path on which a route stays.
    fn remarks(&self, here: &Candidate<'a>, holds: &[(PathId, Hold)]) -> Vec<String> {
        let Subject { situation, route, .. } = self.subject;
        let id = here.id();
        let mut remarks = Vec::new();

        match here.judgement.verdict {
            Verdict::Down if self.others(here).all(|other| other.rank.life != Life::Alive) => {
                remarks.push(format!("{id} is Down, and so is every other path"));
            }
            Verdict::Down => remarks.push(format!("{id} is Down, and no other is known to be better")),
            Verdict::Unknown if !holds.is_empty() => {
                remarks.push(format!("{id} has been Unknown for {}", HumanMs(here.judgement.for_ms)));
            }
            Verdict::Unknown | Verdict::Up => {}
        }
        remarks.extend(here.fault().map(|fault| format!("{fault}, but no other path is known to be better")));

        for (asked, cause) in situation.state.requested_paths(&route.id) {
            remarks.push(match asked == id {
                true => format!("an operator put it here ({cause})"),
                false => format!("an operator asked for {asked} ({cause})"),
            });
        }
        if !here.rank.is_in_service {
            let is_signalled = self.subject.has_ping_signal(id)
                && holds.iter().any(|(_, hold)| matches!(hold, Hold::SiteLeaves | Hold::Pending));
            let rest = if is_signalled {
                "and it leaves after its replies"
            } else {
                "but no other path can take it"
            };
            remarks.push(format!("its gateway is drained, {rest}"));
        }
        match situation.state.preferred_path(route) {
            Some((followed, theirs)) if followed.id != *id => {
                remarks.push(format!("it does not follow to {}: {}", followed.id, theirs.words()));
            }
            _ => remarks.extend(self.say_followed()),
        }
        remarks.extend(here.judgement.why_bad().cloned());
        remarks
    }
}
