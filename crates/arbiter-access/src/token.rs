//! A token, its text, and the keys that are derived from it.

use arbiter_core::access::{AccessList, Grantee, Invitation, SecretText};
use arbiter_core::ids::{Fingerprint, TokenId};
use arbiter_core::time::UnixMs;
use arbiter_tls::Identity;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use miniz_oxide::deflate::{CompressionLevel, compress_to_vec_zlib};
use miniz_oxide::inflate::decompress_to_vec_zlib_with_limit;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// The longest life of a token. Strangers get through the handshake for so long.
pub const VALID_MS_MAX: u64 = 30 * 86_400_000;

/// The number is the version of the format.
const PREFIX: &str = "arbiter1_";

/// The most bytes that a token unpacks to: twice the largest configuration.
const CONTENT_BYTES_MAX: usize = 16 * 1024 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub cluster: String,
    pub grantee: Grantee,
    /// The name of the node or person, for messages.
    pub name: String,
    /// An address that the node's host must have. It keeps people from using up a token on the wrong host.
    pub host: Option<IpAddr>,
    /// The nodes to ask, as `host:port`.
    pub nodes: Vec<String>,
    pub expires: UnixMs,
    pub founding: Option<Founding>,
    secret: SecretText,
}

/// What the first node can ask nobody for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    pub configuration: String,
    pub access: AccessList,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadToken {
    #[error(
        "this is no token: one begins with `{PREFIX}`. Give the content of its file, and not the file's name"
    )]
    Missing,
    #[error("the token is cut off or changed: copy all of it again, or give its file with `< FILE`")]
    Damaged,
    #[error("these are several tokens: give only one")]
    Several,
}

impl Token {
    /// # Errors
    /// The system gives no random numbers.
    pub fn new(
        cluster: &str,
        grantee: Grantee,
        name: &str,
        nodes: Vec<String>,
        expires: UnixMs,
    ) -> anyhow::Result<Self> {
        let mut random = [0; 32];
        SystemRandom::new()
            .fill(&mut random)
            .map_err(|_| anyhow::anyhow!("the system gives no random numbers"))?;

        let (cluster, name, secret) = (cluster.to_owned(), name.to_owned(), SecretText(hex::encode(random)));
        Ok(Self { cluster, grantee, name, host: None, nodes, expires, founding: None, secret })
    }

    /// What its holder's certificate says.
    pub fn identity(&self) -> Identity {
        match &self.grantee {
            Grantee::Node(node) => Identity::node(&self.cluster, *node),
            Grantee::Person { name, role } => Identity::person(&self.cluster, *role, name),
        }
    }

    pub fn id(&self) -> TokenId {
        token_id(&self.password())
    }

    /// What the cluster keeps of it.
    pub fn invitation(&self, by: &str) -> Invitation {
        Invitation {
            id: self.id(),
            grantee: self.grantee.clone(),
            proof_key: self.proof_key(),
            expires: self.expires,
            by: by.to_owned(),
            used_by: None,
        }
    }

    /// The command that makes another one.
    pub fn renewal(&self) -> String {
        match &self.grantee {
            Grantee::Node(_) => format!("arbiterctl member invite {}", self.name),
            Grantee::Person { name, role } => {
                format!("arbiterctl access grant {name} --role {}", role.name())
            }
        }
    }

    pub(crate) fn password(&self) -> Vec<u8> {
        hmac::sign(&key(&self.secret), b"password").as_ref().to_vec()
    }

    fn proof_key(&self) -> SecretText {
        SecretText(hex::encode(hmac::sign(&key(&self.secret), b"proof key")))
    }

    pub(crate) fn is_proved(&self, certificate: &Fingerprint, proof: &[u8]) -> bool {
        hmac::verify(&key(&self.proof_key()), certificate.0.as_bytes(), proof).is_ok()
    }
}

fn key(secret: &SecretText) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, secret.0.as_bytes())
}

pub fn token_id(password: &[u8]) -> TokenId {
    TokenId(hex::encode(digest::digest(&digest::SHA256, password)))
}

/// Shows the holder of the token that this certificate belongs to its cluster.
pub fn proof(invitation: &Invitation, certificate: &Fingerprint) -> Vec<u8> {
    hmac::sign(&key(&invitation.proof_key), certificate.0.as_bytes()).as_ref().to_vec()
}

/// The clock by which tokens expire.
pub fn wall_clock() -> UnixMs {
    UnixMs(arbiter_tls::wall_seconds().saturating_mul(1_000))
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let json = serde_json::to_vec(self).map_err(|_| fmt::Error)?;
        let packed = compress_to_vec_zlib(&json, CompressionLevel::BestCompression as u8);
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(packed))
    }
}

impl FromStr for Token {
    type Err = BadToken;

    /// Mail and chat programs break lines and add quotes, so other characters are skipped. The checksum of zlib finds all else.
    fn from_str(text: &str) -> Result<Self, BadToken> {
        let (_, rest) = text.split_once(PREFIX).ok_or(BadToken::Missing)?;
        if rest.contains(PREFIX) {
            return Err(BadToken::Several);
        }

        let letters: String =
            rest.chars().filter(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_')).collect();
        let packed = URL_SAFE_NO_PAD.decode(letters).map_err(|_| BadToken::Damaged)?;
        let json =
            decompress_to_vec_zlib_with_limit(&packed, CONTENT_BYTES_MAX).map_err(|_| BadToken::Damaged)?;
        serde_json::from_slice(&json).map_err(|_| BadToken::Damaged)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::ids::NodeId;

    fn token() -> Token {
        Token::new("vpn", Grantee::Node(NodeId(1)), "gateway", vec!["172.16.5.10:7400".to_owned()], UnixMs(7))
            .unwrap()
    }

    #[test]
    fn a_token_survives_a_mail_and_a_part_of_it_is_noticed() {
        let token = token();
        let text = token.to_string();
        let (first, second) = text.split_at(72);

        assert_eq!(format!("\u{feff}> “{first}\r\n> {second}”\u{a0}\r\n").parse(), Ok(token));
        for end in PREFIX.len()..text.len() {
            assert_eq!(text[..end].parse::<Token>(), Err(BadToken::Damaged), "{end}");
        }
        assert_eq!("gateway.token".parse::<Token>(), Err(BadToken::Missing));
        assert_eq!(format!("{text}\n{text}").parse::<Token>(), Err(BadToken::Several));
    }

    #[test]
    fn a_proof_holds_for_one_token_and_one_certificate() {
        let (ours, other) = (token(), token());
        let proved = proof(&ours.invitation("admin"), &"of the node".into());

        assert!(ours.is_proved(&"of the node".into(), &proved));
        assert!(!ours.is_proved(&"of somebody between".into(), &proved));
        assert!(!other.is_proved(&"of the node".into(), &proved));
    }
}
