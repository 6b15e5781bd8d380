//! A connection to a certain node.

use crate::certificate_recheck::CertificateRecheck;
use crate::credentials::Credentials;
use crate::peer::{Meant, Peer};
use crate::refusal::{Refused, find_source};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use std::io::{self, BufRead};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::codegen::Service;
use tonic::codegen::http::Uri;
use tonic::transport::{Channel, Endpoint, Error};

/// The server name that rustls requires. It is not sent, and not verified.
const SERVER_NAME: &str = "node.invalid";

/// The size of the first read. The other side first sends its HTTP/2 settings, which have some tens of bytes.
const FIRST_BYTES: usize = 1_024;

/// Opens connections to one address, as often as needed.
#[derive(Debug, Clone)]
pub struct Dialer {
    endpoint: Endpoint,
    connector: Option<Connector>,
}

impl Dialer {
    /// `connect_timeout`: how long opening a connection may take. With `credentials` the other side must prove that it
    /// is the expected node.
    pub fn new(
        endpoint: Endpoint,
        connect_timeout: Duration,
        credentials: Option<&Credentials>,
        meant: Meant,
    ) -> Self {
        match credentials {
            None => Self { endpoint: endpoint.connect_timeout(connect_timeout), connector: None },
            Some(credentials) => {
                let connector = Connector { credentials: credentials.clone(), meant, connect_timeout };
                Self { endpoint, connector: Some(connector) }
            }
        }
    }

    /// Sets a timeout for each call.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { endpoint: self.endpoint.timeout(timeout), ..self }
    }

    /// Opens a connection.
    ///
    /// # Errors
    /// Why there is no connection.
    pub async fn connect(&self) -> Result<Channel, Error> {
        match &self.connector {
            None => self.endpoint.connect().await,
            Some(connector) => self.endpoint.connect_with_connector(connector.clone()).await,
        }
    }

    /// Opens the connection when it is first needed, and again after it has failed.
    pub fn connect_lazy(&self) -> Channel {
        match &self.connector {
            None => self.endpoint.connect_lazy(),
            Some(connector) => self.endpoint.connect_with_connector_lazy(connector.clone()),
        }
    }
}

/// Opens TLS connections, always with the newest certificate.
#[derive(Debug, Clone)]
struct Connector {
    credentials: Credentials,
    meant: Meant,
    connect_timeout: Duration,
}

type Connecting = Pin<Box<dyn Future<Output = io::Result<TokioIo<TlsConnection>>> + Send>>;

impl Service<Uri> for Connector {
    type Response = TokioIo<TlsConnection>;
    type Error = io::Error;
    type Future = Connecting;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Connecting {
        let this = self.clone();
        Box::pin(async move {
            let late = |_| {
                let words = format!("no connection within {:?}", this.connect_timeout);
                io::Error::new(io::ErrorKind::TimedOut, words)
            };
            let stream = timeout(this.connect_timeout, this.open(&uri)).await.map_err(late)??;
            Ok(TokioIo::new(stream))
        })
    }
}

impl Connector {
    /// In TLS 1.3 the server verifies the client's certificate after the client's handshake is complete. So this waits
    /// for the first bytes of the server, its HTTP/2 settings. If the server refuses the certificate, the connection
    /// fails here and not in the first call.
    async fn open(&self, uri: &Uri) -> io::Result<TlsConnection> {
        let host = uri.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
        let port = uri.port_u16().unwrap_or_default();
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        let client = self.credentials.client(self.meant.clone()).map_err(io::Error::other)?;
        let name = ServerName::try_from(SERVER_NAME).map_err(io::Error::other)?;
        let connector = TlsConnector::from(Arc::new(client));
        let mut stream = connector.connect(name, stream).await.map_err(with_reason)?;
        let mut first = vec![0; FIRST_BYTES];
        let read = stream.read(&mut first).await.map_err(with_reason)?;
        if read == 0 {
            return Err(hung_up());
        }
        first.truncate(read);
        let shown = stream.get_ref().1.peer_certificates();
        let peer = Peer::Server(self.meant.clone());
        let recheck = CertificateRecheck::new(self.credentials.clone(), peer, shown);
        Ok(TlsConnection { stream, first: io::Cursor::new(first), recheck })
    }
}

/// Inside the error of a connection whose other side has ended the handshake.
#[derive(Debug, thiserror::Error)]
#[error("the other side refuses this certificate ({0:?}): see its log")]
pub struct RefusedByPeer(rustls::AlertDescription);

/// Replaces an error by a readable reason. For a TLS alert only the log of the other side has the reason.
fn with_reason(error: io::Error) -> io::Error {
    if let Some(refused) = find_source::<Refused>(&error) {
        return io::Error::new(io::ErrorKind::PermissionDenied, refused.clone());
    }
    match find_source::<rustls::Error>(&error) {
        Some(rustls::Error::AlertReceived(alert)) => {
            io::Error::new(io::ErrorKind::PermissionDenied, RefusedByPeer(*alert))
        }
        Some(rustls::Error::InvalidMessage(_)) => {
            io::Error::new(io::ErrorKind::InvalidData, "the other side does not speak TLS: check its `[tls]`")
        }
        None if matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => {
            hung_up()
        }
        _ => error,
    }
}

/// The error if the other side closes a new connection and gives no reason. A node does so above its limits: a reason would cost it a
/// handshake. Its kind is `ConnectionAborted`, and a later attempt can succeed.
fn hung_up() -> io::Error {
    let words = "the other side closes new connections at once: probably there are too many from this address or with this certificate. \
                 Its log says which limit is reached";
    io::Error::new(io::ErrorKind::ConnectionAborted, words)
}

/// A connection on which both sides have verified each other.
#[derive(Debug)]
struct TlsConnection {
    stream: TlsStream<TcpStream>,
    /// The bytes that were read while connecting.
    first: io::Cursor<Vec<u8>>,
    recheck: CertificateRecheck,
}

impl AsyncRead for TlsConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.recheck.check(context)?;
        let first = self.first.fill_buf()?;
        if first.is_empty() {
            return Pin::new(&mut self.stream).poll_read(context, into);
        }
        let taken = first.len().min(into.remaining());
        into.put_slice(&first[..taken]);
        self.first.consume(taken);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for TlsConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.recheck.check(context)?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
