//! Reads the batches of a partition for one fetch.
//!
//! It verifies the checksum of each batch that it returns. A share consumer rejects the records of a damaged batch, so the group
//! would lose them even if the repair restores the batch. The records stay available until then.

use crate::partitions::reads::{LocalRead, LocalRecords, try_read};
use crate::partitions::region::Piece;
use crate::tier::fetch::{Remote, RemoteFault, RemoteReader};
use bytes::Bytes;
use futures_util::FutureExt;
use ottla_host::disk::read_exact_at;
use ottla_log::{AbortedTransaction, ReadError, Slice};
use ottla_replica::{FetchError, Partition, ReadLimit, ReadOptions};
use ottla_share::{BatchFacts, RecordFacts, Source};
use ottla_wire::batch::{HEADER_SIZE, INFLATED_BYTES_MAX, Record, StoredHeader, ValidBatch};
use ottla_wire::ids::{Offset, ProducerId};
use std::fmt::Display;
use std::sync::Arc;

/// Bytes of the log that are looked up at once, and read ahead if they are cold.
const SLICE_BYTES: u32 = 1 << 20;
/// After a batch below this size, a whole block is read instead of the next header alone.
const SMALL_BATCH_BYTES: u64 = 1 << 10;
const BLOCK_BYTES: u64 = 16 << 10;
/// An offset at most this far ahead is reached by reading headers, and any other by the index.
const WALKED_OFFSETS_MAX: i64 = 64;

/// Why a reader has stopped before the end of the log.
pub(super) enum Stop {
    /// The records from this offset on are not in the page cache, and have to be loaded first.
    Cold(Offset),
    /// The records from this offset on are in remote storage, and have to be downloaded first.
    Remote(Offset),
    /// The log cannot be read; the text says where and why.
    Unreadable(String),
}

/// The outcome of a read from remote storage that has been waited for.
pub(super) struct Downloaded {
    pub(super) from: Offset,
    pub(super) outcome: Result<Remote, RemoteFault>,
}

/// The outcome of a read from the disk that has been waited for.
pub(super) struct LoadedRecords {
    pub(super) from: Offset,
    pub(super) outcome: LocalRead,
}

/// The batches that a reader is in.
enum Window {
    Local(Slice),
    /// The batches from remote storage that were read for this offset.
    Remote(Bytes, Offset),
}

impl Window {
    /// Returns the position after the last batch.
    fn end(&self) -> u64 {
        match self {
            Window::Local(slice) => end_of(slice),
            Window::Remote(bytes, _) => bytes.len() as u64,
        }
    }
}

/// A batch in the current window.
struct Batch {
    facts: BatchFacts,
    position: u64,
    /// The producer, if the batch has records of a transaction.
    transaction: Option<ProducerId>,
}

/// A position in the log of a partition, and the batches that were kept so far.
pub(super) struct Reader<'a> {
    partition: &'a Partition,
    upto: ReadLimit,
    /// What was loaded for this reader. It is used even if the page cache has lost a part of it.
    loaded: Option<LoadedRecords>,
    /// None without remote storage.
    remote: Option<&'a RemoteReader>,
    /// What was downloaded after a former reader had stopped. It is used even if the store's memory has lost it.
    pub(super) downloaded: Option<Downloaded>,
    window: Option<Window>,
    /// The aborted transactions of the window, once a batch has needed them.
    aborted: Option<Vec<AbortedTransaction>>,
    batch: Option<Batch>,
    /// Bytes of the window, from `block_position` on.
    block: Vec<u8>,
    block_position: u64,
    inflated: Vec<u8>,
    /// The kept batches. Neighbours in a file are one piece.
    pub(super) kept: Vec<Piece>,
    pub(super) stop: Option<Stop>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        partition: &'a Partition,
        remote: Option<&'a RemoteReader>,
        upto: ReadLimit,
        loaded: Option<LoadedRecords>,
    ) -> Reader<'a> {
        Reader {
            partition,
            upto,
            loaded,
            remote,
            downloaded: None,
            window: None,
            aborted: None,
            batch: None,
            block: Vec::new(),
            block_position: 0,
            inflated: Vec::new(),
            kept: Vec::new(),
            stop: None,
        }
    }

    /// Passes the records of the current batch to `visit`, unless they are control records. Returns None if they cannot
    /// be read.
    pub(super) fn visit_records(&mut self, visit: impl FnMut(Record<'_>)) -> Option<()> {
        let batch = self.batch.as_ref()?;
        if batch.facts.is_control {
            return Some(());
        }
        let (position, length) = (batch.position, batch.facts.bytes);
        let at = self.fill(position, length as u64, 0)?;
        let visited = visit_batch(&self.block[at..at + length], &mut self.inflated, visit);
        visited.map_err(|error| self.fail(position, &error)).ok()
    }

    /// Returns whether the current batch belongs to no transaction, or to a committed one. `stable` is the last stable
    /// offset from before the batch was read.
    pub(super) fn is_committed(&mut self, stable: Offset) -> Option<bool> {
        let batch = self.batch.as_ref()?;
        let first = batch.facts.offsets.start;
        let Some(producer) = batch.transaction else { return Some(true) };
        Some(first < stable && !self.is_aborted(producer, first)?)
    }

    /// Returns the position after the current batch, if `offset` is reached soonest from there.
    fn position_before(&self, offset: Offset) -> Option<u64> {
        let batch = self.batch.as_ref()?;
        let end = self.window.as_ref()?.end();
        let is_near = (0..=WALKED_OFFSETS_MAX).contains(&offset.0.saturating_sub(batch.facts.offsets.end.0));
        Some(batch.position + batch.facts.bytes as u64).filter(|position| is_near && *position < end)
    }

    /// Looks up the window that begins with the batch for `offset`. Returns its position.
    fn open(&mut self, offset: Offset) -> Option<u64> {
        let loaded = self.loaded.take_if(|loaded| loaded.from == offset).map(|loaded| loaded.outcome);
        let Some(read) = try_read(self.partition, reading(offset, self.upto)).or(loaded) else {
            self.stop = Some(Stop::Cold(offset));
            return None;
        };
        let LocalRecords { slice, aborted } = match read {
            Ok(records) => Some(records).filter(|records| !records.slice.is_empty())?,
            // The log start or the leader has changed just now. The next fetch sees that.
            Err(FetchError::Unavailable(_) | FetchError::Read(ReadError::OutOfRange { .. })) => return None,
            Err(FetchError::Read(ReadError::Tiered { .. })) => return self.open_remote(offset),
            Err(FetchError::Read(error @ (ReadError::Damaged { .. } | ReadError::Io(_)))) => {
                self.stop = Some(Stop::Unreadable(error.to_string()));
                return None;
            }
        };
        let position = slice.position;
        self.enter(Window::Local(slice), aborted);
        Some(position)
    }

    /// Takes remote records if they are in memory. The reader holds a lock, so it cannot wait for them.
    fn open_remote(&mut self, offset: Offset) -> Option<u64> {
        let downloaded = self.downloaded.take_if(|downloaded| downloaded.from == offset);
        let in_memory = || self.remote?.read_with_aborted(self.partition, reading(offset, self.upto)).now_or_never();
        match downloaded.map(|downloaded| downloaded.outcome).or_else(in_memory) {
            Some(Ok(Remote::Records(records))) => {
                self.enter(Window::Remote(records.bytes, offset), Some(records.aborted));
                return Some(0);
            }
            Some(Ok(Remote::Passed(next))) if next > offset => return self.open(next),
            Some(Ok(Remote::Passed(_)) | Err(RemoteFault::OutOfRange)) => {}
            None | Some(Err(RemoteFault::Later | RemoteFault::NotLoaded)) => self.stop = Some(Stop::Remote(offset)),
            Some(Err(fault @ RemoteFault::Unreadable)) => {
                self.stop = Some(Stop::Unreadable(format!("at offset {offset}: {fault}")));
            }
        }
        None
    }

    fn enter(&mut self, window: Window, aborted: Option<Vec<AbortedTransaction>>) {
        self.window = Some(window);
        self.aborted = aborted;
        self.block.clear();
    }

    /// Makes the block hold `length` bytes from `position` on. If it has to read, it reads at least `ahead` bytes.
    /// Returns their index in the block.
    fn fill(&mut self, position: u64, length: u64, ahead: u64) -> Option<usize> {
        if position >= self.block_position && position + length <= self.block_position + self.block.len() as u64 {
            return usize::try_from(position - self.block_position).ok();
        }
        let window = self.window.as_ref()?;
        let size = usize::try_from(length.max(ahead).min(window.end() - position)).ok()?;
        self.block.resize(size, 0);
        self.block_position = position;
        let slice = match window {
            Window::Local(slice) => slice,
            Window::Remote(bytes, _) => {
                self.block.copy_from_slice(&bytes[position as usize..][..size]);
                return Some(0);
            }
        };
        let read = read_exact_at(&**slice.file.as_ref()?, &mut self.block, position);
        // After a truncation the bytes may belong to other records. This broker does not lead then.
        let is_valid = slice.is_valid();
        match read {
            Ok(()) if is_valid => return Some(0),
            Err(error) if is_valid => self.fail(position, &error),
            Ok(()) | Err(_) => {}
        }
        self.block.clear();
        None
    }

    /// Reads the header at `position`. An old compressed message does not state its first offset, so `wanted` stands in.
    fn read_batch(&mut self, position: u64, wanted: Offset) -> Option<Batch> {
        let left = self.window.as_ref()?.end() - position;
        let follows_small = self.batch.as_ref().is_some_and(|before| (before.facts.bytes as u64) < SMALL_BATCH_BYTES);
        let at = self.fill(position, left.min(HEADER_SIZE as u64), if follows_small { BLOCK_BYTES } else { 0 })?;
        let header = match StoredHeader::read(&self.block[at..]) {
            Ok(header) if header.size() as u64 <= left => header,
            Ok(_) | Err(_) => {
                self.fail(position, &"the header of a batch is damaged");
                return None;
            }
        };
        let mut facts = BatchFacts {
            offsets: header.offset()..header.next_offset(),
            bytes: header.size(),
            is_void: false,
            is_control: false,
        };
        let StoredHeader::Current(header) = header else {
            facts.offsets.start = facts.offsets.start.min(wanted);
            return Some(Batch { facts, position, transaction: None });
        };
        facts.is_control = header.is_control();
        let transaction = (header.is_transactional() && !facts.is_control).then(|| header.producer_id());
        facts.is_void = header.record_count() == 0;
        if let Some(producer) = transaction.filter(|_| self.upto == ReadLimit::Stable && !facts.is_void) {
            facts.is_void = self.is_aborted(producer, facts.offsets.start)?;
        }
        Some(Batch { facts, position, transaction })
    }

    fn verify(&mut self, batch: &Batch) -> Option<()> {
        let at = self.fill(batch.position, batch.facts.bytes as u64, 0)?;
        let bytes = &self.block[at..at + batch.facts.bytes];
        let verified = StoredHeader::read(bytes).and_then(|header| header.verify(bytes));
        verified.map_err(|error| self.fail(batch.position, &error)).ok()
    }

    /// The transactions below the last stable offset were complete and indexed when the slice was read.
    fn is_aborted(&mut self, producer: ProducerId, offset: Offset) -> Option<bool> {
        if let (None, Some(Window::Local(slice))) = (&self.aborted, &self.window) {
            match self.partition.view().aborted_transactions(slice.first_offset, slice.end_offset) {
                Ok(aborted) => self.aborted = Some(aborted),
                // The segment has left the disk just now.
                Err(ReadError::Tiered { .. }) => self.stop = Some(Stop::Remote(offset.max(slice.first_offset))),
                Err(error) => self.stop = Some(Stop::Unreadable(error.to_string())),
            }
        }
        let covers = |aborted: &AbortedTransaction| (aborted.first_offset..=aborted.last_offset).contains(&offset);
        Some(self.aborted.as_ref()?.iter().any(|aborted| aborted.producer_id == producer && covers(aborted)))
    }

    fn fail(&mut self, position: u64, error: &dyn Display) {
        let offset = match &self.window {
            Some(Window::Local(slice)) => {
                self.partition.view().report_damage(slice.first_offset);
                slice.first_offset
            }
            Some(Window::Remote(_, offset)) => *offset,
            None => Offset::default(),
        };
        self.stop = Some(Stop::Unreadable(format!("at byte {position} of the segment with offset {offset}: {error}")));
    }
}

impl Source for Reader<'_> {
    fn start(&self) -> Offset {
        self.partition.view().start()
    }

    fn seek(&mut self, offset: Offset) -> Option<BatchFacts> {
        if let Some(batch) = self.batch.as_ref().filter(|batch| batch.facts.offsets.contains(&offset)) {
            return Some(batch.facts.clone());
        }
        loop {
            let near = self.position_before(offset);
            let batch = near.or_else(|| self.open(offset)).and_then(|position| self.read_batch(position, offset));
            self.batch = batch;
            if let Some(batch) = self.batch.take_if(|batch| batch.facts.offsets.end > offset) {
                self.verify(&batch)?;
                return Some(self.batch.insert(batch).facts.clone());
            }
            // The index leads to the right batch, so the loop goes on only within a slice.
            self.batch.as_ref().and(near)?;
        }
    }

    fn read_records(&mut self, out: &mut Vec<RecordFacts>) -> bool {
        self.visit_records(|record| out.push(RecordFacts::new(record.offset, record.key, record.timestamp))).is_some()
    }

    fn keep(&mut self) {
        match (&self.batch, &self.window) {
            (Some(batch), Some(Window::Local(slice))) => keep_local(&mut self.kept, slice, batch),
            (Some(batch), Some(Window::Remote(bytes, _))) => keep_remote(&mut self.kept, bytes, batch),
            (None, _) | (_, None) => {}
        }
    }
}

/// Returns what a reader asks of the log at once.
pub(super) fn reading(from: Offset, upto: ReadLimit) -> ReadOptions {
    ReadOptions { from, max_bytes: SLICE_BYTES, at_least_one: true, upto }
}

fn keep_local(kept: &mut Vec<Piece>, slice: &Slice, batch: &Batch) {
    let length = u32::try_from(batch.facts.bytes).expect("a batch lies within its slice");
    let is_same_file =
        |last: &Slice| last.file.as_ref().zip(slice.file.as_ref()).is_some_and(|(a, b)| Arc::ptr_eq(a, b));
    match kept.last_mut() {
        Some(Piece::File(last)) if end_of(last) == batch.position && is_same_file(last) => last.length += length,
        Some(_) | None => {
            let mut piece = slice.clone();
            (piece.position, piece.length) = (batch.position, length);
            kept.push(Piece::File(piece));
        }
    }
}

fn keep_remote(kept: &mut Vec<Piece>, bytes: &Bytes, batch: &Batch) {
    let start = batch.position as usize;
    let end = start + batch.facts.bytes;
    match kept.last_mut() {
        Some(Piece::Chunk(last, range)) if range.end == start && last.as_ptr_range() == bytes.as_ptr_range() => {
            range.end = end;
        }
        Some(_) | None => kept.push(Piece::Chunk(bytes.clone(), start..end)),
    }
}

fn end_of(slice: &Slice) -> u64 {
    slice.position + u64::from(slice.length)
}

fn visit_batch(
    bytes: &[u8],
    inflated: &mut Vec<u8>,
    mut visit: impl FnMut(Record<'_>),
) -> Result<(), ottla_wire::batch::BatchError> {
    let current = StoredHeader::read(bytes)?.to_current(bytes)?;
    for record in ValidBatch::trusted(&current)?.records(inflated, INFLATED_BYTES_MAX)? {
        visit(record?);
    }
    Ok(())
}
