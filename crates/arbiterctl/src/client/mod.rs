//! The gRPC client. Every node can answer, so the endpoints are tried in turn until one does.

pub mod endpoints;
mod error;
mod kind;

pub use error::{CallError, OwnCertificate};
pub use kind::Kind;

use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::{AccessReply, AskedNode, GetAccessRequest};
use arbiter_tls::{Credentials, Dialer, Meant, Who};
use error::{AttemptError, NO_ANSWER, not_connected};
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status};

/// A connection to the service for operators on one node.
pub type Admin = AdminClient<Channel>;

/// Connecting takes one round trip. A node that needs longer than this is treated as unreachable.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to try again if a node closes new connections at once. It does so above its limits, and accepts a hundred connections from one
/// address in this time.
const HUNG_UP_WAIT: Duration = Duration::from_secs(5);

/// The time between these attempts. In it a node accepts two connections.
const HUNG_UP_PAUSE: Duration = Duration::from_millis(100);

/// For so long, a change is tried again while no node knows a leader. A handover or an election takes less.
const NEW_LEADER_WAIT: Duration = Duration::from_secs(2);

/// The time between these rounds: one heartbeat of a leader.
const NEW_LEADER_PAUSE: Duration = Duration::from_millis(100);

/// The minimum for one attempt, for the case of many endpoints and a short `--timeout`.
const ATTEMPT_LEAST: Duration = Duration::from_millis(300);

/// Enough for the largest status: 2,000 routes of 16 paths and 5,000 probes of 9 observers, some hundred bytes each.
const REPLY_BYTES_MAX: usize = 64 * 1024 * 1024;

#[derive(Debug)]
pub struct Client {
    addresses: Vec<String>,
    credentials: Option<Credentials>,
    /// The index of the endpoint with which the next call begins: the one that answered last.
    first: usize,
    /// The connection to the endpoint that answered last, with its index.
    connected: Option<(usize, Admin)>,
}

impl Client {
    /// Tries these addresses (`host:port`) in this order, and does not connect yet. With credentials, it accepts only
    /// nodes of the cluster in the certificate.
    pub fn new(addresses: Vec<String>, credentials: Option<Credentials>) -> Self {
        Self { addresses, credentials, first: 0, connected: None }
    }

    /// How many endpoints there are.
    pub const fn count(&self) -> usize {
        self.addresses.len()
    }

    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// The access list of the node that has just answered. `None` if none has, or it does not answer at once.
    pub async fn access_list(&mut self) -> Option<AccessReply> {
        let (_, admin) = self.connected.as_mut()?;
        let answer = timeout(CONNECT_TIMEOUT, admin.get_access(GetAccessRequest {})).await;
        answer.ok()?.ok().map(Response::into_inner)
    }

    /// A client that asks only this endpoint.
    pub fn only(&self, address: &str) -> Self {
        Self::new(vec![address.to_owned()], self.credentials.clone())
    }

    /// Lets the next call begin with another endpoint.
    pub fn turn(&mut self) {
        self.first = (self.first + 1) % self.count().max(1);
    }

    /// Makes one call before `deadline`, to the first endpoint that answers.
    ///
    /// # Errors
    /// [`CallError`] distinguishes a call that was not done from one whose outcome is unknown.
    pub async fn call<Q, A, F>(
        &mut self,
        kind: Kind,
        deadline: Instant,
        request: Q,
        send: F,
    ) -> Result<A, CallError>
    where
        Q: Clone,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let began = Instant::now();
        let until = began + NEW_LEADER_WAIT.min(deadline.saturating_duration_since(began) / 4);
        loop {
            match self.ask_in_turn(kind, deadline, &request, &send).await {
                // Nothing was done, so it is safe to ask again.
                Err(CallError::NoQuorum(_)) if kind != Kind::Read && Instant::now() < until => {
                    tokio::time::sleep(NEW_LEADER_PAUSE).await;
                }
                ended => return ended,
            }
        }
    }

    async fn ask_in_turn<Q, A, F>(
        &mut self,
        kind: Kind,
        deadline: Instant,
        request: &Q,
        send: &F,
    ) -> Result<A, CallError>
    where
        Q: Clone,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let count = self.addresses.len();
        let first = self.first;
        let mut attempts = Vec::new();
        for tried in 0..count {
            let index = (first + tried) % count;
            let left = deadline.saturating_duration_since(Instant::now());
            let shares = u32::try_from(count - tried).unwrap_or(u32::MAX);
            let share = (left / shares).max(ATTEMPT_LEAST);
            let error = match self.attempt(index, share, request.clone(), send).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let address = self.addresses[index].clone();
            if let AttemptError::Refused(why, code) = error {
                return Err(CallError::Refused(AskedNode { address, why }, code));
            }

            let may_be_done = error.is_lost() && kind == Kind::Write;
            attempts.push((address, error));
            if may_be_done {
                break;
            }
        }
        Err(CallError::of(&attempts, self.credentials.as_ref().and_then(invalid)))
    }

    async fn attempt<Q, A, F>(
        &mut self,
        index: usize,
        share: Duration,
        request: Q,
        send: &F,
    ) -> Result<A, AttemptError>
    where
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let began = Instant::now();
        let mut admin = match self.connected.take() {
            Some((known, admin)) if known == index => admin,
            _ => connect(&self.addresses[index], self.credentials.as_ref(), share).await?,
        };
        let left = share.saturating_sub(began.elapsed());
        let mut request = Request::new(request);
        // The node gets the time limit too, so that it does not continue for a client that has left.
        request.set_timeout(left);
        match timeout(left, send(&mut admin, request)).await {
            Ok(Ok(answer)) => {
                self.first = index;
                self.connected = Some((index, admin));
                Ok(answer.into_inner())
            }
            Ok(Err(status)) => {
                Err(AttemptError::from_status(&status).with_tls_hint(self.credentials.is_some()))
            }
            Err(_) => Err(AttemptError::Lost(NO_ANSWER.to_owned())),
        }
    }
}

/// The own certificate, if the nodes refuse it because of its dates.
fn invalid(credentials: &Credentials) -> Option<OwnCertificate> {
    // A node accepts its own certificate at any date.
    let why = credentials.warning().filter(|_| matches!(credentials.identity().who, Who::Person { .. }))?;
    Some(OwnCertificate { identity: credentials.identity(), not_after: credentials.not_after(), why })
}

/// Connects within this time. Tries again while the node closes new connections at once.
async fn connect(
    address: &str,
    credentials: Option<&Credentials>,
    share: Duration,
) -> Result<Admin, AttemptError> {
    let until = Instant::now() + share.min(HUNG_UP_WAIT);
    loop {
        let left = until.saturating_duration_since(Instant::now());
        match connect_once(address, credentials, left.min(CONNECT_TIMEOUT)).await {
            Err(AttemptError::HungUp(_)) if left > HUNG_UP_PAUSE => tokio::time::sleep(HUNG_UP_PAUSE).await,
            ended => return ended,
        }
    }
}

async fn connect_once(
    address: &str,
    credentials: Option<&Credentials>,
    within: Duration,
) -> Result<Admin, AttemptError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| AttemptError::NotSent(format!("not a valid address: {error}")))?
        // Small requests, and an operator waits for the answer.
        .tcp_nodelay(true);
    let cluster = credentials.map(|own| own.identity().cluster).unwrap_or_default();
    let line = Dialer::new(endpoint, within, credentials, Meant { cluster, node: None });
    match timeout(within, line.connect()).await {
        Ok(Ok(channel)) => Ok(AdminClient::new(channel).max_decoding_message_size(REPLY_BYTES_MAX)),
        Ok(Err(error)) => Err(not_connected(&error)),
        Err(_) => Err(AttemptError::NotSent(format!("no connection within {}", human(within)))),
    }
}

fn human(duration: Duration) -> arbiter_core::time::HumanMs {
    arbiter_core::time::HumanMs(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
}
