//! What the access list contains, and the questions that it answers.

use crate::ids::{Fingerprint, NodeId, TokenId};
use crate::time::UnixMs;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The role of a person. Each role includes the rights of those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Read only.
    Viewer,
    /// Move routes, pause, drain.
    Operator,
    /// Change the policy, the members, the mode.
    Admin,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    /// The name in URIs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

const ROOT_PREFIX: &str = "root@node-";

/// The name under which root on a node appears.
pub fn root_on(node: NodeId) -> String {
    format!("{ROOT_PREFIX}{node}")
}

/// Whether [`root_on`] gives this name to root on some node.
pub fn is_name_of_root(name: &str) -> bool {
    name.strip_prefix(ROOT_PREFIX).is_some_and(|node| node.parse::<u64>().is_ok())
}

/// A text that no log may show.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SecretText(pub String);

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

/// For whom a token is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Grantee {
    Node(NodeId),
    Person { name: String, role: Role },
}

impl Grantee {
    pub fn person(&self) -> Option<&str> {
        match self {
            Self::Node(_) => None,
            Self::Person { name, .. } => Some(name),
        }
    }

    /// A person with another role is the same one.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self == other || self.person().is_some() && self.person() == other.person()
    }
}

/// What the cluster knows of a token. Nobody can use the token with this alone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    pub id: TokenId,
    pub grantee: Grantee,
    /// With it, a node proves that it belongs to the token's cluster.
    pub proof_key: SecretText,
    pub expires: UnixMs,
    /// Who has made it.
    pub by: String,
    /// The certificate that it has put on the list.
    pub used_by: Option<Fingerprint>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    pub role: Role,
    pub certificate: Fingerprint,
}

/// Who had access before the last recovery.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unconfirmed {
    /// When the cluster was recovered.
    pub since: UnixMs,
    /// They are not among the people of the list, so nothing lets them in by mistake.
    pub people: BTreeMap<String, Person>,
    /// Their keys stay on the list, so that they can be told of the recovery. They have no say.
    pub nodes: BTreeSet<NodeId>,
    /// The holders of a CA's certificates are not known. So all earlier ones are unconfirmed, except for those with these names.
    pub confirmed_names: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AccessList {
    /// Grows with each change. Of two copies from one log, the one with the higher number is newer.
    pub serial: u64,
    pub nodes: BTreeMap<NodeId, Fingerprint>,
    pub people: BTreeMap<String, Person>,
    /// The newest one of each node and person.
    pub invitations: Vec<Invitation>,
    /// When each person was removed. Certificates of a CA from before then are refused.
    pub revoked: BTreeMap<String, UnixMs>,
    /// The same for nodes, when they were revoked or got a new host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub revoked_nodes: BTreeMap<NodeId, UnixMs>,
    /// Nodes put their certificates from the cluster's own CA on the list.
    pub keeps_nodes: bool,
    /// The secrets of receivers, by the names that the policy uses.
    pub secrets: BTreeMap<String, SecretText>,
    /// `None` if the cluster was never recovered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmed: Option<Unconfirmed>,
}

impl AccessList {
    pub const fn is_unused(&self) -> bool {
        self.serial == 0
    }

    pub fn invitation(&self, id: &TokenId) -> Option<&Invitation> {
        self.invitations.iter().find(|invitation| invitation.id == *id)
    }

    /// Whether any token has yet to expire. A used one counts, so that its next holder is told why it is refused.
    pub fn expects_guests(&self, now: UnixMs) -> bool {
        self.invitations.iter().any(|invitation| now <= invitation.expires)
    }

    /// Whether a token waits for a new host of this node.
    pub fn expects_host(&self, node: NodeId, now: UnixMs) -> bool {
        let mut unused = self.invitations.iter().filter(|invitation| invitation.used_by.is_none());
        unused.any(|invitation| invitation.grantee == Grantee::Node(node) && now <= invitation.expires)
    }

    /// Whether the node's key was revoked, and no CA can give it another one.
    pub fn needs_token(&self, node: NodeId) -> bool {
        let has_authority = self.keeps_nodes || self.nodes.is_empty();
        !has_authority && self.revoked_nodes.contains_key(&node) && !self.nodes.contains_key(&node)
    }

    /// Whether the person was removed, and has used no token since.
    pub fn has_revoked(&self, name: &str) -> bool {
        self.revoked.contains_key(name) && !self.people.contains_key(name)
    }

    pub fn has_person(&self, name: &str, role: Role, certificate: &Fingerprint) -> bool {
        self.people.get(name).is_some_and(|person| person.role == role && person.certificate == *certificate)
    }
}
