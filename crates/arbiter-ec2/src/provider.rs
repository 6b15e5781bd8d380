//! The provider: reads, mutations and the rate limit.

use crate::assumed_role::AssumedRole;
use crate::connect::{self, StartError};
use crate::credentials::RenewedCredentials;
use crate::endpoint::ApiEndpoint;
use crate::facts::{attached_instance, state_of};
use crate::memory::Memory;
use crate::preflight::Turns;
use crate::rate_limit::{Api, RateLimited, RateLimiter};
use crate::response_limit::ResponseLimit;
use crate::route_guards::OwnRoutes;
use crate::settings::Settings;
use arbiter_control::provider::{Call, CallKind, Observation, Provider, ProviderError, Scope};
use arbiter_core::command::Outcome;
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::InstanceId;
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Policy, Role};
use arbiter_core::time::MonoMs;
use arbiter_https::names::Names;
use arbiter_https::proxy::Proxy;
use async_trait::async_trait;
use aws_config::SdkConfig;
use aws_credential_types::Credentials;
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::time::Instant;

/// The EC2 client of one node.
#[derive(Debug)]
pub struct Ec2 {
    pub(crate) client: aws_sdk_ec2::Client,
    pub(crate) settings: Settings,
    /// The role of a client for another account.
    pub(crate) assumed: Option<AssumedRole>,
    /// The clients for other accounts.
    pub(crate) others: Mutex<BTreeMap<Role, Arc<Self>>>,
    pub(crate) config: SdkConfig,
    pub(crate) endpoint: ApiEndpoint,
    rate_limiter: Mutex<RateLimiter>,
    /// What earlier reads have shown.
    pub(crate) memory: Mutex<Memory>,
    /// The routes that no call may change. Only the client of the node's own account has them, for all accounts.
    pub(crate) own_routes: Mutex<OwnRoutes>,
    /// Which tables earlier examinations have tried.
    pub(crate) turns: Mutex<Turns>,
    started: Instant,
}

impl Ec2 {
    /// Creates a client from the standard AWS environment (`AWS_REGION`, `AWS_PROFILE`, `AWS_ENDPOINT_URL_EC2`, the
    /// instance metadata service, `HTTPS_PROXY`, …) and `settings`. It makes no EC2 call yet.
    ///
    /// # Errors
    /// [`StartError`]: there is no region, the application name is invalid, or the environment does not answer. It says
    /// what to set.
    pub async fn connect(settings: Settings) -> Result<Self, StartError> {
        Self::connect_as(settings, None).await
    }

    /// The same with these credentials instead of the environment's, for tests and tools with their own endpoints.
    ///
    /// # Errors
    /// As [`Ec2::connect`].
    pub fn connect_as(
        settings: Settings,
        credentials: Option<Credentials>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            let endpoint = ApiEndpoint::new(Proxy::from_environment(), Names::default());
            let config = connect::load(&settings, credentials, &endpoint).await?;
            Ok(Self::with_config(config, settings, endpoint))
        })
    }

    pub(crate) fn with_config(config: SdkConfig, settings: Settings, endpoint: ApiEndpoint) -> Self {
        Self::with_credentials(&config, RenewedCredentials::of_environment(&config), settings, endpoint)
    }

    pub(crate) fn with_credentials(
        config: &SdkConfig,
        credentials: RenewedCredentials,
        settings: Settings,
        endpoint: ApiEndpoint,
    ) -> Self {
        let config = credentials.used_in(config);
        let mut service = aws_sdk_ec2::config::Builder::from(&config);
        // Only for EC2: STS has an endpoint of its own.
        if let Some(url) = &settings.endpoint_url {
            service = service.endpoint_url(url);
        }
        let service =
            service.interceptor(endpoint.clone()).interceptor(ResponseLimit).interceptor(credentials);
        let client = aws_sdk_ec2::Client::from_conf(service.build());
        let rate_limiter = Mutex::new(RateLimiter::new(MonoMs(0)));
        let (memory, started) = (Mutex::default(), Instant::now());
        Self {
            client,
            settings,
            assumed: None,
            others: Mutex::default(),
            config,
            endpoint,
            rate_limiter,
            memory,
            own_routes: Mutex::default(),
            turns: Mutex::default(),
            started,
        }
    }

    pub fn region(&self) -> &str {
        self.config.region().map_or("", |region| region.as_ref())
    }

    /// Fetches credentials, and opens the connection to EC2 with one small read, so that the first change waits for
    /// neither.
    ///
    /// # Errors
    /// [`WarmUpError`]. Missing credentials need an operator. A failed read is repeated by the next one.
    pub fn warm_up(&self) -> BoxFuture<'_, Result<(), WarmUpError>> {
        Box::pin(async move {
            connect::check_credentials(&self.config).await?;
            // No table has this id, so the answer is empty, but the connection is open.
            self.route_tables(&BTreeSet::from(["rtb-00000000".to_owned()])).await.complete()?;
            Ok(())
        })
    }

    pub(crate) fn take(&self, api: Api) -> Result<(), RateLimited> {
        self.with_rate_limiter(|limiter, now| limiter.take(api, now))
    }

    /// As [`Ec2::take`], for calls that are not urgent.
    pub(crate) fn take_spare(&self, api: Api) -> Result<(), RateLimited> {
        self.with_rate_limiter(|limiter, now| limiter.take_spare(api, now))
    }

    pub(crate) fn throttled(&self, api: Api) {
        self.with_rate_limiter(|limiter, now| limiter.throttled(api, now));
    }

    pub(crate) fn accepted(&self, api: Api) {
        self.with_rate_limiter(|limiter, now| limiter.accepted(api, now));
    }

    fn with_rate_limiter<T>(&self, run: impl FnOnce(&mut RateLimiter, MonoMs) -> T) -> T {
        // The buckets contain only numbers, so a panic elsewhere can't leave them in a harmful state.
        let mut rate_limiter = self.rate_limiter.lock().unwrap_or_else(PoisonError::into_inner);
        // The time is read with the lock held. Otherwise one of two simultaneous calls could come with an older time
        // than the other, and be refused as during a pause.
        run(&mut rate_limiter, self.now())
    }

    pub(crate) fn now(&self) -> MonoMs {
        MonoMs(u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    /// The states of those instances that EC2 knows.
    ///
    /// # Errors
    /// EC2 refuses the read, or gives no complete answer.
    pub fn instance_states<'a>(
        &'a self,
        ids: &'a BTreeSet<InstanceId>,
    ) -> BoxFuture<'a, Result<BTreeMap<InstanceId, InstanceState>, ProviderError>> {
        Box::pin(async move {
            let instances =
                self.instances(&ids.iter().map(ToString::to_string).collect()).await.complete()?;
            Ok(instances.iter().filter_map(|it| Some((it.instance_id()?.into(), state_of(it)))).collect())
        })
    }

    /// The instances to which these interfaces are attached, by interface.
    ///
    /// # Errors
    /// EC2 refuses the read, or gives no complete answer.
    pub fn attached_instances<'a>(
        &'a self,
        interfaces: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<BTreeMap<String, InstanceId>, ProviderError>> {
        Box::pin(async move {
            let interfaces = self.interfaces(interfaces).await.complete()?;
            let attached = interfaces.iter().filter_map(|interface| {
                let instance = attached_instance(interface)?.to_owned();
                Some((interface.network_interface_id()?.to_owned(), InstanceId(instance)))
            });
            Ok(attached.collect())
        })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum WarmUpError {
    #[error(transparent)]
    Start(#[from] StartError),
    /// The first read has failed.
    #[error(transparent)]
    Describe(#[from] ProviderError),
}

#[async_trait]
impl Provider for Ec2 {
    async fn observe(&self, policy: &Policy, scope: Scope) -> Result<Observation, ProviderError> {
        let seen = self.read_accounts(policy, scope).await?;
        self.guard_own_routes(policy, &seen).await;
        Ok(seen)
    }

    async fn mutate(&self, call: &Call, timeout_ms: u64) -> Outcome {
        if let Some(refused) = self.refusal_for_own_route(call) {
            return refused;
        }
        self.account(call.role.as_ref()).send(call, timeout_ms).await
    }

    async fn write_owner_tag(&self, write: &TagWrite) -> WriteResult {
        self.account(write.role.as_ref()).send_owner_tag(write).await
    }

    async fn dry_run_restart(&self, instance: &InstanceId, role: Option<&Role>) -> Result<(), String> {
        let account = self.account(role);
        let doubt = account.memory.lock().unwrap_or_else(PoisonError::into_inner).doubt(instance);
        match doubt {
            Some(doubt) => Err(doubt),
            None => account.try_restart(instance).await,
        }
    }

    fn allowance(&self, kind: CallKind, role: Option<&Role>, within_ms: u64) -> u32 {
        let api = match kind {
            CallKind::Route => Api::ReplaceRoute,
            CallKind::Stop => Api::StopInstances,
            CallKind::Start => Api::StartInstances,
        };
        self.account(role).with_rate_limiter(|limiter, now| limiter.available(api, now, within_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::mpsc;
    use std::time::Duration;

    #[test]
    fn simultaneous_calls_never_use_an_older_time() {
        let ec2 = Arc::new(Ec2::answering(BTreeMap::new()));
        let (second, (tells, told)) = (Arc::clone(&ec2), mpsc::channel());
        let (other, first_ended) = ec2.with_rate_limiter(|_, _| {
            let other = std::thread::spawn(move || {
                tells.send(()).expect("the first call waits for this");
                let now = second.with_rate_limiter(|_, now| now);
                tells.send(()).expect("the channel is kept");
                now
            });
            told.recv().expect("the second call begins");
            // Time enough for the other thread to reach the lock.
            let waits = told.recv_timeout(Duration::from_millis(50));
            assert_eq!(waits, Err(mpsc::RecvTimeoutError::Timeout));
            (other, ec2.now())
        });
        let second = other.join().expect("the second call ends");
        assert!(second >= first_ended, "{second:?} after {first_ended:?}");
    }
}
