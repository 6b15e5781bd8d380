//! The client's side of a token: verify a node, and have a certificate listed.

use crate::token::{Token, wall_clock};
use arbiter_core::access::{AccessList, AccessRefusal};
use arbiter_core::ids::Fingerprint;
use arbiter_proto::v1::join_client::JoinClient;
use arbiter_proto::v1::{ProveRequest, RedeemRequest};
use arbiter_proto::words::printable;
use arbiter_tls::{Credentials, Dialer, Identity, Meant, RefusedByPeer, Servers, Who};
use std::error::Error;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// A handshake takes two round trips, also from another continent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// A commit takes less. The node ends a guest's connection soon after.
const CALL_TIMEOUT: Duration = Duration::from_secs(8);

/// The pause between two rounds: about the time of an election.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

/// The largest configuration, and the largest list.
const REPLY_BYTES_MAX: usize = 12 * 1024 * 1024;

/// What the cluster gives for a token.
#[derive(Debug, Clone, Default)]
pub struct Welcome {
    pub access: AccessList,
    /// The list is from the log of a cluster, and not from a founder that is still alone.
    pub is_formed: bool,
    pub authorities: String,
    /// Empty for a person.
    pub configuration: String,
}

#[derive(Debug, thiserror::Error)]
pub enum RedeemError {
    /// The token is of no use.
    #[error("{0}")]
    Refused(String),
    /// The token may still work.
    #[error("{0}")]
    Unanswered(String),
}

/// Why one node has not taken the token.
enum Miss {
    /// A node that lags behind says this, too. So the others are asked.
    Unknown,
    Refused(String),
    /// It knows the token, and can't decide now.
    Busy(String),
    Unreached(String),
}

/// Asks the token's nodes in turn, until one decides or `patience` is over. `waits` is told why a round has failed.
///
/// `own` are the credentials of a holder whose certificate is listed already. Anybody else connects as a guest.
///
/// # Errors
/// The token is refused, or no node has decided.
pub async fn redeem(
    token: &Token,
    certificate: &Fingerprint,
    own: Option<&Credentials>,
    patience: Duration,
    mut waits: impl FnMut(&str),
) -> Result<Welcome, RedeemError> {
    let credentials = own.cloned().map_or_else(|| guest(token), Ok)?;
    let (deadline, mut told) = (Instant::now() + patience, String::new());
    loop {
        let has_expired = own.is_none() && wall_clock() > token.expires;
        match round(token, certificate, &credentials, has_expired).await {
            Err(RedeemError::Unanswered(why)) if Instant::now() < deadline => {
                if told != why {
                    waits(&why);
                    told = why;
                }
                sleep(ROUND_PAUSE).await;
            }
            ended => return ended,
        }
    }
}

/// Whether a node proves that it knows the token. That of a founder is then used.
///
/// # Errors
/// No key can be made for the question.
pub async fn is_known_to_cluster(token: &Token) -> Result<bool, RedeemError> {
    let credentials = guest(token)?;
    for address in &token.nodes {
        if verify_node(token, address, &credentials).await.is_ok() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The certificate of the node at this address, if it proves that it knows the token. The cluster also keeps a used one.
pub async fn proved_certificate(token: &Token, address: &str, own: &Credentials) -> Option<Fingerprint> {
    verify_node(token, address, own).await.ok()
}

fn guest(token: &Token) -> Result<Credentials, RedeemError> {
    let failed =
        |error: &dyn Error| RedeemError::Unanswered(format!("can't make a key for the connection: {error}"));
    let identity = Identity { cluster: token.cluster.clone(), who: Who::Guest };
    let issued = arbiter_pki::self_signed(&identity).map_err(|error| failed(&error))?;
    Credentials::of_guest(&issued.certificate, &issued.key).map_err(|error| failed(&error))
}

async fn round(
    token: &Token,
    certificate: &Fingerprint,
    credentials: &Credentials,
    has_expired: bool,
) -> Result<Welcome, RedeemError> {
    let (mut is_unknown, mut busy, mut unreached) = (false, None, Vec::new());
    for address in &token.nodes {
        match redeem_at(token, address, certificate, credentials).await {
            Ok(welcome) => return Ok(welcome),
            Err(Miss::Refused(why)) => return Err(RedeemError::Refused(why)),
            Err(Miss::Unknown) => is_unknown = true,
            Err(Miss::Busy(why)) => busy = Some(format!("{address} can't take the token now: {why}")),
            Err(Miss::Unreached(why)) => unreached.push(format!("{address}: {why}")),
        }
    }

    Err(match busy {
        Some(why) => RedeemError::Unanswered(why),
        None if has_expired => RedeemError::Refused(AccessRefusal::ExpiredToken(token.expires).to_string()),
        None if is_unknown => RedeemError::Refused(AccessRefusal::UnknownToken.to_string()),
        None => RedeemError::Unanswered(format!("no node answers ({})", unreached.join("; "))),
    })
}

async fn redeem_at(
    token: &Token,
    address: &str,
    certificate: &Fingerprint,
    credentials: &Credentials,
) -> Result<Welcome, Miss> {
    let proved = verify_node(token, address, credentials).await?;

    let mut node = connect(address, &credentials.accepting(Servers::Only(proved))).await?;
    let request = RedeemRequest { password: token.password(), certificate: certificate.0.clone() };
    let reply = node.redeem(request).await.map_err(|status| match status.code() {
        Code::FailedPrecondition | Code::NotFound | Code::InvalidArgument => Miss::Refused(said(&status)),
        _ => Miss::Busy(said(&status)),
    });
    let reply = reply?.into_inner();

    let stored = reply.access.unwrap_or_default();
    let is_formed = !stored.cluster_id.is_empty();
    let access = serde_json::from_slice(&stored.json);
    let access = access.map_err(|error| Miss::Busy(format!("its answer can't be read: {error}")))?;
    Ok(Welcome { access, is_formed, authorities: reply.authorities, configuration: reply.configuration })
}

/// Returns the certificate that belongs to the token's cluster. The one on this connection may be another.
async fn verify_node(token: &Token, address: &str, credentials: &Credentials) -> Result<Fingerprint, Miss> {
    let mut node = connect(address, &credentials.accepting(Servers::Unverified)).await?;
    let reply =
        node.prove(ProveRequest { token_id: token.id().0 }).await.map_err(|status| match status.code() {
            Code::NotFound => Miss::Unknown,
            _ => Miss::Unreached(said(&status)),
        });
    let reply = reply?.into_inner();

    let certificate = Fingerprint(reply.certificate);
    if !token.is_proved(&certificate, &reply.proof) {
        return Err(Miss::Unreached("it can't prove that it belongs to the token's cluster".to_owned()));
    }
    Ok(certificate)
}

async fn connect(address: &str, credentials: &Credentials) -> Result<JoinClient<Channel>, Miss> {
    let endpoint =
        Endpoint::from_shared(format!("http://{address}")).map_err(|error| not_connected(&error))?;
    let meant = Meant { cluster: credentials.identity().cluster, node: None };
    let dialer = Dialer::new(endpoint, CONNECT_TIMEOUT, Some(credentials), meant).with_timeout(CALL_TIMEOUT);

    let channel = dialer.connect().await.map_err(|error| not_connected(&error))?;
    Ok(JoinClient::new(channel).max_decoding_message_size(REPLY_BYTES_MAX))
}

/// A node without an open token ends the handshake of a guest.
fn not_connected(error: &(dyn Error + 'static)) -> Miss {
    let cause = std::iter::successors(Some(error), |&error| error.source()).last().unwrap_or(error);
    let inner = cause.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref);
    if inner.is_some_and(|inner| inner.is::<RefusedByPeer>()) {
        return Miss::Unknown;
    }
    Miss::Unreached(printable(&cause.to_string()).to_string())
}

fn said(status: &Status) -> String {
    printable(status.message()).to_string()
}
