//! Operators. They send commands to the leader, and what is acknowledged to them is recorded.

use super::sim::Sim;
use arbiter_control::Answer;
use arbiter_core::command::{Applied, Operation, Refusal};
use arbiter_core::ids::{NodeId, PolicyVersion};
use arbiter_core::policy::Policy;
use std::time::Duration;

/// How long an operator waits for an answer.
const PATIENCE: Duration = Duration::from_secs(5);

/// How often an operator repeats a command, each time with a new request id.
const TRIES: usize = 20;

impl Sim {
    /// Sends a command once. `None` if there is no answer: then it is unknown whether the command took effect.
    pub async fn ask(&self, operation: Operation) -> Option<Answer> {
        let leader = self.leader()?;
        let control = self.net.control(leader)?;
        let number = self.trace.with(|record| record.lines.len());
        let what = match &operation {
            Operation::ApplyPolicy { version, .. } => format!("policy {version}"),
            Operation::EditPolicy(new) => format!("policy {}, on trial for {:?}", new.version, new.on_trial),
            other => format!("{other:?}"),
        };
        let request = format!("request-{number}");
        self.trace.say(format!("an operator asks node {leader}: {what}"));
        if arbiter_maintenance::is_judged(&operation) {
            let snapshot = tokio::time::timeout(PATIENCE, control.snapshot()).await.ok()?.ok()?;
            if let Some(refusal) = arbiter_maintenance::objection(&snapshot, &operation) {
                self.trace.say(format!("node {leader} objects: {refusal}"));
                return Some(Answer {
                    entry: None,
                    applied: Applied::Refused(refusal),
                    quiet: false,
                    start_to_come: None,
                });
            }
        }
        // This may end the pause of another operator.
        let resumes = operation == Operation::Resume;
        if resumes {
            self.end_quiet();
        }
        self.trace.with(|record| {
            record.open_resumes += u64::from(resumes);
            record.commands += 1;
            record.forced_restart |= matches!(operation, Operation::RestartGateway { force: true, .. });
        });
        let asked = control.operate(request, "somebody".to_owned(), operation);
        let answer = tokio::time::timeout(PATIENCE, asked).await;
        self.trace.with(|record| record.open_resumes -= u64::from(resumes));

        let answer = answer.ok()?.ok()?;
        self.trace.say(format!("the answer to {what} is {:?}, quiet: {}", answer.applied, answer.quiet));
        if let (Applied::Accepted, Some(entry)) = (&answer.applied, answer.entry) {
            let told = super::trace::Acknowledged { index: entry.index.0, what };
            self.trace.with(|record| record.acknowledged.push(told));
        }
        Some(answer)
    }

    /// Repeats a command until there is an answer, at most `TRIES` times.
    pub async fn retry(&self, operation: Operation) -> Option<Answer> {
        for _ in 0..TRIES {
            let answer = self.ask(operation.clone()).await;
            // The answer came from a leader that has lost the leadership. The new one has not refused the command.
            let overtaken = |answer: &Answer| {
                matches!(answer.applied, Applied::Refused(Refusal::StaleEpoch { .. } | Refusal::ForeignEntry))
            };
            if let Some(answer) = answer.filter(|answer| !overtaken(answer)) {
                return Some(answer);
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        None
    }

    /// Applies this policy under the next free version. Returns whether it is in force.
    pub async fn apply_policy(&self, policy: &Policy) -> bool {
        for _ in 0..TRIES {
            if let Some(state) = self.leader().and_then(|leader| self.state(leader)) {
                if *state.policy == *policy {
                    return true;
                }
                let version = PolicyVersion(state.policy_version.0 + 1);
                self.ask(Operation::ApplyPolicy { version, policy: Box::new(policy.clone()) }).await;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        false
    }

    /// Reports the gateway's new instance or interface to the cluster. Returns whether the policy has it.
    pub async fn report_replacement(&self, node: NodeId) -> bool {
        for _ in 0..TRIES {
            let state = self.leader().and_then(|leader| self.state(leader));
            let known = state.as_ref().and_then(|state| state.policy.gateway_of_node(node));
            let (Some(known), Some(now)) = (known, self.gateway(node)) else { return false };
            if (&known.instance, &known.interface) == (&now.instance, &now.interface) {
                return true;
            }
            let (gateway, instance, interface) = (known.id.clone(), now.instance, now.interface);
            self.ask(Operation::ReplaceGateway { gateway, instance, interface }).await;
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        false
    }

    /// Pauses the cluster, and repeats the command until the pause is reported quiet. Returns whether it was.
    pub async fn pause_until_quiet(&self) -> bool {
        for _ in 0..TRIES {
            let resumed = self.trace.with(|record| record.resumes - record.open_resumes);
            let pause = Operation::Pause { reason: "work on the tables".to_owned(), for_ms: None };
            if let Some(answer) = self.ask(pause).await
                && answer.applied == Applied::Accepted
                && answer.quiet
            {
                let now_ms = self.trace.now_ms();
                self.trace.with(|record| {
                    // If a request to resume was under way at any time before this answer, calls may be permitted again.
                    if record.resumes == resumed {
                        record.open_quiet = record.open_quiet.or(Some(now_ms));
                    }
                });
                return true;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        false
    }

    pub async fn resume(&self) {
        self.retry(Operation::Resume).await;
    }

    /// Ends the quiet time. Calls may take effect again.
    pub fn end_quiet(&self) {
        let until_ms = self.trace.now_ms();
        self.trace.with(|record| {
            record.resumes += 1;
            if let Some(from_ms) = record.open_quiet.take() {
                record.quiet.push(arbiter_guarantees::Quiet { from_ms, until_ms });
            }
        });
    }

    /// Admits a node with a new disk. Returns whether that is committed. Repeats the request if there is no answer.
    pub async fn readmit(&self, node: NodeId) -> bool {
        for _ in 0..TRIES {
            let raft = self.leader().filter(|leader| *leader != node).and_then(|leader| self.raft(leader));
            if let Some(raft) = raft
                && raft.replace_disk(node, "somebody").await.is_ok()
            {
                self.trace.say(format!("node {node} may come back with another disk"));
                self.net.admitted(node);
                return true;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        false
    }
}
