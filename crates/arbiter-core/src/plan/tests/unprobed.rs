//! What decides a trial without a probe of the route: the pings of another gateway, and the silence of a node.

use super::trials::{acts, answered, drain, probed};
use crate::command::{Cause, Operation};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, a_route, policy_with, route, tunnel};
use crate::health::Code;
use crate::line::LineQuality;
use crate::planted::{Bug, plant};
use crate::policy::Policy;
use crate::rules::proves;

/// Routes 1 and 3 prefer the first tunnel.
pub(super) fn unprobed() -> Policy {
    policy_with(|policy| policy.routes.push(a_route(3, &[1, 2])))
}

/// The first gateway has seen connections answered.
pub(super) fn busy(cluster: &Cluster) -> Evidence {
    answered(cluster).connects(1, 0)
}

/// The second one has not delivered their replies since.
pub(super) fn unanswered(cluster: &Cluster, was_forwarded: bool) -> Evidence {
    let moved_ms = cluster.state.log_now().since_ms(cluster.state.assignments[&route(1)].since);
    answered(cluster).connects(1, moved_ms).loses_attempts(2, moved_ms, was_forwarded)
}

/// The first gateway pings through the second one.
pub(super) fn pinged(cluster: &Cluster, is_answered: bool) -> Evidence {
    let mut evidence = answered(cluster);
    evidence.node(1).link_pings.insert(tunnel(2), is_answered);
    evidence
}

#[test]
fn no_route_goes_to_a_gateway_that_forwards_no_pings_until_it_does() {
    proves("trial.fails-before-move");
    let mut untold = Cluster::formed(&unprobed());
    assert_eq!(acts(untold.after(LONG_MS), |it| pinged(it, false)), [], "the answers would stay there");

    let mut policy = unprobed();
    super::add_session(&mut policy, 2);
    let mut cluster = Cluster::formed(&policy);
    assert_eq!(
        acts(cluster.after(LONG_MS), |it| pinged(it, false)),
        [Cause::Failover],
        "its own route leaves"
    );
    cluster.told(drain());
    assert_eq!(acts(cluster.after(LONG_MS), |it| pinged(it, false)), []);

    let evidence = pinged(&cluster, false);
    assert!(cluster.plan(&evidence).alarms(Code::PathAvoided));
    assert_eq!(cluster.action_for(1, &evidence.tunnel_down(1, 500)), Some((tunnel(2), Cause::Failover)));

    assert_eq!(acts(&mut cluster, |it| pinged(it, true)), [Cause::Drain; 3]);
}

#[test]
fn lost_pings_say_nothing_if_traffic_passes_or_the_tunnel_explains_them() {
    let changes: [fn(Evidence) -> Evidence; 4] = [
        |it| it.measures(2, 2, LineQuality { loss_permille: 15, ..LineQuality::default() }),
        |it| it.tunnel(2, Verdict::Up, 4_999),
        |it| it.silent(1, 2_000),
        |mut it| {
            it.node(2).used_paths.insert(tunnel(2));
            it
        },
    ];
    for change in changes {
        let mut cluster = Cluster::formed(&unprobed());
        assert_eq!(acts(cluster.after(LONG_MS), |it| change(pinged(it, false))), []);
        assert!(!cluster.plan(&change(pinged(&cluster, false))).alarms(Code::PathAvoided));
    }
}

#[test]
fn no_detour_begins_between_a_rollback_and_the_next_trial() {
    let mut cluster = Cluster::formed(&unprobed());
    cluster.told(drain());
    cluster.does(&busy(&cluster));
    assert_eq!(acts(cluster.after(2_000), |cluster| unanswered(cluster, false)), [Cause::TakenBack; 2]);

    cluster.state.hold_downs.clear();
    assert!(cluster.state.distrusts_any(&[tunnel(1), tunnel(2)]));
    cluster.after(5_000).told(drain());
    assert!(!cluster.state.distrusts_any(&[tunnel(1), tunnel(2)]));
}

#[test]
fn one_rollback_counts_once_also_if_a_person_asks_again_before_its_last_route() {
    let mut cluster = Cluster::formed(&unprobed());
    cluster.told(drain());
    cluster.does(&busy(&cluster));

    let silent = unanswered(cluster.after(2_000), false);
    for back in cluster.plan(&silent).actions {
        cluster.grants(&back, &silent).unwrap();
        cluster.after(100).told(drain());
    }
    assert_eq!(
        ([1, 3].map(|n| cluster.path_of(n)), cluster.state.hold_downs[&tunnel(2)].failures),
        ([1, 1].map(tunnel), 1)
    );
}

#[test]
fn only_the_rule_for_a_silent_target_takes_such_a_move_back() {
    for (bug, causes) in [(None, vec![Cause::TakenBack; 2]), (Some(Bug::SilentTargetKept), vec![])] {
        plant(bug);
        let mut cluster = Cluster::formed(&unprobed());
        cluster.told(drain());
        cluster.does(&busy(&cluster));
        assert_eq!(acts(cluster.after(3_000), |it| answered(it).silent(2, 3_000)), causes);
    }
}

#[test]
fn silence_takes_back_the_first_move_of_a_drill_but_not_its_return() {
    for policy in [unprobed(), probed()] {
        // Node 3 sends the probe of the route.
        let silence = |cluster: &Cluster, node| answered(cluster).silent(node, 3_000).silent(3, 3_000);
        let mut cluster = Cluster::formed(&policy);
        cluster.told(Operation::Drill { route: route(1) });
        cluster.does(&busy(&cluster));
        assert_eq!(acts(cluster.clone().after(3_000), |cluster| silence(cluster, 2)), [Cause::TakenBack]);

        acts(cluster.after(5_000), answered);
        cluster.state.drill.as_mut().unwrap().ahead.pop_front();
        assert_eq!(acts(&mut cluster, answered), [Cause::Switchover]);
        assert_eq!(acts(cluster.after(3_000), |cluster| silence(cluster, 1)), []);
    }
}

#[test]
fn a_route_leaves_a_gateway_that_forwards_no_pings_if_it_also_drops_connections() {
    proves("trial.fails-before-move");
    let mut untold = Cluster::formed(&unprobed());
    let causes = acts(untold.after(LONG_MS), |cluster| {
        pinged(cluster, false).connects(1, 9_000).loses_attempts(2, 5_000, false)
    });
    assert_eq!(causes, [Cause::Failover]);
}
