//! One dry run, and what its answer shows.

use crate::failure::read_error;
use crate::provider::Ec2;
use crate::rate_limit::{Api, RateLimited};
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::health::{Alarm, Code};
use aws_sdk_ec2::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use std::error::Error;

/// How remedies name the role that lacks a permission.
pub(super) const OWN_ROLE: &str = "the node's role";

/// How a dry run ended.
pub(super) enum DryRun {
    /// The call would be carried out.
    Accepted,
    /// EC2 answered as if the call had taken effect.
    Ignored,
    Refused(ProviderError),
    /// Too few tokens are left.
    NotTried(RateLimited),
}

/// EC2's error codes for an instance that no caller can stop: it has stop protection, or belongs to a one-time Spot
/// request.
const UNSTOPPABLE: [&str; 2] = ["OperationNotPermitted", "UnsupportedOperation"];

impl Ec2 {
    pub(super) async fn try_dry_run<T, E>(
        &self,
        api: Api,
        subject: &str,
        request: impl Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    ) -> Option<Alarm>
    where
        E: ProvideErrorMetadata + Error + 'static,
    {
        evaluate(api, subject, &self.dry_run(api, request).await)
    }

    /// Sends one dry run, if enough tokens are left for a failover that begins now.
    pub(super) async fn dry_run<T, E>(
        &self,
        api: Api,
        request: impl Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    ) -> DryRun
    where
        E: ProvideErrorMetadata + Error + 'static,
    {
        if let Err(limited) = self.take_spare(api) {
            return DryRun::NotTried(limited);
        }
        match request.await {
            Ok(_) => DryRun::Ignored,
            Err(err) => match read_error(api, &err) {
                // The error with which EC2 answers a permitted dry run.
                answer if answer.code == "DryRunOperation" => DryRun::Accepted,
                failure => DryRun::Refused(failure),
            },
        }
    }
}

/// Removes from EC2's message of a denial what differs between callers and calls: the user, and the encoded text. So
/// the same problem on several nodes is one finding, and does not change.
pub(crate) fn normalize_denial(message: &str) -> String {
    let message = message.split(" Encoded authorization failure message:").next().unwrap_or_default();
    let said = message.split_once(" User: ").and_then(|(before, after)| {
        let (_, what) = after.split_once(" is not authorized to perform: ")?;
        Some(format!("{before} Not allowed: {what}"))
    });
    said.unwrap_or_else(|| message.to_owned())
}

/// What a dry run shows about a permission.
pub(super) fn evaluate(api: Api, subject: &str, tried: &DryRun) -> Option<Alarm> {
    let alarm = |code, detail: &str| Alarm::new(code, api.name(), format!("on {subject}: {detail}"));
    Some(match tried {
        DryRun::Accepted => return None,
        DryRun::Ignored => {
            alarm(Code::DryRunIgnored, "EC2 ignored DryRun, and answered as if the call had taken effect")
        }
        DryRun::NotTried(limited) => {
            let detail = format!("not tried, the EC2 rate limit allows it in {} ms", limited.wait_ms);
            alarm(Code::PermissionUnclear, &detail)
        }
        DryRun::Refused(failure) => {
            let detail = format!("{}: {}", failure.code, normalize_denial(&failure.message));
            match (failure.kind, failure.kind.remedy()) {
                // No failover needs this permission.
                (ProviderErrorKind::Denied, _) if api == Api::CreateTags => {
                    alarm(Code::Unclaimed, &detail).with_denial_on(subject)
                }
                (ProviderErrorKind::Denied, _) => {
                    let remedy = format!("allow ec2:{api} on {subject} to {OWN_ROLE}");
                    alarm(Code::NotPermitted, &detail).with_remedy(remedy).with_denial_on(subject)
                }
                (kind, Some(remedy)) => alarm(kind.code(), &detail).with_remedy(remedy),
                _ if matches!(api, Api::StopInstances | Api::StartInstances)
                    && UNSTOPPABLE.contains(&failure.code.as_str()) =>
                {
                    alarm(Code::NotStoppable, &detail)
                }
                _ => alarm(Code::PermissionUnclear, &detail),
            }
        }
    })
}
