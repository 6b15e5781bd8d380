//! A client floods the leader with requests, with and without a viewer's certificate, while a tunnel fails and a node returns.

use crate::cluster::{Cluster, ONE, PATIENCE, Plan, TWO, WITNESS};
use arbiter_core::bad_days::bad_day;
use arbiter_core::ids::NodeId;
use arbiter_lab::flood::{Flood, Open};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_tls::{Credentials, Dialer, Meant};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::Endpoint;

/// Long enough that a busy test machine, which can stop any process for a second, does not cause an election. A heartbeat that
/// waits behind the flood would wait longer than this.
const ELECTION_TIMEOUT: [&str; 2] = ["6s", "8s"];

/// The client's connections, with a viewer's certificate.
fn open(credentials: Credentials) -> Arc<Open> {
    Arc::new(move |address, window| {
        let credentials = credentials.clone();
        Box::pin(async move {
            let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(io::Error::other)?;
            let meant = Meant { cluster: "test".to_owned(), node: Some(NodeId(WITNESS.number())) };
            let endpoint = endpoint.initial_stream_window_size(window);
            let line = Dialer::new(endpoint, Duration::from_secs(5), Some(&credentials), meant);
            line.connect().await.map_err(io::Error::other)
        })
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flood_of_requests_delays_no_failover_no_heartbeat_and_no_returning_node() {
    bad_day("flood");
    let plan =
        Plan { tls: true, election_timeout: ELECTION_TIMEOUT, dispatch_window: None, ..Plan::default() };
    let mut cluster = Cluster::start(&plan).await;
    let before = cluster.until_well().await;
    let quiet = failover(&mut cluster).await;
    let leader = cluster.addresses.nodes[WITNESS.index()];
    let vera = cluster.pki.as_ref().unwrap().person("arbiter://test/viewer/vera");
    let flood = Flood::begin(leader, open(vera)).unwrap();
    let under_way = async |_: &mut Cluster| flood.is_under_way().then_some(());
    cluster.until("the flood under way, and refused", under_way).await;

    let flooded = failover(&mut cluster).await;
    // Operators can still work.
    let pause = Operation::Pause(v1::PauseCluster { reason: "a flood".to_owned(), for_ms: None });
    cluster.accepted(WITNESS, pause).await;
    cluster.accepted(TWO, Operation::Resume(v1::ResumeCluster {})).await;
    // A node opens all its connections again.
    cluster.kill(TWO).await;
    cluster.start_node(TWO);
    let after = cluster.until_well().await;
    assert_eq!((after.leader, after.term, after.epoch), (before.leader, before.term, before.epoch));
    eprintln!("a failover took {quiet:?}, flooded {flooded:?}: {:?}", flood.seen());
    drop(flood);
    for words in ["a client sends too many requests: some are refused", "a connection is refused"] {
        assert!(cluster.log(WITNESS).contains(words), "{words}");
    }
    cluster.check_safety().await;
}

/// Cuts a tunnel until its route has moved, and returns how long that took. Then repairs it.
async fn failover(cluster: &mut Cluster) -> Duration {
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    let began = Instant::now();
    let moved = cluster.mutations().len();
    let deadline = began + PATIENCE;
    while cluster.mutations().len() == moved {
        assert!(Instant::now() < deadline, "the route does not move");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let took = began.elapsed();
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.tunnels[ONE.index()].set_silent(false).await.unwrap();
    cluster.until_well().await;
    took
}
