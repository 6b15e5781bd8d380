//! Assigns the lines of a recording to disks. A node that loses its disk continues with another one in the same directory.

use crate::trace::{Call, Event};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A disk, and the lines between which a node uses it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Disk {
    pub node: u64,
    pub folder: PathBuf,
    from: usize,
    until: usize,
}

impl Disk {
    /// All disks of a recording. Renaming a node's folder simulates the loss of its disk.
    pub fn all(events: &[Event], folders: &BTreeMap<u64, PathBuf>) -> Vec<Self> {
        let mut disks = Vec::new();
        for (node, folder) in folders {
            let mut from = 0;
            for until in events.iter().filter_map(|event| loss_line(event, folder)).chain([usize::MAX]) {
                disks.push(Self { node: *node, folder: folder.clone(), from, until });
                from = until;
            }
        }
        disks
    }

    /// Whether the node uses this disk at that line.
    pub const fn is_in(&self, line: usize) -> bool {
        self.from <= line && line < self.until
    }

    /// The events while the node uses this disk. Calls without an end belong to the last disk.
    pub fn events<'a>(&self, events: &'a [Event]) -> impl Iterator<Item = &'a Event> + use<'a> {
        let (from, until) = (self.from, self.until);
        events.iter().filter(move |event| from <= event.end && (event.end < until || until == usize::MAX))
    }
}

fn loss_line(event: &Event, folder: &Path) -> Option<usize> {
    match &event.call {
        Call::Rename { from, .. } if from == folder => Some(event.end),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renaming_the_folder_starts_a_new_disk() {
        let event = |at: usize, call: Call| Event { begin: at, end: at, call };
        let made = |at: usize| event(at, Call::MakeFolder { path: "/n".into() });
        let renamed = |at, from: &str| event(at, Call::Rename { from: from.into(), to: "/lost".into() });
        let events = [made(1), renamed(3, "/n/store"), renamed(5, "/n"), made(7)];
        let disks = Disk::all(&events, &[(2, "/n".into()), (3, "/m".into())].into());
        let of: Vec<_> = disks.iter().map(|disk| (disk.node, disk.events(&events).count())).collect();
        assert_eq!(of, [(2, 2), (2, 2), (3, 4)]);
        assert!(disks[0].is_in(4) && !disks[0].is_in(5) && disks[1].is_in(5) && disks[2].is_in(5));
    }
}
