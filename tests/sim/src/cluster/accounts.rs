//! What each account of the simulated EC2 has for itself: a rate limit, and outages.

use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::{NotSentCause, Outcome};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Role;
use std::time::Duration;
use tokio::time::Instant;

/// EC2's published limit for `ReplaceRoute`: 50 calls at once, and then five a second.
const TOKENS: u32 = 50;
const TOKEN_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub struct Bucket {
    /// When it will be full again.
    full: Option<Instant>,
}

impl Bucket {
    fn refilled_in(&self) -> Duration {
        self.full.map_or(Duration::ZERO, |full| full.saturating_duration_since(Instant::now()))
    }

    pub fn tokens(&mut self) -> u32 {
        let missing = self.refilled_in().as_micros().div_ceil(TOKEN_EVERY.as_micros());
        TOKENS.saturating_sub(u32::try_from(missing).unwrap_or(TOKENS))
    }

    /// Returns false if there is no token.
    pub fn take(&mut self) -> bool {
        let has_one = self.tokens() > 0;
        if has_one {
            self.full = Some(Instant::now() + self.refilled_in() + TOKEN_EVERY);
        }
        has_one
    }

    pub fn empty(&mut self) {
        self.full = Some(Instant::now() + TOKEN_EVERY * TOKENS);
    }
}

/// What happens to the requests for an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// EC2 answers with HTTP 503.
    Unavailable,
    /// STS is not reached, and the credentials have ended.
    NoCredentials,
    Silent,
    Refused,
}

#[derive(Debug, Clone)]
pub struct Outage {
    /// `None` for all nodes.
    pub node: Option<NodeId>,
    /// `None` for all accounts.
    pub role: Option<Role>,
    pub trouble: Trouble,
}

impl Outage {
    /// What happens to the requests of this node for this account, if anything does.
    pub fn of(&self, node: NodeId, role: Option<&Role>) -> Option<Trouble> {
        let is_hit =
            self.node.is_none_or(|it| it == node) && self.role.as_ref().is_none_or(|it| Some(it) == role);
        is_hit.then_some(self.trouble)
    }
}

impl Trouble {
    /// The error that the real client makes of it.
    pub fn of_read(self) -> ProviderError {
        let (kind, operation, code) = match self {
            Self::Unavailable => (ProviderErrorKind::Failing, "DescribeRouteTables", "Unavailable"),
            Self::NoCredentials => (ProviderErrorKind::Unreachable, "AssumeRole (role)", "NoCredentials"),
            Self::Silent => (ProviderErrorKind::Unreachable, "DescribeRouteTables (role)", "Timeout"),
            Self::Refused => {
                (ProviderErrorKind::Denied, "DescribeRouteTables (role)", "UnauthorizedOperation")
            }
        };
        ProviderError { kind, operation: operation.to_owned(), code: code.to_owned(), message: String::new() }
    }

    pub async fn of_call(self) -> Outcome {
        tokio::time::sleep(Duration::from_millis(20)).await;
        match self {
            Self::Unavailable => {
                Outcome::NoAnswer { message: "EC2 failed (Unavailable, HTTP 503)".to_owned() }
            }
            Self::NoCredentials => Outcome::not_sent(NotSentCause::Provider, "STS gives no credentials"),
            Self::Silent => std::future::pending().await,
            Self::Refused => {
                Outcome::Failed { code: "UnauthorizedOperation".to_owned(), message: String::new() }
            }
        }
    }
}
