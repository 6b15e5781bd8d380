//! Commands with confirmation: each describes its effect, is sent only after a yes, and sends exactly one operation.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{backup, doctor, golden, scenes};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{
    AddMember, CancelRestart, Drain, OperateReply, Pin, PromoteMember, Readmit, RemoveMember, ReplaceGateway,
    RestartGateway, SetMode, StatusReply, Undrain, Unpin,
};

fn fake(status: StatusReply) -> Fake {
    let reply = OperateReply {
        answered: scenes::linearizable(),
        index: 432,
        accepted: true,
        ..OperateReply::default()
    };
    Fake::start(Play {
        status: vec![Say::This(status)],
        operate: vec![Say::This(reply)],
        doctor: vec![Say::This(doctor::sound())],
        ..backup::play(scenes::healthy(), &backup::example())
    })
}

const REPLACE: [&str; 7] =
    ["gateway", "replace", "strongswan-1", "--instance", "i-0abc", "--eni", "eni-0def"];
const RESTART: [&str; 5] = ["gateway", "restart", "strongswan-1", "--reason", "it leaks memory"];
const DRAIN: [&str; 4] = ["drain", "strongswan-1", "--reason", "new kernel"];

/// All these commands, with the names of their golden files and the expected operations.
fn all() -> Vec<(&'static str, Vec<&'static str>, Operation)> {
    vec![
        (
            "member-add",
            vec!["member", "add", "strongswan-3", "--id", "4", "--address", "172.16.3.10:7400"],
            Operation::AddMember(AddMember {
                node: "strongswan-3".into(),
                id: 4,
                address: "172.16.3.10:7400".into(),
            }),
        ),
        (
            "member-promote",
            vec!["member", "promote", "witness"],
            Operation::PromoteMember(PromoteMember { node: "witness".into() }),
        ),
        (
            "member-remove",
            vec!["member", "remove", "2"],
            Operation::RemoveMember(RemoveMember { node: "2".into() }),
        ),
        (
            "member-replace",
            vec!["member", "replace", "strongswan-1"],
            Operation::Readmit(Readmit { node: "strongswan-1".into() }),
        ),
        (
            "drain",
            DRAIN.to_vec(),
            Operation::Drain(Drain { gateway: "strongswan-1".into(), reason: "new kernel".into() }),
        ),
        (
            "undrain",
            vec!["undrain", "strongswan-1"],
            Operation::Undrain(Undrain { gateway: "strongswan-1".into() }),
        ),
        (
            "pin",
            vec!["pin", "private-1", "tunnel-2"],
            Operation::Pin(Pin { route: "private-1".into(), path: "tunnel-2".into(), reason: String::new() }),
        ),
        ("unpin", vec!["unpin", "private-1"], Operation::Unpin(Unpin { route: "private-1".into() })),
        ("observe", vec!["mode", "observe"], Operation::SetMode(SetMode { observe: true })),
        ("act", vec!["mode", "act"], Operation::SetMode(SetMode { observe: false })),
        (
            "restart",
            RESTART.to_vec(),
            Operation::RestartGateway(RestartGateway {
                gateway: "strongswan-1".into(),
                reason: "it leaks memory".into(),
                force: false,
            }),
        ),
        (
            "restart-cancel",
            vec!["gateway", "restart", "strongswan-1", "--cancel"],
            Operation::CancelRestart(CancelRestart { gateway: "strongswan-1".into() }),
        ),
        (
            "replace",
            REPLACE.to_vec(),
            Operation::ReplaceGateway(ReplaceGateway {
                gateway: "strongswan-1".into(),
                instance: "i-0abc".into(),
                interface: "eni-0def".into(),
            }),
        ),
    ]
}

#[test]
fn each_command_describes_its_effect_and_needs_confirmation() {
    let fake = fake(scenes::healthy());
    for (name, words, _) in all() {
        let ran = against(&[&fake], &words);
        assert_eq!(ran.code, 2, "{ran:?}");
        golden::check(&format!("overrides/{name}-unconfirmed.txt"), &ran.transcript());
    }
    fake.asked(|asked| assert!(asked.operate.is_empty()));
}

#[test]
fn each_command_sends_its_operation_and_reports_the_log_index() {
    for (name, words, expected) in all() {
        let fake = fake(scenes::healthy());
        for (output, extension) in [("table", "txt"), ("json", "json")] {
            let ran = against(&[&fake], &[&words[..], &["--yes", "-o", output]].concat());
            assert_eq!(ran.code, 0, "{ran:?}");
            golden::check(&format!("overrides/{name}.{extension}"), &ran.transcript());
        }
        fake.asked(|asked| {
            assert_eq!(asked.operate.len(), 2);
            assert!(asked.operate.iter().all(|request| request.operation.as_ref() == Some(&expected)));
            assert_ne!(asked.operate[0].request_id, asked.operate[1].request_id);
        });
    }
}

#[test]
fn the_question_names_what_is_in_force() {
    let mut alone = scenes::remediating();
    alone.routes[0].pinned = "tunnel-2".into();
    alone.gateways[1].drained = "new kernel".into();
    let cases: [(&str, StatusReply, &[&str]); 4] = [
        ("unpin-away", alone.clone(), &["unpin", "private-1"]),
        ("undrain-drained", alone.clone(), &["undrain", "strongswan-2"]),
        ("member-replace-silent", alone, &["member", "replace", "strongswan-1"]),
        ("drain-paused", scenes::paused(), &DRAIN),
    ];
    for (name, status, words) in cases {
        golden::check(&format!("overrides/{name}.txt"), &against(&[&fake(status)], words).transcript());
    }
    let ran = against(&[&fake(scenes::healthy())], &[&RESTART[..], &["--force"]].concat());
    assert!(ran.err.contains("restart strongswan-1 (it leaks memory) BY FORCE"), "{ran:?}");
}

#[test]
fn an_unknown_name_is_refused_with_a_suggestion() {
    let fake = fake(scenes::healthy());
    let cases: [(&str, &[&str]); 4] = [
        ("write `strongswan-1`", &["drain", "strongswan1", "--reason", "x", "--yes"]),
        ("write `private-1`", &["unpin", "privat-1", "--yes"]),
        ("write `tunnel-2`", &["pin", "private-1", "tunel-2", "--yes"]),
        ("write `witness`", &["member", "replace", "witnes", "--yes"]),
    ];
    for (hint, words) in cases {
        let ran = against(&[&fake], words);
        assert_eq!(ran.code, 1, "{ran:?}");
        assert!(ran.err.contains(hint) && ran.err.contains("nothing was changed"), "{ran:?}");
    }
    fake.asked(|asked| assert!(asked.operate.is_empty()));
}

#[test]
fn a_readmission_that_may_have_arrived_is_not_sent_to_another_node() {
    let play =
        |say| Play { status: vec![Say::This(scenes::healthy())], operate: vec![say], ..Play::default() };
    let (silent, other) = (Fake::start(play(Say::Nothing)), fake(scenes::healthy()));
    let words = ["member", "replace", "strongswan-1", "--yes", "--timeout", "800ms"];
    let ran = against(&[&silent, &other], &words);
    assert_eq!(ran.code, 5, "{ran:?}");
    other.asked(|asked| assert!(asked.operate.is_empty()));
}

#[test]
fn no_command_waits_for_a_route_to_move_to_a_drained_gateway() {
    let mut status = scenes::healthy();
    status.gateways[1].drained = "new disk".into();
    let fake = fake(status);
    for command in [&DRAIN[..], &["pin", "private-1", "tunnel-2"]] {
        let ran = against(&[&fake], &[command, &["--yes", "--wait", "--timeout", "20s"]].concat());
        let why = "; strongswan-2 is drained (new disk). `arbiterctl undrain strongswan-2` ends that";
        assert!(ran.code == 5 && ran.err.contains("can't finish now") && ran.err.contains(why), "{ran:?}");
    }
}

#[test]
fn no_command_waits_for_a_move_during_a_pause_or_in_observe_mode() {
    let commands = [&DRAIN[..], &["pin", "private-1", "tunnel-2"], &["switchover", "private-1", "tunnel-2"]];
    for (status, why) in [(scenes::paused(), "pause"), (scenes::observing(), "observe")] {
        let fake = fake(status);
        for command in commands {
            let ran = against(&[&fake], &[command, &["--yes", "--wait", "--timeout", "20s"]].concat());
            let said = ran.err.split_once("can't finish now").map(|(_, said)| said);
            assert!(ran.code == 5 && said.is_some_and(|said| said.contains(why)), "{ran:?}");
        }
    }
}
