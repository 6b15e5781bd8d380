//! The key `profile`, which sets the defaults of all keys that decide how soon a failure is detected.

use arbiter_core::choice;

choice! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum Profile {
        /// For all lines. Bursts of packet loss up to 50 ms do not count as a failure.
        Normal = "normal",
        /// Only for lines without bursts of packet loss. A failure is detected about 150 ms sooner, but a short burst counts as a failure.
        Fast = "fast",
    }
}

/// The defaults that differ from the usual ones, which stand with their keys. Durations are in milliseconds.
const FAST: &[(&str, u64)] = &[
    ("heartbeat_interval", 100),
    ("report_interval", 40),
    ("report_stale_after", 120),
    ("interval", 20),
    ("fall", 4),
    ("timeout_min", 10),
    ("timeout_max", 250),
];

impl Profile {
    /// The default of a number or flag. It is `usual`, unless this profile changes it.
    pub(crate) fn default_of(self, key: &str, usual: u64) -> u64 {
        let own = FAST.iter().find(|(name, _)| self == Self::Fast && *name == key);
        own.map_or(usual, |(_, number)| *number)
    }
}

#[cfg(test)]
mod tests {
    use super::FAST;
    use crate::sections::sections;

    #[test]
    fn the_fast_profile_changes_keys_that_exist() {
        let keys: Vec<_> = sections().iter().flat_map(|section| &section.keys).map(|key| key.name).collect();
        assert!(FAST.iter().all(|(name, _)| keys.contains(name)), "{FAST:?}");
    }
}
