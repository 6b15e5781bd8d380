//! Plants known bugs, to test that the invariants find them. The seeds and the faults are the same as in runs without a bug, in which
//! nothing may be found.

pub(super) mod catalogue;
mod hunt;

pub use catalogue::PLANTED;
pub use hunt::{Found, Hunt, hunt};

use super::policy::Nodes;
use arbiter_control::planted::Bug as Acting;
use arbiter_core::planted::Bug as Guard;
use arbiter_raft::planted::Bug as Storage;
use std::cell::Cell;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Planted {
    pub name: &'static str,
    /// What the bug does.
    pub says: &'static str,
    /// Where it is planted.
    pub switches: &'static [Switch],
    /// It must be found within this number of seeds. With 0, it is too rare for that, and a stored failure finds it.
    pub within: u64,
    /// The only kind of fault in its runs, for bugs that rarely show when faults of all kinds are injected. `None` injects all.
    pub nemesis: Option<&'static str>,
    /// The number of nodes in its runs, for bugs that show only in clusters of that size. `None` leaves it to the seed.
    pub nodes: Option<Nodes>,
    /// Its runs begin with this many hours in which the leader does not fail.
    pub calm_h: u64,
    /// Its runs have an address.
    pub address: bool,
    /// Its runs have a drawn installation.
    pub drawn: bool,
    /// It needs a site with BGP.
    pub bgp: bool,
    /// It needs forwarded probes.
    pub forwarded: bool,
}

/// A place where a bug is planted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Switch {
    /// A rule of `arbiter-core`.
    Guard(Guard),
    /// The process that makes calls.
    Acting(Acting),
    /// The log, the snapshots, or the admission of nodes.
    Storage(Storage),
    /// One of the simulated ports of the control loop.
    Port(Port),
}

/// Bugs of the simulated EC2 client, transport, log and process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// The client repeats a call that got no answer.
    Retries,
    /// After its timeout, the client leaves a call to the kernel, which still delivers it.
    LateBytes,
    /// The client ignores the result of a dry run.
    BlindRehearsal,
    /// The client reports a call without an answer as failed.
    TimeoutIsFailure,
    /// The transport drops the reports of other nodes.
    RelayDropped,
    /// The log reports intents as accepted before they are committed.
    AcceptsBeforeCommit,
    /// The log time follows the leader's wall clock.
    WallClockCounts,
    /// Nothing watches the control loop.
    NoWatchdog,
    /// Nothing judges a policy that is on trial.
    NoPolicyTrial,
}

thread_local! {
    static PORT: Cell<Option<Port>> = const { Cell::new(None) };
    static PLANTED_HERE: Cell<Option<&'static Planted>> = const { Cell::new(None) };
}

pub(super) fn port(bug: Port) -> bool {
    PORT.get() == Some(bug)
}

/// Plants this bug on the current thread and removes any other. In a release build, only bugs in ports take effect.
pub(super) fn plant(bug: Option<&'static Planted>) {
    PLANTED_HERE.set(bug);
    set_switches(bug.map_or(&[], |bug| bug.switches));
}

/// Removes the bug while this runs. The bug must not influence the checks that are to find it.
pub(super) fn without_bug<T>(check: impl FnOnce() -> T) -> T {
    set_switches(&[]);
    let judged = check();
    set_switches(PLANTED_HERE.get().map_or(&[], |bug| bug.switches));
    judged
}

fn set_switches(switches: &[Switch]) {
    PORT.set(switches.iter().find_map(|it| if let Switch::Port(bug) = it { Some(*bug) } else { None }));
    let guard = switches.iter().find_map(|it| if let Switch::Guard(bug) = it { Some(*bug) } else { None });
    arbiter_core::planted::plant(guard);
    let acting = switches.iter().find_map(|it| if let Switch::Acting(bug) = it { Some(*bug) } else { None });
    arbiter_control::planted::plant(acting);
    let storage =
        switches.iter().find_map(|it| if let Switch::Storage(bug) = it { Some(*bug) } else { None });
    arbiter_raft::planted::plant(storage);
}
