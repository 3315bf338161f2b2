//! Records as the application gets them: borrowed from the answer that brought them.

use crate::consume::Position;
use crate::data::{DataError, Decode, Place};
use crate::partition::TopicPartition;
use bytes::Bytes;
use ottla_wire::batch::{BatchError, Headers, Mark, Portions, RecordIter, SharedBatch, TimestampType, ValidBatch};
use ottla_wire::codec::CodecError;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// Decompressed bytes after which no more records are handed out in one go. A larger batch of the log is read in portions.
const PORTION_BYTES: usize = 8 << 20;

/// A record that was read.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Record<'a> {
    /// Topic that it lies in.
    pub topic: &'a str,
    /// Partition that it lies in.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// Epoch of the leader that has written it, -1 if it is not known.
    pub leader_epoch: i32,
    /// Its time in ms since 1970, -1 if it has none.
    pub timestamp: i64,
    /// Whether the producer or the broker has set the time.
    pub timestamp_type: TimestampType,
    /// Its key as it was written.
    pub key: Option<&'a [u8]>,
    /// Its value as it was written; None deletes a row of a compacted topic.
    pub value: Option<&'a [u8]>,
    /// Its headers.
    pub headers: Headers<'a>,
}

impl<'a> Record<'a> {
    /// Decodes the key.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn key<T: Decode<'a>>(&self) -> Result<T, DataError> {
        T::decode(&Place::key(self.topic), self.key)
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn value<T: Decode<'a>>(&self) -> Result<T, DataError> {
        T::decode(&Place::value(self.topic), self.value)
    }

    /// Returns the position behind the record, where a reader goes on after it.
    #[must_use]
    pub fn behind(&self) -> Position {
        Position { offset: self.offset + 1, leader_epoch: Some(self.leader_epoch).filter(|epoch| *epoch >= 0) }
    }
}

/// Neighbouring records of one partition.
#[derive(Clone, Debug)]
pub struct Batch {
    place: Arc<TopicPartition>,
    parts: Vec<Part>,
    end: Position,
    count: usize,
}

/// The records of one batch of the log from an offset on.
#[derive(Clone, Debug)]
pub(in crate::consume) struct Part {
    batch: SharedBatch,
    /// The answer that the batch lies in.
    frame: Bytes,
    /// The decompressed records; None before they are first read. It is empty if the batch is not compressed.
    inflated: Option<Bytes>,
    /// The source of `inflated` if that is only a portion of the batch. Lock order: a leaf.
    portions: Option<Arc<AssertUnwindSafe<Mutex<Portions>>>>,
    /// First offset that is wanted.
    from: i64,
    /// Where its record begins, if records before it were read.
    start: Option<Mark>,
    /// Offset behind the last record that is wanted.
    until: i64,
    /// Position behind the part, and behind what follows it without being for the application.
    pub(in crate::consume) end: Position,
}

impl Part {
    pub(in crate::consume) fn new(frame: &Bytes, batch: &ValidBatch<'_>, from: i64, end: Position) -> Part {
        let batch = SharedBatch::new(frame, batch);
        Part { batch, frame: frame.clone(), inflated: None, portions: None, from, start: None, until: end.offset, end }
    }

    /// Returns the first offset that is wanted.
    pub(in crate::consume) fn first_offset(&self) -> i64 {
        self.from
    }

    /// Bytes that the part holds in memory as long as it is not read.
    pub(in crate::consume) fn size(&self) -> usize {
        self.batch.size()
    }

    /// Decompresses the records, or their next portion if the batch is large.
    fn inflate(&mut self, record_bytes_max: usize) -> Result<Vec<u8>, BatchError> {
        if self.portions.is_none() {
            let mut inflated = Vec::new();
            match self.batch.get().records(&mut inflated, PORTION_BYTES) {
                Ok(_) => return Ok(inflated),
                Err(BatchError::Codec(CodecError::TooLarge { .. })) => {}
                Err(error) => return Err(error),
            }
        }
        let new = || Arc::new(AssertUnwindSafe(Mutex::new(Portions::new(self.batch.clone()))));
        let portions = self.portions.get_or_insert_with(new);
        let portion = portions.lock().read(Offset(self.from), PORTION_BYTES, record_bytes_max)?;
        self.start = Some(portion.start);
        Ok(portion.bytes)
    }

    /// Decompresses and checks the records. Returns how many are wanted, but at most `max`, and the rest if there are more.
    /// A damaged record is an error only if it is the first one; otherwise the rest begins with it.
    fn open(&mut self, max: usize, record_bytes_max: usize) -> Result<(usize, Option<Part>), BatchError> {
        if self.inflated.is_none() {
            self.inflated = Some(self.inflate(record_bytes_max)?.into());
        }
        let (mut count, mut next) = (0, self.from);
        let mut records = self.iter(None);
        loop {
            let mark = records.mark();
            match records.next() {
                None => return Ok((count, None)),
                Some(Ok(record)) if record.offset.0 < self.from => {}
                Some(Ok(record)) if count < max => (count, next) = (count + 1, record.offset.0 + 1),
                Some(Err(error)) if count == 0 => return Err(error),
                Some(Ok(_) | Err(_)) => return Ok((count, Some(self.split_off(next, mark)))),
            }
        }
    }

    /// Ends the part before `offset`, whose record begins at `mark`, and returns the rest.
    fn split_off(&mut self, offset: i64, mark: Mark) -> Part {
        let mut rest = Part { from: offset, start: Some(mark), ..self.clone() };
        if self.portions.take().is_some() && mark.is_end() {
            rest.inflated = None;
        }
        let leader_epoch = Some(self.batch.get().header().leader_epoch().0).filter(|epoch| *epoch >= 0);
        (self.until, self.end) = (offset, Position { offset, leader_epoch });
        rest
    }

    /// Returns the records, from a place on or from the first one that may be wanted.
    fn iter(&self, mark: Option<Mark>) -> RecordIter<'_> {
        let records = self.batch.get().records_in(self.inflated.as_deref().unwrap_or_default());
        match mark.or(self.start) {
            Some(mark) => records.resume(mark),
            None => records,
        }
    }

    /// Returns the next record that is wanted.
    #[inline(always)]
    fn next<'r>(&'r self, place: &'r TopicPartition, records: &mut RecordIter<'r>) -> Option<Record<'r>> {
        loop {
            // All records were checked when the part was opened.
            let record = records.next()?.ok()?;
            if record.offset.0 < self.from {
                continue;
            }
            if record.offset.0 >= self.until {
                return None;
            }
            let header = self.batch.get().header();
            return Some(Record {
                topic: &place.topic,
                partition: place.partition,
                offset: record.offset.0,
                leader_epoch: header.leader_epoch().0,
                timestamp: record.timestamp,
                timestamp_type: header.timestamp_type(),
                key: record.key,
                value: record.value,
                headers: record.headers,
            });
        }
    }
}

impl Batch {
    /// Opens parts of a partition until there are `records_max` records or `bytes_max` decompressed bytes. Returns the parts
    /// that are left. A damaged part is an error only if it is the first one, so that all records before it are
    /// delivered.
    pub(in crate::consume) fn open(
        place: Arc<TopicPartition>,
        parts: Vec<Part>,
        records_max: usize,
        bytes_max: usize,
        record_bytes_max: usize,
    ) -> Result<(Batch, Vec<Part>), (i64, BatchError)> {
        let mut batch = Batch { place, parts: Vec::new(), end: Position::at(0), count: 0 };
        let (mut left, mut inflated) = (Vec::new(), 0);
        for mut part in parts {
            if !left.is_empty() || batch.count == records_max || inflated >= bytes_max.min(PORTION_BYTES) {
                left.push(part);
                continue;
            }
            let (count, rest) = match part.open(records_max - batch.count, record_bytes_max) {
                Ok(opened) => opened,
                Err(error) if batch.parts.is_empty() => return Err((part.from, error)),
                Err(_) => {
                    left.push(part);
                    continue;
                }
            };
            inflated += part.inflated.as_ref().map_or(0, Bytes::len);
            batch.count += count;
            batch.end = part.end;
            batch.parts.push(part);
            left.extend(rest);
        }
        Ok((batch, left))
    }

    /// The topic.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.place.topic
    }

    /// The partition.
    #[must_use]
    pub fn partition(&self) -> i32 {
        self.place.partition
    }

    /// Topic and partition.
    #[must_use]
    pub fn place(&self) -> &TopicPartition {
        &self.place
    }

    /// How many records there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether there is none, which no batch is that is handed out.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Position behind the records, and behind markers and aborted records that follow them: what to commit when all are
    /// finished.
    #[must_use]
    pub fn end(&self) -> Position {
        self.end
    }

    /// The records in order.
    pub fn records(&self) -> Records<'_> {
        Records { batch: self, part: 0, records: None }
    }

    /// Returns the record at a cursor and moves it.
    pub(in crate::consume) fn next(&self, cursor: &mut Cursor) -> Option<Record<'_>> {
        while let Some(part) = self.parts.get(cursor.part) {
            let mut records = part.iter(cursor.mark);
            if let Some(record) = part.next(&self.place, &mut records) {
                cursor.mark = Some(records.mark());
                return Some(record);
            }
            *cursor = Cursor { part: cursor.part + 1, mark: None };
        }
        None
    }
}

/// A place in a batch.
#[derive(Clone, Copy, Default, Debug)]
pub(in crate::consume) struct Cursor {
    part: usize,
    mark: Option<Mark>,
}

/// The records of a batch.
#[derive(Clone, Debug)]
pub struct Records<'b> {
    batch: &'b Batch,
    /// Place of the part at hand.
    part: usize,
    /// The records of that part behind the last one; None before its first.
    records: Option<RecordIter<'b>>,
}

impl<'b> Records<'b> {
    /// Returns the memory that the key, the value and the headers of the last record lie in, so that they can be kept without a copy.
    /// All of it stays as long as any part is kept: up to `fetch.max.bytes`.
    #[must_use]
    pub fn memory(&self) -> Option<&'b Bytes> {
        let part = self.batch.parts.get(self.part)?;
        Some(part.inflated.as_ref().filter(|inflated| !inflated.is_empty()).unwrap_or(&part.frame))
    }
}

impl<'b> Iterator for Records<'b> {
    type Item = Record<'b>;

    #[inline(always)]
    fn next(&mut self) -> Option<Record<'b>> {
        while let Some(part) = self.batch.parts.get(self.part) {
            let records = self.records.get_or_insert_with(|| part.iter(None));
            if let Some(record) = part.next(&self.batch.place, records) {
                return Some(record);
            }
            (self.part, self.records) = (self.part + 1, None);
        }
        None
    }
}
