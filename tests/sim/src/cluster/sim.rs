//! The simulated hosts and everything around them.

use super::clock::HostClock;
use super::cloud::Cloud;
use super::commit_faults::CommitFaults;
use super::counters::Counters;
use super::exemption::Exemption;
use super::filters::Filters;
use super::lines::Lines;
use super::machines::Wanted;
use super::members::Members;
use super::net::Net;
use super::packets::LinkSetup;
use super::random::Random;
use super::receivers::Receivers;
use super::surroundings::Surroundings;
use super::trace::Trace;
use super::truth::Truth;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_raft::store::MemStore;
use arbiter_raft::{RaftNode, Standing};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::task::JoinHandle;

pub struct Process {
    pub started_ms: u64,
    pub raft: RaftNode,
    pub control_loop: JoinHandle<()>,
    /// What runs beside the control loop, and ends with the process.
    pub beside: Vec<JoinHandle<()>>,
}

/// A host. Its clocks and its disk outlive its processes.
pub struct Host {
    pub clock: Arc<HostClock>,
    /// The disk as the next process finds it.
    pub disk: MemStore,
    /// How many processes it has had.
    pub boot: u64,
    pub process: Option<Process>,
    /// The supervisor doesn't start a process before this time.
    pub not_before_ms: u64,
    /// The supervisor doesn't start a process until an operator wants to admit the node.
    pub held_back: bool,
    pub starting: bool,
    /// The disk was lost, and the node has not been admitted since.
    pub disk_lost: bool,
}

impl Host {
    /// A host with an empty disk. Hosts booted at different times, and the rates of their clocks differ by up to 0.5 per mille.
    fn new(id: NodeId, trace: &Trace, random: &mut Random) -> Self {
        let clock = Arc::new(HostClock::new(trace.began(), 1_000_000 * id.0, random.between(0, 500)));
        Self {
            clock,
            disk: MemStore::new(),
            boot: 0,
            process: None,
            not_before_ms: 0,
            held_back: false,
            starting: false,
            disk_lost: false,
        }
    }
}

/// The state of one run.
pub struct Sim {
    /// The policy at the beginning of the run. Its times stay, but instances and interfaces may be replaced.
    pub policy: Arc<Policy>,
    pub(super) wanted: Wanted,
    pub trace: Trace,
    pub net: Net,
    pub truth: Truth,
    pub cloud: Cloud,
    pub commit_faults: CommitFaults,
    /// `None` if the gateways make no detours.
    pub link: Option<LinkSetup>,
    pub lends_addresses: bool,
    /// `None` if the tunnels have none.
    pub counters: Option<Counters>,
    /// `None` unless the run has an everyday network.
    pub lines: Option<Lines>,
    pub filters: Filters,
    pub seed: u64,
    /// The longest time between the beginnings of two faults. Long faults last for a multiple of it.
    pub pause: Duration,
    pub members: Members,
    pub receivers: Receivers,
    hosts: Mutex<BTreeMap<NodeId, Host>>,
}

impl Sim {
    /// Whether the gateways give connections their own address, so that each move resets them.
    pub fn masquerades(&self) -> bool {
        self.link == Some(LinkSetup::Masquerading)
    }

    /// Whether routes are to return home without an operator.
    pub fn fails_back(&self) -> bool {
        !self.policy.manual_failback && !self.masquerades()
    }

    /// Counts an outage that an exemption excuses. `route_ms`: its length, times the number of its routes.
    pub fn excuse(&self, exemption: Exemption, route_ms: u64) {
        let routes = self.policy.routes.iter().filter(|route| route.is_in_table()).count().max(1) as u64;
        self.excuse_all(exemption, route_ms * 1_000 / routes);
    }

    /// The same for an outage of all routes, in microseconds.
    pub fn excuse_all(&self, exemption: Exemption, us: u64) {
        self.trace.with(|record| *record.excused.entry(exemption).or_default() += us);
    }

    /// A healthy world, without processes yet.
    pub fn new(seed: u64, pause: Duration, policy: Policy, lines: Option<Lines>) -> Arc<Self> {
        let cloud = Cloud::new(seed, &policy, Trace::new());
        let surroundings = Surroundings::draw(seed, &policy, lines);
        Self::in_cloud(cloud, seed, pause, policy, surroundings)
    }

    /// The same in an EC2 that may already have a cluster.
    pub(super) fn in_cloud(
        cloud: Cloud,
        seed: u64,
        pause: Duration,
        policy: Policy,
        surroundings: Surroundings,
    ) -> Arc<Self> {
        let Surroundings { lines, link, lends_addresses, counters } = surroundings;
        let trace = cloud.trace.clone();
        let mut random = Random::new(seed, 3);
        let policy = Arc::new(policy);
        let nodes: Vec<NodeId> = policy.nodes.iter().map(|node| node.id).collect();
        let hosts = nodes.iter().map(|id| (*id, Host::new(*id, &trace, &mut random))).collect();
        Arc::new(Self {
            net: Net::new(seed, trace.clone()),
            truth: Truth::new(trace.clone()),
            cloud,
            commit_faults: CommitFaults::new(trace.clone()),
            link,
            lends_addresses,
            counters,
            filters: Filters::default(),
            lines,
            wanted: Wanted::new(&policy),
            policy,
            members: Members::new(nodes),
            receivers: Receivers::default(),
            seed,
            pause,
            hosts: Mutex::new(hosts),
            trace,
        })
    }

    /// Adds a host with an empty disk. The supervisor starts its process.
    pub fn new_host(&self, id: NodeId) {
        let host = Host::new(id, &self.trace, &mut Random::new(self.seed, 500_000 + id.0));
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner).insert(id, host);
    }

    pub fn with<T>(&self, node: NodeId, f: impl FnOnce(&mut Host) -> T) -> Option<T> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&node).map(f)
    }

    pub fn clock(&self, node: NodeId) -> Option<Arc<HostClock>> {
        self.with(node, |host| Arc::clone(&host.clock))
    }

    pub fn disk(&self, node: NodeId) -> Option<MemStore> {
        self.with(node, |host| host.disk.clone())
    }

    /// `None` while the node's process does not run.
    pub fn raft(&self, node: NodeId) -> Option<RaftNode> {
        self.with(node, |host| host.process.as_ref().map(|process| process.raft.clone())).flatten()
    }

    /// The state that the node has applied. `None` while its process does not run.
    pub fn state(&self, node: NodeId) -> Option<Arc<ClusterState>> {
        self.raft(node).map(|raft| raft.state().borrow().clone())
    }

    /// The leader. If several nodes consider themselves leader, the one with the newest term.
    pub fn leader(&self) -> Option<NodeId> {
        let leading = |id: &NodeId| {
            let view = self.raft(*id)?.view().borrow().clone();
            view.leads().then_some((view.term, *id))
        };
        self.nodes().iter().filter_map(leading).max().map(|(_, id)| id)
    }

    /// All pairs of different nodes.
    pub fn every_direction(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let nodes = self.nodes();
        let to_others =
            move |from| nodes.clone().into_iter().filter(move |to| *to != from).map(move |to| (from, to));
        self.nodes().into_iter().flat_map(to_others)
    }

    /// Whether every node runs, votes and has everything that is committed, and no slot is open, so that no stop can take one of them away.
    pub fn all_are_back(&self) -> bool {
        let led = self.leader().and_then(|leader| self.state(leader));
        if led.is_some_and(|state| state.slot.is_some())
            || self.trace.with(|record| !record.returning.is_empty())
        {
            return false;
        }
        let nodes = self.nodes();
        let rafts = nodes.iter().filter_map(|node| self.raft(*node));
        let newest = rafts.map(|raft| raft.view().borrow().committed).max();
        nodes.iter().all(|node| {
            let Some(raft) = self.raft(*node) else { return false };
            let view = raft.view().borrow().clone();
            let votes = view.standing == Standing::Member && view.voters.contains(node);
            votes && view.joint.is_none() && Some(view.committed) >= newest
        })
    }

    /// Whether a node has a disk that was not admitted yet. The node need not run.
    pub fn some_disk_waits(&self) -> bool {
        self.nodes().into_iter().any(|node| {
            let stands = self.raft(node).map(|raft| raft.view().borrow().standing.clone());
            self.with(node, |host| host.disk_lost) == Some(true)
                || stands.is_some_and(|standing| standing != Standing::Member)
        })
    }

    /// Whether a majority of the voters has a running host and an admitted disk.
    pub fn majority_can_run(&self) -> bool {
        let mut lost = self.net.waiting_for_admission();
        lost.extend(self.trace.with(|record| record.returning.clone()));
        let views =
            self.nodes().into_iter().filter_map(|node| Some(self.raft(node)?.view().borrow().clone()));
        let newest = views.filter(|view| view.standing == Standing::Member).max_by_key(|view| view.committed);
        let Some(voters) = newest.map(|view| view.voters) else { return false };
        let can_run = |node: &&NodeId| !self.truth.host_is_dead(**node) && !lost.contains(*node);
        2 * voters.iter().filter(can_run).count() > voters.len()
    }

    /// The state of a node's Raft, for the timeline.
    pub fn describe(&self, node: NodeId) -> String {
        let Some(raft) = self.raft(node) else { return format!("node {node} does not run") };
        let view = raft.view().borrow().clone();
        let (standing, role, term, leader) = (view.standing, view.role, view.term.0, view.leader);
        let (log, committed) = (view.last_log, view.committed);
        format!(
            "node {node}: {standing:?} {role:?} in term {term} under {leader:?}, log {log}, committed {committed}"
        )
    }
}
