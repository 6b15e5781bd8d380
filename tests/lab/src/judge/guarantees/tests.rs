//! Each check, with runs that violate its guarantee and runs that almost do.

use super::{l1, linear, s4, s6, s7};
use crate::history::{
    Answer, Asked, Call, End, Event, GatewayFacts, Invoke, Line, Nemesis, NodeFacts, Return, Start, Truth,
};
use crate::judge::coverage;
use crate::judge::run::Run;
use arbiter_guarantees::{After, Change};

fn gateway(number: u8) -> GatewayFacts {
    GatewayFacts {
        name: format!("strongswan-{number}"),
        instance: format!("i-{number}"),
        interface: format!("eni-{number}"),
        path: format!("tunnel-{number}"),
        route: format!("private-{number}"),
        resource: format!("rtb-{number} 10.10.0.0/16"),
    }
}

fn start(who: &str) -> Line {
    let node = |name: &str, caller: &str| NodeFacts { name: name.to_owned(), caller: caller.to_owned() };
    Line::Start(Start {
        who: who.to_owned(),
        seed: 1,
        seconds: 10,
        nemeses: vec!["bridge".to_owned()],
        nodes: vec![node("strongswan-1", "K1"), node("strongswan-2", "K2"), node("witness", "KW")],
        gateways: vec![gateway(1), gateway(2)],
        call_timeout_ms: 2_000,
    })
}

fn end(well_ms: Option<u64>) -> Line {
    Line::End(End { healed_ms: 90_000, well_ms, missing: "a route is away".to_owned() })
}

fn run_of(who: &str, lines: Vec<Line>) -> Run {
    let all = [start(who)].into_iter().chain(lines).chain([end(Some(91_000))]);
    Run::of(all.collect()).unwrap()
}

fn ours(lines: Vec<Line>) -> Run {
    run_of("ours", lines)
}

/// How often a run violates a guarantee.
fn violations(run: &Run, invariant: &str) -> usize {
    super::check(run).iter().filter(|violation| violation.invariant == invariant).count()
}

/// A move of route 1 or 2 to a gateway's interface.
fn moved(seq: u64, at_ms: u64, intent: &str, table: u8, to: u8) -> Call {
    Call {
        seq,
        arrived_ms: at_ms,
        applied_ms: Some(at_ms + 75),
        caller: "KW".to_owned(),
        epoch: intent.split_once('.').and_then(|(epoch, _)| epoch.parse().ok()),
        intent: intent.to_owned(),
        change: Change {
            resource: format!("rtb-{table} 10.10.0.0/16"),
            after: After::Target(format!("eni-{to}")),
        },
        ok: true,
        late: false,
    }
}

fn power(seq: u64, at_ms: u64, intent: &str, after: After, gateway: u8) -> Call {
    Call { change: Change { resource: format!("i-{gateway}"), after }, ..moved(seq, at_ms, intent, 1, 1) }
}

fn reported(node: &str, index: u64, event: &str, subject: &str, summary: &str, who: [&str; 3]) -> Line {
    let [cause, actor, intent] = who.map(str::to_owned);
    Line::Event(Event {
        node: node.to_owned(),
        index,
        epoch: 4,
        event: event.to_owned(),
        subject: subject.to_owned(),
        summary: summary.to_owned(),
        cause,
        actor,
        intent,
    })
}

/// The same event, reported by all nodes.
fn reported_by_all(index: u64, event: &str, subject: &str, summary: &str, who: [&str; 3]) -> Vec<Line> {
    let nodes = ["strongswan-1", "strongswan-2", "witness"];
    nodes.map(|node| reported(node, index, event, subject, summary, who)).into()
}

/// The witness becomes leader with entry 4. Entry 5 is its intent to move private-1 to tunnel-2.
fn leader_with_intent(cause: &str) -> Vec<Line> {
    let mut lines =
        reported_by_all(4, "epoch-began", "witness", "witness becomes leader", ["", "witness", ""]);
    let summary = "private-1: tunnel-1 → tunnel-2 (eni-2), leaving tunnel-1";
    lines.extend(reported_by_all(5, "intended", "private-1", summary, [cause, "witness", "4.1"]));
    lines
}

fn truth(at_ms: u64, change: fn(&mut Truth)) -> Line {
    let mut truth = Truth { at_ms, ..Truth::default() };
    change(&mut truth);
    Line::Truth(truth)
}

fn asked(at_ms: u64, id: u64, what: Asked) -> Line {
    Line::Invoke(Invoke { at_ms, id, by: format!("operator-{id}"), node: "witness".to_owned(), what })
}

fn answered(at_ms: u64, id: u64, answer: Answer) -> Line {
    Line::Return(Return { at_ms, id, answer })
}

fn accepted(index: u64) -> Answer {
    Answer::Accepted { index, quiet: false }
}

#[test]
fn s1_finds_an_older_epochs_call_after_a_newer_one() {
    let check = |older: Call| {
        let newer = moved(5, 5_000, "9.1", 1, 2);
        violations(&ours([older, newer].map(Line::Call).into()), "S1")
    };
    assert_eq!(check(moved(6, 5_000, "4.1", 1, 1)), 1, "it arrived later");
    let slow = |at_ms| Call { applied_ms: Some(at_ms), ..moved(4, 4_000, "4.1", 1, 1) };
    assert_eq!(check(slow(5_500)), 1, "it took effect later, within its timeout");
    assert_eq!(check(slow(6_001)), 0, "it took effect after its timeout");
    assert_eq!(check(Call { late: true, ..slow(5_500) }), 0, "EC2 delayed it");
}

#[test]
fn s2_finds_calls_without_an_intent_of_their_own() {
    let check = |call: Call| {
        let mut lines = leader_with_intent("failover");
        lines.extend(reported_by_all(
            6,
            "intended",
            "strongswan-1",
            "stop strongswan-1 (i-1)",
            ["", "", "4.2"],
        ));
        lines.push(Line::Call(call));
        violations(&ours(lines), "S2")
    };
    let call = || moved(1, 1_000, "4.1", 1, 2);
    assert_eq!(check(call()), 0);
    assert_eq!(check(moved(1, 1_000, "4.3", 1, 2)), 1, "the intent was never committed");
    assert_eq!(check(moved(1, 1_000, "4.1", 1, 1)), 1, "another target");
    assert_eq!(check(moved(1, 1_000, "4.1", 2, 2)), 1, "another route");
    assert_eq!(check(Call { caller: "K1".to_owned(), ..call() }), 1, "by another node");
    let stopped = |after, gateway| check(power(1, 1_000, "4.2", after, gateway));
    assert_eq!((stopped(After::Stopped, 1), stopped(After::Stopped, 2)), (0, 1), "another gateway");
    assert_eq!((stopped(After::Started, 1), stopped(After::StoppedByForce, 1)), (1, 1));
}

#[test]
fn s5_finds_a_stop_that_no_operator_requested() {
    let event = |index, kind, summary, who| reported_by_all(index, kind, "strongswan-1", summary, who);
    let stop =
        |index| event(index, "intended", "stop strongswan-1 (i-1)", ["operator-restart", "witness", "4.1"]);
    let ask = || event(5, "operated", "restart: why", ["", "anna", ""]);
    let withdraw = || event(6, "operated", "withdraw the restart", ["", "anna", ""]);
    let check = |events: [Vec<Line>; 3]| violations(&ours(events.concat()), "S5");
    assert_eq!(check([ask(), stop(7), vec![]]), 0);
    assert_eq!(check([stop(7), vec![], vec![]]), 1);
    assert_eq!(check([ask(), withdraw(), stop(7)]), 1);
    assert_eq!(check([ask(), event(6, "restart-expired", "", ["", "", ""]), stop(7)]), 1);
}

#[test]
fn s3_finds_a_call_in_a_quiet_pause() {
    let check = |at_ms, more: Vec<Line>| {
        let mut lines = vec![
            asked(1_000, 1, Asked::Pause),
            answered(1_200, 1, Answer::Accepted { index: 8, quiet: true }),
            asked(5_000, 2, Asked::Resume),
            answered(5_200, 2, accepted(9)),
            Line::Call(power(1, at_ms, "4.1", After::Stopped, 1)),
        ];
        lines.extend(more);
        violations(&ours(lines), "S3")
    };
    assert_eq!(check(1_200, vec![]), 0, "before the answer");
    assert_eq!(check(1_201, vec![]), 1);
    assert_eq!(check(4_999, vec![]), 1);
    assert_eq!(check(5_000, vec![]), 0, "a request may have ended the pause");
    let resume = || vec![asked(900, 3, Asked::Resume)];
    assert_eq!(check(3_000, resume()), 0, "it is unknown when the request took effect");
    let before = |mut lines: Vec<Line>| {
        lines.push(answered(1_100, 3, accepted(7)));
        lines
    };
    assert_eq!(check(3_000, before(resume())), 1, "the request took effect before the pause");
}

#[test]
fn s4_finds_a_route_that_leaves_a_working_path() {
    let check = |cause: &str, truths: Vec<Line>| {
        let mut lines = vec![truth(0, |_| ())];
        lines.extend(truths);
        lines.extend(leader_with_intent(cause));
        lines.push(Line::Call(moved(1, 20_000, "4.1", 1, 2)));
        s4::check(&ours(lines)).len()
    };
    assert_eq!(check("failover", vec![]), 1);
    assert_eq!(check("switchover", vec![]), 0, "an operator requested it");
    let silent = |at_ms| {
        truth(at_ms, |state| {
            state.tunnels_silent.insert("strongswan-1".to_owned());
        })
    };
    assert_eq!(check("failover", vec![silent(19_000)]), 0);
    assert_eq!(
        check("failover", vec![silent(10_000), truth(11_000, |_| ())]),
        1,
        "the fault ended long before"
    );
    assert_eq!(check("failover", vec![silent(23_000)]), 1, "the fault started later");
    let other = |state: &mut Truth| {
        state.tunnels_silent.insert("strongswan-2".to_owned());
    };
    assert_eq!(check("failover", vec![truth(19_000, other)]), 1, "another tunnel");
    let still = |state: &mut Truth| {
        state.processes_still.insert("strongswan-1".to_owned());
    };
    assert_eq!(check("failover", vec![truth(19_000, still)]), 1, "only its node is suspended");
    let line = |state: &mut Truth| {
        state.cuts.insert(("strongswan-1".to_owned(), "strongswan-2".to_owned()));
    };
    assert_eq!(check("failover", vec![truth(19_000, line)]), 1, "the witness reaches both");
    let alone = |state: &mut Truth| {
        state.cuts.insert(("strongswan-1".to_owned(), "strongswan-2".to_owned()));
        state.cuts.insert(("witness".to_owned(), "strongswan-1".to_owned()));
    };
    assert_eq!(check("failover", vec![truth(19_000, alone)]), 0, "it is cut off from a majority");
    assert_eq!(check("failback", vec![truth(10_000, other)]), 1, "to a path that was down");
    assert_eq!(check("failback", vec![truth(19_000, other)]), 0, "it worked a moment ago");
}

#[test]
fn s4_uses_the_targets_of_routes_for_tools_without_a_log() {
    let check = |truths: Vec<Line>, calls: Vec<Call>| {
        let lines = [truth(0, |_| ())].into_iter().chain(truths).chain(calls.into_iter().map(Line::Call));
        s4::check(&run_of("mutual-pings", lines.collect())).len()
    };
    let away = || moved(1, 20_000, "", 1, 2);
    assert_eq!(check(vec![], vec![away()]), 1);
    assert_eq!(check(vec![], vec![away(), moved(2, 25_000, "", 1, 1)]), 1, "the return home is right");
    let alone = |state: &mut Truth| {
        state.cuts.insert(("strongswan-1".to_owned(), "strongswan-2".to_owned()));
        state.cuts.insert(("strongswan-2".to_owned(), "strongswan-1".to_owned()));
    };
    assert_eq!(check(vec![truth(19_000, alone)], vec![away()]), 1, "a cut link is not a dead gateway");
    let off = |state: &mut Truth| {
        state.hosts_off.insert("strongswan-1".to_owned());
    };
    assert_eq!(check(vec![truth(12_000, off)], vec![away()]), 0);
}

#[test]
fn s5_finds_stops_of_a_healthy_gateway_and_of_two_at_once() {
    let off = |state: &mut Truth| {
        state.hosts_off.insert("strongswan-1".to_owned());
        state.hosts_off.insert("strongswan-2".to_owned());
    };
    let check = |truths: Vec<Line>, calls: Vec<Call>| {
        let lines = [truth(0, |_| ())].into_iter().chain(truths).chain(calls.into_iter().map(Line::Call));
        violations(&ours(lines.collect()), "S5")
    };
    let stop = |seq, at_ms, gateway| power(seq, at_ms, "4.1", After::Stopped, gateway);
    assert_eq!(check(vec![], vec![stop(1, 20_000, 1)]), 1, "it was healthy");
    assert_eq!(check(vec![truth(10_000, off)], vec![stop(1, 20_000, 1)]), 0);
    assert_eq!(check(vec![truth(10_000, off)], vec![stop(1, 20_000, 1), stop(2, 30_000, 2)]), 1, "two");
    let stop_late = || Call { late: true, applied_ms: Some(24_000), ..stop(1, 20_000, 1) };
    assert_eq!(
        check(vec![truth(10_000, off)], vec![stop_late(), stop(2, 30_000, 2)]),
        0,
        "EC2 delayed the stop"
    );
    let started_at = |applied_ms, late| {
        let start = power(2, 22_000, "4.2", After::Started, 1);
        let start = Call { applied_ms: Some(applied_ms), late, ..start };
        check(vec![truth(10_000, off)], vec![stop(1, 20_000, 1), start, stop(3, 30_000, 2)])
    };
    assert_eq!((started_at(22_075, false), started_at(25_000, true)), (0, 0), "it was started, even if late");
    assert_eq!(started_at(31_000, true), 1, "too late");
}

#[test]
fn s6_finds_lost_acknowledged_commands_and_applied_refused_ones() {
    let of = |index, actor| reported_by_all(index, "operated", "", "resume", ["", actor, ""]);
    let check = |answer: Answer, entries: Vec<Line>| {
        let mut lines = vec![asked(1_000, 1, Asked::Resume), answered(1_100, 1, answer)];
        lines.extend(entries);
        s6::check(&ours(lines)).len()
    };
    assert_eq!(check(accepted(8), of(8, "operator-1")), 0);
    let readmitted = reported_by_all(8, "readmitted", "witness", "may come back", ["", "operator-1", ""]);
    assert_eq!(check(accepted(8), readmitted), 0);
    assert_eq!(check(accepted(8), of(9, "operator-1")), 1, "in another entry");
    assert_eq!(check(accepted(8), vec![]), 1, "in no entry");
    let refused = || Answer::Refused { why: "no".to_owned() };
    assert_eq!(check(refused(), of(8, "operator-1")), 1);
    let unknown = || Answer::Unknown { why: "no answer".to_owned() };
    assert_eq!((check(unknown(), of(8, "operator-1")), check(unknown(), vec![])), (0, 0));
    let twice = of(8, "operator-1").into_iter().chain(of(9, "operator-1")).collect();
    assert_eq!(check(unknown(), twice), 1);
}

#[test]
fn s6_finds_the_same_in_a_log_that_names_only_the_person() {
    let check = |what: Asked, summary: &str, answers: [Answer; 2], indexes: &[u64]| {
        let mut lines = Vec::new();
        for (id, answer) in (1..).zip(answers) {
            lines.extend([asked(id * 1_000, id, what.clone()), answered(id * 1_000 + 100, id, answer)]);
        }
        for index in indexes {
            lines.extend(reported_by_all(*index, "operated", "", summary, ["", "operator", ""]));
        }
        s6::check(&ours(lines)).len()
    };
    let refused = || Answer::Refused { why: "no".to_owned() };
    let unknown = || Answer::Unknown { why: "no answer".to_owned() };

    assert_eq!(check(Asked::Resume, "resume", [unknown(), accepted(9)], &[8, 9]), 0);
    assert_eq!(check(Asked::Resume, "resume", [unknown(), accepted(9)], &[8]), 1, "lost");
    assert_eq!(check(Asked::Resume, "resume", [accepted(8), refused()], &[8, 9]), 1, "refused");
    assert_eq!(check(Asked::Resume, "resume", [accepted(8), unknown()], &[8, 9, 10]), 1, "twice");
    assert_eq!(check(Asked::Pause, "pause: operator-1", [unknown(), refused()], &[8]), 0);
    assert_eq!(check(Asked::Pause, "pause: operator-2", [unknown(), refused()], &[8]), 1, "refused");
}

#[test]
fn s6_finds_different_histories() {
    let entry = |node, summary| reported(node, 8, "operated", "", summary, ["", "anna", ""]);
    let all = |summary| {
        vec![entry("strongswan-1", "resume"), entry("strongswan-2", "resume"), entry("witness", summary)]
    };
    assert_eq!(s6::check(&ours(all("resume"))).len(), 0);
    assert_eq!(s6::check(&ours(all("pause: x"))).len(), 1, "another");
    assert_eq!(s6::check(&ours(all("resume")[..2].to_vec())).len(), 1, "the witness does not report it");
}

#[test]
fn s6_finds_answers_in_another_order_than_the_log() {
    let check = |first: u64, second: u64, asked_ms: u64| {
        let mut lines = vec![
            asked(1_000, 1, Asked::Resume),
            answered(1_100, 1, accepted(first)),
            asked(asked_ms, 2, Asked::Resume),
            answered(9_000, 2, accepted(second)),
        ];
        lines.extend(reported_by_all(first, "operated", "", "resume", ["", "operator-1", ""]));
        lines.extend(reported_by_all(second, "operated", "", "resume", ["", "operator-2", ""]));
        s6::check(&ours(lines)).len()
    };
    assert_eq!((check(8, 9, 2_000), check(9, 8, 2_000)), (0, 1));
    assert_eq!(check(9, 8, 1_050), 0, "at the same time");
}

#[test]
fn s6_finds_reads_that_miss_earlier_commands_or_show_later_ones() {
    let check = |asked_ms, returned_ms, applied, paused, linearizable| {
        let mut lines = vec![
            asked(2_000, 1, Asked::Pause),
            answered(2_100, 1, accepted(8)),
            asked(asked_ms, 2, Asked::Read),
            answered(returned_ms, 2, Answer::Seen { linearizable, applied, paused }),
        ];
        lines.extend(reported_by_all(8, "operated", "", "pause: x", ["", "operator-1", ""]));
        s6::check(&ours(lines)).len()
    };
    assert_eq!(check(3_000, 3_100, 8, true, true), 0);
    assert_eq!(check(3_000, 3_100, 7, false, true), 1, "it is stale");
    assert_eq!(check(3_000, 3_100, 7, false, false), 0, "but is marked as stale");
    assert_eq!(check(3_000, 3_100, 8, false, true), 1, "it does not show the pause");
    assert_eq!(check(1_000, 1_900, 8, true, true), 1, "before the command was sent");
    assert_eq!((check(1_000, 2_050, 8, true, true), check(1_000, 2_050, 7, false, true)), (0, 0));
}

#[test]
fn s6_finds_reads_that_go_back() {
    let read = |at_ms, id, applied| {
        let seen = Answer::Seen { linearizable: true, applied, paused: false };
        [asked(at_ms, id, Asked::Read), answered(at_ms + 10, id, seen)]
    };
    let check =
        |first, second| s6::check(&ours([read(1_000, 1, first), read(2_000, 2, second)].concat())).len();
    assert_eq!((check(8, 8), check(8, 9), check(9, 8)), (0, 0, 1));
}

#[test]
fn s6_finds_answers_that_no_order_explains() {
    let read = |at_ms, id, paused| {
        let seen = Answer::Seen { linearizable: true, applied: 8, paused };
        [asked(at_ms, id, Asked::Read), answered(at_ms + 10, id, seen)]
    };
    let pause = |until_ms, answer| [asked(1_000, 1, Asked::Pause), answered(until_ms, 1, answer)];
    let check = |pause: [Line; 2], first: bool, second: bool| {
        let mut lines = pause.to_vec();
        lines.extend(read(1_500, 2, first));
        lines.extend(read(1_600, 3, second));
        lines.extend(reported_by_all(8, "operated", "", "pause: x", ["", "operator-1", ""]));
        linear::check(&ours(lines)).len()
    };
    let slow = || pause(2_000, accepted(8));
    assert_eq!(
        (check(slow(), false, true), check(slow(), true, true), check(slow(), false, false)),
        (0, 0, 0)
    );
    assert_eq!(check(slow(), true, false), 1, "the pause can't have ended");
    assert_eq!(check(pause(1_200, accepted(8)), false, true), 1, "it was acknowledged before");
    let unknown = || pause(1_200, Answer::Unknown { why: "no answer".to_owned() });
    assert_eq!((check(unknown(), false, true), check(unknown(), true, false)), (0, 1));
}

#[test]
fn l1_finds_an_unhealthy_end_and_coverage_a_fault_without_effect() {
    let lines = vec![start("ours"), end(None)];
    let run = Run::of(lines).unwrap();
    assert_eq!(l1::check(&run).len(), 1);
    let missing = coverage::never_landed(&run);
    assert_eq!(missing, ["bridge", "an accepted command", "a confirmed reading", "a call"]);
    let bridge = |landed| {
        let nemesis =
            Nemesis { name: "bridge".to_owned(), whom: "a, b".to_owned(), from_ms: 1, until_ms: 2, landed };
        coverage::never_landed(&ours(vec![Line::Nemesis(nemesis)])).contains(&"bridge".to_owned())
    };
    assert_eq!((bridge(0), bridge(1)), (true, false));
    assert!(Run::of(vec![start("ours")]).is_err(), "the history is incomplete");
}

#[test]
fn s7_finds_a_node_with_an_empty_disk_that_takes_part() {
    let check = |lines: Vec<Line>| {
        let lost = truth(2_000, |state| state.disks_lost = ["witness".to_owned()].into());
        let [begin, let_in] = [0, 4_000].map(|at_ms| truth(at_ms, |_| ()));
        s7::check(&ours([begin, lost, let_in].into_iter().chain(lines).collect())).len()
    };
    let read = |asked_ms, answered_ms, linearizable| {
        let seen = Answer::Seen { linearizable, applied: 9, paused: false };
        check(vec![asked(asked_ms, 1, Asked::Read), answered(answered_ms, 1, seen)])
    };
    assert_eq!(read(2_100, 2_200, true), 1);
    assert_eq!(read(2_100, 2_200, false), 0, "a stale read is allowed");
    assert_eq!(read(1_900, 2_100, true), 0, "it may have been answered before the disk was lost");
    assert_eq!(read(3_900, 4_100, true), 0, "or after it was readmitted");
    assert_eq!(check(vec![asked(2_100, 1, Asked::Pause), answered(2_200, 1, accepted(9))]), 1);
    assert_eq!(check(vec![Line::Call(moved(1, 2_500, "4.1", 1, 2))]), 1);
    assert_eq!(check(vec![Line::Call(moved(1, 4_500, "4.1", 1, 2))]), 0);
}
