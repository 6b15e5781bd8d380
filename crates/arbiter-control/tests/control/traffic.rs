//! Gateways tell all nodes what their tunnels carry.

use crate::world::{ALL, ONE, TWO, WITNESS, World, reference};
use arbiter_core::connections::{LastSeen, Lost, Pair, Record, Sample};
use arbiter_core::health::Code;
use arbiter_core::report::Carries;
use arbiter_core::time::MonoMs;

#[tokio::test(start_paused = true)]
async fn dropped_connections_are_a_warning_and_move_no_route() {
    let world = World::settled(reference(), WITNESS).await;
    let warned = async || {
        let mut warned = Vec::new();
        for node in ALL {
            let alarms = world.snapshot(node).await.alarms.into_iter();
            warned.extend(alarms.filter(|it| it.code == Code::NothingReturns).map(|it| it.subject));
        }
        warned
    };
    for (node, path) in [(ONE, "tunnel-1"), (TWO, "tunnel-2")] {
        let carries = Carries { received: 300, sent: 90_000, ..Carries::default() };
        assert!(world.control(node).report_traffic([(path.into(), carries)].into()));
    }
    world.pass(10_000).await;

    let now = world.snapshot(ONE).await.report_of(ONE).unwrap().0.stamp;
    let record = Record {
        pair: Pair { client: [172, 16, 3, 10].into(), server: ([10, 10, 3, 10], 443).into() },
        attempted: Some(now),
        answered: Some(MonoMs(now.0 - 5_000)),
        lost: Some(Lost {
            first: MonoMs(now.0 - 3_000),
            previous: Some(MonoMs(now.0 - 2_000)),
            last: now,
            seen: LastSeen::SynEntering,
        }),
        was_forwarded: true,
    };
    assert!(world.control(ONE).report_connections(Sample {
        sees_all: true,
        records: vec![record],
        masquerades_to: None
    }));
    world.pass(30_000).await;
    assert_eq!(world.control(TWO).shared_pairs().await.unwrap(), [record.pair].into());
    assert_eq!(warned().await, ["tunnel-1"; 3]);
    assert_eq!(world.target("private-1"), "eni-1", "the probes are Up");
    let snapshot = world.snapshot(WITNESS).await;
    let sent = snapshot.state.policy.paths.iter().map(|path| snapshot.carries(path).map(|it| it.sent));
    assert_eq!(sent.collect::<Vec<_>>(), [Some(90_000); 2]);

    assert!(world.control(ONE).report_connections(Sample::default()));
    world.pass(1_000).await;
    assert!(warned().await.is_empty());
}
