//! The views of `report`.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{golden, scenes};
use arbiter_proto::v1::{AvailabilityReply, Disruption, RouteAvailability};

/// 2025-12-01, and 31 days.
const FROM_MS: u64 = 1_764_547_200_000;
const MONTH_MS: u64 = 2_678_400_000;

pub fn month() -> AvailabilityReply {
    let disruption = |lasted_ms, cause: &str| Disruption {
        wall_ms: FROM_MS + 90_000_000,
        lasted_ms,
        routes: vec!["private-1".into()],
        cause: cause.into(),
        ongoing: false,
    };
    let route = RouteAvailability {
        route: "private-1".into(),
        available_ppm: Some(999_984),
        watched_ms: MONTH_MS - 180_000,
        unwatched_ms: 180_000,
        stopped_ms: 42_000,
        longest_ms: 42_000,
        outages: 1,
        failovers: 1,
        unmeasured: true,
    };
    AvailabilityReply {
        answered: scenes::linearizable(),
        from_wall_ms: Some(FROM_MS),
        to_wall_ms: Some(FROM_MS + MONTH_MS),
        routes: vec![route],
        outages: vec![disruption(Some(42_000), "tunnel-2 is Down")],
        failovers: vec![disruption(None, "tunnel-1 is Down")],
        failovers_forgotten_wall_ms: Some(FROM_MS + 3_600_000),
    }
}

#[test]
fn a_month_with_an_outage_and_a_failover() {
    let fake = Fake::start(Play { availability: vec![Say::This(month())], ..Play::default() });

    golden::check("report/month.txt", &against(&[&fake], &["report", "2025-12"]).transcript());
    golden::check("report/month.json", &against(&[&fake], &["report", "2025-12", "-o", "json"]).out);
    let asked = fake.asked(|asked| asked.availability[0]);
    assert_eq!((asked.from_wall_ms, asked.to_wall_ms), (FROM_MS, FROM_MS + MONTH_MS));
}
