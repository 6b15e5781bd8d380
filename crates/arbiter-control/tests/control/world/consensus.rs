//! A replicated log without Raft: a list of entries, which every node applies with the real `ClusterState::apply`.
//!
//! It can show the same faults as Raft: late and lost answers, lost proposals, and an isolated node that still considers itself leader.

use arbiter_control::consensus::{Consensus, Peer, ProposeError, Role, View};
use arbiter_core::command::{Applied, Command, EntryId, Proposal};
use arbiter_core::ids::{LogIndex, NodeId, Term};
use arbiter_core::state::ClusterState;
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// One fsync and a round trip.
pub const COMMIT_MS: u64 = 5;

/// What happens to a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// Committed after this time, and answered.
    Commits { after_ms: u64 },
    /// Committed after this time, without an answer.
    Unanswered { after_ms: u64 },
    /// Never committed, without an answer.
    Lost,
    /// Refused at once, although the node considers itself leader.
    NotLeader,
    /// Not even its timeout ends it.
    NeverEnds,
}

#[derive(Debug, Clone)]
pub struct Committed {
    pub when: Instant,
    pub at: EntryId,
    pub command: Command,
}

type Decide = Box<dyn FnMut(NodeId, &Command) -> Option<Fate> + Send>;

struct Member {
    state: ClusterState,
    shown: watch::Sender<Arc<ClusterState>>,
    changes: watch::Sender<u64>,
    /// The node that it considers leader, and that node's term.
    believes: (Option<NodeId>, Term),
    /// Since when it has not reached the leader, or a majority if it is the leader.
    silent_since: Option<Instant>,
    cut: bool,
    disk_slow_ms: Option<u64>,
    stores_nothing: bool,
}

struct Inner {
    entries: Vec<(Instant, EntryId, Proposal)>,
    /// All proposals, committed or not.
    proposed: Vec<(Instant, NodeId, Command)>,
    /// How often each node's loop has read its view, which is once in each step.
    views: BTreeMap<NodeId, u64>,
    /// A command that is committed directly after the next intents, before any node learns of them.
    after_intents: Option<Command>,
    members: BTreeMap<NodeId, Member>,
    leader: Option<NodeId>,
    term: Term,
    decide: Option<Decide>,
    campaigns: Vec<NodeId>,
    /// This leader refuses to transfer the leadership.
    stays: Option<NodeId>,
    /// How long a successor needs to be elected.
    election_ms: u64,
    handovers: Vec<(NodeId, NodeId)>,
}

/// The log, and the state of each node's consensus module.
#[derive(Clone)]
pub struct Log(Arc<Mutex<Inner>>);

impl Log {
    pub fn new(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let member = |id| {
            let state = ClusterState::default();
            let shown = watch::Sender::new(Arc::new(state.clone()));
            let member = Member {
                state,
                shown,
                changes: watch::Sender::new(0),
                believes: (None, Term(0)),
                silent_since: Some(Instant::now()),
                cut: false,
                disk_slow_ms: None,
                stores_nothing: false,
            };
            (id, member)
        };
        Self(Arc::new(Mutex::new(Inner {
            entries: Vec::new(),
            proposed: Vec::new(),
            views: BTreeMap::new(),
            after_intents: None,
            members: nodes.into_iter().map(member).collect(),
            leader: None,
            term: Term(0),
            decide: None,
            campaigns: Vec::new(),
            stays: None,
            election_ms: 0,
            handovers: Vec::new(),
        })))
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().expect("no test panics while holding it"))
    }

    /// Decides what happens to each proposal from now on. With `None`, it is committed as usual.
    pub fn decide(&self, decide: impl FnMut(NodeId, &Command) -> Option<Fate> + Send + 'static) {
        self.with(|inner| inner.decide = Some(Box::new(decide)));
    }

    pub fn reset_fates(&self) {
        self.with(|inner| inner.decide = None);
    }

    /// A node wins an election in a new term. A gateway then keeps the leadership, which it would otherwise transfer to the witness at
    /// once.
    pub fn elect(&self, node: NodeId) {
        self.with(|inner| inner.stays = Some(node).filter(|node| *node != super::WITNESS));
        self.win(node);
    }

    /// From now on there is no leader for so long after one has stepped down for its successor.
    pub fn delay_successors(&self, ms: u64) {
        self.with(|inner| inner.election_ms = ms);
    }

    /// Lets the leader transfer the leadership again.
    pub fn release(&self) {
        self.with(|inner| inner.stays = None);
    }

    fn win(&self, node: NodeId) {
        self.with(|inner| {
            inner.term.0 += 1;
            inner.leader = Some(node);
            inner.tell();
        });
    }

    /// The slowest recent write of the node's disk. `None` if it is not slow.
    pub fn set_disk(&self, node: NodeId, slow_ms: Option<u64>) {
        self.with(|inner| inner.members.get_mut(&node).expect("known").disk_slow_ms = slow_ms);
    }

    /// The node answers the leader, and stores nothing from now on.
    pub fn store_nothing(&self, node: NodeId) {
        self.with(|inner| inner.members.get_mut(&node).expect("known").stores_nothing = true);
    }

    /// Isolates the Raft of this node. An isolated leader still considers itself leader.
    pub fn cut(&self, node: NodeId) {
        self.with(|inner| {
            let member = inner.members.get_mut(&node).expect("known");
            member.cut = true;
            member.silent_since.get_or_insert_with(Instant::now);
            if inner.leader == Some(node) {
                inner.leader = None;
            }
            inner.tell();
        });
    }

    /// Reconnects a node, which then gets the missing entries.
    pub fn mend(&self, node: NodeId) {
        self.with(|inner| {
            inner.members.get_mut(&node).expect("known").cut = false;
            inner.tell();
            inner.deliver();
        });
    }

    pub fn entries(&self) -> Vec<Committed> {
        let committed = |(when, at, proposal): &(Instant, EntryId, Proposal)| Committed {
            when: *when,
            at: *at,
            command: proposal.command.clone(),
        };
        self.with(|inner| inner.entries.iter().map(committed).collect())
    }

    pub fn commands(&self) -> Vec<Command> {
        self.entries().into_iter().map(|entry| entry.command).collect()
    }

    /// All proposals of this node, committed or not.
    pub fn proposed_by(&self, node: NodeId) -> Vec<(Instant, Command)> {
        let own =
            |(at, by, command): &(Instant, NodeId, Command)| (*by == node).then(|| (*at, command.clone()));
        self.with(|inner| inner.proposed.iter().filter_map(own).collect())
    }

    /// How many steps this node's loop has made.
    pub fn steps(&self, node: NodeId) -> u64 {
        self.with(|inner| inner.views.get(&node).copied().unwrap_or(0))
    }

    /// Commits this command directly after the next intents.
    pub fn commit_after_intents(&self, command: Command) {
        self.with(|inner| inner.after_intents = Some(command));
    }

    pub fn leader(&self) -> Option<NodeId> {
        self.with(|inner| inner.leader)
    }

    pub fn campaigns(&self) -> Vec<NodeId> {
        self.with(|inner| inner.campaigns.clone())
    }

    pub fn handovers(&self) -> Vec<(NodeId, NodeId)> {
        self.with(|inner| inner.handovers.clone())
    }

    /// The newest state that any node has applied.
    pub fn state(&self) -> Arc<ClusterState> {
        self.with(|inner| {
            let newest = inner.members.values().max_by_key(|member| member.state.applied.index);
            Arc::clone(&newest.expect("there are members").shown.borrow())
        })
    }

    /// Commits an entry in the name of the leader, without its control loop.
    pub fn commit(&self, command: Command) -> Applied {
        self.with(|inner| {
            let node = inner.leader.expect("somebody leads");
            let wall_ms = arbiter_core::time::UnixMs(0);
            inner.append(node, Proposal { wall_ms, command }).1
        })
    }

    pub fn handle(&self, node: NodeId) -> Arc<dyn Consensus> {
        Arc::new(Handle { node, log: self.clone() })
    }
}

impl Inner {
    fn append(&mut self, node: NodeId, proposal: Proposal) -> (EntryId, Applied) {
        let index = LogIndex(self.entries.len() as u64 + 1);
        let at = EntryId { index, term: self.term, node };
        let intents = matches!(proposal.command, Command::Intents(_));
        self.entries.push((Instant::now(), at, proposal));
        if let Some(command) = self.after_intents.take_if(|_| intents) {
            let wall_ms = arbiter_core::time::UnixMs(0);
            let next = EntryId { index: LogIndex(index.0 + 1), ..at };
            self.entries.push((Instant::now(), next, Proposal { wall_ms, command }));
        }
        let mut answer = Applied::Nothing;
        self.deliver_with(|id, entry, applied| {
            if id == node && entry == at {
                answer = applied;
            }
        });
        (at, answer)
    }

    fn deliver(&mut self) {
        self.deliver_with(|_, _, _| {});
    }

    fn deliver_with(&mut self, mut answered: impl FnMut(NodeId, EntryId, Applied)) {
        for (id, member) in self.members.iter_mut().filter(|(_, member)| !member.cut) {
            let from = usize::try_from(member.state.applied.index.0).expect("short logs");
            if from >= self.entries.len() {
                continue;
            }
            for (_, at, proposal) in &self.entries[from..] {
                let applied = member.state.apply(*at, proposal);
                answered(*id, *at, applied);
            }
            member.shown.send_replace(Arc::new(member.state.clone()));
        }
    }

    /// Tells all reachable nodes who the leader is.
    fn tell(&mut self) {
        let (leader, term) = (self.leader, self.term);
        for member in self.members.values_mut().filter(|member| !member.cut) {
            if leader.is_some() {
                member.silent_since = None;
                member.believes = (leader, term);
            } else {
                member.silent_since.get_or_insert_with(Instant::now);
            }
            member.changes.send_modify(|count| *count += 1);
        }
    }

    fn has_quorum(&self) -> bool {
        self.members.values().filter(|member| !member.cut).count() > self.members.len() / 2
    }
}

struct Handle {
    node: NodeId,
    log: Log,
}

impl Handle {
    /// Commits the proposal if this node still leads in this term.
    fn commit(&self, term: Term, proposal: Proposal) -> Option<(EntryId, Applied)> {
        self.log.with(|inner| {
            let leads = inner.leader == Some(self.node) && inner.term == term && inner.has_quorum();
            leads.then(|| inner.append(self.node, proposal))
        })
    }
}

/// Everybody who is not cut off stores everything in time, unless the test says otherwise.
fn peer(member: &Member) -> Peer {
    let (address, lag) = ("10.0.0.7:7400".to_owned(), member.stores_nothing.then_some(5));
    Peer { address, lag, stores: !member.cut && !member.stores_nothing, ..Peer::default() }
}

#[async_trait]
impl Consensus for Handle {
    async fn propose(&self, proposal: Proposal, timeout_ms: u64) -> Result<(EntryId, Applied), ProposeError> {
        let (believes, fate) = self.log.with(|inner| {
            inner.proposed.push((Instant::now(), self.node, proposal.command.clone()));
            let fate = inner.decide.as_mut().and_then(|decide| decide(self.node, &proposal.command));
            (inner.members[&self.node].believes, fate)
        });
        let (leader, term) = believes;
        let fate = fate.unwrap_or(Fate::Commits { after_ms: COMMIT_MS });
        if leader != Some(self.node) || fate == Fate::NotLeader {
            return Err(ProposeError::NotLeader { leader });
        }
        if fate == Fate::NeverEnds {
            std::future::pending::<()>().await;
        }
        let (after_ms, answers) = match fate {
            Fate::Commits { after_ms } => (after_ms, true),
            Fate::Unanswered { after_ms } => (after_ms, false),
            Fate::Lost | Fate::NotLeader | Fate::NeverEnds => (u64::MAX, false),
        };
        let handle = Self { node: self.node, log: self.log.clone() };
        // Raft continues even after the proposer's timeout.
        let committing = tokio::spawn(async move {
            if after_ms == u64::MAX {
                return None;
            }
            tokio::time::sleep(Duration::from_millis(after_ms)).await;
            handle.commit(term, proposal)
        });
        let unknown = ProposeError::Unknown(timeout_ms);
        let limit = Instant::now() + Duration::from_millis(timeout_ms);
        match tokio::time::timeout_at(limit, committing).await {
            Ok(Ok(Some(answer))) if answers => Ok(answer),
            _ => {
                tokio::time::sleep_until(limit).await;
                Err(unknown)
            }
        }
    }

    fn state(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.log.with(|inner| inner.members[&self.node].shown.subscribe())
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.log.with(|inner| inner.members[&self.node].changes.subscribe())
    }

    fn view(&self) -> View {
        self.log.with(|inner| {
            *inner.views.entry(self.node).or_default() += 1;
            let member = &inner.members[&self.node];
            let (leader, term) = member.believes;
            let silent_ms = member
                .silent_since
                .map_or(0, |since| u64::try_from(since.elapsed().as_millis()).expect("short tests"));
            let leads = leader == Some(self.node);
            View {
                role: if leads { Role::Leader } else { Role::Follower },
                term,
                leader,
                leader_heard_ms: (!leads).then_some(silent_ms),
                quorum_acked_ms: leads.then_some(silent_ms),
                applied: member.state.applied.index.0,
                voters: inner.members.keys().copied().collect::<BTreeSet<_>>(),
                learners: BTreeSet::new(),
                members: Arc::new(inner.members.iter().map(|(id, member)| (*id, peer(member))).collect()),
                disk_slow_ms: member.disk_slow_ms,
                ..View::default()
            }
        })
    }

    fn campaign(&self) {
        let wins = self.log.with(|inner| {
            inner.campaigns.push(self.node);
            inner.has_quorum() && !inner.members[&self.node].cut
        });
        if wins {
            self.log.win(self.node);
        }
    }

    async fn hand_over(&self, to: NodeId) -> Result<(), String> {
        tokio::time::sleep(Duration::from_millis(50)).await;
        if self.log.with(|inner| inner.stays == Some(self.node)) {
            return Err("told to stay".to_owned());
        }
        let election_ms = self.log.with(|inner| {
            inner.handovers.push((self.node, to));
            if inner.election_ms > 0 {
                inner.leader = None;
                inner.tell();
                inner.members.get_mut(&self.node).expect("known").believes.0 = None;
            }
            inner.election_ms
        });
        tokio::time::sleep(Duration::from_millis(election_ms)).await;
        self.log.win(to);
        Ok(())
    }
}
