//! The state of a cluster that has run for an hour and then loses its first tunnel: the input of the planner, and the entries that a leader
//! proposes.

use anyhow::Context;
use arbiter_core::check;
use arbiter_core::command::{
    Action, Applied, Command, EntryId, Intent, IntentBatch, Mode, Outcome, Proposal, Stamp,
};
use arbiter_core::evidence::{Evidence, ProbeFact, Verdict};
use arbiter_core::ids::{ClusterId, Epoch, Incarnation, IntentId, LogIndex, NodeId, Term};
use arbiter_core::plan::{Lack, Plan, PlannedAction, Situation, plan};
use arbiter_core::policy::{Policy, Subject};
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_reference::{LONG_MS, healthy};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long the tunnel has been Down when the leader gets the report.
const DOWN_FOR_MS: u64 = 2;

/// Like `healthy`, but the first path has just become Down.
pub(crate) fn first_path_down(policy: &Policy) -> anyhow::Result<Evidence> {
    let mut evidence = healthy(policy);
    let subject = Subject::Path(policy.paths.first().context("a policy has paths")?.id.clone());
    for probe in policy.probes.iter().filter(|probe| probe.subject == subject) {
        let down = ProbeFact::new(Verdict::Down, DOWN_FOR_MS);
        for node in &probe.observers {
            if let Some(facts) = evidence.nodes.get_mut(node) {
                facts.probes.insert(probe.id.clone(), down.clone());
            }
        }
    }
    Ok(evidence)
}

/// The plan of a leader without calls in progress.
pub(crate) fn plan_of(state: &ClusterState, evidence: &Evidence) -> Plan {
    plan(&Situation {
        state,
        evidence,
        now: state.log_at(LONG_MS),
        in_flight: &BTreeSet::new(),
        known_for_ms: &BTreeMap::new(),
        must_read: &BTreeSet::new(),
        lack: Lack::Nothing,
        denied_tables: None,
    })
}

/// Creates the leader's log entries: numbers the intents, and adds the epoch and the time.
#[derive(Debug)]
pub(crate) struct EntryBuilder {
    pub epoch: Epoch,
    last_intent: u64,
}

impl EntryBuilder {
    pub const fn new(epoch: Epoch) -> Self {
        Self { epoch, last_intent: 0 }
    }

    /// An hour after the start of the epoch, when all waits of a new leader are over.
    pub const fn stamp(&self) -> Stamp {
        Stamp { epoch: self.epoch, elapsed_ms: LONG_MS }
    }

    pub fn intents(&mut self, actions: &[PlannedAction]) -> Vec<Intent> {
        let mut number = self.last_intent;
        let intents = actions.iter().map(|planned| {
            number += 1;
            let id = IntentId { epoch: self.epoch, number };
            Intent {
                id,
                action: planned.action.clone(),
                cause: planned.cause,
                reasons: planned.reasons.clone(),
            }
        });
        let intents: Vec<_> = intents.collect();
        self.last_intent = number;
        intents
    }

    /// A batch of intents, with the evidence that their check needs.
    pub fn batch(&mut self, state: &ClusterState, evidence: &Evidence, actions: &[PlannedAction]) -> Command {
        let intents = self.intents(actions);
        let actions: Vec<&Action> = intents.iter().map(|intent| &intent.action).collect();
        let evidence = check::evidence_for(state, evidence, actions);
        let (stamp, policy_version) = (self.stamp(), state.policy_version);
        Command::Intents(Box::new(IntentBatch { stamp, policy_version, evidence, intents }))
    }

    /// The entry after all calls of a batch have succeeded.
    pub fn done(&self, batch: &Command) -> Command {
        let intents = if let Command::Intents(batch) = batch { batch.intents.as_slice() } else { &[] };
        let outcomes = intents.iter().map(|intent| (intent.id, Outcome::Done)).collect();
        Command::Outcomes { stamp: self.stamp(), outcomes }
    }

    /// The entries that adopt the current targets of the routes, as planned.
    pub fn adoptions(&self, plan: &Plan) -> Vec<Command> {
        let adopt = |it: &arbiter_core::plan::Adoption| {
            let (route, path, reason) = (it.route.clone(), it.path.clone(), it.reason.clone());
            Command::Adopt { stamp: self.stamp(), route, path, reason }
        };
        plan.adoptions.iter().map(adopt).collect()
    }
}

/// A command as a log entry. Its wall clock is only for people.
pub(crate) const fn entry(command: Command) -> Proposal {
    Proposal { wall_ms: UnixMs(1_700_000_000_000), command }
}

pub(crate) fn all_accepted(applied: &Applied) -> anyhow::Result<()> {
    match applied {
        Applied::Accepted => Ok(()),
        Applied::Intents(answers) if answers.iter().all(|(_, answer)| answer.is_ok()) => Ok(()),
        other => anyhow::bail!("the benchmark's own entry was rejected: {other:?}"),
    }
}

/// The id of the next entry.
pub(crate) fn after(state: &ClusterState) -> EntryId {
    EntryId { index: LogIndex(state.applied.index.0 + 1), ..state.applied }
}

/// A cluster that was formed an hour ago and has adopted all routes at home.
pub(crate) fn aged_cluster(policy: &Policy) -> anyhow::Result<(Arc<ClusterState>, EntryBuilder)> {
    let mut state = ClusterState::default();
    let leader = policy.nodes.first().context("a policy has nodes")?.id;
    state.applied = EntryId { index: LogIndex(0), term: Term(1), node: leader };
    let apply = |state: &mut ClusterState, command| {
        let at = after(state);
        all_accepted(&state.apply(at, &entry(command)))
    };
    let members =
        policy.nodes.iter().map(|node| (node.id, Incarnation(node.id.0))).collect::<Vec<(NodeId, _)>>();
    let cluster_id = ClusterId::from("bench");
    let (policy_copy, mode) = (Box::new(policy.clone()), Mode::Act);
    apply(&mut state, Command::Form { cluster_id, policy: policy_copy, members, mode })?;
    apply(&mut state, Command::BeginEpoch { node: leader })?;
    let builder = EntryBuilder::new(Epoch(state.applied.index.0));
    for adoption in builder.adoptions(&plan_of(&state, &healthy(policy))) {
        apply(&mut state, adoption)?;
    }
    Ok((Arc::new(state), builder))
}
