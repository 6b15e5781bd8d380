//! Reads from the status port of a node: the page, the metrics and the health checks.

use anyhow::Context;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Returns the status code and the body. The caller sets the timeout.
///
/// # Errors
/// Nothing listens there, or the answer is not complete.
pub async fn get(address: SocketAddr, path: &str) -> anyhow::Result<(u16, String)> {
    let ask = async {
        let mut stream = TcpStream::connect(address).await?;
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        let (head, body) = answer.split_once("\r\n\r\n").context("the answer has no body")?;
        let code = head.split(' ').nth(1).context("the answer has no status code")?;
        anyhow::Ok((code.parse()?, body.to_owned()))
    };
    ask.await.with_context(|| format!("http://{address}{path} can't be read"))
}
