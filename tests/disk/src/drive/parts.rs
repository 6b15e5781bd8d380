//! Three nodes in one process, each with its own directory and gRPC server. They have only the disk-related parts of `arbiterd`.

use super::timeout::TIMEOUT;
use anyhow::Context;
use arbiter_core::command::{Command, Mode, Proposal};
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::policy::Policy;
use arbiter_core::time::UnixMs;
use arbiter_isolation::ReservedPort;
use arbiter_raft::{LogBounds, MemberSettings, RaftNode, Settings, Timings};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_stream::wrappers::TcpListenerStream;

/// The time between two checks of a condition.
const LOOK_EVERY: Duration = Duration::from_millis(20);

pub(super) const NODES: u64 = 3;

/// Small limits, so that the recording has snapshots, purges, and a snapshot that is sent to another node.
const BOUNDS: LogBounds = LogBounds { snapshot_every: 20, keep: 5 };

/// One of so many entries is long. The store splits it, and reorganizes its file.
const LONG_EVERY: u64 = 7;

/// The length of a long entry in bytes.
const LONG_BYTES: usize = 60_000;

pub(super) fn folder_of(home: &Path, node: u64) -> PathBuf {
    home.join(format!("node-{node}"))
}

/// A running node.
struct Running {
    raft: RaftNode,
    stop: oneshot::Sender<()>,
    server: JoinHandle<()>,
}

struct Cluster {
    home: PathBuf,
    members: Vec<MemberSettings>,
    ports: Vec<ReservedPort>,
    nodes: Vec<Option<Running>>,
    proposed: u64,
}

/// Runs `rounds` rounds of entries and failures in the directory `home`.
///
/// # Errors
/// A step timed out.
pub(super) async fn drive(home: &Path, rounds: u64) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(home).await?;
    for round in 0..rounds {
        cluster.propose(9).await?;
        let leader = cluster.leader().await?;
        let other = (leader + 1) % cluster.nodes.len();
        match round % 4 {
            0 => cluster.elect(other).await?,
            // The node misses more entries than the log keeps, so it gets a snapshot.
            1 => {
                cluster.stop(other).await;
                cluster.propose(BOUNDS.snapshot_every * 2).await?;
                cluster.open(other).await?;
            }
            2 => {
                cluster.stop(leader).await;
                cluster.propose(3).await?;
                cluster.open(leader).await?;
            }
            _ => {
                for node in 0..cluster.nodes.len() {
                    cluster.stop(node).await;
                }
                for node in 0..cluster.nodes.len() {
                    cluster.open(node).await?;
                }
            }
        }
    }
    cluster.propose(9).await?;
    cluster.caught_up().await
}

impl Cluster {
    async fn start(home: &Path) -> anyhow::Result<Self> {
        let (mut members, mut ports) = (Vec::new(), Vec::new());
        for node in 1..=NODES {
            let port = ReservedPort::new()?;
            let name = format!("node-{node}");
            members.push(MemberSettings { id: NodeId(node), name, address: port.address().to_string() });
            ports.push(port);
        }
        let nodes = members.iter().map(|_| None).collect();
        let mut cluster = Self { home: home.to_owned(), members, ports, nodes, proposed: 0 };
        for node in 0..cluster.nodes.len() {
            cluster.open(node).await?;
        }
        Ok(cluster)
    }

    async fn open(&mut self, node: usize) -> anyhow::Result<()> {
        let id = self.members[node].id;
        let settings = Settings {
            node: id,
            cluster_name: "disk".to_owned(),
            data_dir: folder_of(&self.home, id.0),
            members: self.members.clone(),
            seed_policy: Policy::default(),
            seed_mode: Mode::Act,
            may_found: true,
            timings: Timings {
                heartbeat_interval_ms: 150,
                vote_lease_ms: 700,
                election_timeout_min_ms: 450,
                election_timeout_max_ms: 700,
                snapshot_timeout_ms: 5_000,
            },
            bounds: BOUNDS,
            elections: true,
        };
        let listener = TcpListener::bind(self.ports[node].address()).await?;
        let raft = RaftNode::open(settings).await?;
        let server = tonic::transport::Server::builder().tcp_nodelay(true).add_service(raft.service());
        let (stop, stopped) = oneshot::channel::<()>();
        let serving = server.serve_with_incoming_shutdown(TcpListenerStream::new(listener), async {
            // This ends when the node stops and drops the sender.
            let _ = stopped.await;
        });
        let server = tokio::spawn(async move {
            if let Err(error) = serving.await {
                eprintln!("disk: a node's server failed: {error}");
            }
        });
        self.nodes[node] = Some(Running { raft, stop, server });
        Ok(())
    }

    async fn stop(&mut self, node: usize) {
        if let Some(running) = self.nodes[node].take() {
            // The signal ends the connections. Without `abort`, the server would wait until its peers close theirs.
            let _ = running.stop.send(());
            running.server.abort();
            // Wait for the end, so that the port is free.
            let _ = running.server.await;
            running.raft.shutdown().await;
        }
    }

    /// Waits until the formed cluster has a leader, and returns it.
    async fn leader(&self) -> anyhow::Result<usize> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let leads = |running: &Running| {
                running.raft.view().borrow().leads() && running.raft.state().borrow().cluster_id.is_some()
            };
            if let Some(leader) = self.nodes.iter().position(|node| node.as_ref().is_some_and(leads)) {
                return Ok(leader);
            }
            anyhow::ensure!(Instant::now() < deadline, "there is no leader");
            sleep(LOOK_EVERY).await;
        }
    }

    /// Commits so many more entries through the current leader.
    async fn propose(&mut self, count: u64) -> anyhow::Result<()> {
        let mut deadline = Instant::now() + TIMEOUT;
        let wanted = self.proposed + count;
        while self.proposed < wanted {
            anyhow::ensure!(Instant::now() < deadline, "entry {} is not committed", self.proposed);
            let leader = self.leader().await?;
            let Some(running) = &self.nodes[leader] else { continue };
            let proposal = proposal(self.proposed);
            if running.raft.propose(proposal, Duration::from_secs(5)).await.is_ok() {
                self.proposed += 1;
                deadline = Instant::now() + TIMEOUT;
            }
        }
        Ok(())
    }

    /// Makes another node start an election, and waits for the next leader.
    async fn elect(&mut self, node: usize) -> anyhow::Result<()> {
        let leader = self.leader().await?;
        let (Some(old), Some(new)) = (&self.nodes[leader], &self.nodes[node]) else { return Ok(()) };
        // The transfer can fail, or another node can win. Both are useful in a recording.
        if let Err(error) = old.raft.handover_to(self.members[node].id).await {
            eprintln!("disk: {error}");
        }
        new.raft.trigger_election().await.context("a node has stopped")?;
        self.leader().await.map(drop)
    }

    /// Waits until all nodes have applied the leader's entries.
    async fn caught_up(&self) -> anyhow::Result<()> {
        let leader = self.leader().await?;
        let applied = self.nodes[leader].as_ref().map(|node| node.raft.view().borrow().applied);
        let deadline = Instant::now() + TIMEOUT;
        for running in self.nodes.iter().flatten() {
            let mut view = running.raft.view();
            let reached = view.wait_for(|view| Some(view.applied) >= applied);
            timeout_at(deadline, reached)
                .await
                .context("a node has not caught up in time")?
                .context("a node has stopped")?;
        }
        Ok(())
    }
}

/// An entry with a unique number. The state machine rejects a long one, but on the disk it is like any other.
fn proposal(number: u64) -> Proposal {
    let command = if number % LONG_EVERY == LONG_EVERY - 1 {
        Command::Form {
            cluster_id: ClusterId("x".repeat(LONG_BYTES)),
            policy: Box::default(),
            members: Vec::new(),
            mode: Mode::Act,
        }
    } else {
        Command::Admit { node: NodeId(1_000 + number), incarnation: Incarnation(number) }
    };
    Proposal { wall_ms: UnixMs(number), command }
}
