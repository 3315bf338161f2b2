//! Writes the rows of some files that are not deleted as one file, while it is uploaded.
//!
//! It holds the compressed bytes of one new row group, and a few decoded rows of one column.

use super::deletes::Deletes;
use super::reader::Reader;
use super::state::Table;
use crate::columns::Layout;
use crate::error::{InFile, TableError};
use crate::files::{FileWriter, Finished, Piece, Purpose, metrics};
use crate::format::manifest::DataFile;
use crate::plan::names::Kind;
use bytes::Bytes;
use futures_util::stream;
use ottla_objects::{Put, StoreError};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// A row group with so many compressed bytes is not joined with others.
const COPIED_BYTES: u64 = 256 << 10;
/// A wide one needs so many for each column, because the footer in memory has an entry for each column of each group.
const COPIED_BYTES_PER_LEAF: u64 = 8 << 10;

/// A row group of a source.
struct Part<'a> {
    reader: &'a Reader,
    number: usize,
    rows: Range<usize>,
}

struct Rewriter<'a> {
    layout: &'a Arc<Layout>,
    deletes: &'a Deletes,
    path: &'a str,
    /// The parts of each row group that is still to be written.
    groups: VecDeque<Vec<Part<'a>>>,
    writer: Option<FileWriter>,
    /// The end of the file, or why it has none.
    outcome: Option<Result<Finished, TableError>>,
}

/// Returns the new file, or None if all rows are deleted. The sources are of one partition.
/// It has only the columns of `layout` that one of them has.
pub(super) async fn rewrite(
    table: &Table,
    layout: &Layout,
    deletes: &Deletes,
    sources: &[Arc<DataFile>],
) -> Result<Option<Arc<DataFile>>, TableError> {
    let rows = sources.iter().map(|file| file.rows - deletes.of(&file.path).map_or(0, |rows| rows.count)).sum();
    let Some(first) = sources.first().filter(|_| rows > 0) else { return Ok(None) };
    let mut readers = Vec::new();
    for source in sources {
        readers.push(Reader::open(table.folder(), source).await?);
    }
    let layout =
        Arc::new(layout.retaining(|leaf| readers.iter().any(|reader| !reader.footer.sources(leaf).is_empty())));
    let path = table.new_path(Kind::Rows);
    let writer = Some(FileWriter::new(&layout, Purpose::Rows, &table.metadata().properties).in_file(&path)?);
    let groups = groups(&readers, &layout, table.context.group_bytes() as u64);
    let mut rewriter = Rewriter { layout: &layout, deletes, path: &path, groups, writer, outcome: None };
    let parts = Box::pin(stream::unfold(&mut rewriter, Rewriter::next_part));
    let upload = table
        .folder()
        .request("write", &path, |store, key| async move { store.put(&key, parts, Put::Replace).await })
        .await;
    let finished = rewriter.outcome.transpose()?;
    upload?;
    let finished = finished.filter(|finished| finished.footer.file_metadata().num_rows() == rows);
    let finished =
        finished.ok_or_else(|| TableError::file(&path, "it does not have the rows of the files that it replaces"))?;
    let columns = metrics(&finished.footer, &layout);
    Ok(Some(DataFile { path, rows, bytes: finished.size.cast_signed(), columns, ..DataFile::clone(first) }.into()))
}

/// Joins small neighbours while their compressed bytes, and the decoded ones of each column, stay within `bytes_max`.
fn groups<'a>(readers: &'a [Reader], layout: &Layout, bytes_max: u64) -> VecDeque<Vec<Part<'a>>> {
    let copied_bytes = COPIED_BYTES.max(COPIED_BYTES_PER_LEAF * layout.paths.len() as u64);
    let mut groups = VecDeque::<Vec<Part<'a>>>::new();
    let mut room = 0;
    for reader in readers {
        for (number, rows) in reader.groups().into_iter().enumerate() {
            let Range { start, end } = reader.footer.range(number, layout);
            let decoded = layout.paths.iter().map(|path| reader.footer.decoded_bytes(number, path));
            let bytes = if end - start >= copied_bytes { bytes_max } else { decoded.fold(end - start, u64::max) };
            let part = Part { reader, number, rows };
            match groups.back_mut().filter(|_| bytes < room) {
                Some(group) => group.push(part),
                None => {
                    groups.push_back(vec![part]);
                    room = bytes_max;
                }
            }
            room = room.saturating_sub(bytes);
        }
    }
    groups
}

impl Rewriter<'_> {
    async fn next_part(&mut self) -> Option<(Result<Bytes, StoreError>, &mut Self)> {
        let mut writer = self.writer.take()?;
        let outcome = match self.step(&mut writer).await {
            Ok(Some(bytes)) => {
                self.writer = Some(writer);
                return Some((Ok(bytes), self));
            }
            Ok(None) => writer.finish().in_file(self.path),
            Err(error) => Err(error),
        };
        let last = outcome
            .as_ref()
            .map(|finished| finished.bytes.clone())
            .map_err(|error| StoreError::Failed(error.to_string()));
        self.outcome = Some(outcome);
        Some((last, self))
    }

    /// Writes the next row group, and returns its bytes. Returns None after the last one.
    async fn step(&mut self, writer: &mut FileWriter) -> Result<Option<Bytes>, TableError> {
        while let Some(parts) = self.groups.pop_front() {
            let mut pieces = Vec::new();
            for Part { reader, number, rows } in &parts {
                let set = self.deletes.of(&reader.path).filter(|set| rows.clone().any(|row| set.contains(row)));
                let deleted: Vec<bool> =
                    set.map_or_else(Vec::new, |set| rows.clone().map(|row| set.contains(row)).collect());
                if deleted.len() < rows.len() || deleted.contains(&false) {
                    pieces.push(Piece { group: reader.group(*number, self.layout).await?, deleted });
                }
            }
            if let Some(first) = parts.first().filter(|_| !pieces.is_empty()) {
                writer.join(self.layout, &pieces).in_file(&format!("{} or a neighbour", first.reader.path))?;
                return writer.drain().in_file(self.path).map(Some);
            }
        }
        Ok(None)
    }
}
