//! The events of the scoreboard. Times count from the moment at which the cluster has settled.

use super::cell::{Installation, SiteKind};
use crate::cluster::filters::Filter;

/// The first two paths of the first subnet. Every second subnet has the tunnels the other way round.
pub const HOME: usize = 0;
pub const STANDBY: usize = 1;

/// Most faults last this long.
const USUAL_MS: u64 = 60_000;

/// Longer than the default waits for a silent node and for a restart.
const LONG_MS: u64 = 200_000;

/// When an operator gives the first command.
pub const ORDERED_AT_MS: u64 = 30_000;

/// When late users return. The trial of an idle route is over by then.
pub const USERS_RETURN_MS: u64 = ORDERED_AT_MS + 6_000;

/// How long a gateway is drained, or away for a reboot.
pub const AWAY_MS: u64 = 40_000;

/// What is wrong with a gateway, its link or its router.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    LinkCut,
    /// The tunnel stays down until it is initiated.
    TunnelClosed,
    /// It stays down until strongSwan is restarted.
    DaemonHangs,
    /// In each direction, in per cent.
    LinkLoses(u64),
    HostDead,
    /// A new instance with an empty disk takes its place.
    Terminated,
    ForwardingOff,
    DropsAll,
    DropsSubnet,
    DropsSyns,
    DropsLargePackets,
    NarrowHop,
    MasqueradeLost,
    NoReturnRoute,
    RouterDropsSyns,
    RouterLanDown,
    BirdStopped,
    NodeStopped,
    NodeCutOff,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    Gateway(usize, Defect),
    /// Nothing behind the routers answers the first subnet.
    SubnetBlocked,
    /// Nor any other.
    SiteDark,
    ProbedHostDown,
    /// Each tunnel's ping has two hosts as targets, and the first one is off.
    FirstTargetDown,
    /// The routers have sessions, but their prefix lists drop all announcements, and their static routes do not depend on BFD.
    SignalIgnored,
    Filter(Filter),
}

#[derive(Debug, Clone, Copy)]
pub struct Span {
    pub trouble: Trouble,
    pub from_ms: u64,
    pub for_ms: u64,
}

/// What an operator does with the home gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Drain,
    Reboot,
    /// `arbiterctl drill --withhold-pings`.
    PingDrill,
}

#[derive(Debug)]
pub struct Event {
    pub name: &'static str,
    /// It was so before the cluster was installed, and stays so.
    pub always: Option<Trouble>,
    pub spans: &'static [Span],
    pub order: Option<Order>,
    /// The routers ping, and need much longer than usual to give up a tunnel.
    pub has_slow_routers: bool,
    /// The users connect at the start, and then again only when the trial of the operator's move is over.
    pub has_late_users: bool,
    /// The gateways have always forwarded only between uplink and tunnel, as with ufw or Docker.
    pub has_closed_link: bool,
}

const NOTHING: Event = Event {
    name: "",
    always: None,
    spans: &[],
    order: None,
    has_slow_routers: false,
    has_late_users: false,
    has_closed_link: false,
};

const fn lasting(trouble: Trouble, for_ms: u64) -> Span {
    Span { trouble, from_ms: 0, for_ms }
}

const fn at_home(defect: Defect, for_ms: u64) -> Span {
    lasting(Trouble::Gateway(HOME, defect), for_ms)
}

const fn cut_at(from_ms: u64, for_ms: u64) -> Span {
    Span { from_ms, ..at_home(Defect::LinkCut, for_ms) }
}

/// Redundancy must be back within two minutes after a tunnel has got stuck.
const OTHER_CUT: Span =
    Span { trouble: Trouble::Gateway(STANDBY, Defect::LinkCut), from_ms: 120_000, for_ms: USUAL_MS };

/// It begins before an operator's command, and outlasts it.
const fn around_order(trouble: Trouble) -> Span {
    lasting(trouble, ORDERED_AT_MS + AWAY_MS + 5_000)
}

const fn node_stops_in_drain(after_ms: u64, for_ms: u64) -> Span {
    Span { from_ms: ORDERED_AT_MS + after_ms, ..at_home(Defect::NodeStopped, for_ms) }
}

const fn at_standby(defect: Defect) -> Span {
    around_order(Trouble::Gateway(STANDBY, defect))
}

const fn fault(name: &'static str, spans: &'static [Span]) -> Event {
    Event { name, spans, ..NOTHING }
}

const fn drain(name: &'static str, spans: &'static [Span]) -> Event {
    Event { name, spans, order: Some(Order::Drain), ..NOTHING }
}

pub static EVENTS: &[Event] = &[
    // One fault.
    fault("link-cut", &[at_home(Defect::LinkCut, USUAL_MS)]),
    fault("tunnel-closed", &[at_home(Defect::TunnelClosed, LONG_MS)]),
    fault("blip", &[at_home(Defect::LinkCut, 500)]),
    fault("link-loses-10", &[at_home(Defect::LinkLoses(10), USUAL_MS)]),
    fault("link-loses-20", &[at_home(Defect::LinkLoses(20), USUAL_MS)]),
    fault("gateway-dead", &[at_home(Defect::HostDead, USUAL_MS)]),
    fault("gateway-replaced", &[at_home(Defect::Terminated, USUAL_MS)]),
    fault("forwarding-off", &[at_home(Defect::ForwardingOff, USUAL_MS)]),
    fault("drops-all", &[at_home(Defect::DropsAll, USUAL_MS)]),
    fault("drops-subnet", &[at_home(Defect::DropsSubnet, USUAL_MS)]),
    fault("drops-syns", &[at_home(Defect::DropsSyns, USUAL_MS)]),
    fault("drops-large-packets", &[at_home(Defect::DropsLargePackets, USUAL_MS)]),
    fault("narrow-hop", &[at_home(Defect::NarrowHop, USUAL_MS)]),
    fault("masquerade-lost", &[at_home(Defect::MasqueradeLost, USUAL_MS)]),
    fault("no-return-route", &[at_home(Defect::NoReturnRoute, USUAL_MS)]),
    fault("router-lan-down", &[at_home(Defect::RouterLanDown, USUAL_MS)]),
    fault("bird-stopped", &[at_home(Defect::BirdStopped, USUAL_MS)]),
    fault("subnet-blocked", &[lasting(Trouble::SubnetBlocked, USUAL_MS)]),
    fault(
        "subnet-unrouted",
        &[
            at_home(Defect::NoReturnRoute, USUAL_MS),
            lasting(Trouble::Gateway(STANDBY, Defect::NoReturnRoute), USUAL_MS),
        ],
    ),
    fault("site-dark", &[lasting(Trouble::SiteDark, USUAL_MS)]),
    fault("node-stopped", &[at_home(Defect::NodeStopped, LONG_MS)]),
    fault("node-cut-off", &[at_home(Defect::NodeCutOff, LONG_MS)]),
    // Nothing is wrong for users.
    fault("host-reboots", &[lasting(Trouble::ProbedHostDown, AWAY_MS)]),
    Event { name: "host-limits-syns", always: Some(Trouble::Filter(Filter::LimitsSyns)), ..NOTHING },
    fault("host-bans-source", &[lasting(Trouble::Filter(Filter::BansSource), USUAL_MS)]),
    fault("host-closes-port", &[lasting(Trouble::Filter(Filter::ClosesPort), USUAL_MS)]),
    fault("large-pings-dropped", &[lasting(Trouble::Filter(Filter::DropsLargePings), USUAL_MS)]),
    fault("first-target-down", &[lasting(Trouble::FirstTargetDown, 15_000)]),
    // A second event.
    fault(
        "link-flaps",
        &[cut_at(0, 4_000), cut_at(12_000, 4_000), cut_at(24_000, 4_000), cut_at(64_000, 4_000)],
    ),
    fault(
        "both-links-lose",
        &[
            at_home(Defect::LinkLoses(10), USUAL_MS),
            lasting(Trouble::Gateway(STANDBY, Defect::LinkLoses(10)), USUAL_MS),
        ],
    ),
    fault("tunnel-closed-then-other-cut", &[at_home(Defect::TunnelClosed, LONG_MS), OTHER_CUT]),
    fault("daemon-hangs-then-other-cut", &[at_home(Defect::DaemonHangs, LONG_MS), OTHER_CUT]),
    fault("node-stopped-then-cut", &[at_home(Defect::NodeStopped, 100_000), cut_at(15_000, 80_000)]),
    Event { has_slow_routers: true, ..fault("gateway-dead-site-slow", &[at_home(Defect::HostDead, 90_000)]) },
    Event {
        always: Some(Trouble::SignalIgnored),
        ..fault("signal-ignored-then-cut", &[at_home(Defect::LinkCut, USUAL_MS)])
    },
    // Planned.
    drain("drain", &[]),
    Event { name: "reboot", order: Some(Order::Reboot), ..NOTHING },
    Event { name: "ping-drill", order: Some(Order::PingDrill), ..NOTHING },
    drain("drain-then-node-stopped", &[node_stops_in_drain(5_000, 15_000)]),
    drain("drained-then-node-stopped", &[node_stops_in_drain(14_000, 10_000)]),
    drain("drained-then-node-restarts", &[node_stops_in_drain(18_000, 1_000)]),
    drain(
        "drained-then-other-lan-down",
        &[Span {
            from_ms: ORDERED_AT_MS + 18_000,
            ..lasting(Trouble::Gateway(STANDBY, Defect::RouterLanDown), 20_000)
        }],
    ),
    drain("drain-after-port-closes", &[around_order(Trouble::Filter(Filter::ClosesPort))]),
    Event { always: Some(Trouble::Filter(Filter::RoutersClosePort)), ..drain("drain-with-closed-port", &[]) },
    Event { has_closed_link: true, ..drain("drain-with-closed-link", &[]) },
    drain("drain-onto-link-cut", &[at_standby(Defect::LinkCut)]),
    drain("drain-onto-link-loses", &[at_standby(Defect::LinkLoses(20))]),
    drain("drain-onto-forwarding-off", &[at_standby(Defect::ForwardingOff)]),
    drain("drain-onto-drops-all", &[at_standby(Defect::DropsAll)]),
    drain("drain-onto-drops-subnet", &[at_standby(Defect::DropsSubnet)]),
    drain("drain-onto-drops-syns", &[at_standby(Defect::DropsSyns)]),
    drain("drain-onto-drops-large-packets", &[at_standby(Defect::DropsLargePackets)]),
    drain("drain-onto-no-return-route", &[at_standby(Defect::NoReturnRoute)]),
    drain("drain-onto-router-drops-syns", &[at_standby(Defect::RouterDropsSyns)]),
    drain("drain-onto-router-lan-down", &[at_standby(Defect::RouterLanDown)]),
    Event { has_late_users: true, ..drain("quiet-drain", &[]) },
    Event {
        has_late_users: true,
        ..drain("quiet-drain-onto-drops-subnet", &[at_standby(Defect::DropsSubnet)])
    },
];

/// These concern no gateway, so Direct Connect has them too.
const OF_ANY_LINE: [&str; 6] =
    ["link-cut", "blip", "link-loses-10", "link-flaps", "router-lan-down", "site-dark"];

/// A following cluster and two sites also have these.
const OF_ANY_GATEWAY: [&str; 6] =
    ["gateway-dead", "drops-all", "node-stopped", "node-cut-off", "drain", "reboot"];

impl Event {
    pub fn troubles(&self) -> impl Iterator<Item = Trouble> {
        self.always.into_iter().chain(self.spans.iter().map(|span| span.trouble))
    }

    pub fn ignores_signal(&self) -> bool {
        self.always == Some(Trouble::SignalIgnored)
    }

    pub fn can_occur(&self, installation: Installation, site: SiteKind) -> bool {
        let meets_something = |trouble| match trouble {
            Trouble::Gateway(_, Defect::BirdStopped) => site == SiteKind::Bgp,
            Trouble::SignalIgnored => matches!(site, SiteKind::Bfd | SiteKind::Bgp),
            // The nodes open the tunnel of a shared address themselves.
            Trouble::Gateway(_, Defect::TunnelClosed | Defect::DaemonHangs) => {
                installation != Installation::Example
                    && !matches!(site, SiteKind::Address | SiteKind::Masquerade)
            }
            Trouble::Gateway(_, Defect::MasqueradeLost) => site == SiteKind::Masquerade,
            Trouble::ProbedHostDown => installation.has_host(),
            Trouble::Filter(Filter::DropsLargePings | Filter::RoutersClosePort) => {
                installation != Installation::Example
            }
            Trouble::Filter(_) => installation.has_host(),
            Trouble::Gateway(..) | Trouble::SubnetBlocked | Trouble::SiteDark | Trouble::FirstTargetDown => {
                true
            }
        };
        let is_played = match site {
            _ if self.order == Some(Order::PingDrill) => {
                installation.has_host() && matches!(site, SiteKind::Static | SiteKind::Pings)
            }
            // These concern the signal of a drain.
            _ if self.order.is_some() && self.name.contains("-then-") => site == SiteKind::DrilledPings,
            SiteKind::DirectConnect => OF_ANY_LINE.contains(&self.name),
            SiteKind::Follower | SiteKind::TwoSites => {
                OF_ANY_LINE.contains(&self.name) || OF_ANY_GATEWAY.contains(&self.name)
            }
            // These make no detours.
            SiteKind::Masquerade | SiteKind::Address if self.has_closed_link => false,
            _ => !self.has_slow_routers || site == SiteKind::Pings,
        };
        is_played && self.troubles().all(meets_something)
    }

    /// An event that the nodes may take for this one, and in which the routes should leave.
    pub fn look_alike(&'static self) -> Option<&'static Self> {
        let name = match self.name {
            "node-cut-off" => "gateway-dead",
            "node-stopped" => "node-stopped-then-cut",
            "quiet-drain-onto-drops-subnet" => "quiet-drain",
            name if name.starts_with("drain-onto-") => "drain",
            _ => return self.order.map(|_| self),
        };
        EVENTS.iter().find(|event| event.name == name)
    }

    /// When all is repaired, and the operator is done.
    pub fn ends_ms(&self) -> u64 {
        let of_order = self.order.map(|_| ORDERED_AT_MS + AWAY_MS);
        self.spans.iter().map(|span| span.from_ms + span.for_ms).chain(of_order).max().unwrap_or(USUAL_MS)
    }

    /// Whether the standby has a defect that no packet meets before a route moves there. The tunnel of a shared address is closed until then.
    pub fn has_hidden_defect(&self, installation: Installation, site: SiteKind) -> bool {
        let is_hidden = |trouble| match trouble {
            Trouble::Gateway(STANDBY, defect) => match defect {
                Defect::ForwardingOff if installation != Installation::Example => false,
                Defect::LinkCut | Defect::LinkLoses(_) => site == SiteKind::Address,
                Defect::NoReturnRoute | Defect::RouterDropsSyns | Defect::RouterLanDown => true,
                _ => installation == Installation::Example || site == SiteKind::Address,
            },
            _ => false,
        };
        self.troubles().any(is_hidden)
    }
}
