//! Decides how long a writer holds records back, because a batch can end in the middle of a source's statement.
//!
//! - The delete of a changed key waits for the create of the new key, so that both become one update.
//! - A change that violates a constraint waits for the rest of its transaction, which may end the violation.
//!
//! No stored or returned offset lies behind a held record. Only a record of the current batch can become a dead letter.
//! So a writer that rejects a held record announces the held offsets and fails, and its successor does not wait for them.

use super::change::Change;
use super::event::is_named_by_debezium;
use ottla_connector::{Batch, Record, Wait, begin_wait};
use ottla_host::Monotonic;
use std::ops::Range;
use std::time::Duration;

/// A delete waits for so many empty batches, a second each. Then the create of the new key is in another partition.
const QUIET_PUTS_MAX: u8 = 3;
/// A stalled broker also causes empty batches. So a delete that could cascade waits for more of them.
const CASCADE_PUTS_MAX: u8 = 30;
/// A violation waits so long. A database has accepted each row of Debezium's, so such a row waits longer.
const SHORT_WAIT: Duration = Duration::from_secs(3);
const LONG_WAIT: Duration = Duration::from_secs(30);
const HELD_BYTES_MAX: usize = 32 << 20;
/// Held records are tried again after this time, or when their number has doubled.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const ANNOUNCEMENT: &str = "table sink rejects in ";

#[derive(Default)]
pub(super) struct WriterPatience {
    /// The empty batches since the last record.
    quiet_puts: u8,
    /// Whether `errors.tolerance` is `all`. An empty batch does not show that.
    pub(super) may_reject: bool,
    /// The offsets that an earlier writer has held in vain, from the first that it has rejected.
    abandoned: Range<i64>,
    violation: Option<HeldViolation>,
}

struct HeldViolation {
    /// The offset of the first held record, and since when it is the first.
    first: i64,
    since: Monotonic,
    /// The time of the last attempt, and the number of records that it has left.
    tried_at: Monotonic,
    tried: usize,
    /// Shows the wait in the task's status once it is long.
    shown: Option<Wait>,
}

impl WriterPatience {
    pub(super) fn note_batch(&mut self, batch: &Batch) {
        self.quiet_puts = if batch.records.is_empty() { self.quiet_puts.saturating_add(1) } else { 0 };
        self.may_reject |= batch.may_reject;
        let offsets = batch.announced().and_then(|text| text.strip_prefix(ANNOUNCEMENT)?.split_once(".."));
        let range = offsets.and_then(|(start, end)| Some(start.parse().ok()?..end.parse().ok()?));
        self.abandoned = range.unwrap_or_default();
    }

    /// Returns whether the deletes of a changed key wait for the create of the new key.
    pub(super) fn awaits_arrival(&self, deletes: &[Change]) -> bool {
        let is_abandoned = |delete: &Change| delete.offset == self.abandoned.start && !self.abandoned.is_empty();
        let may_cascade = deletes.iter().any(|delete| delete.shape.ties.may_cascade());
        let puts_max = if may_cascade { CASCADE_PUTS_MAX } else { QUIET_PUTS_MAX };
        self.quiet_puts < puts_max && !deletes.iter().any(is_abandoned)
    }

    /// Returns whether so many records are worth an attempt. An attempt for each small batch would take quadratic time.
    pub(super) fn is_due(&self, now: Monotonic, count: usize) -> bool {
        self.violation
            .as_ref()
            .is_none_or(|held| self.quiet_puts > 0 || count >= 2 * held.tried || now - held.tried_at >= RETRY_INTERVAL)
    }

    /// Returns whether these records, of which the first violates a constraint, may wait for later ones.
    pub(super) fn may_hold(&self, now: Monotonic, records: &[&(i64, Record)]) -> bool {
        let Some((first, record)) = records.first() else { return false };
        let wait_max = match (is_named_by_debezium(record), self.may_reject) {
            (true, _) => LONG_WAIT,
            (false, false) => SHORT_WAIT,
            // Skipping a held record restarts the task. Restarts in quick succession would back off for minutes.
            (false, true) => return false,
        };
        let is_overdue =
            self.violation.as_ref().is_some_and(|held| held.first >= *first && now - held.since >= wait_max);
        let bytes: usize = records.iter().map(|(_, record)| record.key.value.size() + record.value.value.size()).sum();
        *first >= self.abandoned.end && !is_overdue && bytes <= HELD_BYTES_MAX
    }

    /// Notes the records that an attempt has left because of a violation.
    pub(super) fn hold(&mut self, now: Monotonic, records: &[&(i64, Record)]) {
        let earlier = self.violation.take();
        self.violation = records.first().map(|&&(first, _)| {
            let earlier = earlier.filter(|held| held.first == first);
            let since = earlier.as_ref().map_or(now, |held| held.since);
            let show = || {
                begin_wait(&format!(
                    "offset {first} of {} violates a constraint, and waits up to {LONG_WAIT:?} for the rest of its transaction",
                    records[0].1.topic
                ))
            };
            let shown = earlier.and_then(|held| held.shown).or_else(|| (now - since >= SHORT_WAIT).then(show));
            HeldViolation { first, since, tried_at: now, tried: records.len(), shown }
        });
    }

    /// Returns the end of the offsets that an earlier writer has held in vain, if they include this one.
    pub(super) fn abandoned_end(&self, offset: i64) -> Option<i64> {
        self.abandoned.contains(&offset).then_some(self.abandoned.end)
    }

    /// Returns the announcement for held offsets of which the first is rejected.
    pub(super) fn abandon(&self, offsets: Range<i64>) -> String {
        format!("{ANNOUNCEMENT}{}..{}", offsets.start, offsets.end.max(self.abandoned.end))
    }
}
