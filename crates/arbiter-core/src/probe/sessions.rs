//! What the BFD session of a path and its pings say about each other.
//!
//! Each of them can fail on a line that works. A router may answer only a few pings, and a congested link may hold up the packets of a session.
//! The node reports a probe as `Down` only if the other kind does not explain that.

use super::ProbeStatus;
use super::machine::TROUBLE_LINGERS_MS;
use crate::evidence::Verdict;
use crate::ids::ProbeId;
use crate::policy::{Policy, Probe, ProbeKind, Subject};
use crate::time::MonoMs;
use crate::verdict::line::{BLIP_ENDS_MS, SESSION_RETURNS_MS};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A larger ping tests whether large packets pass, which a session can't show. With its headers, this size has the 576 bytes of RFC 791.
const SMALL_BYTES: u16 = 548;

/// Small pings that have lately lost this share compete with a large one for a limit. Without one, they lose nothing when large packets do.
const COMPETES_PERMILLE: u32 = 20;

/// If a router has ended its session in a blip, the gateway hears that within this time after it: a round trip of a long line.
const END_IS_HEARD_MS: u64 = 300;

/// Corrects the states of one node's probes.
pub fn read_together(policy: &Policy, states: &mut BTreeMap<ProbeId, ProbeStatus>) {
    for session_probe in policy.probes.iter().filter(|probe| probe.kind == ProbeKind::Bfd) {
        let Subject::Path(path) = &session_probe.subject else { continue };
        let Some(session) = states.get(&session_probe.id).cloned() else { continue };

        let pings: Vec<&Probe> =
            policy.probes.iter().filter(|probe| probe.measures() == Some(path)).collect();
        let mut is_held_up = false;
        for probe in &pings {
            let Some(ping) = states.get_mut(&probe.id) else { continue };
            if holds_up(ping, &session) {
                is_held_up = true;
                inherit_trouble(ping, &session);
            }
            accept_few_answers(ping, &session);
        }
        if session.state == Verdict::Up {
            await_limits(&pings, states);
        }
        if session.state == Verdict::Up || session.withdrawn {
            share_limits(&pings, states);
        }

        if is_held_up {
            states.insert(session_probe.id.clone(), ProbeStatus { state: Verdict::Unknown, ..session });
        }
    }
}

/// Whether the load that a ping sees explains why a session has ended. One that does not return has another cause.
fn holds_up(ping: &ProbeStatus, session: &ProbeStatus) -> bool {
    let may_return = ping.last_answer.is_some_and(|at| at.since_ms(session.since) < SESSION_RETURNS_MS);
    // Without the session, the router sends its traffic elsewhere. So only a silence that came first shows a cut or a blip.
    let may_be_cut = ping.silence.is_some_and(|silence| {
        silence.from < session.since && session.since.since_ms(silence.until) < END_IS_HEARD_MS
    });

    session.state == Verdict::Down && may_return && ping.state == Verdict::Up && ping.congested && !may_be_cut
}

/// The load also rises when a line returns from a blip. So the end of the session may still be a fault that another path has shared.
fn inherit_trouble(ping: &mut ProbeStatus, session: &ProbeStatus) {
    if ping.last_answer.is_some_and(|at| at.since_ms(session.since) < BLIP_ENDS_MS) {
        ping.trouble_since.get_or_insert(session.since);
    }
}

/// A ping that is answered now and then is `Up` while the session lives.
fn accept_few_answers(ping: &mut ProbeStatus, session: &ProbeStatus) {
    let Some(since) = ping.few_answers_since else { return };
    if session.state == Verdict::Down {
        // The path has worked until then.
        ping.since = ping.since.max(session.since);
        return;
    }
    if session.state != Verdict::Up && !session.withdrawn {
        return;
    }

    ping.state = Verdict::Up;
    ping.since = since;
    // The first answers after a blip can look like a limit, and another path may have shared that blip.
    let is_just_back = session.state == Verdict::Up
        && ping.last_answer.is_some_and(|at| at.since_ms(session.since) < TROUBLE_LINGERS_MS);
    ping.trouble_since.take_if(|_| !is_just_back);
    if let Some(line) = &mut ping.line {
        line.few_answers = true;
        line.loss_permille = ping.loss_permille;
    }
}

/// While other packets arrive, lost pings raise no doubt. They are `Unknown` until the first answer under a limit is due, and then `Down`.
/// Large ones are `Down` at once if the same target answers all small ones.
fn await_limits(pings: &[&Probe], states: &mut BTreeMap<ProbeId, ProbeStatus>) {
    let is_large =
        |probe: &Probe| matches!(probe.kind, ProbeKind::Icmp { size_bytes, .. } if size_bytes > SMALL_BYTES);
    let suffers = |ping: &ProbeStatus| ping.may_be_limited || ping.loss_permille >= COMPETES_PERMILLE;
    let small = pings.iter().filter(|probe| !is_large(probe) && states.get(&probe.id).is_some_and(suffers));
    let losing_small_ones: Vec<IpAddr> = small.map(|probe| probe.target).collect();

    for probe in pings {
        let Some(ping) = states.get_mut(&probe.id).filter(|ping| ping.may_be_limited) else { continue };
        ping.doubtful = false;
        if ping.state == Verdict::Down && losing_small_ones.contains(&probe.target) {
            ping.state = Verdict::Unknown;
        }
    }
}

/// All pings of one router draw on the same limit, and one of them can use it up. So if one has found a limit, it answers for the others.
fn share_limits(pings: &[&Probe], states: &mut BTreeMap<ProbeId, ProbeStatus>) {
    let pings = || pings.iter().filter(|probe| matches!(probe.kind, ProbeKind::Icmp { .. }));
    let limited = pings().filter_map(|probe| {
        let ping = states.get(&probe.id).filter(|ping| ping.state == Verdict::Up)?;
        ping.line.as_ref().filter(|line| line.few_answers)?;
        Some((probe.target, (ping.since, ping.last_answer)))
    });
    let limits: BTreeMap<IpAddr, (MonoMs, Option<MonoMs>)> = limited.collect();

    for probe in pings() {
        let Some((since, last_answer)) = limits.get(&probe.target) else { continue };
        let Some(ping) = states.get_mut(&probe.id) else { continue };
        if ping.state != Verdict::Up && ping.last_answer.is_some() {
            (ping.state, ping.since, ping.trouble_since) = (Verdict::Up, *since, None);
            ping.last_answer = ping.last_answer.max(*last_answer);
        }
    }
}

/// Whether a session has come, gone or changed its state.
pub fn have_other_states(
    before: &BTreeMap<ProbeId, ProbeStatus>,
    now: &BTreeMap<ProbeId, ProbeStatus>,
) -> bool {
    let state = |status: &ProbeStatus| (status.state, status.trouble_since.is_some());
    !before.keys().eq(now.keys()) || !before.values().map(state).eq(now.values().map(state))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_answers_hide_the_trouble_of_a_path_only_when_its_session_has_lasted() {
        let session = ProbeStatus { state: Verdict::Up, since: MonoMs(10_000), ..ProbeStatus::default() };
        let blip = Some(MonoMs(9_000));

        for (answered_ms, expected) in [(10_070, blip), (12_000, None)] {
            let answered = Some(MonoMs(answered_ms));
            let mut ping = ProbeStatus {
                few_answers_since: answered,
                last_answer: answered,
                trouble_since: blip,
                ..ProbeStatus::default()
            };
            accept_few_answers(&mut ping, &session);
            assert_eq!((ping.state, ping.trouble_since), (Verdict::Up, expected));
        }
    }
}
