//! What stays of a batch: the newest record of each key, tombstones and markers until their delete horizon (KIP-534), and
//! without any record what a producer or the end of the log still needs.

use super::keys::NewestOffsets;
use super::transactions::{Ended, Transactions};
use crate::segment::aborted::AbortedTransaction;
use ottla_host::planted::{self, Bug};
use ottla_wire::batch::{
    BatchBuilder, BatchError, ControlKind, Header, INFLATED_BYTES_MAX, NewRecord, Record, ValidBatch,
};
use ottla_wire::codec::CodecError;
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;

/// Last batch of a producer that the log remembers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct LastOfProducer {
    /// Last offset of its last records; None when only a marker is known.
    pub(crate) last_offset: Option<i64>,
    pub(crate) epoch: i16,
}

/// What decides about the records of one compaction.
#[derive(Debug)]
pub(crate) struct Rules {
    /// Everything behind it stays: `newest` does not speak of it.
    pub(crate) through: i64,
    pub(crate) producers: BTreeMap<i64, LastOfProducer>,
    pub(crate) watermark: i64,
    /// Wall clock when the compaction began, ms since 1970. Of a doubted clock and its reference it is the later one.
    pub(crate) now: i64,
    /// Delete horizons up to this time have passed.
    pub(crate) expiry_time: i64,
    /// Tombstones and markers stay beyond their horizons, because another replica may lack them.
    pub(crate) holds_deletions: bool,
    pub(crate) delete_retention_ms: i64,
    /// Most bytes of a batch after decompression.
    pub(crate) inflated_bytes_max: usize,
}

/// What is left of a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Left {
    Nothing,
    /// The batch as it is.
    Whole,
    /// Another batch in its place, with the same first and last offset.
    Part(Vec<u8>),
}

/// What is left of a batch, with its numbers of records before and after.
#[derive(Debug)]
pub(crate) struct Filtered {
    pub(crate) left: Left,
    pub(crate) records_read: u64,
    pub(crate) records_left: u64,
    /// Whether a tombstone or a marker may have gone because of its horizon.
    pub(crate) has_purged: bool,
    /// An aborted transaction whose marker this batch is, for the new segment's index.
    pub(crate) aborted: Option<AbortedTransaction>,
}

/// What is known of a batch before its records are looked at.
struct Fate {
    drops_records: bool,
    /// Stays without records, and what needs it.
    stays_empty: bool,
    /// A marker whose transaction has no batch any more: its delete horizon begins.
    ends_nothing: bool,
    aborted: Option<AbortedTransaction>,
}

impl Rules {
    /// Filters the next batch of the log. `scratch` is for decompressed records.
    pub(crate) fn filter(
        &self,
        batch: &ValidBatch<'_>,
        newest: &NewestOffsets,
        transactions: &mut Transactions,
        scratch: &mut Vec<u8>,
    ) -> Result<Filtered, BatchError> {
        let fate = self.fate(batch, transactions)?;
        let records_read = u64::try_from(batch.record_count()).unwrap_or(0);
        let done = |left, records_left| {
            let has_purged = self.is_past_horizon(batch) && records_left < records_read;
            Filtered { left, records_read, records_left, has_purged, aborted: fate.aborted }
        };
        let empty = || if fate.stays_empty { Left::Part(BatchBuilder::emptied(batch)) } else { Left::Nothing };
        if fate.drops_records {
            return Ok(done(empty(), 0));
        }
        let mut kept = Vec::new();
        for record in batch.records(scratch, self.inflated_bytes_max)? {
            let record = record?;
            if batch.is_control() || self.keeps(batch, &record, newest) {
                kept.push(record);
            }
        }
        if kept.is_empty() {
            return Ok(done(empty(), 0));
        }
        // The first compaction that leaves a tombstone or an empty transaction's marker sets the time of its end.
        let has_tombstone = kept.iter().any(|record| record.value.is_none());
        let sets_horizon = (has_tombstone || fate.ends_nothing) && batch.delete_horizon_ms().is_none();
        if kept.len() as u64 == records_read && !sets_horizon {
            return Ok(done(Left::Whole, records_read));
        }
        let horizon = sets_horizon.then(|| self.now.saturating_add(self.delete_retention_ms));
        Ok(done(Left::Part(rebuild(batch, &kept, horizon)?), kept.len() as u64))
    }

    fn fate(&self, batch: &ValidBatch<'_>, transactions: &mut Transactions) -> Result<Fate, BatchError> {
        let (producer_id, last_offset) = (batch.producer_id().0, batch.last_offset().0);
        let mut fate = Fate { drops_records: false, stays_empty: false, ends_nothing: false, aborted: None };
        if batch.is_control() {
            match pass_control(batch, transactions)? {
                Some(Ended::Empty) => fate.ends_nothing = true,
                Some(Ended::Aborted(transaction)) => fate.aborted = Some(transaction),
                Some(Ended::Committed) | None => {}
            }
            fate.drops_records = fate.ends_nothing && self.is_past_horizon(batch);
        } else {
            fate.drops_records = transactions.pass_records(producer_id, batch.is_transactional(), last_offset);
        }
        // The last batch of a producer has its last sequence number and epoch: a log that is opened without a snapshot
        // would take a repeated batch for a new one, or let a fenced producer write. The batch before the high watermark
        // tells where the log ends.
        let is_last_of_producer = self.producers.get(&producer_id).is_some_and(|last| match last.last_offset {
            Some(offset) => offset == last_offset,
            None => batch.is_control() && last.epoch == batch.producer_epoch().0,
        });
        let needs_last = batch.has_producer_id() && !planted::active(Bug::LostProducer);
        fate.stays_empty = (needs_last && is_last_of_producer) || batch.next_offset().0 == self.watermark;
        Ok(fate)
    }

    fn is_past_horizon(&self, batch: &ValidBatch<'_>) -> bool {
        !self.holds_deletions && batch.delete_horizon_ms().is_some_and(|horizon| horizon <= self.expiry_time)
    }

    /// Whether a record of a user stays.
    fn keeps(&self, batch: &ValidBatch<'_>, record: &Record<'_>, newest: &NewestOffsets) -> bool {
        if record.offset.0 > self.through {
            return true;
        }
        // Records without a key are from before the topic was compacted.
        let Some(key) = record.key else { return false };
        let is_newest = newest.get(key).is_none_or(|offset| record.offset.0 >= offset);
        let may_go = self.is_past_horizon(batch) || planted::active(Bug::ShortTombstones);
        is_newest && (record.value.is_some() || !may_go)
    }
}

/// Takes in a control batch; None where it ends no transaction.
pub(crate) fn pass_control(
    batch: &ValidBatch<'_>,
    transactions: &mut Transactions,
) -> Result<Option<Ended>, BatchError> {
    let mut scratch = Vec::new();
    let first = batch.records(&mut scratch, INFLATED_BYTES_MAX)?.next().transpose()?;
    // One without a record was emptied by an earlier compaction.
    let Some(record) = first else { return Ok(Some(Ended::Empty)) };
    let aborts = match ControlKind::parse(record.key)? {
        ControlKind::Abort => true,
        ControlKind::Commit => false,
        ControlKind::LeaderChange
        | ControlKind::SnapshotHeader
        | ControlKind::SnapshotFooter
        | ControlKind::KraftVersion
        | ControlKind::Voters
        | ControlKind::Unknown(_) => return Ok(None),
    };
    Ok(Some(transactions.pass_marker(batch.producer_id().0, aborts, batch.last_offset().0)))
}

/// A batch with some of the records. First and last offset stay, and with them the sequence numbers.
fn rebuild(batch: &ValidBatch<'_>, kept: &[Record<'_>], horizon: Option<i64>) -> Result<Vec<u8>, BatchError> {
    let mut builder = BatchBuilder::in_place_of(batch);
    if let Some(horizon) = horizon {
        builder = builder.delete_horizon(horizon);
    }
    let mut headers: Vec<Header<'_>> = Vec::new();
    for record in kept {
        headers.clear();
        headers.extend(record.headers.iter());
        let copy = NewRecord { timestamp: record.timestamp, key: record.key, value: record.value, headers: &headers };
        let too_large = |_| CodecError::TooLarge { codec: batch.codec(), limit: INFLATED_BYTES_MAX };
        builder.append_at(record.offset, &copy).map_err(too_large)?;
    }
    builder.cover(Offset(batch.last_offset().0));
    Ok(builder.finish())
}
