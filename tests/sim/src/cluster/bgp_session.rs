//! A BGP session through one tunnel. It runs over TCP, so an update waits for a line that loses packets, and each end may go on believing in
//! a session that the other one has lost.

use super::random::Random;
use arbiter_bgp::{Failure, Received, SessionState, SiteNetworks};
use arbiter_core::destination::Destination;
use arbiter_core::verdict::bgp::HOLD_S;
use std::collections::BTreeMap;
use std::sync::Arc;

pub type Announced = Arc<BTreeMap<Destination, Attributes>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attributes {
    pub med: u32,
    /// It has the community GRACEFUL_SHUTDOWN.
    pub is_tagged: bool,
}

/// How a router treats the routes of its gateway, and its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RouterMode {
    #[default]
    Normal,
    /// It neither accepts nor sends any (RFC 8212).
    WithoutPolicy,
    /// It sends its own, and its prefix list drops the gateway's. Nothing tells the gateway so.
    DropsPrefixes,
    /// It tags its own, and the site takes the gateway's only if there are no others (RFC 8326).
    ShutsDown,
    /// The same at a site without a policy for the community: there, even another router's last resort is preferred.
    ShutsDownBelowLastResorts,
}

const HOLD_MS: u64 = HOLD_S * 1_000;

/// A session without news sends a keepalive after this time. While TCP repeats that, an update waits behind it.
const KEEPALIVE_MS: u64 = HOLD_MS / 3;

/// BIRD waits a second after an error, and then up to two for its next attempt or TCP's.
const CONNECTS_AFTER_MS: (u64, u64) = (1_000, 3_000);

/// After a restart it waits only its `connect delay time`, less up to a quarter.
const RESTARTS_AFTER_MS: (u64, u64) = (750, 1_000);

/// TCP repeats a segment this long after a round trip, and then waits twice as long each time.
const RETRANSMISSION_MS: u64 = 200;

/// What is true in one step.
#[derive(Debug, Clone, Copy)]
pub struct Step {
    pub lasts_ms: u64,
    /// A packet that is sent now would arrive.
    pub passes: bool,
    /// With the time in the queues.
    pub one_way_ms: u64,
    pub host_runs: bool,
    pub bird_runs: bool,
    /// The router's BFD session has just ended.
    pub bfd_has_ended: bool,
    pub router_has_lan: bool,
    pub router_mode: RouterMode,
}

#[derive(Debug, Default)]
pub struct BgpSession {
    /// What the gateway's file says. A reboot loses it.
    pub configured: Option<Announced>,
    /// `None` while the router has no session.
    pub at_router: Option<Announced>,
    pub router_mode: RouterMode,
    /// `None` while the gateway has no session.
    at_gateway: Option<SiteNetworks>,
    /// The time since a message last arrived.
    silent_ms: u64,
    /// When the next segment or connection gets its chance, and how many have been lost in a row.
    due_in_ms: Option<u64>,
    retransmissions: u32,
    is_restarted: bool,
}

impl BgpSession {
    pub fn shown(&self) -> SessionState {
        let networks = self.at_gateway.ok_or_else(|| Failure::NotEstablished("no answer".to_owned()))?;
        let has_site = matches!(networks, SiteNetworks::Announced | SiteNetworks::ShuttingDown);
        Ok(Received { networks, prefixes: has_site.into() })
    }

    pub const fn restart(&mut self) {
        (self.at_gateway, self.due_in_ms, self.retransmissions) = (None, None, 0);
        self.is_restarted = true;
    }

    pub fn step(&mut self, step: Step, random: &mut Random) {
        self.router_mode = step.router_mode;
        self.follow_ends(step);
        let can_connect = self.configured.is_some() && step.bird_runs;
        let wait_ms = match (&self.at_router, self.at_gateway) {
            (None, None) if can_connect => {
                let (least_ms, most_ms) = if std::mem::take(&mut self.is_restarted) {
                    RESTARTS_AFTER_MS
                } else {
                    CONNECTS_AFTER_MS
                };
                random.between(least_ms, most_ms) + 4 * step.one_way_ms
            }
            (None, None) => return,
            (Some(_), Some(known)) if known == self.networks(step) && !self.has_message() => return,
            _ => step.one_way_ms,
        };

        let due_in_ms = self.due_in_ms.take().unwrap_or(wait_ms);
        if due_in_ms >= step.lasts_ms {
            self.due_in_ms = Some(due_in_ms - step.lasts_ms);
        } else if step.passes {
            self.deliver(step);
        } else if self.at_gateway.is_some() {
            self.due_in_ms = Some((RETRANSMISSION_MS + 2 * step.one_way_ms) << self.retransmissions.min(6));
            self.retransmissions += 1;
        }
    }

    fn has_message(&self) -> bool {
        self.at_router != self.configured || self.silent_ms >= KEEPALIVE_MS || self.due_in_ms.is_some()
    }

    /// What ends the session without any packet.
    fn follow_ends(&mut self, step: Step) {
        self.silent_ms += step.lasts_ms;
        let has_expired = self.silent_ms >= HOLD_MS;
        self.configured.take_if(|_| !step.host_runs);
        self.at_router.take_if(|_| has_expired || step.bfd_has_ended);

        let has_ended = has_expired || !step.bird_runs || self.configured.is_none();
        if self.at_gateway.take_if(|_| has_ended).is_some() {
            (self.due_in_ms, self.retransmissions) = (None, 0);
        }
    }

    /// An end without the session resets the connection of the other one.
    fn deliver(&mut self, step: Step) {
        self.silent_ms = 0;
        self.retransmissions = 0;
        (self.at_router, self.at_gateway) = if self.at_router.is_some() == self.at_gateway.is_some() {
            (self.configured.clone(), Some(self.networks(step)))
        } else {
            (None, None)
        };
    }

    const fn networks(&self, step: Step) -> SiteNetworks {
        match (step.router_mode, self.at_gateway) {
            (RouterMode::Normal | RouterMode::DropsPrefixes, _) if step.router_has_lan => {
                SiteNetworks::Announced
            }
            (RouterMode::ShutsDown | RouterMode::ShutsDownBelowLastResorts, _) if step.router_has_lan => {
                SiteNetworks::ShuttingDown
            }
            (_, None | Some(SiteNetworks::NotYetAnnounced)) => SiteNetworks::NotYetAnnounced,
            (_, Some(_)) => SiteNetworks::Withdrawn,
        }
    }
}
