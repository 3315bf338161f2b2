//! Fetches the ranges that a reader needs next together with the one that it needs now.

use crate::spans::is_remote;
use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::{Client, RequestError, TopicPartition};
use ottla_host::tasks::TaskHandle;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The most bytes that are requested before the reader needs them.
const AHEAD_BYTES_MAX: usize = 8 << 20;
/// The most fetches that are under way beside each other. With one, a distant broker would idle while the next request travels.
const RUNNING_MAX: usize = 4;
/// The size to which the fetches of a partition with large batches grow.
const GROWN_BYTES_MAX: i32 = 4 << 20;
/// The longest wait for records from tiered storage, and the pause between two fetches of them.
const DOWNLOAD_MAX: Duration = Duration::from_secs(10);
const DOWNLOAD_PAUSE: Duration = Duration::from_millis(20);

/// Ranges in the order in which a reader will need them.
pub(crate) type Upcoming = Vec<(TopicPartition, ReadRange)>;

/// The ranges that were fetched before a reader needs them, at most one of each partition.
pub(crate) struct ReadAhead<'a> {
    client: &'a Client,
    /// The bound on the bytes in `fetched` and `running` together. The range that the reader waits for may exceed it.
    bytes_max: usize,
    /// The first offset of each range, with its records.
    fetched: BTreeMap<TopicPartition, (i64, RangeRecords)>,
    /// The least bytes of a fetch, for the partitions that have sent no batch within less.
    grown_bytes: BTreeMap<TopicPartition, i32>,
    /// The oldest is first. No partition is in two of them, or also in `fetched`.
    running: VecDeque<RunningFetch>,
}

/// A fetch that is under way while the reader works. It ends when this is dropped.
struct RunningFetch {
    ranges: Arc<Upcoming>,
    results: oneshot::Receiver<Vec<Option<RangeRecords>>>,
    task: Arc<dyn TaskHandle>,
}

impl<'a> ReadAhead<'a> {
    pub(crate) fn new(client: &'a Client) -> ReadAhead<'a> {
        let grown_bytes = BTreeMap::new();
        ReadAhead {
            client,
            bytes_max: AHEAD_BYTES_MAX,
            fetched: BTreeMap::new(),
            grown_bytes,
            running: VecDeque::new(),
        }
    }

    /// Lets the next fetches take at most so many bytes together with those that wait for the reader.
    pub(crate) fn limit(&mut self, bytes: usize) {
        self.bytes_max = bytes.min(AHEAD_BYTES_MAX);
    }

    /// Like [`ReadAhead::take`], but a range without records is fetched again by itself, which names the cause.
    pub(crate) async fn fetch(
        &mut self,
        place: &TopicPartition,
        range: &ReadRange,
        upcoming: impl FnOnce() -> Upcoming,
    ) -> Result<RangeRecords, RequestError> {
        match self.take(place, range, upcoming).await {
            Some(records) => Ok(records),
            None => Box::pin(fetch_range(self.client, place, range)).await,
        }
    }

    /// Returns the records of a range. If that takes a request, it also fetches as many of the `upcoming` ranges as fit.
    /// Returns None if the caller has to fetch the range by itself.
    pub(crate) async fn take(
        &mut self,
        place: &TopicPartition,
        range: &ReadRange,
        upcoming: impl FnOnce() -> Upcoming,
    ) -> Option<RangeRecords> {
        let start = range.offsets.start;
        self.collect(place).await;
        if !self.has(place, start) {
            self.fetched.remove(place);
            let mut others = upcoming().into_iter().filter(|(other, _)| other != place).peekable();
            // The caller's own fetch of a single range is faster than a task.
            others.peek()?;
            self.start([(place.clone(), range.clone())].into_iter().chain(others));
            self.collect(place).await;
        }
        self.fetched.remove(place).map(|(_, records)| records)
    }

    /// Begins to fetch as many of the `upcoming` ranges as fit, once half of the room is free.
    pub(crate) fn prefetch(&mut self, upcoming: impl FnOnce() -> Upcoming) {
        if self.running.len() < RUNNING_MAX && self.bytes() <= self.bytes_max / 2 {
            self.start(upcoming());
        }
    }

    fn has(&self, place: &TopicPartition, start: i64) -> bool {
        self.fetched.get(place).is_some_and(|(first, _)| *first == start)
    }

    fn requested(&self) -> impl Iterator<Item = &(TopicPartition, ReadRange)> {
        self.running.iter().flat_map(|running| running.ranges.iter())
    }

    fn bytes(&self) -> usize {
        let requested = self.requested().map(|(_, range)| usize::try_from(range.bytes_max).unwrap_or(0));
        self.fetched.values().map(|(_, records)| records.bytes).chain(requested).sum()
    }

    /// Begins a fetch of the first range that is missing, and of as many further ones as fit.
    fn start(&mut self, wanted: impl IntoIterator<Item = (TopicPartition, ReadRange)>) {
        let mut bytes = self.bytes();
        let mut ranges = Vec::new();
        let requested = BTreeSet::from_iter(self.requested().map(|(place, _)| place));
        let is_missing = |place: &TopicPartition| !self.fetched.contains_key(place) && !requested.contains(place);
        for (place, mut range) in wanted.into_iter().filter(|(place, _)| is_missing(place)) {
            range.bytes_max = range.bytes_max.max(self.grown_bytes.get(&place).copied().unwrap_or(0));
            bytes += usize::try_from(range.bytes_max).unwrap_or(0);
            if bytes > self.bytes_max && !ranges.is_empty() {
                break;
            }
            ranges.push((place, range));
        }
        self.running.extend((!ranges.is_empty()).then(|| RunningFetch::start(self.client.clone(), Arc::new(ranges))));
    }

    /// Takes the results that have arrived, and waits for those of `place` if they are under way.
    async fn collect(&mut self, place: &TopicPartition) {
        let is_due = |running: &RunningFetch| {
            !running.results.is_empty() || running.ranges.iter().any(|(other, _)| other == place)
        };
        while let Some(running) = self.running.iter().position(is_due).and_then(|at| self.running.remove(at)) {
            self.receive(running).await;
        }
    }

    async fn receive(&mut self, mut running: RunningFetch) {
        let results = (&mut running.results).await.unwrap_or_default();
        for ((place, range), records) in running.ranges.iter().zip(results) {
            if let Some(records) = records {
                self.fetched.insert(place.clone(), (range.offsets.start, records));
            } else {
                self.grown_bytes.insert(place.clone(), range.bytes_max.saturating_mul(2).min(GROWN_BYTES_MAX));
            }
        }
    }
}

impl RunningFetch {
    fn start(client: Client, ranges: Arc<Upcoming>) -> RunningFetch {
        let (sender, results) = oneshot::channel();
        let tasks = client.host().tasks.clone();
        let wanted = ranges.clone();
        let fetch = async move { drop(sender.send(client.read_ranges(&wanted).await)) };
        RunningFetch { ranges, results, task: tasks.spawn("fetch ahead", Box::pin(fetch)) }
    }
}

impl Drop for RunningFetch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Fetches a range. A broker responds without records while it downloads them from tiered storage.
pub(crate) async fn fetch_range(
    client: &Client,
    place: &TopicPartition,
    range: &ReadRange,
) -> Result<RangeRecords, RequestError> {
    let host = client.host();
    let mut fetched = client.read_range(place, range).await?;
    if fetched.bytes > 0 || !is_remote(&client.admin(), place, range.offsets.start).await {
        return Ok(fetched);
    }
    let deadline = host.clock.monotonic() + DOWNLOAD_MAX;
    while fetched.bytes == 0 && host.clock.monotonic() < deadline {
        host.sleep(DOWNLOAD_PAUSE).await;
        fetched = client.read_range(place, range).await?;
    }
    Ok(fetched)
}
