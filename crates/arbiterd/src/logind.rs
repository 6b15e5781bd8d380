//! Makes a shutdown of this host wait until the node has prepared for it.
//!
//! At a shutdown systemd stops all services at about the same time. The tunnels could be gone before the routes have left this
//! gateway, and packets would be lost. So the node holds a *delay inhibitor lock* of logind:
//!
//! ```text
//!  a shutdown is requested ─► logind asks ─► the node prepares, and releases the lock ─► systemd stops the services
//! ```
//!
//! Without the lock the node still hears logind's signal, and without D-Bus it finds out at its SIGTERM ([`crate::shutdown`]). Then
//! only the order of the units in `arbiterd.service` keeps the tunnels up.

use futures::StreamExt;
use std::time::Duration;
use zbus::message::Type;
use zbus::{Connection, MatchRule, MessageStream, OwnedFd, Variant};

const SERVICE: &str = "org.freedesktop.login1";
const OBJECT: &str = "/org/freedesktop/login1";
const MANAGER: &str = "org.freedesktop.login1.Manager";

/// What a node does when its host is about to end.
pub(crate) trait HostEvents {
    /// The host shuts down as soon as this returns, or after [`Times::prepare`].
    fn host_ends(&self) -> impl Future<Output = ()> + Send;

    /// The shutdown was cancelled.
    fn host_stays(&self) -> impl Future<Output = ()> + Send;
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Times {
    /// How long the node may delay the shutdown.
    prepare: Duration,
    /// The wait before the first attempt to connect again. It doubles up to `retry_at_most`.
    retry: Duration,
    retry_at_most: Duration,
}

impl Times {
    pub const USUAL: Self = Self {
        // logind waits for five seconds if `InhibitDelayMaxSec` is not set. After that it goes on without the node, and logs that a lock
        // was ignored. The last second is for a busy host.
        prepare: Duration::from_secs(4),
        // A restart of D-Bus takes less than a second. Without D-Bus, one attempt a minute costs nothing.
        retry: Duration::from_secs(1),
        retry_at_most: Duration::from_secs(60),
    };
}

const NO_SERVICE: &str = "check that both services run: `systemctl status dbus systemd-logind`";
/// logind asks polkit whether a user other than root may have a lock. The default rules of polkit allow it.
const NO_PERMISSION: &str = "install polkitd (on Amazon Linux and RHEL: polkit)";

/// The time limit for an answer. logind asks polkit first, and D-Bus may have to start polkit for that.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A connection to the D-Bus of this host.
pub(crate) async fn system_bus() -> zbus::Result<Connection> {
    zbus::connection::Builder::system().method_timeout(ANSWER_TIMEOUT).build().await
}

/// Holds the lock, and tells the node when the host shuts down. Connects again when the connection is lost. Never ends.
pub(crate) async fn delay_shutdowns<Connecting>(
    connect: impl Fn() -> Connecting + Send,
    node: impl HostEvents + Sync,
    times: Times,
) where
    Connecting: Future<Output = zbus::Result<Connection>> + Send,
{
    let mut watch = Watch { node, times, ending: false, warned: false };
    let mut wait = times.retry;
    loop {
        let lost = match connect().await {
            Ok(bus) => {
                let (connected, lost) = watch.follow(&bus).await;
                if connected {
                    wait = times.retry;
                }
                lost
            }
            Err(error) => error,
        };
        watch.warn(&lost, NO_SERVICE);
        tokio::time::sleep(wait).await;
        wait = wait.saturating_mul(2).min(times.retry_at_most);
    }
}

struct Watch<G> {
    node: G,
    times: Times,
    /// The node knows that the host shuts down.
    ending: bool,
    /// Why there is no lock has been logged. One warning is enough until there is a lock again.
    warned: bool,
}

impl<G: HostEvents + Sync> Watch<G> {
    /// Follows logind until the connection is lost. Also returns whether logind has answered.
    async fn follow(&mut self, bus: &Connection) -> (bool, zbus::Error) {
        let mut answered = false;
        let mut signals = match signals(bus).await {
            Ok(signals) => signals,
            Err(error) => return (answered, error),
        };
        // It ends with the connection: a lock without the signals would only delay the shutdown.
        let mut lock = None;
        loop {
            match is_shutting_down(bus).await {
                Ok(true) => {
                    self.prepare().await;
                    drop(lock.take());
                }
                Ok(false) => {
                    self.go_on().await;
                    if lock.is_none() {
                        lock = self.take_lock(bus).await;
                    }
                }
                Err(error) => return (answered, error),
            }
            answered = true;
            // A refused lock is asked for again: somebody may have installed polkit.
            let signal = tokio::time::timeout(self.times.retry_at_most, signals.next());
            match signal.await {
                // The signal itself proves nothing, because every user of this host can send one.
                Ok(Some(Ok(_))) | Err(_) => {}
                Ok(Some(Err(error))) => return (answered, error),
                Ok(None) => return (answered, zbus::Error::Failure("the connection has ended".to_owned())),
            }
        }
    }

    async fn prepare(&mut self) {
        if std::mem::replace(&mut self.ending, true) {
            return;
        }
        tracing::info!("this host is about to shut down");
        if tokio::time::timeout(self.times.prepare, self.node.host_ends()).await.is_err() {
            let limit = self.times.prepare;
            tracing::warn!(?limit, "the node is not ready for the shutdown, which does not wait any longer");
        }
    }

    async fn go_on(&mut self) {
        if std::mem::take(&mut self.ending) {
            tracing::info!("the shutdown of this host was cancelled");
            self.node.host_stays().await;
        }
    }

    async fn take_lock(&mut self, bus: &Connection) -> Option<OwnedFd> {
        match inhibit(bus).await {
            Ok(lock) => {
                tracing::info!("a shutdown of this host waits until the node is ready");
                self.warned = false;
                Some(lock)
            }
            Err(error) => {
                self.warn(&error, NO_PERMISSION);
                None
            }
        }
    }

    fn warn(&mut self, error: &zbus::Error, remedy: &str) {
        if std::mem::replace(&mut self.warned, true) {
            tracing::debug!(%error, "there is still no lock of logind");
        } else {
            tracing::warn!(%error, remedy, "a shutdown of this host does not wait until the node is ready");
        }
    }
}

/// The signals that a shutdown begins or is cancelled.
async fn signals(bus: &Connection) -> zbus::Result<MessageStream> {
    let rule = MatchRule::builder()
        .msg_type(Type::Signal)
        .sender(SERVICE)
        .path(OBJECT)
        .interface(MANAGER)
        .member("PrepareForShutdown")
        .build()?;
    MessageStream::for_match_rule(rule, bus, None).await
}

async fn is_shutting_down(bus: &Connection) -> zbus::Result<bool> {
    let (properties, named) = ("org.freedesktop.DBus.Properties", (MANAGER, "PreparingForShutdown"));
    let answer = bus.call_method(Some(SERVICE), OBJECT, Some(properties), "Get", &named).await?;
    let body = answer.body();
    bool::try_from(body.deserialize::<Variant<'_>>()?)
}

/// Takes the lock. It lasts until the returned file descriptor is closed.
async fn inhibit(bus: &Connection) -> zbus::Result<OwnedFd> {
    let lock = ("shutdown", "Route Arbiter", "the routes move to another gateway first", "delay");
    let answer = bus.call_method(Some(SERVICE), OBJECT, Some(MANAGER), "Inhibit", &lock).await?;
    answer.body().deserialize()
}

#[cfg(test)]
mod tests;
