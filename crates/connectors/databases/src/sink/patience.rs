//! Decides how long a writer holds records back. A batch can end anywhere, and other partitions can lag.
//!
//! - The delete of a changed key waits for the create of the new key, so that both become one update.
//! - A transaction in which two rows may have one key waits for its end.
//! - A cascade into rows of a table without a mark waits briefly for the first record of that table.
//! - A change that violates a constraint waits for the records that end the violation, and is rejected after a while.
//!   A foreign key in a copy of PostgreSQL is awaited without a limit, unless the user wants to skip such records.
//! - A change whose cascade would reach rows that have records of their own waits without a limit. It is no bad record.

use super::change::{Action, Change};
use super::event::is_named_by_debezium;
use super::shared_keys::may_share_key;
use super::transaction::{BlockedChange, Rejection};
use super::unavailable::departure_length;
use ottla_connector::{Record, Wait, begin_wait};
use ottla_host::{CollectTree, Monotonic};
use std::collections::BTreeMap;
use std::time::Duration;

/// The rest of a transaction is awaited for so many empty batches, a second each.
const QUIET_PUTS_MAX: u8 = 3;
/// A stalled broker also causes empty batches. So a delete that could cascade waits for more of them.
const CASCADE_PUTS_MAX: u8 = 30;
/// A violation waits so long. A database has accepted each row of Debezium's, so such a row waits longer.
const SHORT_WAIT: Duration = Duration::from_secs(3);
const LONG_WAIT: Duration = Duration::from_secs(30);
const HELD_BYTES_MAX: usize = 32 << 20;
/// More held records than these are tried again after the interval, or when their number has doubled.
const FEW_RECORDS: usize = 32;
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct WriterPatience {
    /// The empty batches since the last record.
    quiet_puts: u8,
    last_offset: Option<i64>,
    /// Since when cascades into tables without a mark wait, and the last offset that the writer had by then.
    doubt: Option<(Monotonic, i64)>,
    /// The cascades up to this offset have waited for marks.
    doubted_offset: Option<i64>,
    /// The time of the last attempt, and the number of records that it has left.
    attempt: Option<(Monotonic, usize)>,
    /// Since when each change is blocked, by its offset.
    blocked: BTreeMap<i64, Monotonic>,
    /// Shows the wait for this offset in the task's status.
    shown: Option<(i64, Wait)>,
    /// Whether a rejected record is skipped. Otherwise it fails the task.
    pub(super) skips_rejected: bool,
}

/// Returns whether a writer takes no further records. A delete and its tombstone always get their create.
pub(super) fn is_full(held: &[(i64, Record)]) -> bool {
    let bytes = held.iter().map(|(_, record)| record.key.value.size() + record.value.value.size());
    held.len() > 2 && bytes.sum::<usize>() > HELD_BYTES_MAX
}

impl WriterPatience {
    pub(super) fn note_batch(&mut self, records: &[(i64, Record)]) {
        self.quiet_puts = if records.is_empty() { self.quiet_puts.saturating_add(1) } else { 0 };
        self.last_offset = records.last().map(|(offset, _)| *offset).or(self.last_offset);
    }

    pub(super) fn is_stalled(&self) -> bool {
        self.shown.is_some()
    }

    /// Makes the next attempt due.
    pub(super) fn forget_attempt(&mut self) {
        self.attempt = None;
    }

    /// Returns whether so many records are worth an attempt. An attempt for each small batch would take quadratic time.
    pub(super) fn is_due(&self, now: Monotonic, count: usize) -> bool {
        self.attempt.is_none_or(|(at, left)| {
            left <= FEW_RECORDS || self.quiet_puts > 0 || count >= 2 * left || now - at >= RETRY_INTERVAL
        })
    }

    /// Returns the offset from which changes wait for later records of the partition.
    pub(super) fn unfinished_start(&self, records: &[(i64, Record)], changes: &[Change]) -> Option<i64> {
        // Later records are applied already, so they have not continued these changes.
        let last = changes.last().filter(|_| records.last().map(|(offset, _)| *offset) == self.last_offset)?;
        let puts_max = if last.shape.ties.may_cascade() { CASCADE_PUTS_MAX } else { QUIET_PUTS_MAX };
        let departure = records.get(records.len() - departure_length(records)).filter(|_| self.quiet_puts < puts_max);
        let transaction = changes.chunk_by(|one, other| one.transaction == other.transaction).next_back()?;
        if self.quiet_puts < QUIET_PUTS_MAX && transaction.iter().any(may_share_key) {
            if !is_full(records) {
                return Some(transaction[0].offset);
            }
            tracing::warn!(
                table = last.shape.table,
                "a transaction exceeds 32 MiB; if two rows had one deferrable key meanwhile, the table can lack one of \
                 them until a snapshot copies it"
            );
        }
        departure.map(|(offset, _)| *offset)
    }

    /// Returns the offset of a cascade that waits for marks. The writer of a child table may be about to set its first.
    pub(super) fn doubtful_start(&mut self, now: Monotonic, changes: &[Change]) -> Option<i64> {
        if let Some((_, offset)) = self.doubt.take_if(|(since, _)| now - *since >= SHORT_WAIT) {
            self.doubted_offset = Some(offset);
        }
        let first = changes.iter().find(|change| {
            matches!(change.action, Action::Delete | Action::Truncate)
                && Some(change.offset) > self.doubted_offset
                && change.has_complete_log
                && change.shape.family.reaches_unfed_rows()
        })?;
        self.doubt = self.doubt.or(Some((now, changes.last()?.offset)));
        Some(first.offset)
    }

    /// Notes what an attempt has left. Returns the rejections of the changes that have waited long enough.
    pub(super) fn note_attempt(
        &mut self,
        now: Monotonic,
        held: &[(i64, Record)],
        mut blocked: Vec<BlockedChange>,
    ) -> Vec<Rejection> {
        self.attempt = Some((now, held.len()));
        blocked.sort_by_key(|change| change.rejection.offset);
        // The violations behind a cascade that waits may be its consequences, so their time has not begun.
        blocked.truncate(blocked.iter().position(|change| change.would_cascade).map_or(blocked.len(), |at| at + 1));
        let since = |offset: i64| (offset, self.blocked.get(&offset).copied().unwrap_or(now));
        self.blocked = blocked.iter().map(|change| since(change.rejection.offset)).collect_tree();
        let record = |offset: i64| &held[held.partition_point(|(earlier, _)| *earlier < offset)].1;
        let long = blocked.first().map(|it| &it.rejection).filter(|it| now - self.blocked[&it.offset] >= SHORT_WAIT);
        let shown = self.shown.take();
        self.shown = long.map(|Rejection { offset, why, .. }| {
            shown.filter(|(shown, _)| shown == offset).unwrap_or_else(|| {
                let topic = &record(*offset).topic;
                (*offset, begin_wait(&format!("offset {offset} of {topic} waits for other records: {why}")))
            })
        });
        let may_end =
            |change: &BlockedChange| !change.would_cascade && (self.skips_rejected || !change.awaits_relative);
        let violations = blocked.into_iter().filter(may_end).map(|change| change.rejection);
        let wait_max = |offset| if is_named_by_debezium(record(offset)) { LONG_WAIT } else { SHORT_WAIT };
        violations.filter(|it| now - self.blocked[&it.offset] >= wait_max(it.offset)).collect()
    }
}
