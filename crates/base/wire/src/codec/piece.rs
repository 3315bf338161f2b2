//! The result of one step of a decoder.

use std::ops::Range;

/// Where the next decompressed bytes are. A piece may be empty.
pub(super) enum Piece {
    /// In the compressed data, which stores them as they are.
    Stored(Range<usize>),
    /// So many bytes at the start of the workspace's buffer.
    Written(usize),
    /// The data has ended, and its checksums are right.
    End,
}

/// The data is not what its codec writes, or ends too early.
#[derive(Clone, Copy, Debug)]
pub(super) struct Damaged;

/// Removes the first `N` bytes from `rest` and returns them.
pub(super) fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], Damaged> {
    let (first, after) = rest.split_first_chunk().ok_or(Damaged)?;
    *rest = after;
    Ok(*first)
}

/// Fails unless `holds` is true.
pub(super) fn require(holds: bool) -> Result<(), Damaged> {
    if holds { Ok(()) } else { Err(Damaged) }
}
