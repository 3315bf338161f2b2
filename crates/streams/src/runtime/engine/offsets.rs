//! The offsets that tasks commit, and from which they go on.

use super::{Engine, Progress, Running, expired, stamped};
use crate::runtime::time::SavedTime;
use ottla_client::{Committed, TopicPartition};
use std::collections::BTreeMap;

impl Engine {
    /// Has a task go on from a committed offset, with the times that it had there.
    pub(in crate::runtime) fn resume(&mut self, place: &TopicPartition, committed: &Committed) {
        let id = self.common.shape.task_of(&place.topic, place.partition);
        let Some(running) = id.and_then(|id| self.tasks.get_mut(&id)) else { return };
        let progress = Progress::decode(&committed.metadata);
        let cx = &running.task.cx;
        // With stamps, `time` also covers rows that were read and have not had their turn.
        let reached = progress.stamped.as_ref().map(SavedTime::stamp).or(progress.time);
        cx.stream_time.set(cx.stream_time.get().max(reached.unwrap_or(-1)));
        for (store, time) in &progress.closed {
            cx.close_until(store, cx.closed_until(store).max(*time));
        }
        cx.has_closed.set(false);
        running.task.stores.iter().for_each(|store| expired::resume_loss(cx, store));
        if let Some(index) = running.input(&place.topic, place.partition) {
            let input = &mut running.inputs[index];
            (input.next, input.time) = (Some(committed.offset), progress.time);
            running
                .stamped()
                .into_iter()
                .for_each(|task| task.resume(index, committed.offset, &progress, self.wall_clock));
        }
    }

    /// Moves positions behind what is not for tasks, such as the ends of transactions, so that a group that has processed all has no
    /// lag. `position` returns the offset that a partition hands out next: tasks have taken in all records before it, and if none of
    /// them waits, all are processed.
    pub(in crate::runtime) fn pass(&mut self, position: &dyn Fn(&TopicPartition) -> Option<i64>) {
        for Running { inputs, timeline, .. } in self.tasks.values_mut() {
            for (index, input) in inputs.iter_mut().enumerate().filter(|(_, it)| !it.is_queued && it.waiting.is_empty())
            {
                let Some(position) = position(&input.place()) else { continue };
                // The offset of a partition without records also carries a watermark.
                if (input.next.is_some() || timeline.is_some()) && Some(position) > input.next {
                    (input.next, input.is_changed) = (Some(position), true);
                }
                timeline.iter_mut().for_each(|timeline| timeline.reach(index, position));
            }
        }
    }

    /// Returns up to where partitions are processed: those that have changed since the last commit, or all.
    pub(in crate::runtime) fn offsets(&self, all: bool) -> BTreeMap<TopicPartition, Committed> {
        let mut offsets = BTreeMap::new();
        for running @ Running { task, inputs, .. } in self.tasks.values() {
            let time = running.time();
            let all =
                all || task.cx.has_closed.get() || time.is_some_and(|(timeline, stamps)| timeline.is_changed(stamps));
            for (index, input) in inputs.iter().enumerate().filter(|(_, input)| all || input.is_changed) {
                let Some(next) = input.next else { continue };
                let (offset, stamped) = time.map(|(timeline, stamps)| timeline.save(index, next, stamps)).unzip();
                let offset = offset.unwrap_or(next);
                let history = time.and_then(|(_, stamps)| Some(stamps.history.borrow().as_ref()?.at(self.wall_clock)));
                let closed = task.cx.closed.borrow().clone();
                let progress = Progress { time: input.time, closed, seals: BTreeMap::new(), history, stamped };
                let committed = Committed { offset, leader_epoch: None, metadata: progress.encode() };
                offsets.insert(input.place(), committed);
            }
        }
        offsets
    }

    /// Whether a processor wants a commit now.
    pub(in crate::runtime) fn asks_for_commit(&self) -> bool {
        self.tasks.values().any(|running| running.task.cx.asks_for_commit.get())
    }

    /// The offsets are committed.
    pub(in crate::runtime) fn committed(&mut self) {
        for running in self.tasks.values_mut() {
            running.task.cx.has_closed.set(false);
            running.task.cx.asks_for_commit.set(false);
            running.inputs.iter_mut().for_each(|input| input.is_changed = false);
            running.stamped().into_iter().for_each(stamped::StampedTask::note_commit);
        }
    }
}
