//! A bounded queue of records, and the task that writes them in their order.

use ottla_host::tasks::TaskHandle;
use ottla_host::{Backoff, BoxFuture, Host, Monotonic, WallClock, Watched};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Bytes that may wait. They hold about 25,000 events.
pub(super) const QUEUE_BYTES_MAX: usize = 16 << 20;
const BATCH_BYTES_MAX: usize = 256 << 10;
const ATTEMPT_MAX: Duration = Duration::from_secs(20);
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(50), Duration::from_secs(5));
/// A destination is stuck if it has taken nothing for so long. An election is shorter.
const STUCK_AFTER: Duration = Duration::from_secs(30);
const WARNING_INTERVAL: Duration = Duration::from_secs(300);
/// The longest time for which a stop waits for the destination.
const CLOSE_MAX: Duration = Duration::from_millis(1_500);

/// A place that stores records.
pub trait Destination: Send + Sync {
    /// Returns when the records are committed. The error is a text for the operator, and the write is then retried.
    fn write<'a>(&'a self, records: &'a [Record]) -> BoxFuture<'a, Result<(), String>>;
}

/// An encoded event.
#[derive(Clone, Debug)]
pub struct Record {
    /// Its actor.
    pub key: String,
    /// Its JSON.
    pub value: String,
}

/// What a destination lacks.
#[derive(Clone, Default, Debug)]
pub struct Backlog {
    /// Records in the queue.
    pub waiting: usize,
    /// Records that have found no room since the start.
    pub dropped: u64,
    /// The time of the latest of those.
    pub dropped_at: Option<WallClock>,
    /// The latest error, if the destination is stuck.
    pub stuck: Option<String>,
}

/// The way to one destination. Its task begins with the first record, and ends when this is dropped.
pub struct Outlet {
    shared: Arc<Shared>,
    task: OnceLock<Arc<dyn TaskHandle>>,
}

struct Shared {
    host: Host,
    destination: Box<dyn Destination>,
    /// Lock order: before `is_empty`.
    queue: Mutex<Queue>,
    is_empty: Watched<bool>,
}

#[derive(Default)]
struct Queue {
    /// A record stays here until it is committed.
    records: VecDeque<Record>,
    bytes: usize,
    /// The time of the latest write, or of the first record after an empty queue.
    moved: Monotonic,
    error: Option<String>,
    dropped: u64,
    dropped_at: Option<WallClock>,
}

impl Record {
    /// Returns the JSON with the id of its cluster in `metadata.tenant_uid`. A server may learn that id only when it connects.
    #[must_use]
    pub fn value_in(&self, cluster_id: &str) -> String {
        // No text of a client can hold this, because JSON escapes its quotes.
        const METADATA: &str = r#""metadata":{"#;
        self.value.replacen(METADATA, &format!(r#"{METADATA}"tenant_uid":{},"#, serde_json::json!(cluster_id)), 1)
    }

    fn size(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

impl Outlet {
    /// Returns an empty queue.
    #[must_use]
    pub fn new(host: &Host, destination: Box<dyn Destination>) -> Outlet {
        let shared = Shared { host: host.clone(), destination, queue: Mutex::default(), is_empty: Watched::new(true) };
        Outlet { shared: Arc::new(shared), task: OnceLock::new() }
    }

    /// Queues a record, or counts it as dropped. It never waits.
    pub fn push(&self, record: Record) {
        let host = &self.shared.host;
        self.task.get_or_init(|| host.tasks.spawn("audit writer", Box::pin(self.shared.clone().deliver())));
        let mut queue = self.shared.queue.lock();
        if queue.bytes + record.size() > QUEUE_BYTES_MAX {
            drop(queue);
            return self.count_dropped(1);
        }
        if queue.records.is_empty() {
            queue.moved = host.clock.monotonic();
        }
        queue.bytes += record.size();
        queue.records.push_back(record);
        self.shared.is_empty.change(|_| false);
    }

    pub(super) fn count_dropped(&self, count: u64) {
        let now = self.shared.host.clock.wall();
        let mut queue = self.shared.queue.lock();
        queue.dropped += count;
        let previous = queue.dropped_at.replace(now);
        drop(queue);
        if previous.is_none_or(|at| u128::from(now.0.abs_diff(at.0)) > WARNING_INTERVAL.as_millis()) {
            tracing::warn!("events for the audit topic are dropped: keep this log, which has the changes and refusals");
        }
    }

    /// Returns what the destination lacks now.
    #[must_use]
    pub fn backlog(&self) -> Backlog {
        self.shared.backlog()
    }

    /// Waits briefly until all records are written, and returns whether they are.
    pub(super) async fn flush(&self) -> bool {
        self.shared.host.within(CLOSE_MAX, self.shared.is_empty.until(|is_empty| is_empty)).await.is_some()
    }

    /// Waits briefly until all records are written, and ends the task.
    pub async fn close(&self) {
        let Some(task) = self.task.get() else { return };
        if !self.flush().await {
            let events = self.backlog().waiting;
            tracing::warn!(
                events,
                "the audit topic lacks the last events: keep this log, which has the changes and refusals"
            );
        }
        task.abort();
    }
}

impl Drop for Outlet {
    fn drop(&mut self) {
        self.task.get().into_iter().for_each(|task| task.abort());
    }
}

impl Shared {
    async fn deliver(self: Arc<Self>) {
        loop {
            self.is_empty.until(|is_empty| !is_empty).await;
            let records = self.queue.lock().next_batch();
            self.write(&records).await;
            let mut queue = self.queue.lock();
            let written: usize = queue.records.drain(..records.len()).map(|record| record.size()).sum();
            queue.bytes -= written;
            queue.moved = self.host.clock.monotonic();
            queue.error = None;
            self.is_empty.change(|_| queue.records.is_empty());
        }
    }

    /// Retries until the records are committed. The bound of the queue limits what waits meanwhile.
    async fn write(&self, records: &[Record]) {
        let mut pauses = PAUSE.pauses();
        let mut next_warning = self.host.clock.monotonic();
        loop {
            match self.host.within(ATTEMPT_MAX, self.destination.write(records)).await {
                Some(Ok(())) => return,
                Some(Err(error)) => self.queue.lock().error = Some(error),
                None => {}
            }
            let now = self.host.clock.monotonic();
            if let Some(reason) = self.backlog().stuck.filter(|_| now >= next_warning) {
                tracing::warn!(
                    reason,
                    "the audit topic cannot be written, so events wait in memory: correct the cause"
                );
                next_warning = now + WARNING_INTERVAL;
            }
            self.host.sleep(pauses.next_pause()).await;
        }
    }

    fn backlog(&self) -> Backlog {
        let queue = self.queue.lock();
        let is_stuck = !queue.records.is_empty() && self.host.clock.monotonic().since(queue.moved) >= STUCK_AFTER;
        let stuck = is_stuck.then(|| queue.error.clone().unwrap_or_else(|| "its leader does not respond".to_owned()));
        Backlog { waiting: queue.records.len(), dropped: queue.dropped, dropped_at: queue.dropped_at, stuck }
    }
}

impl Queue {
    fn next_batch(&self) -> Vec<Record> {
        let mut bytes = 0;
        let has_room = |record: &&Record| {
            let had_room = bytes < BATCH_BYTES_MAX;
            bytes += record.size();
            had_room
        };
        self.records.iter().take_while(has_room).cloned().collect()
    }
}
