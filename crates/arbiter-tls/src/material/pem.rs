//! Reads PEM files as people save them, and names the cause if a file has something else.
//!
//! rustls expects each mark on a line of its own, and silently skips all others. Copies, mails and Windows add spaces, other
//! dashes, a byte order mark or a second byte for each character.

use super::der;
use super::wanted::{EXCHANGED, SIGNED, Wanted, Wrong, password};

/// The labels of private keys that rustls reads.
const KEYS: [&str; 3] = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];

/// The length of the lines of the result, as other programs write them.
const LINE_CHARS: usize = 64;

/// A part of the file: `-----BEGIN label-----`, Base64, `-----END label-----`.
#[derive(Debug, PartialEq, Eq)]
struct Section {
    label: String,
    /// The line on which it begins.
    line: usize,
    /// Base64 without spaces. Old encrypted keys have headers in it.
    body: String,
    has_end: bool,
}

impl Wanted {
    fn includes(self, section: &Section) -> bool {
        match self {
            Self::Certificates => matches!(&*section.label, "CERTIFICATE" | "X509 CERTIFICATE"),
            Self::Key => KEYS.contains(&&*section.label) && !section.has_password(),
        }
    }

    fn label(self, section: &Section) -> &str {
        match self {
            Self::Certificates => "CERTIFICATE",
            Self::Key => &section.label,
        }
    }
}

impl Section {
    fn has_password(&self) -> bool {
        self.label == "ENCRYPTED PRIVATE KEY" || self.body.contains("ENCRYPTED")
    }
}

/// The certificates or keys of a file, in the form that rustls reads. `file` stands for the file in commands.
pub(super) fn read(file: &str, bytes: &[u8], wanted: Wanted) -> Result<String, Wrong> {
    if let Some(kind) = der::Kind::of(bytes) {
        return Err(kind.instead_of(wanted, file));
    }
    let all = sections(bytes);
    let found: Vec<&Section> = all.iter().filter(|section| wanted.includes(section)).collect();
    if found.is_empty() {
        return Err(instead_of(wanted, &all, file));
    }
    // The label of the last part can be cut off, too.
    if let Some(section) = found.iter().copied().chain(all.last()).find(|section| !section.has_end) {
        let what = format!("its part that begins on line {} has no end: the file is cut off", section.line);
        return Err((what, "copy the whole file again".to_owned()));
    }
    let mut text = String::with_capacity(bytes.len());
    for section in found {
        let label = wanted.label(section);
        text += &format!("-----BEGIN {label}-----\n");
        for (at, c) in section.body.chars().enumerate() {
            text.extend((at > 0 && at % LINE_CHARS == 0).then_some('\n'));
            text.push(c);
        }
        text += &format!("\n-----END {label}-----\n");
    }
    Ok(text)
}

/// Whether a file has certificates, and no private key.
pub(super) fn has_only_certificates(bytes: &[u8]) -> bool {
    match der::Kind::of(bytes) {
        Some(kind) => kind == der::Kind::Certificate,
        None => {
            let all = sections(bytes);
            let is_key = |section: &Section| section.label.ends_with("PRIVATE KEY");
            all.iter().any(|section| Wanted::Certificates.includes(section)) && !all.iter().any(is_key)
        }
    }
}

/// All parts of a file. The text between them does not matter.
fn sections(bytes: &[u8]) -> Vec<Section> {
    // In UTF-16, each character of PEM has a zero byte.
    let bytes: Vec<u8> = bytes.iter().copied().filter(|byte| *byte != 0).collect();
    // Variables and JSON documents have `\n` in place of a line end.
    let text = String::from_utf8_lossy(&bytes).replace("\\r", "").replace("\\n", "\n");
    let (mut all, mut line): (Vec<Section>, usize) = (Vec::new(), 1);
    for part in text.split(is_dash) {
        let word = part.trim();
        let is_label = |label: &&str| label.chars().all(|c| !c.is_lowercase() && !c.is_control());
        if let Some(label) = word.strip_prefix("BEGIN ").filter(is_label) {
            all.push(Section { label: label.to_owned(), line, body: String::new(), has_end: false });
        } else if let Some(open) = all.last_mut().filter(|section| !section.has_end) {
            if word.starts_with("END ") {
                open.has_end = true;
            } else {
                // Mail programs put `>` before each line of a quoted text.
                open.body
                    .extend(part.chars().filter(|c| !c.is_whitespace() && !is_invisible(*c) && *c != '>'));
            }
        }
        line += part.matches('\n').count();
    }
    all
}

/// Word processors and chats replace several hyphens by dashes.
fn is_dash(c: char) -> bool {
    matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff0d}')
}

fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Names what a file has instead of what is wanted.
fn instead_of(wanted: Wanted, all: &[Section], file: &str) -> Wrong {
    let what = |instead: &str| format!("{}, but {instead}", wanted.missing());
    let has = |labels: &[&str]| all.iter().any(|section| labels.contains(&&*section.label));
    match wanted {
        Wanted::Key if all.iter().any(Section::has_password) => password(file),
        Wanted::Key if has(&["CERTIFICATE"]) => (what("a certificate"), EXCHANGED.to_owned()),
        Wanted::Certificates if all.iter().any(|section| section.label.ends_with("PRIVATE KEY")) => {
            (what("a private key"), EXCHANGED.to_owned())
        }
        Wanted::Certificates if has(&["CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"]) => {
            (what("a request for one"), SIGNED.to_owned())
        }
        Wanted::Certificates if has(&["PKCS7"]) => {
            (what("a PKCS #7 bundle"), format!("run `openssl pkcs7 -in {file} -print_certs -out NEW`"))
        }
        Wanted::Certificates if has(&["TRUSTED CERTIFICATE"]) => {
            (what("one in OpenSSL's own form"), format!("run `openssl x509 -in {file} -out NEW`"))
        }
        _ => {
            let help = match wanted {
                Wanted::Certificates => "use a certificate in PEM (`-----BEGIN CERTIFICATE-----`)",
                Wanted::Key => "use a key in PEM (`-----BEGIN PRIVATE KEY-----`) without a password",
            };
            let other = all.first().map(|other| what(&format!("`{}`", other.label)));
            (other.unwrap_or_else(|| wanted.missing().to_owned()), help.to_owned())
        }
    }
}
