//! The host of the EC2 API that the client actually uses, after region, profile and environment are applied, its
//! addresses, and the proxy in front of it.

use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::doctor::{ApiWay, judge_api_way};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::Policy;
use arbiter_core::route_table::Tables;
use arbiter_https::names::Names;
use arbiter_https::proxy::Proxy;
use aws_smithy_runtime_api::box_error::BoxError;
use aws_smithy_runtime_api::client::interceptors::Intercept;
use aws_smithy_runtime_api::client::interceptors::context::BeforeTransmitInterceptorContextRef;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::config_bag::ConfigBag;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// How long the name may take to resolve: as long as a whole read.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The port of an endpoint that names none.
const HTTPS_PORT: u16 = 443;

/// Where the requests go. It is known after the first one, and is the same for all requests of a client.
#[derive(Debug, Clone)]
pub(crate) struct ApiEndpoint {
    pub(crate) proxy: Proxy,
    pub(crate) names: Names,
    api: Arc<OnceLock<Address>>,
}

#[derive(Debug)]
struct Address {
    host: String,
    port: u16,
    /// The URL of the proxy, if the requests use one.
    proxy: Option<String>,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)?;
        self.proxy.as_ref().map_or(Ok(()), |proxy| write!(f, " through the proxy {proxy}"))
    }
}

impl Address {
    /// The host and port that this host connects to.
    fn next_hop(&self) -> (String, u16) {
        self.proxy.as_ref().map_or_else(|| (self.host.clone(), self.port), |proxy| host_and_port(proxy))
    }
}

impl Intercept for ApiEndpoint {
    fn name(&self) -> &'static str {
        "ApiEndpoint"
    }

    fn read_before_transmit(
        &self,
        context: &BeforeTransmitInterceptorContextRef<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        self.api.get_or_init(|| {
            let uri = context.request().uri();
            let (host, port) = host_and_port(uri);
            Address { host, port, proxy: self.proxy.url(uri) }
        });
        Ok(())
    }
}

impl ApiEndpoint {
    pub(crate) fn new(proxy: Proxy, names: Names) -> Self {
        Self { proxy, names, api: Arc::default() }
    }

    /// Adds host, port and proxy to the error of a call without an answer, and slow DNS servers, if there are any.
    pub(crate) fn add_to_error(&self, failure: ProviderError) -> ProviderError {
        match self.api.get() {
            Some(api) if failure.kind == ProviderErrorKind::Unreachable => {
                let slow = self.slow_look_up().map(|(_, why)| format!("; {why}")).unwrap_or_default();
                ProviderError { message: format!("{api}: {}{slow}", failure.message), ..failure }
            }
            _ => failure,
        }
    }

    /// The host that this host connects to, and what is wrong with its look-ups, if they are slow.
    fn slow_look_up(&self) -> Option<(String, String)> {
        let (host, _) = self.api.get()?.next_hop();
        let why = self.names.slow(&host)?;
        Some((host, why))
    }

    /// The same as an error of its own, for reads that were answered all the same.
    pub(crate) fn slow_names(&self) -> Option<ProviderError> {
        let (host, why) = self.slow_look_up()?;
        Some(ProviderError {
            kind: ProviderErrorKind::SlowNames,
            operation: "DNS".to_owned(),
            code: "SlowLookUp".to_owned(),
            message: format!("{host}: {why}"),
        })
    }

    /// A warning if the requests use a proxy. Returns nothing before the first request.
    pub(crate) fn check_proxy(&self) -> Option<Alarm> {
        let Address { host, proxy, .. } = self.api.get()?;
        Some(Alarm::new(Code::ApiProxy, host, proxy.as_ref()?))
    }

    /// Checks whether the connection to the API, or to the proxy in front of it, depends on a route that Route Arbiter
    /// moves. Returns nothing before the first request.
    pub(crate) async fn check_api_path(&self, policy: &Policy, tables: &Tables) -> Option<Alarm> {
        // A host behind a proxy need not know the name of the API.
        let (host, _) = self.api.get()?.next_hop();
        let addresses = match tokio::time::timeout(RESOLVE_TIMEOUT, self.names.addresses(&host)).await {
            Ok(Ok(addresses)) => addresses.into_iter().collect(),
            Ok(Err(error)) => return Some(unresolved(&host, error)),
            Err(_) => return Some(unresolved(&host, format!("no answer within {RESOLVE_TIMEOUT:?}"))),
        };
        judge_api_way(policy, &ApiWay { host, addresses }, tables)
    }
}

fn host_and_port(uri: &str) -> (String, u16) {
    let rest = uri.split_once("://").map_or(uri, |(_, rest)| rest);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let split = authority.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = split.unwrap_or((authority, HTTPS_PORT));
    (host.trim_matches(['[', ']']).to_owned(), port)
}

fn unresolved(host: &str, why: String) -> Alarm {
    let remedy = "check this node's DNS, and the name of the endpoint or proxy if it was set by hand";
    Alarm::new(Code::ProviderUnreachable, host, format!("its name can't be resolved: {why}"))
        .with_remedy(remedy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provider::Ec2;
    use arbiter_core::policy::{DriftAction, Resource, Route};
    use std::collections::BTreeMap;

    /// Whether a preflight check finds that the API is behind the managed route, if its table also has `other`.
    async fn is_behind_the_route(other: &str) -> bool {
        let route = |destination: &str, gateway: &str| {
            format!(
                "<item><destinationCidrBlock>{destination}</destinationCidrBlock><gatewayId>{gateway}</gatewayId></item>"
            )
        };
        let routes = route("10.10.0.0/16", "vgw-1") + &route(other, "local");
        let answer = format!(
            "<DescribeRouteTablesResponse><routeTableSet><item><routeTableId>rtb-1</routeTableId>\
             <routeSet>{routes}</routeSet></item></routeTableSet></DescribeRouteTablesResponse>"
        );
        let answers = BTreeMap::from([("DescribeRouteTables".to_owned(), (200, answer.into_bytes()))]);
        let ec2 = Ec2::answering(answers);
        let api = Address { host: "10.10.3.4".to_owned(), port: HTTPS_PORT, proxy: None };
        ec2.endpoint.api.set(api).expect("no request was made yet");
        let route = Route {
            id: "private-1".into(),
            resource: Resource::in_vpc("rtb-1", "10.10.0.0/16"),
            paths: Vec::new(),
            drift: DriftAction::Repair,
            importance: 100,
            ..Route::default()
        };
        let findings = ec2.preflight(&Policy { routes: vec![route].into(), ..Policy::default() }).await;
        findings.iter().any(|finding| finding.code == Code::ApiPath)
    }

    #[tokio::test]
    async fn an_api_in_the_vpc_is_not_behind_a_larger_managed_route() {
        assert!(!is_behind_the_route("10.10.3.0/24").await);
        assert!(is_behind_the_route("10.10.4.0/24").await);
    }

    #[test]
    fn a_host_is_read_from_every_form_of_an_endpoint() {
        for (uri, host, port) in [
            ("https://ec2.example/", "ec2.example", 443),
            ("https://ec2.example", "ec2.example", 443),
            ("http://127.0.0.1:5000/", "127.0.0.1", 5000),
            ("http://[2001:db8::1]:5000/?Action=x", "2001:db8::1", 5000),
            ("https://[2001:db8::1]/", "2001:db8::1", 443),
        ] {
            assert_eq!(host_and_port(uri), (host.to_owned(), port), "{uri}");
        }
    }
}
