//! What becomes of a gateway's forwarded probes. The product's own task sends them.

use super::bgp_session::RouterMode;
use super::installation::{PROBED_HOST, is_router};
use super::packets::{World, site_of};
use super::partial::{self, Exchange};
use super::policy::GATEWAYS;
use super::random::Random;
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::truth::{UnderWay, number_of};
use arbiter_core::forwarded::{Due, Packet, ProbeKey, Sighting, Stage};
use arbiter_core::policy::Policy;
use arbiter_probe::forwarded::{ForwardedTask, Wire};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Sends the probes until the process ends.
pub(super) async fn send(sim: Arc<Sim>, process: Process) {
    let Process { node, control, prober, clock, states } = process;
    let Some(gateway) = number_of(node) else { return };
    let mut kernel =
        Kernel { random: Random::new(sim.seed, 5_000_000 + node.0), sim, gateway, is_in_burst: false };
    kernel.close();
    ForwardedTask::new(node, Box::new(kernel), prober, clock).run(control, states).await;
}

struct Kernel {
    sim: Arc<Sim>,
    gateway: usize,
    random: Random,
    /// The packet follows another one at once. A full queue then has no room for it.
    is_in_burst: bool,
}

/// The reply to a packet that has entered the tunnel.
struct Reply {
    gateway: usize,
    after_ms: u64,
}

impl Kernel {
    fn follow(&mut self, world: &World, key: &ProbeKey, exchange: Exchange<'_>, sighting: Sighting) {
        self.show(self.gateway, 0, sighting);
        if !world.forwards_request(self.gateway, exchange) {
            return;
        }
        self.show(self.gateway, 0, Sighting { stage: Stage::Forwarded, ..sighting });

        let Some(Reply { gateway, after_ms }) = self.reply(world, key, exchange) else { return };
        self.show(gateway, after_ms, Sighting { stage: Stage::Returned, ..sighting });
        if world.forwards_reply(gateway, exchange) {
            self.show(gateway, after_ms, Sighting { stage: Stage::Delivered, ..sighting });
        }
    }

    fn reply(&mut self, world: &World, key: &ProbeKey, exchange: Exchange<'_>) -> Option<Reply> {
        let (truth, target) = (&self.sim.truth, key.target);
        let is_dead = target.octets()[3] == PROBED_HOST && truth.route_target_is_dead();
        let is_lost = world.loses_forwarded(self.gateway, exchange);
        if is_dead || is_lost || !truth.answers_through(GATEWAYS[self.gateway], target) {
            return None;
        }
        if !self.sim.filters.answer(key.source, target, exchange, self.sim.trace.now_ms()) {
            return None;
        }

        let back = self.way_back(world, target, exchange)?;
        let is_filtered = back != self.gateway && world.sites[exchange.site].has_firewalls;
        if is_filtered
            || !truth.tunnel_works(GATEWAYS[back], exchange.site)
            || world.lacks_return_route(back, exchange)
        {
            return None;
        }

        let is_limited = is_router(target.into()) && exchange.packet != partial::Packet::Syn;
        let mut after_ms = self.cross_line(self.gateway, exchange.site, is_limited)?;
        if back != self.gateway {
            after_ms = after_ms.max(self.cross_line(back, exchange.site, false)?);
        }
        Some(Reply { gateway: back, after_ms })
    }

    /// A router prefers its own static route while it has one. With BGP, and for all hosts, the site's best route counts.
    fn way_back(&self, world: &World, target: Ipv4Addr, exchange: Exchange<'_>) -> Option<usize> {
        let Exchange { table, site, .. } = exchange;
        let trusts_tunnel = world.sites[site].trusts.as_ref().is_none_or(|trusts| trusts[self.gateway]);
        let drops_prefixes =
            self.sim.truth.router_mode(GATEWAYS[self.gateway], site) == RouterMode::DropsPrefixes;
        let has_own_route = (world.sites[site].learnt.is_empty() || drops_prefixes)
            && !world.gateways[self.gateway].withdrawn[site]
            && trusts_tunnel;
        let is_alone = !self.sim.truth.has_lan(GATEWAYS[self.gateway], site);

        if is_router(target.into()) && (has_own_route || is_alone) {
            Some(self.gateway)
        } else {
            world.way_back_from(self.gateway, table, site)
        }
    }

    /// The round trip, unless the line loses the packet.
    fn cross_line(&mut self, gateway: usize, site: usize, is_limited: bool) -> Option<u64> {
        let flaw = self.sim.truth.flaw(GATEWAYS[gateway], site);
        let line = self.sim.lines.as_ref()?.end(GATEWAYS[gateway], site);
        if self.is_in_burst && line.overflows() {
            return None;
        }

        let takes_ms = line.ping(is_limited, &mut self.random)?;
        (!self.random.chance(flaw.loses_permille)).then_some(takes_ms + flaw.delays_ms)
    }

    fn show(&self, gateway: usize, after_ms: u64, sighting: Sighting) {
        let packet =
            UnderWay { node: GATEWAYS[gateway], at_ms: self.sim.trace.now_ms() + after_ms, sighting };
        if self.sim.net.control(packet.node).is_some() {
            self.sim.truth.probes_under_way(|all| all.push(packet));
        }
    }
}

impl Wire for Kernel {
    /// The simulated gateways have one interface.
    fn use_uplink(&mut self, _: Option<Ipv4Addr>) {}

    fn send(&mut self, policy: &Policy, due: Due, key: &ProbeKey) -> Result<(), String> {
        let mut routes = policy.routes.iter();
        let route =
            routes.find(|route| route.subnets.iter().any(|subnet| subnet.contains(key.source.into())));
        let (route, site) = route.zip(site_of(key.target)).ok_or("it leads to no site")?;

        let world = self.sim.world();
        for (place, packet) in due.packets.iter().enumerate() {
            self.is_in_burst = place > 0;
            let kind = match packet {
                Packet::FullSize => partial::Packet::FullSize,
                Packet::Ping => partial::Packet::Small,
                Packet::Syn => partial::Packet::Syn,
            };
            let exchange = Exchange { table: route.table(), site, packet: kind };
            self.follow(
                &world,
                key,
                exchange,
                Sighting { number: due.number, packet, stage: Stage::Injected },
            );
        }
        Ok(())
    }

    fn sightings(&mut self, _: &[ProbeKey]) -> Vec<Sighting> {
        let now_ms = self.sim.trace.now_ms();
        let has_arrived =
            |packet: &mut UnderWay| packet.node == GATEWAYS[self.gateway] && packet.at_ms <= now_ms;
        self.sim
            .truth
            .probes_under_way(|all| all.extract_if(.., has_arrived).map(|packet| packet.sighting).collect())
    }

    fn close(&mut self) {
        self.sim.truth.probes_under_way(|all| all.retain(|packet| packet.node != GATEWAYS[self.gateway]));
    }
}
