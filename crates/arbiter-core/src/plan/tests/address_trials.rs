//! The trials of an address: its connections, and its rescue.

use super::bad_targets::{place, with_address};
use super::trials::{acts, answered, drain, lost_for, moved, seen};
use super::unprobed::busy;
use crate::command::{Cause, Operation};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, line, policy_with, probe, route, share_address, tunnel};
use crate::health::Code;
use crate::policy::Subject;
use crate::rules::proves;
use crate::state::Event;
use crate::stored::LAST_RELEASED_RULES;

/// This tunnel has been open for so long, and the other one is closed.
fn open_on(evidence: Evidence, n: u64, for_ms: u64) -> Evidence {
    evidence.tunnel(n, Verdict::Up, for_ms).tunnel_down(3 - n, for_ms)
}

fn closed(evidence: Evidence) -> Evidence {
    evidence.tunnel_down(1, 500).tunnel_down(2, LONG_MS)
}

/// The probe of its route is lost, and it has just left the first gateway with its routes.
fn rescued() -> Cluster {
    let mut cluster = Cluster::formed(&with_address());
    cluster.told(Operation::Pin { route: moved(&cluster), path: tunnel(1), reason: String::new() });
    assert_eq!(acts(cluster.after(LONG_MS), |it| open_on(lost_for(4_999)(it), 1, LONG_MS)), []);

    let made = cluster.does(&open_on(lost_for(5_000)(&cluster), 1, LONG_MS));
    assert_eq!(made[0].cause, Cause::Rescue);
    acts(&mut cluster, |it| closed(lost_for(5_000)(it)));
    assert_eq!([place(&cluster), cluster.path_of(1)], [tunnel(2), tunnel(2)]);
    cluster
}

#[test]
fn connections_verify_an_address_only_after_its_tunnel_has_opened() {
    proves("trial.newer-evidence");
    let mut resumed = Cluster::formed(&policy_with(share_address));
    resumed.told(drain());
    resumed.does(&open_on(busy(&resumed), 1, LONG_MS));
    resumed.does(&closed(answered(&resumed)));

    let open = |for_ms| move |cluster: &Cluster| open_on(answered(cluster).connects(2, 0), 2, for_ms);
    assert_eq!(acts(resumed.after(6_000), open(2_999)), []);
    assert!(resumed.state.has_open_trial());

    assert_eq!(acts(resumed.after(1), open(3_000)), []);
    let kept = Event::MoveKept { route: moved(&resumed), path: tunnel(2), is_verified: true };
    assert_eq!(resumed.state.history.back().unwrap().event, kept);
}

#[test]
fn an_address_whose_traffic_stops_tries_its_standby_and_stays_there_in_spite_of_a_pin() {
    proves("trial.rescue");
    let mut cluster = rescued();
    let flows = |it: &Cluster| open_on(answered(it), 2, 3_000);
    assert_eq!(acts(cluster.after(3_000), flows), []);
    assert_eq!(acts(cluster.after(LONG_MS), flows), []);

    assert!(cluster.state.verified.contains(&tunnel(2)));
    assert!(cluster.plan(&flows(&cluster)).alarms(Code::AddressStays));
}

#[test]
fn a_dead_probed_host_or_a_broken_standby_costs_an_address_one_trial() {
    proves("trial.rescue");
    let host_is_dead: fn(&Cluster) -> Evidence = |it| open_on(lost_for(LONG_MS)(it), 2, 5_000);
    let stays_closed: fn(&Cluster) -> Evidence = |it| closed(lost_for(LONG_MS)(it));

    for (evidence, after_ms, is_broken) in [(host_is_dead, 5_000, false), (stays_closed, 30_000, true)] {
        let mut cluster = rescued();
        acts(cluster.after(after_ms), evidence);
        assert_eq!(place(&cluster), tunnel(1));

        let is_back = |it: &Cluster| open_on(lost_for(LONG_MS)(it), 1, 60_000);
        acts(cluster.after(1_000), is_back);
        assert_eq!(acts(cluster.after(600_000), is_back), []);
        let distrusted = [0, 1].map(|n| cluster.state.is_distrusted(&cluster.state.policy.paths[n]));
        assert_eq!(distrusted, [false, is_broken]);
    }
}

#[test]
fn an_address_stays_while_the_probe_of_one_of_its_routes_is_answered() {
    let mut policy = with_address();
    policy.probes.push(probe("second", Subject::Route(route(2)), &[3], "10.10.3.10"));
    let mut cluster = Cluster::formed(&policy);

    let one_is_lost = |it: &Cluster| seen(it, Verdict::Down, LONG_MS).says(3, "second", Verdict::Up, LONG_MS);
    assert_eq!(acts(cluster.after(LONG_MS), |it| open_on(one_is_lost(it), 1, LONG_MS)), []);
}

/// A drain has moved the address, and its tunnel is about to open.
fn drained() -> Cluster {
    let mut cluster = Cluster::formed(&policy_with(share_address));
    cluster.told(drain());
    cluster.does(&open_on(answered(&cluster), 1, LONG_MS));
    cluster.does(&closed(answered(&cluster)));
    cluster.after(3_000);
    cluster
}

/// The links of the old and the new gateway have lost so many of the last probes.
fn losing(cluster: &Cluster, [old, new]: [u64; 2]) -> Evidence {
    let link = |percent| line(&[(0, 600), (percent, 10)]);
    open_on(answered(cluster), 2, 3_000).measures(1, 1, link(old)).measures(2, 2, link(new))
}

#[test]
fn an_address_returns_from_a_degraded_link_unless_it_has_left_one() {
    proves("trial.rolls-back");
    for (losses, expected) in [([0, 36], tunnel(1)), ([36, 36], tunnel(2)), ([0, 0], tunnel(2))] {
        let mut cluster = drained();
        cluster.does(&losing(&cluster, losses));
        assert_eq!(place(&cluster), expected, "{losses:?}");
    }
}

#[test]
fn the_rules_of_the_last_release_keep_an_address_on_a_degraded_link() {
    let mut cluster = drained();
    let seen = losing(&cluster, [0, 36]);
    let back = cluster.only_action(&seen).action.clone();

    cluster.state.rules_version = LAST_RELEASED_RULES;
    assert!(cluster.intends(back, Cause::TakenBack, &seen).is_err());
}
