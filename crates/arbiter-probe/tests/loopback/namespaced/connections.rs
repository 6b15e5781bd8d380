//! Connection attempts in the real kernel.

use super::ways::{ROUTER, gateway, ip};
use arbiter_core::connections::Step::{self, Answered, Entered, Forwarded, Returned};
use arbiter_isolation::{execute, in_namespaces_async};
use arbiter_probe::connections::{HostTap, Tap};

/// Listens on two ports. A client in the VPC then tries the first one, and connects to the second. That shows when all is over.
const CONNECT: &str = r#"
import socket, subprocess, sys
host = sys.argv[1]
family = socket.AF_INET6 if ":" in host else socket.AF_INET
servers = [socket.create_server((host, port), family=family) for port in (443, 444)]
client = f"""
import socket
first = socket.socket({int(family)})
first.setblocking(False)
first.connect_ex(("{host}", 443))
socket.create_connection(("{host}", 444), 30)
"""
subprocess.run(["ip", "netns", "exec", "vpc", sys.executable, "-c", client], check=True)
"#;

fn prepared() -> HostTap {
    gateway();
    ip("-n vpc route add default via 172.16.1.157\n-n ipsec1 route add default via 169.254.100.2");
    HostTap::open().unwrap()
}

/// The steps of the attempt on the first port, each once.
async fn steps(tap: &mut HostTap, host: &str) -> Vec<Step> {
    execute("ip", &["netns", "exec", "ipsec1", "python3", "-c", CONNECT, host]);
    tap.readable().await.unwrap();

    let segments = tap.read().unwrap().segments;
    let first =
        segments.iter().find(|segment| segment.step == Entered && segment.pair.server.port() == 443).unwrap();
    let has = |step: &Step| {
        let mut own =
            segments.iter().filter(|segment| segment.sequence == first.sequence && segment.step == *step);
        own.any(|segment| *step == Forwarded || segment.pair == first.pair)
    };
    [Entered, Forwarded, Returned, Answered].into_iter().filter(has).collect()
}

#[tokio::test]
async fn each_fault_shows_at_its_step_also_with_nat() {
    in_namespaces_async(async {
        let mut tap = prepared();
        for (hook, rule, expected) in [
            ("filter hook forward", "accept", &[Entered, Forwarded, Returned, Answered][..]),
            ("filter hook forward", "tcp dport 443 drop", &[Entered]),
            ("filter hook forward", "tcp dport 443 reject with tcp reset", &[Entered]),
            ("filter hook forward", "tcp sport 443 drop", &[Entered, Forwarded, Returned]),
            ("nat hook postrouting", "oifname ipsec1 masquerade random", &[Entered, Forwarded, Answered]),
        ] {
            let table = format!("table ip f {{ chain c {{ type {hook} priority 0; {rule}; }}; }}");
            execute("nft", &["flush ruleset;", &table]);
            assert_eq!(steps(&mut tap, ROUTER).await, expected, "{rule}");
        }
    })
    .await;
}

#[tokio::test]
async fn attempts_over_ipv6_are_seen() {
    in_namespaces_async(async {
        let mut tap = prepared();
        std::fs::write("/proc/sys/net/ipv6/conf/all/forwarding", "1").unwrap();
        for (name, network) in [("vpc", "2001:db8:1"), ("ipsec1", "2001:db8:2")] {
            ip(&format!(
                "address add {network}::1/64 dev {name} nodad
                 -n {name} address add {network}::2/64 dev eth0 nodad
                 -n {name} route add default via {network}::1"
            ));
        }
        assert_eq!(steps(&mut tap, "2001:db8:2::2").await, [Entered, Forwarded, Returned, Answered]);
    })
    .await;
}

#[tokio::test]
async fn a_full_buffer_is_noticed_and_connections_to_the_host_itself_are_left_out() {
    in_namespaces_async(async {
        let mut tap = prepared();
        let knock = || std::net::TcpStream::connect("172.16.1.157:1").unwrap_err();
        for _ in 0..5_000 {
            knock();
        }
        assert_eq!(tap.read().unwrap().segments, []);

        for has_overflowed in [true, false] {
            knock();
            assert_eq!(tap.read().unwrap().has_overflowed, has_overflowed);
        }
    })
    .await;
}
