//! What operators plan: drains, switchovers and restarts. No packet is lost.

use super::case_run::{CaseRun, failback_change, failover_change, gateways, restart_changes};
use super::cases::gateway_restarts;
use crate::net::faults::Zone;
use crate::net::topology::Host;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{Drain, RestartGateway, Switchover, Undrain};

/// The switchover of a route to a path.
pub(super) fn switchover(route: &str, path: &str) -> Operation {
    Operation::Switchover(Switchover {
        route: route.to_owned(),
        path: path.to_owned(),
        reason: String::new(),
    })
}

/// A gateway is drained and used again. Then its route is switched over and back. No packet is lost.
pub(super) async fn routes_are_moved(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.begin();
    move_routes(run).await?;
    run.until_connected(&Host::ALL).await?;
    run.measure_no_loss().await?;
    let (away, home) = (failover_change(Zone::A), failback_change(Zone::A));
    run.check_calls(&[away.clone(), home.clone(), away, home])
}

/// Drains a gateway and uses it again. Then switches its route over and back.
pub(in crate::net) async fn move_routes(run: &CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    let (gateway, other) = gateways(zone);
    let name = gateway.node.to_string();
    let drain = Drain { gateway: name.clone(), reason: "new kernel".to_owned() };
    for (away, back) in [
        (Operation::Drain(drain), Operation::Undrain(Undrain { gateway: name })),
        (switchover(gateway.route, other.tunnel), switchover(gateway.route, gateway.tunnel)),
    ] {
        run.ask(away).await?;
        run.route_is_on(zone, other.tunnel).await?;
        run.ask(back).await?;
        run.route_is_on(zone, gateway.tunnel).await?;
    }
    Ok(())
}

/// A gateway is stopped and started at an operator's request. The on-premises cluster moves the return route in time.
pub(super) async fn gateway_is_restarted(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    let (gateway, _) = gateways(zone);
    let restart =
        RestartGateway { gateway: gateway.node.to_string(), reason: "new kernel".to_owned(), force: false };
    let restart = Operation::RestartGateway(restart);

    // An earlier case may have restarted it. Then the cluster refuses until its `boot_grace` has ended.
    run.begin();
    run.until_ok("the restart is never accepted", async || run.ask(restart.clone()).await).await?;
    run.route_moves(zone).await?;
    gateway_restarts(run, zone).await?;
    run.until_healthy().await?;
    run.measure_no_loss().await?;
    run.check_at_most_one_warning(&format!("gateway {}", gateway.node)).await?;
    run.check_calls(&restart_changes(zone))
}

impl CaseRun<'_> {
    /// Sends an operator's request to the leader of the cloud's cluster.
    pub async fn ask(&self, operation: Operation) -> anyhow::Result<()> {
        let leader = self
            .until("the cloud's cluster has a leader", |_, snapshot| Ok(snapshot.leader_status()?.0))
            .await?;
        let request = format!("{:?}-{}", self.case, self.lab.meter.now_us());
        self.lab.watch.operate(leader, operation, request).await.map_err(anyhow::Error::msg)
    }

    /// Waits until the route of the zone uses this tunnel, and no call is under way.
    async fn route_is_on(&self, zone: Zone, tunnel: &str) -> anyhow::Result<()> {
        let (gateway, _) = gateways(zone);
        self.until(&format!("{} uses {tunnel}", gateway.route), |_, snapshot| {
            let (_, status) = snapshot.leader_status()?;
            let route = status
                .routes
                .iter()
                .find(|route| route.id == gateway.route)
                .ok_or("there is no such route")?;
            if route.observed != tunnel || !route.right || !status.unsettled.is_empty() {
                return Err(format!("it uses {}", route.observed).into());
            }
            Ok(())
        })
        .await
    }
}
