//! The alerts of `deploy/monitoring`, in a real Prometheus that asks running nodes.

use crate::cluster::{ALL, Cluster, ONE, Plan, WITNESS, node_address};
use arbiter_lab::status_port::get;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use tokio::process::{Child, Command};

const TOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

struct Prometheus {
    address: SocketAddr,
    _process: Child,
}

impl Prometheus {
    /// The rules are those of users, but no alert waits for longer than three seconds.
    async fn start(cluster: &Cluster) -> Self {
        let found = Command::new(format!("{TOP}/scripts/internal/promtool"))
            .arg("--server")
            .stderr(Stdio::inherit())
            .output();
        let found = found.await.unwrap();
        assert!(
            found.status.success(),
            "Prometheus is missing: run `scripts/internal/promtool --server` and do what it says"
        );
        let (folder, address) = (cluster.folder(), node_address());
        for name in ["prometheus-alarms.yaml", "prometheus-nodes.yaml"] {
            let rules = std::fs::read_to_string(Path::new(TOP).join("deploy/monitoring").join(name)).unwrap();
            let sooner = rules
                .lines()
                .map(|line| if line.starts_with("        for: ") { "        for: 3s" } else { line });
            std::fs::write(folder.join(name), sooner.collect::<Vec<_>>().join("\n")).unwrap();
        }
        let targets = ALL.map(|member| cluster.addresses.status_port(member).to_string());
        let config = format!(
            "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [prometheus-*.yaml]\n\
             scrape_configs: [{{job_name: route-arbiter, static_configs: [{{targets: {targets:?}}}]}}]\n"
        );
        std::fs::write(folder.join("prometheus.yaml"), config).unwrap();
        let process = Command::new(String::from_utf8(found.stdout).unwrap().trim())
            .args(["--config.file=prometheus.yaml", "--storage.tsdb.path=series", "--log.level=error"])
            .arg(format!("--web.listen-address={address}"))
            .current_dir(folder)
            .env_clear()
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        Self { address, _process: process }
    }

    /// Whether a query has a result.
    async fn finds(&self, query: &str) -> bool {
        let query: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let answer = get(self.address, &format!("/api/v1/query?query={query}")).await;
        answer.is_ok_and(|(_, body)| body.contains(r#""value":["#))
    }

    async fn until(&self, cluster: &mut Cluster, query: &str) {
        cluster.until(query, async |_| self.finds(query).await.then_some(())).await;
    }
}

fn fires(alert: &str, labels: &str) -> String {
    format!(r#"ALERTS{{alertstate="firing", alertname="RouteArbiter{alert}", {labels}}}"#)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn prometheus_pages_for_outages_and_not_for_a_witness_that_is_cut_off() {
    let mut cluster = Cluster::prepare(&Plan { status_ports: true, relays: true, ..Plan::default() }).await;
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    let prometheus = Prometheus::start(&cluster).await;
    cluster.until_well().await;
    cluster.until_led_by(ONE, ONE).await;

    cluster.lines.isolate(WITNESS);
    // The witness has said it for longer than the alert waits, while another node has led.
    let witness_says = r#"(count_over_time(arbiter_alarm_active{code="no-leader"}[8s]) >= 7)"#;
    let another_leads = "on (job) (min_over_time(arbiter_leader[8s]) == 1)";
    let pages = fires("NoLeader", "");
    prometheus
        .until(&mut cluster, &format!("{witness_says} and {another_leads} unless on (job) {pages}"))
        .await;
    prometheus.until(&mut cluster, &fires("NodeSilent", r#"subject="witness""#)).await;

    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.tunnels[1].set_silent(true).await.unwrap();
    prometheus.until(&mut cluster, &fires("TrafficStopped", r#"severity="critical""#)).await;
    prometheus.until(&mut cluster, &fires("PathDown", r#"subject="tunnel-2""#)).await;

    for member in ALL {
        cluster.kill(member).await;
    }
    prometheus.until(&mut cluster, &fires("AllNodesSilent", r#"severity="critical""#)).await;
}
