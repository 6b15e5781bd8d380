//! Proposals: a command is proposed at most once, on this node, and only if it is the leader.

mod error;

pub(crate) use error::PROPOSALS_LIMIT;
pub use error::{PROPOSAL_LIMIT_BYTES, ProposeError};

use crate::leadership::Leadership;
use crate::node::RaftNode;
use crate::types::{Raft, TypeConfig, entry_id};
use arbiter_core::command::{Applied, EntryId, Proposal};
use futures::future::BoxFuture;
use openraft::error::ClientWriteError;
use openraft::raft::ClientWriteResponse;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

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
        if *inner.quiesced.borrow() {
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
        let answer = raft.client_write_ff(proposal).await.map_err(|_| ProposeError::Stopped)?;
        // Raft can't withdraw a proposal. It stays pending until Raft answers or the leadership ends, even if the caller
        // stops waiting.
        let waiting = tokio::spawn(async move {
            let answer = leadership.during(answer).await;
            drop(place);
            answer
        });
        let unknown = match tokio::time::timeout(timeout, waiting).await {
            Ok(Ok(Some(Ok(Ok(ClientWriteResponse::<TypeConfig> { log_id, data, .. }))))) => {
                return Ok((entry_id(&log_id), data));
            }
            // The next leader may commit the entry or truncate it. Then a third node may still have it and bring it back.
            // openraft returns the same error for a proposal that it never appended.
            Ok(Ok(None | Some(Ok(Err(ClientWriteError::ForwardToLeader(_)))))) => {
                "this node is no longer the leader".to_owned()
            }
            Ok(Ok(Some(Ok(Err(error))))) => error.to_string(),
            Ok(Ok(Some(Err(_))) | Err(_)) => "this node has stopped".to_owned(),
            Err(_) => format!("not committed within {timeout:?}"),
        };
        Err(ProposeError::Unknown(unknown))
    })
}
