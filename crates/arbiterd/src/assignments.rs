//! Sends this cluster's route assignments to the clusters that follow it.

use arbiter_control::consensus::{Consensus, Role, View};
use arbiter_core::ids::RouteId;
use arbiter_core::policy::FOLLOWING_ROUTES_MAX;
use arbiter_core::state::ClusterState;
use arbiter_proto::v1;
use arbiter_proto::v1::assignments_server::Assignments;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

/// The version of the message format.
pub(crate) const ASSIGNED_VERSION: u32 = 1;

/// The message is repeated at least this often, so that a follower can detect silence.
pub(crate) const SEND_INTERVAL: Duration = Duration::from_secs(1);

/// The lifetime of a stream. It closes streams that no client reads any more.
const STREAM_LIFE: Duration = Duration::from_secs(60);

/// The most streams at once: nine nodes each of several clusters.
const STREAMS_MAX: usize = 64;

/// Unread messages per stream; with more the stream ends.
const UNREAD_MAX: usize = 4;

/// The age if this node has never heard a leader.
const NEVER_MS: u64 = u32::MAX as u64;

/// The gRPC service `Assignments`, for followers.
pub(crate) struct AssignmentsService {
    me: String,
    consensus: Arc<dyn Consensus>,
    state: watch::Receiver<Arc<ClusterState>>,
    streams: Arc<Semaphore>,
    /// Called for each new stream.
    note_follower: Box<dyn Fn() + Send + Sync>,
}

impl AssignmentsService {
    pub fn new(
        me: &str,
        consensus: Arc<dyn Consensus>,
        note_follower: impl Fn() + Send + Sync + 'static,
    ) -> Self {
        let state = consensus.state();
        Self {
            me: me.to_owned(),
            consensus,
            state,
            streams: Arc::new(Semaphore::new(STREAMS_MAX)),
            note_follower: Box::new(note_follower),
        }
    }
}

#[tonic::async_trait]
impl Assignments for AssignmentsService {
    type WatchStream = ReceiverStream<Result<v1::Assigned, Status>>;

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let v1::WatchRequest { follower, routes } = request.into_inner();
        if routes.len() > FOLLOWING_ROUTES_MAX {
            let why = format!("{} routes are too many: at most {FOLLOWING_ROUTES_MAX}", routes.len());
            return Err(Status::invalid_argument(why));
        }
        if self.state.borrow().cluster_id.is_none() {
            return Err(Status::unavailable("this node has not joined its cluster yet"));
        }
        let full = |_| Status::resource_exhausted(format!("this node already has {STREAMS_MAX} followers"));
        let permit = Arc::clone(&self.streams).try_acquire_owned().map_err(full)?;
        tracing::debug!(follower, "a node follows this cluster");
        (self.note_follower)();

        let (messages, stream) = mpsc::channel(UNREAD_MAX);
        let publisher = Publisher {
            me: self.me.clone(),
            consensus: Arc::clone(&self.consensus),
            routes: routes.into_iter().map(RouteId).collect(),
            messages,
            _permit: permit,
        };
        tokio::spawn(publisher.run(self.state.clone()));
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

/// Sends the messages of one stream.
struct Publisher {
    me: String,
    consensus: Arc<dyn Consensus>,
    routes: BTreeSet<RouteId>,
    messages: mpsc::Sender<Result<v1::Assigned, Status>>,
    _permit: OwnedSemaphorePermit,
}

impl Publisher {
    async fn run(self, mut state: watch::Receiver<Arc<ClusterState>>) {
        let ends = Instant::now() + STREAM_LIFE;
        let mut sent = None;
        let mut due = Instant::now();
        while Instant::now() < ends {
            let now = state.borrow_and_update().clone();
            let message = assigned(&self.me, &now, &self.consensus.view(), &self.routes);
            if sent.as_ref() != Some(&message.routes) || Instant::now() >= due {
                sent = Some(message.routes.clone());
                due = Instant::now() + SEND_INTERVAL;
                // Don't wait for a follower that does not read.
                if self.messages.try_send(Ok(message)).is_err() {
                    return;
                }
            }
            tokio::select! {
                alive = state.changed() => if alive.is_err() { return },
                () = sleep_until(due) => {}
                () = self.messages.closed() => return,
            }
        }
    }
}

/// The message for this moment.
fn assigned(me: &str, state: &ClusterState, view: &View, routes: &BTreeSet<RouteId>) -> v1::Assigned {
    let since_ms = if view.role == Role::Leader { view.quorum_acked_ms } else { view.leader_heard_ms };
    let route = |(id, assignment): (&RouteId, &arbiter_core::state::Assignment)| v1::AssignedRoute {
        route: id.0.clone(),
        path: assignment.path.0.clone(),
        epoch: assignment.epoch.0,
        index: assignment.index.0,
    };
    v1::Assigned {
        version: ASSIGNED_VERSION,
        cluster_id: state.cluster_id.as_ref().map(|id| id.0.clone()).unwrap_or_default(),
        cluster: state.policy.cluster.clone(),
        node: me.to_owned(),
        as_of_ms: since_ms.unwrap_or(NEVER_MS),
        routes: state.assignments.iter().filter(|(id, _)| routes.contains(*id)).map(route).collect(),
    }
}
