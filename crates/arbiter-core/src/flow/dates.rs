//! Since when the traffic of a route has had its flow.
//!
//! A probe needs seconds to confirm a loss, and then knows when that has begun. So a measured flow can be older than the last look. It is
//! never older than the last proof of another flow. A time without any proof ends no loss.

use super::{Flow, Traffic};
use crate::evidence::Verdict;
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
        }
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
        self.unmeasured_since = is_unmeasured.then(|| self.unmeasured_since.unwrap_or(began));

        traffic.for_ms = self.since.ms_until(now);
        traffic.unmeasured_ms = self.unmeasured_since.map(|since| since.ms_until(now));
        self.remember(traffic, has_changed, now);
    }

    /// What is measured on the new path says nothing about the route's time on the old one. But a loss goes on that the route has fled.
    fn arrive(&mut self, look: Look<'_>) {
        self.stopped = self.looked;
        self.has_measured_loss = false;
        if self.flow != Flow::Stopped {
            let failing_ms = self.path.as_ref().and_then(|left| look.failing_ms(left));
            self.flowed = failing_ms.map_or(self.looked, |ms| earlier(look.now, ms).max(self.flowed));
        }
    }

    /// For how long a new flow has lasted.
    fn lasted_ms(&self, traffic: &Traffic, now: MonoMs) -> u64 {
        let began = earlier(now, traffic.for_ms);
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

    fn remember(&mut self, traffic: &Traffic, has_changed: bool, now: MonoMs) {
        match traffic.measured_ms {
            Some(age_ms) if traffic.flow.passes() => self.flowed = self.flowed.max(earlier(now, age_ms)),
            Some(_) if self.has_measured_loss && !has_changed => {}
            None if traffic.flow == Flow::Unknown && !self.flow.passes() => {}
            _ => {
                self.stopped = now;
                self.has_measured_loss = traffic.measured_ms.is_some();
            }
        }
        if traffic.flow == Flow::Stopped {
            self.flowed = self.flowed.max(earlier(now, traffic.for_ms));
        }

        self.looked = now;
        self.flow = traffic.flow;
        self.path.clone_from(&traffic.path);
    }
}

/// What a look knows beside the route's traffic.
#[derive(Clone, Copy)]
pub(super) struct Look<'a> {
    pub now: MonoMs,
    pub route: &'a RouteId,
    pub paths: &'a BTreeMap<PathId, Judgement>,
}

impl Look<'_> {
    /// For how long a path has been losing the route's packets.
    fn failing_ms(&self, path: &PathId) -> Option<u64> {
        let judged = self.paths.get(path)?;
        match judged.verdict {
            Verdict::Down => Some(judged.for_ms),
            Verdict::Unknown => None,
            Verdict::Up => {
                let fault = judged.assessed.routes.get(self.route)?.fault()?;
                Some(
                    judged
                        .assessed
                        .changed_ms
                        .get(self.route)
                        .map_or(fault.for_ms, |ms| fault.for_ms.max(*ms)),
                )
            }
        }
    }
}

const fn earlier(now: MonoMs, ms: u64) -> MonoMs {
    MonoMs(now.0.saturating_sub(ms))
}
