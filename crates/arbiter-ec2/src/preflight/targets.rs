//! Tests the targets of paths without a gateway with dry runs of the calls that a failover would make.
//!
//! No other call is needed for it, and so no other permission. AWS documents a dry run only as a test of permissions: if
//! EC2 refuses the target, it is wrong, but if EC2 accepts it, only a switchover proves that it works.

use super::dry_run::{DryRun, evaluate};
use crate::failure::is_refused_request;
use crate::mutate::explain_target;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::{Observation, ProviderError};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::{Path, Policy, Route};

/// The paths without a gateway, each with the first of its routes that exists.
pub(super) fn without_gateway<'a>(policy: &'a Policy, seen: &Observation) -> Vec<(&'a Route, &'a Path)> {
    let exists = |route: &Route| seen.routes.get(&route.id).is_some_and(|seen| seen.target.is_some());
    let paths = policy.paths.iter().filter(|path| path.gateway.is_none());
    let with_route = paths.filter_map(|path| {
        let mut routes = policy.routes.iter().filter(|route| route.paths.contains(&path.id));
        Some((routes.find(|route| exists(route))?, path))
    });
    with_route.collect()
}

impl Ec2 {
    pub(super) async fn try_targets(&self, paths: &[(&Route, &Path)]) -> Vec<Alarm> {
        let mut tried = Vec::new();
        for (route, path) in paths {
            tried.push(self.try_target(route, path));
        }
        futures::future::join_all(tried).await.into_iter().flatten().collect()
    }

    async fn try_target(&self, route: &Route, path: &Path) -> Option<Alarm> {
        let request = self.replacement(route.table(), route.destination(), &path.target).ok()?;
        match self.dry_run(Api::ReplaceRoute, request.dry_run(true).send()).await {
            DryRun::Refused(refusal) if is_refused_request(&refusal) => Some(refused(route, path, refusal)),
            other => evaluate(Api::ReplaceRoute, route.table(), &other),
        }
    }
}

fn refused(route: &Route, path: &Path, refusal: ProviderError) -> Alarm {
    let said = explain_target(&refusal.code, refusal.message, route.table());
    let detail = format!("target {} on {}: {}: {said}", path.target, route.table(), refusal.code);
    Alarm::new(Code::TargetRefused, &path.id, detail)
}
