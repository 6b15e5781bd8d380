//! The state of all probes. The driver changes it, and the prober reads it.

use crate::loads::Loads;
use crate::overruled::Overruled;
use crate::table::{Table, log_change};
use arbiter_control::clock::Clock;
use arbiter_core::ids::ProbeId;
use arbiter_core::policy::Probe;
use arbiter_core::probe::ProbeStatus;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, watch};

/// The data that the driver task shares with the callers of [`crate::SocketProber`].
pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) table: Mutex<Table>,
    pub(crate) overruled: Mutex<Overruled>,
    pub(crate) set_changed: Notify,
    /// The probes of kind `bfd` have no machine in the table: the speaker has their sessions.
    pub(crate) sessions: arbiter_bfd::Client,
    /// Lock this before the table.
    pub(crate) loads: Mutex<Loads>,
    pub(crate) transitions: watch::Sender<u64>,
    pub(crate) sent: AtomicU64,
    pub(crate) in_flight: AtomicUsize,
}

impl Shared {
    /// Never hold this lock while waiting.
    pub(crate) fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn overruled(&self) -> MutexGuard<'_, Overruled> {
        self.overruled.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on, exactly these probes are `Down` for these reasons, whatever their answers.
    pub(crate) fn overrule(&self, reasons: BTreeMap<ProbeId, String>) {
        let why = reasons.values().next().cloned();
        if !self.overruled().set(reasons, self.clock.now()) {
            return;
        }

        match why {
            Some(why) => tracing::warn!(why, "forwarded packets miss a tunnel, so its probes count as Down"),
            None => tracing::info!("no route into a tunnel is missing any more"),
        }
        self.table().count_transition();
        self.announce();
    }

    /// Notifies the receivers of transitions, if there were any.
    pub(crate) fn announce(&self) {
        let now = self.table().transitions();
        self.transitions.send_if_modified(|known| std::mem::replace(known, now) != now);
    }

    pub(crate) fn loads(&self) -> MutexGuard<'_, Loads> {
        self.loads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn follow_speaker(self: Arc<Self>) {
        let on_change = |probe: &Probe, was, status: &ProbeStatus| {
            log_change(probe, was, status.state, status);
            self.table().count_transition();
            self.announce();
        };
        self.sessions.follow(&*self.clock, &on_change).await;
    }
}
