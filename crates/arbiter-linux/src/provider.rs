//! The provider of a cluster in a data centre. The node on a host sets that host's routes.

use crate::host_routes::HostRoutes;
use crate::lookup::Shown;
use arbiter_control::provider::{
    Call, CallKind, Mutation, Observation, Provider, ProviderError, ProviderErrorKind, Scope,
};
use arbiter_core::command::{NotSentCause, Outcome};
use arbiter_core::ids::{ClusterId, LogIndex, NodeId, PathId, RouteId};
use arbiter_core::policy::{Policy, Role, Target};
use arbiter_core::state::ClusterState;
use async_trait::async_trait;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The most routes that are set at once: as many as one log entry can contain.
const AT_ONCE: u32 = 100;

/// The answer of a host that was asked to set a route: the path that the route has now and its log entry, or an error
/// code and a message.
pub type CarriedOut = Result<(PathId, LogIndex), (String, String)>;

/// Calls to the other hosts. An error means that there was no answer.
#[async_trait]
pub trait Hosts: Send + Sync + 'static {
    /// Reads a host's kernel routes.
    async fn show(&self, cluster: &ClusterId, host: NodeId) -> Result<Shown, String>;

    /// Asks a host to set a route as it is committed, after it has applied the log up to that entry.
    async fn carry_out(
        &self,
        cluster: &ClusterId,
        host: NodeId,
        route: &RouteId,
        entry: LogIndex,
    ) -> Result<CarriedOut, String>;
}

pub struct Linux {
    me: NodeId,
    host_routes: Arc<HostRoutes>,
    hosts: Arc<dyn Hosts>,
    states: watch::Receiver<Arc<ClusterState>>,
}

impl Linux {
    /// `me`: this node. `host_routes`: its own kernel routes. `hosts`: the calls to the other hosts. `states`: the
    /// state that this node has applied.
    pub fn new(
        me: NodeId,
        host_routes: Arc<HostRoutes>,
        hosts: Arc<dyn Hosts>,
        states: watch::Receiver<Arc<ClusterState>>,
    ) -> Self {
        Self { me, host_routes, hosts, states }
    }

    async fn show(&self, policy: &Policy, host: NodeId) -> Result<Shown, ProviderError> {
        let failed = |message| unreachable("Show", &policy.node_name(host), message);
        if host == self.me {
            return Ok(self.host_routes.show(policy).await);
        }
        let cluster = self.states.borrow().cluster_id.clone();
        let cluster = cluster.ok_or_else(|| failed("this node belongs to no cluster yet".to_owned()))?;
        self.hosts.show(&cluster, host).await.map_err(failed)
    }

    async fn carry_out(&self, call: &Call, host: NodeId, route: &RouteId) -> Result<CarriedOut, String> {
        if host == self.me {
            return Ok(carry_out(&self.host_routes, self.states.clone(), route, call.entry).await);
        }
        self.hosts.carry_out(&call.cluster, host, route, call.entry).await
    }
}

/// Sets a route on this host, after this node has applied the log up to that entry.
pub async fn carry_out(
    host_routes: &HostRoutes,
    mut states: watch::Receiver<Arc<ClusterState>>,
    route: &RouteId,
    entry: LogIndex,
) -> CarriedOut {
    let stopping = |_| ("Late".to_owned(), "this node is stopping".to_owned());
    let state = states.wait_for(|state| state.applied.index >= entry).await.map_err(stopping)?.clone();
    match host_routes.carry_out(&state, route).await {
        Ok(set) => Ok((set.path, set.entry)),
        Err(error) => Err((error.code().to_owned(), error.to_string())),
    }
}

fn unreachable(operation: &str, host: &str, message: String) -> ProviderError {
    let kind = ProviderErrorKind::Unreachable;
    ProviderError { kind, operation: format!("{operation} on {host}"), code: "NoAnswer".to_owned(), message }
}

#[async_trait]
impl Provider for Linux {
    async fn observe(&self, policy: &Policy, _: Scope) -> Result<Observation, ProviderError> {
        let hosts: BTreeSet<NodeId> = policy.routes.iter().filter_map(|route| route.host()).collect();
        let asked = hosts.iter().map(async |host| (*host, self.show(policy, *host).await));
        let mut look = Observation::default();
        let (mut answered, mut first_error) = (false, None);
        for (host, shown) in join_all(asked).await {
            match shown {
                Ok(shown) => {
                    answered = true;
                    add(policy, host, shown, &mut look);
                }
                Err(error) => {
                    look.problems.push(error.clone());
                    first_error.get_or_insert(error);
                }
            }
        }
        match first_error.filter(|_| !answered) {
            Some(error) => Err(error),
            None => Ok(look),
        }
    }

    async fn mutate(&self, call: &Call, timeout_ms: u64) -> Outcome {
        let Mutation::SetRoute { route, target, .. } = &call.mutation else {
            return Outcome::not_sent(
                NotSentCause::Provider,
                "hosts in a data centre are neither stopped nor started",
            );
        };
        let state = self.states.borrow().clone();
        let Some(host) = state.policy.route(route).and_then(|route| route.host()) else {
            return Outcome::not_sent(NotSentCause::Provider, format!("route {route} belongs to no host"));
        };
        let asked =
            tokio::time::timeout(Duration::from_millis(timeout_ms), self.carry_out(call, host, route));
        match asked.await {
            Ok(Ok(Ok((path, entry)))) => {
                let state = self.states.borrow().clone();
                if state.policy.path(&path).is_some_and(|path| path.target == *target) {
                    return Outcome::Done;
                }
                let message = format!("the host has applied entry {entry}, which moves the route to {path}");
                Outcome::Failed { code: "Overtaken".to_owned(), message }
            }
            Ok(Ok(Err((code, message)))) => Outcome::Failed { code, message },
            Ok(Err(message)) => Outcome::NoAnswer { message },
            Err(_) => Outcome::NoAnswer { message: format!("none within {timeout_ms} ms") },
        }
    }

    fn allowance(&self, kind: CallKind, _: Option<&Role>, _: u64) -> u32 {
        if kind == CallKind::Route { AT_ONCE } else { 0 }
    }
}

/// Adds the answer of one host. Only its own routes count.
fn add(policy: &Policy, host: NodeId, shown: Shown, look: &mut Observation) {
    for (id, found) in shown.routes {
        let Some(route) = policy.route(&id).filter(|route| route.host() == Some(host)) else { continue };
        let path = |id: &PathId| policy.path(id).map(|path| path.target.clone());
        let targets: Vec<Target> = route.paths.iter().filter_map(path).collect();
        look.routes.insert(id, found.as_seen(&targets));
    }
    for message in shown.problems {
        look.problems.push(unreachable("Show", &policy.node_name(host), message));
    }
}
