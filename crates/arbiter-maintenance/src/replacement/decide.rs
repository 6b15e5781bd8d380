//! What follows from one look at a node's interface and address.

use arbiter_core::command::{HostFact, Operation, Record};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{Incarnation, InstanceId, NodeId};
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_raft::ShownDisk;
use std::collections::BTreeMap;

/// What EC2 has said, and what has answered at the node's address after that.
#[derive(Debug, Clone, Default)]
pub(super) struct Look {
    pub interface: String,
    pub attached: Option<InstanceId>,
    /// An instance that is missing here proves nothing: EC2 may not show a new one yet.
    pub states: BTreeMap<InstanceId, InstanceState>,
    pub disk: Option<ShownDisk>,
}

impl Look {
    fn running(&self) -> Option<&InstanceId> {
        self.attached.as_ref().filter(|it| self.states.get(*it) == Some(&InstanceState::Running))
    }

    fn shows_terminated(&self, instance: &InstanceId) -> bool {
        self.states.get(instance) == Some(&InstanceState::Terminated)
    }
}

/// News about the instance of the recorded disk.
pub(super) fn host(state: &ClusterState, node: NodeId, look: &Look) -> Option<Record> {
    let disk = state.recorded_disk(node)?;
    state.policy.interface_of(node)?;
    let known = state.host_of(node);
    let fact = match known.filter(|it| !it.is_terminated() && look.shows_terminated(&it.instance)) {
        Some(ended) => HostFact::Terminated(ended.instance.clone()),
        None => {
            let is_new = |it: &&InstanceId| {
                known.is_none_or(|known| known.instance != **it && !known.terminated.contains(it))
            };
            let instance =
                look.running().filter(is_new).filter(|_| look.disk == Some(ShownDisk::Member(disk)))?;
            HostFact::RunsOn { instance: instance.clone(), interface: look.interface.clone() }
        }
    };
    Some(Record::Host { node, disk, fact })
}

/// The recorded disk, and the instance whose disk replaces it. `None` unless another disk answers.
///
/// # Errors
/// Why that disk is not admitted.
pub(super) fn successor(
    state: &ClusterState,
    node: NodeId,
    look: &Look,
) -> Result<Option<(Incarnation, InstanceId)>, String> {
    let (Some(recorded), Some(shown)) = (state.recorded_disk(node), look.disk) else { return Ok(None) };
    match shown {
        ShownDisk::Member(disk) if disk == recorded => Ok(None),
        // Such as a volume that has outlived an earlier instance, or an image that was made of a running node.
        ShownDisk::Member(_) | ShownDisk::Excluded => {
            Err("its data directory is an old one, or a copy: move that away, and start with an empty one"
                .to_owned())
        }
        ShownDisk::Empty => {
            state.replaceable(node)?;
            let instance = look
                .running()
                .ok_or_else(|| format!("EC2 shows no running instance on {}", look.interface))?;
            state.may_succeed(node, instance).map(|()| Some((recorded, instance.clone())))
        }
    }
}

/// Gives the node's gateway the instance that has its interface now. `is_followed`: the file names no instance for it.
pub(super) fn gateway(
    state: &ClusterState,
    node: NodeId,
    look: &Look,
    is_followed: bool,
) -> Option<Operation> {
    let gateway = state.policy.gateway_of_node(node)?;
    let has_ended = |it: &InstanceId| {
        look.shows_terminated(it) || state.host_of(node).is_some_and(|host| host.terminated.contains(it))
    };
    let instance = look.attached.clone().filter(|it| *it != gateway.instance && !has_ended(it))?;
    // EC2 forgets an instance that has failed to boot. It never had the disk, so its end is not recorded either.
    let has_disk = state.host_of(node).is_some_and(|host| host.instance == instance);
    let is_forgotten = has_disk && look.running().is_some() && !look.states.contains_key(&gateway.instance);
    let is_open = is_followed
        || !gateway.has_instance()
        || state.policy.replacements.admit && (has_ended(&gateway.instance) || is_forgotten);
    (is_open && gateway.interface == look.interface).then(|| Operation::ReplaceGateway {
        gateway: gateway.id.clone(),
        instance,
        interface: gateway.interface.clone(),
    })
}

/// Gives a restartable witness the instance on which its node answers. A stranger that has only taken over its address is never named.
pub(super) fn witness(state: &ClusterState, node: NodeId, look: &Look) -> Option<Operation> {
    let witness = state.policy.restartable_witness(node)?;
    let instance = look.running()?;

    let answers = look.disk == Some(ShownDisk::Member(state.recorded_disk(node)?));
    let has_ended = state.host_of(node).is_some_and(|host| host.terminated.contains(instance));
    (answers && !has_ended && *instance != witness.instance).then(|| Operation::ReplaceGateway {
        gateway: witness.id.clone(),
        instance: instance.clone(),
        interface: look.interface.clone(),
    })
}

/// An old file or a backup may name an instance that has been replaced since. Its gateway would count as dead.
#[must_use]
pub fn with_successors(mut policy: Policy, state: &ClusterState) -> Policy {
    for gateway in &mut policy.gateways {
        let host = state.host_of(gateway.node).filter(|host| host.interface == gateway.interface);
        if let Some(host) = host.filter(|host| host.terminated.contains(&gateway.instance)) {
            gateway.instance = host.instance.clone();
        }
    }
    policy
}

#[cfg(test)]
mod tests;
