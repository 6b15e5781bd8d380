//! Sums up the cases of one kind, and compares them with their target.

use crate::day::{counted, seconds};
use arbiter_lab::net::{BadDrain, Ending, Observed, Outage, Tally};
use serde::Serialize;

const VERIFIED_MIN_PERCENT: usize = 95;
const NOTICED_MAX_MS: u64 = 10_000;
const COST_MAX_PERCENT: f64 = 5.0;

const BAD_DRAINS: &str = "Drains onto a path that has just begun to drop one subnet, its replies, SYNs, large packets or one port, or to lack a return route";
const HIDDEN_FAULTS: &str =
    "Drains onto a faulty router, while the links are congested or the drained gateway's node dies";

/// A row of the table.
#[derive(Debug, Serialize)]
pub(super) struct Finding {
    pub input: &'static str,
    pub happened: String,
    pub to_reach: &'static str,
    pub is_reached: bool,
}

pub(super) fn of(cases: &[&Observed]) -> Vec<Finding> {
    let mut all_endings = Vec::new();
    let mut all_connections = Tally::default();
    let mut all_drains = Vec::new();
    let mut hidden = Vec::new();
    let mut outages = Vec::new();
    let mut single = Vec::new();

    for case in cases {
        match **case {
            Observed::Moves { ref endings, connections } => {
                all_endings.extend(endings);
                all_connections.all += connections.all;
                all_connections.failed += connections.failed;
            }
            Observed::Drains { ref drains } => all_drains.extend(drains),
            Observed::HiddenFault(drain) => hidden.push(drain),
            Observed::Outage(outage) => outages.push(outage),
            Observed::SiteOutage { moves, failed_after_ms } => {
                single.push(site_outage(moves, failed_after_ms))
            }
            Observed::LocalPreference { ending, connections } => {
                single.push(local_preference(ending, connections))
            }
            Observed::BadReturn { asked, called_whole, is_whole_after_repair } => {
                single.push(bad_return(asked, called_whole, is_whole_after_repair));
            }
            Observed::Nat { moves, connections } => single.push(nat(moves, connections)),
            Observed::Throughput { unwatched_mbit, cost_percent, error_percent } => {
                single.push(throughput(unwatched_mbit, cost_percent, error_percent));
            }
        }
    }

    let sums = [
        healthy_moves(&all_endings, all_connections),
        bad_drains(BAD_DRAINS, &all_drains),
        bad_drains(HIDDEN_FAULTS, &hidden),
        faults(&outages),
    ];
    sums.into_iter().flatten().chain(single).collect()
}

const fn name(ending: Ending) -> &'static str {
    match ending {
        Ending::Verified => "verified",
        Ending::Unverified => "unverified",
        Ending::RolledBack => "rolled back",
        Ending::Refused => "refused",
        Ending::Unclear => "without a clear result",
    }
}

fn count(endings: &[Ending], wanted: Ending) -> usize {
    endings.iter().filter(|ending| **ending == wanted).count()
}

/// For example "30 refused, 2 rolled back".
fn counts(endings: &[Ending]) -> String {
    let mut sorted = endings.to_vec();
    sorted.sort();
    let parts: Vec<_> =
        sorted.chunk_by(Ending::eq).map(|same| format!("{} {}", same.len(), name(same[0]))).collect();
    parts.join(", ")
}

fn failures(Tally { all, failed }: Tally) -> String {
    format!("{failed} of {all} connections failed")
}

fn healthy_moves(endings: &[Ending], connections: Tally) -> Option<Finding> {
    if endings.is_empty() {
        return None;
    }

    let verified = count(endings, Ending::Verified);
    let kept = verified + count(endings, Ending::Unverified);
    Some(Finding {
        input: "Healthy drains and failbacks: idle, bursts, a connection every 2 s, syslog, unequal subnets, a port scan and a dead server, BGP",
        happened: format!(
            "{}: {}. {}",
            counted(endings.len(), "move"),
            counts(endings),
            failures(connections)
        ),
        to_reach: "none rolled back; 95 % verified",
        is_reached: kept == endings.len() && 100 * verified >= VERIFIED_MIN_PERCENT * endings.len(),
    })
}

fn bad_drains(input: &'static str, drains: &[BadDrain]) -> Option<Finding> {
    let longest_ms = drains.iter().map(|drain| drain.failed_for_ms).max()?;
    let endings: Vec<_> = drains.iter().map(|drain| drain.ending).collect();
    let detectable: Vec<_> =
        drains.iter().filter(|drain| drain.was_detectable).map(|drain| drain.ending).collect();

    let mut happened = format!(
        "{}: {}. Connections failed for at most {}",
        counted(drains.len(), "drain"),
        counts(&endings),
        seconds(longest_ms)
    );
    if !detectable.is_empty() {
        happened += &format!(". Where a probe could tell: {}", counts(&detectable));
    }

    let are_undone = count(&endings, Ending::Refused) + count(&endings, Ending::RolledBack) == drains.len();
    Some(Finding {
        input,
        happened,
        to_reach: "none kept; refused where a probe can tell",
        is_reached: are_undone && count(&detectable, Ending::Refused) == detectable.len(),
    })
}

/// `None` if it has never happened in one of the cases.
fn latest_ms(outages: &[Outage], time_ms: fn(&Outage) -> Option<u64>) -> Option<u64> {
    outages.iter().map(time_ms).try_fold(0, |latest, ms| Some(ms?.max(latest)))
}

fn faults(outages: &[Outage]) -> Option<Finding> {
    let failed_ms = outages.iter().map(|outage| outage.failed_for_ms).max()?;
    let alerted_ms = latest_ms(outages, |outage| outage.alerted_ms);
    let left_ms = latest_ms(outages, |outage| outage.left_ms);
    let reported = outages.iter().filter(|outage| outage.is_reported).count();

    let is_in_time =
        [alerted_ms, left_ms, Some(failed_ms)].iter().all(|ms| ms.is_some_and(|ms| ms <= NOTICED_MAX_MS));
    let [alerted, left] = [alerted_ms, left_ms]
        .map(|ms| ms.map_or("not always".to_owned(), |ms| format!("within {}", seconds(ms))));
    Some(Finding {
        input: "The path in use drops one subnet, its replies, SYNs, large packets or everything. Or its router lacks a return route or its LAN",
        happened: format!(
            "{}: alerted {alerted}, left {left}. Connections failed for at most {}. `report` counts {}",
            counted(outages.len(), "fault"),
            seconds(failed_ms),
            counted(reported, "failover")
        ),
        to_reach: "alerted, and left, within 10 s; all counted",
        is_reached: is_in_time && reported == outages.len(),
    })
}

fn site_outage(moves: usize, failed_after_ms: u64) -> Finding {
    Finding {
        input: "The whole site fails for 8 s",
        happened: format!(
            "{}; connections failed for {} longer",
            counted(moves, "move"),
            seconds(failed_after_ms)
        ),
        to_reach: "as static routes",
        is_reached: moves == 0 && failed_after_ms == 0,
    }
}

fn local_preference(ending: Ending, connections: Tally) -> Finding {
    Finding {
        input: "BGP; the site prefers router 1 by local preference; `may-go` at night",
        happened: format!("{}. Then {}", name(ending), failures(connections)),
        to_reach: "rolled back",
        is_reached: ending == Ending::RolledBack && connections.failed == 0,
    }
}

fn bad_return(asked: usize, called_whole: usize, is_whole_after_repair: bool) -> Finding {
    let repaired = if is_whole_after_repair { "whole" } else { "not whole" };
    Finding {
        input: "A gateway returns from maintenance, and drops a route's probe. `may-go --done --wait` is repeated",
        happened: format!("whole in {called_whole} of {asked} tries; {repaired} after the repair"),
        to_reach: "not whole until proved",
        is_reached: called_whole == 0 && is_whole_after_repair,
    }
}

fn nat(moves: usize, connections: Tally) -> Finding {
    Finding {
        input: "NAT instances. Both probed hosts ignore pings for 1 s, and then one for 10 s",
        happened: format!("{}; {}", counted(moves, "move"), failures(connections)),
        to_reach: "none",
        is_reached: moves + connections.failed == 0,
    }
}

fn throughput(unwatched_mbit: f64, cost_percent: f64, error_percent: f64) -> Finding {
    Finding {
        input: "The gateway watches connection attempts, while TCP fills its tunnel",
        happened: format!("{cost_percent:.1} ± {error_percent:.1} % less than {unwatched_mbit:.0} Mbit/s"),
        to_reach: "≤ 5 %",
        is_reached: cost_percent <= COST_MAX_PERCENT,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Ending::{Refused, RolledBack, Unclear, Unverified, Verified};

    const WORK: Tally = Tally { all: 30, failed: 0 };
    const ONE_FAILS: Tally = Tally { all: 30, failed: 1 };
    const NOTICED: Outage =
        Outage { alerted_ms: Some(9_000), left_ms: Some(4_000), failed_for_ms: 5_000, is_reported: true };

    fn moves(verified: usize, other: Ending) -> Observed {
        Observed::Moves { endings: [vec![Verified; verified], vec![other]].concat(), connections: WORK }
    }

    fn drain(ending: Ending, was_detectable: bool) -> Observed {
        Observed::Drains { drains: vec![BadDrain { ending, was_detectable, failed_for_ms: 0 }] }
    }

    fn is_reached(cases: &[&Observed]) -> bool {
        let findings = of(cases);
        assert_eq!(findings.len(), 1);
        findings[0].is_reached
    }

    #[test]
    fn each_flaw_misses_its_target_also_beside_a_flawless_case() {
        let noticed = || Observed::Outage(NOTICED);
        for (good, flawed) in [
            (moves(19, Unverified), moves(1, Unverified)),
            (moves(19, Unverified), moves(99, RolledBack)),
            (moves(19, Unverified), moves(99, Refused)),
            (drain(RolledBack, false), drain(Unverified, false)),
            (drain(RolledBack, false), drain(Unclear, false)),
            (drain(Refused, true), drain(RolledBack, true)),
            (noticed(), Observed::Outage(Outage { alerted_ms: None, ..NOTICED })),
            (noticed(), Observed::Outage(Outage { left_ms: Some(10_001), ..NOTICED })),
            (noticed(), Observed::Outage(Outage { failed_for_ms: 40_000, ..NOTICED })),
            (noticed(), Observed::Outage(Outage { is_reported: false, ..NOTICED })),
        ] {
            assert!(is_reached(&[&good]), "{good:?}");
            assert!(!is_reached(&[&good, &flawed]), "{flawed:?}");
        }
    }

    #[test]
    fn each_flaw_of_a_single_case_misses_its_target() {
        for (good, flawed) in [
            (local_preference(RolledBack, WORK), local_preference(Verified, WORK)),
            (local_preference(RolledBack, WORK), local_preference(RolledBack, ONE_FAILS)),
            (bad_return(3, 0, true), bad_return(3, 1, true)),
            (bad_return(3, 0, true), bad_return(3, 0, false)),
            (site_outage(0, 0), site_outage(1, 0)),
            (site_outage(0, 0), site_outage(0, 300)),
            (nat(0, WORK), nat(1, WORK)),
            (nat(0, WORK), nat(0, ONE_FAILS)),
            (throughput(200.0, 5.0, 1.0), throughput(200.0, 5.1, 1.0)),
        ] {
            assert!(good.is_reached, "{good:?}");
            assert!(!flawed.is_reached, "{flawed:?}");
        }
    }
}
