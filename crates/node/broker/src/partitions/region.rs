//! Record data that a response names: a copy, a range of a segment's file, or a part of a download.

use bytes::Bytes;
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_log::Slice;
use std::ops::Range;
use std::sync::Arc;

/// Record data up to this size is copied into the response, which is cheaper than separate system calls.
const COPIED_BYTES_MAX: u32 = 8 << 10;
/// All record data of a response is copied if it is no more than this. The response then takes two system calls instead
/// of five, and little memory.
const SMALL_RESPONSE: usize = 40 << 10;

/// Record data that a response names.
pub(crate) enum Region {
    /// A copy.
    Bytes(Vec<u8>),
    /// In a file, sent from there.
    File(FileRegion),
    /// A part of a download from remote storage.
    Chunk(Bytes),
}

/// Adjacent batches that are selected for a response.
pub(crate) enum Piece {
    /// In a segment's file.
    File(Slice),
    /// This range of a download from remote storage.
    Chunk(Bytes, Range<usize>),
}

impl Piece {
    pub(crate) fn size(&self) -> usize {
        match self {
            Piece::File(slice) => slice.length as usize,
            Piece::Chunk(_, range) => range.len(),
        }
    }

    /// Fills `place`, which has the size of this piece. Returns None if the piece cannot be read.
    fn copy_to(&self, place: &mut [u8]) -> Option<()> {
        match self {
            Piece::File(slice) => {
                read_exact_at(&**slice.file.as_ref()?, place, slice.position).ok().filter(|()| slice.is_valid())
            }
            Piece::Chunk(bytes, range) => bytes.get(range.clone()).map(|bytes| place.copy_from_slice(bytes)),
        }
    }
}

/// Record data in a file.
pub(crate) struct FileRegion {
    slice: Slice,
    file: Arc<dyn File>,
}

impl Region {
    /// Returns the slice as a region; None when it is empty. `response_bytes` is all record data of the response, if known.
    pub(crate) fn of(slice: &Slice, response_bytes: Option<usize>) -> Option<Region> {
        let file = slice.file.as_ref().filter(|_| slice.length > 0)?;
        // A read error or a concurrent truncation is detected when the region is sent from the file.
        if (slice.length <= COPIED_BYTES_MAX || response_bytes.is_some_and(|bytes| bytes <= SMALL_RESPONSE))
            && let Ok(bytes) = file.read_new(slice.length as usize, slice.position)
            && bytes.len() == slice.length as usize
            && slice.is_valid()
        {
            return Some(Region::Bytes(bytes));
        }
        Some(Region::File(FileRegion { slice: slice.clone(), file: file.clone() }))
    }

    /// Returns the pieces as one region; None if they cannot be read. Several pieces are copied, so that what lies
    /// between them is not sent.
    pub(crate) fn of_pieces(pieces: &[Piece]) -> Option<Region> {
        match pieces {
            [Piece::File(only)] => return Region::of(only, None),
            [Piece::Chunk(bytes, range)] => return Some(Region::Chunk(bytes.slice(range.clone()))),
            _ => {}
        }
        let mut bytes = vec![0; pieces.iter().map(Piece::size).sum()];
        let mut rest = &mut bytes[..];
        for piece in pieces {
            piece.copy_to(rest.split_off_mut(..piece.size())?)?;
        }
        Some(Region::Bytes(bytes))
    }
}

impl FileRegion {
    pub(crate) fn file(&self) -> &dyn File {
        &*self.file
    }

    pub(crate) fn position(&self) -> u64 {
        self.slice.position
    }

    /// Returns whether the file still holds the data of the slice. Checked after sending.
    pub(crate) fn is_current(&self) -> bool {
        self.slice.is_valid()
    }
}
