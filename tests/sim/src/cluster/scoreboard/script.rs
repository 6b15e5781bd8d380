//! Lets an event happen in the simulated world.

use super::events::{AWAY_MS, Defect, Event, HOME, ORDERED_AT_MS, Order, Span, Trouble};
use super::setup::{PING_TARGETS, PINGS_FALL_MS};
use crate::cluster::bgp_session::RouterMode;
use crate::cluster::nemesis::others;
use crate::cluster::partial::{Dropped, PartialFault};
use crate::cluster::policy::GATEWAYS;
use crate::cluster::sim::Sim;
use crate::cluster::sites::{gateways_in_order, subnets};
use crate::cluster::traffic::either;
use crate::cluster::truth::{Flaw, Stuck};
use arbiter_core::command::{Applied, Operation, Record};
use arbiter_core::site_signal::{Reaction, Signal};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// A job gives up if `may-go --wait` has not let it go after this time.
const GOES_WITHIN_S: u64 = 20;

/// Longer than any run.
const UNTIL_REPAIRED: Duration = Duration::from_secs(3_600);

/// Who moves the routes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Routing {
    Cluster,
    Static,
}

/// The event stops where it is when the result is dropped.
pub fn begin(sim: &Arc<Sim>, event: &Event, routing: Routing) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    for span in event.spans {
        tasks.spawn(last(Arc::clone(sim), *span, routing));
    }
    if let Some(order) = event.order {
        tasks.spawn(carry_out(Arc::clone(sim), order, routing));
    }
    tasks
}

async fn wait(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
}

async fn last(sim: Arc<Sim>, span: Span, routing: Routing) {
    wait(span.from_ms).await;
    if let (Trouble::Gateway(gateway, Defect::Terminated), Routing::Cluster) = (span.trouble, routing) {
        sim.relaunch(GATEWAYS[gateway], Duration::from_millis(span.for_ms), 0);
        return sim.wipe(GATEWAYS[gateway], Duration::ZERO);
    }

    switch(&sim, span.trouble, true);
    wait(span.for_ms).await;
    switch(&sim, span.trouble, false);
}

pub fn switch(sim: &Sim, trouble: Trouble, is_on: bool) {
    sim.trace.say(format!("{trouble:?} {}", if is_on { "begins" } else { "ends" }));
    let tables = subnets(&sim.policy, 0).map(|route| route.table().to_owned()).filter(|_| is_on);

    match trouble {
        Trouble::Gateway(place, defect) => switch_defect(sim, ways(sim)[place], defect, is_on),
        Trouble::SubnetBlocked => sim.filters.set_blocked(tables.take(1).collect()),
        Trouble::SiteDark => sim.filters.set_blocked(tables.collect()),
        Trouble::ProbedHostDown => sim.truth.set_route_target_dead(is_on),
        Trouble::FirstTargetDown => sim.truth.set_target_off(PING_TARGETS[0], is_on),
        Trouble::SignalIgnored => {
            let mode = if is_on { RouterMode::DropsPrefixes } else { RouterMode::Normal };
            GATEWAYS.iter().for_each(|node| sim.truth.set_router_mode(*node, 0, mode));
        }
        Trouble::Filter(filter) => sim.filters.set(filter, is_on),
    }
}

/// The numbers of the first subnet's gateways, its home first.
fn ways(sim: &Sim) -> Vec<usize> {
    subnets(&sim.policy, 0).take(1).flat_map(|route| gateways_in_order(&sim.policy, route)).collect()
}

pub fn switch_defect(sim: &Sim, gateway: usize, defect: Defect, is_on: bool) {
    let (node, truth) = (GATEWAYS[gateway], &sim.truth);
    let table = subnets(&sim.policy, 0).next().map(|route| route.table().to_owned()).unwrap_or_default();
    let set_partial = |drops| truth.set_partial_fault(PartialFault { gateway, drops }, is_on);

    match defect {
        Defect::LinkCut => truth.set_cut(node, 0, is_on),
        Defect::TunnelClosed => truth.set_stuck(node, is_on.then_some(Stuck::Closed)),
        Defect::DaemonHangs => truth.set_stuck(node, is_on.then_some(Stuck::DaemonHangs)),
        Defect::LinkLoses(percent) => {
            let one_way = if is_on { 10 * percent } else { 0 };
            truth.set_flaw(node, 0, Flaw { loses_permille: either(one_way, one_way), delays_ms: 0 });
        }
        Defect::HostDead | Defect::Terminated if is_on => sim.host_dies(node),
        Defect::HostDead | Defect::Terminated => sim.returns_if_running(node),
        Defect::ForwardingOff => truth.set_forwarding(node, !is_on),
        Defect::DropsAll => truth.set_dropping(node, is_on),
        Defect::DropsSubnet => set_partial(Dropped::Subnet { table }),
        Defect::DropsSyns => set_partial(Dropped::NewConnections),
        Defect::DropsLargePackets => set_partial(Dropped::LargePackets),
        Defect::NarrowHop => set_partial(Dropped::LargeInTunnel),
        Defect::MasqueradeLost => set_partial(Dropped::Unmasqueraded),
        Defect::NoReturnRoute => set_partial(Dropped::ReturnTraffic { table, site: 0 }),
        Defect::RouterDropsSyns => set_partial(Dropped::SynsAtRouter),
        Defect::RouterLanDown => truth.set_has_lan(node, 0, !is_on),
        Defect::BirdStopped => truth.set_bird_runs(node, !is_on),
        Defect::NodeStopped if is_on => sim.crash(node, usize::MAX, UNTIL_REPAIRED),
        Defect::NodeStopped => sim.with(node, |host| host.not_before_ms = 0).unwrap_or_default(),
        Defect::NodeCutOff => sim.net.part(&[node], &others(sim, node), is_on.then_some("isolated")),
    }
}

async fn carry_out(sim: Arc<Sim>, order: Order, routing: Routing) {
    wait(ORDERED_AT_MS).await;
    match (order, routing) {
        (Order::Drain, Routing::Cluster) => drain(&sim).await,
        (Order::PingDrill, Routing::Cluster) => drill_pings(&sim).await,
        (Order::Drain | Order::PingDrill, Routing::Static) => {}
        (Order::Reboot, Routing::Cluster) => reboot_with_permission(&sim).await,
        (Order::Reboot, Routing::Static) => reboot(&sim).await,
    }
}

async fn drain(sim: &Sim) {
    let Some(gateway) = sim.gateway(GATEWAYS[HOME]).map(|gateway| gateway.id) else { return };
    sim.retry(Operation::Drain { gateway: gateway.clone(), reason: "work".to_owned() }).await;
    wait(AWAY_MS).await;
    sim.retry(Operation::Undrain { gateway }).await;
}

async fn drill_pings(sim: &Sim) {
    let Some(route) = subnets(&sim.policy, 0).next().map(|route| route.id.clone()) else { return };
    sim.retry(Operation::PingDrill { route }).await;
}

/// Lets the log say what the event `ping-drill` finds at routers that ping.
pub async fn remember_drills(sim: &Sim) {
    let Some(control) = sim.leader().and_then(|leader| sim.net.control(leader)) else { return };
    for path in &sim.policy.paths {
        let reaction = Reaction::Follows { after_ms: PINGS_FALL_MS };
        let record = Record::SiteReaction { path: path.id.clone(), signal: Signal::WithheldPings, reaction };
        let answer = control.record(record).await.map(|answer| answer.applied);
        sim.trace.say(format!("the router of {} follows withheld pings: {answer:?}", path.id));
    }
}

async fn reboot(sim: &Sim) {
    switch(sim, Trouble::Gateway(HOME, Defect::HostDead), true);
    wait(AWAY_MS).await;
    switch(sim, Trouble::Gateway(HOME, Defect::HostDead), false);
}

/// The recipe of `docs/replacing.md`.
async fn reboot_with_permission(sim: &Sim) {
    let (node, owner) = (GATEWAYS[HOME], "job".to_owned());
    let asked = Operation::MayGo {
        node,
        reason: "patches".to_owned(),
        for_ms: 1_800_000,
        new_disk: false,
        owner: owner.clone(),
        is_down: false,
    };

    let is_accepted = sim.retry(asked).await.is_some_and(|answer| answer.applied == Applied::Accepted);
    if is_accepted && routes_have_left(sim).await {
        reboot(sim).await;
    }
    sim.retry(Operation::Back { node, owner, force: false }).await;
}

async fn routes_have_left(sim: &Sim) -> bool {
    for _ in 0..GOES_WITHIN_S {
        wait(1_000).await;
        let world = sim.world();
        let is_used = subnets(&sim.policy, 0).any(|route| world.gateway(route.table(), 0) == Some(HOME));
        let state = sim.leader().and_then(|leader| sim.state(leader));
        if !is_used && state.is_some_and(|state| !state.has_open_trial()) {
            return true;
        }
    }
    false
}
