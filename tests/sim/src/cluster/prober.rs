//! Simulated probes. Their results follow from the state of hosts, tunnels and connections.
//!
//! Most are imitated, because that is fast. In an everyday network, the product's own machine sends those that take a line (`pings.rs`).

use super::installation::BGP_SESSION;
use super::lines::Lines;
use super::net::Net;
use super::pings::Pings;
use super::random::Random;
use super::truth::{Flaw, Truth};
use super::{packets, policy};
use arbiter_control::clock::Clock;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::line::Meter;
use arbiter_core::policy::{LineLimits, Probe, ProbeKind, Subject};
use arbiter_core::probe::{ProbeStatus, follow_renames, have_other_states, sends_the_same};
use arbiter_core::time::MonoMs;
use arbiter_probe::AnyTarget;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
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

/// The round trip of a line without a flaw.
pub(super) const ROUND_TRIP_MS: u64 = 20;

struct State {
    probe: Probe,
    status: ProbeStatus,
    lost: u32,
    answered: u32,
    sent: u64,
    meter: Option<Meter>,
    /// Since when the router of a withdrawn session has been heard. The session counts as `Up` from then on when it returns.
    heard_since: Option<MonoMs>,
}

impl State {
    /// Gives an answer to the product's own meter. Returns whether the line has turned bad or good.
    fn measure(&mut self, now: MonoMs, round_trip_ms: u64) -> bool {
        let Some(meter) = &mut self.meter else { return false };
        let was_bad = meter.is_bad();
        if self.status.state != Verdict::Up {
            meter.skip_to(self.sent);
        }
        meter.answered(now, self.sent, round_trip_ms * 1_000);
        meter.is_bad() != was_bad
    }

    /// Takes the state of a BFD session that the line has decided. Returns whether it has changed.
    fn follow_session(&mut self, now: MonoMs, is_up: bool) -> bool {
        let verdict = match self.status.state {
            _ if is_up => Verdict::Up,
            // A session that has not been up says nothing.
            Verdict::Unknown => Verdict::Unknown,
            Verdict::Up | Verdict::Down => Verdict::Down,
        };
        if is_up {
            self.status.last_answer = Some(now);
        }

        let has_changed = std::mem::replace(&mut self.status.state, verdict) != verdict;
        if has_changed {
            self.status.since = self.heard_since.take().unwrap_or(now);
        }
        has_changed
    }
}

pub struct SimProber {
    me: NodeId,
    net: Net,
    truth: Truth,
    lines: Option<Lines>,
    clock: Arc<dyn Clock>,
    states: Mutex<BTreeMap<ProbeId, State>>,
    pings: Mutex<BTreeMap<ProbeId, Pings>>,
    any_target: Mutex<AnyTarget>,
    bgp_probes: Mutex<Vec<Probe>>,
    bgp_sessions: Mutex<BTreeMap<ProbeId, ProbeStatus>>,
    transitions: watch::Sender<u64>,
}

impl SimProber {
    /// Starts the probes. They end when the returned `Arc` is dropped.
    pub fn start(
        me: NodeId,
        net: Net,
        truth: Truth,
        lines: Option<Lines>,
        clock: Arc<dyn Clock>,
        random: Random,
    ) -> Arc<Self> {
        (0..packets::SITES).for_each(|site| truth.set_has_seen_bfd(me, site, false));
        let prober = Arc::new(Self {
            me,
            net,
            truth,
            lines,
            clock,
            states: Mutex::default(),
            pings: Mutex::default(),
            any_target: Mutex::default(),
            bgp_probes: Mutex::default(),
            bgp_sessions: Mutex::default(),
            transitions: watch::Sender::new(0),
        });
        tokio::spawn(run(Arc::downgrade(&prober), random));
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

    /// What the packets of a probe meet. Those of a session take the line only once.
    fn flaw(&self, probe: &Probe) -> Flaw {
        let (Subject::Path(_), IpAddr::V4(target)) = (&probe.subject, probe.target) else {
            return Flaw::default();
        };
        let site = packets::site_of(target).filter(|_| probe.kind.sends_packets());
        let flaw = site.map(|site| self.truth.flaw(self.me, site)).unwrap_or_default();
        if probe.kind == ProbeKind::Bfd {
            Flaw { loses_permille: flaw.loses_permille * 2 / 3, ..flaw }
        } else {
            flaw
        }
    }

    fn pings(&self) -> MutexGuard<'_, BTreeMap<ProbeId, Pings>> {
        self.pings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts and ends the probes that the product's machine sends. Returns the others.
    fn set_pings(&self, probes: Vec<Probe>) -> Vec<Probe> {
        let Some(lines) = &self.lines else { return probes };
        let mut pings = self.pings();
        let mut before = std::mem::take(&mut *pings);
        follow_renames(&mut before, |running| Some(running.probe().clone()), &probes);
        let mut others = Vec::new();

        for probe in probes {
            let Some(site) = Pings::site_of(&probe) else {
                others.push(probe);
                continue;
            };
            let running = match before
                .remove(&probe.id)
                .filter(|running| sends_the_same(running.probe(), &probe))
            {
                Some(running) => running.renamed(probe.clone()),
                None => {
                    // Only a path without a gateway has several observers.
                    let carrier = if probe.observers.len() > 1 { policy::DIRECT_LINE } else { self.me };
                    Pings::new(probe.clone(), lines.end(carrier, site), self.truth.clone(), self.clock.now())
                }
            };
            pings.insert(probe.id, running);
        }
        others
    }

    /// Tells the speaker how many losses in a row the load of each line may cause.
    fn spare_sessions(&self) {
        let Some(lines) = &self.lines else { return };
        let mut multipliers = [0; packets::SITES];
        let pings = self.pings();
        let own = pings.values().filter(|pings| pings.probe().observers.len() == 1);
        for (site, multiplier) in own.map(Pings::least_multiplier) {
            multipliers[site] = multipliers[site].max(multiplier);
        }

        for (site, multiplier) in multipliers.into_iter().enumerate() {
            lines.end(self.me, site).set_least_multiplier(multiplier);
        }
    }

    fn look(&self, random: &mut Random) {
        let now = self.clock.now();
        let mut changed = false;
        for pings in self.pings().values_mut() {
            changed |= pings.run_until(now, random);
        }
        self.spare_sessions();

        for state in self.states.lock().unwrap_or_else(PoisonError::into_inner).values_mut() {
            let is_withdrawn =
                session_to(&state.probe).is_some_and(|site| self.truth.withdrawn(self.me)[site]);
            let speaks_bfd = || session_to(&state.probe).is_some_and(|site| self.truth.speaks_bfd(site));
            state.status.withdrawn = is_withdrawn
                && (state.status.last_answer.is_some() || speaks_bfd() && self.answers(&state.probe));
            if is_withdrawn || state.heard_since.is_some() {
                state.heard_since = self.answers(&state.probe).then(|| state.heard_since.unwrap_or(now));
            }
            if is_withdrawn || session_to(&state.probe).is_some_and(|site| !self.truth.speaks_bfd(site)) {
                changed |= state.status.state != Verdict::Unknown;
                (state.status.state, state.lost, state.answered) = (Verdict::Unknown, 0, 0);
                continue;
            }
            if let Some((lines, site)) = self.lines.as_ref().zip(session_to(&state.probe)) {
                let is_up = lines.end(self.me, site).has_session();
                if is_up {
                    self.truth.note_answer(self.me, state.probe.target);
                    self.truth.set_has_seen_bfd(self.me, site, true);
                }
                changed |= state.follow_session(now, is_up);
                continue;
            }

            let flaw = self.flaw(&state.probe);
            let answered = self.answers(&state.probe)
                && (flaw.loses_permille == 0 || !random.chance(flaw.loses_permille));
            changed |= answered && state.measure(now, ROUND_TRIP_MS + flaw.delays_ms);
            state.sent += 1;
            let fall = state.meter.as_ref().filter(|_| !answered).map_or(0, Meter::lost_for_down).max(FALL);
            let doubt = DOUBT.max(fall / 2);
            if answered && state.status.last_answer.replace(now).is_none() {
                self.truth.note_answer(self.me, state.probe.target);
            }
            (state.lost, state.answered) =
                if answered { (0, state.answered + 1) } else { (state.lost + 1, 0) };
            changed |= state.lost == doubt;
            state.status.doubtful = state.lost >= doubt;
            let verdict = match state.status.state {
                // A session that has not been up says nothing.
                Verdict::Unknown if state.probe.kind == ProbeKind::Bfd && !answered => Verdict::Unknown,
                _ if state.lost >= fall => Verdict::Down,
                _ if state.answered >= RISE => Verdict::Up,
                same => same,
            };
            if verdict != state.status.state {
                (state.status.state, state.status.since, changed) =
                    (verdict, state.heard_since.take().unwrap_or(now), true);
            }
        }
        if changed {
            self.transitions.send_modify(|count| *count += 1);
        }
    }
}

/// The speaker notices that the node has ended.
impl Drop for SimProber {
    fn drop(&mut self) {
        self.pings().clear();
        self.spare_sessions();
    }
}

/// The site with whose router a probe has a BFD session.
fn session_to(probe: &Probe) -> Option<usize> {
    site_of_target(probe).filter(|_| probe.kind == ProbeKind::Bfd)
}

pub(super) fn site_of_target(probe: &Probe) -> Option<usize> {
    let IpAddr::V4(target) = probe.target else { return None };
    packets::site_of(target)
}

async fn run(prober: Weak<SimProber>, mut random: Random) {
    loop {
        tokio::time::sleep(Duration::from_millis(EVERY_MS)).await;
        let Some(prober) = prober.upgrade() else { return };
        if prober.net.frozen_until(prober.me).is_none() {
            prober.look(&mut random);
        }
    }
}

impl Prober for SimProber {
    fn set_probes(&self, probes: Vec<Probe>) {
        let (sessions, probes) = probes.into_iter().partition(|probe| probe.kind.is_bgp());
        *self.bgp_probes.lock().unwrap_or_else(PoisonError::into_inner) = sessions;
        let probes = self.any_target.lock().unwrap_or_else(PoisonError::into_inner).split(probes);
        let probes = self.set_pings(probes);
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        follow_renames(&mut states, |state| Some(state.probe.clone()), &probes);
        states.retain(|id, _| probes.iter().any(|probe| probe.id == *id));
        for probe in probes {
            // A new policy can use the same name for another probe.
            if let Some(state) = states.get_mut(&probe.id).filter(|state| state.probe.target == probe.target)
            {
                state.probe = probe;
                continue;
            }
            // The router's replies to pings are no answer to BFD.
            let site = self.lines.as_ref().zip(site_of_target(&probe)).map(|(lines, site)| lines.site(site));
            let is_ignored = probe.kind == ProbeKind::Bfd && site.is_some_and(|site| !site.has_sessions);
            let last_answer =
                (!is_ignored && self.truth.has_answered(self.me, probe.target)).then_some(MonoMs(0));
            let (since, window_ms) = (self.clock.now(), u64::from(FALL) * EVERY_MS);
            let status = ProbeStatus { since, last_answer, window_ms, ..ProbeStatus::default() };
            states.insert(
                probe.id.clone(),
                State { probe, status, lost: 0, answered: 0, sent: 0, meter: None, heard_since: None },
            );
        }
        drop(states);
        self.transitions.send_modify(|count| *count += 1);
    }

    fn measure(&self, limits: &BTreeMap<PathId, LineLimits>) {
        for state in self.states.lock().unwrap_or_else(PoisonError::into_inner).values_mut() {
            let limits = state.probe.measures().and_then(|path| limits.get(path)).copied();
            Meter::follow(&mut state.meter, limits, state.sent);
        }
        self.pings().values_mut().for_each(|pings| pings.measure(limits));
    }

    /// [`Pings`] reads the counters of its line by itself.
    fn count(&self, _: BTreeMap<PathId, Counted>) {}

    fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    fn withdraw(&self, sessions: BTreeSet<ProbeId>) {
        let states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let sites: Vec<usize> = sessions.iter().filter_map(|id| session_to(&states.get(id)?.probe)).collect();
        self.truth.set_withdrawn(self.me, std::array::from_fn(|site| sites.contains(&site)));
    }

    fn set_bgp_sessions(&self, mut sessions: BTreeMap<ProbeId, ProbeStatus>) {
        for probe in self.bgp_probes.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            let Some((status, site)) = sessions.get_mut(&probe.id).zip(site_of_target(probe)) else {
                continue;
            };
            let remembered = packets::host(site, BGP_SESSION).into();
            if status.last_answer.is_some() {
                self.truth.note_answer(self.me, remembered);
            } else if self.truth.has_answered(self.me, remembered) {
                status.last_answer = Some(MonoMs(0));
            }
        }

        let mut known = self.bgp_sessions.lock().unwrap_or_else(PoisonError::into_inner);
        if have_other_states(&known, &sessions) {
            self.transitions.send_modify(|count| *count += 1);
        }
        *known = sessions;
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        let states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let status =
            |it: &State| ProbeStatus { line: it.meter.as_ref().and_then(Meter::line), ..it.status.clone() };
        let mut all: BTreeMap<_, _> = states.iter().map(|(id, state)| (id.clone(), status(state))).collect();
        all.extend(self.pings().iter().map(|(id, pings)| (id.clone(), pings.status())));
        self.any_target.lock().unwrap_or_else(PoisonError::into_inner).join(&mut all);
        all.extend(self.bgp_sessions.lock().unwrap_or_else(PoisonError::into_inner).clone());
        all
    }
}
