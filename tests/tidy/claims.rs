//! The places in the code that name a rule, a scenario or an alarm.

use crate::mentions::{Mention, Mentions};
use crate::modules::{self, Crate};

/// The functions by which a test names a rule or a scenario.
pub const CLAIMING: [&str; 2] = ["proves", "bad_day"];

/// The enum of the alarm codes, which are named directly, as in `Code::Drift`.
pub const ALARMS: &str = "Code";

/// A place that names an entry of a catalogue: `proves("rule")`, `bad_day("scenario")` or `Code::Drift`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Claim {
    /// One of [`CLAIMING`], or [`ALARMS`].
    pub by: String,
    pub name: String,
    /// `path:line`
    pub place: String,
    /// It is compiled only for tests.
    pub in_test: bool,
}

pub fn of_workspace() -> Vec<Claim> {
    modules::of_workspace().iter().flat_map(of_crate).collect()
}

fn of_crate(code: &Crate) -> Vec<Claim> {
    let mut claims = Vec::new();
    for module in &code.modules {
        for (items, in_test) in [(&module.code, false), (&module.test_code, true)] {
            for Mention { path, line, argument } in Mentions::of(items).paths {
                let (by, name) = match (&path[..], argument) {
                    ([.., by], Some(name)) if CLAIMING.contains(&by.as_str()) => (by.clone(), name),
                    ([.., by, name], _) if by == ALARMS => (by.clone(), name.clone()),
                    _ => continue,
                };
                claims.push(Claim { by, name, place: format!("{}:{line}", module.file.display()), in_test });
            }
        }
    }
    claims
}

#[test]
fn a_claim_counts_in_test_code_only_and_not_in_a_comment() {
    let text = r#"
        fn shipped() { proves("a"); }
        #[cfg(test)]
        mod tests {
            // proves("b");
            /* proves("c"); */
            #[test] fn t() { rules::proves( "d" ); let _ = "proves(\"e\")"; }
            proptest! { fn p(n in 0..9) { proves("h"); assert!(has(Code::Paused)); } }
        }
        fn again() { bad_day("f"); raise(health::Code::Drift); }
        #[cfg(any(test, feature = "x"))] mod both { fn g() { proves("g"); } }
    "#;
    let claims = of_crate(&Crate::sample(&[("x.rs", text)]));
    let found: Vec<_> = claims.iter().map(|it| (&*it.by, &*it.name, &*it.place, it.in_test)).collect();
    let expected = [
        ("proves", "a", "x.rs:2", false),
        ("bad_day", "f", "x.rs:10", false),
        ("Code", "Drift", "x.rs:10", false),
        ("proves", "d", "x.rs:7", true),
        ("proves", "h", "x.rs:8", true),
        ("Code", "Paused", "x.rs:8", true),
        ("proves", "g", "x.rs:11", false),
    ];
    assert_eq!(found, expected);
}
