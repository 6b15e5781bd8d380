//! What the small models share: a real state that node 1 leads, and a search that must fail exactly if a shortcut is taken.

use arbiter_core::command::{Applied, Command, EntryId, Mode, Proposal, Stamp};
use arbiter_core::ids::{Epoch, Incarnation, LogIndex, NodeId};
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_reference::without_probes;
use serde::Serialize;
use stateright::{Checker, Expectation, Model};
use std::fmt::Debug;
use std::hash::Hash;

const LEADER: NodeId = NodeId(1);

/// Whether the command is accepted.
pub(crate) fn apply(state: &mut ClusterState, command: Command) -> bool {
    let at = EntryId { index: LogIndex(state.applied.index.0 + 1), node: LEADER, ..EntryId::default() };
    state.apply(at, &Proposal { wall_ms: UnixMs(0), command }) == Applied::Accepted
}

/// The reference cluster, after the beginning of its first epoch.
pub(crate) fn formed(rules_version: u32, members: Vec<(NodeId, Incarnation)>) -> ClusterState {
    let (mut state, policy) = (ClusterState::default(), Box::new(without_probes()));
    for command in [
        Command::FormByRules {
            rules_version,
            cluster_id: "model".into(),
            policy,
            members,
            mode: Mode::Act,
            access: None,
        },
        Command::BeginEpoch { node: LEADER },
    ] {
        assert!(apply(&mut state, command));
    }
    state
}

/// A time in that epoch.
pub(crate) const fn stamp(elapsed_ms: u64) -> Stamp {
    Stamp { epoch: Epoch(2), elapsed_ms }
}

#[derive(Debug, Serialize)]
pub struct SmallSearch<Shortcut> {
    #[serde(skip)]
    subject: &'static str,
    pub shortcut: Option<Shortcut>,
    pub states: usize,
    /// What should be possible has happened, and a guarantee was violated exactly if there is a shortcut.
    pub ok: bool,
    /// The steps after which a guarantee is violated.
    pub broken: Vec<String>,
}

impl<Shortcut: Debug> SmallSearch<Shortcut> {
    pub(crate) fn run<M>(subject: &'static str, model: M, shortcut: Option<Shortcut>) -> Self
    where
        M: Model<State: Hash + Clone + PartialEq + Send + Sync, Action: Debug + Clone + PartialEq>
            + Send
            + Sync
            + 'static,
    {
        let (always, sometimes): (Vec<_>, Vec<_>) =
            model.properties().into_iter().partition(|it| it.expectation == Expectation::Always);
        let checker = model.checker().spawn_bfs().join();

        let violation = always.iter().find_map(|it| checker.discovery(it.name));
        let is_possible = sometimes.iter().all(|it| checker.discovery(it.name).is_some());
        let ok = is_possible && violation.is_none() == shortcut.is_none();
        let steps = violation.map(stateright::Path::into_actions).unwrap_or_default();
        let broken = steps.iter().map(|step| format!("{step:?}")).collect();
        Self { subject, shortcut, states: checker.unique_state_count(), ok, broken }
    }

    pub fn line(&self) -> String {
        let with = self.shortcut.as_ref().map(|it| format!(" with the shortcut {it:?}")).unwrap_or_default();
        let found = match &self.broken[..] {
            [] => "no guarantee is violated".to_owned(),
            steps => format!("a guarantee is violated after {}", steps.join(", ")),
        };
        let wrong = if self.ok { "" } else { ": WRONG" };
        format!("{}{with}: {} states, {found}{wrong}", self.subject, self.states)
    }
}
