//! Limits the requests of each client: a layer before all services, also before the check of rights.
//!
//! ```text
//!  a call ─► between nodes? ─► its service
//!         └► rate of the client ─► rate of all ─► calls of the client and of all ─► concurrent reads ─► size ─► its service
//!                                                 └ counted until the answer is read, or the connection is closed
//! ```
//!
//! Calls between nodes are not limited, so that a flood of requests can't delay a heartbeat, a vote or a report. Reads that a
//! node forwards count as concurrent reads.

mod held;
mod large;
mod layer;
#[cfg(test)]
mod tests;

use arbiter_tls::Who;
use arbiter_tls::{Caller, Client, Full, Hangup, Pace, Quota, QuotaGuard, Rate};
pub(crate) use large::REQUEST_BYTES;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tonic::Status;

/// The limits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    /// The rate of one client.
    pub pace: Rate,
    /// The rate of calls between nodes from an address where no node is known, without TLS.
    pub pace_of_unknown_node: Rate,
    /// The rate of all clients together, without nodes.
    pub pace_of_all: Rate,
    /// The rate of one client's large requests.
    pub pace_of_large: Rate,
    /// Concurrent calls of one client.
    pub calls: usize,
    /// Concurrent calls of all clients together, without nodes.
    pub calls_of_all: usize,
    /// A call that lasts longer is closed with its connection: the client does not finish the request or read the answer.
    pub deadline: Duration,
    /// Concurrent reads, including those that nodes forward.
    pub reads: usize,
    /// How long a read may wait until it can start.
    pub read_wait: Duration,
    /// After this many refused calls the connection is closed, because a refusal costs something, too.
    pub refusals: u32,
}

impl Bounds {
    /// A dashboard sends one request per second, `arbiterctl` five while it waits. So 50 per second are ten of these with the same
    /// certificate. A read costs one round trip to a majority and a millisecond of CPU time. A large request can cost a second, so one
    /// client can use half of that thread's time at most; `policy apply` sends two of them. A preflight check takes at most 90 s. Raft calls
    /// each peer ten times per second, and once per entry.
    pub const USUAL: Self = Self {
        pace: Rate::per_second(50, 100),
        pace_of_unknown_node: Rate::per_second(500, 1_000),
        pace_of_all: Rate::per_second(200, 400),
        pace_of_large: Rate { every: Duration::from_secs(2), burst: 4 },
        calls: 16,
        calls_of_all: 64,
        deadline: Duration::from_secs(100),
        // More than the calls of one client: nobody can take all of them by requests that never end.
        reads: 32,
        read_wait: Duration::from_millis(500),
        refusals: 100,
    };
}

/// The most clients with a rate of their own.
const CLIENTS_MAX: usize = 1_024;

/// How often refused calls of one client are logged.
const LOG_RATE: Rate = Rate { every: Duration::from_secs(60), burst: 1 };

/// The kind of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Between nodes. Some of these are streams that last as long as both nodes run.
    BetweenNodes,
    /// A call to `Admin` that needs a confirmation by a majority.
    Read,
    /// All others.
    Other,
}

impl Kind {
    fn of(path: &str) -> Self {
        match path.strip_prefix("/arbiter.v1.").and_then(|path| path.split_once('/')) {
            Some(("RaftPeer" | "Reports" | "ReportDeltas" | "Hand" | "Assignments", _)) => Self::BetweenNodes,
            Some(("Admin", "Status" | "History" | "Explain" | "Preview" | "GetPolicy" | "Availability")) => {
                Self::Read
            }
            _ => Self::Other,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Limits {
    bounds: Bounds,
    shared: Arc<Shared>,
}

struct Shared {
    pace: Pace<Client>,
    pace_of_unknown_node: Pace<Client>,
    /// By whether the caller is a guest: strangers must not use up the calls of operators.
    pace_of_all: Pace<bool>,
    pace_of_large: Pace<Client>,
    /// The places for large requests. People who may only look can't take the place of an operator.
    large_reads: Arc<Semaphore>,
    large_changes: Arc<Semaphore>,
    calls: Quota<Client>,
    reads: Arc<Semaphore>,
    logged: Pace<Client>,
}

impl Limits {
    pub fn new(bounds: Bounds) -> Self {
        let shared = Shared {
            pace: Pace::new(bounds.pace, CLIENTS_MAX),
            pace_of_unknown_node: Pace::new(bounds.pace_of_unknown_node, CLIENTS_MAX),
            pace_of_all: Pace::new(bounds.pace_of_all, 1),
            pace_of_large: Pace::new(bounds.pace_of_large, CLIENTS_MAX),
            large_reads: Arc::new(Semaphore::new(1)),
            large_changes: Arc::new(Semaphore::new(1)),
            calls: Quota::new(bounds.calls, bounds.calls_of_all),
            reads: Arc::new(Semaphore::new(bounds.reads)),
            logged: Pace::new(LOG_RATE, CLIENTS_MAX),
        };
        Self { bounds, shared: Arc::new(shared) }
    }

    /// Admits a call, with the place that it occupies; or says why not, and when to try again.
    fn admit(&self, caller: &Caller, kind: Kind) -> Result<Option<QuotaGuard<Client>>, Refused> {
        let client = match caller.client() {
            Some(client) if !caller.node => client,
            _ => return Ok(None),
        };
        let now = Instant::now();
        let (shared, bounds) = (&self.shared, &self.bounds);
        if kind == Kind::BetweenNodes && caller.identity.is_none() {
            let paced = shared.pace_of_unknown_node.take(client, now);
            return paced.map(|()| None).map_err(|wait| Refused::too_fast(bounds.pace_of_unknown_node, wait));
        }
        shared.pace.take(client.clone(), now).map_err(|wait| Refused::too_fast(bounds.pace, wait))?;
        // The stream of a follower lasts a minute. `AssignmentsService` limits their number.
        if kind == Kind::BetweenNodes {
            return Ok(None);
        }
        let is_guest = caller.identity.as_ref().is_some_and(|identity| identity.who == Who::Guest);
        shared.pace_of_all.take(is_guest, now).map_err(|wait| Refused {
            why: format!("all clients send more than {} requests per second", rate(bounds.pace_of_all)),
            wait,
        })?;
        let too_many = |full| Refused {
            why: match full {
                Full::ByOne(most) => format!("you already have {most} requests in progress"),
                Full::ByAll(most) => format!("this node already has {most} requests in progress"),
            },
            wait: Duration::from_secs(1),
        };
        shared.calls.take(client).map(Some).map_err(too_many)
    }

    fn refuse(&self, caller: &Caller, refused: &Refused) -> Status {
        let count = caller.hangup.refused();
        if count >= self.bounds.refusals {
            caller.hangup.now();
        }
        let client = caller.client();
        if let Some(client) =
            client.filter(|client| self.shared.logged.take(client.clone(), Instant::now()).is_ok())
        {
            tracing::warn!(%client, why = refused.why, "a client sends too many requests: some are refused");
        }
        refused.status()
    }

    /// Waits until a read may start. Other calls need no permit.
    async fn wait_for_read(&self, kind: Kind) -> Result<Option<OwnedSemaphorePermit>, ()> {
        if kind != Kind::Read {
            return Ok(None);
        }
        let reads = Arc::clone(&self.shared.reads);
        match timeout(self.bounds.read_wait, reads.acquire_owned()).await {
            Ok(Ok(permit)) => Ok(Some(permit)),
            Ok(Err(_)) | Err(_) => Err(()),
        }
    }
}

const fn rate(rate: Rate) -> u128 {
    1_000_000 / rate.every.as_micros()
}

/// Why a call is refused.
struct Refused {
    why: String,
    /// When the client may try again.
    wait: Duration,
}

impl Refused {
    fn too_fast(pace: Rate, wait: Duration) -> Self {
        Self { why: format!("you send more than {} requests per second", rate(pace)), wait }
    }

    /// The gRPC error. The header tells gRPC clients when to try again.
    fn status(&self) -> Status {
        let wait_ms = self.wait.as_millis().max(1);
        let message = format!("{}; nothing was done. Try again in {wait_ms} ms", self.why);
        let mut status = Status::resource_exhausted(message);
        if let Ok(wait) = wait_ms.to_string().parse() {
            status.metadata_mut().insert("grpc-retry-pushback-ms", wait);
        }
        status
    }
}
