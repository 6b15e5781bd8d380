//! A cluster in one process. Each node has its own data directory and gRPC server on loopback.

use arbiter_core::command::{Applied, Command, EntryId, Mode, Proposal};
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_isolation::ReservedPort;
use arbiter_proto::v1::{PeerHeader, PeerRequest};
use arbiter_raft::network::{Answer, Call, GrpcWire, Wire, WireError, plain};
use arbiter_raft::store::SledStore;
use arbiter_raft::types::TypeConfig;
use arbiter_raft::{
    Environment, LogBounds, MemberError, MemberSettings, ProposeError, RaftNode, RaftView, Settings,
    Standing, Timings,
};
use async_trait::async_trait;
use openraft::raft::VoteRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::TcpListenerStream;

/// The timeout for all waits. Nothing takes this long, even on a busy machine.
pub const DEADLINE: Duration = Duration::from_secs(30);

/// The network between the nodes: which connections are cut, and how often each node has queried others.
#[derive(Clone, Default)]
pub struct Links {
    cut: Arc<Mutex<BTreeSet<(u64, u64)>>>,
    queries: Arc<Mutex<BTreeMap<u64, u64>>>,
    admissions: Arc<Mutex<BTreeMap<u64, u64>>>,
    no_votes: Arc<AtomicBool>,
    no_transfers: Arc<AtomicBool>,
    /// The newest rules that the nodes say they know.
    claimed_rules: Arc<Mutex<Option<u32>>>,
    /// The node that gets no entries and no snapshots; 0 for none.
    no_log_for: Arc<AtomicU64>,
    /// The node that gets nothing after its next snapshot; 0 for none.
    cut_after_snapshot: Arc<AtomicU64>,
    /// Messages with entries that contain this text are lost.
    lost_word: Arc<Mutex<Option<&'static str>>>,
    /// How many messages with entries or heartbeats are still to be lost.
    lost_next: Arc<AtomicU64>,
}

impl Links {
    /// Cuts the connections between a node and the others, in both directions.
    pub fn isolate(&self, node: u64, others: &[u64]) {
        let mut cut = self.cut.lock().unwrap();
        for other in others.iter().filter(|other| **other != node) {
            cut.insert((node, *other));
            cut.insert((*other, node));
        }
    }

    /// Drops all vote requests, so that no node is elected.
    pub fn lose_votes(&self, lose: bool) {
        self.no_votes.store(lose, Ordering::SeqCst);
    }

    /// Drops the leader's request to its successor.
    pub fn lose_transfers(&self) {
        self.no_transfers.store(true, Ordering::SeqCst);
    }

    /// Lets all nodes answer like a release with these rules, until [`Links::heal`].
    pub fn claim_rules(&self, version: u32) {
        *self.claimed_rules.lock().unwrap() = Some(version);
    }

    /// Drops all entries and snapshots to this node until [`Links::heal`].
    pub fn lose_log_for(&self, node: u64) {
        self.no_log_for.store(node, Ordering::SeqCst);
    }

    /// After its next snapshot, nothing more of the log reaches this node until [`Links::heal`].
    pub fn lose_log_after_snapshot(&self, node: u64) {
        self.cut_after_snapshot.store(node, Ordering::SeqCst);
    }

    fn note_snapshot_for(&self, node: u64) {
        if self.cut_after_snapshot.compare_exchange(node, 0, Ordering::SeqCst, Ordering::SeqCst).is_ok() {
            self.lose_log_for(node);
        }
    }

    /// Drops all entries that contain this text until [`Links::heal`].
    pub fn lose_entries_with(&self, word: Option<&'static str>) {
        *self.lost_word.lock().unwrap() = word;
    }

    /// Drops the next heartbeats, or messages with entries, whoever sends them.
    pub fn lose_next(&self, messages: u64) {
        self.lost_next.store(messages, Ordering::SeqCst);
    }

    fn loses_one(&self) -> bool {
        let one_less = |left: u64| left.checked_sub(1);
        self.lost_next.try_update(Ordering::SeqCst, Ordering::SeqCst, one_less).is_ok()
    }

    fn loses(&self, payload: &[u8]) -> bool {
        let word = *self.lost_word.lock().unwrap();
        word.is_some_and(|word| payload.windows(word.len()).any(|part| part == word.as_bytes()))
    }

    pub fn heal(&self) {
        self.no_log_for.store(0, Ordering::SeqCst);
        *self.lost_word.lock().unwrap() = None;
        *self.claimed_rules.lock().unwrap() = None;
        self.cut.lock().unwrap().clear();
    }

    /// How often the node has asked whether its disk is admitted.
    pub fn admissions(&self, node: u64) -> u64 {
        self.admissions.lock().unwrap().get(&node).copied().unwrap_or(0)
    }

    pub fn queries(&self, node: u64) -> u64 {
        self.queries.lock().unwrap().get(&node).copied().unwrap_or(0)
    }
}

struct TestNetwork {
    me: u64,
    wire: GrpcWire,
    links: Links,
}

#[async_trait]
impl Wire for TestNetwork {
    async fn call(
        &self,
        to: NodeId,
        address: Option<&str>,
        call: Call,
        deadline: Duration,
    ) -> Result<Answer, WireError> {
        if matches!(call, Call::Admit(_)) {
            *self.links.admissions.lock().unwrap().entry(self.me).or_default() += 1;
        }
        let asks = matches!(call, Call::Formation(_));
        let lost = match &call {
            Call::Vote(_) => self.links.no_votes.load(Ordering::SeqCst),
            Call::CallElection(_) => self.links.no_transfers.load(Ordering::SeqCst),
            Call::AppendEntries(request) if self.links.loses(&request.payload) => true,
            Call::AppendEntries(_) if self.links.loses_one() => true,
            Call::AppendEntries(_) | Call::InstallSnapshot(_) => {
                self.links.no_log_for.load(Ordering::SeqCst) == to.0
            }
            _ => false,
        };
        if matches!(call, Call::InstallSnapshot(_)) {
            self.links.note_snapshot_for(to.0);
        }
        let mut answer = if lost || self.links.cut.lock().unwrap().contains(&(self.me, to.0)) {
            tokio::time::sleep(deadline).await;
            Err(WireError::Timeout(deadline))
        } else {
            self.wire.call(to, address, call, deadline).await
        };
        if let (Ok(Answer::Formation(reply)), Some(version)) =
            (&mut answer, *self.links.claimed_rules.lock().unwrap())
        {
            reply.rules_supported = version;
        }
        if asks {
            *self.links.queries.lock().unwrap().entry(self.me).or_default() += 1;
        }
        answer
    }
}

struct Live {
    node: RaftNode,
    stop: oneshot::Sender<()>,
    server: JoinHandle<()>,
}

pub struct Cluster {
    folder: TempDir,
    addresses: BTreeMap<u64, String>,
    _ports: Vec<ReservedPort>,
    /// The addresses at which the peers reach a node, if not at its own.
    proxies: BTreeMap<u64, String>,
    /// The number of nodes in the configuration of the first nodes. Later nodes have all nodes in theirs.
    founders: u64,
    live: BTreeMap<u64, Live>,
    pub links: Links,
    pub bounds: LogBounds,
    /// Whether each node has a file of its own, in which it is the first node.
    pub own_first: bool,
    pub may_found: bool,
}

static DRAWN: AtomicU64 = AtomicU64::new(1);

impl Cluster {
    /// A cluster with `size` configured nodes. None of them is started.
    pub fn new(size: u64) -> Self {
        let ports: Vec<ReservedPort> = (1..=size).map(|_| ReservedPort::new().unwrap()).collect();
        let addresses = (1..).zip(ports.iter().map(|port| port.address().to_string())).collect();
        let folder = tempfile::tempdir().unwrap();
        let bounds = LogBounds::default();
        Self {
            folder,
            addresses,
            _ports: ports,
            proxies: BTreeMap::new(),
            founders: size,
            live: BTreeMap::new(),
            links: Links::default(),
            bounds,
            own_first: false,
            may_found: true,
        }
    }

    /// A cluster with three started nodes, and addresses for more.
    pub async fn growing(size: u64) -> (Self, u64) {
        let mut cluster = Self { founders: 3, ..Self::new(size) };
        for id in 1..=3 {
            cluster.start(id).await;
        }
        cluster.until_formed().await;
        let leader = cluster.until_leader().await;
        (cluster, leader)
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.folder.path().join(id.to_string())
    }

    pub fn address(&self, id: u64) -> String {
        self.addresses[&id].clone()
    }

    /// Gives all nodes a wrong address for this node.
    pub fn redirect(&mut self, id: u64, address: String) {
        self.addresses.insert(id, address);
    }

    /// Lets the peers reach a node at another address, for example a proxy.
    pub fn reach_over(&mut self, id: u64, address: String) {
        self.proxies.insert(id, address);
    }

    pub fn settings(&self, id: u64) -> Settings {
        let member = |(id, address): (&u64, &String)| MemberSettings {
            id: NodeId(*id),
            name: format!("node-{id}"),
            address: self.proxies.get(id).unwrap_or(address).clone(),
        };
        let listed = |(other, _): &(&u64, &String)| id > self.founders || **other <= self.founders;
        let mut members: Vec<_> = self.addresses.iter().filter(listed).map(member).collect();
        if self.own_first {
            members.sort_by_key(|member| member.id != NodeId(id));
        }
        Settings {
            node: NodeId(id),
            cluster_name: "test".to_owned(),
            data_dir: self.data_dir(id),
            members,
            seed_policy: Policy { cluster: "test".to_owned(), ..Policy::default() },
            seed_mode: Mode::Act,
            may_found: self.may_found,
            // Slow enough for a machine that compiles at the same time.
            timings: Timings {
                heartbeat_interval_ms: 150,
                vote_lease_ms: 900,
                election_timeout_min_ms: 500,
                election_timeout_max_ms: 900,
                snapshot_timeout_ms: 3_000,
            },
            bounds: self.bounds,
            elections: false,
        }
    }

    /// Starts a node with the data in its directory.
    pub async fn start(&mut self, id: u64) {
        let settings = self.settings(id);
        let wire = TestNetwork { me: id, wire: GrpcWire::new(plain()), links: self.links.clone() };
        let environment = Environment {
            store: Arc::new(SledStore::open(&settings.data_dir).unwrap()),
            wire: Arc::new(wire),
            draw: Arc::new(|| DRAWN.fetch_add(1, Ordering::SeqCst) * 0x9e37_79b9),
            wall_ms: Arc::new(|| UnixMs(1)),
        };
        let node = RaftNode::open_in(settings, environment).await.unwrap();
        let (stop, stopped) = oneshot::channel();
        let listener = TcpListener::bind(&self.addresses[&id]).await.unwrap();
        let service = node.service();
        let server = tokio::spawn(async move {
            tonic::transport::Server::builder()
                .add_service(service)
                .serve_with_incoming_shutdown(TcpListenerStream::new(listener), async {
                    let _ = stopped.await;
                })
                .await
                .unwrap();
        });
        self.live.insert(id, Live { node, stop, server });
    }

    pub async fn start_all(&mut self) {
        for id in self.ids() {
            self.start(id).await;
        }
    }

    /// Starts all nodes, and returns the leader when all are members.
    pub async fn form(&mut self) -> u64 {
        self.start_all().await;
        self.until_formed().await;
        self.until_leader().await
    }

    /// Stops a node like a process that ends: its connections break.
    pub async fn stop(&mut self, id: u64) {
        let live = self.live.remove(&id).unwrap();
        let _ = live.stop.send(());
        // Peers keep their connections open, so a graceful shutdown of the server would never end.
        live.server.abort();
        live.node.shutdown().await;
    }

    /// Deletes the data directory of a stopped node.
    pub fn wipe(&self, id: u64) {
        std::fs::remove_dir_all(self.data_dir(id)).unwrap();
    }

    pub fn ids(&self) -> Vec<u64> {
        self.addresses.keys().copied().collect()
    }

    pub fn live(&self) -> Vec<u64> {
        self.live.keys().copied().collect()
    }

    pub fn node(&self, id: u64) -> &RaftNode {
        &self.live[&id].node
    }

    pub fn view(&self, id: u64) -> RaftView {
        self.node(id).view().borrow().clone()
    }

    pub fn state(&self, id: u64) -> Arc<ClusterState> {
        self.node(id).state().borrow().clone()
    }

    /// Waits until a condition holds. On a timeout it prints the condition and the state of all nodes.
    pub async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let waited = tokio::time::timeout(DEADLINE, async {
            while !holds(self) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        if waited.await.is_err() {
            let views: Vec<RaftView> = self.live().into_iter().map(|id| self.view(id)).collect();
            panic!("timed out waiting until {what}: {views:#?}");
        }
    }

    pub fn is_member(&self, id: u64) -> bool {
        self.state(id).cluster_id.is_some() && self.view(id).standing == Standing::Member
    }

    pub async fn until_formed(&self) {
        self.until("all are members", |cluster| cluster.live().iter().all(|id| cluster.is_member(*id))).await;
    }

    /// Waits until the leader knows that a member has its whole log. The member itself knows it earlier, and its answer may be lost.
    pub async fn until_caught_up(&self, leader: u64, id: u64) {
        let lag = |cluster: &Self| cluster.view(leader).lag.get(&NodeId(id)).copied().flatten();
        self.until("it has caught up", |cluster| cluster.is_member(id) && lag(cluster) == Some(0)).await;
    }

    /// The node that leads in the newest term.
    pub fn leader(&self) -> Option<u64> {
        let leading = |id: &u64| self.view(*id).leads();
        let newest = self.live().into_iter().filter(leading).max_by_key(|id| self.view(*id).term)?;
        Some(newest)
    }

    pub async fn until_leader(&self) -> u64 {
        self.until("somebody leads", |cluster| cluster.leader().is_some()).await;
        self.leader().unwrap()
    }

    pub fn elections(&self, on: bool) {
        for live in self.live.values() {
            live.node.elections(on);
        }
    }

    /// Proposes the command [`remember`] on one node.
    pub async fn remember(&self, id: u64, number: u64) -> Result<(EntryId, Applied), ProposeError> {
        self.node(id).propose(remember(number), Duration::from_secs(10)).await
    }

    pub fn remembers(&self, id: u64, number: u64) -> bool {
        remembers(&self.state(id), number)
    }
}

/// The two nodes that don't lead a cluster of three.
pub fn others(leader: u64) -> [u64; 2] {
    let mut rest = [1, 2, 3].into_iter().filter(|id| *id != leader);
    [rest.next().unwrap(), rest.next().unwrap()]
}

/// Repeats a change of the members until it is accepted. It is refused while a voter is late. On a timeout it prints the last error.
pub async fn until_accepted<T>(what: &str, change: impl AsyncFn() -> Result<T, MemberError>) {
    let mut last = None;
    let waited = tokio::time::timeout(DEADLINE, async {
        while let Err(error) = change().await {
            last = Some(error);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    assert!(waited.await.is_ok(), "{what} was not accepted in time; the last error: {last:?}");
}

/// A command that is visible in the state and needs no epoch: it admits a disk of an unknown node.
pub fn remember(number: u64) -> Proposal {
    let command = Command::Admit { node: NodeId(1_000 + number), incarnation: Incarnation(number) };
    Proposal { wall_ms: UnixMs(1), command }
}

pub fn remembers(state: &ClusterState, number: u64) -> bool {
    let member = state.members.get(&NodeId(1_000 + number));
    member.is_some_and(|member| member.incarnation == Some(Incarnation(number)))
}

/// Requests a vote in a far later term, with the given header.
pub async fn ask_for_vote(
    cluster: &Cluster,
    from: u64,
    to: u64,
    header: PeerHeader,
) -> Result<(), WireError> {
    let message = VoteRequest::<TypeConfig>::new(openraft::Vote::new(99, from), None);
    send(cluster, to, header, Call::Vote, &message).await
}

/// Sends a message of Raft past all faults of the links.
pub async fn send(
    cluster: &Cluster,
    to: u64,
    header: PeerHeader,
    call: fn(PeerRequest) -> Call,
    message: &impl serde::Serialize,
) -> Result<(), WireError> {
    let wire = GrpcWire::new(plain());
    let payload = serde_json::to_vec(message).unwrap();
    let request = PeerRequest { header: Some(header), payload, data: Vec::new() };
    wire.call(NodeId(to), Some(&cluster.address(to)), call(request), Duration::from_secs(5)).await.map(drop)
}

/// The header of a message between two nodes.
pub fn header_of(cluster: &Cluster, from: u64, to: u64) -> PeerHeader {
    PeerHeader {
        version: 1,
        cluster_id: cluster.state(from).cluster_id.clone().unwrap().0,
        sender: from,
        target: to,
        incarnation: cluster.view(from).incarnation.0,
        admitted_at: 0,
        cluster_name: "test".to_owned(),
        ..PeerHeader::default()
    }
}
