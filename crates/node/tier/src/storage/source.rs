//! Reads a closed segment piece by piece for an upload. All of this blocks.

use crate::layout::SegmentRef;
use crate::layout::chunks::Packing;
use crate::layout::scan::{Place, Step};
use bytes::Bytes;
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_objects::buffers::{ALIGNMENT, Buffers};
use std::io;
use std::sync::Arc;

/// Bytes of the segment in one piece, unless a chunk is larger.
const PIECE_BYTES: u32 = 4 << 20;

/// One pass over a segment.
///
/// It checks every batch, because all replicas delete their own segment once the leader's copy is finished.
pub(super) struct Source {
    segment: SegmentRef,
    file: Arc<dyn File>,
    packing: Arc<Packing>,
    buffers: Arc<Buffers>,
    chunk_bytes: u32,
    /// The first batch that is not checked yet: `checked.position ≤ position`.
    checked: Place,
    position: u64,
    /// Bytes of the object so far.
    pub(super) stored_bytes: u64,
    /// The position behind each compressed chunk.
    pub(super) ends: Vec<u64>,
}

/// Returns the bytes of the segment in one piece.
pub(super) fn piece_bytes(chunk_bytes: u32) -> u32 {
    (PIECE_BYTES / chunk_bytes).max(1) * chunk_bytes
}

impl Source {
    pub(super) fn new(
        segment: &SegmentRef,
        file: Arc<dyn File>,
        packing: Arc<Packing>,
        buffers: Arc<Buffers>,
        chunk_bytes: u32,
    ) -> Source {
        let checked = Place::start_of(segment);
        Source {
            segment: segment.clone(),
            file,
            packing,
            buffers,
            chunk_bytes,
            checked,
            position: 0,
            stored_bytes: 0,
            ends: Vec::new(),
        }
    }

    /// Returns the next piece of the object, or None at its end.
    pub(super) fn next_piece(&mut self) -> io::Result<Option<Bytes>> {
        let step = if self.packing.is_plain() { PIECE_BYTES } else { piece_bytes(self.chunk_bytes) };
        let end = (self.position + u64::from(step)).min(self.segment.size.into());
        if end == self.position {
            return Ok(None);
        }
        // The beginning of a batch that the last piece has cut is read again. A plain piece stays aligned in memory.
        let from = self.checked.position - self.checked.position % ALIGNMENT as u64;
        let mut bytes = self.buffers.take((end - from) as usize);
        read_exact_at(&*self.file, &mut bytes, from)?;
        while let Step::Batch { next, .. } = self
            .checked
            .step(&self.segment, &bytes[(self.checked.position - from) as usize..])
            .map_err(io::Error::other)?
        {
            self.checked = next;
        }
        let content = bytes.freeze().slice((self.position - from) as usize..);
        let piece = if self.packing.is_plain() { content } else { self.pack(&content)? };
        self.position = end;
        self.stored_bytes += piece.len() as u64;
        Ok(Some(piece))
    }

    fn pack(&mut self, content: &[u8]) -> io::Result<Bytes> {
        let first = (self.position / u64::from(self.chunk_bytes)) as u32;
        let mut piece = Vec::new();
        for (chunk, number) in content.chunks(self.chunk_bytes as usize).zip(first..) {
            self.packing.pack(number, chunk, &mut piece)?;
            if self.packing.is_compressed {
                self.ends.push(self.stored_bytes + piece.len() as u64);
            }
        }
        piece.shrink_to_fit();
        Ok(piece.into())
    }
}
