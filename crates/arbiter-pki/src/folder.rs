//! The directory of a CA and the files that it has issued.

use crate::{Authority, Issued, PkiError, Validity};
use arbiter_tls::{Files, Identity, Problem, Who, certificate};
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const OWNER_ONLY: u32 = 0o600;
const WORLD_READABLE: u32 = 0o644;
const FOLDER: u32 = 0o700;

/// The directory of a CA.
#[derive(Debug, Clone)]
pub struct Folder {
    path: PathBuf,
}

/// The paths of a certificate and its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paths {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Folder {
    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into() }
    }

    /// The CA's own files.
    pub fn authority(&self) -> Paths {
        self.named("ca")
    }

    /// The files of a node or person, such as `node-3` or `operator-anna`.
    pub fn of(&self, identity: &Identity) -> Paths {
        self.named(&match &identity.who {
            Who::Node(id) => format!("node-{id}"),
            // Special characters are encoded in the file name as in the URI.
            Who::Person { .. } | Who::Guest => {
                let uri = identity.to_string();
                uri.rsplit('/').take(2).collect::<Vec<_>>().into_iter().rev().collect::<Vec<_>>().join("-")
            }
        })
    }

    fn named(&self, name: &str) -> Paths {
        Paths {
            certificate: self.path.join(format!("{name}.crt")),
            key: self.path.join(format!("{name}.key")),
        }
    }

    /// Creates a new CA in this directory.
    ///
    /// # Errors
    /// The directory contains a CA already, or can't be written.
    pub fn init(&self, cluster: &str, validity: Validity) -> Result<Paths, PkiError> {
        let made = DirBuilder::new().recursive(true).mode(FOLDER).create(&self.path);
        made.map_err(|source| PkiError::File { path: self.path.clone(), source })?;
        let (_, issued) = Authority::found(cluster, validity)?;
        let paths = self.authority();
        write_both(&paths, &issued)?;
        Ok(paths)
    }

    /// Opens the CA in this directory.
    ///
    /// # Errors
    /// There is none, or it can't be used.
    pub fn open(&self) -> Result<Authority, PkiError> {
        let paths = self.authority();
        let unusable = |what| PkiError::Unusable { path: paths.certificate.clone(), what };
        let pem = read_pem(&paths.certificate, Files::certificates_in)?;
        let seen = certificate(pem.as_bytes()).map_err(unusable)?;
        let cluster = seen.authority_of.ok_or_else(|| {
            unusable(
                "it was not made by `arbiterctl pki init`: issue certificates with the program that made it"
                    .to_owned(),
            )
        })?;
        Authority::of(&cluster, pem, seen.not_after, &read_pem(&paths.key, Files::keys_in)?)
    }

    /// Issues a certificate with a new key. It expires with the CA at the latest.
    ///
    /// # Errors
    /// The files exist already, or can't be written, or the CA has expired.
    pub fn issue(&self, identity: &Identity, validity: Validity) -> Result<Paths, PkiError> {
        let authority = self.open()?;
        let issued = authority.issue(identity, authority.shorten(validity)?)?;
        let paths = self.of(identity);
        write_both(&paths, &issued)?;
        Ok(paths)
    }

    /// Replaces a certificate by a new one for the same holder and key. It expires with the CA at the latest. The
    /// file is replaced atomically.
    ///
    /// # Errors
    /// There is no old certificate, or the new one can't be created, or the CA has expired.
    pub fn renew(&self, identity: &Identity, validity: Validity) -> Result<Paths, PkiError> {
        let paths = self.of(identity);
        let unusable = |what| PkiError::Unusable { path: paths.certificate.clone(), what };
        let old = read_pem(&paths.certificate, Files::certificates_in)?;
        let old = certificate(old.as_bytes()).map_err(unusable)?;
        if old.identity.as_ref() != Some(identity) {
            return Err(unusable(format!("it does not belong to `{identity}`")));
        }
        let authority = self.open()?;
        let renewed = authority.renew(
            identity,
            &read_pem(&paths.key, Files::keys_in)?,
            authority.shorten(validity)?,
        )?;
        let new_path = paths.certificate.with_extension("crt.new");
        let failed = |source| PkiError::File { path: new_path.clone(), source };
        // The file of an interrupted run may be overwritten, because it contains no key.
        if let Err(error) = std::fs::remove_file(&new_path)
            && error.kind() != ErrorKind::NotFound
        {
            return Err(failed(error));
        }
        write(&new_path, &renewed, WORLD_READABLE)?;
        std::fs::rename(&new_path, &paths.certificate).map_err(failed)?;
        Ok(paths)
    }
}

/// Reads certificates or keys, also if somebody has saved or copied the file with another program.
fn read_pem(path: &Path, read: fn(&Path, &[u8]) -> Result<String, Problem>) -> Result<String, PkiError> {
    let bytes = std::fs::read(path).map_err(|source| PkiError::File { path: path.to_owned(), source })?;
    read(path, &bytes).map_err(|Problem { file: path, what, help }| PkiError::Unusable {
        path,
        what: format!("{what} ({help})"),
    })
}

/// The key first: with a certificate but no key, a second try would be refused.
fn write_both(paths: &Paths, issued: &Issued) -> Result<(), PkiError> {
    if paths.certificate.exists() {
        return Err(PkiError::Exists(paths.certificate.clone()));
    }
    write(&paths.key, &issued.key, OWNER_ONLY)?;
    write(&paths.certificate, &issued.certificate, WORLD_READABLE)
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), PkiError> {
    let failed = |source: std::io::Error| match source.kind() {
        ErrorKind::AlreadyExists => PkiError::Exists(path.to_owned()),
        _ => PkiError::File { path: path.to_owned(), source },
    };
    let mut file: File =
        OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failed)?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_tls::{Role, SECONDS_PER_DAY};
    use std::os::unix::fs::PermissionsExt;

    fn mode(path: &Path) -> u32 {
        std::fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn keys_are_readable_by_their_owner_only_and_never_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path().join("pki"));
        let authority = pki.init("vpn", Validity::days(10)).unwrap();
        assert_eq!((mode(&authority.key), mode(&authority.certificate)), (0o600, 0o644));
        assert!(matches!(pki.init("vpn", Validity::days(10)), Err(PkiError::Exists(_))));
        let anna = Identity::person("vpn", Role::Operator, "anna/b");
        let made = pki.issue(&anna, Validity::days(1)).unwrap();
        assert_eq!(made.key.file_name().unwrap(), "operator-anna%2Fb.key");
        assert_eq!(mode(&made.key), 0o600);
        let key = std::fs::read(&made.key).unwrap();
        assert!(matches!(pki.issue(&anna, Validity::days(1)), Err(PkiError::Exists(_))));
        // An existing key is enough for a refusal.
        std::fs::remove_file(&made.certificate).unwrap();
        assert!(matches!(pki.issue(&anna, Validity::days(1)), Err(PkiError::Exists(_))));
        assert_eq!(std::fs::read(&made.key).unwrap(), key);
    }

    #[test]
    fn a_renewal_keeps_the_key() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path());
        pki.init("vpn", Validity::days(10)).unwrap();
        let node: Identity = "arbiter://vpn/node/3".parse().unwrap();
        assert!(pki.renew(&node, Validity::days(9)).is_err(), "there is none");
        let made = pki.issue(&node, Validity::days(1)).unwrap();
        let (key, old) = (std::fs::read(&made.key).unwrap(), std::fs::read(&made.certificate).unwrap());
        assert_eq!(pki.renew(&node, Validity::days(9)).unwrap(), made);
        let new = certificate(&std::fs::read(&made.certificate).unwrap()).unwrap();
        assert!(new.not_after > certificate(&old).unwrap().not_after);
        assert_eq!(new.identity, Some(node));
        assert_eq!(std::fs::read(&made.key).unwrap(), key);
    }

    #[test]
    fn files_that_were_saved_on_windows_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path());
        let authority = pki.init("vpn", Validity::days(10)).unwrap();
        let node: Identity = "arbiter://vpn/node/3".parse().unwrap();
        let made = pki.issue(&node, Validity::days(1)).unwrap();
        for path in [&authority.certificate, &authority.key, &made.certificate, &made.key] {
            let text = std::fs::read_to_string(path).unwrap().replace('\n', "\r\n");
            let units = std::iter::once(0xfeff).chain(text.encode_utf16());
            std::fs::write(path, units.flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
        }
        pki.renew(&node, Validity::days(9)).unwrap();
        let new = certificate(&std::fs::read(&made.certificate).unwrap()).unwrap();
        assert_eq!(new.identity, Some(node));
        let anna = Identity::person("vpn", Role::Operator, "anna");
        assert!(pki.issue(&anna, Validity::days(1)).is_ok());
    }

    #[test]
    fn an_unusable_file_is_named_with_the_remedy() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path());
        let Paths { certificate, key } = pki.init("vpn", Validity::days(10)).unwrap();
        let pem = std::fs::read_to_string(&key).unwrap();
        std::fs::write(&key, pem.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY")).unwrap();
        let refused = pki.open().err().unwrap().to_string();
        assert!(
            refused.contains("ca.key: there is no key in PEM without a password")
                && refused.contains("openssl"),
            "{refused}"
        );
        std::fs::write(&certificate, pem).unwrap();
        let refused = pki.open().err().unwrap().to_string();
        assert!(
            refused.contains("ca.crt: there is no certificate in PEM in it, but `PRIVATE KEY`"),
            "{refused}"
        );
    }

    #[test]
    fn no_certificate_outlives_its_authority() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path());
        let authority = pki.init("vpn", Validity::days(10)).unwrap();
        let end = |paths: &Paths| certificate(&std::fs::read(&paths.certificate).unwrap()).unwrap().not_after;
        let node: Identity = "arbiter://vpn/node/3".parse().unwrap();
        let made = pki.issue(&node, Validity::days(11)).unwrap();
        assert_eq!(end(&made), end(&authority));
        pki.renew(&node, Validity::days(9)).unwrap();
        assert!(end(&made) < end(&authority), "a shorter one is as long as it was asked for");
        pki.renew(&node, Validity::days(397)).unwrap();
        assert_eq!(end(&made), end(&authority));
    }

    #[test]
    fn an_expired_authority_issues_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let pki = Folder::at(folder.path());
        let now = arbiter_tls::wall_seconds();
        let over = Validity { not_before: now - 9 * SECONDS_PER_DAY, not_after: now - 3 * SECONDS_PER_DAY };
        pki.init("vpn", over).unwrap();
        let node: Identity = "arbiter://vpn/node/3".parse().unwrap();
        let refused = pki.issue(&node, Validity::days(1)).unwrap_err().to_string();
        assert!(refused.contains("expired 3 days ago") && refused.contains("pki init"), "{refused}");
        assert!(!pki.of(&node).key.exists(), "nothing was written");
    }
}
