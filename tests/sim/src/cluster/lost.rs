//! Counts the lost traffic of a run three times: with the cluster, with static routes, and with the best choice at each moment.
//!
//! This count has no exemptions: a paused cluster, a lost majority and a route that somebody has moved count like everything else. Where
//! there is a doubt, static routes get its benefit. Nobody edits them, they follow a replaced interface, and a gateway that the cluster
//! restarts comes back for them too. Routers that speak BFD with the cluster leave a dead tunnel at once for static routes.

use super::packets::{SITES, SharedAddress, World};
use super::partial::{Exchange, Packet};
use super::sim::Sim;
use super::sites::{Routers, gateways_in_order, subnets};
use super::traffic::{Traffic, Way};
use super::truth::number_of;
use arbiter_core::policy::Policy;
use serde::ser::{Serialize, SerializeStruct, Serializer};
use std::fmt;
use std::iter::Sum;
use std::ops::{AddAssign, Sub};

/// For how long all traffic was lost. Each route has the same share, so one of four routes that is dead for 8 s counts as 2 s.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LostTraffic {
    pub cluster_us: u64,
    pub static_us: u64,
    pub best_us: u64,
}

impl LostTraffic {
    /// How much more the cluster has lost than static routes.
    pub const fn beyond_static_us(&self) -> u64 {
        self.cluster_us.saturating_sub(self.static_us)
    }

    /// Of the loss that the best choice avoids, the share that the cluster avoids. Negative if it is worse than static routes.
    pub fn avoided_percent(&self) -> Option<f64> {
        let avoidable = seconds(self.static_us) - seconds(self.best_us);
        let avoided = seconds(self.static_us) - seconds(self.cluster_us);
        (avoidable > 0.0).then(|| 100.0 * avoided / avoidable)
    }
}

impl AddAssign for LostTraffic {
    fn add_assign(&mut self, more: Self) {
        self.cluster_us += more.cluster_us;
        self.static_us += more.static_us;
        self.best_us += more.best_us;
    }
}

impl Sum for LostTraffic {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        let mut total = Self::default();
        parts.for_each(|part| total += part);
        total
    }
}

impl Sub for LostTraffic {
    type Output = Self;

    fn sub(self, earlier: Self) -> Self {
        Self {
            cluster_us: self.cluster_us - earlier.cluster_us,
            static_us: self.static_us - earlier.static_us,
            best_us: self.best_us - earlier.best_us,
        }
    }
}

fn seconds(us: u64) -> f64 {
    (us / 1_000) as f64 / 1_000.0
}

impl fmt::Display for LostTraffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:.1} s with the cluster, {:.1} s with static routes, {:.1} s with the best choice",
            seconds(self.cluster_us),
            seconds(self.static_us),
            seconds(self.best_us)
        )
    }
}

impl Serialize for LostTraffic {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("LostTraffic", 3)?;
        fields.serialize_field("cluster_s", &seconds(self.cluster_us))?;
        fields.serialize_field("static_s", &seconds(self.static_us))?;
        fields.serialize_field("best_s", &seconds(self.best_us))?;
        fields.end()
    }
}

#[derive(Debug, Clone)]
struct Subnet {
    table: String,
    /// The gateway of its static route.
    home: usize,
}

/// Everything that decides how much is lost, at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Moment {
    world: World,
    traffic: [Traffic; SITES],
    /// For each site, whether its routers check the tunnels by their own pings. They do that with static routes, too.
    pings_by_itself: [bool; SITES],
    /// The gateways that would run if the cluster had not stopped them.
    stopped_alive: Vec<usize>,
    /// The gateway that can't open the tunnel of the shared address.
    wrong_key: Option<usize>,
}

/// What is lost at one moment. Each subnet adds up to 1,000.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Shares {
    cluster: u64,
    fixed: u64,
    best: u64,
}

impl Moment {
    fn of(sim: &Sim, world: &World) -> Self {
        let traffic = std::array::from_fn(|site| Traffic {
            line: sim.lines.as_ref().map(|lines| lines.site(site).line).unwrap_or_default(),
            loads: sim.lines.as_ref().map(|lines| lines.loads(site)).unwrap_or_default(),
            flaws: sim.gateways().iter().map(|node| sim.truth.flaw(*node, site).loses_permille).collect(),
        });
        let pings_by_itself = std::array::from_fn(|site| {
            sim.lines.as_ref().is_some_and(|lines| lines.site(site).routers == Routers::Ping)
        });
        let wrong_key = sim.truth.shared(|shared| shared.wrong_key).flatten().and_then(number_of);
        Self {
            world: world.clone(),
            traffic,
            pings_by_itself,
            stopped_alive: sim.truth.stopped_alive(),
            wrong_key,
        }
    }

    fn shares(&self, subnets: &[Vec<Subnet>; SITES]) -> Shares {
        let untouched = self.untouched();
        let mut shares = Shares::default();

        for (site, subnets) in subnets.iter().enumerate() {
            let traffic = &self.traffic[site];
            let cluster = traffic.lost(&self.ways(subnets, site));
            let homes: Vec<_> =
                subnets.iter().map(|subnet| way(&untouched, Some(subnet.home), subnet, site)).collect();
            let fixed = traffic.lost(&homes);

            shares.cluster += cluster;
            shares.fixed += fixed;
            // These two are choices, too. They may send the answers through another tunnel than the packets.
            shares.best += self.least_lost(&untouched, subnets, site).min(cluster).min(fixed);
        }
        shares
    }

    /// The ways that the subnets really take.
    fn ways(&self, subnets: &[Subnet], site: usize) -> Vec<Way> {
        let world = &self.world;
        subnets.iter().map(|subnet| way(world, world.gateway(&subnet.table, site), subnet, site)).collect()
    }

    /// The same world without anything that the cluster has done.
    fn untouched(&self) -> World {
        let mut world = self.world.clone();
        world.detours = Default::default();
        world.shared = world.shared.and(Some(SharedAddress { holder: Some(0), keys: Some(0) }));
        for (site, pings) in world.sites.iter_mut().zip(self.pings_by_itself) {
            site.learnt = Default::default();
            if !pings || !self.stopped_alive.is_empty() {
                site.trusts = None;
            }
        }

        for (number, gateway) in world.gateways.iter_mut().enumerate() {
            gateway.withdrawn = [false; SITES];
            gateway.runs |= self.stopped_alive.contains(&number);
        }
        world
    }

    /// Tries each gateway for each subnet that has a load. The others all take the one gateway that is best for them.
    fn least_lost(&self, untouched: &World, subnets: &[Subnet], site: usize) -> u64 {
        let traffic = &self.traffic[site];
        let is_shared = site == 0 && untouched.shared.is_some();
        let anywhere = World { shared: None, ..untouched.clone() };
        let on_one_gateway: Vec<Vec<Way>> = (0..anywhere.gateways.len())
            .filter(|gateway| !is_shared || self.wrong_key != Some(*gateway))
            .map(|gateway| {
                subnets.iter().map(|subnet| symmetric_way(&anywhere, gateway, subnet, site)).collect()
            })
            .collect();

        // The subnets of a shared address all move together.
        let mut plans = on_one_gateway.clone();
        for load in traffic.loads.iter().filter(|_| !is_shared) {
            let choices: Vec<Way> = on_one_gateway.iter().map(|plan| plan[load.subnet]).collect();
            plans = plans.iter().flat_map(|plan| with_each(plan, load.subnet, &choices)).collect();
        }
        plans.iter().map(|plan| traffic.lost(plan)).min().unwrap_or(u64::MAX)
    }
}

/// The same plan once with each of these ways for one subnet.
fn with_each(plan: &[Way], subnet: usize, choices: &[Way]) -> Vec<Vec<Way>> {
    let mut plans = vec![plan.to_vec(); choices.len()];
    for (plan, way) in plans.iter_mut().zip(choices) {
        plan[subnet] = *way;
    }
    plans
}

/// The way of a subnet that takes this gateway's tunnel in both directions.
fn symmetric_way(world: &World, gateway: usize, subnet: &Subnet, site: usize) -> Way {
    let is_dropped = |packet| world.drops(gateway, Exchange { table: &subnet.table, site, packet });
    let works = world.carries(gateway, site) && !Packet::ALL.into_iter().any(is_dropped);
    Way { lines: [Some(gateway); 2], works }
}

/// The way of a subnet whose route points at this gateway, or at none.
fn way(world: &World, gateway: Option<usize>, subnet: &Subnet, site: usize) -> Way {
    let there = gateway.and_then(|gateway| world.tunnel_there(gateway, site).ok());
    Way {
        lines: [there, world.way_back(&subnet.table, site)],
        works: gateway.is_some_and(|gateway| world.connects_from(gateway, &subnet.table, site)),
    }
}

/// Adds to the record what is lost, and lets the load of each line follow the routes.
pub struct Counter {
    subnets: [Vec<Subnet>; SITES],
    /// Most looks find the same as the last one.
    last: Moment,
    shares: Shares,
    looked_ms: u64,
}

impl Counter {
    pub fn new(policy: &Policy) -> Self {
        let subnets = std::array::from_fn(|site| {
            let homes = subnets(policy, site)
                .filter_map(|route| Some((route, *gateways_in_order(policy, route).first()?)));
            homes.map(|(route, home)| Subnet { table: route.table().to_owned(), home }).collect()
        });
        Self { subnets, last: Moment::default(), shares: Shares::default(), looked_ms: 0 }
    }

    pub fn look(&mut self, sim: &Sim, world: &World) {
        let lost = self.pass_to(sim.trace.now_ms());
        sim.trace.with(|record| record.lost += lost);

        let moment = Moment::of(sim, world);
        if moment == self.last {
            return;
        }
        if let Some(lines) = &sim.lines {
            for (site, subnets) in self.subnets.iter().enumerate() {
                lines.set_demands(site, &moment.traffic[site].demands(&moment.ways(subnets, site)));
            }
        }

        let shares = moment.shares(&self.subnets);
        if shares != self.shares {
            let [cluster, fixed, best] =
                [shares.cluster, shares.fixed, shares.best].map(|share| share / self.routes());
            sim.trace.remark(format!(
                "lost, in per mille: {cluster} with the cluster, {fixed} with static routes, {best} at best"
            ));
        }
        self.shares = shares;
        self.last = moment;
    }

    /// What was lost since the last look.
    fn pass_to(&mut self, now_ms: u64) -> LostTraffic {
        let passed_ms = now_ms - std::mem::replace(&mut self.looked_ms, now_ms);
        // A thousandth of a millisecond is a microsecond.
        LostTraffic {
            cluster_us: self.shares.cluster * passed_ms / self.routes(),
            static_us: self.shares.fixed * passed_ms / self.routes(),
            best_us: self.shares.best * passed_ms / self.routes(),
        }
    }

    fn routes(&self) -> u64 {
        self.subnets.iter().map(Vec::len).sum::<usize>().max(1) as u64
    }
}

#[cfg(test)]
mod tests;
