//! Selections of route tables. Each is checked as one more route, in a table that stands for those that will be found.

use super::super::{Policy, Route};
use super::Problem;
use super::findings::Findings;
use super::names::{named, provider_id};
use std::borrow::Cow;

/// The leader can make one request for each in a round, and EC2's bucket has a hundred tokens.
pub(super) const SELECTIONS_MAX: usize = 50;
/// A table has at most this many tags, with keys and values of at most these lengths.
const TAGS_MAX: usize = 50;
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

/// The policy with one more route for each selection. The id of its table is as long as the longest ones of EC2.
pub(super) fn with_samples(policy: &Policy) -> Cow<'_, Policy> {
    let mut whole = Cow::Borrowed(policy);
    for (i, selection) in policy.selections.iter().enumerate() {
        let sample: Route = selection.route_in(&format!("rtb-{i:017x}"));
        whole.to_mut().routes.push(sample);
    }
    whole
}

/// Gives a problem of such a route the place and the name of its selection.
pub(super) fn place(policy: &Policy, problem: &mut Problem) {
    let Some((index, rest)) = problem.place.strip_prefix("routes[").and_then(|it| it.split_once(']')) else {
        return;
    };
    if let Some(i) = index.parse::<usize>().ok().and_then(|index| index.checked_sub(policy.routes.len())) {
        problem.message = problem.message.replace(&format!("rtb-{i:017x}"), "rtb-…");
        problem.place = format!("selections[{i}]{rest}");
    }
}

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    named(findings, "selections", "id", "route", policy.selections.iter().map(|it| it.route.id.as_str()));
    for (i, selection) in policy.selections.iter().enumerate() {
        provider_id(findings, &format!("selections[{i}].vpc"), "a VPC", &selection.filter.vpc, &["vpc-"]);
        let tags = &selection.filter.tags;
        let fits = |(key, value): (&String, &String)| {
            (1..=KEY_CHARS_MAX).contains(&key.chars().count()) && value.chars().count() <= VALUE_CHARS_MAX
        };
        if !(1..=TAGS_MAX).contains(&tags.len()) || !tags.iter().all(fits) {
            let help = format!(
                "write 1 to {TAGS_MAX} tags, with keys of 1 to {KEY_CHARS_MAX} and values of at most {VALUE_CHARS_MAX} characters"
            );
            findings.error(
                format!("selections[{i}].table_tags"),
                "these tags can't select a route table",
                help,
            );
        }
    }
}
