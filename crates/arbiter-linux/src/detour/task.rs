//! The task that decides on the detours of a gateway, and reports them.

use super::host::DetourHost;
use super::kernel::{Kernel, networks};
use super::pings::{Link, Pings};
use super::routes::DetourRoutes;
use arbiter_control::prober::Prober;
use arbiter_control::{Control, Snapshot};
use arbiter_core::destination::Destination;
use arbiter_core::detour::{DetourInputs, Tunnel, detours, spared};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{GatewayId, NodeId, PathId};
use arbiter_core::policy::{Gateway, Policy};
use arbiter_core::probe::read_together;
use arbiter_core::report::{Detour, Detours};
use arbiter_core::state::ClusterState;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// How often to decide anew while a tunnel fails or a detour exists. Another gateway may fail meanwhile.
const BUSY_EVERY: Duration = Duration::from_millis(200);

/// How often to check the link when everything works. A link that fails costs nothing until a tunnel fails too.
const IDLE_EVERY: Duration = Duration::from_secs(5);

/// Decides on the detours of this host's gateway, and sets them.
pub struct DetourTask {
    me: NodeId,
    kernel: Kernel,
    control: Control,
    prober: Arc<dyn Prober>,
    pings: Pings,
    reported: Detour,
}

impl DetourTask {
    /// `address`: that of this host in the VPC, if it is known.
    pub fn new(
        me: NodeId,
        address: Option<IpAddr>,
        host: Box<dyn DetourHost>,
        link: Link,
        control: Control,
        prober: Arc<dyn Prober>,
    ) -> Self {
        let kernel = Kernel::new(host, address);
        Self { me, kernel, control, prober, pings: Pings::new(link), reported: Detour::default() }
    }

    /// Runs until the control loop ends.
    pub async fn run(mut self, mut states: watch::Receiver<Arc<ClusterState>>) {
        let (mut own, mut links) = (self.prober.transitions(), self.pings.link().prober.transitions());
        while let Some(snapshot) = self.control.snapshot_in_turn().await {
            self.pings.follow(self.me, &snapshot.state.policy);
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
        let links = BTreeMap::new();
        let inputs = self.inputs(snapshot, gateway, tunnels, &links);
        self.kernel.look(&networks(&inputs.destinations()), &networks(&inputs.reached())).await;
    }

    /// Sets the detours that the gateway should have now. Returns whether something is wrong, or a detour exists.
    async fn decide(
        &mut self,
        snapshot: &Snapshot,
        gateway: &Gateway,
        tunnels: &BTreeMap<PathId, Tunnel>,
    ) -> bool {
        let (policy, links) = (&snapshot.state.policy, self.pings.gateways());
        let at = |via| policy.gateways.iter().find(|it| (self.pings.link().address)(it.node) == Some(via));
        let present = self.kernel.present.through.iter();
        let present: Detours =
            present.filter_map(|(to, via)| Some((Destination::from(*to), at(*via)?.id.clone()))).collect();
        let mut taking = links.clone();
        taking.extend(taking_none(snapshot).map(|gateway| (gateway.clone(), Verdict::Down)));
        let mut wanted = detours(&self.inputs(snapshot, gateway, tunnels, &taking), &present);
        wanted.retain(|to, _| to.ipv4().is_some_and(|it| !self.kernel.left_out.contains(&it)));
        let (destinations, mut routes) = (networks(wanted.keys()), DetourRoutes::default());
        if !wanted.is_empty() && self.kernel.makes_none.is_none() && self.kernel.masquerades().is_none() {
            if wanted.keys().any(|destination| !present.contains_key(destination)) {
                self.kernel.read_connections(&destinations).await;
            }
            let routed = self.kernel.routed_within(&destinations).await;
            routes.spared = networks(&spared(policy, &wanted, &routed)).into_iter().collect();
            let via = |through: &GatewayId| (self.pings.link().address)(policy.gateway(through)?.node);
            routes.through = wanted.iter().filter_map(|(to, through)| to.ipv4().zip(via(through))).collect();
        }
        let may_make = self.kernel.makes_none.is_none() && self.kernel.masquerades().is_none();
        self.kernel.set(if may_make { routes } else { DetourRoutes::default() }).await;
        wanted.retain(|_, _| may_make && self.kernel.makes_none.is_none());
        let takes_none = self.kernel.takes_none();
        let problem = self
            .kernel
            .makes_none
            .clone()
            .or_else(|| takes_none.clone())
            .or_else(|| silent(snapshot, &links));
        let forwarded = self.pings.forwarded();
        let is_urgent = !wanted.is_empty() || tunnels.values().any(|tunnel| *tunnel != Tunnel::Works);
        let masquerades_to = self.kernel.masquerades_to();
        self.report(Detour {
            through: wanted,
            problem,
            takes_none: takes_none.is_some(),
            masquerades_to,
            forwarded,
        });
        is_urgent
    }

    fn inputs<'a>(
        &self,
        snapshot: &'a Snapshot,
        gateway: &'a Gateway,
        tunnels: &'a BTreeMap<PathId, Tunnel>,
        links: &'a BTreeMap<GatewayId, Verdict>,
    ) -> DetourInputs<'a> {
        let own = snapshot.plan.gateways.get(&gateway.id);
        DetourInputs {
            state: &snapshot.state,
            evidence: &snapshot.evidence,
            gateway,
            address: self.kernel.address,
            tunnels,
            host_ends: own.is_some_and(|judgement| judgement.verdict == Verdict::Down),
            paths: &snapshot.plan.paths,
            groups: &snapshot.plan.groups,
            links,
        }
    }

    /// What this node's probes say about its gateway's tunnels.
    fn tunnels(&self, policy: &Policy, gateway: &Gateway) -> BTreeMap<PathId, Tunnel> {
        let mut probes = self.prober.snapshot();
        read_together(policy, &mut probes);

        let own = policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(&gateway.id));
        own.map(|path| (path.id.clone(), Tunnel::seen_by(self.me, policy, &path.id, &probes))).collect()
    }

    /// Tells the other nodes, and the log, what has changed.
    fn report(&mut self, detour: Detour) {
        if detour == self.reported {
            return;
        }
        if self.control.report_detour(detour.clone()) {
            match detour.say() {
                _ if detour.through == self.reported.through => {}
                Some(through) => tracing::warn!(through, "packets take a detour"),
                None => tracing::info!("the detour has ended"),
            }
            if let Some(problem) = detour.problem.as_ref().filter(|_| detour.problem != self.reported.problem)
            {
                tracing::warn!(problem, "no detour is possible");
            }
            self.reported = detour;
        }
    }
}

/// The gateways that want no detours of others.
fn taking_none(snapshot: &Snapshot) -> impl Iterator<Item = &GatewayId> {
    let reports = snapshot.reports.iter().filter(|(report, _)| report.detour.takes_none);
    reports.filter_map(|(report, _)| Some(&snapshot.state.policy.gateway_of_node(report.node)?.id))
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
