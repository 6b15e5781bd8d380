//! Finds the nodes that have lost the security group which `aws.sh` gave to all of them.
//!
//! Nodes may not read security groups, but each interface shows the names of its own. A cluster in which no node has the group opens
//! its ports in another way.

use crate::provider::Ec2;
use arbiter_control::provider::ProviderError;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use aws_sdk_ec2::types::NetworkInterface;
use futures::future::BoxFuture;
use std::net::IpAddr;

/// The name of a node, and its interface.
type NodeInterface = (String, NetworkInterface);

impl Ec2 {
    /// Compares the gateways and the node `me`, which has this address. The policy need not name the interface of a witness.
    ///
    /// # Errors
    /// EC2 refuses a read, or gives no complete answer.
    pub fn nodes_without_group<'a>(
        &'a self,
        policy: &'a Policy,
        me: NodeId,
        address: IpAddr,
    ) -> BoxFuture<'a, Result<Vec<Alarm>, ProviderError>> {
        Box::pin(async move {
            let mut nodes = self.gateway_interfaces(policy).await?;

            let vpc = nodes.first().and_then(|(_, interface)| interface.vpc_id());
            if policy.is_witness(me)
                && let Some(vpc) = vpc
            {
                let own = self.interfaces_at(address, vpc).await?;
                nodes.extend(own.into_iter().map(|interface| (policy.node_name(me), interface)));
            }
            Ok(judge(&policy.cluster, &nodes))
        })
    }

    /// `aws.sh` prepares only the nodes' own account.
    async fn gateway_interfaces(&self, policy: &Policy) -> Result<Vec<NodeInterface>, ProviderError> {
        let gateways: Vec<_> = policy.gateways.iter().filter(|gateway| gateway.role.is_none()).collect();
        let ids = gateways.iter().map(|gateway| gateway.interface.clone()).collect();

        let mut nodes = Vec::new();
        for interface in self.interfaces(&ids).await.complete()? {
            let id = interface.network_interface_id();
            if let Some(gateway) = gateways.iter().find(|gateway| id == Some(gateway.interface.as_str())) {
                nodes.push((policy.node_name(gateway.node), interface));
            }
        }
        Ok(nodes)
    }
}

fn judge(cluster: &str, nodes: &[NodeInterface]) -> Vec<Alarm> {
    let name = format!("route-arbiter-{cluster}");
    let Some(group) = nodes.iter().find_map(|(_, interface)| group_id(interface, &name)) else {
        return Vec::new();
    };

    let mut findings = Vec::new();
    for (node, interface) in nodes.iter().filter(|(_, interface)| group_id(interface, &name).is_none()) {
        let id = interface.network_interface_id().unwrap_or_default();
        findings.push(Alarm::new(Code::GroupMissing, node, format!("{id} lacks {group} ({name})")));
    }
    findings
}

fn group_id<'a>(interface: &'a NetworkInterface, name: &str) -> Option<&'a str> {
    interface.groups().iter().find(|group| group.group_name() == Some(name))?.group_id()
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_sdk_ec2::types::GroupIdentifier;

    fn node(name: &str, group: &str) -> NodeInterface {
        let group = GroupIdentifier::builder().group_id("sg-1").group_name(group).build();
        let interface = NetworkInterface::builder().network_interface_id(format!("eni-{name}")).groups(group);
        (name.to_owned(), interface.build())
    }

    #[test]
    fn a_node_lacks_the_group_only_if_another_one_has_it() {
        let nodes = [node("a", "default"), node("b", "route-arbiter-vpn")];

        let lacks = Alarm::new(Code::GroupMissing, "a", "eni-a lacks sg-1 (route-arbiter-vpn)");
        assert_eq!(judge("vpn", &nodes), [lacks]);
        assert_eq!(judge("shop", &nodes), []);
    }
}
