//! Polls one reader.

use crate::task::job::Job;
use crate::task::metrics::Counts;
use crate::{Done, Fault, Record, Room};
use ottla_connector::plugin::AnyReader;
use ottla_host::Monotonic;
use serde_json::Value as Json;
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// The wait after an empty poll doubles from the first value to the second, in nanoseconds.
const IDLE_NS: (u64, u64) = (2_000_000, 1_000_000_000);
/// A poll that takes this long has waited for records by itself.
const OWN_WAIT: Duration = Duration::from_millis(50);

/// The result of a poll that has records or has moved its cursor.
pub(super) struct Polled {
    /// The index of the partition in its task.
    pub(super) index: usize,
    pub(super) records: Vec<Record>,
    pub(super) cursor: Option<Json>,
}

pub(super) struct Reading<'a> {
    pub(super) job: &'a Job,
    pub(super) counts: &'a Counts,
    pub(super) index: usize,
    pub(super) reader: Box<dyn AnyReader>,
    pub(super) committed: watch::Receiver<Option<Json>>,
    pub(super) room_bytes: usize,
}

impl Reading<'_> {
    /// Queues polls, and at last the fault that has ended them.
    pub(super) async fn run(mut self, queue: &mpsc::Sender<Done<Polled>>) {
        // The last reader may have been dropped before it learned of its last commit.
        self.committed.mark_changed();
        let Err(fault) = self.poll_on(queue).await;
        drop(queue.send(Err(fault)).await);
    }

    async fn poll_on(&mut self, queue: &mpsc::Sender<Done<Polled>>) -> Done<Infallible> {
        let (host, mut idle_ns, mut expected) = (self.job.host(), 0, 0);
        loop {
            self.acknowledge().await?;
            let began = host.clock.monotonic();
            let polled = self.poll(expected).await?;
            let now = host.clock.monotonic();
            expected = polled.records.len();
            if expected > 0 || polled.cursor.is_some() {
                queue.send(Ok(polled)).await?;
                idle_ns = 0;
            } else if now - began >= OWN_WAIT {
                tokio::task::yield_now().await;
                idle_ns = 0;
            } else {
                idle_ns = (idle_ns * 2).clamp(IDLE_NS.0, IDLE_NS.1);
                // All idle readers of a worker wake at the same instants, which saves most wake-ups of its threads.
                host.tasks.sleep_until(Monotonic((now.0 + 1).next_multiple_of(idle_ns))).await;
            }
        }
    }

    async fn poll(&mut self, expected: usize) -> Done<Polled> {
        let mut room = Room::new(self.room_bytes);
        room.records.reserve(expected);
        let cursor = self.job.call("poll", self.reader.poll(&mut room)).await?;
        self.counts.own.lock().extend(room.measures.into_iter().map(|(metric, value)| (metric.name, (metric, value))));
        match cursor {
            Some(other) if !other.is_object() => Err(Fault::Stuck(format!("the cursor {other} must be a JSON object"))),
            cursor => Ok(Polled { index: self.index, records: room.records, cursor }),
        }
    }

    async fn acknowledge(&mut self) -> Done {
        let news = self.committed.has_changed()?.then(|| self.committed.borrow_and_update().clone());
        let Some(cursor) = news.flatten() else { return Ok(()) };
        self.job.call("committed", self.reader.committed(&cursor)).await
    }
}
