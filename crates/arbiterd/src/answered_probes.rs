//! Which probes have ever had an answer. The list is on the node's disk, because a probe without a single answer proves nothing, and a
//! process that has just started would otherwise know of none.

use crate::small_file;
use arbiter_control::clock::Clock;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::ids::{PathId, ProbeId};
use arbiter_core::policy::{LineLimits, Probe};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::{MonoMs, UnixMs};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

const FILE: &str = "answered-probes.json";

/// The version of the file's format. A file of another version is ignored: the list begins anew.
const VERSION: u32 = 1;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct List {
    version: u32,
    /// What each probe checks, and when it first had an answer in the newest run that had one.
    answered: BTreeMap<String, UnixMs>,
}

struct Inner {
    list: List,
    /// What the current probes check.
    checks: BTreeMap<ProbeId, String>,
    /// The current probes without an answer in the list.
    unanswered: BTreeSet<ProbeId>,
}

/// A prober that remembers over restarts which probes have had an answer.
pub struct RememberingProber<P> {
    prober: P,
    clock: Arc<dyn Clock>,
    path: PathBuf,
    inner: Mutex<Inner>,
}

impl<P: Prober> RememberingProber<P> {
    /// Reads the list in the data directory. Without one, or if it can't be read, it is empty.
    pub fn new(prober: P, clock: Arc<dyn Clock>, data_folder: &Path) -> Self {
        let path = data_folder.join(FILE);
        let list = read(&path).unwrap_or_else(|error| {
            tracing::warn!(error = %format!("{error:#}"), "the list of answered probes is not used, and begins anew");
            List::default()
        });
        let (checks, unanswered) = (BTreeMap::new(), BTreeSet::new());
        Self { prober, clock, path, inner: Mutex::new(Inner { list, checks, unanswered }) }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the list beside the async runtime. This happens once for each new probe.
    fn save(&self, list: &List) {
        let (path, list) = (self.path.clone(), list.clone());
        let write = move || {
            if let Err(error) = small_file::write(&path, &list) {
                let error = format!("{error:#}");
                tracing::warn!(%error, "after a restart, this node will not know which probes have had an answer");
            }
        };
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(write)),
            Err(_outside) => write(),
        }
    }
}

fn read(path: &Path) -> anyhow::Result<List> {
    let Some(list) = small_file::read::<List>(path)? else { return Ok(List::default()) };
    anyhow::ensure!(list.version == VERSION, "{} has the unknown version {}", path.display(), list.version);
    Ok(list)
}

/// What the probe checks. Its name, its times and its role don't matter.
fn check_of(probe: &Probe) -> String {
    let Probe { kind, source, interface, .. } = probe;
    let targets: Vec<String> = probe.targets().map(|target| target.to_string()).collect();
    format!("{kind:?} {} from {source:?} on {interface:?}", targets.join(" or "))
}

#[deny(clippy::missing_trait_methods, reason = "a default method would not reach the inner prober")]
impl<P: Prober> Prober for RememberingProber<P> {
    fn set_probes(&self, probes: Vec<Probe>) {
        let checks: BTreeMap<_, _> = probes.iter().map(|probe| (probe.id.clone(), check_of(probe))).collect();
        let mut inner = self.inner();
        // The list stays as short as the policy.
        let current: BTreeSet<&String> = checks.values().collect();
        inner.list.answered.retain(|check, _| current.contains(check));
        let unanswered = checks.iter().filter(|(_, check)| !inner.list.answered.contains_key(*check));
        inner.unanswered = unanswered.map(|(id, _)| id.clone()).collect();
        inner.checks = checks;
        drop(inner);
        self.prober.set_probes(probes);
    }

    fn transitions(&self) -> watch::Receiver<u64> {
        self.prober.transitions()
    }

    fn measure(&self, limits: &BTreeMap<PathId, LineLimits>) {
        self.prober.measure(limits);
    }

    fn count(&self, tunnels: BTreeMap<PathId, Counted>) {
        self.prober.count(tunnels);
    }

    fn withdraw(&self, sessions: BTreeSet<ProbeId>) {
        self.prober.withdraw(sessions);
    }

    fn set_bgp_sessions(&self, sessions: BTreeMap<ProbeId, ProbeStatus>) {
        self.prober.set_bgp_sessions(sessions);
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        let mut probes = self.prober.snapshot();
        let (now, wall) = (self.clock.now(), self.clock.wall_ms());
        let mut inner = self.inner();
        let Inner { list, checks, unanswered } = &mut *inner;
        let before = list.answered.len();
        unanswered.retain(|id| {
            let has_answer = probes.get(id).is_some_and(|status| status.last_answer.is_some());
            if let Some(check) = checks.get(id).filter(|_| has_answer) {
                list.answered.entry(check.clone()).or_insert(wall);
            }
            !has_answer
        });
        for (id, status) in probes.iter_mut().filter(|(_, status)| status.last_answer.is_none()) {
            // The answer came to an earlier run of the process.
            let at = checks.get(id).and_then(|check| list.answered.get(check));
            status.last_answer = at.map(|at| MonoMs(now.0.saturating_sub(wall.since_ms(*at))));
        }
        if list.answered.len() > before {
            list.version = VERSION;
            self.save(list);
        }
        probes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::evidence::Verdict;
    use arbiter_core::policy::ProbeKind;

    struct FixedClock;

    impl Clock for FixedClock {
        fn now(&self) -> MonoMs {
            MonoMs(100_000)
        }

        fn wall_ms(&self) -> UnixMs {
            UnixMs(1_000_000_000)
        }
    }

    /// Its only probe is `Down`, and has had an answer or not.
    struct OneProbe(Option<MonoMs>);

    impl Prober for OneProbe {
        fn set_probes(&self, _: Vec<Probe>) {}

        fn measure(&self, _: &BTreeMap<PathId, LineLimits>) {}

        fn count(&self, _: BTreeMap<PathId, Counted>) {}

        fn withdraw(&self, _: BTreeSet<ProbeId>) {}

        fn set_bgp_sessions(&self, _: BTreeMap<ProbeId, ProbeStatus>) {}

        fn transitions(&self) -> watch::Receiver<u64> {
            watch::channel(0).1
        }

        fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
            let status = ProbeStatus { state: Verdict::Down, last_answer: self.0, ..ProbeStatus::default() };
            BTreeMap::from([("inner".into(), status)])
        }
    }

    fn last_answer(folder: &Path, in_this_run: Option<MonoMs>, port: u16) -> Option<MonoMs> {
        let any = crate::status_port::canned::policy().probes.remove(0);
        let probe = Probe { id: "inner".into(), kind: ProbeKind::Tcp { port }, ..any };
        let prober = RememberingProber::new(OneProbe(in_this_run), Arc::new(FixedClock), folder);
        prober.set_probes(vec![probe]);
        prober.snapshot().remove(&"inner".into()).and_then(|status| status.last_answer)
    }

    #[test]
    fn an_answer_is_remembered_over_a_restart_as_long_as_the_probe_checks_the_same() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(last_answer(folder.path(), None, 80), None, "it has never had one");
        assert_eq!(last_answer(folder.path(), Some(MonoMs(99_000)), 80), Some(MonoMs(99_000)));
        assert_eq!(last_answer(folder.path(), None, 80), Some(MonoMs(100_000)));
        assert_eq!(last_answer(folder.path(), None, 81), None, "it checks another port");
    }

    #[test]
    fn a_damaged_list_begins_anew() {
        let folder = tempfile::tempdir().unwrap();
        for text in ["", "{", r#"{"version":9,"answered":{}}"#] {
            std::fs::write(folder.path().join(FILE), text).unwrap();
            assert_eq!(last_answer(folder.path(), None, 80), None, "{text}");
        }
        assert_eq!(last_answer(folder.path(), Some(MonoMs(5)), 80), Some(MonoMs(5)));
        assert!(last_answer(folder.path(), None, 80).is_some());
    }
}
