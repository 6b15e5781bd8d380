//! The list of wrong inputs and faults that Route Arbiter must cope with.
//!
//! Each has a name and one sentence that says what must happen. At least one test names it with [`bad_day`]: `scripts/test` fails
//! for one that no test names. Every message must say what is wrong, where, and what to do.

/// Every wrong input and fault: its name, and what must happen.
pub const BAD_DAYS: &[(&str, &str)] = &[
    // Mistakes in the configuration.
    ("unknown-key", "The file is refused, with the place and the key that was probably meant."),
    ("wrong-unit", "A duration without a unit, or with a wrong one, is refused, with a correction."),
    ("unknown-reference", "A name that is not defined is refused, with the name that was probably meant."),
    ("duplicate-id", "Two nodes with one id, or two things with one name, are refused."),
    (
        "even-number-of-nodes",
        "A warning recommends an odd number of nodes: four survive one failure, and so do three.",
    ),
    ("majority-in-one-zone", "A warning says that failover stops when that zone fails."),
    ("route-without-paths", "The file is refused, with an example of a list."),
    ("same-address-twice", "The file is refused, with the node that already has the address."),
    // Faults when a process starts.
    ("port-in-use", "The node names the address, and ends before it changes anything."),
    ("data-folder-unreadable", "The node names the directory and the system's error."),
    (
        "data-folder-foreign",
        "A directory that belongs to another cluster or node, or that is in use, is not changed.",
    ),
    (
        "corrupted-store",
        "The node does not start, does not panic, never begins with an empty log instead, and says how to recover.",
    ),
    (
        "full-disk",
        "The node names the directory and ends, the others go on, and it works again when there is space.",
    ),
    (
        "failing-sync",
        "The node names the directory and ends, the others go on, and it works again after a restart.",
    ),
    ("read-only-disk", "The node ends, and works again only when its disk is writable."),
    (
        "slow-disk",
        "A node whose disk takes seconds leads only if no other can, delays no other node, and raises an alarm until \
         the disk is fast again.",
    ),
    (
        "large-packets-lost",
        "A voter that is heard but gets no log entries does not count, and an alarm names it, the cause and a test.",
    ),
    ("no-right-to-ping", "The node says at the start how to grant the permission, and votes all the same."),
    (
        "strongswan-not-asked",
        "A strongSwan that does not answer is reported, and does not count against its tunnel.",
    ),
    // Faults of EC2, and wrong settings there.
    ("no-credentials", "The node says at the start where it looks for credentials, and votes all the same."),
    ("denied-action", "The node names the denied action at the start, before a failover needs it."),
    ("endpoint-down", "The node names the address, at the start and later, goes on, and recovers."),
    ("missing-route", "A route that is not in its table is reported at the start, and never created."),
    ("missing-interface", "The node reports it at the start, with its id and its gateway."),
    ("missing-instance", "The node reports it at the start, with its id and its gateway."),
    ("auto-scaling-member", "Such a gateway is not stopped, and an alarm says why."),
    ("no-elastic-ip", "Such a gateway is not stopped, because its public address would change."),
    ("stop-impossible", "A gateway that EC2 never stops is left alone, and an alarm says why."),
    ("start-refused", "The start is repeated, at last once a minute, and an alarm has EC2's reason."),
    ("scheduled-stop", "A gateway that AWS has stopped for a scheduled event is started."),
    (
        "throttled-in-mid-failover",
        "The cluster slows down, keeps the order of importance, and completes the failover.",
    ),
    (
        "stuck-stop",
        "The stop is repeated with force after a while, an alarm is raised, and the gateway is started in the end.",
    ),
    // Lost disks.
    (
        "majority-lost-for-good",
        "A surviving node goes on as a new cluster, but only if EC2 or an operator confirms the loss of the others, \
         whose disks stay excluded.",
    ),
    // Faults of time.
    ("clock-jump", "A wall clock that jumps moves no route and stops no gateway."),
    (
        "leader-halted-past-the-window",
        "A leader that stood still for longer than its dispatch window sends none of its earlier calls.",
    ),
    // Wrong or hostile peers.
    ("peer-of-another-cluster", "Both sides refuse the connection, and name both clusters."),
    (
        "peer-of-another-policy-version",
        "The node does not decide by its own file, and reports that the file differs.",
    ),
    (
        "oversized-message",
        "The message is refused, with its size and the limit, and nothing else is affected.",
    ),
    (
        "flood",
        "Excess calls get an error, no heartbeat, failover or vote is delayed, and no node is locked out.",
    ),
    // Faults of the network, and changes by others.
    ("both-tunnels-down", "No route moves, and an alarm is raised."),
    ("on-premises-router-dead", "The cluster treats it as a tunnel that is down."),
    ("gateway-node-upgraded", "No route moves within `unknown_grace`, and an alarm is raised."),
    ("overload-ping-pong", "The fourth move freezes the route, and an alarm is raised."),
    ("terraform-fights-us", "After three repairs the change is only reported, with an alarm."),
];

/// Called by a test to name a fault that it covers. Panics for a name that is not in [`BAD_DAYS`].
pub fn bad_day(name: &str) {
    assert!(BAD_DAYS.iter().any(|(known, _)| *known == name), "`{name}` is not in the list of faults");
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn bad_days_are_unique() {
        let names: BTreeSet<_> = BAD_DAYS.iter().map(|(name, _)| name).collect();
        assert_eq!(names.len(), BAD_DAYS.len());
    }
}
