//! Where a node reaches the others.

use crate::network::{Answer, Call, Wire, WireError};
use crate::settings::Settings;
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Chooses the address of a member. Clones share the file's addresses.
#[derive(Clone)]
pub struct Addresses {
    configured: Arc<BTreeMap<NodeId, String>>,
    state: watch::Receiver<Arc<ClusterState>>,
}

impl Addresses {
    pub(crate) fn new(settings: &Settings, state: watch::Receiver<Arc<ClusterState>>) -> Self {
        let configured = settings.members.iter().map(|member| (member.id, member.address.clone()));
        Self { configured: Arc::new(configured.collect()), state }
    }

    /// The address of a replacement comes first. A member that has never moved is where this node's file says, which may be a relay or
    /// NAT, or else where it has joined: `in_membership`.
    pub fn of(&self, node: NodeId, in_membership: Option<&str>) -> Option<String> {
        let state = self.state.borrow();
        let known = state.recorded_address(node).or(self.configured.get(&node)).map(String::as_str);
        let before_recovery = state.members.get(&node).and_then(|member| member.last_address.as_deref());
        known.or(in_membership).or(before_recovery).map(str::to_owned)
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
