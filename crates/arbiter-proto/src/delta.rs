//! Writes a message of a stream as its difference from the one before it. `delta.proto` describes the form.
//!
//! At rest, two messages differ only in some counters, times and ages, each by a little, and many by the same. That takes one to three
//! bytes for each number. A general compressor needs as many only to name the unchanged bytes between two numbers. This code knows no
//! field, so messages can get new ones. If a field has come or gone, a general compressor does take over, with the message before as its
//! dictionary.

use crate::v1::Delta;
use lz4_flex::block::{
    compress_prepend_size_with_dict, decompress_size_prepended_with_dict, uncompressed_size,
};
use prost::Message;
use prost::encoding::{decode_varint, encode_varint, encoded_len_varint};
use tonic::metadata::MetadataValue;
use tonic::{Response, Status};

/// The metadata by which a reply says that its sender accepts the same messages as deltas.
pub const OFFER: &str = "arbiter-deltas-3";

/// The paths of the calls that carry deltas.
pub const CALLS: [&str; 2] = ["/arbiter.v1.RaftPeer/Heartbeats", "/arbiter.v1.ReportDeltas/Exchange"];

/// Adds [`OFFER`] to a reply.
pub fn offer<T>(mut reply: Response<T>) -> Response<T> {
    reply.metadata_mut().insert(OFFER, MetadataValue::from_static("1"));
    reply
}

pub fn is_offered<T>(reply: &Response<T>) -> bool {
    reply.metadata().contains_key(OFFER)
}

/// Why a delta is refused. Its stream must end, because the next delta rests on this one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadDelta {
    #[error("the changes do not fit the message before them")]
    Misfit,
    #[error("the message has {bytes} bytes, and the limit is: {limit} bytes")]
    TooLong { bytes: usize, limit: usize },
    #[error("the message can't be read: {0}")]
    Unreadable(#[from] prost::DecodeError),
}

impl From<BadDelta> for Status {
    fn from(error: BadDelta) -> Self {
        Self::invalid_argument(error.to_string())
    }
}

/// A difference of less than this part of its message is not worth a comparison with the compressor.
const SHORT_PART: usize = 4;

/// The sending end of one stream. Each delta must be sent, in order.
#[derive(Debug, Default)]
pub struct DeltaWriter {
    last: Vec<u8>,
}

impl DeltaWriter {
    pub fn write(&mut self, message: &impl Message) -> Delta {
        self.write_bytes(message.encode_to_vec())
    }

    pub fn write_bytes(&mut self, message: Vec<u8>) -> Delta {
        let of_numbers = difference(&self.last, &message);
        let is_short =
            of_numbers.as_ref().is_some_and(|delta| delta.encoded_len() < message.len() / SHORT_PART);
        let is_first = self.last.is_empty();
        let packed = (!is_short && !is_first).then(|| compress_prepend_size_with_dict(&message, &self.last));
        self.last = message;

        let packed = packed.map(|packed| Delta { packed: Some(packed), ..Delta::default() });
        let shortest = of_numbers.into_iter().chain(packed).min_by_key(Delta::encoded_len);
        let shorter = shortest.filter(|delta| delta.encoded_len() < self.last.len());
        shorter.unwrap_or_else(|| Delta { whole: Some(self.last.clone()), ..Delta::default() })
    }
}

/// The receiving end of one stream.
#[derive(Debug)]
pub struct DeltaReader {
    last: Vec<u8>,
    limit: usize,
}

impl DeltaReader {
    /// `limit`: the most bytes of a message.
    pub const fn new(limit: usize) -> Self {
        Self { last: Vec::new(), limit }
    }

    /// The next message.
    ///
    /// # Errors
    /// The delta does not fit, or its message is too long or of another type.
    pub fn read<M: Message + Default>(&mut self, delta: Delta) -> Result<M, BadDelta> {
        Ok(M::decode(self.read_bytes(delta)?)?)
    }

    /// The next message, still encoded.
    ///
    /// # Errors
    /// The delta does not fit, or its message is too long.
    pub fn read_bytes(&mut self, delta: Delta) -> Result<&[u8], BadDelta> {
        let message = match delta {
            Delta { whole: Some(whole), .. } => whole,
            Delta { packed: Some(packed), .. } => self.unpack(&packed)?,
            _ => apply(&self.last, &delta).ok_or(BadDelta::Misfit)?,
        };
        self.check_length(message.len())?;
        self.last = message;
        Ok(&self.last)
    }

    fn unpack(&self, packed: &[u8]) -> Result<Vec<u8>, BadDelta> {
        let (bytes, _) = uncompressed_size(packed).map_err(|_| BadDelta::Misfit)?;
        self.check_length(bytes)?;
        decompress_size_prepended_with_dict(packed, &self.last).map_err(|_| BadDelta::Misfit)
    }

    const fn check_length(&self, bytes: usize) -> Result<(), BadDelta> {
        if bytes > self.limit { Err(BadDelta::TooLong { bytes, limit: self.limit }) } else { Ok(()) }
    }
}

/// A byte with this bit is not the last one of its word, as in a varint.
const CONTINUES: u8 = 0x80;

/// Takes the words off both messages with which they begin alike, and counts them.
fn skip_equal_words(old: &mut &[u8], new: &mut &[u8]) -> usize {
    let (mut count, mut length) = (0, 0);
    let mut at = 0;
    while at < old.len() && at < new.len() && old[at] == new[at] {
        at += 1;
        if old[at - 1] < CONTINUES {
            (count, length) = (count + 1, at);
        }
    }

    (*old, *new) = (&old[length..], &new[length..]);
    count
}

/// Takes so many words off a message. `None` if it has fewer.
fn take_words<'a>(message: &mut &'a [u8], mut count: u32) -> Option<&'a [u8]> {
    let mut length = 0;
    while count > 0 {
        count -= u32::from(*message.get(length)? < CONTINUES);
        length += 1;
    }
    message.split_off(..length)
}

/// Takes a word off a message, if it is exactly the varint of a number. Parts of texts and of floats can be other words.
fn take_number(message: &mut &[u8]) -> Option<u64> {
    let before = message.len();
    decode_varint(message).ok().filter(|number| encoded_len_varint(*number) == before - message.len())
}

/// A number that differs.
struct Change {
    /// The unchanged words before it.
    gap: u32,
    step: i64,
}

/// `None` if the messages differ in more than numbers.
fn changes(mut old: &[u8], mut new: &[u8]) -> Option<Vec<Change>> {
    let mut changes = Vec::new();
    loop {
        let gap = skip_equal_words(&mut old, &mut new).try_into().ok()?;
        if old == new {
            return Some(changes);
        }

        let step = take_number(&mut new)?.wrapping_sub(take_number(&mut old)?).cast_signed();
        changes.push(Change { gap, step });
    }
}

fn usual_step(changes: &[Change]) -> i64 {
    let mut steps: Vec<i64> = changes.iter().map(|change| change.step).collect();
    steps.sort_unstable();
    steps.chunk_by(i64::eq).max_by_key(|equal| equal.len()).map_or(0, |equal| equal[0])
}

fn difference(old: &[u8], new: &[u8]) -> Option<Delta> {
    let changes = changes(old, new)?;
    let mut delta = Delta { usual_step: usual_step(&changes), ..Delta::default() };

    for Change { gap, step } in changes {
        let is_usual = step == delta.usual_step;
        delta.gaps.push(gap.checked_mul(2)? + u32::from(is_usual));
        if !is_usual {
            delta.steps.push(step);
        }
    }
    Some(delta)
}

/// Each change takes a byte of the delta and adds at most nine to the message. So the limit of a delta bounds the memory.
fn apply(old: &[u8], delta: &Delta) -> Option<Vec<u8>> {
    let (mut new, mut rest) = (Vec::with_capacity(old.len() + delta.gaps.len()), old);
    let mut steps = delta.steps.iter();

    for gap in &delta.gaps {
        let step = if gap % 2 == 1 { delta.usual_step } else { *steps.next()? };
        new.extend_from_slice(take_words(&mut rest, gap / 2)?);
        encode_varint(decode_varint(&mut rest).ok()?.wrapping_add_signed(step), &mut new);
    }

    new.extend_from_slice(rest);
    steps.next().is_none().then_some(new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1;

    #[test]
    fn any_bytes_arrive_after_any_others() {
        // All short strings of the bytes at which words begin and end, and words around the largest number.
        let byte = |code: usize, place: usize| [0, 0x7f, 0x80, 0xff][(code >> (2 * place)) & 3];
        let short = (0..=3).flat_map(|length| {
            (0..1 << (2 * length)).map(move |code| (0..length).map(|place| byte(code, place)).collect())
        });
        let long = [(9, 1), (9, 2), (8, 0x7f), (12, 1)].map(|(n, end)| [vec![0xff; n], vec![end]].concat());
        // The unchanged beginning makes a delta shorter than its message.
        let all: Vec<_> = short.chain(long).map(|end: Vec<u8>| [vec![1; 30], end].concat()).collect();
        let (mut writer, mut reader, mut deltas) = (DeltaWriter::default(), DeltaReader::new(64), 0);
        for message in all.iter().flat_map(|old| all.iter().flat_map(move |new| [old, new])) {
            let delta = writer.write_bytes(message.clone());
            deltas += usize::from(!delta.gaps.is_empty());
            assert_eq!(reader.read_bytes(delta), Ok(message.as_slice()));
        }
        assert!(deltas > 500, "{deltas}");
    }

    #[test]
    fn a_number_takes_a_few_bytes_also_if_its_length_changes() {
        let (mut writer, mut reader) = (DeltaWriter::default(), DeltaReader::new(1_000));
        let mut bytes = |for_ms, error: Option<&str>| {
            let (id, error) = ("tunnel-to-münchen".to_owned(), error.map(str::to_owned));
            let probes = vec![v1::ReportedProbe { id, for_ms, error, ..Default::default() }];
            let report = v1::Report { boot: u64::MAX, probes, ..Default::default() };
            let delta = writer.write(&report);
            assert_eq!(reader.read(delta.clone()), Ok(report));
            (delta.whole.is_none() && delta.packed.is_none()).then(|| delta.encoded_len())
        };
        assert_eq!(bytes(100, None), None);
        assert_eq!(bytes(100, None), Some(0));
        assert_eq!(bytes(90, None), Some(5));
        assert_eq!(bytes(190, None), Some(10));
        assert_eq!(bytes(190, Some("a new field")), None);
        assert_eq!(bytes(290, Some("a new field")), Some(6));
    }

    #[test]
    fn a_number_that_changes_like_most_takes_one_byte() {
        let bytes = |probes: u64| {
            let (mut writer, mut reader) = (DeltaWriter::default(), DeltaReader::new(10_000));
            let [_, second] = [1_000, 1_100].map(|now_ms| {
                let probe = |number| v1::ReportedProbe { for_ms: now_ms + number, ..Default::default() };
                let probes = (0..probes).map(probe).collect();
                let report = v1::Report { seq: now_ms / 100, probes, ..Default::default() };

                let delta = writer.write(&report);
                assert_eq!(reader.read(delta.clone()), Ok(report));
                delta.encoded_len()
            });
            second
        };
        assert_eq!(bytes(30) - bytes(20), 10);
    }

    #[test]
    fn a_new_field_does_not_cost_the_whole_message() {
        let (mut writer, mut reader) = (DeltaWriter::default(), DeltaReader::new(10_000));
        let echo = |node: u64| v1::Echo { node, boot: node.wrapping_mul(0x9e37_79b9_7f4a_7c15), stamp_ms: 1 };
        let mut report = v1::Report { echoes: (1..200).map(echo).collect(), ..Default::default() };
        assert_eq!(reader.read(writer.write(&report)).as_ref(), Ok(&report));

        report.echoes.insert(100, echo(1_000));
        let delta = writer.write(&report);
        assert!(delta.encoded_len() < report.encoded_len() / 20, "{}", delta.encoded_len());
        assert_eq!(reader.read(delta), Ok(report));
    }

    #[test]
    fn a_packed_message_is_refused_by_its_length_before_it_is_unpacked() {
        let read = |packed: &[u8]| {
            DeltaReader::new(4).read::<v1::Echo>(Delta { packed: Some(packed.to_vec()), ..Delta::default() })
        };
        assert_eq!(read(&[200, 0, 0, 0, 0xff]), Err(BadDelta::TooLong { bytes: 200, limit: 4 }));
        assert_eq!(read(&[4, 0, 0, 0, 0, 9, 0]), Err(BadDelta::Misfit));
        assert_eq!(read(&[4]), Err(BadDelta::Misfit));
    }

    #[test]
    fn bad_deltas_are_refused() {
        let whole = |bytes: &[u8]| Delta { whole: Some(bytes.to_vec()), ..Delta::default() };
        let after = |old: &[u8], gaps: &[u32], steps: &[i64]| {
            let mut reader = DeltaReader::new(4);
            reader.read_bytes(whole(old))?;
            reader.read::<v1::Echo>(Delta { gaps: gaps.to_vec(), steps: steps.to_vec(), ..Delta::default() })
        };
        assert_eq!(after(&[8, 1], &[2], &[2]).map(|echo| echo.node), Ok(3));
        assert_eq!(after(&[], &[0], &[1]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 1], &[4], &[1]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 1], &[u32::MAX], &[]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 1], &[0, 0], &[1]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 1], &[3], &[1]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 0x80], &[2], &[1]), Err(BadDelta::Misfit));
        assert_eq!(after(&[8, 1], &[2], &[i64::MIN]), Err(BadDelta::TooLong { bytes: 11, limit: 4 }));
        assert_eq!(after(&[0; 5], &[], &[]), Err(BadDelta::TooLong { bytes: 5, limit: 4 }));
        assert!(matches!(after(&[8, 1], &[0], &[-8]), Err(BadDelta::Unreadable(_))));
    }

    #[test]
    fn the_calls_exist() {
        assert!(CALLS.iter().all(|call| crate::CALLS.contains(call)));
    }
}
