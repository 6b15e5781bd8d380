//! The users' connection attempts, from the trackers of both gateways to the moves that the log accepts.

use super::trials::{acts, answered, drain, result};
use super::unprobed::unprobed;
use crate::command::{Cause, Operation, TrialResult};
use crate::connections::{LastSeen, Lost, Pair, RECENT_MS, RETRANSMITTED_MS, Record, Segment, Step, Tracker};
use crate::destination::Destination;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, eni, line, route, set, tunnel};
use crate::forwarded::TICK_MS;
use crate::health::Code;
use crate::line::LineQuality;
use crate::plan::next;
use crate::policy::Policy;
use crate::rules::proves;
use crate::stored::LAST_RELEASED_RULES;
use crate::time::MonoMs;
use TrialResult::{RolledBack, Unverified, Verified};

/// Longer than any trial.
const WATCHED_MS: u64 = 24_000;

const WEEKEND_MS: u64 = 64 * 3_600_000;

/// A segment that is about to be seen.
struct Hop {
    gateway: usize,
    route: u8,
    server: u8,
    step: Step,
}

type Drops = fn(&Hop) -> bool;

const NOTHING: Drops = |_| false;

/// Each applies to one gateway, and breaks route 1.
const FAULTS: [(&str, Drops); 5] = [
    ("everything", |hop| hop.step == Step::Forwarded),
    ("one subnet", |hop| hop.step == Step::Forwarded && hop.route == 1),
    ("one service", |hop| hop.step == Step::Forwarded && hop.route == 1 && hop.server == 1),
    ("its replies", |hop| hop.step == Step::Answered && hop.route == 1 && hop.server == 1),
    ("no return route", |hop| hop.step == Step::Returned && hop.route == 1),
];

#[derive(Clone, Copy)]
enum Trouble {
    /// The node of the first gateway has long been silent.
    SilentHome,
    FullStandby,
    StandbyBackSince(MonoMs),
}

/// Routes 1 and 3 prefer the first tunnel. Each has a client that connects to all servers.
struct Office {
    cluster: Cluster,
    trackers: [Tracker; 2],
    now: MonoMs,
    every_ms: u64,
    servers: u8,
    /// The gateway through which the site always answers. Otherwise it follows the routes.
    preferred: Option<usize>,
    trouble: Option<Trouble>,
}

fn with_subnets() -> Policy {
    let mut policy = unprobed();
    for (route, third) in policy.routes.iter_mut().zip(1..) {
        route.subnets.extend(Destination::parse(&format!("172.16.{third}.0/24")));
    }
    policy
}

impl Office {
    fn new(policy: &Policy, every_ms: u64, servers: u8) -> Self {
        let cluster = Cluster::formed(policy);
        let mut office = Self {
            cluster,
            trackers: Default::default(),
            now: MonoMs(0),
            every_ms,
            servers,
            preferred: None,
            trouble: None,
        };
        assert_eq!(office.run(NOTHING), []);
        office
    }

    /// Returns the causes of all moves.
    fn run(&mut self, drops: impl Fn(&Hop) -> bool) -> Vec<Cause> {
        (0..WATCHED_MS / TICK_MS).flat_map(|_| self.tick(&drops)).collect()
    }

    fn tick(&mut self, drops: &impl Fn(&Hop) -> bool) -> Vec<Cause> {
        self.now = self.now.plus_ms(TICK_MS);
        self.cluster.after(TICK_MS);

        for (own, segments) in self.segments(drops).iter().enumerate() {
            let shared = self.trackers[1 - own].sample().answered_pairs().collect();
            self.trackers[own].note(segments, &shared, self.now);
        }
        acts(&mut self.cluster, |cluster| evidence(cluster, &self.trackers, self.now, self.trouble))
    }

    /// The results of routes 1 and 3.
    fn drained(&mut self, drops: impl Fn(&Hop) -> bool) -> [TrialResult; 2] {
        self.cluster.told(drain());
        self.run(drops);
        [1, 3].map(|route| result(&self.cluster, route).unwrap())
    }

    /// What each gateway sees now.
    fn segments(&self, drops: &impl Fn(&Hop) -> bool) -> [Vec<Segment>; 2] {
        let mut seen = [Vec::new(), Vec::new()];
        let attempts = (1..=3).flat_map(|route| (1..=self.servers).map(move |server| (route, server)));

        for ((route, server), sequence) in
            attempts.zip(0..).filter(|_| self.now.0.is_multiple_of(self.every_ms))
        {
            let pair =
                Pair { client: [172, 16, route, 10].into(), server: ([10, 10, 3, server], 443).into() };
            let used = if self.cluster.path_of(route.into()) == tunnel(1) { 1 } else { 2 };
            let steps = [
                (Step::Entered, used),
                (Step::Forwarded, used),
                (Step::Returned, self.preferred.unwrap_or(used)),
                (Step::Answered, self.preferred.unwrap_or(used)),
            ];

            let hops = steps.into_iter().map(|(step, gateway)| Hop { gateway, route, server, step });
            for hop in hops.take_while(|hop| !drops(hop)) {
                seen[hop.gateway - 1].push(Segment { pair, sequence, step: hop.step });
            }
        }
        seen
    }

    fn warns(&self) -> bool {
        self.cluster
            .plan(&evidence(&self.cluster, &self.trackers, self.now, self.trouble))
            .alarms(Code::NothingReturns)
    }
}

fn evidence(cluster: &Cluster, trackers: &[Tracker; 2], now: MonoMs, trouble: Option<Trouble>) -> Evidence {
    let mut evidence = answered(cluster);
    for (node, tracker) in (1..).zip(trackers) {
        evidence.node(node).connections = tracker.sample().ages_at(now);
    }

    match trouble {
        Some(Trouble::SilentHome) => evidence.silent(1, 5 * WATCHED_MS),
        Some(Trouble::FullStandby) => {
            evidence.measures(2, 2, LineQuality { full: true, ..line(&[(0, 600)]) })
        }
        Some(Trouble::StandbyBackSince(at)) => evidence.tunnel(2, Verdict::Up, now.since_ms(at)),
        None => evidence,
    }
}

#[test]
fn a_drain_onto_each_fault_is_rolled_back_for_all_its_routes() {
    proves("trial.rolls-back");
    for (name, drops) in FAULTS {
        for (policy, every_ms) in [(with_subnets(), 250), (with_subnets(), 2_000), (unprobed(), 2_000)] {
            let mut office = Office::new(&policy, every_ms, 3);
            assert_eq!(
                office.drained(|hop| hop.gateway == 2 && drops(hop)),
                [RolledBack; 2],
                "{name}, every {every_ms} ms"
            );
            assert_eq!(
                office.drained(NOTHING).map(|result| result == RolledBack),
                [false; 2],
                "{name} is repaired"
            );
        }
    }
}

#[test]
fn the_losses_of_one_trial_excuse_none_in_the_next() {
    let is_filtered: Drops = |hop| hop.gateway == 2 && FAULTS[2].1(hop);
    let is_paused: Drops = |hop| (hop.gateway, hop.route, hop.server) == (1, 1, 1);

    for in_between in [NOTHING, is_paused] {
        let mut office = Office::new(&with_subnets(), 4_000, 3);
        office.cluster.told(drain());
        assert!((0..WATCHED_MS / TICK_MS).any(|_| office.tick(&is_filtered).contains(&Cause::TakenBack)));

        office.cluster.told(drain());
        assert!(office.run(|hop| is_filtered(hop) || in_between(hop)).contains(&Cause::Drain));
        assert_eq!(result(&office.cluster, 1), Some(RolledBack));
    }
}

#[test]
fn one_lost_syn_is_no_failure_when_another_gateway_delivers_the_replies() {
    let is_dropped: Drops = |hop| hop.step == Step::Forwarded;
    let mut office = Office { preferred: Some(2), ..Office::new(&with_subnets(), 2_000, 3) };
    office.run(NOTHING);

    // Each time ends when one more SYN counts as lost.
    for (for_ms, expected) in [(office.every_ms + RETRANSMITTED_MS, false), (office.every_ms, true)] {
        for _ in 0..for_ms / TICK_MS {
            office.tick(&is_dropped);
        }
        assert_eq!(office.warns(), expected);
    }
}

#[test]
fn the_same_faults_without_a_move_only_warn() {
    for (name, drops) in FAULTS {
        let mut office = Office::new(&unprobed(), 2_000, 3);
        assert_eq!(office.run(|hop| hop.gateway == 1 && drops(hop)), [], "{name}");
        assert!(office.warns(), "{name}");

        office.run(NOTHING);
        assert!(!office.warns(), "{name}");
    }
}

#[test]
fn only_a_routes_own_connections_verify_it_and_their_end_is_no_failure() {
    proves("trial.newer-evidence");
    let has_ended: Drops = |hop| hop.route == 1;
    assert_eq!(Office::new(&with_subnets(), 2_000, 1).drained(NOTHING), [Verified; 2]);
    assert_eq!(Office::new(&with_subnets(), 250, 3).drained(has_ended), [Unverified, Verified]);
    assert_eq!(Office::new(&unprobed(), 250, 3).drained(has_ended), [Unverified; 2]);

    for (drops, expected) in [(NOTHING, Verified), (has_ended, Unverified)] {
        let mut office = Office::new(&unprobed(), 2_000, 1);
        office.cluster.told(Operation::Switchover {
            route: route(1),
            path: tunnel(2),
            reason: String::new(),
        });
        office.run(drops);
        assert_eq!(result(&office.cluster, 1), Some(expected));
    }
}

#[test]
fn dead_servers_end_a_move_only_if_nothing_else_answers_since() {
    let are_dead: Drops = |hop| hop.server <= 3 && hop.step == Step::Returned;
    assert_eq!(Office::new(&with_subnets(), 500, 4).drained(are_dead), [Verified; 2]);

    let mut office = Office::new(&with_subnets(), 500, 1);
    assert_eq!(office.drained(are_dead), [RolledBack; 2]);
    assert!(!office.warns());
    assert_eq!(office.drained(are_dead), [Unverified; 2], "it was dead before");
}

#[test]
fn replies_through_the_old_gateway_end_a_drain_only_if_its_router_was_told() {
    let mut told = with_subnets();
    super::add_session(&mut told, 1);

    for (policy, expected) in [(with_subnets(), Verified), (told, RolledBack)] {
        let mut office = Office { preferred: Some(1), ..Office::new(&policy, 2_000, 3) };
        assert_eq!(office.drained(NOTHING), [expected; 2]);
        assert!(!office.warns());
    }
}

#[test]
fn a_route_returns_to_a_silent_node_only_if_nothing_has_been_answered_since_it_left() {
    proves("forwarded.undoes-unknown-grace");
    let is_lost: Drops = |hop| hop.route != 2 && hop.step == Step::Returned;
    let left = [Cause::UnknownGrace; 2];

    for policy in [with_subnets(), unprobed()] {
        let mut office = Office { trouble: Some(Trouble::SilentHome), ..Office::new(&policy, 2_000, 1) };
        assert_eq!(office.run(is_lost), [left, [Cause::TakenBack; 2]].concat());
        assert_eq!(office.run(is_lost), []);

        let seen = evidence(&office.cluster, &office.trackers, office.now, office.trouble);
        let (situation, plan) = (office.cluster.situation(&seen), office.cluster.plan(&seen));
        let said = next(&situation, &plan, &policy.routes[0]).unwrap();
        assert!(said.starts_with("if tunnel-1 stays Unknown, it tries tunnel-2 again in 9m"), "{said}");
        let avoided = plan.alarms.iter().find(|alarm| alarm.code == Code::PathAvoided).unwrap();
        assert!(avoided.remedy.as_ref().unwrap().starts_with("start the node of tunnel-1"), "{avoided:?}");

        let mut office = Office { trouble: Some(Trouble::SilentHome), ..Office::new(&policy, 2_000, 2) };
        assert_eq!(office.run(|hop| is_lost(hop) && hop.server == 1), left);
        assert_eq!(office.run(is_lost), []);
    }
}

#[test]
fn it_also_returns_with_its_idle_neighbour_if_the_sites_own_connections_still_arrive_there() {
    let pair = Pair { client: [10, 10, 3, 1].into(), server: ([172, 16, 1, 10], 22).into() };
    let seen = |attempted, answered| Record { pair, attempted, answered, lost: None, was_forwarded: true };
    let before = seen(Some(5 * WATCHED_MS), Some(5 * WATCHED_MS));

    for (at_home, attempted, expected) in [
        (vec![before], None, vec![Cause::TakenBack; 2]),
        (vec![before], Some(0), Vec::new()),
        (Vec::new(), None, Vec::new()),
    ] {
        let mut office =
            Office { trouble: Some(Trouble::SilentHome), ..Office::new(&with_subnets(), 2_000, 0) };
        assert_eq!(office.run(NOTHING), [Cause::UnknownGrace; 2]);

        let causes = acts(&mut office.cluster, |cluster| {
            let mut evidence = answered(cluster).silent(1, 5 * WATCHED_MS);
            evidence.node(1).connections.records.clone_from(&at_home);
            evidence.node(2).connections.records = vec![seen(attempted, Some(0))];
            evidence
        });
        assert_eq!(causes, expected, "{at_home:?}, {attempted:?}");
    }
}

#[test]
fn without_forwarded_probes_a_reply_to_the_site_may_have_left_unseen() {
    let pair = Pair { client: [10, 10, 3, 1].into(), server: ([172, 16, 1, 10], 22).into() };
    let cluster = Office::new(&with_subnets(), 2_000, 0).cluster;

    for (seen, warns) in [(LastSeen::SynEntering, true), (LastSeen::ReplyEntering, false)] {
        let lost = Some(Lost::each_second(5_000, seen));
        let mut evidence = answered(&cluster);
        evidence.node(1).connections.records =
            vec![Record { pair, attempted: Some(0), answered: Some(6_000), lost, was_forwarded: true }];
        assert_eq!(cluster.plan(&evidence).alarms(Code::NothingReturns), warns, "{seen:?}");
    }
}

#[test]
fn a_full_line_excuses_silent_servers_but_no_move_after_which_nothing_is_answered() {
    let is_filtered: Drops = |hop| hop.gateway == 2 && hop.step == Step::Returned;
    let mut office = Office { trouble: Some(Trouble::FullStandby), ..Office::new(&with_subnets(), 500, 3) };
    assert_eq!(office.run(is_filtered), []);
    assert!(!office.warns());
    assert_eq!(office.drained(is_filtered), [RolledBack; 2]);
}

fn after_hours() -> Office {
    let mut office = Office::new(&with_subnets(), 1_000, 3);
    office.servers = 0;
    for _ in 0..=RECENT_MS / WATCHED_MS {
        office.run(NOTHING);
    }
    office
}

/// Its users are back now.
fn drained_while_idle() -> Office {
    let mut office = after_hours();
    assert_eq!(office.drained(NOTHING), [Unverified; 2]);

    office.servers = 3;
    office
}

#[test]
fn an_idle_route_is_judged_by_its_first_users() {
    proves("trial.first-users");
    for (name, drops) in [FAULTS[0], FAULTS[1], FAULTS[4]] {
        let mut office = drained_while_idle();
        let causes = office.run(|hop| hop.gateway == 2 && drops(hop));

        assert_eq!(causes.first(), Some(&Cause::TakenBack), "{name}");
        assert_eq!(office.cluster.path_of(1), tunnel(1), "{name}");
        assert_eq!(result(&office.cluster, 1), Some(RolledBack), "{name}");
    }
}

#[test]
fn after_its_first_replies_no_failure_rolls_a_route_back() {
    proves("trial.first-users");
    let mut office = drained_while_idle();
    assert_eq!(office.run(NOTHING), []);
    assert_eq!(office.run(FAULTS[4].1), []);
}

#[test]
fn nor_does_a_blip_renew_the_doubt() {
    proves("trial.first-users");
    let mut office = drained_while_idle();
    assert_eq!(office.run(NOTHING), []);

    office.trouble = Some(Trouble::StandbyBackSince(office.now));
    assert_eq!(office.run(FAULTS[4].1), []);
}

#[test]
fn the_first_users_may_come_after_a_weekend() {
    proves("trial.first-users");
    let mut office = drained_while_idle();
    office.now = office.now.plus_ms(WEEKEND_MS);
    office.cluster.after(WEEKEND_MS);

    let causes = office.run(|hop| hop.gateway == 2 && FAULTS[0].1(hop));
    assert_eq!(causes, [Cause::TakenBack; 2]);
}

#[test]
fn a_move_home_is_final() {
    proves("trial.first-users");
    let mut office = after_hours();
    for path in [tunnel(2), tunnel(1)] {
        office.cluster.told(Operation::Switchover { route: route(1), path, reason: String::new() });
        assert_eq!(office.run(NOTHING), [Cause::Switchover]);
    }

    office.servers = 3;
    assert_eq!(office.run(FAULTS[4].1), []);
}

#[test]
fn the_rules_of_the_last_release_refuse_a_rollback_after_the_trial() {
    let office = drained_while_idle();
    let seen = answered(&office.cluster).loses_attempts(2, 2_000, true);

    for (rules, is_accepted) in [(office.cluster.state.rules_version, true), (LAST_RELEASED_RULES, false)] {
        let mut cluster = office.cluster.clone();
        cluster.state.rules_version = rules;
        let back = set(1, Some(eni(2)), 1);
        assert_eq!(cluster.intends(back, Cause::TakenBack, &seen).is_ok(), is_accepted, "{rules}");
    }
}
