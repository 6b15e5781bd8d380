//! Takes the certificates or keys out of a PEM file.

use encoding_rs::UTF_8;
use pem::{EncodeConfig, LineEnding, Pem};

/// What a file must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Certificates,
    Key,
}

/// What is wrong with a file, and what to do.
pub(super) struct Wrong {
    pub what: String,
    pub help: &'static str,
}

impl Wanted {
    fn includes(self, section: &Pem) -> bool {
        match self {
            Self::Certificates => section.tag() == "CERTIFICATE",
            // Headers are there only if the key has a password.
            Self::Key => {
                matches!(section.tag(), "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY")
                    && section.headers().iter().next().is_none()
            }
        }
    }

    fn missing_among(self, others: &[Pem]) -> Wrong {
        let (what, help) = match self {
            Self::Certificates => (
                "there is no certificate in PEM in it",
                "check the path, or convert the file with `openssl x509` or `openssl pkcs12`",
            ),
            Self::Key => (
                "there is no key in PEM without a password in it",
                "check the path, or convert the file with `openssl pkey` or `openssl pkcs12`",
            ),
        };
        let instead = others.first().map(|other| format!(", but `{}`", other.tag())).unwrap_or_default();
        Wrong { what: format!("{what}{instead}"), help }
    }
}

/// The wanted sections of a file, without whatever else it has.
pub(super) fn read(bytes: &[u8], wanted: Wanted) -> Result<String, Wrong> {
    let (found, others): (Vec<Pem>, Vec<Pem>) =
        sections(bytes)?.into_iter().partition(|section| wanted.includes(section));
    if found.is_empty() {
        return Err(wanted.missing_among(&others));
    }

    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    Ok(found.iter().map(|section| pem::encode_config(section, config)).collect())
}

pub(super) fn has_only_certificates(bytes: &[u8]) -> bool {
    let is_certificate = |section| Wanted::Certificates.includes(section);
    sections(bytes).as_ref().is_ok_and(|all| !all.is_empty() && all.iter().all(is_certificate))
}

fn sections(bytes: &[u8]) -> Result<Vec<Pem>, Wrong> {
    let help = "copy the whole file again";
    let (text, ..) = UTF_8.decode(bytes);
    let sections = pem::parse_many(text.as_bytes())
        .map_err(|error| Wrong { what: format!("its PEM can't be read: {error}"), help })?;

    // The library skips a last section without an end. A CA would be missing silently.
    if text.matches("-----BEGIN ").count() > sections.len() {
        return Err(Wrong { what: "it is cut off".to_owned(), help });
    }
    Ok(sections)
}
