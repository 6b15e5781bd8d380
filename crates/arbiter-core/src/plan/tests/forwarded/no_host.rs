//! Forwarded probes that end at the router, because the policy names no host of the site.

use super::{Hop, Network, SHOWN_MS, STEADY_MS, evidence, lose_connections};
use crate::command::{Cause, Operation, TrialResult};
use crate::connections::{Pair, Record, Sample};
use crate::fixture::{route, tunnel};
use crate::flow::{Flow, WayBack};
use crate::forwarded::{Packet, Sender, Stage, TICK_MS};
use crate::ids::NodeId;
use crate::plan::tests::trials::{acts, drain, result};
use crate::policy::ForwardedProbes;
use crate::rules::proves;
use std::sync::Arc;

fn without_host() -> Network {
    let mut network = Network::steady();
    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = Some(ForwardedProbes::default());
    assert_eq!(network.run(STEADY_MS, |_| false), []);
    network
}

#[test]
fn a_route_returns_early_to_a_signalled_site_only_if_its_users_get_no_replies() {
    proves("choose.rejoins-replies");
    let mut network = Network { is_first_tunnel_cut: true, ..without_host() };
    assert_eq!(network.run(500, |_| false), [Cause::Failover; 2]);
    network.is_first_tunnel_cut = false;
    assert_eq!(network.run(2 * SHOWN_MS, |_| false), []);

    let mut failing = network.seen(&network.cluster);
    lose_connections(&mut failing);
    failing.node(2).connections = std::mem::take(&mut failing.node(1).connections);
    assert_eq!(network.cluster.action_for(1, &failing), Some((tunnel(1), Cause::Failback)));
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
