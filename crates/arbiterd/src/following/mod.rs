//! Receives the route assignments of the cluster that this one follows.
//!
//! Each node of that cluster sends them over its own stream. The node that has applied more of its log has the newer
//! assignments. One working stream is enough.

mod stream;
#[cfg(test)]
mod tests;

use crate::stream_endpoint::{CONNECT_TIMEOUT, endpoint};
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_config::FollowConfig;
use arbiter_control::clock::Clock;
use arbiter_control::upstream::Upstream;
use arbiter_core::follow::{FollowedRoute, Heard, merge};
use arbiter_core::ids::{ClusterId, RouteId};
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::watch;

/// The last message of one node of the followed cluster.
#[derive(Debug, Clone)]
struct Update {
    cluster: ClusterId,
    node: String,
    routes: BTreeMap<RouteId, FollowedRoute>,
    /// When it was received.
    at: MonoMs,
    /// How old the sender's own information was then.
    as_of_ms: u64,
}

/// For `foreign`: the number of routes in a message, or why it is refused.
pub(crate) fn routes_in(assigned: arbiter_proto::v1::Assigned, meant: &str) -> Result<usize, tonic::Status> {
    stream::read(assigned, meant, MonoMs(0)).map(|update| update.routes.len())
}

/// The last message from each address.
struct Received {
    clock: Arc<dyn Clock>,
    began: MonoMs,
    by_address: Mutex<BTreeMap<String, Update>>,
    /// The id of the cluster whose assignments were used last.
    last: Mutex<Option<ClusterId>>,
    changes: watch::Sender<u64>,
}

impl Received {
    /// Stores a message. Notifies the control loop only if the assignments are new.
    fn store(&self, address: &str, update: Update) {
        let mut by_address = self.by_address.lock().unwrap_or_else(PoisonError::into_inner);
        let before = by_address.insert(address.to_owned(), update.clone());
        let same = |old: &Update| old.cluster == update.cluster && old.routes == update.routes;
        if !before.as_ref().is_some_and(same) {
            drop(by_address);
            self.changes.send_modify(|count| *count = count.wrapping_add(1));
        }
    }

    fn merged(&self) -> Option<Heard> {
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

/// The followed cluster, at the addresses in the configuration.
pub(crate) struct FollowedCluster {
    received: Arc<Received>,
    routes: watch::Sender<BTreeSet<RouteId>>,
}

impl FollowedCluster {
    /// Starts one task per address. They connect as soon as there is a route to follow.
    pub fn start(
        me: &str,
        follow: &FollowConfig,
        clock: Arc<dyn Clock>,
        trust: &Trust,
        tasks: &Tasks,
    ) -> Result<Self, tonic::transport::Error> {
        let received = Arc::new(Received {
            began: clock.now(),
            clock,
            by_address: Mutex::default(),
            last: Mutex::default(),
            changes: watch::Sender::new(0),
        });
        let routes = watch::Sender::new(BTreeSet::new());
        for address in &follow.nodes {
            let subscriber = stream::Subscriber {
                follower: me.to_owned(),
                cluster: follow.cluster.clone(),
                address: address.clone(),
                line: trust.line_to_cluster(endpoint(address)?, CONNECT_TIMEOUT, &follow.cluster),
                received: Arc::clone(&received),
            };
            tasks.finish("followed cluster", (subscriber, routes.subscribe()), |(it, routes)| it.run(routes));
        }
        Ok(Self { received, routes })
    }
}

impl Upstream for FollowedCluster {
    fn subscribe(&self, routes: BTreeSet<RouteId>) {
        self.routes.send_if_modified(|asked| {
            let other = *asked != routes;
            *asked = routes;
            other
        });
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.received.changes.subscribe()
    }

    fn heard(&self) -> Option<Heard> {
        self.received.merged()
    }
}
