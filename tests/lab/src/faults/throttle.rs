//! EC2's token buckets: one per action for the whole account.

use std::collections::BTreeMap;

/// The size and the refill rate of a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Pace {
    tokens: u64,
    per_second: u64,
}

/// The describes that have a second, smaller bucket for calls without ids, filters or pages.
const WITH_SMALL_BUCKET: [&str; 3] =
    ["DescribeInstances", "DescribeInstanceStatus", "DescribeNetworkInterfaces"];

/// EC2's published limits for the actions of the endpoint.
fn pace(action: &str, small: bool) -> Pace {
    let (tokens, per_second) = match action {
        "StartInstances" => (5, 2),
        "ModifyNetworkInterfaceAttribute" => (100, 5),
        "CreateTags" => (100, 10),
        _ if small => (50, 10),
        action if action.starts_with("Describe") => (100, 20),
        _ => (50, 5),
    };
    Pace { tokens, per_second }
}

/// The buckets of an account. They count thousandths of a token, so that one millisecond refills a whole number.
#[derive(Debug, Clone, Default)]
pub(super) struct Buckets {
    buckets: BTreeMap<(String, bool), Bucket>,
}

#[derive(Debug, Clone, Copy)]
struct Bucket {
    millitokens: u64,
    filled_ms: u64,
}

impl Buckets {
    /// Takes a token for the action. Returns false if there is none. `filtered` says whether a describe has ids, filters or pages. There
    /// are at most two buckets per known action.
    pub(super) fn take(&mut self, now_ms: u64, action: &str, filtered: bool) -> bool {
        let small = !filtered && WITH_SMALL_BUCKET.contains(&action);
        let pace = pace(action, small);
        let full = pace.tokens * 1_000;
        let bucket = self
            .buckets
            .entry((action.to_owned(), small))
            .or_insert(Bucket { millitokens: full, filled_ms: now_ms });
        let refill = now_ms.saturating_sub(bucket.filled_ms).saturating_mul(pace.per_second);
        bucket.millitokens = bucket.millitokens.saturating_add(refill).min(full);
        bucket.filled_ms = bucket.filled_ms.max(now_ms);
        let granted = bucket.millitokens >= 1_000;
        if granted {
            bucket.millitokens -= 1_000;
        }
        granted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_has_ec2s_size_and_refill_rate() {
        let cases = [
            ("ReplaceRoute", true, 50, 200),
            ("StopInstances", true, 50, 200),
            ("StartInstances", true, 5, 500),
            ("DescribeRouteTables", true, 100, 50),
            ("DescribeInstances", true, 100, 50),
            ("DescribeInstances", false, 50, 100),
            ("DescribeInstanceStatus", false, 50, 100),
            ("DescribeNetworkInterfaces", false, 50, 100),
            ("DescribeRouteTables", false, 100, 50),
            ("CreateRoute", true, 50, 200),
            ("ModifyNetworkInterfaceAttribute", true, 100, 200),
        ];
        for (action, filtered, tokens, refill_ms) in cases {
            let mut buckets = Buckets::default();
            for call in 0..tokens {
                assert!(buckets.take(1_000, action, filtered), "{action} call {call}");
            }
            assert!(!buckets.take(1_000 + refill_ms - 1, action, filtered), "{action} too early");
            assert!(buckets.take(1_000 + refill_ms, action, filtered), "{action} refilled");
            assert!(!buckets.take(1_000 + refill_ms, action, filtered), "{action} only one");
        }
    }

    #[test]
    fn actions_do_not_share_a_bucket() {
        let mut buckets = Buckets::default();
        while buckets.take(0, "ReplaceRoute", true) {}
        assert!(buckets.take(0, "StopInstances", true));
    }

    #[test]
    fn only_some_describes_have_a_second_bucket_for_calls_without_a_filter() {
        for (action, has_second) in [("DescribeInstances", true), ("DescribeRouteTables", false)] {
            let mut buckets = Buckets::default();
            while buckets.take(0, action, false) {}
            assert_eq!(buckets.take(0, action, true), has_second, "{action}");
        }
    }
}
