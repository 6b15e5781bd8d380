//! Forwarded probes that end at the router, because the policy names no host of the site.

use super::{Hop, Network, SHOWN_MS, STEADY_MS, evidence, lose_connections};
use crate::command::{Cause, Operation, TrialResult};
use crate::connections::{Pair, Record, Sample};
use crate::evidence::Evidence;
use crate::fixture::{route, tunnel};
use crate::flow::{Flow, WayBack};
use crate::forwarded::{Packet, Sender, Stage, TICK_MS};
use crate::ids::{NodeId, PathId};
use crate::plan::tests::trials::{acts, drain, result};
use crate::policy::ForwardedProbes;
use crate::rules::proves;
use crate::verdict::route::SITE_FOLLOWS_MS;
use std::sync::Arc;

fn without_host() -> Network {
    let mut network = Network::steady();
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = Some(ForwardedProbes::default());
    assert_eq!(network.run(STEADY_MS, |_| false), []);
    network
}

fn cut_and_repair(network: &mut Network) {
    network.is_first_tunnel_cut = true;
    network.run(500, |_| false);
    assert_eq!(network.cluster.path_of(1), tunnel(2));
    network.is_first_tunnel_cut = false;
}

/// The users of the first route get no replies on the second tunnel.
fn without_replies(mut evidence: Evidence) -> Evidence {
    lose_connections(&mut evidence);
    evidence.node(2).connections = std::mem::take(&mut evidence.node(1).connections);
    evidence
}

fn action_without_replies(network: &Network) -> Option<(PathId, Cause)> {
    network.cluster.action_for(1, &without_replies(network.seen(&network.cluster)))
}

#[test]
fn a_route_returns_early_to_a_signalled_site_only_if_its_users_get_no_replies() {
    proves("choose.rejoins-replies");
    let mut network = Network { is_first_tunnel_cut: true, ..without_host() };
    assert_eq!(network.run(500, |_| false), [Cause::Failover; 2]);
    network.is_first_tunnel_cut = false;
    assert_eq!(network.run(2 * SHOWN_MS, |_| false), []);

    assert_eq!(action_without_replies(&network), Some((tunnel(1), Cause::Failback)));
}

#[test]
fn a_signalled_site_gets_its_time_to_follow() {
    let mut network = without_host();
    cut_and_repair(&mut network);

    assert_eq!(network.run(SITE_FOLLOWS_MS - 1_000, |_| false), []);
    assert_eq!(action_without_replies(&network), None);
}

#[test]
fn a_freeze_does_not_keep_a_route_from_a_site_that_ignores_the_signal() {
    proves("choose.rejoins-replies");
    let mut network = without_host();
    let mut was_frozen = false;

    for cut in 1..=5 {
        cut_and_repair(&mut network);
        network.run(2 * SHOWN_MS, |_| false);
        assert_eq!(action_without_replies(&network), Some((tunnel(1), Cause::Failback)), "cut {cut}");

        let mut cluster = network.cluster.clone();
        was_frozen = cluster.state.frozen_until(&route(1), cluster.state.log_now()).is_some();
        acts(&mut cluster, |cluster| without_replies(network.seen(cluster)));
        network.cluster = cluster;
        network.run(1_000, |_| false);
        assert_eq!(network.cluster.path_of(1), tunnel(1), "cut {cut}");
    }
    assert!(was_frozen);
}

#[test]
fn a_reply_from_the_router_verifies_no_move() {
    proves("trial.newer-evidence");
    let reason = String::new();
    let switchover = Operation::Switchover { route: route(1), path: tunnel(2), reason: reason.clone() };
    let pin = Operation::Pin { route: route(1), path: tunnel(2), reason };

    for operation in [drain(), switchover, pin] {
        let mut network = without_host();
        network.cluster.told(operation.clone());
        network.run(2 * SHOWN_MS, |_| false);

        assert_eq!(network.cluster.path_of(1), tunnel(2), "{operation:?}");
        assert_eq!(result(&network.cluster, 1), Some(TrialResult::Unverified), "{operation:?}");
        assert!(network.cluster.state.verified.is_empty(), "{operation:?}");
        let flows = network.flows(&network.seen(&network.cluster));
        assert_eq!(flows[&route(1)].way_back, WayBack::Unchecked, "{operation:?}");
    }
}

#[test]
fn replies_to_users_verify_their_own_route() {
    let mut network = without_host();
    let pair = Pair { client: [172, 16, 1, 10].into(), server: ([10, 10, 3, 1], 443).into() };
    let answered = Record { pair, attempted: Some(0), answered: Some(0), lost: None, was_forwarded: true };
    let sample = Sample { sees_all: true, records: vec![answered], masquerades_to: None };
    network.cluster.told(drain());

    for _ in 0..2 * SHOWN_MS / TICK_MS {
        network.measure(&|_| false);
        acts(&mut network.cluster, |cluster| {
            let mut seen = evidence(cluster, &network.senders, network.now);
            seen.node(2).connections = sample.clone();
            seen
        });
    }

    assert_eq!(result(&network.cluster, 1), Some(TrialResult::Verified));
    assert_eq!(result(&network.cluster, 3), Some(TrialResult::Unverified));
}

#[test]
fn a_router_that_has_never_answered_the_subnets_rolls_no_drain_back() {
    proves("forwarded.needs-a-difference");
    let mut network = Network::steady();
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = Some(ForwardedProbes::default());
    network.cluster.state.baseline = Arc::default();
    network.senders = [1, 2].map(|node| Sender::new(NodeId(node)));
    let ignores = |hop: &Hop| hop.stage == Stage::Returned;
    network.run(STEADY_MS, ignores);

    network.cluster.told(drain());
    assert_eq!(network.run(3 * SHOWN_MS, ignores), [Cause::Drain; 2]);
    assert_eq!(result(&network.cluster, 1), Some(TrialResult::Unverified));
}

#[test]
fn large_pings_that_both_routers_have_just_begun_to_drop_raise_no_doubt() {
    proves("forwarded.needs-a-difference");
    let mut network = without_host();
    network.run(SHOWN_MS, |hop| hop.packet == Packet::FullSize && hop.stage == Stage::Returned);

    let mut seen = network.seen(&network.cluster);
    for (node, age_ms) in [(1, 2_500), (2, 2_000)] {
        for result in &mut seen.node(node).forwarded_probes.measured {
            result.age_ms = age_ms;
            result.for_ms = 0;
        }
    }
    assert_eq!(network.flows(&seen)[&route(1)].flow, Flow::Flows);
}
