//! The texts at the beginning of the demo, of each step, and at the end, for somebody who sees Route Arbiter for the first time.

use super::environment::{EC2_LATENCY_MS, Environment};
use super::outcome::{DemoOutcome, Permissions, Step};
use super::settings::TIMES_NOTE;
use crate::reference::GATEWAYS;
use std::collections::BTreeSet;

/// What happens in a step, in one line.
pub(super) const fn title(step: Step) -> &'static str {
    match step {
        Step::Start => "three nodes form a cluster and correct two wrong routes",
        Step::TunnelCut => "tunnel 1 fails, and its route moves to the other gateway",
        Step::TunnelHeal => "tunnel 1 works again, and its route returns",
        Step::GatewayDead => "gateway 1 dies, and its route moves to the other gateway",
        Step::GatewayRestart => "the dead gateway is stopped and started, exactly once",
        Step::GatewayHome => "gateway 1 works again, and its route returns",
        Step::LeaderKilled => "the leader dies while it moves a route, and a new leader finishes the move",
        Step::LineCut => "the connection between the gateways breaks, and nothing is changed",
        Step::LineCutOld => "the same broken connection, with two scripts that ping each other",
    }
}

/// Why a step matters, and what two scripts that ping each other do in the same situation. Their times are the medians of
/// docs/benchmarks.md.
pub(super) const fn explanation(step: Step) -> &'static str {
    match step {
        Step::Start => {
            "\
Why it matters: somebody can change a route by mistake. Route Arbiter reads the route tables again
                and again, and corrects them.
Two scripts:    each sets its own route when it starts. It does not notice later changes."
        }
        Step::TunnelCut => {
            "\
Why it matters: until its route moves, subnet private-1 can't reach the data centre.
Two scripts:    they move the route too, but need more than 6 seconds."
        }
        Step::TunnelHeal => {
            "\
Why it matters: the tunnel can fail again soon. So the route returns only after the tunnel has
                worked for a while.
Two scripts:    they move the route back at the first answer. With an unstable tunnel, the route
                moves again and again."
        }
        Step::GatewayDead => {
            "\
Why it matters: a dead gateway can't report its own failure. So both other nodes must find that it
                does not answer.
Two scripts:    the other gateway decides alone, after about 6 seconds."
        }
        Step::GatewayRestart => {
            "\
Why it matters: an instance that is stopped and started boots on another host. This helps if the
                host has failed.
Two scripts:    the other gateway stops it at once, without knowing whether it is really dead."
        }
        Step::GatewayHome => {
            "\
Why it matters: each gateway carries its own traffic again, and can replace the other one.
Two scripts:    the gateway takes its route back as soon as it has booted, even if its tunnel does
                not work yet."
        }
        Step::LeaderKilled => {
            "\
Why it matters: nobody knows whether EC2 still carries out the dead leader's call. So the new leader
                must not make a different one yet.
Two scripts:    if a script dies after it has stopped the other gateway, that gateway stays off."
        }
        Step::LineCut => {
            "\
Why it matters: each gateway seems dead to the other one, but both work. The witness reaches both.
                The demo repeats this with each node as the leader.
Two scripts:    the next step shows what they do."
        }
        Step::LineCutOld => {
            "\
Why it matters: a script can't tell a broken connection from a dead gateway. So both scripts act,
                although both gateways work."
        }
    }
}

/// What the demo runs, and which parts of it are simulated.
pub(super) fn opening(env: &Environment) -> String {
    let mut text = String::from(
        "Route Arbiter keeps the route from a VPC to a data centre on a working VPN gateway.\n\n\
         This demo has two VPN gateways. Each has its own tunnel to the data centre, 10.10.0.0/16. There are two private\n\
         subnets, each with its own route table. The home of a route is the gateway in the same zone:\n\n",
    );
    text += &format!("{:<11}{:<14}{:<14}{:<14}{}\n", "route", "table", "home", "interface", "tunnel");
    for it in GATEWAYS {
        let home = it.node.name();
        text += &format!("{:<11}{:<14}{home:<14}{:<14}{}\n", it.route, it.table, it.interface, it.tunnel);
    }
    text += &format!(
        "\nThree nodes run: one on each gateway, and a witness. One of them is the leader. It changes a route only after a\n\
         majority of the nodes has agreed.\n\n\
         Real:       three arbiterd processes, Raft over gRPC, TCP probes, the AWS SDK over HTTP.\n\
         Simulated:  the EC2 API at {} ({EC2_LATENCY_MS} ms for each call), the hosts, the tunnels, and the\n\
         \x20           connections between the nodes. Everything runs on this machine.\n\n\
         {TIMES_NOTE}\n\n\
         Each step succeeds only if its result is visible in EC2's route tables, in EC2's log of calls, and in the status\n\
         of the nodes.",
        env.endpoint.url(),
    );
    text
}

/// How the demo ended, and what it has shown.
pub(super) fn closing(outcome: &DemoOutcome) -> String {
    let mut text = String::from("\n── summary ──\n");
    for step in &outcome.steps {
        let result = if step.ok { "OK" } else { "FAILED" };
        text += &format!(
            "{:<17}{result:<8}{:>6.1} s  {}\n",
            step.name.name(),
            seconds(step.ms),
            title(step.name)
        );
    }
    text += &permissions_line(&outcome.permissions);
    if !outcome.ok {
        return text
            + "\nThe demo FAILED: not every expected result was observed. The lines above say what was missing.";
    }
    text += "\n\
        Why two scripts are dangerous: they watch only each other, so they can't tell a dead gateway from a broken\n\
        connection. When the connection broke, each took over the other's route and stopped the other gateway,\n\
        although both gateways worked.\n\n\
        Why Route Arbiter is safe: no node decides alone. When the same connection broke, the witness still reached\n\
        both gateways, so nothing was moved or stopped. When the leader died during a call to EC2, the new leader\n\
        found this call in the log and finished the move. Any different change to this route had to wait until the\n\
        old call could no longer take effect.\n\n\
        So at most one leader changed the route tables at any time. EC2's own log of calls shows this.";
    text
}

/// Which of their permissions the nodes have needed, in one line.
fn permissions_line(permissions: &Permissions) -> String {
    let Permissions { used, unused, refused } = permissions;
    let list = |what: &str, actions: &BTreeSet<String>| {
        let names: Vec<_> = actions.iter().map(String::as_str).collect();
        if names.is_empty() { String::new() } else { format!("; {what}: {}", names.join(", ")) }
    };
    format!(
        "EC2 permits the nodes only what deploy/iam-policy.json allows. They needed {} of its {} actions{}{}\n",
        used.len(),
        used.len() + unused.len(),
        list("not needed", unused),
        list("REFUSED", refused),
    )
}

#[expect(clippy::cast_precision_loss, reason = "a step takes minutes at most, far below the limit of f64")]
fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}
