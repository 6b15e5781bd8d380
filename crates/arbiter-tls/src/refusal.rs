//! Why the other side's certificate is refused.

use crate::identity::Identity;
use crate::validity::days;
use arbiter_core::ids::NodeId;
use std::fmt;

/// A refused certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// The identity in the certificate, which may be false.
    pub claims: Option<Identity>,
    pub why: RefusalReason,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.claims {
            Some(identity) => write!(f, "the certificate of `{identity}` is refused: {}", self.why),
            None => write!(f, "the certificate is refused: {}", self.why),
        }
    }
}

impl std::error::Error for Refused {}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RefusalReason {
    #[error("no certificate authority in this side's `ca` file has issued it")]
    OtherAuthority,
    /// webpki does not implement constraints for URIs and directory names, and refuses every certificate under them.
    #[error(
        "a CA in its chain has name constraints for URIs or directory names, which can't be checked, or \
         constraints that exclude a name in the certificate (NameConstraintViolation)"
    )]
    NameConstraints,
    #[error("it expired {} ago: renew it", days(*.seconds_ago))]
    Expired { seconds_ago: u64 },
    /// It is not valid yet, or a clock is wrong.
    #[error("it becomes valid in {}: check the clocks of both hosts", days(*.seconds))]
    NotYet {
        /// How long until it becomes valid.
        seconds: u64,
    },
    /// It contains no `arbiter://` URI.
    #[error("its subject alternative names contain no URI like `arbiter://CLUSTER/node/ID`")]
    NoIdentity,
    /// It contains several such URIs, or a malformed one.
    #[error("its identity can't be used: {0}")]
    BadIdentity(String),
    #[error("it belongs to the cluster `{theirs}`, not to `{meant}`")]
    OtherCluster {
        theirs: String,
        /// The expected cluster.
        meant: String,
    },
    #[error(
        "it belongs to node {theirs}, not to node {meant}: check the addresses and the certificate files"
    )]
    OtherNode {
        theirs: NodeId,
        /// The expected node.
        meant: NodeId,
    },
    #[error("it belongs to a person, not to a node")]
    NotANode,
    /// Its extended key usage does not allow this side of a connection.
    #[error(
        "its extended key usage does not allow it: a node's needs serverAuth and clientAuth, a person's clientAuth"
    )]
    OtherPurpose,
    #[error(
        "this side's access list does not have it: the side that has the outdated certificate or list needs a new token"
    )]
    NotListed,
    #[error("its holder's access was revoked")]
    Revoked,
    #[error("its holder wants to use a token, and all tokens have expired")]
    NoToken,
    #[error("it is not the one that has just answered for the token")]
    NotProved,
    /// Any other reason.
    #[error("{0}")]
    Broken(String),
}

impl From<webpki::Error> for RefusalReason {
    fn from(error: webpki::Error) -> Self {
        use webpki::Error;
        match error {
            Error::CertExpired { time, not_after } => {
                Self::Expired { seconds_ago: time.as_secs().saturating_sub(not_after.as_secs()) }
            }
            Error::CertNotValidYet { time, not_before } => {
                Self::NotYet { seconds: not_before.as_secs().saturating_sub(time.as_secs()) }
            }
            // A wrong signature means another CA of the same name.
            Error::UnknownIssuer | Error::InvalidSignatureForPublicKey => Self::OtherAuthority,
            Error::RequiredEkuNotFoundContext(_) => Self::OtherPurpose,
            Error::NameConstraintViolation => Self::NameConstraints,
            other => Self::Broken(format!("{other:?}")),
        }
    }
}

/// Finds an error of type `T` among the causes of a connection error.
pub(crate) fn find_source<'e, T: std::error::Error + 'static>(error: &'e std::io::Error) -> Option<&'e T> {
    let mut next: Option<&'e (dyn std::error::Error + 'static)> =
        error.get_ref().map(|source| source as &(dyn std::error::Error + 'static));
    while let Some(this) = next {
        if let Some(found) = this.downcast_ref::<T>() {
            return Some(found);
        }
        // `source` does not lead to the errors of our own verifiers; rustls keeps them here.
        if let Some(rustls::Error::InvalidCertificate(rustls::CertificateError::Other(other))) =
            this.downcast_ref()
        {
            next = Some(other.0.as_ref());
            continue;
        }
        next = this.source();
    }
    None
}
