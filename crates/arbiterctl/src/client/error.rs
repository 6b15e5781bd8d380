//! Failed calls.

use super::kind::Kind;
use crate::exit::Exit;
use crate::failure::Failure;
use arbiter_core::time::Utc;
use arbiter_proto::v1::AskedNode;
use arbiter_tls::{Identity, RefusalReason, Refused, RefusedByPeer, days, wall_seconds};
use std::error::Error;
use tonic::{Code, Status};

/// A call that no endpoint has answered.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// No endpoint accepted a connection: the call was not sent.
    #[error("no node could be reached")]
    Unreachable(Vec<AskedNode>),
    /// The same, but nodes answer whose certificates this side does not know.
    #[error("this host knows none of the nodes that answer")]
    UnknownNodes(Vec<AskedNode>),
    /// All nodes refuse this side's certificate. Only their logs have the reason.
    #[error("the nodes refuse this certificate")]
    CertificateRefused(Vec<AskedNode>),
    /// No endpoint accepted a connection, and the nodes refuse this side's certificate because of its dates.
    #[error("the nodes refuse this certificate: {}", .1.why)]
    OwnCertificate(Vec<AskedNode>, OwnCertificate),
    /// Every node that answered is older than this program and does not know the call: it was not done.
    #[error("the node is too old for this command")]
    TooOld(Vec<AskedNode>),
    /// Nodes answered that there is no leader that a majority follows: the call was not done.
    #[error("there is no leader that a majority of the nodes follows")]
    NoQuorum(Vec<AskedNode>),
    /// At least one node got the call and did not answer: it may have been done, or may still be done.
    #[error("no answer came in time")]
    Unknown(Vec<AskedNode>),
    /// The same, because each connection broke.
    #[error("the connection broke before an answer came")]
    Broken(Vec<AskedNode>),
    #[error("{}", .0.why)]
    Refused(AskedNode, Code),
}

/// This side's certificate, which is not valid now.
#[derive(Debug)]
pub struct OwnCertificate {
    pub identity: Identity,
    /// When it expires or has expired, in seconds since 1970.
    pub not_after: u64,
    pub why: String,
}

impl OwnCertificate {
    /// `call` is the command as it was typed.
    fn failure(self, call: &str, places: Vec<AskedNode>) -> Failure {
        let who = self.identity.to_string();
        if self.not_after >= wall_seconds() {
            let what = format!(
                "`{call}`: the nodes refuse your certificate `{who}`: {}; nothing was changed",
                self.why
            );
            return Failure { exit: Exit::Failed, what, places, hints: Vec::new() };
        }
        let (ago, at) = (days(wall_seconds().saturating_sub(self.not_after)), Utc(self.not_after * 1_000));
        let holder = who.splitn(4, '/').nth(3).unwrap_or_default();
        Failure {
            exit: Exit::Failed,
            what: format!(
                "`{call}`: your certificate `{who}` expired {ago} ago, at {at}: the nodes refuse it; nothing was changed"
            ),
            places,
            hints: vec![format!(
                "renew it where the key of the CA is: `arbiterctl pki renew {holder}`. Then replace your file `--certificate`"
            )],
        }
    }
}

/// A failed attempt at one endpoint.
#[derive(Debug)]
pub(super) enum AttemptError {
    /// The call was not sent.
    NotSent(String),
    /// The node has closed the connection at once, as it does above its limits. The call was not sent.
    HungUp(String),
    /// The node refuses this side's certificate. The call was not sent.
    CertificateRefused(String),
    /// The node's certificate is not on this side's list. The call was not sent.
    UnknownNode,
    /// The node does not know the call: the call was not done.
    TooOld(String),
    /// The node answered that there is no leader or no quorum: the call was not done.
    NoQuorum(String),
    /// The call was sent, and its outcome is unknown.
    Lost(String),
    /// The same, because the connection broke.
    Broken(String),
    Refused(String, Code),
}

pub(super) const NO_ANSWER: &str = "connected, but the node did not answer in time";

/// Whether the time ran out. Client and node can both notice it first, and the operator gets the same message.
fn timed_out(status: &Status) -> bool {
    let ours = status.source().is_some_and(|source| source.is::<tonic::TimeoutExpired>());
    let words = tonic::TimeoutExpired(()).to_string();
    ours || (status.code() == Code::Cancelled && status.message() == words)
}

impl AttemptError {
    /// Whether the call may have been done.
    pub(super) const fn is_lost(&self) -> bool {
        matches!(self, Self::Lost(_) | Self::Broken(_))
    }

    fn why(&self) -> &str {
        match self {
            Self::NotSent(why)
            | Self::HungUp(why)
            | Self::CertificateRefused(why)
            | Self::TooOld(why)
            | Self::NoQuorum(why)
            | Self::Lost(why)
            | Self::Broken(why)
            | Self::Refused(why, _) => why,
            Self::UnknownNode => "a node answers there, with a key that this host does not know",
        }
    }

    /// Adds a hint for a client without a certificate: a node with TLS closes its connection.
    pub(super) fn with_tls_hint(self, certified: bool) -> Self {
        match self {
            Self::Broken(why) if !certified => {
                Self::Broken(format!("{why}; if the node uses TLS, give `--ca`, `--certificate` and `--key`"))
            }
            other => other,
        }
    }

    /// A status with a source was made by this client, because the connection broke.
    pub(super) fn from_status(status: &Status) -> Self {
        let words = status.message().to_owned();
        match status.code() {
            _ if timed_out(status) => Self::Lost(NO_ANSWER.to_owned()),
            _ if status.source().is_some() => {
                Self::Broken(format!("the connection broke: {}", root_cause(status)))
            }
            Code::Unavailable => Self::NoQuorum(words),
            code @ (Code::NotFound
            | Code::InvalidArgument
            | Code::FailedPrecondition
            | Code::PermissionDenied
            // The node refuses a call above the limit before it does anything.
            | Code::ResourceExhausted
            | Code::Unauthenticated) => Self::Refused(words, code),
            // The node names its version, unless it is older than this answer.
            Code::Unimplemented if words.is_empty() => Self::TooOld("it does not know this call".to_owned()),
            Code::Unimplemented => Self::TooOld(words),
            Code::DeadlineExceeded => Self::Lost(words),
            // All other errors can occur after the node has begun.
            code => Self::Lost(format!("{code:?}: {words}")),
        }
    }
}

impl CallError {
    /// What follows from the failed attempts, each with its address. `own`: this side's certificate, if it is not valid.
    pub(super) fn of(attempts: &[(String, AttemptError)], own: Option<OwnCertificate>) -> Self {
        let places = attempts
            .iter()
            .map(|(address, error)| AskedNode { address: address.clone(), why: error.why().to_owned() })
            .collect();
        let errors = || attempts.iter().map(|(_, error)| error);

        if errors().all(|error| matches!(error, AttemptError::Broken(_))) {
            Self::Broken(places)
        } else if errors().any(AttemptError::is_lost) {
            // A lost call may have taken effect, whatever the other nodes answered.
            Self::Unknown(places)
        } else if errors().any(|error| matches!(error, AttemptError::NoQuorum(_))) {
            Self::NoQuorum(places)
        } else if errors().any(|error| matches!(error, AttemptError::TooOld(_))) {
            Self::TooOld(places)
        } else if let Some(own) = own {
            Self::OwnCertificate(places, own)
        } else if errors().all(|error| matches!(error, AttemptError::CertificateRefused(_))) {
            Self::CertificateRefused(places)
        } else if errors().any(|error| matches!(error, AttemptError::UnknownNode)) {
            Self::UnknownNodes(places)
        } else {
            Self::Unreachable(places)
        }
    }

    /// The failure to print. `call` is the command as it was typed.
    pub fn failure(self, call: &str, kind: Kind) -> Failure {
        match self {
            Self::OwnCertificate(places, own) => own.failure(call, places),
            Self::CertificateRefused(places) => Failure {
                exit: Exit::Failed,
                what: format!("`{call}`: the nodes refuse your certificate; nothing was changed"),
                places,
                hints: vec![
                    "an admin may have revoked your access. The log of the node says why: `journalctl -u arbiterd`".into(),
                    "`arbiterctl pki show FILE` shows the holder of a certificate, and when it expires".into(),
                ],
            },
            Self::Unreachable(places) => Failure {
                exit: Exit::Failed,
                what: format!("`{call}`: no node could be reached; nothing was changed"),
                places,
                hints: vec![
                    "start the node on its host: `systemctl start arbiterd`, or `arbiterd --config cluster.toml --node NAME`".into(),
                    "or ask other nodes: `--endpoint host:port` or `--config cluster.toml`".into(),
                ],
            },
            Self::UnknownNodes(places) => Failure {
                exit: Exit::Failed,
                what: format!(
                    "`{call}`: this host knows none of the nodes that answer: their hosts were replaced since its last command, or they \
                     belong to another cluster; nothing was changed"
                ),
                places,
                hints: vec![
                    "run `arbiterctl access accept` with a new token. An admin makes it: `arbiterctl access grant NAME --role ROLE`".into(),
                ],
            },
            Self::TooOld(places) => Failure {
                exit: Exit::Failed,
                what: format!("`{call}`: the node is too old for this command; nothing was changed"),
                places,
                hints: vec![
                    "upgrade the nodes, or use the arbiterctl of their version".into(),
                    "if another program listens there, give the port of a node: `--endpoint host:port`".into(),
                ],
            },
            Self::NoQuorum(places) => {
                let unchanged = if kind == Kind::Read { "" } else { "; nothing was changed" };
                let what = format!("`{call}`: there is no leader that a majority of the nodes follows{unchanged}");
                let hint = "`arbiterctl status --stale` shows one node's own view, and how many voters it hears";
                Failure { exit: Exit::NoQuorum, what, places, hints: vec![hint.into()] }
            }
            Self::Unknown(places) => unknown(call, "no answer came in time", kind, places),
            Self::Broken(places) => unknown(call, "the connection broke before an answer came", kind, places),
            Self::Refused(place, code) => {
                let failure = Failure::new(Exit::Failed, format!("`{call}`: {}", place.why));
                let failure = Failure { places: vec![AskedNode { why: "refused the request".into(), ..place }], ..failure };
                match code {
                    Code::ResourceExhausted => failure.hint("all clients with the same certificate, or from the same address, share this limit"),
                    Code::NotFound => failure.hint("`arbiterctl policy show` has all names, and `arbiterctl members` lists the nodes"),
                    _ => failure,
                }
            }
        }
    }
}

/// The failure of a call that may have been done. `none` says why there is no answer.
fn unknown(call: &str, none: &str, kind: Kind, places: Vec<AskedNode>) -> Failure {
    let (then, hint) = match kind {
        Kind::Read => ("", "try a longer `--timeout`, or ask another node with `--endpoint`"),
        Kind::Write => (
            "; the change may have happened, or may still happen",
            "`arbiterctl status` shows the current state",
        ),
        Kind::WriteOnce => (
            "; the change may have happened, or may still happen",
            "`arbiterctl history --limit 5` shows whether it happened; you can safely run the command again",
        ),
    };
    Failure { exit: Exit::Unknown, what: format!("`{call}`: {none}{then}"), places, hints: vec![hint.into()] }
}

/// The error of a connection that was not made.
pub(super) fn not_connected(error: &(dyn Error + 'static)) -> AttemptError {
    let why = root_cause(error);
    let causes = std::iter::successors(Some(error), |cause| (*cause).source());

    for cause in causes.filter_map(|cause| cause.downcast_ref::<std::io::Error>()) {
        if cause.kind() == std::io::ErrorKind::ConnectionAborted {
            return AttemptError::HungUp(why);
        }
        if cause.get_ref().is_some_and(|inner| inner.is::<RefusedByPeer>()) {
            return AttemptError::CertificateRefused(why);
        }

        let refused = cause.get_ref().and_then(|inner| inner.downcast_ref::<Refused>());
        if refused.is_some_and(|refused| refused.why == RefusalReason::NotListed) {
            return AttemptError::UnknownNode;
        }
    }
    AttemptError::NotSent(why)
}

/// The innermost error. The outer ones only repeat that something failed.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    match innermost.downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        Some(std::io::ErrorKind::ConnectionRefused) => "connection refused: nothing listens there".to_owned(),
        _ => innermost.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_lost_unless_the_call_was_certainly_not_done() {
        let cases = [
            (Code::Unavailable, "no-quorum"),
            (Code::DeadlineExceeded, "lost"),
            (Code::Cancelled, "lost"),
            (Code::Unknown, "lost"),
            (Code::Internal, "lost"),
            (Code::NotFound, "refused"),
            (Code::FailedPrecondition, "refused"),
            (Code::ResourceExhausted, "refused"),
            (Code::Unimplemented, "too-old"),
        ];
        for (code, expected) in cases {
            let found = match AttemptError::from_status(&Status::new(code, "words")) {
                AttemptError::NotSent(_)
                | AttemptError::UnknownNode
                | AttemptError::HungUp(_)
                | AttemptError::CertificateRefused(_) => "not-sent",
                AttemptError::TooOld(_) => "too-old",
                AttemptError::NoQuorum(_) => "no-quorum",
                AttemptError::Lost(_) | AttemptError::Broken(_) => "lost",
                AttemptError::Refused(..) => "refused",
            };
            assert_eq!(found, expected, "{code:?}");
        }
        let broken = Status::from_error(Box::new(std::io::Error::from(std::io::ErrorKind::ConnectionReset)));
        assert!(matches!(AttemptError::from_status(&broken), AttemptError::Broken(_)));
    }
}
