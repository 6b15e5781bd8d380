//! The report of availability, which `arbiterctl` and the status page both show.

use crate::lists::List;
use crate::v1;
use crate::words::{Span, Style, or_dash};
use arbiter_core::availability::{Disruption, Outage, Period, RouteAvailability};
use arbiter_core::state::ClusterState;
use arbiter_core::time::{HumanMs, UnixMs, Utc};
use arbiter_core::words::name_list;

/// The period of the page, and of a report for which none is named.
pub const USUAL_MS: u64 = 30 * 86_400_000;

/// So many routes of an outage are named.
const NAMED: usize = 3;

pub const ROUTES: List<v1::RouteAvailability, 7> = List {
    none: "nothing of this period is recorded",
    columns: [
        ("ROUTE", "Route", |it| Span::plain(&it.route)),
        ("AVAILABLE", "Available", available),
        ("OUTAGES", "Outages", |it| Span::plain(it.outages.to_string())),
        ("STOPPED", "Stopped", |it| time(it.stopped_ms)),
        ("LONGEST", "Longest", |it| time(it.longest_ms)),
        ("FAILOVERS", "Failovers", |it| Span::plain(it.failovers.to_string())),
        ("UNWATCHED", "Unwatched", |it| time(it.unwatched_ms)),
    ],
};

fn available(route: &v1::RouteAvailability) -> Span {
    let style = if route.outages == 0 { Style::Good } else { Style::Warn };
    let Some(ppm) = route.available_ppm else { return Span::plain("unknown") };

    let share = format!("{}.{:04} %", ppm / 10_000, ppm % 10_000);
    if route.unmeasured {
        Span::new(Style::Warn, format!("unmeasured, at most {share}"))
    } else {
        Span::new(style, share)
    }
}

fn time(ms: u64) -> Span {
    or_dash(if ms == 0 { String::new() } else { HumanMs(ms).to_string() })
}

/// One line for an outage or a failover.
pub fn say(disruption: &v1::Disruption) -> String {
    let v1::Disruption { wall_ms, lasted_ms, routes, cause, ongoing } = disruption;
    let routes = name_list(routes.iter().map(String::as_str), NAMED);
    match lasted_ms {
        Some(ms) if *ongoing => format!("{} {routes} for {} so far ({cause})", Utc(*wall_ms), HumanMs(*ms)),
        // Routes that return at different times have records of their own, with the same cause.
        Some(ms) => format!("{} {routes} for {} ({cause})", Utc(*wall_ms), HumanMs(*ms)),
        None => format!("{} {routes}: {cause}", Utc(*wall_ms)),
    }
}

pub fn report(state: &ClusterState, period: Period, now: UnixMs) -> v1::AvailabilityReply {
    let summary = state.availability_within(period, now);
    let mut routes: Vec<_> = summary.routes.iter().map(write_route).collect();
    routes.sort_by_key(|route| route.available_ppm);

    v1::AvailabilityReply {
        answered: None,
        from_wall_ms: summary.recorded.map(|it| it.from.0),
        to_wall_ms: summary.recorded.map(|it| it.to.0),
        routes,
        outages: summary.outages.into_iter().map(write_outage).collect(),
        failovers: summary.failovers.into_iter().map(write_disruption).collect(),
        failovers_forgotten_wall_ms: summary.failovers_forgotten_until.map(|at| at.0),
    }
}

fn write_route(route: &RouteAvailability) -> v1::RouteAvailability {
    v1::RouteAvailability {
        route: route.route.to_string(),
        available_ppm: route.available_ppm(),
        watched_ms: route.watched_ms,
        unwatched_ms: route.unwatched_ms,
        stopped_ms: route.stopped_ms,
        longest_ms: route.longest_ms,
        outages: route.outages as u64,
        failovers: route.failovers as u64,
        unmeasured: !route.is_measured,
    }
}

fn write_outage(Outage { record, is_ongoing }: Outage) -> v1::Disruption {
    v1::Disruption { ongoing: is_ongoing, ..write_disruption(record) }
}

fn write_disruption(Disruption { period, routes, cause }: Disruption) -> v1::Disruption {
    v1::Disruption {
        wall_ms: period.from.0,
        lasted_ms: Some(period.ms()).filter(|ms| *ms > 0),
        routes: routes.into_iter().map(|route| route.0).collect(),
        cause,
        ongoing: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_that_has_not_ended_has_no_final_length() {
        let record = Disruption {
            period: Period { from: UnixMs(0), to: UnixMs(40_000) },
            routes: ["private-1".into()].into(),
            cause: "no path works".to_owned(),
        };

        for (is_ongoing, end) in
            [(true, "for 40.0s so far (no path works)"), (false, "for 40.0s (no path works)")]
        {
            let line = say(&write_outage(Outage { record: record.clone(), is_ongoing }));
            assert!(line.ends_with(end), "{line}");
        }
    }
}
