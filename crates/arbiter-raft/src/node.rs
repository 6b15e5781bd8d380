//! One node of the cluster: the interface of Raft for the rest of the program.

use crate::admission::AdmissionControl;
use crate::disk::Disk;
use crate::divergence::{GuardedRaft, OpenDisk};
use crate::formation;
use crate::identity::{Identity, IdentityError};
use crate::log_store::LogStore;
use crate::machine::StateMachine;
use crate::network::{
    Dial, GrpcService, GrpcWire, LastContact, Network, PeerService, VoteQueue, Wire, plain,
};
use crate::propose::PROPOSALS_LIMIT;
use crate::read_index::{NotConfirmed, read_index};
use crate::rollback::{self, DiskHistory};
use crate::settings::{Environment, Settings, system_random, system_wall_ms};
use crate::store::{OpenStoreError, SledStore, StoreError};
use crate::types::{LogId, Raft};
use crate::view::{Failures, RaftView, Standing, watch_view};
use arbiter_core::ids::{LogIndex, NodeId, Term};
use arbiter_core::report::LogEnd;
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_proto::v1::raft_peer_server::RaftPeerServer;
use futures::future::BoxFuture;
use openraft::SnapshotPolicy;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

/// The timeout for stopping Raft. It has nothing to finish that a crash would not interrupt too.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for the last write at shutdown, which stores what is known about other disks. A healthy disk needs much less.
const SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of entries in one message. The log store also limits their size.
const ENTRIES_PER_MESSAGE: u64 = 64;

/// The size of a snapshot chunk in bytes. Many of them fit in one message.
const SNAPSHOT_CHUNK_BYTES: u64 = 256 * 1024;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Folder(#[from] OpenStoreError),
    #[error("the data folder {folder} can't be used")]
    Identity {
        folder: PathBuf,
        #[source]
        source: IdentityError,
    },
    #[error("the data folder {folder} can't be used")]
    Store {
        folder: PathBuf,
        #[source]
        source: StoreError,
    },
    #[error("node {0} is not in the configuration: add it, or correct `--node`")]
    NotConfigured(NodeId),
    #[error("the Raft timings can't be used: {0}")]
    Timings(String),
    #[error("random numbers can't be read from /dev/urandom")]
    Random(#[source] std::io::Error),
    #[error("Raft did not start: {0}")]
    Raft(String),
}

/// The parts of a node.
pub(crate) struct Inner {
    pub(crate) settings: Settings,
    pub(crate) wire: Arc<dyn Wire>,
    pub(crate) network: Network,
    pub(crate) draw: Arc<dyn Fn() -> u64 + Send + Sync>,
    pub(crate) wall_ms: Arc<dyn Fn() -> UnixMs + Send + Sync>,
    pub(crate) admission: AdmissionControl,
    pub(crate) raft: GuardedRaft,
    /// The last log entry when this process started.
    pub(crate) last_log_at_start: Option<LogId>,
    pub(crate) state: watch::Receiver<Arc<ClusterState>>,
    pub(crate) standing: watch::Sender<Standing>,
    pub(crate) proposals: Arc<Semaphore>,
    /// One permit, for the current membership change.
    pub(crate) member_change: Arc<Semaphore>,
    pub(crate) last_contact: LastContact,
    pub(crate) votes: VoteQueue,
    /// True during a leadership transfer: nothing is proposed.
    pub(crate) quiesced: watch::Sender<bool>,
    /// Held while the identity changes, so that forming a cluster and joining one exclude each other.
    pub(crate) identity_change: tokio::sync::Mutex<()>,
    /// Taken out at shutdown, so that the folder is free for the next start.
    disk: OpenDisk,
    elections: AtomicBool,
    /// When the last message of a leader was accepted. openraft 0.9 does not expose this.
    leader_heard: Mutex<Option<tokio::time::Instant>>,
    /// When this process started.
    pub(crate) started: tokio::time::Instant,
    view: watch::Receiver<RaftView>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl Inner {
    pub(crate) fn disk(&self) -> Result<(Disk, LogStore), StoreError> {
        let disk = self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        disk.clone().ok_or(StoreError::Stopped)
    }

    pub(crate) fn view(&self) -> &watch::Receiver<RaftView> {
        &self.view
    }

    /// The time since the last message of a leader.
    pub(crate) fn leader_heard(&self) -> Option<Duration> {
        let last_contact = *self.leader_heard.lock().unwrap_or_else(PoisonError::into_inner);
        last_contact.map(|at| at.elapsed())
    }

    pub(crate) fn voted(&self) -> Option<Duration> {
        self.disk().ok()?.1.voted()
    }

    /// The address of a peer: from the configuration, or else from the membership.
    pub(crate) fn address_of(&self, peer: NodeId) -> Option<String> {
        let configured = self.settings.member(peer).map(|member| member.address.clone());
        configured.or_else(|| self.view.borrow().addresses.get(&peer).cloned())
    }

    pub(crate) fn note_leader_contact(&self) {
        *self.leader_heard.lock().unwrap_or_else(PoisonError::into_inner) = Some(tokio::time::Instant::now());
    }

    /// Elections are on if the control loop allows them. While the cluster is being formed there is no control loop yet. Then only
    /// the founder calls elections: the others may not hear it while they read and store a large policy.
    pub(crate) fn switch_elections(&self) {
        let is_founder =
            || self.admission.identity().founder.is_none_or(|founder| founder == self.settings.node);
        let founding = matches!(*self.standing.borrow(), Standing::Founding { .. }) && is_founder();
        let on = founding || self.elections.load(Ordering::Acquire);
        self.raft.runtime_config().elect(on && !self.admission.is_excluded());
    }

    /// Changes the status of this disk, and logs a change once.
    pub(crate) fn set_standing(&self, standing: Standing) {
        let changed = self.standing.send_if_modified(|current| {
            let changed = *current != standing;
            if changed {
                *current = standing.clone();
            }
            changed
        });
        if changed {
            match &standing {
                Standing::Refused { reason } => {
                    tracing::error!(reason, "this node does not take part in the cluster");
                }
                Standing::Waiting { reached, needed, obstacle } => {
                    tracing::info!(reached, needed, "waiting for the configured nodes: {obstacle}");
                }
                other => {
                    tracing::info!(standing = ?other, "the status of this disk in the cluster has changed")
                }
            }
        }
        self.switch_elections();
    }
}

#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

impl RaftNode {
    /// Opens the data folder and starts the node, with gRPC to its peers. It returns at once and forms or joins the
    /// cluster in the background. For this the caller must serve [`RaftNode::service`].
    ///
    /// # Errors
    /// [`OpenError`], which says what to do.
    pub async fn open(settings: Settings) -> Result<Self, OpenError> {
        Self::open_dialing(settings, plain()).await
    }

    /// As [`RaftNode::open`], with another way to connect to peers, for example TLS.
    ///
    /// # Errors
    /// [`OpenError`], which says what to do.
    pub async fn open_dialing(settings: Settings, dial: Dial) -> Result<Self, OpenError> {
        check_settings(&settings)?;
        let folder = settings.data_dir.clone();
        let opened = tokio::task::spawn_blocking(move || SledStore::open(&folder)).await;
        let store = opened.map_err(|error| OpenError::Raft(error.to_string()))??;
        // Drawn here, where an error can still be returned. A node never needs more than two random numbers.
        let seed = system_random().map_err(OpenError::Random)?;
        let addresses = settings.members.iter().map(|member| (member.id, member.address.clone())).collect();
        let environment = Environment {
            store: Arc::new(store),
            wire: Arc::new(GrpcWire::new(addresses, dial)),
            draw: Arc::new(move || system_random().unwrap_or(seed)),
            wall_ms: Arc::new(system_wall_ms),
        };
        Self::open_in(settings, environment).await
    }

    /// Starts the node with another disk, network and clock, for example simulated ones.
    ///
    /// # Errors
    /// [`OpenError`], which says what to do.
    pub fn open_in(
        settings: Settings,
        environment: Environment,
    ) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let config = check_settings(&settings)?;
            let Environment { store, wire, draw, wall_ms } = environment;
            let disk = Disk::start(store).map_err(unusable(&settings))?;
            let released = disk.released();
            let built = Self::build(settings, config, disk, wire, draw, wall_ms).await;
            if built.is_err() {
                // The caller may correct the settings and try again at once, so the folder must be free.
                wait_released(released).await;
            }
            built
        })
    }

    async fn build(
        settings: Settings,
        config: openraft::Config,
        disk: Disk,
        wire: Arc<dyn Wire>,
        draw: Arc<dyn Fn() -> u64 + Send + Sync>,
        wall_ms: Arc<dyn Fn() -> UnixMs + Send + Sync>,
    ) -> Result<Self, OpenError> {
        let identity = Identity::open(&disk, settings.node, &settings.cluster_name, || draw())
            .await
            .map_err(|source| OpenError::Identity { folder: settings.data_dir.clone(), source })?;
        let disk_history = DiskHistory::open(&disk, identity.incarnation).map_err(unusable(&settings))?;
        let (readers, state) = watch::channel(Arc::new(ClusterState::default()));
        let log = LogStore::open(disk.clone()).map_err(unusable(&settings))?;
        let machine = StateMachine::open(disk.clone(), readers).map_err(unusable(&settings))?;
        log.check_covered().map_err(unusable(&settings))?;
        let in_a_cluster = identity.cluster.is_some();
        let admission = AdmissionControl::new(identity, state.clone(), Arc::new(disk_history));
        if in_a_cluster {
            admission.ask_first();
        }
        let last_log_at_start = log.last();
        let last_contact = LastContact::default();
        let network = Network::new(wire.clone(), admission.clone(), last_contact.clone(), log.vote());
        let raft = Raft::new(settings.node.0, Arc::new(config), network.clone(), log.clone(), machine)
            .await
            .map_err(|fatal| OpenError::Raft(fatal.to_string()))?;
        // Nothing has been sent yet: messages are blocked until the peers were asked or the disk is admitted.
        if let Err(error) = admission.disk_history().begin(&disk, draw()).await {
            // The disk has failed, so an error while stopping Raft adds nothing.
            drop(raft.shutdown().await);
            return Err(unusable(&settings)(error));
        }
        let at_start = formation::standing_at_start(&admission, &state.borrow(), settings.majority());
        let (standing, standings) = watch::channel(at_start);
        let failures = Failures { folder: settings.data_dir.clone(), disk: disk.failed() };
        let (views, view_task) = watch_view(&raft, &admission, standings, failures, log.committed());
        let slow_disk_task = tokio::spawn(disk.probe_while_slow());
        let hung_disk_task = tokio::spawn(disk.fail_hung_writes());
        let disk: OpenDisk = Arc::new(Mutex::new(Some((disk, log))));
        let inner = Arc::new(Inner {
            elections: AtomicBool::new(settings.elections),
            votes: VoteQueue::default(),
            leader_heard: Mutex::new(None),
            started: tokio::time::Instant::now(),
            settings,
            wire,
            network,
            draw,
            wall_ms,
            raft: GuardedRaft::new(raft, admission.clone(), Arc::clone(&disk)),
            admission,
            last_log_at_start,
            state,
            standing,
            proposals: Arc::new(Semaphore::new(PROPOSALS_LIMIT)),
            member_change: Arc::new(Semaphore::new(1)),
            last_contact,
            quiesced: watch::Sender::new(false),
            identity_change: tokio::sync::Mutex::new(()),
            disk,
            view: views,
            tasks: Mutex::new(vec![view_task, slow_disk_task, hung_disk_task]),
        });
        inner.switch_elections();
        let forming = tokio::spawn(formation::run(Arc::downgrade(&inner)));
        inner.tasks.lock().unwrap_or_else(PoisonError::into_inner).push(forming);
        Ok(Self { inner })
    }

    pub(crate) fn inner(&self) -> &Inner {
        &self.inner
    }

    pub(crate) fn shared(&self) -> Arc<Inner> {
        Arc::clone(&self.inner)
    }

    /// The cluster's name, by which its certificates and data folders are known.
    pub fn cluster_name(&self) -> &str {
        &self.inner.settings.cluster_name
    }

    /// The replicated state as applied on this node. It changes after each batch of entries, before the proposers get
    /// their answers.
    pub fn state(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.inner.state.clone()
    }

    /// This node's role in Raft.
    pub fn view(&self) -> watch::Receiver<RaftView> {
        self.inner.view.clone()
    }

    /// The time since the last Raft message of a leader; `None` if there was none since the start.
    pub fn leader_heard(&self) -> Option<Duration> {
        self.inner.leader_heard()
    }

    /// How long ago this node has stored a vote. Zero while it stores one; `None` if it has stored none since the start.
    pub fn voted(&self) -> Option<Duration> {
        self.inner.voted()
    }

    /// The last entry of this node's log.
    pub fn last_log(&self) -> LogEnd {
        let last = self.inner.disk().ok().and_then(|(_, log)| log.last());
        last.map_or_else(LogEnd::default, |last| LogEnd {
            term: Term(last.leader_id.term),
            leader: NodeId(last.leader_id.node_id),
            index: LogIndex(last.index),
        })
    }

    /// The duration of the slowest recent write to this node's disk, finished or not; `None` if all were fast.
    pub fn disk_slow(&self) -> Option<Duration> {
        self.inner.disk().ok()?.0.slow()
    }

    /// Whether this node may start an election by itself when it hears no leader. This is off by default, and always on
    /// while the cluster is being formed.
    pub fn elections(&self, on: bool) {
        self.inner.elections.store(on, Ordering::Release);
        self.inner.switch_elections();
    }

    /// Whether this node sends heartbeats as leader. They are off only during a leadership transfer.
    pub fn heartbeats(&self, on: bool) {
        self.inner.raft.runtime_config().heartbeat(on);
    }

    /// Starts an election at once, even if [`RaftNode::elections`] is off. On a leader, a learner and an excluded node
    /// this does nothing. A healthy leader steps down for it, although the voters that hold its lease elect no other
    /// node.
    ///
    /// # Errors
    /// The node has stopped.
    pub fn trigger_election(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            if self.inner.admission.is_excluded() {
                return Ok(());
            }
            self.inner.raft.trigger().elect().await.map_err(|_| StoreError::Stopped)
        })
    }

    /// Confirms with a majority that this node is still the leader, and waits until all entries that were committed
    /// before the call are applied here. A read of [`RaftNode::state`] after that is linearizable. Returns the index of
    /// the last of these entries.
    ///
    /// # Errors
    /// This node is not the leader, or no majority answered in time.
    pub async fn confirm_leadership(&self, timeout: Duration) -> Result<LogIndex, NotConfirmed> {
        if self.inner.admission.is_excluded() {
            return Err(NotConfirmed::NotLeader { leader: None });
        }
        read_index(&self.inner, timeout).await
    }

    /// Takes a snapshot soon, without waiting for the usual number of entries.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn trigger_snapshot(&self) -> Result<(), StoreError> {
        self.inner.raft.trigger().snapshot().await.map_err(|_| StoreError::Stopped)
    }

    /// Returns the reason when this process must end, because a write failed and nothing is acknowledged any more.
    /// Otherwise it never returns.
    pub async fn fatal(&self) -> String {
        let mut view = self.view();
        loop {
            if let Some(reason) = view.borrow_and_update().fatal.clone() {
                return reason;
            }
            if view.changed().await.is_err() {
                // The node was shut down normally.
                return std::future::pending().await;
            }
        }
    }

    /// The gRPC service that peers call.
    pub fn service(&self) -> RaftPeerServer<GrpcService> {
        GrpcService::mount(self.peer_service())
    }

    /// As [`RaftNode::service`], without gRPC.
    pub fn peer_service(&self) -> PeerService {
        PeerService::new(Arc::downgrade(&self.inner))
    }

    /// Stops the node within a few seconds and releases its data folder. Without this call no data is lost.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            // A hanging disk must not keep the process from ending.
            drop(tokio::time::timeout(SAVE_TIMEOUT, rollback::save(inner)).await);
            let tasks = std::mem::take(&mut *inner.tasks.lock().unwrap_or_else(PoisonError::into_inner));
            if tokio::time::timeout(SHUTDOWN_TIMEOUT, inner.raft.shutdown()).await.is_err() {
                tracing::warn!("Raft did not stop within {SHUTDOWN_TIMEOUT:?}");
            }
            for task in tasks {
                task.abort();
            }
            let disk = inner.disk.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some((disk, log)) = disk {
                let released = disk.released();
                drop((disk, log));
                wait_released(released).await;
            }
        })
    }
}

fn unusable(settings: &Settings) -> impl FnOnce(StoreError) -> OpenError {
    let folder = settings.data_dir.clone();
    move |source| OpenError::Store { folder, source }
}

/// Waits until Raft's tasks and the disk writer have released the disk.
async fn wait_released(mut released: watch::Receiver<()>) {
    let closed = async { while released.changed().await.is_ok() {} };
    if tokio::time::timeout(SHUTDOWN_TIMEOUT, closed).await.is_err() {
        tracing::warn!("the data folder is still in use after {SHUTDOWN_TIMEOUT:?}");
    }
}

/// The checks that need no disk.
fn check_settings(settings: &Settings) -> Result<openraft::Config, OpenError> {
    if settings.member(settings.node).is_none() {
        return Err(OpenError::NotConfigured(settings.node));
    }
    raft_config(settings)
}

fn raft_config(settings: &Settings) -> Result<openraft::Config, OpenError> {
    let timings = settings.timings;
    let config = openraft::Config {
        cluster_name: settings.cluster_name.clone(),
        heartbeat_interval: timings.heartbeat_interval_ms,
        // openraft uses its longest election timeout as the lease, and the shortest as the deadline of a vote.
        election_timeout_min: timings.election_timeout_min_ms.min(timings.vote_lease_ms * 4 / 5),
        election_timeout_max: timings.vote_lease_ms,
        install_snapshot_timeout: timings.snapshot_timeout_ms,
        max_payload_entries: ENTRIES_PER_MESSAGE,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.bounds.snapshot_every),
        max_in_snapshot_log_to_keep: settings.bounds.keep,
        snapshot_max_chunk_size: SNAPSHOT_CHUNK_BYTES,
        // A follower that lacks more entries than the log holds gets the snapshot.
        replication_lag_threshold: settings.bounds.snapshot_every + settings.bounds.keep,
        // Until `switch_elections` changes it.
        enable_elect: false,
        ..openraft::Config::default()
    };
    config.validate().map_err(|error| OpenError::Timings(error.to_string()))
}
