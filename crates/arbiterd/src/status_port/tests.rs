//! Tests of the metrics, the page and the health checks with canned snapshots.

use super::canned;
use super::situations::Situation;
use arbiter_control::Snapshot;
use arbiter_control::consensus::Role;
use arbiter_core::doctor::Finding;
use arbiter_core::follow::{FollowedRoute, Preference};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{Epoch, LogIndex, NodeId};
use arbiter_core::line::{LineQuality, Spell};
use arbiter_core::report::{Report, ReportedProbe};
use arbiter_proto::story::Story;
use arbiter_proto::v1;
use arbiter_proto::words::{Span, Style};
use arbiter_web::day::Today;
use arbiter_web::{PageData, health, metrics, page};
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

const LEASE_MS: u64 = 900;

/// Compares with `tests/golden/http/NAME`.
#[track_caller]
fn golden(name: &str, found: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/http").join(name);
    expectorate::assert_contents(path, found);
}

fn data(snapshot: &Snapshot) -> PageData {
    let (status, events) = canned::replies(snapshot);
    let other_pages = [("strongswan-1".to_owned(), "172.16.1.157:7480".to_owned())].into();
    PageData { status, events, today: Today::default(), wall_ms: snapshot.wall_ms.0, other_pages }
}

fn page_of(snapshot: &Snapshot) -> String {
    page::write(&data(snapshot))
}

fn metrics_of(snapshot: &Snapshot) -> String {
    metrics::write(snapshot, LEASE_MS) + &metrics::line_days(&canned::diary(snapshot).lines())
}

/// The golden files must not depend on the version.
fn without_version(text: &str) -> String {
    text.replace(env!("CARGO_PKG_VERSION"), "VERSION")
}

#[test]
fn metrics_equal_the_golden_files() {
    golden("metrics-well.txt", &without_version(&metrics_of(&canned::well())));
    golden("metrics-trouble.txt", &without_version(&metrics_of(&canned::trouble())));
}

#[test]
fn a_leader_without_a_majority_does_not_count_as_leader() {
    let mut snapshot = canned::well();
    assert!(metrics::write(&snapshot, LEASE_MS).contains("\narbiter_leader 1\n"));
    snapshot.view.quorum_acked_ms = Some(LEASE_MS + 1);
    assert!(metrics::write(&snapshot, LEASE_MS).contains("\narbiter_leader 0\n"));
}

#[test]
fn the_page_equals_the_golden_files() {
    // Line ends where the browser ignores them, so that a difference can be read.
    let in_lines = |page: String| {
        let blocks = ["h1", "h2", "p", "li", "dd", "tr", "summary", "details", "header", "g", "svg"];
        blocks.iter().fold(page, |page, tag| page.replace(&format!("</{tag}>"), &format!("</{tag}>\n")))
            + "\n"
    };
    let golden = |name: &str, page: String| golden(name, &in_lines(page));
    for situation in Situation::ALL {
        let snapshot = situation.snapshot();
        let today = situation.today(&snapshot);
        golden(
            &format!("page-{}.html", situation.name()),
            page::write(&PageData { today, ..data(&snapshot) }),
        );
    }
    golden("page-trouble.html", page_of(&canned::trouble()));
    golden("page-nothing.html", page_of(&canned::nothing()));
}

#[test]
fn each_situation_is_told_in_one_line() {
    use Style::{Bad, Good, Warn};
    let told = Situation::ALL.map(|situation| Story::of(&data(&situation.snapshot()).status).headline);
    let expected = [
        (Good, "The paths in use are up (traffic is unmeasured)"),
        (Warn, "The paths in use are up (traffic is unmeasured), but the next failure will not fail over"),
        (Warn, "The paths in use are up (traffic is unmeasured), but the next failure will not fail over"),
        (Warn, "Traffic takes a detour, but the next failure will not fail over"),
        (Warn, "The paths in use are up (traffic is unmeasured), but no route can move"),
        (Warn, "It is unknown whether the traffic of private-2 flows, and no route can move"),
        (Warn, "The paths in use are up (traffic is unmeasured), but no route can move"),
        (Bad, "No traffic flows"),
    ];
    assert_eq!(told, expected.map(|(style, text)| Span::new(style, text)));
}

#[test]
fn a_silent_witness_is_named_in_the_banner_and_a_dead_leader_is_none() {
    let mut snapshot = canned::well();
    snapshot.reports[2].1 = Some(60_000);
    snapshot.leader = None;
    let status = data(&snapshot).status;
    let Story { headline, happened, .. } = Story::of(&status);
    assert_eq!(headline.style, Style::Warn);
    assert_eq!(
        happened,
        [
            "witness is unreachable.",
            "`arbiterctl doctor` names the routes that no probe follows to the site."
        ]
    );
    assert!(status.leader.is_empty() && status.members.iter().all(|member| member.role != "leader"));
}

/// `scripts/internal/promtool` finds or builds it. The test is never skipped, because only promtool knows all of Prometheus' conventions.
fn promtool() -> PathBuf {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/internal/promtool");
    let found = Command::new(script).stderr(Stdio::inherit()).output();
    let found = found.unwrap_or_else(|error| panic!("{script} can't be run: {error}"));
    assert!(found.status.success(), "promtool is missing: run scripts/internal/promtool and do what it says");
    PathBuf::from(String::from_utf8(found.stdout).unwrap().trim())
}

/// The errors that promtool reports.
fn checked(promtool: &Path, text: &str) -> Result<(), String> {
    let mut tool = Command::new(promtool)
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    tool.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    let ended = tool.wait_with_output().unwrap();
    let said = [ended.stdout, ended.stderr].concat();
    if ended.status.success() && said.is_empty() { Ok(()) } else { Err(String::from_utf8(said).unwrap()) }
}

#[test]
fn promtool_finds_nothing_wrong() {
    let promtool = promtool();
    for snapshot in [canned::well(), canned::trouble(), canned::nothing()] {
        checked(&promtool, &metrics_of(&snapshot)).unwrap_or_else(|said| panic!("{said}"));
    }
    // Make sure that it finds errors.
    let text = metrics::write(&canned::well(), LEASE_MS).replace("arbiter_calls_total", "arbiter_calls");
    let said = checked(&promtool, &text).expect_err("a counter without _total");
    assert!(said.contains("arbiter_calls"), "{said}");
}

/// The label values in a text, without those of `le`.
fn label_values(text: &str) -> BTreeSet<String> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let labels =
        lines.filter_map(|line| line.split_once('{')?.1.rsplit_once('}')).flat_map(|(it, _)| it.split(','));
    let values = labels.filter_map(|label| label.split_once('=')).filter(|(name, _)| *name != "le");
    values.map(|(_, value)| value.trim_matches('"').to_owned()).collect()
}

#[test]
fn only_names_in_the_policy_become_labels() {
    let mut snapshot = canned::trouble();
    let known = label_values(&metrics::write(&snapshot, LEASE_MS));
    let stranger = ReportedProbe { error: Some("e".repeat(1_000)), ..ReportedProbe::default() };
    for (report, _) in &mut snapshot.reports {
        report.probes.extend((0..1_000).map(|n| (format!("stranger-{n}").as_str().into(), stranger.clone())));
    }
    snapshot.reports.push((Report { node: NodeId(99), ..Report::default() }, Some(3)));
    for alarm in &mut snapshot.alarms {
        alarm.subject = "s".repeat(100);
    }
    let said = metrics::write(&snapshot, LEASE_MS);
    assert_eq!(label_values(&said), known);
    let codes = said.lines().filter(|line| line.starts_with("arbiter_alarms{")).count();
    assert_eq!(codes, Code::ALL.len(), "each code has its sample, raised or not");
}

#[test]
fn the_page_has_the_content_of_the_status_and_escapes_it() {
    let snapshot = canned::trouble();
    let (status, _) = canned::replies(&snapshot);
    let page = page_of(&snapshot);
    let shown = page.replace("<code>", "`").replace("</code>", "`");
    let shown = shown.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"");
    let shown = shown.replace("&amp;", "&");
    let mut said: Vec<&str> = vec![&status.leader, &status.next_failure, &status.cluster, &status.cluster_id];
    for route in &status.routes {
        said.extend([&*route.id, &route.desired, &route.committed, &route.observed, &route.home]);
        said.extend(route.why.iter().map(String::as_str));
    }
    for gateway in &status.gateways {
        said.extend([&*gateway.id, &gateway.zone, &gateway.node, &gateway.instance, &gateway.state]);
    }
    for alarm in &status.alarms {
        said.extend([
            &*alarm.code,
            &alarm.urgency,
            &alarm.title,
            &alarm.subject,
            &alarm.detail,
            &alarm.remedy,
        ]);
    }
    for probe in &status.probes {
        said.extend([&*probe.id, &probe.observer, &probe.target, &probe.error]);
    }
    assert!(said.len() > 50, "{said:?}");
    for each in said {
        assert!(shown.contains(each), "the page does not say {each:?}");
    }
    for markup in ["<script", "<b>host"] {
        assert!(!page.contains(markup), "{markup}");
    }
}

#[test]
fn a_cluster_of_any_size_has_a_readable_picture_and_a_page_of_bounded_size() {
    let mut data = data(&canned::well());
    let status = &mut data.status;
    let (route, gateway) = (status.routes[0].clone(), status.gateways[0].clone());
    status.gateways =
        (0..9).map(|n| v1::GatewayStatus { id: format!("gw-{n}"), ..gateway.clone() }).collect();
    let path = |n: usize| {
        let (id, gateway) = (format!("tunnel-{n}"), format!("gw-{}", n % 9));
        v1::PathStatus { id, gateway, ..route.paths[0].clone() }
    };
    let route = |n: usize| {
        let (id, committed) = (format!("private-{n}"), format!("tunnel-{n}"));
        let (observed, home) = (committed.clone(), committed.clone());
        v1::RouteStatus { id, committed, observed, home, paths: vec![path(n), path(n + 1)], ..route.clone() }
    };
    status.routes = (0..2_000).map(route).collect();
    let page = page::write(&data);
    assert!(page.len() < 400_000, "{}", page.len());
    assert!(page.contains("<title>222 routes, to 10.10.0.0/16, private-"), "routes are grouped");
    assert!(page.matches("<rect").count() < 100, "{}", page.matches("<rect").count());
}

#[test]
fn findings_for_information_are_not_counted() {
    let mut snapshot = canned::trouble();
    let count = |snapshot: &Snapshot| canned::replies(snapshot).0.examination.unwrap().findings;
    let before = count(&snapshot);
    let alarm = Alarm::new(Code::MissingToAct, "vpn", "ReplaceRoute on rtb-1");
    snapshot.examined.as_mut().unwrap().findings.push(Finding { alarm, said_by: vec![] });
    assert_eq!((before, count(&snapshot)), (1, 1));
}

#[test]
fn a_requested_restart_shows_its_reason_to_wait_only_if_there_is_one() {
    let snapshot = canned::well();
    let mut data = data(&snapshot);
    let mut note = |why: &str| {
        data.status.gateways[0].restart =
            Some(v1::RestartStatus { waits_for: why.to_owned(), ..v1::RestartStatus::default() });
        page::write(&data)
    };
    let waits = "waits for its restart (, by , 0ms left)";
    assert!(note("private-1 moves first").contains(&format!("{waits}: private-1 moves first<")));
    let page = note("");
    assert!(page.contains(&format!("{waits}<")), "{page}");
}

/// The followed cluster uses tunnel-2 for the first route, so tunnel-2 is the home of this route. It is on tunnel-1.
#[test]
fn a_route_that_follows_is_off_home_unless_it_is_on_the_matching_path() {
    let mut snapshot = canned::well();
    let off_home = |snapshot: &Snapshot, count: usize| {
        metrics::write(snapshot, LEASE_MS).contains(&format!("\narbiter_routes_off_home {count}\n"))
    };
    assert!(off_home(&snapshot, 0));
    let state = Arc::make_mut(&mut snapshot.state);
    let policy = Arc::make_mut(&mut state.policy);
    policy.paths[1].follows = Some("tunnel-2".into());
    let route = &mut policy.routes[0];
    route.follows = Some("private-1".into());
    let assigned = FollowedRoute { path: "tunnel-2".into(), epoch: Epoch(7), index: LogIndex(9) };
    let preference =
        Preference { cluster: "c-2".into(), route: "private-1".into(), assigned, noted: LogIndex(5) };
    state.preferences.insert(route.id.clone(), preference);
    assert!(off_home(&snapshot, 1));
}

#[test]
fn a_stale_page_says_so_and_an_event_with_a_wrong_time_is_shown() {
    let snapshot = canned::well();
    let mut data = data(&snapshot);
    let answered = data.status.answered.as_mut().unwrap();
    (answered.linearizable, answered.stale_because) = (false, "no leader is known".to_owned());
    data.events[0].wall_ms = u64::MAX;
    let page = page::write(&data);
    assert_eq!(page.matches("STALE (no leader is known)").count(), 2, "at the top and at the end");
}

#[test]
fn ready_means_a_member_that_hears_its_leader() {
    let judged = |change: fn(&mut Snapshot)| {
        let mut snapshot = canned::well();
        change(&mut snapshot);
        let health = health::ready(&snapshot, LEASE_MS);
        (health.good, health.because)
    };
    assert!(judged(|_| {}).0);
    assert!(judged(|snapshot| snapshot.view.quorum_acked_ms = Some(LEASE_MS)).0);
    assert!(
        !judged(|snapshot| snapshot.view.quorum_acked_ms = Some(LEASE_MS + 1)).0,
        "a leader without a majority"
    );
    assert!(!judged(|snapshot| snapshot.view.quorum_acked_ms = None).0);
    assert!(!judged(|snapshot| snapshot.view.leader = None).0);
    assert!(
        !judged(|snapshot| snapshot.view.voters.retain(|voter| *voter != canned::WITNESS)).0,
        "not a member"
    );
    assert!(!judged(|snapshot| snapshot.view.fatal = Some("the disk".to_owned())).0);
    let as_follower = |heard| {
        let mut snapshot = canned::well();
        snapshot.view.role = Role::Follower;
        (snapshot.view.leader, snapshot.view.leader_heard_ms) = (Some(NodeId(1)), heard);
        health::ready(&snapshot, LEASE_MS).good
    };
    assert_eq!([Some(LEASE_MS), Some(LEASE_MS + 1), None].map(as_follower), [true, false, false]);
    let snapshot = canned::nothing();
    assert!(!health::ready(&snapshot, LEASE_MS).good, "not formed");
}

#[test]
fn only_an_acknowledged_leader_with_an_epoch_is_the_leader() {
    let judged = |change: fn(&mut Snapshot)| {
        let mut snapshot = canned::well();
        change(&mut snapshot);
        health::leader(&snapshot, LEASE_MS).good
    };
    assert!(judged(|_| {}));
    assert!(!judged(|snapshot| snapshot.epoch = None), "elected, without an epoch");
    assert!(!judged(|snapshot| snapshot.view.quorum_acked_ms = Some(LEASE_MS + 1)), "without a majority");
    assert!(!judged(|snapshot| snapshot.view.quorum_acked_ms = None));
    assert!(!judged(|snapshot| snapshot.view.role = Role::Follower), "no longer the leader");
}

#[test]
fn a_bad_line_looks_well_nowhere() {
    let lossy = Some(Spell::default());
    let line = LineQuality {
        loss_permille: 360,
        round_trip_us: 12_000,
        lossy,
        times_bad: 1,
        ..LineQuality::default()
    };
    let snapshot = canned::with_line(Some(&line));
    let today = canned::diary(&snapshot).today(&snapshot);
    let shown = page::write(&PageData { today, ..data(&snapshot) }) + &metrics_of(&snapshot);
    for expected in [
        "<title>IMPAIRED",
        "banner warn",
        "The link of tunnel-1 is degraded.",
        "<g class=\"impaired\"><title>tunnel-1, degraded link",
        "<rect class=\"impaired\"",
        "tunnel-1: 30s bad in total",
        "36% loss, 12ms",
        "arbiter_path_line{path=\"tunnel-1\",grade=\"bad\"} 1",
        "arbiter_path_worst_loss_ratio{path=\"tunnel-1\"} 0.36",
    ] {
        assert!(shown.contains(expected), "{expected}");
    }
    assert!(page_of(&canned::with_line(Some(&LineQuality { lossy: None, ..line }))).contains("on probation"));
}

#[test]
fn a_line_that_nothing_measures_has_no_figures() {
    let snapshot = canned::with_line(None);
    let path = &data(&snapshot).status.routes[0].paths[0];
    assert_eq!((path.grade(), path.line, path.day), (v1::LineGrade::Unknown, None, None));
    assert!(!metrics_of(&snapshot).contains("{path=\"tunnel-1\"}"));
}

#[test]
fn with_replies_from_a_site_that_follows_a_failover_is_promised() {
    let headline = Story::of(&data(&canned::well_and_measured()).status).headline;
    assert_eq!(headline, Span::new(Style::Good, "Traffic flows, and the next failure will fail over"));
}

#[test]
fn no_failover_is_promised_while_the_probes_of_the_standby_have_no_result() {
    use arbiter_control::next_failure::NextFailure;
    use arbiter_core::assessment::{Assessment, Gap};

    let mut snapshot = canned::well_and_measured();
    assert_eq!(NextFailure::among(&snapshot, 3, 3).is_survived, Some(true));

    let route = &snapshot.state.policy.routes[0];
    let standby = snapshot.plan.paths.get_mut(&route.paths[1]).unwrap();
    standby.assessed.routes.insert(route.id.clone(), Assessment::Unmeasured(Gap::Pending));

    let next = NextFailure::among(&snapshot, 3, 3);
    assert_eq!(next.is_survived, None);
    assert!(next.description.contains("the probes of tunnel-2 have no result yet"), "{}", next.description);
    assert_eq!(NextFailure::among(&snapshot, 3, 2).is_survived, Some(false), "a known risk is still told");
}

#[test]
fn with_bgp_a_failover_is_promised_only_after_a_drill_of_each_path() {
    use arbiter_control::next_failure::NextFailure;
    use arbiter_core::ids::PathId;
    use arbiter_core::policy::{Bgp, Probe, ProbeKind, Subject};
    use arbiter_core::site_signal::{Reaction, Reactions};

    let mut snapshot = canned::well_and_measured();
    let policy = Arc::make_mut(&mut Arc::make_mut(&mut snapshot.state).policy);
    policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, networks: Vec::new(), secret: None });
    let pings = policy.probes.iter().filter(|probe| matches!(probe.subject, Subject::Path(_)));
    let sessions: Vec<_> =
        pings.map(|ping| Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..ping.clone() }).collect();
    policy.probes.extend(sessions);

    for (path, route) in [("tunnel-1", "private-1"), ("tunnel-2", "private-2")] {
        let next = NextFailure::among(&snapshot, 3, 3);
        assert_eq!(next.is_survived, None);
        assert!(next.description.contains(&format!("the site's replies off {path}")), "{}", next.description);
        let steps = arbiter_maintenance::drill::unproved_return_paths(&snapshot);
        assert!(steps[&PathId::from(path)].ends_with(&format!("`arbiterctl drill {route}`")), "{steps:?}");

        let followed =
            Reactions { to_move: Some(Reaction::Follows { after_ms: 200 }), to_withheld_pings: None };
        Arc::make_mut(&mut snapshot.state).reactions.insert(path.into(), followed);
    }
    assert_eq!(NextFailure::among(&snapshot, 3, 3).is_survived, Some(true));
}

#[test]
fn a_held_down_standby_is_a_doubt_and_no_certain_outage() {
    use arbiter_control::next_failure::NextFailure;
    use arbiter_core::state::{HoldDown, Reason};

    let mut snapshot = canned::well_and_measured();
    let standby = snapshot.state.policy.paths[1].clone();
    let failed = HoldDown::new(Reason::BlackHole, 1, standby.target, snapshot.state.log_now());
    std::sync::Arc::make_mut(&mut snapshot.state).hold_downs.insert(standby.id, failed);

    let next = NextFailure::among(&snapshot, 3, 3);
    assert_eq!(next.is_survived, None);
    assert!(next.description.starts_with("traffic has stopped on tunnel-2 before"), "{}", next.description);
}
