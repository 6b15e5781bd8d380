//! An HTTP request to the endpoint.

use crate::faults::Facts;
use crate::iam::{Roles, Session};
use crate::world::World;
use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, USER_AGENT};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The maximum length of a stored user agent, in bytes. SDKs send about 200, and the log has thousands of them.
const LONGEST_USER_AGENT: usize = 1_024;

/// A request of the Query API, before its parameters are parsed.
#[derive(Debug, Clone)]
pub(super) struct Request {
    pub action: Option<String>,
    pub version: Option<String>,
    /// All parameters except `Action` and `Version`.
    pub params: BTreeMap<String, String>,
    /// The access key id, if there is a valid `Authorization` header.
    pub caller: Option<String>,
    pub session: Option<Session>,
    pub user_agent: String,
    pub peer: SocketAddr,
}

impl Request {
    /// Reads a form. If a parameter occurs twice, the last one counts.
    pub(super) fn read(headers: &HeaderMap, form: &[u8], peer: SocketAddr) -> Self {
        let mut params: BTreeMap<String, String> = form_urlencoded::parse(form).into_owned().collect();
        let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
        let mut user_agent = header(USER_AGENT.as_str()).unwrap_or_default().to_owned();
        if let Some(of_sdk) = header("x-amz-user-agent") {
            user_agent.push(' ');
            user_agent.push_str(of_sdk);
        }
        let end = user_agent.floor_char_boundary(LONGEST_USER_AGENT);
        user_agent.truncate(end);
        Self {
            action: params.remove("Action").filter(|action| !action.is_empty()),
            version: params.remove("Version"),
            caller: header(AUTHORIZATION.as_str()).and_then(access_key).map(str::to_owned),
            session: None,
            params,
            user_agent,
            peer,
        }
    }

    /// Recognises temporary credentials. Their caller is who assumed the role, so that faults and the call log still know the node.
    pub(super) fn with_session(mut self, roles: &Roles) -> Self {
        if let Some(session) = self.caller.as_deref().and_then(|key| roles.session(key)) {
            self.caller = Some(session.caller.clone());
            self.session = Some(session);
        }
        self
    }

    /// Whose permissions count: the assumed role, or else the caller.
    pub(super) fn principal(&self) -> Option<&str> {
        self.session.as_ref().map(|session| session.role.as_str()).or(self.caller.as_deref())
    }

    /// The account in which the call is made.
    pub(super) fn account<'a>(&'a self, world: &'a World) -> &'a str {
        self.session.as_ref().map_or(&world.account, |session| &session.account)
    }

    pub(super) fn has_expired(&self, now_ms: u64) -> bool {
        self.session.as_ref().is_some_and(|session| session.expires_ms <= now_ms)
    }

    pub(super) fn action(&self) -> &str {
        self.action.as_deref().unwrap_or_default()
    }

    /// Whether the request only checks permissions.
    pub(super) fn is_dry_run(&self) -> bool {
        self.params.get("DryRun").is_some_and(|value| value == "true")
    }

    pub(super) fn facts(&self, mutating: bool) -> Facts<'_> {
        Facts {
            action: self.action(),
            mutating,
            caller: self.caller.as_deref(),
            user_agent: &self.user_agent,
            params: &self.params,
        }
    }
}

/// The key id in `AWS4-HMAC-SHA256 Credential=AKID/20260101/region/ec2/aws4_request, SignedHeaders=…`. The lab doesn't check signatures: it
/// has nothing to protect, and only needs to identify callers.
fn access_key(authorization: &str) -> Option<&str> {
    let (_, rest) = authorization.split_once("Credential=")?;
    let (key, _) = rest.split_once('/')?;
    (!key.is_empty() && key.len() <= 128).then_some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caller_is_the_access_key_of_the_signature() {
        let good =
            "AWS4-HMAC-SHA256 Credential=AKIDNODE1/20260101/cn-north-1/ec2/aws4_request, SignedHeaders=host";
        assert_eq!(access_key(good), Some("AKIDNODE1"));
        for wrong in ["", "Basic abc", "AWS4-HMAC-SHA256 Credential=", "AWS4-HMAC-SHA256 Credential=/2026"] {
            assert_eq!(access_key(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_form_is_read_with_both_user_agents() {
        let mut headers = HeaderMap::new();
        headers.insert("user-agent", "sdk/1".parse().unwrap());
        headers.insert("x-amz-user-agent", "sdk/1 arbiter/c#1.2".parse().unwrap());
        let form = b"Action=ReplaceRoute&Version=2016-11-15&DestinationCidrBlock=10.10.0.0%2F16";
        let request = Request::read(&headers, form, "127.0.0.1:1".parse().unwrap());
        assert_eq!(request.action(), "ReplaceRoute");
        assert_eq!(request.params["DestinationCidrBlock"], "10.10.0.0/16");
        assert_eq!(request.params.len(), 1);
        assert_eq!(request.user_agent, "sdk/1 sdk/1 arbiter/c#1.2");
        assert_eq!(request.caller, None);
    }
}
