//! The only writer of this host's kernel routes.

use crate::fence::{Fence, FenceError};
use crate::kernel::{Changes, Kernel, KernelError};
use crate::lookup::{Shown, find, route_key, with_next_hop};
use crate::others::Others;
use crate::ours::Ours;
use crate::route::{KernelRoute, PROTOCOL};
use crate::shadows::Shadows;
use arbiter_core::command::Mode;
use arbiter_core::ids::{LogIndex, NodeId, PathId, RouteId};
use arbiter_core::policy::{Policy, Route};
use arbiter_core::state::ClusterState;
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::JoinError;

/// A route that the kernel has as it is assigned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedRoute {
    pub path: PathId,
    /// The log entry that assigned the route.
    pub entry: LogIndex,
    /// False if the kernel had this route already.
    pub changed: bool,
}

/// Why a route was not set.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SetRouteError {
    /// The state of this node has no such route on this host, or no assignment for it.
    #[error("{0}")]
    NotHere(String),
    /// This host has already set a newer assignment.
    #[error(
        "the assignment in entry {asked} is older than the one in entry {last}, which this host has already set"
    )]
    Fenced { asked: LogIndex, last: LogIndex },
    /// The cluster is paused or in observe mode.
    #[error("{0}: this host changes nothing")]
    Halted(&'static str),
    /// A route that is not from Route Arbiter has the same destination and metric.
    #[error(
        "the route `{0}` is not from Route Arbiter (protocol {PROTOCOL}), and has the same destination and metric: remove \
         it, or change `metric` in [linux]"
    )]
    Conflict(String),
    #[error("{0}")]
    Kernel(#[from] KernelError),
    /// The fence can't be written.
    #[error("{0}")]
    Fence(String),
}

impl SetRouteError {
    /// The error code that callers get.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotHere(_) => "NotHere",
            Self::Fenced { .. } => "Fenced",
            Self::Halted(_) => "Halted",
            Self::Conflict(_) => "Conflict",
            Self::Kernel(_) => "Kernel",
            Self::Fence(_) => "Fence",
        }
    }
}

/// The kernel routes of one host. All changes go through this type, one after the other.
pub struct HostRoutes {
    me: NodeId,
    kernel: Arc<dyn Kernel>,
    others: Others,
    /// Locked while a route is set, before `ours`.
    fence: Arc<Mutex<Fence>>,
    /// Not locked while the fence is written: a slow disk must not keep the leader from reading the routes.
    ours: Arc<Mutex<Ours>>,
}

impl HostRoutes {
    pub fn new(me: NodeId, kernel: Arc<dyn Kernel>, fence: Fence) -> Self {
        let others = Others::new(Arc::clone(&kernel));
        let ours = Arc::new(Mutex::new(Ours::new(Arc::clone(&kernel))));
        Self { me, kernel, others, fence: Arc::new(Mutex::new(fence)), ours }
    }

    pub fn local_routes<'a>(&self, policy: &'a Policy) -> impl Iterator<Item = &'a Route> + use<'a> {
        let me = self.me;
        policy.routes.iter().filter(move |route| route.host() == Some(me))
    }

    /// The routes of this host with their keys in the kernel.
    fn keys<'a>(&self, policy: &'a Policy) -> impl Iterator<Item = (&'a RouteId, KernelRoute)> + use<'a> {
        let linux = policy.linux.as_ref();
        self.local_routes(policy).filter_map(move |route| Some((&route.id, route_key(route, linux?)?)))
    }

    fn shadows(&self, policy: &Policy) -> Shadows {
        Shadows::new(self.keys(policy).map(|(_, key)| key))
    }

    /// Reads from the kernel what it has for these routes.
    pub async fn show(&self, policy: &Policy) -> Shown {
        let mut shown = Shown::default();
        let (ids, keys): (Vec<_>, Vec<_>) = self.keys(policy).unzip();
        if keys.is_empty() {
            return shown;
        }
        let others = self.others.read(Shadows::new(keys.clone())).await.unwrap_or_else(|error| {
            shown.problems.push(error.to_string());
            Arc::default()
        });
        match self.ours.lock().await.current(&keys, &others).await {
            Ok(ours) => {
                let found = keys.iter().map(|key| find(key, ours, &others));
                shown.routes = ids.into_iter().cloned().zip(found).collect();
            }
            Err(error) => shown.problems.push(error.to_string()),
        }
        shown
    }

    /// Sets a route as it is assigned in this state.
    ///
    /// # Errors
    /// The route was not set. An assignment from an older entry is never set, and a route of another program is never
    /// changed.
    pub async fn carry_out(&self, state: &ClusterState, id: &RouteId) -> Result<AppliedRoute, SetRouteError> {
        let not_here = |why: String| SetRouteError::NotHere(why);
        let route = state.policy.route(id).filter(|route| route.host() == Some(self.me));
        let route = route.ok_or_else(|| not_here(format!("route {id} is not on this host")))?;
        let assigned = state.assignments.get(id);
        let assigned = assigned.ok_or_else(|| not_here(format!("route {id} is not assigned yet")))?;
        let (cluster, linux) = state
            .cluster_id
            .as_ref()
            .zip(state.policy.linux.as_ref())
            .ok_or_else(|| not_here("this node belongs to no cluster with kernel routes".to_owned()))?;
        let wanted = route_key(route, linux).and_then(|key| with_next_hop(key, &assigned.target));
        let wanted = wanted.ok_or_else(|| not_here(format!("{} is not a next hop", assigned.target)))?;

        let mut fence = Arc::clone(&self.fence).lock_owned().await;
        let last = fence.last(cluster, id);
        if let Some(last) = last.filter(|last| assigned.index < *last) {
            return Err(SetRouteError::Fenced { asked: assigned.index, last });
        }
        // The last assignment may be set again even now, for example after a boot.
        if last != Some(assigned.index) {
            halted(state).map_or(Ok(()), |why| Err(SetRouteError::Halted(why)))?;
        }
        let (cluster, index, of) = (cluster.clone(), assigned.index, id.clone());
        // The disk first, then the kernel. A slow disk must not block the control loop.
        let advanced =
            tokio::task::spawn_blocking(move || fence.advance(&cluster, &of, index).map(|()| fence));
        let broke_off = |error: JoinError| SetRouteError::Fence(error.to_string());
        let failed = |error: FenceError| SetRouteError::Fence(error.to_string());
        // Held until the kernel has the route, so that no other assignment comes in between.
        let _fence = advanced.await.map_err(broke_off)?.map_err(failed)?;
        let mut ours = Arc::clone(&self.ours).lock_owned().await;
        self.refuse_conflict(&mut ours, &wanted, &state.policy).await?;
        // A task of its own: a caller that no longer waits must not interrupt the change.
        let set = tokio::spawn(async move { ours.set(&wanted).await });
        let broke_off =
            |error: JoinError| KernelError { what: "setting a route".into(), why: error.to_string() };
        let changed = set.await.map_err(broke_off)??;
        Ok(AppliedRoute { path: assigned.path.clone(), entry: index, changed })
    }

    /// Refuses to set a route if another program has one with the same key.
    async fn refuse_conflict(
        &self,
        ours: &mut Ours,
        wanted: &KernelRoute,
        policy: &Policy,
    ) -> Result<(), SetRouteError> {
        let (key, others) = (wanted.key(), self.others.last().unwrap_or_default());
        let stands =
            ours.current(std::slice::from_ref(&key), &others).await?.iter().any(|it| it.same_key(&key));
        let suspected =
            if stands { others.in_place_of(&key).is_some() } else { self.kernel.has(&key).await? };
        if !suspected {
            return Ok(());
        }
        match self.others.read(self.shadows(policy)).await?.in_place_of(&key) {
            Some(other) => Err(SetRouteError::Conflict(other.to_string())),
            None if stands => Ok(()),
            // A large table is read rarely, and this route is newer than the last read.
            None => {
                let key = format!("{} metric {} table {}", key.destination, key.metric, key.table);
                Err(SetRouteError::Conflict(key))
            }
        }
    }

    /// The routes of this host for which the kernel has no route at all.
    pub(crate) async fn missing(&self, policy: &Policy) -> Result<Vec<RouteId>, KernelError> {
        let mut missing = Vec::new();
        for (id, key) in self.keys(policy) {
            if !self.kernel.has(&key).await? {
                missing.push(id.clone());
            }
        }
        Ok(missing)
    }

    /// Subscribes to the changes of routes.
    pub(crate) fn changes(&self) -> Result<Box<dyn Changes>, KernelError> {
        self.kernel.changes()
    }

    /// Waits until a route of this host may be missing.
    pub(crate) async fn wait_for_change(
        &self,
        changes: &mut dyn Changes,
        policy: &Policy,
    ) -> Result<(), KernelError> {
        if changes.next(&self.shadows(policy)).await? {
            self.others.note_change();
        }
        Ok(())
    }
}

/// Why new assignments are not set at the moment; `None` if they are.
fn halted(state: &ClusterState) -> Option<&'static str> {
    if state.overrides.pause.is_some() {
        return Some("the cluster is paused");
    }
    (state.overrides.mode == Mode::Observe).then_some("the cluster only observes")
}
