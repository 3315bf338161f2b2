//! Finds the aborted transactions among remote records. Their markers may be in any later segment, remote or local.

use super::{Miss, RemoteReader};
use crate::partitions::reads;
use crate::tier::{name_of, segment_ref};
use ottla_log::AbortedTransaction;
use ottla_replica::Partition;
use ottla_tier::{Lineage, RemoteLog};
use ottla_wire::batch::{StoredBatches, StoredHeader};
use ottla_wire::ids::Offset;
use std::ops::Range;

/// Returns whether any batch may belong to a transaction. If none does, no index has to be read.
pub(super) fn has_transactions(batches: &[u8]) -> bool {
    StoredBatches::new(batches).any(|batch| match batch {
        Ok((StoredHeader::Current(header), _)) => header.is_transactional(),
        Ok((StoredHeader::Legacy(_), _)) => false,
        Err(_) => true,
    })
}

impl RemoteReader {
    /// Returns the aborted transactions with records among `offsets`, sorted by their markers.
    ///
    /// No aborted record is shown as committed: the local indexes are read first, and tell where they begin. The remote
    /// ones are read up to there without a gap, or until one proves that all transactions of the range have ended.
    pub(super) async fn aborted_in(
        &self,
        partition: &Partition,
        log: &RemoteLog,
        offsets: &Range<Offset>,
    ) -> Result<Vec<AbortedTransaction>, Miss> {
        let Range { start, end } = *offsets;
        let local = reads::search(partition.view(), move |view| view.local_aborted(start, end)).await?;
        let lineage = Lineage::of(partition.view());
        let mut found = Vec::new();
        let mut from = offsets.start;
        while from < local.remote_end {
            let held = log.find(&lineage, from).ok_or(Miss::NotHeld(from))?;
            let markers = from..held.end.min(local.remote_end);
            from = held.end;
            if held.segment.txn_index_empty {
                continue;
            }
            let entries = self.tier.objects.aborted(&segment_ref(&name_of(partition), held.segment)).await?;
            for entry in entries.iter().filter(|entry| markers.contains(&entry.last_offset)) {
                if entry.first_offset < offsets.end {
                    found.push(*entry);
                }
                if entry.last_stable_offset >= offsets.end {
                    return Ok(found);
                }
            }
        }
        found.extend(local.transactions);
        Ok(found)
    }
}
