//! `deploy/monitoring`: its alerts and its dashboard know the alarms and metrics that the program has.

use crate::{generated, repository};
use arbiter_core::health::{Code, Severity};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Stdio};

const ALARMS: &str = "deploy/monitoring/prometheus-alarms.yaml";
const DASHBOARD: &str = "deploy/monitoring/grafana-dashboard.json";

/// What a node without TLS serves at `/metrics`. A test of `arbiterd` compares it.
const METRICS: &str = "crates/arbiterd/tests/golden/http/metrics-trouble.txt";
const WITH_TLS: &str = "# TYPE arbiter_certificate_days_left gauge\n";

/// The width of a dashboard.
const COLUMNS: u64 = 24;

fn read(path: &str) -> String {
    std::fs::read_to_string(repository::top().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The alarms that need a person.
fn urgent() -> impl Iterator<Item = &'static Code> {
    Code::ALL.iter().filter(|code| code.urgency() > Severity::Info)
}

/// A string of YAML.
fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// Each node finds these on itself, and the leader only by a preflight check. For all others, the leader's view counts.
const OF_EACH_NODE: &[Code] = &[
    Code::CertificateEnds,
    Code::CertificateOver,
    Code::DiskFills,
    Code::NamesSlow,
    Code::PolicyDiffers,
    Code::TaskDied,
];

/// Leaves out the nodes that don't lead, if one does. A node that is cut off has alarms that are true only for itself.
const UNLESS_LED: &str = " unless on (job, instance) (arbiter_leader == 0 and on (job) arbiter_leader == 1)";

fn alerts() -> String {
    let mut text = "# One alert for each alarm that needs a person. Made from the list of alarms: `scripts/fix` rewrites this file.\n\
                    groups:\n  - name: route-arbiter-alarms\n    rules:\n"
        .to_owned();
    for code in urgent() {
        // An election or a restart may cause a short one.
        let wait = match code.urgency() {
            _ if *code == Code::TrafficStopped => "10s",
            Severity::Critical => "1m",
            _ => "15m",
        };
        let view = if OF_EACH_NODE.contains(code) { "" } else { UNLESS_LED };
        let title =
            quoted(&format!("{{{{ with $labels.subject }}}}{{{{ . }}}}: {{{{ end }}}}{}", code.title()));
        let (urgency, remedy) = (code.urgency(), quoted(code.remedy()));
        text += &format!(
            "      - alert: RouteArbiter{code:?}
        expr: max by (job, subject) (arbiter_alarm_active{{code=\"{code}\"}}{view})
        for: {wait}
        labels: {{severity: {urgency}}}
        annotations:
          summary: {title}
          description: {remedy}
"
        );
    }
    text
}

/// A test for `promtool`: one alarm after the other is there for twenty minutes, and raises its alert.
fn tests_of_alerts(alarms: &Path) -> String {
    let (mut series, mut expected) = (String::new(), String::new());
    for (code, begin) in urgent().zip((4_u32..).step_by(4)) {
        let (urgency, title, remedy) =
            (code.urgency(), quoted(&format!("it: {}", code.title())), quoted(code.remedy()));
        series += &format!(
            "      - series: 'arbiter_alarm_active{{code=\"{code}\", subject=\"it\", job=\"vpn\", instance=\"a\"}}'
        values: _x{begin} 1x3 stale
"
        );
        expected += &format!(
            "      - {{eval_time: {}m, alertname: RouteArbiter{code:?}}}
      - eval_time: {}m
        alertname: RouteArbiter{code:?}
        exp_alerts:
          - exp_labels: {{severity: {urgency}, job: vpn, subject: it}}
            exp_annotations: {{summary: {title}, description: {remedy}}}
",
            5 * (begin - 1),
            5 * (begin + 3)
        );
    }
    let rules = alarms.display();
    format!(
        "rule_files: [{rules}]\nevaluation_interval: 5m\ntests:\n  - interval: 5m\n    input_series:\n{series}    alert_rule_test:\n{expected}"
    )
}

/// What `promtool` says about a file that it refuses.
fn promtool(words: &[&str], file: &Path) -> Result<(), String> {
    let script = repository::top().join("scripts/internal/promtool");
    let found = Command::new(&script)
        .stderr(Stdio::inherit())
        .output()
        .expect("scripts/internal/promtool can be run");
    assert!(found.status.success(), "promtool is missing: run scripts/internal/promtool and do what it says");
    let program = String::from_utf8(found.stdout).expect("a path in UTF-8");
    let output = Command::new(program.trim()).args(words).arg(file).output().expect("promtool can be run");
    let said = [output.stdout, output.stderr].concat();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&said).into_owned()) }
}

/// Gives a text to `promtool` as a file.
fn promtool_on(words: &[&str], name: &str, text: &str) -> Result<(), String> {
    let file = std::env::temp_dir().join(format!("route-arbiter-{}-{name}.yaml", std::process::id()));
    std::fs::write(&file, text).expect("a temporary file can be written");
    let said = promtool(words, &file);
    std::fs::remove_file(&file).expect("it can be removed");
    said
}

#[test]
fn the_page_says_what_prometheus_alerts_on() {
    generated::check_file(ALARMS, &alerts());
}

#[test]
fn each_alarm_that_needs_a_person_raises_its_alert() {
    let tests = tests_of_alerts(&repository::top().join(ALARMS));
    promtool_on(&["test", "rules"], "alarms", &tests).unwrap_or_else(|said| panic!("{said}"));
    let wrong = tests.replacen("code=\"no-better-path\"", "code=\"another\"", 1);
    let said = promtool_on(&["test", "rules"], "wrong", &wrong).expect_err("an alarm without its alert");
    assert!(said.contains("RouteArbiterNoBetterPath"), "{said}");
    let nodes = repository::top().join("deploy/tests/prometheus-nodes.yaml");
    promtool(&["test", "rules"], &nodes).unwrap_or_else(|said| panic!("{said}"));
}

/// The names of the metrics in a text that a node does not have.
fn unknown_metrics(text: &str) -> BTreeSet<String> {
    let metrics = read(METRICS) + WITH_TLS;
    let types = metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let types: BTreeMap<&str, &str> = types.collect();
    let has = |name: &str| {
        let of_histogram = ["_bucket", "_sum", "_count"].iter().find_map(|part| name.strip_suffix(part));
        types.contains_key(name) || of_histogram.is_some_and(|name| types.get(name) == Some(&"histogram"))
    };
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("arbiter_") && !has(word)).map(str::to_owned).collect()
}

#[test]
fn all_that_is_monitored_exists() {
    for path in [ALARMS, DASHBOARD, "deploy/monitoring/prometheus-nodes.yaml", "docs/metrics.md"] {
        assert_eq!(unknown_metrics(&read(path)), BTreeSet::new(), "{path}");
    }
    let unknown = unknown_metrics("arbiter_leader arbiter_leader_count arbiter_failover_stage_seconds_sum");
    assert_eq!(unknown, ["arbiter_leader_count".to_owned()].into());
    let events = read("crates/arbiterd/src/event_log.rs");
    for name in ["arbiterd-events", "arbiterd-metrics"] {
        let filter = format!("systemd_filter: SYSLOG_IDENTIFIER={name}\n");
        assert!(
            events.contains(name) && read("deploy/monitoring/fluent-bit.yaml").contains(&filter),
            "{name}"
        );
    }
}

/// What is wrong with the dashboard, by the description of its format (`kinds/dashboard/dashboard_kind.cue` of Grafana).
fn faults(dashboard: &Value) -> Vec<String> {
    let mut faults = Vec::new();
    let (mut ids, mut places) = (BTreeSet::new(), BTreeSet::new());
    for panel in dashboard["panels"].as_array().expect("it has panels") {
        let title = &panel["title"];
        let kind = panel["type"].as_str().unwrap_or_default();
        if !["stat", "state-timeline", "timeseries"].contains(&kind) {
            faults.push(format!("{title} has the type {kind}"));
        }
        if !panel["id"].as_u64().is_some_and(|id| ids.insert(id)) {
            faults.push(format!("{title} has no id of its own"));
        }
        let [x, y, w, h] = ["x", "y", "w", "h"].map(|key| panel["gridPos"][key].as_u64().unwrap_or(COLUMNS));
        let is_free = (x..x + w).all(|x| (y..y + h).all(|y| places.insert((x, y))));
        if x + w > COLUMNS || !is_free {
            faults.push(format!("{title} has no place of its own"));
        }
        for target in panel["targets"].as_array().expect("a panel has queries") {
            if !target["refId"].is_string() || !target["expr"].is_string() {
                faults.push(format!("{title} has an incomplete query"));
            }
            if kind == "stat" && target["instant"] != true {
                faults.push(format!("{title} would keep its last value when no node answers"));
            }
        }
    }
    faults
}

#[test]
fn the_dashboard_follows_its_format_and_prometheus_understands_its_queries() {
    let mut dashboard: Value = serde_json::from_str(&read(DASHBOARD)).expect("it is JSON");
    assert_eq!(faults(&dashboard), [""; 0]);
    let panels = dashboard["panels"].as_array().expect("it has panels");
    let queries = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let rule = |query: &Value| {
        let query = query["expr"].as_str().unwrap_or_default().replace("$__rate_interval", "5m");
        format!("      - {{record: a, expr: {}}}\n", quoted(&query))
    };
    let rules: String =
        queries.enumerate().map(|(n, query)| rule(query).replace(": a,", &format!(": a{n},"))).collect();
    let rules = format!("groups:\n  - name: queries\n    rules:\n{rules}");
    promtool_on(&["check", "rules"], "queries", &rules).unwrap_or_else(|said| panic!("{said}"));
    let wrong = rules.replacen("min(", "min((", 1);
    promtool_on(&["check", "rules"], "unbalanced", &wrong).expect_err("a query that can't be read");
    dashboard["panels"][1]["gridPos"]["x"] = 0.into();
    dashboard["panels"][1]["id"] = 1.into();
    assert_eq!(faults(&dashboard).len(), 2);
}
