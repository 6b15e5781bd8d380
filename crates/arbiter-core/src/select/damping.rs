//! What a move must wait for. Nothing here delays the failover from a dead path to one that works.

use super::candidate::{Candidate, Subject};
use super::hold::Hold;
use super::rank::{Criterion, Life, Request};
use crate::assessment::{Answered, Fault, Place, Replies, Source, Suspicion};
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::forwarded::Loss;
use crate::ids::PathId;
use crate::plan::Situation;
use crate::planted::{Bug, planted};
use crate::return_path::{self, Site};
use crate::site_signal::Leaving;
use crate::state::Assignment;
use crate::verdict::bgp::{BgpState, BgpStatus};
use crate::verdict::route::{is_forwarded, probed};
use crate::verdict::{self, BLIP_MS, Freshness, Grade, Viability};

/// A path is back when it has been `Up` for this long.
const BACK_MS: u64 = 1_500;

/// TCP hides a fault of this length from most applications. It can't hide a reset.
const HIDDEN_BY_TCP_MS: u64 = 3_000;

/// Within this time after a move, its trial is over, and a load that it has brought has degraded the new link.
const LOAD_SHOWS_MS: u64 = 15_000;

type Waits = Result<(), Hold>;

fn unless(is_held: bool, hold: Hold) -> Waits {
    if is_held { Err(hold) } else { Ok(()) }
}

impl<'a> Subject<'a> {
    pub fn assignment(&self) -> Option<&'a Assignment> {
        self.situation.state.assignments.get(&self.route.id)
    }

    /// A route's traffic must show again before its next trial, or nothing could decide that.
    pub fn has_just_rolled_back(&self) -> bool {
        self.route.address().is_none()
            && self.assignment().is_some_and(|last| last.recovers(self.situation.now))
    }

    pub fn has_ping_signal(&self, path: &PathId) -> bool {
        self.group.site == Site::Untold && self.situation.state.has_ping_signal(path)
    }

    /// Whether the route is on its path because another one has failed.
    pub fn has_failed_over(&self) -> bool {
        self.assignment()
            .is_some_and(|last| matches!(last.cause, Some(Cause::Failover | Cause::UnknownGrace)))
    }

    fn awaits_trial(&self) -> bool {
        let trial = self.assignment().and_then(Assignment::open_trial);
        trial.is_some_and(|trial| trial.arrived.is_some() && (trial.has_evidence() || trial.is_rescue()))
            || self.plan.trials.awaited.contains(&self.route.id)
    }

    fn has_own_probe(&self) -> bool {
        let Situation { state, evidence, .. } = *self.situation;
        probed(&state.policy, evidence).get(&self.route.id).is_some_and(|(_, fact)| fact.state == Verdict::Up)
    }
}

/// A move that a route considers.
pub(super) struct Move<'a, 's> {
    pub subject: Subject<'a>,
    pub candidates: &'s [Candidate<'a>],
    pub here: &'s Candidate<'a>,
    pub to: &'s Candidate<'a>,
}

impl Move<'_, '_> {
    /// Whether the route has any cause to want the new path.
    pub fn is_wanted(&self) -> bool {
        let mut differences = self.to.rank.differences(&self.here.rank);
        differences.any(|(criterion, order)| order.is_gt() && self.cause(criterion).is_some())
    }

    /// The cause of a move to a path that is better in this criterion. `None` if that only orders the paths to which a route goes anyway.
    pub fn cause(&self, criterion: Criterion) -> Option<Cause> {
        let Subject { situation, route, .. } = self.subject;
        match criterion {
            Criterion::Life | Criterion::Damage => Some(Cause::Failover),
            Criterion::Suspicion => Some(Cause::Rescue),
            Criterion::Readiness => Some(Cause::UnknownGrace),
            Criterion::Drain => Some(Cause::Drain),
            Criterion::Request if self.to.rank.request == Request::Asked => {
                situation.state.requested_paths(&route.id).next().map(|(_, cause)| cause)
            }
            Criterion::Following if self.has_left_followed_path() => Some(Cause::Failback),
            Criterion::Following => Some(Cause::Follow),
            Criterion::ReturnPath if self.rejoins_replies() => Some(Cause::Failback),
            Criterion::Link if self.here.judgement.grade == Grade::Bad => Some(Cause::BadLine),
            Criterion::Preference => Some(Cause::Failback),
            _ => None,
        }
    }

    /// What speaks against a path that is worse in this criterion. `None` if the move may be tried all the same.
    pub fn objection(&self, criterion: Criterion) -> Option<Hold> {
        let to = self.to;
        Some(match criterion {
            Criterion::Life | Criterion::Readiness | Criterion::Suspicion => self.why_unusable(),
            Criterion::Damage => Hold::Fault(to.fault()?.clone()),
            Criterion::Restart => Hold::Restarting,
            Criterion::HoldDown if self.rejoins_replies() => return None,
            Criterion::HoldDown => self.held_down(),
            Criterion::Drain => Hold::Drained,
            Criterion::Request | Criterion::Following => Hold::WantedHere,
            Criterion::ReturnPath if self.may_try_asymmetry() => return None,
            Criterion::ReturnPath => Hold::Asymmetric,
            Criterion::Link => self.flaw().unwrap_or(Hold::NotClearlyBetter),
            Criterion::Preference => Hold::NotClearlyBetter,
        })
    }

    /// A route's own probe ends a failed trial within seconds. And no gateway sees the replies that take a link such as Direct Connect, so
    /// nothing but a trial can show whether they get back.
    fn may_try_asymmetry(&self) -> bool {
        self.subject.has_own_probe() || self.here.path.gateway.is_none()
    }

    pub fn why_unusable(&self) -> Hold {
        if self.to.rank.is_available { self.not_up() } else { Hold::Restarting }
    }

    pub fn damping(&self, criterion: Criterion, cause: Cause) -> Waits {
        let is_needed = matches!(criterion, Criterion::Life | Criterion::Readiness);
        unless(!is_needed && self.subject.has_just_rolled_back(), Hold::OnTrial)?;

        match (cause, criterion) {
            (Cause::Failover, Criterion::Life) => self.failover(),
            (Cause::Failover, _) => self.here.fault().map_or(Ok(()), |fault| self.leave_fault(fault)),
            (Cause::Rescue, _) => self.rescue(),
            (Cause::UnknownGrace, _) => self.leave_unknown(),
            (Cause::Drain, _) => self.drain(),
            (Cause::Pin, _) if self.subject.has_failed_over() => {
                self.planned().and(self.recovery(self.wait_ms()))
            }
            (Cause::BadLine, _) => self.leave_degraded_link(),
            (Cause::Failback, Criterion::ReturnPath) => self.rejoin(),
            (Cause::Failback, _) => self.fail_back(),
            _ => self.planned(),
        }
    }

    fn not_up(&self) -> Hold {
        Hold::NotUp { verdict: self.to.judgement.verdict, reasons: self.to.judgement.reasons.clone() }
    }

    fn held_down(&self) -> Hold {
        let Situation { state, now, .. } = *self.subject.situation;
        Hold::HeldDown {
            left_ms: state.held_down_until(self.to.id(), now).map_or(0, |until| until.since_ms(now)),
        }
    }

    /// The present path is `Down`.
    fn failover(&self) -> Waits {
        let Self { here, to, .. } = *self;
        unless(planted(Bug::HeldDown) && self.has_moved_lately(), Hold::OnTrial)?;

        match to.judgement.viability {
            Viability::Opening => return Err(self.not_up()),
            Viability::Failing if planted(Bug::DeadIsNoWorse) => return Err(self.not_up()),
            Viability::Dead | Viability::Failing => {}
            Viability::Unsure => self.last_resort()?,
            Viability::Standby | Viability::Works => {
                unless(to.judgement.shares_fault_of(here.judgement), Hold::SharedFault)?;
            }
        }

        unless(here.rank.life == Life::Failing && here.judgement.for_ms < self.sits_out_ms(), Hold::MayBeBlip)
    }

    /// For how long a fault costs less than a move. Behind NAT, that resets connections. And if the link returns while EC2 still moves many
    /// routes, those that have left are parted from their replies, whereas a detour takes all at once in both directions.
    fn sits_out_ms(&self) -> u64 {
        match self.subject.group.site {
            Site::BehindNat => HIDDEN_BY_TCP_MS,
            _ if self.subject.plan.groups.has_detoured_crowd(self.here.id()) => BLIP_MS,
            _ => 0,
        }
    }

    /// Only a planted bug asks this.
    fn has_moved_lately(&self) -> bool {
        let Situation { state, now, .. } = *self.subject.situation;
        let wait_ms = state.policy.timing.failback_wait_ms(state.flaps(&self.subject.route.id, now));
        let last = self.subject.assignment().and_then(|assignment| assignment.moves.back());
        last.is_some_and(|at| now.since_ms(*at) < wait_ms)
    }

    /// The new path is `Unknown`.
    fn last_resort(&self) -> Waits {
        let Situation { state, evidence, .. } = *self.subject.situation;
        let works = |other: &Candidate<'_>| other.judgement.verdict == Verdict::Up && other.rank.is_available;
        if self.here.rank.life != Life::Alive && self.candidates.iter().any(works) {
            return Err(self.not_up());
        }

        // Only its node opens the tunnel of an address. So that stays with a gateway that lives, and may get replies again.
        let node = state.policy.node_of_path(self.to.id());
        let is_silent =
            node.is_some_and(|node| verdict::freshness(&state.policy, evidence, node) != Freshness::Fresh);
        if is_silent && self.subject.route.address().is_some() && self.here.rank.life != Life::Dead {
            return Err(self.not_up());
        }

        verdict::undecided(&state.policy, evidence, self.to.path)
            .map_or(Ok(()), |why| Err(Hold::Undecided(why)))
    }

    /// The present path is `Up`, and loses more probes than the new one.
    fn leave_fault(&self, fault: &Fault) -> Waits {
        let to = self.to;
        if to.judgement.verdict != Verdict::Up {
            let loses_all =
                fault.loss == Loss::Everything && matches!(fault.source, Source::ForwardedProbe { .. });
            if !loses_all || to.judgement.viability != Viability::Unsure || planted(Bug::SilentStandbyUnused)
            {
                return Err(self.not_up());
            }
            self.last_resort()?;
        }

        unless(to.judgement.assessed.is_pending(), Hold::Pending)?;
        unless(self.would_lose_replies(fault), Hold::Asymmetric)?;
        unless(
            !to.rank.is_trusted && !to.findings.reaches_host && !self.may_try_held_path(fault),
            self.held_down(),
        )
    }

    /// Whether the site will not notice the move, and nothing shows that it would bring replies.
    fn would_lose_replies(&self, fault: &Fault) -> bool {
        let Self { here, to, subject, .. } = *self;
        let policy = &subject.situation.state.policy;
        let is_untold = match subject.group.site {
            Site::Untold => true,
            Site::FollowsGroup => return_path::can_tell(policy, here.id()).is_err(),
            Site::FollowsRoute => false,
            Site::BehindNat => {
                let may_be_of_site = fault.place < Place::Inbound;
                return may_be_of_site
                    && self.answered().is_some_and(|answered| !answered.differs_from(fault));
            }
        };
        if !is_untold || here.rank.place < to.rank.place {
            return false;
        }

        if fault.source == Source::LinkPings {
            // The gateway may drop only these pings.
            let drops_users = here.judgement.assessed.connections.values().any(|seen| seen.dropped.is_some());
            return !drops_users || planted(Bug::OneWayIgnored);
        }
        match self.answered() {
            // That says nothing about the way of the site's replies, which still lead through a fault beyond the gateway.
            Some(Answered { replies: Replies::OfRouter, .. }) => fault.place != Place::Outbound,
            Some(answered) => !(answered.replies.reach_users() && answered.age_ms < fault.for_ms),
            None => false,
        }
    }

    fn answered(&self) -> Option<&Answered> {
        self.to.judgement.assessed.answered.get(&self.subject.route.id)
    }

    /// A held path may lose the replies again as soon as it is used. So a group goes there only if it has not lost as much there, and ends on
    /// the best of its paths. One that loses everything also tries once in each outage, or always if its gateway forwards none of it.
    fn may_try_held_path(&self, fault: &Fault) -> bool {
        let is_new = fault.began_after_arrival(self.subject.situation.now.since_ms(self.subject.group.moved));
        let lost_here = self.here.findings.lost_in_use;

        match self.to.findings.lost_before {
            _ if fault.loss == Loss::Everything && (is_new || fault.place == Place::Outbound) => true,
            _ if planted(Bug::WorseStandbyKept) => false,
            None => is_new || lost_here.is_some(),
            lost_there => lost_there < lost_here,
        }
    }

    /// A route's own probe is lost on the present path. The move is a trial, because the probed host may be dead.
    fn rescue(&self) -> Waits {
        let Self { here, to, subject, .. } = *self;
        let Subject { situation, plan, route, .. } = subject;
        if !plan.is_usable(situation.state, route, to.id()) {
            return Err(self.why_unusable());
        }

        let is_worth_a_try = match here.judgement.assessed.suspicions.get(&route.id) {
            Some(Suspicion::Neighbour { to: refuge, .. }) => refuge == to.id() && plan.is_up(refuge),
            // Nothing can test the standby of an address. And a dead host is no reason to use a gateway on which somebody works.
            Some(Suspicion::OwnProbe { is_repeated, .. }) => {
                let is_sound = route.address().is_some() || to.judgement.is_sound();
                is_sound && to.fault().is_none() && (to.rank.is_in_service || !is_repeated)
            }
            None => false,
        };
        unless(!is_worth_a_try, Hold::NoBetter)
    }

    /// The present path is `Unknown`. A silent node is no fault, so the route stays while anything shows that its gateway forwards.
    fn leave_unknown(&self) -> Waits {
        let Self { here, to, subject, .. } = *self;
        let Situation { state, evidence, .. } = *subject.situation;
        let keeps_replies = subject.plan.keeps_return_traffic(&subject.route.id, here.id());
        unless(keeps_replies, Hold::KeepsReturnTraffic(here.id().clone()))?;

        let carries = here.judgement.assessed.carries;
        let has_site_left = to.replies == Some(Replies::OfHost) && subject.group.site != Site::BehindNat;
        let passes_pings = is_forwarded(&state.policy, evidence, here.id());
        let forwards = passes_pings == Some(true) && carries != Some(false);
        unless(forwards && !has_site_left, Hold::StillForwards(here.id().clone()))?;

        let is_worse = match carries {
            Some(carries) => carries && state.is_distrusted(to.path),
            None => !to.rank.is_trusted && to.replies != Some(Replies::OfHost) && !self.is_new_silence(),
        };
        unless(is_worse, self.held_down())?;

        let left_ms = state.policy.timing.unknown_grace_ms.saturating_sub(here.judgement.for_ms);
        let is_refuted =
            passes_pings == Some(false) || subject.has_site_come(to.judgement, here.judgement.for_ms);
        unless(left_ms > 0 && !is_refuted, Hold::Grace { left_ms })
    }

    /// Whether the route has left its node in vain before, and that has been heard since. This time, the gateway may be dead.
    fn is_new_silence(&self) -> bool {
        self.subject.assignment().is_some_and(|last| {
            let has_undone_unknown_grace = last.cause == Some(Cause::TakenBack) && last.trial.is_none();
            has_undone_unknown_grace
                && self.here.judgement.for_ms < self.subject.situation.now.since_ms(last.since)
        })
    }

    /// What each move waits for that nothing forces.
    fn planned(&self) -> Waits {
        self.is_open()?;
        unless(self.to.judgement.assessed.is_pending(), Hold::Pending)?;
        unless(!self.to.rank.is_trusted, self.held_down())
    }

    fn is_open(&self) -> Waits {
        let Self { here, to, subject, .. } = *self;
        if !to.rank.is_ready || !to.rank.is_available {
            return Err(self.why_unusable());
        }
        unless(!to.rank.is_in_service, Hold::Drained)?;

        if let Some(fault) = subject.plan.fault_beyond(&subject.route.id, to.id(), here.id()) {
            return Err(Hold::Fault(fault.clone()));
        }
        unless(self.lacks_bgp(), Hold::NoBgpSession)
    }

    /// Whether the new path has lost its BGP session, and another one has not. The replies could not follow.
    fn lacks_bgp(&self) -> bool {
        let Situation { state, evidence, .. } = *self.subject.situation;
        let session = |path: &Candidate<'_>| Some(BgpStatus::of(&state.policy, evidence, path.id())?.state);
        let speaks_bgp = |other: &Candidate<'_>| {
            session(other) == Some(BgpState::Established) && other.judgement.verdict == Verdict::Up
        };

        matches!(session(self.to), Some(BgpState::Lost | BgpState::SiteWithdrawn))
            && self.candidates.iter().any(speaks_bgp)
    }

    /// Only an operator who names the path may part a route from its replies.
    fn keeps_replies(&self) -> Waits {
        let Subject { plan, route, .. } = self.subject;
        unless(
            plan.groups.loses_replies(&route.id, self.here.judgement, self.to.judgement),
            Hold::RepliesLost,
        )
    }

    /// A router that only pings needs seconds. It goes first, so that the gateway is free as soon as its routes have left.
    fn follows_replies(&self) -> Waits {
        let Subject { situation, plan, route, .. } = self.subject;
        match plan.groups.leaving(&route.id, self.here.id(), self.to.judgement) {
            Some(Leaving::Seen) => Ok(()),
            Some(Leaving::Awaited) => Err(Hold::SiteLeaves),
            // A drill moves nothing without its signal.
            None if situation.state.drills_pings(self.here.id()) => Err(Hold::SiteLeaves),
            None if self.lacks_signal() => Err(Hold::KeepsReturnTraffic(self.here.id().clone())),
            Some(Leaving::Overdue) | None => self.keeps_replies(),
        }
    }

    /// Whether the router would follow, but the node that should signal it is silent. Nor can that report the replies that it relays.
    fn lacks_signal(&self) -> bool {
        self.here.judgement.verdict == Verdict::Unknown
            && self.subject.has_ping_signal(self.here.id())
            && self.to.replies != Some(Replies::OfHost)
    }

    fn drain(&self) -> Waits {
        self.planned()?;
        self.follows_replies()?;
        match self.to.judgement.why_bad() {
            Some(why) if self.here.judgement.grade != Grade::Bad => Err(Hold::Degraded(why.clone())),
            _ => Ok(()),
        }
    }

    /// Traffic still flows on a degraded link. So the route leaves it only for one that is measured to be better.
    fn leave_degraded_link(&self) -> Waits {
        let Self { here, to, subject, .. } = *self;
        let Situation { state, evidence, .. } = *subject.situation;
        unless(subject.route.address().is_some(), Hold::Address)?;
        self.planned()?;
        unless(to.rank.place < here.rank.place && self.has_brought_its_load(), Hold::LoadMovesAlong)?;

        if !verdict::line::is_clearly_better(&state.policy, evidence, to.path, here.path) {
            let caveat = to.judgement.caveat.map(|caveat| Hold::Flaw(caveat.say(to.id())));
            return Err(caveat.unwrap_or(Hold::NotClearlyBetter));
        }
        unless(subject.awaits_trial(), Hold::OnTrial)
    }

    /// Whether the route has just left a link that it prefers, and that link is good without it. Only a congested one recovers so soon.
    fn has_brought_its_load(&self) -> bool {
        let now = self.subject.situation.now;
        let has_just_left = self.subject.assignment().is_some_and(|last| {
            last.cause == Some(Cause::BadLine) && now.since_ms(last.since) < LOAD_SHOWS_MS
        });

        let mut preferred = self.candidates.iter().filter(|other| other.rank.place > self.here.rank.place);
        has_just_left
            && preferred
                .any(|other| other.judgement.verdict == Verdict::Up && other.judgement.grade == Grade::Good)
    }

    /// Whether the route has failed over, and the followed cluster has not selected a path since.
    fn has_left_followed_path(&self) -> bool {
        let Subject { situation, route, .. } = self.subject;
        let both = situation.state.preferred_path(route).zip(self.subject.assignment());
        self.subject.has_failed_over() && both.is_some_and(|((_, theirs), own)| theirs.noted < own.index)
    }

    /// Whether the route has had to leave, and its replies take the new path. Behind firewalls, it has no traffic until it does so, too.
    fn rejoins_replies(&self) -> bool {
        let Self { here, to, subject, .. } = *self;
        let is_measured = subject.plan.is_answered_through(&subject.route.id, to.path, here.id());
        // Other routes have sat out the fault there, so the gateway has withdrawn nothing.
        let is_certain = subject.group.site == Site::FollowsGroup
            && subject.plan.groups.is_kept_home(to.id())
            && return_path::can_tell(&subject.situation.state.policy, to.id()).is_ok()
            && to.rank.is_trusted
            && !to.judgement.assessed.is_pending();

        let is_nearer = to.rank.rivals > here.rank.rivals && to.rank.place > here.rank.place;
        let was_drained = subject.assignment().is_some_and(|last| last.cause == Some(Cause::Drain));
        let has_left = subject.has_failed_over() || was_drained && subject.group.site == Site::Untold;
        is_nearer && has_left && (is_measured || is_certain)
    }

    /// No hold-down delays this.
    fn rejoin(&self) -> Waits {
        let Subject { plan, route, .. } = self.subject;
        self.may_fail_back(plan.lacks_replies(&route.id, self.here.id()))?;
        self.is_open()?;
        let is_lost_meanwhile = self.subject.group.site == Site::Untold && self.here.replies.is_some();
        self.recovery(if is_lost_meanwhile { 0 } else { self.wait_ms().min(BACK_MS) })?;
        unless(self.subject.awaits_trial(), Hold::OnTrial)
    }

    fn fail_back(&self) -> Waits {
        self.may_fail_back(false)?;
        self.planned()?;
        self.recovery(self.wait_ms())?;
        self.keeps_replies()?;

        let here = self.here.judgement;
        let is_flawless = here.verdict == Verdict::Up && here.grade != Grade::Bad && here.caveat.is_none();
        if let Some(caveat) = self.to.judgement.caveat.filter(|_| is_flawless) {
            return Err(Hold::Flaw(caveat.say(self.to.id())));
        }
        unless(self.subject.awaits_trial(), Hold::OnTrial)
    }

    /// `failback = false` spares connections, and a route that lacks replies has none.
    fn may_fail_back(&self, lacks_replies: bool) -> Waits {
        let Subject { situation, route, group, .. } = self.subject;
        unless(route.address().is_some(), Hold::Address)?;
        unless(situation.state.policy.manual_failback && !lacks_replies, Hold::ManualFailback)?;
        unless(group.site == Site::BehindNat, Hold::BehindNat)
    }

    fn wait_ms(&self) -> u64 {
        let Situation { state, now, .. } = *self.subject.situation;
        state.failback_wait_ms(self.to.id(), now)
    }

    /// The new path must have been well for so long.
    fn recovery(&self, wait_ms: u64) -> Waits {
        let up_ms = self.recovered_ms();
        unless(up_ms < wait_ms, Hold::Recovering { up_ms, wait_ms })?;

        // The probes of an address's standby say nothing.
        let Situation { state, evidence, .. } = *self.subject.situation;
        let flaw = verdict::failback_blocked(&state.policy, evidence, self.to.path, wait_ms);
        flaw.filter(|_| self.to.judgement.verdict == Verdict::Up).map_or(Ok(()), |why| Err(Hold::Flaw(why)))
    }

    fn flaw(&self) -> Option<Hold> {
        let Situation { state, evidence, .. } = *self.subject.situation;
        let blocked = verdict::failback_blocked(&state.policy, evidence, self.to.path, 0);
        blocked.or_else(|| Some(self.to.judgement.caveat?.say(self.to.id()))).map(Hold::Flaw)
    }

    /// For how long the new path has been `Up` again. After a failover its gateway holds the BFD session down, which then says nothing. On a
    /// long link the pings notice the fault only later, so they would say that there was none. Nor do they notice one of forwarding.
    fn recovered_ms(&self) -> u64 {
        let Subject { situation, plan, route, .. } = self.subject;
        let up_ms = self.to.judgement.for_ms;
        let may_have_stayed_up = return_path::can_tell(&situation.state.policy, self.to.id()).is_ok()
            || plan.assessment(&route.id, self.to.id()).is_some();

        match self.subject.assignment() {
            Some(last) if last.cause == Some(Cause::Failover) && may_have_stayed_up => {
                up_ms.min(situation.now.since_ms(last.since))
            }
            _ => up_ms,
        }
    }
}
