//! Tokens, revocations, and the one step that brings a node back, as an admin makes them.

use super::keys::Keys;
use super::members::{AGAIN_AFTER, TRIES};
use super::sim::Sim;
use super::trace::{Revocation, RevokedHost};
use arbiter_core::access::{AccessChange, AccessList, Grantee, Invitation, SecretText};
use arbiter_core::command::EntryId;
use arbiter_core::ids::{Fingerprint, NodeId, TokenId};
use arbiter_core::state::ClusterState;
use arbiter_core::time::UnixMs;
use arbiter_raft::Standing;
use std::sync::Arc;
use std::time::Duration;

impl Sim {
    /// Returns the entry of the change and the leader's state after it, if it is acknowledged.
    async fn change_access(&self, change: AccessChange) -> Option<(EntryId, Arc<ClusterState>)> {
        let raft = self.raft(self.leader()?)?;
        match raft.change_access(change, "somebody").await {
            Ok(entry) => Some((entry, Arc::clone(&raft.state().borrow()))),
            Err(error) => {
                self.trace.say(format!("a change of access is not acknowledged: {error}"));
                None
            }
        }
    }

    /// Makes a token, and uses it for a new key.
    pub async fn grant(&self, grantee: Grantee) -> Option<(Fingerprint, Arc<ClusterState>)> {
        let certificate = Fingerprint(format!("the key of {grantee:?} from {} ms", self.trace.now_ms()));
        let token = TokenId(certificate.0.clone());
        let invitation = Invitation {
            id: token.clone(),
            grantee,
            proof_key: SecretText(String::new()),
            expires: UnixMs(u64::MAX),
            by: "somebody".to_owned(),
            used_by: None,
        };

        self.change_access(AccessChange::Invite(invitation)).await?;
        let (_, state) =
            self.change_access(AccessChange::Redeem { token, certificate: certificate.clone() }).await?;
        Some((certificate, state))
    }

    /// S8 holds for the certificate from the acknowledgement on.
    pub async fn revoke(&self, change: AccessChange, certificate: Option<Fingerprint>) -> Option<()> {
        let (entry, _) = self.change_access(change).await?;
        let revoked = certificate.map(|certificate| Revocation { certificate, entry });
        self.trace.with(|record| record.revoked.extend(revoked));
        Some(())
    }

    /// `access revoke` of a node. Its host goes on running and forwarding.
    pub async fn revoke_host(&self, node: NodeId) -> Option<()> {
        let host = RevokedHost { node, acknowledged_ms: None, until_ms: None };
        self.trace.with(|record| record.revoked_hosts.push(host));
        self.revoke(AccessChange::RevokeNode { node }, self.net.keys(node).own).await?;

        let now_ms = self.trace.now_ms();
        self.trace.with(|record| {
            let host = record.revoked_hosts.iter_mut().rfind(|host| host.node == node)?;
            host.acknowledged_ms = Some(now_ms);
            Some(())
        })
    }

    pub fn is_revoked(&self, node: NodeId) -> bool {
        self.trace.with(|record| {
            record.revoked_hosts.iter().any(|host| host.node == node && host.until_ms.is_none())
        })
    }

    pub(super) fn end_revocation(&self, node: NodeId) {
        let now_ms = self.trace.now_ms();
        self.trace.with(|record| {
            for host in record.revoked_hosts.iter_mut().filter(|host| host.node == node) {
                host.until_ms.get_or_insert(now_ms);
            }
        });
    }

    /// After a recovery, root confirms the people whom no admin has revoked.
    pub async fn confirm_people(&self) -> Option<()> {
        let state = self.state(self.leader()?)?;
        let revoked = self.trace.with(|record| record.revoked.clone());

        let mut people = state.access.unconfirmed.clone()?.people;
        people.retain(|_, person| revoked.iter().all(|revoked| revoked.certificate != person.certificate));
        let confirm = AccessChange::Confirm { people: people.into_keys().collect(), nodes: Vec::new() };
        self.change_access(confirm).await.map(drop)
    }

    /// After a recovery, root confirms a node if the list has the key of its present host. Otherwise it needs a token.
    pub(super) async fn confirm_node(&self, node: NodeId) -> Option<()> {
        let state = self.state(self.leader()?)?;
        if !state.access.has_unconfirmed_node(node) {
            return Some(());
        }

        let keys = self.net.keys(node);
        let is_revoked = |revoked: &Revocation| Some(&revoked.certificate) == keys.own.as_ref();
        if !keys.are_accepted(node, &state.access)
            || self.trace.with(|record| record.revoked.iter().any(is_revoked))
        {
            return self.new_host_joins(node).await;
        }
        self.change_access(AccessChange::Confirm { people: Vec::new(), nodes: vec![node] }).await.map(drop)
    }

    /// `member invite`, and `arbiterd join` on a new host. The old one runs until the token is used.
    pub async fn new_host_joins(&self, node: NodeId) -> Option<()> {
        let (own, state) = self.grant(Grantee::Node(node)).await?;
        let AccessList { nodes, people, .. } = AccessList::clone(&state.access);
        let list = Arc::new(AccessList { nodes, people, ..AccessList::default() });

        self.end_revocation(node);
        self.wipe(node, Duration::ZERO);
        self.net.admitted(node);
        self.net
            .change_keys(node, |keys| *keys = Keys { own: Some(own), list, is_joining: true, cluster: None });
        self.trace.landed("joined-by-token");
        Some(())
    }

    /// Repeats the one step until it is acknowledged, and waits until the node votes. Returns whether it does.
    ///
    /// The step is `member replace`, or a token for a host without a key that the cluster accepts.
    pub async fn bring_back(&self, node: NodeId, by_token: bool) -> bool {
        let mut is_acknowledged = false;
        for _ in 0..TRIES {
            self.release(node);
            if !self.staying().contains(&node) || is_acknowledged && self.votes(node) {
                self.trace.with(|record| record.returning.remove(&node));
                self.end_revocation(node);
                return true;
            }

            if by_token && !is_acknowledged || self.needs_token(node) {
                is_acknowledged = self.new_host_joins(node).await.is_some();
            } else if !is_acknowledged {
                is_acknowledged =
                    self.votes(node) || self.confirm_node(node).await.is_some() && self.readmit(node).await;
            }
            tokio::time::sleep(AGAIN_AFTER).await;
        }
        false
    }

    /// The log lacks its key, or it knows the key of no voter.
    fn needs_token(&self, node: NodeId) -> bool {
        let Some(leader) = self.leader().and_then(|leader| self.raft(leader)) else { return false };
        let state = Arc::clone(&leader.state().borrow());
        let voters = leader.view().borrow().voters.clone();
        let keys = self.net.keys(node);

        let knows_one = voters
            .iter()
            .any(|voter| *voter != node && self.net.keys(*voter).are_accepted(*voter, &keys.list));
        leader.is_current(&state) && !(knows_one && keys.are_accepted(node, &state.access))
    }

    fn votes(&self, node: NodeId) -> bool {
        let Some(raft) = self.raft(node) else { return false };
        let view = raft.view().borrow().clone();
        let state = Arc::clone(&raft.state().borrow());

        let has_vote =
            view.standing == Standing::Member && view.voters.contains(&node) && view.joint.is_none();
        has_vote && state.recorded_disk(node) == Some(view.incarnation) && raft.is_current(&state)
    }

    /// After all faults have ended: completes what `life` has begun, one node after the other.
    pub async fn bring_all_back(&self) {
        let mut returning = Vec::from_iter(self.trace.with(|record| record.returning.clone()));
        returning.sort_by_key(|node| self.with(*node, |host| host.held_back));
        for node in returning {
            self.bring_back(node, false).await;
        }
    }
}
