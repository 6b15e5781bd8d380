//! What can be said about a route on one of its paths.

use crate::connections::Pair;
use crate::forwarded::Loss;
use crate::ids::{PathId, ProbeId, RouteId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

/// So many servers don't fall silent together by chance.
const SILENT_SERVERS: usize = 3;

/// After the start of a node or the move of a route, a fault that was already there shows within this time. An unanswered SYN has been
/// repeated three times by then.
pub(crate) const FIRST_RESULTS_MS: u64 = 10_000;

pub(super) type ByPath = BTreeMap<PathId, Assessments>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Assessment {
    Passes(Proof),
    Unmeasured(Gap),
    Fails(Fault),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    /// A host of the site answers, and not only the far end.
    pub reaches_host: bool,
    /// The age of the oldest result, if all were measured with the route on this path.
    pub in_use_age_ms: Option<u64>,
    /// The other path through which the replies return.
    pub returns_through: Option<PathId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// The path has just come up, its line loses packets, or a planned move has woken its probes. A result is due.
    Pending,
    /// Its gateway reports none.
    NoResult,
    /// No reply comes, and none was expected.
    NoReply { is_in_use: bool },
    /// No host answers, and no other probe shows that one lives.
    HostSilent {
        host: Ipv4Addr,
        /// Since its last probe has lost it. `None` if it has never answered.
        for_ms: Option<u64>,
    },
}

/// Where packets are lost, the least certain first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// Behind the router, which replies, and only for one subnet. The host may just have banned the source of the probes.
    Site,
    /// In the tunnel or at the site, in either direction.
    Beyond,
    /// In the gateway, towards the VPC.
    Inbound,
    /// In the gateway, towards the site. Only this always shows on a standby.
    Outbound,
}

/// The packets that show a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// Those of another gateway. A firewall may drop only them.
    LinkPings,
    /// The forwarded probes to this host, together with the users' connection attempts.
    HostAndUsers {
        host: Ipv4Addr,
    },
    ForwardedProbe {
        source: Ipv4Addr,
        target: Ipv4Addr,
    },
}

/// The greater one is worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fault {
    pub loss: Loss,
    pub place: Place,
    pub source: Source,
    pub path: PathId,
    pub for_ms: u64,
    /// How long ago its newest measurement began. Zero if that never pauses.
    pub age_ms: u64,
}

impl Fault {
    /// Whether a route that came so long ago had traffic before this fault.
    pub const fn began_after_arrival(&self, arrived_ms: u64) -> bool {
        self.for_ms.saturating_add(FIRST_RESULTS_MS) < arrived_ms
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        let (source, target) = match self.source {
            Source::ForwardedProbe { source, target } => (source, target),
            Source::HostAndUsers { host } => {
                return write!(
                    f,
                    "neither the probes to {host} nor new connections get a reply through {path}"
                );
            }
            Source::LinkPings => {
                return write!(f, "the gateway of {path} no longer forwards the pings of another gateway");
            }
        };
        let probes = match self.loss {
            Loss::LargePackets => "full-size probes",
            Loss::NewConnections => "TCP SYN probes",
            Loss::Everything => "all probes",
        };

        match self.place {
            Place::Outbound => write!(f, "the gateway of {path} drops {probes} from {source} to {target}"),
            Place::Inbound => {
                write!(f, "the gateway of {path} drops the replies to {probes} from {source} to {target}")
            }
            Place::Beyond | Place::Site => {
                write!(f, "{probes} from {source} to {target} enter {path}, and get no reply")
            }
        }
    }
}

impl Assessment {
    pub const fn fault(&self) -> Option<&Fault> {
        match self {
            Self::Fails(fault) => Some(fault),
            Self::Passes(_) | Self::Unmeasured(_) => None,
        }
    }

    pub const fn reaches_host(&self) -> bool {
        matches!(self, Self::Passes(Proof { reaches_host: true, .. }))
    }

    /// Whether a host has replied through this path, with the route on it.
    pub const fn proves_return_path(&self) -> bool {
        matches!(
            self,
            Self::Passes(Proof { reaches_host: true, in_use_age_ms: Some(_), returns_through: None })
        )
    }

    /// A route is as good as the worst of its subnets.
    pub(super) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Fails(one), Self::Fails(other)) => Self::Fails(one.max(other)),
            (Self::Fails(fault), _) | (_, Self::Fails(fault)) => Self::Fails(fault),
            (Self::Unmeasured(gap), _) | (_, Self::Unmeasured(gap)) => Self::Unmeasured(gap),
            (Self::Passes(one), Self::Passes(other)) => Self::Passes(Proof {
                reaches_host: one.reaches_host && other.reaches_host,
                in_use_age_ms: one.in_use_age_ms.zip(other.in_use_age_ms).map(|(one, other)| one.max(other)),
                returns_through: one.returns_through.or(other.returns_through),
            }),
        }
    }
}

/// How the site answers the probes from a route's subnets through one path, the least first. A route need not use that path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Replies {
    Missing,
    /// A host answers some packets, and not all that it has answered before.
    Partial,
    /// The probes end at the router, and that sends its replies through this path.
    OfRouter,
    /// A host's replies return through another path, so no firewall drops them.
    Relayed,
    /// A host's replies return through this path.
    OfHost,
}

/// The replies to a route's probes through one path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Answered {
    pub replies: Replies,
    /// That of the oldest result.
    pub age_ms: u64,
    /// For how long all results have been so, at least.
    pub for_ms: u64,
}

impl Answered {
    /// Whether these replies and that fault have each been measured since the other has begun. So no change at the site explains both.
    pub fn differs_from(self, fault: &Fault) -> bool {
        self.replies >= Replies::OfRouter && self.age_ms < fault.for_ms && fault.age_ms < self.for_ms
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            replies: self.replies.min(other.replies),
            age_ms: self.age_ms.max(other.age_ms),
            for_ms: self.for_ms.min(other.for_ms),
        }
    }
}

impl Replies {
    /// Whether users would get their replies, too.
    pub fn reach_users(self) -> bool {
        self >= Self::Relayed
    }
}

/// A route's probe can't tell a faulty path from a dead host. Only a move to another path can.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Suspicion {
    OwnProbe {
        probe: ProbeId,
        for_ms: u64,
        /// Another path was no better in this outage.
        is_repeated: bool,
    },
    /// This route has left for that reason, and its return traffic follows only with all others.
    Neighbour { route: RouteId, to: PathId },
}

/// What becomes of the connection attempts of a route, on the path that it uses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Connections {
    /// One was answered after the site had time to follow the last move.
    pub has_replies: bool,
    /// It can't have been that of another route.
    pub are_verified: bool,
    /// One was answered after the route's own move, whatever has happened to the path since.
    pub had_replies: bool,
    /// One has had no reply.
    pub has_losses: bool,
    /// One that can't have been that of another route has had a reply since the last loss has begun.
    pub has_newer_reply: bool,
    /// They go on, and none has shown a packet from the site since the route came. A gateway whose node is silent may deliver those.
    pub lack_return_traffic: bool,
    /// A pair that was in use just before the route's trial has yet to be answered here.
    pub awaits_busy_pair: bool,
    /// The gateway has repeatedly dropped its attempts, or their replies.
    pub dropped: Option<Pair>,
    /// One pair for each server that has fallen silent, while no other one answers that client.
    pub silent: Vec<Pair>,
    /// It does not lose packets by itself, as a full or a bad one does.
    pub is_line_sound: bool,
    pub asymmetry: Option<Asymmetry>,
    pub silence: Option<Silence>,
}

/// The clients of a route keep trying servers that have replied before, and no server replies any more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Silence {
    /// The newest loss.
    pub failure: Failure,
    /// Without the probed hosts, whose silence the probes have shown already.
    pub servers: BTreeSet<IpAddr>,
    /// Since the first attempt after the last reply.
    pub for_ms: u64,
    /// Since the last attempt.
    pub age_ms: u64,
}

/// The replies return through another path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Asymmetry {
    pub path: PathId,
    /// From the first such reply since the last move to the newest one.
    pub for_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    Dropped(Pair),
    Unanswered(Pair),
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, pair) = match self {
            Self::Dropped(pair) => ("the gateway drops new connections", pair),
            Self::Unanswered(pair) => ("new connections get no reply", pair),
        };
        write!(f, "{what}, such as those from {} to {}", pair.client, pair.server)
    }
}

impl Connections {
    /// A loss that neither a dead server nor congestion explains.
    pub fn failure(&self) -> Option<Failure> {
        let unanswered =
            self.silent.first().filter(|_| self.is_line_sound && self.silent.len() >= SILENT_SERVERS);
        self.dropped.map(Failure::Dropped).or(unanswered.copied().map(Failure::Unanswered))
    }
}

/// All that is measured on one path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Assessments {
    /// Only for a path that is `Up`. A route that no probe stands for has none.
    pub routes: BTreeMap<RouteId, Assessment>,
    pub connections: BTreeMap<RouteId, Connections>,
    /// How many different servers their silences have.
    pub silent_servers: usize,
    pub suspicions: BTreeMap<RouteId, Suspicion>,
    /// The routes whose own probe is still lost, and was no better on another path.
    pub lost_anyway: BTreeSet<RouteId>,
    /// The routes whose own probe is lost, while the forwarded probes to the same host have not shown that it lives.
    pub host_may_be_dead: BTreeSet<RouteId>,
    /// If it has routes with a probe of their own: whether all these have had answers within the last seconds.
    pub carries: Option<bool>,
    /// Its node is silent, and the site still sends the return traffic of these routes through it.
    pub keeps_return_traffic: BTreeSet<RouteId>,
    /// Only for a path that is `Up`, and only for the routes that are probed.
    pub answered: BTreeMap<RouteId, Answered>,
    /// For the same routes: how long ago the result of one of their probes has last changed, most likely.
    pub changed_ms: BTreeMap<RouteId, u64>,
}

impl Assessments {
    pub const NONE: Self = Self {
        routes: BTreeMap::new(),
        connections: BTreeMap::new(),
        silent_servers: 0,
        suspicions: BTreeMap::new(),
        lost_anyway: BTreeSet::new(),
        host_may_be_dead: BTreeSet::new(),
        carries: None,
        keeps_return_traffic: BTreeSet::new(),
        answered: BTreeMap::new(),
        changed_ms: BTreeMap::new(),
    };

    pub fn replies(&self, route: &RouteId) -> Option<Replies> {
        self.answered.get(route).map(|answered| answered.replies)
    }

    /// The worst fault of any route.
    pub fn fault(&self) -> Option<&Fault> {
        self.routes.values().filter_map(Assessment::fault).max()
    }

    /// Whether a route has a fault that its users meet. A firewall may drop only the pings over the link.
    pub fn drops_traffic_of(&self, route: &RouteId) -> bool {
        self.routes
            .get(route)
            .and_then(Assessment::fault)
            .is_some_and(|fault| fault.source != Source::LinkPings)
    }

    /// The silence that a route's users meet, if it concerns too many servers of this path to be theirs, and the link's own losses can't
    /// explain it.
    pub fn wide_silence(&self, route: &RouteId) -> Option<&Silence> {
        let own = self.connections.get(route).filter(|own| own.is_line_sound)?.silence.as_ref()?;
        (self.silent_servers >= SILENT_SERVERS).then_some(own)
    }

    /// Whether a connection of the route was answered after the site had time to follow the last move.
    pub fn are_users_answered(&self, route: &RouteId) -> bool {
        self.connections.get(route).is_some_and(|users| users.has_replies)
    }

    pub fn loses_link_pings(&self) -> bool {
        self.fault().is_some_and(|fault| fault.source == Source::LinkPings)
    }

    pub fn is_pending(&self) -> bool {
        self.routes.values().any(|assessment| *assessment == Assessment::Unmeasured(Gap::Pending))
    }
}
