//! `[tls]`: the certificate files, and the clusters that may follow.

use crate::config::{TlsConfig, TlsFiles};
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use std::path::{Path, PathBuf};

/// More clusters than any company has data centres.
const FOLLOWERS_MAX: usize = 100;

keys! {
    /// Certificates for all connections of the node. Set `folder`, or `ca`, `certificate` and `key`, or none of them. Relative paths start
    /// at the directory of this file. The node uses new files within two seconds, without a restart.
    "[tls]";
    /// Where `arbiterd join` has put the node's key, its certificate, and the access list. Such a node takes the policy from its cluster, and
    /// does not compare it with this file.
    FOLDER = Key::new("folder", Text, "/var/lib/route-arbiter-identity");
    /// The accepted certificate authorities, in PEM.
    CA = Key::new("ca", Text, "/etc/arbiter/ca.crt").or("none; required with the other two files");
    /// The node's certificate in PEM, followed by the intermediate certificates, if there are any. Its subject alternative names contain
    /// the URI `arbiter://CLUSTER/node/ID`.
    CERTIFICATE = Key::new("certificate", Text, "/etc/arbiter/node.crt").or("none; required with the other two files");
    /// The private key of the certificate, in PEM. Only its owner may write the file, and only its owner and group may read it.
    KEY = Key::new("key", Text, "/etc/arbiter/node.key").or("none; required with the other two files");
    /// The names of the clusters that may follow this one. Their nodes can read its assignments, and nothing else. The CA of
    /// their certificates must be in `ca` too.
    FOLLOWERS = Key::new("followers", Texts, "[\"site\"]");
    /// Accepts addresses other than loopback addresses without the three files. Anyone who reaches such an address then has full control
    /// of the cluster.
    INSECURE_WITHOUT_TLS = Key::flag("insecure_without_tls", false);
}

/// Without the section there is no TLS.
pub(super) fn read(root: &mut Table<'_, '_>) -> TlsConfig {
    let raw = root.table("tls");
    let mut table = Table::open(root.context, raw, &section(), "tls");
    let (folder, named) = (table.exact_text(FOLDER).map(PathBuf::from), files(&mut table));
    if folder.is_some() && named.is_some() {
        table.error(
            FOLDER.field,
            "`folder` and the three files exclude each other",
            "leave it out, unless `arbiterd join` has written it",
        );
    }
    let files = named.or_else(|| folder.as_deref().map(TlsFiles::in_folder));
    let insecure_without_tls = table.flag(INSECURE_WITHOUT_TLS);
    if insecure_without_tls && files.is_some() {
        let message = "`insecure_without_tls` and certificates exclude each other";
        table.error(INSECURE_WITHOUT_TLS.field, message, "leave it out, or leave out the three files");
    }
    let followers = table.texts(FOLLOWERS).unwrap_or_default();
    if followers.len() > FOLLOWERS_MAX {
        let message = format!("{} clusters are too many", followers.len());
        table.error(FOLLOWERS.field, message, format!("at most {FOLLOWERS_MAX}"));
    }
    if !followers.is_empty() && files.is_none() {
        table.error(
            FOLLOWERS.field,
            "`followers` needs TLS, which identifies the followers",
            "add `ca`, `certificate` and `key`",
        );
    }
    TlsConfig {
        files,
        folder,
        followers: followers.into_iter().map(str::to_owned).collect(),
        insecure_without_tls,
    }
}

/// All three files or none.
fn files(table: &mut Table<'_, '_>) -> Option<TlsFiles> {
    let keys = [CA, CERTIFICATE, KEY];
    let given = keys.map(|key| table.has(key));
    if given == [false; 3] {
        return None;
    }
    for (key, _) in keys.into_iter().zip(given).filter(|(_, given)| !given) {
        table.missing(key);
    }
    let [ca, certificate, key] = keys.map(|key| {
        let path = table.exact_text(key);
        if path.is_some_and(str::is_empty) {
            let help = format!("for example `{} = {}`", key.name, key.example());
            table.error(key.field, "the path of the file is empty", help);
        }
        PathBuf::from(path.unwrap_or_default())
    });
    Some(TlsFiles { ca, certificate, key })
}

impl TlsConfig {
    /// The same with relative paths resolved against this directory.
    pub(super) fn starting_in(&self, folder: &Path) -> Self {
        let files = self.files.as_ref().map(|files| TlsFiles {
            ca: folder.join(&files.ca),
            certificate: folder.join(&files.certificate),
            key: folder.join(&files.key),
        });
        Self { files, folder: self.folder.as_ref().map(|own| folder.join(own)), ..self.clone() }
    }
}
