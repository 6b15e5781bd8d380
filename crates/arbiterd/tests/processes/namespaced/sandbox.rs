//! A node with the system call filter of its systemd unit.

use crate::cluster::{Cluster, ONE, Plan, WITNESS, started_by};
use arbiter_isolation::{in_namespaces_async, require_programs};
use arbiter_proto::v1;

/// Pings this host with the don't-fragment flag: this probe needs the most system calls.
const PING: &str = r#"
[[probe]]
name = "ping-2"
gateway = "strongswan-2"
target = "127.0.0.1"
dont_fragment = true
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_can_ping_under_the_filter_of_its_unit() {
    require_programs(&["systemd-analyze"]);
    in_namespaces_async(async {
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        let file = cluster.folder().join("cluster.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, text + PING).unwrap();
        let unit = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/arbiterd.service");
        let filter = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/processes/cluster/unit_filter.py");
        let command =
            started_by("setpriv", &["--no-new-privs", "python3", filter, unit], &cluster.command(ONE));
        cluster.start_node(WITNESS);
        cluster.start_by(ONE, command);
        let answered = |status: &v1::StatusReply| {
            let its = |probe: &&v1::ProbeStatus| probe.id == "ping-2" && probe.observer == ONE.name();
            status.probes.iter().find(its).is_some_and(|probe| probe.state() == v1::Verdict::Up)
        };
        cluster.until_status(ONE, "an answered ping", answered).await;
    })
    .await;
}
