//! Replaces what differs from run to run, so that the output of `arbiterctl` is the same in every run.

use regex_lite::Regex;
use std::sync::LazyLock;

/// How many of the newest history entries stay: a move, and the end of its call.
const ENTRIES_KEPT: usize = 2;

/// The patterns and their replacements, in this order.
static RULES: LazyLock<Vec<(Regex, &'static str)>> = LazyLock::new(|| {
    let rules = [
        // Depends on time: whether the leader has examined the nodes yet.
        (r"PREFLIGHT .*\n", ""),
        // Depends on chance: the loss, the round trip, and whether a node has measured them yet.
        (r"(?m)^LINES? .*\n( {11}.*\n)*", ""),
        // Depends on time: whether the connection to a dead node has failed yet.
        (r"; reports to it fail: [^)\n]*", ""),
        (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\dZ", "WHEN"),
        // 250ms, 3.2s, 2h10m
        (r"\b\d+(\.\d+)?(ms|s|m|h|d)(\d+(s|m|h))*\b", "TIME"),
        (r"\b[0-9a-f]{32}\b", "ID"),
        (r"\b(term|epoch|log index) \d+\b", "$1 N"),
        (r"\b(intent|UNSETTLED) +\d+\.\d+\b", "$1 N"),
        (r"\(\d+\.\d+, for TIME\)", "(N, for TIME)"),
        // A busy machine can cause an election at any time.
        (r"(LEADER +|VIEW +of |Leader: )(strongswan-1|strongswan-2|witness)\b", "${1}THE-LEADER"),
        // Each leader shows only the calls that it has made itself.
        (r"LAST CALL .*\n", ""),
        (r"\n{3,}", "\n\n"),
        // Any node can have been the leader when an older entry was written.
        (r", by (strongswan-1|strongswan-2|witness)\n", ", by ONE-OF-THEM\n"),
        // In the demo, this changes within seconds.
        (r"; \d+ failovers are remembered, which lengthen that time", ""),
        // The widths of columns depend on the times in them.
        (r"(\S)  +", "$1  "),
        (r" +(\n|$)", "$1"),
    ];
    let compiled = rules.map(|(pattern, by)| Regex::new(pattern).map(|regex| (regex, by)));
    // Invalid patterns are left out here, and found by the test below.
    compiled.into_iter().flatten().collect()
});

/// Replaces what differs from run to run, and removes the older history entries.
pub(super) fn redacted(page: &str) -> String {
    let text =
        RULES.iter().fold(page.to_owned(), |text, (regex, by)| regex.replace_all(&text, *by).into_owned());
    newest_entries(&text)
}

/// Removes the older entries from the history of `explain`.
fn newest_entries(page: &str) -> String {
    const HEADING: &str = "BEFORE, newest last\n";
    let Some((head, rest)) = page.split_once(HEADING) else { return page.to_owned() };
    let (history, tail) = rest.split_once("\n\n").unwrap_or((rest, ""));
    let lines: Vec<_> = history.lines().collect();
    let begins = |line: &str| line.starts_with("  WHEN");
    let starts: Vec<_> = (0..lines.len()).filter(|i| begins(lines[*i])).collect();
    let from = starts[starts.len().saturating_sub(ENTRIES_KEPT)..].first().copied().unwrap_or(0);
    format!("{head}{HEADING}{}\n\n{tail}", lines[from..].join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_is_replaced_and_what_matters_stays() {
        assert_eq!(RULES.len(), 16, "every pattern is valid");
        for (page, expected) in [
            ("FOR    EC2\n2m11s  eni-2d75e606\n", "FOR  EC2\nTIME  eni-2d75e606\n"),
            ("LINES      a 0.4% loss, 1.2ms\n           b unknown\nPROBLEMS   none\n", "PROBLEMS  none\n"),
            ("called at +12ms: under way", "called at +TIME: under way"),
            ("UNSETTLED  17.4 private-1\nLAST CALL  17.3 private-2\n", "UNSETTLED N private-1\n"),
            ("nobody knows yet (17.4, for 118ms)", "nobody knows yet (N, for TIME)"),
            ("witness, term 3, epoch 17; 3 of 3 voters", "witness, term N, epoch N; 3 of 3 voters"),
            ("PREFLIGHT  3 nodes, 4.1s ago: nothing found\nCLUSTER    demo\n", "CLUSTER  demo\n"),
            ("(zone cn-north-1c; reports to it fail: connection reset)", "(zone cn-north-1c)"),
            ("private-1: 10.10.0.0/16 in rtb-468f5222", "private-1: 10.10.0.0/16 in rtb-468f5222"),
            ("intent N, rule failover, by witness\n", "intent N, rule failover, by ONE-OF-THEM\n"),
            ("stopped; 2 failovers are remembered, which lengthen that time", "stopped"),
            ("at 2026-01-31 09:00:00Z, applied up to log index 431", "at WHEN, applied up to log index N"),
        ] {
            assert_eq!(redacted(page), expected);
        }
    }

    #[test]
    fn of_a_history_the_newest_entries_stay() {
        let page =
            "A\nBEFORE, newest last\n  WHEN 1\n      x\n  WHEN 2\n      y\n  WHEN 3\n      z\n\nVIEW\n";
        assert_eq!(redacted(page), "A\nBEFORE, newest last\n  WHEN 2\n      y\n  WHEN 3\n      z\n\nVIEW\n");
    }

    #[test]
    fn a_replaced_leader_keeps_its_name_as_a_gateway() {
        let page = "LEADER  strongswan-2, term N\nstrongswan-2  Up\nVIEW  of strongswan-2 at WHEN\n";
        let expected = "LEADER  THE-LEADER, term N\nstrongswan-2  Up\nVIEW  of THE-LEADER at WHEN\n";
        assert_eq!(redacted(page), expected);
    }
}
