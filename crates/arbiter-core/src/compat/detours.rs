//! Nodes of earlier releases exchange their detours as a sentence: `10.10.0.0/16 through strongswan-2, and 2 more`.

use crate::destination::Destination;
use crate::report::{Detour, Detours};

const BETWEEN: &str = ", ";
const THROUGH: &str = " through ";
const MORE: (&str, &str) = ("and ", " more");

/// The sentence for such a node. It looks for its destinations in it, so all are named.
pub fn write(detour: &Detour) -> Option<String> {
    let named =
        detour.through.iter().map(|(destination, gateway)| format!("{destination}{THROUGH}{gateway}"));
    let more = (detour.unnamed > 0).then(|| format!("{}{}{}", MORE.0, detour.unnamed, MORE.1));

    let parts: Vec<String> = named.chain(more).collect();
    (!parts.is_empty()).then(|| parts.join(BETWEEN))
}

/// The detours that a sentence names, and the number of the others.
pub fn read(sentence: &str) -> (Detours, usize) {
    let mut named = Detours::new();
    let mut unnamed = 0;
    for part in sentence.split(BETWEEN) {
        if let Some((destination, gateway)) = part.split_once(THROUGH) {
            named.extend(Destination::parse(destination).ok().map(|it| (it, gateway.into())));
        } else if let Some(count) = part.strip_prefix(MORE.0).and_then(|rest| rest.strip_suffix(MORE.1)) {
            unnamed = count.parse().unwrap_or(0);
        }
    }
    (named, unnamed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sentence_of_an_earlier_release_is_relayed_as_it_came() {
        let sentence = "10.10.0.0/16 through strongswan-2, 10.20.0.0/16 through strongswan-3, and 7 more";
        let (through, unnamed) = read(sentence);
        assert_eq!((through.len(), unnamed), (2, 7));
        assert_eq!(write(&Detour { through, unnamed, ..Detour::default() }).as_deref(), Some(sentence));
    }
}
