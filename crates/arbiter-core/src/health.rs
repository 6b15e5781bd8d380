//! Alarms: what is wrong, how urgent it is, and what to do.

mod codes;
mod severity;

pub use codes::Code;
pub use severity::Severity;

use crate::policy::Gateway;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt;

impl Code {
    /// The code of that name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.name() == name)
    }

    /// Whether only a preflight check finds it. The control loop finds all others without one, and sooner.
    pub const fn is_examined(self) -> bool {
        matches!(
            self,
            Self::NotPermitted
                | Self::MissingToAct
| Self::ScriptRuns
| Self::ScriptCompetes
                | Self::PermissionUnclear
                | Self::DryRunIgnored
                | Self::TargetRefused
                | Self::AddressUnready
                | Self::TablesUnselected
                | Self::InstanceImpaired
                | Self::NotForwarding
                | Self::NoElasticIp
                | Self::AutoScalingMember
                | Self::NotReplaceable
                | Self::GroupMissing
                | Self::NotStoppable
                | Self::UnmanagedRoutes
                | Self::VolumeKey
                | Self::ApiPath
                | Self::ApiProxy
                | Self::ZoneMajority
                | Self::RttHigh
                | Self::Reauthentication
                | Self::TunnelLeaks
                | Self::VpnWontStart
                | Self::NotifyUnready
                | Self::NotExamined
                // Each node finds its own without a preflight check. A leader needs one for those of others.
                | Self::DiskFills
                | Self::TaskDied
                | Self::CertificateEnds
                | Self::CertificateOver
        )
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// One thing that needs attention.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Alarm {
    /// What.
    pub code: Code,
    /// Where: a route, path, gateway or node.
    pub subject: String,
    /// The particulars.
    pub detail: String,
    /// What to do in this very case. Without it, the code's own remedy counts.
    pub remedy: Option<String>,
    /// The route table, the address, the instances or the role for which the provider has denied a call.
    pub denied_on: Option<String>,
}

impl Alarm {
    /// An alarm.
    pub fn new(code: Code, subject: impl ToString, detail: impl Into<String>) -> Self {
        Self { code, subject: subject.to_string(), detail: detail.into(), remedy: None, denied_on: None }
    }

    /// The alarm for a gateway whose instance does not have its interface. An instance that is not known may be terminated.
    pub fn interface_detached(gateway: &Gateway) -> Self {
        let alarm = Self::new(Code::InterfaceDetached, &gateway.id, &gateway.interface);
        if gateway.has_instance() {
            return alarm;
        }
        alarm.with_remedy(
            "if its instance is terminated, launch a new one on this interface. Otherwise attach it",
        )
    }

    /// The same alarm with a remedy for this very case.
    #[must_use]
    pub fn with_remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    /// The same alarm, which is about a call that was denied for this resource.
    #[must_use]
    pub fn with_denial_on(self, resource: impl Into<String>) -> Self {
        Self { denied_on: Some(resource.into()), ..self }
    }

    /// What to do, with the names of this very case.
    pub fn remedy(&self) -> Cow<'_, str> {
        if let Some(remedy) = &self.remedy {
            return Cow::Borrowed(remedy);
        }
        let named = |text: Cow<'static, str>, (stands, name): (&str, &String)| match text.contains(stands) {
            true => Cow::Owned(text.replace(stands, name)),
            false => text,
        };
        let names = [
            ("ROUTE", &self.subject),
            ("GATEWAY", &self.subject),
            ("NODE", &self.subject),
            ("ENI", &self.detail),
        ];
        names.into_iter().fold(Cow::Borrowed(self.code.remedy()), named)
    }
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { code, subject, detail, .. } = self;
        write!(f, "{}[{code}]: {subject}: {}", code.urgency(), code.title())?;
        if !detail.is_empty() {
            write!(f, " ({detail})")?;
        }
        write!(f, "; {}", self.remedy())
    }
}

/// The most urgent first.
pub fn sort(alarms: &mut [Alarm]) {
    alarms.sort_by(|a, b| (b.code.urgency(), a).cmp(&(a.code.urgency(), b)));
}

#[cfg(test)]
mod tests;
