//! The permission to go: whatever two jobs ask, and in whichever order the log has it, they never take two living nodes away.
//!
//! A job asks for any node, works until its time is over, and gives the permission back. It also gives back what it has never had, as the
//! manual advises. The first job may drain a gateway instead. The witness may be dead. The real `apply` answers each command. The leader's
//! own checks only refuse more, so they are left out.

use crate::small::{SmallSearch, apply, formed, stamp};
use arbiter_core::command::{Command, Operation};
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_core::state::{ClusterState, RULES_VERSION};
use arbiter_reference::gateway;
use serde::Serialize;
use stateright::{Model, Property};
use std::hash::{Hash, Hasher};

const NODES: [u64; 3] = [1, 2, 3];
const WITNESS: u64 = 3;

/// A permission lasts for two ticks. In five, one can be extended, expire, and go to the other job.
const TICK_MS: u64 = 1_000;
const LASTS_TICKS: u64 = 2;
const TICKS: u64 = 5;

/// A part of the argument that is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shortcut {
    /// Both jobs have the same name.
    OneOwner,
    /// `drain --wait` does not look whether another node has the permission.
    DrainDoesNotLook,
    /// The leader calls a node down that has only stalled.
    StalledIsDown,
}

/// All searches: with the whole argument, and with each shortcut.
pub const SEARCHES: [Option<Shortcut>; 4] =
    [None, Some(Shortcut::OneOwner), Some(Shortcut::DrainDoesNotLook), Some(Shortcut::StalledIsDown)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Job {
    Idle,
    Permitted {
        node: u64,
        until_tick: u64,
    },
    /// Its drain is committed, and its command still waits.
    Drains(u64),
    /// That command has ended with 0.
    HasDrained(u64),
}

#[derive(Debug, Clone)]
struct World {
    state: ClusterState,
    tick: u64,
    jobs: [Job; 2],
    is_witness_dead: bool,
}

impl World {
    /// All that further steps depend on.
    fn key(&self) -> impl Hash + PartialEq {
        let leave = self.state.overrides.leave.as_ref().map(|it| (it.node, it.owner.clone(), it.until.0));
        let drained: Vec<String> = self.state.overrides.drains.keys().map(ToString::to_string).collect();
        (leave, drained, self.tick, self.jobs, self.is_witness_dead)
    }

    /// The living node that a job may take away now.
    fn taken_by(&self, job: usize) -> Option<u64> {
        let node = match self.jobs[job] {
            Job::Permitted { node, .. } | Job::HasDrained(node) => node,
            Job::Idle | Job::Drains(_) => return None,
        };
        (node != WITNESS || !self.is_witness_dead).then_some(node)
    }

    fn one_node_goes(&self) -> bool {
        let both_are_permitted = self.jobs.iter().all(|job| matches!(job, Job::Permitted { .. }));
        !both_are_permitted && self.taken_by(0).zip(self.taken_by(1)).is_none_or(|(one, other)| one == other)
    }

    fn operate(&mut self, operation: Operation) -> Option<()> {
        let (stamp, request) = (stamp(self.tick * TICK_MS), self.state.applied.index.to_string());
        apply(&mut self.state, Command::Operator { stamp, request, by: "ops".into(), operation })
            .then_some(())
    }

    fn pass_a_tick(&mut self) -> Option<()> {
        self.tick += 1;
        for job in &mut self.jobs {
            if matches!(job, Job::Permitted { until_tick, .. } if *until_tick <= self.tick) {
                *job = Job::Idle;
            }
        }
        apply(&mut self.state, Command::Tick { stamp: stamp(self.tick * TICK_MS) }).then_some(())
    }
}

impl PartialEq for World {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Hash for World {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.key().hash(hasher);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    MayGo { job: usize, node: u64 },
    Done { job: usize, node: u64 },
    Drain(u64),
    DrainEnds(u64),
    Undrain(u64),
    Tick,
}

struct Permission {
    shortcut: Option<Shortcut>,
}

impl Permission {
    fn owner(&self, job: usize) -> String {
        format!("job-{}", if self.shortcut == Some(Shortcut::OneOwner) { 0 } else { job })
    }

    fn may_go(&self, world: &mut World, job: usize, node: u64) -> Option<()> {
        let is_down =
            node == WITNESS && (world.is_witness_dead || self.shortcut == Some(Shortcut::StalledIsDown));
        let (reason, for_ms, owner) = ("patches".to_owned(), LASTS_TICKS * TICK_MS, self.owner(job));
        world.jobs[job] = Job::Permitted { node, until_tick: world.tick + LASTS_TICKS };
        world.operate(Operation::MayGo {
            node: NodeId(node),
            reason,
            for_ms,
            new_disk: false,
            owner,
            is_down,
        })
    }

    fn drain_ends(&self, world: &mut World, node: u64) -> Option<()> {
        let other_goes = world.state.overrides.leave.as_ref().is_some_and(|it| it.node != NodeId(node));
        world.jobs[0] = Job::HasDrained(node);
        (!other_goes || self.shortcut == Some(Shortcut::DrainDoesNotLook)).then_some(())
    }
}

impl Model for Permission {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        let state = formed(RULES_VERSION, NODES.map(|it| (NodeId(it), Incarnation(it))).to_vec());
        let world =
            |is_witness_dead| World { state: state.clone(), tick: 0, jobs: [Job::Idle; 2], is_witness_dead };
        vec![world(false), world(true)]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        steps.extend((world.tick < TICKS).then_some(Step::Tick));
        for (job, doing) in world.jobs.into_iter().enumerate() {
            let of_node = |node| [Step::MayGo { job, node }, Step::Done { job, node }];
            match doing {
                Job::Idle => steps.extend(NODES.into_iter().flat_map(of_node)),
                Job::Permitted { node, .. } => steps.extend(of_node(node)),
                Job::Drains(node) => steps.extend([Step::DrainEnds(node), Step::Undrain(node)]),
                Job::HasDrained(node) => steps.push(Step::Undrain(node)),
            }
        }
        if world.jobs[0] == Job::Idle {
            steps.extend([Step::Drain(1), Step::Drain(2)]);
        }
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        let mut next = world.clone();
        match step {
            Step::MayGo { job, node } => self.may_go(&mut next, job, node),
            Step::Done { job, node } => {
                next.jobs[job] = Job::Idle;
                next.operate(Operation::Back { node: NodeId(node), owner: self.owner(job), force: false })
            }
            Step::Drain(node) => {
                next.jobs[0] = Job::Drains(node);
                next.operate(Operation::Drain { gateway: gateway(node), reason: "patches".to_owned() })
            }
            Step::DrainEnds(node) => self.drain_ends(&mut next, node),
            Step::Undrain(node) => {
                next.jobs[0] = Job::Idle;
                next.operate(Operation::Undrain { gateway: gateway(node) })
            }
            Step::Tick => next.pass_a_tick(),
        }?;
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("one node goes", |_, world: &World| world.one_node_goes()),
            Property::always("no permission outlasts its job's time", |_, world: &World| {
                world.state.overrides.leave.is_none()
                    || world.jobs.iter().any(|it| matches!(it, Job::Permitted { .. }))
            }),
            Property::sometimes("a dead node goes before a drained one", |_, world: &World| {
                matches!(world.jobs, [Job::HasDrained(_), Job::Permitted { node: WITNESS, .. }])
            }),
        ]
    }
}

pub fn search(shortcut: Option<Shortcut>) -> SmallSearch<Shortcut> {
    SmallSearch::run("the permission to go", Permission { shortcut }, shortcut)
}
