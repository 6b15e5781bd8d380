//! The nodes of the cluster according to the log: how their records change, and who has a say.

use super::{ClusterState, Event, Member, Membership};
use crate::command::{Applied, EntryId, MemberStep, Refusal};
use crate::ids::{GatewayId, Incarnation, NodeId};
use crate::time::UnixMs;
use std::sync::Arc;

type Answer = Result<Applied, Refusal>;

impl ClusterState {
    pub fn was_removed(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| member.place == Membership::Removed)
    }

    /// Whether the node's last host was revoked, and no other one is admitted yet.
    pub fn has_revoked_host(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| member.is_revoked && member.place != Membership::Removed)
    }

    /// The same for the node of a gateway, or of a witness that the cluster may restart.
    pub fn is_revoked(&self, gateway: &GatewayId) -> bool {
        self.policy.machine(gateway).is_some_and(|machine| self.has_revoked_host(machine.node))
    }

    /// The disk with which the node was admitted.
    pub fn recorded_disk(&self, node: NodeId) -> Option<Incarnation> {
        self.members.get(&node)?.incarnation
    }

    /// The address that the node has got with a replacement.
    pub fn recorded_address(&self, node: NodeId) -> Option<&String> {
        self.members.get(&node)?.address.as_ref()
    }

    /// A node of a new cluster has no record until it joins. In a recovered cluster every member has one.
    pub fn place_of(&self, node: NodeId) -> Membership {
        match self.members.get(&node) {
            Some(member) => member.place,
            None if self.recovered_at.is_some() => Membership::Vacant,
            None => Membership::In,
        }
    }

    /// Whether the reports and requests of this node count.
    ///
    /// # Errors
    /// Why they don't.
    pub fn has_say(&self, node: NodeId) -> Result<(), Refusal> {
        self.is_confirmed(node)?;
        match self.place_of(node) {
            Membership::In | Membership::Leaving => Ok(()),
            Membership::Vacant if self.access.needs_token(node) => {
                Err(Refusal::NeedsToken { name: self.policy.node_name(node) })
            }
            Membership::Vacant => Err(Refusal::Vacant { name: self.policy.node_name(node) }),
            Membership::Removed => Err(Refusal::Removed { node }),
        }
    }

    /// Refuses the key that a node had before a recovery, until root has confirmed it.
    fn is_confirmed(&self, node: NodeId) -> Result<(), Refusal> {
        if !self.access.has_unconfirmed_node(node) {
            return Ok(());
        }

        let name = self.policy.node_name(node);
        Err(Refusal::Other(format!(
            "the cluster was recovered without {name}, and may have missed its revocation. If its host can be trusted, run `sudo arbiterctl \
             access confirm {name}` on the recovered node, and then `arbiterctl member replace {name}`. A new host takes a token instead: \
             `arbiterctl member invite {name}`"
        )))
    }

    /// Whether the next disk that the node shows is admitted.
    pub fn awaits_disk(&self, node: NodeId) -> bool {
        self.place_of(node) == Membership::In && self.recorded_disk(node).is_none()
    }

    /// The recorded nodes that have a say.
    pub fn remaining(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.keys().copied().filter(|node| self.has_say(*node).is_ok())
    }

    /// One step of a membership change.
    pub(super) fn member_step(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        node: NodeId,
        step: MemberStep,
        by: &str,
    ) -> Answer {
        if self.was_removed(node) {
            return if step == MemberStep::Removed {
                Ok(Applied::Repeated)
            } else {
                Err(Refusal::Removed { node })
            };
        }
        let place = match step {
            MemberStep::Remove => {
                self.has_no_gateway(node)?;
                Membership::Leaving
            }
            MemberStep::Removed => Membership::Removed,
            MemberStep::Add | MemberStep::Promote => {
                self.is_confirmed(node)?;
                self.is_not_leaving(node)?
            }
        };

        let member = self.members.entry(node).or_default();
        member.place = place;
        member.gets_vote = step == MemberStep::Promote;
        if step == MemberStep::Add {
            member.address = None;
        }

        if place == Membership::Removed {
            member.vacate(place);
            self.end_leaving(node);
            Arc::make_mut(&mut self.access).dismiss(node);
        }
        self.remember(at, wall_ms, Event::MemberChanged { by: by.to_owned(), node, step });
        Ok(Applied::Accepted)
    }

    fn is_not_leaving(&self, node: NodeId) -> Result<Membership, Refusal> {
        if self.members.get(&node).is_some_and(|member| member.place == Membership::Leaving) {
            return Err(Refusal::Other(format!("the removal of node {node} is under way")));
        }
        Ok(Membership::In)
    }

    /// Only a gateway's own node can tell whether its tunnel works, so it can't be removed.
    fn has_no_gateway(&self, node: NodeId) -> Result<(), Refusal> {
        let Some(gateway) = self.policy.gateway_of_node(node) else { return Ok(()) };
        let (gateway, name) = (&gateway.id, self.policy.node_name(node));
        Err(Refusal::Other(format!(
            "node {name} speaks for gateway {gateway}: apply a policy without this gateway first (`arbiterctl policy \
             apply`). To end the trust in its host, run `arbiterctl access revoke {name}`"
        )))
    }

    /// An operator replaces the node's disk. Its key stays, because an unused token does not show that the host is replaced too. In case it is,
    /// the tokens that root has made there end.
    pub(super) fn readmit(
        &mut self,
        node: NodeId,
        incarnation: Option<Incarnation>,
        address: Option<&String>,
        wall_ms: UnixMs,
    ) -> Result<(), Refusal> {
        self.is_confirmed(node)?;
        let member = self.make_way(node)?;
        if let Some(incarnation) = incarnation {
            member.admit(incarnation);
        }
        if address.is_some() {
            member.address = address.cloned();
        }

        if self.access.expects_host(node, wall_ms) {
            Arc::make_mut(&mut self.access).expect_new_host(node);
        }
        Ok(())
    }

    /// Excludes the node's disk, and admits the next one that it shows. A node that is no member becomes a voter.
    pub(super) fn make_way(&mut self, node: NodeId) -> Result<&mut Member, Refusal> {
        if self.was_removed(node) {
            return Err(Refusal::Removed { node });
        }

        let member =
            self.members.entry(node).or_insert_with(|| Member { gets_vote: true, ..Member::default() });
        member.vacate(if member.place == Membership::Vacant { Membership::In } else { member.place });
        Ok(member)
    }

    /// A disk is admitted only if none is recorded for its node. A node with a wiped disk has forgotten its votes, and
    /// could vote again.
    pub(super) fn admit(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        node: NodeId,
        incarnation: Incarnation,
    ) -> Answer {
        if self.members.contains_key(&node) {
            self.has_say(node)?;
        }
        let member = self.members.entry(node).or_default();
        match member.incarnation {
            Some(known) if known == incarnation => Ok(Applied::Repeated),
            Some(_) => Err(Refusal::OtherIncarnation { node }),
            None => {
                member.admit(incarnation);
                self.remember(at, wall_ms, Event::Admitted { node, incarnation });
                Ok(Applied::Accepted)
            }
        }
    }
}
