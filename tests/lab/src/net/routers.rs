//! Routers on premises that speak BFD: BIRD runs on both routers and on the core router.
//!
//! ```text
//!  gateway ◄── BFD, through the tunnel ──► router: has routes to the VPC while the session is up
//!                                             │ BGP
//!                                             ▼
//!                                          core router: prefers each subnet's own router
//! ```

use super::charon::Esp;
use super::cluster::host_of;
use super::lab::Settings;
use super::machine::{Machine, Service};
use super::site::SiteSide;
use super::topology::{End, Host, LINE, SIDES, Side, VPC_NET};
use crate::programs;
use crate::reference::{GATEWAYS, Gateway};
use anyhow::Context;
use std::path::Path;

/// Debian's path of BIRD.
const BIRD: &str = "/usr/sbin/bird";

/// Private numbers of BGP: that of the core router, and that of both routers.
const CORE_AS: u32 = 65_000;
const ROUTER_AS: u32 = 65_001;
/// The default number of a virtual private gateway.
const VGW_AS: u32 = 64_512;

/// BIRD finds the gateway only behind an interface with an address of the tunnel. If charon does ESP, it makes this interface.
const START: &str = r#"
until [ -z "$2" ] || ip address replace "$2" peer "$3" dev "$1" 2>/dev/null; do sleep 0.1; done
exec "$0" -f -s "$5" -c "$4"
"#;

/// Each host has its own `/run`.
const CONTROL: &str = "/run/bird.ctl";

/// Fails if BIRD is not installed.
pub(super) fn check() -> anyhow::Result<()> {
    anyhow::ensure!(
        Path::new(BIRD).is_file(),
        "{BIRD} not found. Install it with `scripts/lab packages --routers`"
    );
    Ok(())
}

/// The probes of the gateways, for `cluster.toml`.
pub(super) fn probes(settings: &Settings) -> String {
    let fall = if settings.site == SiteSide::Bfd300Fall3 { "fall = 3\n" } else { settings.pace.of_bfd().0 };
    let probe = |(gateway, side): (Gateway, Side)| {
        format!(
            "\n[[probe]]\nname = \"bfd-{}\"\npath = \"{}\"\nkind = \"bfd\"\ntarget = \"{}\"\nsource = \"{}\"\n{fall}",
            gateway.node.number(),
            gateway.tunnel,
            side.inner_router,
            side.inner_gateway
        )
    };
    GATEWAYS.into_iter().zip(SIDES).map(probe).collect()
}

/// Starts the BFD sessions of a gateway, or BIRD on a router, as the host's boot does. Does nothing on other hosts and without BFD.
pub(super) fn start(
    host: Host,
    machine: &mut Machine,
    home: &Path,
    esp: Esp,
    settings: &Settings,
) -> anyhow::Result<()> {
    let Some(interval_ms) = settings.site.bfd_ms() else { return Ok(()) };
    if let Some(arbiterd) = &settings.arbiterd
        && GATEWAYS.iter().any(|gateway| host_of(gateway.node) == host)
    {
        return machine.start(Service::Bfd, arbiterd, |command| {
            programs::isolate(command, home);
            command.arg("bfd").env("STATE_DIRECTORY", home);
        });
    }
    if matches!(settings.site, SiteSide::Ospf | SiteSide::Bgp) {
        return Ok(());
    }
    let side = SIDES.iter().find(|side| side.router == host);
    let text = match side {
        Some(side) => of_router(side, tunnel_interface(esp), interval_ms, settings),
        None if host == Host::Vgw => of_vgw(),
        None if host == Host::Core && settings.site == SiteSide::DirectConnect => {
            let preferred = "import filter { preference = 300; accept; }; export none;";
            of_core() + &over_line((LINE.1, CORE_AS), (LINE.0, VGW_AS), preferred)
        }
        None if host == Host::Core => of_core(),
        None => return Ok(()),
    };
    start_bird(machine, home, &text, side, esp)
}

/// The interface through which a router's packets enter its tunnel.
pub(super) fn tunnel_interface(esp: Esp) -> &'static str {
    if esp == Esp::Kernel { "wan" } else { "ipsec0" }
}

/// Starts BIRD with this configuration. `side`: the tunnel whose address this host still needs.
pub(super) fn start_bird(
    machine: &mut Machine,
    home: &Path,
    text: &str,
    side: Option<&Side>,
    esp: Esp,
) -> anyhow::Result<()> {
    let config = home.join("bird.conf");
    std::fs::write(&config, text).with_context(|| format!("{} can't be written", config.display()))?;
    let [own, gateway] = side.map_or([""; 2], |side| [side.inner_router, side.inner_gateway]);
    machine.start(Service::Bird, Path::new("sh"), |command| {
        command.args(["-c", START, BIRD, tunnel_interface(esp), own, gateway]).arg(&config).arg(CONTROL);
    })
}

pub(super) async fn ask_bird(machine: &Machine, command: &str) -> anyhow::Result<String> {
    machine.run(&["birdc", "-s", CONTROL, command], "").await
}

/// The BFD session of a router, as BIRD shows it: with its state, and since when it has it.
pub(super) async fn session(machine: &Machine, side: &Side) -> anyhow::Result<String> {
    let said = ask_bird(machine, "show bfd sessions").await?;
    let session = said.lines().find(|line| line.starts_with(side.inner_gateway));
    Ok(session
        .with_context(|| format!("there is no session with {}: {said}", side.inner_gateway))?
        .to_owned())
}

/// The configuration of BIRD on a router.
fn of_router(side: &Side, interface: &str, interval_ms: u16, settings: &Settings) -> String {
    let (_, multiplier) = settings.pace.of_bfd();
    let Side { router_address, inner_gateway, behind, .. } = side;
    let route = |to: &str| format!("    route {to} via {inner_gateway} bfd;\n");
    let routes: String = match settings.site {
        // More specific routes than that of the line would take the return path from it.
        SiteSide::DirectConnect => route(VPC_NET),
        _ => SIDES.iter().map(|to| route(to.private_net)).collect(),
    };
    format!(
        "\
router id {router_address};
protocol device {{}}
protocol bfd {{
    interface \"{interface}\" {{ interval {interval_ms} ms; multiplier {multiplier}; }};
}}
protocol static {{
    ipv4;
{routes}}}
protocol bgp {{
    local {router_address} as {ROUTER_AS};
    neighbor {behind} as {CORE_AS};
    connect delay time 1;
    ipv4 {{ import none; export all; next hop self; }};
}}
"
    )
}

/// The configuration of BIRD on the virtual private gateway, which announces the whole VPC.
fn of_vgw() -> String {
    let (id, line) =
        (LINE.0.ip(), over_line((LINE.0, VGW_AS), (LINE.1, CORE_AS), "import none; export all;"));
    format!(
        "router id {id};\nprotocol device {{}}\nprotocol static {{ ipv4; route {VPC_NET} blackhole; }}\n{line}"
    )
}

/// BGP over the private line, with the shortest times of BFD that AWS accepts.
fn over_line((own, own_as): (End, u32), (other, other_as): (End, u32), routes: &str) -> String {
    let (interface, own, other) = (own.interface, own.ip(), other.ip());
    format!(
        "\
protocol bfd {{
    interface \"{interface}\" {{ interval 300 ms; multiplier 3; }};
}}
protocol bgp {{
    local {own} as {own_as};
    neighbor {other} as {other_as};
    bfd on;
    connect delay time 1;
    connect retry time 2;
    error wait time 1, 2;
    ipv4 {{ {routes} }};
}}
"
    )
}

/// The configuration of BIRD on the core router.
fn of_core() -> String {
    let neighbour = |side: &Side| {
        let Side { router_address, behind, private_net, .. } = side;
        format!(
            "\
protocol bgp {{
    local {behind} as {CORE_AS};
    neighbor {router_address} as {ROUTER_AS};
    connect delay time 1;
    ipv4 {{
        import filter {{ if net = {private_net} then preference = 200; accept; }};
        export none;
    }};
}}
"
        )
    };
    let neighbours: String = SIDES.iter().map(neighbour).collect();
    format!(
        "\
router id {};
protocol device {{}}
protocol kernel {{ ipv4 {{ export all; }}; }}
{neighbours}",
        Host::Core.address()
    )
}
