//! Probes whose verdicts the test sets.

use arbiter_control::clock::Clock;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::bgp_exchange::{Exchange, RouterSignal};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{PathId, ProbeId};
use arbiter_core::policy::{LineLimits, Probe};
use arbiter_core::probe::ProbeStatus;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::Mutex;
use tokio::sync::watch;

pub struct WorldProber {
    clock: Arc<dyn Clock>,
    wanted: Mutex<BTreeMap<ProbeId, Verdict>>,
    unanswered: Mutex<BTreeSet<ProbeId>>,
    states: Mutex<BTreeMap<ProbeId, ProbeStatus>>,
    transitions: watch::Sender<u64>,
}

impl WorldProber {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        let transitions = watch::Sender::new(0);
        let (wanted, unanswered, states) = Default::default();
        Self { clock, wanted, unanswered, states, transitions }
    }

    /// Nobody answers this probe of a later policy.
    pub fn never_answered(&self, probe: &str) {
        self.unanswered.lock().expect("whole").insert(ProbeId::from(probe));
    }

    /// Changes the verdict of a probe now. Probes are up until a test sets them.
    pub fn set(&self, probe: &str, state: Verdict) {
        let id = ProbeId::from(probe);
        self.wanted.lock().expect("whole").insert(id.clone(), state);
        let mut states = self.states.lock().expect("whole");
        if let Some(status) = states.get_mut(&id).filter(|status| status.state != state) {
            status.state = state;
            status.since = self.clock.now();
            self.transitions.send_modify(|count| *count += 1);
        }
    }

    /// The probe can't be sent any more, for this reason.
    pub fn breaks(&self, probe: &str, why: &str) {
        if let Some(status) = self.states.lock().expect("whole").get_mut(&ProbeId::from(probe)) {
            status.last_error = Some(why.to_owned());
        }
        self.set(probe, Verdict::Down);
    }

    /// The router of this BGP session announces nothing.
    pub fn hears_no_routes(&self, probe: &str) {
        if let Some(status) = self.states.lock().expect("whole").get_mut(&ProbeId::from(probe)) {
            status.last_error = Some("no routes".to_owned());
            status.since = self.clock.now();
            status.bgp = Some(Exchange { signal: Some(RouterSignal::NoSiteRoutes), ..Exchange::default() });
        }
    }

    /// The gateway holds this session down.
    pub fn withdraws(&self, probe: &str) {
        if let Some(status) = self.states.lock().expect("whole").get_mut(&ProbeId::from(probe)) {
            status.withdrawn = true;
        }
        self.set(probe, Verdict::Unknown);
    }

    /// Resets all probes, as in a new process.
    pub fn restart(&self) {
        self.states.lock().expect("whole").clear();
    }
}

impl Prober for WorldProber {
    fn set_probes(&self, probes: Vec<Probe>) {
        let mut states = self.states.lock().expect("whole");
        let wanted = self.wanted.lock().expect("whole");
        let unanswered = self.unanswered.lock().expect("whole");
        states.retain(|id, _| probes.iter().any(|probe| probe.id == *id));
        for probe in probes {
            let answered = !unanswered.contains(&probe.id);
            let otherwise = if answered { Verdict::Up } else { Verdict::Down };
            let state = wanted.get(&probe.id).copied().unwrap_or(otherwise);
            let since = self.clock.now();
            states.entry(probe.id).or_insert_with(|| ProbeStatus {
                state,
                since,
                last_answer: answered.then_some(since),
                ..ProbeStatus::default()
            });
        }
        self.transitions.send_modify(|count| *count += 1);
    }

    fn measure(&self, _: &BTreeMap<PathId, LineLimits>) {}

    fn count(&self, _: BTreeMap<PathId, Counted>) {}

    fn withdraw(&self, _: BTreeSet<ProbeId>) {}

    fn set_bgp_sessions(&self, _: BTreeMap<ProbeId, ProbeStatus>) {}

    fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        self.states.lock().expect("whole").clone()
    }
}
