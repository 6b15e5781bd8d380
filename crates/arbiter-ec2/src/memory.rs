//! What earlier reads have shown of the gateways, for the parts that the newest read could not show.
//!
//! An Auto Scaling group or an Elastic IP hardly ever changes, so it counts as last read. A failed status check or a
//! detached interface counts only for a while: then nothing is claimed any more.

use arbiter_control::provider::InstanceSeen;
use arbiter_core::ids::InstanceId;
use arbiter_core::policy::{Gateway, Policy};
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;

/// The parts that a read has shown of one gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shown {
    /// By `DescribeInstances`.
    pub instance: bool,
    /// By `DescribeInstanceStatus`.
    pub checks: bool,
    /// By `DescribeNetworkInterfaces`.
    pub interface: bool,
}

#[derive(Debug, Clone)]
struct Known {
    seen: InstanceSeen,
    /// When each part was last read.
    instance: Option<MonoMs>,
    checks: Option<MonoMs>,
    interface: Option<MonoMs>,
}

/// The gateways of the newest policy that was read.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    gateways: BTreeMap<(InstanceId, String), Known>,
}

fn key(gateway: &Gateway) -> (InstanceId, String) {
    (gateway.instance.clone(), gateway.interface.clone())
}

impl Memory {
    /// Forgets all machines that this policy does not have.
    pub fn keep(&mut self, policy: &Policy) {
        self.gateways.retain(|known, _| policy.machines().any(|machine| key(machine) == *known));
    }

    /// Completes what a read at `now` has shown of a gateway with what is known from earlier reads. What can change at any
    /// time counts for `fresh_ms`.
    pub fn complete(
        &mut self,
        gateway: &Gateway,
        mut seen: InstanceSeen,
        shown: Shown,
        now: MonoMs,
        fresh_ms: u64,
    ) -> InstanceSeen {
        let old = self.gateways.remove(&key(gateway));
        let fresh =
            |at: Option<MonoMs>| old.as_ref().filter(|_| at.is_some_and(|at| now.since_ms(at) <= fresh_ms));
        let [instance, checks, interface] =
            old.as_ref().map_or([None; 3], |old| [old.instance, old.checks, old.interface]);
        let any = old.as_ref().map(|old| &old.seen);
        if !shown.instance {
            seen.auto_scaling_group = any.and_then(|old| old.auto_scaling_group.clone());
            seen.unstoppable = any.and_then(|old| old.unstoppable.clone());
            seen.is_spot = any.is_some_and(|old| old.is_spot);
            seen.spot_request = any.and_then(|old| old.spot_request.clone());
            let same = any.filter(|old| old.state == seen.state);
            seen.state_reason = same.and_then(|old| old.state_reason.clone());
        }
        if !shown.checks {
            seen.event = any.and_then(|old| old.event.clone());
            let fresh = fresh(checks);
            seen.impaired = fresh.is_some_and(|old| old.seen.impaired);
            seen.initializing = fresh.is_some_and(|old| old.seen.initializing);
        }
        if !shown.interface {
            seen.interface_address = any.and_then(|old| old.interface_address);
            seen.interface_is_temporary = any.is_some_and(|old| old.interface_is_temporary);
            let fresh = fresh(interface);
            seen.interface_attached = fresh.is_none_or(|old| old.seen.interface_attached);
            seen.source_dest_check = fresh.is_some_and(|old| old.seen.source_dest_check);
        }
        // The instance may have a second interface with an address that a stop would change.
        if !shown.interface || !shown.instance {
            seen.keeps_address = any.is_none_or(|old| old.keeps_address);
        }
        let at = |shown: bool, before: Option<MonoMs>| if shown { Some(now) } else { before };
        let known = Known {
            seen: seen.clone(),
            instance: at(shown.instance, instance),
            checks: at(shown.checks, checks),
            interface: at(shown.interface, interface),
        };
        self.gateways.insert(key(gateway), known);
        seen
    }

    fn known(&self, instance: &InstanceId) -> Option<&Known> {
        self.gateways.iter().find(|((id, _), _)| id == instance).map(|(_, known)| known)
    }

    /// What the reads have shown of this instance.
    pub fn seen(&self, instance: &InstanceId) -> Option<InstanceSeen> {
        self.known(instance).map(|known| known.seen.clone())
    }

    /// Why it is not known whether this instance would return from a stop as it was. `None` if it is known.
    pub fn doubt(&self, instance: &InstanceId) -> Option<String> {
        let known = self.known(instance)?;
        let unread = match (known.instance, known.interface) {
            (None, _) => "DescribeInstances has not shown yet whether it belongs to an Auto Scaling group",
            (_, None) => "DescribeNetworkInterfaces has not shown yet whether it has an Elastic IP",
            _ => return None,
        };
        Some(unread.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::evidence::{InstanceState, StateReason};
    use arbiter_core::ids::NodeId;

    const ALL: Shown = Shown { instance: true, checks: true, interface: true };
    const FRESH_MS: u64 = 1_000;

    fn gateway() -> Gateway {
        Gateway {
            id: "g".into(),
            node: NodeId(1),
            zone: "a".to_owned(),
            instance: "i-1".into(),
            interface: "eni-1".to_owned(),
            remediate: true,
            role: None,
        }
    }

    /// What an incomplete read shows: nothing but a state.
    fn bare(state: InstanceState) -> InstanceSeen {
        InstanceSeen { interface_attached: false, ..InstanceSeen::sound(state) }
    }

    fn rich() -> InstanceSeen {
        let reason = StateReason { code: "Client.InternalError".to_owned(), message: String::new() };
        InstanceSeen {
            impaired: true,
            source_dest_check: true,
            keeps_address: false,
            auto_scaling_group: Some("fleet".to_owned()),
            state_reason: Some(reason),
            ..bare(InstanceState::Stopped)
        }
    }

    #[test]
    fn what_hardly_changes_counts_as_last_read_and_the_rest_only_for_a_while() {
        let (mut memory, gateway) = (Memory::default(), gateway());
        memory.complete(&gateway, rich(), ALL, MonoMs(0), FRESH_MS);
        let none = Shown { instance: false, checks: false, interface: false };
        let mut at = |state, ms| memory.complete(&gateway, bare(state), none, MonoMs(ms), FRESH_MS);
        assert_eq!(at(InstanceState::Stopped, FRESH_MS), rich());
        let later = at(InstanceState::Running, 60_000);
        let expected = InstanceSeen {
            interface_attached: true,
            keeps_address: false,
            auto_scaling_group: Some("fleet".to_owned()),
            ..bare(InstanceState::Running)
        };
        assert_eq!(later, expected, "an old failure of a check, or of an interface, is no evidence");
    }

    #[test]
    fn a_restart_is_in_doubt_until_each_part_was_read_once() {
        let (mut memory, gateway) = (Memory::default(), gateway());
        let mut doubt = |shown| {
            memory.complete(&gateway, bare(InstanceState::Running), shown, MonoMs(0), FRESH_MS);
            memory.doubt(&gateway.instance)
        };
        assert!(doubt(Shown { instance: false, ..ALL }).unwrap().contains("Auto Scaling"));
        assert!(doubt(Shown { interface: false, ..ALL }).is_none(), "the interface was read before");
        assert_eq!(doubt(Shown { instance: false, ..ALL }), None);
        memory.keep(&Policy::default());
        assert!(memory.gateways.is_empty());
    }
}
