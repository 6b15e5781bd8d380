//! Limits the memory of large requests: a node receives and handles one at a time.
//!
//! Only a policy makes a request large. Its text, and what is read from it, can take a hundred megabytes.

use super::{Kind, Limits, Refused};
use arbiter_tls::Client;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, timeout};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// The largest request in bytes: the longest file that `arbiterd check` accepts, and its other fields.
pub(crate) const REQUEST_BYTES: usize = 8 * 1024 * 1024 + 16 * 1024;

/// Requests up to this size are small. That is more than any command without a policy has, and 64 of them take only 4 MiB.
const SMALL_BYTES: usize = 64 * 1024;

/// How long a large request waits for the one before it.
const WAIT: Duration = Duration::from_secs(3);

/// gRPC begins each message with a flag and the length of the message.
const HEADER_BYTES: usize = 5;

/// Taken by a large request until it is answered. Dropping it frees the place.
pub(super) type LargePlace = oneshot::Receiver<OwnedSemaphorePermit>;

type Entering = Pin<Box<dyn Future<Output = Result<OwnedSemaphorePermit, Status>> + Send>>;

/// The body of a request. When it turns out to be large, the rest is read only when it has a place.
pub(super) struct Measured {
    body: Body,
    limits: Limits,
    client: Option<Client>,
    kind: Kind,
    /// How many bytes have arrived.
    received: usize,
    /// Waits for the place, while the newest bytes are kept.
    entering: Option<(Entering, Bytes)>,
    /// Where the place is stored. `None` if it is taken.
    place: Option<oneshot::Sender<OwnedSemaphorePermit>>,
}

impl Measured {
    /// `client`: the client, unless a node forwards the request.
    pub fn new(body: Body, limits: &Limits, client: Option<Client>, kind: Kind) -> (Self, LargePlace) {
        let (place, taken) = oneshot::channel();
        let (limits, place) = (limits.clone(), Some(place));
        (Self { body, limits, client, kind, received: 0, entering: None, place }, taken)
    }

    /// Checks the size of the request: what has arrived, and the length that its first bytes announce.
    fn measure(&mut self, data: &Bytes) -> Result<(), Status> {
        let announced = match data.get(1..HEADER_BYTES).and_then(|bytes| <[u8; 4]>::try_from(bytes).ok()) {
            Some(length) if self.received == 0 => {
                usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX)
            }
            _ => 0,
        };
        self.received = self.received.saturating_add(data.len());
        let bytes = announced.max(self.received.saturating_sub(HEADER_BYTES));
        if bytes <= REQUEST_BYTES {
            return Ok(());
        }
        // The code is the one that tonic gives for a message over its limit.
        Err(Status::out_of_range(format!(
            "the request has {bytes} bytes, and the limit is: {REQUEST_BYTES} bytes; nothing was done. The policy of the largest \
             possible cluster has 2 to 3 million"
        )))
    }

    fn enter(&self) -> Entering {
        let (limits, client, kind) = (self.limits.clone(), self.client.clone(), self.kind);
        Box::pin(async move { limits.enter_large(client, kind).await.map_err(|refused| refused.status()) })
    }
}

impl Limits {
    async fn enter_large(&self, client: Option<Client>, kind: Kind) -> Result<OwnedSemaphorePermit, Refused> {
        let (shared, bounds) = (&self.shared, &self.bounds);
        if let Some(client) = client {
            shared.pace_of_large.take(client, Instant::now()).map_err(|wait| Refused {
                why: format!(
                    "you send more than one large request in {} s",
                    bounds.pace_of_large.every.as_secs()
                ),
                wait,
            })?;
        }
        let places = if kind == Kind::Read { &shared.large_reads } else { &shared.large_changes };
        match timeout(WAIT, Arc::clone(places).acquire_owned()).await {
            Ok(Ok(place)) => Ok(place),
            Ok(Err(_)) | Err(_) => {
                let why = "this node already handles a large request of another client".to_owned();
                Err(Refused { why, wait: Duration::from_secs(1) })
            }
        }
    }
}

impl http_body::Body for Measured {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, Status>>> {
        if self.entering.is_none() {
            let data = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                other => return Poll::Ready(other),
            };
            self.measure(&data)?;
            if self.received <= SMALL_BYTES || self.place.is_none() {
                return Poll::Ready(Some(Ok(http_body::Frame::data(data))));
            }
            self.entering = Some((self.enter(), data));
        }
        let Some((entering, _)) = &mut self.entering else { return Poll::Ready(None) };
        let entered = ready!(entering.as_mut().poll(context));
        let data = self.entering.take().map(|(_, data)| data).unwrap_or_default();
        let entered = entered?;
        if let Some(place) = self.place.take() {
            // If this fails, the call has ended, and the place is free again.
            drop(place.send(entered));
        }
        Poll::Ready(Some(Ok(http_body::Frame::data(data))))
    }
}
