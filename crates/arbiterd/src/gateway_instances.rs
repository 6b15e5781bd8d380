//! Finds the instances of gateways by their network interfaces, where the configuration names none. If such an interface moves
//! to another instance, the leader replaces the gateway's instance in the policy, as `arbiterctl gateway replace` does.

use crate::backend::Backend;
use crate::policy_file::PolicyFile;
use arbiter_control::{Control, Snapshot};
use arbiter_core::command::{Applied, Operation};
use arbiter_core::feature::Feature;
use arbiter_core::policy::Gateway;
use arbiter_raft::RaftNode;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::MissedTickBehavior;

/// How often the leader checks. Until the instance is known the gateway can't be restarted, but routes can use it.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The author of the change in the history.
const AUTHOR: &str = "arbiterd";

/// Runs until the node ends.
pub(crate) async fn follow(control: Control, raft: RaftNode, backend: Arc<Backend>, file: Arc<PolicyFile>) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last_error = None;
    loop {
        ticks.tick().await;
        let state = Arc::clone(&raft.state().borrow());
        let followed = file.interfaces_to_follow();
        // Usually the file names every instance. Then no snapshot is needed, which includes a plan for all routes.
        let is_open = !followed.is_empty() || !state.policy.gateways.iter().all(Gateway::has_instance);
        // Older nodes would refuse a policy that lacks an instance.
        if !is_open || !state.has(Feature::ValidatedOnce) || !raft.view().borrow().leads() {
            continue;
        }
        let error = update(&control, &backend, &followed).await.err();
        if error.is_some() && error != last_error {
            let error = error.as_deref().unwrap_or_default();
            tracing::warn!(error, "can't find the instance of a gateway by its interface; trying again");
        }
        last_error = error;
    }
}

/// Looks up the instances that are unknown or have changed, and replaces them in the policy.
async fn update(control: &Control, backend: &Backend, followed: &BTreeSet<String>) -> Result<(), String> {
    let snapshot = control.snapshot().await.map_err(|error| error.to_string())?;
    let mut result = Ok(());
    // Each for itself, because a zone or an account can fail alone.
    for gateway in to_look_up(&snapshot, followed) {
        // In a box, because the compiler limits how deeply futures can be nested in each other.
        let found = Box::pin(backend.attached_instance(gateway)).await.unwrap_or_else(|error| {
            result = Err(error.to_string());
            None
        });
        let Some(instance) = found.filter(|instance| *instance != gateway.instance) else { continue };
        // A second leader can't make the same change to a newer policy.
        let request = format!("{}-{}-{instance}", snapshot.state.policy_version, gateway.interface);
        let operation = Operation::ReplaceGateway {
            gateway: gateway.id.clone(),
            instance: instance.clone(),
            interface: gateway.interface.clone(),
        };
        let answer = control.operate(request, AUTHOR.to_owned(), operation).await;
        if let Applied::Refused(refusal) = answer.map_err(|error| error.to_string())?.applied {
            return Err(format!("gateway {}: {refusal}", gateway.id));
        }
        tracing::info!(gateway = %gateway.id, %instance, interface = gateway.interface, "found the gateway's instance");
    }
    result
}

/// The gateways without an instance, and those that EC2 shows detached although the configuration leaves the instance open.
fn to_look_up<'a>(snapshot: &'a Snapshot, followed: &BTreeSet<String>) -> Vec<&'a Gateway> {
    let is_detached = |gateway: &Gateway| {
        let facts = snapshot.evidence.instances.get(&gateway.id);
        followed.contains(&gateway.interface) && facts.is_some_and(|facts| !facts.interface_attached)
    };
    let gateways = snapshot.state.policy.gateways.iter();
    gateways.filter(|gateway| !gateway.has_instance() || is_detached(gateway)).collect()
}
