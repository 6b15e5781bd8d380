//! The life of a cluster: no node that lacks a committed entry can be elected (S6), and a revocation stays (S8).
//!
//! Recoveries, new disks, added and removed voters, grants and revocations come in every order. Any majority commits each of them. The
//! other nodes get the log entry by entry, and may stop after each one, as at a cut or a crash. The real `apply`, the real recovery and the
//! real choice between a file and the log decide about access. Raft is reduced to committed entries: [`crate::disks`] has the others.

use crate::small::{SmallSearch, apply, formed};
use arbiter_core::access::{AccessChange, AccessList, Grantee, Invitation, Role, SecretText};
use arbiter_core::access_copy::{AccessCopy, first_list};
use arbiter_core::command::{Command, EntryId};
use arbiter_core::ids::{ClusterId, Incarnation, NodeId, TokenId};
use arbiter_core::planted::{Bug, plant};
use arbiter_core::state::{ClusterState, RULES_VERSION, Recovery};
use arbiter_core::time::UnixMs;
use serde::Serialize;
use stateright::{Model, Property};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Three founders, and one that can be added.
const NODES: usize = 4;

/// Enough for a recovery, the return of two nodes, and a new disk.
const EVENTS: u8 = 4;

/// The person who has access at first.
const ADMIN: &str = "admin";

/// A part of the argument that is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shortcut {
    /// A new disk calls an election before its log has its admission.
    CampaignsEarly,
    /// A new disk votes for a log that lacks its admission.
    VotesForOldLog,
    /// Of a file and the log, the list with the higher serial counts.
    FileOverrulesLog,
}

/// All searches: with the whole argument, and with each shortcut.
pub const SEARCHES: [Option<Shortcut>; 4] =
    [None, Some(Shortcut::CampaignsEarly), Some(Shortcut::VotesForOldLog), Some(Shortcut::FileOverrulesLog)];

/// A set of nodes, with one bit for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Nodes(u8);

impl Nodes {
    const FOUNDERS: Self = Self(0b111);

    const fn has(self, node: usize) -> bool {
        self.0 & (1 << node) != 0
    }

    fn iter(self) -> impl Iterator<Item = usize> {
        (0..NODES).filter(move |node| self.has(*node))
    }

    const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// The smallest majorities. A larger one is a smallest one and a node that catches up.
    fn majorities(self) -> impl Iterator<Item = Self> {
        let parts = (1..=self.0).map(Self).filter(move |part| part.0 & !self.0 == 0);
        parts.filter(move |part| part.len() == self.len() / 2 + 1)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Event {
    /// The node goes on alone, with the entries that it has.
    Recover(usize),
    NewDisk(usize),
    /// The node becomes a voter, with a new disk.
    Add(usize),
    Remove(usize),
    Grant,
    Revoke,
}

fn voters_after(log: &[Event]) -> Nodes {
    log.iter().fold(Nodes::FOUNDERS, |voters, event| match event {
        Event::Recover(node) => Nodes(1 << node),
        Event::Add(node) => Nodes(voters.0 | (1 << node)),
        Event::Remove(node) => Nodes(voters.0 & !(1 << node)),
        Event::NewDisk(_) | Event::Grant | Event::Revoke => voters,
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Disk {
    /// How many entries it has.
    entries: usize,
    /// The length of a log that has its admission.
    admitted_at: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    log: Vec<Event>,
    events: u8,
    /// `None` for a node without a disk of this cluster.
    disks: [Option<Disk>; NODES],
    /// The log whose access list each host had in its file when a recovery left it behind.
    files: [Vec<Event>; NODES],
}

impl World {
    /// A new disk begins with the snapshot of the last recovery.
    fn new_disk(&self) -> Disk {
        let recovery = self.log.iter().rposition(|event| matches!(event, Event::Recover(_)));
        Disk { entries: recovery.map_or(0, |index| index + 1), admitted_at: self.log.len() }
    }

    fn possible_events(&self) -> Vec<Event> {
        let voters = voters_after(&self.log);
        let mut events = vec![Event::Grant, Event::Revoke];
        for node in (0..NODES).filter(|node| !self.log.contains(&Event::Remove(*node))) {
            if !voters.has(node) {
                events.push(Event::Add(node));
            } else if voters.len() > 1 {
                events.extend([Event::NewDisk(node), Event::Remove(node)]);
            }
        }
        events
    }

    fn commit(&mut self, event: Event, by: Nodes) -> Option<()> {
        self.log.push(event);
        self.events += 1;
        match event {
            Event::NewDisk(node) if by.has(node) => return None,
            Event::NewDisk(node) | Event::Add(node) => self.disks[node] = Some(self.new_disk()),
            _ => {}
        }

        for node in by.iter() {
            self.disks[node].as_mut()?.entries = self.log.len();
        }
        Some(())
    }

    fn recover(&mut self, survivor: usize) -> Option<()> {
        let kept = self.disks[survivor]?.entries;
        for (disk, file) in self.disks.iter_mut().zip(&mut self.files) {
            if let Some(lost) = disk.take() {
                *file = self.log[..lost.entries].to_vec();
            }
        }

        self.log.truncate(kept);
        self.log.push(Event::Recover(survivor));
        self.events += 1;
        self.disks[survivor] = Some(self.new_disk());
        Some(())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Commit { event: Event, by: Nodes },
    Replicate { to: usize },
    Recover { survivor: usize },
}

struct Life {
    shortcut: Option<Shortcut>,
    /// The real state after each log.
    states: Mutex<BTreeMap<Vec<Event>, Arc<ClusterState>>>,
}

impl Life {
    /// Whether a majority of the voters that the candidate knows would vote for it.
    fn can_win(&self, world: &World, candidate: usize) -> bool {
        let Some(own) = world.disks[candidate] else { return false };
        let grants = |voter: &usize| {
            let shortcut =
                if *voter == candidate { Shortcut::CampaignsEarly } else { Shortcut::VotesForOldLog };
            world.disks[*voter].is_some_and(|disk| {
                own.entries >= disk.entries
                    && (own.entries >= disk.admitted_at || self.shortcut == Some(shortcut))
            })
        };

        let voters = voters_after(&world.log[..own.entries]);
        voters.has(candidate) && grants(&candidate) && voters.iter().filter(grants).count() > voters.len() / 2
    }

    fn only_whole_logs_win(&self, world: &World) -> bool {
        let lags = |node: &usize| world.disks[*node].is_some_and(|disk| disk.entries < world.log.len());
        !(0..NODES).filter(lags).any(|node| self.can_win(world, node))
    }

    /// No member that has caught up accepts the revoked admin, and none brings them back into the log.
    fn revocation_stays(&self, world: &World) -> bool {
        if !world.log.contains(&Event::Revoke) {
            return true;
        }
        plant((self.shortcut == Some(Shortcut::FileOverrulesLog)).then_some(Bug::FileOverrulesLog));

        let state = self.state_after(&world.log);
        voters_after(&world.log).iter().all(|node| {
            let file = &self.state_after(&world.files[node]).access;
            !admin_returns(&state, file, node)
        })
    }

    fn state_after(&self, log: &[Event]) -> Arc<ClusterState> {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(states.entry(log.to_vec()).or_insert_with(|| Arc::new(replay(log))))
    }
}

fn admin_returns(state: &ClusterState, file: &AccessList, node: usize) -> bool {
    let copy = AccessCopy { node: node_id(node), key: None, list: file, state };
    let used = if copy.takes_log(true) { &state.access } else { file };
    if used.people.contains_key(ADMIN) {
        return true;
    }

    first_list(state, file).is_some_and(|change| {
        let mut after = state.clone();
        change_access(&mut after, change);
        after.access.people.contains_key(ADMIN)
    })
}

const fn node_id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

fn replay(log: &[Event]) -> ClusterState {
    let mut state = formed(RULES_VERSION, Vec::new());
    grant(&mut state, ADMIN);
    for (index, event) in log.iter().enumerate() {
        match event {
            Event::Grant => grant(&mut state, &format!("colleague-{index}")),
            Event::Revoke => change_access(&mut state, AccessChange::Revoke { name: ADMIN.to_owned() }),
            Event::Recover(node) => recover(&mut state, *node),
            Event::NewDisk(_) | Event::Add(_) | Event::Remove(_) => {}
        }
    }
    state
}

fn change_access(state: &mut ClusterState, change: AccessChange) {
    assert!(apply(state, Command::Access { change: Box::new(change), by: String::new() }));
}

fn grant(state: &mut ClusterState, name: &str) {
    let invitation = Invitation {
        id: TokenId::from(name),
        grantee: Grantee::Person { name: name.to_owned(), role: Role::Admin },
        proof_key: SecretText(String::new()),
        expires: UnixMs(1),
        by: String::new(),
        used_by: None,
    };
    change_access(state, AccessChange::Invite(invitation));
    change_access(state, AccessChange::Redeem { token: name.into(), certificate: name.into() });
}

fn recover(state: &mut ClusterState, survivor: usize) {
    let index = state.recovered_index();
    let recovery = Recovery {
        node: node_id(survivor),
        incarnation: Incarnation(index.0),
        cluster_id: ClusterId(format!("recovered-{index}")),
        key: None,
        copy: None,
        addresses: BTreeMap::new(),
        by: String::new(),
        wall_ms: UnixMs(0),
    };
    state.recover(EntryId { index, ..state.applied }, &recovery);
}

impl Model for Life {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        let disk_of = |node| Nodes::FOUNDERS.has(node).then_some(Disk { entries: 0, admitted_at: 0 });
        vec![World {
            log: Vec::new(),
            events: 0,
            disks: std::array::from_fn(disk_of),
            files: Default::default(),
        }]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        let voters = voters_after(&world.log);
        steps.extend(voters.iter().map(|to| Step::Replicate { to }));
        if world.events == EVENTS {
            return;
        }

        for event in world.possible_events() {
            let next_voters = voters_after(&[&world.log[..], &[event]].concat());
            steps.extend(next_voters.majorities().map(|by| Step::Commit { event, by }));
        }
        if voters.len() > 1 {
            steps.extend(voters.iter().map(|survivor| Step::Recover { survivor }));
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        let mut next = world.clone();
        match step {
            Step::Commit { event, by } => next.commit(event, by)?,
            Step::Recover { survivor } => next.recover(survivor)?,
            Step::Replicate { to } => {
                next.disks[to].as_mut().filter(|disk| disk.entries < world.log.len())?.entries += 1;
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("only a whole log wins an election", Self::only_whole_logs_win),
            Property::always("some node can win", |life: &Self, world| {
                (0..NODES).any(|node| life.can_win(world, node))
            }),
            Property::always("a revocation stays", Self::revocation_stays),
            Property::sometimes("the survivor's next disk can lead", |life: &Self, world: &World| {
                matches!(world.log[..], [Event::Recover(0), .., Event::NewDisk(0)]) && life.can_win(world, 0)
            }),
        ]
    }
}

/// In its steps, `Nodes` has one bit for each node that commits the event.
pub fn search(shortcut: Option<Shortcut>) -> SmallSearch<Shortcut> {
    SmallSearch::run("the life of a cluster", Life { shortcut, states: Mutex::default() }, shortcut)
}
