//! Routes whose tables are selected by their tags. The leader looks the tables up, and adds an ordinary route for each to the policy. So no
//! failover depends on a look-up.

use super::Route;
use crate::ids::RouteId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One route for each table that a filter selects.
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
            subnets: Vec::new(),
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
