//! Creates inputs by changing seeds.
//!
//! Each input depends only on the seed number and the round. So the input that caused a failure can be created again, even after a stack
//! overflow or when the memory limit was reached. Existing crates for mutation don't guarantee that, because their corpus grows with what
//! they find.

mod message;

/// The format of a target's input. Changes keep to it, so that most of the input is still read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// Text, such as JSON or TOML.
    Text,
    /// A protobuf message after this many bytes.
    Message(usize),
}

/// The maximum length of an input. It is enough for every kind of record. If a decoder's effort grows with the square of the input, it
/// still shows as a delay or as memory.
pub const INPUT_BYTES_MAX: usize = 64 * 1024;

/// The most changes to one input. There are few, so that most of the input is still read.
const CHANGES_MAX: usize = 6;

/// The limits of integer types, where sums overflow.
const NUMBERS: &[&str] = &[
    "0",
    "1",
    "-1",
    "255",
    "65536",
    "2147483648",
    "4294967295",
    "4294967296",
    "9223372036854775807",
    "18446744073709551615",
    "18446744073709551616",
    "1e999",
    "0.1",
];

/// Bytes with a meaning in text, JSON, TOML, XML or for a terminal.
const BYTES: &[u8] = b"\0\x01\x1b\n\r\t \"'\\{}[]<>&;:=,.-#%0\x7f\x80\xc3\xff";

/// Pseudo-random numbers that are the same in every run (SplitMix64).
#[derive(Debug, Clone)]
pub struct Random(u64);

impl Random {
    /// Each pair of seed and round has its own sequence.
    pub fn new(seed: u64, round: u64) -> Self {
        let mut random = Self(seed ^ round.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        random.next();
        random
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `bound`, or 0.
    pub fn below(&mut self, bound: usize) -> usize {
        let bound = u64::try_from(bound).unwrap_or(u64::MAX).max(1);
        usize::try_from(self.next() % bound).unwrap_or(0)
    }

    fn pick<'a, T: ?Sized>(&mut self, options: &'a [&T]) -> &'a T {
        options[self.below(options.len())]
    }

    /// A range within `len`, which is mostly short.
    fn range(&mut self, len: usize) -> std::ops::Range<usize> {
        let from = self.below(len + 1);
        let most = if self.below(8) == 0 { len - from } else { (len - from).min(40) };
        from..from + self.below(most + 1)
    }
}

/// The input of a round. The first rounds use the unchanged seeds.
pub fn input(seed: u64, round: u64, seeds: &[Vec<u8>], shape: Shape, words: &[&str]) -> Vec<u8> {
    let as_it_is = usize::try_from(round).ok().and_then(|round| seeds.get(round));
    if let Some(seed) = as_it_is {
        return seed.clone();
    }
    let mut random = Random::new(seed, round);
    let mut bytes = match seeds.len() {
        0 => Vec::new(),
        count => seeds[random.below(count)].clone(),
    };
    // Half of the inputs have only one change, and are probably read to the end.
    let changes = if random.below(2) == 0 { 1 } else { 1 + random.below(CHANGES_MAX) };
    for _ in 0..changes {
        match shape {
            Shape::Message(prefix) if prefix <= bytes.len() && random.below(8) > 0 => {
                let changed = message::change_message(&bytes[prefix..], &mut random, words);
                bytes.splice(prefix.., changed);
            }
            _ => change_text(&mut bytes, &mut random, seeds, words),
        }
    }
    bytes.truncate(INPUT_BYTES_MAX);
    bytes
}

fn change_text(bytes: &mut Vec<u8>, random: &mut Random, seeds: &[Vec<u8>], words: &[&str]) {
    let len = bytes.len();
    let at = random.below(len + 1);
    match random.below(18) {
        0 => {
            if let Some(byte) = bytes.get_mut(at) {
                *byte ^= 1 << random.below(8);
            }
        }
        1 => {
            if let Some(byte) = bytes.get_mut(at) {
                *byte = BYTES[random.below(BYTES.len())];
            }
        }
        2 => insert(bytes, at, &[BYTES[random.below(BYTES.len())]]),
        3 => drop(bytes.drain(random.range(len))),
        4 => bytes.truncate(at),
        5 => {
            let piece = bytes[random.range(len)].to_vec();
            insert(bytes, at, &piece);
        }
        // Many repetitions, for deep nesting and long lists.
        6 => {
            let piece = bytes[random.range(len)].to_vec();
            let times = 1 << random.below(14);
            let room = INPUT_BYTES_MAX.saturating_sub(len) / piece.len().max(1);
            insert(bytes, at, &piece.repeat(times.min(room)));
        }
        7 | 8 | 13 | 14 => swap_number(bytes, at, random),
        15 | 16 => swap_quoted(bytes, at, random, words),
        9 if !words.is_empty() => insert(bytes, at, random.pick(words).as_bytes()),
        10 if !words.is_empty() => {
            let range = random.range(len);
            bytes.splice(range, random.pick(words).bytes());
        }
        11 if !seeds.is_empty() => {
            let other = &seeds[random.below(seeds.len())];
            let piece = other[random.range(other.len())].to_vec();
            insert(bytes, at, &piece);
        }
        // Copies a line, or the text between two quotation marks, to another place.
        12 => {
            let edge = if random.below(2) == 0 { b'\n' } else { b'"' };
            let edges: Vec<usize> = (0..len).filter(|at| bytes[*at] == edge).collect();
            if edges.len() > 1 {
                let first = random.below(edges.len() - 1);
                let piece = bytes[edges[first]..edges[first + 1]].to_vec();
                insert(bytes, edges[random.below(edges.len())], &piece);
            }
        }
        _ => bytes.extend((0..random.below(16)).map(|_| random.next().to_le_bytes()[0])),
    }
}

fn insert(bytes: &mut Vec<u8>, at: usize, piece: &[u8]) {
    let room = INPUT_BYTES_MAX.saturating_sub(bytes.len()).min(piece.len());
    bytes.splice(at..at, piece[..room].iter().copied());
}

/// Replaces the next number in the text.
fn swap_number(bytes: &mut Vec<u8>, from: usize, random: &mut Random) {
    let digit = |byte: &u8| byte.is_ascii_digit();
    let Some(start) = bytes[from..].iter().position(digit).map(|at| from + at) else { return };
    let length = bytes[start..].iter().take_while(|byte| digit(byte)).count();
    bytes.splice(start..start + length, random.pick(NUMBERS).bytes());
}

/// Replaces the text between the next quotation marks: by nothing, by a word, or by other such text of the input.
fn swap_quoted(bytes: &mut Vec<u8>, from: usize, random: &mut Random, words: &[&str]) {
    let marks: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] == b'"').collect();
    let after = marks.partition_point(|at| *at < from);
    let (Some(start), Some(end)) = (marks.get(after), marks.get(after + 1)) else { return };
    let piece = match random.below(3) {
        0 => Vec::new(),
        1 if !words.is_empty() => random.pick(words).as_bytes().to_vec(),
        _ => {
            let other = random.below(marks.len() - 1);
            bytes[marks[other] + 1..marks[other + 1]].to_vec()
        }
    };
    bytes.splice(start + 1..*end, piece);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_is_a_function_of_seed_and_round() {
        let seeds = [b"version = 1\n[cluster]\nname = \"vpn\"\n".to_vec(), b"{\"a\":[1,2]}".to_vec()];
        let inputs = |seed| {
            (0..2_000).map(|round| input(seed, round, &seeds, Shape::Text, &["[[node]]"])).collect::<Vec<_>>()
        };
        let first = inputs(1);
        assert_eq!(first, inputs(1));
        assert_ne!(first, inputs(2));
        assert_eq!(first[..2], seeds, "the seeds themselves come first");
        let different: std::collections::BTreeSet<_> = first.iter().collect();
        assert!(different.len() > 1_000, "{} different inputs", different.len());
        assert!(first.iter().any(|input| input.len() > 1_000), "some are long");
        assert!(first.iter().all(|input| input.len() <= INPUT_BYTES_MAX));
    }

    #[test]
    fn without_a_seed_there_are_inputs_too() {
        assert!((0..100).any(|round| !input(1, round, &[], Shape::Text, &[]).is_empty()));
    }
}
