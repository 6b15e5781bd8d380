//! The points at which a simulation can cut the power during a write.

use super::Batch;
use crate::record::{self, LOG, META, SNAPSHOT};
use crate::types::LogId;
use serde::Deserialize;

/// The kind of data in a batch, as its keys show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Written {
    /// The identity of the directory.
    Identity,
    /// A vote or a term.
    Vote,
    /// New entries at the end of the log.
    Entries,
    /// Entries are removed from the end of the log.
    Truncation,
    /// Entries are removed from the beginning of the log.
    Purge,
    /// The committed index.
    Hint,
    /// Parts of a snapshot that is not the current one yet.
    Parts,
    /// A snapshot that this node built from its log becomes the current one.
    Built,
    /// A snapshot with entries beyond the log becomes the current one: it came from a leader.
    Installed,
}

/// When the power is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Moment {
    /// The batch was submitted, and nothing of it is written.
    BeforeWrite,
    /// The batch is written, and its barrier has not begun.
    BeforeBarrier,
    /// The barrier is complete, and the writer has not reported it.
    AfterBarrier,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FailPoint {
    pub written: Written,
    pub moment: Moment,
    /// How many times this point is passed before the power is cut.
    pub after: u32,
}

/// The part of a snapshot's description that contains its last entry.
#[derive(Deserialize)]
struct Described {
    meta: Reaches,
}

#[derive(Deserialize)]
struct Reaches {
    last_log_id: Option<LogId>,
}

impl Written {
    /// The kind of data that this batch writes. `holds` returns whether the log on the disk contains an entry.
    pub fn by(batch: &Batch, holds: impl Fn(u64) -> bool) -> Option<Self> {
        let changes = batch.changes();
        if let Some((name, value)) = changes.iter().find_map(|(key, value)| match key.split_first() {
            Some((&META, name)) => Some((name, value.as_deref())),
            _ => None,
        }) {
            return match name {
                b"identity" => Some(Self::Identity),
                b"vote" => Some(Self::Vote),
                b"purged" => Some(Self::Purge),
                b"committed" => Some(Self::Hint),
                b"snapshot" => {
                    let described = record::decode::<Described>("snapshot", value?).ok()?;
                    let known = described.meta.last_log_id.is_none_or(|last| holds(last.index));
                    Some(if known { Self::Built } else { Self::Installed })
                }
                _ => None,
            };
        }
        let (key, value) = changes.first()?;
        match (key.first(), value) {
            (Some(&LOG), Some(_)) => Some(Self::Entries),
            (Some(&LOG), None) => Some(Self::Truncation),
            (Some(&SNAPSHOT), Some(_)) => Some(Self::Parts),
            _ => None,
        }
    }
}
