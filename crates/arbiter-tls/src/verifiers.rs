//! What rustls asks in a handshake: whether the other side is accepted, and is the one that is meant.

use crate::identity::{Identity, Who};
use crate::peer::Meant;
use crate::refusal::{RefusalReason, Refused};
use crate::trusted::{Servers, Trusted};
use crate::verify::algorithms;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};
use std::sync::Arc;

/// Verifies the certificates of clients.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub trusted: Arc<Trusted>,
    /// This node's cluster.
    pub cluster: String,
    /// Other clusters whose nodes may follow this one.
    pub followers: Vec<String>,
}

impl ClientVerifier {
    pub fn verify(&self, chain_shown: &[CertificateDer<'_>], now: UnixTime) -> Result<Identity, Refused> {
        let identity = self.trusted.client(chain_shown, now)?;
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
    pub trusted: Arc<Trusted>,
    pub meant: Meant,
    pub servers: Servers,
}

impl ServerVerifier {
    pub fn verify(&self, chain_shown: &[CertificateDer<'_>], now: UnixTime) -> Result<Identity, Refused> {
        let identity = self.trusted.server(chain_shown, &self.servers, now)?;
        let meant = &self.meant;
        let why = match &identity.who {
            _ if identity.cluster != meant.cluster => {
                RefusalReason::OtherCluster { theirs: identity.cluster.clone(), meant: meant.cluster.clone() }
            }
            Who::Person { .. } | Who::Guest => RefusalReason::NotANode,
            Who::Node(theirs) => match meant.node {
                Some(node) if node != *theirs => RefusalReason::OtherNode { theirs: *theirs, meant: node },
                _ => return Ok(identity),
            },
        };
        Err(Refused { claims: Some(identity), why })
    }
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
