//! The state at one moment: the simulated AWS account, the call log, and the status of the nodes.

use super::environment::Environment;
use super::watch::View;
use crate::calllog::{CallRecord, Outcome};
use crate::reference::{GATEWAYS, Gateway, Node, gateway_of_interface};
use crate::world::{Destination, InstanceState, ON_PREMISES, World};
use arbiter_proto::v1::{ProbeStatus, RouteStatus, StatusReply, Verdict};
use std::collections::BTreeMap;

/// The state at one moment.
#[derive(Debug)]
pub(crate) struct Snapshot {
    /// The nodes of the cluster.
    pub nodes: &'static [Node],
    pub world: World,
    pub views: BTreeMap<Node, View>,
    /// The calls that change something, after the mark.
    pub mutations: Vec<CallRecord>,
}

/// Why a condition does not hold.
#[derive(Debug)]
pub(crate) enum Unmet {
    /// It may hold later. The text says what is missing.
    NotYet(String),
    /// It can't hold any more, so waiting makes no sense. The text says what is wrong.
    Never(String),
}

impl Unmet {
    /// What is missing or wrong.
    pub fn words(self) -> String {
        match self {
            Self::NotYet(words) | Self::Never(words) => words,
        }
    }
}

impl From<String> for Unmet {
    fn from(missing: String) -> Self {
        Self::NotYet(missing)
    }
}

impl From<&str> for Unmet {
    fn from(missing: &str) -> Self {
        Self::NotYet(missing.to_owned())
    }
}

impl Environment {
    /// Takes a snapshot, with the calls after number `mark`.
    pub fn look(&self, mark: u64) -> anyhow::Result<Snapshot> {
        let slice = self.endpoint.calls().mutations_since(mark);
        anyhow::ensure!(slice.complete, "EC2's log has dropped calls, so the calls can't be checked");
        let world = self.endpoint.world().snapshot();
        Ok(Snapshot { nodes: &Node::ALL, world, views: self.watch.views(), mutations: slice.calls })
    }
}

impl Snapshot {
    /// The gateway that the table's route points at; none if it points elsewhere.
    pub fn points_at(&self, table: &str) -> Option<Gateway> {
        points_at(&self.world, table)
    }

    /// The status of a node, if it answers.
    pub fn status(&self, node: Node) -> Result<&StatusReply, Unmet> {
        let view = self.views.get(&node).map(|view| &view.status);
        view.ok_or_else(|| Unmet::NotYet(format!("{node} does not answer")))
    }

    /// The leader: the node that reports itself as the leader of the newest term, and has begun its epoch.
    pub fn leader(&self) -> Option<Node> {
        let newest = self.views.values().map(|view| view.status.term).max()?;
        let leads = |(node, view): &(&Node, &View)| {
            view.status.term == newest && view.status.leader == node.name() && view.status.epoch > 0
        };
        self.views.iter().find(leads).map(|(node, _)| *node)
    }

    /// The leader and its status.
    pub fn leader_status(&self) -> Result<(Node, &StatusReply), Unmet> {
        let leader = self.leader().ok_or("no node is the leader")?;
        Ok((leader, self.status(leader)?))
    }

    /// Returns the leader. Fails unless everything is healthy: all nodes follow one leader, every probe is Up, every route is at home
    /// in EC2 and in the leader's state, and no call is unsettled.
    pub fn check_healthy(&self) -> Result<Node, Unmet> {
        let (leader, status) = self.leader_status()?;
        for node in self.nodes {
            let follows = &self.status(*node)?.leader;
            require(follows == leader.name(), || format!("{node} follows `{follows}` instead of {leader}"))?;
        }
        for member in &status.members {
            require(member.fresh, || format!("{leader} gets no reports from {}", member.name))?;
        }
        for probe in &status.probes {
            let up = probe.state() == Verdict::Up;
            require(up, || {
                format!("{}'s probe {} is {}", probe.observer, probe.id, verdict_name(probe.state()))
            })?;
        }
        for gateway in GATEWAYS {
            let state = self.world.instances.get(gateway.instance).map(|instance| instance.state);
            require(state == Some(InstanceState::Running), || format!("{} is {state:?}", gateway.node))?;
            let there = self.points_at(gateway.table).map(|it| it.node);
            let route = route(status, gateway.route)?;
            let home = there == Some(gateway.node) && route.committed == route.home && route.right;
            require(home, || {
                let of_it = status.alarms.iter().filter(|alarm| alarm.subject == gateway.route);
                let alarms: Vec<_> =
                    of_it.map(|alarm| format!("{}: {}", alarm.title, alarm.detail)).collect();
                let (committed, why) =
                    (&route.committed, route.why.iter().chain(&alarms).map(String::as_str));
                let why: Vec<_> = why.collect();
                format!(
                    "{} is not on its home path; for {leader}, the committed path is `{committed}`: {}",
                    gateway.route,
                    why.join("; ")
                )
            })?;
        }
        require(status.unsettled.is_empty(), || "the outcome of a call is not known yet".to_owned())?;
        require(status.remediating.is_empty(), || {
            format!("{} is being stopped and started", status.remediating)
        })?;
        let open = self.mutations.iter().any(|call| call.outcome == Outcome::Pending);
        require(!open, || "a call to EC2 is under way".to_owned())?;
        Ok(leader)
    }
}

/// The gateway that the table's route points at; none if it points elsewhere.
pub(crate) fn points_at(world: &World, table: &str) -> Option<Gateway> {
    let destination = Destination::parse(ON_PREMISES).ok()?;
    let route = world.tables.get(table)?.static_route(&destination)?;
    gateway_of_interface(route.target.id())
}

/// A route in a node's status.
pub(crate) fn route<'a>(status: &'a StatusReply, name: &str) -> Result<&'a RouteStatus, Unmet> {
    let route = status.routes.iter().find(|route| route.id == name);
    route.ok_or_else(|| Unmet::NotYet(format!("the status has no route {name}")))
}

/// A probe in a node's status.
pub(crate) fn probe<'a>(status: &'a StatusReply, name: &str) -> Result<&'a ProbeStatus, Unmet> {
    let probe = status.probes.iter().find(|probe| probe.id == name);
    probe.ok_or_else(|| Unmet::NotYet(format!("the status has no probe {name}")))
}

/// Fails with `missing` unless the condition holds.
pub(crate) fn require(holds: bool, missing: impl FnOnce() -> String) -> Result<(), Unmet> {
    if holds { Ok(()) } else { Err(Unmet::NotYet(missing())) }
}

pub(crate) const fn verdict_name(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Up => "Up",
        Verdict::Unknown => "Unknown",
        Verdict::Down => "Down",
    }
}
