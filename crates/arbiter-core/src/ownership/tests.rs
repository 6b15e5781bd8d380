//! Clusters that share one table, each with its own log and its own reads.

use super::claim::{LISTED_MAX, format_tag, parse_tag};
use super::contest::CHALLENGE_EVERY_MS;
use super::{OwnerTags, Owners, WriteResult};
use crate::command::{Command, Mode, Operation};
use crate::fixture::{Cluster, a_route, policy_with};
use crate::health::Code;
use crate::ids::ClusterId;
use crate::policy::{Resource, Route};
use crate::rules::proves;
use crate::time::MonoMs;
use proptest::prelude::*;
use std::collections::BTreeSet;

const TABLE: &str = "rtb-00000001";

const READ_EVERY_MS: u64 = 10_000;

/// Two reads of each cluster.
const SETTLES_MS: u64 = 3 * READ_EVERY_MS;

/// The manual promises this.
const TAKES_OVER_MS: u64 = 180_000;

const HOUR_MS: u64 = 3_600_000;

struct Party {
    cluster: Cluster,
    owners: Owners,
    runs: bool,
    reads: bool,
    can_move: bool,
    may_write: bool,
    attempts: usize,
}

#[derive(Default)]
struct Table {
    tag: String,
    parties: Vec<Party>,
    now: MonoMs,
}

fn route_to(number: u64) -> Route {
    Route { resource: Resource::in_vpc(TABLE, format!("10.{number}.0.0/16")), ..a_route(number, &[1, 2]) }
}

impl Table {
    /// A cluster with these routes begins to act. Returns its place.
    fn add(&mut self, routes: impl IntoIterator<Item = u64>) -> usize {
        let policy = policy_with(|policy| policy.routes = routes.into_iter().map(route_to).collect());
        let mut cluster = Cluster::new(&policy);
        // The later cluster has the lower id, so only its generation lets it win.
        cluster.state.cluster_id = Some(ClusterId(format!("{:016x}{:016x}", 99 - self.parties.len(), 0)));
        self.add_cluster(cluster)
    }

    fn add_cluster(&mut self, cluster: Cluster) -> usize {
        let owners = Owners::default();
        self.parties.push(Party {
            cluster,
            owners,
            runs: true,
            reads: true,
            can_move: true,
            may_write: true,
            attempts: 0,
        });
        self.pass(SETTLES_MS);
        self.parties.len() - 1
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / READ_EVERY_MS {
            self.now = self.now.plus_ms(READ_EVERY_MS);
            for party in self.parties.iter_mut().filter(|party| party.runs) {
                party.step(&mut self.tag, self.now);
            }
        }
    }

    fn yielded_by(&self, party: usize) -> BTreeSet<String> {
        let Party { owners, cluster, .. } = &self.parties[party];
        owners.yielded(&cluster.state, self.now).into_keys().map(|route| route.0).collect()
    }

    fn yields(&self, party: usize) -> bool {
        !self.yielded_by(party).is_empty()
    }

    fn attempts(&self) -> usize {
        self.parties.iter().map(|party| party.attempts).sum()
    }
}

impl Party {
    fn step(&mut self, tag: &mut String, now: MonoMs) {
        if self.reads {
            self.owners.note_read(&shown(tag), &self.cluster.state, now);
        }

        let records = self.owners.duties(&self.cluster.state, |_| self.can_move, now).records;
        if !records.is_empty() {
            self.cluster.apply(Command::Records { stamp: self.cluster.stamp(), records });
        }

        for write in self.owners.duties(&self.cluster.state, |_| self.can_move, now).writes {
            assert!(write.value.len() <= 256, "{}", write.value);
            self.attempts += 1;
            let result = if self.may_write {
                *tag = write.value;
                WriteResult::Written
            } else {
                WriteResult::Refused("UnauthorizedOperation".to_owned())
            };
            self.owners.note_write(TABLE, result, now.plus_ms(150));
        }
    }
}

fn shown(tag: &str) -> OwnerTags {
    [(TABLE.to_owned(), tag.to_owned())].into()
}

/// Two clusters with the same route. The second one has acted later.
fn shared() -> Table {
    let mut table = Table::default();
    table.add([1]);
    table.add([1]);
    table
}

#[test]
fn the_tag_keeps_its_format() {
    let mut table = Table::default();
    table.add([1, 2]);
    table.add(1..=30);

    assert_eq!(table.tag, "v1 0000000000000063:1:3:sKmbzYME 0000000000000062:2:2:=8dTf");
    assert_eq!(format_tag(parse_tag(&table.tag)), table.tag);
}

#[test]
fn clusters_that_share_no_route_write_nothing_after_their_claims() {
    proves("ownership.alone-writes-nothing");
    let mut table = Table::default();
    table.add([1, 2]);
    table.pass(HOUR_MS);
    assert_eq!(table.attempts(), 1);

    table.add([3]);
    table.pass(HOUR_MS);
    assert_eq!(table.attempts(), 2);
    assert!(!table.yields(0) && !table.yields(1));
}

#[test]
fn only_the_routes_of_the_newer_claim_are_yielded_and_that_lasts() {
    proves("ownership.newer-claim-wins");
    let mut table = Table::default();
    table.add([1, 2]);
    table.add([2, 3]);

    for _ in 0..HOUR_MS / READ_EVERY_MS {
        assert_eq!(table.yielded_by(0), ["private-2".to_owned()].into());
        assert!(!table.yields(1));
        table.pass(READ_EVERY_MS);
    }
    assert!(table.attempts() as u64 <= 2 * HOUR_MS / CHALLENGE_EVERY_MS);
}

#[test]
fn a_recovered_cluster_wins_even_if_the_old_claim_was_never_written() {
    proves("ownership.newer-claim-wins");
    let mut table = Table::default();
    table.add([1]);
    table.parties[0].runs = false;
    table.tag.clear();

    let mut survivor = table.parties[0].cluster.clone();
    survivor.recovered_on(1);
    survivor.state.cluster_id = Some("0".into());
    table.add_cluster(survivor);
    table.parties[0].runs = true;
    table.pass(HOUR_MS);

    assert!(table.yields(0) && !table.yields(1));
}

#[test]
fn a_cluster_that_acts_again_claims_anew_and_yields_nothing_while_it_observes() {
    let mut table = shared();
    table.parties[0].cluster.told(Operation::SetMode(Mode::Observe));
    table.pass(SETTLES_MS);
    assert!(!table.yields(0));

    table.parties[0].cluster.told(Operation::SetMode(Mode::Act));
    table.pass(SETTLES_MS);
    assert!(!table.yields(0) && table.yields(1));
}

#[test]
fn an_owner_that_can_no_longer_act_loses_its_claim_and_yields_when_it_returns() {
    proves("ownership.never-without-owner");
    let ends: [fn(&mut Party, bool); 4] = [
        |party, works| party.runs = works,
        |party, works| party.reads = works,
        |party, works| party.can_move = works,
        |party, works| party.may_write = works,
    ];

    for (number, set) in ends.into_iter().enumerate() {
        let mut table = shared();
        set(&mut table.parties[1], false);
        table.pass(TAKES_OVER_MS - READ_EVERY_MS);
        assert!(!table.yields(0), "case {number}");

        set(&mut table.parties[1], true);
        table.pass(READ_EVERY_MS);
        assert!(!table.yields(0) && table.yields(1), "case {number}");
    }
}

#[test]
fn a_cluster_that_can_not_write_or_read_the_tag_does_not_yield_for_long() {
    proves("ownership.never-without-owner");
    let faults: [fn(&mut Party); 2] = [|party| party.may_write = false, |party| party.reads = false];

    for fault in faults {
        let mut table = shared();
        table.parties[1].runs = false;
        fault(&mut table.parties[0]);
        table.pass(TAKES_OVER_MS);

        assert!(!table.yields(0));
    }
}

#[test]
fn an_outage_of_ec2_and_a_pause_of_the_challenger_change_no_owner() {
    let mut table = shared();
    table.parties.iter_mut().for_each(|party| party.reads = false);
    table.pass(HOUR_MS);
    table.parties.iter_mut().for_each(|party| party.reads = true);
    table.pass(READ_EVERY_MS);
    assert!(table.yields(0) && !table.yields(1));

    table.parties[0].can_move = false;
    table.pass(HOUR_MS);
    table.parties[0].can_move = true;
    table.pass(TAKES_OVER_MS);
    assert!(table.yields(0) && !table.yields(1));
}

#[test]
fn a_deleted_or_garbled_tag_holds_nothing_back_and_the_same_owner_writes_it_again() {
    for garbled in ["", "terraform", "v1 a:b:c:d :::: 1:99999999999:1:AAAA", "v2 0:9:9:AAAA"] {
        let mut table = shared();
        table.tag = garbled.to_owned();
        table.pass(READ_EVERY_MS);
        assert!(!table.yields(0), "{garbled}");

        table.pass(SETTLES_MS);
        assert!(table.yields(0) && !table.yields(1), "{garbled}");
    }
}

#[test]
fn an_outdated_read_does_not_hide_a_new_claim() {
    let mut table = shared();
    let newest = table.tag.clone();
    let older =
        format_tag(parse_tag(&newest).into_iter().filter(|entry| entry.claim.generation == 1).collect());

    let (state, mut owners) = (&table.parties[0].cluster.state, Owners::default());
    owners.note_read(&shown(&newest), state, table.now);
    table.now = table.now.plus_ms(1_000);
    owners.note_read(&shown(&older), state, table.now);

    assert_eq!(owners.yielded(state, table.now).len(), 1);
}

#[test]
fn a_refused_claim_raises_an_alarm_and_is_seldom_repeated() {
    let mut table = Table::default();
    table.add([1]);
    table.parties[0].may_write = false;
    table.tag.clear();
    table.pass(HOUR_MS);

    let alarm = |party: &Party| party.owners.alarm(&party.cluster.state);
    let raised = alarm(&table.parties[0]).unwrap();
    assert_eq!(
        (raised.code, raised.detail.as_str()),
        (Code::Unclaimed, "on rtb-00000001: UnauthorizedOperation")
    );
    assert!(table.attempts() <= 8, "{}", table.attempts());

    table.parties[0].may_write = true;
    table.pass(HOUR_MS);
    assert_eq!(alarm(&table.parties[0]), None);
}

#[test]
fn of_two_clusters_with_more_routes_than_a_tag_can_list_one_yields() {
    let mut table = Table::default();
    table.add(1..=200);
    table.add(1..=200);
    assert_eq!([0, 1].map(|party| table.yielded_by(party).len()), [200, 0]);

    table.parties[1].runs = false;
    table.pass(TAKES_OVER_MS);
    assert!(!table.yields(0));
}

fn routes(most: usize) -> impl Strategy<Value = BTreeSet<u64>> {
    prop::collection::btree_set(1..40_u64, 1..=most)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn each_route_of_a_running_cluster_has_one_owner(
        sets in (routes(2 * LISTED_MAX - 5), routes(LISTED_MAX), routes(5)),
        first in 0..3_usize,
        dies in 0..3_usize,
    ) {
        let mut sets = [sets.0, sets.1, sets.2];
        sets.rotate_left(first);
        let mut table = Table::default();
        for set in &sets {
            table.add(set.iter().copied());
        }

        for has_died in [false, true] {
            table.parties[dies].runs = !has_died;
            table.pass(TAKES_OVER_MS + SETTLES_MS);

            let running: Vec<usize> = (0..3).filter(|party| table.parties[*party].runs).collect();
            for number in running.iter().flat_map(|party| &sets[*party]) {
                let route = format!("private-{number}");
                let owners = running.iter().filter(|party| sets[**party].contains(number) && !table.yielded_by(**party).contains(&route));
                prop_assert_eq!(owners.count(), 1, "{} with the tag {}", route, table.tag);
            }
        }
    }
}
