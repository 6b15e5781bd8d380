//! A gateway in the real kernel, which says where it would send a packet.

use crate::support::{echo, prober, status, until, until_state};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Policy, Probe, Subject};
use arbiter_core::state::ClusterState;
use arbiter_isolation::{execute, in_namespaces_async};
use arbiter_linux::{DetourRoutes, set_detours};
use arbiter_probe::{Interfaces, SocketProber, unprobed_sites};
use arbiter_reference::{tunnel, without_probes};
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::sync::watch;

const ME: NodeId = NodeId(1);

/// The far end of the tunnel.
pub const ROUTER: &str = "169.254.100.1";

/// Runs each line with `ip`.
pub fn ip(lines: &str) {
    for line in lines.lines() {
        execute("ip", &line.split_whitespace().collect::<Vec<_>>());
    }
}

/// A host in a network namespace of its own, behind this interface. Both have an address in the same /24.
pub fn neighbour(interface: &str, own: &str, other: &str) {
    if !std::path::Path::new("/run/netns/made-by-this-test").exists() {
        execute("mount", &["-t", "tmpfs", "tmpfs", "/run"]);
        ip("netns add made-by-this-test");
    }
    ip(&format!(
        "netns add {interface}
         link add {interface} up type veth peer name eth0 netns {interface}
         address add {own}/24 dev {interface}
         -n {interface} address add {other}/24 dev eth0
         -n {interface} link set eth0 up"
    ));
}

/// A gateway with the tunnels `ipsec1` and `ipsec2`, and no route into them.
pub fn gateway() {
    neighbour("vpc", "172.16.1.157", "172.16.1.1");
    neighbour("ipsec1", "169.254.100.2", ROUTER);
    neighbour("ipsec2", "169.254.200.2", "169.254.200.1");
    ip("route add default via 172.16.1.1");
    std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").unwrap();
}

/// Both routes lead to 10.10.0.0/16. The only probe is a ping.
pub fn policy() -> Policy {
    let mut policy = without_probes();
    policy.probes.push(Probe {
        subject: Subject::Path(tunnel(1)),
        observers: vec![ME],
        ..echo("ping", ROUTER)
    });
    policy
}

/// The probes of a node. They run as long as this exists.
struct Node {
    prober: SocketProber,
    _states: watch::Sender<Arc<ClusterState>>,
}

impl Node {
    fn start(policy: Policy) -> Self {
        let prober = prober();
        prober.set_probes(policy.probes.clone());
        let state = ClusterState { policy: Arc::new(policy), ..ClusterState::default() };
        let (sender, states) = watch::channel(Arc::new(state));
        tokio::spawn(prober.lost_routes().watch(ME, states));
        Self { prober, _states: sender }
    }

    async fn is_up(&self) {
        until_state(&self.prober, "ping", Verdict::Up).await;
    }

    /// Waits for this reason, and then for an answer that does not change the state.
    async fn is_down_although_answered(&self, why: &str) {
        let ping = || status(&self.prober, "ping");
        until(&self.prober, why, || ping().last_error.is_some_and(|error| error.contains(why))).await;
        let before = ping().last_answer;
        until(&self.prober, "an answer", || ping().last_answer > before).await;
        assert_eq!(ping().state, Verdict::Down);
    }
}

const LEAKS: &str = "no route to 10.10.0.0/16 through ipsec1, so forwarded packets would leave through vpc";

#[tokio::test]
async fn the_interface_of_a_probe_is_the_one_that_the_kernel_takes() {
    in_namespaces_async(async {
        gateway();
        // As the rendered files have them.
        ip("route add unreachable 169.254.100.0/24 metric 4278198273 proto kernel
            route add 10.10.0.0/16 dev ipsec1 metric 11
            route add unreachable 10.10.0.0/16 metric 4278198273 proto kernel
            route add 10.10.0.0/24 dev ipsec2 table 10
            rule add pref 10 lookup 10
            route add unreachable 10.30.0.0/16
            address add fd00::2/64 dev ipsec2 nodad");

        for (target, interface) in [
            (ROUTER, Some("ipsec1")),
            ("10.10.3.10", Some("ipsec1")),
            ("10.10.0.1", Some("ipsec2")),
            ("fd00::1", Some("ipsec2")),
            ("172.16.2.126", None),
            ("10.30.0.1", None),
            ("127.0.0.1", None),
        ] {
            assert_eq!(Interfaces::read().of(&echo("ping", target)).as_deref(), interface, "{target}");
        }
    })
    .await;
}

#[tokio::test]
async fn a_path_is_down_while_its_route_to_the_site_is_lost() {
    in_namespaces_async(async {
        gateway();
        ip("route add 10.10.0.0/16 dev ipsec1");
        let node = Node::start(policy());
        node.is_up().await;

        ip("link set ipsec1 down\nlink set ipsec1 up");
        node.is_down_although_answered(LEAKS).await;
        // A node that starts now has never seen the route.
        Node::start(policy()).is_down_although_answered(LEAKS).await;

        let last_down = status(&node.prober, "ping").last_answer.unwrap();
        ip("route add 10.10.0.0/16 dev ipsec1");
        node.is_up().await;
        assert!(status(&node.prober, "ping").since >= last_down, "the time before a failback begins anew");

        for (fault, repair, why) in [
            ("rule add pref 5 iif vpc blackhole", "rule delete pref 5", "refuses to forward"),
            (
                "route add 10.0.0.0/8 dev ipsec2 table 9\nrule add pref 5 lookup 9",
                "rule delete pref 5",
                "leave through ipsec2",
            ),
        ] {
            ip(fault);
            node.is_down_although_answered(why).await;
            ip(repair);
            node.is_up().await;
        }

        std::fs::write("/proc/sys/net/ipv4/conf/vpc/forwarding", "0").unwrap();
        node.is_down_although_answered("refuses to forward").await;
    })
    .await;
}

#[tokio::test]
async fn a_path_is_down_while_its_ipv6_route_is_lost() {
    in_namespaces_async(async {
        gateway();
        ip("route add 10.10.0.0/16 dev ipsec1\nroute add ::/0 dev vpc");
        let mut policy = policy();
        policy.routes[1].set_destination("fd00:10::/48");

        // IPv6 may have a tunnel of its own.
        for tunnel in ["ipsec1", "ipsec2"] {
            ip(&format!("route replace fd00:10::/48 dev {tunnel}"));
            let node = Node::start(policy.clone());
            node.is_up().await;

            ip("route delete fd00:10::/48");
            node.is_down_although_answered("no route to fd00:10::/48 through ipsec1").await;
            ip(&format!("route add fd00:10::/48 dev {tunnel}"));
            node.is_up().await;

            ip("route replace unreachable fd00:10::/48");
            node.is_down_although_answered("refuses to forward packets for fd00:10::/48").await;
        }
    })
    .await;
}

#[tokio::test]
async fn the_own_detour_neither_hides_a_lost_route_nor_its_return() {
    in_namespaces_async(async {
        gateway();
        neighbour("detour", "169.254.74.1", "169.254.74.2");
        ip("rule add pref 7 not iif lo lookup 7400\nrule add pref 10 iif vpc lookup 10");
        let through = [("10.10.0.0/16".parse().unwrap(), Ipv4Addr::new(169, 254, 74, 2))].into();
        set_detours(&DetourRoutes::default(), &DetourRoutes { through, spared: [].into() }).await.unwrap();

        let node = Node::start(policy());
        node.is_down_although_answered(LEAKS).await;
        ip("route add 10.10.0.0/16 dev ipsec1 table 10");
        node.is_up().await;
    })
    .await;
}

#[tokio::test]
async fn a_gateway_may_send_only_some_packets_into_its_tunnel() {
    in_namespaces_async(async {
        gateway();
        ip("route add default dev ipsec1 table 10");
        // This network never enters the tunnel, and must not keep the path `Down`.
        let mut policy = policy();
        policy.routes[1].set_destination("10.40.0.0/16");
        let node = Node::start(policy);

        for what in [
            // With NAT, the site has other addresses than those in the route tables.
            "route {} 192.168.0.0/16 dev ipsec1",
            "route {} 10.10.3.0/24 dev ipsec1",
            "route {} 10.10.3.10/32 dev ipsec1",
            "rule {} pref 10 to 10.10.3.0/24 lookup 10",
            "rule {} pref 10 from 172.16.3.0/24 to 10.10.0.0/16 lookup 10",
            "rule {} pref 10 fwmark 7 to 10.10.0.0/16 lookup 10",
        ] {
            node.is_down_although_answered(LEAKS).await;
            ip(&what.replace("{}", "add"));
            node.is_up().await;
            ip(&what.replace("{}", "delete"));
        }
    })
    .await;
}

#[tokio::test]
async fn a_destination_that_the_probes_do_not_speak_for_is_named() {
    in_namespaces_async(async {
        gateway();
        ip("route add 10.10.0.0/16 dev ipsec1\nroute add 10.20.0.0/16 dev ipsec2 table 10\nrule add pref 10 lookup 10");
        let mut policy = policy();
        assert_eq!(unprobed_sites::on_this_host(ME, &policy), []);

        for (destination, detail) in [
            ("10.20.0.0/16", "10.20.0.0/16 is behind ipsec2, and the probes take ipsec1"),
            ("10.40.0.0/16", "10.40.0.0/16 has no route into ipsec1, which the probes take"),
        ] {
            policy.routes[1].set_destination(destination);
            let alarms = unprobed_sites::on_this_host(ME, &policy);
            assert_eq!(alarms, [Alarm::new(Code::SiteUnprobed, tunnel(1), detail)]);
        }

        // An interface that can have several peers. Only a new /sys shows the interfaces of this network.
        execute("mount", &["-t", "sysfs", "sysfs", "/sys"]);
        ip("tuntap add vpn mode tun\nlink set vpn up\nroute replace 10.10.0.0/16 dev vpn\nroute add 10.40.0.0/16 dev vpn");
        policy.probes[0].target = [10, 10, 0, 1].into();
        let detail = "10.40.0.0/16 may be behind another peer of vpn than the probed hosts";
        assert_eq!(unprobed_sites::on_this_host(ME, &policy), [Alarm::new(Code::SiteUnprobed, tunnel(1), detail)]);
    })
    .await;
}

#[tokio::test]
async fn a_ping_of_the_near_end_of_the_tunnel_does_not_count() {
    in_namespaces_async(async {
        gateway();
        ip("link set lo up
            route add 10.10.0.0/16 dev ipsec1");
        let mut policy = policy();
        policy.probes[0].target = "169.254.100.2".parse().unwrap();

        Node::start(policy).is_down_although_answered("an address of this gateway itself").await;
    })
    .await;
}
