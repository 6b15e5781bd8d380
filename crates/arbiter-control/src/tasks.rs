//! Everything that the control loop does not wait for: proposals, calls, reads, examinations and leadership transfers.
//!
//! The number of tasks is limited: one read of the provider, one write of a tag, one dry run, one preflight check of the cluster and one of this node, one
//! leadership transfer, one proposal for each [`EntryKind`], one proposal for each batch of
//! intents and one call for each open intent (at most 50 in each account), and [`REQUESTS_LIMIT`] proposals for operators.
//!
//! Every task has a time limit and ends with an [`Event`], even if what it waits for never ends. Only this event lets the next proposal of
//! the same kind begin, lowers the number of operators' commands, and answers waiting clients.

use crate::dispatch::{PreparedCall, ProposedAt};
use crate::ports::Ports;
use crate::ports::consensus::ProposeError;
use crate::ports::examiner::PreflightCheck;
use crate::ports::provider::{Observation, ProviderError, ProviderErrorKind, Scope};
use arbiter_core::command::{Action, Applied, Command, EntryId, Outcome, Proposal};
use arbiter_core::health::Alarm;
use arbiter_core::ids::{GatewayId, InstanceId, IntentId, NodeId, Term};
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Policy, Role};
use arbiter_core::time::{MonoMs, UnixMs};
use futures::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::{JoinError, JoinSet};

/// The time limit of a proposal. The entry may still be committed afterwards. The limit is as long as a few elections, and longer than the
/// default dispatch window, so a later answer would be useless.
const PROPOSE_TIMEOUT_MS: u64 = 3_000;

/// Raft ends a proposal at its timeout. If it does not, the loop stops waiting one second later. Otherwise no other proposal of this kind
/// would be made until the process ends.
const PROPOSE_LIMIT: Duration = Duration::from_millis(PROPOSE_TIMEOUT_MS + 1_000);

/// The time limit of a read, a dry run, a leadership transfer, and the preflight check of one node. They have shorter timeouts of their own,
/// and only this limit ends one that hangs. A dry run makes two calls, so the limit is twice the longest timeout of a call.
const LIMIT: Duration = Duration::from_secs(10);

/// EC2 takes ten writes of tags a second. Those that fail at once must not follow each other faster either.
const TAG_WRITES_APART: Duration = Duration::from_millis(100);

/// The maximum number of operators' commands in progress. It is half the number of proposals that Raft accepts at a time.
pub(crate) const REQUESTS_LIMIT: usize = 64;

/// The same on a slow disk. A disk that needs a second for each one has written two before their timeout.
pub(crate) const REQUESTS_ON_SLOW_DISK: usize = 2;

/// The result of an operator's command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// Its entry in the log. `None` if it was not proposed.
    pub entry: Option<EntryId>,
    /// The answer of `apply`.
    pub applied: Applied,
    /// Whether the cluster is quiet: no call that was made before can still take effect.
    pub quiet: bool,
    /// A gateway that the cluster has stopped and will still start.
    pub start_to_come: Option<GatewayId>,
}

/// Why a request has no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// The client should ask the leader.
    #[error("this node does not lead")]
    NotLeader { leader: Option<NodeId> },
    /// The command is not possible now. Nothing was done.
    #[error("{0}")]
    Refused(String),
    /// The command may have taken effect.
    #[error("outcome unknown: {0}")]
    Unknown(String),
    /// The loop is overloaded or has ended.
    #[error("{0}")]
    Unavailable(String),
}

/// Sends the answer to a waiting client.
pub(crate) type Reply<T> = oneshot::Sender<Result<T, AskError>>;

/// Sends an answer to a client, which may no longer wait for it.
pub(crate) fn answer<T>(reply: oneshot::Sender<T>, with: T) {
    if reply.send(with).is_err() {
        tracing::debug!("the client no longer waits for this answer");
    }
}

/// The entries that a leader writes besides intents. Of each kind, only one is in progress at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryKind {
    /// One for each term: a leader that is elected again in another term does not wait for its old proposal.
    BeginEpoch(Term),
    Outcomes,
    Settle,
    Follow,
    CloseSlot,
    Tick,
    RaiseRules,
    Notices,
    Claims,
    /// Adoptions, notes, and all other bookkeeping.
    Records,
}

/// Who needs the answer to a proposal.
#[derive(Debug)]
pub(crate) enum AnswerTo {
    /// The calls of the proposed intents. They wait for the commit.
    Calls(Vec<IntentId>),
    /// The leader, for the next entry of this kind. `number` identifies the proposal.
    Leader {
        kind: EntryKind,
        number: u64,
    },
    Operator(Reply<Answer>),
}

/// The result of a proposal.
pub(crate) type Proposed = Result<(EntryId, Applied), ProposeError>;

/// What the preflight check of a node has found, or why the node was not checked.
pub(crate) type Found = Result<Vec<Alarm>, String>;

/// The result of a task.
#[derive(Debug)]
pub(crate) enum Event {
    Proposed {
        to: AnswerTo,
        at: ProposedAt,
        result: Proposed,
    },
    Called {
        intent: IntentId,
        action: Action,
        /// When the call was sent, if it was.
        sent: Option<MonoMs>,
        outcome: Outcome,
    },
    ProviderRead {
        started: MonoMs,
        /// The policy that the names in the result belong to.
        policy: Arc<Policy>,
        result: Result<Observation, ProviderError>,
    },
    TagWritten(WriteResult),
    DryRunEnded {
        instance: InstanceId,
        /// `None` if there was no answer in time.
        result: Option<Result<(), String>>,
    },
    ClusterExamined {
        found: Vec<(NodeId, Found)>,
    },
    SelfExamined {
        found: Found,
    },
    LeadershipTransferred {
        to: NodeId,
        result: Result<(), String>,
        reply: Option<Reply<()>>,
    },
}

/// The tasks of one loop, and the ports that they use.
pub(crate) struct Tasks {
    pub ports: Ports,
    pub me: NodeId,
    /// The wall clock at the beginning of the loop's step, so before all proposals of this step.
    pub step_wall: UnixMs,
    running: JoinSet<Event>,
}

impl Tasks {
    pub fn new(ports: Ports, me: NodeId) -> Self {
        Self { ports, me, step_wall: UnixMs(0), running: JoinSet::new() }
    }

    /// Waits for the next task to end. Returns `None` if there is none.
    pub async fn next(&mut self) -> Option<Result<Event, JoinError>> {
        self.running.join_next().await
    }

    /// Returns a task that has already ended, if there is one.
    pub fn next_ended(&mut self) -> Option<Result<Event, JoinError>> {
        self.running.try_join_next()
    }

    /// With the box, tokio's code for a task is compiled once, and not for each kind.
    fn start(&mut self, task: impl Future<Output = Event> + Send + 'static) {
        self.running.spawn(task.boxed());
    }

    /// Proposes an entry, once. `at` is a time before the proposal.
    pub fn propose(&mut self, to: AnswerTo, command: Command, at: MonoMs) {
        let at = ProposedAt { mono: at, wall: self.step_wall };
        let wall_ms = self.ports.clock.wall_ms();
        let consensus = Arc::clone(&self.ports.consensus);
        self.start(async move {
            let proposed = consensus.propose(Proposal { wall_ms, command }, PROPOSE_TIMEOUT_MS);
            let limited = tokio::time::timeout(PROPOSE_LIMIT, proposed).await;
            let result = limited.unwrap_or(Err(ProposeError::Unknown(PROPOSE_TIMEOUT_MS)));
            Event::Proposed { to, at, result }
        });
    }

    /// Makes the call of an accepted intent, if it is not too late.
    pub fn call(&mut self, call: PreparedCall, at: ProposedAt) {
        let (ports, me) = (self.ports.clone(), self.me);
        self.start(async move {
            let (sent, outcome) = call.send(&ports, me, at).await;
            Event::Called { intent: call.call.intent, action: call.action, sent, outcome }
        });
    }

    /// Reads everything that the policy names.
    pub fn read_provider(&mut self, policy: Arc<Policy>, started: MonoMs) {
        let provider = Arc::clone(&self.ports.provider);
        self.start(async move {
            let result = match limited(provider.observe(&policy, Scope::All)).await {
                Ok(result) => result,
                Err(without_result) => Err(ProviderError {
                    // Such a node can't act either, and another one should lead.
                    kind: ProviderErrorKind::Unreachable,
                    operation: "observe".to_owned(),
                    code: without_result.code().to_owned(),
                    message: without_result.message("the provider's code"),
                }),
            };
            Event::ProviderRead { started, policy, result }
        });
    }

    pub fn write_owner_tag(&mut self, write: TagWrite) {
        let provider = Arc::clone(&self.ports.provider);
        self.start(async move {
            let (result, ()) =
                tokio::join!(limited(provider.write_owner_tag(&write)), tokio::time::sleep(TAG_WRITES_APART));
            Event::TagWritten(result.unwrap_or(WriteResult::Failed))
        });
    }

    /// Shows by a dry run whether an instance could be stopped and started again.
    pub fn dry_run(&mut self, instance: InstanceId, role: Option<Role>) {
        let provider = Arc::clone(&self.ports.provider);
        self.start(async move {
            let result = match limited(provider.dry_run_restart(&instance, role.as_ref())).await {
                Ok(result) => Some(result),
                Err(NoResult::Panicked) => Some(Err(NoResult::Panicked.message("the provider's code"))),
                Err(NoResult::Late) => None,
            };
            Event::DryRunEnded { instance, result }
        });
    }

    /// Examines this node.
    pub fn examine_self(&mut self, policy: Arc<Policy>) {
        let (examiner, me) = (Arc::clone(&self.ports.examiner), self.me);
        self.start(async move { Event::SelfExamined { found: examine(&*examiner, me, &policy).await } });
    }

    /// Examines one node after the other. `nodes` says for each whether this node hears it. The others are not asked, because that would
    /// only take time.
    pub fn examine_cluster(&mut self, nodes: Vec<(NodeId, bool)>, policy: Arc<Policy>) {
        let examiner = Arc::clone(&self.ports.examiner);
        self.start(async move {
            let mut found = Vec::with_capacity(nodes.len());
            for (node, heard) in nodes {
                let alarms = match heard {
                    true => examine(&*examiner, node, &policy).await,
                    false => Err("it is unreachable".to_owned()),
                };
                found.push((node, alarms));
            }
            Event::ClusterExamined { found }
        });
    }

    pub fn transfer_leadership(&mut self, to: NodeId, reply: Option<Reply<()>>) {
        let consensus = Arc::clone(&self.ports.consensus);
        self.start(async move {
            let transfer = tokio::time::timeout(LIMIT, consensus.hand_over(to)).await;
            let result = transfer.unwrap_or_else(|_| Err(format!("not within {} s", LIMIT.as_secs())));
            Event::LeadershipTransferred { to, result, reply }
        });
    }
}

async fn examine(examiner: &dyn PreflightCheck, node: NodeId, policy: &Policy) -> Found {
    let examination = limited(examiner.examine(node, policy)).await;
    examination.unwrap_or_else(|without_result| Err(without_result.message("the preflight check")))
}

/// Why something that was waited for has no result.
#[derive(Debug, Clone, Copy)]
enum NoResult {
    Late,
    Panicked,
}

impl NoResult {
    const fn code(self) -> &'static str {
        match self {
            Self::Late => "Timeout",
            Self::Panicked => "Internal",
        }
    }

    fn message(self, of: &str) -> String {
        match self {
            Self::Late => format!("no answer within {} s", LIMIT.as_secs()),
            Self::Panicked => format!("{of} panicked: see the log"),
        }
    }
}

/// Waits for at most [`LIMIT`]. A panic must not end the loop, because the next leader would have the same fault.
async fn limited<T>(work: impl Future<Output = T>) -> Result<T, NoResult> {
    match tokio::time::timeout(LIMIT, AssertUnwindSafe(work).catch_unwind()).await {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(_panic)) => Err(NoResult::Panicked),
        Err(_) => Err(NoResult::Late),
    }
}
