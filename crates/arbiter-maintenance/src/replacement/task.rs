//! The leader's task: it asks EC2 and the nodes, and writes what [`super::decide`] concludes.

use super::decide::{self, Look};
use super::schedule::{LOOK_EVERY, Schedule};
use arbiter_control::provider::ProviderError;
use arbiter_control::{Answer, AskError, Control};
use arbiter_core::command::Applied;
use arbiter_core::evidence::InstanceState;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::policy::{Gateway, Policy, Role, Subject};
use arbiter_core::state::ClusterState;
use arbiter_raft::RaftNode;
use async_trait::async_trait;
use futures::future::{BoxFuture, join_all};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

/// The author of a gateway's new instance in the history.
const AUTHOR: &str = "arbiterd";

/// What EC2 says about instances. Each answer may be old.
#[async_trait]
pub trait Instances: Send + Sync + 'static {
    /// The instance that has this interface.
    async fn attached(
        &self,
        interface: &str,
        role: Option<&Role>,
    ) -> Result<Option<InstanceId>, ProviderError>;

    /// The instance that has this private address, in the VPC of the interface `beside`.
    async fn at_address(&self, address: IpAddr, beside: &str) -> Result<Option<InstanceId>, ProviderError>;

    /// The states of those that EC2 knows.
    async fn states(
        &self,
        ids: &BTreeSet<InstanceId>,
        role: Option<&Role>,
    ) -> Result<BTreeMap<InstanceId, InstanceState>, ProviderError>;
}

/// Why disks that answer are not admitted. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Obstacles(watch::Sender<BTreeMap<NodeId, String>>);

impl Obstacles {
    pub fn alarms(&self, policy: &Policy) -> Vec<Alarm> {
        let alarm =
            |(node, why): (&NodeId, &String)| Alarm::new(Code::DiskNotAdmitted, policy.node_name(*node), why);
        self.0.borrow().iter().map(alarm).collect()
    }
}

#[derive(Clone)]
pub struct Task {
    pub control: Control,
    pub raft: RaftNode,
    pub instances: Arc<dyn Instances>,
    /// The policy in this node's file. A gateway for which it names no instance follows its interface anywhere.
    pub file: watch::Receiver<Arc<Policy>>,
    pub obstacles: Obstacles,
}

/// The result of the newest look at a node.
#[derive(Debug)]
struct Visit {
    obstacle: Option<String>,
    error: Option<String>,
}

impl Task {
    /// Runs until the node ends.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut schedules = BTreeMap::new();
            let mut visits = BTreeMap::new();
            loop {
                tokio::time::sleep(LOOK_EVERY).await;
                self.round(&mut schedules, &mut visits).await;
                let obstacles = visits.iter().filter_map(|(node, it)| Some((*node, it.obstacle.clone()?)));
                self.obstacles.0.send_replace(obstacles.collect());
            }
        })
    }

    fn state(&self) -> Arc<ClusterState> {
        Arc::clone(&self.raft.state().borrow())
    }

    async fn round(&self, schedules: &mut BTreeMap<NodeId, Schedule>, visits: &mut BTreeMap<NodeId, Visit>) {
        let state = self.state();
        if !self.raft.view().borrow().leads() {
            schedules.clear();
            return visits.clear();
        }
        let nodes: BTreeSet<NodeId> =
            state.remaining().chain(state.policy.gateways.iter().map(|it| it.node)).collect();
        visits.retain(|node, _| nodes.contains(node));
        schedules.retain(|node, _| nodes.contains(node));

        let detached = self.detached(&state.policy).await;
        // If the loop is too busy to answer, every node seems to have restarted, and is looked at.
        let processes = self.control.processes().await.unwrap_or_default();
        let now = Instant::now();
        let due = nodes.into_iter().filter(|node| {
            let is_in_doubt = detached.contains(node) || self.is_in_doubt(&state, *node);
            let schedule = schedules.entry(*node).or_insert_with(|| Schedule::new(now));
            schedule.is_due(now, processes.get(node).copied(), is_in_doubt)
        });

        // Each for itself, because a zone or an account can fail alone.
        let due: Vec<_> = due.map(|node| async move { (node, self.visit(node).await) }).collect();
        for (node, visit) in join_all(due).await {
            let is_new =
                |error: &&String| visits.get(&node).is_none_or(|old| old.error.as_ref() != Some(error));
            if let Some(error) = visit.error.as_ref().filter(is_new) {
                tracing::warn!(%node, error, "can't follow the instance of a node by its interface; trying again");
            }
            visits.insert(node, visit);
        }
    }

    fn is_in_doubt(&self, state: &ClusterState, node: NodeId) -> bool {
        let host = state.host_of(node);
        let gateway = state.policy.machine_of_node(node);
        let can_be_known = state.policy.interface_of(node).is_some();
        let is_outdated = |it: &Gateway| {
            !it.has_instance() || host.is_some_and(|host| host.terminated.contains(&it.instance))
        };
        node != state.tenure.node && !self.raft.stores(node)
            || can_be_known && host.is_none_or(|host| host.is_terminated())
            || gateway.is_some_and(is_outdated)
    }

    fn is_followed(&self, interface: &str) -> bool {
        self.file.borrow().gateways.iter().any(|it| it.interface == interface && !it.has_instance())
    }

    /// The nodes of gateways that follow their interface, and have lost it.
    async fn detached(&self, policy: &Policy) -> BTreeSet<NodeId> {
        let followed: Vec<_> = policy.gateways.iter().filter(|it| self.is_followed(&it.interface)).collect();
        // A snapshot includes a plan for all routes.
        let snapshot = if followed.is_empty() { None } else { self.control.snapshot_in_turn().await };
        let facts = |gateway: &Gateway| snapshot.as_ref()?.evidence.instances.get(&gateway.id);
        followed
            .into_iter()
            .filter(|it| facts(it).is_some_and(|it| !it.interface_attached))
            .map(|it| it.node)
            .collect()
    }

    async fn visit(&self, node: NodeId) -> Visit {
        let (before, mut look) = (self.state(), Look::default());
        let unread = self.read(&before, node, &mut look).await.err().map(|error| error.to_string());
        // After the read: a disk that answers now is on the instance that EC2 has shown, or on a later one.
        look.disk = self.raft.disk_at(node).await;
        let unwritten = self.write(node, &look).await.err();
        let obstacle = self.admit(&before, node, &look).await.err();
        let obstacle = obstacle.map(|why| unread.iter().fold(why, |why, error| format!("{why} ({error})")));
        Visit { obstacle, error: unread.or(unwritten) }
    }

    /// What was read before an error counts.
    async fn read(&self, state: &ClusterState, node: NodeId, look: &mut Look) -> Result<(), ProviderError> {
        let Some(interface) = state.policy.interface_of(node) else {
            return self.read_by_address(&state.policy, node, look).await;
        };
        let gateway = state.policy.gateway_of_node(node);
        let role = gateway.and_then(|gateway| gateway.role.as_ref());
        look.interface.clone_from(interface);
        look.attached = self.instances.attached(interface, role).await?;
        let of_disk = state.host_of(node).map(|host| &host.instance);
        let of_gateway = gateway.filter(|it| it.has_instance()).map(|it| &it.instance);
        let ids = [look.attached.as_ref(), of_disk, of_gateway].into_iter().flatten().cloned().collect();
        look.states = self.instances.states(&ids, role).await?;
        Ok(())
    }

    /// A witness can be in the policy before its instance and interface exist. It is then found at the address that its probe checks.
    async fn read_by_address(
        &self,
        policy: &Policy,
        node: NodeId,
        look: &mut Look,
    ) -> Result<(), ProviderError> {
        let Some(witness) = policy.restartable_witness(node) else { return Ok(()) };
        let subject = Subject::Gateway(witness.id.clone());
        let Some(probe) = policy.probes_of(&subject).next() else { return Ok(()) };
        let Some(beside) = policy.gateways.iter().find(|gateway| gateway.role.is_none()) else {
            return Ok(());
        };

        look.attached = self.instances.at_address(probe.target, &beside.interface).await?;
        look.states = self.instances.states(&look.attached.iter().cloned().collect(), None).await?;
        Ok(())
    }

    async fn write(&self, node: NodeId, look: &Look) -> Result<(), String> {
        // The end of one instance, and then the one that has the disk now.
        for _ in 0..2 {
            let Some(record) = decide::host(&self.state(), node, look) else { break };
            accepted(self.control.record(record).await)?;
        }
        let state = self.state();
        let of_gateway = decide::gateway(&state, node, look, self.is_followed(&look.interface));
        if let Some(operation) = of_gateway.or_else(|| decide::witness(&state, node, look)) {
            let (interface, instance) = (&look.interface, look.attached.clone().unwrap_or_default());
            // A second leader can't make the same change to a newer policy.
            let request = format!("{}-{interface}-{instance}", state.policy_version);
            accepted(self.control.operate(request, AUTHOR.to_owned(), operation).await)?;
            tracing::info!(%node, %instance, interface, "found the gateway's instance");
        }
        Ok(())
    }

    /// `before`: the state when the look began. The look says nothing about a disk or an interface that is newer.
    async fn admit(&self, before: &ClusterState, node: NodeId, look: &Look) -> Result<(), String> {
        let state = self.state();
        let of = |it: &ClusterState| (it.recorded_disk(node), it.policy.interface_of(node).cloned());
        if of(before) != of(&state) {
            return Ok(());
        }
        let Some((disk, instance)) = decide::successor(&state, node, look)? else { return Ok(()) };
        let replaced = self.raft.replace_instance(node, disk, instance).await;
        replaced.map(drop).map_err(|error| error.words(&|node| state.policy.node_name(node)))
    }
}

fn accepted(answer: Result<Answer, AskError>) -> Result<(), String> {
    match answer.map_err(|error| error.to_string())?.applied {
        Applied::Refused(refusal) => Err(refusal.to_string()),
        _ => Ok(()),
    }
}
