//! The scores in words.

use super::cell::{Installation, SiteKind, name};
use super::judge::{Score, seconds};
use crate::cluster::lost::LostTraffic;
use std::collections::BTreeMap;
use std::fmt;

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [cluster, fixed, best] =
            [self.with_cluster, self.with_static_routes, self.at_best].map(|loss| seconds(loss.worst_ms));
        write!(
            f,
            "{}: the worst subnet loses {cluster}, with static routes {fixed}, at best {best}",
            self.cell
        )?;
        for (finding, case) in &self.findings {
            write!(f, "\n    {}: {case}", name(*finding))?;
        }
        self.twin.map_or(Ok(()), |twin| write!(f, "\n    it is impossible, because it looks like {twin}"))
    }
}

/// A table in Markdown, with a row for each installation and site.
pub fn summary(scores: &[Score]) -> String {
    let mut groups: BTreeMap<(Installation, SiteKind), Vec<&Score>> = BTreeMap::new();
    for score in scores {
        groups.entry((score.cell.installation, score.cell.site)).or_default().push(score);
    }

    let mut lines = vec![
        "| installation | site | cells | do harm | of these, impossible | say an untruth | share of the best choice's gain |"
            .to_owned(),
        "|---|---|---:|---:|---:|---:|---:|".to_owned(),
    ];
    lines.extend(
        groups.iter().map(|((installation, site), scores)| row(&name(*installation), &name(*site), scores)),
    );
    lines.push(row("all", "", &Vec::from_iter(scores)));
    lines.join("\n")
}

fn row(installation: &str, site: &str, scores: &[&Score]) -> String {
    let harmful = scores.iter().filter(|score| score.does_harm()).count();
    let impossible = scores.iter().filter(|score| score.twin.is_some()).count();
    let untrue =
        scores.iter().filter(|score| score.findings.keys().any(|finding| !finding.is_harm())).count();

    let lost: LostTraffic = scores.iter().map(|score| lost_traffic(score)).sum();
    let share = lost.avoided_percent().map_or("–".to_owned(), |percent| format!("{percent:.0} %"));
    format!("| {installation} | {site} | {} | {harmful} | {impossible} | {untrue} | {share} |", scores.len())
}

const fn lost_traffic(score: &Score) -> LostTraffic {
    LostTraffic {
        cluster_us: 1_000 * score.with_cluster.mean_ms,
        static_us: 1_000 * score.with_static_routes.mean_ms,
        best_us: 1_000 * score.at_best.mean_ms,
    }
}
