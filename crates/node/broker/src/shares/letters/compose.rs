//! Builds a batch of dead letters. Headers name the record; its key, value and own headers are copied on request.

use super::RECORDS_MAX;
use crate::partitions::reads;
use crate::shares::reader::{Downloaded, LoadedRecords, Reader, Stop, reading};
use crate::shares::services::Services;
use ottla_replica::{Partition, ReadLimit};
use ottla_share::{DeadLetters, Reason, Source};
use ottla_wire::batch::{BatchBuilder, HEADER_SIZE, Header, NewRecord, Record};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// A batch takes no further letter at this size.
const BATCH_BYTES: usize = 1 << 20;
/// Upper bound of the bytes that encode the lengths and deltas of a record.
const RECORD_OVERHEAD: usize = 26;

/// The share partition whose records become letters.
pub(super) struct Origin<'a> {
    pub(super) services: &'a Services,
    pub(super) group: &'a str,
    pub(super) partition: &'a Arc<Partition>,
}

/// A batch of letters.
pub(super) struct Composed {
    pub(super) batch: Vec<u8>,
    pub(super) count: u64,
    /// The records that it covers: one range for each of the first pending ranges, of which the last may be cut short.
    pub(super) covered: Vec<Range<Offset>>,
}

/// The key, the value and the headers of a record.
#[derive(Default)]
struct Content {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: CopiedHeaders,
    /// Its transaction is open or aborted.
    is_uncommitted: bool,
}

impl Content {
    fn size(&self) -> usize {
        self.key.as_ref().map_or(0, Vec::len) + self.value.as_ref().map_or(0, Vec::len) + self.headers.size()
    }

    /// Returns what fits into `room` bytes: everything, the key and the value, or nothing.
    fn cut_to(mut self, room: usize) -> Content {
        if self.size() > room {
            self.headers = CopiedHeaders::default();
        }
        if self.size() > room { Content::default() } else { self }
    }
}

/// The headers of a record in one buffer, because a batch may have millions.
#[derive(Default)]
struct CopiedHeaders {
    bytes: Vec<u8>,
    /// The lengths of each key and value.
    lengths: Vec<(u32, Option<u32>)>,
}

impl CopiedHeaders {
    fn of(record: &Record<'_>) -> CopiedHeaders {
        let mut copied = CopiedHeaders::default();
        for Header { key, value } in record.headers.iter() {
            copied.bytes.extend_from_slice(key);
            copied.bytes.extend_from_slice(value.unwrap_or_default());
            copied.lengths.push((key.len() as u32, value.map(|value| value.len() as u32)));
        }
        copied
    }

    fn size(&self) -> usize {
        self.iter().map(encoded_size).sum()
    }

    fn iter(&self) -> impl Iterator<Item = Header<'_>> {
        let mut rest = &self.bytes[..];
        let mut take = move |length: u32| rest.split_off(..length as usize).unwrap_or_default();
        self.lengths.iter().map(move |(key, value)| Header { key: take(*key), value: value.map(&mut take) })
    }
}

/// Returns an upper bound of the bytes of a header in a record. Two bytes encode a length below 8192, and five any other.
fn encoded_size(header: Header<'_>) -> usize {
    let with_length = |bytes: &[u8]| bytes.len() + if bytes.len() < 8192 { 2 } else { 5 };
    with_length(header.key) + with_length(header.value.unwrap_or_default())
}

/// The records of the last batch that was read, from the wanted offset on.
#[derive(Default)]
struct Copies {
    offsets: Range<Offset>,
    records: BTreeMap<Offset, Content>,
}

impl Origin<'_> {
    /// Returns a batch of at most `bytes_max` with the first pending letters. It has at least one letter.
    pub(super) async fn compose(
        &self,
        pending: &[DeadLetters],
        copies: bool,
        bytes_max: usize,
    ) -> Result<Composed, String> {
        let (mut builder, mut covered) = (BatchBuilder::new(Offset(0)), Vec::<Range<Offset>>::new());
        let (mut read, mut count) = (Copies::default(), 0);
        let timestamp = self.services.host.clock.wall().0;
        let offsets = |letters: &DeadLetters| (letters.offsets.start.0..letters.offsets.end.0).map(Offset);
        let all = pending.iter().flat_map(|letters| offsets(letters).map(move |offset| (letters, offset)));
        for (letters, offset) in all.take(RECORDS_MAX).collect::<Vec<_>>() {
            let content = if copies { self.copy(&mut read, offset).await? } else { None };
            let texts = self.headers(letters, offset, content.as_ref());
            let added =
                texts.each_ref().map(|(key, text)| Header { key: key.as_bytes(), value: Some(text.as_bytes()) });
            let bare = RECORD_OVERHEAD + added.into_iter().map(encoded_size).sum::<usize>();
            let content = content.unwrap_or_default().cut_to(bytes_max.saturating_sub(HEADER_SIZE + bare));
            if count > 0 && builder.size() + bare + content.size() > bytes_max.min(BATCH_BYTES) {
                break;
            }
            // The record may be a dead letter itself, and a reader may take the first header of a name.
            let own = content.headers.iter().filter(|own| added.iter().all(|header| header.key != own.key));
            let headers: Vec<_> = own.chain(added).collect();
            let record = NewRecord {
                timestamp,
                key: content.key.as_deref(),
                value: content.value.as_deref(),
                headers: &headers,
            };
            builder.append(&record).map_err(|error| error.to_string())?;
            count += 1;
            match covered.last_mut() {
                Some(last) if offset != letters.offsets.start => last.end = offset.plus(1),
                Some(_) | None => covered.push(offset..offset.plus(1)),
            }
        }
        Ok(Composed { batch: builder.finish(), count, covered })
    }

    /// Returns Kafka's headers, in its order, and one of our own. That one tells the record from any other that gets its
    /// offset later, and keeps a redrive from committing the copy of an aborted record.
    fn headers(&self, letters: &DeadLetters, offset: Offset, copy: Option<&Content>) -> [(&'static str, String); 7] {
        let epoch = self.partition.view().epoch_of(offset).unwrap_or(LeaderEpoch::UNKNOWN);
        let remark = if copy.is_some_and(|copy| copy.is_uncommitted) { ":uncommitted" } else { "" };
        let message = match letters.reason {
            Reason::Rejected => "Offset rejected by client.",
            Reason::OutOfAttempts => "Offset delivery count exceeded the threshold.",
        };
        [
            ("__dlq.errors.topic", self.partition.topic().to_string()),
            ("__dlq.errors.partition", self.partition.index().to_string()),
            ("__dlq.errors.offset", offset.to_string()),
            ("__dlq.errors.group", self.group.to_owned()),
            ("__dlq.errors.delivery.count", letters.deliveries.to_string()),
            ("__dlq.errors.message", message.to_owned()),
            ("__dlq.errors.ottla.record", format!("{}:{}{remark}", self.partition.topic_id(), epoch.0)),
        ]
    }

    /// Returns None if the record is deleted or damaged. Its letter then has only headers, as in Kafka. A record that
    /// remote storage cannot serve now is an error, so that its letter is composed again.
    async fn copy(&self, read: &mut Copies, offset: Offset) -> Result<Option<Content>, String> {
        if !read.offsets.contains(&offset) {
            let stable = self.partition.stable();
            let mut reader = self.reader_at(offset).await;
            let copies = copies_at(&mut reader, offset, stable);
            if let Some(Stop::Remote(_)) = reader.stop {
                return Err(format!("the record at offset {offset} cannot be read from remote storage now"));
            }
            *read = copies.unwrap_or_default();
        }
        Ok(read.records.remove(&offset))
    }

    /// Returns a reader that has the batch with `offset` in memory, if it can be read.
    async fn reader_at(&self, offset: Offset) -> Reader<'_> {
        let remote = self.services.remote.as_deref();
        let outcome = reads::read(self.partition, reading(offset, ReadLimit::Watermark)).await;
        if let Ok(records) = &outcome {
            // This loads the transaction indexes. The reader reads them again if it needs them, and reports any error.
            let end = records.slice.end_offset;
            drop(reads::search(self.partition.view(), move |view| view.aborted_transactions(offset, end)).await);
        }
        let loaded = LoadedRecords { from: offset, outcome };
        let mut reader = Reader::new(self.partition, remote, ReadLimit::Watermark, Some(loaded));
        if let (None, Some(Stop::Remote(from)), Some(remote)) = (reader.seek(offset), reader.stop.take(), remote) {
            let outcome = Box::pin(remote.read_with_aborted(self.partition, reading(from, ReadLimit::Watermark))).await;
            reader.downloaded = Some(Downloaded { from, outcome });
        }
        reader
    }
}

/// Reads the records of the batch with `offset`, from there on. `stable` is the last stable offset from before the read.
fn copies_at(reader: &mut Reader<'_>, offset: Offset, stable: Offset) -> Option<Copies> {
    let end = reader.seek(offset)?.offsets.end.min(offset.plus(RECORDS_MAX as i64));
    let is_uncommitted = !reader.is_committed(stable)?;
    let mut read = Copies { offsets: offset..end, records: BTreeMap::new() };
    reader.visit_records(|record| {
        if read.offsets.contains(&record.offset) {
            let content = Content {
                key: record.key.map(<[u8]>::to_vec),
                value: record.value.map(<[u8]>::to_vec),
                headers: CopiedHeaders::of(&record),
                is_uncommitted,
            };
            read.records.insert(record.offset, content);
        }
    })?;
    Some(read)
}
