//! `[[gateway]]`.

use super::nodes::Names;
use super::{role, site};
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::ids::{GatewayId, InstanceId};
use arbiter_core::policy::{Gateway, Policy};

keys! {
    /// An instance that forwards traffic to the data centre. A node runs on each gateway.
    "[[gateway]]";
    /// The gateway's name.
    NAME = Key::new("name", Text, "strongswan-1").required().at("id");
    /// The node that runs on the gateway. It probes the gateway's tunnel.
    NODE = Key::new("node", NameOf("node"), "strongswan-1").required();
    /// The gateway's zone: the same as that of its node.
    ZONE = Key::new("zone", Text, "cn-north-1a").required();
    /// The EC2 instance (`i-…`), which is stopped and started if the gateway fails. Without it, it is the one that `interface` is
    /// attached to, also after the interface moves to another instance. Not with `[linux]`.
    INSTANCE = Key::new("instance", Form("the id of an instance"), "i-0f1e2d3c4b5a69788");
    /// The gateway's network interface (`eni-…`), to which routes point. Its source/destination check must be off. Not with `[linux]`.
    INTERFACE = Key::new("interface", Form("the id of a network interface"), "eni-23fbd87a").required();
    /// Whether the cluster may stop and start this gateway if it fails. It never does so in an Auto Scaling group, or if the gateway
    /// has a public address that is no Elastic IP, because that address would change.
    REMEDIATE = Key::flag("remediate", true);
    /// If the instance belongs to another account: the role there that the nodes assume ([accounts.md](accounts.md)).
    ROLE = role::ROLE;
    /// The external id that `role` asks for.
    EXTERNAL_ID = role::EXTERNAL_ID;
}

pub(super) fn read(root: &mut Table<'_, '_>, names: &Names, on_premises: bool) -> Vec<Gateway> {
    let (section, mut gateways) = (section(), Vec::new());
    for (i, raw) in root.tables("gateway").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("gateways[{i}]"));
        let id = table.name(NAME);
        let node: String = table.name(NODE);
        let (instance, interface) = machine(&mut table, &id, on_premises);
        gateways.push(Gateway {
            id,
            node: names.resolve(&mut table, NODE.field, &node),
            zone: table.name(ZONE),
            instance,
            interface,
            remediate: table.flag(REMEDIATE) && (!on_premises || table.has(REMEDIATE)),
            role: role::read(&mut table, on_premises),
        });
    }
    gateways
}

/// The instance and interface of a gateway. Without an instance in the file, the leader finds it by the interface. A router on premises
/// has no instance, so its own name is used.
fn machine(table: &mut Table<'_, '_>, id: &GatewayId, on_premises: bool) -> (InstanceId, String) {
    if on_premises {
        site::only_on_ec2(table, [INSTANCE, INTERFACE]);
        return (InstanceId(id.0.clone()), String::new());
    }
    let instance = table.text(INSTANCE);
    if instance.is_some_and(str::is_empty) {
        let help = "name the instance, or leave `instance` out: it is then found by the interface";
        table.error(INSTANCE.field, "`instance` is empty", help);
    }
    (instance.unwrap_or_default().into(), table.name(INTERFACE))
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for gateway in &policy.gateways {
        page.table("[[gateway]]");
        page.text(NAME, &gateway.id);
        page.text(NODE, policy.node_name(gateway.node));
        page.text(ZONE, &gateway.zone);
        if policy.linux.is_none() {
            page.some(INSTANCE, gateway.has_instance().then_some(&gateway.instance));
            page.text(INTERFACE, &gateway.interface);
            page.raw(REMEDIATE, gateway.remediate);
            role::write(gateway.role.as_ref(), page);
        }
    }
}
