//! Queries to strongSwan's daemon.

use crate::charon::{Behaviour, Charon, sa};
use crate::support::{PATIENCE, ipsec, prober, status, until, until_state};
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::line::{Carried, Count};
use arbiter_core::policy::Probe;
use arbiter_probe::{Interfaces, SocketProber, StrongswanError, TrafficMeter, TrafficSource, vici_preflight};
use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use tokio::time::Instant;

const TARGET: &str = "192.0.2.1";

fn has(name: &'static str, remote: &'static str, state: &'static str) -> Behaviour {
    Behaviour::Has(vec![(name, remote, state)])
}

/// Starts a prober with one probe, which is Down 300 ms after its first loss.
fn asking(socket: &Path) -> SocketProber {
    let prober = prober();
    prober.set_probes(vec![ipsec("tunnel", socket)]);
    prober
}

/// The result of the preflight. On a busy machine the daemon may be too late, so it is asked again.
async fn preflight(socket: &Path) -> Result<Option<String>, String> {
    let children = BTreeSet::from(["tunnel"]);
    let deadline = Instant::now() + PATIENCE;
    loop {
        match vici_preflight(socket, &children).await {
            Err(StrongswanError::NoAnswer { .. }) if Instant::now() < deadline => {}
            result => return result.map_err(|error| error.to_string()),
        }
    }
}

#[tokio::test]
async fn only_a_child_sa_that_carries_packets_is_up() {
    let charon = Charon::start(has("tunnel", TARGET, "INSTALLED"));
    let prober = asking(charon.socket());
    until_state(&prober, "tunnel", Verdict::Up).await;
    let states =
        ["CREATED", "ROUTED", "INSTALLING", "REKEYED", "RETRYING", "DELETING", "DELETED", "DESTROYING", "?"];
    for (i, state) in states.into_iter().enumerate() {
        charon.becomes(has("tunnel", TARGET, state));
        until_state(&prober, "tunnel", Verdict::Down).await;
        let error = status(&prober, "tunnel").last_error.unwrap();
        assert_eq!(error, format!("strongSwan's child SA tunnel with 192.0.2.1 is {state}"));
        charon.becomes(has("tunnel", TARGET, ["INSTALLED", "UPDATING", "REKEYING"][i % 3]));
        until_state(&prober, "tunnel", Verdict::Up).await;
        assert_eq!(status(&prober, "tunnel").last_error, None);
    }
}

fn source(probe: &Probe) -> TrafficSource {
    TrafficSource::of(&[probe], &Interfaces::read()).expect("the probe names a child SA")
}

/// What the meter has counted. On a busy machine the daemon may be too late, so it is asked again.
async fn counted(meter: &mut TrafficMeter, probe: &Probe) -> Carried {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match meter.read(&source(probe)).await {
            Some(carried) => return carried,
            None => assert!(Instant::now() < deadline, "strongSwan does not answer"),
        }
    }
}

#[tokio::test]
async fn the_child_sas_of_a_tunnel_count_its_traffic() {
    let old = ("tunnel", TARGET, "REKEYED");
    let charon = Charon::start(Behaviour::Has(vec![old]));
    let (probe, mut meter) = (ipsec("tunnel", charon.socket()), TrafficMeter::default());
    assert_eq!(
        counted(&mut meter, &probe).await,
        Carried::default(),
        "what was carried before does not count"
    );
    let others = [("other", TARGET, "INSTALLED"), ("tunnel", "192.0.2.9", "INSTALLED")];
    charon.becomes(Behaviour::Has(
        [vec![old], others.to_vec(), vec![("tunnel", TARGET, "INSTALLED")]].concat(),
    ));
    let received = Count { bytes: 3_000, packets: 30 };
    let carried = Carried { received, sent: Count { bytes: 200, packets: 2 } };
    assert_eq!(counted(&mut meter, &probe).await, carried, "the new SA of the same tunnel");
    charon.becomes(Behaviour::Closes);
    assert_eq!(meter.read(&source(&probe)).await, None);
}

#[tokio::test]
async fn another_child_sa_or_another_host_does_not_count() {
    let charon = Charon::start(Behaviour::Has(Vec::new()));
    let prober = asking(charon.socket());
    let cases = [
        (Behaviour::Has(Vec::new()), "strongSwan has no child SA tunnel with 192.0.2.1"),
        (has("other", TARGET, "INSTALLED"), "strongSwan has no child SA tunnel with 192.0.2.1"),
        (
            has("tunnel", "192.0.2.9", "INSTALLED"),
            "strongSwan has no child SA tunnel with 192.0.2.1, but one with 192.0.2.9",
        ),
    ];
    for (behaviour, expected) in cases {
        charon.becomes(behaviour);
        until_state(&prober, "tunnel", Verdict::Down).await;
        assert_eq!(status(&prober, "tunnel").last_error.unwrap(), expected);
        let both = [
            ("tunnel", "192.0.2.9", "INSTALLED"),
            ("tunnel", TARGET, "REKEYED"),
            ("tunnel", TARGET, "INSTALLED"),
        ];
        charon.becomes(Behaviour::Has(both.to_vec()));
        until_state(&prober, "tunnel", Verdict::Up).await;
    }
}

/// A daemon that does not answer is no evidence: the verdict goes from Up to Unknown, never to Down.
#[tokio::test]
async fn a_daemon_that_does_not_answer_correctly_is_no_evidence() {
    arbiter_core::bad_days::bad_day("strongswan-not-asked");
    let charon = Charon::start(has("tunnel", TARGET, "INSTALLED"));
    let prober = asking(charon.socket());
    let too_long = (0..6_000).flat_map(|number| sa(number, "tunnel", TARGET, "INSTALLED")).collect();
    let cases = [
        (Behaviour::Sends(b"\0\0\0\x02\x01\x09".to_vec()), "not a vici message"),
        (Behaviour::Sends(b"\0\0\0\x03\x07\x05a".to_vec()), "not a vici message"),
        (Behaviour::Sends(b"\0\0\0\x01\x02".to_vec()), "not a vici message"),
        (Behaviour::Sends(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()), "longer than"),
        (Behaviour::Sends(b"\xff\xff\xff\xff\x01".to_vec()), "longer than"),
        (Behaviour::Sends(too_long), "longer than"),
        (Behaviour::Sends(b"\0\0\0\x0e\x01\x03\x07success\0\x02no".to_vec()), "refuses"),
        (Behaviour::Sends(b"\0\0\0\x09\x07\x07list-sa".to_vec()), "does not answer within 400 ms"),
        (Behaviour::Closes, "can't be used"),
        (Behaviour::Silent, "does not answer within 400 ms"),
    ];
    for (behaviour, expected) in cases {
        until_state(&prober, "tunnel", Verdict::Up).await;
        let what = format!("{behaviour:?}").chars().take(60).collect::<String>();
        charon.becomes(behaviour);
        until(&prober, &what, || status(&prober, "tunnel").state != Verdict::Up).await;
        let seen = status(&prober, "tunnel");
        assert_eq!(seen.state, Verdict::Unknown, "{what}");
        // An earlier query may still end after this.
        until(&prober, &format!("{what}: {expected}"), || {
            let error = status(&prober, "tunnel").last_error.unwrap_or_default();
            error.contains(expected) && error.contains("strongSwan at /")
        })
        .await;
        charon.becomes(has("tunnel", TARGET, "INSTALLED"));
    }
}

#[tokio::test]
async fn a_missing_daemon_is_no_evidence_and_is_used_again_when_it_returns() {
    let charon = Charon::start(has("tunnel", TARGET, "INSTALLED"));
    let aside = charon.socket().with_extension("aside");
    let prober = asking(charon.socket());
    until_state(&prober, "tunnel", Verdict::Up).await;
    std::fs::rename(charon.socket(), &aside).unwrap();
    until(&prober, "not Up", || status(&prober, "tunnel").state != Verdict::Up).await;
    let seen = status(&prober, "tunnel");
    assert_eq!(seen.state, Verdict::Unknown);
    let error = seen.last_error.unwrap();
    let socket = charon.socket().display();
    assert!(error.starts_with(&format!("strongSwan has no vici socket at {socket}. ")), "{error}");
    assert!(error.contains("strongswan-swanctl") && error.contains("libreswan"), "{error}");
    assert_eq!(preflight(charon.socket()).await.unwrap_err(), error);
    std::fs::rename(&aside, charon.socket()).unwrap();
    assert_eq!(preflight(charon.socket()).await, Ok(None));
    until_state(&prober, "tunnel", Verdict::Up).await;
}

/// The daemon says Down and is then gone, so the verdict becomes Unknown.
#[tokio::test]
async fn down_becomes_unknown_when_the_daemon_is_gone() {
    let charon = Charon::start(Behaviour::Has(Vec::new()));
    let prober = asking(charon.socket());
    until_state(&prober, "tunnel", Verdict::Down).await;
    std::fs::set_permissions(charon.socket(), std::fs::Permissions::from_mode(0o000)).unwrap();
    charon.becomes(Behaviour::Closes);
    until_state(&prober, "tunnel", Verdict::Unknown).await;
}

#[tokio::test]
async fn a_changed_probe_starts_again() {
    let charon = Charon::start(has("tunnel", TARGET, "INSTALLED"));
    let prober = asking(charon.socket());
    until_state(&prober, "tunnel", Verdict::Up).await;
    let elsewhere = Probe { target: [192, 0, 2, 9].into(), ..ipsec("tunnel", charon.socket()) };
    prober.set_probes(vec![elsewhere]);
    until_state(&prober, "tunnel", Verdict::Down).await;
}

#[tokio::test]
async fn the_preflight_finds_the_tunnels_that_a_reauthentication_interrupts() {
    let charon = Charon::start(Behaviour::Closes);
    let [ours, other] = [("home", "IKEv2", "10260", "tunnel"), ("any", "IKEv1/2", "3600", "tunnel")];
    let harmless = [
        ("rekeyed", "IKEv2", "0", "tunnel"),
        ("old", "IKEv1", "10260", "tunnel"),
        ("of-others", "IKEv2", "10260", "road-warriors"),
    ];
    let cases = [
        ("5.9.8", vec![ours], Some("connection home every 10260 s")),
        (
            "5.9.8",
            vec![harmless[0], ours, harmless[2], other],
            Some("connection home every 10260 s, and 1 more"),
        ),
        ("5.9.8", harmless.to_vec(), None),
        ("6.0.0", vec![ours], None),
    ];
    for (version, connections, expected) in cases {
        let what = format!("{version} {connections:?}");
        charon.becomes(Behaviour::Loaded(version, connections));
        assert_eq!(preflight(charon.socket()).await, Ok(expected.map(str::to_owned)), "{what}");
    }
}

#[tokio::test]
async fn the_preflight_reports_a_daemon_that_does_not_answer_correctly() {
    let charon = Charon::start(Behaviour::Silent);
    let error = vici_preflight(charon.socket(), &BTreeSet::new()).await.unwrap_err();
    assert!(matches!(error, StrongswanError::NoAnswer { .. }), "{error}");
    let cases = [
        (Behaviour::Closes, "can't be used"),
        (
            Behaviour::Sends(b"\0\0\0\x0d\x07\x09list-conn\x01\x09\0\0\0\x01\x01".to_vec()),
            "not a vici message",
        ),
        (Behaviour::Sends(b"\0\0\0\x09\x07\x07list-sa".to_vec()), "not a vici message"),
        (Behaviour::Sends(b"\0\0\0\x0e\x01\x03\x07success\0\x02no".to_vec()), "refuses the command"),
    ];
    for (behaviour, expected) in cases {
        let what = format!("{behaviour:?}");
        charon.becomes(behaviour);
        let error = preflight(charon.socket()).await.unwrap_err();
        assert!(error.contains(expected) && error.contains("strongSwan at /"), "{what}: {error}");
    }
    // What a charon that has crashed leaves behind.
    let stale = charon.socket().with_extension("stale");
    drop(std::os::unix::net::UnixListener::bind(&stale).unwrap());
    let error = preflight(&stale).await.unwrap_err();
    std::fs::remove_file(&stale).unwrap();
    assert!(error.contains("can't be reached") && error.contains("charon.group"), "{error}");
}
