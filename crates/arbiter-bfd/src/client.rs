//! The node's side: which sessions it wants, and what the speaker says about them.

use crate::TELL_EVERY_MS;
use crate::wire::{START_IT, Wanted, Wire};
use arbiter_control::clock::Clock;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{PathId, ProbeId};
use arbiter_core::policy::{Probe, Subject};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// How long to wait before the next connection.
const RECONNECT: Duration = Duration::from_millis(200);

/// A speaker that says nothing for this long hangs.
const SILENCE: Duration = Duration::from_millis(20 * TELL_EVERY_MS);

/// The probes of kind `bfd`, with their states.
#[derive(Default)]
pub struct Client {
    sessions: Mutex<Sessions>,
    changed: Notify,
}

#[derive(Default)]
struct Sessions {
    probes: BTreeMap<ProbeId, (Probe, ProbeStatus)>,
    /// A decision that the speaker has yet to hear of. Each is sent only once, so the speaker notices if the task that decides hangs.
    withdrawn: Option<BTreeSet<ProbeId>>,
    /// Nor has it heard that the lines of these work again.
    back: BTreeSet<ProbeId>,
    least_multipliers: BTreeMap<PathId, u8>,
}

impl Sessions {
    fn least_multiplier(&self, probe: &Probe) -> u8 {
        let Subject::Path(path) = &probe.subject else { return 0 };
        self.least_multipliers.get(path).copied().unwrap_or(0)
    }
}

/// Gets each probe whose state has changed, with the state before.
type OnChange<'a> = &'a (dyn Fn(&Probe, Verdict, &ProbeStatus) + Sync);

impl Client {
    /// Never hold this lock while waiting.
    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_probes(&self, probes: Vec<Probe>, now: MonoMs) {
        let mut sessions = self.sessions();
        let mut before = std::mem::take(&mut sessions.probes);
        for probe in probes {
            let same = before.remove(&probe.id).filter(|(old, _)| old.target == probe.target);
            let status =
                same.map_or_else(|| ProbeStatus { since: now, ..ProbeStatus::default() }, |(_, it)| it);
            sessions.probes.insert(probe.id.clone(), (probe, status));
        }
        self.changed.notify_one();
    }

    /// Holds exactly these sessions down: for [`LASTS_MS`](crate::withdrawal::LASTS_MS), and then until their tunnels carry packets.
    pub fn withdraw(&self, probes: BTreeSet<ProbeId>) {
        self.sessions().withdrawn = Some(probes);
        self.changed.notify_one();
    }

    /// A ping has been answered through a path that was `Down`. Its sessions need not wait for their next packet.
    pub fn line_is_back(&self, path: &PathId) {
        let Sessions { probes, back, .. } = &mut *self.sessions();
        let subject = Subject::Path(path.clone());
        let ended = probes
            .values()
            .filter(|(probe, status)| probe.subject == subject && status.state == Verdict::Down);
        back.extend(ended.map(|(probe, _)| probe.id.clone()));
        if !back.is_empty() {
            self.changed.notify_one();
        }
    }

    /// The sessions of these paths must outlast so many losses in a row, which their load causes. The others need not.
    pub fn set_least_multipliers(&self, multipliers: BTreeMap<PathId, u8>) {
        let mut sessions = self.sessions();
        if sessions.least_multipliers != multipliers && !sessions.probes.is_empty() {
            sessions.least_multipliers = multipliers;
            self.changed.notify_one();
        }
    }

    pub fn states(&self) -> Vec<(ProbeId, ProbeStatus)> {
        self.sessions().probes.iter().map(|(id, (_, status))| (id.clone(), status.clone())).collect()
    }

    /// Tells the speaker which sessions to have, and hears their states, for ever.
    pub async fn follow(&self, clock: &dyn Clock, on_change: OnChange<'_>) {
        // Until the node has read its policy, the speaker keeps the sessions that it has.
        self.changed.notified().await;
        loop {
            if let Err(error) = self.talk(on_change).await {
                let why = match error.kind() {
                    io::ErrorKind::ConnectionRefused => {
                        format!("no BFD speaker runs on this host; {START_IT}")
                    }
                    _ => format!("the BFD speaker on this host does not answer: {error}"),
                };
                let (now, last_error) = (clock.now(), Some(why));
                self.update(on_change, |_, known| {
                    let since = if known.state == Verdict::Unknown { known.since } else { now };
                    let (last_error, last_answer) = (last_error.clone(), known.last_answer);
                    Some(ProbeStatus { since, last_error, last_answer, ..ProbeStatus::default() })
                });
            }
            if self.sessions().probes.is_empty() {
                self.changed.notified().await;
            } else {
                sleep(RECONNECT).await;
            }
        }
    }

    /// Returns when no session is wanted any more.
    async fn talk(&self, on_change: OnChange<'_>) -> io::Result<()> {
        let mut wire = Wire::connect()?;
        loop {
            let wanted = self.wanted();
            wire.send(&wanted)?;
            if wanted.is_empty() {
                return Ok(());
            }
            loop {
                let mut said: BTreeMap<ProbeId, ProbeStatus> = tokio::select! {
                    () = self.changed.notified() => break,
                    said = timeout(SILENCE, wire.next()) => said??,
                };
                self.update(on_change, |id, _| said.remove(id));
            }
        }
    }

    fn wanted(&self) -> Vec<Wanted> {
        let mut sessions = self.sessions();
        let withdrawn = sessions.withdrawn.take();
        let back = std::mem::take(&mut sessions.back);
        let wanted = sessions.probes.values().map(|(probe, status)| Wanted {
            probe: probe.clone(),
            withdrawn: withdrawn.as_ref().map_or(status.withdrawn, |ids| ids.contains(&probe.id)),
            undecided: withdrawn.is_none(),
            line_is_back: back.contains(&probe.id),
            least_multiplier: sessions.least_multiplier(probe),
        });
        wanted.collect()
    }

    fn update(
        &self,
        on_change: OnChange<'_>,
        mut new: impl FnMut(&ProbeId, &ProbeStatus) -> Option<ProbeStatus>,
    ) {
        let mut changes = Vec::new();
        for (id, (probe, known)) in &mut self.sessions().probes {
            let Some(status) = new(id, known) else { continue };
            if (status.state, status.withdrawn) != (known.state, known.withdrawn) {
                changes.push((probe.clone(), known.state, status.clone()));
            }
            *known = status;
        }
        changes.iter().for_each(|(probe, was, status)| on_change(probe, *was, status));
    }
}
