//! Checks of the whole repository that the compiler does not make.
//!
//! Each check is a function from text to a list of findings. One test runs it over the repository, where it must find nothing. Another one
//! runs it over a bad sample, where it must find exactly the faults. All findings are shown at once.

mod advisories;
mod alarm_page;
mod alarms;
mod bad_days;
mod claims;
mod configuration;
mod conventions;
mod dependencies;
mod earlier_releases;
mod ec2_calls;
mod ec2_page;
#[path = "../sim/src/cluster/exemption.rs"]
mod exemption;
mod exemption_list;
mod generated;
mod import_cycles;
mod json_page;
mod manual;
mod mentions;
mod modules;
mod monitoring;
mod named_files;
mod names;
mod repository;
mod rules;
mod sources;
mod tokens;

/// Fails with all findings, one in each line.
fn expect_none(what: &str, findings: &[String]) {
    assert!(findings.is_empty(), "{what}: {}\n  {}\n", findings.len(), findings.join("\n  "));
}
