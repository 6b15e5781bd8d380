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

/// Measures these groups of figures one after the other, so that they don't affect each other.
pub(crate) async fn groups(run: &Run, groups: &[&str]) -> anyhow::Result<Measurements> {
    let mut all = Measurements::default();
    for group in groups {
        eprintln!("bench: measuring `{group}`");
        match *group {
            "routes" => routes::measure(run, &mut all)?,
            "commit" => commit::measure(run, &mut all).await?,
            "rest" => rest::beside_keepalived(run, &mut all).await?,
            "probes" => rest::with_many_probes(run, &mut all).await?,
            "many" => many::at_rest(run, &mut all).await?,
            "moving" => many::moving(run, &mut all).await?,
            "size" => sizes::measure(run, &mut all)?,
            "default" => failover::measure(run, failover::DEFAULTS, &mut all).await?,
            "fast" => failover::measure(run, failover::FAST, &mut all).await?,
            "flood" => flood::measure(run, &mut all).await?,
            other => anyhow::bail!("nothing measures the group `{other}`"),
        }
    }
    Ok(all)
}
