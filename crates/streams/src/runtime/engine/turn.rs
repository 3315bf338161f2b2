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
    /// record left, for which it may have to wait. Records with a time behind `until` stay. Returns how many there were.
    fn run(&mut self, turn: Turn<'_>, idling: Idling, memory: &CacheMemory, until: i64) -> Result<usize, Fault> {
        if let Some(mut stamped) = self.stamped() {
            return stamped.run(turn, memory);
        }
        if self.waits(idling, turn.has_more) {
            return Ok(0);
        }
        for done in 0..turn.records {
            let is_due = until == i64::MAX || self.queues.next_time() <= Some(until);
            let Some((index, record)) = is_due.then(|| self.queues.pop()).flatten() else { return Ok(done) };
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
        for (id, running) in self.tasks.range_mut((first, Bound::Unbounded)).filter(|(_, it)| !it.is_aligned) {
            most = most.max(running.caught(|running| running.run(turn, self.common.idling, &self.memory, i64::MAX))?);
            running.task.cx.put_down();
            if most > 0 && (turn.is_over)() {
                self.interrupted = Some(*id);
                break;
            }
        }
        if let Some(skew_ms) = self.common.skew_max_ms {
            most = most.max(self.run_aligned(turn, skew_ms)?);
        }
        self.relieve()?;
        // The tasks up to the interrupted one may have records.
        if most == 0 && first != Bound::Unbounded { self.run(turn) } else { Ok(most) }
    }

    /// Runs the aligned tasks, always the one with the oldest record, until it is `skew_ms` ahead of the next one. All of them wait
    /// while the broker has records for one that has none. Returns the number of records.
    fn run_aligned(&mut self, turn: Turn<'_>, skew_ms: i64) -> Result<usize, Fault> {
        let mut done = 0;
        loop {
            let mut due = Vec::new();
            for running in self.tasks.values_mut().filter(|running| running.is_aligned) {
                if running.inputs.iter().any(|it| !it.is_queued && (turn.has_more)(&it.topic, it.partition)) {
                    return Ok(done);
                }
                due.extend(running.queues.next_time().map(|time| (time, running)));
            }
            due.sort_by_key(|(time, _)| *time);
            let until = due.get(1).map_or(i64::MAX, |(time, _)| time.saturating_add(skew_ms));
            let Some((_, oldest)) = due.first_mut() else { return Ok(done) };
            let rest = Turn { records: turn.records - done, ..turn };
            let more = oldest.caught(|running| running.run(rest, self.common.idling, &self.memory, until))?;
            oldest.task.cx.put_down();
            done += more;
            if more == 0 || done == turn.records || self.memory.is_full() || (turn.is_over)() {
                return Ok(done);
            }
        }
    }

    /// Hands changes on before the next commit if the caches are full: all that wait in the task that has most of them. A join must
    /// not be left with a change of one side whose partner on the other side still waits.
    fn relieve(&self) -> Result<(), Fault> {
        while self.memory.is_full() {
            let tasks = self.tasks.values().map(|running| &running.task);
            let tasks = tasks.map(|task| (task.stores.iter().map(|store| store.waiting()).sum::<usize>(), task));
            match tasks.max_by_key(|(waiting, _)| *waiting) {
                Some((1.., task)) => task.cx.catch(|| task.empty_caches())?,
                Some(_) | None => return Ok(()),
            }
        }
        Ok(())
    }
}
