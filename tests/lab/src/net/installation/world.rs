//! The account of an installation: what a reader of the quick start has, and what `aws.sh` adds.

use crate::net::topology::{Host, WITNESS_NET};
use crate::reference::{GATEWAYS, Node};
use crate::world::{Act, Destination, Instance, InstanceState, Interface, Refusal, TAG, Target, World};

const WITNESS_SUBNET: &str = "subnet-0c3d4e5f60718293a";
const WITNESS_INTERFACE: &str = "eni-0c3d5e7f9a1b2c4d6";
const MAIN_TABLE: &str = "rtb-5c9a6333";
const NAT_GATEWAY: &str = "nat-0d4e5f60718293a4b";

/// A third private subnet, with a table of its own that has no route to the site yet. Its host is `witness-2`.
const NEW_SUBNET: &str = "subnet-0d4e5f60718293a4b";
pub(super) const NEW_TABLE: &str = "rtb-0a1b2c3d";

/// The reference case without tags and without a witness, and with a subnet in a third zone.
pub(in crate::net) fn before_quick_start() -> Result<World, Refusal> {
    let mut world = World::reference();
    tag_gateways_and_tables(&mut world, None)?;

    world.add_subnet(WITNESS_SUBNET, Node::Witness.zone(), WITNESS_NET);
    world.gateways.insert(NAT_GATEWAY.to_owned());
    world.main_tables.insert(MAIN_TABLE.to_owned());
    add_table(&mut world, MAIN_TABLE, "main", None)?;
    let nat = Target::NatGateway(NAT_GATEWAY.to_owned());
    world.set_route(Act::by_hand(0), MAIN_TABLE, &Destination::parse("0.0.0.0/0")?, Some(nat))?;

    // `init` gives the witness the first free address, and that must be the address of the lab's host.
    for last in 4..10 {
        let id = format!("eni-{last:017x}");
        let address = format!("172.16.5.{last}");
        world.create_interface(Interface::available(&id, Node::Witness.zone(), WITNESS_SUBNET, &address))?;
    }

    world.add_subnet(NEW_SUBNET, Node::Witness2.zone(), "172.16.6.0/24");
    add_table(&mut world, NEW_TABLE, "private-3", Some(NEW_SUBNET))?;

    world.take_changes();
    Ok(world)
}

fn add_table(world: &mut World, id: &str, name: &str, subnet: Option<&str>) -> Result<(), Refusal> {
    let table = world.new_table(id, name, subnet);
    world.tables.insert(id.to_owned(), table);
    world.set_tag(id, TAG.0, None)
}

fn tag_gateways_and_tables(world: &mut World, value: Option<&str>) -> Result<(), Refusal> {
    let mut ids = GATEWAYS.iter().flat_map(|gateway| [gateway.instance, gateway.table]);
    ids.try_for_each(|id| world.set_tag(id, TAG.0, value))
}

/// Stands in for `aws.sh`, which needs IAM and security groups: sets the tags, and launches the witness.
pub(in crate::net) fn prepare_aws(world: &mut World, act: Act) -> Result<(), Refusal> {
    tag_gateways_and_tables(world, Some(TAG.1))?;

    let zone = Node::Witness.zone();
    let address = Host::Witness.address();
    world.create_interface(Interface::available(WITNESS_INTERFACE, zone, WITNESS_SUBNET, address))?;
    let witness = world.launch(act, WITNESS_INTERFACE)?;
    world.set_tag(&witness, "Name", Some(Node::Witness.name()))
}

/// The host of an instance. Each subnet of the lab has one host.
pub(in crate::net) fn host_of(instance: &Instance) -> Option<Host> {
    Host::every().find(|host| subnet_of(host.address()) == subnet_of(&instance.private_ip))
}

/// The instance that runs on a host now.
pub(in crate::net) fn running_on(world: &World, host: Host) -> Option<&Instance> {
    let mut running = world.instances.values().filter(|instance| instance.state == InstanceState::Running);
    running.find(|instance| host_of(instance) == Some(host))
}

/// The first three numbers of an address.
fn subnet_of(address: &str) -> &str {
    address.rsplit_once('.').map_or(address, |(subnet, _)| subnet)
}
