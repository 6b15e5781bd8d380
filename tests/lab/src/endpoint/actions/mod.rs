//! The actions of the API: their parameters, their effects, and their replies.

mod addresses;
mod instances;
mod interfaces;
mod mutate;
mod route_tables;
mod select;
mod spot_requests;
mod subnets;
mod volumes;

use super::args::Args;
use super::xml::Xml;
use crate::world::{Act, Instance, Refusal, World};
pub(super) use mutate::Mutation;
use select::Query;

/// All actions, and whether each changes a route, an address, an instance or an interface.
const ACTIONS: [(&str, bool); 17] = [
    ("DescribeRouteTables", false),
    ("DescribeInstances", false),
    ("DescribeInstanceStatus", false),
    ("DescribeInstanceAttribute", false),
    ("DescribeNetworkInterfaces", false),
    ("DescribeVolumes", false),
    ("DescribeSpotInstanceRequests", false),
    ("DescribeAddresses", false),
    ("DescribeSubnets", false),
    ("CreateTags", false),
    ("ReplaceRoute", true),
    ("CreateRoute", true),
    ("AssociateAddress", true),
    ("AssignPrivateIpAddresses", true),
    ("StopInstances", true),
    ("StartInstances", true),
    ("ModifyNetworkInterfaceAttribute", true),
];

/// Whether the action changes more than tags. False for unknown actions.
pub(super) fn is_mutating(action: &str) -> bool {
    ACTIONS.iter().any(|(name, mutating)| *name == action && *mutating)
}

/// A valid request.
#[derive(Debug)]
pub(super) enum Prepared {
    Look(Look),
    Change(Mutation),
}

/// A describe.
#[derive(Debug)]
pub(super) enum Look {
    RouteTables(Query),
    Instances(Query),
    InstanceStatus { query: Query, all: bool },
    InstanceAttribute { instance: String, attribute: String },
    Interfaces(Query),
    Volumes(Query),
    Subnets(Query),
    SpotRequests(Vec<String>),
    Addresses { query: Query, public_ips: Vec<String> },
}

/// Parses the parameters, or rejects them as EC2 does. Has no effect yet.
pub(super) fn prepare(action: &str, args: &mut Args) -> Result<Prepared, Refusal> {
    let prepared = match action {
        "DescribeRouteTables" => Prepared::Look(Look::RouteTables(route_tables::read(args)?)),
        "DescribeInstances" => Prepared::Look(Look::Instances(instances::read(args)?)),
        "DescribeInstanceStatus" => Prepared::Look(instances::read_status(args)?),
        "DescribeInstanceAttribute" => Prepared::Look(instances::read_attribute(args)?),
        "DescribeNetworkInterfaces" => Prepared::Look(Look::Interfaces(interfaces::read(args)?)),
        "DescribeVolumes" => Prepared::Look(Look::Volumes(volumes::read(args)?)),
        "DescribeSpotInstanceRequests" => {
            Prepared::Look(Look::SpotRequests(args.list("SpotInstanceRequestId")?))
        }
        "DescribeAddresses" => Prepared::Look(addresses::read(args)?),
        "DescribeSubnets" => Prepared::Look(Look::Subnets(subnets::read(args)?)),
        "CreateTags" => Prepared::Change(mutate::read_tags(args)?),
        "ReplaceRoute" => Prepared::Change(mutate::read_route(args, true)?),
        "CreateRoute" => Prepared::Change(mutate::read_route(args, false)?),
        "AssociateAddress" => Prepared::Change(mutate::read_association(args)?),
        "AssignPrivateIpAddresses" => Prepared::Change(mutate::read_assignment(args)?),
        "StopInstances" => Prepared::Change(mutate::read_stop(args)?),
        "StartInstances" => Prepared::Change(mutate::read_start(args)?),
        "ModifyNetworkInterfaceAttribute" => Prepared::Change(mutate::read_interface(args)?),
        other => return Err(Refusal::invalid_action(other)),
    };
    args.done()?;
    Ok(prepared)
}

impl Look {
    /// The reply to this account, for the world at `now_ms`.
    pub(super) fn show(&self, world: &World, account: &str, now_ms: u64) -> Result<Xml, Refusal> {
        match self {
            Self::RouteTables(query) => route_tables::show(query, world, account),
            Self::Instances(query) => instances::show(query, world, account),
            Self::InstanceStatus { query, all } => {
                instances::show_status(query, *all, world, account, now_ms)
            }
            Self::InstanceAttribute { instance, attribute } => {
                instances::show_attribute(world, account, instance, attribute)
            }
            Self::Interfaces(query) => interfaces::show(query, world, account),
            Self::SpotRequests(ids) => spot_requests::show(ids, world, account),
            Self::Subnets(query) => subnets::show(query, world, account),
            Self::Volumes(query) => volumes::show(query, world, account),
            Self::Addresses { query, public_ips } => addresses::show(query, public_ips, world, account),
        }
    }

    /// Whether a disruption of this zone fails it.
    pub(super) fn needs_zone(&self, zone: &str, world: &World) -> bool {
        match self {
            Self::RouteTables(query)
            | Self::Instances(query)
            | Self::Interfaces(query)
            | Self::Volumes(query)
            | Self::Subnets(query)
            | Self::Addresses { query, .. }
            | Self::InstanceStatus { query, .. } => query.needs_zone(zone, world),
            Self::InstanceAttribute { instance, .. } => world.zone_of(instance) == Some(zone),
            Self::SpotRequests(ids) => {
                let there = world.instances.values().filter(|it| it.zone == zone);
                ids.is_empty() || there.filter_map(Instance::spot_request_id).any(|id| ids.contains(&id))
            }
        }
    }

    /// Whether it has ids, filters or pages. EC2 has a larger token bucket for those.
    pub(super) fn is_filtered(&self) -> bool {
        match self {
            Self::RouteTables(query)
            | Self::Instances(query)
            | Self::Interfaces(query)
            | Self::Subnets(query)
            | Self::Volumes(query) => query.is_filtered(),
            Self::InstanceStatus { query, .. } => query.is_filtered(),
            Self::Addresses { .. } | Self::InstanceAttribute { .. } => true,
            Self::SpotRequests(ids) => !ids.is_empty(),
        }
    }
}

impl Mutation {
    /// The same change by a caller for whom EC2 may use only some keys of volumes.
    pub(super) fn with_keys(mut self, world: &World, may_use: impl Fn(&str) -> bool) -> Self {
        if let Self::Start { instances, locked } = &mut self {
            let key = |id: &String| world.instances.get(id)?.volume_key.as_deref();
            *locked =
                instances.iter().filter(|id| key(id).is_some_and(|key| !may_use(key))).cloned().collect();
        }
        self
    }

    /// Applies the change and returns EC2's reply.
    pub(super) fn apply(&self, world: &mut World, act: Act) -> Result<Xml, Refusal> {
        mutate::apply(self, world, act)
    }
}

fn tag_set(xml: &mut Xml, tags: &std::collections::BTreeMap<String, String>) {
    xml.list("tagSet", tags, |xml, (key, value)| {
        xml.leaf("key", key).leaf("value", value);
    });
}
