//! A simulated environment with paused time: up to three real control loops, with a replicated log, EC2, and a network.
//!
//! A minute takes milliseconds. `apply` and `plan` of `arbiter-core` are the real ones.
//!
//! The simulation in `tests/sim` shares the state of EC2 with this one, but not the other parts. There, the seed decides what fails, and Raft,
//! clocks and probes behave as real ones. Here, each test decides what happens to a call, a commit or a probe.

mod clock;
mod consensus;
mod examiners;
mod network;
mod policy;
mod prober;
mod provider;
mod upstream;

pub use clock::WorldClock;
pub use consensus::{Committed, Fate, Log};
pub use examiners::{EXAMINATION_MS, PreflightAnswer, PreflightChecks};
pub use network::Network;
pub use policy::{DESTINATION, reference, route};
pub use prober::WorldProber;
pub use provider::{CALL_MS, CallFate, Called, Cloud, LOOK_MS};
pub use upstream::WorldUpstream;

use arbiter_control::provider::Mutation;
use arbiter_control::{Answer, AskError, Control, Ports, Settings, Snapshot, start};
use arbiter_core::command::{Action, Cause, Command, Mode, Operation, Outcome};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{ClusterId, Epoch, Incarnation, IntentId, NodeId};
use arbiter_core::policy::Policy;
use arbiter_core::state::{ClusterState, Event};
use arbiter_core::verdict;
use arbiter_guarantees::{
    Restart, calls_without_intent, older_calls, two_stopped_at_once, unrequested_stops,
};
use arbiter_simulated_ec2::{described_call, described_intent};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The time of Raft's lease.
pub const LEASE_MS: u64 = 900;

pub const ONE: NodeId = NodeId(1);
pub const TWO: NodeId = NodeId(2);
pub const WITNESS: NodeId = NodeId(3);
pub const ALL: [NodeId; 3] = [ONE, TWO, WITNESS];

/// The time from the first lost probe packet to `Down`.
const PROBE_WINDOW_MS: u64 = 250;

pub struct World {
    pub policy: Policy,
    pub log: Log,
    pub cloud: Cloud,
    pub network: Network,
    pub examiners: PreflightChecks,
    pub clocks: BTreeMap<NodeId, Arc<WorldClock>>,
    pub probers: BTreeMap<NodeId, Arc<WorldProber>>,
    pub upstreams: BTreeMap<NodeId, Arc<WorldUpstream>>,
    /// The policies in the files of nodes whose file differs from the cluster's policy.
    pub files: BTreeMap<NodeId, Policy>,
    loops: BTreeMap<NodeId, JoinHandle<()>>,
    boots: u64,
}

impl World {
    /// Three processes without a cluster.
    pub fn unformed(policy: Policy) -> Self {
        let mut world = Self::without_processes(policy);
        ALL.into_iter().for_each(|id| world.start(id));
        world
    }

    /// A new cluster of three nodes with this leader. No route is adopted yet.
    pub fn begin(policy: Policy, leader: NodeId) -> Self {
        let mut world = Self::without_processes(policy.clone());
        world.log.elect(leader);
        world.log.commit(Command::Form {
            cluster_id: ClusterId("c-1".to_owned()),
            policy: Box::new(policy),
            members: ALL.iter().map(|id| (*id, Incarnation(id.0))).collect(),
            mode: Mode::Act,
        });
        ALL.into_iter().for_each(|id| world.start(id));
        world
    }

    fn without_processes(policy: Policy) -> Self {
        // `RUST_LOG=debug` shows the logs of the loops.
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
        let began = Instant::now();
        let clocks: BTreeMap<_, _> =
            ALL.into_iter().map(|id| (id, Arc::new(WorldClock::new(began, id.0)))).collect();
        let prober = |id: &NodeId| Arc::new(WorldProber::new(Arc::clone(&clocks[id]) as _));
        Self {
            log: Log::new(ALL),
            cloud: Cloud::new(&policy),
            network: Network::default(),
            examiners: PreflightChecks::default(),
            probers: ALL.iter().map(|id| (*id, prober(id))).collect(),
            upstreams: ALL.iter().map(|id| (*id, Arc::default())).collect(),
            clocks,
            files: BTreeMap::new(),
            loops: BTreeMap::new(),
            boots: 0,
            policy,
        }
    }

    /// A cluster with all routes adopted, after its first wait.
    pub async fn settled(policy: Policy, leader: NodeId) -> Self {
        let world = Self::begin(policy, leader);
        let routes = world.policy.routes.len();
        world.until("every route is adopted", 5_000, |w| w.state().assignments.len() == routes).await;
        world.pass(world.policy.timing.takeover_wait_ms() + 500).await;
        world
    }

    pub fn start(&mut self, node: NodeId) {
        self.boots += 1;
        let file = Arc::new(self.files.get(&node).unwrap_or(&self.policy).clone());
        let file = watch::channel(file).1;
        let boot = 1_000 + self.boots;
        let settings = Settings { me: node, boot, lease_ms: LEASE_MS, vote_lease_ms: LEASE_MS / 3, file };
        self.probers[&node].restart();
        let ports = Ports {
            consensus: self.log.handle(node),
            provider: self.cloud.handle(node),
            prober: Arc::clone(&self.probers[&node]) as _,
            upstream: Arc::clone(&self.upstreams[&node]) as _,
            transport: self.network.handle(node),
            examiner: self.examiners.handle(node),
            clock: Arc::clone(&self.clocks[&node]) as _,
        };
        let (control, task) = start(settings, ports);
        self.network.register(node, control);
        self.loops.insert(node, task);
    }

    /// Kills this node's process. Its Raft stays as it is.
    pub fn kill(&mut self, node: NodeId) {
        self.network.forget(node);
        self.loops.remove(&node).expect("it runs").abort();
    }

    /// Restarts this node's process. Its role in Raft stays the same.
    pub fn restart(&mut self, node: NodeId) {
        self.kill(node);
        self.start(node);
    }

    /// A host dies with its process and its tunnel. After a while, the probes of the other nodes fail.
    pub async fn host_dies(&mut self, node: NodeId) {
        self.log.cut(node);
        self.kill(node);
        self.pass(PROBE_WINDOW_MS).await;
        self.others_see(node, Verdict::Down);
    }

    pub fn host_returns(&mut self, node: NodeId) {
        self.log.mend(node);
        self.start(node);
        self.others_see(node, Verdict::Up);
    }

    /// Sets the verdict of the other nodes' probes of this gateway.
    pub fn others_see(&self, node: NodeId, state: Verdict) {
        for other in ALL.into_iter().filter(|other| *other != node) {
            self.probers[&other].set(&format!("gateway-{node}"), state);
        }
    }

    /// Sets the verdict of the gateway's own probe of its tunnel.
    pub fn tunnel(&self, node: NodeId, state: Verdict) {
        self.probers[&node].set(&format!("tunnel-{node}"), state);
    }

    /// Cuts the connection between two nodes for reports and probes. Raft messages go through the third node.
    pub fn cut_line(&self, a: NodeId, b: NodeId) {
        self.network.cut(a, b);
        self.probers[&a].set(&format!("gateway-{b}"), Verdict::Down);
        self.probers[&b].set(&format!("gateway-{a}"), Verdict::Down);
    }

    pub async fn pass(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    /// Waits until the condition is true, and returns after how many milliseconds. The result is exact in the first ten seconds, and then
    /// to 50 ms, because each check takes real time.
    pub async fn until(&self, what: &str, limit_ms: u64, holds: impl Fn(&Self) -> bool) -> u64 {
        let began = Instant::now();
        loop {
            let ms = u64::try_from(began.elapsed().as_millis()).expect("short tests");
            if holds(self) {
                return ms;
            }
            assert!(ms < limit_ms, "not within {limit_ms} ms: {what}\n{}", self.dump());
            self.pass(if ms < 10_000 { 1 } else { 50 }).await;
        }
    }

    pub fn state(&self) -> Arc<ClusterState> {
        self.log.state()
    }

    pub fn epoch(&self) -> Epoch {
        self.state().tenure.epoch
    }

    pub fn control(&self, node: NodeId) -> Control {
        self.network.control(node)
    }

    pub async fn snapshot(&self, node: NodeId) -> Snapshot {
        self.control(node).snapshot().await.expect("the loop runs")
    }

    pub async fn operate(&self, node: NodeId, operation: Operation) -> Result<Answer, AskError> {
        static REQUESTS: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
        let number = REQUESTS.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
        self.control(node).operate(format!("request-{number}"), "somebody".to_owned(), operation).await
    }

    pub fn target(&self, route: &str) -> String {
        self.cloud.target(&self.policy, route)
    }

    pub fn path(&self, route: &str) -> String {
        let state = self.state();
        state.assignments.get(&route.into()).map(|a| a.path.to_string()).unwrap_or_default()
    }

    /// The accepted intents, oldest first, with their causes and reasons.
    pub fn intended(&self) -> Vec<(IntentId, Action, Cause, Vec<String>)> {
        let intended = |event: &Event| match event.clone() {
            Event::Intended { id, action, cause, reasons, .. } => Some((id, action, cause, reasons)),
            _ => None,
        };
        self.state().history.iter().filter_map(|entry| intended(&entry.event)).collect()
    }

    /// The outcomes, oldest first.
    pub fn outcomes(&self) -> Vec<(IntentId, Outcome)> {
        let ended = |event: &Event| match event.clone() {
            Event::Ended { id, outcome, .. } => Some((id, outcome)),
            _ => None,
        };
        self.state().history.iter().filter_map(|entry| ended(&entry.event)).collect()
    }

    /// The calls that stop or start instances, as text.
    pub fn instance_calls(&self) -> Vec<String> {
        let words = |called: &Called| match &called.call.mutation {
            Mutation::Stop { instance, force: false, .. } => Some(format!("stop {instance}")),
            Mutation::Stop { instance, force: true, .. } => Some(format!("force {instance}")),
            Mutation::Start { instance } => Some(format!("start {instance}")),
            Mutation::SetRoute { .. } | Mutation::SetAddress { .. } => None,
        };
        self.cloud.calls().iter().filter_map(words).collect()
    }

    /// Checks S1, S2 and S5. No intent is proposed twice.
    pub fn check_safety(&self) {
        let proposed = self.log.commands().into_iter().flat_map(|command| match command {
            Command::Intents(batch) => batch.intents.into_iter().map(|intent| intent.id).collect(),
            _ => Vec::new(),
        });
        let mut ids = BTreeSet::new();
        for id in proposed {
            assert!(ids.insert(id), "intent {id} was proposed twice\n{}", self.dump());
        }
        let called = self.cloud.calls();
        let ms = |at: Instant| {
            let since = called.first().map_or(at, |first| first.at);
            u64::try_from(at.duration_since(since).as_millis()).expect("short tests")
        };
        let describe = |called: &Called| {
            let call = described_call(called.by, 0, &called.call, ms(called.at), called.timeout_ms);
            arbiter_guarantees::Call { landed_ms: called.landed.iter().copied().map(ms).collect(), ..call }
        };
        let calls: Vec<_> = called.iter().map(describe).collect();
        let leaders: BTreeMap<Epoch, NodeId> =
            self.log.entries().iter().map(|entry| (Epoch(entry.at.index.0), entry.at.node)).collect();
        let intent = |(id, action, ..): &(IntentId, Action, _, _)| {
            (id.to_string(), described_intent(action, leaders[&id.epoch], &self.policy, None))
        };
        let intents = self.intended().iter().map(intent).collect();
        let mut found = older_calls(&calls);
        found.extend(calls_without_intent(&calls, &intents));
        found.extend(two_stopped_at_once(&calls, |_, _| false));
        let state = self.state();
        found.extend(unrequested_stops(
            state.history.iter().filter_map(|entry| self.about_restart(&entry.event)),
        ));
        assert!(found.is_empty(), "{found:#?}\n{}", self.dump());
    }

    /// What an entry says about a restart, and of which gateway.
    fn about_restart<'a>(&self, event: &'a Event) -> Option<(&'a str, Restart)> {
        match event {
            Event::Operated { operation: Operation::RestartGateway { gateway, .. }, .. } => {
                Some((gateway.as_str(), Restart::Requested))
            }
            Event::Operated { operation: Operation::CancelRestart { gateway }, .. }
            | Event::RestartExpired { gateway, .. } => Some((gateway.as_str(), Restart::Withdrawn)),
            Event::Intended { action: Action::Stop { gateway, .. }, cause, evidence, .. } => {
                let of_policy = self.policy.gateway(gateway).expect("known");
                let evidence = evidence.as_ref().expect("recent intents have evidence");
                let seen = verdict::can_be_seen(&self.policy, evidence, of_policy);
                let stops = Restart::Stops { requested: *cause == Cause::OperatorRestart };
                Some((gateway.as_str(), if seen { stops } else { Restart::Withdrawn }))
            }
            _ => None,
        }
    }

    /// The history as text, for failed tests.
    pub fn dump(&self) -> String {
        let state = self.state();
        let mut lines: Vec<_> = state
            .history
            .iter()
            .map(|entry| {
                let mut event = entry.event.clone();
                if let Event::Intended { evidence, .. } = &mut event {
                    *evidence = None;
                }
                format!("{} log time {} ms: {event:?}", entry.index, entry.at.0)
            })
            .collect();
        lines.push(format!("unsettled: {:?}", state.unsettled.keys().collect::<Vec<_>>()));
        lines.push(format!("slot: {:?}", state.slot));
        lines.extend(self.cloud.calls().iter().map(|c| format!("call by {}: {:?}", c.by, c.call)));
        lines.join("\n")
    }
}
