//! Policies for tests: the reference case, and random valid ones. The tests of `arbiter-config` use them, too.

use arbiter_core::ids::{GatewayId, InstanceId, NodeId, PathId, ProbeId, RouteId};
use arbiter_core::policy::{
    DriftAction, Gateway, NodePolicy, Path, Policy, Probe, ProbeKind, ProbeRole, Remediation, Resource,
    Route, Subject, Target, Timing,
};
use proptest::prelude::*;
use std::net::{IpAddr, Ipv6Addr};

pub use arbiter_reference::probe;

/// The policy of `cluster.example.toml`. The tests of `arbiter-config` compare them.
pub fn reference() -> Policy {
    let ids = [
        ("i-0f1e2d3c4b5a69788", "eni-23fbd87a", "rtb-468f5222"),
        ("i-08f7e6d5c4b3a2910", "eni-2d75e606", "rtb-4b8f522f"),
    ];
    let mut policy = arbiter_reference::without_probes();
    for (at, (instance, interface, table)) in ids.into_iter().enumerate() {
        policy.gateways[at].instance = instance.into();
        policy.gateways[at].interface = interface.into();
        policy.paths[at].target = Target::Interface(interface.into());
        policy.routes[at].set_table(table);
    }
    policy.probes = vec![
        probe("tunnel-1", Subject::Path("tunnel-1".into()), &[1], "169.254.100.1"),
        probe("tunnel-2", Subject::Path("tunnel-2".into()), &[2], "169.254.200.1"),
        probe("strongswan-1", Subject::Gateway("strongswan-1".into()), &[2, 3], "172.16.1.157"),
        probe("strongswan-2", Subject::Gateway("strongswan-2".into()), &[1, 3], "172.16.2.126"),
    ];
    policy
}

/// The numbers from which a random valid policy is made.
#[derive(Debug, Clone)]
pub struct Random {
    nodes: usize,
    gateways: usize,
    direct: bool,
    tables: usize,
    numbers: Vec<u32>,
}

impl Random {
    /// The next number below `bound`; the numbers repeat when they run out.
    fn next(&mut self, bound: u32) -> u32 {
        self.numbers.rotate_left(1);
        self.numbers.last().copied().unwrap_or_default() % bound.max(1)
    }

    fn flag(&mut self) -> bool {
        self.next(2) == 1
    }

    /// A number from `least` to `most`, both included.
    fn between(&mut self, least: u64, most: u64) -> u64 {
        least + u64::from(self.next(u32::try_from(most - least + 1).unwrap_or(u32::MAX)))
    }
}

/// Random policies without errors (they may have warnings).
pub fn valid() -> impl Strategy<Value = Policy> {
    (3usize..=9, any::<bool>(), 0usize..6, proptest::collection::vec(any::<u32>(), 40..80))
        .prop_flat_map(|(nodes, direct, tables, numbers)| {
            (1..=nodes).prop_map(move |gateways| Random {
                nodes,
                gateways,
                direct,
                tables,
                numbers: numbers.clone(),
            })
        })
        .prop_map(from_random)
}

fn from_random(mut random: Random) -> Policy {
    let random = &mut random;
    let ids: Vec<NodeId> = (1..).map(NodeId).take(random.nodes).collect();
    let mut policy = Policy { cluster: "any \"line\" of text".into(), ..Policy::default() };
    for id in &ids {
        let zone = format!("zone-{}", random.next(3));
        policy.nodes.push(NodePolicy { id: *id, name: format!("node-{id}"), zone });
    }
    for (id, node) in ids.iter().take(random.gateways).zip(policy.nodes.clone()) {
        let name = GatewayId(format!("gateway-{id}"));
        let interface = format!("eni-{:08x}", id.0);
        policy.gateways.push(Gateway {
            id: name.clone(),
            node: *id,
            zone: node.zone,
            instance: InstanceId(format!("i-{:017x}", id.0)),
            interface: interface.clone(),
            remediate: random.flag(),
            role: None,
        });
        let path = PathId(format!("tunnel-{id}"));
        let target = Target::Interface(interface);
        policy.paths.push(Path {
            id: path.clone(),
            gateway: Some(name.clone()),
            target,
            observers: vec![],
            follows: None,
            limits: Default::default(),
        });
        policy.probes.push(any_probe(random, format!("inner-{id}"), Subject::Path(path), vec![*id]));
        let others = ids.iter().copied().filter(|other| other != id).collect();
        policy.probes.push(any_probe(random, format!("outer-{id}"), Subject::Gateway(name), others));
    }
    if random.direct {
        let id = PathId::from("direct-connect");
        let targets = ["vgw-1", "igw-1", "tgw-1", "eni-1", "nat-1", "pcx-1", "vpce-1"];
        let target = Target::of_id(targets[random.next(7) as usize]);
        policy.paths.push(Path {
            id: id.clone(),
            gateway: None,
            target,
            observers: ids.clone(),
            follows: None,
            limits: Default::default(),
        });
        policy.probes.push(any_probe(random, "direct".into(), Subject::Path(id), ids));
    }
    for probe in 0..random.next(3) {
        let mut advisory =
            any_probe(random, format!("behind-{probe}"), Subject::Path("tunnel-1".into()), vec![NodeId(1)]);
        advisory.role = ProbeRole::Advisory;
        if random.flag() {
            advisory = Probe { kind: ProbeKind::Forwarding, source: None, interface: None, ..advisory };
        }
        policy.probes.push(advisory);
    }
    for table in 0..random.tables {
        policy.routes.push(any_route(random, table, &policy.paths));
    }
    (policy.timing, policy.remediation) = (any_timing(random), any_remediation(random));
    policy
}

fn any_route(random: &mut Random, table: usize, paths: &[Path]) -> Route {
    let mut paths: Vec<PathId> = paths.iter().map(|path| path.id.clone()).collect();
    let first = table % paths.len().max(1);
    paths.rotate_left(first);
    Route {
        id: RouteId(format!("route-{table}")),
        resource: Resource::in_vpc(
            format!("rtb-{:08x}", table / 2),
            if table.is_multiple_of(2) { "10.10.0.0/16" } else { "2001:db8::/32" },
        ),
        paths,
        drift: if random.flag() { DriftAction::Repair } else { DriftAction::Report },
        importance: random.next(u32::MAX),
        ..Route::default()
    }
}

fn any_probe(random: &mut Random, id: String, subject: Subject, observers: Vec<NodeId>) -> Probe {
    let interval_ms = random.between(20, 60_000);
    let fall = random.between(2, 100) as u32;
    let timeout_max_ms = random.between(1, 60_000);
    let v6 = random.flag();
    let address = |last: u32| match v6 {
        true => IpAddr::V6(Ipv6Addr::from_bits((0x2001_0db8 << 96) | u128::from(last + 1))),
        false => IpAddr::from([10, 10, (last >> 8) as u8, last as u8]),
    };
    let kind = match random.flag() {
        true => {
            ProbeKind::Icmp { size_bytes: random.between(0, 65_507) as u16, dont_fragment: random.flag() }
        }
        false => ProbeKind::Tcp { port: random.between(1, 65_535) as u16 },
    };
    let asks_charon = matches!(subject, Subject::Path(_)) && random.flag();
    let kind = match asks_charon {
        true => ProbeKind::Ipsec {
            child: format!("net-{}", random.next(9)),
            socket: format!("/run/{}.vici", random.next(9)),
        },
        false => kind,
    };
    Probe {
        other_targets: Vec::new(),
        id: ProbeId(id),
        subject,
        observers,
        target: address(random.next(60_000)),
        kind,
        role: ProbeRole::Required,
        interval_ms,
        fall,
        rise: random.between(1, 100) as u32,
        timeout_min_ms: random.between(1, timeout_max_ms),
        timeout_max_ms,
        source: (!asks_charon && random.flag()).then(|| address(1)),
        interface: (!asks_charon && random.flag()).then(|| "eth0".to_owned()),
    }
}

fn any_timing(random: &mut Random) -> Timing {
    let report_interval_ms = random.between(20, 60_000);
    let failback_after_ms = random.between(1, 86_400_000);
    Timing {
        report_interval_ms,
        report_stale_after_ms: random.between(2 * report_interval_ms, 600_000),
        unknown_grace_ms: random.between(1, 86_400_000),
        failback_after_ms,
        failback_max_ms: random.between(failback_after_ms, 86_400_000),
        flap_decay_ms: random.between(1, 604_800_000),
        freeze_window_ms: random.between(1, 86_400_000),
        freeze_moves: random.between(2, 1_000) as u32,
        freeze_for_ms: random.between(1, 86_400_000),
        reconcile_interval_ms: random.between(100, 3_600_000),
        drift_grace_ms: random.between(1, 86_400_000),
        drift_window_ms: random.between(1, 604_800_000),
        drift_repairs: random.between(1, 1_000) as u32,
        dispatch_window_ms: random.between(10, 10_000),
        call_timeout_ms: random.between(100, 30_000),
        stall_allowance_ms: random.between(1, 10_000),
        clock_rate_error_ppm: random.between(1, 100_000),
    }
}

fn any_remediation(random: &mut Random) -> Remediation {
    let mut duration = || random.between(1, 604_800_000);
    Remediation {
        remediate_after_ms: duration(),
        cooldown_ms: duration(),
        attempts_window_ms: duration(),
        boot_grace_ms: duration(),
        force_stop_after_ms: duration(),
        start_owed_for_ms: duration(),
        gone_after_ms: duration(),
        attempts: random.between(1, 100) as u32,
        enabled: random.flag(),
    }
}
