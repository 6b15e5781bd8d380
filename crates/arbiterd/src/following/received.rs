//! What the nodes of the followed cluster have sent.

use arbiter_control::clock::Clock;
use arbiter_core::follow::{FollowedRoute, Heard, merge};
use arbiter_core::ids::{ClusterId, RouteId};
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::watch;

/// The last message of one node of the followed cluster.
#[derive(Debug, Clone)]
pub(super) struct Update {
    pub cluster: ClusterId,
    pub node: String,
    pub routes: BTreeMap<RouteId, FollowedRoute>,
    /// When it was received.
    pub at: MonoMs,
    /// How old the sender's own information was then.
    pub as_of_ms: u64,
}

/// The last message from each address.
pub(super) struct Received {
    pub clock: Arc<dyn Clock>,
    began: MonoMs,
    by_address: Mutex<BTreeMap<String, Update>>,
    /// The id of the cluster whose assignments were used last.
    last: Mutex<Option<ClusterId>>,
    pub changes: watch::Sender<u64>,
}

impl Received {
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            began: clock.now(),
            clock,
            by_address: Mutex::default(),
            last: Mutex::default(),
            changes: watch::Sender::new(0),
        }
    }

    /// Stores a message. Notifies the control loop only if the assignments are new.
    pub fn store(&self, address: &str, update: Update) {
        let mut by_address = self.by_address.lock().unwrap_or_else(PoisonError::into_inner);
        let before = by_address.insert(address.to_owned(), update.clone());
        let same = |old: &Update| old.cluster == update.cluster && old.routes == update.routes;
        if !before.as_ref().is_some_and(same) {
            drop(by_address);
            self.changes.send_modify(|count| *count = count.wrapping_add(1));
        }
    }

    pub fn merged(&self) -> Option<Heard> {
        let now = self.clock.now();
        let heard = |update: &Update| Heard {
            cluster: update.cluster.clone(),
            from: update.node.clone(),
            age_ms: now.since_ms(update.at).saturating_add(update.as_of_ms),
            routes: update.routes.clone(),
        };
        let heard: Vec<_> = {
            let by_address = self.by_address.lock().unwrap_or_else(PoisonError::into_inner);
            by_address.values().map(heard).collect()
        };
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        // If two clusters answer at these addresses, stay with the last one: `merge` changes only after it has been silent.
        let heard = merge(last.as_ref(), now.since_ms(self.began), heard.into_iter())?;
        *last = Some(heard.cluster.clone());
        Some(heard)
    }
}
