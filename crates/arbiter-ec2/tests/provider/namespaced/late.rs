//! A request that was given up does not arrive later, however long the network was interrupted.

use super::cable::{Cable, FAR};
use crate::calls::*;
use arbiter_control::provider::Provider;
use arbiter_core::rules::proves;
use arbiter_isolation::{in_namespaces, in_namespaces_with};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, mpsc};
use tokio::runtime::Runtime;
use tokio::time::{Duration, Instant, timeout};

/// The timeout of the call that gets no answer.
const SHORT: Duration = Duration::from_millis(300);

/// How long the kernel may take to discard the data of a closed socket: normally a millisecond, on a busy machine
/// perhaps seconds. A kernel that continues to send has retried five times by then.
const GONE_WITHIN: Duration = Duration::from_secs(10);

/// The URL of the proxy on the far host.
pub const PROXY: &str = "http://192.0.2.2:3128";
const PROXY_PORT: u16 = 3128;

/// The certificate of the far host, for `SSL_CERT_FILE`.
pub const TRUSTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/provider/far.pem");

/// A server on the far host. It answers each request with an empty success, and records it.
pub struct Server {
    port: u16,
    pub url: String,
    arrived: Arc<Mutex<Vec<String>>>,
}

impl Server {
    /// `way`: `http`, `https`, or `proxy` for EC2 behind a proxy. Nothing listens on EC2's own port then.
    pub fn start(cable: &Cable, way: &str) -> Self {
        let arrived = Arc::new(Mutex::new(Vec::new()));
        let shared = Arc::clone(&arrived);
        let tls = (way != "http").then(certificate);
        let wanted = if way == "proxy" { PROXY_PORT } else { 0 };
        let (tell, told) = mpsc::channel();
        cable.spawn_on_far(move || {
            let listener = TcpListener::bind((FAR, wanted)).unwrap();
            tell.send(listener.local_addr().unwrap().port()).unwrap();
            for stream in listener.incoming() {
                let (stream, arrived, tls) = (stream.unwrap(), Arc::clone(&shared), tls.clone());
                std::thread::spawn(move || serve(stream, tls, &arrived));
            }
        });
        let port = told.recv().unwrap();
        let url = if way == "proxy" { format!("https://{FAR}") } else { format!("{way}://{FAR}:{port}") };
        Self { port, url, arrived }
    }

    /// The requests to the proxy.
    pub fn tunnels(&self) -> Vec<String> {
        let arrived = self.arrived.lock().unwrap();
        arrived.iter().filter(|action| action.starts_with("CONNECT ")).cloned().collect()
    }

    /// How many bytes the near host's kernel still tries to deliver to this server.
    fn outstanding(&self) -> u64 {
        let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let port = format!(":{:04X}", self.port);
        let sockets = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let ours = sockets.filter(|fields| fields[2].ends_with(&port));
        ours.map(|fields| u64::from_str_radix(fields[4].split(':').next().unwrap(), 16).unwrap()).sum()
    }

    /// Waits until the kernel has given up too. Returns how many bytes it still tries to deliver after the limit.
    async fn left(&self) -> u64 {
        let deadline = Instant::now() + GONE_WITHIN;
        while self.outstanding() > 0 && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        self.outstanding()
    }

    fn mutations(&self) -> Vec<String> {
        let arrived = self.arrived.lock().unwrap();
        let changes = |action: &&String| !action.starts_with("Describe") && !action.starts_with("CONNECT ");
        arrived.iter().filter(changes).cloned().collect()
    }
}

fn certificate() -> Arc<rustls::ServerConfig> {
    let pem = include_bytes!("../far.pem");
    #[expect(deprecated, reason = "the provider of the product")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider);
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let (certificate, key) = (CertificateDer::from_pem_slice(pem), PrivateKeyDer::from_pem_slice(pem));
    let mut config = config.with_single_cert(vec![certificate.unwrap()], key.unwrap()).unwrap();
    // HTTP/2 would keep the connection of a given-up request. A client that offers it gets it here, and no answer.
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Arc::new(config)
}

/// As a proxy, which the client asks for a connection before it speaks TLS. Returns the request.
fn open_tunnel(mut stream: &TcpStream) -> Option<String> {
    let mut first = [0];
    stream.peek(&mut first).ok()?;
    if first != *b"C" {
        return None;
    }
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let request = lines.next()?;
    lines.find(String::is_empty)?;
    stream.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").ok()?;
    Some(request)
}

fn serve(stream: TcpStream, tls: Option<Arc<rustls::ServerConfig>>, arrived: &Mutex<Vec<String>>) {
    let tunnel = open_tunnel(&stream);
    arrived.lock().unwrap().extend(tunnel);
    // The client decides when a connection ends.
    let _ = match tls {
        None => answer_all(stream, arrived),
        Some(config) => {
            let connection = rustls::ServerConnection::new(config).unwrap();
            answer_all(rustls::StreamOwned::new(connection, stream), arrived)
        }
    };
}

fn answer_all(stream: impl Read + Write, arrived: &Mutex<Vec<String>>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut length = 0;
        loop {
            let mut line = String::new();
            if stream.read_line(&mut line)? == 0 {
                return Ok(());
            }
            match line.to_ascii_lowercase().split_once(':') {
                Some(("content-length", value)) => length = value.trim().parse().unwrap(),
                _ if line == "\r\n" => break,
                _ => {}
            }
        }
        let mut body = vec![0; length];
        stream.read_exact(&mut body)?;
        let body = String::from_utf8(body).unwrap();
        let action = body.split('&').find_map(|pair| pair.strip_prefix("Action=")).unwrap();
        arrived.lock().unwrap().push(action.to_owned());
        let body = format!("<{action}Response></{action}Response>");
        let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
        stream.get_mut().write_all((head + &body).as_bytes())?;
    }
}

fn move_route() -> arbiter_control::provider::Call {
    set_route(1, "rtb-1", ON_PREMISES, interface("eni-1"))
}

/// Waits until everything that the kernel still had to deliver has arrived.
async fn all_has_arrived(server: &Server) {
    eventually("the kernel to have nothing left", async || (server.outstanding() == 0).then_some(())).await;
    let ec2 = connect(settings(&server.url)).await;
    ec2.warm_up().await.unwrap();
}

async fn a_call_is_given_up(way: &str) {
    let mut cable = Cable::plug();
    let server = Server::start(&cable, way);
    let ec2 = connect(settings(&server.url)).await;
    ec2.warm_up().await.unwrap();
    cable.disconnect();
    // The call is dropped, as at its own timeout. Its timeout is long here, and so is the kernel's, which follows it.
    // So the connection ends only because it is closed.
    assert!(timeout(SHORT, ec2.mutate(&move_route(), LONG_MS)).await.is_err());
    let left = server.left().await;
    cable.reconnect();
    all_has_arrived(&server).await;
    assert_eq!((left, server.mutations()), (0, vec![]), "{way}");
}

#[test]
fn a_call_that_was_given_up_never_arrives() {
    proves("dispatch.ends-at-timeout");
    in_namespaces(|| {
        Runtime::new().unwrap().block_on(a_call_is_given_up("http"));
    });
}

#[test]
fn a_call_that_was_given_up_never_arrives_with_tls() {
    in_namespaces_with(&[("SSL_CERT_FILE", TRUSTED)], || {
        Runtime::new().unwrap().block_on(a_call_is_given_up("https"));
    });
}

/// What the proxy has received already is beyond this host. The rest must not reach the proxy later.
#[test]
fn a_call_that_was_given_up_never_arrives_at_a_proxy() {
    let environment = [("SSL_CERT_FILE", TRUSTED), ("HTTPS_PROXY", PROXY)];
    in_namespaces_with(&environment, || {
        Runtime::new().unwrap().block_on(a_call_is_given_up("proxy"));
    });
}

#[test]
fn a_call_of_a_process_that_stands_still_never_arrives() {
    in_namespaces(|| {
        let mut cable = Cable::plug();
        let server = Server::start(&cable, "http");
        // Its tasks run only inside `block_on`.
        let process = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        process.block_on(async {
            let ec2 = connect(settings(&server.url)).await;
            ec2.warm_up().await.unwrap();
            cable.disconnect();
            tokio::spawn(async move { ec2.mutate(&move_route(), SHORT.as_millis() as u64).await });
            eventually("the call to be written", async || (server.outstanding() > 0).then_some(())).await;
        });
        Runtime::new().unwrap().block_on(async {
            let left = server.left().await;
            cable.reconnect();
            all_has_arrived(&server).await;
            assert_eq!((left, server.mutations()), (0, vec![]));
        });
    });
}
