//! This node's copy of the access list, and the one way in which the list is changed.
//!
//! ```text
//!  Join, Admin ─► commit ─┬─ before the cluster has formed: the founder alone ─► its file
//!                         └─ the leader's log ─► the state ─┐
//!                                other nodes' copies ───────┴─► this copy ─► TLS, and the file
//! ```

mod admin;
mod services;
mod upkeep;

pub(crate) use services::GUEST_REQUEST_BYTES;

use crate::admin::forward::{Peers, write_error};
use crate::compat;
use crate::policy_file::PolicyFile;
use crate::trust::Trust;
use arbiter_access::ListFile;
use arbiter_control::clock::Clock;
use arbiter_core::access::{AccessChange, AccessList};
use arbiter_core::command::{Applied, Command, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_proto::v1;
use arbiter_raft::RaftNode;
use arbiter_tls::Credentials;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tonic::{Code, Status};

/// How long a change may take to be committed and applied.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Access {
    pub me: NodeId,
    pub trust: Trust,
    pub raft: RaftNode,
    pub peers: Peers,
    /// The same nodes, also if their certificates have expired. Only a node with an empty disk asks these.
    pub expired_peers: Peers,
    pub file: Arc<PolicyFile>,
    pub clock: Arc<dyn Clock>,
    /// The addresses in this node's configuration, with its own.
    pub configured: BTreeMap<NodeId, String>,
    /// Where the file of the list is.
    pub folder: PathBuf,
    /// What that file has. It is locked while it is written.
    pub stored: Mutex<ListFile>,
}

impl Access {
    fn list(&self) -> Arc<AccessList> {
        Arc::clone(&self.trust.access().borrow())
    }

    fn state(&self) -> Arc<ClusterState> {
        Arc::clone(&self.raft.state().borrow())
    }

    /// The policy in force, or the one with which the cluster will form.
    pub fn policy(&self) -> Arc<Policy> {
        let state = self.state();
        if state.cluster_id.is_some() { Arc::clone(&state.policy) } else { self.file.policy() }
    }

    fn addresses(&self) -> BTreeMap<NodeId, String> {
        let mut addresses = self.configured.clone();
        addresses.extend(self.raft.view().borrow().addresses.clone());
        addresses
    }

    /// Uses this list from now on, unless the present one is newer.
    fn adopt(&self, list: Arc<AccessList>) {
        let own = self.trust.credentials().map(Credentials::fingerprint);
        self.trust.access().send_if_modified(|present| {
            // A node that has just joined has a part of the list, without a number. Its log passes through older ones.
            let is_from_before_joining =
                present.is_unused() && self.trust.has_joined() && list.nodes.get(&self.me) != own.as_ref();
            let is_news = list.serial >= present.serial && *present != list && !is_from_before_joining;
            if is_news {
                *present = list;
            }
            is_news
        });
    }

    /// When this returns, this node's copy has the change. Each change can be repeated.
    async fn commit(&self, change: AccessChange, by: &str) -> Result<(), Status> {
        if self.state().cluster_id.is_none() {
            return self.commit_as_founder(&change).await;
        }

        let leader = self.raft.view().borrow().leader;
        match leader {
            Some(leader) if leader == self.me => self.commit_as_leader(change, by).await,
            Some(leader) => self.ask_leader(leader, &change, by).await,
            None => Err(Status::unavailable(
                "no leader is known: a majority of the nodes must run and reach each other",
            )),
        }
    }

    /// The file is written first, so that a used token is still used after a crash.
    async fn commit_as_founder(&self, change: &AccessChange) -> Result<(), Status> {
        let mut stored = self.stored.lock().await;
        if !stored.is_founding {
            return Err(Status::unavailable("this node is not part of a formed cluster yet"));
        }

        let mut list = AccessList::clone(&self.list());
        list.change(change, self.clock.wall_ms())
            .map_err(|refusal| Status::failed_precondition(refusal.to_string()))?;
        let new = ListFile { is_founding: true, list };
        self.write(new.clone()).await.map_err(|error| Status::unavailable(format!("{error:#}")))?;

        self.adopt(Arc::new(new.list.clone()));
        *stored = new;
        Ok(())
    }

    async fn commit_as_leader(&self, change: AccessChange, by: &str) -> Result<(), Status> {
        let confirmed = self.raft.confirm_leadership(COMMIT_TIMEOUT).await;
        confirmed.map_err(|error| Status::unavailable(error.to_string()))?;
        let state = self.state();
        if !compat::has_access_list(&state) {
            return Err(self.too_old());
        }

        let own = self.list();
        if own.serial > state.access.serial {
            self.propose(AccessChange::Restore(AccessList::clone(&own)), &state.policy.node_name(self.me))
                .await?;
        }
        self.propose(change, by).await
    }

    /// A cluster that was formed without all of its nodes raises its rules a moment later.
    fn too_old(&self) -> Status {
        if self.trust.has_joined() {
            return Status::unavailable("the cluster has only just formed");
        }
        Status::failed_precondition(
            "this needs a newer version of `arbiterd` on every node: upgrade them first; nothing was changed",
        )
    }

    /// What `apply` would refuse or skip is not proposed. So a guest with a used token can't fill the log.
    async fn propose(&self, change: AccessChange, by: &str) -> Result<(), Status> {
        let wall_ms = self.clock.wall_ms();
        let tried = AccessList::clone(&self.state().access).change(&change, wall_ms);
        if tried.map_err(|refusal| Status::failed_precondition(refusal.to_string()))?.is_some() {
            let command = Command::Access { change: Box::new(change), by: by.to_owned() };
            let entry = match self.raft.propose(Proposal { wall_ms, command }, COMMIT_TIMEOUT).await {
                Ok((_, Applied::Refused(refusal))) => {
                    return Err(Status::failed_precondition(refusal.to_string()));
                }
                Ok((entry, _)) => entry,
                Err(error) if error.is_certainly_not_proposed() => {
                    return Err(Status::unavailable(error.to_string()));
                }
                Err(error) => return Err(Status::deadline_exceeded(error.to_string())),
            };
            let mut states = self.raft.state();
            let applied = states.wait_for(|state| state.applied.index >= entry.index).await.map(drop);
            applied.map_err(|_| Status::deadline_exceeded("this node ends"))?;
        }

        self.adopt(Arc::clone(&self.state().access));
        Ok(())
    }

    async fn ask_leader(&self, leader: NodeId, change: &AccessChange, by: &str) -> Result<(), Status> {
        let request = v1::ProposeAccessRequest { change_json: to_json(change)?, by: by.to_owned() };
        let reply = self.peers.access(leader)?.propose(request).await.map_err(|status| match status.code() {
            Code::Unimplemented => self.too_old(),
            _ => write_error(status),
        });

        self.adopt(Arc::new(from_json(&reply?.into_inner().json)?));
        Ok(())
    }

    async fn write(&self, content: ListFile) -> anyhow::Result<()> {
        let folder = self.folder.clone();
        tokio::task::spawn_blocking(move || content.write(&folder)).await?
    }
}

fn to_json(value: &impl serde::Serialize) -> Result<Vec<u8>, Status> {
    serde_json::to_vec(value).map_err(|error| Status::internal(error.to_string()))
}

/// The error quotes nothing, because the text has secrets.
fn from_json<T: serde::de::DeserializeOwned>(json: &[u8]) -> Result<T, Status> {
    serde_json::from_slice(json).map_err(|error| {
        Status::invalid_argument(format!("the JSON is not valid at column {}", error.column()))
    })
}

/// A fingerprint, the id of a token, or its proof key: 32 bytes in hexadecimal.
fn hash(what: &str, text: String) -> Result<String, Status> {
    if text.len() != 64 || !text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
        return Err(Status::invalid_argument(format!("{what} must have 64 hexadecimal digits")));
    }
    Ok(text)
}
