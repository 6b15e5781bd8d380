//! Counts the gateways that have the shared tunnel. It asks strongSwan on both of them and on the router, and uses no code of the nodes.

use super::machine::Pids;
use super::topology::Host;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::time::sleep;

/// Much shorter than a call to EC2, and long enough to leave the processor to the tunnel.
const EVERY: Duration = Duration::from_millis(20);

/// Two packets of vici: register for the event `list-sa`, and the command `list-sas`.
const LIST_SAS: &[u8] = b"\0\0\0\x09\x03\x07list-sa\0\0\0\x0a\0\x08list-sas";
/// The type of the packet that ends the answer.
const RESPONSE: u8 = 1;

/// What was seen since the count began.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Holders {
    pub looks: u64,
    /// Which gateways had an installed child SA at the last look.
    pub with_keys: [bool; 2],
    /// The looks at which both had one.
    pub both_with_keys: u64,
    /// The most gateways at one look whose child SA the router had installed too.
    pub most: usize,
}

/// Counts for ever.
pub(super) async fn count(pids: &Pids, seen: &watch::Sender<Holders>) -> ! {
    // A host that is off, or whose strongSwan has not started, has no keys.
    let ask = async |host, key| installed(pids, host, key).await.unwrap_or_default();
    loop {
        let mut first = ask(Host::Strongswan1, "spi-in").await;
        let second = ask(Host::Strongswan2, "spi-in").await;
        let router = ask(Host::Router1, "spi-out").await;
        if !first.is_empty() && !second.is_empty() {
            // The tunnel may have moved between the two questions.
            first = ask(Host::Strongswan1, "spi-in").await;
        }
        let both = [&first, &second];
        let holders = both.iter().filter(|spis| spis.iter().any(|spi| router.contains(spi))).count();
        seen.send_modify(|seen| {
            seen.looks += 1;
            seen.with_keys = both.map(|spis| !spis.is_empty());
            seen.both_with_keys += u64::from(seen.with_keys == [true; 2]);
            seen.most = seen.most.max(holders);
        });
        sleep(EVERY).await;
    }
}

/// This SPI of each installed child SA.
async fn installed(pids: &Pids, host: Host, key: &str) -> Option<Vec<String>> {
    let files_of_host = format!("/proc/{}/root", pids.of(host)?);
    let mut socket = UnixStream::connect(format!("{files_of_host}/run/charon.vici")).await.ok()?;
    socket.write_all(LIST_SAS).await.ok()?;
    let mut spis = Vec::new();
    loop {
        let mut packet = vec![0; usize::try_from(socket.read_u32().await.ok()?).ok()?];
        socket.read_exact(&mut packet).await.ok()?;
        if packet.first() == Some(&RESPONSE) {
            return Some(spis);
        }
        // After the key come two bytes of length, and eight digits.
        let spi = |child: &str| Some(child.split_once(key)?.1.get(2..10)?.to_owned());
        spis.extend(String::from_utf8_lossy(&packet).split("INSTALLED").skip(1).filter_map(spi));
    }
}
