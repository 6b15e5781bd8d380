//! The parts of a policy for a cluster on premises: kernel routes of Linux hosts, and following another cluster.

use crate::numbers;
use serde::{Deserialize, Serialize};

numbers! {
    /// With this section, routes are kernel routes of Linux hosts, and not routes in EC2.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    pub struct Linux {
        /// The metric of the kernel routes. If two routes have the same destination, the kernel uses the one with the lower
        /// metric. Use a lower value than other routes have: those of FRR have metric 20.
        metric: u32 = 10, 0..=u32::MAX as u64;
    }
}

/// The maximum number of routes that follow. Each report contains what they follow, ten times a second.
pub const FOLLOWING_ROUTES_MAX: usize = 100;

/// The kernel's routing tables that have names.
const TABLES: [(&str, u32); 3] = [("default", 253), ("main", 254), ("local", 255)];

/// The number of a kernel's routing table, from its number or name.
pub fn kernel_table(text: &str) -> Option<u32> {
    let named = TABLES.iter().find(|(name, _)| *name == text).map(|(_, number)| *number);
    named.or_else(|| text.parse().ok().filter(|number| *number != 0))
}
