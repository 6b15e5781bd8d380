//! Replaced instances, nodes that are about to go, and drills.

use crate::command::{Applied, Cause, Command, DrillStep, HostFact, Notice, Operation, Record};
use crate::evidence::{Evidence, ScheduledEvent};
use crate::fixture::{
    Cluster, LONG_MS, eni, gateway, instance, policy, policy_with, policy_with_direct_connect, route, tunnel,
};
use crate::ids::{Incarnation, NodeId};
use crate::notice::{self, BEFORE_EVENT_MS};
use crate::rules::proves;
use crate::state::Event;
use crate::time::UnixMs;

fn records(cluster: &mut Cluster, record: Record) -> bool {
    cluster.apply(Command::Records { stamp: cluster.stamp(), records: vec![record] }) == Applied::Accepted
}

fn finds(cluster: &mut Cluster, n: u64, fact: HostFact) -> bool {
    records(cluster, Record::Host { node: NodeId(n), disk: Incarnation(100 + n), fact })
}

fn runs_on(n: u64) -> HostFact {
    HostFact::RunsOn { instance: instance(n), interface: eni(n).to_string() }
}

fn replaces(cluster: &mut Cluster, n: u64) -> bool {
    let command =
        Command::InstanceReplaced { node: NodeId(n), disk: Incarnation(100 + n), instance: instance(n + 4) };
    cluster.apply(command) == Applied::Accepted
}

fn permission(n: u64, owner: &str, for_ms: u64) -> Operation {
    Operation::MayGo {
        node: NodeId(n),
        reason: "patches".into(),
        for_ms,
        new_disk: false,
        owner: owner.into(),
        is_down: false,
    }
}

fn back(n: u64, owner: &str, force: bool) -> Operation {
    Operation::Back { node: NodeId(n), owner: owner.into(), force }
}

fn may_go(cluster: &mut Cluster, n: u64) -> bool {
    cluster.asked(permission(n, "", 60_000)) == Applied::Accepted
}

fn announces(cluster: &mut Cluster, n: u64, notice: Notice) {
    assert!(records(cluster, Record::Notice { node: NodeId(n), notice: Some(notice) }));
}

fn ends_step(cluster: &mut Cluster, failure: Option<&str>) {
    let began = cluster.state.running_drill().expect("it runs").step_began;
    let step = Record::DrillStep(DrillStep { began, made: None, failure: failure.map(Into::into) });
    assert!(records(cluster, step.clone()) && !records(cluster, step));
}

#[test]
fn disks_of_terminated_instances_are_replaced_one_at_a_time_and_once() {
    proves("replace.one-at-a-time");
    let mut cluster = Cluster::reference();
    for n in [1, 2] {
        assert!(!replaces(&mut cluster, n), "its instance is not known");
        assert!(finds(&mut cluster, n, runs_on(n)) && !replaces(&mut cluster, n));
        assert!(
            finds(&mut cluster, n, HostFact::Terminated(instance(n))) && !finds(&mut cluster, n, runs_on(n))
        );
    }
    let mut off = cluster.clone();
    off.changes(policy_with(|it| it.replacements.admit = false));
    assert!(!replaces(&mut off, 1));

    assert!(may_go(&mut cluster, 1) && replaces(&mut cluster, 1) && !replaces(&mut cluster, 2));
    assert_eq!((cluster.state.recorded_disk(NodeId(1)), &cluster.state.overrides.leave), (None, &None));
    cluster.applies(Command::Admit { node: NodeId(1), incarnation: Incarnation(7) });
    assert!(!replaces(&mut cluster, 1) && replaces(&mut cluster, 2));
}

#[test]
fn one_node_at_a_time_may_go_and_is_not_restarted_meanwhile() {
    proves("leave.one-at-a-time");
    let (mut cluster, healthy) = (Cluster::reference(), Evidence::healthy(&policy()));
    assert!(may_go(&mut cluster, 1) && may_go(&mut cluster, 1) && !may_go(&mut cluster, 3));
    let restart = Operation::RestartGateway { gateway: gateway(2), reason: "r".into(), force: true };
    assert_ne!(cluster.asked(restart), Applied::Accepted);
    assert_eq!(cluster.does(&healthy)[0].cause, Cause::Drain);
    let dead = healthy.points_at(1, 2).dead(1, LONG_MS);
    cluster.told(back(3, "", false));
    assert_eq!(cluster.after(59_999).plan(&dead).actions, []);
    assert!(matches!(cluster.after(1).last_event(), Event::LeaveExpired { .. }));
    assert_eq!(cluster.only_action(&dead).cause, Cause::Remediate);
}

#[test]
fn a_notice_takes_routes_only_to_a_path_that_works() {
    proves("leave.notice-drains");
    let (mut cluster, healthy) = (Cluster::reference(), Evidence::healthy(&policy()));
    announces(&mut cluster, 1, Notice::Spot);
    assert_eq!(cluster.action_for(1, &healthy), Some((tunnel(2), Cause::Drain)));
    assert_eq!(cluster.action_for(1, &healthy.tunnel_down(2, 500)), None);
    announces(&mut cluster, 2, Notice::AutoScaling);
    assert!(!may_go(&mut cluster, 2) && !may_go(&mut cluster, 3), "a Spot Instance does not wait");
}

#[test]
fn two_lifecycle_hooks_do_not_wait_for_each_other() {
    let mut cluster = Cluster::reference();
    [1, 2].into_iter().for_each(|n| announces(&mut cluster, n, Notice::AutoScaling));
    assert!(!may_go(&mut cluster, 3) && may_go(&mut cluster, 2) && !may_go(&mut cluster, 1));
    assert_eq!(cluster.action_for(2, &Evidence::healthy(&policy())), Some((tunnel(1), Cause::Drain)));
}

#[test]
fn an_event_counts_shortly_before_its_date_and_silence_ends_no_notice() {
    let (mut cluster, mut evidence) = (Cluster::reference(), Evidence::healthy(&policy()));
    let not_before = Some(UnixMs(BEFORE_EVENT_MS + 1));
    evidence.host(1).event = Some(ScheduledEvent { code: "instance-stop".into(), not_before });
    let news = |cluster: &Cluster, evidence: &Evidence, ms| {
        notice::news(&cluster.state, evidence, |_| None, UnixMs(ms))
    };
    assert_eq!(news(&cluster, &evidence, 0), []);
    assert_eq!(
        news(&cluster, &evidence, 1),
        [Record::Notice { node: NodeId(1), notice: Some(Notice::ScheduledEvent) }]
    );
    announces(&mut cluster, 2, Notice::Spot);
    assert_eq!(news(&cluster, &evidence.clone().silent(2, LONG_MS), 0), []);
    assert_eq!(news(&cluster, &evidence, 0), [Record::Notice { node: NodeId(2), notice: None }]);
}

#[test]
fn a_failed_drill_returns_under_another_leader_and_keeps_an_earlier_switchover() {
    proves("drill.puts-back");
    let mut cluster = Cluster::formed(&policy_with_direct_connect());
    let on = |n| Evidence::healthy(&policy_with_direct_connect()).points_at(1, n);
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: "tests".into() });
    cluster.does(&on(1));
    let before = cluster.state.overrides.clone();
    cluster.told(Operation::Drill { route: route(1) });
    assert!(!may_go(&mut cluster, 3));
    cluster.does(&on(2));
    assert_eq!(cluster.path_of(1), tunnel(1));
    ends_step(&mut cluster, Some("no traffic"));
    cluster.led_by(2);
    cluster.does(&on(1));
    ends_step(&mut cluster, None);
    assert_eq!(
        cluster.last_event(),
        Event::DrillEnded { route: route(1), failure: Some("no traffic".into()) }
    );
    assert_eq!((cluster.path_of(1), &cluster.state.overrides), (tunnel(2), &before));
    assert!(cluster.state.proved.keys().eq([&tunnel(2)]));
}

#[test]
fn a_drill_gives_way_to_a_failover_and_to_an_operator() {
    let (mut cluster, healthy) = (Cluster::reference(), Evidence::healthy(&policy()));
    cluster.told(Operation::Drill { route: route(1) });
    cluster.does(&healthy);
    let mut overruled = cluster.clone();
    overruled.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
    assert_eq!(
        (overruled.state.running_drill(), overruled.state.switched(&route(1))),
        (None, Some(&tunnel(2)))
    );

    cluster.does(&healthy.clone().points_at(1, 2).tunnel_down(2, 500));
    assert_eq!((cluster.path_of(1), cluster.action_for(1, &healthy)), (tunnel(1), None));
    ends_step(&mut cluster, None);
    assert!(cluster.state.proved.is_empty(), "a result from before the failover does not count");
}

#[test]
fn a_permission_belongs_to_its_owner_for_a_day_at_most() {
    proves("leave.has-an-owner");
    let mut cluster = Cluster::reference();
    cluster.told(permission(1, "first", u64::MAX));
    for of_another in [permission(1, "second", 1), permission(1, "", 1), back(1, "second", false)] {
        assert!(matches!(cluster.asked(of_another), Applied::Refused(_)));
    }
    for ends_it in [back(1, "first", false), back(1, "second", true)] {
        let mut cluster = cluster.clone();
        cluster.told(ends_it);
        assert_eq!(cluster.state.overrides.leave, None);
    }
    assert!(cluster.after(86_399_999).state.overrides.leave.is_some());
    assert!(cluster.after(1).state.overrides.leave.is_none());

    cluster.state.rules_version = 7;
    cluster.told(permission(1, "", 1_000));
    cluster.raises_rules();
    cluster.told(back(1, "anybody", false));
}

#[test]
fn only_a_node_that_is_down_goes_before_one_that_waits_or_is_drained() {
    proves("leave.down-goes-first");
    let (mut waiting, mut drained) = (Cluster::reference(), Cluster::reference());
    announces(&mut waiting, 1, Notice::AutoScaling);
    drained.told(Operation::Drain { gateway: gateway(1), reason: "patches".into() });

    for cluster in [waiting, drained] {
        let silent = |ms| Evidence::healthy(&policy()).silent(3, ms);
        assert_ne!(cluster.would_answer(permission(3, "", 1), &silent(700)), Applied::Accepted);
        assert_eq!(cluster.would_answer(permission(3, "", 1), &silent(5_000)), Applied::Accepted);
    }
}

#[test]
fn an_operator_brings_routes_back_to_a_gateway_with_a_notice() {
    proves("leave.person-outranks-notice");
    let (mut cluster, healthy) = (Cluster::reference(), Evidence::healthy(&policy()));
    announces(&mut cluster, 1, Notice::ScheduledEvent);
    cluster.does(&healthy);
    let moved = healthy.points_at(1, 2);

    for command in [
        Operation::Pin { route: route(1), path: tunnel(1), reason: String::new() },
        Operation::Switchover { route: route(1), path: tunnel(1), reason: String::new() },
        Operation::Drain { gateway: gateway(2), reason: "it forwards nothing".into() },
        Operation::Undrain { gateway: gateway(1) },
    ] {
        let mut cluster = cluster.clone();
        cluster.told(command.clone());
        assert_eq!(cluster.action_for(1, &moved).map(|(to, _)| to), Some(tunnel(1)), "{command:?}");
        announces(&mut cluster, 1, Notice::Spot);
        assert!(cluster.state.is_drained(&gateway(1)), "another notice counts again");
    }

    cluster.told(Operation::Drain { gateway: gateway(1), reason: "patches".into() });
    cluster.told(Operation::Undrain { gateway: gateway(1) });
    assert_eq!(cluster.action_for(1, &moved), None, "the end of a drain says nothing about the notice");
}
