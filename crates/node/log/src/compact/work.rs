//! The work of compacting one log, in steps that a thread of its directory does one after the other.

use super::filter::{Left, Rules, pass_control};
use super::keys::NewestOffsets;
use super::output::{CleanedSegment, Output, remove_leftovers};
use super::plan::{Extent, Plan, group};
use super::source::Source;
use super::transactions::Transactions;
use super::{CompactError, LastOfProducer};
use crate::config::LogConfig;
use crate::dir::journal::Awaited;
use crate::dir::names::FileKind;
use crate::segment::Segment;
use crate::view::{ReadError, View};
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::{MemoryUse, Reserves};
use ottla_wire::batch::{BatchError, INFLATED_BYTES_MAX, StoredBatches, ValidBatch};
use ottla_wire::codec::CodecError;
use ottla_wire::ids::Offset;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;

/// Least size of a buffer for reading or writing.
const BUFFER_MIN: usize = 4 << 10;

/// Memory that a compaction may take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// For the newest offsets of the keys (`log.cleaner.dedupe.buffer.size`, a thread's share).
    pub keys_bytes: usize,
    /// Share of it that is used, in millionths (`log.cleaner.io.buffer.load.factor`).
    pub keys_load_ppm: u32,
    /// For reading and writing together (`log.cleaner.io.buffer.size`, a thread's share).
    pub buffer_bytes: usize,
}

/// What a compaction has done so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Stats {
    /// Bytes read to find the newest offsets.
    pub bytes_indexed: u64,
    /// Bytes read to be copied.
    pub bytes_read: u64,
    /// Bytes written.
    pub bytes_written: u64,
    /// Records read to be copied.
    pub records_read: u64,
    /// Records that stayed.
    pub records_left: u64,
    /// Largest share of the room for keys that was used, in percent.
    pub keys_percent: u64,
}

/// The log that is compacted, as it was when the compaction began.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(crate) view: Arc<View>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) producers: BTreeMap<i64, LastOfProducer>,
    pub(crate) watermark: Offset,
    pub(crate) now: WallClock,
    pub(crate) holds_deletions: bool,
}

/// Compacted segments that are ready to take the place of others.
#[derive(Debug)]
#[must_use]
pub struct Group {
    /// What they were made from, side by side in the log.
    pub(crate) originals: Vec<Arc<Segment>>,
    /// Base of the segment behind the originals.
    pub(crate) end: i64,
    /// At least one, the first with the base of the first original.
    pub(crate) segments: Vec<CleanedSegment>,
    /// The offset after the last tombstone or marker that they may lack.
    pub(crate) purged_end: Option<Offset>,
    /// Entries of the journal that the swap waits for.
    pub(crate) announced: Option<Awaited>,
}

impl Group {
    /// Offset behind all that the group replaces.
    #[must_use]
    pub fn end(&self) -> Offset {
        Offset(self.end)
    }

    /// Whether the journal of the log directory, where there is one, has taken in what `Log::announce` told it.
    #[must_use]
    pub fn is_announced(&self) -> bool {
        self.announced.as_ref().is_none_or(Awaited::are_durable)
    }
}

/// How far a compaction has come.
#[derive(Debug)]
pub enum Progress {
    /// There is more to do.
    Working,
    /// Segments are ready; give them to `Log::swap_in` before the next step.
    Ready(Group),
    /// The log is compacted up to this offset, which `Log::set_cleaned` is to be told. Keys that did not fit into memory are left for
    /// the next compaction.
    Done(Offset),
}

/// What is done at the moment.
#[derive(Debug)]
enum Phase {
    /// The newest offsets of the keys are noted; of the dirty segments those before this number are done.
    Index(usize),
    /// Segments are copied; the group at the front of `groups` is under way, this many of its segments are done.
    Copy(usize),
}

/// A compaction of one log.
#[derive(Debug)]
pub struct Compaction {
    view: Arc<View>,
    config: Arc<LogConfig>,
    limits: Limits,
    plan: Plan,
    /// Segments below the first uncleanable offset, of which the front ones may be copied already.
    segments: VecDeque<Arc<Segment>>,
    /// How many of them become one each time.
    groups: VecDeque<usize>,
    rules: Rules,
    newest: NewestOffsets,
    transactions: Transactions,
    phase: Phase,
    source: Option<Source>,
    outputs: Vec<CleanedSegment>,
    output: Option<Output>,
    /// See [`Group::purged_end`].
    purged_end: Option<Offset>,
    buffer: Vec<u8>,
    scratch: Vec<u8>,
    stats: Stats,
}

/// Returns the most bytes of a decompressed batch that compaction takes. A batch is in memory twice while it is rebuilt.
#[must_use]
pub fn inflated_bytes_max(reserves: &Reserves) -> usize {
    INFLATED_BYTES_MAX.min(reserves.memory_for(MemoryUse::Compaction) / 2)
}

fn of_read(source: &Source, error: ReadError) -> CompactError {
    match error {
        ReadError::Io(error) => source.read_failed(error),
        ReadError::Damaged { segment, position } => {
            CompactError::Damaged { segment, position, what: "its aborted transactions cannot be proven".to_owned() }
        }
        ReadError::OutOfRange { .. } | ReadError::Tiered { .. } => CompactError::Io(io::Error::other(error)),
    }
}

fn of_batch(source: &Source, offset: Offset, error: &BatchError) -> CompactError {
    if let BatchError::Codec(CodecError::TooLarge { limit, .. }) = error {
        return CompactError::TooLarge { offset, limit: *limit };
    }
    source.damaged(error.to_string())
}

impl Compaction {
    pub(crate) fn new(subject: Subject, plan: Plan, limits: Limits) -> Compaction {
        let Subject { view, config, producers, watermark, now, holds_deletions } = subject;
        let segments = view.segments();
        let rules = Rules {
            through: plan.first_dirty.0 - 1,
            producers,
            watermark: watermark.0,
            now: view.log_dir().host().clock_doubt(now).map_or(now, |doubt| now.max(doubt.expected)).0,
            expiry_time: view.log_dir().host().expiry_time_at(now).0,
            holds_deletions,
            delete_retention_ms: config.delete_retention_ms,
            inflated_bytes_max: inflated_bytes_max(&view.log_dir().host().reserves),
        };
        let below = segments.iter().filter(|segment| segment.base() < plan.first_uncleanable.0);
        let segments: VecDeque<_> = below.cloned().collect();
        let dirty = segments.partition_point(|segment| segment.base() <= plan.first_dirty.0).saturating_sub(1);
        Compaction {
            view,
            config,
            limits,
            plan,
            segments,
            groups: VecDeque::new(),
            rules,
            newest: NewestOffsets::new(limits.keys_bytes, limits.keys_load_ppm),
            transactions: Transactions::default(),
            phase: Phase::Index(dirty),
            source: None,
            outputs: Vec::new(),
            output: None,
            purged_end: None,
            buffer: Vec::new(),
            scratch: Vec::new(),
            stats: Stats::default(),
        }
    }

    /// What was done so far.
    #[must_use]
    pub fn stats(&self) -> Stats {
        self.stats
    }

    /// Reads or copies the next piece. Blocks: on a thread that requests do not wait for.
    pub fn step(&mut self) -> Result<Progress, CompactError> {
        match self.phase {
            Phase::Index(at) => self.index(at),
            Phase::Copy(at) => self.copy(at),
        }
    }

    fn buffer_size(&self) -> usize {
        (self.limits.buffer_bytes / 2).max(BUFFER_MIN)
    }

    /// Base of the segment behind number `at`.
    fn end_of(&self, at: usize) -> i64 {
        self.segments.get(at + 1).map_or(self.plan.first_uncleanable.0, |next| next.base())
    }

    /// Begins to read segment `at`, from the batch with the offset `from` on.
    fn open(&mut self, at: usize, from: i64) -> Result<Source, CompactError> {
        let source = Source::open(self.view.home(), &self.segments[at], from)?;
        let upto = Offset(self.end_of(at));
        let aborted = self.view.aborted_transactions(Offset(from), upto).map_err(|error| of_read(&source, error))?;
        self.transactions.expect(aborted);
        Ok(source)
    }

    fn index(&mut self, at: usize) -> Result<Progress, CompactError> {
        if at == self.segments.len() {
            return self.begin_copy();
        }
        let mut source = match self.source.take() {
            Some(source) => source,
            None => self.open(at, self.plan.first_dirty.0.max(self.segments[at].base()))?,
        };
        let mut buffer = std::mem::take(&mut self.buffer);
        if !source.read(&mut buffer, self.buffer_size())? {
            // Behind the last batch may be offsets without any.
            self.rules.through = self.end_of(at) - 1;
            self.phase = Phase::Index(at + 1);
            self.buffer = buffer;
            return Ok(Progress::Working);
        }
        let mut batches = StoredBatches::new(&buffer);
        for batch in batches.by_ref() {
            let (header, bytes) = batch.map_err(|error| source.damaged(error.to_string()))?;
            source.pass(&header)?;
            let has_room = header.to_current(bytes).and_then(|bytes| self.index_batch(&bytes));
            let has_room = has_room.map_err(|error| of_batch(&source, header.offset(), &error))?;
            if !has_room {
                if self.rules.through < self.plan.first_dirty.0 {
                    return Err(CompactError::NoRoom(header.offset()));
                }
                return self.begin_copy();
            }
            self.rules.through = self.rules.through.max(header.last_offset().0);
        }
        let taken = buffer.len() - batches.rest().len();
        source.advance(taken);
        self.stats.bytes_indexed += taken as u64;
        self.buffer = buffer;
        self.source = Some(source);
        Ok(Progress::Working)
    }

    /// Notes the keys of a batch. False if one has no room: everything from this batch on is left for the next compaction.
    fn index_batch(&mut self, bytes: &[u8]) -> Result<bool, BatchError> {
        let batch = ValidBatch::trusted(bytes)?;
        if batch.is_control() {
            pass_control(&batch, &mut self.transactions)?;
            return Ok(true);
        }
        let last_offset = batch.last_offset().0;
        let is_aborted = self.transactions.pass_records(batch.producer_id().0, batch.is_transactional(), last_offset);
        if is_aborted && !planted::active(Bug::LostKey) {
            return Ok(true);
        }
        for record in batch.records(&mut self.scratch, self.rules.inflated_bytes_max)? {
            let record = record?;
            if let Some(key) = record.key.filter(|_| record.offset >= self.plan.first_dirty)
                && !self.newest.put(key, record.offset.0)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Forms the groups of all segments that the newest offsets speak of.
    fn begin_copy(&mut self) -> Result<Progress, CompactError> {
        let home = self.view.home();
        remove_leftovers(home)?;
        let count = self.segments.partition_point(|segment| segment.base() <= self.rules.through);
        let end = self.segments.get(count).map_or(self.plan.first_uncleanable.0, |next| next.base());
        let size_of = |base, kind| -> io::Result<u64> {
            Ok(home.disk().stat(&home.file_path(base, kind))?.map_or(0, |stat| stat.len))
        };
        let mut extents = Vec::with_capacity(count);
        for segment in self.segments.iter().take(count) {
            let (base, size) = (segment.base(), segment.size());
            let index_size = size_of(base, FileKind::OffsetIndex)?.max(size_of(base, FileKind::TimeIndex)?);
            extents.push(Extent { base, size, index_size });
        }
        // On a full disk, each segment frees the space for the copy of the next one.
        let groups = if home.log_dir().needs_room() { vec![1; count] } else { group(&extents, end, &self.config) };
        self.groups = groups.into();
        self.stats.keys_percent = self.newest.used_percent();
        self.transactions = Transactions::default();
        self.source = None;
        self.phase = Phase::Copy(0);
        Ok(Progress::Working)
    }

    fn copy(&mut self, at: usize) -> Result<Progress, CompactError> {
        let Some(count) = self.groups.front().copied() else {
            return Ok(Progress::Done(Offset(self.rules.through + 1)));
        };
        if at == count {
            return self.finish_group(count);
        }
        if self.output.is_none() {
            self.output = Some(Output::create(self.view.home(), self.segments[0].base())?);
        }
        let mut source = match self.source.take() {
            Some(source) => source,
            None => self.open(at, self.segments[at].base())?,
        };
        let mut buffer = std::mem::take(&mut self.buffer);
        if !source.read(&mut buffer, self.buffer_size())? {
            self.phase = Phase::Copy(at + 1);
            self.buffer = buffer;
            return Ok(Progress::Working);
        }
        let mut batches = StoredBatches::new(&buffer);
        for batch in batches.by_ref() {
            let (header, bytes) = batch.map_err(|error| source.damaged(error.to_string()))?;
            source.pass(&header)?;
            // As in Kafka, compaction rewrites messages of formats 0 and 1 in format 2.
            let bytes = header.to_current(bytes).map_err(|error| source.damaged(error.to_string()))?;
            let batch = ValidBatch::trusted(&bytes).map_err(|error| source.damaged(error.to_string()))?;
            let (newest, transactions) = (&self.newest, &mut self.transactions);
            let filtered = self.rules.filter(&batch, newest, transactions, &mut self.scratch);
            let filtered = filtered.map_err(|error| of_batch(&source, batch.base_offset(), &error))?;
            self.stats.records_read += filtered.records_read;
            self.stats.records_left += filtered.records_left;
            if filtered.has_purged {
                self.purged_end = Some(batch.next_offset());
            }
            match &filtered.left {
                Left::Nothing => {}
                Left::Whole => self.push(&bytes, &batch)?,
                Left::Part(part) => self.push(part, &batch)?,
            }
            if let (Some(aborted), Some(output)) = (filtered.aborted, &mut self.output) {
                output.push_aborted(aborted);
            }
        }
        let taken = buffer.len() - batches.rest().len();
        source.advance(taken);
        self.stats.bytes_read += taken as u64;
        self.buffer = buffer;
        self.source = Some(source);
        Ok(Progress::Working)
    }

    /// Writes a batch, to a further segment if it does not fit into this one.
    fn push(&mut self, bytes: &[u8], original: &ValidBatch<'_>) -> Result<(), CompactError> {
        let enough = self.buffer_size();
        let Some(output) = &mut self.output else { return Ok(()) };
        if output.is_full_for(bytes.len(), original.last_offset()) {
            let next = Output::create(self.view.home(), original.base_offset().0)?;
            let mut full = std::mem::replace(output, next);
            self.outputs.push(full.finish(self.view.home())?);
        }
        let header =
            ottla_wire::batch::BatchHeader::read(bytes).expect("a batch that was checked or built has a header");
        output.push(bytes, &header, &self.config);
        self.stats.bytes_written += output.write(enough)?;
        Ok(())
    }

    fn finish_group(&mut self, count: usize) -> Result<Progress, CompactError> {
        let end = self.end_of(count - 1);
        if let Some(mut output) = self.output.take() {
            self.stats.bytes_written += output.write(0)?;
            self.outputs.push(output.finish(self.view.home())?);
        }
        self.groups.pop_front();
        self.phase = Phase::Copy(0);
        let originals = self.segments.drain(..count).collect();
        let segments = std::mem::take(&mut self.outputs);
        Ok(Progress::Ready(Group { originals, end, segments, purged_end: self.purged_end.take(), announced: None }))
    }

    /// Removes the files of a compaction that does not go on.
    pub fn give_up(self) -> io::Result<()> {
        remove_leftovers(self.view.home())
    }
}
