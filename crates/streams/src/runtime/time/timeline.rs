//! The time of one task: which input it reads next, which row has its turn, and its watermark.

use super::clock::{ArrivedRecord, InputClock, RowTime};
use super::planted::TimeBug;
use super::saved::{SavedTask, SavedTime};
use super::survey::TimeSurvey;
use super::waiting::{StampedRow, WaitingRows};
use crate::chain::{RawRecord, RowOrder, TaskStamps};
use std::collections::VecDeque;

/// A wait is reported when it has lasted so much longer than a partition needs to become idle.
pub(super) const REPORT_AFTER_MS: i64 = 3000;

/// What a task does next.
pub(in crate::runtime) enum InputStep {
    Process(StampedRow),
    /// It takes the next record of this input.
    Read(usize),
    Wait,
}

pub(in crate::runtime) struct TaskTimeline {
    inputs: Vec<InputClock>,
    pub(in crate::runtime) waiting: WaitingRows,
    /// Whether rows wait for their turn. Then a row that was read is done if and only if it stands at or before the task's origin.
    is_ordered: bool,
    /// Whether results depend on earlier rows. They have the order of the latest row then, so the changes of a key never go back.
    has_state: bool,
    watermark: i64,
    /// The largest stamp of the rows that no longer wait for idle inputs.
    aged_stamp: i64,
    /// The largest stamp after each probe that has not aged yet, with the time at which that probe has ended.
    largest_at: VecDeque<(i64, i64)>,
    /// A time, and the largest stamp at that time, which the watermark has not reached yet.
    held_since: Option<(i64, i64)>,
    pub(in crate::runtime) waits_for: Option<String>,
    committed: Option<SavedTask>,
}

impl TaskTimeline {
    pub(in crate::runtime) fn new(inputs: Vec<InputClock>, is_ordered: bool, has_state: bool) -> TaskTimeline {
        TaskTimeline {
            waiting: WaitingRows::new(inputs.len()),
            inputs,
            is_ordered: is_ordered && !TimeBug::NoOrder.is_planted(),
            has_state,
            watermark: -1,
            aged_stamp: -1,
            largest_at: VecDeque::new(),
            held_since: None,
            waits_for: None,
            committed: None,
        }
    }

    pub(in crate::runtime) fn watermark(&self) -> i64 {
        self.watermark
    }

    pub(in crate::runtime) fn is_ordered(&self) -> bool {
        self.is_ordered
    }

    /// Returns the order up to which no row of any input is missing.
    fn bound(&self) -> RowOrder {
        self.inputs.iter().map(|input| input.bound(self.aged_stamp)).min().unwrap_or(RowOrder::FIRST)
    }

    fn largest(&self) -> i64 {
        self.inputs.iter().map(|input| input.largest).max().unwrap_or(-1)
    }

    /// Returns the input that holds the others back.
    fn slowest(&self) -> Option<usize> {
        let busy = self.inputs.iter().enumerate().filter(|(_, input)| !input.is_idle());
        busy.min_by_key(|(_, input)| input.bound(self.aged_stamp)).map(|(index, _)| index)
    }

    /// An input that is ahead of the slowest is not read, so its records stay with the broker instead of waiting here.
    #[inline(always)]
    pub(in crate::runtime) fn next(&mut self, has_records: impl Fn(usize) -> bool) -> InputStep {
        if !self.is_ordered && self.inputs.len() == 1 {
            return if has_records(0) { InputStep::Read(0) } else { InputStep::Wait };
        }
        if let Some(row) = self.waiting.pop_until(self.bound()) {
            return InputStep::Process(row);
        }
        let slowest = self.slowest().filter(|index| has_records(*index));
        let mut others = (0..self.inputs.len()).filter(|index| has_records(*index));
        let woken = others.find(|index| !self.is_ordered && slowest.is_none() || self.inputs[*index].is_idle());
        woken.or(slowest).map_or(InputStep::Wait, InputStep::Read)
    }

    /// Takes the next record of an input. Returns it if it has its turn at once.
    #[inline(always)]
    pub(in crate::runtime) fn read(
        &mut self,
        index: usize,
        (arrived, time): (ArrivedRecord, RowTime),
        stamps: &TaskStamps,
        wall_clock: i64,
    ) -> Option<StampedRow> {
        let input = &mut self.inputs[index];
        let (order, is_foreign) = input.stamp(&arrived, time, wall_clock)?;
        let record = RawRecord { timestamp: time.own.unwrap_or(arrived.record.timestamp), ..arrived.record };
        if record.offset < input.aged_end {
            self.aged_stamp = self.aged_stamp.max(order.stamp);
        }
        let is_passed = order <= stamps.origin.get().0;
        if is_passed && !is_foreign && input.was_read(record.offset) && !TimeBug::RepeatedRows.is_planted() {
            return None;
        }
        let row = StampedRow { order, input: index, is_foreign, has_time: time.own.is_some(), record };
        if !self.is_ordered || is_passed || order <= self.bound() && self.waiting.is_all_behind(order) {
            return Some(row);
        }
        self.waiting.push(&row);
        None
    }

    /// Returns the offset before which the records of an input no longer wait for idle inputs.
    pub(in crate::runtime) fn aged_end(&self, index: usize) -> i64 {
        self.inputs[index].aged_end
    }

    /// Notes that an input has no record before an offset.
    pub(in crate::runtime) fn reach(&mut self, index: usize, offset: i64) {
        self.inputs[index].reach(offset);
    }

    /// Returns the watermark that the inputs allow.
    pub(in crate::runtime) fn next_watermark(&self) -> i64 {
        self.waiting.first().map_or(i64::MAX, |first| first.stamp).min(self.bound().stamp)
    }

    /// Raises the watermark, after the windows that it closes were emitted.
    pub(in crate::runtime) fn raise(&mut self, watermark: i64, stamps: &TaskStamps) {
        self.watermark = watermark;
        self.move_origin(RowOrder::before(watermark), stamps);
    }

    #[inline]
    fn move_origin(&self, order: RowOrder, stamps: &TaskStamps) {
        if order > stamps.origin.get().0 || !self.has_state && !self.is_ordered {
            stamps.origin.set((order, 0));
        }
    }

    /// Makes a row the one at hand. Returns how many further rows of its input have got a later time than their own.
    #[inline(always)]
    pub(in crate::runtime) fn begin(&mut self, row: &StampedRow, stamps: &TaskStamps) -> u64 {
        if row.is_foreign {
            self.inputs[row.input].note_foreign_done(row.record.offset, row.order);
        }
        stamps.begin_row(row.order.stamp.max(self.watermark));
        stamps.row_order.set(row.order);
        self.move_origin(row.order, stamps);
        let input = &mut self.inputs[row.input];
        if !self.is_ordered {
            stamps.note_gap(
                if input.is_feedback() { row.order.stamp } else { stamps.row() }..stamps.origin.get().0.stamp,
            );
        }
        // A row with the time 0 holds at any time.
        let is_behind = (1..self.watermark).contains(&input.source_stamp(row.order)) && !input.is_feedback();
        std::mem::take(&mut input.displaced).max(is_behind.into())
    }

    /// Takes in a probe. `writer` is the task's own stage.
    pub(in crate::runtime) fn learn(
        &mut self,
        survey: &TimeSurvey<'_>,
        writer: u32,
        idle_ms: i64,
        stamps: &TaskStamps,
    ) {
        let aged_at = survey.aged.map_or(i64::MIN, |sample| sample.began_at);
        while let Some((_, stamp)) = self.largest_at.pop_front_if(|(at, _)| *at < aged_at) {
            self.aged_stamp = self.aged_stamp.max(stamp);
        }
        self.inputs.iter_mut().for_each(|input| input.learn(survey, idle_ms));
        self.largest_at.push_back((survey.now(), self.largest()));
        let shared = survey.stages.get(&writer).map_or(-1, |stage| stage.watermark);
        stamps.shared_watermark.set(stamps.shared_watermark.get().max(shared));
    }

    /// Notes what the task waits for, if its watermark has long been behind a row that it has.
    pub(in crate::runtime) fn note_wait(&mut self, has_records: impl Fn(usize) -> bool, now: i64, idle_ms: i64) {
        let is_held = self.largest() > self.watermark
            || self.waiting.first().is_some()
            || (0..self.inputs.len()).any(&has_records);
        self.held_since.take_if(|(_, stamp)| !is_held || *stamp <= self.watermark);
        if is_held {
            self.held_since = self.held_since.or(Some((now, self.largest().max(self.watermark + 1))));
        }
        let is_long = self.held_since.is_some_and(|(since, _)| now - since > idle_ms + REPORT_AFTER_MS);
        let slowest = self.slowest().filter(|index| is_long && !has_records(*index));
        self.waits_for = slowest.map(|index| self.inputs[index].waits_for());
    }

    pub(in crate::runtime) fn is_idle(&self) -> bool {
        self.inputs.iter().all(InputClock::is_idle)
            && self.waiting.first().is_none()
            && self.watermark >= self.largest()
    }

    fn saved_task(&self, stamps: &TaskStamps) -> SavedTask {
        SavedTask {
            promise: stamps.result_time.as_ref().map_or(self.watermark, std::cell::Cell::get),
            watermark: self.watermark,
            is_idle: self.is_idle(),
            origin: stamps.origin.get(),
            sequence: stamps.sequence.get(),
        }
    }

    /// Whether the next commit has to save the time, also if no offset has moved.
    pub(in crate::runtime) fn is_changed(&self, stamps: &TaskStamps) -> bool {
        self.committed != Some(self.saved_task(stamps))
    }

    pub(in crate::runtime) fn note_commit(&mut self, stamps: &TaskStamps) {
        self.committed = Some(self.saved_task(stamps));
    }

    /// Returns the offset to commit for an input that was read up to `next`, and its metadata.
    pub(in crate::runtime) fn save(&self, index: usize, next: i64, stamps: &TaskStamps) -> (i64, SavedTime) {
        let first_waiting = self.waiting.first_offset(index).filter(|_| !TimeBug::PassedRows.is_planted());
        let saved = SavedTime { task: self.saved_task(stamps), input: self.inputs[index].save() };
        (first_waiting.unwrap_or(next), saved)
    }

    pub(in crate::runtime) fn resume(&mut self, index: usize, offset: i64, saved: &SavedTime, stamps: &TaskStamps) {
        self.inputs[index].resume(offset, &saved.input);
        // Only the origin says which of the rows that come again are done, so it must not move before they are all here.
        self.is_ordered |= offset < saved.input.read_end;
        self.watermark = self.watermark.max(saved.task.watermark);
        stamps.origin.set(stamps.origin.get().max(saved.task.origin));
        stamps.sequence.set(stamps.sequence.get().max(saved.task.sequence));
        stamps.result_time.iter().for_each(|time| time.set(time.get().max(saved.task.promise)));
    }

    /// Goes on from an offset that was committed with Kafka Streams' notion of time, or by a reset. Its closed windows stay closed.
    pub(in crate::runtime) fn resume_unstamped(&mut self, index: usize, offset: i64, time: i64, stamps: &TaskStamps) {
        self.inputs[index].resume_unstamped(offset, time);
        stamps.sequence.set(stamps.sequence.get().max(offset));
        if self.inputs.len() == 1 {
            self.raise(time, stamps);
        }
    }
}
