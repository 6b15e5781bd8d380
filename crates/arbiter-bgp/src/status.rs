//! What a session says about its path, as the state of its probe.
//!
//! | the session | the probe |
//! |---|---|
//! | is established | `Up` |
//! | had the site's networks withdrawn, or their graceful shutdown announced | `Down`: the site uses another router |
//! | the same, and no other tunnel is better | `Unknown`: that may be a new filter, and no move would help |
//! | is lost, and another tunnel has one | `Down`: the site answers there, so the routes must follow |
//! | is lost otherwise | `Unknown`: the router has its last resort, and the other probes decide |

use crate::speaker::{Failure, Session, SessionState, SiteNetworks};
use arbiter_core::bgp_exchange::{Exchange, RouterSignal};
use arbiter_core::evidence::Verdict;
use arbiter_core::planted::{Bug, planted};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use arbiter_core::verdict::bgp::{ANNOUNCES_WITHIN_MS, LEFT_AFTER_MS};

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
    /// Whether one of them is better for the routes than a router in graceful shutdown. `None` while its gateway can't say.
    pub gains_by_failover: Option<bool>,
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
    /// This router is in graceful shutdown, and its routes were last known to gain nothing by a failover.
    keeps_routes: bool,
    /// The router's NOTIFICATION, until the next session. BIRD forgets it with the error of its next attempt.
    ended_by: Option<Failure>,
    exchange: Exchange,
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
            keeps_routes: false,
            ended_by: None,
            exchange: Exchange::default(),
        }
    }

    pub const fn status(&self) -> &ProbeStatus {
        &self.status
    }

    /// The status with what the two ends have exchanged.
    pub fn report(&self, session: &Session) -> ProbeStatus {
        let signal = match self.networks {
            _ if !self.is_established => None,
            SiteNetworks::NotYetAnnounced if !session.expected.is_empty() => Some(RouterSignal::NoSiteRoutes),
            SiteNetworks::ShuttingDown => Some(RouterSignal::GracefulShutdown),
            SiteNetworks::NotYetAnnounced | SiteNetworks::Announced | SiteNetworks::Withdrawn => None,
        };
        let announced = u32::try_from(session.announced.len()).unwrap_or(u32::MAX);

        ProbeStatus {
            last_error: self
                .status
                .last_error
                .clone()
                .or_else(|| signal.map(|signal| explain(signal).to_owned())),
            bgp: Some(Exchange { signal, announced, ..self.exchange.clone() }),
            ..self.status.clone()
        }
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
        self.follow_exchange(session);
        if let Ok(received) = session {
            self.status.last_answer = Some(now);
            self.follow_networks(now, received.networks);
        }

        // The other gateways learn of a withdrawal as the trouble of this probe.
        let shuts_down =
            self.networks == SiteNetworks::ShuttingDown && !planted(Bug::GracefulShutdownIgnored);
        let withdrew = self.networks == SiteNetworks::Withdrawn || shuts_down;
        self.status.trouble_since = withdrew.then(|| self.status.trouble_since.unwrap_or(now));
        self.keeps_routes = shuts_down && others.gains_by_failover.map_or(self.keeps_routes, |gains| !gains);
        let is_needed = others.none_is_better || self.keeps_routes;
        self.differs_since = (withdrew && !is_needed).then(|| self.differs_since.unwrap_or(now));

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
            Ok(_) if self.networks != SiteNetworks::Withdrawn => None,
            Ok(_) => Some("the router has withdrawn the site's networks".to_owned()),
            Err(failure) => Some(self.why_lost(failure)),
        };
    }

    fn follow_exchange(&mut self, session: &SessionState) {
        self.exchange.received = session.as_ref().map_or(0, |received| received.prefixes);
        let Err(failure) = session else {
            self.ended_by = None;
            return;
        };

        if let Some(reason) = failure.notification() {
            self.exchange.last_notification = Some(reason.to_owned());
            self.ended_by = Some(failure.clone());
        }
    }

    fn why_lost(&self, failure: &Failure) -> String {
        match (&self.ended_by, failure) {
            (Some(notification), Failure::NotEstablished(error) | Failure::OtherSpeaker(error)) => {
                format!("{notification}. The last attempt to connect has failed ({error})")
            }
            _ => failure.to_string(),
        }
    }

    fn follow_networks(&mut self, now: MonoMs, shown: SiteNetworks) {
        let are_overdue = now.since_ms(self.changed) >= ANNOUNCES_WITHIN_MS;
        self.networks = match (shown, self.networks) {
            (SiteNetworks::NotYetAnnounced, SiteNetworks::Announced) if are_overdue => {
                SiteNetworks::Withdrawn
            }
            (SiteNetworks::NotYetAnnounced, SiteNetworks::ShuttingDown) if are_overdue => shown,
            (SiteNetworks::NotYetAnnounced, known) => known,
            (shown, _) => shown,
        };
    }

    fn while_lost(&self, now: MonoMs, session: &SessionState, other_session_ms: Option<u64>) -> Verdict {
        // A fault of the site can end for all sessions at once. One of this gateway does not end because another session is back.
        let may_return_too = matches!(
            session,
            Err(Failure::NotEstablished(_)
                | Failure::OtherSpeaker(_)
                | Failure::Notified(_)
                | Failure::PrefixLimit(_))
        );
        let lost_ms = now.since_ms(self.changed);

        let is_passed_over = other_session_ms.is_some_and(|other_ms| {
            let waited_ms = if may_return_too { lost_ms.min(other_ms) } else { lost_ms };
            self.status.state == Verdict::Down || waited_ms >= LEFT_AFTER_MS
        });
        if is_passed_over && !planted(Bug::LostSessionIgnored) { Verdict::Down } else { Verdict::Unknown }
    }
}

const fn explain(signal: RouterSignal) -> &'static str {
    match signal {
        RouterSignal::NoSiteRoutes => {
            "the session is established, but the router announces no network of the site. Without a policy it accepts no route either \
             (RFC 8212): give it one for each direction"
        }
        RouterSignal::GracefulShutdown => "the router announces a graceful shutdown (RFC 8326)",
    }
}

#[cfg(test)]
mod tests;
