//! Tells the gaps that compaction has left in the source of a repair from holes, where the source has lost batches.
//!
//! The source may lack an intact batch of this log only if no consumer's result depends on it:
//!
//! - A value is aborted, or has a later record of its key.
//! - A tombstone has no earlier value in the source. The second read of the source shows that.
//! - A marker has no open transaction in the source.

use super::filter::pass_control;
use super::intact::IntactBatches;
use super::transactions::Transactions;
use super::work::inflated_bytes_max;
use crate::config::LogConfig;
use crate::producers::Producers;
use crate::segment::Segment;
use crate::segment::aborted::AbortedTransaction;
use crate::segment::scan::is_unreadable;
use crate::view::{ReadError, View};
use ottla_host::reserves::MemoryUse;
use ottla_wire::batch::{BatchError, ValidBatch};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::sync::Arc;

/// Memory for one entry of [`HoleSearch::missing`].
const ENTRY_BYTES: usize = 40;

/// One record of a key.
#[derive(Clone, Copy, Debug)]
struct KeyVersion {
    offset: Offset,
    is_tombstone: bool,
}

/// A comparison of the intact batches of a log with those of its source.
#[derive(Debug)]
pub(super) struct HoleSearch {
    view: Arc<View>,
    own: IntactBatches,
    /// A log that is no longer compacted keeps all its batches.
    is_compacted: bool,
    transactions: Transactions,
    /// The keys whose newest record so far is missing in the source, by their hashes.
    missing: BTreeMap<u64, KeyVersion>,
    hole: Option<Offset>,
}

impl HoleSearch {
    pub(super) fn new(view: Arc<View>, originals: &[Arc<Segment>], config: &LogConfig) -> io::Result<HoleSearch> {
        let mut transactions = Transactions::default();
        transactions.expect(best_known_aborted(&view)?);
        let own = IntactBatches::new(originals);
        Ok(HoleSearch { view, own, is_compacted: config.compact, transactions, missing: BTreeMap::new(), hole: None })
    }

    /// Takes the next batch of the first read. `producers` are those of the source before this batch.
    pub(super) fn compare(&mut self, source: &ValidBatch<'_>, producers: &Producers) -> io::Result<()> {
        while let Some(bytes) = self.own.next_through(self.view.home(), source.last_offset().0)? {
            let own = ValidBatch::trusted(&bytes).map_err(io::Error::other)?;
            let is_missing = (self.view.start()..source.base_offset()).contains(&own.last_offset());
            let is_open = producers.get(own.producer_id().0).is_some_and(|it| it.open_transaction.is_some());
            if is_missing && (!self.is_compacted || (own.is_control() && is_open)) {
                self.hole.get_or_insert(own.base_offset());
            }
            for (key, record) in self.committed(&own).map_err(io::Error::other)? {
                if is_missing {
                    self.missing.insert(key, record);
                } else {
                    self.missing.remove(&key);
                }
            }
            if self.missing.len() * ENTRY_BYTES > self.view.log_dir().host().reserves.memory_for(MemoryUse::Compaction)
            {
                return Err(io::Error::other("the keys in which the replicas differ do not fit into memory"));
            }
        }
        for (key, _) in self.committed(source).map_err(io::Error::other)? {
            self.missing.remove(&key);
        }
        Ok(())
    }

    /// Takes the next batch of the second read.
    pub(super) fn look_for_deleted(&mut self, source: &ValidBatch<'_>) -> io::Result<()> {
        if self.missing.is_empty() || source.is_control() {
            return Ok(());
        }
        for (key, record) in self.keyed(source).map_err(io::Error::other)? {
            let newer = self.missing.get(&key).filter(|missing| !record.is_tombstone && record.offset < missing.offset);
            self.hole = self.hole.or(newer.map(|missing| missing.offset));
        }
        Ok(())
    }

    /// Returns the offset of a record that the source must not lack. Call it at the end of each read.
    pub(super) fn hole(&self) -> Option<Offset> {
        self.missing.values().filter(|it| !it.is_tombstone).map(|it| it.offset).chain(self.hole).min()
    }

    fn committed(&mut self, batch: &ValidBatch<'_>) -> Result<Vec<(u64, KeyVersion)>, BatchError> {
        if batch.is_control() {
            return pass_control(batch, &mut self.transactions).map(|_| Vec::new());
        }
        let is_aborted =
            self.transactions.pass_records(batch.producer_id().0, batch.is_transactional(), batch.last_offset().0);
        if is_aborted { Ok(Vec::new()) } else { self.keyed(batch) }
    }

    /// Returns the records that have a key, with its hash. Compaction removes all others.
    fn keyed(&self, batch: &ValidBatch<'_>) -> Result<Vec<(u64, KeyVersion)>, BatchError> {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let mut keyed = Vec::new();
        for record in batch.records(&mut Vec::new(), inflated_bytes_max(&self.view.log_dir().host().reserves))? {
            let record = record?;
            let summary = KeyVersion { offset: record.offset, is_tombstone: record.value.is_none() };
            keyed.extend(record.key.map(|key| (hasher.hash_one(key), summary)));
        }
        Ok(keyed)
    }
}

/// Returns the aborted transactions of a log. Entries that damage keeps from being proven are taken as they are.
///
/// No reader gets them, because the replacements' index comes from the source's batches. A wrong entry can refuse a good source, or
/// accept one that has lost a record. That loss takes three faults: in the segment, in the index and in the source.
fn best_known_aborted(view: &View) -> io::Result<Vec<AbortedTransaction>> {
    let segments = view.segments();
    let mut aborted = Vec::new();
    for (at, segment) in segments.iter().enumerate() {
        aborted.extend(match view.aborted_in(&segments[..=at], view.start().0) {
            Err(ReadError::Damaged { .. }) => segment.unproven_aborted(view.home())?,
            Err(ReadError::Io(error)) if is_unreadable(&error) => segment.unproven_aborted(view.home())?,
            proven => proven.map_err(io::Error::other)?,
        });
    }
    Ok(aborted)
}
