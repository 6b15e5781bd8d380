//! The stream from one node of the followed cluster. It is opened again whenever it ends.

use super::received::{Received, Update};
use crate::assignments::{ASSIGNED_VERSION, SEND_INTERVAL};
use crate::causes::innermost;
use crate::stream_endpoint::LOOK_UP_AND_CONNECT_TIMEOUT;
use arbiter_core::follow::FollowedRoute;
use arbiter_core::ids::{ClusterId, Epoch, LogIndex, PathId, RouteId};
use arbiter_core::policy::FOLLOWING_ROUTES_MAX;
use arbiter_core::time::MonoMs;
use arbiter_proto::v1;
use arbiter_proto::v1::assignments_client::AssignmentsClient;
use arbiter_tls::Dialer;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tonic::Status;

/// A stream without a message for this long is broken: the other side sends one every second.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(3);

/// The wait before the next attempt doubles with each failure, from the first value to the second. It stays short because the
/// connection may use a route that is moving at this moment.
const RETRY_FIRST: Duration = Duration::from_millis(200);
const RETRY_LAST: Duration = Duration::from_secs(2);

/// The largest message in bytes. A hundred routes have a few kilobytes.
const MESSAGE_BYTES: usize = 256 * 1024;

/// Longer names of other clusters are cut to this many characters in errors.
const NAME_CHARS: usize = 200;

/// Keeps a stream open to one address.
#[derive(Clone)]
pub(super) struct Subscriber {
    pub follower: String,
    /// The name of the cluster to follow.
    pub cluster: String,
    pub address: String,
    pub line: Dialer,
    pub received: Arc<Received>,
}

impl Subscriber {
    /// Ends when the sender of `routes` is dropped, that is, when the node ends.
    pub async fn run(self, mut routes: watch::Receiver<BTreeSet<RouteId>>) {
        let (mut wait, mut logged) = (RETRY_FIRST, String::new());
        loop {
            let asked = routes.borrow_and_update().clone();
            if asked.is_empty() {
                match routes.changed().await {
                    Ok(()) => continue,
                    Err(_) => return,
                }
            }
            let mut heard = false;
            let ended = tokio::select! {
                ended = self.receive(&asked, &mut heard) => ended,
                alive = routes.changed() => match alive {
                    Ok(()) => continue,
                    Err(_) => return,
                },
            };
            if heard {
                if !logged.is_empty() {
                    tracing::info!(address = self.address, "the followed cluster sends assignments again");
                }
                (wait, logged) = (RETRY_FIRST, String::new());
            }
            let error = match ended {
                // The normal end after the lifetime of a stream. Start the next one at once, on a new connection.
                Ok(()) if heard => continue,
                Ok(()) => "the node ended the stream without a message".to_owned(),
                Err(error) => innermost(&error),
            };
            if logged != error {
                tracing::warn!(
                    address = self.address,
                    error,
                    "can't receive assignments from the followed cluster at this address"
                );
                logged = error;
            }
            tokio::time::sleep(wait).await;
            wait = (wait * 2).min(RETRY_LAST);
        }
    }

    /// Receives messages until the stream ends. Sets `heard` after the first one.
    async fn receive(&self, routes: &BTreeSet<RouteId>, heard: &mut bool) -> Result<(), Status> {
        let late = |_| Status::deadline_exceeded(format!("no answer within {LOOK_UP_AND_CONNECT_TIMEOUT:?}"));
        let begin = async {
            let channel = self.line.connect().await.map_err(|error| Status::from_error(Box::new(error)))?;
            let mut client = AssignmentsClient::new(channel).max_decoding_message_size(MESSAGE_BYTES);
            let routes = routes.iter().map(|route| route.0.clone()).collect();
            client.watch(v1::WatchRequest { follower: self.follower.clone(), routes }).await
        };
        let mut stream =
            tokio::time::timeout(LOOK_UP_AND_CONNECT_TIMEOUT, begin).await.map_err(late)??.into_inner();
        loop {
            let silent = |_| {
                let why =
                    format!("no message for {SILENCE_TIMEOUT:?}; one is expected every {SEND_INTERVAL:?}");
                Status::deadline_exceeded(why)
            };
            let message = tokio::time::timeout(SILENCE_TIMEOUT, stream.message()).await.map_err(silent)??;
            let Some(assigned) = message else { return Ok(()) };
            let update = read(assigned, &self.cluster, self.received.clock.now())?;
            self.received.store(&self.address, update);
            *heard = true;
        }
    }
}

/// Parses a message that was received at `at`, and checks that it is from the cluster `meant`.
pub(super) fn read(assigned: v1::Assigned, meant: &str, at: MonoMs) -> Result<Update, Status> {
    let refused = |why: String| Err(Status::failed_precondition(why));
    if assigned.version != ASSIGNED_VERSION {
        let version = assigned.version;
        return refused(format!(
            "the node sends format version {version}, this program reads version {ASSIGNED_VERSION}: \
             install the same version on both clusters. Until then the last assignments are kept"
        ));
    }
    if assigned.cluster != meant || assigned.cluster_id.is_empty() {
        let theirs: String = assigned.cluster.chars().take(NAME_CHARS).collect();
        return refused(format!("the node belongs to the cluster `{theirs}`, but `{meant}` is configured"));
    }
    if assigned.routes.len() > FOLLOWING_ROUTES_MAX {
        let count = assigned.routes.len();
        return refused(format!("the node sends {count} routes: at most {FOLLOWING_ROUTES_MAX} are allowed"));
    }
    let route = |route: v1::AssignedRoute| {
        let (path, epoch, index) = (PathId(route.path), Epoch(route.epoch), LogIndex(route.index));
        (RouteId(route.route), FollowedRoute { path, epoch, index })
    };
    Ok(Update {
        cluster: ClusterId(assigned.cluster_id),
        node: assigned.node,
        routes: assigned.routes.into_iter().map(route).collect(),
        at,
        as_of_ms: assigned.as_of_ms,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_of_another_version_are_ignored() {
        let message = |version| v1::Assigned {
            version,
            cluster: "cloud".to_owned(),
            cluster_id: "c".to_owned(),
            ..v1::Assigned::default()
        };
        assert!(read(message(ASSIGNED_VERSION), "cloud", MonoMs(1)).is_ok());
        let Err(refused) = read(message(ASSIGNED_VERSION + 1), "cloud", MonoMs(1)) else {
            panic!("a later version was taken");
        };
        for word in ["version 2", "reads version 1", "install the same version"] {
            assert!(refused.message().contains(word), "`{word}` in: {refused}");
        }
    }
}
