//! Every change of the access list, and why one is refused.

use super::{AccessList, Grantee, Invitation, Person, SecretText, root_on};
use crate::ids::{Fingerprint, NodeId, TokenId};
use crate::time::{UnixMs, Utc};
use serde::{Deserialize, Serialize};

/// The most entries of each kind. With them, the list still fits into one entry of the log.
pub(super) const ENTRIES_MAX: usize = 1_000;

/// More than a policy can have receivers.
const SECRETS_MAX: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AccessChange {
    /// It replaces the grantee's earlier token. The earlier certificate stays until the new token is used.
    Invite(Invitation),
    /// Somebody has shown the password of this token.
    Redeem {
        token: TokenId,
        certificate: Fingerprint,
    },
    /// Also ends the unused tokens that this person has made.
    Revoke {
        name: String,
    },
    /// Ends the node's key and its disk, its token, and the unused tokens that root has made there.
    RevokeNode {
        node: NodeId,
    },
    /// Root lets these count again after a recovery.
    Confirm {
        people: Vec<String>,
        nodes: Vec<NodeId>,
    },
    KeepNodes,
    /// A node has another certificate now. `None`: one of a foreign authority.
    Keep {
        node: NodeId,
        certificate: Option<Fingerprint>,
    },
    SetSecret {
        name: String,
        secret: Option<SecretText>,
    },
    /// The first list, for a log that was formed without one.
    Restore(AccessList),
}

/// A change without its secrets, for the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AccessEvent {
    Invited(Grantee),
    Joined(Grantee),
    Revoked { name: String },
    NodeRevoked { node: NodeId },
    Confirmed { people: Vec<String>, nodes: Vec<NodeId> },
    KeepsNodes,
    NewCertificate { node: NodeId },
    SecretChanged { name: String },
    Restored,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessRefusal {
    #[error(
        "the cluster does not know this token: it is for another cluster, or it was revoked, or a newer one has replaced it"
    )]
    UnknownToken,
    #[error("this token was used already, and is good for one use")]
    UsedToken,
    #[error("this token expired at {}", Utc(.0.0))]
    ExpiredToken(UnixMs),
    #[error("the access list is full: it has {most} {what}")]
    Full { what: &'static str, most: usize },
}

impl AccessList {
    /// Returns `None` if the change is made already. `now` is the wall clock in the entry, so all nodes decide alike.
    ///
    /// # Errors
    /// The list is unchanged.
    pub fn change(
        &mut self,
        change: &AccessChange,
        now: UnixMs,
    ) -> Result<Option<AccessEvent>, AccessRefusal> {
        let event = match change {
            AccessChange::Invite(invitation) => self.invite(invitation)?,
            AccessChange::Redeem { token, certificate } => self.redeem(token, certificate, now)?,
            AccessChange::Revoke { name } => Some(self.revoke(name, now)?),
            AccessChange::RevokeNode { node } => {
                self.end_key(*node, now);
                self.dismiss(*node);
                return Ok(Some(AccessEvent::NodeRevoked { node: *node }));
            }
            AccessChange::Confirm { people, nodes } => self.confirm(people, nodes)?,
            AccessChange::KeepNodes => {
                (!std::mem::replace(&mut self.keeps_nodes, true)).then_some(AccessEvent::KeepsNodes)
            }
            AccessChange::Keep { node, certificate } => self.keep(*node, certificate.as_ref()),
            AccessChange::SetSecret { name, secret } => self.set_secret(name, secret.as_ref())?,
            AccessChange::Restore(list) if list.serial > self.serial => {
                self.clone_from(list);
                return Ok(Some(AccessEvent::Restored));
            }
            AccessChange::Restore(_) => None,
        };

        self.serial = self.serial.saturating_add(event.is_some().into());
        Ok(event)
    }

    fn invite(&mut self, new: &Invitation) -> Result<Option<AccessEvent>, AccessRefusal> {
        if self.invitation(&new.id).is_some() {
            return Ok(None);
        }

        self.invitations.retain(|old| !old.grantee.is_same(&new.grantee));
        has_room(self.invitations.len(), ENTRIES_MAX, "people and nodes")?;
        self.invitations.push(new.clone());
        Ok(Some(AccessEvent::Invited(new.grantee.clone())))
    }

    fn redeem(
        &mut self,
        token: &TokenId,
        certificate: &Fingerprint,
        now: UnixMs,
    ) -> Result<Option<AccessEvent>, AccessRefusal> {
        let invitation =
            self.invitations.iter_mut().find(|it| it.id == *token).ok_or(AccessRefusal::UnknownToken)?;
        match &invitation.used_by {
            Some(used_by) if used_by == certificate => return Ok(None),
            Some(_) => return Err(AccessRefusal::UsedToken),
            None if now > invitation.expires => return Err(AccessRefusal::ExpiredToken(invitation.expires)),
            None => invitation.used_by = Some(certificate.clone()),
        }

        let certificate = certificate.clone();
        let grantee = invitation.grantee.clone();
        match &grantee {
            Grantee::Node(node) => {
                self.forget_unconfirmed_node(*node);
                self.nodes.insert(*node, certificate);
            }
            Grantee::Person { name, role } => {
                self.forget_unconfirmed_person(name);
                self.people.insert(name.clone(), Person { role: *role, certificate });
            }
        }
        Ok(Some(AccessEvent::Joined(grantee)))
    }

    fn confirm(&mut self, people: &[String], nodes: &[NodeId]) -> Result<Option<AccessEvent>, AccessRefusal> {
        let Some(unconfirmed) = &mut self.unconfirmed else { return Ok(None) };
        has_room(unconfirmed.confirmed_names.len() + people.len(), ENTRIES_MAX, "confirmed people")?;

        let mut is_new = false;
        for name in people {
            is_new |= unconfirmed.confirmed_names.insert(name.clone());
            self.people.extend(unconfirmed.people.remove_entry(name));
        }
        for node in nodes {
            is_new |= unconfirmed.nodes.remove(node);
        }
        Ok(is_new.then(|| AccessEvent::Confirmed { people: people.to_vec(), nodes: nodes.to_vec() }))
    }

    fn revoke(&mut self, name: &str, now: UnixMs) -> Result<AccessEvent, AccessRefusal> {
        // A listed person can always be removed: without the entry, nothing vouches for the certificate.
        let room = has_room(self.revoked.len(), ENTRIES_MAX, "removed people");
        if room.is_ok() || self.revoked.contains_key(name) {
            let since = self.revoked.entry(name.to_owned()).or_default();
            *since = now.max(*since);
        } else if !self.people.contains_key(name) && self.unconfirmed_person(name).is_none() {
            room?;
        }

        let is_theirs =
            |it: &Invitation| it.grantee.person() == Some(name) || it.by == name && it.used_by.is_none();
        self.invitations.retain(|invitation| !is_theirs(invitation));
        self.people.remove(name);
        self.forget_unconfirmed_person(name);
        Ok(AccessEvent::Revoked { name: name.to_owned() })
    }

    /// Refuses every certificate that the node has until now.
    pub(crate) fn end_key(&mut self, node: NodeId, now: UnixMs) {
        self.nodes.remove(&node);
        self.distrust_earlier_hosts(node, now);
        self.serial = self.serial.saturating_add(1);
    }

    /// Refuses the node's certificates except the listed one, and the unused tokens that root has made with them.
    pub(crate) fn distrust_earlier_hosts(&mut self, node: NodeId, now: UnixMs) {
        let since = self.revoked_nodes.entry(node).or_default();
        *since = now.max(*since);
        self.end_tokens_of_root(node);
    }

    /// Ends the tokens for and by a node that leaves.
    pub(crate) fn dismiss(&mut self, node: NodeId) {
        if self.is_unused() {
            return;
        }
        self.invitations.retain(|invitation| invitation.grantee != Grantee::Node(node));
        self.forget_unconfirmed_node(node);
        self.end_tokens_of_root(node);
        self.serial = self.serial.saturating_add(1);
    }

    /// Ends the tokens by a node whose host may be replaced.
    pub(crate) fn expect_new_host(&mut self, node: NodeId) {
        self.end_tokens_of_root(node);
        self.serial = self.serial.saturating_add(1);
    }

    fn end_tokens_of_root(&mut self, node: NodeId) {
        let root = root_on(node);
        self.invitations.retain(|invitation| invitation.by != root || invitation.used_by.is_some());
    }

    fn keep(&mut self, node: NodeId, certificate: Option<&Fingerprint>) -> Option<AccessEvent> {
        if !self.keeps_nodes || self.nodes.get(&node) == certificate {
            return None;
        }

        self.nodes.remove(&node);
        self.nodes.extend(certificate.map(|certificate| (node, certificate.clone())));
        Some(AccessEvent::NewCertificate { node })
    }

    fn set_secret(
        &mut self,
        name: &str,
        secret: Option<&SecretText>,
    ) -> Result<Option<AccessEvent>, AccessRefusal> {
        if self.secrets.get(name) == secret {
            return Ok(None);
        }

        self.secrets.remove(name);
        if let Some(secret) = secret {
            has_room(self.secrets.len(), SECRETS_MAX, "secrets")?;
            self.secrets.insert(name.to_owned(), secret.clone());
        }
        Ok(Some(AccessEvent::SecretChanged { name: name.to_owned() }))
    }
}

const fn has_room(count: usize, most: usize, what: &'static str) -> Result<(), AccessRefusal> {
    if count < most { Ok(()) } else { Err(AccessRefusal::Full { what, most }) }
}
