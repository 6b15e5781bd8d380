//! Partition tests: inject faults of every [`Kind`] into the cluster's network, processes and AWS environment while operators work, then
//! remove all faults. The events are written to a [history](crate::history), which [`crate::judge`] checks.
//!
//! The tools that Route Arbiter replaces can run in its place, with the same faults.

mod events;
mod injected;
mod kinds;
mod lives;
mod nemesis;
mod operators;
mod recorder;
mod rolling;

pub(super) use kinds::Kind;

use super::lab::{EC2_LATENCY_MS, Lab};
use super::machine::Service;
use super::peers::Peer;
use super::race::{self, RaceFault, RaceOrder};
use crate::history::{Call, End, GatewayFacts, Line, NodeFacts, Start};
use crate::reference::Node;
use crate::waiting::LOOK_EVERY;
use events::HistoryCollector;
use nemesis::{LONG_REST_MS, REST_MS, Targets};
use operators::Operator;
use rand::SeedableRng;
use rand::rngs::StdRng;
use recorder::Recorder;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// After the repair, the cluster must be healthy within this time. It includes a gateway restart with its cooldown and boot, a freeze, a
/// failback and W, with reserve for a busy machine.
const HEALTHY_WITHIN: Duration = Duration::from_secs(120);
/// The same for other tools. Their final state is only recorded.
const PEER_HEALTHY_WITHIN: Duration = Duration::from_secs(20);
/// The timeout of a caller that waits for EC2: [`Start::call_timeout_ms`].
const CALL_TIMEOUT_MS: u64 = 2_000;

/// The settings of a test run.
#[derive(Debug, Clone)]
pub(super) struct Order {
    pub who: Peer,
    pub seed: u64,
    pub seconds: u64,
    pub kinds: Vec<Kind>,
    pub history: PathBuf,
}

/// Runs a test and writes its history.
pub(super) async fn run_test(lab: &Lab, order: &Order, say: &(dyn Fn(&str) + Sync)) -> anyhow::Result<()> {
    let ours = order.who.pace().is_some();
    race::prepare(
        lab,
        RaceOrder {
            peer: order.who,
            fault: RaceFault::LineCut,
            ec2_ms: EC2_LATENCY_MS,
            runs: 1,
            faults: true,
        },
        say,
    )
    .await?;
    let mut people = Vec::new();
    for name in operators::names().filter(|_| ours) {
        people.push(Operator::let_in(lab, name).await?);
    }
    let recorder = Recorder::new(lab, &order.history)?;
    let mark = lab.endpoint.calls().last_seq();
    let kinds: Vec<_> = order
        .kinds
        .iter()
        .copied()
        .filter(|kind| if ours { kind.is_for(lab.settings.nodes.len()) } else { kind.is_for_pairs() })
        .collect();
    let nodes = if ours { lab.settings.nodes.to_vec() } else { Node::GATEWAYS.to_vec() };
    recorder.write(&Line::Start(start(order, &kinds, &nodes)))?;
    recorder.change(|truth| truth.at_ms = recorder.now_ms())?;
    let collector = HistoryCollector::default();
    let run = async {
        say(&format!("    injecting faults for {} s, seed {}", order.seconds, order.seed));
        inject_all(&recorder, order, &kinds, nodes, &people).await?;
        lab.heal().await?;
        if ours {
            operators::withdraw(&recorder).await?;
        }
        say("    all faults are removed");
        until_healthy(&recorder, ours).await
    };
    let collect =
        async { if ours { collector.collect(&recorder).await } else { std::future::pending().await } };
    let end = tokio::select! {
        end = run => end?,
        Err(error) = recorder::watch_hosts(&recorder) => return Err(error),
        Err(error) = collect => return Err(error),
    };
    if ours {
        collector.finish(&recorder).await?;
    }
    write_calls(&recorder, mark)?;
    match end.well_ms {
        Some(at_ms) => say(&format!("    healthy after {} ms", at_ms.saturating_sub(end.healed_ms))),
        None => say(&format!("    NOT healthy again: {}", end.missing)),
    }
    recorder.write(&Line::End(end))?;
    recorder.close()
}

fn start(order: &Order, kinds: &[Kind], nodes: &[Node]) -> Start {
    let named = |node: &Node| NodeFacts { name: node.to_string(), caller: node.access_key().to_owned() };
    Start {
        who: order.who.name(),
        seed: order.seed,
        seconds: order.seconds,
        nemeses: kinds.iter().map(|kind| kind.name()).collect(),
        nodes: nodes.iter().map(named).collect(),
        gateways: GatewayFacts::all(),
        call_timeout_ms: CALL_TIMEOUT_MS,
    }
}

/// A separate generator for each purpose, so that none changes the numbers of another.
fn rng(seed: u64, purpose: u64) -> StdRng {
    StdRng::seed_from_u64(seed.wrapping_mul(1_000).wrapping_add(purpose))
}

async fn inject_all(
    recorder: &Recorder<'_>,
    order: &Order,
    kinds: &[Kind],
    nodes: Vec<Node>,
    people: &[Operator],
) -> anyhow::Result<()> {
    let ours = order.who.pace().is_some();
    let until = Instant::now() + Duration::from_secs(order.seconds);
    let (world, others): (Vec<_>, Vec<_>) = kinds.iter().copied().partition(|kind| kind.is_of_the_world());
    let service = if ours { Service::Arbiterd } else { Service::Peer };
    let targets = Targets { nodes, service };
    let world_rests_ms = if ours { REST_MS } else { LONG_REST_MS };
    let work = people
        .iter()
        .zip(11..)
        .map(|(person, purpose)| operators::work(recorder, person, rng(order.seed, purpose), until));
    let operators = futures::future::try_join_all(work);
    tokio::try_join!(
        nemesis::run_faults(recorder, &targets, &others, REST_MS, rng(order.seed, 1), until),
        nemesis::run_faults(recorder, &targets, &world, world_rests_ms, rng(order.seed, 2), until),
        operators,
    )?;
    Ok(())
}

/// Waits until everything is healthy again.
async fn until_healthy(recorder: &Recorder<'_>, ours: bool) -> anyhow::Result<End> {
    let healed_ms = recorder.now_ms();
    let within = if ours { HEALTHY_WITHIN } else { PEER_HEALTHY_WITHIN };
    let deadline = Instant::now() + within;
    loop {
        let snapshot = recorder.lab.look(recorder.lab.endpoint.calls().last_seq())?;
        let missing = if ours { snapshot.check_healthy().map(|_| ()) } else { race::is_home(&snapshot) };
        let end = |well_ms, missing| End { healed_ms, well_ms, missing };
        match missing {
            Ok(()) => return Ok(end(Some(recorder.now_ms()), String::new())),
            Err(missing) if Instant::now() >= deadline => return Ok(end(None, missing.words())),
            Err(_) => sleep(LOOK_EVERY).await,
        }
    }
}

fn write_calls(recorder: &Recorder<'_>, mark: u64) -> anyhow::Result<()> {
    let slice = recorder.lab.endpoint.calls().mutations_since(mark);
    anyhow::ensure!(slice.complete, "the call log is not complete, so the test has no result");
    for record in &slice.calls {
        recorder.write(&Line::Call(Call::of(record)))?;
    }
    Ok(())
}
