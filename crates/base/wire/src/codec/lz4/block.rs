//! The encoder of LZ4 blocks.
//!
//! It hashes six bytes where the libraries hash four or five, and so spends no time on matches that save a byte or two.
//! Compared with lz4_flex, JSON gets the same size and prose up to 5 % more. Random identifiers take half the time or less.

/// Most bytes of a block, so that positions and offsets have 16 bits.
pub(super) const BYTES_MAX: usize = 64 << 10;
const MATCH_MIN: usize = 4;
/// The format requires that the last match starts 12 bytes before the end. A search also tries the next two positions.
const SEARCH_MARGIN: usize = 12 + 2;
/// The format requires that a block ends with so many literals.
const LAST_LITERALS: usize = 5;
/// A length in a token with this value continues in further bytes.
const NIBBLE_MAX: usize = 15;
const TABLE_BITS: u32 = 13;
/// The search skips one more byte for each so many bytes without a match.
const SKIP_DIVISOR: usize = 64;

/// The last position of each hash. An entry is only a guess, which is compared with the data.
struct Table([u16; 1 << TABLE_BITS]);

/// The bytes from `start` to `end` repeat those `offset` bytes earlier.
struct Match {
    start: usize,
    end: usize,
    offset: usize,
}

/// Appends `data` as one block and returns true. Returns false and appends nothing if that would save no bytes.
pub(super) fn compress(data: &[u8], out: &mut Vec<u8>) -> bool {
    assert!(data.len() <= BYTES_MAX, "the caller splits its data into blocks");
    let before = out.len();
    let mut table = Table([0; 1 << TABLE_BITS]);
    let mut done = 0;
    while let Some(found) = table.search(data, done) {
        let length = found.end - found.start - MATCH_MIN;
        write_literals(&data[done..], found.start - done, length.min(NIBBLE_MAX), out);
        out.extend_from_slice(&(found.offset as u16).to_le_bytes());
        write_rest_of_length(length, out);
        done = found.end;
    }
    let left = data.len() - done;
    // The last literals need a token and their length.
    let is_smaller = out.len() - before + 2 + left / 255 < done;
    if is_smaller {
        write_literals(&data[done..], left, 0, out);
    } else {
        out.truncate(before);
    }
    is_smaller
}

impl Table {
    /// Returns the next match that starts at `from` or later.
    #[inline]
    fn search(&mut self, data: &[u8], from: usize) -> Option<Match> {
        let limit = data.len().saturating_sub(SEARCH_MARGIN);
        if (2..limit).contains(&from) {
            self.replace(word(data, from - 2), from - 2);
        }
        let mut at = from.max(1);
        while at < limit {
            let bytes = word(data, at);
            for step in 0..3 {
                let bytes = bytes >> (8 * step);
                let earlier = self.replace(bytes, at + step);
                if word(data, earlier) as u32 == bytes as u32 {
                    return Some(extend(data, from, at + step, at + step - earlier));
                }
            }
            at += 4 + (at - from) / SKIP_DIVISOR;
        }
        None
    }

    /// Notes that the low six of `bytes` are at `at`, and returns the earlier position of their hash.
    #[inline]
    fn replace(&mut self, bytes: u64, at: usize) -> usize {
        let hash = (bytes << 16).wrapping_mul(0x9e37_79b1_85eb_ca87) >> (64 - TABLE_BITS);
        std::mem::replace(&mut self.0[hash as usize], at as u16).into()
    }
}

/// Extends the four matching bytes at `start` in both directions, but not below `from`.
#[inline]
fn extend(data: &[u8], from: usize, mut start: usize, offset: usize) -> Match {
    let mut end = start + MATCH_MIN;
    while end + 8 + LAST_LITERALS <= data.len() {
        let difference = word(data, end) ^ word(data, end - offset);
        if difference != 0 {
            end += difference.trailing_zeros() as usize / 8;
            break;
        }
        end += 8;
    }
    while start > from.max(offset) && data[start - 1] == data[start - 1 - offset] {
        start -= 1;
    }
    Match { start, end, offset }
}

#[inline]
fn word(data: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(data[at..at + 8].try_into().expect("the range has eight bytes"))
}

/// Appends a token and the first `count` bytes of `rest`.
#[inline]
fn write_literals(rest: &[u8], count: usize, match_nibble: usize, out: &mut Vec<u8>) {
    out.push((count.min(NIBBLE_MAX) << 4 | match_nibble) as u8);
    write_rest_of_length(count, out);
    match rest.first_chunk::<16>() {
        // A copy of a fixed size needs no call.
        Some(chunk) if count <= chunk.len() => {
            out.extend_from_slice(chunk);
            out.truncate(out.len() - chunk.len() + count);
        }
        Some(_) | None => out.extend_from_slice(&rest[..count]),
    }
}

/// Appends the part of a length that its token cannot hold.
#[inline]
fn write_rest_of_length(length: usize, out: &mut Vec<u8>) {
    let Some(mut rest) = length.checked_sub(NIBBLE_MAX) else { return };
    while rest >= 255 {
        out.push(255);
        rest -= 255;
    }
    out.push(rest as u8);
}

#[cfg(test)]
mod tests {
    use super::{BYTES_MAX, LAST_LITERALS, Table, compress};
    use proptest::prelude::*;

    /// Asserts that a block is smaller than its data, reads back, and ends as the reference decoder requires.
    fn assert_valid(data: &[u8]) -> usize {
        let mut out = vec![0xee];
        if !compress(data, &mut out) {
            assert_eq!(out, [0xee]);
            return data.len();
        }
        assert!(out.len() - 1 < data.len());
        assert!(lz4_flex::block::decompress(&out[1..], data.len()).unwrap() == data);
        let mut table = Table([0; _]);
        let mut done = 0;
        while let Some(found) = table.search(data, done) {
            assert!(found.start + 12 <= data.len() && found.end + LAST_LITERALS <= data.len());
            done = found.end;
        }
        out.len() - 1
    }

    #[test]
    fn runs_of_every_length_compress() {
        for size in (0..600).chain([BYTES_MAX - 1, BYTES_MAX]) {
            assert!(assert_valid(&vec![7; size]) <= 24 + size / 255, "{size}");
        }
    }

    proptest! {
        #[test]
        fn repeated_parts_read_back(
            parts in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 1..6),
            order in proptest::collection::vec(any::<[prop::sample::Index; 2]>(), 0..30),
        ) {
            let mut data = Vec::new();
            for [part, length] in order {
                let part = part.get(&parts);
                data.extend(&part[..length.index(part.len() + 1)]);
            }
            assert_valid(&data);
        }
    }
}
