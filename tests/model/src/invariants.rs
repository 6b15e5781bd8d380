//! The guarantees that the model checks. They are checked by the entries of the log, independently of `apply`.

use super::bounds::{CALL, Setting};
use super::entry::End;
use super::entry::{Act, Entry, Id, Kind, Order, PlannedAction};
use super::ledger::Ledger;
use super::world::{Call, World};

/// A violated guarantee, as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation(pub String);

/// Checks a call that is being sent.
pub fn initiates(
    world: &mut World,
    planned: &PlannedAction,
    index: u8,
    ledger: &Ledger,
) -> Option<Violation> {
    let id = planned.id;
    let broken = |violated: String| Some(Violation(violated));
    let entry = ledger.entry(world.committed, index);
    if !entry.is_some_and(|entry| entry.kind.actions().any(|it| it == *planned)) {
        return broken(format!("S2: the call of intent {id} is sent, but the intent is not committed"));
    }
    if !planned.carried {
        return broken(format!("S2: the call of intent {id} is sent, but its evidence does not support it"));
    }
    let is_older = newer_call_sent(world, planned.act, index, &format!("the call of intent {id} is sent"));
    if let Some(violation) = is_older.or_else(|| not_quiet(world, planned.act, &format!("{id}"))) {
        return Some(violation);
    }
    if let Some(violated) = forbidden_by_log(world, planned, index, ledger) {
        return broken(violated);
    }
    let newest = &mut world.initiated[planned.act.place()];
    *newest = (*newest).max(index);
    None
}

/// What the entries before an intent forbid.
fn forbidden_by_log(world: &World, planned: &PlannedAction, index: u8, ledger: &Ledger) -> Option<String> {
    let setting = world.left.setting;
    let before = || ledger.entries(world.committed).filter(move |(at, ..)| *at < index);
    let any = |is: &dyn Fn(Entry) -> bool| before().any(|(_, entry, _)| is(entry));
    let id = planned.id;
    match planned.act {
        Act::Route(path) => {
            if let Some((_, _, log)) = ledger.entries(world.committed).find(|(at, ..)| *at == index) {
                // An open slot alone forbids nothing here: the other path of a modelled route is always `Down`.
                if ledger.facts(log).doubts.iter().any(|doubt| doubt.act == Act::Stop(path)) {
                    return Some(format!(
                        "S4: intent {id} moves the route to strongswan-{path}, which is being stopped"
                    ));
                }
            }
            let back = |entry: Entry| entry.kind.does(Act::Route(3 - path));
            // After an odd number of moves, the route is on tunnel-2.
            let too_often =
                setting == Setting::Freeze && any(&back) || setting == Setting::Moves && path == 1;
            too_often.then(|| format!("S4: intent {id} moves the route more often than the limit allows"))
        }
        Act::Stop(gateway) => {
            // A stop that EC2 refused, or that was not sent, does not count.
            let missed = |id: Id| {
                any(
                    &|entry| matches!(entry.kind, Kind::Outcome { id: of, end: End::Failed | End::NotSent, .. } if of == id),
                )
            };
            let stop = |entry: Entry| entry.kind.actions().any(|it| it.act == planned.act && !missed(it.id));
            let close = |entry: Entry| matches!(entry.kind, Kind::Close { gateway: it, .. } if it == gateway);
            let drain = |entry: Entry| matches!(entry.kind, Kind::Operator { order: Order::Drain(it), .. } if it == gateway);
            let started = |entry: Entry| match entry.kind {
                Kind::Outcome { id, end: End::Done, .. } => {
                    any(&|entry| entry.kind.actions().any(|it| it.id == id && it.act == Act::Start(gateway)))
                }
                _ => false,
            };
            let what = format!("intent {id} stops strongswan-{gateway}");
            if setting == Setting::Budget && any(&stop) {
                return Some(format!("S5: {what} more often than the limit allows"));
            }
            if setting == Setting::Cooldown && any(&close) {
                return Some(format!("S5: {what} before its cooldown is over"));
            }
            if setting == Setting::BootGrace && any(&started) {
                return Some(format!("S5: {what} while it may still be booting"));
            }
            any(&drain).then(|| format!("S5: {what}, although an operator has drained it"))
        }
        Act::Start(_) | Act::Other(_) => None,
    }
}

/// Checks a call that takes effect.
pub fn lands(world: &mut World, call: &Call, ledger: &Ledger) -> Option<Violation> {
    let within = call.age <= CALL;
    let what = format!("the call of intent {} takes effect", call.id);
    let is_older = newer_call_sent(world, call.act, call.index, &what).filter(|_| within);
    if let Some(violation) = is_older.or_else(|| not_quiet(world, call.act, &format!("{}", call.id))) {
        return Some(violation);
    }
    match call.act {
        Act::Route(path) => world.table = path,
        Act::Other(_) => {}
        Act::Start(gateway) => world.stopped[usize::from(gateway - 1)] = false,
        Act::Stop(gateway) => {
            let other = 3 - gateway;
            if world.stopped[usize::from(other - 1)] {
                return Some(Violation(format!(
                    "S5: strongswan-{gateway} is stopped while strongswan-{other} is stopped too"
                )));
            }
            let outside = ledger.facts(world.committed).slot != Some(gateway);
            if outside && world.left.setting != Setting::VeryLateStops {
                return Some(Violation(format!(
                    "S5: a stop of strongswan-{gateway} takes effect after its slot has closed"
                )));
            }
            world.stopped[usize::from(gateway - 1)] = true;
        }
    }
    None
}

/// Stricter than S1: even within one epoch, no older call may follow a newer one with another target.
fn newer_call_sent(world: &World, act: Act, index: u8, what: &str) -> Option<Violation> {
    let newer = world.initiated[act.contrary()];
    (newer > index).then(|| {
        Violation(format!(
            "S1: {what} ({act}, log index {index}) after a newer call with another target (log index {newer})"
        ))
    })
}

fn not_quiet(world: &World, act: Act, id: &str) -> Option<Violation> {
    let named = matches!(act, Act::Start(gateway) if gateway == world.named);
    (world.quiet && !named).then(|| {
        Violation(format!("S3: the call of intent {id} ({act}) comes after the pause was reported quiet"))
    })
}

/// What must hold in every state: a stopped gateway has an open slot or an unsettled intent. If nothing is unsettled, it can be started.
pub fn at_rest(world: &World, ledger: &Ledger) -> Option<Violation> {
    let facts = ledger.facts(world.committed);
    for (place, gateway) in (1..=2).enumerate() {
        let given_up = facts.dropped[place] && world.left.setting == Setting::Replaces;
        let at_work = facts.doubts_instance(gateway) || given_up;
        if !world.stopped[place] || at_work {
            continue;
        }
        if !facts.startable[place] {
            return Some(Violation(format!(
                "S5: strongswan-{gateway} stays stopped, because `apply` refuses its start"
            )));
        }
        if facts.slot != Some(gateway) && world.left.setting != Setting::VeryLateStops {
            return Some(Violation(format!(
                "S5: strongswan-{gateway} stays stopped, because its slot is closed"
            )));
        }
    }
    None
}
