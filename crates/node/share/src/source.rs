//! The log as a share partition sees it during one fetch.

use ottla_wire::ids::Offset;
use std::hash::BuildHasher;
use std::num::NonZeroU64;
use std::ops::Range;

/// Reads the committed batches of a partition, and collects those that go into the response.
pub trait Source {
    /// Returns the log start offset.
    fn start(&self) -> Offset;

    /// Moves to the first batch that ends after `offset`. The log has no records between `offset` and that batch.
    /// Returns None if no such batch can be read now.
    fn seek(&mut self, offset: Offset) -> Option<BatchFacts>;

    /// Appends the facts of all records of the current batch, in order. Returns false if they cannot be read now.
    fn read_records(&mut self, out: &mut Vec<RecordFacts>) -> bool;

    /// Adds the current batch to the response.
    fn keep(&mut self);
}

/// What the header of a batch says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BatchFacts {
    /// The offsets that it covers. After compaction, some of them have no record.
    pub offsets: Range<Offset>,
    /// Its size in the log.
    pub bytes: usize,
    /// No member may get it: it is empty, or it is aborted and the group reads committed records.
    pub is_void: bool,
    /// Whether it is a transaction marker.
    pub is_control: bool,
}

/// What order by key and delayed delivery need to know of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordFacts {
    pub(crate) offset: Offset,
    /// A hash of the key. Records whose keys collide only wait for each other.
    pub(crate) key: Option<NonZeroU64>,
    /// Milliseconds since 1970, or -1.
    pub(crate) timestamp: i64,
}

impl RecordFacts {
    /// Returns the facts of a record. `timestamp` is in ms since 1970, or -1.
    #[must_use]
    pub fn new(offset: Offset, key: Option<&[u8]>, timestamp: i64) -> RecordFacts {
        let hash = |key: &[u8]| foldhash::quality::FixedState::default().hash_one(key);
        RecordFacts { offset, key: key.map(|key| NonZeroU64::new(hash(key)).unwrap_or(NonZeroU64::MIN)), timestamp }
    }
}
