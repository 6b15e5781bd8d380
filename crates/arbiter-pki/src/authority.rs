//! The CA, and the certificates that it issues.

use crate::PkiError;
use arbiter_tls::{Identity, SECONDS_PER_DAY, Who, authority_uri, days, wall_seconds};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, SanType,
};
use time::OffsetDateTime;

/// New certificates are valid from this many seconds ago, for hosts whose clock is behind.
const CLOCKS_DIFFER_SECONDS: u64 = 300;

/// The last second of the year 9999, which RFC 5280 reserves for a certificate without an expiry date.
const NO_END: u64 = 253_402_300_799;

/// When a certificate is valid, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub not_before: u64,
    pub not_after: u64,
}

impl Validity {
    /// Valid from now on for so many days. It begins a little earlier, for hosts whose clock is behind.
    pub fn days(days: u32) -> Self {
        let now = wall_seconds();
        Self {
            not_before: now.saturating_sub(CLOCKS_DIFFER_SECONDS),
            not_after: now.saturating_add(u64::from(days).saturating_mul(SECONDS_PER_DAY)),
        }
    }
}

pub struct Issued {
    pub certificate: String,
    pub key: String,
}

/// A certificate authority.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    cluster: String,
    certificate: String,
    /// When it expires, in seconds since 1970.
    not_after: u64,
}

fn not_made(error: impl std::fmt::Display) -> PkiError {
    PkiError::NotMade(error.to_string())
}

fn at(seconds: u64) -> Result<OffsetDateTime, PkiError> {
    let seconds = i64::try_from(seconds).map_err(not_made)?;
    OffsetDateTime::from_unix_timestamp(seconds).map_err(not_made)
}

/// The parameters that all certificates share.
fn params(uri: String, name: String, validity: Validity) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI(uri.try_into().map_err(not_made)?)];
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = at(validity.not_before)?;
    params.not_after = at(validity.not_after)?;
    Ok(params)
}

fn params_of_authority(cluster: &str, validity: Validity) -> Result<CertificateParams, PkiError> {
    let mut params =
        params(authority_uri(cluster), format!("Route Arbiter authority of {cluster}"), validity)?;
    // It may issue certificates for nodes and people, but not for other authorities.
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn params_of_holder(identity: &Identity, validity: Validity) -> Result<CertificateParams, PkiError> {
    let mut params = params(identity.to_string(), identity.to_string(), validity)?;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if matches!(identity.who, Who::Node(_)) {
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
    }
    Ok(params)
}

/// A new key with a certificate that it signs itself, and that has no end. Only an access list can vouch for it.
///
/// # Errors
/// The certificate can't be created.
pub fn self_signed(identity: &Identity) -> Result<Issued, PkiError> {
    let key = KeyPair::generate().map_err(not_made)?;
    let params = params_of_holder(identity, Validity { not_before: 0, not_after: NO_END })?;
    Ok(Issued { certificate: params.self_signed(&key).map_err(not_made)?.pem(), key: key.serialize_pem() })
}

impl Authority {
    /// Creates a CA for a cluster. Also returns its files' content.
    ///
    /// # Errors
    /// The certificate can't be created.
    pub fn found(cluster: &str, validity: Validity) -> Result<(Self, Issued), PkiError> {
        let key = KeyPair::generate().map_err(not_made)?;
        let params = params_of_authority(cluster, validity)?;
        let certificate = params.self_signed(&key).map_err(not_made)?.pem();
        let issued = Issued { certificate: certificate.clone(), key: key.serialize_pem() };
        let (cluster, not_after) = (cluster.to_owned(), validity.not_after);
        Ok((Self { issuer: Issuer::new(params, key), cluster, certificate, not_after }, issued))
    }

    /// Opens an existing authority from its certificate, the expiry date in it, and its key.
    ///
    /// # Errors
    /// The key is invalid.
    pub fn of(cluster: &str, certificate: String, not_after: u64, key: &str) -> Result<Self, PkiError> {
        let key = KeyPair::from_pem(key).map_err(not_made)?;
        // Only the issuer's name is written into the certificates, so the validity does not matter here.
        let params = params_of_authority(cluster, Validity::days(1))?;
        let cluster = cluster.to_owned();
        Ok(Self { issuer: Issuer::new(params, key), cluster, certificate, not_after })
    }

    /// The name of its cluster.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Its own certificate in PEM. All nodes and people need it to verify the others.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// Shortens a validity, so that it ends with the CA at the latest: many TLS programs refuse what an expired
    /// authority has issued.
    ///
    /// # Errors
    /// The CA has expired.
    pub fn shorten(&self, validity: Validity) -> Result<Validity, PkiError> {
        match wall_seconds().checked_sub(self.not_after) {
            Some(seconds) => Err(PkiError::AuthorityExpired(days(seconds))),
            None => Ok(Validity { not_after: validity.not_after.min(self.not_after), ..validity }),
        }
    }

    /// Issues a certificate with a new key.
    ///
    /// # Errors
    /// The certificate can't be created.
    pub fn issue(&self, identity: &Identity, validity: Validity) -> Result<Issued, PkiError> {
        let key = KeyPair::generate().map_err(not_made)?;
        Ok(Issued { certificate: self.certify(identity, &key, validity)?, key: key.serialize_pem() })
    }

    /// Issues a certificate for an existing key.
    ///
    /// # Errors
    /// The key is invalid, or the certificate can't be created.
    pub fn renew(&self, identity: &Identity, key: &str, validity: Validity) -> Result<String, PkiError> {
        self.certify(identity, &KeyPair::from_pem(key).map_err(not_made)?, validity)
    }

    fn certify(&self, identity: &Identity, key: &KeyPair, validity: Validity) -> Result<String, PkiError> {
        Ok(params_of_holder(identity, validity)?.signed_by(key, &self.issuer).map_err(not_made)?.pem())
    }
}
