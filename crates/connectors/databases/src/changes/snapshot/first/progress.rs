//! What the offset stores about the first snapshot.

use super::digest;
use crate::changes::database::Position;
use crate::changes::snapshot::Seen;
use crate::changes::snapshot::progress::Place;
use crate::changes::table::{Table, TableId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most complete tables that are listed, because each offset has the list.
const LISTED_MAX: usize = 4096;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FirstProgress {
    pub(super) id: String,
    /// The time of the first view, if there was one.
    pub(super) micros: Option<i64>,
    /// The digests of the names of complete tables. A table that was renamed while the task was down is not among them.
    complete: BTreeSet<u64>,
    /// The greatest complete table. If the list is full, all tables up to it count as complete.
    greatest: Option<TableId>,
    /// The table that is being copied.
    pub(super) place: Option<Place>,
    /// The checksum of its written rows, if they are not in the order of a key.
    pub(super) sum: u64,
    /// The number of all written rows.
    pub(super) rows: u64,
}

/// The transactions that the rows of the first snapshot contain, although the stream has not passed them.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Cut {
    pub(crate) seen: Seen,
    /// All of them end at or before it.
    pub(crate) end: Position,
}

impl FirstProgress {
    pub(crate) fn new(id: String) -> FirstProgress {
        FirstProgress { id, ..FirstProgress::default() }
    }

    /// Returns the incomplete tables: the one that is begun, and then the others by name.
    pub(super) fn remaining(&self, mut tables: Vec<TableId>) -> Vec<TableId> {
        let is_begun = |table: &TableId| self.place.as_ref().is_some_and(|place| place.table == *table);
        tables.retain(|table| is_begun(table) || !self.is_complete(table));
        tables.sort();
        tables.sort_by_key(|table| !is_begun(table));
        tables
    }

    /// Returns the place in a table whose rows are in the order of the columns `key`. Without those, its rows are counted.
    /// The place is at the start, unless the table is begun in the same order.
    pub(super) fn enter(&mut self, table: &Table, key: &[usize]) -> &Place {
        let key: Vec<_> = key.iter().map(|at| table.columns[*at].name.clone()).collect();
        if let Some(Place { rows: rows @ 1.., .. }) = self.place.take_if(|place| place.key != key) {
            let table = &table.id;
            tracing::warn!(%table, rows, "the key or the order of a table has changed during its snapshot, so its first rows are written again");
        }
        if self.place.is_none() {
            self.sum = 0;
        }
        self.place.get_or_insert_with(|| Place { key, ..Place::start_of(table.id.clone()) })
    }

    /// Returns the last place in the table that was being copied.
    pub(super) fn complete_table(&mut self) -> Place {
        let place = self.place.take().expect("a scan has a place");
        if self.complete.len() < LISTED_MAX {
            self.complete.insert(digest::of_name(&place.table));
        }
        self.greatest = self.greatest.take().max(Some(place.table.clone()));
        place
    }

    fn is_complete(&self, table: &TableId) -> bool {
        if self.complete.len() < LISTED_MAX {
            self.complete.contains(&digest::of_name(table))
        } else {
            Some(table) <= self.greatest.as_ref()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(names: &str) -> Vec<TableId> {
        names.split(' ').map(|name| TableId::new("s", name)).collect()
    }

    fn completed(tables: &[TableId]) -> FirstProgress {
        let mut progress = FirstProgress::default();
        for table in tables {
            progress.place = Some(Place::start_of(table.clone()));
            progress.complete_table();
        }
        progress
    }

    #[test]
    fn table_that_got_an_earlier_name_follows_the_begun_one() {
        let progress = FirstProgress { place: ids("d").pop().map(Place::start_of), ..completed(&ids("b c")) };
        assert_eq!(progress.remaining(ids("e d c b a")), ids("d a e"));
    }

    #[test]
    fn list_of_complete_tables_is_bounded() {
        let tables: Vec<_> = (0..LISTED_MAX + 10).map(|number| TableId::new("s", format!("{number:05}"))).collect();
        let progress = completed(&tables[..LISTED_MAX + 5]);
        assert_eq!(progress.complete.len(), LISTED_MAX);
        assert_eq!(progress.remaining(tables.clone()), tables[LISTED_MAX + 5..]);
    }
}
