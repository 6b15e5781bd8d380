//! The faults that all tools get.

use super::super::peers::Peer;
use super::super::site::SiteSide;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A fault. Each one hits side a.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::net) enum RaceFault {
    /// A tunnel is cut
    TunnelCut,
    /// A gateway loses power
    GatewayCrash,
    /// A tunnel is cut while EC2 answers nothing; for Route Arbiter only, like the next three
    SilentEc2,
    /// A gateway reboots
    Reboot,
    /// A gateway is drained and used again, and its route is switched over and back
    PlannedChanges,
    /// The same as `gateway-crash` for a gateway whose node is the leader
    LeaderCrash,
    /// The connection between the two gateways is cut; everything else works
    LineCut,
    /// A gateway is cut off from the VPC, but still reaches EC2
    GatewayCutOff,
    /// That connection is cut and repaired, and some seconds later a gateway loses power
    SplitHealCrash,
    /// Both gateways lose power and boot at the same moment
    BootTogether,
    /// An operator moves the address; only with one tunnel
    Switchover,
    /// A tunnel loses 20 % of its packets in each direction
    #[value(name = "loss-20")]
    #[serde(rename = "loss-20")]
    Loss20,
    /// The same with 10 %
    #[value(name = "loss-10")]
    #[serde(rename = "loss-10")]
    Loss10,
}

impl RaceFault {
    /// The loss in each direction, if the fault is a degraded link.
    pub const fn loss_percent(self) -> Option<u8> {
        match self {
            Self::Loss20 => Some(20),
            Self::Loss10 => Some(10),
            _ => None,
        }
    }

    /// Whether it always interrupts traffic. After `split-heal-crash` begins, other tools may have moved any route and stopped any gateway,
    /// so the crash may have no further effect.
    pub fn must_interrupt(self, peer: Peer) -> bool {
        match self {
            Self::LineCut | Self::Reboot | Self::PlannedChanges | Self::Switchover => false,
            Self::SplitHealCrash => peer.pace().is_some(),
            _ => true,
        }
    }

    /// The shortest observation time. An outage that has not ended by then is observed until it ends.
    pub const fn watched(self) -> Duration {
        match self {
            // By then, the routers on premises have reacted too.
            Self::TunnelCut | Self::SilentEc2 | Self::GatewayCrash | Self::LeaderCrash => {
                Duration::from_secs(5)
            }
            Self::Reboot | Self::PlannedChanges | Self::Switchover | Self::Loss20 | Self::Loss10 => {
                Duration::from_secs(2)
            }
            Self::GatewayCutOff | Self::SplitHealCrash | Self::BootTogether => Duration::from_secs(12),
            // By then, the scripts with mutual pings have stopped both gateways, one after the other.
            Self::LineCut => Duration::from_secs(20),
        }
    }

    /// Whether the fault applies to this tool.
    pub const fn is_for(self, peer: Peer, site: SiteSide) -> bool {
        match peer {
            // Its script moves only an Elastic IP.
            Peer::KeepalivedBest if matches!(site, SiteSide::OneTunnelPrivate) => false,
            Peer::Ours | Peer::OursFast | Peer::KeepalivedBest if site.has_one_tunnel() => {
                matches!(self, Self::TunnelCut | Self::GatewayCrash | Self::LineCut | Self::Switchover)
            }
            _ if site.shares_address() || matches!(self, Self::Switchover) => false,
            Peer::Ours | Peer::OursFast => true,
            Peer::ByHand => matches!(self, Self::TunnelCut | Self::GatewayCrash | Self::GatewayCutOff),
            _ => !matches!(self, Self::SilentEc2 | Self::Reboot | Self::PlannedChanges | Self::LeaderCrash),
        }
    }
}
