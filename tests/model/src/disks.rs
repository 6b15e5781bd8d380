//! The replacement of an instance: whatever EC2 says, no committed entry is lost (S6), and so no vote is rolled back (S7).
//!
//! Three nodes have four disks, because the third has an old and a new one. EC2 may call the old instance terminated at any time, truly or
//! not. Its volume outlives it: it may vote, store and lead at any time, even beside the new disk. The real `apply` says which disk is
//! recorded. Raft and its gate are modelled: a node learns what is committed with the entries, and refuses disks by what it has learnt.

use crate::small::{SmallSearch, apply, formed, stamp};
use arbiter_core::command::{Command, HostFact, Record};
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_core::state::{ClusterState, RULES_VERSION};
use arbiter_reference::{eni, instance};
use serde::Serialize;
use stateright::{Model, Property};

const OLD: usize = 2;
const NEW: usize = 3;

/// The node with two disks, in the real policy.
const NODE: NodeId = NodeId(1);

/// The first leader has term 1. So there are three elections: enough for one after each step of a replacement.
const TERMS: u8 = 4;

/// A part of the argument that is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shortcut {
    /// One entry exchanges the disks. The old disk may have helped to commit it.
    OneEntry,
    /// The new disk takes part as soon as EC2 calls the old instance terminated.
    TrustsEc2,
    /// The answers of the old disk still count when it is excluded.
    OldDiskCounts,
}

/// All searches: with the whole argument, and with each shortcut.
pub const SEARCHES: [Option<Shortcut>; 4] =
    [None, Some(Shortcut::OneEntry), Some(Shortcut::TrustsEc2), Some(Shortcut::OldDiskCounts)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    /// The first entry of a term. It stands for all that has nothing to do with disks.
    Other,
    Terminated,
    Replaced,
    Admit(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Entry {
    term: u8,
    kind: Kind,
    /// The recorded disk after it.
    recorded: Option<usize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Disk {
    term: u8,
    leads: bool,
    log: Vec<Entry>,
    /// How many entries it knows to be committed.
    applied: usize,
    /// How many entries were committed when it was admitted. `None` before.
    admitted_at: Option<usize>,
}

impl Disk {
    fn recorded(&self) -> Option<usize> {
        self.log[..self.applied].last().map_or(Some(OLD), |entry| entry.recorded)
    }

    fn progress(&self) -> (Option<u8>, usize) {
        (self.log.last().map(|entry| entry.term), self.log.len())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    disks: [Disk; 4],
    committed: Vec<Entry>,
    is_lost: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Elect { candidate: usize, voter: usize },
    Append { leader: usize, kind: Kind },
    Replicate { leader: usize, to: usize, is_answered: bool },
    Welcome { leader: usize },
}

struct Replacement {
    shortcut: Option<Shortcut>,
    /// A cluster that knows the instance of the old disk.
    first: ClusterState,
}

const fn disk(number: usize) -> Incarnation {
    Incarnation(number as u64)
}

fn about_old_disk(fact: HostFact) -> Command {
    let records = vec![Record::Host { node: NODE, disk: disk(OLD), fact }];
    Command::Records { stamp: stamp(0), records }
}

impl Replacement {
    fn new(shortcut: Option<Shortcut>) -> Self {
        let mut first = formed(RULES_VERSION, vec![(NODE, disk(OLD))]);
        let runs_on = HostFact::RunsOn { instance: instance(1), interface: eni(1).to_string() };
        assert!(apply(&mut first, about_old_disk(runs_on)));
        Self { shortcut, first }
    }

    fn command(&self, kind: Kind) -> Option<Command> {
        Some(match kind {
            Kind::Other => return None,
            Kind::Terminated => about_old_disk(HostFact::Terminated(instance(1))),
            Kind::Replaced if self.shortcut == Some(Shortcut::OneEntry) => Command::Readmit {
                node: NODE,
                incarnation: Some(disk(NEW)),
                address: None,
                by: String::new(),
            },
            Kind::Replaced => {
                Command::InstanceReplaced { node: NODE, disk: disk(OLD), instance: instance(5) }
            }
            Kind::Admit(number) => Command::Admit { node: NODE, incarnation: disk(number) },
        })
    }

    /// A leader proposes each kind once, by what it has applied. Entries that `apply` refuses change nothing, and are left out.
    fn append(&self, leader: &mut Disk, kind: Kind) -> Option<()> {
        let is_due = !matches!(kind, Kind::Admit(_)) || leader.recorded().is_none();
        (is_due && leader.log.iter().all(|entry| entry.kind != kind)).then_some(())?;
        let mut state = self.first.clone();
        let kinds = leader.log.iter().map(|entry| entry.kind).chain([kind]);
        kinds.filter_map(|kind| self.command(kind)).all(|command| apply(&mut state, command)).then_some(())?;
        let recorded = [OLD, NEW].into_iter().find(|it| state.recorded_disk(NODE) == Some(disk(*it)));
        leader.log.push(Entry { term: leader.term, kind, recorded });
        Some(())
    }

    /// Whether a message passes the gates of both disks.
    fn passes(&self, world: &World, from: usize, to: usize) -> bool {
        let receiver = &world.disks[to];
        let (Some(admitted_at), Some(_)) = (world.disks[from].admitted_at, receiver.admitted_at) else {
            return false;
        };
        from < OLD
            || receiver.recorded() == Some(from)
            || receiver.applied < admitted_at
            || from == OLD && self.shortcut == Some(Shortcut::OldDiskCounts)
    }

    fn elect(&self, world: &mut World, candidate: usize, voter: usize) -> Option<()> {
        let term = world.disks.iter().map(|disk| disk.term).max().filter(|term| *term < TERMS)? + 1;
        let is_complete = world.disks[candidate].progress() >= world.disks[voter].progress();
        (is_complete && self.passes(world, candidate, voter) && self.passes(world, voter, candidate))
            .then_some(())?;
        for it in [candidate, voter] {
            (world.disks[it].term, world.disks[it].leads) = (term, it == candidate);
        }
        let log = &mut world.disks[candidate].log;
        world.is_lost |= !log.starts_with(&world.committed);
        log.push(Entry {
            term,
            kind: Kind::Other,
            recorded: log.last().map_or(Some(OLD), |last| last.recorded),
        });
        Some(())
    }

    fn replicate(&self, world: &mut World, from: usize, to: usize, is_answered: bool) -> Option<()> {
        let leader = world.disks[from].clone();
        (self.passes(world, from, to) && leader.term >= world.disks[to].term).then_some(())?;
        let follower = &mut world.disks[to];
        (follower.term, follower.leads) = (leader.term, false);
        follower.applied = follower.applied.max(leader.applied).min(leader.log.len());
        follower.log.clone_from(&leader.log);
        if is_answered {
            self.passes(world, to, from).then_some(())?;
            world.disks[from].applied = leader.log.len();
            if !world.committed.starts_with(&leader.log) {
                world.is_lost |= !leader.log.starts_with(&world.committed);
                world.committed = leader.log;
            }
        }
        Some(())
    }

    /// The new disk stores that it is admitted, and by whom.
    fn welcome(&self, world: &mut World, leader: usize) -> Option<()> {
        let leader = &world.disks[leader];
        let at = match self.shortcut {
            Some(Shortcut::TrustsEc2) => usize::MAX,
            _ => (leader.recorded() == Some(NEW)).then_some(leader.applied)?,
        };
        let admitted = Disk { term: leader.term, admitted_at: Some(at), ..Disk::default() };
        world.disks[NEW].admitted_at.is_none().then(|| world.disks[NEW] = admitted)
    }
}

impl Model for Replacement {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        let led_by = |leader| {
            let disk = |it| Disk {
                term: 1,
                leads: it == leader,
                admitted_at: (it != NEW).then_some(0),
                ..Disk::default()
            };
            World { disks: std::array::from_fn(disk), committed: Vec::new(), is_lost: false }
        };
        vec![led_by(0), led_by(OLD)]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        for (me, disk) in world.disks.iter().enumerate().filter(|_| !world.is_lost) {
            let of_other_nodes = (0..4).filter(|it| (*it).min(OLD) != me.min(OLD));
            steps.extend(of_other_nodes.clone().map(|voter| Step::Elect { candidate: me, voter }));
            if !disk.leads {
                continue;
            }
            let sends = |to| [false, true].map(|is_answered| Step::Replicate { leader: me, to, is_answered });
            steps.extend(of_other_nodes.flat_map(sends));
            // A leader finds its own disk at its address, and no disk asks its own node for admission.
            if me < OLD {
                let kinds = [Kind::Terminated, Kind::Replaced, Kind::Admit(OLD), Kind::Admit(NEW)];
                steps.extend(kinds.map(|kind| Step::Append { leader: me, kind }));
                steps.push(Step::Welcome { leader: me });
            }
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        let mut next = world.clone();
        match step {
            Step::Elect { candidate, voter } => self.elect(&mut next, candidate, voter),
            Step::Append { leader, kind } => self.append(&mut next.disks[leader], kind),
            Step::Replicate { leader, to, is_answered } => self.replicate(&mut next, leader, to, is_answered),
            Step::Welcome { leader } => self.welcome(&mut next, leader),
        }?;
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("what is committed stays", |_, world: &World| !world.is_lost),
            Property::sometimes("the new disk leads", |_, world: &World| world.disks[NEW].leads),
        ]
    }
}

/// In its steps, disk 2 is the old one, and disk 3 the new one.
pub fn search(shortcut: Option<Shortcut>) -> SmallSearch<Shortcut> {
    SmallSearch::run("a replaced instance", Replacement::new(shortcut), shortcut)
}
