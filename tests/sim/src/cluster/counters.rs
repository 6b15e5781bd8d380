//! The packets of the subnets, as the counters of the tunnels show them. The product's own meter reads these.

use super::installation::site_of;
use super::packets::{Lost, MOST_GATEWAYS, SITES, World};
use super::prober::site_of_target;
use super::random::Random;
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::sites::subnets;
use super::truth::number_of;
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::line::{PassageMeter, Reading};
use arbiter_core::policy::Policy;
use arbiter_core::report::Carries;
use arbiter_core::time::MonoMs;
use arbiter_probe::replies::{OthersProbes, ReplyMeter};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::timeout;

/// While faults are injected, all traffic ends by itself for the first of these times in each second one.
const PAUSE_MS: (u64, u64) = (4_000, 47_000);

/// The packets that a tunnel has each second beside those of the subnets and of its own probes.
const STRAYS_PER_S: u64 = 3;

/// What a real node allows for the count of a BFD session.
const SLACK: u64 = 10;

/// For each gateway and site, what is sent and what is received.
type Packets = [[[u64; 2]; SITES]; MOST_GATEWAYS];

#[derive(Debug, Default)]
struct Inner {
    /// In thousandths of a packet.
    totals: Packets,
    /// The packets of each second in this world.
    rates: (World, Packets),
    /// Those of the stray packets that are pings of another gateway.
    link_pings: Packets,
    looked_ms: u64,
    is_healed: bool,
}

impl Inner {
    fn rates_at(&self, now_ms: u64) -> Packets {
        let pauses = !self.is_healed && now_ms % PAUSE_MS.1 < PAUSE_MS.0;
        if pauses { Packets::default() } else { self.rates.1 }
    }
}

#[derive(Debug, Default)]
pub struct Counters {
    /// What each subnet sends and receives each second.
    pub per_subnet: u64,
    /// A sender without answers falls silent, as TCP does.
    needs_answers: bool,
    inner: Mutex<Inner>,
}

impl Counters {
    /// `None` if the tunnels have no counters, as in the reference case, which has no receivers.
    pub fn draw(seed: u64, policy: &Policy) -> Option<Self> {
        let mut random = Random::new(seed, 22);
        let per_subnet = random.pick(&[0, 4, 60, 60, 600])?;
        let counters = Self { per_subnet, needs_answers: random.chance(700), inner: Mutex::default() };
        (!policy.receivers.is_empty() && random.chance(800)).then_some(counters)
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The traffic no longer pauses.
    pub fn heal(&self) {
        self.inner().is_healed = true;
    }

    /// The packets of each second, at the last look.
    pub fn rates_at(&self, now_ms: u64) -> Packets {
        self.inner().rates_at(now_ms)
    }

    pub fn count_link_ping(&self, gateway: usize, site: usize, is_answered: bool) {
        let [sent, received] = &mut self.inner().link_pings[gateway][site];
        *sent += 1;
        *received += u64::from(is_answered);
    }

    /// Counts the packets since the last look.
    pub fn look(&self, sim: &Sim, world: &World) {
        let (mut inner, now_ms) = (self.inner(), sim.trace.now_ms());
        if inner.rates.0 != *world {
            inner.rates = (world.clone(), self.rates(&sim.policy, world));
        }

        let passed_ms = now_ms - std::mem::replace(&mut inner.looked_ms, now_ms);
        let rates = inner.rates_at(now_ms);
        let totals = inner.totals.as_flattened_mut().as_flattened_mut();
        for (total, rate) in totals.iter_mut().zip(rates.as_flattened().as_flattened()) {
            *total += (rate + STRAYS_PER_S) * passed_ms;
        }
    }

    fn rates(&self, policy: &Policy, world: &World) -> Packets {
        let mut rates = Packets::default();
        for (site, route) in (0..SITES).flat_map(|site| subnets(policy, site).map(move |route| (site, route)))
        {
            let trip = world.round_trip(route.table(), site);
            let flows = trip.is_ok();
            let is_sent = flows || !self.needs_answers && trip != Err(Lost::Gateway);
            let there =
                world.gateway(route.table(), site).and_then(|gateway| world.tunnel_there(gateway, site).ok());
            if let Some(there) = there.filter(|_| is_sent) {
                rates[there][site][0] += self.per_subnet;
            }
            if let Some(back) = world.way_back(route.table(), site).filter(|_| flows) {
                rates[back][site][1] += self.per_subnet;
            }
        }
        rates
    }
}

/// Reports the counters of a gateway until its process ends.
pub(super) async fn report(sim: Arc<Sim>, process: Process) -> Option<()> {
    let Process { node, control, clock, mut states, prober } = process;
    let (counters, gateway) = (sim.counters.as_ref()?, number_of(node)?);
    let mut meters: [PassageMeter; SITES] = Default::default();
    let mut replies: [ReplyMeter; SITES] = Default::default();

    loop {
        sim.net.thawed(node).await;
        let state = Arc::clone(&states.borrow());
        let (totals, mut withdrawn) = (counters.inner().totals[gateway], sim.truth.withdrawn(node));
        for session in
            state.policy.probes.iter().filter(|probe| probe.kind.is_bgp() && probe.observers.contains(&node))
        {
            withdrawn[site_of_target(session)?] |=
                prober.snapshot().get(&session.id).is_some_and(|status| status.withdrawn);
        }
        let passages: [_; SITES] = std::array::from_fn(|site| {
            let packets = totals[site].map(|thousandths| thousandths / 1_000);
            meters[site].read(
                clock.now(),
                Reading { packets, own: [0; 2], slack: SLACK, is_withdrawn: withdrawn[site] },
            )
        });

        if counters.per_subnet == 0 {
            check_idle_tunnels(&sim, node, &state.policy, clock.now(), &mut replies);
        }

        let own = own_paths(&state.policy, gateway).into_iter();
        control.report_traffic(
            own.map(|(path, site)| (path, Carries { passage: passages[site], ..Carries::default() }))
                .collect(),
        );

        let has_open_trial = state.has_open_trial();
        let trial_begins =
            async { states.wait_for(|state| !has_open_trial && state.has_open_trial()).await.map(drop) };
        if let Ok(changed) =
            timeout(Duration::from_millis(PassageMeter::every_ms(has_open_trial)), trial_begins).await
        {
            changed.ok()?;
        }
    }
}

/// A tunnel that carries only the pings of another gateway lacks no replies, whether the router answers these or not.
fn check_idle_tunnels(
    sim: &Sim,
    node: NodeId,
    policy: &Policy,
    now: MonoMs,
    meters: &mut [ReplyMeter; SITES],
) {
    let Some((counters, gateway)) = sim.counters.as_ref().zip(number_of(node)) else { return };
    let own = own_paths(policy, gateway);

    for (site, meter) in meters.iter_mut().enumerate() {
        let paths: Vec<&PathId> = own.keys().filter(|path| own[*path] == site).collect();
        let packets = counters.inner().link_pings[gateway][site];
        let forwarded = OthersProbes::of(node, policy, &paths, sim.link.is_some());
        meter.read(now, Reading { packets, slack: SLACK, ..Reading::default() }, forwarded);

        if let Some(path) = paths.first()
            && meter.is_unanswered()
        {
            sim.trace.violation("T4", format!("{path} is idle, and node {node} finds that nothing returns"));
            *meter = ReplyMeter::default();
        }
    }
}

/// The paths of a gateway, each with its site.
fn own_paths(policy: &Policy, gateway: usize) -> BTreeMap<PathId, usize> {
    let own = policy.paths.iter().filter(|path| {
        let node = path.gateway.as_ref().and_then(|id| policy.gateway(id)).map(|it| it.node);
        node.and_then(number_of) == Some(gateway)
    });
    let with_site = |id: &PathId| {
        let route = policy.routes.iter().find(|route| route.is_in_table() && route.paths.contains(id))?;
        Some((id.clone(), site_of(route)))
    };
    own.filter_map(|path| with_site(&path.id)).collect()
}
