//! The timestamp of the record at an offset. That of a remote record is estimated, so that a scrape downloads nothing.

use super::fetch::{RemoteReader, estimate_time};
use crate::partitions::reads;
use ottla_replica::{Partition, ReadLimit, ReadOptions};
use ottla_wire::batch::{StoredBatches, ValidBatch};
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// Bytes of a log that are read for one look-up, unless the batch is larger.
pub(crate) const LOOK_BYTES: u32 = 4096;
/// Maximum decompressed batch size for a timestamp lookup. For a larger batch, the first record's timestamp is used.
const UNFOLDED_BYTES_MAX: usize = 1 << 20;

/// Returns the timestamp of the first record at or after `offset` in ms since 1970, or None if it cannot be read.
pub(crate) async fn time_at(remote: Option<&RemoteReader>, partition: &Arc<Partition>, offset: Offset) -> Option<i64> {
    if partition.view().is_remote(offset) {
        return estimate_time(&*remote?.tier.remote_log(partition)?, offset);
    }
    let reading = ReadOptions { from: offset, max_bytes: LOOK_BYTES, at_least_one: true, upto: ReadLimit::Watermark };
    first_time(&reads::copy(partition, reading).await.ok()??, offset)
}

/// Like [`time_at`], for batches in memory.
pub(crate) fn first_time(bytes: &[u8], offset: Offset) -> Option<i64> {
    for batch in StoredBatches::new(bytes) {
        let bytes = batch.and_then(|(header, bytes)| header.to_current(bytes)).ok()?;
        let batch = ValidBatch::trusted(&bytes).ok()?;
        if batch.next_offset() <= offset {
            continue;
        }
        let mut unfolded = Vec::new();
        let Ok(records) = batch.records(&mut unfolded, UNFOLDED_BYTES_MAX) else { return Some(batch.base_timestamp()) };
        let mut unread = records.filter_map(Result::ok).filter(|record| record.offset >= offset);
        return Some(unread.next().map_or(batch.base_timestamp(), |record| record.timestamp));
    }
    None
}
