//! The list of all rules that Route Arbiter follows. To learn how it decides, start here.
//!
//! Each rule has a name and one sentence. At least one test names it with [`proves`]: `scripts/test` fails for a rule that no
//! test names.

/// Defines [`RULES`]: each rule is a name and one sentence.
macro_rules! rules {
    ($($name:literal: $sentence:literal)+) => {
        /// Every rule: its name, and what it says.
        pub const RULES: &[(&str, &str)] = &[$(($name, $sentence)),+];
    };
}

rules! {
    // Reports: what the nodes tell each other.
    "report.age-by-echo":
        "The receiver computes a report's age from its own stamp that the report echoes, and a report without an echo is not fresh."
    "report.buffered-is-old":
        "A report that was buffered on the way counts as old when it arrives."
    "report.relay":
        "Three nodes pass on the reports of each node to each other one, and all do if that one misses them. So a broken connection \
         hides no node that a third one can reach."
    "report.never-heard":
        "A node that was never heard counts as silent only after the observer has listened for `report_stale_after`."
    "report.at-each-transition":
        "A node sends a report at once when one of its probes changes, and at least every `report_interval`."
    "report.stalled-leader-waits":
        "A leader that stood still for longer than `report_interval` plans nothing until a majority has reported since it woke."
    "report.silence-less-stalls":
        "A node's silence counts from its last report, without the time in which the observer itself stood still."

    // Probes.
    "probe.burst-after-first-miss":
        "After the first lost packet, a probe sends five times as many until its window ends."
    "probe.down-needs-whole-window":
        "A probe is `Down` only if all packets of its window are lost."
    "probe.up-needs-rise":
        "A probe is `Up` again after `rise` answers in a row."
    "probe.loss-cannot-fake-down":
        "Independent packet loss does not make a probe `Down`."
    "line.sequential-test":
        "A line is bad when a sequential test shows that it is clearly worse than its limits: the worse it is, the sooner."
    "line.chance-is-no-fault":
        "On a line that loses packets, a BFD session that has just ended says nothing while pings are answered."
    "probe.late-is-alive":
        "Each new answer shows that a path works, however late. On a busy line, so does any packet that arrives, for a moment."
    "probe.session-explains-pings":
        "A ping that is answered now and then is `Up` while the BFD session of its path lives."
    "probe.load-explains-session":
        "A BFD session that ends under the load of its line says nothing while packets arrive."
    "line.full-is-not-bad":
        "Loss and delay that a line's own load explains make it full, and not bad."
    "line.session-outlasts-load":
        "While its load makes a line drop packets, its BFD session waits for more losses in a row than that makes likely."
    "line.limit-is-no-loss":
        "Losses between answers that come at an even pace are a limit of the router, and don't count against the line."
    "line.one-try":
        "A degraded link whose trouble ends with its load is good at once, and is only full under that load from then on."
    "probe.timeout-adapts":
        "The timeout of a probe adapts to the round-trip time, within its limits."
    "probe.timeout-warns":
        "A probe warns if the round-trip time needs a longer timeout than the limits allow."
    "probe.stall-is-no-evidence":
        "Packets that are lost because the probing process stood still do not count against the target."
    "probe.up-needs-answers":
        "A probe that does not get to run is reported as `Unknown` when its last answer is four windows old, and at least 3 s."
    "probe.size-and-df":
        "The packet size and the don't-fragment bit of a probe can be set."

    // Verdicts on gateways.
    "gateway.down-by-majority":
        "A gateway is `Down` if its own node is silent and fresh reports of a majority of the other voters say that it is down."
    "gateway.silent-voter":
        "A voter that is silent does not count towards the majority that finds a gateway `Down`."
    "gateway.down-by-provider":
        "A gateway is `Down` if its own node is silent, no majority sees it up, and EC2 reports it as stopping, stopped or gone."
    "gateway.gone":
        "An instance is gone if EC2 reports it as terminated, or has not listed it for five minutes."
    "gateway.down-by-host-shutdown":
        "A gateway is `Down` if its own node has announced that the host shuts down."
    "gateway.process-end-changes-nothing":
        "A node whose process ends while its host keeps running announces this, and no verdict changes."
    "gateway.up-by-own-report":
        "A gateway is `Up` if the report of its own node is fresh."
    "gateway.up-by-majority":
        "A gateway is `Up` if fresh reports of a majority of the other voters say that it is up."
    "probe.unproven-says-nothing":
        "A probe that has never had an answer says nothing, and counts only if there is no other one."
    "gateway.one-observer-never-condemns":
        "One observer alone never makes a gateway `Down`."

    // Verdicts on paths.
    "path.down-by-gateway":
        "A path is `Down` if its gateway is `Down`."
    "path.down-by-required-probe":
        "A path is `Down` if a fresh report of its gateway's own node says that a required probe is down."
    "path.down-by-interface":
        "A path is `Down` if its gateway's interface is detached, or has its source/destination check on."
    "path.up-needs-all-required":
        "A path that is not `Down` is `Up` if fresh reports say that all its required probes are up, and otherwise `Unknown`."
    "path.up-needs-an-answer-through-it":
        "Only a probe through a path can make it `Up`, and the probe of the kernel's forwarding never does."
    "path.advisory-never-alone":
        "An advisory probe alone never changes a verdict."
    "path.by-named-observers":
        "The verdict on a path without a gateway is that of a majority of the observers that the policy names."

    // Choosing a path.
    "choose.leaves-only-when-down":
        "A route leaves its path only if that is `Down` or EC2 refuses its target, or for failback, `unknown_grace`, following, a \
         drain, an operator or a new policy."
    "choose.unknown-counts-through-restarts":
        "The time for which a path is `Unknown` goes on while the node that probes it is silent or restarts."
    "choose.best-up":
        "A route moves to its most preferred path that is `Up`."
    "choose.unknown-when-none-up":
        "If no path is `Up`, a route leaves a `Down` path for one that is `Unknown`."
    "choose.undecided-is-no-refuge":
        "A route does not move to a path that is `Unknown` only because its probes have just started."
    "choose.stays-when-all-down":
        "If all its paths are `Down`, a route stays where it is, unless that gateway is dead, and an alarm is raised."
    "choose.living-before-dead":
        "A route leaves a dead gateway for a living one, even if the path there is `Down` or the route is frozen."
    "choose.traffic-first":
        "Calls that bring traffic back come before all others."
    "choose.unknown-grace":
        "A route on an `Unknown` path raises an alarm, and moves to an `Up` path after `unknown_grace`, or as soon as the pings through its gateway \
         are lost or the site replies through another path."
    "choose.frozen-leaves-for-a-steady-path":
        "A frozen route leaves the `Down` path of a living gateway only for one that has been `Up` for `freeze_window` divided by `freeze_moves`."
    "choose.adopts-at-start":
        "A new cluster takes over a route where it finds it, if that is one of the route's paths."
    "choose.foreign-at-start-is-drift":
        "A route that a new cluster finds on none of its paths counts as drift."
    "choose.assignment-at-acceptance":
        "The assignment of a route changes when `apply` accepts the intent."
    "choose.failback-after":
        "A route returns to a better path only after that has been `Up` for `failback_after` without interruption."
    "choose.failback-grows-and-decays":
        "The wait before the return grows with each failover, and shrinks again as failovers are forgotten."
    "choose.return-together":
        "All routes that have left a path wait equally long before they return."
    "choose.advisory-blocks-failback":
        "While an advisory probe fails, for example one of a host behind the far router, no route returns to its path."
    "choose.leaves-bad-line":
        "A route leaves a degraded link for one that is clearly better, unless it has an address, or an operator or a followed cluster holds it."
    "choose.spares-full-line":
        "No route leaves a degraded link for a full one, or returns to one from a flawless line."
    "choose.blip-on-detour":
        "More than ten routes wait 2 s before they leave a failing path, if a detour carries them all."
    "choose.rejoins-replies":
        "After a failover, a route returns as soon as its path works and the site replies through it, unless the replies get back anyway."
    "choose.as-a-group":
        "Routes whose replies can only move together have the same faults, so none leaves the others for one."
    "choose.behind-nat":
        "Behind NAT, a route leaves the failing path of a living gateway after 3 s, and returns only if an operator asks for it."
    "choose.silence-is-no-fault":
        "A route stays on an `Unknown` path while the pings of another gateway pass it, unless the site has left that path."
    "choose.with-the-answers":
        "Among paths that are `Up`, a route goes to the one through which the site answers, even if its line is worse."
    "choose.shared-fault":
        "A route does not leave a failing path for one that lost its probes at the same moment, until that one has worked for 1.5 s."
    "choose.probation":
        "A route returns to a line that was bad only after a probation, which doubles each time."
    "choose.unproven-blocks-failback":
        "No route returns to a path with a required probe that has never had an answer."
    "choose.hold-down-never-delays-failure":
        "The wait before the return never delays a move from a `Down` path to one that is `Up`."
    "choose.fourth-move-freezes":
        "After its fourth move within 60 s, a route stays where it is for 60 s."
    "choose.people-do-not-flap":
        "Moves that operators ask for do not count towards a freeze."
    "choose.refused-target":
        "If EC2 refuses the target of a path, the route moves to the next best path that is `Up`."
    "choose.drain":
        "The routes of a drained gateway move to another path that is `Up`, and the gateway is chosen last."
    "choose.switchover":
        "A switchover holds until its path is `Down`, or until the route is switched back home."
    "choose.pin":
        "A pinned path is preferred to all others, also after it has failed."

    // Addresses that move between two gateways.
    "address.standby-can-take-over":
        "The path of the gateway without the address is untested: it is not `Up`, but its lost probes do not count against it."
    "address.time-to-open":
        "For `opens_within` after a move, lost probes do not move the address again, but a dead gateway does."
    "address.waits-after-a-vain-move":
        "A failover that has not helped is rolled back, and the next try waits `retry_after`, or as long as all tries have lasted."
    "address.failed-plan-is-not-repeated":
        "A planned move that had to be rolled back is repeated only on request, and after a wait that doubles."
    "address.as-one-or-not-at-all":
        "A planned move does not begin while a route can't follow, and a move whose routes stay behind is rolled back."
    "address.lost-is-taken-back":
        "An address that somebody has put where it does not work is rolled back."
    "address.restart-waits-for-the-try":
        "A gateway is restarted only when its address works on the other one."
    "address.one-answer-proves-both":
        "If the far end has answered one gateway, the losses of the other one count, and otherwise the address stays."
    "address.no-failback":
        "An address returns home only if an operator asks for it."
    "address.routes-move-with-it":
        "Routes move with their address: at once if the old path has failed, and otherwise when EC2 has moved the address."
    "address.tunnel-follows":
        "A gateway opens its tunnel only if EC2 may have given it the address, and closes it when the address has left."

    // Following another cluster.
    "follow.preferred":
        "A route that follows prefers the path that matches the committed one of the followed route."
    "follow.at-once":
        "A route follows at once, without the wait before a return."
    "follow.own-probes-veto":
        "A route follows only to a path that is `Up`, and never stays on one that is `Down`."
    "follow.own-failure-comes-home":
        "A route that left the followed path by a failover of its own returns by failback, unless the followed cluster has \
         assigned that path again since."
    "follow.operators-first":
        "Pins, switchovers, drains, pauses and freezes have priority over following."
    "follow.keeps-the-last":
        "While the followed cluster is unreachable, its last assignments stay in force, also under a new leader."
    "follow.never-older":
        "An assignment that is older than the one that is followed is ignored."
    "follow.other-cluster":
        "A successor of the followed cluster is followed only after the old one has been silent for a minute."

    // Kernel routes.
    "kernel.committed-only":
        "A kernel route is set only from the committed assignment, whatever a request says."
    "kernel.own-host":
        "Only the node on the route's own host sets a kernel route."
    "kernel.never-older":
        "A host never sets an older assignment than its last one, because it saves the position on disk before it changes the kernel."
    "kernel.others-untouched":
        "Routes with another protocol number are never changed or removed, and an alarm names those that conflict."
    "kernel.put-back":
        "A kernel route that the kernel has lost is restored, unless drift is only reported."
    "kernel.halts":
        "While the cluster is paused or observes, a host sets no new kernel route."
    "kernel.withdraw":
        "On request, a host removes all kernel routes of Route Arbiter, and no others."

    // Detours: a gateway's own route around its failed tunnel.
    "detour.own-tunnel-fails":
        "A gateway whose own tunnel fails sends its packets through another one, unless that one's path is `Down` or does not answer over the link."
    "detour.weak-signs":
        "Four lost packets in a row are enough for a detour, because an error does no harm."
    "detour.ends-when-the-tunnel-works":
        "A detour ends when all probes of the gateway's own tunnel are `Up`."
    "detour.before-planned-work":
        "A gateway that is drained or shuts down makes a detour at once, if another one works and is not drained, and pings over the \
         link have passed both."
    "detour.halts":
        "While the cluster is paused or observes, no detour begins."
    "detour.only-for-the-site":
        "No detour is made for a destination that contains the VPC."
    "detour.spares-other-sites":
        "A detour takes no packets for which the gateway or the policy has a more specific route."
    "bgp.follows-the-packets":
        "By BGP, a gateway claims the subnets whose packets enter its tunnel. A newer claim beats each stale one."
    "bgp.one-update-a-move":
        "While all gateways reach their routers, each changes the MED of a subnet only when it begins or ends its claim."
    "bgp.graceful-shutdown":
        "Routes leave a router that announces a graceful shutdown. A drained gateway announces one for all that it does not claim."
    "bgp.dropping-standby":
        "A graceful shutdown leaves no route on a path that drops its traffic. That path's gateway withdraws the subnets that stay."
    "bgp.last-resort":
        "A gateway that forwards nothing withdraws the subnets, and keeps the networks of the VPC as a last resort."
    "withdraw.for-a-better-path":
        "A gateway holds the BFD session of a path down only for a path that has its routes, or that is better and whose session is up."
    "withdraw.follows-the-routes":
        "A path that its routes have left is withdrawn until one returns. A path that works is not withdrawn while a route stays on it."
    "withdraw.outlasts-a-node":
        "A withdrawal goes on while the node of either gateway is away, until packets come back to its tunnel."
    "withdraw.needs-a-newer-report":
        "The report of that better path must be fresh, and newer than the fault."
    "detour.no-loop":
        "A gateway makes no detour unless its kernel refuses what comes over the link and can't enter the gateway's own tunnel."

    // The policy.
    "zones.majority-in-one-zone-warns":
        "The validation warns if one zone has a majority of the voters."
    "zones.next-failure-cost":
        "`arbiterctl status` says what the next failure would cost."
    "explain.no-false-promise":
        "No text promises a change that a lost majority, EC2, a missing permission, a pause or observe mode prevents."
    "decision.carries-reasons":
        "Every decision is written to the log with its reasons."
    "policy.validated-whole":
        "A policy is validated as a whole, and all errors are reported at once."
    "policy.judged-once":
        "A policy is validated once, by the node that proposes it, and not by each node's own version."
    "policy.names-are-for-people":
        "Calls, unsettled intents and assignments belong to a route table and a destination, whatever a policy calls the route."
    "policy.versions":
        "A policy is applied only under exactly the next version."
    "preview.changes-nothing":
        "A dry run says what a command would do, prevent and wait for, and changes nothing."
    "preview.same-guards":
        "A dry run uses the real guards and the real planner on a copy of the state."

    // Leadership.
    "lead.pre-vote":
        "A node calls an election only if fresh reports of a majority say that the leader is silent, or the leader that it has no majority."
    "lead.never-with-a-shorter-log":
        "A node calls no election without fresh reports of a majority whose logs are not longer, because the others would not vote for it."
    "lead.awaits-slow-votes":
        "A node that needs the vote of a slow disk calls no further election before that vote can be there."
    "lead.awaits-the-winner":
        "A node calls no election while it stores a vote, or while the election in which it has voted may still be won."
    "lead.witness-first":
        "The witness calls an election first, gateways a little later, and every other node that hears a majority after some seconds."
    "lead.dead-host-at-once":
        "If the leader's gateway is `Down`, the election starts as soon as the leases of the voters are over."
    "lead.successor-first":
        "During a leadership transfer, all other nodes leave the election to the successor for a while."
    "lead.failing-describe-last":
        "A node that can't read from EC2 is the last to call an election."
    "lead.gives-way":
        "A leader that does not get its work done gives way to a node that has not failed at it, and stays if all have."
    "lead.handover-when-unreachable":
        "A leader that can't reach EC2 transfers the leadership, but only to a node that has just read from EC2."
    "lead.slow-disk-last":
        "A node whose disk or processor is slow calls elections last, receives no leadership, and transfers its own to a node that is not slow."
    "lead.handover-when-denied":
        "A leader whose calls EC2 denies, or that has no credentials, transfers the leadership to a node with more permissions."
    "lead.handover-when-out-of-office":
        "A leader whose epoch has not begun after two seconds transfers the leadership to a voter with fresh reports."
    "lead.never-for-throttling":
        "Throttling, or a denial that all nodes get, causes no leadership transfer."
    "lead.not-back-at-once":
        "A node gives the leadership to the same witness only once in five minutes, but a leader that can't act tries the same \
         successor again after 30 s."
    "lead.witness-gets-it-back":
        "A witness that is fit gets the leadership when nothing is unsettled, but after a failure only when it has worked for five minutes."
    "lead.chosen-by-hand":
        "A node that an operator has made the leader stays the leader for five minutes, unless it can't act."

    // Epochs.
    "epoch.begins-on-every-leadership":
        "A process that becomes leader commits `BeginEpoch` before it acts on anything."
    "epoch.begins-with-a-quorum":
        "A leader proposes `BeginEpoch` only while a majority answers."
    "epoch.same-term-restart":
        "A process that leads the same term again after a restart also begins a new epoch."

    // Intents: what `apply` accepts.
    "intent.once-per-id":
        "An intent is proposed once, and its id is never used again."
    "intent.current-epoch":
        "`apply` accepts an intent only under the current epoch."
    "intent.own-term-and-node":
        "`apply` accepts an intent only if its log entry has the Raft term and the node of the epoch."
    "intent.current-policy":
        "`apply` accepts an intent only if it names the current policy version."
    "intent.unsettled-same-after":
        "`apply` accepts an intent only if every unsettled intent on the resource is of an older epoch and has the same target."
    "intent.paused-or-observing":
        "`apply` refuses an intent while the cluster is paused or observes, except a start that is owed."
    "intent.evidence-carries":
        "`apply` accepts an intent only if `check` finds that the recorded evidence supports it."
    "intent.new-cluster-waits":
        "A new cluster waits for the settling time W before its first change."

    // Members and access.
    "members.new-disk-has-no-past":
        "A new disk votes only for a log that has its admission, also if that log is its own."
    "members.one-entry":
        "One entry ends the key and the disk of a node that is revoked or gets a new host, and the unused tokens that root has made there."
    "access.log-overrules-files":
        "No file replaces the access list of the log. A node that has caught up uses the log's list, whatever its file has."
    "access.revoked-gateway":
        "The paths of a revoked gateway are dead, and the cluster does not restart it, until a new host is admitted."
    "access.confirmed-after-recovery":
        "After a recovery, unused tokens end. People and the other nodes count only when root has confirmed them."
    "access.anonymous-status-port":
        "The status port shows no operator's name or reason."

    // Recovery after the loss of the majority.
    "recovery.doubts-stay":
        "A recovery leaves every unsettled intent unsettled, under its own epoch."
    "recovery.waits":
        "A recovered cluster waits for the longest W that a policy can have before its first change, even if that is a start."
    "recovery.starts-what-is-stopped":
        "A gateway that is found stopped within an hour of a recovery is started, because the lost nodes may have stopped it."
    "recovery.new-cluster":
        "A recovered cluster has a new id, and the surviving node a new incarnation."
    "recovery.left-behind-stand-still":
        "A node that learns that its cluster was recovered without it takes part in nothing, also after a restart."
    "recovery.whole-or-not":
        "After a crash during a recovery, the node is either still a member of the old cluster or the only member of the new one."

    // Making the call.
    "dispatch.accepted-only":
        "Only the process that proposed an intent makes the call, and only after `apply` has accepted the intent."
    "dispatch.within-window":
        "A call is sent at most `dispatch_window` after t_p, which the leader notes before it proposes the intent."
    "dispatch.wall-clock-ahead":
        "A call is not sent if the wall clock has run ahead of BOOTTIME by more than 50 ms since t_p."
    "dispatch.one-request":
        "Each call is one request, because the retries of the AWS SDK are off."
    "dispatch.ends-at-timeout":
        "The whole call ends after `call_timeout`."

    // Settling an intent.
    "ending.outcome-by-own-epoch":
        "Only the intent's own epoch writes `Outcome`, after the call has ended or was given up without being sent."
    "ending.settle-after-wait":
        "Only a newer epoch writes `Settle`, after its process has known the intent for longer than W."
    "ending.read-back-never-settles":
        "Reading the route table never settles an intent of another epoch."
    "ending.unsettled-survive-snapshots":
        "Unsettled intents are replicated, and part of snapshots."
    "ending.no-answer-is-not-failed":
        "The outcome of a call that times out is `NoAnswer`, never `Failed`."

    // A new leader.
    "takeover.nothing-unsettled-at-once":
        "If nothing is unsettled, a new epoch acts at once."
    "takeover.same-after-at-once":
        "If something is unsettled, a new epoch acts at once only if it plans the same target as all unsettled intents on the resource."
    "takeover.otherwise-settle-and-read":
        "Otherwise a new epoch acts only after `Settle` and another read of the route, or a second and a half without one."
    "takeover.wait-is-longer":
        "W is longer than `dispatch_window` + `call_timeout` + `stall_allowance`, corrected for the clock rate error."

    // Batches.
    "batch.each-resource-by-itself":
        "In a batch, each resource has its own intent id, acceptance, outcome and settlement."
    "batch.bookkeeping-in-one-entry":
        "Adoptions and notes are proposed together, one entry at a time, and after the intents."
    "batch.bounded-by-pace":
        "A batch has at most as many intents as EC2's rate limit allows in half of the dispatch window, the most important first."

    // Pauses and drains.
    "pause.quiet-when-settled":
        "A pause is reported as quiet only when nothing is unsettled."
    "pause.longer-stands":
        "If there are two pauses, the longer one counts."
    "drain.runs-out":
        "A drain with a time limit ends by log time, through a log entry."
    "pause.names-open-remediation":
        "The answer to a pause names the gateway that will still be started."

    // Drift: somebody else changes a route.
    "reconcile.repairs":
        "Drift is repaired."
    "reconcile.report-only":
        "With `drift = \"report\"`, drift is not repaired."
    "reconcile.leaves-a-failed-path":
        "A route leaves a path of its own that fails, whoever has put it there, and even if its drift is not repaired."
    "reconcile.never-for-the-worse":
        "No repair and no repeated call takes a route from where it is to a worse path."
    "reconcile.manual-move-grace":
        "A manual move to a path of the route that is `Up` is left alone for `drift_grace`."
    "reconcile.stray-call-no-grace":
        "`drift_grace` does not apply if the target is the old or the new one of the cluster's own intents of the last ten minutes."
    "reconcile.three-repairs":
        "After three repairs in ten minutes, drift is only reported, with an alarm."
    "reconcile.repeats-without-a-read":
        "The cluster's own call that was not acknowledged is repeated even if the route can't be read."
    "reconcile.repairs-without-a-read":
        "If a route can't be read, and was last seen on another of its paths that is not `Up` now, this drift is repaired."
    "reconcile.reissue-is-no-repair":
        "Repeating the cluster's own failed or unanswered call counts neither as a repair nor as a move."

    // Log time and versions.
    "logtime.sums-advances":
        "Log time is the sum of the elapsed times of all epochs, without the time in which there is no leader."
    "logtime.expiry-is-an-entry":
        "A time limit ends through a log entry, so that it ends on all nodes alike."
    "rules-version.all-voters":
        "`rules_version` is raised beyond that of the last release only when all nodes of the cluster support the new version."
    "tag.cluster-epoch-intent":
        "Each call carries a tag with the cluster, the epoch and the intent id."

    // Remediation: a failed gateway is stopped and started.
    "remediate.after-down-long-enough":
        "A gateway is stopped only after it has been `Down` for `remediate_after`."
    "remediate.not-for-its-predecessor":
        "For a new instance of a gateway, only the time since its installation counts. After `may-go --done`, only the time \
         since then counts."
    "remediate.half-when-impaired":
        "Half of `remediate_after` is enough if EC2's status checks also report the instance as impaired."
    "remediate.routes-first":
        "A gateway is stopped only after its routes have moved, or if they have no better path."
    "remediate.not-with-its-zone":
        "A gateway is not stopped while another node in its zone fell silent with it, for at most 15 minutes."
    "remediate.leaves-a-majority":
        "No gateway is stopped, not even at an operator's request, if its node is needed for a majority that can start it again."
    "remediate.witness-if-offered":
        "A witness is restarted like a gateway, but only if the policy names its instance."
    "ownership.newer-claim-wins":
        "A cluster claims its routes when it first acts and when it is recovered, and yields those that a newer claim names."
    "ownership.never-without-owner":
        "A claim lapses if its cluster does not reply to a challenge, and a missing tag or permission delays no failover."
    "ownership.alone-writes-nothing":
        "A cluster that shares no route writes no tag after its claim."
    "ownership.yielding-stops-nothing":
        "A cluster stops no gateway of a route that it yields, and still starts those that it has stopped."
    "remediate.not-while-contested":
        "A gateway is not stopped for twice `drift_window` after somebody else has pointed a route at it while its node was silent."
    "remediate.spares-replies":
        "A gateway is not stopped while forwarded probes don't show that routers without BFD or BGP have left it, unless EC2 reports it as impaired."
    "remediate.not-while-it-boots":
        "A gateway is not stopped while EC2's status checks say that it still boots."
    "remediate.cooldown-budget-grace":
        "`apply` enforces the cooldown, the number of attempts and the boot grace."
    "remediate.rehearsed":
        "A gateway is stopped only after dry runs of the stop and the start, so that it can be started again."
    "remediate.without-os-shutdown":
        "A gateway that nobody can see is stopped without waiting for its operating system, and every other one gracefully."
    "remediate.refused":
        "A gateway is not stopped if its public address is no Elastic IP, if it is in an Auto Scaling group, if it is gone, or \
         if EC2 would refuse the stop."
    "remediate.not-the-last-standing":
        "The last gateway that EC2 reports as running is never stopped."

    // Restarts that an operator requests.
    "restart.by-request-only":
        "A gateway that can be seen is stopped only if the replicated state has an operator's request for this gateway and \
         instance that has not expired."
    "restart.one-request-one-stop":
        "A request allows one stop, and can be withdrawn until then."
    "restart.same-guards":
        "All other guards apply as well: slot, attempts, cooldown, boot grace, pause, zone, last running gateway and refusals."
    "restart.routes-first":
        "The gateway is stopped only when EC2 shows its routes on other paths and no call is unsettled, and the routes return \
         only after the slot has closed."
    "restart.not-the-last-path":
        "A restart that takes a route's last working path is refused unless it is forced, and even then every route with another \
         working path moves first."
    "restart.runs-out":
        "A request that has not begun expires by log time, through a log entry."

    // The slot: one gateway at a time is stopped and started.
    "slot.one-in-the-cluster":
        "There is one slot in the whole cluster: no stop is accepted while another stop, or a start of the same gateway, is unsettled."
    "slot.old-epochs-waited-out":
        "Stops and starts of older epochs are always waited for, even with the same target."
    "slot.start-after-stops-settled":
        "A start is proposed only when all stops of that gateway are settled."
    "slot.closes-by-start-and-health":
        "The slot closes only when probes see the gateway up after an acknowledged start, or without one when the instance runs \
         and no stop can take effect any more."
    "slot.gateway-not-chosen":
        "No route moves to a gateway with an unsettled stop, and to one with an open slot only if it is up and no other path can take it."
    "slot.start-waits-for-nothing-else":
        "A start does not wait for a pause, the attempt limit, the cooldown or another running gateway."
    "slot.start-owed":
        "A gateway that is found stopped is started if its slot is open, or if the cluster's last stop of it was less than an hour ago."
    "slot.start-needs-no-read":
        "A gateway that the cluster has stopped is started even if EC2 does not show its state."
    "slot.starts-back-off":
        "The time from one start to the next doubles up to a minute, until the instance has run."
    "slot.start-after-scheduled-stop":
        "A gateway that AWS has stopped for a scheduled event is started, unless the policy, a drain or a pause forbids it."
    "slot.drained-gets-no-stop":
        "A drained gateway is stopped only if an operator requests its restart."
    "slot.no-answer-grace":
        "After a stop without an answer, the slot stays open for at least `force_stop_after`."
    "slot.closes-unstopped":
        "If a stop was refused or never sent, the slot closes at once, because nothing was stopped."
    "slot.belongs-to-its-instance":
        "A slot belongs to the instance that was stopped, whatever name or interface its gateway has."
    "slot.replace-closes":
        "The slot closes when the instance is gone, or when `gateway replace` gives it up, which waits for unsettled calls on it."
    "slot.failed-closes-with-alarm":
        "If no attempts are left and EC2 reports the instance as running, the slot closes as failed, with an alarm."
    "slot.outlives-policy":
        "A gateway or route that a new policy drops keeps its slot and its unsettled intents until they end."
    "slot.stop-start-healthy":
        "A remediation stops the instance, by force after a while, starts it, and waits until it is healthy."
    "slot.next-leader-carries-on":
        "If the leader changes during a remediation, the next one continues it from the log."

    // Instances that come and go.
    "replace.terminated-only":
        "Without an operator, a disk is replaced only if EC2 has shown its instance as terminated, another instance has the same \
         interface, and an empty disk answers at the node's address."
    "replace.old-answers":
        "An instance that was shown as terminated is never taken for the node's again."
    "replace.one-at-a-time":
        "No disk is replaced without an operator while the successor of another one is not admitted yet."
    "leave.one-at-a-time":
        "One node at a time has the permission to go, and only if the other nodes and paths can do without it."
    "leave.has-an-owner":
        "Only the owner of a permission extends it or gives it back, unless somebody forces that. It lasts a day at most."
    "leave.down-goes-first":
        "No node may go while another one is drained or has a notice, except for one that is down."
    "leave.person-outranks-notice":
        "A notice keeps no routes off a gateway to which an operator has since sent some."
    "trial.newer-evidence":
        "A planned move is verified only by forwarded probes to a host, the route's own probe or its users' connections, well after the move. Otherwise it is unverified."
    "trial.rolls-back":
        "A planned move after which probes or connection attempts fail is rolled back, with all routes without a probe that have made the same move."
    "trial.first-users":
        "A move away from home that an operator has asked for, and that was kept without evidence, is rolled back if the route's first users fail."
    "trial.fails-before-move":
        "No planned move goes to a gateway that has ceased to forward the pings of another one. Its routes leave if their answers can."
    "trial.avoids-failed-path":
        "No planned move goes to a path on which traffic has stopped until a growing wait is over, or an operator asks for it."
    "trial.rescue":
        "A route or address whose probes are lost on a path that is `Up` tries another path. If that does not help, it returns, and the next try waits."
    "forwarded.fails-over":
        "A route leaves a path that loses its forwarded probes for one that loses less, and returns if it loses more there. No planned move goes to a path that loses more."
    "forwarded.needs-a-difference":
        "A probed host that alone is silent on all paths, a filter for pings, and a line that loses packets by chance are no fault of forwarding."
    "forwarded.users-outrank":
        "A lost probe is no fault if a connection of its subnet has been opened through its gateway since, unless it is a large one."
    "forwarded.rests":
        "While nothing changes, the probes that no user depends on are sent seldom. A planned move waits for new results of them."
    "forwarded.dates":
        "An outage that probes confirm late is dated to its beginning, and a move that brings no replies does not end it."
    "forwarded.baseline":
        "What a forwarded probe has reached on one path is expected on all, also after a restart, until the probe leaves the policy."
    "forwarded.undoes-unknown-grace":
        "A route that has left its home path for a silent node returns if its probes or its connections show that the return traffic has not followed."
    "choose.manual-failback":
        "With `failback = false`, only an operator brings a route back to a path that it prefers, unless it gets no replies where it is."
    "leave.notice-drains":
        "Routes leave a gateway whose end is announced, but only for a path that can take them."
    "drill.puts-back":
        "A drill ends with a move to the path where it began, also after a failure and under another leader, and changes no override."
    "drill.return-path":
        "A drill measures whether the site's replies follow, and the cluster remembers that for each router."
    "pings.need-a-drill":
        "A gateway withholds its replies to a router's pings only in a drill, or after one in which the site followed without new keys."
    "pings.signal-first":
        "A drain moves a route only when the replies have left, or the router has had twice the time of the drill. A failover does not wait."
    "pings.need-a-refuge":
        "The replies are withheld only while a fresh report shows that each route has another path that works."

    // The repair of tunnels.
    "repair.growing-waits":
        "A tunnel that stays stuck is reconnected, its daemon is restarted once, and then it is reconnected with growing waits."
    "repair.budget":
        "A path gets at most twelve steps of repair in an hour."
    "repair.fresh-order":
        "Only the process on whose report a step was decided carries it out, and only within ten seconds."
    "repair.guards":
        "No tunnel is repaired in observe mode, in a pause, in a drain, or if it has a shared address. One daemon is restarted at a time."
    "repair.spares-traffic":
        "No SA that receives packets or is still connecting is removed, and no daemon is restarted while it has another tunnel."
}

/// Called by a test to name a rule that it proves. Panics for a name that is not in [`RULES`].
pub fn proves(rule: &str) {
    assert!(RULES.iter().any(|(name, _)| *name == rule), "`{rule}` is not in the list of rules");
}
