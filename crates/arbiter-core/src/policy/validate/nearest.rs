//! Suggestions for misspelled words.

/// Only this many characters are compared, because the time grows with the square of the length.
const COMPARED_CHARS_MAX: usize = 64;
/// How many known words a message lists. All sections of a file fit.
const LISTED_MAX: usize = 22;

/// The known word of which `wrong` is most likely a misspelling, if one is similar enough.
///
/// Similar enough means at most one mistake for each three letters, and at least one. Of equally similar words the
/// first one wins.
pub fn nearest<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = (wrong.chars().count() / 3).max(1);
    known
        .into_iter()
        .map(|word| (mistakes(wrong, word), word))
        .filter(|(mistakes, word)| *mistakes <= allowed && *mistakes < word.chars().count())
        .min_by_key(|(mistakes, _)| *mistakes)
        .map(|(_, word)| word)
}

/// The help for a wrong word: the word that was probably meant, or else a list of the known ones.
pub fn suggestion<'a>(wrong: &str, known: impl IntoIterator<Item = &'a str, IntoIter: Clone>) -> String {
    let mut known = known.into_iter();
    if let Some(meant) = nearest(wrong, known.clone()) {
        return format!("write `{meant}`");
    }
    let some: Vec<String> = known.by_ref().take(LISTED_MAX).map(|word| format!("`{word}`")).collect();
    match (some.is_empty(), known.next()) {
        (true, _) => "none is defined".to_owned(),
        (false, None) => format!("known: {}", some.join(", ")),
        (false, Some(_)) => format!("known: {}, …", some.join(", ")),
    }
}

/// How many letters must be added, removed, replaced or swapped with their neighbour. Upper and lower case are equal.
fn mistakes(from: &str, to: &str) -> usize {
    strsim::osa_distance(&comparable(from), &comparable(to))
}

fn comparable(word: &str) -> String {
    word.chars().take(COMPARED_CHARS_MAX).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelling_is_recognised_and_another_word_is_not() {
        let known = ["interval", "timeout_min", "timeout_max", "fall"];
        for (wrong, meant) in [
            ("intreval", Some("interval")),
            ("Interval", Some("interval")),
            ("timeout_mix", Some("timeout_min")),
            ("fal", Some("fall")),
            ("burst", None),
            ("", None),
        ] {
            assert_eq!(nearest(wrong, known), meant, "{wrong}");
        }
        assert_eq!(nearest("a", ["b"]), None, "one letter replaced is another word, not a slip");
    }
}
