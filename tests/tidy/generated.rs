//! Pages with a part that is generated from the program. Marks show where it begins and ends. The rest is written by hand.

use crate::repository;

const BEGIN: &str = "<!-- generated from here by tests/tidy; `scripts/fix` rewrites it -->\n";
const END: &str = "<!-- generated up to here -->\n";

/// Fails the test unless the page has this part. `scripts/fix` rewrites the page instead.
#[track_caller]
pub fn check_part(page: &str, part: &str) {
    let text = std::fs::read_to_string(repository::top().join(page)).expect("the page can be read");
    let wanted = with_part(&text, part).unwrap_or_else(|| panic!("{page}: the line `{BEGIN}` is missing"));
    check_file(page, &wanted);
}

/// The same for a file that is generated as a whole.
#[track_caller]
pub fn check_file(file: &str, wanted: &str) {
    expectorate::assert_contents(repository::top().join(file), wanted);
}

/// The page with this part. Without a mark for its end, the part goes to the end of the page.
fn with_part(page: &str, part: &str) -> Option<String> {
    let (before, rest) = page.split_once(BEGIN)?;
    Some(match rest.split_once(END) {
        Some((_, after)) => [before, BEGIN, part, END, after].concat(),
        None => [before, BEGIN, part].concat(),
    })
}

#[test]
fn only_the_generated_part_is_replaced() {
    let page = format!("a\n{BEGIN}old\n{END}b\n");
    let wanted = with_part(&page, "new\n").expect("it has the marks");
    assert_eq!(wanted, format!("a\n{BEGIN}new\n{END}b\n"));
    assert_eq!(with_part(&format!("a\n{BEGIN}old\n"), "new\n"), Some(format!("a\n{BEGIN}new\n")));
    assert_eq!(with_part("no marks", ""), None);
}
