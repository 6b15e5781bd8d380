//! The settings of the demo's cluster.

use std::time::Duration;

/// A wrong stop would come within this time: a second more than `remediate_after` below.
pub(super) const STOP_COMES_WITHIN: Duration = Duration::from_secs(7);

/// Which times differ from the defaults, and why; shown before the demo starts.
pub(super) const TIMES_NOTE: &str = "\
Some times are shorter than the defaults (in parentheses), so that you don't have to wait:
  a route returns to its home 2 s after the home works again (30 s)
  a dead gateway is stopped after 6 s (1 min), and it stops and boots in 2 s each
  the route tables are read every second (10 s)
  a route that moves 4 times within 2 s is frozen (within 60 s)
Others are longer, for small and busy machines:
  a probe is Down after 400 ms (200 ms)
  a report is stale after 1 s (300 ms)
  a leader counts as failed after 1.5 s (0.9 s)";

/// The name of the cluster.
pub(super) const CLUSTER: &str = "demo";

/// The beginning of the configuration, which is the same for all nodes.
pub const SETTINGS: &str = r#"version = 1
cluster.name = "demo"

[raft]
heartbeat_interval = "250ms"       # lengthened: a busy disk
election_timeout_min = "1s"
election_timeout_max = "1500ms"

[timing]
report_stale_after = "1s"          # lengthened: a busy processor
failback_after = "2s"              # shortened
failback_max = "4s"                # shortened
flap_decay = "10s"                 # shortened
freeze_window = "2s"               # shortened: the demo moves one route more often than any network should
freeze_for = "5s"                  # shortened
reconcile_interval = "1s"          # shortened
drift_grace = "5s"                 # shortened

[remediation]
remediate_after = "6s"             # shortened
cooldown = "5s"                    # shortened
boot_grace = "1m"                  # shortened
force_stop_after = "30s"           # shortened

[log]
filter = "info"
"#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_demo_waits_long_enough_to_see_a_wrong_stop() {
        let remediate_after = STOP_COMES_WITHIN.as_secs() - 1;
        assert!(SETTINGS.contains(&format!("remediate_after = \"{remediate_after}s\"")));
    }
}
