//! Decides on a gateway whether its tunnel is open. The tunnel follows the address, and needs no vote of its own.
//!
//! EC2 gives the address to one interface, and the peer talks only to that address. So a gateway that errs can't take the tunnel from the
//! other one. But it could close a tunnel that works. Therefore it opens if it may have the address, and closes only on a clear sign.

use super::SHOWN_LATE_MS;
use crate::command::{Mode, Outcome};
use crate::detour::Tunnel;
use crate::evidence::{READ_STALENESS_MS, RouteFacts};
use crate::ids::IntentId;
use crate::policy::{Path, Route};
use crate::state::{Assignment, ClusterState};
use crate::time::MonoMs;

/// While EC2 answers no call, the tunnel is begun anew at most this often. A slow peer needs so long for its first answer.
const RENEWS_IN_DOUBT_MS: u64 = 3_000;

/// What strongSwan is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Open the tunnel, if it is not open.
    Open,
    /// The address has just come. Keys from before are of no use, because the peer has made others since.
    Renew,
    /// The same, but the negotiations since this time were for a call without an answer. It had to be repeated, so they have not reached the
    /// peer, and don't count against its limit.
    RenewAfterDoubt(MonoMs),
    Close,
}

/// What a gateway knows.
#[derive(Debug, Clone, Copy)]
pub struct KeeperInputs<'a> {
    pub state: &'a ClusterState,
    pub address: &'a Route,
    /// The gateway's own path.
    pub path: &'a Path,
    /// The address, as this node has last read it from EC2.
    pub read: Option<&'a RouteFacts>,
    pub tunnel: Tunnel,
}

/// What a gateway remembers of one address.
#[derive(Debug, Clone, Default)]
pub struct Keeper {
    /// What the log said at the last decision.
    last: Option<Logged>,
    /// When that changed.
    changed: Option<MonoMs>,
    /// When the tunnel was last begun for a call without an answer, if it has not worked since.
    renewed_in_doubt: Option<MonoMs>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Logged {
    /// The newest call that has ended, and may have moved the address.
    call: Option<IntentId>,
    may_be_here: bool,
    /// Only a call without an answer may have brought it.
    is_in_doubt: bool,
}

impl Keeper {
    /// `None` leaves the tunnel as it is.
    pub fn decide(&mut self, inputs: &KeeperInputs<'_>, now: MonoMs) -> Option<Order> {
        let state = inputs.state;
        let assignment =
            state.assignments.get(&inputs.address.id).filter(|_| state.overrides.mode == Mode::Act)?;
        let logged = inputs.logged(assignment);
        let call = assignment.own.iter().find(|own| Some(own.id) == logged.call);
        let last = self.last.replace(logged);
        let is_news = last.is_some_and(|last| last != logged);
        let starts_after_call =
            last.is_none() && call.is_some_and(|own| state.log_now().since_ms(own.at) < SHOWN_LATE_MS);
        if is_news || starts_after_call {
            self.changed = Some(now);
        }
        // A read counts if it is newer than the log. A node without a majority, and a move by hand, depend on it.
        let counts = |read: &&RouteFacts| {
            let shows_call = call.is_none_or(|own| read.target.as_ref() == Some(&own.after));
            let lag_ms = if shows_call { READ_STALENESS_MS } else { SHOWN_LATE_MS };
            read.age_ms <= state.policy.timing.observation_stale_after_ms()
                && self.changed.is_none_or(|at| now.since_ms(at) > read.age_ms + lag_ms)
        };
        let read_here =
            inputs.read.filter(counts).map(|read| read.target.as_ref() == Some(&inputs.path.target));
        let works = inputs.tunnel == Tunnel::Works;
        self.renewed_in_doubt.take_if(|_| works || !logged.may_be_here);

        match (logged.may_be_here, read_here) {
            (true, _) if is_news && !works && assignment.path == inputs.path.id => {
                Some(self.renew(logged, now))
            }
            (_, Some(false)) if !works => Some(Order::Close),
            (true, _) | (_, Some(true)) => Some(Order::Open),
            (false, _) => (is_news || inputs.tunnel == Tunnel::Fails).then_some(Order::Close),
        }
    }

    fn renew(&mut self, logged: Logged, now: MonoMs) -> Order {
        let before = self.renewed_in_doubt;
        if logged.is_in_doubt && before.is_some_and(|at| now.since_ms(at) < RENEWS_IN_DOUBT_MS) {
            return Order::Open;
        }
        self.renewed_in_doubt = logged.is_in_doubt.then_some(now);
        before.map_or(Order::Renew, Order::RenewAfterDoubt)
    }
}

impl KeeperInputs<'_> {
    fn logged(&self, assignment: &Assignment) -> Logged {
        let here = &self.path.target;
        // Calls from before an adoption say nothing any more.
        let calls =
            || assignment.own.iter().filter(|own| assignment.cause.is_some() || own.at >= assignment.since);
        let at_first = calls().next().map_or(Some(&assignment.target), |own| own.before.as_ref());
        let may_be_here = at_first.is_none_or(|target| target == here);
        let mut logged = Logged { call: None, may_be_here, is_in_doubt: false };
        // The outcome of an older epoch's call will never be recorded. To wait until it is settled would cost seconds of traffic.
        let is_over =
            |id: IntentId| id.epoch < self.state.tenure.epoch || !self.state.unsettled.contains_key(&id);
        for own in calls().filter(|own| is_over(own.id)) {
            if own.outcome == Some(Outcome::Done) {
                logged = Logged { call: Some(own.id), may_be_here: own.after == *here, is_in_doubt: false };
            } else if own.may_stray() {
                logged.call = Some(own.id);
                logged.is_in_doubt |= !logged.may_be_here && own.after == *here;
                logged.may_be_here |= own.after == *here;
            }
        }
        logged
    }
}
