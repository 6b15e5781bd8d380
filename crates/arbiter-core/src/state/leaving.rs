//! Nodes that are about to go: the one that has the permission, and those whose end AWS has announced.

use super::{ClusterState, Event, Leave};
use crate::command::{Applied, EntryId, Notice, Operation, Refusal};
use crate::ids::{GatewayId, NodeId};
use crate::planted::{Bug, planted};
use crate::time::{HumanMs, UnixMs};

/// The longest permission: a day. A job that needs more asks again, and one that has died blocks no other for good.
const LEAVE_MAX_MS: u64 = 86_400_000;

impl ClusterState {
    pub fn leave_of(&self, node: NodeId) -> Option<&Leave> {
        self.overrides.leave.as_ref().filter(|leave| leave.node == node)
    }

    /// Why the node is about to go, for people.
    pub fn why_leaving(&self, node: NodeId) -> Option<String> {
        let asked = self.leave_of(node).map(|leave| format!("{}, by {}", leave.reason, leave.by));
        asked.or_else(|| self.notices.get(&node).map(Notice::to_string))
    }

    pub(super) fn gateway_on_leave(&self) -> Option<&GatewayId> {
        Some(&self.policy.gateway_of_node(self.overrides.leave.as_ref()?.node)?.id)
    }

    /// A gateway that waits for its turn in a lifecycle hook takes the routes of the one that goes first.
    pub(super) fn heeded_notice(&self, gateway: &GatewayId) -> Option<Notice> {
        let is_next = |notice: Notice| notice != Notice::AutoScaling || self.gateway_on_leave().is_none();
        let is_its = |node: NodeId| self.policy.gateway_of_node(node).is_some_and(|it| it.id == *gateway);
        let mut heeded = self.notices.iter().filter(|(node, _)| !self.overrides.overruled.contains(node));
        let (_, notice) = heeded.find(|(node, notice)| is_its(**node) && is_next(**notice))?;
        (!planted(Bug::NoticeIgnored)).then_some(*notice)
    }

    /// A person outranks AWS. A command that sends routes to a gateway ends the effect of its notice on them.
    pub(super) fn overrule_notices(&mut self, operation: &Operation) {
        let policy = &self.policy;
        let is_wanted = |id: &GatewayId| match operation {
            Operation::Switchover { path, .. } | Operation::Pin { path, .. } => {
                policy.path(path).is_some_and(|path| path.gateway.as_ref() == Some(id))
            }
            Operation::Undrain { gateway } => gateway == id,
            Operation::Drain { gateway, .. } | Operation::DrainFor { gateway, .. } => {
                gateway != id && policy.gateways.iter().all(|other| self.is_drained(&other.id))
            }
            _ => false,
        };
        let announced = policy.gateways.iter().filter(|gateway| self.notices.contains_key(&gateway.node));
        let wanted: Vec<NodeId> = announced.filter(|it| is_wanted(&it.id)).map(|it| it.node).collect();
        self.overrides.overruled.extend(wanted);
    }

    /// Refuses planned work on this node while another one is about to go.
    pub(super) fn has_its_turn(&self, node: NodeId) -> Result<(), Refusal> {
        self.no_other_has_leave(node)?;
        if planted(Bug::AllMayGo) { Ok(()) } else { self.no_other_is_announced(node) }
    }

    /// A node that is down goes first: nothing is lost with it, and the others may wait for its repair. One that has the permission keeps it.
    fn is_next_to_go(&self, node: NodeId, is_down: bool) -> Result<(), Refusal> {
        if is_down {
            return self.no_other_has_leave(node);
        }
        self.has_its_turn(node)?;
        if self.leave_of(node).is_none() { self.no_other_is_drained(node) } else { Ok(()) }
    }

    /// # Errors
    /// Which other node has the permission to go, and why.
    pub fn no_other_has_leave(&self, node: NodeId) -> Result<(), Refusal> {
        let other = self.overrides.leave.as_ref().filter(|it| it.node != node && !planted(Bug::AllMayGo));
        other.map_or(Ok(()), |leave| Err(self.taken(leave)))
    }

    fn taken(&self, Leave { node, reason, by, owner, until }: &Leave) -> Refusal {
        let (name, left) = (self.policy.node_name(*node), HumanMs(until.since_ms(self.log_now())));
        let job = owner.as_ref().filter(|owner| *owner != by).map(|owner| format!(" for {owner}"));
        let (job, force) = (job.unwrap_or_default(), if owner.is_some() { " --force" } else { "" });
        Refusal::Other(format!(
            "{name} may go ({reason}, by {by}{job}): one at a time. That ends in {left}, or with `arbiterctl may-go {name} --done{force}`"
        ))
    }

    /// Refuses the permission while somebody may be at work on another node without it.
    fn no_other_is_drained(&self, node: NodeId) -> Result<(), Refusal> {
        let mut others = self.policy.gateways.iter().filter(|gateway| gateway.node != node);
        match others.find_map(|gateway| self.overrides.drains.get_key_value(&gateway.id)) {
            Some((gateway, reason)) => Err(Refusal::Other(format!(
                "{gateway} is drained ({reason}): one at a time. `arbiterctl undrain {gateway}` ends that"
            ))),
            None => Ok(()),
        }
    }

    fn no_other_is_announced(&self, node: NodeId) -> Result<(), Refusal> {
        // Otherwise two hooks would wait for each other.
        let goes_first = self.notices.contains_key(&node) || self.leave_of(node).is_some();
        let can_wait = |notice: Notice| notice == Notice::AutoScaling && goes_first;
        match self.notices.iter().find(|(other, notice)| **other != node && !can_wait(**notice)) {
            Some((other, notice)) => {
                Err(Refusal::Other(format!("{} is about to go: {notice}", self.policy.node_name(*other))))
            }
            None => Ok(()),
        }
    }

    /// Refuses one owner the permission of another.
    fn is_not_of_another(&self, node: NodeId, asking: Option<&String>) -> Result<(), Refusal> {
        let differs =
            |leave: &&Leave| leave.owner.as_ref().zip(asking).is_some_and(|(one, other)| one != other);
        self.leave_of(node).filter(differs).map_or(Ok(()), |leave| Err(self.taken(leave)))
    }

    pub(super) fn take_leave_back(&mut self, node: NodeId, owner: Option<&String>) -> Result<(), Refusal> {
        self.is_not_of_another(node, owner)?;
        let had_leave = self.overrides.leave.take_if(|leave| leave.node == node).is_some();

        // A host may say that it is back before the probes of the others show it.
        if had_leave && let Some(gateway) = self.policy.machine_of_node(node) {
            let now = self.log_now();
            self.instances.entry(gateway.instance.clone()).or_default().returned = Some(now);
        }
        Ok(())
    }

    /// The leader has checked before that the other nodes and paths work.
    pub(super) fn grant_leave(&mut self, leave: Leave, new_disk: bool, is_down: bool) -> Result<(), Refusal> {
        let refuse = |text: String| Err(Refusal::Other(text));
        let node = leave.node;
        self.policy
            .node(node)
            .ok_or_else(|| Refusal::Unknown { kind: "node".to_owned(), name: node.to_string() })?;
        self.is_next_to_go(node, is_down)?;
        self.is_not_of_another(node, leave.owner.as_ref())?;
        let restarted = self.overrides.restart.as_ref().map(|it| &it.gateway).or(self.start_to_come());
        if let Some(gateway) = restarted {
            return refuse(format!("{gateway} is being stopped and started: one at a time"));
        }
        self.has_no_drill()?;
        if let Some(why) = self.replaceable(node).err().filter(|_| new_disk) {
            return refuse(format!("the cluster would not admit a new disk by itself: {why}"));
        }
        // A job that asks again must not shorten the time of another one.
        let until = self.leave_of(node).map_or(leave.until, |old| old.until.max(leave.until));
        let until = until.min(self.log_now().plus_ms(LEAVE_MAX_MS));
        self.overrides.leave = Some(Leave { until, ..leave });
        Ok(())
    }

    pub(super) fn expire_leave(&mut self, at: EntryId, wall_ms: UnixMs) {
        let now = self.log_now();
        if let Some(Leave { node, reason, .. }) = self.overrides.leave.take_if(|leave| leave.until <= now) {
            self.remember(at, wall_ms, Event::LeaveExpired { node, reason });
        }
    }

    pub(super) fn end_leaving(&mut self, node: NodeId) {
        self.overrides.leave.take_if(|leave| leave.node == node);
        self.notices.remove(&node);
        self.overrides.overruled.remove(&node);
    }

    pub(super) fn apply_notice(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        node: NodeId,
        notice: Option<Notice>,
    ) -> Applied {
        let before = match notice {
            Some(notice) => self.notices.insert(node, notice),
            None => self.notices.remove(&node),
        };
        if before.is_none() && notice.is_some() {
            self.allow_tries_from(node);
        }
        if before != notice {
            self.overrides.overruled.remove(&node);
            self.remember(at, wall_ms, Event::EndAnnounced { node, notice });
        }
        Applied::Accepted
    }
}
