//! Gateways that send packets through another gateway tell all nodes.

use crate::world::{ALL, ONE, WITNESS, World, reference};
use arbiter_core::destination::Destination;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_core::report::Detour;
use arbiter_core::state::Event;

#[tokio::test(start_paused = true)]
async fn every_node_names_a_detour_while_a_route_needs_it_and_a_link_that_fails() {
    let world = World::settled(reference(), WITNESS).await;
    let shown = async || {
        let mut shown = Vec::new();
        for node in ALL {
            let alarms = world.snapshot(node).await.alarms.into_iter();
            let alarms = alarms.filter(|it| matches!(it.code, Code::Detour | Code::DetourUnready));
            shown.push(alarms.map(|it| (it.code, it.subject, it.detail)).collect::<Vec<_>>());
        }
        shown
    };
    let report = |through: Option<&str>, problem: Option<&str>| {
        let through = through.map(|gateway| (Destination::parse("10.10.0.0/16").unwrap(), gateway.into()));
        let (through, problem) = (through.into_iter().collect(), problem.map(str::to_owned));
        assert!(world.control(ONE).report_detour(Detour { through, problem, ..Detour::default() }));
    };
    let gateway = || "strongswan-1".to_owned();
    report(Some("strongswan-2"), None);
    world.pass(200).await;
    let expected = vec![(Code::Detour, gateway(), "10.10.0.0/16 through strongswan-2".to_owned())];
    assert_eq!(shown().await, vec![expected; 3]);

    world.tunnel(ONE, Verdict::Down);
    world.until("the route leaves", 5_000, |w| w.target("private-1") == "eni-2").await;
    world.pass(2 * world.policy.timing.reconcile_interval_ms).await;
    assert_eq!(shown().await, vec![vec![]; 3], "the gateway gets no more packets");
    let events = world.state().history.iter().filter(|it| matches!(it.event, Event::Detour { .. })).count();
    assert_eq!(events, 1);

    report(None, Some("no link"));
    world.pass(200).await;
    assert_eq!(shown().await, vec![vec![(Code::DetourUnready, gateway(), "no link".to_owned())]; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_detour_that_comes_and_goes_is_one_event_until_it_has_stayed_away() {
    let world = World::settled(reference(), WITNESS).await;
    let site = Destination::parse("10.10.0.0/16").unwrap();
    let detour = Detour { through: [(site, "strongswan-2".into())].into(), ..Detour::default() };

    let mut counts = Vec::new();
    for away_ms in [500, 500, 120_000, 500] {
        assert!(world.control(ONE).report_detour(detour.clone()));
        world.pass(500).await;
        assert!(world.control(ONE).report_detour(Detour::default()));
        world.pass(away_ms).await;

        let state = world.state();
        counts.push(state.history.iter().filter(|entry| matches!(entry.event, Event::Detour { .. })).count());
    }
    assert_eq!(counts, [1, 1, 1, 2]);
}
