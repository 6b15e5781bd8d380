//! The simulated VPC: route tables, instances, interfaces, and their changes by time.
//!
//! It has no clock: callers pass `now_ms` (milliseconds since the endpoint started). So tests need not sleep, and a describe can show an
//! earlier state.

mod accounts;
mod addresses;
mod change;
mod edits;
mod events;
mod instance;
mod interface;
mod lifecycle;
mod recovery;
mod reference;
mod refusal;
mod replacement;
mod route;
mod routing;
mod subnet;
mod tags;

pub use addresses::{ADDRESS_TABLE, AddressHolder, Allocation};
pub use change::{Act, Cause, Change, What};
pub use events::{EventCode, ScheduledEvent};
pub use instance::{
    BootBehaviour, Check, Instance, InstanceState, Next, SpotType, StateReason, StopBehaviour, StopRequest,
};
pub use interface::{ElasticIp, Interface};
pub use lifecycle::Transition;
pub use recovery::Recovery;
pub use reference::{
    ELASTIC_IP_1, ELASTIC_IP_2, INSTANCE_1, INSTANCE_2, INTERFACE_1, INTERFACE_2, ON_PREMISES, TABLE_1,
    TABLE_2, TAG, example_sections,
};
pub use refusal::{IdKind, Refusal};
pub use route::{Association, Destination, Origin, Route, RouteTable, Target};
pub use subnet::Subnet;

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The durations of state changes, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Timings {
    /// From `stopping` to `stopped`, while the operating system shuts down.
    pub stop_ms: u64,
    /// Like `stop_ms`, without waiting for the operating system.
    pub force_stop_ms: u64,
    /// How long a forced stop waits for an operating system that does not shut down.
    pub os_timeout_ms: u64,
    /// From `pending` to `running`.
    pub boot_ms: u64,
    /// From `running` until the status checks have a result other than `initializing`.
    pub checks_ms: u64,
    /// From `shutting-down` to `terminated`.
    pub terminate_ms: u64,
    /// From a failed system status check until AWS has moved the instance to another host, where it boots.
    pub recovery_ms: u64,
    /// The duration of a scheduled event that does not stop the instance.
    pub event_ms: u64,
    /// From the move of an address until packets follow it. AWS documents no duration.
    pub address_ms: u64,
}

impl Default for Timings {
    /// Short durations for tests and demos. The real ones are about 40 s, 30 s, minutes, 20 s, 120 s, 30 s, minutes and hours.
    ///
    /// Only the recovery takes as long as a real one. So a cluster restarts a dead gateway first, as with the real EC2, even on a slow
    /// machine.
    fn default() -> Self {
        Self {
            stop_ms: 2_000,
            force_stop_ms: 500,
            os_timeout_ms: 5_000,
            boot_ms: 2_000,
            checks_ms: 2_000,
            terminate_ms: 1_000,
            recovery_ms: 300_000,
            event_ms: 1_000,
            address_ms: 1_000,
        }
    }
}

/// The state of the simulated VPC.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct World {
    /// The account of all callers who have assumed no role, and of all resources without another owner.
    pub account: String,
    pub region: String,
    /// The id of the VPC.
    pub vpc: String,
    pub vpc_cidr: String,
    /// The wall clock at the start of the endpoint, in milliseconds since 1970. The dates of events are relative to it.
    pub started_wall_ms: u64,
    pub timings: Timings,
    pub tables: BTreeMap<String, RouteTable>,
    pub subnets: BTreeMap<String, Subnet>,
    pub instances: BTreeMap<String, Instance>,
    pub interfaces: BTreeMap<String, Interface>,
    /// Ids of gateways, VPC peering connections and endpoints that are attached to the VPC. They have no other state. For EC2, a transit
    /// gateway that is not attached does not exist.
    pub gateways: BTreeSet<String>,
    /// Ids of main route tables. A subnet that no table lists uses the one of its VPC.
    pub main_tables: BTreeSet<String>,
    addresses: addresses::Addresses,
    /// The accounts of the resources that don't belong to `account`.
    owners: BTreeMap<String, String>,
    /// The VPCs of the instances, interfaces and gateways that are not in `vpc`.
    vpcs: BTreeMap<String, String>,
    /// The accounts with which each VPC is shared.
    participants: BTreeMap<String, BTreeSet<String>>,
    /// The number of instances that were launched, for their ids.
    launches: u64,
    /// Changes that were not taken yet. Callers take them after every edit, so there are only a few.
    #[serde(skip)]
    changes: Vec<Change>,
}

impl World {
    pub fn empty(region: &str, vpc: &str, vpc_cidr: &str) -> Self {
        Self {
            account: "123456789012".to_owned(),
            region: region.to_owned(),
            vpc: vpc.to_owned(),
            vpc_cidr: vpc_cidr.to_owned(),
            started_wall_ms: 0,
            timings: Timings::default(),
            tables: BTreeMap::new(),
            subnets: BTreeMap::new(),
            instances: BTreeMap::new(),
            interfaces: BTreeMap::new(),
            gateways: BTreeSet::new(),
            main_tables: BTreeSet::new(),
            addresses: addresses::Addresses::default(),
            owners: BTreeMap::new(),
            vpcs: BTreeMap::new(),
            participants: BTreeMap::new(),
            launches: 0,
            changes: Vec::new(),
        }
    }

    /// Takes the changes since the last call, oldest first.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    fn note(&mut self, act: Act, what: What) {
        self.changes.push(Change { at_ms: act.now_ms, cause: act.cause, what });
    }

    pub fn table(&self, id: &str) -> Result<&RouteTable, Refusal> {
        IdKind::RouteTable.check(id)?;
        self.tables.get(id).ok_or_else(|| Refusal::not_found(IdKind::RouteTable, id))
    }

    pub fn instance(&self, id: &str) -> Result<&Instance, Refusal> {
        IdKind::Instance.check(id)?;
        self.instances.get(id).ok_or_else(|| Refusal::not_found(IdKind::Instance, id))
    }

    fn instance_mut(&mut self, id: &str) -> Result<&mut Instance, Refusal> {
        IdKind::Instance.check(id)?;
        self.instances.get_mut(id).ok_or_else(|| Refusal::not_found(IdKind::Instance, id))
    }

    pub fn interface(&self, id: &str) -> Result<&Interface, Refusal> {
        IdKind::Interface.check(id)?;
        self.interfaces.get(id).ok_or_else(|| Refusal::not_found(IdKind::Interface, id))
    }

    /// The zone of an instance, an interface or a volume. Other things belong to the whole region.
    pub fn zone_of(&self, id: &str) -> Option<&str> {
        let instance = self.instances.values().find(|it| it.id == id || it.volume_id() == id);
        let interface = self.interfaces.get(id).map(|interface| interface.zone.as_str());
        instance.map(|instance| instance.zone.as_str()).or(interface)
    }

    /// The interfaces that are attached to an instance.
    pub fn interfaces_of<'a>(&'a self, instance: &'a str) -> impl Iterator<Item = &'a Interface> + 'a {
        self.interfaces.values().filter(move |interface| interface.attached_to.as_deref() == Some(instance))
    }
}
