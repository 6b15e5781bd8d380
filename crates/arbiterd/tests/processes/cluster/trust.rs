//! Certificates for the nodes and the operators of a test cluster.

use super::{ALL, Node};
use arbiter_pki::{Authority, Folder, Paths, Validity};
use arbiter_tls::{Credentials, Files, Holder, Identity};
use std::path::{Path, PathBuf};

/// The certificate authority of the cluster `test`, and a configuration file with a certificate for each node.
pub struct Pki {
    folder: PathBuf,
    pub authority: Folder,
}

impl Pki {
    /// Creates it, and writes `NODE.toml` next to `cluster.toml`. `text` is the content of `cluster.toml`.
    pub fn found(folder: &Path, text: &str) -> Self {
        let authority = Folder::at(folder.join("pki"));
        authority.init("test", Validity::days(60)).unwrap();
        for member in ALL {
            let identity: Identity = format!("arbiter://test/node/{}", member.number()).parse().unwrap();
            authority.issue(&identity, Validity::days(60)).unwrap();
            std::fs::write(folder.join(format!("{member}.toml")), with_tls(text, member)).unwrap();
        }
        Self { folder: folder.to_owned(), authority }
    }

    /// The files with a node's certificate and key.
    pub fn node(&self, member: Node) -> Paths {
        self.authority.of(&format!("arbiter://test/node/{}", member.number()).parse().unwrap())
    }

    /// Credentials for a person, signed by the cluster's own CA.
    pub fn person(&self, uri: &str) -> Credentials {
        let identity: Identity = uri.parse().unwrap();
        let paths = self.authority.of(&identity);
        if !paths.certificate.exists() {
            self.authority.issue(&identity, Validity::days(2)).unwrap();
        }
        let ca = self.authority.authority().certificate;
        let files = Files { ca, certificate: paths.certificate, key: paths.key };
        Credentials::open(files, Holder::Person, Vec::new()).unwrap()
    }

    /// Credentials with the certificate of a node, as an attacker who has stolen it.
    pub fn as_node(&self, cluster: &str, id: u64, validity: Validity) -> Credentials {
        let identity: Identity = format!("arbiter://{cluster}/node/{id}").parse().unwrap();
        self.by(&self.authority.open().unwrap(), &identity, validity)
    }

    /// Credentials that `authority` signs, whether it is the cluster's own or not.
    pub fn by(&self, authority: &Authority, identity: &Identity, validity: Validity) -> Credentials {
        let issued = authority.issue(identity, validity).unwrap();
        let folder = tempfile::tempdir_in(&self.folder).unwrap().keep();
        let write = |name: &str, text: &str| {
            let path = folder.join(name);
            std::fs::write(&path, text).unwrap();
            path
        };
        // It trusts its own CA and the cluster's.
        let ca = std::fs::read_to_string(self.authority.authority().certificate).unwrap();
        let files = Files {
            ca: write("ca.crt", &format!("{ca}{}", authority.certificate())),
            certificate: write("own.crt", &issued.certificate),
            key: write("own.key", &issued.key),
        };
        std::fs::set_permissions(&files.key, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
        let holder = match &identity.who {
            arbiter_tls::Who::Node(id) => Holder::Node { cluster: identity.cluster.clone(), id: *id },
            arbiter_tls::Who::Person { .. } => Holder::Person,
            arbiter_tls::Who::Guest => Holder::Guest,
        };
        Credentials::open(files, holder, Vec::new()).unwrap()
    }
}

/// The configuration file of one node, with its certificate.
pub fn with_tls(text: &str, member: Node) -> String {
    let number = member.number();
    format!(
        "{text}\n[tls]\nca = \"pki/ca.crt\"\ncertificate = \"pki/node-{number}.crt\"\nkey = \"pki/node-{number}.key\"\n\
         followers = [\"site\"]\n"
    )
}
