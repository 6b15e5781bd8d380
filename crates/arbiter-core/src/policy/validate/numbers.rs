//! Durations and counts. None may be zero, and all have an upper limit, so that no sum or product can overflow. Those that depend on
//! each other must fit together.

use super::super::probe::INTERVAL_MIN_MS;
use super::super::{Number, Policy, Probe, Remediation, Timing};
use super::findings::Findings;
use crate::probe::{BURST_FACTOR, MAX_PENDING};
use crate::time::ExactMs;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    each("timing", Timing::NUMBERS, &policy.timing, findings);
    each("remediation", Remediation::NUMBERS, &policy.remediation, findings);
    for (i, probe) in policy.probes.iter().enumerate() {
        each(&format!("probes[{i}]"), Probe::NUMBERS, probe, findings);
        timeout_fits_interval(i, probe, findings);
    }
}

pub(super) fn each<T>(place: &str, numbers: &[Number<T>], of: &T, findings: &mut Findings) {
    for number in numbers {
        for (message, help) in number.problems(of) {
            findings.error(format!("{place}.{}", number.field), message, help);
        }
    }
}

/// With a longer timeout, too many probes wait for an answer, and the machine skips some. Then a burst detects a failure late.
fn timeout_fits_interval(i: usize, probe: &Probe, findings: &mut Findings) {
    let bearable_ms = (probe.interval_ms / BURST_FACTOR).saturating_mul(MAX_PENDING as u64);
    let has_timeout = !probe.kind.is_session();
    if has_timeout && probe.timeout_max_ms > bearable_ms && probe.interval_ms >= INTERVAL_MIN_MS {
        findings.warning(
            format!("probes[{i}].timeout_max_ms"),
            format!(
                "{} is too long for one probe every {}: if the round trip takes that long, probes are skipped",
                ExactMs(probe.timeout_max_ms),
                ExactMs(probe.interval_ms)
            ),
            format!("at most `{}`, or use a longer interval", ExactMs(bearable_ms)),
        );
    }
}
