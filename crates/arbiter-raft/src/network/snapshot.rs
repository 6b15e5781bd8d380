//! Cuts a snapshot into chunks, and puts it together again.

use super::messages::{Chunk, ChunkMeta, ChunkPlace, ChunkRefused};
use crate::types::{Snapshot, SnapshotMeta, Vote};

/// The size of a chunk in bytes. On the slowest supported line it takes a quarter of a second.
const CHUNK_BYTES: usize = 256 * 1024;

/// What a peer can make this node hold in memory. A policy has at most 4 MiB, and the rest of the state is bounded and smaller than that.
const SNAPSHOT_LIMIT_BYTES: usize = 64 * 1024 * 1024;

/// The chunks of a snapshot, in order. There is at least one.
pub(super) fn chunks(vote: Vote, snapshot: &Snapshot) -> impl Iterator<Item = Chunk> {
    let SnapshotMeta { last_log_id, last_membership } = snapshot.meta.clone();
    // Two leaders may encode the same state differently, so their chunks must not be mixed.
    let snapshot_id = format!("{vote}-{}", last_log_id.map_or(0, |last| last.index));
    let meta = ChunkMeta { last_log_id, last_membership, snapshot_id };

    let bytes = &snapshot.snapshot;
    (0..bytes.len().max(1)).step_by(CHUNK_BYTES).map(move |start| {
        let end = bytes.len().min(start + CHUNK_BYTES);
        let (data, done) = (bytes[start..end].to_vec(), end == bytes.len());
        Chunk { vote, meta: meta.clone(), offset: start as u64, data, done }
    })
}

/// What a chunk has led to.
pub(super) enum Received {
    Part,
    Whole(Snapshot),
    Refused(ChunkRefused),
    /// The snapshot is longer than any real one. It was dropped.
    TooLong,
}

/// The beginning of the snapshot that a leader is sending.
#[derive(Default)]
pub struct IncomingSnapshot {
    source: Option<(Vote, String)>,
    bytes: Vec<u8>,
}

impl IncomingSnapshot {
    pub(super) fn receive(&mut self, chunk: Chunk) -> Received {
        let ChunkMeta { last_log_id, last_membership, snapshot_id } = chunk.meta;
        let source = Some((chunk.vote, snapshot_id.clone()));
        if self.source != source && chunk.offset == 0 {
            *self = Self { source: source.clone(), bytes: Vec::new() };
        }

        // A chunk whose answer was lost comes again.
        let start = usize::try_from(chunk.offset).ok();
        let Some(start) = start.filter(|start| self.source == source && *start <= self.bytes.len()) else {
            let place = |offset| ChunkPlace { id: snapshot_id.clone(), offset };
            let refused = ChunkRefused::SnapshotMismatch { expect: place(0), got: place(chunk.offset) };
            return Received::Refused(refused);
        };
        if start + chunk.data.len() > SNAPSHOT_LIMIT_BYTES {
            *self = Self::default();
            return Received::TooLong;
        }
        self.bytes.extend(chunk.data.iter().skip(self.bytes.len() - start));

        if !chunk.done {
            return Received::Part;
        }
        let meta = SnapshotMeta { last_log_id, last_membership };
        Received::Whole(Snapshot { meta, snapshot: std::mem::take(self).bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content() -> Vec<u8> {
        (0..=250).cycle().take(2 * CHUNK_BYTES + 7).collect()
    }

    fn sent_by(leader: u64) -> Vec<Chunk> {
        let snapshot = Snapshot { meta: SnapshotMeta::default(), snapshot: content() };
        chunks(Vote::new_committed(2, leader), &snapshot).collect()
    }

    #[test]
    fn chunks_that_come_twice_or_late_change_nothing() {
        let (sent, mut incoming) = (sent_by(1), IncomingSnapshot::default());
        for number in [0, 0, 1, 0, 1] {
            assert!(matches!(incoming.receive(sent[number].clone()), Received::Part));
        }
        let received = incoming.receive(sent[2].clone());
        assert!(matches!(received, Received::Whole(whole) if whole.snapshot == content()));
    }

    #[test]
    fn a_chunk_after_a_gap_or_of_another_leader_is_refused() {
        let mut incoming = IncomingSnapshot::default();
        incoming.receive(sent_by(1).remove(0));
        for stray in [sent_by(1).remove(2), sent_by(3).remove(1)] {
            assert!(matches!(incoming.receive(stray), Received::Refused(_)));
        }
    }

    #[test]
    fn a_snapshot_without_an_end_is_dropped() {
        let (first, mut incoming) = (sent_by(1).remove(0), IncomingSnapshot::default());
        let mut receive = |offset: usize| incoming.receive(Chunk { offset: offset as u64, ..first.clone() });
        for offset in (0..SNAPSHOT_LIMIT_BYTES).step_by(CHUNK_BYTES) {
            assert!(matches!(receive(offset), Received::Part));
        }
        assert!(matches!(receive(SNAPSHOT_LIMIT_BYTES), Received::TooLong));
    }
}
