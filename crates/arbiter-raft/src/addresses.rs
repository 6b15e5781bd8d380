//! Where a node reaches the others.

use crate::network::{Answer, Call, Wire, WireError};
use crate::settings::Settings;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use arbiter_proto::v1::MovedMember;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Chooses the address of a member. Clones share what they know.
#[derive(Clone)]
pub struct Addresses {
    configured: Arc<BTreeMap<NodeId, String>>,
    state: watch::Receiver<Arc<ClusterState>>,
    /// What members have said of their records. It counts until this node has a log.
    told: watch::Sender<BTreeMap<NodeId, String>>,
}

impl Addresses {
    pub(crate) fn new(settings: &Settings, state: watch::Receiver<Arc<ClusterState>>) -> Self {
        let configured = settings.members.iter().map(|member| (member.id, member.address.clone()));
        Self { configured: Arc::new(configured.collect()), state, told: watch::Sender::default() }
    }

    /// The address of a replacement comes first. A member that has never moved is where this node's file says, which may be a relay or
    /// NAT, or else where it has joined: `in_membership`.
    pub fn of(&self, node: NodeId, in_membership: Option<&str>) -> Option<String> {
        let state = self.state.borrow();
        let told = self.told.borrow();
        let recorded =
            if state.cluster_id.is_some() { state.recorded_address(node) } else { told.get(&node) };
        let known = recorded.or(self.configured.get(&node)).map(String::as_str);
        let before_recovery = state.members.get(&node).and_then(|member| member.last_address.as_deref());
        known.or(in_membership).or(before_recovery).map(str::to_owned)
    }

    /// The recorded addresses, for a node that has no log.
    pub(crate) fn moved(&self) -> Vec<MovedMember> {
        let state = self.state.borrow();
        let moved = state.remaining().filter_map(|node| {
            Some(MovedMember { node: node.0, address: state.recorded_address(node)?.clone() })
        });
        moved.collect()
    }

    pub(crate) fn learn(&self, moved: &[MovedMember]) {
        self.told
            .send_replace(moved.iter().map(|member| (NodeId(member.node), member.address.clone())).collect());
    }
}

/// A wire whose calls go to these addresses.
pub(crate) struct AddressedWire {
    pub addresses: Addresses,
    pub wire: Arc<dyn Wire>,
}

#[async_trait]
impl Wire for AddressedWire {
    async fn call(
        &self,
        to: NodeId,
        in_membership: Option<&str>,
        call: Call,
        deadline: Duration,
    ) -> Result<Answer, WireError> {
        let address = self.addresses.of(to, in_membership);
        self.wire.call(to, address.as_deref(), call, deadline).await
    }
}
