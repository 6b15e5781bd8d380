//! Starts a node from its parts, connects it to its peers, and stops it.

use super::tasks::Tasks;
use super::{Inner, RaftNode};
use crate::addresses::{AddressedWire, Addresses};
use crate::admission::AdmissionControl;
use crate::disk::Disk;
use crate::divergence::{GuardedRaft, OpenDisk};
use crate::formation;
use crate::identity::{Identity, IdentityError};
use crate::log_store::LogStore;
use crate::machine::{Raft, StateMachine};
use crate::network::{
    Dial, GrpcService, GrpcWire, LastContact, Network, PeerService, VoteQueue, Wire, plain,
};
use crate::propose::PROPOSALS_LIMIT;
use crate::raised_rules;
use crate::rollback::DiskHistory;
use crate::settings::{Environment, Settings, system_random, system_wall_ms};
use crate::store::{OpenStoreError, SledStore, StoreError};
use crate::view::{Failures, watch_view};
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_proto::v1::raft_peer_server::RaftPeerServer;
use futures::future::BoxFuture;
use openraft::SnapshotPolicy;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};

/// The timeout for stopping Raft. It has nothing to finish that a crash would not interrupt too.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for the last write at shutdown, which stores what is known about other disks. A healthy disk needs much less.
const SAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of entries in one message. The log store also limits their size.
const ENTRIES_PER_MESSAGE: u64 = 64;

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Folder(#[from] OpenStoreError),
    #[error("the data directory {folder} can't be used")]
    Identity {
        folder: PathBuf,
        #[source]
        source: IdentityError,
    },
    #[error("the data directory {folder} can't be used")]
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

impl RaftNode {
    /// Opens the data directory and starts the node, with gRPC to its peers. It returns at once and forms or joins the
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
        let environment = Environment {
            store: Arc::new(store),
            wire: Arc::new(GrpcWire::new(dial)),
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
                // The caller may correct the settings and try again at once, so the directory must be free.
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
        log.check_covered(machine.applied()).map_err(unusable(&settings))?;
        let admission = AdmissionControl::new(identity, state.clone(), Arc::new(disk_history));
        if admission.identity().cluster.is_some() {
            admission.ask_first();
        }
        let addresses = Addresses::new(&settings, state.clone());
        let wire: Arc<dyn Wire> = Arc::new(AddressedWire { addresses: addresses.clone(), wire });
        let last_contact = LastContact::default();
        let network = Network::new(wire.clone(), admission.clone(), last_contact.clone());
        let raft = Raft::new(settings.node.0, Arc::new(config), network, log.clone(), machine)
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
        let (views, view_task) =
            watch_view(&raft, &admission, standings, failures, log.committed(), state.clone());
        let tasks = Tasks::default();
        tasks.start("view of Raft", view_task);
        tasks.start("tests of a slow disk", disk.probe_while_slow());
        tasks.start("watch for hung writes", disk.fail_hung_writes());
        tasks.start("snapshots of new rules", raised_rules::take_snapshots(raft.clone(), state.clone()));
        let disk: OpenDisk = Arc::new(Mutex::new(Some((disk, log))));
        let inner = Arc::new(Inner {
            elections: AtomicBool::new(settings.elections),
            votes: VoteQueue::default(),
            leader_heard: Mutex::new(None),
            announced_commit: AtomicU64::new(0),
            started: tokio::time::Instant::now(),
            settings,
            addresses,
            first_list: OnceLock::new(),
            is_called_back: watch::Sender::new(false),
            wire,
            draw,
            wall_ms,
            raft: GuardedRaft::new(raft, admission.clone(), Arc::clone(&disk)),
            admission,
            state,
            standing,
            proposals: Arc::new(Semaphore::new(PROPOSALS_LIMIT)),
            member_change: Arc::new(Semaphore::new(1)),
            last_contact,
            incoming: tokio::sync::Mutex::default(),
            successor: watch::Sender::new(None),
            identity_change: tokio::sync::Mutex::new(()),
            disk,
            view: views,
            tasks,
        });
        inner.switch_elections();
        inner.tasks.start("formation", formation::run(Arc::downgrade(&inner)));
        Ok(Self { inner })
    }

    /// The gRPC service that peers call.
    pub fn service(&self) -> RaftPeerServer<GrpcService> {
        GrpcService::mount(self.peer_service())
    }

    /// As [`RaftNode::service`], without gRPC.
    pub fn peer_service(&self) -> PeerService {
        PeerService::new(Arc::downgrade(&self.inner))
    }

    /// Stops the node within a few seconds and releases its data directory. Without this call no data is lost.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            // A hanging disk must not keep the process from ending.
            drop(tokio::time::timeout(SAVE_TIMEOUT, inner.save_disk_history()).await);
            if tokio::time::timeout(SHUTDOWN_TIMEOUT, inner.raft.shutdown()).await.is_err() {
                tracing::warn!("Raft did not stop within {SHUTDOWN_TIMEOUT:?}");
            }
            inner.tasks.abort();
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
        tracing::warn!("the data directory is still in use after {SHUTDOWN_TIMEOUT:?}");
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
        // openraft uses its longest election timeout as the lease.
        election_timeout_min: timings.election_timeout_min_ms.min(timings.vote_lease_ms * 4 / 5),
        election_timeout_max: timings.vote_lease_ms,
        install_snapshot_timeout: timings.snapshot_timeout_ms,
        max_payload_entries: ENTRIES_PER_MESSAGE,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(settings.bounds.snapshot_every),
        max_in_snapshot_log_to_keep: settings.bounds.keep,
        // A former leader that stood for election at its start could remove the leader that has replaced it.
        enable_leader_restore: Some(false),
        // An empty disk refuses both entries and heartbeats. The answer to such a heartbeat can arrive after the disk has caught up, and
        // then looks like a second loss of entries. Admission decides whether a disk may answer at all (ADR 4 and 5).
        allow_log_reversion: Some(true),
        // Until `switch_elections` changes it.
        enable_elect: false,
        ..openraft::Config::default()
    };
    config.validate().map_err(|error| OpenError::Timings(error.to_string()))
}
