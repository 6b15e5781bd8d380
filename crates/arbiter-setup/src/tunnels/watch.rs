//! The program that restores what a tunnel needs: its rules and routes, and on the gateway the tunnel itself.

use crate::tunnels::file::{MARK, RenderedFile};
use crate::tunnels::tunnel::Host;
use crate::tunnels::{bird, linux, swanctl};

pub(crate) fn files(host: &Host<'_>) -> Vec<RenderedFile> {
    let name = format!("{}-watch", host.interface());
    vec![
        RenderedFile::public(format!("usr/local/lib/{name}.sh"), program(host)),
        RenderedFile::public(format!("etc/systemd/system/{name}.service"), unit(host, &name)),
    ]
}

fn unit(host: &Host<'_>, program: &str) -> String {
    format!(
        "\
# {MARK}.
[Unit]
Description=Restores the tunnel {} if it is down
After=network.target strongswan.service

[Service]
ExecStart=sh /usr/local/lib/{program}.sh
Restart=always

[Install]
WantedBy=multi-user.target
",
        host.tunnel.name
    )
}

fn program(host: &Host<'_>) -> String {
    let interface = host.interface();
    let routes = linux::routes_with_source(host).map_or_else(String::new, |routes| {
        format!("    # With the host's address, the kernel removes the routes that use it. `add` changes no existing route.\n{routes}")
    });
    let policies = linux::policies_for_own_address(host).unwrap_or_default();
    let neighbour = bird::neighbour(host).unwrap_or_default();
    let open = if host.initiates && host.tunnel.shared.is_none() { open(host) } else { String::new() };
    format!(
        "\
# {MARK}. {interface}-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet {interface} >/dev/null 2>&1 || nft -f /etc/nftables.d/{interface}.nft
{routes}{policies}{neighbour}{open}    sleep 5
done
"
    )
}

/// strongSwan repeats a negotiation that the peer does not answer, but not one that it refuses. A packet opens the tunnel again only
/// if there is an xfrm interface.
fn open(host: &Host<'_>) -> String {
    let (name, children) = (&host.tunnel.name, swanctl::child_names(host).join(" "));
    format!(
        "    # strongSwan does not repeat a negotiation that the peer has refused, for example because it had just booted.
    if sas=$(swanctl --list-sas --ike {name} 2>/dev/null); then
        for child in {children}; do
            case $sas in
                # It exists, or a negotiation is on its way.
                *\"  $child: #\"* | *CONNECTING* | *\"  queued: \"* | *\"  active: \"*) ;;
                *) swanctl --initiate --ike {name} --child \"$child\" --timeout 5 >/dev/null 2>&1 ;;
            esac
        done
    fi
"
    )
}
