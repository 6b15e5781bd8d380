//! The route tables that EC2 lists for a selection, and what each has for its destination.

use super::takes_own_traffic;
use crate::ids::RouteId;
use crate::policy::{Path, Policy, Route, Selection, Target};
use crate::route_table::{Source, TableRoute};
use std::collections::{BTreeMap, BTreeSet};

/// How long a table without the tags is kept. A tool that rewrites tags is done by then. Whoever has removed a tag on purpose waits this long.
pub const KEPT_MS: u64 = 300_000;

/// A route table in the list of a selection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FoundTable {
    pub id: String,
    pub routes: Vec<TableRoute>,
    /// The subnet of a gateway or of a node uses this table.
    pub carries_nodes: bool,
    /// The policy has the table, but EC2 does not know its id. A table that only lacks the tags is not in the list.
    pub is_deleted: bool,
}

/// The tables of each selection, or why they are not known.
pub type Listed = BTreeMap<RouteId, Result<Vec<FoundTable>, String>>;

/// What a table has for the destination of a selection.
#[derive(Debug, Clone, Copy)]
pub(super) enum Standing<'a> {
    /// The route points at this path.
    On(&'a Path),
    /// Nodes need the route for their own traffic. It may point at a path all the same, or at the interface of an earlier gateway.
    Needed {
        is_ours: bool,
    },
    /// The route points at none of the paths.
    Elsewhere(&'a TableRoute),
    Missing,
}

pub(super) fn standing<'a>(policy: &'a Policy, selection: &Selection, table: &'a FoundTable) -> Standing<'a> {
    let Some(route) = table.route_for(selection) else { return Standing::Missing };
    let path = policy.path_by_target(&selection.route, &route.target);
    if table.carries_nodes && takes_own_traffic(&route.destination, &route.target, &table.routes) {
        return Standing::Needed { is_ours: path.is_some() || matches!(route.target, Target::Interface(_)) };
    }
    path.map_or(Standing::Elsewhere(route), Standing::On)
}

impl FoundTable {
    /// The route that the selection would manage. A propagated route can't be replaced.
    pub fn route_for(&self, selection: &Selection) -> Option<&TableRoute> {
        let destination = selection.route.network()?;
        self.routes.iter().find(|it| it.destination == destination && it.source != Source::Propagated)
    }
}

pub(super) fn found<'a>(listed: &'a Listed, selection: &Selection) -> Option<&'a [FoundTable]> {
    listed.get(&selection.route.id)?.as_deref().ok()
}

pub(super) fn tagged(found: &[FoundTable]) -> impl Iterator<Item = &FoundTable> {
    found.iter().filter(|table| !table.is_deleted)
}

pub(super) fn tagged_ids(found: &[FoundTable]) -> BTreeSet<&str> {
    tagged(found).map(|table| table.id.as_str()).collect()
}

pub(super) fn routes_of<'a>(policy: &'a Policy, selection: &'a Selection) -> impl Iterator<Item = &'a Route> {
    policy.routes.iter().filter(|route| route.selected_by.as_ref() == Some(&selection.route.id))
}
