//! The status of a lab, as text and as JSON.

use super::charon::Esp;
use super::faults::FaultOrder;
use super::lab::Lab;
use super::meter::Outages;
use super::topology::{Host, SIDES};
use crate::demo::snapshot::points_at;
use crate::reference::GATEWAYS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

/// The period before the request for which packets are counted.
const STREAM_PERIOD: Duration = Duration::from_secs(5);

/// The status of a lab.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Status {
    /// The directory with configuration, data and logs.
    pub folder: PathBuf,
    /// Whether the quick start has set the cluster up.
    pub installed: bool,
    /// Where IPsec runs: `kernel` or `userland`.
    pub ipsec: String,
    /// The running hosts, each with the id of the process that holds its namespaces, inside the lab's process namespace.
    pub hosts: BTreeMap<String, u32>,
    /// For each tunnel, whether its far end answers the gateway.
    pub tunnels: BTreeMap<String, bool>,
    /// For each route table's name, the gateway that its route points at. Empty if it points elsewhere.
    pub routes: BTreeMap<String, String>,
    /// For each private subnet, the router of its return route.
    pub ways_back: BTreeMap<String, String>,
    /// The leader. Empty without a leader or without a cluster.
    pub leader: String,
    /// The active faults.
    pub faults: Vec<FaultOrder>,
    /// The number of active faults of the EC2 endpoint, without its permanent latency.
    pub ec2_faults: usize,
    /// The packet streams in the last five seconds.
    pub streams: Vec<Stream>,
}

/// One packet stream.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Stream {
    pub from: String,
    pub to: String,
    pub lost: u64,
    pub sent: u64,
    pub longest_ms: u64,
}

impl Stream {
    pub fn all(outages: Outages) -> Vec<Self> {
        let streams = outages.0.into_iter().map(|stream| Self {
            from: stream.direction.from.to_owned(),
            to: stream.direction.to.to_owned(),
            lost: stream.outage.lost,
            sent: stream.outage.sent,
            longest_ms: stream.outage.longest_ms,
        });
        streams.collect()
    }
}

impl Status {
    pub async fn of(lab: &Lab) -> anyhow::Result<Self> {
        let snapshot = lab.look(0)?;
        let mut tunnels = BTreeMap::new();
        for side in SIDES {
            tunnels.insert(side.gateway.name().to_owned(), lab.tunnel_answers(side.gateway).await);
        }
        let names = |gateway: &crate::reference::Gateway| {
            let there = points_at(&snapshot.world, gateway.table).map_or("", |it| it.node.name());
            (gateway.route.to_owned(), there.to_owned())
        };
        let return_routes = lab.return_routes.borrow().clone();
        let router = |letter: &str| super::site::router(letter).map_or("", Host::name).to_owned();
        Ok(Self {
            folder: lab.settings.folder.clone(),
            installed: lab.settings.installation.is_some(),
            ipsec: match lab.esp {
                Esp::Kernel => "kernel".to_owned(),
                Esp::Userland => "userland".to_owned(),
            },
            hosts: lab.pids.all().into_iter().map(|(host, pid)| (host.name().to_owned(), pid)).collect(),
            tunnels,
            routes: GATEWAYS.iter().map(names).collect(),
            ways_back: return_routes
                .iter()
                .map(|(net, letter)| ((*net).to_owned(), router(letter)))
                .collect(),
            leader: snapshot.leader().map_or_else(String::new, |node| node.name().to_owned()),
            faults: lab.lock().await.active_faults.orders().copied().collect(),
            ec2_faults: lab.endpoint.faults().list().iter().filter(|set| !set.permanent).count(),
            streams: Stream::all(lab.meter.recent(STREAM_PERIOD)),
        })
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut faults = String::new();
        for fault in &self.faults {
            write!(faults, " {} ({:?})", fault.name.name(), fault.zone)?;
        }
        if self.ec2_faults > 0 {
            write!(faults, " {} of the EC2 endpoint", self.ec2_faults)?;
        }
        writeln!(f, "faults    {}", if faults.is_empty() { "none" } else { faults.trim() })?;
        let off: Vec<_> =
            Host::ALL.into_iter().map(Host::name).filter(|name| !self.hosts.contains_key(*name)).collect();
        writeln!(
            f,
            "hosts     {} on, off: {}",
            self.hosts.len(),
            if off.is_empty() { "none".to_owned() } else { off.join(", ") }
        )?;
        writeln!(f, "leader    {}", if self.leader.is_empty() { "none" } else { &self.leader })?;
        for (gateway, up) in &self.tunnels {
            writeln!(
                f,
                "tunnel    {gateway}: {} (IPsec in the {})",
                if *up { "up" } else { "DOWN" },
                self.ipsec
            )?;
        }
        for (table, gateway) in &self.routes {
            writeln!(f, "route     {table} → {gateway}")?;
        }
        for (net, router) in &self.ways_back {
            writeln!(f, "return    {net} → {router}")?;
        }
        for stream in &self.streams {
            let Stream { from, to, lost, sent, longest_ms } = stream;
            writeln!(
                f,
                "packets   {from:>11} → {to:<11} {lost} of {sent} lost in 5 s, longest gap {longest_ms} ms"
            )?;
        }
        Ok(())
    }
}
