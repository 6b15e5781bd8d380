//! Tests with a simulated logind, over a real D-Bus connection between two sockets.

#![expect(clippy::disallowed_types, reason = "the code that zbus generates for an interface has a HashMap")]

use super::*;
use std::io::{ErrorKind, Read};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Mutex, Notify};
use zbus::connection::Builder;
use zbus::object_server::SignalEmitter;
use zbus::{fdo, interface};

/// The node waits for none of these long times, except in tests that set a shorter one.
const TIMES: Times = Times {
    prepare: Duration::from_secs(600),
    retry: Duration::from_millis(1),
    retry_at_most: Duration::from_secs(600),
};

/// The limit for everything that a test waits for. Only a fault takes so long.
const PATIENCE: Duration = Duration::from_secs(60);

async fn soon<T>(what: impl Future<Output = T>) -> T {
    tokio::time::timeout(PATIENCE, what).await.expect("it happens soon")
}

async fn next<T>(channel: &mut UnboundedReceiver<T>) -> T {
    soon(channel.recv()).await.expect("the other end exists")
}

/// What the node does, and what it asks logind.
#[derive(Debug)]
enum Event {
    Asks,
    /// The other end of the lock.
    Locks(UnixStream),
    IsRefused,
    Ends,
    Stays,
}

/// The manager of logind.
#[derive(Clone)]
struct Manager {
    events: UnboundedSender<Event>,
    shuts_down: Arc<AtomicBool>,
    refuses: Arc<AtomicBool>,
}

impl Manager {
    fn tell(&self, event: Event) {
        self.events.send(event).expect("the test runs");
    }
}

#[interface(name = "org.freedesktop.login1.Manager")]
impl Manager {
    fn inhibit(&self, what: &str, who: &str, _why: &str, mode: &str) -> fdo::Result<OwnedFd> {
        assert_eq!([what, who, mode], ["shutdown", "Route Arbiter", "delay"]);
        if self.refuses.load(Ordering::Relaxed) {
            self.tell(Event::IsRefused);
            return Err(fdo::Error::AccessDenied("Permission denied".to_owned()));
        }
        let (ours, theirs) = UnixStream::pair().expect("two sockets");
        self.tell(Event::Locks(ours));
        Ok(std::os::fd::OwnedFd::from(theirs).into())
    }

    #[zbus(property)]
    fn preparing_for_shutdown(&self) -> bool {
        self.tell(Event::Asks);
        self.shuts_down.load(Ordering::Relaxed)
    }

    #[zbus(signal)]
    async fn prepare_for_shutdown(emitter: &SignalEmitter<'_>, start: bool) -> zbus::Result<()>;
}

struct Node {
    events: UnboundedSender<Event>,
    ready: Arc<Notify>,
}

impl HostEvents for Node {
    async fn host_ends(&self) {
        self.events.send(Event::Ends).expect("the test runs");
        self.ready.notified().await;
    }

    async fn host_stays(&self) {
        self.events.send(Event::Stays).expect("the test runs");
    }
}

/// A host with logind and a node.
struct Host {
    manager: Manager,
    events: UnboundedReceiver<Event>,
    /// logind's end of the newest connection.
    logind: Arc<Mutex<Option<Connection>>>,
    /// Lets the node be ready for the shutdown.
    ready: Arc<Notify>,
}

/// Connects the node with logind, without a bus. Returns both ends.
async fn connect(manager: Manager) -> zbus::Result<(Connection, Connection)> {
    let (ours, theirs) = UnixStream::pair()?;
    let logind = Builder::unix_stream(theirs).server(zbus::Guid::generate()).p2p();
    let logind = logind.serve_at(OBJECT, manager);
    let (node, logind) = tokio::join!(Builder::unix_stream(ours).p2p().build(), logind.build());
    Ok((node?, logind?))
}

impl Host {
    fn start(refuses: bool, times: Times) -> Self {
        let (sender, events) = unbounded_channel();
        let refuses = Arc::new(AtomicBool::new(refuses));
        let manager = Manager { events: sender.clone(), shuts_down: Arc::default(), refuses };
        let host = Self { manager, events, logind: Arc::default(), ready: Arc::default() };
        let node = Node { events: sender, ready: Arc::clone(&host.ready) };
        let (manager, newest) = (host.manager.clone(), Arc::clone(&host.logind));
        let connect = move || {
            let (manager, newest) = (manager.clone(), Arc::clone(&newest));
            async move {
                let (node, logind) = connect(manager).await?;
                *newest.lock().await = Some(logind);
                Ok(node)
            }
        };
        tokio::spawn(delay_shutdowns(connect, node, times));
        host
    }

    /// The next event that is no question.
    async fn event(&mut self) -> Event {
        loop {
            match next(&mut self.events).await {
                Event::Asks => {}
                event => return event,
            }
        }
    }

    async fn lock(&mut self) -> Lock {
        match self.event().await {
            Event::Locks(socket) => Lock(socket),
            other => panic!("{other:?} instead of a lock"),
        }
    }

    /// Sends the signal that a shutdown begins, or that it was cancelled.
    async fn signals(&self, begins: bool) {
        let logind = self.logind.lock().await;
        let emitter = SignalEmitter::new(logind.as_ref().expect("a connection"), OBJECT).expect("a path");
        Manager::prepare_for_shutdown(&emitter, begins).await.expect("it is sent");
    }

    async fn shuts_down(&mut self) {
        self.manager.shuts_down.store(true, Ordering::Relaxed);
        self.signals(true).await;
        assert!(matches!(self.event().await, Event::Ends));
    }

    async fn cancels_the_shutdown(&mut self) {
        self.manager.shuts_down.store(false, Ordering::Relaxed);
        self.signals(false).await;
        assert!(matches!(self.event().await, Event::Stays));
    }
}

struct Lock(UnixStream);

impl Lock {
    fn is_held(&self) -> bool {
        self.0.set_nonblocking(true).expect("a socket");
        (&self.0).read(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }

    async fn released(self) {
        self.0.set_nonblocking(true).expect("a socket");
        let socket = tokio::net::UnixStream::from_std(self.0).expect("a socket");
        soon(socket.readable()).await.expect("its end");
        assert_eq!(socket.try_read(&mut [0]).expect("its end"), 0);
    }
}

#[tokio::test]
async fn a_shutdown_waits_until_the_node_is_ready() {
    let mut host = Host::start(false, TIMES);
    let lock = host.lock().await;
    host.shuts_down().await;
    assert!(lock.is_held());
    host.ready.notify_one();
    lock.released().await;
}

#[tokio::test]
async fn a_shutdown_does_not_wait_for_ever() {
    let mut host = Host::start(false, Times { prepare: Duration::from_millis(20), ..TIMES });
    let lock = host.lock().await;
    host.shuts_down().await;
    lock.released().await;
}

#[tokio::test]
async fn after_a_cancelled_shutdown_the_node_goes_on_with_a_new_lock() {
    let mut host = Host::start(false, TIMES);
    for _ in 0..2 {
        let lock = host.lock().await;
        host.shuts_down().await;
        host.ready.notify_one();
        lock.released().await;
        host.cancels_the_shutdown().await;
    }
    assert!(host.lock().await.is_held());
}

#[tokio::test]
async fn a_signal_that_logind_does_not_confirm_is_ignored() {
    let mut host = Host::start(false, TIMES);
    let lock = host.lock().await;
    // The second question comes after everything that the first signal has caused.
    for _ in 0..2 {
        host.signals(true).await;
        let event = next(&mut host.events).await;
        assert!(matches!(event, Event::Asks), "{event:?}");
    }
    assert!(lock.is_held());
}

#[tokio::test]
async fn without_the_permission_for_a_lock_the_node_still_learns_of_a_shutdown() {
    let mut host = Host::start(true, TIMES);
    assert!(matches!(host.event().await, Event::IsRefused));
    host.shuts_down().await;
    host.ready.notify_one();
    // The permission comes later.
    host.manager.refuses.store(false, Ordering::Relaxed);
    host.cancels_the_shutdown().await;
    assert!(host.lock().await.is_held());
}

#[tokio::test]
async fn a_lost_connection_is_replaced_and_its_lock_released() {
    let mut host = Host::start(false, TIMES);
    let lock = host.lock().await;
    let logind = host.logind.lock().await.take().expect("a connection");
    logind.close().await.expect("it ends");
    lock.released().await;
    let lock = host.lock().await;
    host.shuts_down().await;
    assert!(lock.is_held());
}
