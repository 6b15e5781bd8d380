//! The steps of a drill. They are in the log, so the route comes back whatever happens to the client or the leader.

use super::{ClusterState, Drill, Event};
use crate::command::{Applied, Cause, DrillStep, EntryId, Intent, Operation, Refusal};
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Route};
use crate::site_signal::{Reaction, Signal};
use crate::time::UnixMs;
use std::collections::VecDeque;

impl ClusterState {
    pub fn running_drill(&self) -> Option<&Drill> {
        self.drill.as_ref().filter(|drill| !drill.ahead.is_empty())
    }

    pub fn drill_of(&self, route: &RouteId) -> Option<&Drill> {
        self.running_drill().filter(|drill| drill.route == *route)
    }

    pub(super) fn has_no_drill(&self) -> Result<(), Refusal> {
        let refusal = |drill: &Drill| Refusal::Other(format!("a drill of {} is under way", drill.route));
        self.running_drill().map(refusal).map_or(Ok(()), Err)
    }

    pub(super) fn begin_drill(&mut self, at: EntryId, id: &RouteId, signal: Signal) -> Result<(), Refusal> {
        let refuse = |text: String| Err(Refusal::Other(text));
        let route = self.movable_route(id)?;
        self.halted(self.log_now()).map_or(Ok(()), Err)?;
        self.has_no_drill()?;
        if let Some(pin) = self.overrides.pins.get(id) {
            return refuse(format!("route {id} is pinned to {pin}: unpin it first"));
        }
        if let Some(node) = self.remaining().find(|node| self.why_leaving(*node).is_some()) {
            return refuse(format!("{} is about to go", self.policy.node_name(node)));
        }
        let mut gateways = route.paths.iter().filter_map(|path| self.policy.path(path)?.gateway.as_ref());
        if let Some(gateway) = gateways.find(|it| self.is_drained(it) || self.is_blocked(it)) {
            return refuse(format!("gateway {gateway} is drained, or is being restarted"));
        }
        let Some(start) =
            self.assignments.get(id).map(|it| it.path.clone()).filter(|it| route.paths.contains(it))
        else {
            return refuse(format!("{id} is on none of its paths"));
        };
        let others = route.paths.iter().filter(|path| **path != start);
        let mut ahead: VecDeque<PathId> = others.flat_map(|path| [path.clone(), start.clone()]).collect();
        if ahead.is_empty() {
            return refuse(format!("{id} has no other path"));
        }

        let withholds_pings = signal == Signal::WithheldPings;
        if withholds_pings {
            self.may_withhold_pings(route, &start)?;
            ahead.truncate(2);
        }
        self.drill = Some(Drill {
            index: at.index,
            route: id.clone(),
            start,
            ahead,
            step_began: at.index,
            left: None,
            moves: Vec::new(),
            failure: None,
            withholds_pings,
            reaction: None,
        });
        Ok(())
    }

    fn may_withhold_pings(&self, route: &Route, start: &PathId) -> Result<(), Refusal> {
        let (policy, id) = (&self.policy, &route.id);
        let why = if policy.node_of_path(start).is_none() || policy.address_of(start).is_some() {
            format!("{start} has no tunnel of its own, so no router chooses between it and another")
        } else if policy.router_of(start).is_none() {
            format!("the required pings of {start} must have one target: the router's inside address")
        } else if route.paths.first() != Some(start) {
            format!("{id} is not on its home path")
        } else if policy.manual_failback {
            "with `failback = false`, the routes would not return with the site's replies".to_owned()
        } else {
            return Ok(());
        };
        Err(Refusal::Other(why))
    }

    pub(super) fn apply_reaction(
        &mut self,
        path: &PathId,
        signal: Signal,
        reaction: Reaction,
    ) -> Result<Applied, Refusal> {
        self.policy
            .path(path)
            .ok_or_else(|| Refusal::Unknown { kind: "path".to_owned(), name: path.to_string() })?;
        if let Some(drill) =
            self.drill.as_mut().filter(|drill| !drill.ahead.is_empty() && drill.start == *path)
        {
            drill.reaction = Some(reaction);
        }

        let known = self.reactions.entry(path.clone()).or_default();
        match signal {
            // That says nothing about the router.
            _ if reaction == Reaction::StaysWithOthers => {}
            Signal::UntoldMove => {}
            Signal::Move => known.to_move = Some(reaction),
            Signal::WithheldPings => known.to_withheld_pings = Some(reaction),
        }
        Ok(Applied::Accepted)
    }

    /// Whether a drill tries now what the router of this path does without replies to its pings.
    pub fn drills_pings(&self, path: &PathId) -> bool {
        self.running_drill().and_then(Drill::withholds_on) == Some(path)
    }

    /// Whether the gateway of this path may withhold its replies to the router's pings.
    pub fn has_ping_signal(&self, path: &PathId) -> bool {
        let has_followed = self.reactions.get(path).is_some_and(|known| known.leaves_within_ms().is_some());
        // The replies return by themselves when the signal ends, so the routes must do so, too.
        (self.drills_pings(path) || has_followed) && !self.policy.manual_failback
    }

    /// After a step that has failed, only the move back is left.
    pub(super) fn apply_drill_step(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        step: &DrillStep,
    ) -> Result<Applied, Refusal> {
        let over = || Refusal::Other("this step of the drill is over".to_owned());
        let drill = self.drill.as_mut().filter(|drill| drill.step_began == step.began).ok_or_else(over)?;
        let path = drill.ahead.pop_front().ok_or_else(over)?;
        drill.step_began = at.index;
        drill.moves.extend(step.made.clone());
        match drill.left.take().or_else(|| step.failure.clone()) {
            None if drill.withholds_pings && step.made.is_none() => {}
            None => {
                let is_verified = step.made.as_ref().is_some_and(|made| made.is_verified == Some(true));
                self.note_proof(wall_ms, path, is_verified);
            }
            Some(why) => {
                self.proved.retain(|proved, _| *proved != path || step.made.is_none());
                drill.ahead.truncate(usize::from(path != drill.start && !planted(Bug::DrillStaysAway)));
                add_failure(drill, why);
            }
        }
        self.note_end_of_drill(at, wall_ms);
        Ok(Applied::Accepted)
    }

    /// Called when a route has left `from`.
    pub(super) fn note_failure_in_drill(&mut self, route: &RouteId, from: &PathId, intent: &Intent) {
        let cause = intent.cause;
        let finding = intent.reasons.first().filter(|_| cause == Cause::TakenBack);
        let finding = finding.map(|reason| format!(": {reason}")).unwrap_or_default();

        let is_its_path = |drill: &&mut Drill| {
            drill.route == *route && drill.left.is_none() && drill.ahead.front() == Some(from)
        };
        if let Some(drill) = self.drill.as_mut().filter(is_its_path).filter(|_| cause.is_failure()) {
            drill.left = Some(format!(
                "{from} has not carried the traffic, so {route} had to leave it again ({cause}){finding}"
            ));
        }
    }

    /// An operator who places or changes the route has the last word.
    pub(super) fn overrule_drill(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        operation: &Operation,
        before: &Policy,
    ) {
        let Some(drill) = self.drill.as_mut().filter(|drill| !drill.ahead.is_empty()) else { return };
        let why = match operation {
            Operation::Switchover { route, path, .. } | Operation::Pin { route, path, .. }
                if *route == drill.route =>
            {
                format!("an operator has sent {route} to {path}")
            }
            _ if before.route(&drill.route) != self.policy.route(&drill.route) => {
                format!("a new policy has changed {}", drill.route)
            }
            _ => return,
        };
        drill.ahead.clear();
        add_failure(drill, why);
        self.note_end_of_drill(at, wall_ms);
    }

    fn note_end_of_drill(&mut self, at: EntryId, wall_ms: UnixMs) {
        if let Some(Drill { route, failure, .. }) = self.drill.clone().filter(|drill| drill.ahead.is_empty())
        {
            self.remember(at, wall_ms, Event::DrillEnded { route, failure });
        }
    }
}

/// There are at most two: on the way there, and on the way back.
fn add_failure(drill: &mut Drill, why: String) {
    drill.failure = Some(match drill.failure.take() {
        Some(first) => format!("{first}; then {why}"),
        None => why,
    });
}
