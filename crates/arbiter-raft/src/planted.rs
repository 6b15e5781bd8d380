//! Deliberate bugs in storage and admission, to test that the tests find them. [`arbiter_core::planted`] does the same
//! for the safety rules.

use arbiter_core::planted::POSSIBLE;
use std::cell::Cell;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// A vote is acknowledged before it is durable.
    VoteBeforeSync,
    /// Entries are acknowledged before they are durable.
    EntriesBeforeSync,
    /// The applied index is stored apart from the state.
    AppliedApart,
    /// A disk other than the recorded one is admitted.
    OtherDiskAdmitted,
    /// A new disk votes by a membership from before its admission.
    OldMembershipCounts,
    /// A membership change that a crashed leader left unfinished is not completed.
    HalfChangeLeft,
    /// A voter gets no more time for its vote than openraft allows.
    VotesHurried,
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Plants a bug on this thread and removes any other. `None` only removes.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

/// Always false in a program that ships.
pub(crate) fn planted(bug: Bug) -> bool {
    POSSIBLE && PLANTED.get() == Some(bug)
}
