//! A gateway whose tunnel fails sends its packets through the other gateway, without EC2.

use super::case_run::{CaseRun, gateways};
use crate::faults::{Effect, Fault, Silence};
use crate::net::detour::{LINK, address};
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::machine::Service;
use crate::net::topology::{Host, SIDES, SITE_NET};
use anyhow::Context;
use rustix::process::{Signal, kill_process};
use std::time::Duration;

/// Longer than a failover takes.
const LONG_ENOUGH: Duration = Duration::from_secs(6);
/// How long to count the packets on the link.
const COUNT_FOR: Duration = Duration::from_secs(1);
/// In this time, a gateway gets some 200 packets for the site, and pings the other one a few times. Without a detour, only the pings take the
/// link.
const DETOURS_MIN: u64 = 20;
/// In a loop, each packet would pass the link some 30 times.
const DETOURS_MAX: u64 = 2_000;
/// How often to count until the detours have ended. They end as soon as the nodes see that their tunnels work.
const CHECKS_MAX: usize = 30;

/// EC2 answers nothing, and a tunnel fails. The packets take a detour until EC2 answers again. After that, none is lost.
pub(super) async fn bridges_a_silent_ec2(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    let silent = Fault::on("*", Effect::LoseRequest { silence: Silence::Hang });
    run.lab.endpoint.faults().set(silent)?;
    run.inject_fault().await?;
    until_alarm(run, "detour").await?;
    run.until_packets_arrive(Host::Private1, Host::OnPremises).await?;
    run.hold(LONG_ENOUGH, |snapshot| {
        let (home, _) = gateways(zone);
        let there = snapshot.points_at(home.table).map(|it| it.node);
        if there == Some(home.node) { Ok(()) } else { Err("the route has moved without EC2".to_owned()) }
    })
    .await?;
    run.measure().await;
    run.until_told().await?;

    run.measure_anew();
    run.lab.endpoint.faults().clear();
    run.route_moves(zone).await?;
    run.repair().await?;
    run.measure().await;
    anyhow::ensure!(interruption_ms(run)? == 0, "packets were lost when the detour ended");
    run.check_writers()
}

/// Both gateways believe that only the other one's tunnel works. While both work, no packet is lost. When both fail, packets are lost, and
/// don't go round in a loop.
pub(super) async fn both_gateways_are_wrong(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    for (zone, [own, other]) in [(Zone::A, [0, 1]), (Zone::B, [1, 0])] {
        // Nobody corrects what the gateway believes.
        run.lab.make(FaultOrder { name: FaultName::ArbiterdKilled, zone, percent: 0 }).await?;
        let [own, other] = [own, other].map(|i: usize| SIDES[i].gateway);
        let route = format!("route add {SITE_NET} via {} dev {LINK} table 7400 proto 90", address(other));
        run.lab.lock().await.machine(own)?.ip(&[route]).await?;
    }
    run.begin();
    let [a, b] = over_link(run).await?;
    anyhow::ensure!(
        a > DETOURS_MIN && b > DETOURS_MIN,
        "the packets don't take the detours: {a} and {b} in a second"
    );
    run.measure_no_loss().await?;

    run.inject_fault().await?;
    let [a, b] = over_link(run).await?;
    run.measure().await;
    anyhow::ensure!(run.total_lost() > 0, "no packet was lost");
    anyhow::ensure!(a <= DETOURS_MAX && b <= DETOURS_MAX, "{a} and {b} packets in a second are a loop");
    run.repair().await?;
    for _ in 0..CHECKS_MAX {
        if over_link(run).await?.iter().all(|count| *count <= DETOURS_MIN) {
            return run.check_calls(&[]);
        }
    }
    anyhow::bail!("the detours did not end")
}

/// The link fails before the tunnel does. An alarm says so, and the route moves in EC2 as without detours.
pub(super) async fn link_fails(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.inject_fault().await?;
    until_alarm(run, "detour-unready").await?;
    run.lab.make(FaultOrder { name: FaultName::TunnelCut, zone, percent: 0 }).await?;
    run.route_moves(zone).await?;
    run.until_packets_arrive(Host::Private1, Host::OnPremises).await?;
    run.measure().await;
    run.repair().await?;
    run.check_writers()
}

/// Whether the kernel of a gateway has a detour, as a line of the shell.
const HAS_DETOUR: &str = "ip route show table all proto 90 | grep -q 'dev detour'";

/// A detour must not outlive the program that watches its reason.
pub(super) async fn ends_with_its_node(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let (gateway, has_none) = (SIDES[0].gateway, format!("! {HAS_DETOUR}"));
    run.inject_fault().await?;
    run.until_shell(gateway, HAS_DETOUR).await?;
    let node =
        run.lab.lock().await.machine(gateway)?.pid_of(Service::Arbiterd).context("the node does not run")?;
    kill_process(node, Signal::STOP)?;
    let ended = run.until_shell(gateway, &has_none).await;
    kill_process(node, Signal::CONT)?;
    ended?;
    run.until_shell(gateway, HAS_DETOUR).await?;
    run.lab.make(FaultOrder { name: FaultName::ArbiterdKilled, zone: Zone::A, percent: 0 }).await?;
    run.until_shell(gateway, &has_none).await?;
    run.note("the detour has ended while the node hung, and again when it was killed".to_owned());
    run.repair().await
}

/// A private host makes an end of the link, and gets no answer over it. Then the gateway masquerades a connection, and its tunnel fails.
pub(super) async fn does_no_harm(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let side = SIDES[0];
    let stranger = format!(
        "ip link add {LINK} up type vxlan id 7400 dstport 4789 remote {}; ip address add 169.254.74.9/24 dev {LINK}
         ping -c 3 -i 0.2 -W 1 {} >/dev/null && echo answered; ip link delete {LINK}",
        side.gateway_address,
        address(side.gateway)
    );
    anyhow::ensure!(run.shell(side.private, &stranger).await?.is_empty(), "any host can use the link");
    let knows_it = run.shell(side.gateway, &format!("ip neighbour show 169.254.74.9 dev {LINK}")).await?;
    anyhow::ensure!(knows_it.is_empty(), "the gateway has taken packets of another host: {knows_it}");

    let chain =
        format!("type nat hook postrouting priority srcnat; ip daddr {SITE_NET} udp dport 9 masquerade;");
    run.shell(side.gateway, &format!("nft 'table ip hides {{ chain out {{ {chain} }}; }}'")).await?;
    run.shell(side.private, &format!("echo >/dev/udp/{}/9", Host::OnPremises.address())).await?;
    run.inject_fault().await?;
    run.route_moves(Zone::A).await?;
    until_alarm(run, "detour-unready").await?;
    run.shell(side.gateway, &format!("nft delete table ip hides; ! {HAS_DETOUR}"))
        .await
        .context("there is a detour")?;
    // The node would remember the connection for ten minutes.
    run.shell(side.gateway, "conntrack --delete --proto udp --dport 9 2>&1").await?;
    run.lab.make(FaultOrder { name: FaultName::ArbiterdKilled, zone: Zone::A, percent: 0 }).await?;
    run.repair().await
}

fn interruption_ms(run: &CaseRun<'_>) -> anyhow::Result<u64> {
    let outage = run.outages().between(Host::Private1, Host::OnPremises);
    Ok(outage.ok_or_else(|| anyhow::anyhow!("the meter has no such stream"))?.longest_ms)
}

pub(super) async fn until_alarm(run: &mut CaseRun<'_>, code: &str) -> anyhow::Result<()> {
    let seen = run
        .until(&format!("there is the alarm {code}"), |_, snapshot| {
            let (_, status) = snapshot.leader_status()?;
            let alarm = status.alarms.iter().find(|alarm| alarm.code == code);
            let alarm = alarm.ok_or("there is none")?;
            Ok(format!("alarm {code}: {}: {}", alarm.subject, alarm.detail))
        })
        .await?;
    run.note(seen);
    Ok(())
}

/// Counts the packets that each gateway sends over the link.
async fn over_link(run: &mut CaseRun<'_>) -> anyhow::Result<[u64; 2]> {
    let sent = async || -> anyhow::Result<[u64; 2]> {
        let mut inner = run.lab.lock().await;
        let mut count = |i: usize| -> anyhow::Result<u64> {
            Ok(inner.machine(SIDES[i].gateway)?.packets_sent(LINK).unwrap_or(0))
        };
        Ok([count(0)?, count(1)?])
    };
    let before = sent().await?;
    tokio::time::sleep(COUNT_FOR).await;
    let after = sent().await?;
    let count = [0, 1].map(|i: usize| after[i].saturating_sub(before[i]));
    run.note(format!("packets over the link in one second: {} and {}", count[0], count[1]));
    Ok(count)
}
