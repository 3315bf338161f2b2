//! The state of a view on the worker's disk and in its changelog, and the transactions that write both with the result.

use super::cluster::ViewCluster;
use super::progress::ViewProgress;
use crate::catalog::Relation;
use crate::view::{PROGRESS_KEY, RowChange, StateRow, UnwrittenRows, ViewRows, ViewStore};
use ottla_client::{
    Committed, Delivery, GroupMember, NewRecord, Outcome, PartitionChoice, Record, Renewing, TopicPartition,
    partition_of_key,
};
use ottla_connector::{Done, Fault};
use ottla_host::Monotonic;
use ottla_streams::KeptRows;
use ottla_wire::batch;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// Records wait until they have so many bytes, and are then passed on together.
const PORTION_BYTES: usize = 256 << 10;

/// A read by key fetches and walks a whole batch of the result.
const KEYED_BATCH_BYTES: usize = 32 << 10;

const BUFFERED_BYTES_MAX: usize = 2 << 20;

/// Changed rows go to a file after this time if they are more than a start reads from the changelog in a moment.
const WRITE_MANY_AFTER: Duration = Duration::from_secs(10);
const FEW_ROWS: usize = 10_000;
/// Few rows wait longer, because small files make compactions rewrite much for little.
const WRITE_FEW_AFTER: Duration = Duration::from_secs(300);

pub(super) struct DurableStore {
    cluster: ViewCluster,
    pub(super) local: KeptRows,
    pub(super) changelog: TopicPartition,
    producer: Renewing,
    group: GroupMember,
    /// The offsets that the group has. Only those that differ are committed.
    pub(super) group_offsets: BTreeMap<TopicPartition, Committed>,
    result_topic: String,
    /// The number at the view's creation, so that each key stays in its partition.
    result_partitions: i32,
    result_batch_bytes: usize,
    /// The most bytes of a key and a value in the result.
    result_bytes_max: usize,
    /// Whether that limit was read in the open transaction.
    is_limit_fresh: bool,
    /// The keys and values of the results that wait.
    unsent_bytes: Vec<u8>,
    /// For each of those results, the length of its key and of its value.
    unsent: Vec<(usize, Option<usize>)>,
    /// The last record of each partition of the result in the open transaction.
    last_results: BTreeMap<i32, Delivery>,
    /// The last record of progress, and the offset behind it. It is None while the changelog has later changes.
    last_commit: Option<(Vec<u8>, i64)>,
    files: FileProgress,
    buffered: BufferedBytes,
}

/// The keys and values that the producer has got since its last flush. Its own buffer is larger than a view's share of the budget.
#[derive(Default)]
struct BufferedBytes(usize);

/// How far the rows on disk have the changelog.
#[derive(Clone, Copy)]
enum FileProgress {
    Current,
    Behind {
        since: Monotonic,
    },
    /// They have changes of an open transaction. A start would have to restore them in full.
    Spilled,
}

impl BufferedBytes {
    async fn add(&mut self, bytes: usize, producer: &Renewing) {
        self.0 += bytes;
        if self.0 >= BUFFERED_BYTES_MAX {
            self.0 = 0;
            producer.flush().await;
        }
    }
}

impl DurableStore {
    pub(super) fn new(
        cluster: ViewCluster,
        local: KeptRows,
        producer: Renewing,
        group: &str,
        target: &Relation,
    ) -> DurableStore {
        DurableStore {
            cluster,
            local,
            changelog: TopicPartition::new(super::definition::changelog_of_view(group), 0),
            producer,
            group: GroupMember { group: group.to_owned(), generation: -1, ..GroupMember::default() },
            group_offsets: BTreeMap::new(),
            result_topic: target.topic.clone(),
            result_partitions: target.partitions,
            result_batch_bytes: if target.is_key_implicit { usize::MAX } else { KEYED_BATCH_BYTES },
            result_bytes_max: 0,
            is_limit_fresh: false,
            unsent: Vec::new(),
            unsent_bytes: Vec::new(),
            last_results: BTreeMap::new(),
            last_commit: None,
            files: FileProgress::Current,
            buffered: BufferedBytes::default(),
        }
    }

    /// Brings the rows on disk to the end of some offsets of the changelog, and returns their progress.
    ///
    /// They stay only if the changelog has their record of progress at their offset. That shows that the log is the one they came
    /// from. It also shows that compaction has not passed that offset, so no later deletion is gone.
    pub(super) fn restore(&mut self, log: Range<i64>) -> Done<Option<ViewProgress>> {
        let own = self.local.get(PROGRESS_KEY).ok().flatten();
        let mut next = None;
        if let Some(offset) = self.local.offset().filter(|offset| log.contains(&(offset - 1))) {
            self.cluster.read(&self.changelog, offset - 1..offset, |record| {
                next = (record.key == Some(PROGRESS_KEY) && record.value == own.as_deref()).then_some(offset);
                Ok(())
            })?;
        }
        if next.is_none() {
            self.local.clear()?;
        }
        let mut changes = Vec::new();
        let mut bytes = 0;
        self.cluster.read(&self.changelog, next.unwrap_or(log.start)..log.end, |record| {
            changes.extend(record.key.map(|key| (key.to_vec(), record.value.map(<[u8]>::to_vec))));
            bytes += record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
            let offset = (record.key == Some(PROGRESS_KEY)).then_some(record.offset + 1);
            if offset.is_some() || bytes >= PORTION_BYTES {
                self.local.apply(std::mem::take(&mut changes), offset)?;
                bytes = 0;
            }
            Ok(())
        })?;
        if !changes.is_empty() || self.local.offset().is_none() {
            // No commit ends these rows, so they count only as rows that a new computation has to delete.
            return self.local.apply(changes, None).map(|()| None).map_err(Fault::from);
        }
        self.local.get(PROGRESS_KEY)?.map(|bytes| ViewProgress::read(&bytes)).transpose()
    }

    /// Writes a record with other headers to another topic, in the open transaction.
    pub(super) fn forward(&mut self, topic: &str, record: &Record<'_>, headers: &ottla_streams::Headers) -> Done {
        let mut letter = NewRecord::to(topic).key(record.key).value(record.value);
        for header in headers {
            letter = letter.raw_header(header.name.as_bytes(), header.value.as_deref());
        }
        self.cluster.stop.wait(self.producer.enqueue(letter)).map(drop)
    }

    fn send_results(&mut self) -> Done {
        let bytes = std::mem::take(&mut self.unsent_bytes);
        let now_ms = self.cluster.now_ms();
        let unsent = std::mem::take(&mut self.unsent);
        if unsent.is_empty() {
            return Ok(());
        }
        self.cluster.stop.wait(async {
            let Some(appender) = self.producer.appender().await? else { return Ok(()) };
            let mut appender = appender.with_batches_of(self.result_batch_bytes);
            let mut rest = &bytes[..];
            for (key_bytes, value_bytes) in unsent {
                let key = rest.split_off(..key_bytes).unwrap_or_default();
                let value = value_bytes.and_then(|length| rest.split_off(..length));
                let partition = partition_of_key(key, self.result_partitions).unwrap_or(0);
                let record = batch::NewRecord { timestamp: now_ms, key: Some(key), value, headers: &[] };
                match appender.append(&self.result_topic, PartitionChoice::Given(partition), record).await {
                    Ok(delivery) => drop(self.last_results.insert(partition, delivery)),
                    Err(error) => {
                        self.producer.fail(error);
                        break;
                    }
                }
            }
            self.buffered.add(bytes.len(), &self.producer).await;
            Done::Ok(())
        })
    }

    /// Returns the delivery of the last change, or None if there is none or the transaction has failed.
    fn send_changes(&mut self, changes: &mut dyn Iterator<Item = RowChange<'_>>) -> Done<Option<Delivery>> {
        let now_ms = self.cluster.now_ms();
        let mut changes = changes.peekable();
        if changes.peek().is_none() {
            return Ok(None);
        }
        self.last_commit = None;
        self.cluster.stop.wait(async {
            let mut last = None;
            while changes.peek().is_some() {
                // A flush takes time, and an appender reads the clock only once.
                let Some(mut appender) = self.producer.appender().await? else { return Ok(None) };
                let mut bytes = 0;
                while let Some((key, value)) = changes.next_if(|_| bytes < PORTION_BYTES) {
                    bytes += key.len() + value.map_or(0, <[u8]>::len);
                    let record = batch::NewRecord { timestamp: now_ms, key: Some(key), value, headers: &[] };
                    let delivery = appender.append(&self.changelog.topic, PartitionChoice::Given(0), record).await;
                    let Ok(delivery) = delivery.map_err(|error| self.producer.fail(error)) else { return Ok(None) };
                    last = Some(delivery);
                }
                self.buffered.add(bytes, &self.producer).await;
            }
            Done::Ok(last)
        })
    }

    fn now(&self) -> Monotonic {
        self.cluster.consuming.host().clock.monotonic()
    }

    /// Notes where the results of the open transaction end.
    fn await_results(&mut self, ends: &mut Vec<i64>) -> Done {
        self.send_results()?;
        ends.resize(self.result_partitions.max(0) as usize, 0);
        self.cluster.stop.wait(async {
            if !self.last_results.is_empty() {
                self.producer.flush().await;
            }
            for (partition, delivery) in std::mem::take(&mut self.last_results) {
                // The commit reports a failure. Without an offset, the next start compares the result with the state.
                let offset = delivery.await.ok().and_then(|receipt| receipt.offset);
                offset.into_iter().for_each(|offset| ends[partition as usize] = offset + 1);
            }
            Done::Ok(())
        })
    }
}

/// Aborts what is not committed, and writes the last commit to the disk.
pub(super) fn close(rows: &mut ViewRows<DurableStore>) -> Done {
    let store = rows.store();
    // The next start aborts the transaction in any case.
    drop(ottla_client::Wait::wait(store.producer.abort()));
    match (&store.last_commit, store.files) {
        (Some(_), FileProgress::Behind { .. } | FileProgress::Spilled) => rows.write_last_commit(),
        (None, _) | (_, FileProgress::Current) => Ok(store.local.write()?),
    }
}

/// Commits a step. The rows on disk get an offset only together with all rows before it, so they are never ahead of that offset.
pub(super) fn commit(rows: &mut ViewRows<DurableStore>, progress: &mut ViewProgress) -> Done {
    rows.log_changes()?;
    let store = rows.store();
    store.await_results(&mut progress.result_ends)?;
    let encoded = serde_json::to_vec(progress)?;
    let last = store.send_changes(&mut [(PROGRESS_KEY, Some(&encoded[..]))].into_iter())?;
    let mut offsets = progress.group_offsets();
    offsets.retain(|place, offset| store.group_offsets.get(place) != Some(offset));
    let offset = store.cluster.stop.wait(async {
        if !offsets.is_empty() {
            store.producer.offsets(&store.group, &offsets).await?;
        }
        match (store.producer.commit().await?, last) {
            (Outcome::Aborted(why), _) if why.is_final() => Err(Fault::stuck(why)),
            (Outcome::Aborted(why), _) => Err(why.into()),
            (Outcome::Committed, Some(last)) => Ok(last.await?.offset),
            (Outcome::Committed, None) => Ok(None),
        }
    })?;
    store.group_offsets.extend(offsets);
    store.is_limit_fresh = false;
    store.last_commit = offset.map(|offset| (encoded, offset + 1));
    if let FileProgress::Current = store.files {
        store.files = FileProgress::Behind { since: store.now() };
    }
    rows.maintain()
}

impl ViewStore for DurableStore {
    fn get(&self, key: &[u8]) -> Done<Option<Vec<u8>>> {
        Ok(self.local.get(key)?)
    }

    fn page(&self, from: &[u8], end: &[u8], count: usize) -> Done<Vec<StateRow>> {
        self.check_stop()?;
        Ok(self.local.page(from, end, count)?)
    }

    fn check_stop(&self) -> Done {
        self.cluster.stop.check()
    }

    /// An operator may raise the limit at any time, so it is read again before a record fails.
    fn record_bytes_max(&mut self, wanted: usize) -> Done<usize> {
        if wanted > self.result_bytes_max && !std::mem::replace(&mut self.is_limit_fresh, true) {
            self.result_bytes_max = self.cluster.record_bytes_max(&self.result_topic)?;
        }
        Ok(self.result_bytes_max)
    }

    fn bytes_max(&self, used: usize) -> usize {
        self.local.change_bytes_max(used)
    }

    fn log(&mut self, changes: &mut dyn Iterator<Item = RowChange<'_>>) -> Done {
        self.send_changes(changes).map(drop)
    }

    fn write(&mut self, rows: &UnwrittenRows<'_>) -> Done {
        let progress = self.last_commit.as_ref().map(|(progress, _)| (PROGRESS_KEY, Some(&progress[..])));
        let offset = self.last_commit.as_ref().map(|(_, offset)| *offset);
        self.local.write_sorted(progress.into_iter().chain(rows.iter()), offset)?;
        self.files = if offset.is_some() { FileProgress::Current } else { FileProgress::Spilled };
        Ok(())
    }

    fn is_write_due(&self, rows: usize) -> bool {
        let wait = if rows > FEW_ROWS { WRITE_MANY_AFTER } else { WRITE_FEW_AFTER };
        self.last_commit.is_some()
            && match self.files {
                FileProgress::Current => false,
                FileProgress::Behind { since } => self.now() >= since + wait,
                FileProgress::Spilled => true,
            }
    }

    fn publish(&mut self, key: &[u8], value: Option<&[u8]>) -> Done {
        self.unsent_bytes.extend_from_slice(key);
        self.unsent_bytes.extend_from_slice(value.unwrap_or_default());
        self.unsent.push((key.len(), value.map(<[u8]>::len)));
        if self.unsent_bytes.len() >= PORTION_BYTES { self.send_results() } else { Ok(()) }
    }
}
