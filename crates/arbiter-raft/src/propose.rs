//! Proposals: a command is proposed at most once, on this node, and only if it is the leader.

mod error;

pub(crate) use error::PROPOSALS_LIMIT;
pub use error::{PROPOSAL_LIMIT_BYTES, ProposeError};

use crate::leadership::Leadership;
use crate::machine::Raft;
use crate::node::RaftNode;
use crate::types::{TypeConfig, entry_id};
use arbiter_core::command::{Applied, EntryId, Proposal};
use arbiter_core::ids::NodeId;
use futures::future::BoxFuture;
use openraft::ReadPolicy;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResponse;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

impl RaftNode {
    /// Proposes a command and waits until it is committed and applied here. Returns its log position and the result of
    /// `apply`. The position is exact, because it contains the term and the leader of the entry.
    ///
    /// The command is proposed at most once, on this node, and never forwarded.
    ///
    /// # Errors
    /// [`ProposeError`]. Only after [`ProposeError::Unknown`] the command may still be committed.
    pub async fn propose(
        &self,
        proposal: Proposal,
        timeout: Duration,
    ) -> Result<(EntryId, Applied), ProposeError> {
        let inner = self.inner();
        if inner.admission.is_excluded() {
            return Err(ProposeError::NotLeader { leader: None });
        }
        if inner.hands_over() {
            return Err(ProposeError::HandingOver);
        }
        propose_on(&inner.raft, &inner.proposals, proposal, timeout).await
    }
}

/// See [`RaftNode::propose`].
pub(crate) fn propose_on<'a>(
    raft: &'a Raft,
    proposals: &'a Arc<Semaphore>,
    proposal: Proposal,
    timeout: Duration,
) -> BoxFuture<'a, Result<(EntryId, Applied), ProposeError>> {
    Box::pin(async move {
        let bytes = serde_json::to_vec(&proposal).map_or(usize::MAX, |json| json.len());
        if bytes > PROPOSAL_LIMIT_BYTES {
            return Err(ProposeError::TooLong { bytes });
        }
        let leadership = Leadership::of(raft)?;
        let place = proposals.clone().try_acquire_owned().map_err(|_| ProposeError::Busy)?;
        let (place, deadline) = (Arc::new(place), Instant::now() + timeout);

        loop {
            let offered = offer(raft, proposal.clone(), leadership.clone(), Arc::clone(&place));
            match timeout_at(deadline, offered).await {
                Ok(Err(ProposeError::NoMajority)) => {}
                Ok(result) => return result,
                Err(_) => return Err(ProposeError::Unknown(format!("not committed within {timeout:?}"))),
            }
            // One lost heartbeat is enough for this refusal. So ask the voters again; the next offer shows what has come of it.
            let asked = timeout_at(deadline, raft.get_read_linearizer(ReadPolicy::ReadIndex)).await;
            if asked.is_err() || Instant::now() >= deadline {
                return Err(ProposeError::NoMajority);
            }
        }
    })
}

/// Gives the proposal to Raft once. Raft takes it only if a majority has answered within the lease.
async fn offer(
    raft: &Raft,
    proposal: Proposal,
    leadership: Leadership,
    place: Arc<OwnedSemaphorePermit>,
) -> Result<(EntryId, Applied), ProposeError> {
    let (responder, answer) = ProgressResponder::complete_only();
    raft.client_write_ff(proposal, Some(responder)).await.map_err(|_| ProposeError::Stopped)?;

    // Raft can't withdraw a proposal. It stays pending until Raft answers or the leadership ends, even if the caller
    // stops waiting.
    let waiting = tokio::spawn(async move {
        let answer = leadership.during(answer).await;
        drop(place);
        answer
    });
    let unknown = |reason: &str| Err(ProposeError::Unknown(reason.to_owned()));
    match waiting.await {
        Ok(Some(Ok(Ok(ClientWriteResponse::<TypeConfig> { log_id, data, .. })))) => {
            Ok((entry_id(&log_id), data))
        }
        Ok(Some(Ok(Err(ClientWriteError::ForwardToLeader(refused))))) => Err(match refused.reason {
            ForwardReason::NotLeader => ProposeError::NotLeader { leader: refused.leader_id.map(NodeId) },
            ForwardReason::LeadershipTransfer => ProposeError::HandingOver,
            ForwardReason::LeaseExpired => ProposeError::NoMajority,
        }),
        // The next leader may commit the entry or truncate it. Then a third node may still have it and bring it back.
        Ok(None | Some(Ok(Err(ClientWriteError::LogEntryDiscarded(_))))) => {
            unknown("this node is no longer the leader")
        }
        Ok(Some(Ok(Err(error)))) => unknown(&error.to_string()),
        Ok(Some(Err(_))) | Err(_) => unknown("this node has stopped"),
    }
}
