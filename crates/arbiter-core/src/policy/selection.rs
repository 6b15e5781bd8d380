//! Routes whose tables are selected by their tags. The leader looks the tables up, and adds an ordinary route for each to the policy. So no
//! failover depends on a look-up.

use super::{Policy, Route};
use crate::ids::RouteId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One route for each table that a filter selects. Since rules version 6.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// What the routes have in common. Its table is empty.
    pub route: Route,
    pub filter: TableFilter,
}

/// The route tables of a VPC that have all of these tags. Values may have the wildcards of EC2.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableFilter {
    pub vpc: String,
    pub tags: BTreeMap<String, String>,
}

impl Selection {
    /// The route in one of the tables.
    pub fn route_in(&self, table: &str) -> Route {
        let id = &self.route.id;
        Route {
            id: RouteId(format!("{id}-{table}")),
            resource: self.route.resource.at(table, self.route.destination()),
            selected_by: Some(id.clone()),
            ..self.route.clone()
        }
    }

    /// Whether a route has the same destination, however it is written.
    pub(crate) fn has_destination_of(&self, route: &Route) -> bool {
        self.route.key().destination == route.key().destination
    }

    /// Whether this one of the selections `all` takes the place of `old`: it has the same tags, or else the same name. With another
    /// destination it does not, because those routes may point anywhere.
    pub(super) fn continues(&self, old: &Self, all: &[Self]) -> bool {
        let has_its_tags = |it: &Self| it.filter == old.filter && it.has_destination_of(&old.route);
        let has_its_name = self.route.id == old.route.id
            && self.filter.vpc == old.filter.vpc
            && self.has_destination_of(&old.route);
        has_its_tags(self) || has_its_name && !all.iter().any(has_its_tags)
    }
}

impl Policy {
    /// The tables that this policy has for the selection with this name.
    pub fn tables_of(&self, selection: &RouteId) -> BTreeSet<String> {
        let selected = self.routes.iter().filter(|route| route.selected_by.as_ref() == Some(selection));
        selected.map(|route| route.table().to_owned()).collect()
    }

    /// This policy with these tables for its selections. A route that the file lists, or an earlier selection, comes first.
    #[must_use]
    pub fn with_tables(mut self, mut tables: impl FnMut(&Selection) -> BTreeSet<String>) -> Self {
        if self.selections.is_empty() {
            return self;
        }
        self.routes.retain(|route| route.selected_by.is_none());
        let mut keys: BTreeSet<_> = self.routes.iter().map(Route::key).collect();
        for selection in &self.selections {
            let routes = tables(selection).into_iter().map(|table| selection.route_in(&table));
            self.routes.extend(routes.filter(|route| keys.insert(route.key())));
        }
        self
    }
}
