//! The move of an address, until its tunnel has opened.
//!
//! No probe can test the standby, so each move of an address is a try, and interrupts the traffic. A try that fails is rolled back. A
//! planned move then leaves a [hold-down](super::hold_down). A failover leaves none, because the peer may be dead: it is repeated.

use super::hold_down::Input;
use super::{Assignment, ClusterState, Tries};
use crate::command::{Applied, Cause, Operation, Refusal, TrialResult};
use crate::ids::{GatewayId, LogIndex, NodeId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Address, Policy, Route};
use crate::time::{LogMs, UnixMs};
use std::sync::Arc;

impl Assignment {
    /// How long after its last call an address stays, although its probes have had no answer since it left a path that failed. A try is
    /// rolled back after `opens_within`. The next try waits as long as all tries have lasted so far.
    pub fn rests_for_ms(&self, address: &Address) -> u64 {
        let since = self.tries.unproved_since.filter(|_| self.cause.is_some_and(Cause::is_failure));
        match since.filter(|_| !planted(Bug::AddressRetriesAtOnce)) {
            None => 0,
            Some(_) if self.tries.on_trial => address.opens_within_ms,
            Some(since) => address.retry_wait_ms(self.since.since_ms(since)),
        }
    }

    /// Whether an operator has asked for the move that is on trial. Then the traffic flowed before it.
    pub fn tries_a_plan(&self) -> bool {
        self.tries.on_trial && self.cause.is_some_and(Cause::is_asked_for)
    }

    /// Whether a move for this cause ends a planned one whose tunnel has not opened, and no trial will record that.
    pub(super) fn plan_fails_by(&self, cause: Cause) -> bool {
        self.tries_a_plan() && cause.is_failure() && self.open_trial().is_none()
    }

    /// The tries of an address that leaves this assignment now.
    pub(super) fn tries_after_move(&self, cause: Cause, now: LogMs) -> Tries {
        Tries {
            unproved_since: self.tries.unproved_since.or(Some(now)),
            // A planned move is always a try, also if the move before it has not proved itself.
            on_trial: cause.is_asked_for() || !self.tries.on_trial,
            ..self.tries.clone()
        }
    }
}

impl ClusterState {
    /// The address carries traffic where the entry `index` has put it.
    pub(super) fn apply_proved(
        &mut self,
        wall_ms: UnixMs,
        address: &RouteId,
        index: LogIndex,
    ) -> Result<Applied, Refusal> {
        let assignment = self.assignments.get_mut(address).filter(|assignment| assignment.index == index);
        let assignment = assignment.ok_or_else(|| Refusal::Other(format!("{address} has moved since")))?;
        assignment.tries = Tries::default();

        let path = assignment.path.clone();
        let trial = assignment.trial.as_ref().filter(|trial| trial.to == path);
        let is_verified = trial.is_some_and(|trial| trial.result == Some(TrialResult::Verified));
        self.hold(&path, Input::Cleared { since: self.log_now() });
        self.note_proof(wall_ms, path, is_verified);
        Ok(Applied::Accepted)
    }

    /// An operator's command that asks for the move of an address allows another try.
    pub(super) fn allow_tries(&mut self, operation: &Operation) {
        self.allow_tries_where(|policy, address, assignment| {
            asks_to_move(policy, operation, address, assignment)
        });
    }

    /// So does the announced end of the node that has the address: the traffic will stop there anyway.
    pub(super) fn allow_tries_from(&mut self, node: NodeId) {
        self.allow_tries_where(|policy, _, assignment| is_on_node(policy, assignment, node));
    }

    fn allow_tries_where(&mut self, is_meant: impl Fn(&Policy, &Route, &Assignment) -> bool) {
        for (address, _) in Arc::clone(&self.policy).addresses() {
            let Some(assignment) = self.assignments.get_mut(&address.id) else { continue };
            if !is_meant(&self.policy, address, assignment) {
                continue;
            }
            let tries = &mut assignment.tries;
            tries.unproved_since.take_if(|_| !tries.on_trial);
            address.paths.iter().for_each(|path| self.hold(path, Input::Asked));
        }
    }
}

fn is_on_node(policy: &Policy, assignment: &Assignment, node: NodeId) -> bool {
    let gateway = policy.path(&assignment.path).and_then(|path| policy.gateway(path.gateway.as_ref()?));
    gateway.is_some_and(|gateway| gateway.node == node)
}

fn asks_to_move(policy: &Policy, operation: &Operation, address: &Route, assignment: &Assignment) -> bool {
    let has_it =
        |id: &GatewayId| policy.path(&assignment.path).is_some_and(|it| it.gateway.as_ref() == Some(id));
    match operation {
        Operation::Switchover { route, path, .. } | Operation::Pin { route, path, .. } => {
            *route == address.id && *path != assignment.path
        }
        Operation::Drain { gateway, .. }
        | Operation::DrainFor { gateway, .. }
        | Operation::RestartGateway { gateway, .. } => has_it(gateway),
        Operation::MayGo { node, .. } => is_on_node(policy, assignment, *node),
        Operation::Drill { route } => *route == address.id,
        _ => false,
    }
}
