//! What a test can change in its `cluster.toml`, and the shorter times of all tests.

use super::{Node, ONE, TWO, WITNESS};
use arbiter_lab::loopback::{Layout, Target, host_probes};
use arbiter_lab::reference::topology_toml;

/// Shorter than the defaults, except for the times of the reports: these are longer, because test machines are small and busy. Reading EC2
/// every second would take a quarter more CPU time.
const TIMES: &str = r#"
[timing]
report_interval = "400ms"
report_stale_after = "1200ms"
failback_after = "1s"
failback_max = "2s"
flap_decay = "5s"
reconcile_interval = "2s"
drift_grace = "2s"
call_timeout = "1s"
stall_allowance = "100ms"
"#;

/// What a test can configure.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The order in the file, which makes no difference. The witness forms the cluster, and leads it at first.
    pub order: [Node; 3],
    pub unknown_grace: &'static str,
    /// Whether the nodes serve status pages.
    pub status_ports: bool,
    /// Whether the lines between the nodes can be cut.
    pub relays: bool,
    /// The mode that the cluster is formed in.
    pub mode: &'static str,
    /// Whether the nodes use certificates.
    pub tls: bool,
    /// The election timeout: minimum and maximum.
    pub election_timeout: [&'static str; 2],
    /// The dispatch window, if it is not the product's default. It is a large part of the settling time, for which each new cluster waits.
    pub dispatch_window: Option<&'static str>,
    /// The number of moves after which a route is frozen.
    pub freeze_moves: u32,
    /// Whether the file names the gateways' instances.
    pub names_instances: bool,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            order: [WITNESS, ONE, TWO],
            unknown_grace: "60s",
            status_ports: false,
            relays: false,
            mode: "act",
            tls: false,
            election_timeout: ["1s", "1500ms"],
            dispatch_window: Some("1s"),
            freeze_moves: 100,
            names_instances: true,
        }
    }
}

pub(super) fn layout(plan: &Plan, hosts: &[Target; 2]) -> Layout {
    let is_kept = |line: &&str| plan.names_instances || !line.starts_with("instance = ");
    Layout {
        settings: settings(plan),
        order: plan.order,
        status_ports: plan.status_ports,
        relays: plan.relays,
        topology: topology_toml().split_inclusive('\n').filter(is_kept).collect(),
        probes: host_probes(hosts),
    }
}

fn settings(plan: &Plan) -> String {
    let [least, most] = plan.election_timeout;
    let mut text = format!(
        "version = 1\ncluster.name = \"test\"\ncluster.mode = \"{}\"\n\n[raft]\nheartbeat_interval = \"250ms\"\n\
         election_timeout_min = \"{least}\"\nelection_timeout_max = \"{most}\"\n{TIMES}",
        plan.mode,
    );
    text += &format!("unknown_grace = \"{}\"\nfreeze_moves = {}\n", plan.unknown_grace, plan.freeze_moves);
    if let Some(window) = plan.dispatch_window {
        text += &format!("dispatch_window = \"{window}\"\n");
    }
    text
}
