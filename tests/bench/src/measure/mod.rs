//! The measurements. Each one produces some of the figures.

mod commit;
pub(crate) mod failover;
mod flood;
mod many;
mod rest;
mod routes;
mod run;
mod sizes;

pub(crate) use run::Run;

use crate::measurements::Measurements;

/// Runs all measurements one after the other, so that they don't affect each other.
pub(crate) async fn all(run: &Run) -> anyhow::Result<Measurements> {
    let mut measurements = Measurements::default();
    let say = |what: &str| eprintln!("bench: {what}");
    sizes::measure(run, &mut measurements)?;
    say("1,000 routes: plan, check, apply");
    routes::measure(run, &mut measurements)?;
    say("durable commits");
    commit::measure(run, &mut measurements).await?;
    say("idle nodes");
    rest::measure(run, &mut measurements).await?;
    say("failovers with the defaults");
    failover::measure(run, failover::DEFAULTS, &mut measurements).await?;
    say("failovers with the fast profile");
    failover::measure(run, failover::FAST, &mut measurements).await?;
    say("failovers while a client floods the leader");
    flood::measure(run, &mut measurements).await?;
    say("1,000 routes move at EC2's rate limit: three minutes");
    many::measure(run, &mut measurements).await?;
    Ok(measurements)
}
