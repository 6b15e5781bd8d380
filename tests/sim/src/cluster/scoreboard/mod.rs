//! Plays one event at a time, in the installations that users get and at each kind of site, and compares the result with static routes.
//! `docs/internals/scoreboard.md` has the rules.
//!
//! ```text
//!  cell ─► set-up ─► play ─┬─ with the cluster ──► users, claims ─┐
//!                          ├─ with static routes ► users ─────────┼─► judge ─► record, summary
//!                          └─ a copy with a cut ─► users ─────────┘
//! ```

mod cell;
mod claims;
mod events;
mod impossible;
mod judge;
mod play;
mod record;
mod script;
mod setup;
mod summary;
mod users;

pub use cell::Cell;
pub use impossible::{Twins, twin_of};
pub use judge::{Finding, Score};
pub use play::score;
pub use record::Record;
pub use summary::summary;

use super::workers;
use std::io;

/// Scores these cells on so many threads. `say` gets each score, in their order.
pub fn score_all(cells: &[Cell], jobs: usize, mut say: impl FnMut(&Score)) -> io::Result<Vec<Score>> {
    let mut scores = Vec::new();
    let take = |score| {
        say(&score);
        // A thousand timelines would fill the memory.
        scores.push(Score { timeline: Vec::new(), ..score });
    };
    workers::in_order(jobs, cells.len(), || true, |number| score_with_twin(cells[number]), take)?;
    Ok(scores)
}

fn score_with_twin(cell: Cell) -> io::Result<Score> {
    let score = score(cell)?;
    let twin = if score.does_harm() { twin_of(cell)? } else { None };
    Ok(Score { twin, ..score })
}
