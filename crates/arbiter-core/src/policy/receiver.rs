//! Who is told of problems, and how.

use super::Choice;
use crate::choice;
use crate::health::Severity;
use serde::{Deserialize, Serialize};

/// A receiver of notifications. The policy names its secrets, and does not contain them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receiver {
    pub name: String,
    pub kind: ReceiverKind,
    /// The lowest urgency of which it is told.
    pub urgency: Severity,
    /// If there are some, it is told only of these routes, paths, gateways and nodes.
    #[serde(default)]
    pub subjects: Vec<String>,
    #[serde(default)]
    pub url: Option<String>,
    #[serde(default)]
    pub secret: Option<String>,
    #[serde(default)]
    pub template: Option<String>,
    #[serde(default)]
    pub topic: Option<String>,
    /// A program and its arguments.
    #[serde(default)]
    pub command: Vec<String>,
}

choice! {
    /// How a receiver gets its messages.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "kebab-case")]
    pub enum ReceiverKind {
        /// JSON with all fields, or your `template`, is posted to `url`.
        Webhook = "webhook",
        /// An incoming webhook of Slack.
        Slack = "slack",
        /// A workflow of Microsoft Teams that posts to a channel.
        Teams = "teams",
        /// An integration of PagerDuty with its Events API v2.
        Pagerduty = "pagerduty",
        /// A custom bot of Feishu or Lark.
        Feishu = "feishu",
        /// A custom robot of DingTalk.
        Dingtalk = "dingtalk",
        /// A group robot of WeCom.
        Wecom = "wecom",
        /// An SNS topic, which sends e-mails and text messages.
        Sns = "sns",
        /// A program on the nodes.
        Command = "command",
    }
}

impl ReceiverKind {
    /// Whether the whole URL is secret: whoever knows it can write to the channel.
    pub const fn has_secret_url(self) -> bool {
        matches!(self, Self::Slack | Self::Teams | Self::Feishu | Self::Dingtalk | Self::Wecom)
    }

    /// Whether messages are posted to a URL.
    pub const fn is_web(self) -> bool {
        !matches!(self, Self::Sns | Self::Command)
    }
}

/// The lowest urgency of which a receiver is told. What is only for information is not recorded.
impl Choice for Severity {
    const ALL: &'static [(Self, &'static str, &'static str)] = &[
        (Self::Warning, "warning", "Also of problems with which traffic still flows."),
        (Self::Critical, "critical", "Only if traffic is interrupted, or may soon be."),
    ];
}
