//! A pack holds batches of many partitions unchanged. Its index says which offsets each part stands for.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

/// A chunk has about this many bytes at most, unless one batch is larger. Damage costs whole chunks.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;
/// The most ranges of histories that a state lists for one pack.
const RANGES_MAX: usize = 16;

/// One copy of a partition, in which an offset has one meaning. A truncation, a new topic or a new base begins another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Serialize, Deserialize)]
pub(crate) struct History(pub(crate) u64);

/// The name of a pack or a base.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct ObjectId {
    /// The only state that can commit the object. If that state lacks it, no later one has it.
    pub(crate) state: u64,
    pub(crate) nonce: u64,
}

/// A pack as a state lists it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Pack {
    pub(crate) id: ObjectId,
    /// Where the chunks end and the index begins.
    pub(crate) index_at: u64,
    pub(crate) size: u64,
    /// The first and last histories of ranges that cover all its chunks. It is empty if the writer did not name them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) histories: Vec<[History; 2]>,
    /// The pair for which it is encrypted, if the writer has named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) key_pair: Option<String>,
}

/// What some adjacent batches stand for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Stretch {
    pub(crate) history: History,
    /// The offset that was fetched. It is the `end` of the stretch before, also across the gaps of compaction.
    pub(crate) from: i64,
    pub(crate) end: i64,
    /// The lowest of the batches' largest timestamps.
    pub(crate) oldest_ms: i64,
}

/// Batches in memory.
#[derive(Clone, Debug)]
pub(crate) struct Chunk {
    pub(crate) stretch: Stretch,
    pub(crate) batches: Bytes,
}

/// An entry of the index: a chunk in its pack.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Extent {
    pub(crate) stretch: Stretch,
    pub(crate) at: u64,
    pub(crate) size: u32,
    /// Kafka's own checksum leaves out the offset and the leader epoch of a batch.
    pub(crate) crc: u32,
}

impl Pack {
    pub(crate) fn names_content(&self) -> bool {
        !self.histories.is_empty()
    }

    /// Returns false only if the pack has no chunk of these histories.
    pub(crate) fn may_hold(&self, wanted: &BTreeSet<History>) -> bool {
        let is_wanted = |[first, last]: &[History; 2]| wanted.range(first..).next().is_some_and(|next| next <= last);
        !self.names_content() || self.histories.iter().any(is_wanted)
    }
}

/// Returns few ranges that cover the histories. They are split at the widest gaps.
pub(crate) fn covering(histories: &BTreeSet<History>) -> Vec<[History; 2]> {
    let all = Vec::from_iter(histories.iter().copied());
    let mut gaps: Vec<_> = all.windows(2).map(|two| (two[1].0 - two[0].0, two[1])).filter(|gap| gap.0 > 1).collect();
    gaps.sort_unstable();
    let starts: BTreeSet<History> = gaps.into_iter().rev().take(RANGES_MAX - 1).map(|gap| gap.1).collect();
    all.chunk_by(|_, next| !starts.contains(next)).map(|run| [run[0], run[run.len() - 1]]).collect()
}

impl Extent {
    pub(crate) fn bytes(&self) -> Range<u64> {
        self.at..self.at.saturating_add(self.size.into())
    }
}

impl ObjectId {
    /// Reads a name as `Display` writes it. Anything else is not ours, and is never deleted.
    pub(crate) fn parse(name: &str) -> Option<ObjectId> {
        let (state, nonce) = name.split_once('-')?;
        let id = ObjectId { state: state.parse().ok()?, nonce: u64::from_str_radix(nonce, 16).ok()? };
        (id.to_string() == name).then_some(id)
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012}-{:016x}", self.state, self.nonce)
    }
}

/// Sorts chunks, and joins the small ones that follow each other.
pub(crate) fn joined(mut chunks: Vec<Chunk>) -> Vec<Chunk> {
    chunks.sort_unstable_by_key(|chunk| (chunk.stretch.history, chunk.stretch.from));
    let mut all = Vec::new();
    let mut rest = chunks.into_iter().peekable();
    while let Some(Chunk { mut stretch, batches }) = rest.next() {
        let mut bytes = Vec::from(batches);
        while let Some(next) = rest.next_if(|next| {
            next.stretch.history == stretch.history
                && next.stretch.from == stretch.end
                && bytes.len() + next.batches.len() <= CHUNK_BYTES
        }) {
            bytes.extend_from_slice(&next.batches);
            stretch.end = next.stretch.end;
            stretch.oldest_ms = stretch.oldest_ms.min(next.stretch.oldest_ms);
        }
        all.push(Chunk { stretch, batches: bytes.into() });
    }
    all
}

#[cfg(test)]
mod tests {
    use super::{History, RANGES_MAX, covering};

    #[test]
    fn few_ranges_cover_all_histories_and_leave_the_widest_gaps_out() {
        let ranges = covering(&(1..100).map(|at| History(2 * at)).chain([History(900), History(901)]).collect());
        assert_eq!(ranges.len(), RANGES_MAX);
        assert!((1..100).all(|at| ranges.iter().any(|[first, last]| (first.0..=last.0).contains(&(2 * at)))));
        assert_eq!(ranges.last(), Some(&[History(900), History(901)]));
    }
}
