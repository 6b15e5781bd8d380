//! What the counters of the tunnels say about a trial. They can't tell routes apart, and traffic may end by itself. So they condemn only
//! steady traffic that has left the old tunnel while the new one is silent, and answers that stay behind.

use super::Situation;
use crate::ids::PathId;
use crate::line::{Passage, STEADY_PACKETS};
use crate::policy::Route;
use crate::state::{Counted, Trial};
use crate::verdict::route::passage;

/// So many packets in a window would show on the new tunnel, although its counters leave out some for probes.
const SHARE_MIN_PACKETS: u32 = 2 * STEADY_PACKETS;

pub(super) struct Counters<'a> {
    situation: &'a Situation<'a>,
    trial: &'a Trial,
    before: Counted,
    /// The new path, now.
    to: Passage,
}

impl<'a> Counters<'a> {
    /// `None` if the old tunnel had no traffic, or nothing is known of the new one.
    pub fn of(situation: &'a Situation<'a>, trial: &'a Trial) -> Option<Self> {
        let before = trial.counted?;
        Some(Self {
            situation,
            trial,
            before,
            to: passage(&situation.state.policy, situation.evidence, &trial.to)?,
        })
    }

    fn of_path(&self, path: &PathId) -> Option<Passage> {
        passage(&self.situation.state.policy, self.situation.evidence, path)
    }

    /// Why the traffic counts as stopped.
    pub fn why_stopped(&self, route: &Route) -> Option<String> {
        let Trial { from, to, .. } = self.trial;
        let others = || route.paths.iter().filter(|path| *path != to);
        // The node of a path without routes may be silent: nothing is sent there.
        let is_unused = |path: &PathId| self.situation.state.assignments.values().all(|it| it.path != *path);
        let sends_nothing = |path| self.of_path(path).map_or_else(|| is_unused(path), |it| it.sent == 0);
        let receives_nothing = |path| self.of_path(path).is_some_and(|it| it.received == 0);

        let has_left = others().all(sends_nothing);
        let is_unanswered = self.to.received == 0 && others().all(receives_nothing);

        if !self.expects_packets() {
            None
        } else if self.to.sent == 0 && (has_left || self.has_lost_a_share()) {
            Some(format!("{from} had traffic, and no packet enters {to}"))
        } else if has_left && is_unanswered && self.expects_answers() {
            Some(format!("{from} had traffic, and no answer returns through {to}"))
        } else {
            None
        }
    }

    fn expects_packets(&self) -> bool {
        let from = self.before.from;
        from.sends_steadily || self.has_failed_before() && from.sent >= STEADY_PACKETS
    }

    /// Whether the old tunnel, on which other routes stay, sends a quarter less, or its node can't say. The other routes may cause that by
    /// themselves. But then the silence of the new tunnel means that the route is idle, and a rollback costs it nothing.
    fn has_lost_a_share(&self) -> bool {
        let before = self.before.from.sent;
        let lost = self.of_path(&self.trial.from).map_or(before, |now| before.saturating_sub(now.sent));
        lost >= SHARE_MIN_PACKETS.max(before / 4)
    }

    /// The site may have answered through either tunnel.
    fn expects_answers(&self) -> bool {
        let Counted { from, to } = self.before;
        let had_answers =
            |it: Passage| it.receives_steadily || self.has_failed_before() && it.received >= STEADY_PACKETS;
        had_answers(from) || to.is_some_and(had_answers)
    }

    /// Then busy traffic need not have lasted: the rollback may be why it is not steady yet.
    fn has_failed_before(&self) -> bool {
        self.situation.state.distrusted.contains_key(&self.trial.to)
    }

    /// For how long the site has been told to leave the old tunnel, if it still answers there and not through the new one. Then the old gateway
    /// must not go. A move for another reason is better than none.
    pub fn answers_stay_ms(&self) -> Option<u64> {
        let from = self.of_path(&self.trial.from).filter(|_| self.trial.cause.is_asked_for())?;
        let stay = from.sent == 0 && from.received > 0 && self.to.sent > 0 && self.to.received == 0;
        from.withdrawn_ms.filter(|_| stay)
    }

    /// Whether the new tunnel has answers, and has gained at least half of what the old one sent. Its own traffic may grow by as much as
    /// a burst.
    pub fn has_taken_over(&self) -> bool {
        let Counted { from, to } = self.before;
        let Some(to) = to.or_else(|| self.had_no_routes().then(Passage::default)) else { return false };

        let has_gained = self.to.sent > 0 && self.to.sent >= to.sent.saturating_add(from.sent / 2);
        (from.sends_steadily || to.sent == 0) && self.to.received > 0 && has_gained
    }

    /// Whether the new path had no traffic of its own, whatever its counters would have shown.
    fn had_no_routes(&self) -> bool {
        let mut there = self.situation.state.assignments.values().filter(|it| it.path == self.trial.to);
        there.all(|it| it.since >= self.trial.began_at)
    }
}
