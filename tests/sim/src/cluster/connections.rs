//! The SYNs of the subnets, and their replies, as a gateway's kernel sees them. The product's own task watches them.

use super::counters::Counters;
use super::packets::{Lost, SITES, World, host};
use super::partial::{Dropped, Exchange, Packet};
use super::policy::{GATEWAYS, gateway_address};
use super::random::Random;
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::sites::subnets;
use super::truth::number_of;
use arbiter_core::connections::{Pair, Segment, Step};
use arbiter_core::policy::{Policy, Route};
use arbiter_probe::connections::{Capture, Tap, watch};
use std::collections::VecDeque;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

/// So many subnets of each site have a client. The others have only connections that last.
const CLIENTS_MAX: usize = 8;

/// The last bytes of the servers' addresses. The first one is dead in every second minute, and the last one has never answered.
const SERVERS: [u8; 5] = [101, 102, 103, 104, 105];

/// Linux repeats a lost SYN-ACK for the fourth time after this long.
const REPEATED_AFTER_MS: u64 = 15_000;

/// The routes to a site whose subnets open connections.
pub fn with_clients(policy: &Policy, site: usize) -> impl Iterator<Item = &Route> {
    subnets(policy, site).take(CLIENTS_MAX)
}

/// Watches until the process ends.
pub(super) async fn report(sim: Arc<Sim>, process: Process) -> Option<()> {
    let Process { node, control, clock, states, .. } = process;
    let counters = sim.counters.as_ref()?;
    let kernel = Kernel {
        sim: &sim,
        counters,
        gateway: number_of(node)?,
        random: Random::new(sim.seed, 6_000_000 + node.0),
        every_ms: counters.connects_every_ms()?,
        round: 0,
        lost_replies: VecDeque::new(),
    };
    watch(kernel, &control, &*clock, &states).await.ok()
}

struct Kernel<'a> {
    sim: &'a Sim,
    counters: &'a Counters,
    gateway: usize,
    random: Random,
    every_ms: u64,
    /// The last one that was read. In each round, each client connects to all servers, and one of these connects to it.
    round: u64,
    /// Those to SYNs that this gateway has forwarded, each with the time at which its server repeats it.
    lost_replies: VecDeque<(u64, Exchange<'a>, Segment)>,
}

impl Kernel<'_> {
    fn segments(&mut self, world: &World) -> Vec<Segment> {
        let mut segments = self.repeated_replies(world);
        let repeated_ms = self.sim.trace.now_ms() + REPEATED_AFTER_MS;

        for site in 0..SITES {
            for (route, number) in with_clients(&self.sim.policy, site).zip(0..) {
                let exchange = Exchange { table: route.table(), site, packet: Packet::Syn };
                let steps = self.steps(world, exchange);
                let loses_replies = steps.contains(&Step::Forwarded)
                    && world.follow(self.gateway, exchange) == Err(Lost::WayBack);

                for server in SERVERS {
                    let pair = Pair {
                        client: client_of(route, number).into(),
                        server: (host(site, server), 443).into(),
                    };
                    let sequence = self.random.between(0, u32::MAX.into()) as u32;
                    let returns = steps.contains(&Step::Returned) && self.answers(site, server);
                    let is_filtered =
                        server == SERVERS[1] && world.has_fault(self.gateway, &Dropped::ServiceReplies);
                    let seen = steps.iter().filter(|step| match step {
                        Step::Entered | Step::Forwarded => true,
                        Step::Returned => returns,
                        Step::Answered => returns && !is_filtered,
                    });
                    segments.extend(seen.map(|&step| Segment {
                        pair: self.translated(world, site, pair, step),
                        sequence,
                        step,
                    }));

                    if loses_replies && server == SERVERS[1] {
                        let reply = Segment { pair, sequence, step: Step::Answered };
                        self.lost_replies.push_back((repeated_ms, exchange, reply));
                    }
                }

                let pair = Pair {
                    client: host(site, SERVERS[1]).into(),
                    server: (client_of(route, number), 22).into(),
                };
                let sequence = u32::from_be_bytes([self.round as u8, 0, site as u8, number]);
                let inbound = self.inbound_steps(world, exchange);
                segments.extend(inbound.into_iter().map(|step| Segment { pair, sequence, step }));
            }
        }
        segments
    }

    /// Between a gateway that masquerades and the site, a connection has the gateway's address.
    fn translated(&self, world: &World, site: usize, pair: Pair, step: Step) -> Pair {
        let masquerades =
            world.sites[site].sees_only_gateways && !world.has_fault(self.gateway, &Dropped::Unmasqueraded);
        if masquerades && matches!(step, Step::Forwarded | Step::Returned) {
            return Pair { client: gateway_address(GATEWAYS[self.gateway].0).into(), ..pair };
        }
        pair
    }

    /// Those that are due, and pass this gateway now. They do so even if it drops new SYNs.
    fn repeated_replies(&mut self, world: &World) -> Vec<Segment> {
        let now_ms = self.sim.trace.now_ms();
        let due = self.lost_replies.partition_point(|(at_ms, ..)| *at_ms <= now_ms);
        let passes = |exchange: Exchange<'_>| {
            world.way_back(exchange.table, exchange.site) == Some(self.gateway)
                && world.follow(self.gateway, Exchange { packet: Packet::Small, ..exchange }).is_ok()
        };

        let due = self.lost_replies.drain(..due);
        due.filter_map(|(_, exchange, reply)| passes(exchange).then_some(reply)).collect()
    }

    /// What this gateway sees of an attempt, if the server lives and the line loses nothing.
    fn steps(&self, world: &World, exchange: Exchange<'_>) -> Vec<Step> {
        let Some(first) = world.gateway(exchange.table, exchange.site) else { return Vec::new() };
        let is_detoured_here = world.forwards_request(first, exchange)
            && world.exit(first, exchange.site) == self.gateway
            && !world.cut_links.contains(&(first, self.gateway));

        let enters = first == self.gateway || is_detoured_here;
        let leaves = enters && world.forwards_request(self.gateway, exchange);
        let returns = world.way_back(exchange.table, exchange.site) == Some(self.gateway)
            && world.follow(first, exchange).is_ok();
        let steps = [
            (Step::Entered, enters),
            (Step::Forwarded, leaves),
            (Step::Returned, returns),
            (Step::Answered, returns),
        ];
        steps.into_iter().filter_map(|(step, is_seen)| is_seen.then_some(step)).collect()
    }

    /// The same for an attempt of the site. Its SYN takes the way of the return traffic, and its reply takes the route.
    fn inbound_steps(&self, world: &World, exchange: Exchange<'_>) -> Vec<Step> {
        let Exchange { table, site, .. } = exchange;
        let arrives =
            |gateway: &usize| world.carries(*gateway, site) && !world.lacks_return_route(*gateway, exchange);
        let Some(entry) = world.way_back(table, site).filter(arrives) else { return Vec::new() };

        let passes = world.forwards_inbound(entry, exchange);
        let returns = passes && world.gateway(table, site) == Some(self.gateway);
        let leaves = world.forwards_request(self.gateway, Exchange { packet: Packet::Small, ..exchange })
            && !world.has_fault(self.gateway, &Dropped::InboundReplies);
        let steps = [
            (Step::Entered, entry == self.gateway),
            (Step::Forwarded, entry == self.gateway && passes),
            (Step::Returned, returns),
            (Step::Answered, returns && leaves),
        ];
        steps.into_iter().filter_map(|(step, is_seen)| is_seen.then_some(step)).collect()
    }

    fn answers(&mut self, site: usize, server: u8) -> bool {
        let node = GATEWAYS[self.gateway];
        let is_dead =
            server == SERVERS[4] || server == SERVERS[0] && self.sim.trace.now_ms() / 60_000 % 2 == 1;
        let line = self.sim.lines.as_ref().map(|lines| lines.end(node, site));

        !is_dead
            && !self.random.chance(self.sim.truth.flaw(node, site).loses_permille)
            && line.is_none_or(|line| line.ping(false, &mut self.random).is_some())
    }
}

fn client_of(route: &Route, number: u8) -> Ipv4Addr {
    let named = route.subnets.first().and_then(|subnet| subnet.ipv4());
    named.map_or(Ipv4Addr::new(172, 17, number, 10), |network| Ipv4Addr::from(network.addr().to_bits() + 10))
}

impl Tap for Kernel<'_> {
    async fn readable(&mut self) -> io::Result<()> {
        let due_ms = (self.round + 1) * self.every_ms;
        tokio::time::sleep(Duration::from_millis(due_ms.saturating_sub(self.sim.trace.now_ms()))).await;
        Ok(())
    }

    fn read(&mut self) -> io::Result<Capture> {
        let now_ms = self.sim.trace.now_ms();
        let last = std::mem::replace(&mut self.round, now_ms / self.every_ms);
        let world = (self.round > last).then(|| self.counters.world_with_traffic(now_ms)).flatten();

        let segments = world.map(|world| self.segments(&world)).unwrap_or_default();
        Ok(Capture { segments, has_overflowed: self.round > last + 2 })
    }
}
