//! Sends reports to the peers. One task per peer keeps a stream open and writes the newest batch into it. A batch that
//! could not be sent is replaced by the next one, never queued.
//!
//! Each connection begins with whole batches, which every version reads. Deltas follow if the peer offers them.

use crate::causes::innermost;
use crate::peer_addresses::PeerAddresses;
use crate::reports::SendErrors;
use crate::stream_endpoint::{CONNECT_TIMEOUT, LOOK_UP_AND_CONNECT_TIMEOUT, endpoint};
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_control::transport::Transport;
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_core::report::ReportBatch;
use arbiter_core::state::ClusterState;
use arbiter_proto::delta::{self, DeltaWriter};
use arbiter_proto::report::{BatchCodec, write_batch};
use arbiter_proto::v1::report_deltas_client::ReportDeltasClient;
use arbiter_proto::v1::reports_client::ReportsClient;
use arbiter_tls::Dialer;
use futures::{Stream, StreamExt};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;
use tokio_stream::wrappers::WatchStream;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// The lifetime of a stream of whole batches, and of one of deltas after its last receipt. This detects a stream that hangs on a connection
/// that seems alive: the server was still starting, or a proxy has lost the stream.
const STREAM_LIFE: Duration = Duration::from_secs(5);

/// How long the peer may take to acknowledge the end of a stream, or to send a receipt.
const STREAM_END: Duration = Duration::from_secs(2);

/// The time between two attempts to reach a peer: at most five connections per second, and a peer that is back gets
/// reports within this time.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// The same if the peer refuses our reports: only an operator can change that.
const RETRY_REFUSED_AFTER: Duration = Duration::from_secs(5);

/// A failure after this long is logged as a new one.
const GOOD_AFTER: Duration = Duration::from_secs(3);

/// Each reading of the channel makes a copy of this.
type Newest = Option<Arc<ReportBatch>>;

/// The address of a peer, and the newest batch for the task that sends to it.
type Peer = (String, watch::Sender<Newest>);

/// Sends reports to all peers.
pub(crate) struct ReportSender {
    tasks: Tasks,
    addresses: PeerAddresses,
    state: watch::Receiver<Arc<ClusterState>>,
    trust: Trust,
    send_errors: SendErrors,
    codec: BatchCodec,
    /// One entry per peer. Dropping it ends the peer's task.
    peers: Mutex<BTreeMap<NodeId, Peer>>,
}

impl ReportSender {
    /// Starts a task for each peer in this node's file. The tasks for other members start with their first batch.
    pub fn start(
        addresses: &PeerAddresses,
        state: &watch::Receiver<Arc<ClusterState>>,
        trust: &Trust,
        send_errors: &SendErrors,
        codec: &BatchCodec,
        tasks: &Tasks,
    ) -> Result<Self, tonic::transport::Error> {
        let sender = Self {
            addresses: addresses.clone(),
            state: state.clone(),
            trust: trust.clone(),
            send_errors: send_errors.clone(),
            codec: codec.clone(),
            tasks: tasks.clone(),
            peers: Mutex::default(),
        };
        for (peer, address) in addresses.own() {
            let begun = sender.begin(*peer, address)?;
            sender.peers().insert(*peer, (address.clone(), begun));
        }
        Ok(sender)
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Peer>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the task for one peer.
    fn begin(&self, peer: NodeId, address: &str) -> Result<watch::Sender<Newest>, tonic::transport::Error> {
        let line = self.trust.line(endpoint(address)?, CONNECT_TIMEOUT, peer);
        let (sender, newest) = watch::channel(None);
        let parts = (line, newest, self.state.clone(), self.send_errors.clone(), self.codec.clone());
        self.tasks.finish("reports", parts, move |(line, newest, state, errors, codec)| {
            keep_sending(peer, line, newest, state, errors, codec)
        });
        Ok(sender)
    }
}

impl Transport for ReportSender {
    fn offer(&self, to: NodeId, batch: ReportBatch) {
        let mut peers = self.peers();
        // Removed members, and those with a new address, lose their task.
        peers.retain(|peer, (address, _)| self.addresses.address(*peer).as_ref() == Some(address));
        if !peers.contains_key(&to)
            && let Some(address) = self.addresses.address(to)
        {
            match self.begin(to, &address) {
                Ok(sender) => drop(peers.insert(to, (address, sender))),
                Err(error) => tracing::debug!(to = to.0, address, %error, "the peer's address is not valid"),
            }
        }
        match peers.get(&to) {
            Some((_, peer)) => drop(peer.send_replace(Some(Arc::new(batch)))),
            None => tracing::debug!(to = to.0, "the peer's address is unknown"),
        }
    }
}

async fn keep_sending(
    peer: NodeId,
    line: Dialer,
    mut newest: watch::Receiver<Newest>,
    state: watch::Receiver<Arc<ClusterState>>,
    send_errors: SendErrors,
    codec: BatchCodec,
) {
    let mut logged = false;
    // Ends when the sender is dropped, that is, when the node ends.
    while newest.changed().await.is_ok() {
        let Some(cluster) = state.borrow().cluster_id.clone() else { continue };
        let began = Instant::now();
        let reached = || send_errors.reached(peer);
        let broken = send_until_broken(&line, cluster, codec.clone(), newest.clone(), reached).await;
        send_errors.failed(peer, &broken);
        if began.elapsed() >= GOOD_AFTER {
            logged = false;
        }
        let error = innermost(&broken);
        if logged {
            tracing::debug!(peer = peer.0, error, "can't send reports to the peer");
        } else {
            tracing::warn!(
                peer = peer.0,
                error,
                "can't send reports to the peer directly; other nodes may still forward them"
            );
            logged = true;
        }
        let refused = broken.code() == Code::FailedPrecondition;
        tokio::time::sleep(if refused { RETRY_REFUSED_AFTER } else { RETRY_AFTER }).await;
    }
}

/// Sends until an error occurs, and returns it. Calls `reached` whenever the peer confirms that it accepts the batches.
async fn send_until_broken(
    line: &Dialer,
    cluster: ClusterId,
    codec: BatchCodec,
    newest: watch::Receiver<Newest>,
    reached: impl Fn(),
) -> Status {
    let channel = match tokio::time::timeout(LOOK_UP_AND_CONNECT_TIMEOUT, line.connect()).await {
        Ok(Ok(channel)) => channel,
        Ok(Err(error)) => return Status::from_error(Box::new(error)),
        Err(_) => {
            return Status::unavailable(format!("no connection within {LOOK_UP_AND_CONNECT_TIMEOUT:?}"));
        }
    };
    let mut client = ReportsClient::new(channel.clone());
    loop {
        let own_cluster = cluster.clone();
        let batches = batches(newest.clone()).map(move |batch| write_batch(&own_cluster, &batch));
        let batches = batches.take_until(tokio::time::sleep(STREAM_LIFE));
        match tokio::time::timeout(STREAM_LIFE + STREAM_END, client.exchange(batches)).await {
            // Either the node ends, or only this stream does: then the next one uses the same connection.
            Ok(Ok(_)) if newest.has_changed().is_err() => return Status::ok("this node ends"),
            Ok(Ok(reply)) => {
                reached();
                if delta::is_offered(&reply) {
                    let Err(error) = send_deltas(channel, cluster, codec, newest, reached).await;
                    return error;
                }
            }
            Ok(Err(error)) => return error,
            Err(_) => return not_accepted(),
        }
    }
}

/// Sends deltas on one stream until an error occurs.
async fn send_deltas(
    channel: Channel,
    cluster: ClusterId,
    codec: BatchCodec,
    mut newest: watch::Receiver<Newest>,
    reached: impl Fn(),
) -> Result<!, Status> {
    let (mut client, mut writer) = (ReportDeltasClient::new(channel), DeltaWriter::default());
    // The stream must end with this function. Otherwise it would go on, and keep its connection open.
    let (_running, ended) = oneshot::channel::<()>();
    let deltas = batches(newest.clone())
        .map(move |batch| writer.write_bytes(codec.encode(&cluster, &batch)))
        .take_until(ended);
    let mut receipts = in_time(&mut newest, client.exchange(deltas)).await?.into_inner();
    while in_time(&mut newest, receipts.message()).await?.is_some() {
        reached();
    }
    Err(Status::unavailable("the stream of reports has ended"))
}

/// Waits for an answer on a stream of deltas, until it is overdue.
async fn in_time<T>(
    newest: &mut watch::Receiver<Newest>,
    answer: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let overdue = async {
        tokio::time::sleep(STREAM_LIFE).await;
        // Only a batch gets a receipt, and `report_interval` can be a minute. If no more come, the stream ends anyway.
        newest.mark_unchanged();
        let _ = newest.changed().await;
        tokio::time::sleep(STREAM_END).await;
    };
    tokio::select! {
        biased;
        answer = answer => answer,
        () = overdue => Err(not_accepted()),
    }
}

/// The newest batch, and each later one.
fn batches(newest: watch::Receiver<Newest>) -> impl Stream<Item = Arc<ReportBatch>> {
    WatchStream::new(newest).filter_map(std::future::ready)
}

fn not_accepted() -> Status {
    Status::deadline_exceeded("the peer is connected, but does not accept reports")
}

#[cfg(test)]
mod tests;
