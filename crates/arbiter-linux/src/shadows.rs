//! Routes of other programs that take traffic from ours.

use crate::route::KernelRoute;
use ipnet::Ipv4Net;
use std::collections::{BTreeMap, BTreeSet};

/// For each of some routes of ours, a route of another program that takes traffic from it: it has the same destination
/// and is preferred, or its destination is a part of ours.
///
/// Only one is kept for each, because a full internet table can have a million of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shadows {
    /// By table and network.
    ours: BTreeMap<(u32, Ipv4Net), Shadowed>,
    /// The prefix lengths of ours: a foreign route is looked up once for each.
    lengths: BTreeSet<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Shadowed {
    metric: u32,
    by: Option<KernelRoute>,
}

impl Shadows {
    /// For these routes of ours. The routes of other programs are added with [`Self::add`].
    pub fn new(ours: impl IntoIterator<Item = KernelRoute>) -> Self {
        let mut shadows = Self::default();
        for route in ours {
            shadows.lengths.insert(route.destination.prefix_len());
            let shadowed = Shadowed { metric: route.metric, by: None };
            shadows.ours.insert((route.table, route.destination.trunc()), shadowed);
        }
        shadows
    }

    /// Whether both are about the same routes of ours.
    pub(crate) fn same_routes(&self, other: &Self) -> bool {
        let keys = |shadows: &Self| -> Vec<_> {
            shadows.ours.iter().map(|(place, shadowed)| (*place, shadowed.metric)).collect()
        };
        keys(self) == keys(other)
    }

    /// The tables of ours.
    pub(crate) fn tables(&self) -> BTreeSet<u32> {
        self.ours.keys().map(|(table, _)| *table).collect()
    }

    /// Whether a destination is one of ours or a part of one.
    pub fn concerns(&self, table: u32, destination: Ipv4Net) -> bool {
        self.around(table, destination).next().is_some()
    }

    /// Whether [`Self::add`] could keep a route to this destination.
    pub(crate) fn seeks(&self, table: u32, destination: Ipv4Net) -> bool {
        self.around(table, destination)
            .any(|(length, shadowed)| shadowed.by.is_none() || length == destination.prefix_len())
    }

    /// Ours that contain a destination, with their prefix lengths.
    fn around(&self, table: u32, destination: Ipv4Net) -> impl Iterator<Item = (u8, &Shadowed)> {
        let place = move |ours: &u8| (table, widened(destination, *ours));
        self.lengths
            .range(..=destination.prefix_len())
            .filter_map(move |ours| Some((*ours, self.ours.get(&place(ours))?)))
    }

    /// Keeps a route of another program if it takes traffic from one of ours.
    pub fn add(&mut self, other: &KernelRoute) {
        if other.is_ours() {
            return;
        }
        let length = other.destination.prefix_len();
        for ours in self.lengths.range(..=length) {
            let Some(shadowed) = self.ours.get_mut(&(other.table, widened(other.destination, *ours))) else {
                continue;
            };
            let metric = shadowed.metric;
            if length == *ours && other.metric > metric {
                continue;
            }
            // A route with the same key is the one to name: it also prevents ours from being set.
            let same_key =
                |route: &KernelRoute| route.destination.prefix_len() == *ours && route.metric == metric;
            if shadowed.by.as_ref().is_none_or(|known| same_key(other) && !same_key(known)) {
                shadowed.by = Some(other.clone());
            }
        }
    }

    /// The route of another program that takes traffic from this route of ours.
    pub(crate) fn on(&self, ours: &KernelRoute) -> Option<&KernelRoute> {
        self.ours.get(&(ours.table, ours.destination.trunc()))?.by.as_ref()
    }

    /// The route of another program that has the place of this route of ours.
    pub(crate) fn in_place_of(&self, ours: &KernelRoute) -> Option<&KernelRoute> {
        self.on(ours).filter(|other| other.same_key(ours))
    }
}

/// The network around this one with a prefix that is no longer.
fn widened(network: Ipv4Net, prefix_len: u8) -> Ipv4Net {
    Ipv4Net::new(network.addr(), prefix_len).unwrap_or(network).trunc()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::route::PROTOCOL;
    use arbiter_core::rules::proves;
    use std::net::Ipv4Addr;

    fn route(network: [u8; 4], length: u8, metric: u32, protocol: u8) -> KernelRoute {
        let via = Some(Ipv4Addr::new(10, 10, 1, 100));
        let destination = Ipv4Net::new_assert(network.into(), length);
        KernelRoute { table: 254, destination, via, dev: Some("lan".into()), metric, protocol }
    }

    #[test]
    fn a_foreign_route_that_takes_the_traffic_is_found() {
        proves("kernel.others-untouched");
        let ours = route([172, 16, 3, 0], 24, 10, PROTOCOL);
        let beaten = |other: KernelRoute| {
            let mut shadows = Shadows::new([ours.clone(), route([10, 0, 0, 0], 8, 10, PROTOCOL)]);
            shadows.add(&ours);
            shadows.add(&other);
            shadows.on(&ours).map(ToString::to_string)
        };
        assert_eq!(beaten(route([172, 16, 3, 0], 24, 11, 4)), None, "less preferred");
        assert_eq!(beaten(route([172, 16, 0, 0], 16, 0, 4)), None, "wider");
        assert_eq!(beaten(route([172, 16, 4, 0], 24, 0, 4)), None, "elsewhere");
        assert_eq!(
            beaten(KernelRoute { table: 7, ..route([172, 16, 3, 0], 24, 0, 4) }),
            None,
            "another table"
        );
        let named =
            |metric| Some(format!("172.16.3.0/24 via 10.10.1.100 dev lan proto 4 metric {metric} table 254"));
        assert_eq!(beaten(route([172, 16, 3, 0], 24, 9, 4)), named(9));
        assert_eq!(beaten(route([172, 16, 3, 0], 24, 10, 4)), named(10), "it takes our place");
        assert!(beaten(route([172, 16, 3, 128], 25, 99, 4)).is_some(), "a part of it");
    }

    #[test]
    fn only_routes_to_our_destinations_or_parts_of_them_concern_us() {
        let shadows =
            Shadows::new([route([172, 16, 3, 0], 24, 10, PROTOCOL), route([10, 0, 0, 0], 8, 10, PROTOCOL)]);
        let concerns =
            |network: [u8; 4], length| shadows.concerns(254, Ipv4Net::new_assert(network.into(), length));
        assert!(
            concerns([172, 16, 3, 0], 24) && concerns([172, 16, 3, 7], 32) && concerns([10, 9, 0, 0], 16)
        );
        assert!(
            !concerns([172, 16, 0, 0], 16) && !concerns([172, 16, 4, 0], 24) && !concerns([0, 0, 0, 0], 0)
        );
        assert!(!shadows.concerns(7, Ipv4Net::new_assert([172, 16, 3, 0].into(), 24)), "another table");
    }

    #[test]
    fn of_many_foreign_routes_the_one_in_our_place_is_kept() {
        proves("kernel.others-untouched");
        let everything = route([0, 0, 0, 0], 0, 10, PROTOCOL);
        let mut shadows = Shadows::new([everything.clone()]);
        for part in 1..=100 {
            shadows.add(&route([part, 0, 0, 0], 8, 20, 4));
        }
        assert_eq!(shadows.on(&everything), Some(&route([1, 0, 0, 0], 8, 20, 4)));
        assert!(!shadows.seeks(254, Ipv4Net::new_assert([101, 0, 0, 0].into(), 8)), "one is enough");
        assert!(shadows.seeks(254, Ipv4Net::new_assert([0, 0, 0, 0].into(), 0)));
        assert_eq!(shadows.in_place_of(&everything), None);
        let in_place = route([0, 0, 0, 0], 0, 10, 4);
        shadows.add(&in_place);
        shadows.add(&route([0, 0, 0, 0], 0, 5, 4));
        assert_eq!(shadows.in_place_of(&everything), Some(&in_place));
    }
}
