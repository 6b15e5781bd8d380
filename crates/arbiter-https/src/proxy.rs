//! The proxy that the environment names, for all https endpoints.
//!
//! `HTTPS_PROXY` and `NO_PROXY` mean the same as for curl and the AWS CLI. Endpoints without TLS, such as the instance
//! metadata service, and endpoints on this host never use a proxy.
//!
//! The proxy only opens a connection to the server (`CONNECT`), and TLS is inside. So it can't repeat a request, unless it decrypts
//! TLS with a CA that this host trusts. But it has its own socket: it may deliver what it has received after the
//! client has given up the call.

use crate::BoxError;
use futures::future::BoxFuture;
use hyper::Uri;
use hyper::rt::{Read, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::Connection;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use rustls::ClientConfig;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use tower_service::Service;

/// The variables that name the proxy, in the order in which curl looks for them. An empty one counts as not set.
const PROXY: [&str; 4] = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"];

/// The variables that name the hosts without a proxy.
const NO_PROXY: [&str; 2] = ["no_proxy", "NO_PROXY"];

/// No proxy can reach these on this host.
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";

/// The proxy for https endpoints, if there is one.
#[derive(Clone, Default)]
pub struct Proxy(Option<Arc<Rules>>);

struct Rules {
    /// Which requests use the proxy.
    matcher: Matcher,
    url: String,
    except: String,
}

impl fmt::Debug for Proxy {
    /// Without the password that the variable may contain.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Proxy").field(&self.0.as_ref().map(|rules| &rules.matcher)).finish()
    }
}

impl Proxy {
    pub fn from_environment() -> Self {
        Self::new(|name| std::env::var(name).ok())
    }

    fn new(variable: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name: &&'static str| {
            let value = variable(name)?.trim().to_owned();
            (!value.is_empty()).then_some((*name, value))
        };
        let Some((name, url)) = PROXY.iter().find_map(set) else { return Self::default() };
        let except = NO_PROXY.iter().find_map(set).map(|(_, hosts)| hosts).unwrap_or_default();
        if except == "*" {
            return Self::default();
        }
        let rules = Rules::new(&url, &except);
        if rules.is_none() {
            tracing::error!(
                "{name} can't be used, so there is no proxy: write it as in http://192.0.2.1:3128"
            );
        }
        Self(rules.map(Arc::new))
    }

    fn intercept(&self, to: &Uri) -> Option<Intercept> {
        self.0.as_ref()?.matcher.intercept(to)
    }

    /// The proxy that requests to this URL use, without user name and password.
    pub fn url(&self, to: &str) -> Option<String> {
        let proxy = self.intercept(&to.parse().ok()?)?;
        Some(proxy.uri().to_string().trim_end_matches('/').to_owned())
    }

    /// Its URL and the hosts that don't use it, for a client of another library.
    pub fn setting(&self) -> Option<(&str, &str)> {
        self.0.as_ref().map(|rules| (rules.url.as_str(), rules.except.as_str()))
    }
}

impl Rules {
    /// `None` if it is not the URL of an HTTP proxy.
    fn new(url: &str, except: &str) -> Option<Self> {
        let url = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
        // curl accepts blanks between the hosts, too.
        let except = format!("{LOOPBACK},{}", except.replace(char::is_whitespace, ","));
        let uri: Uri = url.parse().ok()?;
        uri.host().filter(|_| matches!(uri.scheme_str(), Some("http" | "https")))?;
        let matcher = Matcher::builder().https(url.clone()).no(except.clone()).build_strict().ok()?;
        Some(Self { matcher, url, except })
    }
}

/// Opens connections, directly or through the proxy. Both ways use the same connector, and so the same socket options.
#[derive(Clone)]
pub struct Connector<C> {
    direct: C,
    to_proxy: HttpsConnector<C>,
    proxy: Proxy,
}

/// Why there is no connection through the proxy. Nothing of the request was sent.
#[derive(Debug, thiserror::Error)]
#[error("the proxy opened no connection")]
struct NoTunnel {
    source: BoxError,
}

impl<C: Clone> Connector<C> {
    /// `tls`: for a proxy with an https URL.
    pub fn new(direct: C, tls: Arc<ClientConfig>, proxy: Proxy) -> Self {
        Self { to_proxy: HttpsConnector::from((direct.clone(), tls)), direct, proxy }
    }
}

impl<C> Service<Uri> for Connector<C>
where
    C: Service<Uri, Error = BoxError> + Clone,
    C::Response: Connection + Read + Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
{
    type Response = MaybeHttpsStream<C::Response>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.direct.poll_ready(context)
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        let Some(proxy) = self.proxy.intercept(&to) else {
            let connecting = self.direct.call(to);
            return Box::pin(async move { Ok(MaybeHttpsStream::Http(connecting.await?)) });
        };
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.to_proxy.clone());
        if let Some(authorization) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(authorization.clone());
        }
        let connecting = tunnel.call(to);
        Box::pin(async move { Ok(connecting.await.map_err(|error| NoTunnel { source: error.into() })?) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(variables: &[(&str, &str)]) -> Proxy {
        Proxy::new(|name| {
            let set = variables.iter().find(|(set, _)| *set == name);
            set.map(|(_, value)| (*value).to_owned())
        })
    }

    type Variables = &'static [(&'static str, &'static str)];

    const EC2: &str = "https://ec2.cn-north-1.amazonaws.com.cn/";

    #[test]
    fn the_variables_are_read_as_curl_reads_them() {
        let cases: [(Variables, Option<&str>); 9] = [
            (&[], None),
            (&[("HTTPS_PROXY", "http://192.0.2.1:3128")], Some("http://192.0.2.1:3128")),
            (&[("https_proxy", "proxy.example:3128")], Some("http://proxy.example:3128")),
            (&[("https_proxy", ""), ("HTTPS_PROXY", "http://b:1")], Some("http://b:1")),
            (&[("https_proxy", "http://a:1"), ("HTTPS_PROXY", "http://b:1")], Some("http://a:1")),
            (&[("ALL_PROXY", "https://c:1/")], Some("https://c:1")),
            // Only for endpoints without TLS, and these use none.
            (&[("HTTP_PROXY", "http://d:1")], None),
            (&[("ALL_PROXY", "socks5://e:1")], None),
            (&[("HTTPS_PROXY", "http://anna:secret@f:1")], Some("http://f:1")),
        ];
        for (variables, url) in cases {
            let proxy = proxy(variables);
            assert_eq!(proxy.url(EC2).as_deref(), url, "{variables:?}");
            assert!(!format!("{proxy:?}").contains("secret"), "{proxy:?}");
            for plain in ["http://169.254.169.254/latest/api/token", "http://127.0.0.1:5000/"] {
                assert_eq!(proxy.url(plain), None, "{variables:?}");
            }
        }
    }

    #[test]
    fn hosts_can_be_left_out_by_name_domain_and_network() {
        let cases = [
            ("ec2.cn-north-1.amazonaws.com.cn", EC2, false),
            ("amazonaws.com.cn", EC2, false),
            (".amazonaws.com.cn", EC2, false),
            ("localhost, .AMAZONAWS.com.cn", EC2, false),
            ("localhost amazonaws.com.cn", EC2, false),
            ("*", EC2, false),
            ("*", "https://172.16.5.20/", false),
            ("172.16.0.0/16", "https://172.16.5.20/", false),
            ("172.16.5.20", "https://172.16.5.20/", false),
            ("2001:db8::/32", "https://[2001:db8::1]/", false),
            ("", "https://127.0.0.1:5000/", false),
            ("", "https://localhost/", false),
            ("", EC2, true),
            ("aws.com.cn,172.16.0.0/16", EC2, true),
            ("172.17.0.0/16", "https://172.16.5.20/", true),
        ];
        for (except, to, is_used) in cases {
            for variable in NO_PROXY {
                let proxy = proxy(&[("HTTPS_PROXY", "http://192.0.2.1:3128"), (variable, except)]);
                assert_eq!(proxy.url(to).is_some(), is_used, "{variable}={except}: {to}");
            }
        }
    }
}
