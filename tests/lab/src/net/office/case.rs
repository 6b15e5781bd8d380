//! The cases as data.

use super::users::Load;
use crate::net::day::{Column, Day, Extra, Row};
use crate::net::faults::FaultName;
use crate::net::lab::Settings;
use crate::net::site::SiteSide;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// What happens in an office.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Case {
    /// Healthy moves without any traffic
    MovesIdle,
    /// The same with bursts of three connections a second
    MovesBursts,
    /// The same with one connection every 2 s
    MovesSparse,
    /// The same with syslog, which gets no replies
    MovesSyslog,
    /// The same with one busy subnet and one that is nearly idle
    MovesUnequal,
    /// The same during a port scan, and while one server is dead
    MovesScan,
    /// The same with bursts, and BGP
    MovesBgp,
    /// Drains onto a gateway that drops one subnet
    DrainsSubnet,
    /// The same if it drops the replies to that subnet
    DrainsReplies,
    /// The same if it drops new connections
    DrainsSyns,
    /// The same if it drops large packets
    DrainsLarge,
    /// The same if its router has no return route to that subnet
    DrainsReturnRoute,
    /// The same if it drops one TCP port, which no probe shows
    DrainsPort,
    /// A drain onto a router without a return route, during which the drained gateway's node is killed
    HiddenByNode,
    /// A drain onto a router that drops one subnet's SYNs, while transfers fill the lines
    HiddenByLoad,
    /// The whole site fails for 8 s
    SiteDown,
    /// The gateway in use drops one subnet
    FaultSubnet,
    /// It drops the replies to that subnet
    FaultReplies,
    /// It drops new connections
    FaultSyns,
    /// It drops large packets
    FaultLarge,
    /// Its router has no return route to that subnet
    FaultReturnRoute,
    /// Its forward chain drops everything, as after the installation of Docker
    FaultForwardChain,
    /// Its router loses its LAN
    FaultLan,
    /// BGP. The site prefers router 1 by local preference, and its gateway asks `may-go` at night
    LocalPreference,
    /// A gateway returns from maintenance, and drops what only a route's probe shows. `may-go --done --wait` is repeated
    BadReturn,
    /// NAT instances. The probed hosts ignore the one in use for a while
    Nat,
    /// What the watching of connection attempts costs a TCP transfer through a tunnel
    Throughput,
}

/// What a case does.
#[derive(Debug, Clone, Copy)]
pub(super) enum Script {
    Moves(Load),
    /// The fault is in the second zone, and the first gateway is drained.
    Drains(FaultName),
    /// The fault is in the first zone.
    Outage(FaultName),
    HiddenByNode,
    HiddenByLoad,
    SiteDown,
    LocalPreference,
    BadReturn,
    Nat,
    Throughput,
}

impl Case {
    pub(super) const fn script(self) -> Script {
        match self {
            Self::MovesIdle => Script::Moves(Load::Idle),
            Self::MovesBursts | Self::MovesBgp => Script::Moves(Load::Bursts),
            Self::MovesSparse => Script::Moves(Load::Sparse),
            Self::MovesSyslog => Script::Moves(Load::Syslog),
            Self::MovesUnequal => Script::Moves(Load::Unequal),
            Self::MovesScan => Script::Moves(Load::Scan),
            Self::DrainsSubnet => Script::Drains(FaultName::DropsSubnet),
            Self::DrainsReplies => Script::Drains(FaultName::DropsReplies),
            Self::DrainsSyns => Script::Drains(FaultName::DropsSyns),
            Self::DrainsLarge => Script::Drains(FaultName::DropsLarge),
            Self::DrainsReturnRoute => Script::Drains(FaultName::ReturnRouteLost),
            Self::DrainsPort => Script::Drains(FaultName::DropsPort),
            Self::HiddenByNode => Script::HiddenByNode,
            Self::HiddenByLoad => Script::HiddenByLoad,
            Self::SiteDown => Script::SiteDown,
            Self::FaultSubnet => Script::Outage(FaultName::DropsSubnet),
            Self::FaultReplies => Script::Outage(FaultName::DropsReplies),
            Self::FaultSyns => Script::Outage(FaultName::DropsSyns),
            Self::FaultLarge => Script::Outage(FaultName::DropsLarge),
            Self::FaultReturnRoute => Script::Outage(FaultName::ReturnRouteLost),
            Self::FaultForwardChain => Script::Outage(FaultName::DropsAll),
            Self::FaultLan => Script::Outage(FaultName::RemoteDead),
            Self::LocalPreference => Script::LocalPreference,
            Self::BadReturn => Script::BadReturn,
            Self::Nat => Script::Nat,
            Self::Throughput => Script::Throughput,
        }
    }

    /// The lab that it needs. `programs` is the directory of `arbiterd` and `arbiterctl`.
    pub(in crate::net) fn settings(self, folder: &Path, programs: &Path) -> anyhow::Result<Settings> {
        let (column, extra) = match self {
            Self::Nat => {
                let arbiterd = Some(programs.join("arbiterd"));
                return Ok(Settings { arbiterd, ..Settings::plain(folder, SiteSide::NatInstances) });
            }
            Self::Throughput => return Ok(Settings::plain(folder, SiteSide::None)),
            Self::MovesBgp => (Column::BgpBird, None),
            Self::LocalPreference => (Column::BgpBird, Some(Extra::LocalPreference)),
            Self::BadReturn => (Column::Ours, Some(Extra::RouteProbe)),
            _ => (Column::Ours, None),
        };
        Day { extra, ..Day::new(Row::Firewalls, column, programs) }.settings(folder)
    }
}
