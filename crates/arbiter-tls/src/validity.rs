//! How long a certificate is valid, in days and in words.

use rustls::pki_types::UnixTime;

pub const SECONDS_PER_DAY: u64 = 86_400;

/// The wall clock in seconds since 1970. Certificates are checked against it.
pub fn wall_seconds() -> u64 {
    UnixTime::now().as_secs()
}

/// How many whole days are left; 0 on the last day and afterwards.
pub fn days_left(not_after: u64, now: u64) -> u64 {
    not_after.saturating_sub(now) / SECONDS_PER_DAY
}

/// A duration in words: whole days from two days on, otherwise hours, minutes or seconds.
pub fn days(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / SECONDS_PER_DAY),
    }
}
