//! What the tasks of a worker show of themselves.

use super::{Common, Engine, Input, Running};
use crate::runtime::port::{Counts, InputReport, StoreReport, TaskReport};
use crate::runtime::topics::TaskId;
use crate::stores::Store;
use std::rc::Rc;

impl Running {
    fn processed(&self) -> u64 {
        self.inputs.iter().map(|input| input.processed).sum()
    }

    fn repartitioned(&self, common: &Common) -> u64 {
        self.inputs.iter().filter(|input| common.is_internal(&input.topic)).map(|input| input.processed).sum()
    }

    /// Keeps what the task has done.
    pub(super) fn end(self, common: &Common, counts: &mut Counts) {
        counts.processed += self.processed();
        counts.repartitioned += self.repartitioned(common);
        counts.dropped += self.task.cx.dropped.get();
        counts.behind_watermark += self.task.cx.behind_watermark.get();
        counts.closed += 1;
    }
}

impl Engine {
    /// Returns what all tasks of this worker have done.
    pub(in crate::runtime) fn counts(&self) -> Counts {
        let sum = |count: fn(&Running) -> u64| self.tasks.values().map(count).sum::<u64>();
        Counts {
            processed: self.ended.processed + sum(Running::processed),
            repartitioned: self.ended.repartitioned
                + self.tasks.values().map(|it| it.repartitioned(&self.common)).sum::<u64>(),
            dropped: self.ended.dropped + sum(|running| running.task.cx.dropped.get()),
            behind_watermark: self.ended.behind_watermark + sum(|running| running.task.cx.behind_watermark.get()),
            opened: self.ended.closed + sum(|_| 1),
            closed: self.ended.closed,
        }
    }

    /// Returns what the tasks look like now. `lag` returns how many records of a partition were not read yet.
    pub(in crate::runtime) fn report(&self, lag: &dyn Fn(&str, i32) -> Option<i64>) -> Vec<TaskReport> {
        let report = |(id, running): (&TaskId, &Running)| {
            let input = |input: &Input| InputReport {
                topic: input.topic.clone(),
                partition: input.partition,
                processed: input.processed,
                position: input.next,
                lag: lag(&input.topic, input.partition),
            };
            let inputs = running.inputs.iter().map(input).collect();
            let store = |store: &Rc<Store>| StoreReport {
                name: store.spec.name.clone(),
                kind: store.spec.kind,
                in_memory: store.spec.in_memory,
                is_cached: store.is_cached(),
                uncommitted: store.uncommitted(),
                rates: store.rates(self.wall_clock),
            };
            let stores = running.task.stores.iter().map(store).collect();
            TaskReport { id: *id, dropped: running.task.cx.dropped.get(), inputs, stores }
        };
        self.tasks.iter().map(report).collect()
    }
}
