//! The receivers of notifications, and the node as the real notifier needs it.

use super::clock::HostClock;
use super::random::Random;
use super::sim::Sim;
use arbiter_control::clock::Clock;
use arbiter_control::consensus::Consensus;
use arbiter_control::{Control, Snapshot};
use arbiter_core::command::{Applied, Episode, Proposal};
use arbiter_core::health::Severity;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Policy, Receiver, ReceiverKind};
use arbiter_core::time::MonoMs;
use arbiter_notify::channel::ATTEMPT_TIMEOUT;
use arbiter_notify::{Failure, Host, Message, record_episodes};
use arbiter_reference::receiver;
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const PROPOSE_TIMEOUT_MS: u64 = 3_000;

/// What a call to another node may take beyond its work.
const ON_THE_WAY: Duration = Duration::from_secs(1);

/// A pager, mostly a chat, and sometimes a program that asks for one route only.
pub fn draw(policy: &Policy, random: &mut Random) -> Vec<Receiver> {
    let urgency = if random.chance(500) { Severity::Critical } else { Severity::Warning };
    let url = Some("https://example.org/alerts".to_owned());
    let pager = Receiver { urgency, url: url.clone(), ..receiver("pager", ReceiverKind::Webhook) };
    let chat = Receiver { secret: Some("chat".to_owned()), ..receiver("chat", ReceiverKind::Slack) };
    let routes: Vec<_> = policy.routes.iter().filter(|route| route.is_in_table()).collect();
    let subjects = Vec::from_iter(random.pick(&routes).map(|route| route.id.to_string()));
    let team = Receiver { subjects, url, ..receiver("team", ReceiverKind::Webhook) };
    [Some(pager), random.chance(700).then_some(chat), random.chance(400).then_some(team)]
        .into_iter()
        .flatten()
        .collect()
}

/// What keeps messages from a receiver.
#[derive(Debug, Clone, Default)]
pub struct Trouble {
    /// These nodes get no connection, and wait for their timeout.
    pub dropped: BTreeSet<NodeId>,
    /// These nodes lack the secret.
    pub without_secret: BTreeSet<NodeId>,
    /// It answers 400 to all warnings.
    pub refuses_warnings: bool,
    /// It answers 429 until then, and says so.
    pub busy_until_ms: u64,
}

#[derive(Debug, Clone)]
pub struct Heard {
    pub at_ms: u64,
    /// The node whose notifier has made the message.
    pub from: NodeId,
    pub message: Message,
}

#[derive(Default)]
pub struct Inboxes {
    pub troubles: BTreeMap<String, Trouble>,
    pub heard: BTreeMap<String, Vec<Heard>>,
    /// Until when each receiver has asked each notifier to wait.
    asked: BTreeMap<(String, NodeId, u64), u64>,
    /// What is on the disk of each node.
    pub kept: BTreeMap<NodeId, Vec<Episode>>,
    /// When each node has last lost its disk.
    pub wiped_ms: BTreeMap<NodeId, u64>,
    nodes: BTreeMap<NodeId, Weak<SimHost>>,
}

#[derive(Default)]
pub struct Receivers(Mutex<Inboxes>);

impl Receivers {
    pub fn with<T>(&self, f: impl FnOnce(&mut Inboxes) -> T) -> T {
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn trouble(&self, receiver: &str, change: impl FnOnce(&mut Trouble)) {
        self.with(|it| change(it.troubles.entry(receiver.to_owned()).or_default()));
    }

    /// Whether a critical message of this node would be accepted now.
    pub fn is_reached(&self, receiver: &str, node: NodeId, now_ms: u64) -> bool {
        let trouble = self.with(|it| it.troubles.get(receiver).cloned()).unwrap_or_default();
        !trouble.dropped.contains(&node)
            && !trouble.without_secret.contains(&node)
            && now_ms >= trouble.busy_until_ms
    }
}

pub struct SimHost {
    pub sim: Arc<Sim>,
    pub me: NodeId,
    pub boot: u64,
    pub control: Control,
    pub consensus: Arc<dyn Consensus>,
    pub clock: Arc<HostClock>,
    pub results: arbiter_notify::Results,
}

impl SimHost {
    /// Runs the notifier until its process ends.
    pub async fn run(self) {
        let host = Arc::new(self);
        host.sim.receivers.with(|it| it.nodes.insert(host.me, Arc::downgrade(&host)));
        let results = host.results.clone();
        arbiter_notify::run(host, results, |_| ()).await;
    }

    /// The process of a node, once it has got a call of this one. Never returns if the call is lost.
    async fn reach(&self, node: NodeId) -> Result<Arc<Self>, String> {
        let net = &self.sim.net;
        net.thawed(self.me).await;
        if node != self.me && !(net.connects(self.me, node) && net.ping(self.me, node)) {
            std::future::pending::<()>().await;
        }
        net.thawed(node).await;
        let host = self.sim.receivers.with(|it| it.nodes.get(&node).and_then(Weak::upgrade));
        host.filter(|host| net.runs(node, host.boot)).ok_or_else(|| "nobody listens there".to_owned())
    }

    /// One attempt of this node, for the notifier of `from`.
    async fn deliver(&self, from: &Self, name: &str, message: &Message) -> Result<String, Failure> {
        let sim = &self.sim;
        let trouble = sim.receivers.with(|it| it.troubles.get(name).cloned()).unwrap_or_default();
        if trouble.without_secret.contains(&self.me) {
            return Err("the secret is missing on this node".to_owned().into());
        }
        if trouble.dropped.contains(&self.me) {
            std::future::pending::<()>().await;
        }
        // TCP and TLS come first, and the request is written only if the process runs then.
        sleep(Duration::from_millis(20 + 60 * self.me.0)).await;
        sim.net.thawed(self.me).await;
        let (now_ms, asker) = (sim.trace.now_ms(), (name.to_owned(), from.me, from.boot));
        if sim.receivers.with(|it| it.asked.get(&asker).is_some_and(|until_ms| now_ms + 100 < *until_ms))
            && sim.trace.with(|record| record.alone)
        {
            sim.trace.violation("T4", format!("node {} does not wait as long as {name} has asked", from.me));
        }
        if let Some(wait_ms) = trouble.busy_until_ms.checked_sub(now_ms).filter(|ms| *ms > 0) {
            sim.receivers.with(|it| it.asked.insert(asker, trouble.busy_until_ms));
            return Err(Failure {
                why: "status 429".to_owned(),
                is_refusal: false,
                retry_after_ms: Some(wait_ms),
            });
        }
        if trouble.refuses_warnings && !message.is_critical {
            return Err(Failure { why: "status 400".to_owned(), is_refusal: true, retry_after_ms: None });
        }
        sim.trace.say(format!(
            "{name} hears from node {}: {} ({}) {}",
            from.me, message.title, message.key, message.effect
        ));
        let heard = Heard { at_ms: now_ms, from: from.me, message: message.clone() };
        sim.receivers.with(|it| it.heard.entry(name.to_owned()).or_default().push(heard));
        sleep(Duration::from_millis(50)).await;
        Ok("status 200".to_owned())
    }
}

#[async_trait]
impl Host for SimHost {
    fn now(&self) -> MonoMs {
        self.clock.now()
    }

    async fn snapshot(&self) -> Result<Snapshot, String> {
        self.sim.net.thawed(self.me).await;
        let mut snapshot = self.control.snapshot().await.map_err(|error| error.to_string())?;
        self.results.add_to(&mut snapshot.alarms);
        Ok(snapshot)
    }

    async fn still_holds(&self, snapshot: &Snapshot) -> bool {
        self.sim.net.thawed(self.me).await;
        self.control.still_holds(snapshot).await
    }

    async fn propose(&self, proposal: Proposal) -> Result<(), String> {
        match self.consensus.propose(proposal, PROPOSE_TIMEOUT_MS).await.map_err(|error| error.to_string())? {
            (_, Applied::Refused(refusal)) => Err(refusal.to_string()),
            _ => Ok(()),
        }
    }

    async fn send(&self, via: NodeId, receiver: &Receiver, message: &Message) -> Result<String, Failure> {
        let sent = async { self.reach(via).await?.deliver(self, &receiver.name, message).await };
        let limit = if via == self.me { ATTEMPT_TIMEOUT } else { ATTEMPT_TIMEOUT + ON_THE_WAY };
        timeout(limit, sent).await.unwrap_or_else(|_| Err("no answer".to_owned().into()))
    }

    async fn hand_over(&self, leader: NodeId, episodes: Vec<Episode>) -> Result<(), String> {
        let recorded = async { record_episodes(&*self.reach(leader).await?, episodes).await };
        let limit = Duration::from_millis(PROPOSE_TIMEOUT_MS) + ON_THE_WAY;
        timeout(limit, recorded).await.unwrap_or_else(|_| Err("no answer".to_owned()))
    }

    async fn keep(&self, episodes: &[Episode]) {
        self.sim.receivers.with(|it| it.kept.insert(self.me, episodes.to_vec()));
    }

    async fn kept(&self) -> Vec<Episode> {
        self.sim.receivers.with(|it| it.kept.get(&self.me).cloned()).unwrap_or_default()
    }
}
