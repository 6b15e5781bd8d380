//! What the forwarded probes and the users' connections show of a route's traffic. Both go to the site and back.

use super::dates::Stay;
use super::{Flow, Traffic};
use crate::assessment::{
    Assessment, Assessments, FIRST_RESULTS_MS, Fault, Gap, Place, Proof, Replies, Silence, Source,
};
use crate::forwarded::Loss;
use crate::ids::RouteId;

/// The evidence for a route on the path that it uses.
pub(super) struct RoundTrip<'a> {
    probes: Option<&'a Assessment>,
    /// When their result has changed.
    changed_ms: u64,
    /// The host answers only some kinds of packets.
    is_partial: bool,
    silence: Option<&'a Silence>,
    /// The same, if the servers can't be its cause.
    wide_silence: Option<&'a Silence>,
    are_users_answered: bool,
    stay: Option<&'a Stay>,
    /// The age of a host's replies that another gateway has delivered since the route came, while its own probes await their turn.
    relayed_ms: Option<u64>,
}

impl<'a> RoundTrip<'a> {
    pub fn of(assessed: &'a Assessments, route: &RouteId, stay: Option<&'a Stay>) -> Self {
        let probes = assessed.routes.get(route);
        let is_of_standby = matches!(
            probes,
            Some(
                Assessment::Passes(Proof { reaches_host: false, in_use_age_ms: None, .. })
                    | Assessment::Unmeasured(Gap::NoReply { is_in_use: false })
            )
        );
        let relayed = assessed.answered.get(route).filter(|answered| answered.replies == Replies::Relayed);
        let is_since_arrival = |age_ms: &u64| is_of_standby && stay.is_some_and(|stay| *age_ms < stay.for_ms);

        Self {
            probes,
            stay,
            relayed_ms: relayed.map(|answered| answered.age_ms).filter(is_since_arrival),
            changed_ms: assessed.changed_ms.get(route).copied().unwrap_or(0),
            is_partial: assessed.replies(route) == Some(Replies::Partial),
            silence: assessed.connections.get(route).and_then(|connections| connections.silence.as_ref()),
            wide_silence: assessed.wide_silence(route),
            are_users_answered: assessed.are_users_answered(route),
        }
    }

    pub fn reaches_host(&self) -> bool {
        self.probes.is_some_and(Assessment::reaches_host) || self.relayed_ms.is_some()
    }

    /// `None` if they raise no doubt.
    pub fn finding(&self) -> Option<Traffic> {
        self.of_failover().or_else(|| self.of_probes())
    }

    /// Neither the host nor a server has replied since the route has failed over. Most likely the site has yet to follow.
    fn of_failover(&self) -> Option<Traffic> {
        let stay = self.stay.filter(|_| !self.are_users_answered)?;
        let left = stay.unanswered_since.as_ref()?;
        let host = match self.probes? {
            Assessment::Unmeasured(Gap::HostSilent { host, for_ms: Some(_) }) if !self.is_partial => *host,
            Assessment::Fails(Fault {
                loss: Loss::Everything,
                place: Place::Site | Place::Beyond,
                source: Source::ForwardedProbe { target, .. },
                ..
            }) => *target,
            _ => return None,
        };

        let evidence = format!("{left} has failed, and no reply of {host} has followed the failover");
        Some(Traffic { flow: Flow::Stopped, for_ms: stay.for_ms, ..self.unconfirmed(evidence) })
    }

    fn of_probes(&self) -> Option<Traffic> {
        match self.probes {
            Some(Assessment::Fails(fault)) if fault.source != Source::LinkPings => Some(self.of_fault(fault)),
            Some(Assessment::Unmeasured(Gap::HostSilent { host, for_ms: Some(_) })) => {
                Some(self.confirmed_by_users(format!("{host} no longer answers its forwarded probes")))
            }
            Some(Assessment::Passes(Proof { returns_through: Some(other), .. })) if self.is_partial => {
                let evidence = format!("some replies to its forwarded probes are lost on {other}");
                Some(Traffic { is_blind: self.silence.is_none(), ..self.confirmed_by_users(evidence) })
            }
            _ if self.reaches_host() => {
                self.of_users().filter(|stopped| self.proof_ms().is_none_or(|age_ms| age_ms > stopped.for_ms))
            }
            _ => self.of_users().or_else(|| self.doubt()),
        }
    }

    /// The age of a host's newest reply to the route on this path.
    fn proof_ms(&self) -> Option<u64> {
        match self.probes? {
            Assessment::Passes(Proof { reaches_host: true, in_use_age_ms, .. }) => *in_use_age_ms,
            _ => self.relayed_ms,
        }
    }

    /// Traffic flows since the replies have come back. Those of the router prove no flow, but they too end a loss.
    pub fn dated(&self, traffic: Traffic) -> Traffic {
        match self.probes {
            _ if traffic.flow.passes() && self.relayed_ms.is_some() => {
                Traffic { measured_ms: self.relayed_ms, ..traffic }
            }
            Some(Assessment::Passes(proof))
                if traffic.flow.passes() && (proof.reaches_host || proof.in_use_age_ms.is_some()) =>
            {
                // A path that has just come up has no older result, so its replies have come back at some time before the first one.
                let is_first = traffic.for_ms < FIRST_RESULTS_MS;
                let back_ms =
                    if is_first { self.changed_ms.midpoint(traffic.for_ms) } else { self.changed_ms };
                Traffic {
                    for_ms: traffic.for_ms.min(back_ms),
                    measured_ms: Some(self.proof_ms().unwrap_or(self.changed_ms)),
                    ..traffic
                }
            }
            _ => traffic,
        }
    }

    fn of_fault(&self, fault: &Fault) -> Traffic {
        if fault.place == Place::Site && self.silence.is_none() {
            // An outage does not end because its users have given up.
            let evidence = format!("{fault}, but no connection is known to have failed");
            return Traffic { is_blind: true, ..self.unconfirmed(evidence) };
        }

        Traffic {
            for_ms: self.silence.map_or(self.changed_ms, |silence| silence.for_ms).max(fault.for_ms),
            measured_ms: Some(fault.age_ms),
            is_partial: fault.loss != Loss::Everything,
            ..Traffic::new(Flow::Stopped, fault.to_string())
        }
    }

    /// The probed host alone may be at fault, and a server alone may be.
    fn confirmed_by_users(&self, evidence: String) -> Traffic {
        match self.silence {
            Some(silence) => stopped(silence, format!("{evidence}, and {}", silence.failure)),
            None => self.unconfirmed(evidence),
        }
    }

    /// A loss of probes that users need not meet.
    fn unconfirmed(&self, evidence: String) -> Traffic {
        let measured_ms = Some(self.changed_ms);
        Traffic { for_ms: self.changed_ms, measured_ms, ..Traffic::new(Flow::Unknown, evidence) }
    }

    /// Connections that are open may still work.
    fn of_users(&self) -> Option<Traffic> {
        let silence = self.wide_silence?;
        Some(Traffic { is_partial: true, ..stopped(silence, silence.failure.to_string()) })
    }

    fn doubt(&self) -> Option<Traffic> {
        match self.probes? {
            Assessment::Fails(fault) => Some(Traffic::new(Flow::Unknown, fault.to_string())),
            Assessment::Unmeasured(Gap::NoReply { is_in_use: true }) => {
                let evidence =
                    "its forwarded probes get no reply, unless through a gateway that can't report it";
                Some(Traffic::blind(evidence.to_owned()))
            }
            Assessment::Passes(_) | Assessment::Unmeasured(_) => None,
        }
    }
}

fn stopped(silence: &Silence, evidence: String) -> Traffic {
    Traffic {
        for_ms: silence.for_ms,
        measured_ms: Some(silence.age_ms),
        ..Traffic::new(Flow::Stopped, evidence)
    }
}
