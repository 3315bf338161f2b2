//! The offsets file of a standalone worker: a `HashMap<byte[], byte[]>` in Java's object serialization.
//!
//! ```text
//! MAP  load factor, threshold  BLOCK  buckets, size  (key value)*  END
//! ```

use super::offsets::SourceOffsets;
use super::{Entry, Image, Stamp};

/// The start of a stream, and the description of the class `HashMap`.
const MAP: &[u8] = b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\x00\x02\
    F\x00\x0aloadFactorI\x00\x09thresholdxp";
const BLOCK: &[u8] = b"w\x08";
/// The first array describes the class `byte[]`. Later ones refer to that description.
const FIRST_ARRAY: &[u8] = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp";
const LATER_ARRAY: &[u8] = b"uq\x00\x7e\x00\x02";
const NULL: &[u8] = b"p";
const END: &[u8] = b"x";
const LOAD_FACTOR: f32 = 0.75;

/// Returns None if the file is damaged. An empty file has no offsets, as in Kafka.
pub(crate) fn decode(bytes: &[u8]) -> Option<SourceOffsets> {
    let mut offsets = SourceOffsets::default();
    if bytes.is_empty() {
        return Some(offsets);
    }
    let mut rest = bytes.strip_prefix(MAP)?.get(8..)?.strip_prefix(BLOCK)?.get(4..)?;
    for _ in 0..read_length(&mut rest)? {
        let key = read_array(&mut rest)?;
        let value = match rest.strip_prefix(NULL) {
            Some(behind) => {
                rest = behind;
                None
            }
            None => Some(read_array(&mut rest)?),
        };
        offsets.apply(&Entry { key, value }, Stamp::default())?;
    }
    (rest == END).then_some(offsets)
}

pub(crate) fn encode(offsets: &SourceOffsets) -> Vec<u8> {
    let pairs: Vec<_> = offsets.pairs().collect();
    let buckets = (2 * pairs.len()).next_power_of_two().max(16);
    let threshold = length(buckets / 4 * 3);
    let mut bytes =
        [MAP, &LOAD_FACTOR.to_be_bytes(), &threshold, BLOCK, &length(buckets), &length(pairs.len())].concat();
    for (index, array) in pairs.iter().flat_map(|(key, value)| [*key, value.as_bytes()]).enumerate() {
        bytes.extend([if index == 0 { FIRST_ARRAY } else { LATER_ARRAY }, &length(array.len()), array].concat());
    }
    bytes.extend(END);
    bytes
}

fn length(count: usize) -> [u8; 4] {
    u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes()
}

fn read_length(rest: &mut &[u8]) -> Option<usize> {
    u32::from_be_bytes(rest.split_off(..4)?.try_into().ok()?).try_into().ok()
}

fn read_array(rest: &mut &[u8]) -> Option<Vec<u8>> {
    *rest = rest.strip_prefix(FIRST_ARRAY).or_else(|| rest.strip_prefix(LATER_ARRAY))?;
    let length = read_length(rest)?;
    Some(rest.split_off(..length)?.to_vec())
}
