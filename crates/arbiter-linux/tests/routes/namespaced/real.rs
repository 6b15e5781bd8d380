//! The real kernel, in its own network namespace.

use super::host::{cables, ip, run};
use crate::fake::{kernel_route, ours};
use crate::site::{CORE, policy, route, state};
use arbiter_core::rules::proves;
use arbiter_isolation::in_namespaces;
use arbiter_linux::{Fence, HostRoutes, Kernel, Netlink, PROTOCOL, Shadows, withdraw};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The kernel's routes to the first private subnet, in their order.
fn routes() -> Vec<String> {
    let shown = ip("-4 route show 172.16.3.0/24");
    shown.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn routes_are_set_moved_and_withdrawn_and_others_stay() {
    proves("kernel.others-untouched");
    proves("kernel.withdraw");
    in_namespaces(|| {
        cables();
        run(async {
            let folder = tempfile::tempdir().unwrap();
            let host_routes = HostRoutes::new(CORE, Arc::new(Netlink), Fence::open(folder.path()).unwrap());
            ip("route add 172.16.3.0/24 via 10.10.1.7 proto static metric 100");
            let by_hand = "172.16.3.0/24 via 10.10.1.7 dev lan1 proto static metric 100";
            let of_ours =
                |n: u8| format!("172.16.3.0/24 via 10.10.{n}.100 dev lan{n} proto {PROTOCOL} metric 10");
            for (entry, n) in [(7, 1), (9, 2), (11, 1)] {
                assert!(host_routes.carry_out(&state(n, entry), &route(1)).await.unwrap().changed);
                assert_eq!(routes(), [of_ours(n), by_hand.to_owned()], "entry {entry}");
                assert!(!host_routes.carry_out(&state(n, entry), &route(1)).await.unwrap().changed);
            }
            let shown = host_routes.show(&policy()).await;
            let found = &shown.routes[&route(1)];
            assert_eq!((found.via, found.dev.as_deref()), (Some([10, 10, 1, 100].into()), Some("lan1")));
            assert_eq!((found.shadowed_by.as_ref(), shown.problems.len()), (None, 0));
            assert_eq!(shown.routes[&route(2)].via, None);
            // A route in another table, as another configuration would have it.
            let elsewhere = arbiter_linux::KernelRoute { table: 1_234, ..ours(2) };
            Netlink.append(&elsewhere).await.unwrap();
            assert_eq!(withdraw(&Netlink).await.unwrap().len(), 2);
            assert_eq!(routes(), [by_hand.to_owned()]);
            assert!(withdraw(&Netlink).await.unwrap().is_empty());
        });
    });
}

#[test]
fn the_requests_to_the_kernel_can_not_change_a_foreign_route() {
    proves("kernel.others-untouched");
    in_namespaces(|| {
        cables();
        run(async {
            ip("route add 172.16.3.0/24 via 10.10.1.100 proto static metric 10");
            let there = routes();
            // Even without the check for conflicts: routes are added behind others, and removed by protocol.
            Netlink.append(&ours(2)).await.unwrap();
            assert_eq!(routes()[0], there[0], "it is added behind");
            Netlink.remove(&ours(2)).await.unwrap();
            assert_eq!(routes(), there);
            Netlink.remove(&ours(1)).await.unwrap();
            assert_eq!(routes(), there, "the same next hop, another's protocol");
            let folder = tempfile::tempdir().unwrap();
            let host_routes = HostRoutes::new(CORE, Arc::new(Netlink), Fence::open(folder.path()).unwrap());
            let refused = host_routes.carry_out(&state(2, 9), &route(1)).await.unwrap_err();
            assert_eq!(refused.code(), "Conflict", "{refused}");
            assert_eq!(routes(), there);
        });
    });
}

#[test]
fn the_error_contains_the_reason_from_the_kernel() {
    proves("kernel.committed-only");
    in_namespaces(|| {
        run(async {
            // There is no interface, so the next hop is unreachable.
            let refused = Netlink.append(&kernel_route(1, 10, PROTOCOL)).await.unwrap_err().to_string();
            let expected =
                "adding 172.16.3.0/24 via 10.10.1.100 proto 90 metric 10 table 254: Network is unreachable";
            assert!(refused.starts_with(expected), "{refused}");
            let named = arbiter_linux::KernelRoute { dev: Some("lan9".to_owned()), ..ours(1) };
            let refused = Netlink.append(&named).await.unwrap_err().to_string();
            assert!(refused.contains("there is no interface `lan9`"), "{refused}");
            assert_eq!(Netlink.ours().await.unwrap(), []);
            let elsewhere = arbiter_linux::KernelRoute { table: 4_711, ..ours(1) };
            let found = Netlink.others(Shadows::new([elsewhere.clone()])).await.unwrap();
            assert_eq!(found, Shadows::new([elsewhere]), "a table that nobody has written to");
        });
    });
}

#[test]
fn a_question_for_a_route_is_answered_and_changes_nothing() {
    proves("kernel.put-back");
    in_namespaces(|| {
        cables();
        run(async {
            let has = async |route| Netlink.has(&route).await.unwrap();
            assert!(!has(ours(1)).await && !has(ours(1).key()).await);
            assert_eq!(routes(), [""; 0]);
            Netlink.append(&ours(1)).await.unwrap();
            let there = routes();
            assert!(has(ours(1)).await && has(ours(1).key()).await);
            let read = Netlink.ours().await.unwrap();
            assert!(has(read[0].clone()).await, "also with the interface that the kernel has chosen");
            assert!(!has(ours(2)).await, "another next hop");
            assert!(!has(kernel_route(1, 10, 4)).await, "another program's");
            assert!(!has(kernel_route(1, 11, PROTOCOL).key()).await, "another metric");
            assert!(!has(arbiter_linux::KernelRoute { table: 7, ..ours(1) }.key()).await, "another table");
            assert_eq!(routes(), there);
        });
    });
}

#[test]
fn only_changes_near_our_routes_are_noticed() {
    proves("kernel.put-back");
    in_namespaces(|| {
        cables();
        run(async {
            Netlink.append(&ours(1)).await.unwrap();
            let near = Shadows::new([ours(1)]);
            let mut changes = Netlink.changes().unwrap();
            ip("route add 172.16.4.0/24 via 10.10.1.7");
            assert!(timeout(Duration::from_millis(300), changes.next(&near)).await.is_err(), "elsewhere");
            let mut noticed = async |line| {
                ip(line);
                timeout(Duration::from_secs(20), changes.next(&near)).await.unwrap().unwrap()
            };
            assert!(!noticed("route del 172.16.3.0/24").await, "one of ours");
            assert!(noticed("route add 172.16.3.128/25 via 10.10.1.7").await, "another program's");
            // More changes than the buffer can hold: the kernel drops some, so ours could be among them.
            for n in 0..=255 {
                ip(&format!("route add 20.0.{n}.0/24 via 10.10.1.7"));
            }
            assert!(!timeout(Duration::from_secs(20), changes.next(&near)).await.unwrap().unwrap());
        });
    });
}
