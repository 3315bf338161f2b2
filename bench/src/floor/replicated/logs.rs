//! The partitions of a floor node: a file each, and the end of every batch in memory.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io::{IoSlice, Write};
use std::path::PathBuf;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ottla_messages::fetch::FetchRequest;
use ottla_wire::batch::BatchHeader;

use crate::failure::{Doing, Result, said};

/// All partitions. Each of them has one writer at a time.
pub(super) struct Logs {
    folder: PathBuf,
    logs: Mutex<BTreeMap<i32, Log>>,
    committed: Condvar,
}

struct Log {
    file: Arc<File>,
    /// The start of the log, and the end of each batch.
    ends: Vec<End>,
    /// The entry of `ends` up to which the followers have the log.
    committed: usize,
}

#[derive(Clone, Copy, Default)]
struct End {
    offset: i64,
    position: u64,
}

/// Batches of a partition for a fetch.
pub(super) struct Part {
    pub(super) partition: i32,
    pub(super) high_watermark: i64,
    pub(super) file: Arc<File>,
    pub(super) from: u64,
    pub(super) length: u32,
}

impl Logs {
    pub(super) fn new(folder: PathBuf) -> Result<Logs> {
        std::fs::create_dir_all(&folder).doing("create the folder")?;
        Ok(Logs { folder, logs: Mutex::default(), committed: Condvar::new() })
    }

    /// Writes the batch with the next offset of its partition.
    pub(super) fn append(&self, partition: i32, batch: &[u8]) -> Result<()> {
        let count = BatchHeader::read(batch)?.record_count();
        let mut logs = self.lock();
        let log = match logs.entry(partition) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let file = File::create_new(self.folder.join(format!("{partition}.log"))).doing("create a file")?;
                entry.insert(Log { file: Arc::new(file), ends: vec![End::default()], committed: 0 })
            }
        };
        let last = log.ends.last().copied().unwrap_or_default();
        log.ends.push(End { offset: last.offset + i64::from(count), position: last.position + batch.len() as u64 });
        let file = Arc::clone(&log.file);
        drop(logs);
        let offset = last.offset.to_be_bytes();
        let parts = [IoSlice::new(&offset), IoSlice::new(&batch[offset.len()..])];
        let written = (&*file).write_vectored(&parts).doing("write to the file")?;
        if written == batch.len() { Ok(()) } else { Err(said("the disk took only a part of a batch")) }
    }

    /// Lets consumers read all batches of these partitions.
    pub(super) fn commit(&self, partitions: &[i32]) {
        let mut logs = self.lock();
        for partition in partitions {
            if let Some(log) = logs.get_mut(partition) {
                log.committed = log.ends.len() - 1;
            }
        }
        drop(logs);
        self.committed.notify_all();
    }

    /// Returns the batches that a fetch asks for, and waits for some if there are none.
    pub(super) fn read(&self, request: &FetchRequest<'_>) -> Result<Vec<Part>> {
        let mut parts = Vec::new();
        let wait = Duration::from_millis(request.max_wait_ms.try_into().map_err(said)?);
        drop(self.committed.wait_timeout_while(self.lock(), wait, |logs| {
            parts = find(logs, request);
            parts.is_empty()
        }));
        Ok(parts)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<i32, Log>> {
        self.logs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn find(logs: &BTreeMap<i32, Log>, request: &FetchRequest<'_>) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut room = i64::from(request.max_bytes);
    for wanted in request.topics.iter().flat_map(|topic| &topic.partitions) {
        let Some(log) = logs.get(&wanted.partition) else { continue };
        let ends = &log.ends[..=log.committed];
        let first = ends.partition_point(|end| end.offset < wanted.fetch_offset);
        let [start, later @ ..] = &ends[first..] else { continue };
        let fitting = later.partition_point(|end| end.position - start.position <= wanted.partition_max_bytes as u64);
        if let Some(end) = later.get(fitting.saturating_sub(1))
            && room > 0
        {
            let length = (end.position - start.position) as u32;
            room -= i64::from(length);
            let high_watermark = ends[log.committed].offset;
            let file = Arc::clone(&log.file);
            parts.push(Part { partition: wanted.partition, high_watermark, file, from: start.position, length });
        }
    }
    parts
}
