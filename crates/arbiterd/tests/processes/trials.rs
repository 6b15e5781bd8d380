//! Planned moves onto a gateway that forwards nothing, and the permission to go, with real nodes and the real client.

use crate::accounts::{edit, start_with};
use crate::backup::{arbiterctl, says};
use crate::cluster::{Cluster, ONE, Plan, Target, WITNESS, has_alarm, probe, route_of};
use arbiter_core::flow::Flow;
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::world::{Destination, ON_PREMISES, Target as RouteTarget};
use arbiter_proto::v1::{self, TrialResult};
use arbiterctl::exit::Exit;
use std::time::Duration;

/// A cluster whose first route has a probe of its own, and the host that this asks.
pub async fn probed(host: [u8; 4]) -> (Cluster, Target) {
    let site = format!("{}.{}.{}.0/24", host[0], host[1], host[2]);
    let (mut cluster, host) = (Cluster::prepare(&Plan::default()).await, Target::start_at(host).unwrap());
    edit(&cluster, |world| {
        let routes = world.tables.values_mut().flat_map(|table| &mut table.routes);
        routes
            .filter(|it| it.target != RouteTarget::Local)
            .for_each(|it| it.destination = Destination::parse(&site).unwrap());
    });
    let whole_way = probe("whole-way", "route = \"private-1\"\nobservers = [\"witness\"]", host.addr());
    // A trial that has failed is not repeated within a test.
    let patient = |text: String| text.replace("failback_max = \"2s\"", "failback_max = \"10m\"");
    start_with(&mut cluster, |text| patient(text).replace(ON_PREMISES, &site) + &whole_way);

    cluster.until_well().await;
    until_flow(&mut cluster, Flow::Flows).await;
    (cluster, host)
}

async fn until_flow(cluster: &mut Cluster, flow: Flow) -> v1::StatusReply {
    cluster.until_status(ONE, flow.name(), |it| route_of(it, "private-1").packets().flow() == flow).await
}

/// The host answers again only after the second call from now on, as if the route's next gateway dropped its packets.
async fn drops_after_the_next_move(cluster: &Cluster, host: &Target) {
    let before = cluster.mutations().len();
    let until_calls = async |count| {
        while cluster.mutations().len() < before + count {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    until_calls(1).await;
    host.set_silent(true).await.unwrap();
    until_calls(2).await;
    host.set_silent(false).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_command_fails_if_its_move_is_rolled_back_and_says_when_it_is_verified() {
    let (mut cluster, host) = probed([127, 0, 10, 1]).await;
    // The test gets this much more time to silence the host.
    cluster
        .ec2
        .faults()
        .set(Fault::on("ReplaceRoute", Effect::Latency { before_ms: 0, after_ms: 300 }))
        .unwrap();

    for (line, undoing) in [
        ("drain strongswan-1 --reason patch --wait --yes", Some("undrain strongswan-1 --yes")),
        ("switchover private-1 tunnel-2 --wait --yes", None),
        ("may-go strongswan-1 --wait --yes", None),
    ] {
        let command = says(&cluster, line, Exit::Failed, "was rolled back");
        let fault = tokio::time::timeout(Duration::from_secs(90), drops_after_the_next_move(&cluster, &host));
        tokio::join!(command, fault).1.unwrap();
        if let Some(undoing) = undoing {
            says(&cluster, undoing, Exit::Ok, "committed").await;
        }

        cluster.until_on(ONE, "private-1", "tunnel-1").await;
        let status = until_flow(&mut cluster, Flow::Flows).await;
        let trial = route_of(&status, "private-1").trial.clone().unwrap();
        assert_eq!(trial.result(), TrialResult::RolledBack, "{line}");
        assert!(has_alarm(&status, "path-avoided", "tunnel-2") && !status.missing.is_empty(), "{line}");
    }

    says(&cluster, "undrain strongswan-2 --yes", Exit::Ok, "").await;
    let status = until_flow(&mut cluster, Flow::Flows).await;
    assert!(!has_alarm(&status, "path-avoided", "tunnel-2"), "a command ends the hold-down");
    assert!(
        status.missing.iter().any(|flaw| flaw.contains("has stopped on tunnel-2")),
        "but it proves nothing"
    );

    says(
        &cluster,
        "pin private-1 tunnel-2 --wait --yes",
        Exit::Ok,
        "verified, because traffic flows after the move: private-1",
    )
    .await;
    says(&cluster, "pin private-2 tunnel-1 --wait --yes", Exit::Ok, "unverified").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_is_rolled_back_although_its_client_is_killed() {
    let (mut cluster, host) = probed([127, 0, 12, 1]).await;
    let latency = Effect::Latency { before_ms: 0, after_ms: 300 };
    cluster.ec2.faults().set(Fault::on("ReplaceRoute", latency)).unwrap();

    let before = cluster.mutations().len();
    let moves = async {
        while cluster.mutations().len() == before {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        (_, said) = arbiterctl(&cluster, &["may-go", "strongswan-1", "--wait", "--yes"]) => panic!("it has ended: {said}"),
        () = moves => host.set_silent(true).await.unwrap(),
    }

    let result = |it: &v1::StatusReply| route_of(it, "private-1").trial.as_ref().map(v1::RouteTrial::result);
    cluster.until_status(ONE, "a rollback", |it| result(it) == Some(TrialResult::RolledBack)).await;
    cluster.until_on(ONE, "private-1", "tunnel-1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_probed_host_costs_one_trial_and_keeps_no_gateway_from_going() {
    let (mut cluster, host) = probed([127, 0, 11, 1]).await;
    host.set_silent(true).await.unwrap();
    cluster.until_status(ONE, "a rescue in vain", |it| route_of(it, "private-1").stopped_anyway).await;
    let status = cluster.until_status(ONE, "the way back", |it| it.unsettled.is_empty()).await;
    assert_eq!(
        (cluster.mutations().len(), route_of(&status, "private-1").committed.as_str()),
        (2, "tunnel-1")
    );
    assert!(status.missing.iter().any(|it| it.contains("private-1 is stopped")), "{:?}", status.missing);

    says(&cluster, "may-go strongswan-1 --wait --yes", Exit::Ok, "unverified").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_job_at_a_time_works_on_the_cluster() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    says(&cluster, "may-go witness --owner first --wait --yes", Exit::Ok, "may go now").await;
    for (line, exit, words) in [
        ("may-go witness --owner second --yes", Exit::Failed, "for first"),
        ("may-go witness --owner second --done --yes", Exit::Failed, "--done --force"),
        ("drain strongswan-1 --reason patch --wait --yes", Exit::Unknown, "witness has the permission"),
        ("may-go witness --owner first --done --yes", Exit::Ok, "committed"),
        ("may-go witness --owner second --yes", Exit::Failed, "strongswan-1 is drained"),
    ] {
        says(&cluster, line, exit, words).await;
    }

    cluster.kill(WITNESS).await;
    says(&cluster, "may-go witness --wait --yes", Exit::Ok, "may go now").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_site_that_is_down_on_all_paths_keeps_no_gateway_from_going() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    for tunnel in &cluster.tunnels {
        tunnel.set_silent(true).await.unwrap();
    }
    cluster.until_status(ONE, "an outage", |it| it.routes.iter().all(|route| route.stopped_anyway)).await;
    says(&cluster, "may-go strongswan-1 --wait --yes", Exit::Ok, "may go now").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_outside_the_policy_is_named_before_its_gateway_goes() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let table = route_of(&cluster.until_status(ONE, "a status", |_| true).await, "private-1").table.clone();
    edit(&cluster, |world| {
        let routes = &mut world.tables.get_mut(&table).unwrap().routes;
        let mut other = routes.iter().find(|it| it.target != RouteTarget::Local).unwrap().clone();
        other.destination = Destination::parse("192.0.2.0/24").unwrap();
        routes.push(other);
    });

    let named = format!("192.0.2.0/24 in {table}");
    for line in [
        "doctor -o json",
        "drain strongswan-1 --reason patch --yes",
        "drain strongswan-1 --reason patch --yes -o json",
        "may-go strongswan-1 --wait --yes",
    ] {
        // A node uses its last preflight check for some seconds. And a busy machine may miss the time for the look-up.
        let asked = async {
            while !says(&cluster, line, Exit::Ok, "").await.contains(&named) {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), asked).await.expect(line);
    }
    let (_, of_other) =
        arbiterctl(&cluster, &["drain", "strongswan-2", "--reason", "patch", "--dry-run"]).await;
    assert!(of_other.contains("DRY RUN") && !of_other.contains(&named), "{of_other}");
}
