//! Estimates of the memory of a coordinator's state. They include tree nodes, timers and the rounding of the allocator.

use std::sync::Arc;

/// A group without members, with the first node of its offsets.
pub const GROUP_BYTES: usize = 1536;
/// A member without its texts and partitions.
pub const MEMBER_BYTES: usize = 2048;
/// A committed offset without its metadata.
pub const OFFSET_BYTES: usize = 160;
/// A transactional id without its text and partitions, or the state of a share group in one partition.
pub const ID_BYTES: usize = 400;
/// An entry of a set or a map, such as a name or an assigned partition.
pub(crate) const ENTRY_BYTES: usize = 64;

/// State whose size clients decide.
pub trait Footprint {
    /// Returns an estimate of its memory. The cost follows the number of ids and members.
    fn memory_bytes(&self) -> usize;
}

/// What a request would add to the state, with an estimate of the bytes beside its texts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Addition {
    /// It only replaces state.
    Nothing,
    /// An id that exists gets a further member or partition.
    Growth(usize),
    /// It creates an id.
    NewId(usize),
}

pub(crate) fn texts_bytes<'a>(texts: impl IntoIterator<Item = &'a Arc<str>>) -> usize {
    texts.into_iter().map(|text| ENTRY_BYTES + text.len()).sum()
}
