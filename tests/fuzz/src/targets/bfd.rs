//! BFD packets, which anybody at the far end of a tunnel can send.

use crate::{Decoded, says_why};
use arbiter_bfd::{PACKET_BYTES, Packet, Session, Times};
use arbiter_core::time::MonoMs;

/// The time between two packets.
const EVERY_MS: u64 = 40;

/// Packets that a session receives one after the other.
pub fn bfd(bytes: &[u8]) -> Decoded {
    let mut session = Session::new(7, Times { interval_ms: 50, multiplier: 5 }, MonoMs(0));
    let (mut now, mut seen) = (MonoMs(0), Decoded::Refused);
    for bytes in bytes.chunks(PACKET_BYTES) {
        now = now.plus_ms(EVERY_MS);
        match Packet::decode(bytes) {
            Ok(packet) => {
                seen = Decoded::Accepted;
                assert_eq!(
                    Packet::decode(&packet.encode()),
                    Ok(packet),
                    "the packet changes when it is sent on"
                );
                let answer = session.receive(now, &packet);
                assert_eq!(answer.is_some(), packet.poll, "a poll is answered, and nothing else");
            }
            Err(why) => drop(says_why(why)),
        }
        while let Some(packet) = session.due(now) {
            assert!(session.next_deadline() > now, "a regular packet is followed by a pause");
            assert_eq!(Packet::decode(&packet.encode()), Ok(packet), "its own packet would be refused");
        }
    }
    seen
}
