//! The lab's faults, and their repair.
//!
//! Packets are dropped by nftables: each fault has its own table, on the router where it happens. Hosts and processes are killed. The
//! lab records all active faults, so that `heal` repairs exactly these.

use super::accounts;
use super::charon::{self, CHILD};
use super::cluster::{PORT, host_of, node_of};
use super::installation;
use super::lab::{Inner, Lab};
use super::machine::Service;
use super::private_line::Transfer;
use super::site_cluster;
use super::topology::{Host, SIDES, Side, VPC_NET};
use crate::endpoint::EndpointHandle;
use crate::reference::GATEWAYS;
use crate::world::{BootBehaviour, InstanceState, StopBehaviour, World};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An MTU black hole drops packets that are longer than this. Small probes and keepalives pass.
const BLACK_HOLE_BYTES: u16 = 900;

/// The MTU of a narrow hop.
const NARROW_BYTES: u16 = 1_300;

/// Several firewalls take a longer ping for an attack.
const LARGE_PING_BYTES: u32 = 1_024;

/// The TCP port of an office's servers.
pub(super) const USERS_PORT: u16 = 443;

/// The faults of `scripts/lab fault`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum FaultName {
    /// The internet drops the IKE and ESP packets of one tunnel, in both directions
    TunnelCut,
    /// The same for both tunnels
    BothTunnelsCut,
    /// A gateway loses power
    GatewayCrash,
    /// An on-premises router loses power
    RouterDead,
    /// strongSwan on an on-premises router restarts, and then needs 2.2 s for the first answer of each negotiation
    RouterSlow,
    /// The LAN behind an on-premises router fails; the router's tunnel stays up
    RemoteDead,
    /// No packet passes between the two gateways; everything else works
    LineCut,
    /// A gateway is cut off from the VPC, and so loses its tunnel, but still reaches the EC2 API
    GatewayCutOff,
    /// No packet passes between a gateway and the two other nodes; everything else works
    NodesCutOff,
    /// A gateway loses power and can't be started; its private subnet is cut off
    ZoneLost,
    /// The witness loses power
    WitnessLost,
    /// A gateway's kernel stops forwarding; its tunnel stays up
    IpForwardOff,
    /// One tunnel loses long packets
    MtuBlackHole,
    /// An on-premises router drops the long packets that may not be fragmented, and tells nobody
    NarrowHop,
    /// A gateway's forward chain drops everything, as after the installation of Docker
    DropsAll,
    /// It drops the packets from private-1
    DropsSubnet,
    /// It drops the packets to private-1
    DropsReplies,
    /// It drops the SYNs of new TCP connections
    DropsSyns,
    /// It drops long packets
    DropsLarge,
    /// It drops the packets to TCP port 443
    DropsPort,
    /// It drops the packets from the witness, which only a probe of a route sends there
    DropsWitness,
    /// An on-premises router can't reach private-1, and still announces it
    ReturnRouteLost,
    /// An on-premises router drops the SYNs of private-1
    RouterDropsSyns,
    /// Both routers drop long pings, and no other long packets
    LargePingsDropped,
    /// The host at the site drops all SYNs but those to port 443, as after `ufw enable`
    HostClosesPorts,
    /// The core router forwards nothing; both tunnels stay up
    SiteDown,
    /// `arbiterd` on a gateway is killed; the gateway still forwards
    ArbiterdKilled,
    /// Both tunnels lose random packets, in each direction
    Loss,
    /// The same for one tunnel
    TunnelLoss,
    /// The data centre's nodes can't reach the cloud's nodes; everything else works
    SiteCutOff,
    /// An operator terminates the child SA of one tunnel on the gateway; nothing sets it up again
    ChildTerminated,
    /// An on-premises router's own pings through its tunnel are lost; everything else works
    SiteProbeBlind,
    /// The private line loses all packets. Only with `--site direct-connect`, like the next three
    PrivateLineCut,
    /// The private line loses random packets, in each direction
    PrivateLineLoss,
    /// Packets over the private line reach the data centre 40 to 80 ms late
    PrivateLineSlow,
    /// The same, 200 to 400 ms late
    PrivateLineCongested,
}

impl FaultName {
    pub fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// What a host with this fault does not forward, as a match of nftables. The empty one matches everything.
    fn dropped(self) -> String {
        let subnet = SIDES[0].private_net;
        match self {
            Self::DropsSubnet => format!("ip saddr {subnet}"),
            Self::DropsReplies => format!("ip daddr {subnet}"),
            Self::DropsSyns => "tcp flags & (syn | ack) == syn".to_owned(),
            Self::RouterDropsSyns => format!("ip saddr {subnet} {}", Self::DropsSyns.dropped()),
            Self::DropsLarge => format!("ip length > {BLACK_HOLE_BYTES}"),
            Self::NarrowHop => format!("ip length > {NARROW_BYTES} ip frag-off & 0x4000 != 0"),
            Self::DropsPort => format!("tcp dport {USERS_PORT}"),
            Self::DropsWitness => format!("ip saddr {}", Host::Witness.address()),
            _ => String::new(),
        }
    }
}

/// The zone of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Zone {
    /// strongswan-1, tunnel-1, router-1, private-1
    #[default]
    A,
    /// strongswan-2, tunnel-2, router-2, private-2
    B,
}

impl Zone {
    pub const fn side(self) -> &'static Side {
        match self {
            Self::A => &SIDES[0],
            Self::B => &SIDES[1],
        }
    }
}

/// A fault to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct FaultOrder {
    pub name: FaultName,
    pub zone: Zone,
    /// The packet loss, for `loss`, `tunnel-loss` and `private-line-loss` only.
    pub percent: u8,
}

/// The active faults, and what must be undone to repair them.
#[derive(Debug, Default)]
pub(super) struct ActiveFaults {
    orders: BTreeSet<FaultOrder>,
    /// The nftables tables of the faults, by host and name.
    tables: BTreeSet<(Host, String)>,
    /// Gateways whose kernel does not forward.
    not_forwarding: BTreeSet<Host>,
    /// What slows the private line down.
    transfer: Option<Transfer>,
}

impl ActiveFaults {
    /// The faults that were injected and not repaired.
    pub fn orders(&self) -> impl Iterator<Item = &FaultOrder> {
        self.orders.iter()
    }
}

impl Lab {
    /// Injects a fault. It is in effect when this returns.
    pub async fn make(&self, order: FaultOrder) -> anyhow::Result<()> {
        let FaultOrder { name, zone, percent } = order;
        let side = zone.side();
        let mut inner = self.lock().await;
        inner.active_faults.orders.insert(order);
        let inner = &mut *inner;
        let chance = format!("numgen random mod 100 < {percent} counter drop");
        match name {
            FaultName::TunnelCut => {
                // A shared tunnel is cut at one gateway, so that the other one can open it.
                let shared = self.settings.site.shares_address();
                let (at, end) =
                    if shared { (Host::Vpc, side.gateway) } else { (Host::Internet, side.router) };
                inner.drop_at(at, "tunnel_cut", &Rules::of_tunnel(end, "drop")).await
            }
            FaultName::BothTunnelsCut => {
                inner.drop_at(Host::Internet, "both_tunnels_cut", &Rules::of_both_tunnels("drop")).await
            }
            FaultName::GatewayCrash => self.crash_gateway(inner, side.gateway).await,
            FaultName::RouterDead => self.switch_off(inner, side.router, false).await,
            FaultName::RouterSlow => {
                charon::slow_down(side.router, inner.machine(side.router)?, self.esp).await
            }
            FaultName::RemoteDead => {
                inner.drop_at(Host::Core, "remote_dead", &Rules::all_of(side.router)).await
            }
            FaultName::LineCut => inner.drop_at(Host::Vpc, "line_cut", &Rules::between_gateways()).await,
            FaultName::GatewayCutOff => {
                inner.drop_at(Host::Vpc, "gateway_cut_off", &Rules::all_of(side.gateway)).await
            }
            FaultName::NodesCutOff => inner.drop_at(Host::Vpc, "nodes", &Rules::to_other_nodes(side)).await,
            FaultName::ZoneLost => {
                let instance = instance_of(side.gateway);
                self.edit(|world| world.set_boot_behaviour(instance, BootBehaviour::FallsBack))?;
                self.crash_gateway(inner, side.gateway).await?;
                inner.drop_at(Host::Vpc, "zone_lost", &Rules::all_of(side.private)).await
            }
            FaultName::WitnessLost => self.switch_off(inner, Host::Witness, false).await,
            FaultName::IpForwardOff => {
                inner.machine(side.gateway)?.set_forwarding(false).await?;
                inner.active_faults.not_forwarding.insert(side.gateway);
                Ok(())
            }
            FaultName::MtuBlackHole => {
                let rules = Rules::of_tunnel(side.router, &format!("ip length > {BLACK_HOLE_BYTES} drop"));
                inner.drop_at(Host::Internet, "mtu_black_hole", &rules).await
            }
            FaultName::DropsAll
            | FaultName::DropsSubnet
            | FaultName::DropsReplies
            | FaultName::DropsSyns
            | FaultName::DropsLarge
            | FaultName::DropsPort
            | FaultName::DropsWitness => inner.drop_at(side.gateway, "drops", &Rules::forwarded(name)).await,
            FaultName::RouterDropsSyns | FaultName::NarrowHop => {
                inner.drop_at(side.router, "drops", &Rules::forwarded(name)).await
            }
            FaultName::LargePingsDropped => {
                let rules =
                    Rules::arriving(&format!("icmp type echo-request ip length > {LARGE_PING_BYTES}"));
                for side in SIDES {
                    inner.drop_at(side.router, "large_pings", &rules).await?;
                }
                Ok(())
            }
            FaultName::HostClosesPorts => {
                let closed = format!("tcp dport != {USERS_PORT} {}", FaultName::DropsSyns.dropped());
                inner.drop_at(Host::OnPremises, "closed_ports", &Rules::arriving(&closed)).await
            }
            FaultName::SiteDown => inner.drop_at(Host::Core, "drops", &Rules::forwarded(name)).await,
            FaultName::ReturnRouteLost => inner.drop_at(side.router, "no_return", &Rules::to_subnet()).await,
            FaultName::ArbiterdKilled if self.settings.installation.is_some() => {
                // The stop comes before systemd's restart.
                self.systemctl(side.gateway, &["kill", "--signal=KILL", "arbiterd"]).await?;
                self.systemctl(side.gateway, &["stop", "arbiterd"]).await
            }
            FaultName::ArbiterdKilled => inner.machine(side.gateway)?.kill(Service::Arbiterd).await,
            FaultName::Loss => inner.drop_at(Host::Internet, "loss", &Rules::of_both_tunnels(&chance)).await,
            FaultName::TunnelLoss => {
                inner.drop_at(Host::Internet, "loss", &Rules::of_tunnel(side.router, &chance)).await
            }
            FaultName::SiteCutOff => {
                for host in site_cluster::HOSTS {
                    inner.drop_at(host, "site_cut_off", &Rules::to_cloud_nodes()).await?;
                }
                Ok(())
            }
            FaultName::ChildTerminated => {
                let gateway = inner.machine(side.gateway)?;
                gateway.run(&["swanctl", "--terminate", "--child", CHILD], "").await.map(|_| ())
            }
            FaultName::SiteProbeBlind => {
                inner.drop_at(side.router, "site_probe_blind", &Rules::pings_to(side.inner_gateway)).await
            }
            FaultName::PrivateLineCut => inner.drop_at(Host::Vgw, "cut", &Rules::all_of(Host::Core)).await,
            FaultName::PrivateLineLoss => {
                inner.drop_at(Host::Vgw, "loss", &Rules::at_link_of(Host::Core, &[&chance])).await
            }
            FaultName::PrivateLineSlow => self.slow_down(inner, "8mbit").await,
            FaultName::PrivateLineCongested => self.slow_down(inner, "1800kbit").await,
        }
    }

    async fn slow_down(&self, inner: &mut Inner, rate: &str) -> anyhow::Result<()> {
        inner.active_faults.transfer =
            Some(Transfer::start(inner.machine(Host::Vgw)?, &self.pids, rate).await?);
        Ok(())
    }

    /// Repairs everything. Hosts that EC2 has stopped come back when EC2 starts them.
    pub async fn heal(&self) -> anyhow::Result<()> {
        let mut guard = self.lock().await;
        let inner = &mut *guard;
        for (host, table) in std::mem::take(&mut inner.active_faults.tables) {
            if let Some(machine) = inner.machines.get(&host) {
                machine.nft(&format!("table inet {table}\ndelete table inet {table}\n")).await?;
            }
        }
        if let Some(transfer) = inner.active_faults.transfer.take() {
            transfer.end(inner.machine(Host::Vgw)?).await?;
        }
        for host in std::mem::take(&mut inner.active_faults.not_forwarding) {
            if let Some(machine) = inner.machines.get(&host) {
                machine.set_forwarding(true).await?;
            }
        }
        for order in std::mem::take(&mut inner.active_faults.orders) {
            if order.name == FaultName::RouterSlow {
                self.switch_off(inner, order.zone.side().router, false).await?;
            }
            if order.name == FaultName::ArbiterdKilled
                && let Some(gateway) = inner.machines.get(&order.zone.side().gateway)
                && gateway.runs(Service::System)
            {
                self.systemctl(order.zone.side().gateway, &["start", "arbiterd"]).await?;
            }
            if order.name == FaultName::ChildTerminated
                && let Some(gateway) = inner.machines.get(&order.zone.side().gateway)
            {
                gateway.run(&["swanctl", "--initiate", "--child", CHILD], "").await?;
            }
        }
        repair_ec2(&self.endpoint)?;
        for host in self.settings.hosts() {
            if self.is_powered(host) {
                self.boot(inner, host).await?;
                self.start_services(inner, host).await?;
            }
        }
        Ok(())
    }

    /// Whether the host has power: for EC2, its instance is running. Hosts that are no EC2 instances always have power.
    pub fn is_powered(&self, host: Host) -> bool {
        if self.settings.installation.is_some() && node_of(host).is_some() {
            return self
                .endpoint
                .world()
                .look(|world| installation::world::running_on(world, host).is_some());
        }
        let instance = GATEWAYS.into_iter().find(|it| host_of(it.node) == host).map(|it| it.instance);
        let Some(instance) = instance else { return true };
        let state = self.endpoint.world().look(|world| world.instances.get(instance).map(|it| it.state));
        state == Some(InstanceState::Running)
    }

    pub async fn crash_gateway(&self, inner: &mut Inner, gateway: Host) -> anyhow::Result<()> {
        self.switch_off(inner, gateway, false).await?;
        // For EC2, a dead host is a running instance that fails its status checks.
        self.edit(|world| world.set_impaired(instance_of(gateway), Some(true), None))
    }

    pub fn edit(
        &self,
        edit: impl FnOnce(&mut World) -> Result<(), crate::world::Refusal>,
    ) -> anyhow::Result<()> {
        self.endpoint.world().edit(|world, _| edit(world)).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))
    }
}

/// Repairs the EC2 endpoint, also after changes through its control paths: removes faults of calls, and lets instances stop and boot.
fn repair_ec2(endpoint: &EndpointHandle) -> anyhow::Result<()> {
    endpoint.faults().clear();
    endpoint.roles().set_refusing(accounts::OTHER, false);
    let repaired = endpoint.world().edit(|world, act| {
        GATEWAYS.iter().try_for_each(|gateway| {
            world.set_stop_behaviour(act, gateway.instance, StopBehaviour::Normal)?;
            world.set_boot_behaviour(gateway.instance, BootBehaviour::Normal)?;
            world.set_impaired(gateway.instance, Some(false), Some(false))
        })
    });
    repaired.map_err(|refusal| anyhow::anyhow!("{refusal:?}"))
}

impl Inner {
    /// Adds the rules of a fault on a host. They apply before all other rules there.
    async fn drop_at(&mut self, host: Host, table: &str, rules: &Rules) -> anyhow::Result<()> {
        self.machine(host)?.nft(&rules.table(table)).await?;
        self.active_faults.tables.insert((host, table.to_owned()));
        Ok(())
    }
}

/// Rules for packets that enter a host, and for packets that leave it. The first can match where a packet came from, the second where
/// it goes to. So packets to and from the host itself are dropped too.
#[derive(Debug, Default)]
struct Rules {
    inward: String,
    outward: String,
    /// These spare the host's own packets.
    forward: String,
}

impl Rules {
    /// The same conditions in both directions, for packets from and to the host at the other end of a link.
    fn at_link_of(neighbour: Host, conditions: &[&str]) -> Self {
        let line = |way: &str, condition: &&str| format!("        {way} \"{neighbour}\" {condition}\n");
        let all = |way| conditions.iter().map(|condition| line(way, condition)).collect();
        Self { inward: all("iifname"), outward: all("oifname"), ..Self::default() }
    }

    /// Drops everything.
    fn all_of(neighbour: Host) -> Self {
        Self::at_link_of(neighbour, &["drop"])
    }

    /// Applies a verdict to the IKE and ESP packets of a tunnel, on the link to one end. Both ends use the same ports, so one rule for each
    /// packet is enough.
    fn of_tunnel(end: Host, verdict: &str) -> Self {
        let udp = format!("udp dport {{ 500, 4500 }} {verdict}");
        let esp = format!("ip protocol esp {verdict}");
        Self::at_link_of(end, &[&udp, &esp])
    }

    fn of_both_tunnels(verdict: &str) -> Self {
        let [a, b] = SIDES.map(|side| Self::of_tunnel(side.router, verdict));
        Self { inward: a.inward + &b.inward, outward: a.outward + &b.outward, ..Self::default() }
    }

    fn between_gateways() -> Self {
        let [a, b] = SIDES.map(|side| side.gateway_address);
        let inward =
            format!("        ip saddr {a} ip daddr {b} drop\n        ip saddr {b} ip daddr {a} drop\n");
        Self { inward, ..Self::default() }
    }

    fn to_other_nodes(side: &Side) -> Self {
        let nodes = [Host::Strongswan1, Host::Strongswan2, Host::Witness].map(Host::address).join(", ");
        Self::at_link_of(side.gateway, &[&format!("ip saddr {{ {nodes} }} ip daddr {{ {nodes} }} drop")])
    }

    /// Drops packets to the nodes in the VPC.
    fn to_cloud_nodes() -> Self {
        let outward = format!("        ip daddr {VPC_NET} tcp dport {PORT} drop\n");
        Self { outward, ..Self::default() }
    }

    /// Drops pings to one address before they leave.
    fn pings_to(address: &str) -> Self {
        let outward = format!("        ip daddr {address} icmp type echo-request drop\n");
        Self { outward, ..Self::default() }
    }

    fn forwarded(fault: FaultName) -> Self {
        Self { forward: format!("        {} drop\n", fault.dropped()), ..Self::default() }
    }

    fn arriving(condition: &str) -> Self {
        Self { inward: format!("        {condition} drop\n"), ..Self::default() }
    }

    fn to_subnet() -> Self {
        Self { outward: format!("        ip daddr {} drop\n", SIDES[0].private_net), ..Self::default() }
    }

    /// The nftables table of a fault. A second fault with the same name adds rules to it.
    fn table(&self, name: &str) -> String {
        let chain = |hook: &str, rules: &str| {
            format!("    chain {hook} {{\n        type filter hook {hook} priority -300;\n{rules}    }}\n")
        };
        let chains = chain("prerouting", &self.inward)
            + &chain("forward", &self.forward)
            + &chain("postrouting", &self.outward);
        format!("table inet {name} {{\n{chains}}}\n")
    }
}

pub(super) fn instance_of(gateway: Host) -> &'static str {
    let node = node_of(gateway);
    GATEWAYS.into_iter().find(|it| Some(it.node) == node).map_or("", |it| it.instance)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::{Endpoint, EndpointSettings};
    use crate::faults::{Effect, Fault};

    #[tokio::test]
    async fn heal_repairs_the_ec2_endpoint_and_keeps_its_latency() {
        let endpoint = Endpoint::start(EndpointSettings::default()).await.expect("a free port on loopback");
        let latency = Effect::Latency { before_ms: 150, after_ms: 0 };
        let usual = endpoint.faults().set_permanent(Fault::on("*", latency)).expect("within bounds");
        endpoint.faults().set(Fault::on("*", Effect::Deny)).expect("within bounds");
        let gateway = GATEWAYS[0].instance;
        let stuck =
            endpoint.world().edit(|world, act| world.set_stop_behaviour(act, gateway, StopBehaviour::Stuck));
        stuck.expect("it is there");
        repair_ec2(&endpoint).expect("all gateways are there");
        let left: Vec<_> = endpoint.faults().list().iter().map(|set| set.id).collect();
        assert_eq!(left, [usual]);
        let stop = endpoint.world().look(|world| world.instances[gateway].stop);
        assert_eq!(stop, StopBehaviour::Normal);
    }

    #[test]
    fn a_cut_affects_both_directions_of_one_tunnel_only() {
        let table = Rules::of_tunnel(Host::Router1, "drop").table("tunnel_cut");
        assert!(table.contains("iifname \"router-1\" udp dport { 500, 4500 } drop"), "{table}");
        assert!(table.contains("oifname \"router-1\" udp dport { 500, 4500 } drop"), "{table}");
        assert!(!table.contains("router-2"), "{table}");
        let both = Rules::of_both_tunnels("drop").table("both");
        assert_eq!(both.matches("drop").count(), 8, "{both}");
    }

    #[test]
    fn the_connection_between_the_gateways_is_cut_in_both_directions() {
        let table = Rules::between_gateways().table("line_cut");
        assert!(table.contains("ip saddr 172.16.1.157 ip daddr 172.16.2.126 drop"), "{table}");
        assert!(table.contains("ip saddr 172.16.2.126 ip daddr 172.16.1.157 drop"), "{table}");
    }

    #[test]
    fn every_gateway_has_an_instance() {
        for side in &SIDES {
            assert!(instance_of(side.gateway).starts_with("i-"));
        }
    }
}
