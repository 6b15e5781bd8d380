//! Routes are set as soon as they are assigned, and restored when the kernel has lost them.

use crate::fake::{FakeKernel, kernel_route, ours};
use crate::site::{CORE, policy, route, state};
use arbiter_core::command::Mode;
use arbiter_core::policy::{DriftAction, Policy};
use arbiter_core::rules::proves;
use arbiter_core::state::ClusterState;
use arbiter_linux::{Fence, HostRoutes, reconcile};
use ipnet::Ipv4Net;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The tests wait for things that take at most a second.
const PATIENCE: Duration = Duration::from_secs(20);

async fn until(kernel: &FakeKernel, what: &str, table: &[String]) {
    let end = Instant::now() + PATIENCE;
    while kernel.table() != table {
        assert!(Instant::now() < end, "{what}: {:?}", kernel.table());
        sleep(Duration::from_millis(5)).await;
    }
}

struct Kept {
    kernel: Arc<FakeKernel>,
    host_routes: Arc<HostRoutes>,
    states: watch::Sender<Arc<ClusterState>>,
    _folder: tempfile::TempDir,
}

fn kept(first: ClusterState) -> Kept {
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    let host_routes = HostRoutes::new(CORE, Arc::clone(&kernel) as _, Fence::open(folder.path()).unwrap());
    let host_routes = Arc::new(host_routes);
    let (states, receiver) = watch::channel(Arc::new(first));
    tokio::spawn(reconcile(Arc::clone(&host_routes), receiver));
    Kept { kernel, host_routes, states, _folder: folder }
}

#[tokio::test]
async fn new_assignments_are_set_at_once_and_old_ones_never() {
    proves("kernel.committed-only");
    proves("kernel.never-older");
    let Kept { kernel, states, _folder, .. } = kept(state(1, 7));
    until(&kernel, "the first", &[ours(1).to_string()]).await;
    states.send_replace(Arc::new(state(2, 9)));
    until(&kernel, "the second", &[ours(2).to_string()]).await;
    kernel.done();
    states.send_replace(Arc::new(state(1, 8)));
    sleep(Duration::from_millis(1_500)).await;
    assert_eq!((kernel.table(), kernel.done()), (vec![ours(2).to_string()], vec![]));
}

#[tokio::test]
async fn missing_routes_are_restored_unless_drift_is_only_reported() {
    proves("kernel.put-back");
    let Kept { kernel, states, _folder, .. } = kept(state(1, 7));
    until(&kernel, "the first", &[ours(1).to_string()]).await;
    kernel.routes.lock().unwrap().clear();
    until(&kernel, "it is put back", &[ours(1).to_string()]).await;
    // A route that another program has changed is left to the leader.
    *kernel.routes.lock().unwrap() = vec![ours(2)];
    sleep(Duration::from_millis(1_500)).await;
    assert_eq!(kernel.table(), [ours(2).to_string()]);
    let mut reported = state(1, 7);
    let mut policy: Policy = (*reported.policy).clone();
    policy.routes[0].drift = DriftAction::Report;
    reported.policy = Arc::new(policy);
    states.send_replace(Arc::new(reported));
    kernel.routes.lock().unwrap().clear();
    sleep(Duration::from_millis(1_500)).await;
    assert!(kernel.table().is_empty());
}

/// The clock of this test stands still while anything works.
#[tokio::test(start_paused = true)]
async fn a_lost_route_is_restored_when_the_kernel_notifies() {
    proves("kernel.put-back");
    let Kept { kernel, states: _states, _folder, .. } = kept(state(1, 7));
    until(&kernel, "the first", &[ours(1).to_string()]).await;
    for _ in 0..5 {
        let lost = Instant::now();
        kernel.replace(vec![]);
        until(&kernel, "it is put back", &[ours(1).to_string()]).await;
        assert!(lost.elapsed() < Duration::from_millis(100), "not only at the next check");
        sleep(Duration::from_secs(1)).await;
    }
    // A program that removes it again and again does not fill the log.
    kernel.done();
    for _ in 0..100 {
        kernel.replace(vec![]);
        sleep(Duration::from_millis(20)).await;
    }
    assert!((1..=4).contains(&kernel.done().len()), "about once a second");
}

#[tokio::test(start_paused = true)]
async fn a_large_table_is_read_rarely_and_sooner_after_a_change() {
    proves("kernel.others-untouched");
    let Kept { kernel, host_routes, states: _states, _folder } = kept(state(1, 7));
    until(&kernel, "the first", &[ours(1).to_string()]).await;
    *kernel.slow.lock().unwrap() = Duration::from_millis(600);
    let shadow = async || host_routes.show(&policy()).await.routes[&route(1)].shadowed_by.clone();
    assert_eq!(shadow().await, None);
    let part = arbiter_linux::KernelRoute {
        destination: Ipv4Net::new_assert([172, 16, 3, 128].into(), 25),
        ..kernel_route(1, 0, 4)
    };
    kernel.routes.lock().unwrap().push(part.clone());
    sleep(Duration::from_secs(13)).await;
    assert_eq!(shadow().await, None, "a read every 60 s");
    kernel.replace(vec![ours(1), part.clone()]);
    sleep(Duration::from_millis(10)).await;
    assert_eq!(shadow().await, Some(part.to_string()), "the kernel has notified, and 12 s are over");
    kernel.routes.lock().unwrap().retain(arbiter_linux::KernelRoute::is_ours);
    sleep(Duration::from_secs(61)).await;
    assert_eq!(shadow().await, None);
    // The leader does not wait for a read that takes too long. The next answer has its result.
    *kernel.slow.lock().unwrap() = Duration::from_secs(8);
    kernel.routes.lock().unwrap().push(part.clone());
    sleep(Duration::from_secs(61)).await;
    let asked = Instant::now();
    assert_eq!(shadow().await, None);
    assert!(asked.elapsed() < Duration::from_secs(2));
    sleep(Duration::from_secs(8)).await;
    assert_eq!(shadow().await, Some(part.to_string()));
}

#[tokio::test]
async fn a_cluster_that_only_observes_sets_nothing() {
    proves("kernel.halts");
    let mut observing = state(1, 7);
    observing.overrides.mode = Mode::Observe;
    let Kept { kernel, states, _folder, .. } = kept(observing);
    sleep(Duration::from_millis(1_500)).await;
    assert!(kernel.done().is_empty());
    states.send_replace(Arc::new(state(1, 8)));
    until(&kernel, "it acts", &[ours(1).to_string()]).await;
}
