//! The keys `max_loss` and `max_round_trip` of a path or a site. The validation of the policy checks their ranges.

use crate::keys::{Holds::Form, Key};
use crate::reader::{Table, described};
use crate::writer::Page;
use crate::{bare, duration};
use arbiter_core::policy::LineLimits;
use arbiter_core::time::ExactMs;
use arbiter_core::words::percent;
use toml::de::DeValue;

const OFF: &str = "off";

pub(super) const LOSS: Key =
    Key::new("max_loss", Form("a percentage, or `\"off\"`"), "6%").or_this().at("limits.max_loss_permille");
pub(super) const ROUND_TRIP: Key = Key::new("max_round_trip", Form("a duration, or `\"off\"`"), OFF)
    .or_this()
    .at("limits.max_round_trip_ms");

/// What is wrong, and a correction.
type Mistake = (String, String);

pub(super) fn read(table: &mut Table<'_, '_>) -> LineLimits {
    let round_trip = |text: &str| duration::parse(text).map_err(|bad| (bad.message, bad.help));
    LineLimits {
        max_loss_permille: limit(table, LOSS, loss),
        max_round_trip_ms: limit(table, ROUND_TRIP, round_trip),
    }
}

/// `None` if it is off, or wrong.
fn limit<T>(table: &mut Table<'_, '_>, key: Key, parse: fn(&str) -> Result<T, Mistake>) -> Option<T> {
    let turn_off = format!("for no limit, write `{} = \"{OFF}\"`", key.name);
    let text = match table.value(key).map(|value| value.get_ref()) {
        Some(DeValue::Integer(number)) => number.as_str(),
        Some(DeValue::Float(number)) => number.as_str(),
        Some(value @ DeValue::Boolean(false)) => {
            table.error(key.field, format!("expected a string, found {}", described(value)), turn_off);
            return None;
        }
        _ => table.text(key)?,
    };
    let parsed = match text.to_ascii_lowercase().as_str() {
        OFF => return None,
        word if matches!(word, "" | "none") || bare::flag(word) == Some(false) => {
            Err((format!("`{text}` is neither a limit nor `{OFF}`"), turn_off))
        }
        _ => parse(text),
    };
    parsed.map_err(|(message, help)| table.error(key.field, message, help)).ok()
}

/// Reads `6%`, `6 %` or `2.5%` in thousandths.
fn loss(text: &str) -> Result<u32, Mistake> {
    let number = text.strip_suffix('%').map(str::trim_end);
    if let Some(permille) = number.and_then(|number| shifted(number, 1)) {
        return Ok(permille);
    }
    let with_point = number.unwrap_or(text).replace(',', ".");
    // Without the sign, 0.06 is a share of one.
    let places = if number.is_none() && with_point.starts_with("0.") { 3 } else { 1 };
    let help = match shifted(&with_point, places).filter(|it| LineLimits::LOSS_PERMILLE.contains(it)) {
        Some(meant) => format!("write `max_loss = \"{}\"`", percent(meant)),
        None => format!("for example `\"6%\"`, `\"2.5%\"` or `\"{OFF}\"`"),
    };
    let what = match number {
        Some(number) if number.contains(',') => "has a comma instead of a point",
        Some(_) => "is not a percentage with at most one decimal",
        None => "is not a percentage: it has no `%`",
    };
    Err((format!("`{text}` {what}"), help))
}

/// A number with its point moved to the right. `None` if a fraction remains.
fn shifted(number: &str, places: usize) -> Option<u32> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = fraction.trim_end_matches('0');
    format!("{whole}{fraction:0<places$}")
        .parse()
        .ok()
        .filter(|_| !whole.is_empty() && fraction.len() <= places)
}

/// Defaults are left out.
pub(super) fn write(limits: LineLimits, page: &mut Page) {
    let usual = LineLimits::default();
    if limits.max_loss_permille != usual.max_loss_permille {
        page.text(LOSS, limits.max_loss_permille.map_or(OFF.to_owned(), percent));
    }
    page.some(ROUND_TRIP, limits.max_round_trip_ms.map(ExactMs));
}
