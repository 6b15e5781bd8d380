//! The on-premises cluster: when it follows the cloud's cluster, and when it must not.

use super::case_run::{CaseRun, failback_change, failover_change, gateways};
use super::planned::switchover;
use crate::demo::snapshot::{Unmet, require};
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::lab::Lab;
use crate::net::site::SiteSide;
use crate::net::topology::Host;
use arbiter_proto::v1::{RouteStatus, StatusReply, Verdict};
use std::time::Duration;

/// The longest time that the two directions of a subnet may use different tunnels while the clusters can reach each other.
const MAX_ASYMMETRY_MS: u64 = 1_000;
/// Longer than the cluster takes to follow a change.
const LONG_ENOUGH: Duration = Duration::from_secs(5);
/// The followed cluster is reachable if it was heard within this time.
const HEARD_MS: u64 = 3_000;

/// The alarm of a cluster that does not hear the one it follows.
const FOLLOW_LOST: &str = "follow-lost";

/// An operator switches a route over in the cloud, and back. The return route follows both times.
pub(super) async fn way_back_follows(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.begin();
    run.switch(zone, true).await?;
    run.route_moves(zone).await?;
    run.return_route_moves(zone).await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    run.check_symmetry(zone).await?;
    run.check_other_path(zone).await?;
    run.check_calls(&[failover_change(zone)])?;
    run.switch(zone, false).await?;
    run.until_healthy().await?;
    run.check_symmetry(zone).await?;
    run.note("switched back: all routes are at home in both directions, and all packets arrive".to_owned());
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}

/// The on-premises cluster can't reach the cloud's cluster. Its own probes still move its routes.
pub(super) async fn site_is_cut_off(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.inject_fault().await?;
    let alarm = run
        .until(
            "the on-premises cluster has an alarm because it does not hear the cloud's cluster",
            |lab, _| {
                let (leader, status) = site_leader(lab)?;
                let alarm = status.alarms.iter().find(|alarm| alarm.code == FOLLOW_LOST);
                alarm
                    .map(|alarm| format!("{leader}: {}", alarm.detail))
                    .ok_or_else(|| "it has no such alarm".into())
            },
        )
        .await?;
    run.note(alarm);
    run.switch(zone, true).await?;
    run.route_moves(zone).await?;
    run.return_route_stays(zone, LONG_ENOUGH).await?;
    run.note(format!("without contact, the return route to {} stays on its path", zone.side().private_net));
    // Then a tunnel fails. The cluster detects this with its own probes.
    let other = Zone::B;
    run.lab.make(FaultOrder { name: FaultName::TunnelCut, zone, percent: 0 }).await?;
    run.return_route_moves(zone).await?;
    run.return_route_stays(other, LONG_ENOUGH).await?;
    run.measure().await;
    run.check_calls(&[failover_change(zone)])?;
    run.switch(zone, false).await?;
    run.repair().await?;
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}

/// The cloud selects a path that the on-premises cluster's own probe reports as Down.
pub(super) async fn own_probe_vetoes(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    // The probe of router-2 fails. Then the route of zone a moves to that router's tunnel.
    let zone = Zone::A;
    run.inject_fault().await?;
    run.return_route_moves(Zone::B).await?;
    run.note("the on-premises cluster left the tunnel that its own probe reports as Down".to_owned());
    run.switch(zone, true).await?;
    run.route_moves(zone).await?;
    let why = run
        .until("the on-premises cluster explains why it does not follow", |lab, _| {
            let (_, status) = site_leader(lab)?;
            let why = route_to(status, zone)?.why.join("; ");
            if why.contains("does not follow") {
                Ok(why)
            } else {
                Err(format!("its explanation is: {why}").into())
            }
        })
        .await?;
    run.note(why);
    run.return_route_stays(zone, LONG_ENOUGH).await?;
    run.measure().await;
    run.lab.heal().await?;
    run.return_route_moves(zone).await?;
    run.note("its own probe is Up again, and the return route follows".to_owned());
    run.check_calls(&[failover_change(zone)])?;
    run.switch(zone, false).await?;
    run.repair().await?;
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}

impl CaseRun<'_> {
    /// As an operator, moves the zone's route in the cloud to the other zone's tunnel, or back home. Does nothing if faults are left out.
    pub async fn switch(&self, zone: Zone, away: bool) -> anyhow::Result<()> {
        if !self.faults() {
            return Ok(());
        }
        let (from, to) = gateways(zone);
        self.ask(switchover(from.route, if away { to.tunnel } else { from.tunnel })).await
    }

    /// Brings all routes home after a failed case.
    pub async fn switch_home(&self) {
        for zone in [Zone::A, Zone::B] {
            let (gateway, _) = gateways(zone);
            // Errors don't matter here: the next case waits until all routes are at home.
            self.ask(switchover(gateway.route, gateway.tunnel)).await.ok();
        }
    }

    /// Records for how long the two directions of the zone's subnet used different tunnels since the case began. With an on-premises
    /// cluster, fails if this was too long.
    pub async fn check_symmetry(&mut self, zone: Zone) -> anyhow::Result<()> {
        let net = zone.side().private_net;
        // A change is in the history a moment after the routes show it.
        let asymmetry = self
            .until("both directions use one tunnel", |lab, _| {
                let so_far = lab.path_history.asymmetry(net, self.fault_us(), lab.meter.now_us());
                require(!so_far.open || so_far.longest_ms > MAX_ASYMMETRY_MS, || "they differ".to_owned())?;
                Ok(so_far)
            })
            .await?;
        let open = if asymmetry.open { ", not over yet" } else { "" };
        self.note(format!(
            "the two directions of {net} used different tunnels for {} ms{open}",
            asymmetry.longest_ms
        ));
        let follows = self.lab.settings.site == SiteSide::Cluster;
        anyhow::ensure!(
            !follows || asymmetry.longest_ms <= MAX_ASYMMETRY_MS,
            "the two directions may differ for at most {MAX_ASYMMETRY_MS} ms"
        );
        Ok(())
    }

    /// Verifies for a while that the return route to the zone's subnet does not change.
    pub async fn return_route_stays(&self, zone: Zone, how_long: Duration) -> anyhow::Result<()> {
        let net = zone.side().private_net;
        let before = self.lab.return_routes.borrow().get(net).copied();
        self.hold(how_long, |_| match self.lab.return_routes.borrow().get(net).copied() {
            now if now == before => Ok(()),
            now => {
                Err(format!("the return route to {net} should stay on path {before:?}, but is on {now:?}"))
            }
        })
        .await
    }

    /// Waits until the on-premises cluster, if there is one, is healthy: three nodes with a leader, every probe Up, and contact with the
    /// cloud's cluster.
    pub async fn until_site_healthy(&self) -> anyhow::Result<()> {
        if self.lab.site_watch.is_none() {
            return Ok(());
        }
        self.until("the on-premises cluster is healthy", |lab, _| {
            let (leader, status) = site_leader(lab)?;
            if let Some(member) = status.members.iter().find(|member| !member.fresh) {
                return Err(format!("{leader} gets no reports from {}", member.name).into());
            }
            if let Some(probe) = status.probes.iter().find(|probe| probe.state() != Verdict::Up) {
                return Err(format!("the probe {} of {} is not Up", probe.id, probe.observer).into());
            }
            if let Some(route) = status.routes.iter().find(|route| !route.right) {
                return Err(format!("the target of route {} is wrong", route.id).into());
            }
            let age_ms = status.following.as_ref().and_then(|following| following.heard_age_ms);
            match age_ms.filter(|age_ms| *age_ms <= HEARD_MS) {
                Some(_) => Ok(()),
                None => Err("it does not hear the cloud's cluster".into()),
            }
        })
        .await
    }
}

/// The leader of the on-premises cluster and its status.
fn site_leader(lab: &Lab) -> Result<(Host, StatusReply), Unmet> {
    let views = lab.site_watch.as_ref().ok_or("there is no on-premises cluster")?.views();
    let newest = views.values().map(|view| view.status.term).max().ok_or("none of its nodes answers")?;
    let leads = |(host, view): &(&Host, &crate::demo::watch::View)| {
        view.status.term == newest && view.status.leader == host.name() && view.status.epoch > 0
    };
    let (host, view) = views.iter().find(leads).ok_or("it has no leader")?;
    Ok((*host, view.status.clone()))
}

/// The return route to the zone's subnet.
fn route_to(status: StatusReply, zone: Zone) -> Result<RouteStatus, Unmet> {
    let net = zone.side().private_net;
    let found = status.routes.into_iter().find(|route| route.destination == net);
    found.ok_or_else(|| Unmet::Never(format!("it has no route to {net}")))
}
