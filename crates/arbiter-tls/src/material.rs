//! The files of a node or person: the CAs, the certificate and its key.

mod pem;

use self::pem::{Wanted, Wrong};
use crate::identity::{Identity, Who, authority_uri};
use crate::refusal::RefusalReason;
use crate::verify::{self, TlsSide};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, TrustAnchor, UnixTime};
use rustls::sign::CertifiedKey;
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The longest accepted file: a bundle of about a hundred authorities.
const FILE_BYTES_MAX: u64 = 256 * 1024;

/// The most certificates in one file.
pub(crate) const CERTIFICATES_MAX: usize = 100;

/// The permission bits that a key must not have: only its owner may write it, and only its owner and group may read it.
const KEY_MODE_REFUSED: u32 = 0o027;

/// The paths of the files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Files {
    /// The trusted authorities: certificates in PEM.
    pub ca: PathBuf,
    /// This side's certificate in PEM, followed by its intermediates if there are any.
    pub certificate: PathBuf,
    /// This side's key in PEM.
    pub key: PathBuf,
}

impl Files {
    /// The certificates of a file in plain PEM.
    ///
    /// # Errors
    /// What the file has instead, and how to get certificates from it.
    pub fn certificates_in(file: &Path, bytes: &[u8]) -> Result<String, Problem> {
        plain_pem(file, bytes, Wanted::Certificates)
    }

    /// The same for private keys.
    ///
    /// # Errors
    /// What the file has instead, and how to get a key from it.
    pub fn keys_in(file: &Path, bytes: &[u8]) -> Result<String, Problem> {
        plain_pem(file, bytes, Wanted::Key)
    }
}

fn plain_pem(file: &Path, bytes: &[u8], wanted: Wanted) -> Result<String, Problem> {
    pem::read(bytes, wanted).map_err(|Wrong { what, help }| Problem {
        file: file.to_owned(),
        what,
        help: help.to_owned(),
    })
}

/// One problem with the files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub file: PathBuf,
    pub what: String,
    pub help: String,
}

/// All problems with the files.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct LoadError {
    pub problems: Vec<Problem>,
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, Problem { file, what, help }) in self.problems.iter().enumerate() {
            let between = if i == 0 { "" } else { "; " };
            write!(f, "{between}{}: {what} ({help})", file.display())?;
        }
        Ok(())
    }
}

/// The content of the files after all checks.
pub(crate) struct Material {
    pub roots: Arc<RootCertStore>,
    /// Those of them that `arbiterctl pki init` has made for this side's cluster.
    pub own_authorities: Vec<TrustAnchor<'static>>,
    pub own: Arc<CertifiedKey>,
    pub identity: Identity,
    /// When this side's certificate expires, in seconds since 1970.
    pub not_after: u64,
    /// When each trusted authority expires, in the order of the file.
    pub authorities_end: Vec<u64>,
    /// When the last trusted authority expires that vouches for this side's certificate. `None` if none does.
    pub issuer_end: Option<u64>,
    /// Why others will refuse this certificate, for example because it has expired. It is not an error here: a node
    /// whose certificate expires must still start.
    pub warning: Option<RefusalReason>,
}

/// The raw content of the files. It shows whether they have changed.
#[derive(PartialEq, Eq)]
pub(crate) struct FileContents {
    ca: Vec<u8>,
    certificate: Vec<u8>,
    key: Vec<u8>,
}

/// Collects problems.
#[derive(Default)]
struct ProblemList(Vec<Problem>);

impl ProblemList {
    fn add(&mut self, file: &Path, what: impl Into<String>, help: &str) {
        self.0.push(Problem { file: file.to_owned(), what: what.into(), help: help.to_owned() });
    }

    fn fail<T>(self) -> Result<T, LoadError> {
        Err(LoadError { problems: self.0 })
    }
}

impl FileContents {
    /// A certificate that is its own CA, and is in no file.
    pub fn self_signed(certificate: &str, key: &str) -> Self {
        Self { ca: certificate.into(), certificate: certificate.into(), key: key.into() }
    }

    /// The CAs in plain PEM. The file may have other things beside them.
    pub fn authorities(&self, files: &Files) -> String {
        Files::certificates_in(&files.ca, &self.ca).unwrap_or_default()
    }

    /// Reads the three files.
    pub fn read(files: &Files) -> Result<Self, LoadError> {
        let mut found = ProblemList::default();
        let ca = read_file(&files.ca, false, &mut found);
        let certificate = read_file(&files.certificate, false, &mut found);
        let key = read_file(&files.key, true, &mut found);
        match (ca, certificate, key) {
            (Some(ca), Some(certificate), Some(key)) if found.0.is_empty() => {
                Ok(Self { ca, certificate, key })
            }
            _ => found.fail(),
        }
    }
}

fn read_file(path: &Path, secret: bool, found: &mut ProblemList) -> Option<Vec<u8>> {
    let opened = File::open(path).and_then(|file| Ok((file.metadata()?, file)));
    let (metadata, file) = match opened {
        Ok(opened) => opened,
        Err(error) => {
            let help =
                "create it with `arbiterctl pki issue` or copy it there, and let this program's user read it";
            found.add(path, format!("it can't be read: {error}"), help);
            return None;
        }
    };
    if !metadata.is_file() {
        found.add(path, "it is not a file", "set the path of a PEM file");
        return None;
    }
    // The mode of the opened file, because the path may lead to another file by now.
    let mode = std::os::unix::fs::PermissionsExt::mode(&metadata.permissions()) & 0o777;
    let mut bytes = Vec::new();
    match file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes) {
        Ok(read) if u64::try_from(read).is_ok_and(|read| read <= FILE_BYTES_MAX) => {}
        Ok(_) => {
            found.add(path, format!("it has more than {FILE_BYTES_MAX} bytes"), "check the path");
            return None;
        }
        Err(error) => {
            found.add(path, format!("it can't be read: {error}"), "check the disk");
            return None;
        }
    }
    // Anyone may read a certificate. If one is here by mistake, its content is the problem.
    if secret && mode & KEY_MODE_REFUSED != 0 && !pem::has_only_certificates(&bytes) {
        let what = format!("users other than its owner can access this key: its mode is {mode:03o}");
        found.add(
            path,
            what,
            &format!("run `chmod 600 {}`; if somebody may have read it, create a new key", path.display()),
        );
        return None;
    }
    Some(bytes)
}

impl Material {
    /// Parses and checks the files.
    pub fn of(files: &Files, bytes: &FileContents, now: UnixTime) -> Result<Self, LoadError> {
        let mut found = ProblemList::default();
        let authorities = certificates(&files.ca, &bytes.ca, &mut found);
        // One whose end can't be read never raises an alarm.
        let end = |authority| verify::not_after(authority).unwrap_or(u64::MAX);
        let authorities_end: Vec<_> = authorities.iter().map(end).collect();
        let names: Vec<_> = authorities.iter().map(|it| verify::uris(it).unwrap_or_default()).collect();
        let roots = roots(&files.ca, authorities, &mut found);
        let chain = own_first(certificates(&files.certificate, &bytes.certificate, &mut found));
        let key = key(&files.key, &bytes.key, &mut found);
        let identity = chain.first().and_then(|first| match verify::identity(first) {
            Ok(identity) => Some(identity),
            Err(why) => {
                found.add(&files.certificate, why.to_string(), "create one with `arbiterctl pki issue`");
                None
            }
        });
        let own = key.and_then(|key| own(files, chain.clone(), key, &mut found));
        let (Some(own), Some(identity), true) = (own, identity, found.0.is_empty()) else {
            return found.fail();
        };
        let Some(not_after) = chain.first().and_then(verify::not_after) else {
            found.add(&files.certificate, "its expiry date can't be read", "issue it again");
            return found.fail();
        };
        // A node accepts connections as well as opening them.
        let called = matches!(identity.who, Who::Node(_)).then_some(TlsSide::Server);
        let mut sides = called.into_iter().chain([TlsSide::Client]);
        let warning = sides.find_map(|side| verify::chain(&roots.roots, &chain, side, now).err());
        if let Some((why, help)) = warning.as_ref().and_then(|why| Some((why, help_against(why)?))) {
            found.add(&files.certificate, why.to_string(), help);
            return found.fail();
        }
        let vouching = roots.roots.iter().zip(&authorities_end).filter_map(|(authority, end)| {
            let verified = verify::chain(std::slice::from_ref(authority), &chain, TlsSide::Client, now);
            verified.is_ok().then_some(*end)
        });
        let issuer_end = vouching.max();
        let own_name = authority_uri(&identity.cluster);
        let named = roots.roots.iter().zip(&names).filter(|(_, names)| names.contains(&own_name));
        let own_authorities = named.map(|(authority, _)| authority.clone()).collect();
        let (roots, own) = (Arc::new(roots), Arc::new(own));
        Ok(Self { roots, own_authorities, own, identity, not_after, authorities_end, issuer_end, warning })
    }

    /// Whether others accept this side's certificate at this time.
    pub fn is_valid(&self, now: UnixTime) -> bool {
        !self.own.cert.is_empty()
            && verify::chain(&self.roots.roots, &self.own.cert, TlsSide::Client, now).is_ok()
    }
}

/// What to do if others will always refuse this side's certificate. `None` if it was valid, or will be.
const fn help_against(why: &RefusalReason) -> Option<&'static str> {
    match why {
        RefusalReason::OtherAuthority | RefusalReason::OtherPurpose | RefusalReason::Broken(_) => {
            Some("use a certificate that a CA in `ca` has issued")
        }
        RefusalReason::NameConstraints => Some(
            "use a CA without them; if only the root has them, put the certificate of an intermediate \
             authority into `ca`, in place of the root",
        ),
        _ => None,
    }
}

fn certificates(path: &Path, bytes: &[u8], found: &mut ProblemList) -> Vec<CertificateDer<'static>> {
    let pem = match Files::certificates_in(path, bytes) {
        Ok(pem) => pem,
        Err(problem) => {
            found.0.push(problem);
            return Vec::new();
        }
    };
    let read: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(pem.as_bytes()).take(CERTIFICATES_MAX + 1).collect();
    match read {
        Ok(certificates) if certificates.len() > CERTIFICATES_MAX => {
            let what = format!("there are more than {CERTIFICATES_MAX} certificates in it");
            found.add(path, what, "check the path");
        }
        Ok(certificates) => return certificates,
        Err(error) => {
            found.add(path, format!("a certificate in it can't be read: {error}"), "copy the file again");
        }
    }
    Vec::new()
}

/// The certificate with an identity comes first, as TLS needs it. Some programs write the CAs first.
fn own_first(mut chain: Vec<CertificateDer<'static>>) -> Vec<CertificateDer<'static>> {
    if let Some(own) = chain.iter().position(|certificate| verify::identity(certificate).is_ok()) {
        chain[..=own].rotate_right(1);
    }
    chain
}

fn key(path: &Path, bytes: &[u8], found: &mut ProblemList) -> Option<PrivateKeyDer<'static>> {
    let pem = Files::keys_in(path, bytes).map_err(|problem| found.0.push(problem)).ok()?;
    let read = PrivateKeyDer::from_pem_slice(pem.as_bytes());
    read.map_err(|error| {
        found.add(path, format!("the key in it can't be read: {error}"), "copy the file again");
    })
    .ok()
}

fn roots(path: &Path, authorities: Vec<CertificateDer<'static>>, found: &mut ProblemList) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    for certificate in authorities {
        if let Err(error) = roots.add(certificate) {
            found.add(path, format!("a CA in it can't be used: {error}"), "issue it again");
        }
    }
    roots
}

fn own(
    files: &Files,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    found: &mut ProblemList,
) -> Option<CertifiedKey> {
    if chain.is_empty() {
        return None;
    }
    match CertifiedKey::from_der(chain, key, &verify::provider()) {
        Ok(own) => Some(own),
        Err(rustls::Error::InconsistentKeys(_)) => {
            let what = format!("it is not the key of {}", files.certificate.display());
            found.add(&files.key, what, "use the key that belongs to this certificate");
            None
        }
        Err(error) => {
            found.add(
                &files.key,
                format!("the key can't be used: {error}"),
                "use an ECDSA, Ed25519 or RSA key",
            );
            None
        }
    }
}

#[cfg(test)]
mod tests;
