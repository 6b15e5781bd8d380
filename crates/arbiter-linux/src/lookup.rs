//! What a host's kernel has for the routes of the policy.

use crate::route::{KernelRoute, PROTOCOL};
use crate::shadows::Shadows;
use arbiter_control::provider::RouteSeen;
use arbiter_core::ids::RouteId;
use arbiter_core::policy::{Linux, Route, Target, kernel_table};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// What the kernel has for one route.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteFound {
    /// The next hop; `None` if the kernel has no route of Route Arbiter.
    pub via: Option<Ipv4Addr>,
    pub dev: Option<String>,
    /// A route of another program that takes traffic from this one.
    pub shadowed_by: Option<String>,
}

/// The kernel routes of one host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shown {
    pub routes: BTreeMap<RouteId, RouteFound>,
    /// What could not be read.
    pub problems: Vec<String>,
}

/// The table, destination and metric of a route in the kernel. `None` if the policy's values are invalid, which
/// validation prevents.
pub(crate) fn route_key(route: &Route, linux: &Linux) -> Option<KernelRoute> {
    Some(KernelRoute {
        table: kernel_table(route.table())?,
        destination: route.destination().parse().ok()?,
        via: None,
        dev: None,
        metric: linux.metric,
        protocol: PROTOCOL,
    })
}

/// The same route with a path's target as next hop.
pub(crate) fn with_next_hop(route_key: KernelRoute, target: &Target) -> Option<KernelRoute> {
    match target {
        Target::NextHop { via: IpAddr::V4(via), dev } => {
            Some(KernelRoute { via: Some(*via), dev: dev.clone(), ..route_key })
        }
        _ => None,
    }
}

/// Finds a route among ours.
pub(crate) fn find(route_key: &KernelRoute, ours: &[KernelRoute], shadows: &Shadows) -> RouteFound {
    // If there are several, the kernel uses the first one, and the others are about to be removed.
    let found = ours.iter().find(|route| route.same_key(route_key));
    RouteFound {
        via: found.and_then(|route| route.via),
        dev: found.and_then(|route| route.dev.clone()),
        shadowed_by: shadows.on(route_key).map(ToString::to_string),
    }
}

impl RouteFound {
    /// Converts to what the control loop compares with the policy: the target of the matching path, or the actual next
    /// hop. If a path names no interface, the interface that the kernel chose makes no difference.
    pub fn as_seen(&self, targets: &[Target]) -> RouteSeen {
        let here = self.via.map(|via| Target::NextHop { via: IpAddr::V4(via), dev: self.dev.clone() });
        let without = self.via.map(|via| Target::NextHop { via: IpAddr::V4(via), dev: None });
        let known = [&here, &without].into_iter().flatten().find(|target| targets.contains(target));
        let target = known.or(here.as_ref()).cloned().unwrap_or_else(Target::nowhere);
        RouteSeen { target: Some(target), shadowed_by: self.shadowed_by.clone(), ..RouteSeen::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_without_an_interface_matches_every_interface() {
        let found = RouteFound {
            via: Some(Ipv4Addr::new(10, 10, 1, 100)),
            dev: Some("lan".into()),
            shadowed_by: None,
        };
        let hop =
            |dev: Option<&str>| Target::NextHop { via: [10, 10, 1, 100].into(), dev: dev.map(Into::into) };
        let seen = |targets: &[Target]| found.as_seen(targets).target;
        assert_eq!(seen(&[hop(None)]), Some(hop(None)));
        assert_eq!(seen(&[hop(Some("lan"))]), Some(hop(Some("lan"))));
        assert_eq!(seen(&[hop(Some("wan"))]), Some(hop(Some("lan"))), "another interface is another target");
        assert_eq!(RouteFound::default().as_seen(&[hop(None)]).target, Some(Target::nowhere()));
    }
}
