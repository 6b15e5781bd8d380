//! Alarms for certificates of this node that expire soon or have expired.

use crate::{Credentials, SECONDS_PER_DAY, days, wall_seconds};
use arbiter_core::health::{Alarm, Code};

/// The warning starts 30 days before the end. The log warns at the same time.
pub const WARN_BEFORE_SECONDS: u64 = 30 * SECONDS_PER_DAY;

/// The alarm is critical in the last tenth of a certificate's life, but within these limits. Three days leave a weekend, and two weeks
/// leave time for a request to another department.
const CRITICAL_BEFORE: (u64, u64) = (3 * SECONDS_PER_DAY, 14 * SECONDS_PER_DAY);

/// When the certificates that a node uses expire, in seconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Ends {
    own: u64,
    /// For how many seconds its own certificate is valid in all.
    lifetime: u64,
    /// Of the last authority that vouches for its own certificate. `None` if none does.
    issuer: Option<u64>,
    /// Of each CA in its `ca` file.
    authorities: Vec<u64>,
}

/// The alarms for a node's certificates at this moment.
pub fn alarms(credentials: &Credentials, node: &str) -> Vec<Alarm> {
    let (own, issuer) = (credentials.not_after(), credentials.issuer_end());
    let lifetime = own.saturating_sub(credentials.not_before());
    let ends = Ends { own, lifetime, issuer, authorities: credentials.authorities_end() };
    alarms_at(&ends, node, wall_seconds())
}

/// The alarm for files that have changed, and can't be used.
pub fn refused_files(credentials: &Credentials, node: &str) -> Option<Alarm> {
    credentials.refused_files().map(|why| {
        let detail = format!("the new certificate files are not used: {why}");
        let remedy = "put valid files there: until then, this node has no certificate after a restart";
        Alarm::new(Code::CertificateOver, node, detail).with_remedy(remedy)
    })
}

fn alarms_at(ends: &Ends, node: &str, now: u64) -> Vec<Alarm> {
    let own = own_alarm(ends, node, now);
    let of_authority = |at| authority_alarm(ends, at, node, now);
    own.into_iter().chain((0..ends.authorities.len()).filter_map(of_authority)).collect()
}

fn own_alarm(ends: &Ends, node: &str, now: u64) -> Option<Alarm> {
    let (end, critical_before) = (ends.own, (ends.lifetime / 10).clamp(CRITICAL_BEFORE.0, CRITICAL_BEFORE.1));
    let code = if end < now + critical_before { Code::CertificateOver } else { Code::CertificateEnds };
    Some(Alarm::new(code, node, detail("its own certificate", end, now)?))
}

/// The alarm for one CA. It is only a warning, because nodes accept the certificates of an expired CA.
fn authority_alarm(ends: &Ends, at: usize, node: &str, now: u64) -> Option<Alarm> {
    let end = *ends.authorities.get(at)?;
    let mut what = match ends.authorities.len() {
        1 => "the CA in its `ca`".to_owned(),
        count => format!("authority {} of {count} in its `ca`", at + 1),
    };
    let remedy = if ends.authorities.iter().all(|other| *other <= end) {
        "replace the CA: add a new one to the `ca` file of every node and person, and then issue new \
         certificates. Nodes accept those of an expired CA, but other TLS programs refuse them"
    } else if ends.issuer == Some(end) {
        what += ", which has issued its own certificate,";
        "give the node a certificate from a CA that is valid longer"
    } else {
        "remove it from the `ca` file when nobody has a certificate from it any more"
    };
    Some(Alarm::new(Code::CertificateEnds, node, detail(&what, end, now)?).with_remedy(remedy))
}

/// When a certificate expires or has expired. `None` if there is nothing to warn of yet.
fn detail(what: &str, end: u64, now: u64) -> Option<String> {
    match end.checked_sub(now) {
        Some(WARN_BEFORE_SECONDS..) => None,
        Some(left) => Some(format!("{what} expires in {}", days(left))),
        None => Some(format!("{what} expired {} ago", days(now - end))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 2_000_000_000;
    const DAY: u64 = SECONDS_PER_DAY;

    /// The end of the CA that has issued the node's certificate, the ends of all, and a part of the detail and of
    /// the remedy of each alarm.
    type Case<'a> = (Option<u64>, &'a [u64], &'a [(&'a str, &'a str)]);

    #[test]
    fn an_expiring_certificate_is_a_warning_for_a_month_and_then_critical() {
        let far = NOW + 900 * DAY;
        let cases = [
            (NOW + 30 * DAY, None),
            (NOW + 30 * DAY - 1, Some((Code::CertificateEnds, "its own certificate expires in 29 days"))),
            (NOW + 3 * DAY, Some((Code::CertificateEnds, "its own certificate expires in 3 days"))),
            (NOW + 3 * DAY - 1, Some((Code::CertificateOver, "its own certificate expires in 2 days"))),
            (NOW, Some((Code::CertificateOver, "its own certificate expires in 0 s"))),
            (NOW - 5 * DAY, Some((Code::CertificateOver, "its own certificate expired 5 days ago"))),
        ];
        for (own, expected) in cases {
            let ends = Ends { lifetime: 0, own, issuer: Some(far), authorities: vec![far] };
            let expected: Vec<_> =
                expected.into_iter().map(|(code, detail)| Alarm::new(code, "witness", detail)).collect();
            assert_eq!(alarms_at(&ends, "witness", NOW), expected, "{own}");
        }
    }

    #[test]
    fn the_end_of_an_authority_is_a_warning_that_says_what_to_do() {
        let (over, soon, far) = (NOW - 9 * DAY, NOW + DAY, NOW + 900 * DAY);
        let (replace, reissue, remove) = ("replace the CA", "give the node", "remove it");
        let cases: [Case<'_>; 7] = [
            (Some(soon), &[soon], &[("the CA in its `ca` expires in 24 h", replace)]),
            (Some(over), &[over], &[("the CA in its `ca` expired 9 days ago", replace)]),
            // The last one that is valid, and one that nobody needs any more.
            (
                Some(soon),
                &[over, soon],
                &[
                    ("authority 1 of 2 in its `ca` expired 9 days ago", remove),
                    ("authority 2 of 2 in its `ca` expires in 24 h", replace),
                ],
            ),
            (Some(far), &[soon, far], &[("authority 1 of 2 in its `ca` expires in 24 h", remove)]),
            (Some(far), &[over, far], &[("authority 1 of 2 in its `ca` expired 9 days ago", remove)]),
            // It has issued the node's own certificate.
            (
                Some(soon),
                &[soon, far],
                &[("`ca`, which has issued its own certificate, expires in 24 h", reissue)],
            ),
            (
                Some(over),
                &[far, over],
                &[("`ca`, which has issued its own certificate, expired 9 days ago", reissue)],
            ),
        ];
        for (issuer, authorities, expected) in cases {
            let ends = Ends { lifetime: 0, own: far, issuer, authorities: authorities.to_vec() };
            let found = alarms_at(&ends, "witness", NOW);
            assert_eq!(found.len(), expected.len(), "{found:?}");
            for (alarm, (detail, remedy)) in found.iter().zip(expected) {
                assert_eq!(alarm.code, Code::CertificateEnds, "{alarm:?}");
                assert!(alarm.detail.ends_with(detail) && alarm.remedy().starts_with(remedy), "{alarm:?}");
            }
        }
    }

    #[test]
    fn a_certificate_of_a_year_is_critical_two_weeks_before_its_end() {
        let code = |lifetime_days: u64, days_left: u64| {
            let ends = Ends {
                own: days_left * SECONDS_PER_DAY,
                lifetime: lifetime_days * SECONDS_PER_DAY,
                issuer: None,
                authorities: Vec::new(),
            };
            own_alarm(&ends, "witness", 0).map(|alarm| alarm.code)
        };
        assert_eq!([code(397, 15), code(7, 4)], [Some(Code::CertificateEnds); 2]);
        assert_eq!([code(397, 13), code(7, 2)], [Some(Code::CertificateOver); 2]);
    }
}
