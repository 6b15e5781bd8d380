//! The kernel's routing rules, as `ip rule` shows them.

use super::request::{damaged, request};
use ipnet::Ipv4Net;
use rtnetlink::packet_core::{NLM_F_DUMP, Parseable};
use rtnetlink::packet_route::AddressFamily;
use rtnetlink::packet_route::RouteNetlinkMessage::GetRule;
use rtnetlink::packet_route::rule::{RuleAction, RuleAttribute, RuleMessage};
use std::io;
use std::net::IpAddr;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Rule {
    /// The kernel tries the rules with lower numbers first.
    pub priority: u32,
    /// The routing table that it uses.
    pub table: Option<u32>,
    /// It refuses packets.
    pub refuses: bool,
    /// It applies only to packets from this interface.
    pub from_interface: Option<String>,
    /// It applies only to packets for this network.
    pub to: Option<Ipv4Net>,
    /// It applies only to packets from this network.
    pub from: Option<Ipv4Net>,
    /// It applies only to packets with this mark of a firewall.
    pub mark: Option<u32>,
}

impl Rule {
    pub const fn is_for_all_senders(&self) -> bool {
        self.from_interface.is_none() && self.from.is_none() && self.mark.is_none()
    }

    /// Whether it applies to all packets for this network.
    pub fn covers(&self, network: Ipv4Net) -> bool {
        self.to.is_none_or(|to| to.contains(&network))
    }
}

/// All rules for IPv4, in the order of the kernel.
pub(crate) fn read_all() -> io::Result<Vec<Rule>> {
    let mut wanted = RuleMessage::default();
    wanted.header.family = AddressFamily::Inet;

    let mut rules = Vec::new();
    request(GetRule(wanted), NLM_F_DUMP, |rule| {
        rules.push(read(&RuleMessage::parse(rule).map_err(damaged)?));
        Ok(())
    })?;
    Ok(rules)
}

fn read(message: &RuleMessage) -> Rule {
    let refuses = matches!(
        message.header.action,
        RuleAction::Unreachable | RuleAction::Prohibit | RuleAction::BlackHole
    );
    let mut rule = Rule { refuses, ..Rule::default() };
    for attribute in &message.attributes {
        match attribute {
            RuleAttribute::Priority(priority) => rule.priority = *priority,
            RuleAttribute::Table(table) if !refuses => rule.table = Some(*table),
            RuleAttribute::IifName(name) => rule.from_interface = Some(name.clone()),
            RuleAttribute::Destination(IpAddr::V4(address)) => {
                rule.to = Ipv4Net::new(*address, message.header.dst_len).ok();
            }
            RuleAttribute::Source(IpAddr::V4(address)) => {
                rule.from = Ipv4Net::new(*address, message.header.src_len).ok()
            }
            RuleAttribute::FwMark(mark) => rule.mark = Some(*mark),
            _ => {}
        }
    }
    rule
}
