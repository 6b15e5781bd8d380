//! Second events: something is wrong already, and then something else happens. T1 to T4 say whether the cluster does right.
//!
//! They occur in drawn installations, among all other faults and once more alone. Alone, some are held to shorter bounds.

pub(super) mod address;
pub(super) mod admins;
pub(super) mod bgp;
pub(super) mod choices;
pub(super) mod everyday;
pub(super) mod leaders;
pub(super) mod lines;
pub(super) mod maintenance;
pub(super) mod outages;
pub(super) mod partial;
pub(super) mod restarts;
pub(super) mod tags;
pub(super) mod trials;

use super::until;
use crate::cluster::installation::{MANY_ROUTES, probed_route, site_of};
use crate::cluster::invariants::l2::{BLIP_BEHIND_NAT_MS, explain};
use crate::cluster::invariants::shown::READ_WITHIN_MS;
use crate::cluster::invariants::t1::PER_ROUTE_MS;
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Path, Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use std::sync::Arc;
use std::time::Duration;

/// A second event lasts longer than T1 allows traffic to be stopped.
const LASTS_MS: u64 = 22_000;

pub(super) const fn any(_: &Policy) -> bool {
    true
}

pub(super) fn has_role(policy: &Policy) -> bool {
    !policy.roles().is_empty()
}

pub(super) const fn restarts_witness(policy: &Policy) -> bool {
    !policy.restartable_witnesses.is_empty()
}

pub(super) fn has_tags(policy: &Policy) -> bool {
    !policy.selections.is_empty()
}

pub(super) fn has_address(policy: &Policy) -> bool {
    policy.addresses().next().is_some()
}

pub(super) fn has_address_and_role(policy: &Policy) -> bool {
    has_address(policy) && policy.routes.iter().any(|route| site_of(route) == 0 && route.role.is_some())
}

pub(super) fn has_bfd(policy: &Policy) -> bool {
    policy.probes.iter().any(|probe| probe.kind == ProbeKind::Bfd)
}

pub(super) const fn has_bgp(policy: &Policy) -> bool {
    policy.bgp.is_some()
}

pub(super) fn has_route_probe(policy: &Policy) -> bool {
    probed_route(policy).is_some()
}

pub(super) fn has_limits(policy: &Policy) -> bool {
    let is_limited =
        |path: &Path| path.limits.max_loss_permille.is_some() || path.limits.max_round_trip_ms.is_some();
    policy.probes.iter().filter_map(|probe| policy.path(probe.measures()?)).any(is_limited)
}

pub(super) fn has_two_tunnels(policy: &Policy) -> bool {
    over_two_tunnels(policy).is_some()
}

/// The first site has so many routes that they wait for EC2's rate limit, and there is another site.
pub(super) fn has_crowd(policy: &Policy) -> bool {
    policy.routes.len() > MANY_ROUTES && policy.routes.iter().any(|route| site_of(route) > 0)
}

/// A route that does not depend on an address, and whose paths are probed with packets.
fn over_two_tunnels(policy: &Policy) -> Option<&Route> {
    let sends = |probe: &Probe| {
        probe.role == ProbeRole::Required
            && !matches!(probe.kind, ProbeKind::Forwarding | ProbeKind::Ipsec { .. })
    };
    policy.routes.iter().find(|route| {
        let is_probed = |path: &_| policy.probes_of(&Subject::Path(Clone::clone(path))).any(sends);
        route.paths.iter().all(|path| policy.address_of(path).is_none() && is_probed(path))
    })
}

/// One second event.
pub(super) struct Scene {
    sim: Arc<Sim>,
    random: Random,
    name: &'static str,
}

/// Plays a second event, unless another one goes on.
pub(super) async fn play<F: Future<Output = Option<()>>>(
    name: &'static str,
    sim: Arc<Sim>,
    random: Random,
    event: fn(Scene) -> F,
) {
    if sim.trace.with(|record| record.second_event.is_some()) {
        return;
    }
    sim.trace.with(|record| record.second_event = Some(name));
    if event(Scene { sim: Arc::clone(&sim), random, name }).await.is_none() {
        sim.trace.say(format!("{name} finds nothing to do"));
    }
    sim.trace.with(|record| record.second_event = None);
}

/// Plays an everyday event. It needs nothing that a second event changes, so both can go on together.
pub(super) async fn play_beside<F: Future<Output = Option<()>>>(
    name: &'static str,
    sim: Arc<Sim>,
    random: Random,
    event: fn(Scene) -> F,
) {
    if event(Scene { sim: Arc::clone(&sim), random, name }).await.is_none() {
        sim.trace.say(format!("{name} finds nothing to do"));
    }
}

async fn wait(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

impl Scene {
    /// Tells of a step, and counts the event as one that had an effect.
    fn say(&self, what: &str) {
        self.sim.trace.landed(self.name);
        self.sim.trace.say(format!("{}: {what}", self.name));
    }

    fn is_alone(&self) -> bool {
        self.sim.trace.with(|record| record.alone)
    }

    /// Any route in a table for which this is true.
    fn route(&mut self, suits: impl Fn(&Route) -> bool) -> Option<Route> {
        let wanted = self.sim.wanted();
        let routes: Vec<_> = wanted.routes.iter().filter(|it| it.is_in_table() && suits(it)).collect();
        self.random.pick(&routes).cloned()
    }

    /// The gateway at which a route points.
    fn gateway_of(&self, route: &Route) -> Option<NodeId> {
        self.sim.world().gateway(route.table(), site_of(route)).map(|number| GATEWAYS[number])
    }

    fn flows(&self, route: &Route) -> bool {
        self.sim.world().round_trip(route.table(), site_of(route)).is_ok()
    }

    /// Waits until T3 and T4 expect all nodes to know where the routes point.
    async fn until_read(&self) {
        wait(self.sim.policy.timing.reconcile_interval_ms + READ_WITHIN_MS + 1_000).await;
    }

    /// Waits for longer than T1 allows, with all routes at EC2's rate.
    async fn lasts(&self) {
        wait(LASTS_MS + PER_ROUTE_MS * self.sim.policy.routes.len() as u64).await;
    }

    /// The tunnel that carries this route is cut for that long.
    async fn cut_in_use(&self, route: &Route) -> Option<()> {
        let (node, site) = (self.gateway_of(route)?, site_of(route));
        self.say(&format!("the tunnel of node {node} to site {site} is cut"));
        self.sim.truth.set_cut(node, site, true);
        self.lasts().await;
        self.sim.truth.set_cut(node, site, false);
        Some(())
    }

    /// Behind NAT, a route stays that long with a gateway that lives.
    fn blip_ms(&self) -> u64 {
        if self.sim.masquerades() { BLIP_BEHIND_NAT_MS } else { 0 }
    }

    /// Without other faults, the traffic of this route must be back within this time and the time that the routers need.
    async fn returns_within(&self, route: &Route, bound_ms: u64) {
        let routers_ms = self.sim.lines.as_ref().map_or(0, |lines| lines.routers_learn_ms(site_of(route)));
        let bound_ms = bound_ms + routers_ms;
        let looks = u32::try_from(bound_ms / 50).unwrap_or(u32::MAX);
        if self.is_alone() && !until(looks, 50, || self.flows(route)).await {
            explain(&self.sim).await;
            self.sim
                .trace
                .violation("T1", format!("{}: {} has no traffic after {bound_ms} ms", self.name, route.id));
        }
    }
}
