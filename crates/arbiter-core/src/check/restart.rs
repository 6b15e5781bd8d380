//! The conditions for stopping a gateway because an operator has requested its restart: the request is in the replicated state, and
//! no route loses a working path.

use super::observed::{Observed, require};
use crate::ids::GatewayId;
use crate::policy::{Gateway, Path, Policy, Route};
use crate::state::ClusterState;
use crate::time::LogMs;

pub(super) fn is_requested(state: &ClusterState, gateway: &Gateway, now: LogMs) -> Result<(), String> {
    let asked = state.overrides.restart.as_ref();
    let asked = asked.filter(|asked| asked.gateway == gateway.id && asked.instance == gateway.instance);
    let asked = asked.ok_or_else(|| format!("nobody asked for a restart of {}", gateway.id))?;
    require(now < asked.until, || format!("the request to restart {} has run out", gateway.id))
}

/// The routes that have a path over a gateway.
pub(super) fn routes_over<'a>(policy: &'a Policy, id: &'a GatewayId) -> impl Iterator<Item = &'a Route> {
    let over = |path: &Path| path.gateway.as_ref() == Some(id);
    policy.routes.iter().filter(move |route| route.paths.iter().any(|id| policy.path(id).is_some_and(over)))
}

pub(super) fn routes_keep_working(
    state: &ClusterState,
    observed: &Observed<'_>,
    gateway: &Gateway,
) -> Result<(), String> {
    let force = state.overrides.restart.as_ref().is_some_and(|asked| asked.force);
    for route in routes_over(observed.policy, &gateway.id) {
        let affected = AffectedRoute { state, observed, gateway, route };
        let in_doubt = state.unsettled_on(&route.resource()).next().is_some();
        require(!in_doubt, || format!("a call for route {} is in doubt", route.id))?;
        affected.must_use_its_alternative()?;
        if !force {
            affected.is_not_on_trial()?;
            affected.keeps_a_working_path()?;
            affected.is_observed_elsewhere()?;
        }
    }
    Ok(())
}

/// One route that has a path over the gateway.
struct AffectedRoute<'a> {
    state: &'a ClusterState,
    observed: &'a Observed<'a>,
    gateway: &'a Gateway,
    route: &'a Route,
}

impl<'a> AffectedRoute<'a> {
    fn paths(&self) -> impl Iterator<Item = &'a Path> {
        let policy = self.observed.policy;
        self.route.paths.iter().filter_map(move |id| policy.path(id))
    }

    fn uses_gateway(&self, path: &Path) -> bool {
        path.gateway.as_ref() == Some(&self.gateway.id)
    }

    /// A path of another gateway that can take the route. A standby whose last try has failed is none.
    fn alternative(&self) -> Option<&'a Path> {
        let kept_off = |gateway: &GatewayId| self.state.is_blocked(gateway) || self.state.is_drained(gateway);
        self.paths().find(|path| {
            !self.uses_gateway(path)
                && !path.gateway.as_ref().is_some_and(kept_off)
                && self.observed.path_can_take(path, 0)
                && !self.state.has_failed_try(path)
        })
    }

    fn is_assigned_to_gateway(&self) -> bool {
        let assigned = self.state.assignments.get(&self.route.id).map(|assignment| &assignment.path);
        self.paths().any(|path| self.uses_gateway(path) && assigned == Some(&path.id))
    }

    fn must_use_its_alternative(&self) -> Result<(), String> {
        match self.alternative() {
            Some(to) if self.is_assigned_to_gateway() => {
                Err(format!("route {} is still on it and could go to {}", self.route.id, to.id))
            }
            _ => Ok(()),
        }
    }

    /// A route that is on trial may need its old path again.
    fn is_not_on_trial(&self) -> Result<(), String> {
        let trial = self.state.assignments.get(&self.route.id).and_then(|it| it.open_trial());
        let has_left_it = self.paths().any(|path| {
            self.uses_gateway(path) && trial.is_some_and(|it| it.has_evidence() && it.from == path.id)
        });
        require(!has_left_it, || format!("the move of route {} is not verified yet", self.route.id))
    }

    fn keeps_a_working_path(&self) -> Result<(), String> {
        let works = self.paths().any(|path| self.uses_gateway(path) && !self.observed.path_is_down(path));
        // A standby must have got the address, and shown that it works.
        require(!works || self.alternative().is_some_and(|path| self.observed.path_is_up(path, 0)), || {
            format!(
                "route {} would lose its last path that works, and nobody said to force it",
                self.route.id
            )
        })
    }

    /// The route was recently observed on another path, or all its other paths are `Down` as well.
    fn is_observed_elsewhere(&self) -> Result<(), String> {
        let id = &self.route.id;
        if self.is_assigned_to_gateway() {
            let other =
                self.paths().find(|path| !self.uses_gateway(path) && !self.observed.path_is_down(path));
            return other.map_or(Ok(()), |other| {
                Err(format!("route {id} is still on it and could go to {}", other.id))
            });
        }
        let seen = self
            .observed
            .read(self.route)
            .ok_or_else(|| format!("nobody has read route {id}"))?
            .target
            .as_ref();
        let here = self.paths().any(|path| self.uses_gateway(path) && Some(&path.target) == seen);
        require(!here, || format!("route {id} is still seen pointing at it"))
    }
}
