//! The reference policy: two gateways, a witness, two private subnets. Some waits are shortened.

use arbiter_core::policy::{Level, Policy, Remediation, Route, Subject, Timing};
use arbiter_reference::{a_route, probe, without_probes};

pub const DESTINATION: &str = "10.10.0.0/16";

pub fn reference() -> Policy {
    let policy = Policy {
        probes: vec![
            probe("gateway-1", Subject::Gateway("strongswan-1".into()), &[2, 3], "172.16.1.157"),
            probe("gateway-2", Subject::Gateway("strongswan-2".into()), &[1, 3], "172.16.2.126"),
            probe("tunnel-1", Subject::Path("tunnel-1".into()), &[1], "169.254.100.1"),
            probe("tunnel-2", Subject::Path("tunnel-2".into()), &[2], "169.254.200.1"),
        ],
        timing: Timing {
            failback_after_ms: 5_000,
            unknown_grace_ms: 10_000,
            drift_grace_ms: 8_000,
            reconcile_interval_ms: 5_000,
            ..Timing::default()
        },
        remediation: Remediation {
            remediate_after_ms: 4_000,
            boot_grace_ms: 20_000,
            force_stop_after_ms: 10_000,
            ..Remediation::default()
        },
        ..without_probes()
    };
    let errors: Vec<_> =
        policy.problems().into_iter().filter(|problem| problem.level == Level::Error).collect();
    assert!(errors.is_empty(), "{errors:?}");
    policy
}

/// The route `private-N`, with its own table.
pub fn route(number: u64, importance: u32, paths: [u64; 2]) -> Route {
    Route { importance, ..a_route(number, &paths) }
}
