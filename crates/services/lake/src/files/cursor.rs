//! Decodes a row group in steps, so that the memory depends neither on its size nor on the columns that it lacks.

use super::read::{Footer, Window, damaged, widen};
use crate::columns::{Ancestor, Batch, Cell, Layout, Leaf, Path, Values, convert};
use crate::format::fields::{Former, Primitive};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::DataType;
use parquet::errors::{ParquetError, Result};
use parquet::file::serialized_reader::SerializedPageReader;
use std::ops::Range;
use std::sync::Arc;

/// About the bytes that are decoded at a time.
const STEP_BYTES: u64 = 1 << 20;

/// A row group with the bytes of the columns of a layout.
pub(crate) struct Group<'a> {
    pub(crate) footer: &'a Footer,
    pub(crate) number: usize,
    pub(crate) layout: &'a Arc<Layout>,
    pub(crate) window: Arc<Window>,
}

/// Reads one leaf of the layout.
pub(super) struct Cursor<'a> {
    path: &'a Path,
    source: Source<'a>,
    /// About the bytes of all its rows.
    pub(super) bytes: u64,
}

enum Source<'a> {
    Stored(Box<Chunk<'a>>),
    /// At each place, at most one of the replaced columns has a value.
    Replaced(Vec<Chunk<'a>>),
    /// The file lacks the leaf. Its nearest relative shows where their common ancestor is null or repeats.
    Relative(Ancestor, Box<Chunk<'a>>),
    Absent,
}

/// Reads one column of the file.
struct Chunk<'a> {
    path: &'a Path,
    primitive: Primitive,
    reader: ColumnReader,
    is_required: bool,
}

impl<'a> Group<'a> {
    /// Returns all rows. A column that the file lacks is null.
    pub(crate) fn batches(&self) -> Result<impl Iterator<Item = Result<Batch>> + use<'a>> {
        let layout = self.layout;
        let mut cursors = layout.paths.iter().map(|path| self.cursor(path)).collect::<Result<Vec<_>>>()?;
        let bytes = cursors.iter().map(|cursor| cursor.bytes).fold(0, u64::saturating_add);
        Ok(self.steps(bytes).map(move |rows| {
            let leaves = cursors.iter_mut().map(|cursor| cursor.read(rows.len())).collect::<Result<_>>()?;
            Ok(Batch { layout: layout.clone(), rows: rows.len(), leaves })
        }))
    }

    /// Divides the rows, which have so many bytes in all.
    pub(super) fn steps(&self, bytes: u64) -> impl Iterator<Item = Range<usize>> + use<> {
        let rows = self.footer.rows(self.number);
        let step = rows.div_ceil(1 + (bytes / STEP_BYTES) as usize).max(1);
        (0..rows).step_by(step).map(move |start| start..rows.min(start + step))
    }

    pub(super) fn cursor(&self, path: &'a Path) -> Result<Cursor<'a>> {
        let source = match &self.footer.sources(path)[..] {
            [] => return self.nulls(path),
            [own] if own.id == path.id => Source::Stored(self.chunk(path, *own)?.into()),
            formers => Source::Replaced(formers.iter().map(|one| self.chunk(path, *one)).collect::<Result<_>>()?),
        };
        Ok(Cursor { path, source, bytes: self.footer.decoded_bytes(self.number, path) })
    }

    fn nulls(&self, path: &'a Path) -> Result<Cursor<'a>> {
        for ancestor in path.ancestors.iter().rev() {
            for other in self.layout.paths.iter().filter(|other| other.ancestors.contains(ancestor)) {
                let Some(stored) = self.footer.sources(other).pop() else { continue };
                let source = Source::Relative(*ancestor, self.chunk(other, stored)?.into());
                return Ok(Cursor { path, source, bytes: self.footer.decoded_bytes(self.number, other) });
            }
        }
        Ok(Cursor { path, source: Source::Absent, bytes: (self.footer.rows(self.number) as u64).saturating_mul(4) })
    }

    fn chunk(&self, path: &'a Path, stored: Former) -> Result<Chunk<'a>> {
        let chunk = self.footer.chunk(self.number, stored.id).ok_or_else(|| misfit(path))?;
        let column = chunk.column_descr_ptr();
        let is_required = column.max_def_level() == 0 && path.defined == 1;
        if (column.max_def_level() != path.defined && !is_required) || column.max_rep_level() != path.repeated {
            return Err(misfit(path));
        }
        let pages = SerializedPageReader::new(self.window.clone(), chunk, self.footer.rows(self.number), None)?;
        Ok(Chunk { path, primitive: stored.primitive, reader: get_column_reader(column, Box::new(pages)), is_required })
    }
}

impl Cursor<'_> {
    /// Returns the next rows.
    pub(super) fn read(&mut self, rows: usize) -> Result<Leaf> {
        let mut leaf = Leaf::new(self.path.primitive);
        match &mut self.source {
            Source::Stored(chunk) => return chunk.read(rows),
            Source::Replaced(chunks) => return read_replaced(self.path, chunks, rows),
            Source::Relative(ancestor, chunk) => {
                let levels = chunk.read(rows)?.levels;
                let all = levels.definitions.into_iter().zip(levels.repetitions);
                for (definition, repetition) in all.filter(|(_, repetition)| *repetition <= ancestor.repeated) {
                    leaf.levels.push(ancestor.defined.min(definition), repetition);
                }
            }
            Source::Absent => (0..rows).for_each(|_| leaf.levels.push(0, 0)),
        }
        Ok(leaf)
    }
}

impl Chunk<'_> {
    fn read(&mut self, rows: usize) -> Result<Leaf> {
        let mut leaf = decode(&mut self.reader, rows, self.primitive)?.ok_or_else(|| misfit(self.path))?;
        let levels = &mut leaf.levels;
        if self.is_required {
            levels.definitions = vec![1; leaf.values.len()];
        }
        levels.repetitions.resize(levels.definitions.len(), 0);
        let found = levels.repetitions.iter().filter(|level| **level == 0).count();
        if found == rows { Ok(leaf) } else { Err(damaged("a column lacks rows")) }
    }
}

fn read_replaced(path: &Path, chunks: &mut [Chunk<'_>], rows: usize) -> Result<Leaf> {
    let mut leaf = Leaf::new(path.primitive);
    let mut values: Vec<Option<_>> = Vec::new();
    for chunk in chunks {
        let read = chunk.read(rows)?;
        if values.is_empty() {
            values.resize_with(read.levels.definitions.len(), || None);
            leaf.levels.clone_from(&read.levels);
        }
        let places = read.levels.definitions.iter().enumerate().filter(|(_, level)| **level == path.defined);
        for (at, (place, _)) in places.enumerate() {
            let value = convert(read.values.get(at), chunk.primitive, path.primitive);
            let value = value.ok_or_else(|| damaged(&format!("it has a value that is no {}", path.primitive)))?;
            let free = values.get_mut(place).filter(|known| known.is_none());
            *free.ok_or_else(|| damaged("it has a row with two values for the field"))? = Some(value);
            leaf.levels.definitions[place] = path.defined;
        }
    }
    values.iter().flatten().for_each(|value| leaf.values.push(value.cell()));
    Ok(leaf)
}

fn misfit(path: &Path) -> ParquetError {
    damaged(&format!("its column {} does not have the type of the table's", path.name))
}

/// Returns None if the file's type does not become `primitive`.
fn decode(reader: &mut ColumnReader, rows: usize, primitive: Primitive) -> Result<Option<Leaf>> {
    let leaf = Leaf::new(primitive);
    let is_decimal = matches!(primitive, Primitive::Decimal { .. });
    let whole = |values: &mut Values, whole: i64| match is_decimal {
        true => values.push(Cell::Bytes(&i128::from(whole).to_be_bytes())),
        false => values.push(Cell::Whole(whole)),
    };
    let bytes = |values: &mut Values, bytes: &[u8]| match is_decimal {
        true => values.push(Cell::Bytes(&widen(bytes).to_be_bytes())),
        false => values.push(Cell::Bytes(bytes)),
    };
    let takes_whole = is_decimal || matches!(leaf.values, Values::Whole(_));
    let takes_real = matches!(leaf.values, Values::Real(_));
    let takes_bytes = matches!(leaf.values, Values::Bytes { .. });
    match reader {
        ColumnReader::BoolColumnReader(typed) if takes_whole => {
            fill(typed, rows, leaf, |all, one| whole(all, (*one).into()))
        }
        ColumnReader::Int32ColumnReader(typed) if takes_whole => {
            fill(typed, rows, leaf, |all, one| whole(all, (*one).into()))
        }
        ColumnReader::Int64ColumnReader(typed) if takes_whole => fill(typed, rows, leaf, |all, one| whole(all, *one)),
        ColumnReader::FloatColumnReader(typed) if takes_real => {
            fill(typed, rows, leaf, |all, one| all.push(Cell::Real((*one).into())))
        }
        ColumnReader::DoubleColumnReader(typed) if takes_real => {
            fill(typed, rows, leaf, |all, one| all.push(Cell::Real(*one)))
        }
        ColumnReader::ByteArrayColumnReader(typed) if takes_bytes => {
            fill(typed, rows, leaf, |all, one| bytes(all, one.data()))
        }
        ColumnReader::FixedLenByteArrayColumnReader(typed) if takes_bytes => {
            fill(typed, rows, leaf, |all, one| bytes(all, one.data()))
        }
        _ => Ok(None),
    }
}

fn fill<T: DataType>(
    reader: &mut ColumnReaderImpl<T>,
    rows: usize,
    mut leaf: Leaf,
    push: impl Fn(&mut Values, &T::T),
) -> Result<Option<Leaf>> {
    let mut values = Vec::new();
    reader.read_records(rows, Some(&mut leaf.levels.definitions), Some(&mut leaf.levels.repetitions), &mut values)?;
    values.iter().for_each(|value| push(&mut leaf.values, value));
    Ok(Some(leaf))
}
