//! The credentials of a role in another account.
//!
//! The SDK's own cache renews credentials when they are about to end, and the call waits for that. Here they are renewed long before, beside
//! the calls, and the old ones are used until then. So a failover does not need STS.

use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::is_denial;
use arbiter_core::policy::Role;
use arbiter_https::error_chain;
use aws_config::SdkConfig;
use aws_config::sts::AssumeRoleProvider;
use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{ProvideCredentials, future};
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The longest session that STS gives to a caller that has a role itself.
const SESSION: Duration = Duration::from_secs(3_600);
/// So STS may fail for 55 minutes, and a session that somebody has revoked is replaced within five.
const RENEWED_AFTER: Duration = Duration::from_secs(300);
/// The least time between two requests to STS. Every read and call in this time gets the same answer.
const ASKED_EVERY: Duration = Duration::from_secs(1);
/// The name of the sessions in CloudTrail.
const SESSION_NAME: &str = "route-arbiter";

type Request = Shared<BoxFuture<'static, Result<Credentials, ProviderError>>>;

/// Clones share the credentials.
#[derive(Debug, Clone)]
pub(crate) struct AssumedRole {
    pub role: Role,
    /// With the node's own credentials.
    config: SdkConfig,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    session: Option<Session>,
    /// The newest request to STS, and when it began.
    request: Option<(Instant, Request)>,
    failure: Option<ProviderError>,
}

#[derive(Debug, Clone)]
struct Session {
    credentials: Credentials,
    asked: Instant,
    lasts: Duration,
}

impl AssumedRole {
    pub fn new(role: Role, config: SdkConfig) -> Self {
        Self { role, config, state: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for STS only if there are no credentials that are still valid.
    pub async fn credentials(&self) -> Result<Credentials, ProviderError> {
        let session = self.state().session.clone().filter(|it| it.asked.elapsed() < it.lasts);
        let Some(session) = session else { return self.renew().await };
        if session.asked.elapsed() >= RENEWED_AFTER.min(session.lasts / 2) {
            drop(self.renew());
        }
        Ok(session.credentials)
    }

    /// Why the newest request to STS has failed. Earlier credentials may still be valid.
    pub fn failure(&self) -> Option<ProviderError> {
        self.state().failure.clone()
    }

    /// Asks STS, unless that has just been done. The request goes on if nobody waits for it.
    pub fn renew(&self) -> Request {
        let mut state = self.state();
        if let Some((began, request)) = &state.request
            && (request.peek().is_none() || began.elapsed() < ASKED_EVERY)
        {
            return request.clone();
        }
        let request = self.clone().assume().boxed().shared();
        state.request = Some((Instant::now(), request.clone()));
        tokio::spawn(request.clone());
        request
    }

    /// The configuration limits its time like that of a read.
    async fn assume(self) -> Result<Credentials, ProviderError> {
        let mut sts = AssumeRoleProvider::builder(&self.role.arn)
            .configure(&self.config)
            .session_name(SESSION_NAME)
            .session_length(SESSION);
        if let Some(id) = &self.role.external_id {
            sts = sts.external_id(id);
        }
        let asked = Instant::now();
        let answer = sts.build().await.provide_credentials().await.map_err(|error| refusal(&error));
        let now = self.config.time_source().unwrap_or_default().now();
        let mut state = self.state();
        state.failure = answer.as_ref().err().cloned();
        let credentials = answer?;
        let lasts = credentials.expiry().map_or(SESSION, |end| end.duration_since(now).unwrap_or_default());
        state.session = Some(Session { credentials: credentials.clone(), asked, lasts });
        Ok(credentials)
    }
}

/// The message of a denial names the caller and the request. It is left out, so that the same problem on all nodes is one finding.
fn refusal(error: &CredentialsError) -> ProviderError {
    let said = error_chain(error);
    let (kind, code, message) =
        match said.split(|c: char| !c.is_ascii_alphabetic()).find(|word| is_denial(word)) {
            Some(code) => {
                (ProviderErrorKind::Denied, code, "STS does not let this node assume the role".to_owned())
            }
            None => {
                (ProviderErrorKind::Unreachable, "NoCredentials", format!("STS gives no credentials: {said}"))
            }
        };
    ProviderError { kind, operation: Role::ASSUME.to_owned(), code: code.to_owned(), message }
}

impl ProvideCredentials for AssumedRole {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(async {
            self.credentials().await.map_err(CredentialsError::provider_error)
        })
    }
}
