//! Alarms about the followed cluster. How it influences the selection of paths is in [`crate::select`].

use super::{Plan, Situation};
use crate::follow::FOLLOW_LOST_AFTER_MS;
use crate::health::{Alarm, Code};
use crate::policy::Route;
use crate::time::HumanMs;

pub(super) fn alarms(situation: &Situation<'_>, plan: &mut Plan) {
    let policy = &situation.state.policy;
    if !policy.follows() {
        return;
    }
    plan.alarms.extend(lost(situation));
    let heard = situation.evidence.followed.as_ref();
    for route in &policy.routes {
        let Some(theirs) = &route.follows else { continue };
        let unknown = heard.is_some_and(|heard| !heard.routes.contains_key(theirs));
        if let Some(why) = unmatched(situation, route, unknown) {
            plan.alarms.push(Alarm::new(Code::FollowUnmatched, &route.id, why));
        }
    }
}

/// No node has heard the followed cluster for too long.
fn lost(situation: &Situation<'_>) -> Option<Alarm> {
    let evidence = situation.evidence;
    let silent_ms = evidence.followed.as_ref().map_or(evidence.listening_ms, |heard| heard.age_ms);
    if silent_ms <= FOLLOW_LOST_AFTER_MS {
        return None;
    }
    let since = HumanMs(silent_ms);
    let detail = match situation.state.followed_cluster() {
        Some(cluster) => {
            format!("cluster {cluster} has not been heard for {since}: its last assignments are kept")
        }
        None => format!("no cluster has been heard for {since}: routes use their own order of paths"),
    };
    Some(Alarm::new(Code::FollowLost, &situation.state.policy.cluster, detail))
}

/// Why a route can't follow, although the followed cluster is heard.
fn unmatched(situation: &Situation<'_>, route: &Route, unknown: bool) -> Option<String> {
    let state = situation.state;
    let preference = state.preference(route);
    if unknown {
        let theirs = route.follows.as_ref()?;
        return Some(format!("the followed cluster has assigned no route `{theirs}`"));
    }
    let theirs = &preference?.assigned.path;
    state
        .policy
        .path_standing_for(route, theirs)
        .is_none()
        .then(|| format!("the followed cluster uses the path `{theirs}`, which matches none of its paths"))
}
