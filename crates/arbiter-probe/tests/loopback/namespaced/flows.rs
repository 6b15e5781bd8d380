//! Pings through a router that keeps the state of each flow.

use super::permission::without_raw_sockets;
use super::ways::{ip, neighbour};
use crate::support::{echo, prober, until_state};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_isolation::{execute, in_namespaces};

/// The far host has no route back, so it answers only what is masqueraded. The other chain keeps the kernel's tracking of connections on.
const ROUTER: &str = "table ip nat {
    chain out { type nat hook postrouting priority srcnat; }
    chain other { type nat hook postrouting priority srcnat; ip daddr 192.0.2.1 masquerade; }
}";

fn on_router(rules: &str) {
    execute("ip", &["netns", "exec", "nat", "nft", rules]);
}

async fn follows_the_rules_of_the_router() {
    let prober = prober();
    prober.set_probes(vec![echo("ping", "10.10.3.10")]);
    until_state(&prober, "ping", Verdict::Down).await;

    // The router goes on to treat each known flow as before.
    on_router("add rule ip nat out masquerade");
    until_state(&prober, "ping", Verdict::Up).await;
    on_router("flush chain ip nat out");
    until_state(&prober, "ping", Verdict::Down).await;
}

#[test]
fn a_ping_sees_what_a_new_connection_would_see() {
    in_namespaces(|| {
        neighbour("nat", "172.16.1.157", "172.16.1.1");
        ip("netns add far
            -n nat link add far up type veth peer name eth0 netns far
            -n nat address add 10.10.3.1/24 dev far
            -n far address add 10.10.3.10/24 dev eth0
            -n far link set eth0 up
            netns exec nat sysctl -qw net.ipv4.ip_forward=1
            route add default via 172.16.1.1");
        on_router(ROUTER);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(follows_the_rules_of_the_router());

        // On such a socket, the kernel chooses the number of the flow.
        std::fs::write("/proc/sys/net/ipv4/ping_group_range", "0 0").unwrap();
        without_raw_sockets(follows_the_rules_of_the_router);
    });
}
