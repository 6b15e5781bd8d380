//! Reads what makes EC2 refuse a stop: stop protection, and a one-time Spot request. A dry run need not show either.
//!
//! A role may lack the permissions for these reads. Then the stop is tried all the same, because a refused stop does no harm.

use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::{InstanceSeen, Observation, ProviderError};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::InstanceId;
use arbiter_core::policy::{Gateway, Policy};
use aws_sdk_ec2::types::{InstanceAttributeName, SpotInstanceType};
use futures::future::{BoxFuture, join_all};

/// The gateways that the policy lets the cluster restart, unless a regular read shows that EC2 can't stop them.
pub(super) fn restartable<'a>(policy: &'a Policy, seen: &Observation) -> Vec<&'a Gateway> {
    let can_stop = |it: &InstanceSeen| !it.state.has_ended() && it.unstoppable.is_none();
    let allowed =
        policy.machines().filter(|it| policy.remediation.enabled && it.remediate && it.has_instance());
    allowed.filter(|gateway| seen.instances.get(&gateway.id).is_some_and(can_stop)).collect()
}

impl Ec2 {
    pub(super) async fn check_stops(&self, policy: &Policy, seen: &Observation) -> Vec<Alarm> {
        let mut checks = Vec::new();
        for Gateway { id, instance, .. } in restartable(policy, seen) {
            checks.push(self.check_stop(id.as_str(), instance, seen.instances.get(id)));
        }
        join_all(checks).await.concat()
    }

    /// One finding for each obstacle that exists or could not be read.
    pub(super) fn check_stop<'a>(
        &'a self,
        subject: &'a str,
        instance: &'a InstanceId,
        seen: Option<&'a InstanceSeen>,
    ) -> BoxFuture<'a, Vec<Alarm>> {
        Box::pin(async move {
            let (protected, one_time) = tokio::join!(self.is_protected(instance), self.is_one_time(seen));
            let obstacles =
                [(protected, "stop protection (`disableApiStop`)"), (one_time, "a one-time Spot request")];
            let findings = obstacles.into_iter().filter_map(|(read, what)| {
                let (code, detail) = match read {
                    Ok(Some(false)) => return None,
                    Ok(Some(true)) => (Code::NotStoppable, format!("has {what}")),
                    Ok(None) => (Code::StopUnknown, format!("may have {what}: EC2 does not say")),
                    Err(it) => {
                        (Code::StopUnknown, format!("may have {what}: ec2:{}: {}", it.operation, it.code))
                    }
                };
                Some(Alarm::new(code, subject, format!("instance {instance} {detail}")))
            });
            findings.collect()
        })
    }

    async fn is_protected(&self, instance: &InstanceId) -> Result<Option<bool>, ProviderError> {
        let values = self.pages(Api::DescribeInstanceAttribute, |_| async {
            let request = self.client.describe_instance_attribute().instance_id(instance.as_str());
            let answer = request.attribute(InstanceAttributeName::DisableApiStop).send().await?;
            Ok((Vec::from_iter(answer.disable_api_stop), None))
        });
        Ok(values.await?.first().and_then(|it| it.value))
    }

    async fn is_one_time(&self, seen: Option<&InstanceSeen>) -> Result<Option<bool>, ProviderError> {
        let id = match seen {
            Some(InstanceSeen { is_spot: false, .. }) => return Ok(Some(false)),
            Some(InstanceSeen { spot_request: Some(id), .. }) => id,
            _ => return Ok(None),
        };
        let requests = self.pages(Api::DescribeSpotInstanceRequests, |_| async {
            let request = self.client.describe_spot_instance_requests().spot_instance_request_ids(id);
            Ok((request.send().await?.spot_instance_requests.unwrap_or_default(), None))
        });
        Ok(requests.await?.first().and_then(|it| it.r#type()).map(|it| *it == SpotInstanceType::OneTime))
    }
}
