//! The gRPC client. Every node can answer, so the endpoints are tried in turn until one does. A read goes on until a majority has
//! confirmed an answer.

pub mod endpoints;
mod error;
mod kind;
mod read;
mod superseded;

pub use error::{CallError, OwnCertificate};
pub use kind::Kind;
pub use read::{Confirmation, Reply, STATUS_WITHIN, View};

use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::{AccessReply, Answered, AskedNode, GetAccessRequest};
use arbiter_tls::{Credentials, Dialer, Meant, Role, Who};
use error::{AttemptError, NO_ANSWER, not_connected};
use read::Fallback;
use std::time::Duration;
use superseded::refuse_superseded;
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
    /// The endpoints whose certificates were unknown in the last round.
    unknown: Vec<String>,
    /// The nodes whose stale views the last read has passed over.
    passed_over: Vec<Answered>,
}

impl Client {
    /// The role that this client's certificate has. Root on a node is a viewer. `None` without TLS.
    pub fn role(&self) -> Option<Role> {
        match self.credentials.as_ref()?.identity().who {
            Who::Person { role, .. } => Some(role),
            Who::Node(_) | Who::Guest => Some(Role::Viewer),
        }
    }

    /// Tries these addresses (`host:port`) in this order, and does not connect yet. With credentials, it accepts only
    /// nodes of the cluster in the certificate.
    pub fn new(addresses: Vec<String>, credentials: Option<Credentials>) -> Self {
        Self {
            addresses,
            credentials,
            first: 0,
            connected: None,
            unknown: Vec::new(),
            passed_over: Vec::new(),
        }
    }

    /// How many endpoints there are.
    pub const fn count(&self) -> usize {
        self.addresses.len()
    }

    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    pub fn unknown_nodes(&self) -> &[String] {
        &self.unknown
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
        let until = new_leader_deadline(deadline);
        loop {
            match self.ask_in_turn(kind, deadline, &request, &send, |_, answer| Ok(answer)).await {
                // Nothing was done, so it is safe to ask again.
                Err(CallError::NoQuorum(_)) if kind != Kind::Read && Instant::now() < until => {
                    tokio::time::sleep(NEW_LEADER_PAUSE).await;
                }
                ended => return ended,
            }
        }
    }

    /// Reads from the first endpoint whose answer a majority has confirmed.
    ///
    /// # Errors
    /// No endpoint has answered, or one has refused the request.
    pub async fn read<Q, A, F>(
        &mut self,
        confirmation: Confirmation,
        deadline: Instant,
        request: &Q,
        send: &F,
    ) -> Result<View<A>, CallError>
    where
        Q: Clone,
        A: Reply,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let until = new_leader_deadline(deadline);
        let mut round_ends = self.first_round_deadline(A::EXPECTED_WITHIN, deadline);
        loop {
            match self.read_in_turn(confirmation, round_ends, request, send).await {
                Err(CallError::Unknown(_) | CallError::Broken(_)) if round_ends < deadline => {
                    round_ends = deadline
                }
                Ok(View::Stale(..)) if confirmation == Confirmation::Required && Instant::now() < until => {
                    tokio::time::sleep(NEW_LEADER_PAUSE).await
                }
                ended => return ended,
            }
        }
    }

    pub fn passed_over(&self) -> &[Answered] {
        &self.passed_over
    }

    /// A node that stalls must not get its share of a long wait while others can answer.
    fn first_round_deadline(&self, for_each: Option<Duration>, deadline: Instant) -> Instant {
        let count = u32::try_from(self.count()).unwrap_or(1);
        match for_each {
            Some(for_each) if count > 1 => deadline.min(Instant::now() + for_each * count),
            _ => deadline,
        }
    }

    async fn read_in_turn<Q, A, F>(
        &mut self,
        confirmation: Confirmation,
        deadline: Instant,
        request: &Q,
        send: &F,
    ) -> Result<View<A>, CallError>
    where
        Q: Clone,
        A: Reply,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let mut fallback = Fallback { newest: None, with_reasons: Vec::new() };
        let asked =
            self.ask_in_turn(Kind::Read, deadline, request, send, |endpoint, reply| match confirmation {
                Confirmation::Waived => Ok(reply),
                Confirmation::Preferred | Confirmation::Required => fallback.sift(endpoint, reply),
            });

        let answer = asked.await;
        self.passed_over = fallback.with_reasons;
        match (answer, fallback.newest) {
            (Ok(reply), _) => Ok(View::Accepted(reply)),
            (Err(error @ CallError::Refused(..)), _) | (Err(error), None) => Err(error),
            (Err(error), Some((endpoint, reply))) => {
                self.first = endpoint;
                self.passed_over.retain(|other| reply.answered() != Some(other));
                Ok(View::Stale(reply, error))
            }
        }
    }

    /// `accept` gets each answer with the index of its endpoint. It can say why that is stale, and then the next one is asked.
    async fn ask_in_turn<Q, A, F>(
        &mut self,
        kind: Kind,
        deadline: Instant,
        request: &Q,
        send: &F,
        mut accept: impl FnMut(usize, A) -> Result<A, String>,
    ) -> Result<A, CallError>
    where
        Q: Clone,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let count = self.addresses.len();
        let first = self.first;
        let mut attempts = Vec::new();
        self.unknown.clear();

        for tried in 0..count {
            let index = (first + tried) % count;
            let left = deadline.saturating_duration_since(Instant::now());
            let shares = u32::try_from(count - tried).unwrap_or(u32::MAX);
            let share = (left / shares).max(ATTEMPT_LEAST);
            let answer = self.attempt(index, share, request.clone(), send).await;
            let error = match answer.and_then(|answer| accept(index, answer).map_err(AttemptError::NoQuorum))
            {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let address = self.addresses[index].clone();
            if let AttemptError::Refused(why, code) = error {
                return Err(CallError::Refused(AskedNode { address, why }, code));
            }

            if matches!(error, AttemptError::UnknownNode) {
                self.unknown.push(address.clone());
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
            _ => {
                let mut admin = connect(&self.addresses[index], self.credentials.as_ref(), share).await?;
                refuse_superseded(&mut admin, self.credentials.as_ref(), share / 2).await?;
                admin
            }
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

fn new_leader_deadline(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + NEW_LEADER_WAIT.min(deadline.saturating_duration_since(now) / 4)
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
