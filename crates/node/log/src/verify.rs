//! Verifies the stored batches of a segment, which a broker otherwise sends without reading them.
//!
//! Its indexes and the producer snapshot at its end are derived from the batches. If those are intact, a wrong file is built again.

use crate::config::LogConfig;
use crate::dir::names::FileKind;
use crate::producers::{Producers, snapshot};
use crate::segment::Segment;
use crate::segment::audit::{IndexAudit, IndexFiles};
use crate::segment::lookup::Found;
use crate::segment::scan::{is_unreadable, lies_within};
use crate::view::{ReadError, View};
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{HEADER_SIZE, StoredBatches, StoredHeader};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

/// Bytes that one step reads, unless a batch is larger.
const STEP_BYTES: u64 = 1 << 20;

/// The first unreadable batch of a segment.
#[derive(Clone, Debug)]
pub struct SegmentDamage {
    pub(crate) segment: Arc<Segment>,
    /// The byte at which the batch begins.
    pub position: u64,
    /// The offset after the intact batches before it.
    pub offset: Offset,
}

impl SegmentDamage {
    /// Returns the offset after the segment.
    #[must_use]
    pub fn end(&self) -> Offset {
        Offset(self.segment.end())
    }

    /// Returns the segment's file.
    #[must_use]
    pub fn path(&self, view: &View) -> PathBuf {
        view.home().file_path(self.segment.base(), FileKind::Log)
    }

    /// Returns whether the log still serves this segment.
    #[must_use]
    pub fn is_in(&self, view: &View) -> bool {
        view.start() < self.end() && view.segments().iter().any(|segment| Arc::ptr_eq(segment, &self.segment))
    }
}

/// The result of [`Verification::step`].
#[derive(Debug)]
pub enum VerifyStep {
    /// This many further bytes are intact.
    Intact(u64),
    /// The segment has ended before this offset.
    Done(Offset),
    /// The next batch is damaged, unless the segment has left its log meanwhile.
    Damaged(SegmentDamage),
}

/// A segment that is verified from front to back.
#[derive(Debug)]
pub struct Verification {
    view: Arc<View>,
    segment: Arc<Segment>,
    file: Arc<dyn File>,
    /// The bytes that are left, or None before the first step.
    bytes: Option<Range<u64>>,
    /// The offset at which the verification began.
    from: Offset,
    /// The offset after the last intact batch.
    next: Offset,
    config: Arc<LogConfig>,
    /// Set by the first step, if that begins with the first byte of a closed segment.
    audit: Option<IndexAudit>,
    has_markers: bool,
}

/// The replacements for the wrong derived files of a segment. The segment itself holds those of its transaction index.
#[derive(Debug)]
pub struct DerivedFiles {
    pub(crate) segment: Arc<Segment>,
    pub(crate) indexes: Option<IndexFiles>,
    /// A producer snapshot with its offset.
    pub(crate) snapshot: Option<(i64, Vec<u8>)>,
}

/// Returns the base offsets of the closed segments.
#[must_use]
pub fn closed_bases(view: &View) -> Vec<Offset> {
    view.segments().windows(2).map(|pair| Offset(pair[0].base())).collect()
}

/// Returns whether a batch of this log can have the epoch. A follower stops at an epoch that is too high.
pub(crate) fn has_plausible_epoch(view: &View, offset: Offset, epoch: LeaderEpoch) -> bool {
    epoch >= LeaderEpoch::UNKNOWN && view.epoch_of(offset).and(view.latest_epoch()).is_none_or(|latest| epoch <= latest)
}

impl Verification {
    pub(crate) fn new(
        view: Arc<View>,
        config: Arc<LogConfig>,
        segment: Arc<Segment>,
        file: Arc<dyn File>,
        from: Offset,
    ) -> Verification {
        let next = Offset(segment.base());
        Verification { view, segment, file, bytes: None, from, next, config, audit: None, has_markers: false }
    }

    /// Verifies the next batches. Call it on a thread that may wait.
    ///
    /// # Errors
    /// Returns an error of the disk that proves nothing about the segment.
    pub fn step(&mut self) -> io::Result<VerifyStep> {
        let bytes = self.bytes.clone().map_or_else(|| self.locate(), Ok)?;
        if bytes.is_empty() {
            return Ok(VerifyStep::Done(Offset(self.segment.end())));
        }
        let intact = match self.read(&bytes) {
            Ok(batches) => self.pass(&batches),
            Err(error) if is_unreadable(&error) => 0,
            Err(error) => return Err(error),
        };
        if intact == 0 {
            let offset = self.next.max(self.from);
            return Ok(VerifyStep::Damaged(SegmentDamage {
                segment: self.segment.clone(),
                position: bytes.start,
                offset,
            }));
        }
        self.bytes = Some(bytes.start + intact..bytes.end);
        Ok(VerifyStep::Intact(intact))
    }

    /// Checks the derived files after [`VerifyStep::Done`]. Returns None if they are right, or if a part of the segment was skipped.
    ///
    /// # Errors
    /// Returns an error of the disk.
    pub fn check_derived(self) -> io::Result<Option<DerivedFiles>> {
        let segments = self.view.segments();
        let is_whole = self.from <= self.view.start().max(Offset(self.segment.base()));
        let at = segments.iter().position(|segment| Arc::ptr_eq(segment, &self.segment));
        let Some(at) = at.filter(|_| is_whole) else { return Ok(None) };
        if self.has_markers || self.segment.has_aborted_index(self.view.home())? {
            match self.view.prove_aborted(&segments[..=at]) {
                Err(ReadError::Io(error)) => return Err(error),
                // The damage lies in an earlier segment, which has its own verification.
                Ok(_) | Err(ReadError::Damaged { .. } | ReadError::OutOfRange { .. } | ReadError::Tiered { .. }) => {}
            }
        }
        let snapshot = match segments.get(at + 1) {
            Some(next) => self.rebuild_snapshot(&segments[..=at], next.base())?.map(|bytes| (next.base(), bytes)),
            None => None,
        };
        let files = DerivedFiles { segment: self.segment, indexes: self.audit.and_then(IndexAudit::finish), snapshot };
        Ok(Some(files).filter(|it| it.indexes.is_some() || it.snapshot.is_some() || it.segment.has_rebuilt_aborted()))
    }

    /// Returns a new snapshot for the end of `segments`, if the one there is damaged.
    fn rebuild_snapshot(&self, segments: &[Arc<Segment>], end: i64) -> io::Result<Option<Vec<u8>>> {
        let home = self.view.home();
        let exists = home.disk().stat(&home.file_path(end, FileKind::Snapshot))?.is_some();
        if !exists || self.view.stored_snapshot(end)?.is_some() {
            return Ok(None);
        }
        if !self.config.compact {
            return Ok(Some(snapshot::write(&self.view.replay_producers(segments)?)));
        }
        // An older snapshot may have an open transaction whose marker compaction has removed since.
        let mut producers = Producers::default();
        segments.iter().try_for_each(|segment| self.view.replay_into(&mut producers, segment))?;
        Ok(Some(snapshot::write(&producers)))
    }

    fn locate(&mut self) -> io::Result<Range<u64>> {
        let is_closed = self.view.segments().last().is_some_and(|last| last.base() > self.segment.base());
        let size = self.segment.size();
        if self.from.0 <= self.segment.base() {
            if is_closed {
                let stored = IndexFiles::read(self.view.home(), &self.segment)?;
                self.audit = Some(IndexAudit::new(&self.segment, &stored, self.config.index_interval_bytes));
            }
            return Ok(0..size);
        }
        Ok(match self.segment.position_of(self.view.home(), self.from.0)? {
            Found::At(position) | Found::Damaged(position) => position..size,
            Found::Behind => size..size,
        })
    }

    /// Reads the front of `bytes`, with the whole first batch if its length is plausible.
    fn read(&self, bytes: &Range<u64>) -> io::Result<Vec<u8>> {
        let stored_end = bytes.end.min(self.file.len()?);
        let read = |at: u64, length: u64| {
            let mut buffer = vec![0; length.min(stored_end.saturating_sub(at)) as usize];
            read_exact_at(&*self.file, &mut buffer, at).map(|()| buffer)
        };
        let front = read(bytes.start, STEP_BYTES)?;
        let size = StoredHeader::read(&front).map_or(0, |header| header.size() as u64);
        // A damaged length must not decide how much memory is taken.
        let is_large = size > STEP_BYTES
            && (bytes.start + size == bytes.end
                || StoredHeader::read(&read(bytes.start + size, HEADER_SIZE as u64)?)
                    .is_ok_and(|next| self.fits(&next)));
        if is_large { read(bytes.start, size) } else { Ok(front) }
    }

    /// Passes the intact batches at the front, and returns their bytes.
    fn pass(&mut self, batches: &[u8]) -> u64 {
        let mut intact = 0;
        for (header, bytes) in StoredBatches::new(batches).map_while(Result::ok) {
            if !self.fits(&header) || header.verify(bytes).is_err() {
                break;
            }
            self.next = header.next_offset();
            self.has_markers |= matches!(&header, StoredHeader::Current(header) if header.is_control());
            self.audit.iter_mut().for_each(|audit| audit.pass(&header));
            intact += bytes.len() as u64;
        }
        intact
    }

    /// Checks the offset and the leader epoch, which no checksum covers.
    fn fits(&self, header: &StoredHeader<'_>) -> bool {
        lies_within(header, self.next.0..self.segment.end())
            && has_plausible_epoch(&self.view, header.offset(), header.leader_epoch())
    }
}
