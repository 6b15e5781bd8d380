//! Both run in one network namespace. `scripts/lab packages --routers` installs BIRD.

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

use arbiter_bgp::{Bird, Configuration, Failure, Received, Session, SiteNetworks, Speaker};
use arbiter_core::destination::Destination;
use arbiter_isolation::{execute, in_namespaces_async, require_programs};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

mod defaults;

const PROGRAMS: [&str; 2] = ["/usr/sbin/bird", "/usr/sbin/birdc"];
const ROUTER: IpAddr = IpAddr::V4(Ipv4Addr::new(169, 254, 100, 1));
const GATEWAY: Ipv4Addr = Ipv4Addr::new(169, 254, 100, 2);

/// It also announces a default route, another network, and the VPC.
const OF_ROUTER: &str = "
router id 169.254.100.1;
protocol device {}
protocol static site { ipv4; route 10.0.0.0/8 blackhole; }
protocol static parts { disabled; ipv4; route 10.10.0.0/17 blackhole; route 10.10.128.0/24 blackhole; }
protocol static { ipv4; route 0.0.0.0/0 blackhole; route 192.168.0.0/16 blackhole; route 10.10.200.0/24 blackhole; }
protocol bgp {
    local 169.254.100.1 as 65000;
    neighbor 169.254.100.2 as 64512;
    multihop;
    passive;
    error wait time 0, 0;
    ipv4 { import all; export all; };
}
";

struct Process {
    folder: TempDir,
    child: Child,
}

impl Process {
    fn start(folder: TempDir) -> Self {
        let mut command = Command::new(PROGRAMS[0]);
        command.args(["-f", "-c", "bird.conf", "-s", "bird.ctl"]).current_dir(&folder).kill_on_drop(true);
        Self { child: command.spawn().unwrap(), folder }
    }

    async fn ask(&self, command: &str) -> String {
        let output = Command::new(PROGRAMS[1])
            .args(["-s", "bird.ctl", command])
            .current_dir(&self.folder)
            .output()
            .await;
        String::from_utf8(output.unwrap().stdout).unwrap()
    }
}

fn node(folder: &TempDir) -> Bird {
    Bird::new(folder.path(), Box::new(|name| Err(format!("{name} is missing"))))
}

fn configuration(asn: u32, peer_asn: u32, med: u32) -> Configuration {
    let session = Session {
        router: ROUTER,
        source: Some(GATEWAY.into()),
        asn,
        peer_asn,
        announced: [(Destination::parse("172.16.3.0/24").unwrap(), med)].into(),
        is_drained: false,
        expected: vec![Destination::parse("10.10.0.0/16").unwrap()],
        own: vec![Destination::parse("10.10.200.0/24").unwrap()],
    };
    Configuration { router_id: GATEWAY, secret: None, sessions: vec![session] }
}

/// The gateway's BIRD finds the file which the node has written before its start.
async fn start_gateway(configuration: &Configuration) -> Process {
    for address in [ROUTER, GATEWAY.into()] {
        execute("ip", &["address", "add", &address.to_string(), "dev", "lo"]);
    }

    let folder = tempfile::tempdir().unwrap();
    assert!(!node(&folder).is_configured());
    assert_eq!(node(&folder).configure(configuration).await, Err(Failure::NotRunning));
    Process::start(folder)
}

/// A router with BIRD, and the gateway.
async fn start() -> [Process; 2] {
    let gateway = start_gateway(&configuration(64_512, 65_000, 7)).await;
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("bird.conf"), OF_ROUTER).unwrap();
    let router = Process::start(folder);

    shows(&gateway, Ok(SiteNetworks::Announced)).await;
    [router, gateway]
}

async fn until(what: &str, is_so: impl AsyncFn() -> bool) {
    let waiting = async {
        while !is_so().await {
            sleep(Duration::from_millis(50)).await;
        }
    };
    assert!(timeout(Duration::from_secs(60), waiting).await.is_ok(), "never: {what}");
}

async fn shown(gateway: &Process) -> Result<Received, Failure> {
    node(&gateway.folder).sessions().await?.remove(&ROUTER).unwrap()
}

async fn shows(gateway: &Process, expected: Result<SiteNetworks, Failure>) {
    let is_shown = async || shown(gateway).await.map(|received| received.networks) == expected;
    until(&format!("{expected:?}"), is_shown).await;
}

#[tokio::test]
async fn parts_of_the_site_count_like_its_summary_until_the_last_is_withdrawn() {
    require_programs(&PROGRAMS);
    in_namespaces_async(async {
        let [router, gateway] = start().await;
        router.ask("enable parts").await;
        router.ask("disable site").await;
        let parts = Ok(Received { networks: SiteNetworks::Announced, prefixes: 2 });
        until("the gateway has both parts", async || shown(&gateway).await == parts).await;

        router.ask("disable parts").await;
        shows(&gateway, Ok(SiteNetworks::Withdrawn)).await;
    })
    .await;
}

#[tokio::test]
async fn a_withdrawal_is_seen_and_outlasts_a_new_preference_from_a_restarted_node() {
    require_programs(&PROGRAMS);
    in_namespaces_async(async {
        let [router, gateway] = start().await;
        router.ask("disable site").await;
        shows(&gateway, Ok(SiteNetworks::Withdrawn)).await;

        let mut restarted = node(&gateway.folder);
        assert!(restarted.is_configured());
        restarted.configure(&configuration(64_512, 65_000, 4_290_000_000)).await.unwrap();
        until("the router has the new MED", async || {
            router.ask("show route all").await.contains("med: 4290000000")
        })
        .await;
        // A new session would never have had the network.
        assert_eq!(shown(&gateway).await.unwrap().networks, SiteNetworks::Withdrawn);

        restarted.restart(ROUTER).await.unwrap();
        shows(&gateway, Ok(SiteNetworks::NotYetAnnounced)).await;
    })
    .await;
}

#[tokio::test]
async fn each_wrong_as_number_and_a_dead_bird_are_named() {
    require_programs(&PROGRAMS);
    in_namespaces_async(async {
        let [_router, mut gateway] = start().await;
        for (asn, peer_asn, failure) in
            [(64_512, 65_001, Failure::WrongPeerAsn(65_001)), (64_513, 65_000, Failure::WrongOwnAsn(64_513))]
        {
            node(&gateway.folder).configure(&configuration(asn, peer_asn, 7)).await.unwrap();
            shows(&gateway, Err(failure)).await;
        }

        gateway.child.kill().await.unwrap();
        assert_eq!(node(&gateway.folder).sessions().await, Err(Failure::NotRunning));
    })
    .await;
}

#[tokio::test]
async fn announcements_stay_current_while_the_password_cannot_be_read() {
    require_programs(&PROGRAMS);
    in_namespaces_async(async {
        let [router, gateway] = start().await;
        let with_secret =
            Configuration { secret: Some("bgp.psk".to_owned()), ..configuration(64_512, 65_000, 5) };

        let configured = node(&gateway.folder).configure(&with_secret).await;
        assert_eq!(configured, Err(Failure::NotConfigured("bgp.psk is missing".to_owned())));
        until("the router has the new MED", async || router.ask("show route all").await.contains("med: 5"))
            .await;
    })
    .await;
}
