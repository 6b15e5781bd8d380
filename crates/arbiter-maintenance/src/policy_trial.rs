//! The trial of a new policy: what worked before it must still be watched.
//!
//! A probe that has never had an answer says nothing. So a wrong target would end the failover of its path, and nobody would notice.

mod bgp;
mod probes;
mod strays;

use crate::replacement::with_successors;
use arbiter_control::{Control, Snapshot};
use arbiter_core::command::{Applied, NewPolicy, Operation, PolicyRollback, Refusal};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::policy::{Policy, Probe, Subject, Target};
use arbiter_core::probe::ProbeTiming;
use arbiter_core::state::{ClusterState, Event, PolicyTrial};
use arbiter_core::words::name_list;
use probes::RequiredProbes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Looks are counted, and not time, so that a stall of the leader rolls nothing back.
const LOOK_EVERY_MS: u64 = 500;

/// What a probe gets beyond its own time to decide: for the log, the reports, and some lost packets.
const SPARE_MS: u64 = 5_000;

/// The same while none of its observers reports. A deployment may restart a node just after it has applied the policy.
const SPARE_UNHEARD_MS: u64 = 30_000;

/// The wait before a result is proposed again. Each refusal is an entry of the log.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// So many probes are named in the reason of a rollback.
const NAMED: usize = 4;

/// Who ends a trial, for the history.
const BY: &str = "the trial";

/// How a person applies a policy.
#[derive(Debug, Clone, Default)]
pub struct Terms {
    /// Without a trial.
    pub force: bool,
    /// Identifies the export from which the file was made.
    pub origin: String,
}

/// Makes a trial of a person's `ApplyPolicy`, if the log can have one. Other operations stay as they are.
///
/// # Errors
/// The policy has no probe at all through a path that works, a probe has got the target of another gateway or site, or BGP would break.
pub fn begin(snapshot: &Snapshot, operation: Operation, terms: Terms) -> Result<Operation, Refusal> {
    match operation {
        Operation::ApplyPolicy { version, policy } => {
            let on_trial = if terms.force { BTreeSet::new() } else { at_risk(snapshot, &policy)? };
            let new = NewPolicy { version, policy: *policy, origin: terms.origin, on_trial };
            Ok(Operation::EditPolicy(Box::new(new)))
        }
        other => Ok(other),
    }
}

/// The paths and gateways that work and get other probes, and those that are on trial already.
fn at_risk(snapshot: &Snapshot, policy: &Policy) -> Result<BTreeSet<Subject>, Refusal> {
    let state = &snapshot.state;
    let is_up = |probe: &Probe| verdict(snapshot, probe, LogIndex(0)) == Some(Verdict::Up);
    if let Some(harm) = bgp::harm(&state.policy, policy, is_up) {
        return Err(Refusal::Other(format!("{harm}: correct it, or insist with `--force`")));
    }

    let (old, new) = (RequiredProbes::of(&state.policy), RequiredProbes::of(policy));
    // Just after a rollback, the restored probes have not decided yet.
    let is_retry = state.policy_edit.as_ref().is_some_and(|edit| edit.rolled_back.is_some());
    let mut subjects = BTreeSet::new();

    for (before, after) in probes::renamed_subjects(&state.policy, policy) {
        refuse_strays(policy, old.all(&before), new.all(&after))?;

        let is_on_trial = state.policy_trial().is_some_and(|trial| trial.subjects.contains(&before));
        let works = old.watching(&before).any(|probe| is_retry || is_up(probe));
        if !is_on_trial && (!works || probes::are_alike(old.all(&before), new.all(&after))) {
            continue;
        }

        if new.watching(&after).next().is_some() {
            subjects.insert(after);
        } else if matches!(after, Subject::Path(_)) {
            return Err(Refusal::Other(format!(
                "{after} works, and no required probe would notice its failure any more: keep one, or insist with `--force`"
            )));
        }
    }
    Ok(subjects)
}

fn refuse_strays(policy: &Policy, old: &[&Probe], new: &[&Probe]) -> Result<(), Refusal> {
    for probe in new.iter().filter(|probe| old.iter().all(|before| before.target != probe.target)) {
        if let Some(other) = strays::true_subject(policy, probe) {
            let Probe { id, subject, target, .. } = probe;
            return Err(Refusal::Other(format!(
                "probe {id} would not watch {subject}, because {target} belongs to {other}: correct it, or insist with `--force`"
            )));
        }
    }
    Ok(())
}

/// The best that the observers of a probe say of it, after they have applied the entry `since`. `None` if none of them is heard.
fn verdict(snapshot: &Snapshot, probe: &Probe, since: LogIndex) -> Option<Verdict> {
    let reports = probe
        .observers
        .iter()
        .filter(|node| snapshot.is_fresh(**node))
        .filter_map(|node| snapshot.report_of(*node));
    let current = reports.map(|(report, _)| report).filter(|report| report.applied >= since);
    current.map(|report| report.probes.get(&probe.id).map_or(Verdict::Unknown, |it| it.state)).min()
}

/// Judges each trial while this node leads. Returns when the node ends.
pub async fn run(me: NodeId, control: Control, mut states: watch::Receiver<Arc<ClusterState>>) {
    let mut progress = Progress::default();
    while states.wait_for(|state| state.policy_trial().is_some() && state.tenure.node == me).await.is_ok() {
        tokio::time::sleep(Duration::from_millis(LOOK_EVERY_MS)).await;
        let Some(snapshot) = control.snapshot_in_turn().await else { return };
        let Some(trial) = snapshot.state.policy_trial().filter(|_| snapshot.leads()) else { continue };

        if let Some(unanswered) = progress.look(&snapshot, trial) {
            end(&control, &snapshot.state, trial, &unanswered).await;
        }
    }
}

/// What this leader has seen of a trial.
#[derive(Debug, Default)]
struct Progress {
    began: LogIndex,
    waited_ms: u64,
    /// At how many looks each subject was watched.
    watched: BTreeMap<Subject, u32>,
}

impl Progress {
    /// A node's first report under a new policy can still have the results of the old probes.
    const LOOKS_TO_PASS: u32 = 2;

    /// When the trial is over, returns the probes that have failed it, in words.
    fn look(&mut self, snapshot: &Snapshot, trial: &PolicyTrial) -> Option<Vec<String>> {
        if self.began != trial.began {
            *self = Self { began: trial.began, ..Self::default() };
        }
        self.waited_ms += LOOK_EVERY_MS;

        let (old, new) = (RequiredProbes::of(&trial.fallback), RequiredProbes::of(&snapshot.state.policy));
        let is_up = |probe: &Probe| verdict(snapshot, probe, trial.began) == Some(Verdict::Up);
        let mut awaited = Vec::new();
        for subject in &trial.subjects {
            let looks = self.watched.entry(subject.clone()).or_default();
            if *looks < Self::LOOKS_TO_PASS {
                let missing = probes::awaited(old.all(subject), new.all(subject), is_up);
                *looks += u32::from(missing.is_empty());
                awaited.extend(missing);
            }
        }

        let failed: Vec<String> =
            awaited.into_iter().filter_map(|probe| self.overdue(snapshot, probe)).collect();
        let has_passed = self.watched.values().all(|looks| *looks >= Self::LOOKS_TO_PASS);
        (has_passed || !failed.is_empty()).then_some(failed)
    }

    fn overdue(&self, snapshot: &Snapshot, probe: &Probe) -> Option<String> {
        let Probe { id, subject, target, .. } = probe;
        let way = if matches!(subject, Subject::Path(_)) { " through that path" } else { "" };
        let (spare_ms, what) = match verdict(snapshot, probe, self.began) {
            Some(_) => (SPARE_MS, format!("gets no answer from {target}{way}")),
            None => (SPARE_UNHEARD_MS, "has no observer that is reachable".to_owned()),
        };
        let limit_ms = ProbeTiming::from(probe).decides_within_ms().saturating_add(spare_ms);
        (self.waited_ms > limit_ms).then(|| format!("probe {id} of {subject} {what}"))
    }
}

/// The trial is about its probes, so a gateway that was replaced meanwhile stays replaced.
fn fallback_with_replacements(trial: &PolicyTrial, state: &ClusterState) -> Policy {
    let mut policy = Policy::clone(&trial.fallback);
    for entry in state.history.iter().filter(|entry| entry.index > trial.began) {
        let Event::Operated { operation: Operation::ReplaceGateway { gateway, instance, interface }, .. } =
            &entry.event
        else {
            continue;
        };
        let Some(replaced) = policy.gateways.iter_mut().find(|known| known.id == *gateway) else { continue };

        replaced.instance = instance.clone();
        let old = Target::Interface(std::mem::replace(&mut replaced.interface, interface.clone()));
        for path in policy.paths.iter_mut().filter(|path| path.target == old) {
            path.target = Target::Interface(interface.clone());
        }
    }
    policy
}

async fn end(control: &Control, state: &ClusterState, trial: &PolicyTrial, unanswered: &[String]) {
    let rollback = (!unanswered.is_empty()).then(|| {
        let policy = with_successors(fallback_with_replacements(trial, state), state);
        Box::new(PolicyRollback { policy, why: name_list(unanswered.iter().map(String::as_str), NAMED) })
    });

    let operation = Operation::EndPolicyTrial { judged: state.policy_version, rollback };
    let answer = control.operate(format!("policy-trial-{}", trial.began.0), BY.to_owned(), operation).await;
    let error = match answer.map(|answer| answer.applied) {
        Ok(Applied::Refused(refusal)) => refusal.to_string(),
        Err(error) => error.to_string(),
        Ok(_) => return,
    };
    tracing::warn!(error, "the trial of the policy could not be ended; trying again");
    tokio::time::sleep(RETRY_AFTER).await;
}
