//! Finds the faults that a violation needs, by repeating the run without the others.

use super::run::replay;
use super::scenario::{Fault, Scenario};
use super::stored::Stored;
use std::io;

/// A run takes some two seconds. Usually a few dozen runs are enough.
const RUNS_MAX: u64 = 150;

/// In a shortened scenario, the first fault begins after this time, and everything heals so long after the last one.
const FIRST_AT_MS: u64 = 3_000;
const HEALS_AFTER_MS: u64 = 60_000;

/// The failure with the fewest faults and the shortest time that were found to violate the same guarantee.
pub fn minimised(mut best: Stored) -> io::Result<Stored> {
    let whole = best.scenario.clone();

    // This is quick, and enough for most events that take place alone.
    let alone = whole.faults.iter().filter(|fault| fault.at_ms.is_none()).cloned().collect();
    adopt(&mut best, Scenario { faults: alone, heals_ms: 0, ..whole })?;

    let start = best.scenario.clone();
    let all: Vec<u64> = start.faults.iter().map(|fault| fault.number).collect();
    fewest(&all, RUNS_MAX, |kept| {
        let faults = start.faults.iter().filter(|fault| kept.contains(&fault.number)).cloned().collect();
        adopt(&mut best, Scenario { faults, ..start.clone() })
    })?;

    for shorten in [heal_sooner, begin_sooner] {
        let shorter = shorten(best.scenario.clone());
        adopt(&mut best, shorter)?;
    }
    Ok(best)
}

/// Takes the scenario if it violates the same guarantee. Returns whether it does.
fn adopt(best: &mut Stored, scenario: Scenario) -> io::Result<bool> {
    let run = replay(&scenario, best.planted()?)?;
    let same = run.violations.iter().find(|violation| violation.invariant == best.broke);
    if let Some(violation) = same {
        (best.scenario, best.says) = (scenario, violation.says.clone());
    }
    Ok(same.is_some())
}

fn heal_sooner(scenario: Scenario) -> Scenario {
    let last_ms = scenario.faults.iter().filter_map(|fault| fault.at_ms).max();
    Scenario { heals_ms: last_ms.map_or(0, |ms| scenario.heals_ms.min(ms + HEALS_AFTER_MS)), ..scenario }
}

fn begin_sooner(scenario: Scenario) -> Scenario {
    let first_ms = scenario.faults.iter().filter_map(|fault| fault.at_ms).min();
    let sooner_ms = first_ms.map_or(0, |ms| ms.saturating_sub(FIRST_AT_MS));

    let faults = scenario
        .faults
        .into_iter()
        .map(|fault| Fault { at_ms: fault.at_ms.map(|ms| ms - sooner_ms), ..fault });
    Scenario { faults: faults.collect(), heals_ms: scenario.heals_ms - sooner_ms, ..scenario }
}

/// Calls `fails` with smaller and smaller parts of `all`: first all, then without large parts, then without single elements. Ends when
/// nothing more can be left out, or after `limit` calls. The last part for which `fails` returned true is the smallest. Returns the number
/// of calls.
fn fewest(all: &[u64], limit: u64, mut fails: impl FnMut(&[u64]) -> io::Result<bool>) -> io::Result<u64> {
    let mut asked = 0;
    let mut ask = |kept: &[u64]| {
        let may = asked < limit;
        asked += u64::from(may);
        may.then(|| fails(kept)).transpose()
    };
    let mut kept = all.to_vec();
    if ask(&kept)? == Some(true) {
        let mut part = kept.len().div_ceil(2);
        while part > 0 {
            let (mut from, mut dropped) = (0, false);
            while from < kept.len() {
                let smaller: Vec<u64> =
                    kept.iter().take(from).chain(kept.iter().skip(from + part)).copied().collect();
                match ask(&smaller)? {
                    None => return Ok(asked),
                    Some(true) => (kept, dropped) = (smaller, true),
                    Some(false) => from += part,
                }
            }
            // What could not be left out before may be left out now.
            part = if part == 1 && dropped { 1 } else { part / 2 };
        }
    }
    Ok(asked)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fewest_of(all: &[u64], limit: u64, fails: impl Fn(&[u64]) -> bool) -> (Option<Vec<u64>>, u64) {
        let mut last = None;
        let asked = fewest(all, limit, |kept| {
            let yes = fails(kept);
            if yes {
                last = Some(kept.to_vec());
            }
            Ok(yes)
        })
        .unwrap();
        (last, asked)
    }

    #[test]
    fn only_what_matters_is_left() {
        let all: Vec<u64> = (1..=40).collect();
        let needs = |wanted: &'static [u64]| move |kept: &[u64]| wanted.iter().all(|one| kept.contains(one));
        assert_eq!(fewest_of(&all, 200, needs(&[7, 8, 31])).0, Some(vec![7, 8, 31]));
        assert_eq!(fewest_of(&all, 200, needs(&[])).0, Some(vec![]));
        // None of these can be left out alone, but two of them together can.
        let odd = |kept: &[u64]| kept.contains(&3) && (kept.contains(&9) == kept.contains(&20));
        assert_eq!(fewest_of(&all, 200, odd).0, Some(vec![3, 9, 20]));
    }

    #[test]
    fn it_ends_in_time_and_says_if_nothing_breaks() {
        let all: Vec<u64> = (1..=40).collect();
        let (last, asked) = fewest_of(&all, 9, |kept| kept.contains(&1) && kept.contains(&40));
        assert_eq!(asked, 9);
        assert!(last.is_some_and(|last| last.contains(&1) && last.contains(&40)));
        assert_eq!(fewest_of(&all, 200, |_| false), (None, 1));
    }
}
