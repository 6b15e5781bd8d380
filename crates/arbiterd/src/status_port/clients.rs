//! Tests of the whole port, with clients that ask for unknown paths, too often, too slowly or too much.

use super::canned;
use arbiter_control::Snapshot;
use arbiter_proto::v1;
use arbiter_web::day::Today;
use arbiter_web::{Bounds, Source, serve};
use async_trait::async_trait;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::{CancellationToken, DropGuard};

const LEASE_MS: u64 = 900;

/// The time limit for everything that a test waits for.
const PATIENCE: Duration = Duration::from_secs(20);

/// A node that only has a canned snapshot.
struct Canned {
    snapshot: fn() -> Snapshot,
    asked: AtomicUsize,
    /// The control loop never responds.
    stuck: bool,
    /// The leader never responds.
    leaderless: bool,
}

#[async_trait]
impl Source for Canned {
    async fn snapshot(&self) -> Result<Snapshot, String> {
        self.asked.fetch_add(1, Ordering::Relaxed);
        if self.stuck {
            std::future::pending::<()>().await;
        }
        Ok((self.snapshot)())
    }

    async fn view(&self, stale: bool) -> Result<v1::PublicView, String> {
        if self.stuck || (self.leaderless && !stale) {
            std::future::pending::<()>().await;
        }
        let (mut status, events) = canned::replies(&(self.snapshot)());
        status.answered.as_mut().unwrap().linearizable = !stale;
        Ok(v1::PublicView { status: Some(status), events })
    }

    async fn today(&self) -> Result<Today, String> {
        Ok(Today::default())
    }
}

/// A port that is open until it is dropped.
struct Open {
    address: SocketAddr,
    source: Arc<Canned>,
    _stop: DropGuard,
}

impl Open {
    async fn with(change: impl FnOnce(&mut Canned, &mut Bounds)) -> Self {
        let mut source =
            Canned { snapshot: canned::well, asked: AtomicUsize::new(0), stuck: false, leaderless: false };
        let mut bounds = Bounds::USUAL;
        change(&mut source, &mut bounds);
        let (source, stop) = (Arc::new(source), CancellationToken::new());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, bounds, Arc::clone(&source) as _, LEASE_MS, stop.clone()));
        Self { address, source, _stop: stop.drop_guard() }
    }

    async fn usual() -> Self {
        Self::with(|_, _| {}).await
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    /// The whole answer to one request, head and body.
    /// Empty if the connection was ended before the answer.
    async fn asked(&self, method: &str, path: &str) -> String {
        let mut stream = self.connect().await;
        let request = format!("{method} {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        match stream.write_all(request.as_bytes()).await {
            Ok(()) => rest(&mut stream).await,
            Err(_) => String::new(),
        }
    }

    async fn status_of(&self, path: &str) -> u16 {
        status(&self.asked("GET", path).await)
    }
}

/// Everything until the connection ends, in whatever way.
async fn rest(stream: &mut TcpStream) -> String {
    let mut all = Vec::new();
    let read = tokio::time::timeout(PATIENCE, stream.read_to_end(&mut all)).await;
    drop(read.expect("the connection ends"));
    String::from_utf8(all).unwrap()
}

fn status(answer: &str) -> u16 {
    answer.split(' ').nth(1).unwrap_or_else(|| panic!("no answer: {answer:?}")).parse().unwrap()
}

#[tokio::test]
async fn the_address_says_which_section_is_open() {
    let port = Open::usual().await;
    let opened = async |path| port.asked("GET", path).await.matches(" open>").count();
    assert_eq!(opened("/").await, 0);
    assert!(port.asked("GET", "/?open=routes").await.contains("</header><details id=\"routes\" open>"));
    assert_eq!(opened("/?open=routes").await, 1);
    for strange in ["/?open=", "/?open=nothing", "/?open=%22%3E", "/?routes", "/?open=\"><b>"] {
        assert_eq!(opened(strange).await, 0, "{strange}");
    }
}

#[tokio::test]
async fn each_path_has_its_content_type() {
    let port = Open::usual().await;
    for path in ["/", "/live", "/ready", "/leader", "/metrics", "/metrics?x=1"] {
        let answer = port.asked("GET", path).await;
        assert_eq!(status(&answer), 200, "{answer}");
        for header in ["cache-control: no-store", "x-content-type-options: nosniff", "default-src 'none'"] {
            assert!(answer.contains(header), "{header} is not in {answer}");
        }
        let kind = match path {
            "/" => "content-type: text/html; charset=utf-8\r\n",
            "/live" | "/ready" | "/leader" => "content-type: text/plain; charset=utf-8\r\n",
            _ => "content-type: text/plain; version=0.0.4; charset=utf-8\r\n",
        };
        assert!(answer.contains(kind), "{kind} is not in {answer}");
        let head = port.asked("HEAD", path).await;
        assert_eq!(status(&head), 200);
        assert!(head.ends_with("\r\n\r\n"), "HEAD has no body: {head}");
    }
}

#[tokio::test]
async fn other_paths_are_not_found_and_other_methods_are_refused() {
    let port = Open::usual().await;
    for path in ["/nope", "/metrics/", "//", "/../etc/passwd", "/%2e%2e/", "/live/x", "/admin"] {
        let answer = port.asked("GET", path).await;
        assert_eq!(status(&answer), 404, "{path}: {answer}");
        assert!(answer.ends_with("available: / /live /ready /leader /metrics\n"), "{answer}");
    }
    for method in ["POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "BREW"] {
        for path in ["/", "/live", "/ready", "/leader", "/metrics"] {
            let answer = port.asked(method, path).await;
            assert_eq!(status(&answer), 405, "{method} {path}: {answer}");
            assert!(answer.contains("allow: GET,HEAD\r\n"), "{answer}");
        }
    }
}

#[tokio::test]
async fn a_control_loop_that_hangs_gives_503_within_the_time_limit() {
    let port = Open::with(|source, _| source.stuck = true).await;
    let ask = |path| tokio::time::timeout(PATIENCE, port.status_of(path));
    let all = futures::future::join_all(["/live", "/ready", "/leader", "/metrics", "/"].map(ask)).await;
    let all: Vec<_> = all.into_iter().map(|status| status.expect("an answer")).collect();
    assert_eq!(all, [503; 5]);
}

#[tokio::test]
async fn without_a_leader_the_page_shows_the_nodes_own_view_as_stale() {
    let port = Open::with(|source, _| source.leaderless = true).await;
    let answer = port.asked("GET", "/").await;
    assert_eq!(status(&answer), 200);
    assert!(answer.contains("STALE (the leader has not answered within 1500 ms)"), "{answer}");
}

#[tokio::test]
async fn health_depends_on_the_snapshot() {
    let port = Open::with(|source, _| source.snapshot = canned::nothing).await;
    for (path, expected) in [("/live", 200), ("/ready", 503), ("/leader", 503), ("/metrics", 200), ("/", 200)]
    {
        assert_eq!(port.status_of(path).await, expected, "{path}");
    }
}

#[tokio::test]
async fn many_clients_cause_few_requests_to_the_control_loop() {
    let port = Open::usual().await;
    let began = tokio::time::Instant::now();
    for _ in 0..10 {
        let asked = (0..20).map(|_| port.status_of("/metrics"));
        assert_eq!(futures::future::join_all(asked).await, [200; 20]);
    }
    // Four per second, and one more. A slow machine takes longer, which allows more.
    let quarters = usize::try_from(began.elapsed().as_millis() / 250).unwrap();
    let asked = port.source.asked.load(Ordering::Relaxed);
    assert!(asked <= quarters + 1, "{asked} questions in {quarters} quarters of a second");
}

#[tokio::test]
async fn idle_connections_are_closed_and_free_their_places() {
    let port = Open::with(|_, bounds| {
        (bounds.connections, bounds.lifetime) = (3, Duration::from_millis(300));
    })
    .await;
    let mut idle = Vec::new();
    for _ in 0..3 {
        idle.push(port.connect().await);
    }
    assert_eq!(tokio::time::timeout(PATIENCE, port.status_of("/live")).await, Ok(200));
    for mut connection in idle {
        assert_eq!(rest(&mut connection).await, "", "it was closed");
    }
}

#[tokio::test]
async fn slow_requests_and_unread_answers_are_ended() {
    let port = Open::with(|_, bounds| {
        (bounds.connections, bounds.lifetime) = (2, Duration::from_millis(300));
    })
    .await;
    let mut slow = port.connect().await;
    let drip = async {
        loop {
            if slow.write_all(b"G").await.is_err() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, drip).await.expect("the connection is ended");
    // Many requests at once, and no answer is read: the buffers of the connection fill up.
    let mut unread = port.connect().await;
    let request = "GET / HTTP/1.1\r\nHost: x\r\n\r\n".repeat(1_000);
    drop(unread.write_all(request.as_bytes()).await);
    // On a busy machine, the short lifetime also ends some of these before their answer.
    let answered = async || loop {
        let answer = port.asked("GET", "/live").await;
        if !answer.is_empty() {
            return status(&answer);
        }
    };
    for _ in 0..4 {
        assert_eq!(tokio::time::timeout(PATIENCE, answered()).await, Ok(200));
    }
    drop(unread);
}

#[tokio::test]
async fn a_connection_that_sends_too_much_is_ended() {
    let port = Open::with(|_, bounds| bounds.lifetime = PATIENCE * 2).await;
    let mut stream = port.connect().await;
    let padding = "x".repeat(4_000);
    let request = format!("GET /live HTTP/1.1\r\nHost: x\r\nPadding: {padding}\r\n\r\n");
    let mut answered = 0;
    let mut some = [0; 1_024];
    for _ in 0..100 {
        if stream.write_all(request.as_bytes()).await.is_err() {
            break;
        }
        match tokio::time::timeout(PATIENCE, stream.read(&mut some)).await.expect("an answer or an end") {
            Ok(0) | Err(_) => break,
            Ok(_) => answered += 1,
        }
    }
    assert!((10..=16).contains(&answered), "64 KiB are {answered} requests of 4 KB");
    // A body is never read: the answer comes at once, and the connection ends.
    let mut stream = port.connect().await;
    stream
        .write_all(b"POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\n")
        .await
        .unwrap();
    let flood = async { while stream.write_all(&[b'x'; 4_096]).await.is_ok() {} };
    tokio::time::timeout(PATIENCE, flood).await.expect("the connection is ended");
    assert_eq!(port.status_of("/live").await, 200);
}

#[tokio::test]
async fn the_port_closes_with_its_node_even_with_open_connections() {
    let port = Open::usual().await;
    let mut idle = port.connect().await;
    idle.write_all(b"GET /live HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    let mut some = [0; 16];
    idle.read_exact(&mut some).await.unwrap();
    let address = port.address;
    drop(port);
    assert!(!rest(&mut idle).await.is_empty(), "the answer is still sent");
    let closed = async { while TcpStream::connect(address).await.is_ok() {} };
    tokio::time::timeout(PATIENCE, closed).await.expect("the port is closed");
}

#[tokio::test]
async fn the_error_for_a_port_in_use_names_the_address() {
    let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = taken.local_addr().unwrap();
    let error = super::listen(Some(address)).await.expect_err("it is in use");
    let said = format!("{error:#}");
    assert!(said.starts_with(&format!("can't listen on {address} (`http` of this node)")), "{said}");
    assert!(super::listen(None).await.unwrap().is_none());
}
