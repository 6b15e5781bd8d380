//! Heartbeats on a stream that stays open. At rest each one equals the one before it, and so does its answer, so their deltas are empty.
//!
//! A call takes the stream for itself, and gives it back with the answer. If it is cancelled, the stream ends. So a late answer is never
//! taken for that of a later heartbeat, and no call waits behind another. Whenever there is no stream, `AppendEntries` does the same.

use arbiter_proto::delta::{self, DeltaReader, DeltaWriter};
use arbiter_proto::v1::raft_peer_client::RaftPeerClient;
use arbiter_proto::v1::{Delta, Heartbeat, PeerReply, PeerRequest};
use futures::StreamExt;
use futures::stream::{BoxStream, try_unfold};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

/// The longest payload for the stream. A heartbeat with the largest numbers has less. Entries do not repeat, so they would gain little.
pub(super) const PAYLOAD_BYTES: usize = 384;

/// The limit of a message on the stream: far more than that payload and a header.
const MESSAGE_BYTES: usize = 16 * 1024;

/// Sends the heartbeats for one peer.
#[derive(Default)]
pub(super) struct Heartbeats(Mutex<Way>);

/// How the next heartbeat is sent.
#[derive(Default)]
enum Way {
    /// Every version understands this.
    #[default]
    SingleCall,
    /// The peer has just offered it.
    NewStream,
    Stream(Box<OpenStream>),
}

struct OpenStream {
    requests: mpsc::Sender<Delta>,
    writer: DeltaWriter,
    replies: Streaming<Delta>,
    reader: DeltaReader,
}

impl Heartbeats {
    fn way(&self) -> MutexGuard<'_, Way> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The peer cancels the call after `deadline`. The caller must do so, too.
    pub(super) async fn send(
        &self,
        mut client: RaftPeerClient<Channel>,
        request: PeerRequest,
        deadline: Duration,
    ) -> Result<PeerReply, Status> {
        let began = Instant::now();
        let timeout_us = u64::try_from(deadline.as_micros()).unwrap_or(u64::MAX);
        let heartbeat = Heartbeat { request: Some(request), timeout_us };
        if let Some(reply) = self.send_on_stream(&mut client, &heartbeat).await {
            return Ok(reply);
        }
        // Also after a stream has failed: the peer may have restarted long ago. Raft allows a message to arrive
        // twice, and if the peer has refused it, this call gets the reason.
        let mut request = Request::new(heartbeat.request.unwrap_or_default());
        request.set_timeout(deadline.saturating_sub(began.elapsed()));
        let reply = client.append_entries(request).await?;
        let mut way = self.way();
        if delta::is_offered(&reply) && matches!(*way, Way::SingleCall) {
            *way = Way::NewStream;
        }
        Ok(reply.into_inner())
    }

    /// `None` if there is no stream, or if it has failed.
    async fn send_on_stream(
        &self,
        client: &mut RaftPeerClient<Channel>,
        heartbeat: &Heartbeat,
    ) -> Option<PeerReply> {
        let way = std::mem::take(&mut *self.way());
        let mut stream = match way {
            Way::SingleCall => return None,
            Way::NewStream => {
                // The first heartbeat goes with the call, which therefore needs no round trip of its own.
                let ((requests, queued), mut writer) = (mpsc::channel(1), DeltaWriter::default());
                requests.try_send(writer.write(heartbeat)).ok()?;
                let replies = client.heartbeats(ReceiverStream::new(queued)).await.ok()?.into_inner();
                Box::new(OpenStream { requests, writer, replies, reader: DeltaReader::new(MESSAGE_BYTES) })
            }
            Way::Stream(mut stream) => {
                stream.requests.try_send(stream.writer.write(heartbeat)).ok()?;
                stream
            }
        };
        let reply = stream.reader.read(stream.replies.message().await.ok()??).ok()?;
        *self.way() = Way::Stream(stream);
        Some(reply)
    }
}

/// The server side: answers one heartbeat after the other, each within its time limit. The first error ends the stream.
pub(super) fn answer_each<F>(
    requests: Streaming<Delta>,
    answer: impl Fn(PeerRequest) -> F + Send + 'static,
) -> BoxStream<'static, Result<Delta, Status>>
where
    F: Future<Output = Result<PeerReply, Status>> + Send + 'static,
{
    let parts = (requests, DeltaReader::new(MESSAGE_BYTES), DeltaWriter::default(), answer);
    try_unfold(parts, |(mut requests, mut reader, mut writer, answer)| async move {
        let Some(delta) = requests.message().await? else { return Ok(None) };
        let Heartbeat { request, timeout_us } = reader.read(delta)?;
        let limit = Duration::from_micros(timeout_us);
        let reply = timeout(limit, answer(request.unwrap_or_default()));
        let reply =
            reply.await.map_err(|_| Status::deadline_exceeded(format!("not done within {limit:?}")))??;
        Ok(Some((writer.write(&reply), (requests, reader, writer, answer))))
    })
    .boxed()
}

#[cfg(test)]
mod tests;
