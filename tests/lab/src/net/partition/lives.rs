//! Events in the life of a cluster: new disks whose joins are interrupted, and a recovery.

use super::injected::{Injected, repair};
use super::kinds::Kind;
use super::nemesis::{Targets, any_node, kill, restart_empty, table_name, take_slot_when_all_up};
use super::operators;
use super::recorder::{Recorder, put};
use crate::net::cluster::{host_of, recover};
use crate::net::topology::Host;
use crate::people::ADMIN;
use crate::reference::Node;
use crate::waiting::LOOK_EVERY;
use anyhow::Context;
use rand::RngExt;
use rand::rngs::StdRng;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A join ends within about so many packets to the node, with those of reports and heartbeats.
const PACKETS_OF_A_JOIN: u32 = 120;

/// The longer cuts outlast the five seconds after which a node without a leader calls an election.
const CUT_MS: Range<u64> = 2_000..9_000;

/// A node votes within this time after the repair: TCP's backoff, its start, and an election on a busy machine.
const VOTES_WITHIN: Duration = Duration::from_secs(60);

/// Each attempt starts a program.
const CONFIRM_EVERY: Duration = Duration::from_millis(500);

/// No gateway loses power meanwhile.
///
/// # Errors
/// The recovery fails, or a node does not get its vote back.
pub(super) async fn live_through(
    recorder: &Recorder<'_>,
    targets: &Targets,
    kind: Kind,
    rng: &mut StdRng,
) -> anyhow::Result<(String, Injected)> {
    if !take_slot_when_all_up(recorder).await? {
        return Ok((String::new(), Injected::Done { landed: 0 }));
    }
    for node in &targets.nodes {
        until_it_votes(recorder, *node).await?;
    }

    let mut last = any_node(targets, rng)?;
    if kind == Kind::MajorityLost {
        last = recover_longest_log(recorder, targets).await?;
        for node in targets.nodes.iter().filter(|node| **node != last) {
            replace_disk(recorder, targets, *node, rng).await?;
        }
    }
    replace_disk(recorder, targets, last, rng).await?;

    recorder.release_outage_slot();
    Ok((last.to_string(), Injected::Done { landed: 1 }))
}

/// Kills all nodes, and starts the survivor alone. It has the longest log, as the manual asks, so no acknowledged command may be lost.
async fn recover_longest_log(recorder: &Recorder<'_>, targets: &Targets) -> anyhow::Result<Node> {
    kill(recorder, targets.service, targets.nodes.clone()).await?;

    let mut found = Vec::new();
    for node in &targets.nodes {
        let shown = run_recover(recorder, *node, &["--dry-run"]).await?;
        let end = log_end(&shown).with_context(|| format!("`recover` shows no log: {shown}"))?;
        found.push((end, *node, shown));
    }
    let (_, survivor, shown) = found.into_iter().max().context("there are no nodes")?;

    let phrase = shown.lines().map(str::trim).find(|line| line.starts_with("recover ")).unwrap_or_default();
    run_recover(recorder, survivor, &["--confirm", phrase]).await?;
    repair(recorder, targets, Injected::Killed { nodes: vec![survivor] }).await?;
    confirm_everybody(recorder, targets, survivor).await?;
    Ok(survivor)
}

/// A recovered cluster trusts only those whom root confirms. The other nodes return with their keys.
async fn confirm_everybody(recorder: &Recorder<'_>, targets: &Targets, survivor: Node) -> anyhow::Result<()> {
    let mut words = ["access", "confirm", ADMIN].map(str::to_owned).to_vec();
    words.extend(operators::names());
    words.extend(targets.nodes.iter().filter(|node| **node != survivor).map(Node::to_string));

    // The survivor is still starting.
    let deadline = Instant::now() + VOTES_WITHIN;
    loop {
        match recorder.lab.as_root(survivor, &words).await {
            Ok(_) => return Ok(()),
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => sleep(CONFIRM_EVERY).await,
        }
    }
}

async fn run_recover(recorder: &Recorder<'_>, node: Node, options: &[&str]) -> anyhow::Result<String> {
    let settings = &recorder.lab.settings;
    let arbiterd = settings.arbiterd.as_deref().context("this lab has no nodes")?;
    let command = recorder.lab.lock().await.machine(host_of(node))?.command(arbiterd);
    recover(command, node, &settings.folder, options).await
}

/// The term and the index of the last entry, as an operator reads them.
fn log_end(shown: &str) -> Option<(u64, u64)> {
    let (_, rest) = shown.split_once("last entry ")?;
    let (index, term) = rest.lines().next()?.split_once(", term ")?;
    Some((term.parse().ok()?, index.parse().ok()?))
}

/// Gives the node an empty disk, interrupts its join, and waits until it votes.
async fn replace_disk(
    recorder: &Recorder<'_>,
    targets: &Targets,
    node: Node,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    restart_empty(recorder, node).await?;
    recorder.change(|truth| put(&mut truth.disks_lost, node.name(), false))?;
    operators::readmit(recorder, node).await?;

    let cut = cut_after(recorder, targets, node, rng.random_range(0..PACKETS_OF_A_JOIN)).await?;
    sleep(Duration::from_millis(rng.random_range(CUT_MS))).await;
    if rng.random() {
        let (_, killed) = kill(recorder, targets.service, vec![node]).await?;
        repair(recorder, targets, killed).await?;
    }
    repair(recorder, targets, cut).await?;

    until_it_votes(recorder, node).await
}

/// Lets so many more TCP packets of other nodes reach the node. Pings pass, so this is no reason for a failover.
async fn cut_after(
    recorder: &Recorder<'_>,
    targets: &Targets,
    node: Node,
    packets: u32,
) -> anyhow::Result<Injected> {
    let table = table_name(recorder);
    let to = host_of(node).address();
    let from: Vec<_> = targets.nodes.iter().map(|other| host_of(*other).address()).collect();
    let from = from.join(", ");
    let rules = format!(
        "table inet {table} {{\n    chain cut {{\n        type filter hook prerouting priority -290;\n        \
         ip saddr {{ {from} }} ip daddr {to} meta l4proto tcp numgen inc mod 1000000 >= {packets} counter drop\n    }}\n}}\n"
    );

    recorder.lab.lock().await.machine(Host::Vpc)?.nft(&rules).await?;
    Ok(Injected::Rules { host: Host::Vpc, table, cuts: Vec::new(), lossy: false })
}

async fn until_it_votes(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<()> {
    let deadline = Instant::now() + VOTES_WITHIN;
    while !votes(recorder, node)? {
        anyhow::ensure!(Instant::now() < deadline, "{node} does not vote after {VOTES_WITHIN:?}");
        sleep(LOOK_EVERY).await;
    }
    Ok(())
}

fn votes(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<bool> {
    let snapshot = recorder.lab.look(recorder.lab.endpoint.calls().last_seq())?;
    let Ok((leader, status)) = snapshot.leader_status() else { return Ok(false) };
    let member = status.members.iter().find(|member| member.name == node.name());
    let follows = member.is_some_and(|member| {
        member.role == "follower" && member.stores == Some(true) && member.lag == Some(0)
    });
    Ok(leader == node || follows)
}
