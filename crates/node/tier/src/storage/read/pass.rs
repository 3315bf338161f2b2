//! One read: it copies bytes from blocks into a buffer, and checks the batches there.
//!
//! The result is a copy, so that a client that reads its response slowly cannot keep a block from other readers.

use super::cursors::{Cursor, Cursors, widened};
use super::pool::Pool;
use super::slots::BlockId;
use crate::layout::SegmentRef;
use crate::layout::scan::{Place, Step};
use crate::storage::error::RemoteError;
use bytes::{Buf, Bytes, BytesMut};
use ottla_host::Host;
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::Arc;

/// What to read from a segment.
#[derive(Clone, Debug)]
pub struct Read {
    /// The first wanted offset.
    pub from: Offset,
    /// Batches that reach this offset are not returned.
    pub upto: Offset,
    /// Most bytes to return.
    pub max_bytes: u32,
    /// Whether the first batch is returned even if it is larger.
    pub at_least_one: bool,
    /// The segment that the reader will continue with, for the read-ahead.
    pub next: Option<SegmentRef>,
}

/// Whole batches whose CRCs and offsets were checked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Batches {
    /// The batches. They may be fewer than would fit, if the following ones are not downloaded yet.
    pub bytes: Bytes,
    /// The offset with which the next read continues.
    pub end_offset: Offset,
    /// Whether the segment has no further batches.
    pub is_segment_end: bool,
}

/// What all reads share.
pub(super) struct Shared {
    pub(super) host: Host,
    pub(super) pool: Arc<Pool>,
    /// Bytes of a block, unless a chunk is larger.
    pub(super) block_bytes: u32,
    /// Bounds the time that one read spends on copying.
    pub(super) read_bytes: u32,
    /// Bytes of all blocks.
    pub(super) memory_bytes: u64,
    /// Lock order: a leaf.
    pub(super) cursors: Mutex<Cursors>,
}

/// ```text
/// buffer:  first.position      place.position       passed (a block's end)
///          │ accepted batches  │ not checked yet    │                      │
/// ```
pub(super) struct Pass<'a> {
    shared: &'a Shared,
    segment: &'a SegmentRef,
    read: &'a Read,
    buffer: BytesMut,
    first: Place,
    place: Place,
    passed: u64,
    end_offset: Offset,
    ahead: u32,
}

impl<'a> Pass<'a> {
    pub(super) fn new(shared: &'a Shared, segment: &'a SegmentRef, read: &'a Read, cursor: &Cursor) -> Pass<'a> {
        let Cursor { place, carry, ahead } = cursor;
        let passed = place.position + carry.len() as u64;
        Pass {
            shared,
            segment,
            read,
            buffer: carry[..].into(),
            first: *place,
            place: *place,
            passed,
            end_offset: read.from,
            ahead: *ahead,
        }
    }

    pub(super) async fn run(mut self) -> Result<Batches, RemoteError> {
        let outcome = self.collect().await;
        // Intact batches before a failure are returned. The next read meets the failure again.
        if self.accepted() == 0 {
            outcome?;
        }
        Ok(self.finish())
    }

    fn accepted(&self) -> usize {
        (self.place.position - self.first.position) as usize
    }

    /// Returns the most bytes of the result.
    fn bytes_max(&self) -> usize {
        self.read.max_bytes.min(self.shared.read_bytes) as usize
    }

    async fn collect(&mut self) -> Result<(), RemoteError> {
        loop {
            let accepted = self.accepted();
            match self
                .place
                .step(self.segment, &self.buffer[accepted..])
                .map_err(RemoteError::damage_of(self.segment))?
            {
                Step::Batch { last, next } if last < self.read.from => {
                    self.buffer.advance((next.position - self.first.position) as usize);
                    self.first = next;
                    self.place = next;
                }
                Step::Batch { last, next } if last < self.read.upto && self.fits(next) => {
                    self.place = next;
                    self.end_offset = Offset(last.0.saturating_add(1));
                }
                Step::Batch { .. } | Step::End => return Ok(()),
                Step::Short { needed } if accepted > 0 && accepted + needed > self.bytes_max() => return Ok(()),
                Step::Short { needed } => {
                    if !self.fill((accepted + needed).max(self.bytes_max() + HEADER_SIZE)).await? {
                        return Ok(());
                    }
                }
            }
        }
    }

    fn fits(&self, next: Place) -> bool {
        let bytes = next.position - self.first.position;
        match self.accepted() {
            0 => self.read.at_least_one || bytes <= self.read.max_bytes.into(),
            _ => bytes <= self.bytes_max() as u64,
        }
    }

    /// Extends the buffer towards `wanted` bytes from one block. Returns false instead of waiting if there are batches
    /// to return.
    async fn fill(&mut self, wanted: usize) -> Result<bool, RemoteError> {
        let pool = &self.shared.pool;
        let position = self.first.position + self.buffer.len() as u64;
        // The first block is the same for every manifest.
        let block_size =
            if position == 0 { self.shared.block_bytes } else { pool.block_size(&*pool.outline(self.segment).await?) };
        let number = (position / u64::from(block_size)) as u32;
        let flight = pool.request(self.segment, number)?;
        let is_late = flight.now().is_none();
        if is_late {
            self.ahead = widened(self.ahead);
        }
        self.read_ahead(number, block_size);
        if is_late && self.accepted() > 0 {
            return Ok(false);
        }
        if is_late {
            self.save(self.segment, self.read.from, self.cursor());
        }
        let block = flight.wait().await?;
        let rest = block.get((position % u64::from(block_size)) as usize..).filter(|rest| !rest.is_empty());
        let rest = rest.ok_or_else(|| RemoteError::damage_of(self.segment)("a chunk is too short".into()))?;
        let taken = rest.len().min(wanted - self.buffer.len());
        self.buffer.reserve((wanted - self.buffer.len()).min((u64::from(self.segment.size) - position) as usize));
        self.buffer.extend_from_slice(&rest[..taken]);
        if taken == rest.len() {
            self.passed = position + taken as u64;
            pool.pass(BlockId { segment: self.segment.id, number });
        }
        Ok(true)
    }

    /// Requests the blocks behind block `number`, also in the next segment.
    fn read_ahead(&self, number: u32, block_size: u32) {
        let Shared { host, pool, cursors, memory_bytes, .. } = self.shared;
        let blocks = u32::try_from(memory_bytes / u64::from(block_size)).unwrap_or(u32::MAX);
        let count = self.ahead.min(cursors.lock().share(host.clock.monotonic(), blocks));
        let here = (number + 1..self.segment.size.div_ceil(block_size)).map(|number| (self.segment, number));
        let there = self
            .read
            .next
            .iter()
            .flat_map(|next| (0..next.size.div_ceil(block_size)).map(move |number| (next, number)));
        for (segment, number) in here.chain(there).take(count as usize) {
            if !pool.request_ahead(segment, number) {
                break;
            }
        }
    }

    /// Returns the cursor behind the accepted batches.
    fn cursor(&self) -> Cursor {
        let carried = self.passed.saturating_sub(self.place.position) as usize;
        let carry = Bytes::copy_from_slice(&self.buffer[self.accepted()..][..carried]);
        Cursor { place: self.place, carry, ahead: self.ahead }
    }

    fn save(&self, segment: &SegmentRef, offset: Offset, cursor: Cursor) {
        self.shared.cursors.lock().save(self.shared.host.clock.monotonic(), (segment.id, offset), cursor);
    }

    fn finish(mut self) -> Batches {
        let is_segment_end = self.place.position == u64::from(self.segment.size);
        if is_segment_end {
            self.end_offset = self.end_offset.max(Offset(self.segment.end_offset.0.saturating_add(1)));
        }
        if self.accepted() > 0 {
            self.shared.cursors.lock().finish((self.segment.id, self.read.from), self.first);
            self.ahead = self.ahead.max(1);
        }
        match &self.read.next {
            _ if !is_segment_end => self.save(self.segment, self.end_offset, self.cursor()),
            Some(next) if self.end_offset <= next.start_offset => {
                self.save(next, next.start_offset, Cursor { ahead: self.ahead, ..Cursor::at(Place::start_of(next)) });
            }
            Some(_) | None => {}
        }
        let bytes = if self.accepted() == 0 { Bytes::new() } else { self.buffer.split_to(self.accepted()).freeze() };
        Batches { bytes, end_offset: self.end_offset, is_segment_end }
    }
}
