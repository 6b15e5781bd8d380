//! The nemeses, which are the kinds of faults. Each lasts a while, ends its fault, and is counted under its name if it had an effect.

mod cloud;
mod half_bad;
pub(super) mod life;
mod members;
mod names;
mod network;
mod operators;
mod processes;
mod recovery;
mod role;
mod second;
mod takeover;
mod votes;
mod world;
mod writes;

use super::policy::GATEWAYS;
use super::random::Random;
use super::sim::Sim;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

pub(super) type Running = Pin<Box<dyn Future<Output = ()> + Send>>;

/// One kind of fault.
#[derive(Clone, Copy)]
pub struct Nemesis {
    /// Its effects are counted under this name.
    pub name: &'static str,
    run: fn(Arc<Sim>, Random) -> Running,
    /// For a second event: which drawn installations have what it needs.
    pub(super) fits: Option<fn(&Policy) -> bool>,
    /// It needs an everyday network, and is drawn apart from the others.
    pub(super) is_everyday: bool,
}

impl Nemesis {
    /// Whether it can have an effect with this number of nodes. In a ring of three, all nodes are neighbours.
    pub(super) fn suits(&self, nodes: u64) -> bool {
        nodes > 3 || self.name != "ring"
    }

    /// Whether so few installations have what it needs that each of them must play it. A campaign would often miss it otherwise.
    pub(super) fn is_rare(&self) -> bool {
        self.name == "crowd-on-its-way"
    }

    /// The names under which its effects are counted: its own, or one for each moment of a write at which it cuts the power.
    pub(super) fn counted(&self) -> Vec<&'static str> {
        let moments: Vec<_> = writes::counted(self.name).collect();
        if moments.is_empty() { vec![self.name] } else { moments }
    }

    /// Injects the fault, and ends it.
    pub(super) fn run(&self, sim: Arc<Sim>, random: Random) -> Running {
        (self.run)(sim, random)
    }
}

impl std::fmt::Debug for Nemesis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

macro_rules! nemeses {
    ($($name:literal => $run:path,)* ; $($event:literal if $fits:path => $play:path,)* ; $($usual:literal if $needs:path => $act:path,)*) => {
        &[
            $(Nemesis { name: $name, run: |sim, random| Box::pin($run(sim, random)), fits: None, is_everyday: false },)*
            $(Nemesis {
                name: $event,
                run: |sim, random| Box::pin(second::play($event, sim, random, $play)),
                fits: Some($fits),
                is_everyday: false,
            },)*
            $(Nemesis {
                name: $usual,
                run: |sim, random| Box::pin(second::play_beside($usual, sim, random, $act)),
                fits: Some($needs),
                is_everyday: true,
            },)*
        ]
    };
}

pub const NEMESES: &[Nemesis] = nemeses! {
    "cut-leader" => network::cut_leader,
    "cut-follower" => network::cut_follower,
    "cut-line" => network::cut_line,
    "cut-all" => network::cut_all,
    "minority-with-leader" => network::minority_with_leader,
    "minority-without-leader" => network::minority_without_leader,
    "bridge" => network::bridge,
    "ring" => network::ring,
    "one-way-out" => network::one_way_out,
    "one-way-in" => network::one_way_in,
    "flapping-line" => network::flapping_line,
    "loss" => network::loss,
    "duplicates" => network::duplicates,
    "late-reports" => network::late_reports,
    "slow-line" => network::slow_line,
    "isolated" => network::isolated,
    "crash-leader" => processes::crash_leader,
    "crash-follower" => processes::crash_follower,
    "crash-all" => processes::crash_all,
    "unsynced-lost" => processes::unsynced_lost,
    "torn-tail" => processes::torn_tail,
    "slow-disk" => processes::slow_disk,
    "failing-disk" => processes::failing_disk,
    "wiped-disk" => processes::wiped_disk,
    "pause-half-window" => processes::pause_half_window,
    "pause-two-windows" => processes::pause_two_windows,
    "pause-ten-windows" => processes::pause_ten_windows,
    "pause-before-dispatch" => processes::pause_before_dispatch,
    "crash-before-dispatch" => processes::crash_before_dispatch,
    "overtaken" => takeover::overtaken,
    "overtaken-again" => takeover::overtaken_again,
    "overtaken-asleep" => takeover::overtaken_asleep,
    "answer-lost" => takeover::answer_lost,
    "epoch-answer-lost" => takeover::epoch_answer_lost,
    "restart-in-call" => takeover::restart_in_call,
    "late-bytes" => takeover::late_bytes,
    "names-exchanged" => names::exchange,
    "names-new" => names::renew,
    "routes-dropped" => names::drop_and_return,
    "machine-replaced" => names::machine,
    "interface-replaced" => names::interface,
    "second-stop" => takeover::second_stop,
    "late-stop" => takeover::late_stop,
    "revote" => votes::revote,
    "crash-at-identity" => writes::at_identity,
    "crash-at-vote" => votes::in_write,
    "crash-at-entries" => writes::at_entries,
    "crash-at-truncation" => writes::at_truncation,
    "crash-at-purge" => writes::at_purge,
    "crash-at-hint" => writes::at_hint,
    "crash-at-parts" => writes::at_parts,
    "crash-at-snapshot" => writes::at_snapshot,
    "crash-at-install" => writes::at_install,
    "member-joins" => members::joins,
    "member-leaves" => members::leaves,
    "crash-after-member-record" => members::crash_after_record,
    "crash-in-joint-membership" => members::crash_in_joint,
    "stolen-time" => processes::stolen_time,
    "wall-jump" => processes::wall_jump,
    "tunnel-down" => world::tunnel_down,
    "router-dead" => world::router_dead,
    "gateway-dead" => world::gateway_dead,
    "gateway-relapse" => world::relapse,
    "hand-edit" => world::hand_edit,
    "ec2-cut" => cloud::cut,
    "ec2-throttle" => cloud::throttle,
    "ec2-reply-lost" => cloud::reply_lost,
    "ec2-request-lost" => cloud::request_lost,
    "ec2-late" => cloud::late,
    "ec2-doubled" => cloud::doubled,
    "ec2-write-stall" => cloud::write_stall,
    "ec2-slow" => cloud::slow,
    "ec2-stale" => cloud::stale,
    "ec2-stop-hangs" => cloud::stop_hangs,
    "ec2-refused" => role::refused,
    "role-may-not-start" => role::start_denied,
    "role-powerless" => role::powerless,
    "majority-lost" => recovery::lost_majority,
    "life" => life::life,
    "operator-pause" => operators::pause,
    "operator-pin" => operators::pin,
    "operator-switchover" => operators::switchover,
    "operator-drain" => operators::drain,
    "operator-restart" => operators::restart,
    "operator-restart-both" => operators::restart_both,
    "operator-policy" => operators::policy,
    "operator-handover" => operators::handover,
    "ec2-reads-refused" => half_bad::reads_refused,
    "disk-tires" => half_bad::disk_tires,
    "processor-short" => half_bad::processor_short,
    "crash-loop" => half_bad::crash_loop,
    "large-lost" => half_bad::large_lost,
    "fails-in-turn" => half_bad::fails_in_turn,
    "restart-while-short" => half_bad::restart_while_short,
    "mute-probe" => half_bad::mute_probe,
    ;
    "slow-disks-many-edits" if second::any => second::leaders::slow_disks,
    "leader-deaf" if second::any => second::leaders::deaf,
    "ec2-fails-for-leader" if second::any => second::leaders::unavailable,
    "no-credentials" if second::has_role => second::leaders::no_credentials,
    "account-silent" if second::has_role => second::leaders::account_silent,
    "probed-host-dead" if second::any => second::choices::probed_host_dead,
    "never-answered" if second::has_two_tunnels => second::choices::never_answered,
    "stop-unanswered" if second::any => second::choices::stop_unanswered,
    "moved-and-cut" if second::has_two_tunnels => second::choices::moved_and_cut,
    "frozen-and-dead" if second::has_two_tunnels => second::choices::frozen_and_dead,
    "gateway-contested" if second::has_two_tunnels => second::restarts::contested,
    "witness-dead" if second::restarts_witness => second::restarts::witness_dead,
    "site-cut" if second::any => second::choices::site_cut,
    "not-forwarding" if second::any => second::choices::not_forwarding,
    "bfd-off" if second::has_bfd => second::choices::bfd_off,
    "line-bad" if second::has_limits => second::lines::one_is_bad,
    "lines-bad" if second::has_limits => second::lines::both_are_bad,
    "line-within-limits" if second::has_limits => second::lines::within_limits,
    "crowd-on-its-way" if second::has_crowd => second::choices::crowd,
    "standby-broken" if second::has_address => second::address::standby_broken,
    "routes-refused" if second::has_address_and_role => second::address::routes_refused,
    "address-misplaced" if second::has_address => second::address::misplaced,
    "address-probe-dead" if second::has_address => second::address::probe_dead,
    "address-read-old" if second::has_address => second::address::read_old,
    "tags-change" if second::has_tags => second::tags::change,
    "receiver-unreachable" if second::any => second::outages::unreachable,
    "receiver-refuses" if second::any => second::outages::refuses,
    "last-tunnel-flaps" if second::any => second::outages::flapping,
    "lone-survivor" if second::has_two_tunnels => second::outages::survivor,
    "two-tellers" if second::has_two_tunnels => second::outages::two_tellers,
    "instance-replaced" if second::any => second::maintenance::replaced,
    "volume-returns" if second::any => second::maintenance::volume_returns,
    "end-announced" if second::any => second::maintenance::announced,
    "patch-jobs" if second::any => second::maintenance::patch_jobs,
    "drill" if second::any => second::maintenance::drill,
    "bad-target" if second::any => second::trials::bad_target,
    "silent-target" if second::any => second::trials::silent_target,
    "drops-in-use" if second::any => second::trials::drops_in_use,
    "unannounced" if second::has_bfd => second::trials::unannounced,
    "route-target-dead" if second::has_route_probe => second::trials::target_dead,
    "partial-in-use" if second::partial::is_probed => second::partial::in_use,
    "partial-on-standby" if second::partial::is_probed => second::partial::on_standby,
    "partial-with-silent-standby" if second::partial::is_probed => second::partial::with_silent_standby,
    "partial-with-worse-standby" if second::partial::is_probed => second::partial::with_worse_standby,
    "site-host-dead" if second::partial::is_probed => second::partial::host_dead,
    "silent-home" if second::partial::is_probed => second::partial::silent_home,
    "inbound-dropped" if second::partial::is_probed => second::partial::inbound_dropped,
    "bird-dead" if second::has_bgp => second::bgp::bird_dead,
    "bgp-never-up" if second::has_bgp => second::bgp::never_up,
    "router-without-policy" if second::has_bgp => second::bgp::without_policy,
    "router-shuts-down" if second::has_bgp => second::bgp::router_shuts_down,
    "lan-lost" if second::has_bgp => second::bgp::lan_lost,
    "stale-claim" if second::has_bgp => second::bgp::stale_claim,
    "loop-hangs" if second::any => second::leaders::loop_hangs,
    "policy-typo" if second::has_two_tunnels => second::admins::policy_typo,
    "token-race" if second::any => second::admins::token_race,
    "outage-reported" if second::has_two_tunnels => second::admins::outage_reported,
    "gateway-revoked" if second::has_two_tunnels => second::admins::gateway_revoked,
    ;
    "backup" if second::any => second::everyday::backup,
    "flood" if second::any => second::everyday::flood,
    "uplink-blips" if second::any => second::everyday::uplink_blips,
    "line-blip" if second::any => second::everyday::line_blip,
    "line-flaps" if second::any => second::everyday::line_flaps,
    "pings-limited" if second::has_bfd => second::everyday::pings_limited,
};

/// Waits for a random time.
async fn between(random: &mut Random, low_ms: u64, high_ms: u64) {
    tokio::time::sleep(Duration::from_millis(random.between(low_ms, high_ms))).await;
}

/// Checks a condition this many times, with pauses of `apart_ms`. Returns whether it is true.
async fn until(looks: u32, apart_ms: u64, has_come: impl Fn() -> bool) -> bool {
    for _ in 0..looks {
        if has_come() {
            return true;
        }
        tokio::time::sleep(Duration::from_millis(apart_ms)).await;
    }
    has_come()
}

pub fn others(sim: &Sim, node: NodeId) -> Vec<NodeId> {
    sim.nodes().into_iter().filter(|other| *other != node).collect()
}

fn any_node(sim: &Sim, random: &mut Random) -> NodeId {
    random.pick(&sim.nodes()).unwrap_or(GATEWAYS[0])
}

/// The leader, or any node if there is none.
fn leader(sim: &Sim, random: &mut Random) -> NodeId {
    sim.leader().unwrap_or_else(|| any_node(sim, random))
}

fn follower(sim: &Sim, random: &mut Random) -> NodeId {
    let leader = sim.leader();
    let others: Vec<NodeId> = sim.nodes().into_iter().filter(|node| Some(*node) != leader).collect();
    random.pick(&others).unwrap_or(GATEWAYS[0])
}
