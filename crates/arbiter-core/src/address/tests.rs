mod tries;

use super::{Keeper, KeeperInputs, Order, SHOWN_LATE_MS};
use crate::command::{Action, Cause, Command, Mode, Operation, Outcome, Record};
use crate::detour::Tunnel::{self, Fails, Unclear, Works};
use crate::evidence::Verdict::{Down, Unknown};
use crate::evidence::{Evidence, ProbeFact};
use crate::fixture::{
    ADDRESS, Cluster, LONG_MS, eni, failed, gateway, no_answer, policy_with, probe, random, route, set,
    share_address, tunnel,
};
use crate::health::Code;
use crate::ids::IntentId;
use crate::policy::{Probe, ProbeKind, Subject, Target};
use crate::rules::proves;
use crate::time::MonoMs;
use proptest::test_runner::Config as ProptestConfig;

/// The address has been on the first gateway for an hour.
fn cluster() -> Cluster {
    let mut cluster = Cluster::formed(&policy_with(share_address));
    assert_eq!(cluster.state.policy.errors(), []);
    cluster.after(LONG_MS);
    cluster
}

/// EC2 shows the address on this gateway, and the routes where they are assigned. The probes of these tunnels have long been lost.
fn seen(cluster: &Cluster, on: u64, lost: &[u64]) -> Evidence {
    let mut evidence = Evidence::healthy(&cluster.state.policy).points_at(ADDRESS, on);
    for n in [1, 2] {
        evidence = evidence.points_to(n, Some(cluster.state.assignments[&route(n)].target.clone()), LONG_MS);
    }
    for n in lost {
        *fact(&mut evidence, *n) = ProbeFact { not_up_ms: Some(LONG_MS), ..ProbeFact::new(Down, LONG_MS) };
    }
    evidence
}

fn fact(evidence: &mut Evidence, n: u64) -> &mut ProbeFact {
    evidence.node(n).probes.get_mut(&format!("inner-{n}").as_str().into()).unwrap()
}

/// Commits the move of the address to the second gateway: a failover, or a switchover while the first one works.
fn begins_move(cluster: &mut Cluster, cause: Cause) -> IntentId {
    if cause == Cause::Switchover {
        cluster.told(Operation::Switchover { route: route(ADDRESS), path: tunnel(2), reason: String::new() });
    }
    let evidence = seen(cluster, 1, if cause == Cause::Switchover { &[2] } else { &[1, 2] });
    assert_eq!(cluster.action_for(ADDRESS, &evidence), Some((tunnel(2), cause)));
    cluster.grants(&cluster.only_action(&evidence), &evidence).unwrap()
}

/// What the leader records when the address works where it is: the result of its trial, or the end of another try.
fn proofs(plan: crate::plan::Plan) -> Vec<Record> {
    let is_proof = |record: &Record| matches!(record, Record::Proved { .. } | Record::Trial { .. });
    plan.trials.results.into_iter().filter(is_proof).collect()
}

fn proves_it(cluster: &mut Cluster, evidence: &Evidence) {
    loop {
        let records = proofs(cluster.plan(evidence));
        cluster.applies(Command::Records { stamp: cluster.stamp(), records });
        if cluster.state.assignments[&route(ADDRESS)].tries.unproved_since.is_none() {
            return;
        }
    }
}

fn moved(cause: Cause) -> Cluster {
    let mut cluster = cluster();
    let id = begins_move(&mut cluster, cause);
    cluster.ended(id, Outcome::Done);
    assert_eq!(cluster.does(&seen(&cluster, 2, &[1, 2])).len(), 2);
    cluster
}

#[test]
fn a_standby_raises_no_alarm_unless_its_gateway_fails() {
    proves("address.standby-can-take-over");
    let cluster = cluster();
    let plan = cluster.plan(&seen(&cluster, 1, &[2]));
    assert_eq!((plan.actions, plan.alarms), (vec![], vec![]));
    assert!(plan.paths[&tunnel(2)].reasons[0].contains("stands by, untested"));
    assert_eq!(plan.paths[&tunnel(2)].verdict, Unknown);
    let dead = seen(&cluster, 1, &[1, 2]).dead(2, 1_000);
    assert_eq!(cluster.plan(&dead).actions, []);
}

#[test]
fn a_standby_that_does_not_forward_is_down_only_since_then() {
    let cluster = Cluster::formed(&policy_with(|policy| {
        share_address(policy);
        let kernel = probe("kernel-2", Subject::Path(tunnel(2)), &[2], "169.254.100.1");
        policy.probes.push(Probe { kind: ProbeKind::Forwarding, ..kernel });
    }));
    let says = &cluster.plan(&seen(&cluster, 1, &[2]).says(2, "kernel-2", Down, 3_000)).paths[&tunnel(2)];
    assert_eq!((says.verdict, says.for_ms, says.reasons.len()), (Down, 3_000, 1));
}

#[test]
fn routes_leave_a_failed_path_while_the_address_is_on_its_way() {
    proves("address.routes-move-with-it");
    let mut cluster = cluster();
    let down = seen(&cluster, 1, &[1, 2]);
    for cause in [Cause::Failover, Cause::WithAddress] {
        assert!(cluster.intends(set(1, Some(eni(1)), 2), cause, &down).is_err(), "before the address");
    }
    let alarms = cluster.plan(&down).alarms;
    assert!(alarms.iter().all(|alarm| alarm.code != Code::NoBetterPath), "{alarms:?}");
    let id = begins_move(&mut cluster, Cause::Failover);
    cluster.does(&seen(&cluster, 1, &[1, 2]));
    assert_eq!([cluster.path_of(1), cluster.path_of(2)], [tunnel(2), tunnel(2)]);
    // EC2 refuses to move the address, and the old tunnel works again.
    cluster.ended(id, failed());
    cluster.does(&seen(&cluster, 1, &[2]));
    assert_eq!(cluster.path_of(1), tunnel(1));
}

#[test]
fn a_refused_switchover_leaves_the_routes_on_the_working_path() {
    let mut cluster = cluster();
    let id = begins_move(&mut cluster, Cause::Switchover);
    cluster.ended(id, failed());
    let evidence = seen(cluster.after(20_000), 1, &[2]);
    assert_eq!(cluster.only_action(&evidence).cause, Cause::Reissue);
    assert!(cluster.intends(set(1, Some(eni(1)), 2), Cause::WithAddress, &evidence).is_err());
}

#[test]
fn a_tunnel_gets_time_to_open_but_a_dead_gateway_does_not() {
    proves("address.time-to-open");
    let mut cluster = moved(Cause::Switchover);
    let back = Some((tunnel(1), Cause::Failover));
    let opening = seen(cluster.after(9_999), 2, &[1, 2]);
    assert_eq!(cluster.action_for(ADDRESS, &opening), None);
    let dead = seen(&cluster, 2, &[1, 2]).dead(2, 1_000);
    assert_eq!(cluster.action_for(ADDRESS, &dead), back);
    let late = seen(cluster.after(1), 2, &[1, 2]);
    assert_eq!(cluster.action_for(ADDRESS, &late), back);
}

#[test]
fn a_target_that_never_answered_anybody_moves_nothing() {
    proves("address.one-answer-proves-both");
    let cluster = cluster();
    for (unproven, moves) in [(&[1, 2][..], false), (&[1], true)] {
        let mut evidence = seen(&cluster, 1, &[1, 2]);
        for n in unproven {
            let fact = fact(&mut evidence, *n);
            (fact.state, fact.unproven) = (Unknown, true);
        }
        assert_eq!(cluster.action_for(ADDRESS, &evidence).is_some(), moves);
    }
}

#[test]
fn an_address_stays_where_it_works() {
    proves("address.no-failback");
    let mut cluster = moved(Cause::Failover);
    let evidence = seen(cluster.after(LONG_MS), 2, &[1]);
    proves_it(&mut cluster, &evidence);
    assert_eq!(cluster.plan(&evidence).actions, []);
    let key = Some(cluster.state.policy.routes[0].key());
    let home =
        Action::SetRoute { route: route(ADDRESS), before: Some(eni(2)), path: tunnel(1), after: eni(1), key };
    assert!(cluster.intends(home.clone(), Cause::Failback, &evidence).is_err());
    cluster.told(Operation::Pin { route: route(ADDRESS), path: tunnel(1), reason: String::new() });
    assert_eq!(cluster.does(&evidence)[0].action, home);
    let alone = cluster.asked(Operation::Pin { route: route(1), path: tunnel(2), reason: String::new() });
    assert!(format!("{alone:?}").contains("moves with the address"), "{alone:?}");
}

#[test]
fn people_are_told_of_a_failover_although_both_paths_seem_well() {
    for (cause, after_ms, is_told) in [
        (Cause::Failover, 20_000, true),
        (Cause::Failover, LONG_MS, false),
        (Cause::Switchover, 20_000, false),
    ] {
        let mut cluster = moved(cause);
        let evidence = seen(cluster.after(after_ms), 2, &[1]);
        proves_it(&mut cluster, &evidence);
        let alarms = cluster.plan(&evidence).alarms;
        assert_eq!(alarms.iter().any(|alarm| alarm.code == Code::AddressMoved), is_told);
        assert_eq!(crate::problems::problems(&cluster.state, &alarms).len(), 1, "{alarms:#?}");
    }
}

#[test]
fn a_route_that_somebody_points_at_the_standby_is_repaired_at_once() {
    let mut cluster = cluster();
    let evidence = seen(&cluster, 1, &[2]).points_to(1, Some(eni(2)), 100);
    assert_eq!(cluster.does(&evidence)[0].cause, Cause::DriftRepair);
}

#[test]
fn an_address_that_no_gateway_has_goes_to_the_first_one() {
    let mut cluster = cluster();
    cluster.state.assignments.remove(&route(ADDRESS));
    let nowhere = seen(&cluster, 1, &[1, 2]).points_to(ADDRESS, Some(Target::nowhere()), LONG_MS);
    assert_eq!(cluster.does(&nowhere)[0].cause, Cause::Initial);
    assert_eq!(cluster.path_of(ADDRESS), tunnel(1));
}

#[test]
fn a_dead_gateway_is_stopped_while_its_routes_wait_for_an_address_that_only_a_read_has_confirmed() {
    let mut cluster = cluster();
    let id = begins_move(&mut cluster, Cause::Failover);
    cluster.ended(id, no_answer());
    let evidence = seen(cluster.after(100), 2, &[1, 2]).dead(1, LONG_MS);

    let actions = cluster.plan(&evidence).actions;
    let stop = actions.iter().find(|planned| planned.cause == Cause::Remediate).expect("a stop");
    assert_eq!(cluster.grants(stop, &evidence).err(), None);
}

proptest::proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_check_accepts_every_planned_move(mut random in random()) {
        let mut cluster = cluster();
        for _ in 0..20 {
            cluster.after(random.pick(&[100, 5_000, 40_000]));
            let (gateway, reason) = (gateway(random.pick(&[1, 2])), "patches".to_owned());
            match random.pick(&[0, 0, 0, 1, 2, 2]) {
                1 => cluster.told(Operation::Drain { gateway, reason }),
                2 => cluster.told(Operation::Undrain { gateway }),
                _ => {}
            }
            let evidence = random.evidence(&cluster.state.policy);
            let records = proofs(cluster.plan(&evidence));
            if !records.is_empty() {
                cluster.applies(Command::Records { stamp: cluster.stamp(), records });
            }
            let before = cluster.clone();
            for planned in before.plan(&evidence).actions {
                let granted = before.clone().grants(&planned, &evidence);
                proptest::prop_assert!(granted.is_ok(), "{granted:?}: {planned:#?}");
                // After an earlier action of the same plan, this one may be outdated.
                if let Ok(id) = cluster.grants(&planned, &evidence) {
                    cluster.ended(id, random.outcome());
                }
            }
        }
    }
}

/// What both gateways tell strongSwan, if they have just read the address on this gateway, and see their tunnels so.
fn orders(
    keepers: &mut [Keeper; 2],
    cluster: &Cluster,
    read: Option<u64>,
    tunnels: [Tunnel; 2],
) -> [Option<Order>; 2] {
    let (state, read) = (&cluster.state, read.map(|on| seen(cluster, on, &[])));
    let (address, read) = (&state.policy.routes[0], read.as_ref().map(|it| &it.routes[&route(ADDRESS)]));
    [0, 1].map(|i| {
        let inputs = KeeperInputs { state, address, path: &state.policy.paths[i], read, tunnel: tunnels[i] };
        keepers[i].decide(&inputs, MonoMs(state.log_now().0))
    })
}

const OPEN: Option<Order> = Some(Order::Open);
const RENEW: Option<Order> = Some(Order::Renew);
const CLOSE: Option<Order> = Some(Order::Close);

#[test]
fn the_tunnel_changes_sides_with_the_outcome_of_the_call() {
    proves("address.tunnel-follows");
    for (outcome, then) in
        [(Outcome::Done, [CLOSE, RENEW]), (failed(), [OPEN, CLOSE]), (no_answer(), [OPEN, RENEW])]
    {
        let (mut cluster, keepers) = (cluster(), &mut Default::default());
        let id = begins_move(&mut cluster, Cause::Switchover);
        assert_eq!(orders(keepers, &cluster, Some(1), [Works, Fails]), [OPEN, CLOSE]);
        cluster.ended(id, outcome);
        // EC2 still shows the old state.
        assert_eq!(orders(keepers, &cluster, Some(1), [Works, Fails]), then);
        assert_eq!(orders(keepers, cluster.after(3_000), Some(2), [Fails, Fails]), [CLOSE, OPEN]);
    }
}

#[test]
fn calls_without_an_answer_use_up_no_negotiations() {
    let (mut cluster, keepers) = (cluster(), &mut Default::default());
    let id = begins_move(&mut cluster, Cause::Failover);
    let call = cluster.state.unsettled[&id].intent.action.clone();
    orders(keepers, &cluster, Some(1), [Fails, Fails]);
    cluster.ended(id, no_answer());
    assert_eq!(orders(keepers, &cluster, Some(1), [Fails, Fails])[1], RENEW);

    let first = MonoMs(cluster.state.log_now().0);
    for (after_ms, outcome, order) in [
        (1_000, no_answer(), Order::Open),
        (2_000, no_answer(), Order::RenewAfterDoubt(first)),
        (2_000, Outcome::Done, Order::RenewAfterDoubt(first.plus_ms(3_000))),
    ] {
        let evidence = seen(cluster.after(after_ms), 1, &[1, 2]);
        let id = cluster.intends(call.clone(), Cause::Reissue, &evidence).unwrap();
        cluster.ended(id, outcome);
        assert_eq!(orders(keepers, &cluster, Some(1), [Fails, Fails])[1], Some(order));
    }
}

#[test]
fn the_new_holder_does_not_wait_for_an_outcome_that_was_lost_with_its_leader() {
    let (mut cluster, keepers) = (cluster(), &mut Default::default());
    let id = begins_move(&mut cluster, Cause::Switchover);
    orders(keepers, &cluster, Some(1), [Works, Fails]);
    cluster.led_by(1);
    assert_eq!(orders(keepers, &cluster, Some(1), [Fails, Fails]), [OPEN, RENEW]);
    cluster.after(10_000).settles(vec![id]);
    assert!(cluster.state.unsettled.is_empty());
    assert_eq!(orders(keepers, &cluster, Some(2), [Fails, Works]), [CLOSE, OPEN], "that is no news");
}

#[test]
fn neither_an_old_log_nor_an_old_read_closes_a_tunnel_that_works() {
    let (mut cluster, keepers) = (cluster(), &mut Default::default());
    assert_eq!(orders(keepers, &cluster, None, [Unclear, Unclear]), [OPEN, None]);
    assert_eq!(orders(keepers, &cluster, None, [Fails, Works])[1], None);
    assert_eq!(orders(keepers, &cluster, Some(2), [Works, Fails])[0], OPEN);
    cluster.told(Operation::SetMode(Mode::Observe));
    assert_eq!(orders(keepers, &cluster, Some(1), [Fails, Fails]), [None, None]);
}

#[test]
fn an_old_read_does_not_close_the_tunnel_of_the_new_holder_even_after_a_restart() {
    let (mut cluster, keepers) = (cluster(), &mut Default::default());
    let id = begins_move(&mut cluster, Cause::Switchover);
    orders(keepers, &cluster, Some(1), [Works, Fails]);
    cluster.ended(id, Outcome::Done);
    orders(keepers, &cluster, Some(1), [Works, Fails]);
    assert_eq!(orders(keepers, cluster.after(15_000), Some(1), [Fails, Fails]), [CLOSE, OPEN]);
    assert_eq!(orders(&mut Default::default(), &cluster, Some(1), [Fails, Fails]), [CLOSE, OPEN]);
    // Now the read is no longer taken for an old one: somebody has moved the address by hand.
    assert_eq!(orders(keepers, cluster.after(SHOWN_LATE_MS), Some(1), [Fails, Fails]), [OPEN, CLOSE]);
}
