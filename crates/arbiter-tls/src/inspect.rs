//! Reads certificates for display. It verifies nothing.

use crate::identity::{Identity, authority_cluster};
use crate::material::CERTIFICATES_MAX;
use crate::verify;
use arbiter_core::ids::Fingerprint;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject};

/// The content of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    pub identity: Option<Identity>,
    /// The cluster, if this is the certificate of a CA made by `arbiterctl pki init`.
    pub authority_of: Option<String>,
    /// When it expires, in seconds since 1970.
    pub not_after: u64,
    pub fingerprint: Fingerprint,
}

/// Reads the first certificate of a PEM file.
///
/// # Errors
/// The file contains no certificate, or it can't be read.
pub fn certificate(pem: &[u8]) -> Result<Seen, String> {
    CertificateDer::from_pem_slice(pem).map_err(|error| none(&error)).and_then(|der| seen(&der))
}

/// Reads all certificates of a PEM file: the CAs of a `ca` file, or a certificate with its intermediates.
///
/// # Errors
/// The file contains no certificate, or one of them can't be read.
pub fn certificates(pem: &[u8]) -> Result<Vec<Seen>, String> {
    let mut all = Vec::new();
    for (at, der) in CertificateDer::pem_slice_iter(pem).enumerate() {
        if at >= CERTIFICATES_MAX {
            return Err(format!("it has more than {CERTIFICATES_MAX} certificates"));
        }
        let read = der.map_err(|error| error.to_string()).and_then(|der| seen(&der));
        all.push(read.map_err(|why| format!("certificate {} in it: {why}", at + 1))?);
    }
    if all.is_empty() { Err(none(&pem::Error::NoItemsFound)) } else { Ok(all) }
}

fn none(error: &pem::Error) -> String {
    format!("there is no certificate in it: {error}")
}

fn seen(der: &CertificateDer<'_>) -> Result<Seen, String> {
    let not_after = verify::not_after(der).ok_or("its expiry date can't be read")?;
    let uris = verify::uris(der).map_err(|why| why.to_string())?;
    let authority_of = uris.iter().find_map(|uri| authority_cluster(uri));
    Ok(Seen {
        identity: verify::identity(der).ok(),
        authority_of,
        not_after,
        fingerprint: verify::fingerprint(der),
    })
}
