//! What each version of the rules of `apply` has added. The `compat` module of each crate asks for a feature, and knows no version.
//!
//! A log follows one version at a time, so that old and new nodes compute the same state. The leader raises it when all nodes know the next.

use crate::policy::{Policy, Probe, ProbeKind, Subject};

/// The highest version that this program knows. It is raised when a change would make old and new nodes compute different states.
pub const RULES_VERSION: u32 = 10;

/// Something that a log has from some version of the rules on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// Calls, assignments and unsettled intents belong to a route table and destination, and a slot to its instance. Before, they belong to
    /// names.
    ResourceIdentity,
    /// A policy is validated before it is proposed, and not by each node. It may lack the instance of a gateway.
    ValidatedOnce,
    /// A stop that EC2 would refuse is not made, and one that did not happen closes its slot.
    StopOutcomes,
    /// Starts are counted until the gateway is healthy, and an instance that no person has stopped may be started.
    CountedStarts,
    /// As many moves are remembered as the policy allows. Those that operators ask for do not count towards a freeze.
    ExactBudgets,
    /// The longer of two pauses applies, and a pause refuses a restart.
    FirmPauses,
    /// A drain has its times, and can end by itself.
    TimedDrains,
    /// A route leaves a target that the provider refuses. In a full history, repeated attempts share one event.
    RefusedTargets,
    /// A stop must leave a majority that works, and spares a gateway that boots. A node that was silent long before a gateway is no sign
    /// that their zone has failed.
    CarefulStops,
    /// A frozen route may leave a `Down` path for one that has been `Up` for a while.
    FrozenLeavesDown,
    /// The cluster's own failed call on a route may be repeated although nobody has read the route.
    RepeatsUnread,
    /// Probes that never had an answer don't count. The evidence says which nodes are behind.
    UnansweredProbes,
    /// A policy may have probes of the kind `bfd`.
    Bfd,
    /// No route returns to a path with a required probe that has never had an answer.
    AnsweredBeforeReturn,
    /// The leader records problems, and who was told of them. A policy may have receivers. In a full history, what people did and what went
    /// wrong keep their places.
    Problems,
    /// A policy may have addresses, roles, tables by their tags, and further interfaces.
    AddressesAndAccounts,
    /// A pin and a switchover may have a reason.
    ReasonsOfMoves,
    /// The history has detours.
    DetourEvents,
    /// A route that was last seen on a failed path, to which somebody else had moved it, returns without a new read.
    RepairsUnread,
    /// Only a probe through a path shows that it works. A BFD session that is neither `Up` nor `Down` says nothing.
    ProofThroughPath,
    /// A route leaves a dead gateway for a living one, also if it is frozen, if the other path is `Down`, or if the slot of the other
    /// gateway is open.
    LeavesDeadGateway,
    /// A route leaves a failed path to which somebody else has moved it.
    LeavesFoundPath,
    /// The evidence about an address is recorded as it was reported, and its tries are remembered. Before, the log calls a standby `Up`.
    AddressTries,
    /// The record of a call names the node that has made it.
    CallsNameTheirNode,
    /// One entry may have many records.
    BatchedBookkeeping,
    /// Problems have their times and routes, and can be recorded afterwards. A receiver can be told of them in any order.
    Outages,
    /// A probe may check a route, and may have several targets.
    ProbesOfRoutes,
    /// A cluster can be formed with these rules. Before, it begins with the first ones.
    FormedByRules,
    /// A `forwarding` probe counts for all paths of its gateway that are probed with the same IP version.
    ForwardingOfGateway,
    /// A path may have limits for its loss and its round trip. The evidence has both, and routes leave a degraded link.
    BadLines,
    /// The log says which instance holds each disk, which nodes are about to go, and how far a drill has come.
    Maintenance,
    /// Each move off a path that is `Up` is a trial with a result. A route whose own probe is lost tries another path.
    Trials,
    /// The permission to go has an owner, and lasts a day at most. A node that is down need not wait for notices.
    OwnedPermission,
    /// An operator's command overrules a notice of AWS.
    OverruledNotices,
    /// A policy may forbid failbacks.
    ManualFailback,
    /// The outcome of a call that was not sent has its cause. Before, `apply` finds it in the words of the reason.
    TypedCauses,
    /// A policy that changes the probes of a working path is a trial, and the policy before it is kept.
    PolicyTrials,
    /// The state keeps outages and failovers for years.
    Availability,
    /// The end of a BFD session counts on a line that has lost its probes only in blips.
    Blips,
    /// The state has an access list.
    AccessList,
    /// A policy may have BGP sessions.
    Bgp,
    /// A member's record has its address and its vote. One entry replaces its disk and key, or ends all trust in it. No file replaces the
    /// access list.
    MemberRecords,
    /// A silent gateway at which somebody else points routes is not stopped.
    ContestedGateways,
    /// A policy may let the cluster stop and start a witness.
    WitnessRestarts,
    /// A policy may have forwarded probes, and the log has their baseline. A route fails over from a path that is `Up` and loses them.
    ForwardedProbes,
    /// Each path has one record of its failures. The evidence has connection attempts and the pings over the link.
    HoldDowns,
    /// The log has the generation of the cluster's claim on each route table, and follows the moves of another owner.
    Claims,
    /// A revoked gateway gets no traffic, and a recovered cluster trusts nobody whom root has not confirmed.
    Distrust,
}

impl Feature {
    /// Whether this version of the rules has it.
    pub const fn is_in(self, rules_version: u32) -> bool {
        rules_version >= self.since()
    }

    const fn since(self) -> u32 {
        match self {
            Self::ResourceIdentity
            | Self::ValidatedOnce
            | Self::StopOutcomes
            | Self::CountedStarts
            | Self::ExactBudgets
            | Self::FirmPauses
            | Self::TimedDrains
            | Self::RefusedTargets => 2,
            Self::CarefulStops | Self::FrozenLeavesDown | Self::RepeatsUnread | Self::UnansweredProbes => 3,
            Self::Bfd | Self::AnsweredBeforeReturn => 4,
            Self::Problems => 5,
            Self::AddressesAndAccounts | Self::ReasonsOfMoves | Self::DetourEvents | Self::RepairsUnread => 6,
            Self::ProofThroughPath
            | Self::LeavesDeadGateway
            | Self::LeavesFoundPath
            | Self::AddressTries
            | Self::CallsNameTheirNode
            | Self::BatchedBookkeeping
            | Self::Outages
            | Self::ProbesOfRoutes
            | Self::FormedByRules
            | Self::ForwardingOfGateway
            | Self::BadLines
            | Self::Maintenance => 7,
            Self::Trials
            | Self::OwnedPermission
            | Self::OverruledNotices
            | Self::ManualFailback
            | Self::PolicyTrials
            | Self::Availability
            | Self::Blips
            | Self::AccessList
            | Self::Bgp
            | Self::TypedCauses => 8,
            Self::MemberRecords
            | Self::ContestedGateways
            | Self::WitnessRestarts
            | Self::ForwardedProbes
            | Self::HoldDowns => 9,
            Self::Claims | Self::Distrust => 10,
        }
    }
}

/// What a policy has that a node with only these rules would ignore, or could not read. The words end with their verb, "need" or "needs".
pub fn too_new(policy: &Policy, rules_version: u32) -> Option<&'static str> {
    let any_probe = |is_so: fn(&Probe) -> bool| policy.probes.iter().any(is_so);
    let used = [
        (Feature::Bfd, any_probe(|it| it.kind == ProbeKind::Bfd), "a probe of the kind `bfd` needs"),
        (Feature::Problems, !policy.receivers.is_empty(), "`[[notify]]` needs"),
        (
            Feature::AddressesAndAccounts,
            policy.addresses().next().is_some()
                || !policy.selections.is_empty()
                || !policy.roles().is_empty()
                || policy.paths.iter().any(|path| policy.further_interface(path).is_some()),
            "`[[address]]`, `role`, `table_tags` and the `interface` of a path need",
        ),
        (
            Feature::ProbesOfRoutes,
            any_probe(|it| matches!(it.subject, Subject::Route(_)) || !it.other_targets.is_empty()),
            "the `route` and the `targets` of a probe need",
        ),
        (
            Feature::BadLines,
            policy.paths.iter().any(|it| !it.limits.is_default()),
            "`max_loss` and `max_round_trip` need",
        ),
        (
            Feature::Maintenance,
            !policy.replacements.is_default(),
            "`admit_replacements` and the `interface` of a node need",
        ),
        (Feature::ManualFailback, policy.manual_failback, "`failback = false` needs"),
        (Feature::Bgp, policy.bgp.is_some(), "`[bgp]` needs"),
        (
            Feature::WitnessRestarts,
            !policy.restartable_witnesses.is_empty(),
            "the `instance` and `remediate` of a node need",
        ),
        (Feature::ForwardedProbes, policy.forwarded_probes.is_some(), "`[forwarded_probes]` needs"),
    ];
    used.into_iter().find(|(feature, is_used, _)| *is_used && !feature.is_in(rules_version)).map(|it| it.2)
}
