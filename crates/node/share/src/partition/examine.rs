//! Reads keys and timestamps during a fetch: parked records whose turn has come, then the rest of the window and new
//! batches while there is room.

use super::SharePartition;
use super::acquire::{Fetch, RUNS_MAX};
use crate::context::Context;
use crate::examined::Rereading;
use crate::source::RecordFacts;
use crate::window::{Run, State};
use ottla_wire::ids::Offset;
use std::ops::{ControlFlow, Range};

/// Bytes whose records one call examines, apart from the last batch.
const EXAMINED_BYTES_MAX: usize = 4 << 20;
/// Passes for parked records in one call.
const REREADINGS_MAX: usize = 16;

/// The records of the last batch that a call has examined, and the bytes of all of them.
#[derive(Default)]
struct Reading {
    records: Vec<RecordFacts>,
    bytes: usize,
}

impl SharePartition {
    pub(super) fn examine(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>) -> ControlFlow<()> {
        let mut reading = Reading::default();
        self.examined.tidy(cx, &self.window);
        self.reread_parked(cx, fetch, &mut reading)?;
        let is_archiving = |run: &&Run| matches!(run.state, State::Archiving { .. }) && run.is_settled();
        let archiving: u64 = self.window.runs().iter().filter(is_archiving).map(Run::len).sum();
        loop {
            let first = self.examined.next_offset(&self.window).max(self.log_start);
            let room = cx.settings.locks_max.saturating_sub(self.examined.first_in_line()) as u64;
            let is_new = first >= self.window.end();
            if room == 0 || (is_new && (room <= archiving || self.is_crowded())) {
                return ControlFlow::Continue(());
            }
            let end = self.read_batch(fetch, first..Offset(i64::MAX), &mut reading)?;
            self.examined.extend(cx, &reading.records, end);
        }
    }

    /// Records that finish between parked ones split the window's runs. So a crowded window rereads only before its first
    /// listed record, where finished records remove runs.
    fn reread_parked(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>, reading: &mut Reading) -> ControlFlow<()> {
        for _ in 0..REREADINGS_MAX {
            let front = self.examined.records().first().filter(|_| self.is_crowded());
            let limit = front.map_or(self.examined.end(), |record| record.offset);
            let Some(mut pass) = self.examined.begin_rereading(limit) else { return ControlFlow::Continue(()) };
            let flow = self.reread(cx, fetch, &mut pass, reading);
            self.examined.end_rereading(&pass);
            flow?;
        }
        fetch.stop_at_limit()
    }

    fn reread(
        &mut self,
        cx: &Context<'_>,
        fetch: &mut Fetch<'_>,
        pass: &mut Rereading,
        reading: &mut Reading,
    ) -> ControlFlow<()> {
        pass.offsets.end = pass.offsets.end.max(self.log_start);
        while self.examined.goes_on(pass) {
            pass.offsets.end = self.read_batch(fetch, pass.offsets.end..self.examined.end(), reading)?;
            self.examined.reread(cx, pass, &reading.records);
        }
        ControlFlow::Continue(())
    }

    /// Reads the unsettled records among `offsets` of the first batch that ends after their start. Returns the offset up
    /// to which it has read.
    fn read_batch(
        &mut self,
        fetch: &mut Fetch<'_>,
        offsets: Range<Offset>,
        reading: &mut Reading,
    ) -> ControlFlow<(), Offset> {
        if reading.bytes >= EXAMINED_BYTES_MAX {
            return fetch.stop_at_limit();
        }
        let batch = fetch.seek(offsets.start)?;
        reading.records.clear();
        if !batch.is_void {
            if !fetch.source.read_records(&mut reading.records) {
                return ControlFlow::Break(());
            }
            reading.bytes += batch.bytes;
        }
        let end = batch.offsets.end.min(offsets.end);
        self.note(offsets.start..end, &mut reading.records);
        ControlFlow::Continue(end)
    }

    /// Extends the window over `offsets`, and archives those that have no record. Keeps their unsettled records.
    fn note(&mut self, offsets: Range<Offset>, records: &mut Vec<RecordFacts>) {
        let mut next = offsets.start;
        records.retain(|record| {
            let is_next = (next..offsets.end).contains(&record.offset);
            if is_next {
                self.window.void(next..record.offset);
                next = record.offset.plus(1);
            }
            is_next
        });
        self.window.void(next..offsets.end);
        let mut runs = self.window.cursor();
        records.retain(|record| runs.unsettled(record.offset).is_some());
    }

    fn is_crowded(&self) -> bool {
        self.window.runs().len() >= RUNS_MAX
    }
}
