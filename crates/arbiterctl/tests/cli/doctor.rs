//! `doctor`: its views, errors and exit codes.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{golden, scenes};
use arbiter_core::health::Code;
use arbiter_proto::v1::{
    Alarm, BgpSession, BgpState, DoctorReply, Examination, Finding, MissingFeature, PathProof,
};
use tonic::Status;

fn nodes() -> Vec<String> {
    ["strongswan-1", "strongswan-2", "witness"].map(str::to_owned).to_vec()
}

fn node(reply: DoctorReply) -> Fake {
    Fake::start(Play { doctor: vec![Say::This(reply)], ..Play::default() })
}

pub fn sound() -> DoctorReply {
    DoctorReply { answered: scenes::linearizable(), nodes: nodes(), ..DoctorReply::default() }
}

fn found(alarm: Alarm, by: &[&str]) -> Finding {
    Finding { alarm: Some(alarm), said_by: by.iter().map(|node| (*node).to_owned()).collect() }
}

/// One node lacks a permission, a gateway has no Elastic IP, and a node does not answer.
fn ill() -> DoctorReply {
    let all = ["strongswan-1", "strongswan-2", "witness"];
    let instance = "i-0a1c3e5d7c9f2a4b6";
    let denied = Alarm {
        remedy: format!("allow ec2:StopInstances on {instance} to the node's role"),
        ..scenes::alarm(
            Code::NotPermitted,
            "StopInstances",
            &format!(
                "on {instance}: UnauthorizedOperation: You are not authorized to perform this operation."
            ),
        )
    };
    let address =
        "interface eni-2d75e606: after a stop its address would change, and the tunnel could not come back";
    DoctorReply {
        nodes: nodes()[1..].to_vec(),
        age_ms: 4_200,
        paths: [
            ("tunnel-1", true, None),
            ("tunnel-2", false, Some(1_767_225_600_000)),
            ("branch-2", false, None),
        ]
        .map(|(path, up, proved_wall_ms)| PathProof {
            path: path.to_owned(),
            up,
            proved_wall_ms,
            unverified: false,
        })
        .to_vec(),
        bgp_sessions: [(1, BgpState::Established), (2, BgpState::Lost)]
            .map(|(number, state)| BgpSession {
                path: format!("tunnel-{number}"),
                router: format!("169.254.{number}00.1"),
                state: state.into(),
                announced_prefixes: Some(4),
                received_prefixes: Some(u32::from(state == BgpState::Established)),
                last_notification: (state == BgpState::Lost)
                    .then(|| "Maximum number of prefixes reached".to_owned()),
            })
            .to_vec(),
        admitted_by_hand: vec!["witness: the policy names no `interface` for this node".to_owned()],
        missing: vec![MissingFeature {
            name: "receiver".into(),
            costs: "nobody is told".into(),
            remedy: "`arbiterctl notify add slack`".into(),
        }],
        failed_drill: Some("no traffic was seen on tunnel-2 after 3.4s".to_owned()),
        findings: vec![
            found(denied, &["witness"]),
            found(scenes::alarm(Code::NoElasticIp, "strongswan-2", address), &all[1..]),
            found(scenes::alarm(Code::NotExamined, "strongswan-1", "it is unreachable"), &["witness"]),
        ],
        ..sound()
    }
}

#[test]
fn every_view() {
    for (name, reply, code) in [("sound", sound(), 0), ("ill", ill(), 3)] {
        let fake = node(reply);
        for (output, file) in [("table", "doctor.txt"), ("wide", "doctor-wide.txt"), ("json", "doctor.json")]
        {
            let ran = against(&[&fake], &["doctor", "-o", output]);
            assert_eq!((ran.code, ran.err.as_str()), (code, ""), "{name} {output}");
            golden::check(&format!("doctor/{name}-{file}"), &ran.out);
        }
        fake.asked(|asked| assert!(asked.doctor.iter().all(|request| !request.own)));
    }
}

#[test]
fn findings_for_information_are_shown_and_end_with_0() {
    let detail = "ReplaceRoute on rtb-468f5222; ReplaceRoute on rtb-4b8f522f";
    let missing = scenes::alarm(Code::MissingToAct, "vpn", detail);
    let fake = node(DoctorReply { findings: vec![found(missing, &["witness"])], ..sound() });
    let ran = against(&[&fake], &["doctor"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("FINDINGS   1 info\n") && ran.out.contains(detail), "{ran:?}");
}

#[test]
fn a_single_node_can_be_asked_without_a_quorum() {
    let mut reply = sound();
    reply.nodes.truncate(1);
    reply.findings = vec![found(scenes::alarm(Code::NoLeader, "vpn", ""), &["strongswan-1"])];
    if let Some(answered) = &mut reply.answered {
        answered.by = "strongswan-1".into();
        answered.linearizable = false;
        answered.stale_because = "no leader is known".into();
    }
    let fake = node(reply);
    let ran = against(&[&fake], &["doctor"]);
    golden::check("doctor/no-quorum.txt", &ran.transcript());
    assert_eq!(ran.code, 4);
    assert_eq!(against(&[&fake], &["doctor", "--stale"]).code, 3, "it was asked for, and something is wrong");
    fake.asked(|asked| assert!(asked.doctor[1].asking.unwrap().stale));
}

#[test]
fn an_older_or_silent_node_is_reported() {
    let older = Status::unimplemented("");
    let fake = Fake::start(Play { doctor: vec![Say::Error(older)], ..Play::default() });
    golden::check("doctor/older-node.txt", &against(&[&fake], &["doctor"]).transcript());
    let silent = Fake::start(Play { doctor: vec![Say::Nothing], ..Play::default() });
    let ran = against(&[&silent], &["doctor", "--timeout", "500ms"]);
    golden::check("doctor/silent-node.txt", &ran.transcript());
}

#[test]
fn status_shows_the_newest_examination() {
    let mut status = scenes::healthy();
    let mut line = |findings: u32| {
        status.examination = Some(Examination { age_ms: 754_321, nodes: nodes(), findings });
        let fake = Fake::start(Play { status: vec![Say::This(status.clone())], ..Play::default() });
        let json = against(&[&fake], &["status", "-o", "json"]).out;
        golden::check(&format!("doctor/status-{findings}.json"), &json);
        let ran = against(&[&fake], &["status"]);
        ran.out.lines().find(|line| line.starts_with("PREFLIGHT")).unwrap().to_owned()
    };
    assert_eq!(line(0), "PREFLIGHT  3 nodes, 12m34s ago: nothing found (`arbiterctl doctor`)");
    assert_eq!(line(2), "PREFLIGHT  3 nodes, 12m34s ago: 2 findings (`arbiterctl doctor`)");
}
