//! Whether the line of a path is bad, and whether another one is clearly better. [`crate::check`] has its own code for both.

use super::fresh::{Freshness, freshness};
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::ids::{NodeId, PathId};
use crate::line::{LineQuality, Losses};
use crate::majority::majority_of;
use crate::planted::{Bug, planted};
use crate::policy::{Path, Policy, Probe, ProbeKind, Subject};
use crate::probe::TROUBLE_LINGERS_MS;
use crate::time::HumanMs;
use crate::words::{percent, round_trip};

/// Such a session is back within this time. Its handshake has a packet each second, and these are lost as well.
pub(crate) const SESSION_RETURNS_MS: u64 = 30_000;

/// After a blip of a second, the sessions of all lines are back within this time of their end.
pub(crate) const BLIP_ENDS_MS: u64 = 3_000;

/// From this round trip on, a session with the default times can end before two pings have timed out.
const LONG_LINE_MS: u64 = 50;

/// The square of the standard deviations by which two losses must differ: over all that is remembered of the better line, and while the
/// other one has been bad. The first keeps equal lines from ever looking different. The second is for lines that turn bad together, and
/// a higher value would delay every move.
const APART: u128 = 36;
const APART_MEANWHILE: u128 = 10;

/// How good a line is, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// It is clearly worse than its limits.
    Bad,
    /// It was bad, and has not been good for long enough.
    OnProbation,
    Good,
}

/// A reason not to bring routes to a path that is `Up`, which is no reason to take them away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caveat {
    /// Its own load fills its line.
    Full,
    /// Its answers take longer than `timeout_max`.
    Late,
    /// Its router limits its answers to pings. So nothing measures its loss.
    FewAnswers,
}

impl Caveat {
    fn of(probe: &Probe, line: &LineQuality) -> Option<Self> {
        if line.few_answers {
            Some(Self::FewAnswers)
        } else if line.full {
            Some(Self::Full)
        } else {
            (line.round_trip_us / 1_000 > probe.timeout_max_ms).then_some(Self::Late)
        }
    }

    /// For people.
    pub fn say(self, path: &PathId) -> String {
        match self {
            Self::Full => format!("the link of {path} is congested"),
            Self::Late => format!("a round trip through {path} takes longer than timeout_max"),
            Self::FewAnswers => format!("the router of {path} answers only some of the pings"),
        }
    }
}

/// Whether a probe shows a line that works, and on which a BFD session ends by chance.
pub(super) fn breaks_sessions(fact: &ProbeFact) -> bool {
    fact.state == Verdict::Up && fact.line.as_ref().is_some_and(LineQuality::breaks_sessions)
}

/// The measurements of one path.
#[derive(Clone, Copy)]
struct Measured<'a> {
    policy: &'a Policy,
    evidence: &'a Evidence,
    path: &'a Path,
}

impl<'a> Measured<'a> {
    fn observers(self) -> &'a [NodeId] {
        let gateway = self.path.gateway.as_ref().and_then(|id| self.policy.gateway(id));
        gateway.map_or(&self.path.observers, |gateway| std::slice::from_ref(&gateway.node))
    }

    /// The measuring probes of a node that are `Up`.
    fn facts(self, node: NodeId) -> impl Iterator<Item = (&'a Probe, &'a ProbeFact)> {
        let Self { policy, evidence, path } = self;
        let facts =
            evidence.nodes.get(&node).filter(|_| freshness(policy, evidence, node) == Freshness::Fresh);
        policy.probes.iter().filter(|probe| probe.measures() == Some(&path.id)).filter_map(move |probe| {
            Some((probe, facts?.probes.get(&probe.id).filter(|fact| fact.state == Verdict::Up)?))
        })
    }

    fn by(self, node: NodeId) -> impl Iterator<Item = (&'a Probe, &'a LineQuality)> {
        self.facts(node).filter_map(|(probe, fact)| Some((probe, fact.line.as_ref()?)))
    }

    fn most(self, agrees: impl Fn(NodeId) -> bool) -> bool {
        self.observers().iter().filter(|node| agrees(**node)).count() >= majority_of(self.observers().len())
    }

    fn grade(self, line: &LineQuality) -> Grade {
        if line.is_bad() && !planted(Bug::BadLineIgnored) {
            Grade::Bad
        } else if line.good_for_s.saturating_mul(1_000) < self.policy.timing.probation_ms(line.times_bad) {
            Grade::OnProbation
        } else {
            Grade::Good
        }
    }

    /// Each observer has its worst line. Of these, the one that a majority finds no better.
    fn agreed(self) -> Option<&'a LineQuality> {
        let rank = |line: &&LineQuality| {
            (self.grade(line), std::cmp::Reverse((line.loss_permille, line.round_trip_us)))
        };
        let worst = |node: &NodeId| self.by(*node).map(|(_, line)| line).min_by_key(rank);
        let mut lines: Vec<_> = self.observers().iter().filter_map(worst).collect();
        lines.sort_by_key(rank);
        lines.get(majority_of(self.observers().len()) - 1).copied()
    }
}

/// The loss and the round trip of a path. `None` if no probe that is `Up` measures them.
pub fn measured<'a>(policy: &'a Policy, evidence: &'a Evidence, path: &'a Path) -> Option<&'a LineQuality> {
    Measured { policy, evidence, path }.agreed()
}

/// Whether the link of a path was degraded when its probes last had replies.
pub fn was_degraded(policy: &Policy, evidence: &Evidence, path: &PathId) -> bool {
    let probes = policy.probes.iter().filter(|probe| probe.measures() == Some(path));
    let facts =
        probes.flat_map(|probe| evidence.nodes.values().filter_map(|facts| facts.probes.get(&probe.id)));
    facts.filter_map(|fact| fact.line.as_ref()).any(LineQuality::is_bad)
}

/// What any observer has against a path.
pub(super) fn caveat(policy: &Policy, evidence: &Evidence, path: &Path) -> Option<Caveat> {
    let measured = Measured { policy, evidence, path };
    let lines = measured.observers().iter().flat_map(|node| measured.by(*node));
    lines.filter_map(|(probe, line)| Caveat::of(probe, line)).max()
}

/// What the probes of a path that is `Up` can say about a fault that it may share with another one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Trouble {
    /// How long ago it began to lose packets in a row, while it does so and for a moment afterwards.
    pub began_ms: Option<u64>,
    /// Its line is so long that it may show a fault so much later than another path is `Down`.
    pub shows_after_ms: u64,
}

pub(super) fn trouble(policy: &Policy, evidence: &Evidence, path: &Path) -> Trouble {
    let measured = Measured { policy, evidence, path };
    let pings = measured.observers().iter().flat_map(|node| measured.facts(*node));
    let of_pings = pings.filter_map(|(_, fact)| fact.trouble_ms).min();

    let subject = Subject::Path(path.id.clone());
    let sessions: Vec<_> = policy.probes_of(&subject).filter(|probe| probe.kind == ProbeKind::Bfd).collect();
    let in_state_ms = |state: Verdict| {
        let facts = sessions
            .iter()
            .filter_map(|probe| evidence.nodes.get(probe.observers.first()?)?.probes.get(&probe.id));
        facts.filter(|fact| fact.state == state).map(|fact| fact.for_ms).min()
    };
    let up_ms = in_state_ms(Verdict::Up);
    // On a line that loses packets, the path stays `Up` without its session.
    let of_session = in_state_ms(Verdict::Down).filter(|ms| *ms < BLIP_ENDS_MS);

    let round_trip_ms = measured.agreed().map_or(0, |line| line.round_trip_us / 1_000);
    let is_long = !sessions.is_empty() && round_trip_ms >= LONG_LINE_MS;
    let shows_after_ms = match (is_long, up_ms) {
        // The pings of two gateways are up to an interval apart. On a long line, that is more than lies between the first losses and `Down`.
        (false, _) if round_trip_ms >= LONG_LINE_MS => {
            let pings = policy.probes_of(&subject).filter(|probe| probe.measures().is_some());
            pings.map(|probe| probe.interval_ms / 2).min().unwrap_or(0)
        }
        (false, _) => 0,
        (true, Some(_)) => round_trip_ms / 2,
        // Its session is withdrawn, so only its pings can show the fault.
        (true, None) => round_trip_ms,
    };
    Trouble {
        began_ms: of_pings.or(of_session).or(up_ms.filter(|ms| is_long && *ms < TROUBLE_LINGERS_MS)),
        shows_after_ms,
    }
}

/// The grade of a line that is not good, and the reason.
pub fn flaw(policy: &Policy, evidence: &Evidence, path: &Path) -> Option<(Grade, String)> {
    let measured = Measured { policy, evidence, path };
    let (line, Path { id, limits, .. }) = (measured.agreed()?, path);
    let why = match measured.grade(line) {
        Grade::Good => return None,
        Grade::OnProbation => {
            let good = HumanMs(line.good_for_s.saturating_mul(1_000));
            let needed = HumanMs(policy.timing.probation_ms(line.times_bad));
            format!("the link of {id} was degraded; it has been good for {good}, and must be for {needed}")
        }
        Grade::Bad if line.lossy.is_some() => {
            let limit = limits.max_loss_permille.map_or("off".to_owned(), percent);
            format!("{id} loses {} of its probes (max_loss: {limit})", percent(line.loss_permille))
        }
        Grade::Bad => {
            let limit = limits.max_round_trip_ms.map_or("off".to_owned(), |ms| HumanMs(ms).to_string());
            format!(
                "a round trip through {id} takes {} (max_round_trip: {limit})",
                round_trip(line.round_trip_us)
            )
        }
    };
    Some((measured.grade(line), why))
}

/// Whether the line of `other` is neither bad nor full, and is clearly better in what makes the line of `bad` bad.
pub fn is_clearly_better(policy: &Policy, evidence: &Evidence, other: &Path, bad: &Path) -> bool {
    let [other, bad] = [other, bad].map(|path| Measured { policy, evidence, path });
    let is_beaten = |line: &LineQuality| {
        other.most(|node| other.by(node).map(|(probe, own)| beats(probe, own, line)).min() == Some(true))
    };
    bad.most(|node| bad.by(node).any(|(_, line)| is_beaten(line))) || planted(Bug::AnyLineIsBetter)
}

fn beats(probe: &Probe, line: &LineQuality, bad: &LineQuality) -> bool {
    let loses_less = || {
        let (spell, own) = (bad.lossy?, line.losses.as_ref()?);
        let worse = Tally::of_newest(bad.losses.as_ref()?, spell.probes);
        let meanwhile = Tally::of_newest(own, spell.for_ms / probe.interval_ms.max(1));
        Some(
            Tally::of_newest(own, u64::MAX).is_below(worse, APART)
                && meanwhile.is_below(worse, APART_MEANWHILE),
        )
    };
    let is_faster = bad.slow && line.round_trip_us <= bad.round_trip_us / 3 * 2;
    !(line.is_bad() || line.full || line.few_answers) && (is_faster || loses_less() == Some(true))
}

#[derive(Clone, Copy)]
struct Tally {
    lost: u128,
    sent: u128,
}

impl Tally {
    fn of_newest(losses: &Losses, probes: u64) -> Self {
        let sent = u128::from(probes.min(losses.probes.into()));
        let lost = losses.lost.iter().filter(|after| u128::from(**after) < sent).count();
        Self { lost: sent.min(lost as u128), sent }
    }

    /// At most half the loss of the other, by the z-test for two proportions. It has no fractions, so all processors agree.
    fn is_below(self, other: Self, z_squared: u128) -> bool {
        let (own, others) = (self.lost * other.sent, other.lost * self.sent);
        let (lost, sent) = (self.lost + other.lost, self.sent + other.sent);
        2 * own <= others
            && (others - own).pow(2) * sent > z_squared * lost * (sent - lost) * self.sent * other.sent
    }
}
