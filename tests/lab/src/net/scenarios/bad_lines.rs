//! Tunnels that live, but lose so many packets that TCP hardly works.

use super::case_run::{BAD_LINE, CaseRun, failover_change};
use super::detours::until_alarm;
use super::upload::Upload;
use crate::demo::snapshot::{require, route};
use crate::net::cluster::PORT;
use crate::net::exec;
use crate::net::faults::Zone;
use crate::net::routers;
use crate::net::topology::{Host, SIDES};
use crate::reference::GATEWAYS;
use anyhow::Context;
use std::time::Duration;

/// How long the transfer is measured before the fault.
const CLEAN_FOR: Duration = Duration::from_secs(2);
/// Several times as long as it takes to leave a degraded link.
const LOSSY_FOR: Duration = Duration::from_secs(15);
/// Leaving the line must multiply the throughput by at least this. It is low, so that a busy machine reaches it.
const GAIN_LEAST: f64 = 2.0;

/// One tunnel is bad, and both directions leave it. A transfer is faster than with `max_loss = "off"`.
pub(super) async fn one_is_left(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let with = transfer(run, "with the defaults").await?;
    has_left(run).await?;
    run.lab.heal().await?;
    apply_to_paths(run, "max_loss = \"off\"\n").await?;
    let without = stays(run).await;
    run.lab.heal().await?;
    apply_to_paths(run, "").await?;
    anyhow::ensure!(with >= GAIN_LEAST * without?, "leaving the line has not made the transfer much faster");
    run.until_healthy().await?;
    run.check_writers()
}

/// Both tunnels are equally bad. Both have an alarm, and neither direction leaves its tunnel for that. A probe can be Down by chance at this
/// loss, so a failover is no failure.
pub(super) async fn both_are_kept(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.hold(LOSSY_FOR, |snapshot| {
        let mut routes = snapshot.views.values().flat_map(|view| &view.status.routes);
        let left = routes.find(|route| route.cause == BAD_LINE && route.committed != route.home);
        left.map_or(Ok(()), |route| Err(format!("{} has moved: {}", route.id, route.why.join("; "))))
    })
    .await?;
    run.until("both tunnels have the alarm", |_, snapshot| {
        let count = snapshot.leader_status()?.1.alarms.iter().filter(|alarm| alarm.code == BAD_LINE).count();
        require(count == SIDES.len(), || format!("{count} have it"))
    })
    .await?;
    run.return_routes_home().await?;
    run.note(format!("both tunnels have the alarm {BAD_LINE}, and no route has left for that"));
    run.measure().await;
    run.repair().await?;
    run.check_writers()
}

/// Injects the fault during a transfer. Returns the throughput from then on.
async fn transfer(run: &mut CaseRun<'_>, setting: &str) -> anyhow::Result<f64> {
    let mut upload = Upload::connect(&run.lab.pids).await?;
    let clean = upload.throughput(CLEAN_FOR).await?;
    run.inject_fault().await?;
    let lossy = upload.throughput(LOSSY_FOR).await?;
    let (seconds, moves) = (LOSSY_FOR.as_secs(), run.calls()?.len());
    run.note(format!(
        "TCP {setting}: {clean:.2} Mbit/s before the loss, {lossy:.2} Mbit/s in its first {seconds} s; route moves: {moves}"
    ));
    Ok(lossy)
}

async fn has_left(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    until_alarm(run, BAD_LINE).await?;
    run.route_moves(Zone::A).await?;
    let cause = run
        .until("the leader answers", |_, snapshot| {
            Ok(route(snapshot.leader_status()?.1, GATEWAYS[0].route)?.cause.clone())
        })
        .await?;
    // It is `failover` if a probe was Down by chance before the line was judged.
    run.note(format!("the cause of the move is {cause}"));
    until_alarm(run, "withdrawn").await?;
    let side = Zone::A.side();
    let session = routers::session(run.lab.lock().await.machine(side.router)?, side).await?;
    anyhow::ensure!(!session.contains(" Up "), "{} was not told: {session}", side.router);
    run.return_route_moves(Zone::A).await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    run.check_calls(&[failover_change(Zone::A)])
}

async fn stays(run: &mut CaseRun<'_>) -> anyhow::Result<f64> {
    run.until_healthy().await?;
    transfer(run, "with max_loss = \"off\"").await
}

/// Applies the lab's policy with these lines in each path, as an operator does.
async fn apply_to_paths(run: &CaseRun<'_>, lines: &str) -> anyhow::Result<()> {
    let settings = &run.lab.settings;
    let text = std::fs::read_to_string(settings.folder.join("cluster.toml"))?;
    let file = settings.folder.join("policy.toml");
    std::fs::write(&file, text.replace("[[path]]\n", &format!("[[path]]\n{lines}")))?;
    let arbiterctl =
        settings.arbiterd.as_ref().context("the lab has a cluster")?.with_file_name("arbiterctl");
    let next = run.until("the leader answers", |_, it| Ok(it.leader_status()?.1.policy_version + 1)).await?;
    let [arbiterctl, file] = [arbiterctl, file].map(|path| path.display().to_string());
    let (endpoint, version) =
        (format!("--endpoint={}:{PORT}", Host::Witness.address()), format!("--version={next}"));
    let words = [
        "env",
        "-i",
        &arbiterctl,
        "--insecure-without-tls",
        &endpoint,
        "policy",
        "apply",
        "--yes",
        &file,
        &version,
    ];
    exec::run(&words, "").await.map(drop)
}
