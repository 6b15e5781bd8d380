//! The actions that change something.

use super::instances;
use crate::endpoint::args::Args;
use crate::endpoint::xml::Xml;
use crate::world::{Act, Destination, IdKind, Refusal, StopRequest, Target, Transition, World};
use std::collections::BTreeMap;

/// A valid change. It can be tried on a copy of the world, and applied later.
#[derive(Debug, Clone)]
pub(in crate::endpoint) enum Mutation {
    ReplaceRoute {
        table: String,
        destination: Destination,
        target: Target,
    },
    CreateRoute {
        table: String,
        destination: Destination,
        target: Target,
    },
    Associate {
        allocation: String,
        interface: String,
        private_ip: Option<String>,
        may_move: bool,
    },
    Assign {
        interface: String,
        ips: Vec<String>,
        may_move: bool,
    },
    Stop {
        instances: Vec<String>,
        how: StopRequest,
    },
    Start {
        instances: Vec<String>,
        /// Those of them whose volume has a key that EC2 may not use for the caller.
        locked: Vec<String>,
    },
    SourceDestCheck {
        interface: String,
        on: bool,
    },
    /// EC2 tags any resource, and the endpoint only route tables.
    Tag {
        tables: Vec<String>,
        tags: BTreeMap<String, String>,
    },
}

/// The parameters for a route's target, with the kind of their ids. EC2 has more, for example for egress-only gateways. Those are rejected
/// as unknown.
const TARGETS: [(&str, IdKind); 7] = [
    ("NetworkInterfaceId", IdKind::Interface),
    ("InstanceId", IdKind::Instance),
    ("GatewayId", IdKind::Gateway),
    ("TransitGatewayId", IdKind::TransitGateway),
    ("NatGatewayId", IdKind::NatGateway),
    ("VpcPeeringConnectionId", IdKind::Peering),
    ("VpcEndpointId", IdKind::Endpoint),
];

pub(super) fn read_route(args: &mut Args, replace: bool) -> Result<Mutation, Refusal> {
    let table = args.id("RouteTableId", IdKind::RouteTable)?;
    let destination = read_destination(args)?;
    let target = read_target(args, replace)?;
    Ok(if replace {
        Mutation::ReplaceRoute { table, destination, target }
    } else {
        Mutation::CreateRoute { table, destination, target }
    })
}

fn read_destination(args: &mut Args) -> Result<Destination, Refusal> {
    let names = ["DestinationCidrBlock", "DestinationIpv6CidrBlock", "DestinationPrefixListId"];
    let [v4, v6, list] = names.map(|name| args.take(name));
    let given = match (v4, v6, list) {
        (None, None, None) => return Err(Refusal::missing_parameter("destinationCidrBlock")),
        (Some(cidr), None, None) => (cidr, "destinationCidrBlock"),
        (None, Some(cidr), None) => (cidr, "destinationIpv6CidrBlock"),
        (None, None, Some(id)) => (id, "destinationPrefixListId"),
        _ => {
            return Err(Refusal::invalid_combination(
                "The request must contain exactly one of destinationCidrBlock, destinationIpv6CidrBlock, \
                 destinationPrefixListId",
            ));
        }
    };
    let destination = Destination::parse(&given.0)?;
    match (&destination, given.1) {
        (Destination::V4(_), "destinationCidrBlock")
        | (Destination::V6(_), "destinationIpv6CidrBlock")
        | (Destination::PrefixList(_), "destinationPrefixListId") => Ok(destination),
        (_, name) => {
            Err(Refusal::invalid_value(format!("Value ({}) for parameter {name} is invalid.", given.0)))
        }
    }
}

fn read_target(args: &mut Args, replace: bool) -> Result<Target, Refusal> {
    let local = replace && args.flag("LocalTarget")?;
    let given: Vec<_> =
        TARGETS.iter().filter_map(|(name, kind)| args.take(name).map(|id| (*name, *kind, id))).collect();
    let exactly_one = "The request must contain exactly one of gatewayId, natGatewayId, networkInterfaceId, \
                       vpcPeeringConnectionId, egressOnlyInternetGatewayId, transitGatewayId, localGatewayId";
    match (given.as_slice(), local) {
        ([], true) => Ok(Target::Local),
        // EC2 rejects this. The simulator moto accepts it and creates a route without a target.
        ([], false) => Err(Refusal::new("MissingParameter", 400, exactly_one)),
        ([("InstanceId", kind, id)], false) => {
            kind.check(id)?;
            // The target is the instance's primary interface. `apply` looks it up.
            Ok(Target::Interface(id.clone()))
        }
        ([(_, kind, id)], false) => {
            kind.check(id)?;
            Target::of_id(id).ok_or_else(|| Refusal::malformed(*kind, id))
        }
        _ => Err(Refusal::invalid_combination(exactly_one)),
    }
}

pub(super) fn read_association(args: &mut Args) -> Result<Mutation, Refusal> {
    Ok(Mutation::Associate {
        allocation: args.id("AllocationId", IdKind::Allocation)?,
        interface: args.id("NetworkInterfaceId", IdKind::Interface)?,
        private_ip: args.take("PrivateIpAddress"),
        may_move: args.flag_or("AllowReassociation", true)?,
    })
}

pub(super) fn read_assignment(args: &mut Args) -> Result<Mutation, Refusal> {
    let interface = args.id("NetworkInterfaceId", IdKind::Interface)?;
    let ips = args.list("PrivateIpAddress")?;
    if ips.is_empty() {
        return Err(Refusal::missing_parameter("privateIpAddress"));
    }
    Ok(Mutation::Assign { interface, ips, may_move: args.flag("AllowReassignment")? })
}

fn read_instances(args: &mut Args) -> Result<Vec<String>, Refusal> {
    let instances = args.ids("InstanceId", IdKind::Instance)?;
    if instances.is_empty() {
        return Err(Refusal::missing_parameter("InstanceId"));
    }
    Ok(instances)
}

pub(super) fn read_stop(args: &mut Args) -> Result<Mutation, Refusal> {
    let instances = read_instances(args)?;
    let how = StopRequest { force: args.flag("Force")?, skip_os_shutdown: args.flag("SkipOsShutdown")? };
    if args.flag("Hibernate")? {
        let message = "The instances are not enabled for hibernation.";
        return Err(Refusal::new("UnsupportedHibernationConfiguration", 400, message));
    }
    Ok(Mutation::Stop { instances, how })
}

pub(super) fn read_start(args: &mut Args) -> Result<Mutation, Refusal> {
    Ok(Mutation::Start { instances: read_instances(args)?, locked: Vec::new() })
}

pub(super) fn read_interface(args: &mut Args) -> Result<Mutation, Refusal> {
    let interface = args.id("NetworkInterfaceId", IdKind::Interface)?;
    let name = "SourceDestCheck.Value";
    let given = args.require(name)?;
    let on = given.parse().map_err(|_| {
        Refusal::invalid_value(format!("Invalid value '{given}' for {name}. Expected 'true' or 'false'."))
    })?;
    Ok(Mutation::SourceDestCheck { interface, on })
}

pub(super) fn read_tags(args: &mut Args) -> Result<Mutation, Refusal> {
    let tables = args.ids("ResourceId", IdKind::RouteTable)?;
    if tables.is_empty() {
        return Err(Refusal::missing_parameter("resourceIdSet"));
    }

    let mut tags = BTreeMap::new();
    for index in 1.. {
        let Some(key) = args.take(&format!("Tag.{index}.Key")) else { break };
        let value = args.take(&format!("Tag.{index}.Value")).unwrap_or_default();
        if tags.insert(key, value).is_some() {
            return Err(Refusal::invalid_value("Duplicate tag key specified."));
        }
    }
    if tags.is_empty() {
        return Err(Refusal::missing_parameter("tagSet"));
    }
    Ok(Mutation::Tag { tables, tags })
}

pub(super) fn apply(mutation: &Mutation, world: &mut World, act: Act) -> Result<Xml, Refusal> {
    let mut xml = Xml::default();
    match mutation {
        Mutation::ReplaceRoute { table, destination, target } => {
            let target = primary_interface(world, target)?;
            world.replace_route(act, table, destination, target)?;
            xml.flag("return", true);
        }
        Mutation::CreateRoute { table, destination, target } => {
            let target = primary_interface(world, target)?;
            world.create_route(act, table, destination, target)?;
            xml.flag("return", true);
        }
        Mutation::Associate { allocation, interface, private_ip, may_move } => {
            let id = world.associate_address(act, allocation, interface, private_ip.as_deref(), *may_move)?;
            xml.flag("return", true).leaf("associationId", id);
        }
        Mutation::Assign { interface, ips, may_move } => {
            let ips: Vec<_> = ips.iter().map(String::as_str).collect();
            world.assign_private_ips(act, interface, &ips, *may_move)?;
            xml.flag("return", true).leaf("networkInterfaceId", interface);
            xml.list("assignedPrivateIpAddressesSet", ips, |xml, ip| {
                xml.leaf("privateIpAddress", ip);
            });
        }
        Mutation::Stop { instances, how } => show_transitions(&mut xml, &world.stop(act, instances, *how)?),
        Mutation::Start { instances, locked } => {
            let started = world.start(act, instances)?;
            world.lock_out(locked);
            show_transitions(&mut xml, &started);
        }
        Mutation::SourceDestCheck { interface, on } => {
            world.set_source_dest_check(act, interface, *on)?;
            xml.flag("return", true);
        }
        Mutation::Tag { tables, tags } => {
            world.create_tags(tables, tags)?;
            xml.flag("return", true);
        }
    }
    Ok(xml)
}

/// Converts an instance target to its interface. EC2 rejects an instance with several interfaces.
fn primary_interface(world: &World, target: &Target) -> Result<Target, Refusal> {
    let Target::Interface(id) = target else { return Ok(target.clone()) };
    if !id.starts_with("i-") {
        return Ok(target.clone());
    }
    world.instance(id)?;
    let mut interfaces = world.interfaces_of(id);
    match (interfaces.next(), interfaces.next()) {
        (Some(only), None) => Ok(Target::Interface(only.id.clone())),
        _ => {
            let message = format!(
                "The instance '{id}' has not exactly one interface. Please specify an interface ID instead."
            );
            Err(Refusal::new("InvalidInstanceID", 400, message))
        }
    }
}

fn show_transitions(xml: &mut Xml, transitions: &[Transition]) {
    xml.list("instancesSet", transitions, |xml, transition| {
        xml.leaf("instanceId", &transition.instance);
        instances::state(xml, "currentState", transition.current);
        instances::state(xml, "previousState", transition.previous);
    });
}
