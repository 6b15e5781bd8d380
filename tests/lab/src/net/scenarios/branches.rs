//! Three branches, to which each gateway has a tunnel with WireGuard, as in `docs/sites.md`. All are peers of one interface.
//!
//! The routers of the branches are on the host `internet`. Each has an interface and a routing table of its own.

use super::case_run::CaseRun;
use crate::demo::snapshot::{require, route};
use crate::net::topology::{Host, SIDES};
use crate::reference::GATEWAYS;
use crate::world::{Destination, Target};
use anyhow::Context;
use arbiter_proto::v1::ApplyPolicy;
use arbiter_proto::v1::operate_request::Operation;

/// A branch has the network `10.N.0.0/16`, and the UDP port `518N`.
const BRANCHES: [u8; 3] = [20, 30, 40];

/// The branch whose tunnel to the first gateway fails.
const CUT: u8 = 30;

/// Functions of the shell. The key of an end is made of its number. If the kernel has no WireGuard, its program for user space runs.
const WIREGUARD: &str = r#"
private() { echo "$1" | sha256sum | head -c 32 | base64; }
public() { private "$1" | wg pubkey; }
interface() {
    ip link add "$1" type wireguard 2>/dev/null || wireguard-go "$1" >/dev/null 2>&1 </dev/null
    private "$2" | wg set "$1" private-key /dev/stdin listen-port "$3"
    ip link set "$1" up
}
"#;

pub(super) async fn one_tunnel_fails(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    connect(run).await?;
    add_sites(run).await?;
    routes_use(run, None).await?;
    run.begin();
    let rule = format!(
        "type filter hook input priority 0; ip saddr {} udp dport 518{CUT} drop;",
        SIDES[0].elastic_ip
    );
    run.shell(Host::Internet, &format!("nft 'table ip branch {{ chain cut {{ {rule} }}; }}'")).await?;
    routes_use(run, Some(CUT)).await?;
    let calls = run.calls()?;
    let moved: Vec<_> = calls.iter().map(|call| call.param("DestinationCidrBlock")).collect();
    anyhow::ensure!(moved == [Some(&*format!("10.{CUT}.0.0/16"))], "these routes were changed: {moved:?}");
    run.note(format!("only the route to 10.{CUT}.0.0/16 has moved, and all branches answer both subnets"));
    run.shell(Host::Internet, "nft delete table ip branch").await?;
    routes_use(run, None).await?;
    run.check_writers()
}

async fn connect(run: &CaseRun<'_>) -> anyhow::Result<()> {
    let branch = |n: u8| {
        format!(
            "interface branch{n} {n} 518{n}; ip address add 10.{n}.0.1/16 dev branch{n}
             for g in 1 2; do wg set branch{n} peer $(public $g) allowed-ips 10.99.0.$g/32; done
             ip route add 10.99.0.0/24 dev branch{n} table {n}; ip rule add from 10.{n}.0.0/16 lookup {n}\n"
        )
    };
    run.shell(Host::Internet, &(WIREGUARD.to_owned() + &BRANCHES.map(branch).concat())).await?;
    let at = Host::Internet.address();
    let peer = |n| {
        format!(
            "wg set wg0 peer $(public {n}) endpoint {at}:518{n} allowed-ips 10.{n}.0.0/16; ip route add 10.{n}.0.0/16 dev wg0\n"
        )
    };
    for (g, side) in (1..).zip(SIDES) {
        let own = format!(
            "interface wg0 {g} 51800; ip address add 10.99.0.{g}/24 dev wg0
             nft 'table ip branches {{ chain out {{ type nat hook postrouting priority srcnat; oifname wg0 masquerade; }}; }}'\n"
        );
        run.shell(side.gateway, &format!("{WIREGUARD}{own}{}", BRANCHES.map(peer).concat())).await?;
    }
    Ok(())
}

async fn add_sites(run: &CaseRun<'_>) -> anyhow::Result<()> {
    let mut toml = std::fs::read_to_string(run.lab.settings.folder.join("cluster.toml"))?;
    for n in BRANCHES {
        toml += &format!(
            "\n[[site]]\nname = \"branch-{n}\"\nlike = [\"private-1\", \"private-2\"]\ndestinations = [\"10.{n}.0.0/16\"]\n\
             targets = [\"10.{n}.0.9\", \"10.{n}.0.1\"]\ninterface = \"wg0\"\n"
        );
        let network = Destination::parse(&format!("10.{n}.0.0/16")).ok().context("it is a network")?;
        for gateway in GATEWAYS {
            let target = Target::of_id(gateway.interface).context("it is an interface")?;
            let made = run
                .lab
                .endpoint
                .world()
                .edit(|world, act| world.create_route(act, gateway.table, &network, target));
            made.map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        }
    }
    let version =
        run.until("there is a leader", |_, snapshot| Ok(snapshot.leader_status()?.1.policy_version)).await?;
    run.ask(Operation::ApplyPolicy(ApplyPolicy { version: version + 1, toml, ..Default::default() })).await
}

/// Waits until all routes are at home, but those to the branch `away`, which use the second gateway. Then pings must come back.
async fn routes_use(run: &CaseRun<'_>, away: Option<u8>) -> anyhow::Result<()> {
    for n in BRANCHES {
        for (home, side) in GATEWAYS.iter().zip(SIDES) {
            let gateway = if away == Some(n) { GATEWAYS[1].node } else { home.node };
            let (name, path) = (format!("branch-{n}-{}", home.table), format!("branch-{n}-{gateway}"));
            run.until(&format!("{name} uses {path}"), |_, snapshot| {
                let route = route(snapshot.leader_status()?.1, &name)?;
                require(route.observed == path && route.right, || format!("it uses {}", route.observed))
            })
            .await?;
            run.until_shell(side.private, &format!("ping -c 1 -W 1 10.{n}.0.1")).await?;
        }
    }
    Ok(())
}
