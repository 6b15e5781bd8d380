//! Tests this node's permissions with dry runs.

use super::stops::restartable;
use super::targets::without_gateway;
use super::turns::{Tags, Turns, not_tried};
use crate::iam::TAG;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::Observation;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::InstanceId;
use arbiter_core::policy::{AddressId, Policy};
use aws_sdk_ec2::types::RouteTable;
use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

impl Ec2 {
    /// Makes at most `tries` dry runs of `ReplaceRoute`. Half of them at least are for tables, because those must come before the targets.
    pub(super) async fn try_permissions(
        &self,
        policy: &Policy,
        seen: &Observation,
        tries: usize,
    ) -> Vec<Alarm> {
        let mut paths = without_gateway(policy, seen);
        let paths_left = paths.split_off(paths.len().min(tries / 2));
        let instances = restartable(policy, seen).into_iter().map(|it| it.instance.0.clone()).collect();
        // All at once, because an operator may be waiting.
        let ((replacements, tables_left), others) = tokio::join!(
            self.try_tables(policy, seen, tries - paths.len()),
            self.try_stop_and_start(instances)
        );
        // EC2 has just refused to carry out a dry run. So the next ones change no route either.
        let is_safe = replacements.iter().any(Option::is_none);
        let mut findings: Vec<_> = replacements.into_iter().flatten().chain(others).collect();
        let targets = if is_safe { self.try_targets(&paths).await } else { Vec::new() };
        for finding in targets.into_iter().chain(self.try_addresses(policy, seen).await) {
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
        findings.extend(tables_left);
        findings.extend(not_tried("paths", paths_left.iter().map(|(_, path)| path.id.as_str()).collect()));
        findings
    }

    /// Tries one route in each of at most `most` tables, with its present target. Returns the results, and a finding for the other tables.
    async fn try_tables(
        &self,
        policy: &Policy,
        seen: &Observation,
        most: usize,
    ) -> (Vec<Option<Alarm>>, Option<Alarm>) {
        let mut requests = BTreeMap::new();
        for route in policy.vpc_routes() {
            let target = seen.routes.get(&route.id).and_then(|seen| seen.target.as_ref());
            if let Some(request) =
                target.and_then(|it| self.replacement(route.table(), route.destination(), it).ok())
            {
                requests.entry(route.table()).or_insert(request);
            }
        }
        let turn = self.begin_turn(requests.keys().copied().collect(), most).await;
        let mut tried = Vec::new();
        for (table, request) in turn.tried.iter().filter_map(|table| requests.remove_entry(table)) {
            tried.push(self.try_dry_run(Api::ReplaceRoute, table, request.dry_run(true).send()));
        }
        let mut results = futures::future::join_all(tried).await;
        self.end_turn(&turn, &results);

        // A table that refuses the move has its finding, and an endpoint that ignores `DryRun` must write no tag.
        let movable = turn.tried.iter().zip(&results).filter(|(_, finding)| finding.is_none());
        let claims = movable.map(|(table, _)| self.try_claim(table, seen));
        results.extend(
            futures::future::join_all(claims).await.into_iter().filter(Option::is_some).collect::<Vec<_>>(),
        );
        (results, not_tried("tables", turn.left))
    }

    async fn try_claim(&self, table: &str, seen: &Observation) -> Option<Alarm> {
        let request = self.owner_tag_request(table, seen.owner_tags.get(table)?).dry_run(true);
        self.try_dry_run(Api::CreateTags, table, request.send()).await
    }

    /// Tries each Elastic IP where it is, and then on the other interface: IAM decides for each. `AssignPrivateIpAddresses` has no dry run.
    async fn try_addresses(&self, policy: &Policy, seen: &Observation) -> Vec<Alarm> {
        let mut tried = Vec::new();
        for (route, _) in policy.addresses() {
            tried.push(async move {
                let AddressId::Elastic(id) = route.address_id()? else { return None };
                let present = policy.path_by_target(route, seen.routes.get(&route.id)?.target.as_ref()?)?;
                let other = policy.path(route.paths.iter().find(|path| **path != present.id)?)?;
                for path in [present, other] {
                    let request =
                        self.association(&id, &path.target, route.arrives_at(&path.id)).dry_run(true);
                    let subject = format!("{id}, {}", path.target);
                    if let Some(finding) =
                        self.try_dry_run(Api::AssociateAddress, &subject, request.send()).await
                    {
                        return Some(finding);
                    }
                }
                None
            });
        }
        futures::future::join_all(tried).await.into_iter().flatten().collect()
    }

    /// Checks whether EC2 refuses the stop or the start of an instance, because of the caller or of the instance. Other
    /// problems of a dry run (no token, no answer, throttling) say nothing about that.
    pub(crate) async fn try_restart(&self, instance: &InstanceId) -> Result<(), String> {
        let seen = self.memory.lock().unwrap_or_else(PoisonError::into_inner).seen(instance);
        let (found, read) = tokio::join!(
            self.try_stop_and_start(vec![instance.0.clone()]),
            self.check_stop(instance.as_str(), instance, seen.as_ref())
        );
        for Alarm { code, detail, .. } in read {
            if code == Code::NotStoppable {
                return Err(detail);
            }
            tracing::info!(detail, "{}", code.title());
        }
        let refusals = [Code::NotPermitted, Code::ProviderDenied, Code::NotStoppable];
        let refused = found.iter().filter(|finding| refusals.contains(&finding.code));
        let refused: Vec<_> =
            refused.map(|finding| format!("{} {}", finding.subject, finding.detail)).collect();
        if refused.is_empty() { Ok(()) } else { Err(refused.join("; ")) }
    }

    /// All instances in one call each, because `StartInstances` has only five tokens and every node tests.
    async fn try_stop_and_start(&self, instances: Vec<String>) -> Vec<Alarm> {
        if instances.is_empty() {
            return Vec::new();
        }
        let subject = instances.join(", ");
        let stop = self.client.stop_instances().set_instance_ids(Some(instances.clone())).dry_run(true);
        let start = self.client.start_instances().set_instance_ids(Some(instances)).dry_run(true);
        let (stop, start) = tokio::join!(
            self.try_dry_run(Api::StopInstances, &subject, stop.send()),
            self.try_dry_run(Api::StartInstances, &subject, start.send()),
        );
        stop.into_iter().chain(start).collect()
    }
}

/// The tables of one preflight check.
struct Turn<'a> {
    tried: Vec<&'a str>,
    left: Vec<&'a str>,
    tags: Tags,
}

impl Ec2 {
    fn turns(&self) -> MutexGuard<'_, Turns> {
        // It decides only the order, so a panic elsewhere can't leave it in a harmful state.
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Chooses at most `most` of these tables.
    async fn begin_turn<'a>(&self, mut tried: Vec<&'a str>, most: usize) -> Turn<'a> {
        let mut tags = Tags::new();
        if tried.len() > most {
            // Tags that can't be read only change the order. The preflight check has read the same tables, and reports a failure.
            let read = self.route_tables(&tried.iter().map(|id| (*id).to_owned()).collect()).await;
            tags = read.items.iter().filter_map(tag_of).collect();
        }
        self.turns().order(&mut tried, &tags);
        let left = tried.split_off(most.min(tried.len()));
        Turn { tried, left, tags }
    }

    /// Takes the finding for each table that was tried.
    fn end_turn(&self, turn: &Turn<'_>, findings: &[Option<Alarm>]) {
        let results = turn.tried.iter().copied().zip(findings.iter().map(Option::is_none));
        self.turns().note(results, &turn.tags);
    }
}

fn tag_of(table: &RouteTable) -> Option<(String, String)> {
    let value = table.tags().iter().find(|tag| tag.key() == Some(TAG))?.value()?;
    Some((table.route_table_id()?.to_owned(), value.to_owned()))
}
