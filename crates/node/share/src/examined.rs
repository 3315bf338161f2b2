//! Keys and timestamps of the unsettled records in a window, for order by key and delayed delivery.
//!
//! With order by key, only the first few records of a key are listed. The others are *parked*: they cost two offsets for
//! the whole key, and are read from the log again when the listed ones are settled.
//!
//! ```text
//!  log      x x y x x x z x x        x: listed 2, parked from ▲ on
//!  listed   x x y       z
//!                 ▲
//! ```

use crate::context::Context;
use crate::source::RecordFacts;
use crate::window::Window;
use foldhash::fast::FixedState;
use ottla_wire::ids::Offset;
use std::collections::HashMap;
use std::num::NonZeroU64;
use std::ops::Range;

/// The fewest and the most records of one key that are listed. In between, the keys share the group's record locks.
const LISTED_MIN: usize = 2;
const LISTED_MAX: usize = 64;

/// A key with unsettled records.
#[derive(Default, Debug)]
struct Key {
    listed: usize,
    /// Its unsettled records that are not listed lie here, after all listed ones.
    parked: Option<Range<Offset>>,
    /// The current rereading has met a record of the key that it could not list.
    is_full: bool,
}

/// A pass over the log for the parked records of one key. It lists those of other keys on its way.
#[derive(Debug)]
pub(crate) struct Rereading {
    key: NonZeroU64,
    /// What it has read.
    pub(crate) offsets: Range<Offset>,
    /// Where it stops at the latest.
    limit: Offset,
}

/// The records that are not settled, from the start of the window up to `end`.
///
/// Nothing beyond `end` is listed, and no record before an earlier one of its key. So every earlier record of a listed
/// record's key is either listed or settled.
#[derive(Default, Debug)]
pub(crate) struct Examined {
    /// Sorted by offset, except during a rereading.
    records: Vec<RecordFacts>,
    end: Offset,
    orders_by_key: bool,
    /// Empty unless `orders_by_key`.
    keys: HashMap<NonZeroU64, Key, FixedState>,
    /// Listed records that belong to no entry of `keys`.
    unordered: usize,
}

impl Examined {
    pub(crate) fn records(&self) -> &[RecordFacts] {
        &self.records
    }

    /// Returns the number of keys with unsettled records.
    pub(crate) fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns the number of records that wait for no other record. Only these use up record locks.
    pub(crate) fn first_in_line(&self) -> usize {
        self.keys.len() + self.unordered
    }

    /// Returns the first offset that has to be examined. It is the end of the window if all of the window is examined.
    pub(crate) fn next_offset(&self, window: &Window) -> Offset {
        let unsettled = window.runs_from(self.end).iter().find(|run| !run.is_settled());
        unsettled.map_or(window.end(), |run| run.first).max(self.end)
    }

    /// Forgets the records that are settled, and everything if the group's ordering has changed.
    pub(crate) fn tidy(&mut self, cx: &Context<'_>, window: &Window) {
        if self.orders_by_key != cx.settings.orders_by_key {
            *self = Examined { orders_by_key: cx.settings.orders_by_key, ..Examined::default() };
        }
        let mut runs = window.cursor();
        self.records.retain(|record| {
            if runs.unsettled(record.offset).is_some() {
                return true;
            }
            match record.key.and_then(|key| Some((key, self.keys.get_mut(&key)?))) {
                Some((key, Key { listed: 1, parked: None, .. })) => drop(self.keys.remove(&key)),
                Some((_, entry)) => entry.listed -= 1,
                None => self.unordered -= 1,
            }
            false
        });
        if self.first_in_line() == 0 {
            *self = Examined { end: self.end, orders_by_key: self.orders_by_key, ..Examined::default() };
        }
    }

    /// Adds the unsettled records of the next offsets, which end at `end`.
    pub(crate) fn extend(&mut self, cx: &Context<'_>, records: &[RecordFacts], end: Offset) {
        let listed_max = self.listed_max(cx);
        for record in records {
            let Some(key) = record.key.filter(|_| self.orders_by_key) else {
                self.unordered += 1;
                self.records.push(*record);
                continue;
            };
            let entry = self.keys.entry(key).or_default();
            if entry.parked.is_none() && entry.listed < listed_max {
                entry.listed += 1;
                self.records.push(*record);
            } else {
                entry.parked.get_or_insert(record.offset..record.offset).end = record.offset.plus(1);
            }
        }
        self.end = end;
    }

    /// Begins a pass for the earliest key that has only parked records. It ends at `limit` at the latest.
    pub(crate) fn begin_rereading(&self, limit: Offset) -> Option<Rereading> {
        let waiting = self.keys.iter().filter(|(_, entry)| entry.listed == 0);
        let (first, key, end) =
            waiting.filter_map(|(key, entry)| entry.parked.as_ref().map(|at| (at.start, *key, at.end))).min()?;
        (first < limit).then_some(Rereading { key, offsets: first..first, limit: limit.min(end) })
    }

    /// Returns whether the pass has more to read.
    pub(crate) fn goes_on(&self, pass: &Rereading) -> bool {
        pass.offsets.end < pass.limit && self.keys.get(&pass.key).is_some_and(|entry| !entry.is_full)
    }

    /// Returns the offset after the examined records.
    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    /// Lists parked records among the next unsettled `records` of a pass.
    pub(crate) fn reread(&mut self, cx: &Context<'_>, pass: &Rereading, records: &[RecordFacts]) {
        let listed_max = self.listed_max(cx);
        for record in records {
            let Some(entry) = record.key.and_then(|key| self.keys.get_mut(&key)) else { continue };
            // If the key's parked records begin before the pass, it may have missed one.
            let is_next = |parked: &&mut Range<Offset>| (pass.offsets.start..=record.offset).contains(&parked.start);
            let Some(parked) = entry.parked.as_mut().filter(is_next).filter(|_| !entry.is_full) else { continue };
            entry.is_full = entry.listed >= listed_max;
            if entry.is_full {
                parked.start = record.offset;
            } else {
                entry.listed += 1;
                self.records.push(*record);
            }
        }
    }

    /// Ends a pass. Keys whose records it has all listed are parked from its end on, or no longer.
    pub(crate) fn end_rereading(&mut self, pass: &Rereading) {
        self.keys.retain(|_, entry| {
            if !std::mem::take(&mut entry.is_full)
                && let Some(parked) = entry.parked.as_mut().filter(|parked| pass.offsets.contains(&parked.start))
            {
                parked.start = pass.offsets.end;
            }
            entry.parked.take_if(|parked| parked.is_empty());
            entry.listed > 0 || entry.parked.is_some()
        });
        self.records.sort_by_key(|record| record.offset);
    }

    fn listed_max(&self, cx: &Context<'_>) -> usize {
        (cx.settings.locks_max / self.keys.len().max(1)).clamp(LISTED_MIN, LISTED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::{Examined, LISTED_MAX};
    use crate::window::Window;
    use crate::{Context, RecordFacts};
    use ottla_host::{Monotonic, WallClock};
    use ottla_metadata::settings::config::shares::{ShareSettings, SharesConfig};
    use ottla_wire::ids::Offset;

    #[test]
    fn waiting_records_of_a_key_cost_a_bounded_amount_and_one_lock() {
        let settings = &ShareSettings { orders_by_key: true, ..SharesConfig::default().defaults };
        let cx = Context { now: Monotonic(0), wall: WallClock(0), settings };
        let records: Vec<_> = (0..100_000).map(|offset| RecordFacts::new(Offset(offset), Some(b"hot"), 0)).collect();
        let mut examined = Examined::default();
        examined.tidy(&cx, &Window::new(Offset(0)));
        examined.extend(&cx, &records, Offset(100_000));
        assert_eq!((examined.records().len(), examined.first_in_line()), (LISTED_MAX, 1));
    }
}
