//! Durations as people write them: `250ms`, `2s`, `10m`, `1h30m`.

use crate::characters::{NotAscii, trimmed, visible};
use arbiter_core::time::ExactMs;

/// The text is not a duration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}; {help}")]
pub struct NotADuration {
    message: String,
    help: String,
}

/// Reads a duration as it is written in the file, in milliseconds. Commands use the same form.
///
/// # Errors
/// [`NotADuration`], with a correction.
pub fn duration_ms(text: &str) -> Result<u64, NotADuration> {
    parse(text).map_err(|bad| match NotAscii::find(trimmed(text)) {
        Some(wrong) => NotADuration {
            message: format!("`{}` is not a duration: {wrong}", visible(text)),
            help: "type it again".to_owned(),
        },
        // On a command line the value needs no quotes.
        None => NotADuration { message: bad.message, help: bad.help.replace('"', "") },
    })
}

/// What is wrong with a duration, and a correction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BadDuration {
    pub(crate) message: String,
    pub(crate) help: String,
}

/// Reads a duration in milliseconds: numbers with units, each unit once, the longest first. Spaces, capital letters,
/// fractions and the full names of units are accepted.
pub(crate) fn parse(text: &str) -> Result<u64, BadDuration> {
    let text = trimmed(text);
    if let Some(ms) = sum(text) {
        return Ok(ms);
    }
    if let Ok(number) = text.parse::<u64>() {
        return Err(without_unit(number));
    }
    // Between digits, a comma can mean a fraction or thousands.
    let help = if text.contains(',') && sum(&text.replace(',', "")).is_some() {
        "write a fraction with a point, as in `\"1.5s\"`, and a large number without a comma"
    } else {
        "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"
    };
    Err(BadDuration { message: format!("`{text}` is not a duration"), help: help.to_owned() })
}

/// A number without a unit is ambiguous.
pub(crate) fn without_unit(number: u64) -> BadDuration {
    BadDuration {
        message: format!("the duration {number} has no unit"),
        help: format!("write `\"{number}ms\"` or `\"{number}s\"`"),
    }
}

/// A fraction without a unit probably means seconds.
pub(crate) fn fraction_without_unit(number: &str) -> BadDuration {
    let help = sum(&format!("{number}s")).map_or_else(
        || "write a string with a unit, for example `\"250ms\"`".to_owned(),
        |ms| format!("if this means seconds, write `\"{}\"`", ExactMs(ms)),
    );
    BadDuration { message: format!("the duration {number} has no unit"), help }
}

/// Adds up `1h30m`, `1h 30min`, `1.5 h`, `2 Minutes` or `250 MS`.
fn sum(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let (mut rest, mut sum_ms, mut last) = (text.trim(), 0_u64, u64::MAX);
    while !rest.is_empty() {
        let (number, tail) = split_after(rest, |c| c.is_ascii_digit() || c == '.');
        let (unit, tail) = split_after(tail.trim_start(), |c| c.is_ascii_alphabetic());
        let factor = factor_of(unit).filter(|factor| *factor < last)?;
        sum_ms = sum_ms.checked_add(times(number, factor)?)?;
        (rest, last) = (tail.trim_start(), factor);
    }
    (last < u64::MAX).then_some(sum_ms)
}

fn split_after(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()))
}

/// A unit in milliseconds.
fn factor_of(unit: &str) -> Option<u64> {
    Some(match unit {
        "ms" | "msec" | "millis" | "millisecond" | "milliseconds" => 1,
        "s" | "sec" | "secs" | "second" | "seconds" => 1_000,
        "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        _ => return None,
    })
}

/// A number of units, perhaps with a fraction. `None` if the result is no whole number of milliseconds.
fn times(number: &str, factor: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let parts = 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let part = fraction.parse::<u64>().ok()?.checked_mul(factor)?;
    let part_ms = part.is_multiple_of(parts).then_some(part / parts)?;
    whole.parse::<u64>().ok()?.checked_mul(factor)?.checked_add(part_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn durations_have_units() {
        for (text, ms) in [
            ("250ms", 250),
            ("0s", 0),
            ("2s", 2_000),
            ("10m", 600_000),
            ("1h30m", 5_400_000),
            ("1d", 86_400_000),
            ("1m30s500ms", 90_500),
            ("250 ms", 250),
            ("1h 30m", 5_400_000),
            ("30min", 1_800_000),
            ("1.5s", 1_500),
            ("0.25 S", 250),
            (" 2 Minutes ", 120_000),
        ] {
            assert_eq!(parse(text), Ok(ms), "{text}");
        }
    }

    #[test]
    fn a_duration_on_the_command_line_can_be_copied() {
        assert_eq!(duration_ms("\u{a0}30\u{202f}m\u{200b}"), Ok(1_800_000));
        let said = |text: &str| duration_ms(text).unwrap_err().to_string();
        assert_eq!(
            said("３0m"),
            "`３0m` is not a duration: `３` is not an ASCII character (U+FF13); type it again"
        );
        assert_eq!(
            said("3\u{200b}0m"),
            "`3<U+200B>0m` is not a duration: the invisible character U+200B is not ASCII; type it again"
        );
    }

    #[test]
    fn wrong_durations_get_a_correction() {
        for (text, help) in [
            ("250", "write `\"250ms\"` or `\"250s\"`"),
            ("", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("0.0001s", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("2026-12-24 08:00", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("1..5s", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("soon", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("30m1h", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("1s1s", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("99999999999999999d", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("-1s", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
            ("1,5s", "write a fraction with a point, as in `\"1.5s\"`, and a large number without a comma"),
            ("ms", "for example `\"250ms\"`, `\"2s\"`, `\"10m\"` or `\"1h30m\"`"),
        ] {
            assert_eq!(parse(text).expect_err(text).help, help, "{text}");
        }
    }

    proptest! {
        #[test]
        fn exact_durations_are_parsed_back(ms: u64) {
            prop_assert_eq!(parse(&ExactMs(ms).to_string()), Ok(ms));
        }

        #[test]
        fn no_text_makes_it_panic(text in "\\PC{0,20}") {
            let _ = parse(&text);
        }
    }
}
