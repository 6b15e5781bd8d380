//! The secret of a receiver: one that the cluster holds, a file in the directory `notify`, or else an environment variable.

use arbiter_core::policy::ReceiverKind;
use std::io::Read as _;
use std::path::Path;

/// The longest secret. A URL of Teams has about 300 bytes.
pub const BYTES_MAX: usize = 4 * 1024;

/// The environment variables with secrets begin with this. So a policy can't name another variable.
const VARIABLE: &str = "ARBITER_NOTIFY_";

/// It has no `Debug`, so that nothing prints it.
#[derive(Default)]
pub(super) struct Secret {
    pub value: String,
    /// The key with which messages are signed.
    pub signing_key: Option<String>,
}

impl Secret {
    /// # Errors
    /// It is missing, or is no secret. The error contains nothing of the file.
    pub fn read(
        folder: &Path,
        name: &str,
        kind: ReceiverKind,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let path = folder.join(name);
        let capitals = name.to_ascii_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let (variable_name, file) = (format!("{VARIABLE}{capitals}"), path.display());
        let mut bytes = Vec::new();
        match std::fs::File::open(&path).and_then(|it| it.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
        {
            Ok(_) => {}
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                let missing = || {
                    format!(
                        "the secret is missing on this node: write it into {file}, or set {variable_name}"
                    )
                };
                bytes = variable(&variable_name).ok_or_else(missing)?.into_bytes();
            }
            Err(error) => return Err(format!("{file} can't be read: {error}")),
        }
        Self::parse(&bytes, kind).map_err(|why| format!("the secret `{name}` {why}"))
    }

    /// A policy can name any file of the directory. It must not get a program this way, which may contain passwords.
    pub fn parse(bytes: &[u8], kind: ReceiverKind) -> Result<Self, String> {
        if bytes.starts_with(b"#!") || bytes.starts_with(b"\x7fELF") {
            return Err("is a program, and no secret".to_owned());
        }
        if bytes.len() > BYTES_MAX {
            return Err(format!("is longer than {BYTES_MAX} bytes"));
        }
        let text = std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
        let text =
            text.ok_or("is no text in UTF-8: save it in this encoding")?.trim_start_matches('\u{feff}');
        let lines: Vec<&str> =
            text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty()).collect();
        let signs = matches!(kind, ReceiverKind::Dingtalk | ReceiverKind::Feishu);
        match lines[..] {
            [] => Err("is empty".to_owned()),
            [value] => Ok(Self { value: value.to_owned(), signing_key: None }),
            [value, key] if signs => Ok(Self { value: value.to_owned(), signing_key: Some(key.to_owned()) }),
            _ if signs => {
                Err("has more than two lines: write the URL, and below it the key for signatures".to_owned())
            }
            _ => Err("has more than one line".to_owned()),
        }
    }

    /// An error of a connection without the secret. Such errors name the host, which can be a part of it.
    pub fn hidden_in(&self, error: &str) -> String {
        let host = self.value.split_once("://").and_then(|(_, rest)| rest.split(['/', '?', ':']).next());
        let parts = [Some(self.value.as_str()), host].into_iter().flatten().filter(|part| !part.is_empty());
        parts
            .fold(error.to_owned(), |error, part| error.replace(part, "…").replace(&part.to_lowercase(), "…"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_a_file_or_a_variable_of_notifications() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("slack"), "\u{feff} https://example.org/T0/B0 \r\n\r\n").unwrap();
        let variable = |name: &str| (name == "ARBITER_NOTIFY_ON_CALL").then(|| "key".to_owned());
        let read = |name| Secret::read(folder.path(), name, ReceiverKind::Slack, variable).map(|it| it.value);
        assert_eq!(read("slack").as_deref(), Ok("https://example.org/T0/B0"));
        assert_eq!(read("on-call").as_deref(), Ok("key"));
        let missing = read("teams").unwrap_err();
        assert!(missing.contains("/teams, or set ARBITER_NOTIFY_TEAMS"), "{missing}");
    }

    #[test]
    fn a_program_is_no_secret() {
        for (bytes, why) in [
            (&b"#!/bin/sh\ncurl -u anna:s3cret"[..], "is a program"),
            (b"\x7fELF\x02", "is a program"),
            (b"set -e\ncurl -u anna:s3cret", "has more than one line"),
            (b"\xff\xfek\0e\0y\0", "is no text in UTF-8"),
        ] {
            let said = Secret::parse(bytes, ReceiverKind::Webhook).err().unwrap();
            assert!(said.starts_with(why) && !said.contains("s3cret"), "{said}");
        }
    }

    #[test]
    fn the_host_of_a_secret_url_is_hidden() {
        let secret = Secret { value: "https://T0ken.example.org:8443/a".to_owned(), signing_key: None };
        assert_eq!(secret.hidden_in("not valid for name \"t0ken.example.org\""), "not valid for name \"…\"");
    }
}
