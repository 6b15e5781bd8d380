//! What the replicated state has recorded of the followed cluster, and what it still lacks.

use super::{Heard, Preference};
use crate::ids::{ClusterId, LogIndex, RouteId};
use crate::policy::{Path, Route};
use crate::state::ClusterState;

/// The assignments that are newer than the recorded ones.
pub fn news(state: &ClusterState, heard: Option<&Heard>) -> Vec<(RouteId, Preference)> {
    let Some(heard) = heard else { return Vec::new() };
    let news = |route: &Route| {
        let theirs = route.follows.clone()?;
        let assigned = heard.routes.get(&theirs)?.clone();
        let cluster = heard.cluster.clone();
        let preference = Preference { cluster, route: theirs, assigned, noted: LogIndex(0) };
        let newer = state.preferences.get(&route.id).is_none_or(|old| preference.replaces(old));
        newer.then(|| (route.id.clone(), preference))
    };
    state.policy.routes.iter().filter_map(news).collect()
}

impl ClusterState {
    /// The cluster that is followed, according to the log.
    pub fn followed_cluster(&self) -> Option<&ClusterId> {
        // The newest record: while one cluster replaces another, some routes may still name the old one.
        self.preferences.values().max_by_key(|preference| preference.noted).map(|it| &it.cluster)
    }

    /// The record for the route that this one follows now.
    pub fn preference(&self, route: &Route) -> Option<&Preference> {
        self.preferences.get(&route.id).filter(|preference| route.follows.as_ref() == Some(&preference.route))
    }

    /// The path of this cluster that matches the one that the followed cluster uses.
    pub fn preferred_path(&self, route: &Route) -> Option<(&Path, &Preference)> {
        let preference = self.preference(route)?;
        let path = self.policy.path_standing_for(route, &preference.assigned.path)?;
        Some((path, preference))
    }
}
