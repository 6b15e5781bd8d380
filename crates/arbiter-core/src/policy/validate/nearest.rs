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
    let letters = |word: &str| -> Vec<char> {
        word.chars().take(COMPARED_CHARS_MAX).flat_map(char::to_lowercase).collect()
    };
    let (from, to) = (letters(from), letters(to));
    let mut before_last: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=to.len()).collect();
    for (i, a) in from.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, b) in to.iter().enumerate() {
            let replaced = last[j] + usize::from(a != b);
            let mut least = replaced.min(last[j + 1] + 1).min(row[j] + 1);
            if i > 0 && j > 0 && *a == to[j - 1] && from[i - 1] == *b {
                least = least.min(before_last[j - 1] + 1);
            }
            row.push(least);
        }
        before_last = std::mem::replace(&mut last, row);
    }
    last[to.len()]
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

    #[test]
    fn slips_count_letters() {
        for (from, to, count) in
            [("", "", 0), ("", "abc", 3), ("abc", "", 3), ("abc", "acb", 1), ("kitten", "sitting", 3)]
        {
            assert_eq!(mistakes(from, to), count, "{from} {to}");
        }
    }
}
