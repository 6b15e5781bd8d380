//! Forwarded probes in the real kernel, with the script that the package installs.

use super::ways::{ROUTER, gateway, ip, policy};
use arbiter_core::forwarded::{Due, Packet, Packets, ProbeKey, Sighting, Stage};
use arbiter_isolation::{execute, in_namespaces_async};
use arbiter_probe::forwarded::{HostWire, Tally, Wire};
use arbiter_reference::tunnel;
use std::time::Duration;

const SCRIPT: &str = include_str!("../../../../../deploy/package/inject.sh");

/// Only the second one meets faults.
fn keys() -> [ProbeKey; 2] {
    [3, 4].map(|subnet| ProbeKey {
        path: tunnel(1),
        source: [172, 16, subnet, 3].into(),
        target: ROUTER.parse().unwrap(),
    })
}

fn prepared() -> HostWire {
    gateway();
    ip("link set ipsec1 mtu 1400\n-n ipsec1 route add 172.16.0.0/16 via 169.254.100.2");
    std::fs::write("/proc/sys/net/ipv4/conf/all/rp_filter", "1").unwrap();
    execute("sh", &["-c", SCRIPT]);
    HostWire::new(Tally::default())
}

fn send(wire: &mut HostWire, number: usize) -> Result<(), String> {
    wire.send(&policy(), Due { number, packets: Packets::ALL }, &keys()[number])
}

/// The last stage of each packet of the second probe. The first one follows it, and so shows when all is over.
async fn last_stages(wire: &mut HostWire) -> [Stage; 3] {
    for number in [1, 0] {
        send(wire, number).unwrap();
    }

    let last = Sighting { number: 0, packet: Packet::Syn, stage: Stage::Delivered };
    let mut seen = Vec::new();
    let waiting = async {
        while !seen.contains(&last) {
            tokio::time::sleep(Duration::from_millis(5)).await;
            seen.extend(wire.sightings(&keys()));
        }
    };
    assert!(tokio::time::timeout(Duration::from_secs(30), waiting).await.is_ok(), "{seen:?}");

    Packet::ALL.map(|packet| {
        let stages = [Stage::Injected, Stage::Forwarded, Stage::Returned, Stage::Delivered].into_iter();
        stages.take_while(|&stage| seen.contains(&Sighting { number: 1, packet, stage })).last().unwrap()
    })
}

#[tokio::test]
async fn each_fault_shows_at_its_stage() {
    use Stage::{Delivered, Forwarded, Injected, Returned};
    in_namespaces_async(async {
        let mut wire = prepared();
        for (rule, expected) in [
            ("accept", [Delivered; 3]),
            ("ip saddr 172.16.4.0/24 iifname vpc drop", [Injected; 3]),
            ("ip saddr 172.16.4.0/24 ct state new drop", [Injected; 3]),
            ("ip daddr 172.16.4.0/24 drop", [Returned; 3]),
            ("ip saddr 172.16.4.0/24 meta length 1400 drop", [Injected, Delivered, Delivered]),
            (
                "ip saddr 172.16.4.0/24 meta l4proto tcp reject with tcp reset",
                [Delivered, Delivered, Injected],
            ),
            ("ct state established accept; iifname vpc oifname ipsec1 accept; drop", [Delivered; 3]),
        ] {
            let table =
                format!("table ip f {{ chain c {{ type filter hook forward priority 0; {rule}; }}; }}");
            execute("nft", &["flush ruleset;", &table]);
            assert_eq!(last_stages(&mut wire).await, expected, "{rule}");
        }

        ip("-n ipsec1 route add blackhole 172.16.4.0/24");
        assert_eq!(last_stages(&mut wire).await, [Forwarded; 3]);

        execute(
            "nft",
            &[
                "table ip n { chain c { type nat hook postrouting priority 100; oifname ipsec1 masquerade random; }; }",
            ],
        );
        assert_eq!(last_stages(&mut wire).await, [Delivered; 3]);
    }).await;
}

#[tokio::test]
async fn a_missing_interface_is_named_and_a_new_one_is_found() {
    in_namespaces_async(async {
        let mut wire = prepared();
        assert_eq!(last_stages(&mut wire).await, [Stage::Delivered; 3]);

        ip("link delete arbiter-inject");
        assert!(send(&mut wire, 0).is_err());
        assert_eq!(send(&mut wire, 0), Err("it has no interface `arbiter-inject`".to_owned()));

        execute("sh", &["-c", SCRIPT]);
        assert_eq!(last_stages(&mut wire).await, [Stage::Delivered; 3]);
    })
    .await;
}
