//! Verifies the other side's certificate again while a connection is open.
//!
//! The connection ends when the certificate expires, or when no authority in `ca` vouches for it any more. The wall
//! clock is read only once, in the handshake, so a clock that jumps closes no connection.

use crate::credentials::Credentials;
use crate::peer::Peer;
use crate::refusal::{RefusalReason, Refused};
use crate::verify;
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, UnixTime};
use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, Sleep};

/// How soon a certificate is verified again after the files have changed. That takes two signature checks, a fifth of a millisecond.
const RECHECK_EVERY: Duration = Duration::from_secs(5);

/// The other side's certificate, and when it is verified next.
pub(crate) struct CertificateRecheck {
    credentials: Credentials,
    peer: Peer,
    chain: Vec<CertificateDer<'static>>,
    at: UnixTime,
    /// The authorities that it was last verified with. Nothing else can change the result.
    verified_by: Weak<RootCertStore>,
    /// When the certificate expires.
    ends: Instant,
    next: Pin<Box<Sleep>>,
}

impl fmt::Debug for CertificateRecheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CertificateRecheck")
            .field("peer", &self.peer)
            .field("ends", &self.ends)
            .finish_non_exhaustive()
    }
}

impl CertificateRecheck {
    /// Call it right after a successful handshake, with the certificates that the other side has sent.
    pub fn new(credentials: Credentials, peer: Peer, chain: Option<&[CertificateDer<'_>]>) -> Self {
        let chain: Vec<_> =
            chain.unwrap_or_default().iter().map(|shown| shown.clone().into_owned()).collect();
        let (at, now) = (UnixTime::now(), Instant::now());
        let last_second = chain.first().and_then(verify::not_after).unwrap_or_default();
        // A certificate is valid during all of its last second. If the connection ended earlier, a new one could still be opened.
        let valid_for = Duration::from_secs((last_second + 1).saturating_sub(at.as_secs()));
        let ends = now.checked_add(valid_for).unwrap_or(now);
        let next = Box::pin(tokio::time::sleep_until(ends.min(now + RECHECK_EVERY)));
        Self { credentials, peer, chain, at, verified_by: Weak::new(), ends, next }
    }

    /// Returns an error when the connection must end, and logs why. Wakes the task when the next check is due.
    pub fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        self.verify_when_due(context).map_err(|refused| {
            tracing::info!(why = %refused, "a connection ends");
            io::Error::new(io::ErrorKind::PermissionDenied, refused.to_string())
        })
    }

    fn verify_when_due(&mut self, context: &mut Context<'_>) -> Result<(), Refused> {
        while let Poll::Ready(()) = self.next.as_mut().poll(context) {
            let now = Instant::now();
            if now >= self.ends {
                let claims = self.chain.first().and_then(|first| verify::identity(first).ok());
                return Err(Refused { claims, why: RefusalReason::Expired { seconds_ago: 0 } });
            }
            let roots = Arc::downgrade(&self.credentials.roots());
            if !roots.ptr_eq(&self.verified_by) {
                self.credentials.verify(&self.peer, &self.chain, self.at)?;
                self.verified_by = roots;
            }
            self.next.as_mut().reset(self.ends.min(now + RECHECK_EVERY));
        }
        Ok(())
    }
}
