//! What people are told about the future, and that it does not promise what something prevents.

use super::{away, reference};
use crate::command::{Mode, Operation};
use crate::evidence::Evidence;
use crate::evidence::Verdict::Up;
use crate::fixture::{Cluster, gateway, route, tunnel};
use crate::health::{Alarm, Code};
use crate::plan::{Act, Lack, Plan, by_hand, next};
use crate::policy::Path;
use crate::rules::proves;

/// Texts that promise something.
const PROMISES: [&str; 5] = [
    "it is stopped and started after",
    "the route moves to",
    "returns automatically",
    "started automatically",
    "wait:",
];

/// Everything that a plan says about the future.
fn said(cluster: &Cluster, plan: &Plan) -> Vec<String> {
    let why = plan.routes.values().flat_map(|view| view.why.clone());
    let alarms = plan.alarms.iter().map(Alarm::to_string);
    why.chain(alarms).chain([1, 2].into_iter().filter_map(|n| next_of(cluster, plan, n))).collect()
}

fn next_of(cluster: &Cluster, plan: &Plan, n: u64) -> Option<String> {
    let evidence = Evidence::healthy(&cluster.state.policy);
    next(&cluster.situation(&evidence), plan, cluster.state.policy.route(&route(n)).unwrap())
}

/// The reference cluster, which can't act for one of the reasons.
fn held() -> Vec<(&'static str, Cluster)> {
    let with = |lack| {
        let mut cluster = Cluster::reference();
        cluster.lack = lack;
        cluster
    };
    let told = |operation| {
        let mut cluster = Cluster::reference();
        cluster.told(operation);
        cluster
    };
    vec![
        ("there is no majority", with(Lack::Majority { working: 1, voters: 3 })),
        ("the cluster has no leader", with(Lack::Majority { working: 2, voters: 3 })),
        ("no node reaches EC2", with(Lack::Provider)),
        ("EC2 denies every node a call that moves routes", with(Lack::Moves)),
        ("the cluster is in observe mode", told(Operation::SetMode(Mode::Observe))),
        ("the cluster is paused", told(Operation::Pause { reason: "new routers".into(), for_ms: None })),
    ]
}

#[test]
fn nothing_is_promised_that_something_prevents() {
    proves("explain.no-false-promise");
    for (why, cluster) in held() {
        let healthy = Evidence::healthy(&cluster.state.policy);
        // Gateway 2 is silent, and nobody knows whether it still forwards: the route would move after a minute.
        let unsure =
            healthy.clone().silent(2, 5_000).says(1, "gateway-2", crate::evidence::Verdict::Unknown, 5_000);
        let unsure = unsure.never_heard(3);
        for evidence in [healthy.clone().tunnel_down(1, 500), unsure, healthy.clone().dead(1, 5_000)] {
            let plan = cluster.plan(&evidence);
            let said = said(&cluster, &plan);
            assert!(said.iter().any(|text| text.contains(why)), "{why}: {said:#?}");
            // A missing right to move routes does not prevent the restart of a gateway.
            let restarts = cluster.lack == Lack::Moves;
            let is_promise = |text: &&String| {
                PROMISES.iter().any(|promise| text.contains(promise))
                    && !(restarts && text.contains("strongswan"))
            };
            assert_eq!(said.iter().find(is_promise), None, "{why}");
        }
    }
}

#[test]
fn next_says_when_a_route_moves() {
    let (mut cluster, healthy) = reference();
    let says = |cluster: &Cluster, evidence: &Evidence, n| {
        let plan = cluster.plan(evidence);
        next(&cluster.situation(evidence), &plan, cluster.state.policy.route(&route(n)).unwrap())
            .unwrap_or_default()
    };
    assert_eq!(says(&cluster, &healthy, 1), "");
    assert_eq!(says(&cluster, &healthy.clone().tunnel_down(1, 500), 1), "it moves to tunnel-2 now");
    let nowhere = healthy.clone().tunnel_down(1, 500).tunnel_down(2, 500);
    assert_eq!(says(&cluster, &nowhere, 1), "it stays on tunnel-1 until one of its paths is Up");
    let (gone, evidence) = away();
    assert_eq!(says(&gone, &evidence, 1), "it returns to tunnel-1 when that has been Up for 30.0s");
    let back = evidence.tunnel(1, Up, 20_000);
    assert_eq!(says(&gone, &back, 1), "it returns to tunnel-1 in 10.0s, if that stays Up");
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
    cluster.does(&healthy);
    let moved = healthy.points_at(1, 2);
    assert!(says(&cluster, &moved, 1).starts_with("it stays on tunnel-2: an operator moved it"));
}

#[test]
fn a_command_brings_traffic_back_only_where_the_cluster_can_not() {
    let to = |cluster: &Cluster, evidence: &Evidence| -> Option<Path> {
        let plan = cluster.plan(evidence);
        by_hand(&cluster.situation(evidence), &plan, cluster.state.policy.route(&route(1)).unwrap()).cloned()
    };
    let (cluster, healthy) = reference();
    let down = healthy.clone().tunnel_down(1, 500);
    assert_eq!(to(&cluster, &down), None, "the cluster moves it itself");
    for (why, cluster) in held() {
        let expected = (why != "the cluster is paused").then(|| tunnel(2));
        assert_eq!(to(&cluster, &down).map(|path| path.id), expected, "{why}");
        assert_eq!(to(&cluster, &healthy), None, "{why}, and traffic flows");

        let moved_by_others = healthy.clone().points_at(1, 2).silent(2, 10_000);
        assert_eq!(to(&cluster, &moved_by_others), None, "{why}, and nothing speaks against where it is");
        assert_eq!(to(&cluster, &down.clone().tunnel_down(2, 500)), None, "{why}, and no path works");
    }
}

#[test]
fn a_gateway_that_is_not_restarted_says_why_in_its_remedy() {
    let (mut cluster, healthy) = reference();
    let down = |cluster: &Cluster| {
        let alarms = cluster.plan(&healthy.clone().dead(1, 5_000)).alarms;
        alarms.into_iter().find(|alarm| alarm.code == Code::GatewayDown).unwrap().remedy().into_owned()
    };
    cluster.told(Operation::Drain { gateway: gateway(1), reason: "new kernel".into() });
    assert!(down(&cluster).starts_with("it is not restarted now"), "{}", down(&cluster));
    cluster.lack = Lack::Restarts;
    let evidence = healthy.clone();
    assert!(cluster.situation(&evidence).blocker(Act::Start).is_some());
    assert!(cluster.situation(&evidence).blocker(Act::Move).is_none());
}

fn by_hand_without_majority(evidence: &Evidence, number: u64) -> Option<crate::ids::PathId> {
    let mut cluster = Cluster::reference();
    cluster.lack = Lack::Majority { working: 1, voters: 3 };
    let route = cluster.state.policy.route(&route(number)).unwrap();
    by_hand(&cluster.situation(evidence), &cluster.plan(evidence), route).map(|path| path.id.clone())
}

#[test]
fn without_a_majority_the_last_nodes_own_probes_decide_on_the_command() {
    let alone = reference().1.silent(3, 600_000);
    let dead = alone.clone().dead(1, 6_000);
    assert_eq!(by_hand_without_majority(&dead, 1), Some(tunnel(2)), "although EC2 calls it running");
    assert_eq!(by_hand_without_majority(&dead, 2), None);

    let answers = alone.silent(1, 600_000);
    assert_eq!(by_hand_without_majority(&answers, 1), Some(tunnel(2)), "nothing shows that its tunnel works");
    assert_eq!(by_hand_without_majority(&answers.tunnel_down(2, 6_000), 2), Some(tunnel(1)));
}

#[test]
fn a_route_that_cannot_leave_a_drained_gateway_is_not_where_it_belongs() {
    let mut cluster = Cluster::reference();
    cluster.told(super::trials::drain());

    let plan = cluster.plan(&Evidence::healthy(&cluster.state.policy).tunnel_down(2, 60_000));
    assert_eq!(plan.routes[&route(1)].desired, Some(tunnel(1)));
    assert!(next_of(&cluster, &plan, 1).is_some());
}
