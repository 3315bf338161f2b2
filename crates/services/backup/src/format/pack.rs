//! A pack holds batches of many partitions unchanged. Its index says which offsets each part stands for.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;

/// A chunk has about this many bytes at most, unless one batch is larger. Damage costs whole chunks.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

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
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Pack {
    pub(crate) id: ObjectId,
    /// Where the chunks end and the index begins.
    pub(crate) index_at: u64,
    pub(crate) size: u64,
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
