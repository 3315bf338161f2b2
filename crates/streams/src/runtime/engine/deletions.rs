//! The time of a record without a value, in a source that takes its times from the values.
//!
//! Such a deletion has only the timestamp of its record, which is the present if old changes are loaded. That time would become the
//! stamp of all later rows. So the time of the partition's next row bounds the deletion's stamp, and the deletion waits for that row.

use crate::chain::{Fault, RawRecord};
use crate::runtime::time::ArrivedRecord;
use std::collections::VecDeque;

/// So many deletions in a row wait for a next row. The task counts the rows that a longer run puts out of order.
const HELD_MAX: usize = 100_000;

#[derive(Default)]
pub(super) struct HeldDeletions {
    /// The number of deletions that have arrived behind the last row.
    trailing: usize,
    /// Deletions before this offset have waited long enough at the end of their partition.
    pub(super) released_end: i64,
    /// The offset and the time of the row behind the deletions that are being read.
    next_row: Option<(i64, Option<i64>)>,
}

/// A deletion with a header has its stamp already.
fn is_deletion(arrived: &ArrivedRecord) -> bool {
    arrived.record.value.is_none() && arrived.header.is_none()
}

impl HeldDeletions {
    pub(super) fn note_arrival(&mut self, arrived: &ArrivedRecord) {
        self.trailing = if is_deletion(arrived) { self.trailing + 1 } else { 0 };
    }

    /// Whether all records of the queue are deletions that wait for a next row.
    pub(super) fn holds_all(&self, queue: &VecDeque<ArrivedRecord>) -> bool {
        let is_young = |first: &ArrivedRecord| first.record.offset >= self.released_end;
        self.trailing >= queue.len() && queue.len() < HELD_MAX && queue.front().is_some_and(is_young)
    }

    /// Returns None unless `taken` is a deletion. Its stamp may rise up to the returned time. `queue` has the records behind it.
    pub(super) fn bound(
        &mut self,
        taken: &ArrivedRecord,
        queue: &VecDeque<ArrivedRecord>,
        time_of: impl FnOnce(&RawRecord) -> Result<Option<i64>, Fault>,
    ) -> Result<Option<i64>, Fault> {
        if !is_deletion(taken) {
            return Ok(None);
        }
        self.next_row.take_if(|(offset, _)| *offset < taken.record.offset);
        if self.next_row.is_none() && self.trailing < queue.len() {
            let row = queue.iter().find(|arrived| !is_deletion(arrived));
            self.next_row = row.map(|row| time_of(&row.record).map(|time| (row.record.offset, time))).transpose()?;
        }
        Ok(Some(self.next_row.map_or(i64::MAX, |(_, time)| time.unwrap_or(0))))
    }
}
