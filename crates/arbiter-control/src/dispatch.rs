//! One call to the provider: prepared with its intent, checked just before it is sent, and limited in time.

use crate::planted;
use crate::ports::Ports;
use crate::ports::provider::{Call, Mutation, Provider};
use arbiter_core::command::{Action, Intent, NotSentCause, Outcome};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{GatewayId, LogIndex, NodeId};
use arbiter_core::policy::{AddressId, Policy, Resource, Role};
use arbiter_core::state::ClusterState;
use arbiter_core::time::{MonoMs, UnixMs};
use arbiter_core::verdict;
use futures::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

/// The wall clock may run ahead of BOOTTIME by this much since the proposal. If it is further ahead, the hypervisor stopped this host in
/// between.
const WALL_AHEAD_MS: u64 = 50;

/// Everything that the call of one intent needs, as it was when the intent was proposed.
#[derive(Debug)]
pub(crate) struct PreparedCall {
    pub call: Call,
    pub action: Action,
    window_ms: u64,
    timeout_ms: u64,
}

/// The time just before the proposal, by both clocks. The dispatch window begins here.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProposedAt {
    pub mono: MonoMs,
    pub wall: UnixMs,
}

impl PreparedCall {
    /// The call gets all its values from the policy that it was planned under. `apply` accepts the intent under that policy only, and
    /// calculates W from its times. Returns `None` if the state has no cluster or the policy has no such route.
    pub fn new(state: &ClusterState, intent: &Intent, evidence: &Evidence) -> Option<Self> {
        let timing = &state.policy.timing;
        Some(Self {
            call: Call {
                cluster: state.cluster_id.clone()?,
                intent: intent.id,
                // Set when the intent is accepted.
                entry: LogIndex(0),
                mutation: mutation(&state.policy, &intent.action, evidence)?,
                role: role_for(&state.policy, &intent.action).cloned(),
            },
            action: intent.action.clone(),
            window_ms: timing.dispatch_window_ms,
            timeout_ms: timing.call_timeout_ms,
        })
    }

    /// Sends the call, unless it is too late. This check is the last step before the provider gets the call. Returns when the call was
    /// sent, and its outcome.
    pub async fn send(&self, ports: &Ports, me: NodeId, at: ProposedAt) -> (Option<MonoMs>, Outcome) {
        // The wall clock is read last here, and first before the proposal. So a stop of the host between the two readings shows.
        let now = ports.clock.now();
        let wall_now = ports.clock.wall_ms();
        if let Err(reason) = in_time(at.mono, at.wall, now, wall_now, self.window_ms) {
            return (None, Outcome::not_sent(NotSentCause::Late, reason));
        }
        planted::checked(me).await;
        (Some(now), self.ended_in_time(&*ports.provider).await)
    }

    /// The call ends at its timeout, whatever the provider does. A provider that exceeds the timeout or panics has given no answer. Its
    /// task is dropped, so that nothing is sent after the outcome is recorded.
    async fn ended_in_time(&self, provider: &dyn Provider) -> Outcome {
        let sent = AssertUnwindSafe(provider.mutate(&self.call, self.timeout_ms)).catch_unwind();
        match tokio::time::timeout(Duration::from_millis(self.timeout_ms), sent).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_panic)) => Outcome::NoAnswer { message: "the provider's code panicked".to_owned() },
            Err(_) => Outcome::NoAnswer { message: format!("none within {} ms", self.timeout_ms) },
        }
    }
}

/// The role for an action in another account.
pub(crate) fn role_for<'a>(policy: &'a Policy, action: &Action) -> Option<&'a Role> {
    match action {
        Action::SetRoute { route, .. } => policy.route(route)?.role.as_ref(),
        Action::Stop { instance, .. } | Action::Start { instance, .. } => {
            policy.gateway_of_instance(instance)?.role.as_ref()
        }
    }
}

/// The change that the provider is asked to make. `None` if the policy has no such route.
fn mutation(policy: &Policy, action: &Action, evidence: &Evidence) -> Option<Mutation> {
    Some(match action {
        Action::SetRoute { route, path, after, .. } => {
            let (route, target) = (policy.route(route)?, after.clone());
            match route.resource.clone() {
                Resource::VpcRoute { table, destination }
                | Resource::KernelRoute { table, destination, .. } => {
                    Mutation::SetRoute { route: route.id.clone(), table, destination, target }
                }
                Resource::Address { id, .. } => Mutation::SetAddress {
                    address: AddressId::of(&id),
                    target,
                    arrives_at: route.arrives_at(path),
                },
            }
        }
        Action::Stop { gateway, instance, force } => Mutation::Stop {
            instance: instance.clone(),
            force: *force,
            skip_os_shutdown: is_unseen(policy, gateway, evidence),
        },
        Action::Start { instance, .. } => Mutation::Start { instance: instance.clone() },
    })
}

/// Whether no node can see the gateway. Usually its kernel has crashed, and EC2 would wait minutes for its operating system to shut down.
fn is_unseen(policy: &Policy, gateway: &GatewayId, evidence: &Evidence) -> bool {
    policy.machine(gateway).is_some_and(|gateway| !verdict::can_be_seen(policy, evidence, gateway))
}

/// Whether a call may still be sent: the dispatch window must be open, and the hypervisor must not have stopped this host since the
/// proposal.
fn in_time(at: MonoMs, wall: UnixMs, now: MonoMs, wall_now: UnixMs, window_ms: u64) -> Result<(), String> {
    let elapsed_ms = now.since_ms(at);
    if elapsed_ms > window_ms {
        return Err(format!("{elapsed_ms} ms since the proposal: the window of {window_ms} ms is over"));
    }
    let ahead_ms = wall_now.since_ms(wall).saturating_sub(elapsed_ms);
    if ahead_ms > WALL_AHEAD_MS {
        return Err(format!(
            "the wall clock ran ahead by {ahead_ms} ms since the proposal: this host was stopped"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::rules::proves;

    #[test]
    fn a_call_is_in_time_up_to_the_end_of_the_window() {
        proves("dispatch.within-window");
        let check =
            |now, wall_now| in_time(MonoMs(1_000), UnixMs(50_000), MonoMs(now), UnixMs(wall_now), 500);
        assert_eq!(check(1_500, 50_500), Ok(()));
        assert!(check(1_501, 50_501).is_err());
    }

    #[test]
    fn a_wall_clock_that_ran_ahead_means_that_the_host_was_stopped() {
        proves("dispatch.wall-clock-ahead");
        let check =
            |now, wall_now| in_time(MonoMs(1_000), UnixMs(50_000), MonoMs(now), UnixMs(wall_now), 500);
        assert_eq!(check(1_100, 50_150), Ok(()));
        assert!(check(1_100, 50_151).is_err());
        // A wall clock that was set back proves nothing.
        assert_eq!(check(1_100, 10_000), Ok(()));
    }
}
