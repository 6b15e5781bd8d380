//! The waits that receivers have asked for with `Retry-After`. They belong to the process, so they hold when it gains or loses the leadership.

use arbiter_core::policy::Receiver;
use arbiter_core::time::MonoMs;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The longest wait that a receiver can ask for. A wrong header must not silence a pager for a day.
const WAIT_MAX_MS: u64 = 900_000;

/// Each receiver with the end of its wait. One that the policy has changed since is another one. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct AskedWaits(Arc<Mutex<Vec<(Receiver, MonoMs)>>>);

impl AskedWaits {
    pub fn begin(&self, receiver: &Receiver, wait_ms: u64, now: MonoMs) {
        let mut waits = self.lock();
        waits.retain(|(other, until)| other.name != receiver.name && now < *until);
        waits.push((receiver.clone(), now.plus_ms(wait_ms.min(WAIT_MAX_MS))));
    }

    pub fn holds(&self, receiver: &Receiver, now: MonoMs) -> bool {
        self.lock().iter().any(|(asking, until)| asking == receiver && now < *until)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Receiver, MonoMs)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
