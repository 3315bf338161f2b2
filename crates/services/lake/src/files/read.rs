//! Reads the row groups of a Parquet file in a newer schema than the file's.

use crate::columns::{Ancestor, Batch, Cell, Layout, Leaf, Path, Values};
use crate::format::fields::Primitive;
use bytes::{Buf, Bytes};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl, get_column_reader};
use parquet::data_type::DataType;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataReader};
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use std::ops::Range;
use std::sync::Arc;

/// The bytes at the end of a file that mostly hold its footer.
pub(crate) const TAIL_BYTES: u64 = 256 << 10;
/// The rows that are decoded at a time.
const STEP_ROWS: usize = 4096;

/// The metadata of a file.
pub(crate) struct Footer(pub(super) ParquetMetaData);

/// A part of a file.
#[derive(Clone)]
pub(crate) struct Window {
    pub(crate) start: u64,
    pub(crate) bytes: Bytes,
}

impl Window {
    pub(crate) fn covers(&self, range: &Range<u64>) -> bool {
        self.start <= range.start && range.end <= self.len()
    }
}

impl Length for Window {
    fn len(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }
}

impl ChunkReader for Window {
    type T = bytes::buf::Reader<Bytes>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        Ok(self.get_bytes(start, self.len().saturating_sub(start) as usize)?.reader())
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        if !self.covers(&(start..start.saturating_add(length as u64))) {
            return Err(damaged("a column lies outside of its file"));
        }
        let first = (start - self.start) as usize;
        Ok(self.bytes.slice(first..first + length))
    }
}

impl Footer {
    /// Returns the bytes of the footer, as the last bytes of a file state them.
    pub(crate) fn length(tail: &[u8]) -> Result<u64> {
        let length = tail.strip_suffix(b"PAR1").and_then(<[u8]>::last_chunk);
        length.map(|length| u64::from(u32::from_le_bytes(*length)) + 8).ok_or_else(|| damaged("it is no Parquet file"))
    }

    /// Reads the footer from the end of a file.
    pub(crate) fn parse(tail: &[u8]) -> Result<Footer> {
        let start =
            tail.len().checked_sub(Footer::length(tail)? as usize).ok_or_else(|| damaged("its footer is cut"))?;
        ParquetMetaDataReader::decode_metadata(&tail[start..tail.len() - 8]).map(Footer)
    }

    pub(crate) fn groups(&self) -> usize {
        self.0.num_row_groups()
    }

    pub(crate) fn rows(&self, group: usize) -> usize {
        usize::try_from(self.0.row_group(group).num_rows()).unwrap_or(0)
    }

    fn column(&self, id: i32) -> Option<usize> {
        self.0.file_metadata().schema_descr().columns().iter().position(|column| {
            let info = column.get_basic_info();
            info.has_id() && info.id() == id
        })
    }

    /// Returns the bytes of a row group that hold the columns of a layout.
    pub(crate) fn range(&self, group: usize, layout: &Layout) -> Range<u64> {
        let chunks = layout.paths.iter().filter_map(|path| self.column(path.id)).map(|index| {
            let chunk = self.0.row_group(group).column(index);
            let start = chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset()).unsigned_abs();
            start..start.saturating_add(chunk.compressed_size().unsigned_abs())
        });
        chunks.reduce(|all, chunk| all.start.min(chunk.start)..all.end.max(chunk.end)).unwrap_or_default()
    }

    /// Decodes a row group. A column that the file lacks is null.
    pub(crate) fn read(&self, group: usize, window: &Window, layout: &Arc<Layout>) -> Result<Batch> {
        let rows = self.rows(group);
        let window = Arc::new(window.clone());
        let read = |path: &Path| self.column(path.id).map(|index| self.leaf(group, index, &window, path)).transpose();
        let found = layout.paths.iter().map(read).collect::<Result<Vec<_>>>()?;
        let absent = |(path, leaf): (&Path, &Option<Leaf>)| leaf.is_none().then(|| nulls(path, layout, &found, rows));
        let absent: Vec<_> = layout.paths.iter().zip(&found).map(absent).collect();
        let leaves = found.into_iter().zip(absent).filter_map(|(found, absent)| found.or(absent)).collect();
        Ok(Batch { layout: layout.clone(), rows, leaves })
    }

    fn leaf(&self, group: usize, index: usize, window: &Arc<Window>, path: &Path) -> Result<Leaf> {
        let chunk = self.0.row_group(group).column(index);
        let column = chunk.column_descr_ptr();
        let is_required = column.max_def_level() == 0 && path.defined == 1;
        let misfit = || damaged(&format!("its column {} does not have the type of the table's", path.name));
        if (column.max_def_level() != path.defined && !is_required) || column.max_rep_level() != path.repeated {
            return Err(misfit());
        }
        let pages = SerializedPageReader::new(window.clone(), chunk, self.rows(group), None)?;
        let mut leaf = decode(get_column_reader(column, Box::new(pages)), path.primitive)?.ok_or_else(misfit)?;
        let levels = &mut leaf.levels;
        if is_required {
            levels.definitions = vec![1; leaf.values.len()];
        }
        levels.repetitions.resize(levels.definitions.len(), 0);
        let rows = levels.repetitions.iter().filter(|level| **level == 0).count();
        if rows == self.rows(group) { Ok(leaf) } else { Err(damaged("a column lacks rows")) }
    }
}

fn damaged(why: &str) -> ParquetError {
    ParquetError::General(why.to_owned())
}

/// Returns None if the file's type does not become `primitive`.
fn decode(reader: ColumnReader, primitive: Primitive) -> Result<Option<Leaf>> {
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
        ColumnReader::BoolColumnReader(typed) if takes_whole => fill(typed, leaf, |all, one| whole(all, (*one).into())),
        ColumnReader::Int32ColumnReader(typed) if takes_whole => {
            fill(typed, leaf, |all, one| whole(all, (*one).into()))
        }
        ColumnReader::Int64ColumnReader(typed) if takes_whole => fill(typed, leaf, |all, one| whole(all, *one)),
        ColumnReader::FloatColumnReader(typed) if takes_real => {
            fill(typed, leaf, |all, one| all.push(Cell::Real((*one).into())))
        }
        ColumnReader::DoubleColumnReader(typed) if takes_real => {
            fill(typed, leaf, |all, one| all.push(Cell::Real(*one)))
        }
        ColumnReader::ByteArrayColumnReader(typed) if takes_bytes => {
            fill(typed, leaf, |all, one| bytes(all, one.data()))
        }
        ColumnReader::FixedLenByteArrayColumnReader(typed) if takes_bytes => {
            fill(typed, leaf, |all, one| bytes(all, one.data()))
        }
        _ => Ok(None),
    }
}

/// Reads big-endian two's complement of up to 16 bytes.
pub(super) fn widen(bytes: &[u8]) -> i128 {
    let sign = if bytes.first().is_some_and(|first| *first >= 0x80) { -1 } else { 0 };
    bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))
}

fn fill<T: DataType>(
    mut reader: ColumnReaderImpl<T>,
    mut leaf: Leaf,
    push: impl Fn(&mut Values, &T::T),
) -> Result<Option<Leaf>> {
    let mut values = Vec::new();
    loop {
        let levels = &mut leaf.levels;
        let (_, _, count) = reader.read_records(
            STEP_ROWS,
            Some(&mut levels.definitions),
            Some(&mut levels.repetitions),
            &mut values,
        )?;
        if count == 0 {
            return Ok(Some(leaf));
        }
        values.drain(..).for_each(|value| push(&mut leaf.values, &value));
    }
}

/// Returns the levels of a leaf that the file lacks. Its nearest relative shows which of its ancestors are null or repeat.
fn nulls(path: &Path, layout: &Layout, found: &[Option<Leaf>], rows: usize) -> Leaf {
    let mut leaf = Leaf::new(path.primitive);
    let relative = |ancestor: &Ancestor| {
        let mut leaves = layout.paths.iter().zip(found).filter(|(other, _)| other.ancestors.contains(ancestor));
        leaves.find_map(|(_, leaf)| Some((*ancestor, &leaf.as_ref()?.levels)))
    };
    match path.ancestors.iter().rev().find_map(relative) {
        Some((ancestor, levels)) => {
            let all = levels.definitions.iter().zip(&levels.repetitions);
            for (definition, repetition) in all.filter(|(_, repetition)| **repetition <= ancestor.repeated) {
                leaf.levels.push(ancestor.defined.min(*definition), *repetition);
            }
        }
        None => (0..rows).for_each(|_| leaf.levels.push(0, 0)),
    }
    leaf
}
