//! An accepted connection and its caller.

use crate::client::{Client, host};
use crate::hangup::{ConnectionGuard, Hangup};
use crate::identity::{Identity, Who};
use crate::quota::QuotaGuard;
use crate::trusted::Shown;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

/// The caller of a request. Each request has it among its extensions.
#[derive(Debug, Clone, Default)]
pub struct Caller {
    pub address: Option<SocketAddr>,
    /// From the certificate; `None` without TLS.
    pub identity: Option<Arc<Identity>>,
    /// Whether the caller is a node of this cluster: by its certificate, or without TLS by its address.
    pub node: bool,
    /// `None` without TLS.
    pub certificate: Option<Shown>,
    /// It is on this node's host, and has this node's key. Its identity is then that of a viewer.
    pub is_root: bool,
    /// Closes the connection.
    pub hangup: Hangup,
}

impl Caller {
    /// The client whose limits apply to this caller: by its certificate, otherwise by its address.
    pub fn client(&self) -> Option<Client> {
        let known = self.identity.as_ref().filter(|identity| identity.who != Who::Guest);
        let certified = known.map(|identity| Client::Certified(identity.to_string()));
        certified.or_else(|| self.address.map(|address| Client::At(host(address.ip()))))
    }
}

/// An accepted connection.
#[derive(Debug)]
pub struct Connection {
    stream: Stream,
    caller: Caller,
    guard: ConnectionGuard,
    _place: QuotaGuard<Client>,
}

#[derive(Debug)]
pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl Connection {
    pub(crate) const fn new(
        stream: Stream,
        caller: Caller,
        guard: ConnectionGuard,
        place: QuotaGuard<Client>,
    ) -> Self {
        Self { stream, caller, guard, _place: place }
    }
}

impl Connected for Connection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.guard.check(context)?;
        std::task::ready!(self.guard.may_read(context));
        let before = into.filled().len();
        let done = match &mut self.stream {
            Stream::Plain(stream) => Pin::new(stream).poll_read(context, into),
            Stream::Tls(stream) => Pin::new(stream).poll_read(context, into),
        };
        self.guard.has_read(into.filled().len().saturating_sub(before));
        done
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.guard.check(context)?;
        match &mut self.stream {
            Stream::Plain(stream) => Pin::new(stream).poll_write(context, bytes),
            Stream::Tls(stream) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.guard.check(context)?;
        match &mut self.stream {
            Stream::Plain(stream) => Pin::new(stream).poll_flush(context),
            Stream::Tls(stream) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.guard.check(context)?;
        match &mut self.stream {
            Stream::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            Stream::Tls(stream) => Pin::new(stream).poll_shutdown(context),
        }
    }
}
