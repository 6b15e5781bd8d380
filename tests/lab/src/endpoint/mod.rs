//! An HTTP endpoint with EC2's Query API, as the SDKs use it, over a [`World`], with [`Faults`] and a [`CallLog`]. Its control API for
//! tests is below `/_lab/`.

mod actions;
mod acts_on;
mod args;
mod call;
mod control;
mod filter;
mod history;
mod inbox;
mod listener;
mod request;
mod state;
mod sts;
mod xml;

pub use inbox::{Inbox, Received, Rejection};

use crate::calllog::CallLog;
use crate::faults::Faults;
use crate::iam::Roles;
use crate::world::{Act, Cause, Change, Refusal, World};
use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request as HttpRequest, State};
use axum::http::{Method, Response, StatusCode};
use axum::serve::Listener;
use listener::{Connection, Cuttable};
use state::Shared;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::broadcast;
use tokio::task::JoinHandle;

/// The longest request body, in bytes. A request with 1,000 ids has about 30 KiB.
const LONGEST_BODY: usize = 256 * 1_024;

#[derive(Debug, Clone)]
pub struct EndpointSettings {
    /// The address to listen on. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The initial state.
    pub world: World,
    /// A file to which each call is appended as a line of JSON.
    pub log_file: Option<PathBuf>,
    /// Whether EC2's token buckets apply.
    pub throttling: bool,
    /// The permissions of callers.
    pub roles: Roles,
}

impl Default for EndpointSettings {
    /// The reference case on a free loopback port, with EC2's throttling and without a file. Every caller may do everything.
    fn default() -> Self {
        Self {
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            world: World::reference(),
            log_file: None,
            throttling: true,
            roles: Roles::default(),
        }
    }
}

/// The reason why an endpoint can't start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The address is in use, or does not belong to this host.
    #[error("the endpoint can't listen on {listen}. Choose another port, or 0 for any free one")]
    Listen {
        /// What was asked for.
        listen: SocketAddr,
        /// Why not.
        source: std::io::Error,
    },
    #[error("the call log {path} can't be opened. Check that its directory exists")]
    LogFile {
        /// Which file.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
}

/// Starts endpoints.
#[derive(Debug)]
pub struct Endpoint;

impl Endpoint {
    /// Starts an endpoint on the current tokio runtime. It accepts requests when this returns.
    pub async fn start(settings: EndpointSettings) -> Result<EndpointHandle, StartError> {
        let EndpointSettings { listen, world, log_file, throttling, roles } = settings;
        let cant_listen = |source| StartError::Listen { listen, source };
        let calls = CallLog::open(log_file.as_deref())
            .map_err(|source| StartError::LogFile { path: log_file.unwrap_or_default(), source })?;
        let listener = TcpListener::bind(listen).await.map_err(cant_listen)?;
        let shared = Arc::new(Shared::new(world, Faults::new(throttling), roles, calls));
        let listener = Cuttable { listener, stop: shared.stop.clone() };
        let addr = listener.local_addr().map_err(cant_listen)?;
        let router = Router::new().fallback(route).with_state(Arc::clone(&shared));
        let service = router.into_make_service_with_connect_info::<Connection>();
        let server = tokio::spawn({
            let stop = shared.stop.clone();
            async move {
                let serve = async { axum::serve(listener, service).await };
                tokio::select! {
                    () = stop.cancelled() => {}
                    result = serve => if let Err(error) = result {
                        tracing::error!(%error, "the endpoint no longer accepts connections");
                    },
                }
            }
        });
        let timers = tokio::spawn({
            let shared = Arc::clone(&shared);
            async move { shared.run_timers().await }
        });
        Ok(EndpointHandle { addr, shared, tasks: vec![server, timers] })
    }
}

/// A running endpoint. It ends when this is dropped.
#[derive(Debug)]
pub struct EndpointHandle {
    addr: SocketAddr,
    shared: Arc<Shared>,
    tasks: Vec<JoinHandle<()>>,
}

impl EndpointHandle {
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// The URL, for `AWS_ENDPOINT_URL_EC2` and `AWS_ENDPOINT_URL_STS`.
    pub fn url(&self) -> String {
        format!("http://{}", self.addr)
    }

    /// Milliseconds since the start, by the clock of the call log.
    pub fn now_ms(&self) -> u64 {
        self.shared.now_ms()
    }

    /// The wall clock at the start, in milliseconds since 1970, for comparison with the logs of other processes.
    pub fn started_wall_ms(&self) -> u64 {
        self.shared.started_wall_ms
    }

    /// Access to the world, to read and to edit it.
    pub fn world(&self) -> WorldHandle {
        WorldHandle { shared: Arc::clone(&self.shared) }
    }

    pub fn faults(&self) -> Faults {
        self.shared.faults.clone()
    }

    /// The permissions of callers, to read and to edit them.
    pub fn roles(&self) -> Roles {
        self.shared.roles.clone()
    }

    pub fn calls(&self) -> CallLog {
        self.shared.calls.clone()
    }

    /// The notifications that were received at `/inbox/NAME` and by SNS.
    pub fn inbox(&self) -> Inbox {
        self.shared.inbox.clone()
    }

    /// Subscribes to all changes of the world. A subscriber that lags by more than 1,024 changes loses the oldest, and gets an error from
    /// the channel.
    pub fn changes(&self) -> broadcast::Receiver<Change> {
        self.shared.changes.subscribe()
    }

    /// Ends the endpoint: closes all connections and completes the log file.
    pub async fn shutdown(mut self) {
        self.shared.stop.cancel();
        for task in self.tasks.drain(..) {
            if let Err(error) = task.await {
                tracing::error!(%error, "a task of the endpoint has failed");
            }
        }
        self.shared.calls.close();
    }
}

impl Drop for EndpointHandle {
    fn drop(&mut self) {
        self.shared.stop.cancel();
        self.shared.calls.close();
    }
}

/// Access to the world of a running endpoint.
#[derive(Debug, Clone)]
pub struct WorldHandle {
    shared: Arc<Shared>,
}

impl WorldHandle {
    /// Reads the current world.
    pub fn look<T>(&self, look: impl FnOnce(&World) -> T) -> T {
        self.shared.look(0, |world, _| look(world))
    }

    /// Edits the world manually. Subscribers get the changes.
    pub fn edit<T>(&self, edit: impl FnOnce(&mut World, Act) -> Result<T, Refusal>) -> Result<T, Refusal> {
        self.shared.edit(Cause::Hand, edit).0
    }

    /// A copy of the current world.
    pub fn snapshot(&self) -> World {
        self.look(World::clone)
    }
}

async fn route(
    State(shared): State<Arc<Shared>>,
    ConnectInfo(connection): ConnectInfo<Connection>,
    http: HttpRequest,
) -> Response<Body> {
    let (parts, body) = http.into_parts();
    let Ok(body) = axum::body::to_bytes(body, LONGEST_BODY).await else {
        let message = format!("The request is longer than {LONGEST_BODY} bytes, or broke off.");
        return call::respond(StatusCode::PAYLOAD_TOO_LARGE, message);
    };
    if let Some(path) = parts.uri.path().strip_prefix("/_lab/") {
        return control::serve(&shared, &parts.method, path, parts.uri.query().unwrap_or_default(), &body);
    }
    if let Some(name) = parts.uri.path().strip_prefix("/inbox/") {
        return shared.inbox.post(name, &body);
    }
    // Like EC2, accept parameters in the query string of a GET request.
    let form =
        if parts.method == Method::GET { parts.uri.query().unwrap_or_default().as_bytes() } else { &body };
    let request = request::Request::read(&parts.headers, form, connection.peer).with_session(&shared.roles);
    if request.action() == "Publish" {
        return shared.inbox.publish(&request);
    }
    call::serve(shared, request, connection).await
}
