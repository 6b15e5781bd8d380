//! Runs one seed: faults, the end of all faults, and the checks of L1 and L2 or the second events.

use super::commit_faults::CommitFaults;
use super::counters::Counters;
use super::excused::Excused;
use super::installation;
use super::invariants::{self, l1, l2, t3, t4};
use super::lines::Lines;
use super::lost::LostTraffic;
use super::nemesis::{NEMESES, Nemesis, Running};
use super::panics;
use super::planted::{self, Planted};
use super::policy::GATEWAYS;
use super::random::Random;
use super::scenario::{Fault, Scenario};
use super::shape::Shape;
use super::sim::Sim;
use super::standstill;
use arbiter_core::command::{Mode, Operation};
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::Gateway;
use arbiter_guarantees::Violation;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The run is considered hanging if it takes this much longer, in virtual time, than its faults.
const LIMIT: Duration = Duration::from_secs(3_600);

/// The time that probes and reports need to show that everything works again.
const PROBES_SEE: Duration = Duration::from_secs(3);

/// How often the invariants are checked in a run with a planted bug.
const CHECK_EVERY: Duration = Duration::from_secs(3);

/// In one of this many runs, a gateway never answers pings.
const UNPINGABLE_EVERY: u64 = 13;

/// No call takes effect later than this after it was sent.
const LATEST_CALL: Duration = Duration::from_secs(12);

/// A recovered cluster starts nothing for 77 s. Then a stop that hangs is repeated by force, and the host boots.
const STARTED_WITHIN: Duration = Duration::from_secs(120);

/// At most so many faults go on at the same time, because with more the cluster would do nothing.
const AT_ONCE: usize = 3;

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Run {
    pub seed: u64,
    /// The number of nodes at the beginning.
    pub nodes: usize,
    pub virtual_ms: u64,
    /// With only the faults that have begun.
    pub scenario: Scenario,
    /// How often each kind of fault had an effect.
    pub landed: BTreeMap<&'static str, u64>,
    /// Accepted intents.
    pub decisions: usize,
    /// Calls to EC2 that left a node.
    pub calls: usize,
    pub epochs: usize,
    /// How long traffic stayed stopped at most although it could return, without the waits that T1 names.
    pub longest_stopped_ms: u64,
    pub lost: LostTraffic,
    pub excused: Excused,
    pub violations: Vec<Violation>,
    /// Two runs with the same digest were the same.
    pub digest: u64,
    pub timeline: Vec<(u64, String)>,
}

/// Runs one seed.
pub fn run(seed: u64, shape: &Shape) -> std::io::Result<Run> {
    let run = play(&shape.draw(seed), shape.planted, AT_ONCE);
    run.map_err(|error| std::io::Error::other(format!("{error}: {}", shape.repeat(seed))))
}

/// Runs a scenario in which all faults begin. With a bug, the run ends at the first violated guarantee.
pub fn replay(scenario: &Scenario, bug: Option<&'static Planted>) -> std::io::Result<Run> {
    play(scenario, bug, usize::MAX)
}

/// A fault does not begin while `at_once` others go on.
fn play(scenario: &Scenario, bug: Option<&'static Planted>, at_once: usize) -> std::io::Result<Run> {
    let seed = scenario.seed;
    let faults = scenario.faults.iter().map(with_kind).collect::<Result<Vec<_>, _>>()?;
    planted::plant(bug);
    panics::take();
    let limit =
        Duration::from_millis(scenario.heals_ms) + Duration::from_secs(3_600 * scenario.calm_h) + LIMIT;
    let run = in_virtual_time(seed, async {
        let lines = scenario.sites.clone().map(|sites| Lines::new(sites, &scenario.policy));
        let sim = Sim::new(seed, Duration::from_secs(scenario.pause_s), scenario.policy.clone(), lines);
        sim.trace.say(installation::describe(&sim.policy));
        sim.start_tunnels();
        halts_after_check(Some(&sim));
        if seed.is_multiple_of(UNPINGABLE_EVERY) {
            sim.truth.forbid_pings(GATEWAYS[usize::from(seed.is_multiple_of(2))]);
        }
        tokio::select! {
            biased;
            () = until_broken(&sim), if bug.is_some() => {}
            ended = tokio::time::timeout(limit, simulate(&sim, scenario, &faults, at_once)) => {
                if ended.is_err() {
                    sim.trace.violation("L1", format!("the run is not over after {} s", limit.as_secs()));
                }
                invariants::check(&sim);
            }
        }
        // A planted bug must be found by the guarantee that it breaks.
        if let Some(panic) = panics::take().filter(|_| bug.is_none()) {
            sim.trace.violation("panic", panic);
        }
        result(&sim, scenario)
    });
    halts_after_check(None);
    planted::plant(None);
    run
}

/// The seed decides all random choices of Raft and of the runtime.
pub(super) fn in_virtual_time<T>(seed: u64, work: impl Future<Output = T>) -> std::io::Result<T> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true);
    // tokio makes random choices too: which branch of a `select!` is polled first, and which of several waiting tasks wakes first.
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));

    arbiter_raft::runtime::seed(Some(seed));
    let result = standstill::block_on(builder, work);
    arbiter_raft::runtime::seed(None);
    result
}

fn with_kind(fault: &Fault) -> std::io::Result<(&Fault, Nemesis)> {
    match NEMESES.iter().find(|nemesis| nemesis.name == fault.name) {
        Some(nemesis) => Ok((fault, *nemesis)),
        None => Err(std::io::Error::other(format!("there is no kind of fault `{}`", fault.name))),
    }
}

/// Returns as soon as a guarantee is violated.
async fn until_broken(sim: &Sim) {
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        invariants::check(sim);
        if sim.trace.with(|record| !record.violations.is_empty()) {
            return;
        }
    }
}

/// Lets processes stand still between their last check and their call, for at most the allowed stall.
fn halts_after_check(sim: Option<&Arc<Sim>>) {
    let halt = |sim: Arc<Sim>| -> arbiter_control::planted::AfterCheck {
        std::rc::Rc::new(move |node| {
            let sim = Arc::clone(&sim);
            Box::pin(async move {
                let allowed_ms = sim.policy.timing.stall_allowance_ms;
                sim.cloud.halt_after_check(node, allowed_ms).await;
            })
        })
    };
    arbiter_control::planted::halt_after_check(sim.map(|sim| halt(Arc::clone(sim))));
}

fn result(sim: &Sim, scenario: &Scenario) -> Run {
    let digest = sim.trace.digest();
    let virtual_ms = sim.trace.now_ms();
    sim.trace.with(|record| Run {
        seed: scenario.seed,
        nodes: sim.policy.nodes.len(),
        virtual_ms,
        scenario: Scenario { faults: record.begun.clone(), ..scenario.clone() },
        excused: record.excused.clone(),
        landed: record.landed.clone(),
        decisions: record.accepted.len(),
        calls: record.calls.len(),
        epochs: record.epochs(),
        longest_stopped_ms: record.longest_stopped_ms,
        lost: record.lost,
        violations: record.violations.clone(),
        digest,
        timeline: std::mem::take(&mut record.lines),
    })
}

async fn simulate(sim: &Arc<Sim>, scenario: &Scenario, faults: &[(&Fault, Nemesis)], at_once: usize) {
    let supervisor = sim.begin();
    let crasher = tokio::spawn(crash_on_request(Arc::clone(sim), sim.commit_faults.clone()));
    let watcher = tokio::spawn(invariants::follow_packets(Arc::clone(sim)));
    if l1::examine(sim).await {
        if scenario.calm_h > 0 {
            l2::calm::examine(sim, scenario.calm_h).await;
        }
        inject(sim, faults, scenario.heals_ms, at_once).await;
        sim.counters.iter().for_each(Counters::heal);
        heal(sim).await;
        let is_well = l1::examine(sim).await;
        if is_well && scenario.is_drawn {
            second_events(sim, faults).await;
            t3::flowing_is_said(sim).await;
            t4::last_words_are_true(sim).await;
        } else if is_well {
            let gateway = Random::new(scenario.seed, 6).pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
            l2::examine(sim, gateway).await;
            l1::examine(sim).await;
            t3::flowing_is_said(sim).await;
        }
    }
    crasher.abort();
    watcher.abort();
    supervisor.abort();
}

async fn crash_on_request(sim: Arc<Sim>, commit_faults: CommitFaults) {
    let mut crashes = commit_faults.crashes();
    loop {
        let node = crashes.next().await;
        sim.crash(node, 0, Duration::from_millis(500));
    }
}

/// Second events in a healthy cluster, without other faults. So they can be held to short bounds.
async fn second_events(sim: &Arc<Sim>, faults: &[(&Fault, Nemesis)]) {
    // A recovered cluster moves nothing in its first wait.
    let waits =
        || sim.leader().and_then(|it| sim.state(it)).is_none_or(|it| it.too_young(it.log_now()).is_some());
    while waits() {
        tokio::time::sleep(PROBES_SEE).await;
    }
    for (fault, event) in faults.iter().filter(|(fault, _)| fault.at_ms.is_none()) {
        tokio::time::sleep(PROBES_SEE).await;
        // The end of the last event can still cause a failover. Its wait would count against this one.
        if !l1::examine(sim).await {
            return;
        }
        sim.trace.say(format!("alone: {}", event.name));
        sim.trace.with(|record| (record.second_event, record.alone) = (None, true));
        begin(sim, fault, *event).await;
        if !l1::examine(sim).await {
            return;
        }
    }
}

/// Begins each fault at its time, and returns when everything is to heal. Everyday events don't count towards `at_once`.
async fn inject(sim: &Arc<Sim>, faults: &[(&Fault, Nemesis)], heals_ms: u64, at_once: usize) {
    let began = Instant::now();
    let mut running = JoinSet::new();
    let mut everyday = JoinSet::new();

    for (fault, nemesis) in faults {
        let Some(at_ms) = fault.at_ms else { continue };
        tokio::time::sleep_until(began + Duration::from_millis(at_ms)).await;
        while running.try_join_next().is_some() {}
        while everyday.try_join_next().is_some() {}
        if !nemesis.is_everyday && running.len() >= at_once {
            continue;
        }

        sim.trace.say(format!("trouble {}: {}", fault.number, fault.name));
        let tasks = if nemesis.is_everyday { &mut everyday } else { &mut running };
        tasks.spawn(begin(sim, fault, *nemesis));
    }

    let heals = began + Duration::from_millis(heals_ms);
    if Instant::now() < heals {
        tokio::time::sleep_until(heals).await;
    }
    running.shutdown().await;
    everyday.shutdown().await;
}

/// Records a fault, and returns the task that injects it.
fn begin(sim: &Arc<Sim>, fault: &Fault, nemesis: Nemesis) -> Running {
    sim.trace.with(|record| record.begun.push(fault.clone()));
    nemesis.run(Arc::clone(sim), Random::new(sim.seed, 1_000_000 + fault.number))
}

/// Ends all faults. Operators cancel their pauses, pins and drains.
async fn heal(sim: &Sim) {
    sim.trace.say("everything heals".to_owned());
    sim.net.heal();
    sim.cloud.heal();
    sim.truth.heal();
    sim.lines.iter().for_each(Lines::heal);
    sim.receivers.with(|it| it.troubles.clear());
    sim.commit_faults.set(None);
    for node in sim.nodes() {
        sim.net.freeze(node, Instant::now());
        // A process that stays down is a fault, too. Without a majority, the operators below would give up.
        sim.with(node, |host| host.not_before_ms = 0);
        if let Some(disk) = sim.disk(node) {
            disk.set_sync_latency(Duration::ZERO);
            disk.spare();
        }
    }
    sim.policy.machines().for_each(|machine| sim.returns_if_running(machine.node));
    let waiting = sim.net.waiting_for_admission();
    let returning = sim.trace.with(|record| record.returning.clone());
    if !waiting.is_empty() || !returning.is_empty() || sim.some_disk_waits() {
        // Calls that EC2 has yet to carry out come first.
        tokio::time::sleep(LATEST_CALL).await;
        // A lost disk and a stopped host leave one node of three. With another stopped host they leave two of five. Then there is no
        // majority that could commit a start.
        let nobody_can = !sim.majority_can_run();
        for gateway in sim.wanted().machines() {
            // A recovered cluster does not know of a stop that it has not made and that hangs. It starts no witness of the old one.
            let hangs = sim.cloud.instance(&gateway.instance) == InstanceState::Stopping;
            let is_left = hangs || sim.policy.is_witness(gateway.node);
            if nobody_can || is_left && sim.trace.with(|record| record.recovered > 0) {
                sim.cloud.start_by_hand(&gateway.instance).await;
            }
        }
    }
    sim.bring_all_back().await;
    let mut refused = Vec::new();
    for node in waiting.into_iter().filter(|node| !returning.contains(node)) {
        if !sim.readmit(node).await {
            refused.push(node);
        }
    }
    for node in sim.nodes() {
        sim.net.control(node).map(|control| control.report_notice(None));
        sim.retry(Operation::Back { node, owner: String::new(), force: true }).await;
    }
    sim.resume().await;
    sim.retry(Operation::SetMode(Mode::Act)).await;
    sim.apply_policy(&sim.wanted()).await;
    for gateway in &sim.policy.gateways {
        sim.retry(Operation::Undrain { gateway: gateway.id.clone() }).await;
        sim.retry(Operation::CancelRestart { gateway: gateway.id.clone() }).await;
    }
    // A node on a stopped host can't be admitted.
    gateways_run(sim).await;
    sim.settle_members().await;
    // The leader replaces no disk while a restart takes the rest of the majority.
    for node in refused.into_iter().filter(|node| sim.net.waiting_for_admission().contains(node)) {
        sim.readmit(node).await;
    }
    // Probes must have seen the paths up, or a switchover is refused.
    tokio::time::sleep(PROBES_SEE).await;
    for route in &sim.policy.routes {
        sim.retry(Operation::Unpin { route: route.id.clone() }).await;
        if let Some(home) = route.paths.first().cloned() {
            sim.retry(Operation::Switchover { route: route.id.clone(), path: home, reason: String::new() })
                .await;
        }
    }
}

/// Waits for a while until the cluster has started what it had stopped. L1 checks that it does so in the end.
async fn gateways_run(sim: &Sim) {
    let until = Instant::now() + STARTED_WITHIN;
    let stopped = |gateway: &Gateway| sim.cloud.instance(&gateway.instance) != InstanceState::Running;
    while sim.wanted().machines().any(stopped) && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
