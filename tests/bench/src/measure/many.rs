//! Measures a cluster of real processes with a thousand routes: the leader's cost while no route moves, how often it plans while they move,
//! and whether anything except EC2's rate limit delays them.

use super::routes;
use super::run::Run;
use crate::measurements::Measurements;
use crate::nodes::Cluster;
use crate::reference::{Case, LEADER, ProbeTarget};
use anyhow::Context;
use arbiter_lab::calllog::{CallRecord, Outcome};
use arbiter_lab::loopback::Target;
use arbiter_lab::process_facts::Stopwatch;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The metric with the number of plans.
const PLANS: &str = "arbiter_plans_total";

/// EC2's token bucket for `ReplaceRoute`, and its refill rate.
const BUCKET: f64 = 50.0;
const REFILL_PER_SECOND: f64 = 5.0;

/// The timeout, as a multiple of the time that EC2's rate limit needs.
const GIVE_UP_AFTER: f64 = 3.0;

/// The failover is measured until so many routes have moved: half a minute, where all of them need three.
const MEASURED_MOVES: usize = 200;

/// Most of the cost comes with the read of the tables, every ten seconds. So one window has too few samples of it.
const WINDOWS_AT_REST: u32 = 3;

const fn route_count(run: &Run) -> usize {
    if run.quick { 60 } else { routes::MANY }
}

/// Both clusters run at the same time, so that the machine's changing speed affects them alike.
pub(crate) async fn at_rest(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    let target = Target::start()?;
    let few = Case { status_ports: true, ..Case::at_rest(run.probe_target(&target)) };
    let many = Case { routes: route_count(run), port: few.port + 1, ..few.clone() };
    let mut few = Cluster::start(few, &run.bin_dir, &run.scratch).await?;
    let mut many = Cluster::start(many, &run.bin_dir, &run.scratch).await?;
    few.until_healthy().await?;
    many.until_healthy().await?;
    // What follows the start is no part of the rest.
    until_claimed(&many, route_count(run)).await?;
    sleep(run.window() / 4).await;
    // The metrics of many routes are much work, so they are read outside of the measured time.
    let plans = many.metric(LEADER, PLANS).await?;
    let (start, calls) = (Instant::now(), many.ec2.calls().last_seq());
    let (of_few, of_many) = (Stopwatch::start(few.pid(LEADER)?)?, Stopwatch::start(many.pid(LEADER)?)?);
    sleep(run.window() * WINDOWS_AT_REST).await;
    let (of_few, of_many) = (of_few.percent()?, of_many.percent()?);
    let (elapsed, calls) = (start.elapsed().as_secs_f64(), many.ec2.calls().last_seq() - calls);
    let plans = many.metric(LEADER, PLANS).await? - plans;
    let how = format!("over {elapsed:.0} s with {plans} plans, and {calls} calls of all nodes to EC2");
    measurements.put("many.rest-cpu", of_many, &how);
    measurements.put("many.growth", of_many / of_few, format!("{of_many:.2} % against {of_few:.2} %, {how}"));
    measurements.put("many.plans-at-rest", plans / elapsed, how);
    few.end().await;
    many.end().await;
    Ok(())
}

/// A new cluster writes its claim into each route table, at the pace that EC2 allows.
async fn until_claimed(cluster: &Cluster, tables: usize) -> anyhow::Result<()> {
    let needed = f64::from(u32::try_from(tables)?) / REFILL_PER_SECOND;
    let deadline = Instant::now() + Duration::from_secs_f64(10.0 + needed * GIVE_UP_AFTER);
    eprintln!("bench: waiting about {needed:.0} s until {tables} route tables are claimed");

    loop {
        let writes = cluster.ec2.calls().tag_writes_since(0);
        anyhow::ensure!(writes.complete, "the call log is not complete");
        let claimed = changed(&writes.calls, "ResourceId.1").len();
        if claimed >= tables {
            return Ok(());
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "only {claimed} of {tables} route tables were claimed in time"
        );
        sleep(Duration::from_secs(1)).await;
    }
}

pub(crate) async fn moving(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    let routes = route_count(run);
    let tunnel = Target::start()?;
    let other = Target::start()?;
    let case = Case {
        tunnels: [ProbeTarget::Tcp(tunnel.addr()), ProbeTarget::Tcp(other.addr())],
        hosts: [ProbeTarget::Tcp(other.addr()); 2],
        routes,
        status_ports: true,
        ..Case::at_rest(ProbeTarget::Tcp(other.addr()))
    };
    let mut cluster = Cluster::start(case, &run.bin_dir, &run.scratch).await?;
    cluster.until_healthy().await?;
    fail_over(&cluster, &tunnel, routes.min(MEASURED_MOVES), measurements).await?;
    cluster.end().await;
    Ok(())
}

async fn fail_over(
    cluster: &Cluster,
    tunnel: &Target,
    routes: usize,
    measurements: &mut Measurements,
) -> anyhow::Result<()> {
    let needed = (f64::from(u32::try_from(routes)?) - BUCKET) / REFILL_PER_SECOND;
    let pid = cluster.pid(LEADER)?;
    tunnel.set_silent(true).await?;
    let deadline = Instant::now() + Duration::from_secs_f64(10.0 + needed * GIVE_UP_AFTER);
    // Start with the first call. Other figures cover the time before it.
    while cluster.mutations_since(0)?.is_empty() {
        anyhow::ensure!(Instant::now() < deadline, "no route moved");
        sleep(Duration::from_millis(20)).await;
    }
    let (start, watch, plans) =
        (Instant::now(), Stopwatch::start(pid)?, cluster.metric(LEADER, PLANS).await?);
    let calls = loop {
        let calls = cluster.mutations_since(0)?;
        if moved(&calls).len() >= routes {
            break calls;
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "only {} of {routes} routes moved in time",
            moved(&calls).len()
        );
        sleep(Duration::from_millis(200)).await;
    };
    let elapsed = start.elapsed().as_secs_f64();
    let cpu = watch.percent()?;
    let plans = cluster.metric(LEADER, PLANS).await? - plans;
    let first = calls.first().context("there are calls")?;
    let enough = (routes..=calls.len()).find(|count| moved(&calls[..*count]).len() == routes);
    let last = &calls[enough.context("so many routes have moved")? - 1];
    let took = Duration::from_millis(last.arrived_ms - first.arrived_ms).as_secs_f64();
    let how = format!("over {elapsed:.0} s in which {routes} routes moved, by {} calls", calls.len());
    measurements.put("moving.plans", plans / elapsed, &how);
    measurements.put("moving.cpu", cpu, &how);
    measurements.put("moving.pace", took / needed, format!("{took:.1} s against {needed:.1} s"));
    Ok(())
}

/// The tables whose route was replaced.
fn moved(calls: &[CallRecord]) -> BTreeSet<&str> {
    changed(calls, "RouteTableId")
}

/// What this parameter names in the calls that have taken effect.
fn changed<'a>(calls: &'a [CallRecord], parameter: &str) -> BTreeSet<&'a str> {
    let done = calls.iter().filter(|call| call.outcome == Outcome::Ok && call.applied_ms.is_some());
    done.filter_map(|call| call.param(parameter)).collect()
}
