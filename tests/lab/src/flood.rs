//! A client that floods a node with connections, half-open handshakes, requests at full speed, long messages, and replies that it doesn't
//! read.

use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use futures::future::BoxFuture;
use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::transport::Channel;
use tonic::{Code, Status};

/// The number of the client's addresses. No node uses any of them.
const ADDRESSES: u8 = 8;

/// The number of handshakes that are started and never completed. A node accepts fewer.
const HALF_OPEN: u8 = 200;

/// The number of connections that send requests at full speed, and of concurrent requests on each. Together they are six times the
/// limit per caller. On a busy machine the client is slow, so a node can answer some before the next ones arrive.
const CLIENTS: u8 = 8;
const CALLS_PER_CLIENT: u8 = 12;

/// The number of connections that send messages of the maximum length.
const LONG_SENDERS: u8 = 2;
const LONG_BYTES: usize = 7 * 1024 * 1024;

/// The number of connections that don't read their replies.
const NON_READERS: u8 = 4;

/// The niceness of the flood's thread: lower priority than nodes, the same as other builds and tests.
const NICE: i32 = 10;

/// The pause after a local error, for example if no port is free.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// The counters of a flood.
#[derive(Debug, Default)]
pub struct Seen {
    /// Connections without a certificate.
    pub without_certificate: AtomicU64,
    /// Requests that were answered.
    pub answered: AtomicU64,
    /// Requests that were rejected because of the limit.
    pub refused: AtomicU64,
    /// Replies that were not read.
    pub untaken: AtomicU64,
    /// Connections with a certificate that the node closed.
    pub ended: AtomicU64,
}

fn count(what: &AtomicU64) {
    what.fetch_add(1, Ordering::Relaxed);
}

/// Opens a connection to an address, with or without a certificate. A proxy forwards it to the node from one of the client's own
/// addresses. The optional number limits how many bytes of a reply the client accepts (the HTTP/2 window).
pub type Open = dyn Fn(SocketAddr, Option<u32>) -> BoxFuture<'static, io::Result<Channel>> + Send + Sync;

/// A running flood. It ends when this is dropped.
#[derive(Debug)]
pub struct Flood {
    seen: Arc<Seen>,
    stop: Option<DropGuard>,
    thread: Option<JoinHandle<()>>,
}

impl Flood {
    /// Starts a flood of the node at this address, from a thread with low priority: a real flood comes from another host.
    ///
    /// # Errors
    /// The thread can't be started.
    pub fn begin(to: SocketAddr, open: Arc<Open>) -> io::Result<Self> {
        let (seen, stop) = (Arc::new(Seen::default()), CancellationToken::new());
        let (counts, stopped) = (Arc::clone(&seen), stop.clone());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let thread = std::thread::Builder::new().name("flood".to_owned()).spawn(move || {
            let ended = runtime.block_on(async {
                rustix::process::setpriority_process(Some(rustix::thread::gettid()), NICE)?;
                let proxy = proxy(to).await?;
                let open = Arc::new(move |window| open(proxy, window));
                stopped.run_until_cancelled(flood(to, open, counts)).await;
                io::Result::Ok(())
            });
            if let Err(error) = ended {
                tracing::error!(%error, "the flood can't start");
            }
        })?;
        Ok(Self { seen, stop: Some(stop.drop_guard()), thread: Some(thread) })
    }

    /// Whether the flood works: enough requests have arrived, and the node has rejected some.
    pub fn is_under_way(&self) -> bool {
        let has = |what: &AtomicU64, least| what.load(Ordering::Relaxed) >= least;
        let Seen { without_certificate, answered, refused, untaken, .. } = &*self.seen;
        has(without_certificate, 500) && has(answered, 50) && has(refused, 100) && has(untaken, 4)
    }

    pub fn seen(&self) -> &Seen {
        &self.seen
    }
}

impl Drop for Flood {
    fn drop(&mut self) {
        drop(self.stop.take());
        drop(self.thread.take().map(JoinHandle::join));
    }
}

async fn flood<F>(
    to: SocketAddr,
    open: Arc<impl Fn(Option<u32>) -> F + Send + Sync + 'static>,
    seen: Arc<Seen>,
) where
    F: Future<Output = io::Result<Channel>> + Send + 'static,
{
    for number in 0..HALF_OPEN {
        let seen = Arc::clone(&seen);
        repeat(move || half_open(number, to, Arc::clone(&seen)));
    }
    for _ in 0..CLIENTS {
        let (open, seen) = (Arc::clone(&open), Arc::clone(&seen));
        repeat(move || {
            let (channel, seen) = (open(None), Arc::clone(&seen));
            async move { ask(channel.await.map_err(drop)?, &seen).await }
        });
    }
    for _ in 0..LONG_SENDERS {
        let (open, seen) = (Arc::clone(&open), Arc::clone(&seen));
        repeat(move || {
            let (channel, seen) = (open(None), Arc::clone(&seen));
            async move { send_long(channel.await.map_err(drop)?, &seen).await }
        });
    }
    for _ in 0..NON_READERS {
        let (open, seen) = (Arc::clone(&open), Arc::clone(&seen));
        repeat(move || {
            let (channel, seen) = (open(Some(1)), Arc::clone(&seen));
            async move { leave_reply_unread(channel.await.map_err(drop)?, &seen).await }
        });
    }
    std::future::pending().await
}

/// Repeats an action at full speed, with a pause after local errors.
fn repeat<F: Future<Output = Result<(), ()>> + Send>(mut what: impl FnMut() -> F + Send + 'static) {
    tokio::spawn(async move {
        loop {
            match what().await {
                Ok(()) => tokio::task::yield_now().await,
                Err(()) => tokio::time::sleep(ERROR_PAUSE).await,
            }
        }
    });
}

async fn connect(number: u8, to: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::new(127, 66, 66, 1 + number % ADDRESSES), 0).into())?;
    socket.connect(to).await
}

/// Starts a proxy that forwards connections to the node from one of the client's addresses. Returns the proxy's address.
async fn proxy(to: SocketAddr) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((mut own, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut nodes = connect(0, to).await?;
                copy_bidirectional(&mut own, &mut nodes).await
            });
        }
    });
    Ok(address)
}

async fn half_open(number: u8, to: SocketAddr, seen: Arc<Seen>) -> Result<(), ()> {
    let mut stream = connect(number, to).await.map_err(drop)?;
    count(&seen.without_certificate);
    // Wait until the node closes the connection.
    drop(stream.read(&mut [0; 64]).await);
    Ok(())
}

fn count_answer<T>(answer: Result<T, Status>, seen: &Seen) -> Result<(), ()> {
    match answer.as_ref().map_err(Status::code) {
        Ok(_) => count(&seen.answered),
        Err(Code::ResourceExhausted) => count(&seen.refused),
        Err(_) => {
            count(&seen.ended);
            return Err(());
        }
    }
    Ok(())
}

async fn ask(channel: Channel, seen: &Seen) -> Result<(), ()> {
    let asking = (0..CALLS_PER_CLIENT).map(async |_| -> Result<(), ()> {
        let mut client = AdminClient::new(channel.clone());
        loop {
            count_answer(client.status(v1::StatusRequest::default()).await, seen)?;
        }
    });
    futures::future::try_join_all(asking).await.map(drop)
}

async fn send_long(channel: Channel, seen: &Seen) -> Result<(), ()> {
    let mut client = AdminClient::new(channel);
    loop {
        let toml = "#".repeat(LONG_BYTES);
        let operation = Some(v1::operate_request::Operation::ApplyPolicy(v1::ApplyPolicy {
            version: 2,
            toml,
            ..Default::default()
        }));
        let change = v1::preview_request::Change::Operate(v1::OperateRequest {
            operation,
            ..v1::OperateRequest::default()
        });
        let request = v1::PreviewRequest { asking: None, change: Some(change) };
        // The node parses the whole policy before it rejects it.
        match client.preview(request).await {
            Err(status) if status.code() == Code::InvalidArgument => count(&seen.answered),
            other => count_answer(other, seen)?,
        }
    }
}

async fn leave_reply_unread(mut channel: Channel, seen: &Seen) -> Result<(), ()> {
    let mut unread = Vec::new();
    loop {
        // An empty message, as gRPC frames it.
        let body = Body::new(axum::body::Body::from([0; 5].to_vec()));
        let request = http::Request::post("http://node/arbiter.v1.Admin/History")
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(body)
            .map_err(drop)?;
        std::future::poll_fn(|context| channel.poll_ready(context)).await.map_err(drop)?;
        let Ok(answer) = channel.call(request).await else {
            count(&seen.ended);
            return Err(());
        };
        match Status::from_header_map(answer.headers()) {
            Some(_) => count(&seen.refused),
            None => {
                count(&seen.untaken);
                unread.push(answer);
            }
        }
    }
}
