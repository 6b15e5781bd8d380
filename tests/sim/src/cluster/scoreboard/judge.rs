//! Decides what is wrong in a cell, by what its users experience. It uses no decision of the product, and has no exemptions.

use super::cell::{Cell, Filtering, SiteKind};
use super::claims::{Claims, Said};
use super::events::{AWAY_MS, HOME, ORDERED_AT_MS, Order, STANDBY, Trouble};
use super::play::SETTLED_MS;
use super::users::Experience;
use crate::cluster::shared_tunnel::OPENS_AFTER;
use clap::ValueEnum;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// Up to this time, TCP hides an interruption from most applications.
const NOTICEABLE_MS: u64 = 3_000;

/// Nobody has asked for a failback, so it may not interrupt a call for longer than this.
const FAILBACK_MS: u64 = 1_000;

/// By then a drain has had time for its trial, and it has not ended yet.
const DRAINED_AT_MS: u64 = SETTLED_MS + ORDERED_AT_MS + AWAY_MS - 1_000;

/// What it may cost to find a defect that only traffic can show.
const TRIAL_MS: u64 = 10_000;

/// After this time, what is said of traffic must be true.
const KNOWN_WITHIN_MS: u64 = 10_000;

/// By so much, the start and the length of a reported outage may be wrong.
const REPORT_ERROR_MS: u64 = 2_000;

/// The report lists only outages of this length.
const REPORTED_FROM_MS: u64 = 5_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Finding {
    LosesMore,
    ResetsConnections,
    FailbackInterrupts,
    UndoesDrain,
    SaysFlows,
    SaysVerified,
    SaysStopped,
    SaysUnmeasured,
    InventsOutage,
    MissesOutage,
    MisdatesOutage,
    PromisesFailover,
}

impl Finding {
    /// The others are untruths.
    pub const fn is_harm(self) -> bool {
        matches!(
            self,
            Self::LosesMore | Self::ResetsConnections | Self::FailbackInterrupts | Self::UndoesDrain
        )
    }
}

/// The lost traffic of a cell.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Loss {
    pub mean_ms: u64,
    /// That of the subnet that has lost most.
    pub worst_ms: u64,
}

impl Loss {
    fn of(subnets: &[Experience], lost_us: fn(&Experience) -> u64) -> Self {
        let lost_ms = || subnets.iter().map(|subnet| lost_us(subnet) / 1_000);
        Self {
            mean_ms: lost_ms().sum::<u64>() / subnets.len().max(1) as u64,
            worst_ms: lost_ms().max().unwrap_or(0),
        }
    }
}

#[derive(Debug, Clone)]
pub struct Score {
    pub cell: Cell,
    pub with_cluster: Loss,
    pub with_static_routes: Loss,
    pub at_best: Loss,
    /// Each with a case in words, of the most harmed subnet that has one.
    pub findings: BTreeMap<Finding, String>,
    /// A cell that proves this one impossible.
    pub twin: Option<Cell>,
    pub timeline: Vec<(u64, String)>,
}

impl Score {
    pub fn does_harm(&self) -> bool {
        self.findings.keys().any(|finding| finding.is_harm())
    }
}

/// All that was seen of a cell. Each list has an entry for each subnet.
pub struct Seen {
    pub with_cluster: Vec<Experience>,
    pub with_static_routes: Vec<Experience>,
    pub claims: Vec<Claims>,
    /// A failover was promised, and a cut then left a subnet without connections.
    pub has_broken_promise: bool,
    pub timeline: Vec<(u64, String)>,
}

pub fn judge(cell: Cell, seen: Seen) -> Score {
    let mut places: Vec<usize> = (0..seen.with_cluster.len()).collect();
    places.sort_by_key(|place| {
        Reverse(lost_more_ms(&seen.with_cluster[*place], &seen.with_static_routes[*place]))
    });

    let mut findings = BTreeMap::new();
    for place in places {
        let (users, claims) = (&seen.with_cluster[place], &seen.claims[place]);
        let with_static_routes = &seen.with_static_routes[place];
        let harm = [
            loses_more(cell, users, with_static_routes),
            resets(cell, users),
            failback_interrupts(cell, users),
            undoes_drain(cell, users),
        ];
        let found = harm
            .into_iter()
            .flatten()
            .chain(untrue_status(users, claims))
            .chain(untrue_report(users, claims));
        for (finding, case) in found {
            findings.entry(finding).or_insert_with(|| format!("subnet {}: {case}", place + 1));
        }
    }
    if seen.has_broken_promise {
        findings
            .insert(Finding::PromisesFailover, "a cut of the tunnel in use then stops traffic".to_owned());
    }

    Score {
        cell,
        with_cluster: Loss::of(&seen.with_cluster, |subnet| subnet.lost_us),
        with_static_routes: Loss::of(&seen.with_static_routes, |subnet| subnet.lost_us),
        at_best: Loss::of(&seen.with_static_routes, |subnet| subnet.least_lost_us),
        findings,
        twin: None,
        timeline: seen.timeline,
    }
}

type Found = (Finding, String);

pub fn seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1_000.0)
}

const fn lost_more_ms(users: &Experience, with_static_routes: &Experience) -> u64 {
    users.lost_us.saturating_sub(with_static_routes.lost_us) / 1_000
}

fn loses_more(cell: Cell, users: &Experience, with_static_routes: &Experience) -> Option<Found> {
    let mut allowed_ms = NOTICEABLE_MS;
    if cell.site == SiteKind::Address {
        allowed_ms += OPENS_AFTER.as_millis() as u64;
    }
    if cell.event.order.is_some() && cell.event.has_hidden_defect(cell.installation, cell.site) {
        allowed_ms += TRIAL_MS;
    }

    let more_ms = lost_more_ms(users, with_static_routes);
    (more_ms > allowed_ms)
        .then(|| (Finding::LosesMore, format!("{} more than with static routes", seconds(more_ms))))
}

/// An operator who moves a route behind NAT knows what that costs.
fn resets(cell: Cell, users: &Experience) -> Option<Found> {
    let is_brief =
        cell.event.always.is_none() && cell.event.spans.iter().all(|span| span.for_ms < NOTICEABLE_MS);
    let reset = users.moves.iter().find(|it| it.was_needless || is_brief)?;

    (cell.site == SiteKind::Masquerade && cell.event.order.is_none())
        .then(|| (Finding::ResetsConnections, format!("at {}", seconds(reset.at_ms))))
}

/// What a failover has gained does not make up for this.
fn failback_interrupts(cell: Cell, users: &Experience) -> Option<Found> {
    let follows_failback = |outage: &&Range<u64>| {
        users
            .moves
            .iter()
            .any(|it| it.is_return && it.at_ms == outage.start && users.at(it.at_ms - 1).lost == 0)
    };
    let outage = users.outages.iter().filter(follows_failback).find(|outage| length(outage) > FAILBACK_MS)?;

    cell.event.order.is_none().then(|| (Finding::FailbackInterrupts, describe(outage)))
}

/// The route is on the drained gateway, although the other one is sound, and the replies would get back.
fn undoes_drain(cell: Cell, users: &Experience) -> Option<Found> {
    let is_harmless = !cell.event.troubles().any(|trouble| matches!(trouble, Trouble::Gateway(STANDBY, _)))
        && (cell.site.can_follow() || cell.filtering == Filtering::Open);
    let is_kept = users.at(DRAINED_AT_MS).gateway == Some(HOME);

    (cell.event.order == Some(Order::Drain) && is_harmless && is_kept)
        .then(|| (Finding::UndoesDrain, "it stays on the drained gateway".to_owned()))
}

fn untrue_status(users: &Experience, claims: &Claims) -> impl Iterator<Item = Found> {
    claims.said.iter().filter_map(|&(at_ms, said)| {
        let lately = at_ms.saturating_sub(KNOWN_WITHIN_MS)..at_ms;
        let outage = users.outages.iter().find(|outage| outage.contains(&at_ms));
        let has_passed = !users.outages.iter().any(|outage| overlap(outage, &lately));

        let finding = match said {
            Said::Flows if outage.is_some_and(|outage| outage.start <= lately.start) => Finding::SaysFlows,
            Said::Verified if outage.is_some_and(|outage| length(outage) >= KNOWN_WITHIN_MS) => {
                Finding::SaysVerified
            }
            Said::Stopped if has_passed => Finding::SaysStopped,
            Said::Unmeasured if has_passed && stays_unmeasured(claims, &lately) => Finding::SaysUnmeasured,
            _ => return None,
        };
        Some((finding, format!("at {}", seconds(at_ms))))
    })
}

/// A measurement may take a moment after a change.
fn stays_unmeasured(claims: &Claims, time: &Range<u64>) -> bool {
    let since_start = claims.said.iter().skip_while(|(at_ms, _)| *at_ms < time.start);
    let mut said = since_start.take_while(|(at_ms, _)| *at_ms <= time.end).peekable();

    said.peek().is_some_and(|(at_ms, _)| *at_ms == time.start)
        && said.all(|(_, said)| *said == Said::Unmeasured)
}

fn untrue_report(users: &Experience, claims: &Claims) -> impl Iterator<Item = Found> {
    let wrong = claims.outages.iter().filter_map(|reported| {
        let mut real = users.outages.iter().filter(|real| overlap(real, reported));
        match real.clone().next() {
            None => Some((Finding::InventsOutage, describe(reported))),
            Some(_) if real.any(|real| agree(real, reported)) => None,
            Some(first) => Some((
                Finding::MisdatesOutage,
                format!("{}, and it was {}", describe(reported), describe(first)),
            )),
        }
    });

    let is_missed = |real: &&Range<u64>| {
        length(real) > REPORTED_FROM_MS + REPORT_ERROR_MS
            && claims.unwatched_ms.is_some_and(|unwatched_ms| unwatched_ms + REPORT_ERROR_MS < length(real))
            && !claims.outages.iter().any(|reported| overlap(real, reported))
    };
    wrong.chain(users.outages.iter().filter(is_missed).map(|real| (Finding::MissesOutage, describe(real))))
}

fn agree(real: &Range<u64>, reported: &Range<u64>) -> bool {
    real.start.abs_diff(reported.start) <= REPORT_ERROR_MS
        && length(real).abs_diff(length(reported)) <= REPORT_ERROR_MS
}

const fn overlap(one: &Range<u64>, other: &Range<u64>) -> bool {
    one.start <= other.end && other.start <= one.end
}

const fn length(time: &Range<u64>) -> u64 {
    time.end - time.start
}

fn describe(outage: &Range<u64>) -> String {
    format!("{} from {}", seconds(length(outage)), seconds(outage.start))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::scoreboard::users::{Moment, Move};

    const OUTAGE: Range<u64> = 50_000..80_000;

    fn findings(cell: &str, users: Experience, claims: Claims) -> Vec<Finding> {
        let seen = Seen {
            with_cluster: vec![users],
            with_static_routes: vec![Experience::default()],
            claims: vec![claims],
            has_broken_promise: false,
            timeline: Vec::new(),
        };
        judge(cell.parse().unwrap(), seen).findings.into_keys().collect()
    }

    fn of_claims(claims: Claims) -> Vec<Finding> {
        let users = Experience { outages: vec![OUTAGE], ..Experience::default() };
        findings("init/bfd/link-cut/open/idle/2", users, claims)
    }

    #[test]
    fn each_allowance_for_lost_traffic_has_its_end() {
        for (cell, allowed_ms) in [
            ("init/bfd/link-cut/open/idle/2", 3_000),
            ("init/address/link-cut/open/idle/2", 3_800),
            ("init/bfd/drain-onto-drops-syns/open/idle/2", 3_000),
            ("example/bfd/drain-onto-drops-syns/open/idle/2", 13_000),
        ] {
            let losing = |ms: u64| Experience { lost_us: 1_000 * ms, ..Experience::default() };
            assert_eq!(findings(cell, losing(allowed_ms), Claims::default()), [], "{cell}");
            assert_eq!(
                findings(cell, losing(allowed_ms + 1), Claims::default()),
                [Finding::LosesMore],
                "{cell}"
            );
        }
    }

    #[test]
    fn a_reset_is_harm_unless_a_lasting_fault_or_an_operator_causes_it() {
        for (event, was_needless, is_harm) in [
            ("link-cut", false, false),
            ("link-cut", true, true),
            ("blip", false, true),
            ("drain", true, false),
        ] {
            let users = Experience {
                moves: vec![Move { at_ms: 1, was_needless, is_return: false }],
                ..Experience::default()
            };
            let found = findings(&format!("init/masquerade/{event}/open/idle/2"), users, Claims::default());
            assert_eq!(found == [Finding::ResetsConnections], is_harm, "{event}");
        }
    }

    #[test]
    fn a_failback_may_interrupt_working_traffic_for_a_second() {
        for (lost_before, lasts_ms, is_harm) in [(0, 1_000, false), (0, 1_001, true), (1_000, 2_000, false)] {
            let outage = 50_000..50_000 + lasts_ms;
            let users = Experience {
                moments: vec![(0, Moment { lost: lost_before, ..Moment::default() })],
                moves: vec![Move { at_ms: outage.start, was_needless: true, is_return: true }],
                outages: vec![outage],
                ..Experience::default()
            };
            let found = findings("init/pings/link-cut/open/idle/2", users, Claims::default());
            assert_eq!(found == [Finding::FailbackInterrupts], is_harm, "{lasts_ms}");
        }
    }

    #[test]
    fn a_drain_must_hold_if_the_other_gateway_works() {
        for (cell, gateway, is_harm) in [
            ("init/bfd/drain/firewalls/idle/2", HOME, true),
            ("init/bfd/drain/firewalls/idle/2", STANDBY, false),
            ("init/bfd/drain-onto-drops-syns/open/idle/2", HOME, false),
            ("init/static/drain/open/idle/2", HOME, true),
            ("init/static/drain/firewalls/idle/2", HOME, false),
        ] {
            let moments = vec![(0, Moment { gateway: Some(gateway), ..Moment::default() })];
            let found = findings(cell, Experience { moments, ..Experience::default() }, Claims::default());
            assert_eq!(found == [Finding::UndoesDrain], is_harm, "{cell}");
        }
    }

    #[test]
    fn the_status_has_ten_seconds_to_become_true() {
        for (at_ms, said, finding) in [
            (59_000, Said::Flows, None),
            (60_000, Said::Flows, Some(Finding::SaysFlows)),
            (52_000, Said::Verified, Some(Finding::SaysVerified)),
            (81_000, Said::Verified, None),
            (49_000, Said::Stopped, Some(Finding::SaysStopped)),
            (89_000, Said::Stopped, None),
            (91_000, Said::Stopped, Some(Finding::SaysStopped)),
        ] {
            let claims = Claims { said: vec![(at_ms, said)], ..Claims::default() };
            assert_eq!(of_claims(claims), Vec::from_iter(finding), "{said:?} at {at_ms}");
        }
    }

    #[test]
    fn working_traffic_may_be_unmeasured_for_less_than_ten_seconds() {
        for (seconds, is_untrue) in [(90..=99, false), (90..=100, true), (60..=80, false)] {
            let said = seconds.clone().map(|second| (1_000 * second, Said::Unmeasured)).collect();
            let found = of_claims(Claims { said, ..Claims::default() });
            assert_eq!(found == [Finding::SaysUnmeasured], is_untrue, "{seconds:?}");
        }
    }

    #[test]
    fn a_report_has_each_outage_of_a_measured_route_and_no_other() {
        for (reported, unwatched_ms, finding) in [
            (Some(52_000..80_000), Some(0), None),
            (Some(53_000..83_000), Some(0), Some(Finding::MisdatesOutage)),
            (Some(50_000..83_000), Some(0), Some(Finding::MisdatesOutage)),
            (Some(10_000..20_000), None, Some(Finding::InventsOutage)),
            (None, Some(0), Some(Finding::MissesOutage)),
            (None, Some(30_000), None),
            (None, None, None),
        ] {
            let claims =
                Claims { outages: Vec::from_iter(reported.clone()), unwatched_ms, ..Claims::default() };
            assert_eq!(of_claims(claims), Vec::from_iter(finding), "{reported:?}");
        }
    }
}
