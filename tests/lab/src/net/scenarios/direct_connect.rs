//! Direct Connect first, and both tunnels as its backup.

use super::case_run::{BAD_LINE, CaseRun};
use super::detours::until_alarm;
use super::planned::switchover;
use crate::demo::snapshot::{Snapshot, Unmet, probe, require, route};
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::private_line::{PATH, VGW};
use crate::net::site;
use crate::net::topology::Host;
use crate::reference::{GATEWAYS, Node};
use crate::world::{Destination, TABLE_1, Target};
use anyhow::Context;
use arbiter_proto::v1::{ProbeStatus, Verdict};
use std::time::Duration;
use tokio::time::Instant;

/// Longer than a failover takes, and than the lab's routes wait before they return home.
const LONG_ENOUGH: Duration = Duration::from_secs(6);
/// The tunnel of each route's own zone.
const OWN_TUNNELS: [&str; 2] = [GATEWAYS[0].tunnel, GATEWAYS[1].tunnel];
/// The shortest round trip of a slow line. Without the fault, it takes less than a millisecond.
const SLOW_US: u64 = 40_000;
/// Half of what the probes lose, there and back, if the line loses 3 % in each direction.
const LOSSY_PERMILLE: u32 = 30;
/// The part of the data centre with the host `on-premises`.
const SPECIFIC: &str = "10.10.3.0/24";

/// Returns the leader. Fails unless all probes are Up, and both routes use the line.
pub(super) fn check_healthy(snapshot: &Snapshot) -> Result<Node, Unmet> {
    let (leader, status) = snapshot.leader_status()?;
    for probe in &status.probes {
        require(probe.state() == Verdict::Up, || {
            format!("{}'s probe {} is not Up", probe.observer, probe.id)
        })?;
    }
    require_paths(snapshot, [PATH; 2]).map(|()| leader)
}

/// Both tunnels fail. People are told, but no route moves and no packet is lost, because both directions use the line.
pub(super) async fn line_is_preferred(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    until_alarm(run, "path-down").await?;
    run.no_change(LONG_ENOUGH).await?;
    run.repair().await?;
    run.measure_no_loss().await?;
    run.check_calls(&[])
}

/// The line is cut, and both directions use the tunnels. They return to the line without a lost packet.
pub(super) async fn line_is_cut(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    traffic_uses(run, OWN_TUNNELS, Host::Router1).await?;
    let from_us = run.lab.meter.now_us();
    run.repair().await?;
    let lost: u64 = run.lab.meter.since(from_us).await.0.iter().map(|it| it.outage.lost).sum();
    anyhow::ensure!(lost == 0, "{lost} packets were lost when the traffic returned to the line");
    run.note("the return to the line lost no packet".to_owned());
    check_moves(run, 4)
}

/// The line is cut, and then a tunnel. The other tunnel carries everything.
pub(super) async fn a_tunnel_is_cut_too(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    traffic_uses(run, OWN_TUNNELS, Host::Router1).await?;
    run.lab.make(FaultOrder { name: FaultName::TunnelCut, zone: Zone::A, percent: 0 }).await?;
    traffic_uses(run, [GATEWAYS[1].tunnel; 2], Host::Router2).await?;
    run.repair().await?;
    run.check_writers()
}

/// The line is slow. The status shows it, and no route moves.
pub(super) async fn line_is_slow(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.no_change(LONG_ENOUGH).await?;
    until_probe(run, "is slow", |probe| probe.last_rtt_us >= Some(SLOW_US)).await?;
    run.measure_no_loss().await?;
    run.repair().await?;
    run.check_calls(&[])
}

/// A transfer makes the line slower than the probe's window. Its late answers show that it lives. The routes leave it at most once, if the
/// queue fills before the first of them comes.
pub(super) async fn line_is_congested(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    let began = Instant::now();
    let is_late = |probe: &ProbeStatus| {
        let has_lasted = Duration::from_millis(probe.for_ms).min(began.elapsed()) >= LONG_ENOUGH;
        probe.state() == Verdict::Up && probe.last_rtt_us >= Some(SLOW_US) && has_lasted
    };
    until_probe(run, "stays Up with late answers", is_late).await?;
    run.repair().await?;

    let has_moved = !run.calls()?.is_empty();
    check_moves(run, if has_moved { 4 } else { 0 })
}

/// The line loses few packets. The status shows it, and no route moves. An operator's switchover ends the loss towards the data centre.
pub(super) async fn line_is_lossy(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.no_change(LONG_ENOUGH).await?;
    run.measure().await;
    anyhow::ensure!(run.total_lost() > 0, "no packet was lost");
    until_probe(run, "loses packets", |probe| probe.loss_permille >= LOSSY_PERMILLE).await?;
    let [first, _] = GATEWAYS;
    run.ask(switchover(first.route, first.tunnel)).await?;
    routes_use(run, [first.tunnel, PATH]).await?;
    run.until_packets_arrive(Host::Private1, Host::OnPremises).await?;
    run.ask(switchover(first.route, PATH)).await?;
    run.repair().await?;
    check_moves(run, 2)
}

/// The line loses many packets, and the routes leave it. Only BGP decides about the return path.
pub(super) async fn line_is_bad(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    until_alarm(run, BAD_LINE).await?;
    routes_use(run, OWN_TUNNELS).await?;
    for from in [Host::Private1, Host::Private2] {
        run.until_packets_arrive(from, Host::OnPremises).await?;
    }
    run.no_more_changes(LONG_ENOUGH).await?;
    run.measure().await;
    run.repair().await?;
    check_moves(run, 4)
}

/// The line is cut, and one table has a more specific propagated route. An alarm says so, and the packets of this table are lost until
/// that route is withdrawn. The other table has only a propagated route to the same destination, which does no harm.
pub(super) async fn more_specific_route_is_propagated(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    traffic_uses(run, OWN_TUNNELS, Host::Router1).await?;
    propagate(run, Target::of_id(VGW))?;
    let seen = takes_the_packets(run).await;
    propagate(run, None)?;
    seen?;
    run.until_connected(&Host::ALL).await?;
    run.note(format!("{SPECIFIC} is withdrawn, and all packets arrive"));
    run.repair().await?;
    check_moves(run, 4)
}

async fn takes_the_packets(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    until_alarm(run, "shadowed").await?;
    run.until_told().await?;
    run.measure().await;
    let is_cut = |from| run.outages().between(from, Host::OnPremises).map(|outage| outage.open);
    let cut = [Host::Private1, Host::Private2].map(is_cut);
    anyhow::ensure!(cut == [Some(true), Some(false)], "only the packets of private-1 should be lost");
    Ok(())
}

fn propagate(run: &CaseRun<'_>, target: Option<Target>) -> anyhow::Result<()> {
    let specific = Destination::parse(SPECIFIC).ok().context("it is a network")?;
    let done =
        run.lab.endpoint.world().edit(|world, act| world.propagate_route(act, TABLE_1, &specific, target));
    done.map_err(|refusal| anyhow::anyhow!("{refusal:?}"))
}

/// Fails unless the leader has read these paths from EC2, and no call is under way.
fn require_paths(snapshot: &Snapshot, paths: [&str; 2]) -> Result<(), Unmet> {
    let (_, status) = snapshot.leader_status()?;
    for (gateway, path) in GATEWAYS.iter().zip(paths) {
        let route = route(status, gateway.route)?;
        require(route.observed == path && route.right, || format!("{} uses {}", route.id, route.observed))?;
    }
    require(status.unsettled.is_empty(), || "a call is under way".to_owned())
}

async fn routes_use(run: &mut CaseRun<'_>, paths: [&str; 2]) -> anyhow::Result<()> {
    let what = format!("the routes use {}", paths.join(" and "));
    run.until(&what, |_, snapshot| require_paths(snapshot, paths)).await?;
    run.note(what);
    Ok(())
}

/// Waits until all packets arrive over these paths, and return over this router. Then measures.
async fn traffic_uses(run: &mut CaseRun<'_>, paths: [&str; 2], back: Host) -> anyhow::Result<()> {
    routes_use(run, paths).await?;
    let what = format!("the return path uses {back}");
    run.until(&what, |lab, _| {
        let routers: Vec<_> =
            lab.return_routes.borrow().values().map(|letter| site::router(letter)).collect();
        require(routers == [Some(back); 2], || format!("it uses {routers:?}"))
    })
    .await?;
    run.note(what);
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    Ok(())
}

async fn until_probe(
    run: &mut CaseRun<'_>,
    what: &str,
    is: impl Fn(&ProbeStatus) -> bool,
) -> anyhow::Result<()> {
    let what = format!("the probe over the line {what}");
    let seen = run
        .until(&what, |_, snapshot| {
            let probe = probe(snapshot.leader_status()?.1, PATH)?;
            let (ms, percent) = (probe.last_rtt_us() / 1_000, probe.loss_permille / 10);
            let seen = format!("round trip {ms} ms, {percent} % lost");
            if is(probe) { Ok(seen) } else { Err(seen.into()) }
        })
        .await?;
    run.note(format!("{what}: {seen}"));
    Ok(())
}

/// Both routes move at the same time, so the order of the calls is open.
pub(super) fn check_moves(run: &mut CaseRun<'_>, expected: usize) -> anyhow::Result<()> {
    let calls = run.calls()?.len();
    anyhow::ensure!(calls == expected, "there were {calls} calls instead of {expected}");
    run.check_writers()
}
