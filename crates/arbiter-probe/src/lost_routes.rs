//! Notices that this gateway's kernel no longer forwards the site's packets into a tunnel.
//!
//! A probe is a packet of the gateway itself, mostly for the far end of the tunnel. It can come back while the route to the site is gone:
//! the kernel removes that route when the tunnel's interface goes down, and does not restore it. So the kernel is asked, after each change,
//! where forwarded packets would go. If they miss the tunnel, the probes of its path are `Down`, whatever their answers.

use crate::interfaces::{EVERYTHING, exit_of};
use crate::shared::Shared;
use crate::traffic_reports::probes_of_own_paths;
use arbiter_core::destination::Destination;
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::policy::{Policy, Probe, ProbeKind, ProbeRole};
use arbiter_core::state::ClusterState;
use arbiter_linux::{Arrival, Way, WayChanges, own_way};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// A route counts as lost if it is still missing after this time. A script that removes a route and adds it again needs less. A probe that
/// was `Down` needs more to become `Up`.
const CONFIRM_AFTER: Duration = Duration::from_millis(100);

/// The pause after each look. The routes of a router can change all the time.
const PAUSE: Duration = Duration::from_millis(50);

/// When to try again if the kernel can't be asked.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// Reserved addresses. No host has a route for them but its default route.
const FAR_AWAY_IPV6: Ipv6Net = Ipv6Net::new_assert(Ipv6Addr::new(0x4000, 0, 0, 0, 0, 0, 0, 0), 3);

/// Why each of some probes does not count as `Up`.
type Reasons = BTreeMap<ProbeId, String>;

/// Watches the kernel for the probes of one prober.
#[derive(Clone)]
pub struct LostRoutes {
    pub(crate) shared: Arc<Shared>,
}

impl LostRoutes {
    /// Runs until the node ends.
    pub async fn watch(self, me: NodeId, mut states: watch::Receiver<Arc<ClusterState>>) {
        let mut memory = Memory::default();
        while let Err(error) = self.follow(me, &mut states, &mut memory).await {
            tracing::warn!(%error, "the kernel can't be asked where it forwards packets; a lost route is not noticed");
            self.shared.overrule(Reasons::new());
            sleep(RETRY_AFTER).await;
        }
    }

    async fn follow(
        &self,
        me: NodeId,
        states: &mut watch::Receiver<Arc<ClusterState>>,
        memory: &mut Memory,
    ) -> io::Result<()> {
        let mut changes = WayChanges::subscribe()?;
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            let mut reasons = look(me, &state.policy, memory).await?;
            if reasons.keys().any(|probe| !self.shared.overruled().has(probe)) {
                sleep(CONFIRM_AFTER).await;
                reasons = look(me, &state.policy, memory).await?;
            }
            self.shared.overrule(reasons);

            sleep(PAUSE).await;
            let has_gateway = state.policy.gateway_of_node(me).is_some();
            tokio::select! {
                changed = changes.changed(), if has_gateway => changed?,
                newer = states.wait_for(|newer| newer.policy != state.policy) => {
                    if newer.is_err() {
                        return Ok(());
                    }
                }
            }
        }
    }
}

/// Asks the kernel on a thread of its own, because it may have to search its tables.
async fn look(me: NodeId, policy: &Arc<Policy>, memory: &mut Memory) -> io::Result<Reasons> {
    let policy = Arc::clone(policy);
    let mut known = memory.clone();
    let asking = tokio::task::spawn_blocking(move || {
        // An interface can disappear between two questions.
        let reasons = known.judge(me, &policy).or_else(|_| known.judge(me, &policy));
        (reasons, known)
    });

    let (reasons, known) = asking.await.map_err(io::Error::other)?;
    *memory = known;
    reasons
}

#[derive(Debug, Clone, Default)]
struct Memory(BTreeMap<PathId, Entered>);

/// The networks whose packets this process has seen enter the tunnel of a path.
#[derive(Debug, Clone, Default)]
struct Entered {
    ipv4: BTreeSet<Ipv4Net>,
    ipv6: BTreeSet<Ipv6Net>,
}

impl Memory {
    fn judge(&mut self, me: NodeId, policy: &Policy) -> io::Result<Reasons> {
        let paths = probes_of_own_paths(me, policy);
        self.0.retain(|path, _| paths.contains_key(path));

        let mut reasons = Reasons::new();
        if paths.is_empty() {
            return Ok(reasons);
        }
        let from_vpc = Arrival::from_vpc()?;

        for (path, mut probes) in paths {
            // That one speaks for all paths of the gateway.
            probes.retain(|probe| probe.role == ProbeRole::Required && probe.kind != ProbeKind::Forwarding);
            reasons.extend(answered_by_this_host(&probes)?);
            let Some(from_vpc) = &from_vpc else { continue };
            let Some(tunnel) = Tunnel::of(&probes, from_vpc)? else { continue };

            let entered = self.0.entry(path.clone()).or_default();
            let lost_ipv4 = tunnel.lost_among(&networks_of(policy, path), &mut entered.ipv4)?;
            let lost_ipv6 = tunnel.lost_among_ipv6(&ipv6_networks_of(policy, path), &mut entered.ipv6)?;
            if let Some(network) = lost_ipv4.map(IpNet::V4).or(lost_ipv6.map(IpNet::V6)) {
                let why = tunnel.explain(network)?;
                reasons.extend(probes.iter().map(|probe| (probe.id.clone(), why.clone())));
            }
        }
        Ok(reasons)
    }
}

/// The pings of a path, if each has a target on this host. Then no cut could end their answers. Loopback is for demonstrations.
fn answered_by_this_host(probes: &[&Probe]) -> io::Result<Reasons> {
    let mut reasons = Reasons::new();
    for probe in probes.iter().filter(|probe| probe.kind.sends_packets()) {
        let is_ping = matches!(probe.kind, ProbeKind::Icmp { .. });
        for target in probe.targets().filter(|target| is_ping && !target.is_loopback()) {
            if matches!(own_way(target, None)?, Way::Stays) {
                let why = format!(
                    "{target} is an address of this gateway itself, so no ping takes the tunnel. Name the far end"
                );
                reasons.insert(probe.id.clone(), why);
            }
        }
        if !reasons.contains_key(&probe.id) {
            return Ok(Reasons::new());
        }
    }
    Ok(reasons)
}

fn destinations_of(policy: &Policy, path: &PathId) -> impl Iterator<Item = Destination> {
    policy.routes.iter().filter(|route| route.paths.contains(path)).filter_map(|route| route.network())
}

/// The IPv4 destinations of the routes that can take a path.
fn networks_of(policy: &Policy, path: &PathId) -> BTreeSet<Ipv4Net> {
    destinations_of(policy, path)
        .filter_map(|destination| match destination {
            // Only EC2 knows its networks. Something must enter the tunnel.
            Destination::PrefixList(_) => Some(EVERYTHING),
            Destination::Network(_) => destination.ipv4(),
        })
        .collect()
}

fn ipv6_networks_of(policy: &Policy, path: &PathId) -> BTreeSet<Ipv6Net> {
    destinations_of(policy, path)
        .filter_map(|destination| match destination {
            Destination::Network(IpNet::V6(network)) => Some(network),
            _ => None,
        })
        .collect()
}

/// Where the probes of a path go.
struct Tunnel<'a> {
    from_vpc: &'a Arrival,
    /// At least one.
    interfaces: Vec<String>,
    probed: Vec<IpAddr>,
}

impl<'a> Tunnel<'a> {
    /// `None` if no probe leaves this host. Then they fail by themselves, or ask only strongSwan.
    fn of(probes: &[&Probe], from_vpc: &'a Arrival) -> io::Result<Option<Self>> {
        let mut interfaces = Vec::new();
        let mut probed = Vec::new();
        for probe in probes.iter().filter(|probe| probe.kind.sends_packets()) {
            interfaces.extend(exit_of(probe)?);
            probed.extend(probe.targets());
        }

        // Another probe may be for the peer's public address.
        if interfaces.iter().any(|interface| *interface != from_vpc.interface) {
            interfaces.retain(|interface| *interface != from_vpc.interface);
        }
        Ok((!interfaces.is_empty()).then_some(Self { from_vpc, interfaces, probed }))
    }

    /// A network for which the path must be `Down`. `entered`: those that were seen to enter the tunnel.
    ///
    /// A network that has never entered may take another way on purpose, and then it does so on all gateways. It must not end the failover
    /// of the others. So it counts only if the gateway has a tunnel for none of them.
    fn lost_among(
        &self,
        networks: &BTreeSet<Ipv4Net>,
        entered: &mut BTreeSet<Ipv4Net>,
    ) -> io::Result<Option<Ipv4Net>> {
        entered.retain(|network| networks.contains(network));

        let mut has_tunnel = false;
        for &network in networks {
            // A route for a probed host alone does not make up for a lost one.
            if self.from_vpc.forwards(network, &self.interfaces, &self.probed)? {
                entered.insert(network);
                has_tunnel = true;
            } else if entered.contains(&network) {
                return Ok(Some(network));
            } else {
                has_tunnel = has_tunnel || self.is_served_otherwise(network)?;
            }
        }
        Ok(networks.first().copied().filter(|_| !has_tunnel))
    }

    /// An IPv6 network counts only if it has entered before. Otherwise a gateway without IPv6 would end the failover of IPv4.
    fn lost_among_ipv6(
        &self,
        networks: &BTreeSet<Ipv6Net>,
        entered: &mut BTreeSet<Ipv6Net>,
    ) -> io::Result<Option<Ipv6Net>> {
        entered.retain(|network| networks.contains(network));

        for &network in networks {
            if self.has_tunnel_for(network)? {
                entered.insert(network);
            } else if entered.contains(&network) {
                return Ok(Some(network));
            }
        }
        Ok(None)
    }

    /// IPv6 may have another tunnel than the probed one. Any interface counts that neither default route takes.
    fn has_tunnel_for(&self, network: Ipv6Net) -> io::Result<bool> {
        let Way::Leaves { interface, .. } = self.from_vpc.way_into_ipv6(network)? else { return Ok(false) };
        if self.interfaces.contains(&interface) {
            return Ok(true);
        }

        let by_default = self.from_vpc.way_into_ipv6(FAR_AWAY_IPV6)?;
        Ok(interface != self.from_vpc.interface && by_default.interface() != Some(&interface))
    }

    /// Whether something but a lost route explains that the packets for this network don't enter the tunnel.
    fn is_served_otherwise(&self, network: Ipv4Net) -> io::Result<bool> {
        // The tunnel is only for the probed hosts.
        if self.from_vpc.forwards(network, &self.interfaces, &[])? {
            return Ok(true);
        }
        match self.from_vpc.way_into(network)?.interface() {
            // NAT may give them a destination for which the tunnel has a route.
            Some(interface) if interface == self.from_vpc.interface => {
                self.from_vpc.forwards(EVERYTHING, &self.interfaces, &self.probed)
            }
            Some(_another_tunnel) => Ok(true),
            None => Ok(false),
        }
    }

    fn explain(&self, network: IpNet) -> io::Result<String> {
        let tunnel = &self.interfaces[0];
        let (way, setting) = match network {
            IpNet::V4(network) => (self.from_vpc.way_into(network)?, "net.ipv4.ip_forward"),
            IpNet::V6(network) => (self.from_vpc.way_into_ipv6(network)?, "net.ipv6.conf.all.forwarding"),
        };

        Ok(match way {
            Way::Leaves { interface, .. } => format!(
                "this gateway has no route to {network} through {tunnel}, so forwarded packets would leave through {interface}. \
                 Restore the route"
            ),
            Way::Stays | Way::Refused => format!(
                "this gateway's kernel refuses to forward packets for {network}. Check its route through {tunnel}, and {setting}"
            ),
        })
    }
}
