//! No package of others is a copy in a directory. `cargo deny` checks only the sources of packages that have one.

use crate::repository::{self, field};
use serde_json::{Value, json};

/// The packages that others have written.
pub fn foreign(metadata: &Value) -> Vec<&Value> {
    let mut packages = repository::packages(metadata, false);
    packages.retain(|package| !field(package, "name").starts_with("arbiter"));
    packages
}

fn findings(metadata: &Value) -> Vec<String> {
    let copies = foreign(metadata).into_iter().filter(|package| package["source"].is_null());
    copies
        .map(|package| format!("{} is a directory, and not from the registry", field(package, "name")))
        .collect()
}

#[test]
fn no_package_of_others_is_a_copy() {
    crate::expect_none("sources", &findings(&repository::metadata()));
}

#[test]
fn a_copy_is_found() {
    let packages = json!([{"name": "arbiter-x"}, {"name": "good", "source": "registry"}, {"name": "copied"}]);
    let found = findings(&json!({"packages": packages, "workspace_members": []}));
    assert_eq!(found, ["copied is a directory, and not from the registry"]);
}
