//! `[timing]`, `[remediation]` and `[raft]`, which have only numbers and flags.

use crate::config::RaftTiming;
use crate::keys::{Key, Section};
use crate::profile::Profile;
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::policy::{Number, Policy, Remediation, Timing};

/// The default of `call_timeout` in a file with an address. EC2 can take 3.5 s to move one.
const ADDRESS_CALL_TIMEOUT_MS: u64 = 5_000;

pub(super) fn timing_section() -> Section {
    Section::of_numbers("[timing]", Timing::ABOUT, Timing::NUMBERS)
}

pub(super) fn remediation_section() -> Section {
    Section::of_numbers("[remediation]", Remediation::ABOUT, Remediation::NUMBERS)
}

pub(super) fn raft_section() -> Section {
    Section::of_numbers("[raft]", RaftTiming::ABOUT, RaftTiming::NUMBERS)
}

pub(super) fn timing(root: &mut Table<'_, '_>, profile: Profile, policy: &Policy) -> Timing {
    let (raw, mut timing) = (root.table("timing"), Timing::default());
    let mut table = Table::open(root.context, raw, &timing_section(), "timing");
    table.numbers(Timing::NUMBERS, profile, &mut timing);
    let is_given = Timing::NUMBERS.iter().any(|it| it.field == "call_timeout_ms" && table.has(Key::of(it)));
    if !is_given && policy.addresses().next().is_some() {
        timing.call_timeout_ms = ADDRESS_CALL_TIMEOUT_MS;
    }
    timing
}

pub(super) fn remediation(root: &mut Table<'_, '_>) -> Remediation {
    let (raw, mut remediation) = (root.table("remediation"), Remediation::default());
    let mut table = Table::open(root.context, raw, &remediation_section(), "remediation");
    table.numbers(Remediation::NUMBERS, Profile::Normal, &mut remediation);
    remediation
}

/// The times of Raft are no part of the policy, so they are also checked here.
pub(super) fn raft(root: &mut Table<'_, '_>, profile: Profile) -> RaftTiming {
    let (raw, mut raft) = (root.table("raft"), RaftTiming::default());
    let mut table = Table::open(root.context, raw, &raft_section(), "raft");
    table.numbers(RaftTiming::NUMBERS, profile, &mut raft);
    for number in RaftTiming::NUMBERS {
        if let Some((message, help)) = number.problems(&raft).next() {
            table.error(number.field, message, help);
        }
    }
    raft
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    page.table("[timing]");
    page.numbers(by_type(Timing::NUMBERS), &policy.timing);
    page.table("[remediation]");
    page.numbers(by_type(Remediation::NUMBERS), &policy.remediation);
}

/// Flags, then durations, then counts.
fn by_type<T>(numbers: &'static [Number<T>]) -> Vec<&'static Number<T>> {
    let mut sorted: Vec<_> = numbers.iter().collect();
    sorted.sort_by_key(|number| (!number.is_flag, !number.key().1));
    sorted
}
