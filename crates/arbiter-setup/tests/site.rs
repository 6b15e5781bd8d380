//! A site whose routers run BIRD with the rendered files.
//!
//! ```text
//!  gateways ═ line-1 ═ router-1 ─┐
//!     ║                          ├─ core: knows only what OSPF tells it
//!     ╚══════ line-2 ═ router-2 ─┘
//! ```

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

use arbiter_config::parse_tunnels;
use arbiter_isolation::{execute, in_namespaces_async, require_programs};
use arbiter_setup::tunnels::{Tunnel, render_routing};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const CLUSTER: &str = concat!(
    include_str!("../../../cluster.example.toml"),
    include_str!("../../../tests/reference/tunnel-1.toml"),
    include_str!("../../../tests/reference/tunnel-2.toml"),
);

/// The routers are each other's neighbours, and can't pass packets on.
const CLUSTER_WITH_BGP: &str = concat!(
    include_str!("../../../cluster.example.toml"),
    include_str!("../../../tests/reference/tunnel-1.toml"),
    "policy_based = true\npeer_neighbors = [\"10.10.1.2\"]\n",
    include_str!("../../../tests/reference/tunnel-2.toml"),
    "policy_based = true\npeer_neighbors = [\"10.10.1.1\"]\n",
    "[bgp]\nasn = 64512\npeer_asn = 65000\n",
);

/// A host in each private subnet, the second gateway, and the witness.
const HOSTS: [&str; 4] = ["172.16.3.10", "172.16.4.200", "172.16.2.126", "172.16.5.10"];

const ROUTER_1: &str = "10.10.1.1";
const ROUTER_2: &str = "10.10.1.2";
const GATEWAY_1: &str = "169.254.100.2";
const GATEWAY_2: &str = "169.254.200.2";

/// A step takes seconds on an idle machine.
const PATIENCE: Duration = Duration::from_secs(90);

const NETWORK: &str = "
mount -t tmpfs tmpfs /run
for host in gateways router-1 router-2 core; do ip netns add $host; done
ip -n core link add lan up type bridge
ip -n core address add 10.10.1.254/24 dev lan
for n in 1 2; do
    ip -n core link add port-$n master lan up type veth peer name lan netns router-$n
    ip -n gateways link add line-$n up type veth peer name line netns router-$n
    ip -n gateways address add 169.254.${n}00.2/30 dev line-$n
    ip -n router-$n address add 169.254.${n}00.1/30 dev line
    ip -n router-$n address add 10.10.1.$n/24 dev lan
    for link in line lan; do ip -n router-$n link set $link up; done
done
";

const GATEWAYS: &str = "
protocol device {}
protocol bfd {
    interface \"*\" { interval 50 ms; multiplier 20; };
    neighbor 169.254.100.1 dev \"line-1\";
    neighbor 169.254.200.1 dev \"line-2\";
}
";

const CORE: &str = "
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol ospf v2 { area 0 { stubnet 10.10.9.0/24; interface \"lan\" { retransmit 2; }; }; }
";

/// Each gateway announces the second subnet with its MED. The other hosts are left to the routers' last resorts.
fn gateways_with_bgp(meds: [u32; 2]) -> String {
    let mut text =
        "protocol device {}\nprotocol static { ipv4; route 172.16.4.0/24 blackhole; }\n".to_owned();
    for (line, med) in [100, 200].into_iter().zip(meds) {
        text += &format!(
            "protocol bgp {{
                local 169.254.{line}.2 as 64512;
                neighbor 169.254.{line}.1 as 65000;
                connect delay time 1;
                ipv4 {{ import none; export filter {{ bgp_med = {med}; accept; }}; }};
            }}\n"
        );
    }
    text
}

/// The programs of the site. They end with this value.
struct Site(Vec<Child>);

impl Site {
    fn start(cluster: &str, gateways: &str) -> Self {
        require_programs(&["/usr/sbin/bird", "/usr/sbin/nft"]);
        execute("sh", &["-ec", NETWORK]);

        let (tunnels, _) = parse_tunnels(Path::new("cluster.toml"), cluster).unwrap();
        let tunnels: Vec<Tunnel> = tunnels.iter().map(Tunnel::from).collect();
        let mut site = Self(vec![bird("gateways", gateways), bird("core", CORE)]);
        for (router, tunnel) in ["router-1", "router-2"].into_iter().zip(&tunnels) {
            site.0.push(bird(
                router,
                &render_routing(tunnel, &tunnels, arbiter_setup::tunnels::End::StrongSwan)[0].text,
            ));
        }
        site
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for program in &mut self.0 {
            program.kill().ok();
            program.wait().ok();
        }
    }
}

fn bird(host: &str, config: &str) -> Child {
    // With the usual times, OSPF would listen for 40 s before it begins.
    let config = config.replace("retransmit 2;", "retransmit 2; hello 1; wait 2; dead 30;");
    // A busy machine must not end a session of BGP.
    let config = config.replace("\n    bfd;\n", "\n");
    let file = format!("/run/{host}.conf");
    std::fs::write(&file, config).unwrap();

    let words = ["netns", "exec", host, "bird", "-f", "-s", &format!("/run/{host}.ctl"), "-c", &file];
    Command::new("ip").args(words).stdin(Stdio::null()).spawn().unwrap()
}

/// From now on these lines are silent, and no others.
fn silence(lines: &[&str]) {
    let mut rules = "flush ruleset; add table ip cut;".to_owned();
    rules += "add chain ip cut leaving { type filter hook output priority 0; };";
    for line in lines {
        rules += &format!("add rule ip cut leaving oifname {line} drop;");
    }
    execute("ip", &["netns", "exec", "gateways", "nft", &rules]);
}

/// The next hop to each of [`HOSTS`].
fn next_hops(router: &str) -> [String; 4] {
    HOSTS.map(|host| {
        let output = Command::new("ip").args(["-n", router, "route", "get", host]).output().unwrap();
        let said = String::from_utf8(output.stdout).unwrap();
        said.split_whitespace().skip_while(|word| *word != "via").nth(1).unwrap_or_default().to_owned()
    })
}

async fn until_next_hops(router: &str, wanted: [&str; 4]) {
    let deadline = tokio::time::Instant::now() + PATIENCE;
    while next_hops(router) != wanted {
        assert!(tokio::time::Instant::now() < deadline, "{router}: {:?}, not {wanted:?}", next_hops(router));
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

fn ask(host: &str, command: &str) -> String {
    execute("birdc", &["-s", &format!("/run/{host}.ctl"), command])
}

/// How many changes this router has given to OSPF, whether it has sent them or still holds them back.
fn changes_for_ospf(router: &str) -> u32 {
    let said = ask(router, "show protocols all site");
    let counters = said.lines().find(|line| line.contains("Export updates:")).unwrap();
    counters.split_whitespace().last().unwrap().parse().unwrap()
}

/// Waits until a host has this announcement, although it may have a better one.
async fn until_known(host: &str, command: &str, announcement: &str) {
    let deadline = tokio::time::Instant::now() + PATIENCE;
    loop {
        let known = ask(host, command);
        if known.contains(announcement) {
            return;
        }
        assert!(tokio::time::Instant::now() < deadline, "`{announcement}` in {known}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

mod namespaced {
    use super::*;

    #[tokio::test]
    async fn each_subnet_is_answered_through_its_first_tunnel_that_works_or_else_through_its_first_one() {
        in_namespaces_async(async {
            let _site = Site::start(CLUSTER, GATEWAYS);
            until_next_hops("core", [ROUTER_1, ROUTER_2, ROUTER_2, ROUTER_1]).await;
            // What another router passes on does not go back to it.
            until_next_hops("router-2", [GATEWAY_2; 4]).await;

            silence(&["line-1"]);
            until_next_hops("core", [ROUTER_2; 4]).await;
            until_next_hops("router-1", [ROUTER_2; 4]).await;
            // So the site has a route at once if the other session ends, too.
            until_known("core", "show ospf state", "external 172.16.0.0/16 metric2 10000").await;

            silence(&["line-1", "line-2"]);
            until_next_hops("core", [ROUTER_1, ROUTER_2, ROUTER_1, ROUTER_1]).await;
            until_next_hops("router-1", [GATEWAY_1; 4]).await;
            until_next_hops("router-2", [GATEWAY_2; 4]).await;

            silence(&["line-2"]);
            until_next_hops("core", [ROUTER_1; 4]).await;
            until_next_hops("router-2", [ROUTER_1; 4]).await;
        })
        .await;
    }

    #[tokio::test]
    async fn a_router_whose_gateway_gives_way_before_the_other_one_claims_needs_no_correction_in_ospf() {
        const CLAIM: u32 = 399_999_000;
        const STANDBY: u32 = 1_000_001_000;

        in_namespaces_async(async {
            let _site = Site::start(CLUSTER_WITH_BGP, &gateways_with_bgp([CLAIM, STANDBY]));
            until_next_hops("core", [ROUTER_1; 4]).await;
            until_known("router-1", "show route all", &format!("med: {STANDBY}")).await;
            let before = changes_for_ospf("router-1");

            std::fs::write("/run/gateways.conf", gateways_with_bgp([STANDBY + 1, STANDBY])).unwrap();
            ask("gateways", "configure");

            until_next_hops("core", [ROUTER_1, ROUTER_2, ROUTER_1, ROUTER_1]).await;
            assert_eq!(changes_for_ospf("router-1") - before, 1);
        })
        .await;
    }

    #[tokio::test]
    async fn a_router_that_shuts_down_ranks_behind_a_working_tunnel_and_before_a_last_resort() {
        in_namespaces_async(async {
            let cluster = CLUSTER_WITH_BGP.replace("policy_based = true\n", "");
            let _site = Site::start(&cluster, &gateways_with_bgp([1, 2]));
            until_next_hops("router-2", [ROUTER_1; 4]).await;

            let file = "/run/router-1.conf";
            let last_line = "bgp_local_pref = preference;";
            let shutdown = format!("{last_line} bgp_local_pref = 0; bgp_community.add((65535, 0));");
            let rendered = std::fs::read_to_string(file).unwrap();
            std::fs::write(file, rendered.replace(last_line, &shutdown)).unwrap();
            ask("router-1", "configure");
            until_next_hops("router-2", [GATEWAY_2; 4]).await;

            ask("gateways", "disable bgp2");
            until_next_hops("router-2", [GATEWAY_2, ROUTER_1, GATEWAY_2, GATEWAY_2]).await;
        })
        .await;
    }

    #[tokio::test]
    async fn ospf_keeps_no_copy_of_a_connected_network_that_would_outlast_its_link() {
        in_namespaces_async(async {
            let cluster = CLUSTER_WITH_BGP.replace(
                r#"peer_networks = ["10.10.0.0/16"]"#,
                r#"peer_networks = ["10.10.0.0/16", "10.10.1.0/24", "10.10.9.0/24"]"#,
            );
            let _site = Site::start(&cluster, &gateways_with_bgp([1, 2]));
            until_next_hops("core", [ROUTER_1; 4]).await;
            for network in ["10.10.1.0/24", "10.10.9.0/24"] {
                until_known("router-1", "show route export 'tunnel-1'", network).await;
            }

            let by_ospf = ask("router-1", "show route protocol site");
            assert!(by_ospf.contains("10.10.9.0/24") && !by_ospf.contains("10.10.1.0/24"), "{by_ospf}");
        })
        .await;
    }
}
