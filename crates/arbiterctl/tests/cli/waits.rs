//! `--wait`: what each command waits for, and the message if the time runs out.

use crate::fake::{Fake, Play, Say};
use crate::run::{Ran, against, command, ran};
use crate::{golden, scenes};
use arbiter_core::health::Code;
use arbiter_proto::v1::{
    GetPolicyReply, HistoryReply, OperateReply, RestartStatus, RouteStatus, StatusReply, Verdict,
};
use std::path::Path;

fn accepted() -> Vec<Say<OperateReply>> {
    let reply = OperateReply {
        answered: scenes::linearizable(),
        index: 430,
        accepted: true,
        ..OperateReply::default()
    };
    vec![Say::This(reply)]
}

fn fake(status: Vec<StatusReply>) -> Fake {
    let status = status.into_iter().map(Say::This).collect();
    Fake::start(Play { status, operate: accepted(), ..Play::default() })
}

/// Route 1 is committed to tunnel 2, and EC2 still shows it on tunnel 1.
fn half_way() -> StatusReply {
    let mut half = scenes::failing_over();
    half.routes[0].observed = "tunnel-1".into();
    half
}

const DRAIN: [&str; 6] = ["drain", "strongswan-1", "--reason", "new kernel", "--yes", "--wait"];

#[test]
fn a_drain_waits_until_ec2_shows_no_route_on_the_gateway() {
    let fake = fake(vec![scenes::healthy(), scenes::healthy(), half_way(), scenes::remediating()]);
    let ran = against(&[&fake], &DRAIN);
    golden::check("waits/drain.txt", &ran.transcript());
    fake.asked(|asked| assert_eq!(asked.status.len(), 4));
}

#[test]
fn a_drain_that_takes_too_long_names_the_remaining_routes() {
    let ran = against(&[&fake(vec![scenes::healthy()])], &[&DRAIN[..], &["--timeout", "700ms"]].concat());
    assert_eq!(ran.code, 5, "{ran:?}");
    golden::check("waits/drain-left.txt", &ran.transcript());
}

#[test]
fn a_pin_waits_until_ec2_shows_the_route_there() {
    let pin = ["pin", "private-1", "tunnel-2", "--yes", "--wait"];
    let fake = fake(vec![scenes::healthy(), half_way(), scenes::remediating()]);
    let ran = against(&[&fake], &pin);
    assert!(
        ran.code == 0 && ran.out.contains("private-1 is on tunnel-2: committed, and EC2 shows it there"),
        "{ran:?}"
    );
    let never = against(&[&self::fake(vec![half_way()])], &[&pin[..], &["--timeout", "700ms"]].concat());
    assert_eq!(never.code, 5, "{never:?}");
}

#[test]
fn a_stale_view_does_not_end_the_wait() {
    let mut stale = scenes::remediating();
    if let Some(answered) = &mut stale.answered {
        answered.linearizable = false;
    }
    let ran =
        against(&[&fake(vec![scenes::healthy(), stale])], &[&DRAIN[..], &["--timeout", "700ms"]].concat());
    assert_eq!(ran.code, 5, "{ran:?}");
    assert!(ran.err.contains("their views are stale"), "{ran:?}");
}

fn apply(status: Vec<StatusReply>, more: &[&str]) -> Ran {
    let example =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml")).unwrap();
    let (policy, _) = arbiter_config::parse_policy(Path::new("example"), &example).unwrap();
    let toml = arbiter_config::render_policy(&policy);
    let policy = GetPolicyReply { answered: scenes::linearizable(), version: 4, toml, ..Default::default() };
    let fake = Fake::start(Play {
        status: status.into_iter().map(Say::This).collect(),
        operate: accepted(),
        get_policy: vec![Say::This(policy)],
        ..Play::default()
    });
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("new.toml"), example.replacen("name = \"vpn\"", "name = \"vpn-2\"", 1))
        .unwrap();
    let words = [&["policy", "apply", "new.toml", "--version", "5", "--wait"], more].concat();
    let output =
        command(&words).env("ARBITER_ENDPOINT", &fake.address).current_dir(&folder).output().unwrap();
    ran(&output, &[&fake.address])
}

#[test]
fn a_policy_waits_until_every_node_has_applied_it() {
    let mut behind = scenes::healthy();
    behind.members[0].applied = 429;
    let ran = apply(vec![behind.clone(), scenes::healthy()], &[]);
    golden::check("waits/policy.txt", &ran.transcript());
    let ran = apply(vec![behind], &["--timeout", "700ms"]);
    assert_eq!(ran.code, 5, "{ran:?}");
    golden::check("waits/policy-behind.txt", &ran.transcript());
    // The report of a node that is unreachable does not count.
    let mut silent = scenes::healthy();
    (silent.members[1].fresh, silent.members[1].applied) = (false, 431);
    let ran = apply(vec![silent], &["--timeout", "700ms"]);
    assert!(ran.code == 5 && ran.err.contains("no confirmation yet from strongswan-2"), "{ran:?}");
}

/// The routes move with the address `public`. All are on this path, and the other one stands by.
fn shared_on(number: usize) -> StatusReply {
    let mut status = scenes::healthy();
    let mut route = status.routes[0].clone();
    (route.committed, route.observed) = (format!("tunnel-{number}"), format!("tunnel-{number}"));
    let standby = &mut route.paths[2 - number];
    (standby.standby, standby.verdict) = (true, Verdict::Unknown.into());
    let named = |id: &str| RouteStatus { id: id.into(), ..route.clone() };
    status.routes = vec![RouteStatus { table: "address".into(), ..named("public") }, named("private-1")];
    status
}

/// Everything has moved to tunnel 2, except for this change.
fn moved_but(change: impl FnOnce(&mut StatusReply)) -> StatusReply {
    let mut status = shared_on(2);
    change(&mut status);
    status
}

fn opening() -> StatusReply {
    moved_but(|status| status.routes.iter_mut().for_each(|it| it.paths[1].set_verdict(Verdict::Unknown)))
}

/// The tunnel has not opened, so its path is held down.
fn came_back() -> StatusReply {
    let mut status = shared_on(1);
    status.routes.iter_mut().for_each(|route| route.paths[1].distrusted = true);
    status
}

const MOVES: [&[&str]; 3] = [
    &DRAIN,
    &["switchover", "public", "tunnel-2", "--yes", "--wait"],
    &["pin", "public", "tunnel-2", "--yes", "--wait"],
];

#[test]
fn a_move_is_finished_only_when_traffic_flows_on_the_new_path() {
    let unread = scenes::alarm(Code::RouteUnread, "private-1", "");
    let unfinished = [
        ("tunnel-2 is Unknown", opening()),
        ("tunnel-2 is Down", moved_but(|it| it.routes[0].paths[1].set_verdict(Verdict::Down))),
        ("tunnel-2 is without its address", moved_but(|it| it.routes[0].paths[1].standby = true)),
        ("private-1", moved_but(|it| it.routes[1].observed = "tunnel-1".into())),
        ("private-1", moved_but(|it| it.routes[1].observed.clear())),
        ("private-1 is unsettled", moved_but(|it| it.unsettled = scenes::failing_over().unsettled)),
        ("private-1 was not read", moved_but(|it| it.alarms = vec![unread])),
        (
            "private-1 was not read",
            moved_but(|it| {
                let route = &mut it.routes[1];
                (route.committed, route.observed, route.observed_age_ms) = Default::default();
            }),
        ),
    ];
    for command in MOVES {
        // Each of them would end the wait before the last status.
        let statuses = unfinished.iter().map(|(_, status)| status.clone());
        let fake = fake([shared_on(1)].into_iter().chain(statuses).chain([shared_on(2)]).collect());
        let ran = against(&[&fake], command);
        assert_eq!((ran.code, fake.asked(|it| it.status.len())), (0, unfinished.len() + 2), "{ran:?}");
    }
    for (why, status) in unfinished {
        let ran = against(&[&fake(vec![status])], &[&DRAIN[..], &["--timeout", "700ms"]].concat());
        assert!(ran.code == 5 && ran.err.contains(why) && ran.err.contains("reboot"), "{why}: {ran:?}");
    }
}

#[test]
fn a_move_fails_when_the_address_comes_back() {
    for command in MOVES {
        let fake = fake(vec![shared_on(1), shared_on(1), opening(), came_back()]);
        let ran = against(&[&fake], command);
        let warning = "strongswan-1 is still needed, and must not be rebooted";
        assert!(ran.code == 1 && ran.err.contains(warning), "{ran:?}");
    }
}

#[test]
fn a_fault_refuses_a_move_only_if_it_is_still_there_after_the_command() {
    let mut faulty = shared_on(1);
    for route in &mut faulty.routes {
        route.switched = "tunnel-2".into();
        (route.paths[1].distrusted, route.paths[1].fault) = (true, Some("it drops SYNs".into()));
    }
    let measured = |age_ms| {
        let mut status = faulty.clone();
        status.routes.iter_mut().for_each(|route| route.paths[1].fault_age_ms = Some(age_ms));
        status
    };

    let repaired = against(&[&fake(vec![measured(60_000), measured(60_000), shared_on(2)])], MOVES[1]);
    assert_eq!(repaired.code, 0, "{repaired:?}");

    let refused = against(&[&fake(vec![measured(60_000), measured(0)])], MOVES[1]);
    assert!(refused.code == 1 && refused.err.contains("stays pending"), "{refused:?}");
}

#[test]
fn an_old_view_does_not_show_that_the_address_has_come_back() {
    let stale = StatusReply { answered: scenes::no_quorum().answered, ..came_back() };
    let ran = against(&[&fake(vec![shared_on(1), opening(), stale, shared_on(2)])], &DRAIN);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn a_drain_does_not_wait_for_a_route_that_the_cluster_leaves_alone() {
    let mut status = scenes::remediating();
    status.routes[1] = scenes::observing().routes.remove(1);
    let ran = against(&[&fake(vec![status])], &DRAIN);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn a_restart_fails_when_the_address_comes_back_before_the_stop() {
    let requested = |mut status: StatusReply| {
        status.gateways[0].restart = Some(RestartStatus::default());
        Say::This(status)
    };
    let fake = Fake::start(Play {
        status: [shared_on(1), opening(), came_back()].map(requested).into(),
        operate: accepted(),
        history: vec![Say::This(HistoryReply { answered: scenes::linearizable(), events: vec![] })],
        ..Play::default()
    });
    let ran = against(&[&fake], &[&crate::restart::RESTART[..], &["--timeout", "10s"]].concat());
    assert!(
        ran.code == 1 && ran.err.contains("must not be rebooted") && ran.err.contains("--cancel"),
        "{ran:?}"
    );
}
