//! The control packet (RFC 5880, section 4.1).

/// Without authentication, each packet has this length.
pub const PACKET_BYTES: usize = 24;

const VERSION: u8 = 1;
const POLL: u8 = 0x20;
const FINAL: u8 = 0x10;
const AUTHENTICATED: u8 = 0x04;
const MULTIPOINT: u8 = 0x01;

/// The state of a session, as its owner sends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// An operator has switched the session off. That is no fault of the line.
    AdminDown,
    Down,
    /// The other end is heard, and does not hear this one yet.
    Init,
    Up,
}

/// What one end tells the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet {
    pub state: State,
    /// Why the state last changed.
    pub diagnostic: u8,
    /// The sender asks for a packet with `is_final`, which confirms its times.
    pub poll: bool,
    pub is_final: bool,
    /// The sender is gone if nothing arrives for this many intervals.
    pub multiplier: u8,
    pub my_discriminator: u32,
    /// Zero until the sender has heard the other end.
    pub your_discriminator: u32,
    /// The sender does not want to send more often than this, in microseconds.
    pub min_tx_us: u32,
    /// The sender can't receive more often than this. Zero: it wants no regular packets.
    pub min_rx_us: u32,
}

impl Packet {
    pub fn encode(&self) -> [u8; PACKET_BYTES] {
        let mut bytes = [0; PACKET_BYTES];
        bytes[0] = VERSION << 5 | self.diagnostic & 0x1f;
        let flag = |is_set, bit| if is_set { bit } else { 0 };
        bytes[1] = (self.state as u8) << 6 | flag(self.poll, POLL) | flag(self.is_final, FINAL);
        bytes[2] = self.multiplier;
        bytes[3] = PACKET_BYTES as u8;
        // The last four bytes stay zero: echo packets are not wanted.
        let words = [self.my_discriminator, self.your_discriminator, self.min_tx_us, self.min_rx_us];
        for (place, word) in bytes[4..].as_chunks_mut().0.iter_mut().zip(words) {
            *place = word.to_be_bytes();
        }
        bytes
    }

    /// Reads a packet, and refuses what section 6.8.6 refuses without knowledge of the session.
    ///
    /// # Errors
    /// Why it is refused, for people.
    pub fn decode(bytes: &[u8]) -> Result<Self, &'static str> {
        let Some((head, _)) = bytes.split_first_chunk::<PACKET_BYTES>() else {
            return Err("it is too short");
        };
        let word = |at: usize| u32::from_be_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        let [first, flags, multiplier, length, ..] = *head;
        if first >> 5 != VERSION {
            return Err("its version of BFD is not 1");
        }
        if flags & AUTHENTICATED != 0 {
            return Err("it is authenticated: switch BFD's authentication off at the peer");
        }
        if usize::from(length) < PACKET_BYTES || usize::from(length) > bytes.len() {
            return Err("its length is wrong");
        }
        if flags & MULTIPOINT != 0 {
            return Err("it is for several receivers");
        }
        let packet = Self {
            state: match flags >> 6 {
                0 => State::AdminDown,
                1 => State::Down,
                2 => State::Init,
                _ => State::Up,
            },
            diagnostic: first & 0x1f,
            poll: flags & POLL != 0,
            is_final: flags & FINAL != 0,
            multiplier,
            my_discriminator: word(4),
            your_discriminator: word(8),
            min_tx_us: word(12),
            min_rx_us: word(16),
        };
        let answers_nobody = packet.your_discriminator == 0;
        match packet {
            Packet { multiplier: 0, .. } => Err("its multiplier is zero"),
            Packet { my_discriminator: 0, .. } => Err("its sender has no discriminator"),
            Packet { state: State::Init | State::Up, .. } if answers_nobody => {
                Err("it belongs to no session")
            }
            _ => Ok(packet),
        }
    }
}
