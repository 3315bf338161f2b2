//! Reads the records that a log has only in remote storage: by offset and by time (KIP-405).
//!
//! Every lookup compares the leader epochs of a segment with those of the log, so no reader gets records that an unclean
//! election has replaced. All futures may be dropped: their downloads go on, and the next read finds them.

mod aborted;
mod times;

pub(crate) use times::estimate_time;

use super::{Tier, name_of, segment_ref};
use crate::partitions::{Meters, Registry, count};
use arc_swap::ArcSwap;
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_log::AbortedTransaction;
use ottla_metadata::quota::Rate;
use ottla_metadata::settings::config::tiering::TieringConfig;
use ottla_replica::{Partition, ReadLimit, ReadOptions};
use ottla_tier::storage::{Batches, Read, RemoteError};
use ottla_tier::{Lineage, RemoteLog};
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// Time between two warnings about one partition.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum warnings in that time.
const WARNINGS_MAX: usize = 20;

/// The reading side of remote storage on a broker.
pub(crate) struct RemoteReader {
    pub(crate) tier: Arc<Tier>,
    registry: Arc<Registry>,
    settings: ArcSwap<TieringConfig>,
    /// The bytes that were sent lately. Lock order: a leaf.
    rate: Mutex<Rate>,
    /// When a partition was last named in a warning. Lock order: a leaf.
    warned: Mutex<BTreeMap<String, Monotonic>>,
}

/// What remote storage has from an offset on.
#[derive(Clone, Debug)]
pub(crate) enum Remote {
    Records(RemoteRecords),
    /// It has no readable record before this offset, so the reader goes on in the local log.
    Passed(Offset),
}

/// Complete batches from remote storage.
#[derive(Clone, Debug)]
pub(crate) struct RemoteRecords {
    /// The batches; there is at least one.
    pub(crate) bytes: Bytes,
    /// The requested offset.
    pub(crate) first_offset: Offset,
    /// All records are below this offset.
    pub(crate) end_offset: Offset,
    /// The aborted transactions among them, if they were asked for.
    pub(crate) aborted: Vec<AbortedTransaction>,
}

/// Why remote records were not read. The cause is logged already.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum RemoteFault {
    #[error("the metadata of its remote segments is not loaded yet")]
    NotLoaded,
    #[error("the log start has passed the offset")]
    OutOfRange,
    #[error("remote storage is unreachable, or remote.log.manager.fetch.max.bytes.per.second is reached")]
    Later,
    #[error("a remote segment is missing or damaged")]
    Unreadable,
}

impl RemoteFault {
    /// Returns the error for a fetch. A reader is reset only if its offset is outside of the log.
    pub(crate) fn code(self) -> ErrorCode {
        match self {
            RemoteFault::NotLoaded => ErrorCode::REPLICA_NOT_AVAILABLE,
            RemoteFault::OutOfRange => ErrorCode::OFFSET_OUT_OF_RANGE,
            RemoteFault::Later => ErrorCode::NONE,
            RemoteFault::Unreadable => ErrorCode::KAFKA_STORAGE_ERROR,
        }
    }
}

/// Why one attempt with one state of the metadata has failed.
#[derive(Debug, thiserror::Error)]
enum Miss {
    #[error("no finished remote segment of this log's leader epochs has offset {0}")]
    NotHeld(Offset),
    #[error(transparent)]
    Store(#[from] RemoteError),
    #[error(transparent)]
    Local(#[from] ottla_log::ReadError),
}

impl RemoteReader {
    pub(crate) fn new(tier: Arc<Tier>, registry: Arc<Registry>, settings: TieringConfig) -> RemoteReader {
        let settings = ArcSwap::from_pointee(settings);
        RemoteReader { tier, registry, settings, rate: Mutex::default(), warned: Mutex::default() }
    }

    /// Returns the present settings.
    pub(crate) fn settings(&self) -> Arc<TieringConfig> {
        self.settings.load_full()
    }

    /// Applies changed settings.
    pub(crate) fn configure(&self, settings: &TieringConfig) {
        self.settings.store(Arc::new(settings.clone()));
    }

    /// Reads at least one batch from `reading.from` on, and lists no aborted transactions.
    pub(crate) async fn read(&self, partition: &Partition, reading: ReadOptions) -> Result<Remote, RemoteFault> {
        if self.is_throttled() {
            return Err(RemoteFault::Later);
        }
        let attempt = |log: Arc<RemoteLog>| async move { self.read_in(partition, &log, reading).await };
        let read = self.looked_up(partition, reading.from, attempt).await;
        self.count(partition, |meters| &meters.remote_fetch_requests, 1);
        read
    }

    /// Like [`RemoteReader::read`], with the aborted transactions.
    pub(crate) async fn read_with_aborted(
        &self,
        partition: &Partition,
        reading: ReadOptions,
    ) -> Result<Remote, RemoteFault> {
        let mut remote = self.read(partition, reading).await?;
        if let Remote::Records(records) = &mut remote
            && aborted::has_transactions(&records.bytes)
        {
            let offsets = &(records.first_offset..records.end_offset);
            let attempt = |log: Arc<RemoteLog>| async move { self.aborted_in(partition, &log, offsets).await };
            records.aborted = self.looked_up(partition, reading.from, attempt).await?;
        }
        Ok(remote)
    }

    async fn read_in(&self, partition: &Partition, log: &RemoteLog, reading: ReadOptions) -> Result<Remote, Miss> {
        let upto = match reading.upto {
            ReadLimit::Stable => partition.stable(),
            ReadLimit::Watermark | ReadLimit::End => partition.watermark(),
        };
        let lineage = Lineage::of(partition.view());
        let name = name_of(partition);
        let mut from = reading.from;
        // The topic may have been compacted before it was tiered, so a segment may have no record from `from` on.
        while from < upto.min(lineage.local_start) {
            let held = log.find(&lineage, from).ok_or(Miss::NotHeld(from))?;
            let next = log.find(&lineage, held.end).filter(|_| held.end < lineage.local_start);
            let read = Read {
                from,
                upto: upto.min(held.end),
                max_bytes: reading.max_bytes,
                at_least_one: true,
                next: next.map(|next| segment_ref(&name, next.segment)),
            };
            let Batches { bytes, end_offset, .. } =
                self.tier.objects.read(&segment_ref(&name, held.segment), &read).await?;
            if !bytes.is_empty() {
                let records = RemoteRecords { bytes, first_offset: reading.from, end_offset, aborted: Vec::new() };
                return Ok(Remote::Records(records));
            }
            from = read.upto;
        }
        Ok(Remote::Passed(from))
    }

    /// Runs an attempt that needs the remote records from `from` on. If a segment is missing, it may have been deleted or
    /// replaced just now, so the attempt is repeated once with the newest metadata.
    async fn looked_up<T, F: Future<Output = Result<T, Miss>>>(
        &self,
        partition: &Partition,
        from: Offset,
        attempt: impl Fn(Arc<RemoteLog>) -> F,
    ) -> Result<T, RemoteFault> {
        let log = self.tier.remote_log(partition).ok_or(RemoteFault::NotLoaded)?;
        let mut result = attempt(log).await;
        if matches!(result, Err(Miss::NotHeld(_) | Miss::Store(RemoteError::Missing(_))))
            && from >= partition.view().start()
        {
            let log = self
                .tier
                .caught_up(partition.topic_id(), partition.index())
                .await
                .map_err(|_| RemoteFault::NotLoaded)?;
            result = attempt(log).await;
        }
        result.map_err(|miss| self.fault_of(partition, from, &miss))
    }

    fn fault_of(&self, partition: &Partition, from: Offset, miss: &Miss) -> RemoteFault {
        if from < partition.view().start() {
            return RemoteFault::OutOfRange;
        }
        self.count(partition, |meters| &meters.remote_fetch_failures, 1);
        match miss {
            // The store logs these itself.
            Miss::Store(RemoteError::Unavailable(_) | RemoteError::Refused(_)) => RemoteFault::Later,
            Miss::Store(RemoteError::Damaged(_)) => RemoteFault::Unreadable,
            Miss::NotHeld(_) | Miss::Local(_) | Miss::Store(RemoteError::Missing(_) | RemoteError::Local(_)) => {
                if self.may_warn(partition) {
                    tracing::warn!(
                        partition = %partition.view().name(), offset = %from, reason = %miss,
                        "remote records cannot be read, and their consumers wait; check that the bucket, the directory and \
                         rsm.config.key.prefix are unchanged, restore the objects and __remote_log_metadata, or give the records up with `ottla delete-records`"
                    );
                }
                RemoteFault::Unreadable
            }
        }
    }

    /// Returns whether the quota of remote fetches is used up.
    fn is_throttled(&self) -> bool {
        !self.record(0).is_zero()
    }

    /// Counts remote bytes that a client gets. As in Kafka, they count towards the quota after they were read.
    pub(crate) fn note_sent(&self, partition: &Partition, bytes: usize) {
        self.record(bytes);
        self.count(partition, |meters| &meters.remote_fetch_bytes, bytes as u64);
    }

    /// Adds to the rate, and returns how long reads have to pause.
    fn record(&self, bytes: usize) -> Duration {
        let settings = self.settings();
        let now = self.tier.host.clock.monotonic();
        self.rate.lock().record(settings.fetch_windows, now, (bytes as f64, settings.fetch_bytes_per_second as f64))
    }

    /// Adds to a counter of the partition's topic.
    pub(crate) fn count(&self, partition: &Partition, counter: fn(&Meters) -> &AtomicU64, by: u64) {
        if let Some(hosted) = self.registry.by_id(partition.topic_id()) {
            count(counter(&hosted.meters), by);
        }
    }

    /// Returns whether a warning about the partition may be logged now, and notes that it is.
    pub(crate) fn may_warn(&self, partition: &Partition) -> bool {
        let now = self.tier.host.clock.monotonic();
        let name = partition.view().name().to_string();
        let mut warned = self.warned.lock();
        warned.retain(|_, last| now.since(*last) < WARNING_INTERVAL);
        let is_due = warned.len() < WARNINGS_MAX && !warned.contains_key(&name);
        if is_due {
            warned.insert(name, now);
        }
        is_due
    }

    /// Returns the offset after the records that were ever copied, or None if none were.
    pub(crate) fn copied_end(&self, partition: &Partition) -> Result<Option<Offset>, RemoteFault> {
        let log = self.tier.remote_log(partition).ok_or(RemoteFault::NotLoaded)?;
        let lineage = Lineage::of(partition.view());
        let expired = Some(log.deleted_end().min(lineage.start)).filter(|end| *end > Offset(0));
        Ok(log.copied_end(&lineage).or(expired))
    }
}
