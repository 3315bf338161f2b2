//! Rewinds a table without a key. Equal rows cannot be told apart, so they are counted, and the last ones are the new ones.

use super::{ENTRY_BYTES, Image, image, image_bytes, logged_digest, logged_index, scanned_digest, whole};
use crate::changes::database::{Change, Row};
use crate::changes::view::Held;
use std::collections::BTreeMap;

pub(super) struct Keyless {
    /// Whether the view sees all of the changes. Otherwise it sees the first ones.
    sees_all: bool,
    /// The columns that both the scan and the log have.
    columns: Vec<usize>,
    counts: BTreeMap<u128, Count>,
    /// The removed rows with their digests, in the order of the log.
    removed: Vec<(u128, Image)>,
}

/// The numbers of the rows that have one digest.
#[derive(Default)]
struct Count {
    /// The inserts less the deletes, and the extremes that this number has had.
    gain: i64,
    gain_min: i64,
    gain_max: i64,
    /// The rows in the view.
    present: i64,
    /// The rows that the scan has met.
    met: i64,
}

impl Keyless {
    pub(super) fn new(sees_all: bool) -> Keyless {
        Keyless { sees_all, columns: Vec::new(), counts: BTreeMap::new(), removed: Vec::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Returns the bytes that the change has added.
    pub(super) fn add(&mut self, held: &Held, change: &Change) -> usize {
        let logged = &*change.table;
        let entries = self.counts.len();
        if entries == 0 {
            let is_shared = |at: &usize| held.selected[*at] && logged_index(held, *at, logged).is_some();
            self.columns = (0..held.selected.len()).filter(is_shared).collect();
        }
        let mut bytes = 0;
        if let Some(before) = &change.before {
            let digest = logged_digest(held, &self.columns, logged, before);
            let count = self.counts.entry(digest).or_default();
            count.gain -= 1;
            if count.gain < count.gain_min {
                count.gain_min = count.gain;
                let image = image(held, logged, before, &[]);
                bytes = ENTRY_BYTES + image_bytes(&image);
                self.removed.push((digest, image));
            }
        }
        if let Some(after) = &change.after {
            let count = self.counts.entry(logged_digest(held, &self.columns, logged, after)).or_default();
            count.gain += 1;
            count.gain_max = count.gain_max.max(count.gain);
        }
        bytes + (self.counts.len() - entries) * (ENTRY_BYTES + size_of::<Count>())
    }

    pub(super) fn count(&mut self, held: &Held, rows: &[Row]) {
        for row in rows {
            if let Some(count) = self.counts.get_mut(&scanned_digest(held, &self.columns, row)) {
                count.present += 1;
            }
        }
    }

    pub(super) fn start(&mut self) {
        self.counts.values_mut().for_each(|count| count.met = 0);
    }

    pub(super) fn apply(&mut self, held: &Held, mut rows: Vec<Row>) -> Vec<Row> {
        if !self.is_empty() {
            rows.retain(|row| self.admit(scanned_digest(held, &self.columns, row)));
        }
        rows
    }

    pub(super) fn rest(&mut self) -> Vec<Row> {
        let removed = std::mem::take(&mut self.removed).into_iter();
        removed.filter(|(digest, _)| self.admit(*digest)).filter_map(|(_, image)| whole(image)).collect()
    }

    /// Returns whether the table had one more row with this digest at the start.
    fn admit(&mut self, digest: u128) -> bool {
        let Some(count) = self.counts.get_mut(&digest) else { return true };
        let gain = if self.sees_all { count.gain } else { count.gain_max };
        count.met += 1;
        count.met <= (count.present - gain).max(-count.gain_min)
    }
}
