//! How the tasks of a worker take turns at processing records.

use super::{Engine, Idling, Running};
use crate::chain::Fault;
use crate::stores::CacheMemory;
use std::ops::Bound;

/// The limits of one run of the tasks.
#[derive(Clone, Copy)]
pub(in crate::runtime) struct Turn<'a> {
    /// Most records of one task.
    pub(in crate::runtime) records: usize,
    /// Returns whether the broker may have records of a partition that were not read yet.
    pub(in crate::runtime) has_more: &'a dyn Fn(&str, i32) -> bool,
    /// Returns whether the time is up. It is called after each record, so a run processes at least one.
    pub(in crate::runtime) is_over: &'a dyn Fn() -> bool,
}

impl Running {
    /// Processes records, unless the task waits. It stops early if the time is up, if the caches are full, or if a partition has no
    /// record left, for which it may have to wait. Returns how many there were.
    fn run(&mut self, turn: Turn<'_>, idling: Idling, memory: &CacheMemory) -> Result<usize, Fault> {
        if self.waits(idling, turn.has_more) {
            return Ok(0);
        }
        for done in 0..turn.records {
            let Some((index, record)) = self.queues.pop() else { return Ok(done) };
            let (offset, timestamp) = (record.offset, record.timestamp);
            self.task.process(self.inputs[index].source, record)?;
            self.task.punctuate(false)?;
            let input = &mut self.inputs[index];
            input.pass(offset);
            (input.is_queued, input.time) = (false, input.time.max(Some(timestamp)));
            self.advance(index)?;
            if memory.is_full() || !self.inputs[index].is_queued || (turn.is_over)() {
                return Ok(done + 1);
            }
        }
        Ok(turn.records)
    }
}

impl Engine {
    /// Processes records of each task that can go on, until the time is up. Returns the largest number of one task.
    pub(in crate::runtime) fn run(&mut self, turn: Turn<'_>) -> Result<usize, Fault> {
        let first = self.interrupted.take().map_or(Bound::Unbounded, Bound::Excluded);
        let mut most = 0;
        for (id, running) in self.tasks.range_mut((first, Bound::Unbounded)) {
            most = most.max(running.caught(|running| running.run(turn, self.common.idling, &self.memory))?);
            running.task.cx.put_down();
            if most > 0 && (turn.is_over)() {
                self.interrupted = Some(*id);
                break;
            }
        }
        self.relieve()?;
        // The tasks up to the interrupted one may have records.
        if most == 0 && first != Bound::Unbounded { self.run(turn) } else { Ok(most) }
    }

    /// Hands changes on before the next commit if the caches are full: all that wait in the store that has most of them. Kafka Streams
    /// does the same with all changes of a store as soon as the oldest one has to leave the cache.
    fn relieve(&self) -> Result<(), Fault> {
        while self.memory.is_full() {
            let stores = self
                .tasks
                .values()
                .flat_map(|running| running.task.stores.iter().map(|store| (store.waiting(), store, &running.task.cx)));
            match stores.max_by_key(|(waiting, ..)| *waiting) {
                Some((1.., store, cx)) => cx.catch(|| store.flush(cx))?,
                Some(_) | None => return Ok(()),
            }
        }
        Ok(())
    }
}
