//! What a file should contain, and the advice if it has something else. Both are the same for PEM and DER.

/// What a file must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wanted {
    Certificates,
    Key,
}

impl Wanted {
    pub(super) const fn missing(self) -> &'static str {
        match self {
            Self::Certificates => "there is no certificate in it",
            Self::Key => "there is no key in it",
        }
    }
}

/// What is wrong with a file, and what to do.
pub(super) type Wrong = (String, String);

pub(super) const EXCHANGED: &str =
    "set the paths of the certificate and of its key again: they are probably exchanged";

pub(super) const SIGNED: &str = "send the request to the CA, and use the certificate that it returns";

pub(super) fn password(file: &str) -> Wrong {
    let help = format!("remove it: `openssl pkey -in {file} -out NEW`");
    ("the key in it has a password, which no node can type".to_owned(), help)
}
