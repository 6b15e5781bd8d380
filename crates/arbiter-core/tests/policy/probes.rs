//! Probes: their observers and targets, and whether every verdict is possible.

use crate::policies::{probe, reference};
use crate::{after, problems};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Path, Policy, Probe, ProbeKind, ProbeRole, Resource, Subject, Target};

/// The reference case with a third path, over Direct Connect.
fn with_direct(observers: &[u64], senders: &[u64], target: Target) -> Policy {
    let mut policy = reference();
    policy.paths.push(Path {
        id: "direct".into(),
        gateway: None,
        target,
        observers: observers.iter().copied().map(NodeId).collect(),
        follows: None,
        limits: Default::default(),
    });
    policy.routes[0].paths.push("direct".into());
    policy.probes.push(probe("direct", Subject::Path("direct".into()), senders, "10.10.1.100"));
    policy
}

/// A change of the first probe.
type Change = fn(&mut Probe);

#[test]
fn a_path_without_a_gateway_needs_enough_observers() {
    let target = Target::Gateway("vgw-0a1b2c3d".into());
    assert_eq!(problems(&with_direct(&[1, 2, 3], &[1, 2, 3], target.clone())), Vec::<String>::new());
    assert_eq!(
        problems(&with_direct(&[], &[], target.clone())),
        [
            "error: paths[2].observers: path `direct` has neither a gateway nor observers \
          (add its gateway, or observers: nodes whose majority decides whether it is `Up`)",
            "error: probes[4].observers: no node sends probe `direct` (add its observers)"
        ]
    );
    assert_eq!(
        problems(&with_direct(&[1, 2], &[1, 3], target.clone())),
        [
            "warning: probes[4].observers[1]: the result of probe `direct` on node `witness` is ignored \
          (leave this observer out: only probes from the path's gateway or its observers count)",
            "error: paths[2]: only 1 of 2 observers of path `direct` send a required probe over it: with fewer \
          than 2 it is never `Up` (add a required probe over it from all its observers)"
        ]
    );
    assert_eq!(
        problems(&with_direct(&[1, 2, 3, 3, 9], &[1, 2, 3], target)),
        [
            "error: paths[2].observers[4]: unknown node 9 (known: 1 (`strongswan-1`), 2 (`strongswan-2`), 3 (`witness`))",
            "error: paths[2].observers[3]: node `witness` is listed twice (leave the second out)"
        ]
    );
    for (target, message) in [
        (
            Target::Gateway("tgw-1".into()),
            "`tgw-1` is not the id of a virtual private or internet gateway (for example `vgw-0a1b2c3d` or `igw-0a1b2c3d`)",
        ),
        (
            Target::TransitGateway("vgw-1".into()),
            "`vgw-1` is not the id of a transit gateway (for example `tgw-0a1b2c3d`)",
        ),
        (
            Target::Interface("eni-".into()),
            "`eni-` is not the id of a network interface (for example `eni-0a1b2c3d`)",
        ),
        (
            Target::Other("lgw-1".into()),
            "`lgw-1` is not the id of a route target (for example `eni-0a1b2c3d` or `vgw-0a1b2c3d` or `igw-0a1b2c3d` or \
             `tgw-0a1b2c3d` or `nat-0a1b2c3d` or `pcx-0a1b2c3d` or `vpce-0a1b2c3d`)",
        ),
    ] {
        let found = problems(&with_direct(&[1, 2, 3], &[1, 2, 3], target));
        assert_eq!(found, [format!("error: paths[2].target: {message}")]);
    }
}

#[test]
fn a_path_without_a_gateway_can_have_every_target_that_replace_route_takes() {
    for id in ["eni-1", "vgw-1", "igw-1", "tgw-1", "nat-1", "pcx-1", "vpce-1"] {
        let policy = with_direct(&[1, 2, 3], &[1, 2, 3], Target::of_id(id));
        assert_eq!(problems(&policy), Vec::<String>::new(), "{id}");
    }
}

#[test]
fn a_new_policy_sends_no_prefix_list_to_an_endpoint() {
    let errors = |target: &str| {
        let mut policy = with_direct(&[1, 2, 3], &[1, 2, 3], Target::of_id(target));
        for route in policy.routes.iter_mut() {
            let table = route.table().to_owned();
            route.resource = Resource::VpcRoute { table, destination: "pl-0a1b2c3d".to_owned() };
        }
        assert_eq!(policy.errors(), [], "a node with such a policy still starts");
        policy.problems_if_new().into_iter().map(|problem| problem.message).collect::<Vec<_>>()
    };
    assert_eq!(errors("nat-1"), Vec::<String>::new());
    assert!(errors("vpce-1").iter().any(|it| it.contains("prefix list at the endpoint `vpce-1`")));
}

#[test]
fn probes_name_a_known_subject_and_known_observers() {
    let mut policy = reference();
    policy.probes[0].subject = Subject::Path("tunnel1".into());
    policy.probes[2].subject = Subject::Gateway("strongswan1".into());
    assert_eq!(
        problems(&policy)[..2],
        [
            "error: probes[0].subject: unknown path `tunnel1` (write `tunnel-1`)",
            "error: probes[2].subject: unknown gateway `strongswan1` (write `strongswan-1`)"
        ]
    );
    after(
        |p| p.probes[2].observers = vec![NodeId(2), NodeId(3), NodeId(3), NodeId(7)],
        &[
            "error: probes[2].observers[3]: unknown node 7 (known: 1 (`strongswan-1`), 2 (`strongswan-2`), 3 (`witness`))",
            "error: probes[2].observers[2]: node `witness` is listed twice (leave the second out)",
        ],
    );
    after(
        |p| p.probes[0].observers.push(NodeId(3)),
        &["warning: probes[0].observers[1]: the result of probe `tunnel-1` on node `witness` is ignored \
           (leave this observer out: only probes from the path's gateway or its observers count)"],
    );
    after(
        |p| p.probes[2].observers.push(NodeId(1)),
        &["warning: probes[2].observers[2]: the result of probe `strongswan-1` on node `strongswan-1` is \
           ignored (leave this observer out: only probes from other nodes count for a gateway)"],
    );
}

#[test]
fn a_path_whose_own_node_sends_no_required_probe_is_refused() {
    let expected =
        ["error: paths[0]: node `strongswan-1` sends no required probe over its path `tunnel-1`: the path \
                     is never `Up` (add a required probe from `strongswan-1` to the far end of the tunnel)"];
    after(|p| drop(p.probes.remove(0)), &expected);
    after(|p| p.probes[0].role = ProbeRole::Advisory, &expected);
    let mut policy = reference();
    policy.probes[0].observers = vec![NodeId(3)];
    assert!(problems(&policy).contains(&expected[0].to_owned()));
}

#[test]
fn a_gateway_that_too_few_others_watch_is_refused() {
    let expected = [
        "error: gateways[0]: only 1 of 2 other nodes send a required probe to gateway `strongswan-1`: with \
                     fewer than 2 it is never `Down` (add a required probe to it from all other nodes)",
    ];
    after(|p| p.probes[2].observers = vec![NodeId(3)], &expected);
    let mut policy = reference();
    policy.probes[2].observers = vec![NodeId(1), NodeId(3)];
    assert!(problems(&policy).contains(&expected[0].to_owned()), "its own node doesn't count");
    after(
        |p| p.probes[2].role = ProbeRole::Advisory,
        &[
            "error: gateways[0]: only 0 of 2 other nodes send a required probe to gateway `strongswan-1`: with \
           fewer than 2 it is never `Down` (add a required probe to it from all other nodes)",
        ],
    );
}

#[test]
fn probes_go_to_one_host_in_packets_that_exist() {
    let cases: [(Change, &str); 8] = [
        (
            |p| p.target = "0.0.0.0".parse().unwrap(),
            "target: `0.0.0.0` is not the address of one host (write the address of a host, for example `169.254.100.1`)",
        ),
        (
            |p| p.target = "ff02::1".parse().unwrap(),
            "target: `ff02::1` is not the address of one host (write the address of a host, for example `169.254.100.1`)",
        ),
        (
            |p| p.target = "255.255.255.255".parse().unwrap(),
            "target: `255.255.255.255` is not the address of one host (write the address of a host, for example `169.254.100.1`)",
        ),
        (
            |p| p.source = Some("::".parse().unwrap()),
            "source: `::` can't be a source address (write one of the host's own addresses, or leave it out)",
        ),
        (
            |p| p.source = Some("fd00::1".parse().unwrap()),
            "source: `fd00::1` can't send to `169.254.100.1` (source and target must both be IPv4 or both be IPv6)",
        ),
        (
            |p| p.interface = Some("a-much-too-long-name".into()),
            "interface: `a-much-too-long-` is not the name of a network interface (write at most 15 characters, for example `eth0`, or leave it out)",
        ),
        (
            |p| p.kind = ProbeKind::Icmp { size_bytes: 65_508, dont_fragment: true },
            "kind.size_bytes: 65508 bytes do not fit into a packet (at most 65507)",
        ),
        (|p| p.kind = ProbeKind::Tcp { port: 0 }, "kind.port: 0 is not a valid port (from 1 to 65535)"),
    ];
    for (change, expected) in cases {
        after(|policy| change(&mut policy.probes[0]), &[&format!("error: probes[0].{expected}")]);
    }
}

/// A probe that asks strongSwan, beside the ping through the same tunnel.
fn with_ipsec(change: impl FnOnce(&mut Probe)) -> Policy {
    let mut policy = reference();
    let mut asking = probe("ipsec-1", Subject::Path("tunnel-1".into()), &[1], "52.50.130.77");
    asking.kind = ProbeKind::Ipsec { child: "tunnel".into(), socket: "/run/charon.vici".into() };
    asking.role = ProbeRole::Advisory;
    change(&mut asking);
    policy.probes.push(asking);
    policy
}

#[test]
fn a_probe_that_asks_strongswan_is_of_a_path_and_sends_no_packet() {
    assert_eq!(problems(&with_ipsec(|_| {})), Vec::<String>::new());
    assert_eq!(problems(&with_ipsec(|probe| probe.role = ProbeRole::Required)), Vec::<String>::new());
    let kind = |child: &str, socket: &str| ProbeKind::Ipsec { child: child.into(), socket: socket.into() };
    let longest = format!("/{}", "s".repeat(106));
    assert_eq!(problems(&with_ipsec(|probe| probe.kind = kind("tunnel", &longest))), Vec::<String>::new());
    type Case<'a> = (&'a dyn Fn(&mut Probe), &'a str);
    let cases: [Case<'_>; 7] = [
        (
            &|p| p.subject = Subject::Gateway("strongswan-2".into()),
            "subject: probe `ipsec-1` can't check a gateway: a probe of kind `ipsec` checks a path \
             (write the tunnel's `path` instead of `gateway`)",
        ),
        (
            &|p| p.kind = kind("", "/run/charon.vici"),
            "kind.child: the `child` of probe `ipsec-1` is not a valid name of a child SA \
             (write the name from `swanctl.conf`, at most 255 bytes)",
        ),
        (
            &|p| p.kind = kind("tun\nnel", "/run/charon.vici"),
            "kind.child: the `child` of probe `ipsec-1` is not a valid name of a child SA \
             (write the name from `swanctl.conf`, at most 255 bytes)",
        ),
        (
            &|p| p.kind = kind("tunnel", "charon.vici"),
            "kind.socket: the path of the socket is not absolute (write the whole path, for example `/run/charon.vici`)",
        ),
        (
            &|p| p.kind = kind("tunnel", &format!("{longest}s")),
            "kind.socket: 108 bytes are too long for the path of a socket (at most 107)",
        ),
        (
            &|p| p.source = Some("172.16.1.157".parse().unwrap()),
            "source: probe `ipsec-1` has no `source`: it sends no packets (leave it out)",
        ),
        (
            &|p| p.interface = Some("eth0".into()),
            "interface: probe `ipsec-1` has no `interface`: it sends no packets (leave it out)",
        ),
    ];
    for (change, expected) in cases {
        assert_eq!(problems(&with_ipsec(|p| change(p))), [format!("error: probes[4].{expected}")]);
    }
}

#[test]
fn a_path_without_a_required_probe_that_sends_packets_causes_a_warning() {
    let mut policy = with_ipsec(|probe| probe.role = ProbeRole::Required);
    let warning = "warning: paths[0]: no required probe sends packets over path `tunnel-1`: it can be `Up` \
                   while no traffic passes (add a required `icmp` probe to the far end of the tunnel)";
    policy.probes[0].role = ProbeRole::Advisory;
    assert_eq!(problems(&policy), [warning]);
    policy.probes.remove(0);
    assert_eq!(problems(&policy), [warning]);
    policy.probes.push(forwarding(Subject::Path("tunnel-1".into())));
    assert_eq!(problems(&policy), [warning]);
}

/// A probe that checks the forwarding of the first gateway's kernel.
fn forwarding(subject: Subject) -> Probe {
    let mut looking = probe("forwarding-1", subject, &[1], "169.254.100.1");
    looking.kind = ProbeKind::Forwarding;
    looking
}

#[test]
fn a_probe_that_looks_whether_the_kernel_forwards_is_of_a_path_with_a_gateway_and_sends_no_packet() {
    let with = |probe: Probe| {
        let mut policy = reference();
        policy.probes.push(probe);
        policy
    };
    let tunnel = || Subject::Path("tunnel-1".into());
    assert_eq!(problems(&with(forwarding(tunnel()))), Vec::<String>::new());
    let no_gateway = "error: probes[4].subject: probe `forwarding-1` can't check this: kind `forwarding` checks a path \
                      with a gateway (write the `path` of a gateway's tunnel)";
    let found = problems(&with(Probe {
        observers: vec![NodeId(1), NodeId(3)],
        ..forwarding(Subject::Gateway("strongswan-2".into()))
    }));
    assert_eq!(found, [no_gateway]);
    let mut direct = reference();
    direct.paths[0].gateway = None;
    direct.paths[0].target = Target::Gateway("vgw-0a1b2c3d".into());
    direct.paths[0].observers = vec![NodeId(1)];
    direct.probes.push(forwarding(tunnel()));
    assert!(problems(&direct).iter().any(|it| it == no_gateway), "{:?}", problems(&direct));
    let sends = |field: &str| {
        format!(
            "error: probes[4].{field}: probe `forwarding-1` has no `{field}`: it sends no packets (leave it out)"
        )
    };
    let source = Probe { source: Some("172.16.1.157".parse().unwrap()), ..forwarding(tunnel()) };
    assert_eq!(problems(&with(source)), [sends("source")]);
    let interface = Probe { interface: Some("eth0".into()), ..forwarding(tunnel()) };
    assert_eq!(problems(&with(interface)), [sends("interface")]);
}

/// Probes of older policies are read as before, and the new kinds are stored by name.
#[test]
fn kinds_are_stored_by_name() {
    let stored = r#"{"tcp":{"port":22}}"#;
    assert_eq!(serde_json::from_str::<ProbeKind>(stored).unwrap(), ProbeKind::Tcp { port: 22 });
    let kind = ProbeKind::Ipsec { child: "tunnel".into(), socket: "/run/charon.vici".into() };
    let text = serde_json::to_string(&kind).unwrap();
    assert_eq!(text, r#"{"ipsec":{"child":"tunnel","socket":"/run/charon.vici"}}"#);
    assert_eq!(serde_json::from_str::<ProbeKind>(&text).unwrap(), kind);
    assert_eq!(serde_json::to_string(&ProbeKind::Forwarding).unwrap(), r#""forwarding""#);
    assert_eq!(serde_json::from_str::<ProbeKind>(r#""forwarding""#).unwrap(), ProbeKind::Forwarding);
    assert_eq!(serde_json::to_string(&ProbeKind::Bfd).unwrap(), r#""bfd""#);
}
