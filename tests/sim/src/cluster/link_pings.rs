//! The pings that a gateway sends over the link: to the other gateways, and through the next one to its routers.

use super::installation::is_router;
use super::packets::{LinkSetup, site_of};
use super::policy::node_at;
use super::random::Random;
use super::sim::Sim;
use super::truth::number_of;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::policy::{LineLimits, Probe, Subject};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// The intervals of the pings are multiples of this.
const TICK_MS: u64 = 100;

/// A ping is doubtful after one round without an answer, and `Down` after this many.
const FALL: u32 = 3;

/// A round has up to so many packets: a burst follows each loss.
const BURST: usize = 4;

struct Ping {
    probe: Probe,
    status: ProbeStatus,
    lost: u32,
}

impl Ping {
    /// Returns whether anything has changed that others must hear of.
    fn note(&mut self, now: MonoMs, is_answered: bool) -> bool {
        let before = (self.status.state, self.status.doubtful);
        self.lost = if is_answered { 0 } else { self.lost + 1 };
        self.status.doubtful = (1..FALL).contains(&self.lost);
        match self.lost {
            0 => (self.status.state, self.status.last_answer) = (Verdict::Up, Some(now)),
            FALL.. => self.status.state = Verdict::Down,
            _ => {}
        }

        if self.status.state != before.0 {
            self.status.since = now;
        }
        (self.status.state, self.status.doubtful) != before
    }
}

#[derive(Default)]
pub(super) struct LinkPings {
    pings: Mutex<BTreeMap<ProbeId, Ping>>,
    transitions: watch::Sender<u64>,
}

impl LinkPings {
    fn pings(&self) -> MutexGuard<'_, BTreeMap<ProbeId, Ping>> {
        self.pings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn send(&self, sim: &Sim, node: NodeId) {
        let (mut random, next) = (Random::new(sim.seed, 4_000_000 + node.0), sim.next_gateway(node));
        for passed_ms in (1..).map(|ticks| ticks * TICK_MS) {
            tokio::time::sleep(Duration::from_millis(TICK_MS)).await;
            sim.net.thawed(node).await;
            let now_ms = sim.trace.now_ms();

            for ping in self.pings().values_mut().filter(|ping| passed_ms % ping.probe.interval_ms == 0) {
                let target = ping.probe.target;
                let is_answered = match ping.probe.subject {
                    Subject::Gateway(_) => node_at(target).is_some_and(|other| reaches(sim, node, other)),
                    _ => {
                        let is_answered = |target| {
                            let part = Probe { target, other_targets: Vec::new(), ..ping.probe.clone() };
                            passes(sim, next, &part, &mut random)
                        };
                        sim.lends_addresses
                            && reaches(sim, node, next)
                            && ping.probe.targets().any(is_answered)
                    }
                };
                if ping.note(MonoMs(now_ms), is_answered) {
                    self.transitions.send_modify(|count| *count += 1);
                }

                let can_tell = ping.status.last_answer.is_some() && reaches(sim, node, next);
                if let Some(site) = site_at(target).filter(|_| can_tell) {
                    sim.trace.with(|record| record.pinged_through_ms.insert((next, site), now_ms));
                }
            }
        }
    }
}

fn site_at(target: IpAddr) -> Option<usize> {
    let IpAddr::V4(target) = target else { return None };
    site_of(target)
}

fn reaches(sim: &Sim, node: NodeId, other: NodeId) -> bool {
    !sim.net.is_cut(node, other) && !sim.truth.host_is_dead(other)
}

/// Whether a ping that has reached this gateway is answered. It takes the line, and a router counts it against its limit.
fn passes(sim: &Sim, gateway: NodeId, probe: &Probe, random: &mut Random) -> bool {
    let Some(site) = site_at(probe.target) else { return false };
    let enters = sim.truth.gateway_for_packets(gateway).forwards
        && sim.link != Some(LinkSetup::Firewalled)
        && sim.link != number_of(gateway).map(LinkSetup::EndsAt);
    let loses_permille = sim.truth.flaw(gateway, site).loses_permille;
    let is_answered = |_| {
        let end = sim.lines.as_ref().map(|lines| lines.end(gateway, site));
        !random.chance(loses_permille)
            && end.is_none_or(|end| end.ping(is_router(probe.target), random).is_some())
    };
    enters && sim.truth.succeeds(gateway, probe) && (0..BURST).any(is_answered)
}

impl Prober for LinkPings {
    fn set_probes(&self, probes: Vec<Probe>) {
        let mut pings = self.pings();
        let mut before = std::mem::take(&mut *pings);
        for probe in probes {
            let known = before.remove(&probe.id).filter(|ping| ping.probe == probe);
            pings.insert(
                probe.id.clone(),
                known.unwrap_or(Ping { probe, status: ProbeStatus::default(), lost: 0 }),
            );
        }
    }

    fn measure(&self, _: &BTreeMap<PathId, LineLimits>) {}

    fn count(&self, _: BTreeMap<PathId, Counted>) {}

    fn withdraw(&self, _: BTreeSet<ProbeId>) {}

    fn set_bgp_sessions(&self, _: BTreeMap<ProbeId, ProbeStatus>) {}

    fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        self.pings().iter().map(|(id, ping)| (id.clone(), ping.status.clone())).collect()
    }
}
