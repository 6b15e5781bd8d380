//! What a majority is.

use std::collections::BTreeSet;

/// The smallest majority of so many members.
pub const fn majority_of(members: usize) -> usize {
    members / 2 + 1
}

/// Whether the members that pass the test are a majority of each set. During a change of the voters, Raft has two sets: the old and the new
/// voters.
pub fn is_majority<'a, T: 'a>(
    sets: impl IntoIterator<Item = &'a BTreeSet<T>>,
    passes: impl Fn(&T) -> bool,
) -> bool {
    sets.into_iter().all(|set| set.iter().filter(|member| passes(member)).count() >= majority_of(set.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_is_not_enough_and_each_set_needs_its_own_majority() {
        let (old, new) = (BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 2, 3, 4]));
        assert!(is_majority([&old], |voter| *voter <= 2));
        assert!(!is_majority([&old, &new], |voter| *voter <= 2));
        assert!(is_majority([&old, &new], |voter| *voter >= 2));
    }
}
