//! No files import each other in a cycle. In a cycle, no file can be understood or changed without the others.
//!
//! A file imports another one if it names an item that the other one defines: in a `use`, or by a path in its code. Re-exports are
//! followed to the definition. `mod` and `pub use` only give an item its path, so they import nothing. Test code does not count.
//!
//! The check knows no types. So a call of a method does not count for the file that has its `impl`.

use crate::modules::{self, Crate};
use crate::names::Names;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// All crates in these folders are checked.
const CHECKED: &[&str] = &[
    "crates",
    "tests/bench",
    "tests/disk",
    "tests/guarantees",
    "tests/model",
    "tests/reference",
    "tests/simulated-ec2",
];

/// For each file: the files that it imports, each with the names of the items.
type Imports<'c> = BTreeMap<&'c Path, BTreeMap<&'c Path, BTreeSet<String>>>;

fn imports(code: &Crate) -> Imports<'_> {
    let (names, mut imports) = (Names::of(code), Imports::new());
    for scope in names.scopes() {
        let used =
            scope.mentions.imports.iter().filter(|import| !import.is_export).map(|import| &import.path);
        let paths = used.chain(scope.mentions.paths.iter().map(|mention| &mention.path));
        let of_file = imports.entry(&scope.module.file).or_default();
        for (module, item) in paths.filter_map(|path| names.definition(scope.module, path)) {
            if module.file != scope.module.file {
                of_file.entry(&module.file).or_default().insert(item);
            }
        }
    }
    imports
}

/// The files that this one imports, directly or through others.
fn reached<'c>(imports: &Imports<'c>, from: &'c Path) -> BTreeSet<&'c Path> {
    let (mut reached, mut open) = (BTreeSet::new(), vec![from]);
    while let Some(file) = open.pop() {
        open.extend(imports[file].keys().copied().filter(|next| reached.insert(*next)));
    }
    reached
}

/// One finding for each group of files that all reach each other, with the imports within the group.
fn findings(code: &Crate) -> Vec<String> {
    let imports = imports(code);
    let reached: BTreeMap<_, _> = imports.keys().map(|file| (*file, reached(&imports, file))).collect();
    let group_of =
        |file| reached[file].iter().copied().filter(|other| reached[other].contains(file)).collect();
    let groups: BTreeSet<Vec<&Path>> = reached.keys().copied().map(group_of).collect();
    let shown = |group: &Vec<&Path>| {
        let mut text = format!("{} files import each other:", group.len());
        for file in group {
            for (other, items) in imports[file].iter().filter(|(other, _)| group.contains(other)) {
                let items = Vec::from_iter(items.iter().cloned()).join(", ");
                text += &format!("\n    {} -> {}: {items}", file.display(), other.display());
            }
        }
        text
    };
    groups.iter().filter(|group| !group.is_empty()).map(shown).collect()
}

#[test]
fn no_files_import_each_other_in_a_cycle() {
    let (crates, mut all) = (modules::of_workspace(), Vec::new());
    for folder in CHECKED {
        let within: Vec<_> = crates.iter().filter(|code| code.modules[0].file.starts_with(folder)).collect();
        assert!(!within.is_empty(), "{folder} has no crate");
        all.extend(within.into_iter().flat_map(findings));
    }
    crate::expect_none("import cycles", &all);
}

/// The findings if `b.rs` has this code. `a.rs` imports `b.rs`, and `c.rs` only imports `a.rs`.
fn findings_with(code: &str) -> Vec<String> {
    findings(&Crate::sample(&[
        ("lib.rs", "mod a; mod b; mod c; pub use a::{A as Renamed, a}; pub use b::*;"),
        (
            "a.rs",
            "use crate::B; pub struct A; pub fn a() {} id!(Made); #[macro_export] macro_rules! m { () => {} }",
        ),
        ("b.rs", &format!("pub struct B; {code}")),
        ("c.rs", "use crate::a::A;"),
    ]))
}

#[test]
fn a_cycle_is_found_in_any_notation() {
    for (code, item) in [
        ("use crate::{a::{self, A}};", "A"),
        ("use crate::Renamed;", "A"),
        ("use crate::a::Made;", "Made"),
        ("use super::*; type T = Vec<Renamed>;", "A"),
        ("use crate::a::{self as other}; fn f() { other::A::new() }", "A"),
        ("pub use crate::a::A; impl A {}", "A"),
        ("fn f() { use crate::a::A; }", "A"),
        ("fn f() { super::a() }", "a"),
        ("fn f() { vec![crate::a::a()] }", "a"),
        ("fn f() { crate::m!() }", "m"),
        ("#[arg(parser = crate::a::a)] struct S;", "a"),
        ("mod inner { use super::super::a::A; }", "A"),
    ] {
        let expected = format!("2 files import each other:\n    a.rs -> b.rs: B\n    b.rs -> a.rs: {item}");
        assert_eq!(findings_with(code), [expected], "{code}");
    }
}

#[test]
fn comments_tests_and_exports_make_no_cycle() {
    for code in [
        "/// [`crate::a::A`]\nconst S: &str = \"crate::a::A\";",
        "#[cfg(test)] mod tests { use crate::a::A; }",
        "#[cfg(test)] use crate::a::A;",
        "impl B { #[cfg(test)] fn f(_: crate::a::A) {} }",
        "pub use crate::a::A;",
        "use super::*; fn f(a: other::A) { vec![a.a()] }",
    ] {
        assert_eq!(findings_with(code), [""; 0], "{code}");
    }
}
