//! The packets of one stream: which arrived, and how long the stream was interrupted.

use serde::Serialize;
use std::collections::VecDeque;
use std::time::Duration;

/// The number of packets kept: ten minutes with one packet every 5 ms, about 2 MiB.
const MAX_PACKETS: usize = 120_000;

/// The packets of one stream, by number.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The number of the oldest packet kept.
    first: u64,
    packets: VecDeque<Entry>,
}

#[derive(Debug, Clone, Copy)]
struct Entry {
    sent_us: u64,
    arrived_us: Option<u64>,
}

/// When a packet was sent and when it arrived, since the beginning of a measurement.
#[derive(Debug, Clone, Copy)]
pub(in crate::net) struct Packet {
    pub sent: Duration,
    pub arrived: Option<Duration>,
}

/// The outage of one stream in a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub(in crate::net) struct Outage {
    /// The longest interruption in milliseconds: from the last packet that arrived before a loss to the first that arrived after it,
    /// by the times at which they were sent. Zero if no packet was lost.
    pub longest_ms: u64,
    pub lost: u64,
    pub sent: u64,
    /// Whether the stream was still interrupted at the end.
    pub open: bool,
    /// When the last lost packet was sent.
    #[serde(skip)]
    pub last_lost_us: Option<u64>,
}

impl Ledger {
    /// Records a packet that is about to be sent, and returns its number.
    pub fn send(&mut self, sent_us: u64) -> u64 {
        if self.packets.len() >= MAX_PACKETS {
            self.packets.pop_front();
            self.first += 1;
        }
        self.packets.push_back(Entry { sent_us, arrived_us: None });
        self.first + self.packets.len() as u64 - 1
    }

    pub fn arrive(&mut self, number: u64, now_us: u64) {
        let index = number.checked_sub(self.first).and_then(|index| usize::try_from(index).ok());
        if let Some(packet) = index.and_then(|index| self.packets.get_mut(index)) {
            packet.arrived_us = Some(now_us);
        }
    }

    /// The packets that were sent from `from_us` on.
    pub fn packets(&self, from_us: u64) -> Vec<Packet> {
        let packets = self.packets.iter().filter(|entry| entry.sent_us >= from_us).map(|entry| Packet {
            sent: Duration::from_micros(entry.sent_us - from_us),
            arrived: entry.arrived_us.map(|arrived_us| Duration::from_micros(arrived_us - from_us)),
        });
        packets.collect()
    }

    /// The outage among the packets that were sent from `from_us` until before `until_us`.
    pub fn outage(&self, from_us: u64, until_us: u64) -> Outage {
        let mut outage = Outage::default();
        let mut last_good_us = None;
        let mut lost_since = false;
        for packet in &self.packets {
            if packet.sent_us < from_us {
                // An interruption begins with the last packet that arrived, even if it was sent before `from_us`.
                if packet.arrived_us.is_some() {
                    last_good_us = Some(packet.sent_us);
                }
                continue;
            }
            if packet.sent_us >= until_us {
                break;
            }
            outage.sent += 1;
            if packet.arrived_us.is_some() {
                if lost_since {
                    outage.note(last_good_us.unwrap_or(from_us), packet.sent_us);
                }
                (last_good_us, lost_since) = (Some(packet.sent_us), false);
            } else {
                outage.lost += 1;
                outage.last_lost_us = Some(packet.sent_us);
                lost_since = true;
            }
        }
        if lost_since {
            outage.note(last_good_us.unwrap_or(from_us), until_us);
            outage.open = true;
        }
        outage
    }
}

impl Outage {
    fn note(&mut self, from_us: u64, until_us: u64) {
        self.longest_ms = self.longest_ms.max(until_us.saturating_sub(from_us) / 1_000);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A packet every 5 ms; `x` is lost.
    fn ledger(packets: &str) -> Ledger {
        let mut ledger = Ledger::default();
        for (i, what) in packets.chars().enumerate() {
            let number = ledger.send(i as u64 * 5_000);
            if what != 'x' {
                ledger.arrive(number, i as u64 * 5_000);
            }
        }
        ledger
    }

    #[test]
    fn the_longest_interruption_is_between_the_packets_around_it() {
        let outage = ledger("..x..xxx.x.").outage(0, 1_000_000);
        assert_eq!(
            outage,
            Outage { longest_ms: 20, lost: 5, sent: 11, open: false, last_lost_us: Some(45_000) }
        );
        assert_eq!(ledger(".....").outage(0, 1_000_000), Outage { sent: 5, ..Outage::default() });
    }

    #[test]
    fn an_interruption_without_an_end_lasts_until_the_end_of_the_period() {
        let outage = ledger("...xxx").outage(0, 40_000);
        assert_eq!(
            outage,
            Outage { longest_ms: 30, lost: 3, sent: 6, open: true, last_lost_us: Some(25_000) }
        );
        let nothing_ever = ledger("xxxx").outage(0, 20_000);
        assert_eq!(
            nothing_ever,
            Outage { longest_ms: 20, lost: 4, sent: 4, open: true, last_lost_us: Some(15_000) }
        );
    }

    #[test]
    fn only_packets_of_the_period_count() {
        let ledger = ledger("xxxx.x.");
        let outage = ledger.outage(20_000, 1_000_000);
        assert_eq!(
            outage,
            Outage { longest_ms: 10, lost: 1, sent: 3, open: false, last_lost_us: Some(25_000) }
        );
        assert_eq!(ledger.outage(0, 20_000).lost, 4);
    }

    #[test]
    fn it_drops_the_oldest_packets_and_keeps_the_numbers() {
        let mut ledger = Ledger::default();
        for i in 0..=MAX_PACKETS as u64 {
            assert_eq!(ledger.send(i), i);
        }
        ledger.arrive(0, 0);
        ledger.arrive(MAX_PACKETS as u64, 0);
        assert_eq!(ledger.packets.len(), MAX_PACKETS);
        assert!(ledger.packets.back().unwrap().arrived_us.is_some());
        ledger.arrive(u64::MAX, 0);
    }
}
