//! Reads the values of arguments: durations, names and reasons.

use std::time::Duration;

/// A longer time limit is a typing error.
const TIMEOUT_MAX_MS: u64 = 24 * 3_600_000;

pub(super) fn duration_ms(text: &str) -> Result<u64, String> {
    match arbiter_config::duration_ms(text) {
        Ok(0) => Err("it must be longer than 0".to_owned()),
        Ok(ms) => Ok(ms),
        Err(wrong) => Err(wrong.to_string()),
    }
}

pub(super) fn timeout(text: &str) -> Result<Duration, String> {
    match duration_ms(text)? {
        ms if ms > TIMEOUT_MAX_MS => Err("it must be at most 24h".to_owned()),
        ms => Ok(Duration::from_millis(ms)),
    }
}

/// A name in the policy, or an id of EC2. A copy from a web page can add spaces, or have a dash in place of a hyphen.
pub(super) fn name_or_id(text: &str) -> Result<String, String> {
    arbiter_config::typed(text).map(str::to_owned)
}

pub(super) fn reason(text: &str) -> Result<String, String> {
    match arbiter_config::trimmed(text) {
        "" => Err("write a reason: `status` shows it to everyone".to_owned()),
        text => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_as_in_cluster_toml() {
        assert_eq!(duration_ms("1h30m"), Ok(5_400_000));
        assert_eq!(timeout("2s"), Ok(Duration::from_secs(2)));
        for wrong in ["", "5", "0s", "1.5", "-1s", "25h"] {
            assert!(timeout(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn values_can_be_copied_from_a_web_page() {
        assert_eq!(duration_ms("30\u{a0}m\u{200b}"), Ok(1_800_000));
        assert_eq!(reason("\u{a0}Anna’s “upgrade”\u{200b}\n"), Ok("Anna’s “upgrade”".to_owned()));
        assert!(reason("\u{a0}\u{200b}").is_err());
        assert_eq!(name_or_id("\u{a0}private-1\u{feff}"), Ok("private-1".to_owned()));
        assert_eq!(
            name_or_id("private–1"),
            Err("`–` is not an ASCII character (U+2013): type it again".to_owned())
        );
    }
}
