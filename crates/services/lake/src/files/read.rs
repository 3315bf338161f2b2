//! The footer of a Parquet file, and where it has the columns of a newer schema than its own.

use crate::columns::{Layout, Path};
use crate::format::fields::Former;
use bytes::{Buf, Bytes};
use foldhash::HashMap;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader};
use parquet::file::reader::{ChunkReader, Length};
use std::ops::Range;

/// The bytes at the end of a file that mostly hold its footer.
pub(crate) const TAIL_BYTES: u64 = 256 << 10;

/// The metadata of a file.
pub(crate) struct Footer {
    metadata: ParquetMetaData,
    /// The index of each column by its id.
    columns: HashMap<i32, usize>,
}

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
        let metadata = ParquetMetaDataReader::decode_metadata(&tail[start..tail.len() - 8])?;
        let infos = metadata.file_metadata().schema_descr().columns().iter().map(|column| column.get_basic_info());
        let columns = infos.enumerate().filter(|(_, info)| info.has_id()).map(|(at, info)| (info.id(), at)).collect();
        Ok(Footer { metadata, columns })
    }

    pub(crate) fn groups(&self) -> usize {
        self.metadata.num_row_groups()
    }

    pub(crate) fn rows(&self, group: usize) -> usize {
        usize::try_from(self.metadata.row_group(group).num_rows()).unwrap_or(0)
    }

    pub(super) fn chunk(&self, group: usize, id: i32) -> Option<&ColumnChunkMetaData> {
        self.metadata.row_group(group).columns().get(*self.columns.get(&id)?)
    }

    /// Returns the file's columns with the values of a leaf: its own, or else those that it has replaced.
    pub(crate) fn sources(&self, path: &Path) -> Vec<Former> {
        if self.columns.contains_key(&path.id) {
            return vec![Former { id: path.id, primitive: path.primitive }];
        }
        path.formers.iter().copied().filter(|former| self.columns.contains_key(&former.id)).collect()
    }

    /// Returns whether other programs miss values of a leaf, because the file has them in a column that was replaced.
    pub(crate) fn is_outdated(&self, path: &Path) -> bool {
        self.sources(path).iter().any(|source| source.id != path.id)
    }

    fn chunks(&self, group: usize, path: &Path) -> impl Iterator<Item = &ColumnChunkMetaData> {
        self.sources(path).into_iter().filter_map(move |source| self.chunk(group, source.id))
    }

    /// Returns about the bytes that a leaf of a row group takes when it is decoded.
    pub(crate) fn decoded_bytes(&self, group: usize, path: &Path) -> u64 {
        let size = |chunk: &ColumnChunkMetaData| {
            let bytes = chunk.unencoded_byte_array_data_bytes().unwrap_or(chunk.uncompressed_size());
            chunk.num_values().saturating_mul(12).saturating_add(bytes).unsigned_abs()
        };
        self.chunks(group, path).map(size).fold(0, u64::saturating_add)
    }

    /// Returns the bytes of a row group that hold the columns of a layout.
    pub(crate) fn range(&self, group: usize, layout: &Layout) -> Range<u64> {
        let chunks = layout.paths.iter().flat_map(|path| self.chunks(group, path)).map(|chunk| {
            let start = chunk.dictionary_page_offset().unwrap_or(chunk.data_page_offset()).unsigned_abs();
            start..start.saturating_add(chunk.compressed_size().unsigned_abs())
        });
        chunks.reduce(|all, chunk| all.start.min(chunk.start)..all.end.max(chunk.end)).unwrap_or_default()
    }
}

pub(super) fn damaged(why: &str) -> ParquetError {
    ParquetError::General(why.to_owned())
}

/// Reads big-endian two's complement of up to 16 bytes.
pub(super) fn widen(bytes: &[u8]) -> i128 {
    let sign = if bytes.first().is_some_and(|first| *first >= 0x80) { -1 } else { 0 };
    bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))
}
