//! Takes listed tables into the policy, and releases those that have lost their tags.

use super::tables::{Standing, found, routes_of, standing, tagged, tagged_ids};
use super::{FoundTable, KEPT_MS, Listed, alarms};
use crate::health::Alarm;
use crate::ids::{Epoch, RouteId, RouteKey};
use crate::policy::{Policy, Route, Selection};
use crate::state::ClusterState;
use std::collections::{BTreeMap, BTreeSet};

/// What a leader remembers from one list to the next. It expects a list every `reconcile_interval`.
#[derive(Debug, Default)]
pub struct Follower {
    /// The tenure and the selections of the last list. Other ones begin anew.
    about: (Epoch, Vec<Selection>),
    /// For each route, how many lists in a row have lacked its table.
    missed: BTreeMap<RouteId, u64>,
    /// The selections whose last list has failed.
    failed: BTreeSet<RouteId>,
    alarms: Vec<Alarm>,
}

impl Follower {
    /// Takes the lists for the policy in force. Returns the policy to apply, if it differs.
    pub fn next(&mut self, state: &ClusterState, listed: Listed) -> Option<Policy> {
        let policy = &*state.policy;
        let about = (state.tenure.epoch, policy.selections.clone());
        if self.about != about {
            *self = Self { about, ..Self::default() };
        }
        self.count_missed(policy, &listed);
        let next = with_found(policy, state, &listed, |route, found| self.releases(state, route, found));
        self.note_alarms(&next, &listed);
        (next != *policy).then_some(next)
    }

    /// What the last lists show to be wrong.
    pub fn alarms(&self) -> &[Alarm] {
        &self.alarms
    }

    fn count_missed(&mut self, policy: &Policy, listed: &Listed) {
        let before = std::mem::take(&mut self.missed);
        for selection in &policy.selections {
            let tagged = found(listed, selection).map(tagged_ids);
            for route in routes_of(policy, selection) {
                let so_far = before.get(&route.id).copied().unwrap_or(0);
                let missed = match &tagged {
                    Some(tagged) if tagged.contains(route.table()) => 0,
                    Some(_) => so_far.saturating_add(1),
                    None => so_far,
                };
                self.missed.insert(route.id.clone(), missed);
            }
        }
    }

    /// Whether a route leaves the policy. Its table is not among those with the tags.
    fn releases(&self, state: &ClusterState, route: &Route, found: &[FoundTable]) -> bool {
        let earlier_lists = self.missed.get(&route.id).map_or(0, |missed| missed.saturating_sub(1));
        if found.iter().any(|table| table.id == route.table() && table.is_deleted) {
            // For a moment, EC2 may deny a table that is new.
            return earlier_lists > 0;
        }
        let overrides = &state.overrides;
        let is_placed =
            overrides.pins.contains_key(&route.id) || overrides.switchovers.contains_key(&route.id);
        let missed_ms = earlier_lists.saturating_mul(state.policy.timing.reconcile_interval_ms);
        missed_ms >= KEPT_MS && !is_placed && tagged(found).next().is_some()
    }

    /// One failed list changes no alarm of a selection that has tables.
    fn note_alarms(&mut self, policy: &Policy, listed: &Listed) {
        let failed = listed.iter().filter(|(_, list)| list.is_err()).map(|(id, _)| id.clone()).collect();
        let before = std::mem::replace(&mut self.failed, failed);
        let once = self.failed.difference(&before).filter(|id| !policy.tables_of(id).is_empty());
        let once: BTreeSet<&str> = once.map(RouteId::as_str).collect();
        self.alarms.retain(|alarm| once.contains(alarm.subject.as_str()));
        let new = alarms(policy, listed).into_iter();
        self.alarms.extend(new.filter(|alarm| !once.contains(alarm.subject.as_str())));
    }
}

/// An operator's new policy with its tables. `listed` has the lists for its selections. So a table that it still selects, by whatever tags
/// or under whatever name, never leaves the policy, and keeps its assignment and its pin.
pub fn completed(policy: Policy, state: &ClusterState, listed: &Listed) -> Policy {
    let carried = policy.completed_by(&state.policy);
    let held = carried.clone().with_tables(|selection| inherited(&carried, &state.policy, selection, listed));
    with_found(&held, state, listed, |_, _| false)
}

/// The tables with which a selection of a new policy begins. `carried` is that policy with the tables of the same selections of `before`.
fn inherited(carried: &Policy, before: &Policy, selection: &Selection, listed: &Listed) -> BTreeSet<String> {
    let mut tables = carried.tables_of(&selection.route.id);
    if before.selections.contains(selection) {
        return tables;
    }
    let alike = || carried.selections.iter().filter(|other| other.has_destination_of(&selection.route));
    let own = found(listed, selection).map(tagged_ids);
    let of_all: BTreeSet<_> = alike().filter_map(|other| found(listed, other)).flat_map(tagged_ids).collect();
    tables.retain(|table| {
        own.as_ref().is_none_or(|own| own.contains(table.as_str()) || !of_all.contains(table.as_str()))
    });
    if own.as_ref().is_some_and(|own| !own.is_empty()) {
        return tables;
    }
    // Nothing shows which tables are meant. So it takes over the routes that would be dropped, if their paths are its own.
    let kept: BTreeSet<RouteKey> = carried.routes.iter().map(Route::key).collect();
    let is_dropped = |route: &&Route| !kept.contains(&route.key()) && !of_all.contains(route.table());
    let may_be_meant = |route: &&Route| {
        let targets = || route.paths.iter().filter_map(|id| before.path(id)).map(|path| &path.target);
        let fits_another = || alike().any(|other| other.route.paths == route.paths);
        selection.has_destination_of(route)
            && (route.selected_by.is_some() || own.is_none() && route.is_in_table())
            && targets().any(|target| carried.path_by_target(&selection.route, target).is_some())
            && (selection.route.paths == route.paths || !fits_another())
    };
    tables
        .extend(before.routes.iter().filter(is_dropped).filter(may_be_meant).map(|it| it.table().to_owned()));
    tables
}

/// The policy with the tables that the lists give it. `releases` decides about those that it has, and that the lists lack.
fn with_found(
    policy: &Policy,
    state: &ClusterState,
    listed: &Listed,
    releases: impl Fn(&Route, &[FoundTable]) -> bool,
) -> Policy {
    let assigned = state.policy.routes.iter().filter(|route| state.assignments.contains_key(&route.id));
    let assigned: BTreeSet<RouteKey> = assigned.map(Route::key).collect();
    let next = policy.clone().with_tables(|selection| {
        let Some(found) = found(listed, selection) else { return policy.tables_of(&selection.route.id) };
        let is_taken = |table: &&FoundTable| {
            let is_assigned = || assigned.contains(&selection.route_in(&table.id).key());
            match standing(policy, selection, table) {
                Standing::On(_) => true,
                // To drop a route that is on a path, or has drifted, would only end its failover.
                Standing::Needed { is_ours: true } | Standing::Elsewhere(_) | Standing::Missing => {
                    is_assigned()
                }
                Standing::Needed { is_ours: false } => false,
            }
        };
        let ids = tagged_ids(found);
        let kept =
            routes_of(policy, selection).filter(|it| !ids.contains(it.table()) && !releases(it, found));
        let taken = tagged(found).filter(is_taken).map(|table| table.id.as_str());
        taken.chain(kept.map(Route::table)).map(str::to_owned).collect()
    });
    if next == *policy || next.errors().is_empty() {
        return next;
    }
    // Tables that can't be added must not keep others from leaving.
    let without_new = |it: &Selection| &next.tables_of(&it.route.id) & &policy.tables_of(&it.route.id);
    policy.clone().with_tables(without_new)
}
