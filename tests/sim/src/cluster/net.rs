//! The simulated network. Each direction between two nodes can be slow, lossy or cut, and can reorder messages.

use super::clock::millis;
use super::keys::Keys;
use super::notify::{Notifier, Subscription};
use super::planted::{Port, port};
use super::random::Random;
use super::trace::Trace;
use arbiter_control::Control;
use arbiter_control::transport::Transport;
use arbiter_core::ids::NodeId;
use arbiter_core::report::ReportBatch;
use arbiter_raft::network::{Answer, Call, PeerService, Wire, WireError};
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// One direction of a connection. Messages overtake each other when their delays differ.
#[derive(Debug, Clone, Copy, Default)]
pub struct Connection {
    /// The fault that cuts it.
    pub cut: Option<&'static str>,
    /// A firewall drops the connections that begin in this direction. Answers and pings pass.
    pub no_connections: bool,
    /// Lost messages, in per mille.
    pub lost: u64,
    /// Duplicated messages, in per mille.
    pub twice: u64,
    /// It loses messages that are larger than a packet.
    pub large_lost: bool,
    /// The largest additional delay, in milliseconds.
    pub slow_ms: u64,
    /// The exact additional delay of reports, in milliseconds, for the fault `late-reports`.
    pub late_ms: u64,
}

struct Process {
    boot: u64,
    service: PeerService,
    control: Control,
}

/// Until when a task of a node stands still, if it does.
pub type Halt = fn(&Net, NodeId) -> Option<Instant>;

struct Inner {
    random: Random,
    lines: BTreeMap<(NodeId, NodeId), Connection>,
    processes: BTreeMap<NodeId, Process>,
    frozen: BTreeMap<NodeId, Instant>,
    /// Until when only the control loop of each node stands still.
    hung: BTreeMap<NodeId, Instant>,
    dead_hosts: BTreeSet<NodeId>,
    /// Nodes whose disk was lost and that were not admitted since.
    unadmitted: BTreeSet<NodeId>,
    keys: BTreeMap<NodeId, Keys>,
    /// For a node that joins: how many of its messages are still to pass, and who waits for that.
    countdowns: BTreeMap<NodeId, (u64, oneshot::Sender<()>)>,
}

/// Clones share it.
#[derive(Clone)]
pub struct Net {
    inner: Arc<Mutex<Inner>>,
    granted: Notifier,
    /// The end of a freeze has changed.
    rescheduled: Arc<Notify>,
    trace: Trace,
}

impl Net {
    pub fn new(seed: u64, trace: Trace) -> Self {
        let inner = Inner {
            random: Random::new(seed, 1),
            lines: BTreeMap::new(),
            processes: BTreeMap::new(),
            frozen: BTreeMap::new(),
            hung: BTreeMap::new(),
            dead_hosts: BTreeSet::new(),
            unadmitted: BTreeSet::new(),
            keys: BTreeMap::new(),
            countdowns: BTreeMap::new(),
        };
        Self {
            inner: Arc::new(Mutex::new(inner)),
            granted: Notifier::new(),
            rescheduled: Arc::default(),
            trace,
        }
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.inner.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn line(&self, from: NodeId, to: NodeId, change: impl FnOnce(&mut Connection)) {
        self.with(|inner| change(inner.lines.entry((from, to)).or_default()));
    }

    /// Cuts all connections between the two groups, in both directions. `None` repairs them.
    pub fn part(&self, these: &[NodeId], those: &[NodeId], fault: Option<&'static str>) {
        for (a, b) in these.iter().flat_map(|a| those.iter().map(move |b| (*a, *b))) {
            self.line(a, b, |line| line.cut = fault);
            self.line(b, a, |line| line.cut = fault);
        }
    }

    /// Notifies about nodes that grant a vote.
    pub fn granted(&self) -> Subscription {
        self.granted.subscribe()
    }

    /// Repairs all connections and control loops.
    pub fn heal(&self) {
        self.with(|inner| (inner.lines.clear(), inner.hung.clear()));
    }

    /// Replaces the process of this node.
    pub fn register(&self, node: NodeId, boot: u64, service: PeerService, control: Control) {
        self.with(|inner| inner.processes.insert(node, Process { boot, service, control }));
    }

    /// The process of this node is gone. Its further messages are dropped.
    pub fn forget(&self, node: NodeId) {
        self.with(|inner| inner.processes.remove(&node));
    }

    pub fn set_host_dead(&self, node: NodeId, dead: bool) {
        self.with(|inner| if dead { inner.dead_hosts.insert(node) } else { inner.dead_hosts.remove(&node) });
    }

    /// The node has lost its disk. S7 is checked for it from now on.
    pub fn unadmitted(&self, node: NodeId) {
        self.with(|inner| inner.unadmitted.insert(node));
    }

    pub fn admitted(&self, node: NodeId) {
        self.with(|inner| inner.unadmitted.remove(&node));
    }

    pub fn keys(&self, node: NodeId) -> Keys {
        self.with(|inner| inner.keys.get(&node).cloned().unwrap_or_default())
    }

    pub fn change_keys(&self, node: NodeId, change: impl FnOnce(&mut Keys)) {
        self.with(|inner| change(inner.keys.entry(node).or_default()));
    }

    /// Whether each of the two accepts the key of the other.
    pub fn trust_each_other(&self, a: NodeId, b: NodeId) -> bool {
        self.with(|inner| inner.trust_each_other(a, b))
    }

    /// Whether `to` would refuse the reports of `from`, because a recovery is between them.
    fn are_of_two_clusters(&self, from: NodeId, to: NodeId) -> bool {
        self.with(|inner| {
            let cluster_of = |node| inner.keys.get(&node)?.cluster.as_ref();
            cluster_of(from).zip(cluster_of(to)).is_some_and(|(ours, theirs)| ours != theirs)
        })
    }

    /// Ends when so many further messages of this node's join have taken effect: its admission, snapshots and entries. The last answer is
    /// not sent yet.
    pub fn after_messages(&self, node: NodeId, messages: u64) -> oneshot::Receiver<()> {
        let (tell, told) = oneshot::channel();
        self.with(|inner| inner.countdowns.insert(node, (messages, tell)));
        told
    }

    /// Returns whether this was the last one.
    fn count_message(&self, node: NodeId) -> bool {
        self.with(|inner| match inner.countdowns.remove(&node) {
            None => false,
            Some((..=1, tell)) => tell.send(()).is_ok(),
            Some((left, tell)) => {
                inner.countdowns.insert(node, (left - 1, tell));
                false
            }
        })
    }

    pub fn waiting_for_admission(&self) -> Vec<NodeId> {
        self.with(|inner| inner.unadmitted.iter().copied().collect())
    }

    /// The process of this node stands still until then.
    pub fn freeze(&self, node: NodeId, until: Instant) {
        self.with(|inner| inner.frozen.insert(node, until));
        self.note_halt(node, until);
    }

    /// The control loop of this node stands still until then. Its Raft and its probes go on.
    pub fn hang(&self, node: NodeId, until: Instant) {
        self.with(|inner| inner.hung.insert(node, until));
        self.note_halt(node, until);
    }

    fn note_halt(&self, node: NodeId, until: Instant) {
        let (from_ms, for_ms) = (self.trace.now_ms(), millis(until - Instant::now()));
        self.trace.with(|record| record.halts.push((node, from_ms, from_ms + for_ms)));
        self.rescheduled.notify_waiters();
    }

    pub fn loop_stands_until(&self, node: NodeId) -> Option<Instant> {
        let hung = self.with(|inner| inner.hung.get(&node).copied().filter(|until| *until > Instant::now()));
        hung.max(self.frozen_until(node))
    }

    pub fn frozen_until(&self, node: NodeId) -> Option<Instant> {
        self.with(|inner| inner.frozen.get(&node).copied().filter(|until| *until > Instant::now()))
    }

    /// Waits until the process of this node runs again.
    pub async fn thawed(&self, node: NodeId) {
        self.wait_out(node, Self::frozen_until).await;
    }

    pub async fn wait_out(&self, node: NodeId, halt: Halt) {
        while let Some(until) = halt(self, node) {
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(until) => {}
                () = self.rescheduled.notified() => {}
            }
        }
    }

    /// Whether an ICMP echo request gets an answer.
    pub fn ping(&self, from: NodeId, to: NodeId) -> bool {
        self.with(|inner| {
            let dead = inner.dead_hosts.contains(&to);
            !dead && inner.passes(from, to).is_ok() && inner.passes(to, from).is_ok()
        })
    }

    /// Whether no packet passes, in one direction or both.
    pub fn is_cut(&self, a: NodeId, b: NodeId) -> bool {
        self.with(|inner| {
            [(a, b), (b, a)].iter().any(|it| inner.lines.get(it).is_some_and(|line| line.cut.is_some()))
        })
    }

    /// Whether messages of all sizes arrive soon, in both directions.
    ///
    /// A refused key counts only while an admin revokes or replaces one of the two. Otherwise it is the product's fault.
    pub fn is_sound(&self, a: NodeId, b: NodeId, loses: u64) -> bool {
        let is_sound = |line: Connection| {
            line.cut.is_none()
                && !line.no_connections
                && line.lost <= loses
                && !line.large_lost
                && line.slow_ms.max(line.late_ms) <= 50
        };
        let is_replaced =
            self.trace.with(|record| record.returning.contains(&a) || record.returning.contains(&b));
        self.with(|inner| {
            [(a, b), (b, a)].iter().all(|it| inner.lines.get(it).copied().is_none_or(is_sound))
                && (!is_replaced || inner.trust_each_other(a, b))
        })
    }

    /// The delay of a message. `None` if it is lost.
    fn fate(&self, from: NodeId, to: NodeId, kind: &'static str) -> Option<Duration> {
        let (fate, delay_ms) = self.with(|inner| {
            let fate = inner.passes(from, to);
            let line = inner.lines.get(&(from, to)).copied().unwrap_or_default();
            let slow_ms = if line.slow_ms > 0 { inner.random.between(0, line.slow_ms) } else { 0 };
            let late_ms = if kind == "report" { line.late_ms } else { 0 };
            (fate, inner.random.between(1, 4) + slow_ms + late_ms)
        });
        self.trace.mix((from, to, kind, fate.is_ok(), delay_ms));
        match fate {
            Ok(()) => {
                if delay_ms > 4 {
                    self.trace.landed(if delay_ms >= 8_000 { "late-reports" } else { "slow-line" });
                }
                Some(Duration::from_millis(delay_ms))
            }
            Err(fault) => {
                self.trace.landed(fault);
                None
            }
        }
    }

    pub fn connects(&self, from: NodeId, to: NodeId) -> bool {
        self.with(|inner| {
            inner.lines.get(&(from, to)).is_none_or(|line| !line.no_connections)
                && inner.trust_each_other(from, to)
        })
    }

    fn comes_twice(&self, from: NodeId, to: NodeId) -> bool {
        let twice = self.with(|inner| {
            let permille = inner.lines.get(&(from, to)).map_or(0, |line| line.twice);
            permille > 0 && inner.random.chance(permille)
        });
        if twice {
            self.trace.landed("duplicates");
        }
        twice
    }

    pub fn runs(&self, node: NodeId, boot: u64) -> bool {
        self.with(|inner| inner.processes.get(&node).is_some_and(|process| process.boot == boot))
    }

    fn service(&self, node: NodeId) -> Option<PeerService> {
        self.with(|inner| inner.processes.get(&node).map(|process| process.service.clone()))
    }

    pub fn control(&self, node: NodeId) -> Option<Control> {
        self.with(|inner| inner.processes.get(&node).map(|process| process.control.clone()))
    }
}

impl Inner {
    fn trust_each_other(&self, a: NodeId, b: NodeId) -> bool {
        let both = self.keys.get(&a).zip(self.keys.get(&b));
        a == b
            || both.is_none_or(|(of_a, of_b)| {
                of_a.are_accepted(a, &of_b.list) && of_b.are_accepted(b, &of_a.list)
            })
    }

    fn loses_large(&self, from: NodeId, to: NodeId) -> bool {
        self.lines.get(&(from, to)).is_some_and(|line| line.large_lost)
    }

    fn passes(&mut self, from: NodeId, to: NodeId) -> Result<(), &'static str> {
        let line = self.lines.get(&(from, to)).copied().unwrap_or_default();
        match line.cut {
            Some(fault) => Err(fault),
            None if line.lost > 0 && self.random.chance(line.lost) => Err("loss"),
            None => Ok(()),
        }
    }
}

/// Raft's connections to peers.
pub struct SimWire {
    pub me: NodeId,
    /// The number of this process.
    pub boot: u64,
    pub net: Net,
}

/// What fits into one packet besides the headers. A message that needs more packets is lost if the path loses large ones.
const PACKET_BYTES: usize = 1_200;

fn bytes(call: &Call) -> usize {
    match call {
        Call::AppendEntries(request) | Call::InstallSnapshot(request) => {
            request.payload.len() + request.data.len()
        }
        _ => 0,
    }
}

fn kind(call: &Call) -> &'static str {
    match call {
        Call::AppendEntries(_) => "entries",
        Call::Vote(_) => "vote",
        Call::InstallSnapshot(_) => "snapshot",
        Call::CallElection(_) => "call-election",
        Call::Formation(_) => "formation",
        Call::Found(_) => "found",
        Call::Admit(_) => "admit",
    }
}

/// The node whose join goes a step further by this answer of `to`.
fn joining_node(from: NodeId, to: NodeId, answer: Option<&Answer>) -> Option<NodeId> {
    match answer? {
        Answer::Admit(reply) if reply.admitted_at > 0 => Some(from),
        Answer::Peer(_) => Some(to),
        _ => None,
    }
}

#[async_trait]
impl Wire for SimWire {
    async fn call(
        &self,
        to: NodeId,
        _address: Option<&str>,
        call: Call,
        deadline: Duration,
    ) -> Result<Answer, WireError> {
        let (give, take) = oneshot::channel();
        let (me, boot, net) = (self.me, self.boot, self.net.clone());
        // The message is delivered even if the process that sent it has ended.
        tokio::spawn(async move {
            net.thawed(me).await;
            if !net.runs(me, boot) || !net.connects(me, to) {
                return;
            }
            let name = kind(&call);
            if bytes(&call) > PACKET_BYTES && net.with(|inner| inner.loses_large(me, to)) {
                net.trace.landed("large-lost");
                return;
            }
            let Some(delay) = net.fate(me, to, name) else { return };
            tokio::time::sleep(delay).await;
            net.thawed(to).await;
            let Some(service) = net.service(to) else {
                drop(give.send(Err(WireError::Unreachable("nobody listens there".to_owned()))));
                return;
            };
            if net.comes_twice(me, to) {
                let (again, service, net) = (call.clone(), service.clone(), net.clone());
                let Some(delay) = net.fate(me, to, "again") else { return };
                tokio::spawn(async move {
                    tokio::time::sleep(delay).await;
                    drop(service.answer(again).await);
                });
            }
            // A process that has had its disk may answer in the moment in which that disk is lost.
            let was_unadmitted = net.with(|inner| inner.unadmitted.contains(&to));
            let answer = service.answer(call).await;
            if name == "vote" {
                super::invariants::s7::votes(&net.trace, to, answer.as_ref());
                if let Ok(Answer::Peer(reply)) = &answer
                    && super::invariants::s7::grants(&reply.payload)
                {
                    net.granted.notify(to);
                }
            }
            let unadmitted = was_unadmitted && net.with(|inner| inner.unadmitted.contains(&to));
            if unadmitted && !net.trace.with(|record| record.readmitted.contains(&to)) {
                super::invariants::s7::check(&net.trace, to, name, answer.as_ref());
            }
            if joining_node(me, to, answer.as_ref().ok()).is_some_and(|node| net.count_message(node)) {
                // The fault comes before the answer.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            net.thawed(to).await;
            let Some(delay) = net.fate(to, me, name) else { return };
            tokio::time::sleep(delay).await;
            net.thawed(me).await;
            drop(give.send(answer));
        });
        let limit = Instant::now() + deadline;
        if let Ok(Ok(answer)) = tokio::time::timeout_at(limit, take).await {
            return answer;
        }
        tokio::time::sleep_until(limit).await;
        Err(WireError::Timeout(deadline))
    }
}

/// The connections that carry the reports to peers.
pub struct SimTransport {
    pub me: NodeId,
    /// The number of this process.
    pub boot: u64,
    pub net: Net,
}

impl Transport for SimTransport {
    fn offer(&self, to: NodeId, mut batch: ReportBatch) {
        if port(Port::RelayDropped) {
            batch.relayed.clear();
        }
        let (me, boot, net) = (self.me, self.boot, self.net.clone());
        if !net.runs(me, boot) || !net.connects(me, to) || net.are_of_two_clusters(me, to) {
            return;
        }
        let Some(delay) = net.fate(me, to, "report") else { return };
        let again = net.comes_twice(me, to);
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            net.thawed(to).await;
            for _ in 0..=u8::from(again) {
                net.control(to).map(|control| control.deliver(batch.clone()));
            }
        });
    }
}
