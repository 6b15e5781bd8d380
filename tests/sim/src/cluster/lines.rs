//! The lines of an everyday network over time: their queues and counters, and what the sites' routers believe of them.

use super::bgp_session::{BgpSession, RouterMode, Step};
use super::packets::{self, BgpRoute, SITES};
use super::policy::{carriers_of, gateways_of};
use super::random::Random;
use super::sites::{Routers, Site};
use super::traffic::{ALL, BACK, Demand, Line, Load, THERE, either};
use super::truth::Truth;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The interval of BFD.
const STEP_MS: u64 = 50;

/// For each direction, so many lost packets in a row end a session. These are the defaults of the gateway and of the rendered router.
const BFD_FALL: [u32; 2] = [5, 6];

/// While a session is down, each end sends only about once a second.
const BFD_RETRY_MS: (u64, u64) = (300, 1_000);

/// A router that pings drops its route after the first time, and takes it again after the second.
const PINGS_FALL_MS: u64 = 2_500;
const PINGS_RISE_MS: u64 = 1_000;

/// The same for a cluster with the default probes.
const CLUSTER_FALL_MS: u64 = 350;
const CLUSTER_RISE_MS: u64 = 1_000;

/// BGP over Direct Connect, with the shortest times of BFD that AWS accepts.
const DIRECT_ROUTERS: Routers = Routers::Track { fall_ms: 900, rise_ms: 3_000 };

/// A queue drops packets from this percentage of its length on, because packets come in bursts.
const DROPS_FROM_PERCENT: u64 = 70;

/// The chance in each step that TCP backs off from a full queue, in per mille: about once in two seconds.
const BACKS_OFF: u64 = 25;

/// What the counters of a tunnel show for a ping and for a packet of BFD.
const PING_BYTES: u64 = 84;
const BFD_BYTES: u64 = 52;

/// The line between one gateway and one site.
#[derive(Debug, Default)]
struct State {
    line: Line,
    /// It is Direct Connect, and no tunnel.
    is_direct: bool,
    /// Each of these is for both directions.
    demands: [Demand; 2],
    queued_ms: [u64; 2],
    missed_by_bfd: [u32; 2],
    /// The gateway lets its session outlast so many losses in a row.
    least_multiplier: u8,
    /// What the gateway has sent into the tunnel, and received from it.
    bytes: [u64; 2],
    has_session: bool,
    /// How often lost packets have ended the session.
    sessions_lost: u64,
    next_handshake_ms: u64,
    /// The router's own pings say that the tunnel is dead, and for so long they have said otherwise.
    seems_dead: bool,
    contradicted_ms: u64,
    /// The router answers only one ping in this time, and has still to wait for so long.
    answers_every_ms: u64,
    answers_in_ms: u64,
    bgp: BgpSession,
}

/// What is true of a line in one step, whatever its load is.
#[derive(Debug, Clone, Copy)]
struct Condition {
    works: bool,
    /// There and back, in per mille.
    loses: u64,
    /// The gateway or the router holds the session down.
    is_held_down: bool,
    /// The gateway drops the router's pings.
    withholds_pings: bool,
}

impl State {
    fn step(&mut self, site: &Site, condition: Condition, random: &mut Random) {
        for direction in [THERE, BACK] {
            self.queued_ms[direction] =
                if condition.works { self.next_queue_ms(direction, random) } else { 0 };
        }
        self.count_load(condition);
        self.answers_in_ms = self.answers_in_ms.saturating_sub(STEP_MS);

        if self.is_direct {
            self.ping_gateway(DIRECT_ROUTERS, condition);
        } else if site.has_sessions {
            self.speak_bfd(condition, random);
        } else {
            self.ping_gateway(site.routers, condition);
        }
    }

    const fn is_up_for_bfd(&self) -> bool {
        if self.is_direct { !self.seems_dead } else { self.has_session }
    }

    fn next_queue_ms(&self, direction: usize, random: &mut Random) -> u64 {
        let demand = self.demands[direction];
        let queued_ms = self.queued_ms[direction];
        if demand.is_elastic && queued_ms == self.line.queue_ms && random.chance(BACKS_OFF) {
            return queued_ms * 3 / 4;
        }

        // TCP's slow start sends up to twice what the line takes.
        let by_tcp_ms = if demand.is_elastic { 2 * STEP_MS } else { 0 };
        let arrives_ms = (STEP_MS * demand.fixed_kbit / self.line.capacity_kbit.max(1)).max(by_tcp_ms);
        (queued_ms + arrives_ms).saturating_sub(STEP_MS).min(self.line.queue_ms)
    }

    /// What the load makes the line drop now, in per mille.
    fn drops(&self, direction: usize) -> u64 {
        let is_full = 100 * self.queued_ms[direction] >= DROPS_FROM_PERCENT * self.line.queue_ms;
        if is_full { self.line.drops(self.demands[direction]) } else { 0 }
    }

    /// The gateway counts what it sends before the line drops any of it.
    fn count_load(&mut self, condition: Condition) {
        self.bytes[THERE] += self.line.offered_kbit(self.demands[THERE]) * STEP_MS / 8;
        if condition.works {
            let carried_kbit = self.line.offered_kbit(self.demands[BACK]).min(self.line.capacity_kbit);
            self.bytes[BACK] += carried_kbit * (ALL - condition.loses / 2) / ALL * STEP_MS / 8;
        }
    }

    fn speak_bfd(&mut self, condition: Condition, random: &mut Random) {
        if condition.is_held_down {
            // The other end waits all the time, so one packet brings it up again.
            self.has_session = false;
            self.next_handshake_ms = self.line.round_trip_ms / 2;
            return;
        }

        for direction in [THERE, BACK] {
            let loses = either(condition.loses * 3 / 5, self.drops(direction));
            let arrives = condition.works && (loses == 0 || !random.chance(loses));
            self.missed_by_bfd[direction] =
                if arrives { 0 } else { self.missed_by_bfd[direction].saturating_add(1) };
            if self.has_session && (arrives || direction == THERE) {
                self.bytes[direction] += BFD_BYTES;
            }
        }

        if self.has_session {
            let fall = |direction: usize| BFD_FALL[direction].max(self.least_multiplier.into());
            self.has_session =
                [THERE, BACK].into_iter().all(|direction| self.missed_by_bfd[direction] < fall(direction));
            self.sessions_lost += u64::from(!self.has_session);
            self.next_handshake_ms = BFD_RETRY_MS.1;
        } else if self.next_handshake_ms > STEP_MS {
            self.next_handshake_ms -= STEP_MS;
        } else {
            self.has_session = self.missed_by_bfd == [0, 0];
            self.next_handshake_ms = random.between(BFD_RETRY_MS.0, BFD_RETRY_MS.1);
        }
    }

    /// Returns whether the router's routes have changed. `had_bfd`: that session was up before this step.
    fn speak_bgp(
        &mut self,
        truth: &Truth,
        (node, site): (NodeId, usize),
        had_bfd: bool,
        random: &mut Random,
    ) -> bool {
        let flaw = truth.flaw(node, site);
        let loses = either(flaw.loses_permille * 3 / 5, self.drops(THERE).max(self.drops(BACK)));
        let step = Step {
            lasts_ms: STEP_MS,
            passes: truth.tunnel_works(node, site) && !random.chance(loses),
            one_way_ms: (self.line.round_trip_ms + flaw.delays_ms) / 2 + self.queued_ms[THERE],
            host_runs: !truth.host_is_dead(node),
            bird_runs: truth.bird_runs(node),
            bfd_has_ended: had_bfd && !self.has_session && truth.speaks_bfd(site),
            router_has_lan: truth.has_lan(node, site),
            router_mode: truth.router_mode(node, site),
        };

        let before = self.bgp.at_router.clone();
        let mode_changes = self.bgp.router_mode != step.router_mode;
        self.bgp.step(step, random);
        truth.set_bgp_session(node, site, self.bgp.shown().ok().map(|received| received.networks));
        mode_changes || self.bgp.at_router != before
    }

    fn ping_gateway(&mut self, routers: Routers, condition: Condition) {
        let (fall_ms, rise_ms) = match routers {
            Routers::Track { fall_ms, rise_ms } => (fall_ms, rise_ms),
            Routers::Follow => (CLUSTER_FALL_MS, CLUSTER_RISE_MS),
            _ => (PINGS_FALL_MS, PINGS_RISE_MS),
        };
        let is_answered = condition.works && !condition.withholds_pings;
        self.contradicted_ms =
            if is_answered == self.seems_dead { self.contradicted_ms + STEP_MS } else { 0 };

        let needed_ms = if self.seems_dead { rise_ms } else { fall_ms };
        if self.contradicted_ms >= needed_ms {
            self.seems_dead = !self.seems_dead;
            self.contradicted_ms = 0;
        }
    }
}

#[derive(Debug, Default)]
struct Inner {
    /// By gateway and site.
    states: BTreeMap<(NodeId, usize), State>,
    loads: [Vec<Load>; SITES],
    /// Those of each site. Each look at the packets gets them.
    return_routes: [Arc<BTreeMap<String, Vec<usize>>>; SITES],
    /// What each site has learnt by BGP.
    learnt: [Arc<BTreeMap<String, Vec<BgpRoute>>>; SITES],
}

/// Clones share it.
#[derive(Debug, Clone)]
pub struct Lines {
    sites: Arc<[Site; SITES]>,
    gateways: &'static [NodeId],
    inner: Arc<Mutex<Inner>>,
}

impl Lines {
    pub fn new(sites: [Site; SITES], policy: &Policy) -> Self {
        let gateways = carriers_of(policy);
        let mut inner = Inner::default();
        for (number, site) in sites.iter().enumerate().filter(|(_, site)| site.line.capacity_kbit > 0) {
            for &node in gateways {
                let is_direct = !gateways_of(policy).contains(&node);
                inner.states.insert((node, number), State { line: site.line, is_direct, ..State::default() });
            }
        }
        inner.return_routes = sites.each_ref().map(|site| Arc::new(site.return_routes.clone()));
        Self { sites: Arc::new(sites), gateways, inner: Arc::new(Mutex::new(inner)) }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn site(&self, site: usize) -> &Site {
        &self.sites[site]
    }

    /// The line to a site, as its gateway uses it.
    pub fn end(&self, node: NodeId, site: usize) -> End {
        End { lines: self.clone(), node, site }
    }

    /// How much longer than a gateway's probes the routers of a site need to leave a dead tunnel.
    pub fn routers_learn_ms(&self, site: usize) -> u64 {
        if self.sites[site].routers == Routers::Ping { PINGS_FALL_MS } else { 0 }
    }

    pub fn sites_for_packets(&self) -> [packets::Site; SITES] {
        let inner = self.inner();
        std::array::from_fn(|number| {
            let site = &self.sites[number];
            let states = self.gateways.iter().map(|node| inner.states.get(&(*node, number)));
            let trusts = match site.routers {
                Routers::SpeakBfd => states.map(|state| Some(state?.is_up_for_bfd())).collect(),
                Routers::Ping | Routers::Track { .. } | Routers::Follow => {
                    states.map(|state| Some(!state?.seems_dead)).collect()
                }
                Routers::NeverLearn => Some(vec![true; self.gateways.len()]),
                Routers::HaveOneTunnel | Routers::SeeOnlyGateways => None,
            };
            packets::Site {
                has_firewalls: site.has_firewalls,
                return_routes: Arc::clone(&inner.return_routes[number]),
                trusts,
                learnt: Arc::clone(&inner.learnt[number]),
                falls_back_to_bfd: site.falls_back_to_bfd,
                ignores_bfd: site.has_sessions && site.routers == Routers::NeverLearn,
                sees_only_gateways: site.routers == Routers::SeeOnlyGateways,
            }
        })
    }

    pub fn set_return_routes(&self, site: usize, routes: BTreeMap<String, Vec<usize>>) {
        self.inner().return_routes[site] = Arc::new(routes);
    }

    /// The routers of a site compare the announcements that they have.
    fn choose_routes(&self, site: usize) {
        let mut inner = self.inner();
        let mut learnt = BTreeMap::new();
        for (table, network) in &self.sites[site].bgp_networks {
            let (mut routes, mut shutting_down) = (Vec::new(), Vec::new());
            let mut is_below_last_resorts = false;
            let mut last_resorts = Vec::new();
            for (gateway, node) in self.gateways.iter().enumerate() {
                let Some(session) = inner.states.get(&(*node, site)).map(|state| &state.bgp) else {
                    continue;
                };
                let route = session.at_router.as_ref().and_then(|all| all.get(network)).map(|route| {
                    // Unlike FRR, BIRD has no rule of its own for the community.
                    let is_avoided = route.is_tagged && !self.sites[site].falls_back_to_bfd;
                    BgpRoute { is_avoided, med: route.med, gateway }
                });
                match session.router_mode {
                    RouterMode::Normal => {
                        routes.extend(route);
                        last_resorts.push(BgpRoute { is_avoided: false, med: 0, gateway });
                    }
                    RouterMode::ShutsDown => shutting_down.extend(route),
                    RouterMode::ShutsDownBelowLastResorts => {
                        shutting_down.extend(route);
                        is_below_last_resorts = true;
                    }
                    RouterMode::WithoutPolicy | RouterMode::DropsPrefixes => {}
                }
            }

            if routes.is_empty() {
                // A last resort that BFD watches is gone with its tunnel.
                let is_outranked = is_below_last_resorts && !self.sites[site].falls_back_to_bfd;
                routes = if is_outranked { last_resorts } else { shutting_down };
            }
            routes.sort();
            learnt.insert(table.clone(), routes);
        }
        inner.learnt[site] = Arc::new(learnt);
    }

    pub fn loads(&self, site: usize) -> Vec<Load> {
        self.inner().loads[site].clone()
    }

    pub fn begin_load(&self, site: usize, load: Load) {
        self.inner().loads[site].push(load);
    }

    pub fn end_load(&self, site: usize, load: Load) {
        self.inner().loads[site].retain(|other| *other != load);
    }

    /// The load has followed the routes. `demands` has an entry for each gateway.
    pub fn set_demands(&self, site: usize, demands: &[[Demand; 2]]) {
        let mut inner = self.inner();
        for (node, demands) in self.gateways.iter().zip(demands) {
            inner.states.entry((*node, site)).and_modify(|state| state.demands = *demands);
        }
    }

    /// Each router of a site answers only one ping in this time. Zero ends the limit.
    pub fn limit_answers(&self, site: usize, every_ms: u64) {
        let mut inner = self.inner();
        for &node in self.gateways {
            inner.states.entry((node, site)).and_modify(|state| state.answers_every_ms = every_ms);
        }
    }

    pub fn limits_answers(&self, site: usize) -> bool {
        self.inner().states.iter().any(|((_, to), state)| *to == site && state.answers_every_ms > 0)
    }

    /// Ends all loads and limits.
    pub fn heal(&self) {
        self.inner().loads = Default::default();
        (0..SITES).for_each(|site| self.limit_answers(site, 0));
    }

    /// For the timeline.
    pub fn describe(&self) -> String {
        let mut text = format!("{} gateways", self.gateways.len());
        for (number, site) in self.sites.iter().enumerate().filter(|(_, site)| site.line.capacity_kbit > 0) {
            let Site { line, routers, has_firewalls, return_routes, .. } = site;
            let routes = return_routes.len().max(1);
            text += &format!(
                "; site {number}: {line:?}, {routers:?}, {routes} return routes, firewalls: {has_firewalls}"
            );
        }
        text
    }
}

/// Lets time pass on all lines, until the run ends. BFD has a process of its own, so it goes on while a node does not run.
pub async fn run(lines: Lines, truth: Truth, mut random: Random) {
    let mut has_news = [true; SITES];
    loop {
        for (&(node, site), state) in &mut lines.inner().states {
            let condition = Condition {
                works: truth.tunnel_works(node, site),
                loses: truth.flaw(node, site).loses_permille,
                is_held_down: truth.withdrawn(node)[site] || !truth.speaks_bfd(site),
                withholds_pings: truth.withholds_pings(node, site),
            };
            let had_bfd = state.has_session;
            state.step(&lines.sites[site], condition, &mut random);
            has_news[site] |=
                lines.sites[site].speaks_bgp() && state.speak_bgp(&truth, (node, site), had_bfd, &mut random);
        }

        (0..SITES)
            .filter(|site| std::mem::take(&mut has_news[*site]))
            .for_each(|site| lines.choose_routes(site));
        tokio::time::sleep(Duration::from_millis(STEP_MS)).await;
    }
}

/// The line to a site, as its gateway uses it.
#[derive(Debug, Clone)]
pub struct End {
    lines: Lines,
    pub node: NodeId,
    pub site: usize,
}

impl End {
    fn with<T: Default>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        self.lines.inner().states.get_mut(&(self.node, self.site)).map(look).unwrap_or_default()
    }

    pub fn has_session(&self) -> bool {
        self.with(|state| state.has_session)
    }

    pub fn with_bgp<T: Default>(&self, look: impl FnOnce(&mut BgpSession) -> T) -> T {
        self.with(|state| look(&mut state.bgp))
    }

    /// Whether its load makes it drop packets towards the site now.
    pub fn overflows(&self) -> bool {
        self.with(|state| state.drops(THERE) > 0)
    }

    pub fn sessions_lost(&self) -> u64 {
        self.with(|state| state.sessions_lost)
    }

    /// Whether the router limits its answers to pings, and has no session that would show it.
    pub fn hides_its_limit(&self) -> bool {
        self.with(|state| state.answers_every_ms > 0 && !state.has_session)
    }

    /// The gateway asks its router at once, because a ping shows that the line is back.
    pub fn hurry_session(&self) {
        self.with(|state| {
            state.next_handshake_ms = state.next_handshake_ms.min(2 * state.line.round_trip_ms)
        });
    }

    pub fn set_least_multiplier(&self, multiplier: u8) {
        self.with(|state| state.least_multiplier = multiplier);
    }

    /// What the gateway has sent into the tunnel, and received from it.
    pub fn bytes(&self) -> [u64; 2] {
        self.with(|state| state.bytes)
    }

    /// Sends a ping that only the load and the router's limit can still keep from being answered. Returns its round trip.
    pub fn ping(&self, is_for_router: bool, random: &mut Random) -> Option<u64> {
        self.with(|state| {
            state.bytes[THERE] += PING_BYTES;
            if random.chance(state.drops(THERE)) || is_for_router && state.answers_in_ms > 0 {
                return None;
            }
            if is_for_router {
                state.answers_in_ms = state.answers_every_ms;
            }
            if random.chance(state.drops(BACK)) {
                return None;
            }

            state.bytes[BACK] += PING_BYTES;
            Some(state.line.round_trip_ms + state.queued_ms[THERE] + state.queued_ms[BACK])
        })
    }

    /// Sends a ping that is lost.
    pub fn ping_in_vain(&self) {
        self.with(|state| state.bytes[THERE] += PING_BYTES);
    }
}
