//! The packets of the subnets, as the counters of the tunnels show them. The product's own meter reads these.

use super::installation::site_of;
use super::packets::{Lost, MOST_GATEWAYS, SITES, World};
use super::random::Random;
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::sites::subnets;
use super::truth::number_of;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Policy;
use arbiter_core::report::Carries;
use arbiter_probe::usage::{READ_EVERY_MS, Reading, UsageMeter};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;

/// While faults are injected, all traffic ends by itself for the first of these times in each second one.
const PAUSE_MS: (u64, u64) = (4_000, 47_000);

/// The packets that a tunnel has each second beside those of the subnets and of its own probes.
const STRAYS_PER_S: u64 = 3;

/// A subnet with so many packets a second shows in the counter, and connects twice a second.
pub const BUSY_PACKETS: u64 = 20;

/// What a real node allows for the count of a BFD session.
const SLACK: u64 = 10;

/// For each gateway and site, what is sent.
type Packets = [[u64; SITES]; MOST_GATEWAYS];

#[derive(Debug, Default)]
struct Inner {
    /// In thousandths of a packet.
    totals: Packets,
    /// The packets of each second in this world.
    rates: (World, Packets),
    looked_ms: u64,
    healed_ms: Option<u64>,
    /// Nobody sends anything in this time.
    quiet_ms: Range<u64>,
}

impl Inner {
    fn pauses_at(&self, at_ms: u64) -> bool {
        self.quiet_ms.contains(&at_ms)
            || self.healed_ms.is_none_or(|healed_ms| at_ms < healed_ms) && at_ms % PAUSE_MS.1 < PAUSE_MS.0
    }

    fn rates_at(&self, now_ms: u64) -> Packets {
        if self.pauses_at(now_ms) { Packets::default() } else { self.rates.1 }
    }
}

#[derive(Debug, Default)]
pub struct Counters {
    /// What each subnet sends each second.
    pub per_subnet: u64,
    /// A sender without answers falls silent, as TCP does.
    needs_answers: bool,
    opens_connections: bool,
    inner: Mutex<Inner>,
}

impl Counters {
    /// `None` if the tunnels have no counters, as in the reference case, which has no receivers.
    pub fn draw(seed: u64, policy: &Policy) -> Option<Self> {
        let mut random = Random::new(seed, 22);
        let per_subnet = random.pick(&[0, 4, 60, 60, 600])?;
        let counters = Self {
            per_subnet,
            needs_answers: random.chance(700),
            opens_connections: true,
            inner: Mutex::default(),
        };
        (!policy.receivers.is_empty() && random.chance(800)).then_some(counters)
    }

    /// Traffic that never pauses. Without new connections it is a call, which goes on without answers.
    pub fn steady(per_subnet: u64, opens_connections: bool) -> Self {
        let inner = Mutex::new(Inner { healed_ms: Some(0), ..Inner::default() });
        Self { per_subnet, needs_answers: opens_connections, opens_connections, inner }
    }

    pub fn quiet_during(self, quiet_ms: Range<u64>) -> Self {
        self.inner().quiet_ms = quiet_ms;
        self
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The traffic no longer pauses.
    pub fn heal(&self) {
        let mut inner = self.inner();
        inner.healed_ms = Some(inner.looked_ms);
    }

    /// The packets of each second, at the last look.
    pub fn rates_at(&self, now_ms: u64) -> Packets {
        self.inner().rates_at(now_ms)
    }

    /// `None` if the subnets open no connections.
    pub const fn connects_every_ms(&self) -> Option<u64> {
        match self.per_subnet {
            _ if !self.opens_connections => None,
            0 => None,
            BUSY_PACKETS.. => Some(500),
            _ => Some(2_000),
        }
    }

    /// That of the last look, unless the traffic pauses.
    pub fn world_with_traffic(&self, now_ms: u64) -> Option<World> {
        (!self.pauses_at(now_ms)).then(|| self.inner().rates.0.clone())
    }

    pub fn pauses_at(&self, now_ms: u64) -> bool {
        self.inner().pauses_at(now_ms)
    }

    /// Counts the packets since the last look.
    pub fn look(&self, sim: &Sim, world: &World) {
        let (mut inner, now_ms) = (self.inner(), sim.trace.now_ms());
        if inner.rates.0 != *world {
            inner.rates = (world.clone(), self.rates(&sim.policy, world));
        }

        let passed_ms = now_ms - std::mem::replace(&mut inner.looked_ms, now_ms);
        let rates = inner.rates_at(now_ms);
        let totals = inner.totals.as_flattened_mut();
        for (total, rate) in totals.iter_mut().zip(rates.as_flattened()) {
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
                rates[there][site] += self.per_subnet;
            }
        }
        rates
    }
}

/// Reports the counters of a gateway until its process ends.
pub(super) async fn report(sim: Arc<Sim>, process: Process) -> Option<()> {
    let Process { node, control, clock, states, .. } = process;
    let counters = sim.counters.as_ref()?;
    let gateway = number_of(node)?;
    let mut meters: [UsageMeter; SITES] = Default::default();

    loop {
        sim.net.thawed(node).await;
        let totals = counters.inner().totals[gateway];
        let used: [bool; SITES] = std::array::from_fn(|site| {
            meters[site].is_used(Reading {
                at: clock.now(),
                packets: totals[site] / 1_000,
                own: 0,
                slack: SLACK,
            })
        });

        let own = own_paths(&states.borrow().policy, gateway).into_iter();
        control.report_traffic(
            own.map(|(path, site)| (path, Carries { is_used: used[site], ..Carries::default() })).collect(),
        );
        sleep(Duration::from_millis(READ_EVERY_MS)).await;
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
