//! The tables that the log has described, and their rows as changes.

use crate::changes::{Change, Operation, Row, Table, TableId};
use crate::postgres::catalogue::{Layout, Shape};
use crate::postgres::server::Server;
use crate::postgres::types::Form;
use crate::postgres::wire::Connection;
use crate::postgres::wire::pgoutput::{Cell, Relation, Tuple};
use ottla_connect::{Done, Fault, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The tables by OID. A table that is not captured has None.
#[derive(Default)]
pub(super) struct Tables(BTreeMap<u32, Option<Logged>>);

pub(super) struct Logged {
    layout: Layout,
    shape: Shape,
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
            let layout = Layout::read(connection, server, relation.oid, id).await?.as_logged(relation);
            logged = Some(Logged { shape: layout.shape(connection, server).await?, layout });
        }
        self.0.insert(relation.oid, logged);
        Ok(())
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
        // If the replica identity is another index, the old row lacks the key. That must not look like a new key.
        for at in &self.shape.table.key {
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
