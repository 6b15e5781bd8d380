//! The claims in the value of a table's tag, and which of two wins a destination.
//!
//! The value is `v1`, and a word for each cluster: `CLUSTER:GENERATION:SERIAL:DESTINATIONS`.

use crate::destination::Destination;
use crate::ids::ClusterId;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use fnv::FnvHasher;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::Hasher as _;

const FORMAT: &str = "v1";

/// EC2's limit for the value of a tag.
const VALUE_LENGTH_MAX: usize = 256;

/// So much of a cluster's id is in the tag. These are 64 random bits.
const CLAIMANT_LENGTH: usize = 16;

/// Two claims that list so many destinations always fit into the tag.
pub(super) const LISTED_MAX: usize = 20;

/// Marks the fingerprint of a whole set of destinations.
const WHOLE_SET: char = '=';

/// The beginning of a cluster's id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Claimant(String);

impl From<&ClusterId> for Claimant {
    fn from(cluster: &ClusterId) -> Self {
        Self(cluster.0.chars().take(CLAIMANT_LENGTH).collect())
    }
}

impl fmt::Display for Claimant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Stands for a destination in four characters.
type Fingerprint = [u8; 3];

fn fingerprint<'a>(destinations: impl IntoIterator<Item = &'a Destination>) -> Fingerprint {
    let mut hasher = FnvHasher::default();
    for destination in destinations {
        hasher.write(format!("{destination} ").as_bytes());
    }

    let hash = hasher.finish();
    let [first, second, third, ..] = (hash ^ (hash >> 32)).to_le_bytes();
    [first, second, third]
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Destinations {
    Listed(BTreeSet<Fingerprint>),
    /// Too many to list. Only a cluster with the same ones recognises them.
    WholeSet(Fingerprint),
}

impl Destinations {
    pub fn of(destinations: &BTreeSet<Destination>) -> Self {
        if destinations.len() > LISTED_MAX {
            return Self::WholeSet(fingerprint(destinations));
        }
        Self::Listed(destinations.iter().map(|destination| fingerprint([destination])).collect())
    }

    fn parse(text: &str) -> Option<Self> {
        if let Some(whole) = text.strip_prefix(WHOLE_SET) {
            return STANDARD_NO_PAD.decode(whole).ok()?.try_into().ok().map(Self::WholeSet);
        }

        let bytes = STANDARD_NO_PAD.decode(text).ok()?;
        let (fingerprints, rest) = bytes.as_chunks();
        rest.is_empty().then(|| Self::Listed(fingerprints.iter().copied().collect()))
    }
}

impl fmt::Display for Destinations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Listed(all) => all.iter().try_for_each(|one| f.write_str(&STANDARD_NO_PAD.encode(one))),
            Self::WholeSet(whole) => write!(f, "{WHOLE_SET}{}", STANDARD_NO_PAD.encode(whole)),
        }
    }
}

/// What one cluster claims in one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Claim {
    pub claimant: Claimant,
    /// A new claim exceeds all that its cluster has read.
    pub generation: u32,
    pub destinations: Destinations,
}

impl Claim {
    /// Whether the other cluster may have to yield a destination to this one. Both get the same result, from the tag alone. A list wins
    /// against a whole set, because only the owner of the set can tell which destinations they share.
    pub fn prevails_over(&self, other: &Self) -> bool {
        let is_newer = (self.generation, &self.claimant) > (other.generation, &other.claimant);
        match (&self.destinations, &other.destinations) {
            (Destinations::Listed(own), Destinations::Listed(others)) => is_newer && !own.is_disjoint(others),
            (Destinations::WholeSet(own), Destinations::WholeSet(others)) => is_newer && own == others,
            (Destinations::Listed(_), Destinations::WholeSet(_)) => true,
            (Destinations::WholeSet(_), Destinations::Listed(_)) => false,
        }
    }

    /// Whether this claim wins one of the other's destinations.
    pub fn takes(&self, destination: &Destination, from: &Self) -> bool {
        let is_named = match &self.destinations {
            Destinations::Listed(listed) => listed.contains(&fingerprint([destination])),
            Destinations::WholeSet(_) => true,
        };
        is_named && self.prevails_over(from)
    }
}

/// A claim as it stands in the tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub claim: Claim,
    /// Each write exceeds all serials in the tag. So a higher one than the owner's is a challenge, and the owner's next write the reply.
    pub serial: u32,
}

impl Entry {
    fn parse(word: &str) -> Option<Self> {
        let [claimant, generation, serial, destinations] = word.split(':').collect::<Vec<_>>()[..] else {
            return None;
        };
        if claimant.len() > CLAIMANT_LENGTH || !claimant.chars().all(|sign| sign.is_ascii_graphic()) {
            return None;
        }

        let claim = Claim {
            claimant: Claimant(claimant.to_owned()),
            generation: generation.parse().ok()?,
            destinations: Destinations::parse(destinations)?,
        };
        Some(Self { claim, serial: serial.parse().ok()? })
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Claim { claimant, generation, destinations } = &self.claim;
        write!(f, "{claimant}:{generation}:{}:{destinations}", self.serial)
    }
}

/// Anybody may have written the tag. What is no claim counts as none, so it keeps no cluster from acting.
pub(super) fn parse_tag(value: &str) -> Vec<Entry> {
    let mut words = value.split(' ');
    if words.next() != Some(FORMAT) {
        return Vec::new();
    }
    words.filter_map(Entry::parse).collect()
}

/// If not all entries fit, the oldest are left out. A cluster that lives writes its own again.
pub(super) fn format_tag(mut entries: Vec<Entry>) -> String {
    entries.sort_by_key(|entry| Reverse(entry.serial));

    let mut value = FORMAT.to_owned();
    for entry in entries {
        let word = format!(" {entry}");
        if value.len() + word.len() <= VALUE_LENGTH_MAX {
            value.push_str(&word);
        }
    }
    value
}
