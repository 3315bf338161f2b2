//! Whole segments as retention and remote storage see them (KIP-405).

use super::{ReadError, View};
use crate::dir::checkpoint;
use crate::dir::names::FileKind;
use crate::epochs::{EpochStart, Epochs};
use crate::producers::snapshot;
use crate::producers::{Facts, Producers};
use crate::segment::audit::{IndexAudit, IndexFiles};
use crate::segment::lookup::Found;
use crate::segment::scan::{REPLAY, Scan};
use crate::segment::{Segment, aborted};
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{StoredHeader, ValidBatch};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

/// The default of `index.interval.bytes`, for indexes that are built only for remote storage.
const REMOTE_INTERVAL_BYTES: u32 = 4096;

/// Data of a segment that retention needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentFacts {
    /// First offset.
    pub base: Offset,
    /// Offset after the last: the base of the next segment, or the end of the log.
    pub end: Offset,
    /// Bytes.
    pub size: u64,
    /// Largest timestamp of a record, or the modification time of the file if no record has one. Ms since 1970.
    pub largest_timestamp: i64,
}

/// The offsets and bytes of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentSize {
    /// First offset.
    pub base: Offset,
    /// Offset after the last: the base of the next segment, or the end of the log.
    pub end: Offset,
    /// Bytes.
    pub size: u64,
}

/// A closed segment with all that remote storage keeps of it. It stays readable after its files are deleted or moved.
#[derive(Clone, Debug)]
pub struct ClosedSegment {
    /// First offset.
    pub base: Offset,
    /// Offset after the last: the base of the next segment.
    pub end: Offset,
    /// Bytes of batches at the beginning of `log`.
    pub size: u64,
    /// Largest timestamp of a record, or the modification time of the file if no record has one. Ms since 1970.
    pub max_timestamp: i64,
    /// The file of batches.
    pub log: Arc<dyn File>,
    /// The file `.index`.
    pub offset_index: Vec<u8>,
    /// The file `.timeindex`.
    pub time_index: Vec<u8>,
    /// The file `.txnindex`; None if the segment has no abort marker.
    pub transaction_index: Option<Vec<u8>>,
    /// The file `.snapshot` with the state of the producers at `end`.
    pub producer_snapshot: Vec<u8>,
    /// The file `leader-epoch-checkpoint` with all leader epochs that start before `end`.
    pub leader_epochs: Vec<u8>,
    /// The leader epochs of the segment's records. None of them starts before `base`.
    pub epochs: Vec<EpochStart>,
    pub(crate) is_snapshot_rebuilt: bool,
    segment: Arc<Segment>,
    /// The log's generation before anything was read.
    pub(crate) generation: u64,
}

impl ClosedSegment {
    /// Returns whether the file still contains the segment. Check this after the copy, because a truncation changes
    /// the file.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.segment.is_valid(u64::MAX)
    }
}

impl View {
    /// Returns the data of all segments, the oldest first. The last one is active. This may read files.
    pub fn segment_facts(&self) -> io::Result<Vec<SegmentFacts>> {
        let segments = self.segments();
        let ends = segments.iter().skip(1).map(|next| next.base()).chain(segments.last().map(|last| last.end()));
        let mut facts = Vec::with_capacity(segments.len());
        for (segment, end) in segments.iter().zip(ends) {
            facts.push(SegmentFacts {
                base: Offset(segment.base()),
                end: Offset(end),
                size: segment.size(),
                largest_timestamp: self.largest_timestamp(segment)?,
            });
        }
        Ok(facts)
    }

    /// Returns the segment that holds `offset` and all later ones. The last one is active. No file is read.
    pub fn sizes_from(&self, offset: Offset) -> impl ExactSizeIterator<Item = SegmentSize> + use<> {
        let segments = self.segments();
        let first = segments.partition_point(|segment| segment.base() <= offset.0).saturating_sub(1);
        (first..segments.len()).map(move |at| SegmentSize {
            base: Offset(segments[at].base()),
            end: Offset(segments.get(at + 1).map_or_else(|| segments[at].end(), |next| next.base())),
            size: segments[at].size(),
        })
    }

    fn largest_timestamp(&self, segment: &Segment) -> io::Result<i64> {
        let largest = segment.max_timestamp(self.home())?;
        if largest >= 0 { Ok(largest) } else { self.modified(segment.base()) }
    }

    /// Returns when the file of a segment was last written, in ms since 1970.
    pub(crate) fn modified(&self, base: i64) -> io::Result<i64> {
        let path = self.home().file_path(base, FileKind::Log);
        Ok(self.home().disk().stat(&path)?.map_or(i64::MAX, |stat| stat.modified_ms))
    }

    /// Reads the indexes of the segment that begins at `base`. Returns None if there is no such closed segment, also if
    /// it is deleted, moved or truncated meanwhile. A missing producer snapshot is rebuilt from the batch headers.
    pub fn closed_segment(&self, base: Offset) -> io::Result<Option<ClosedSegment>> {
        let generation = self.generation();
        let segments = self.segments();
        let Ok(at) = segments.binary_search_by_key(&base.0, |segment| segment.base()) else { return Ok(None) };
        let Some(next) = segments.get(at + 1) else { return Ok(None) };
        let read = self.read_closed(&segments[..=at], Offset(next.base()), generation);
        // Files are renamed or cut only after the segments were replaced, so an unchanged segment was read completely.
        let is_there = self.segments().iter().any(|segment| Arc::ptr_eq(segment, &segments[at]));
        if is_there && self.generation() == generation { read.map(Some) } else { Ok(None) }
    }

    /// Reads the last of `segments`.
    fn read_closed(&self, segments: &[Arc<Segment>], end: Offset, generation: u64) -> io::Result<ClosedSegment> {
        let segment = segments.last().expect("the caller has found the segment");
        let base = Offset(segment.base());
        let indexes = self.audited_indexes(segment)?;
        // Remote retention relies on the timestamp, and cannot check it any more.
        segment.confirm_max_timestamp(self.home())?;
        let aborted = aborted::serialize(&self.aborted_in(segments, base.0).map_err(|error| match error {
            ReadError::Io(error) => error,
            ReadError::OutOfRange { .. } | ReadError::Tiered { .. } | ReadError::Damaged { .. } => {
                io::Error::other(error)
            }
        })?);
        let stored = self.stored_snapshot(end.0)?;
        let is_snapshot_rebuilt = stored.is_none();
        let mut epochs = Epochs::clone(&self.epochs());
        epochs.truncate_end(end);
        let leader_epochs = checkpoint::write_epochs(epochs.entries()).into_bytes();
        epochs.truncate_start(base);
        Ok(ClosedSegment {
            base,
            end,
            size: segment.size(),
            max_timestamp: self.largest_timestamp(segment)?,
            log: segment.log_file(self.home())?,
            offset_index: indexes.offsets,
            time_index: indexes.times,
            transaction_index: Some(aborted).filter(|bytes| !bytes.is_empty()),
            producer_snapshot: snapshot::write(&stored.map_or_else(|| self.replay_producers(segments), Ok)?),
            leader_epochs,
            epochs: epochs.entries().to_vec(),
            is_snapshot_rebuilt,
            segment: Arc::clone(segment),
            generation,
        })
    }

    /// Returns the indexes of a closed segment, or new ones if they do not match its batch headers.
    fn audited_indexes(&self, segment: &Segment) -> io::Result<IndexFiles> {
        let stored = IndexFiles::read(self.home(), segment)?;
        let mut audit = IndexAudit::new(segment, &stored, REMOTE_INTERVAL_BYTES);
        let file = segment.log_file(self.home())?;
        let mut scan = Scan::new(&*file, 0, segment.size(), vec![0; REPLAY.min(segment.size() as usize)]);
        while let Some((_, header)) = scan.next()? {
            audit.pass(&header);
        }
        Ok(audit.finish().inspect(|_| self.report_damage(Offset(segment.base()))).unwrap_or(stored))
    }

    /// Returns the producers of the snapshot at `offset`, or None if it is missing or damaged.
    pub(crate) fn stored_snapshot(&self, offset: i64) -> io::Result<Option<Producers>> {
        let bytes = match snapshot::read_file(self.home().disk(), &self.home().file_path(offset, FileKind::Snapshot)) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
            read => read?,
        };
        Ok(bytes.and_then(|bytes| snapshot::read(&bytes, 0, i64::MAX).ok()))
    }

    /// Returns the producers at the end of `segments`, from the newest snapshot at a segment's base and the batches
    /// after it.
    pub(crate) fn replay_producers(&self, segments: &[Arc<Segment>]) -> io::Result<Producers> {
        let (first, stored) = self.newest_snapshot(segments)?;
        let mut producers = stored.unwrap_or_default();
        for segment in &segments[first..] {
            self.replay_into(&mut producers, segment)?;
        }
        Ok(producers)
    }

    /// Returns the last of `segments` with an intact snapshot at its base, and that snapshot. Without one, it is the first segment.
    pub(super) fn newest_snapshot(&self, segments: &[Arc<Segment>]) -> io::Result<(usize, Option<Producers>)> {
        for (at, segment) in segments.iter().enumerate().rev() {
            if let Some(producers) = self.stored_snapshot(segment.base())? {
                return Ok((at, Some(producers)));
            }
        }
        Ok((0, None))
    }

    pub(crate) fn replay_into(&self, producers: &mut Producers, segment: &Segment) -> io::Result<()> {
        let Found::At(start) = segment.position_of(self.home(), segment.base())? else { return Ok(()) };
        let file = segment.log_file(self.home())?;
        let mut scan = Scan::new(&*file, start, segment.size(), vec![0; REPLAY]);
        while let Some((at, header)) = scan.next()? {
            // Formats 0 and 1 have no producers.
            let StoredHeader::Current(header) = header else { continue };
            let mut facts = Facts::of_header(&header, header.max_timestamp());
            if facts.producer_id < 0 {
                continue;
            }
            if facts.is_control {
                facts = marker_at(&*file, at, header.size(), facts.timestamp)?;
            }
            producers.apply(&facts, header.base_offset().0);
        }
        Ok(())
    }
}

/// Reads the control batch of `size` bytes at `at`, whose header does not say how it ends its transaction.
pub(crate) fn marker_at(file: &dyn File, at: u64, size: usize, timestamp: i64) -> io::Result<Facts> {
    let mut bytes = vec![0; size];
    read_exact_at(file, &mut bytes, at)?;
    let read = ValidBatch::trusted(&bytes).and_then(|batch| Facts::of_batch(&batch, timestamp));
    read.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
