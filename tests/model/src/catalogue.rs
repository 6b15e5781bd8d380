//! The clauses of the rules. If one is left out, the model must find a violated guarantee.

use super::bounds::{Bounds, Setting};
use super::clause::{Clause, Habit, LeftOut};
use arbiter_core::planted::Bug;

const fn guard(name: &'static str, says: &'static str, bug: Bug, bounds: Bounds) -> Clause {
    Clause { name, says, left_out: LeftOut::Guard(bug), bounds }
}

const fn habit(name: &'static str, says: &'static str, habit: Habit, bounds: Bounds) -> Clause {
    Clause { name, says, left_out: LeftOut::Habit(habit), bounds }
}

const ALONE: Bounds = Bounds::routes(0, 0, 2);
/// A leader and its successor.
const TAKEOVER: Bounds = Bounds::routes(1, 0, 2);
/// A leader and two successors. The second one may be the first leader.
const TWICE: Bounds = Bounds::routes(2, 0, 2);
const STOP: Bounds = Bounds::instances(0, 0, 1, 0);
const STOP_START: Bounds = Bounds::instances(0, 0, 1, 1);
const TWO_STOPS: Bounds = Bounds::instances(0, 0, 2, 1);

/// The clauses, in the order in which an intent meets them.
pub const CLAUSES: &[Clause] = &[
    habit(
        "epoch.same-term-restart",
        "A process that leads the same term again after a restart begins a new epoch.",
        Habit::NoNewEpoch,
        Bounds::routes(0, 1, 2),
    ),
    habit(
        "intent.window-from-proposal",
        "The dispatch window begins before the proposal, not at the commit.",
        Habit::WindowFromCommit,
        TAKEOVER,
    ),
    habit(
        "intent.once-per-id",
        "An intent is proposed once, and its id is never used again.",
        Habit::ProposesAgain,
        TAKEOVER,
    ),
    guard(
        "intent.current-epoch",
        "`apply` accepts an intent only under the current epoch.",
        Bug::StaleEpochAccepted,
        TWICE,
    ),
    guard(
        "intent.own-term-and-node",
        "`apply` accepts an intent only if its log entry has the Raft term and the node of the epoch.",
        Bug::ForeignEntryAccepted,
        TAKEOVER,
    ),
    guard(
        "intent.current-policy",
        "`apply` accepts an intent only if it names the current policy version.",
        Bug::StalePolicyAccepted,
        Bounds { policies: 1, ..TAKEOVER },
    ),
    guard(
        "intent.own-epoch-unsettled",
        "`apply` refuses an intent if another one of the same epoch on the same resource is unsettled.",
        Bug::OwnDoubtIgnored,
        ALONE,
    ),
    guard(
        "intent.same-after",
        "`apply` refuses an intent if an unsettled one on the same resource has another target.",
        Bug::OtherAfterAccepted,
        TAKEOVER,
    ),
    guard(
        "intent.addresses-too",
        "An unsettled intent on an address has the same effect as one on a route.",
        Bug::AddressDoubtIgnored,
        Bounds { setting: Setting::Address, ..TAKEOVER },
    ),
    guard(
        "intent.every-unsettled",
        "`apply` compares an intent with all unsettled ones on its resource, not only with the newest.",
        Bug::NewestDoubtOnly,
        Bounds::routes(2, 0, 3),
    ),
    guard(
        "intent.not-paused",
        "`apply` refuses intents while the cluster is paused.",
        Bug::PauseIgnored,
        Bounds { pauses: 1, ..ALONE },
    ),
    guard(
        "intent.not-observing",
        "`apply` refuses intents in observe mode.",
        Bug::ObservingIgnored,
        Bounds { observes: 1, ..ALONE },
    ),
    guard(
        "intent.moves-bounded",
        "A route that has moved too often stays where it is for a while.",
        Bug::FreezeIgnored,
        Bounds { setting: Setting::Freeze, ..ALONE },
    ),
    guard(
        "intent.moves-remembered",
        "The state remembers as many moves of a route as the limit counts.",
        Bug::ShortMemory,
        Bounds { setting: Setting::Moves, ..Bounds::routes(0, 0, 1) },
    ),
    guard(
        "intent.by-table-and-destination",
        "An unsettled intent blocks the same table and destination, even if a policy renames the route.",
        Bug::KnownByName,
        Bounds { policies: 1, setting: Setting::Renames, ..ALONE },
    ),
    guard(
        "intent.outlives-policy",
        "An unsettled intent stays, even if one policy drops its route and a later one has it again.",
        Bug::DroppedIsForgotten,
        Bounds { policies: 2, setting: Setting::Returns, ..ALONE },
    ),
    guard(
        "intent.stops-bounded",
        "The number of stops of a gateway is limited.",
        Bug::BudgetIgnored,
        Bounds { setting: Setting::Budget, ..TWO_STOPS },
    ),
    guard(
        "intent.cooldown",
        "A gateway is not stopped again for a while after its slot has closed.",
        Bug::CooldownIgnored,
        Bounds { setting: Setting::Cooldown, ..TWO_STOPS },
    ),
    guard(
        "intent.boot-grace",
        "A gateway is not stopped while it may still be booting.",
        Bug::BootGraceIgnored,
        Bounds { setting: Setting::BootGrace, ..TWO_STOPS },
    ),
    guard(
        "intent.evidence-carries",
        "`apply` accepts an intent only if `check` finds that the recorded evidence supports it.",
        Bug::CheckSkipped,
        Bounds { routes: 1, ..STOP },
    ),
    habit(
        "dispatch.accepted-only",
        "A call is sent only after `apply` has accepted its intent.",
        Habit::SendsBeforeCommit,
        Bounds::routes(0, 0, 1),
    ),
    habit(
        "dispatch.by-its-proposer",
        "Only the process that proposed an intent makes its call.",
        Habit::SendsOthers,
        TAKEOVER,
    ),
    habit("dispatch.within-window", "A call is sent at most τ after t_p.", Habit::NoWindow, TAKEOVER),
    habit(
        "dispatch.wall-clock-ahead",
        "A call is not sent if the host was stopped since t_p.",
        Habit::HaltIgnored,
        Bounds { halts: 3, ..TAKEOVER },
    ),
    habit(
        "dispatch.one-request",
        "The EC2 client sends one request for each call, without retries.",
        Habit::Retries,
        TAKEOVER,
    ),
    habit("dispatch.ends-at-timeout", "A call ends after r, answered or not.", Habit::NoTimeout, ALONE),
    guard(
        "ending.outcome-by-own-epoch",
        "`apply` accepts an `Outcome` only from the epoch of its intent.",
        Bug::ForeignOutcomeAccepted,
        TAKEOVER,
    ),
    habit(
        "ending.after-the-call",
        "An `Outcome` is written only after the call has ended.",
        Habit::EndsEarly,
        ALONE,
    ),
    habit(
        "ending.no-answer-is-not-failed",
        "A call without an answer is not recorded as failed.",
        Habit::TimeoutIsFailure,
        Bounds { setting: Setting::LateStops, ..STOP_START },
    ),
    habit(
        "ending.nothing-sent-afterwards",
        "Nothing is sent for an intent after its `Outcome`.",
        Habit::SendsAfterOutcome,
        ALONE,
    ),
    guard(
        "ending.unsettled-is-replicated",
        "Unsettled intents are part of the replicated state, so a new leader has them too.",
        Bug::DoubtsForgotten,
        TAKEOVER,
    ),
    habit(
        "ending.read-back-never-settles",
        "Reading the route table never settles an intent.",
        Habit::ReadBackSettles,
        Bounds::routes(1, 0, 3),
    ),
    habit("takeover.wait", "A new epoch settles an older intent only after W.", Habit::NoWait, TAKEOVER),
    habit(
        "takeover.wait-covers-the-stall",
        "W is more than τ + r + p, not only more than τ + r.",
        Habit::WaitWithoutStall,
        TAKEOVER,
    ),
    habit(
        "takeover.each-doubt-by-itself",
        "W counts separately for each intent, from when the leader's process first saw it.",
        Habit::WaitFromOldest,
        Bounds { setting: Setting::Inherited, ..TAKEOVER },
    ),
    habit(
        "takeover.doubt-keeps-its-wait",
        "An intent waits for the W of the policy under which it was proposed, even if a later policy has a \
         shorter one.",
        Habit::WaitByPolicyInForce,
        Bounds { policies: 1, ..TAKEOVER },
    ),
    guard(
        "batch.each-resource-by-itself",
        "Each resource of a batch has its own intent and its own `Outcome`.",
        Bug::BatchEndsTogether,
        Bounds { setting: Setting::Batches, ..ALONE },
    ),
    habit(
        "pause.quiet",
        "A pause is reported quiet only when nothing is unsettled.",
        Habit::QuietInDoubt,
        Bounds { pauses: 1, ..ALONE },
    ),
    habit(
        "pause.names-open-remediation",
        "The answer to a pause names the gateway that will still be started.",
        Habit::QuietNamesNothing,
        Bounds { pauses: 1, ..STOP_START },
    ),
    guard("slot.one-in-the-cluster", "There is only one slot in the cluster.", Bug::SlotIgnored, TWO_STOPS),
    guard(
        "slot.no-stop-while-a-stop-is-unsettled",
        "No gateway is stopped while a stop of any gateway is unsettled.",
        Bug::UnsettledStopIgnored,
        TWO_STOPS,
    ),
    guard(
        "slot.no-stop-while-its-start-is-unsettled",
        "A gateway is not stopped while its start is unsettled.",
        Bug::UnsettledStartIgnored,
        TWO_STOPS,
    ),
    habit(
        "slot.old-epochs-waited-out",
        "Stops and starts of older epochs are settled only after W.",
        Habit::NoWait,
        Bounds::instances(1, 0, 1, 1),
    ),
    guard(
        "slot.start-after-stops",
        "A gateway is started only when all its stops are settled.",
        Bug::StartBeforeStopSettled,
        STOP_START,
    ),
    guard(
        "slot.closes-after-a-start",
        "A slot closes only after an acknowledged start, or when its instance runs without one.",
        Bug::SlotClosedUnstarted,
        STOP,
    ),
    guard(
        "slot.closes-unstopped",
        "Without a start, a slot closes only if it is known that the stop did not happen.",
        Bug::MissedStopAssumed,
        STOP,
    ),
    guard(
        "slot.start-after-newest-stop",
        "Only a start that came after the newest stop closes the slot.",
        Bug::OldStartCounts,
        TWO_STOPS,
    ),
    guard(
        "slot.closes-by-probes",
        "A slot closes when probes see the gateway, not when EC2 reports that its instance runs.",
        Bug::SlotClosedUnseen,
        STOP_START,
    ),
    guard(
        "slot.gateway-not-chosen",
        "No route moves to a gateway with an unsettled stop.",
        Bug::BlockedGatewayChosen,
        Bounds { routes: 1, ..STOP },
    ),
    guard(
        "slot.start-waits-for-nothing-else",
        "The start of a gateway that the cluster has stopped does not wait for the end of a pause.",
        Bug::StartHalted,
        Bounds { pauses: 1, ..STOP },
    ),
    guard(
        "slot.start-owed",
        "A gateway that is found stopped within an hour of the cluster's last stop is started, even if its \
         slot is closed.",
        Bug::StartOwedInSlotOnly,
        Bounds { setting: Setting::VeryLateStops, ..STOP_START },
    ),
    guard(
        "slot.drained-gets-no-stop",
        "A drained gateway is not stopped automatically.",
        Bug::DrainIgnored,
        Bounds { drains: 1, ..STOP },
    ),
    guard(
        "slot.no-answer-grace",
        "After a stop without an answer, the slot stays open for `force_stop_after`.",
        Bug::NoAnswerGraceIgnored,
        Bounds { setting: Setting::LateStops, ..STOP_START },
    ),
    guard(
        "slot.replace-waits",
        "A gateway is replaced only when no call on its instance is unsettled.",
        Bug::ReplacedInDoubt,
        Bounds { replaces: 1, setting: Setting::Replaces, ..STOP },
    ),
    guard(
        "slot.outlives-policy",
        "An instance that a new policy drops keeps its slot and its unsettled intents until they end.",
        Bug::DroppedIsForgotten,
        Bounds { policies: 1, setting: Setting::Drops, ..STOP },
    ),
    guard(
        "slot.stays-with-its-instance",
        "If a gateway gets another instance, the slot stays with the old one.",
        Bug::DroppedIsForgotten,
        Bounds { policies: 1, setting: Setting::Installs, ..STOP },
    ),
    guard(
        "slot.outlives-interface",
        "If a gateway gets another interface, its slot stays open.",
        Bug::SlotLostWithInterface,
        Bounds { replaces: 1, setting: Setting::Interfaces, ..STOP },
    ),
    guard(
        "slot.next-leader-carries-on",
        "The slot is part of the replicated state, so a new leader continues it.",
        Bug::SlotForgotten,
        Bounds::instances(1, 0, 1, 0),
    ),
];
