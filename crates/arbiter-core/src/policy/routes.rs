//! The list of a policy's routes. Each decision about one route looks up others, so a search would make a plan quadratic.

use super::address::Address;
use super::resource::Resource;
use super::route::Route;
use crate::destination::Destination;
use crate::ids::{RouteId, RouteKey};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

/// A `Vec` with an index. The first look-up builds the index, and any change drops it.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Routes {
    all: Vec<Route>,
    #[serde(skip)]
    index: OnceLock<Arc<Index>>,
}

/// Places in the list. Of routes with the same name or key, the first one counts.
#[derive(Default)]
struct Index {
    by_name: BTreeMap<RouteId, usize>,
    by_key: BTreeMap<RouteKey, usize>,
    addresses: Vec<usize>,
    destinations: BTreeSet<Destination>,
    /// By the length of their prefixes.
    subnets: BTreeMap<u8, BTreeSet<Destination>>,
}

impl Routes {
    fn index(&self) -> &Index {
        self.index.get_or_init(|| {
            let mut index = Index::default();
            for (place, route) in self.all.iter().enumerate() {
                index.by_name.entry(route.id.clone()).or_insert(place);
                index.by_key.entry(route.key()).or_insert(place);
                index.addresses.extend(route.address().map(|_| place));
                if matches!(route.resource, Resource::VpcRoute { .. }) {
                    index.destinations.extend(route.network());
                    for subnet in &route.subnets {
                        index.subnets.entry(subnet.prefix_len()).or_default().insert(subnet.clone());
                    }
                }
            }
            Arc::new(index)
        })
    }

    pub(super) fn named(&self, id: &RouteId) -> Option<&Route> {
        self.all.get(*self.index().by_name.get(id)?)
    }

    pub(super) fn with_key(&self, key: &RouteKey) -> Option<&Route> {
        self.all.get(*self.index().by_key.get(key)?)
    }

    pub(super) fn destinations(&self) -> &BTreeSet<Destination> {
        &self.index().destinations
    }

    /// Whether an address is in a subnet that is smaller than this destination. Each packet that a gateway watches asks this.
    pub(super) fn has_subnet_with(&self, address: IpAddr, destination: &Destination) -> bool {
        let mut smaller = self.index().subnets.range((Excluded(destination.prefix_len()), Unbounded));
        smaller.any(|(length, subnets)| {
            IpNet::new(address, *length)
                .is_ok_and(|network| subnets.contains(&Destination::Network(network.trunc())))
        })
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = (&Route, &Address)> {
        let routes = self.index().addresses.iter().filter_map(|place| self.all.get(*place));
        routes.filter_map(|route| Some((route, route.address()?)))
    }
}

impl Deref for Routes {
    type Target = Vec<Route>;

    fn deref(&self) -> &Vec<Route> {
        &self.all
    }
}

impl DerefMut for Routes {
    fn deref_mut(&mut self) -> &mut Vec<Route> {
        self.index.take();
        &mut self.all
    }
}

impl From<Vec<Route>> for Routes {
    fn from(all: Vec<Route>) -> Self {
        Self { all, index: OnceLock::new() }
    }
}

impl FromIterator<Route> for Routes {
    fn from_iter<I: IntoIterator<Item = Route>>(routes: I) -> Self {
        Vec::from_iter(routes).into()
    }
}

impl<'a> IntoIterator for &'a Routes {
    type Item = &'a Route;
    type IntoIter = std::slice::Iter<'a, Route>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.iter()
    }
}

impl PartialEq for Routes {
    fn eq(&self, other: &Self) -> bool {
        self.all == other.all
    }
}

impl Eq for Routes {}

impl fmt::Debug for Routes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.all.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_found_in_any_place_and_after_any_change() {
        let resource = Resource::Address { id: "eipalloc-1".to_owned(), settings: Address::default() };
        let address = Route { id: "public".into(), resource, ..Route::default() };
        let mut routes = Routes::from(vec![Route::default()]);
        assert_eq!((routes.addresses().count(), routes.named(&address.id)), (0, None));
        routes.push(address.clone());
        for _ in 0..2 {
            assert_eq!(routes.addresses().map(|(it, _)| it).collect::<Vec<_>>(), [&address]);
            assert_eq!([routes.named(&address.id), routes.with_key(&address.key())], [Some(&address); 2]);
            routes.reverse();
        }
    }
}
