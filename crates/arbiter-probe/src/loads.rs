//! Reads the counters of the tunnels for the probes that measure them.

use crate::table::Table;
use crate::traffic::read_interface_counters;
use arbiter_control::prober::Counted;
use arbiter_core::ids::PathId;
use arbiter_core::line::{Carried, Counters};
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;

/// How often to read while all lines are idle. A burst must show when its first probe is late, and that probe causes a reading.
const IDLE_EVERY_MS: u64 = 500;

/// The same while a line is busy, or loses probes: at each probe of a burst.
const WATCHED_EVERY_MS: u64 = 15;

#[derive(Default)]
pub(crate) struct Loads {
    interfaces: BTreeMap<PathId, String>,
    read: MonoMs,
}

impl Loads {
    pub(crate) fn follow(&mut self, tunnels: BTreeMap<PathId, Counted>, table: &mut Table, now: MonoMs) {
        self.interfaces.clear();
        let mut totals = BTreeMap::new();
        for (path, counted) in tunnels {
            match counted {
                Counted::ByInterface(name) => drop(self.interfaces.insert(path, name)),
                Counted::Totals(counters) => drop(totals.insert(path, counters)),
            }
        }
        table.counted(&totals, now);
    }

    /// It has no timer: the probes wake their thread often enough.
    pub(crate) fn read_if_due(&mut self, table: &mut Table, now: MonoMs) {
        let since_ms = now.since_ms(self.read);
        if self.interfaces.is_empty() || since_ms < WATCHED_EVERY_MS {
            return;
        }
        if since_ms < IDLE_EVERY_MS && !table.watches_counters() {
            return;
        }

        self.read = now;
        // Without the counters, probes decide as they do on an idle line.
        let Ok(all) = read_interface_counters() else { return };
        let totals = self
            .interfaces
            .iter()
            .filter_map(|(path, name)| Some((path.clone(), Carried::by_interface(&all, name)?.bytes())));
        let totals: BTreeMap<PathId, Counters> = totals.collect();
        table.counted(&totals, now);
    }
}
