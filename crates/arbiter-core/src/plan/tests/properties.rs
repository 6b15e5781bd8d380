//! Compares the planner with `check` in random situations.

use crate::command::{Action, Applied, Cause, Mode, Operation};
use crate::evidence::{Evidence, InstanceState, Verdict};
use crate::fixture::{
    Cluster, Random, eni, follow, force_stop, policy, policy_with_direct_connect, random, route, set, stop,
    tunnel,
};
use crate::ids::{GatewayId, PathId};
use crate::rules::proves;
use crate::state::ClusterState;
use crate::verdict::{self, Judgement};
use proptest::prelude::*;

fn cluster(random: &mut Random) -> Cluster {
    let mut policy = if random.once_in(3) { policy_with_direct_connect() } else { policy() };
    if random.once_in(3) {
        follow(&mut policy);
    }
    let mut cluster = if random.once_in(3) { Cluster::new(&policy) } else { Cluster::formed(&policy) };
    // The first plan of a cluster is a special case.
    let turns = if random.once_in(4) { 0 } else { random.below(16) };
    for _ in 0..turns {
        random.turn(&mut cluster);
    }
    random.hears(&mut cluster);
    if random.once_in(2) {
        let operation = random.operation();
        cluster.asked(operation);
    }
    if random.once_in(4) {
        let gateway = crate::fixture::gateway(random.pick(&[1, 2]));
        let reason = "it hangs".to_owned();
        cluster.asked(Operation::RestartGateway { gateway, reason, force: random.once_in(2) });
    }
    cluster
}

fn says(state: &ClusterState, evidence: &Evidence, path: &PathId) -> Judgement {
    verdict::path(&state.policy, evidence, state.policy.path(path).expect("a path of the policy"))
}

/// S4, computed from its definition and with the planner's verdicts.
fn s4(state: &ClusterState, evidence: &Evidence, action: &Action, cause: Cause) -> Result<(), String> {
    let Action::SetRoute { route: id, path: to, .. } = action else { return Ok(()) };
    let on = state.policy.route(id).expect("a route of the policy");
    let verdict = |path: &PathId| says(state, evidence, path);
    let gateway = |path: &PathId| state.policy.path(path).and_then(|path| path.gateway.clone());
    let blocked = |path: &PathId| gateway(path).is_some_and(|gateway: GatewayId| state.is_blocked(&gateway));
    let another_is_up = on.paths.iter().any(|path| !blocked(path) && verdict(path).verdict == Verdict::Up);
    let is_seen = |id: GatewayId| {
        state.policy.gateway(&id).is_some_and(|it| verdict::can_be_seen(&state.policy, evidence, it))
    };
    if blocked(to) && (another_is_up || !gateway(to).is_some_and(is_seen)) {
        return Err(format!("{to} is being stopped"));
    }
    let better =
        on.paths.iter().any(|path| path != to && !blocked(path) && verdict(path).verdict != Verdict::Down);
    if verdict(to).verdict == Verdict::Down && better {
        return Err(format!("moves onto {to}, which is Down, while another is not"));
    }
    let from =
        state.assignments.get(id).map(|assignment| &assignment.path).filter(|path| on.paths.contains(path));
    let Some(from) = from.filter(|from| *from != to) else { return Ok(()) };
    let (here, there) = (verdict(from), verdict(to));
    let followed = state.preferred_path(on).map(|(path, _)| path.id.clone());
    let rank = |path: &PathId| (followed.as_ref() != Some(path), on.paths.iter().position(|it| it == path));
    let overrides = &state.overrides;
    let wait_ms = state.failback_wait_ms(to, state.log_now());
    // Somebody else may have moved it.
    let seen = evidence.routes.get(id).and_then(|facts| facts.target.as_ref());
    let found = seen.and_then(|seen| state.policy.path_by_target(on, seen)).map(|path| verdict(&path.id));
    let mut leaves = std::iter::once(&here).chain(&found);
    let allowed = match cause {
        Cause::Failover => leaves.any(|it| it.verdict == Verdict::Down),
        Cause::UnknownGrace => {
            leaves.any(|it| it.verdict == Verdict::Unknown && it.for_ms >= 60_000)
                && there.verdict == Verdict::Up
        }
        Cause::Failback => rank(to) < rank(from) && there.verdict == Verdict::Up && there.for_ms >= wait_ms,
        Cause::TakenBack => {
            let is_way_back = state.assignments[id].open_trial().is_some_and(|trial| trial.from == *to);
            is_way_back && here.verdict == Verdict::Unknown && there.verdict == Verdict::Up
        }
        Cause::Drain => gateway(from).is_some_and(|gateway| state.is_drained(&gateway)),
        Cause::Switchover => overrides.switchovers.get(id) == Some(to),
        Cause::Pin => overrides.pins.get(id) == Some(to),
        Cause::Follow => {
            let held = [&overrides.pins, &overrides.switchovers].iter().any(|it| it.get(id) == Some(from));
            let drained = gateway(to).is_some_and(|gateway| state.is_drained(&gateway));
            followed.as_ref() == Some(to) && there.verdict == Verdict::Up && !held && !drained
        }
        _ => false,
    };
    if allowed { Ok(()) } else { Err(format!("leaves {from}, which is {}, by {cause}", here.verdict)) }
}

/// The part of S5 that depends on a single intent.
fn s5(state: &ClusterState, evidence: &Evidence, action: &Action, cause: Cause) -> Result<(), String> {
    let Action::Stop { gateway: id, instance, force } = action else { return Ok(()) };
    let gateway = state.policy.gateway(id).expect("a gateway of the policy");
    let facts = &evidence.instances[id];
    let others = state.slot.iter().filter(|slot| slot.instance != *instance).count();
    let in_doubt =
        state.unsettled.values().filter(|it| matches!(it.intent.action, Action::Stop { .. })).count();
    let now = state.log_now();
    let stops = state
        .instances
        .get(instance)
        .map_or(0, |record| record.stops.iter().filter(|at| now.since_ms(**at) < 3_600_000).count());
    let down = verdict::gateway(&state.policy, evidence, gateway);
    // The exception: an operator has requested this restart.
    let asked = state.overrides.restart.as_ref();
    let by_hand = cause == Cause::OperatorRestart
        && asked.is_some_and(|it| it.gateway == *id && it.instance == *instance && now < it.until);
    for (wrong, what) in [
        (!by_hand && verdict::can_be_seen(&state.policy, evidence, gateway), "it can be seen"),
        (others + in_doubt > 0, "another is being stopped"),
        (!force && stops >= 3, "more stops than the limit allows"),
        (!by_hand && !force && down.verdict != Verdict::Down, "it is not Down"),
        (by_hand && *force, "a restart is not forced upon the instance"),
        (by_hand && !facts.keeps_address, "it would lose its address"),
        (!force && facts.state != InstanceState::Running, "it does not run"),
        (*force && facts.state != InstanceState::Stopping, "it does not hang"),
        (!by_hand && state.overrides.drains.contains_key(id), "it is drained"),
        (state.halted(now).is_some(), "the cluster is halted"),
    ] {
        if wrong {
            return Err(what.to_owned());
        }
    }
    Ok(())
}

/// A random intent, which no planner has proposed.
fn wild(random: &mut Random, evidence: &Evidence) -> (Action, Cause) {
    let n = random.pick(&[1, 2]);
    let to = random.pick(&[1, 2]);
    let before = evidence.routes.get(&route(n)).and_then(|facts| facts.target.clone());
    match random.below(6) {
        0 => (stop(n), random.pick(&[Cause::Remediate, Cause::OperatorRestart])),
        1 => (force_stop(n), Cause::ForceStop),
        2 => (stop(n), random.cause()),
        3 => (
            Action::SetRoute {
                route: route(n),
                before,
                path: tunnel(to),
                after: eni(3 - to),
                key: Some(crate::fixture::key(n)),
            },
            random.cause(),
        ),
        _ => (set(n, before, to), random.cause()),
    }
}

/// The random situations must include every rule.
#[test]
fn the_situations_reach_every_cause() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let mut runner = TestRunner::deterministic();
    let mut counts = std::collections::BTreeMap::new();
    let mut accepted = std::collections::BTreeMap::new();
    let mut closed = 0;
    for _ in 0..30_000 {
        let mut random = random().new_tree(&mut runner).unwrap().current();
        let cluster = cluster(&mut random);
        let evidence = random.evidence(&cluster.state.policy);
        let plan = cluster.plan(&evidence);
        closed += u32::from(plan.close.is_some());
        for planned in plan.actions {
            *counts.entry(planned.cause).or_insert(0) += 1;
        }
        for _ in 0..4 {
            let (action, cause) = wild(&mut random, &evidence);
            if cluster.clone().intends(action, cause, &evidence).is_ok() {
                *accepted.entry(cause).or_insert(0) += 1;
            }
        }
        let mut causes = Random::CAUSES.into_iter().filter(|cause| *cause != Cause::PolicyChange);
        let all_planned = causes.all(|cause| counts.get(&cause).is_some_and(|n| *n >= 3));
        if all_planned && closed >= 5 && accepted.len() >= 9 {
            return;
        }
    }
    panic!("something is too rare. Planned: {counts:?}; closed slots: {closed}; accepted: {accepted:?}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_check_accepts_every_planned_action(mut random in random()) {
        proves("intent.evidence-carries");
        let cluster = cluster(&mut random);
        prop_assume!(cluster.state.overrides.mode == Mode::Act);
        let evidence = random.evidence(&cluster.state.policy);
        let plan = cluster.plan(&evidence);
        for planned in &plan.actions {
            let granted = cluster.clone().grants(planned, &evidence);
            prop_assert!(granted.is_ok(), "{}: {planned:#?}", granted.unwrap_err());
            let by_rules = s4(&cluster.state, &evidence, &planned.action, planned.cause)
                .and_then(|()| s5(&cluster.state, &evidence, &planned.action, planned.cause));
            prop_assert_eq!(by_rules, Ok(()), "{:#?}", planned);
        }
        if let Some((gateway, ending)) = plan.close {
            let n = if gateway == crate::fixture::gateway(1) { 1 } else { 2 };
            prop_assert_eq!(cluster.clone().closes(n, ending, &evidence), Applied::Accepted);
        }
        prop_assert_eq!(cluster.clone().settles(plan.settle), Applied::Accepted);
        cluster.clone().adopts(&evidence);
    }

    #[test]
    fn accepted_intents_violate_no_guarantee(mut random in random()) {
        proves("choose.leaves-only-when-down");
        proves("intent.evidence-carries");
        let cluster = cluster(&mut random);
        for _ in 0..12 {
            let evidence = random.evidence(&cluster.state.policy);
            let (action, cause) = wild(&mut random, &evidence);
            if cluster.clone().intends(action.clone(), cause, &evidence).is_ok() {
                let by_rules = s4(&cluster.state, &evidence, &action, cause)
                    .and_then(|()| s5(&cluster.state, &evidence, &action, cause));
                prop_assert_eq!(by_rules, Ok(()), "{:?} {}", action, cause);
                let Action::SetRoute { path, after, .. } = &action else { continue };
                let target = &cluster.state.policy.path(path).expect("known").target;
                prop_assert_eq!(target, after, "the path and its target belong together");
            }
        }
    }

    #[test]
    fn an_action_on_weaker_evidence_to_another_path_or_by_another_rule_is_refused(mut random in random()) {
        proves("intent.evidence-carries");
        let cluster = cluster(&mut random);
        prop_assume!(cluster.state.overrides.mode == Mode::Act);
        let evidence = random.evidence(&cluster.state.policy);
        let healthy = Evidence::healthy(&cluster.state.policy);
        for planned in cluster.plan(&evidence).actions {
            let mut weaker = healthy.clone();
            weaker.routes.clone_from(&evidence.routes);
            weaker.instances.clone_from(&evidence.instances);
            for facts in weaker.instances.values_mut() {
                (facts.interface_attached, facts.source_dest_check) = (true, false);
            }
            let alarming = matches!(planned.cause, Cause::Failover | Cause::UnknownGrace | Cause::Remediate);
            if alarming {
                let granted = cluster.clone().grants(&planned, &weaker);
                prop_assert!(granted.is_err(), "on healthy evidence: {planned:#?}");
            }
            for cause in [Cause::Remediate, Cause::OperatorRestart, Cause::StartOwed, Cause::ForceStop] {
                if matches!(planned.action, Action::SetRoute { .. }) {
                    prop_assert!(cluster.clone().intends(planned.action.clone(), cause, &evidence).is_err());
                }
            }
            if let Action::SetRoute { route, before, path, key, .. } = &planned.action {
                // The observed target is part of the intent.
                let other = if *before == Some(eni(7)) { Some(eni(1)) } else { Some(eni(7)) };
                let mut forged = planned.clone();
                forged.action = Action::SetRoute { route: route.clone(), before: other, path: path.clone(), after: eni(1), key: key.clone() };
                if evidence.routes.contains_key(route) {
                    prop_assert!(cluster.clone().grants(&forged, &evidence).is_err(), "{forged:?}");
                }
            }
        }
    }
}
