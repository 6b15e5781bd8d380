//! Collects the problems that are found while a file is read, up to a limit.

use crate::problem::Found;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Level, Problem};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How many problems of each severity are kept. More would not help a reader, and each takes some hundred bytes.
const PROBLEMS_MAX: usize = 1_000;

/// The problems that were found, and the positions in the file of the places in the policy (`arbiter_core`).
#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) found: Vec<Found>,
    /// The number of problems of each severity.
    kept: BTreeMap<Level, usize>,
    /// Place in the policy (`gateways[0].node`) → position in the file, and the name of the key there.
    places: BTreeMap<String, (Option<Range<usize>>, String)>,
    /// Places in the policy that already have a problem. The validation of the policy would only repeat it.
    reported: BTreeSet<String>,
    /// Tables of the policy that are copies of another: `routes[1]` → `routes[0]`.
    copies: BTreeMap<String, String>,
    /// The number of placeholder ids for unknown nodes.
    placeholders: u64,
}

impl Context {
    pub(crate) fn error(
        &mut self,
        span: Option<Range<usize>>,
        key: impl Into<String>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        let help = Some(help.into()).filter(|help| !help.is_empty());
        let (key, message) = (key.into(), message.into());
        self.keep(Found { level: Level::Error, span, key, message, help });
    }

    /// Keeps a problem, unless there are too many of its severity. The last one that is kept says so. A file with
    /// errors is refused, however many of them are kept.
    fn keep(&mut self, mut found: Found) {
        let kind = found.level;
        let count = self.kept.entry(kind).or_default();
        *count += 1;
        if *count == PROBLEMS_MAX {
            found = Found {
                level: kind,
                span: None,
                key: String::new(),
                message: format!("there are {PROBLEMS_MAX} or more {kind}s: the rest is not shown"),
                help: Some("correct the ones above first".to_owned()),
            };
        }
        if *count <= PROBLEMS_MAX {
            self.found.push(found);
        }
    }

    /// Whether no more errors are kept. Then it is not worth the time to look for what was meant.
    pub(crate) fn is_full(&self) -> bool {
        self.kept.get(&Level::Error).is_some_and(|count| *count >= PROBLEMS_MAX)
    }

    /// Adds an error at a place of the policy, and suppresses further problems there.
    pub(crate) fn error_at(&mut self, place: &str, message: impl Into<String>, help: impl Into<String>) {
        if self.reported.contains(place) {
            return;
        }
        let (span, key) = self.places.get(place).cloned().unwrap_or_default();
        self.error(span, key, message, help);
        self.suppress(place);
    }

    /// Adds a warning at a place of the policy.
    pub(crate) fn warning_at(&mut self, place: &str, message: String, help: String) {
        let (span, key) = self.places.get(place).cloned().unwrap_or_default();
        self.keep(Found { level: Level::Warning, span, key, message, help: Some(help) });
    }

    /// Suppresses the problems of a place that has only a placeholder.
    pub(crate) fn suppress(&mut self, place: &str) {
        self.reported.insert(place.to_owned());
    }

    /// A new id that no node has, for a node that is not known.
    pub(crate) fn placeholder_id(&mut self) -> NodeId {
        self.placeholders += 1;
        NodeId(u64::MAX - self.placeholders)
    }

    /// Records the position of a place of the policy.
    pub(crate) fn record_place(
        &mut self,
        place: impl Into<String>,
        span: Option<Range<usize>>,
        key: impl Into<String>,
    ) {
        self.places.insert(place.into(), (span, key.into()));
    }

    /// Records that another place of the policy comes from the same position.
    pub(crate) fn copy_place(&mut self, written: &str, place: String) {
        if let Some(at) = self.places.get(written).cloned() {
            self.places.insert(place.clone(), at);
        }
        if self.reported.contains(written) {
            self.reported.insert(place);
        }
    }

    /// Records that one table of the file became several in the policy. The places of the other one have the positions
    /// of the first one, unless they have their own.
    pub(crate) fn copy_table(&mut self, first: &str, other: &str) {
        self.copies.insert(other.to_owned(), first.to_owned());
    }

    /// The same place in the first table, if this table is a copy and the place has no position of its own.
    fn original(&self, place: &str) -> Option<String> {
        let end = place.find(']')? + 1;
        let first = self.copies.get(&place[..end])?;
        let of_its_own = outer(place).any(|place| place.len() >= end && self.places.contains_key(place));
        (!of_its_own).then(|| format!("{first}{}", &place[end..]))
    }

    /// Adds a problem that the validation of the policy has found.
    pub(crate) fn add_policy_problem(&mut self, mut problem: Problem) {
        if let Some(original) = self.original(&problem.place) {
            problem.place = original;
        }
        if outer(&problem.place).any(|place| self.reported.contains(place)) {
            return;
        }
        let written = outer(&problem.place).find_map(|place| self.places.get(place)).cloned();
        let (span, key) = written.unwrap_or((None, problem.place));
        let Problem { level, message, help, .. } = problem;
        let found = Found { level, span, key, message, help };
        // The same problem can be found in several routes that come from one table of the file.
        if !self.found.contains(&found) {
            self.keep(found);
        }
    }
}

/// A place and everything that contains it: `a[0].b[1]`, `a[0].b`, `a[0]`, `a`.
fn outer(place: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(place), |place| place.rfind(['.', '[']).map(|cut| &place[..cut]))
}
