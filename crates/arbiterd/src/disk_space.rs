//! A warning before the disk of a node is full. Without space the node ends, because it can't store the log.

use arbiter_core::health::{Alarm, Code};
use std::path::Path;

/// Less free space than this, and than a tenth of the file system, is little. The node itself needs some MiB: what fills a disk is something
/// else, and mostly takes hours for this.
const LITTLE_BYTES: u64 = 2 * 1024 * 1024 * 1024;

/// The alarm, if the file system with this directory is almost full.
pub(crate) fn alarm(folder: &Path, node: &str) -> Option<Alarm> {
    let system = rustix::fs::statvfs(folder).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    let free = bytes(system.f_bavail);
    let detail = || format!("{} MiB are free for {}", free / (1024 * 1024), folder.display());
    is_little(free, bytes(system.f_blocks)).then(|| Alarm::new(Code::DiskFills, node, detail()))
}

const fn is_little(free: u64, all: u64) -> bool {
    free < LITTLE_BYTES && free < all / 10
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn little_space_is_a_small_part_and_a_small_number() {
        const GIB: u64 = 1024 * 1024 * 1024;
        for (free, all, expected) in [
            (GIB / 2, 8 * GIB, true),
            (GIB, 8 * GIB, false),
            (3 * GIB, 100 * GIB, false),
            (GIB, 100 * GIB, true),
            (0, 8 * GIB, true),
        ] {
            assert_eq!(is_little(free, all), expected, "{free} of {all}");
        }
        let mut snapshot = crate::status_port::canned::trouble();
        let node = snapshot.state.policy.node_name(snapshot.me);
        snapshot.alarms.push(Alarm::new(Code::DiskFills, &node, "an hour ago"));
        crate::own_alarms::replace(
            &mut snapshot,
            &node,
            &[Code::DiskFills],
            alarm(Path::new("/proc"), &node),
        );
        assert!(
            !snapshot.alarms.iter().any(|alarm| alarm.code == Code::DiskFills),
            "the kernel's files need no space"
        );
    }
}
