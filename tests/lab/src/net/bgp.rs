//! A site with BGP. Both routers have the files that `arbiterctl tunnels render` writes, and the core router is their neighbour.

use super::lab::Inner;
use super::machine::{Machine, Service};
use super::rendered::Rendered;
use super::topology::{Host, SIDES, SITE_NET, Side};
use super::{ospf, routers};
use anyhow::Context;
use std::path::Path;

pub(super) const SECTION: &str = "\n[bgp]\nasn = 64512\npeer_asn = 65000\nsecret = \"bgp.psk\"\n";

const UNIT: &str = include_str!("../../../../deploy/arbiterd-bgp.service");

/// Starts BIRD on a gateway, by the commands of its unit.
pub(super) fn start_gateway(gateway: &mut Machine) -> anyhow::Result<()> {
    let setting = |key: &str| {
        UNIT.lines().find_map(|line| line.strip_prefix(key)).with_context(|| format!("the unit has no {key}"))
    };
    let folder = setting("WorkingDirectory=")?;
    let script = format!(
        "mkdir -p {folder}; cd {folder}; {}; exec {}",
        setting("ExecStartPre=-")?,
        setting("ExecStart=")?
    );
    gateway.start(Service::Bird, Path::new("sh"), |command| {
        command.args(["-c", &script]);
    })
}

/// Starts FRR on a router, and gives it the rendered commands.
pub(super) async fn start_frr(router: &mut Machine, side: &Side, folder: &Path) -> anyhow::Result<()> {
    const CONFIGURE: &str = r#"
        cat >/run/frr/rendered.conf
        for daemon in bgpd bfdd staticd; do until [ -e /run/frr/$daemon.vty ]; do sleep 0.1; done; done
        vtysh -f /run/frr/rendered.conf"#;

    let rendered = Rendered::of(side.router, folder).context("a router has a tunnel")?;
    ospf::start_frr(router, "", &[Service::Bgpd, Service::Bfdd, Service::Staticd]).await?;
    router.run(&["sh", "-ec", CONFIGURE], &rendered.read("frr.conf")?).await.map(drop)
}

/// Turns on route flap damping with its default parameters, on the routers that have FRR.
pub(super) async fn damp_flaps(inner: &mut Inner) -> anyhow::Result<()> {
    for side in &SIDES {
        let router = inner.machine(side.router)?;
        if has_frr(router) {
            configure_frr(router, "address-family ipv4 unicast\nbgp dampening").await?;
        }
    }
    Ok(())
}

/// RFC 8326. BIRD has no command for it, so the filters in its file are changed. `home`: the directory of that file.
pub(super) async fn shut_down_gracefully(router: &Machine, home: &Path) -> anyhow::Result<()> {
    const CHANGES: [(&str, &str); 2] = [
        ("if bgp_med < ", "bgp_community.add((65535, 0)); bgp_local_pref = 0; if bgp_med < "),
        (
            "export where net ~ SITE;",
            "export filter { if net !~ SITE then reject; bgp_community.add((65535, 0)); accept; };",
        ),
    ];
    if has_frr(router) {
        return configure_frr(router, "bgp graceful-shutdown").await;
    }

    let file = home.join("bird.conf");
    let mut text =
        std::fs::read_to_string(&file).with_context(|| format!("{} can't be read", file.display()))?;
    for (old, new) in CHANGES {
        anyhow::ensure!(text.contains(old), "the rendered bird.conf has no `{old}`, which the lab adapts");
        text = text.replace(old, new);
    }
    std::fs::write(&file, text).with_context(|| format!("{} can't be written", file.display()))?;
    routers::ask_bird(router, "configure").await.map(drop)
}

fn has_frr(router: &Machine) -> bool {
    router.pid_of(Service::Bgpd).is_some()
}

async fn configure_frr(router: &Machine, commands: &str) -> anyhow::Result<()> {
    router.run(&["vtysh", "-c", &format!("configure\nrouter bgp 65000\n{commands}")], "").await.map(drop)
}

/// The configuration of BIRD on the core router. It announces the site's network, and has the policy of docs/bgp.md for a graceful
/// shutdown. With `prefers_first`, a local preference for the first router overrules what the gateways announce for its subnet.
pub(super) fn of_core(prefers_first: bool) -> String {
    let Side { router_address, private_net, .. } = SIDES[0];
    let mut import =
        "if (65535,0) ~ bgp_community && bgp_path.first = 64512 then bgp_local_pref = 95;".to_owned();
    if prefers_first {
        import += &format!(" if from = {router_address} && net ~ {private_net} then bgp_local_pref = 200;");
    }

    let mut text = format!(
        "\
log stderr all;
debug protocols {{ states, routes }};
protocol device {{}}
protocol kernel {{ ipv4 {{ export where source = RTS_BGP; }}; }}
protocol static {{ ipv4; route {SITE_NET} blackhole; }}
protocol bfd {{ interface \"*\" {{ interval 50 ms; multiplier 6; }}; }}
template bgp routers {{
    local as 65000;
    direct;
    bfd;
    connect delay time 1;
    error wait time 1, 5;
    ipv4 {{ import filter {{ {import} accept; }}; export where source = RTS_STATIC; next hop self; }};
}}
"
    );
    text.extend(
        SIDES.map(|side| {
            format!("protocol bgp from routers {{ neighbor {} as 65000; }}\n", side.router_address)
        }),
    );
    text
}

/// Fails unless the core router has the route of each gateway to each subnet. So that of the standby is there before it is needed.
pub(super) async fn check_routers(inner: &mut Inner) -> anyhow::Result<()> {
    for side in &SIDES {
        let routes =
            routers::ask_bird(inner.machine(Host::Core)?, &format!("show route {}", side.private_net))
                .await?;
        anyhow::ensure!(
            routes.matches("[AS64512").count() == SIDES.len(),
            "the core router lacks a route: {routes}"
        );
    }
    Ok(())
}
