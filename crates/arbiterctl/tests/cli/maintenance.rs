//! `drill` and `may-go`: their views and exit codes.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{golden, scenes};
use arbiter_proto::v1::{
    DrillReport, DrilledMove, DrilledSetting, FlowState, OperateReply, PreviewReply, RouteFlow,
    SettingVerdict, StatusReply,
};

/// A node that refuses so many previews, and then accepts the command.
fn node(statuses: Vec<StatusReply>, refusals: usize) -> Fake {
    let refused = PreviewReply {
        answered: scenes::linearizable(),
        refusal: "strongswan-2 is unreachable".to_owned(),
        ..PreviewReply::default()
    };
    let accepted = PreviewReply {
        answered: scenes::linearizable(),
        accepted: true,
        cautions: vec!["it may cost".to_owned()],
        ..PreviewReply::default()
    };
    let reply = OperateReply {
        answered: scenes::linearizable(),
        index: 1,
        accepted: true,
        ..OperateReply::default()
    };
    Fake::start(Play {
        status: statuses.into_iter().map(Say::This).collect(),
        preview: std::iter::repeat_n(refused, refusals).chain([accepted]).map(Say::This).collect(),
        operate: vec![Say::This(reply)],
        ..Play::default()
    })
}

fn passed(answer_ms: u64, advised_ms: Option<u64>) -> DrillReport {
    let made = |to: &str| DrilledMove {
        to: to.to_owned(),
        answer_ms: Some(answer_ms),
        shown_ms: Some(2_400),
        flows_ms: Some(1_900),
        lost_probes: Some(0),
        verified: Some(true),
    };
    let verdict = if advised_ms.is_some() { SettingVerdict::Tight } else { SettingVerdict::Enough }.into();
    DrillReport {
        route: "private-1".to_owned(),
        index: 1,
        passed: true,
        start: "tunnel-1".to_owned(),
        committed: "tunnel-1".to_owned(),
        observed: "tunnel-1".to_owned(),
        moves: vec![made("tunnel-2"), made("tunnel-1")],
        settings: vec![DrilledSetting {
            key: "call_timeout".to_owned(),
            set_ms: 2_000,
            measured_ms: Some(answer_ms),
            verdict,
            advised_ms,
        }],
        ..DrillReport::default()
    }
}

#[test]
fn a_drill_ends_with_its_figures_and_a_verdict() {
    let mut failed = DrillReport {
        passed: false,
        failure: "no traffic flowed on tunnel-2".to_owned(),
        observed: "tunnel-2".to_owned(),
        ..passed(150, None)
    };
    (failed.moves[0].flows_ms, failed.moves[0].lost_probes, failed.moves[0].verified) =
        (None, Some(41), None);
    let mut unverified = passed(150, None);
    (unverified.moves[0].lost_probes, unverified.moves[0].verified) = (None, Some(false));
    let replaced = DrillReport { index: 2, ..passed(150, None) };
    for (name, report, code) in [
        ("passed", passed(150, None), 0),
        ("unverified", unverified, 0),
        ("tight", passed(2_001, Some(4_000)), 3),
        ("failed", failed, 1),
        ("replaced", replaced, 5),
    ] {
        let running = DrillReport { ahead: vec!["tunnel-2".to_owned()], ..passed(150, None) };
        let statuses =
            [None, Some(running), Some(report)].map(|drill| StatusReply { drill, ..scenes::healthy() });
        for (output, ending) in [("table", "txt"), ("json", "json")] {
            let ran = against(&[&node(statuses.to_vec(), 0)], &["drill", "private-1", "--yes", "-o", output]);
            assert_eq!(ran.code, code, "{ran:?}");
            golden::check(&format!("drill/{name}.{ending}"), &ran.transcript());
        }
    }
}

#[test]
fn a_drill_waits_until_a_new_cluster_has_taken_the_route_over_and_measured_it() {
    let mut not_taken_over = scenes::healthy();
    not_taken_over.routes[0].committed.clear();
    let mut not_measured = scenes::healthy();
    not_measured.routes[0].flow =
        Some(RouteFlow { state: FlowState::Unknown.into(), ..RouteFlow::default() });

    for (early, words) in [(not_taken_over, "has taken private-1 over"), (not_measured, "the probes show")] {
        let ended = StatusReply { drill: Some(passed(150, None)), ..scenes::healthy() };
        let fake = node(vec![early.clone(), early, scenes::healthy(), ended], 0);

        let ran = against(&[&fake], &["drill", "private-1", "--yes"]);
        assert_eq!(ran.code, 0, "{ran:?}");
        assert!(ran.transcript().contains(words), "{ran:?}");
    }
}

fn may_go(name: &str) -> StatusReply {
    let mut status = scenes::healthy();
    status.members.iter_mut().filter(|it| it.name == name).for_each(|it| it.may_go_ms = Some(60_000));
    status
}

#[test]
fn may_go_ends_with_0_only_with_the_permission_and_without_routes() {
    let run = |fake: &Fake, words: &[&str]| against(&[fake], &[&["may-go", "--yes"], words].concat());
    let refusing = node(vec![may_go("witness")], 2);
    assert_eq!(run(&refusing, &["witness"]).code, 1);
    refusing.asked(|asked| assert!(asked.operate.is_empty()));
    let waited = run(&refusing, &["witness", "--wait"]);
    assert_eq!(waited.code, 0, "{waited:?}");
    golden::check("may-go/waited.txt", &waited.transcript());

    let expired = run(&node(vec![scenes::healthy()], 0), &["witness"]);
    assert!(expired.code == 1 && expired.err.contains("has ended meanwhile"), "{expired:?}");
    let used = run(&node(vec![may_go("strongswan-1")], 0), &["strongswan-1", "--timeout", "4s"]);
    assert!(used.code == 5 && used.err.contains("strongswan-1 must not go"), "{used:?}");
}

#[test]
fn done_waits_until_nothing_is_missing() {
    let lacking = StatusReply { missing: vec!["witness is unreachable".to_owned()], ..scenes::healthy() };
    let fake = node(vec![lacking.clone(), lacking, scenes::healthy()], 0);
    golden::check(
        "may-go/done.txt",
        &against(&[&fake], &["may-go", "witness", "--done", "--wait", "--yes"]).transcript(),
    );
    fake.asked(|asked| assert_eq!(asked.status.len(), 3));
}

#[test]
fn a_report_from_before_the_command_does_not_show_that_a_voter_lives() {
    let mut status = scenes::healthy();
    (status.members[1].applied, status.members[2].may_go_ms) = (0, Some(60_000));
    for more in [&[][..], &["--done", "--wait"]] {
        let line = [&["may-go", "witness", "--yes", "--timeout", "2s"], more].concat();
        let ran = against(&[&node(vec![status.clone()], 0)], &line);
        assert!(
            ran.code == 5 && ran.transcript().contains("no confirmation yet from strongswan-2"),
            "{ran:?}"
        );
    }
}
