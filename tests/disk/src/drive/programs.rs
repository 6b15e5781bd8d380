//! Three processes of `arbiterd` without TLS, with requests of operators and with failures.

use super::timeout::TIMEOUT;
use anyhow::Context;
use arbiter_lab::demo::SETTINGS;
use arbiter_lab::endpoint::{EndpointHandle, EndpointSettings};
use arbiter_lab::loopback::{Launcher, Layout, Loopback, Target, host_probes};
use arbiter_lab::programs;
use arbiter_lab::reference::Node;
use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_raft::LogBounds;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::{Channel, Endpoint as Peer};

/// The time between two status requests. Each reply adds kilobytes to the recording.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The timeout of a request. A killed node does not answer.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of concurrent clients per node while the log is filled. A node accepts sixteen.
const CLIENTS_PER_NODE: usize = 6;

/// One of so many entries is long.
const LONG_EVERY: u64 = 7;

/// The length of a long entry in bytes: the maximum length of a reason.
const LONG_BYTES: usize = 2_000;

struct Cluster {
    home: PathBuf,
    launcher: Launcher,
    clients: BTreeMap<Node, AdminClient<Channel>>,
    requests: Arc<AtomicU64>,
    /// The number of lost disks.
    disks_lost: u64,
    /// The endpoint and the probe targets run until these are dropped.
    _ec2: EndpointHandle,
    _targets: [[Target; 2]; 2],
}

/// Runs `rounds` rounds of entries and failures in the directory `home`.
///
/// # Errors
/// A step timed out, or a node has exited by itself.
pub(super) async fn drive(home: &Path, rounds: u64) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(home).await?;
    for _ in 0..rounds {
        let follower = cluster.until_healthy().await?.others().next().context("three nodes were started")?;
        // The log is purged after a snapshot, so a node with an empty disk needs that snapshot.
        cluster.fill(LogBounds::default().snapshot_every + 20).await?;
        cluster.operate().await?;
        cluster.hand_over_to(follower).await?;
        cluster.kill_leader().await?;
        cluster.replace_disk().await?;
        cluster.kill_all().await?;
    }
    cluster.fill(20).await?;
    cluster.caught_up().await?;
    cluster.launcher.kill_all().await;
    Ok(())
}

impl Cluster {
    async fn start(home: &Path) -> anyhow::Result<Self> {
        let hosts = [Target::start()?, Target::start()?];
        let layout = Layout { status_ports: true, ..Layout::new(SETTINGS, host_probes(&hosts)) };
        let Loopback { ec2, launcher, addresses, tunnels, .. } =
            Loopback::prepare(&layout, EndpointSettings::default(), &programs::folder(None)?, home).await?;

        let mut clients = BTreeMap::new();
        for (node, address) in addresses.by_node() {
            let peer = Peer::from_shared(format!("http://{address}"))?
                .timeout(REPLY_TIMEOUT)
                .connect_timeout(REPLY_TIMEOUT);
            clients.insert(node, AdminClient::new(peer.connect_lazy()));
        }

        let (home, requests) = (home.to_owned(), Arc::default());
        let cluster =
            Self { home, launcher, clients, requests, disks_lost: 0, _ec2: ec2, _targets: [tunnels, hosts] };
        Node::ALL.into_iter().try_for_each(|node| cluster.launcher.start(node))?;
        Ok(cluster)
    }

    /// Repeats a request to one node after the other, until one reply has the expected result.
    async fn until<T>(
        &self,
        what: &str,
        look: impl AsyncFn(AdminClient<Channel>) -> Result<Option<T>, Status>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + TIMEOUT;
        let mut newest = String::from("no request was sent");
        for client in self.clients.values().cycle() {
            match look(client.clone()).await {
                Ok(Some(seen)) => return Ok(seen),
                Ok(None) => "the condition is not met".clone_into(&mut newest),
                Err(error) => newest = error.to_string(),
            }
            self.launcher.check()?;
            anyhow::ensure!(Instant::now() < deadline, "timeout: {what}; the last result: {newest}");
            sleep(LOOK_EVERY).await;
        }
        anyhow::bail!("there are no nodes")
    }

    /// Repeats an operation until the current leader accepts it.
    async fn request_until_accepted(&self, operation: Operation) -> anyhow::Result<()> {
        let request = request(&self.requests, operation.clone());
        self.until(&format!("{operation:?}"), async |mut client| {
            let reply = client.operate(request.clone()).await?.into_inner();
            if reply.accepted { Ok(Some(())) } else { Err(Status::aborted(reply.refusal)) }
        })
        .await
    }

    /// Waits until the status from a confirmed leader meets a condition.
    async fn until_status(
        &self,
        what: &str,
        condition: impl Fn(&v1::StatusReply) -> bool,
    ) -> anyhow::Result<Node> {
        self.until(what, async |client| {
            let status = status_of(client, false).await?;
            let confirmed = status.answered.as_ref().is_some_and(|answered| answered.linearizable);
            let leader = Node::ALL.into_iter().find(|node| node.name() == status.leader);
            Ok(leader.filter(|_| confirmed && condition(&status)))
        })
        .await
    }

    /// Waits until three nodes follow one leader, and no call is unsettled.
    async fn until_healthy(&self) -> anyhow::Result<Node> {
        self.until_status("three nodes follow one leader, and no call is unsettled", |status| {
            let follows = status.members.iter().all(|member| member.follows == status.leader);
            follows && status.voters_heard == 3 && status.unsettled.is_empty() && !status.routes.is_empty()
        })
        .await
    }

    /// Waits until all nodes have applied the leader's current entries.
    async fn caught_up(&self) -> anyhow::Result<()> {
        self.until_healthy().await?;
        let applied =
            |status: &v1::StatusReply| status.answered.as_ref().map_or(0, |answered| answered.applied);
        let leaders = self
            .until("a node returns its status", async |client| status_of(client, false).await.map(Some))
            .await?;
        for (node, client) in &self.clients {
            self.until(&format!("{node} has applied the leader's entries"), async |_| {
                let status = status_of(client.clone(), true).await?;
                Ok((applied(&status) >= applied(&leaders)).then_some(()))
            })
            .await?;
        }
        Ok(())
    }

    /// Adds so many entries to the log as fast as possible, with concurrent requests to all nodes.
    async fn fill(&self, entries: u64) -> anyhow::Result<()> {
        let left = Arc::new(AtomicU64::new(entries));
        let mut tasks = JoinSet::new();
        for client in self.clients.values().flat_map(|client| std::iter::repeat_n(client, CLIENTS_PER_NODE)) {
            tasks.spawn(send_requests(client.clone(), Arc::clone(&left), Arc::clone(&self.requests)));
        }
        while let Some(finished) = tasks.join_next().await {
            finished??;
        }
        self.request_until_accepted(Operation::Resume(v1::ResumeCluster {})).await
    }

    /// Sends typical requests of operators, which also cause calls to EC2.
    async fn operate(&self) -> anyhow::Result<()> {
        let (route, path) = ("private-1", "tunnel-1");
        for path in ["tunnel-2", path] {
            let switchover =
                v1::Switchover { route: route.to_owned(), path: path.to_owned(), reason: String::new() };
            self.request_until_accepted(Operation::Switchover(switchover)).await?;
            self.until_status(&format!("{route} uses {path}"), |status| {
                let there = |row: &v1::RouteStatus| row.committed == path && row.observed == path;
                status.routes.iter().any(|row| row.id == route && there(row)) && status.unsettled.is_empty()
            })
            .await?;
        }
        let pin = v1::Pin { route: route.to_owned(), path: path.to_owned(), reason: String::new() };
        self.request_until_accepted(Operation::Pin(pin)).await?;
        self.request_until_accepted(Operation::Unpin(v1::Unpin { route: route.to_owned() })).await
    }

    /// Requests a leadership transfer. Another node can win the election instead, which is also useful in a recording.
    async fn hand_over_to(&self, node: Node) -> anyhow::Result<()> {
        let asking = Some(v1::Asking::default());
        let request = v1::HandOverRequest { asking, to: node.name().to_owned(), by: "disk".to_owned() };
        self.until("a leadership transfer", async |mut client| {
            client.hand_over(request.clone()).await.map(Some)
        })
        .await?;
        self.until_status(&format!("{node} or another node is the leader"), |_| true).await.map(drop)
    }

    /// Kills the leader, and starts it again after the others have elected a new one.
    async fn kill_leader(&self) -> anyhow::Result<()> {
        let leader = self.until_healthy().await?;
        self.launcher.kill(leader).await?;
        self.until_status("there is another leader", |status| status.leader != leader.name()).await?;
        self.fill(20).await?;
        self.launcher.start(leader)
    }

    /// Replaces a follower's disk with an empty one. An operator readmits the node, and it gets a snapshot.
    async fn replace_disk(&mut self) -> anyhow::Result<()> {
        // First wait until all nodes have all entries. Otherwise an entry on only this disk and the leader's would lose its majority.
        self.caught_up().await?;
        let node = self.until_healthy().await?.others().next().context("three nodes were started")?;
        self.launcher.kill(node).await?;
        self.disks_lost += 1;
        let old_disk = self.home.join(format!("{node}.lost-{}", self.disks_lost));
        std::fs::rename(self.home.join(node.name()), old_disk).context("can't remove a disk")?;
        self.launcher.start(node)?;
        let hint = format!("arbiterctl member replace {node}");
        self.until(&format!("{node} reports its lost disk"), async |_| {
            let status = status_of(self.clients[&node].clone(), true).await?;
            let waits = |answered: &v1::Answered| answered.stale_because.contains(&hint);
            Ok(status.answered.as_ref().is_some_and(waits).then_some(()))
        })
        .await?;
        self.request_until_accepted(Operation::Readmit(v1::Readmit { node: node.name().to_owned() })).await?;
        self.caught_up().await
    }

    /// Kills all nodes at once, and starts them again.
    async fn kill_all(&self) -> anyhow::Result<()> {
        self.launcher.kill_all().await;
        Node::ALL.into_iter().try_for_each(|node| self.launcher.start(node))?;
        self.until_healthy().await.map(drop)
    }
}

fn request(requests: &AtomicU64, operation: Operation) -> v1::OperateRequest {
    v1::OperateRequest {
        asking: Some(v1::Asking::default()),
        request_id: format!("disk-{}", requests.fetch_add(1, Ordering::Relaxed)),
        by: "disk".to_owned(),
        operation: Some(operation),
    }
}

async fn status_of(mut client: AdminClient<Channel>, stale: bool) -> Result<v1::StatusReply, Status> {
    let asking = Some(v1::Asking { stale, forwarded: false });
    Ok(client.status(v1::StatusRequest { asking }).await?.into_inner())
}

/// Sends requests to one node, each of which adds an entry, until no more are needed. Fails if no
/// entry is committed for a while.
async fn send_requests(
    mut client: AdminClient<Channel>,
    left: Arc<AtomicU64>,
    requests: Arc<AtomicU64>,
) -> anyhow::Result<()> {
    let (mut fewest, mut deadline) = (u64::MAX, Instant::now());
    let one_less = |left: u64| left.checked_sub(1);
    while let Ok(number) = left.try_update(Ordering::Relaxed, Ordering::Relaxed, one_less) {
        let bytes = if number % LONG_EVERY == 0 { LONG_BYTES } else { 10 };
        let pause = v1::PauseCluster { reason: "x".repeat(bytes), for_ms: None };
        let request = request(&requests, Operation::Pause(pause));
        // The node can be overloaded, or have no leader. Then another client takes over the remaining entries.
        if let Err(error) = client.operate(request).await {
            let now_left = left.fetch_add(1, Ordering::Relaxed) + 1;
            if now_left < fewest {
                (fewest, deadline) = (now_left, Instant::now() + TIMEOUT);
            }
            anyhow::ensure!(Instant::now() < deadline, "no entry is committed any more: {error}");
            sleep(LOOK_EVERY).await;
        }
    }
    Ok(())
}
