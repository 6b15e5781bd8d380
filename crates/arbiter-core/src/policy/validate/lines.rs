//! The limits for the loss and the round trip of paths.

use super::super::number::{MINUTE, outside};
use super::super::{LineLimits, Policy, Probe};
use super::findings::Findings;
use crate::words::percent;
use std::collections::BTreeSet;

const OR_OFF: &str = "for no limit, write `\"off\"`";

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let measured: BTreeSet<_> = policy.probes.iter().filter_map(Probe::measures).collect();
    for (i, path) in policy.paths.iter().enumerate() {
        let is_measured = measured.contains(&path.id);
        let usual = LineLimits::default().max_loss_permille;
        if let Some(permille) = path.limits.max_loss_permille.filter(|it| Some(*it) != usual) {
            loss(format!("paths[{i}].limits.max_loss_permille"), permille, is_measured, findings);
        }
        if let Some(ms) = path.limits.max_round_trip_ms {
            round_trip(format!("paths[{i}].limits.max_round_trip_ms"), ms, is_measured, findings);
        }
    }
}

fn loss(place: String, permille: u32, is_measured: bool, findings: &mut Findings) {
    let (least, most) = LineLimits::LOSS_PERMILLE.into_inner();
    let nearest = permille.clamp(least, most);
    if nearest != permille {
        let [given, least, most, nearest] = [permille, least, most, nearest].map(percent);
        let help = format!("the nearest allowed value is `{nearest}`; {OR_OFF}");
        findings.error(place, format!("{given} is not between {least} and {most}"), help);
    } else if !is_measured {
        unmeasured(place, findings);
    }
}

fn round_trip(place: String, ms: u64, is_measured: bool, findings: &mut Findings) {
    if let Some((message, help)) = outside(&(1..=MINUTE), ms, true) {
        return findings.error(place, message, format!("{help}; {OR_OFF}"));
    }
    if !is_measured {
        unmeasured(place, findings);
    }
}

fn unmeasured(place: String, findings: &mut Findings) {
    findings.warning(
        place,
        "this limit has no effect: no probe measures the path",
        "give the path a required probe of kind `icmp` or `tcp`",
    );
}

#[cfg(test)]
mod tests {
    use crate::fixture::policy_with;
    use crate::policy::{LineLimits, ProbeKind};

    #[test]
    fn a_limit_that_can_have_no_effect_gets_a_warning() {
        let said = |max_loss_permille, max_round_trip_ms, kind: ProbeKind| {
            let policy = policy_with(|policy| {
                policy.paths[0].limits = LineLimits { max_loss_permille, max_round_trip_ms };
                for probe in &mut policy.probes {
                    probe.kind = kind.clone();
                }
            });
            let problems = policy.problems().into_iter().filter(|it| it.place.contains("limits"));
            problems.map(|it| it.to_string()).collect::<String>()
        };
        let tcp = || ProbeKind::Tcp { port: 22 };
        assert_eq!(said(Some(10), Some(800), tcp()), "");
        assert_eq!(said(Some(10), Some(80), ProbeKind::Bfd).matches("no probe measures").count(), 2);
        for default_or_off in [Some(60), None] {
            assert_eq!(said(default_or_off, None, ProbeKind::Bfd), "");
        }
    }
}
