//! Verifies the other side's certificate again while a connection is open.
//!
//! The connection ends when neither the access list nor a CA vouches for the certificate any more. The wall
//! clock is read only once, in the handshake, so a clock that jumps closes no connection.

use crate::credentials::Credentials;
use crate::peer::Peer;
use crate::refusal::Refused;
use crate::trusted::Trusted;
use crate::verify;
use arbiter_core::access::AccessList;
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
    /// The files and the list that it was last verified with. Nothing else can change the result.
    verified_by: (Weak<Trusted>, Weak<AccessList>),
    /// When the certificate expires, by both clocks. `None` after that, if it is still accepted.
    ends: Option<(Instant, UnixTime)>,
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
        let ends = Some((ends, at.max(verify::at_second(last_second + 1))));
        Self { credentials, peer, chain, at, verified_by: Default::default(), ends, next }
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
            if let Some((_, expired)) = self.ends.take_if(|(ends, _)| now >= *ends) {
                (self.at, self.verified_by) = (expired, Default::default());
            }

            let files = Arc::downgrade(&self.credentials.trusted());
            let list = Arc::downgrade(&self.credentials.access().borrow());
            if !files.ptr_eq(&self.verified_by.0) || !list.ptr_eq(&self.verified_by.1) {
                self.credentials.verify(&self.peer, &self.chain, self.at)?;
                self.verified_by = (files, list);
            }

            let next = now + RECHECK_EVERY;
            self.next.as_mut().reset(self.ends.map_or(next, |(ends, _)| ends.min(next)));
        }
        Ok(())
    }
}
