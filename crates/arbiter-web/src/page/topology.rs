//! What the picture shows: routes, gateways and tunnels, and the lines between them. However many there are, it stays readable: routes are
//! grouped by the path that they use, and tunnels by their gateway.

use arbiter_core::evidence::Verdict;
use arbiter_core::flow::{Flow, Seen};
use arbiter_core::policy::Address;
use arbiter_core::time::HumanMs;
use arbiter_core::words::name_list;
use arbiter_proto::report::read_verdict;
use arbiter_proto::story::detour;
use arbiter_proto::v1;
use arbiter_proto::words::{carries, counted};
use std::collections::{BTreeMap, BTreeSet};

/// With more routes than this, those that use the same path share a box.
const ROUTES_MAX: usize = 8;

/// With more tunnels than this, those of the same gateway share a box.
const TUNNELS_MAX: usize = 12;

/// So many paths without a gateway have a place of their own in the second column. The others share one.
const TARGETS_MAX: usize = 4;

/// The longest list of names in a text that appears when the mouse is over a box.
const NAMED: usize = 20;

/// How a line is drawn. A box has the same style as the line that leaves it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stroke {
    /// It carries traffic.
    Flows,
    /// It works, but carries nothing.
    Idle,
    Detour,
    /// It carries traffic, but badly.
    Impaired,
    /// Nobody knows whether it works, or routes avoid it.
    Unseen,
    Broken,
}

impl Stroke {
    pub const fn class(self) -> &'static str {
        match self {
            Self::Flows => "flows",
            Self::Idle => "idle",
            Self::Detour => "detour",
            Self::Impaired => "impaired",
            Self::Unseen => "unseen",
            Self::Broken => "broken",
        }
    }

    const fn of(seen: Seen<'_>) -> Self {
        match seen.flow {
            Flow::Impaired if seen.is_detour => Self::Detour,
            Flow::Impaired => Self::Impaired,
            Flow::Flows => Self::Flows,
            Flow::Unknown => Self::Unseen,
            Flow::Stopped => Self::Broken,
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct LabelledBox {
    pub name: String,
    pub notes: Vec<String>,
    pub line: Stroke,
}

impl LabelledBox {
    pub fn in_words(&self) -> String {
        std::iter::once(&self.name).chain(&self.notes).cloned().collect::<Vec<_>>().join(", ")
    }
}

/// A line from a box of subnets to a gateway.
pub(super) struct Link {
    pub from: usize,
    pub to: usize,
    pub line: Stroke,
}

pub(super) struct Picture {
    pub subnets: Vec<LabelledBox>,
    pub gateways: Vec<LabelledBox>,
    pub tunnels: Vec<LabelledBox>,
    /// The far end of each tunnel.
    pub routers: Vec<LabelledBox>,
    pub links: Vec<Link>,
    /// The gateway of each tunnel, and the line to it.
    pub tunnel_gateways: Vec<usize>,
    pub tunnel_lines: Vec<Stroke>,
    /// From which gateway to which one packets take a detour.
    pub detours: Vec<(usize, usize)>,
}

impl Picture {
    pub fn of(status: &v1::StatusReply) -> Self {
        let sites = Sites::of(status);
        let mut groups: BTreeMap<(usize, Stroke, usize), Vec<&v1::RouteStatus>> = BTreeMap::new();
        let mut nowhere = Vec::new();
        for (number, route) in status.routes.iter().enumerate() {
            let used = if route.observed.is_empty() { &route.committed } else { &route.observed };
            let alone = if status.routes.len() > ROUTES_MAX { 0 } else { number };
            match sites.tunnel_of.get(used.as_str()) {
                Some(tunnel) => {
                    groups.entry((*tunnel, Stroke::of(route.seen()), alone)).or_default().push(route);
                }
                None => nowhere.push(route),
            }
        }
        // Single routes stay at their places when they move.
        let mut groups: Vec<_> = groups.into_iter().collect();
        if status.routes.len() <= ROUTES_MAX {
            groups.sort_by_key(|((_, _, number), _)| *number);
        }
        let mut carries = vec![0; sites.tunnels.len()];
        for ((tunnel, _, _), routes) in &groups {
            carries[*tunnel] += routes.len();
        }
        let detours = sites.detours(status);
        let relays: BTreeSet<usize> = detours.iter().map(|(_, to)| *to).collect();
        let tunnel_lines: Vec<Stroke> = sites
            .tunnels
            .iter()
            .zip(&carries)
            .map(|(tunnel, carries)| tunnel.line(*carries > 0 || relays.contains(&tunnel.gateway)))
            .collect();
        let carries_for = |place: usize| {
            let mut own =
                sites.tunnels.iter().zip(&tunnel_lines).filter(|(tunnel, _)| tunnel.gateway == place);
            own.any(|(_, line)| matches!(line, Stroke::Flows | Stroke::Impaired))
        };
        let gateways = sites.gateways.iter().enumerate();
        let gateways = gateways.map(|(place, name)| gateway(status, name, carries_for(place))).collect();
        let links = groups.iter().enumerate().map(|(from, ((tunnel, line, _), _))| Link {
            from,
            to: sites.tunnels[*tunnel].gateway,
            line: *line,
        });
        let links = links.collect();
        let mut subnets: Vec<LabelledBox> =
            groups.iter().map(|((_, line, _), routes)| subnet(routes, *line)).collect();
        if let Some(worst) = nowhere.iter().map(|route| Stroke::of(route.seen())).max() {
            subnets.push(subnet(&nowhere, worst));
        }
        Self {
            subnets,
            gateways,
            tunnels: sites
                .tunnels
                .iter()
                .zip(&carries)
                .map(|(tunnel, carries)| tunnel.shown(*carries))
                .collect(),
            routers: sites
                .tunnels
                .iter()
                .zip(&tunnel_lines)
                .map(|(tunnel, line)| tunnel.router(status, *line))
                .collect(),
            links,
            tunnel_gateways: sites.tunnels.iter().map(|tunnel| tunnel.gateway).collect(),
            tunnel_lines,
            detours,
        }
    }

    /// The picture for people who don't see it.
    pub fn in_words(&self) -> String {
        let each =
            |boxes: &[LabelledBox]| boxes.iter().map(LabelledBox::in_words).collect::<Vec<_>>().join("; ");
        format!(
            "Subnets: {}. Gateways: {}. Tunnels: {}.",
            each(&self.subnets),
            each(&self.gateways),
            each(&self.tunnels)
        )
    }
}

/// The gateways and tunnels that routes can use.
struct Sites<'a> {
    gateways: Vec<&'a str>,
    tunnels: Vec<Tunnel<'a>>,
    /// The place of each path in `tunnels`.
    tunnel_of: BTreeMap<&'a str, usize>,
}

/// One tunnel, or all tunnels of a gateway.
struct Tunnel<'a> {
    gateway: usize,
    paths: Vec<&'a v1::PathStatus>,
}

/// The name for targets that share a place.
const OTHER_TARGETS: &str = "other targets";

impl<'a> Sites<'a> {
    fn of(status: &'a v1::StatusReply) -> Self {
        let mut seen = BTreeSet::new();
        let paths = status.routes.iter().flat_map(|route| &route.paths);
        let paths: Vec<&v1::PathStatus> = paths.filter(|path| seen.insert(path.id.as_str())).collect();
        let used = |gateway: &&str| paths.iter().any(|path| path.gateway == *gateway);
        let mut gateways: Vec<&str> = status.gateways.iter().map(|it| it.id.as_str()).filter(used).collect();
        let targets: BTreeSet<&str> =
            paths.iter().filter(|path| path.gateway.is_empty()).map(|path| path.target.as_str()).collect();
        let few = targets.len() <= TARGETS_MAX;
        gateways.extend(targets.iter().filter(|_| few));
        gateways.extend((!few).then_some(OTHER_TARGETS));
        let place = |path: &v1::PathStatus| {
            let name = match (&*path.gateway, few) {
                ("", true) => path.target.as_str(),
                ("", false) => OTHER_TARGETS,
                (gateway, _) => gateway,
            };
            gateways.iter().position(|gateway| *gateway == name)
        };
        let mut placed: Vec<(usize, &v1::PathStatus)> =
            paths.iter().filter_map(|path| Some((place(path)?, *path))).collect();
        placed.sort_by_key(|(gateway, _)| *gateway);
        let together = placed.len() > TUNNELS_MAX;
        let (mut tunnels, mut tunnel_of): (Vec<Tunnel<'_>>, _) = (Vec::new(), BTreeMap::new());
        for (gateway, path) in placed {
            match tunnels.last_mut() {
                Some(last) if together && last.gateway == gateway => last.paths.push(path),
                _ => tunnels.push(Tunnel { gateway, paths: vec![path] }),
            }
            tunnel_of.insert(path.id.as_str(), tunnels.len() - 1);
        }
        Self { gateways, tunnels, tunnel_of }
    }

    /// Only those that carry packets: they have an alarm.
    fn detours(&self, status: &v1::StatusReply) -> Vec<(usize, usize)> {
        let mut detours = Vec::new();
        for (from, gateway) in self.gateways.iter().enumerate() {
            let sender =
                status.gateways.iter().find(|it| it.id == *gateway && detour(status, gateway).is_some());
            let through: BTreeSet<&str> =
                sender.iter().flat_map(|it| &it.detours_through).map(String::as_str).collect();
            let others = self.gateways.iter().enumerate().filter(|(to, _)| *to != from);
            detours.extend(others.filter(|(_, other)| through.contains(**other)).map(|(to, _)| (from, to)));
        }
        detours
    }
}

impl Tunnel<'_> {
    fn down(&self) -> usize {
        self.paths.iter().filter(|path| read_verdict(path.verdict) == Verdict::Down).count()
    }

    fn bad(&self) -> usize {
        self.paths.iter().filter(|path| path.grade() == v1::LineGrade::Bad).count()
    }

    fn line(&self, carries: bool) -> Stroke {
        let up = self.paths.iter().any(|path| read_verdict(path.verdict) == Verdict::Up);
        match (up, carries) {
            (true, true) if self.bad() > 0 => Stroke::Impaired,
            (true, false) if self.bad() > 0 => Stroke::Unseen,
            (true, true) => Stroke::Flows,
            (true, false) => Stroke::Idle,
            _ if self.down() > 0 => Stroke::Broken,
            _ => Stroke::Unseen,
        }
    }

    fn shown(&self, routes: usize) -> LabelledBox {
        let used =
            if routes == 0 { "ready".to_owned() } else { format!("carries {}", counted(routes, "route")) };
        let (name, notes) = match *self.paths {
            [path] => {
                let since = HumanMs(path.for_ms);
                let note = match read_verdict(path.verdict) {
                    _ if path.standby && routes == 0 => "stands by".to_owned(),
                    Verdict::Up => used,
                    Verdict::Down => format!("down for {since}"),
                    Verdict::Unknown => format!("unknown for {since}"),
                };
                let flaw = match path.grade() {
                    v1::LineGrade::Bad => Some("degraded link".to_owned()),
                    v1::LineGrade::OnProbation => Some("on probation".to_owned()),
                    v1::LineGrade::Good | v1::LineGrade::Unknown => None,
                };
                // Such a line is not called ready.
                let note = (flaw.is_none() || routes > 0).then_some(note);
                (path.id.clone(), flaw.into_iter().chain(note).chain(carries(path)).collect())
            }
            _ => {
                let down = self.down();
                let note = if down == 0 { used } else { format!("{down} down, {used}") };
                let bad = (self.bad() > 0).then(|| counted(self.bad(), "degraded link"));
                (counted(self.paths.len(), "tunnel"), bad.into_iter().chain([note]).collect())
            }
        };
        LabelledBox { name, notes, line: self.line(routes > 0) }
    }

    /// The address that a probe of the tunnel checks: that is its far end.
    fn router(&self, status: &v1::StatusReply, line: Stroke) -> LabelledBox {
        let target = |path: &&v1::PathStatus| {
            let subject = format!("path {}", path.id);
            let of_path = |probe: &&v1::ProbeStatus| probe.subject == subject && probe.role == "required";
            status.probes.iter().find(of_path).map(|probe| probe.target.clone())
        };
        let name = match &*self.paths {
            [path] => target(path).unwrap_or_else(|| path.target.clone()),
            paths => counted(paths.len(), "router"),
        };
        LabelledBox { name, notes: vec![], line }
    }
}

fn subnet(routes: &[&v1::RouteStatus], line: Stroke) -> LabelledBox {
    let destinations: BTreeSet<&str> = routes
        .iter()
        .filter(|it| it.table != Address::TABLE)
        .map(|route| route.destination.as_str())
        .collect();
    let to = match destinations.first() {
        None => "a shared address".to_owned(),
        Some(only) if destinations.len() == 1 => format!("to {only}"),
        _ => format!("to {}", counted(destinations.len(), "network")),
    };
    let names = name_list(routes.iter().map(|route| route.id.as_str()), NAMED);
    let (name, mut notes) = match routes {
        [route] => (route.id.clone(), vec![to]),
        _ => (counted(routes.len(), "route"), vec![to, names]),
    };
    notes.extend(match line {
        Stroke::Broken => Some("no traffic".to_owned()),
        Stroke::Unseen => Some("traffic unknown".to_owned()),
        Stroke::Detour => Some("over a detour".to_owned()),
        Stroke::Impaired => Some("impaired".to_owned()),
        Stroke::Flows | Stroke::Idle => None,
    });
    LabelledBox { name, notes, line }
}

fn gateway(status: &v1::StatusReply, name: &str, carries: bool) -> LabelledBox {
    let works = if carries { Stroke::Flows } else { Stroke::Idle };
    let Some(gateway) = status.gateways.iter().find(|gateway| gateway.id == name) else {
        return LabelledBox { name: name.to_owned(), notes: vec![], line: works };
    };
    let since = HumanMs(gateway.for_ms);
    let (note, line) = match read_verdict(gateway.verdict) {
        _ if gateway.remediating => ("being restarted".to_owned(), Stroke::Broken),
        Verdict::Down => (format!("down for {since}"), Stroke::Broken),
        Verdict::Unknown => (format!("unknown for {since}"), Stroke::Unseen),
        Verdict::Up if !gateway.leaving.is_empty() => ("about to go".to_owned(), Stroke::Unseen),
        Verdict::Up if !gateway.drained.is_empty() => ("drained".to_owned(), Stroke::Unseen),
        Verdict::Up => ("up".to_owned(), works),
    };
    let subject = format!("gateway {name}");
    let is_up = read_verdict(gateway.verdict) == Verdict::Up;
    let is_heard = |node: &str| status.members.iter().any(|member| member.name == node && member.fresh);
    let is_cut = |probe: &&v1::ProbeStatus| {
        let is_down = read_verdict(probe.state) == Verdict::Down;
        is_up && is_down && probe.subject == subject && is_heard(&probe.observer)
    };
    let cut = status.probes.iter().find(is_cut).map(|probe| format!("cut off from {}", probe.observer));
    let notes = [note, gateway.zone.clone()].into_iter().chain(cut).collect();
    LabelledBox { name: name.to_owned(), notes, line }
}
