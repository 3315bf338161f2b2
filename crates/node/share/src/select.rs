//! Selects the records that may be delivered now, in one pass over the unfinished ones.

use crate::context::Context;
use crate::examined::Examined;
use crate::window::{Run, State, Window};
use foldhash::fast::FixedState;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::Offset;
use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

/// Neighbouring records that may be delivered now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Candidate {
    pub(crate) offsets: Range<Offset>,
    /// Deliveries so far.
    pub(crate) deliveries: i16,
}

/// What may be delivered.
#[derive(Default, Debug)]
pub(crate) struct Selection {
    /// Sorted and disjoint.
    pub(crate) candidates: Vec<Candidate>,
    /// The earliest time at which a waiting record is due.
    pub(crate) next_due: Option<Monotonic>,
}

impl Selection {
    /// Adds available records, or notes when they are due.
    fn add(&mut self, cx: &Context<'_>, candidate: Candidate, due: Monotonic) {
        if due > cx.now {
            self.next_due = Some(self.next_due.map_or(due, |other| other.min(due)));
            return;
        }
        match self.candidates.last_mut() {
            Some(last) if last.offsets.end == candidate.offsets.start && last.deliveries == candidate.deliveries => {
                last.offsets.end = candidate.offsets.end;
            }
            Some(_) | None => self.candidates.push(candidate),
        }
    }
}

/// Selects among whole runs, for a group without order by key and without a delay.
pub(crate) fn by_runs(cx: &Context<'_>, window: &Window) -> Selection {
    let mut selection = Selection::default();
    for run in window.runs() {
        if let State::Available { due } = run.state {
            selection.add(cx, Candidate { offsets: run.offsets(), deliveries: run.deliveries }, due);
        }
    }
    selection
}

/// Selects single records by key and time.
pub(crate) fn by_records(cx: &Context<'_>, window: &Window, examined: &Examined) -> Selection {
    let mut selection = Selection::default();
    let mut seen = HashSet::with_capacity_and_hasher(examined.key_count(), FixedState::default());
    let mut runs = window.cursor();
    for record in examined.records() {
        let Some(run) = runs.unsettled(record.offset) else { continue };
        let key = record.key.filter(|_| cx.settings.orders_by_key && !is_key_freed_early(cx, run));
        let is_first_of_key = key.is_none_or(|key| seen.insert(key));
        if is_first_of_key && let State::Available { due } = run.state {
            let candidate = Candidate { offsets: record.offset..record.offset.plus(1), deliveries: run.deliveries };
            selection.add(cx, candidate, due.max(delivery_time(cx, record.timestamp)));
        }
    }
    selection
}

fn is_key_freed_early(cx: &Context<'_>, run: &Run) -> bool {
    (planted::active(Bug::ReleasedKey) && matches!(run.state, State::Available { due } if due > cx.now))
        || (planted::active(Bug::EarlyKey) && matches!(run.state, State::Changing { .. }))
}

/// Returns when a record's timestamp plus the group's delay has passed. It is computed anew in each selection, so a
/// record is never early, even if the wall clock jumps.
fn delivery_time(cx: &Context<'_>, timestamp: i64) -> Monotonic {
    let Some(delay) = cx.settings.delay else { return Monotonic::default() };
    let due = timestamp.saturating_add(i64::try_from(delay.as_millis()).unwrap_or(i64::MAX));
    cx.now + Duration::from_millis(u64::try_from(due.saturating_sub(cx.wall.0)).unwrap_or(0))
}
