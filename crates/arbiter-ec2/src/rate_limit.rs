//! A rate limiter for the EC2 API: one token bucket per API action, with EC2's published figures.
//!
//! EC2 counts per account, region and action, so other programs of the same account use the same buckets. When EC2
//! answers `RequestLimitExceeded`, the bucket here is emptied and stays empty for a while. This time doubles with each
//! refusal in a row.

use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;
use std::fmt;

/// How much refill may be used in advance. EC2 refills continuously and the calls are sent one after another, so a
/// quarter of a second's refill is there when they arrive. It is half of the default dispatch window, the longest time
/// that a batch is planned for.
const BORROW_MS: u64 = 250;

/// The first pause after EC2 has throttled a call.
const BACKOFF_FIRST_MS: u64 = 500;

/// The longest pause. A stopped gateway must not wait much longer for its start than EC2 needs.
const BACKOFF_MAX_MS: u64 = 20_000;

/// One token in the unit of the bucket's level. So a refill of n tokens per second is n units per millisecond.
const TOKEN: i64 = 1_000;

/// The API actions that are called. Each has its own bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Api {
    DescribeRouteTables,
    DescribeInstances,
    DescribeInstanceStatus,
    DescribeNetworkInterfaces,
    DescribeVolumes,
    DescribeInstanceAttribute,
    DescribeSpotInstanceRequests,
    DescribeAddresses,
    ReplaceRoute,
    AssociateAddress,
    AssignPrivateIpAddresses,
    StopInstances,
    StartInstances,
    CreateTags,
}

impl Api {
    /// All actions.
    pub const ALL: [Self; 14] = [
        Self::DescribeRouteTables,
        Self::DescribeInstances,
        Self::DescribeInstanceStatus,
        Self::DescribeNetworkInterfaces,
        Self::DescribeVolumes,
        Self::DescribeInstanceAttribute,
        Self::DescribeSpotInstanceRequests,
        Self::DescribeAddresses,
        Self::ReplaceRoute,
        Self::AssociateAddress,
        Self::AssignPrivateIpAddresses,
        Self::StopInstances,
        Self::StartInstances,
        Self::CreateTags,
    ];

    /// The name in the EC2 API.
    pub fn name(self) -> &'static str {
        match self {
            Self::DescribeRouteTables => "DescribeRouteTables",
            Self::DescribeInstances => "DescribeInstances",
            Self::DescribeInstanceStatus => "DescribeInstanceStatus",
            Self::DescribeNetworkInterfaces => "DescribeNetworkInterfaces",
            Self::DescribeVolumes => "DescribeVolumes",
            Self::DescribeInstanceAttribute => "DescribeInstanceAttribute",
            Self::DescribeSpotInstanceRequests => "DescribeSpotInstanceRequests",
            Self::DescribeAddresses => "DescribeAddresses",
            Self::ReplaceRoute => "ReplaceRoute",
            Self::AssociateAddress => "AssociateAddress",
            Self::AssignPrivateIpAddresses => "AssignPrivateIpAddresses",
            Self::StopInstances => "StopInstances",
            Self::StartInstances => "StartInstances",
            Self::CreateTags => "CreateTags",
        }
    }

    /// Whether a node works without the permission for it.
    pub fn is_optional(self) -> bool {
        matches!(
            self,
            Self::DescribeVolumes
                | Self::DescribeInstanceAttribute
                | Self::DescribeSpotInstanceRequests
                | Self::CreateTags
        )
    }

    /// EC2's published figures for this action, or for its category.
    pub fn rate(self) -> Rate {
        match self {
            Self::ReplaceRoute
            | Self::AssociateAddress
            | Self::AssignPrivateIpAddresses
            | Self::StopInstances => Rate { capacity: 50, per_second: 5 },
            Self::StartInstances => Rate { capacity: 5, per_second: 2 },
            Self::CreateTags => Rate { capacity: 100, per_second: 10 },
            Self::DescribeRouteTables
            | Self::DescribeInstances
            | Self::DescribeInstanceStatus
            | Self::DescribeNetworkInterfaces
            | Self::DescribeVolumes
            | Self::DescribeInstanceAttribute
            | Self::DescribeSpotInstanceRequests
            | Self::DescribeAddresses => Rate { capacity: 100, per_second: 20 },
        }
    }
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    pub capacity: u32,
    pub per_second: u32,
}

/// There is no token at the moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimited {
    /// When the next token is available.
    pub wait_ms: u64,
}

/// The token bucket of one action.
#[derive(Debug, Clone)]
struct Bucket {
    rate: Rate,
    /// In thousandths of a token, at the time `as_of`. Negative if refill was used in advance.
    level: i64,
    /// The time of `level`. During a pause it is in the future, because the refill begins only then.
    as_of: MonoMs,
    /// How often EC2 has throttled this action in a row.
    refusals: u32,
}

impl Bucket {
    fn full(rate: Rate, now: MonoMs) -> Self {
        Self { rate, level: i64::from(rate.capacity) * TOKEN, as_of: now, refusals: 0 }
    }

    fn level_at(&self, at: MonoMs) -> i64 {
        let gained = i64::try_from(at.since_ms(self.as_of))
            .unwrap_or(i64::MAX)
            .saturating_mul(i64::from(self.rate.per_second));
        self.level.saturating_add(gained).min(i64::from(self.rate.capacity) * TOKEN)
    }

    fn available(&self, now: MonoMs, within_ms: u64) -> u32 {
        if self.is_paused(now) {
            return 0;
        }
        let level = self.level_at(now.plus_ms(within_ms.min(BORROW_MS)));
        u32::try_from(level.max(0) / TOKEN).unwrap_or(0)
    }

    fn take(&mut self, now: MonoMs) -> Result<(), RateLimited> {
        let level = self.level_at(now.max(self.as_of).plus_ms(BORROW_MS));
        let missing = u64::try_from(TOKEN - level).unwrap_or(0);
        if missing > 0 || self.is_paused(now) {
            let refill_ms = missing.div_ceil(u64::from(self.rate.per_second.max(1)));
            return Err(RateLimited { wait_ms: self.as_of.since_ms(now).saturating_add(refill_ms) });
        }
        self.level = self.level_at(now) - TOKEN;
        self.as_of = now;
        Ok(())
    }

    /// After a throttled call no token is given out, not even in advance.
    fn is_paused(&self, now: MonoMs) -> bool {
        self.as_of > now
    }

    fn throttled(&mut self, now: MonoMs) {
        // If several calls of one burst are throttled, that counts once.
        if self.is_paused(now) {
            return;
        }
        let pause_ms = (BACKOFF_FIRST_MS << self.refusals.min(16)).min(BACKOFF_MAX_MS);
        self.refusals = self.refusals.saturating_add(1);
        self.level = 0;
        self.as_of = now.plus_ms(pause_ms);
    }

    fn accepted(&mut self, now: MonoMs) {
        // During the pause this is the answer to an earlier call of the same burst, and proves nothing.
        if !self.is_paused(now) {
            self.refusals = 0;
        }
    }
}

/// The buckets of one client.
#[derive(Debug, Clone)]
pub struct RateLimiter {
    buckets: BTreeMap<Api, Bucket>,
}

impl RateLimiter {
    pub fn new(now: MonoMs) -> Self {
        Self { buckets: Api::ALL.into_iter().map(|api| (api, Bucket::full(api.rate(), now))).collect() }
    }

    /// How many calls may be made between `now` and `within_ms` later. That many calls of [`RateLimiter::take`] succeed
    /// at once. Therefore at most a quarter of a second's refill is counted in advance.
    pub fn available(&self, api: Api, now: MonoMs, within_ms: u64) -> u32 {
        self.buckets.get(&api).map_or(0, |bucket| bucket.available(now, within_ms))
    }

    /// Takes the token for one call.
    ///
    /// # Errors
    /// There is none. The error says how long to wait.
    pub fn take(&mut self, api: Api, now: MonoMs) -> Result<(), RateLimited> {
        match self.buckets.get_mut(&api) {
            Some(bucket) => bucket.take(now),
            None => Err(RateLimited { wait_ms: BACKOFF_MAX_MS }),
        }
    }

    /// Takes the token for a call that is not urgent. It leaves at least half of the bucket for urgent calls.
    ///
    /// # Errors
    /// Less than that would be left. The error says how long to wait.
    pub fn take_spare(&mut self, api: Api, now: MonoMs) -> Result<(), RateLimited> {
        let Rate { capacity, per_second } = api.rate();
        let missing = (capacity / 2 + 1).saturating_sub(self.available(api, now, 0));
        if missing > 0 {
            return Err(RateLimited { wait_ms: u64::from(missing) * 1_000 / u64::from(per_second) });
        }
        self.take(api, now)
    }

    /// EC2 has throttled a call.
    pub fn throttled(&mut self, api: Api, now: MonoMs) {
        if let Some(bucket) = self.buckets.get_mut(&api) {
            bucket.throttled(now);
        }
    }

    /// EC2 has accepted a call, whatever the result.
    pub fn accepted(&mut self, api: Api, now: MonoMs) {
        if let Some(bucket) = self.buckets.get_mut(&api) {
            bucket.accepted(now);
        }
    }
}

#[cfg(test)]
mod tests;
