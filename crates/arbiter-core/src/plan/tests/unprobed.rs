//! What decides a trial without a probe of the route: the counters of the tunnels, and the pings of another gateway.

use super::trials::{acts, answered, drain, probed, result};
use crate::command::{Cause, Operation, TrialResult};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, a_route, eni, policy_with, route, set, tunnel};
use crate::health::Code;
use crate::line::{LineQuality, Passage};
use crate::planted::{Bug, plant};
use crate::policy::Policy;
use crate::rules::proves;

pub(super) const SILENT: Passage = Passage {
    sent: 0,
    received: 0,
    sends_steadily: false,
    receives_steadily: false,
    is_one_way: false,
    withdrawn_ms: None,
};
pub(super) const BUSY: Passage =
    Passage { sent: 500, received: 500, sends_steadily: true, receives_steadily: true, ..SILENT };
const UNSTEADY: Passage = Passage { sent: 500, received: 500, ..SILENT };

/// Routes 1 and 3 prefer the first tunnel.
pub(super) fn unprobed() -> Policy {
    policy_with(|policy| policy.routes.push(a_route(3, &[1, 2])))
}

/// The counters of both tunnels show this.
pub(super) fn counted(cluster: &Cluster, passages: [Passage; 2]) -> Evidence {
    let mut evidence = answered(cluster);
    for (n, passage) in (1..).zip(passages) {
        evidence.node(n).passages.insert(tunnel(n), passage);
    }
    evidence
}

/// The first gateway pings through the second one.
pub(super) fn pinged(cluster: &Cluster, is_answered: bool) -> Evidence {
    let mut evidence = counted(cluster, [SILENT; 2]);
    evidence.node(1).forwarded.insert(tunnel(2), is_answered);
    evidence
}

#[test]
fn the_counters_verify_traffic_that_arrives_and_condemn_none_that_may_have_ended() {
    proves("trial.newer-evidence");
    let both = Passage { sent: 1_000, ..BUSY };
    for (before, after, expected, why) in [
        ([BUSY, SILENT], [SILENT, BUSY], TrialResult::Verified, "the idle tunnel has taken over"),
        ([UNSTEADY, SILENT], [SILENT, UNSTEADY], TrialResult::Verified, "it had no traffic of its own"),
        ([UNSTEADY, BUSY], [SILENT, both], TrialResult::Unverified, "its own traffic may have grown"),
        ([BUSY, BUSY], [SILENT, both], TrialResult::Verified, "the busy one has"),
        ([BUSY, BUSY], [SILENT, BUSY], TrialResult::Unverified, "it may only have its own traffic"),
        ([UNSTEADY, SILENT], [SILENT, SILENT], TrialResult::Unverified, "a burst has ended"),
        ([SILENT, SILENT], [SILENT, SILENT], TrialResult::Unverified, "there was no traffic"),
        ([BUSY, SILENT], [BUSY, SILENT], TrialResult::Unverified, "it belongs to a route that stays"),
        (
            [BUSY, SILENT],
            [Passage { received: 500, ..SILENT }, Passage { sent: 500, ..SILENT }],
            TrialResult::Unverified,
            "the router can't be told, and answers through the old tunnel",
        ),
    ] {
        // One of two routes may have lost its traffic.
        for (policy, expected) in [(policy_with(|_| ()), expected), (unprobed(), TrialResult::Unverified)] {
            let mut cluster = Cluster::formed(&policy);
            cluster.told(drain());
            cluster.does(&counted(&cluster, before));
            assert_eq!(acts(cluster.after(5_000), |it| counted(it, after)), [], "{why}");
            assert_eq!(result(&cluster, 1), Some(expected), "{why}");
        }
    }
}

#[test]
fn traffic_is_steady_also_if_its_answers_take_the_other_tunnel() {
    let sends = Passage { sent: 500, sends_steadily: true, ..SILENT };
    let receives = Passage { received: 500, receives_steadily: true, ..SILENT };
    for (before, after, expected, why) in [
        ([sends, receives], [SILENT, receives], TrialResult::RolledBack, "no packet enters the new tunnel"),
        ([sends, receives], [SILENT, sends], TrialResult::RolledBack, "the answers have stopped"),
        ([sends, receives], [SILENT, BUSY], TrialResult::Verified, "both directions take the new tunnel"),
        ([sends, SILENT], [SILENT, sends], TrialResult::Unverified, "it never had answers"),
    ] {
        let mut cluster = Cluster::formed(&policy_with(|_| ()));
        cluster.told(drain());
        cluster.does(&counted(&cluster, before));

        acts(cluster.after(5_000), |it| counted(it, after));
        assert_eq!(result(&cluster, 1), Some(expected), "{why}");
    }
}

#[test]
fn a_route_that_moves_alone_returns_if_its_share_of_the_old_tunnel_arrives_nowhere() {
    for (stays, arrives, expected) in [
        (250, SILENT, TrialResult::RolledBack),
        (400, SILENT, TrialResult::Unverified),
        (250, Passage { sent: 250, ..BUSY }, TrialResult::Verified),
    ] {
        let mut cluster = Cluster::formed(&unprobed());
        cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
        cluster.does(&counted(&cluster, [BUSY, SILENT]));

        acts(cluster.after(5_000), |it| counted(it, [Passage { sent: stays, ..BUSY }, arrives]));
        assert_eq!(result(&cluster, 1), Some(expected), "{stays} of 500 stay");
    }
}

#[test]
fn it_also_returns_if_the_node_of_the_old_tunnel_can_no_longer_say_what_stays() {
    let mut cluster = Cluster::formed(&unprobed());
    cluster.told(Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() });
    cluster.does(&counted(&cluster, [BUSY, SILENT]));

    acts(cluster.after(3_000), |it| counted(it, [BUSY, SILENT]).silent(1, 2_500));
    assert_eq!(result(&cluster, 1), Some(TrialResult::RolledBack));
}

#[test]
fn a_path_that_has_failed_is_condemned_again_without_steady_traffic() {
    let mut cluster = Cluster::formed(&policy_with(|_| ()));
    for before in [BUSY, UNSTEADY] {
        cluster.after(20_000).told(drain());
        cluster.does(&counted(&cluster, [before, SILENT]));

        assert_eq!(acts(cluster.after(3_000), |it| counted(it, [SILENT; 2])), [Cause::TakenBack]);
        assert_eq!(result(&cluster, 1), Some(TrialResult::RolledBack));
    }

    cluster.after(20_000).told(drain());
    cluster.does(&counted(&cluster, [Passage { sent: 2, received: 2, ..SILENT }, SILENT]));
    acts(cluster.after(5_000), |it| counted(it, [SILENT; 2]));
    assert_eq!(result(&cluster, 1), Some(TrialResult::Unverified), "so few packets may not show there");
}

#[test]
fn the_counters_stand_in_for_a_silent_probe_only_if_its_route_moves_alone() {
    let pin = Operation::Pin { route: route(1), path: tunnel(2), reason: String::new() };
    for (operation, expected) in [(pin, TrialResult::Unverified), (drain(), TrialResult::RolledBack)] {
        let mut cluster = Cluster::formed(&probed());
        cluster.told(operation);
        cluster.does(&counted(&cluster, [BUSY, SILENT]));

        acts(cluster.after(3_000), |it| counted(it, [SILENT, BUSY]).silent(3, 3_000));
        assert_eq!(result(&cluster, 1), Some(expected));
    }
}

#[test]
fn no_route_goes_to_a_gateway_that_forwards_no_pings_until_it_does() {
    proves("trial.fails-before-move");
    let mut untold = Cluster::formed(&unprobed());
    assert_eq!(acts(untold.after(LONG_MS), |it| pinged(it, false)), [], "the answers would stay there");

    let mut policy = unprobed();
    super::add_session(&mut policy, 2);
    let mut cluster = Cluster::formed(&policy);
    assert_eq!(acts(cluster.after(LONG_MS), |it| pinged(it, false)), [Cause::Rescue], "its own route leaves");
    cluster.told(drain());
    assert_eq!(acts(cluster.after(LONG_MS), |it| pinged(it, false)), []);

    let evidence = pinged(&cluster, false);
    assert!(cluster.plan(&evidence).alarms(Code::PathAvoided));
    assert!(cluster.clone().intends(set(1, Some(eni(1)), 2), Cause::Drain, &evidence).is_err());
    assert_eq!(cluster.action_for(1, &evidence.tunnel_down(1, 500)), Some((tunnel(2), Cause::Failover)));

    let mut unheard = cluster.clone();
    assert_eq!(acts(&mut unheard, answered), [], "nothing shows a repair");
    unheard.told(drain());
    assert_eq!(acts(&mut unheard, answered), [Cause::Drain; 3]);
    assert_eq!(acts(&mut cluster, |it| pinged(it, true)), [Cause::Drain; 3]);
}

#[test]
fn lost_pings_say_nothing_if_traffic_passes_or_the_tunnel_explains_them() {
    let changes: [fn(Evidence) -> Evidence; 4] = [
        |it| it.measures(2, 2, LineQuality { loss_permille: 15, ..LineQuality::default() }),
        |it| it.tunnel(2, Verdict::Up, 4_999),
        |it| it.silent(1, 2_000),
        |mut it| {
            it.node(2).passages.insert(tunnel(2), BUSY);
            it
        },
    ];
    for change in changes {
        let mut cluster = Cluster::formed(&unprobed());
        assert_eq!(acts(cluster.after(LONG_MS), |it| change(pinged(it, false))), []);
        assert!(cluster.state.not_forwarded.is_empty());
    }
}

#[test]
fn a_trial_waits_for_the_counters_of_a_gateway_that_has_just_booted() {
    let mut cluster = Cluster::formed(&unprobed());
    cluster.told(drain());
    let mut before = counted(&cluster, [BUSY, SILENT]);
    before.node(2).passages.clear();
    cluster.does(&before);
    assert_eq!((acts(cluster.after(5_000), answered), result(&cluster, 1)), (vec![], None));

    assert_eq!(acts(&mut cluster, |it| counted(it, [SILENT; 2])), [Cause::TakenBack; 2]);
    cluster.state.distrusted.clear();
    assert!(cluster.state.distrusts_any(&[tunnel(1), tunnel(2)]), "no detour begins before the next trial");
    cluster.after(10_000).told(drain());
    assert!(!cluster.state.distrusts_any(&[tunnel(1), tunnel(2)]), "an old rollback holds nothing back");
}

#[test]
fn one_rollback_counts_once_also_if_a_person_asks_again_before_its_last_route() {
    let mut cluster = Cluster::formed(&unprobed());
    cluster.told(drain());
    cluster.does(&counted(&cluster, [BUSY, SILENT]));

    let silent = counted(cluster.after(2_000), [SILENT; 2]);
    for back in cluster.plan(&silent).actions {
        cluster.grants(&back, &silent).unwrap();
        cluster.after(100).told(drain());
    }
    assert_eq!(
        ([1, 3].map(|n| cluster.path_of(n)), cluster.state.distrusted[&tunnel(2)].times),
        ([1, 1].map(tunnel), 1)
    );
}

#[test]
fn only_the_rule_for_a_silent_target_takes_such_a_move_back() {
    for (bug, causes) in [(None, vec![Cause::TakenBack; 2]), (Some(Bug::SilentTargetKept), vec![])] {
        plant(bug);
        let mut cluster = Cluster::formed(&unprobed());
        cluster.told(drain());
        cluster.does(&counted(&cluster, [BUSY, SILENT]));
        assert_eq!(acts(cluster.after(3_000), |it| counted(it, [SILENT; 2]).silent(2, 3_000)), causes);
    }
}

#[test]
fn the_traffic_of_a_target_that_had_not_counted_yet_verifies_nothing_if_it_has_routes() {
    let alone = policy_with(|policy| policy.routes.retain(|it| it.id == route(1)));
    for (policy, expected) in [(alone, TrialResult::Verified), (policy_with(|_| ()), TrialResult::Unverified)]
    {
        let mut cluster = Cluster::formed(&policy);
        cluster.after(LONG_MS).told(drain());
        let mut before = counted(&cluster, [BUSY, SILENT]);
        before.node(2).passages.clear();
        cluster.does(&before);

        acts(cluster.after(5_000), |it| counted(it, [SILENT, BUSY]));
        assert_eq!(result(&cluster, 1), Some(expected));
    }
}

#[test]
fn silence_takes_back_the_first_move_of_a_drill_but_not_its_return() {
    for policy in [unprobed(), probed()] {
        // Node 3 sends the probe of the route.
        let silence =
            |cluster: &Cluster, node| counted(cluster, [SILENT; 2]).silent(node, 3_000).silent(3, 3_000);
        let mut cluster = Cluster::formed(&policy);
        cluster.told(Operation::Drill { route: route(1) });
        cluster.does(&counted(&cluster, [BUSY, SILENT]));
        assert_eq!(acts(cluster.clone().after(3_000), |cluster| silence(cluster, 2)), [Cause::TakenBack]);

        acts(cluster.after(5_000), |cluster| counted(cluster, [SILENT, BUSY]));
        cluster.state.drill.as_mut().unwrap().ahead.pop_front();
        assert_eq!(acts(&mut cluster, |cluster| counted(cluster, [SILENT, BUSY])), [Cause::Switchover]);
        assert_eq!(acts(cluster.after(3_000), |cluster| silence(cluster, 1)), []);
    }
}

#[test]
fn a_route_leaves_a_gateway_that_forwards_no_pings_if_its_answers_never_took_that_way() {
    proves("trial.fails-before-move");
    let mut untold = Cluster::formed(&unprobed());
    let causes = acts(untold.after(LONG_MS), |cluster| {
        let mut evidence = pinged(cluster, false);
        evidence.node(2).passages.insert(tunnel(2), Passage { is_one_way: true, ..SILENT });
        evidence
    });
    assert_eq!(causes, [Cause::Rescue]);
}
