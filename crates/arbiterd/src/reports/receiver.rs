//! Receives reports of the peers.

use arbiter_control::Control;
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_proto::delta::{self, DeltaReader};
use arbiter_proto::report::BatchCodec;
use arbiter_proto::v1;
use arbiter_proto::v1::report_deltas_server::ReportDeltas;
use arbiter_proto::v1::reports_server::Reports;
use arbiter_raft::network::CertifiedNode;
use arbiter_raft::{RaftNode, Standing};
use futures::StreamExt;
use futures::stream::{BoxStream, try_unfold};
use prost::Message;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Request, Response, Status, Streaming};

/// The largest batch in bytes: nine reports with five thousand probes each have about as much.
pub(crate) const BATCH_BYTES: usize = 4 * 1024 * 1024;

/// The first delta after this time gets a receipt. A sender that hears nothing for a second sends a ping, which takes more packets.
const RECEIPT_AFTER: Duration = Duration::from_millis(850);

/// Receives batches and passes them to the control loop.
#[derive(Clone)]
pub(crate) struct ReportService {
    control: Control,
    raft: RaftNode,
    codec: BatchCodec,
    /// The last error that was logged. The sender tries again with the same batch, so one log line is enough.
    refused: Arc<Mutex<String>>,
}

/// What the batches of one stream must match.
struct Origin {
    cluster: ClusterId,
    certified: Option<NodeId>,
}

impl ReportService {
    pub fn new(control: Control, raft: RaftNode, codec: BatchCodec) -> Self {
        Self { control, raft, codec, refused: Arc::default() }
    }

    /// Why this node can't use reports yet. If only an operator can change that, the peers get the reason.
    fn not_joined(&self) -> Status {
        match &self.raft.view().borrow().standing {
            Standing::Refused { reason } => Status::failed_precondition(reason),
            _ => Status::unavailable("this node has not joined its cluster yet"),
        }
    }

    fn refuse(&self, error: String) -> Status {
        let mut refused = self.refused.lock().unwrap_or_else(PoisonError::into_inner);
        if *refused != error {
            tracing::warn!(error, "refused the reports of a peer");
            refused.clone_from(&error);
        }
        Status::failed_precondition(error)
    }

    fn origin<T>(&self, request: &Request<T>) -> Result<Origin, Status> {
        let cluster = self.raft.state().borrow().cluster_id.clone();
        let certified = request.extensions().get().map(|CertifiedNode(node)| *node);
        Ok(Origin { cluster: cluster.ok_or_else(|| self.not_joined())?, certified })
    }

    fn accept(&self, origin: &Origin, parcel: &[u8]) -> Result<(), Status> {
        let batch =
            self.codec.decode(&origin.cluster, parcel).map_err(|error| self.refuse(error.to_string()))?;

        // A node must not send reports in the name of another node.
        let sender = batch.own.node;
        if let Some(certified) = origin.certified.filter(|certified| *certified != sender) {
            let error =
                format!("the report is from node {sender}, the certificate belongs to node {certified}");
            return Err(self.refuse(error));
        }
        // Its stream can have begun before the removal.
        self.raft.state().borrow().has_say(sender).map_err(|refusal| self.refuse(refusal.to_string()))?;

        if !self.control.deliver(batch) {
            tracing::debug!("the control loop is busy: dropped a parcel, the next one replaces it");
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl Reports for ReportService {
    async fn exchange(
        &self,
        request: Request<Streaming<v1::Parcel>>,
    ) -> Result<Response<v1::ExchangeReply>, Status> {
        let origin = self.origin(&request)?;
        let mut batches = request.into_inner();
        while let Some(batch) = batches.message().await? {
            self.accept(&origin, &batch.encode_to_vec())?;
        }
        Ok(delta::offer(Response::new(v1::ExchangeReply {})))
    }
}

#[tonic::async_trait]
impl ReportDeltas for ReportService {
    type ExchangeStream = BoxStream<'static, Result<v1::Receipt, Status>>;

    async fn exchange(
        &self,
        request: Request<Streaming<v1::Delta>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let parts =
            (self.clone(), self.origin(&request)?, request.into_inner(), DeltaReader::new(BATCH_BYTES));
        let receipts = try_unfold(parts, |(this, origin, mut deltas, mut reader)| async move {
            let began = Instant::now();
            while let Some(delta) = deltas.message().await? {
                this.accept(&origin, reader.read_bytes(delta)?)?;
                // One packet can stand for hundreds of long batches. They must not keep the thread from other tasks.
                tokio::task::coop::consume_budget().await;
                if began.elapsed() >= RECEIPT_AFTER {
                    return Ok(Some((v1::Receipt {}, (this, origin, deltas, reader))));
                }
            }
            Ok(None)
        });
        Ok(Response::new(receipts.boxed()))
    }
}
