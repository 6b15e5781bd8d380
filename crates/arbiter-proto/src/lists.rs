//! The lists that both the status page and `arbiterctl` show.

use crate::v1;
use crate::words::{Span, Style, ago, ending, loss, note, or_dash, rtt, verdict};
use arbiter_core::time::{HumanMs, Utc};

/// Its head in a terminal, its head on the page, and its cell for an item.
pub type Column<T> = (&'static str, &'static str, fn(&T) -> Span);

/// A table with one row for each item.
pub struct List<T, const N: usize> {
    /// What is said instead of an empty table.
    pub none: &'static str,
    pub columns: [Column<T>; N],
}

impl<T, const N: usize> List<T, N> {
    pub fn row(&self, item: &T) -> [Span; N] {
        self.columns.map(|(_, _, cell)| cell(item))
    }
}

pub const GATEWAYS: List<v1::GatewayStatus, 8> = List {
    none: "the policy has no gateway",
    columns: [
        ("GATEWAY", "Gateway", |gateway| Span::plain(&gateway.id)),
        ("STATE", "State", |gateway| verdict(gateway.verdict)),
        ("FOR", "For", |gateway| Span::plain(HumanMs(gateway.for_ms).to_string())),
        ("ZONE", "Zone", |gateway| Span::plain(&gateway.zone)),
        ("NODE", "Node", |gateway| Span::plain(&gateway.node)),
        ("INSTANCE", "Instance", |gateway| or_dash(&gateway.instance)),
        ("EC2 SAYS", "EC2 state", |gateway| or_dash(&gateway.state)),
        ("NOTE", "Note", |gateway| note(gateway)),
    ],
};

pub const MEMBERS: List<v1::MemberStatus, 11> = List {
    none: "no nodes are known",
    columns: [
        ("NODE", "Node", |member| Span::plain(&member.name)),
        ("ID", "Id", |member| Span::plain(member.id.to_string())),
        ("ZONE", "Zone", |member| Span::plain(&member.zone)),
        ("ROLE", "Role", |member| {
            Span::new(if member.role == "leader" { Style::Strong } else { Style::Plain }, &member.role)
        }),
        ("WITNESS", "Witness", |member| Span::plain(if member.witness { "yes" } else { "no" })),
        ("HEARD", "Heard", |member| ago(member.report_age_ms)),
        (
            "FRESH",
            "Fresh",
            |member| if member.fresh { Span::plain("yes") } else { Span::new(Style::Bad, "no") },
        ),
        ("EC2 OK", "EC2 read", |member| ago(member.describe_ok_age_ms)),
        ("FOLLOWS", "Follows", |member| or_dash(&member.follows)),
        ("APPLIED", "Applied", |member| {
            or_dash(if member.applied == 0 { String::new() } else { member.applied.to_string() })
        }),
        ("ENDING", "Ending", |member| ending(member.ending)),
    ],
};

pub const PROBES: List<v1::ProbeStatus, 13> = List {
    none: "the policy has no probe",
    columns: [
        ("PROBE", "Probe", |probe| Span::plain(&probe.id)),
        ("OBSERVER", "Observer", |probe| Span::plain(&probe.observer)),
        ("ABOUT", "Subject", |probe| Span::plain(&probe.subject)),
        ("TARGET", "Target", |probe| Span::plain(&probe.target)),
        ("KIND", "Kind", |probe| Span::plain(&probe.kind)),
        ("ROLE", "Role", |probe| Span::plain(&probe.role)),
        ("STATE", "State", |probe| verdict(probe.state)),
        ("FOR", "For", |probe| Span::plain(HumanMs(probe.for_ms).to_string())),
        ("ANSWERED", "Last answer", |probe| ago(probe.answered_age_ms)),
        ("RTT", "Round trip", |probe| rtt(probe.last_rtt_us)),
        ("LOSS", "Loss", |probe| loss(probe.loss_permille)),
        ("HEARD", "Heard", |probe| ago(probe.report_age_ms)),
        ("ERROR", "Last error", |probe| {
            if probe.error.is_empty() { or_dash("") } else { Span::new(Style::Bad, &probe.error) }
        }),
    ],
};

pub const EVENTS: List<v1::Event, 10> = List {
    none: "no events match",
    columns: [
        ("WHEN", "Time", |event| Span::plain(Utc(event.wall_ms).to_string())),
        ("INDEX", "Index", |event| Span::plain(event.index.to_string())),
        ("EPOCH", "Epoch", |event| or_dash(epoch(event))),
        ("EVENT", "Event", |event| Span::plain(&event.kind)),
        ("ABOUT", "Subject", |event| or_dash(&event.subject)),
        ("WHAT", "Summary", |event| Span::plain(&event.summary)),
        ("RULE", "Rule", |event| or_dash(&event.cause)),
        ("BY", "By", |event| or_dash(&event.actor)),
        ("INTENT", "Intent", |event| or_dash(&event.intent)),
        ("WHY", "Why", |event| or_dash(event.reasons.join("; "))),
    ],
};

/// The epoch, if there was one.
pub fn epoch(event: &v1::Event) -> String {
    if event.epoch == 0 { String::new() } else { event.epoch.to_string() }
}
