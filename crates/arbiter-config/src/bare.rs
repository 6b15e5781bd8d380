//! Values as other formats write them: `yes`, a text without quotes, or several entries in one text.

use crate::keys::{Holds, Key, Section};
use toml::de::DeTable;

/// The flag that a word means.
pub(crate) fn flag(word: &str) -> Option<bool> {
    match word.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" => Some(true),
        "false" | "no" | "n" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// A list in TOML with the entries of a text such as `a, b`. Of all lists, only that of the followers has names with spaces.
pub(crate) fn list(key: &str, text: &str) -> String {
    let mut entries: Vec<&str> =
        text.split([',', ';']).map(|entry| entry.trim_matches([' ', '\t', '"', '\''])).collect();
    if let [one] = entries.as_slice()
        && key != "followers"
    {
        entries = one.split_whitespace().collect();
    }
    entries.retain(|entry| !entry.is_empty());
    format!("[\"{}\"]", entries.join("\", \""))
}

/// A line whose value is no TOML.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BareValue<'t> {
    /// The offset of the value in the line.
    pub at: usize,
    pub written: &'t str,
    /// The line with the value that was most likely meant, without its comment.
    pub corrected: String,
}

/// Finds a value that TOML would accept with quotes, or as another word.
pub(crate) fn value<'t>(line: &'t str, sections: &[Section]) -> Option<BareValue<'t>> {
    let code = line.split(" #").next().unwrap_or_default();
    let (key, value) = code.split_once('=')?;
    let (key, written) = (key.trim(), value.trim());
    let is_valid = |line: &str| DeTable::parse(line).is_ok();
    if written.is_empty()
        || written.starts_with('=')
        || !is_valid(&format!("{key} = 0"))
        || is_valid(&format!("{key} = {written}"))
    {
        return None;
    }
    let name = key.rsplit('.').next().unwrap_or_default();
    let keys: Vec<Key> =
        sections.iter().flat_map(|section| &section.keys).filter(|key| key.name == name).copied().collect();
    let is_flag = keys.iter().any(|key| matches!(key.holds, Holds::Flag));
    let inner = written.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let meant = match (flag(written), inner) {
        (Some(flag), _) if is_flag => flag.to_string(),
        (_, Some(inner)) => list(name, inner),
        // It goes on in the next line.
        _ if written.starts_with('[') => return None,
        _ if keys.iter().any(Key::is_list) => list(name, written),
        // With a quote in it, the text is not simply without quotes.
        _ if written.contains(['"', '\'', '[', '{']) => return None,
        _ => format!("\"{written}\""),
    };
    let corrected = format!("{key} = {meant}");
    let at = code.len() - value.trim_start().len();
    is_valid(&corrected).then_some(BareValue { at, written, corrected })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sections::sections;

    #[test]
    fn only_values_that_are_no_toml_are_corrected() {
        let corrected = |line| value(line, sections()).map(|value| value.corrected);
        for (line, meant) in [
            ("remediate = yes", "remediate = true"),
            ("  remediation.enabled=Off # for now", "remediation.enabled = false"),
            ("name = vpn", "name = \"vpn\""),
            ("name = on", "name = \"on\""),
            ("paths = a, b", "paths = [\"a\", \"b\"]"),
            ("paths = [a, \"b\"]", "paths = [\"a\", \"b\"]"),
        ] {
            assert_eq!(corrected(line).as_deref(), Some(meant), "{line}");
        }
        for line in [
            "name = \"vpn\" # the = one",
            "paths = [",
            "\"b\",",
            "]",
            "a b = c",
            "name = \"vpn",
            "version = = 1",
            "x = {a = b}",
            "= 1",
            "",
        ] {
            assert_eq!(corrected(line), None, "{line}");
        }
        let found = value("remediate =  yes # it", sections()).unwrap();
        assert_eq!((found.at, found.written), (13, "yes"));
    }
}
