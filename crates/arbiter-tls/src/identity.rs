//! The identity in a certificate: `arbiter://CLUSTER/node/3` or `arbiter://CLUSTER/operator/anna`.

use arbiter_core::access::Role;
use arbiter_core::ids::NodeId;
use std::fmt;
use std::str::FromStr;

const SCHEME: &str = "arbiter://";

/// The longest accepted URI: a cluster name and a person's name of 200 bytes each, with three characters per byte.
const URI_BYTES_MAX: usize = 2_048;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Who {
    Node(NodeId),
    /// A user of `arbiterctl`.
    Person {
        role: Role,
        name: String,
    },
    /// Somebody who has only a token yet. Anybody can claim this.
    Guest,
}

/// The identity in a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    pub who: Who,
}

impl Identity {
    pub fn node(cluster: &str, id: NodeId) -> Self {
        Self { cluster: cluster.to_owned(), who: Who::Node(id) }
    }

    pub fn person(cluster: &str, role: Role, name: &str) -> Self {
        Self { cluster: cluster.to_owned(), who: Who::Person { role, name: name.to_owned() } }
    }

    /// Whether a URI is meant as such an identity. A certificate may contain URIs of other programs.
    pub fn is_meant(uri: &str) -> bool {
        uri.get(..SCHEME.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(SCHEME))
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/", encoded(&self.cluster))?;
        match &self.who {
            Who::Node(id) => write!(f, "node/{id}"),
            Who::Guest => f.write_str("guest/token"),
            Who::Person { role, name } => write!(f, "{}/{}", role.name(), encoded(name)),
        }
    }
}

/// The text is not an identity.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("it must look like `arbiter://vpn/node/3` or `arbiter://vpn/operator/anna`: {0}")]
pub struct NotAnIdentity(&'static str);

impl FromStr for Identity {
    type Err = NotAnIdentity;

    /// Each identity has exactly one form. Other spellings are refused.
    fn from_str(uri: &str) -> Result<Self, NotAnIdentity> {
        if uri.len() > URI_BYTES_MAX {
            return Err(NotAnIdentity("it is too long"));
        }
        let rest = uri.strip_prefix(SCHEME).ok_or(NotAnIdentity("it must begin with `arbiter://`"))?;
        let parts: Vec<&str> = rest.split('/').collect();
        let [cluster, kind, who] = parts.as_slice() else {
            return Err(NotAnIdentity("it must have three parts: cluster, kind and name"));
        };
        let role = Role::ALL.into_iter().find(|role| role.name() == *kind);
        let who = match role {
            Some(role) => Who::Person { role, name: decoded(who)? },
            None if *kind == "node" => {
                let id = who
                    .parse()
                    .map_err(|_| NotAnIdentity("the last part of a node's identity is its id, a number"))?;
                Who::Node(NodeId(id))
            }
            None if (*kind, *who) == ("guest", "token") => Who::Guest,
            None => return Err(NotAnIdentity("the middle part must be node, viewer, operator or admin")),
        };
        let identity = Self { cluster: decoded(cluster)?, who };
        if identity.to_string() == uri {
            Ok(identity)
        } else {
            Err(NotAnIdentity(
                "characters other than letters, digits and `-._~` must be encoded, as in `%20`",
            ))
        }
    }
}

/// The URI in the certificate of a CA made by `arbiterctl pki init`. It names the cluster, and is not the
/// identity of a node or person.
pub fn authority_uri(cluster: &str) -> String {
    format!("{SCHEME}{}/authority", encoded(cluster))
}

/// The cluster in a CA's URI.
pub(crate) fn authority_cluster(uri: &str) -> Option<String> {
    let cluster = uri.strip_prefix(SCHEME)?.strip_suffix("/authority")?;
    decoded(cluster).ok().filter(|cluster| authority_uri(cluster) == uri)
}

fn encoded(text: &str) -> String {
    let mut written = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            written.push(char::from(byte));
        } else {
            written.push_str(&format!("%{byte:02X}"));
        }
    }
    written
}

fn decoded(part: &str) -> Result<String, NotAnIdentity> {
    let mut bytes = Vec::new();
    let mut rest = part.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'%' => {
                let mut digit =
                    || char::from(rest.next()?).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
                let both = digit().zip(digit());
                both.map(|(high, low)| high * 16 + low)
                    .ok_or(NotAnIdentity("two hexadecimal digits must follow each `%`"))?
            }
            other => other,
        });
    }
    let text = String::from_utf8(bytes).map_err(|_| NotAnIdentity("it is not UTF-8"))?;
    if text.is_empty() || text.chars().any(char::is_control) {
        return Err(NotAnIdentity("no part may be empty or contain control characters"));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_identity_has_one_form_and_can_be_parsed() {
        let cases = [
            (Identity::node("vpn", NodeId(3)), "arbiter://vpn/node/3"),
            (Identity::person("vpn", Role::Operator, "anna"), "arbiter://vpn/operator/anna"),
            (
                Identity::person("a b/ü", Role::Admin, "anna@bastion"),
                "arbiter://a%20b%2F%C3%BC/admin/anna%40bastion",
            ),
        ];
        for (identity, uri) in cases {
            assert_eq!(identity.to_string(), uri);
            assert_eq!(uri.parse::<Identity>(), Ok(identity));
        }
    }

    #[test]
    fn other_forms_are_refused_and_the_error_shows_the_right_one() {
        let long = format!("arbiter://vpn/operator/{}", "a".repeat(3_000));
        let wrong = [
            "",
            "spiffe://vpn/node/3",
            "ARBITER://vpn/node/3",
            "arbiter://vpn/node/03",
            "arbiter://vpn/node/+3",
            "arbiter://vpn/node/x",
            "arbiter://vpn/node/",
            "arbiter:///node/3",
            "arbiter://vpn/owner/anna",
            "arbiter://vpn/Node/3",
            "arbiter://vpn/node/3/",
            "arbiter://vpn/node",
            "arbiter://vpn/operator/a b",
            "arbiter://v%70n/node/3",
            "arbiter://v%2fn/node/3",
            "arbiter://vpn/operator/%",
            "arbiter://vpn/operator/%+1",
            "arbiter://vpn/operator/%FF",
            "arbiter://vpn/operator/%0A",
            "arbiter://vpn/operator/anna?x",
            &long,
        ];
        for uri in wrong {
            let error = uri.parse::<Identity>().expect_err(uri);
            assert!(error.to_string().contains("arbiter://vpn/node/3"), "{uri}: {error}");
        }
    }

    #[test]
    fn each_role_includes_the_rights_of_the_lower_ones() {
        assert!(Role::Viewer < Role::Operator && Role::Operator < Role::Admin);
        assert_eq!(authority_cluster(&authority_uri("a b")).as_deref(), Some("a b"));
        assert!(
            authority_uri("vpn").parse::<Identity>().is_err()
                && authority_cluster("arbiter://vpn/node/3").is_none()
        );
        assert!(Identity::is_meant("Arbiter://vpn") && !Identity::is_meant("https://vpn"));
    }
}
