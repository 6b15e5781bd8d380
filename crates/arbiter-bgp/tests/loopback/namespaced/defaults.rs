//! Routers that have their maker's defaults, and none of our files.

use super::{Process, configuration, node, shown, shows, start_gateway, until};
use arbiter_bgp::{Configuration, Failure, SiteNetworks, Speaker};
use arbiter_core::destination::Destination;
use arbiter_core::policy::Bgp;
use arbiter_core::rules::proves;
use arbiter_isolation::{execute, in_namespaces_async, require_programs, require_root};
use std::io::Write;
use tokio::process::{Child, Command};

const FRR: &str = "/usr/lib/frr/bgpd";
const OPENBGPD: &str = "/usr/sbin/bgpd";

/// Without zebra, FRR does not know that it has the network.
const OF_FRR: &str = "
router bgp 65000
 bgp router-id 169.254.100.1
 no bgp network import-check
 neighbor 169.254.100.2 remote-as 64512
 neighbor 169.254.100.2 passive
 address-family ipv4 unicast
  network 10.10.1.0/24
  neighbor 169.254.100.2 default-originate
";

const OF_OPENBGPD: &str = "
AS 65000
router-id 169.254.100.1
fib-update no
network 10.10.1.0/24
neighbor 169.254.100.2 {
    remote-as 64512
    passive
}
";

/// A claim and a standby.
fn two_subnets(is_drained: bool) -> Configuration {
    let mut configuration = configuration(64_512, 65_000, 7);
    let session = &mut configuration.sessions[0];
    session.announced.insert(Destination::parse("172.16.4.0/24").unwrap(), Bgp::MED_OF_STANDBY);
    session.is_drained = is_drained;
    configuration
}

/// Both routers keep their files in fixed places.
fn start_router(config: &str, program: &str, options: &[&str]) -> Child {
    for folder in ["/run", "/var/tmp"] {
        execute("mount", &["-t", "tmpfs", "tmpfs", folder]);
    }
    execute("mkdir", &["/run/frr", "/run/openbgpd"]);
    std::fs::write("/run/router.conf", config).unwrap();
    Command::new(program).args(options).args(["-f", "/run/router.conf"]).kill_on_drop(true).spawn().unwrap()
}

async fn start_frr() -> (Child, Process) {
    let gateway = start_gateway(&two_subnets(false)).await;
    let router = start_router(OF_FRR, FRR, &["--no_zebra", "--skip_runas", "--vty_port", "0"]);
    shows(&gateway, Ok(SiteNetworks::NotYetAnnounced)).await;
    (router, gateway)
}

fn ask_frr(commands: &str) -> String {
    execute("vtysh", &["-d", "bgpd", "-c", commands])
}

fn configure_frr(commands: &str) {
    ask_frr(&format!("configure\nrouter bgp 65000\n{commands}"));
}

async fn let_frr_exchange_routes(gateway: &Process) {
    configure_frr("no bgp ebgp-requires-policy");
    ask_frr("clear bgp * soft");
    shows(gateway, Ok(SiteNetworks::Announced)).await;
}

#[tokio::test]
async fn as_root_frr_shuts_down_gracefully_and_honours_a_drain() {
    proves("bgp.graceful-shutdown");
    require_root();
    require_programs(&[FRR]);
    in_namespaces_async(async {
        let (_router, gateway) = start_frr().await;
        let_frr_exchange_routes(&gateway).await;

        node(&gateway.folder).configure(&two_subnets(true)).await.unwrap();
        until("FRR avoids the standby", async || {
            ask_frr("show bgp ipv4 172.16.4.0/24").contains("localpref 0")
        })
        .await;
        let claim = ask_frr("show bgp ipv4 172.16.3.0/24");
        assert!(claim.contains("metric 7") && !claim.contains("graceful-shutdown"), "{claim}");

        configure_frr("bgp graceful-shutdown");
        shows(&gateway, Ok(SiteNetworks::ShuttingDown)).await;
        configure_frr("no bgp graceful-shutdown");
        shows(&gateway, Ok(SiteNetworks::Announced)).await;
    })
    .await;
}

#[tokio::test]
async fn as_root_the_prefix_limit_of_frr_is_named() {
    require_root();
    require_programs(&[FRR]);
    in_namespaces_async(async {
        let (_router, gateway) = start_frr().await;
        let_frr_exchange_routes(&gateway).await;

        // Each new session ends in the same way, so no look can miss the reason for good.
        configure_frr("address-family ipv4 unicast\nneighbor 169.254.100.2 maximum-prefix 1");
        until("the limit is named", async || {
            let is_named = shown(&gateway).await == Err(Failure::PrefixLimit(2));
            ask_frr("clear bgp *");
            is_named
        })
        .await;
    })
    .await;
}

#[tokio::test]
async fn as_root_openbgpd_exchanges_routes_only_with_rules_and_shuts_down_gracefully() {
    require_root();
    require_programs(&[OPENBGPD]);
    in_namespaces_async(async {
        let gateway = start_gateway(&two_subnets(false)).await;
        let _router = start_router(OF_OPENBGPD, OPENBGPD, &["-d"]);
        shows(&gateway, Ok(SiteNetworks::NotYetAnnounced)).await;
        assert!(!execute("bgpctl", &["show", "rib"]).contains("172.16."));

        for (rules, networks) in [
            ("allow from any\nallow to any", SiteNetworks::Announced),
            ("match to any set community GRACEFUL_SHUTDOWN", SiteNetworks::ShuttingDown),
            ("deny to any", SiteNetworks::Withdrawn),
        ] {
            let mut file = std::fs::OpenOptions::new().append(true).open("/run/router.conf").unwrap();
            writeln!(file, "{rules}").unwrap();
            execute("bgpctl", &["reload"]);
            shows(&gateway, Ok(networks)).await;
        }
    })
    .await;
}
