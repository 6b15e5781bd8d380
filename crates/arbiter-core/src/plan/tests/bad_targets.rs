//! Every trigger of a planned move against every kind of bad target, with a route and with an address. Each case is also run with a leader
//! that dies half-way. No client takes part: a trigger only writes to the log.

use super::trials::{TRIGGERS, Trigger, acts, answered, lost_for, moved, probed};
use super::unprobed::{busy, pinged, unanswered, unprobed};
use crate::evidence::{Ending, Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, line, policy_with, probe, route, share_address, tunnel};
use crate::policy::{Policy, Subject};
use crate::rules::proves;

type Observe = fn(&Cluster) -> Evidence;

struct Target {
    name: &'static str,
    policy: fn() -> Policy,
    /// What the nodes see before the move, and after it.
    before: Observe,
    after: Observe,
    /// The move is rolled back this long after its arrival.
    costs_ms: u64,
    /// The triggers that it does not apply to.
    without: &'static [&'static str],
}

/// An address has no failback, and its standby has no line to compare.
const NOT_FOR_ADDRESSES: &[&str] = &["degraded link", "failback"];

const TARGETS: [Target; 11] = [
    Target {
        name: "loses the route's probe",
        policy: probed,
        before: answered,
        after: |it| lost_for(2_000)(it),
        costs_ms: 2_000,
        without: &[],
    },
    Target {
        name: "can't be judged, because the sender of the route's probe falls silent",
        policy: probed,
        before: answered,
        after: |it| answered(it).silent(3, 2_000),
        costs_ms: 2_000,
        without: &[],
    },
    Target {
        name: "lets no packet into its tunnel",
        policy: unprobed,
        before: busy,
        after: |it| unanswered(it, false),
        costs_ms: 2_000,
        without: &[],
    },
    Target {
        name: "gets no answers",
        policy: unprobed,
        before: busy,
        after: |it| unanswered(it, true),
        costs_ms: 4_000,
        without: &[],
    },
    Target {
        name: "is not announced in the site",
        policy: || policy_with(|policy| super::add_session(policy, 1)),
        before: busy,
        after: |cluster| busy(cluster).loses_attempts(2, LONG_MS, true),
        costs_ms: 5_000,
        // The traffic flows, and no gateway is about to go.
        without: &["degraded link", "failback"],
    },
    Target {
        name: "ceases to forward the pings of the other gateway",
        policy: unprobed,
        before: |it| pinged(it, true),
        after: |it| pinged(it, false),
        costs_ms: 0,
        without: &[],
    },
    Target {
        name: "falls silent",
        policy: unprobed,
        before: busy,
        after: |it| answered(it).silent(2, 3_000),
        costs_ms: 0,
        without: &[],
    },
    Target {
        name: "goes Down",
        policy: unprobed,
        before: answered,
        after: |it| answered(it).tunnel_down(2, 500),
        costs_ms: 0,
        without: &[],
    },
    Target {
        name: "opens the tunnel of the address, and loses a route's probe",
        policy: with_address,
        before: |it| answered(it).tunnel_down(2, LONG_MS),
        after: |it| lost_for(LONG_MS)(it).tunnel_down(1, 2_000).tunnel(2, Verdict::Up, 2_000),
        costs_ms: 2_000,
        without: NOT_FOR_ADDRESSES,
    },
    Target {
        name: "opens the tunnel of the address, and lets no packet into it",
        policy: || policy_with(share_address),
        before: |it| busy(it).tunnel_down(2, LONG_MS),
        after: |it| unanswered(it, false).tunnel_down(1, 2_000).tunnel(2, Verdict::Up, 2_000),
        costs_ms: 2_000,
        without: NOT_FOR_ADDRESSES,
    },
    Target {
        name: "does not open the tunnel of the address",
        policy: with_address,
        before: |it| answered(it).tunnel_down(2, LONG_MS),
        after: |it| lost_for(LONG_MS)(it).tunnel_down(1, 2_000).tunnel_down(2, LONG_MS),
        costs_ms: 30_000,
        without: NOT_FOR_ADDRESSES,
    },
];

pub(super) fn with_address() -> Policy {
    let mut policy = policy_with(share_address);
    policy.probes.push(probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10"));
    policy
}

pub(super) fn place(cluster: &Cluster) -> crate::ids::PathId {
    cluster.state.assignments[&moved(cluster)].path.clone()
}

/// A cluster that has just made the move.
fn tried((name, trigger): (&str, Trigger), target: &Target) -> Cluster {
    let mut cluster = Cluster::formed(&(target.policy)());
    trigger(&mut cluster);
    let mut evidence = (target.before)(&cluster);
    if name == "degraded link" {
        evidence = evidence
            .measures(1, 1, line(&[(0, 600), (36, 10)]))
            .measures(2, 2, line(&[(0, 600)]))
            .with_follower();
    }
    cluster.does(&evidence);

    // The routes follow an address when its old tunnel has ended.
    if moved(&cluster) != route(1) {
        cluster.does(&answered(&cluster).tunnel_down(1, 500));
    }
    cluster
}

#[test]
fn each_planned_move_onto_each_bad_target_is_rolled_back_once() {
    proves("trial.rolls-back");
    let cases = TARGETS.iter().flat_map(|target| TRIGGERS.map(|trigger| (target, trigger)));
    let cases = cases.filter(|(target, (name, _))| !target.without.contains(name));

    for ((target, trigger), leader_dies) in cases.flat_map(|case| [(case, false), (case, true)]) {
        let case = format!("{}, and the target {}; the leader dies: {leader_dies}", trigger.0, target.name);
        let mut cluster = tried(trigger, target);
        assert_eq!([place(&cluster), cluster.path_of(1)], [tunnel(2), tunnel(2)], "{case}");
        if leader_dies {
            cluster.led_by(2);
        }

        if target.costs_ms > 0 {
            let mut early = cluster.clone();
            acts(early.after(1_999), target.after);
            assert_eq!(place(&early), tunnel(2), "{case}: too early");
        }
        acts(cluster.after(target.costs_ms), target.after);
        assert_eq!(place(&cluster), tunnel(1), "{case}");

        let stays_down = target.name == "goes Down";
        acts(cluster.after(20_000), if stays_down { target.after } else { target.before });
        assert_eq!([place(&cluster), cluster.path_of(1)], [tunnel(1), tunnel(1)], "{case}: it is repeated");
        assert_eq!(cluster.state.is_distrusted(&cluster.state.policy.paths[1]), !stays_down, "{case}");
    }
}

/// A host that shuts down can't take anything back. So its route leaves for any target that looks well, and returns when the host has.
#[test]
fn a_shutdown_onto_each_bad_target_ends_with_the_return_of_the_host() {
    let for_routes = TARGETS.iter().filter(|target| target.without != NOT_FOR_ADDRESSES);
    for (target, leader_dies) in for_routes.flat_map(|target| [(target, false), (target, true)]) {
        let case = format!("the target {}; the leader dies: {leader_dies}", target.name);
        let mut cluster = Cluster::formed(&(target.policy)());
        acts(&mut cluster, |it| (target.before)(it).ends(1, Ending::Host));
        assert_eq!(place(&cluster), tunnel(2), "{case}");
        if leader_dies {
            cluster.led_by(2);
        }

        acts(cluster.after(LONG_MS), target.after);
        assert_eq!(place(&cluster), tunnel(1), "{case}");
    }
}
