//! Checks before anything has failed: resources that the policy names but EC2 lacks, gateways that can't forward
//! packets or could not return after a stop, missing permissions, and a connection to the API that a failover could
//! cut.
//!
//! The checks change nothing. Permissions are tested with `DryRun`. The first dry runs use the present
//! targets of the routes, so an endpoint that ignores `DryRun` changes nothing either. Other targets are tried only
//! after the endpoint has proved that it does not ignore it.

mod dry_run;
mod interfaces;
mod permissions;
mod stops;
mod targets;
mod turns;
mod volumes;

pub(crate) use dry_run::normalize_denial;
pub(crate) use turns::Turns;

use crate::provider::Ec2;
use arbiter_control::provider::{
    InstanceSeen, Observation, ProviderError, ProviderErrorKind, RouteSeen, Scope,
};
use arbiter_core::by_hand::route_command;
use arbiter_core::evidence::InstanceState;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::{Gateway, Policy, Route, Target};
use arbiter_core::route_table::{Tables, say_missing};
use dry_run::OWN_ROLE;
use futures::future::BoxFuture;
use std::sync::Mutex;

impl Ec2 {
    /// Checks everything that the policy needs from EC2. Returns no alarms if all is well.
    pub fn preflight<'a>(&'a self, policy: &'a Policy) -> BoxFuture<'a, Vec<Alarm>> {
        Box::pin(async move {
            let (mut accounts, tries) = (Vec::new(), turns::replacements_tried(policy.nodes.len()));
            for (account, part) in self.parts(policy) {
                accounts.push(async move { account.check_account(&part, tries).await });
            }
            let mut findings = futures::future::join_all(accounts).await.concat();
            findings.extend(self.endpoint.check_proxy());
            findings
        })
    }

    /// A role is assumed anew, because credentials outlive the trust for which they were given. `tries` limits the dry runs of `ReplaceRoute`.
    async fn check_account(&self, part: &Policy, tries: usize) -> Vec<Alarm> {
        let Some(assumed) = &self.assumed else { return self.check_resources(part, tries).await };
        let arn = &assumed.role.arn;
        if let Err(failure) = assumed.credentials.renew().await {
            let is_denied = failure.kind == ProviderErrorKind::Denied;
            let code = if is_denied { Code::NotPermitted } else { Code::ProviderFailing };
            let detail = format!("on {arn}: {}: {}", failure.code, failure.message);

            let alarm = Alarm::new(code, &failure.operation, detail)
                .with_remedy(failure.remedy().unwrap_or_default());
            return vec![Alarm { denied_on: is_denied.then(|| arn.clone()), ..alarm }];
        }
        let of_role = |mut finding: Alarm| {
            if finding.subject.starts_with("Describe") {
                finding.detail = format!("on {arn}: {}", finding.detail);
                finding.denied_on = (finding.code == Code::NotPermitted).then(|| arn.clone());
            }
            let remedy = finding.remedy().replace(OWN_ROLE, arn);
            finding.with_remedy(remedy)
        };
        self.check_resources(part, tries).await.into_iter().map(of_role).collect()
    }

    fn check_resources<'a>(&'a self, policy: &'a Policy, tries: usize) -> BoxFuture<'a, Vec<Alarm>> {
        Box::pin(async move {
            let (mut findings, tables) = match self.read(policy, Scope::All, &self.memory).await {
                Ok((seen, tables)) => {
                    let mut findings: Vec<_> = seen.failed.iter().map(part_failed).collect();
                    findings.extend(check(policy, &seen));
                    findings.extend(self.try_permissions(policy, &seen, tries).await);
                    let (stops, volumes) =
                        tokio::join!(self.check_stops(policy, &seen), self.check_volumes(policy));
                    findings.extend(stops.into_iter().chain(volumes));
                    findings.extend(self.check_interfaces(policy, &seen).await);
                    (findings, tables)
                }
                Err(failure) => (vec![read_failed(&failure)], Tables::new()),
            };
            // Also if the API does not answer, because this may be the reason.
            findings.extend(self.endpoint.check_api_path(policy, &tables).await);
            findings
        })
    }

    /// Describes a resource of this gateway that EC2 lacks. Returns `None` if nothing is missing or EC2 can't be asked.
    pub fn lacks<'a>(&'a self, gateway: &'a Gateway) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move {
            let policy = Policy { gateways: vec![gateway.clone()], ..Policy::default() };
            let (seen, _) = self
                .account(gateway.role.as_ref())
                .read(&policy, Scope::All, &Mutex::default())
                .await
                .ok()?;
            let mut findings: Vec<_> = seen.problems.iter().map(missing).collect();
            if let Some(instance) = seen.instances.get(&gateway.id) {
                is_missing(gateway, instance, &mut findings);
            }
            findings.into_iter().next().map(|finding| finding.detail)
        })
    }
}

/// The problems that one read shows.
fn check(policy: &Policy, seen: &Observation) -> Vec<Alarm> {
    let mut findings: Vec<_> = seen.problems.iter().map(missing).collect();
    for route in &policy.routes {
        if let Some(seen) = seen.routes.get(&route.id) {
            check_route(policy, route, seen, &mut findings);
        }
    }
    for gateway in &policy.gateways {
        let names = |problem: &ProviderError| problem.message.split(' ').any(|it| it == gateway.interface);
        let Some(it) = seen.instances.get(&gateway.id) else { continue };
        // A missing interface is reported already.
        if !is_missing(gateway, it, &mut findings) && !seen.problems.iter().any(names) {
            check_gateway(policy, gateway, it, &mut findings);
        }
    }
    for witness in policy.restartable_witnesses.iter().filter(|_| policy.remediation.enabled) {
        let Some(instance) = seen.instances.get(&witness.id) else { continue };
        if !is_missing(witness, instance, &mut findings) {
            check_remediation(witness, instance, &mut findings);
        }
    }
    findings
}

/// The finding for a read of which nothing was answered.
fn read_failed(failure: &ProviderError) -> Alarm {
    finding(failure, failure.kind.code())
}

/// The finding for a part of a read.
fn part_failed(failure: &ProviderError) -> Alarm {
    finding(failure, failure.kind.code_of_part())
}

fn finding(failure: &ProviderError, code: Code) -> Alarm {
    let detail = dry_run::normalize_denial(&failure.to_string());
    let allow = format!("allow ec2:{} to {OWN_ROLE}", failure.operation);
    let remedy = match failure.kind {
        _ if matches!(code, Code::ProviderFailing | Code::NamesSlow) => {
            return Alarm::new(code, &failure.operation, detail);
        }
        ProviderErrorKind::Denied => allow.as_str(),
        ProviderErrorKind::Unreachable => {
            "check the connection to the EC2 API (endpoint, DNS, proxy, security groups); it must not use the routes that are moved"
        }
        ProviderErrorKind::Throttled => "wait, and find out what else in this account calls EC2 so often",
        ProviderErrorKind::NoCredentials => "give the instance an IAM role, or set AWS_PROFILE",
        kind @ ProviderErrorKind::WrongClock => kind.remedy().unwrap_or_default(),
        ProviderErrorKind::Rejected | ProviderErrorKind::Failing | ProviderErrorKind::SlowNames => {
            "read the message of EC2, and check that the ids belong to this region"
        }
    };
    let code = if failure.kind == ProviderErrorKind::Denied { Code::NotPermitted } else { code };
    Alarm::new(code, &failure.operation, detail).with_remedy(remedy)
}

fn missing(problem: &ProviderError) -> Alarm {
    let remedy = "correct the id in the policy, or the region of this node";
    Alarm::new(Code::ProviderLacks, &problem.operation, problem.to_string()).with_remedy(remedy)
}

fn check_route(policy: &Policy, route: &Route, seen: &RouteSeen, findings: &mut Vec<Alarm>) {
    let Some(target) = &seen.target else {
        let detail = say_missing(route, seen.carried_by.as_deref(), seen.shadowed_by.as_deref());
        let first = route.paths.first().and_then(|id| policy.path(id));
        let target = first.map_or_else(|| Target::Interface("TARGET".to_owned()), |path| path.target.clone());
        let path = first.map_or("a path", |path| path.id.as_str());
        let command = route_command("create-route", route, &target);
        let remedy = format!("create it only when the cluster acts and {path} is Up: {command}");
        findings.push(Alarm::new(Code::RouteMissing, &route.id, detail).with_remedy(remedy));
        return;
    };
    if policy.path_by_target(route, target).is_none() && *target != Target::nowhere() {
        let detail = format!("it points at {target}, which is not one of its paths");
        let remedy = "add a path with that target, or find out who changed the route: it is treated as drift";
        findings.push(Alarm::new(Code::Drift, &route.id, detail).with_remedy(remedy));
    }
    if let Some(shadow) = &seen.shadowed_by {
        let remedy = format!(
            "remove it from {}, or stop the route propagation there. If it is meant, add it to the policy",
            route.table()
        );
        findings.push(Alarm::new(Code::Shadowed, &route.id, shadow).with_remedy(remedy));
    }
}

fn is_missing(gateway: &Gateway, seen: &InstanceSeen, findings: &mut Vec<Alarm>) -> bool {
    if !seen.state.has_ended() {
        return false;
    }
    let alarm = Alarm::new(Code::InstanceTerminated, &gateway.id, seen.state.say(&gateway.instance));
    findings.push(match seen.state {
        // An id that EC2 does not know may be a typing error.
        InstanceState::Absent => {
            let remedy = format!("correct the id, or {}", alarm.remedy());
            Alarm { code: Code::ProviderLacks, denied_on: None, ..alarm }.with_remedy(remedy)
        }
        _ => alarm,
    });
    true
}

fn check_interface(gateway: &Gateway, seen: &InstanceSeen) -> Vec<Alarm> {
    let (interface, mut findings) = (&gateway.interface, Vec::new());
    if !seen.interface_attached {
        let alarm = Alarm::interface_detached(gateway);
        let remedy = format!("attach it to {}, or name the right interface in the policy", gateway.instance);
        findings.push(if gateway.has_instance() { alarm.with_remedy(remedy) } else { alarm });
    }
    if seen.source_dest_check {
        let remedy = format!(
            "aws ec2 modify-network-interface-attribute --network-interface-id {interface} --no-source-dest-check"
        );
        findings.push(Alarm::new(Code::SourceDestCheck, &gateway.id, interface).with_remedy(remedy));
    }
    findings
}

fn check_gateway(policy: &Policy, gateway: &Gateway, seen: &InstanceSeen, findings: &mut Vec<Alarm>) {
    let instance = &gateway.instance;
    findings.extend(check_interface(gateway, seen));
    findings.extend(check_replacement(gateway, seen));
    if seen.impaired {
        findings.push(Alarm::new(Code::InstanceImpaired, &gateway.id, instance.to_string()));
    }
    if policy.remediation.enabled && gateway.remediate {
        check_remediation(gateway, seen, findings);
    }
}

/// EC2 may end such an instance at any time, also if the cluster never stops it.
fn check_replacement(gateway: &Gateway, seen: &InstanceSeen) -> Option<Alarm> {
    let of_group =
        seen.auto_scaling_group.as_ref().map(|group| format!("in the Auto Scaling group `{group}`"));
    let kind = of_group.or_else(|| seen.is_spot.then(|| "a Spot Instance".to_owned()))?;
    let detail =
        format!("{} is deleted with instance {}, which is {kind}", gateway.interface, gateway.instance);
    seen.interface_is_temporary.then(|| Alarm::new(Code::NotReplaceable, &gateway.id, detail))
}

/// Problems that make a restart of the gateway impossible. Route Arbiter then refuses it, and only an operator can help.
fn check_remediation(gateway: &Gateway, seen: &InstanceSeen, findings: &mut Vec<Alarm>) {
    if let Some(why) = &seen.unstoppable {
        let detail = format!("instance {}: {why}", gateway.instance);
        findings.push(Alarm::new(Code::NotStoppable, &gateway.id, detail));
    }
    if !seen.keeps_address {
        let detail = if gateway.interface.is_empty() {
            format!("instance {}: after a stop its address would change", gateway.instance)
        } else {
            format!(
                "instance {}, interface {}: after a stop its address would change, and the tunnel could not come back",
                gateway.instance, gateway.interface
            )
        };
        findings.push(Alarm::new(Code::NoElasticIp, &gateway.id, detail));
    }
    if let Some(group) = &seen.auto_scaling_group {
        let detail = format!("`{group}` would terminate instance {} when it is stopped", gateway.instance);
        findings.push(Alarm::new(Code::AutoScalingMember, &gateway.id, detail));
    }
}

#[cfg(test)]
mod tests;
