//! Compares failovers while a client floods the leader with earlier ones of the same cluster.
//!
//! The nodes don't use TLS here, and the client's addresses are not those of a node. So the leader treats it as an unknown client. A test
//! of `arbiterd` shows that a flood with a certificate causes no delay either.

use super::failover::{DEFAULTS, FailoverCluster, Stages};
use super::run::Run;
use crate::measurements::{Measurements, median};
use crate::reference::LEADER;
use arbiter_lab::flood::Flood;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::transport::Endpoint;

/// The timeout for the flood to take effect.
const UNDER_WAY: Duration = Duration::from_secs(60);

pub(crate) async fn measure(run: &Run, measurements: &mut Measurements) -> anyhow::Result<()> {
    let runs = if run.quick { 1 } else { 11 };
    let mut setup = FailoverCluster::open(run, &DEFAULTS).await?;
    let quiet = setup.repeat(runs, &DEFAULTS).await?;
    let leader = setup.cluster.address(LEADER);
    let flood = Flood::begin(leader, Arc::new(|address, window| Box::pin(open(address, window))))?;
    let deadline = Instant::now() + UNDER_WAY;
    while !flood.is_under_way() {
        anyhow::ensure!(Instant::now() < deadline, "the flood has no effect: {:?}", flood.seen());
        sleep(Duration::from_millis(10)).await;
    }
    let epoch = setup.cluster.status(LEADER).await?.epoch;
    let flooded = setup.repeat(runs, &DEFAULTS).await?;
    let after = setup.cluster.status(LEADER).await?.epoch;
    anyhow::ensure!(
        epoch == after,
        "there was an election during the flood: epoch {epoch:?}, then {after:?}"
    );
    let seen = format!("{:?}", flood.seen());
    drop(flood);
    setup.cluster.end().await;
    let total = |all: &[Stages]| median(all.iter().map(Stages::total).collect());
    let how = format!("medians of {runs}; {seen}");
    measurements.put("flood.total", total(&flooded), &how);
    measurements.put("flood.delay", total(&flooded) / total(&quiet), &how);
    Ok(())
}

async fn open(address: std::net::SocketAddr, window: Option<u32>) -> io::Result<tonic::transport::Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(io::Error::other)?;
    endpoint.initial_stream_window_size(window).connect().await.map_err(io::Error::other)
}
