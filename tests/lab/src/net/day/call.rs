//! What became of the packets of a call.

use super::measured::OfSubnet;
use crate::net::meter::Packet;
use std::ops::Range;
use std::time::Duration;

/// A phone buffers this much. What takes longer than that beyond the line's own round trip is not played.
const PLAYED_WITHIN: Duration = Duration::from_millis(150);

/// The packets of a call, by the time since the row began.
pub(super) struct Call {
    pub packets: Vec<Packet>,
    pub round_trip: Duration,
}

impl Call {
    /// The figures of the call in this period. `later` is the time of the second fault.
    pub fn figures(&self, period: &Range<Duration>, later: Duration) -> OfSubnet {
        // A packet that was sent just before a fault is under way when that begins.
        let sent = period.start.saturating_sub(self.round_trip)..period.end;
        let sent_later = later.saturating_sub(self.round_trip)..period.end;
        let last_loss = self.sent_in(&sent).filter(|packet| is_lost(packet)).last();

        OfSubnet {
            lost_ms: millis(self.time_of(&sent, is_lost)),
            late_ms: millis(self.time_of(&sent, |packet| self.is_late(packet))),
            lost_later_ms: millis(self.time_of(&sent_later, is_lost)),
            longest_silence_ms: millis(self.longest_silence(period)),
            last_loss_ms: last_loss.map_or(0, |packet| millis(packet.sent.saturating_sub(period.start))),
        }
    }

    /// The times at which each run of lost packets was sent.
    pub fn losses(&self) -> Vec<Range<Duration>> {
        let runs = self.packets.split(|packet| !is_lost(packet));
        runs.filter_map(|run| Some(run.first()?.sent..run.last()?.sent)).collect()
    }

    fn is_late(&self, packet: &Packet) -> bool {
        packet.arrived.is_some_and(|arrived| arrived > packet.sent + self.round_trip + PLAYED_WITHIN)
    }

    fn sent_in(&self, period: &Range<Duration>) -> impl Iterator<Item = &Packet> {
        self.packets.iter().filter(move |packet| period.contains(&packet.sent))
    }

    /// Each packet stands for the time until the next one, so a sender that a busy machine delays changes nothing.
    fn time_of(&self, period: &Range<Duration>, counts: impl Fn(&Packet) -> bool) -> Duration {
        let pairs = self.packets.iter().zip(self.packets.iter().skip(1));
        let counted = pairs.filter(|(packet, _)| period.contains(&packet.sent) && counts(packet));
        counted.map(|(packet, next)| next.sent - packet.sent).sum()
    }

    /// By the times of arrival: a cut also loses what waited in a full queue, which was sent long before.
    fn longest_silence(&self, period: &Range<Duration>) -> Duration {
        let arrivals = self.packets.iter().filter_map(|packet| packet.arrived);
        let mut times: Vec<_> = arrivals.filter(|arrived| period.contains(arrived)).collect();
        times.extend([period.start, period.end]);
        times.sort();
        times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }
}

const fn is_lost(packet: &Packet) -> bool {
    packet.arrived.is_none()
}

pub(in crate::net) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// A packet every 20 ms on a line of 10 ms; `x` is lost, and `l` takes a second.
    fn call(marks: &str) -> Call {
        let packets = (0..).zip(marks.chars()).map(|(number, mark)| {
            let sent = ms(20 * number);
            let takes = if mark == 'l' { ms(1_000) } else { ms(10) };
            Packet { sent, arrived: (mark != 'x').then_some(sent + takes) }
        });
        Call { packets: packets.collect(), round_trip: ms(10) }
    }

    #[test]
    fn lost_and_late_packets_count_from_the_first_fault() {
        let call = call("x..xxx.l.x..");
        let expected = OfSubnet {
            lost_ms: 80,
            late_ms: 20,
            lost_later_ms: 20,
            longest_silence_ms: 80,
            last_loss_ms: 140,
        };
        assert_eq!(call.figures(&(ms(40)..ms(220)), ms(160)), expected);
        assert_eq!(call.losses(), [ms(0)..ms(0), ms(60)..ms(100), ms(180)..ms(180)]);
    }

    #[test]
    fn a_silence_without_an_end_lasts_until_the_end() {
        assert_eq!(call("..xxxx").figures(&(ms(0)..ms(120)), ms(120)).longest_silence_ms, 90);
    }
}
