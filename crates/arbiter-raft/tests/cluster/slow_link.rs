//! Tests entries that take longer to a peer than one heartbeat interval.

use crate::harness::{Cluster, DEADLINE};
use arbiter_core::command::{Applied, Command, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::time::UnixMs;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// The number of bytes that a connection forwards at once. The connections take turns, like packets on a link.
const PIECE: usize = 8 * 1024;

/// A real link also sends while this process has no processor. So a proxy that wakes late by up to this time has not lost it.
const LATE: Duration = Duration::from_millis(100);

/// A proxy with a limited bandwidth, which all its connections share.
#[derive(Clone)]
struct SlowLink {
    bytes_per_ms: usize,
    free_at: Arc<Mutex<Instant>>,
}

impl SlowLink {
    /// Forwards connections to `target`. Returns the address of the proxy.
    async fn to(target: String, bytes_per_ms: usize) -> String {
        let link = Self { bytes_per_ms, free_at: Arc::new(Mutex::new(Instant::now())) };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                let Ok(far) = TcpStream::connect(&target).await else { continue };
                let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
                tokio::spawn(link.clone().carry(from_near, to_far));
                tokio::spawn(link.clone().carry(from_far, to_near));
            }
        });
        address
    }

    async fn carry(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let mut piece = vec![0; PIECE];
        while let Ok(bytes @ 1..) = from.read(&mut piece).await {
            let mut free_at = self.free_at.lock().await;
            let takes = Duration::from_micros((bytes * 1_000 / self.bytes_per_ms) as u64);
            *free_at = (*free_at).max(Instant::now() - LATE) + takes;
            sleep_until(*free_at).await;
            drop(free_at);
            if to.write_all(&piece[..bytes]).await.is_err() {
                return;
            }
        }
    }
}

/// A proposal of this many bytes.
fn long(bytes: usize) -> Proposal {
    Proposal { wall_ms: UnixMs(1), command: Command::HandOver { to: NodeId(1), by: "x".repeat(bytes) } }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_takes_several_heartbeat_intervals_is_committed() {
    let mut cluster = Cluster::new(3);
    for id in 1..=3 {
        // 16 Mbit/s: one MiB takes half a second, and the heartbeat interval in these tests is 150 ms.
        let link = SlowLink::to(cluster.address(id), 2 * 1024).await;
        cluster.reach_over(id, link);
    }
    let leader = cluster.form().await;
    cluster.elections(false);
    let term = cluster.view(leader).term;

    let node = cluster.node(leader).clone();
    let long = tokio::spawn(async move { node.propose(long(1024 * 1024), DEADLINE).await });
    let before = cluster.view(leader).last_log;
    cluster.until("it is in the log", |cluster| cluster.view(leader).last_log > before).await;
    cluster.remember(leader, 1).await.unwrap();
    assert_eq!(long.await.unwrap().unwrap().1, Applied::Accepted);
    cluster.until("all have it", |cluster| (1..=3).all(|id| cluster.remembers(id, 1))).await;
    assert_eq!(cluster.view(leader).term, term, "there was no election");
}
