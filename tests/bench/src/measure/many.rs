//! Measures a cluster of real processes with a thousand routes: the leader's cost while no route moves, how often it plans while they move,
//! and whether anything except EC2's rate limit delays them.

use super::rest::busiest;
use super::routes;
use super::run::Run;
use crate::measurements::Measurements;
use crate::nodes::Cluster;
use crate::process_facts::processor_seconds;
use crate::reference::{Case, LEADER, ProbeTarget};
use anyhow::Context;
use arbiter_lab::calllog::{CallRecord, Outcome};
use arbiter_lab::targets::Target;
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

pub(crate) async fn measure(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    let routes = if run.quick { 60 } else { routes::MANY };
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
    at_rest(run, &cluster, measurements).await?;
    moving(&cluster, &tunnel, routes, measurements).await?;
    cluster.end().await;
    Ok(())
}

async fn at_rest(run: &Run, cluster: &Cluster, measurements: &mut Measurements) -> anyhow::Result<()> {
    let window = Duration::from_secs(if run.quick { 1 } else { 20 });
    let pid = cluster.pid(LEADER)?;
    let (start, plans) = (Instant::now(), cluster.metric(LEADER, PLANS).await?);
    let cpu = busiest(&[pid], window).await?;
    let plans = cluster.metric(LEADER, PLANS).await? - plans;
    let how = format!("over {} s", window.as_secs());
    measurements.put("many.plans-at-rest", plans / start.elapsed().as_secs_f64(), &how);
    measurements.put("many.rest-cpu", cpu, how);
    Ok(())
}

async fn moving(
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
    let (start, spent, plans) =
        (Instant::now(), processor_seconds(pid)?, cluster.metric(LEADER, PLANS).await?);
    let calls = loop {
        let calls = cluster.mutations_since(0)?;
        if moved(&calls).len() == routes {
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
    let spent = processor_seconds(pid)? - spent;
    let plans = cluster.metric(LEADER, PLANS).await? - plans;
    let (first, last) = (calls.first().context("there are calls")?, calls.last().context("there are calls")?);
    let took = Duration::from_millis(last.arrived_ms - first.arrived_ms).as_secs_f64();
    let how = format!("over {elapsed:.0} s in which {routes} routes moved, by {} calls", calls.len());
    measurements.put("many.plans-moving", plans / elapsed, &how);
    measurements.put("many.moving-cpu", 100.0 * spent / elapsed, &how);
    measurements.put("many.pace", took / needed, format!("{took:.1} s against {needed:.1} s"));
    Ok(())
}

/// The tables whose route was replaced.
fn moved(calls: &[CallRecord]) -> BTreeSet<&str> {
    let done = calls.iter().filter(|call| call.outcome == Outcome::Ok && call.applied_ms.is_some());
    done.filter_map(|call| call.param("RouteTableId")).collect()
}
