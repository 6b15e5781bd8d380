//! Every message of the validation of policies. No policy makes it panic.

mod numbers;
mod policies;
mod probes;
mod receivers;
mod structure;
mod subnets;
mod whole;

use arbiter_core::policy::Policy;

fn problems(policy: &Policy) -> Vec<String> {
    policy.problems().iter().map(ToString::to_string).collect()
}

/// Checks the problems of the reference case after one change.
#[track_caller]
fn after(change: impl FnOnce(&mut Policy), expected: &[&str]) {
    let mut policy = policies::reference();
    change(&mut policy);
    assert_eq!(problems(&policy), expected);
}
