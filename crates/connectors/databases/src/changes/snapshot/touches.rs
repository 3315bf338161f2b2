//! The streamed changes that no snapshot is known to see yet.

use super::{Seen, Transaction};
use crate::changes::database::{Change, Row};
use crate::changes::table::{Table, TableId};
use ottla_connector::Value;
use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Touches {
    /// In the order of the stream.
    list: Vec<Touch>,
    bytes: usize,
    /// The newest set S. All later snapshots see its transactions too.
    seen: Option<Seen>,
}

struct Touch {
    transaction: Transaction,
    table: Arc<Table>,
    reach: Reach,
}

enum Reach {
    /// The topic has the newest version of the row with this key.
    Row(Vec<u8>),
    /// The topic has this version, except for the listed columns.
    Part(Vec<u8>, Row, Vec<usize>),
    Table,
}

impl Touches {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn has(&self, table: &TableId) -> bool {
        self.list.iter().any(|touch| touch.table.id == *table)
    }

    pub(super) fn add_change(&mut self, transaction: Transaction, change: &Change) {
        let table = &change.table;
        if table.key.is_empty() {
            return self.add_table(transaction, table);
        }
        if self.is_seen(transaction) {
            return;
        }
        let old = change.before.as_ref().map(|row| key(table, row));
        let new = change.after.as_ref().map(|row| (key(table, row), row));
        let moved = old.filter(|old| new.as_ref().is_none_or(|(new, _)| new != old));
        let new = new.map(|(new, row)| match change.unavailable.as_slice() {
            columns @ [_, ..] if moved.is_none() => Reach::Part(new, row.clone(), columns.to_vec()),
            _ => Reach::Row(new),
        });
        for reach in moved.map(Reach::Row).into_iter().chain(new) {
            self.push(Touch { transaction, table: table.clone(), reach });
        }
    }

    /// Notes a change that concerns all rows.
    pub(super) fn add_table(&mut self, transaction: Transaction, table: &Arc<Table>) {
        if !self.is_seen(transaction) {
            self.push(Touch { transaction, table: table.clone(), reach: Reach::Table });
        }
    }

    /// Forgets the changes that a new snapshot sees.
    pub(super) fn see(&mut self, seen: &Seen) {
        self.list.retain(|touch| !seen.holds(touch.transaction));
        self.bytes = self.list.iter().map(Touch::bytes).sum();
        self.seen = Some(seen.clone());
    }

    /// Takes out the rows of the newest snapshot whose topic has a newer version.
    ///
    /// If that version lacks values, the row stays and takes the newer values, because no other record would bring the rest.
    pub(super) fn correct(&self, table: &Table, rows: Vec<Row>) -> Vec<Row> {
        if !self.has(&table.id) {
            return rows;
        }
        let places: BTreeMap<_, _> = rows.iter().enumerate().map(|(at, row)| (key(table, row), at)).collect_tree();
        let mut rows: Vec<_> = rows.into_iter().map(Some).collect();
        for touch in self.list.iter().filter(|touch| touch.table.id == table.id) {
            let (Reach::Row(key) | Reach::Part(key, ..)) = &touch.reach else { return Vec::new() };
            let Some(slot) = places.get(key).map(|at| &mut rows[*at]) else { continue };
            match (&touch.reach, slot.as_mut()) {
                (Reach::Part(_, newer, lacking), Some(row)) if has_same_columns(&touch.table, table) => {
                    let known = row.iter_mut().zip(newer).enumerate().filter(|(at, _)| !lacking.contains(at));
                    known.for_each(|(_, (value, newer))| value.clone_from(newer));
                }
                _ => *slot = None,
            }
        }
        rows.into_iter().flatten().collect()
    }

    fn is_seen(&self, transaction: Transaction) -> bool {
        self.seen.as_ref().is_some_and(|seen| seen.holds(transaction))
    }

    fn push(&mut self, touch: Touch) {
        self.bytes += touch.bytes();
        self.list.push(touch);
    }
}

impl Touch {
    fn bytes(&self) -> usize {
        size_of::<Touch>()
            + match &self.reach {
                Reach::Row(key) => key.len(),
                Reach::Part(key, row, _) => key.len() + row.iter().map(Value::size).sum::<usize>(),
                Reach::Table => 0,
            }
    }
}

fn has_same_columns(one: &Table, other: &Table) -> bool {
    let columns = |table: &Table| -> Vec<_> {
        table.columns.iter().map(|it| (it.name.clone(), it.schema.as_ref().map(|schema| schema.kind.name()))).collect()
    };
    columns(one) == columns(other)
}

/// Returns bytes that are equal for equal keys, also if an integer column has been widened.
fn key(table: &Table, row: &Row) -> Vec<u8> {
    let mut bytes = Vec::new();
    for value in table.key.iter().filter_map(|at| row.get(*at)) {
        match value.as_i64() {
            Some(number) => bytes.extend(number.to_be_bytes()),
            None => write!(bytes, "{value:?}").expect("a Vec takes all bytes"),
        }
    }
    bytes
}
