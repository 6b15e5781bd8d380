//! What the people of both subnets send to three servers at the site, and what becomes of it.

use super::observed::Tally;
use crate::net::faults::USERS_PORT;
use crate::net::lab::Lab;
use crate::net::machine::Pids;
use crate::net::topology::{Host, SIDES};
use crate::net::traffic::{self, ANSWER_LIMIT};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, interval, sleep, timeout};

/// None of them is the host of the forwarded probes.
pub(super) const SERVERS: [Ipv4Addr; 3] =
    [Ipv4Addr::new(10, 10, 3, 11), Ipv4Addr::new(10, 10, 3, 12), Ipv4Addr::new(10, 10, 3, 13)];

/// It answers like the others, until the site drops its packets.
pub(super) const DYING_SERVER: Ipv4Addr = Ipv4Addr::new(10, 10, 3, 14);

/// A network of the site in which no host answers.
const SCANNED: [u8; 3] = [10, 10, 77];

/// A request and its response each need full-size packets.
const REQUEST: [u8; 3_000] = [0; 3_000];

const SYSLOG_KBIT_PER_SECOND: u64 = 200;
const TICK: Duration = Duration::from_millis(100);

/// The time between two connections of [`Load::Steady`].
pub(in crate::net) const STEADY_EVERY: Duration = TICK.saturating_mul(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::net) enum Load {
    Idle,
    /// Three connections a second for 2 s, and then none for 3 s.
    Bursts,
    /// One connection every 2 s.
    Sparse,
    Syslog,
    /// Ten connections a second in the first subnet, and one every 5 s in the second.
    Unequal,
    /// As `Sparse`. The first subnet also scans ten addresses a second, and keeps trying a server that has died.
    Scan,
    /// Three connections a second.
    Steady,
}

impl Load {
    fn connects(self, subnet: Host, tick: usize) -> bool {
        match self {
            Self::Idle | Self::Syslog => false,
            Self::Bursts => tick % 50 < 20 && tick.is_multiple_of(3),
            Self::Sparse | Self::Scan => tick.is_multiple_of(20),
            Self::Unequal => subnet == Host::Private1 || tick.is_multiple_of(50),
            Self::Steady => tick.is_multiple_of(3),
        }
    }

    /// A connection that is not expected to work.
    fn stray(self, subnet: Host, tick: usize) -> Option<Ipv4Addr> {
        if self != Self::Scan || subnet != Host::Private1 {
            return None;
        }
        let [a, b, c] = SCANNED;
        Some(if tick.is_multiple_of(5) { DYING_SERVER } else { Ipv4Addr::new(a, b, c, tick as u8) })
    }
}

#[derive(Debug, Clone, Copy)]
pub(in crate::net) struct Connection {
    pub from: Host,
    pub began: Instant,
    pub has_failed: bool,
}

/// A case lasts minutes, which bounds the record.
#[derive(Default)]
pub(in crate::net) struct Users {
    ended: Mutex<Vec<Connection>>,
}

impl Users {
    pub async fn work(&self, pids: &Pids, load: Load) -> anyhow::Result<!> {
        let subnets = SIDES.iter().map(|side| self.work_in(pids, side.private, load));
        try_join_all(subnets).await?;
        anyhow::bail!("the users have stopped")
    }

    async fn work_in(&self, pids: &Pids, subnet: Host, load: Load) -> anyhow::Result<!> {
        if load == Load::Syslog {
            return traffic::stream(pids, subnet, SYSLOG_KBIT_PER_SECOND).await;
        }

        let mut ticks = interval(TICK);
        let mut tick = 0;
        let mut servers = SERVERS.into_iter().cycle();
        let mut open = FuturesUnordered::new();
        let mut strays = FuturesUnordered::new();
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    if load.connects(subnet, tick) {
                        open.extend(servers.next().map(|server| connect(pids, subnet, server)));
                    }
                    strays.extend(load.stray(subnet, tick).map(|address| connect(pids, subnet, address)));
                    tick += 1;
                }
                Some(connection) = open.next() => self.record().push(connection?),
                Some(stray) = strays.next() => drop(stray?),
            }
        }
    }

    fn record(&self) -> MutexGuard<'_, Vec<Connection>> {
        self.ended.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The connections that began from then until now. Waits until all of them have ended.
    pub async fn since(&self, start: Instant) -> Vec<Connection> {
        let period = start..Instant::now();
        sleep(ANSWER_LIMIT + TICK).await;
        self.record().iter().filter(|connection| period.contains(&connection.began)).copied().collect()
    }
}

async fn connect(pids: &Pids, from: Host, server: Ipv4Addr) -> anyhow::Result<Connection> {
    let began = Instant::now();
    let asking = traffic::ask(traffic::tcp_socket(pids, from)?, (server, USERS_PORT).into(), &REQUEST);
    let has_failed = !matches!(timeout(ANSWER_LIMIT, asking).await, Ok(Ok(())));
    Ok(Connection { from, began, has_failed })
}

/// Gives the host at the site the addresses of the servers.
pub(in crate::net) async fn add_servers(lab: &Lab) -> anyhow::Result<()> {
    let servers = SERVERS.iter().chain([&DYING_SERVER]);
    let addresses: Vec<_> = servers.map(|server| format!("address add {server}/24 dev eth0")).collect();
    lab.lock().await.machine(Host::OnPremises)?.ip(&addresses).await
}

/// Answers on all addresses of the host at the site.
pub(in crate::net) async fn serve(pids: &Pids) -> anyhow::Result<!> {
    let everywhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, USERS_PORT));
    traffic::serve(&traffic::listen_at(pids, Host::OnPremises, everywhere)?).await
}

pub(super) fn tally(connections: &[Connection]) -> Tally {
    let failed = connections.iter().filter(|connection| connection.has_failed).count();
    Tally { all: connections.len(), failed }
}

/// From `start` to the beginning of the last connection that failed.
pub(super) fn failed_for(connections: &[Connection], start: Instant) -> Duration {
    let failed = connections.iter().filter(|connection| connection.has_failed);
    failed.map(|connection| connection.began - start).max().unwrap_or_default()
}
