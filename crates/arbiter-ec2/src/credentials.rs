//! AWS credentials that are renewed beside the calls: the node's own, and those of roles in other accounts.
//!
//! The SDK's cache keeps credentials until they are about to end, even if EC2 refuses them, and then a call waits for new ones. Here they
//! are renewed long before, and at once after a refusal. The old ones are used until then, so a failover does not need their source.

use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_https::error_chain;
use aws_config::SdkConfig;
use aws_credential_types::Credentials;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{ProvideCredentials, SharedCredentialsProvider, future};
use aws_sdk_ec2::config::IdentityCache;
use aws_smithy_runtime_api::box_error::BoxError;
use aws_smithy_runtime_api::client::interceptors::Intercept;
use aws_smithy_runtime_api::client::interceptors::context::BeforeDeserializationInterceptorContextRef;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::config_bag::ConfigBag;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The longest session that STS gives to a caller that has a role itself. Credentials without an end count as long.
pub(crate) const SESSION: Duration = Duration::from_secs(3_600);
/// So STS may fail for 55 minutes, and new credentials are used within five, also if the old ones still work.
const RENEWED_AFTER: Duration = Duration::from_secs(300);
/// The least time between two requests to the source. Every read and call in this time gets the same answer.
const ASKED_EVERY: Duration = Duration::from_secs(1);
/// A program that prints credentials may hang, and the next request waits for its end. The SDK's cache has the same limit.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The HTTP statuses with which EC2 refuses a caller.
const REFUSALS: [u16; 2] = [401, 403];

type Fetching = BoxFuture<'static, Result<Credentials, ProviderError>>;

/// Clones share the credentials.
#[derive(Clone)]
pub(crate) struct RenewedCredentials {
    fetch: Arc<dyn Fn() -> Fetching + Send + Sync>,
    /// It has the wall clock by which the SDK signs.
    config: Arc<SdkConfig>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    session: Option<Session>,
    /// The newest request to the source, and when it began.
    request: Option<(Instant, Shared<Fetching>)>,
    failure: Option<ProviderError>,
}

#[derive(Clone)]
struct Session {
    credentials: Credentials,
    asked: Instant,
    lasts: Duration,
}

impl RenewedCredentials {
    pub fn new(fetch: impl Fn() -> Fetching + Send + Sync + 'static, config: SdkConfig) -> Self {
        Self { fetch: Arc::new(fetch), config: Arc::new(config), state: Arc::default() }
    }

    /// Those of the AWS environment.
    pub fn of_environment(config: &SdkConfig) -> Self {
        let source = config.credentials_provider();
        Self::new(move || fetch_from(source.clone()).boxed(), config.clone())
    }

    /// The configuration for a client that uses these.
    pub fn used_in(&self, config: &SdkConfig) -> SdkConfig {
        let uncached = config.to_builder().identity_cache(IdentityCache::no_cache());
        uncached.credentials_provider(SharedCredentialsProvider::new(self.clone())).build()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the source only if there are no credentials that are still valid.
    pub async fn get(&self) -> Result<Credentials, ProviderError> {
        let session = self.state().session.clone().filter(|it| it.asked.elapsed() < it.lasts);
        let Some(session) = session else { return self.renew().await };
        if session.asked.elapsed() >= RENEWED_AFTER.min(session.lasts / 2) {
            drop(self.renew());
        }
        Ok(session.credentials)
    }

    /// Why the newest request to the source has failed. Earlier credentials may still be valid.
    pub fn failure(&self) -> Option<ProviderError> {
        self.state().failure.clone()
    }

    /// Asks the source, unless that has just been done. The request goes on if nobody waits for it.
    pub fn renew(&self) -> Shared<Fetching> {
        let mut state = self.state();
        if let Some((began, request)) = &state.request
            && (request.peek().is_none() || began.elapsed() < ASKED_EVERY)
        {
            return request.clone();
        }
        let request = self.clone().begin_session().boxed().shared();
        state.request = Some((Instant::now(), request.clone()));
        tokio::spawn(request.clone());
        request
    }

    async fn begin_session(self) -> Result<Credentials, ProviderError> {
        let asked = Instant::now();
        let answer = (self.fetch)().await;

        let mut state = self.state();
        state.failure = answer.as_ref().err().cloned();
        let credentials = answer?;
        let now = self.config.time_source().unwrap_or_default().now();
        let lasts = credentials.expiry().map_or(SESSION, |end| end.duration_since(now).unwrap_or_default());
        state.session = Some(Session { credentials: credentials.clone(), asked, lasts });
        Ok(credentials)
    }
}

async fn fetch_from(source: Option<SharedCredentialsProvider>) -> Result<Credentials, ProviderError> {
    let missing = |message: String| ProviderError {
        kind: ProviderErrorKind::NoCredentials,
        operation: "credentials".to_owned(),
        code: "NoCredentials".to_owned(),
        message,
    };

    let source = source.ok_or_else(|| missing("no credential source is configured".to_owned()))?;
    let answer = tokio::time::timeout(FETCH_TIMEOUT, source.provide_credentials()).await;
    let answer =
        answer.map_err(|_| missing(format!("their source gave no answer within {FETCH_TIMEOUT:?}")))?;
    answer.map_err(|error| missing(error_chain(&error)))
}

impl fmt::Debug for RenewedCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RenewedCredentials").finish_non_exhaustive()
    }
}

impl ProvideCredentials for RenewedCredentials {
    fn provide_credentials<'a>(&'a self) -> future::ProvideCredentials<'a>
    where
        Self: 'a,
    {
        future::ProvideCredentials::new(async {
            self.get().await.map_err(|failure| CredentialsError::provider_error(failure.message))
        })
    }
}

impl Intercept for RenewedCredentials {
    fn name(&self) -> &'static str {
        "RenewedCredentials"
    }

    fn read_after_transmit(
        &self,
        context: &BeforeDeserializationInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        if REFUSALS.contains(&context.response().status().as_u16()) {
            drop(self.renew());
        }
        Ok(())
    }
}
