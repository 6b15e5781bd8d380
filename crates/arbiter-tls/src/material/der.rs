//! Recognises the binary forms of certificates and keys, which programs on Windows write, to name the command that converts
//! them.

use super::wanted::{EXCHANGED, SIGNED, Wanted, Wrong, password};

/// What a file in DER has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Certificate,
    /// A request for a certificate.
    Request,
    Key,
    /// A key with a password.
    EncryptedKey,
    PublicKey,
    /// A certificate, its key and perhaps authorities, with a password: `.pfx` or `.p12`.
    Pkcs12,
    /// Certificates: `.p7b`.
    Pkcs7,
}

const INTEGER: u8 = 0x02;
const OBJECT_ID: u8 = 0x06;
const SEQUENCE: u8 = 0x30;

/// The object ids 1.2.840.113549.1.5 and 1.2.840.113549.1.12 with everything below them: encryption by a password.
const BY_PASSWORD: [&[u8]; 2] = [b"\x2a\x86\x48\x86\xf7\x0d\x01\x05", b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c"];

impl Kind {
    /// `None` if it is not DER.
    pub(super) fn of(bytes: &[u8]) -> Option<Self> {
        let (SEQUENCE, content, rest) = element(bytes)? else { return None };
        // A text can begin with the same byte, but not with the right length.
        if !rest.iter().all(u8::is_ascii_whitespace) {
            return None;
        }
        let (tag, first, _) = element(content)?;
        Some(match (tag, first) {
            (INTEGER, [3]) => Self::Pkcs12,
            (INTEGER, _) => Self::Key,
            (OBJECT_ID, _) => Self::Pkcs7,
            (SEQUENCE, first) => match element(first)? {
                (OBJECT_ID, id, _) if BY_PASSWORD.iter().any(|all| id.starts_with(all)) => Self::EncryptedKey,
                (OBJECT_ID, ..) => Self::PublicKey,
                (INTEGER, [0], _) => Self::Request,
                _ => Self::Certificate,
            },
            _ => return None,
        })
    }

    /// Says what a file is, and how to get what is wanted.
    pub(super) fn instead_of(self, wanted: Wanted, file: &str) -> Wrong {
        let wrong = |what: &str, help: String| (what.to_owned(), help);
        let but = |what: &str| format!("{}, but {what}", wanted.missing());
        match (self, wanted) {
            (Self::Certificate, Wanted::Certificates) => wrong(
                "the certificate is in DER, not in PEM",
                format!("run `openssl x509 -inform DER -in {file} -out NEW`"),
            ),
            (Self::Key, Wanted::Key) => wrong(
                "the key is in DER, not in PEM",
                format!("run `openssl pkey -inform DER -in {file} -out NEW`"),
            ),
            (Self::EncryptedKey, Wanted::Key) => password(&format!("{file} -inform DER")),
            (Self::Pkcs12, _) => {
                let part = if wanted == Wanted::Key { "-nocerts -nodes" } else { "-nokeys" };
                let help = format!("run `openssl pkcs12 -in {file} {part} -out NEW`");
                wrong("it is a PKCS #12 file (.pfx, .p12), not PEM", help)
            }
            (Self::Pkcs7, Wanted::Certificates) => wrong(
                "it is a PKCS #7 file (.p7b), not PEM",
                format!("run `openssl pkcs7 -inform DER -in {file} -print_certs -out NEW`"),
            ),
            (Self::Key | Self::EncryptedKey, Wanted::Certificates) => {
                (but("a private key"), EXCHANGED.to_owned())
            }
            (Self::Certificate | Self::Pkcs7, Wanted::Key) => (but("a certificate"), EXCHANGED.to_owned()),
            (Self::Request, Wanted::Certificates) => (but("a request for one"), SIGNED.to_owned()),
            (Self::Request, Wanted::Key) => (but("a request for a certificate"), "check the path".to_owned()),
            (Self::PublicKey, _) => (but("a public key"), "check the path".to_owned()),
        }
    }
}

/// The tag and the content of the first element, and what follows it.
fn element(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (tag, rest) = bytes.split_first()?;
    let (first, rest) = rest.split_first()?;
    let (length, rest) = match *first {
        short @ 0..=0x7f => (usize::from(short), rest),
        // The length has up to four bytes. Longer elements are no certificates.
        long @ 0x81..=0x84 => {
            let (length, rest) = rest.split_at_checked(usize::from(long - 0x80))?;
            (length.iter().fold(0, |sum, byte| (sum << 8) | usize::from(*byte)), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    Some((*tag, content, rest))
}
