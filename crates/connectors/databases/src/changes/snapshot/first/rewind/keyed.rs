//! Rewinds a table with a key. The first change of a key shows what the key had at the start.
//!
//! | first change | at the start | the row of the snapshot |
//! |---|---|---|
//! | an insert, or an update to this key | no row | none |
//! | any other, with the old row | that row | that row |
//! | an update without the old row | unknown | the new row of that update, which is older than all others that are known |
//! | an update to another key, without the old row | unknown | none, unless the log lacks a large value: then the new row under the old key, with that value from the view |
//! | a delete without the old row | unknown | none |

use super::{ENTRY_BYTES, Image, image, image_bytes, logged_digest, scanned_digest, whole};
use crate::changes::database::{Change, Operation, Row};
use crate::changes::table::Table;
use crate::changes::view::Held;
use ottla_connector::Value;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct Keyed {
    /// For each changed key, the index of its image, if it has a row in the snapshot.
    firsts: BTreeMap<u128, Option<usize>>,
    /// An image is taken when it is written.
    images: Vec<Option<Image>>,
    /// The images that lie ahead of the scan, with their keys, the next one last. Only integers are in this list,
    /// because only the server knows the order of other types.
    ahead: Vec<(i128, usize)>,
    /// Whether the scan begins behind a key, so that an image that it does not meet may be of a written row.
    is_resumed: bool,
    /// The images with gaps whose rows have left their keys, by the keys that the rows have now.
    moved: BTreeMap<u128, usize>,
    /// All images that have been in `moved`. Another row may have their key by now.
    displaced: BTreeSet<usize>,
    /// Those among them that the view has filled, and that the scan has not met under their old keys.
    surveyed: BTreeSet<usize>,
}

impl Keyed {
    /// Returns the bytes that the change has added.
    pub(super) fn add(&mut self, held: &Held, change: &Change) -> usize {
        let logged = &*change.table;
        let digest = |row: &Row| logged_digest(held, &held.table.key, logged, row);
        let new = change.after.as_ref().map(digest);
        let old = change.before.as_ref().map(digest).or(new).filter(|_| change.operation != Operation::Create);
        let mut bytes = if held.logs_old_rows { 0 } else { self.follow(held, change, old, new) };
        // The old row of a delete may lack the key. If the key returns, its insert is its first change.
        if let Some(old) = old.filter(|old| held.logs_old_rows || new == Some(*old)) {
            let before = change.before.as_ref().filter(|_| held.logs_old_rows);
            let after = change.after.as_ref();
            bytes += self.note(old, || match before {
                Some(before) => Some(image(held, logged, before, &[])),
                None => after.map(|after| image(held, logged, after, &change.unavailable)),
            });
        }
        if let Some(new) = new.filter(|new| old != Some(*new)) {
            bytes += self.note(new, || None);
        }
        bytes
    }

    /// Follows a row whose large values only the view has from key to key. Returns the bytes that this has added.
    fn follow(&mut self, held: &Held, change: &Change, old: Option<u128>, new: Option<u128>) -> usize {
        let followed = old.or(new).and_then(|key| self.moved.remove(&key));
        let (Some(old), Some(new), Some(after)) = (old, new, &change.after) else { return 0 };
        let later = || image(held, &change.table, after, &change.unavailable);
        if let Some(at) = followed {
            self.moved.insert(new, at);
            return self.fill(at, || Some(later()));
        }
        let Some(before) = change.before.as_ref().filter(|_| old != new && !change.unavailable.is_empty()) else {
            return 0;
        };
        let Some(first) = with_key(held, later(), image(held, &change.table, before, &[])) else { return 0 };
        let bytes = self.note(old, || Some(first));
        if let Some(at) = self.firsts[&old].filter(|at| self.displaced.insert(*at)) {
            self.moved.insert(new, at);
        }
        bytes + ENTRY_BYTES
    }

    /// Keeps the first image of a key. A later one fills its gaps, so that no value is newer than a change behind it.
    fn note(&mut self, key: u128, image: impl FnOnce() -> Option<Image>) -> usize {
        let Some(first) = self.firsts.get(&key) else {
            let image = image();
            let bytes = ENTRY_BYTES + image.as_ref().map_or(0, image_bytes);
            self.firsts.insert(key, image.is_some().then_some(self.images.len()));
            self.images.extend(image.map(Some));
            return bytes;
        };
        first.filter(|at| !self.displaced.contains(at)).map_or(0, |at| self.fill(at, image))
    }

    fn fill(&mut self, at: usize, image: impl FnOnce() -> Option<Image>) -> usize {
        let Some(first) = self.images[at].as_mut().filter(|first| first.contains(&None)) else { return 0 };
        let before = image_bytes(first);
        for (value, later) in first.iter_mut().zip(image().into_iter().flatten()) {
            *value = value.take().or(later);
        }
        image_bytes(first) - before
    }

    pub(super) fn has_moved_rows(&self) -> bool {
        !self.moved.is_empty()
    }

    /// Fills the gaps of moved rows from the view.
    pub(super) fn survey(&mut self, held: &Held, rows: &[Row]) {
        for row in rows {
            if let Some(at) = self.moved.remove(&scanned_digest(held, &held.table.key, row)) {
                self.fill(at, || Some(row.iter().cloned().map(Some).collect()));
                self.surveyed.insert(at);
            }
        }
    }

    pub(super) fn start(&mut self, held: &Held, after: Option<&[String]>) {
        self.is_resumed = after.is_some();
        let Some(at) = integer_key(&held.table).filter(|_| held.select.is_none()) else { return };
        let Some(after) = after.map_or(Some(i128::MIN), |key| key.first()?.parse().ok()) else { return };
        let place = |(index, image): (usize, &Option<Image>)| {
            let image = image.as_ref().filter(|image| !image.contains(&None))?;
            Some((number(&held.table, at, image[at].as_ref()?)?, index))
        };
        self.ahead = self.images.iter().enumerate().filter_map(place).filter(|(key, _)| *key > after).collect();
        self.ahead.sort_by(|one, other| other.cmp(one));
    }

    pub(super) fn apply(&mut self, held: &Held, rows: Vec<Row>) -> Vec<Row> {
        if self.firsts.is_empty() {
            return rows;
        }
        let table = &*held.table;
        let mut rewound = Vec::with_capacity(rows.len());
        for row in rows {
            if let Some(key) = number(table, table.key[0], &row[table.key[0]]) {
                self.restore(key, &mut rewound);
            }
            match self.firsts.get(&scanned_digest(held, &table.key, &row)) {
                None => rewound.push(row),
                Some(first) => {
                    if let Some(at) = first {
                        self.surveyed.remove(at);
                    }
                    let filled =
                        |image: Image| image.into_iter().zip(row).map(|(old, new)| old.unwrap_or(new)).collect();
                    // A table with an override may be scanned twice, and none of its rows is restored.
                    let image = |at: usize| {
                        if held.select.is_some() { self.images[at].clone() } else { self.images[at].take() }
                    };
                    rewound.extend(first.and_then(image).map(filled));
                }
            }
        }
        rewound
    }

    /// Of the rows that an override may select, only those are known that the survey has met.
    pub(super) fn rest(&mut self, held: &Held) -> Vec<Row> {
        let mut rows = Vec::new();
        self.restore(i128::MAX, &mut rows);
        if held.select.is_none() && !self.is_resumed {
            rows.extend(self.images.drain(..).flatten().filter_map(whole));
        } else if held.select.is_some() || integer_key(&held.table).is_none() {
            // Such a row may have been written, but no change would bring its large values otherwise.
            rows.extend(self.surveyed.iter().filter_map(|at| self.images[*at].take().and_then(whole)));
        }
        rows
    }

    /// Adds the rows before a key that the scan has not met, because they are deleted by now.
    fn restore(&mut self, before: i128, rows: &mut Vec<Row>) {
        while let Some((_, at)) = self.ahead.pop_if(|(key, _)| *key < before) {
            rows.extend(self.images[at].take().and_then(whole));
        }
    }
}

/// Returns an image with the key of another one, or None if that lacks its key.
fn with_key(held: &Held, mut image: Image, mut other: Image) -> Option<Image> {
    for at in &held.table.key {
        image[*at] = Some(other[*at].take().filter(|value| *value != Value::Null)?);
    }
    Some(image)
}

/// Returns the column of the key if that is one integer.
fn integer_key(table: &Table) -> Option<usize> {
    let [at] = table.key[..] else { return None };
    let name = table.columns[at].type_name.split(' ').next()?.trim_end_matches(['2', '4', '8']);
    (name.ends_with("INT") || name.ends_with("SERIAL") || name == "INTEGER").then_some(at)
}

/// A record shows the upper half of BIGINT UNSIGNED as negative numbers.
fn number(table: &Table, at: usize, value: &Value) -> Option<i128> {
    let number = value.as_i64()?;
    let is_wrapped = number < 0 && table.columns[at].type_name.contains("UNSIGNED");
    Some(if is_wrapped { number.cast_unsigned().into() } else { number.into() })
}
