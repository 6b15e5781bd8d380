//! The manual is complete, short, and in its readers' words. Its translations have the same commands.

use crate::repository;
use arbiter_core::state::RULES_VERSION;

const CONTENTS: &str = "docs/SUMMARY.md";

/// Released programs, units and alert rules print these names.
const PRINTED: &str = "addresses alarms bfd bgp deploying detour forwarded-probes installing monitoring operating \
                       quick-start replacing return-path sites";

/// Each with its original.
const TRANSLATIONS: [(&str, &str); 2] =
    [("docs/zh/README.md", "README.md"), ("docs/zh/quick-start.md", "docs/quick-start.md")];

/// What a reader would not search for, and what to write instead.
const WORDS: &[(&str, &str)] = &[
    ("bad line", "degraded link"),
    ("full line", "congested link"),
    ("way back", "return path"),
    ("taken back", "rolled back"),
    ("ends with 1", "exits with 1"),
    ("examination", "preflight check"),
    ("processor time", "CPU time"),
    ("name server", "DNS server"),
    ("data folder", "data directory"),
];

fn read(path: &str) -> String {
    std::fs::read_to_string(repository::top().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The pages in the contents, up to the reference.
fn guides() -> Vec<String> {
    let contents = read(CONTENTS);
    let (guides, _) = contents.split_once("\n# Reference\n").expect("the contents have a reference");
    let links = guides.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    links.map(|(page, _)| format!("docs/{page}")).collect()
}

fn foreign_words(page: &str, text: &str) -> Vec<String> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    let found = WORDS.iter().filter(|(word, _)| text.contains(word));
    found.map(|(word, instead)| format!("{page}: write `{instead}` for `{word}`")).collect()
}

/// The lines of all code blocks without their comments, which are translated.
fn commands(page: &str) -> Vec<&str> {
    let blocks = page.split("```").skip(1).step_by(2);
    let lines = blocks.flat_map(str::lines);
    lines.map(|line| line.split_once("  #").map_or(line, |(command, _)| command).trim_end()).collect()
}

#[test]
fn the_contents_have_every_page() {
    let contents = read(CONTENTS);
    let files = repository::text_files();
    let pages = files.iter().filter(|file| file.path != CONTENTS && file.path.ends_with(".md"));
    let missing: Vec<String> = pages
        .filter_map(|file| file.path.strip_prefix("docs/"))
        .filter(|page| !contents.contains(&format!("]({page})")))
        .map(str::to_owned)
        .collect();
    crate::expect_none("pages that docs/SUMMARY.md lacks", &missing);
}

#[test]
fn the_pages_that_released_programs_name_exist() {
    let pages = PRINTED.split_whitespace().map(|name| format!("docs/{name}.md"));
    let missing: Vec<String> = pages.filter(|page| !repository::top().join(page).exists()).collect();
    crate::expect_none("missing pages", &missing);
}

#[test]
fn the_first_pages_stay_short() {
    for (page, most) in [("README.md", 800), ("docs/selection.md", 1_200)] {
        let words = read(page).split_whitespace().count();
        assert!(words <= most, "{page} has {words} words, and may have {most}");
    }
}

#[test]
fn the_guides_stay_short() {
    let guides = guides().into_iter().filter(|page| !page.ends_with("README.md"));
    let words: usize = guides.map(|page| read(&page).split_whitespace().count()).sum();
    assert!(words <= 25_000, "the guides have {words} words");
}

#[test]
fn the_guides_use_the_words_of_the_field() {
    let guides = guides();
    assert!(guides.len() > 20, "{guides:?}");
    let found: Vec<String> = guides.iter().flat_map(|page| foreign_words(page, &read(page))).collect();
    crate::expect_none("words", &found);

    assert_eq!(foreign_words("a.md", "A Bad\nline"), ["a.md: write `degraded link` for `bad line`"]);
}

#[test]
fn the_newest_version_of_the_rules_is_listed() {
    assert!(read("docs/upgrading.md").contains(&format!("\n| {RULES_VERSION} | ")));
}

#[test]
fn each_translation_has_the_commands_of_its_original() {
    for (translation, original) in TRANSLATIONS {
        let original = read(original);
        assert!(!commands(&original).is_empty());
        assert_eq!(commands(&read(translation)), commands(&original), "{translation}");
    }

    assert_eq!(commands("a\n```sh\nls -l  # lists\n```\nb"), ["sh", "ls -l"]);
}
