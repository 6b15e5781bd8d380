//! Simulated probes. Their results follow from the state of hosts, tunnels and connections.

use super::net::Net;
use super::truth::Truth;
use super::{packets, policy};
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{NodeId, ProbeId};
use arbiter_core::policy::{Probe, ProbeKind, Subject};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use arbiter_probe::AnyTarget;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// The interval of each probe. Real probes are sent faster after a miss, and take about as long to decide.
const EVERY_MS: u64 = 40;

/// This many missed answers in a row mean `Down`: 240 ms.
const FALL: u32 = 6;

/// This many make it doubtful.
const DOUBT: u32 = 4;

/// This many answers in a row mean `Up`.
const RISE: u32 = 5;

struct State {
    probe: Probe,
    status: ProbeStatus,
    lost: u32,
    answered: u32,
}

pub struct SimProber {
    me: NodeId,
    net: Net,
    truth: Truth,
    clock: Arc<dyn Clock>,
    states: Mutex<BTreeMap<ProbeId, State>>,
    any_target: Mutex<AnyTarget>,
    transitions: watch::Sender<u64>,
}

impl SimProber {
    /// Starts the probes. They end when the returned `Arc` is dropped.
    pub fn start(me: NodeId, net: Net, truth: Truth, clock: Arc<dyn Clock>) -> Arc<Self> {
        let (states, any_target) = Default::default();
        let prober =
            Arc::new(Self { me, net, truth, clock, states, any_target, transitions: watch::Sender::new(0) });
        tokio::spawn(run(Arc::downgrade(&prober)));
        prober
    }

    fn answers(&self, probe: &Probe) -> bool {
        match &probe.subject {
            Subject::Gateway(_) => policy::node_at(probe.target)
                .is_some_and(|it| self.truth.answers_pings(it) && self.net.ping(self.me, it)),
            // A gateway's node probes its own tunnel.
            Subject::Path(_) => self.truth.succeeds(self.me, probe),
            Subject::Route(_) => self.truth.probed_route_works(),
        }
    }

    fn look(&self) {
        let now = self.clock.now();
        let mut changed = false;
        for state in self.states.lock().unwrap_or_else(PoisonError::into_inner).values_mut() {
            let is_withdrawn =
                session_to(&state.probe).is_some_and(|site| self.truth.withdrawn(self.me)[site]);
            state.status.withdrawn = is_withdrawn && state.status.last_answer.is_some();
            if is_withdrawn || session_to(&state.probe).is_some_and(|site| !self.truth.speaks_bfd(site)) {
                changed |= state.status.state != Verdict::Unknown;
                (state.status.state, state.lost, state.answered) = (Verdict::Unknown, 0, 0);
                continue;
            }
            let answered = self.answers(&state.probe);
            if answered && state.status.last_answer.replace(now).is_none() {
                self.truth.note_answer(self.me, state.probe.target);
            }
            (state.lost, state.answered) =
                if answered { (0, state.answered + 1) } else { (state.lost + 1, 0) };
            changed |= state.lost == DOUBT;
            state.status.doubtful = state.lost >= DOUBT;
            let verdict = match state.status.state {
                // A session that has not been up says nothing.
                Verdict::Unknown if state.probe.kind == ProbeKind::Bfd && !answered => Verdict::Unknown,
                _ if state.lost >= FALL => Verdict::Down,
                _ if state.answered >= RISE => Verdict::Up,
                same => same,
            };
            if verdict != state.status.state {
                (state.status.state, state.status.since, changed) = (verdict, now, true);
            }
        }
        if changed {
            self.transitions.send_modify(|count| *count += 1);
        }
    }
}

/// The site with whose router a probe has a BFD session.
fn session_to(probe: &Probe) -> Option<usize> {
    let IpAddr::V4(router) = probe.target else { return None };
    packets::site_of(router).filter(|_| probe.kind == ProbeKind::Bfd)
}

async fn run(prober: Weak<SimProber>) {
    loop {
        tokio::time::sleep(Duration::from_millis(EVERY_MS)).await;
        let Some(prober) = prober.upgrade() else { return };
        if prober.net.frozen_until(prober.me).is_none() {
            prober.look();
        }
    }
}

impl Prober for SimProber {
    fn set_probes(&self, probes: Vec<Probe>) {
        let probes = self.any_target.lock().unwrap_or_else(PoisonError::into_inner).split(probes);
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        states.retain(|id, _| probes.iter().any(|probe| probe.id == *id));
        for probe in probes {
            // A new policy can use the same name for another probe.
            if states.get(&probe.id).is_some_and(|state| state.probe.target == probe.target) {
                continue;
            }
            let last_answer = self.truth.has_answered(self.me, probe.target).then_some(MonoMs(0));
            let (since, window_ms) = (self.clock.now(), u64::from(FALL) * EVERY_MS);
            let status = ProbeStatus { since, last_answer, window_ms, ..ProbeStatus::default() };
            states.insert(probe.id.clone(), State { probe, status, lost: 0, answered: 0 });
        }
        drop(states);
        self.transitions.send_modify(|count| *count += 1);
    }

    fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    fn withdraw(&self, sessions: BTreeSet<ProbeId>) {
        let states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let sites: Vec<usize> = sessions.iter().filter_map(|id| session_to(&states.get(id)?.probe)).collect();
        self.truth.set_withdrawn(self.me, std::array::from_fn(|site| sites.contains(&site)));
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        let states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let mut all = states.iter().map(|(id, state)| (id.clone(), state.status.clone())).collect();
        self.any_target.lock().unwrap_or_else(PoisonError::into_inner).join(&mut all);
        all
    }
}
