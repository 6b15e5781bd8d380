//! Which instance has which interface, now and in old answers of EC2. An instance is replaced on the interface that its node keeps.

use super::cloud::Listing;
use super::policy::gateway_address;
use super::sim::Sim;
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::policy::Role;
use arbiter_maintenance::replacement::Instances;
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

impl Sim {
    fn instance_of(&self, node: NodeId) -> InstanceId {
        let of_witness = || self.cloud.with(|inner| inner.fleet.witnesses.get(&node).cloned());
        let known = self.machine(node).map(|machine| machine.instance).or_else(of_witness);
        known.unwrap_or_else(|| InstanceId(format!("i-f{node}")))
    }

    fn listing(&self) -> Listing {
        let (wanted, mut listing) =
            (self.wanted(), Listing { states: self.cloud.instances(), ..Listing::default() });
        for node in self.nodes() {
            let instance = self.instance_of(node);
            listing.states.entry(instance.clone()).or_insert(InstanceState::Running);
            listing.at_address.insert(gateway_address(node.0).into(), instance.clone());
            listing.attached.extend(wanted.interface_of(node).map(|interface| (interface.clone(), instance)));
        }
        listing
    }

    /// Terminates the node's instance, and launches another one on its interface. The caller decides which disk that has.
    pub fn relaunch(&self, node: NodeId, boots_in: Duration, stale_for_ms: u64) {
        let (old, before, now_ms) = (self.instance_of(node), self.listing(), self.trace.now_ms());
        let new = InstanceId(format!("i-{node}e{now_ms}"));
        self.trace.say(format!("{old} is terminated, and {new} gets the interface of node {node}"));
        self.trace.with(|record| record.terminated.push((now_ms, old.clone())));
        self.cloud.with(|inner| inner.fleet.past.push((now_ms + stale_for_ms, before)));
        self.cloud.relaunch(&old, &new, boots_in);
        if self.machine(node).is_some() {
            self.wanted.change(node, |gateway, _| gateway.instance = new);
            self.host_dies(node);
        } else {
            self.cloud.with(|inner| inner.fleet.witnesses.insert(node, new));
            self.crash(node, 0, boots_in);
        }
    }
}

/// The reads of one node.
pub struct Reader {
    pub sim: Arc<Sim>,
    pub me: NodeId,
}

impl Reader {
    /// Each answer is old or new for itself, so an old one can follow a new one.
    async fn read(&self, role: Option<&Role>) -> Result<Listing, ProviderError> {
        let (present, now_ms) = (self.sim.listing(), self.sim.trace.now_ms());
        let answer = self.sim.cloud.with(|inner| {
            let fails = inner.unreachable_from.contains(&self.me)
                || inner.refused_reads.instances
                || inner.refused_reads.zone_of.is_some()
                || inner.outage.as_ref().is_some_and(|outage| outage.of(self.me, role).is_some());
            let old =
                inner.fleet.past.iter().find(|(until_ms, _)| now_ms < *until_ms && inner.random.chance(500));
            (!fails).then(|| old.map_or(present, |(_, listing)| listing.clone()))
        });
        let takes_ms = if answer.is_some() { 60 } else { self.sim.policy.timing.call_timeout_ms };
        tokio::time::sleep(Duration::from_millis(takes_ms)).await;
        answer.ok_or_else(|| ProviderError {
            kind: ProviderErrorKind::Unreachable,
            operation: "DescribeInstances".to_owned(),
            code: "Timeout".to_owned(),
            message: format!("node {} gets no answer", self.me),
        })
    }
}

#[async_trait]
impl Instances for Reader {
    async fn attached(
        &self,
        interface: &str,
        role: Option<&Role>,
    ) -> Result<Option<InstanceId>, ProviderError> {
        Ok(self.read(role).await?.attached.remove(interface))
    }

    async fn at_address(&self, address: IpAddr, _: &str) -> Result<Option<InstanceId>, ProviderError> {
        Ok(self.read(None).await?.at_address.remove(&address))
    }

    async fn states(
        &self,
        ids: &BTreeSet<InstanceId>,
        role: Option<&Role>,
    ) -> Result<BTreeMap<InstanceId, InstanceState>, ProviderError> {
        Ok(self.read(role).await?.states.into_iter().filter(|(id, _)| ids.contains(id)).collect())
    }
}
