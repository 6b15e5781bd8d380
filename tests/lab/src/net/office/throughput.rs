//! What the node's socket for connection attempts costs a TCP transfer that is as fast as the tunnel allows.
//!
//! The kernel gives each packet to the socket's filter, so the cost arises there and not in the node. This lab has no node. It opens and
//! closes the product's own socket during one transfer, in short rounds, so that other load on the machine affects both kinds alike.

use super::observed::Observed;
use crate::net::day;
use crate::net::lab::Lab;
use crate::net::meter::open_in;
use crate::net::topology::{Host, SIDES};
use crate::net::traffic;
use crate::waiting;
use arbiter_probe::connections::HostTap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep};

const ROUND: Duration = Duration::from_millis(200);

/// With so many, the standard error is about one percent on a busy machine.
const PAIRS: u32 = 200;

const CHUNK_BYTES: usize = 65_536;
pub(super) async fn measure(lab: &Lab, say: &(dyn Fn(&str) + Sync)) -> anyhow::Result<Observed> {
    let flows = || Ok(lab.meter.check(|_| true).map_err(Into::into));
    waiting::until("all traffic flows", day::TIMEOUT, say, flows, async || lab.check().await).await?;
    lab.meter.stop();

    let received = AtomicUsize::new(0);
    let pairs = tokio::select! {
        Err(error) = transfer(lab, &received) => Err(error),
        pairs = measure_pairs(lab, &received) => pairs,
    }?;
    Ok(evaluate(&pairs))
}

async fn transfer(lab: &Lab, received: &AtomicUsize) -> anyhow::Result<!> {
    let socket = traffic::tcp_socket(&lab.pids, Host::Private1)?;
    let (mut near, mut far) = traffic::connect(&lab.pids, socket, Host::OnPremises).await?;
    let chunk = vec![0; CHUNK_BYTES];
    let mut buffer = chunk.clone();

    loop {
        tokio::select! {
            written = near.write(&chunk) => anyhow::ensure!(written? > 0, "the transfer has ended"),
            read = far.read(&mut buffer) => drop(received.fetch_add(read?, Ordering::Relaxed)),
        }
    }
}

/// Mbit/s in two neighbouring rounds.
struct Pair {
    unwatched: f64,
    watched: f64,
}

async fn measure_pairs(lab: &Lab, received: &AtomicUsize) -> anyhow::Result<Vec<Pair>> {
    let mut pairs = Vec::new();
    for _ in 0..PAIRS {
        let unwatched = rate(received).await;

        let tap = open_in(&lab.pids, SIDES[0].gateway, HostTap::open)?;
        let watched = rate(received).await;
        // The kernel takes some milliseconds to close a packet socket.
        tokio::task::spawn_blocking(move || drop(tap)).await?;

        pairs.push(Pair { unwatched, watched });
    }
    Ok(pairs)
}

async fn rate(received: &AtomicUsize) -> f64 {
    // What has queued up while the socket was opened or closed belongs to no round.
    sleep(ROUND / 4).await;

    let began = Instant::now();
    received.store(0, Ordering::Relaxed);
    sleep(ROUND).await;
    received.load(Ordering::Relaxed) as f64 * 8e-6 / began.elapsed().as_secs_f64()
}

fn evaluate(pairs: &[Pair]) -> Observed {
    let count = pairs.len() as f64;
    let unwatched_mbit = pairs.iter().map(|pair| pair.unwatched).sum::<f64>() / count;

    let costs: Vec<f64> =
        pairs.iter().map(|pair| 100.0 * (pair.unwatched - pair.watched) / unwatched_mbit).collect();
    let cost_percent = costs.iter().sum::<f64>() / count;
    let variance = costs.iter().map(|cost| (cost - cost_percent).powi(2)).sum::<f64>() / (count - 1.0);
    Observed::Throughput { unwatched_mbit, cost_percent, error_percent: (variance / count).sqrt() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cost_is_the_mean_difference_in_percent() {
        let pairs = [Pair { unwatched: 190.0, watched: 184.0 }, Pair { unwatched: 210.0, watched: 200.0 }];
        let expected = Observed::Throughput { unwatched_mbit: 200.0, cost_percent: 4.0, error_percent: 1.0 };
        assert_eq!(evaluate(&pairs), expected);
    }
}
