//! Golden files: the expected output.

use std::path::Path;

/// Compares with `tests/golden/NAME`.
#[track_caller]
pub fn check(name: &str, found: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    expectorate::assert_contents(path, found);
}
