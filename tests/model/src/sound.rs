//! The sets of states that are explored with all clauses in force. No guarantee may be violated.

use super::bounds::{Bounds, Setting};
use clap::ValueEnum;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Size {
    /// A minute or two on two cores. For every change.
    Slice,
    /// At least half an hour.
    Full,
}

const SLICE: &[Bounds] = &[
    // Three epochs, two intents, uncommitted ends of logs, stalls.
    Bounds::routes(2, 0, 2),
    // Across an election: two stops because of old reports, and a stop with its start.
    Bounds::instances(1, 0, 2, 0),
    Bounds::instances(1, 0, 1, 1),
    // A restart in the same term, and another leader.
    Bounds::routes(1, 1, 2),
    // An operator changes the policy, pauses the cluster, or switches to observe mode.
    Bounds { policies: 1, ..Bounds::routes(1, 0, 2) },
    Bounds { pauses: 1, ..Bounds::routes(1, 0, 2) },
    Bounds { observes: 1, ..Bounds::routes(1, 0, 1) },
    // Hypervisors stop hosts.
    Bounds { halts: 2, ..Bounds::routes(1, 0, 2) },
    // Three stops, across a restart in the same term.
    Bounds::instances(0, 1, 3, 1),
    // A route, and the gateways that it could move to.
    Bounds { routes: 2, ..Bounds::instances(0, 0, 1, 1) },
];

/// Only for `--size full`.
const MORE: &[Bounds] = &[
    Bounds::routes(2, 0, 3),
    Bounds::routes(3, 0, 2),
    Bounds::routes(2, 1, 2),
    Bounds::instances(1, 0, 2, 1),
    Bounds::instances(1, 0, 3, 1),
    Bounds::instances(1, 1, 2, 1),
    Bounds { halts: 4, ..Bounds::routes(1, 0, 3) },
    Bounds { pauses: 1, observes: 1, ..Bounds::routes(1, 1, 2) },
    Bounds { policies: 1, ..Bounds::routes(2, 0, 2) },
    Bounds { pauses: 1, ..Bounds::instances(1, 0, 2, 1) },
];

/// A small search for every setting and every operator's command.
const EACH: &[Bounds] = &[
    Bounds { setting: Setting::Freeze, ..Bounds::routes(0, 0, 3) },
    Bounds { setting: Setting::Budget, ..Bounds::instances(0, 0, 3, 2) },
    Bounds { setting: Setting::Cooldown, ..Bounds::instances(0, 0, 3, 2) },
    Bounds { setting: Setting::BootGrace, ..Bounds::instances(0, 0, 3, 2) },
    Bounds { setting: Setting::LateStops, ..Bounds::instances(0, 0, 2, 2) },
    Bounds { setting: Setting::VeryLateStops, ..Bounds::instances(0, 0, 1, 2) },
    Bounds { setting: Setting::Inherited, ..Bounds::routes(1, 0, 2) },
    Bounds { setting: Setting::Batches, ..Bounds::routes(0, 0, 2) },
    Bounds { policies: 1, setting: Setting::Drops, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { pauses: 1, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { drains: 1, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { replaces: 1, setting: Setting::Replaces, ..Bounds::instances(0, 0, 1, 1) },
    Bounds { replaces: 1, setting: Setting::Interfaces, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { policies: 1, setting: Setting::Installs, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { setting: Setting::Refusals, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { setting: Setting::Moves, ..Bounds::routes(0, 0, 2) },
    Bounds { setting: Setting::Address, ..Bounds::routes(1, 0, 2) },
    // Routes and gateways are renamed while calls are in progress.
    Bounds { policies: 1, setting: Setting::Renames, ..Bounds::routes(1, 0, 2) },
    Bounds { policies: 1, setting: Setting::Renames, ..Bounds::instances(0, 0, 2, 1) },
    Bounds { policies: 2, setting: Setting::Returns, ..Bounds::routes(0, 0, 2) },
];

/// The number of parts into which the larger sets of `--size full` can be split.
pub const PARTS: u8 = 3;

/// `part`: only that one of the larger sets, from 1 to [`PARTS`].
pub fn worlds(size: Size, part: Option<u8>) -> Vec<Bounds> {
    let more = match size {
        Size::Slice => &[],
        Size::Full => MORE,
    };
    let numbered = more.iter().zip((1..=PARTS).cycle());
    let chosen =
        numbered.filter(|(_, number)| part.is_none_or(|part| part == *number)).map(|(bounds, _)| bounds);
    chosen.chain(SLICE).chain(EACH).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_larger_set_is_in_one_part() {
        let parts: Vec<String> =
            (1..=PARTS).flat_map(|part| worlds(Size::Full, Some(part))).map(|it| format!("{it:?}")).collect();
        for bounds in MORE {
            assert_eq!(parts.iter().filter(|it| **it == format!("{bounds:?}")).count(), 1, "{bounds}");
        }
    }
}
