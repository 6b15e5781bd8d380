//! What a tunnel has carried, in bytes and packets.

use super::Counters;

/// Bytes and packets in one direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Count {
    pub bytes: u64,
    pub packets: u64,
}

impl Count {
    /// What was added since `before`. A smaller count has begun anew.
    #[must_use]
    pub fn since(self, before: Self) -> Self {
        if self.bytes < before.bytes || self.packets < before.packets {
            return self;
        }
        Self { bytes: self.bytes - before.bytes, packets: self.packets - before.packets }
    }

    pub fn add(&mut self, more: Self) {
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.packets = self.packets.saturating_add(more.packets);
    }
}

/// What came from the far end of a tunnel, and what was sent there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Carried {
    pub received: Count,
    pub sent: Count,
}

impl Carried {
    /// From the text of `/proc/net/dev`. After the name and a colon come eight numbers of what was received, and eight of what was sent:
    /// first the bytes, then the packets.
    pub fn by_interface(table: &str, name: &str) -> Option<Self> {
        let of_name = |line: &str| {
            let (found, numbers) = line.split_once(':')?;
            (found.trim() == name)
                .then(|| numbers.split_whitespace().map(|number| number.parse().ok()).collect())
        };
        let numbers: Vec<Option<u64>> = table.lines().find_map(of_name)?;
        let count =
            |at: usize| Some(Count { bytes: (*numbers.get(at)?)?, packets: (*numbers.get(at + 1)?)? });
        Some(Self { received: count(0)?, sent: count(8)? })
    }

    pub const fn bytes(self) -> Counters {
        Counters { sent: self.sent.bytes, received: self.received.bytes }
    }
}
