//! Which changes are made to the kernel, and which never.

use crate::fake::{FakeKernel, kernel_route, ours};
use crate::site::{CORE, assignment, policy, route, state};
use arbiter_core::command::Mode;
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::rules::proves;
use arbiter_core::state::{ClusterState, Pause};
use arbiter_core::time::{LogMs, UnixMs};
use arbiter_linux::{Fence, HostRoutes, SetRouteError};
use ipnet::Ipv4Net;
use std::path::Path;
use std::sync::Arc;

fn host_routes(kernel: &Arc<FakeKernel>, folder: &Path) -> HostRoutes {
    HostRoutes::new(CORE, Arc::clone(kernel) as _, Fence::open(folder).unwrap())
}

#[tokio::test]
async fn the_new_route_is_added_before_the_old_one_is_removed() {
    proves("kernel.committed-only");
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    let host_routes = host_routes(&kernel, folder.path());
    let set = host_routes.carry_out(&state(1, 7), &route(1)).await.unwrap();
    assert_eq!((set.path.as_str(), set.entry, set.changed), ("tunnel-1", LogIndex(7), true));
    assert_eq!(kernel.done(), [format!("add {}", ours(1))]);
    assert!(!host_routes.carry_out(&state(1, 7), &route(1)).await.unwrap().changed, "it stands already");
    host_routes.carry_out(&state(2, 9), &route(1)).await.unwrap();
    assert_eq!(kernel.done(), [format!("add {}", ours(2)), format!("remove {}", ours(1))]);
    // Only assigned routes of this host are set.
    assert!(matches!(host_routes.carry_out(&state(2, 9), &route(2)).await, Err(SetRouteError::NotHere(_))));
    assert!(matches!(host_routes.carry_out(&state(2, 9), &route(3)).await, Err(SetRouteError::NotHere(_))));
    let other = HostRoutes::new(NodeId(1), Arc::clone(&kernel) as _, Fence::open(folder.path()).unwrap());
    assert!(matches!(other.carry_out(&state(2, 9), &route(1)).await, Err(SetRouteError::NotHere(_))));
    assert!(kernel.done().is_empty());
}

#[tokio::test]
async fn an_older_assignment_is_never_set_again_also_not_after_a_restart() {
    proves("kernel.never-older");
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    host_routes(&kernel, folder.path()).carry_out(&state(2, 9), &route(1)).await.unwrap();
    kernel.done();
    // A new process that begins with an old snapshot.
    let host_routes = host_routes(&kernel, folder.path());
    let refused = host_routes.carry_out(&state(1, 8), &route(1)).await.unwrap_err();
    assert_eq!(refused, SetRouteError::Fenced { asked: LogIndex(8), last: LogIndex(9) });
    assert_eq!((refused.code(), kernel.done()), ("Fenced", vec![]));
    // After a boot the kernel has no routes, and the last assignment is set again.
    kernel.routes.lock().unwrap().clear();
    assert!(host_routes.carry_out(&state(2, 9), &route(1)).await.unwrap().changed);
}

#[tokio::test]
async fn a_route_is_not_set_if_the_fence_can_not_be_written() {
    proves("kernel.never-older");
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    let gone = folder.path().join("gone");
    std::fs::create_dir(&gone).unwrap();
    let host_routes = host_routes(&kernel, &gone);
    std::fs::remove_dir(&gone).unwrap();
    let refused = host_routes.carry_out(&state(1, 7), &route(1)).await.unwrap_err();
    assert_eq!((refused.code(), kernel.done()), ("Fence", vec![]));
    assert!(refused.to_string().contains("kernel-routes.json can't be written"), "{refused}");
}

#[tokio::test]
async fn the_fence_is_written_before_the_kernel_is_changed() {
    proves("kernel.never-older");
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    *kernel.refuses.lock().unwrap() = Some("Network is unreachable".to_owned());
    let refused = host_routes(&kernel, folder.path()).carry_out(&state(2, 9), &route(1)).await.unwrap_err();
    assert_eq!(refused.code(), "Kernel");
    assert!(refused.to_string().contains("172.16.3.0/24 via 10.10.2.100"), "{refused}");
    *kernel.refuses.lock().unwrap() = None;
    let refused = host_routes(&kernel, folder.path()).carry_out(&state(1, 8), &route(1)).await.unwrap_err();
    assert_eq!(refused.code(), "Fenced", "nobody knows how far the kernel had come");
}

#[tokio::test(start_paused = true)]
async fn a_foreign_route_is_never_changed_and_is_reported() {
    proves("kernel.others-untouched");
    let folder = tempfile::tempdir().unwrap();
    let of_operator = kernel_route(1, 10, 4);
    let kernel = Arc::new(FakeKernel::with(vec![of_operator.clone()]));
    let host_routes = host_routes(&kernel, folder.path());
    let refused = host_routes.carry_out(&state(2, 9), &route(1)).await.unwrap_err();
    assert_eq!((refused.code(), kernel.done()), ("Conflict", vec![]));
    let text = refused.to_string();
    assert!(text.contains(&of_operator.to_string()) && text.contains("`metric`"), "{text}");
    let seen = host_routes.show(&policy()).await;
    assert_eq!(seen.routes[&route(1)].shadowed_by, Some(of_operator.to_string()));
    // A route with a higher metric is a fallback of the operator, and stays.
    let worst = kernel_route(1, 100, 4);
    *kernel.routes.lock().unwrap() = vec![worst.clone()];
    host_routes.carry_out(&state(2, 9), &route(1)).await.unwrap();
    host_routes.carry_out(&state(1, 10), &route(1)).await.unwrap();
    assert_eq!(kernel.table(), [worst.to_string(), ours(1).to_string()]);
    assert_eq!(host_routes.show(&policy()).await.routes[&route(1)].shadowed_by, None);
}

#[tokio::test(start_paused = true)]
async fn a_move_reads_all_routes_only_if_another_program_has_changed_ours() {
    proves("kernel.others-untouched");
    let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
    let host_routes = host_routes(&kernel, folder.path());
    let reads = || kernel.reads.load(std::sync::atomic::Ordering::Relaxed);
    for (entry, tunnel) in [(7, 1), (8, 2), (9, 1)] {
        assert!(host_routes.carry_out(&state(tunnel, entry), &route(1)).await.unwrap().changed);
        assert!(!host_routes.carry_out(&state(tunnel, entry), &route(1)).await.unwrap().changed);
        assert_eq!((kernel.table(), reads()), (vec![ours(tunnel).to_string()], 1));
    }
    let via = async || host_routes.show(&policy()).await.routes[&route(1)].via;
    assert_eq!((via().await, reads()), (ours(1).via, 1));
    // While an interface is down, the kernel refuses the route every second.
    *kernel.refuses.lock().unwrap() = Some("Network is unreachable".to_owned());
    for _ in 0..3 {
        assert_eq!(host_routes.carry_out(&state(2, 10), &route(1)).await.unwrap_err().code(), "Kernel");
    }
    *kernel.refuses.lock().unwrap() = None;
    assert_eq!((kernel.table(), reads()), (vec![ours(1).to_string()], 1));
    // The kernel has lost our route.
    kernel.replace(vec![]);
    host_routes.carry_out(&state(1, 10), &route(1)).await.unwrap();
    assert_eq!((kernel.table(), reads()), (vec![ours(1).to_string()], 1));
    // Somebody has changed our route.
    kernel.replace(vec![ours(2)]);
    assert_eq!((via().await, reads()), (ours(2).via, 2));
    host_routes.carry_out(&state(1, 11), &route(1)).await.unwrap();
    assert_eq!((kernel.table(), reads()), (vec![ours(1).to_string()], 2));
    // A second route of ours that was made by hand.
    kernel.replace(vec![ours(2), ours(1)]);
    tokio::time::sleep(std::time::Duration::from_secs(600)).await;
    assert_eq!((via().await, reads()), (ours(2).via, 3));
    host_routes.carry_out(&state(1, 11), &route(1)).await.unwrap();
    assert_eq!(kernel.table(), [ours(1).to_string()]);
    // A route of another program in place of ours.
    kernel.replace(vec![kernel_route(1, 10, 4)]);
    assert_eq!(host_routes.carry_out(&state(2, 12), &route(1)).await.unwrap_err().code(), "Conflict");
    assert_eq!(kernel.table(), [kernel_route(1, 10, 4).to_string()]);
}

#[tokio::test]
async fn old_routes_are_removed_and_those_to_other_networks_stay() {
    proves("kernel.others-untouched");
    let folder = tempfile::tempdir().unwrap();
    let elsewhere = arbiter_linux::KernelRoute {
        destination: Ipv4Net::new_assert([172, 16, 9, 0].into(), 24),
        ..ours(1)
    };
    let old_metric = kernel_route(1, 7, arbiter_linux::PROTOCOL);
    let kernel = Arc::new(FakeKernel::with(vec![ours(1), old_metric, elsewhere.clone()]));
    host_routes(&kernel, folder.path()).carry_out(&state(2, 9), &route(1)).await.unwrap();
    assert_eq!(kernel.table(), [elsewhere.to_string(), ours(2).to_string()]);
}

#[tokio::test]
async fn while_paused_or_observing_only_the_last_assignment_is_restored() {
    proves("kernel.halts");
    let observes = |state: &mut ClusterState| state.overrides.mode = Mode::Observe;
    let is_paused = |state: &mut ClusterState| {
        let (reason, by) = ("maintenance".to_owned(), "anna".to_owned());
        let pause = Pause { reason, by, wall_ms: UnixMs(0), since: LogMs(0), until: None };
        state.overrides.pause = Some(pause);
    };
    let halts: [&dyn Fn(&mut ClusterState); 2] = [&observes, &is_paused];
    for halt in halts {
        let (kernel, folder) = (Arc::new(FakeKernel::default()), tempfile::tempdir().unwrap());
        let host_routes = host_routes(&kernel, folder.path());
        let mut halted = state(1, 7);
        halt(&mut halted);
        let refused = host_routes.carry_out(&halted, &route(1)).await.unwrap_err();
        assert_eq!((refused.code(), kernel.done()), ("Halted", vec![]));
        host_routes.carry_out(&state(1, 7), &route(1)).await.unwrap();
        kernel.routes.lock().unwrap().clear();
        host_routes.carry_out(&halted, &route(1)).await.unwrap();
        assert_eq!(kernel.table(), [ours(1).to_string()]);
        halted.assignments.insert(route(1), assignment(2, 8));
        assert_eq!(host_routes.carry_out(&halted, &route(1)).await.unwrap_err().code(), "Halted");
    }
}
