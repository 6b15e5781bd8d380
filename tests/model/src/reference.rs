//! The policy of the modelled clusters, and their evidence: two gateways, a witness, and one route over two tunnels.
//!
//! There are no limits on stops and moves, and no cooldowns, unless a setting tests them.

use super::bounds::{Setting, TICK_MS};
use arbiter_core::evidence::{Evidence, InstanceState, ProbeFact, Verdict};
use arbiter_core::ids::{GatewayId, InstanceId, NodeId, PathId, PolicyVersion, RouteId, RouteKey};
use arbiter_core::policy::{Policy, Remediation, Subject, Target, Timing};
use arbiter_reference::{LONG_MS, a_route, probe, tunnel};

/// How many moves a route may make with [`Setting::Moves`]. This is one more than the number of its own intents that are remembered.
pub const MOVES: u8 = 33;

/// The table and destination of a route, whatever its name is. Route 2 moves in the same batch as route 1.
pub fn key(policy: &Policy, n: u8) -> RouteKey {
    if let Some((address, _)) = policy.addresses().next().filter(|_| n == 1) {
        return address.key();
    }
    RouteKey { table: format!("rtb-{n:08x}"), destination: "10.10.0.0/16".to_owned(), host: None }
}

/// The first name of this gateway.
pub fn gateway(n: u8) -> GatewayId {
    arbiter_reference::gateway(n.into())
}

/// The name of this gateway's instance in this policy.
pub fn gateway_now(policy: &Policy, n: u8) -> GatewayId {
    policy.gateway_of_instance(&instance(n)).map_or_else(|| gateway(n), |gateway| gateway.id.clone())
}

pub fn instance(n: u8) -> InstanceId {
    arbiter_reference::instance(n.into())
}

pub fn path(n: u8) -> PathId {
    tunnel(n.into())
}

pub fn target(n: u8) -> Target {
    arbiter_reference::eni(n.into())
}

pub fn policy(setting: Setting) -> Policy {
    let two = matches!(setting, Setting::Batches | Setting::Renames);
    let probes = [(1, [2, 3]), (2, [1, 3])].map(|(n, others)| {
        [
            probe(&format!("far-end-{n}"), Subject::Path(tunnel(n)), &[n], "127.0.0.1"),
            probe(
                &format!("gateway-{n}"),
                Subject::Gateway(arbiter_reference::gateway(n)),
                &others,
                "127.0.0.1",
            ),
        ]
    });
    let mut policy = Policy {
        // The home of both is tunnel-1.
        routes: (1..=1 + u64::from(two)).map(|n| a_route(n, &[1, 2])).collect(),
        probes: probes.into_iter().flatten().collect(),
        timing: timing(setting),
        remediation: remediation(setting),
        ..arbiter_reference::without_probes()
    };
    if setting == Setting::Address {
        arbiter_reference::share_address(&mut policy);
        policy.routes.truncate(1);
    }
    policy
}

fn timing(setting: Setting) -> Timing {
    Timing {
        dispatch_window_ms: TICK_MS,
        call_timeout_ms: TICK_MS,
        stall_allowance_ms: TICK_MS,
        clock_rate_error_ppm: 1,
        freeze_moves: match setting {
            Setting::Freeze => 1,
            Setting::Moves => MOVES.into(),
            _ => 1_000,
        },
        // No path is `Up` for so long that a frozen route may leave for it.
        freeze_window_ms: 100 * LONG_MS,
        ..Timing::default()
    }
}

fn remediation(setting: Setting) -> Remediation {
    let only_in = |strict: Setting| if setting == strict { LONG_MS } else { 0 };
    Remediation {
        remediate_after_ms: 1_000,
        cooldown_ms: only_in(Setting::Cooldown),
        attempts: if setting == Setting::Budget { 1 } else { 100 },
        boot_grace_ms: only_in(Setting::BootGrace),
        force_stop_after_ms: only_in(Setting::LateStops),
        ..Remediation::default()
    }
}

/// The policy that an operator may apply under this version. Odd versions have the first policy again.
pub fn next_policy(setting: Setting, version: PolicyVersion) -> Policy {
    let mut policy = policy(setting);
    if version.0 % 2 == 1 {
        return policy;
    }
    match setting {
        Setting::Drops => {
            policy.gateways.truncate(1);
            policy.paths.truncate(1);
            policy.probes.truncate(2);
            for route in policy.routes.iter_mut() {
                route.paths.truncate(1);
            }
        }
        Setting::Returns => policy.routes.clear(),
        Setting::Renames => change_names(&mut policy),
        Setting::Installs => {
            policy.gateways[0].instance = instance(3);
            policy.gateways[0].interface = target(3).to_string();
            policy.paths[0].target = target(3);
        }
        _ => policy.timing.dispatch_window_ms = 10,
    }
    policy
}

/// Exchanges the names of the two routes, and of the two gateways.
fn change_names(policy: &mut Policy) {
    let other = |id: &GatewayId| gateway(if *id == gateway(1) { 2 } else { 1 });
    let mut names: Vec<RouteId> = policy.routes.iter().rev().map(|route| route.id.clone()).collect();
    for (route, name) in policy.routes.iter_mut().zip(names.drain(..)) {
        route.id = name;
    }
    for gateway in &mut policy.gateways {
        gateway.id = other(&gateway.id);
    }
    for gateway in policy.paths.iter_mut().filter_map(|path| path.gateway.as_mut()) {
        *gateway = other(gateway);
    }
    for probe in &mut policy.probes {
        if let Subject::Gateway(gateway) = &mut probe.subject {
            *gateway = other(gateway);
        }
    }
}

/// Everything works, and the route is observed on this path. All of it was seen at this moment.
pub fn healthy(policy: &Policy, on: u8) -> Evidence {
    let mut evidence = arbiter_reference::healthy(policy);
    evidence.nodes.values_mut().for_each(|facts| facts.age_ms = Some(0));
    evidence.instances.values_mut().for_each(|facts| facts.age_ms = 0);
    evidence.routes.values_mut().for_each(|facts| (facts.age_ms, facts.target) = (0, Some(target(on))));
    evidence
}

/// The path on which the route is observed is `Down`. An address leaves only a dead gateway without waiting for its tunnel to open.
pub fn path_fails(policy: &Policy, on: u8) -> Evidence {
    let mut evidence =
        if policy.addresses().next().is_some() { dead(policy, on) } else { healthy(policy, on) };
    evidence.routes.values_mut().for_each(|facts| facts.target = Some(target(on)));
    all_say_down(&mut evidence, policy, &Subject::Path(path(on)));
    evidence
}

/// The gateway's node is silent, and all others report the gateway as down. Such evidence may be old when it is used.
pub fn dead(policy: &Policy, gateway_number: u8) -> Evidence {
    let mut evidence = healthy(policy, 3 - gateway_number);
    all_say_down(&mut evidence, policy, &Subject::Gateway(gateway_now(policy, gateway_number)));
    if let Some(facts) = evidence.nodes.get_mut(&NodeId(gateway_number.into())) {
        facts.age_ms = Some(LONG_MS);
    }
    evidence
}

/// The gateway is dead and both tunnels are down, so that its route has no better path.
pub fn dead_and_tunnels_down(policy: &Policy, gateway_number: u8) -> Evidence {
    let mut evidence = dead(policy, gateway_number);
    for tunnel in [1, 2] {
        all_say_down(&mut evidence, policy, &Subject::Path(path(tunnel)));
    }
    evidence
}

/// The gateway's instance is stopped.
pub fn found_stopped(policy: &Policy, gateway_number: u8) -> Evidence {
    with_instance_stopped(dead(policy, gateway_number), policy, gateway_number)
}

/// Probes see the gateway, but EC2's state is from before its start.
pub fn seen_before_it_runs(policy: &Policy, gateway_number: u8) -> Evidence {
    with_instance_stopped(healthy(policy, 1), policy, gateway_number)
}

fn with_instance_stopped(mut evidence: Evidence, policy: &Policy, gateway_number: u8) -> Evidence {
    if let Some(facts) = evidence.instances.get_mut(&gateway_now(policy, gateway_number)) {
        facts.state = InstanceState::Stopped;
    }
    evidence
}

fn all_say_down(evidence: &mut Evidence, policy: &Policy, subject: &Subject) {
    for probe in policy.probes.iter().filter(|probe| probe.subject == *subject) {
        for observer in &probe.observers {
            if let Some(facts) = evidence.nodes.get_mut(observer) {
                let down = ProbeFact::new(Verdict::Down, LONG_MS);
                facts.probes.insert(probe.id.clone(), down);
            }
        }
    }
}
