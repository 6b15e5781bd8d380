//! Adds a cluster to the file in which `arbiterctl` has its contexts. The rest of the file stays as it is.

use crate::folder::IdentityFolder;
use crate::token::Token;
use anyhow::{Context, ensure};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use toml_edit::{Array, DocumentMut, Item, Table, value};

/// So much of a token's id names its directory. Two of one user's tokens never share that.
const ID_CHARS: usize = 12;

/// Where this user has the file.
pub fn usual_file() -> PathBuf {
    let path = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    // Without a home, there is no such file.
    let in_home = || path("HOME").unwrap_or_else(|| PathBuf::from("/")).join(".config");
    path("XDG_CONFIG_HOME").unwrap_or_else(in_home).join("arbiterctl.toml")
}

/// A context that is checked, and not written yet.
pub struct NewContext {
    file: PathBuf,
    name: String,
    document: DocumentMut,
    /// Where the key for the token belongs.
    pub folder: IdentityFolder,
    /// The certificate of the context that this one replaces.
    pub replaced: Option<PathBuf>,
}

impl NewContext {
    /// A context of this name is replaced if it has one of the token's nodes.
    ///
    /// # Errors
    /// The file can't be read, or the name belongs to another cluster.
    pub fn prepare(file: &Path, name: &str, token: &Token) -> anyhow::Result<Self> {
        let mut document = read(file)?;
        let beside = file.parent().unwrap_or(Path::new(""));
        let relative = IdentityFolder::at(format!("arbiterctl/{}", &token.id().0[..ID_CHARS]));

        document.entry("context").or_insert(value(name));
        let contexts = document.entry("contexts").or_insert_with(implicit_table).as_table_mut();
        let contexts = contexts.with_context(|| {
            format!("{}: write its contexts as tables, `[contexts.NAME]`", file.display())
        })?;
        let old = contexts.insert(name, Item::Table(table(token, &relative)));

        ensure!(
            old.as_ref().is_none_or(|old| shares_a_node(old, token)),
            "{} has a context `{name}` with other nodes: choose another name with `--name`, or delete that context",
            file.display()
        );
        Ok(Self {
            file: file.to_owned(),
            name: name.to_owned(),
            document,
            folder: IdentityFolder::at(beside.join(relative.path())),
            replaced: old.and_then(|old| Some(beside.join(old.get("certificate")?.as_str()?))),
        })
    }

    /// Returns how to use it, in words.
    ///
    /// # Errors
    /// The file is unchanged.
    pub fn write(&self) -> anyhow::Result<String> {
        // A link to the file stays a link.
        let path = self.file.canonicalize().unwrap_or_else(|_| self.file.clone());
        let written = arbiter_config::replace_file(&path, &self.document.to_string(), 0o600, None);
        written.with_context(|| format!("can't write {}", path.display()))?;

        let (name, file) = (&self.name, self.file.display());
        Ok(match self.document.get("context").and_then(Item::as_str).filter(|default| default != name) {
            Some(default) => format!(
                "{file} has the context `{name}`. The default is still `{default}`: add `--context {name}` to each command"
            ),
            None => format!("{file} has the context `{name}`, which arbiterctl uses from now on"),
        })
    }
}

fn read(file: &Path) -> anyhow::Result<DocumentMut> {
    let text = match std::fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        read => read.with_context(|| format!("can't read {}", file.display()))?,
    };
    text.parse().with_context(|| format!("{} has an error", file.display()))
}

fn implicit_table() -> Item {
    let mut table = Table::new();
    table.set_implicit(true);
    Item::Table(table)
}

fn table(token: &Token, folder: &IdentityFolder) -> Table {
    let (mut table, files) = (Table::new(), folder.files());
    table.insert("endpoint", value(token.nodes.iter().collect::<Array>()));
    for (key, path) in [("ca", files.ca), ("certificate", files.certificate), ("key", files.key)] {
        table.insert(key, value(path.display().to_string()));
    }
    table
}

fn shares_a_node(context: &Item, token: &Token) -> bool {
    let mut endpoints = context.get("endpoint").and_then(Item::as_array).into_iter().flatten();
    endpoints.any(|endpoint| token.nodes.iter().any(|node| endpoint.as_str() == Some(node)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::access::{Grantee, Role};
    use arbiter_core::time::UnixMs;

    #[test]
    fn another_cluster_keeps_its_context_and_stays_the_default() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("arbiterctl.toml");
        let old = "context = \"vpn\" # production\n\n[contexts.vpn]\nendpoint = [\"10.0.0.1:7400\"]\n";
        std::fs::write(&file, old).unwrap();
        let grantee = Grantee::Person { name: "on-call".to_owned(), role: Role::Viewer };
        let token =
            Token::new("vpn", grantee, "on-call", vec!["10.9.9.9:7400".to_owned()], UnixMs(0)).unwrap();

        assert!(NewContext::prepare(&file, "vpn", &token).is_err());
        let says = NewContext::prepare(&file, "test", &token).unwrap().write().unwrap();

        assert!(says.ends_with("add `--context test` to each command"), "{says}");
        let new = std::fs::read_to_string(&file).unwrap();
        assert!(new.starts_with(&format!("{old}\n[contexts.test]\n")), "{new}");
    }
}
