//! Encodes and decodes each report once, although a node sends it to each peer, and receives it from each.

use super::{BATCH_VERSION, BadBatch, REPORTS_LIMIT, read_report, write_report};
use crate::v1;
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_core::report::{Report, ReportBatch};
use prost::Message;
use prost::bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A [`v1::Parcel`] whose reports are still encoded. Both have the same bytes.
#[derive(Message)]
struct Envelope {
    #[prost(uint32, tag = "1")]
    version: u32,
    #[prost(string, tag = "2")]
    cluster_id: String,
    #[prost(bytes = "bytes", optional, tag = "3")]
    own: Option<Bytes>,
    #[prost(bytes = "bytes", repeated, tag = "4")]
    relayed: Vec<Bytes>,
}

/// A report in both forms.
#[derive(Debug)]
struct Known {
    report: Arc<Report>,
    bytes: Bytes,
}

/// Converts between batches and the bytes of a [`v1::Parcel`]. It remembers the last report of each node, and clones share that.
#[derive(Debug, Clone, Default)]
pub struct BatchCodec(Arc<Mutex<BTreeMap<NodeId, Known>>>);

impl BatchCodec {
    pub fn encode(&self, cluster: &ClusterId, batch: &ReportBatch) -> Vec<u8> {
        let envelope = Envelope {
            version: BATCH_VERSION,
            cluster_id: cluster.0.clone(),
            own: Some(self.encode_report(&batch.own)),
            relayed: batch.relayed.iter().map(|report| self.encode_report(report)).collect(),
        };
        envelope.encode_to_vec()
    }

    /// # Errors
    /// The batch has another version, comes from another cluster, or is malformed.
    pub fn decode(&self, cluster: &ClusterId, parcel: &[u8]) -> Result<ReportBatch, BadBatch> {
        let Envelope { version, cluster_id, own, relayed } = Envelope::decode(parcel)?;
        if version != BATCH_VERSION {
            return Err(BadBatch::Version(version));
        }
        if cluster_id != cluster.0 {
            return Err(BadBatch::Cluster { theirs: cluster_id, ours: cluster.0.clone() });
        }
        if relayed.len() > REPORTS_LIMIT {
            return Err(BadBatch::Malformed("too many relayed reports"));
        }

        let own = own.ok_or(BadBatch::Malformed("the sender's own report is missing"))?;
        Ok(ReportBatch {
            own: self.decode_report(own)?,
            relayed: relayed.into_iter().map(|bytes| self.decode_report(bytes)).collect::<Result<_, _>>()?,
        })
    }

    fn encode_report(&self, report: &Arc<Report>) -> Bytes {
        if let Some(known) = self.known().get(&report.node).filter(|known| Arc::ptr_eq(&known.report, report))
        {
            return known.bytes.clone();
        }

        let bytes = Bytes::from(write_report(report).encode_to_vec());
        self.remember(Known { report: Arc::clone(report), bytes: bytes.clone() });
        bytes
    }

    fn decode_report(&self, bytes: Bytes) -> Result<Arc<Report>, BadBatch> {
        if let Some(known) = self.known().values().find(|known| known.bytes == bytes) {
            return Ok(Arc::clone(&known.report));
        }

        let report = Arc::new(read_report(v1::Report::decode(&*bytes)?)?);
        self.remember(Known { report: Arc::clone(&report), bytes });
        Ok(report)
    }

    /// Nodes that have left the cluster are forgotten when they take too much room.
    fn remember(&self, newest: Known) {
        let mut known = self.known();
        if known.len() > REPORTS_LIMIT {
            known.clear();
        }
        known.insert(newest.report.node, newest);
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<NodeId, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::batch;
    use super::super::write_batch;
    use super::*;
    use crate::delta::DeltaWriter;
    use arbiter_core::forwarded::{Packets, Role};

    fn cluster() -> ClusterId {
        ClusterId::from("ours")
    }

    fn with_own(change: impl FnOnce(&mut Report)) -> ReportBatch {
        let mut batch = batch();
        change(Arc::make_mut(&mut batch.own));
        batch
    }

    #[test]
    fn each_batch_has_the_bytes_of_its_parcel_whatever_came_before() {
        let (sender, receiver) = (BatchCodec::default(), BatchCodec::default());
        let batches = [batch(), with_own(|own| own.file_differs = false), batch(), ReportBatch::default()];

        for batch in batches.iter().flat_map(|batch| [batch, batch]) {
            let bytes = sender.encode(&cluster(), batch);
            assert_eq!(bytes, write_batch(&cluster(), batch).encode_to_vec());
            assert_eq!(receiver.decode(&cluster(), &bytes).as_ref(), Ok(batch));
        }
    }

    #[test]
    fn numbers_that_often_return_to_zero_leave_a_report_a_delta() {
        let just_heard = with_own(|own| own.leader = Some((NodeId(3), 0)));
        let converging = with_own(|own| {
            let outcome = &mut own.forwarded_probes.measured[0].outcome;
            (outcome.role, outcome.expected) = (Role::Converging, Packets::NONE);
        });

        for next in [just_heard, converging] {
            let (codec, mut writer) = (BatchCodec::default(), DeltaWriter::default());
            writer.write_bytes(codec.encode(&cluster(), &batch()));
            assert_eq!(writer.write_bytes(codec.encode(&cluster(), &next)).whole, None);
        }
    }

    #[test]
    fn a_report_that_arrives_twice_is_decoded_once() {
        let codec = BatchCodec::default();
        let receive =
            |batch| codec.decode(&cluster(), &write_batch(&cluster(), &batch).encode_to_vec()).unwrap();

        let direct = receive(ReportBatch { own: batch().relayed.remove(0), relayed: Vec::new() });
        assert!(Arc::ptr_eq(&receive(batch()).relayed[0], &direct.own));
    }

    #[test]
    fn a_relayed_report_keeps_the_fields_of_a_newer_version() {
        let mut newer = write_report(&batch().own).encode_to_vec();
        prost::encoding::uint32::encode(999, &7, &mut newer);
        let (codec, newer) = (BatchCodec::default(), Bytes::from(newer));

        let report = codec.decode_report(newer.clone()).unwrap();
        assert_eq!(codec.encode_report(&report), newer);
    }

    #[test]
    fn ever_new_nodes_take_no_more_memory() {
        let codec = BatchCodec::default();
        for node in 0..1_000 {
            codec.encode(&cluster(), &with_own(|own| own.node = NodeId(node)));
            assert!(codec.known().len() <= REPORTS_LIMIT + 1);
        }
    }
}
