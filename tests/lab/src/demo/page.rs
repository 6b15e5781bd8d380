//! Reads the status page of a node.

use anyhow::Context;
use regex_lite::Regex;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The page normally takes milliseconds. This leaves time for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(super) async fn fetch(address: SocketAddr) -> anyhow::Result<String> {
    let ask = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.map(|_| answer)
    };
    let answer = tokio::time::timeout(TIMEOUT, ask).await.unwrap_or_else(|late| Err(late.into()));
    let answer = answer.with_context(|| format!("the page at {address} can't be read"))?;
    let (_, html) = answer.split_once("\r\n\r\n").with_context(|| format!("{address} sends no page"))?;
    Ok(html.to_owned())
}

/// The lines of the banner, the description of the picture for screen readers, and the line below the picture.
pub(super) fn words(html: &str) -> anyhow::Result<String> {
    let part = |name, pattern| {
        let found = Regex::new(pattern)?.captures(html).and_then(|found| found.get(1));
        found.map(|it| it.as_str()).with_context(|| format!("the page has no {name}"))
    };
    let tags = Regex::new("<[^>]*>")?;
    let banner = tags.replace_all(part("banner", "(?s)(<h1>.*?)</div>")?, "");
    let picture = part("picture", r#"(?s)<section class="picture">.*?aria-label="([^"]*)""#)?;
    let nodes = tags.replace_all(part("leader", "(Leader: .*)</p>")?, "");
    let banner = banner.lines().map(|line| format!("BANNER  {line}\n"));
    let picture = picture.split(". ").chain([&*nodes]).map(|line| format!("PICTURE  {line}\n"));
    Ok(banner.chain(picture).collect())
}
