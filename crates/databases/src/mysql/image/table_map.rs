//! The event that describes a table before its rows.

use super::{Damaged, Reader, Storage, is_set};
use crate::changes::TableId;

/// A table as the binlog describes it.
#[derive(Debug)]
pub(crate) struct TableMap {
    pub(crate) columns: Vec<MappedColumn>,
    /// The indexes of the columns of the primary key.
    pub(crate) key: Vec<usize>,
    /// Whether it was written with `binlog_row_metadata=FULL`. Otherwise only storage and nullability are known.
    pub(crate) is_full: bool,
}

#[derive(Debug)]
pub(crate) struct MappedColumn {
    pub(crate) name: String,
    pub(crate) storage: Storage,
    pub(crate) is_nullable: bool,
    pub(crate) is_unsigned: bool,
    pub(crate) collation: Option<usize>,
    /// The members of an ENUM or SET in its character set.
    pub(crate) members: Vec<Vec<u8>>,
    /// The WKB type of a spatial column, or 0 for any.
    pub(crate) geometry: usize,
}

/// Reads the start of a table map or of a rows event: the number by which the rows name their table.
pub(crate) fn table_number(bytes: &mut Reader<'_>) -> Result<u64, Damaged> {
    let number = bytes.little(6)?;
    bytes.take(2)?;
    Ok(number)
}

impl TableMap {
    /// Reads the name, which follows the number of the table.
    pub(crate) fn name(bytes: &mut Reader<'_>) -> Result<TableId, Damaged> {
        let mut part = || {
            let text = String::from_utf8_lossy(bytes.prefixed(1)?);
            bytes.byte().map(|_| text)
        };
        Ok(TableId::new(part()?, part()?))
    }

    /// Reads all that follows the name. In MariaDB, spatial columns have a collation.
    pub(crate) fn read(mut bytes: Reader<'_>, has_collation: fn(Storage) -> bool) -> Result<TableMap, Damaged> {
        let codes = bytes.packed_bytes()?;
        let mut metadata = Reader(bytes.packed_bytes()?);
        let nullable = bytes.take(codes.len().div_ceil(8))?;
        let mut map = TableMap { columns: Vec::new(), key: Vec::new(), is_full: false };
        for (index, code) in codes.iter().enumerate() {
            map.columns.push(MappedColumn {
                name: String::new(),
                storage: Storage::of(*code, &mut metadata)?,
                is_nullable: is_set(nullable, index),
                is_unsigned: false,
                collation: None,
                members: Vec::new(),
                geometry: 0,
            });
        }
        while !bytes.0.is_empty() {
            map.add(bytes.byte()?, Reader(bytes.packed_bytes()?), has_collation)?;
        }
        if map.key.iter().any(|index| *index >= codes.len()) {
            return Err(Damaged("its key names a column that does not exist"));
        }
        Ok(map)
    }

    /// Reads one field of the optional metadata. Most fields list only the columns to which they apply.
    fn add(&mut self, field: u8, bytes: Reader<'_>, has_collation: fn(Storage) -> bool) -> Result<(), Damaged> {
        let has_members = |storage| matches!(storage, Storage::Enum(_) | Storage::Set(_));
        match field {
            1 => {
                let signs = bytes.0.iter().flat_map(|byte| (0..8).rev().map(move |bit| byte >> bit & 1 == 1));
                self.with(has_sign).zip(signs).for_each(|(column, is_unsigned)| column.is_unsigned = is_unsigned);
            }
            2 => self.set_usual_collation(has_collation, &bytes.all(Reader::packed)?),
            10 => self.set_usual_collation(has_members, &bytes.all(Reader::packed)?),
            3 | 11 => {
                let columns = self.with(if field == 3 { has_collation } else { has_members });
                columns.zip(bytes.all(Reader::packed)?).for_each(|(column, id)| column.collation = Some(id));
            }
            4 => {
                let names = bytes.all(Reader::packed_bytes)?;
                self.is_full = names.len() == self.columns.len();
                self.with(|_| true)
                    .zip(names)
                    .for_each(|(column, name)| column.name = String::from_utf8_lossy(name).into());
            }
            5 => self.set_members(|storage| matches!(storage, Storage::Set(_)), bytes)?,
            6 => self.set_members(|storage| matches!(storage, Storage::Enum(_)), bytes)?,
            7 => {
                let columns = self.with(|storage| matches!(storage, Storage::Geometry { .. }));
                columns.zip(bytes.all(Reader::packed)?).for_each(|(column, kind)| column.geometry = kind);
            }
            8 => self.key = bytes.all(Reader::packed)?,
            9 => self.key = bytes.all(Reader::packed)?.into_iter().step_by(2).collect(),
            _ => {}
        }
        Ok(())
    }

    fn with(&mut self, applies: fn(Storage) -> bool) -> impl Iterator<Item = &mut MappedColumn> {
        self.columns.iter_mut().filter(move |column| applies(column.storage))
    }

    /// The first number is the usual collation. Pairs of index and collation follow for the exceptions.
    fn set_usual_collation(&mut self, applies: fn(Storage) -> bool, numbers: &[usize]) {
        let Some((usual, exceptions)) = numbers.split_first() else { return };
        for (index, column) in self.with(applies).enumerate() {
            let exception = exceptions.chunks_exact(2).find(|pair| pair[0] == index);
            column.collation = Some(exception.map_or(*usual, |pair| pair[1]));
        }
    }

    fn set_members(&mut self, applies: fn(Storage) -> bool, mut bytes: Reader<'_>) -> Result<(), Damaged> {
        for column in self.with(applies) {
            for _ in 0..bytes.packed()? {
                column.members.push(bytes.packed_bytes()?.to_vec());
            }
        }
        Ok(())
    }
}

fn has_sign(storage: Storage) -> bool {
    matches!(storage, Storage::Integer(_) | Storage::Year | Storage::Float | Storage::Double | Storage::Decimal { .. })
}
