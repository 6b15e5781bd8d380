//! How much stopped traffic each exemption has excused.

use super::exemption::{EXEMPTIONS, Exemption};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// For each exemption that has applied in a run, the microseconds. As in the lost traffic, each route has the same share.
pub type Excused = BTreeMap<Exemption, u64>;

/// What one exemption has excused in a campaign.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ExcusedOutage {
    pub guarantee: &'static str,
    pub name: &'static str,
    /// In so many runs it has applied.
    pub seeds: u64,
    pub seconds: f64,
}

/// A row for each exemption. Of each guarantee, the one that has excused the most comes first.
pub fn table(runs: &[Excused]) -> Vec<ExcusedOutage> {
    let mut rows = Vec::new();
    for row in EXEMPTIONS {
        let excused_us: Vec<u64> = runs.iter().filter_map(|run| run.get(&row.exemption).copied()).collect();
        rows.push((row, excused_us.len() as u64, excused_us.iter().sum::<u64>() / 1_000));
    }

    rows.sort_by_key(|(row, _, ms)| (row.guarantee, Reverse(*ms)));
    rows.into_iter()
        .map(|(row, seeds, ms)| ExcusedOutage {
            guarantee: row.guarantee,
            name: row.name,
            seeds,
            seconds: ms as f64 / 1_000.0,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_adds_up_the_runs_and_has_the_exemptions_that_never_apply() {
        let runs = [
            Excused::from([(Exemption::Halted, 1_500_000), (Exemption::NoMajority, 0)]),
            Excused::from([(Exemption::Halted, 500_000)]),
        ];
        let table = table(&runs);

        let first: Vec<_> = table.iter().take(3).map(|row| (row.name, row.seeds, row.seconds)).collect();
        assert_eq!(first, [("halted", 2, 2.0), ("no-majority", 1, 0.0), ("bad-connection", 0, 0.0)]);
        assert_eq!(table.len(), EXEMPTIONS.len());
    }
}
