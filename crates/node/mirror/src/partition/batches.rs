//! What the headers of fetched batches show. Nothing here copies or decompresses records.

use ottla_wire::batch::{BatchHeader, StoredBatches, StoredHeader};
use ottla_wire::ids::Offset;

/// Returns whether the source's batch is the one that we have, as it was or after compaction on either side.
pub(super) fn is_same(ours: &BatchHeader<'_>, theirs: &StoredHeader<'_>) -> bool {
    let StoredHeader::Current(theirs) = theirs else { return false };
    let identity = |batch: &BatchHeader<'_>| {
        (batch.base_offset(), batch.last_offset(), batch.leader_epoch(), batch.producer_id(), batch.base_sequence())
    };
    let is_rewritten = |batch: &BatchHeader<'_>| lacks_records(batch) || batch.delete_horizon_ms().is_some();
    identity(ours) == identity(theirs) && (ours.crc() == theirs.crc() || is_rewritten(ours) || is_rewritten(theirs))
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
