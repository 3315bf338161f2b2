//! Converts between a window and the ranges that the share coordinator stores.
//!
//! Acquisitions are never stored, so a new leader delivers those records again, and a delivery count may repeat.

use crate::context::Context;
use crate::window::{Outcome, Reason, Run, Saved, State, Window};
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;

/// Kafka's `RecordState`, without 1 (acquired).
const AVAILABLE: i8 = 0;
const ACKNOWLEDGED: i8 = 2;
const ARCHIVING: i8 = 3;
const ARCHIVED: i8 = 4;

/// Records in one state, as Kafka's `StateBatch` has them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StoredRange {
    /// Offset of the first record.
    pub first: Offset,
    /// Offset of the last record.
    pub last: Offset,
    /// 0 available, 2 acknowledged, 3 archiving, 4 archived.
    pub state: i8,
    /// The delivery count.
    pub deliveries: i16,
}

/// The state of a share partition as the share coordinator returns it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoredState {
    /// No leader has stored a start yet. The driver has chosen this one by `share.auto.offset.reset`.
    Fresh(Offset),
    /// What earlier leaders have stored.
    Written {
        /// All records below it are finished.
        start: Offset,
        /// Sorted and disjoint. A hole between them holds unfinished records.
        ranges: Vec<StoredRange>,
        /// Where it comes from.
        provenance: Provenance,
    },
}

/// Where a loaded state comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provenance {
    /// An earlier leader has left it. Waits are not stored, so they start again.
    FormerLeader,
    /// This leader has dropped it while it was idle, so all its waits are over.
    ThisLeader,
    /// [`StoredState::cut_back`] has returned it. The share coordinator has its start, but not its ranges.
    CutBack,
}

/// One write to the share coordinator.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StateUpdate {
    /// The start offset before these changes.
    pub start: Offset,
    /// Acknowledged and archived records from `start` on, with these changes (KIP-1226). It stops at `i32::MAX`.
    pub complete_count: i32,
    /// The changes, sorted and disjoint. Only the write of a first start has none.
    pub ranges: Vec<StoredRange>,
}

/// The stored state cannot be used.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DamagedState {
    /// The start is negative.
    #[error("the stored start offset {0} is negative")]
    Start(Offset),
    /// A range is empty, out of order, or has an unknown state.
    #[error("the stored range {0:?} is empty, out of order or in an unknown state")]
    Range(StoredRange),
}

/// Returns the window that stored ranges describe.
pub(crate) fn load(
    cx: &Context<'_>,
    start: Offset,
    ranges: &[StoredRange],
    provenance: Provenance,
) -> Result<Window, DamagedState> {
    if start.0 < 0 {
        return Err(DamagedState::Start(start));
    }
    let mut window = Window::new(start);
    let saved = if provenance == Provenance::CutBack { Saved::No } else { Saved::Yes };
    for range in ranges {
        let is_in_order = window.end() <= range.first && range.first <= range.last && range.last.0 < i64::MAX;
        let state = state_of(cx, range, provenance).filter(|_| is_in_order).ok_or(DamagedState::Range(*range))?;
        if planted::active(Bug::SkippedHole) {
            window.void(window.end()..range.first);
        }
        window.extend_to(range.first);
        let deliveries = range.deliveries.max(0);
        window.push(Run { first: range.first, end: range.last.plus(1), state, deliveries, saved });
    }
    Ok(window)
}

/// Neither the wait of a retry nor the reason of a dead letter is stored, so both derive from the delivery count.
fn state_of(cx: &Context<'_>, range: &StoredRange, provenance: Provenance) -> Option<State> {
    let is_exhausted = range.deliveries >= cx.settings.delivery_limit;
    let reason = if is_exhausted { Reason::OutOfAttempts } else { Reason::Rejected };
    match range.state {
        AVAILABLE if provenance == Provenance::ThisLeader => Some(State::READY),
        AVAILABLE => Some(State::Available { due: cx.retry_time(range.deliveries) }),
        ACKNOWLEDGED => Some(State::Acknowledged),
        ARCHIVING => Some(State::Archiving { reason, is_requested: false }),
        ARCHIVED => Some(State::Archived),
        _ => None,
    }
}

/// Returns all changes that are not stored, and marks them as being written.
pub(crate) fn begin_write(window: &mut Window) -> StateUpdate {
    let mut update = StateUpdate { start: window.start(), complete_count: 0, ranges: Vec::new() };
    for run in window.runs_mut() {
        let range = range_of(run);
        if range.state == ACKNOWLEDGED || range.state == ARCHIVED {
            update.complete_count = update.complete_count.saturating_add(i32::try_from(run.len()).unwrap_or(i32::MAX));
        }
        if run.saved != Saved::No {
            continue;
        }
        run.saved = Saved::Writing;
        match update.ranges.last_mut() {
            Some(last) if continues(last, &range) => last.last = range.last,
            Some(_) | None => update.ranges.push(range),
        }
    }
    update
}

fn continues(before: &StoredRange, next: &StoredRange) -> bool {
    before.last.plus(1) == next.first && (before.state, before.deliveries) == (next.state, next.deliveries)
}

fn range_of(run: &Run) -> StoredRange {
    let (state, deliveries) = match run.state {
        // The record was given back and acquired again before that was stored.
        State::Acquired { .. } => (AVAILABLE, run.deliveries - 1),
        State::Available { .. } | State::Changing { outcome: Outcome::Available, .. } => (AVAILABLE, run.deliveries),
        State::Acknowledged | State::Changing { outcome: Outcome::Acknowledged, .. } => (ACKNOWLEDGED, run.deliveries),
        State::Archiving { .. } | State::Changing { outcome: Outcome::Archiving(_), .. } => (ARCHIVING, run.deliveries),
        State::Archived | State::Void | State::Changing { outcome: Outcome::Archived, .. } => {
            (ARCHIVED, run.deliveries)
        }
    };
    StoredRange { first: run.first, last: run.end.plus(-1), state, deliveries }
}
