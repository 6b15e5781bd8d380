//! How long a leader waits for a peer's answer to entries.
//!
//! A lost message should soon be sent again. But a peer with a slow disk needs seconds, and each repetition may bring new entries that it
//! must store too. With a short deadline it would never answer in time. So the deadline follows the peer.

use std::time::Duration;

/// How long a peer may take to store something and answer. It covers a disk that needs two seconds for a write.
pub(super) const SLOW_DISK: Duration = Duration::from_millis(2_300);

/// The slowest supported network: 8 Mbit/s. The longest message (8 MiB) then has eight seconds, which is less than the
/// time limit of a call on the peer.
const SLOWEST_BYTES_PER_MS: usize = 1024;

/// How the last message with entries has fared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Answered,
    /// The peer answers heartbeats, so it may only be slow.
    Late,
    /// The peer answers nothing. When it is back, it should get the entries at once.
    PeerSilent,
}

/// The deadline for one peer.
#[derive(Debug, Default)]
pub(super) struct Deadline {
    /// Zero until a message was late.
    extended: Duration,
}

impl Deadline {
    /// The deadline for a message of this length. `usual` is enough for a healthy peer.
    pub(super) fn of(&self, bytes: usize, usual: Duration) -> Duration {
        let on_the_line = u64::try_from(bytes / SLOWEST_BYTES_PER_MS).unwrap_or(u64::MAX);
        self.extended.max(usual) + Duration::from_millis(on_the_line)
    }

    pub(super) fn adapt(&mut self, fate: Fate, usual: Duration) {
        self.extended = match fate {
            Fate::Answered => self.extended / 2,
            Fate::Late => SLOW_DISK.min(self.extended.max(usual) * 2),
            Fate::PeerSilent => Duration::ZERO,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_grows_for_a_slow_peer_and_not_for_a_silent_one() {
        let (usual, mut deadline) = (Duration::from_millis(100), Deadline::default());
        let mut after = |fate| {
            deadline.adapt(fate, usual);
            deadline.of(0, usual).as_millis()
        };
        assert_eq!([Fate::Late; 6].map(&mut after), [200, 400, 800, 1_600, 2_300, 2_300]);
        assert_eq!([Fate::Answered, Fate::PeerSilent, Fate::Answered].map(after), [1_150, 100, 100]);
    }
}
