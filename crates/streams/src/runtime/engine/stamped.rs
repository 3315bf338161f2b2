//! How tasks with stamps take their records, and follow their watermarks.

use super::{Common, Engine, Input, Progress, Running, Turn};
use crate::chain::{ChangeHistory, Fault, RawRecord, TaskStamps};
use crate::runtime::time::{
    InputClock, InputRole, InputStep, RowTime, StampedRow, TaskTimeline, TimeReport, TimeRules, TimeSurvey, writer_id,
};
use crate::runtime::topics::TaskId;
use crate::stores::{CacheMemory, StateError, Store};
use crate::task::Task;
use std::io;
use std::ops::Bound;
use std::rc::Rc;

impl Common {
    /// Returns the stamps for the context of a task, if the application has stamps.
    pub(super) fn stamps(&self, group: usize) -> Option<TaskStamps> {
        let plan = &self.topology.0;
        let rules = self.time.as_ref().filter(|_| !plan.is_global(&plan.groups[group]))?;
        Some(TaskStamps::new(writer_id(&self.application, group), rules.stages.is_retimed(group)))
    }

    pub(super) fn timeline(&self, id: TaskId, task: &Task, inputs: &[Input]) -> Option<TaskTimeline> {
        let TimeRules { stages, orders_all, table_lead_ms, hosting, .. } = self.time.as_ref()?;
        let clock = |input: &Input| {
            let writers = stages.writers(writer_id(&self.application, id.group), &input.topic);
            let role = match (self.is_internal(&input.topic), stages.is_table(&input.topic)) {
                (true, _) if writers.is_empty() && !orders_all => InputRole::Feedback,
                (true, _) => InputRole::Repartition,
                (false, true) => InputRole::Table(stages.rank(&input.topic)),
                (false, false) => InputRole::Stream(stages.rank(&input.topic)),
            };
            InputClock::new(input.place(), role, writers, *table_lead_ms)
        };
        if hosting.joins_present_rows {
            // No result depends on an earlier row of the stream, so each keeps its own order.
            return Some(TaskTimeline::new(inputs.iter().map(clock).collect(), false, false));
        }
        let has_state = !task.stores.is_empty();
        // The new stamp of a result is the largest time so far, which depends on the order of the rows.
        let is_ordered = task.needs_order || if has_state { *orders_all } else { stages.is_retimed(id.group) };
        if let Some(stamps) = task.cx.stamps.as_ref().filter(|_| has_state) {
            let has_cache = task.stores.iter().any(|store| store.merges_changes());
            stamps
                .history
                .replace(Some(ChangeHistory { is_merging: has_cache || !is_ordered, ..ChangeHistory::default() }));
            stamps.keeps_cached_order.set(has_cache && task.stores.len() == 1);
        }
        Some(TaskTimeline::new(inputs.iter().map(clock).collect(), is_ordered, has_state))
    }
}

/// The parts of a task with stamps.
pub(super) struct StampedTask<'a> {
    task: &'a Task,
    stamps: &'a TaskStamps,
    timeline: &'a mut TaskTimeline,
    inputs: &'a mut [Input],
}

impl Running {
    pub(super) fn stamped(&mut self) -> Option<StampedTask<'_>> {
        let Running { task, inputs, timeline, .. } = self;
        Some(StampedTask { stamps: task.cx.stamps.as_ref()?, task, timeline: timeline.as_mut()?, inputs })
    }

    pub(super) fn time(&self) -> Option<(&TaskTimeline, &TaskStamps)> {
        self.timeline.as_ref().zip(self.task.cx.stamps.as_ref())
    }

    /// Whether a row that comes too early or too late can change a result.
    fn minds_time(&self) -> bool {
        self.task.has_windows() || self.timeline.as_ref().is_some_and(TaskTimeline::is_ordered)
    }
}

impl StampedTask<'_> {
    /// Reads and processes records until the task waits, the time is up, or the caches are full. Returns the number of steps.
    pub(super) fn run(&mut self, turn: Turn<'_>, memory: &CacheMemory) -> Result<usize, Fault> {
        self.release_deletions(turn);
        let mut steps = 0;
        while steps < turn.records && (steps == 0 || !memory.is_full() && !(turn.is_over)()) {
            let table = self.inputs.iter().position(|input| input.is_looked_up && input.has_next());
            let by_time = || self.timeline.next(|index| self.inputs[index].has_next());
            let row = match table.map_or_else(by_time, InputStep::Read) {
                InputStep::Process(row) => Some(row),
                InputStep::Read(index) => self.read(index)?,
                InputStep::Wait => break,
            };
            if let Some(row) = row {
                let order = row.order;
                self.process(row)?;
                // After a restart, all rows of an order count as done or none. So no commit may come between them.
                while self.timeline.is_ordered()
                    && let Some(row) = self.timeline.waiting.pop_until(order)
                {
                    self.process(row)?;
                }
            }
            steps += 1;
        }
        self.raise(self.timeline.next_watermark())?;
        Ok(steps)
    }

    pub(super) fn resume(self, index: usize, offset: i64, progress: &Progress, now: i64) {
        self.resume_history(progress, now);
        match &progress.stamped {
            Some(saved) => self.timeline.resume(index, offset, saved, self.stamps),
            None => {
                self.timeline.resume_unstamped(index, offset, progress.unstamped_time(now).unwrap_or(-1), self.stamps)
            }
        }
    }

    fn resume_history(&self, progress: &Progress, now: i64) {
        let Some(history) = &mut *self.stamps.history.borrow_mut() else { return };
        let has_rows = |store: &Rc<Store>| !store.page(&Bound::Unbounded, &Bound::Unbounded, 1).is_empty();
        let further = match &progress.stamped {
            // An offset with stamps and without a history counts as one of the present settings.
            Some(saved) if progress.history.is_none() && history.is_merging => 0..saved.stamp(),
            // If the task has not ordered its rows before, those in between come out with the later stamp.
            Some(saved) if self.timeline.is_ordered() => saved.watermark()..saved.stamp(),
            // These offsets were set before the first start.
            None if progress.time.is_none() && !self.task.stores.iter().any(has_rows) => return,
            _ => 0..0,
        };
        history.include(&progress.known_history(now).unwrap_or_default());
        history.include(&ChangeHistory::merging(further, now));
    }

    pub(super) fn note_commit(self) {
        self.timeline.note_commit(self.stamps);
    }

    /// A deletion at the end of its partition waits for a next row as long as any row waits for idle inputs.
    fn release_deletions(&mut self, turn: Turn<'_>) {
        for (index, Input { deletions, waiting, topic, partition, .. }) in self.inputs.iter_mut().enumerate() {
            if let Some(deletions) = deletions.as_mut().filter(|it| it.holds_all(waiting))
                && !(turn.has_more)(topic, *partition)
            {
                deletions.released_end = self.timeline.aged_end(index);
            }
        }
    }

    /// This and the next two functions are inlined, because each would otherwise copy the record once more.
    #[inline(always)]
    fn read(&mut self, index: usize) -> Result<Option<StampedRow>, Fault> {
        let (input, wall_clock) = (&mut self.inputs[index], self.task.cx.wall_clock.get());
        let Some(arrived) = input.waiting.pop_front() else { return Ok(None) };
        let time_of = |record: &RawRecord| {
            let usual = || input.extractor.extract(record.timestamp, input.time, wall_clock);
            self.task.peek_timestamp(input.source, record, usual)
        };
        let deletion_bound =
            input.deletions.as_mut().map_or(Ok(None), |it| it.bound(&arrived, &input.waiting, time_of))?;
        let time = RowTime { own: time_of(&arrived.record)?, deletion_bound };
        input.pass(arrived.record.offset);
        input.time = input.time.max(time.own);
        Ok(self.timeline.read(index, (arrived, time), self.stamps, wall_clock))
    }

    #[inline(always)]
    fn process(&mut self, row: StampedRow) -> Result<(), Fault> {
        // A task that has just begun to order its rows takes those before its origin at once. Older ones can still follow them.
        if self.timeline.is_ordered() && row.order > self.stamps.origin.get().0 {
            self.raise(row.order.stamp)?;
        }
        let displaced = self.timeline.begin(&row, self.stamps);
        let dropped = self.task.cx.dropped.get();
        self.pass_on(row)?;
        // A task that takes rows in any order has another result only if the row has missed its window.
        if self.timeline.is_ordered() || self.task.has_windows() && self.task.cx.dropped.get() > dropped {
            self.task.cx.behind_watermark.update(|count| count + displaced);
        }
        Ok(())
    }

    #[inline(always)]
    fn pass_on(&self, row: StampedRow) -> Result<(), Fault> {
        let (input, record) = (&self.inputs[row.input], row.record);
        let usual = || input.extractor.extract(record.timestamp, input.time, self.task.cx.wall_clock.get());
        // The error handler decides about a record without a time only now, in the commit that passes the record.
        let time =
            if row.has_time { Some(record.timestamp) } else { self.task.timestamp(input.source, &record, usual)? };
        let Some(timestamp) = time else { return Ok(()) };
        self.task.process(input.source, RawRecord { timestamp, ..record })?;
        self.task.punctuate(false)
    }

    fn raise(&mut self, watermark: i64) -> Result<(), Fault> {
        if watermark > self.timeline.watermark() {
            self.task.close_behind(watermark)?;
            self.timeline.raise(watermark, self.stamps);
        }
        Ok(())
    }
}

impl Engine {
    pub(in crate::runtime) fn learn_time(&mut self, survey: &TimeSurvey<'_>) {
        let Some(rules) = &self.common.time else { return };
        if let Some(gate) = &mut self.gate {
            gate.learn(survey);
            self.tasks.values_mut().flat_map(|running| &mut running.inputs).for_each(|input| input.follow(gate));
        }
        for (id, running) in &mut self.tasks {
            if let Some(StampedTask { stamps, timeline, inputs, .. }) = running.stamped() {
                timeline.learn(survey, writer_id(&self.common.application, id.group), rules.idle_ms, stamps);
                timeline.note_wait(|index| !inputs[index].waiting.is_empty(), survey.now(), rules.idle_ms);
            }
        }
    }

    /// Whether all inputs of all tasks are idle, and none has a record that waits.
    pub(in crate::runtime) fn is_idle(&self) -> bool {
        let is_read = |running: &Running| running.inputs.iter().all(|input| input.waiting.is_empty());
        self.tasks.values().all(|running| running.timeline.iter().all(|it| it.is_idle() && is_read(running)))
    }

    /// Deletes the windows that watermarks have passed. The caches have been flushed.
    pub(super) fn expire(&self) -> Result<(), Fault> {
        for Running { task, timeline, .. } in self.tasks.values() {
            let Some(timeline) = timeline else { continue };
            task.stores.iter().try_for_each(|store| store.expire_behind(&task.cx, timeline.watermark()))?;
        }
        Ok(())
    }

    /// Moves waiting rows to disk until the others take at most `bytes_max`, and returns what they take. Nothing may be committed
    /// after an error.
    pub(in crate::runtime) fn spill(&mut self, bytes_max: usize) -> Result<usize, StateError> {
        let Some(TimeRules { spill_dir, .. }) = &self.common.time else { return Ok(0) };
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StateError::Full { path: spill_dir.clone() },
            _ => StateError::Failed { path: spill_dir.clone(), reason: error.to_string() },
        };
        let timelines = self.tasks.values_mut().flat_map(|running| &mut running.timeline);
        let mut all: Vec<_> = timelines.map(|timeline| &mut timeline.waiting).collect();
        all.iter().try_for_each(|waiting| waiting.check()).map_err(failed)?;
        while all.iter().map(|waiting| waiting.bytes()).sum::<usize>() > bytes_max
            && let Some(largest) = all.iter_mut().max_by_key(|waiting| waiting.bytes())
        {
            largest.spill(spill_dir).map_err(failed)?;
        }
        Ok(all.iter().map(|waiting| waiting.bytes()).sum())
    }

    pub(in crate::runtime) fn time_report(&self) -> TimeReport {
        let minding = self.tasks.values().filter(|running| running.minds_time());
        let mut waits = minding.filter_map(|running| running.timeline.as_ref()?.waits_for.clone());
        TimeReport {
            waits_for: self.gate.as_ref().and_then(|gate| gate.waits_for.clone()).or_else(|| waits.next()),
            behind_watermark: self.counts().behind_watermark,
        }
    }
}
