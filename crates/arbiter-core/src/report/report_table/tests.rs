//! The ages of reports, silent nodes, and the effects of a halt of this process.

use super::*;
use crate::evidence::Verdict;
use crate::report::ReportedProbe;
use crate::rules::proves;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

fn report_table(me: NodeId, start: u64) -> ReportTable {
    ReportTable::new(me, 100 + me.0, MonoMs(start))
}

fn speak(from: &mut ReportTable, to: &mut ReportTable, at: u64) -> Change {
    from.compose(Report::default(), MonoMs(at));
    let batch = from.batch_for(to.me);
    to.accept(batch)
}

#[test]
fn the_age_of_a_report_counts_from_the_returned_own_timestamp() {
    proves("report.age-by-echo");
    // B's clock is far ahead of A's, which must not matter.
    let (mut a, mut b) = (report_table(A, 1_000), report_table(B, 900_000));
    speak(&mut b, &mut a, 900_000);
    assert_eq!(a.age_ms(B, MonoMs(1_010)), None, "B has echoed nothing yet");
    speak(&mut a, &mut b, 1_020);
    speak(&mut b, &mut a, 900_030);
    assert_eq!(a.age_ms(B, MonoMs(1_050)), Some(30));
    assert_eq!(a.age_ms(B, MonoMs(2_020)), Some(1_000));
}

#[test]
fn a_timestamp_of_an_earlier_run_does_not_count() {
    proves("report.age-by-echo");
    let (mut a, mut b) = (report_table(A, 5_000), report_table(B, 0));
    speak(&mut a, &mut b, 5_000);
    // A's host reboots, which resets its BOOTTIME. So B's echo seems to be in A's future.
    let mut a = ReportTable::new(A, 999, MonoMs(10));
    speak(&mut b, &mut a, 20);
    assert_eq!(a.age_ms(B, MonoMs(30)), None);
}

#[test]
fn the_silence_of_a_restarted_node_counts_from_its_last_run() {
    proves("report.age-by-echo");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    speak(&mut a, &mut b, 50_000);
    speak(&mut b, &mut a, 50_001);
    let mut reborn = ReportTable::new(B, 777, MonoMs(0));
    speak(&mut reborn, &mut a, 1);
    assert_eq!(a.age_ms(B, MonoMs(50_010)), Some(301), "no echo, not fresh");
    assert_eq!(a.age_ms(B, MonoMs(52_000)), Some(2_000), "not the 52 seconds that A has listened");
    speak(&mut a, &mut reborn, 52_001);
    speak(&mut reborn, &mut a, 3);
    assert_eq!(a.age_ms(B, MonoMs(52_011)), Some(10));
}

#[test]
fn a_buffered_report_is_old_when_it_arrives() {
    proves("report.buffered-is-old");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    speak(&mut a, &mut b, 100);
    b.compose(Report::default(), MonoMs(110));
    let batch = b.batch_for(A);
    // It waits in a socket buffer for ten seconds.
    a.accept(batch);
    assert_eq!(a.age_ms(B, MonoMs(10_110)), Some(10_010));
    assert!(!a.reported_since(B, MonoMs(5_000)));
}

#[test]
fn reports_are_relayed_by_a_third_node() {
    proves("report.relay");
    let (mut a, mut b, mut c) = (report_table(A, 0), report_table(B, 0), report_table(C, 0));
    for round in 0..5 {
        let at = round * 100;
        // A and B have no connection to each other.
        speak(&mut a, &mut c, at + 1);
        speak(&mut b, &mut c, at + 2);
        speak(&mut c, &mut a, at + 3);
        speak(&mut c, &mut b, at + 4);
    }
    let age = a.age_ms(B, MonoMs(410)).expect("B is known through C, with an echo of A through C");
    assert!(age <= 210, "{age}");
}

/// Nine nodes in three zones. Returns the number of relayed reports in the last round, and the age of node 2 at node 1 after each since the cut.
fn exchange_among_nine(is_cut: impl Fn(u64, u64) -> bool) -> (usize, Vec<u64>) {
    const CUT_AT_ROUND: u64 = 5;
    let zones: BTreeMap<NodeId, String> =
        (1..=9).map(|node| (NodeId(node), format!("zone-{}", node % 3))).collect();
    let mut tables: Vec<ReportTable> = zones.keys().map(|node| report_table(*node, 0)).collect();
    tables.iter_mut().for_each(|table| table.set_zones(zones.clone()));

    let (mut relayed, mut ages) = (0, Vec::new());
    for round in 0..20 {
        relayed = 0;
        for from in 1..=9 {
            tables[from - 1].compose(Report::default(), MonoMs(round * 100));
            for to in (1..=9).filter(|to| *to != from) {
                let (one, other) = (from.min(to) as u64, from.max(to) as u64);
                if round < CUT_AT_ROUND || !is_cut(one, other) {
                    let batch = tables[from - 1].batch_for(NodeId(to as u64));
                    relayed += batch.relayed.len();
                    tables[to - 1].accept(batch);
                }
            }
        }
        ages.extend(tables[0].age_ms(B, MonoMs(round * 100)).filter(|_| round >= CUT_AT_ROUND));
    }
    (relayed, ages)
}

#[test]
fn nine_nodes_at_rest_relay_each_report_three_times() {
    proves("report.relay");
    assert_eq!(exchange_among_nine(|_, _| false).0, 9 * 8 * 3);
}

#[test]
fn a_cut_between_two_zones_of_nine_nodes_makes_no_report_stale() {
    let (_, ages) = exchange_among_nine(|one, other| one % 3 + other % 3 == 3);
    assert!(ages.len() == 15 && ages.iter().all(|age| *age <= 200), "{ages:?}");
}

#[test]
fn any_of_nine_nodes_takes_over_the_relaying() {
    proves("report.relay");
    for bridge in 3..=9 {
        let (_, ages) = exchange_among_nine(|one, other| one == 1 && other != bridge);
        assert!(ages[8..].iter().all(|age| *age <= 200), "through {bridge}: {ages:?}");
    }
}

#[test]
fn a_relayed_report_of_the_run_before_does_not_replace_the_new_one() {
    proves("report.relay");
    let (mut a, mut b, mut c) = (report_table(A, 0), report_table(B, 0), report_table(C, 0));
    speak(&mut a, &mut b, 1);
    speak(&mut b, &mut c, 2);
    let mut reborn = ReportTable::new(B, 777, MonoMs(3));
    speak(&mut reborn, &mut a, 4);
    speak(&mut a, &mut reborn, 5);
    speak(&mut reborn, &mut a, 6);
    speak(&mut c, &mut a, 7);
    assert_eq!(a.report(B).map(|report| report.boot), Some(777));
}

#[test]
fn a_gap_between_two_reports_is_remembered_after_it_has_ended() {
    proves("report.age-by-echo");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    for at in (0..=2_000).step_by(100) {
        speak(&mut a, &mut b, at);
        speak(&mut b, &mut a, at + 10);
    }
    assert_eq!(a.heard_for_ms(B, MonoMs(2_100)), 2_100);
    speak(&mut a, &mut b, 2_301);
    speak(&mut b, &mut a, 2_310);
    assert_eq!(a.heard_for_ms(B, MonoMs(2_400)), 99, "B was stale for a moment");
    assert_eq!(a.heard_for_ms(A, MonoMs(2_400)), 2_400);
    assert_eq!(a.heard_for_ms(C, MonoMs(2_400)), 0);
}

#[test]
fn the_length_of_a_stall_is_subtracted_from_the_silence() {
    proves("report.silence-less-stalls");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    speak(&mut a, &mut b, 0);
    speak(&mut b, &mut a, 1);
    assert_eq!(a.silent_ms(B, MonoMs(8_000)), Some(8_000));
    a.stood_still(MonoMs(8_000), MonoMs(8_200));
    assert_eq!(a.silent_ms(B, MonoMs(8_210)), Some(8_010));
    assert_eq!(a.facts(MonoMs(8_210))[&B].age_ms, Some(8_010));
    assert_eq!(a.listened_ms(MonoMs(8_210)), 8_010);
}

#[test]
fn a_node_heard_before_a_halt_is_not_silent_at_once() {
    proves("report.silence-less-stalls");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    let heard_until = |a: &mut ReportTable, b: &mut ReportTable, until: u64| {
        for at in (0..=until).step_by(100) {
            speak(a, b, at);
            speak(b, a, at + 10);
        }
    };
    heard_until(&mut a, &mut b, 8_000);
    a.stood_still(MonoMs(8_010), MonoMs(20_000));
    let listened_ms = |at| a.listened_ms(MonoMs(at));
    assert_eq!((a.silent_ms(B, MonoMs(20_200)), listened_ms(20_200)), (None, 300), "none is silent yet");
    assert_eq!((a.silent_ms(B, MonoMs(20_301)), listened_ms(20_301)), (Some(311), 8_311));
    assert_eq!(a.heard_for_ms(B, MonoMs(20_301)), 8_311);
    // A silence from before such a long halt does not count at once either, because reports during the halt may be lost.
    a.stood_still(MonoMs(28_000), MonoMs(40_000));
    assert_eq!(a.silent_ms(B, MonoMs(40_300)), None);
    assert_eq!(a.silent_ms(B, MonoMs(40_301)), Some(8_311));
}

#[test]
fn a_stall_is_not_a_gap_in_the_reports_of_others() {
    proves("report.silence-less-stalls");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    for at in (0..=2_000).step_by(100) {
        speak(&mut a, &mut b, at);
        speak(&mut b, &mut a, at + 10);
    }
    a.stood_still(MonoMs(2_010), MonoMs(2_510));
    speak(&mut a, &mut b, 2_511);
    speak(&mut b, &mut a, 2_520);
    assert_eq!(a.heard_for_ms(B, MonoMs(2_600)), 2_100);
}

#[test]
fn old_and_repeated_reports_change_nothing() {
    proves("report.age-by-echo");
    let (mut a, mut b) = (report_table(A, 0), report_table(B, 0));
    b.compose(Report::default(), MonoMs(1));
    let old = b.batch_for(A);
    let down = ReportedProbe { state: Verdict::Down, answered_age_ms: Some(900), ..ReportedProbe::default() };
    let probes = BTreeMap::from([(ProbeId::from("p"), down)]);
    b.compose(Report { probes, ..Report::default() }, MonoMs(2));
    assert_eq!(a.accept(b.batch_for(A)), Change::Transition);
    assert_eq!(a.accept(b.batch_for(A)), Change::Nothing);
    assert_eq!(a.accept(old), Change::Nothing);
    assert_eq!(a.facts(MonoMs(3))[&B].probes[&ProbeId::from("p")].state, Verdict::Down);
    assert_eq!(speak(&mut b, &mut a, 5), Change::Transition, "the probe vanished");
    assert_eq!(speak(&mut b, &mut a, 6), Change::Refreshed);
}
