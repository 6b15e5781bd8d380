//! A small simulation: two gateways, their tunnels, EC2, and operators, with random faults.
//!
//! The cluster plans, proposes and makes calls. Answers get lost, and leaders die during calls. When the last fault has ended,
//! all routes must return home (L1 on a small scale).

use crate::command::{Action, Cause, Mode, Operation, Outcome};
use crate::evidence::InstanceState::{Pending, Running, Stopped, Stopping};
use crate::evidence::Verdict::{Down, Up};
use crate::evidence::{Evidence, InstanceState};
use crate::fixture::{Cluster, Random, eni, no_answer, not_sent, policy, random, route, tunnel};
use crate::ids::IntentId;
use crate::policy::Target;
use crate::rules::proves;
use arbiter_guarantees::{After, Call, Change, older_calls};
use proptest::prelude::*;
use std::collections::BTreeMap;

const STEPS_MS: [u64; 6] = [100, 500, 1_000, 3_000, 10_000, 60_000];

/// How long after a call its caller is responsible for the effect: the client's timeout, and the time that a process may stand still.
const LATEST_EFFECT_MS: u64 = 2_250;

/// A value, and since when it is valid.
#[derive(Debug, Clone, Copy)]
struct Since<T> {
    is: T,
    at: u64,
}

impl<T: PartialEq> Since<T> {
    fn becomes(&mut self, is: T, now: u64) {
        if self.is != is {
            *self = Self { is, at: now };
        }
    }
}

#[derive(Debug)]
struct Host {
    instance: Since<InstanceState>,
    /// The operating system works: it forwards, answers pings, and its node reports.
    lives: Since<bool>,
    tunnel: Since<bool>,
    /// Since when its node has been heard without interruption.
    heard_at: u64,
}

#[derive(Debug)]
struct World {
    now: u64,
    hosts: [Host; 2],
    routes: [Since<Target>; 2],
    /// Calls in progress: when they take effect, and their places in `calls`.
    flying: Vec<(u64, Action, usize)>,
    calls: Vec<Call>,
    /// Whether faults still occur.
    breaks: bool,
}

fn host() -> Host {
    Host {
        instance: Since { is: Running, at: 0 },
        lives: Since { is: true, at: 0 },
        tunnel: Since { is: true, at: 0 },
        heard_at: 0,
    }
}

impl World {
    fn new() -> Self {
        let routes = [1, 2].map(|n| Since { is: eni(n), at: 0 });
        Self {
            now: 3_600_000,
            hosts: [host(), host()],
            routes,
            flying: Vec::new(),
            calls: Vec::new(),
            breaks: true,
        }
    }

    fn evidence(&self) -> Evidence {
        let mut evidence = Evidence::healthy(&policy());
        let for_ms = |at: u64| self.now - at;
        for (n, host) in (1..).zip(&self.hosts) {
            let (state, lives) = (if host.lives.is { Up } else { Down }, for_ms(host.lives.at));
            for observer in [1, 2, 3].into_iter().filter(|observer| *observer != n) {
                evidence = evidence.says(observer, &format!("gateway-{n}"), state, lives);
            }
            if host.lives.is {
                let state = if host.tunnel.is { Up } else { Down };
                let since = for_ms(host.tunnel.at).min(lives);
                evidence = evidence.tunnel(n, state, since).says(n, &format!("behind-{n}"), state, since);
                evidence = evidence.heard_for(n, for_ms(host.heard_at));
            } else {
                evidence = evidence.silent(n, lives);
            }
            evidence = evidence.instance(n, host.instance.is, for_ms(host.instance.at));
        }
        for (n, at) in (1..).zip(&self.routes) {
            evidence = evidence.points_to(n, Some(at.is.clone()), for_ms(at.at));
        }
        evidence
    }

    fn land(&mut self, action: &Action) {
        let now = self.now;
        match action {
            Action::SetRoute { route: id, after, .. } => {
                let n = usize::from(*id == route(2));
                self.routes[n].becomes(after.clone(), now);
            }
            Action::Stop { instance, .. } => {
                let host = &mut self.hosts[usize::from(*instance == crate::fixture::instance(2))];
                if matches!(host.instance.is, Running | Pending) {
                    host.instance.becomes(Stopping, now);
                    host.lives.becomes(false, now);
                }
            }
            Action::Start { instance, .. } => {
                let host = &mut self.hosts[usize::from(*instance == crate::fixture::instance(2))];
                if host.instance.is == Stopped {
                    host.instance.becomes(Pending, now);
                }
            }
        }
    }

    fn passes(&mut self, ms: u64) {
        self.now += ms;
        let now = self.now;
        let landing: Vec<_> = self.flying.extract_if(.., |(at, ..)| *at <= now).collect();
        for (at, action, number) in landing {
            self.calls[number].landed_ms.push(at);
            self.land(&action);
        }
        for host in &mut self.hosts {
            let for_ms = now - host.instance.at;
            match host.instance.is {
                Stopping if for_ms >= 20_000 => host.instance.becomes(Stopped, now),
                Pending if for_ms >= 20_000 => {
                    host.instance.becomes(Running, now);
                    host.lives.becomes(true, now);
                    host.tunnel.becomes(true, now);
                    host.heard_at = now;
                }
                _ => {}
            }
        }
    }

    fn something_happens(&mut self, random: &mut Random) {
        let now = self.now;
        let n = random.below(2);
        let host = &mut self.hosts[n];
        match random.below(6) {
            0 => host.lives.becomes(false, now),
            1 | 2 => host.tunnel.becomes(!host.tunnel.is, now),
            3 if host.instance.is == Running => {
                host.lives.becomes(true, now);
                host.heard_at = now;
            }
            4 => {
                let target = random.pick(&[eni(1), eni(2), eni(7)]);
                self.routes[n].becomes(target, now);
            }
            _ => {}
        }
    }

    fn heals(&mut self) {
        self.breaks = false;
        let now = self.now;
        for host in &mut self.hosts {
            host.tunnel.becomes(true, now);
            if host.instance.is == Running {
                host.lives.becomes(true, now);
                host.heard_at = now;
            }
        }
    }

    /// Makes a call. Its answer and its effect are random.
    fn call(&mut self, action: &Action, id: IntentId, random: &mut Random) -> Option<Outcome> {
        let fate = if self.breaks { random.below(8) } else { 7 };
        let number = self.calls.len();
        if fate != 1 {
            self.calls.push(described(action, id, self.now));
        }
        match fate {
            0 => Some(crate::fixture::failed()),
            1 => Some(not_sent()),
            // The answer is lost. The call takes effect at once, late, or never.
            2 => {
                self.land(action);
                Some(no_answer())
            }
            3 => {
                self.flying.push((self.now + 3_000, action.clone(), number));
                Some(no_answer())
            }
            4 => Some(no_answer()),
            // The leader dies during the call.
            5 => {
                self.flying.push((self.now + LATEST_EFFECT_MS, action.clone(), number));
                None
            }
            _ => {
                self.land(action);
                Some(Outcome::Done)
            }
        }
    }
}

/// A call that is made now.
fn described(action: &Action, id: IntentId, now: u64) -> Call {
    let after = match action {
        Action::SetRoute { after, .. } => After::Target(after.to_string()),
        Action::Stop { .. } => After::Stopped,
        Action::Start { .. } => After::Started,
    };
    Call {
        by: format!("the leader of epoch {}", id.epoch),
        intent: id.to_string(),
        epoch: id.epoch.0,
        within_epoch: (0, id.number),
        change: Change { resource: format!("{:?}", action.resource()), after },
        sent_ms: now,
        landed_ms: Vec::new(),
        answers_for_until_ms: now + LATEST_EFFECT_MS,
    }
}

fn new_leader(cluster: &mut Cluster, random: &mut Random) {
    cluster.led_by(random.pick(&[1, 2, 3]));
    let doubts: BTreeMap<IntentId, u64> = cluster.state.unsettled.keys().map(|id| (*id, 0)).collect();
    cluster.known_for_ms = doubts;
}

fn step(world: &mut World, cluster: &mut Cluster, random: &mut Random, ms: u64) {
    world.passes(ms);
    cluster.after(ms);
    if world.breaks && random.once_in(4) {
        world.something_happens(random);
    }
    if world.breaks && random.once_in(25) {
        let operation = random.operation();
        cluster.asked(operation);
    }
    let evidence = world.evidence();
    let plan = cluster.plan(&evidence);
    cluster.settles(plan.settle.clone());
    cluster.adopts(&evidence);
    if let Some((gateway, ending)) = plan.close {
        let n = if gateway == crate::fixture::gateway(1) { 1 } else { 2 };
        cluster.closes(n, ending, &evidence);
    }
    let observing = cluster.state.overrides.mode == Mode::Observe;
    let due =
        plan.actions.iter().filter(|planned| !observing || matches!(planned.action, Action::Start { .. }));

    // The leader proposes the intents of a plan at once, so none is checked after the outcome of another.
    let granted: Vec<_> =
        due.filter_map(|planned| Some((planned, cluster.grants(planned, &evidence).ok()?))).collect();
    for (planned, id) in granted {
        match world.call(&planned.action, id, random) {
            Some(outcome) => cluster.ended(id, outcome),
            None => {
                new_leader(cluster, random);
                break;
            }
        }
    }
    if world.breaks && random.once_in(12) {
        new_leader(cluster, random);
    }
}

/// The guarantees that are checked after every step.
fn holds(world: &World, cluster: &Cluster) -> Result<(), TestCaseError> {
    for doubt in cluster.state.unsettled.values() {
        let resource = doubt.intent.action.resource();
        for (_, other) in cluster.state.unsettled_on(&resource) {
            prop_assert!(
                doubt.intent.action.same_after(&other.intent.action),
                "two unsettled targets on {resource:?}"
            );
        }
    }
    let off = world.hosts.iter().filter(|host| host.instance.is != Running).count();
    prop_assert!(off <= 1, "two gateways stopped at once: {:?}", world.hosts);
    Ok(())
}

fn at_rest(world: &World, cluster: &Cluster) -> Result<(), TestCaseError> {
    let plan = cluster.plan(&world.evidence());
    let told = format!("{:#?}\n{:#?}\n{:#?}", plan.alarms, plan.routes, cluster.state.slot);
    prop_assert!(plan.actions.is_empty() && plan.settle.is_empty(), "still at work: {:#?}", plan.actions);
    prop_assert!(cluster.state.unsettled.is_empty() && cluster.state.slot.is_none(), "{}", told);
    for n in [1, 2] {
        prop_assert_eq!(cluster.path_of(n), tunnel(n), "{}", &told);
        prop_assert_eq!(&world.routes[usize::try_from(n - 1).unwrap()].is, &eni(n), "{}", &told);
    }
    for host in &world.hosts {
        prop_assert!(host.instance.is == Running && host.lives.is, "left stopped: {:?}", host);
    }
    Ok(())
}

/// Operators cancel all that they have requested.
fn operators_leave(cluster: &mut Cluster) {
    for n in [1, 2] {
        cluster.asked(Operation::Unpin { route: route(n) });
        cluster.asked(Operation::Undrain { gateway: crate::fixture::gateway(n) });
        cluster.asked(Operation::CancelRestart { gateway: crate::fixture::gateway(n) });
    }
    cluster.asked(Operation::Resume);
    cluster.asked(Operation::SetMode(Mode::Act));
    // Routes that were switched away are switched home. All others return without a command.
    for n in [1, 2]
        .into_iter()
        .filter(|n| cluster.state.overrides.switchovers.contains_key(&route(*n)))
        .collect::<Vec<_>>()
    {
        cluster.told(Operation::Switchover { route: route(n), path: tunnel(n), reason: String::new() });
    }
}

/// The simulation must include every kind of outcome.
#[test]
fn the_simulation_includes_every_kind_of_outcome() {
    use crate::state::Event;
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let mut runner = TestRunner::deterministic();
    let mut seen: BTreeMap<&str, u32> = BTreeMap::new();
    for _ in 0..15 {
        let mut random = random().new_tree(&mut runner).unwrap().current();
        let (mut world, mut cluster) = (World::new(), Cluster::reference());
        for _ in 0..250 {
            let ms = random.pick(&STEPS_MS);
            step(&mut world, &mut cluster, &mut random, ms);
        }
        for entry in &cluster.state.history {
            let kind = match &entry.event {
                Event::Intended { action: Action::Stop { .. }, .. } => "stop",
                Event::Intended { action: Action::Start { .. }, .. } => "start",
                Event::Intended { cause, .. } if *cause == Cause::Reissue => "reissue",
                Event::Intended { cause, .. } if *cause == Cause::DriftRepair => "repair",
                Event::Intended { cause, .. } if *cause == Cause::Failback => "failback",
                Event::Intended { .. } => "other",
                Event::Ended { outcome: Outcome::NoAnswer { .. }, .. } => "no-answer",
                Event::Settled { .. } => "settled",
                Event::SlotClosed { .. } => "slot-closed",
                Event::Refused { .. } => panic!("a planned action was refused: {entry:?}"),
                _ => continue,
            };
            *seen.entry(kind).or_default() += 1;
        }
    }
    for kind in ["stop", "start", "reissue", "repair", "failback", "no-answer", "settled", "slot-closed"] {
        assert!(seen.get(kind).is_some_and(|n| *n >= 5), "{kind}: {seen:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn after_any_faults_all_routes_return_home(mut random in random()) {
        proves("choose.failback-after");
        proves("slot.next-leader-carries-on");
        proves("takeover.otherwise-settle-and-read");
        let mut world = World::new();
        let mut cluster = Cluster::reference();
        for _ in 0..250 {
            let ms = random.pick(&STEPS_MS);
            step(&mut world, &mut cluster, &mut random, ms);
            holds(&world, &cluster)?;
        }
        world.heals();
        operators_leave(&mut cluster);
        for _ in 0..1_000 {
            step(&mut world, &mut cluster, &mut random, 6_000);
            holds(&world, &cluster)?;
        }
        at_rest(&world, &cluster)?;
        let broken = older_calls(&world.calls);
        prop_assert!(broken.is_empty(), "{broken:#?}");
    }
}
