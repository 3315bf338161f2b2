//! Writes a Parquet file, one row group at a time.

use super::cursor::Group;
use super::schema;
use crate::columns::{Batch, Cell, Layout, Leaf, OFFSET, Path, TIMESTAMP, Values, column_of};
use crate::format::metadata::Properties;
use bytes::Bytes;
use parquet::basic::{Compression, GzipLevel, Repetition, ZstdLevel};
use parquet::column::writer::{ColumnCloseResult, ColumnWriter, ColumnWriterImpl};
use parquet::data_type::{ByteArray, DataType};
use parquet::errors::Result;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterPropertiesBuilder};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::{ColumnDescriptor, TypePtr};
use std::ops::Range;

/// The levels that are converted at a time.
const STEP_LEVELS: usize = 4096;
/// A column with more distinct bytes has no use for a dictionary.
const DICTIONARY_BYTES: usize = 128 << 10;
/// The length at which the bounds of strings are cut.
const BOUND_BYTES: usize = 32;

/// What a file is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Rows,
    /// Position deletes, whose columns are required and whose bounds are whole paths.
    Deletes,
}

pub(crate) struct FileWriter(SerializedFileWriter<Vec<u8>>);

/// A row group of another file, whose rows are written again.
pub(crate) struct Piece<'a> {
    pub(crate) group: Group<'a>,
    /// Whether each row is left out. It is empty if none is.
    pub(crate) deleted: Vec<bool>,
}

/// The end of a file.
pub(crate) struct Finished {
    /// The bytes since the last [`FileWriter::drain`].
    pub(crate) bytes: Bytes,
    /// The length of the whole file.
    pub(crate) size: u64,
    pub(crate) footer: ParquetMetaData,
}

impl FileWriter {
    /// Begins a file of the table that has these properties.
    pub(crate) fn new(layout: &Layout, purpose: Purpose, table: &Properties) -> Result<FileWriter> {
        let compression = match table.get("write.parquet.compression-codec").map(|name| name.to_lowercase()).as_deref()
        {
            Some("snappy") => Compression::SNAPPY,
            Some("gzip") => Compression::GZIP(GzipLevel::default()),
            Some("uncompressed") => Compression::UNCOMPRESSED,
            Some(_) | None => Compression::ZSTD(ZstdLevel::default()),
        };
        let properties = WriterProperties::builder()
            .set_compression(compression)
            .set_statistics_truncate_length((purpose == Purpose::Rows).then_some(BOUND_BYTES))
            .set_column_dictionary_enabled(column_of(OFFSET).into(), false)
            .set_column_dictionary_enabled(column_of(TIMESTAMP).into(), false);
        let repetition = if purpose == Purpose::Rows { Repetition::OPTIONAL } else { Repetition::REQUIRED };
        FileWriter::of(schema::message(&layout.fields, repetition)?, properties)
    }

    /// Begins a file with any schema.
    pub(crate) fn of(message: TypePtr, properties: WriterPropertiesBuilder) -> Result<FileWriter> {
        let properties = properties
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true)
            .set_write_batch_size(STEP_LEVELS)
            .set_dictionary_page_size_limit(DICTIONARY_BYTES);
        SerializedFileWriter::new(Vec::new(), message, properties.build().into()).map(FileWriter)
    }

    /// Writes a batch with the file's layout as one row group.
    pub(crate) fn write(&mut self, batch: Batch) -> Result<()> {
        // The leaves of position deletes have the levels of optional columns, although the file's columns are required.
        self.write_group(batch.leaves, batch.layout.paths.iter().map(|path| path.defined).collect())
    }

    /// Writes a leaf for each column as one row group.
    pub(crate) fn write_leaves(&mut self, leaves: Vec<Leaf>) -> Result<()> {
        self.write_group(leaves, self.0.schema_descr().columns().iter().map(|column| column.max_def_level()).collect())
    }

    /// `levels` has the definition level at which each leaf has a value.
    fn write_group(&mut self, leaves: Vec<Leaf>, levels: Vec<i16>) -> Result<()> {
        let mut group = self.0.next_row_group()?;
        for (leaf, defined) in leaves.into_iter().zip(levels) {
            let mut column = group.next_column()?.expect("the file has a column for each leaf");
            write_leaf(column.untyped(), leaf, defined)?;
            column.close()?;
        }
        group.close().map(drop)
    }

    /// Writes some row groups as one, a column at a time. A single group's columns are copied if nothing changes in them.
    pub(crate) fn join<'a>(&mut self, layout: &'a Layout, pieces: &[Piece<'a>]) -> Result<()> {
        let descriptors = self.0.schema_descr().columns().to_vec();
        let mut target = self.0.next_row_group()?;
        for (path, descriptor) in layout.paths.iter().zip(descriptors) {
            if let [only] = pieces
                && let Some(closed) = only.unchanged(path, &descriptor)
            {
                target.append_column(&*only.group.window, closed)?;
                continue;
            }
            let mut column = target.next_column()?.expect("the file has a column for each leaf");
            pieces.iter().try_for_each(|piece| piece.write(path, column.untyped()))?;
            column.close()?;
        }
        target.close().map(drop)
    }

    /// Returns the bytes that were written since the last call.
    pub(crate) fn drain(&mut self) -> Result<Bytes> {
        self.0.flush()?;
        Ok(std::mem::take(self.0.inner_mut()).into())
    }

    pub(crate) fn finish(mut self) -> Result<Finished> {
        let footer = self.0.finish()?;
        Ok(Finished { bytes: self.drain()?, size: self.0.bytes_written() as u64, footer })
    }
}

impl<'a> Piece<'a> {
    fn unchanged(&self, path: &Path, descriptor: &ColumnDescriptor) -> Option<ColumnCloseResult> {
        let Group { footer, number, .. } = self.group;
        let chunk = footer.chunk(number, path.id)?;
        (self.deleted.is_empty() && chunk.column_descr() == descriptor).then(|| ColumnCloseResult {
            bytes_written: chunk.compressed_size().unsigned_abs(),
            rows_written: footer.rows(number) as u64,
            metadata: chunk.clone(),
            bloom_filter: None,
            column_index: None,
            offset_index: None,
        })
    }

    fn write(&self, path: &'a Path, column: &mut ColumnWriter<'_>) -> Result<()> {
        let mut cursor = self.group.cursor(path)?;
        for rows in self.group.steps(cursor.bytes) {
            let mut leaf = cursor.read(rows.len())?;
            if let Some(deleted) = self.deleted.get(rows) {
                let all = std::mem::replace(&mut leaf, Leaf::new(path.primitive));
                let found = all.rows(path.defined);
                (0..deleted.len()).filter(|row| !deleted[*row]).for_each(|row| found.copy(row, &mut leaf));
            }
            write_leaf(column, leaf, path.defined)?;
        }
        Ok(())
    }
}

fn write_leaf(column: &mut ColumnWriter<'_>, mut leaf: Leaf, defined: i16) -> Result<()> {
    let is_text =
        matches!(column, ColumnWriter::ByteArrayColumnWriter(_) | ColumnWriter::FixedLenByteArrayColumnWriter(_));
    let shared = match &mut leaf.values {
        Values::Bytes { bytes, .. } if is_text => Bytes::from(std::mem::take(bytes)),
        Values::Whole(_) | Values::Real(_) | Values::Bytes { .. } => Bytes::new(),
    };
    let range = |at: usize| match &leaf.values {
        Values::Bytes { ends, .. } => at.checked_sub(1).map_or(0, |last| ends[last])..ends[at],
        Values::Whole(_) | Values::Real(_) => 0..0,
    };
    let whole = |at| match leaf.values.get(at) {
        Cell::Whole(whole) => whole,
        // The low half of a decimal with at most 18 digits.
        Cell::Bytes(bytes) => bytes.last_chunk().map_or(0, |low| i64::from_be_bytes(*low)),
        Cell::Real(_) => 0,
    };
    let real = |at| if let Cell::Real(real) = leaf.values.get(at) { real } else { 0.0 };
    match column {
        ColumnWriter::BoolColumnWriter(typed) => write_steps(typed, &leaf, defined, |at| whole(at) != 0),
        ColumnWriter::Int32ColumnWriter(typed) => write_steps(typed, &leaf, defined, |at| whole(at) as i32),
        ColumnWriter::Int64ColumnWriter(typed) => write_steps(typed, &leaf, defined, whole),
        ColumnWriter::FloatColumnWriter(typed) => write_steps(typed, &leaf, defined, |at| real(at) as f32),
        ColumnWriter::DoubleColumnWriter(typed) => write_steps(typed, &leaf, defined, real),
        ColumnWriter::ByteArrayColumnWriter(typed) => {
            write_steps(typed, &leaf, defined, |at| shared.slice(range(at)).into())
        }
        ColumnWriter::FixedLenByteArrayColumnWriter(typed) => {
            let length = typed.get_descriptor().type_length().unsigned_abs() as usize;
            let low = |Range { end, .. }| ByteArray::from(shared.slice(end - length..end)).into();
            write_steps(typed, &leaf, defined, |at| low(range(at)))
        }
        ColumnWriter::Int96ColumnWriter(_) => unreachable!("no type is written as INT96"),
    }
}

/// Writes a leaf in steps of whole rows, so that its values are never in memory twice.
fn write_steps<T: DataType>(
    column: &mut ColumnWriterImpl<'_, T>,
    leaf: &Leaf,
    defined: i16,
    value: impl Fn(usize) -> T::T,
) -> Result<()> {
    let levels = &leaf.levels;
    let is_repeated = column.get_descriptor().max_rep_level() > 0;
    let is_optional = column.get_descriptor().max_def_level() > 0;
    let mut values = Vec::new();
    let mut next_value = 0;
    let mut start = 0;
    while start < levels.definitions.len() {
        let least = levels.definitions.len().min(start + STEP_LEVELS);
        let end = least + levels.repetitions[least..].iter().take_while(|level| **level != 0).count();
        let definitions = &levels.definitions[start..end];
        let count = definitions.iter().filter(|level| **level == defined).count();
        values.clear();
        values.extend((next_value..next_value + count).map(&value));
        column.write_batch(
            &values,
            is_optional.then_some(definitions),
            is_repeated.then(|| &levels.repetitions[start..end]),
        )?;
        next_value += count;
        start = end;
    }
    Ok(())
}
