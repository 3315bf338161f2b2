//! Reads ranges of several partitions as one stream, in the order of time as far as a fixed memory allows.
//!
//! A partition has one batch open, and at most one fetch ahead of it. So its records come once and in order.

use crate::Cursor;
use crate::ahead::{ReadAhead, Upcoming, fetch_range};
use ottla_client::admin::LogOffsets;
use ottla_client::consume::{RangeRecords, ReadRange, Records};
use ottla_client::{At, Batch, Client, Record, RequestError, TopicPartition, Wait};
use ottla_wire::ErrorCode;
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::{ControlFlow, Range};
use std::time::Duration;

/// Above this, a partition waits with its next batch until others have used up theirs.
const HELD_BYTES_MAX: usize = 24 << 20;
/// One fetch of each partition together, and the least for one partition.
const ROUND_BYTES: usize = 4 << 20;
const FETCH_BYTES_MIN: usize = 16 << 10;
/// A new leader serves its last records only when its followers have fetched from it.
const EMPTY_FETCHES_FOR: Duration = Duration::from_secs(30);
const EMPTY_FETCH_PAUSE: Duration = Duration::from_millis(100);

/// What fetches records.
#[derive(Clone, Copy)]
struct Fetcher<'c> {
    client: &'c Client,
    is_committed: bool,
    bytes_max: usize,
}

/// What happens next in the stream.
pub enum Step<'a> {
    /// The next record.
    Record(&'a Record<'a>),
    /// The next record may take a while.
    Fetching {
        /// The offsets of all partitions that were not fetched yet.
        offsets_left: i64,
    },
    /// Some offsets cannot be read, as this sentence says.
    Gap(String),
    /// The log has become shorter than the range.
    Shortened {
        /// The number of the partition.
        partition: i32,
        /// The range was read up to this offset.
        offset: i64,
    },
}

/// Takes the steps, and breaks when it has enough.
type Reader<'r, B> = &'r mut dyn FnMut(Step<'_>) -> ControlFlow<B>;

/// Returns the time by which a record is ordered.
type RecordTime<'t> = &'t dyn Fn(&Record<'_>) -> i64;

/// The state of one stream.
pub struct Merge<'c> {
    fetcher: Fetcher<'c>,
    time_of: RecordTime<'c>,
    partitions: Vec<Partition>,
    /// The partitions with an open batch, by the time of their next record.
    ready: BinaryHeap<Reverse<Turn>>,
    /// The other partitions that have offsets left.
    waiting: VecDeque<usize>,
    ahead: ReadAhead<'c>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    timestamp: i64,
    at: usize,
}

struct Partition {
    place: TopicPartition,
    /// The offsets that were not fetched yet.
    left: Range<i64>,
    fetched: Option<RangeRecords>,
    open: Option<OpenBatch>,
    /// The memory that the records of `open` lie in, after decompression.
    open_bytes: usize,
}

struct Position<'b> {
    next: Option<Record<'b>>,
    rest: Records<'b>,
}

self_cell::self_cell! {
    struct OpenBatch {
        owner: Batch,
        #[covariant]
        dependent: Position,
    }
}

impl<'c> Merge<'c> {
    /// Reads the offsets of each topic. Of records with equal times, those of an earlier topic come first.
    pub fn new(client: &'c Client, topics: &[(&str, &Cursor)], is_committed: bool) -> Merge<'c> {
        let mut partitions = Vec::new();
        for (topic, wanted) in topics {
            partitions.extend(wanted.0.iter().filter(|(_, range)| !range.is_empty()).map(|(number, range)| {
                Partition {
                    place: TopicPartition::new(*topic, *number),
                    left: range.clone(),
                    fetched: None,
                    open: None,
                    open_bytes: 0,
                }
            }));
        }
        let fetcher = Fetcher { client, is_committed, bytes_max: usize::MAX };
        let waiting = (0..partitions.len()).collect();
        Merge {
            fetcher,
            time_of: &|record| record.timestamp,
            waiting,
            partitions,
            ready: BinaryHeap::new(),
            ahead: ReadAhead::new(client),
        }
    }

    /// Orders the records by other times than their timestamps.
    #[must_use]
    pub fn ordered_by(self, time_of: RecordTime<'c>) -> Merge<'c> {
        Merge { time_of, ..self }
    }

    /// Makes each fetch smaller. A broker does not know where a range ends, and fills its response with the records behind it.
    #[must_use]
    pub fn fetching_at_most(self, bytes_max: usize) -> Merge<'c> {
        Merge { fetcher: Fetcher { bytes_max, ..self.fetcher }, ..self }
    }

    /// Hands each step to `reader`, until all is read or the reader has enough.
    pub fn run<B>(mut self, reader: Reader<'_, B>) -> Result<ControlFlow<B>, RequestError> {
        loop {
            let filled = self.fill(reader)?;
            if filled.is_break() || self.ready.is_empty() {
                return Ok(filled);
            }
            if let ControlFlow::Break(end) = self.drain(reader) {
                return Ok(ControlFlow::Break(end));
            }
        }
    }

    /// Opens the next batch of the waiting partitions, as long as there is room.
    fn fill<B>(&mut self, reader: Reader<'_, B>) -> Result<ControlFlow<B>, RequestError> {
        while (self.ready.is_empty() || self.held_bytes() < HELD_BYTES_MAX)
            && let Some(at) = self.waiting.pop_front()
        {
            let offsets_left = self.partitions.iter().map(|it| (it.left.end - it.left.start).max(0)).sum();
            let mut next = Some(Step::Fetching { offsets_left });
            while let Some(step) = next {
                if let ControlFlow::Break(end) = reader(step) {
                    return Ok(ControlFlow::Break(end));
                }
                next = self.open_next(at)?;
            }
            self.ready.extend(
                self.partitions[at].next().map(|record| Reverse(Turn { timestamp: (self.time_of)(record), at })),
            );
        }
        Ok(ControlFlow::Continue(()))
    }

    fn held_bytes(&self) -> usize {
        self.partitions.iter().map(Partition::bytes).sum()
    }

    /// Opens the next batch of a partition, if there is one. Returns early with a step about offsets that it has passed over.
    fn open_next(&mut self, at: usize) -> Result<Option<Step<'static>>, RequestError> {
        loop {
            let partition = &mut self.partitions[at];
            let gap = partition.open_fetched();
            if gap.is_some() || partition.next().is_some() || partition.left.is_empty() {
                return Ok(gap);
            }
            if let Some(step) = self.fetch(at)? {
                return Ok(Some(step));
            }
        }
    }

    /// Gets the next records of a partition, and begins the next fetch for all that have room.
    fn fetch(&mut self, at: usize) -> Result<Option<Step<'static>>, RequestError> {
        let held_bytes = self.held_bytes();
        let fetcher = self.fetcher;
        // The fetches ahead get the memory that the open batches leave, but enough to serve many partitions at once.
        self.ahead.limit(HELD_BYTES_MAX.saturating_sub(held_bytes).max(ROUND_BYTES / 2));
        // A fetch that the reader waits for is larger, but shrinks before the held bytes would disturb the order.
        let urgent_bytes = (HELD_BYTES_MAX / 2).saturating_sub(held_bytes) / 4;
        let partition = &self.partitions[at];
        let range = partition.range(fetcher, urgent_bytes.max(share_bytes(&self.partitions)));
        let taken = self.ahead.take(&partition.place, &range, || upcoming(&self.partitions, at, fetcher)).wait();
        let partition = &mut self.partitions[at];
        let step = match taken {
            Some(fetched) => {
                partition.receive(fetched);
                None
            }
            None => partition.fetch(fetcher, &range)?,
        };
        self.ahead.prefetch(|| upcoming(&self.partitions, at, fetcher));
        Ok(step)
    }

    /// Hands out records until a batch is used up.
    fn drain<B>(&mut self, reader: Reader<'_, B>) -> ControlFlow<B> {
        while let Some(mut first) = self.ready.peek_mut() {
            let at = first.0.at;
            let partition = &mut self.partitions[at];
            reader(Step::Record(partition.next().expect("a ready partition has a record")))?;
            partition.advance();
            let Some(record) = partition.next() else {
                PeekMut::pop(first);
                partition.close();
                self.waiting.push_back(at);
                break;
            };
            first.0.timestamp = (self.time_of)(record);
        }
        ControlFlow::Continue(())
    }
}

/// Returns the part of a round for each partition that has offsets left.
fn share_bytes(partitions: &[Partition]) -> usize {
    let count = partitions.iter().filter(|partition| !partition.left.is_empty()).count();
    (ROUND_BYTES / count.max(1)).max(FETCH_BYTES_MIN)
}

/// Returns the next range of each partition, beginning behind the index `last`.
fn upcoming(partitions: &[Partition], last: usize, fetcher: Fetcher<'_>) -> Upcoming {
    let bytes = share_bytes(partitions);
    let (before, behind) = partitions.split_at(last + 1);
    let unfinished = behind.iter().chain(before).filter(|partition| !partition.left.is_empty());
    unfinished.map(|partition| (partition.place.clone(), partition.range(fetcher, bytes))).collect()
}

impl Partition {
    fn bytes(&self) -> usize {
        self.open_bytes + self.fetched.as_ref().map_or(0, |fetched| fetched.bytes)
    }

    #[inline]
    fn next(&self) -> Option<&Record<'_>> {
        self.open.as_ref()?.borrow_dependent().next.as_ref().filter(|record| record.offset < self.left.end)
    }

    fn advance(&mut self) {
        if let Some(open) = &mut self.open {
            open.with_dependent_mut(|_, position| position.next = position.rest.next());
        }
    }

    /// Frees the open batch, and its fetch if that has no further batch.
    fn close(&mut self) {
        let end = self.open.take().map(|open| open.borrow_owner().end().offset);
        self.fetched.take_if(|fetched| Some(fetched.reached) == end);
        self.open_bytes = 0;
    }

    /// Opens the next batch of the last fetch, if there is one. Returns a step if that batch is damaged.
    fn open_fetched(&mut self) -> Option<Step<'static>> {
        while self.next().is_none() {
            self.close();
            match self.fetched.as_mut().and_then(Iterator::next) {
                Some(Ok(batch)) => self.open(batch),
                Some(Err(error)) => {
                    self.left.start = self.left.end;
                    return Some(Step::Gap(format!("The rest of {} is left out: {error}", self.place)));
                }
                None => {
                    self.fetched = None;
                    break;
                }
            }
        }
        None
    }

    fn open(&mut self, batch: Batch) {
        let open = self.open.insert(OpenBatch::new(batch, |batch| {
            let mut rest = batch.records();
            Position { next: rest.next(), rest }
        }));
        self.open_bytes = open.borrow_dependent().rest.memory().map_or(0, |memory| memory.len());
    }

    fn range(&self, fetcher: Fetcher<'_>, bytes_max: usize) -> ReadRange {
        let bytes_max = i32::try_from(bytes_max.min(fetcher.bytes_max)).unwrap_or(i32::MAX);
        ReadRange { offsets: self.left.clone(), bytes_max, is_committed: fetcher.is_committed }
    }

    fn receive(&mut self, fetched: RangeRecords) {
        self.left.start = fetched.reached;
        self.fetched = Some(fetched);
    }

    /// Fetches this partition by itself, and finds out why it has no records.
    fn fetch(&mut self, fetcher: Fetcher<'_>, range: &ReadRange) -> Result<Option<Step<'static>>, RequestError> {
        let client = fetcher.client;
        let host = client.host();
        let deadline = host.clock.monotonic() + EMPTY_FETCHES_FOR;
        while host.clock.monotonic() < deadline {
            match fetch_range(client, &self.place, range).wait() {
                Ok(fetched) if fetched.reached > self.left.start || fetched.clone().next().is_some() => {
                    self.receive(fetched);
                    return Ok(None);
                }
                Ok(_) if self.is_shortened(client)? => return Ok(Some(self.give_up())),
                Ok(_) => host.sleep(EMPTY_FETCH_PAUSE).wait(),
                Err(error) if error.code() == Some(ErrorCode::OFFSET_OUT_OF_RANGE) => {
                    return Ok(Some(
                        match self.offset(client, At::Earliest)?.filter(|start| *start > self.left.start) {
                            Some(start) => self.pass_over(start, "were deleted before they were read"),
                            None if self.is_shortened(client)? => self.give_up(),
                            None => return Err(error),
                        },
                    ));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Some(self.pass_over(self.left.end, "cannot be read now")))
    }

    fn is_shortened(&self, client: &Client) -> Result<bool, RequestError> {
        Ok(self.offset(client, At::Latest)?.is_some_and(|end| end < self.left.end))
    }

    fn offset(&self, client: &Client, at: At) -> Result<Option<i64>, RequestError> {
        let mut found = client.admin().describe(LogOffsets::of([self.place.clone()], at)).wait()?;
        Ok(found.remove(&self.place).transpose()?.flatten().map(|found| found.offset))
    }

    fn give_up(&mut self) -> Step<'static> {
        Step::Shortened { partition: self.place.partition, offset: std::mem::take(&mut self.left).start }
    }

    fn pass_over(&mut self, end: i64, why: &str) -> Step<'static> {
        let first = std::mem::replace(&mut self.left.start, end);
        Step::Gap(format!("Offsets {first} to {} of {} {why}.", end.min(self.left.end) - 1, self.place))
    }
}
