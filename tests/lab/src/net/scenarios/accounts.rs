//! The table of `private-2` belongs to another account.

use super::case_run::CaseRun;
use super::cases::all_moves;
use super::detours::until_alarm;
use crate::demo::snapshot::require;
use crate::net::accounts::{OTHER, ROLE};
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::topology::Host;
use crate::world::{TABLE_1, TABLE_2};
use std::time::Duration;

/// Long enough for several refused calls.
const REFUSES_FOR: Duration = Duration::from_secs(6);
const SECOND_CUT: FaultOrder = FaultOrder { name: FaultName::TunnelCut, zone: Zone::B, percent: 0 };

/// Each route fails over and returns. Only the calls for the other account use the role.
pub(super) async fn both_fail_over(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    all_moves(run, Zone::A).await?;
    run.repair().await?;
    check_calls(run, TABLE_1, None)?;
    run.begin();
    run.lab.make(SECOND_CUT).await?;
    all_moves(run, Zone::B).await?;
    run.repair().await?;
    check_calls(run, TABLE_2, Some(ROLE))
}

fn check_calls(run: &mut CaseRun<'_>, table: &str, role: Option<&str>) -> anyhow::Result<()> {
    let calls = run.calls()?;
    let seen: Vec<_> = calls.iter().map(|call| (call.param("RouteTableId"), call.role.as_deref())).collect();
    anyhow::ensure!(seen == [(Some(table), role); 2], "the calls had these tables and roles: {seen:?}");
    run.check_writers()
}

/// The other account refuses. The own route fails over and returns. The refused one moves when that is over.
pub(super) async fn one_refuses(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let roles = run.lab.endpoint.roles();
    roles.set_refusing(OTHER, run.faults());
    until_alarm(run, "route-unread").await?;
    run.inject_fault().await?;
    all_moves(run, Zone::A).await?;
    run.lab.heal().await?;
    roles.set_refusing(OTHER, true);
    run.until("private-1 returns", |_, snapshot| {
        require(snapshot.points_at(TABLE_1).is_some_and(|it| it.table == TABLE_1), || "it has not".to_owned())
    })
    .await?;
    run.begin();
    run.lab.make(SECOND_CUT).await?;
    until_alarm(run, "call-failed").await?;
    run.hold(REFUSES_FOR, |snapshot| match snapshot.points_at(TABLE_2) {
        Some(gateway) if gateway.table == TABLE_2 => Ok(()),
        _ => Err("private-2 has moved, although its account refuses".to_owned()),
    })
    .await?;
    run.measure().await;
    let is_cut = |from| run.outages().between(from, Host::OnPremises).map(|outage| outage.open);
    let cut = [Host::Private1, Host::Private2].map(is_cut);
    anyhow::ensure!(cut == [Some(false), Some(true)], "only the packets of private-2 should be lost");
    run.begin();
    roles.set_refusing(OTHER, false);
    run.note("the account accepts calls again".to_owned());
    all_moves(run, Zone::B).await?;
    run.repair().await
}
