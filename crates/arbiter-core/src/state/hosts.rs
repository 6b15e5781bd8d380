//! Which instance holds each disk, and the guards for replacing a disk without an operator.
//!
//! These guards decide whether a disk *should* be replaced. That it is safe does not depend on EC2: as after `member replace`, one entry
//! excludes the old disk, and a majority without it commits the admission of the new one.

use super::{ClusterState, Event, Host};
use crate::command::{Applied, EntryId, HostFact, Refusal};
use crate::ids::{Incarnation, InstanceId, NodeId};
use crate::planted::{Bug, planted};
use crate::time::UnixMs;

/// How many terminated instances of a node are remembered: a year of monthly images. A file or a backup may still name them.
const TERMINATED_KEPT: usize = 12;

type Answer = Result<Applied, Refusal>;

impl ClusterState {
    /// The instance that holds the node's disk, if it is known. A record about another interface does not count.
    pub fn host_of(&self, node: NodeId) -> Option<&Host> {
        let host = self.members.get(&node)?.host.as_ref();
        host.filter(|host| Some(&host.interface) == self.policy.interface_of(node))
    }

    /// The instance whose termination lets the cluster admit a new disk of this node.
    ///
    /// # Errors
    /// Why that needs an operator.
    pub fn replaceable(&self, node: NodeId) -> Result<&Host, &'static str> {
        if !self.policy.replacements.admit {
            return Err("the policy has `admit_replacements = false`");
        }
        self.policy.interface_of(node).ok_or("the policy names no `interface` for this node")?;
        self.host_of(node).ok_or("it is not recorded which instance holds the node's disk")
    }

    /// Whether the node's disk may make way for that of this instance.
    ///
    /// # Errors
    /// Why it may not.
    pub fn may_succeed(&self, node: NodeId, instance: &InstanceId) -> Result<(), String> {
        let host = self.replaceable(node)?;
        if !host.is_terminated() && !planted(Bug::ReplacedUnterminated) {
            return Err(format!(
                "EC2 has not shown {}, which holds the recorded disk, as terminated",
                host.instance
            ));
        }
        if host.terminated.contains(instance) {
            return Err(format!("EC2 still shows the terminated {instance} on {}", host.interface));
        }
        match self
            .remaining()
            .find(|other| self.recorded_disk(*other).is_none() && self.host_of(*other).is_some())
        {
            Some(other) => Err(format!("the new disk of {} comes first", self.policy.node_name(other))),
            None => Ok(()),
        }
    }

    pub(super) fn apply_host(&mut self, node: NodeId, disk: Incarnation, fact: &HostFact) -> Answer {
        self.is_recorded(node, disk)?;
        let known = self.host_of(node).cloned();
        let host = match (fact, known) {
            (HostFact::RunsOn { instance, interface }, known) => {
                let (before, terminated) = known.map(|it| (it.instance, it.terminated)).unzip();
                let terminated = terminated.unwrap_or_default();
                if terminated.contains(instance) {
                    return Err(Refusal::Other(format!("{instance} is terminated")));
                }
                if before.is_some_and(|before| before != *instance) {
                    self.forget_instance(node);
                }
                Host { instance: instance.clone(), interface: interface.clone(), terminated }
            }
            (HostFact::Terminated(instance), Some(mut host))
                if host.instance == *instance && !host.is_terminated() =>
            {
                host.terminated.insert(0, instance.clone());
                host.terminated.truncate(TERMINATED_KEPT);
                host
            }
            (HostFact::Terminated(instance), _) => {
                return Err(Refusal::Other(format!("{instance} does not hold the disk of node {node}")));
            }
        };
        self.members.entry(node).or_default().host = Some(host);
        Ok(Applied::Accepted)
    }

    pub(super) fn apply_instance_replaced(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        node: NodeId,
        disk: Incarnation,
        instance: &InstanceId,
    ) -> Answer {
        self.is_recorded(node, disk)?;
        self.may_succeed(node, instance).map_err(Refusal::Other)?;
        let member = self.members.entry(node).or_default();
        member.incarnation = None;
        let old = member.host.as_mut().map(|host| std::mem::replace(&mut host.instance, instance.clone()));
        self.forget_instance(node);
        let (old, new) = (old.unwrap_or_default(), instance.clone());
        self.remember(at, wall_ms, Event::InstanceReplaced { node, old, new });
        Ok(Applied::Accepted)
    }

    fn is_recorded(&self, node: NodeId, disk: Incarnation) -> Result<(), Refusal> {
        if self.recorded_disk(node) == Some(disk) { Ok(()) } else { Err(Refusal::OtherIncarnation { node }) }
    }

    /// The new instance is not about to go, and nothing is known of its paths.
    pub(super) fn forget_instance(&mut self, node: NodeId) {
        self.end_leaving(node);
        let Some(gateway) = self.policy.gateway_of_node(node) else { return };
        for path in self.policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(&gateway.id)) {
            self.proved.remove(&path.id);
            self.hold_downs.remove(&path.id);
        }
    }
}
