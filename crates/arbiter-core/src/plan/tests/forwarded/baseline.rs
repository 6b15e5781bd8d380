//! What has passed before is expected again.

use super::*;
use crate::flow::Flow;
use crate::state::ClusterState;

#[test]
fn a_new_instance_is_held_to_what_the_other_gateway_forwards() {
    let mut network = Network::steady();
    let drops = |hop: &Hop| hop.gateway == 2 && hop.stage == Stage::Forwarded;
    *network.sender(2) = Sender::new(NodeId(2));
    assert_eq!(network.run(SHOWN_MS, drops), [Cause::Failover]);

    network.cluster.told(drain());
    assert_eq!(network.run(STEADY_MS, drops), []);
}

#[test]
fn a_standby_is_held_to_what_has_passed_another_path_before_all_restarts() {
    proves("forwarded.baseline");
    let loses_syns = |hop: &Hop| hop.gateway == 2 && FAULTS[6].1(hop) && hop.packet == Packet::Syn;
    let mut network = Network { is_first_tunnel_cut: true, ..Network::steady() };
    assert_eq!(network.run(2 * SHOWN_MS, loses_syns), [Cause::Failover; 2]);

    network.senders = [1, 2].map(|node| Sender::new(NodeId(node)));
    network.run(SHOWN_MS, loses_syns);

    let seen = || evidence(&network.cluster, &network.senders, network.now);
    for evidence in [seen().tunnel_down(1, STEADY_MS), seen().dead(1, STEADY_MS)] {
        let plan = network.cluster.plan(&evidence);
        let fails = |number| plan.assessment(&route(number), &tunnel(2)).unwrap().fault().is_some();
        assert_eq!([1, 2, 3].map(fails), [true, false, false]);
    }
}

#[test]
fn a_restart_of_its_node_does_not_make_a_route_without_replies_flow() {
    let mut network = Network::steady();
    *network.sender(1) = Sender::new(NodeId(1));

    for ms in (0..SHOWN_MS).step_by(TICK_MS as usize) {
        network.measure(&FAULTS[6].1);
        let seen = evidence(&network.cluster, &network.senders, network.now).tunnel(1, Verdict::Up, ms);
        let flows = network.flows(&seen);

        assert!(flows[&route(1)].flow == Flow::Stopped || flows[&route(1)].is_blind, "after {ms} ms");
        assert!(flows[&route(3)].flow == Flow::Flows || ms < 2_000, "after {ms} ms");
    }
}

#[test]
fn a_gateway_that_has_begun_to_report_results_gets_time_for_the_others() {
    let network = Network::steady();
    for (results, up_ms, is_pending) in
        [(0, 9_999, true), (0, 10_000, false), (4, 19_999, true), (4, 20_000, false)]
    {
        let mut seen = network.seen(&network.cluster).tunnel(2, Verdict::Up, up_ms);
        seen.node(2).forwarded_probes.measured.truncate(results);

        let plan = network.cluster.plan(&seen);
        assert_eq!(plan.paths[&tunnel(2)].assessed.is_pending(), is_pending, "{results} after {up_ms} ms");
    }
}

#[test]
fn an_outage_ends_when_the_path_comes_up_if_the_first_probes_pass() {
    let mut network = Network::steady();
    let mut watch = Watch::default();
    let mut look = |network: &Network, tunnel_state, for_ms| {
        let evidence = &network.seen(&network.cluster).tunnel(1, tunnel_state, for_ms);
        let (state, paths) = (&network.cluster.state, &network.cluster.plan(evidence).paths);
        let inputs = FlowInputs { state, evidence, paths, reports: &[], leads: true };
        watch.look(&inputs, network.now)[&route(1)].clone()
    };
    assert_eq!(look(&network, Verdict::Down, SHOWN_MS).flow, Flow::Stopped);
    *network.sender(1) = Sender::new(NodeId(1));

    let first_turn_ms = 2_000;
    let mut looks = (0..SHOWN_MS).step_by(TICK_MS as usize).map(|up_ms| {
        if up_ms < first_turn_ms {
            network.now = network.now.plus_ms(TICK_MS);
        } else {
            network.measure(&|_| false);
        }
        (up_ms, look(&network, Verdict::Up, up_ms))
    });
    let (up_ms, traffic) = looks.find(|(_, traffic)| !traffic.is_blind).unwrap();

    assert!(up_ms >= first_turn_ms, "the probes took {up_ms} ms");
    assert_eq!((traffic.flow, traffic.for_ms), (Flow::Flows, up_ms));
}

#[test]
fn probes_that_are_turned_off_and_on_again_expect_nothing() {
    proves("forwarded.baseline");
    let drops_syns = FAULTS[1].1;
    let mut network = Network::steady();
    network.run(SHOWN_MS, drops_syns);
    assert!(network.alarms(Code::PathAvoided));

    let settings = Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes.take();
    network.run(TICK_MS, drops_syns);
    assert!(network.cluster.state.baseline.is_empty());

    Arc::make_mut(&mut network.cluster.state.policy).forwarded_probes = settings;
    network.run(STEADY_MS, drops_syns);
    assert!(!network.alarms(Code::PathAvoided));
}

#[test]
fn the_baseline_is_written_once_and_survives_a_snapshot() {
    let mut network = Network::steady();
    let before = network.cluster.state.clone();
    assert!(!before.baseline.is_empty());

    network.run(STEADY_MS, |_| false);
    let plan = network.cluster.plan(&evidence(&network.cluster, &network.senders, network.now));
    assert_eq!(plan.trials.results, []);

    let stored: ClusterState = serde_json::from_str(&serde_json::to_string(&before).unwrap()).unwrap();
    assert_eq!(stored.baseline, network.cluster.state.baseline);
}
