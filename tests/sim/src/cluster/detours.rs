//! The detours of a gateway. The product's own task sets them. The kernel, the guard and the link are simulated.

use super::dice::Dice;
use super::packets::{Entry, Hop, LinkSetup, SITES, host};
use super::policy::{GATEWAYS, gateway_address, node_at};
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::truth::number_of;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::policy::{LineLimits, Policy, Probe};
use arbiter_core::probe::ProbeStatus;
use arbiter_linux::{DetourHost, DetourRoutes, DetourTask, KernelError, Link, Net};
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// A ping goes over the link this often, and the link is `Down` after this many lost ones.
const PING_EVERY: Duration = Duration::from_secs(1);
const FALL: u32 = 3;

/// How the gateways of this run are prepared for detours. `None` if they make none, as in the reference case, which has no receivers.
pub(super) fn draw(seed: u64, policy: &Policy) -> Option<LinkSetup> {
    let mut dice = Dice::new(seed, 14);
    (!policy.receivers.is_empty() && dice.chance(500)).then(|| match dice.between(0, 9) {
        0 => LinkSetup::Masquerading,
        1 => LinkSetup::EndsAt(usize::from(dice.chance(500))),
        _ => LinkSetup::Sound,
    })
}

/// Sets the detours until the process ends.
pub(super) async fn keep(sim: Arc<Sim>, process: Process) {
    let Process { node, control, prober, states, .. } = process;
    let pings = Arc::new(Pings::default());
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
        let entry = |(address, length): &Net, hop| Entry::new(&format!("{address}/{length}"), hop);
        let through = (self.routes.through.iter())
            .filter_map(|(to, via)| entry(to, Hop::Gateway(number_of(node_at((*via).into())?)?)));
        let spared = self.routes.spared.iter().filter_map(|to| entry(to, Hop::Throw));
        self.sim.truth.set_detours(self.node, through.chain(spared).collect());
    }
}

#[async_trait]
impl DetourHost for Kernel {
    async fn check_link(&self, destinations: &[Net], _: Option<Ipv4Addr>) -> Result<Vec<Net>, String> {
        Ok(destinations.to_vec())
    }

    async fn check_own_tunnels(&self, destinations: &[Net]) -> Result<(), String> {
        match self.sim.link {
            Some(LinkSetup::EndsAt(it)) if GATEWAYS[it] == self.node && !destinations.is_empty() => {
                Err("the table for the link has no route".to_owned())
            }
            _ => Ok(()),
        }
    }

    async fn masquerades(&self, destinations: &[Net], _: &[Net]) -> Result<Option<Ipv4Addr>, KernelError> {
        Ok(destinations.first().map(|it| it.0).filter(|_| self.sim.link == Some(LinkSetup::Masquerading)))
    }

    /// The kernel has a route into the tunnel of each site but the last, whose network may contain the others.
    async fn routed_within(&self, _: &[Net]) -> Result<BTreeSet<Net>, KernelError> {
        Ok((0..SITES - 1).map(|site| (host(site, 0), 16)).collect())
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
            self.sim.tape.say(format!("the detours of node {}: {:?}", self.node, wanted.through));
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

/// The pings to the other gateways.
#[derive(Default)]
struct Pings {
    states: Mutex<BTreeMap<ProbeId, (NodeId, ProbeStatus)>>,
    transitions: watch::Sender<u64>,
}

impl Pings {
    fn states(&self) -> MutexGuard<'_, BTreeMap<ProbeId, (NodeId, ProbeStatus)>> {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn send(&self, sim: &Sim, node: NodeId) {
        let mut lost: BTreeMap<NodeId, u32> = BTreeMap::new();
        loop {
            tokio::time::sleep(PING_EVERY).await;
            sim.net.thawed(node).await;
            for &other in sim.gateways() {
                let is_lost = sim.net.is_cut(node, other) || sim.truth.host_is_dead(other);
                let in_a_row = lost.entry(other).or_default();
                *in_a_row = if is_lost { *in_a_row + 1 } else { 0 };
            }

            for (other, status) in self.states().values_mut() {
                let verdict = match lost.get(other) {
                    Some(0) => Verdict::Up,
                    Some(FALL..) => Verdict::Down,
                    _ => continue,
                };
                if std::mem::replace(&mut status.state, verdict) != verdict {
                    self.transitions.send_modify(|count| *count += 1);
                }
            }
        }
    }
}

impl Prober for Pings {
    fn set_probes(&self, probes: Vec<Probe>) {
        *self.states() = (probes.into_iter())
            .filter_map(|probe| Some((probe.id, (node_at(probe.target)?, ProbeStatus::default()))))
            .collect();
    }

    fn measure(&self, _: &BTreeMap<PathId, LineLimits>) {}

    fn count(&self, _: BTreeMap<PathId, Counted>) {}

    fn withdraw(&self, _: BTreeSet<ProbeId>) {}

    fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus> {
        self.states().iter().map(|(id, (_, status))| (id.clone(), status.clone())).collect()
    }
}
