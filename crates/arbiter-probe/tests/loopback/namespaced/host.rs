//! Tests that need their own network or their own `/run`: unprivileged ICMP sockets, a small MTU, a host that does not forward
//! packets, and strongSwan's sockets.

use super::permission::without_raw_sockets;
use crate::charon::{Behaviour, Charon};
use crate::support::{echo, ipsec, prober, status, until, until_state};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::policy::{Probe, ProbeKind};
use arbiter_core::rules::proves;
use arbiter_isolation::{execute, in_namespaces};
use arbiter_probe::forwarding_preflight;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

#[test]
fn unprivileged_sockets_do_and_probes_to_one_host_do_not_collide() {
    in_namespaces(|| {
        std::fs::write("/proc/sys/net/ipv4/ping_group_range", "0 0").unwrap();
        without_raw_sockets(async || {
            let prober = prober();
            let names: Vec<_> = (0..10).map(|number| format!("probe-{number}")).collect();
            let mut probes: Vec<_> = names.iter().map(|name| echo(name, "127.0.0.1")).collect();
            probes.push(echo("v6", "::1"));
            prober.set_probes(probes);
            until(&prober, "300 sent", || prober.counters().sent > 300).await;
            until_state(&prober, "v6", Verdict::Up).await;
            for name in &names {
                let status = status(&prober, name);
                assert_eq!(status.state, Verdict::Up);
                assert!(status.loss_permille < 200, "{name} {status:?}");
            }
        });
    });
}

#[test]
fn dont_fragment_shows_an_mtu_that_is_too_small() {
    proves("probe.size-and-df");
    in_namespaces(|| {
        execute("ip", &["link", "set", "lo", "mtu", "1400"]);
        let sized = |name, size_bytes, dont_fragment| Probe {
            kind: ProbeKind::Icmp { size_bytes, dont_fragment },
            ..echo(name, "127.0.0.1")
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let prober = prober();
            prober.set_probes(vec![
                sized("fits", 1_372, true),
                sized("in-pieces", 1_373, false),
                sized("too-big", 1_373, true),
            ]);
            until_state(&prober, "fits", Verdict::Up).await;
            until_state(&prober, "in-pieces", Verdict::Up).await;
            until_state(&prober, "too-big", Verdict::Down).await;
            assert!(status(&prober, "too-big").last_error.is_some_and(|error| error.contains("too long")));
            execute("ip", &["link", "set", "lo", "mtu", "1500"]);
            until_state(&prober, "too-big", Verdict::Up).await;
        });
    });
}

#[test]
fn forwarding_that_is_off_is_found_for_the_host_and_for_the_interface_of_the_default_route() {
    in_namespaces(|| {
        execute("ip", &["route", "add", "default", "dev", "lo"]);
        let set = |name: &str, value: &str| {
            std::fs::write(format!("/proc/sys/net/ipv4/{name}"), value).unwrap();
        };
        let found = || forwarding_preflight(IpAddr::V4(Ipv4Addr::UNSPECIFIED)).unwrap_or_default();
        set("ip_forward", "0");
        assert!(found().contains("net.ipv4.ip_forward is 0"), "{}", found());
        set("ip_forward", "1");
        assert_eq!(found(), "");
        set("conf/lo/forwarding", "0");
        assert!(found().contains("net.ipv4.conf.lo.forwarding is 0"), "{}", found());
    });
}

/// The default path of the socket stands for the usual paths of all distributions.
#[test]
fn strongswans_socket_is_found_at_both_usual_paths() {
    in_namespaces(|| {
        execute("mount", &["-t", "tmpfs", "tmpfs", "/run"]);
        std::fs::create_dir("/run/strongswan").unwrap();
        let [debian, fedora] = ["/run/charon.vici", "/run/strongswan/charon.vici"];
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let prober = prober();
            prober.set_probes(vec![ipsec("tunnel", Path::new(debian))]);
            until(&prober, "an error with both paths", || {
                let error = status(&prober, "tunnel").last_error.unwrap_or_default();
                error.contains(&format!("no vici socket at {debian} or {fedora}. "))
            })
            .await;
            let has = Behaviour::Has(vec![("tunnel", "192.0.2.1", "INSTALLED")]);
            let _second = Charon::start_at(fedora.into(), has);
            until_state(&prober, "tunnel", Verdict::Up).await;
            let first = Charon::start_at(debian.into(), Behaviour::Has(Vec::new()));
            until_state(&prober, "tunnel", Verdict::Down).await;
            drop(first);
            until_state(&prober, "tunnel", Verdict::Up).await;
        });
    });
}
