//! The state of all probes. The driver changes it, and the prober reads it.

use crate::loads::Loads;
use crate::table::{Table, log_change};
use arbiter_control::clock::Clock;
use arbiter_core::policy::Probe;
use arbiter_core::probe::ProbeStatus;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, watch};

/// The data that the driver task shares with the callers of [`crate::SocketProber`].
pub(crate) struct Shared {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) table: Mutex<Table>,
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
