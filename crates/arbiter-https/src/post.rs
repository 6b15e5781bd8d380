//! Single requests to any web server. They are rare, so each has a connection of its own, and nothing is kept for the next one.

use crate::names::Names;
use crate::proxy::{self, Proxy};
use crate::{BoxError, authorities, client_tls, error_chain};
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use hyper::{Request, Uri};
use hyper_rustls::HttpsConnector;
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower_service::Service;

/// Chats answer with a few words.
const ANSWER_BYTES_MAX: usize = 64 * 1024;

/// The time for TCP, a proxy and TLS together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const NOT_A_URL: &str = "the URL is not valid";

/// The answer of a web server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    /// The header `Retry-After`.
    pub retry_after: Option<String>,
    /// Empty if it is too long, or not complete.
    pub body: String,
}

/// Posts JSON to a URL. The caller limits the time.
///
/// # Errors
/// There is no answer. The error can contain the name of the host, but no other part of the URL.
pub fn post(url: String, json: String) -> BoxFuture<'static, Result<Answer, String>> {
    Box::pin(async move {
        let request = Request::post(url)
            .header(CONTENT_TYPE, "application/json; charset=utf-8")
            .header(USER_AGENT, "route-arbiter")
            .body(Full::new(Bytes::from(json)))
            .map_err(|_| NOT_A_URL.to_owned())?;
        let client = Client::builder(TokioExecutor::new()).build(connector()?);
        let answer = client.request(request).await.map_err(|error| error_chain(&error))?;
        let status = answer.status().as_u16();
        let retry_after =
            answer.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()).map(str::to_owned);
        let body = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await;
        let body =
            body.map(|body| String::from_utf8_lossy(&body.to_bytes()).into_owned()).unwrap_or_default();
        Ok(Answer { status, retry_after, body })
    })
}

/// Opens a connection to the server of a URL, with TLS if the URL says so, and sends nothing.
///
/// # Errors
/// As for [`post`].
pub fn connects(url: String) -> BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let uri: Uri = url.parse().map_err(|_| NOT_A_URL.to_owned())?;
        connector()?.call(uri).await.map(drop).map_err(|error| error_chain(&*error))
    })
}

fn connector() -> Result<TimeoutConnector<HttpsConnector<proxy::Connector<Dial>>>, String> {
    let tls = Arc::new(client_tls(&authorities())?);
    let mut tcp = HttpConnector::new_with_resolver(Names::default());
    // The TLS connector checks the URL scheme.
    tcp.enforce_http(false);
    let proxied = proxy::Connector::new(Dial(tcp), Arc::clone(&tls), Proxy::from_environment());
    let mut connector = TimeoutConnector::new(HttpsConnector::from((proxied, tls)));
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    Ok(connector)
}

#[derive(Clone)]
struct Dial(HttpConnector<Names>);

impl Service<Uri> for Dial {
    type Response = TokioIo<TcpStream>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.0.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        let connecting = self.0.call(to);
        Box::pin(async move { Ok(connecting.await?) })
    }
}
