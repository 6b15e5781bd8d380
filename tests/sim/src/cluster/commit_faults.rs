//! Lets processes stand still, and injects faults between the commit of an entry and the leader's next step.

use super::net::{Halt, Net};
use super::notify::{Notifier, Subscription};
use super::planted::{Port, port};
use super::trace::{Proposed, Trace};
use arbiter_control::RaftConsensus;
use arbiter_control::consensus::{Consensus, ProposeError, View};
use arbiter_core::command::{Action, Applied, Command, EntryId, Operation, Proposal};
use arbiter_core::ids::{InstanceId, LogIndex, NodeId};
use arbiter_core::state::ClusterState;
use async_trait::async_trait;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// A task that does not run while its node is frozen.
pub struct Freezable {
    node: NodeId,
    net: Net,
    halt: Halt,
    running: Pin<Box<dyn Future<Output = ()> + Send>>,
    thaw: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl Freezable {
    pub fn new(node: NodeId, net: Net, running: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { node, net, halt: Net::frozen_until, running: Box::pin(running), thaw: None }
    }

    /// It can also hang by itself.
    pub fn control_loop(node: NodeId, net: Net, running: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { halt: Net::loop_stands_until, ..Self::new(node, net, running) }
    }
}

impl Future for Freezable {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if (self.halt)(&self.net, self.node).is_some() {
            let (net, node, halt) = (self.net.clone(), self.node, self.halt);
            let thaw = self.thaw.insert(Box::pin(async move { net.wait_out(node, halt).await }));
            if thaw.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
        }
        self.thaw = None;
        self.running.as_mut().poll(context)
    }
}

/// A fault at the next commit of intents, or of the beginning of an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitFault {
    /// The process stands still for this many milliseconds right after the commit, before it learns of it.
    AfterCommit(u64),
    /// The process is killed right after the commit.
    CrashAfterCommit,
    /// The process learns of the commit this many milliseconds late. Everything else goes on.
    LateAnswer(u64),
    /// The process never learns of the commit.
    AnswerLost,
    /// A new leader never learns that its epoch has begun.
    EpochAnswerLost,
}

/// The fault that is set, and notifications about commits. Clones share them.
#[derive(Clone)]
pub struct CommitFaults {
    fault: Arc<Mutex<Option<CommitFault>>>,
    crash: Notifier,
    accepted: Notifier,
    stopping: Notifier,
    trace: Trace,
}

impl CommitFaults {
    pub fn new(trace: Trace) -> Self {
        Self {
            fault: Arc::default(),
            crash: Notifier::new(),
            accepted: Notifier::new(),
            stopping: Notifier::new(),
            trace,
        }
    }

    /// Sets the fault for the next matching commit, on any node. `None` removes it.
    pub fn set(&self, fault: Option<CommitFault>) {
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = fault;
    }

    pub fn is_set(&self) -> bool {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Takes the fault, if it is for this kind of entry: the beginning of an epoch (`begins`), or intents.
    fn take(&self, begins: bool) -> Option<CommitFault> {
        let mut fault = self.fault.lock().unwrap_or_else(PoisonError::into_inner);
        fault.take_if(|fault| begins == (*fault == CommitFault::EpochAnswerLost))
    }

    /// Notifies about processes that must be killed.
    pub fn crashes(&self) -> Subscription {
        self.crash.subscribe()
    }

    /// Notifies about nodes whose intents were committed.
    pub fn accepted(&self) -> Subscription {
        self.accepted.subscribe()
    }

    /// Notifies about nodes whose intent to stop a gateway was committed.
    pub fn stopping(&self) -> Subscription {
        self.stopping.subscribe()
    }
}

/// The real `RaftConsensus`, with faults at commits.
#[derive(Clone)]
pub struct FaultyConsensus {
    node: NodeId,
    real: Arc<RaftConsensus>,
    faults: CommitFaults,
    net: Net,
}

impl FaultyConsensus {
    pub fn new(node: NodeId, real: Arc<RaftConsensus>, faults: CommitFaults, net: Net) -> Self {
        Self { node, real, faults, net }
    }
}

impl FaultyConsensus {
    /// Records the time of the proposal, because limits on stops and cooldowns count from it.
    fn record_proposal(&self, command: &Command) {
        let state = self.real.state().borrow().clone();
        let at_ms = self.faults.trace.now_ms();
        let is_new = |instance: &&InstanceId| state.policy.machine_of_instance(instance).is_none();
        self.faults.trace.with(|record| match command {
            Command::Intents(batch) => {
                for intent in &batch.intents {
                    let policy = Arc::clone(&state.policy);
                    let gateways = policy.gateways.iter().map(|gateway| gateway.id.clone());
                    let about_to_stop = gateways.filter(|id| state.is_about_to_stop(id)).collect();
                    let restarting = state.slot.as_ref().map(|slot| slot.instance.clone());
                    let gateways = policy.gateways.iter().map(|gateway| gateway.id.clone());
                    let revoked = gateways.filter(|id| state.is_revoked(id)).collect();
                    let proposed =
                        Proposed { at_ms, by: self.node, policy, about_to_stop, restarting, revoked };
                    record.proposed.insert(intent.id, proposed);
                }
            }
            Command::CloseSlot { .. } => {
                record.closing.extend(state.slot.as_ref().map(|slot| (at_ms, slot.instance.clone())));
            }
            Command::Operator { operation: Operation::ReplaceGateway { instance, .. }, .. } => {
                for instance in [instance].into_iter().filter(is_new) {
                    record.installed.entry(instance.clone()).or_insert(at_ms);
                }
            }
            Command::Operator { operation: Operation::ApplyPolicy { policy, .. }, .. } => {
                for instance in policy.machines().map(|machine| &machine.instance).filter(is_new) {
                    record.installed.entry(instance.clone()).or_insert(at_ms);
                }
            }
            _ => {}
        });
    }

    /// Lets log time follow the leader's wall clock: [`Port::WallClockCounts`].
    fn stamp_by_wall_clock(&self, proposal: &mut Proposal) {
        let stamp = match &mut proposal.command {
            Command::Intents(batch) => &mut batch.stamp,
            Command::Outcomes { stamp, .. }
            | Command::Settle { stamp, .. }
            | Command::Adopt { stamp, .. }
            | Command::Follow { stamp, .. }
            | Command::CloseSlot { stamp, .. }
            | Command::Note { stamp, .. }
            | Command::Records { stamp, .. }
            | Command::Incidents { stamp, .. }
            | Command::Tick { stamp }
            | Command::RaiseRules { stamp, .. }
            | Command::Operator { stamp, .. } => stamp,
            _ => return,
        };
        let state = self.real.state().borrow().clone();
        let first = state.history.front().map_or(proposal.wall_ms, |entry| entry.wall_ms);
        let by_wall_ms = proposal.wall_ms.since_ms(first).saturating_sub(state.tenure.began.0);
        stamp.elapsed_ms = stamp.elapsed_ms.max(by_wall_ms);
    }

    /// Proposes an entry, and applies the fault that is set for it.
    async fn commit(&self, proposal: Proposal, timeout_ms: u64) -> Result<(EntryId, Applied), ProposeError> {
        let intends = matches!(proposal.command, Command::Intents(_));
        let begins = matches!(proposal.command, Command::BeginEpoch { .. });
        let mut stops = false;
        if let Command::Intents(batch) = &proposal.command {
            stops = batch.intents.iter().any(|intent| matches!(intent.action, Action::Stop { .. }));
        }
        self.record_proposal(&proposal.command);
        let answer = self.real.propose(proposal, timeout_ms).await;
        let fault = if answer.is_ok() && (intends || begins) { self.faults.take(begins) } else { None };
        if answer.is_ok() && intends {
            self.faults.accepted.notify(self.node);
            if stops {
                self.faults.stopping.notify(self.node);
            }
        }
        match fault {
            Some(CommitFault::AfterCommit(ms)) => {
                self.faults.trace.landed("pause-before-dispatch");
                self.faults
                    .trace
                    .say(format!("node {} stands still for {ms} ms before it dispatches", self.node));
                self.net.freeze(self.node, Instant::now() + Duration::from_millis(ms));
            }
            Some(CommitFault::CrashAfterCommit) => {
                self.faults.trace.landed("crash-before-dispatch");
                self.faults.crash.notify(self.node);
                // The process is killed, so nothing gets the answer.
                return std::future::pending().await;
            }
            Some(CommitFault::LateAnswer(ms)) => tokio::time::sleep(Duration::from_millis(ms)).await,
            Some(lost @ (CommitFault::AnswerLost | CommitFault::EpochAnswerLost)) => {
                if lost == CommitFault::EpochAnswerLost {
                    self.faults.trace.landed("epoch-answer-lost");
                }
                tokio::time::sleep(Duration::from_millis(timeout_ms)).await;
                return Err(ProposeError::Unknown(timeout_ms));
            }
            None => {}
        }
        // This also happens while the process stands still: its control loop finds the answer when it continues. Waiting here would let the
        // loop's own timeout end first, although that stands still too.
        answer
    }
}

#[async_trait]
impl Consensus for FaultyConsensus {
    async fn propose(
        &self,
        mut proposal: Proposal,
        timeout_ms: u64,
    ) -> Result<(EntryId, Applied), ProposeError> {
        if port(Port::WallClockCounts) {
            self.stamp_by_wall_clock(&mut proposal);
        }
        match &proposal.command {
            // The loop sends the calls at once, and the commit follows later.
            Command::Intents(batch) if port(Port::AcceptsBeforeCommit) => {
                let accepted = batch.intents.iter().map(|intent| (intent.id, Ok(()))).collect();
                let entry = EntryId { index: LogIndex(0), term: self.real.view().term, node: self.node };
                let me = self.clone();
                tokio::spawn(async move { drop(me.commit(proposal, timeout_ms).await) });
                Ok((entry, Applied::Intents(accepted)))
            }
            _ => self.commit(proposal, timeout_ms).await,
        }
    }

    fn state(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.real.state()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.real.changes()
    }

    fn view(&self) -> View {
        self.real.view()
    }

    fn campaign(&self) {
        self.faults.trace.say(format!("node {} calls an election", self.node));
        self.real.campaign();
    }

    async fn hand_over(&self, to: NodeId) -> Result<(), String> {
        self.real.hand_over(to).await
    }
}
