//! BFD with the routers that Debian has: FRR and BIRD. Each runs in a network namespace of its own, at the other end of a line.
//!
//! `scripts/lab packages --routers` installs them.

use crate::support::{PATIENCE, echo, probe, prober, status, until, until_state, within};
use arbiter_bfd::withdrawal::LASTS_MS;
use arbiter_bfd::{Client, PORT, Packet, State, preflight, speak};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::PathId;
use arbiter_core::policy::{Probe, ProbeKind, Subject};
use arbiter_core::time::MonoMs;
use arbiter_isolation::{execute, in_namespaces, require_programs, require_root};
use arbiter_probe::{BoottimeClock, SocketProber};
use socket2::{Domain, SockAddr, SockRef, Socket, Type};
use std::net::{IpAddr, UdpSocket};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

const GATEWAY: &str = "169.254.100.2";
const ROUTER: &str = "169.254.100.1";

/// The configuration of the router's program.
const CONFIG: &str = "/run/router.conf";

/// The programs of the router. They end with this value.
struct Router(Vec<Child>);

impl Drop for Router {
    fn drop(&mut self) {
        for program in &mut self.0 {
            program.kill().ok();
            program.wait().ok();
        }
    }
}

impl Router {
    /// A line to a router, which runs these programs with this configuration.
    fn start(config: &str, programs: &[&[&str]]) -> Self {
        execute("mount", &["-t", "tmpfs", "tmpfs", "/run"]);
        std::fs::write(CONFIG, config).unwrap();
        execute("ip", &["netns", "add", "router"]);
        execute("ip", &["link", "add", "line", "type", "veth", "peer", "name", "line", "netns", "router"]);
        execute("ip", &["address", "add", &format!("{GATEWAY}/30"), "dev", "line"]);
        execute("ip", &["link", "set", "line", "up"]);
        Self::run(&["ip", "address", "add", &format!("{ROUTER}/30"), "dev", "line"]);
        for link in ["lo", "line"] {
            Self::run(&["ip", "link", "set", link, "up"]);
        }
        let start = |words: &&[&str]| {
            let mut command = Command::new("ip");
            command.args(["netns", "exec", "router"]).args(*words).stdin(Stdio::null()).spawn().unwrap()
        };
        Self(programs.iter().map(start).collect())
    }

    /// Runs a command on the router, and returns what it prints.
    fn run(words: &[&str]) -> String {
        execute("ip", &[&["netns", "exec", "router"], words].concat())
    }

    /// From now on the router neither sends nor receives anything over the line.
    fn cut() {
        Self::run(&["nft", "add table inet cut"]);
        for hook in ["input", "output"] {
            let chain =
                format!("add chain inet cut {hook} {{ type filter hook {hook} priority 0; policy drop; }}");
            Self::run(&["nft", &chain]);
        }
    }

    fn repair() {
        Self::run(&["nft", "delete table inet cut"]);
    }
}

/// The process that has the sessions, as a thread. It ends with this value.
struct Speaker(Option<(oneshot::Sender<()>, std::thread::JoinHandle<()>)>);

impl Speaker {
    /// It remembers its sessions in `/run`, if the test has one of its own.
    fn start() -> Self {
        let folder = Path::new(CONFIG).exists().then(|| "/run".into());
        let (stop, stopped) = oneshot::channel::<()>();
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let stopped = async { drop(stopped.await) };
            runtime.block_on(speak(Arc::new(BoottimeClock), folder, stopped)).unwrap();
        });
        Self(Some((stop, thread)))
    }
}

impl Drop for Speaker {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            thread.join().ok();
        }
    }
}

/// A session that ends after two seconds of silence, so that a busy machine does not end it.
fn session() -> Probe {
    Probe { interval_ms: 200, fall: 10, ..probe("bfd", ROUTER.parse().unwrap(), ProbeKind::Bfd) }
}

/// Waits until the router is in this state.
async fn router(what: &str, holds: impl FnMut() -> bool) {
    assert!(within(PATIENCE, holds).await, "never saw: the router: {what}");
}

async fn down(prober: &SocketProber) {
    until_state(prober, "bfd", Verdict::Down).await;
}

async fn up(prober: &SocketProber) {
    until_state(prober, "bfd", Verdict::Up).await;
}

#[test]
fn as_root_a_session_with_frr_outlives_twenty_restarts_and_ends_with_the_line() {
    // FRR changes to its own user, which a user namespace does not have.
    require_root();
    require_programs(&["/usr/lib/frr/bfdd", "/usr/bin/vtysh", "/usr/sbin/nft"]);
    in_namespaces(|| {
        let times = "detect-multiplier 10\n receive-interval 200\n transmit-interval 200";
        let config = format!("bfd\n peer {GATEWAY} local-address {ROUTER}\n {times}\n");
        // FRR gives up its rights, and needs a directory of its own.
        let frr = "install -d -o frr -g frr /run/frr; exec /usr/lib/frr/bfdd -f \"$0\"";
        let _router = Router::start(&config, &[&["sh", "-c", frr, CONFIG]]);
        let says = |command: &str| {
            let output = Command::new("vtysh").args(["-d", "bfdd", "-c", command]).output().unwrap();
            String::from_utf8_lossy(&output.stdout).into_owned()
        };
        let is = |state: &str| says("show bfd peers json").contains(&format!(r#""status":"{state}""#));
        let ended = || {
            let counters = says("show bfd peers counters json");
            let (_, rest) = counters.split_once(r#""session-down":"#).expect("the number of ended sessions");
            rest.chars().take_while(char::is_ascii_digit).collect::<String>()
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let node = prober();
            node.set_probes(vec![session()]);
            until(&node, "what is missing", || {
                status(&node, "bfd")
                    .last_error
                    .is_some_and(|why| why.contains("no BFD speaker runs on this host"))
            })
            .await;
            assert!(preflight().is_some());
            let speaker = Speaker::start();
            up(&node).await;
            assert_eq!(preflight(), None);
            router("up", || is("up")).await;
            drop(node);
            let before = ended();
            for _ in 0..20 {
                let node = prober();
                node.set_probes(vec![session()]);
                up(&node).await;
            }
            assert_eq!(ended(), before, "{}", says("show bfd peers counters json"));
            let node = prober();
            node.set_probes(vec![session()]);
            up(&node).await;
            Router::cut();
            down(&node).await;
            router("down", || is("down")).await;
            Router::repair();
            up(&node).await;
            drop(speaker);
            router("the gateway has said that it stops", || {
                says("show bfd peers json").contains(r#""remote-diagnostic":"path down""#)
            })
            .await;
        });
    });
}

/// BIRD, with one route that depends on the session.
fn slow_bird() -> Router {
    let config = format!(
        "router id 192.0.2.1;\nprotocol device {{}}\nprotocol kernel {{ ipv4 {{ export all; }}; }}\n\
         protocol bfd {{ interface \"line\" {{ interval 300 ms; multiplier 7; }}; }}\n\
         protocol static {{ ipv4; route 172.16.0.0/16 via {GATEWAY} bfd; }}\n"
    );
    Router::start(&config, &[&["bird", "-f", "-s", "/run/bird", "-c", CONFIG]])
}

#[test]
fn bird_waits_for_more_packets_while_a_node_asks_for_that() {
    require_programs(&["/usr/sbin/bird", "/usr/sbin/birdc"]);
    in_namespaces(|| {
        let _router = slow_bird();
        let waits = |seconds: &str| {
            Router::run(&["birdc", "-s", "/run/bird", "show bfd sessions"]).trim_end().ends_with(seconds)
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let _speaker = Speaker::start();
            let (node, path) = (Client::default(), PathId::from("tunnel-1"));
            node.set_probes(vec![Probe { subject: Subject::Path(path.clone()), ..session() }], MonoMs(0));

            let steps = async {
                router("a session", || node.states()[0].1.state == Verdict::Up).await;
                router("ten packets", || waits("3.000")).await;
                node.set_least_multipliers([(path, 20)].into());
                router("twenty packets", || waits("6.000")).await;
                router("the gateway waits as long", || node.states()[0].1.window_ms == 6_000).await;
            };
            tokio::select! {
                () = steps => {}
                () = node.follow(&BoottimeClock, &|_, _, _| ()) => panic!("the node has stopped listening"),
            }
            router("ten packets, because the node is gone", || waits("3.000")).await;
        });
    });
}

#[test]
fn bird_drops_its_route_when_the_session_ends() {
    require_programs(&["/usr/sbin/bird", "/usr/sbin/nft"]);
    in_namespaces(|| {
        let _router = slow_bird();
        let has_route = || Router::run(&["ip", "route"]).contains("172.16.0.0/16");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let speaker = Speaker::start();
            let node = prober();
            node.set_probes(vec![session()]);
            up(&node).await;
            router("a route", has_route).await;
            until(&node, "the router's slower times", || status(&node, "bfd").window_ms == 2_100).await;
            Router::cut();
            down(&node).await;
            router("no route", || !has_route()).await;
            Router::repair();
            up(&node).await;
            router("a route again", has_route).await;
            node.set_probes(vec![]);
            drop(node);
            drop(speaker);
            router("no route, because the gateway stops", || !has_route()).await;
            let _speaker = Speaker::start();
            router("a route, without a probe and without a node", has_route).await;
        });
    });
}

/// Adds a host whose packets the gateway forwards. The result sends one of them to the router.
fn subnet() -> impl Fn() {
    std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").unwrap();
    execute("ip", &["netns", "add", "subnet"]);
    execute("ip", &["link", "add", "vpc", "up", "type", "veth", "peer", "name", "vpc", "netns", "subnet"]);
    execute("ip", &["address", "add", "172.16.3.1/24", "dev", "vpc"]);

    let run = |script: &str| drop(execute("ip", &["netns", "exec", "subnet", "bash", "-ec", script]));
    run("ip address add 172.16.3.2/24 dev vpc; ip link set vpc up; ip route add default via 172.16.3.1");
    move || run(&format!("echo > /dev/udp/{ROUTER}/9"))
}

#[test]
fn a_router_with_the_rendered_file_uses_the_second_tunnel_while_the_first_is_withdrawn() {
    require_programs(&["/usr/sbin/bird"]);
    in_namespaces(|| {
        let config = include_str!("../../../../arbiter-setup/tests/golden/one-router/bird.conf");
        let _router = Router::start(config, &[&["bird", "-f", "-s", "/run/bird", "-c", CONFIG]]);
        execute(
            "ip",
            &["link", "add", "second", "up", "type", "veth", "peer", "name", "second", "netns", "router"],
        );
        execute("ip", &["address", "add", "169.254.200.2/30", "dev", "second"]);
        Router::run(&["ip", "address", "add", "169.254.200.1/30", "dev", "second"]);
        Router::run(&["ip", "link", "set", "second", "up"]);
        let uses = |gateway: &str| Router::run(&["ip", "route", "show", "172.16.0.0/16"]).contains(gateway);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let (_speaker, node) = (Speaker::start(), prober());
            let second = Probe { id: "second".into(), target: [169, 254, 200, 1].into(), ..session() };
            let sessions = || vec![session(), second.clone()];
            node.set_probes(sessions());
            until_state(&node, "second", Verdict::Up).await;
            router("the first tunnel", || uses(GATEWAY)).await;
            router("the second tunnel", || {
                node.withdraw(["bfd".into()].into());
                uses("169.254.200.2") && status(&node, "bfd").withdrawn
            })
            .await;

            // The prober of the detours has no session, and says so when the speaker is free.
            let of_detours = prober();
            of_detours.set_probes(vec![]);
            drop(node);
            let node = prober();
            node.set_probes(sessions());
            until(&node, "the withdrawal, after a restart", || status(&node, "bfd").withdrawn).await;

            let own = UdpSocket::bind((GATEWAY, 0)).unwrap();
            let has_ended = within(Duration::from_millis(2 * LASTS_MS), || {
                own.send_to(b"of the gateway itself", (ROUTER, 9)).unwrap();
                !status(&node, "bfd").withdrawn
            });
            assert!(!has_ended.await, "nobody has repeated it, but no subnet's packet has come back");
            assert!(uses("169.254.200.2"));

            let send_from_a_subnet = subnet();
            router("the first tunnel, because packets take it", || {
                send_from_a_subnet();
                uses(GATEWAY)
            })
            .await;
        });
    });
}

#[test]
fn a_speaker_that_accepts_nobody_stops_no_other_probe() {
    in_namespaces(|| {
        let address = SockAddr::unix("\0route-arbiter/bfd").unwrap();
        let [hangs, waiting] = [(); 2].map(|()| Socket::new(Domain::UNIX, Type::STREAM, None).unwrap());
        hangs.bind(&address).unwrap();
        hangs.listen(0).unwrap();
        waiting.connect(&address).unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let node = SocketProber::start_on_own_thread(Arc::new(BoottimeClock)).unwrap();
            node.set_probes(vec![session(), echo("ping", "127.0.0.1")]);
            until(&node, "the cause", || {
                status(&node, "bfd").last_error.is_some_and(|it| it.contains("does not answer"))
            })
            .await;
            until_state(&node, "ping", Verdict::Up).await;
        });
    });
}

/// A packet of a peer that has not heard this host yet.
fn first_packet() -> Packet {
    Packet {
        state: State::Down,
        diagnostic: 0,
        poll: false,
        is_final: false,
        multiplier: 3,
        my_discriminator: 7,
        your_discriminator: 0,
        min_tx_us: 1_000_000,
        min_rx_us: 1_000_000,
    }
}

#[test]
fn packets_that_a_router_has_forwarded_are_dropped() {
    in_namespaces(|| {
        execute("ip", &["address", "add", "::2/128", "dev", "lo"]);
        execute("ip", &["link", "add", "other", "up", "type", "veth", "peer", "name", "far"]);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let _speaker = Speaker::start();
            for addresses in [["127.0.0.1", "127.0.0.2"], ["::1", "::2"]] {
                let [own, peer] = addresses.map(|address| address.parse::<IpAddr>().unwrap());
                let node = prober();
                node.set_probes(vec![Probe { source: Some(own), ..probe("bfd", peer, ProbeKind::Bfd) }]);
                let says =
                    |text: &str| status(&node, "bfd").last_error.is_some_and(|said| said.contains(text));
                until(&node, "a session", || says("no BFD packet from the peer yet")).await;
                let socket = UdpSocket::bind((peer, 0)).unwrap();
                let send = |hops: u32, packet: &Packet| {
                    let options = SockRef::from(&socket);
                    match peer {
                        IpAddr::V4(_) => options.set_ttl_v4(hops).unwrap(),
                        IpAddr::V6(_) => options.set_unicast_hops_v6(hops).unwrap(),
                    }
                    socket.send_to(&packet.encode(), (own, PORT)).unwrap();
                };
                send(254, &first_packet());
                send(255, &Packet { multiplier: 0, ..first_packet() });
                until(&node, "the second packet", || says("was refused: its multiplier is zero")).await;
                assert_eq!(status(&node, "bfd").packets[1], 0, "the first one did not arrive");
                send(255, &first_packet());
                until(&node, "the third packet", || status(&node, "bfd").packets[1] == 1).await;
                assert_eq!(status(&node, "bfd").last_answer, None, "one packet is no session");
                let elsewhere =
                    Probe { interface: Some("other".to_owned()), ..probe("bfd", peer, ProbeKind::Bfd) };
                node.set_probes(vec![elsewhere]);
                until(&node, "the refusal", || {
                    send(255, &first_packet());
                    says("another network interface")
                })
                .await;
            }
        });
    });
}
