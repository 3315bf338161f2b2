//! The state of one partition in a sink task.

use super::guard::Guard;
use crate::Batch;
use ottla_client::{Batch as Consumed, TopicPartition};
use ottla_connector::plugin::AnyWriter;
use ottla_connector::refusals::News;
use ottla_host::{Monotonic, WallClock};
use ottla_wire::Uuid;
use std::sync::Arc;
use std::time::Duration;

/// A writer gets an empty batch after this time without one. It is less than a second, so that a late tick skips none.
const QUIET: Duration = Duration::from_millis(900);

pub(super) struct Lane {
    /// None while the writer works, and between the retries of a hold.
    pub(super) writer: Option<Box<dyn AnyWriter>>,
    /// Records that came while the writer worked.
    pub(super) waiting: Option<Consumed>,
    /// The earlier batches with records that the writer holds, for their dead letters.
    pub(super) earlier: Vec<Consumed>,
    /// The id that the consumer had for the topic when the writer was opened. The offsets are those of that topic.
    pub(super) topic_id: Uuid,
    /// The target has everything below this offset.
    safe: Option<i64>,
    committed: Option<i64>,
    /// The metadata of each commit.
    pub(super) announcement: Option<Arc<str>>,
    /// Whether the group may lack the announcement. The writer is not called meanwhile.
    pub(super) is_announcing: bool,
    /// Whether the partition is paused until the writer has finished its batch.
    pub(super) is_paused: bool,
    pub(super) guard: Guard,
    last_put: Monotonic,
    /// The time of the first record in the last batch.
    timestamp: Option<i64>,
}

impl Lane {
    pub(super) fn new(
        writer: Box<dyn AnyWriter>,
        topic_id: Uuid,
        stored: Option<i64>,
        guard: Guard,
        now: Monotonic,
    ) -> Lane {
        Lane {
            writer: Some(writer),
            waiting: None,
            earlier: Vec::new(),
            topic_id,
            safe: stored,
            committed: None,
            announcement: None,
            is_announcing: false,
            is_paused: false,
            guard,
            last_put: now,
            timestamp: None,
        }
    }

    /// Notes that records go to the writer.
    pub(super) fn begin(&mut self, consumed: &Consumed, now: Monotonic) {
        self.last_put = now;
        if let Some(first) = consumed.records().next() {
            // If the first batch fails, its start is committed: `auto.offset.reset=latest` would skip it otherwise.
            // The offset goes back if the topic was truncated or created anew.
            self.safe = Some(self.safe.map_or(first.offset, |safe| safe.min(first.offset)));
            self.timestamp = Some(first.timestamp).filter(|ms| *ms >= 0);
        }
    }

    /// Takes the writer back with the offset that it has returned. Returns the records that have waited for it.
    pub(super) fn finish(&mut self, writer: Box<dyn AnyWriter>, safe: i64) -> Option<Consumed> {
        self.writer = Some(writer);
        self.advance(safe);
        self.waiting.take()
    }

    /// Keeps the batches that have one of these ascending offsets.
    pub(super) fn keep_held(&mut self, last: Option<Consumed>, held: &[i64]) {
        self.earlier.extend(last);
        self.earlier.retain(|batch| {
            let start = batch.records().next().map_or(i64::MAX, |first| first.offset);
            held.get(held.partition_point(|offset| *offset < start)).is_some_and(|offset| *offset < batch.end().offset)
        });
    }

    /// Notes that the target has everything below `safe`.
    pub(super) fn advance(&mut self, safe: i64) {
        self.safe = self.safe.map(|before| before.max(safe));
    }

    /// Takes back what the runtime has lent to a batch, and the writer's remark.
    pub(super) fn take_notes(&mut self, batch: &mut Batch) -> News {
        if let Some(remark) = batch.remark.take() {
            self.announcement = Some(remark);
            batch.announcement.clone_from(&self.announcement);
        }
        self.guard.take_back(std::mem::take(&mut batch.refusals))
    }

    /// Goes back to the first of the records that the target has refused in a row, even if a commit has passed it.
    pub(super) fn become_held(&mut self, place: &TopicPartition, barrier: i64, now: Monotonic) {
        let from = self.safe.map_or(barrier, |safe| safe.min(barrier));
        self.safe = Some(from);
        self.writer = None;
        self.guard.hold(place, from, now);
    }

    /// Notes the text that a writer has left in its batch. Returns whether it needs a commit.
    pub(super) fn announce(&mut self, text: Option<Arc<str>>, safe: i64) -> bool {
        if text != self.announcement {
            self.announcement = text;
            self.is_announcing = true;
            self.safe = self.safe.or(Some(safe));
        }
        self.is_announcing
    }

    /// Takes the writer if an empty batch that ends at `position` is due.
    pub(super) fn take_if_quiet(&mut self, now: Monotonic, position: i64) -> Option<Box<dyn AnyWriter>> {
        let writer = self.writer.take_if(|_| now - self.last_put >= QUIET)?;
        self.last_put = now;
        // Before its first record, the writer holds nothing back. An empty partition needs no commit.
        self.safe = self.safe.or((position > 0).then_some(position));
        Some(writer)
    }

    pub(super) fn uncommitted(&self) -> Option<i64> {
        self.safe.filter(|_| self.is_announcing || self.safe != self.committed)
    }

    pub(super) fn become_committed(&mut self) {
        self.committed = self.safe;
        self.is_announcing = false;
    }

    /// Returns the age of the last batch.
    pub(super) fn age_ms(&self, now: WallClock) -> u64 {
        self.timestamp.and_then(|ms| now.0.saturating_sub(ms).try_into().ok()).unwrap_or(0)
    }
}
