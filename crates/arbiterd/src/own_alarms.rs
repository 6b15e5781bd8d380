//! Alarms from outside of the control loop: this node's file differs from the policy in force, its certificates expire, its disk is almost
//! full, reports can't reach a silent peer, a task has died, tags select the wrong route tables, a disk is not admitted, or a receiver
//! of notifications can't be reached.

use crate::disk_space;
use crate::policy_file::PolicyFile;
use crate::reports::SendErrors;
use crate::selected_tables::SelectedTables;
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_control::Snapshot;
use arbiter_core::health::{self, Alarm, Code};
use arbiter_maintenance::replacement::Obstacles;
use arbiter_notify::Results;
use std::path::PathBuf;
use std::sync::Arc;

/// The sources of these alarms.
#[derive(Clone)]
pub(crate) struct OwnAlarms {
    pub file: Arc<PolicyFile>,
    pub trust: Trust,
    pub send_errors: SendErrors,
    pub notified: Results,
    pub tables: SelectedTables,
    pub unadmitted: Obstacles,
    pub tasks: Tasks,
    pub data_dir: PathBuf,
}

impl OwnAlarms {
    /// Adds the alarms to a snapshot of the control loop.
    pub fn add_to(&self, snapshot: &mut Snapshot) {
        self.file.warn_in(snapshot);
        let node = snapshot.state.policy.node_name(snapshot.me);
        replace(snapshot, &node, &[Code::CertificateEnds, Code::CertificateOver], self.trust.alarms(&node));
        self.send_errors.explain_in(snapshot);
        self.tables.warn_in(snapshot);
        snapshot.alarms.extend(self.unadmitted.alarms(&snapshot.state.policy));
        self.notified.add_to(&mut snapshot.alarms);
        replace(snapshot, &node, &[Code::TaskDied], self.tasks.alarm(&node));
        replace(snapshot, &node, &[Code::DiskFills], disk_space::alarm(&self.data_dir, &node));
        health::sort(&mut snapshot.alarms);
    }
}

/// Replaces what the last preflight check has found on this node with what is so now.
pub(crate) fn replace(
    snapshot: &mut Snapshot,
    node: &str,
    codes: &[Code],
    current: impl IntoIterator<Item = Alarm>,
) {
    snapshot.alarms.retain(|alarm| !codes.contains(&alarm.code) || alarm.subject != node);
    snapshot.alarms.extend(current);
}
