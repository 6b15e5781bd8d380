//! Opening a shared tunnel, in virtual time. Both ends have the defaults of strongSwan.

use crate::charon::{Behaviour, Charon, connection, sa, unfinished_sa};
use arbiter_core::policy::Connection;
use arbiter_core::time::MonoMs;
use arbiter_probe::Opener;
use std::sync::{Arc, Mutex};

/// When charon sends a request that gets no answer.
const SENT_AFTER_MS: [u64; 5] = [0, 4_000, 11_200, 24_200, 47_500];
/// `half_open_timeout` and `block_threshold` of the peer.
const HALF_OPEN_MS: u64 = 30_000;
const BLOCKED_AT: usize = 5;

/// What makes a negotiation hard.
#[derive(Debug, Clone, Copy, Default)]
struct Trouble {
    /// Earlier requests do not reach the peer.
    lost_until_ms: u64,
    /// How long the peer needs for its first answer, for the authentication, and for a child SA after that (IKEv1).
    takes_ms: [u64; 3],
    /// The gateway has no key, so it drops its SA after the first answer.
    lacks_key: bool,
}

/// The gateway's charon, and its peer.
#[derive(Debug, Default)]
pub struct Negotiator {
    trouble: Trouble,
    now_ms: u64,
    /// When the gateway's IKE SA was begun, and when the peer accepted its first request.
    sa: Option<(u64, Option<u64>)>,
    /// When the peer made each of its half-open SAs.
    half_open: Vec<u64>,
    most_half_open: usize,
}

impl Negotiator {
    /// The events in the answer to a command.
    pub fn obey(&mut self, command: &[u8]) -> Vec<u8> {
        match &command[2..2 + usize::from(command[1])] {
            b"list-conns" => return connection(&("home", "IKEv2", "0", "tunnel")),
            b"list-sas" => {
                return match self.answers() {
                    None => Vec::new(),
                    Some(0) => unfinished_sa("CONNECTING", 0, "IKE_INIT"),
                    Some(1) => unfinished_sa("CONNECTING", 7, "IKE_AUTH"),
                    Some(2) => unfinished_sa("ESTABLISHED", 7, "QUICK_MODE"),
                    Some(_) => sa(1, "tunnel", "192.0.2.1", "INSTALLED"),
                };
            }
            b"terminate" => self.sa = None,
            // charon uses an IKE SA that exists, and sends nothing new for it.
            b"initiate" => self.sa = self.sa.or(Some((self.now_ms, None))),
            other => panic!("not a known command: {other:?}"),
        }
        self.go_on();
        Vec::new()
    }

    /// How many of the three answers the gateway has. `None` without an SA.
    fn answers(&self) -> Option<usize> {
        let Some(accepted_ms) = self.sa?.1 else { return Some(0) };
        let has =
            |count: &usize| accepted_ms + self.trouble.takes_ms[..*count].iter().sum::<u64>() <= self.now_ms;
        Some((1..=3).filter(has).count())
    }

    fn go_on(&mut self) {
        let now_ms = self.now_ms;
        self.half_open.retain(|since_ms| now_ms <= since_ms + HALF_OPEN_MS);
        if let Some((begun_ms, accepted @ None)) = &mut self.sa
            && SENT_AFTER_MS.contains(&(now_ms - *begun_ms))
            && now_ms >= self.trouble.lost_until_ms
            && self.half_open.len() < BLOCKED_AT
        {
            *accepted = Some(now_ms);
            self.half_open.push(now_ms);
            self.most_half_open = self.most_half_open.max(self.half_open.len());
        }
        match (self.answers(), self.sa) {
            (Some(1..), _) if self.trouble.lacks_key => self.sa = None,
            (Some(2..), Some((_, accepted))) => self.half_open.retain(|it| Some(*it) != accepted),
            _ => {}
        }
    }
}

/// A gateway with its node.
struct Gateway {
    negotiator: Arc<Mutex<Negotiator>>,
    connection: Connection,
    opener: Opener,
    _charon: Charon,
}

impl Gateway {
    fn with(trouble: Trouble) -> Self {
        let negotiator = Arc::new(Mutex::new(Negotiator { trouble, ..Negotiator::default() }));
        let charon = Charon::start(Behaviour::Negotiates(Arc::clone(&negotiator)));
        let connection = Connection { name: "home".into(), socket: charon.socket().display().to_string() };
        Self { negotiator, connection, opener: Opener::default(), _charon: charon }
    }

    /// The address comes, and stays for at most this long. Returns the time until the tunnel is open.
    async fn gets_address(&mut self, for_ms: u64) -> Option<u64> {
        self.opener.close(&self.connection).await.unwrap();
        let came_ms = self.negotiator.lock().unwrap().now_ms;
        for ms in (0..for_ms).step_by(100) {
            if ms % 1_000 == 0 {
                self.opener.open(&self.connection, MonoMs(came_ms + ms)).await.unwrap();
            }
            let mut negotiator = self.negotiator.lock().unwrap();
            if negotiator.answers() == Some(3) {
                return Some(ms);
            }
            negotiator.now_ms += 100;
            negotiator.go_on();
        }
        None
    }

    fn most_half_open(&self) -> usize {
        self.negotiator.lock().unwrap().most_half_open
    }
}

#[tokio::test]
async fn a_slow_peer_gets_the_time_that_it_needs() {
    // A late first answer looks like a lost request. That costs one second, or four if it takes more than three.
    for (takes_ms, opens_ms) in [
        ([600, 600, 0], 1_200),
        ([0, 2_200, 0], 2_200),
        ([0, 0, 2_200], 2_200),
        ([100, 12_000, 0], 12_100),
        ([1_200, 0, 0], 2_200),
        ([2_200, 0, 0], 3_200),
        ([2_200, 2_200, 2_200], 7_600),
        ([5_500, 0, 0], 9_500),
    ] {
        let mut gateway = Gateway::with(Trouble { takes_ms, ..Trouble::default() });
        let seen = (gateway.gets_address(60_000).await, gateway.most_half_open());
        assert!(seen.0 == Some(opens_ms) && seen.1 <= 3, "{takes_ms:?}: {seen:?}");
    }
}

#[tokio::test]
async fn the_tunnel_opens_soon_after_lost_requests() {
    for (lost_until_ms, by_ms) in [(0, 0), (900, 1_000), (3_500, 4_000), (7_500, 8_000), (100_000, 110_000)] {
        let opens_ms =
            Gateway::with(Trouble { lost_until_ms, ..Trouble::default() }).gets_address(200_000).await;
        assert!(opens_ms.is_some_and(|ms| ms <= by_ms), "{lost_until_ms}: {opens_ms:?}");
    }
}

#[tokio::test]
async fn negotiations_without_the_address_do_not_delay_the_one_with_it() {
    for is_forgotten in [false, true] {
        let mut gateway = Gateway::with(Trouble { lost_until_ms: 4_000, ..Trouble::default() });
        for _ in 0..4 {
            assert_eq!(gateway.gets_address(1_000).await, None);
        }

        if is_forgotten {
            gateway.opener.forget_since(MonoMs(0));
        }
        assert_eq!(gateway.gets_address(40_000).await, Some(if is_forgotten { 0 } else { 28_000 }));
    }
}

#[tokio::test]
async fn negotiations_that_never_end_well_do_not_get_the_address_blocked() {
    let mute = Trouble { takes_ms: [1_000_000, 0, 0], ..Trouble::default() };
    let stuck = Trouble { takes_ms: [0, 1_000_000, 0], ..Trouble::default() };
    for trouble in [Trouble { lacks_key: true, ..Trouble::default() }, mute, stuck] {
        for (moves, for_ms) in [(1, 120_000), (40, 2_000)] {
            let mut gateway = Gateway::with(trouble);
            for _ in 0..moves {
                assert_eq!(gateway.gets_address(for_ms).await, None);
            }
            assert!(gateway.most_half_open() < BLOCKED_AT, "{trouble:?}, {moves} moves");
            gateway.negotiator.lock().unwrap().trouble = Trouble::default();
            assert!(gateway.gets_address(40_000).await.is_some(), "{trouble:?}, {moves} moves");
        }
    }
}
