//! The connections between nodes, independent of the content of the messages.

mod client;
mod deadline;
mod entries;
mod grpc;
mod heartbeats;
mod last_contact;
pub mod messages;
mod payload;
mod service;
mod snapshot;
mod vote_queue;

pub use client::{Network, PeerNetwork};
pub use grpc::{CertifiedNode, Dial, GrpcService, GrpcWire, MESSAGE_LIMIT_BYTES, plain};
pub use last_contact::LastContact;
pub use payload::Payload;
pub use service::PeerService;
pub(crate) use snapshot::IncomingSnapshot;
pub(crate) use vote_queue::VoteQueue;

use arbiter_core::ids::NodeId;
use arbiter_proto::v1;
use async_trait::async_trait;
use std::time::Duration;

/// A call to a peer.
#[derive(Debug, Clone, PartialEq)]
pub enum Call {
    /// Sends entries or a heartbeat.
    AppendEntries(v1::PeerRequest),
    /// Requests a vote.
    Vote(v1::PeerRequest),
    /// Sends a chunk of a snapshot.
    InstallSnapshot(v1::PeerRequest),
    /// Asks the peer to start an election.
    CallElection(v1::CallElectionRequest),
    /// Asks what the peer's disk holds.
    Formation(v1::FormationRequest),
    /// Sends the founding record to be stored.
    Found(v1::FoundRequest),
    /// Asks for admission.
    Admit(v1::AdmitRequest),
}

impl Call {
    /// The header, which names the sender.
    pub fn header(&self) -> Option<&v1::PeerHeader> {
        match self {
            Self::AppendEntries(request) | Self::Vote(request) | Self::InstallSnapshot(request) => {
                request.header.as_ref()
            }
            Self::CallElection(request) => request.header.as_ref(),
            Self::Formation(request) => request.header.as_ref(),
            Self::Found(request) => request.header.as_ref(),
            Self::Admit(request) => request.header.as_ref(),
        }
    }
}

/// The answer of a peer, to the call of the same name.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// The answer to a Raft message.
    Peer(v1::PeerReply),
    CallElection(v1::CallElectionReply),
    Formation(v1::FormationReply),
    Found(v1::FoundReply),
    Admit(v1::AdmitReply),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The peer can't be reached, or has just stopped.
    #[error("{0}")]
    Unreachable(String),
    /// There was no answer in time. The call may have been carried out.
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The peer refused the call with this reason. It was not carried out.
    #[error("refused: {0}")]
    Refused(String),
}

/// Sends calls to peers. Every call ends by its deadline.
#[async_trait]
pub trait Wire: Send + Sync + 'static {
    /// Calls one peer. `address` is `None` if the caller knows none.
    async fn call(
        &self,
        to: NodeId,
        address: Option<&str>,
        call: Call,
        deadline: Duration,
    ) -> Result<Answer, WireError>;
}
