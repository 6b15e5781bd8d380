//! The second check: simulates power failures. The real store must open every disk that can remain, and find everything that was
//! acknowledged, or reject the disk with an error.
//!
//! [`files`] computes what a power failure can leave, [`acknowledged`] what must be there, and [`opening`] what is there.

mod acknowledged;
mod files;
mod opening;

use crate::barrier::UnsafeClaim;
use crate::disk::Disk;
use crate::record::Recording;
use acknowledged::{Acknowledged, AcknowledgedHistory};
use anyhow::Context;
use files::{Changes, Image, Step, variants};
use opening::{Outcome, open};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// A disk that lost acknowledged data, or that made the store panic.
#[derive(Debug, Clone)]
pub(crate) struct Lost {
    pub node: u64,
    /// The line after which the power fails.
    pub line: usize,
    pub image: String,
    pub what: String,
}

impl fmt::Display for Lost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, line, image, what } = self;
        write!(f, "power failure on node {node} after line {}, {image}: {what}", line + 1)
    }
}

/// The result of the simulated power failures.
#[derive(Debug, Default)]
pub(crate) struct Replayed {
    /// Moments with a simulated power failure.
    pub crash_points: usize,
    /// Disk states that can remain. Each is checked for everything that was acknowledged before.
    pub images: usize,
    /// The number of different disk states. Only these were opened.
    pub opened: usize,
    /// The number of rejected disk states, and the errors.
    pub refused: usize,
    pub refusals: BTreeSet<String>,
    /// The highest number of unsynced changes at one moment.
    pub most_unsynced: usize,
    pub lost: Vec<Lost>,
}

/// The moments of a recording at which the power fails.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scope {
    /// One of so many moments is used.
    pub stride: usize,
    /// Like `stride`, for moments with many unsynced changes.
    pub stride_of_many: usize,
}

/// From this number on there are many unsynced changes.
const MANY_UNSYNCED: usize = 7;

/// Simulates a power failure of every node at every selected moment, and after each acknowledgement that the first check found unsafe.
/// Stops after `max_violations`.
///
/// # Errors
/// A disk can't be rebuilt.
pub(crate) fn replay(
    recording: &Recording,
    place: &RebuildDir,
    scope: Scope,
    untrue: &[UnsafeClaim],
    max_violations: usize,
) -> anyhow::Result<Replayed> {
    let mut replayed = Replayed::default();
    for disk in &recording.disks {
        let claims = untrue.iter().map(|untrue| untrue.claim);
        let suspects = claims.filter(|claim| claim.node == disk.node && disk.is_in(claim.at));
        let suspects: Vec<usize> = suspects.map(|claim| claim.at).collect();
        replay_one(place, disk, recording, scope, &suspects, max_violations, &mut replayed)?;
        if replayed.lost.len() >= max_violations {
            break;
        }
    }
    Ok(replayed)
}

fn replay_one(
    place: &RebuildDir,
    disk: &Disk,
    recording: &Recording,
    scope: Scope,
    suspects: &[usize],
    max_violations: usize,
    replayed: &mut Replayed,
) -> anyhow::Result<()> {
    let history = AcknowledgedHistory::of(recording, disk);
    let mut changes = Changes::new(&disk.folder);
    let mut outcomes: BTreeMap<u64, Outcome> = BTreeMap::new();
    let steps = files::steps(disk.events(&recording.events), &disk.folder);
    for (number, step) in steps.iter().enumerate() {
        changes.take(step);
        let unsynced = changes.unsynced();
        replayed.most_unsynced = replayed.most_unsynced.max(unsynced);
        let stride = if unsynced < MANY_UNSYNCED { scope.stride } else { scope.stride_of_many };
        // The disk must have everything that is acknowledged before the next step.
        let next = steps.get(number + 1).map_or(usize::MAX, Step::line);
        let after = suspects.partition_point(|line| *line < step.line());
        let suspect = suspects.get(after).is_some_and(|line| *line < next);
        if !suspect && (matches!(step, Step::Synced { .. }) || number % stride != 0) {
            continue;
        }
        replayed.crash_points += 1;
        let acknowledged = history.before(next);
        for variant in variants(&changes) {
            replayed.images += 1;
            let image = changes.image(&variant);
            let key = image.key();
            let outcome = match outcomes.entry(key) {
                Entry::Occupied(outcomes) => outcomes.into_mut(),
                Entry::Vacant(new) => {
                    replayed.opened += 1;
                    new.insert(place.open(&image)?)
                }
            };
            if let Some(what) = check(outcome, &acknowledged, replayed) {
                let image = variant.to_string();
                replayed.lost.push(Lost { node: disk.node, line: step.line(), image, what });
                if replayed.lost.len() >= max_violations {
                    return Ok(());
                }
            }
        }
    }
    Ok(())
}

/// The violation in the result of opening a disk, if there is one.
fn check(outcome: &Outcome, acknowledged: &Acknowledged, replayed: &mut Replayed) -> Option<String> {
    match outcome {
        Outcome::Opened(found) => acknowledged.missing(found),
        Outcome::Refused(why) => {
            replayed.refused += 1;
            replayed.refusals.insert(why.clone());
            None
        }
        Outcome::Panicked(why) => Some(format!("the store panicked: {why}")),
    }
}

/// The directory for rebuilt disks. It is in memory if possible, because the store syncs while it opens.
#[derive(Debug)]
pub(crate) struct RebuildDir(TempDir);

impl RebuildDir {
    /// Creates the directory. It is deleted when this is dropped.
    ///
    /// # Errors
    /// The directory can't be created.
    pub fn create() -> anyhow::Result<Self> {
        let memory = PathBuf::from("/dev/shm");
        let made = tempfile::tempdir_in(&memory).or_else(|_| tempfile::tempdir());
        Ok(Self(made.context("can't create a directory for disks")?))
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    fn open(&self, image: &Image) -> anyhow::Result<Outcome> {
        let folder = self.0.path().join("disk");
        if folder.exists() {
            std::fs::remove_dir_all(&folder).context("can't delete a disk")?;
        }
        image.write(&folder).context("can't rebuild a disk")?;
        open(&folder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::barrier;
    use crate::messages::{exchange, vote};
    use crate::trace::{Call, Event};

    /// Node 2 grants a vote after its last change of the disk, and never writes the vote.
    #[test]
    fn the_power_fails_after_each_unsafe_acknowledgement_whatever_the_stride() {
        let folder = |at: usize, path: &str| {
            let call = Call::MakeFolder { path: path.into() };
            Event { begin: at, end: at, call }
        };
        let mut events = vec![folder(1, "/n"), folder(15, "/n/store")];
        events.extend(exchange(1, (10, 30), vote(4)));
        events.sort_by_key(|event| event.end);
        let recording = Recording::of(events, &[(2, "/n".into())].into()).unwrap();
        let untrue = barrier::check(&recording.events, &recording.claims, &recording.disks);
        assert_eq!(untrue.len(), 1);
        let (place, scope) = (RebuildDir::create().unwrap(), Scope { stride: 100, stride_of_many: 100 });
        let lost = |untrue: &[UnsafeClaim]| replay(&recording, &place, scope, untrue, 1).unwrap().lost;
        assert!(lost(&[]).is_empty(), "the stride alone already finds it");
        assert_eq!(lost(&untrue).first().map(|lost| lost.line), Some(15));
    }
}
