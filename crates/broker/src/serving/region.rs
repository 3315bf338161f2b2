//! Record data that a response names: a copy, or a range of a segment's file.

use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_log::Slice;
use std::sync::Arc;

/// Record data up to this size is copied into the response, which is cheaper than separate system calls.
const COPIED_BYTES_MAX: u32 = 8 << 10;

/// Record data that a response names.
pub(crate) enum Region {
    /// A copy.
    Bytes(Vec<u8>),
    /// In a file, sent from there.
    File(FileRegion),
}

/// Record data in a file.
pub(crate) struct FileRegion {
    slice: Slice,
    file: Arc<dyn File>,
}

impl Region {
    /// Returns the slice as a region; None when it is empty.
    pub(crate) fn of(slice: &Slice) -> Option<Region> {
        let file = slice.file.clone().filter(|_| slice.length > 0)?;
        if slice.length <= COPIED_BYTES_MAX {
            let mut bytes = vec![0; slice.length as usize];
            // A read error or a concurrent truncation is detected when the region is sent from the file.
            if read_exact_at(&*file, &mut bytes, slice.position).is_ok() && slice.is_valid() {
                return Some(Region::Bytes(bytes));
            }
        }
        Some(Region::File(FileRegion { slice: slice.clone(), file }))
    }

    /// Returns the pieces as one region; None if they cannot be read. Several pieces are copied, so that what lies
    /// between them is not sent.
    pub(crate) fn of_pieces(pieces: &[Slice]) -> Option<Region> {
        if let [only] = pieces {
            return Region::of(only);
        }
        let mut bytes = vec![0; pieces.iter().map(|piece| piece.length as usize).sum()];
        let mut rest = &mut bytes[..];
        for piece in pieces {
            let place = rest.split_off_mut(..piece.length as usize)?;
            read_exact_at(&**piece.file.as_ref()?, place, piece.position).ok().filter(|()| piece.is_valid())?;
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
