//! Users' traffic outranks probes. A host may ban the source of a probe, and a firewall may close its port, while all connections work.

use super::forwarded_probes::Assessor;
use super::result::{Assessment, Proof};
use crate::connections::{RECENT_MS, Record};
use crate::destination::Destination;
use crate::forwarded::{Loss, Measurement};
use crate::ids::PathId;
use crate::policy::Route;

impl Assessor<'_> {
    /// Replaces the fault that a probe shows, if a user of its subnet has had a reply since. A handshake says nothing about large packets.
    pub fn unless_refuted(&self, route: &Route, result: &Measurement, assessment: Assessment) -> Assessment {
        let Some(fault) = assessment.fault().filter(|fault| fault.loss > Loss::LargePackets) else {
            return assessment;
        };

        let mut subnets = self.policy.subnets_of(route).iter();
        let subnet = subnets.find(|subnet| subnet.contains(result.key.source.into()));

        match subnet.and_then(|subnet| self.last_handshake_ms(route, subnet, &result.key.path)) {
            Some(age_ms) if age_ms < fault.for_ms.min(RECENT_MS) => Assessment::Passes(Proof {
                reaches_host: true,
                in_use_age_ms: Some(age_ms),
                returns_through: None,
            }),
            _ => assessment,
        }
    }

    /// When a connection from a subnet to the route's destination was last opened through the gateway of a path, in both directions. `None`
    /// if a later attempt has had no reply.
    pub fn last_handshake_ms(&self, route: &Route, subnet: &Destination, path: &PathId) -> Option<u64> {
        let network = route.network()?;
        let is_alike = |record: &&Record<u64>| {
            subnet.contains(record.pair.client) && record.pair.destination(self.policy) == Some(&network)
        };
        let records = self.heard_gateway(path)?.connections.records.iter().filter(is_alike);

        let answered_ms =
            records.clone().filter_map(|record| Some(record.attempted?.max(record.answered?))).min()?;
        let mut losses = records.filter_map(|record| record.lost);
        losses.all(|lost| lost.last > answered_ms).then_some(answered_ms)
    }
}
