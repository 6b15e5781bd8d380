//! Routes whose gateway forwards, while its node is silent.

use super::*;
use crate::plan::tests::trials::answered;

#[test]
fn a_route_stays_with_a_silent_node_only_while_a_living_host_answers_through_it() {
    let away = Some((tunnel(2), Cause::UnknownGrace));
    for (preferred, is_dead, expected) in
        [(None, false, None), (Some(2), false, away.clone()), (None, true, away)]
    {
        let mut network = Network { preferred, has_firewalls: false, ..Network::steady() };
        network.run(2 * STEADY_MS, |hop| is_dead && hop.is_for_host && hop.stage == Stage::Returned);

        let silent = evidence(&network.cluster, &network.senders, network.now).silent(1, 2 * STEADY_MS);
        assert_eq!(network.cluster.action_for(1, &silent), expected, "{preferred:?}, {is_dead}");
    }
}

/// The site answers routes 1 and 3 through the first gateway, whose node has long been silent.
fn with_silent_home(network: Network) -> Network {
    Network { silent_node: Some((1, 2 * STEADY_MS)), ..network }
}

fn stays_at_home(hop: &Hop) -> bool {
    hop.gateway == 2 && hop.route != 2 && hop.is_for_host && hop.stage == Stage::Returned
}

#[test]
fn a_dead_host_moves_such_a_route_only_after_unknown_grace_and_until_it_returns() {
    proves("forwarded.undoes-unknown-grace");
    let mut network = with_silent_home(Network::steady());
    let is_dead = |hop: &Hop| hop.is_for_host && hop.stage == Stage::Returned;

    assert_eq!(network.run(STEADY_MS - SHOWN_MS, is_dead), []);
    assert_eq!(network.run(2 * STEADY_MS, is_dead), [Cause::UnknownGrace; 2]);
    assert_eq!(network.run(SHOWN_MS, stays_at_home), [Cause::TakenBack; 2]);
    assert_eq!(network.run(STEADY_MS, stays_at_home), []);
}

#[test]
fn a_move_that_was_in_vain_does_not_delay_the_one_in_the_next_silence() {
    let mut network = with_silent_home(Network::with(speak_bgp));
    assert_eq!(network.run(2 * SHOWN_MS, stays_at_home).last(), Some(&Cause::TakenBack));

    let mut cluster = network.cluster;
    let policy = Arc::make_mut(&mut cluster.state.policy);
    policy.forwarded_probes = None;
    policy.timing.unknown_grace_ms = 2_000;
    assert!(cluster.state.is_held_down(&tunnel(2), cluster.state.log_at(cluster.elapsed_ms)));

    let after_silence = |for_ms| cluster.action_for(1, &answered(&cluster).silent(1, for_ms));
    assert_eq!(after_silence(2 * STEADY_MS), None);
    assert_eq!(after_silence(5_000), Some((tunnel(2), Cause::UnknownGrace)));
}

#[test]
fn only_a_route_that_loses_everything_fails_over_to_a_silent_node() {
    for (drops, expected) in [(FAULTS[0].1, vec![Cause::Failover]), (FAULTS[2].1, Vec::new())] {
        let mut network = Network { silent_node: Some((2, 2 * STEADY_MS)), ..Network::steady() };
        assert_eq!(
            network.run(3 * STEADY_MS, |hop| hop.gateway == 1 && hop.route == 1 && drops(hop)),
            expected
        );
    }
}

#[test]
fn with_bgp_it_tries_a_broken_standby_once_and_goes_there_when_the_site_does() {
    let mut network = with_silent_home(Network::with(speak_bgp));
    let there_and_back = [[Cause::UnknownGrace; 2], [Cause::TakenBack; 2]].concat();
    assert_eq!(network.run(2 * SHOWN_MS, stays_at_home), there_and_back);
    assert_eq!(network.run(5 * STEADY_MS, stays_at_home), []);

    network.preferred = Some(2);
    assert_eq!(network.run(SHOWN_MS, |_| false), [Cause::UnknownGrace; 2]);
}

#[test]
fn what_has_passed_a_silent_node_is_still_expected_of_the_standby() {
    let mut network = with_silent_home(Network::with(speak_bgp));
    let loses_syns = |hop: &Hop| stays_at_home(hop) && hop.route == 1 && hop.packet == Packet::Syn;

    let causes = network.run(STEADY_MS, loses_syns);
    assert_eq!(causes, [Cause::UnknownGrace, Cause::UnknownGrace, Cause::TakenBack]);
    assert_eq!([1, 3].map(|route| network.cluster.path_of(route)), [tunnel(1), tunnel(2)]);
}

#[test]
fn a_route_that_is_answered_away_from_a_silent_node_stays_while_its_host_comes_and_goes() {
    let mut network = with_silent_home(Network { preferred: Some(2), ..Network::steady() });
    assert_eq!(network.run(SHOWN_MS, |_| false), [Cause::UnknownGrace; 2]);
    for ticks in 0..20 {
        let for_ms = SHOWN_MS + ticks * TICK_MS;
        assert_eq!(network.run(for_ms, |hop| hop.is_for_host && hop.stage == Stage::Returned), []);
        assert_eq!(network.run(for_ms, |_| false), []);
    }
}

#[test]
fn nor_does_it_leave_in_the_moment_in_which_that_node_returns() {
    let network = Network::steady();
    for (heard_for_ms, expected) in [(10, None), (SHOWN_MS, Some((tunnel(2), Cause::UnknownGrace)))] {
        let mut seen = evidence(&network.cluster, &network.senders, network.now);
        let returned = seen.node(1);
        returned.heard_for_ms = heard_for_ms;
        returned.forwarded_probes = Facts::default();
        for probe in returned.probes.values_mut() {
            probe.state = Verdict::Unknown;
            probe.not_up_ms = Some(2 * STEADY_MS);
        }
        assert_eq!(network.cluster.action_for(1, &seen), expected);
    }
}

#[test]
fn a_route_leaves_a_silent_node_as_soon_as_the_site_does() {
    proves("choose.unknown-grace");
    let mut network = Network::steady();
    network.silent_node = Some((1, SHOWN_MS));
    assert_eq!(network.run(SHOWN_MS, stays_at_home), []);

    network.preferred = Some(2);
    assert_eq!(network.run(3_000, |_| false), [Cause::UnknownGrace; 2]);
}
