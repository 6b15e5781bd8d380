//! Contexts: how to reach each cluster, in a file of the user. So nobody has to set four variables.

use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::Failure;
use arbiter_core::policy::suggestion;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Contexts {
    /// The one that counts if none is named.
    context: Option<String>,
    #[serde(default)]
    contexts: BTreeMap<String, Context>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Context {
    endpoint: Vec<String>,
    ca: Option<PathBuf>,
    certificate: Option<PathBuf>,
    key: Option<PathBuf>,
}

impl Environment {
    /// Adds what the file says about a context. If none is named, the file's own choice counts, unless a variable is set. `home` is
    /// what `~` stands for.
    ///
    /// # Errors
    /// The file can't be read, or has no such context.
    pub fn with_context(self, file: &Path, named: Option<&str>, home: &Path) -> Result<Self, Failure> {
        let is_set =
            self.endpoint.is_some() || [&self.ca, &self.certificate, &self.key].iter().any(|it| it.is_some());
        if named.is_none() && (is_set || !file.exists()) {
            return Ok(self);
        }
        let mut known = read(file)?;
        let Some(name) = named.map(str::to_owned).or(known.context) else { return Ok(self) };
        let folder = file.parent().unwrap_or(Path::new(""));
        let Some(context) = known.contexts.remove(&name) else {
            let what = format!("{} has no context `{name}`", file.display());
            let names = known.contexts.keys().map(String::as_str);
            return Err(Failure::new(Exit::Usage, what).hint(suggestion(&name, names)));
        };
        let whole =
            |path: PathBuf| path.strip_prefix("~").map_or_else(|_| folder.join(&path), |it| home.join(it));
        let [ca, certificate, key] = [context.ca, context.certificate, context.key].map(|it| it.map(whole));
        Ok(Self { endpoint: Some(context.endpoint.join(",")), ca, certificate, key, ..self })
    }
}

fn read(file: &Path) -> Result<Contexts, Failure> {
    let wrong = |why: String| Failure::new(Exit::Usage, format!("{}: {why}", file.display()));
    let text = std::fs::read_to_string(file).map_err(|error| {
        wrong(error.to_string())
            .hint("`arbiterctl --help` shows such a file. Or name the node with `--endpoint`")
    })?;
    toml::from_str(&text).map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"
context = "vpn"
[contexts.vpn]
endpoint = ["a:7400", "b:7400"]
ca = "pki/ca.crt"
certificate = "/pki/anna.crt"
key = "~/pki/anna.key"
[contexts.trial]
endpoint = ["127.0.0.1:7400"]
"#;

    #[test]
    fn a_context_replaces_the_variables_and_the_files_own_choice_does_not() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("arbiterctl.toml");
        let found = |environment: Environment, named| {
            environment.with_context(&file, named, Path::new("/users/anna"))
        };
        assert_eq!(found(Environment::default(), None).unwrap().endpoint, None, "there is no file");
        assert!(found(Environment::default(), Some("vpn")).is_err());
        std::fs::write(&file, FILE).unwrap();
        let own = found(Environment::default(), None).unwrap();
        assert_eq!(
            (own.endpoint.as_deref(), own.ca),
            (Some("a:7400,b:7400"), Some(folder.path().join("pki/ca.crt")))
        );
        assert_eq!(
            [own.certificate, own.key],
            ["/pki/anna.crt", "/users/anna/pki/anna.key"].map(|it| Some(it.into()))
        );
        let set = || Environment {
            endpoint: Some("c:1".to_owned()),
            ca: Some("ca".into()),
            ..Environment::default()
        };
        assert_eq!(found(set(), None).unwrap().endpoint.as_deref(), Some("c:1"));
        let trial = found(set(), Some("trial")).unwrap();
        assert_eq!((trial.endpoint.as_deref(), trial.ca), (Some("127.0.0.1:7400"), None), "nothing is mixed");
        let unknown = found(Environment::default(), Some("trail")).unwrap_err();
        assert!(format!("{unknown:?}").contains("trial"), "{unknown:?}");
        std::fs::write(&file, FILE.replace("endpoint", "endpiont")).unwrap();
        let wrong = found(Environment::default(), None).unwrap_err();
        assert!(format!("{wrong:?}").contains("endpiont"), "{wrong:?}");
    }
}
