//! Reads the status page of a node.

use crate::status_port;
use anyhow::Context;
use regex_lite::Regex;
use std::net::SocketAddr;
use std::time::Duration;

/// The page normally takes milliseconds. This leaves time for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(super) async fn fetch(address: SocketAddr) -> anyhow::Result<String> {
    let answer = tokio::time::timeout(TIMEOUT, status_port::get(address, "/")).await;
    Ok(answer.with_context(|| format!("the page at {address} does not come in time"))??.1)
}

/// The lines of the banner, the description of the picture for screen readers, and the line below the picture.
pub(super) fn words(html: &str) -> anyhow::Result<String> {
    let part = |name, pattern| {
        let found = Regex::new(pattern)?.captures(html).and_then(|found| found.get(1));
        found.map(|it| it.as_str()).with_context(|| format!("the page has no {name}"))
    };
    let tags = Regex::new("<[^>]*>")?;
    let banner = part("banner", "(?s)(<h1>.*?)</div>")?.replace("<p>", "\n");
    let banner = tags.replace_all(&banner, "");
    let picture = part("picture", r#"(?s)<section class="picture">.*?aria-label="([^"]*)""#)?;
    let nodes = tags.replace_all(part("leader", "(Leader: .*?)</p>")?, "");
    let banner = banner.lines().map(|line| format!("BANNER  {line}\n"));
    let picture = picture.split(". ").chain([&*nodes]).map(|line| format!("PICTURE  {line}\n"));
    Ok(banner.chain(picture).collect())
}
