//! Why a command failed: what happened, at which node, and what to do.

use crate::exit::Exit;
use arbiter_proto::v1::AskedNode;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub exit: Exit,
    /// What failed. The first line must say it alone.
    pub what: String,
    /// The nodes that were asked, each with its result.
    pub places: Vec<AskedNode>,
    /// What the operator can do.
    pub hints: Vec<String>,
}

impl Failure {
    pub fn new(exit: Exit, what: impl Into<String>) -> Self {
        Self { exit, what: what.into(), places: Vec::new(), hints: Vec::new() }
    }

    /// An error with all its causes.
    pub fn of(error: impl std::fmt::Display) -> Self {
        Self::new(Exit::Failed, format!("{error:#}"))
    }

    /// Adds a hint.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hints.push(hint.into());
        self
    }
}
