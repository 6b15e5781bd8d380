//! A minimal HTTP client, so that tests control every byte on the wire.

use arbiter_lab::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The timeout of a test. No step takes as long, even on a busy machine.
pub const DEADLINE: Duration = Duration::from_secs(30);

pub const NODE_1: &str = "AKIDNODE1";
pub const NODE_2: &str = "AKIDNODE2";

#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub body: String,
}

impl Answer {
    /// The text of the first element with this name.
    pub fn element(&self, name: &str) -> Option<&str> {
        let (_, rest) = self.body.split_once(&format!("<{name}>"))?;
        Some(rest.split_once(&format!("</{name}>"))?.0)
    }

    /// The texts of all elements with this name.
    pub fn elements(&self, name: &str) -> Vec<&str> {
        let end = format!("</{name}>");
        let start = format!("<{name}>");
        let parts = self.body.split(&start).skip(1);
        parts.filter_map(|part| Some(part.split_once(&end)?.0)).collect()
    }
}

pub async fn start(change: impl FnOnce(&mut EndpointSettings)) -> EndpointHandle {
    let mut settings = EndpointSettings::default();
    change(&mut settings);
    Endpoint::start(settings).await.expect("a free port on loopback")
}

/// Waits with a timeout.
pub async fn soon<T>(what: &str, future: impl Future<Output = T>) -> T {
    match tokio::time::timeout(DEADLINE, future).await {
        Ok(value) => value,
        Err(_) => panic!("still waiting after {DEADLINE:?}: {what}"),
    }
}

/// Sends a call and leaves the connection open.
pub async fn send(addr: SocketAddr, caller: Option<&str>, form: &str) -> TcpStream {
    let authorization = caller.map_or_else(String::new, |key| {
        format!("Authorization: AWS4-HMAC-SHA256 Credential={key}/20260101/cn-north-1/ec2/aws4_request, SignedHeaders=host, Signature=0\r\n")
    });
    let request = format!(
        "POST / HTTP/1.1\r\nHost: {addr}\r\nUser-Agent: test arbiter/c1#17.3\r\n{authorization}\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{form}",
        form.len()
    );
    let mut stream = TcpStream::connect(addr).await.expect("the endpoint listens");
    stream.write_all(request.as_bytes()).await.expect("the endpoint reads");
    stream
}

/// Reads the reply until the connection is closed. `None` if there was none.
pub async fn receive(mut stream: TcpStream) -> Option<Answer> {
    let mut bytes = Vec::new();
    // A cut connection can end with an error or with the end of the stream.
    let _ = soon("the end of the answer", stream.read_to_end(&mut bytes)).await;
    let text = String::from_utf8(bytes).expect("UTF-8");
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(Answer { status, body: body.to_owned() })
}

/// Makes a call with `Version=2016-11-15` and returns its reply.
pub async fn call_as(addr: SocketAddr, caller: &str, form: &str) -> Answer {
    let stream = send(addr, Some(caller), &format!("{form}&Version=2016-11-15")).await;
    receive(stream).await.expect("an answer")
}

/// Makes a call as the first node.
pub async fn call(addr: SocketAddr, form: &str) -> Answer {
    call_as(addr, NODE_1, form).await
}

/// Makes a call and returns its error code, or `ok`.
pub async fn code(endpoint: &EndpointHandle, caller: &str, form: &str) -> String {
    call_as(endpoint.addr(), caller, form).await.element("Code").unwrap_or("ok").to_owned()
}

/// Sends a request to the control API.
pub async fn control(addr: SocketAddr, method: &str, path: &str, json: &str) -> Answer {
    let request = format!(
        "{method} /_lab/{path} HTTP/1.1\r\nHost: {addr}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{json}",
        json.len()
    );
    let mut stream = TcpStream::connect(addr).await.expect("the endpoint listens");
    stream.write_all(request.as_bytes()).await.expect("the endpoint reads");
    receive(stream).await.expect("an answer")
}
