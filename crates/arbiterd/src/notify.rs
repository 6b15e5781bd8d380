//! Connects `arbiter-notify` to this node: to its control loop, its log, its disk, its peers and SNS.

use crate::admin::forward::{Peers, peer_error};
use crate::own_alarms::OwnAlarms;
use crate::small_file;
use crate::trust::Trust;
use arbiter_control::clock::Clock;
use arbiter_control::{Control, Snapshot};
use arbiter_core::command::{Applied, Episode, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Receiver, region_of_topic};
use arbiter_core::time::MonoMs;
use arbiter_ec2::sns::{Publication, publish};
use arbiter_notify::channel::{ATTEMPT_TIMEOUT, Channels, Topics};
use arbiter_notify::{Failure, Host, Message, record_episodes};
use arbiter_proto::v1;
use arbiter_proto::v1::notify_server::Notify;
use arbiter_raft::RaftNode;
use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};

/// How long a record may take to be committed.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// What a call to another node may take beyond its work.
const ON_THE_WAY: Duration = Duration::from_secs(1);

/// The directory with secrets and programs, beside the configuration file.
const FOLDER: &str = "notify";

/// What this node has told without a leader, in its data directory.
const EPISODES_FILE: &str = "told-alone.json";

/// The version of that file's format. A file of another version is ignored.
const EPISODES_VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Kept {
    version: u32,
    episodes: Vec<Episode>,
}

/// `file` is the configuration file.
pub(crate) fn channels(file: &Path, trust: &Trust, clock: Arc<dyn Clock>) -> Channels {
    Channels::new(file.with_file_name(FOLDER), trust.access().subscribe(), Arc::new(Sns), clock)
}

struct Sns;

#[async_trait]
impl Topics for Sns {
    async fn publish(&self, topic: &str, message: &Message) -> Result<String, String> {
        let region = region_of_topic(topic).ok_or("the ARN of the topic is not valid")?.to_owned();
        let (text, Message { title, id, cluster, .. }) = (message.text(), message.clone());
        publish(Publication { topic: topic.to_owned(), region, subject: title, text, id, group: cluster })
            .await
    }
}

pub(crate) struct Notifications {
    pub me: NodeId,
    pub control: Control,
    pub raft: RaftNode,
    pub peers: Peers,
    pub own_alarms: OwnAlarms,
    pub channels: Channels,
    pub clock: Arc<dyn Clock>,
}

impl Notifications {
    fn cluster_id(&self) -> String {
        self.raft.state().borrow().cluster_id.as_ref().map(|id| id.0.clone()).unwrap_or_default()
    }

    /// A node from before a recovery must not speak for this cluster.
    fn is_of_this_cluster(&self, cluster_id: &str) -> Result<(), Status> {
        match cluster_id == self.cluster_id() {
            true => Ok(()),
            false => Err(Status::failed_precondition("it belongs to another cluster")),
        }
    }

    fn episodes_file(&self) -> PathBuf {
        self.own_alarms.data_dir.join(EPISODES_FILE)
    }
}

fn within<T>(limit: Duration, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(limit + ON_THE_WAY);
    request
}

#[async_trait]
impl Host for Notifications {
    fn now(&self) -> MonoMs {
        self.clock.now()
    }

    async fn snapshot(&self) -> Result<Snapshot, String> {
        let mut snapshot = self.control.snapshot().await.map_err(|error| error.to_string())?;
        // A leader records them, and a node without one names them as the cause.
        if snapshot.epoch.is_some() || snapshot.leader.is_none() {
            self.own_alarms.add_to(&mut snapshot);
        }
        Ok(snapshot)
    }

    async fn still_holds(&self, snapshot: &Snapshot) -> bool {
        self.control.still_holds(snapshot).await
    }

    async fn propose(&self, proposal: Proposal) -> Result<(), String> {
        match self.raft.propose(proposal, PROPOSE_TIMEOUT).await.map_err(|error| error.to_string())? {
            (_, Applied::Refused(refusal)) => Err(refusal.to_string()),
            _ => Ok(()),
        }
    }

    async fn send(&self, via: NodeId, receiver: &Receiver, message: &Message) -> Result<String, Failure> {
        if via == self.me {
            return self.channels.send(receiver, message).await;
        }
        let message = serde_json::to_vec(message).map_err(|error| error.to_string())?;
        let request =
            v1::SendRequest { cluster_id: self.cluster_id(), receiver: receiver.name.clone(), message };
        let sent = async { self.peers.notify(via)?.send(within(ATTEMPT_TIMEOUT, request)).await };
        let v1::SendReply { accepted, said, refused, retry_after_ms } =
            sent.await.map_err(|error| peer_error(&error))?.into_inner();
        if accepted { Ok(said) } else { Err(Failure { why: said, is_refusal: refused, retry_after_ms }) }
    }

    async fn hand_over(&self, leader: NodeId, episodes: Vec<Episode>) -> Result<(), String> {
        if leader == self.me {
            return record_episodes(self, episodes).await;
        }
        let episodes = serde_json::to_vec(&episodes).map_err(|error| error.to_string())?;
        let request = within(PROPOSE_TIMEOUT, v1::RecordRequest { cluster_id: self.cluster_id(), episodes });
        let recorded = async { self.peers.notify(leader)?.record(request).await };
        recorded.await.map(drop).map_err(|error| peer_error(&error))
    }

    async fn keep(&self, episodes: &[Episode]) {
        let (path, kept) =
            (self.episodes_file(), Kept { version: EPISODES_VERSION, episodes: episodes.to_vec() });
        let written = tokio::task::spawn_blocking(move || {
            if let Err(error) = small_file::write(&path, &kept) {
                tracing::warn!(error = %format!("{error:#}"), "after a restart, this node will send no all-clear for what it has told");
            }
        });
        // A disk that hangs must not hold up the message.
        drop(tokio::time::timeout(ON_THE_WAY, written).await);
    }

    async fn kept(&self) -> Vec<Episode> {
        match small_file::read::<Kept>(&self.episodes_file()) {
            Ok(kept) => {
                kept.filter(|it| it.version == EPISODES_VERSION).map(|it| it.episodes).unwrap_or_default()
            }
            Err(error) => {
                tracing::warn!(error = %format!("{error:#}"), "what this node has told without a leader gets no all-clear");
                Vec::new()
            }
        }
    }
}

fn parsed<'a, T: Deserialize<'a>>(json: &'a [u8]) -> Result<T, Status> {
    serde_json::from_slice(json)
        .map_err(|error| Status::invalid_argument(format!("the JSON is not valid: {error}")))
}

#[tonic::async_trait]
impl Notify for Notifications {
    async fn send(&self, request: Request<v1::SendRequest>) -> Result<Response<v1::SendReply>, Status> {
        let request = request.into_inner();
        self.is_of_this_cluster(&request.cluster_id)?;
        let policy = Arc::clone(&self.raft.state().borrow().policy);
        let sent = match policy.receivers.iter().find(|receiver| receiver.name == request.receiver) {
            Some(receiver) => self.channels.send(receiver, &parsed(&request.message)?).await,
            None => Err("it does not know this receiver yet".to_owned().into()),
        };
        Ok(Response::new(match sent {
            Ok(said) => v1::SendReply { accepted: true, said, ..v1::SendReply::default() },
            Err(Failure { why, is_refusal, retry_after_ms }) => {
                v1::SendReply { accepted: false, said: why, refused: is_refusal, retry_after_ms }
            }
        }))
    }

    async fn record(&self, request: Request<v1::RecordRequest>) -> Result<Response<v1::RecordReply>, Status> {
        let request = request.into_inner();
        self.is_of_this_cluster(&request.cluster_id)?;
        record_episodes(self, parsed(&request.episodes)?).await.map_err(Status::unavailable)?;
        Ok(Response::new(v1::RecordReply {}))
    }
}
