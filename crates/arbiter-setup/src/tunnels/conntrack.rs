//! What a stateful firewall on the peer needs, so that a TCP connection can leave its tunnel and return.
//!
//! The firewall remembers the sequence numbers that it saw last. When the connection returns, it has gone on through the other router, so
//! each packet is invalid. These files end that check, and shorten the life of half-open entries. They add no rule: the firewall still
//! decides which connections pass.

use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Host;

const SETTINGS: &str = "etc/sysctl.d/90-tunnels-conntrack.conf";

/// The same for all tunnels of a peer.
pub(super) fn files(host: &Host<'_>) -> Vec<RenderedFile> {
    if !needs_them(host) {
        return Vec::new();
    }

    let settings = format!(
        "\
# {MARK}. The same for all tunnels of this host.
# A TCP connection that returns from the other tunnel has sequence numbers that this host has not seen. A stateful firewall would drop it.
-net.netfilter.nf_conntrack_tcp_be_liberal = 1
# A connection whose SYN was repeated through the other tunnel leaves a half-open entry here. That must be gone before the failback.
-net.netfilter.nf_conntrack_tcp_timeout_syn_sent = 10
"
    );
    let module = format!(
        "\
# {MARK}. Without this module, a boot would skip /{SETTINGS}.
nf_conntrack
"
    );
    vec![
        RenderedFile::public(SETTINGS.to_owned(), settings),
        RenderedFile::public("etc/modules-load.d/tunnels-conntrack.conf".to_owned(), module),
    ]
}

/// Commands of a shell that do what the next boot would do with the files.
pub(super) fn activation(host: &Host<'_>) -> String {
    if !needs_them(host) {
        return String::new();
    }

    format!(
        "\
# A container can't load the module, and a kernel without it has no stateful firewall.
modprobe nf_conntrack 2>/dev/null || true
/lib/systemd/systemd-sysctl /{SETTINGS}
"
    )
}

/// The peer of a shared tunnel sees all packets, whichever gateway has it.
const fn needs_them(host: &Host<'_>) -> bool {
    !host.initiates && host.tunnel.shared.is_none()
}
