//! What the headers of fetched batches show. Nothing here copies or decompresses records.

use ottla_wire::batch::{BatchBuilder, BatchHeader, StoredBatches, StoredHeader};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::ops::Range;

/// Returns whether the source's batch is the one that we have, as it was or after compaction on either side.
pub(super) fn is_same(ours: &BatchHeader<'_>, theirs: &StoredHeader<'_>) -> bool {
    let StoredHeader::Current(theirs) = theirs else { return false };
    // A filler has no original, and the other log may still have some of the records that it stands for.
    if is_filler(ours) || is_filler(theirs) {
        return true;
    }
    let identity = |batch: &BatchHeader<'_>| {
        (batch.base_offset(), batch.last_offset(), batch.leader_epoch(), batch.producer_id(), batch.base_sequence())
    };
    let is_rewritten = |batch: &BatchHeader<'_>| lacks_records(batch) || batch.delete_horizon_ms().is_some();
    identity(ours) == identity(theirs) && (ours.crc() == theirs.crc() || is_rewritten(ours) || is_rewritten(theirs))
}

/// Returns a batch without records that covers as many of the offsets as a batch can.
pub(super) fn filler(offsets: Range<Offset>, epoch: LeaderEpoch) -> Vec<u8> {
    let mut batch = BatchBuilder::new(offsets.start).leader_epoch(epoch);
    batch.cover(Offset(offsets.end.0.min(offsets.start.0.saturating_add(i32::MAX.into())) - 1));
    batch.finish()
}

/// A batch that compaction has emptied keeps its timestamp.
fn is_filler(batch: &BatchHeader<'_>) -> bool {
    batch.record_count() == 0 && batch.max_timestamp() < 0
}

fn lacks_records(batch: &BatchHeader<'_>) -> bool {
    batch.record_count() <= batch.last_offset_delta()
}

/// Returns whether compaction has removed a record between `end` and the last of the batches.
pub(super) fn has_gap(batches: &[u8], mut end: Offset) -> bool {
    for (header, _) in StoredBatches::new(batches).map_while(Result::ok) {
        if let StoredHeader::Current(header) = &header
            && (header.base_offset() > end || lacks_records(header))
        {
            return true;
        }
        end = header.next_offset();
    }
    false
}
