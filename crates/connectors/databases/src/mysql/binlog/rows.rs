//! Decodes rows events with the table maps before them.

use super::entry::{MapEvent, RowsEvent};
use crate::changes::{Change, Operation, Row, Table, TableId};
use crate::mysql::catalogue::Catalogue;
use crate::mysql::image::{Damaged, Reader, Release, Storage, TableMap, is_set, table_number};
use crate::mysql::server::Server;
use crate::mysql::types::{Cell, ColumnDefinition, Shape, TableDefinition};
use ottla_connector::{Fault, Value};
use std::collections::HashMap;
use std::sync::Arc;

const NO_NAMES: &str =
    "it was written without binlog_row_metadata=FULL, and its table has changed since; take a new snapshot";
const NOT_FULL: &str = "it lacks columns, because a session has set binlog_row_image=MINIMAL; take a new snapshot";
const NO_MEMBER: &str = "a value of an ENUM or SET is no member of its column";

/// Why an event has no changes.
pub(super) enum Failure {
    /// `event.processing.failure.handling.mode` decides.
    Event(Damaged),
    Task(Fault),
}

impl From<Damaged> for Failure {
    fn from(why: Damaged) -> Failure {
        Failure::Event(why)
    }
}

/// A table as one table map describes it.
struct Layout {
    /// The map behind the table's number.
    map: Vec<u8>,
    release: Release,
    storages: Vec<Storage>,
    shape: Shape,
}

/// The table maps of the present group, and the layouts that were made of the last map of each table.
#[derive(Default)]
pub(super) struct Layouts {
    maps: HashMap<u64, MapEvent>,
    layouts: HashMap<TableId, Arc<Layout>>,
}

/// The rows of an event that are not read yet.
pub(super) struct Rows {
    layout: Arc<Layout>,
    operation: Operation,
    /// The columns that the first and the second image of each row have.
    present: [Vec<u8>; 2],
    bytes: Vec<u8>,
    at: usize,
}

impl Layouts {
    pub(super) fn map(&mut self, event: MapEvent) -> Result<(), Damaged> {
        self.maps.insert(table_number(&mut Reader(&event.bytes))?, event);
        Ok(())
    }

    pub(super) fn end_group(&mut self) {
        self.maps.clear();
    }

    /// Makes the next rows of a table consult the catalogue, because DDL can change what no table map shows.
    pub(super) fn forget(&mut self, table: &TableId) {
        self.layouts.remove(table);
    }

    pub(super) fn table(&self, id: &TableId) -> Option<Arc<Table>> {
        self.layouts.get(id).map(|layout| layout.shape.table.clone())
    }

    async fn layout(&mut self, number: u64, catalogue: &mut Catalogue) -> Result<Arc<Layout>, Failure> {
        let event = self.maps.get(&number).ok_or(Damaged("no table map precedes it"))?;
        let release = event.release;
        let mut bytes = Reader(&event.bytes);
        table_number(&mut bytes)?;
        let (described, id) = (bytes.0, TableMap::name(&mut bytes)?);
        if let Some(known) = self.layouts.get(&id).filter(|known| known.map == described && known.release == release) {
            return Ok(known.clone());
        }
        let map = TableMap::read(bytes, release)?;
        let definition = Box::pin(catalogue.mapped_definition(&id, &map)).await.map_err(Failure::Task)?;
        let definition = definition.filter(|definition| has_signs_of(definition, &map)).ok_or(Damaged(NO_NAMES))?;
        let shape = Box::pin(catalogue.binlog_shape(definition)).await.map_err(Failure::Task)?;
        let storages = map.columns.iter().map(|column| column.storage).collect();
        let layout = Arc::new(Layout { map: described.to_vec(), release, storages, shape });
        self.layouts.insert(id, layout.clone());
        Ok(layout)
    }

    /// Reads the head of a rows event.
    pub(super) async fn rows(&mut self, event: RowsEvent, catalogue: &mut Catalogue) -> Result<Rows, Failure> {
        let RowsEvent { operation, has_extra_data, bytes } = event;
        let mut head = Reader(&bytes);
        let layout = self.layout(table_number(&mut head)?, catalogue).await?;
        if has_extra_data {
            let length = head.little(2)? as usize;
            head.take(length.checked_sub(2).ok_or(Damaged("its extra data has no valid length"))?)?;
        }
        let count = head.packed()?;
        if count != layout.storages.len() {
            return Err(Damaged("it has other columns than its table map").into());
        }
        let first = head.take(count.div_ceil(8))?.to_vec();
        let second = if operation == Operation::Update { head.take(first.len())?.to_vec() } else { Vec::new() };
        Ok(Rows { layout, operation, present: [first, second], at: bytes.len() - head.0.len(), bytes })
    }
}

/// A map without names gets its columns from the catalogue, where an integer may have another sign by now.
fn has_signs_of(definition: &TableDefinition, map: &TableMap) -> bool {
    let mut integers =
        definition.columns.iter().zip(&map.columns).filter(|(_, mapped)| matches!(mapped.storage, Storage::Integer(_)));
    !map.has_signs || integers.all(|(column, mapped)| column.is_unsigned == mapped.is_unsigned)
}

/// Returns false if a value names a member that its column lacks. The number 0 is an ENUM's empty text.
fn has_members(storage: Storage, cell: &Cell<'_>, column: &ColumnDefinition) -> bool {
    match (storage, cell) {
        (Storage::Enum(_), Cell::Integer(number)) => *number as usize <= column.members.len(),
        (Storage::Set(_), Cell::Integer(bits)) => bits >> column.members.len().min(64) == 0,
        _ => true,
    }
}

impl Rows {
    pub(super) fn next(&mut self, server: &Server) -> Result<Option<Change>, Failure> {
        let mut bytes = Reader(&self.bytes[self.at..]);
        if bytes.0.is_empty() {
            return Ok(None);
        }
        let (first, omitted) = self.layout.image(&self.present[0], &mut bytes, server)?;
        let (before, after, unavailable) = match self.operation {
            Operation::Create => (None, Some(first), omitted),
            Operation::Delete => (Some(first), None, Vec::new()),
            Operation::Update => {
                let (second, omitted) = self.layout.image(&self.present[1], &mut bytes, server)?;
                (Some(first), Some(second), omitted)
            }
        };
        self.at = self.bytes.len() - bytes.0.len();
        Ok(Some(Change {
            table: self.layout.shape.table.clone(),
            operation: self.operation,
            before,
            after,
            unavailable,
        }))
    }
}

impl Layout {
    /// Reads a row. Returns it with the columns that have a placeholder. Hidden columns follow those of the shape.
    fn image(&self, present: &[u8], bytes: &mut Reader<'_>, server: &Server) -> Result<(Row, Vec<usize>), Failure> {
        let count = (0..self.storages.len()).filter(|index| is_set(present, *index)).count();
        if count == 0 {
            return Err(Damaged(NOT_FULL).into());
        }
        let mut nulls = (0..count).map({
            let bitmap = bytes.take(count.div_ceil(8))?;
            move |bit| is_set(bitmap, bit)
        });
        let (mut row, mut omitted) = (Vec::with_capacity(self.storages.len()), Vec::new());
        for (index, storage) in self.storages.iter().enumerate() {
            let conversion = self.shape.conversions.get(index);
            let is_unsigned = conversion.is_some_and(|conversion| conversion.definition.is_unsigned);
            let has_value = is_set(present, index) && nulls.next() == Some(false);
            let cell = if has_value { Some(storage.read(is_unsigned, bytes)?) } else { None };
            let Some(conversion) = conversion else { continue };
            row.push(match cell {
                Some(cell) if !has_members(*storage, &cell, &conversion.definition) => {
                    return Err(Damaged(NO_MEMBER).into());
                }
                Some(cell) => self.shape.value(index, cell, server.common.on_bad_value).map_err(Failure::Task)?,
                None if is_set(present, index) => Value::Null,
                None => {
                    omitted.push(index);
                    conversion.placeholder(&server.settings.placeholder).ok_or(Damaged(NOT_FULL))?
                }
            });
        }
        Ok((row, omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_beyond_the_members_is_refused() {
        let column = ColumnDefinition::of_type("enum('a','b')");
        let has = |storage, number| has_members(storage, &Cell::Integer(number), &column);
        assert_eq!([0, 2, 3].map(|number| has(Storage::Enum(1), number)), [true, true, false]);
        assert_eq!([0, 3, 4].map(|bits| has(Storage::Set(1), bits)), [true, true, false]);
    }

    #[test]
    fn catalogue_with_another_sign_does_not_stand_in_for_a_map() {
        let unsigned = TableMap::read(Reader(b"\x01\x03\0\0\x01\x01\x80"), Release::MySql).unwrap();
        let fits = |column_type| {
            let columns = vec![ColumnDefinition::of_type(column_type)];
            has_signs_of(&TableDefinition { id: TableId::new("a", "b"), columns, key: Vec::new() }, &unsigned)
        };
        assert_eq!(["int unsigned", "int"].map(fits), [true, false]);
    }
}
