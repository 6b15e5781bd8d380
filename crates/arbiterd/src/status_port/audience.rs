//! Who may read the status port. It has no login, and a gateway's public address leads to its private one, whatever the port.

use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use std::net::IpAddr;

#[derive(Debug)]
pub(crate) enum Audience {
    Anybody,
    /// Private addresses, and the networks of the sites.
    Inside,
}

impl Audience {
    /// An operator who lets a gateway listen on all addresses, or on a public one, has opened it on purpose.
    pub fn of(policy: &Policy, me: NodeId, listens_on: IpAddr) -> Self {
        if policy.gateway_of_node(me).is_none() || !is_private(listens_on) {
            Self::Anybody
        } else {
            Self::Inside
        }
    }

    /// `policy`: the one in force, which may have sites that the node's file lacks.
    pub fn has(&self, client: IpAddr, policy: &Policy) -> bool {
        let mut sites = policy.destinations().iter().filter(|destination| !destination.is_everything());
        match self {
            Self::Anybody => true,
            Self::Inside => is_private(client) || sites.any(|site| site.contains(client)),
        }
    }
}

fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            // VPCs often have a second range in 100.64.0.0/10.
            let is_shared = matches!(address.octets(), [100, 64..128, ..]);
            address.is_private() || address.is_loopback() || address.is_link_local() || is_shared
        }
        IpAddr::V6(address) => address.is_unique_local() || address.is_loopback(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status_port::canned;

    #[test]
    fn a_gateway_on_its_private_address_does_not_answer_the_internet() {
        let policy = canned::policy();
        let gateway = policy.gateways[0].node;
        let admits = |node, listens_on: &str, client: &str| {
            Audience::of(&policy, node, listens_on.parse().unwrap()).has(client.parse().unwrap(), &policy)
        };

        assert!(!admits(gateway, "172.16.1.157", "203.0.113.7"));
        assert!(
            admits(gateway, "172.16.1.157", "10.99.0.1") && admits(gateway, "172.16.1.157", "100.64.3.1")
        );
        assert!(admits(gateway, "0.0.0.0", "203.0.113.7"));
        assert!(admits(NodeId(99), "172.16.5.10", "203.0.113.7"), "a witness has no public address");
    }

    #[test]
    fn a_site_that_was_added_since_the_start_may_have_public_addresses() {
        let first = canned::policy();
        let audience = Audience::of(&first, first.gateways[0].node, "172.16.1.157".parse().unwrap());

        let mut later = canned::policy();
        later.routes[0].set_destination("203.0.113.0/24");
        let admits = |policy| audience.has("203.0.113.7".parse().unwrap(), policy);
        assert!(admits(&later) && !admits(&first));
    }
}
