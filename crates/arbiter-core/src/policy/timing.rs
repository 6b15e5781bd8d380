//! The durations and limits that the rules use.

use super::number::{DAY, HOUR, MINUTE, WEEK};
use crate::numbers;
use crate::planted::{Bug, planted};
use serde::{Deserialize, Serialize};

/// The largest τ that a policy may have.
const DISPATCH_WINDOW_MAX_MS: u64 = 10_000;
/// The largest r that a policy may have.
const CALL_TIMEOUT_MAX_MS: u64 = 30_000;
/// The largest p that a policy may have.
const STALL_ALLOWANCE_MAX_MS: u64 = 10_000;
/// The largest ρ that a policy may have.
const CLOCK_RATE_ERROR_MAX_PPM: u64 = 100_000;

numbers! {
    /// When the cluster acts, and how long it waits. The defaults suit most networks.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct Timing {
        /// A node sends a report to the other nodes at least this often, and at once when a probe changes. Larger: less
        /// traffic between the nodes.
        report_interval_ms: u64 = 100, 20..=MINUTE;
        /// Reports older than this do not count. Smaller: a failed gateway is detected sooner. Larger: slow or lossy
        /// connections between the nodes do no harm. The minimum keeps a single lost report without effect.
        report_stale_after_ms: u64 = 300, 40..=10 * MINUTE, at least "twice `report_interval`" |it| it.report_interval_ms.saturating_mul(2);
        /// A route stays this long on a path that is `Unknown` while another path is `Up`, unless it is seen to lose its traffic.
        /// A path is `Unknown` while `arbiterd` restarts on its gateway: increase the value if your upgrades take longer.
        unknown_grace_ms: u64 = 60_000, 1..=DAY;
        /// A route returns to a better path when that path has been `Up` for this long without interruption. Increase it
        /// for unstable lines.
        failback_after_ms: u64 = 30_000, 1..=DAY;
        /// The wait before the return doubles with each further failover that is remembered, up to this limit.
        failback_max_ms: u64 = 600_000, 1..=DAY, at least "`failback_after`" |it| it.failback_after_ms;
        /// After each period of this length, one failover is forgotten. Larger: routes stay away longer from an unstable
        /// path.
        flap_decay_ms: u64 = 600_000, 1..=WEEK;
        /// The time window for `freeze_moves`.
        freeze_window_ms: u64 = 60_000, 1..=DAY;
        /// A route that moves this often within `freeze_window` is frozen. Moves that operators ask for do not count.
        /// Increase it if your failover tests freeze routes.
        // A freeze after the first move would prevent a failover at the next failure.
        freeze_moves: u32 = 4, 2..=1_000;
        /// A frozen route stays where it is for this long. If its path is `Down`, it still moves to a path that has been
        /// `Up` for `freeze_window` divided by `freeze_moves`. It leaves a dead gateway at once. Operators can always move the route.
        freeze_for_ms: u64 = 60_000, 1..=DAY;
        /// The cluster reads the route tables at least this often. Smaller: changes by others are found sooner, but there
        /// are more calls to EC2.
        reconcile_interval_ms: u64 = 10_000, 100..=HOUR;
        /// If somebody else moves a route to another path that is `Up`, the route stays there for this long before it is
        /// restored, unless the cluster has used that path in the last ten minutes. Other changes are reverted at once.
        drift_grace_ms: u64 = 120_000, 1..=DAY;
        /// The time window for `drift_repairs`.
        drift_window_ms: u64 = 600_000, 1..=WEEK;
        /// After this many repairs of one route within `drift_window`, further changes are only reported: they are probably
        /// intended.
        drift_repairs: u32 = 3, 1..=1_000;
        /// A call to EC2 must start within this time after the leader has begun to propose it, or it is dropped (τ).
        /// Increase it if commits are slow.
        dispatch_window_ms: u64 = 2_500, 10..=DISPATCH_WINDOW_MAX_MS;
        /// A call to EC2 ends after this time, with or without an answer (r). Increase it if EC2 often answers later. In a file
        /// with an `[[address]]` the default is `"5s"`, because EC2 takes longer to move an address.
        call_timeout_ms: u64 = 2_000, 100..=CALL_TIMEOUT_MAX_MS;
        /// The process may stand still this long during a call (p). Increase it on hosts that are overloaded.
        stall_allowance_ms: u64 = 250, 1..=STALL_ALLOWANCE_MAX_MS;
        /// How much the speed of two hosts' clocks may differ, in parts per million (ρ). The times of the clocks are never
        /// compared. The default is a hundred times the error of a quartz clock, so there is no reason to change it.
        clock_rate_error_ppm: u64 = 10_000, 1..=CLOCK_RATE_ERROR_MAX_PPM;
    }
}

impl Timing {
    /// The settling time W: how long after a leader first saw an unsettled intent of an older epoch it may settle it.
    ///
    /// W must be more than (τ + r + p)·(1+ρ)/(1−ρ). It is this bound times 1.25, rounded up.
    pub fn takeover_wait_ms(&self) -> u64 {
        if planted(Bug::WaitWithoutStall) {
            return self.dispatch_window_ms.saturating_add(self.call_timeout_ms);
        }
        let bound = self.takeover_bound_ms();
        bound.saturating_add(bound.div_ceil(4)).saturating_add(1)
    }

    /// The longest W that any policy can have. It is for calls whose policy is not known.
    pub fn longest_takeover_wait_ms() -> u64 {
        let longest = Self {
            dispatch_window_ms: DISPATCH_WINDOW_MAX_MS,
            call_timeout_ms: CALL_TIMEOUT_MAX_MS,
            stall_allowance_ms: STALL_ALLOWANCE_MAX_MS,
            clock_rate_error_ppm: CLOCK_RATE_ERROR_MAX_PPM,
            ..Self::default()
        };
        longest.takeover_wait_ms()
    }

    /// The bound that W must exceed: (τ + r + p)·(1+ρ)/(1−ρ), rounded up.
    pub fn takeover_bound_ms(&self) -> u64 {
        let million = 1_000_000;
        let rate_error_ppm = self.clock_rate_error_ppm.min(500_000);
        let sum_ms = self
            .dispatch_window_ms
            .saturating_add(self.call_timeout_ms)
            .saturating_add(self.stall_allowance_ms);
        sum_ms.saturating_mul(million + rate_error_ppm).div_ceil(million - rate_error_ppm)
    }

    /// How long a path must have been `Up` before a frozen route may leave a `Down` path for it. So a frozen route moves at most about as
    /// often as `freeze_moves` and `freeze_window` allow.
    pub fn frozen_leaves_after_ms(&self) -> u64 {
        self.freeze_window_ms / u64::from(self.freeze_moves.max(1))
    }

    /// How long a silent gateway is not stopped after somebody else has pointed a route at it. A second cluster that has used up its
    /// repairs tries again after one `drift_window`, so the hold must outlast that.
    pub const fn contested_for_ms(&self) -> u64 {
        self.drift_window_ms.saturating_mul(2)
    }

    /// How long a reading of the provider counts as evidence: two rounds of reading and one call.
    pub fn observation_stale_after_ms(&self) -> u64 {
        self.reconcile_interval_ms.saturating_mul(2).saturating_add(self.call_timeout_ms)
    }
}

numbers! {
    /// When a failed gateway is stopped and started, so that it comes up on another host.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct Remediation {
        /// Whether the cluster may stop and start gateways at all. For a single gateway, use `remediate`.
        enabled: bool = true, 0..=1;
        /// A gateway must be `Down` this long before it is stopped. Half of it is enough if EC2's status checks report the
        /// instance as impaired. Use more time than a reboot of the gateway takes.
        remediate_after_ms: u64 = 120_000, 1..=WEEK;
        /// The time from the end of one remediation of a gateway to the next.
        cooldown_ms: u64 = 600_000, 1..=WEEK;
        /// A gateway is stopped at most this often within `attempts_window`. Repetitions with force do not count.
        attempts: u32 = 3, 1..=100;
        /// The time window for `attempts`.
        attempts_window_ms: u64 = 3_600_000, 1..=WEEK;
        /// A started gateway may take this long until it is healthy. It is not stopped again before. Increase it for
        /// instances that boot slowly.
        boot_grace_ms: u64 = 300_000, 1..=WEEK;
        /// A stop that takes longer is repeated with force: EC2 then does not wait for the operating system.
        force_stop_after_ms: u64 = 120_000, 1..=WEEK;
        /// If a gateway is found stopped, the cluster starts it, but only up to this long after its own last stop of that
        /// gateway. So a gateway that somebody else stopped on purpose stays stopped. The limit does not apply if AWS stopped
        /// it for a scheduled event.
        start_owed_for_ms: u64 = 3_600_000, 1..=WEEK;
        /// An instance that EC2 has not listed for this long counts as deleted. Shorter gaps are ignored.
        gone_after_ms: u64 = 300_000, 1..=WEEK;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_takeover_wait_is_strictly_more_than_its_bound() {
        for (window, call, stall, rate) in
            [(500, 2_000, 250, 10_000), (0, 0, 0, 0), (1, 1, 1, 1), (50, 100, 10, 900_000)]
        {
            let timing = Timing {
                dispatch_window_ms: window,
                call_timeout_ms: call,
                stall_allowance_ms: stall,
                clock_rate_error_ppm: rate,
                ..Timing::default()
            };
            assert!(timing.takeover_wait_ms() > timing.takeover_bound_ms());
            assert!(timing.takeover_bound_ms() >= window + call + stall);
        }
    }

    #[test]
    fn the_wait_before_a_failback_doubles_with_each_flap_up_to_its_limit() {
        let timing = Timing::default();
        let waits: Vec<_> = (0..8).map(|flaps| timing.failback_wait_ms(flaps)).collect();
        assert_eq!(waits, [30_000, 30_000, 60_000, 120_000, 240_000, 480_000, 600_000, 600_000]);
    }
}
