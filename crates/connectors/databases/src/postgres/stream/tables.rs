//! The tables that the log has described, and their rows as changes.

use crate::changes::{Change, Operation, Row, Table, TableId};
use crate::postgres::catalogue::{Layout, Shape};
use crate::postgres::server::Server;
use crate::postgres::types::Form;
use crate::postgres::unlogged::KeyGap;
use crate::postgres::wire::Connection;
use crate::postgres::wire::pgoutput::{Cell, Relation, Tuple};
use ottla_connector::{Done, Fault, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The tables by OID. A table that is not captured has None.
#[derive(Default)]
pub(super) struct Tables(BTreeMap<u32, Option<Logged>>);

pub(super) struct Logged {
    layout: Layout,
    shape: Shape,
    /// The columns of the records' key that the old row of an update lacks.
    key_beside_identity: Vec<usize>,
    key_gap: Option<KeyGap>,
    /// Whether two rows can have the key of one record, and the log tells them apart.
    pub(super) shares_keys: bool,
}

impl Tables {
    pub(super) async fn learn(
        &mut self,
        relation: &Relation<'_>,
        connection: &mut Connection,
        server: &Server,
    ) -> Done {
        let id = TableId::new(relation.schema, relation.name);
        let mut logged = None;
        if server.captures(&id) {
            let present = Layout::read(connection, server, relation.oid, id).await?;
            let layout = present.as_logged(relation);
            let shape = layout.shape(connection, server).await?;
            let mut key = server.common.key(&shape.table);
            // A key that `message.key.columns` has chosen does not need the generated column.
            let generated = present.unlogged_key(relation).filter(|_| !server.common.has_chosen_key(&shape.table));
            let key_gap = generated.map(KeyGap::Generated).or_else(|| KeyGap::of_identity(relation, &key));
            key.extend(&shape.table.key);
            key.retain(|at| relation.identity != b'f' && !relation.columns[*at].is_in_identity);
            let shares_keys =
                layout.is_key_deferrable && relation.identity == b'f' && !server.common.has_chosen_key(&shape.table);
            logged = Some(Logged { layout, shape, key_beside_identity: key, key_gap, shares_keys });
        }
        self.0.insert(relation.oid, logged);
        Ok(())
    }

    /// Returns a captured table as the log has last described it.
    pub(super) fn described(&self, oid: u32) -> Option<Arc<Table>> {
        self.0.get(&oid)?.as_ref().map(Logged::table)
    }

    /// Returns None if the table is not captured.
    pub(super) fn get(&mut self, oid: u32) -> Done<Option<&mut Logged>> {
        let unknown =
            || Fault::Retry(format!("PostgreSQL has sent a change of the table {oid} before its description"));
        self.0.get_mut(&oid).map(Option::as_mut).ok_or_else(unknown)
    }
}

impl Logged {
    pub(super) fn table(&self) -> Arc<Table> {
        self.shape.table.clone()
    }

    /// Returns whether a row has a label that its enum lacks. `ALTER TYPE` leaves no trace in the stream.
    pub(super) fn lacks_label(&self, row: &[Cell<'_>]) -> bool {
        self.shape.forms.iter().zip(row).any(|pair| match pair {
            (Some(Form::Enum(labels)), Cell::Text(text)) => !labels.iter().any(|label| label == text),
            _ => false,
        })
    }

    /// Reads the types again. A label that has been renamed since is remembered, so that it causes no further read.
    pub(super) async fn refresh(&mut self, row: &[Cell<'_>], connection: &mut Connection, server: &Server) -> Done {
        let shape = self.layout.shape(connection, server).await?;
        if shape.table != self.shape.table {
            self.shape = shape;
        }
        for pair in self.shape.forms.iter_mut().zip(row) {
            if let (Some(Form::Enum(labels)), Cell::Text(text)) = pair
                && !labels.iter().any(|label| label == text)
            {
                labels.push((*text).to_owned());
            }
        }
        Ok(())
    }

    pub(super) fn change<'a>(
        &mut self,
        operation: Operation,
        mut old: Option<Tuple<'a>>,
        mut new: Option<Tuple<'a>>,
        server: &Server,
    ) -> Done<Change> {
        if [&old, &new].into_iter().flatten().any(|row| row.len() != self.shape.forms.len()) {
            return Err(Fault::Retry(format!("PostgreSQL has sent a row that does not fit {}", self.layout.id)));
        }
        // A partition may log whole rows although its root, which describes them, does not.
        let has_key = |row: &Tuple<'_>| self.key_beside_identity.iter().all(|at| row[*at] != Cell::Null);
        let is_whole = !self.key_beside_identity.is_empty() && old.as_ref().is_some_and(has_key);
        if let Some(gap) = self.key_gap.as_ref().filter(|_| !is_whole) {
            let skipped = server.common.given.get("skipped.operations").map_or("", String::as_str);
            gap.refusal(&self.shape.table, operation, skipped).map_or(Ok(()), |why| Err(Fault::Stuck(why)))?;
        }
        if let (Some(old), Some(new)) = (&mut old, &mut new) {
            self.complete(old, new);
        }
        let cells = new.iter().flatten().enumerate();
        let unavailable = cells.filter(|(_, cell)| **cell == Cell::Unchanged).map(|(at, _)| at).collect();
        let before = old.map(|row| self.row(&row, server)).transpose()?;
        let after = new.map(|row| self.row(&row, server)).transpose()?;
        Ok(Change { table: self.table(), operation, before, after, unavailable })
    }

    /// Fills the gaps in each row of an update from the other.
    fn complete<'a>(&self, old: &mut [Cell<'a>], new: &mut [Cell<'a>]) {
        for (old, new) in old.iter().zip(new.iter_mut()) {
            if let (Cell::Text(_), Cell::Unchanged) = (old, &new) {
                *new = *old;
            }
        }
        // A column that the old row lacks must not look like a new key.
        for at in &self.key_beside_identity {
            if old[*at] == Cell::Null {
                old[*at] = new[*at];
            }
        }
    }

    fn row(&mut self, cells: &[Cell<'_>], server: &Server) -> Done<Row> {
        let mut row = Vec::with_capacity(cells.len());
        for (at, cell) in cells.iter().enumerate() {
            row.push(match cell {
                Cell::Null => self.shape.nulls[at].clone(),
                Cell::Unchanged => {
                    self.shape.forms[at].as_ref().map_or(Value::Null, |form| form.placeholder(&server.styles))
                }
                Cell::Text(text) => self.shape.value(at, text, server)?,
            });
        }
        Ok(row)
    }
}
