//! The probes that are `Down` whatever their answers, because the traffic does not take their way ([`crate::LostRoutes`]).

use arbiter_core::evidence::Verdict;
use arbiter_core::ids::ProbeId;
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Overruled {
    /// Since when, and why.
    now: BTreeMap<ProbeId, (MonoMs, String)>,
    /// When it last ended. A probe has been `Up` only since then, so that no route returns at once.
    ended: BTreeMap<ProbeId, MonoMs>,
}

impl Overruled {
    pub(crate) fn has(&self, probe: &ProbeId) -> bool {
        self.now.contains_key(probe)
    }

    /// Replaces the probes and their reasons. Returns whether the probes are others than before.
    pub(crate) fn set(&mut self, reasons: BTreeMap<ProbeId, String>, now: MonoMs) -> bool {
        let mut before = std::mem::take(&mut self.now);
        let has_changed = !before.keys().eq(reasons.keys());

        for (probe, why) in reasons {
            let since = before.remove(&probe).map_or(now, |(since, _)| since);
            self.now.insert(probe, (since, why));
        }
        self.ended.extend(before.into_keys().map(|probe| (probe, now)));
        has_changed
    }

    /// Corrects the states of all probes, and forgets the probes that are gone.
    pub(crate) fn correct(&mut self, states: &mut BTreeMap<ProbeId, ProbeStatus>) {
        self.ended.retain(|probe, _| states.contains_key(probe));
        for (probe, ended) in &self.ended {
            if let Some(status) = states.get_mut(probe).filter(|status| status.state == Verdict::Up) {
                status.since = status.since.max(*ended);
            }
        }

        for (probe, (since, why)) in &self.now {
            let Some(status) = states.get_mut(probe) else { continue };
            status.since = if status.state == Verdict::Down { status.since.min(*since) } else { *since };
            status.state = Verdict::Down;
            status.few_answers_since = None;
            status.may_be_limited = false;
            status.last_error = Some(why.clone());
        }
    }
}
