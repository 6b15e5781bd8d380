//! Converts the sample of connection attempts.

use crate::v1;
use arbiter_core::connections::{LastSeen, Lost, PAIRS_MAX, Pair, Record, Sample};
use arbiter_core::time::MonoMs;
use std::net::{IpAddr, SocketAddr};

pub(super) fn write(sample: &Sample<MonoMs>) -> Option<v1::ConnectionSample> {
    (*sample != Sample::default()).then(|| v1::ConnectionSample {
        sees_all: sample.sees_all,
        records: sample.records.iter().map(write_record).collect(),
        masquerades_to: sample.masquerades_to.map(u32::from),
    })
}

/// `None` if they are too many, or an address is wrong.
pub(super) fn read(sample: v1::ConnectionSample) -> Option<Sample<MonoMs>> {
    if sample.records.len() > PAIRS_MAX {
        return None;
    }
    Some(Sample {
        sees_all: sample.sees_all,
        records: sample.records.iter().map(read_record).collect::<Option<_>>()?,
        masquerades_to: sample.masquerades_to.map(Into::into),
    })
}

fn write_record(record: &Record<MonoMs>) -> v1::ConnectionRecord {
    v1::ConnectionRecord {
        client: write_address(record.pair.client),
        server: write_address(record.pair.server.ip()),
        port: record.pair.server.port().into(),
        attempted_ms: record.attempted.map(|at| at.0),
        answered_ms: record.answered.map(|at| at.0),
        lost: record.lost.map(write_lost),
        was_forwarded: record.was_forwarded,
    }
}

fn read_record(record: &v1::ConnectionRecord) -> Option<Record<MonoMs>> {
    let server = SocketAddr::new(read_address(&record.server)?, record.port.try_into().ok()?);
    Some(Record {
        pair: Pair { client: read_address(&record.client)?, server },
        attempted: record.attempted_ms.map(MonoMs),
        answered: record.answered_ms.map(MonoMs),
        lost: record.lost.map(read_lost),
        was_forwarded: record.was_forwarded,
    })
}

fn write_lost(lost: Lost<MonoMs>) -> v1::LostAttempts {
    let seen = match lost.seen {
        LastSeen::SynEntering => v1::LastSeen::SynEntering,
        LastSeen::SynLeaving => v1::LastSeen::SynLeaving,
        LastSeen::ReplyEntering => v1::LastSeen::ReplyEntering,
    };
    v1::LostAttempts {
        first_ms: lost.first.0,
        previous_ms: lost.previous.map(|at| at.0),
        last_ms: lost.last.0,
        seen: seen.into(),
    }
}

fn read_lost(lost: v1::LostAttempts) -> Lost<MonoMs> {
    let seen = match lost.seen() {
        v1::LastSeen::SynEntering => LastSeen::SynEntering,
        v1::LastSeen::SynLeaving => LastSeen::SynLeaving,
        v1::LastSeen::ReplyEntering => LastSeen::ReplyEntering,
    };
    Lost {
        first: MonoMs(lost.first_ms),
        previous: lost.previous_ms.map(MonoMs),
        last: MonoMs(lost.last_ms),
        seen,
    }
}

fn write_address(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

fn read_address(bytes: &[u8]) -> Option<IpAddr> {
    let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

#[cfg(test)]
pub(super) fn example() -> Sample<MonoMs> {
    let record = |client: &str, server: &str| Record {
        pair: Pair { client: client.parse().unwrap(), server: server.parse().unwrap() },
        attempted: Some(MonoMs(900)),
        answered: Some(MonoMs(100)),
        lost: Some(Lost {
            first: MonoMs(200),
            previous: Some(MonoMs(250)),
            last: MonoMs(300),
            seen: LastSeen::ReplyEntering,
        }),
        was_forwarded: true,
    };
    Sample {
        sees_all: true,
        masquerades_to: Some([10, 10, 3, 10].into()),
        records: vec![record("172.16.3.10", "10.10.3.10:443"), record("2001:db8::1", "[2001:db8:1::1]:22")],
    }
}
