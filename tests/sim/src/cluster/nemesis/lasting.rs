//! Faults as users have them: one at a time, and repaired after minutes. No operator gives a command meanwhile.

use super::{Nemesis, between, others, second};
use crate::cluster::installation::site_of;
use crate::cluster::partial::{Dropped, PartialFault};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use crate::cluster::truth::Flaw;
use arbiter_core::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The first fault comes after this time, when sessions are up and traffic is steady.
pub const FIRST_AT_MS: u64 = 30_000;

/// A fault begins this long after the one before. All loss in between counts for it, and so does that of its failback.
pub const SLOT_MS: u64 = 300_000;

/// On both sides of `remediate_after`, and short enough for a failback within the slot.
const LASTS_MS: (u64, u64) = (90_000, 210_000);

/// A fifth of the packets in each direction.
const LOSSY: Flaw = Flaw { loses_permille: 360, delays_ms: 0 };

macro_rules! lasting {
    ($($name:literal if $fits:path => $switch:path,)*) => {
        &[$(Nemesis {
            name: $name,
            run: |sim, random| Box::pin(play($name, sim, random, $switch)),
            fits: Some($fits),
            is_everyday: false,
        },)*]
    };
}

pub const LASTING: &[Nemesis] = lasting! {
    "line-down" if second::any => Victim::line_down,
    "line-lossy" if second::any => Victim::line_lossy,
    "host-down" if second::any => Victim::host_down,
    "forwarding-off" if second::any => Victim::forwarding_off,
    "drops-all" if second::any => Victim::drops_all,
    "drops-subnet" if second::any => Victim::drops_subnet,
    "drops-new-connections" if second::any => Victim::drops_new_connections,
    "drops-large-packets" if second::any => Victim::drops_large_packets,
    "no-return-route" if second::any => Victim::no_return_route,
    "router-lan-down" if second::any => Victim::router_lan_down,
    "node-stopped" if second::any => Victim::node_stopped,
    "node-partitioned" if second::any => Victim::node_partitioned,
    "probed-hosts-down" if second::any => Victim::probed_hosts_down,
    "bird-stopped" if second::has_bgp => Victim::bird_stopped,
};

/// `switch` begins the fault with `true`, and repairs it with `false`.
async fn play(name: &'static str, sim: Arc<Sim>, mut random: Random, switch: fn(&Victim, bool)) {
    let Some(victim) = Victim::draw(&sim, &mut random) else { return };
    let slot_ends = Instant::now() + Duration::from_millis(SLOT_MS);
    let lost_before = sim.trace.with(|record| record.lost);

    sim.trace.landed(name);
    sim.trace.say(format!("{name}: node {}, site {}, table {}", victim.node(), victim.site, victim.table));
    switch(&victim, true);
    between(&mut random, LASTS_MS.0, LASTS_MS.1).await;
    sim.trace.say(format!("{name} is repaired"));
    switch(&victim, false);

    sleep_until(slot_ends).await;
    sim.trace.with(|record| *record.lost_by_fault.entry(name).or_default() += record.lost - lost_before);
}

/// Any gateway and any route. A fault does not aim at the gateway in use.
struct Victim {
    sim: Arc<Sim>,
    gateway: usize,
    site: usize,
    table: String,
}

impl Victim {
    fn draw(sim: &Arc<Sim>, random: &mut Random) -> Option<Self> {
        let gateways: Vec<usize> = (0..sim.gateways().len()).collect();
        let routes: Vec<_> = sim.policy.routes.iter().filter(|route| route.is_in_table()).collect();
        let gateway = random.pick(&gateways)?;
        let route = random.pick(&routes)?;

        Some(Self { sim: Arc::clone(sim), gateway, site: site_of(route), table: route.table().to_owned() })
    }

    const fn node(&self) -> NodeId {
        GATEWAYS[self.gateway]
    }

    fn line_down(&self, is_broken: bool) {
        self.sim.truth.set_cut(self.node(), self.site, is_broken);
    }

    fn line_lossy(&self, is_broken: bool) {
        self.sim.truth.set_flaw(self.node(), self.site, if is_broken { LOSSY } else { Flaw::default() });
    }

    fn host_down(&self, is_broken: bool) {
        if is_broken {
            self.sim.host_dies(self.node());
        } else {
            self.sim.returns_if_running(self.node());
        }
    }

    fn forwarding_off(&self, is_broken: bool) {
        self.sim.truth.set_forwarding(self.node(), !is_broken);
    }

    fn drops_all(&self, is_broken: bool) {
        self.sim.truth.set_dropping(self.node(), is_broken);
    }

    fn drops_subnet(&self, is_broken: bool) {
        self.set_partial(Dropped::Subnet { table: self.table.clone() }, is_broken);
    }

    fn drops_new_connections(&self, is_broken: bool) {
        self.set_partial(Dropped::NewConnections, is_broken);
    }

    fn drops_large_packets(&self, is_broken: bool) {
        self.set_partial(Dropped::LargePackets, is_broken);
    }

    fn no_return_route(&self, is_broken: bool) {
        self.set_partial(Dropped::ReturnTraffic { table: self.table.clone(), site: self.site }, is_broken);
    }

    fn set_partial(&self, drops: Dropped, is_broken: bool) {
        self.sim.truth.set_partial_fault(PartialFault { gateway: self.gateway, drops }, is_broken);
    }

    fn router_lan_down(&self, is_broken: bool) {
        self.sim.truth.set_has_lan(self.node(), self.site, !is_broken);
    }

    fn node_stopped(&self, is_broken: bool) {
        if is_broken {
            self.sim.crash(self.node(), usize::MAX, Duration::from_millis(SLOT_MS));
        } else {
            self.sim.with(self.node(), |host| host.not_before_ms = 0);
        }
    }

    fn node_partitioned(&self, is_broken: bool) {
        self.sim.net.part(&[self.node()], &others(&self.sim, self.node()), is_broken.then_some("isolated"));
    }

    fn probed_hosts_down(&self, is_broken: bool) {
        self.sim.truth.set_silent(self.site, is_broken);
        self.sim.truth.set_route_target_dead(is_broken);
    }

    fn bird_stopped(&self, is_broken: bool) {
        self.sim.truth.set_bird_runs(self.node(), !is_broken);
    }
}
