//! What a person takes from the sentence about the traffic in a message. T3 and T4 judge that, because a receiver gets nothing else.
//!
//! A test fails if the product changes these words. Otherwise the checks would stop finding anything.

use arbiter_core::ids::RouteId;

/// Nobody gets up for a path that is up, so that counts, too.
pub(super) fn says_all_flows(effect: &str) -> bool {
    ["Traffic flows", "Traffic takes a detour", "The paths in use are up"]
        .iter()
        .any(|words| effect.starts_with(words))
}

pub(super) fn says_stopped(effect: &str) -> bool {
    says_none_flows(effect) || effect.contains("does not flow")
}

/// Whether a sentence about stopped traffic is surely about this route, too.
pub(super) fn includes(effect: &str, route: &RouteId) -> bool {
    says_none_flows(effect) || effect.split([' ', ',']).any(|word| word == route.as_str())
}

/// A long list ends with "and 5 more".
pub(super) fn leaves_routes_out(effect: &str) -> bool {
    effect.contains(" more")
}

fn says_none_flows(effect: &str) -> bool {
    effect.starts_with("No traffic")
}
