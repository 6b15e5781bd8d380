//! Mutations: each is one request, sent once, with a timeout and an outcome that claims no more than is known.

use crate::connect::timeouts;
use crate::failure::mutation_outcome;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use crate::tagging::{SentFlag, TagCall};
use arbiter_control::provider::{Call, Mutation, ProviderError, ProviderErrorKind};
use arbiter_core::command::{NotSent, NotSentCause, Outcome};
use arbiter_core::destination::Destination;
use arbiter_core::policy::{AddressId, Target};
use arbiter_core::tag::CallTag;
use aws_sdk_ec2::config::Builder as Override;
use aws_sdk_ec2::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_ec2::operation::replace_route::builders::ReplaceRouteFluentBuilder;
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use aws_smithy_types::retry::RetryConfig;
use std::error::Error;
use std::time::Duration;

const fn of_provider(reason: String) -> NotSent {
    NotSent { cause: NotSentCause::Provider, reason }
}

impl Ec2 {
    /// Sends one mutation. Neither this code nor the SDK repeats it. Both have a timeout, because the SDK's may not
    /// cover everything, for example a resolver that hangs.
    pub(crate) async fn send(&self, call: &Call, timeout_ms: u64) -> Outcome {
        let sent_flag = SentFlag::default();
        let work = self.dispatch(call, timeout_ms, &sent_flag);
        match tokio::time::timeout(Duration::from_millis(timeout_ms), work).await {
            Ok(dispatched) => dispatched.unwrap_or_else(Outcome::NotSent),
            Err(_) if sent_flag.is_set() => {
                Outcome::NoAnswer { message: format!("no answer within {timeout_ms} ms") }
            }
            Err(_) => Outcome::not_sent(
                NotSentCause::Provider,
                format!("not ready to send within {timeout_ms} ms: check the AWS credentials"),
            ),
        }
    }

    /// Sends the request. An error says why nothing was sent.
    async fn dispatch(&self, call: &Call, timeout_ms: u64, sent_flag: &SentFlag) -> Result<Outcome, NotSent> {
        if let Some(assumed) = &self.assumed
            && let Err(ProviderError { kind, code, message, .. }) = assumed.credentials.get().await
        {
            let message = format!("{}: {message}", assumed.role.arn);
            // A denial lets a node lead that the other account trusts.
            return if kind == ProviderErrorKind::Denied {
                Ok(Outcome::Failed { code, message })
            } else {
                Err(of_provider(message))
            };
        }
        match &call.mutation {
            Mutation::SetRoute { table, destination, target, .. } => {
                let api = Api::ReplaceRoute;
                // The call is checked completely before it uses up a token.
                let request = self.replacement(table, destination, target).map_err(of_provider)?;
                let (tag, change) = self.admit(api, call, timeout_ms, sent_flag)?;
                let sent = request.customize().interceptor(tag).config_override(change).send().await;
                Ok(explain_refused_route(self.outcome(api, sent, sent_flag), table, destination))
            }
            Mutation::SetAddress { address: AddressId::Elastic(id), target, arrives_at } => {
                let api = Api::AssociateAddress;
                let (tag, change) = self.admit(api, call, timeout_ms, sent_flag)?;
                let request = self.association(id, target, *arrives_at);
                let sent = request.customize().interceptor(tag).config_override(change).send().await;
                Ok(self.outcome(api, sent, sent_flag))
            }
            Mutation::SetAddress { address: AddressId::Private(address), target, .. } => {
                let api = Api::AssignPrivateIpAddresses;
                let (tag, change) = self.admit(api, call, timeout_ms, sent_flag)?;
                let request =
                    self.client.assign_private_ip_addresses().network_interface_id(target.to_string());
                let request = request.private_ip_addresses(address.to_string()).allow_reassignment(true);
                let sent = request.customize().interceptor(tag).config_override(change).send().await;
                Ok(self.outcome(api, sent, sent_flag))
            }
            Mutation::Stop { instance, force, skip_os_shutdown } => {
                let api = Api::StopInstances;
                let (tag, change) = self.admit(api, call, timeout_ms, sent_flag)?;
                let request = self.client.stop_instances().instance_ids(instance.as_str()).force(*force);
                // `Force` alone first waits for the operating system as well.
                let request = request.set_skip_os_shutdown(skip_os_shutdown.then_some(true));
                let sent = request.customize().interceptor(tag).config_override(change).send().await;
                Ok(self.outcome(api, sent, sent_flag))
            }
            Mutation::Start { instance } => {
                let api = Api::StartInstances;
                let (tag, change) = self.admit(api, call, timeout_ms, sent_flag)?;
                let request = self.client.start_instances().instance_ids(instance.as_str());
                let sent = request.customize().interceptor(tag).config_override(change).send().await;
                Ok(self.outcome(api, sent, sent_flag))
            }
        }
    }

    /// Takes a token for the call. Returns its tag and its settings, or says why it can't be sent now.
    fn admit(
        &self,
        api: Api,
        call: &Call,
        timeout_ms: u64,
        sent_flag: &SentFlag,
    ) -> Result<(TagCall, Override), NotSent> {
        self.take(api).map_err(|limited| NotSent {
            cause: NotSentCause::RateLimited,
            reason: format!("the EC2 rate limit allows the next {api} in {} ms", limited.wait_ms),
        })?;
        let tag = CallTag { cluster: call.cluster.clone(), intent: call.intent };
        Ok((TagCall::new(api, &tag, sent_flag.clone()), self.without_retries(timeout_ms)))
    }

    /// Builds the `ReplaceRoute` request for a route and a target, without sending it.
    pub(crate) fn replacement(
        &self,
        table: &str,
        destination: &str,
        target: &Target,
    ) -> Result<ReplaceRouteFluentBuilder, String> {
        let request = self.client.replace_route().route_table_id(table);
        let request = match Destination::parse(destination).map_err(|err| err.to_string())? {
            Destination::PrefixList(id) => request.destination_prefix_list_id(id),
            Destination::Network(_) if destination.contains(':') => {
                request.destination_ipv6_cidr_block(destination)
            }
            Destination::Network(_) => request.destination_cidr_block(destination),
        };
        match target {
            Target::Interface(id) => Ok(request.network_interface_id(id)),
            Target::Gateway(id) => Ok(request.gateway_id(id)),
            Target::TransitGateway(id) => Ok(request.transit_gateway_id(id)),
            Target::Other(id) if id.starts_with("nat-") => Ok(request.nat_gateway_id(id)),
            Target::Other(id) if id.starts_with("pcx-") => Ok(request.vpc_peering_connection_id(id)),
            Target::Other(id) if id.starts_with("vpce-") => Ok(request.vpc_endpoint_id(id)),
            other @ (Target::NextHop { .. } | Target::Other(_)) => {
                Err(format!("routes can't be moved to the target `{other}`"))
            }
        }
    }

    /// Sets no retries and a timeout for each mutation, whatever the client's defaults are. The read timeout also
    /// limits how long the kernel tries to deliver the request.
    fn without_retries(&self, timeout_ms: u64) -> Override {
        let timeouts = timeouts(&self.settings, timeout_ms).into_builder();
        let timeouts = timeouts.read_timeout(Duration::from_millis(timeout_ms)).build();
        Override::new().retry_config(RetryConfig::disabled()).timeout_config(timeouts)
    }

    fn outcome<T, E>(
        &self,
        api: Api,
        sent: Result<T, SdkError<E, HttpResponse>>,
        sent_flag: &SentFlag,
    ) -> Outcome
    where
        E: ProvideErrorMetadata + Error + 'static,
    {
        let outcome = match sent {
            Ok(_) => Outcome::Done,
            Err(err) => mutation_outcome(&err, sent_flag.is_set()),
        };
        match &outcome {
            failed if failed.is_throttled() => self.throttled(api),
            Outcome::Done | Outcome::Failed { .. } => self.accepted(api),
            Outcome::NoAnswer { .. } | Outcome::NotSent { .. } => {}
        }
        outcome
    }
}

/// Explains those refusals of a `ReplaceRoute` that don't say what to do.
fn explain_refused_route(outcome: Outcome, table: &str, destination: &str) -> Outcome {
    match outcome {
        Outcome::Failed { code, message } if says_missing_route(&code, &message) => {
            let message = format!(
                "route {destination} is missing in {table}: ReplaceRoute changes only a route that exists; create it once (aws ec2 create-route --route-table-id {table} ...), or drop it from the policy. EC2 said: {message}"
            );
            Outcome::Failed { code, message }
        }
        Outcome::Failed { code, message } => {
            let message = explain_target(&code, message, table);
            Outcome::Failed { code, message }
        }
        other => other,
    }
}

/// EC2 says that a transit gateway does not exist, also if it is only not attached to the VPC.
pub(crate) fn explain_target(code: &str, message: String, table: &str) -> String {
    match code {
        "InvalidTransitGatewayID.NotFound" => format!(
            "the transit gateway does not exist, or is not attached to the VPC of {table}. EC2 said: {message}"
        ),
        _ => message,
    }
}

/// EC2 uses one of two codes for a missing route, one of them also for many other errors.
fn says_missing_route(code: &str, message: &str) -> bool {
    let words = message.to_ascii_lowercase();
    code == "InvalidRoute.NotFound"
        || (code == "InvalidParameterValue" && (words.contains("no route") || words.contains("createroute")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(code: &str, message: &str) -> Outcome {
        Outcome::Failed { code: code.to_owned(), message: message.to_owned() }
    }

    #[test]
    fn both_error_codes_of_a_missing_route_are_explained() {
        let words =
            "There is no route defined for '10.10.0.0/16' in the route table. Use CreateRoute instead.";
        for code in ["InvalidParameterValue", "InvalidRoute.NotFound"] {
            let Outcome::Failed { code: kept, message } =
                explain_refused_route(failed(code, words), "rtb-1", "10.10.0.0/16")
            else {
                panic!("still failed")
            };
            assert_eq!(kept, code);
            assert!(message.starts_with("route 10.10.0.0/16 is missing in rtb-1"), "{message}");
        }
        let other = failed("InvalidParameterValue", "interface eni-1 is not usable");
        assert_eq!(explain_refused_route(other.clone(), "rtb-1", "10.10.0.0/16"), other);
    }

    #[test]
    fn a_transit_gateway_that_ec2_does_not_find_may_only_be_unattached() {
        let words = "The transitGateway ID 'tgw-1' does not exist";
        let refused = failed("InvalidTransitGatewayID.NotFound", words);
        let Outcome::Failed { message, .. } = explain_refused_route(refused, "rtb-1", "10.10.0.0/16") else {
            panic!("still failed")
        };
        assert!(
            message.contains("not attached to the VPC of rtb-1") && message.ends_with(words),
            "{message}"
        );
    }
}
