//! The nemeses: when each fault is injected, and how.

use super::injected::{Injected, pair, repair, signal};
use super::kinds::Kind;
use super::recorder::{Recorder, put};
use super::{lives, rolling};
use crate::faults::{Effect, Fault, Silence};
use crate::history::{Line, Nemesis};
use crate::net::cluster::host_of;
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::machine::Service;
use crate::net::topology::{ENDPOINT_PORT, Host};
use crate::net::{small_disk, wall_clock};
use crate::reference::{GATEWAYS, Node};
use crate::world::{Destination, ON_PREMISES, Target};
use anyhow::Context;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The percentage of packets between nodes that `loss` drops.
const LOSS_PERCENT: u8 = 33;
/// The additional latency of a slow EC2: longer than most calls take, but within the callers' timeout.
const SLOW_MS: u64 = 1_000;
/// How much later EC2 applies an accepted call: after its caller's timeout.
const LATE_MS: u64 = 3_000;
/// The ranges of clock errors: around the 50 ms that a leader tolerates, as after a manual change, and up to an hour.
const CLOCK_ERRORS_MS: [(i64, i64); 3] = [(200, 2_000), (2_000, 60_000), (60_000, 3_600_000)];
/// A gateway that restarts is back within this time.
const ALL_UP_WITHIN: Duration = Duration::from_secs(20);
/// How many extra times a kind is injected in each round until it has had an effect.
const EXTRA_TIMES: usize = 2;
/// The pause between two faults.
pub(super) const REST_MS: Range<u64> = 300..4_000;
/// The pause between two faults of gateways and tunnels while another tool runs. Such tools need seconds to notice a fault, and while a
/// tunnel or a gateway may be down, none of their actions can be called unnecessary.
pub(super) const LONG_REST_MS: Range<u64> = 8_000..20_000;

/// What faults can affect.
pub(super) struct Targets {
    /// The nodes, or the hosts on which another tool runs.
    pub nodes: Vec<Node>,
    /// The service that runs on each.
    pub service: Service,
}

/// Injects one fault after the other until the time is over.
pub(super) async fn run_faults(
    recorder: &Recorder<'_>,
    targets: &Targets,
    kinds: &[Kind],
    rest_ms: Range<u64>,
    mut rng: StdRng,
    until: Instant,
) -> anyhow::Result<()> {
    // Every kind is injected once before any is repeated, so that a short run has all of them.
    let mut queue: Vec<Kind> = Vec::new();
    let mut landed_once: BTreeSet<Kind> = BTreeSet::new();
    while Instant::now() < until && !kinds.is_empty() {
        if queue.is_empty() {
            queue = next_round(kinds, &landed_once);
            queue.shuffle(&mut rng);
        }
        let Some(kind) = queue.pop() else { continue };
        sleep(Duration::from_millis(rng.random_range(rest_ms.clone()))).await;
        let from_ms = recorder.now_ms();
        let (whom, injected) = inject(recorder, targets, kind, &mut rng).await?;
        let (shortest, longest) = kind.lasts();
        sleep(rng.random_range(shortest..=longest)).await;
        let landed = repair(recorder, targets, injected).await?;
        if landed > 0 {
            landed_once.insert(kind);
        }
        let nemesis = Nemesis { name: kind.name(), whom, from_ms, until_ms: recorder.now_ms(), landed };
        recorder.write(&Line::Nemesis(nemesis))?;
    }
    Ok(())
}

/// All kinds, plus extra times for those without an effect until now. A run proves nothing about a kind that had no effect.
fn next_round(kinds: &[Kind], landed_once: &BTreeSet<Kind>) -> Vec<Kind> {
    let missed = kinds.iter().filter(|kind| !landed_once.contains(kind));
    let extra = if landed_once.is_empty() { 0 } else { EXTRA_TIMES };
    kinds.iter().chain(missed.flat_map(|kind| std::iter::repeat_n(kind, extra))).copied().collect()
}

/// The leader, or any node if there is none.
fn leader(recorder: &Recorder<'_>, targets: &Targets, rng: &mut StdRng) -> anyhow::Result<Node> {
    let leader = recorder.lab.look(recorder.lab.endpoint.calls().last_seq())?.leader();
    match leader.filter(|node| targets.nodes.contains(node)) {
        Some(leader) => Ok(leader),
        None => any_node(targets, rng),
    }
}

pub(super) fn any_node(targets: &Targets, rng: &mut StdRng) -> anyhow::Result<Node> {
    targets.nodes.choose(rng).copied().context("there are no nodes")
}

async fn inject(
    recorder: &Recorder<'_>,
    targets: &Targets,
    kind: Kind,
    rng: &mut StdRng,
) -> anyhow::Result<(String, Injected)> {
    let nodes = &targets.nodes;
    let others = |node: Node| nodes.iter().copied().filter(move |other| *other != node);
    let to_others = |node: Node| others(node).map(move |other| (node, other));
    let from_others = |node: Node| others(node).map(move |other| (other, node));
    match kind {
        Kind::LeaderAlone | Kind::NodeAlone => {
            let node = of_kind(recorder, targets, kind == Kind::LeaderAlone, rng)?;
            let cuts = to_others(node).chain(from_others(node)).collect();
            cut(recorder, node.to_string(), cuts, None).await
        }
        Kind::Bridge | Kind::OneWay => {
            let one = any_node(targets, rng)?;
            let others: Vec<_> = others(one).collect();
            let other = *others.choose(rng).context("there is only one node")?;
            let mut cuts = vec![(one, other)];
            cuts.extend((kind == Kind::Bridge).then_some((other, one)));
            cut(recorder, format!("{one}, {other}"), cuts, None).await
        }
        Kind::Halves => {
            let one = leader(recorder, targets, rng)?;
            let few: Vec<_> = [one].into_iter().chain(others(one).choose(rng)).collect();
            let is_across = |(a, b): &(Node, Node)| few.contains(a) != few.contains(b);
            let cuts = nodes.iter().copied().flat_map(to_others).filter(is_across).collect();
            let whom: Vec<_> = few.iter().map(ToString::to_string).collect();
            cut(recorder, whom.join(", "), cuts, None).await
        }
        Kind::Ring => {
            let mut round = nodes.clone();
            round.shuffle(rng);
            let place = |node: Node| round.iter().position(|it| *it == node).unwrap_or_default();
            let are_apart = |(a, b): &(Node, Node)| {
                let apart = place(*a).abs_diff(place(*b));
                apart > 1 && apart + 1 < round.len()
            };
            let cuts = nodes.iter().copied().flat_map(to_others).filter(are_apart).collect();
            let whom: Vec<_> = round.iter().map(ToString::to_string).collect();
            cut(recorder, whom.join(", "), cuts, None).await
        }
        Kind::LeaderMute | Kind::LeaderDeaf => {
            let node = leader(recorder, targets, rng)?;
            let mute = kind == Kind::LeaderMute;
            let cuts = if mute { to_others(node).collect() } else { from_others(node).collect() };
            cut(recorder, node.to_string(), cuts, None).await
        }
        Kind::Loss => {
            let all = nodes.iter().copied().flat_map(to_others).collect();
            cut(recorder, "all".to_owned(), all, Some(LOSS_PERCENT)).await
        }
        Kind::LeaderWithoutEc2 => {
            let node = leader(recorder, targets, rng)?;
            without_ec2(recorder, node).await
        }
        Kind::LeaderStands | Kind::NodeStands => {
            let node = of_kind(recorder, targets, kind == Kind::LeaderStands, rng)?;
            suspend(recorder, targets.service, node).await
        }
        Kind::LeaderKilled | Kind::NodeKilled => {
            let node = of_kind(recorder, targets, kind == Kind::LeaderKilled, rng)?;
            kill(recorder, targets.service, vec![node]).await
        }
        Kind::RollingRestart => rolling::restart_all(recorder, targets).await,
        Kind::ClockJumps => set_clock_wrong(recorder, any_node(targets, rng)?, rng),
        Kind::DiskFull => fill(recorder, any_node(targets, rng)?).await,
        Kind::DiskLost => lose_disk(recorder, any_node(targets, rng)?).await,
        Kind::JoinCut | Kind::MajorityLost => lives::live_through(recorder, targets, kind, rng).await,
        Kind::AllKilled => kill(recorder, targets.service, targets.nodes.clone()).await,
        Kind::RepliesLost | Kind::Ec2Slow | Kind::Throttled | Kind::AppliedLate => of_ec2(recorder, kind),
        Kind::TunnelCut | Kind::GatewayCrash => {
            let zone = if rng.random() { Zone::A } else { Zone::B };
            of_gateway(recorder, kind, zone).await
        }
        Kind::HandOnRoute => {
            let (route, to) = if rng.random() { (0, 1) } else { (1, 0) };
            hand_on_route(recorder, route, to)
        }
    }
}

fn of_kind(
    recorder: &Recorder<'_>,
    targets: &Targets,
    leads: bool,
    rng: &mut StdRng,
) -> anyhow::Result<Node> {
    if leads { leader(recorder, targets, rng) } else { any_node(targets, rng) }
}

/// A unique name for a table, because several faults can be active at the same time.
pub(super) fn table_name(recorder: &Recorder<'_>) -> String {
    format!("nemesis_{}", recorder.next_request())
}

async fn cut(
    recorder: &Recorder<'_>,
    whom: String,
    cuts: Vec<(Node, Node)>,
    loss: Option<u8>,
) -> anyhow::Result<(String, Injected)> {
    let table = table_name(recorder);
    let verdict = loss.map_or("counter drop".to_owned(), |percent| {
        format!("numgen random mod 100 < {percent} counter drop")
    });
    let lines: String = cuts
        .iter()
        .map(|(from, to)| {
            let [from, to] = [*from, *to].map(|node| host_of(node).address());
            format!("        ip saddr {from} ip daddr {to} {verdict}\n")
        })
        .collect();
    let rules = format!(
        "table inet {table} {{\n    chain cut {{\n        type filter hook prerouting priority -290;\n{lines}    }}\n}}\n"
    );
    recorder.change(|truth| match loss {
        Some(percent) => truth.loss_percent = percent,
        None => truth.cuts.extend(cuts.iter().map(pair)),
    })?;
    recorder.lab.lock().await.machine(Host::Vpc)?.nft(&rules).await?;
    Ok((whom, Injected::Rules { host: Host::Vpc, table, cuts, lossy: loss.is_some() }))
}

async fn without_ec2(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<(String, Injected)> {
    let (host, table) = (host_of(node), table_name(recorder));
    let rules = format!(
        "table inet {table} {{\n    chain cut {{\n        type filter hook output priority -290;\n        \
         tcp dport {ENDPOINT_PORT} counter drop\n    }}\n}}\n"
    );
    let mut inner = recorder.lab.lock().await;
    let Some(machine) = inner.machines.get_mut(&host) else {
        return Ok((node.to_string(), Injected::Done { landed: 0 }));
    };
    machine.nft(&rules).await?;
    Ok((node.to_string(), Injected::Rules { host, table, cuts: Vec::new(), lossy: false }))
}

async fn suspend(
    recorder: &Recorder<'_>,
    service: Service,
    node: Node,
) -> anyhow::Result<(String, Injected)> {
    let mut inner = recorder.lab.lock().await;
    let machine = inner.machines.get_mut(&host_of(node));
    let Some(pid) = machine.and_then(|machine| machine.pid_of(service)) else {
        return Ok((node.to_string(), Injected::Done { landed: 0 }));
    };
    recorder.change(|truth| put(&mut truth.processes_still, node.name(), true))?;
    signal(pid, rustix::process::Signal::STOP);
    Ok((node.to_string(), Injected::Suspended { node, pid }))
}

pub(super) async fn kill(
    recorder: &Recorder<'_>,
    service: Service,
    nodes: Vec<Node>,
) -> anyhow::Result<(String, Injected)> {
    recorder.change(|truth| truth.processes_still.extend(nodes.iter().map(ToString::to_string)))?;
    let mut inner = recorder.lab.lock().await;
    let mut dead = Vec::new();
    for node in nodes {
        let Some(machine) = inner.machines.get_mut(&host_of(node)) else { continue };
        if machine.runs(service) {
            machine.kill(service).await?;
            dead.push(node);
        }
    }
    let whom: Vec<_> = dead.iter().map(ToString::to_string).collect();
    Ok((whom.join(", "), Injected::Killed { nodes: dead }))
}

/// Sets a node's clock ahead or back.
fn set_clock_wrong(
    recorder: &Recorder<'_>,
    node: Node,
    rng: &mut StdRng,
) -> anyhow::Result<(String, Injected)> {
    let (shortest, longest) = *CLOCK_ERRORS_MS.choose(rng).context("there are no clock errors")?;
    let far = rng.random_range(shortest..=longest);
    let ahead_ms = if rng.random() { far } else { -far };
    wall_clock::set(&recorder.lab.folder_of(host_of(node)), ahead_ms)?;
    Ok((format!("{node} {ahead_ms:+} ms"), Injected::Clock { node, ahead_ms }))
}

async fn fill(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<(String, Injected)> {
    recorder.change(|truth| put(&mut truth.processes_still, node.name(), true))?;
    let host = host_of(node);
    recorder.lab.lock().await.may_end.insert(host);
    small_disk::fill(&recorder.lab.folder_of(host))?;
    Ok((node.to_string(), Injected::DiskFull { node }))
}

async fn lose_disk(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<(String, Injected)> {
    if !take_slot_when_all_up(recorder).await? {
        return Ok((node.to_string(), Injected::Done { landed: 0 }));
    }
    restart_empty(recorder, node).await?;
    Ok((node.to_string(), Injected::DiskLost { node }))
}

/// Kills the node, and starts it with an empty disk.
pub(super) async fn restart_empty(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<()> {
    let host = host_of(node);
    recorder.change(|truth| put(&mut truth.processes_still, node.name(), true))?;
    let mut inner = recorder.lab.lock().await;
    if let Some(machine) = inner.machines.get_mut(&host) {
        machine.kill(Service::Arbiterd).await?;
    }
    small_disk::empty(&recorder.lab.folder_of(host))?;
    recorder.change(|truth| {
        put(&mut truth.disks_lost, node.name(), true);
        put(&mut truth.processes_still, node.name(), false);
    })?;
    // If the host is off, it starts its node when it boots.
    if inner.machines.contains_key(&host) {
        recorder.lab.start_services(&mut inner, host).await?;
    }
    Ok(())
}

/// Waits until all gateways are up and none is about to restart, then reserves the outage slot. Returns false after a timeout.
pub(super) async fn take_slot_when_all_up(recorder: &Recorder<'_>) -> anyhow::Result<bool> {
    let deadline = Instant::now() + ALL_UP_WITHIN;
    while Instant::now() < deadline {
        if recorder.take_outage_slot() {
            let snapshot = recorder.lab.look(recorder.lab.endpoint.calls().last_seq())?;
            let no_restart = snapshot.leader_status().is_ok_and(|(_, status)| status.remediating.is_empty());
            let hosts = GATEWAYS.map(|gateway| host_of(gateway.node));
            if no_restart && hosts.iter().all(|host| recorder.lab.is_powered(*host)) {
                return Ok(true);
            }
            recorder.release_outage_slot();
        }
        sleep(Duration::from_millis(100)).await;
    }
    Ok(false)
}

fn of_ec2(recorder: &Recorder<'_>, kind: Kind) -> anyhow::Result<(String, Injected)> {
    let (actions, effect): (&[&str], _) = match kind {
        Kind::RepliesLost => (&["mutating"], Effect::LoseReply { silence: Silence::Hang }),
        Kind::AppliedLate => (&["mutating"], Effect::ApplyLate { delay_ms: LATE_MS }),
        Kind::Throttled => (&["*"], Effect::Throttle),
        _ => (&["*"], Effect::Latency { before_ms: SLOW_MS, after_ms: 0 }),
    };
    let faults = recorder.lab.endpoint.faults();
    let ids: Result<Vec<_>, _> =
        actions.iter().map(|action| faults.set(Fault::on(action, effect.clone()))).collect();
    Ok(("EC2".to_owned(), Injected::Ec2 { faults: ids? }))
}

async fn of_gateway(recorder: &Recorder<'_>, kind: Kind, zone: Zone) -> anyhow::Result<(String, Injected)> {
    let gateway = zone.side().gateway;
    let node = GATEWAYS.into_iter().map(|it| it.node).find(|node| host_of(*node) == gateway);
    let node = node.context("the path has no gateway")?;
    if kind == Kind::TunnelCut {
        recorder.change(|truth| put(&mut truth.tunnels_silent, node.name(), true))?;
        let table = table_name(recorder);
        let at = zone.side().router;
        let line = |way: &str| {
            format!(
                "        {way} \"{at}\" udp dport {{ 500, 4500 }} counter drop\n        {way} \"{at}\" ip protocol esp counter drop\n"
            )
        };
        let chain = |hook: &str, lines: String| {
            format!("    chain {hook} {{\n        type filter hook {hook} priority -290;\n{lines}    }}\n")
        };
        let chains = chain("prerouting", line("iifname")) + &chain("postrouting", line("oifname"));
        let rules = format!("table inet {table} {{\n{chains}}}\n");
        recorder.lab.lock().await.machine(Host::Internet)?.nft(&rules).await?;
        return Ok((
            node.to_string(),
            Injected::Rules { host: Host::Internet, table, cuts: Vec::new(), lossy: false },
        ));
    }
    if !recorder.take_outage_slot() {
        return Ok((node.to_string(), Injected::Done { landed: 0 }));
    }
    recorder.change(|truth| put(&mut truth.hosts_off, node.name(), true))?;
    let on = recorder.lab.lock().await.machines.contains_key(&gateway);
    if !on {
        recorder.release_outage_slot();
        return Ok((node.to_string(), Injected::Done { landed: 0 }));
    }
    recorder.lab.make(FaultOrder { name: FaultName::GatewayCrash, zone, percent: 0 }).await?;
    Ok((node.to_string(), Injected::PoweredOff { node }))
}

fn hand_on_route(recorder: &Recorder<'_>, route: usize, to: usize) -> anyhow::Result<(String, Injected)> {
    let (Some(route), Some(to)) = (GATEWAYS.get(route), GATEWAYS.get(to)) else {
        anyhow::bail!("there is no such gateway")
    };
    let destination = Destination::parse(ON_PREMISES).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
    let target = Some(Target::Interface(to.interface.to_owned()));
    let moved = recorder
        .lab
        .endpoint
        .world()
        .edit(|world, act| world.set_route(act, route.table, &destination, target));
    moved.map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
    Ok((route.route.to_owned(), Injected::Done { landed: 1 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_without_an_effect_are_repeated() {
        let kinds = [Kind::DiskFull, Kind::RepliesLost, Kind::Loss];
        assert_eq!(next_round(&kinds, &BTreeSet::new()), kinds, "each kind once in the first round");
        let round = next_round(&kinds, &BTreeSet::from([Kind::Loss]));
        let times = |kind| round.iter().filter(|other| **other == kind).count();
        assert_eq!(kinds.map(times), [1 + EXTRA_TIMES, 1 + EXTRA_TIMES, 1]);
        assert_eq!(
            next_round(&kinds, &BTreeSet::from(kinds)),
            kinds,
            "each kind once after all had an effect"
        );
    }
}
