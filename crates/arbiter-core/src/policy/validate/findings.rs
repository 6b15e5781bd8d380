//! The problems of a policy, and the list in which the checks collect them.

use std::fmt;

/// Only this many wrong names get a suggestion, because each one is compared with all known names. Otherwise a policy
/// with only wrong names would keep `apply` busy.
pub(super) const SUGGESTIONS_MAX: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The policy is refused.
    Error,
    /// The policy is accepted.
    Warning,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Error => "error",
            Self::Warning => "warning",
        })
    }
}

/// A problem of a policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub level: Level,
    /// For example `gateways[0].zone`.
    pub place: String,
    /// What is wrong.
    pub message: String,
    /// How to correct it.
    pub help: Option<String>,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}: {}", self.level, self.place, self.message)?;
        self.help.as_ref().map_or(Ok(()), |help| write!(f, " ({help})"))
    }
}

#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) problems: Vec<Problem>,
    /// How many wrong names have got a suggestion.
    pub(super) suggestions: usize,
    /// Refuse also what older versions have accepted.
    pub(super) is_new: bool,
}

impl Findings {
    pub(super) fn error(
        &mut self,
        place: impl Into<String>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.push(Level::Error, place, message, help);
    }

    pub(super) fn warning(
        &mut self,
        place: impl Into<String>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.push(Level::Warning, place, message, help);
    }

    pub(super) fn error_if_new(
        &mut self,
        place: impl Into<String>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        self.push(if self.is_new { Level::Error } else { Level::Warning }, place, message, help);
    }

    fn push(
        &mut self,
        level: Level,
        place: impl Into<String>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        let help = Some(help.into()).filter(|help| !help.is_empty());
        self.problems.push(Problem { level, place: place.into(), message: message.into(), help });
    }
}
