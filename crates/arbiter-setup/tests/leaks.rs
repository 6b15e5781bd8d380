//! The preflight check of a host's tunnels, on a real kernel.

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

use arbiter_config::{parse_policy, parse_tunnels};
use arbiter_core::health::Code;
use arbiter_core::ids::NodeId;
use arbiter_isolation::{execute, in_namespaces};
use arbiter_setup::tunnels::{End, Secret, Tunnel, preflight, render};
use std::path::Path;

const CLUSTER: &str = concat!(
    include_str!("../../../cluster.example.toml"),
    include_str!("../../../tests/reference/tunnel-1.toml"),
);

const GATEWAY: NodeId = NodeId(1);
const WITNESS: NodeId = NodeId(3);

const UNIT: &str = "/etc/systemd/system/ipsec1.service";

/// As the release 4d28d03 has rendered it.
const OLD_UNIT: &str = "\
# Made by `arbiterctl tunnels render`.
[Unit]
Description=Address in the tunnel tunnel-1
# At a shutdown, the tunnel stays until the node has moved the routes.
Before=arbiterd.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip address replace 169.254.100.2/32 dev lo
ExecStop=ip address delete 169.254.100.2/32 dev lo

[Install]
WantedBy=multi-user.target
";

/// A host without units, and with a default route.
const HOST: &str = "
mount -t tmpfs tmpfs /etc/systemd
mkdir /etc/systemd/system
ip link add uplink up type veth peer name vpc
ip link set vpc up
ip address add 172.16.1.157/24 dev uplink
ip route add default via 172.16.1.1
";

fn present_unit() -> String {
    let (tunnels, _) = parse_tunnels(Path::new("cluster.toml"), CLUSTER).unwrap();
    let secret = Secret::parse("a-key-for-tests-only").unwrap();

    let files = render(&Tunnel::from(&tunnels[0]), End::Gateway, &secret);
    files.into_iter().find(|file| UNIT.ends_with(&file.path)).unwrap().text
}

/// Not every kernel has xfrm interfaces, so this is the state in which the tunnel's own routes are missing.
fn start_without_interface(unit: &str) {
    let commands = unit.lines().filter_map(|line| line.strip_prefix("ExecStart="));
    for command in commands.filter(|command| !command.contains("ipsec1")) {
        execute("sh", &["-ec", command]);
    }
}

fn site_is_behind_the_uplink() -> bool {
    execute("sh", &["-c", "ip route get 10.10.3.10 2>&1 || true"]).contains("dev uplink")
}

fn leaks(node: NodeId) -> Vec<String> {
    let (policy, _) = parse_policy(Path::new("cluster.toml"), CLUSTER).unwrap();
    let alarms = preflight(node, &policy);

    assert!(alarms.iter().all(|alarm| alarm.code == Code::TunnelLeaks), "{alarms:?}");
    alarms.into_iter().map(|alarm| alarm.detail).collect()
}

mod namespaced {
    use super::*;

    #[test]
    fn old_files_are_named_until_the_kernel_refuses_the_packets() {
        in_namespaces(|| {
            execute("sh", &["-ec", HOST]);
            std::fs::write(UNIT, OLD_UNIT).unwrap();
            start_without_interface(OLD_UNIT);
            assert!(site_is_behind_the_uplink());
            assert_eq!(leaks(GATEWAY), ["ipsec1.service is too old to refuse packets for 10.10.0.0/16"]);
            assert!(leaks(WITNESS).is_empty());

            std::fs::write(UNIT, present_unit()).unwrap();
            assert!(leaks(GATEWAY).concat().contains("has not started"), "a new file alone protects nothing");

            start_without_interface(&present_unit());
            assert!(!site_is_behind_the_uplink());
            assert!(leaks(GATEWAY).is_empty());
        });
    }

    #[test]
    fn a_blackhole_route_of_the_user_counts_unless_the_default_route_wins() {
        in_namespaces(|| {
            execute("sh", &["-ec", HOST]);
            std::fs::write(UNIT, OLD_UNIT).unwrap();

            execute("ip", &["route", "add", "blackhole", "default", "metric", "9999"]);
            assert!(site_is_behind_the_uplink());
            assert_eq!(leaks(GATEWAY).len(), 1);

            execute("ip", &["route", "add", "blackhole", "10.0.0.0/8"]);
            assert!(!site_is_behind_the_uplink());
            assert!(leaks(GATEWAY).is_empty());
        });
    }

    #[test]
    fn a_unit_that_fails_without_the_socket_is_named() {
        in_namespaces(|| {
            execute("sh", &["-ec", HOST]);
            let (policy, _) = parse_policy(Path::new("cluster.toml"), CLUSTER).unwrap();
            let directory = Path::new("/etc/systemd/system/strongswan-starter.service.d");
            std::fs::create_dir(directory).unwrap();

            for (line, expected) in [
                ("ExecStartPost=/bin/chgrp arbiter /run/charon.vici", vec![Code::VpnWontStart]),
                ("ExecStartPost=-/bin/chgrp arbiter /run/charon.vici", vec![]),
                ("# ExecStartPost=/bin/chgrp arbiter /run/charon.vici", vec![]),
            ] {
                std::fs::write(directory.join("override.conf"), format!("[Service]\n{line}\n")).unwrap();
                let found: Vec<Code> = preflight(GATEWAY, &policy).iter().map(|alarm| alarm.code).collect();
                assert_eq!(found, expected, "{line}");
            }
        });
    }

    #[test]
    fn a_gateway_without_rendered_files_is_not_judged() {
        in_namespaces(|| {
            execute("sh", &["-ec", HOST]);
            assert!(leaks(GATEWAY).is_empty());

            std::fs::write(UNIT, "[Service]\nExecStart=/usr/local/bin/my-tunnel\n").unwrap();
            assert!(leaks(GATEWAY).is_empty());
        });
    }
}
