//! A state of the model: three nodes, the calls in progress, and the resources in EC2.

use super::bounds::{Bounds, KNOWN_MAX};
use super::clause::Habit;
use super::entry::{ACTS, Act, Id, Kind, PlannedAction};
use super::ledger::{BASE, Ledger, LogId};
use super::short_list::ShortList;

/// How far a process has come with an intent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Stage {
    /// Perhaps it is committed.
    #[default]
    Proposed,
    /// The last check was this many ticks ago, and the call is not sent yet.
    Checked(u8),
    Sent,
}

/// An intent that its process has not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pending {
    pub planned: PlannedAction,
    /// Its log index.
    pub index: u8,
    /// Ticks since t_p by the process's own clock, up to the window.
    pub age: u8,
    /// τ, by the policy under which it was proposed.
    pub window: u8,
    /// The host was stopped since t_p, so its wall clock runs ahead.
    pub halted: bool,
    pub stage: Stage,
}

impl Default for Pending {
    fn default() -> Self {
        let planned = PlannedAction { id: Id::default(), act: Act::default(), policy: 0, carried: true };
        Self { planned, index: 0, age: 0, window: 0, halted: false, stage: Stage::Proposed }
    }
}

/// A node and its process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Node {
    pub term: u8,
    /// It considers itself the leader of this term.
    pub leads: bool,
    pub log: LogId,
    /// The part of the log that it knows to be committed.
    pub commit: LogId,
    /// The epoch that the process has begun. 0 if there is none.
    pub epoch: u8,
    /// The log index of its `BeginEpoch` while that is not committed. 0 if there is none.
    pub begin: u8,
    /// Its own intents that are not finished.
    pub pending: ShortList<Pending, 4>,
    /// How many ticks it has known each unsettled intent in `commit`, in the order of their ids.
    pub known: ShortList<(Id, u8), 4>,
}

/// A call that may still take effect, or whose answer is on its way.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Call {
    pub id: Id,
    pub act: Act,
    /// The log index of its intent. A higher one is newer.
    pub index: u8,
    /// Ticks since it was sent.
    pub age: u8,
    /// It has taken effect, or EC2 has refused it.
    pub landed: bool,
    pub refused: bool,
    /// Its client has repeated it.
    pub again: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct World {
    pub nodes: [Node; 3],
    /// Calls in progress, in the order of their intents.
    pub calls: ShortList<Call, 6>,
    /// The path that the route table shows. Kept only if a step depends on it.
    pub table: u8,
    /// The gateways that the cluster's stops have stopped.
    pub stopped: [bool; 2],
    /// For each act, the log index of the newest intent whose call was sent. 0 if no older call can follow any more.
    pub initiated: [u8; 8],
    /// The highest term.
    pub term: u8,
    /// The longest log that any node has known to be committed.
    pub committed: LogId,
    /// A pause or observe mode was reported quiet.
    pub quiet: bool,
    /// The gateway that the report named because it will still be started. 0 if there is none.
    pub named: u8,
    /// What may still happen.
    pub left: Bounds,
}

impl World {
    /// The first state.
    pub fn begin(bounds: Bounds, ledger: &Ledger) -> Self {
        let facts = ledger.facts(BASE);
        let known = facts.doubts.iter().map(|doubt| (doubt.id, KNOWN_MAX)).collect();
        let node = Node { term: 1, log: BASE, commit: BASE, known, ..Node::default() };
        let mut nodes = [node; 3];
        nodes[0].leads = true;
        nodes[0].epoch = facts.epoch;
        Self {
            nodes,
            calls: ShortList::default(),
            table: 1,
            stopped: [false; 2],
            initiated: [0; 8],
            term: 1,
            committed: BASE,
            quiet: false,
            named: 0,
            left: bounds,
        }
    }

    /// Forgets what can have no further effect, so that equivalent states become equal. What the habit reads is kept.
    pub fn forget(&mut self, ledger: &Ledger, habit: Option<Habit>) {
        if habit != Some(Habit::ReadBackSettles) {
            self.table = 1;
        }
        if self.left.elections == 0 {
            for node in &mut self.nodes {
                node.forget_after_last_election(self.term, ledger, habit);
            }
        }
        let nodes = self.nodes;
        // Only the process that waits for the answer reads a call that has taken effect.
        let waits = |call: &Call| {
            nodes.iter().flat_map(|node| node.pending.iter()).any(|it| it.planned.id == call.id)
        };
        self.calls.retain(|call| !call.landed || waits(call));
        self.forget_initiated(habit);
    }

    /// The newest call to a target matters only while an older call to another target may be sent or take effect.
    fn forget_initiated(&mut self, habit: Option<Habit>) {
        if habit == Some(Habit::SendsOthers) {
            return;
        }
        for act in ACTS {
            let newest = self.initiated[act.place()];
            if newest == 0 {
                continue;
            }
            let older = |other: Act, index: u8| other.contrary() == act.place() && index < newest;
            let to_send = self.nodes.iter().flat_map(|node| node.pending.iter());
            let matters =
                to_send.filter(|it| it.stage != Stage::Sent).any(|it| older(it.planned.act, it.index))
                    || self.calls.iter().any(|call| !call.landed && older(call.act, call.index));
            if !matters {
                self.initiated[act.place()] = 0;
            }
        }
    }
}

impl Node {
    /// There is no further election, so a node that does not lead never will. It matters only while it may send a call, which it does when
    /// the leader's log tells it that the intent is committed. A leader of an older term reaches no other node, because two of three are in
    /// the newest term. It could only report a pause as quiet. The newest leader begins another epoch only after a restart, which forgets
    /// how long it has known its own intents.
    fn forget_after_last_election(&mut self, newest: u8, ledger: &Ledger, habit: Option<Habit>) {
        let facts = ledger.facts(self.commit);
        if self.term < newest && !facts.paused && !facts.observing {
            self.leads = false;
        }
        if self.leads {
            let own = self.epoch;
            for (_, age) in self.known.iter_mut().filter(|(id, _)| id.epoch == own) {
                *age = 0;
            }
            return;
        }
        let revives = matches!(habit, Some(Habit::WindowFromCommit | Habit::SendsOthers));
        let may_send = |it: &Pending| match it.stage {
            Stage::Proposed => {
                revives || it.age <= it.window && (!it.halted || habit == Some(Habit::HaltIgnored))
            }
            Stage::Checked(_) => true,
            Stage::Sent => false,
        };
        self.pending.retain(may_send);
        (self.term, self.log, self.epoch, self.begin) = (newest, BASE, 0, 0);
        if habit != Some(Habit::SendsOthers) {
            self.known = ShortList::default();
            if self.pending.is_empty() {
                self.commit = BASE;
            }
        }
    }

    /// The node learns that the log is committed up to `commit`.
    pub fn learns(&mut self, me: u8, commit: LogId, ledger: &Ledger) {
        assert!(ledger.is_prefix(self.commit, commit), "committed entries stay committed");
        self.commit = commit;
        if self.begin != 0 && ledger.index(commit) >= self.begin {
            let entry = ledger.entry(commit, self.begin);
            let mine = entry.is_some_and(|entry| entry.node == me && entry.kind == Kind::Begin);
            if mine {
                self.epoch = self.begin;
            }
            self.begin = 0;
        }
        let before = self.known;
        let age = |id| before.iter().find(|(known, _)| *known == id).map_or(0, |(_, age)| *age);
        self.known = ledger.facts(commit).doubts.iter().map(|doubt| (doubt.id, age(doubt.id))).collect();
    }

    /// The process restarts. Raft's part is durable, so a leader finds itself as the leader of the same term.
    pub fn restarts(&mut self) {
        self.epoch = 0;
        self.begin = 0;
        self.pending = ShortList::default();
        for (_, age) in self.known.iter_mut() {
            *age = 0;
        }
    }

    /// One tick passes by its clock.
    pub fn ages(&mut self) {
        for (_, age) in self.known.iter_mut() {
            *age = (*age + 1).min(KNOWN_MAX);
        }
    }
}
