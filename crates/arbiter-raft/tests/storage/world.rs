//! The cluster in the log of the fixture: its policy and the evidence.

pub use arbiter_reference::{eni, gateway, healthy, route, tunnel};

use arbiter_core::command::{Action, Cause};
use arbiter_core::evidence::{Evidence, InstanceState, ProbeFact, Verdict};
use arbiter_core::policy::{Policy, Route, Subject};
use arbiter_reference::{instance, probe, without_probes};

/// Two gateways and a witness, two routes, two paths.
pub fn policy() -> Policy {
    Policy {
        probes: vec![
            probe("inner-1", Subject::Path(tunnel(1)), &[1], "169.254.100.1"),
            probe("inner-2", Subject::Path(tunnel(2)), &[2], "169.254.200.1"),
            probe("gateway-1", Subject::Gateway(gateway(1)), &[2, 3], "172.16.1.157"),
            probe("gateway-2", Subject::Gateway(gateway(2)), &[1, 3], "172.16.2.126"),
        ],
        ..without_probes()
    }
}

/// The same policy, with routes that follow another cluster.
pub fn following() -> Policy {
    let mut policy = policy();
    policy.paths[0].follows = Some("cloud-1".into());
    policy.routes[0].follows = Some("cloud-route-1".into());
    policy
}

/// A gateway is dead: its node is silent, all others report it as down, and its instance has the given state.
pub fn dead(policy: &Policy, n: u64, state: InstanceState) -> Evidence {
    let mut evidence = healthy(policy);
    let for_ms = 300_000;
    for (id, facts) in &mut evidence.nodes {
        if id.0 == n {
            facts.age_ms = Some(for_ms);
        } else {
            let down = ProbeFact::new(Verdict::Down, for_ms);
            facts.probes.insert(format!("gateway-{n}").as_str().into(), down);
        }
    }
    let host = evidence.instances.get_mut(&gateway(n)).unwrap();
    (host.state, host.state_for_ms) = (state, for_ms);
    evidence
}

pub fn set(n: u64, before: u64, to: u64) -> Action {
    let key = policy().route(&route(n)).map(Route::key);
    Action::SetRoute { route: route(n), before: Some(eni(before)), path: tunnel(to), after: eni(to), key }
}

pub fn stop(n: u64) -> Action {
    Action::Stop { gateway: gateway(n), instance: instance(n), force: false }
}

pub fn start(n: u64) -> Action {
    Action::Start { gateway: gateway(n), instance: instance(n) }
}

/// All causes.
pub const CAUSES: [Cause; 20] = [
    Cause::Initial,
    Cause::Failover,
    Cause::UnknownGrace,
    Cause::Failback,
    Cause::Switchover,
    Cause::Drain,
    Cause::Pin,
    Cause::Follow,
    Cause::PolicyChange,
    Cause::DriftRepair,
    Cause::Reissue,
    Cause::TargetRefused,
    Cause::WithAddress,
    Cause::TakenBack,
    Cause::BadLine,
    Cause::Rescue,
    Cause::Remediate,
    Cause::OperatorRestart,
    Cause::ForceStop,
    Cause::StartOwed,
];
