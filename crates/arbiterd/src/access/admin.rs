//! What operators ask of the access list.

use super::{Access, hash};
use crate::admin::member_change::node_of;
use crate::admin::operation::name;
use crate::rights::may_change_access;
use arbiter_access::VALID_MS_MAX;
use arbiter_core::access::{AccessChange, AccessList, Grantee, Invitation, SecretText, is_name_of_root};
use arbiter_core::ids::{NodeId, TokenId};
use arbiter_core::time::{HumanMs, UnixMs};
use arbiter_notify::channel::SECRET_BYTES_MAX;
use arbiter_proto::v1;
use arbiter_proto::v1::change_access_request::Change;
use arbiter_tls::{Credentials, Identity, Who};
use std::collections::BTreeMap;
use tonic::Status;

impl Access {
    pub fn reply(&self) -> v1::AccessReply {
        self.reply_with(&self.list())
    }

    fn reply_with(&self, list: &AccessList) -> v1::AccessReply {
        let state = self.state();
        let policy = self.policy();
        let addresses = self.addresses();

        // A removed node keeps its key only so that it can be told of its removal. Clients must not accept it.
        let nodes = policy.nodes.iter().filter(|node| !state.was_removed(node.id)).map(|node| {
            let token = list
                .invitations
                .iter()
                .find(|it| it.grantee == Grantee::Node(node.id) && it.used_by.is_none());
            v1::NodeAccess {
                id: node.id.0,
                name: node.name.clone(),
                address: addresses.get(&node.id).cloned().unwrap_or_default(),
                certificate: list.nodes.get(&node.id).cloned().unwrap_or_default().0,
                token_expires_wall_ms: token.map(|it| it.expires.0),
                unconfirmed: list.has_unconfirmed_node(node.id),
            }
        });

        v1::AccessReply {
            cluster: policy.cluster.clone(),
            serial: list.serial,
            nodes: nodes.collect(),
            people: people(list),
            has_authority: self.trust.credentials().is_some() && !self.trust.has_joined(),
            wall_ms: self.clock.wall_ms().0,
        }
    }

    pub async fn change(&self, change: Option<Change>, by: String) -> Result<v1::AccessReply, Status> {
        let by = name("operator", by)?;
        let change = match change {
            Some(Change::Invite(invite)) => AccessChange::Invite(self.read_invitation(invite, &by)?),
            Some(Change::Revoke(person)) => self.read_revocation(name("person", person)?, &by)?,
            Some(Change::RevokeNode(node)) => self.read_node_revocation(&node)?,
            Some(Change::Confirm(confirm)) => self.read_confirmation(confirm.names)?,
            Some(Change::KeepNodes(_)) => self.require_own_rules().map(|()| AccessChange::KeepNodes)?,
            Some(Change::SetSecret(secret)) => read_secret(secret)?,
            None => {
                return Err(Status::invalid_argument(
                    "unknown or missing change: upgrade the nodes first; nothing was done",
                ));
            }
        };

        if self.trust.credentials().is_some() {
            may_change_access(&by, &change)?;
        }
        // Nodes that have joined by a token are on the list already.
        if change == AccessChange::KeepNodes && self.trust.has_joined() {
            return Ok(self.reply());
        }

        let list = self.commit(change, &by).await?;
        Ok(self.reply_with(&list))
    }

    /// The change that has made them needless is committed, whatever happens here.
    pub async fn delete_secrets(&self, names: Vec<&String>, by: &str) {
        for name in names {
            let deletion = AccessChange::SetSecret { name: name.clone(), secret: None };
            if let Err(error) = self.commit(deletion, by).await {
                tracing::warn!(secret = %name, error = error.message(), "a secret that no receiver needs was not deleted");
            }
        }
    }

    fn require_tls(&self) -> Result<&Credentials, Status> {
        self.trust.credentials().ok_or_else(|| {
            Status::failed_precondition("this cluster has no `[tls]`, so it can't tell who connects")
        })
    }

    /// The list must not get around the rules of a company's authority.
    fn require_own_rules(&self) -> Result<(), Status> {
        if self.require_tls()?.is_of_own_authority() || self.trust.has_joined() {
            return Ok(());
        }
        Err(Status::failed_precondition(
            "the certificates of this cluster are from your own CA, and its rules hold: issue and renew them there",
        ))
    }

    fn read_invitation(&self, invite: v1::Invite, by: &str) -> Result<Invitation, Status> {
        self.require_own_rules()?;
        let identity = invite
            .identity
            .parse::<Identity>()
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let grantee = match identity.who {
            Who::Node(node) => self.require_invitable(node).map(|()| Grantee::Node(node))?,
            Who::Person { name, .. } if is_name_of_root(&name) => {
                return Err(Status::invalid_argument(format!(
                    "the name `{name}` is reserved for root on a node"
                )));
            }
            Who::Person { role, name: person } => Grantee::Person { name: name("person", person)?, role },
            Who::Guest => return Err(Status::invalid_argument("a token is for a node or a person")),
        };

        let expires = UnixMs(invite.expires_wall_ms);
        if expires.since_ms(self.clock.wall_ms()) > VALID_MS_MAX {
            return Err(Status::invalid_argument(format!("a token lasts {} at most", HumanMs(VALID_MS_MAX))));
        }
        Ok(Invitation {
            id: TokenId(hash("the id of a token", invite.token_id)?),
            grantee,
            proof_key: SecretText(hash("a proof key", invite.proof_key)?),
            expires,
            by: by.to_owned(),
            used_by: None,
        })
    }

    fn require_invitable(&self, node: NodeId) -> Result<(), Status> {
        if !self.trust.has_joined() {
            return Err(Status::failed_precondition(format!(
                "the nodes of this cluster have certificates of a CA: `arbiterctl pki issue node/{node}` makes one"
            )));
        }
        if self.state().was_removed(node) || !self.addresses().contains_key(&node) {
            return Err(Status::failed_precondition(format!(
                "{} is no member: `arbiterctl member add` comes first",
                self.policy().node_name(node)
            )));
        }
        Ok(())
    }

    fn read_node_revocation(&self, name: &str) -> Result<AccessChange, Status> {
        self.require_tls()?;
        let state = self.state();
        Ok(AccessChange::RevokeNode { node: node_of(&state.policy, name)?.id })
    }

    /// One mistyped name refuses all. With a CA any name may be that of a person.
    fn read_confirmation(&self, names: Vec<String>) -> Result<AccessChange, Status> {
        self.require_tls()?;
        let list = self.list();
        if list.unconfirmed.is_none() {
            return Err(Status::failed_precondition(
                "this node's cluster was not recovered, so nobody needs a confirmation; nothing was changed",
            ));
        }
        let state = self.state();
        if !state.takes_new_entries() {
            return Err(Status::unavailable("the cluster has only just started, or a node needs an upgrade"));
        }

        let mut people = Vec::new();
        let mut nodes = Vec::new();
        for given in names {
            let given = name("person or node", given)?;
            let is_person = list.unconfirmed_person(&given).is_some() || list.people.contains_key(&given);
            match node_of(&state.policy, &given) {
                Ok(node) if !is_person => nodes.push(node.id),
                _ if is_person || !self.trust.has_joined() => people.push(given),
                _ => {
                    return Err(Status::not_found(format!(
                        "`{given}` has no key to confirm: `arbiterctl access list` shows who has; nothing was changed"
                    )));
                }
            }
        }
        Ok(AccessChange::Confirm { people, nodes })
    }

    fn read_revocation(&self, name: String, by: &str) -> Result<AccessChange, Status> {
        self.require_tls()?;
        if name == by {
            return Err(Status::failed_precondition(
                "you would lock yourself out: let another admin do it, or root on a node",
            ));
        }
        Ok(AccessChange::Revoke { name })
    }
}

fn read_secret(asked: v1::SetSecret) -> Result<AccessChange, Status> {
    if asked.secret.as_ref().is_some_and(|secret| secret.len() > SECRET_BYTES_MAX) {
        return Err(Status::invalid_argument(format!("a secret has at most {SECRET_BYTES_MAX} bytes")));
    }
    Ok(AccessChange::SetSecret { name: name("secret", asked.name)?, secret: asked.secret.map(SecretText) })
}

fn people(list: &AccessList) -> Vec<v1::PersonAccess> {
    let mut people: BTreeMap<&String, v1::PersonAccess> = BTreeMap::new();
    for (name, at) in &list.revoked {
        people.entry(name).or_default().revoked_wall_ms = Some(at.0);
    }
    for invitation in list.invitations.iter().filter(|it| it.used_by.is_none()) {
        if let Grantee::Person { name, role } = &invitation.grantee {
            let row = people.entry(name).or_default();
            row.role = role.name().to_owned();
            row.token_expires_wall_ms = Some(invitation.expires.0);
        }
    }
    let unconfirmed = list.unconfirmed.iter().flat_map(|unconfirmed| &unconfirmed.people);
    for (name, person) in list.people.iter().chain(unconfirmed) {
        let row = people.entry(name).or_default();
        row.unconfirmed = list.unconfirmed_person(name).is_some();
        row.role = person.role.name().to_owned();
        row.certificate = person.certificate.to_string();
    }
    people.into_iter().map(|(name, row)| v1::PersonAccess { name: name.clone(), ..row }).collect()
}
