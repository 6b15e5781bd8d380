//! What a failed call means: for a read, the kind of error; for a mutation, whether it may have taken effect.

use crate::clock;
use crate::rate_limit::Api;
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::{NotSentCause, Outcome, is_denial, is_throttling};
use arbiter_https::error_chain;
use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_ec2::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use std::error::Error;

/// Codes with a 5xx status that still prove that nothing was done: throttling and missing capacity.
fn is_server_side_refusal(code: &str) -> bool {
    is_throttling(code) || (code.starts_with("Insufficient") && code.ends_with("Capacity"))
}

/// Codes for an internal error of EC2, whatever the HTTP status. The mutation may have taken effect, or may still do so.
fn is_ambiguous(code: &str) -> bool {
    matches!(
        code,
        "InternalError" | "InternalFailure" | "ServiceUnavailable" | "Unavailable" | "RequestTimeout"
    )
}

/// Converts the error of a read.
pub(crate) fn read_error<E>(api: Api, err: &SdkError<E, HttpResponse>) -> ProviderError
where
    E: ProvideErrorMetadata + Error + 'static,
{
    let (kind, code, message) = match err {
        SdkError::ServiceError(context) => {
            let status = context.raw().status().as_u16();
            let message = context.err().message().unwrap_or("no message").to_owned();
            match context.err().code() {
                Some(code) => match clock::explain(code, &message, context.raw()) {
                    Some(why) => (ProviderErrorKind::WrongClock, code.to_owned(), why),
                    None => (kind_of(status, code), code.to_owned(), message),
                },
                None => not_from_ec2(status, "it has no error code"),
            }
        }
        SdkError::ResponseError(context) => not_from_ec2(context.raw().status().as_u16(), &error_chain(err)),
        SdkError::TimeoutError(_) => {
            (ProviderErrorKind::Unreachable, "Timeout".to_owned(), "no answer in time".to_owned())
        }
        _ if is_missing_credentials(err) => {
            (ProviderErrorKind::NoCredentials, "NoCredentials".to_owned(), with_login(error_chain(err)))
        }
        _ => {
            let code = if never_connected(err) { "ConnectFailed" } else { "ConnectionLost" };
            (ProviderErrorKind::Unreachable, code.to_owned(), error_chain(err))
        }
    };
    ProviderError { kind, operation: api.name().to_owned(), code, message }
}

/// Something between this host and EC2 has answered, such as a proxy or a load balancer. So EC2 was not reached.
fn not_from_ec2(status: u16, why: &str) -> (ProviderErrorKind, String, String) {
    (ProviderErrorKind::Unreachable, format!("Http{status}"), format!("the answer is not from EC2: {why}"))
}

fn kind_of(status: u16, code: &str) -> ProviderErrorKind {
    if is_throttling(code) {
        ProviderErrorKind::Throttled
    } else if is_denial(code) {
        ProviderErrorKind::Denied
    } else if is_ambiguous(code) || status >= 500 {
        ProviderErrorKind::Failing
    } else {
        ProviderErrorKind::Rejected
    }
}

/// Whether EC2 refused what the request asks for, and not the caller or the rate, or because of a fault of its own.
pub(crate) fn is_refused_request(failure: &ProviderError) -> bool {
    failure.kind == ProviderErrorKind::Rejected
}

/// The outcome of a failed mutation. `was_sent`: whether its request was handed to the HTTP client.
///
/// It is `Failed` only if EC2 itself has refused the call, and `NotSent` only if certainly nothing was sent. In all
/// other cases the call may have taken effect.
pub(crate) fn mutation_outcome<E>(err: &SdkError<E, HttpResponse>, was_sent: bool) -> Outcome
where
    E: ProvideErrorMetadata + Error + 'static,
{
    match err {
        SdkError::ServiceError(context) => {
            let status = context.raw().status().as_u16();
            let code = context.err().code();
            let message = context.err().message().unwrap_or("no message").to_owned();
            match code {
                Some(code) if is_refusal(status, code) => match clock::explain(code, &message, context.raw())
                {
                    // With this code all nodes know that EC2 has refused the caller, and not the target of the route.
                    Some(message) => Outcome::Failed { code: clock::REQUEST_EXPIRED.to_owned(), message },
                    None => Outcome::Failed { code: code.to_owned(), message },
                },
                Some(code) => Outcome::NoAnswer {
                    message: format!(
                        "EC2 failed ({code}, HTTP {status}): {message}; the call may have taken effect"
                    ),
                },
                None => {
                    Outcome::NoAnswer { message: format!("HTTP {status} without an error code from EC2") }
                }
            }
        }
        SdkError::ConstructionFailure(_) => not_sent(err),
        _ if !was_sent || never_connected(err) => not_sent(err),
        SdkError::TimeoutError(_) => Outcome::NoAnswer { message: "no answer in time".to_owned() },
        SdkError::ResponseError(context) => {
            let status = context.raw().status().as_u16();
            Outcome::NoAnswer { message: format!("unreadable answer (HTTP {status}): {}", error_chain(err)) }
        }
        _ => Outcome::NoAnswer { message: format!("the answer was lost: {}", error_chain(err)) },
    }
}

fn is_refusal(status: u16, code: &str) -> bool {
    is_server_side_refusal(code) || (status < 500 && !is_ambiguous(code))
}

fn not_sent<E: Error + 'static>(err: &SdkError<E, HttpResponse>) -> Outcome {
    Outcome::not_sent(NotSentCause::Provider, error_chain(err))
}

/// Whether the connection was never established (refused, no route, no name, no TLS). Then no byte of the request was sent.
fn never_connected<E: Error + 'static>(err: &SdkError<E, HttpResponse>) -> bool {
    match err {
        SdkError::DispatchFailure(failure) => failure
            .as_connector_error()
            .and_then(|err| find::<hyper_util::client::legacy::Error>(err))
            .is_some_and(hyper_util::client::legacy::Error::is_connect),
        _ => false,
    }
}

/// Adds what to do for a person who logs in to AWS. The SDK's own errors do not say it.
fn with_login(message: String) -> String {
    if message.contains("SSO token") || message.contains("/sso/cache/") {
        return format!("{message}; your login at IAM Identity Center has ended: run `aws sso login`");
    }
    // It gives the reason for a profile only once, and the first read has taken it.
    if message.contains("initialization error already taken") {
        return "the AWS profile can't be used, for example because it uses `aws login`. Take its credentials from the AWS CLI: \
                `eval \"$(aws configure export-credentials --format env)\"`, and run this again without AWS_PROFILE"
            .to_owned();
    }
    message
}

fn is_missing_credentials<E: Error + 'static>(err: &SdkError<E, HttpResponse>) -> bool {
    find::<CredentialsError>(err).is_some()
}

fn find<'a, T: Error + 'static>(err: &'a (dyn Error + 'static)) -> Option<&'a T> {
    std::iter::successors(Some(err), |&err| err.source()).find_map(|err| err.downcast_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_by_ec2_is_a_failure() {
        let cases = [
            (400, "InvalidRouteTableID.NotFound", true),
            (400, "IncorrectInstanceState", true),
            (403, "UnauthorizedOperation", true),
            (412, "DryRunOperation", true),
            (503, "RequestLimitExceeded", true),
            (500, "InsufficientInstanceCapacity", true),
            (500, "InternalError", false),
            (400, "InternalError", false),
            (503, "Unavailable", false),
            (503, "ServiceUnavailable", false),
            (500, "SomethingNew", false),
        ];
        for (status, code, refused) in cases {
            assert_eq!(is_refusal(status, code), refused, "{status} {code}");
        }
    }

    #[test]
    fn a_person_without_a_login_is_told_how_to_log_in() {
        let ended = with_login("an access token: failed to load the cached SSO token".to_owned());
        assert!(ended.ends_with("run `aws sso login`"), "{ended}");
        let profile = "profile file credentials provider initialization error already taken";
        assert!(with_login(profile.to_owned()).contains("aws configure export-credentials"));
        assert_eq!(with_login("no role".to_owned()), "no role");
    }

    #[test]
    fn the_error_code_determines_the_kind_of_a_read_error() {
        assert_eq!(kind_of(503, "RequestLimitExceeded"), ProviderErrorKind::Throttled);
        assert_eq!(kind_of(403, "UnauthorizedOperation"), ProviderErrorKind::Denied);
        for (status, code) in [
            (500, "InternalError"),
            (400, "InternalFailure"),
            (503, "Unavailable"),
            (503, "ServiceUnavailable"),
            (500, "SomethingNew"),
        ] {
            assert_eq!(kind_of(status, code), ProviderErrorKind::Failing, "{code}");
        }
        assert_eq!(kind_of(400, "InvalidRouteTableID.NotFound"), ProviderErrorKind::Rejected);
    }
}
