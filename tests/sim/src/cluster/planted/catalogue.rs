//! The bugs, each with the number of seeds within which it must be found.

use super::super::policy::Nodes;
use super::Switch::{self, Acting, Guard, Storage};
use super::{Planted, Port};
use arbiter_control::planted::Bug as Act;
use arbiter_core::planted::Bug;
use arbiter_raft::planted::Bug as Store;

const fn bug(name: &'static str, says: &'static str, switches: &'static [Switch], within: u64) -> Planted {
    Planted {
        name,
        says,
        switches,
        within,
        nemesis: None,
        nodes: None,
        calm_h: 0,
        address: false,
        drawn: false,
        bgp: false,
        forwarded: false,
    }
}

const fn with_nemesis(nemesis: &'static str, bug: Planted) -> Planted {
    Planted { nemesis: Some(nemesis), ..bug }
}

/// In clusters of this size.
const fn with_nodes(nodes: Nodes, bug: Planted) -> Planted {
    Planted { nodes: Some(nodes), ..bug }
}

/// With hours first in which the leader does not fail.
const fn with_calm(calm_h: u64, bug: Planted) -> Planted {
    Planted { calm_h, ..bug }
}

const fn with_address(bug: Planted) -> Planted {
    Planted { address: true, ..bug }
}

const fn with_second_event(event: &'static str, bug: Planted) -> Planted {
    Planted { drawn: true, ..with_nemesis(event, bug) }
}

const fn with_bgp(event: &'static str, bug: Planted) -> Planted {
    Planted { bgp: true, ..with_second_event(event, bug) }
}

const fn with_forwarded_probes(event: &'static str, bug: Planted) -> Planted {
    Planted { forwarded: true, ..with_second_event(event, bug) }
}

pub const PLANTED: &[Planted] = &[
    bug(
        "no-takeover-wait",
        "a new leader settles intents of older epochs without waiting",
        &[Acting(Act::NoTakeoverWait)],
        10,
    ),
    with_nemesis(
        "overtaken",
        bug("wait-without-stall", "W is exactly τ + r", &[Guard(Bug::WaitWithoutStall)], 40),
    ),
    bug(
        "unsettled-in-memory",
        "unsettled intents are lost when the leader changes",
        &[Guard(Bug::DoubtsForgotten)],
        10,
    ),
    bug(
        "read-back-settles",
        "a new leader settles an older intent as soon as it has read the route table",
        &[Acting(Act::ReadBackSettles)],
        10,
    ),
    with_nemesis(
        "overtaken-again",
        bug(
            "newest-doubt-only",
            "a new intent is compared only with the newest unsettled one on the route",
            &[Guard(Bug::NewestDoubtOnly)],
            40,
        ),
    ),
    with_nemesis(
        "overtaken-again",
        bug(
            "reissue-settles",
            "the outcome of a repeated call also settles the older epoch's intent",
            &[Guard(Bug::ReissueSettles)],
            80,
        ),
    ),
    bug(
        "no-new-epoch",
        "a leader that restarts in the same term continues the old epoch",
        &[Acting(Act::NoNewEpoch)],
        20,
    ),
    bug(
        "stale-epoch",
        "a node that leads again uses its old epoch, and `apply` accepts it",
        &[Acting(Act::OldEpochKept), Guard(Bug::StaleEpochAccepted)],
        10,
    ),
    with_nemesis(
        "answer-lost",
        bug(
            "proposes-again",
            "an intent without an answer is proposed again under the same id",
            &[Acting(Act::ProposesAgain)],
            40,
        ),
    ),
    bug(
        "sends-before-commit",
        "a call is sent before its intent is committed",
        &[Switch::Port(Port::AcceptsBeforeCommit)],
        5,
    ),
    bug(
        "window-from-commit",
        "the dispatch window begins at the commit, not before the proposal",
        &[Acting(Act::WindowFromCommit)],
        20,
    ),
    bug(
        "client-retries",
        "the EC2 client repeats a call that got no answer",
        &[Switch::Port(Port::Retries)],
        5,
    ),
    bug(
        "timeout-is-failure",
        "a call that got no answer is recorded as failed",
        &[Switch::Port(Port::TimeoutIsFailure)],
        20,
    ),
    bug("pause-ignored", "`apply` and the planner ignore a pause", &[Guard(Bug::PauseIgnored)], 10),
    bug(
        "second-stop",
        "a gateway is stopped while the stop of another one is unsettled",
        &[Guard(Bug::UnsettledStopIgnored)],
        40,
    ),
    bug(
        "budget-in-memory",
        "a new leader does not know how often a gateway was stopped",
        &[Guard(Bug::BudgetForgotten)],
        40,
    ),
    bug(
        "restart-forgotten",
        "a new leader does not know that a gateway was stopped",
        &[Guard(Bug::RestartForgotten)],
        20,
    ),
    bug(
        "cooldown-by-local-clock",
        "cooldowns and limits on stops follow the leader's wall clock",
        &[Switch::Port(Port::WallClockCounts)],
        40,
    ),
    bug(
        "one-observer",
        "a gateway is `Down` if one observer says so",
        &[Guard(Bug::OneObserverCondemns)],
        10,
    ),
    bug("stale-is-fresh", "reports never become stale", &[Guard(Bug::StaleIsFresh)], 10),
    bug("held-down", "a route that has just moved does not leave a `Down` path", &[Guard(Bug::HeldDown)], 5),
    bug(
        "silence-restarts",
        "after each short stall, a process measures the silence of all nodes from zero",
        &[Guard(Bug::SilenceRestarts)],
        10,
    ),
    bug(
        "denial-ignored",
        "a leader keeps the leadership although EC2 denies its calls",
        &[Acting(Act::DenialIgnored)],
        10,
    ),
    with_nemesis(
        "epoch-answer-lost",
        bug(
            "never-in-office",
            "a leader that gets no answer to its `BeginEpoch` waits for ever and keeps the leadership",
            &[Acting(Act::NeverInOffice)],
            5,
        ),
    ),
    with_nemesis(
        "operator-handover",
        bug(
            "dead-leader-awaited",
            "an election waits as long for a leader on a dead host as for a silent one",
            &[Guard(Bug::DeadLeaderAwaited)],
            10,
        ),
    ),
    with_calm(
        1,
        bug(
            "own-ears-only",
            "a node that hears no leader calls an election, even if the others hear one",
            &[Guard(Bug::OwnEarsOnly)],
            5,
        ),
    ),
    bug("age-by-arrival", "the age of a report counts from its arrival", &[Acting(Act::AgeByArrival)], 40),
    bug(
        "relay-dropped",
        "nodes do not pass on the reports of other nodes",
        &[Switch::Port(Port::RelayDropped)],
        5,
    ),
    with_nodes(
        Nodes::Five,
        with_nemesis(
            "majority-lost",
            bug(
                "recovery-knows-all",
                "a recovered cluster knows all that the lost nodes have done",
                &[Guard(Bug::RecoveryKnowsAll)],
                20,
            ),
        ),
    ),
    with_nemesis(
        "names-exchanged",
        bug(
            "known-by-name",
            "calls, assignments and unsettled intents belong to a route's name, not to its table and destination",
            &[Guard(Bug::KnownByName)],
            20,
        ),
    ),
    with_nemesis(
        "machine-replaced",
        bug(
            "predecessor-blamed",
            "a new instance of a gateway is stopped because the old one was silent",
            &[Guard(Bug::PredecessorBlamed)],
            20,
        ),
    ),
    with_nemesis(
        "role-powerless",
        bug(
            "refused-stop-holds",
            "after a refused stop, the slot stays open until a start is acknowledged",
            &[Guard(Bug::RefusedStopHolds)],
            10,
        ),
    ),
    bug(
        "late-bytes",
        "after its timeout, the EC2 client leaves a request to the kernel, which still delivers it",
        &[Switch::Port(Port::LateBytes)],
        20,
    ),
    with_nemesis(
        "role-may-not-start",
        bug(
            "blind-rehearsal",
            "a gateway is stopped although a dry run shows that it can't be started",
            &[Switch::Port(Port::BlindRehearsal)],
            5,
        ),
    ),
    with_nemesis(
        "revote",
        bug(
            "vote-before-sync",
            "a vote is acknowledged before it is durable",
            &[Storage(Store::VoteBeforeSync)],
            20,
        ),
    ),
    bug(
        "entries-before-sync",
        "entries are acknowledged before they are durable",
        &[Storage(Store::EntriesBeforeSync)],
        40,
    ),
    bug(
        "applied-apart",
        "the position up to which the log is applied is stored apart from the state",
        &[Storage(Store::AppliedApart)],
        10,
    ),
    with_nemesis(
        "wiped-disk",
        bug(
            "wiped-disk-votes",
            "a wiped disk is admitted in place of the recorded one",
            &[Storage(Store::OtherDiskAdmitted)],
            20,
        ),
    ),
    with_nemesis(
        "life",
        bug(
            "old-membership-counts",
            "a new disk votes by a membership from before its admission",
            &[Storage(Store::OldMembershipCounts)],
            40,
        ),
    ),
    with_nemesis(
        "life",
        bug(
            "file-overrules-log",
            "a node's file replaces the log's access list if its serial is higher",
            &[Guard(Bug::FileOverrulesLog)],
            20,
        ),
    ),
    bug(
        "half-change-left",
        "a change of members that a dead leader has left unfinished is not completed",
        &[Storage(Store::HalfChangeLeft)],
        40,
    ),
    with_nemesis(
        "restart-while-short",
        bug(
            "majority-spent",
            "a gateway is stopped although the cluster needs its node for a majority",
            &[Guard(Bug::MajoritySpent)],
            20,
        ),
    ),
    with_second_event(
        "gateway-contested",
        bug(
            "contested-stopped",
            "a gateway is stopped although somebody else points routes at it",
            &[Guard(Bug::ContestedStopped)],
            10,
        ),
    ),
    with_second_event(
        "witness-dead",
        bug(
            "witness-left-dead",
            "a dead witness is not restarted, although the policy names its instance",
            &[Guard(Bug::WitnessLeftDead)],
            10,
        ),
    ),
    bug(
        "silence-is-evidence",
        "lost probes count although none was ever answered",
        &[Guard(Bug::SilenceIsEvidence)],
        40,
    ),
    with_nemesis(
        "fails-in-turn",
        bug(
            "frozen-on-dead-path",
            "a frozen route stays on a path that fails",
            &[Guard(Bug::FrozenOnDeadPath)],
            10,
        ),
    ),
    with_nemesis(
        "crash-loop",
        bug(
            "unknown-begins-anew",
            "the time for which a path is `Unknown` begins anew with each run of the process that probes it",
            &[Guard(Bug::UnknownBeginsAnew)],
            20,
        ),
    ),
    with_nemesis(
        "ec2-reads-refused",
        bug(
            "repeats-wait-for-reads",
            "a call that failed is repeated only after the route was read",
            &[Guard(Bug::RepeatsWaitForReads)],
            20,
        ),
    ),
    with_nemesis(
        "ec2-reads-refused",
        bug(
            "read-awaited",
            "a route that must be read before its change waits for the read, however long that fails",
            &[Acting(Act::ReadAwaited)],
            20,
        ),
    ),
    with_nemesis(
        "disk-tires",
        bug(
            "votes-hurried",
            "a voter gets no more time for its vote than openraft allows",
            &[Storage(Store::VotesHurried)],
            80,
        ),
    ),
    with_address(bug(
        "standby-is-down",
        "the lost probes of the gateway without the address make its path Down",
        &[Guard(Bug::StandbyIsDown)],
        3,
    )),
    with_address(bug(
        "no-time-to-open",
        "an address moves on before its tunnel could open",
        &[Guard(Bug::NoTimeToOpen)],
        3,
    )),
    with_address(bug(
        "address-never-rests",
        "after a failover that has not helped, an address does not wait",
        &[Guard(Bug::AddressRetriesAtOnce)],
        3,
    )),
    with_address(bug(
        "routes-ignore-address",
        "routes select their paths as if there were no address",
        &[Guard(Bug::RoutesIgnoreAddress)],
        3,
    )),
    with_second_event(
        "probed-host-dead",
        bug(
            "dead-is-no-worse",
            "a route stays on a dead gateway if the probes of all other paths are lost",
            &[Guard(Bug::DeadIsNoWorse)],
            10,
        ),
    ),
    with_second_event(
        "standby-broken",
        with_address(bug(
            "failed-try-forgotten",
            "a planned move of an address that had to be rolled back is not remembered",
            &[Guard(Bug::FailedTryForgotten)],
            5,
        )),
    ),
    with_second_event(
        "account-silent",
        bug(
            "committed-is-where-it-is",
            "the traffic of a route is judged by its committed path, wherever the route points",
            &[Guard(Bug::CommittedIsWhereItIs)],
            10,
        ),
    ),
    with_second_event(
        "receiver-unreachable",
        bug(
            "only-the-leader-sends",
            "the leader asks no other node to send a message",
            &[Guard(Bug::OnlyTheLeaderSends)],
            10,
        ),
    ),
    with_second_event(
        "lone-survivor",
        bug(
            "silent-without-leader",
            "a node without a leader tells nobody",
            &[Guard(Bug::SilentWithoutLeader)],
            10,
        ),
    ),
    with_second_event(
        "two-tellers",
        bug(
            "all-clear-unseen",
            "a node gives the all-clear for stopped traffic although it does not see all routes",
            &[Guard(Bug::AllClearUnseen)],
            10,
        ),
    ),
    with_second_event(
        "probed-host-dead",
        bug(
            "withdraws-regardless",
            "a gateway tells its router to use another path, although no other path is better",
            &[Guard(Bug::WithdrawsRegardless)],
            40,
        ),
    ),
    with_second_event(
        "site-cut",
        bug(
            "detour-takes-too-much",
            "a detour also takes the packets for more specific destinations",
            &[Guard(Bug::DetourTakesTooMuch)],
            60,
        ),
    ),
    with_second_event(
        "site-cut",
        bug(
            "masquerading-ignored",
            "gateways that masquerade make detours",
            &[Guard(Bug::MasqueradingIgnored)],
            120,
        ),
    ),
    with_second_event(
        "not-forwarding",
        bug(
            "way-back-ignored",
            "the probes of routes are no evidence for what the traffic does",
            &[Guard(Bug::WayBackIgnored)],
            40,
        ),
    ),
    with_second_event(
        "line-bad",
        bug("bad-line-ignored", "no line is called bad", &[Guard(Bug::BadLineIgnored)], 10),
    ),
    with_second_event(
        "lines-bad",
        bug(
            "any-line-is-better",
            "a route leaves a degraded link for any other",
            &[Guard(Bug::AnyLineIsBetter)],
            10,
        ),
    ),
    with_nemesis(
        "wiped-disk",
        bug(
            "replaced-unterminated",
            "an empty disk replaces one whose instance is not terminated",
            &[Guard(Bug::ReplacedUnterminated)],
            10,
        ),
    ),
    with_second_event(
        "end-announced",
        bug(
            "notice-ignored",
            "routes stay on a gateway whose end is announced",
            &[Guard(Bug::NoticeIgnored)],
            20,
        ),
    ),
    with_second_event(
        "patch-jobs",
        bug("all-may-go", "a node may go although another one is about to", &[Guard(Bug::AllMayGo)], 10),
    ),
    with_second_event(
        "drill",
        bug(
            "drill-stays-away",
            "a drill that has failed leaves the route where it is",
            &[Guard(Bug::DrillStaysAway)],
            40,
        ),
    ),
    with_second_event(
        "bad-target",
        bug(
            "never-rolled-back",
            "a planned move stays although the route's probe is lost",
            &[Guard(Bug::NeverRolledBack)],
            40,
        ),
    ),
    with_second_event(
        "bad-target",
        bug(
            "rollback-forgotten",
            "a move that was rolled back is made again at once",
            &[Guard(Bug::RollbackForgotten)],
            40,
        ),
    ),
    with_second_event(
        "drops-in-use",
        bug(
            "never-rescued",
            "a route stays on a path that is Up and forwards nothing",
            &[Guard(Bug::NeverRescued)],
            0,
        ),
    ),
    with_second_event(
        "route-target-dead",
        bug(
            "rescue-kept",
            "a route stays on the standby, although its probe is lost there, too",
            &[Guard(Bug::RescueKept)],
            80,
        ),
    ),
    with_second_event(
        "bad-target",
        bug(
            "connections-ignored",
            "a planned move stays although its connection attempts fail",
            &[Guard(Bug::ConnectionsIgnored)],
            80,
        ),
    ),
    with_forwarded_probes(
        "partial-on-standby",
        bug(
            "forwarded-probes-ignored",
            "a drain moves routes to a gateway that drops their probes",
            &[Guard(Bug::ForwardedProbesIgnored)],
            40,
        ),
    ),
    with_forwarded_probes(
        "site-host-dead",
        bug(
            "dead-host-moves-routes",
            "a route fails over because its probed host has died",
            &[Guard(Bug::DeadHostMovesRoutes)],
            40,
        ),
    ),
    with_forwarded_probes(
        "silent-home",
        bug(
            "unknown-grace-kept",
            "a route that has left a silent node stays where it gets no replies",
            &[Guard(Bug::UnknownGraceKept)],
            40,
        ),
    ),
    with_forwarded_probes(
        "partial-with-silent-standby",
        bug(
            "silent-standby-unused",
            "a route that loses everything stays, because the node of its standby is silent",
            &[Guard(Bug::SilentStandbyUnused)],
            40,
        ),
    ),
    with_forwarded_probes(
        "partial-with-worse-standby",
        bug(
            "worse-standby-kept",
            "a route that has failed over stays on the standby, although it loses more there",
            &[Guard(Bug::WorseStandbyKept)],
            40,
        ),
    ),
    with_forwarded_probes(
        "partial-with-worse-standby",
        bug(
            "baseline-forgotten",
            "after a restart of the gateways' nodes, a route without replies is said to flow",
            &[Guard(Bug::BaselineForgotten)],
            40,
        ),
    ),
    with_forwarded_probes(
        "inbound-dropped",
        bug(
            "inbound-ignored",
            "a drain stays on a gateway that drops the connections from the site",
            &[Guard(Bug::ConnectionsIgnored)],
            40,
        ),
    ),
    with_second_event(
        "silent-target",
        bug(
            "silent-target-kept",
            "a planned move stays although the node that could show its traffic has fallen silent",
            &[Guard(Bug::SilentTargetKept)],
            80,
        ),
    ),
    with_second_event(
        "drops-in-use",
        bug(
            "link-ignored",
            "routes stay on a gateway that forwards no pings of another one",
            &[Guard(Bug::LinkIgnored)],
            0,
        ),
    ),
    with_second_event(
        "drops-in-use",
        bug(
            "one-way-ignored",
            "routes stay on such a gateway for the sake of their answers, although it drops their connections",
            &[Guard(Bug::OneWayIgnored)],
            0,
        ),
    ),
    with_second_event(
        "backup",
        bug(
            "load-ignored",
            "the counters of a tunnel are not read, so a congested link looks bad or dead",
            &[Guard(Bug::LoadIgnored)],
            20,
        ),
    ),
    with_second_event(
        "uplink-blips",
        bug(
            "shared-fault-ignored",
            "a route leaves a failing path for one that has the same fault",
            &[Guard(Bug::SharedFaultIgnored)],
            20,
        ),
    ),
    with_second_event(
        "line-flaps",
        bug(
            "answers-stay-behind",
            "a gateway does not tell its router that the routes have left its path",
            &[Guard(Bug::AnswersStayBehind)],
            20,
        ),
    ),
    with_bgp(
        "stale-claim",
        bug(
            "stale-claim-counts",
            "what a gateway announces by BGP does not say how new it is",
            &[Guard(Bug::StaleClaimCounts)],
            20,
        ),
    ),
    with_bgp(
        "bird-dead",
        bug(
            "lost-session-ignored",
            "a route stays on a gateway that has lost its BGP session",
            &[Guard(Bug::LostSessionIgnored)],
            30,
        ),
    ),
    with_bgp(
        "bgp-never-up",
        bug(
            "site-believed-to-follow",
            "a site without a BGP session is believed to follow a move",
            &[Guard(Bug::SiteBelievedToFollow)],
            30,
        ),
    ),
    with_bgp(
        "router-without-policy",
        bug(
            "router-signal-ignored",
            "a router that announces nothing is believed to follow a move",
            &[Guard(Bug::RouterSignalIgnored)],
            30,
        ),
    ),
    with_bgp(
        "router-shuts-down",
        bug(
            "graceful-shutdown-ignored",
            "a route stays on a router that announces a graceful shutdown",
            &[Guard(Bug::GracefulShutdownIgnored)],
            30,
        ),
    ),
    Planted {
        forwarded: true,
        ..with_bgp(
            "router-shuts-down",
            bug(
                "dropping-gateway-offered",
                "during a graceful shutdown, a route stays on a path that drops its traffic",
                &[Guard(Bug::DroppingGatewayOffered)],
                30,
            ),
        )
    },
    bug("flows-unsaid", "traffic that flows is called `unknown`", &[Guard(Bug::FlowsUnsaid)], 3),
    // Only an outage that no move can end lasts long enough. This event cuts all tunnels.
    with_second_event(
        "receiver-refuses",
        bug("stops-unsaid", "traffic that has stopped is called `unknown`", &[Guard(Bug::StopsUnsaid)], 10),
    ),
    bug(
        "arrivals-forgotten",
        "behind a limit on pings, a busy line looks cut between two readings of its counters",
        &[Guard(Bug::ArrivalsForgotten)],
        0,
    ),
    bug(
        "hands-over-in-trial",
        "a leader whose end is announced hands over in the middle of a trial",
        &[Guard(Bug::HandsOverInTrial)],
        0,
    ),
    bug(
        "skipped-policy-trusted",
        "a node that has skipped a policy takes the answers of another probe for those of a gateway",
        &[Acting(Act::SkippedPolicyTrusted)],
        0,
    ),
    with_second_event(
        "loop-hangs",
        bug(
            "no-watchdog",
            "a leader whose control loop hangs keeps the leadership",
            &[Switch::Port(Port::NoWatchdog)],
            3,
        ),
    ),
    with_second_event(
        "policy-typo",
        bug(
            "no-policy-trial",
            "a policy stays although its probes get no answer",
            &[Switch::Port(Port::NoPolicyTrial)],
            5,
        ),
    ),
];
