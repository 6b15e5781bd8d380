//! The loss and the round trip of paths, as all outputs show them: now, and added up over a time.

use arbiter_control::Snapshot;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Path;
use arbiter_core::verdict::{self, Grade};
use arbiter_proto::v1::{LineDay, LineFigures, LineGrade};
use std::collections::BTreeMap;

/// The last 24 hours of each path that was measured in them.
pub type LineDays = BTreeMap<PathId, LineDay>;

/// Nothing is known of a path that is not `Up`.
pub fn now(snapshot: &Snapshot, path: &Path) -> (LineGrade, Option<LineFigures>) {
    let judged = snapshot.plan.paths.get(&path.id).filter(|it| it.verdict == Verdict::Up);
    let measured = verdict::line::measured(&snapshot.state.policy, &snapshot.evidence, path);
    let Some((judged, line)) = judged.zip(measured) else { return (LineGrade::Unknown, None) };
    let grade = match judged.grade {
        Grade::Bad => LineGrade::Bad,
        Grade::OnProbation => LineGrade::OnProbation,
        Grade::Good => LineGrade::Good,
    };
    (grade, Some(LineFigures { loss_permille: line.loss_permille, round_trip_us: line.round_trip_us }))
}

/// The sum of one measurement for each second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Sum {
    seconds: u32,
    loss_permille: u32,
    round_trip_us: u64,
}

impl Sum {
    pub const fn of_second(line: LineFigures) -> Self {
        Self { seconds: 1, loss_permille: line.loss_permille, round_trip_us: line.round_trip_us }
    }

    pub const fn plus(self, other: Self) -> Self {
        Self {
            seconds: self.seconds.saturating_add(other.seconds),
            loss_permille: self.loss_permille.saturating_add(other.loss_permille),
            round_trip_us: self.round_trip_us.saturating_add(other.round_trip_us),
        }
    }

    fn mean(self) -> Option<LineFigures> {
        Some(LineFigures {
            loss_permille: self.loss_permille.saturating_add(self.seconds / 2).checked_div(self.seconds)?,
            round_trip_us: self.round_trip_us.checked_div(self.seconds.into())?,
        })
    }
}

/// `None` if nothing was measured in these minutes.
pub(crate) fn day(minutes: impl Iterator<Item = Sum> + Clone) -> Option<LineDay> {
    let worst = minutes.clone().filter_map(Sum::mean).reduce(|one, other| LineFigures {
        loss_permille: one.loss_permille.max(other.loss_permille),
        round_trip_us: one.round_trip_us.max(other.round_trip_us),
    })?;
    let all = minutes.fold(Sum::default(), Sum::plus);
    Some(LineDay { for_ms: u64::from(all.seconds) * 1_000, mean: all.mean(), worst: Some(worst) })
}
