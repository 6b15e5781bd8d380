//! What a node's log has for other programs: the events of the cluster with their fields, and metrics for CloudWatch.
//!
//! In systemd's journal, both have an identifier of their own: `journalctl -t arbiterd-events`.

use crate::admin::events::newest;
use crate::journal;
use arbiter_control::{Control, Snapshot};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Path;
use arbiter_core::state::{ClusterState, HISTORY_LIMIT};
use arbiter_proto::v1;
use arbiter_tls::wall_seconds;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const EVENTS: &str = "arbiterd-events";
const METRICS: &str = "arbiterd-metrics";

/// A new node gets the whole history at once. What is longer over is no news.
const NEWS_S: u64 = 3_600;

/// CloudWatch keeps one value a minute.
const METRICS_EVERY: Duration = Duration::from_mins(1);

/// The bytes that each tunnel has received and sent so far.
type Carried = BTreeMap<PathId, [u64; 2]>;

/// Writes each event once, as soon as this node knows it: also those that happened while the node did not run.
pub(crate) async fn write_events(mut states: watch::Receiver<Arc<ClusterState>>) {
    // An earlier run has written what the node's disk has.
    let mut last = states.borrow().applied.index;
    while states.changed().await.is_ok() {
        let state = Arc::clone(&states.borrow_and_update());
        let oldest = wall_seconds().saturating_sub(NEWS_S).saturating_mul(1_000);
        let events = newest(&state, last.0, HISTORY_LIMIT, "");
        events.iter().filter(|event| event.wall_ms >= oldest).for_each(|event| write(&state, event));
        last = state.applied.index;
    }
}

fn write(state: &ClusterState, event: &v1::Event) {
    if !tracing::enabled!(tracing::Level::INFO) {
        return;
    }
    let cluster = state.policy.cluster.as_str();
    let v1::Event { kind, subject, summary, cause: rule, actor: by, intent, outcome, .. } = event;
    let (epoch, index) = (event.epoch.to_string(), event.index.to_string());
    let fields: [(&str, &str); 12] = [
        ("SYSLOG_IDENTIFIER", EVENTS),
        ("PRIORITY", "6"),
        ("MESSAGE", summary),
        ("ARBITER_CLUSTER", cluster),
        ("ARBITER_EVENT", kind),
        ("ARBITER_SUBJECT", subject),
        ("ARBITER_RULE", rule),
        ("ARBITER_BY", by),
        ("ARBITER_INTENT", intent),
        ("ARBITER_OUTCOME", outcome),
        ("ARBITER_EPOCH", &epoch),
        ("ARBITER_INDEX", &index),
    ];
    if journal::is_connected() {
        journal::send(&fields, &format!("{kind} {subject}: {summary}"));
    } else {
        tracing::info!(cluster, event = kind, subject, rule, by, intent, outcome, epoch, index, "{summary}");
    }
}

/// Writes the metrics of this node's tunnels every minute.
pub(crate) async fn write_metrics(control: Control) {
    let mut carried = Carried::new();
    while let Some(snapshot) = control.snapshot_in_turn().await {
        for line in metrics(&snapshot, &mut carried) {
            let fields = [("SYSLOG_IDENTIFIER", METRICS), ("PRIORITY", "7"), ("MESSAGE", &line)];
            if journal::is_connected() {
                journal::send(&fields, &line);
            } else {
                // CloudWatch reads only lines without a time or level before them.
                journal::print_bare(&line);
            }
        }
        tokio::time::sleep(METRICS_EVERY).await;
    }
}

/// A line for each tunnel of this node's gateway, in CloudWatch's embedded metric format. The metrics have the names and the values of AWS's own
/// VPN connections.
fn metrics(snapshot: &Snapshot, carried: &mut Carried) -> Vec<String> {
    let policy = &snapshot.state.policy;
    let own = policy.gateway_of_node(snapshot.me).map(|gateway| &gateway.id);
    let paths = policy.paths.iter().filter(|path| own.is_some() && path.gateway.as_ref() == own);
    let line = |path: &Path| {
        let values = values(snapshot, &path.id, carried);
        let names: Vec<_> =
            values.iter().map(|(name, unit, _)| json!({"Name": name, "Unit": unit})).collect();
        let metrics =
            json!([{"Namespace": "RouteArbiter", "Dimensions": [["Cluster", "Tunnel"]], "Metrics": names}]);
        let mut line =
            Map::from_iter(values.iter().map(|(name, _, value)| ((*name).to_owned(), json!(value))));
        line.insert(
            "_aws".to_owned(),
            json!({"Timestamp": snapshot.wall_ms.0, "CloudWatchMetrics": metrics}),
        );
        line.insert("Cluster".to_owned(), json!(policy.cluster));
        line.insert("Tunnel".to_owned(), json!(path.id));
        (!values.is_empty()).then(|| Value::from(line).to_string())
    };
    paths.filter_map(line).collect()
}

/// Name, unit and value of what is known of a tunnel: whether it is up, and the bytes since the last line.
fn values(
    snapshot: &Snapshot,
    path: &PathId,
    carried: &mut Carried,
) -> Vec<(&'static str, &'static str, u64)> {
    let state = match snapshot.plan.paths.get(path).map(|judgement| judgement.verdict) {
        Some(Verdict::Up) => Some(1),
        Some(Verdict::Down) => Some(0),
        _ => None,
    };
    let traffic = snapshot.report_of(snapshot.me).and_then(|(report, _)| report.traffic.get(path));
    let new = traffic.map(|traffic| [traffic.received_total, traffic.sent_total]);
    let old = new.and_then(|new| carried.insert(path.clone(), new));
    let [received, sent] = [0, 1].map(|i| Some(new?[i].saturating_sub(old?[i])));
    let values = [
        ("TunnelState", "None", state),
        ("TunnelDataIn", "Bytes", received),
        ("TunnelDataOut", "Bytes", sent),
    ];
    values.into_iter().filter_map(|(name, unit, value)| Some((name, unit, value?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status_port::canned;
    use arbiter_core::ids::NodeId;
    use arbiter_core::report::Carries;

    #[test]
    fn a_gateway_writes_the_metrics_of_its_own_tunnel_for_cloudwatch() {
        let (mut snapshot, mut carried) = (canned::trouble(), Carried::new());
        assert_eq!(metrics(&snapshot, &mut carried), [""; 0], "a witness has no tunnel");
        snapshot.me = NodeId(1);
        let report = snapshot.reports.iter_mut().find(|(report, _)| report.node == NodeId(1));
        let report = &mut report.expect("it has reported").0;
        let total = |received_total, sent_total| Carries { received_total, sent_total, ..Carries::default() };
        report.traffic.insert("tunnel-1".into(), total(1_000, 5_000));
        let said = |line: &str| serde_json::from_str::<Value>(line).expect("it is JSON");
        let first = said(&metrics(&snapshot, &mut carried)[0]);
        assert_eq!((&first["Tunnel"], &first["TunnelState"]), (&json!("tunnel-1"), &json!(0)));
        assert_eq!(first.get("TunnelDataIn"), None, "nothing to compare with");
        let report = snapshot.reports.iter_mut().find(|(report, _)| report.node == NodeId(1));
        report.expect("it is there").0.traffic.insert("tunnel-1".into(), total(1_200, 5_900));
        let lines = metrics(&snapshot, &mut carried);
        let expected = json!({
            "_aws": {"Timestamp": snapshot.wall_ms.0, "CloudWatchMetrics": [{
                "Namespace": "RouteArbiter",
                "Dimensions": [["Cluster", "Tunnel"]],
                "Metrics": [
                    {"Name": "TunnelState", "Unit": "None"},
                    {"Name": "TunnelDataIn", "Unit": "Bytes"},
                    {"Name": "TunnelDataOut", "Unit": "Bytes"},
                ],
            }]},
            "Cluster": "vpn", "Tunnel": "tunnel-1", "TunnelState": 0, "TunnelDataIn": 200, "TunnelDataOut": 900,
        });
        assert_eq!(lines.iter().map(|line| said(line)).collect::<Vec<_>>(), [expected]);
    }
}
