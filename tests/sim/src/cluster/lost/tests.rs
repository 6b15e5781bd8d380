//! The three counts, in moments whose losses can be worked out by hand.

use super::*;
use crate::cluster::packets::{Entry, Gateway, Hop, PUBLIC_TABLE};
use crate::cluster::partial::{Dropped, PartialFault};
use crate::cluster::policy::{Nodes, reference};
use crate::cluster::traffic::{BACK, Line, Load, Rate, THERE};
use std::sync::Arc;

const TABLES: [&str; 2] = ["rtb-00000001", "rtb-00000002"];

/// Two subnets, each at home on its own gateway and with its own return route. The lines buffer a second.
fn healthy() -> Moment {
    let mut moment = Moment::default();
    moment.world.gateways = vec![Gateway::SOUND; 2];
    moment
        .world
        .tables
        .insert(PUBLIC_TABLE.to_owned(), Vec::from_iter(Entry::new("0.0.0.0/0", Hop::Internet)));
    point(&mut moment, 0, Hop::Gateway(0));
    point(&mut moment, 1, Hop::Gateway(1));

    let return_routes = [(TABLES[0].to_owned(), vec![0, 1]), (TABLES[1].to_owned(), vec![1, 0])];
    moment.world.sites[0].return_routes = Arc::new(return_routes.into());
    moment.traffic.iter_mut().for_each(|traffic| traffic.flaws = vec![0; 2]);
    moment.traffic[0].line =
        Line { capacity_kbit: 5_000, queue_ms: 1_000, round_trip_ms: 30, steady_kbit: 0 };
    moment
}

fn point(moment: &mut Moment, subnet: usize, hop: Hop) {
    moment.world.tables.insert(TABLES[subnet].to_owned(), Vec::from_iter(Entry::new("10.10.0.0/16", hop)));
}

/// With the cluster, with static routes, and at best.
fn lost(moment: &Moment) -> [u64; 3] {
    let shares = moment.shares(&Counter::new(&reference(Nodes::Three)).subnets);
    [shares.cluster, shares.fixed, shares.best]
}

#[test]
fn a_cut_costs_the_cluster_until_it_moves_and_static_routes_all_the_time() {
    let mut moment = healthy();
    assert_eq!(lost(&moment), [0, 0, 0]);

    moment.world.gateways[0].lines[0] = false;
    assert_eq!(lost(&moment), [1_000, 1_000, 0]);

    point(&mut moment, 0, Hop::Gateway(1));
    assert_eq!(lost(&moment), [0, 1_000, 0]);

    moment.world.gateways[1].lines[0] = false;
    assert_eq!(lost(&moment), [2_000, 2_000, 2_000]);
}

#[test]
fn a_move_whose_answers_do_not_follow_counts_against_the_cluster_behind_firewalls() {
    let mut moment = healthy();
    point(&mut moment, 0, Hop::Gateway(1));
    assert_eq!(lost(&moment), [0, 0, 0]);

    moment.world.sites[0].has_firewalls = true;
    assert_eq!(lost(&moment), [1_000, 0, 0]);

    moment.world.gateways[0].withdrawn[0] = true;
    assert_eq!(lost(&moment), [0, 0, 0]);
}

#[test]
fn static_routes_lose_nothing_by_what_the_cluster_or_people_do() {
    let mut stopped = healthy();
    stopped.world.gateways[0].runs = false;
    stopped.stopped_alive.push(0);
    assert_eq!(lost(&stopped), [1_000, 0, 0]);

    let mut edited = healthy();
    point(&mut edited, 1, Hop::BlackHole);
    assert_eq!(lost(&edited), [1_000, 0, 0]);

    let mut opening = healthy();
    opening.world.shared = Some(SharedAddress { holder: Some(1), keys: None });
    assert_eq!(lost(&opening)[0], 2_000);
    assert_eq!(lost(&opening)[2], 0);
}

#[test]
fn load_follows_the_routes_and_spoils_what_shares_its_line() {
    let mut moment = healthy();
    moment.traffic[0].loads.push(Load { subnet: 0, direction: THERE, rate: Rate::Elastic });
    assert_eq!(lost(&moment), [1_000, 1_000, 1_000]);

    point(&mut moment, 0, Hop::Gateway(1));
    assert_eq!(lost(&moment), [2_000, 1_000, 1_000]);

    // A download fills the line of the answers, and that is still the subnet's own.
    moment.traffic[0].loads[0].direction = BACK;
    assert_eq!(lost(&moment), [1_000, 1_000, 1_000]);
}

#[test]
fn a_policer_drops_what_does_not_fit_and_the_best_choice_spreads_the_load() {
    let mut moment = healthy();
    moment.traffic[0].line.queue_ms = 0;
    moment.traffic[0].loads =
        Vec::from([0, 1].map(|subnet| Load { subnet, direction: THERE, rate: Rate::FixedKbit(5_000) }));
    assert_eq!(lost(&moment), [0, 0, 0]);

    point(&mut moment, 0, Hop::Gateway(1));
    assert_eq!(lost(&moment), [2 * 500, 0, 0]);

    // The first line now loses less by itself than both subnets would lose on the second one.
    moment.traffic[0].flaws[0] = 300;
    assert_eq!(lost(&moment), [2 * 500 + 75, 300, 300]);
}

#[test]
fn a_router_that_pings_needs_its_time_with_static_routes_too() {
    let mut moment = healthy();
    moment.world.sites[0].return_routes = Arc::default();
    moment.world.sites[0].trusts = Some(vec![true, true]);
    moment.world.gateways[0].lines[0] = false;
    assert_eq!(lost(&moment), [2_000, 1_000, 0]);

    moment.pings_by_itself[0] = true;
    assert_eq!(lost(&moment), [2_000, 2_000, 0]);
}

#[test]
fn lost_large_packets_count_until_both_directions_have_left() {
    let mut moment = healthy();
    moment.world.partial_faults.push(PartialFault { gateway: 0, drops: Dropped::LargePackets });
    assert_eq!(lost(&moment), [1_000, 1_000, 0]);

    point(&mut moment, 0, Hop::Gateway(1));
    assert_eq!(lost(&moment), [1_000, 1_000, 0]);

    moment.world.gateways[0].withdrawn[0] = true;
    assert_eq!(lost(&moment), [0, 1_000, 0]);

    moment.world.partial_faults.push(PartialFault { gateway: 1, drops: Dropped::NewConnections });
    assert_eq!(lost(&moment), [2_000, 2_000, 2_000]);
}

#[test]
fn the_best_choice_takes_a_third_gateway() {
    let mut moment = healthy();
    moment.world.gateways = vec![Gateway::default(), Gateway::default(), Gateway::SOUND];
    moment.traffic.iter_mut().for_each(|traffic| traffic.flaws = vec![0; 3]);
    assert_eq!(lost(&moment), [2_000, 2_000, 0]);
}

#[test]
fn one_of_two_routes_that_is_dead_for_eight_seconds_counts_as_four() {
    let mut counter = Counter::new(&reference(Nodes::Three));
    assert_eq!(counter.pass_to(1_000), LostTraffic::default());

    counter.shares = Shares { cluster: 1_000, fixed: 2_000, best: 0 };
    let lost = counter.pass_to(9_000);
    assert_eq!(serde_json::to_string(&lost).unwrap(), r#"{"cluster_s":4.0,"static_s":8.0,"best_s":0.0}"#);
}

#[test]
fn the_avoided_share_leaves_out_what_no_choice_avoids() {
    let avoided =
        |cluster_us| LostTraffic { cluster_us, static_us: 6_000_000, best_us: 2_000_000 }.avoided_percent();

    assert_eq!(avoided(3_000_000), Some(75.0));
    assert_eq!(avoided(8_000_000), Some(-50.0));
    assert_eq!(LostTraffic::default().avoided_percent(), None);
}
