//! The EC2 client: region, credentials, HTTPS, timeouts.

use crate::endpoint::ApiEndpoint;
use crate::settings::Settings;
use crate::sockets::Sockets;
use arbiter_https::proxy::Proxy;
use arbiter_https::{authorities, client_tls, error_chain};
use aws_config::provider_config::ProviderConfig;
use aws_config::{BehaviorVersion, ConfigLoader, Region, SdkConfig, imds};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls;
use aws_smithy_runtime_api::client::http::SharedHttpClient;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::retry::RetryConfig;
use aws_smithy_types::timeout::TimeoutConfig;
use aws_types::app_name::AppName;
use rustls::RootCertStore;
use std::error::Error as _;
use std::time::Duration;

/// The search for the region and the first credentials may ask the instance metadata service. Where there is none, it
/// retries for a few seconds.
const ENVIRONMENT_TIMEOUT: Duration = Duration::from_secs(15);

/// Why the EC2 client can't start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(
        "no AWS region is set: set AWS_REGION (as in AWS_REGION=cn-north-1), or `region` in the profile that AWS_PROFILE names, or run on an EC2 instance with its metadata service enabled"
    )]
    NoRegion,
    #[error("the AWS region is set to `{0}`, which is an availability zone: write `{1}` there")]
    Zone(String, String),
    #[error(
        "no AWS credentials: {0}; give the instance an IAM role, or set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    )]
    NoCredentials(String),
    /// The application name is not allowed in a user agent.
    #[error("`{0}` can't be the application's name: use letters, digits and -._ only")]
    AppName(String),
    #[error("TLS can't be set up: {0}; check this host's certificate authorities (package ca-certificates)")]
    Tls(String),
    #[error(
        "the AWS environment gave no answer within {} s: is the instance metadata service (169.254.169.254) reachable? AWS_EC2_METADATA_DISABLED=true turns it off",
        ENVIRONMENT_TIMEOUT.as_secs()
    )]
    Timeout,
}

/// The configuration of a client, from the standard AWS environment and `settings`.
pub(crate) async fn load(
    settings: &Settings,
    credentials: Option<Credentials>,
    endpoint: &ApiEndpoint,
) -> Result<SdkConfig, StartError> {
    let proxy = &endpoint.proxy;
    let app_name = AppName::new(settings.app_name.clone())
        .map_err(|_| StartError::AppName(settings.app_name.clone()))?;
    let authorities = authorities();
    let sockets = Sockets::new(
        client_tls(&authorities).map_err(StartError::Tls)?,
        connect_timeout(settings),
        proxy.clone(),
        endpoint.names.clone(),
    );
    let mut loader: ConfigLoader = aws_config::defaults(BehaviorVersion::latest())
        .http_client(http_for_credentials(tls_for_credentials(&authorities)?, proxy))
        .app_name(app_name)
        // EC2 offers no fencing: a call that the SDK repeats could arrive after a call of another leader. `describe`
        // repeats reads once.
        .retry_config(RetryConfig::disabled())
        .timeout_config(timeouts(settings, settings.describe_timeout_ms));
    if let Some(region) = &settings.region {
        loader = loader.region(Region::new(region.clone()));
    }
    if let Some(credentials) = credentials {
        loader = loader.credentials_provider(credentials);
    }
    let config =
        tokio::time::timeout(ENVIRONMENT_TIMEOUT, loader.load()).await.map_err(|_| StartError::Timeout)?;
    match config.region().map(AsRef::as_ref) {
        None | Some("") => return Err(StartError::NoRegion),
        // A region ends with a digit, as in `cn-north-1`, and its zones add a letter.
        Some(name) => {
            let region = name.strip_suffix(|end: char| end.is_ascii_lowercase());
            if let Some(region) = region.filter(|region| region.ends_with(|end: char| end.is_ascii_digit())) {
                return Err(StartError::Zone(name.to_owned(), region.to_owned()));
            }
        }
    }
    // The credential provider has its own HTTP client by now, and keeps it.
    Ok(config.into_builder().http_client(sockets).build())
}

/// A client for the instance metadata service. `None` if the environment turns that off.
pub(crate) fn metadata_client() -> Result<Option<imds::Client>, StartError> {
    // The SDK's providers ask this variable, but its client does not.
    if std::env::var("AWS_EC2_METADATA_DISABLED").is_ok_and(|value| value.eq_ignore_ascii_case("true")) {
        return Ok(None);
    }
    let http =
        http_for_credentials(tls_for_credentials(&RootCertStore::empty())?, &Proxy::from_environment());
    let config = ProviderConfig::without_region().with_http_client(http);
    Ok(Some(imds::Client::builder().configure(&config).max_attempts(1).build()))
}

/// The SDK's own HTTP client. It needs the proxy only if the credentials come from AWS STS.
fn http_for_credentials(context: tls::TlsContext, proxy: &Proxy) -> SharedHttpClient {
    let for_sdk = |(url, except): (&str, &str)| Some(ProxyConfig::https(url).ok()?.no_proxy(except));
    let proxy = proxy.setting().and_then(for_sdk).unwrap_or_else(ProxyConfig::disabled);
    aws_smithy_http_client::Builder::new().build_with_connector_fn(move |settings, components| {
        let mut connector = aws_smithy_http_client::Connector::builder()
            .proxy_config(proxy.clone())
            .tls_provider(tls::Provider::Rustls(tls::rustls_provider::CryptoMode::Ring))
            .tls_context(context.clone());
        connector.set_connector_settings(settings.cloned());
        connector.set_sleep_impl(components.and_then(RuntimeComponents::sleep_impl));
        connector.build()
    })
}

/// The SDK's HTTP client loads the same authorities itself, and panics if there are none.
fn tls_for_credentials(authorities: &RootCertStore) -> Result<tls::TlsContext, StartError> {
    let store = tls::TrustStore::empty().with_native_roots(!authorities.is_empty());
    let context = tls::TlsContext::builder().with_trust_store(store).build();
    context.map_err(|err| StartError::Tls(error_chain(&err)))
}

fn connect_timeout(settings: &Settings) -> Duration {
    Duration::from_millis(settings.connect_timeout_ms)
}

/// The timeouts of one operation.
pub(crate) fn timeouts(settings: &Settings, operation_ms: u64) -> TimeoutConfig {
    let operation = Duration::from_millis(operation_ms);
    TimeoutConfig::builder()
        .connect_timeout(connect_timeout(settings))
        .disable_read_timeout()
        .operation_timeout(operation)
        .operation_attempt_timeout(operation)
        .build()
}

/// Fetches credentials once, so that a missing role or profile is noticed at the start.
pub(crate) async fn check_credentials(config: &SdkConfig) -> Result<(), StartError> {
    let provider = config
        .credentials_provider()
        .ok_or_else(|| StartError::NoCredentials("no credential source is configured".to_owned()))?;
    match tokio::time::timeout(ENVIRONMENT_TIMEOUT, provider.provide_credentials()).await {
        Ok(Ok(_)) => Ok(()),
        // The outermost error only says that there was one.
        Ok(Err(err)) => Err(StartError::NoCredentials(error_chain(err.source().unwrap_or(&err)))),
        Err(_) => Err(StartError::Timeout),
    }
}
