//! Builds the offset index and the time index of a segment, and checks stored ones against its batches.
//!
//! A stored index need not equal the built one. `index.interval.bytes` may have changed, and Apache Kafka may index several
//! batches by one entry, which has the position of the first one and the last offset of the last one.

use super::Segment;
use super::entry::{Entry, OffsetEntry, TimeEntry, read_entries, to_bytes};
use crate::dir::names::FileKind;
use crate::home::Home;
use ottla_wire::batch::{NO_TIMESTAMP, StoredHeader};
use std::collections::VecDeque;
use std::io;

/// Largest offset or time index that is read. `segment.index.bytes` is 10 MiB by default.
const INDEX_BYTES_MAX: u64 = 256 << 20;

/// The contents of the files `.index` and `.timeindex`.
#[derive(Debug)]
pub(crate) struct IndexFiles {
    pub(crate) offsets: Vec<u8>,
    pub(crate) times: Vec<u8>,
}

/// The indexes of a segment whose batches arrive in order.
#[derive(Debug)]
pub(crate) struct IndexBuilder {
    size: u64,
    since_entry: u64,
    offsets: Vec<OffsetEntry>,
    times: Vec<TimeEntry>,
    largest: TimeEntry,
}

/// Compares the indexes of a closed segment with all its batches, from the first one on.
#[derive(Debug)]
pub(crate) struct IndexAudit {
    base: i64,
    interval_bytes: u32,
    built: IndexBuilder,
    /// The stored entries that no batch has confirmed yet.
    offsets: VecDeque<OffsetEntry>,
    times: VecDeque<TimeEntry>,
    /// Whether a batch has begun at the position of the first of `offsets`.
    has_position: bool,
    last_timestamp: i64,
    is_whole: bool,
}

impl IndexFiles {
    /// Reads the files of a closed segment. A missing file counts as empty.
    pub(crate) fn read(home: &Home, segment: &Segment) -> io::Result<IndexFiles> {
        let read = |kind| home.disk().read(&home.file_path(segment.base(), kind), INDEX_BYTES_MAX);
        let offsets = read(FileKind::OffsetIndex)?.unwrap_or_default();
        Ok(IndexFiles { offsets, times: read(FileKind::TimeIndex)?.unwrap_or_default() })
    }
}

impl IndexBuilder {
    pub(crate) fn new() -> IndexBuilder {
        let largest = TimeEntry { timestamp: NO_TIMESTAMP, relative: 0 };
        IndexBuilder { size: 0, since_entry: 0, offsets: Vec::new(), times: Vec::new(), largest }
    }

    /// Adds a batch of `size` bytes. `batch` has its largest timestamp and its last offset.
    pub(crate) fn push(&mut self, batch: TimeEntry, size: usize, interval_bytes: u32) {
        if batch.timestamp > self.largest.timestamp {
            self.largest = batch;
        }
        if self.since_entry > u64::from(interval_bytes) {
            self.since_entry = 0;
            self.offsets.push(OffsetEntry { relative: batch.relative, position: self.size as u32 });
            self.push_time();
        }
        self.since_entry += size as u64;
        self.size += size as u64;
    }

    fn push_time(&mut self) {
        if self.times.last().map_or(NO_TIMESTAMP, |last| last.timestamp) < self.largest.timestamp {
            self.times.push(self.largest);
        }
    }

    /// Returns the largest timestamp, or -1 if there is none.
    pub(crate) fn largest_timestamp(&self) -> i64 {
        self.largest.timestamp
    }

    /// Returns the files of the complete segment.
    pub(crate) fn finish(&mut self) -> IndexFiles {
        self.push_time();
        IndexFiles { offsets: to_bytes(&self.offsets), times: to_bytes(&self.times) }
    }
}

impl IndexAudit {
    pub(crate) fn new(segment: &Segment, stored: &IndexFiles, interval_bytes: u32) -> IndexAudit {
        IndexAudit {
            base: segment.base(),
            interval_bytes,
            built: IndexBuilder::new(),
            offsets: read_entries(&stored.offsets).collect(),
            times: read_entries(&stored.times).collect(),
            has_position: false,
            last_timestamp: NO_TIMESTAMP,
            is_whole: stored.offsets.len().is_multiple_of(OffsetEntry::SIZE)
                && stored.times.len().is_multiple_of(TimeEntry::SIZE),
        }
    }

    /// Takes the next batch. A wrong entry is never confirmed, so it stays at the front of its queue.
    pub(crate) fn pass(&mut self, header: &StoredHeader<'_>) {
        let relative = header.last_offset().0.wrapping_sub(self.base) as u32;
        let (position, timestamp) = (self.built.size, header.max_timestamp());
        self.built.push(TimeEntry { timestamp, relative }, header.size(), self.interval_bytes);
        if let Some(entry) = self.offsets.front().copied() {
            self.has_position |= u64::from(entry.position) == position;
            if self.has_position && entry.relative == relative {
                self.offsets.pop_front();
                self.has_position = false;
            }
        }
        if let Some(entry) = self.times.front().copied().filter(|entry| entry.relative <= relative) {
            self.is_whole &= entry.timestamp == timestamp && timestamp == self.built.largest_timestamp();
            self.last_timestamp = entry.timestamp;
            self.times.pop_front();
        }
    }

    /// Returns the right files after the last batch, or None if the stored ones are right.
    pub(crate) fn finish(mut self) -> Option<IndexFiles> {
        let is_confirmed = self.is_whole && self.offsets.is_empty() && self.times.is_empty();
        (!is_confirmed || self.last_timestamp != self.built.largest_timestamp()).then(|| self.built.finish())
    }
}
