//! The two files in `tests/sim/scoreboard`: what each cell has lost, and the findings that are known. Neither may grow.

use super::cell::{SiteKind, name};
use super::judge::{Finding, Loss, Score, seconds};
use anyhow::Context;
use clap::ValueEnum;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const LOSSES: &str = "losses.tsv";
const FAILING: &str = "failing.tsv";

/// A cell may lose so much more than is recorded.
const GROWTH_MS: u64 = 1_000;

/// Behind NAT, a failover may also wait for so long, because it resets connections.
const WAIT_BEHIND_NAT_MS: u64 = 5_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    losses: BTreeMap<String, Loss>,
    failing: BTreeSet<(String, Finding)>,
}

impl Record {
    pub fn folder() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("scoreboard")
    }

    pub fn read(folder: &Path) -> anyhow::Result<Self> {
        let losses = rows(&folder.join(LOSSES), |row| {
            let &[cell, mean_ms, worst_ms] = row else { return None };
            Some((cell.to_owned(), Loss { mean_ms: mean_ms.parse().ok()?, worst_ms: worst_ms.parse().ok()? }))
        })?;
        let failing = rows(&folder.join(FAILING), |row| {
            let &[cell, finding] = row else { return None };
            Some((cell.to_owned(), Finding::from_str(finding, false).ok()?))
        })?;
        Ok(Self { losses, failing })
    }

    pub fn write(&self, folder: &Path) -> anyhow::Result<()> {
        let losses =
            self.losses.iter().map(|(cell, loss)| format!("{cell}\t{}\t{}\n", loss.mean_ms, loss.worst_ms));
        let failing = self.failing.iter().map(|(cell, finding)| format!("{cell}\t{}\n", name(*finding)));

        for (file, text) in [
            (LOSSES, format!("cell\tmean_ms\tworst_ms\n{}", losses.collect::<String>())),
            (FAILING, format!("cell\tfinding\n{}", failing.collect::<String>())),
        ] {
            let file = folder.join(file);
            std::fs::write(&file, text).with_context(|| format!("can't write {}", file.display()))?;
        }
        Ok(())
    }

    /// Adds a new cell. Of a known one, it removes the findings that are gone. A recorded loss never changes.
    pub fn update(&mut self, score: &Score) {
        let cell = score.cell.to_string();
        if !self.losses.contains_key(&cell) {
            self.failing.extend(score.findings.keys().map(|finding| (cell.clone(), *finding)));
            self.losses.insert(cell.clone(), score.with_cluster);
        }
        self.failing.retain(|(of, finding)| *of != cell || score.findings.contains_key(finding));
    }

    /// In what a score differs from the record.
    pub fn objections(&self, score: &Score) -> Vec<String> {
        let cell = score.cell.to_string();
        let Some(recorded) = self.losses.get(&cell) else {
            return vec![format!("{cell} is not recorded: add it with `--write`")];
        };

        let mut objections = Vec::from_iter(helps_less(score, *recorded));
        for finding in Finding::value_variants() {
            match (score.findings.get(finding), self.failing.contains(&(cell.clone(), *finding))) {
                (Some(case), false) => {
                    objections.push(format!("{cell} has the new finding {}: {case}", name(*finding)))
                }
                (None, true) => objections
                    .push(format!("{cell} no longer has {}: remove it with `--write`", name(*finding))),
                _ => {}
            }
        }
        objections
    }
}

fn helps_less(score: &Score, recorded: Loss) -> Option<String> {
    let allowed_ms = GROWTH_MS + if score.cell.site == SiteKind::Masquerade { WAIT_BEHIND_NAT_MS } else { 0 };
    let Loss { mean_ms, worst_ms } = score.with_cluster;
    let more_ms = mean_ms.saturating_sub(recorded.mean_ms).max(worst_ms.saturating_sub(recorded.worst_ms));

    (more_ms > allowed_ms).then(|| format!("{} loses {} more than is recorded", score.cell, seconds(more_ms)))
}

/// The first line has the names of the columns.
fn rows<T, All: FromIterator<T>>(file: &Path, parse: fn(&[&str]) -> Option<T>) -> anyhow::Result<All> {
    let text = std::fs::read_to_string(file).with_context(|| format!("can't read {}", file.display()))?;
    let row = |(number, line): (usize, &str)| {
        parse(&line.split('\t').collect::<Vec<_>>())
            .with_context(|| format!("{}:{number} is no row of this table", file.display()))
    };
    (1..).zip(text.lines()).skip(1).map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn score(worst_ms: u64, findings: &[Finding]) -> Score {
        Score {
            cell: "init/bfd/link-cut/open/idle/2".parse().unwrap(),
            with_cluster: Loss { mean_ms: 0, worst_ms },
            with_static_routes: Loss::default(),
            at_best: Loss::default(),
            findings: findings.iter().map(|finding| (*finding, String::new())).collect(),
            twin: None,
            timeline: Vec::new(),
        }
    }

    #[test]
    fn the_record_takes_nothing_that_is_worse() {
        let (mut record, first) = (Record::default(), score(500, &[Finding::SaysFlows]));
        assert_eq!(record.objections(&first).len(), 1);
        record.update(&first);
        assert_eq!(record.objections(&score(1_500, &[Finding::SaysFlows])), [""; 0]);

        let worse = score(1_501, &[Finding::SaysFlows, Finding::LosesMore]);
        record.update(&worse);
        assert_eq!(record.objections(&worse).len(), 2);
    }

    #[test]
    fn a_finding_that_is_gone_must_be_removed_and_cannot_return() {
        let (mut record, failing, mended) =
            (Record::default(), score(0, &[Finding::SaysFlows]), score(0, &[]));
        record.update(&failing);
        assert_eq!(record.objections(&mended).len(), 1);

        record.update(&mended);
        record.update(&failing);
        assert_eq!([record.objections(&mended).len(), record.objections(&failing).len()], [0, 1]);
    }

    #[test]
    fn the_files_have_all_of_it() {
        let (folder, mut record) = (tempfile::tempdir().unwrap(), Record::default());
        record.update(&score(500, &[Finding::SaysFlows, Finding::LosesMore]));
        record.write(folder.path()).unwrap();
        assert_eq!(Record::read(folder.path()).unwrap(), record);
    }
}
