//! Reads a certificate, and verifies its chain.

use crate::identity::Identity;
use crate::refusal::RefusalReason;
use arbiter_core::ids::Fingerprint;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TlsSide {
    /// To accept connections.
    Server,
    /// To open connections.
    Client,
}

/// The cryptography provider: ring.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, and the provider that has one needs cmake"
)]
pub(crate) fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

pub(crate) fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

/// A time after the expiry of every certificate.
const AFTER_ALL_TIMES: UnixTime = at_second(1 << 40);

pub(crate) const fn at_second(second: u64) -> UnixTime {
    UnixTime::since_unix_epoch(std::time::Duration::from_secs(second))
}

pub(crate) fn uris(certificate: &CertificateDer<'_>) -> Result<Vec<String>, RefusalReason> {
    let parsed = EndEntityCert::try_from(certificate)?;
    Ok(parsed.valid_uri_names().map(str::to_owned).collect())
}

/// The identity in a certificate. It is not verified here.
pub(crate) fn identity(certificate: &CertificateDer<'_>) -> Result<Identity, RefusalReason> {
    let uris = uris(certificate)?;
    let mut ours = uris.iter().filter(|uri| Identity::is_meant(uri));
    match (ours.next(), ours.next()) {
        (None, _) => Err(RefusalReason::NoIdentity),
        (Some(uri), None) => {
            uri.parse().map_err(|error| RefusalReason::BadIdentity(format!("`{uri}`: {error}")))
        }
        (Some(_), Some(_)) => Err(RefusalReason::BadIdentity("it names more than one holder".to_owned())),
    }
}

/// Verifies a certificate chain at a time and for a side. The certificate itself comes first.
///
/// The CAs may have expired: webpki does not check that. So a forgotten date does not cut the nodes off from each
/// other.
pub(crate) fn chain(
    authorities: &[TrustAnchor<'_>],
    chain: &[CertificateDer<'_>],
    side: TlsSide,
    now: UnixTime,
) -> Result<(), RefusalReason> {
    let (first, between) = chain.split_first().ok_or(RefusalReason::NoIdentity)?;
    let usage = match side {
        TlsSide::Server => KeyUsage::server_auth(),
        TlsSide::Client => KeyUsage::client_auth(),
    };
    let parsed = EndEntityCert::try_from(first)?;
    parsed.verify_for_usage(algorithms().all, authorities, between, now, usage, None, None)?;
    Ok(())
}

/// When a certificate expires, in seconds since 1970. webpki tells it only in its error for an expired certificate, so
/// this verifies with a time far in the future.
pub(crate) fn not_after(certificate: &CertificateDer<'_>) -> Option<u64> {
    let parsed = EndEntityCert::try_from(certificate).ok()?;
    let usage = KeyUsage::client_auth();
    match parsed.verify_for_usage(algorithms().all, &[], &[], AFTER_ALL_TIMES, usage, None, None) {
        Err(webpki::Error::CertExpired { not_after, .. }) => Some(not_after.as_secs()),
        _ => None,
    }
}

/// When a certificate becomes valid, found in the same way.
pub(crate) fn not_before(certificate: &CertificateDer<'_>) -> u64 {
    let Ok(parsed) = EndEntityCert::try_from(certificate) else { return 0 };
    match parsed.verify_for_usage(
        algorithms().all,
        &[],
        &[],
        at_second(0),
        KeyUsage::client_auth(),
        None,
        None,
    ) {
        Err(webpki::Error::CertNotValidYet { not_before, .. }) => not_before.as_secs(),
        _ => 0,
    }
}

pub(crate) fn fingerprint(certificate: &CertificateDer<'_>) -> Fingerprint {
    Fingerprint(hex::encode(ring::digest::digest(&ring::digest::SHA256, certificate)))
}

/// Whether it names itself as its issuer. This verifies nothing.
pub(crate) fn is_self_signed(certificate: &CertificateDer<'_>) -> bool {
    EndEntityCert::try_from(certificate).is_ok_and(|parsed| parsed.issuer() == parsed.subject())
}
