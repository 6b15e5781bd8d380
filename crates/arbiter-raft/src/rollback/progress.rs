//! The progress of a disk, as it is stored and as the header of a message carries it.

use arbiter_core::ids::Incarnation;
use arbiter_proto::v1::DiskProgress;
use serde::{Deserialize, Serialize};

/// How far a disk has progressed, as its node reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub disk: Incarnation,
    /// The run of the process that reported it.
    pub run: u64,
    /// The number of durable writes when this run began.
    pub began_at: u64,
    /// The number of durable writes at the time of the report.
    pub written: u64,
}

impl From<Progress> for DiskProgress {
    fn from(progress: Progress) -> Self {
        let Progress { disk, run, began_at, written } = progress;
        Self { incarnation: disk.0, run, began_at, written }
    }
}

impl From<DiskProgress> for Progress {
    fn from(said: DiskProgress) -> Self {
        let DiskProgress { incarnation, run, began_at, written } = said;
        Self { disk: Incarnation(incarnation), run, began_at, written }
    }
}
