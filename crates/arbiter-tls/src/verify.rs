//! Verifies the other side's certificate.

use crate::identity::{Identity, Who};
use crate::peer::Meant;
use crate::refusal::{RefusalReason, Refused};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, RootCertStore,
    SignatureScheme,
};
use std::sync::Arc;
use webpki::{EndEntityCert, KeyUsage};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TlsSide {
    /// To accept connections.
    Server,
    /// To open connections.
    Client,
}

/// The cryptography provider: ring.
pub(crate) fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

/// A time after the expiry of every certificate.
const AFTER_ALL_TIMES: UnixTime = UnixTime::since_unix_epoch(std::time::Duration::from_secs(1 << 40));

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
/// The authorities may have expired: webpki does not check that. So a forgotten date does not cut the nodes off from each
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

/// Verifies the certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub roots: Arc<RootCertStore>,
    /// This node's cluster.
    pub cluster: String,
    /// Other clusters whose nodes may follow this one.
    pub followers: Vec<String>,
}

impl ClientVerifier {
    pub fn verify(&self, chain_shown: &[CertificateDer<'_>], now: UnixTime) -> Result<Identity, Refused> {
        let identity = verified_identity(&self.roots, chain_shown, TlsSide::Client, now)?;
        let follows = matches!(identity.who, Who::Node(_)) && self.followers.contains(&identity.cluster);
        if identity.cluster == self.cluster || follows {
            return Ok(identity);
        }
        let (theirs, meant) = (identity.cluster.clone(), self.cluster.clone());
        Err(Refused { claims: Some(identity), why: RefusalReason::OtherCluster { theirs, meant } })
    }
}

/// Verifies the certificate of a server.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    pub roots: Arc<RootCertStore>,
    pub meant: Meant,
}

impl ServerVerifier {
    pub fn verify(&self, chain_shown: &[CertificateDer<'_>], now: UnixTime) -> Result<Identity, Refused> {
        let identity = verified_identity(&self.roots, chain_shown, TlsSide::Server, now)?;
        let meant = &self.meant;
        let why = match &identity.who {
            _ if identity.cluster != meant.cluster => {
                RefusalReason::OtherCluster { theirs: identity.cluster.clone(), meant: meant.cluster.clone() }
            }
            Who::Person { .. } => RefusalReason::NotANode,
            Who::Node(theirs) => match meant.node {
                Some(node) if node != *theirs => RefusalReason::OtherNode { theirs: *theirs, meant: node },
                _ => return Ok(identity),
            },
        };
        Err(Refused { claims: Some(identity), why })
    }
}

/// Verifies a chain, and returns the identity in it.
fn verified_identity(
    roots: &RootCertStore,
    chain_shown: &[CertificateDer<'_>],
    side: TlsSide,
    now: UnixTime,
) -> Result<Identity, Refused> {
    let first = chain_shown.first().ok_or(Refused { claims: None, why: RefusalReason::NoIdentity })?;
    let claims = identity(first);
    if let Err(why) = chain(&roots.roots, chain_shown, side, now) {
        return Err(Refused { claims: claims.ok(), why });
    }
    claims.map_err(|why| Refused { claims: None, why })
}

fn refuse(refused: Refused) -> Error {
    Error::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(refused))))
}

fn full_chain<'a>(first: &CertificateDer<'a>, between: &[CertificateDer<'a>]) -> Vec<CertificateDer<'a>> {
    std::iter::once(first).chain(between).cloned().collect()
}

impl ClientCertVerifier for ClientVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Each side has only one certificate, and sends it without a hint.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(&full_chain(end_entity, intermediates), now).map_err(refuse)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("TLS 1.3 only".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(&full_chain(end_entity, intermediates), now).map_err(refuse)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("TLS 1.3 only".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}
