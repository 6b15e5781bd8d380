//! Receives the route assignments of the cluster that this one follows.
//!
//! Each node of that cluster sends them over its own stream. The node that has applied more of its log has the newer
//! assignments. One working stream is enough.

mod received;
mod stream;
#[cfg(test)]
mod tests;

use crate::stream_endpoint::{CONNECT_TIMEOUT, endpoint};
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_config::FollowConfig;
use arbiter_control::clock::Clock;
use arbiter_control::upstream::Upstream;
use arbiter_core::follow::Heard;
use arbiter_core::ids::RouteId;
use arbiter_core::time::MonoMs;
use received::Received;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;

/// For `foreign`: the number of routes in a message, or why it is refused.
pub(crate) fn routes_in(assigned: arbiter_proto::v1::Assigned, meant: &str) -> Result<usize, tonic::Status> {
    stream::read(assigned, meant, MonoMs(0)).map(|update| update.routes.len())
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
        let received = Arc::new(Received::new(clock));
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
