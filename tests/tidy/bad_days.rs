//! Every scenario in `arbiter_core::bad_days` has a test that names it, and no test names an unknown one.

use crate::{claims, rules};
use arbiter_core::bad_days::BAD_DAYS;

#[test]
fn every_bad_day_has_a_test_that_names_it() {
    let claims = claims::of_workspace();
    crate::expect_none(
        "bad days without a test (`arbiter_core::bad_days::bad_day(\"…\")`)",
        &rules::findings("bad_day", BAD_DAYS, &claims),
    );
}
