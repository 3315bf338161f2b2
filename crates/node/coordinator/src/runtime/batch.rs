//! Batches for the log, as Kafka's coordinators write them: records of no producer, records of a transaction, and markers.

use super::replica::{Append, Content};
use crate::machine::{Refused, Stored};
use ottla_host::WallClock;
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, HEADER_SIZE, NewRecord, Producer};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};

/// Most bytes that a record takes beside its key and value.
const RECORD_OVERHEAD: usize = 32;
/// Most bytes of a record's key in the log. The key contains the id of its group or its transaction.
const LOGGED_KEY_BYTES: usize = 200;

/// A record that is too large for a batch is compressed, if it is at most this large. Compaction has to decompress it.
const LARGE_RECORD_BYTES_MAX: usize = 16 << 20;
const LARGE_RECORD_COMPRESSION: Compression = Compression::of(Codec::Zstd);

/// Returns an upper bound of the bytes that `records` need in a batch.
fn size_of(records: &[Stored]) -> usize {
    records.iter().map(|(key, value)| RECORD_OVERHEAD + key.len() + value.as_ref().map_or(0, Vec::len)).sum()
}

/// The end of a producer's transaction, as the transaction coordinator has decided it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Marker {
    /// The producer.
    pub producer_id: ProducerId,
    /// Epoch of the marker; from `transaction.version` 2 on, above the one of the transaction's records.
    pub producer_epoch: ProducerEpoch,
    /// Whether the transaction is committed.
    pub commit: bool,
    /// Epoch of the transaction coordinator; the log refuses the marker of an older one.
    pub coordinator_epoch: i32,
    /// Whether the transaction was made with `transaction.version` 2 or above.
    pub is_strict: bool,
}

impl Marker {
    pub(super) fn batch(&self, now: WallClock) -> Append {
        let producer = without_sequence(self.producer_id, self.producer_epoch);
        let kind = if self.commit { ControlKind::Commit } else { ControlKind::Abort };
        let end = EndTxn { coordinator_epoch: self.coordinator_epoch };
        let bytes = BatchBuilder::end_of_transaction(producer, kind, end, now.0);
        Append { bytes, content: Content::Marker { is_strict: self.is_strict } }
    }
}

/// Batches of coordinators have no sequence numbers.
fn without_sequence(id: ProducerId, epoch: ProducerEpoch) -> Producer {
    Producer { id, epoch, base_sequence: -1 }
}

/// A batch in the making.
#[derive(Debug)]
pub(super) struct Making {
    builder: BatchBuilder,
    compression: Compression,
    /// Bytes that a batch must not exceed (`max.message.bytes`).
    bytes_max: usize,
}

/// How the records of one decision go into batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fit {
    /// Into the open batch.
    Now,
    /// Into a new batch, after the open batch is sealed.
    Next,
    /// Into several batches. All records are tombstones, which need not be written atomically.
    Several,
    /// Into a compressed batch of its own. The one record of a large classic group repeats the same topics for each member.
    Compressed,
}

impl Making {
    pub(super) fn new(bytes_max: usize, compression: Compression) -> Making {
        Making { builder: BatchBuilder::new(Offset(0)).compression(compression), compression, bytes_max }
    }

    pub(super) fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.builder.count() == 0
    }

    /// Returns which batch can hold the records of a decision.
    ///
    /// # Errors
    /// `Refused::TooLarge` where no batch holds them together.
    pub(super) fn fit(&self, records: &[Stored]) -> Result<Fit, Refused> {
        let size = size_of(records);
        if self.builder.size() + size <= self.bytes_max {
            Ok(Fit::Now)
        } else if HEADER_SIZE + size <= self.bytes_max {
            Ok(Fit::Next)
        } else if records.iter().all(|(_, value)| value.is_none()) {
            Ok(Fit::Several)
        } else if matches!(records, [record] if size <= LARGE_RECORD_BYTES_MAX && compressed_size(record) <= self.bytes_max)
        {
            Ok(Fit::Compressed)
        } else {
            Err(self.refuse(records))
        }
    }

    /// Compresses the open batch, which is empty.
    pub(super) fn compress(&mut self) {
        debug_assert!(self.is_empty(), "the former batch is sealed");
        self.builder = BatchBuilder::new(Offset(0)).compression(LARGE_RECORD_COMPRESSION);
    }

    /// Logs the limit, because the error codes of Kafka's protocol do not name it.
    fn refuse(&self, records: &[Stored]) -> Refused {
        let key = records.first().map_or(&[][..], |(key, _)| key);
        tracing::error!(
            key = %key.get(..LOGGED_KEY_BYTES).unwrap_or(key).escape_ascii(), bytes = size_of(records), limit = self.bytes_max,
            "a coordinator's write is larger than max.message.bytes of its internal topic, and is refused. If a group \
             rebalances for ever, raise that setting of __consumer_offsets with `ottla configs`"
        );
        Refused::TooLarge
    }

    /// Whether one more record finds room.
    pub(super) fn has_room(&self, record: &Stored) -> bool {
        self.builder.size() + size_of(std::slice::from_ref(record)) <= self.bytes_max
    }

    pub(super) fn push(&mut self, record: &Stored, now: WallClock) {
        put(&mut self.builder, record, now);
    }

    /// Seals and returns the open batch, and opens the next one.
    pub(super) fn seal(&mut self) -> Append {
        let next = BatchBuilder::new(Offset(0)).compression(self.compression);
        Append { bytes: std::mem::replace(&mut self.builder, next).finish(), content: Content::Records }
    }

    /// Makes a batch of its own for records of a transaction.
    ///
    /// # Errors
    /// `Refused::TooLarge` if no batch holds them together.
    pub(super) fn transactional(
        &self,
        records: &[Stored],
        (id, epoch): (ProducerId, ProducerEpoch),
        now: WallClock,
    ) -> Result<Append, Refused> {
        if HEADER_SIZE + size_of(records) > self.bytes_max {
            return Err(self.refuse(records));
        }
        let builder = BatchBuilder::new(Offset(0)).compression(self.compression);
        let mut builder = builder.producer(without_sequence(id, epoch)).transactional();
        records.iter().for_each(|record| put(&mut builder, record, now));
        Ok(Append { bytes: builder.finish(), content: Content::Records })
    }
}

fn compressed_size(record: &Stored) -> usize {
    let mut builder = BatchBuilder::new(Offset(0)).compression(LARGE_RECORD_COMPRESSION);
    put(&mut builder, record, WallClock(0));
    builder.finish().len()
}

fn put(builder: &mut BatchBuilder, (key, value): &Stored, now: WallClock) {
    let record = NewRecord { timestamp: now.0, key: Some(key), value: value.as_deref(), headers: &[] };
    builder.append(&record).expect("a batch stays below max.message.bytes, far below what a length can say");
}
