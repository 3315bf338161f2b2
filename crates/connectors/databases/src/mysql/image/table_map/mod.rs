//! The event that describes a table before its rows.
//!
//! Its optional fields list only the columns to which they apply. A list that is too short or too long would shift the
//! meaning of all values behind it, so each must match its columns exactly.

#[cfg(test)]
mod tests;

use super::{Damaged, Reader, Release, Storage, is_set};
use crate::changes::TableId;

const SIGNS: Damaged = Damaged("its signs do not match its numeric columns");
const COLLATIONS: Damaged = Damaged("its collations do not match its columns of text");
const MEMBERS: Damaged = Damaged("its members do not match its columns of ENUM and SET");
const GEOMETRIES: Damaged = Damaged("its spatial types do not match its columns");
const KEY: Damaged = Damaged("its key names a column that does not exist");
/// The WKB type of a collection, which is the last.
const GEOMETRY_MAX: usize = 7;

/// A table as the binlog describes it.
#[derive(Debug)]
pub(crate) struct TableMap {
    pub(crate) columns: Vec<MappedColumn>,
    /// The indexes of the columns of the primary key.
    pub(crate) key: Vec<usize>,
    /// Whether it was written with `binlog_row_metadata=FULL`. Otherwise only storage and nullability are known.
    pub(crate) is_full: bool,
    /// Whether the columns have their signs. MySQL also writes them without `FULL`.
    pub(crate) has_signs: bool,
    has_geometries: bool,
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
            let text = name(bytes.prefixed(1)?)?;
            bytes.byte().map(|_| text)
        };
        Ok(TableId::new(part()?, part()?))
    }

    /// Reads all that follows the name.
    pub(crate) fn read(mut bytes: Reader<'_>, release: Release) -> Result<TableMap, Damaged> {
        let codes = bytes.packed_bytes()?;
        let mut metadata = Reader(bytes.packed_bytes()?);
        let nullable = bytes.take(codes.len().div_ceil(8))?;
        let mut map =
            TableMap { columns: Vec::new(), key: Vec::new(), is_full: false, has_signs: false, has_geometries: false };
        for (index, code) in codes.iter().enumerate() {
            let storage = Storage::of(*code, &mut metadata)?;
            map.columns.push(MappedColumn {
                name: String::new(),
                storage,
                is_nullable: is_set(nullable, index),
                is_unsigned: storage == Storage::Year,
                collation: None,
                members: Vec::new(),
                geometry: 0,
            });
        }
        if !metadata.0.is_empty() {
            return Err(Damaged("its metadata is longer than its types need"));
        }
        while !bytes.0.is_empty() {
            map.add(bytes.byte()?, Reader(bytes.packed_bytes()?), release)?;
        }
        if map.key.iter().any(|index| *index >= codes.len()) {
            return Err(KEY);
        }
        if map.is_full {
            map.columns.iter().try_for_each(|column| map.check_complete(column, release))?;
        }
        Ok(map)
    }

    /// Reads one field of the optional metadata.
    fn add(&mut self, field: u8, bytes: Reader<'_>, release: Release) -> Result<(), Damaged> {
        let numbers = || bytes.all(Reader::packed);
        match field {
            1 => self.set_signs(release, bytes.0),
            2 => set_usual_collation(self.with(|storage| release.has_collation(storage)), &numbers()?),
            3 => set_collations(self.with(|storage| release.has_collation(storage)), numbers()?),
            4 => self.set_names(bytes),
            5 => set_members(self.with(|storage| matches!(storage, Storage::Set(_))), bytes),
            6 => set_members(self.with(|storage| matches!(storage, Storage::Enum(_))), bytes),
            7 => self.set_geometries(numbers()?),
            8 => numbers().map(|key| self.key = key),
            // Each column is followed by the length of its prefix.
            9 => pairs(&numbers()?).ok_or(KEY).map(|parts| self.key = parts.iter().map(|[index, _]| *index).collect()),
            10 => set_usual_collation(self.with(has_members), &numbers()?),
            11 => set_collations(self.with(has_members), numbers()?),
            // The visibility of columns and the dimensions of vectors change no value.
            12 | 13 => Ok(()),
            _ => Err(Damaged("its table map has a field that this release does not know")),
        }
    }

    fn with(&mut self, applies: impl Fn(Storage) -> bool) -> Vec<&mut MappedColumn> {
        self.columns.iter_mut().filter(|column| applies(column.storage)).collect()
    }

    /// The highest bit of each byte comes first. Unused bits are clear, and a YEAR is unsigned.
    fn set_signs(&mut self, release: Release, bytes: &[u8]) -> Result<(), Damaged> {
        let columns = self.with(|storage| release.has_sign(storage));
        let mut bits = bytes.iter().flat_map(|byte| (0..8).rev().map(move |bit| byte >> bit & 1 == 1));
        if bytes.len() != columns.len().div_ceil(8) {
            return Err(SIGNS);
        }
        for (column, is_unsigned) in columns.into_iter().zip(&mut bits) {
            column.is_unsigned = is_unsigned;
        }
        if bits.any(|bit| bit) || self.with(|storage| storage == Storage::Year).iter().any(|year| !year.is_unsigned) {
            return Err(SIGNS);
        }
        self.has_signs = true;
        Ok(())
    }

    fn set_names(&mut self, bytes: Reader<'_>) -> Result<(), Damaged> {
        let names = bytes.all(Reader::packed_bytes)?;
        for (column, text) in
            matched(self.with(|_| true), names).ok_or(Damaged("its names do not match its columns"))?
        {
            name(text)?.clone_into(&mut column.name);
        }
        self.is_full = true;
        Ok(())
    }

    fn set_geometries(&mut self, kinds: Vec<usize>) -> Result<(), Damaged> {
        for (column, kind) in matched(self.with(is_spatial), kinds).ok_or(GEOMETRIES)? {
            column.geometry = Some(kind).filter(|kind| *kind <= GEOMETRY_MAX).ok_or(GEOMETRIES)?;
        }
        self.has_geometries = true;
        Ok(())
    }

    /// Fails if a field is missing that a column needs.
    fn check_complete(&self, column: &MappedColumn, release: Release) -> Result<(), Damaged> {
        match column.storage {
            storage if release.has_sign(storage) && !self.has_signs => Err(SIGNS),
            storage if (release.has_collation(storage) || has_members(storage)) && column.collation.is_none() => {
                Err(COLLATIONS)
            }
            storage if has_members(storage) && column.members.is_empty() => Err(MEMBERS),
            storage if is_spatial(storage) && !self.has_geometries => Err(GEOMETRIES),
            _ => Ok(()),
        }
    }
}

fn name(bytes: &[u8]) -> Result<&str, Damaged> {
    str::from_utf8(bytes).map_err(|_| Damaged("a name in it is not UTF-8"))
}

fn has_members(storage: Storage) -> bool {
    matches!(storage, Storage::Enum(_) | Storage::Set(_))
}

fn is_spatial(storage: Storage) -> bool {
    matches!(storage, Storage::Geometry { .. })
}

/// Returns None unless each column has exactly one item.
fn matched<C, T>(columns: Vec<C>, items: Vec<T>) -> Option<impl Iterator<Item = (C, T)>> {
    (columns.len() == items.len()).then(|| columns.into_iter().zip(items))
}

fn pairs(numbers: &[usize]) -> Option<&[[usize; 2]]> {
    let (pairs, rest) = numbers.as_chunks();
    rest.is_empty().then_some(pairs)
}

fn set_collations(columns: Vec<&mut MappedColumn>, collations: Vec<usize>) -> Result<(), Damaged> {
    matched(columns, collations).ok_or(COLLATIONS)?.for_each(|(column, collation)| column.collation = Some(collation));
    Ok(())
}

/// The first number is the usual collation. Pairs of index and collation follow for the exceptions.
fn set_usual_collation(columns: Vec<&mut MappedColumn>, numbers: &[usize]) -> Result<(), Damaged> {
    let (usual, exceptions) = numbers.split_first().ok_or(COLLATIONS)?;
    let mut collations = vec![*usual; columns.len()];
    for [index, collation] in pairs(exceptions).ok_or(COLLATIONS)? {
        *collations.get_mut(*index).ok_or(COLLATIONS)? = *collation;
    }
    set_collations(columns, collations)
}

fn set_members(columns: Vec<&mut MappedColumn>, mut bytes: Reader<'_>) -> Result<(), Damaged> {
    for column in columns {
        for _ in 0..bytes.packed()? {
            column.members.push(bytes.packed_bytes()?.to_vec());
        }
    }
    if bytes.0.is_empty() { Ok(()) } else { Err(MEMBERS) }
}
