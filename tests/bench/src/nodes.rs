//! A cluster of real `arbiterd` processes, and their EC2 endpoint.

use crate::reference::{Case, LEADER, NODES};
use anyhow::Context;
use arbiter_lab::calllog::CallRecord;
use arbiter_lab::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::loopback::Launcher;
use arbiter_lab::reference::Node;
use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::{Channel, Endpoint as Peer};

/// The duration of a call to EC2 in milliseconds. This is an assumption.
pub(crate) const EC2_LATENCY_MS: u64 = 150;

/// The timeout of every wait, long enough for a busy machine and for a thousand routes.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The time between two status requests.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Three processes. Dropping this kills them.
pub(crate) struct Cluster {
    pub ec2: EndpointHandle,
    case: Case,
    launcher: Launcher,
    /// Removed after the processes have ended.
    _folder: tempfile::TempDir,
    clients: BTreeMap<&'static str, AdminClient<Channel>>,
}

impl Cluster {
    /// Starts the processes in a new directory below `scratch`.
    ///
    /// # Errors
    /// A program is missing, or a file or process can't be created.
    pub async fn start(case: Case, bin_dir: &Path, scratch: &Path) -> anyhow::Result<Self> {
        let settings = EndpointSettings { world: case.world()?, ..EndpointSettings::default() };
        let ec2 = Endpoint::start(settings).await?;
        let half_ms = EC2_LATENCY_MS / 2;
        ec2.faults().set(Fault::on("*", Effect::Latency { before_ms: half_ms, after_ms: half_ms }))?;
        let folder = tempfile::tempdir_in(scratch).context("can't create a directory for the cluster")?;
        std::fs::write(folder.path().join("cluster.toml"), case.cluster_toml())?;
        let mut clients = BTreeMap::new();
        let launcher = Launcher::new(bin_dir, folder.path(), ec2.url())?;
        for node in NODES {
            let peer = Peer::from_shared(format!("http://{}", case.address(node)))?.timeout(TIMEOUT);
            // The status of a thousand routes is larger than the default limit of 4 MiB.
            let client = AdminClient::new(peer.connect_lazy()).max_decoding_message_size(64 * 1024 * 1024);
            clients.insert(node, client);
            launcher.start(known(node)?)?;
        }
        Ok(Self { ec2, case, launcher, _folder: folder, clients })
    }

    /// The process id of a node.
    ///
    /// # Errors
    /// The process has ended.
    pub fn pid(&self, node: &str) -> anyhow::Result<u32> {
        let pid = self.launcher.pid(known(node)?);
        Ok(pid.with_context(|| format!("arbiterd of {node} has ended"))?.as_raw_pid().cast_unsigned())
    }

    /// The address of a node.
    pub fn address(&self, node: &str) -> SocketAddr {
        self.case.address(node)
    }

    /// The status of a node as it knows it, without asking the leader.
    ///
    /// # Errors
    /// The node does not answer.
    pub async fn status(&self, node: &str) -> anyhow::Result<v1::StatusReply> {
        let client = self.clients.get(node).with_context(|| format!("no node {node}"))?;
        let asking = Some(v1::Asking { stale: true, forwarded: false });
        let reply = client.clone().status(v1::StatusRequest { asking }).await;
        Ok(reply.with_context(|| format!("{node} does not answer"))?.into_inner())
    }

    /// Waits until the leader's status meets a condition.
    ///
    /// # Errors
    /// A timeout, or a node has exited.
    pub async fn until(
        &mut self,
        what: &str,
        condition: impl Fn(&v1::StatusReply) -> bool,
    ) -> anyhow::Result<v1::StatusReply> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            self.launcher.check()?;
            let status = self.status(LEADER).await;
            if let Ok(status) = status.as_ref().map(Clone::clone)
                && condition(&status)
            {
                return Ok(status);
            }
            let last = || match &status {
                Ok(status) => format!("leader {:?}, alarms {:?}", status.leader, status.alarms.first()),
                Err(error) => format!("{error:#}"),
            };
            anyhow::ensure!(Instant::now() < deadline, "timeout: {what}; the last status: {}", last());
            sleep(LOOK_EVERY).await;
        }
    }

    /// Waits until the leader hears all nodes, all routes are at home, and no call is unsettled. Ignores the alarm about frequent
    /// failovers, because the benchmark causes them.
    ///
    /// # Errors
    /// A timeout, or a node has exited.
    pub async fn until_healthy(&mut self) -> anyhow::Result<()> {
        let is_healthy = |status: &v1::StatusReply| {
            status.voters_heard == 3
                && status.leader == LEADER
                && status.routes.iter().all(|route| route.right && route.committed == route.home)
                && status.unsettled.is_empty()
                && status.alarms.iter().all(|alarm| alarm.code == "flapping")
        };
        self.until("the leader hears all nodes, all routes are at home, and there is no alarm", is_healthy)
            .await
            .map(drop)
    }

    /// The value of a metric from a node's status port.
    ///
    /// # Errors
    /// The node does not answer, or has no such metric.
    pub async fn metric(&self, node: &str, name: &str) -> anyhow::Result<f64> {
        let metrics = arbiter_lab::status_port::get(self.case.status_port(node), "/metrics");
        let (_, text) = timeout(TIMEOUT, metrics).await.context("no answer in time")??;
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        Ok(line.with_context(|| format!("{node} has no metric {name}"))?.trim().parse()?)
    }

    /// The mutating calls with a higher number.
    ///
    /// # Errors
    /// The log has dropped some of them.
    pub fn mutations_since(&self, seq: u64) -> anyhow::Result<Vec<CallRecord>> {
        let slice = self.ec2.calls().mutations_since(seq);
        anyhow::ensure!(slice.complete, "the call log is not complete");
        Ok(slice.calls)
    }

    /// Kills the processes and waits for their end, so that they don't affect the next measurement.
    pub async fn end(self) {
        self.launcher.kill_all().await;
        self.ec2.shutdown().await;
    }
}

fn known(name: &str) -> anyhow::Result<Node> {
    Node::ALL.into_iter().find(|node| node.name() == name).with_context(|| format!("no node {name}"))
}
