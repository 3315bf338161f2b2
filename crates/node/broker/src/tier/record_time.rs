//! The timestamp of the record at an offset. That of a remote record is estimated, so that a scrape downloads nothing.

use super::fetch::{RemoteReader, estimate_time};
use crate::partitions::read_ahead;
use ottla_host::Host;
use ottla_host::disk::read_exact_at;
use ottla_replica::{Partition, ReadLimit, ReadOptions};
use ottla_wire::batch::{StoredBatches, ValidBatch};
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// Bytes of a log that are read for one look-up, unless the batch is larger.
pub(crate) const LOOK_BYTES: u32 = 4096;
/// Maximum decompressed batch size for a timestamp lookup. For a larger batch, the first record's timestamp is used.
const UNFOLDED_BYTES_MAX: usize = 1 << 20;

/// Returns the timestamp of the first record at or after `offset` in ms since 1970, or None if it cannot be read.
pub(crate) async fn time_at(
    host: &Host,
    remote: Option<&RemoteReader>,
    partition: &Arc<Partition>,
    offset: Offset,
) -> Option<i64> {
    if partition.view().is_remote(offset) {
        return estimate_time(&*remote?.tier.remote_log(partition)?, offset);
    }
    let reading = ReadOptions { from: offset, max_bytes: LOOK_BYTES, at_least_one: true, upto: ReadLimit::Watermark };
    let slice = partition.read(reading).ok()?;
    read_ahead(host, partition, &slice).await;
    let file = slice.file.as_ref().filter(|_| slice.length > 0)?;
    let mut bytes = vec![0; slice.length as usize];
    read_exact_at(&**file, &mut bytes, slice.position).ok()?;
    if slice.is_valid() { first_time(&bytes, offset) } else { None }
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
