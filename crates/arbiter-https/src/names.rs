//! The addresses of a server, found beside the connections and not within them.
//!
//! If the first DNS server of a host is dead, the C library takes five seconds for each look-up, and a connection has
//! one second. So a look-up goes on when the connection that needed it has been given up, and the next one uses its
//! result. The last good addresses are kept for the time when look-ups are slow or fail.

mod servers;

use hyper_util::client::legacy::connect::dns::Name;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tower_service::Service;

/// How long a connection waits for new addresses if older ones are known. A DNS server in the VPC answers within some
/// milliseconds, and a failover must not wait long.
const PATIENCE: Duration = Duration::from_millis(100);

/// A look-up that takes longer than a connection may take is slow. Then the DNS servers are asked which of them answer.
const SLOW: Duration = Duration::from_secs(1);

/// How often a slow look-up is repeated to see whether it is still slow. Connections stay open for long, so nothing else
/// may need one.
const AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The addresses, or why there are none.
type Found = Result<Vec<IpAddr>, String>;

/// The resolver of this host, or that of a test. Its functions block.
pub trait Resolver: Send + Sync + 'static {
    fn look_up(&self, host: &str) -> io::Result<Vec<IpAddr>>;

    /// The DNS servers that don't answer.
    fn silent_servers(&self, host: &str) -> Vec<String>;
}

/// The C library, with the DNS servers in `/etc/resolv.conf`.
struct OfHost;

impl Resolver for OfHost {
    fn look_up(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        // The port is not looked up.
        Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
    }

    fn silent_servers(&self, host: &str) -> Vec<String> {
        let file = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        let silent = servers::silent(&servers::listed(&file), host);
        silent.iter().map(ToString::to_string).collect()
    }
}

/// For clients without a network: knows no names.
struct Nobody;

impl Resolver for Nobody {
    fn look_up(&self, host: &str) -> io::Result<Vec<IpAddr>> {
        let address = host.parse().map_err(|_| io::Error::other("this client has no network"))?;
        Ok(vec![address])
    }

    fn silent_servers(&self, _: &str) -> Vec<String> {
        Vec::new()
    }
}

/// What is known about one host.
#[derive(Default)]
struct Known {
    /// The result of the last look-up that found something.
    addresses: Vec<IpAddr>,
    /// The look-up that is under way.
    under_way: Option<watch::Receiver<Option<Found>>>,
    began: Option<Instant>,
    /// What is wrong, if the newest look-up is or was slow.
    slow: Option<String>,
}

/// The resolver for the connections of one client. Clones share what they know. A client only ever asks for its endpoint and its
/// proxy, so there are at most two hosts.
#[derive(Clone)]
pub struct Names {
    resolver: Arc<dyn Resolver>,
    hosts: Arc<Mutex<BTreeMap<String, Known>>>,
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Names").finish_non_exhaustive()
    }
}

impl Default for Names {
    fn default() -> Self {
        Self::new(Arc::new(OfHost))
    }
}

impl Names {
    pub fn new(resolver: Arc<dyn Resolver>) -> Self {
        Self { resolver, hosts: Arc::default() }
    }

    /// Without a network. Only addresses are resolved.
    pub fn none() -> Self {
        Self::new(Arc::new(Nobody))
    }

    fn hosts(&self) -> MutexGuard<'_, BTreeMap<String, Known>> {
        // Each change is one assignment, so a panic elsewhere can't leave a harmful state.
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The addresses of a host. With older ones this ends soon. Without any it lasts as long as the look-up.
    pub async fn addresses(&self, host: &str) -> Found {
        let (mut under_way, older) = self.begin(host);
        let found = async move {
            let ended = under_way.wait_for(Option::is_some).await.ok().and_then(|found| found.clone());
            ended.unwrap_or_else(|| Err("the look-up has ended without a result".to_owned()))
        };
        if older.is_empty() {
            return found.await;
        }
        match tokio::time::timeout(PATIENCE, found).await {
            Ok(Ok(found)) => Ok(found),
            Ok(Err(_)) | Err(_) => Ok(older),
        }
    }

    /// Starts a look-up, or joins the one that is under way. Also returns the addresses that are known.
    fn begin(&self, host: &str) -> (watch::Receiver<Option<Found>>, Vec<IpAddr>) {
        let mut hosts = self.hosts();
        let known = hosts.entry(host.to_owned()).or_default();
        // The sender is gone if the thread of the look-up has panicked.
        if let Some(under_way) = known.under_way.as_ref().filter(|it| it.has_changed().is_ok()) {
            return (under_way.clone(), known.addresses.clone());
        }
        let (tells, told) = watch::channel(None);
        (known.under_way, known.began) = (Some(told.clone()), Some(Instant::now()));
        let older = known.addresses.clone();
        drop(hosts);
        let (names, name) = (self.clone(), host.to_owned());
        // A thread of its own: when a tokio runtime ends, it waits for the look-ups of its own threads.
        let started = std::thread::Builder::new().name("names".to_owned()).spawn(move || {
            let found = names.look_up(&name);
            names.ended(&name, &found);
            tells.send_replace(Some(found));
        });
        if let Err(error) = started {
            self.ended(host, &Err(error.to_string()));
        }
        (told, older)
    }

    fn ended(&self, host: &str, found: &Found) {
        let mut hosts = self.hosts();
        let known = hosts.entry(host.to_owned()).or_default();
        known.under_way = None;
        if let Ok(found) = found {
            known.addresses.clone_from(found);
        }
    }

    /// Looks the host up, and notes what is wrong if this is slow. Blocks.
    fn look_up(&self, host: &str) -> Found {
        let (tells, told) = mpsc::channel();
        let (resolver, name) = (Arc::clone(&self.resolver), host.to_owned());
        std::thread::Builder::new()
            .name("look-up".to_owned())
            .spawn(move || {
                let found = resolver.look_up(&name).map_err(|error| error.to_string());
                let found = found.and_then(|found| match found.is_empty() {
                    true => Err("it has no address".to_owned()),
                    false => Ok(found),
                });
                // Nobody waits any more if the process ends.
                let _ = tells.send(found);
            })
            .map_err(|error| error.to_string())?;
        let soon = told.recv_timeout(SLOW);
        let slow = soon.is_err().then(|| complaint(&self.resolver.silent_servers(host)));
        self.hosts().entry(host.to_owned()).or_default().slow = slow;
        let found = soon.or_else(|_| told.recv());
        found.unwrap_or_else(|_| Err("the look-up has failed: see the log".to_owned()))
    }

    /// What is wrong with the look-ups of a host, if the newest one is or was slow. Repeats it from time to time.
    pub fn slow(&self, host: &str) -> Option<String> {
        let (slow, again) = {
            let hosts = self.hosts();
            let known = hosts.get(host)?;
            let again = known.began.is_some_and(|began| began.elapsed() >= AGAIN_AFTER);
            (known.slow.clone()?, again)
        };
        if again {
            self.begin(host);
        }
        Some(slow)
    }
}

fn complaint(silent: &[String]) -> String {
    let limit = SLOW.as_secs();
    match silent {
        [] => format!("a look-up takes longer than {limit}s, though each DNS server answers"),
        [one] => format!("a look-up takes longer than {limit}s: the DNS server {one} does not answer"),
        more => {
            format!("a look-up takes longer than {limit}s: the DNS servers {} don't answer", more.join(", "))
        }
    }
}

/// Why a connection has no address to connect to.
#[derive(Debug, thiserror::Error)]
#[error("the name can't be resolved: {0}")]
pub struct Unresolved(String);

impl Service<Name> for Names {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = Unresolved;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Unresolved>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Unresolved>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let names = self.clone();
        Box::pin(async move {
            let found = names.addresses(name.as_str()).await.map_err(Unresolved)?;
            // The connector sets the port.
            Ok(found.into_iter().map(|ip| SocketAddr::new(ip, 0)).collect::<Vec<_>>().into_iter())
        })
    }
}
