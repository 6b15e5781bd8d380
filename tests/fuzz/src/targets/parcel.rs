//! Reports of peers: decoded, converted, and added to the reports that decisions rest on.

use crate::{Decoded, says_why};
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_core::report::{Report, ReportTable};
use arbiter_core::time::MonoMs;
use arbiter_proto::delta::{DeltaReader, DeltaWriter};
use arbiter_proto::report::{BatchCodec, write_batch};
use arbiter_proto::v1;
use prost::Message;

/// The bytes are a message of a stream, and their end also says how the next message differs.
fn as_deltas(bytes: &[u8]) {
    let (mut writer, mut reader) = (DeltaWriter::default(), DeltaReader::new(bytes.len() + 8));
    assert_eq!(reader.read_bytes(writer.write_bytes(bytes.to_vec())), Ok(bytes));
    let change = |pair: &[u8]| (u32::from(pair[0] / 4), i64::from(pair[1].cast_signed()));
    let changes: Vec<_> = bytes.rchunks_exact(2).take(3).map(change).collect();
    let gaps = changes.iter().map(|(gap, _)| *gap).collect();
    let steps = changes.iter().filter(|(gap, _)| gap % 2 == 0).map(|(_, step)| *step).collect();
    let usual_step = changes.first().map_or(0, |(_, step)| *step);

    let packed = bytes.last().is_some_and(|last| last % 4 == 0).then(|| bytes.to_vec());
    if let Ok(changed) = reader.read_bytes(v1::Delta { gaps, steps, usual_step, packed, whole: None }) {
        writer.write_bytes(changed.to_vec());
        assert_eq!(
            reader.read_bytes(writer.write_bytes(bytes.to_vec())),
            Ok(bytes),
            "a delta changes its message"
        );
    }
}

/// A set of reports. Its cluster id is always accepted.
pub fn parcel(bytes: &[u8]) -> Decoded {
    as_deltas(bytes);
    let wire = match v1::Parcel::decode(bytes) {
        Ok(wire) => wire,
        Err(error) => return says_why(error),
    };
    let cluster = ClusterId(wire.cluster_id);
    let codec = BatchCodec::default();
    let parcel = match codec.decode(&cluster, bytes) {
        Ok(parcel) => parcel,
        Err(error) => return says_why(error),
    };
    for written in [codec.encode(&cluster, &parcel), write_batch(&cluster, &parcel).encode_to_vec()] {
        let again = BatchCodec::default().decode(&cluster, &written);
        assert_eq!(again.as_ref(), Ok(&parcel), "the reports change when they are written and read again");
    }

    // The receiver must be able to compute the age of any report.
    let mut report_table = ReportTable::new(NodeId(1), 5, MonoMs(1_000));
    report_table.compose(Report::default(), MonoMs(2_000));
    let nodes: Vec<NodeId> =
        std::iter::once(&parcel.own).chain(&parcel.relayed).map(|report| report.node).collect();
    report_table.accept(parcel.clone());
    report_table.accept(parcel);
    for now in [MonoMs(2_000), MonoMs(60_000), MonoMs(u64::MAX)] {
        let facts = report_table.facts(now);
        assert!(nodes.iter().all(|node| facts.contains_key(node)), "a report was lost");
        let _ = report_table.heard(None, now);
    }
    let _ = report_table.batch_for(NodeId(2));
    Decoded::Accepted
}
