//! Since when the traffic of a route has had its flow.
//!
//! A probe needs seconds to confirm a loss, and then knows when that has begun. So a measured flow can be older than the last look. It is
//! never older than the last proof of another flow. A time without any proof ends no loss.

use super::flight::{End, Failure, Flight};
use super::{Flow, Traffic, WayBack};
use crate::assessment::{Assessments, FIRST_RESULTS_MS};
use crate::ids::{PathId, RouteId};
use crate::time::MonoMs;
use crate::verdict::Judgement;
use std::collections::BTreeMap;

/// A moment that may lie before the start of this process: one of its looks, and how long before that look.
#[derive(Debug, Clone, Copy)]
struct Since {
    look: MonoMs,
    before_ms: u64,
}

impl Since {
    fn ms_until(self, now: MonoMs) -> u64 {
        now.since_ms(self.look).saturating_add(self.before_ms)
    }
}

#[derive(Debug)]
pub(super) struct Dates {
    looked: MonoMs,
    flow: Flow,
    path: Option<PathId>,
    since: Since,
    /// No loss that is measured later has begun before this.
    flowed: MonoMs,
    /// Replies that have come back before this have ended no loss.
    stopped: MonoMs,
    /// A loss has been measured since then. So it has not ended before the replies have come back.
    has_measured_loss: bool,
    unmeasured_since: Option<Since>,
    /// The first look with the route on its path.
    arrived: MonoMs,
    /// The last look at which a host has replied.
    proven: Option<MonoMs>,
    /// A detour has carried its packets at the last look, so a move ends no loss.
    was_detour: bool,
    flight: Option<Flight>,
}

/// What earlier looks have shown of a route on its path.
#[derive(Debug, Clone)]
pub(super) struct Stay {
    pub path: PathId,
    pub for_ms: u64,
    /// The path that it has left, if it [has had no reply since](Flight::lacks_replies).
    pub unanswered_since: Option<PathId>,
}

impl Dates {
    /// Those of a route that has not been looked at before.
    pub fn first(traffic: &Traffic, now: MonoMs) -> Self {
        Self {
            looked: now,
            flow: traffic.flow,
            path: traffic.path.clone(),
            since: Since { look: now, before_ms: traffic.for_ms },
            flowed: MonoMs(0),
            stopped: now,
            has_measured_loss: false,
            unmeasured_since: None,
            arrived: now,
            proven: None,
            was_detour: false,
            flight: None,
        }
    }

    /// `is_heard`: whether the node of a path reports now.
    pub fn stay(&mut self, is_heard: impl Fn(&PathId) -> bool, now: MonoMs) -> Option<Stay> {
        if let Some(flight) = &mut self.flight {
            flight.hear_old_path(is_heard(&flight.left));
        }

        let in_vain = self.flight.as_ref().filter(|flight| flight.lacks_replies());
        let unanswered_since = in_vain.map(|flight| flight.left.clone());
        Some(Stay { path: self.path.clone()?, for_ms: now.since_ms(self.arrived), unanswered_since })
    }

    /// Takes a look, and writes the dates into it.
    pub fn follow(&mut self, traffic: &mut Traffic, is_unmeasured: bool, look: Look<'_>) {
        let now = look.now;
        if traffic.path != self.path {
            self.arrive(look);
        }

        let has_changed = traffic.flow != self.flow;
        let began =
            Since { look: now, before_ms: if has_changed { self.lasted_ms(traffic, now) } else { 0 } };
        if has_changed {
            self.since = began;
        }
        let assessed = look.assessed(traffic.path.as_ref());
        let unproven_ms = assessed.and_then(|assessed| assessed.changed_ms.get(look.route)).copied();
        let unproven_ms = unproven_ms.unwrap_or(0).min(self.proven.map_or(0, |_| now.since_ms(self.flowed)));
        let unproven = if has_changed { began } else { Since { look: now, before_ms: unproven_ms } };
        self.unmeasured_since = is_unmeasured.then(|| self.unmeasured_since.unwrap_or(unproven));

        traffic.for_ms = self.since.ms_until(now);
        traffic.on_path_ms = now.since_ms(self.arrived);
        traffic.unmeasured_ms = self.unmeasured_since.map(|since| since.ms_until(now));
        if let Some((flight, assessed)) = self.flight.as_mut().zip(assessed) {
            flight.follow(traffic, assessed, look.route, now);
            traffic.interruption = flight.interruption(now);
        }
        self.remember(traffic, now);
    }

    /// What is measured on the new path says nothing about the route's time on the old one. But a loss goes on that the route has fled.
    fn arrive(&mut self, look: Look<'_>) {
        let now = look.now;
        let failure = self.path.as_ref().and_then(|left| Failure::of(look.paths.get(left)?, look.route));
        if self.flow != Flow::Stopped {
            let failed = failure.as_ref().map(|(_, for_ms)| now.minus_ms(*for_ms));
            self.flowed = failed.map_or(self.looked, |failed| failed.max(self.flowed));
        }

        self.flight =
            failure.filter(|_| look.has_failed_over).and_then(|(failure, _)| self.flee(failure, now));
        self.stopped = self.looked;
        self.has_measured_loss = false;
        self.arrived = now;
    }

    fn flee(&self, failure: Failure, now: MonoMs) -> Option<Flight> {
        let was_stopped = self.flow == Flow::Stopped;
        if self.was_detour || failure == Failure::Suspected {
            return None;
        }

        let began = if was_stopped { now.minus_ms(self.since.ms_until(now)) } else { self.flowed };
        let is_last_reply =
            |proven: MonoMs| proven >= self.arrived && began.since_ms(proven) < FIRST_RESULTS_MS;
        Some(Flight {
            left: self.path.clone()?,
            failure,
            began: began.max(self.arrived),
            before_move: self.looked,
            after_move: now,
            had_replies: self.proven.is_some_and(is_last_reply),
            was_unheard: false,
            end: End::Open { has_stopped: false },
        })
    }

    /// For how long a new flow has lasted.
    fn lasted_ms(&self, traffic: &Traffic, now: MonoMs) -> u64 {
        let began = now.minus_ms(traffic.for_ms);
        let fled = self.flight.as_ref().and_then(|flight| flight.continued_by(began));
        if let Some(fled) = fled.filter(|_| traffic.flow == Flow::Stopped && traffic.measured_ms.is_some()) {
            return now.since_ms(fled);
        }

        let earliest = match traffic.flow {
            _ if traffic.measured_ms.is_none() => self.looked,
            Flow::Stopped => self.flowed,
            Flow::Unknown if self.flow != Flow::Stopped => self.flowed,
            Flow::Flows | Flow::Impaired if !self.flow.passes() && !self.has_measured_loss => self.stopped,
            Flow::Flows | Flow::Impaired if !self.flow.passes() && began >= self.stopped => began,
            Flow::Flows | Flow::Impaired | Flow::Unknown => self.looked,
        };
        traffic.for_ms.min(now.since_ms(earliest))
    }

    fn remember(&mut self, traffic: &Traffic, now: MonoMs) {
        match traffic.measured_ms {
            Some(age_ms) if traffic.flow.passes() => self.flowed = self.flowed.max(now.minus_ms(age_ms)),
            Some(_) if self.has_measured_loss && !self.flow.passes() => {}
            None if traffic.flow == Flow::Unknown && !self.flow.passes() => {}
            _ => {
                self.stopped = now;
                self.has_measured_loss = traffic.measured_ms.is_some();
            }
        }
        if traffic.flow == Flow::Stopped {
            self.flowed = self.flowed.max(now.minus_ms(traffic.for_ms));
        }

        if traffic.flow.passes() && traffic.way_back == WayBack::Checked {
            self.proven = Some(now);
        }

        self.looked = now;
        self.was_detour = traffic.is_detour;
        self.flow = traffic.flow;
        self.path.clone_from(&traffic.path);
    }
}

/// What a look knows beside the route's traffic.
#[derive(Clone, Copy)]
pub(super) struct Look<'a> {
    pub now: MonoMs,
    pub route: &'a RouteId,
    /// Its last move, or that of its address, was a failover.
    pub has_failed_over: bool,
    pub paths: &'a BTreeMap<PathId, Judgement>,
}

impl<'a> Look<'a> {
    fn assessed(&self, path: Option<&PathId>) -> Option<&'a Assessments> {
        Some(&self.paths.get(path?)?.assessed)
    }
}
