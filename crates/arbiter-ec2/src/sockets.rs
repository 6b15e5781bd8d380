//! The connections to EC2. After a call is given up, the kernel must not deliver its request later.
//!
//! Closing a socket does not stop its deliveries: the kernel tries for minutes to send what was written. So a
//! `ReplaceRoute` that an old leader has given up could arrive after a newer leader has moved the route. Two socket
//! options prevent this:
//!
//! - `SO_LINGER` 0: closing the connection discards undelivered data. The connection is closed as soon as the call is
//!   given up, and by the kernel if the process is killed.
//! - `TCP_USER_TIMEOUT`: if the process stands still and can't close the connection, the kernel gives up after the
//!   timeout of the call and one retransmission.
//!
//! The SDK's own HTTP client sets neither option. So this is a small client made of the same libraries. It is used for
//! EC2 only; regions and credentials are read with the SDK's client.
//!
//! A packet that has left the socket can't be recalled. It may wait some milliseconds in the network, and up to three
//! seconds on this host if the next hop's hardware address is unknown. A proxy that accepts the request and sends it on
//! has its own socket, and may deliver it at any later time ([`proxy`]).

use arbiter_https::names::Names;
use arbiter_https::proxy::{self, Proxy};
use aws_smithy_runtime_api::box_error::BoxError;
use aws_smithy_runtime_api::client::http::{
    HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use futures::future::BoxFuture;
use hyper::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::HttpsConnector;
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector as Tcp, capture_connection};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower_service::Service;

/// How long an idle connection is kept. It must outlast several reconcile intervals (10 s by default), whose reads keep
/// it open, and end before EC2 closes it.
const POOL_IDLE: Duration = Duration::from_secs(45);

/// The most idle connections. A full read makes one call for the route tables and three for each zone with gateways: ten
/// at once for three zones. A batch of route changes uses the same connections.
const POOL_MAX_IDLE: usize = 12;

#[derive(Debug, Clone)]
pub(crate) struct Sockets {
    client: Client<TimeoutConnector<HttpsConnector<proxy::Connector<Dial>>>, SdkBody>,
    delivery: DeliveryLimit,
}

impl Sockets {
    /// `connect_timeout`: for TCP, the proxy and TLS together.
    pub(crate) fn new(
        mut tls: rustls::ClientConfig,
        connect_timeout: Duration,
        proxy: Proxy,
        names: Names,
    ) -> Self {
        let mut tcp = Tcp::new_with_resolver(names);
        // The TLS connector checks the URL scheme.
        tcp.enforce_http(false);
        // A request must not wait for the acknowledgement of the previous one.
        tcp.set_nodelay(true);
        // HTTP/1.1 only. With HTTP/2 a given-up request would not close the connection, and its data could still be
        // delivered.
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        let tls = Arc::new(tls);
        let delivery = DeliveryLimit::default();
        let dial = Dial { tcp, delivery: delivery.clone() };
        let connector = proxy::Connector::new(dial, Arc::clone(&tls), proxy);
        let mut connector = TimeoutConnector::new(HttpsConnector::from((connector, tls)));
        connector.set_connect_timeout(Some(connect_timeout));
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(POOL_IDLE)
            .pool_max_idle_per_host(POOL_MAX_IDLE)
            .build(connector);
        Self { client, delivery }
    }
}

impl HttpClient for Sockets {
    /// Only mutations set a read timeout, because they must not arrive later. The connect timeout is the same for all calls.
    fn http_connector(&self, settings: &HttpConnectorSettings, _: &RuntimeComponents) -> SharedHttpConnector {
        if let Some(timeout) = settings.read_timeout() {
            self.delivery.set(timeout);
        }
        SharedHttpConnector::new(self.clone())
    }
}

impl HttpConnector for Sockets {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let mut request = match request.try_into_http1x() {
            Ok(request) => request,
            Err(error) => return HttpConnectorFuture::ready(Err(ConnectorError::user(error.into()))),
        };
        let used = capture_connection(&mut request);
        let answer = self.client.request(request);
        HttpConnectorFuture::new(async move {
            let answer = answer.await.map_err(|error| ConnectorError::io(error.into()))?;
            // After an answer like 503, the next call takes another connection, which may lead to another server.
            if answer.status().is_server_error()
                && let Some(connection) = used.connection_metadata().as_ref()
            {
                connection.poison();
            }
            HttpResponse::try_from(answer.map(SdkBody::from_body_1_x))
                .map_err(|error| ConnectorError::other(error.into(), None))
        })
    }
}

/// How long the kernel may try to deliver written data, in milliseconds. 0 until the first change: the kernel's default.
#[derive(Debug, Clone, Default)]
struct DeliveryLimit(Arc<AtomicU64>);

impl DeliveryLimit {
    fn set(&self, timeout: Duration) {
        self.0.store(u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX), Ordering::SeqCst);
    }

    fn ms(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}

#[derive(Clone)]
struct Dial {
    tcp: Tcp<Names>,
    delivery: DeliveryLimit,
}

impl Service<Uri> for Dial {
    type Response = Socket;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Socket, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.tcp.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        let (connecting, delivery) = (self.tcp.call(to), self.delivery.clone());
        Box::pin(async move {
            let tcp = connecting.await?;
            tcp.inner().set_zero_linger()?;
            Ok(Socket { tcp, delivery, applied_ms: 0 })
        })
    }
}

struct Socket {
    tcp: TokioIo<TcpStream>,
    delivery: DeliveryLimit,
    applied_ms: u64,
}

impl Socket {
    /// The call timeout is part of the policy, and may have changed since the connection was opened.
    fn limit_delivery(&mut self) -> io::Result<()> {
        let limit_ms = self.delivery.ms();
        if limit_ms != self.applied_ms {
            let limit = Duration::from_millis(limit_ms);
            socket2::SockRef::from(self.tcp.inner()).set_tcp_user_timeout(Some(limit))?;
            self.applied_ms = limit_ms;
        }
        Ok(())
    }
}

impl Connection for Socket {
    fn connected(&self) -> Connected {
        self.tcp.connected()
    }
}

impl Read for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_read(context, buffer)
    }
}

impl Write for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.limit_delivery()?;
        Pin::new(&mut self.tcp).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(context)
    }

    /// Nothing to do: dropping the socket closes it. TLS has already written its last message; that never waits,
    /// because a request is far smaller than the socket buffer.
    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
