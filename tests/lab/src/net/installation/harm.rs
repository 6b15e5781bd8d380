//! Plays a cell of the scoreboard with real programs and TCP: first with static routes, and then after the quick start.
//!
//! The lab must have the cell's finding if the simulation has it, and not otherwise. That keeps the simulated world honest.

use super::{CRATE, Installation, script};
use crate::net::day::TIMEOUT;
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::lab::{Lab, Settings};
use crate::net::office::users::{self, Connection, Load, STEADY_EVERY, Users};
use crate::net::ospf::FIREWALL;
use crate::net::routers;
use crate::net::serve::say;
use crate::net::site::SiteSide;
use crate::net::topology::{Host, SIDES};
use anyhow::{Context, ensure};
use arbiter_core::policy::{Remediation, Timing};
use arbiter_proto::v1::FlowState;
use clap::ValueEnum;
use serde::Serialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

/// These are the times of the scoreboard.
const USUAL: Duration = Duration::from_secs(60);
const LONG: Duration = Duration::from_secs(200);
const BLIP: Duration = Duration::from_millis(500);
const ORDERED_AFTER: Duration = Duration::from_secs(30);
const AFTERMATH: Duration = Duration::from_secs(75);
const NOTICEABLE_MS: u64 = 3_000;
const INSTANCE_CHANGES_IN_MS: u64 = 30_000;

/// Static routes need no failback.
const STATIC_AFTERMATH: Duration = Duration::from_secs(5);

/// The gateways see users for so long before the event.
const BEFORE_EVENT: Duration = Duration::from_secs(10);

/// But a link begins to lose packets in a quiet moment, and the first user comes so much later.
const QUIET: Duration = Duration::from_secs(15);

/// The quick start leaves restarts to the old scripts. The scoreboard has the file that `init` writes without them.
const ALLOW_RESTARTS: &str = "EDITOR='sed -i /^enabled.=.false/d' arbiterctl policy edit --yes";

const ASK_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(in crate::net) enum Event {
    /// Link 1 begins to lose 10 % in a quiet moment. Static return routes behind firewalls
    LinkLoses,
    /// Link 1 is silent for 0.5 s. The same site
    Blip,
    /// The other nodes can't reach a gateway that forwards. Static return routes
    NodeCutOff,
    /// `arbiterd` is stopped on a gateway. Routers that ping, with firewalls
    NodeStopped,
    /// The probed host begins to filter ports, and then a gateway is drained
    DrainAfterPortCloses,
}

type Said = BTreeMap<&'static str, u64>;

/// What the users and the admin have seen.
#[derive(Debug, Default, Serialize)]
struct Seen {
    /// The failed connections of the worse subnet, times their interval.
    lost_ms: u64,
    connections: usize,
    failed: usize,
    /// For how many seconds the leader has said what of the route whose traffic it thinks worst.
    said_s: Said,
    has_drain_failed: bool,
}

#[derive(Debug, Serialize)]
pub(in crate::net) struct Played {
    cell: &'static str,
    finding: &'static str,
    is_found: bool,
    with_cluster: Seen,
    with_static_routes: Seen,
}

impl Event {
    const fn cell_and_finding(self) -> (&'static str, &'static str) {
        match self {
            Self::LinkLoses => ("init/static/link-loses-10/firewalls/idle/2", "loses-more"),
            Self::Blip => ("init/static/blip/firewalls/connecting/2", "loses-more"),
            Self::NodeCutOff => ("init/static/node-cut-off/open/connecting/2", "loses-more"),
            Self::NodeStopped => ("init/pings/node-stopped/firewalls/connecting/2", "loses-more"),
            Self::DrainAfterPortCloses => {
                ("init-host/bfd/drain-after-port-closes/open/connecting/2", "undoes-drain")
            }
        }
    }

    const fn is_found(self, with_cluster: &Seen, with_static_routes: &Seen) -> bool {
        match self {
            Self::DrainAfterPortCloses => with_cluster.has_drain_failed,
            _ => with_cluster.lost_ms > with_static_routes.lost_ms + NOTICEABLE_MS,
        }
    }

    const fn fault(self) -> (FaultName, Duration) {
        match self {
            Self::LinkLoses => (FaultName::TunnelLoss, USUAL),
            Self::Blip => (FaultName::TunnelCut, BLIP),
            Self::NodeCutOff => (FaultName::NodesCutOff, LONG),
            Self::NodeStopped => (FaultName::ArbiterdKilled, LONG),
            Self::DrainAfterPortCloses => (FaultName::HostClosesPorts, ORDERED_AFTER),
        }
    }

    /// The drill of the quick start has just moved a route. And no instance is restarted while it may still boot.
    fn settles_after(self) -> Duration {
        Duration::from_millis(match self {
            Self::NodeCutOff => Remediation::default().boot_grace_ms,
            _ => Timing::default().failback_after_ms,
        })
    }

    const fn has_firewalls(self) -> bool {
        matches!(self, Self::LinkLoses | Self::Blip | Self::NodeStopped)
    }

    const fn site(self) -> SiteSide {
        match self {
            Self::LinkLoses | Self::Blip | Self::NodeCutOff => SiteSide::None,
            Self::NodeStopped => SiteSide::IpSla,
            Self::DrainAfterPortCloses => SiteSide::Bfd50,
        }
    }

    pub fn settings(self, folder: &Path, programs: PathBuf) -> anyhow::Result<Settings> {
        let site = self.site();
        if site.bfd_ms().is_some() {
            routers::check()?;
        }
        Installation { programs, has_site_host: self == Self::DrainAfterPortCloses }.settings(folder, site)
    }
}

pub(in crate::net) async fn measure(lab: &Lab, event: Event) -> anyhow::Result<Played> {
    users::add_servers(lab).await?;
    let played = tokio::select! {
        Err(error) = users::serve(&lab.pids) => Err(error),
        played = play_twice(lab, event) => played,
    };
    super::take_down(lab).await?;
    let played = played?;

    let file = Path::new(CRATE).join("../sim/scoreboard/failing.tsv");
    let failing =
        std::fs::read_to_string(&file).with_context(|| format!("{} can't be read", file.display()))?;
    let is_recorded = failing.lines().any(|line| line.split('\t').eq([played.cell, played.finding]));
    ensure!(played.is_found == is_recorded, "the lab contradicts {}: {played:#?}", file.display());
    Ok(played)
}

async fn play_twice(lab: &Lab, event: Event) -> anyhow::Result<Played> {
    // Nobody drains static routes, and without a node there is nothing to stop.
    let mut with_static_routes = Seen::default();
    if event.site() == SiteSide::None {
        timeout(TIMEOUT.longest, tunnels_answer(lab)).await.context("the tunnels don't come up")?;
        say("With static routes");
        with_static_routes = Run { lab, event, has_cluster: false }.play().await?;
    }

    super::prepare(lab).await?;
    ensure!(as_admin(lab, ALLOW_RESTARTS).await?.success(), "the policy can't be edited");
    lab.edit(|world| {
        world.timings.force_stop_ms = INSTANCE_CHANGES_IN_MS;
        world.timings.boot_ms = INSTANCE_CHANGES_IN_MS;
        Ok(())
    })?;
    say("Waiting until the cluster is no longer new");
    sleep(event.settles_after()).await;
    say("With the cluster");
    let with_cluster = Run { lab, event, has_cluster: true }.play().await?;

    let (cell, finding) = event.cell_and_finding();
    let is_found = event.is_found(&with_cluster, &with_static_routes);
    Ok(Played { cell, finding, is_found, with_cluster, with_static_routes })
}

async fn as_admin(lab: &Lab, line: &str) -> anyhow::Result<ExitStatus> {
    let mut command = Command::new(script("enter"));
    command.arg(&lab.settings.folder).args([Host::Laptop.name(), "sh", "-c", line]);
    let status = command.stdin(Stdio::null()).stdout(std::io::stderr()).kill_on_drop(true).status();
    status.await.with_context(|| format!("`{line}` can't be started"))
}

async fn tunnels_answer(lab: &Lab) {
    for side in SIDES {
        while !lab.tunnel_answers(side.gateway).await {
            sleep(ASK_EVERY).await;
        }
    }
}

#[derive(Clone, Copy)]
struct Run<'a> {
    lab: &'a Lab,
    event: Event,
    has_cluster: bool,
}

impl Run<'_> {
    async fn play(self) -> anyhow::Result<Seen> {
        self.switch_firewalls(FIREWALL).await?;
        let (users, began) = (Users::default(), Instant::now());
        let mut said_s = Said::new();

        let work = async {
            sleep(if self.event == Event::LinkLoses { BEFORE_EVENT + QUIET } else { Duration::ZERO }).await;
            users.work(&self.lab.pids, Load::Steady).await
        };
        let script = async { anyhow::Ok((self.happen().await?, users.since(began).await)) };
        let (has_drain_failed, connections) = tokio::select! {
            Err(error) = work => Err(error),
            Err(error) = self.read_status(&mut said_s) => Err(error),
            done = script => done,
        }?;
        // The quick start has a drill, which such a site would not survive.
        self.switch_firewalls("delete table inet firewall\n").await?;

        let failed: Vec<&Connection> = connections.iter().filter(|it| it.has_failed).collect();
        let of_subnets = SIDES.iter().map(|side| failed.iter().filter(|it| it.from == side.private).count());
        Ok(Seen {
            lost_ms: of_subnets.max().unwrap_or(0) as u64 * STEADY_EVERY.as_millis() as u64,
            connections: connections.len(),
            failed: failed.len(),
            said_s,
            has_drain_failed,
        })
    }

    async fn switch_firewalls(self, rules: &str) -> anyhow::Result<()> {
        for side in SIDES.iter().filter(|_| self.event.has_firewalls()) {
            self.lab.lock().await.machine(side.router)?.nft(rules).await?;
        }
        Ok(())
    }

    /// Returns whether a drain has failed.
    async fn happen(self) -> anyhow::Result<bool> {
        let (name, lasts) = self.event.fault();
        sleep(BEFORE_EVENT).await;
        self.lab.make(FaultOrder { name, zone: Zone::A, percent: 10 }).await?;
        sleep(lasts).await;
        let is_ordered = self.has_cluster && self.event == Event::DrainAfterPortCloses;
        let has_drain_failed = is_ordered && !self.drains().await?;

        self.lab.heal().await?;
        sleep(if self.has_cluster { AFTERMATH } else { STATIC_AFTERMATH }).await;
        Ok(has_drain_failed)
    }

    async fn drains(self) -> anyhow::Result<bool> {
        let end = as_admin(self.lab, "arbiterctl drain strongswan-1 --reason work --wait --yes").await?;
        ensure!(matches!(end.code(), Some(0 | 1)), "`arbiterctl drain` has failed ({end})");
        Ok(end.success())
    }

    async fn read_status(self, said_s: &mut Said) -> anyhow::Result<!> {
        loop {
            sleep(ASK_EVERY).await;
            let snapshot = self.lab.look(0)?;
            let routes = snapshot.leader_status().into_iter().flat_map(|(_, status)| &status.routes);

            let states = routes.filter_map(|route| Some(route.flow.as_ref()?.state()));
            let worst = states.min_by_key(|state| (*state != FlowState::Stopped, *state));
            *said_s.entry(worst.map_or("no leader", |state| state.as_str_name())).or_default() += 1;
        }
    }
}
