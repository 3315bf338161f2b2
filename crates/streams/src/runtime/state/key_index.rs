//! An index of a topic on disk: the offset of the last record of each key.
//!
//! It has no values. Its user reads the records at these offsets and the rest of each partition, and so gets the rows that a scan
//! would give, with its own rights.

use super::lineage::{identities, mismatch};
use super::restore::offsets;
use crate::runtime::StreamsError;
use crate::stores::{
    Bases, Changelog, Checkpoint, EpochReach, KEY_BYTES_MAX, MemoryBudget, MemoryPool, Place, Row, StateDir,
    StateError, StoreKind,
};
use ottla_client::admin::{LogOffsets, Topic};
use ottla_client::{At, Batch, Client, Consumer, Event, Partitions, Record, Start, TopicPartition, partition_of_key};
use ottla_host::{CollectTree, Host};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::error::Error;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const STORE: &str = "keys";
/// Time between two checks of the topic: for new partitions, and for records that retention has deleted.
const ROUND: Duration = Duration::from_secs(300);
const LOCK_WAIT_MAX: Duration = Duration::from_millis(250);
/// The pause between two fetches at the end of the topic. Each user reads the records of this time again. It is shorter than
/// the usual time between two commits, so the index usually has all records.
const FETCH_PAUSE: Duration = Duration::from_millis(20);
/// The longest wait for records, after which unwritten rows may be due.
const QUIET_WAIT: Duration = Duration::from_secs(10);
/// Windows of one key beyond which a scan is the better way.
const WINDOWS_MAX: usize = 10_000;

/// Appends the bytes by which a key is looked up, from the key without its window. None leaves a record out.
type KeyForm<'a> = &'a mut dyn FnMut(&[u8], &mut Vec<u8>) -> Option<()>;

/// Like [`KeyForm`], where false leaves a record out. It fails if the form is unknown now, as in an outage of a registry.
type FallibleKeyForm<'a> = &'a mut dyn FnMut(&[u8], &mut Vec<u8>) -> Result<bool, Box<dyn Error>>;

enum IndexFailure {
    Index(StreamsError),
    Form(Box<dyn Error>),
}

impl<E: Into<StreamsError>> From<E> for IndexFailure {
    fn from(error: E) -> IndexFailure {
        IndexFailure::Index(error.into())
    }
}

/// The index of one topic.
pub struct KeyIndex {
    state: StateDir,
    budget: Arc<MemoryBudget>,
    host: Host,
    topic: String,
    /// Bytes at the end of each key that name its window.
    window_bytes: usize,
    /// Empty while the rows on disk are not known to fit the topic. Lock order: before the locks of `state`.
    checked: RwLock<CheckedTopic>,
}

#[derive(Default)]
struct CheckedTopic {
    id: [u8; 16],
    partitions: BTreeMap<i32, IndexedPartition>,
}

/// A row's timestamp is the offset of its record. The checkpoint's `newest` is the offset at which the index has begun.
struct IndexedPartition {
    bases: Bases,
    checkpoint: Checkpoint,
    /// The position of the reader. It has also passed the markers and the aborted records behind the checkpoint.
    passed: i64,
}

/// Where the records of a key are in one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyOffsets {
    /// The id of the topic.
    pub topic_id: [u8; 16],
    /// The partition.
    pub partition: i32,
    /// The index has the records before this offset.
    pub end: i64,
    /// The last record of each window of the key. A deletion is left out in the partition that the default partitioner chooses.
    pub offsets: Vec<i64>,
}

fn place(partition: i32) -> Place<'static> {
    Place { store: STORE, partition }
}

/// Returns the start of the index's keys for a key. The length keeps the windows of one key together.
fn row_key(form: &[u8], out: &mut Vec<u8>) {
    out.clear();
    out.extend(u16::try_from(form.len()).unwrap_or(u16::MAX).to_be_bytes());
    out.extend(form);
}

#[derive(Default)]
struct KeyBuffers {
    formed: Vec<u8>,
    row: Vec<u8>,
}

impl KeyBuffers {
    /// Computes the index's key for a record. Returns the record's key without its window, or None if the index leaves it out.
    fn fill<'r>(
        &mut self,
        record: &Record<'r>,
        window_bytes: usize,
        form: FallibleKeyForm<'_>,
    ) -> Result<Option<&'r [u8]>, IndexFailure> {
        let parts = record.key.and_then(|key| key.split_at_checked(key.len().checked_sub(window_bytes)?));
        let Some((own, window)) = parts else { return Ok(None) };
        self.formed.clear();
        if !form(own, &mut self.formed).map_err(IndexFailure::Form)? {
            return Ok(None);
        }
        row_key(&self.formed, &mut self.row);
        self.row.extend(window);
        Ok((self.row.len() <= KEY_BYTES_MAX).then_some(own))
    }
}

impl KeyIndex {
    /// Opens the index in a directory. It shares `memory_bytes` with applications of this `ottla.state.memory.bytes`.
    ///
    /// # Errors
    /// The directory cannot be used.
    pub fn open(
        host: Host,
        path: &Path,
        memory_bytes: usize,
        topic: &str,
        window_bytes: usize,
    ) -> Result<KeyIndex, StateError> {
        let budget = MemoryBudget::shared(memory_bytes);
        let state = StateDir::open(host.disk.clone(), path, &budget)?;
        Ok(KeyIndex { state, budget, host, topic: topic.to_owned(), window_bytes, checked: RwLock::default() })
    }

    /// Returns where a key is in each partition, or None if the index cannot tell.
    pub fn locate(&self, form: &[u8]) -> Option<Vec<KeyOffsets>> {
        let mut key = Vec::new();
        row_key(form, &mut key);
        let checked = self.checked.try_read_for(LOCK_WAIT_MAX)?;
        if checked.partitions.is_empty() || key.len() + self.window_bytes > KEY_BYTES_MAX {
            return None;
        }
        let last = [key.clone(), vec![u8::MAX; self.window_bytes]].concat();
        let locate = |(partition, indexed): (&i32, &IndexedPartition)| {
            let rows = &indexed.bases.rows;
            let offsets: Vec<i64> = if self.window_bytes == 0 {
                rows.get(&key).iter().map(|row| row.timestamp).collect()
            } else {
                let windows = rows.range(Bound::Included(&key), Bound::Included(&last));
                windows.take(WINDOWS_MAX).map(|(_, row)| row.timestamp).collect()
            };
            let is_whole = offsets.len() < WINDOWS_MAX && rows.failure().is_none();
            is_whole.then_some(KeyOffsets {
                topic_id: checked.id,
                partition: *partition,
                end: indexed.checkpoint.offset.max(indexed.passed),
                offsets,
            })
        };
        checked.partitions.iter().map(locate).collect()
    }

    /// Follows the topic until `stop` ends. It blocks its thread while it writes files.
    ///
    /// # Errors
    /// The topic or the directory cannot be used. The index tells nothing until the next call.
    pub async fn follow(&self, client: &Client, form: KeyForm<'_>, stop: impl Future) -> Result<(), StreamsError> {
        match self.run(client, &mut |key, out| Ok(form(key, out).is_some()), stop).await {
            Err(IndexFailure::Index(error)) => Err(error),
            Err(IndexFailure::Form(_)) | Ok(()) => Ok(()),
        }
    }

    /// Like [`KeyIndex::follow`], with a form that can fail.
    ///
    /// # Errors
    /// As [`KeyIndex::follow`], or `form` fails.
    pub async fn try_follow(
        &self,
        client: &Client,
        form: FallibleKeyForm<'_>,
        stop: impl Future,
    ) -> Result<(), Box<dyn Error>> {
        self.run(client, form, stop).await.map_err(|failure| match failure {
            IndexFailure::Index(error) => error.into(),
            IndexFailure::Form(error) => error,
        })
    }

    async fn run(&self, client: &Client, form: FallibleKeyForm<'_>, stop: impl Future) -> Result<(), IndexFailure> {
        let rounds = async {
            loop {
                self.round(client, form).await?;
            }
        };
        // Rows and checkpoints change together between two awaits, so a round may end at any of them.
        let followed = tokio::select! {
            biased;
            _ = stop => Ok(()),
            failed = rounds => failed,
        };
        *self.checked.write() = CheckedTopic::default();
        followed.and(self.state.write().map_err(IndexFailure::from))
    }

    async fn round(&self, client: &Client, form: FallibleKeyForm<'_>) -> Result<(), IndexFailure> {
        let mut reader = self.reader(client, form).await?;
        let fetched = self.budget.share(MemoryPool::Fetched);
        let until = self.host.clock.monotonic() + ROUND;
        while self.host.clock.monotonic() < until {
            reader.limit_memory(fetched.equal_part());
            if let Some(Event::Records(held)) = reader.next_event_within(QUIET_WAIT).await? {
                self.take(&held, form)?;
                held.done();
            }
            for (partition, indexed) in &mut self.checked.write().partitions {
                let position = reader.position(&TopicPartition::new(&self.topic, *partition));
                indexed.passed = position.map_or(0, |position| position.offset);
            }
            self.state.commit(self.host.clock.monotonic(), || {})?;
        }
        Ok(reader.close().await?)
    }

    /// Checks the rows against the topic, and returns a reader at their ends.
    async fn reader(&self, client: &Client, form: FallibleKeyForm<'_>) -> Result<Consumer, StreamsError> {
        for (partition, _) in self.checked.read().partitions.iter().filter(|(_, it)| it.bases.rows.failure().is_some())
        {
            self.state.clear(place(*partition))?;
        }
        let topic = client.admin().describe(Topic::named(&self.topic)).await?;
        let places: Partitions =
            topic.partitions.iter().map(|it| TopicPartition::new(&self.topic, it.partition)).collect_tree();
        let identity = identities(client, &places).await?.remove(&self.topic).unwrap_or_default();
        let starts = offsets(client, LogOffsets::of(places.clone(), At::Earliest)).await?;
        let ends = offsets(client, LogOffsets::of(places, At::Latest)).await?;
        let reader = client.reader().set("isolation.level", "read_committed").set("auto.offset.reset", "none");
        let mut reader =
            reader.set("fetch.min.bytes", 1).fetch_pause(FETCH_PAUSE).idle_fetch_wait(QUIET_WAIT).start().await?;
        let mut partitions = BTreeMap::new();
        for ((at, start), goal) in starts.into_iter().zip(ends.into_values()) {
            // A deletion that the index has missed does no harm, so it has no age.
            let log = Changelog { identity, start, goal, now_ms: 0 };
            let checkpoint = self.checkpoint(client, &at, &log, form).await?;
            let bases = self.state.bases(place(at.partition));
            partitions.insert(at.partition, IndexedPartition { bases, checkpoint, passed: 0 });
            reader.assign(&[at].into(), Start::Offset(checkpoint.offset));
        }
        *self.checked.write() = CheckedTopic { id: topic.id.0, partitions };
        Ok(reader)
    }

    /// Returns where a partition goes on. It begins anew if its rows do not fit the log, or if retention has deleted most of their records.
    async fn checkpoint(
        &self,
        client: &Client,
        at: &TopicPartition,
        log: &Changelog,
        form: FallibleKeyForm<'_>,
    ) -> Result<Checkpoint, StreamsError> {
        let is_current =
            |known: &Checkpoint| log.start.saturating_sub(known.newest) <= known.offset.saturating_sub(log.start);
        let known = self.state.checkpoint(place(at.partition));
        let (rows, mut keys) = (self.state.bases(place(at.partition)).rows, KeyBuffers::default());
        let contradicts = |record: &Record<'_>| {
            let is_row = record.value.is_some() && matches!(keys.fill(record, self.window_bytes, form), Ok(Some(_)));
            is_row && rows.get(&keys.row).is_none_or(|row| row.timestamp != record.offset)
        };
        if let Some(known) = known.filter(|known| known.doubt(StoreKind::Rows, log).is_none() && is_current(known))
            && mismatch(client, at, log, known.reach, Some(contradicts)).await?.is_none()
        {
            return Ok(known);
        }
        if known.is_some() {
            *self.checked.write() = CheckedTopic::default();
        }
        self.state.clear(place(at.partition))?;
        let kind = StoreKind::Rows.number();
        Ok(Checkpoint { kind, log: log.identity, reach: None, offset: log.start, newest: log.start, written_ms: 0 })
    }

    fn take(&self, batch: &Batch, form: FallibleKeyForm<'_>) -> Result<(), IndexFailure> {
        let mut checked = self.checked.write();
        let count = i32::try_from(checked.partitions.len()).unwrap_or(i32::MAX);
        let Some(IndexedPartition { bases, checkpoint, .. }) = checked.partitions.get_mut(&batch.partition()) else {
            return Ok(());
        };
        let mut keys = KeyBuffers::default();
        let mut outcome = Ok(());
        let add = |put: &mut dyn FnMut(&[u8], Option<&Row>)| {
            for record in batch.records() {
                let own = match keys.fill(&record, self.window_bytes, form) {
                    Ok(own) => own,
                    Err(error) => return outcome = Err(error),
                };
                checkpoint.offset = record.offset + 1;
                checkpoint.reach = EpochReach::of(record.leader_epoch, checkpoint.offset).or(checkpoint.reach);
                let Some(own) = own else { continue };
                // A deletion in another partition stays, because it may delete a row of the key's own partition.
                let is_gone = record.value.is_none() && partition_of_key(own, count) == Some(record.partition);
                put(&keys.row, (!is_gone).then_some(&Row { value: Vec::new(), timestamp: record.offset }));
            }
        };
        bases.rows.apply(add);
        // Only this thread writes the directory, so no file gets the rows without their checkpoint.
        self.state.mark(place(batch.partition()), *checkpoint);
        outcome
    }
}
