//! A fetch: walks the selected records and their batches, and locks records for one member until a limit is reached.

use super::{Effect, SharePartition, Start};
use crate::context::Context;
use crate::examined::Examined;
use crate::select::{self, Candidate, Selection};
use crate::source::{BatchFacts, Source};
use crate::window::{Holder, State, length};
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::ops::{ControlFlow, Range};

/// No further batch is read while the window has this many runs. This bounds its memory and the stored state.
pub(super) const RUNS_MAX: usize = 10_000;
/// Batches that one call looks at, so that a long aborted transaction does not hold up other calls.
const BATCHES_MAX: usize = 4096;

/// How `MaxRecords` limits a fetch (KIP-1206).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordLimit {
    /// `batch_optimized`: the last batch is acquired whole, even beyond the limit.
    WholeBatches {
        /// `BatchSize`: a range with this many records ends with its batch.
        range_records: u64,
    },
    /// `record_limit`: the limit is exact.
    Exact,
}

/// How much a fetch may acquire.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchLimits {
    /// `MaxRecords`.
    pub records: u64,
    /// How `records` is applied.
    pub mode: RecordLimit,
    /// Bytes of batches.
    pub bytes: usize,
    /// Whether the first batch is acquired even if it is larger than `bytes` (KIP-74).
    pub at_least_one: bool,
}

/// Neighbouring records that a member has acquired.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcquiredRange {
    /// Their offsets.
    pub offsets: Range<Offset>,
    /// Their delivery count, with this delivery.
    pub deliveries: i16,
}

/// The result of a fetch.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acquired {
    /// Sorted and disjoint. Clients skip the other records of a batch.
    pub ranges: Vec<AcquiredRange>,
    /// Offsets in `ranges`.
    pub records: u64,
    /// Bytes of the batches that the source has kept.
    pub bytes: usize,
    /// A limit has ended the fetch, so another one may find more.
    pub has_more: bool,
}

/// A fetch in progress.
pub(super) struct Fetch<'a> {
    holder: Holder,
    limits: FetchLimits,
    pub(super) source: &'a mut dyn Source,
    /// The source's current batch, and whether it is kept.
    batch: Option<(BatchFacts, bool)>,
    batches_seen: usize,
    /// Set by a record that has failed often: the records that may still be acquired, all from the current batch.
    throttle: Option<u64>,
    acquired: Acquired,
}

impl SharePartition {
    /// Returns the offset at which a fetch would begin to read, if it could acquire anything.
    #[must_use]
    pub fn next_offset(&self, cx: &Context<'_>) -> Option<Offset> {
        let mut runs = self.window.runs().iter();
        let available = runs.find(|run| matches!(run.state, State::Available { due } if due <= cx.now));
        available.map(|run| run.first).or_else(|| (self.room(cx) > 0).then(|| self.window.end()))
    }

    /// Acquires records for a member. Their batches are kept in `source`.
    pub fn acquire(
        &mut self,
        cx: &Context<'_>,
        (holder, limits): (Holder, FetchLimits),
        source: &mut dyn Source,
        out: &mut Vec<Effect>,
    ) -> Acquired {
        self.pass_time(cx, out);
        let acquired = Acquired::default();
        let mut fetch = Fetch { holder, limits, source, batch: None, batches_seen: 0, throttle: None, acquired };
        if self.start != Start::Unknown {
            self.log_start = fetch.source.start();
            self.window.void(self.window.start()..self.log_start);
            let _ = self.walk(cx, &mut fetch);
        }
        self.settle(cx, out);
        fetch.acquired
    }

    fn walk(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>) -> ControlFlow<()> {
        if cx.examines_records() {
            let _ = self.examine(cx, fetch);
            fetch.batches_seen = 0;
            let selection = select::by_records(cx, &self.window, &self.examined);
            return self.take_selected(cx, fetch, selection);
        }
        self.examined = Examined::default();
        self.take_selected(cx, fetch, select::by_runs(cx, &self.window))?;
        let mut room = self.room(cx);
        while room > 0 && self.window.runs().len() < RUNS_MAX {
            let (first, before) = (self.window.end(), fetch.acquired.records);
            let end = fetch.seek(first)?.offsets.end;
            self.take(cx, fetch, Candidate { offsets: first..end, deliveries: 0 })?;
            room = room.saturating_sub(fetch.acquired.records - before);
        }
        ControlFlow::Continue(())
    }

    /// Returns how many more records may become unfinished (`share.partition.max.record.locks`). Finished records in
    /// the window do not count, so a record that waits for its retry does not stop the partition.
    fn room(&self, cx: &Context<'_>) -> u64 {
        (cx.settings.locks_max as u64).saturating_sub(self.window.unfinished())
    }

    fn take_selected(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>, selection: Selection) -> ControlFlow<()> {
        self.next_due = selection.next_due;
        selection.candidates.into_iter().try_for_each(|candidate| self.take(cx, fetch, candidate))
    }

    /// Acquires a candidate batch by batch. Only a hole in the log itself is taken for compaction.
    fn take(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>, candidate: Candidate) -> ControlFlow<()> {
        let Candidate { mut offsets, deliveries } = candidate;
        while !offsets.is_empty() {
            let batch = fetch.seek(offsets.start)?;
            let end = batch.offsets.end.min(offsets.end);
            // librdkafka does not acknowledge a marker that comes alone. It must not hold the start or get a dead letter.
            let is_void = batch.is_void || (batch.is_control && deliveries > 0);
            let first = if is_void { end } else { batch.offsets.start.clamp(offsets.start, end) };
            if offsets.start < first {
                self.window.void(offsets.start..first);
                offsets.start = first;
                continue;
            }
            let count = fetch.admit(cx, &batch, deliveries)?.min(length(&(first..end)));
            offsets.start = first.plus(count.cast_signed());
            self.window.extend_to(batch.offsets.end);
            self.lock(cx, fetch, first..offsets.start, deliveries);
        }
        ControlFlow::Continue(())
    }

    fn lock(&mut self, cx: &Context<'_>, fetch: &mut Fetch<'_>, offsets: Range<Offset>, before: i16) {
        let is_uncounted = before > 0 && planted::active(Bug::UncountedDelivery);
        let deliveries = before.saturating_add(i16::from(!is_uncounted));
        for run in self.window.isolate(offsets.clone()) {
            assert!(matches!(run.state, State::Available { .. }), "a record has one holder: {run:?}");
            run.state = State::Acquired { holder: fetch.holder, until: cx.now + cx.settings.lock_duration };
            run.deliveries = deliveries;
        }
        fetch.add(AcquiredRange { offsets, deliveries });
    }
}

impl Fetch<'_> {
    /// Returns the first batch that ends after `offset`, unless the fetch is over.
    pub(super) fn seek(&mut self, offset: Offset) -> ControlFlow<(), BatchFacts> {
        if let Some((batch, _)) = self.batch.as_ref().filter(|(batch, _)| batch.offsets.contains(&offset)) {
            return ControlFlow::Continue(batch.clone());
        }
        if self.acquired.records >= self.limits.records || self.throttle.is_some() || self.batches_seen >= BATCHES_MAX {
            return self.stop_at_limit();
        }
        self.batches_seen += 1;
        self.batch = self.source.seek(offset).filter(|batch| batch.offsets.end > offset).map(|batch| (batch, false));
        self.batch.as_ref().map_or(ControlFlow::Break(()), |(batch, _)| ControlFlow::Continue(batch.clone()))
    }

    /// Returns how many records of the current batch with this delivery count may be acquired, and keeps the batch.
    fn admit(&mut self, cx: &Context<'_>, batch: &BatchFacts, deliveries: i16) -> ControlFlow<(), u64> {
        let is_first = self.acquired.records == 0;
        if let Some(share) = throttled_share(cx, batch, deliveries) {
            if is_first {
                self.throttle = Some(share);
            } else if self.throttle.is_none() || is_last_attempt(cx, deliveries) {
                return self.stop_at_limit();
            }
        }
        let by_limit = match self.limits.mode {
            RecordLimit::WholeBatches { .. } => u64::MAX,
            RecordLimit::Exact => self.limits.records.saturating_sub(self.acquired.records),
        };
        let count = by_limit.min(self.throttle.unwrap_or(u64::MAX));
        let is_kept = self.batch.as_ref().is_some_and(|(_, is_kept)| *is_kept);
        let fits = self.acquired.bytes + batch.bytes <= self.limits.bytes || (is_first && self.limits.at_least_one);
        if count == 0 || !(is_kept || fits) {
            return self.stop_at_limit();
        }
        if !is_kept {
            self.source.keep();
            self.batch = Some((batch.clone(), true));
            self.acquired.bytes += batch.bytes;
        }
        ControlFlow::Continue(count)
    }

    fn add(&mut self, range: AcquiredRange) {
        let count = length(&range.offsets);
        self.acquired.records += count;
        self.throttle = self.throttle.map(|left| left - count);
        let range_records = match self.limits.mode {
            RecordLimit::WholeBatches { range_records } => range_records,
            RecordLimit::Exact => u64::MAX,
        };
        let is_open =
            |last: &AcquiredRange| last.deliveries == range.deliveries && length(&last.offsets) < range_records;
        match self.acquired.ranges.last_mut() {
            Some(last) if last.offsets.end == range.offsets.start && is_open(last) => {
                last.offsets.end = range.offsets.end
            }
            Some(_) | None => self.acquired.ranges.push(range),
        }
    }

    pub(super) fn stop_at_limit<T>(&mut self) -> ControlFlow<(), T> {
        self.acquired.has_more = true;
        ControlFlow::Break(())
    }
}

/// Returns how many records travel together if they have failed often. From half of the delivery limit on, that is half
/// of the batch, then a quarter. So one bad record does not use up the attempts of its neighbours.
fn throttled_share(cx: &Context<'_>, batch: &BatchFacts, deliveries: i16) -> Option<u64> {
    if is_last_attempt(cx, deliveries) {
        return Some(1);
    }
    let limit = cx.settings.delivery_limit;
    let beyond_half = u32::try_from(deliveries - (limit - limit / 2).max(2)).ok()?;
    Some(length(&batch.offsets).checked_shr(beyond_half + 1).unwrap_or(0).max(1))
}

fn is_last_attempt(cx: &Context<'_>, deliveries: i16) -> bool {
    cx.settings.delivery_limit > 2 && deliveries >= cx.settings.delivery_limit - 1
}
