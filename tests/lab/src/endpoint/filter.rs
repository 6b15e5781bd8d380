//! EC2's filters: an item must match all filters, each by one of its values. `*` and `?` are wildcards.

use std::collections::{BTreeMap, BTreeSet};

/// A filter of a describe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Filter {
    pub name: String,
    pub values: Vec<String>,
}

/// The properties and tags of an item that filters can match. A property can have several values.
#[derive(Debug, Default)]
pub(super) struct Facts<'a> {
    facts: Vec<(&'static str, String)>,
    tags: Option<&'a BTreeMap<String, String>>,
}

impl<'a> Facts<'a> {
    pub(super) fn new(tags: &'a BTreeMap<String, String>) -> Self {
        Self { facts: Vec::new(), tags: Some(tags) }
    }

    pub(super) fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.facts.push((name, value.into()));
        self
    }

    pub(super) fn with_all<T: Into<String>>(
        mut self,
        name: &'static str,
        values: impl IntoIterator<Item = T>,
    ) -> Self {
        self.facts.extend(values.into_iter().map(|value| (name, value.into())));
        self
    }

    /// Whether the item matches all filters.
    pub(super) fn pass(&self, filters: &[Filter]) -> bool {
        filters.iter().all(|filter| self.passes(filter))
    }

    fn passes(&self, filter: &Filter) -> bool {
        let wanted = |value: &str| filter.values.iter().any(|pattern| matches(pattern, value));
        let mut tags = self.tags.into_iter().flatten();
        if filter.name == "tag-key" {
            return tags.any(|(key, _)| wanted(key));
        }
        if let Some(wanted_key) = filter.name.strip_prefix("tag:") {
            return tags.any(|(key, value)| key == wanted_key && wanted(value));
        }
        self.facts.iter().any(|(name, value)| *name == filter.name && wanted(value))
    }

    #[cfg(test)]
    pub(super) fn names(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.facts.iter().map(|(name, _)| *name)
    }
}

/// Matches a value with a pattern: `*` is any text, `?` is one character or none. After a backslash, a character stands for itself.
fn matches(pattern: &str, value: &str) -> bool {
    if !pattern.contains(['*', '?', '\\']) {
        return pattern == value;
    }
    let value: Vec<char> = value.chars().collect();
    // The lengths of those beginnings of the value that the pattern has matched so far.
    let mut ends = BTreeSet::from([0_usize]);
    let mut pattern = pattern.chars();
    while let (Some(sign), Some(&shortest)) = (pattern.next(), ends.first()) {
        ends = match sign {
            '*' => (shortest..=value.len()).collect(),
            '?' => ends.into_iter().flat_map(|end| [end, end + 1]).collect(),
            _ => {
                let wanted = if sign == '\\' { pattern.next().unwrap_or(sign) } else { sign };
                ends.into_iter().filter(|end| value.get(*end) == Some(&wanted)).map(|end| end + 1).collect()
            }
        };
    }
    ends.contains(&value.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_as_in_ec2() {
        for (pattern, value, expected) in [
            ("abc", "abc", true),
            ("abc", "abcd", false),
            ("a*", "abc", true),
            ("*c", "abc", true),
            ("a*b*c", "aXbXbXc", true),
            ("a?c", "abc", true),
            ("a?c", "ac", true),
            ("a?c", "abbc", false),
            (r"a\*", "a*", true),
            (r"a\*", "ab", false),
            ("*", "", true),
            ("", "a", false),
            ("**", "a", true),
        ] {
            assert_eq!(matches(pattern, value), expected, "{pattern} {value}");
        }
    }

    #[test]
    fn all_filters_must_match_each_by_any_value() {
        let tags = BTreeMap::from([("Name".to_owned(), "private-1".to_owned())]);
        let facts = Facts::new(&tags).with("vpc-id", "vpc-1");
        let filter = |name: &str, values: &[&str]| Filter {
            name: name.to_owned(),
            values: values.iter().map(|value| (*value).to_owned()).collect(),
        };
        assert!(facts.pass(&[]));
        assert!(facts.pass(&[filter("vpc-id", &["vpc-0", "vpc-1"]), filter("tag:Name", &["private-*"])]));
        assert!(!facts.pass(&[filter("vpc-id", &["vpc-1"]), filter("tag:Name", &["public-*"])]));
        assert!(facts.pass(&[filter("tag-key", &["Name"])]));
        assert!(!facts.pass(&[filter("subnet-id", &["*"])]), "an item without the property does not match");
    }
}
