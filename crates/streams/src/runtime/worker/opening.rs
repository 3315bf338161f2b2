//! How a worker begins with its tasks.

use super::{PAUSE, Worker};
use crate::runtime::StreamsError;
use crate::runtime::engine::{Restoring, ShortenedChangelog, saved_time};
use crate::runtime::settings::Role;
use crate::runtime::state::{Open, Restorer};
use crate::runtime::topics::{TaskId, integrity};
use crate::runtime::writer::Ending;
use ottla_client::admin::{LogOffsets, Producers};
use ottla_client::{At, Committed, ConsumeError, Partitions, Position, Start, TopicPartition};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

impl Worker {
    /// Opens the tasks that this member has but does not run, with the state that their changelogs have. The other tasks go on
    /// while a follower restores one that is far behind.
    pub(super) async fn open(&mut self) -> Result<(), StreamsError> {
        let now = self.shared.host.clock.monotonic();
        // If partitions are lost, an event will say which ones.
        if self.open_at.is_none_or(|at| now < at) || self.consumer.committer().is_none() {
            return Ok(());
        }
        let mut missing = self.tasks(&self.assigned);
        missing.retain(|task| !self.engine.runs(*task));
        let restoring: BTreeSet<TaskId> = self.shared.moves.restoring().into_keys().collect_tree();
        if missing.is_subset(&restoring) {
            self.open_at = (!missing.is_empty()).then_some(now + PAUSE);
            return Ok(());
        }
        // The other tasks rest while state is read here, and a transaction must not wait for that.
        if self.commit().await? == Ending::Void {
            return Ok(());
        }
        let (mut opened, mut stores) = (BTreeSet::new(), Vec::new());
        for task in missing.difference(&restoring) {
            if let Some(restoring) = self.engine.open(*task)? {
                stores.extend(restoring.into_iter().map(|restoring| (*task, restoring)));
                opened.insert(*task);
            }
        }
        self.stop_answering();
        let shared = self.shared.clone();
        let restored = shared.unless_ended(self.number, Box::pin(self.restore(&mut opened, stores))).await;
        let Some(Ok(committed)) = restored else {
            // A task must not run with a part of its state.
            opened.iter().for_each(|task| self.engine.close(*task));
            self.open_at = Some(now + PAUSE);
            return restored.and_then(Result::err).map_or(Ok(()), restore_failed);
        };
        self.open_at = (opened != missing).then_some(now + PAUSE);
        self.begin(&opened, &committed);
        Ok(())
    }

    /// Returns the partitions of this member that tasks read.
    fn places(&self, tasks: &BTreeSet<TaskId>) -> Partitions {
        let is_read = |place: &&TopicPartition| !self.tasks(&[(*place).clone()].into()).is_disjoint(tasks);
        self.assigned.iter().filter(is_read).cloned().collect_tree()
    }

    /// Reads what the stores of tasks lack, if it is little. Other tasks are left to a follower, and are not open any more. Returns
    /// the committed offsets of those that are.
    async fn restore(
        &mut self,
        opened: &mut BTreeSet<TaskId>,
        stores: Vec<(TaskId, Restoring)>,
    ) -> Result<BTreeMap<TopicPartition, Committed>, StreamsError> {
        let places = self.places(opened);
        if places.is_empty() {
            return Ok(BTreeMap::new());
        }
        let mut committed = self.consumer.committed(&places).await?;
        let shared = self.shared.clone();
        self.ends.ledger = integrity::verify(&shared, &self.consumer, opened, &mut committed).await?;
        let restorer = Restorer::new(&shared);
        let task_of: BTreeMap<TopicPartition, TaskId> =
            stores.iter().map(|(task, restoring)| (restoring.changelog.clone(), *task)).collect_tree();
        let stores = stores.into_iter().map(|(_, restoring)| restoring).collect();
        let mut open = restorer.find(stores, &committed).await?;
        for (place, open) in open.iter().filter(|(_, open)| open.lacks_start()) {
            let Some(task) = task_of.get(place) else { continue };
            self.note_shortened(*task, place, open, &committed).await?;
        }
        // Rows in memory cannot be handed over.
        let is_far = |open: &Open| !open.store.spec.in_memory && open.lag() > shared.options.acceptable_lag;
        let mut far: BTreeMap<TaskId, i64> = BTreeMap::new();
        for (place, open) in open.iter().filter(|(_, open)| is_far(open)) {
            task_of.get(place).into_iter().for_each(|task| *far.entry(*task).or_default() += open.lag());
        }
        open.retain(|place, _| task_of.get(place).is_none_or(|task| !far.contains_key(task)));
        opened.retain(|task| !far.contains_key(task));
        self.leave_to_follower(&far);
        restorer.read(open, &self.consumer).await?;
        Ok(committed)
    }

    async fn note_shortened(
        &self,
        task: TaskId,
        place: &TopicPartition,
        open: &Open,
        committed: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), StreamsError> {
        let takes_up_stamps =
            self.shared.common.time.is_some() && committed.values().any(|it| saved_time(&it.metadata).is_none());
        if !takes_up_stamps || open.store.spec.kind.kept().is_none() {
            return Ok(());
        }
        let admin = self.shared.clients.of(Role::Restore).admin();
        let (mut begins_at, mut written_at) = (None, None);
        if open.lag() == 0 {
            let mut found = admin.describe(Producers::of([place.clone()])).await?;
            written_at = found.remove(place).transpose()?.iter().flatten().map(|it| it.last_timestamp_ms).max();
        } else {
            let mut found = admin.describe(LogOffsets::of([place.clone()], At::Time(0))).await?;
            begins_at = found.remove(place).transpose()?.flatten().and_then(|first| first.timestamp).or(Some(i64::MAX));
        }
        let additional_retention_ms = self.shared.options.topics.additional_retention_ms;
        let changelog = ShortenedChangelog { store: &open.store, begins_at, written_at, additional_retention_ms };
        Ok(self.engine.note_expiry(task, &changelog, committed)?)
    }

    /// Lets go of tasks, of which so many changes are missing.
    fn leave_to_follower(&mut self, tasks: &BTreeMap<TaskId, i64>) {
        // Their records would be read and dropped until the tasks are open.
        let places = self.places(&tasks.keys().copied().collect_tree());
        self.consumer.pause(&places);
        self.paused.retain(|place| !places.contains(place));
        for (task, lag) in tasks {
            tracing::info!(%task, lag, "the state of a task is restored while other tasks go on");
            self.engine.close(*task);
            self.shared.moves.restore(*task, *lag);
        }
    }

    /// Has open tasks read their partitions. Records that came before a task was open were not taken in. They come again, from the
    /// position that the state has.
    fn begin(&mut self, opened: &BTreeSet<TaskId>, committed: &BTreeMap<TopicPartition, Committed>) {
        let places = self.places(opened);
        for place in &places {
            if let Some(committed) = committed.get(place) {
                self.engine.resume(place, committed);
                self.resets.extend(committed.metadata.is_empty().then(|| (place.clone(), committed.offset)));
                self.consumer
                    .seek_to(place, Position { offset: committed.offset, leader_epoch: committed.leader_epoch });
            } else {
                self.consumer
                    .seek(place, self.first.get(place).map_or(Start::Committed, |first| Start::Offset(*first)));
            }
        }
        self.paused.retain(|place| !places.contains(place));
        self.consumer.resume(&places);
        self.shared.moves.run(opened.iter().copied());
    }
}

/// Returns the error, unless a changelog has lost records. Its store is empty then, and the next attempt restores it anew.
fn restore_failed(error: StreamsError) -> Result<(), StreamsError> {
    if matches!(error, StreamsError::Consume(ConsumeError::OutOfRange { .. })) { Ok(()) } else { Err(error) }
}
