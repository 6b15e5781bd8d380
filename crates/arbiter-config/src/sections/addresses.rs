//! `[[address]]`.

use super::role;
use crate::keys::{Holds::*, Key, keys};
use crate::profile::Profile;
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::ids::PathId;
use arbiter_core::policy::{Address, AddressId, Connection, Policy, Resource, Route};
use std::net::Ipv4Addr;

keys! {
    /// An address that moves between two gateways. All routes over its paths move with it. [addresses.md](addresses.md) has examples.
    "[[address]]" and Address::NUMBERS;
    /// The address's name. Commands take it like the name of a route.
    NAME = Key::new("name", Text, "public").required().at("id");
    /// An Elastic IP, by its allocation id (`eipalloc-…`).
    ELASTIC_IP = Key::new("elastic_ip", Form("an allocation id"), "eipalloc-0a1b2c3d").or("either this or `private_ip`").at("destination");
    /// A secondary private address. Both gateways must be in its subnet.
    PRIVATE_IP = Key::new("private_ip", Form("an IPv4 address"), "172.16.1.50").at("destination");
    /// One path of each of the two gateways. The first one gets the address if neither has it.
    PATHS = Key::new("paths", NamesOf("path"), "[\"tunnel-1\", \"tunnel-2\"]").required();
    /// For each path, the private address of its gateway with which the Elastic IP is associated. With secondary addresses, the gateways
    /// keep their own public addresses.
    ASSOCIATE_WITH = Key::new("associate_with", Texts, "[\"172.16.1.50\", \"172.16.2.50\"]").or("the primary private addresses");
    /// A connection of strongSwan. The gateway with the address opens it, and the other one closes it.
    CONNECTION = Key::new("connection", Text, "site");
    /// strongSwan's socket, for `connection`.
    VICI = Key::new("vici", Text, "/run/charon.vici").or_this();
    /// If the address and its gateways belong to another account: the role there that the nodes assume ([accounts.md](accounts.md)).
    ROLE = role::ROLE;
    /// The external id that `role` asks for.
    EXTERNAL_ID = role::EXTERNAL_ID;
}

/// In the policy, addresses are the first routes.
pub(super) fn read(root: &mut Table<'_, '_>, on_premises: bool) -> Vec<Route> {
    let (section, mut routes) = (section(), Vec::new());
    for (i, raw) in root.tables("address").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("routes[{i}]"));
        let socket = table.exact_text(VICI).unwrap_or_default().to_owned();
        let connection = table.text(CONNECTION).map(|name| Connection { name: name.to_owned(), socket });
        let mut address =
            Address { associate_with: associate_with(&mut table), connection, ..Address::default() };
        table.numbers(Address::NUMBERS, Profile::Normal, &mut address);
        routes.push(Route {
            id: table.name(NAME),
            resource: Resource::Address { id: id(&mut table), settings: address },
            paths: table.texts(PATHS).into_iter().flatten().map(PathId::from).collect(),
            // Its routes wait for it.
            importance: 0,
            role: role::read(&mut table, on_premises),
            ..Route::default()
        });
    }
    routes
}

fn id(table: &mut Table<'_, '_>) -> String {
    if table.has(PRIVATE_IP) {
        if table.has(ELASTIC_IP) {
            table.error(
                ELASTIC_IP.field,
                "an address has `elastic_ip` or `private_ip`, not both",
                "to name the private addresses of an Elastic IP, use `associate_with`",
            );
        }
        return table.parsed::<Ipv4Addr>(PRIVATE_IP).map(|address| address.to_string()).unwrap_or_default();
    }
    let id: String = table.name(ELASTIC_IP.required());
    if id.parse::<Ipv4Addr>().is_ok() {
        let help = format!("`aws ec2 describe-addresses --public-ips {id}` shows it");
        table.error(ELASTIC_IP.field, "write the allocation id of the Elastic IP, not the address", help);
    }
    id
}

fn associate_with(table: &mut Table<'_, '_>) -> Vec<Ipv4Addr> {
    let texts = table.texts(ASSOCIATE_WITH).unwrap_or_default();
    let parsed: Result<_, _> = texts.iter().map(|text| text.parse().map_err(|_| text)).collect();
    parsed.unwrap_or_else(|text| {
        let help = format!("for example `{} = {}`", ASSOCIATE_WITH.name, ASSOCIATE_WITH.example());
        table.error(ASSOCIATE_WITH.field, format!("`{text}` is not an IPv4 address"), help);
        Vec::new()
    })
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for (route, address) in policy.addresses() {
        page.table("[[address]]");
        page.text(NAME, &route.id);
        let is_private = matches!(route.address_id(), Some(AddressId::Private(_)));
        page.text(if is_private { PRIVATE_IP } else { ELASTIC_IP }, route.destination());
        page.texts(PATHS, &route.paths);
        if !address.associate_with.is_empty() {
            page.texts(ASSOCIATE_WITH, &address.associate_with);
        }
        if let Some(connection) = &address.connection {
            page.text(CONNECTION, &connection.name);
            page.text(VICI, &connection.socket);
        }
        page.numbers(Address::NUMBERS, address);
        role::write(route.role.as_ref(), page);
    }
}
