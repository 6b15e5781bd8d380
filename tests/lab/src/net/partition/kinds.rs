//! The kinds of faults in a partition test.

use clap::ValueEnum;
use std::time::Duration;

/// A kind of fault: a nemesis, in Jepsen's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(in crate::net) enum Kind {
    /// The leader is cut off from all other nodes; it still reaches EC2
    LeaderAlone,
    /// The same for any node
    NodeAlone,
    /// Two nodes can't reach each other; the others reach both
    Bridge,
    /// With five nodes: the leader and one other node are cut off from the other three
    Halves,
    /// With five nodes: each node reaches only its two neighbours
    Ring,
    /// All packets from the leader to other nodes are lost
    LeaderMute,
    /// All packets from other nodes to the leader are lost
    LeaderDeaf,
    /// Packets from one node to one other are lost
    OneWay,
    /// The leader can't reach EC2
    LeaderWithoutEc2,
    /// A third of all packets between nodes is lost
    Loss,
    /// The leader's process is suspended for a while
    LeaderStands,
    /// The same for any node
    NodeStands,
    /// The leader's process is killed, and starts again
    LeaderKilled,
    /// The same for any node
    NodeKilled,
    /// All processes are killed at the same time, and start again
    AllKilled,
    /// All nodes restart one after the other, as in an upgrade
    RollingRestart,
    /// A node's wall clock is wrong by a fifth of a second to an hour, ahead or behind
    ClockJumps,
    /// A node's disk is full until the node exits; then it has space again
    DiskFull,
    /// A node loses its disk; an operator readmits the node
    DiskLost,
    /// The same, and its join is interrupted after some packets: by a cut, and sometimes by a crash
    JoinCut,
    /// All nodes but one lose their disks. The survivor is recovered, the others return, and then it gets a new disk, too
    MajorityLost,
    /// EC2 carries out changes, but its answers are lost
    RepliesLost,
    /// Each EC2 call takes a second longer
    Ec2Slow,
    /// EC2 refuses calls because of their rate
    Throttled,
    /// EC2 carries out a change after the caller has given up
    AppliedLate,
    /// The IKE and ESP packets of one tunnel are dropped
    TunnelCut,
    /// A gateway loses power
    GatewayCrash,
    /// Somebody points a route at the other gateway by hand
    HandOnRoute,
}

impl Kind {
    pub fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    pub fn all() -> Vec<Self> {
        Self::value_variants().to_vec()
    }

    /// Whether it affects gateways, tunnels or routes. One of these and one of the others can be active at the same time.
    pub const fn is_of_the_world(self) -> bool {
        matches!(self, Self::TunnelCut | Self::GatewayCrash | Self::HandOnRoute)
    }

    /// Whether it is possible with this number of nodes.
    pub const fn is_for(self, nodes: usize) -> bool {
        nodes >= 5 || !matches!(self, Self::Halves | Self::Ring)
    }

    /// Whether it applies to tools that run on the two gateways and have no leader. Their processes are not suspended or killed:
    /// keepalived has child processes, which would continue.
    pub const fn is_for_pairs(self) -> bool {
        matches!(
            self,
            Self::LeaderAlone
                | Self::NodeAlone
                | Self::Bridge
                | Self::OneWay
                | Self::LeaderWithoutEc2
                | Self::Loss
                | Self::RepliesLost
                | Self::Ec2Slow
                | Self::Throttled
                | Self::AppliedLate
                | Self::TunnelCut
                | Self::GatewayCrash
        )
    }

    /// The shortest and the longest duration.
    pub const fn lasts(self) -> (Duration, Duration) {
        let (from_ms, to_ms) = match self {
            // 0.5 to 10 dispatch windows.
            Self::LeaderStands | Self::NodeStands => (250, 5_000),
            Self::LeaderKilled | Self::NodeKilled | Self::AllKilled => (100, 3_000),
            Self::GatewayCrash => (1_000, 14_000),
            Self::HandOnRoute => (100, 1_000),
            // It ends when the last node is back.
            Self::RollingRestart | Self::JoinCut | Self::MajorityLost => (0, 1),
            _ => (1_000, 9_000),
        };
        (Duration::from_millis(from_ms), Duration::from_millis(to_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_document_names_every_kind() {
        let document = include_str!("../../../../../docs/internals/partition.md");
        for kind in Kind::all() {
            assert!(document.contains(&format!("`{}`", kind.name())), "{}", kind.name());
        }
    }
}
