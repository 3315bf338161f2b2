//! Counts the rows of a stream that miss their partner, because the table gets or writes it only at a later time.

use super::row::SqlRow;
use crate::settings::{JOIN_GRACE, JOIN_WAIT};
use crate::types::{RowKey, row_bytes};
use ottla_connector::Value;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicU64, Ordering};

/// Only so many keys are remembered, so that a count for a warning never makes a query fail.
const KEYS_MAX: usize = 20_000;
const KEY_BYTES_MAX: usize = 512;

#[derive(Default)]
pub(crate) struct EarlyRows {
    /// For each join and key, the rows of a stream that have found no row of the table. Lock order: a leaf.
    unmatched: Mutex<HashMap<RowKey, u64>>,
    /// The number of those rows for which the table has got a row later.
    count: AtomicU64,
    /// The number of rows whose time is in a gap of their table.
    in_gaps: AtomicU64,
    /// The number of rows that are older than the history of their table.
    beyond_grace: AtomicU64,
    /// The latest time of a joined row, by a hash of its join and key. Lock order: a leaf.
    joined_until: Mutex<HashMap<u16, i64>>,
    /// The number of changes that came after such a row, although they are not newer.
    late_changes: AtomicU64,
    /// The number of changes that are older than the history of their table.
    changes_beyond_grace: AtomicU64,
}

impl EarlyRows {
    /// Returns a text for each kind of such rows. A query that `is_cut_short` has not read the rest of its tables.
    pub(crate) fn warnings(&self, is_cut_short: bool) -> Vec<String> {
        let unmatched = match self.count.load(Ordering::Relaxed) {
            0 if is_cut_short => (
                "Rows had found no partner when the query stopped, and may be older than its row in the table",
                self.unmatched.lock().values().sum(),
            ),
            count => ("Rows found no partner, because they are older than its row in the table", count),
        };
        let in_gaps = (
            "Rows may have met an outdated partner or none, because the table is not known to have written every change of their time",
            self.in_gaps.load(Ordering::Relaxed),
        );
        let counted = [unmatched, in_gaps].into_iter().filter(|(_, count)| *count > 0);
        counted
            .map(|(rows, count)| {
                format!("{rows}: {count}. To join the present rows, write AS OF NOW behind the table.")
            })
            .chain(self.disorder_warnings())
            .collect()
    }

    fn disorder_warnings(&self) -> impl Iterator<Item = String> {
        let kinds = [
            (
                "Rows came later than the grace of their join, and may have met a newer partner",
                &self.beyond_grace,
                JOIN_GRACE,
            ),
            (
                "Changes of a table came out of order, so rows may have met an outdated partner",
                &self.late_changes,
                JOIN_WAIT,
            ),
            (
                "Changes of a table came later than the grace of their join, and may have replaced newer rows",
                &self.changes_beyond_grace,
                JOIN_GRACE,
            ),
        ];
        kinds.into_iter().filter_map(|(rows, count, setting)| {
            let count = count.load(Ordering::Relaxed);
            (count > 0)
                .then(|| format!("{rows}: {count}. For exact rows, create the query with a larger {}.", setting.name))
        })
    }

    /// Notes that a row with the time `own` meets the table's row of the time `met`.
    pub(super) fn note_lookup(&self, join: usize, key: &SqlRow, own: i64, met: i64) {
        self.beyond_grace.fetch_add(u64::from(own < met), Ordering::Relaxed);
        let mut joined_until = self.joined_until.lock();
        let latest = joined_until.entry(key_hash(join, key)).or_insert(own);
        *latest = own.max(*latest);
    }

    pub(super) fn note_late_change(&self, join: usize, key: &SqlRow, time: i64) {
        let is_missed = self.joined_until.lock().get(&key_hash(join, key)).is_some_and(|latest| *latest >= time);
        self.late_changes.fetch_add(u64::from(is_missed), Ordering::Relaxed);
    }

    pub(super) fn note_change_beyond_grace(&self) {
        self.changes_beyond_grace.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn note_early_row(&self) {
        self.count.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn note_row_in_gap(&self) {
        self.in_gaps.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn note_unmatched(&self, join: usize, key: &SqlRow) {
        let mut unmatched = self.unmatched.lock();
        let key = key_in_join(join, key);
        if unmatched.len() < KEYS_MAX && row_bytes(&key.0) <= KEY_BYTES_MAX || unmatched.contains_key(&key) {
            *unmatched.entry(key).or_default() += 1;
        }
    }

    pub(super) fn note_table_row(&self, join: usize, key: &SqlRow) {
        let mut unmatched = self.unmatched.lock();
        if !unmatched.is_empty() {
            self.count.fetch_add(unmatched.remove(&key_in_join(join, key)).unwrap_or(0), Ordering::Relaxed);
        }
    }
}

fn key_in_join(join: usize, key: &SqlRow) -> RowKey {
    RowKey([Value::Int64(join as i64)].into_iter().chain(key.values().iter().cloned()).collect())
}

fn key_hash(join: usize, key: &SqlRow) -> u16 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(key_in_join(join, key)) as u16
}
