//! Brings the site and the tool up, and waits until the day is an ordinary one.

use super::{Column, Day, Extra};
use crate::demo::snapshot::{Snapshot, Unmet, require};
use crate::net::cluster::host_of;
use crate::net::lab::Lab;
use crate::net::machine::Service;
use crate::net::race::is_home;
use crate::net::scenarios::{NEW_CLUSTER, RECEIVER, open_problems};
use crate::net::topology::{Host, SIDES};
use crate::net::{bgp, ospf, routers, vpc};
use crate::reference::{GATEWAYS, Node};
use crate::waiting::{self, WaitLimits};
use arbiter_core::health::Code;
use arbiter_proto::v1::SetMode;
use arbiter_proto::v1::operate_request::Operation;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longer than a route needs to return that has moved while the lab started.
pub(in crate::net) const TIMEOUT: WaitLimits =
    WaitLimits { longest: Duration::from_secs(90), report_every: Duration::from_secs(30) };
/// Each question to a router starts a program.
const ASK_ROUTERS_EVERY: Duration = Duration::from_secs(1);
/// OSPF holds an announcement back for 5 s after the last one (MinLSInterval), and its neighbours ignore it for one more (MinLSArrival).
const OSPF_RESTS: Duration = Duration::from_secs(6);

type Say<'a> = &'a (dyn Fn(&str) + Sync);

/// Does nothing in a lab of another kind.
pub(in crate::net) async fn prepare(lab: &Lab, say: Say<'_>) -> anyhow::Result<()> {
    let Some(day) = &lab.settings.day else { return Ok(()) };
    start_site(lab, day).await?;
    if day.column == Column::Keepalived {
        start_keepalived(lab, say).await?;
    }

    if day.column != Column::Static {
        until_routers_are_ready(lab, day.column).await?;
        sleep(OSPF_RESTS).await;
    }

    until(lab, "all traffic flows", say, |snapshot| {
        is_home(snapshot)?;
        if day.column.is_ours() {
            check_cluster(day, snapshot)?;
            check_all_clear(lab)?;
        }
        Ok(lab.meter.check(|_| true)?)
    })
    .await?;

    if day.column.is_ours() {
        let act = Operation::SetMode(SetMode { observe: false });
        lab.watch.operate(Node::Witness, act, "day-act".to_owned()).await.map_err(anyhow::Error::msg)?;
    }
    Ok(())
}

async fn start_site(lab: &Lab, day: &Day) -> anyhow::Result<()> {
    let folder = &lab.settings.folder;
    let mut inner = lab.lock().await;
    for side in SIDES.iter().filter(|_| day.firewalls) {
        inner.machine(side.router)?.nft(ospf::FIREWALL).await?;
    }
    if day.column == Column::Static {
        return Ok(());
    }

    if day.extra == Some(Extra::RouteProbe) {
        let rule = vpc::association(Host::Witness, &lab.endpoint.world().snapshot(), GATEWAYS[0].table)?;
        inner.machine(Host::Vpc)?.ip(&[rule]).await?;
    }

    let core = inner.machine(Host::Core)?;
    if day.column.is_bgp() {
        let config = bgp::of_core(day.extra == Some(Extra::LocalPreference));
        routers::start_bird(core, &lab.folder_of(Host::Core), &config, None, lab.esp)?;
        ospf::give_priority(core, Service::Bird).await?;
    } else {
        ospf::start_core(core).await?;
    }

    for side in &SIDES {
        let router = inner.machine(side.router)?;
        if day.column == Column::BgpFrr {
            bgp::start_frr(router, side, folder).await?;
        } else {
            ospf::start_router(router, side, folder, lab.esp).await?;
        }
    }
    Ok(())
}

/// One gateway after the other: if both start at once, an outdated takeover can take effect last.
async fn start_keepalived(lab: &Lab, say: Say<'_>) -> anyhow::Result<()> {
    lab.with_peer.store(true, Ordering::Relaxed);
    lab.start_services(&mut *lab.lock().await, host_of(Node::One)).await?;
    until(lab, "the first keepalived has taken both routes", say, |snapshot| {
        let holder = snapshot.points_at(GATEWAYS[1].table).map(|gateway| gateway.node);
        require(holder == Some(Node::One), || "it has not".to_owned())
    })
    .await?;

    lab.start_services(&mut *lab.lock().await, host_of(Node::Two)).await
}

async fn until_routers_are_ready(lab: &Lab, column: Column) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT.longest;
    loop {
        let checked = if column.is_bgp() {
            bgp::check_routers(&mut *lab.lock().await).await
        } else {
            ospf::check_routers(&mut *lab.lock().await).await
        };
        if checked.is_ok() || Instant::now() >= deadline {
            return checked;
        }
        lab.check().await?;
        sleep(ASK_ROUTERS_EVERY).await;
    }
}

fn check_cluster(day: &Day, snapshot: &Snapshot) -> Result<(), Unmet> {
    let leader = snapshot.check_healthy()?;
    let status = snapshot.status(leader)?;
    let is_new = status.alarms.iter().any(|alarm| alarm.code == NEW_CLUSTER);
    require(!is_new, || "the new cluster waits before its first change".to_owned())?;

    let is_measured = status.routes.iter().all(|route| route.packets().way_back_checked);
    let has_fault = status.alarms.iter().any(|alarm| alarm.code == Code::PathAvoided.name());
    require(!day.subnets || is_measured && !has_fault, || "the forwarded probes don't pass yet".to_owned())
}

/// The probed host is silent until the routers have their routes, and people are told so.
fn check_all_clear(lab: &Lab) -> Result<(), Unmet> {
    let received = lab.endpoint.inbox().to(RECEIVER);
    let is_open = open_problems(&received).any(|key| key.starts_with(Code::Unmeasured.name()));
    require(!is_open, || "the silence of the probed host has had no all-clear".to_owned())
}

async fn until(
    lab: &Lab,
    what: &str,
    say: Say<'_>,
    seen: impl Fn(&Snapshot) -> Result<(), Unmet>,
) -> anyhow::Result<()> {
    waiting::until(what, TIMEOUT, say, || Ok(seen(&lab.look(0)?)), async || lab.check().await).await
}
