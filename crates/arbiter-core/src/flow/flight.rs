//! What a failover has ended, from the failure of the path that a route has left to the first reply on the new one.
//!
//! The move itself is over within a moment. But a site that only pings needs seconds to follow, and the probes confirm no loss that short.

use super::{Flow, Interruption, Traffic, WayBack};
use crate::assessment::{Assessment, Assessments, FIRST_RESULTS_MS, Place, Source};
use crate::evidence::Verdict;
use crate::ids::{PathId, RouteId};
use crate::time::MonoMs;
use crate::verdict::Judgement;
use crate::verdict::route::SITE_FOLLOWS_MS;

/// What is wrong with the path that a route leaves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Failure {
    Down,
    /// It is `Up`, and its probes show this.
    Fault(String),
    /// Its probes are lost, and users' packets may pass all the same.
    Suspected,
}

impl Failure {
    /// With the time for which it has lasted.
    pub fn of(judged: &Judgement, route: &RouteId) -> Option<(Self, u64)> {
        match judged.verdict {
            Verdict::Down => Some((Self::Down, judged.for_ms)),
            Verdict::Unknown => None,
            Verdict::Up => {
                let fault = judged.assessed.routes.get(route)?.fault()?;
                let changed_ms = judged.assessed.changed_ms.get(route).copied().unwrap_or(0);

                let is_certain = fault.place != Place::Site && fault.source != Source::LinkPings;
                let failure = if is_certain { Self::Fault(fault.to_string()) } else { Self::Suspected };
                Some((failure, fault.for_ms.max(changed_ms)))
            }
        }
    }
}

/// A route has failed over from a certain failure.
#[derive(Debug)]
pub(super) struct Flight {
    pub left: PathId,
    pub failure: Failure,
    pub began: MonoMs,
    /// The last look with the route on the old path.
    pub before_move: MonoMs,
    /// The first one with the route on the new path.
    pub after_move: MonoMs,
    /// A host has replied to the route on the old path, until that failure.
    pub had_replies: bool,
    /// The node of the old path has been silent since. Its gateway may have delivered the replies.
    pub was_unheard: bool,
    pub end: End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// Nothing has replied on the new path yet.
    Open { has_stopped: bool },
    /// No loss was measured after the move.
    WithMove,
    /// The replies have come back only then.
    Late(MonoMs),
    /// Nothing shows when they have come back.
    Undated,
}

impl Flight {
    /// Whether a host's replies have ceased with the failure, and are still missing. No ban and no reboot of that host explains this.
    pub const fn lacks_replies(&self) -> bool {
        self.had_replies && self.is_open()
    }

    /// The beginning of the failure, if a stop that is dated to `stopped` only continues it.
    pub fn continued_by(&self, stopped: MonoMs) -> Option<MonoMs> {
        let is_with_move = stopped <= self.after_move.plus_ms(SITE_FOLLOWS_MS);
        (self.is_open() && is_with_move).then_some(self.began)
    }

    const fn is_open(&self) -> bool {
        matches!(self.end, End::Open { .. })
    }

    /// The replies that show when the old path's node returns may have come all along.
    pub const fn hear_old_path(&mut self, is_heard: bool) {
        if self.was_unheard && is_heard && self.is_open() {
            self.end = End::Undated;
        }
        self.was_unheard |= !is_heard;
    }

    /// `assessed`: of the new path.
    pub fn follow(&mut self, traffic: &Traffic, assessed: &Assessments, route: &RouteId, now: MonoMs) {
        let End::Open { has_stopped } = self.end else { return };
        let are_users_answered = assessed.are_users_answered(route);
        if are_users_answered && traffic.flow == Flow::Unknown && traffic.measured_ms.is_some() {
            // Only the probes are lost. Their host may have died with the path, so its return would date nothing.
            self.end = if has_stopped { End::Late(now) } else { End::Undated };
            return;
        }

        let has_replies = traffic.way_back == WayBack::Checked || are_users_answered;
        if !traffic.flow.passes() || !has_replies {
            self.end = End::Open { has_stopped: has_stopped || traffic.flow == Flow::Stopped };
            return;
        }

        let reaches_host = assessed.routes.get(route).is_some_and(Assessment::reaches_host);
        let changed_ms = assessed.changed_ms.get(route).copied().filter(|_| reaches_host);
        let back = if has_stopped { Some(traffic.for_ms) } else { changed_ms }.map(|ms| now.minus_ms(ms));
        self.end = match back.filter(|_| self.had_replies) {
            _ if self.was_unheard && !has_stopped => End::Undated,
            Some(back) if back > self.after_move => End::Late(back),
            None if now.since_ms(self.after_move) > FIRST_RESULTS_MS => End::Undated,
            Some(_) | None => End::WithMove,
        };
    }

    /// `None` unless replies have ended it, and it is more than the record of a failover has: the move away from a `Down` path.
    pub fn interruption(&self, now: MonoMs) -> Option<Interruption> {
        let (ended, cause) = match (self.end, &self.failure) {
            (End::WithMove, Failure::Fault(fault)) => (self.before_move, fault.clone()),
            (End::Late(back), Failure::Fault(fault)) => (back, fault.clone()),
            (End::Late(back), _) => {
                (back, format!("{} was Down, and the replies have come back late", self.left))
            }
            _ => return None,
        };
        Some(Interruption { began_ms: now.since_ms(self.began), ended_ms: now.since_ms(ended), cause })
    }
}
