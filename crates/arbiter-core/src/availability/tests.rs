use super::ledger::RECORDS_MAX;
use super::{Ledger, Period, Summary};
use crate::fixture::policy;
use crate::ids::RouteId;
use crate::policy::Policy;
use crate::time::UnixMs;
use std::collections::BTreeSet;

const fn at(minute: u64) -> UnixMs {
    UnixMs(minute * 60_000)
}

const fn period(from: u64, to: u64) -> Period {
    Period { from: at(from), to: at(to) }
}

fn routes(names: &[&str]) -> BTreeSet<RouteId> {
    names.iter().map(|name| RouteId::from(*name)).collect()
}

/// A leader has written an entry in each of these minutes.
fn ledger(minutes: impl IntoIterator<Item = u64>) -> Ledger {
    let mut ledger = Ledger::new(at(100));
    minutes.into_iter().for_each(|minute| ledger.advance(at(minute)));
    ledger
}

/// For each route: its outages, and the minutes in which it was stopped and watched.
fn figures(summary: &Summary) -> Vec<(usize, u64, u64)> {
    summary.routes.iter().map(|it| (it.outages, it.stopped_ms / 60_000, it.watched_ms / 60_000)).collect()
}

fn all(ledger: &Ledger, policy: &Policy) -> Summary {
    ledger.summary(policy, period(0, 1_000), at(200))
}

#[test]
fn each_route_has_its_own_part_of_an_outage() {
    let mut ledger = ledger(100..=200);
    ledger.set_stopped(&routes(&["private-1"]), |_| at(110), "one tunnel");
    ledger.set_stopped(&routes(&["private-1", "private-2"]), |_| at(115), "both");
    ledger.set_stopped(&routes(&["private-2"]), |_| at(120), "the other one");

    let summary = all(&ledger, &policy());
    assert_eq!(figures(&summary), [(1, 10, 100), (1, 85, 100)]);
    assert_eq!(summary.routes[0].available_ppm(), Some(900_000));
    assert_eq!(figures(&ledger.summary(&policy(), period(118, 130), at(200))), [(1, 2, 12), (1, 12, 12)]);
    assert_eq!(ledger.summary(&policy(), period(0, 100), at(200)), Summary::default());
}

#[test]
fn only_an_outage_that_has_not_ended_is_ongoing() {
    let mut ledger = ledger(100..=200);
    ledger.set_stopped(&routes(&["private-1"]), |_| at(110), "one tunnel");
    ledger.set_stopped(&routes(&["private-1", "private-2"]), |_| at(115), "both");
    ledger.set_stopped(&routes(&["private-2"]), |_| at(200), "it ends with the newest entry");

    for (until, expected) in [(1_000, [false, true]), (150, [false, false])] {
        let outages = ledger.summary(&policy(), period(0, until), at(200)).outages;
        assert_eq!(outages.iter().map(|it| it.is_ongoing).collect::<Vec<_>>(), expected, "{until}");
    }
}

#[test]
fn routes_of_one_record_keep_their_own_times() {
    let first_and_second =
        |first, second| move |route: &RouteId| at(if route.as_str() == "private-1" { first } else { second });
    let mut ledger = ledger(100..=200);
    ledger.set_stopped(&routes(&["private-1", "private-2"]), first_and_second(110, 112), "both");
    ledger.set_stopped(&routes(&[]), first_and_second(120, 115), "");

    assert_eq!(figures(&all(&ledger, &policy())), [(1, 10, 100), (1, 3, 100)]);
}

#[test]
fn a_time_without_a_leader_counts_only_where_a_node_has_seen_an_outage() {
    let mut ledger = ledger((100..=120).chain(160..=200));
    ledger.add_outage(period(130, 138), &routes(&["private-1"]), "one node");
    ledger.add_outage(period(132, 140), &routes(&["private-1"]), "another node");

    let summary = all(&ledger, &policy());
    assert_eq!(figures(&summary), [(1, 10, 70), (0, 0, 60)]);
    assert_eq!(summary.outages.len(), 1);
}

#[test]
fn a_leader_with_a_wrong_clock_makes_no_gap() {
    for wrong in [1, 1_000_000] {
        let ledger = ledger((100..=150).chain([wrong]).chain(151..=200));
        assert_eq!(figures(&all(&ledger, &policy())), [(0, 0, 100); 2], "{wrong}");
    }
}

#[test]
fn a_renamed_route_keeps_its_outages_and_a_new_one_has_no_past() {
    let mut ledger = ledger(100..=200);
    ledger.add_outage(period(110, 120), &routes(&["private-1", "private-2"]), "both");

    let mut new = policy();
    new.routes[0].id = "office".into();
    new.routes[1].id = "branch".into();
    new.routes[1].set_table("rtb-0000000a");
    ledger.follow_policy(&policy(), &new, at(150));

    assert_eq!(figures(&all(&ledger, &new)), [(1, 10, 100), (0, 0, 50)]);
}

#[test]
fn a_full_ledger_claims_nothing_about_what_it_has_forgotten() {
    let mut ledger = ledger(100..=200);
    ledger.add_outage(period(110, 120), &routes(&["private-1"]), "forgotten");
    for _ in 0..RECORDS_MAX {
        ledger.add_outage(period(130, 131), &routes(&["private-2"]), "kept");
    }

    assert_eq!(all(&ledger, &policy()).recorded, Some(period(120, 200)));
}

#[test]
fn a_line_that_comes_and_goes_is_available_in_between() {
    let mut ledger = ledger(100..=200);
    ledger.add_outage(period(110, 150), &routes(&["private-1", "private-2"]), "it flaps");
    ledger.take_out(period(112, 147), &routes(&["private-1"]));
    assert_eq!(figures(&all(&ledger, &policy())), [(2, 5, 100), (1, 40, 100)]);
}

#[test]
fn a_route_keeps_its_past_through_a_typo_and_its_rollback() {
    let (mut ledger, right, mut wrong) = (ledger(100..=200), policy(), policy());
    wrong.routes[0].set_table("rtb-0000000a");
    ledger.follow_policy(&wrong, &right, at(150));
    assert_eq!(figures(&all(&ledger, &right))[0], (0, 0, 100));
}

#[test]
fn a_failover_counts_from_the_first_loss_to_the_end_of_its_call() {
    let mut ledger = ledger(100..=200);
    for (route, down_ms) in [("private-1", 200), ("private-2", 3_600_000)] {
        ledger.add_failover(&route.into(), at(150), down_ms, "tunnel-1 was Down");
        ledger.end_failover(&route.into(), at(150).plus_ms(150));
    }

    let routes = all(&ledger, &policy()).routes;
    let figures: Vec<_> = routes.iter().map(|it| (it.stopped_ms, it.outages, it.failovers)).collect();
    assert_eq!(figures, [(350, 0, 1), (0, 0, 1)], "only an outage can tell what so long a time has cost");
}
