//! Writes the configuration of both ends of an IPsec tunnel: strongSwan on the gateway, and strongSwan or Cisco IOS XE on
//! its peer.
//!
//! [`render`] returns texts and has no side effects. `arbiterctl tunnels render` writes them to files. The types of
//! `arbiter-config` guarantee that no value can change the structure of a file.

mod bird;
mod cisco;
mod install;
mod link;
mod linux;
mod nftables;
mod secret;
mod swanctl;
mod tunnel;
mod watch;

pub use arbiter_config::{IkeId, Ipv4Net, TunnelName};
pub use bird::render_routing;
pub use link::{Link, render_link};
pub use secret::{BadSecret, Secret};
pub use tunnel::{End, Side, Tunnel};

/// The first line of each file contains this text. A file without it belongs to somebody else and is not replaced.
pub const MARK: &str = "Made by `arbiterctl tunnels render`";

/// For people who use `legacy = true`.
pub const LEGACY_WARNING: &str =
    "IKEv1, SHA-1 and Diffie-Hellman group 2 are weak. Replace the peer, then remove `legacy = true`.";

/// What a router offers in a BFD session. `arbiter_bfd` has the reasons.
const BFD_INTERVAL_MS: u32 = 50;
const BFD_MULTIPLIER: u32 = 6;

/// A file for one end of a tunnel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RenderedFile {
    /// Where the file belongs, relative to `/`. For a router without a file system, only a name.
    pub path: String,
    /// The permissions. Files with a secret are for their owner only.
    pub mode: u32,
    pub text: String,
}

impl RenderedFile {
    fn public(path: String, text: String) -> Self {
        Self { path, mode: 0o644, text }
    }

    fn secret(path: String, text: String) -> Self {
        Self { path, mode: 0o600, text }
    }
}

/// All files for one end of the tunnel. An end that [`Tunnel::ends`] does not list has none.
pub fn render(tunnel: &Tunnel, end: End, secret: &Secret) -> Vec<RenderedFile> {
    if !tunnel.ends().contains(&end) {
        return Vec::new();
    }
    match end {
        End::Gateway | End::StrongSwan => {
            let host = tunnel::Host::of(tunnel, end);
            let mut files = vec![install::file(&host)];
            files.extend(swanctl::files(&host, secret));
            files.extend(linux::files(&host));
            files.extend(nftables::files(&host));
            files.extend(watch::files(&host));
            files
        }
        End::Cisco => vec![cisco::file(tunnel, secret), cisco::bfd(tunnel)],
    }
}
