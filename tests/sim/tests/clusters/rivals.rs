//! Two clusters that name the same routes. With `RIVAL_SEEDS=N`, each test runs so many seeds instead of one.

use arbiter_sim::cluster::{Rival, Rivalry};

fn one_of_them_owns_each_route(rival: Rival) {
    let seeds =
        std::env::var("RIVAL_SEEDS").map_or(1, |count| count.parse().expect("RIVAL_SEEDS is a number"));
    for seed in 1..=seeds {
        if let Err(story) = (Rivalry { seed, rival, may_claim: true }).run() {
            panic!("{story}");
        }
    }
}

#[test]
fn a_second_cluster_takes_the_routes_and_loses_them_when_it_dies() {
    one_of_them_owns_each_route(Rival::SameRoutes);
}

#[test]
fn a_cluster_yields_only_the_route_that_the_other_one_names() {
    one_of_them_owns_each_route(Rival::OneRoute);
}

#[test]
fn an_old_majority_yields_to_the_recovered_node() {
    one_of_them_owns_each_route(Rival::RecoveredNode);
}

/// This also shows that the check can fail.
#[test]
fn without_the_permission_a_lone_cluster_fails_over_and_two_fight() {
    let story = Rivalry { seed: 1, rival: Rival::SameRoutes, may_claim: false }.run().unwrap_err();

    let verdict = story.lines().last().unwrap();
    assert!(verdict.contains("a conflicting call"), "{story}");
}
