//! The part of the real state that the model uses.

use super::bounds::TICK_MS;
use super::entry::{Act, Id};
use super::reference;
use super::short_list::ShortList;
use arbiter_core::command::{Action, Mode};
use arbiter_core::ids::IntentId;
use arbiter_core::state::{ClusterState, Unsettled};

/// An unsettled intent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Doubt {
    pub id: Id,
    pub act: Act,
    /// It may be settled when it has been known for more than this many ticks.
    pub wait: u8,
}

/// The state after a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Facts {
    /// The current epoch.
    pub epoch: u8,
    /// The term of the current epoch.
    pub term: u8,
    /// The leader of the current epoch: 0, 1 or 2.
    pub node: u8,
    /// The highest intent number of the current epoch.
    pub last_intent: u8,
    /// The unsettled intents.
    pub doubts: ShortList<Doubt, 4>,
    pub paused: bool,
    /// The cluster is in observe mode.
    pub observing: bool,
    /// The gateway whose slot is open.
    pub slot: Option<u8>,
    pub policy: u8,
    /// τ in ticks, by the current policy.
    pub window: u8,
    /// W in ticks, by the current policy: how long an intent of this moment would have to be known.
    pub wait: u8,
    /// Gateways whose instance is no longer in the policy.
    pub dropped: [bool; 2],
    /// Gateways that the current leader may start, if they are stopped.
    pub startable: [bool; 2],
}

impl Facts {
    pub fn doubts_instance(&self, gateway: u8) -> bool {
        let acts = [Act::Stop(gateway), Act::Start(gateway)];
        self.doubts.iter().any(|doubt| acts.contains(&doubt.act))
    }
}

pub fn small(number: u64) -> u8 {
    u8::try_from(number).unwrap_or(u8::MAX)
}

/// All names in the model end with their number.
fn number(name: &str) -> u8 {
    name.bytes().next_back().map_or(0, |digit| digit - b'0')
}

fn doubt(state: &ClusterState, (id, doubt): (&IntentId, &Unsettled)) -> Doubt {
    Doubt {
        id: Id { epoch: small(id.epoch.0), number: small(id.number) },
        act: match &doubt.intent.action {
            Action::SetRoute { key, path, .. } if *key == Some(reference::key(&state.policy, 1)) => {
                Act::Route(number(path.as_str()))
            }
            Action::SetRoute { path, .. } => Act::Other(number(path.as_str())),
            Action::Stop { instance, .. } => Act::Stop(number(instance.as_str())),
            Action::Start { instance, .. } => Act::Start(number(instance.as_str())),
        },
        wait: small(doubt.wait_ms / TICK_MS),
    }
}

/// Finds routes by their table and gateways by their instance, because names may change. `startable` is filled in by the ledger, which can
/// call `apply`.
pub fn of(state: &ClusterState) -> Facts {
    Facts {
        epoch: small(state.tenure.epoch.0),
        term: small(state.tenure.term.0),
        node: small(state.tenure.node.0 - 1),
        last_intent: small(state.tenure.last_intent),
        doubts: state.unsettled.iter().map(|it| doubt(state, it)).collect(),
        paused: state.overrides.pause.is_some(),
        observing: state.overrides.mode == Mode::Observe,
        slot: state.slot.as_ref().map(|slot| number(slot.instance.as_str())),
        policy: small(state.policy_version.0),
        window: small(state.policy.timing.dispatch_window_ms / TICK_MS),
        wait: small(state.policy.timing.takeover_wait_ms() / TICK_MS),
        dropped: [1, 2].map(|n| state.policy.gateway_of_instance(&reference::instance(n)).is_none()),
        startable: [false; 2],
    }
}
