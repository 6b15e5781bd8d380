//! Tells strongSwan to open a tunnel while this node's gateway has its address, and to close it otherwise. `arbiter_core::address` decides.

use crate::{Opener, StrongswanError, connection_preflight};
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_core::address::{Keeper, KeeperInputs, Order};
use arbiter_core::detour::Tunnel;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{NodeId, RouteKey};
use arbiter_core::policy::{Connection, Path, Policy, Route};
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How often to decide if the log does not change. A tunnel that strongSwan has lost is opened again within this time.
const EVERY_MS: u64 = 1_000;

/// The addresses with a connection that this node's gateway can get, each with the gateway's path.
fn of_node(policy: &Policy, me: NodeId) -> Vec<(&Route, &Path, &Connection)> {
    let gateway = policy.gateway_of_node(me).map(|gateway| &gateway.id);
    let own = policy.addresses().filter_map(|(route, address)| {
        let path = route
            .paths
            .iter()
            .filter_map(|id| policy.path(id))
            .find(|path| path.gateway.as_ref() == gateway)?;
        Some((route, path, address.connection.as_ref()?))
    });
    own.collect()
}

/// Alarms for the tunnels that this node could not open.
pub async fn examine(me: NodeId, policy: &Policy) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    for (address, _, connection) in of_node(policy, me) {
        if let Err(error) = connection_preflight(connection).await {
            alarms.push(Alarm::new(
                Code::AddressUnready,
                &address.id,
                format!("on {}: {error}", policy.node_name(me)),
            ));
        }
    }
    alarms
}

/// Runs until the node ends.
pub async fn keep(
    me: NodeId,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    mut states: watch::Receiver<Arc<ClusterState>>,
) {
    let mut tunnels: BTreeMap<RouteKey, Kept> = BTreeMap::new();
    while states.wait_for(|state| !of_node(&state.policy, me).is_empty()).await.is_ok() {
        // A busy control loop gives no snapshot. Then the log alone decides.
        let reads = control.snapshot().await.map(|it| it.evidence.routes).unwrap_or_default();
        let (state, probes) = (Arc::clone(&states.borrow_and_update()), prober.snapshot());
        let mut before = std::mem::take(&mut tunnels);
        for (address, path, connection) in of_node(&state.policy, me) {
            let mut kept = before.remove(&address.key()).unwrap_or_default();
            let tunnel = Tunnel::seen_by(me, &state.policy, &path.id, &probes);
            let inputs = KeeperInputs { state: &state, address, path, read: reads.get(&address.id), tunnel };
            kept.follow(&inputs, connection, clock.now()).await;
            tunnels.insert(address.key(), kept);
        }
        let now = clock.now();
        let due_ms = tunnels.values().map(|kept| kept.opener.due().since_ms(now)).filter(|ms| *ms > 0);
        drop(timeout(Duration::from_millis(due_ms.fold(EVERY_MS, u64::min)), states.changed()).await);
    }
}

/// One tunnel.
#[derive(Default)]
struct Kept {
    keeper: Keeper,
    opener: Opener,
    /// The last error, so that it is logged once.
    error: Option<String>,
}

impl Kept {
    async fn follow(&mut self, inputs: &KeeperInputs<'_>, connection: &Connection, now: MonoMs) {
        let Some(order) = self.keeper.decide(inputs, now) else { return };
        let error = self.obey(order, connection, now).await.err().map(|error| error.to_string());
        if let Some(error) = error.as_ref().filter(|_| error != self.error) {
            tracing::error!(connection = connection.name, error, "the tunnel can't follow its address");
        }
        self.error = error;
    }

    async fn obey(
        &mut self,
        order: Order,
        connection: &Connection,
        now: MonoMs,
    ) -> Result<(), StrongswanError> {
        if let Order::RenewAfterDoubt(since) = order {
            self.opener.forget_since(since);
        }
        if order != Order::Open && self.opener.close(connection).await? {
            tracing::info!(connection = connection.name, "closed the tunnel, because its address has moved");
        }
        if order != Order::Close && self.opener.open(connection, now).await? {
            tracing::info!(
                connection = connection.name,
                "opening the tunnel, because its address was sent here"
            );
        }
        Ok(())
    }
}
