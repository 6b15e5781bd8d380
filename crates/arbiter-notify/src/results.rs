//! Which receivers can't be reached.

use arbiter_core::health::{Alarm, Code, sort};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The newest result for each receiver, by name. It is known only to the node that had something to tell.
#[derive(Debug, Clone, Default)]
pub struct Results(Arc<Mutex<BTreeMap<String, Result<(), String>>>>);

impl Results {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Result<(), String>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note(&self, receiver: &str, result: Result<(), String>) {
        self.lock().insert(receiver.to_owned(), result);
    }

    /// Whether the newest message has reached the receiver.
    pub(crate) fn is_well(&self, receiver: &str) -> bool {
        self.lock().get(receiver).is_some_and(Result::is_ok)
    }

    /// Forgets all receivers but these.
    pub(crate) fn keep(&self, is_kept: impl Fn(&str) -> bool) {
        self.lock().retain(|name, _| is_kept(name));
    }

    /// Adds an alarm for each receiver that can't be reached.
    pub fn add_to(&self, alarms: &mut Vec<Alarm>) {
        let failed = |(name, result): (&String, &Result<(), String>)| {
            let why = result.as_ref().err()?;
            Some(Alarm::new(Code::NotifyFails, name, why))
        };
        alarms.extend(self.lock().iter().filter_map(failed));
        sort(alarms);
    }
}
