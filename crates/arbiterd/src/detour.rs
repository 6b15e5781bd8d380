//! The detours of this node's gateway: while its own tunnel fails, its packets for the site go through another gateway.
//!
//! ```text
//!  probes of the own tunnel ──┐
//!  probes of the link ────────┼─► decision (`arbiter_core::detour`) ─► a route in this host's kernel
//!  control loop: other paths ─┘                                     └─► control loop: reports to all nodes
//! ```

use arbiter_config::{DetourConfig, LocalConfig};
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_control::{Control, Snapshot};
use arbiter_core::destination::Destination;
use arbiter_core::detour::{Detours, Sight, Tunnel, detours, in_words};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{GatewayId, NodeId, PathId};
use arbiter_core::policy::{Gateway, Policy, Probe, ProbeKind, ProbeRole, Subject};
use arbiter_core::report::Detour;
use arbiter_core::state::ClusterState;
use arbiter_linux::{DetourRoutes, Netlink, check_link, may_set_routes, present_detours, set_detours};
use arbiter_probe::SocketProber;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How long after the start the kernel's routes stay as they are. A detour of an earlier run must not end because the probes and the other
/// nodes have not answered yet.
const FIRST_AFTER: Duration = Duration::from_secs(2);

/// How often to decide anew while a tunnel fails or a detour exists. Another gateway may fail meanwhile.
const BUSY_EVERY: Duration = Duration::from_millis(200);

/// How often to check the link when everything works. A link that fails costs nothing until a tunnel fails too.
const IDLE_EVERY: Duration = Duration::from_secs(5);

/// Decides on the detours of this host's gateway, and sets them.
pub(crate) struct DetourTask {
    me: NodeId,
    config: DetourConfig,
    /// This host's address in the VPC, if the configuration has it.
    address: Option<IpAddr>,
    control: Control,
    prober: Arc<dyn Prober>,
    /// Pings the other gateways over the link.
    links: SocketProber,
    /// The gateways that it pings.
    others: Vec<Gateway>,
    /// The detours that the kernel has.
    present: DetourRoutes,
    /// Whether the kernel is prepared for detours. If not, this is the reason.
    ready: Result<(), String>,
    reported: Detour,
}

impl DetourTask {
    /// `None` if the configuration has no `[detour]`.
    pub fn new(
        local: &LocalConfig,
        control: Control,
        prober: Arc<dyn Prober>,
        clock: Arc<dyn Clock>,
    ) -> Option<Self> {
        let config = local.detour?;
        Some(Self {
            me: local.id,
            config,
            address: local.address.parse::<SocketAddr>().ok().map(|address| address.ip()),
            control,
            prober,
            links: SocketProber::start(clock),
            others: Vec::new(),
            present: DetourRoutes::new(),
            ready: Err("the kernel was not checked yet".to_owned()),
            reported: Detour::default(),
        })
    }

    /// Runs until the control loop ends.
    pub async fn run(mut self, mut states: watch::Receiver<Arc<ClusterState>>) {
        let (mut own, mut links) = (self.prober.transitions(), self.links.transitions());
        let policy = Arc::clone(&states.borrow().policy);
        self.ping_others(&policy);
        sleep(FIRST_AFTER).await;
        while let Ok(snapshot) = self.control.snapshot().await {
            self.ping_others(&snapshot.state.policy);
            // A witness has no tunnel.
            let Some(gateway) = snapshot.state.policy.gateway_of_node(self.me) else {
                drop(timeout(IDLE_EVERY, states.changed()).await);
                continue;
            };
            let tunnels = self.tunnels(&snapshot.state.policy, gateway);
            self.look(&snapshot, gateway, &tunnels).await;
            let every = if self.decide(&snapshot, gateway, &tunnels).await { BUSY_EVERY } else { IDLE_EVERY };
            tokio::select! {
                biased;
                // At once, by what was known before. Then again, by what is known now.
                _ = own.changed() => {
                    let tunnels = self.tunnels(&snapshot.state.policy, gateway);
                    self.decide(&snapshot, gateway, &tunnels).await;
                }
                _ = links.changed() => {}
                _ = states.changed() => {}
                () = sleep(every) => {}
            }
        }
    }

    /// Reads what the kernel has, and whether it is prepared.
    async fn look(&mut self, snapshot: &Snapshot, gateway: &Gateway, tunnels: &BTreeMap<PathId, Tunnel>) {
        let destinations = self.sight(snapshot, gateway, tunnels, &BTreeMap::new()).destinations();
        let destinations: Vec<_> = destinations.iter().filter_map(Destination::ipv4).collect();
        self.ready = check(&destinations, self.address).await;
        match present_detours(&Netlink).await {
            Ok(present) => self.present = present,
            Err(error) => self.ready = Err(error.to_string()),
        }
    }

    /// Sets the detours that the gateway should have now. Returns whether something is wrong, or a detour exists.
    async fn decide(
        &mut self,
        snapshot: &Snapshot,
        gateway: &Gateway,
        tunnels: &BTreeMap<PathId, Tunnel>,
    ) -> bool {
        let (policy, links) = (&snapshot.state.policy, self.links());
        let via = |gateway: &Gateway| Some((self.config.address(gateway.node)?, gateway.id.clone()));
        let gateways: BTreeMap<Ipv4Addr, GatewayId> = policy.gateways.iter().filter_map(via).collect();
        let known = |((address, length), via): (&(Ipv4Addr, u8), &Ipv4Addr)| {
            let destination = Destination::parse(&format!("{address}/{length}")).ok()?;
            Some((destination, gateways.get(via)?.clone()))
        };
        let present = self.present.iter().filter_map(known).collect();
        // Without the rules that refuse what comes over the link, two detours could make a loop.
        let wanted = match &self.ready {
            Ok(()) => detours(&self.sight(snapshot, gateway, tunnels, &links), &present),
            Err(_) => Detours::new(),
        };
        let route = |(destination, through): (&Destination, &GatewayId)| {
            Some((destination.ipv4()?, self.config.address(policy.gateway(through)?.node)?))
        };
        let routes = wanted.iter().filter_map(route).collect();
        if let Err(error) = set_detours(&Netlink, &self.present, &routes).await {
            self.ready = Err(error.to_string());
        }
        self.present = routes;
        let problem = self.ready.clone().err().or_else(|| silent(snapshot, &links));
        self.report(Detour { through: in_words(&wanted).filter(|_| self.ready.is_ok()), problem });
        !wanted.is_empty() || tunnels.values().any(|tunnel| *tunnel != Tunnel::Works)
    }

    fn sight<'a>(
        &self,
        snapshot: &'a Snapshot,
        gateway: &'a Gateway,
        tunnels: &'a BTreeMap<PathId, Tunnel>,
        links: &'a BTreeMap<GatewayId, Verdict>,
    ) -> Sight<'a> {
        let own = snapshot.plan.gateways.get(&gateway.id);
        Sight {
            state: &snapshot.state,
            gateway,
            address: self.address,
            tunnels,
            host_ends: own.is_some_and(|judgement| judgement.verdict == Verdict::Down),
            paths: &snapshot.plan.paths,
            links,
        }
    }

    /// What this node's probes say about its gateway's tunnels.
    fn tunnels(&self, policy: &Policy, gateway: &Gateway) -> BTreeMap<PathId, Tunnel> {
        let probes = self.prober.snapshot();
        let own = policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(&gateway.id));
        own.map(|path| (path.id.clone(), Tunnel::seen_by(self.me, policy, &path.id, &probes))).collect()
    }

    /// Whether the other gateways answer over the link.
    fn links(&self) -> BTreeMap<GatewayId, Verdict> {
        self.links.snapshot().into_iter().map(|(id, status)| (GatewayId(id.0), status.state)).collect()
    }

    /// Tells the other nodes, and the log, what has changed.
    fn report(&mut self, detour: Detour) {
        if detour == self.reported {
            return;
        }
        if self.control.report_detour(detour.clone()) {
            match &detour.through {
                Some(through) => tracing::warn!(through, "packets take a detour"),
                None if self.reported.through.is_some() => tracing::info!("the detour has ended"),
                None => {}
            }
            if let Some(problem) = detour.problem.as_ref().filter(|_| detour.problem != self.reported.problem)
            {
                tracing::warn!(problem, "no detour is possible");
            }
            self.reported = detour;
        }
    }

    /// Sends a ping to each other gateway every second, if this node has a gateway itself: a witness has no link.
    fn ping_others(&mut self, policy: &Policy) {
        let has_link = policy.gateway_of_node(self.me).is_some();
        let others = policy.gateways.iter().filter(|gateway| has_link && gateway.node != self.me);
        let others: Vec<Gateway> = others.cloned().collect();
        if others == self.others {
            return;
        }
        let ping = |gateway: &Gateway| {
            Some(Probe {
                id: gateway.id.as_str().into(),
                subject: Subject::Gateway(gateway.id.clone()),
                observers: vec![self.me],
                target: self.config.address(gateway.node)?.into(),
                kind: ProbeKind::Icmp { size_bytes: 56, dont_fragment: false },
                role: ProbeRole::Advisory,
                interval_ms: 1_000,
                fall: 2,
                rise: 1,
                timeout_min_ms: 100,
                timeout_max_ms: 500,
                source: None,
                interface: None,
            })
        };
        self.links.set_probes(others.iter().filter_map(ping).collect());
        self.others = others;
    }
}

/// Whether this process and the kernel are prepared for detours to these destinations.
async fn check(destinations: &[(Ipv4Addr, u8)], own: Option<IpAddr>) -> Result<(), String> {
    if destinations.is_empty() {
        let why = "no route can take a detour: it needs an IPv4 network that does not contain the VPC";
        return Err(why.to_owned());
    }
    may_set_routes()?;
    let own = own.and_then(|own| if let IpAddr::V4(own) = own { Some(own) } else { None });
    check_link(destinations, own).await
}

/// The other gateways that don't answer over the link, although they are not `Down`.
fn silent(snapshot: &Snapshot, links: &BTreeMap<GatewayId, Verdict>) -> Option<String> {
    let is_down = |gateway: &GatewayId| {
        let judgement = snapshot.plan.gateways.get(gateway);
        judgement.is_some_and(|judgement| judgement.verdict == Verdict::Down)
    };
    let silent = links.iter().filter(|(gateway, state)| **state == Verdict::Down && !is_down(gateway));
    let names: Vec<_> = silent.map(|(gateway, _)| gateway.as_str()).collect();
    (!names.is_empty()).then(|| format!("no answer over the link from {}", names.join(" and ")))
}
