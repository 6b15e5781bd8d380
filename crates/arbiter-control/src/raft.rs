//! Implements the control loop's interface to the replicated log with Raft.

use crate::ports::consensus::{Consensus, Peer, ProposeError, Role, View};
use arbiter_core::command::{Applied, EntryId, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use arbiter_raft::{RaftNode, RaftView, Standing};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

pub struct RaftConsensus {
    raft: RaftNode,
    newest: Arc<Mutex<Arc<Seen>>>,
    changes: watch::Receiver<u64>,
}

/// A view of Raft, and the time when it was made. The ages in it keep growing while nothing changes.
struct Seen {
    view: RaftView,
    made: Instant,
    /// With only their addresses. A follower knows no more, so its steps share this.
    members: Arc<BTreeMap<NodeId, Peer>>,
}

impl Seen {
    fn now(views: &mut watch::Receiver<RaftView>) -> Arc<Self> {
        let view = views.borrow_and_update().clone();
        let peer = |address: &String| Peer { address: address.clone(), ..Peer::default() };
        let members = Arc::new(view.addresses.iter().map(|(id, address)| (*id, peer(address))).collect());
        Arc::new(Self { view, made: Instant::now(), members })
    }
}

impl RaftConsensus {
    /// Starts a task that follows Raft's view, on the current runtime.
    pub fn new(raft: RaftNode) -> Self {
        let mut views = raft.view();
        let newest = Arc::new(Mutex::new(Seen::now(&mut views)));
        let (sender, changes) = watch::channel(0);
        let kept = Arc::clone(&newest);
        tokio::spawn(async move {
            while views.changed().await.is_ok() {
                let seen = Seen::now(&mut views);
                let mut newest = kept.lock().unwrap_or_else(PoisonError::into_inner);
                let before = std::mem::replace(&mut *newest, Arc::clone(&seen));
                drop(newest);
                // In a busy log the indexes change all the time. The control loop is woken only when one of these values changes.
                let parts = |v: &RaftView| {
                    (v.role, v.term, v.leader, v.voters.clone(), v.learners.clone(), v.fatal.clone())
                };
                if parts(&before.view) != parts(&seen.view) {
                    sender.send_modify(|count| *count += 1);
                }
            }
        });
        Self { raft, newest, changes }
    }

    fn members_as_leader(&self, view: &RaftView) -> BTreeMap<NodeId, Peer> {
        let peer = |id: NodeId, address: &String| Peer {
            address: address.clone(),
            lag: view.lag.get(&id).copied().flatten(),
            answered_ms: self.raft.heard_from(id).map(millis),
            stores: self.raft.stores(id),
        };
        view.addresses.iter().map(|(id, address)| (*id, peer(*id, address))).collect()
    }
}

#[async_trait]
impl Consensus for RaftConsensus {
    async fn propose(&self, proposal: Proposal, timeout_ms: u64) -> Result<(EntryId, Applied), ProposeError> {
        let timeout = Duration::from_millis(timeout_ms);
        self.raft.propose(proposal, timeout).await.map_err(|error| match error {
            arbiter_raft::ProposeError::NotLeader { leader } => ProposeError::NotLeader { leader },
            arbiter_raft::ProposeError::Unknown(_) => ProposeError::Unknown(timeout_ms),
            other => ProposeError::NotProposed(other.to_string()),
        })
    }

    fn state(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.raft.state()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.changes.clone()
    }

    fn view(&self) -> View {
        let seen = Arc::clone(&self.newest.lock().unwrap_or_else(PoisonError::into_inner));
        let view = &seen.view;
        let since_ms = millis(seen.made.elapsed());
        let leads = view.leads();
        // A leader that is the only voter is its own majority. No answers of other nodes renew this time, so it would seem old.
        let alone = leads && view.voters.iter().eq([&view.id]);
        let acked_ms = view.millis_since_quorum_ack.map(|ms| ms.saturating_add(since_ms));
        let members = if leads { Arc::new(self.members_as_leader(view)) } else { Arc::clone(&seen.members) };
        View {
            role: match view.role {
                arbiter_raft::Role::Leader if view.leads() => Role::Leader,
                arbiter_raft::Role::Candidate => Role::Candidate,
                arbiter_raft::Role::Learner => Role::Learner,
                _ => Role::Follower,
            },
            term: view.term,
            leader: view.leader,
            leader_heard_ms: self.raft.leader_heard().map(millis),
            voted_ms: self.raft.voted().map(millis),
            quorum_acked_ms: if alone { Some(0) } else { acked_ms },
            last_log: self.raft.last_log(),
            not_admitted: matches!(view.standing, Standing::Waiting { .. } | Standing::Refused { .. }),
            applied: view.applied.0,
            voters: view.voters.clone(),
            learners: view.learners.clone(),
            members,
            joint: view.joint.clone(),
            disk_slow_ms: self.raft.disk_slow().map(millis),
            fatal: view.fatal.clone(),
        }
    }

    fn campaign(&self) {
        let raft = self.raft.clone();
        tokio::spawn(async move {
            if let Err(error) = raft.trigger_election().await {
                tracing::warn!(%error, "this node could not call an election");
            }
        });
    }

    async fn hand_over(&self, to: NodeId) -> Result<(), String> {
        self.raft.handover_to(to).await.map_err(|error| error.to_string())
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
