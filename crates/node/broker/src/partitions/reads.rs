//! Reads a log without blocking a worker. Each read is first tried without waiting for the disk. After a miss, the whole
//! operation runs again on a reader thread of the log's directory, with its lookups in the indexes.

use ottla_host::cold::{ReaderPool, without_waiting};
use ottla_host::disk::read_exact_at;
use ottla_log::{AbortedTransaction, ReadError, Slice, View};
use ottla_replica::{FetchError, Partition, ReadLimit, ReadOptions};
use std::sync::Arc;

/// Bytes that a thread loads before the next reader has its turn. This bounds the reads that a write finds in the disk's queue.
const LOAD_BYTES: u32 = 512 << 10;

/// Batches of the local log.
#[derive(Clone)]
pub(crate) struct LocalRecords {
    pub(crate) slice: Slice,
    /// The aborted transactions of the slice, if it ends at the last stable offset. All its transactions are indexed then.
    pub(crate) aborted: Option<Vec<AbortedTransaction>>,
}

pub(crate) type LocalRead = Result<LocalRecords, FetchError>;

/// Returns what `find` reads from the files of a log.
pub(crate) async fn search<T: Send + 'static>(view: &Arc<View>, find: impl Fn(&View) -> T + Send + 'static) -> T {
    if let Some(found) = without_waiting(|| find(view)) {
        return found;
    }
    let own = view.clone();
    view.log_dir().readers().run(view.log_dir().host(), move || find(&own)).await
}

/// Finds records, which may themselves be cold. Returns None if finding them needs the disk.
pub(crate) fn try_locate(partition: &Partition, reading: ReadOptions) -> Option<LocalRead> {
    without_waiting(|| locate(partition, reading))
}

/// Returns None unless the records, and all that leads to them, are in the page cache.
pub(crate) fn try_read(partition: &Partition, reading: ReadOptions) -> Option<LocalRead> {
    let is_cold =
        |slice: &Slice| slice.file.as_ref().is_some_and(|file| !file.is_cached(slice.position, slice.length.into()));
    try_locate(partition, reading).filter(|read| !read.as_ref().is_ok_and(|records| is_cold(&records.slice)))
}

/// Finds records and loads them into the page cache.
pub(crate) async fn load(partition: &Arc<Partition>, reading: ReadOptions) -> LocalRead {
    load_by(partition.view().log_dir().readers(), partition, reading).await
}

/// Returns records once they are in the page cache. The broker itself needs them, so they wait for no replay.
pub(crate) async fn read(partition: &Arc<Partition>, reading: ReadOptions) -> LocalRead {
    match try_read(partition, reading) {
        Some(read) => read,
        None => load_by(partition.view().log_dir().urgent_readers(), partition, reading).await,
    }
}

/// Returns a verified copy of the batches, or None if the log was truncated under the read.
pub(crate) async fn copy(partition: &Arc<Partition>, reading: ReadOptions) -> Result<Option<Vec<u8>>, FetchError> {
    let slice = read(partition, reading).await?.slice;
    let mut bytes = vec![0; slice.length as usize];
    let copied = slice.file.iter().try_for_each(|file| read_exact_at(&**file, &mut bytes, slice.position));
    if !slice.is_valid() {
        return Ok(None);
    }
    copied.inspect_err(|_| partition.view().report_damage(slice.first_offset)).map_err(ReadError::Io)?;
    partition.view().verify_copy(&slice, &bytes)?;
    Ok(Some(bytes))
}

fn locate(partition: &Partition, reading: ReadOptions) -> LocalRead {
    let slice = partition.read(reading)?;
    let aborted = match reading.upto {
        ReadLimit::Stable if slice.is_empty() => Some(Vec::new()),
        ReadLimit::Stable => Some(partition.view().aborted_transactions(slice.first_offset, slice.end_offset)?),
        ReadLimit::Watermark | ReadLimit::End => None,
    };
    Ok(LocalRecords { slice, aborted })
}

async fn load_by(pool: &ReaderPool, partition: &Arc<Partition>, reading: ReadOptions) -> LocalRead {
    let host = partition.view().log_dir().host();
    let own = partition.clone();
    let first = move || locate(&own, reading).and_then(|records| load_part(&own, &records.slice, 0).map(|()| records));
    let records = pool.run(host, first).await?;
    for from in (LOAD_BYTES..records.slice.length).step_by(LOAD_BYTES as usize) {
        let slice = records.slice.clone();
        let own = partition.clone();
        pool.run(host, move || load_part(&own, &slice, from)).await?;
    }
    Ok(records)
}

fn load_part(partition: &Partition, slice: &Slice, from: u32) -> Result<(), FetchError> {
    let Some(file) = &slice.file else { return Ok(()) };
    let length = (slice.length - from).min(LOAD_BYTES);
    let loaded = file.read_ahead(slice.position + u64::from(from), length.into());
    Ok(loaded.inspect_err(|_| partition.view().report_damage(slice.first_offset)).map_err(ReadError::Io)?)
}
