//! Bugs that tests plant, to show that the simulation finds them.
//!
//! Each guard that the safety proof needs calls [`planted`] to ask whether it is left out. The test on this thread selects the bug.
//!
//! The tested guards must be exactly the lines that ship, but no program that ships may contain a switch for them. So the switches work only
//! in development builds (`build.rs`). In a release build the answer is the constant `false`.

use std::cell::Cell;

/// Whether bugs can be planted in this build.
pub const POSSIBLE: bool = cfg!(planted);

/// A guard that is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Bug {
    /// `apply` accepts an entry that names an epoch other than the current one.
    StaleEpochAccepted,
    /// `apply` accepts an entry that another leader than the epoch's has appended.
    ForeignEntryAccepted,
    /// An unsettled intent of the same epoch does not prevent another one.
    OwnDoubtIgnored,
    /// An unsettled intent with another target does not prevent another one.
    OtherAfterAccepted,
    /// Only the newest unsettled intent on a resource is checked.
    NewestDoubtOnly,
    /// Unsettled intents are lost when the leader changes, as if each leader kept them in memory.
    DoubtsForgotten,
    /// An `Outcome` of one intent settles all intents of its batch.
    BatchEndsTogether,
    /// `apply` accepts an `Outcome` of another epoch's intent.
    ForeignOutcomeAccepted,
    /// `apply` accepts an intent that names another policy than the one in force.
    StalePolicyAccepted,
    /// `apply` does not check the evidence of an intent.
    CheckSkipped,
    /// `apply` ignores a pause.
    PauseIgnored,
    /// `apply` ignores observe mode.
    ObservingIgnored,
    /// There is no limit on the moves of a route.
    FreezeIgnored,
    /// There is no limit on the stops of a gateway.
    BudgetIgnored,
    /// A gateway may be stopped again as soon as its slot has closed.
    CooldownIgnored,
    /// A gateway may be stopped again as soon as it has been started.
    BootGraceIgnored,
    /// A gateway is stopped while the slot belongs to another one.
    SlotIgnored,
    /// An unsettled stop does not occupy the slot, and does not prevent another stop.
    UnsettledStopIgnored,
    /// A stop is accepted while a start of the same gateway is unsettled.
    UnsettledStartIgnored,
    /// A start is accepted while a stop of the same gateway is unsettled.
    StartBeforeStopSettled,
    /// The slot closes although no start has been acknowledged since its last stop.
    SlotClosedUnstarted,
    /// A start from before the newest stop still counts for closing the slot.
    OldStartCounts,
    /// The slot closes although no probe sees the gateway up.
    SlotClosedUnseen,
    /// The slot closes as if its last stop had not happened, whatever its outcome was.
    MissedStopAssumed,
    /// After a stop without an answer, the slot closes as soon as its gateway is healthy.
    NoAnswerGraceIgnored,
    /// A route may move to a gateway that is being stopped.
    BlockedGatewayChosen,
    /// A start waits for the end of a pause.
    StartHalted,
    /// A gateway whose slot has closed gets no start, even if it was stopped a moment ago.
    StartOwedInSlotOnly,
    /// A drained gateway may be stopped.
    DrainIgnored,
    /// A gateway may be replaced while a call on its instance is unsettled.
    ReplacedInDoubt,
    /// A gateway or route that a new policy drops loses its slot and its unsettled intents.
    DroppedIsForgotten,
    /// The slot is lost when the leader changes.
    SlotForgotten,
    /// Everything about the stop of a gateway is lost when the leader changes.
    RestartForgotten,
    /// The number of stops of a gateway is lost when the leader changes.
    BudgetForgotten,
    /// The settling time is exactly τ + r.
    WaitWithoutStall,
    /// An `Outcome` settles all older intents with the same target.
    ReissueSettles,
    /// One observer is enough to find a gateway `Down`.
    OneObserverCondemns,
    /// A report stays fresh for ever.
    StaleIsFresh,
    /// A route that has just moved does not leave a path that fails.
    HeldDown,
    /// After each halt of its process, however short, a node measures all silence from zero.
    SilenceRestarts,
    /// Calls, assignments and observations belong to a route's name, not to its table and destination.
    KnownByName,
    /// The silence of a gateway's old instance counts against its new one.
    PredecessorBlamed,
    /// A gateway that gets another interface loses the slot of its instance, which is still stopped.
    SlotLostWithInterface,
    /// A refused stop keeps its slot open until a start is acknowledged.
    RefusedStopHolds,
    /// A recovered cluster waits for its own settling time, and not for the longest one that the lost nodes may have
    /// had.
    RecoveryKnowsAll,
    /// Of a node's file and the log, the access list with the higher serial counts.
    FileOverrulesLog,
    /// Only the newest 32 moves and repairs of a route are remembered, however many are allowed.
    ShortMemory,
    /// A leader whose host is `Down` gets as much time as one that is only silent.
    DeadLeaderAwaited,
    /// A node that hears no leader calls an election, whatever the other nodes hear.
    OwnEarsOnly,
    /// A gateway is stopped although the cluster needs its node for a majority.
    MajoritySpent,
    /// A gateway is stopped although somebody else points routes at it.
    ContestedStopped,
    /// A dead witness is not restarted, although the policy names its instance.
    WitnessLeftDead,
    /// Lost probes count although none was ever answered.
    SilenceIsEvidence,
    /// A frozen route stays on a path that fails.
    FrozenOnDeadPath,
    /// The time for which a path is `Unknown` begins anew with each run of the process that probes it.
    UnknownBeginsAnew,
    /// A call that failed is repeated only after the route was read.
    RepeatsWaitForReads,
    /// The lost probes of the gateway without the address make its path `Down`.
    StandbyIsDown,
    /// An address moves on before its tunnel could open.
    NoTimeToOpen,
    /// After a failover that has not helped, an address does not wait for `retry_after`.
    AddressRetriesAtOnce,
    /// Routes select their paths as if there were no address.
    RoutesIgnoreAddress,
    /// An unsettled call on an address does not prevent another one.
    AddressDoubtIgnored,
    /// A route stays on a dead gateway if the probes of all other paths are lost.
    DeadIsNoWorse,
    /// A planned move of an address that had to be rolled back is not remembered.
    FailedTryForgotten,
    /// The traffic of a route is judged by its committed path, wherever the route points.
    CommittedIsWhereItIs,
    /// Only the leader sends messages, and it asks no other node to try.
    OnlyTheLeaderSends,
    /// A node without a leader tells nobody.
    SilentWithoutLeader,
    /// A node gives the all-clear for stopped traffic although it does not see all routes.
    AllClearUnseen,
    /// A gateway tells its router to use another path, although no other path is better.
    WithdrawsRegardless,
    /// A detour also takes the packets for more specific destinations.
    DetourTakesTooMuch,
    /// Gateways that masquerade make detours.
    MasqueradingIgnored,
    /// The probes of routes are no evidence for what the traffic does.
    WayBackIgnored,
    /// A line that is worse than its limits is not called bad.
    BadLineIgnored,
    /// A route leaves a degraded link for any path that is `Up`.
    AnyLineIsBetter,
    /// The counters of a tunnel are not read, so a congested link looks bad or dead.
    LoadIgnored,
    /// A route leaves a failing path for one that has the same fault.
    SharedFaultIgnored,
    /// A gateway does not tell its router that the routes have left its path.
    AnswersStayBehind,
    /// What a gateway announces by BGP does not say how new it is.
    StaleClaimCounts,
    /// A route stays on a gateway that has lost its BGP session.
    LostSessionIgnored,
    /// A site without a BGP session is believed to follow a move.
    SiteBelievedToFollow,
    /// An established BGP session is believed to steer the return traffic, whatever the router signals.
    RouterSignalIgnored,
    /// A route stays on a path whose router announces a graceful shutdown.
    GracefulShutdownIgnored,
    /// BGP counts on a path that is known to drop traffic.
    DroppingGatewayOffered,
    /// The log does not keep what forwarded probes have reached.
    BaselineForgotten,
    /// An empty disk replaces one whose instance is not known to be terminated.
    ReplacedUnterminated,
    /// Routes stay on a gateway whose end is announced.
    NoticeIgnored,
    /// A node may go although another one is about to.
    AllMayGo,
    /// A drill that has failed leaves the route where it is.
    DrillStaysAway,
    /// A planned move stays, although the route's probe is lost.
    NeverRolledBack,
    /// A path from which a move was rolled back is tried again at once.
    RollbackForgotten,
    /// A route stays on a path that is `Up`, although its probe is lost.
    NeverRescued,
    /// A route whose probe is lost fails over as after a fault: it stays on the other path, although that is no better.
    RescueKept,
    /// A planned move stays, although its connection attempts fail.
    ConnectionsIgnored,
    /// Routes go to a gateway that no longer forwards the pings of another one.
    LinkIgnored,
    /// No assessment reads the forwarded probes.
    ForwardedProbesIgnored,
    /// A path fails when its host falls silent, because another path has had a reply before that.
    DeadHostMovesRoutes,
    /// A route that has left a silent node stays away, although its return traffic has not followed.
    UnknownGraceKept,
    /// A route that loses everything stays, because the node of its standby is silent.
    SilentStandbyUnused,
    /// A route that has failed over stays on the standby, although it loses more there.
    WorseStandbyKept,
    /// Routes stay on such a gateway for the sake of their answers, although their connection attempts fail.
    OneWayIgnored,
    /// A planned move stays, although the node that could show its traffic has fallen silent.
    SilentTargetKept,
    /// Traffic that flows is called `unknown`.
    FlowsUnsaid,
    /// Traffic that has stopped is called `unknown`.
    StopsUnsaid,
    /// Each window of lost probes begins without the knowledge that other packets arrive.
    ArrivalsForgotten,
    /// A leader whose end is announced hands over in the middle of a trial.
    HandsOverInTrial,
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Plants a bug on this thread and removes any other. `None` only removes.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

/// Always false in a program that ships.
pub fn planted(bug: Bug) -> bool {
    POSSIBLE && PLANTED.get() == Some(bug)
}
