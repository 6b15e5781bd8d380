//! Bugs of the process that makes calls. They are planted to check that the model and the simulation find them. [`arbiter_core::planted`]
//! does the same for the rules of `apply`.
//!
//! Bugs of a port are not planted here, but in the simulation's own ports (`tests/sim/src/cluster/planted/mod.rs`).

use arbiter_core::ids::NodeId;
use arbiter_core::planted::POSSIBLE;
use arbiter_core::time::MonoMs;
use futures::future::BoxFuture;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// A new leader settles the intents of older epochs without waiting.
    NoTakeoverWait,
    /// A node that has skipped a policy keeps what it has heard of the probes meanwhile.
    SkippedPolicyTrusted,
    /// A new leader settles an older epoch's intent as soon as the route table shows its target, or the previous target.
    ReadBackSettles,
    /// A leader that restarts in the same term continues the old epoch.
    NoNewEpoch,
    /// A node that becomes leader again continues its old epoch.
    OldEpochKept,
    /// An intent without an answer is proposed again under its id, and the dispatch window begins at the new proposal.
    ProposesAgain,
    /// The dispatch window begins when the process learns of the commit.
    WindowFromCommit,
    /// The age of a report counts from its arrival.
    AgeByArrival,
    /// A leader keeps the leadership although the provider denies it calls that another node may make.
    DenialIgnored,
    /// A leader whose `BeginEpoch` gets no answer waits for ever, and keeps the leadership.
    NeverInOffice,
    /// A route that must be read before its change waits for the read, however long that fails.
    ReadAwaited,
}

/// Called with the node's id by each process, right after its last check. The process sends its call when the future ends.
pub type AfterCheck = Rc<dyn Fn(NodeId) -> BoxFuture<'static, ()>>;

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
    static ARRIVALS: RefCell<BTreeMap<(NodeId, NodeId), MonoMs>> = const { RefCell::new(BTreeMap::new()) };
    static AFTER_CHECK: RefCell<Option<AfterCheck>> = const { RefCell::new(None) };
}

/// Plants a bug on this thread and removes any other. `None` only removes.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
    ARRIVALS.take();
}

/// Always false in a program that ships.
pub(crate) fn planted(bug: Bug) -> bool {
    POSSIBLE && PLANTED.get() == Some(bug)
}

/// For [`Bug::AgeByArrival`]: notes when a report of one node arrived at another.
pub(crate) fn arrived(at: NodeId, from: NodeId, now: MonoMs) {
    if POSSIBLE {
        ARRIVALS.with_borrow_mut(|arrivals| arrivals.insert((at, from), now));
    }
}

pub(crate) fn arrival(at: NodeId, from: NodeId) -> Option<MonoMs> {
    ARRIVALS.with_borrow(|arrivals| arrivals.get(&(at, from)).copied())
}

/// Makes the processes of this thread stand still between their last check and their call, until the returned future ends.
pub fn halt_after_check(halt: Option<AfterCheck>) {
    AFTER_CHECK.replace(halt);
}

/// Called after the last check, before anything is sent. In a program that ships, it returns at once.
pub(crate) async fn checked(node: NodeId) {
    if POSSIBLE && let Some(halt) = AFTER_CHECK.with_borrow(|halt| halt.as_ref().map(|halt| halt(node))) {
        halt.await;
    }
}
