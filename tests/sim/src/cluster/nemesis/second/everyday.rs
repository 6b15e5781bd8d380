//! What happens to a network on a day without a failure. Without other faults, the cluster must then be no worse than static routes.

use super::{Scene, wait};
use crate::cluster::exemption::Exemption;
use crate::cluster::installation::site_of;
use crate::cluster::lines::{End, Lines};
use crate::cluster::lost::LostTraffic;
use crate::cluster::packets::SITES;
use crate::cluster::sites::{Routers, can_tell_router, gateways_in_order, subnets};
use crate::cluster::traffic::{BACK, Load, Rate, THERE};
use arbiter_core::command::Cause;
use arbiter_core::health::Code;
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::policy::{ProbeKind, Route, Subject};
use arbiter_core::time::UnixMs;
use arbiter_notify::State;

/// What the cluster may lose, in percent of what static routes lose.
const ALLOWED_PERCENT: u64 = 130;

/// This comes on top: a move and its move back each part a route from its answers for a moment.
const ALLOWED_US: u64 = 1_500_000;

/// After an event, the count goes on for this long. The longest hold-down is over then.
const AFTERMATH_MS: u64 = 20_000;

/// The beginning of an event.
struct Beginning {
    at_ms: u64,
    /// The problems that were open, each with its beginning. The clocks that have dated them may be wrong.
    open: Vec<(String, Option<UnixMs>)>,
    lost: LostTraffic,
}

impl Scene {
    fn lines(&self) -> Option<Lines> {
        self.sim.lines.clone()
    }

    fn beginning(&self) -> Beginning {
        let state = self.state();
        let incidents = state.iter().flat_map(|state| state.incidents.values().map(|open| &open.incident));
        Beginning {
            at_ms: self.sim.trace.now_ms(),
            open: incidents.map(|incident| (incident.key.clone(), incident.since_wall_ms)).collect(),
            lost: self.sim.trace.with(|record| record.lost),
        }
    }

    /// Why a move of this route costs more than a moment. `None` if its answers follow it, or need not.
    fn why_moves_cost(&self, route: &Route) -> Option<Exemption> {
        let lines = self.lines()?;
        let site = lines.site(site_of(route));
        let is_told =
            self.sim.gateways().iter().all(|node| can_tell_router(&self.sim.wanted(), *node, route));

        match site.routers {
            Routers::HaveOneTunnel => Some(Exemption::EverydayAddress),
            _ => (site.has_firewalls && !is_told).then_some(Exemption::EverydayFirewalls),
        }
    }

    /// Whether an earlier fault has moved a route off a path through which no probe sends packets. Nothing can show that this path works,
    /// so a return could stop traffic that flows.
    fn has_stranded_route(&self) -> bool {
        let (policy, world) = (&self.sim.policy, self.sim.world());
        let mut routes = (0..SITES).flat_map(|site| subnets(policy, site));
        routes.any(|route| {
            let home = gateways_in_order(policy, route).first().copied();
            let is_tested = |path: &PathId| {
                let subject = Subject::Path(path.clone());
                policy.probes_of(&subject).any(|probe| probe.kind != ProbeKind::Forwarding)
            };
            world.gateway(route.table(), site_of(route)) != home && !route.paths.iter().any(is_tested)
        })
    }

    /// Without other faults, the cluster must have lost little more than static routes, unless it has an exemption.
    async fn is_no_worse(&self, beginning: &Beginning, exemption: Option<Exemption>) {
        if !self.is_alone() {
            return;
        }
        let stays_away = self.has_stranded_route() || !self.sim.fails_back();
        wait(AFTERMATH_MS).await;

        let lost = self.sim.trace.with(|record| record.lost) - beginning.lost;
        let beyond_us = lost.cluster_us.saturating_sub(lost.static_us * ALLOWED_PERCENT / 100 + ALLOWED_US);
        match exemption.or(stays_away.then_some(Exemption::EverydayAway)) {
            _ if beyond_us == 0 => {}
            Some(exemption) => self.sim.excuse_all(exemption, beyond_us),
            None => self.violates("T2", format!("lost: {lost}")).await,
        }
    }

    /// Without other faults, no route may have failed over since then.
    async fn has_moved_nothing(&self, since_ms: u64) {
        let failover = self.sim.trace.with(|record| {
            let mut intents = record.accepted.iter().filter(|(_, intent)| intent.at_ms > since_ms);
            intents.find(|(_, intent)| intent.cause == Cause::Failover).map(|(id, _)| *id)
        });
        if let Some(id) = failover.filter(|_| self.is_alone()) {
            self.violates("T2", format!("{id} moves a route, although all paths have failed together")).await;
        }
    }

    /// Without other faults, no critical problem may have begun. The message about an earlier one can come later. So can that about a
    /// permission that is really missing.
    async fn has_paged_nobody(&self, beginning: &Beginning) {
        let lacks_permission = self.sim.cloud.denies_for_good();
        let page = self.sim.receivers.with(|inboxes| {
            let heard = inboxes.heard.values().flatten().filter(|heard| heard.at_ms > beginning.at_ms);
            let messages = heard.map(|heard| &heard.message);
            messages
                .filter(|message| !beginning.open.contains(&(message.key.clone(), Some(message.since))))
                .filter(|message| !(lacks_permission && message.code == Code::ProviderDenied.name()))
                .find(|message| message.is_critical && message.state == State::Problem)
                .map(|message| message.title.clone())
        });
        if let Some(title) = page.filter(|_| self.is_alone()) {
            self.violates("T3", format!("nothing has failed, and somebody is paged: {title}")).await;
        }
    }

    /// A subnet sends or receives this much for a while.
    async fn load(&mut self, route: &Route, rate: Rate) -> Option<()> {
        let lines = self.lines()?;
        let site = site_of(route);
        let subnet = subnets(&self.sim.policy, site).position(|other| other.table() == route.table())?;
        let load = Load { subnet, direction: self.random.pick(&[THERE, THERE, BACK])?, rate };

        let beginning = self.beginning();
        self.say(&format!("{} has {load:?}", route.id));
        lines.begin_load(site, load);
        wait(self.random.between(15_000, 40_000)).await;
        lines.end_load(site, load);
        self.say("the load ends");

        // A line that drops packets without a queue is left for one try.
        let exemption = self.why_moves_cost(route);
        self.is_no_worse(&beginning, exemption).await;
        if exemption.is_none() {
            self.has_paged_nobody(&beginning).await;
        }
        Some(())
    }

    /// These lines fall silent together, and return a moment apart.
    async fn interrupt(&mut self, nodes: &[NodeId], site: usize, for_ms: u64) {
        self.say(&format!("the lines of nodes {nodes:?} to site {site} are silent for {for_ms} ms"));
        nodes.iter().for_each(|node| self.sim.truth.set_interrupted(*node, site, true));
        wait(for_ms).await;

        let mut nodes = nodes.to_vec();
        self.random.shuffle(&mut nodes);
        for node in nodes {
            self.sim.truth.set_interrupted(node, site, false);
            wait(self.random.between(0, 60)).await;
        }
    }

    /// The tunnels to a site that have a BFD session.
    fn sessions(&self, site: usize) -> Option<Vec<End>> {
        let lines = self.lines()?;
        Some(self.sim.gateways().iter().map(|node| lines.end(*node, site)).filter(End::has_session).collect())
    }

    /// All lines to a site fall silent. Returns whether they have fared alike. A blip that is about as long as BFD waits may end only some
    /// sessions. The routers then leave these tunnels, and so may the routes.
    async fn interrupt_all(&mut self, site: usize, for_ms: u64) -> Option<bool> {
        let tunnels = self.sessions(site)?;
        let lost_before: Vec<u64> = tunnels.iter().map(End::sessions_lost).collect();

        self.interrupt(self.sim.gateways(), site, for_ms).await;
        let ended = tunnels.iter().zip(lost_before).filter(|(end, before)| end.sessions_lost() > *before);
        Some([0, tunnels.len()].contains(&ended.count()))
    }

    /// The line that a route uses now is silent so many times.
    async fn interrupt_in_use(&mut self, times: u64) -> Option<()> {
        let route = self.route(|_| true)?;
        let node = self.gateway_of(&route)?;
        let silent_ms = self.random.between(300, 1_500);
        let apart_ms = self.random.between(2_000, 6_000);

        let beginning = self.beginning();
        for _ in 0..times {
            self.interrupt(&[node], site_of(&route), silent_ms).await;
            wait(apart_ms).await;
        }
        self.is_no_worse(&beginning, self.why_moves_cost(&route)).await;
        Some(())
    }
}

/// TCP fills the line of one subnet.
pub async fn backup(mut scene: Scene) -> Option<()> {
    let route = scene.route(|_| true)?;
    scene.load(&route, Rate::Elastic).await
}

/// One subnet has more UDP than its line takes.
pub async fn flood(mut scene: Scene) -> Option<()> {
    let route = scene.route(|_| true)?;
    let capacity_kbit = scene.lines()?.site(site_of(&route)).line.capacity_kbit;
    let percent = scene.random.between(105, 150);
    scene.load(&route, Rate::FixedKbit(capacity_kbit * percent / 100)).await
}

/// All tunnels of a site share an uplink, which is silent for some moments.
pub async fn uplink_blips(mut scene: Scene) -> Option<()> {
    let site = site_of(&scene.route(|_| true)?);
    let beginning = scene.beginning();
    let has_address = scene.lines()?.site(site).routers == Routers::HaveOneTunnel;
    let tunnels = scene.sessions(site)?;
    let mut is_even = true;

    for _ in 0..scene.random.between(2, 5) {
        // An uneven blip also excuses the next ones, but only until its sessions are back.
        let began_alike = is_even || tunnels.iter().all(End::has_session);
        let (began_ms, silent_ms) = (scene.sim.trace.now_ms(), scene.random.between(200, 1_200));
        is_even = scene.interrupt_all(site, silent_ms).await? && began_alike;
        wait(scene.random.between(2_000, 7_000)).await;
        if is_even && !has_address {
            scene.has_moved_nothing(began_ms).await;
        }
    }
    scene.is_no_worse(&beginning, has_address.then_some(Exemption::EverydayAddress)).await;
    Some(())
}

/// One line is silent for a moment, once.
pub async fn line_blip(mut scene: Scene) -> Option<()> {
    scene.interrupt_in_use(1).await
}

/// One line is silent again and again, and the others are perfect.
pub async fn line_flaps(mut scene: Scene) -> Option<()> {
    let times = scene.random.between(4, 8);
    scene.interrupt_in_use(times).await
}

/// The routers of a site answer only a few pings a second. They still speak BFD, and forward everything.
pub async fn pings_limited(mut scene: Scene) -> Option<()> {
    let lines = scene.lines()?;
    let route = scene.route(|route| lines.site(site_of(route)).has_sessions)?;
    let every_ms = scene.random.pick(&[200, 500, 1_000, 1_000])?;

    let beginning = scene.beginning();
    scene.say(&format!("the routers of site {} answer one ping in {every_ms} ms", site_of(&route)));
    lines.limit_answers(site_of(&route), every_ms);
    wait(scene.random.between(15_000, 40_000)).await;
    lines.limit_answers(site_of(&route), 0);
    scene.say("the limit ends");

    scene.is_no_worse(&beginning, None).await;
    scene.has_paged_nobody(&beginning).await;
    Some(())
}
