//! The kinds of calls. They decide about another attempt, and about what an error means.

/// Whether a call may be sent again if its outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// It changes nothing.
    Read,
    /// It changes something, and has an id: the cluster does it only once.
    WriteOnce,
    /// It changes something, and must not be sent again if it may have arrived.
    Write,
}
