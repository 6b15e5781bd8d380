//! This node's copy of the access list, and the one way in which the list is changed.
//!
//! ```text
//!  Join, Admin ─► commit ─┬─ before the cluster has formed: the founder alone ─► its file
//!                         └─ the leader's log ─► the state ─┐
//!                   other nodes, without a leader ──────────┴─► this copy ─► TLS, and the file
//! ```

mod admin;
mod services;
mod upkeep;

pub(crate) use services::GUEST_REQUEST_BYTES;

use crate::admin::forward::{Peers, write_error};
use crate::policy_file::PolicyFile;
use crate::rights::unconfirmed;
use crate::trust::Trust;
use arbiter_access::ListFile;
use arbiter_control::clock::Clock;
use arbiter_core::access::{AccessChange, AccessList};
use arbiter_core::access_copy::{AccessCopy, first_list};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_proto::v1;
use arbiter_raft::{MemberError, RaftNode, Standing};
use arbiter_tls::Credentials;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tonic::Status;

/// How long a follower waits for a change that its leader has committed. The next heartbeat brings it.
const APPLIED_WITHIN: Duration = Duration::from_secs(1);

pub(crate) struct Access {
    pub me: NodeId,
    pub trust: Trust,
    pub raft: RaftNode,
    pub peers: Peers,
    /// The same nodes, also if their certificates have expired. Only a node with an empty disk asks these.
    pub expired_peers: Peers,
    pub file: Arc<PolicyFile>,
    pub clock: Arc<dyn Clock>,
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

    /// The address of each member, and of each node of the policy that has one. The file's address may be that of a relay.
    fn addresses(&self) -> BTreeMap<NodeId, String> {
        let policy = self.policy();
        let known =
            policy.nodes.iter().filter_map(|node| Some((node.id, self.raft.addresses().of(node.id, None)?)));
        let mut addresses: BTreeMap<NodeId, String> = known.collect();
        addresses.extend(self.raft.view().borrow().addresses.clone());
        addresses
    }

    /// Replaces this node's copy by the list that `choose` returns. Returns whether there is one.
    fn adopt(&self, choose: impl FnOnce(AccessCopy<'_>) -> Option<Arc<AccessList>>) -> bool {
        let key = self.trust.credentials().filter(|_| self.trust.has_joined()).map(Credentials::fingerprint);
        self.trust.access().send_if_modified(|list| {
            // Read under the lock, so that an older state can't overtake a newer one.
            let state = self.state();
            let copy = AccessCopy { node: self.me, key: key.as_ref(), list, state: &state };
            let Some(chosen) = choose(copy) else { return false };
            *list = chosen;
            true
        })
    }

    fn adopt_log(&self) {
        self.adopt(|copy| {
            copy.takes_log(self.raft.is_current(copy.state)).then(|| Arc::clone(&copy.state.access))
        });
    }

    /// A node that forwards a request has checked its author against its own copy, which may lack a revocation.
    ///
    /// With a CA the name is not enough: a later certificate may have it.
    pub fn require_not_revoked(&self, name: &str) -> Result<(), Status> {
        let access = &self.state().access;
        if self.trust.has_joined() && access.unconfirmed_person(name).is_some() {
            return Err(Status::permission_denied(format!("{}; nothing was done", unconfirmed(name))));
        }
        if self.trust.has_joined() && access.has_revoked(name) {
            return Err(Status::permission_denied(format!(
                "the access of `{name}` was revoked; nothing was done"
            )));
        }
        Ok(())
    }

    /// Returns the list after the change. Each change can be repeated.
    async fn commit(&self, change: AccessChange, by: &str) -> Result<Arc<AccessList>, Status> {
        if self.state().cluster_id.is_none() {
            return self.commit_as_founder(&change).await;
        }

        let view = self.raft.view().borrow().clone();
        if let Standing::Refused { reason } = view.standing {
            return Err(Status::unavailable(reason));
        }
        match view.leader {
            Some(leader) if leader == self.me => self.commit_as_leader(change, by).await,
            Some(leader) => self.ask_leader(leader, &change, by).await,
            None => Err(Status::unavailable(
                "no leader is known: a majority of the nodes must run and reach each other",
            )),
        }
    }

    /// The file is written first, so that a used token is still used after a crash.
    async fn commit_as_founder(&self, change: &AccessChange) -> Result<Arc<AccessList>, Status> {
        let mut stored = self.stored.lock().await;
        // Once the founding has begun, the first entry of the log may have the list already.
        let is_alone = matches!(self.raft.view().borrow().standing, Standing::Waiting { .. });
        if !stored.is_founding || !is_alone {
            return Err(Status::unavailable("this node is not part of a formed cluster yet"));
        }

        let mut list = AccessList::clone(&self.list());
        list.change(change, self.clock.wall_ms())
            .map_err(|refusal| Status::failed_precondition(refusal.to_string()))?;
        let new = ListFile { is_founding: true, is_joining: false, was_in_log: false, list };
        self.write(new.clone()).await.map_err(|error| Status::unavailable(format!("{error:#}")))?;

        self.trust.access().send_replace(Arc::new(new.list.clone()));
        *stored = new;
        Ok(self.list())
    }

    async fn commit_as_leader(&self, change: AccessChange, by: &str) -> Result<Arc<AccessList>, Status> {
        let state = self.state();
        if state.cluster_id.is_none() {
            return Err(Status::unavailable("the cluster has only just formed"));
        }
        // Tokens and nodes make these by themselves. All others are made by people.
        if !matches!(
            change,
            AccessChange::Redeem { .. } | AccessChange::Keep { .. } | AccessChange::Restore(_)
        ) {
            self.require_not_revoked(by)?;
        }

        if let Some(first) = first_list(&state, &self.list()) {
            self.propose(first, &state.policy.node_name(self.me)).await?;
        }
        self.propose(change, by).await?;
        self.adopt_log();
        Ok(Arc::clone(&self.state().access))
    }

    async fn propose(&self, change: AccessChange, by: &str) -> Result<(), Status> {
        // A host that joins waits until the other voters can admit it. Its token is still good.
        let can_wait = matches!(change, AccessChange::Redeem { .. });
        let Err(error) = self.raft.change_access(change, by).await else { return Ok(()) };

        let words = error.words(&|node| self.policy().node_name(node));
        Err(match error {
            MemberError::Doubt(reason) => Status::deadline_exceeded(reason),
            MemberError::Refused(_) => Status::failed_precondition(words),
            MemberError::Quorum { .. } | MemberError::Needed(_) if !can_wait => {
                Status::failed_precondition(format!("{words}; nothing was changed"))
            }
            _ => Status::unavailable(words),
        })
    }

    async fn ask_leader(
        &self,
        leader: NodeId,
        change: &AccessChange,
        by: &str,
    ) -> Result<Arc<AccessList>, Status> {
        let request = v1::ProposeAccessRequest { change_json: to_json(change)?, by: by.to_owned() };
        let reply = self.peers.access(leader)?.propose(request).await.map_err(write_error);

        let list: AccessList = from_json(&reply?.into_inner().json)?;

        // The change is committed also if this node lags behind.
        let mut states = self.raft.state();
        let applied = states.wait_for(|state| state.access.serial >= list.serial);
        drop(tokio::time::timeout(APPLIED_WITHIN, applied).await);
        self.adopt_log();
        Ok(Arc::new(list))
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
