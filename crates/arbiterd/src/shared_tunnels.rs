//! Tells strongSwan to open a tunnel while this node's gateway has its address, and to close it otherwise. `arbiter_core::address` decides.

use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_core::address::{Keeper, Order, Sight};
use arbiter_core::detour::Tunnel;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{NodeId, RouteKey};
use arbiter_core::policy::{Connection, Path, Policy, Route};
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use arbiter_probe::{StrongswanError, close_connection, connection_preflight, open_connection};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How often to decide if the log does not change. It is also the time for each of the first negotiations: EC2 moves the packets of an
/// address some time after its answer, and the requests before that are lost.
const EVERY_MS: u64 = 1_000;
/// After this many negotiations in a row, the peer is probably dead or slow. Each further one gets more time.
const QUICK_ATTEMPTS: u32 = 7;
const PATIENT_MS: u64 = 5_000;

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
pub(crate) async fn examine(me: NodeId, policy: &Policy) -> Vec<Alarm> {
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
pub(crate) async fn keep(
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
            let sight = Sight { state: &state, address, path, read: reads.get(&address.id), tunnel };
            kept.follow(&sight, connection, clock.now()).await;
            tunnels.insert(address.key(), kept);
        }
        let now = clock.now();
        let due_ms = tunnels.values().map(|kept| kept.next_attempt.since_ms(now)).filter(|ms| *ms > 0);
        drop(timeout(Duration::from_millis(due_ms.fold(EVERY_MS, u64::min)), states.changed()).await);
    }
}

/// One tunnel.
#[derive(Default)]
struct Kept {
    keeper: Keeper,
    /// The negotiations since it was last open or closed.
    attempts: u32,
    next_attempt: MonoMs,
    /// The last error, so that it is logged once.
    error: Option<String>,
}

impl Kept {
    async fn follow(&mut self, sight: &Sight<'_>, connection: &Connection, now: MonoMs) {
        let order = self.keeper.decide(sight, now);
        let Some(order) = order.filter(|order| *order != Order::Open || now >= self.next_attempt) else {
            return;
        };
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
        if order != Order::Open {
            (self.attempts, self.next_attempt) = (0, now);
            if close_connection(connection).await? {
                tracing::info!(
                    connection = connection.name,
                    "closed the tunnel, because its address has moved"
                );
            }
        }
        if order == Order::Close || !open_connection(connection).await? {
            self.attempts = 0;
            return Ok(());
        }
        if self.attempts == 0 {
            tracing::info!(
                connection = connection.name,
                "opening the tunnel, because this gateway has its address"
            );
        }
        self.attempts = self.attempts.saturating_add(1);
        self.next_attempt = now.plus_ms(if self.attempts <= QUICK_ATTEMPTS { EVERY_MS } else { PATIENT_MS });
        Ok(())
    }
}
