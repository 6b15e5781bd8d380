//! Following another cluster: its assignments, as the nodes hear them and as the log records them.
//!
//! ```text
//!  the followed cluster ──► each node that hears it ──► reports ──► evidence ──► the leader's `Follow` entry
//!                                                                                       │
//!                        the planner, and `check` ◄── the replicated preference ◄───────┘
//! ```
//!
//! A process loses what it has heard when it ends. So a preference is committed before the cluster acts on it. If the followed
//! cluster can't be reached, every leader keeps the last committed one.

mod recorded;

pub use recorded::news;

use crate::ids::{ClusterId, Epoch, LogIndex, PathId, RouteId};
use crate::policy::Policy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An alarm is raised after this much silence of the followed cluster. It sends a message every second, and a new
/// connection takes a few seconds.
pub const FOLLOW_LOST_AFTER_MS: u64 = 10_000;

/// A cluster is accepted as the successor of the followed one only after the old one has been silent this long.
/// Otherwise the nodes of both could be believed in turn while one replaces the other.
pub const SUCCESSOR_AFTER_MS: u64 = 60_000;

/// A committed assignment of the followed cluster. One with a higher index replaces it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowedRoute {
    /// The name of the path there.
    pub path: PathId,
    /// The epoch there.
    pub epoch: Epoch,
    /// The index in the log there.
    pub index: LogIndex,
}

/// What one node, or all nodes together, know about the followed cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub cluster: ClusterId,
    /// The name of its node that was heard last, for people.
    #[serde(default)]
    pub from: String,
    /// The maximum time since it was last heard.
    pub age_ms: u64,
    /// The newest known assignment of each route that was asked for, by the route's name there.
    pub routes: BTreeMap<RouteId, FollowedRoute>,
}

impl Heard {
    /// The part that these routes of this cluster follow.
    #[must_use]
    pub fn restricted_to(&self, policy: &Policy, routes: &BTreeSet<RouteId>) -> Self {
        let asked: BTreeSet<_> = routes.iter().filter_map(|id| policy.route(id)?.follows.as_ref()).collect();
        let mut heard = self.clone();
        heard.routes.retain(|route, _| asked.contains(route));
        heard
    }
}

/// The committed record of what one route of this cluster follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preference {
    pub cluster: ClusterId,
    /// The name of the route there.
    pub route: RouteId,
    pub assigned: FollowedRoute,
    /// The log entry of this cluster that recorded it.
    #[serde(default)]
    pub noted: LogIndex,
}

impl Preference {
    /// Whether this one may replace `old`. An older assignment of the same cluster never does.
    pub fn replaces(&self, old: &Self) -> bool {
        self.cluster != old.cluster || self.route != old.route || self.assigned.index > old.assigned.index
    }

    /// Describes the assignment, for people.
    pub fn words(&self) -> String {
        let FollowedRoute { path, epoch, index } = &self.assigned;
        format!("{} there is on {path}: entry {index} of epoch {epoch}, cluster {}", self.route, self.cluster)
    }
}

/// Combines what all nodes have heard: the newest assignment of each route, from one cluster. `None` if no node has
/// heard a cluster that may be believed.
pub fn merge(
    recorded: Option<&ClusterId>,
    listening_ms: u64,
    words: impl Iterator<Item = Heard>,
) -> Option<Heard> {
    let mut heard: BTreeMap<ClusterId, Heard> = BTreeMap::new();
    for word in words {
        match heard.get_mut(&word.cluster) {
            Some(merged) => add(merged, word),
            None => drop(heard.insert(word.cluster.clone(), word)),
        }
    }
    let silent_ms = |cluster: &ClusterId| heard.get(cluster).map_or(listening_ms, |word| word.age_ms);
    if let Some(recorded) = recorded.filter(|cluster| silent_ms(cluster) < SUCCESSOR_AFTER_MS) {
        return heard.remove(recorded);
    }
    heard.into_values().min_by_key(|word| word.age_ms)
}

fn add(merged: &mut Heard, word: Heard) {
    if word.age_ms < merged.age_ms {
        (merged.age_ms, merged.from) = (word.age_ms, word.from);
    }
    for (route, assigned) in word.routes {
        match merged.routes.get(&route) {
            Some(known) if known.index >= assigned.index => {}
            _ => drop(merged.routes.insert(route, assigned)),
        }
    }
}

/// The routes of the followed cluster that a policy names.
pub fn asked_for(policy: &Policy) -> BTreeSet<RouteId> {
    policy.routes.iter().filter_map(|route| route.follows.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::proves;

    fn word(cluster: &str, age_ms: u64, path: &str, index: u64) -> Heard {
        let assigned = FollowedRoute { path: path.into(), epoch: Epoch(7), index: LogIndex(index) };
        let routes = BTreeMap::from([("private-1".into(), assigned)]);
        Heard { cluster: cluster.into(), from: "witness".to_owned(), age_ms, routes }
    }

    fn path(heard: Option<Heard>) -> Option<(String, u64)> {
        heard.map(|heard| (heard.routes[&RouteId::from("private-1")].path.to_string(), heard.age_ms))
    }

    #[test]
    fn the_newest_assignment_and_the_newest_contact_count() {
        proves("follow.never-older");
        let words = [word("c", 900, "tunnel-2", 12), word("c", 10, "tunnel-1", 9)];
        assert_eq!(path(merge(None, 0, words.into_iter())), Some(("tunnel-2".to_owned(), 10)));
        assert_eq!(path(merge(None, 0, std::iter::empty())), None);
    }

    #[test]
    fn another_cluster_is_believed_only_after_a_long_silence_of_the_followed_one() {
        proves("follow.other-cluster");
        let old = ClusterId::from("old");
        let both = |age_ms| [word("old", age_ms, "tunnel-1", 900), word("new", 10, "tunnel-2", 3)];
        let merged = |age_ms| path(merge(Some(&old), u64::MAX, both(age_ms).into_iter()));
        assert_eq!(merged(SUCCESSOR_AFTER_MS - 1), Some(("tunnel-1".to_owned(), SUCCESSOR_AFTER_MS - 1)));
        assert_eq!(merged(SUCCESSOR_AFTER_MS), Some(("tunnel-2".to_owned(), 10)));
        // A node that has just started has not waited yet.
        let new = || std::iter::once(word("new", 10, "tunnel-2", 3));
        assert_eq!(path(merge(Some(&old), SUCCESSOR_AFTER_MS - 1, new())), None);
        assert!(merge(Some(&old), SUCCESSOR_AFTER_MS, new()).is_some());
        assert!(merge(None, 0, new()).is_some(), "the first one is believed at once");
    }
}
