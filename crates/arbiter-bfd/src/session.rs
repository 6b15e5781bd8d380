//! One session (RFC 5880, section 6), without I/O and clock.

use crate::{Packet, State};
use arbiter_core::evidence::Verdict;
use arbiter_core::policy::Probe;
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;

/// Until a session is up, its regular packets are at least this far apart (section 6.8.3).
const SLOW_MS: u64 = 1_000;

/// Diagnostics (section 4.1).
const NONE: u8 = 0;
const NOTHING_HEARD: u8 = 1;
const PEER_SAYS_DOWN: u8 = 3;
const PATH_DOWN: u8 = 5;

/// The times that one end offers to the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Times {
    /// The interval at which it wants to send, and can receive.
    pub interval_ms: u64,
    pub multiplier: u8,
}

impl From<&Probe> for Times {
    /// Values outside of the protocol's range become the nearest useful ones.
    fn from(probe: &Probe) -> Self {
        let multiplier = u8::try_from(probe.fall).unwrap_or(u8::MAX).max(2);
        Self { interval_ms: probe.interval_ms.clamp(10, 60_000), multiplier }
    }
}

/// The intervals for sending and receiving that the peer was told.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Offer {
    tx_ms: u64,
    rx_ms: u64,
}

/// What the peer said last.
#[derive(Debug, Clone, Copy)]
struct Peer {
    heard: MonoMs,
    state: State,
    diagnostic: u8,
    discriminator: u32,
    multiplier: u8,
    min_tx_ms: u64,
    /// `None`: it wants no regular packets.
    min_rx_ms: Option<u64>,
}

/// One end of a session.
///
/// The owner of the socket calls [`Session::receive`] with each packet, and [`Session::due`] after it and at
/// [`Session::next_deadline`], and sends what they return.
#[derive(Debug, Clone)]
pub struct Session {
    discriminator: u32,
    times: Times,
    /// The least multiplier of both directions.
    least_multiplier: u8,
    state: State,
    diagnostic: u8,
    /// What the peer was told last, and what applied before. A peer confirms new times by its answer to a poll. Until then the
    /// stricter of both applies: for sending the shorter interval, for receiving the longer one (section 6.8.3).
    offered: Offer,
    agreed: Offer,
    polling: bool,
    /// `None` if nothing was heard for the detection time.
    peer: Option<Peer>,
    /// Since when the peer has been heard without a silence, or was before the present one.
    heard_since: Option<MonoMs>,
    /// The last packet that found the session up. One that only arrives proves no session: the peer may never hear this end.
    last_answer: Option<MonoMs>,
    /// It has been up, and the peer has not switched it off since. So the peer's route depends on it.
    is_used: bool,
    is_withdrawn: bool,
    /// When the last regular packet was sent. `None`: the next one is due at once.
    sent: Option<MonoMs>,
    random: u32,
    verdict: Verdict,
    since: MonoMs,
}

impl Session {
    /// A new session. The discriminator must be random, not zero, and different from those of this host's other sessions.
    pub fn new(discriminator: u32, times: Times, now: MonoMs) -> Self {
        let slow = Offer { tx_ms: SLOW_MS.max(times.interval_ms), rx_ms: times.interval_ms };
        Self {
            discriminator,
            times,
            least_multiplier: 0,
            state: State::Down,
            diagnostic: NONE,
            offered: slow,
            agreed: slow,
            polling: false,
            peer: None,
            heard_since: None,
            last_answer: None,
            is_used: false,
            is_withdrawn: false,
            sent: None,
            random: discriminator,
            verdict: Verdict::Unknown,
            since: now,
        }
    }

    /// Changes the times without an interruption.
    pub fn set_times(&mut self, times: Times) {
        self.times = times;
        self.negotiate();
    }

    /// Lets both ends wait for at least so many packets. Zero ends that.
    ///
    /// The peer takes a new multiplier from the next packet (section 6.8.12). It can't be asked to raise its own. So this end then waits
    /// for longer than section 6.8.4 says.
    pub const fn set_least_multiplier(&mut self, multiplier: u8) {
        self.least_multiplier = multiplier;
    }

    /// Whether a packet belongs to this session (section 6.3). `from_peer`: it came from the peer's address. Only a peer that has not
    /// heard this session yet is recognised by that.
    pub fn owns(&self, packet: &Packet, from_peer: bool) -> bool {
        match packet.your_discriminator {
            0 => from_peer,
            yours => yours == self.discriminator,
        }
    }

    /// Takes a packet of this session, and returns the answer to a poll. The answer must be sent at once, and moves no regular packet.
    pub fn receive(&mut self, now: MonoMs, packet: &Packet) -> Option<Packet> {
        let ms = |us: u32| u64::from(us).div_ceil(1_000);
        if self.peer.is_none() {
            self.heard_since = Some(now);
        }
        // FRR announces a shorter interval, and keeps to it only when its poll is answered. On a congested link, the session would end before.
        let is_negotiating = packet.poll || packet.is_final;
        let earlier_tx_ms = self.peer.filter(|_| is_negotiating).map_or(0, |peer| peer.min_tx_ms);
        self.peer = Some(Peer {
            heard: now,
            state: packet.state,
            diagnostic: packet.diagnostic,
            discriminator: packet.my_discriminator,
            multiplier: packet.multiplier,
            min_tx_ms: ms(packet.min_tx_us).max(earlier_tx_ms),
            min_rx_ms: Some(ms(packet.min_rx_us)).filter(|ms| *ms > 0),
        });
        if packet.is_final && self.polling {
            (self.polling, self.agreed) = (false, self.offered);
            self.negotiate();
        }
        match (self.state, packet.state) {
            _ if self.is_withdrawn => {}
            (State::Down, State::Down) => self.turn(State::Init, NONE),
            (State::Down, State::Init) | (State::Init, State::Init | State::Up) => {
                self.turn(State::Up, NONE);
                self.decide(Verdict::Up, now);
            }
            (State::Init | State::Up, State::AdminDown) => self.turn(State::Down, PEER_SAYS_DOWN),
            (State::Up, State::Down) => self.end(PEER_SAYS_DOWN, now),
            _ => {}
        }
        if packet.state == State::AdminDown {
            self.is_used = false;
            // The line works: this packet came over it.
            self.decide(Verdict::Unknown, now);
        }
        if self.state == State::Up {
            (self.last_answer, self.is_used) = (Some(now), true);
        }
        packet.poll.then(|| Packet { poll: false, is_final: true, ..self.packet() })
    }

    /// Lets time pass, and returns the regular packet if one is due.
    pub fn due(&mut self, now: MonoMs) -> Option<Packet> {
        if self.silent_at().is_some_and(|at| now >= at) {
            // Without this, a peer that has started anew would not be recognised (section 6.8.1).
            self.peer = None;
            if self.state != State::Down {
                self.end(NOTHING_HEARD, now);
            }
        }
        if now < self.next_send() {
            return None;
        }
        self.sent = Some(now);
        // Only spreads the packets of several sessions, so any generator does. These are the constants of Numerical Recipes.
        self.random = self.random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        Some(self.packet())
    }

    /// The time at which [`Self::due`] must be called at the latest. After a call it is in the future.
    pub fn next_deadline(&self) -> MonoMs {
        self.silent_at().into_iter().fold(self.next_send(), MonoMs::min)
    }

    /// Holds the session down, so that the peer uses another path, or lets it come up again.
    ///
    /// The state is `Down`, and not `AdminDown`: after that, many routers keep their route, because the line may work (RFC 5882,
    /// section 3.2). Each further packet says it again.
    pub fn set_withdrawn(&mut self, is_withdrawn: bool, now: MonoMs) {
        if std::mem::replace(&mut self.is_withdrawn, is_withdrawn) == is_withdrawn {
            return;
        }
        if is_withdrawn {
            self.turn(State::Down, PATH_DOWN);
            self.decide(Verdict::Unknown, now);
        } else if let Some(peer) = self.peer.filter(|peer| peer.state == State::Init) {
            // It has waited all the time, and its next packet can take a second.
            self.turn(State::Up, NONE);
            // The line has worked meanwhile. Otherwise each withdrawal would begin the path's waits anew.
            self.decide(Verdict::Up, self.since.max(self.heard_since.unwrap_or(now)));
            self.last_answer = Some(peer.heard);
        } else {
            self.turn(State::Down, NONE);
        }
    }

    /// The line works again. Without a session, each end sends only one packet a second. But the peer answers a poll at once, so the
    /// sessions of lines that return together come up together.
    pub fn hurry(&mut self) {
        if self.state != State::Up && !self.is_withdrawn {
            self.polling = true;
            self.sent = None;
        }
    }

    /// Whether an operator has switched the session off at the peer.
    pub fn is_off_at_peer(&self) -> bool {
        self.peer.is_some_and(|peer| peer.state == State::AdminDown)
    }

    /// The state as that of a probe. It is `Down` only after the session has been up. `Unknown` says nothing about the line.
    pub fn status(&self) -> ProbeStatus {
        let detection_ms = self.peer.map_or(0, |peer| self.detection_ms(&peer));
        ProbeStatus {
            state: self.verdict,
            since: self.since,
            timeout_ms: detection_ms,
            window_ms: detection_ms,
            last_answer: self.last_answer,
            withdrawn: self.is_withdrawn && (self.is_used || self.peer_waits()),
            last_error: self.complaint(),
            ..ProbeStatus::default()
        }
    }

    /// Whether the peer hears this host, and would come up at once.
    fn peer_waits(&self) -> bool {
        self.peer.is_some_and(|peer| peer.state == State::Init)
    }

    /// What prevents the session, for people.
    fn complaint(&self) -> Option<String> {
        if self.state == State::Up || self.is_withdrawn {
            return None;
        }
        Some(match self.peer {
            None if self.heard_since.is_none() => {
                "no BFD packet from the peer yet: check that it has a BFD session with this host, and that no firewall drops UDP port 3784"
                    .to_owned()
            }
            // The line is dead, and the probe works.
            None => return None,
            Some(Peer { state: State::AdminDown, .. }) => "BFD is switched off at the peer".to_owned(),
            Some(Peer { diagnostic: NOTHING_HEARD, .. }) => "the peer receives no BFD packets from this host".to_owned(),
            Some(peer) => format!("the peer has ended the BFD session (diagnostic {})", peer.diagnostic),
        })
    }

    /// The next regular packet.
    pub(crate) fn packet(&self) -> Packet {
        let us = |ms: u64| u32::try_from(ms.saturating_mul(1_000)).unwrap_or(u32::MAX);
        Packet {
            state: self.state,
            diagnostic: self.diagnostic,
            poll: self.polling,
            is_final: false,
            multiplier: self.times.multiplier.max(self.least_multiplier),
            my_discriminator: self.discriminator,
            your_discriminator: self.peer.map_or(0, |peer| peer.discriminator),
            min_tx_us: us(self.offered.tx_ms),
            min_rx_us: us(self.offered.rx_ms),
        }
    }

    /// The line is dead, or the peer says so.
    fn end(&mut self, diagnostic: u8, now: MonoMs) {
        let was_up = self.state == State::Up;
        self.turn(State::Down, diagnostic);
        if was_up {
            self.decide(Verdict::Down, now);
        }
    }

    /// A new state is sent at once.
    fn turn(&mut self, state: State, diagnostic: u8) {
        (self.state, self.diagnostic, self.sent) = (state, diagnostic, None);
        self.negotiate();
    }

    fn decide(&mut self, verdict: Verdict, now: MonoMs) {
        if self.verdict != verdict {
            (self.verdict, self.since) = (verdict, now);
        }
    }

    /// Offers the times that this state needs, if the peer does not know them yet. While one poll is under way, the next one waits.
    fn negotiate(&mut self) {
        let interval_ms = self.times.interval_ms;
        if self.state != State::Up {
            self.offered = Offer { tx_ms: SLOW_MS.max(interval_ms), rx_ms: interval_ms };
            (self.agreed, self.polling) = (self.offered, false);
            return;
        }
        let wanted = Offer { tx_ms: interval_ms, rx_ms: interval_ms };
        if !self.polling && self.offered != wanted {
            (self.offered, self.polling) = (wanted, true);
        }
    }

    /// How long the peer may be silent (section 6.8.4).
    fn detection_ms(&self, peer: &Peer) -> u64 {
        let interval_ms = self.agreed.rx_ms.max(self.offered.rx_ms).max(peer.min_tx_ms);
        interval_ms.saturating_mul(u64::from(peer.multiplier.max(self.least_multiplier)))
    }

    fn silent_at(&self) -> Option<MonoMs> {
        self.peer.map(|peer| peer.heard.plus_ms(self.detection_ms(&peer)))
    }

    fn next_send(&self) -> MonoMs {
        let Some(sent) = self.sent else { return MonoMs(0) };
        let peer_ms = self.peer.map_or(Some(0), |peer| peer.min_rx_ms);
        let Some(peer_ms) = peer_ms else { return MonoMs(u64::MAX) };
        let interval_ms = self.agreed.tx_ms.min(self.offered.tx_ms).max(peer_ms);
        // Each interval is shortened by a random part of up to a quarter (section 6.8.7). It is always shortened by more than a fifth, so
        // that five packets are sent in the time of four intervals.
        let percent = 75 + u64::from(self.random >> 16) % 4;
        sent.plus_ms((interval_ms * percent).div_ceil(100))
    }
}

#[cfg(test)]
mod tests;
