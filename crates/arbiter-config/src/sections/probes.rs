//! `[[probe]]`: what is checked, by which nodes and how.

use super::nodes::Names;
use crate::context::Context;
use crate::keys::{Holds::*, Key, keys};
use crate::profile::Profile;
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::choice;
use arbiter_core::ids::{NodeId, ProbeId};
use arbiter_core::policy::{Choice, PING_BYTES_MAX, Policy, Probe, ProbeKind, ProbeRole, Subject};
use arbiter_core::probe::BURST_FACTOR;
use std::net::{IpAddr, Ipv4Addr};

keys! {
    /// A repeated check of one target. Each gateway's own node must send a required probe through its tunnel, or the path is never `Up`.
    /// A majority of the other nodes must send a required probe to the gateway itself, or the gateway is never `Down`.
    "[[probe]]" and Probe::NUMBERS;
    /// The probe's name.
    NAME = Key::new("name", Text, "tunnel-1").required().at("id");
    /// The path that the probe checks.
    PATH = Key::new("path", NameOf("path"), "tunnel-1").or("this, `gateway` or `route`").at("subject");
    /// The gateway that the probe checks, as other nodes reach it. Or a witness that may be restarted.
    GATEWAY = Key::new("gateway", NameOf("gateway"), "strongswan-1").or("this, `path` or `route`").at("subject");
    /// The route whose whole way the probe checks, to a host at the site and back. It decides [trials](selection.md#trials).
    ROUTE = Key::new("route", NameOf("route"), "private-1").or("this, `path` or `gateway`").at("subject");
    /// The nodes that send the probe. For a required probe, only the results of the default observers count.
    OBSERVERS = Key::new("observers", NamesOf("node"), "[\"strongswan-2\", \"witness\"]")
        .or("for a path: the node of its gateway, or the path's `observers`; for a gateway: all other nodes; for a route: all witnesses");
    /// The address to check: the far end of the tunnel, the gateway, or a host behind the far router. For `ipsec`: the peer's address, as
    /// `swanctl --list-sas` shows it. For `forwarding`: any address of the IP version to check.
    TARGET = Key::new("target", Form("an IP address"), "169.254.100.1").required();
    /// Instead of `target`, for `icmp` and `tcp`: up to 8 addresses, of which any is enough. Use it for hosts that belong to others.
    TARGETS = Key::new("targets", Texts, "[\"192.0.2.1\", \"198.51.100.1\"]").at("target");
    /// The source address. Set it if the host would use a wrong one.
    SOURCE = Key::new("source", Form("an IP address"), "169.254.100.2").or("selected by the kernel");
    /// The network interface. Set it if the target can also be reached over another path.
    INTERFACE = Key::new("interface", Text, "eth0").or("selected by the kernel");
    /// How the probe checks its target.
    KIND = Key::word::<Kind>("kind");
    /// The TCP port.
    PORT = Key::integer("port", 22).or("required with `\"tcp\"`").within(1, 65_535).at("kind.port");
    // The default of `ping`. With the headers of IP and ICMP, a packet has 84 bytes.
    /// The payload of a ping in bytes. A large payload with `dont_fragment` detects an MTU black hole.
    SIZE = Key::integer("size", 56).or_this().within(0, PING_BYTES_MAX as u64).at("kind.size_bytes");
    /// Whether to set IPv4's don't-fragment bit in pings.
    DONT_FRAGMENT = Key::flag("dont_fragment", false).at("kind.dont_fragment");
    /// The name of the child SA in `swanctl.conf`.
    CHILD = Key::new("child", Text, "tunnel").or("required with `\"ipsec\"`").at("kind.child");
    /// The path of strongSwan's vici socket. `arbiterd` must be allowed to write to it. The default also stands for
    /// `/run/strongswan/charon.vici`.
    VICI = Key::new("vici", Text, "/run/charon.vici").or_this().at("kind.socket");
    /// The AS number of the router.
    PEER_ASN = Key::integer("peer_asn", 65_001).or("that of `[bgp]`").within(1, u32::MAX as u64).at("kind.peer_asn");
    /// Whether the probe decides, or only delays the return to the home path.
    ROLE = Key::word::<ProbeRole>("role");
}

/// Each TCP probe costs its target a handshake, and each firewall on the way a session and often a line in its log. After a loss there are
/// five times as many.
const TCP_INTERVAL_MS: u64 = 1_000;

/// The defaults of a kind, where they differ from those of a ping. `arbiter_bfd` has the reasons for its own.
const fn defaults_of(kind: &ProbeKind, profile: Profile) -> &'static [(&'static str, u64)] {
    match (kind, profile) {
        (ProbeKind::Bfd, Profile::Normal) => &[("interval_ms", 50), ("fall", 5)],
        (ProbeKind::Bfd, Profile::Fast) => &[("interval_ms", 50), ("fall", 4)],
        (ProbeKind::Tcp { .. }, _) => &[("interval_ms", TCP_INTERVAL_MS), ("fall", 2)],
        _ => &[],
    }
}

pub(super) fn read(root: &mut Table<'_, '_>, names: &Names, policy: &Policy, profile: Profile) -> Vec<Probe> {
    let (section, mut probes) = (section(), Vec::new());
    for (i, raw) in root.tables("probe").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("probes[{i}]"));
        let probe = probe(&mut table, names, policy, profile);
        warn_of_flood(root.context, &probe, i);
        probes.push(probe);
    }
    probes
}

fn probe(table: &mut Table<'_, '_>, names: &Names, policy: &Policy, profile: Profile) -> Probe {
    let id = table.name(NAME);
    let subject = subject(table);
    let observers = observers(table, names, policy, subject.as_ref());
    let mut targets = targets(table).into_iter();
    let target = targets.next();
    let kind = kind(table);
    let source = table.parsed(SOURCE);
    if target.is_none() {
        // Without a target, the source can't be checked.
        table.suppress(TARGET);
        table.suppress(SOURCE);
    }
    let mut probe = Probe {
        id,
        subject: subject.unwrap_or(Subject::Path("".into())),
        observers,
        target: target.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        other_targets: targets.collect(),
        kind,
        role: table.choice(ROLE),
        interval_ms: 0,
        fall: 0,
        rise: 0,
        timeout_min_ms: 0,
        timeout_max_ms: 0,
        source,
        interface: table.text(INTERFACE).map(str::to_owned),
    };
    table.numbers(Probe::NUMBERS, profile, &mut probe);
    for number in Probe::NUMBERS {
        let own = defaults_of(&probe.kind, profile).iter().find(|(field, _)| *field == number.field);
        if let Some((_, default)) = own
            && !table.has(Key::of(number))
        {
            (number.set)(&mut probe, *default);
        }
    }
    probe
}

/// `policy show` writes out the interval of a ping, and it stays there when somebody changes the kind.
fn warn_of_flood(context: &mut Context, probe: &Probe, i: usize) {
    let ProbeKind::Tcp { port } = probe.kind else { return };
    if !(1..TCP_INTERVAL_MS).contains(&probe.interval_ms)
        || probe.targets().all(|target| target.is_loopback())
    {
        return;
    }

    let rate = 1_000_u64.div_ceil(probe.interval_ms);
    context.warning_at(
        &format!("probes[{i}].interval_ms"),
        format!(
            "this makes {rate} TCP handshakes a second with port {port}, and {} after a loss",
            rate * BURST_FACTOR
        ),
        "leave out `interval`, and let a ping detect failures fast".to_owned(),
    );
}

fn targets(table: &mut Table<'_, '_>) -> Vec<IpAddr> {
    if !table.has(TARGETS) {
        return table.parsed(TARGET).into_iter().collect();
    }
    if table.has(TARGET) {
        table.error(
            TARGET.field,
            "a probe has `target` or `targets`, not both",
            "put all addresses into `targets`",
        );
    }
    addresses(table, TARGETS)
}

/// A list of at least one address.
pub(super) fn addresses(table: &mut Table<'_, '_>, key: Key) -> Vec<IpAddr> {
    let (mut addresses, help) = (Vec::new(), format!("for example `{} = {}`", key.name, key.example()));
    let Some(texts) = table.texts(key) else { return addresses };
    if texts.is_empty() {
        table.error(key.field, "the list is empty", &help);
    }
    for (i, text) in texts.into_iter().enumerate() {
        match text.parse() {
            Ok(address) => addresses.push(address),
            Err(_) => {
                table.error(&format!("{}[{i}]", key.field), format!("`{text}` is not an IP address"), &help)
            }
        }
    }
    addresses
}

/// What the probe checks: a path, a gateway or a route.
fn subject(table: &mut Table<'_, '_>) -> Option<Subject> {
    type Make = fn(&str) -> Subject;
    let all: [(Key, Make); 3] = [
        (PATH, |id| Subject::Path(id.into())),
        (GATEWAY, |id| Subject::Gateway(id.into())),
        (ROUTE, |id| Subject::Route(id.into())),
    ];
    let given: Vec<_> = all.into_iter().filter(|(key, _)| table.has(*key)).collect();
    match given[..] {
        [] => table.error(
            PATH.field,
            "this probe has no `path`, `gateway` or `route`",
            "add `path = \"tunnel-1\"`, `gateway = \"strongswan-1\"` or `route = \"private-1\"`",
        ),
        [_] => {}
        [(one, _), (other, _), ..] => {
            table.value(other);
            table.error(
                PATH.field,
                format!("a probe has `{}` or `{}`, not both", one.name, other.name),
                "write two probes",
            );
        }
    }
    // The key that is read last gets the problems that the validation finds in the subject.
    let subject = given.first().and_then(|(key, make)| table.text(*key).map(make));
    if subject.is_none() {
        table.suppress(PATH);
    }
    subject
}

/// The observers in the file, or else the nodes whose results count.
fn observers(
    table: &mut Table<'_, '_>,
    names: &Names,
    policy: &Policy,
    subject: Option<&Subject>,
) -> Vec<NodeId> {
    if let Some(given) = table.texts(OBSERVERS) {
        return names.resolve_all(table, OBSERVERS.field, &given);
    }
    let others = |own: NodeId| policy.nodes.iter().map(|node| node.id).filter(|id| *id != own).collect();
    let default: Option<Vec<NodeId>> = match subject {
        Some(Subject::Gateway(id)) => policy.machine(id).map(|gateway| others(gateway.node)),
        Some(Subject::Path(id)) => policy.path(id).and_then(|path| match &path.gateway {
            Some(id) => policy.gateway(id).map(|gateway| vec![gateway.node]),
            None => Some(path.observers.clone()),
        }),
        Some(Subject::Route(_)) => {
            let witnesses: Vec<_> =
                policy.nodes.iter().map(|node| node.id).filter(|id| policy.is_witness(*id)).collect();
            if witnesses.is_empty() {
                table.error(
                    OBSERVERS.field,
                    "a probe of a route needs a node without a gateway",
                    "add a witness, or remove the probe",
                );
            }
            Some(witnesses)
        }
        None => None,
    };
    // These are not in the file. If something is wrong with them, it is reported where it comes from.
    table.suppress(OBSERVERS);
    default.unwrap_or_default()
}

choice! {
    #[derive(Clone, Copy, PartialEq)]
    enum Kind {
        /// A ping (ICMP or ICMPv6 echo).
        Icmp = "icmp",
        /// A TCP handshake, which is reset before the service sees a connection. `interval` is 1 s by default, and `fall` 2, with any
        /// profile. So keep a ping beside it for a fast failover.
        Tcp = "tcp",
        /// Asks strongSwan on the observer's own host whether a child SA with the target is installed. It sends no packets. Only for
        /// paths.
        Ipsec = "ipsec",
        /// Checks that the kernel of the observer's own host forwards packets of the target's IP version (`net.ipv4.ip_forward`). No
        /// other probe detects this, because the gateway's own packets need no forwarding. It sends no packets. Only for paths with a
        /// gateway.
        Forwarding = "forwarding",
        /// A BFD session with the router at the far end of the tunnel, which notices a failure at the same moment. `interval` (50 ms by
        /// default) and `fall` (5 by default, 4 with `profile = "fast"`) are the times that the gateway offers to the router; `rise`
        /// and the timeouts have no effect. Needs the service `arbiterd-bfd`. Only for paths.
        Bfd = "bfd",
        /// A BGP session with the router at the far end of the tunnel. Its times have no effect. Needs `[bgp]`, and the service
        /// `arbiterd-bgp`. Only for paths.
        Bgp = "bgp",
    }
}

/// A required ping with the defaults.
pub(super) fn ping(
    id: ProbeId,
    subject: Subject,
    observer: NodeId,
    targets: &[IpAddr],
    profile: Profile,
) -> Option<Probe> {
    let (target, others) = targets.split_first()?;
    let mut probe = Probe {
        id,
        subject,
        observers: vec![observer],
        target: *target,
        other_targets: others.to_vec(),
        kind: ProbeKind::Icmp { size_bytes: u16::try_from(SIZE.number).ok()?, dont_fragment: false },
        role: ProbeRole::Required,
        interval_ms: 0,
        fall: 0,
        rise: 0,
        timeout_min_ms: 0,
        timeout_max_ms: 0,
        source: None,
        interface: None,
    };
    for number in Probe::NUMBERS {
        (number.set)(&mut probe, profile.default_of(Key::of(number).name, number.default));
    }
    Some(probe)
}

/// The keys that belong to only one kind.
const KINDS_OWN: &[(Kind, Key)] = &[
    (Kind::Icmp, SIZE),
    (Kind::Icmp, DONT_FRAGMENT),
    (Kind::Tcp, PORT),
    (Kind::Ipsec, CHILD),
    (Kind::Ipsec, VICI),
    (Kind::Bgp, PEER_ASN),
];

impl Kind {
    /// The name in a sentence.
    const fn title(self) -> &'static str {
        match self {
            Self::Icmp => "an ICMP",
            Self::Tcp => "a TCP",
            Self::Ipsec => "an IPsec",
            Self::Forwarding => "a forwarding",
            Self::Bfd => "a BFD",
            Self::Bgp => "a BGP",
        }
    }
}

fn kind(table: &mut Table<'_, '_>) -> ProbeKind {
    let kind = table.choice(KIND);
    for (of, key) in KINDS_OWN.iter().filter(|(of, _)| *of != kind) {
        if table.has(*key) {
            table.error(
                key.field,
                format!("{} probe has no `{}`", kind.title(), key.name),
                format!("leave it out, or write `kind = \"{}\"`", of.word()),
            );
        }
    }
    let port = table.integer(PORT);
    let peer_asn = table.integer(PEER_ASN);
    let size_bytes = table.integer(SIZE).unwrap_or_default();
    let dont_fragment = table.flag(DONT_FRAGMENT);
    let child: String = table.name(CHILD);
    table.warn_of_invisible(CHILD, &child);
    let socket = table.exact_text(VICI).unwrap_or_default().to_owned();
    let required = match kind {
        Kind::Tcp => Some(PORT),
        Kind::Ipsec => Some(CHILD),
        Kind::Icmp | Kind::Forwarding | Kind::Bfd | Kind::Bgp => None,
    };
    if let Some(key) = required.filter(|key| !table.has(*key)) {
        table.missing(key);
    }
    match kind {
        Kind::Icmp => ProbeKind::Icmp { size_bytes, dont_fragment },
        Kind::Tcp => ProbeKind::Tcp { port: port.unwrap_or_default() },
        Kind::Ipsec => ProbeKind::Ipsec { child, socket },
        Kind::Forwarding => ProbeKind::Forwarding,
        Kind::Bfd => ProbeKind::Bfd,
        Kind::Bgp => ProbeKind::Bgp { peer_asn },
    }
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for probe in &policy.probes {
        page.table("[[probe]]");
        page.text(NAME, &probe.id);
        match &probe.subject {
            Subject::Path(id) => page.text(PATH, id),
            Subject::Gateway(id) => page.text(GATEWAY, id),
            Subject::Route(id) => page.text(ROUTE, id),
        }
        page.texts(OBSERVERS, probe.observers.iter().map(|node| policy.node_name(*node)));
        if probe.other_targets.is_empty() {
            page.text(TARGET, probe.target);
        } else {
            page.texts(TARGETS, probe.targets());
        }
        match &probe.kind {
            ProbeKind::Icmp { size_bytes, dont_fragment } => {
                page.text(KIND, Kind::Icmp.word());
                page.raw(SIZE, size_bytes);
                page.raw(DONT_FRAGMENT, dont_fragment);
            }
            ProbeKind::Tcp { port } => {
                page.text(KIND, Kind::Tcp.word());
                page.raw(PORT, port);
            }
            ProbeKind::Ipsec { child, socket } => {
                page.text(KIND, Kind::Ipsec.word());
                page.text(CHILD, child);
                page.text(VICI, socket);
            }
            ProbeKind::Forwarding => page.text(KIND, Kind::Forwarding.word()),
            ProbeKind::Bfd => page.text(KIND, Kind::Bfd.word()),
            ProbeKind::Bgp { peer_asn } => {
                page.text(KIND, Kind::Bgp.word());
                peer_asn.iter().for_each(|number| page.raw(PEER_ASN, number));
            }
        }
        page.text(ROLE, probe.role.word());
        page.numbers(Probe::NUMBERS, probe);
        page.some(SOURCE, probe.source);
        page.some(INTERFACE, probe.interface.as_ref());
    }
}
