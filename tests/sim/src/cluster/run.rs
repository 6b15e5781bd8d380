//! Runs one seed: faults, the end of all faults, and the checks of L1 and L2 or the second events.

use super::commit_faults::CommitFaults;
use super::counters::Counters;
use super::dice::Dice;
use super::installation::{self, Given, MANY_ROUTES};
use super::invariants::{self, l1, l2, t4};
use super::lines::{self, Lines};
use super::lost::LostTraffic;
use super::nemesis::{NEMESES, Nemesis, Running};
use super::panics;
use super::planted::{self, Planted};
use super::policy::{GATEWAYS, Nodes, has_address, reference, with_address};
use super::shared_tunnel;
use super::sim::Sim;
use super::sites;
use super::standstill;
use arbiter_core::command::{Mode, Operation};
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::{Gateway, Policy};
use arbiter_guarantees::Violation;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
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

/// With many routes, faults are injected for this much shorter a time. Each virtual second takes longer then.
const SHORTER_WITH_MANY: u64 = 5;

/// So many second events take place one after the other, when all other faults have ended.
const SECOND_EVENTS: usize = 2;

/// The time between the beginnings of two everyday events. The longest ones overlap.
const EVERYDAY_APART_MS: (u64, u64) = (12_000, 40_000);

/// The numbers of everyday events follow this one. Other faults don't get so far in a run of the usual length.
const EVERYDAY_NUMBERS: u64 = 500_000;

/// The settings of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// How long faults are injected, in virtual seconds.
    pub trouble_s: u64,
    /// The longest time between the beginnings of two faults, in virtual seconds.
    pub pause_s: u64,
    /// This many virtual hours come first, with small faults that don't affect the leader.
    pub calm_h: u64,
    /// The number of nodes. The seed decides if this is `None`.
    pub nodes: Option<Nodes>,
    /// The gateways share one address and one tunnel, whatever the seed is.
    pub address: bool,
    /// The installation is drawn, whatever the seed is.
    pub drawn: bool,
    /// The installation is drawn, and has an everyday network.
    pub everyday: bool,
    /// The installation is drawn, and has this many routes.
    pub routes: Option<u64>,
    /// The kinds of faults to inject. All if empty.
    pub nemeses: Vec<&'static str>,
    /// Only the faults with these numbers begin, each at its usual time. All if `None`.
    pub only: Option<BTreeSet<u64>>,
    /// The planted bug. With one, the run ends at the first violated guarantee.
    pub planted: Option<&'static Planted>,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            trouble_s: 300,
            pause_s: 5,
            calm_h: 0,
            nodes: None,
            address: false,
            drawn: false,
            everyday: false,
            routes: None,
            nemeses: Vec::new(),
            only: None,
            planted: None,
        }
    }
}

impl Shape {
    pub(super) fn wants(&self, nemesis: &str) -> bool {
        self.nemeses.is_empty() || self.nemeses.contains(&nemesis)
    }

    /// Whether this seed has a drawn installation, and not the reference case.
    pub(super) fn draws(&self, seed: u64) -> bool {
        self.drawn || self.everyday || self.routes.is_some() || installation::is_drawn(seed)
    }

    pub(super) const fn is_everyday(&self, seed: u64) -> bool {
        self.everyday || installation::is_everyday(seed)
    }

    fn policy(&self, seed: u64) -> Policy {
        let nodes = self.nodes.unwrap_or_else(|| Nodes::of_seed(seed));
        match self.address || has_address(seed) {
            address if self.draws(seed) => installation::draw(
                seed,
                Given { nodes, address, routes: self.routes, everyday: self.is_everyday(seed) },
            ),
            true => with_address(nodes),
            false => reference(nodes),
        }
    }

    /// The command that repeats a run with these settings and shows its timeline.
    pub fn repeat(&self, seed: u64) -> String {
        let what = self.planted.map_or("--seeds 1".to_owned(), |bug| format!("--planted {}", bug.name));
        let mut command = format!("scripts/sim {what} --from {seed} --trouble {} --timeline", self.trouble_s);
        if self.pause_s != Self::default().pause_s {
            command += &format!(" --pause {}", self.pause_s);
        }
        if self.calm_h > 0 {
            command += &format!(" --calm {}", self.calm_h);
        }
        if let Some(nodes) = self.nodes {
            command += &format!(" --nodes {}", nodes.count());
        }
        if self.address {
            command += " --address";
        }
        if self.drawn {
            command += " --drawn";
        }
        if self.everyday {
            command += " --everyday";
        }
        if let Some(routes) = self.routes {
            command += &format!(" --routes {routes}");
        }
        for name in &self.nemeses {
            command += &format!(" --nemesis {name}");
        }
        if let Some(only) = &self.only {
            let numbers: Vec<String> = only.iter().map(u64::to_string).collect();
            // Numbers begin at 1, so 0 selects no fault.
            let numbers = if numbers.is_empty() { "0".to_owned() } else { numbers.join(",") };
            command += &format!(" --only {numbers}");
        }
        command
    }
}

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Run {
    pub seed: u64,
    /// The number of nodes at the beginning.
    pub nodes: usize,
    pub virtual_ms: u64,
    /// The faults that began, each with its number.
    pub troubles: Vec<(u64, &'static str)>,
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
    pub violations: Vec<Violation>,
    /// Two runs with the same digest were the same.
    pub digest: u64,
    pub timeline: Vec<(u64, String)>,
}

/// Runs one seed.
pub fn run(seed: u64, shape: &Shape) -> std::io::Result<Run> {
    arbiter_raft::runtime::seed(Some(seed));
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true);
    // tokio makes random choices too: which branch of a `select!` is polled first, and which of several waiting tasks wakes first.
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
    planted::plant(shape.planted);
    panics::take();
    let limit = Duration::from_secs(shape.trouble_s + 3_600 * shape.calm_h) + LIMIT;
    let run = standstill::block_on(builder, async {
        let policy = shape.policy(seed);
        let lines = shape.is_everyday(seed).then(|| Lines::new(sites::draw(seed, &policy), &policy));
        let sim = Sim::new(seed, Duration::from_secs(shape.pause_s), policy, lines);
        sim.tape.say(installation::describe(&sim.policy));
        if let Some(lines) = sim.lines.clone() {
            sim.tape.say(lines.describe());
            tokio::spawn(lines::run(lines, sim.truth.clone(), Dice::new(seed, 20)));
        }
        if let Some(holder) = sim.holder() {
            sim.truth.share_address(holder);
            tokio::spawn(shared_tunnel::strongswan(Arc::clone(&sim)));
        }
        halts_after_check(Some(&sim));
        if seed.is_multiple_of(UNPINGABLE_EVERY) {
            sim.truth.forbid_pings(GATEWAYS[usize::from(seed.is_multiple_of(2))]);
        }
        tokio::select! {
            biased;
            () = until_broken(&sim), if shape.planted.is_some() => {}
            ended = tokio::time::timeout(limit, simulate(&sim, seed, shape)) => {
                if ended.is_err() {
                    sim.tape.violation("L1", format!("the run is not over after {} s", limit.as_secs()));
                }
                invariants::check(&sim);
            }
        }
        // A planted bug must be found by the guarantee that it breaks.
        if let Some(panic) = panics::take().filter(|_| shape.planted.is_none()) {
            sim.tape.violation("panic", panic);
        }
        result(&sim, seed)
    });
    halts_after_check(None);
    planted::plant(None);
    arbiter_raft::runtime::seed(None);
    run.map_err(|error| std::io::Error::other(format!("{error}: {}", shape.repeat(seed))))
}

/// Returns as soon as a guarantee is violated.
async fn until_broken(sim: &Sim) {
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        invariants::check(sim);
        if sim.tape.with(|record| !record.violations.is_empty()) {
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

fn result(sim: &Sim, seed: u64) -> Run {
    let digest = sim.tape.digest();
    let virtual_ms = sim.tape.now_ms();
    sim.tape.with(|record| Run {
        seed,
        nodes: sim.policy.nodes.len(),
        virtual_ms,
        troubles: record.troubles.clone(),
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

async fn simulate(sim: &Arc<Sim>, seed: u64, shape: &Shape) {
    let supervisor = sim.begin();
    let crasher = tokio::spawn(crash_on_request(Arc::clone(sim), sim.commit_faults.clone()));
    let watcher = tokio::spawn(invariants::follow_packets(Arc::clone(sim)));
    if l1::examine(sim).await {
        if shape.calm_h > 0 {
            l2::calm::examine(sim, shape.calm_h).await;
        }
        tokio::join!(inject_faults(sim, seed, shape), inject_everyday_events(sim, seed, shape));
        sim.counters.iter().for_each(Counters::heal);
        heal(sim).await;
        let is_well = l1::examine(sim).await;
        if is_well && shape.draws(seed) {
            second_events(sim, seed, shape).await;
            t4::last_words_are_true(sim).await;
        } else if is_well {
            let gateway = Dice::new(seed, 6).pick(sim.gateways()).unwrap_or(GATEWAYS[0]);
            l2::examine(sim, gateway).await;
            l1::examine(sim).await;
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

/// The kinds of faults of this run, and its kinds of everyday events.
fn nemeses(sim: &Sim, seed: u64, shape: &Shape) -> (Vec<Nemesis>, Vec<Nemesis>) {
    let nodes = sim.policy.nodes.len() as u64;
    let fits = |nemesis: &Nemesis| nemesis.fits.is_none_or(|fits| shape.draws(seed) && fits(&sim.policy));
    let wanted = |nemesis: &&Nemesis| shape.wants(nemesis.name) && nemesis.suits(nodes) && fits(nemesis);
    let possible = NEMESES.iter().filter(|nemesis| !nemesis.is_everyday || sim.lines.is_some());
    possible.filter(wanted).partition(|nemesis| !nemesis.is_everyday)
}

/// Second events in a healthy cluster, without other faults. So they can be held to short bounds.
async fn second_events(sim: &Arc<Sim>, seed: u64, shape: &Shape) {
    let mut dice = Dice::new(seed, 13);
    let (mut events, mut everyday) = nemeses(sim, seed, shape);
    events.retain(|nemesis| nemesis.fits.is_some());
    dice.shuffle(&mut events);
    dice.shuffle(&mut everyday);
    let events = events.into_iter().take(SECOND_EVENTS).chain(everyday.into_iter().take(SECOND_EVENTS));

    // A recovered cluster moves nothing in its first wait.
    let waits =
        || sim.leader().and_then(|it| sim.state(it)).is_none_or(|it| it.too_young(it.log_now()).is_some());
    while waits() {
        tokio::time::sleep(PROBES_SEE).await;
    }
    for (number, event) in (0..).zip(events) {
        tokio::time::sleep(PROBES_SEE).await;
        // The end of the last event can still cause a failover. Its wait would count against this one.
        if !l1::examine(sim).await {
            return;
        }
        sim.tape.say(format!("alone: {}", event.name));
        sim.tape.with(|record| (record.second_event, record.alone) = (None, true));
        event.run(Arc::clone(sim), Dice::new(seed, 2_000_000 + number)).await;
        if !l1::examine(sim).await {
            return;
        }
    }
}

async fn inject_faults(sim: &Arc<Sim>, seed: u64, shape: &Shape) {
    let mut dice = Dice::new(seed, 4);
    let (wanted, _) = nemeses(sim, seed, shape);
    let until = end_of_trouble(sim, shape);
    let mut running = tokio::task::JoinSet::new();
    let mut number = 0;
    while Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(dice.between(300, 1_000 * shape.pause_s))).await;
        while running.try_join_next().is_some() {}
        let Some(nemesis) = dice.pick(&wanted) else { break };
        number += 1;
        // At most three faults at the same time, because with more the cluster would do nothing. The kind is drawn in any case, so that the
        // other faults stay the same when `--only` leaves some out.
        let begins = shape.only.as_ref().map_or(running.len() < 3, |only| only.contains(&number));
        if begins {
            running.spawn(begin(sim, number, nemesis));
        }
    }
    running.shutdown().await;
}

/// Everyday events have their own times, so that they meet all other faults, and take the place of none.
async fn inject_everyday_events(sim: &Arc<Sim>, seed: u64, shape: &Shape) {
    let mut dice = Dice::new(seed, 21);
    let (_, wanted) = nemeses(sim, seed, shape);
    let until = end_of_trouble(sim, shape);
    let mut running = tokio::task::JoinSet::new();

    for number in EVERYDAY_NUMBERS + 1.. {
        let Some(nemesis) = dice.pick(&wanted) else { break };
        let begins =
            Instant::now() + Duration::from_millis(dice.between(EVERYDAY_APART_MS.0, EVERYDAY_APART_MS.1));
        tokio::time::sleep_until(begins.min(until)).await;
        if begins >= until {
            break;
        }

        while running.try_join_next().is_some() {}
        if shape.only.as_ref().is_none_or(|only| only.contains(&number)) {
            running.spawn(begin(sim, number, nemesis));
        }
    }
    running.shutdown().await;
}

fn end_of_trouble(sim: &Sim, shape: &Shape) -> Instant {
    let shorter = if sim.policy.routes.len() > MANY_ROUTES { SHORTER_WITH_MANY } else { 1 };
    Instant::now() + Duration::from_secs(shape.trouble_s / shorter)
}

/// Records a fault, and returns the task that injects it.
fn begin(sim: &Arc<Sim>, number: u64, nemesis: Nemesis) -> Running {
    sim.tape.say(format!("trouble {number}: {}", nemesis.name));
    sim.tape.with(|record| record.troubles.push((number, nemesis.name)));
    nemesis.run(Arc::clone(sim), Dice::new(sim.seed, 1_000_000 + number))
}

/// Ends all faults. Operators cancel their pauses, pins and drains.
async fn heal(sim: &Sim) {
    sim.tape.say("everything heals".to_owned());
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
    sim.gateways().iter().for_each(|node| sim.returns_if_running(*node));
    let waiting = sim.net.waiting_for_admission();
    if !waiting.is_empty() || sim.some_disk_waits() {
        // Calls that EC2 has yet to carry out come first.
        tokio::time::sleep(LATEST_CALL).await;
        // A lost disk and a stopped host leave one node of three. With another stopped host they leave two of five. Then there is no
        // majority that could commit a start.
        let nobody_can = !sim.majority_can_run();
        for gateway in &sim.wanted().gateways {
            // A recovered cluster does not know of a stop that it has not made and that hangs.
            let hangs = sim.cloud.instance(&gateway.instance) == InstanceState::Stopping;
            if nobody_can || hangs && sim.tape.with(|record| record.recovered > 0) {
                sim.cloud.start_by_hand(&gateway.instance).await;
            }
        }
    }
    for node in waiting {
        sim.readmit(node).await;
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
    while sim.wanted().gateways.iter().any(stopped) && Instant::now() < until {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
