//! The readers' view of a log. The log's single writer publishes it, and readers take no locks.
//!
//! ```text
//! log_start ≤ stable ≤ high watermark ≤ end        readers pass the high watermark or stable as `upto`
//! log_start ≤ local_start ≤ end                    the records between both starts are in the tier
//! ```

mod abort_proof;
mod abort_replay;
mod aborted;
mod closed;
mod last;
mod timestamps;

pub use aborted::LocalAborted;
pub(crate) use closed::marker_at;
pub use closed::{ClosedSegment, SegmentFacts, SegmentSize};
pub use last::LastBatch;

use crate::dir::LogDir;
use crate::dir::names::PartitionName;
use crate::epochs::{EpochEnd, Epochs};
use crate::home::{DamageSink, Home};
use crate::segment::Segment;
use crate::segment::lookup::Found;
use crate::segment::scan::is_unreadable;
use arc_swap::ArcSwap;
use ottla_host::File;
use ottla_host::planted::{self, Bug};
use ottla_wire::batch::StoredBatches;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Maximum number of attempts of a read that truncations or removals interrupt.
const ATTEMPTS: usize = 8;
/// Value of the first unstable offset if there is none.
pub(crate) const STABLE: i64 = i64::MAX;

/// Why a read failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE.
    #[error("offset {offset} is outside of {start} to {end}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        /// First readable offset.
        start: Offset,
        /// Offset after the last readable record.
        end: Offset,
    },
    /// The record is part of the log, but its segment is no longer on this disk (KIP-405).
    #[error("offset {offset} is in remote storage; the local log starts at {local_start}")]
    Tiered {
        /// The requested offset.
        offset: Offset,
        /// First offset on this disk.
        local_start: Offset,
    },
    /// The bytes in the file are not valid batches (KAFKA_STORAGE_ERROR). The log has reported the damage.
    #[error("segment {segment} is damaged at byte {position}")]
    Damaged {
        /// Base offset of the segment.
        segment: Offset,
        /// Byte in its file.
        position: u64,
    },
    /// The disk failed (KAFKA_STORAGE_ERROR).
    #[error("read segment: {0}")]
    Io(#[from] io::Error),
}

/// What a reader can read after a slice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rest {
    /// Nothing.
    None,
    /// More of the same segment: the slice was limited by its size.
    Segment,
    /// Only later segments: a slice never extends beyond its segment.
    Later,
}

/// Complete batches in a segment's file.
#[derive(Clone, Debug)]
pub struct Slice {
    /// The file; None when the slice is empty.
    pub file: Option<Arc<dyn File>>,
    /// Byte at which the first batch begins.
    pub position: u64,
    /// Bytes of the batches.
    pub length: u32,
    /// The requested offset, or the base offset of the segment if that is higher. In a compacted log the first batch
    /// may begin after it.
    pub first_offset: Offset,
    /// All records of the slice are below this offset.
    pub end_offset: Offset,
    /// What the reader can read after the slice.
    pub rest: Rest,
    segment: Option<Arc<Segment>>,
}

impl Slice {
    fn empty(offset: Offset) -> Slice {
        Slice {
            file: None,
            position: 0,
            length: 0,
            first_offset: offset,
            end_offset: offset,
            rest: Rest::None,
            segment: None,
        }
    }

    /// Returns whether the slice is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    /// Returns whether the file still contains the bytes of this slice. Check this after sending the slice. If it is
    /// false by then, other bytes may have been sent, and the connection must be closed.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.segment.as_ref().is_none_or(|segment| segment.is_valid(self.position + u64::from(self.length)))
    }
}

/// A record found by its timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampOffset {
    /// Timestamp of the record, ms since 1970.
    pub timestamp: i64,
    /// Its offset.
    pub offset: Offset,
    /// Leader epoch of the record; -1 if unknown.
    pub leader_epoch: LeaderEpoch,
}

/// The readers' side of a log. It is shared and cheap to use. A slice stays readable after its segment, its log or its
/// file name is gone.
#[derive(Debug)]
pub struct View {
    home: Home,
    segments: ArcSwap<Vec<Arc<Segment>>>,
    epochs: ArcSwap<Epochs>,
    /// The latest of `epochs`, which each append and each fetch needs. `i64::MIN` if there is none.
    latest_epoch: AtomicI64,
    log_start: AtomicI64,
    /// Segments below it were dropped although the log start had not passed them; 0 if there are none. The base of the
    /// first segment cannot tell that, because a follower of a compacted log may begin with a gap.
    tiered_end: AtomicI64,
    /// Finished remote segments hold all records of this log below it; 0 if none is known.
    copied_end: AtomicI64,
    is_tiered: AtomicBool,
    end: AtomicI64,
    unstable: AtomicI64,
    journalled: AtomicI64,
    /// Counts truncations.
    generation: AtomicU64,
    /// Called when the journalled end has moved.
    on_journalled: OnceLock<Hook>,
}

/// What is called when a journalled end moves.
struct Hook(Box<dyn Fn() + Send + Sync>);

impl std::fmt::Debug for Hook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Hook")
    }
}

fn latest_number(epochs: &Epochs) -> i64 {
    epochs.latest().map_or(i64::MIN, |entry| entry.epoch.0.into())
}

impl View {
    pub(crate) fn new(home: Home, segments: Vec<Arc<Segment>>, epochs: Epochs, log_start: i64, end: i64) -> View {
        View {
            home,
            segments: ArcSwap::from_pointee(segments),
            latest_epoch: AtomicI64::new(latest_number(&epochs)),
            epochs: ArcSwap::from_pointee(epochs),
            log_start: AtomicI64::new(log_start),
            tiered_end: AtomicI64::new(0),
            copied_end: AtomicI64::new(0),
            is_tiered: AtomicBool::new(false),
            end: AtomicI64::new(end),
            unstable: AtomicI64::new(STABLE),
            journalled: AtomicI64::new(end),
            generation: AtomicU64::new(0),
            on_journalled: OnceLock::new(),
        }
    }

    /// The partition.
    #[must_use]
    pub fn name(&self) -> &PartitionName {
        self.home.name()
    }

    /// The log directory that holds it.
    #[must_use]
    pub fn log_dir(&self) -> &Arc<LogDir> {
        self.home.log_dir()
    }

    /// The partition's directory.
    #[must_use]
    pub fn path(&self) -> Arc<PathBuf> {
        self.home.path()
    }

    /// First offset that may be read.
    #[must_use]
    pub fn start(&self) -> Offset {
        Offset(self.log_start.load(Ordering::Acquire))
    }

    /// Returns the first offset that is stored on this disk. It is the log start unless older segments are in remote
    /// storage.
    #[must_use]
    pub fn local_start(&self) -> Offset {
        let first = self.segments.load().first().map(|segment| segment.base());
        first.map_or_else(|| self.start(), |base| Offset(base).max(self.start()))
    }

    /// Returns whether the topic has remote storage enabled.
    #[must_use]
    pub fn is_tiered(&self) -> bool {
        self.is_tiered.load(Ordering::Acquire)
    }

    /// Returns whether the log has records that are only in remote storage.
    #[must_use]
    pub fn has_remote_records(&self) -> bool {
        self.is_remote(self.start())
    }

    /// Returns whether the segment with `offset` has left this disk.
    #[must_use]
    pub fn is_remote(&self, offset: Offset) -> bool {
        offset.0 < self.tiered_end.load(Ordering::Acquire)
    }

    /// Returns the offset below which remote storage is known to hold all records; 0 if no copy is known.
    #[must_use]
    pub fn copied_end(&self) -> Offset {
        Offset(self.copied_end.load(Ordering::Acquire))
    }

    /// Returns the log start, or the local start if the batches before it are in remote storage.
    pub(crate) fn first_replayable(&self) -> Offset {
        self.start().max(Offset(self.tiered_end.load(Ordering::Acquire)))
    }

    /// Offset after the last record.
    #[must_use]
    pub fn end(&self) -> Offset {
        Offset(self.end.load(Ordering::Acquire))
    }

    /// Returns the offset after the last journalled record. It is meaningful only if the log has a journal.
    #[must_use]
    pub fn journalled_end(&self) -> Offset {
        Offset(self.journalled.load(Ordering::Acquire)).min(self.end())
    }

    /// Calls `hook` on the journal's thread whenever the journalled end has moved. It must be short. Only the first
    /// hook of a log counts.
    pub fn on_journalled(&self, hook: Box<dyn Fn() + Send + Sync>) {
        let _ = self.on_journalled.set(Hook(hook));
    }

    /// Sets who takes [`View::report_damage`]. Only the first sink of a log counts.
    pub fn set_damage_sink(&self, sink: Box<dyn DamageSink>) {
        self.home.set_damage_sink(sink);
    }

    /// Has the segment with `offset` verified from there on, and repaired if it is damaged. The view reports its own failures.
    /// A reader calls this if it cannot use the bytes of a slice.
    pub fn report_damage(&self, offset: Offset) {
        self.home.report_damage(offset);
    }

    /// Verifies a copy of a slice's bytes: the checksums, and the offsets that no checksum covers.
    pub fn verify_copy(&self, slice: &Slice, bytes: &[u8]) -> Result<(), ReadError> {
        let mut next = Offset(0);
        let mut intact = 0;
        for (header, batch) in StoredBatches::new(bytes).map_while(Result::ok) {
            let is_wanted = (slice.first_offset..slice.end_offset).contains(&header.last_offset());
            if header.offset() < next || !is_wanted || header.verify(batch).is_err() {
                break;
            }
            next = header.next_offset();
            intact += batch.len();
        }
        let Some(segment) = slice.segment.as_ref().filter(|_| intact < bytes.len()) else { return Ok(()) };
        self.report_damage(slice.first_offset);
        Err(ReadError::Damaged { segment: Offset(segment.base()), position: slice.position + intact as u64 })
    }

    /// Returns the last stable offset for a high watermark: no record below it belongs to a transaction that is open or
    /// whose marker is not replicated yet.
    #[must_use]
    pub fn stable(&self, high_watermark: Offset) -> Offset {
        if planted::active(Bug::EarlyStable) {
            return high_watermark;
        }
        let unstable = self.unstable.load(Ordering::Acquire);
        Offset(unstable.max(self.log_start.load(Ordering::Acquire))).min(high_watermark)
    }

    /// Returns how often the log was truncated.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Bytes of all segments.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.segments.load().iter().map(|segment| segment.size()).sum()
    }

    /// Number of segments.
    #[must_use]
    pub fn segment_count(&self) -> usize {
        self.segments.load().len()
    }

    /// Returns where a leader epoch ends in this log (OffsetForLeaderEpoch); None if that is unknown.
    #[must_use]
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        self.epochs.load().end_of(epoch, self.end())
    }

    /// Returns the newest leader epoch in this log.
    #[must_use]
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        i32::try_from(self.latest_epoch.load(Ordering::SeqCst)).ok().map(LeaderEpoch)
    }

    /// Returns the leader epoch of the record at `offset`.
    #[must_use]
    pub fn epoch_of(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.load().of_offset(offset)
    }

    /// Returns complete batches from the one that contains `from` up to `upto` (high watermark, last stable offset or
    /// log end). They have at most `max_bytes`. If `at_least_one` is true, the first batch is returned even if it is
    /// larger. Decodes and copies nothing. Records that only the tier has give [`ReadError::Tiered`].
    pub fn read(&self, from: Offset, upto: Offset, max_bytes: u32, at_least_one: bool) -> Result<Slice, ReadError> {
        let mut damage = (Offset(0), 0);
        for _ in 0..ATTEMPTS {
            let (start, end) = (self.start(), self.end());
            if from < start || from > end {
                return Err(ReadError::OutOfRange { offset: from, start, end });
            }
            let upto = upto.min(end);
            if from >= upto {
                return Ok(Slice::empty(from));
            }
            let read = Read { from: from.0, upto: upto.0, max_bytes, at_least_one };
            match self.read_segments(&read) {
                Ok(Attempt::Done(slice)) => return Ok(slice),
                Ok(Attempt::Tiered(local_start)) => return Err(ReadError::Tiered { offset: from, local_start }),
                Ok(Attempt::Damaged(segment, position)) => {
                    damage = (Offset(segment.base()), position);
                    if segment.is_valid(u64::MAX) {
                        break;
                    }
                }
                // The segment was removed or truncated during the read. The next attempt uses the new segments.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {}
                Err(error) => {
                    if is_unreadable(&error) {
                        self.report_damage(from);
                    }
                    return Err(ReadError::Io(error));
                }
            }
        }
        self.report_damage(from.max(damage.0));
        Err(ReadError::Damaged { segment: damage.0, position: damage.1 })
    }

    fn read_segments(&self, read: &Read) -> io::Result<Attempt> {
        let segments = self.segments.load();
        // It is stored before the segments and loaded after them, so a reader never skips dropped records.
        let tiered_end = self.tiered_end.load(Ordering::Acquire);
        if read.from < tiered_end {
            return Ok(Attempt::Tiered(Offset(tiered_end)));
        }
        let first = segments.partition_point(|segment| segment.base() <= read.from).saturating_sub(1);
        for segment in &segments[first..] {
            if segment.base() >= read.upto {
                break;
            }
            match segment.position_of(&self.home, read.from)? {
                Found::At(position) => return self.read_segment(segment, position, read),
                Found::Behind => {}
                Found::Damaged(position) => return Ok(Attempt::Damaged(Arc::clone(segment), position)),
            }
        }
        Ok(Attempt::Done(Slice::empty(Offset(read.from))))
    }

    fn read_segment(&self, segment: &Arc<Segment>, position: u64, read: &Read) -> io::Result<Attempt> {
        let tip = segment.tip();
        let end = match read.upto >= segment.base() + i64::from(tip.end) {
            true => u64::from(tip.size),
            false => match segment.position_of(&self.home, read.upto)? {
                Found::At(end) => end,
                Found::Behind => u64::from(tip.size),
                Found::Damaged(position) => return Ok(Attempt::Damaged(Arc::clone(segment), position)),
            },
        };
        let mut slice_end = end;
        let segment_end = segment.base() + i64::from(tip.end);
        let mut end_offset = read.upto.min(segment_end);
        let limit = position + u64::from(read.max_bytes);
        if end > limit {
            let Some(cut) = segment.whole_batches(&self.home, position, limit, end)? else {
                return Ok(Attempt::Damaged(Arc::clone(segment), position));
            };
            slice_end = if cut.last > position || !read.at_least_one { cut.last } else { cut.first };
            end_offset = end_offset.min(cut.next_offset);
        }
        let rest = match slice_end < end {
            true => Rest::Segment,
            false if read.upto > segment_end => Rest::Later,
            false => Rest::None,
        };
        if slice_end <= position {
            return Ok(Attempt::Done(Slice { rest, ..Slice::empty(Offset(read.from)) }));
        }
        Ok(Attempt::Done(Slice {
            file: Some(segment.log_file(&self.home)?),
            position,
            length: u32::try_from(slice_end - position).unwrap_or(u32::MAX),
            first_offset: Offset(read.from.max(segment.base())),
            end_offset: Offset(end_offset),
            rest,
            segment: Some(Arc::clone(segment)),
        }))
    }

    pub(crate) fn home(&self) -> &Home {
        &self.home
    }

    pub(crate) fn segments(&self) -> Arc<Vec<Arc<Segment>>> {
        self.segments.load_full()
    }

    /// The leader epochs with their first offsets.
    #[must_use]
    pub fn epochs(&self) -> Arc<Epochs> {
        self.epochs.load_full()
    }

    pub(crate) fn set_segments(&self, segments: Vec<Arc<Segment>>) {
        self.segments.store(Arc::new(segments));
    }

    pub(crate) fn set_epochs(&self, epochs: Epochs) {
        self.latest_epoch.store(latest_number(&epochs), Ordering::SeqCst);
        self.epochs.store(Arc::new(epochs));
    }

    pub(crate) fn set_start(&self, start: i64) {
        self.log_start.store(start, Ordering::Release);
    }

    pub(crate) fn set_tiered_end(&self, end: i64) {
        self.tiered_end.store(end, Ordering::Release);
    }

    pub(crate) fn set_copied_end(&self, end: i64) {
        self.copied_end.store(end, Ordering::Release);
    }

    pub(crate) fn set_tiered(&self, is_tiered: bool) {
        self.is_tiered.store(is_tiered, Ordering::Release);
    }

    pub(crate) fn set_end(&self, end: i64) {
        self.end.store(end, Ordering::Release);
    }

    pub(crate) fn set_unstable(&self, unstable: Option<i64>) {
        self.unstable.store(unstable.unwrap_or(STABLE), Ordering::Release);
    }

    /// Records that the log was truncated to `end`. Journal writes from before the truncation can no longer raise the
    /// journalled end.
    pub(crate) fn truncated(&self, end: i64) {
        self.generation.fetch_add(1, Ordering::SeqCst);
        self.journalled.fetch_min(end, Ordering::SeqCst);
        // The records that are appended from here on differ from those in remote storage.
        self.copied_end.fetch_min(end, Ordering::SeqCst);
    }

    /// Records that everything below `end` is journalled, unless the log was truncated after `generation`.
    pub(crate) fn journalled_to(&self, end: i64, generation: u64) {
        if self.generation.load(Ordering::SeqCst) != generation {
            return;
        }
        let before = self.journalled.fetch_max(end, Ordering::SeqCst);
        if self.generation.load(Ordering::SeqCst) != generation {
            // The log was truncated in between. Only the lower of both ends is certain.
            self.journalled.fetch_min(before, Ordering::SeqCst);
        }
        if let Some(hook) = self.on_journalled.get() {
            (hook.0)();
        }
    }

    /// Records that everything below the log end counts as journalled.
    pub(crate) fn all_journalled(&self) {
        self.journalled.store(self.end().0, Ordering::Release);
    }
}

/// Parameters of a read.
struct Read {
    from: i64,
    upto: i64,
    max_bytes: u32,
    at_least_one: bool,
}

/// Result of one attempt.
enum Attempt {
    Done(Slice),
    /// The local log starts at this offset, after the requested one.
    Tiered(Offset),
    Damaged(Arc<Segment>, u64),
}
