//! The detours of a gateway. The product decides on them, and the kernel and the link are simulated.

use super::dice::Dice;
use super::packets::{Entry, Hop, SITES, host};
use super::policy::{GATEWAYS, gateway_address};
use super::shared_tunnel::Process;
use super::sim::Sim;
use super::truth::number_of;
use arbiter_core::destination::Destination;
use arbiter_core::detour::{Detours, Sight, Tunnel, detours, in_words, spared};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::NodeId;
use arbiter_core::report::Detour;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often `arbiterd` decides if no probe changes: while something is wrong, and otherwise. The real one also wakes at each log entry.
const BUSY_EVERY: Duration = Duration::from_millis(200);
const IDLE_EVERY: Duration = Duration::from_secs(1);

/// The pings over the link are `Down` after this time.
const LINK_DOWN_AFTER: Duration = Duration::from_secs(3);

/// Whether this run has detours. The reference case has none, and no receivers.
pub(super) fn are_drawn(sim: &Sim) -> bool {
    !sim.policy.receivers.is_empty() && Dice::new(sim.seed, 14).chance(500)
}

/// Sets the detours until the process ends.
pub(super) async fn keep(sim: Arc<Sim>, process: Process) {
    let (node, mut transitions) = (process.node, process.prober.transitions());
    let other = GATEWAYS[usize::from(node == GATEWAYS[0])];
    let (mut present, mut link_answered) = (Detours::new(), Instant::now());
    while let Ok(snapshot) = process.control.snapshot().await {
        sim.net.thawed(node).await;
        let (policy, probes) = (&snapshot.state.policy, process.prober.snapshot());
        if !sim.net.is_cut(node, other) && !sim.truth.host_is_dead(other) {
            link_answered = Instant::now();
        }
        if sim.truth.detours(node).is_empty() {
            present.clear();
        }
        let mut is_busy = false;
        if let Some(gateway) = policy.gateway_of_node(node) {
            let own = policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(&gateway.id));
            let tunnels: BTreeMap<_, _> =
                own.map(|it| (it.id.clone(), Tunnel::seen_by(node, policy, &it.id, &probes))).collect();
            let link = if link_answered.elapsed() < LINK_DOWN_AFTER { Verdict::Up } else { Verdict::Down };
            let sight = Sight {
                state: &snapshot.state,
                gateway,
                address: Some(gateway_address(node.0).into()),
                tunnels: &tunnels,
                host_ends: snapshot
                    .plan
                    .gateways
                    .get(&gateway.id)
                    .is_some_and(|it| it.verdict == Verdict::Down),
                paths: &snapshot.plan.paths,
                links: &policy.gateway_of_node(other).map(|it| (it.id.clone(), link)).into_iter().collect(),
            };
            let wanted = detours(&sight, &present);
            is_busy = !wanted.is_empty() || tunnels.values().any(|it| *it == Tunnel::Fails);
            if wanted != present {
                sim.tape.say(format!("the detours of node {node}: {:?}", in_words(&wanted)));
            }
            process.control.report_detour(Detour { through: in_words(&wanted), ..Detour::default() });
            present = wanted;
        }
        set(&sim, node, other, &present, policy);
        tokio::select! {
            biased;
            _ = transitions.changed() => {}
            () = sleep(if is_busy { BUSY_EVERY } else { IDLE_EVERY }) => {}
        }
    }
}

fn set(sim: &Sim, node: NodeId, other: NodeId, wanted: &Detours, policy: &arbiter_core::policy::Policy) {
    // The kernel has a route into the tunnel of each site but the last, whose network may contain the others.
    let routed = (0..SITES - 1).filter_map(|site| Destination::of_ipv4((host(site, 0), 16)));
    let spared = spared(policy, wanted, &routed.collect());
    let through = wanted.keys().filter_map(|it| Entry::new(&it.to_string(), Hop::Gateway(number_of(other)?)));
    sim.truth.set_detours(
        node,
        through.chain(spared.iter().filter_map(|it| Entry::new(&it.to_string(), Hop::Throw))).collect(),
    );
}
