//! What each case does and expects.

use super::accounts;
use super::bad_lines;
use super::bfd;
use super::branches;
use super::case::Case;
use super::case_run::{CaseRun, failback_change, failover_change, gateways, restart_changes};
use super::child;
use super::detours;
use super::direct_connect;
use super::follow;
use super::keys;
use super::notified;
use super::one_tunnel;
use super::planned;
use super::withdraw;
use crate::calllog::{CallRecord, Outcome, Reply};
use crate::demo::snapshot::{Unmet, require};
use crate::net::faults::Zone;
use crate::net::topology::Host;
use crate::world::InstanceState;
use std::time::Duration;

/// Longer than it takes to detect a failed gateway or tunnel and to move its route.
const LONG_ENOUGH: Duration = Duration::from_secs(6);
/// A router that carries a stream sees at least the packets of this time in each second, also on a busy machine. Probes alone are fewer.
const CARRIED: Duration = Duration::from_millis(400);

pub(super) async fn run_case(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.until_settled().await?;
    match run.case {
        Case::PrivateHostsReachTheSite => reach(run).await,
        Case::CloudTunnel => both_sides_move(run, Zone::A).await,
        Case::SiteTunnel | Case::SiteRouter => both_sides_move(run, Zone::B).await,
        Case::RemoteDead => both_sides_move(run, Zone::A).await,
        Case::CloudGateway => gateway_dies(run).await,
        Case::MtuBlackHole | Case::IpForwardOff => only_the_cloud_notices(run).await,
        Case::GatewayCutOff => gateway_is_cut_off(run).await,
        Case::ZoneLost => zone_is_lost(run).await,
        Case::LineCut | Case::ArbiterdKilled | Case::WitnessLost => nothing_happens(run).await,
        Case::LeaderLostToo => notified::leader_is_lost_too(run).await,
        Case::Loss => some_is_lost(run).await,
        Case::BothTunnels => both_tunnels_die(run).await,
        Case::ChildTerminated => child::is_terminated(run).await,
        Case::Rekey => keys::are_renewed(run).await,
        Case::Reauthentication => keys::reauthentication_interrupts(run).await,
        Case::PlannedChanges => planned::routes_are_moved(run).await,
        Case::PlannedRestart => planned::gateway_is_restarted(run).await,
        Case::WayBackFollows => follow::way_back_follows(run).await,
        Case::SiteCutOff => follow::site_is_cut_off(run).await,
        Case::SiteVeto => follow::own_probe_vetoes(run).await,
        Case::RoutesWithdrawn => withdraw::routes_are_withdrawn(run).await,
        Case::Detour => detours::bridges_a_silent_ec2(run).await,
        Case::DetoursWrong => detours::both_gateways_are_wrong(run).await,
        Case::DetourLinkCut => detours::link_fails(run).await,
        Case::DetourUnwatched => detours::ends_with_its_node(run).await,
        Case::DetourHarmless => detours::does_no_harm(run).await,
        Case::Branches => branches::one_tunnel_fails(run).await,
        Case::BfdLoss => bfd::sessions_survive_loss(run).await,
        Case::BfdRestarts => bfd::sessions_survive_restarts(run).await,
        Case::BadLine => bad_lines::one_is_left(run).await,
        Case::BothLinesBad => bad_lines::both_are_kept(run).await,
        Case::PrivateLinePreferred => direct_connect::line_is_preferred(run).await,
        Case::PrivateLineCut => direct_connect::line_is_cut(run).await,
        Case::PrivateLineAndTunnelCut => direct_connect::a_tunnel_is_cut_too(run).await,
        Case::PrivateLineSlow => direct_connect::line_is_slow(run).await,
        Case::PrivateLineCongested => direct_connect::line_is_congested(run).await,
        Case::PrivateLineLoss => direct_connect::line_is_lossy(run).await,
        Case::PrivateLineBad => direct_connect::line_is_bad(run).await,
        Case::PrivateLinePropagation => direct_connect::more_specific_route_is_propagated(run).await,
        Case::HolderTunnelCut | Case::HolderDead | Case::HolderCutOff | Case::AddressSwitchover => {
            one_tunnel::moves(run).await
        }
        Case::HolderLineCut => one_tunnel::line_is_cut(run).await,
        Case::PeerDead => one_tunnel::peer_dies(run).await,
        Case::PeerSlow => one_tunnel::peer_is_slow(run).await,
        Case::AddressRefused => one_tunnel::switchover_is_refused(run).await,
        Case::NatInstances => one_tunnel::nat_instance_dies(run).await,
        Case::AccountsFailover => accounts::both_fail_over(run).await,
        Case::AccountRefuses => accounts::one_refuses(run).await,
    }
}

/// The packets of each private subnet use their own zone in both directions, and none is lost.
async fn reach(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.begin();
    let [a, b] = run.count_packets().await?;
    let least = run.lab.settings.pace.packets_in(CARRIED);
    let alike = |one: u64, other: u64| one > least && other > least && one < 2 * other && other < 2 * one;
    anyhow::ensure!(
        alike(a.to_site, b.to_site) && alike(a.to_vpc, b.to_vpc),
        "each router should carry the packets of one subnet"
    );
    run.until("the status shows traffic both ways on each tunnel", |_, snapshot| {
        let (_, status) = snapshot.leader_status()?;
        let mut paths = status.routes.iter().flat_map(|route| &route.paths);
        let idle = paths.find(|path| path.sent_per_s.min(path.received_per_s).unwrap_or(0) == 0);
        idle.map_or(Ok(()), |path| Err(format!("{} shows none", path.id).into()))
    })
    .await?;
    run.no_change(LONG_ENOUGH).await?;
    run.measure_no_loss().await?;
    run.check_calls(&[])
}

/// Injects the fault. The zone's route and its return route move, and packets arrive again.
async fn fails_over(run: &mut CaseRun<'_>, zone: Zone) -> anyhow::Result<()> {
    run.inject_fault().await?;
    all_moves(run, zone).await
}

/// The zone's route and its return route move, and packets arrive again.
pub(super) async fn all_moves(run: &mut CaseRun<'_>, zone: Zone) -> anyhow::Result<()> {
    run.route_moves(zone).await?;
    run.return_route_moves(zone).await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    run.check_symmetry(zone).await
}

/// Like `fails_over`. All packets then use the other zone. After the repair, both routes return home.
async fn both_sides_move(run: &mut CaseRun<'_>, zone: Zone) -> anyhow::Result<()> {
    fails_over(run, zone).await?;
    run.check_other_path(zone).await?;
    run.check_calls(&[failover_change(zone)])?;
    run.repair().await?;
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}

/// Like `both_sides_move`. In addition, the cluster stops and starts the gateway once, and nothing else repairs it.
async fn gateway_dies(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    fails_over(run, zone).await?;
    gateway_restarts(run, zone).await?;
    run.repair().await?;
    run.check_calls(&restart_changes(zone))
}

/// Waits until the zone's gateway was stopped and started once, and its node answers.
pub(super) async fn gateway_restarts(run: &mut CaseRun<'_>, zone: Zone) -> anyhow::Result<()> {
    let (gateway, _) = gateways(zone);
    run.until("the gateway is stopped and started, and its node is back", |_, snapshot| {
        let calls = snapshot.mutations.iter().filter(|call| call.action == "StopInstances").count();
        if calls > 1 {
            return Err(Unmet::Never(format!("it was stopped {calls} times")));
        }
        let instance = snapshot.world.instances.get(gateway.instance).ok_or("its instance does not exist")?;
        if instance.state != InstanceState::Running || calls == 0 {
            return Err(format!("its instance is {} after {calls} stops", instance.state.name()).into());
        }
        snapshot.status(gateway.node).map(|_| ())
    })
    .await?;
    run.note("the gateway was stopped and started, and its node answers".to_owned());
    Ok(())
}

/// The route moves, and the packets that the zone sends arrive. The return route stays if the routers' own tracking decides: it pings
/// the gateway, which still answers short pings.
async fn only_the_cloud_notices(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.inject_fault().await?;
    run.route_moves(zone).await?;
    run.until_packets_arrive(Host::Private1, Host::OnPremises).await?;
    run.measure().await;
    run.check_calls(&[failover_change(zone)])?;
    run.repair().await?;
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}

/// The route moves. The gateway that is cut off makes no call, although it could.
async fn gateway_is_cut_off(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    fails_over(run, zone).await?;
    let (gateway, other) = gateways(zone);
    // The cluster may stop and start it, which doesn't remove the fault.
    for call in run.calls()? {
        anyhow::ensure!(
            call.caller.as_deref() != Some(gateway.node.access_key()),
            "the gateway that is cut off made a call"
        );
        anyhow::ensure!(
            call.param("InstanceId.1") != Some(other.instance),
            "a call changed the other gateway"
        );
    }
    run.repair().await?;
    run.check_writers()
}

/// The route moves, and the other zone keeps working. The cluster may stop the lost gateway, which then runs again after the repair.
async fn zone_is_lost(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.inject_fault().await?;
    run.route_moves(zone).await?;
    let other = [Host::Private2, Host::OnPremises];
    run.until_connected(&other).await?;
    run.hold(LONG_ENOUGH, |_| Ok(())).await?;
    run.measure().await;
    let streams =
        [(other[0], other[1]), (other[1], other[0])].map(|(from, to)| run.outages().between(from, to));
    for outage in streams {
        let outage = outage.ok_or_else(|| anyhow::anyhow!("the meter has no such stream"))?;
        anyhow::ensure!(outage.lost == 0, "{} packets of the other zone were lost", outage.lost);
    }
    let (_, healthy) = gateways(zone);
    let stopped = run.calls()?.into_iter().any(|call| call.param("InstanceId.1") == Some(healthy.instance));
    anyhow::ensure!(!stopped, "the healthy gateway was stopped");
    run.repair().await?;
    run.check_writers()
}

/// No route moves, no gateway is stopped, and no packet is lost.
async fn nothing_happens(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    noticed(run).await?;
    run.no_change(LONG_ENOUGH).await?;
    run.measure_no_loss().await?;
    run.repair().await?;
    run.check_calls(&[])
}

/// Waits until the nodes notice the fault. Without this, the case would prove nothing.
async fn noticed(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let what = run
        .until("the nodes notice the fault", |_, snapshot| {
            let (leader, status) = snapshot.leader_status()?;
            let silent: Vec<_> = status
                .members
                .iter()
                .filter(|member| !member.fresh)
                .map(|member| member.name.clone())
                .collect();
            if !silent.is_empty() {
                return Ok(format!("{leader} gets no reports from {}", silent.join(", ")));
            }
            let down = status.probes.iter().find(|probe| probe.state() != arbiter_proto::v1::Verdict::Up);
            down.map(|probe| format!("the probe {} of {} is down", probe.id, probe.observer))
                .ok_or_else(|| "they report no problem".into())
        })
        .await?;
    run.note(what);
    Ok(())
}

/// Some packets are lost, and nothing else happens.
async fn some_is_lost(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.no_change(LONG_ENOUGH).await?;
    run.measure().await;
    anyhow::ensure!(run.total_lost() > 0, "no packet was lost");
    run.repair().await?;
    run.check_calls(&[])
}

/// An alarm shows for each route, and then no route moves. Before that, one route may move once: even if both tunnels fail in the same
/// moment, one is detected first, and its route moves to the other tunnel.
async fn both_tunnels_die(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    let alarms = run
        .until("there is an alarm for each route, and no call is under way or planned", |_, snapshot| {
            let (_, status) = snapshot.leader_status()?;
            let of = |zone| {
                let (gateway, _) = gateways(zone);
                status
                    .alarms
                    .iter()
                    .find(|alarm| alarm.subject == gateway.route)
                    .ok_or("a route has no alarm")
            };
            let (a, b) = (of(Zone::A)?, of(Zone::B)?);
            let ended = |call: &CallRecord| call.outcome != Outcome::Pending && call.reply != Reply::Pending;
            require(snapshot.mutations.iter().all(ended), || "a call is under way".to_owned())?;
            require(status.unsettled.is_empty(), || "a call is committed and will be sent".to_owned())?;
            Ok([a, b].map(|alarm| {
                format!("alarm {} ({}): {}: {}", alarm.code, alarm.urgency, alarm.subject, alarm.title)
            }))
        })
        .await?;
    alarms.into_iter().for_each(|alarm| run.note(alarm));
    for call in run.calls()? {
        run.note(format!("before the second tunnel was detected as Down: {}", call.line()));
        let change = call.change();
        anyhow::ensure!(
            [failover_change(Zone::A), failover_change(Zone::B)].contains(&change),
            "this call does not move a route to the other tunnel"
        );
    }
    let moved = run.calls()?.len();
    anyhow::ensure!(moved <= 1, "{moved} routes moved; expected at most one");
    run.no_more_changes(LONG_ENOUGH).await?;
    run.measure().await;
    let streams = &run.outages().0;
    anyhow::ensure!(streams.iter().all(|stream| stream.outage.open), "packets still arrive");
    run.repair().await?;
    run.check_writers()
}
