//! What the caller has named, and the routes that are meant by it.

use super::scripts::Script;
use arbiter_core::destination::Destination;
use arbiter_core::policy::Target;
use arbiter_core::route_table::Source;
use arbiter_ec2::{VpcInterface, VpcTable};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The options of the command, with the contents of the scripts.
#[derive(Debug, Clone, Default)]
pub(super) struct Wanted {
    pub vpc: Option<String>,
    /// Only routes to these destinations. Empty: to all but default routes and those within the VPC.
    pub destinations: BTreeSet<Destination>,
    /// Instances that are gateways, whether routes point to them or not.
    pub gateways: BTreeSet<String>,
    pub scripts: Vec<Script>,
    pub witness: WantedWitness,
}

/// Which running instance may become the witness.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum WantedWitness {
    /// Any in a third zone. It is a suggestion in a file.
    #[default]
    Any,
    /// Only one with `witness` in its name. It gets permissions and a port, so nothing is guessed.
    Called,
    /// The one with this id, in any zone.
    Instance(String),
}

/// A route that points to a network interface.
#[derive(Debug, Clone, Copy)]
pub(super) struct ToInterface<'a> {
    pub table: &'a VpcTable,
    pub destination: &'a Destination,
    pub interface: &'a str,
}

impl ToInterface<'_> {
    /// Whether it leads to the VPC's own addresses. Then its target is mostly a firewall.
    fn is_within_vpc(&self) -> bool {
        let mut vpc =
            self.table.routes.iter().filter(|it| it.source == Source::Local).map(|it| &it.destination);
        vpc.any(|vpc| vpc == self.destination || vpc.strictly_contains(self.destination))
    }
}

/// All routes of these tables that point to interfaces and that `ReplaceRoute` can change.
pub(super) fn to_interfaces(tables: &[VpcTable]) -> impl Iterator<Item = ToInterface<'_>> {
    tables.iter().flat_map(|table| {
        table.routes.iter().filter_map(move |route| match &route.target {
            Target::Interface(interface) if route.source != Source::Propagated => {
                Some(ToInterface { table, destination: &route.destination, interface })
            }
            _ => None,
        })
    })
}

impl Wanted {
    /// The destinations that the options name, or else those of the scripts. Empty if neither does.
    pub(super) fn named_destinations(&self) -> BTreeSet<&Destination> {
        if self.destinations.is_empty() {
            self.scripts.iter().flat_map(|script| &script.destinations).collect()
        } else {
            self.destinations.iter().collect()
        }
    }

    /// The route tables whose routes the scripts move.
    pub(super) fn tables_of_scripts(&self) -> BTreeSet<&str> {
        self.scripts.iter().flat_map(Script::tables).collect()
    }

    /// The routes to interfaces that may be meant. Default routes usually lead to NAT instances, and routes within the VPC to
    /// firewalls, so they must be named. With scripts, only the scripts' tables count.
    pub(super) fn routes<'a>(&self, tables: &'a [VpcTable]) -> Vec<ToInterface<'a>> {
        let (named, of_scripts) = (self.named_destinations(), self.tables_of_scripts());
        let is_meant = |route: &ToInterface<'_>| {
            let destination = route.destination;
            let is_named = if named.is_empty() {
                !destination.is_everything() && !route.is_within_vpc()
            } else {
                named.contains(destination)
            };
            is_named && (of_scripts.is_empty() || of_scripts.contains(route.table.id.as_str()))
        };
        to_interfaces(tables).filter(is_meant).collect()
    }

    /// What the scripts name and the VPC does not have, each with its file.
    pub(super) fn unknown(&self, tables: &[VpcTable], interfaces: &[VpcInterface]) -> Vec<String> {
        let mut unknown = Vec::new();
        for script in &self.scripts {
            let of_tables = script.tables().filter(|id| !tables.iter().any(|it| it.id == **id));
            let other = script.other.as_deref().filter(|id| !interfaces.iter().any(|it| it.instance == **id));
            unknown.extend(of_tables.chain(other).map(|id| format!("{id} of {}", script.file)));
        }
        unknown
    }
}

impl Script {
    /// The instance of the other gateway: named by its id, or by a private address.
    pub(super) fn other_gateway<'a>(&'a self, interfaces: &'a [VpcInterface]) -> Option<&'a str> {
        let addresses = [self.other_address, self.remote];
        let has_address = |it: &&VpcInterface| addresses.contains(&Some(it.address));
        self.other.as_deref().or_else(|| interfaces.iter().find(has_address).map(|it| it.instance.as_str()))
    }

    /// The address behind the tunnel of the script's own gateway that the script pings.
    pub(super) fn far_end(&self, interfaces: &[VpcInterface]) -> Option<IpAddr> {
        self.remote.filter(|address| !interfaces.iter().any(|it| it.address == *address))
    }
}
