//! Seeded mutation of inputs, for runs that must be the same each time.

use std::ops::Range;

/// A stream of changes that depends on nothing but its seed.
#[derive(Debug)]
pub struct Mutator {
    state: u64,
}

/// Bytes that ends of ranges, lengths and varints are made of.
const EDGES: [u8; 8] = [0x00, 0x01, 0x7f, 0x80, 0x81, 0xfe, 0xff, 0x3f];

/// Words at the ends of the ranges of numbers and of Unicode.
const EDGE_WORDS: [&str; 12] = [
    "",
    "0",
    "-1",
    "2147483647",
    "-2147483648",
    "9223372036854775807",
    "-9223372036854775808",
    "18446744073709551615",
    "1e999999999",
    "1e-320",
    "\\ud800",
    "\u{130}\u{1f980}",
];

/// Returns the next word of a text from `at` on.
fn word(text: &[u8], at: usize) -> Option<Range<usize>> {
    let is_letter = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_$".contains(*byte);
    let inside = at + text[at..].iter().position(|byte| is_letter(&byte))?;
    let start = inside - text[..inside].iter().rev().take_while(is_letter).count();
    Some(start..inside + text[inside..].iter().take_while(is_letter).count())
}

/// Returns the next pair of brackets from `at` on, with its content.
fn brackets(text: &[u8], at: usize) -> Option<Range<usize>> {
    let start = at + text[at..].iter().position(|byte| b"{[".contains(byte))?;
    let mut depth = 0;
    let last = text[start..].iter().position(|byte| {
        depth += i32::from(b"{[".contains(byte)) - i32::from(b"}]".contains(byte));
        depth == 0
    });
    Some(start..start + last? + 1)
}

impl Mutator {
    /// The stream of `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Mutator {
        Mutator { state: seed }
    }

    /// The next number (SplitMix64).
    fn next(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`, 0 when that is 0.
    fn below(&mut self, end: usize) -> usize {
        (self.next() % end.max(1) as u64) as usize
    }

    /// One of the `seeds` with one to four changes.
    #[must_use]
    pub fn mutated(&mut self, seeds: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = seeds.get(self.below(seeds.len())).cloned().unwrap_or_default();
        let keeps_form = self.below(3) > 0;
        for _ in 0..=self.below(if keeps_form { 2 } else { 4 }) {
            if !keeps_form {
                self.change(&mut bytes, seeds);
            } else if str::from_utf8(&bytes).is_err() || self.replace_part(&mut bytes, seeds).is_none() {
                self.overwrite(&mut bytes);
            }
        }
        bytes
    }

    /// Changes a byte, so that the lengths around it stay right. It prefers the end, because headers can be long.
    fn overwrite(&mut self, bytes: &mut [u8]) {
        let reach = if self.below(4) == 0 { bytes.len() / 8 } else { bytes.len() };
        let Some(byte) = bytes.iter_mut().nth_back(self.below(reach)) else { return };
        let choices = [byte.wrapping_add(1), byte.wrapping_sub(1), self.next() as u8, EDGES[self.below(EDGES.len())]];
        *byte = choices[self.below(choices.len())];
    }

    /// Replaces a word or a pair of brackets by one of another seed, so that a text mostly keeps its syntax.
    fn replace_part(&mut self, text: &mut Vec<u8>, seeds: &[Vec<u8>]) -> Option<()> {
        let find = if self.below(3) == 0 { brackets } else { word };
        let place = find(text, self.below(text.len()))?;
        let other = seeds.get(self.below(seeds.len()))?;
        let part = match self.below(5) {
            0 => EDGE_WORDS[self.below(EDGE_WORDS.len())].as_bytes(),
            _ => &other[find(other, self.below(other.len()))?],
        };
        text.splice(place, part.iter().copied());
        Some(())
    }

    fn change(&mut self, bytes: &mut Vec<u8>, seeds: &[Vec<u8>]) {
        let at = self.below(bytes.len());
        match self.below(7) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, self.next() as u8),
            2 if !bytes.is_empty() => drop(bytes.remove(at)),
            3 => self.splice(bytes, at, seeds),
            4 => {
                let edge = EDGES[self.below(EDGES.len())];
                bytes.iter_mut().skip(at).take(4).for_each(|byte| *byte = edge);
            }
            5 => bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1 << (self.state % 8)),
            _ => {
                let edge = EDGES[self.below(EDGES.len())];
                bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte = edge);
            }
        }
    }

    /// Replaces what follows `at` by the end of another seed.
    fn splice(&mut self, bytes: &mut Vec<u8>, at: usize, seeds: &[Vec<u8>]) {
        let other = seeds.get(self.below(seeds.len())).cloned().unwrap_or_default();
        let from = self.below(other.len());
        bytes.truncate(at);
        bytes.extend_from_slice(&other[from.min(other.len())..]);
    }
}
