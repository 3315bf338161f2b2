//! Changes of topics while the application runs: new partitions, new topics that match a pattern, and lost ones.

use super::joining::topics_of;
use super::{Shared, TICK, Worker};
use crate::runtime::settings::Role;
use crate::runtime::writer::Ending;
use crate::runtime::{IntegrityError, ShapeError, StreamsError, topics};
use ottla_client::{DataLoss, LossKind, TopicPartition};
use ottla_host::Monotonic;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Time between two looks at the topics, unless `metadata.max.age.ms` says something else.
const METADATA_AGE_MS: u64 = 300_000;
/// Longest time between two descriptions of the application's own topics.
const WATCH_INTERVAL: Duration = Duration::from_secs(10);

/// What a worker knows of the topics that match.
pub(super) struct Matching {
    look_at: Monotonic,
    /// How often topics had changed when its tasks began.
    changes: usize,
    /// Whether an input has got more partitions.
    has_grown: Rc<Cell<bool>>,
}

impl Matching {
    /// The start has just looked.
    pub(super) fn new(shared: &Shared) -> Matching {
        let look_at = shared.host.clock.monotonic() + metadata_age(shared);
        Matching { look_at, changes: shared.common.shape.changes(), has_grown: Rc::default() }
    }
}

fn metadata_age(shared: &Shared) -> Duration {
    let age = shared.given.of_client(Role::Consumer, "metadata.max.age.ms").and_then(|text| text.parse().ok());
    Duration::from_millis(age.unwrap_or(METADATA_AGE_MS))
}

impl Worker {
    /// Runs tasks until the application stops or loses a topic. The watch runs beside them, because a write to a deleted topic waits.
    pub(super) async fn run_watched(&mut self) -> Result<(), StreamsError> {
        let shared = self.shared.clone();
        let has_grown = self.matching.has_grown.clone();
        let watch = topics::integrity::watch(&shared, metadata_age(&shared).clamp(TICK, WATCH_INTERVAL), &has_grown);
        tokio::select! {
            biased;
            error = Box::pin(watch) => Err(error.into()),
            ended = self.run_on() => ended,
        }
    }

    /// Fails if the consumer has gone back in a source whose records the state contains, because the log was replaced or truncated.
    pub(super) fn check_received(&self, place: &TopicPartition, offset: i64) -> Result<(), StreamsError> {
        let task = self.shared.common.shape.task_of(&place.topic, place.partition);
        let ledger = self.ends.ledger.as_ref().filter(|_| task.is_some_and(|task| self.engine.runs(task)));
        Ok(ledger.map_or(Ok(()), |ledger| ledger.check_received(place, offset))?)
    }

    /// Fails if the consumer has passed deleted records that a running task needs. Other deleted records are counted.
    pub(super) fn check_unread(&mut self) -> Result<(), IntegrityError> {
        let Shared { common, options, unread, .. } = &*self.shared;
        for DataLoss { place, kind, consumed_to, reset_to, .. } in self.consumer.take_losses() {
            let runs = common.shape.task_of(&place.topic, place.partition).is_some_and(|task| self.engine.runs(task));
            if kind != LossKind::Skipped || !runs || self.resets.get(&place) == Some(&consumed_to) {
                continue;
            }
            if options.topics.check_level.needs_all_records(common.is_internal(&place.topic)) {
                return Err(IntegrityError::Unread { place, first: consumed_to, last: reset_to - 1 });
            }
            unread.fetch_add(reset_to.abs_diff(consumed_to), Ordering::Relaxed);
        }
        Ok(())
    }

    /// Has the tasks begin again with the present inputs, if these have changed. The first worker of the process looks, and the
    /// others follow it. The group shares the new partitions out when its leader has seen them too.
    pub(super) async fn follow_topics(&mut self) -> Result<(), StreamsError> {
        self.look_for_topics().await?;
        let changes = self.shared.common.shape.changes();
        if self.matching.changes == changes || self.commit().await? == Ending::Void {
            return Ok(());
        }
        // All that was processed is committed, and all else is read again from there.
        self.stop_answering();
        self.engine.close_all();
        self.open_at = Some(self.shared.host.clock.monotonic());
        self.consumer.subscribe(topics_of(&self.shared.common));
        self.consumer.rejoin("the inputs have changed");
        self.matching.changes = changes;
        Ok(())
    }

    async fn look_for_topics(&mut self) -> Result<(), StreamsError> {
        let shared = self.shared.clone();
        let now = shared.host.clock.monotonic();
        let is_due = now >= self.matching.look_at && shared.common.topology.0.patterns().next().is_some();
        if self.number != 0 || !(self.matching.has_grown.take() || is_due) {
            return Ok(());
        }
        self.matching.look_at = now + metadata_age(&shared);
        let common = &shared.common;
        let plan = &common.topology.0;
        match topics::prepare(shared.clients.of(Role::Admin), &shared.host, plan, &common.application, &shared.options)
            .await
        {
            Ok(shape) => {
                if common.shape.replace(shape) {
                    tracing::info!(topics = ?topics_of(common), "the inputs have changed: tasks begin again");
                }
                Ok(())
            }
            // The new topics do not fit the others, and waiting does not change that.
            Err(
                error @ (StreamsError::Shape(ShapeError::Unlike { .. } | ShapeError::Twice { .. })
                | StreamsError::Partitions { .. }
                | StreamsError::Integrity(_)),
            ) => Err(error),
            Err(error) => {
                tracing::warn!(%error, "new topics and partitions are looked for again later");
                Ok(())
            }
        }
    }
}
