//! Pre-shared keys, and the password of BGP.

use std::fmt::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// An attacker who pretends to be one end can test keys on his own computer, so short ones are not secret.
const CHARS_MIN: usize = 16;

/// Cisco IOS accepts no longer keys.
const CHARS_MAX: usize = 128;

/// Linux accepts no longer password for TCP.
const PASSWORD_CHARS_MAX: usize = 80;

/// Not every release of Cisco IOS accepts a longer password for BGP.
const PASSWORD_CHARS_MAX_OF_IOS: usize = 25;

/// A longer file is something else.
const FILE_BYTES_MAX: u64 = 1_024;

/// Permissions that the file must not have: writing by the group, and everything for others.
const TOO_OPEN: u32 = 0o027;

/// The pre-shared key of a tunnel. It consists of characters that have no special meaning in any of the files.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

/// Why a text is no pre-shared key. The key itself is never part of the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadSecret {
    #[error("it has {0} characters, but a pre-shared key needs {CHARS_MIN} to {CHARS_MAX}")]
    Length(usize),
    #[error(
        "it has a character that routers or strongSwan misread: use ASCII letters, digits and punctuation, but no space, `\"`, `\\` or `?`"
    )]
    Character,
    #[error("it begins with `0x` or `0s`, which strongSwan reads as a key in another form")]
    Prefix,
}

/// Why a file gives no secret.
#[derive(Debug, thiserror::Error)]
pub enum BadSecretFile {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    #[error("other users can read or change it")]
    TooOpen,
    #[error("it has {0} bytes, so it is no pre-shared key")]
    TooLarge(u64),
    #[error("a password of BGP can have at most {PASSWORD_CHARS_MAX} characters")]
    LongPassword,
    #[error(transparent)]
    Content(#[from] BadSecret),
}

impl Secret {
    /// # Errors
    /// The file is not secret, or has no key.
    pub fn read(path: &Path) -> Result<Self, BadSecretFile> {
        let found = std::fs::metadata(path)?;
        if found.permissions().mode() & TOO_OPEN != 0 {
            return Err(BadSecretFile::TooOpen);
        }
        if found.len() > FILE_BYTES_MAX {
            return Err(BadSecretFile::TooLarge(found.len()));
        }
        Ok(Self::parse(&std::fs::read_to_string(path)?)?)
    }

    /// # Errors
    /// As [`Self::read`], or it is too long for BGP.
    pub fn read_password(path: &Path) -> Result<Self, BadSecretFile> {
        let password = Self::read(path)?;
        if password.0.len() > PASSWORD_CHARS_MAX { Err(BadSecretFile::LongPassword) } else { Ok(password) }
    }

    /// Reads the content of a file. White space at the end does not count.
    ///
    /// # Errors
    /// It can't be used on both ends.
    pub fn parse(text: &str) -> Result<Self, BadSecret> {
        let text = text.trim_end();
        let chars = text.chars().count();
        if !(CHARS_MIN..=CHARS_MAX).contains(&chars) {
            return Err(BadSecret::Length(chars));
        }
        if !text.chars().all(|c| c.is_ascii_graphic() && !matches!(c, '"' | '\\' | '?')) {
            return Err(BadSecret::Character);
        }
        let begins = |prefix: &str| text.get(..2).is_some_and(|begin| begin.eq_ignore_ascii_case(prefix));
        if begins("0x") || begins("0s") {
            return Err(BadSecret::Prefix);
        }
        Ok(Self(text.to_owned()))
    }

    /// A key of 256 bits. The caller gets them from the operating system.
    pub fn of_random(bytes: [u8; 32]) -> Self {
        let mut digits = String::new();
        for byte in bytes {
            // Writing to a string can't fail.
            write!(digits, "{byte:02x}").unwrap_or_default();
        }
        Self(digits)
    }

    /// Why Cisco IOS may refuse this as a password of BGP. Other routers take it.
    pub fn objection_of_ios(&self) -> Option<String> {
        if self.0.len() > PASSWORD_CHARS_MAX_OF_IOS {
            return Some(format!("it has more than {PASSWORD_CHARS_MAX_OF_IOS} characters"));
        }
        self.0.starts_with(|first: char| first.is_ascii_digit()).then(|| "it begins with a digit".to_owned())
    }

    /// The key itself. Write it only to files that nobody but their owner can read.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_key_is_valid_and_never_shown() {
        let secret = Secret::of_random([0xa5; 32]);
        assert_eq!(secret.expose(), "a5".repeat(32));
        assert_eq!(Secret::parse(&format!("{}\n", secret.expose())), Ok(secret.clone()));
        assert_eq!(format!("{secret:?}"), "Secret(…)");
    }

    #[test]
    fn keys_that_a_file_would_misread_are_refused() {
        let long = |begin: &str| format!("{begin}{}", "k".repeat(20));
        for (text, why) in [
            (String::new(), BadSecret::Length(0)),
            ("cisco123".to_owned(), BadSecret::Length(8)),
            ("k".repeat(129), BadSecret::Length(129)),
            (long("a b"), BadSecret::Character),
            (long("a\"b"), BadSecret::Character),
            (long("a\nb"), BadSecret::Character),
            (long("a?"), BadSecret::Character),
            (long("é"), BadSecret::Character),
            (long("0x"), BadSecret::Prefix),
            (long("0S"), BadSecret::Prefix),
        ] {
            assert_eq!(Secret::parse(&text), Err(why), "{text}");
        }
        assert!(Secret::parse(&long("{}#!$;=,")).is_ok());
    }
}
