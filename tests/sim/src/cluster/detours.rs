//! The detours of a gateway. The product's own task sets them. The kernel and the guard are simulated.

use super::link_pings::LinkPings;
use super::packets::{Entry, Hop, LinkSetup, SITES, host};
use super::policy::{GATEWAYS, gateway_address, node_at};
use super::random::Random;
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::truth::number_of;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_linux::{DetourHost, DetourRoutes, DetourTask, KernelError, Link};
use async_trait::async_trait;
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// How the gateways of this run are prepared for detours. `None` if they make none, as in the reference case, which has no receivers.
pub(super) fn draw(seed: u64, policy: &Policy) -> Option<LinkSetup> {
    let mut random = Random::new(seed, 14);
    (!policy.receivers.is_empty() && random.chance(500)).then(|| match random.between(0, 9) {
        0 => LinkSetup::Masquerading,
        1 => LinkSetup::EndsAt(usize::from(random.chance(500))),
        _ => LinkSetup::Sound,
    })
}

/// Sets the detours until the process ends.
pub(super) async fn keep(sim: Arc<Sim>, process: Process) {
    let Process { node, control, prober, states, .. } = process;
    let pings = Arc::new(LinkPings::default());
    let link =
        Link { address: Box::new(|node| Some(gateway_address(node.0))), prober: Arc::clone(&pings) as _ };
    let host = Box::new(Kernel { sim: Arc::clone(&sim), node, routes: DetourRoutes::default() });
    let task = DetourTask::new(node, Some(gateway_address(node.0).into()), host, link, control, prober);
    tokio::select! {
        biased;
        () = task.run(states) => {}
        () = pings.send(&sim, node) => {}
    }
}

struct Kernel {
    sim: Arc<Sim>,
    node: NodeId,
    routes: DetourRoutes,
}

impl Kernel {
    /// The world forgets them after a while, as the guard does.
    fn tell_the_world(&self) {
        let entry = |network: &Ipv4Net, hop| Entry::new(&network.to_string(), hop);
        let through = (self.routes.through.iter())
            .filter_map(|(to, via)| entry(to, Hop::Gateway(number_of(node_at((*via).into())?)?)));
        let spared = self.routes.spared.iter().filter_map(|to| entry(to, Hop::Throw));
        self.sim.truth.set_detours(self.node, through.chain(spared).collect());
    }
}

#[async_trait]
impl DetourHost for Kernel {
    async fn check_link(
        &self,
        destinations: &[Ipv4Net],
        _: Option<Ipv4Addr>,
    ) -> Result<Vec<Ipv4Net>, String> {
        Ok(destinations.to_vec())
    }

    async fn check_own_tunnels(&self, destinations: &[Ipv4Net]) -> Result<(), String> {
        match self.sim.link {
            Some(LinkSetup::EndsAt(it)) if GATEWAYS[it] == self.node && !destinations.is_empty() => {
                Err("the table for the link has no route".to_owned())
            }
            _ => Ok(()),
        }
    }

    async fn masquerades(
        &self,
        destinations: &[Ipv4Net],
        _: &[Ipv4Net],
    ) -> Result<Option<Ipv4Addr>, KernelError> {
        Ok(destinations.first().map(Ipv4Net::addr).filter(|_| self.sim.masquerades()))
    }

    /// The kernel has a route into the tunnel of each site but the last, whose network may contain the others.
    async fn routed_within(&self, _: &[Ipv4Net]) -> Result<BTreeSet<Ipv4Net>, KernelError> {
        Ok((0..SITES - 1).map(|site| Ipv4Net::new_assert(host(site, 0), 16)).collect())
    }

    async fn present_detours(&self) -> Result<DetourRoutes, KernelError> {
        self.sim.net.thawed(self.node).await;
        let is_forgotten = self.sim.truth.detours(self.node).is_empty();
        Ok(if is_forgotten { DetourRoutes::default() } else { self.routes.clone() })
    }

    async fn set_detours(
        &mut self,
        present: &DetourRoutes,
        wanted: &DetourRoutes,
    ) -> Result<(), KernelError> {
        self.routes = self.present_detours().await?;
        // Only the difference reaches a kernel.
        if wanted != present {
            self.sim.trace.say(format!("the detours of node {}: {:?}", self.node, wanted.through));
            self.routes.clone_from(wanted);
            self.tell_the_world();
        }
        Ok(())
    }

    fn guard(&mut self) -> std::io::Result<()> {
        self.tell_the_world();
        Ok(())
    }

    async fn dismiss_guard(&mut self) {
        self.tell_the_world();
    }
}
