//! The names of the cases, and the scenarios that consist of them.

use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::site::SiteSide;

/// One case: a fault and its expected consequences.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::net) enum Case {
    /// Goal 1: the hosts of both private subnets reach the data centre, each through the tunnel of its own zone, and back.
    PrivateHostsReachTheSite,
    /// Goal 2: the cloud side detects a tunnel failure and moves the route. After the repair, the route returns home.
    CloudTunnel,
    /// Goal 3: the cloud side detects a gateway failure, moves the route, and restarts the gateway. Then the route returns home.
    CloudGateway,
    /// Goal 4: the on-premises side detects a tunnel failure and moves the return route, which returns home after the repair.
    SiteTunnel,
    /// Goal 5: the on-premises side detects a router failure and moves the return route, which returns home after the repair.
    SiteRouter,
    /// The gateways can't reach each other. No route moves, no gateway is stopped, and no packet is lost.
    LineCut,
    /// Both tunnels are down. There is an alarm, and no route moves. After the repair, everything is healthy.
    BothTunnels,
    /// An operator terminates a tunnel's child SA on the gateway. strongSwan reports that it is gone, and later that it is back. The
    /// route moves, and returns home.
    ChildTerminated,
    /// The LAN behind a router is unreachable, although its tunnel is up. The route moves.
    RemoteDead,
    /// A tunnel drops only long packets. The route moves.
    MtuBlackHole,
    /// A gateway is cut off from the VPC, but can still call EC2. Another node moves its route.
    GatewayCutOff,
    /// `arbiterd` on a gateway is killed. The gateway still forwards packets: no route moves, and no packet is lost.
    ArbiterdKilled,
    /// The witness fails. No route moves, and no packet is lost.
    WitnessLost,
    /// A tunnel fails, and then the leader that has told people of it. Each of the two is one message and one all-clear.
    LeaderLostToo,
    /// A zone fails with its gateway. Its route moves, and no other gateway is stopped.
    ZoneLost,
    /// IP forwarding is off on a gateway. The gateway's own packets still pass its tunnel.
    IpForwardOff,
    /// The keys are renewed while packets flow. No route moves.
    Rekey,
    /// strongSwan authenticates the other end again, and removes the tunnel first. `arbiterctl doctor` warns of this setting.
    Reauthentication,
    /// An operator drains a gateway and switches a route over, and back. No packet is lost.
    PlannedChanges,
    /// 3 % of the packets are lost in each direction. No route moves.
    Loss,
    /// An operator switches a route over in the cloud, and back. The return route follows within a second both times.
    WayBackFollows,
    /// The on-premises nodes can't reach the cloud's nodes. The return routes keep the cloud's last choice, and the cluster's own probes
    /// can still move them. When contact returns, the cluster follows the cloud at once.
    SiteCutOff,
    /// An operator withdraws the core router's routes. The command refuses while the node runs. Then it removes the cluster's routes and
    /// no other. A node that starts again restores them.
    RoutesWithdrawn,
    /// The cloud switches to a tunnel that the on-premises cluster's own probe reports as Down. The cluster follows only after it is Up.
    SiteVeto,
    /// An operator restarts a gateway. Both directions use the other tunnel meanwhile, and no packet is lost.
    PlannedRestart,
    /// EC2 answers nothing, and a tunnel fails. The packets take a detour through the other gateway.
    Detour,
    /// Both gateways make a detour, although both tunnels work, or although both fail. No packet goes round in a loop.
    DetoursWrong,
    /// The link for detours fails, and then a tunnel. The route moves in EC2.
    DetourLinkCut,
    /// The node of a gateway with a detour hangs, and then is killed. Each time the detour ends.
    DetourUnwatched,
    /// Another host of the VPC can't use the link, and a gateway that masquerades makes no detour.
    DetourHarmless,
    /// Three branches with WireGuard. The tunnel to one of them fails, and only its route moves.
    Branches,
    /// 3 % of the packets are lost in each direction. No BFD session ends, and no route moves.
    BfdLoss,
    /// The node of a gateway restarts 20 times. No BFD session ends, and no packet is lost.
    BfdRestarts,
    /// A tunnel loses 20 % of its packets in each direction during a TCP transfer. Both directions leave it.
    BadLine,
    /// Both tunnels lose as much. The routes stay.
    BothLinesBad,
    /// Both tunnels fail while the private line works. No packet is lost.
    PrivateLinePreferred,
    /// The private line is cut. Both directions use the tunnels, and return.
    PrivateLineCut,
    /// The private line is cut, and then a tunnel. The other tunnel carries everything.
    PrivateLineAndTunnelCut,
    /// The private line is slow. No route moves.
    PrivateLineSlow,
    /// The private line is suddenly very slow. The routes stay on the tunnels until that is over.
    PrivateLineCongested,
    /// The private line loses 3 % of its packets in each direction. Only an operator moves a route.
    PrivateLineLoss,
    /// The private line loses 20 %. The routes leave it.
    PrivateLineBad,
    /// A more specific propagated route takes packets from the tunnels. An alarm says so.
    PrivateLinePropagation,
    /// The shared tunnel is cut at the gateway with the address. The other one takes over.
    HolderTunnelCut,
    /// The gateway with the address loses power. The other one takes over.
    HolderDead,
    /// The gateways that share an address can't reach each other. Nothing moves.
    HolderLineCut,
    /// An operator moves the address.
    AddressSwitchover,
    /// The gateway with the address reaches no other node. It loses the address, and closes its tunnel by itself.
    HolderCutOff,
    /// The only router dies, and comes back.
    PeerDead,
    /// The only router restarts, and is slow to negotiate. The address moves once, and the tunnel opens.
    PeerSlow,
    /// EC2 refuses a switchover of the address. No packet is lost.
    AddressRefused,
    /// A NAT instance dies. The public address stays the same.
    NatInstances,
    /// The routes of two accounts fail over.
    AccountsFailover,
    /// One of two accounts refuses for a while.
    AccountRefuses,
}

impl Case {
    pub const GOALS: [Self; 5] = [
        Self::PrivateHostsReachTheSite,
        Self::CloudTunnel,
        Self::CloudGateway,
        Self::SiteTunnel,
        Self::SiteRouter,
    ];

    /// The cases in which the on-premises cluster follows the cloud's cluster.
    pub const FOLLOWING: [Self; 5] =
        [Self::WayBackFollows, Self::PlannedRestart, Self::SiteCutOff, Self::SiteVeto, Self::RoutesWithdrawn];

    /// The cases in which the gateways have a link for detours.
    pub const DETOURS: [Self; 5] =
        [Self::Detour, Self::DetoursWrong, Self::DetourLinkCut, Self::DetourUnwatched, Self::DetourHarmless];

    /// The cases in which the routers on premises speak BFD.
    pub const BFD: [Self; 2] = [Self::BfdLoss, Self::BfdRestarts];

    /// The cases with tunnels that lose too many packets. Their routers speak BFD, too.
    pub const BAD_LINES: [Self; 2] = [Self::BadLine, Self::BothLinesBad];

    /// The cases with a private line beside the tunnels.
    pub const DIRECT_CONNECT: [Self; 8] = [
        Self::PrivateLinePreferred,
        Self::PrivateLineCut,
        Self::PrivateLineAndTunnelCut,
        Self::PrivateLineSlow,
        Self::PrivateLineCongested,
        Self::PrivateLineLoss,
        Self::PrivateLineBad,
        Self::PrivateLinePropagation,
    ];

    /// The cases with one tunnel for both gateways.
    pub const ONE_TUNNEL: [Self; 8] = [
        Self::HolderTunnelCut,
        Self::HolderDead,
        Self::HolderLineCut,
        Self::AddressSwitchover,
        Self::HolderCutOff,
        Self::PeerDead,
        Self::PeerSlow,
        Self::AddressRefused,
    ];

    /// The cases with a route table in another account.
    pub const ACCOUNTS: [Self; 2] = [Self::AccountsFailover, Self::AccountRefuses];

    /// All cases without an on-premises cluster, in the order in which they run.
    pub const ALL: [Self; 20] = [
        Self::PrivateHostsReachTheSite,
        Self::CloudTunnel,
        Self::CloudGateway,
        Self::SiteTunnel,
        Self::SiteRouter,
        Self::LineCut,
        Self::BothTunnels,
        Self::ChildTerminated,
        Self::RemoteDead,
        Self::MtuBlackHole,
        Self::GatewayCutOff,
        Self::ArbiterdKilled,
        Self::WitnessLost,
        Self::LeaderLostToo,
        Self::IpForwardOff,
        Self::Rekey,
        Self::Reauthentication,
        Self::PlannedChanges,
        Self::Loss,
        Self::ZoneLost,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::PrivateHostsReachTheSite => "private-hosts-reach-the-site",
            Self::CloudTunnel => "cloud-tunnel-failure",
            Self::CloudGateway => "cloud-gateway-failure",
            Self::SiteTunnel => "site-tunnel-failure",
            Self::SiteRouter => "site-router-failure",
            Self::LineCut => "line-cut",
            Self::BothTunnels => "both-tunnels-cut",
            Self::ChildTerminated => "child-terminated",
            Self::RemoteDead => "remote-dead",
            Self::MtuBlackHole => "mtu-black-hole",
            Self::GatewayCutOff => "gateway-cut-off",
            Self::ArbiterdKilled => "arbiterd-killed",
            Self::WitnessLost => "witness-lost",
            Self::LeaderLostToo => "leader-lost-too",
            Self::ZoneLost => "zone-lost",
            Self::IpForwardOff => "ip-forward-off",
            Self::Rekey => "rekey",
            Self::Reauthentication => "reauthentication",
            Self::PlannedChanges => "planned-changes",
            Self::PlannedRestart => "planned-restart",
            Self::Loss => "loss",
            Self::WayBackFollows => "way-back-follows",
            Self::SiteCutOff => "site-cut-off",
            Self::SiteVeto => "site-veto",
            Self::RoutesWithdrawn => "routes-withdrawn",
            Self::Detour => "detour",
            Self::DetoursWrong => "detours-wrong",
            Self::DetourLinkCut => "detour-link-cut",
            Self::DetourUnwatched => "detour-unwatched",
            Self::DetourHarmless => "detour-harmless",
            Self::Branches => "branches",
            Self::BfdLoss => "bfd-loss",
            Self::BfdRestarts => "bfd-restarts",
            Self::BadLine => "bad-line",
            Self::BothLinesBad => "both-lines-bad",
            Self::PrivateLinePreferred => "private-line-preferred",
            Self::PrivateLineCut => "private-line-cut",
            Self::PrivateLineAndTunnelCut => "private-line-and-tunnel-cut",
            Self::PrivateLineSlow => "private-line-slow",
            Self::PrivateLineCongested => "private-line-congested",
            Self::PrivateLineLoss => "private-line-loss",
            Self::PrivateLineBad => "private-line-bad",
            Self::PrivateLinePropagation => "private-line-propagation",
            Self::HolderTunnelCut => "holder-tunnel-cut",
            Self::HolderDead => "holder-dead",
            Self::HolderLineCut => "holder-line-cut",
            Self::AddressSwitchover => "address-switchover",
            Self::HolderCutOff => "holder-cut-off",
            Self::PeerDead => "peer-dead",
            Self::PeerSlow => "peer-slow",
            Self::AddressRefused => "address-refused",
            Self::NatInstances => "nat-instances",
            Self::AccountsFailover => "accounts-failover",
            Self::AccountRefuses => "account-refuses",
        }
    }

    /// The case's fault, if it has one.
    pub const fn fault(self) -> Option<FaultOrder> {
        let (name, zone, percent) = match self {
            Self::PrivateHostsReachTheSite
            | Self::Rekey
            | Self::Reauthentication
            | Self::PlannedChanges
            | Self::PlannedRestart
            | Self::WayBackFollows
            | Self::RoutesWithdrawn
            | Self::BfdRestarts
            | Self::Branches
            | Self::AddressSwitchover
            | Self::AddressRefused => return None,
            Self::HolderTunnelCut | Self::AccountsFailover | Self::AccountRefuses => {
                (FaultName::TunnelCut, Zone::A, 0)
            }
            Self::HolderCutOff => (FaultName::NodesCutOff, Zone::A, 0),
            Self::PeerDead => (FaultName::RouterDead, Zone::A, 0),
            Self::PeerSlow => (FaultName::RouterSlow, Zone::A, 0),
            Self::CloudTunnel
            | Self::LeaderLostToo
            | Self::Detour
            | Self::DetourUnwatched
            | Self::DetourHarmless => (FaultName::TunnelCut, Zone::A, 0),
            Self::HolderDead | Self::NatInstances | Self::CloudGateway => {
                (FaultName::GatewayCrash, Zone::A, 0)
            }
            Self::SiteTunnel => (FaultName::TunnelCut, Zone::B, 0),
            Self::SiteRouter => (FaultName::RouterDead, Zone::B, 0),
            Self::LineCut | Self::HolderLineCut | Self::DetourLinkCut => (FaultName::LineCut, Zone::A, 0),
            Self::BothTunnels | Self::DetoursWrong | Self::PrivateLinePreferred => {
                (FaultName::BothTunnelsCut, Zone::A, 0)
            }
            Self::ChildTerminated => (FaultName::ChildTerminated, Zone::A, 0),
            Self::RemoteDead => (FaultName::RemoteDead, Zone::A, 0),
            Self::MtuBlackHole => (FaultName::MtuBlackHole, Zone::A, 0),
            Self::GatewayCutOff => (FaultName::GatewayCutOff, Zone::A, 0),
            Self::ArbiterdKilled => (FaultName::ArbiterdKilled, Zone::A, 0),
            Self::WitnessLost => (FaultName::WitnessLost, Zone::A, 0),
            Self::ZoneLost => (FaultName::ZoneLost, Zone::A, 0),
            Self::IpForwardOff => (FaultName::IpForwardOff, Zone::A, 0),
            Self::Loss | Self::BfdLoss => (FaultName::Loss, Zone::A, 3),
            Self::SiteCutOff => (FaultName::SiteCutOff, Zone::A, 0),
            Self::SiteVeto => (FaultName::SiteProbeBlind, Zone::B, 0),
            Self::PrivateLineCut | Self::PrivateLineAndTunnelCut | Self::PrivateLinePropagation => {
                (FaultName::PrivateLineCut, Zone::A, 0)
            }
            Self::PrivateLineSlow => (FaultName::PrivateLineSlow, Zone::A, 0),
            Self::PrivateLineCongested => (FaultName::PrivateLineCongested, Zone::A, 0),
            Self::PrivateLineLoss => (FaultName::PrivateLineLoss, Zone::A, 3),
            Self::PrivateLineBad => (FaultName::PrivateLineLoss, Zone::A, 20),
            Self::BadLine => (FaultName::TunnelLoss, Zone::A, 20),
            Self::BothLinesBad => (FaultName::Loss, Zone::A, 20),
        };
        Some(FaultOrder { name, zone, percent })
    }

    /// What must control the return routes, if it matters.
    pub fn site(self) -> Option<SiteSide> {
        if Self::FOLLOWING.contains(&self) {
            Some(SiteSide::Cluster)
        } else if Self::BFD.contains(&self) || Self::BAD_LINES.contains(&self) {
            Some(SiteSide::Bfd50)
        } else if Self::DIRECT_CONNECT.contains(&self) {
            Some(SiteSide::DirectConnect)
        } else if Self::ONE_TUNNEL.contains(&self) {
            Some(SiteSide::OneTunnel)
        } else {
            (self == Self::NatInstances).then_some(SiteSide::NatInstances)
        }
    }

    /// Whether the gateways need a link for detours.
    pub fn makes_detours(self) -> bool {
        Self::DETOURS.contains(&self) || self.site() == Some(SiteSide::Bfd50)
    }

    fn every() -> impl Iterator<Item = Self> {
        Self::ALL
            .into_iter()
            .chain(Self::FOLLOWING)
            .chain(Self::DETOURS)
            .chain(Self::BFD)
            .chain(Self::BAD_LINES)
            .chain(Self::DIRECT_CONNECT)
            .chain(Self::ONE_TUNNEL)
            .chain([Self::NatInstances, Self::Branches])
            .chain(Self::ACCOUNTS)
    }

    /// The cases of a scenario on the command line: `all`, `goals` (all without an on-premises cluster), `slice` (the five goals and
    /// `line-cut`), `following` (those with an on-premises cluster, and failures that both sides detect), `detours`, `bfd` (those with
    /// BFD, and a failure that both sides detect), `bad-lines`, `direct-connect`, `one-tunnel`, `accounts`, or the name of one case.
    pub fn scenario(name: &str) -> Result<Vec<Self>, String> {
        match name {
            "all" => Ok(Self::ALL.into_iter().chain(Self::FOLLOWING).collect()),
            "goals" => Ok(Self::ALL.to_vec()),
            "slice" => Ok(Self::GOALS.into_iter().chain([Self::LineCut]).collect()),
            "following" => {
                Ok([Self::CloudTunnel, Self::SiteRouter].into_iter().chain(Self::FOLLOWING).collect())
            }
            "detours" => Ok(Self::DETOURS.to_vec()),
            "bfd" => Ok([Self::CloudTunnel].into_iter().chain(Self::BFD).collect()),
            "bad-lines" => Ok(Self::BAD_LINES.to_vec()),
            "direct-connect" => Ok(Self::DIRECT_CONNECT.to_vec()),
            "one-tunnel" => Ok(Self::ONE_TUNNEL.to_vec()),
            "accounts" => Ok(Self::ACCOUNTS.to_vec()),
            name => match Self::every().find(|case| case.name() == name) {
                Some(case) => Ok(vec![case]),
                None => {
                    let names: Vec<_> = Self::every().map(Self::name).collect();
                    Err(format!(
                        "unknown scenario `{name}`. Known are: all, goals, slice, following, detours, bfd, bad-lines, direct-connect, \
                         one-tunnel, accounts, {}",
                        names.join(", ")
                    ))
                }
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_case_is_part_of_all_and_a_scenario_by_itself() {
        assert_eq!(Case::scenario("all").unwrap().len(), 25);
        assert_eq!(Case::scenario("goals").unwrap().len(), 20);
        assert_eq!(Case::scenario("slice").unwrap().len(), 6);
        assert_eq!(Case::scenario("following").unwrap().len(), 7);
        assert_eq!(Case::scenario("detours").unwrap().len(), 5);
        assert_eq!(Case::scenario("bfd").unwrap().len(), 3);
        let names: BTreeSet<_> = Case::every().map(Case::name).collect();
        assert_eq!(names.len(), Case::every().count());
        for case in Case::every() {
            assert_eq!(Case::scenario(case.name()).unwrap(), [case]);
        }
        assert!(Case::scenario("tunnel").unwrap_err().contains("cloud-tunnel-failure"));
    }
}
