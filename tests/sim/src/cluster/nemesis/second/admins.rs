//! What admins do over the years: they edit the policy, give out tokens, revoke a gateway, and ask for the availability.

use super::{Scene, over_two_tunnels, wait};
use crate::cluster::installation::{NOBODY, site_of};
use crate::cluster::invariants::t1::PER_ROUTE_MS;
use crate::cluster::nemesis::until;
use crate::cluster::packets::{self, host};
use crate::cluster::sim::Sim;
use arbiter_control::Snapshot;
use arbiter_control::clock::Clock;
use arbiter_core::access::{AccessChange, Grantee, Invitation, Role, SecretText};
use arbiter_core::availability::Period;
use arbiter_core::command::{Applied, Command, Operation, Proposal};
use arbiter_core::flow::Flow;
use arbiter_core::ids::{PolicyVersion, TokenId};
use arbiter_core::policy::{Policy, Probe, ProbeKind, ProbeRole, Route, Subject};
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_maintenance::policy_trial::{self, Terms};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long an admin waits for an answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// A trial takes the time of its slowest probe and five seconds. A new leader begins it again.
const ROLLED_BACK_WITHIN_S: u32 = 30;

/// The entry, a plan and a call. If the revoked node has led, an election too.
const LEAVES_REVOKED_WITHIN_MS: u64 = 4_000;

const OUTAGE_S: u64 = 20;

/// The end of an outage is recorded after a calm of at most a minute.
const RECORDED_WITHIN_MS: u64 = 70_000;

/// The report may differ by this from what the leader has said each second.
const TOLERANCE_MS: u64 = 4_000;

fn state(sim: &Sim) -> Option<Arc<ClusterState>> {
    sim.state(sim.leader()?)
}

async fn snapshot(sim: &Sim) -> Option<Snapshot> {
    tokio::time::timeout(PATIENCE, sim.net.control(sim.leader()?)?.snapshot()).await.ok()?.ok()
}

fn crash_leader(sim: &Sim) {
    sim.leader().into_iter().for_each(|leader| sim.crash(leader, 0, Duration::from_millis(500)));
}

/// All pings to a site get a target that does not exist. The leader may crash in the trial. Then a tunnel fails.
pub async fn policy_typo(mut scene: Scene) -> Option<()> {
    let sim = scene.sim.clone();
    let before = snapshot(&sim).await?;
    let route = over_two_tunnels(&before.state.policy)?;
    let wrong = with_typo(&sim, &before.state.policy, site_of(route))?;

    let version = PolicyVersion(before.state.policy_version.0 + 1);
    let apply = Operation::ApplyPolicy { version, policy: Box::new(wrong) };
    let answer = sim.ask(policy_trial::begin(&before, apply, Terms::default()).ok()?).await;
    if answer.is_some_and(|answer| answer.applied == Applied::Accepted) {
        scene.say("the pings have a wrong target");
    }
    wait(scene.random.between(500, 4_000)).await;
    if scene.random.chance(300) {
        crash_leader(&sim);
    }

    let is_back = || state(&sim).is_some_and(|now| now.policy.probes == before.state.policy.probes);
    if !until(ROLLED_BACK_WITHIN_S, 1_000, is_back).await {
        if scene.is_alone() {
            sim.trace
                .violation("L1", format!("a policy with a typo is in force after {ROLLED_BACK_WITHIN_S} s"));
        }
        sim.apply_policy(&sim.wanted()).await;
    }
    wait(3_000).await;
    scene.cut_in_use(route).await
}

/// `None` if no such ping has answers.
fn with_typo(sim: &Sim, policy: &Policy, site: usize) -> Option<Policy> {
    let is_answered_ping = |probe: &&mut Probe| {
        matches!((&probe.subject, &probe.kind), (Subject::Path(_), ProbeKind::Icmp { .. }))
            && probe.role == ProbeRole::Required
            && matches!(probe.target, IpAddr::V4(target) if packets::site_of(target) == Some(site))
            && probe.observers.iter().all(|node| sim.truth.succeeds(*node, probe))
    };

    let mut wrong = policy.clone();
    for probe in wrong.probes.iter_mut().filter(is_answered_ping) {
        (probe.target, probe.other_targets) = (host(site, NOBODY).into(), Vec::new());
    }
    (wrong != *policy).then_some(wrong)
}

/// The gateway that carries a route is revoked, and goes on forwarding. Then the route's new tunnel fails, and at last a new host joins.
pub async fn gateway_revoked(scene: Scene) -> Option<()> {
    let sim = scene.sim.clone();
    let is_whole = sim.net.waiting_for_admission().is_empty() && sim.all_are_back();
    if !is_whole || sim.trace.with(|record| std::mem::replace(&mut record.is_rebuilding, true)) {
        return None;
    }

    let played = revoke_gateway_in_use(&scene).await;
    sim.trace.with(|record| record.is_rebuilding = false);
    played
}

async fn revoke_gateway_in_use(scene: &Scene) -> Option<()> {
    let sim = &scene.sim;
    let wanted = sim.wanted();
    let route = over_two_tunnels(&wanted)?;
    let node = scene.gateway_of(route)?;
    let is_trusted = || scene.gateway_of(route) != Some(node);

    sim.trace.with(|record| record.returning.insert(node));
    if sim.revoke_host(node).await.is_some() {
        scene.say(&format!("node {node} is revoked"));
        let bound_ms = LEAVES_REVOKED_WITHIN_MS + PER_ROUTE_MS * wanted.routes.len() as u64;
        if !until(u32::try_from(bound_ms / 50).ok()?, 50, is_trusted).await && scene.is_alone() {
            sim.trace.violation("S8", format!("{} still enters the revoked node {node}", route.id));
        }
        scene.cut_in_use(route).await;
    }
    sim.bring_back(node, true).await.then_some(())
}

/// Two people have the same token, and the leader crashes between their attempts. At most one gets in.
pub async fn token_race(mut scene: Scene) -> Option<()> {
    let sim = scene.sim.clone();
    let token = TokenId::from(format!("token-{}", sim.trace.now_ms()).as_str());
    let invitation = Invitation {
        id: token.clone(),
        grantee: Grantee::Person { name: "on-call".to_owned(), role: Role::Operator },
        proof_key: SecretText(String::new()),
        expires: sim.clock(sim.leader()?)?.wall_ms().plus_ms(86_400_000),
        by: "admin".to_owned(),
        used_by: None,
    };
    let recovered = sim.trace.with(|record| record.recovered);
    change_access(&sim, AccessChange::Invite(invitation)).await.filter(|is_accepted| *is_accepted)?;
    scene.say("two people use one token");

    let redeem =
        |certificate: &str| AccessChange::Redeem { token: token.clone(), certificate: certificate.into() };
    let crash = async {
        wait(scene.random.between(0, 10)).await;
        crash_leader(&sim);
        wait(5_000).await;
    };
    let (first, ()) = tokio::join!(change_access(&sim, redeem("first")), crash);
    let second = change_access(&sim, redeem("second")).await;

    // A recovery gives up entries that its node has not got.
    if first? && second? && sim.trace.with(|record| record.recovered) == recovered {
        sim.trace.violation("S6", format!("{token} was accepted twice"));
    }
    Some(())
}

/// Whether the leader has accepted the change, if it answers.
async fn change_access(sim: &Sim, change: AccessChange) -> Option<bool> {
    let command = Command::Access { change: Box::new(change), by: "admin".to_owned() };
    let leader = sim.leader()?;
    let proposal = Proposal { wall_ms: sim.clock(leader)?.wall_ms(), command };
    let (_, applied) = sim.raft(leader)?.propose(proposal, PATIENCE).await.ok()?;
    Some(applied == Applied::Accepted)
}

/// All tunnels to a site are cut twice, and later the leader crashes. The report must have the time for which the status has said `stopped`.
pub async fn outage_reported(scene: Scene) -> Option<()> {
    let (sim, wanted) = (&scene.sim, scene.sim.wanted());
    let route = over_two_tunnels(&wanted)?;
    let from = sim.clock(sim.leader()?)?.wall_ms();
    let set_cut =
        |is_cut| sim.gateways().iter().for_each(|node| sim.truth.set_cut(*node, site_of(route), is_cut));

    scene.say(&format!("{} has no tunnel", route.id));
    let mut said_ms = 0;
    for (is_cut, seconds) in [(true, 3), (false, OUTAGE_S), (true, OUTAGE_S)] {
        set_cut(is_cut);
        said_ms += said_stopped_ms(sim, route, seconds).await;
    }
    set_cut(false);
    // The report counts by the wall clock.
    if !scene.is_alone() || sim.trace.with(|record| record.landed.contains_key("wall-jump")) {
        return Some(());
    }

    said_ms += said_stopped_ms(sim, route, OUTAGE_S).await;
    wait(RECORDED_WITHIN_MS - OUTAGE_S * 1_000).await;
    crash_leader(sim);
    wait(5_000).await;
    let reported_ms = reported_ms(sim, route, from).unwrap_or(0);
    if reported_ms.abs_diff(said_ms) > TOLERANCE_MS {
        sim.trace.violation(
            "T3",
            format!("{} was stopped for {said_ms} ms, and the report has {reported_ms} ms", route.id),
        );
    }
    Some(())
}

async fn said_stopped_ms(sim: &Sim, route: &Route, seconds: u64) -> u64 {
    let mut stopped_ms = 0;
    for _ in 0..seconds {
        wait(1_000).await;
        let flow = snapshot(sim).await.and_then(|it| Some(it.flows.get(&route.id)?.flow));
        stopped_ms += if flow == Some(Flow::Stopped) { 1_000 } else { 0 };
    }
    stopped_ms
}

fn reported_ms(sim: &Sim, route: &Route, from: UnixMs) -> Option<u64> {
    let (state, to) = (state(sim)?, sim.clock(sim.leader()?)?.wall_ms());
    let summary = state.availability.as_ref()?.summary(&state.policy, Period { from, to }, to);
    summary.routes.iter().find(|it| it.route == route.id).map(|it| it.stopped_ms)
}
