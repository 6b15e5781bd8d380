//! What a session says about its path, as the state of its probe.
//!
//! | the session | the probe |
//! |---|---|
//! | is established | `Up` |
//! | had the site's networks withdrawn | `Down`: the router has lost them |
//! | had them withdrawn, and no other tunnel is better | `Unknown`: that may be a new filter, and no move would help |
//! | is lost, and another tunnel has one | `Down`: the site answers there, so the routes must follow |
//! | is lost otherwise | `Unknown`: the router has its last resort, and the other probes decide |

use crate::speaker::{Failure, SessionState, SiteNetworks};
use arbiter_core::evidence::Verdict;
use arbiter_core::planted::{Bug, planted};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use arbiter_core::verdict::bgp::LEFT_AFTER_MS;

/// A router sends its routes within this time of a session's start (MinRouteAdvertisementInterval, RFC 4271).
const ANNOUNCES_WITHIN_MS: u64 = 35_000;

/// If all routers withdraw at once, each gateway has seen and reported that within this time.
const OTHERS_REPORT_WITHIN_MS: u64 = 400;

/// `Up` expires after some of these without a look.
const WINDOW_MS: u64 = 1_000;

/// The other sessions with the same site.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct OtherSessions {
    /// For how long one of them has been established, through a tunnel that works.
    pub up_ms: Option<u64>,
    /// Each of their tunnels is dead, or has had the site's networks withdrawn.
    pub none_is_better: bool,
}

#[derive(Debug)]
pub(crate) struct SessionWatch {
    status: ProbeStatus,
    is_established: bool,
    /// The BFD session through the same tunnel, at the last look.
    bfd: Verdict,
    /// When the session was last established or lost.
    changed: MonoMs,
    /// Over all sessions with this router. A new session does not bring a lost network back.
    networks: SiteNetworks,
    /// Since when this router has withdrawn them, and another tunnel is better.
    differs_since: Option<MonoMs>,
}

impl SessionWatch {
    pub fn new(now: MonoMs) -> Self {
        Self {
            status: ProbeStatus { since: now, window_ms: WINDOW_MS, ..ProbeStatus::default() },
            is_established: false,
            bfd: Verdict::Unknown,
            changed: now,
            networks: SiteNetworks::NotYetAnnounced,
            differs_since: None,
        }
    }

    pub const fn status(&self) -> &ProbeStatus {
        &self.status
    }

    /// Takes the state of BFD. A router ends BGP with it, and TCP would tell BIRD that only seconds after the line is back.
    pub const fn needs_restart(&mut self, bfd: Verdict) -> bool {
        match (std::mem::replace(&mut self.bfd, bfd), bfd) {
            (Verdict::Up, Verdict::Down) => true,
            (Verdict::Down, Verdict::Up) => !self.is_established,
            _ => false,
        }
    }

    /// Gives a lost session its time anew.
    pub const fn wait(&mut self, now: MonoMs) {
        if !self.is_established {
            self.changed = now;
        }
    }

    pub fn look(&mut self, now: MonoMs, session: &SessionState, others: OtherSessions) {
        if self.is_established != session.is_ok() {
            (self.is_established, self.changed) = (session.is_ok(), now);
        }
        if let Ok(networks) = session {
            self.status.last_answer = Some(now);
            self.follow_networks(now, *networks);
        }

        // The other gateways learn of a withdrawal as the trouble of this probe.
        let withdrew = self.networks == SiteNetworks::Withdrawn;
        self.status.trouble_since = withdrew.then(|| self.status.trouble_since.unwrap_or(now));
        self.differs_since = (withdrew && !others.none_is_better).then(|| self.differs_since.unwrap_or(now));

        let state = match (withdrew, self.differs_since) {
            (true, Some(since)) if now.since_ms(since) >= OTHERS_REPORT_WITHIN_MS => Verdict::Down,
            (true, Some(_)) => self.status.state,
            (true, None) => Verdict::Unknown,
            (false, _) if self.is_established => Verdict::Up,
            (false, _) => self.while_lost(now, session, others.up_ms),
        };
        if state != self.status.state {
            (self.status.state, self.status.since) = (state, now);
        }
        self.status.last_error = match session {
            Ok(_) => withdrew.then(|| "the router has withdrawn the site's networks".to_owned()),
            Err(failure) => Some(failure.to_string()),
        };
    }

    fn follow_networks(&mut self, now: MonoMs, shown: SiteNetworks) {
        let are_overdue = now.since_ms(self.changed) >= ANNOUNCES_WITHIN_MS;
        self.networks = match (shown, self.networks) {
            (SiteNetworks::NotYetAnnounced, SiteNetworks::Announced) if are_overdue => {
                SiteNetworks::Withdrawn
            }
            (SiteNetworks::NotYetAnnounced, known) => known,
            (shown, _) => shown,
        };
    }

    fn while_lost(&self, now: MonoMs, session: &SessionState, other_session_ms: Option<u64>) -> Verdict {
        // A fault of the site can end for all sessions at once. One of this gateway does not end because another session is back.
        let may_return_too = matches!(session, Err(Failure::NotEstablished(_) | Failure::OtherSpeaker(_)));
        let lost_ms = now.since_ms(self.changed);

        let is_passed_over = other_session_ms.is_some_and(|other_ms| {
            let waited_ms = if may_return_too { lost_ms.min(other_ms) } else { lost_ms };
            self.status.state == Verdict::Down || waited_ms >= LEFT_AFTER_MS
        });
        if is_passed_over && !planted(Bug::LostSessionIgnored) { Verdict::Down } else { Verdict::Unknown }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use SiteNetworks::{Announced, NotYetAnnounced, Withdrawn};
    use Verdict::{Down, Unknown, Up};

    const LOST: SessionState = Err(Failure::NotEstablished(String::new()));

    /// Each step has its time, the session, the age of another session, and the expected state. Times are seconds.
    fn play(steps: &[(u64, SessionState, Option<u64>, Verdict)]) {
        let mut watch = SessionWatch::new(MonoMs(0));
        for (at_s, session, other_s, expected) in steps {
            let others =
                OtherSessions { up_ms: other_s.map(|seconds| seconds * 1_000), none_is_better: false };
            watch.look(MonoMs(at_s * 1_000), session, others);
            assert_eq!(watch.status().state, *expected, "at {at_s} s");
        }
    }

    #[test]
    fn a_lost_session_counts_only_while_another_one_has_lasted() {
        play(&[
            (0, Ok(Announced), Some(60), Up),
            (1, LOST, Some(61), Unknown),
            (5, LOST, Some(65), Unknown),
            (6, LOST, Some(66), Down),
            (7, LOST, None, Unknown),
            (60, LOST, Some(1), Unknown),
            (64, LOST, Some(5), Down),
            (65, Ok(NotYetAnnounced), Some(6), Up),
        ]);
    }

    #[test]
    fn networks_are_lost_only_if_they_were_announced_and_a_new_session_does_not_hide_that() {
        play(&[
            (0, Ok(NotYetAnnounced), None, Up),
            (99, Ok(NotYetAnnounced), None, Up),
            (100, Ok(Withdrawn), None, Up),
            (101, Ok(Withdrawn), None, Down),
            (102, LOST, Some(60), Down),
            (103, Ok(NotYetAnnounced), None, Down),
            (104, Ok(Announced), None, Up),
            (105, LOST, None, Unknown),
            (106, Ok(NotYetAnnounced), None, Up),
            (141, Ok(NotYetAnnounced), None, Up),
            (142, Ok(NotYetAnnounced), None, Down),
        ]);
    }

    #[test]
    fn no_path_is_down_while_all_routers_withdraw_and_announce_at_about_the_same_time() {
        let mut watch = SessionWatch::new(MonoMs(0));
        for (at_ms, networks, none_is_better, expected) in [
            (0, Announced, false, Up),
            (200, Withdrawn, false, Up),
            (400, Withdrawn, true, Unknown),
            (9_000, Withdrawn, true, Unknown),
            (9_200, Withdrawn, false, Unknown),
            (9_400, Announced, false, Up),
        ] {
            watch.look(MonoMs(at_ms), &Ok(networks), OtherSessions { up_ms: None, none_is_better });
            assert_eq!(watch.status().state, expected, "at {at_ms} ms");
        }
    }

    #[test]
    fn a_bird_that_has_long_been_dead_gets_no_new_wait_when_another_session_returns() {
        const DEAD: SessionState = Err(Failure::NotRunning);
        play(&[
            (0, Ok(Announced), Some(60), Up),
            (1, DEAD, Some(61), Unknown),
            (20, DEAD, None, Unknown),
            (21, DEAD, Some(0), Down),
        ]);
    }
}
