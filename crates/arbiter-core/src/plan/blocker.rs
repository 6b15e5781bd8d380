//! What keeps the cluster from carrying out its plan. Every text about the future asks for it first, so that none promises what won't
//! happen.

use super::{Lack, Situation};
use crate::command::{Action, Mode};
use crate::health::{Alarm, Code};
use crate::ids::RouteId;
use crate::majority::majority_of;
use crate::policy::Route;
use crate::time::HumanMs;
use std::collections::BTreeSet;
use std::fmt;

const GRANT: &str = "Grant the permission that `arbiterctl doctor` names";

/// What the cluster may be about to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Act {
    Move,
    Restart,
    /// Start a gateway that it has stopped. A pause does not prevent this.
    Start,
    /// Write into the log.
    Record,
}

/// Why the cluster does not do something now, and what ends that.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocker {
    pub why: String,
    pub remedy: &'static str,
    pub ends_by_itself: bool,
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.why, self.remedy)
    }
}

impl Situation<'_> {
    pub(super) fn has_arrived(&self, route: &Route) -> bool {
        crate::address::has_arrived(self.state, self.evidence, self.now, route)
    }

    /// What keeps the cluster from moving this route now.
    pub fn blocker_of(&self, route: &RouteId) -> Option<Blocker> {
        let yielded = self.evidence.yielded.get(route).map(|owner| Blocker {
            why: format!("cluster {owner} has claimed it"),
            remedy: "Take the route out of one of the two policies",
            ends_by_itself: false,
        });
        yielded.or_else(|| self.own_blocker_of(route))
    }

    /// Whether the cluster could move this route if it were the owner, now or after a wait.
    pub fn can_move(&self, route: &RouteId) -> bool {
        self.own_blocker_of(route).is_none_or(|blocker| blocker.ends_by_itself)
    }

    fn own_blocker_of(&self, route: &RouteId) -> Option<Blocker> {
        self.blocker(Act::Move).or_else(|| {
            let tables = self.only_denied_in()?;
            let table = self.denial_of(self.state.policy.route(route)?, tables)?;
            Some(Blocker {
                why: format!("EC2 denies the call that moves routes in {table}"),
                remedy: GRANT,
                ends_by_itself: false,
            })
        })
    }

    /// Whether EC2 denies every node a call that the move of this route may need.
    pub(super) fn is_denied(&self, route: &Route) -> bool {
        self.lack == Lack::Moves && self.only_denied_in().is_none_or(|it| self.denial_of(route, it).is_some())
    }

    /// The one of these tables and roles that a move of the route needs.
    fn denial_of<'t>(&self, route: &Route, denied: &'t BTreeSet<String>) -> Option<&'t String> {
        let mut moved = std::iter::once(route).chain(self.state.policy.moves_with(route));
        moved.find_map(|it| denied.get(it.table()).or_else(|| denied.get(&it.role.as_ref()?.arn)))
    }

    /// What keeps the cluster from making this call now.
    pub fn blocker_of_call(&self, action: &Action) -> Option<Blocker> {
        match action {
            Action::SetRoute { route, .. } => self.blocker_of(route),
            Action::Stop { .. } => self.blocker(Act::Restart),
            Action::Start { .. } => self.blocker(Act::Start),
        }
    }

    /// The route tables in which no route can move, if routes in other tables can.
    pub fn only_denied_in(&self) -> Option<&BTreeSet<String>> {
        let tables = self.denied_tables.filter(|tables| self.lack == Lack::Moves && !tables.is_empty())?;
        self.state.policy.routes.iter().any(|route| self.denial_of(route, tables).is_none()).then_some(tables)
    }

    /// What keeps the cluster from acting now, on any route or gateway.
    pub fn blocker(&self, act: Act) -> Option<Blocker> {
        let of = |why: &str, remedy| Some(Blocker { why: why.to_owned(), remedy, ends_by_itself: false });
        if let Lack::Majority { working, voters } = self.lack {
            return Some(without_majority(working, voters));
        }
        let overrides = &self.state.overrides;
        let asks_people = matches!(act, Act::Move | Act::Restart);
        if asks_people && overrides.mode == Mode::Observe {
            return of("the cluster is in observe mode", "`arbiterctl mode act` lets it act");
        }
        if let Some(pause) = overrides.pause.as_ref().filter(|_| asks_people) {
            let why = format!("the cluster is paused ({}, by {})", pause.reason, pause.by);
            return of(&why, "`arbiterctl resume` ends the pause");
        }
        if asks_people && self.state.recovered_at.is_some() && self.state.too_young(self.now).is_some() {
            let wait = HumanMs(self.state.first_wait_ms());
            let why = format!("a recovered cluster changes nothing in its first {wait}");
            return Some(Blocker { why, remedy: "That ends by itself", ends_by_itself: true });
        }
        match (self.lack, act) {
            (Lack::Provider, Act::Move | Act::Restart | Act::Start) => {
                of("no node reaches EC2", "Restore the connection to the EC2 API")
            }
            (Lack::Moves, Act::Move) if self.only_denied_in().is_none() => {
                of("EC2 denies every node a call that moves routes", GRANT)
            }
            (Lack::Restarts, Act::Restart | Act::Start) => {
                of("EC2 denies every node a call that stops or starts gateways", GRANT)
            }
            _ => None,
        }
    }
}

fn without_majority(working: usize, voters: usize) -> Blocker {
    let needed = majority_of(voters);
    let why = match working {
        _ if voters == 0 => "the cluster is not formed".to_owned(),
        _ if working >= needed => "the cluster has no leader".to_owned(),
        _ => format!("there is no majority: {working} of {voters} nodes work, and {needed} are needed"),
    };
    Blocker {
        why,
        remedy: "Start the silent nodes: `arbiterctl members --stale` shows them",
        ends_by_itself: false,
    }
}

/// Alarms whose usual remedy is to wait until the cluster acts.
const WAIT_FOR: &[(Code, Act)] = &[
    (Code::AwayFromHome, Act::Move),
    (Code::GatewayDown, Act::Restart),
    (Code::RestartWaits, Act::Restart),
    (Code::Remediating, Act::Start),
    (Code::StartFails, Act::Start),
    (Code::NewCluster, Act::Record),
    (Code::Unsettled, Act::Record),
];

/// Replaces the advice to wait for what the cluster does not do now.
pub(super) fn correct_remedies(situation: &Situation<'_>, alarms: &mut [Alarm]) {
    for alarm in alarms.iter_mut().filter(|alarm| alarm.remedy.is_none()) {
        let blocker = WAIT_FOR.iter().find(|(code, _)| *code == alarm.code).and_then(|(_, act)| match act {
            Act::Move => situation.blocker_of(&alarm.subject.as_str().into()),
            _ => situation.blocker(*act),
        });
        alarm.remedy = blocker
            .filter(|blocker| !blocker.ends_by_itself)
            .map(|blocker| format!("waiting does not help: {blocker}"));
    }
}
