//! What the recordings in `tests/releases` don't have.

use crate::command::{Applied, Command, Operation, Record, Refusal};
use crate::evidence::{Evidence, InstanceState};
use crate::fixture::{Cluster, instance, policy, policy_with_direct_connect, route, tunnel};
use crate::ids::PolicyVersion;
use crate::policy::Target;
use crate::rules::proves;
use crate::state::{HoldDown, Reason};

const LONG_MS: u64 = 600_000;

fn by_rules(version: u32) -> Cluster {
    let mut cluster = Cluster::formed(&policy());
    cluster.state.rules_version = version;
    cluster
}

#[test]
fn under_the_first_rules_an_acknowledged_start_ends_the_series() {
    let tries_by = |version| {
        let mut cluster = by_rules(version);
        let dead = Evidence::healthy(&policy()).dead(1, LONG_MS);
        cluster.does(&dead);

        let dead = dead.points_at(1, 2);
        cluster.does(&dead);
        cluster.does(&dead.instance(1, InstanceState::Stopped, 9));
        cluster.state.instances[&instance(1)].start_tries
    };
    assert_eq!([tries_by(1), tries_by(2)], [0, 1]);
}

#[test]
fn the_first_rules_refuse_a_target_that_they_do_not_know() {
    proves("policy.judged-once");
    let mut to_nat = policy_with_direct_connect();
    to_nat.paths[2].target = Target::of_id("nat-1");
    let apply = || Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(to_nat.clone()) };

    let error = format!("{} needs later rules", to_nat.paths[2].id);
    assert_eq!(by_rules(1).asked(apply()), Applied::Refused(Refusal::InvalidPolicy(vec![error])));
    assert_eq!(by_rules(2).asked(apply()), Applied::Accepted);
}

#[test]
fn the_outages_of_a_route_become_those_of_its_first_path() {
    let mut cluster = by_rules(8);
    cluster.does(&Evidence::healthy(&policy()).tunnel_down(1, 500));
    assert!(cluster.state.hold_downs.is_empty());

    cluster.raises_rules();
    let hold = &cluster.state.hold_downs[&tunnel(1)];
    assert_eq!((hold.reason, hold.failures), (Reason::Outage, 1));
}

#[test]
fn lost_pings_are_recorded_until_the_rules_are_raised() {
    let mut cluster = by_rules(8);
    let records = vec![Record::Forwarding { path: tunnel(2), forwards: Some(false) }];
    cluster.apply(Command::Records { stamp: cluster.stamp(), records });
    assert_eq!(cluster.state.not_forwarded, [tunnel(2)].into());

    cluster.raises_rules();
    assert!(cluster.state.not_forwarded.is_empty());
}

#[test]
fn a_failed_move_in_a_snapshot_becomes_a_hold_down() {
    let mut cluster = by_rules(7);
    let target = policy().paths[1].target.clone();
    let failed = HoldDown::new(Reason::BlackHole, 1, target, cluster.state.log_now());
    cluster.state.assignments.get_mut(&route(1)).unwrap().tries.failed = Some(failed.clone());

    cluster.raises_rules();
    assert_eq!(cluster.state.assignments[&route(1)].tries.failed, None);
    assert_eq!(cluster.state.black_hole(&tunnel(2)), Some(&failed));
}
